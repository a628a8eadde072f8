#!/usr/bin/env python3
"""Renders the chart with each of its values, and holds every object to the schema of its kind, as kubeconform -strict does: no unknown
field, no key twice, no unknown kind. So are the manifests, the examples, and the resources that pages of the documentation show.

Usage: chart_objects.py. Skipped (77) when the schemas cannot be fetched.
"""
import json
import re
import subprocess
import sys

import jsonschema
import yaml

from harness.manifests.helm_chart import CHART, find_helm
from harness.paths import ROOT, SUPPORT

DIGEST = "sha256:" + "ab" * 32
POD = "Deployment.spec.template.spec"
CONTAINER = POD + ".containers.0"
SPREAD = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "kubernetes.io/hostname"}]}}
TOLERATIONS = [{"key": "for", "operator": "Exists", "tolerationSeconds": 30}]
MONITORING = {f"monitoring.{part}.enabled": True for part in ("podMonitors", "alerts", "dashboards")}
BASE = {"crds.install": False, **MONITORING}
CLUSTER = {"cluster.enabled": True}


def has(place, wanted):
    """Whether the first object of a kind has this at "KIND.field.field"; a text is looked for in what is there."""
    def holds(objects):
        kind, *path = place.split(".")
        found = next((one for one in objects if one["kind"] == kind), None)
        for step in path:
            found = found[int(step)] if isinstance(found, list) else (found or {}).get(step)
        return wanted in str(found) if isinstance(wanted, str) else found == wanted
    return holds


def lacks(text):
    return lambda objects: text not in str(objects)


def labels_all(key, value):
    return lambda objects: all(one["metadata"].get("labels", {}).get(key) == value for one in objects)


# For each value of values.yaml: another setting, and what holds with it and not without it. Texts are such as YAML takes for something
# else when a template forgets to quote them.
CASES = {
    "image.repository": ("registry.example:5000/bus", has(CONTAINER + ".image", "registry.example:5000/bus:")),
    "image.tag": ("1.20", has(CONTAINER + ".env.0.value", "millrace:1.20")),
    "image.digest": (DIGEST, has(CONTAINER + ".image", "@" + DIGEST)),
    "image.pullPolicy": ("Never", has(CONTAINER + ".imagePullPolicy", "Never")),
    "imagePullSecrets": ([{"name": "1"}], has(POD + ".imagePullSecrets", [{"name": "1"}])),
    "nameOverride": ("bus", has("Deployment.metadata.name", "demo-bus-operator")),
    "fullnameOverride": ("no", has("Service.metadata.name", "no-operator")),
    "replicas": (2, has("Deployment.spec.replicas", 2)),
    "watchNamespaces": (["2024", "on"], has("PodMonitor.spec.namespaceSelector.matchNames", ["2024", "on"])),
    "watchNamespace": ("2025", has(CONTAINER + ".args", "--namespace=2025")),
    "crds.install": (True, has("CustomResourceDefinition.spec.group", "millrace.dev")),
    "rbac.aggregate": (False, lacks("aggregate-to-")),
    "rbac.secrets": (False, has(CONTAINER + ".args", "--no-secrets")),
    "rbac.nodes": (False, lacks("persistentvolumes")),
    "rbac.routes": (False, lacks("tlsroutes")),
    "clusterDomain": ("corp.example", has(CONTAINER + ".args", "--cluster-domain=corp.example")),
    "networkPolicies.enabled": (False, has(CONTAINER + ".args", "--no-network-policies")),
    "monitoring.podMonitors.enabled": (False, lacks("PodMonitor"), {"monitoring.alerts.enabled": False}),
    "monitoring.podMonitors.labels": ({"release": "1"}, has("PodMonitor.metadata.labels.release", "1")),
    "monitoring.podMonitors.interval": ("2m", has("PodMonitor.spec.podMetricsEndpoints.0.interval", "2m")),
    "monitoring.alerts.enabled": (False, lacks("PrometheusRule")),
    "monitoring.alerts.labels": ({"release": "2"}, has("PrometheusRule.metadata.labels.release", "2")),
    "monitoring.alerts.disabled": (["MillracePodDown"], lacks("MillracePodDown")),
    "monitoring.alerts.runbookUrl": ("https://example.org/a", has("PrometheusRule.spec.groups", "https://example.org/a#millrace")),
    "monitoring.dashboards.enabled": (False, lacks("ConfigMap")),
    "monitoring.dashboards.labels.grafana_dashboard": ("true", has("ConfigMap.metadata.labels.grafana_dashboard", "true")),
    "monitoring.dashboards.annotations": ({"folder": "3"}, has("ConfigMap.metadata.annotations", {"folder": "3"})),
    "monitoring.dashboards.namespace": ("2026", has("ConfigMap.metadata.namespace", "2026")),
    "serviceAccount.create": (False, has("ServiceAccount", None), {"serviceAccount.name": "theirs"}),
    "serviceAccount.name": ("007", has(POD + ".serviceAccountName", "007")),
    "serviceAccount.annotations": ({"role": "4"}, has("ServiceAccount.metadata.annotations", {"role": "4"})),
    "resources.requests.cpu": (0.5, has(CONTAINER + ".resources.requests.cpu", 0.5)),
    "resources.requests.memory": ("96Mi", has(CONTAINER + ".resources.requests.memory", "96Mi")),
    "resources.limits.memory": ("1Gi", has(CONTAINER + ".resources.limits.memory", "1Gi")),
    "podSecurityContext": ({"runAsUser": 1000660000}, has(POD + ".securityContext.runAsUser", 1000660000)),
    "userIds": ("Platform", lacks("runAsUser")),
    "commonLabels": ({"team": "5", "app.kubernetes.io/name": "other"}, labels_all("team", "5"), {"crds.install": True, **CLUSTER}),
    "priorityClassName": ("100", has(POD + ".priorityClassName", "100")),
    "topologySpreadConstraints": ([{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}],
                                  has(POD + ".topologySpreadConstraints.0.labelSelector.matchLabels", "millrace-operator")),
    "extraEnvs": ([{"name": "NO_PROXY", "value": "1"}], has(CONTAINER + ".env.-1", {"name": "NO_PROXY", "value": "1"})),
    "ensemble.enabled": (True, has("CoordinatorEnsemble.metadata.name", "demo-zookeeper")),
    "ensemble.name": ("no", has("KafkaCluster.spec.ensembleRef", {"name": "no"}), CLUSTER),
    "ensemble.spec": ({"members": 5}, has("CoordinatorEnsemble.spec", {"members": 5, "podTemplate": {"imagePullSecrets": [{"name": "r"}]}}),
                      {"imagePullSecrets": [{"name": "r"}], **CLUSTER}),
    "cluster.enabled": (True, has("BrokerPool.spec", {"clusterRef": {"name": "demo-kafka"}, "replicas": 3})),
    "cluster.name": ("on", has("BrokerPool.spec.clusterRef", {"name": "on"}), CLUSTER),
    "cluster.spec": ({"coordinator": {"connect": "zk:2181"}, "config": {"log.segment.bytes": 268435456}},
                     lambda objects: has("KafkaCluster.spec.config", ": 268435456}")(objects) and has("CoordinatorEnsemble", None)(objects),
                     CLUSTER),
    "cluster.pools": ({"1": {"replicas": 0}}, has("BrokerPool.spec.replicas", 0), CLUSTER),
    "podLabels": ({"app.kubernetes.io/part-of": "shop", "app.kubernetes.io/name": "other"},
                  has("Deployment.spec.template.metadata.labels", "part-of': 'shop'")),
    "podAnnotations": ({"scrape": "true"}, has("Deployment.spec.template.metadata.annotations", {"scrape": "true"})),
    "nodeSelector": ({"ssd": "yes"}, has(POD + ".nodeSelector", {"ssd": "yes"})),
    "tolerations": (TOLERATIONS, has(POD + ".tolerations", TOLERATIONS)),
    "affinity": (SPREAD, has(POD + ".affinity", SPREAD)),
}


