#!/bin/sh
# The ENTRYPOINT of the images with a shell. Some of Kong's images start with /docker-entrypoint.sh and others with
# /entrypoint.sh, so this runs the one that a Dockerfile has replaced, or the first if it has replaced both.
case " $* " in
  *[[:space:]\;\&]/entrypoint.sh[[:space:]\;\&]*) exec /docker-entrypoint.sh "$@" ;; # the command runs it
esac

if [ "$(cat /docker-entrypoint.sh)" = "$(cat /usr/share/sluice/entrypoint.sh)" ]; then
  exec /entrypoint.sh "$@"
fi
exec /docker-entrypoint.sh "$@"
