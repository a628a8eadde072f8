"""A cluster balances, scales and grows by itself under clients, and the operator is killed in each phase. It needs all four machines.

The provisioner's volumes have no size, so each broker gets a tmpfs of its machine, and the test enlarges it as a storage driver would.
"""
import collections
import json
import re
import time
import urllib.request

from clients import Clients
from harness.waiting import eventually, holds_within
from journal import Journal
from machines import condition_of, kibibytes
from namespace import Namespace, name_of, resource
from testbed import NODES, PATIENCE, host_and_port

CLUSTER, POOL, TOPIC, HOT, CLASS = "tide", "main", "orders", "hot", "sized"
HOT_PARTITIONS = 12
SIZE, LIMIT = "1Gi", "1280Mi"
WINDOW_SECONDS = 6
CONFIG = {"millrace.load.window.ms": 1000 * WINDOW_SECONDS, "log.retention.check.interval.ms": 1000, "offsets.topic.num.partitions": 3,
          "group.initial.rebalance.delay.ms": 0}
# A loop that waits for a CPU counts as busy, so other work of this machine could reach the default marks.
HIGH_MARKS = {"scaleUpBusyPercent": 100, "scaleDownBusyPercent": 90}
MACHINES = [f"node{number + 1}" for number in range(NODES)]


def wait(what, holds):
    return eventually(holds, PATIENCE, 0.2, what=what)


def busy_seconds(pod):
    port, = (one["containerPort"] for one in pod["spec"]["containers"][0]["ports"] if one["name"] == "admin")
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"http://{host_and_port(pod['status']['podIP'], port)}/metrics", timeout=PATIENCE) as answer:
        return float(re.search(r"(?m)^millrace_broker_loop_busy_seconds_total (\S+)", answer.read().decode()).group(1))


