# The replacement for Kong's image: the image with a shell, which keeps its store in Kong's database.
ARG BASE
FROM ${BASE}
LABEL org.opencontainers.image.title="sluice-kong"
COPY rootfs/ /
# A link to the prefix's logs, for entrypoints that end with "tail -f /usr/local/kong/logs/error.log".
COPY --chown=65532:65532 state/ /usr/local/kong/
ENV SLUICE_USE_KONG_DATABASE=on
# As in Kong's image, only the entrypoint turns this off, so "kong start" returns to an entrypoint that replaces it.
ENV KONG_NGINX_DAEMON=
EXPOSE 8000 8001 8443 8444
CMD ["kong", "docker-start"]
