"""The upgrades from earlier releases. A checkout has only its own programs. So an earlier release is what a directory of
tests/e2e/previous keeps of it: its packaged chart, and the objects that its operator made of production.yaml. They are put back with no
operator running, and the pods run today's servers. Then today's chart and operator take over, and may restart nobody.

`scripts/python.sh tests/e2e/previous_release.py CHECKOUT`, after `run.py setup`, records the release that is built in that checkout.
"""
import functools
import json
import pathlib
import sys

from harness.cluster_life import Names, is_ready
from harness.waiting import eventually
from namespace import Namespace, name_of
from quickstart import Shop
from release import CHART, NAME, Release
from testbed import CLUSTER, IMAGE, KEPT, NEXT_TAG, PATIENCE, REPOSITORY, ROOT, Testbed, run

PREVIOUS = ROOT / "tests" / "e2e" / "previous"
OBJECTS = "objects.jsonl"
SPACE = "earlier"
NAMES = Names("events-zoo", "events", "zone", "orders")  # The names of all pools begin with "zone".
APPLIED = ("cens", "kcl", "bpl", "ktp")
MADE = ("cnode", "configmaps", "services", "poddisruptionbudgets", "networkpolicies", "pvc", "pods")
OPERATOR = "millrace-operator"  # as a field manager
KNOWN_TO = "millrace.dev/known-to"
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


def version_of(checkout):
    return run(checkout / "scripts" / "version.sh").stdout.strip()


def load_image(tag, checkout=ROOT):
    archive = KEPT / f"{tag}.tar"
    run(checkout / "scripts" / "image.sh", f"{REPOSITORY}:{tag}", checkout / "build" / "release" / "bin", archive)
    run(CLUSTER / "load_image.sh", archive)
    archive.unlink()


def delete_definitions(testbed):
    testbed.kubectl("delete", "--ignore-not-found", "-f", CHART / "files" / "crds.yaml")


def install_without_operator(release, chart):
    delete_definitions(release.testbed)
    release.install(chart, "replicas=0")
    release.space.patch("secret", f"{NAME}-operator", {"data": {"key": KEY}})


def record(checkout):
    version, chart = version_of(checkout), checkout / "charts" / "millrace"
    folder = PREVIOUS / version
    if (folder / OBJECTS).exists():
        sys.exit(f"{folder} is recorded already, and a recorded release never changes.")
    testbed = Testbed()
    release = Release(testbed)
    load_image(version, checkout)
    install_without_operator(release, chart)
    # Only the operator runs the image of that release. Its pods get the image that every run has.
    release.space.kubectl("set", "image", f"deployment/{NAME}-operator", f"operator={REPOSITORY}:{version}")
    release.space.kubectl("scale", f"deployment/{NAME}-operator", "--replicas=1")
    release.wait_for_successor({})
    space = Namespace(testbed, SPACE)
    space.create()
    space.kubectl("apply", "-f", checkout / "examples" / "production.yaml")
    space.open_toolbox()
    space.wait_settled()
    things = [thing for kinds in ((",".join(APPLIED),), (",".join(MADE), "--selector", "millrace.dev/cluster"))
              for thing in json.loads(space.kubectl("get", *kinds, "-o", "json").stdout)["items"]]
    run(testbed.helm_path, "package", chart, "--destination", folder)
    (folder / OBJECTS).write_text("".join(json.dumps(portable(thing), separators=(",", ":")) + "\n" for thing in things), encoding="utf-8")
    PreviousRelease(testbed, release).delete()


class PreviousRelease:
    def __init__(self, testbed, release):
        self.release = release
        self.space = Namespace(testbed, SPACE)
        self.shop = None  # It remembers the messages of one cluster.

    def steps(self):
        steps = [("replace-operator", self.replace_operator)]
        for folder in sorted(PREVIOUS.iterdir()):
            steps += [(f"install-{folder.name}", functools.partial(self.install, folder)),
                      (f"helm-upgrade-{folder.name}", self.upgrade), (f"delete-{folder.name}", self.delete)]
        return steps

    def replace_operator(self):
        """The commands of docs/kubernetes/install.md name no tag, so the version of the chart alone has to replace the pod."""
        def running():
            return [pod["spec"]["containers"][0]["image"] for pod in self.release.pods().values() if pod["status"]["phase"] == "Running"]

        earlier = max((folder.name for folder in PREVIOUS.glob("*.*.*")), key=lambda name: [int(part) for part in name.split(".")])
        present = version_of(ROOT)
        for tag in (earlier, present):
            load_image(tag)
        delete_definitions(self.release.testbed)
        # Both images have today's operator, which does not become ready while the definitions lack one of its fields.
        self.release.install(PREVIOUS / earlier / f"millrace-{earlier}.tgz", tag=None, wait=False)
        eventually(lambda: running() == [f"{REPOSITORY}:{earlier}"], PATIENCE, 0.1, what="the pod of the earlier chart runs")
        self.release.upgrade()
        assert running() == [f"{REPOSITORY}:{present}"], running()
        self.release.uninstall()
        return f"from {earlier} to {present}"

    def put(self, things, *options):
        self.space.kubectl("apply", "--server-side", f"--field-manager={OPERATOR}", *options, "-f", "-",
                           text_in=json.dumps({"apiVersion": "v1", "kind": "List", "items": things}))

    def install(self, folder):
        install_without_operator(self.release, next(folder.glob("*.tgz")))
        self.space.create()
        self.shop = Shop(self.space, NAMES)
        things = [json.loads(line) for line in (folder / OBJECTS).read_text(encoding="utf-8").splitlines()]
        for service in (thing for thing in things if thing["kind"] == "Service"):
            service["spec"]["ipFamilies"] = [self.space.testbed.ip_family]
        owners = [thing for thing in things if thing["kind"] in ("CoordinatorEnsemble", "KafkaCluster", "BrokerPool")]
        self.put(owners)
        uids = {(thing["kind"], name_of(thing)): thing["metadata"]["uid"] for kind in APPLIED for thing in self.space.items(kind)}
        for owner in (owner for thing in things for owner in thing["metadata"].get("ownerReferences", [])):
            owner["uid"] = uids[owner["kind"], owner["name"]]
        self.put(things)
        # A claim that names other UIDs than its cluster's and its own counts as restored.
        for claim in (thing for thing in things if KNOWN_TO in thing["metadata"].get("annotations", {})):
            own = self.space.get("pvc", name_of(claim))["metadata"]["uid"]
            claim["metadata"]["annotations"][KNOWN_TO] = f"{uids['KafkaCluster', NAMES.cluster]}/{own}"
            self.put([claim])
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
        self.space.testbed.kubectl("delete", "namespace", SPACE)


if __name__ == "__main__":
    record(pathlib.Path(sys.argv[1]).resolve())