class Balance:
    def __init__(self, testbed, release):
        self.testbed, self.release = testbed, release
        self.space = Namespace(testbed, "balance")
        self.clients = Clients(self.space, CLUSTER, TOPIC)
        self.disk = testbed.directory / "volumes" / CLASS  # Each machine has its own mount here.

    def steps(self):
        phases = {"skew": self.even_out, "more-brokers": self.grow_pool, "fewer-brokers": self.shrink_pool, "claims": self.grow_claims}
        return [("apply", self.apply), ("clients", self.clients.start), *(self.phase(*one) for one in phases.items()),
                ("delete", self.delete)]

    def phase(self, name, step):
        def checked():
            before = self.space.processes()
            with Journal(self.space, f"balance/{name}") as journal:
                remark = step(journal)
                self.space.wait_settled()
            assert all(before.get(pod, process) == process for pod, process in self.space.processes().items()), "a server has restarted"
            for thing in self.space.get("kcl", CLUSTER), self.pool():
                writers = [one["manager"] for one in thing["metadata"]["managedFields"] if "f:spec" in one["fieldsV1"]]
                assert all(writer.startswith("kubectl") for writer in writers), writers
            self.clients.check()
            return remark
        return name, checked

    def volume(self, machine):
        """It has the name of its machine."""
        self.testbed.on_machine(machine, "mount", "-t", "tmpfs", "-o", f"size={kibibytes(SIZE)}k", "tmpfs", self.disk)
        reach = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}]}
        return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": machine},
                "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": SIZE}, "storageClassName": CLASS,
                         "local": {"path": str(self.disk)}, "nodeAffinity": {"required": {"nodeSelectorTerms": [reach]}}}}

    def apply(self):
        self.space.create()
        self.disk.mkdir(exist_ok=True)
        self.space.apply(
            {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": CLASS}, "allowVolumeExpansion": True,
             "provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"},
            *map(self.volume, MACHINES), resource("CoordinatorEnsemble", "zoo", members=1),
            resource("KafkaCluster", CLUSTER, ensembleRef={"name": "zoo"}, config=CONFIG,
                     balancing={"afterSeconds": WINDOW_SECONDS, **HIGH_MARKS}),
            resource("BrokerPool", POOL, clusterRef={"name": CLUSTER}, autoscale={"min": 3, "max": 6},
                     storage={"size": SIZE, "storageClass": CLASS}),
            resource("KafkaTopic", TOPIC, clusterRef={"name": CLUSTER}, partitions=6, replicas=3))
        self.space.open_toolbox()
        self.space.wait_settled()

    def pool(self):
        return self.space.get("bpl", POOL)

    def balancing(self, **fields):
        self.space.patch("kcl", CLUSTER, {"spec": {"balancing": fields}})

    def topics(self, *words):
        return self.space.tool("kafka-topics.sh", "--bootstrap-server", self.space.bootstrap(CLUSTER), *words)

    def hosts(self, *words):
        return {int(one) for found in re.findall(r"\tReplicas: ([\d,]+)", self.topics("--describe", *words)) for one in found.split(",")}

    def kill_operator_during(self, journal, prefix):
        """Returns the Rebalance as it was when it began to execute."""
        run = wait(f"the Rebalance {prefix} executes", lambda: next((
            one.thing for one in journal.of("rbl") if name_of(one.thing).startswith(prefix) and one.columns["Phase"] == "Executing"), None))
        self.release.kill()
        return run

    def even_out(self, journal):
        """One broker leads all partitions of a topic that gets 4 MB/s."""
        self.balancing(mode="Auto")
        self.topics("--create", "--topic", HOT, "--replica-assignment", ",".join(["0:1:2"] * HOT_PARTITIONS),
                    "--config", "retention.bytes=2000000", "--config", "segment.bytes=2000000", "--config", "file.delete.delay.ms=0")
        self.space.start_pods(load=f"trap exit TERM; kafka-producer-perf-test.sh --topic {HOT} --num-records 100000000 --record-size 4000 "
                                   f"--throughput 1000 --producer-props bootstrap.servers={self.space.bootstrap(CLUSTER)} acks=all "
                                   "batch.size=16384 & wait")
        run = self.kill_operator_during(journal, f"{CLUSTER}-balance-")
        proposal = run["status"]["proposal"]
        assert "broker 0" in run["spec"]["reason"] and (proposal["load"], proposal["bytes"]) == ("Measured", 0), run
        wait("the Rebalance is complete", lambda: self.space.get("rbl", name_of(run))["status"]["phase"] == "Completed")
        wait("the load is even", lambda: condition_of(self.space.get("kcl", CLUSTER), "Balanced").get("status") == "True")
        leaders = collections.Counter(re.findall(r"Leader: (\d+)", self.topics("--describe", "--topic", HOT)))
        assert len(leaders) == 3 and max(leaders.values()) <= HOT_PARTITIONS / 2, leaders
        return f"{run['spec']['reason']}; leaders now: {sorted(leaders.values())}"

    def grow_pool(self, journal):
        """One machine cannot saturate three brokers. The mark is therefore put below their busy share, which varies with its other work."""
        pods = self.space.pods("broker").values()

        def has_decided():
            began, before = time.monotonic(), sum(map(busy_seconds, pods))
            if holds_within(lambda: self.pool()["status"]["autoscaledReplicas"] == 4, 2 * WINDOW_SECONDS, 0.2):
                return True
            percent = 100 * (sum(map(busy_seconds, pods)) - before) / len(pods) / (time.monotonic() - began)
            self.balancing(scaleUpBusyPercent=max(2, round(0.7 * percent)), scaleDownBusyPercent=1)
            return False

        wait("the pool asks for a fourth broker", has_decided)
        reason = self.reason(journal, "Overloaded")
        self.balancing(**HIGH_MARKS)
        self.kill_operator_during(journal, f"{CLUSTER}-scale-up")
        wait("the new broker is filled", lambda: 3 in self.space.get("kcl", CLUSTER)["status"]["balancedIds"])
        assert self.hosts("--topic", HOT) == {0, 1, 2, 3} and len(self.space.pods("broker")) == 4
        return reason

    def reason(self, journal, word):
        return wait(f"the pool says {word}", lambda: next((
            text for one in journal.of("bpl") if (text := one.thing["status"].get("recommendation", "")).startswith(word)), None))

    def shrink_pool(self, journal):
        self.space.kubectl("delete", "pod", "load")
        self.balancing(scaleDownAfterSeconds=WINDOW_SECONDS)
        self.kill_operator_during(journal, f"{CLUSTER}-scale-down")
        wait("the fourth broker has left its claim behind",
             lambda: len(self.space.pods("broker")) == 3 and self.pool()["status"].get("drainedClaims") == [f"{CLUSTER}-{POOL}-3-data"])
        assert self.hosts() == {0, 1, 2}
        return self.reason(journal, "Underused")

    def claims(self):
        return [self.space.get("pvc", f"{name}-data") for name in self.space.pods("broker")]

    def least_fill(self):
        printed = [self.testbed.on_machine(claim["spec"]["volumeName"], "stat", "-f", "-c", "%a %b", self.disk) for claim in self.claims()]
        return min(1 - int(free) / int(total) for free, total in map(str.split, printed))

    def grow_claims(self, _):
        def ask_for_limit():
            return all(kibibytes(claim["spec"]["resources"]["requests"]["storage"]) == kibibytes(LIMIT) for claim in self.claims())

        def fills_until_asked():
            """The fill drops again when a broker trims its journal, so it is topped up in steps."""
            if (fill := self.least_fill()) < 0.76:
                self.clients.fill("ballast", int(min(0.2, 0.77 - fill) * kibibytes(SIZE) / 64), 64 << 10)
            elif "autoGrow" not in self.pool()["spec"]["storage"]:
                self.space.patch("bpl", POOL, {"spec": {"storage": {"autoGrow": {"limit": LIMIT}}}})
            return ask_for_limit()

        self.topics("--create", "--topic", "ballast", "--partitions", 3, "--replication-factor", 3)
        wait(f"the claims ask for {LIMIT}", fills_until_asked)
        self.release.kill()
        wait("the pool waits for the driver", lambda: condition_of(self.pool(), "GrowthBlocked").get("reason") == "Resizing")
        capacity = {"capacity": {"storage": LIMIT}}
        for claim in self.claims():
            machine = claim["spec"]["volumeName"]
            self.testbed.on_machine(machine, "mount", "-o", f"remount,size={kibibytes(LIMIT)}k", self.disk)
            self.space.kubectl("patch", "pvc", name_of(claim), "--subresource=status", "-p", json.dumps({"status": capacity}))
            self.space.patch("pv", machine, {"spec": capacity})
        wait("the brokers have the room", lambda: not condition_of(self.pool(), "GrowthBlocked"))
        assert ask_for_limit() and len(self.claims()) == 3 and not condition_of(self.pool(), "Warning"), self.pool()
        return f"{SIZE} to {LIMIT}, now {self.least_fill():.0%} full"

    def delete(self):
        records = self.clients.stop()
        self.space.empty()
        self.testbed.kubectl("delete", f"storageclass/{CLASS}", *(f"pv/{machine}" for machine in MACHINES))
        for machine in MACHINES:
            self.testbed.on_machine(machine, "umount", self.disk)
        return f"{records} records sent, acknowledged, read and still there"
