# sluice/sluice plus bash and BusyBox, for entrypoints that fill in templates.
ARG BASE
FROM ${BASE}
LABEL org.opencontainers.image.licenses="Apache-2.0 AND GPL-2.0-only AND GPL-3.0-or-later"
COPY rootfs/ /
# Entrypoints written for Kong's image write to /home/kong and /usr/local/kong.
COPY --chown=65532:65532 state/home/kong /home/kong
COPY --chown=65532:65532 state/local/kong /usr/local/kong
ENV HOME=/home/kong
ENTRYPOINT ["/default-entrypoint.sh"]
