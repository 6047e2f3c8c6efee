#!/usr/bin/env bash
# Runs one tier of tests with progress, then lists what failed and what was skipped, with the reasons. Call it through
# make, which builds the binaries that the end-to-end tests run.
#
#   test.sh quick          every test that names no tier, and the end-to-end tests in quick-tests.txt
#   test.sh integration    the tests that call testkit.Integration, and the other end-to-end tests
#   test.sh smoke          the end-to-end tests in smoke-tests.txt, which belong to the integration tier
#   test.sh reference      the tests that call testkit.Reference
#
# Package patterns after the tier, such as ./shared/..., limit it to those packages.
set -euo pipefail
cd "$(dirname "$0")/.."
# A failed run does not stop the next one, but Ctrl-C does.
trap 'exit 130' INT

tier=${1:-}
patterns=("${@:2}")
[ $# -gt 1 ] || patterns=(work)
e2e=./scripts/e2e
quick_list=$e2e/testdata/quick-tests.txt
smoke_list=$e2e/testdata/smoke-tests.txt
results=$(mktemp -d)
trap 'rm -rf "$results"' EXIT
report=$results/report.json
touch "$report"
# Most tests wait for sockets and timers, so more of them run at once than there are cores. The cap is for
# containers, whose CPU quota nproc does not see.
cores=${GOMAXPROCS:-$(nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)}
jobs=$(((cores < 8 ? cores : 8) + 2))
export TESTKIT_TIER=$tier E2E_BIN=$PWD/bin
# plugintest.Load reads this variable, so a changed manifest invalidates the cached results of its callers.
PLUGINTEST_CHECKSUM=$(cksum shared/plugins/*/*.yaml | cksum)
export PLUGINTEST_CHECKSUM

test_files=$(go list -f '{{$p := .ImportPath}}{{range .TestGoFiles}}{{$p}}/{{.}} {{end}}{{range .XTestGoFiles}}{{$p}}/{{.}} {{end}}' "${patterns[@]}" |
  sed 's|github.com/sluice-gateway/sluice|.|g')
[[ $test_files == *_test.go* ]] || { echo "test.sh: ${patterns[*]} has no tests" >&2 && exit 2; }

includes_e2e() { grep -qE "^$e2e/[^/]+_test.go " <<<"$test_files"; }

# tests_matching prints the folder and name of each test whose function has a line that matches a regular expression.
tests_matching() {
  echo "$test_files" | xargs awk -v pattern="$1" '
    /^func / { name = $2; sub(/\(.*/, "", name) }
    name ~ /^(Test|Fuzz|Example)/ && $0 ~ pattern { folder = FILENAME; sub(/\/[^\/]*$/, "", folder); print folder, name }' |
    sort -u
}

