"""The registry and the console with TLS and logins, a stop and a start of their cluster, and containers beside its broker."""
from harness.cluster_life import is_ready
from harness.scenarios.registry_scenario import RegistryScenario
from namespace import Namespace
from testbed import IMAGE, PATIENCE

BROKER = "demo-main-0"
IDLE = "trap exit TERM; sleep 86400 & wait"


def container(name, script, **more):
    mounts = [{"name": "shared", "mountPath": "/mnt/shared"}, {"name": "data", "mountPath": "/mnt/data", "readOnly": True}]
    return {"name": name, "image": IMAGE, "command": ["bash", "-c", script], "volumeMounts": mounts, **more}


class Registry:
    def __init__(self, testbed):
        self.space = Namespace(testbed, "library")
        self.scenario = RegistryScenario(self.space, self.space.name, self.space.tool, "kafka-console-producer.sh", PATIENCE)

    def steps(self):
        return [("namespace", self.prepare), *self.scenario.steps(), ("broken-sidecar", self.break_sidecar), ("sidecar", self.mend_sidecar),
                ("delete", self.delete)]

    def prepare(self):
        self.space.create()
        self.space.open_toolbox()

    def set_containers(self, probed):
        """The namespace admits only restricted pods, and these containers have no security context."""
        probe = {"exec": {"command": ["bash", "-c", f"test -e {probed}"]}, "periodSeconds": 1, "timeoutSeconds": 5}
        self.space.patch("bpl", "main", {"spec": {"podTemplate": {
            "volumes": [{"name": "shared", "emptyDir": {}}], "volumeMounts": [{"name": "shared", "mountPath": "/mnt/note"}],
            "initContainers": [container("first", "echo prepared >/mnt/shared/text")],
            "sidecars": [container("agent", IDLE, readinessProbe=probe)]}}})

    def break_sidecar(self):
        self.set_containers("/mnt/absent")
        self.scenario.wait("the status names the sidecar",
                           lambda: any("container agent is not ready" in text for text in self.space.unsettled()))

    def mend_sidecar(self):
        self.set_containers("/mnt/data/kafka/meta.properties")
        self.scenario.wait("the broker's pod is ready", lambda: any(map(is_ready, self.space.pods("broker").values())))
        self.space.wait_settled()
        assert self.space.kubectl("exec", BROKER, "--", "cat", "/mnt/note/text").stdout == "prepared\n"
        self.scenario.wait_decoded()

    def delete(self):
        self.space.patch("kcl", "demo", {"spec": {"registry": None}})
        self.scenario.wait("the registry's objects are gone", lambda: not any(
            self.space.get(kind, "demo-registry") for kind in ("service", "configmaps", "poddisruptionbudgets", "networkpolicies")))
        self.space.kubectl("delete", "kafkaschemas", "--all")
        self.space.empty()