class UniqueKeys(yaml.CSafeLoader):
    def construct_mapping(self, node, deep=False):
        keys = [key.value for key, _ in node.value]
        assert len(set(keys)) == len(keys), f"a key is there twice: {keys}"
        return super().construct_mapping(node, deep)


def read(text):
    return list(filter(None, yaml.load_all(text, UniqueKeys)))


def closed(schema):
    """Allows no field beside those that an object names. Kubernetes says by extensions what JSON Schema has words for."""
    if isinstance(schema, list):
        return [closed(one) for one in schema]
    if not isinstance(schema, dict):
        return schema
    made = {key: {name: closed(one) for name, one in value.items()} if key in ("properties", "$defs") else closed(value)
            for key, value in schema.items() if key != "$id"}
    if "properties" in made and not made.get("x-kubernetes-preserve-unknown-fields"):
        made.setdefault("additionalProperties", False)
    if made.get("x-kubernetes-int-or-string"):
        made["type"] = ["integer", "string"]
    return made


class Schemas:
    def __init__(self, folder):
        self.of_kind = {}  # by apiVersion and kind: a validator for each release that has it
        self.valid = set()
        for path in sorted(folder.glob("kubernetes-*.json")):
            types = closed(json.loads(path.read_text()))["$defs"]
            for schema in types.values():
                for named in schema.get("x-kubernetes-group-version-kind", []):
                    self.add(f"{named['group']}/{named['version']}".lstrip("/"), named["kind"], schema, types)
        monitoring = closed(json.loads((folder / "prometheus-operator.json").read_text()))["$defs"]
        for kind in ("PodMonitor", "PrometheusRule"):
            self.add("monitoring.coreos.com/v1", kind, monitoring[kind], monitoring)
        for definition in read((CHART / "files" / "crds.yaml").read_text()):
            for version in definition["spec"]["versions"]:
                schema = closed(version["schema"]["openAPIV3Schema"])
                schema["properties"] |= {"apiVersion": {}, "kind": {}, "metadata": types["io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"]}
                self.add(f"{definition['spec']['group']}/{version['name']}", definition["spec"]["names"]["kind"], schema, types)

    def add(self, version, kind, schema, types):
        self.of_kind.setdefault((version, kind), []).append(jsonschema.Draft7Validator({**schema, "$defs": types}))

    def faults(self, one):
        validators = self.of_kind.get((one.get("apiVersion"), one.get("kind")))
        if not validators:
            return ["no such kind"]
        return [f"{'.'.join(map(str, fault.absolute_path))}: {fault.message[:200]}" for by in validators for fault in by.iter_errors(one)]

    def check(self, source, objects):
        assert objects, f"{source} has no object"
        for one in objects:
            if str(one) not in self.valid:
                faults = self.faults(one)
                assert not faults, f"{source}: {one.get('kind')} {one['metadata'].get('name')}: {faults}"
                self.valid.add(str(one))


