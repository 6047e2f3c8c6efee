#!/usr/bin/env bash
# Builds a stand-in for the image "postgres" from this machine's PostgreSQL and BusyBox, for tests that pull nothing.
# It reads POSTGRES_USER, POSTGRES_DB and POSTGRES_PASSWORD_FILE, and requires the password over TCP.
#
#   scripts/postgres-image.sh IMAGE
set -euo pipefail
bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
if [ ! -x "$bin/initdb" ]; then
  echo 'postgres-image: install the Debian package postgresql' >&2
  exit 1
fi
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
umask 022
chmod 755 "$root"

home=${bin%/bin}
programs=("$bin"/{initdb,postgres,psql,pg_dump,pg_isready} "$home"/lib/{plpgsql,dict_snowball}.so)
mapfile -t libraries < <(ldd "${programs[@]}" | grep -o '/[^ ]* (' | cut -d' ' -f1 | sort -u)
cp -RL --parents "${programs[@]}" "${libraries[@]}" "/usr/share/postgresql/${home##*/}" /usr/share/zoneinfo/UTC "$root"
mkdir -p "$root"/{bin,etc}
mkdir -p -m 1777 "$root"/{tmp,var/run/postgresql,var/lib/postgresql/data}
cp "$(command -v busybox)" "$root/bin/sh"
for name in seq sleep; do ln -s sh "$root/bin/$name"; done
echo postgres:x:999:999::/tmp:/bin/sh >"$root/etc/passwd"
cat >"$root/entrypoint.sh" <<'SCRIPT'
set -e
if [ ! -d "$PGDATA" ]; then
  initdb --no-sync --encoding UTF8 --username "$POSTGRES_USER" --pwfile "$POSTGRES_PASSWORD_FILE" --auth-local trust --auth-host scram-sha-256
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  echo "CREATE DATABASE $POSTGRES_DB" | postgres --single postgres
fi
exec postgres -c 'listen_addresses=*'
SCRIPT
tar -C "$root" -cf - . | docker import --change 'USER 999' --change "ENV PATH=$bin:/bin PGDATA=/var/lib/postgresql/data/cluster" \
  --change 'ENTRYPOINT ["sh", "/entrypoint.sh"]' - "$1" >/dev/null
