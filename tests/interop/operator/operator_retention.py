#!/usr/bin/env python3
"""Overrides of brokers and the hold of retention, on the embedded API server.

Usage: operator_retention.py BIN PAGE [STEP...]. PAGE is docs/kubernetes/storage.md, whose commands confirm a hold.
"""
import os
import pathlib
import re
import subprocess
import sys

from harness.cluster_life import READY_SECONDS
from harness.operator_cluster import run_steps
from harness.waiting import eventually

HOLD = "millrace.retention.hold"
CONFIRM = "millrace.dev/confirm-retention"
CONFIG = {"log.retention.hours": 720, "log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0}
BROKER, DEFAULT = ("--entity-name", "0"), ("--entity-default",)
RECORDS = [f"r{number}" for number in range(10)]


def wait(what, holds):
    return eventually(holds, READY_SECONDS, 0.1, what=what)


class Retention:
    def __init__(self, operator, cluster):
        self.operator = operator
        self.cluster = cluster

    def steps(self):
        chosen = (self.foreign_override, self.own_override, self.hold, self.second_restore, self.hold_of_brokers)
        return [("create", self.create), *((step.__name__, step) for step in chosen if step.__name__ in STEPS or not STEPS)]

    def tool(self, *words):
        return subprocess.run([BIN / "millrace", *words, "--bootstrap-server", self.cluster.bootstrap()],
                              text=True, capture_output=True, timeout=60, check=True).stdout

    def configs(self, *words):
        return self.tool("configs", "--entity-type", "brokers", *words)

    def records(self, topic):
        return self.cluster.kcat("-C", "-t", topic, "-e", "-q").split()

    def hold_status(self):
        return self.cluster.get("kcl", "demo").get("status", {}).get("retentionHold", {})

    def create(self, annotations=None):
        self.cluster.apply(
            {"kind": "CoordinatorEnsemble", "metadata": {"name": "zoo"}, "spec": {"members": 1}},
            {"kind": "KafkaCluster", "metadata": {"name": "demo", "annotations": annotations or {}},
             "spec": {"ensembleRef": {"name": "zoo"}, "config": CONFIG}},
            {"kind": "BrokerPool", "metadata": {"name": "main"}, "spec": {"clusterRef": {"name": "demo"}, "replicas": 1}})
        wait("the cluster is ready", lambda: self.cluster.ready("kcl", "demo"))

    def stop(self):
        """Only the claim of the broker is left. Returns the annotations that a backup would have."""
        annotations = self.cluster.get("kcl", "demo")["metadata"]["annotations"]
        self.cluster.kubectl("delete", "kcl,bpl", "--all")
        wait("the broker has stopped", lambda: not self.cluster.get("pod", "demo-main-0") and not self.cluster.get("cnode", "demo-main-0"))
        return {key: value for key, value in annotations.items() if key == CONFIRM}

    def confirm(self):
        before = self.operator.processes()
        (block,) = (text for text in re.findall(r"```sh\n(.*?)```", PAGE.read_text(), re.DOTALL) if CONFIRM in text)
        subprocess.run(["bash", "-ec", block], env={**os.environ, "KUBECONFIG": str(self.cluster.kubeconfig)}, check=True,
                       capture_output=True, timeout=READY_SECONDS)
        assert not self.hold_status() and not self.cluster.condition("kcl", "demo", "RetentionHeld")
        assert self.operator.processes() == before, "a broker was restarted"

    def expired_records(self, topic):
        """Returns once the status has counted records that only the hold keeps."""
        self.tool("topics", "--create", "--topic", topic, "--config", "retention.ms=1")
        self.cluster.kcat("-P", "-t", topic, text_in="\n".join(RECORDS))
        self.wait_kept(topic)

    def wait_kept(self, topic):
        wait("the status says what would be deleted", lambda: self.hold_status().get("retentionBytes", 0) > 0)
        assert self.records(topic) == RECORDS

    def foreign_override(self):
        assert not self.hold_status()
        for entity in (BROKER, DEFAULT):
            self.configs("--alter", *entity, "--add-config", "log.retention.ms=5000")
            message = self.cluster.wait_reason("kcl", "demo", "RetentionShortened")["message"]
            assert "log.retention.ms=5000, but the spec has log.retention.hours=720" in message, message
            wait("there is an Event", lambda: "RetentionShortened" in self.cluster.events("demo"))
            assert "log.retention.ms=5000" in self.configs("--describe", *entity)
            self.configs("--alter", *entity, "--delete-config", "log.retention.ms")
            self.cluster.wait_reason("kcl", "demo", "Serving")

    def own_override(self):
        self.cluster.patch("kcl", "demo", {"spec": {"config": {"log.retention.ms": 86400000}}})
        wait("the setting is live", lambda: "log.retention.ms=86400000" in self.configs("--describe", *BROKER))
        self.create(self.stop())
        wait("the override is removed", lambda: "log.retention.ms" not in self.configs("--describe", *BROKER))
        assert "RetentionShortened" not in str(self.cluster.get("kcl", "demo")["status"])

    def hold(self):
        self.create(self.stop())
        assert self.hold_status().get("cause") == "Restore", self.hold_status()
        self.configs("--alter", *BROKER, "--add-config", f"{HOLD}=false")
        wait("there is an Event", lambda: "RetentionHoldRestored" in self.cluster.events("demo"))
        wait("the hold is put back", lambda: HOLD not in self.configs("--describe", *BROKER))
        self.expired_records("first")
        self.operator.kill()
        self.operator.start()
        self.confirm()
        wait("retention goes on", lambda: not self.records("first"))

    def second_restore(self):
        """The confirmation comes back in the resource and in the coordinators, and the records expire while the broker is down."""
        self.tool("topics", "--create", "--topic", "second")
        self.cluster.kcat("-P", "-t", "second", text_in="\n".join(RECORDS))
        assert f"{HOLD}=false" in self.configs("--describe", *DEFAULT)
        annotations = self.stop()
        server = self.cluster.get("cens", "zoo")["status"]["clientEndpoint"]
        subprocess.run([BIN / "zkCli.sh", "-server", server, "set", "/default-demo/config/topics/second",
                        '{"version":1,"config":{"retention.ms":"1"}}'], check=True, capture_output=True, timeout=30)
        self.create(annotations)
        assert self.hold_status()["id"] != annotations[CONFIRM]
        self.wait_kept("second")
        self.confirm()
        wait("retention goes on", lambda: not self.records("second"))

    def hold_of_brokers(self):
        self.configs("--alter", *DEFAULT, "--add-config", f"{HOLD}=true")
        wait("the hold is shown", lambda: self.hold_status().get("cause") == "Brokers")
        self.expired_records("third")
        self.confirm()
        wait("retention goes on", lambda: not self.records("third"))
        before = self.cluster.get("pod", "demo-main-0")["metadata"]["uid"]
        self.cluster.kubectl("delete", "pod", "demo-main-0")
        wait("the broker is back", lambda: (self.cluster.get("pod", "demo-main-0") or {}).get("metadata", {}).get("uid", before) != before)
        self.cluster.kubectl("wait", "pod/demo-main-0", "--for=condition=Ready")
        wait("no override is left", lambda: HOLD not in self.configs("--describe", *DEFAULT))
        assert not self.hold_status()


if __name__ == "__main__":
    BIN, PAGE, STEPS = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]), sys.argv[3:]
    run_steps(BIN / "millrace-operator", [], lambda *both: Retention(*both).steps())
