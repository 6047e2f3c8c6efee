#!/usr/bin/env bash
# Fails if the exported Go API outside internal/ is incompatible with that of a release.
#
#   apidiff.sh COMMIT    as `make api-check` calls it, with apidiff in PATH
set -euo pipefail
cd "$(dirname "$0")/.."
release=$1
if ! git cat-file -e "$release^{commit}" 2>/dev/null; then
  echo "apidiff: this clone does not have the release $release; if it is shallow, run git fetch --unshallow" >&2
  exit 1
fi

old=$(mktemp -d)
trap 'rm -rf "$old"' EXIT
git archive "$release" | tar -xf - -C "$old"

# Exported aliases name types of these internal packages. No program can see their paths, but apidiff compares
# them, so the release's copies move too.
internal=controlplane/internal
for package in ops migrate; do
  [ -d "$old/$internal/$package" ] || continue
  mkdir -p "$old/$internal/commands"
  mv "$old/$internal/$package" "$old/$internal/commands/"
  grep -rlZ --include='*.go' "$internal/$package\"" "$old" | xargs -0 sed -i.orig "s#$internal/$package\"#$internal/commands/$package\"#"
done

status=0
modules=$(go -C "$old" list -m)
for module in $modules; do
  echo "comparing $module with $release"
  (cd "$old" && apidiff -m -w api "$module")
  if ! changes=$(apidiff -m -incompatible "$old/api" "$module" 2>"$old/errors"); then
    cat "$old/errors" >&2
    exit 1
  fi
  # These two constants are defined to rise after each release.
  changes=$(sed -E '/^- \.\/vocabulary\.(CurrentFormat|LastReleaseFormat): value changed /d' <<<"$changes")
  if [ -n "$changes" ]; then
    echo "$changes"
    status=1
  fi
done
if [ "$status" != 0 ]; then
  echo "apidiff: these changes break programs that were written for $release" >&2
fi
exit "$status"
