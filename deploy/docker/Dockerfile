# A prebuilt binary without a base image; scripts/images.sh prepares the context. PLANE is controlplane, dataplane,
# or gateway for both.
FROM scratch
ARG PLANE
ARG VERSION
LABEL org.opencontainers.image.title="sluice-${PLANE}" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.licenses="Apache-2.0"
COPY rootfs/ /
COPY --chown=65532:65532 state/etc/sluice/cluster /etc/sluice/cluster
COPY --chown=65532:65532 state/var/lib/sluice /var/lib/sluice
# Names, for who runs a command in the container: "kong" is what container files of Kong call.
ENV PATH=/usr/local/bin
# The account "sluice"; "kong" is another name of it, because container files of Kong have it.
USER 65532:65532
WORKDIR /var/lib/sluice
# The root file system may be read-only: all that is written goes below prefix, which is here by default.
# KONG_PREFIX does not change that: container files of Kong often have it in memory, where nothing must be that is
# to stay. SLUICE_PREFIX does.
ENV SLUICE_PREFIX=/var/lib/sluice/${PLANE}
VOLUME ["/var/lib/sluice"]
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=6s --start-period=10s --retries=3 CMD ["sluice", "health"]
ENTRYPOINT ["sluice"]
