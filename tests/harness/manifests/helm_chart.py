"""The Helm chart and the objects that it renders."""
import subprocess

import yaml

from harness.paths import ROOT, SUPPORT

CHART = ROOT / "charts" / "millrace"
DASHBOARDS = sorted((CHART / "files" / "dashboards").iterdir())
MONITORING = [f"monitoring.{part}.enabled=true" for part in ("podMonitors", "alerts", "dashboards")]


def run(*command, check=True):
    done = subprocess.run(command, text=True, capture_output=True, timeout=240)
    if check and done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))}:\n{done.stdout}{done.stderr}")
    return done


def template(helm, *values, release="demo", space="ops"):
    settings = [part for value in values for part in ("--set", value)]
    return run(helm, "template", release, CHART, "--namespace", space, *settings, check=False)


def find_helm():
    return run(SUPPORT / "kubernetes_tools.sh").stdout.strip() + "/helm"


def by_kind(helm, *values):
    """The rendered objects without the definitions: {kind: [object]}."""
    done = template(helm, "crds.install=false", *values)
    assert done.returncode == 0, done.stderr
    found = {}
    for one in filter(None, yaml.safe_load_all(done.stdout)):
        found.setdefault(one["kind"], []).append(one)
    return found
