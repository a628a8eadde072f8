#!/bin/sh
# Exits with status 3 and names the other way, unless this system has the packages of packages.txt. It needs only a POSIX shell, because
# it also runs on macOS and Alpine. Usage: scripts/check_system.sh [OS_RELEASE_FILE]
file=${1:-/etc/os-release}
ID='' VERSION_ID='' PRETTY_NAME='' DEBIAN_CODENAME='' UBUNTU_CODENAME=''
# shellcheck source=/dev/null
[ ! -r "$file" ] || . "$file"
system=${PRETTY_NAME:-$(uname -s)}

# A derivative, such as Linux Mint, names the release whose packages it uses.
case "$ID $VERSION_ID/$DEBIAN_CODENAME$UBUNTU_CODENAME" in
  "debian 12/"* | "debian 13/"* | "ubuntu 24.04/"* | */bookworm | */trixie | */noble)
    command -v dpkg-query >/dev/null && command -v apt-get >/dev/null && exit 0
    system="$system without dpkg or apt" ;;
esac
cat >&2 <<END
Millrace builds on Debian 12, Debian 13 and Ubuntu 24.04, but this system is $system. Build and run it in a container:

  docker build -t millrace .
  docker run -p 9092:9092 -p 2181:2181 millrace

END
exit 3
