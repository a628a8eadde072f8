"""A namespace of the test cluster: its objects, and a pod in which our command line runs."""
import json
import shlex

from cluster.admin_api import NotFound

from harness.cluster_life import is_ready
from harness.scenarios.hand_back import block_with
from harness.waiting import eventually
from testbed import IMAGE, PATIENCE, run

USER = 10001
TOOLBOX = "toolbox"
CORE, OURS = "api/v1", "apis/millrace.dev/v1alpha1"
# By the names that kubectl knows: group and plural.
KINDS = {name: (group, names[0]) for group, *names in (
    (CORE, "pods", "pod"), (CORE, "services", "service"), (CORE, "persistentvolumeclaims", "pvc"), (CORE, "configmaps"), (CORE, "events"),
    (CORE, "secrets", "secret"), ("apis/policy/v1", "poddisruptionbudgets"), ("apis/networking.k8s.io/v1", "networkpolicies"),
    (OURS, "coordinatorensembles", "cens"), (OURS, "kafkaclusters", "kcl"), (OURS, "brokerpools", "bpl"), (OURS, "kafkatopics", "ktp"),
    (OURS, "clusternodes", "clusternodes.millrace.dev", "cnode"), (OURS, "rebalances", "rebalances.millrace.dev", "rbl"),
    (OURS, "kafkausers"), (OURS, "kafkaschemas")) for name in names}


def name_of(thing):
    return thing["metadata"]["name"]


def resource(kind, name, **spec):
    return {"apiVersion": "millrace.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def is_settled(thing):
    """Ready, and that is said of the present spec."""
    return any(c["type"] == "Ready" and c["status"] == "True" and c.get("observedGeneration") == thing["metadata"]["generation"]
               for c in thing.get("status", {}).get("conditions", []))


def client_pod(name, script):
    """A pod of our image, as the strictest of the Pod Security Standards wants it. No step takes its machine away."""
    container = {"name": "client", "image": IMAGE, "command": ["bash", "-c", script], "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
                 "securityContext": {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": "client"}},
            "spec": {"restartPolicy": "Never", "automountServiceAccountToken": False, "containers": [container],
                     "nodeSelector": {"kubernetes.io/hostname": "node2"}, "volumes": [{"name": "tmp", "emptyDir": {}}],
                     "securityContext": {"runAsNonRoot": True, "runAsUser": USER, "seccompProfile": {"type": "RuntimeDefault"}}}}


class Namespace:
    def __init__(self, testbed, name):
        self.testbed = testbed
        self.name = name

    def create(self):
        """It admits only pods that are `restricted`."""
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.name, "labels": labels}})
        eventually(lambda: self.kubectl("get", "serviceaccount", "default", check=False).returncode == 0, PATIENCE, 0.1,
                   what="the namespace has its service account")

    def kubectl(self, *words, **options):
        return self.testbed.kubectl("--namespace", self.name, *words, **options)

    def shell(self, script, **variables):
        """Runs commands whose kubectl works in this namespace, and returns what they print."""
        lines = [f"{name}={shlex.quote(value)}" for name, value in variables.items()]
        lines.append(f'kubectl() {{ {shlex.quote(str(self.testbed.kubectl_path))} --namespace {self.name} "$@"; }}')
        return run("bash", "-euo", "pipefail", "-c", "\n".join([*lines, script])).stdout

    def confirm_retention(self, page, cluster, **variables):
        """Follows the two blocks of the page that show the hold and end it."""
        for words in ("condition=RetentionHeld", "millrace.dev/confirm-retention"):
            self.shell(block_with(page, words), CLUSTER=cluster, **variables)
        self.wait_for_retention(cluster)

    def wait_for_retention(self, cluster):
        eventually(lambda: "retentionHold" not in self.get("kcl", cluster)["status"], PATIENCE, 0.1, what="retention is no longer held")

    def path(self, kind):
        group, plural = KINDS[kind]
        return f"/{group}/namespaces/{self.name}/{plural}"

    def get(self, kind, name):
        try:
            return self.testbed.api.ask("GET", f"{self.path(kind)}/{name}")
        except NotFound:
            return None

    def items(self, kind):
        return self.testbed.api.ask("GET", self.path(kind))["items"]

    def apply(self, *things):
        self.kubectl("apply", "-f", "-", text_in=json.dumps({"apiVersion": "v1", "kind": "List", "items": things}))

    def patch(self, kind, name, patch):
        self.kubectl("patch", kind, name, "--type=merge", "-p", json.dumps(patch))

    def pods(self, role=None):
        """The operator's pods by name; role: broker or coordinator."""
        wanted = (role,) if role else ("broker", "coordinator")
        return {name_of(pod): pod for pod in self.items("pods") if pod["metadata"].get("labels", {}).get("millrace.dev/role") in wanted}

    def processes(self):
        """Changes when any broker or coordinator is restarted, in its pod or with it."""
        return {name: (pod["metadata"]["uid"], sum(c["restartCount"] for c in pod["status"].get("containerStatuses", [])))
                for name, pod in self.pods().items()}

    def unsettled(self):
        """What is not ready, rolls, drains or has replicas that are behind."""
        found = []
        for thing in (thing for kind in ("cens", "kcl", "bpl", "ktp") for thing in self.items(kind)):
            status = thing.get("status", {})
            if (not is_settled(thing) or status.get("rollout", {}).get("phase", "Idle") != "Idle" or status.get("underReplicated")
                    or status.get("draining")):
                found.append(f"{thing['kind']} {name_of(thing)}: {[c['message'] for c in status.get('conditions', [])]}")
        return found + [name for name, pod in self.pods().items() if not is_ready(pod) or "deletionTimestamp" in pod["metadata"]]

    def wait_settled(self):
        try:
            eventually(lambda: not self.unsettled(), PATIENCE, 0.1, what="everything is ready and at rest")
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.unsettled()}") from None

    def bootstrap(self, cluster, listener=0):
        return self.get("kcl", cluster)["status"]["listeners"][listener]["bootstrap"]

    def start_pods(self, **scripts):
        self.apply(*(client_pod(name, script) for name, script in scripts.items()))
        for name in scripts:
            eventually(lambda: self.get("pod", name)["status"]["phase"] != "Pending", PATIENCE, 0.1, what=f"{name} has started")

    def open_toolbox(self):
        self.start_pods(**{TOOLBOX: "trap exit TERM; sleep 86400 & wait"})

    def close_toolbox(self):
        self.kubectl("delete", "pod", TOOLBOX)

    def tool(self, *words, text_in=None):
        """Runs a command in the toolbox, and gives what it printed."""
        return self.kubectl("exec", *(["-i"] if text_in else []), TOOLBOX, "--", *words, text_in=text_in).stdout

    def empty(self):
        """Deletes every resource in the order of docs/kubernetes/install.md, then the claims."""
        for kinds in ("rebalances,kafkatopics.millrace.dev,kafkausers.millrace.dev", "brokerpools,kafkaclusters,coordinatorensembles"):
            self.kubectl("delete", kinds, "--all", f"--timeout={PATIENCE}s")
        self.close_toolbox()
        eventually(lambda: not self.items("pods"), PATIENCE, 0.1, what="no pod is left")
        self.kubectl("delete", "pvc", "--all", "--wait=false")
