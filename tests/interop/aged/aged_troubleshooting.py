#!/usr/bin/env python3
"""The remedies of docs/operations/troubleshooting.md on an aged cluster.

Usage: aged_troubleshooting.py BIN [PROCEDURE…].
"""
import contextlib
import json
import shutil
import sys

from kazoo.client import KazooClient

from harness.clients.aged_router import PATIENCE_SECONDS
from harness.ensemble import Ensemble
from harness.scenarios.aged_checker import check
from harness.servers.aged_processes import aged_processes, run_procedures
from harness.waiting import eventually


def await_log(nodes, words):
    eventually(lambda: any(words in nodes.log_of(broker) for broker in nodes.all), PATIENCE_SECONDS, 0.1, what=f"a broker logs '{words}'")


@contextlib.contextmanager
def tree_of(nodes):
    client = KazooClient(nodes.zookeeper.address)
    client.start(PATIENCE_SECONDS)
    try:
        yield client
    finally:
        client.stop()


def replicas_down(binaries):
    """A partition is offline because its in-sync replica is down. The replica that has fallen behind starts first."""
    with aged_processes(binaries) as aged:
        nodes, (behind, last) = aged.nodes, aged.ledger.replicas("moved-0")
        nodes.stop(behind)
        aged.traffic(brokers=nodes.all - {behind})
        nodes.brokers[last].kill()
        nodes.start(behind)
        eventually(lambda: "moved" in nodes.topics("--describe", "--unavailable-partitions").stdout, PATIENCE_SECONDS, 0.2,
                   what="the partition is listed as unavailable")
        nodes.start(last)
        check(aged, "the in-sync replica has returned")


def replace_controller(tree):
    tree.delete("/controller")
    eventually(lambda: tree.exists("/controller"), what="the next controller")


def another_topic_id(binaries):
    """A topic has got a new id, as after an old tool has rewritten its znode."""
    with aged_processes(binaries) as aged, tree_of(aged.nodes) as tree:
        path = "/brokers/topics/transfers"
        original = tree.get(path)[0]
        tree.set(path, json.dumps(json.loads(original) | {"topic_id": "AQIDBAUGBwgJCgsMDQ4PEA"}).encode())
        replace_controller(tree)
        await_log(aged.nodes, "holds topic id")
        tree.set(path, original)
        replace_controller(tree)
        check(aged, "the znode has its topic id again")
        aged.roll()
        check(aged, "after a rolling restart")


def unreadable_state(binaries):
    """The state znode of a partition is corrected from a copy."""
    with aged_processes(binaries) as aged, tree_of(aged.nodes) as tree:
        nodes, path = aged.nodes, "/brokers/topics/transfers/partitions/1/state"
        original = tree.get(path)[0]
        tree.set(path, b"{")
        replace_controller(tree)
        await_log(nodes, "the partition is skipped")
        tree.set(path, original)
        controller = json.loads(tree.get("/controller")[0])["brokerid"]
        nodes.stop(controller)
        nodes.start(controller)
        check(aged, "the znode is corrected")


def no_quorum(binaries):
    """The brokers keep serving while the ensemble has no leader. Afterwards one member is emptied."""
    with Ensemble(["ours"] * 3, binaries / "millrace-coordinator") as ensemble, aged_processes(binaries, zookeeper=ensemble) as aged:
        for member in ensemble.members[:2]:
            member.kill()
        eventually(lambda: not ensemble.members[2].serves(), PATIENCE_SECONDS, what="the last member stops serving")
        for place in aged.ledger.places("events", "profiles"):
            aged.producer.send(place, ["without-quorum"])
        ensemble.start()
        check(aged, "the ensemble has a leader again")
        emptied = ensemble.members[2]
        emptied.stop()
        shutil.rmtree(emptied.data / "version-2")
        ensemble.start()
        aged.roll()
        check(aged, "a member has a new disk")
        assert aged.nodes.holds() == [None] * 3, "the brokers have taken this for a restore"


if __name__ == "__main__":
    sys.exit(run_procedures("aged_troubleshooting", [replicas_down, another_topic_id, unreadable_state, no_quorum], sys.argv[1],
                            sys.argv[2:]))
