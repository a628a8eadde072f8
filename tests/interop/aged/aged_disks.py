#!/usr/bin/env python3
"""docs/operations/disks.md on an aged cluster.

Usage: aged_disks.py BIN [PROCEDURE…]. The procedure `full` exits with status 77 (skipped) if this user cannot mount a file system.
"""
import json
import shutil
import sys

from harness import failing_disks
from harness.clients.aged_router import PATIENCE_SECONDS
from harness.scenarios.aged_checker import check
from harness.scenarios.aged_cluster import BALANCES
from harness.scenarios.aged_ledger import split
from harness.servers.aged_processes import aged_processes, run_procedures
from harness.waiting import eventually


def others(aged, broker):
    return [other for other in aged.ledger.brokers if other != broker]


def replace(aged, broker, directory):
    """The section "Replace a disk"."""
    aged.nodes.stop(broker)
    eventually(lambda: not aged.nodes.must("kafka-topics.sh", "--describe", "--unavailable-partitions").strip(), PATIENCE_SECONDS, 0.2,
               what="no partition is unavailable")
    shutil.rmtree(directory)
    directory.mkdir()
    aged.traffic(brokers=others(aged, broker))
    aged.nodes.start(broker)
    eventually(aged.nodes.is_fully_replicated, PATIENCE_SECONDS, 0.2, what="no partition is under-replicated")
    aged.settle()


def replaced(binaries):
    """In the end, every replica is a copy of a copy."""
    with aged_processes(binaries) as aged:
        for broker in aged.nodes.brokers:
            replace(aged, broker.id, broker.data)
            check(aged, f"broker {broker.id} has a new disk", clients=False)
        aged.lean_on(2)
        check(aged, "all disks are new")


def lost(binaries):
    """The disk is lost with a kill, and the broker returns empty before its session has ended."""
    with aged_processes(binaries) as aged:
        aged.prefer(0)
        aged.traffic()
        aged.nodes.brokers[0].kill()
        shutil.rmtree(aged.nodes.brokers[0].data)
        aged.nodes.start(0)
        check(aged, "the leader of all partitions has returned empty")
        aged.lean_on(0)
        check(aged, "it leads again")


def second_disk(binaries):
    """Replicas move to a second disk, which is then replaced."""
    with aged_processes(binaries) as aged:
        nodes, broker = aged.nodes, aged.nodes.brokers[aged.ledger.replicas(BALANCES)[-1]]
        second, plan = broker.folder / "second", nodes.folder / "moves.json"
        nodes.stop(broker.id)
        broker.settings.append(f"log.dirs={broker.data},{second}")
        nodes.start(broker.id)
        aged.prefer(broker.id)
        moves = [dict(topic=topic["name"], partition=each["partition_index"], replicas=each["replica_nodes"],
                      log_dirs=[str(second) if replica == broker.id else "any" for replica in each["replica_nodes"]])
                 for topic in aged.router.until("the metadata is read", aged.router.metadata)["topics"] for each in topic["partitions"]
                 if broker.id in each["replica_nodes"]]
        plan.write_text(json.dumps(dict(version=1, partitions=moves)))
        reassign = "kafka-reassign-partitions.sh", "--reassignment-json-file", str(plan)
        nodes.must(*reassign, "--execute", "--replica-alter-log-dirs-throttle", "50000000")
        aged.traffic()
        eventually(lambda: nodes.must(*reassign, "--verify").count("completed successfully") == len(moves), PATIENCE_SECONDS, 0.2,
                   what="all moves are complete")
        assert {split(path.name) for path in second.glob("*-[0-9]")} == {(move["topic"], move["partition"]) for move in moves}
        aged.compact()
        check(aged, "the moved replicas lead and have been compacted")
        replace(aged, broker.id, second)
        aged.lean_on(broker.id)
        check(aged, "the second disk is new")


def fill(disk):
    with open(disk / "filler", "wb", buffering=0) as filler:
        while shutil.disk_usage(disk).free:
            filler.write(bytes(min(shutil.disk_usage(disk).free, 1 << 20)))


def full(binaries):
    """The only disk of the leader of all partitions fills up, and is enlarged."""
    if not failing_disks.make_mounts_private():
        failing_disks.skip("this user may have no mounts of its own")
    with aged_processes(binaries) as aged:
        nodes, broker = aged.nodes, aged.nodes.brokers[0]
        disk = broker.folder / "disk"
        disk.mkdir()
        failing_disks.run("mount", "-t", "tmpfs", "-o", "size=48m", "disk", disk)
        try:
            nodes.stop(0)
            broker.data = shutil.move(broker.data, disk / "data")
            nodes.start(0)
            aged.prefer(0)
            aged.traffic()
            fill(disk)
            aged.traffic(brokers=[1, 2])
            assert broker.process.poll() is None and "is full" in nodes.log_of(0)
            failing_disks.run("mount", "-o", "remount,size=200m", disk)
            aged.lean_on(0)
            check(aged, "the disk is enlarged")
        finally:
            broker.kill()
            failing_disks.run("umount", disk)


if __name__ == "__main__":
    sys.exit(run_procedures("aged_disks", [replaced, lost, second_disk, full], sys.argv[1], sys.argv[2:]))
