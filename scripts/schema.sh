#!/usr/bin/env bash
# Writes the JSON Schema of declarative files for the release and the manual's site: the bundled plugins, with default settings.
#
#   scripts/schema.sh FILE
set -euo pipefail
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

GOOS='' GOARCH='' "$(dirname "$0")/build.sh" "$stage" sluice-controlplane
# This machine's settings, in the environment or in /etc, must not change the result.
env -i TMPDIR="$stage" "$stage/sluice-controlplane" config schema --conf /dev/null >"$stage/schema.json"
mv "$stage/schema.json" "$1"
