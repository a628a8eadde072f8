"""Runs the commands of docs/kubernetes/volume-backup.md while clients use an aged cluster, and then restores that backup as Velero does."""
import contextlib
import copy
import json
import os
import shutil
import subprocess

from aged_pods import BrokerPods
from clients import Clients
from harness.manifests import velero
from harness.page_shell import PageShell
from harness.scenarios import aged_checker
from harness.scenarios.aged_cluster import AgedCluster
from harness.waiting import eventually
from namespace import Namespace, is_settled, name_of, resource
from testbed import IMAGE, KEPT, NEXT_IMAGE, PATIENCE, ROOT

PAGE = ROOT / "docs" / "kubernetes" / "volume-backup.md"
FOLDER = KEPT / "backup"
CLUSTER, TOPIC, GROUP = "demo", "orders", "auditors"
NEIGHBOR = "scratch"
OWNERS = (("cens", "zoo"), ("kcl", CLUSTER))
READ = 20  # records that GROUP has committed


def wait(what, holds):
    return eventually(holds, PATIENCE, 0.1, what=what)


def with_restore_helper(pod):
    """Adds the init container that keeps the server back while Velero's file system restore fills the volumes."""
    (server,) = pod["spec"]["containers"]
    pod["spec"]["initContainers"] = [{"name": "restore-wait", "image": server["image"], "securityContext": server["securityContext"],
                                      "command": ["bash", "-c", "until [ -e /claims/data/.velero ]; do sleep 0.5; done"],
                                      "volumeMounts": [{"name": "data", "mountPath": "/claims/data"}]}]
    return pod


