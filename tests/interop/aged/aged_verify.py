#!/usr/bin/env python3
"""docs/operations/verify.md on an aged cluster: intact files have no finding, and the advice for each finding loses nothing.

Usage: aged_verify.py BIN [PROCEDURE…].
"""
import shutil
import sys

from harness.scenarios.aged_checker import check
from harness.scenarios.aged_cluster import BALANCES
from harness.servers.aged_processes import aged_processes, flip, run_procedures


def intact(binaries):
    with aged_processes(binaries) as aged:
        nodes = aged.nodes
        for how in ("stop", "kill"):
            aged.traffic()
            for server in (*nodes.brokers, nodes.zookeeper):
                getattr(server, how)()
            nodes.expect(0, "verify", *(broker.data for broker in nodes.brokers), nodes.folder / "coordinator/data")
            nodes.zookeeper.start()
            nodes.start()
            check(aged, f"after a {how} of all servers")


def follow_advice(aged, what, find, advice, position=-1):
    """find(directory) returns the files to damage, on the broker whose replica of balances-0 has all markers and tombstones."""
    nodes, broker = aged.nodes, aged.ledger.replicas(BALANCES)[-1]
    data = nodes.brokers[broker].data
    nodes.stop(broker)
    files = [file for file in sorted(find(data)) if file.stat().st_size]
    assert files, f"there is no {what}"
    for file in files:
        flip(file, position)
    findings = nodes.expect(1, "verify", data)
    assert files[0].name in findings, findings
    for file in files:
        advice(file)
    nodes.expect(0, "verify", data)
    nodes.start(broker)
    aged.lean_on(broker)
    check(aged, f"after the advice for a damaged {what}")


def segment(binaries):
    with aged_processes(binaries) as aged:
        places = (BALANCES, "transfers-1", "__transaction_state-0", "__consumer_offsets-0", "__consumer_offsets-1", "jobs-0")
        follow_advice(aged, "segment", lambda data: [min((data / place).glob("*.log")) for place in places],
                      lambda file: shutil.move(file.parent, aged.nodes.folder), position=30)


def index(binaries):
    def delete_indexes(file):
        for suffix in (".index", ".timeindex", ".txnindex"):
            file.with_suffix(suffix).unlink(missing_ok=True)

    with aged_processes(binaries) as aged:
        follow_advice(aged, "transaction index", lambda data: data.glob("*/*.txnindex"), delete_indexes, position=0)


def small_files(binaries):
    with aged_processes(binaries) as aged:
        for pattern, position in (("*/*.snapshot", -1), ("*/leader-epoch-checkpoint", 0), ("*/partition.metadata", 0),
                                  ("recovery-point-offset-checkpoint", 0), ("replication-offset-checkpoint", 0),
                                  ("cleaner-offset-checkpoint", 0)):
            follow_advice(aged, pattern, lambda data, pattern=pattern: data.glob(pattern), lambda file: file.unlink(), position)


if __name__ == "__main__":
    sys.exit(run_procedures("aged_verify", [intact, segment, index, small_files], sys.argv[1], sys.argv[2:]))
