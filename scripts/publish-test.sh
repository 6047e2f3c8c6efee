#!/usr/bin/env bash
# Publishes the images sluice/NAME:$DEMO_TAG and the chart to a local registry that requires a login, and uses them
# from there. An empty image stands in for those of the other architecture.
#
#   PUBLISH_PORT=5000 scripts/publish-test.sh COMPOSE_COMMAND...
set -euo pipefail
cd "$(dirname "$0")/.."
work=$(mktemp -d)
host=127.0.0.1:$PUBLISH_PORT
export REGISTRY=$host/team VERSION COMPOSE_PROJECT_NAME=sluice-publish-test
compose=(env "DEMO_REGISTRY=$REGISTRY" DEMO_TAG=latest "$@" -f deploy/compose/docker-compose.yml)
images=({sluice,kong,controlplane,dataplane,demo}:TAG sluice:TAG-shell)
# The login stays out of the user's configuration.
DOCKER_HOST=${DOCKER_HOST:-$(docker context inspect --format '{{.Endpoints.docker.Host}}')}
mkdir "$work/docker"
ln -s "${DOCKER_CONFIG:-$HOME/.docker}/cli-plugins" "$work/docker/" # for docker compose
export DOCKER_HOST DOCKER_CONFIG=$work/docker

fail() {
  echo "publish-test: $*" >&2
  exit 1
}

# quietly prints a command's output only if it fails.
quietly() { "$@" >"$work/output" 2>&1 || fail "$*: $(cat "$work/output")"; }

# platforms IMAGE prints the architectures that the registry has for an image.
platforms() {
  skopeo inspect --raw --tls-verify=false --creds tester:secret "docker://$1" 2>/dev/null | jq -r '[.manifests[].platform.architecture] | sort | join(" ")'
}

# push_from [SOURCE] pushes the images under test as VERSION, or SOURCE in place of each.
push_from() {
  local image
  for image in "${images[@]}"; do docker tag "${1:-sluice/${image/TAG/$DEMO_TAG}}" "sluice/${image/TAG/$VERSION}"; done
  quietly scripts/publish.sh images
  for image in "${images[@]}"; do quietly docker rmi "sluice/${image/TAG/$VERSION}"; done
}

# load_stand_in loads the image sluice-test/other.
load_stand_in() {
  local arch=arm64 layer
  if [ "$(docker version --format '{{.Server.Arch}}')" = arm64 ]; then arch=amd64; fi
  tar -cf "$work/layer.tar" --files-from /dev/null
  layer=$(sha256sum <"$work/layer.tar")
  printf '{"os": "linux", "architecture": "%s", "config": {}, "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' \
    "$arch" "${layer%% *}" >"$work/image.json"
  echo '[{"Config": "image.json", "RepoTags": ["sluice-test/other:latest"], "Layers": ["layer.tar"]}]' >"$work/manifest.json"
  tar -C "$work" -cf - manifest.json image.json layer.tar | quietly docker load
}

# shellcheck disable=SC2016 # the bcrypt hash of "secret"
echo 'tester:$2b$04$RrZMymEQuiajJqVakz6hnOrRp6sPR4JLohWxXumk3CUpenVGpuz8a' >"$work/users"
cat >"$work/registry.yml" <<YAML
version: 0.1
storage: {filesystem: {rootdirectory: $work/registry}}
http: {addr: "$host"}
auth: {htpasswd: {realm: test, path: $work/users}}
YAML
docker-registry serve "$work/registry.yml" >"$work/registry.log" 2>&1 &
server=$!
clean_up() {
  "${compose[@]}" down --volumes --timeout 5 >/dev/null 2>&1 || true
  docker rmi sluice-test/other "$REGISTRY"/{controlplane,dataplane,demo} >/dev/null 2>&1 || true
  kill "$server"
  rm -rf "$work"
}
trap clean_up EXIT
quietly curl --retry 30 --retry-delay 1 --retry-connrefused "http://$host/v2/"
export REGISTRY_USERNAME=tester REGISTRY_PASSWORD=secret
load_stand_in

VERSION=0.0.1-rc.1
push_from
if scripts/publish.sh release >/dev/null 2>&1; then fail 'released with one architecture'; fi
push_from sluice-test/other
quietly scripts/publish.sh release
[ -z "$(platforms "$REGISTRY/kong:latest")" ] || fail 'a prerelease became latest'

VERSION=0.0.1
push_from
push_from sluice-test/other
quietly scripts/publish.sh release
for image in "${images[@]/TAG/$VERSION}" "${images[@]/TAG/latest}"; do
  [ "$(platforms "$REGISTRY/$image")" = 'amd64 arm64' ] || fail "$image is not published for amd64 and arm64"
done
echo 'every image is published for amd64 and arm64'

quietly helm template sluice "oci://$REGISTRY/charts/sluice" --version "$VERSION" --plain-http \
  --set admin.existingSecret=admin,cluster.existingSecret=cluster
got=$(awk '$1 == "image:" { print $2 }' "$work/output" | sort -u | xargs)
[ "$got" = "$REGISTRY/controlplane:$VERSION $REGISTRY/dataplane:$VERSION" ] || fail "the chart uses the images $got"
echo 'the published chart uses them'

quietly "${compose[@]}" up -d
docker image inspect "$REGISTRY"/{controlplane,dataplane,demo} >/dev/null
retry=(--fail --retry 60 --retry-delay 1 --retry-all-errors)
admin=http://127.0.0.1:${DEMO_ADMIN_PORT:-8001}
quietly curl "${retry[@]}" "$admin/routes" --data 'paths[]=/'
quietly curl "${retry[@]}" "$admin/plugins" --data name=request-termination --data config.status_code=200
quietly curl "${retry[@]}" "http://127.0.0.1:${DEMO_PROXY_PORT:-8000}/"
echo 'the Compose example pulls them and serves'