class VolumeBackup:
    def __init__(self, testbed):
        self.testbed = testbed
        self.original, self.copy, self.mapped = (Namespace(testbed, name) for name in ("original", "copy", "mapped"))
        self.clients = Clients(self.original, CLUSTER, TOPIC)
        self.image = self.identity = self.aged = self.ledger = None
        self.saved, self.acknowledged = [], set()

    def steps(self):
        return [("apply", self.apply), ("neighbors", self.add_neighbors), ("page", self.type_page),
                ("as-velero", self.restore_as_velero), ("delete", self.delete)]

    def apply(self):
        """The nodes end up on an image that is not the operator's and that only the status names, as after an upgrade of the operator."""
        space = self.original
        operator = self.testbed.kubectl("--namespace", "millrace", "get", "deployments", "-o", "jsonpath={..containers[0].image}").stdout
        self.image = IMAGE if operator == NEXT_IMAGE else NEXT_IMAGE
        listeners = [{"name": "plain"}, {"name": "secure", "port": 9093, "tls": True, "authentication": {"type": "scram-sha-512"}}]
        space.create()
        space.apply(resource("CoordinatorEnsemble", "zoo", image=self.image),
                    resource("KafkaCluster", CLUSTER, ensembleRef={"name": "zoo"}, image=self.image, listeners=listeners,
                             config={"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 3,
                                     "transaction.state.log.num.partitions": 3}),
                    resource("BrokerPool", "main", clusterRef={"name": CLUSTER}, replicas=3),
                    resource("KafkaTopic", TOPIC, clusterRef={"name": CLUSTER}, partitions=3, replicas=3),
                    resource("KafkaUser", "till", clusterRef={"name": CLUSTER}, authentication={"type": "scram-sha-512"}))
        space.open_toolbox()
        space.wait_settled()
        pods = BrokerPods(space, CLUSTER)
        self.aged = AgedCluster(pods.bootstrap(), pods, features=True, dial=pods.dial).age()
        for kind, name in OWNERS:
            space.patch(kind, name, {"spec": {"image": None}})
        where = " ".join(self.clients.where(TOPIC))
        space.start_pods(producer=f"echo retries={2**31 - 1} >/tmp/p; echo delivery.timeout.ms={PATIENCE}000 >>/tmp/p; exec "
                                  f"kafka-verifiable-producer.sh {where} --acks -1 --throughput 50 --repeating-keys 99 "
                                  "--producer.config /tmp/p")
        space.tool("kafka-console-consumer.sh", *self.clients.where(TOPIC), "--group", GROUP, "--from-beginning", "--max-messages", READ)
        space.wait_settled()
        self.identity = self.identity_of(space)
        self.saved = json.loads(space.kubectl("get", ",".join(velero.KINDS), "-o", "json").stdout)["items"]

    def add_neighbors(self):
        """The backup must leave the console and a cluster without claims alone. It must refuse that cluster, and a ResourceQuota without
        room for its helpers, before it stops anything."""
        space, storage = self.original, {"type": "Ephemeral"}
        space.patch("kcl", CLUSTER, {"spec": {"console": {"enabled": True, "listener": "plain"}}})
        space.apply(resource("CoordinatorEnsemble", NEIGHBOR, members=1, storage=storage, image=self.image),
                    resource("KafkaCluster", NEIGHBOR, ensembleRef={"name": NEIGHBOR}, image=self.image),
                    resource("BrokerPool", NEIGHBOR, clusterRef={"name": NEIGHBOR}, replicas=1, storage=storage))
        wait("the console has a pod", lambda: space.get("pod", f"{CLUSTER}-console"))
        space.wait_settled()
        before = space.processes()
        with self.page_shell(CLUSTER=NEIGHBOR) as shell, contextlib.suppress(RuntimeError):
            list(shell)
        assert "jq: error" in shell.shown() and "has Ephemeral storage" in shell.shown().rpartition("jq: error")[2], shell.shown()[-2000:]
        space.kubectl("create", "quota", "full", f"--hard=pods={len(space.items('pods'))}")
        wait("the quota is counted", lambda: space.kubectl("get", "quota", "full", "-o", "jsonpath={.status.used}").stdout)
        with self.page_shell() as shell, contextlib.suppress(RuntimeError):
            list(shell)
        space.kubectl("delete", "quota", "full")
        assert "exceeded quota" in shell.shown(), shell.shown()[-2000:]
        assert space.processes() == before

    def page_shell(self, **variables):
        shutil.rmtree(FOLDER, ignore_errors=True)
        FOLDER.mkdir(parents=True)
        path = f"{self.testbed.kubectl_path.parent}:{os.environ['PATH']}"
        return PageShell(PAGE, FOLDER, 2 * PATIENCE, FROM=self.original.name, TO=self.copy.name, PATH=path, **variables)

    def neighbors(self):
        return {name_of(pod): pod["metadata"]["uid"] for pod in self.original.items("pods")
                if name_of(pod).startswith((NEIGHBOR, f"{CLUSTER}-console"))}

    def check_aged(self, space):
        """The copy has all that was acknowledged before the backup, and serves new clients of each kind."""
        pods = BrokerPods(space, CLUSTER)
        aged = AgedCluster(pods.bootstrap(), pods, dial=pods.dial, ledger=copy.deepcopy(self.ledger))
        aged_checker.check(aged, f"in {space.name}", clients=False)
        aged.start_clients()
        aged_checker.check(aged, f"with new clients in {space.name}")

    def identity_of(self, space):
        """What a restore has to keep, beside the records."""
        wait("the user is ready", lambda: is_settled(space.get("kafkausers", "till")))
        told = space.tool("kafka-consumer-groups.sh", "--bootstrap-server", space.bootstrap(CLUSTER), "--describe", "--group", GROUP)
        offsets = {row[2]: int(row[3]) for row in map(str.split, told.splitlines()) if row[:1] == [GROUP]}
        assert sum(offsets.values()) == READ, told
        status = space.get("kcl", CLUSTER)["status"]
        return {"offsets": offsets, "cluster": (status["clusterId"], status["chroot"]), "tls": space.get("cens", "zoo")["status"]["tls"],
                "topic": space.get("ktp", TOPIC)["status"]["topicId"], "password": space.get("secret", "till")["data"]["password"],
                "ca": space.get("secret", f"{CLUSTER}-cluster-ca-cert")["data"]["ca.crt"]}

    def check(self, space, acknowledged):
        space.wait_settled()
        found = self.identity_of(space)
        assert found == self.identity, [key for key in found if found[key] != self.identity[key]]
        assert {pod["spec"]["containers"][0]["image"] for pod in space.pods().values()} == {self.image}
        missing = acknowledged - Clients(space, CLUSTER, TOPIC).stored(acknowledged)
        assert acknowledged and not missing, f"{len(missing)} acknowledged records are not in {space.name}: {sorted(missing)[:5]}"

    def type_page(self):
        self.copy.create()
        self.copy.open_toolbox()
        neighbors = self.neighbors()
        with self.page_shell() as shell:
            for block in shell:
                if "start_helpers()" in block:  # The next block stops the cluster.
                    self.aged.traffic()  # The transactions that are open in the backup must not expire before the last restore.
                    self.acknowledged, self.ledger = set(self.clients.producer.update().records), copy.deepcopy(self.aged.ledger)
                elif "pause true" in block:
                    self.original.wait_settled()
                    self.aged.traffic()
        assert self.neighbors() == neighbors and len(neighbors) == 3, (neighbors, self.neighbors())
        assert [name_of(cluster) for cluster in self.copy.items("kcl")] == [CLUSTER]
        self.copy.wait_for_retention(CLUSTER)
        self.check(self.copy, self.acknowledged)
        self.check_aged(self.copy)
        self.copy.empty()
        last = max(self.clients.producer.update().times)
        wait("the producer goes on", lambda: self.clients.producer.update().times.keys() >= set(range(last + 10)))
        self.check(self.original, set(self.clients.producer.records))
        aged_checker.check(self.aged, "after the backup")
        self.original.kubectl("delete", "pod", "producer")
        return f"{len(self.acknowledged)} records"

    def restore_as_velero(self):
        """The original still runs, and the pods and their settings name its servers."""
        space, before = self.mapped, self.original.processes()
        space.create()
        space.open_toolbox()
        things = [velero.restored(thing, space.name) for thing in self.saved
                  if name_of(thing) not in ("kube-root-ca.crt", "toolbox", "producer")]
        things = [with_restore_helper(thing) if thing["kind"] == "Pod" else thing for thing in things]
        space.kubectl("create", "-f", "-", text_in=json.dumps(velero.as_list(things)))
        pods = {name: pod["metadata"]["uid"] for name, pod in space.pods().items()}
        wait("the operator waits for the volumes", lambda: sum("waits for Velero" in text for text in space.unsettled()) >= 2)
        for name, uid in pods.items():
            wait(f"the helper of {name} runs", lambda name=name: any(
                "running" in helper["state"] for helper in space.get("pod", name)["status"].get("initContainerStatuses", [])))
            assert space.get("pod", name)["metadata"]["uid"] == uid, f"{name} was replaced before it had its data"
            with open(FOLDER / f"{name}.tar.gz", "rb") as archive:
                subprocess.run([self.testbed.kubectl_path, "--namespace", space.name, "exec", "-i", name, "-c", "restore-wait", "--",
                                "tar", "-C", "/claims", "-xzf", "-"], stdin=archive, check=True, timeout=PATIENCE)
            space.kubectl("exec", name, "-c", "restore-wait", "--", "touch", "/claims/data/.velero", check=False)  # It ends the helper.
        wait("the pods are replaced", lambda: not {pod["metadata"]["uid"] for pod in space.pods().values()} & set(pods.values()))
        self.check(space, self.acknowledged)
        space.confirm_retention(PAGE, CLUSTER, TO=space.name)
        self.check_aged(space)
        assert self.original.processes() == before and not self.original.unsettled(), "the copy has disturbed the original"

    def delete(self):
        for space in (self.mapped, self.original):
            space.empty()
