#!/usr/bin/env bash
# Tests the demo, and a Kong deployment that uses our images, with a real Docker engine. See with-docker.sh.
#
# If no engine can run, it prints the reason and succeeds, unless CI=true.
# DEMO_ONLY=kong builds and tests only the image sluice/kong. Its base is DEBIAN_IMAGE, or else is made from Debian's packages.
set -euo pipefail
cd "$(dirname "$0")/.."
PATH="$PATH:/usr/sbin:/sbin"
start=$SECONDS
say() { printf -- '--- %s (%d s)\n' "$*" $((SECONDS - start)); }

free_port() {
  local port
  while :; do
    port=$((20000 + RANDOM % 12000))
    if ! (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then
      echo "$port"
      return
    fi
  done
}

# nothing_left fails if a project has left resources in the engine.
nothing_left() {
  local what
  what=$(
    docker ps --all --quiet --filter "label=com.docker.compose.project=$1"
    docker volume ls --quiet --filter "label=com.docker.compose.project=$1"
    docker network ls --quiet --filter "label=com.docker.compose.project=$1"
  )
  if [ -n "$what" ]; then
    echo "demo-test: $1 has left behind: $what" >&2
    return 1
  fi
}

until_true() { # until_true SECONDS COMMAND...
  local end=$((SECONDS + $1))
  shift
  until "$@" >/dev/null 2>&1; do
    if [ "$SECONDS" -ge "$end" ]; then
      echo "demo-test: still not true: $*" >&2
      return 1
    fi
    sleep 0.2
  done
}

# check_image checks the properties of an image that users rely on. images.sh checks its size.
check_image() {
  local image=$1 facts
  facts=$(docker image inspect --format '{{.Config.User}} {{json .Config.Healthcheck.Test}}' "$image")
  case $facts in
    '65532:65532 ["CMD","sluice","health"]') ;;
    *) echo "demo-test: $image is $facts" >&2; return 1 ;;
  esac
  # The image must run unprivileged, with a read-only root file system.
  docker run --rm --read-only --cap-drop ALL --network none "$image" version
}

