#!/usr/bin/env bash
# render_manifests.sh OPERATOR [OUTPUT]: writes charts/millrace/{Chart.yaml,files/crds.yaml,files/dashboards} and manifests/millrace.yaml
# below OUTPUT (default: the repository), with the version of the project. OPERATOR is the binary that prints the definitions.
set -euo pipefail

operator=$(realpath "${1:?usage: render_manifests.sh OPERATOR [OUTPUT]}")
root=$(cd "$(dirname "$0")/.." && pwd)
output=${2:-$root}
helm=$("$root/tests/support/kubernetes_tools.sh")/helm

mkdir -p "$output/charts/millrace/files" "$output/manifests"
"$root/scripts/dashboards.py" "$output/charts/millrace/files/dashboards"
# Removing a release must not remove the definitions, and with them every cluster.
"$operator" --print-crds | sed 's|^metadata:$|metadata:\n  annotations:\n    helm.sh/resource-policy: keep|' \
  >"$output/charts/millrace/files/crds.yaml"

chart=$root/charts/millrace
version=$("$root/scripts/version.sh")
described=$(sed "s/^version: .*/version: $version/; s/^appVersion: .*/appVersion: \"$version\"/" "$chart/Chart.yaml")
echo "$described" >"$output/charts/millrace/Chart.yaml"
if [ "$output" != "$root" ]; then
  chart=$output/chart
  cp -r "$root/charts/millrace" "$chart"
  cp -r "$output/charts/millrace/." "$chart"
fi
{
  echo "# The chart with its default values, for kubectl apply --server-side -f. Written by scripts/render_manifests.sh."
  printf '%s\n' '---' 'apiVersion: v1' 'kind: Namespace' 'metadata:' '  name: millrace'
  "$helm" template millrace "$chart" --namespace millrace --skip-tests | grep -v '^# Source: '
} >"$output/manifests/millrace.yaml"
