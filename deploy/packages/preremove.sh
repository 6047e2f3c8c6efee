#!/bin/sh
# Stops the services on removal (dpkg passes "remove", rpm 0), but not on upgrade. /var/lib/sluice is kept.
set -e
if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ] && { [ "$1" = remove ] || [ "$1" = 0 ]; }; then
  systemctl disable --now sluice.service sluice-dataplane.service sluice-controlplane.service
  systemctl stop sluice-logrotate.timer || true # it may be masked
fi
# rpm removes a ghost file without the copy that it keeps of edited settings.
ours=/etc/sluice/sluice.conf
if [ "$1" = 0 ] && [ -f $ours ] && [ ! -L $ours ] && ! cmp -s $ours /usr/share/sluice/sluice.conf; then
  cp -p $ours $ours.rpmsave
fi