# files_running_programs prints the test files that may run another program in the quick tier. A test binary that runs
# itself has no other input, and testkit.Program and testkit.Needs fail a quick test.
files_running_programs() {
  echo "$test_files" | xargs awk '
    /exec[.]Command/ && !/os[.]Args\[0\]/ { runs[FILENAME] = 1 }
    /testkit[.](Program|Needs)[(]/ { integration[FILENAME] = 1 }
    END { for (file in runs) if (!(file in integration)) print file }'
}

# files_reading_outside prints the test files that may read a file of another module.
files_reading_outside() {
  echo "$test_files" | xargs grep -lE -e '[^A-Za-z](os|filepath|t)\.[A-Za-z]+\(.*"\.\.["/]' -e '= "\.\./' || true
}

# uncacheable_folders prints the folders whose quick tests have inputs that Go's test cache does not see.
uncacheable_folders() {
  { files_running_programs && files_reading_outside; } | sed 's|/[^/]*$||' | sort -u
}

# any_of joins the test names on standard input into a pattern for go test.
any_of() { echo "^($(sort -u | paste -sd '|' -))\$"; }

listed_tests() { awk '$1 ~ /^[^#]/ { print $1 }' "$1"; }
quick_e2e_tests() { listed_tests "$quick_list"; }

# run FORMAT ARGUMENT... runs go test and adds its events to the report. make lint runs vet. See build.sh for -toolexec.
run() {
  go tool gotestsum --format "$1" --format-hide-empty-pkg --hide-summary all --jsonfile "$report.part" \
    -- -vet=off -toolexec 'env GOGC=off GOMEMLIMIT=1GiB' -timeout 30m -p "$jobs" -parallel $((jobs + 2)) "${@:2}" || status=$?
  cat "$report.part" >>"$report"
  rm "$report.part"
}

# run_short FOLDERS ARGUMENT... runs the quick tests of some folders, one on each line.
run_short() {
  local folders
  read -ra folders <<<"$(tr '\n' ' ' <<<"$1")"
  [ ${#folders[@]} != 0 ] || return 0
  echo "running the $tier tests of ${#folders[@]} packages; the first time compiles them"
  # Test processes have small heaps, which the default collects too often.
  GOGC=400 run pkgname -short "${@:2}" "${folders[@]}"
}

# run_packages runs the folders of a list that tests_matching printed, those with the most tests first. Outside CI,
# Go's test cache skips those that passed and have not changed.
run_packages() {
  local folders uncacheable
  folders=$(cut -d ' ' -f 1 <<<"$1" | sort | uniq -c | sort -rn | awk '{ print $2 }')
  if [ "${CI:-}" = true ]; then
    run_short "$folders" -count=1
    return
  fi
  uncacheable=$(uncacheable_folders)
  run_short "$(grep -xF "$uncacheable" <<<"$folders")" -count=1
  run_short "$(grep -vxF "$uncacheable" <<<"$folders")"
}

run_marked() {
  local tests folders
  tests=$(tests_matching "testkit[.]$1[(]")
  [ -n "$tests" ] || return 0
  read -ra folders <<<"$(cut -d ' ' -f 1 <<<"$tests" | sort -u | tr '\n' ' ')"
  echo "running the $tier tests of ${#folders[@]} packages; the first time compiles them"
  run pkgname -count=1 -run "$(cut -d ' ' -f 2 <<<"$tests" | any_of)" "${folders[@]}"
}

# run_smoke fails if a listed test no longer exists, which go test would accept.
run_smoke() {
  local name pattern
  pattern=$(listed_tests "$smoke_list" | sed 's|.*|^&$|; s|/|$/^|g' | paste -sd '|' -)
  TESTKIT_TIER=integration run testname -count=1 -run "$pattern" "$e2e"

  for name in $(listed_tests "$smoke_list"); do
    grep -qF "\"Test\":\"$name\"" "$report" || { echo "test.sh: $smoke_list lists $name, which did not run" >&2 && status=2; }
  done
}

# summarize prints the failures and skips, without the tests whose skip message ends in "runs it".
summarize() {
  if [ ! -s "$report" ]; then
    echo "${patterns[*]} has no $tier tests"
    return
  fi
  printf '\nTotal of the %s tier:\n' "$tier"
  awk '
    { test = match($0, /"Package":"[^"]*","Test":"[^"]*"/) ? substr($0, RSTART, RLENGTH) : "" }
    NR == FNR && / runs it\\n"/ { elsewhere[test] = 1 }
    NR == FNR && /"Action":"skip"/ { skipped[test] = 1 }
    NR != FNR && !((test in elsewhere) && (test in skipped))' "$report" "$report" |
    go tool gotestsum --format none --raw-command -- cat
}

status=0
case $tier in
  quick)
    all=$(tests_matching '^func ')
    for name in $(includes_e2e && quick_e2e_tests); do
      grep -qxF "$e2e $name" <<<"$all" || { echo "test.sh: $quick_list lists $name, which is not a test in $e2e" >&2 && exit 2; }
    done
    both=$(sort <(tests_matching 'testkit[.]Integration[(]') <(tests_matching 'testkit[.]Reference[(]') | uniq -d)
    [ -z "$both" ] || { echo "test.sh: split these tests, which name two tiers: $both" >&2 && exit 2; }
    run_packages "$(grep -v "^$e2e " <<<"$all")"
    if includes_e2e; then run testname -count=1 -run "$(quick_e2e_tests | any_of)" "$e2e"; fi
    ;;
  integration)
    run_marked Integration
    if includes_e2e; then run testname -count=1 -skip "$(quick_e2e_tests | any_of)" "$e2e"; fi
    ;;
  smoke) run_smoke ;;
  reference) run_marked Reference ;;
  *) echo "test.sh: unknown tier \"$tier\", expected quick, integration, smoke or reference" >&2 && exit 2 ;;
esac
summarize
mkdir -p .run
mv "$report" ".run/tests-$tier.json"
exit "$status"
