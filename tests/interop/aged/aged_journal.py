#!/usr/bin/env python3
"""docs/operations/recover.md on an aged cluster.

Usage: aged_journal.py BIN [PROCEDURE…].
"""
import shutil
import subprocess
import sys

from harness.faults.journals import has_journal, replay_faults
from harness.scenarios.aged_checker import check
from harness.scenarios.aged_cluster import BALANCES
from harness.servers.aged_processes import aged_processes, run_procedures


def kill(aged, *numbers):
    aged.traffic()
    for number in numbers:
        aged.nodes.brokers[number].kill()
        assert has_journal(aged.nodes.brokers[number].data)


def recover(nodes, number):
    data = nodes.brokers[number].data
    nodes.expect(0, "recover", "--dry-run", data)
    assert has_journal(data), "the dry run has removed the journal"
    nodes.expect(0, "recover", data)
    assert not has_journal(data)


def all_killed(binaries):
    """One broker replays its journal itself, one gets millrace recover, and one starts on a copy of its whole log directory."""
    with aged_processes(binaries) as aged:
        nodes = aged.nodes
        aged.roll()  # stores the log start offsets, which a crash of all replicas would otherwise set back
        kill(aged, 0, 1, 2)
        recover(nodes, 1)
        nodes.expect(0, "verify", nodes.brokers[1].data)
        original = nodes.brokers[2].data.rename(nodes.folder / "original")
        subprocess.run(["cp", "-a", original, nodes.brokers[2].data], check=True)
        nodes.start()
        check(aged, "after the replays")
        faults = [line for broker in nodes.brokers for line in replay_faults(broker)]
        assert not faults, faults
        aged.lean_on(1)
        check(aged, "the recovered replicas lead and have been compacted")


def missing_journal(binaries):
    with aged_processes(binaries) as aged:
        nodes = aged.nodes
        kill(aged, 0)
        shutil.rmtree(next(nodes.brokers[0].data.glob("millrace.journal.*")))
        nodes.expect(1, "recover", nodes.brokers[0].data)
        aged.traffic(brokers=[1, 2])
        nodes.start(0)
        aged.lean_on(0)
        check(aged, "the suspect replicas lead and have been compacted")


def replaced_partitions(binaries):
    """Before the replay, partitions are replaced with those of another broker, which has compacted them differently."""
    with aged_processes(binaries) as aged:
        nodes = aged.nodes
        source, other, killed = aged.ledger.replicas(BALANCES)
        kill(aged, killed)
        aged.traffic(brokers=[source, other])
        nodes.stop(source)
        for place in aged.ledger.places("balances", "profiles", "transfers"):
            shutil.rmtree(nodes.brokers[killed].data / place)
            shutil.copytree(nodes.brokers[source].data / place, nodes.brokers[killed].data / place)
        nodes.start()
        aged.lean_on(killed)
        check(aged, "the copied replicas lead and have been compacted")


def removed_partitions(binaries):
    """The advice for a full disk: before the replay, whole replicas that are in sync elsewhere are removed."""
    with aged_processes(binaries) as aged:
        nodes = aged.nodes
        kill(aged, 0)
        aged.traffic(brokers=[1, 2])
        for place in aged.ledger.places("balances", "profiles", "transfers"):
            shutil.rmtree(nodes.brokers[0].data / place)
        nodes.start(0)
        aged.lean_on(0)
        check(aged, "the replicas have come back, lead and have been compacted")


if __name__ == "__main__":
    sys.exit(run_procedures("aged_journal", [all_killed, missing_journal, replaced_partitions, removed_partitions], sys.argv[1],
                            sys.argv[2:]))
