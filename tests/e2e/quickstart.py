"""examples/quickstart.yaml: the life of tests/harness/cluster_life.py, and what only a real cluster shows of it."""
import json
import os
import pathlib
import re
import signal
import subprocess
import time
import urllib.request

from clients import Clients
from harness import cluster_life
from harness.cluster_life import EXAMPLES, ClusterLife, Names, is_ready
from harness.waiting import eventually
from journal import Journal
from namespace import USER, Namespace, resource
from testbed import PATIENCE

SHOP = "shop"
QUICKSTART = Names("zoo", "demo", "brokers", "demo")
# On a loaded machine a kubelet takes many times as long to start a pod as the embedded server does.
cluster_life.READY_SECONDS, cluster_life.ROLL_SECONDS = PATIENCE, 2 * PATIENCE


def process_of(pod):
    """The pid on this machine of a pod's process: nodes are namespaces of the same kernel. Pods of an operator in local
    mode have such names too, and are told apart by not being in a namespace."""
    here = os.readlink("/proc/self/ns/pid")
    for entry in pathlib.Path("/proc").iterdir():
        if not entry.name.isdigit():
            continue
        try:
            variables = (entry / "environ").read_bytes().split(b"\0")
            is_contained = os.readlink(entry / "ns" / "pid") != here
        except OSError:
            continue
        if is_contained and f"POD_NAME={pod}".encode() in variables:
            return int(entry.name)
    raise AssertionError(f"no process on this machine belongs to {pod}")


class Shop(ClusterLife):
    """The life in a namespace, which is read without kubectl."""

    def __init__(self, space, names=QUICKSTART):
        super().__init__(names, space.kubectl, space.tool,
                         lambda pod: os.kill(process_of(pod), signal.SIGKILL))
        self.get, self.items = space.get, space.items


