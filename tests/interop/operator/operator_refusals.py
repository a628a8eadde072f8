#!/usr/bin/env python3
"""An API server that says no: a claim that cannot grow, a quota that is used up, a name that is taken. Each costs the one node or
resource it is about, which says so, and nothing else.

Usage: operator_refusals.py OPERATOR API_SERVER. Pods are objects here and never run. Skipped (77) without kubectl.
"""
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile

from harness.cluster_life import READY_SECONDS
from harness.operator_cluster import SKIPPED, Cluster
from harness.servers.api_server import Server
from harness.waiting import eventually


class Refusing(Cluster):
    """The cluster, with what it refuses: a map of "Kind.name" to the reason."""

    def __init__(self, kubeconfig):
        self.kubeconfig = kubeconfig

    def refuse(self, refusals):
        self.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "refusals"}, "data": refusals})

    def uid(self, pod):
        found = self.get("pod", pod)
        return found and found["metadata"]["uid"]

    def lose(self, pod):
        self.kubectl("delete", "pod", pod, "--grace-period=0", "--force")

    def refused(self, kind, name):
        return self.condition(kind, name, "Refused")

    def size(self, claim):
        return self.get("pvc", claim)["spec"]["resources"]["requests"]["storage"]


def cluster_of(name):
    return {"kind": "KafkaCluster", "metadata": {"name": name}, "spec": {"coordinator": {"connect": "elsewhere:2181"}}}


def pool_of(name, size, replicas=2):
    return {"kind": "BrokerPool", "metadata": {"name": name},
            "spec": {"clusterRef": {"name": name}, "replicas": replicas, "storage": {"size": size}}}


def claim_that_cannot_grow(cluster):
    why = "only dynamically provisioned pvc can be resized"
    cluster.refuse({"PersistentVolumeClaim.a-a-0-data": why})
    cluster.apply(pool_of("a", "2Gi"))
    for kind, name in (("cnode", "a-a-0"), ("bpl", "a"), ("kcl", "a")):
        told = eventually(lambda: cluster.refused(kind, name), READY_SECONDS, 0.1, what=f"{kind} {name} says what was refused")
        assert told["status"] == "True" and why in told["message"] and "a-a-0-data" in told["message"], told
    eventually(lambda: cluster.size("a-a-1-data") == "2Gi", READY_SECONDS, 0.1, what="the other claim grows")
    assert not cluster.refused("cnode", "a-a-1")
    before = cluster.uid("a-a-0")
    cluster.lose("a-a-0")
    eventually(lambda: cluster.uid("a-a-0") not in (None, before), READY_SECONDS, 0.1, what="a lost pod comes back all the same")
    # Back to the size that there was: accepted, and the claim that has grown keeps what it has.
    cluster.apply(pool_of("a", "1Gi"))
    eventually(lambda: cluster.condition("kcl", "a", "Ready") and not any(
        cluster.refused(kind, name) for kind, name in (("cnode", "a-a-0"), ("bpl", "a"), ("kcl", "a"))),
               READY_SECONDS, 0.1, what="nothing is refused any more")
    told = eventually(lambda: cluster.condition("bpl", "a", "Warning"), READY_SECONDS, 0.1, what="the pool tells of the larger claim")
    assert "a-a-1-data (2Gi)" in told["message"], told
    assert cluster.size("a-a-1-data") == "2Gi" and cluster.size("a-a-0-data") == "1Gi"


def quota(cluster):
    cluster.refuse({"Pod.a-a-0": "exceeded quota: pods"})
    before = cluster.uid("a-a-1")
    cluster.lose("a-a-0")
    cluster.lose("a-a-1")
    eventually(lambda: cluster.uid("a-a-1") not in (None, before), READY_SECONDS, 0.1, what="the other pod comes back")
    told = eventually(lambda: cluster.refused("cnode", "a-a-0"), READY_SECONDS, 0.1, what="the node says why it has no pod")
    assert "exceeded quota: pods" in told["message"] and cluster.uid("a-a-0") is None, told
    cluster.refuse({})
    eventually(lambda: cluster.uid("a-a-0"), READY_SECONDS, 0.1, what="with room again, the pod comes back")


