#!/usr/bin/env python3
"""An aged cluster is stopped and started by spec.stopped while its operator is killed, and then gets a sidecar.

Usage: operator_stop.py BIN API_SERVER
"""
import pathlib
import sys

from harness.manifests.argocd import health_of
from harness.operator_apart import Installation, output_of
from harness.operator_cluster import PodWatch
from harness.scenarios import aged_checker
from harness.scenarios.aged_cluster import AgedCluster
from harness.scenarios.team_scenario import wait, wait_reason

CLUSTERS, ENSEMBLES = "kafkaclusters", "coordinatorensembles"
OWN = {"name": "demo"}


class PausedBrokers:
    """Stops and starts single brokers for the aged cluster."""

    def __init__(self, api):
        self.api = api

    def stop(self, broker):
        self.api.patch(CLUSTERS, "demo", paused=True)
        wait(lambda: any(one["type"] == "Paused" for one in self.api.status(CLUSTERS, "demo")["conditions"]), "the cluster is paused")
        self.api.delete("pods", f"demo-demo-{broker}")
        wait(lambda: not self.api.get("pods", f"demo-demo-{broker}"), "the broker has exited")

    def start(self, _broker):
        self.api.patch(CLUSTERS, "demo", paused=False)
        self.api.wait_settled()


