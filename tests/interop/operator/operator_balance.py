#!/usr/bin/env python3
"""A cluster evens out its readers, grows its claims, and gains and loses a broker, while its operator is killed in each phase.

Usage: operator_balance.py BIN API_SERVER. Each claim is a tmpfs, in a mount namespace of the test's own.
"""
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading

from harness.machines_scenario import unschedulable
from harness.operator_apart import Installation, output_of
from harness.unchecked import report_unchecked
from harness.waiting import eventually

CLUSTERS, POOLS, CLAIMS = "kafkaclusters", "brokerpools", "persistentvolumeclaims"
MERGE = "application/merge-patch+json"
UNSHARE = ["unshare", "--map-root-user", "--mount"]
RECORDS = "".join(f"{number:01023}\n" for number in range(512))
HOT, BULK = 4, 12  # partitions


class Balance:
    def __init__(self, installation):
        self.installation, self.api, self.proxy = installation, installation.api(), installation.proxy()
        self.disks, self.can_expand, self.can_schedule = {}, False, True
        self.proxy.meddle = self.provide
        self.operator = installation.operator(through=self.proxy)

    def run(self):
        for step in (self.create, self.balance, self.grow, self.switch_on, self.scale_up, self.lose_status, self.scale_down,
                     self.stay_quiet, self.stop):
            step()
            print("ok:", step.__name__, flush=True)

    def provide(self, call):
        """Stands in for the storage class and the scheduler."""
        if not call.is_write or call.method != "PATCH":
            return None
        if CLAIMS in call.path and b"200Mi" in call.body and not self.can_expand:
            return 403, json.dumps({"kind": "Status", "code": 403, "message": "the storageclass must support resize"}).encode()
        if (found := re.search(r"/pods/demo-demo-(\d)\?", call.path)) and "spec" in (pod := json.loads(call.body)):
            self.mount(int(found[1]))
            if not self.can_schedule:
                pod["spec"]["containers"][0].update(command=["sleep", "300"], args=[])
                call.body = json.dumps(pod).encode()
        return None

    def claim(self, broker):
        return self.api.get(CLAIMS, f"demo-demo-{broker}-data")

    def size(self, broker):
        return self.claim(broker)["spec"]["resources"]["requests"]["storage"]

    def mount(self, broker):
        """Gives the file system of a broker the size of its claim."""
        options = "remount," * (broker in self.disks) + "size=" + self.size(broker).removesuffix("i")
        claim = self.claim(broker)["metadata"]
        self.disks[broker] = self.installation.folder / f"state/volumes/default_{claim['name']}_{claim['uid'][:8]}"
        self.disks[broker].mkdir(parents=True, exist_ok=True)
        output_of("mount", "-t", "tmpfs", "-o", options, "tmpfs", self.disks[broker])

    def replace_operator(self, meanwhile=lambda: None):
        self.operator.kill()
        self.operator.wait()
        meanwhile()
        self.api.delete("leases", "millrace-operator")
        self.operator = self.installation.operator(through=self.proxy)

    def pool(self):
        return self.api.status(POOLS, "demo")

    def wait(self, holds, what):
        try:
            eventually(holds, 90, 0.2, what=what)
        except AssertionError:
            print(self.pool(), self.api.status(CLUSTERS, "demo"), *(one.get("status") for one in self.api.items("rebalances")), sep="\n")
            raise

    def reasons(self, plural):
        return {one["type"]: one["reason"] for one in self.api.status(plural, "demo").get("conditions", [])}

    def wait_reason(self, plural, kind, reason):
        self.wait(lambda: self.reasons(plural).get(kind) == reason, f"{kind} has the reason {reason}")

    def wait_looks(self, count):
        goal = self.operator.metric("reconcile_total", 'kind="load"') + count
        self.wait(lambda: self.operator.metric("reconcile_total", 'kind="load"') >= goal, "the operator has looked at the load")

    def refused(self, name, says, **spec):
        try:
            self.api.patch(POOLS, name, **spec)
        except AssertionError as error:
            if says in str(error):
                return
            raise
        raise AssertionError(f"{spec} was accepted")

    def topic(self, name, *words):
        output_of(self.api.programs / "kafka-topics.sh", "--bootstrap-server", self.api.bootstrap("demo"), "--topic", name, *words)

    def read_hot(self):
        return self.api.kcat("demo", "-C", "-t", "hot", "-e", "-q", "-X", "fetch.wait.max.ms=10")

    def used(self, broker):
        usage = shutil.disk_usage(self.disks[broker])
        return usage.used / usage.total

    def fill(self, share):
        for broker in (0, 1):
            missing = (share - self.used(broker)) * shutil.disk_usage(self.disks[broker]).total
            for partition in range(broker, BULK, 2):
                self.api.kcat("demo", "-P", "-t", "bulk", "-p", str(partition), text_in=RECORDS[:1024] * int(missing * 2 / BULK / 1024))

    def create(self):
        """The mode is what YAML 1.1 makes of a bare Off."""
        self.api.create("CoordinatorEnsemble", "demo", members=1)
        self.api.create("KafkaCluster", "demo", ensembleRef={"name": "demo"}, balancing={"mode": False, "afterSeconds": 3},
                        config={"millrace.load.window.ms": 3000, "log.segment.delete.delay.ms": 0})
        self.api.create("BrokerPool", "demo", clusterRef={"name": "demo"}, replicas=2, storage={"size": "160Mi"})
        self.api.wait_settled()
        self.topic("hot", "--create", "--replica-assignment", ",".join(["0:1"] * HOT))
        for partition in range(HOT):
            self.api.kcat("demo", "-P", "-t", "hot", "-p", str(partition), text_in=RECORDS)
        self.wait(lambda: self.pool().get("recommendedReplicas") == 2, "there is a recommendation")
        assert "Balanced" not in self.reasons(CLUSTERS)

    def balance(self):
        done = threading.Event()

        def read():
            while not done.wait(0.1):
                self.read_hot()

        with concurrent.futures.ThreadPoolExecutor() as threads:
            readers = [threads.submit(read) for _ in range(2)]
            try:
                self.api.patch(CLUSTERS, "demo", balancing={"mode": "Propose"})
                self.wait_reason(CLUSTERS, "Balanced", "Proposed")
                self.replace_operator(lambda: self.api.patch(CLUSTERS, "demo", balancing={"mode": "Auto"}))
                self.wait_reason(CLUSTERS, "Balanced", "Even")
            finally:
                done.set()
        for reader in readers:
            reader.result()
        (run,) = self.api.items("rebalances")
        proposal = run["status"]["proposal"]
        assert "broker 0" in run["spec"]["reason"], run
        assert (run["status"]["phase"], proposal["load"], proposal["bytes"]) == ("Completed", "Measured", 0), run
        assert [one["leaders"] for one in proposal["brokersBefore"] + proposal["brokersAfter"]] == [4, 0, 2, 2], proposal
        self.api.patch(CLUSTERS, "demo", balancing={"mode": "Off"})

    def grow(self):
        self.topic("bulk", "--create", "--replica-assignment", ",".join("01" * (BULK // 2)))
        self.fill(0.77)
        self.api.patch(POOLS, "demo", storage={"autoGrow": {"limit": "1Gi"}})
        self.wait_reason(POOLS, "GrowthBlocked", "CannotExpand")
        assert self.operator.metric("capacity_blocked", 'what="volume"') == 1
        self.can_expand = True
        self.wait_reason(POOLS, "GrowthBlocked", "Resizing")
        self.replace_operator()
        self.wait_looks(5)
        assert self.size(0) == self.size(1) == "200Mi"
        self.mount(0)
        self.mount(1)
        self.wait_reason(POOLS, "GrowthBlocked", None)
        assert "Warning" not in self.reasons(POOLS)
        self.api.patch(POOLS, "demo", storage={"autoGrow": {"limit": "200Mi"}})
        self.fill(0.83)
        self.wait_reason(POOLS, "GrowthBlocked", "LimitReached")
        self.wait(lambda: self.pool().get("recommendedReplicas") == 3, "a third broker is recommended")

    def switch_on(self):
        self.api.patch(POOLS, "demo", replicas=None, autoscale={"min": 1, "max": 2})
        self.wait_reason(POOLS, "ScalingBlocked", "AtMaximum")
        assert (self.pool()["autoscaledReplicas"], self.pool()["nodeIds"]) == (2, [0, 1])
        self.refused("demo", "to remove autoscale", autoscale=None)
        self.refused("demo/scale", "no effect with autoscale", replicas=5)
        self.api.patch(POOLS, "demo", replicas=2)  # The maximum is a guard for a rollback.

    def scale_up(self):
        self.can_schedule = False
        self.api.patch(POOLS, "demo", autoscale={"max": 3})
        self.wait(lambda: self.api.status("pods", "demo-demo-2").get("phase") == "Running", "a third pod exists")
        status = unschedulable("3 Insufficient memory")
        status["conditions"] += self.api.status("pods", "demo-demo-2")["conditions"]
        self.replace_operator(lambda: self.api.call("PATCH", self.api.path("pods", "demo-demo-2/status"), {"status": status}, MERGE))
        self.wait_reason(POOLS, "ScalingBlocked", "Unschedulable")
        self.can_schedule = True
        self.wait(lambda: self.pool()["nodeIds"] == [0, 1], "the step is undone")
        self.api.patch(POOLS, "demo", autoscale={"max": 4})
        self.wait(lambda: self.used(2) > 0.05, "the third broker receives partitions")
        self.replace_operator()
        self.wait(lambda: self.api.status(CLUSTERS, "demo")["balancedIds"] == [0, 1, 2], "it has its share")
        self.wait(lambda: max(map(self.used, self.disks)) < 0.8, "the disks are relieved")
        assert self.size(2) == "200Mi"

    def lose_status(self):
        path = self.api.path(POOLS, "demo/status")
        self.replace_operator(lambda: self.api.call("PATCH", path, {"status": dict.fromkeys(self.pool())}, MERGE))
        self.wait(self.pool, "the status is rebuilt")
        assert self.pool()["autoscaledReplicas"] == 3

    def scale_down(self):
        self.topic("bulk", "--delete")
        self.api.patch(CLUSTERS, "demo", balancing={"mode": "Auto", "scaleDownAfterSeconds": 3})
        self.wait(lambda: self.pool()["autoscaledReplicas"] == 2, "a broker is to leave")
        self.replace_operator()
        self.wait(lambda: self.pool().get("drainedClaims") == ["demo-demo-2-data"], "it is removed")
        assert sorted(self.read_hot().split()) == sorted(RECORDS.split() * HOT)

    def stay_quiet(self):
        """The internal topics need two brokers, whatever the minimum is."""
        def is_quiet():
            seen = len(self.proxy.calls)
            self.wait_looks(15)
            return not any(call.is_write for call in self.proxy.calls[seen:])

        self.wait_reason(CLUSTERS, "Balanced", "Even")
        self.wait(is_quiet, "looks write nothing")
        self.api.patch(POOLS, "demo", autoscale=None, replicas=2)
        self.wait(lambda: "autoscaledReplicas" not in self.pool(), "autoscale is off")
        assert self.pool()["nodeIds"] == [0, 1]
        assert not [call.path for call in self.proxy.calls if re.search(f"/({POOLS}|{CLUSTERS})/", call.path) and b'"spec"' in call.body]

    def stop(self):
        self.api.patch(CLUSTERS, "demo", stopped=True)
        self.wait_reason(CLUSTERS, "Balanced", "Waiting")


def main(programs, api_server, is_inside=False):
    if is_inside:
        with Installation(pathlib.Path(programs) / "millrace-operator", api_server) as installation:
            test = Balance(installation)
            try:
                test.run()
            finally:
                for disk in test.disks.values():
                    output_of("umount", "--lazy", disk)
    elif subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode == 0:
        os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv, "inside"])
    else:
        report_unchecked("balancing, growth and scaling, because this user cannot mount a file system")


if __name__ == "__main__":
    main(*sys.argv[1:])
