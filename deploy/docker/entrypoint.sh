#!/bin/sh
# Entrypoint of the image with a shell, at the paths that Kong's images use. Runs a program such as kong or bash,
# and passes anything else to sluice.
if [ $# -gt 0 ] && command -v -- "$1" >/dev/null 2>&1; then
  exec "$@"
fi
exec sluice "$@"