# kong_file starts a Kong deployment with only the image names changed.
kong_file() {
  local folder status=0
  folder=$(mktemp -d)
  cp deploy/compose/kong/*.yml "$folder/"
  local postgres=sluice-test/postgres:$DEMO_TAG # no images are pulled
  scripts/postgres-image.sh "$postgres"
  POSTGRES_IMAGE=$postgres "$0" --kong "$folder" || status=$?
  docker rmi "$postgres" >/dev/null
  rm -rf "$folder"
  nothing_left sluice-kong-test
  return "$status"
}

# kong runs the steps of kong_file in a directory with copies of the files. It runs as a separate process, so that the
# first failing command ends it.
kong() {
  cd "$1"
  export COMPOSE_PROJECT_NAME=sluice-kong-test KONG_ADMIN_PORT KONG_GUI_PORT KONG_PROXY_PORT KONG_PROXY_TLS_PORT
  KONG_ADMIN_PORT=$(free_port) KONG_GUI_PORT=$(free_port) KONG_PROXY_PORT=$(free_port) KONG_PROXY_TLS_PORT=$(free_port)
  head -c 12 /dev/urandom | base64 >POSTGRES_PASSWORD
  chmod 644 POSTGRES_PASSWORD
  mkdir cluster
  docker run --rm --user "$(id -u)" --volume "$PWD/cluster:/cluster" "sluice/controlplane:$DEMO_TAG" \
    kong hybrid gen_cert /cluster/cluster.crt /cluster/cluster.key
  chmod 644 cluster/cluster.key
  files=("${COMPOSE[@]}" -f docker-compose.yml -f sluice.yml)
  done_with() {
    local status=$?
    if [ "$status" != 0 ]; then "${files[@]}" logs --no-color --tail=20 >&2 || true; fi
    "${files[@]}" down --volumes --timeout 5 >/dev/null 2>&1
    exit "$status"
  }
  trap done_with EXIT
  healthy() { docker inspect --format '{{.State.Health.Status}}' "$("${files[@]}" ps -q "$1")" | grep -qx healthy; }
  "${files[@]}" up -d 2>&1 | grep -i 'error\|warn' || true
  local admin=http://127.0.0.1:$KONG_ADMIN_PORT proxy=http://127.0.0.1:$KONG_PROXY_PORT
  for service in kong-cp kong-dp; do
    until_true 60 healthy "$service"
  done
  "${files[@]}" exec -T kong-dp kong health
  bootstrapped() { "${files[@]}" logs --no-color kong-migrations | grep -E 'nothing to do|created the store'; }
  until_true 60 bootstrapped
  curl -fsS -o /dev/null -X POST "$admin/services" --data name=admin --data url=http://kong-cp:8001
  curl -fsS -o /dev/null -X POST -H 'X-Sluice-Wait: all' "$admin/services/admin/routes" --data 'paths[]=/admin' --data name=admin
  curl -fsS "$proxy/admin/services/admin" | grep -q '"host":"kong-cp"'
  curl -fsSk "https://127.0.0.1:$KONG_PROXY_TLS_PORT/admin/" | grep -q '"role":"control_plane"'
  # The configuration persists in Kong's database.
  "${files[@]}" restart kong-cp kong-dp >/dev/null 2>&1
  until_true 60 curl -fsS -o /dev/null "$proxy/admin/routes/admin"
  echo 'a route serves, and does so after a restart of both planes'
}

# quickstart starts a gateway in one command, calls it, and removes it.
quickstart() {
  local admin proxy
  admin=$(free_port) proxy=$(free_port)
  for image in controlplane dataplane demo; do docker tag "sluice/$image:$DEMO_TAG" "sluice/$image:latest"; done
  QUICKSTART_ADMIN_PORT=$admin QUICKSTART_PROXY_PORT=$proxy QUICKSTART_PROXY_TLS_PORT=$(free_port) \
    QUICKSTART_MANAGER_PORT=$(free_port) scripts/quickstart.sh --docker >/dev/null
  curl -fsS -o /dev/null -X POST "http://127.0.0.1:$admin/services" --data name=example --data url=http://upstream:8100
  curl -fsS -o /dev/null -X POST -H 'X-Sluice-Wait: all' "http://127.0.0.1:$admin/services/example/routes" --data 'paths[]=/example'
  curl -fsS -o /dev/null "http://127.0.0.1:$proxy/example/get"
  scripts/quickstart.sh down
  if [ -n "$(docker ps --all --quiet --filter label=sluice-quickstart; docker volume ls --quiet --filter label=sluice-quickstart)" ]; then
    echo 'demo-test: the quick start has left something behind' >&2
    return 1
  fi
}

# serves_dbless MESSAGE DOCKER_ARGUMENT... runs a DB-less container and expects MESSAGE from its proxy.
serves_dbless() (
  port=$(free_port)
  id=$(docker run --detach --cap-drop ALL --publish "127.0.0.1:$port:8000" --env KONG_DATABASE=off --env KONG_ADMIN_LISTEN=off \
    --env KONG_DECLARATIVE_CONFIG=/home/kong/kong.yml "${@:2}")
  trap 'docker logs --tail 5 "$id"; docker rm --force --volumes "$id" >/dev/null' EXIT
  until_true 60 docker exec "$id" kong health
  curl -fsS "http://127.0.0.1:$port/hello" | grep -F "$1"
  logged() { docker logs "$id" | grep 'GET /hello'; }
  until_true 10 logged
)

# single_container runs sluice/sluice with a mounted file, and its shell variant with an entrypoint that fills it in.
single_container() (
  file=$(mktemp)
  trap 'rm -f "$file"' EXIT
  chmod 644 "$file"
  cat >"$file" <<'YAML'
_format_version: '3.0'
routes:
  - paths: [/hello]
    plugins:
      - {name: request-termination, config: {status_code: 200, message: $GREETING}}
YAML
  docker run --rm --network none --volume "$file:/kong.yml:ro" "sluice/sluice:$DEMO_TAG" kong config parse /kong.yml
  serves_dbless GREETING --read-only --volume "$file:/home/kong/kong.yml:ro" "sluice/sluice:$DEMO_TAG"
  serves_dbless welcome --env GREETING=welcome --volume "$file:/home/kong/temp.yml:ro" --entrypoint bash "sluice/sluice:$DEMO_TAG-shell" \
    -c 'eval "echo \"$(cat ~/temp.yml)\"" | tee /usr/local/kong/kong.yml >~/kong.yml && /docker-entrypoint.sh kong docker-start'
)

find_compose() {
  if docker compose version >/dev/null 2>&1; then
    COMPOSE=(docker compose)
  elif command -v docker-compose >/dev/null 2>&1; then
    COMPOSE=(docker-compose)
  else
    echo 'demo-test: NOT RUN: neither docker compose nor docker-compose is installed' >&2
    if [ "${CI:-}" = true ]; then exit 1; fi
    exit 0
  fi
}

# kong_image tests sluice/kong.
kong_image() {
  say "the replacement for Kong's image"
  scripts/kong-image-test.sh "sluice/kong:$DEMO_TAG"
  scripts/kong-dockerfile-test.sh "sluice/kong:$DEMO_TAG"
  scripts/kong-chart-test.sh "sluice/kong:$DEMO_TAG"
  say 'a Kong on PostgreSQL with the name of the image changed'
  KONG_PROXY_PORT=$(free_port) KONG_ADMIN_PORT=$(free_port) KONG_GUI_PORT=$(free_port) scripts/kong-postgres-test.sh "${COMPOSE[@]}"
  nothing_left sluice-kong-postgres-test
}

# demo also runs as a separate process.
demo() {
  if [ -z "${DEBIAN_IMAGE:-}" ]; then
    export DEBIAN_IMAGE=sluice-test/debian
    scripts/debian-image.sh "$DEBIAN_IMAGE"
  fi
  if [ "${DEMO_ONLY:-}" = kong ]; then
    VERSION=$DEMO_TAG scripts/images.sh kong
    kong_image
    return
  fi
  VERSION=$DEMO_NEXT_TAG scripts/images.sh controlplane dataplane demo
  VERSION=$DEMO_TAG scripts/images.sh
  for image in {sluice,kong,controlplane,dataplane}:"$DEMO_TAG" "sluice:$DEMO_TAG-shell"; do check_image "sluice/$image"; done
  say 'images are built; a single DB-less container'
  single_container
  say "the pod of Kong's chart with the image changed"
  scripts/kong-chart-test.sh "sluice/sluice:$DEMO_TAG"
  kong_image
  say 'a deployment of Kong with the names of the images changed'
  kong_file
  say 'a quick start with Docker'
  quickstart
  say 'a release to a local registry'
  PUBLISH_PORT=$(free_port) DEMO_PROXY_PORT=$(free_port) DEMO_ADMIN_PORT=$(free_port) DEMO_MANAGER_PORT=$(free_port) scripts/publish-test.sh "${COMPOSE[@]}"
  nothing_left sluice-publish-test
  say 'the demo'
  export COMPOSE_PROJECT_NAME=sluice-demo-test DEMO_PROXY_PORT DEMO_ADMIN_PORT DEMO_MANAGER_PORT
  DEMO_PROXY_PORT=$(free_port) DEMO_ADMIN_PORT=$(free_port) DEMO_MANAGER_PORT=$(free_port)
  trap 'deploy/compose/demo.sh down || true' EXIT
  deploy/compose/demo.sh --yes </dev/null
  deploy/compose/demo.sh down
  trap - EXIT
  nothing_left sluice-demo-test
  say 'all of it works, and nothing is left behind'
}

unset QUICKSTART_REGISTRY
# At a release's tag, the Compose files default to the published images.
export DEMO_REGISTRY=sluice DEMO_TAG=0.1.0-demo DEMO_NEXT_TAG=0.1.1-demo
case ${1:-} in
  --demo)
    find_compose
    demo
    ;;
  --kong)
    find_compose
    kong "$2"
    ;;
  '') scripts/with-docker.sh scripts/demo-test.sh --demo || [ $? = 77 ] ;;
  *)
    echo "demo-test: takes no arguments" >&2
    exit 2
    ;;
esac
