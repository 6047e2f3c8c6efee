# What teams do on Kong's image. scripts/kong-dockerfile-test.sh builds it.
ARG IMAGE
FROM ${IMAGE} AS builder
# No step may fetch a rock. An empty list would mean the default servers.
RUN mkdir ~/.luarocks && echo 'rocks_servers = { "/nonexistent" }' >~/.luarocks/config-5.1.lua
COPY --chown=kong:kong words /tmp/words
WORKDIR /tmp/words
RUN luarocks make --local && luarocks pack words

FROM ${IMAGE}
COPY --from=builder --chown=kong:kong /home/kong/.luarocks/config-5.1.lua /home/kong/.luarocks/
USER root
RUN apt-get update && apt-get install -y --no-install-recommends gettext-base procps lua-basexx lua-expat
COPY --from=builder /tmp/words/*.rock /tmp/
RUN /usr/local/bin/luarocks install /tmp/words-1.0-1.all.rock
RUN luarocks install lua-resty-jwt 0.2.2 && luarocks install openresty/lua-cjson
COPY --chown=kong:nogroup greeter greeter
RUN cd /greeter && luarocks make
COPY entrypoint.sh /entrypoint.sh
USER kong
COPY kong.yml .
RUN GREETING=hello envsubst <kong.yml >/etc/kong/kong.yml && echo 'plugins = bundled,greeter' >>/etc/kong/kong.conf
ENV KONG_DATABASE=off KONG_DECLARATIVE_CONFIG=/etc/kong/kong.yml
