#!/usr/bin/env bash
# Builds archives, deb and rpm packages, CycloneDX SBOMs, the JSON Schema of declarative files and their checksums.
# The same commit and tool versions produce the same bytes in any folder and at any time.
#
#   scripts/release.sh [FOLDER]     FOLDER defaults to bin/release
#
# VERSION, COMMIT, PGO, RELEASE_TOOLCHAIN and SOURCE_DATE_EPOCH may be set; PLATFORMS is a list such as "linux/amd64 darwin/arm64".
set -euo pipefail
cd "$(dirname "$0")/.."
out=${1:-bin/release}
mkdir -p "$out"
out=$(cd "$out" && pwd)
commit=${COMMIT-$(git rev-parse --short=12 HEAD 2>/dev/null || true)}
version=${VERSION:-0.13.0-dev}
# Archived files get the commit's timestamp.
epoch=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || echo 0)}
read -ra platforms <<<"${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}"
tools=${TOOLS:-$PWD/bin/tools}
binaries=(sluice sluice-controlplane sluice-dataplane)
export VERSION=$version COMMIT=$commit SOURCE_DATE_EPOCH=$epoch

if ! tar --version 2>/dev/null | grep -q 'GNU tar'; then
  echo "release: GNU tar is needed, for its --sort and --mtime" >&2
  exit 1
fi
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
rm -f "$out"/sluice[-_]*.{tar.gz,deb,rpm,cdx.json,schema.json} "$out/SHA256SUMS"

# install_tool PACKAGE@VERSION builds a tool once and adds it to PATH. Its flags are fixed because an SBOM records
# the hash of its generator.
install_tool() {
  local name=${1##*/}
  if [ ! -x "$tools/$name/${name%@*}" ]; then
    echo "release: building $name" >&2
    GOFLAGS=-trimpath CGO_ENABLED=0 GOBIN=$tools/$name go install "$1"
  fi
  PATH=$tools/$name:$PATH
}
install_tool github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
install_tool github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0

GOTOOLCHAIN=$(scripts/toolchain.sh)
export GOTOOLCHAIN
for platform in "${platforms[@]}"; do
  os=${platform%/*} arch=${platform#*/}
  name=sluice-$version-$os-$arch
  folder=$stage/$name
  mkdir -p "$folder/systemd"
  # The caller's flags would change the bytes.
  GOFLAGS=-trimpath EXTRA_LDFLAGS=-buildid= GOAMD64=v1 GOARM64=v8.0 GOOS=$os GOARCH=$arch scripts/build.sh "$folder" "${binaries[@]}"
  for binary in "${binaries[@]}"; do
    cp "deploy/systemd/$binary.service" "$folder/systemd/"
    GOOS=$os GOARCH=$arch cyclonedx-gomod bin -json -std -noserial -notimestamp -version "v$version" \
      -output "$out/$binary-$version-$os-$arch.cdx.json" "$folder/$binary"
  done
  cp README.md CHANGELOG.md LICENSE scripts/quickstart.sh deploy/settings/{controlplane,dataplane}.conf deploy/packages/sluice.conf "$folder/"
  scripts/notices.sh "${binaries[@]/#/$folder/}" >"$folder/THIRD_PARTY_NOTICES"
  chmod -R u=rwX,go=rX "$folder"
  tar --sort=name --mtime="@$epoch" --owner=0 --group=0 --numeric-owner --format=gnu -C "$stage" -cf - "$name" |
    gzip -n >"$out/$name.tar.gz"
  if [ "$os" = linux ]; then
    cp deploy/packages/{nfpm.yaml,logrotate.conf,sluice-logrotate.*,*.sh} "$folder/"
    chmod 644 "$folder"/{logrotate.conf,sluice-logrotate.*} # logrotate skips a rule that others can write
    for format in deb rpm; do
      (cd "$folder" && GOARCH=$arch nfpm package --packager "$format" --target "$out" >/dev/null)
    done
  fi
  rm -rf "$folder"
done

# The embedded web UI has its own dependencies. npm adds a serial number and a timestamp, which differ on each run.
# Its --omit dev also omits packages that both the UI and a development tool need, so the tools are removed from a copy.
mkdir "$stage/manager"
cp controlplane/manager/{package.json,package-lock.json,.npmrc} "$stage/manager"
(cd "$stage/manager" && npm pkg delete devDependencies && npm prune --package-lock-only --offline --silent)
(cd "$stage/manager" && npm sbom --sbom-format cyclonedx --package-lock-only) | node -p '
  const sbom = JSON.parse(fs.readFileSync(0))
  delete sbom.serialNumber
  delete sbom.metadata.timestamp
  JSON.stringify(sbom, null, 2)' >"$out/sluice-manager-$version.cdx.json"

GOFLAGS=-trimpath scripts/schema.sh "$out/sluice-$version.schema.json"

cd "$out"
LC_ALL=C
sha256sum sluice[-_]* | tee SHA256SUMS
