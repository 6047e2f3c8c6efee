#!/bin/sh
# Stops the services on removal (dpkg passes "remove", rpm 0), but not on upgrade. /var/lib/sluice is kept.
set -e
if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ] && { [ "$1" = remove ] || [ "$1" = 0 ]; }; then
  systemctl disable --now sluice.service sluice-dataplane.service sluice-controlplane.service
fi
