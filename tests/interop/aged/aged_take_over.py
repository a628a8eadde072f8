#!/usr/bin/env python3
"""docs/migration/take-over.md on the embedded API server: the operator takes over the volumes of an aged cluster whose effective retention
would delete records, the mistake is corrected, and the cluster is handed back.

Usage: aged_take_over.py BIN [PROCEDURE…]. Exits with status 77 (skipped) without kubectl.
"""
import shutil
import sys

from harness.clients.aged_router import PATIENCE_SECONDS
from harness.kafka_servers import require
from harness.operator_cluster import Cluster, Operator
from harness.scenarios.aged_checker import check
from harness.servers.aged_processes import aged_processes, run_procedures
from harness.waiting import eventually

CONFIG = {"log.initial.task.delay.ms": "0", "log.retention.check.interval.ms": "200", "group.initial.rebalance.delay.ms": "0",
          "log.retention.hours": "720"}
ENSEMBLE_CLAIM = "data-old-zookeeper-0"


def wait(what, holds):
    return eventually(holds, 2 * PATIENCE_SECONDS, 0.5, what=what)


def resource(kind, name, **spec):
    return {"kind": kind, "metadata": {"name": name}, "spec": spec}


class TakeOver:
    """For a with statement, at whose end the operator and its pods end."""

    def __init__(self, aged):
        self.aged, self.nodes = aged, aged.nodes
        self.operator = Operator(self.nodes.binaries / "millrace-operator", self.nodes.folder / "cluster")
        self.cluster = Cluster(self.operator)
        self.directories = {f"data-old-kafka-{broker.id}": broker.data for broker in self.nodes.brokers}
        self.directories[ENSEMBLE_CLAIM] = self.nodes.folder / "coordinator/data"
        self.volumes = {}

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        if error:
            print(self.operator.directory.with_suffix(".log").read_text(errors="replace")[-3000:], flush=True)
            print(self.cluster.kubectl("get", "kcl,bpl", "-o", "jsonpath={.items[*].status.conditions}", check=False).stdout, flush=True)
        self.operator.kill_all()

    def move_to_claims(self):
        self.operator.start()
        wait("the operator has applied its definitions", self.operator.serves_kinds)
        self.nodes.stop()
        self.nodes.zookeeper.stop()
        (self.directories[ENSEMBLE_CLAIM] / "myid").write_text("1\n")
        self.cluster.apply(*({"apiVersion": "v1", **resource("PersistentVolumeClaim", name, accessModes=["ReadWriteOnce"],
                                                             resources={"requests": {"storage": "1Gi"}})} for name in self.directories))
        for claim in self.cluster.items("pvc"):
            name, uid = claim["metadata"]["name"], claim["metadata"]["uid"]
            self.volumes[name] = self.operator.directory / f"volumes/default_{name}_{uid[:8]}/data"
            self.volumes[name].parent.mkdir(parents=True, exist_ok=True)
            shutil.move(self.directories[name], self.volumes[name])

    def take_over(self, config):
        self.move_to_claims()
        brokers = [{"name": f"data-old-kafka-{number}", "nodeId": number, "directory": "data"} for number in sorted(self.nodes.all)]
        self.cluster.apply(
            resource("CoordinatorEnsemble", "zoo", members=1, storage={"size": "1Gi"},
                     takeOver={"claims": [{"name": ENSEMBLE_CLAIM, "nodeId": 1, "directory": "data"}]}),
            resource("KafkaCluster", "demo", ensembleRef={"name": "zoo"}, chroot="/", config=CONFIG | config,
                     authorization={"type": "simple", "superUsers": ["ANONYMOUS"]}),
            resource("BrokerPool", "main", clusterRef={"name": "demo"}, replicas=3, storage={"size": "1Gi"}, takeOver={"claims": brokers}))
        self.wait_ready()
        self.connect(self.cluster.bootstrap(), None)
        check(self.aged, "after the take-over")
        wait("the status says how many bytes retention would delete", lambda: self.hold().get("retentionBytes"))

    def connect(self, bootstrap, scram):
        self.aged.router.bootstrap, self.aged.scram = bootstrap, scram
        self.aged.router.routes.clear()

    def wait_ready(self):
        def is_settled():
            rolling = self.cluster.condition("kcl", "demo", "Reconciling")
            return self.cluster.ready("kcl", "demo") and not (rolling and rolling["status"] == "True")
        wait("the cluster is ready", is_settled)

    def hold(self):
        return self.cluster.get("kcl", "demo")["status"].get("retentionHold", {})

    def confirm(self):
        wait("retention would delete nothing", lambda: self.hold().get("retentionBytes") == 0 and not self.hold().get("partial"))
        self.cluster.kubectl("annotate", "kafkacluster", "demo", "--overwrite", f"millrace.dev/confirm-retention={self.hold()['id']}")
        wait("the hold ends", lambda: not self.hold())
        self.aged.compact()
        check(self.aged, "after the confirmation")

    def hand_back(self):
        self.cluster.patch("kcl", "demo", {"spec": {"config": {"millrace.journal.enable": "false"}}})
        self.wait_ready()
        for kinds, left in (("kcl", 1), ("bpl,cens", 0)):
            self.cluster.kubectl("delete", kinds, "--all")
            wait("the pods are gone", lambda left=left: len(self.operator.processes()) == left)
        for name, volume in self.volumes.items():
            shutil.move(volume, self.directories[name])
        self.nodes.zookeeper.start()
        self.nodes.start()
        self.connect(self.nodes.addresses, self.nodes.scram)
        self.aged.compact()
        check(self.aged, "after the hand-back")


def shorter_retention(binaries):
    """The new spec has a shorter retention than the old brokers had in their files."""
    with aged_processes(binaries, features=False) as aged, TakeOver(aged) as new:
        new.take_over({"log.retention.hours": "1"})
        new.cluster.patch("kcl", "demo", {"spec": {"config": {"log.retention.hours": "720"}}})
        new.wait_ready()
        new.confirm()
        new.hand_back()


def old_override(binaries):
    """An override of one broker beats the spec. The old brokers stop before their first check of retention."""
    with aged_processes(binaries, False, ["log.initial.task.delay.ms=86400000"]) as aged, TakeOver(aged) as new:
        leader = aged.ledger.replicas("history-0")[0]
        aged.configure_broker(leader, {"log.retention.ms": "3600000"})
        new.take_over({})
        new.cluster.wait_reason("kcl", "demo", "RetentionShortened", "SettingsOverridden")
        aged.configure_broker(leader, {"log.retention.ms": None})
        new.confirm()
        new.hand_back()


if __name__ == "__main__":
    require("kubectl")
    sys.exit(run_procedures("aged_take_over", [shorter_retention, old_override], sys.argv[1], sys.argv[2:]))
