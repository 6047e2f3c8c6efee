# The replacement for Kong's image, on which teams build with apt-get and LuaRocks. It keeps its store in Kong's
# database. scripts/images.sh prepares the context, and Dockerfile explains what this image shares with the others.
ARG BASE=debian:bookworm-slim
FROM ${BASE}

# LuaRocks fetches most sources with git.
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      busybox ca-certificates curl git liblua5.1-0-dev lua5.1 luarocks unzip wget \
 && apt-get clean \
 && rm -rf /var/lib/apt/lists/*

# Scripts for sluice/sluice's shell variant and Kong's Alpine images expect BusyBox's commands, and a sh that has
# "[[", "source" and pipefail, which dash lacks. Packages such as gawk and procps replace these links.
RUN ln -s busybox /bin/nc \
 && ln -s busybox /bin/ps \
 && update-alternatives --install /usr/bin/awk awk /bin/busybox 6 \
 && dpkg-divert --remove --no-rename /bin/sh \
 && dpkg-divert --add --no-rename /bin/sh \
 && ln -sf bash /bin/sh

# As in Kong's image, the user owns the settings and the Lua modules.
# The link is for entrypoints that end with "tail -f /usr/local/kong/logs/error.log".
RUN for name in sluice kong; do \
      groupadd --non-unique --gid 65532 $name \
      && useradd --non-unique --uid 65532 --gid 65532 --no-log-init --home-dir /home/kong $name || exit; \
    done \
 && mkdir -p /home/kong /etc/kong /usr/local/kong /usr/local/lib/lua/5.1 /usr/local/lib/luarocks/rocks-5.1 \
      /usr/local/share/lua/5.1/kong/plugins /usr/local/share/lua/5.1/resty /usr/local/openresty/lualib/resty /usr/local/openresty/site/lualib \
 && ln -s /var/lib/sluice/gateway/logs /usr/local/kong/logs \
 && chown -R kong:kong /home/kong /etc/kong /usr/local/kong /usr/local/lib/lua /usr/local/lib/luarocks \
      /usr/local/share/lua /usr/local/openresty

ARG VERSION
LABEL org.opencontainers.image.title="sluice-kong" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.licenses="Apache-2.0 AND GPL-2.0-only AND GPL-3.0-or-later"
COPY rootfs/ /
COPY --chown=65532:65532 state/etc/sluice/cluster /etc/sluice/cluster
COPY --chown=65532:65532 state/var/lib/sluice /var/lib/sluice
# KONG_NGINX_DAEMON is not set: as in Kong's image, only the entrypoint turns it off, so "kong start" returns to an
# entrypoint that replaces it.
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    HOME=/home/kong \
    SLUICE_PREFIX=/var/lib/sluice/gateway \
    SLUICE_USE_KONG_DATABASE=on
USER 65532:65532
WORKDIR /var/lib/sluice
# Relative paths in a Dockerfile for Kong's image start at /. In the volume, the files of an old image would hide new ones.
ONBUILD WORKDIR /
VOLUME ["/var/lib/sluice"]
EXPOSE 8000 8001 8443 8444
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=6s --start-period=10s --retries=3 CMD ["sluice", "health"]
ENTRYPOINT ["/default-entrypoint.sh"]
CMD ["kong", "docker-start"]