class Quickstart:
    def __init__(self, testbed, release):
        self.testbed = testbed
        self.release = release
        self.space = Namespace(testbed, SHOP)
        self.shop = Shop(self.space)

    def steps(self):
        shop = self.shop
        return [("apply", self.apply), ("get-and-describe", shop.show), ("produce-and-consume", shop.use), ("confined", self.check_confined),
                ("invalid-is-refused", shop.refuse_invalid), ("port-forward", self.forward), ("roll-with-clients", self.roll_with_clients),
                ("broker-killed", shop.lose_a_broker), ("pod-taken-away", shop.lose_a_pod), ("coordinators", self.lose_members),
                ("eviction", self.evict), *((re.sub(r"\W+", "-", name), step) for name, step in shop.upkeep()),
                ("operator-replaced", self.replace_operator), ("one-namespace", self.narrow), ("delete", self.delete)]

    def apply(self):
        self.space.create()
        self.space.open_toolbox()
        began = time.monotonic()
        self.space.kubectl("apply", "-f", EXAMPLES / "quickstart.yaml")
        eventually(lambda: self.shop.settled("ktp", "demo"), PATIENCE, 0.1, what="the topic is ready")
        self.shop.use()
        self.testbed.figures.append(("apply of the quickstart to the first message read", f"{time.monotonic() - began:.1f} s", "10 s"))
        self.shop.wait_ready()

    def roll_with_clients(self):
        self.space.apply(resource("KafkaTopic", "load", clusterRef={"name": "demo"}, partitions=6, replicas=3))
        clients = Clients(self.space, "demo", "load")
        clients.start()
        brokers = self.space.pods("broker")
        with Journal(self.space, "roll-with-clients") as journal:
            self.space.patch("kcl", "demo", {"metadata": {"annotations": {"millrace.dev/restart": str(time.time())}}})
            turns = journal.turns(brokers)
            seconds = journal.end_of_roll(turns[-1]) - journal.began
        assert [len(turn.pods) for turn in turns] == [1, 1, 1], turns
        clients.stop()
        self.space.kubectl("delete", "ktp", "load")
        self.testbed.figures.append(("roll of 3 brokers that hold data, no failed produce", f"{seconds:.1f} s", "15 s"))

    def check_confined(self):
        """What the kernel knows of the processes, not what the pods ask for."""
        for pod in self.space.pods():
            lines = pathlib.Path(f"/proc/{process_of(pod)}/status").read_text(encoding="utf-8").splitlines()
            status = {line.split(":")[0]: line.split(":")[1].split() for line in lines}
            seen = (set(status["Uid"]), set(status["CapEff"] + status["CapPrm"]), status["NoNewPrivs"], status["Seccomp"])
            assert seen == ({str(USER)}, {"0" * 16}, ["1"], ["2"]), f"{pod}: {seen}"
            mounts = pathlib.Path(f"/proc/{process_of(pod)}/mounts").read_text(encoding="utf-8").splitlines()
            root = next(m.split() for m in mounts if m.split()[1] == "/")
            assert "ro" in root[3].split(","), f"{pod}: the root file system can be written: {root}"
        for alike in (self.shop.brokers(), self.shop.members()):
            hosts = {name: pod["spec"]["nodeName"] for name, pod in alike.items()}
            assert len(set(hosts.values())) == len(hosts), f"they share machines: {hosts}"

    def forward(self):
        """kubectl port-forward comes to a pod's loopback; whoever looks at a broker from a desk uses it."""
        for pod, port in ((self.shop.broker(0), 9404), ("zoo-coordinator-1", 8080)):
            words = [self.testbed.kubectl_path, "--namespace", SHOP, "port-forward", f"pod/{pod}", f":{port}"]
            with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as forwarding:
                try:
                    local = re.search(r":(\d+) ->", forwarding.stdout.readline()).group(1)
                    with urllib.request.urlopen(f"http://127.0.0.1:{local}/version", timeout=20) as answer:
                        assert answer.status == 200
                finally:
                    forwarding.terminate()

    def lose_members(self):
        """Clients come over the Service, which leads to the servers that serve. Then there are an observer, five members, and three again."""
        address = self.shop.get("service", "zoo-client")["spec"]["clusterIP"]
        self.shop.lose_members([(address, 2181)], sizes=(5, 3), observers=1)

    def evict(self):
        """What `kubectl drain` does: one broker may go, a second one not before the first is back."""
        def evict(pod):
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod, "namespace": SHOP}}
            return self.space.kubectl("create", "--raw", f"/api/v1/namespaces/{SHOP}/pods/{pod}/eviction", "-f", "-",
                                text_in=json.dumps(eviction), check=False)

        eventually(lambda: all(
            b["status"].get("disruptionsAllowed") == 1 for b in self.shop.items("poddisruptionbudgets")),
                   PATIENCE, 0.1, what="every budget allows an eviction")
        first, second = self.shop.broker(0), self.shop.broker(1)
        before = self.shop.get("pod", first)["metadata"]["uid"]
        done = evict(first)
        assert done.returncode == 0, done.stderr
        done = evict(second)
        assert done.returncode != 0 and "disruption budget" in done.stderr, f"{done.stdout}{done.stderr}"
        eventually(lambda: is_ready(self.shop.get("pod", first) or {}) and
             self.shop.get("pod", first)["metadata"]["uid"] != before,
                   PATIENCE, 0.1, what="the evicted broker is back")
        self.shop.wait_ready()
        self.shop.read_back()

    def replace_operator(self):
        """The next operator takes the Lease over, restarts nothing, and acts."""
        before = self.space.processes()
        self.release.replace_pod()
        self.widen_topic(8)
        assert self.space.processes() == before, "somebody was restarted"

    def widen_topic(self, partitions):
        self.shop.patch("ktp", "demo", {"spec": {"partitions": partitions}})
        self.shop.wait_ready()
        told = self.shop.tool("kafka-topics.sh", "--bootstrap-server", self.shop.bootstrap(), "--describe", "--topic", "demo")
        assert told.count("Leader:") == partitions, told

    def narrow(self):
        """With watchNamespace a Role in that namespace is enough, and all there is. Without TLS and logins it needs no Secrets."""
        self.release.upgrade(f"watchNamespace={SHOP}", "rbac.secrets=false")
        assert not self.release.may("get", "secrets", space=SHOP)
        assert self.release.may("create", "pods", space=SHOP) and not self.release.may("create", "pods")
        self.widen_topic(9)
        self.release.check_log()

    def delete(self):
        self.space.close_toolbox()
        self.shop.delete_all(claims_stay=True)
