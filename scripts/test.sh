#!/usr/bin/env bash
# Runs test suites with progress, then lists what failed and what was skipped, with the reasons.
#
#   test.sh unit e2e    as `make test` calls it; e2e needs the binaries in bin/
set -euo pipefail
cd "$(dirname "$0")/.."

results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT
gotestsum=(go run gotest.tools/gotestsum@v1.13.0)
# Most tests wait for sockets and timers, so more of them run at once than there are cores.
jobs=$(($(getconf _NPROCESSORS_ONLN) + 2))

status=0
for suite in "$@"; do
  case $suite in
  unit)
    format=pkgname
    read -ra arguments <<<"-p $jobs $(go list work | grep -v '/scripts/e2e$' | tr '\n' ' ')"
    ;;
  e2e) format=testname arguments=(-parallel "$jobs" -count=1 ./scripts/e2e) ;;
  *) echo "test.sh: unknown suite $suite, expected unit or e2e" >&2 && exit 2 ;;
  esac
  echo "running the $suite tests"
  # `make lint` runs vet.
  E2E_BIN=$PWD/bin "${gotestsum[@]}" --format "$format" --format-hide-empty-pkg --hide-summary skipped,failed --jsonfile "$results/$suite.json" \
    -- -vet=off -shuffle=on -timeout 30m "${arguments[@]}" || status=$?
done
mkdir -p .run
cat "$results"/*.json >.run/tests.json
"${gotestsum[@]}" --format none --raw-command -- cat .run/tests.json
exit "$status"
