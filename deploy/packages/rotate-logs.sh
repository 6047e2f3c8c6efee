#!/bin/sh
# Rotates the logs in the prefixes of Sluice's systemd services, which share a disk with the store and the configuration cache.
#
# This is no rule in /etc/logrotate.d, because there the first rule for a file displaces the others, such as the operator's.
set -eu
grep -qsx '# sluice-logrotate: on' /etc/logrotate.d/sluice || exit 0
umask 077
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The files of the system's rules, without .log. Links are resolved, because systemd keeps each prefix under /var/lib/private.
logrotate --debug /etc/logrotate.conf 2>&1 | sed -n 's/^considering log //p' | while read -r file; do
  readlink -f "$file" || true
done | sed 's/\.log$//' >"$work/taken"

# is_taken succeeds for such a file, and for what its rule may have renamed it to, such as access.1.log or access-20270101.log.
is_taken() {
  while read -r stem; do
    case $1 in "$stem".log | "$stem"[.-][0-9]*) return 0 ;; esac
  done <"$work/taken"
  return 1
}

for file in /var/lib/sluice/*/logs/*.log; do
  if [ -f "$file" ] && ! is_taken "$(readlink -f "$file")"; then
    printf '"%s"\n' "$file"
  fi
done >"$work/files"
[ -s "$work/files" ] || exit 0

{
  # The system's options before its first rule, such as maxsize and dateext.
  sed -E '/^[[:space:]]*(include[[:space:]]|["/])/,$d' /etc/logrotate.conf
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
