#!/bin/sh
# Starts and restarts no gateway: the operator chooses the role, and the time of an upgrade.
set -e
root=${DPKG_ROOT:-}
ours=$root/etc/sluice/sluice.conf kongs=$root/etc/kong/kong.conf
if [ ! -e "$ours" ] && [ ! -L "$ours" ]; then
  if [ -e "$kongs" ]; then
    ln -s ../kong/kong.conf "$ours"
    echo "sluice: using the settings in /etc/kong/kong.conf; /etc/sluice/sluice.conf links to it"
  else
    cp "$root/usr/share/sluice/sluice.conf" "$ours"
    chmod 644 "$ours"
  fi
elif [ -e "$kongs" ] && [ "$(readlink -f "$ours")" != "$(readlink -f "$kongs")" ]; then
  echo "sluice: /etc/kong/kong.conf is not read, because /etc/sluice/sluice.conf is;" \
    "to use it instead, run: ln -sf /etc/kong/kong.conf /etc/sluice/sluice.conf" >&2
fi
if [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  systemctl start sluice-logrotate.timer || true # it may be masked
fi
