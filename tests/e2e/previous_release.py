"""The upgrade from the release before. No release is published, and a checkout has only its own programs. So the earlier one is what
tests/e2e/previous keeps of it: its packaged chart, and the objects that its operator made of production.yaml. They are put back with no
operator running, and the pods run today's servers. Then today's chart and operator take over, and may restart nobody.

`PYTHONPATH=tests python3 tests/e2e/previous_release.py`, after `run.py setup`, records the checkout as that release.
"""
import json

from harness.cluster_life import EXAMPLES, Names, is_ready
from harness.waiting import eventually
from namespace import Namespace, name_of
from quickstart import Shop
from release import CHART, NAME, Release
from testbed import IMAGE, NEXT_TAG, PATIENCE, ROOT, Testbed, run

PREVIOUS = ROOT / "tests" / "e2e" / "previous"
OBJECTS = PREVIOUS / "objects.jsonl"
SPACE = "earlier"
NAMES = Names("events-zoo", "events", "zone", "orders")  # The names of all pools begin with "zone".
APPLIED = ("cens", "kcl", "bpl", "ktp")
MADE = ("cnode", "configmaps", "services", "poddisruptionbudgets", "networkpolicies", "pvc", "pods")
OPERATOR = "millrace-operator"  # as a field manager
# The operator's key. The settings of coordinators hold a digest of it, so it has to be the same whenever they are put back.
KEY = "0" * 64


def portable(thing):
    """The object without what ties it to one Kubernetes."""
    meta = {key: value for key, value in thing["metadata"].items() if key in ("name", "labels", "annotations", "ownerReferences", "finalizers")}
    meta["annotations"] = {key: value for key, value in meta.get("annotations", {}).items() if key.startswith("millrace.dev/")}
    meta["finalizers"] = [name for name in meta.get("finalizers", []) if name.startswith("millrace.dev/")]
    thing["metadata"] = {key: value for key, value in meta.items() if value}
    spec = thing.get("spec", {})
    for key in ("nodeName", "volumeName", "storageClassName", "clusterIPs", *(() if spec.get("clusterIP") == "None" else ("clusterIP",))):
        spec.pop(key, None)
    if not thing["apiVersion"].startswith("millrace.dev/"):
        thing.pop("status", None)
    # The disks will be empty: they begin another tree, and another cluster.
    thing.get("status", {}).pop("clusterId", None)
    if "ZOO_CFG_EXTRA" in thing.get("data", {}):
        thing["data"]["ZOO_CFG_EXTRA"] = "db.autocreate=true"
    return thing


def install_without_operator(release, chart):
    release.testbed.kubectl("delete", "--ignore-not-found", "-f", CHART / "files" / "crds.yaml")
    release.install(chart, "replicas=0")
    release.space.patch("secret", f"{NAME}-operator", {"data": {"key": KEY}})


def record():
    testbed = Testbed()
    release = Release(testbed)
    install_without_operator(release, CHART)
    release.upgrade("replicas=1")
    space = Namespace(testbed, SPACE)
    space.create()
    space.kubectl("apply", "-f", EXAMPLES / "production.yaml")
    space.open_toolbox()
    space.wait_settled()
    things = [thing for kinds in ((",".join(APPLIED),), (",".join(MADE), "--selector", "millrace.dev/cluster"))
              for thing in json.loads(space.kubectl("get", *kinds, "-o", "json").stdout)["items"]]
    space.empty()
    release.uninstall()
    for file in PREVIOUS.glob("*"):
        file.unlink()
    run(testbed.helm_path, "package", CHART, "--destination", PREVIOUS)
    OBJECTS.write_text("".join(json.dumps(portable(thing), separators=(",", ":")) + "\n" for thing in things), encoding="utf-8")


class PreviousRelease:
    def __init__(self, testbed, release):
        self.release = release
        self.space = Namespace(testbed, SPACE)
        self.shop = Shop(self.space, NAMES)

    def steps(self):
        return [("install", self.install), ("helm-upgrade", self.upgrade), ("delete", self.delete)]

    def put(self, things, *options):
        self.space.kubectl("apply", "--server-side", f"--field-manager={OPERATOR}", *options, "-f", "-",
                           text_in=json.dumps({"apiVersion": "v1", "kind": "List", "items": things}))

    def install(self):
        install_without_operator(self.release, next(PREVIOUS.glob("*.tgz")))
        self.space.create()
        things = [json.loads(line) for line in OBJECTS.read_text(encoding="utf-8").splitlines()]
        for service in (thing for thing in things if thing["kind"] == "Service"):
            service["spec"]["ipFamilies"] = [self.space.testbed.ip_family]
        owners = [thing for thing in things if thing["kind"] in ("CoordinatorEnsemble", "KafkaCluster", "BrokerPool")]
        self.put(owners)
        uids = {(thing["kind"], name_of(thing)): thing["metadata"]["uid"] for kind in APPLIED for thing in self.space.items(kind)}
        for owner in (owner for thing in things for owner in thing["metadata"].get("ownerReferences", [])):
            owner["uid"] = uids[owner["kind"], owner["name"]]
        self.put(things)
        self.put([thing for thing in things if "status" in thing], "--subresource=status")
        self.space.open_toolbox()
        eventually(lambda: all(map(is_ready, self.space.pods().values())), PATIENCE, 0.1, what="every pod serves")
        self.shop.tool("kafka-topics.sh", "--bootstrap-server", self.shop.bootstrap(), "--create", "--topic", NAMES.topic, "--partitions", 12,
                       "--replication-factor", 3)
        self.shop.use()

    def upgrade(self):
        """A live setting shows that the operator has looked at the brokers, and reaches them."""
        before = self.space.processes()
        self.release.upgrade(f"image.tag={NEXT_TAG}", "replicas=1")
        self.shop.change_live()
        self.space.wait_settled()
        self.shop.use()
        assert self.space.processes() == before and not self.shop.count_events("RollPlanned"), "somebody was restarted"
        assert {self.space.get(*thing)["status"]["image"] for thing in (("cens", NAMES.ensemble), ("kcl", NAMES.cluster))} == {IMAGE}
        assert "retentionHold" not in self.space.get("kcl", NAMES.cluster)["status"], "the upgrade was taken for a restore"

    def delete(self):
        self.space.empty()
        self.release.uninstall()


if __name__ == "__main__":
    record()
