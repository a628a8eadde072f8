#!/usr/bin/env bash
# Installs the packages of the named sections of packages.txt, if any is missing. Only that needs root, or sudo.
# With --list, it only prints their names. With --plan, it only prints what it would install or upgrade.
# Usage: scripts/install_packages.sh [--list | --plan] build run [test]
set -euo pipefail
cd "$(dirname "$0")"
./check_system.sh

# Prints the entries of these sections. An entry is one name, or alternatives separated by "|".
entries_of() {
  awk -v sections=" $* " '/^\[/ { on = index(sections, " " substr($0, 2, length($0) - 2) " "); next }
    on && !/^#/ && NF { gsub(/ /, ""); print }' packages.txt
}

# choose NAMES replaces each entry of its input by the first alternative that is among NAMES. An entry without one gets the prefix "?".
choose() {
  awk -F'|' 'NR == FNR { known[$0]; next } { for (i = 1; i <= NF; i++) if ($i in known) { print $i; next }; print "?" $0 }' <(echo "$1") -
}
unresolved() { sed -n 's/^?//p'; }
resolved() { sed '/^?/d'; }

# A package also counts as installed when another one provides it, as Node's own package does npm.
installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}, ${Provides}\n' | sed -n 's/^installed //p' | tr ', ' '\n\n')
missing_of() { entries_of "$@" | choose "$installed" | unresolved; }

# Prints, for each missing entry of these sections, the package that the system's sources offer.
offers_for() {
  missing_of "$@" | choose "$(missing_of "$@" | tr '|' '\n' | LC_ALL=C xargs -r apt-cache policy |
    awk '/^[^ ]/ { name = substr($1, 1, length($1) - 1) } $1 == "Candidate:" && $2 != "(none)" { print name }')"
}

[ -n "$(entries_of "$@")" ] || { echo "install_packages.sh: no section named '$*' in packages.txt" >&2; exit 2; }
if [ "$1" = --list ]; then
  { entries_of "$@" | choose "$installed" | resolved; offers_for "$@" | sed 's/^?//; s/|.*//'; } | sort -u
  exit 0
fi
mapfile -t missing < <(missing_of "$@")
[ "${#missing[@]}" -gt 0 ] || exit 0

# The packages for tests may require newer C headers, and everything would be compiled again after that. Those headers are upgraded
# together with the compiler. The simulation leaves out what is installed, because a package conflicts with one that provides it.
plan() {
  local offers lacking
  offers=$(offers_for "$@")
  lacking=$(unresolved <<<"$offers" | xargs)
  if [ -n "$lacking" ]; then
    echo "install_packages.sh: the package sources of this system do not offer: $lacking" >&2
    echo "Check that 'apt-get update' succeeds, and that the sources include the updates and, on Ubuntu, the component universe." >&2
    return 1
  fi
  echo "$offers"
  [[ " $* " == *" build "* ]] || return 0
  offers_for build run test check image | resolved | xargs apt-get --simulate install --no-install-recommends 2>/dev/null |
    awk '$1 == "Inst" && $2 ~ /-dev$/ && $3 ~ /^\[/ { print $2 }' || true
}
[ "$1" != --plan ] || { plan "$@"; exit 0; }

if [ "$(id -u)" -ne 0 ]; then
  echo "Installing packages needs root; nothing else does. These are missing: ${missing[*]}"
  command -v sudo >/dev/null || {
    echo "install_packages.sh: sudo is not installed. Run '$PWD/install_packages.sh $*' as root, and then try again." >&2; exit 3; }
  exec sudo "$PWD/install_packages.sh" "$@"
fi

export DEBIAN_FRONTEND=noninteractive
log=$(mktemp)
policy=/usr/sbin/policy-rc.d own_policy=
trap 'rm -f "$log" $own_policy' EXIT
# The tests start their own servers. This file tells Debian's packages not to start theirs.
if [ ! -e "$policy" ]; then
  own_policy=$policy
  printf '#!/bin/sh\nexit 101\n' >"$policy"
  chmod 755 "$policy"
fi

# Runs apt-get, and prints every twentieth step.
apt_get() {
  apt-get "$@" 2>&1 | tee "$log" | {
    steps=0
    while IFS= read -r line; do
      [[ ! $line =~ ^(Get:|Unpacking|Setting\ up) ]] || ((++steps % 20)) || sed -E 's| [a-z+]+://[^ ]+||' <<<"  $line"
    done
  } || {
    tail -n 20 "$log" >&2
    echo "install_packages.sh: apt-get failed. Check that the network is up, and that no other program is installing packages." >&2
    exit 1
  }
}

echo "Installing ${#missing[@]} packages and what they depend on"
apt_get update
names=$(plan "$@")
mapfile -t planned <<<"$names"

units() { [ ! -d /etc/systemd/system ] || find /etc/systemd/system -path '*.wants/*' -type l | sort; }
enabled=$(units)
apt_get install -y --no-install-recommends "${planned[@]}"
# The services of the new packages do not start at the next boot either.
comm -13 <(echo "$enabled") <(units) | xargs -r rm -f