def render(helm, settings, release="demo", space="ops"):
    values = {}
    for name, value in settings.items():
        *parents, last = name.split(".")
        level = values
        for parent in parents:
            level = level.setdefault(parent, {})
        level[last] = value
    done = subprocess.run([helm, "template", release, CHART, "--namespace", space, "--values", "-"], input=json.dumps(values), text=True,
                          capture_output=True, timeout=240)
    assert done.returncode == 0, f"{settings}: {done.stderr}"
    objects = read(done.stdout)
    spec, = (one["spec"] for one in objects if one["kind"] == "Deployment")
    assert spec["selector"]["matchLabels"].items() <= spec["template"]["metadata"]["labels"].items(), f"{settings}: no pod is selected"
    return objects


def names_of(values, prefix=""):
    for name, value in values.items():
        yield from names_of(value, f"{prefix}{name}.") if value and isinstance(value, dict) else [prefix + name]


def check_values(helm, schemas):
    uncovered = set(names_of(yaml.safe_load((CHART / "values.yaml").read_text()))) ^ set(CASES)
    assert not uncovered, f"values.yaml and CASES differ in {sorted(uncovered)}"
    base = render(helm, BASE)
    schemas.check("all monitoring", base)
    for name, (value, holds, *needed) in CASES.items():
        objects = render(helm, BASE | dict(*needed) | {name: value})
        schemas.check(name, objects)
        assert holds(objects) and not holds(base), f"{name}={value} does not have its effect"
    together = {name: case[0] for name, case in CASES.items()} | BASE
    schemas.check("all values", render(helm, together, release="true", space="2024"))
    assert has(CONTAINER + ".image", "millrace:20260131")(render(helm, BASE | {"image.tag": 20260131})), "a tag of digits in a file"
    schemas.check("a release named like a boolean", render(helm, BASE, release="true", space="2024"))
    return base


def check_faults_are_found(schemas, objects):
    """The schemas are strict: an unknown field is found in the spec of each kind, or in an item of its first list."""
    for one in objects:
        spoiled = json.loads(json.dumps(one))
        level = spoiled.get("spec", spoiled)
        level = next((items[0] for items in level.values() if isinstance(items, list) and isinstance(items[0], dict)), level)
        level["noSuchField"] = 1
        assert schemas.faults(spoiled), f"the schema of {one['kind']} takes any field"


def resources_of(page):
    """Those in YAML blocks, and those that a shell block gives to kubectl."""
    blocks = re.findall(r"(?ms)^(?:```yaml|kubectl apply -f - <<'?EOF'?)\n(apiVersion: millrace.*?)^(?:```|EOF)$", page.read_text())
    return [one for block in blocks for one in read(block)]


def main():
    fetched = subprocess.run([SUPPORT / "kubernetes_schemas.sh"], stdout=subprocess.PIPE, text=True)
    if fetched.returncode != 0:
        return fetched.returncode
    schemas = Schemas(ROOT / fetched.stdout.strip())
    check_faults_are_found(schemas, check_values(find_helm(), schemas) + read((ROOT / "examples" / "quickstart.yaml").read_text()))
    for path in (*ROOT.glob("examples/**/*.yaml"), *ROOT.glob("manifests/*.yaml")):
        objects = read(path.read_text())
        schemas.check(path, render(find_helm(), {"crds.install": False} | objects[0]) if path.parent.name == "helm" else objects)
    pages = (ROOT / "README.md", CHART / "README.md", *ROOT.glob("docs/**/*.md"))
    schemas.check("a page", [one for page in pages for one in resources_of(page)])
    print(f"{len(CASES)} values, {len(schemas.valid)} different objects: all valid")
    return 0


if __name__ == "__main__":
    sys.exit(main())
