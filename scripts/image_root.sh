#!/usr/bin/env bash
# Makes the root file system of the image: what scripts/tree.sh makes lies in /opt/kafka, with the C library, a shell and the names
# and folders that people's compose files know from the images of Kafka and ZooKeeper. Usage: scripts/image_root.sh BIN_DIRECTORY ROOT
set -euo pipefail
cd "$(dirname "$0")/.."
bin=$1 root=$2
. scripts/target.sh
use_target "$bin/millrace"
rm -rf "$root"
mkdir -p "$root"/{usr/bin,usr/lib/ssl,etc/ssl/certs,var,tmp,root,conf,opt/bitnami}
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

# The C library, what bash and nc load, and MIT Kerberos, which GSSAPI loads when it is used.
kerberos=/usr/lib/$target_machine-linux-gnu/libgssapi_krb5.so.2
loaded=$(libraries_of "$bin/millrace-broker" "${added[@]/#/$sysroot}" "$sysroot$kerberos")$'\n'$kerberos
while read -r library; do
  [ ! -e "$root/opt/kafka/lib/${library##*/}" ] || continue
  at=$root/${library#/}
  mkdir -p "$(dirname "$at")"
  cp -L "$sysroot$library" "$at"
  added+=("$library")
done <<<"$loaded"
# A server refuses every Kerberos ticket unless it can keep its replay cache there.
ln -s ../tmp "$root/var/tmp"

# The public root certificates. This machine's own bundle is not copied, because it may include private authorities.
roots=/usr/share/ca-certificates/mozilla
awk 1 "$sysroot$roots"/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
ln -s /etc/ssl/certs "$root/usr/lib/ssl/certs"
ln -s /etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"
scripts/record_packages.sh "$root/opt/kafka" "${added[@]}" "$roots"

# Start scripts of other images, for services that name them as their command.
ln -s /opt/kafka/bin/docker-entrypoint.sh "$root/docker-entrypoint.sh"
rm "$root/usr/bin/kafka-storage"
for folder in etc opt usr; do cp -r "packaging/image/$folder" "$root/"; done
# write_script PATH LINE
write_script() {
  mkdir -p "$(dirname "$root/$1")"
  printf '#!/bin/sh\n%s\n' "$2" >"$root/$1"
  chmod +x "$root/$1"
}
# start_script PATH IMAGE [COMMAND]: the path tells which image is replaced.
start_script() {
  write_script "$1" "MILLRACE_REPLACES=\${MILLRACE_REPLACES:-$2} exec /docker-entrypoint.sh ${3:-\"\$@\"}"
}
start_script etc/confluent/docker/launch confluentinc
start_script etc/kafka/docker/launch apache
start_script usr/bin/start-kafka.sh wurstmeister
start_script usr/bin/start-zk.sh wurstmeister 'zkServer.sh start-foreground'
start_script opt/bitnami/scripts/zookeeper/run.sh bitnami 'zkServer.sh start-foreground'
for script in opt/bitnami/scripts/kafka/{entrypoint,run}.sh opt/bitnami/scripts/zookeeper/entrypoint.sh entrypoint.sh run.sh; do
  start_script "$script" bitnami
done
cp "$root/etc/confluent/docker/run" "$root/etc/kafka/docker/"
for script in etc/{confluent,kafka}/docker/{configure,ensure} etc/kafka/docker/configureDefaults opt/bitnami/scripts/{kafka,zookeeper}/setup.sh; do
  write_script "$script" '# The entry point does this step when it starts the server.'
done
for folder in confluent kafka; do write_script "etc/$folder/docker/bash-config" 'set -o nounset -o errexit'; done
write_script usr/bin/broker-list.sh 'echo "broker-list.sh is not offered, because it needs docker; use kafka-cluster.sh list-endpoints" >&2; exit 2'
write_script usr/bin/create-topics.sh 'echo "create-topics.sh is not offered; the broker'"'"'s container reads KAFKA_CREATE_TOPICS" >&2; exit 2'

# Where those images have their tools and sample settings. Health checks call bin/zkCli.sh in the working directory, too.
mkdir -p "$root"/{usr/sbin,etc/kafka/secrets}
for home in kafka opt/zookeeper-3.4.13 var/lib/millrace; do
  mkdir -p "$root/$home"
  ln -s /opt/kafka/bin "$root/$home/bin"
done
sed 's|^log.dirs=.*|log.dirs=/var/lib/kafka|' packaging/tree/config/server.properties >"$root/etc/kafka/server.properties"
sed 's|^dataDir=.*|dataDir=/var/lib/zookeeper|' packaging/tree/config/zookeeper.properties >"$root/etc/kafka/zookeeper.properties"

# Where those images keep their data: a new volume takes the owner of its folder.
for folder in data datalog kafka kafka/data opt/zookeeper-3.4.13/data bitnami/{kafka,zookeeper}{,/data} \
  var/lib/{millrace,kafka/data,zookeeper/data,zookeeper/log}; do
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
