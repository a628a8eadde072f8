#!/usr/bin/env python3
"""Segments of one replica are removed or unreadable. The broker stays up and repairs them, and only a command gives records up.

Usage: broker_lost_files.py BIN_DIRECTORY [TEST...]
"""
import os
import shutil
import subprocess
import sys
import unittest
import unittest.mock

from harness.cli_runs import BIN, run
from harness.kafka_servers import require
from harness.servers.plain_cluster import assigned_topic, call, partitions_of, plain_cluster
from harness.waiting import eventually

SETTINGS = ["log.segment.bytes=4000", "auto.leader.rebalance.enable=false", "zookeeper.session.timeout.ms=4000"]
VALUES = [str(number).ljust(900, "x") for number in range(18)]
READS = "pread64,preadv,preadv2,sendfile"


class LostFiles(unittest.TestCase):
    def begin(self, replicas=(1, 0)):
        _, (self.intact, self.harmed) = self.enterContext(plain_cluster(BIN, 2, SETTINGS))
        self.intact.start()
        self.harmed.start()
        self.replicas = sorted(replicas)
        call(self.intact, "CreateTopics", 4, topics=[assigned_topic("t", list(replicas))], timeout_ms=15000)
        self.write(VALUES)
        self.harmed.stop()
        self.segments = sorted(self.harmed.data.glob("t-0/*.log"))

    def kcat(self, *words, lines=None):
        return subprocess.run(["kcat", "-b", self.intact.address, "-t", "t", "-p", "0", *words], input=lines, text=True,
                              capture_output=True, timeout=60, check=False)

    def write(self, values):
        self.assertEqual(self.kcat("-P", "-k", "key", "-X", "batch.num.messages=1", lines="\n".join(values)).returncode, 0)

    def read(self):
        return self.kcat("-C", "-e", "-q").stdout.split()

    def restart(self):
        self.harmed.start()
        eventually(lambda: sorted(partitions_of(self.intact, "t")[0]["isr_nodes"]) == self.replicas, what="all are in sync")

    def lead(self):
        def is_elected():
            run("kafka-leader-election.sh", "--bootstrap-server", self.intact.address, "--election-type", "preferred",
                "--all-topic-partitions")
            return partitions_of(self.intact, "t")[0]["leader_id"] == self.harmed.id
        eventually(is_elected, what="the harmed replica leads")

    def check_repairs(self, count, values):
        eventually(lambda: self.harmed.log_text(1 << 20).count("is repaired with") >= count, what="the repairs")
        self.lead()
        self.assertEqual(self.read(), values)
        self.assertEqual(self.harmed.stop(), 0)
        verified = run("millrace", "verify", self.harmed.data)
        self.assertEqual(verified.returncode, 0, verified.stdout)

    def test_the_oldest_segments(self):
        self.begin()
        for path in self.segments[:2]:
            path.unlink()
        self.restart()
        self.check_repairs(2, VALUES)

    def test_a_segment_in_the_middle_with_its_indexes(self):
        self.begin()
        for path in self.harmed.data.glob(f"t-0/{self.segments[1].stem}.*"):
            path.unlink()
        self.restart()
        self.check_repairs(1, VALUES)

    def test_a_segment_in_the_middle_without_a_list(self):
        """Apache Kafka keeps none."""
        self.begin()
        for path in [*self.harmed.data.glob(f"t-0/{self.segments[1].stem}.*"), self.harmed.data / "t-0/millrace-segments"]:
            path.unlink()
        self.restart()
        self.check_repairs(1, VALUES)

    @unittest.skipUnless(os.access("/dev/shm", os.W_OK) and shutil.disk_usage("/dev/shm").free > 1 << 30, "/dev/shm is too small")
    def test_a_clean_stop_is_later_than_the_last_change(self):
        """Otherwise the next start could not skip its search for lost files. The syncs take no time in memory."""
        self.enterContext(unittest.mock.patch("tempfile.tempdir", "/dev/shm"))
        self.begin([1])
        for _ in range(5):
            self.restart()
            self.write(["later"])
            self.harmed.stop()
            folder, marker = ((self.harmed.data / name).stat().st_mtime_ns // 10**6 for name in ("t-0", ".kafka_cleanshutdown"))
            self.assertLess(folder, marker)

    def test_all_old_files(self):
        self.begin()
        for path in (self.harmed.data / "t-0").iterdir():
            if not path.stem.isdigit() or path.stem < self.segments[2].stem:
                path.unlink()
        self.restart()
        self.check_repairs(1, VALUES)

    def test_the_active_segment_of_a_running_broker(self):
        self.begin()
        self.restart()
        self.segments[-1].unlink()
        self.write(["later"])
        self.check_repairs(1, [*VALUES, "later"])

    def test_an_open_segment_without_another_replica(self):
        self.begin([1])
        self.restart()
        self.write(["opened"])
        self.segments[-1].unlink()
        self.write(["removed"])
        eventually(self.segments[-1].exists, 5, what="the file is written again")
        shutil.copy(self.segments[-1], self.harmed.folder / "copy").replace(self.segments[-1])
        self.write(["replaced"])
        self.harmed.stop()
        self.restart()
        self.check_repairs(0, [*VALUES, "opened", "removed", "replaced"])

    def test_a_reassignment_before_the_repair(self):
        """The repair cannot end, because the other replica lacks one of the segments too."""
        self.begin()
        self.intact.stop()
        for broker in (self.intact, self.harmed):
            (broker.data / "t-0" / self.segments[1].name).unlink()
        self.intact.start()
        self.restart()
        eventually(lambda: "cannot be repaired" in self.harmed.log_text(1 << 20), what="the repair has been tried")
        call(self.intact, "AlterPartitionReassignments", 0, timeout_ms=15000,
             topics=[{"name": "t", "partitions": [{"partition_index": 0, "replicas": [self.harmed.id]}]}])
        eventually(lambda: not (self.intact.data / "t-0").exists(), what="the replica is removed")
        self.assertEqual(len(list(self.intact.data.glob("t-0.*-stray/*.log"))), len(self.segments) - 1)

    def test_a_lower_replication_factor_with_damage_that_nobody_has_read(self):
        self.begin()
        self.segments[1].write_bytes(self.segments[1].read_bytes().replace(b"xxxx", b"xyxx", 1))
        self.restart()
        call(self.intact, "AlterPartitionReassignments", 0, timeout_ms=15000,
             topics=[{"name": "t", "partitions": [{"partition_index": 0, "replicas": [self.harmed.id]}]}])
        eventually(lambda: not (self.intact.data / "t-0").exists(), what="the replica is removed")
        self.check_repairs(1, VALUES)

    def test_the_directory_of_a_running_broker(self):
        self.begin()
        self.restart()
        shutil.rmtree(self.harmed.data / "t-0")
        self.write(["later"])
        self.check_repairs(len(self.segments), [*VALUES, "later"])

    def test_damage_that_keeps_the_other_replica_out_of_sync(self):
        """It has the first lost segment, and cannot get past the second one."""
        self.begin()
        self.restart()
        self.intact.stop()
        other, self.intact = self.intact, self.harmed
        self.write(VALUES)
        self.harmed.stop()
        self.segments[1].unlink()
        self.segments[-1].unlink()
        self.harmed.start()
        other.start()
        eventually(self.segments[1].exists, 30, what="the repair")

    def test_an_unreadable_segment(self):
        """Through a link, so that the new file of the same name is readable."""
        self.begin()
        bad = self.segments[1].rename(self.harmed.folder / "bad")
        self.segments[1].symlink_to(bad)
        self.harmed.command[:0] = ["strace", "-D", "-f", "-qq", "--seccomp-bpf", "-o", os.devnull, "-P", bad, "-e", f"trace={READS}",
                                   "-e", f"inject={READS}:error=EIO"]
        self.restart()
        self.lead()
        self.read()
        self.check_repairs(1, VALUES)
        self.assertEqual([path.resolve() for path in self.harmed.data.glob("t-0/*.replaced-*")], [bad])

    def test_giving_up(self):
        self.begin([1])
        lost = self.segments[0]
        lost.unlink()
        self.assertIn(f"DAMAGE: {lost}: the segment is missing", run("millrace", "verify", self.harmed.data).stdout)
        self.restart()
        self.assertEqual(self.read(), [])
        self.assertIn("millrace recover --give-up", self.harmed.log_text(1 << 20))
        self.assertIn("Stop it first", run("millrace", "recover", "--give-up", lost).stderr)
        self.harmed.stop()
        self.assertIn("gave up the offsets 0 to 3", run("millrace", "recover", "--give-up", lost).stdout)
        self.restart()
        self.check_repairs(0, VALUES[4:])


if __name__ == "__main__":
    require("kcat", "strace")
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
