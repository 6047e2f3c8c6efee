#!/bin/sh
# Rotates the logs in the prefixes of Sluice's systemd services, which share a disk with the store and the configuration cache.
#
# This is no rule in /etc/logrotate.d, because there the first rule for a file displaces the others, such as the operator's.
set -eu
grep -qsx '# sluice-logrotate: on' /etc/logrotate.d/sluice || exit 0
umask 077
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The files of the system's rules. Links are resolved, because systemd keeps each prefix under /var/lib/private.
logrotate --debug /etc/logrotate.conf 2>&1 | sed -n 's/^considering log //p' | while read -r file; do
  readlink -f "$file" || true
done >"$work/taken"

for file in /var/lib/sluice/*/logs/*.log; do
  case ${file##*/} in
    *.[0-9].log | *.[0-9][0-9].log | *.[0-9][0-9][0-9].log | *[-_.]20[0-9][0-9][-0-9][0-9]*.log) continue ;; # rotated with the option extension
  esac
  if [ -f "$file" ] && ! grep -qxF "$(readlink -f "$file")" "$work/taken"; then
    printf '"%s"\n' "$(printf %s "$file" | tr '"{}' '???')" # a rule cannot quote these, but takes wildcards
  fi
done >"$work/files"
[ -s "$work/files" ] || exit 0

{
  # The system's options before its first rule, such as maxsize and dateext. A line of a script may start with a path too.
  awk '$1 ~ /^(first|last)action$|^(pre|post)rotate$|^preremove$/ { script = 1 }
    $1 == "endscript" { script = 0 }
    !script && $1 ~ /^include$|^["\/]/ { exit }
    { print }' /etc/logrotate.conf
  cat "$work/files" - <<'RULE'
{
    daily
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

logrotate --state /var/lib/sluice-logrotate/state "$@" "$work/rule"
