#!/usr/bin/env bash
# Moves the deployment in deploy/compose/kong-postgres to sluice/kong:$DEMO_TAG by changing only the image: first with
# Kong's tables in the database, then with an empty database.
#
#   scripts/kong-postgres-test.sh COMPOSE_COMMAND...
set -euo pipefail
cd "$(dirname "$0")/.."
fixtures=$PWD/controlplane/internal/commands/migrate/kongdb/testdata
export COMPOSE_PROJECT_NAME=sluice-kong-postgres-test POSTGRES_IMAGE=sluice-test/postgres:$DEMO_TAG
scripts/postgres-image.sh "$POSTGRES_IMAGE"

work=$(mktemp -d)
cp deploy/compose/kong-postgres/*.yml "$work/"
cd "$work"
password='p@ss/w:rd #1+%'
echo "$password" >POSTGRES_PASSWORD
chmod 644 POSTGRES_PASSWORD
cat >upstream.yml <<YAML
services:
  upstream: # the service in rows.sql
    image: sluice/kong:$DEMO_TAG
    command: busybox httpd -f -p 8080 -h /usr/share/doc/sluice
    stop_signal: SIGKILL
YAML
compose=("$@" -f docker-compose.yml -f sluice.yml -f upstream.yml)
proxy=http://127.0.0.1:${KONG_PROXY_PORT:-8000} admin=http://127.0.0.1:${KONG_ADMIN_PORT:-8001}

clean_up() {
  if [ "$1" != 0 ]; then "${compose[@]}" logs --no-color --tail=20 >&2 || true; fi
  "${compose[@]}" down --volumes --timeout 5 >/dev/null 2>&1
  docker rmi "$POSTGRES_IMAGE" >/dev/null
  rm -rf "$work"
}
trap 'clean_up $?' EXIT

fail() {
  echo "kong-postgres-test: $*" >&2
  exit 1
}

# quietly prints a command's output only if it fails.
quietly() { "$@" >output 2>&1 || fail "$*: $(cat output)"; }

# await_state SERVICE TEMPLATE WANT waits up to two minutes for a container's state.
await_state() {
  local id got
  id=$("${compose[@]}" ps --all --quiet "$1")
  for _ in $(seq 240); do
    got=$(docker inspect --format "$2" "$id")
    if [ "$got" = "$3" ]; then return; fi
    sleep 0.5
  done
  fail "$1 is $got, want $3"
}

# up starts all services at once, as a user would, and waits for the jobs and the gateway.
up() {
  local job
  quietly "${compose[@]}" up -d
  for job in kong-migrations kong-migrations-up; do await_state "$job" '{{.State.Status}} {{.State.ExitCode}}' 'exited 0'; done
  await_state kong '{{.State.Health.Status}} {{.RestartCount}}' 'healthy 0'
  "${compose[@]}" logs --no-color >logs
  if grep -F -e "$password" -e 'p%40ss' logs; then fail 'the password is in a log'; fi
}

# replace_gateway removes the gateway's container with its volume, and runs the jobs again.
replace_gateway() {
  quietly "${compose[@]}" rm --stop --force -v kong
  up
}

responds() { # responds STATUS CURL_ARGUMENT...
  local got
  got=$(curl --silent --max-time 20 --header 'X-Sluice-Wait: all' --output response --write-out '%{http_code}' "${@:2}" || true)
  [ "$got" = "$1" ] || fail "${*:2}: got status $got, want $1: $(head -c 500 response)"
}

in_database() { "${compose[@]}" exec -T --env PGUSER=kong db "$@"; }

# kong_tables prints the definitions and rows of Kong's schema, without pg_dump's random key.
kong_tables() { in_database pg_dump --schema public | grep -v '^\\\(un\)\?restrict'; }

quietly "${compose[@]}" up -d db
# shellcheck disable=SC2016 # the container's shell expands it
quietly in_database sh -c 'for _ in $(seq 600); do pg_isready && exit; sleep 0.2; done; exit 1'
cat "$fixtures"/{schema,rows}.sql | quietly in_database psql --set ON_ERROR_STOP=1
kong_tables >before.sql
grep -q alice-key before.sql

up
responds 200 "$proxy/keyed/LICENSE" --header 'apikey: alice-key'
grep -q 'Apache License' response
responds 401 "$proxy/keyed/LICENSE" --header 'apikey: bob-key'
responds 200 "$proxy/basic/LICENSE" --user alice:wonderland
responds 401 "$proxy/basic/LICENSE" --user alice:other
responds 200 "http://127.0.0.1:${KONG_GUI_PORT:-8002}/kconfig.js"
echo "Kong's routes, key and password work"

responds 201 "$admin/consumers" --data username=bob
responds 201 "$admin/consumers/bob/key-auth" --data key=bob-key
responds 204 "$admin/consumers/alice/key-auth/alice-key" --request DELETE
replace_gateway
responds 200 "$proxy/keyed/LICENSE" --header 'apikey: bob-key'
responds 401 "$proxy/keyed/LICENSE" --header 'apikey: alice-key'
responds 200 "$proxy/basic/LICENSE" --user alice:wonderland
kong_tables | diff before.sql - || fail "Kong's tables have changed"
echo "a new key and a revocation outlive the container, and Kong's tables are unchanged"

quietly "${compose[@]}" down --volumes --timeout 5
up
responds 201 "$admin/consumers" --data username=carol
replace_gateway
responds 200 "$admin/consumers/carol"
echo 'a new deployment keeps its configuration in the database too'
