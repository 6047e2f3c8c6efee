#!/usr/bin/env bash
# Builds binaries for make build, releases and images. They all use these flags, with one PGO profile or none,
# because every other combination recompiles all packages.
#
#   scripts/build.sh FOLDER NAME...    NAME is sluice, sluice-controlplane, sluice-dataplane or a folder in scripts/e2e/cmd
#   scripts/build.sh --flags           prints GOFLAGS that share the build cache with these builds
#
# VERSION and COMMIT are stamped into the binaries. PGO=off builds without the profile.
set -euo pipefail
cd "$(dirname "$0")/.."
profile=${PGO:-auto}
if [ "$profile" = auto ]; then profile=$PWD/dataplane/cmd/sluice-dataplane/default.pgo; fi
# grpcnotrace leaves out gRPC's trace pages, whose templates disable the linker's removal of unused methods.
# Coraza's operator validateSchema, which no rule may use, would bring a second JSON Schema library.
# The linker strips DWARF, and is faster if the compiler writes none.
flags=(-tags=grpcnotrace,coraza.disabled_operators.validateSchema -gcflags=all=-dwarf=false -trimpath -buildvcs=false "-pgo=$profile")
if [ "$1" = --flags ]; then
  printf "'%s' " "${flags[@]}"
  exit
fi

packages=()
for name in "${@:2}"; do
  case $name in
    sluice) packages+=(./deploy/sluice) ;;
    sluice-*) packages+=("./${name#sluice-}/cmd/$name") ;;
    *) packages+=("./scripts/e2e/cmd/$name") ;;
  esac
done
commit=${COMMIT-$(git rev-parse --short=12 HEAD 2>/dev/null || true)}
version=${VERSION:-0.13.0-dev}${commit:+"+$commit"}
export CGO_ENABLED=0

# show_progress turns the package names that go build -v prints into a count, and passes other lines through.
show_progress() {
  local line compiled=0 total=
  while IFS= read -r line; do
    if [[ ! $line =~ ^[[:alnum:]._/~-]+$ ]]; then
      printf '%s\n' "$line"
      continue
    fi
    compiled=$((compiled + 1))
    if ((compiled % 50 == 0)); then
      total=${total:-$(go list -deps "${flags[@]}" "${packages[@]}" | grep -c .)}
      echo "compiling: $compiled of at most $total packages ($SECONDS s)"
    fi
  done
}

echo "building ${*:2}" >&2
# The compiler and linker collect garbage only near a limit, which saves CPU time and does not change their output.
go build -v "${flags[@]}" \
  -toolexec 'env GOGC=off GOMEMLIMIT=1GiB' \
  -ldflags "-s -w ${EXTRA_LDFLAGS:-} -X github.com/sluice-gateway/sluice/shared/base/version.version=$version" \
  -o "$1/" "${packages[@]}" 2>&1 | show_progress >&2
