#!/usr/bin/env python3
"""Checks the chart: helm lint, templates for several values, refused values, and that the files of the repository are what
scripts/render_manifests.sh writes now.

Usage: chart.py OPERATOR.
"""
import filecmp
import itertools
import json
import pathlib
import re
import shlex
import sys
import tempfile

from harness.manifests.helm_chart import CHART, DASHBOARDS, MONITORING, by_kind, find_helm, run, template
from harness.paths import ROOT

WRITTEN = ("charts/millrace/Chart.yaml", "charts/millrace/files/crds.yaml", "manifests/millrace.yaml",
           *(path.relative_to(ROOT) for path in DASHBOARDS))
WITHOUT_IDS = {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
CONFINED = WITHOUT_IDS | {"runAsUser": 10001, "runAsGroup": 10001}


def check_values(helm):
    one = template(helm, "watchNamespace=kafka").stdout
    assert "--namespace=kafka" in one and "kind: Role\n" in one, "one namespace needs a Role and the argument"
    bare = template(helm, "crds.install=false").stdout
    assert "CustomResourceDefinition\n" not in bare, "crds.install=false installs definitions"
    for refused in ("replicas=many", "replicas=-1", "replicas=6", "image.repository=", "image.repository=a b", "image.tag=a b",
                    "image.pullPolicy=Sometimes", "image.digest=x", "watchNamespace=Not_A_Name", "crds.keep=true",
                    "imagePullSecrets[0].secret=x", "serviceAccount.name=A", "serviceAccount.annotations.a=1",
                    "resources.memory=1Gi", "resources.limits.memory=much", "tolerations=x", "affinity.disk=ssd",
                    "userIds=root", "ensemble.name=A", "cluster.pools.a=1", "extraEnvs[0].name=POD_NAME", "commonLabels.a=1",
                    "ensemble.enabled=true,watchNamespace=elsewhere", "topologySpreadConstraints[0].maxSkew=1",
                    "nodeSelector.a=1", "nosuchvalue=1", "fullnameOverride=A", "monitoring.podMonitors.interval=soon",
                    "monitoring.alerts.enabled=true", ",".join([*MONITORING, "monitoring.alerts.disabled[0]=NoSuchAlert"])):
        done = template(helm, refused)
        assert done.returncode != 0, f"{refused} is taken"
    done = template(helm, "serviceAccount.create=false")
    assert "serviceAccount.name is needed" in done.stderr, done.stderr
    rendered = template(helm).stdout
    for wanted in ("runAsUser: 10001", "readOnlyRootFilesystem: true", "path: /readyz", "helm.sh/resource-policy: keep"):
        assert wanted in rendered, f"{wanted} is missing"
    assert 'resources: ["*"]' not in rendered and 'verbs: ["*"]' not in rendered


def documents(text):
    return [part for part in text.split("\n---\n") if "\nkind: " in "\n" + part]


def field(document, name):
    """The first line of the form "name: value", at any depth."""
    return next((line.split(":", 1)[1].strip() for line in document.splitlines() if line.strip().startswith(name + ":")), "")


def check_combinations(helm):
    """Every combination of switches renders; what is looked after and what may be touched is one namespace or all of them."""
    for space, install, account, extra in itertools.product(("", "kafka"), ("true", "false"), ("true", "false"), (False, True)):
        values = [f"watchNamespace={space}", f"crds.install={install}", f"serviceAccount.create={account}", "serviceAccount.name=op"]
        if extra:
            values += ["imagePullSecrets[0].name=pull", "podLabels.team=x", "podAnnotations.note=y", "nodeSelector.disk=ssd",
                       "tolerations[0].operator=Exists", "image.tag=1.2.3", "replicas=2", "resources.limits.cpu=1",
                       "affinity.podAntiAffinity.x=y"]
        done = template(helm, *values)
        assert done.returncode == 0, done.stderr
        rendered = documents(done.stdout)
        kinds = [field(document, "kind") for document in rendered]
        assert kinds.count("CustomResourceDefinition") == (9 if install == "true" else 0)
        assert kinds.count("ServiceAccount") == (1 if account == "true" else 0) and kinds.count("Deployment") == 1
        scoped = [d for d in rendered if "resources: [pods]" in d]
        assert len(scoped) == 1 and field(scoped[0], "kind") == ("Role" if space else "ClusterRole")
        assert not space or field(scoped[0], "namespace") == f'"{space}"'
        deployment = rendered[kinds.index("Deployment")]
        assert ("--namespace=kafka" in deployment) == bool(space) and "serviceAccountName: op" in deployment
        assert not extra or all(text in deployment for text in ("name: pull", "team: x", "note: \"y\"", "disk: ssd", ":1.2.3",
                                                                "operator: Exists", "replicas: 2", "cpu: 1"))


def check_named_namespaces(helm):
    """Each named namespace gets a Role, and nothing of the release is cluster-wide."""
    found = by_kind(helm, "watchNamespaces={kafka,shop,kafka}", "watchNamespace=more", "rbac.aggregate=false", *MONITORING)
    watched = ["kafka", "shop", "more"]
    assert all(one["metadata"].get("namespace") for kind in found.values() for one in kind), list(found)
    assert "tlsroutes" not in str(found["Role"]), "the admin of a namespace could not grant this right"
    for kind in ("Role", "RoleBinding"):
        assert [one["metadata"]["namespace"] for one in found[kind]] == [*watched, "ops"]
    arguments = found["Deployment"][0]["spec"]["template"]["spec"]["containers"][0]["args"]
    assert "--crds=assume" in arguments and arguments[-3:] == [f"--namespace={name}" for name in watched], arguments
    assert found["PodMonitor"][0]["spec"]["namespaceSelector"]["matchNames"] == watched
    for value, allowed in (("rbac.secrets=false", False), ("rbac=null", True)):
        found = by_kind(helm, value)
        assert ("'secrets'" in str(found["ClusterRole"])) == allowed == ("--no-secrets" not in str(found["Deployment"])), value
    for values in (["rbac=null"], ["watchNamespace=kafka", "rbac.nodes=true"]):
        assert "'nodes'" in str(by_kind(helm, *values)["ClusterRole"]), values
    assert "ClusterRoleBinding" in by_kind(helm, "watchNamespaces=null"), "values of an earlier release"
    assert template(helm, "watchNamespaces[0]=").returncode != 0, "an empty name would mean all namespaces"


def check_side_by_side(helm):
    """Two releases share no object, whether their names or their namespaces differ, and compete for no Lease."""
    def objects(**where):
        rendered = documents(template(helm, "crds.install=false", "watchNamespace=" + where.pop("watch"), *MONITORING, **where).stdout)
        return {(field(d, "kind"), field(d, "namespace") if "Cluster" not in field(d, "kind") else "",
                 re.search(r"(?m)^  name: (.*)$", d).group(1)) for d in rendered}, re.search("--lease=(.*)", "".join(rendered)).group(1)

    for watch, other in (("", ""), ("kafka", "kafka"), ("kafka", "other")):
        first, lease = objects(watch=watch)
        for where in ({"release": "second"}, {"space": "elsewhere"}):
            second, other_lease = objects(watch=other, **where)
            assert not first & second, first & second
            assert "space" in where or lease != other_lease, lease
    assert template(helm, "enabled=true").returncode == 0, "a chart above this one cannot switch it on"


def check_names_and_roles(helm):
    digest = "sha256:" + "ab" * 32
    found = by_kind(helm, "nameOverride=bus", f"image.digest={digest}", "podSecurityContext.runAsNonRoot=true")
    assert found["Deployment"][0]["metadata"]["name"] == "demo-bus-operator"
    for pod in (found["Deployment"][0]["spec"]["template"]["spec"], found["Pod"][0]["spec"]):
        assert pod["containers"][0]["image"].endswith("@" + digest) and pod["securityContext"] == CONFINED, pod
    roles = {role["metadata"]["name"].split("-")[-1]: role["rules"][0] for role in found["ClusterRole"]}
    assert "clusternodes" in roles["view"]["resources"] and roles["view"]["verbs"] == ["get", "list", "watch"]
    assert "kafkatopics" in roles["edit"]["resources"] and "clusternodes" not in roles["edit"]["resources"]
    # As after helm upgrade --reuse-values from a chart that had none of these values.
    found = by_kind(helm, "fullnameOverride=bus", "rbac=null", "monitoring=null")
    assert all(one["metadata"]["name"].startswith("bus") for kind in found.values() for one in kind)
    assert "aggregate-to" not in str(found) and not {"PodMonitor", "PrometheusRule", "ConfigMap"} & set(found)


def check_pods(helm):
    """The pod of helm test is confined and placed like the operator's."""
    shared = ("image.tag=20260131", "priorityClassName=high", "tolerations[0].operator=Exists", "nodeSelector.disk=ssd")
    for value, context in (("podSecurityContext.fsGroup=2000", CONFINED | {"fsGroup": 2000}), ("userIds=Platform", WITHOUT_IDS),
                           ("podSecurityContext.runAsUser=null,podSecurityContext.runAsGroup=null", WITHOUT_IDS)):
        found = by_kind(helm, value, *shared)
        for pod in (found["Deployment"][0]["spec"]["template"]["spec"], found["Pod"][0]["spec"]):
            container, = pod["containers"]
            assert pod["securityContext"] == context, (value, pod["securityContext"])
            assert container["image"].endswith(":20260131") and container["resources"]["limits"], container
            assert pod["priorityClassName"] == "high" and pod["tolerations"] and pod["nodeSelector"], pod
    openshift = run(helm, "template", CHART, "--api-versions=security.openshift.io/v1",
                    "--set=podSecurityContext.runAsNonRoot=true,crds.install=false").stdout
    assert "runAsUser" not in openshift and "--platform-user-ids" in openshift, "OpenShift would refuse the pods"


def check_monitoring(helm):
    found = by_kind(helm, *MONITORING, "watchNamespace=kafka", "monitoring.dashboards.namespace=grafana",
                    "monitoring.podMonitors.labels.release=stack", "monitoring.alerts.labels.release=stack",
                    "monitoring.alerts.disabled[0]=MillracePodDown", "monitoring.alerts.runbookUrl=https://example.org/alerts")
    assert sorted(one["spec"]["namespaceSelector"]["matchNames"] for one in found["PodMonitor"]) == [["kafka"], ["ops"]]
    assert all(one["metadata"]["labels"]["release"] == "stack" for one in found["PodMonitor"] + found["PrometheusRule"])
    for rule in found["PrometheusRule"][0]["spec"]["groups"][0]["rules"]:
        assert rule["alert"] != "MillracePodDown" and 'job="ops/demo-millrace"' in rule["expr"], rule
        assert rule["annotations"]["runbook_url"] == "https://example.org/alerts#" + rule["alert"].lower()
    for one, path in zip(found["ConfigMap"], DASHBOARDS, strict=True):
        assert one["metadata"]["namespace"] == "grafana" and one["metadata"]["labels"]["grafana_dashboard"] == "1"
        assert json.loads(one["data"][path.name]) == json.loads(path.read_text())


def check_pages(helm):
    """The chart takes the values of each helm command in the documentation."""
    for page in ("install.md", "monitoring.md", "zookeeper.md"):
        text = (ROOT / "docs" / "kubernetes" / page).read_text().replace("\\\n", "")
        commands = re.findall(r"(?m)^helm (?:install|upgrade) millrace charts/millrace (.*)$", text)
        assert commands, page
        for words in commands:
            run(helm, "template", "millrace", CHART, *shlex.split(words.replace("--reset-then-reuse-values", "")
                                                                   .replace("examples/", f"{ROOT}/examples/")))


def main(operator):
    helm = find_helm()
    run(helm, "lint", "--strict", CHART)
    check_values(helm)
    check_combinations(helm)
    check_named_namespaces(helm)
    check_side_by_side(helm)
    check_names_and_roles(helm)
    check_pods(helm)
    check_monitoring(helm)
    check_pages(helm)
    with tempfile.TemporaryDirectory(prefix="chart-") as folder:
        run(ROOT / "scripts" / "render_manifests.sh", operator, folder)
        for path in WRITTEN:
            same = filecmp.cmp(ROOT / path, pathlib.Path(folder) / path, shallow=False)
            assert same, f"{path} is out of date: run scripts/render_manifests.sh {operator}"
    print("chart: lint, values and manifests agree")


if __name__ == "__main__":
    main(sys.argv[1])
