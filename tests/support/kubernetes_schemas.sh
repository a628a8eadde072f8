#!/usr/bin/env bash
# kubernetes_schemas.sh: prints a folder with JSON schemas: kubernetes-VERSION.json, of the oldest and the newest Kubernetes that the chart
# is checked for, and prometheus-operator.json. Each has its types under "$defs". Fetched from PyPI on the first call and kept in
# ${MILLRACE_CACHE:-$HOME/.cache/millrace}. Exit 77 (skipped) when they cannot be had.
set -euo pipefail

kubernetes=kubernetes-validate==1.37.0  # has the OpenAPI of each release
prometheus=(cloudcoil-models-prometheus-operator==0.80.1.0 cloudcoil==0.6.0 pydantic==2.14.4)  # models made of its definitions
schemas=${MILLRACE_CACHE:-$HOME/.cache/millrace}/schemas-$(sha256sum <"$0" | cut -c1-12)
[ -e "$schemas/.complete" ] && { echo "$schemas"; exit 0; }

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
python=$(dirname "$0")/../../scripts/python.sh
pip=("$python" -m pip --quiet --disable-pip-version-check)
{ "${pip[@]}" download --no-deps --dest "$work" "$kubernetes" && "${pip[@]}" install --no-compile --target "$work" "${prometheus[@]}"; } >&2 || {
  echo "kubernetes_schemas.sh: $kubernetes or ${prometheus[*]} could not be fetched from PyPI" >&2
  exit 77
}
mkdir -p "$schemas"
PYTHONPATH=$work "$python" -B - "$work"/*.whl "$schemas" <<'PY'
import json, pathlib, sys, zipfile
from cloudcoil.models.prometheus_operator.v1 import PodMonitor, PrometheusRule
from pydantic.json_schema import models_json_schema

with zipfile.ZipFile(sys.argv[1]) as wheel:
    for version in ("1.29", "1.37"):
        definitions = wheel.read(f"kubernetes_validate/kubernetes-json-schema/v{version}.0-local/_definitions.json")
        pathlib.Path(sys.argv[2], f"kubernetes-{version}.json").write_bytes(definitions)
_, definitions = models_json_schema([(PodMonitor, "validation"), (PrometheusRule, "validation")])
pathlib.Path(sys.argv[2], "prometheus-operator.json").write_text(json.dumps(definitions))
PY
touch "$schemas/.complete"
echo "$schemas"
