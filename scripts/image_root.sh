#!/usr/bin/env bash
# Makes the root file system of the image: what scripts/tree.sh makes lies in /opt/kafka, with the C library, a shell and the names
# and folders that people's compose files know from the images of Kafka and ZooKeeper. Usage: scripts/image_root.sh BIN_DIRECTORY ROOT
set -euo pipefail
cd "$(dirname "$0")/.."
bin=$1 root=$2
. scripts/target.sh
use_target "$bin/millrace"
rm -rf "$root"
mkdir -p "$root"/{usr/bin,usr/lib,etc,tmp,root,conf,opt/bitnami}
chmod 1777 "$root/tmp"
for folder in bin lib; do ln -s "usr/$folder" "$root/$folder"; done

# Health checks and init services of compose files call bash, nc and the base tools.
added=(/bin/busybox /bin/bash /bin/nc.openbsd)
for program in "${added[@]}"; do cp -L "$sysroot$program" "$root/usr/bin/$(basename "$program" .openbsd)"; done
for applet in $(on_target "$sysroot/bin/busybox" --list); do
  [ -e "$root/usr/bin/$applet" ] || ln -s /usr/bin/busybox "$root/usr/bin/$applet"
done

scripts/tree.sh "$bin" "$root/opt/kafka"
# Three of the programs are one file here, which holds their common code once. They are hard links, because the stop scripts find a
# server by the file name in /proc/PID/exe.
combined=$bin/../combined/millrace_combined
if [ -e "$combined" ]; then
  cp "$combined" "$root/opt/kafka/bin/millrace"
  for name in millrace-broker millrace-operator; do ln -f "$root/opt/kafka/bin/millrace" "$root/opt/kafka/bin/$name"; done
fi
mv "$root/opt/kafka/conf"/* "$root/conf/"
rmdir "$root/opt/kafka/conf"
ln -s /conf "$root/opt/kafka/conf"
ln -s millrace "$root/opt/kafka/bin/docker-entrypoint.sh"
for name in kafka zookeeper; do ln -s /opt/kafka "$root/opt/bitnami/$name"; done
# cp-kafka has the tools without .sh.
for tool in "$root"/opt/kafka/bin/*; do
  tool=${tool##*/}
  ln -s "/opt/kafka/bin/$tool" "$root/usr/bin/$tool"
  [ "${tool%.sh}" = "$tool" ] || ln -s "/opt/kafka/bin/$tool" "$root/usr/bin/${tool%.sh}"
done

# The C library, and what bash and nc load.
loaded=$(libraries_of "$bin/millrace-broker" "${added[@]/#/$sysroot}")
while read -r library; do
  [ ! -e "$root/opt/kafka/lib/${library##*/}" ] || continue
  at=$root/${library#/}
  mkdir -p "$(dirname "$at")"
  cp -L "$sysroot$library" "$at"
  added+=("$library")
done <<<"$loaded"
scripts/record_packages.sh "$root/opt/kafka" "${added[@]}"

# Start scripts of other images, for services that name them as their command.
ln -s /opt/kafka/bin/docker-entrypoint.sh "$root/docker-entrypoint.sh"
start_script() {
  mkdir -p "$(dirname "$root/$1")"
  printf '#!/bin/sh\nexec /docker-entrypoint.sh %s\n' "$2" >"$root/$1"
  chmod +x "$root/$1"
}
for script in etc/confluent/docker/run etc/kafka/docker/run usr/bin/start-kafka.sh opt/bitnami/scripts/kafka/{entrypoint,run}.sh \
  opt/bitnami/scripts/zookeeper/entrypoint.sh entrypoint.sh run.sh; do
  start_script "$script" '"$@"'
done
for script in opt/bitnami/scripts/zookeeper/run.sh usr/bin/start-zk.sh; do start_script "$script" 'zkServer.sh start-foreground'; done

# Where those images keep their data: a new volume takes the owner of its folder.
for folder in data datalog kafka bitnami/{kafka,zookeeper} var/lib/{millrace,kafka/data,zookeeper/data,zookeeper/log}; do
  mkdir -p "$root/$folder"
  chmod 775 "$root/$folder"
  [ "$(id -u)" -ne 0 ] || chown 10001:0 "$root/$folder"
done
# Start scripts for the official image of ZooKeeper run as its user, 1000, who writes /conf/zoo.cfg.
chmod 775 "$root/conf"
[ "$(id -u)" -ne 0 ] || chown 1000:0 "$root/conf"
printf '%s\n' 'root:x:0:0:root:/root:/bin/sh' 'millrace:x:10001:10001::/var/lib/millrace:/bin/sh' \
  'zookeeper:x:1000:0::/var/lib/millrace:/bin/sh' >"$root/etc/passwd"
printf '%s\n' 'root:x:0:' 'millrace:x:10001:' 'zookeeper:x:1000:' >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
