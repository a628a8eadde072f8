#!/usr/bin/env python3
"""Stored data was moved to another disk and linked, and that disk is not mounted at the next start. The server must name the link and
exit, `millrace verify` must name it too, and all data must be there when the disk is back. A segment that is gone for good is reported.

Usage: broken_links.py BIN_DIRECTORY
"""
import contextlib
import subprocess
import sys
import unittest

from harness.cli_runs import BIN, PATIENCE, run
from harness.kafka_servers import pair

RECORDS = "".join(f"{number}\n" for number in range(10))


class BrokenLinks(unittest.TestCase):
    def setUp(self):
        servers = pair(BIN / "millrace-coordinator", BIN / "millrace-broker", "links", ["log.segment.bytes=200"])
        self.folder, self.coordinator, self.broker = self.enterContext(servers)
        self.tool("kafka-topics.sh", "--create")
        self.tool("kafka-console-producer.sh", "--sync", stdin=RECORDS)
        self.broker.stop()

    def tool(self, name, *words, **options):
        done = run(name, "--bootstrap-server", self.broker.address, "--topic", "t", *words, **options)
        self.assertEqual(done.returncode, 0, done)
        return done.stdout

    def check_refusal(self, server, path):
        """Leaves a working link in the place of the path."""
        target, hidden = self.folder / path.name, self.folder / "unmounted"
        path.rename(hidden)
        path.symlink_to(target)
        complaint = f"{path} is a symbolic link whose target is missing"
        server.spawn()
        with contextlib.suppress(subprocess.TimeoutExpired):
            server.process.wait(PATIENCE)
        self.assertNotIn(server.process.poll(), (None, 0), server.log_text())
        self.assertIn(complaint, server.log_text())
        verified = run("millrace", "verify", server.folder / "data")
        self.assertNotEqual(verified.returncode, 0)
        self.assertIn(complaint, verified.stdout + verified.stderr)
        hidden.rename(target)

    def consume(self, count):
        return self.tool("kafka-console-consumer.sh", "--partition", "0", "--offset", "0", "--max-messages", str(count))

    def check_records(self):
        self.broker.start()
        self.assertEqual(self.consume(10), RECORDS)

    def test_the_directory_of_a_partition(self):
        self.check_refusal(self.broker, self.broker.data / "t-0")
        self.check_records()

    def test_each_segment(self):
        segments = sorted(self.broker.data.glob("t-0/*.log"))
        self.assertGreater(len(segments), 2)
        for segment in segments:
            self.check_refusal(self.broker, segment)
        self.check_records()

    def test_a_gap_is_reported_when_the_files_of_a_segment_are_removed(self):
        warning = "has no segment with the offsets"
        self.check_records()
        self.broker.stop()
        self.assertNotIn(warning, self.broker.log_text(1 << 20))
        first, end = sorted(int(path.stem) for path in self.broker.data.glob("t-0/*.log"))[1:3]
        for path in self.broker.data.glob(f"t-0/{first:020}.*"):
            path.unlink()
        self.broker.start()
        self.assertEqual(self.consume(first + 1).split()[-1], str(end))
        self.assertIn(f"{warning} {first} to {end - 1},", self.broker.log_text(1 << 20))

    def test_a_transaction_log(self):
        self.coordinator.kill()
        self.check_refusal(self.coordinator, self.coordinator.folder / "data/version-2/log.1")
        self.coordinator.start()
        self.check_records()

    def test_a_purge_passes_over_a_snapshot(self):
        (self.coordinator.folder / "data/version-2/snapshot.1").symlink_to("nowhere")
        purged = run("zkCleanup.sh", self.coordinator.folder / "data", "-n", "3")
        self.assertEqual(purged.returncode, 0, purged)
        self.assertTrue((self.coordinator.folder / "data/version-2/snapshot.0").exists())

    def test_links_with_other_names_are_ignored(self):
        self.coordinator.stop()
        for directory in self.broker.data, self.broker.data / "t-0", self.coordinator.folder / "data/version-2":
            (directory / "backup").symlink_to("nowhere")
        self.coordinator.start()
        self.check_records()


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
