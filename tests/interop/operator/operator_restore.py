#!/usr/bin/env python3
"""Runs examples/templates.yaml on the embedded API server, and restores it as Velero does, under a newer operator.

Usage: operator_restore.py BIN.
"""
import json
import pathlib
import shutil
import subprocess
import sys

import yaml

from harness.cluster_life import EXAMPLES, READY_SECONDS
from harness.manifests import velero
from harness.operator_cluster import run_steps
from harness.waiting import eventually

OLD, NEW = "millrace:old", "millrace:new"
INSTANCE = "app.kubernetes.io/instance"
RECORDS = [f"r{number}" for number in range(50)]
BROKER, CLAIM = "demo-main-0", "demo-main-0-data"


def wait(what, holds):
    return eventually(holds, READY_SECONDS, 0.1, what=what)


class Restore:
    def __init__(self, binaries, operator, cluster):
        self.binaries = binaries
        self.operator = operator
        self.cluster = cluster
        self.saved = []

    def steps(self):
        return [(step.__name__, step) for step in (self.create, self.refuse, self.untrack, self.save, self.adopt, self.move)]

    def tool(self, *words, space="default"):
        return subprocess.run([self.binaries / "millrace", *words, "--bootstrap-server", self.cluster.bootstrap(space=space)],
                              text=True, capture_output=True, timeout=60, check=True).stdout

    def put(self, things):
        self.cluster.kubectl("create", "-f", "-", text_in=json.dumps(velero.as_list(things)))

    def wait_ready(self, space="default"):
        wait("the cluster is ready", lambda: self.cluster.ready("kcl", "demo", space))

    def uids(self):
        return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in self.cluster.items("pods")}

    def create(self):
        """The embedded API server has no service accounts."""
        self.put(thing for thing in yaml.safe_load_all((EXAMPLES / "templates.yaml").read_text()) if thing["kind"] != "ServiceAccount")
        self.wait_ready()
        settings = self.tool("configs", "--describe", "--all", "--entity-type", "brokers", "--entity-name", "0")
        for setting in ("num.partitions=3", "auto.create.topics.enable=false", "log.retention.ms=604800000"):
            assert f" {setting} " in settings, setting
        assert "root=DEBUG" in self.tool("configs", "--describe", "--entity-type", "broker-loggers", "--entity-name", "0")
        assert '"info"' not in self.cluster.kubectl("logs", "zoo-coordinator-1").stdout
        self.tool("topics", "--create", "--topic", "orders")
        self.cluster.kcat("-P", "-t", "orders", text_in="\n".join(RECORDS))

    def refuse(self):
        before = self.uids()
        self.cluster.patch("kcl", "demo", {"spec": {"config": {"listener.name.x.ssl.client.auth": "none"}}})
        assert "remove listener.name.x.ssl.client.auth" in self.cluster.wait_reason("kcl", "demo", "ConfigRefused")["message"]
        self.cluster.patch("kcl", "demo", {"spec": {"config": {"listener.name.x.ssl.client.auth": None}}})
        self.wait_ready()
        assert self.uids() == before

    def untrack(self):
        """An earlier release gave claims the label by which Argo CD prunes."""
        assert INSTANCE not in self.cluster.get("pvc", CLAIM)["metadata"]["labels"]
        self.cluster.patch("pvc", CLAIM, {"metadata": {"labels": {INSTANCE: "demo"}}})
        wait("the label is gone", lambda: INSTANCE not in self.cluster.get("pvc", CLAIM)["metadata"]["labels"])

    def save(self):
        wait("the claims record the image",
             lambda: all(claim["metadata"]["annotations"].get("millrace.dev/image") == OLD for claim in self.cluster.items("pvc")))
        self.saved = self.cluster.items(",".join(velero.KINDS))
        self.operator.kill()
        self.operator.start("--image", NEW)

    def check(self, space):
        self.wait_ready(space)
        read = self.cluster.kcat("-C", "-t", "orders", "-e", "-q", bootstrap=self.cluster.bootstrap(space=space))
        assert sorted(read.split()) == sorted(RECORDS), read
        assert self.cluster.get("kcl", "demo", space)["status"]["chroot"] == "/default-demo"
        wait("the pods have owners", lambda: all(map(velero.owners, self.cluster.items("pods", space))))
        assert {pod["spec"]["containers"][0]["image"] for pod in self.cluster.items("pods", space)} == {OLD}

    def adopt(self):
        """In the same namespace, the resources come back to pods that run without an owner."""
        before = self.uids()
        for kinds in ("bpl", "kcl,cens"):
            self.cluster.kubectl("delete", kinds, "--all", "--cascade=orphan")
        assert not any(map(velero.owners, self.cluster.items("pods")))
        for kind in ("BrokerPool", "CoordinatorEnsemble", "KafkaCluster"):
            self.put(velero.restored(thing, "default") for thing in self.saved if thing["kind"] == kind)
            if kind == "BrokerPool":
                self.cluster.wait_reason("bpl", "main", "ClusterMissing")
        self.check("default")
        assert self.uids() == before, "pods were restarted"
        for kinds, left in (("kcl,bpl", 1), ("cens", 0)):
            self.cluster.kubectl("delete", kinds, "--all")
            wait("the pods go with their resources", lambda left=left: len(self.cluster.items("pods")) == left)

    def move(self):
        """Into another namespace, with the pods and their settings, which still name the first one."""
        self.cluster.kubectl("create", "namespace", "copy")
        things = [velero.restored(thing, "copy") for thing in self.saved]
        self.put(thing for thing in things if thing["kind"] == "PersistentVolumeClaim")
        for claim in self.cluster.items("pvc", "copy"):
            name, uid = claim["metadata"]["name"], claim["metadata"]["uid"]
            (source,) = self.operator.directory.glob(f"volumes/default_{name}_*")
            shutil.copytree(source, source.with_name(f"copy_{name}_{uid[:8]}"), dirs_exist_ok=True)
        self.put(thing for thing in things if thing["kind"] != "PersistentVolumeClaim")
        self.check("copy")
        for pod in self.cluster.items("pods", "copy"):
            settings = self.cluster.get("configmap", pod["metadata"]["name"] + "-config", "copy")["data"]
            assert ".default.svc" not in json.dumps([pod["spec"], settings]), settings


if __name__ == "__main__":
    BIN = pathlib.Path(sys.argv[1]).resolve()
    run_steps(BIN / "millrace-operator", ["--image", OLD], lambda *both: Restore(BIN, *both).steps())
