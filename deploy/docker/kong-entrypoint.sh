#!/bin/sh
# Entrypoint of sluice/kong. A container would end if the "kong start" in its command detached.
export KONG_NGINX_DAEMON="${KONG_NGINX_DAEMON:-off}"
exec /sluice-entrypoint.sh "$@"
