#!/bin/sh
# Rotates the logs in the prefixes of Sluice's systemd services, which share a disk with the store and the configuration cache.
#
# This is no rule in /etc/logrotate.d, because there the first rule for a file displaces the others, such as the operator's.
set -eu
grep -qsx '# sluice-logrotate: on' /etc/logrotate.d/sluice || exit 0

# The folders of the system's rules. A pattern that matches no file is printed as written, so the shell expands it.
# Links are resolved, because systemd keeps each prefix under /var/lib/private.
taken=$(logrotate --debug /etc/logrotate.conf 2>&1 | sed -n 's|^considering log \(.*\)/[^/]*$|\1|p' | sort -u)
# shellcheck disable=SC2086
taken=$(IFS='
' && readlink -f $taken 2>/dev/null) || true

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for folder in /var/lib/sluice/*/logs; do
  if [ -d "$folder" ] && ! printf '%s\n' "$taken" | grep -qxF "$(readlink -f "$folder")"; then
    printf '"%s/*.log"\n' "$folder"
  fi
done >"$work/patterns"
[ -s "$work/patterns" ] || exit 0

umask 077
{
  grep -s '^date' /etc/logrotate.conf || true # such as dateext, for the system's names of rotated files
  cat "$work/patterns" - <<'RULE'
{
    rotate 14
    missingok
    notifempty
    compress
    delaycompress
    nocreate
    sharedscripts
    postrotate
        for unit in sluice sluice-controlplane sluice-dataplane; do
            pid=$(systemctl show --property MainPID --value "$unit.service")
            [ "${pid:-0}" = 0 ] || kill -USR1 "$pid"
        done
    endscript
}
RULE
} >"$work/rule"

# The timer decides when.
logrotate --force --state "$work/state" "$work/rule"
