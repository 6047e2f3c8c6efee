#!/bin/sh
# A team's own entrypoint, which ends with the image's.
if [ -n "${PREPARED:-}" ]; then
  echo 'the entrypoint has called itself' >&2
  exit 1
fi

export PREPARED=yes
echo "prepared: $*"
exec "${NEXT:-/docker-entrypoint.sh}" "$@"
