#!/bin/sh
# Starts and restarts nothing: the operator chooses the role, and the time of an upgrade.
set -e
if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
