#!/usr/bin/env bash
# Checks the versions of the tools that Debian does not have in a recent version, for the named sections of packages.txt. It exits with
# status 3 if one is missing or too old. With --install, it gets those from conda-forge with micromamba, and links them into /usr/local.
# That needs root, and changes the defaults of the whole machine. Usage: scripts/toolchain.sh [--install] build [test] [check]
set -euo pipefail
cd "$(dirname "$0")/.."
python=$(<.python-version)
install=
[ "${1:-}" != --install ] || { install=1; shift; }

# The sections that need the tool, its name, its oldest version, its conda package, the command that prints the version, and its programs.
tools="build|GCC|16|gxx_impl_linux-$(uname -m | sed s/x86_64/64/)|$(command -v g++-16 || echo g++) -dumpfullversion|
build|CMake|4.4|cmake|cmake --version|cmake ctest
test check release e2e|Python|$python|python|python$python --version|python$python python3
check e2e|Java|25|openjdk|javac -version|java javac jar keytool jcmd
check e2e|Maven|3.10|maven|mvn --batch-mode --version|mvn
check|Node.js|26|nodejs|node --version|node npm
check|Go|1.27|go-nocgo|go version|go"

# install_tool PACKAGE VERSION PROGRAM…
install_tool() {
  local prefix=/opt/millrace-toolchain/$1 program
  command -v micromamba >/dev/null || { echo "toolchain.sh: --install needs micromamba in PATH" >&2; exit 3; }
  echo "Installing $1 $2 into $prefix"
  micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge --override-channels "$1=$2"
  for program in "${@:3}"; do ln -sf "$prefix/bin/$program" /usr/local/bin/; done
  [[ $1 == gxx* ]] || return 0
  ln -sf "$prefix"/bin/*-linux-gnu-g++ /usr/local/bin/g++-16
  # Unlike /usr/local/lib, this directory precedes Debian's libraries on both architectures.
  mkdir -p "/usr/local/lib/$(uname -m)-linux-gnu"
  ln -sf "$prefix"/lib/{libstdc++.so.6,libgcc_s.so.1} "/usr/local/lib/$(uname -m)-linux-gnu/"
  ldconfig
}

lacking=()
while IFS='|' read -r -u 3 sections name oldest package command programs; do
  grep -qxF -f <(tr ' ' '\n' <<<"$sections") <(printf '%s\n' "$@") || continue
  found=$($command 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p) || found=
  [ -z "$found" ] || ! printf '%s\n' "$oldest" "$found" | sort --check=quiet --version-sort || continue
  # shellcheck disable=SC2086
  if [ -n "$install" ]; then install_tool "$package" "$oldest" $programs; else lacking+=("  $name $oldest (found: ${found:-none})"); fi
done 3<<<"$tools"

[ "${#lacking[@]}" -gt 0 ] || exit 0
printf '%s\n' "Millrace needs these tools in PATH:" "${lacking[@]}" \
  "Install them, for example with micromamba and 'sudo scripts/toolchain.sh --install $*'." >&2
exit 3
