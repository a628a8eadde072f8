#!/usr/bin/env python3
"""The console's page of the operator follows a rebalance and a roll of the quickstart's cluster, and the map shows the moves.

Usage: console_operator.py BIN_DIRECTORY [PICTURES_DIRECTORY]
"""
import contextlib
import pathlib
import sys

from harness.clients.console_browser import Browser
from harness.cluster_life import READY_SECONDS
from harness.kafka_servers import Checks
from harness.operator_cluster import run_steps
from harness.paths import ROOT
from harness.servers.console_process import Console
from harness.waiting import eventually

NODES = "section[aria-label=Nodes]"


def main(binaries, pictures=None):
    binaries = pathlib.Path(binaries)
    checks = Checks("console_operator")

    def steps(operator, cluster):
        def open_page():
            eventually(lambda: cluster.ready("ktp", "demo") and cluster.ready("kcl", "demo"), READY_SECONDS, 0.1, what="all is ready")
            api = (operator.directory / "api-server.url").read_text().strip()
            words = ["--bootstrap-server", cluster.bootstrap(), "--kubernetes-cluster", "default/demo", "--kubernetes-api", api]
            page.load(stack.enter_context(Console(binaries, *words, "--allow-changes")).address)
            page.click("Operator")
            page.shows("KafkaCluster default/demo", "CoordinatorEnsemble zoo", "Ready", "No roll is under way")
            checks.equal("all nodes are listed", [row[2] for row in page.rows(NODES)], ["Running"] * 6)
            page.review(checks, "operator", pictures)
            page.go("#/topics/demo/delete")
            page.shows("The KafkaTopic default/demo manages this topic")
            page.go("#/operator")

        def rebalance():
            cluster.kcat("-P", "-t", "demo", "-Xsticky.partitioning.linger.ms=0", text_in=("x" * 999 + "\n") * 30_000)
            cluster.patch("kcl", "demo", {"spec": {"balancing": {"onScaleUp": False}}})
            cluster.patch("bpl", "brokers", {"spec": {"replicas": 4}})
            page.wait("a fourth broker runs", lambda: [row[2] for row in page.rows(NODES)] == ["Running"] * 7)
            spec = {"clusterRef": {"name": "demo"}, "mode": "AddBrokers", "brokers": [3], "throttleBytesPerSecond": 100_000,
                    "reason": "the <u>sale begins"}
            cluster.apply({"kind": "Rebalance", "metadata": {"name": "fill"}, "spec": spec})
            page.click("fill")
            page.shows("Proposed", "demo-", spec["reason"], "Measured")
            proposal = cluster.get("rebalance", "fill")["status"]["proposal"]
            planned, filled = proposal["moves"], proposal["brokersAfter"][3]
            checks.equal("the new broker, before and after", page.rows("#planned-brokers")[3][:3],
                         ["Broker 3", f"0 → {filled['leaders']}", f"0 → {filled['replicas']}"])
            checks.equal("the plan is shown", [row[0] for row in page.rows("[data-route=rebalance]")],
                         [f"Broker {number}" for number in range(4)] + [f"{move['topic']}-{move['partition']}" for move in planned])
            cluster.patch("rebalance", "fill", {"spec": {"approvedRevision": 1}})
            page.shows("Executing", f"of {len(planned)} moves")
            page.review(checks, "rebalance", pictures)
            page.go("#/brokers?whole=1")
            page.shows("demo-", selector="[data-route=hot-partitions]")
            page.review(checks, "load", pictures)
            page.go("#/topics/demo?map.problems=1")
            page.shows("Moving in", "oving out", selector="table")
            page.review(checks, "moves", pictures)
            cluster.patch("rebalance", "fill", {"spec": {"throttleBytesPerSecond": 1_000_000_000}})
            page.shows("none is moving")

        def roll():
            page.go("#/operator")
            cluster.patch("kcl", "demo", {"spec": {"rollout": {"strategy": "Supervised"}, "config": {"log.retention.hours": "100"}}})
            page.shows("3 of 4 nodes")
            page.wait("the page says what the roll waits for",
                      lambda: cluster.get("kcl", "demo")["status"]["rollout"]["waitingFor"] in page.text(".facts"))
            page.wait("one node is left", lambda: sorted(row[2] for row in page.rows(NODES)) == ["Outdated"] + ["Running"] * 6)
            page.review(checks, "roll", pictures)

        return [("the page", open_page), ("a rebalance", rebalance), ("a roll", roll)]

    with contextlib.ExitStack() as stack:
        page = stack.enter_context(Browser())
        run_steps(binaries / "millrace-operator", ["--apply", ROOT / "examples/quickstart.yaml"], steps)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
