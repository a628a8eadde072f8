#!/usr/bin/env bash
# Packs the binaries of build/release into build/millrace-image.tar without an engine: `docker load` and `ctr images import` take it.
# It holds NAME:TAG and, with the same layer, NAME:TAG-zookeeper, which is a coordinator when no variable says otherwise.
# Every image has MIT Kerberos. KERBEROS=1 only adds -kerberos to the default tag.
# Usage: [KERBEROS=1] scripts/image.sh [NAME:TAG [BIN_DIRECTORY [ARCHIVE]]]
set -euo pipefail
cd "$(dirname "$0")/.."
suffix=
[ "${KERBEROS:-}" != 1 ] || suffix=-kerberos
name=${1:-millrace:$(scripts/version.sh)$suffix}
limit_kib=$((48 * 1024))
bin=${2:-build/release/bin} archive=${3:-build/millrace-image.tar}
. scripts/target.sh
use_target "$bin/millrace"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

scripts/image_root.sh "$bin" "$work/root"
size=$(du -sk --apparent-size "$work/root" | cut -f1)
[ "$size" -le "$limit_kib" ] || { echo "image.sh: the root has $size KiB, at most $limit_kib are allowed" >&2; exit 1; }

mkdir "$work/image"
owner=()
[ "$(id -u)" -eq 0 ] || owner=(--owner=0 --group=0)
tar -C "$work/root" --sort=name --numeric-owner "${owner[@]}" --mtime=@0 -cf "$work/image/layer.tar" .
layer=$(sha256sum "$work/image/layer.tar" | cut -d' ' -f1)

# config FILE COMMAND: the settings of one image.
config() {
  printf '{"architecture":"%s","os":"linux","created":"1970-01-01T00:00:00Z","config":{%s},"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
    "$target_arch" \
    '"Env":["PATH=/opt/kafka/bin:/usr/bin","KAFKA_HOME=/opt/kafka","ZK_HOME=/opt/kafka"],"Entrypoint":["docker-entrypoint.sh"],"Cmd":'"$2"',"WorkingDir":"/var/lib/millrace","ExposedPorts":{"2181/tcp":{},"8081/tcp":{},"9092/tcp":{}}' \
    "$layer" >"$work/image/$1"
}
config millrace.json '[]'
config zookeeper.json '["zkServer.sh","start-foreground"]'
printf '[{"Config":"millrace.json","RepoTags":["%s"],"Layers":["layer.tar"]},{"Config":"zookeeper.json","RepoTags":["%s"],"Layers":["layer.tar"]}]' \
  "$name" "$name-zookeeper" >"$work/image/manifest.json"
tar -C "$work/image" -cf "$archive" manifest.json millrace.json zookeeper.json layer.tar
echo "image $name: $(du -sm --apparent-size "$work/root" | cut -f1) MiB unpacked, $archive"
