"""The Helm release of the operator."""
from harness.cluster_life import is_ready
from harness.waiting import eventually
from namespace import Namespace, name_of
from testbed import PATIENCE, REPOSITORY, ROOT, TAG

NAME = "millrace"  # of the release and of its namespace
CHART = ROOT / "charts" / "millrace"
ACCOUNT = f"system:serviceaccount:{NAME}:millrace"


class Release:
    def __init__(self, testbed):
        self.testbed = testbed
        self.space = Namespace(testbed, NAME)

    def helm(self, verb, *words):
        self.testbed.helm(verb, NAME, *words, "--namespace", NAME)

    def install(self, chart=CHART, *values, tag=TAG, wait=True):
        """No step takes the operator's machine away. With tag=None, the chart chooses the tag of the image."""
        self.space.create()
        values = (f"image.repository={REPOSITORY}", *([f"image.tag={tag}"] if tag else []), r"nodeSelector.kubernetes\.io/hostname=node3",
                  *values)
        self.helm("install", chart, *(["--wait"] if wait else []), "--set", ",".join(values))

    def upgrade(self, *values):
        """As docs/kubernetes/install.md says. Returns when another operator leads."""
        before = self.pods()
        self.check_log()
        self.helm("upgrade", CHART, "--reset-then-reuse-values", "--wait", *(f"--set={value}" for value in values))
        self.wait_for_successor(before)

    def pods(self):
        return {name_of(pod): pod for pod in self.space.items("pods")
                if pod["metadata"]["labels"].get("app.kubernetes.io/name") == "millrace-operator" and pod["status"]["phase"] != "Succeeded"}

    def wait_for_successor(self, before):
        def leads():
            holder = self.space.kubectl("get", "lease", f"{NAME}-operator", "-o", "jsonpath={.spec.holderIdentity}", check=False).stdout
            return any(holder.startswith(name) and is_ready(pod) for name, pod in self.pods().items() if name not in before)

        eventually(lambda: not self.pods().keys() & before.keys(), PATIENCE, 0.1, what="the former operator has ended")
        eventually(leads, PATIENCE, 0.1, what="the next operator leads")

    def replace_pod(self):
        before = self.pods()
        self.check_log()
        self.space.kubectl("delete", "pod", *before)
        self.wait_for_successor(before)

    def kill(self):
        """The operator gets SIGKILL, so its Lease has to expire. Its pod is then replaced, to avoid the kubelet's growing back-off."""
        before = self.pods()
        for pod in before.values():
            container = pod["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://")
            self.testbed.on_machine(pod["spec"]["nodeName"], "ctr", "--namespace", "k8s.io", "tasks", "kill", "--signal", "SIGKILL", container)
        self.space.kubectl("delete", "pod", *before)
        self.wait_for_successor(before)

    def test(self):
        self.helm("test")

    def may(self, verb, *kind, space="default"):
        return self.testbed.kubectl("auth", "can-i", verb, *kind, "--as", ACCOUNT, "--namespace", space, check=False).stdout.strip() == "yes"

    def check_rights(self):
        """It may do what it does, and not what would let it, or who takes it over, do more."""
        for verb, kind in (("create", "pods"), ("delete", "pods"), ("create", "persistentvolumeclaims"), ("get", "secrets"),
                           ("list", "nodes"), ("get", "persistentvolumes")):
            assert self.may(verb, kind), f"the operator may not {verb} {kind}"
        for verb, *kind in (("delete", "persistentvolumeclaims"), ("create", "pods", "--subresource=exec"),
                            ("patch", "nodes"), ("get", "nodes", "--subresource=proxy"), ("patch", "persistentvolumes"),
                            ("delete", "kafkaclusters.millrace.dev"), ("create", "clusterrolebindings"),
                            ("delete", "namespaces"), ("update", "customresourcedefinitions.apiextensions.k8s.io"), ("*", "*")):
            assert not self.may(verb, *kind), f"the operator may {verb} {kind}"

    def check_log(self):
        """The operator was never denied what it asked for. A namespace that is being deleted refuses new objects with the same status."""
        for pod in self.pods():
            denied = [line for line in self.space.kubectl("logs", pod).stdout.splitlines()
                      if "forbidden" in line.lower() and "because it is being terminated" not in line]
            assert not denied, denied[:5]

    def uninstall(self):
        self.check_log()
        self.helm("uninstall", "--wait")
        listed = self.testbed.kubectl("get", "clusterroles,clusterrolebindings,deployments,roles,leases", "--all-namespaces",
                                      "--selector", "app.kubernetes.io/part-of=millrace", "-o", "name").stdout
        assert not listed, f"left behind: {listed}"
        kinds = self.testbed.kubectl("get", "crds", "-o", "name").stdout
        assert kinds.count("millrace.dev") == 9, f"the definitions went with the release: {kinds}"
