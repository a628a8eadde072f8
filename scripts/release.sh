#!/usr/bin/env bash
# Writes the files of a release into one directory (docs/releasing.md). A second call, with the programs of the other architecture, adds
# theirs. The image, the chart and the manifests name IMAGE_REPOSITORY, which defaults to that of the chart.
# Usage: [IMAGE_REPOSITORY=HOST/NAME] scripts/release.sh [BIN_DIRECTORY [OUTPUT_DIRECTORY]]
set -euo pipefail
root=$(realpath "$(dirname "$0")/..")
version=$("$root/scripts/version.sh")
bin=$(realpath -m "${1:-$root/build/release/bin}") output=$(realpath -m "${2:-$root/build/millrace-$version}")
cd "$root"
umask 022
# shellcheck source=scripts/target.sh
. scripts/target.sh
use_target "$bin/millrace"
default_repository=$(sed -n 's/^  repository: //p' charts/millrace/values.yaml)
repository=${IMAGE_REPOSITORY:-$default_repository}

refuse() {
  echo "release.sh: $*" >&2
  exit 1
}

[[ $repository =~ ^([a-z0-9.-]+(:[0-9]+)?/)?[a-z0-9]([a-z0-9._/-]*[a-z0-9])?$ ]] ||
  refuse "IMAGE_REPOSITORY is '$repository'. Give a name in lower case and without a tag, such as registry.example.org/millrace."
build=$(on_target "$bin/millrace" --version)
[[ $build == "millrace $version "* ]] || refuse "$bin has $build, but the project has version $version. Run 'make build'."
for program in millrace-{coordinator,broker,operator}; do
  [ "$(on_target "$bin/$program" --version)" = "$program ${build#* }" ] ||
    refuse "$bin/$program is from another build than $build. Run 'make build'."
done
grep -qxF "appVersion: \"$version\"" charts/millrace/Chart.yaml || refuse "the chart does not have version $version. Run 'make version'."
grep -q "image: $default_repository:$version$" manifests/millrace.yaml ||
  refuse "the manifests do not have version $version. Run 'make version'."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
files=$work/files
mkdir -p "$files" "$output"
printf '%s\n' "$build" "image $repository:$version" >"$files/RELEASE.txt"
[ -z "$(ls -A "$output")" ] || cmp -s "$files/RELEASE.txt" "$output/RELEASE.txt" ||
  refuse "$output has files that are not of this revision and image repository. Move it away, and try again."

name=millrace-$version-linux-$target_machine
scripts/dist.sh "$bin" "$files" >/dev/null
scripts/deb.sh "$bin" "$files" >/dev/null
tar -xOf "$files/$name.tar.gz" "$name/share/millrace/sbom.cdx.json" >"$files/$name.cdx.json"

# Only root can give the data directories of the image to its user.
as_root=()
[ "$(id -u)" -eq 0 ] || as_root=(fakeroot)
image=$files/millrace-$version-image-$target_arch
"${as_root[@]}" scripts/image.sh "$repository:$version" "$bin" "$image.tar" >/dev/null
tar -C "$work" -xf "$image.tar" layer.tar
tar -xOf "$work/layer.tar" ./opt/kafka/share/millrace/sbom.cdx.json >"$image.cdx.json"
gzip -n "$image.tar"

cp -r charts/millrace "$work/chart"
sed -i "s|$default_repository|$repository|" "$work"/chart/{values.yaml,README.md}
tools=$(tests/support/kubernetes_tools.sh)
"$tools/helm" package "$work/chart" --destination "$files" >/dev/null
sed "s|$default_repository:|$repository:|" manifests/millrace.yaml >"$files/millrace-$version.yaml"

mv "$files"/* "$output"
cd "$output"
sha256sum RELEASE.txt millrace* >SHA256SUMS
echo "$output has $build:"
du -h -- *
