"""What deployment tools see of our resources. Helm 4 waits with kstatus, as Flux does, so it is the judge here."""
import json

from harness.manifests.argocd import PATCH, health_of
from harness.waiting import eventually
from namespace import Namespace, name_of, resource
from release import CHART
from testbed import NEXT_IMAGE, PATIENCE, run

NAME = "gitops"
# The release has only the resources, and the operator of the part "chart" reconciles them. The image is not that operator's own, as
# after a helm upgrade.
VALUES = {"replicas": 0, "crds": {"install": False}, "rbac": {"aggregate": False}, "watchNamespaces": [NAME],
          "ensemble": {"name": "zoo", "spec": {"members": 1, "image": NEXT_IMAGE}},
          "cluster": {"enabled": True, "name": "demo", "spec": {"image": NEXT_IMAGE}, "pools": {"main": {"replicas": 2}}}}


class GitOps:
    def __init__(self, testbed):
        self.testbed = testbed
        self.space = Namespace(testbed, NAME)

    def steps(self):
        return [("install", self.install), ("default-status", self.default_status), ("roll", self.roll), ("refused", self.refused),
                ("argocd-patch", self.argocd_patch), ("delete", self.delete)]

    def deploy(self, *settings):
        return run(self.testbed.helm_path, "upgrade", "--install", NAME, CHART, "--namespace", NAME, "--wait", f"--timeout={PATIENCE}s",
                   "--values=-", *(f"--set={one}" for one in settings), text_in=json.dumps(VALUES), check=False)

    def expect_done(self, *settings):
        """Helm returns no earlier than the last node serves with the new spec."""
        done = self.deploy(*settings)
        assert done.returncode == 0, done.stderr
        for thing in (thing for kind in ("cens", "kcl", "bpl") for thing in self.space.items(kind)):
            assert thing["status"].get("rollout", {}).get("phase", "Idle") == "Idle" and health_of(thing)[0] == "Healthy", thing["status"]

    def install(self):
        self.space.create()
        self.expect_done()

    def default_status(self):
        """A topic with a bad setting is in progress at its creation, and has failed for its own generation afterwards."""
        topic = resource("KafkaTopic", "bad", clusterRef={"name": "demo"}, config={"retention.ms": "soon"})
        created = json.loads(self.space.kubectl("create", "-o", "json", "-f", "-", text_in=json.dumps(topic)).stdout)
        assert created.get("status") == {"observedGeneration": -1}, created
        eventually(lambda: health_of(self.space.get("ktp", "bad"))[0] == "Degraded", PATIENCE, 0.1, what="the topic is stalled")
        self.space.patch("ktp", "bad", {"spec": {"config": {"retention.ms": "1000"}}})
        eventually(lambda: health_of(self.space.get("ktp", "bad"))[0] == "Healthy", PATIENCE, 0.1, what="the corrected topic is done")
        self.space.kubectl("delete", "kafkatopics.millrace.dev", "bad")

    def roll(self):
        before = self.space.pods("broker")
        self.expect_done(r"cluster.spec.config.log\.retention\.hours=100")
        kept = [name for name, pod in self.space.pods("broker").items() if pod["metadata"]["uid"] == before[name]["metadata"]["uid"]]
        assert not kept, f"helm --wait returned before {kept} had restarted"

    def refused(self):
        before = self.space.processes()
        good = r"cluster.spec.config.log\.retention\.hours=100"
        done = self.deploy(good, r"cluster.spec.config.num\.partitions=many")
        assert done.returncode != 0 and "Failed" in done.stderr and "num.partitions" in done.stderr, done.stderr
        assert health_of(self.space.get("kcl", "demo"))[0] == "Degraded"
        self.expect_done(good)
        assert self.space.processes() == before, "a refused setting reached a broker"

    def argocd_patch(self):
        self.space.kubectl("create", "configmap", "argocd-cm", "--from-literal=url=kept")
        self.space.kubectl("patch", "configmap", "argocd-cm", "--patch-file", PATCH)
        data, = (one["data"] for one in self.space.items("configmaps") if name_of(one) == "argocd-cm")
        assert data.pop("url") == "kept" and len(data) == 9 and len(set(data.values())) == 1, data

    def delete(self):
        self.testbed.helm("uninstall", NAME, "--namespace", NAME, "--wait")
        self.space.kubectl("delete", "brokerpools,kafkaclusters,coordinatorensembles", "--all")
        self.testbed.kubectl("delete", "namespace", NAME)
