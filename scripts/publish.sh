#!/usr/bin/env bash
# Publishes the images and the Helm chart of VERSION to REGISTRY, such as ghcr.io/example.
#
#   scripts/publish.sh images     pushes what images.sh built as REGISTRY/NAME:VERSION-ARCH; run it on amd64 and arm64
#   scripts/publish.sh release    joins both as REGISTRY/NAME:VERSION, and pushes the chart oci://REGISTRY/charts/sluice
#
# A version without a hyphen also becomes "latest". A registry on loopback is reached without TLS.
# It logs in with REGISTRY_USERNAME and REGISTRY_PASSWORD if they are set, and otherwise uses an earlier `docker login`.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
  echo "publish: $*" >&2
  exit 1
}
registry=${REGISTRY:-} version=${VERSION:-}
# Docker would take a name without a host for an account on Docker Hub.
[[ $registry =~ ^([a-z0-9-]+[.:][a-z0-9.:-]+)(/[a-z0-9._-]+)*$ ]] ||
  fail "expected a host and an optional path in lower case, such as REGISTRY=ghcr.io/example, not '$registry'"
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] || fail "expected a version such as VERSION=1.2.3, not '$version'"

images=({sluice,kong,controlplane,dataplane,demo}:"$version" "sluice:$version-shell")
manifest_flags=() helm_flags=()
if [[ $registry =~ ^(localhost|127\.0\.0\.1): ]]; then
  manifest_flags=(--insecure)
  helm_flags=(--plain-http)
fi

push_images() {
  local image arch
  for image in "${images[@]}"; do
    arch=$(docker image inspect --format '{{.Architecture}}' "sluice/$image")
    docker tag "sluice/$image" "$registry/$image-$arch"
    docker push --quiet "$registry/$image-$arch"
    docker rmi "$registry/$image-$arch" >/dev/null
  done
}

# push_manifests TAG creates all manifest lists before it pushes one, so that a missing image publishes nothing.
push_manifests() {
  local image list lists=()
  for image in "${images[@]}"; do
    list=$registry/${image/"$version"/$1}
    docker manifest rm "$list" >/dev/null 2>&1 || true # left by a failed run
    docker manifest create "${manifest_flags[@]}" "$list" "$registry/$image"-{amd64,arm64}
    lists+=("$list")
  done
  for list in "${lists[@]}"; do docker manifest push "${manifest_flags[@]}" --purge "$list"; done
}

# push_chart pushes a chart whose default images are those of this registry and version.
push_chart() (
  stage=$(mktemp -d)
  trap 'rm -rf "$stage"' EXIT
  cp -RL deploy/helm/sluice "$stage/"
  sed "s|^  registry: .*|  registry: $registry|" deploy/helm/sluice/values.yaml >"$stage/sluice/values.yaml"
  helm package "$stage/sluice" --version "$version" --app-version "$version" --destination "$stage"
  helm push "${helm_flags[@]}" "$stage/sluice-$version.tgz" "oci://$registry/charts"
)

# Helm reads Docker's credentials too.
if [ -n "${REGISTRY_PASSWORD:-}" ]; then
  docker login --username "$REGISTRY_USERNAME" --password-stdin "${registry%%/*}" <<<"$REGISTRY_PASSWORD"
fi

case ${1:-} in
  images) push_images ;;
  release)
    push_manifests "$version"
    push_chart
    if [[ $version != *-* ]]; then push_manifests latest; fi
    ;;
  *) fail "expected images or release, not '${1:-}'" ;;
esac