class Stop:
    def __init__(self, installation):
        self.installation, self.api = installation, installation.api()
        self.operator = installation.operator()
        self.api.create_cluster("demo", members=3, brokers=3)
        self.api.wait_settled()
        self.aged = AgedCluster(self.api.bootstrap("demo"), PausedBrokers(self.api), features=True).age()
        self.order = []

    def run(self):
        for step in (self.stop, self.while_stopped, self.start, self.add_sidecar, self.ensemble_alone, self.connected_cluster):
            step()
            print("ok:", step.__name__, flush=True)

    def replace_operator(self):
        self.operator.kill()
        self.operator.wait()
        self.api.delete("leases", "millrace-operator")  # the next one need not wait until it runs out
        self.operator = self.installation.operator()

    def brokers(self):
        return {pod["metadata"]["name"]: pod for pod in self.api.items("pods")
                if pod["metadata"]["labels"]["millrace.dev/role"] == "broker"}

    def stop(self):
        """The last broker alone gets a record of a topic that would also elect any other replica."""
        self.api.create("KafkaTopic", "risky", clusterRef=OWN, partitions=1, replicas=3, config={"unclean.leader.election.enable": True})
        self.api.wait_settled()
        self.aged.settle()
        watch = PodWatch(self.api.address)
        self.api.patch(CLUSTERS, "demo", stopped=True)
        wait(lambda: len(self.brokers()) < 3, "a broker has stopped")
        self.replace_operator()
        wait(lambda: len(self.brokers()) == 1, "one broker is left")
        (last,) = self.brokers().values()
        output_of("kcat", "-b", f"{last['status']['podIP']}:9092", "-P", "-t", "risky", "-X", "message.timeout.ms=20000", text_in="last\n")
        wait_reason(self.api, ENSEMBLES, "demo", "ClusterStopped")
        self.order = [f"demo-demo-{broker}" for broker in self.api.status(CLUSTERS, "demo")["startOrder"]]
        gone = [pod["metadata"]["name"] for kind, pod in watch.events if kind == "DELETED"]
        assert gone[:3] == self.order[::-1] and not self.api.items("pods"), gone

    def while_stopped(self):
        self.replace_operator()
        self.api.patch(CLUSTERS, "demo", config={"log.retention.hours": 1000})
        self.api.create("KafkaTopic", "later", clusterRef=OWN, replicas=3)
        self.api.create("ClusterLink", "copy", clusterRef=OWN, source={"bootstrapServers": self.aged.router.bootstrap}, topics="none",
                        deletionPolicy="Retain")
        self.api.create("Rebalance", "even", clusterRef=OWN, mode="Full")
        for plural, name in ((CLUSTERS, "demo"), ("brokerpools", "demo"), ("kafkatopics", "later"), ("clusterlinks", "copy")):
            wait_reason(self.api, plural, name, "ClusterStopped")
            assert health_of(self.api.get(plural, name))[0] == "Suspended"
        wait(lambda: "is stopped" in str(self.api.status("rebalances", "even")), "the Rebalance waits")
        self.api.delete("clusterlinks", "copy")
        self.api.delete("rebalances", "even")
        wait(lambda: self.operator.count("KafkaCluster", "false") == 1 and not self.operator.metric("resource_not_ready"), "nothing alerts")
        assert self.operator.metric("nodes_desired") == 0 and not self.api.items("pods")
        shown = output_of(self.api.programs / "kubectl-millrace", "status", "--kubeconfig", self.installation.server.kubeconfig)
        assert "kafkacluster/demo: stopped" in shown and "coordinatorensemble/demo: stopped" in shown, shown

    def start(self):
        watch = PodWatch(self.api.address)
        self.api.patch(CLUSTERS, "demo", stopped=False)
        wait(self.brokers, "a broker starts")
        self.replace_operator()
        self.api.wait_settled()
        created = [pod["metadata"]["name"] for kind, pod in watch.events if kind == "ADDED"]
        assert created[3:] == self.order, created
        assert self.api.kcat("demo", "-C", "-t", "risky", "-e", "-q") == "last\n"
        for topic in ("risky", "later"):
            self.api.delete("kafkatopics", topic)
        self.api.wait_settled()
        aged_checker.check(self.aged, "after the start")

    def add_sidecar(self):
        before = {name: pod["metadata"]["uid"] for name, pod in self.brokers().items()}
        watch = PodWatch(self.api.address)
        self.api.patch("brokerpools", "demo", podTemplate={"sidecars": [{"name": "broker", "image": "agent"}]})
        assert "sidecars[broker]" in wait_reason(self.api, "brokerpools", "demo", "ConfigRefused")
        self.api.patch("brokerpools", "demo", podTemplate={"sidecars": [{"name": "agent", "image": "agent", "command": ["false"]}],
                                                           "initContainers": [{"name": "first", "image": "agent", "command": ["false"]}]})
        wait(lambda: [len(pod["spec"]["containers"]) for pod in self.brokers().values()] == [2] * 3, "all pods have the sidecar")
        self.api.wait_settled()
        assert sorted(watch.restarts(before)) == sorted(before)
        assert "ContainersSkipped" in {event["reason"] for event in self.api.items("events")}

    def ensemble_alone(self):
        self.api.create("CoordinatorEnsemble", "zoo", members=1)
        wait_reason(self.api, ENSEMBLES, "zoo", "Serving")
        shell = (self.api.programs / "zkCli.sh", "-server", self.api.status(ENSEMBLES, "zoo")["clientEndpoint"])
        output_of(*shell, "create", "/kept", "payload")
        self.api.patch(ENSEMBLES, "zoo", stopped=True)
        wait_reason(self.api, ENSEMBLES, "zoo", "ClusterStopped")
        assert not self.api.get("pods", "zoo-coordinator-1")
        self.api.patch(ENSEMBLES, "zoo", stopped=False)
        wait_reason(self.api, ENSEMBLES, "zoo", "Serving")
        assert "payload" in output_of(*shell, "get", "/kept")

    def connected_cluster(self):
        """It has no pod yet, and may need the coordinators before it gets one."""
        self.api.create("KafkaCluster", "guest", coordinator={"connect": "zoo-client.default.svc:2181"})
        wait(lambda: self.api.status(CLUSTERS, "guest").get("conditions"), "the operator has seen the cluster")
        self.api.patch(ENSEMBLES, "zoo", stopped=True)
        wait(lambda: "ClustersRunning" in str(self.api.status(ENSEMBLES, "zoo")), "the ensemble keeps running")


if __name__ == "__main__":
    with Installation(pathlib.Path(sys.argv[1], "millrace-operator"), sys.argv[2]) as installed:
        Stop(installed).run()
