#!/usr/bin/env bash
# Runs the tests of a build directory. A test with the label foreign gets a second try if it ended with the time-out of a foreign program
# (tests/harness/foreign_timeout.py) and nothing else in it failed. The last lines name the tests that needed the second try and those that
# failed, and count. Usage: scripts/ctest_twice.sh DIRECTORY [ctest options]
set -euo pipefail
directory=$1
shift
failures=$directory/Testing/Temporary/LastTestsFailed.log
results=$(realpath "$directory")/Testing/results.xml

ended() { grep -c "<testcase .*status=\"$1\"" "$results" || true; }

rm -f "$failures" "$results"
ctest --test-dir "$directory" --output-on-failure --timeout 600 --output-junit "$results" "$@" || true
grep -qs '<testcase ' "$results" || { echo "No test was run"; exit 1; }
echo "The slowest tests:"
sed -n 's/.*<testcase name="\([^"]*\)".* time="\([^"]*\)".*/\2 \1/p' "$results" | sort -gr | awk 'NR <= 10 { printf "%7.0f s  %s\n", $1, $2 }'
passed=$(ended run)
skipped=$(ended notrun)
timed_out=$("$(dirname "$0")/python.sh" "$(dirname "$0")/foreign_timeouts.py" "$results")
first_failures=()
[ ! -f "$failures" ] || mapfile -t first_failures < <(sed 's/^[0-9]*://' "$failures" | sort)

second_try_passes() {
  grep -qxF "$1" <<<"$timed_out" || return 1
  local only=(--test-dir "$directory" -L foreign -R "^${1//./\\.}\$")
  [[ $(ctest "${only[@]}" --show-only) == *"Total Tests: 1"* ]] || return 1
  echo "Tried once more: $1"
  local again=${results%.xml}-again.xml
  ctest "${only[@]}" --output-on-failure --timeout 600 --output-junit "$again" && grep -q '<testcase .*status="run"' "$again"
}

failed=()
passed_late=()
for name in "${first_failures[@]}"; do
  if second_try_passes "$name"; then passed_late+=("$name"); else failed+=("$name"); fi
done
# In CI nobody reads which tests were skipped, so they count as failed.
if [ "${CI:-}" = true ] && [ "$skipped" != 0 ]; then
  echo "With CI=true, a skipped test is a failure. Its reason is in $results."
  mapfile -t failed < <({ printf '%s\n' "${failed[@]}"; sed -n 's/.*<testcase name="\([^"]*\)".*status="notrun".*/\1/p' "$results"; } | grep . | sort -u)
  skipped=0
fi
[ ${#passed_late[@]} = 0 ] || echo "Passed at the second try only: ${passed_late[*]}"
[ ${#failed[@]} = 0 ] || echo "Failed: ${failed[*]}"
echo "$((passed + ${#passed_late[@]})) passed, ${#failed[@]} failed$([ "$skipped" = 0 ] || echo ", $skipped skipped")"
[ ${#failed[@]} = 0 ]