def pool_made_again(cluster):
    """Its brokers get the ids, and with them the claims, that they had."""
    before = {claim["metadata"]["name"]: claim["metadata"]["uid"] for claim in cluster.items("pvc")}
    cluster.kubectl("delete", "bpl", "a", "--timeout=20s")
    eventually(lambda: not cluster.items("pods") and not cluster.items("cnode"), READY_SECONDS, 0.1, what="its brokers are gone")
    cluster.apply(pool_of("a", "2Gi"))
    eventually(lambda: cluster.uid("a-a-0") and cluster.uid("a-a-1"), READY_SECONDS, 0.1, what="both pods are made again")
    assert before == {claim["metadata"]["name"]: claim["metadata"]["uid"] for claim in cluster.items("pvc")}


def operator_upgraded(cluster, restart):
    """Another operator with another image restarts nobody, and what dies comes back with the image that it had."""
    def image(pod):
        found = cluster.get("pod", pod)
        return found and found["spec"]["containers"][0]["image"]

    before = cluster.uid("a-a-0"), cluster.uid("a-a-1")
    restart("--image", "millrace:next")
    cluster.lose("a-a-0")
    eventually(lambda: cluster.uid("a-a-0") not in (None, before[0]), READY_SECONDS, 0.1, what="the lost pod comes back")
    assert image("a-a-0") == image("a-a-1") == "millrace:first" and cluster.uid("a-a-1") == before[1]


def name_taken(cluster):
    """A Service that somebody made by hand keeps its selector, also when our cluster goes."""
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "b-bootstrap"},
               "spec": {"selector": {"app": "old-kafka"}, "ports": [{"port": 9092}]}}
    cluster.apply(service)
    before = cluster.get("service", "b-bootstrap")
    cluster.apply(cluster_of("b"), pool_of("b", "1Gi", 1))
    told = eventually(lambda: cluster.refused("kcl", "b"), READY_SECONDS, 0.1, what="the cluster says that the name is taken")
    assert told["reason"] == "NameTaken" and "b-bootstrap" in told["message"], told
    eventually(lambda: cluster.uid("b-b-0"), READY_SECONDS, 0.1, what="its broker is built all the same")
    cluster.kubectl("delete", "kcl,bpl", "b", "--timeout=20s")
    eventually(lambda: cluster.uid("b-b-0") is None, READY_SECONDS, 0.1, what="its broker is gone")
    assert cluster.get("service", "b-bootstrap") == before


def main(binary, api_server):
    if shutil.which("kubectl") is None:
        print("skipped: kubectl is not installed")
        return SKIPPED
    folder = pathlib.Path(tempfile.mkdtemp(prefix="operator-refusals-"))
    server = Server(api_server, folder)
    server.command = server.command[:2]  # without programs
    operator = None

    def start(*arguments):
        nonlocal operator
        end()
        config = json.loads(cluster.kubectl("config", "view", "-o", "json").stdout)
        url = config["clusters"][0]["cluster"]["server"]
        with open(folder / "operator.log", "ab") as log:
            operator = subprocess.Popen([binary, "--server", url, "--crds", "apply", "--admin", "127.0.0.1:0", *arguments], stderr=log)

    def end():
        if operator:
            operator.terminate()  # gives the Lease back
            operator.wait(timeout=20)

    try:
        server.start()
        cluster = Refusing(server.kubeconfig)
        start("--image", "millrace:first")
        eventually(lambda: cluster.kubectl("get", "kcl", check=False).returncode == 0, READY_SECONDS, 0.1, what="the kinds are served")
        cluster.apply(cluster_of("a"), pool_of("a", "1Gi"))
        eventually(lambda: cluster.uid("a-a-0") and cluster.uid("a-a-1"), READY_SECONDS, 0.1, what="both pods are made")
        for step in (claim_that_cannot_grow, quota, pool_made_again, name_taken):
            step(cluster)
            print(f"ok: {step.__name__}", flush=True)
        operator_upgraded(cluster, start)
    except BaseException:
        sys.stderr.write((folder / "operator.log").read_text(errors="replace")[-6000:])
        raise
    finally:
        end()
        server.stop()
        server.log.close()
        shutil.rmtree(folder, ignore_errors=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
