#!/usr/bin/env bash
# Configures (when needed) and builds. Usage: scripts/build.sh PRESET JOBS TARGET…
# The compiler cache lives in ${CCACHE_DIR:-~/.cache/ccache} and also serves other clones.
# WERROR=1 turns warnings into errors, and the build directory keeps that choice until WERROR=0.
set -euo pipefail
cd "$(dirname "$0")/.."
preset=$1 jobs=$2
shift 2

started=$SECONDS
log=build/$preset/build.log
mkdir -p "build/$preset"
changes=()
want() { [ -f "build/$preset/build.ninja" ] && grep -qx "$1:BOOL=$2" "build/$preset/CMakeCache.txt" || changes+=("-D$1=$2"); }
# The binaries alone need none of the packages that tests need.
if [ "$*" != binaries ]; then
  want MILLRACE_TESTS ON
elif [ ! -f "build/$preset/build.ninja" ]; then
  want MILLRACE_TESTS OFF
fi
case ${WERROR:-} in
  1) want MILLRACE_WERROR ON ;;
  0) want MILLRACE_WERROR OFF ;;
  ?*) echo "build.sh: WERROR is '$WERROR'; it must be 0 or 1" >&2; exit 2 ;;
esac
if [ "${#changes[@]}" -gt 0 ]; then
  cmake --preset "$preset" "${changes[@]}" >"$log" 2>&1 || { tail -n 30 "$log" >&2; exit 1; }
fi
# Precompiled headers are of no use once a package has replaced a header in them. Packages keep the times of their files, so neither
# ninja nor the checksum for the compiler cache would notice; the inode's time tells.
for sum in "build/$preset"/CMakeFiles/*/cmake_pch.hxx.pch.sum "build/$preset"/tests/CMakeFiles/*/cmake_pch.hxx.pch.sum; do
  [ -f "$sum" ] || continue
  replaced=$(grep -o '[^ ]*/usr/[^ ]*' "$sum.d" | tr '\n' '\0' | find -files0-from - -maxdepth 0 -cnewer "$sum")
  [ -z "$replaced" ] || rm -f "$sum" "${sum%.sum}"
done

# On a terminal ninja shows its own progress. In a pipe, a line is printed every ten seconds, and the errors at the end.
show_progress() {
  local line status next=$((SECONDS + 10)) steps=
  while true; do
    status=0
    IFS= read -r -t 2 line || status=$?
    [ "$status" -eq 0 ] || [ "$status" -gt 128 ] || return 0
    [[ ! $line =~ ^\[([0-9]+)/([0-9]+)\] ]] || steps="${BASH_REMATCH[1]} of ${BASH_REMATCH[2]} steps done, "
    if [ "$SECONDS" -ge "$next" ]; then
      echo "Compiling ($preset): $steps$((SECONDS - started)) s so far"
      next=$((SECONDS + 10))
    fi
  done
}
if [ -t 1 ]; then
  ninja -C "build/$preset" -j "$jobs" "$@"
else
  ninja -C "build/$preset" -j "$jobs" "$@" 2>&1 | tee "$log" | show_progress || {
    grep -vE '^\[[0-9]+/[0-9]+\] ' "$log" | tail -n 60 >&2
    exit 1
  }
fi
# The 16th and 17th field are the user and system time of this script's children, in clock ticks.
read -r -a stat </proc/$$/stat
echo "Built $* ($preset) in $((SECONDS - started)) s, with $(((stat[15] + stat[16]) / $(getconf CLK_TCK))) s of CPU"
