#!/usr/bin/env python3
"""docs/operations/backup.md on an aged cluster, with traffic and restarts between the backup and its restore.

Usage: aged_restore.py BIN [PROCEDURE…].
"""
import copy
import shutil
import sys
import urllib.request

from harness.clients.aged_router import PATIENCE_SECONDS
from harness.scenarios.aged_checker import check
from harness.scenarios.aged_cluster import SMALL_SEGMENTS
from harness.servers.aged_processes import aged_processes, run_procedures
from harness.waiting import eventually

HOUR = "3600000"
RAISED = "history-with-raised-retention"


class Backup:
    """A snapshot from the AdminServer, which is restored through it."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.data = nodes.folder / "coordinator/data/version-2"
        self.take()

    def admin(self, command, body=None):
        request = urllib.request.Request(f"http://127.0.0.1:{self.nodes.admin_port}/commands/{command}", body,
                                         {"Authorization": "digest admin:secret"})
        with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as answer:
            return answer.read(), answer.headers

    def take(self):
        self.snapshot, self.headers = self.admin("snapshot")

    def restore(self):
        self.admin("restore", self.snapshot)


class SnapshotFile(Backup):
    """The section "If the ensemble cannot start"."""

    def restore(self):
        self.nodes.zookeeper.stop()
        shutil.rmtree(self.data)
        self.fill()
        self.nodes.zookeeper.start()

    def fill(self):
        self.data.mkdir()
        (self.data / f"snapshot.{self.headers['last_zxid'].removeprefix('0x')}").write_bytes(self.snapshot)


class CopiedDirectory(SnapshotFile):
    """As a snapshot of the volume, of which no server is told."""

    def take(self):
        self.copy = self.nodes.folder / "copy/version-2"
        self.nodes.zookeeper.kill()
        shutil.copytree(self.data, self.copy)
        self.nodes.zookeeper.start()
        self.nodes.expect(0, "verify", self.copy)

    def fill(self):
        shutil.copytree(self.copy, self.data)


def end_hold(nodes):
    assert None not in nodes.holds(), f"not all brokers hold retention: {nodes.holds()}"
    nodes.must("kafka-configs.sh", "--alter", "--entity-type", "brokers", "--entity-default", "--delete-config", "millrace.retention.hold")
    eventually(lambda: nodes.holds() == [None] * 3, PATIENCE_SECONDS, 0.1, what="the hold ends")


def restore(backup):
    backup.nodes.stop()
    backup.restore()
    backup.nodes.start()


def live_and_restore(binaries, kind):
    """The backup has a retention that would delete the records of one topic, and is restored twice."""
    with aged_processes(binaries) as aged:
        nodes = aged.nodes
        aged.create(RAISED, [aged.rotated(0)], {**SMALL_SEGMENTS, "retention.ms": HOUR})
        aged.settle()
        backup = kind(nodes)
        for restores in (1, 2):
            aged.configure_topic(RAISED, {"retention.ms": "-1"})
            aged.traffic()
            aged.roll()
            aged.traffic()
            restore(backup)
            aged.ledger.topics[RAISED]["settings"]["retention.ms"] = HOUR
            check(aged, f"after restore {restores}")
            eventually(lambda: all(hold and hold.get("retentionBytes") for hold in nodes.holds()), PATIENCE_SECONDS, 0.1,
                       what="each broker says how many bytes retention would delete")
            aged.configure_topic(RAISED, {"retention.ms": "-1"})
            end_hold(nodes)
        aged.compact()
        aged.roll()
        check(aged, "after the hold, a compaction and a rolling restart")
        assert nodes.holds() == [None] * 3, "a restart was taken for a restore"


def command(binaries):
    live_and_restore(binaries, Backup)


def snapshot_file(binaries):
    live_and_restore(binaries, SnapshotFile)


def copied_directory(binaries):
    live_and_restore(binaries, CopiedDirectory)


def copy_stray(nodes, place, source, targets):
    """Replaces the replicas with the log that a broker has set aside."""
    stray = max(nodes.brokers[source].data.glob(f"{place}.*-stray"), key=lambda path: sum(f.stat().st_size for f in path.glob("*.log")))
    for target in targets:
        directory = nodes.brokers[target].data / place
        shutil.rmtree(directory, ignore_errors=True)
        shutil.copytree(stray, directory)


def changed_topics(binaries):
    """The rows of the table of changes since the backup."""
    with aged_processes(binaries) as aged:
        nodes, topics = aged.nodes, aged.ledger.topics
        alone = {"min.insync.replicas": "1"}
        for name in ("emigrated", "extended", "deleted"):
            aged.create(name, [[0]], alone)
        aged.traffic()
        backup, before = Backup(nodes), copy.deepcopy(topics)

        aged.move("moved-0")
        aged.move("emigrated-0")
        aged.recreate()
        aged.create("created", [aged.rotated(1)], SMALL_SEGMENTS)
        extend = "kafka-topics.sh", "--alter", "--topic", "extended", "--partitions", "2", "--replica-assignment", "0,1"
        nodes.must(*extend)
        topics["extended"]["replicas"].append([1])
        aged.ledger.records["extended-1"] = []
        nodes.must("kafka-topics.sh", "--delete", "--topic", "deleted")
        del topics["deleted"]
        aged.traffic()
        aged.roll()
        aged.traffic()
        restore(backup)

        after = copy.deepcopy(topics)
        topics.update(before)
        del topics["created"]
        aged.settle()
        nodes.stop()
        copy_stray(nodes, "emigrated-0", after["emigrated"]["replicas"][0][0], [0])
        copy_stray(nodes, "recreated-0", 0, nodes.all)
        for broker in nodes.brokers:
            for place in ("recreated-0", "created-0"):
                (broker.data / place / "partition.metadata").unlink()
        nodes.start()
        aged.create("created", after["created"]["replicas"], SMALL_SEGMENTS, keeps_records=True)
        nodes.must(*extend)
        topics["extended"] = after["extended"]
        nodes.must("kafka-topics.sh", "--delete", "--topic", "deleted")
        del topics["deleted"]
        check(aged, "after the steps for each change")
        end_hold(nodes)
        aged.compact()
        aged.roll()
        check(aged, "after the hold, a compaction and a rolling restart")


def stale_leader(binaries):
    """A broker that the ISRs of the backup have falls behind afterwards. It starts first after the restore, and must not lead."""
    with aged_processes(binaries) as aged:
        nodes = aged.nodes
        aged.prefer(0)
        backup = Backup(nodes)
        nodes.stop(0)
        aged.traffic(brokers=[1, 2])
        nodes.stop()
        backup.restore()
        nodes.start(0)
        eventually(lambda: nodes.controller() == 0, PATIENCE_SECONDS, what="it is the controller")
        nodes.start()
        check(aged, "the broker that was behind has started first")
        end_hold(nodes)


if __name__ == "__main__":
    sys.exit(run_procedures("aged_restore", [command, snapshot_file, copied_directory, changed_topics, stale_leader], sys.argv[1],
                            sys.argv[2:]))
