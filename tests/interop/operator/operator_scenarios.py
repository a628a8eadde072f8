#!/usr/bin/env python3
"""Scenarios of tests/e2e/scenarios.md that take long or measure a time, on the embedded API server with real brokers.

Usage: operator_scenarios.py BIN [STEP…]. Without steps, all of them.
"""
import datetime
import os
import re
import signal
import time
import urllib.request

from harness.cluster_life import READY_SECONDS
from harness.machines_scenario import Machines, main, unschedulable
from harness.operator_cluster import PodWatch, delete_topic
from harness.scaling_scenario import STANDSTILL, resource
from harness.waiting import eventually

CONFIG = {"offsets.topic.replication.factor": "2", "transaction.state.log.replication.factor": "2", "replica.fetch.max.bytes": "100000",
          "zookeeper.session.timeout.ms": "4000"}
BROKERS = ("demo-main-0", "demo-main-1", "demo-main-2")
THROTTLE = 1_000_000
DRIFT_SECONDS = 2
UNITS = {"B": 1, "kB": 1_000, "MB": 1_000_000}
BEGAN = time.monotonic()


class Scenarios(Machines):
    def steps(self):
        return [(step.__name__, step) for step in (
            self.create, self.restart_in_windows, self.bad_image, self.resize, self.recover, self.pause_topics, self.drift, self.throttle,
            self.crash_during_rebalance, self.imbalance, self.disks)]

    def create(self):
        self.cluster.apply(resource("CoordinatorEnsemble", "demo", members=1),
                           resource("KafkaCluster", "demo", ensembleRef={"name": "demo"}, config=CONFIG),
                           resource("BrokerPool", "main", clusterRef={"name": "demo"}, replicas=3, resources={"requests": {"cpu": "1"}}),
                           resource("KafkaTopic", "orders", clusterRef={"name": "demo"}, partitions=3, replicas=2,
                                    config={"min.insync.replicas": 2, "retention.ms": 3600000}))
        self.cluster.wait_ready()
        self.send("orders")

    def uids(self):
        return {name: self.uid(name) for name in BROKERS}

    def wait_replaced(self, before):
        eventually(lambda: not {None, *before.values()} & set(self.uids().values()), READY_SECONDS, 0.1, what="every pod is replaced")
        self.wait_rolled()
        self.wait_whole()

    def write(self, topic, megabytes, partition=0):
        self.cluster.kcat("-P", "-t", topic, "-p", str(partition), "-X", "batch.num.messages=5", text_in=("x" * 9999 + "\n") * 100 * megabytes)

    def restart_in_windows(self):
        """4 and 8: a closed window holds a roll, but no request. The topic needs both its replicas."""
        before, watch = self.uids(), PodWatch(self.operator)
        now = datetime.datetime.now(datetime.timezone.utc)
        closed = [{"start": f"{(now.hour + 12) % 24:02}:00", "durationMinutes": 60}]
        self.cluster.patch("kcl", "demo", {"spec": {"rollout": {"maintenanceWindows": closed}, "config": {"log.retention.hours": "1"}}})
        self.wait_status("kcl", "waiting for the maintenance window at")
        assert self.uids() == before
        self.cluster.kubectl("annotate", "kcl", "demo", "millrace.dev/restart=1")
        self.wait_replaced(before)
        assert len(watch.restarts(before)) == 3
        self.wait_event("refuse acks=all: min.insync.replicas needs all their replicas")

        before = self.uids()
        self.cluster.patch("kcl", "demo", {"spec": {"config": {"log.retention.hours": "2"}}})
        self.wait_status("kcl", "waiting for the maintenance window at")
        self.cluster.patch("kcl", "demo", {"spec": {"rollout": {"maintenanceWindows": [{"start": f"{now:%H:%M}", "durationMinutes": 60}]}}})
        self.wait_replaced(before)
        self.cluster.patch("kcl", "demo", {"spec": {"rollout": None}})
        self.read("orders")

    def bad_image(self):
        """5 and 29: a pod that cannot start with the new spec ends the roll, and the former spec mends it."""
        image = self.status("kcl", "demo")["image"]
        no_image = {"phase": "Pending", "containerStatuses": [{"name": "broker", "state": {"waiting": {"reason": "ImagePullBackOff"}}}]}
        for status, says in ((no_image, "ImagePullBackOff"), (unschedulable("3 Insufficient memory"), "Insufficient memory")):
            before = self.uids()
            self.cluster.patch("kcl", "demo", {"spec": {"image": "wrong", "rollout": {"strategy": "OnDelete"}}})
            self.wait_status("kcl", "somebody to delete")
            self.cluster.kubectl("delete", "pod", "demo-main-1", "--wait=false")
            eventually(lambda: self.uid("demo-main-1") not in (None, before["demo-main-1"]), READY_SECONDS, 0.1,
                       what="it has the new image")
            stuck = self.pretend("demo-main-1", status, rollout=None)
            eventually(lambda: says in self.status("kcl", "demo")["rollout"].get("waitingFor", ""), READY_SECONDS, 0.1,
                       what="the roll waits for it")
            self.cluster.patch("kcl", "demo", {"spec": {"image": image}})
            eventually(lambda: self.uid("demo-main-1") not in (None, stuck), READY_SECONDS, 0.1, what="it is replaced")
            self.wait_rolled()
            self.wait_whole()
            assert [name for name, uid in self.uids().items() if uid != before[name]] == ["demo-main-1"]

    def resize(self):
        """29: this server resizes no pod, as Kubernetes before 1.33."""
        before = self.uids()
        self.cluster.patch("bpl", "main", {"spec": {"resources": {"requests": {"cpu": "2"}}}})
        self.wait_event("demo-main-0 needs a restart for its new resources")
        self.wait_replaced(before)

    def recover(self):
        """27: what the operator has made comes back, and nobody restarts."""
        before = self.operator.processes()

        def made():
            return {(one["kind"], one["metadata"]["name"]): one["metadata"]["uid"] for one in self.cluster.items("svc,cm,cnode,pdb,networkpolicies")
                    if "millrace.dev/cluster" in one["metadata"].get("labels", {})}

        deleted = made()
        self.cluster.kubectl("delete", "svc,cm,cnode,pdb,networkpolicies", "-l", "millrace.dev/cluster", "--wait=false")
        eventually(lambda: (now := made()).keys() == deleted.keys() and not set(now.values()) & set(deleted.values()), 30, 0.1,
                   what="all are made anew")
        self.wait_whole()
        assert self.operator.processes() == before and self.status("bpl", "main")["nodeIds"] == [0, 1, 2]

    def retention(self):
        return re.search(r"retention.ms=(\d+)", self.tool("configs", "--describe", "--topic", "orders"))[1]

    def pause_topics(self):
        """22"""
        self.cluster.patch("kcl", "demo", {"spec": {"paused": True}})
        self.cluster.wait_reason("ktp", "orders", "Paused", "Paused")
        self.cluster.patch("ktp", "orders", {"spec": {"config": {"retention.ms": 7200000}}})
        self.cluster.apply(resource("KafkaTopic", "later", clusterRef={"name": "demo"}, partitions=1, replicas=1))
        for name in ("orders", "later"):
            self.cluster.wait_reason("ktp", name, "Paused", "Paused")
        assert self.retention() == "3600000" and "later" not in self.cluster.topics()
        self.cluster.patch("kcl", "demo", {"spec": {"paused": None}})
        eventually(lambda: self.retention() == "7200000" and "later" in self.cluster.topics(), READY_SECONDS, 0.1,
                   what="both are as wanted")

    def config_requests(self):
        """How many DescribeConfigs the brokers have answered."""
        count = 0
        for name in BROKERS:
            with urllib.request.urlopen(f"http://{self.status('pod', name)['podIP']}:9404/metrics", timeout=10) as answer:
                count += sum(map(float, re.findall(r'(?m)^\w+_requests_total\{.*"DescribeConfigs".*\} (\S+)', answer.read().decode())))
        return count

    def drift(self):
        """24: it is undone at once, though the operator asks nothing while nothing changes."""
        def is_quiet():
            count = self.config_requests()
            time.sleep(7)  # longer than between two looks where nothing is watched
            return 0 < count == self.config_requests()

        eventually(is_quiet, 30, 0.1, what="the operator asks nothing")
        self.tool("configs", "--alter", "--topic", "orders", "--add-config", "retention.ms=86400000")
        eventually(lambda: self.retention() == "7200000", DRIFT_SECONDS, 0.1, what="the setting is back")
        delete_topic(self.cluster.bootstrap(), "later")
        eventually(lambda: "later" in self.cluster.topics(), DRIFT_SECONDS, 0.1, what="the topic is back")

    def throttle(self):
        """16: the throttle holds within 10 %, and an excluded topic stays."""
        for topic in ("large", "kept"):
            self.tool("topics", "--create", "--topic", topic, "--replica-assignment", "2")
        self.write("large", 30)
        self.rebalance("slow", mode="RemoveBrokers", brokers=[2], approval="Auto", throttleBytesPerSecond=THROTTLE, excludedTopics=["ke*"])

        def copied():
            return sum(path.stat().st_size for path in self.operator.directory.glob("volumes/default_demo-main-[01]-*/kafka/large-0/*.log"))

        eventually(copied, READY_SECONDS, 0.1, what="the copy begins")
        began = time.monotonic()
        eventually(lambda: copied() > 28 * THROTTLE, READY_SECONDS, 0.1, what="it is nearly complete")
        rate = copied() / (time.monotonic() - began)
        print(f"{rate:.0f} bytes a second under a throttle of {THROTTLE}")
        assert abs(rate - THROTTLE) < THROTTLE / 10
        self.wait_phase("slow", "Blocked")
        assert "kept-0: its topic is excluded" in self.status("rbl", "slow")["proposal"]["blocked"] and self.hosts("kept") == {2}
        self.cluster.kubectl("delete", "rbl", "slow")
        self.wait_at_rest()

    def crash_during_rebalance(self):
        """17: first the broker that receives is killed, then the one that sends."""
        self.tool("topics", "--create", "--topic", "moved", "--replica-assignment", "2")
        self.write("moved", 3)
        self.rebalance("crash", mode="RemoveBrokers", brokers=[2], approval="Auto", throttleBytesPerSecond=STANDSTILL)
        eventually(lambda: len(self.hosts("moved")) == 2, READY_SECONDS, 0.1, what="it moves")
        for number in (*self.hosts("moved") - {2}, 2):
            name = f"demo-main-{number}"
            process = self.operator.processes()[name]
            os.kill(process, signal.SIGKILL)
            eventually(lambda: self.operator.processes().get(name, process) != process and self.status("cnode", name)["restarts"],
                       READY_SECONDS, 0.1, what="it is back")
            eventually(lambda: self.status("cnode", name)["phase"] == "Running", READY_SECONDS, 0.1, what="it serves")
        self.cluster.patch("rbl", "crash", {"spec": {"throttleBytesPerSecond": 100 * THROTTLE}})
        self.wait_phase("crash", "Completed")
        assert "moved-" not in self.tool("reassign", "--list")
        self.wait_at_rest()
        assert 2 not in self.hosts("moved") and len(self.cluster.kcat("-C", "-e", "-t", "moved", "-f", "%o\n").split()) == 300
        self.cluster.kubectl("delete", "rbl", "crash")

    def imbalance(self):
        """Traffic is measured, and an uneven cluster is evened out without a Rebalance of ours."""
        self.tool("topics", "--create", "--topic", "uneven", "--replica-assignment", ",".join(["0"] * 9))
        self.tool("topics", "--create", "--topic", "pinned", "--replica-assignment", ",".join(["0"] * 3))
        self.write("pinned", 6)
        self.cluster.kcat("-G", "readers", "-e", "-f", "", "-X", "auto.offset.reset=earliest", "pinned")
        self.rebalance("look", mode="Full")
        self.wait_phase("look", "Proposed")
        before = self.status("rbl", "look")["proposal"]["before"]
        # A broker divides by the time since its start, which may have been a moment ago. So only the lowest rate is known.
        highest = [float(number) * UNITS[unit] for number, unit in re.findall(r" to ([\d.]+) (\w+)/s", before)]
        assert len(highest) == 2 and min(highest) > 6_000_000 / (time.monotonic() - BEGAN), before
        self.cluster.kubectl("delete", "rbl", "look")
        self.balancing(onImbalanceSeconds=3600, excludedTopics=["pinned"])
        eventually(lambda: self.status("kcl", "demo").get("balanceCheckedAt") and not self.cluster.items("rbl"), READY_SECONDS, 0.1,
                   what="the check is over")
        assert len(self.hosts("uneven")) > 1 and self.hosts("pinned") == {0}

    def disks(self):
        """A new volume gets its share, also after a stop."""
        self.tool("topics", "--create", "--topic", "heavy", "--replica-assignment", "0,0,0,0")
        for partition in range(4):
            self.write("heavy", 40, partition)
        before = self.uids()
        self.cluster.patch("bpl", "main", {"spec": {"volumes": [{"id": 1, "size": "1Gi"}]}})
        self.wait_replaced(before)

        def logs(pattern):
            return list(self.operator.directory.glob(f"volumes/default_demo-main-0-data-1_*/kafka-1/{pattern}"))

        assert "/kafka-1" in self.tool("rebalance", "--disks")
        self.rebalance("disks", mode="Disks", approval="Auto", throttleBytesPerSecond=THROTTLE)
        eventually(lambda: logs("heavy-*-future"), READY_SECONDS, 0.1, what="logs move")
        self.cluster.patch("rbl", "disks", {"spec": {"action": "Stop"}})
        eventually(lambda: not logs("heavy-*-future"), READY_SECONDS, 0.1, what="they no longer do")
        self.cluster.patch("rbl", "disks", {"spec": {"action": "Run", "throttleBytesPerSecond": 1000 * THROTTLE}})
        self.wait_phase("disks", "Completed")
        assert logs("heavy-?") and "Nothing to move" in self.tool("rebalance", "--disks")
        eventually(lambda: "log.dirs.io" not in self.overrides(), READY_SECONDS, 0.1, what="no throttle is left")
        assert len(self.cluster.kcat("-C", "-e", "-t", "heavy", "-f", "%o\n").split()) == 16000


if __name__ == "__main__":
    main(Scenarios)
