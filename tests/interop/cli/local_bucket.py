#!/usr/bin/env python3
"""`millrace dev` and `millrace up` tier a topic into their own directory, also after that directory has moved.

Usage: local_bucket.py BIN_DIRECTORY. Exit 77 (skipped) where no network of its own can be had.
"""
import contextlib
import itertools
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from harness import bare_machine
from harness.cli_runs import BIN, PATIENCE, run
from harness.waiting import eventually

QUICK = {"remote.log.manager.task.interval.ms": "100"}
NO_BACKUP = {"millrace.backup.enable": "false"}
LINES = "".join(f"record {number}\n" for number in range(100))


class LocalBucket(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="local-bucket-")))

    @contextlib.contextmanager
    def running(self, *words):
        with subprocess.Popen([BIN / "millrace", *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            try:
                shown = "".join(itertools.takewhile(lambda line: "Ctrl-C" not in line, process.stdout))
                self.assertIn("localhost:9092", shown)
                yield
            finally:
                process.terminate()
                process.communicate(timeout=PATIENCE)

    def dev(self, directory, settings):
        return self.running("dev", "--dir", directory, *(f"--override={key}={value}" for key, value in settings.items()))

    def up(self, directory, settings):
        specs = {"CoordinatorEnsemble": {"members": 1}, "KafkaCluster": {"ensembleRef": {"name": "demo"}, "config": settings},
                 "BrokerPool": {"clusterRef": {"name": "demo"}, "replicas": 2}}
        things = ({"apiVersion": "millrace.dev/v1alpha1", "kind": kind, "metadata": {"name": "demo"}, "spec": spec}
                  for kind, spec in specs.items())
        (self.folder / "cluster.yaml").write_text("".join(f"---\n{json.dumps(thing)}\n" for thing in things))
        return self.running("up", "--dir", directory, self.folder / "cluster.yaml")

    def tool(self, name, *words, **options):
        done = run(name, "--bootstrap-server", "localhost:9092", *words, **options)
        self.assertEqual(done.returncode, 0, done)
        return done.stdout

    def tier(self, replicas):
        """Ends when the records of a new topic have left the disk of its leader."""
        self.tool("kafka-topics.sh", "--create", "--topic", "old", "--replication-factor", str(replicas),
                  "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1")
        self.tool("kafka-console-producer.sh", "--topic", "old", stdin=LINES)
        eventually(lambda: self.tool("kafka-get-offsets.sh", "--topic", "old", "--time", "earliest-local") == "old:0:100\n",
                   PATIENCE, 0.1, what="the records are only in the bucket")

    def check_default(self, start, bucket, replicas):
        first, second = self.folder / "first", self.folder / "second"
        with start(first, {**QUICK, **(NO_BACKUP if start == self.dev else {})}):
            self.tool("kafka-console-producer.sh", "--topic", "plain", stdin=LINES)
            self.assertEqual(re.findall(r"tier.version.*FinalizedVersionLevel: (\d)", self.tool("kafka-features.sh", "describe")), ["0"])
        # This fails unless it is empty. An earlier release has left no such directory.
        (first / bucket).rmdir()
        with start(first, QUICK):
            self.tier(replicas)
        self.assertEqual((first / bucket).stat().st_mode & 0o077, 0)
        first.rename(second)
        with start(second, QUICK):
            read = self.tool("kafka-console-consumer.sh", "--topic", "old", "--partition", "0", "--offset", "earliest",
                             "--max-messages", "100")
            self.assertEqual(read, LINES)
        self.assertFalse(first.exists())
        return second

    def check_own(self, start, bucket):
        own = self.folder / "own"
        own.mkdir()
        with start(self.folder / "data", {**QUICK, "remote.log.storage.system.enable": "true", "millrace.bucket.url": f"file://{own}"}):
            self.tier(1)
        self.assertTrue(any(own.iterdir()))
        self.assertFalse(any((self.folder / "data" / bucket).iterdir()))

    def test_dev(self):
        directory = self.check_default(self.dev, "bucket-data", 1)
        with self.running("dev", "--fresh", "--dir", directory, "--override", "millrace.backup.enable=false"):
            self.assertFalse(any((directory / "bucket-data").iterdir()))

    def test_up(self):
        self.check_default(self.up, "bucket", 2)

    def test_dev_with_a_bucket_of_the_user(self):
        self.check_own(self.dev, "bucket-data")

    def test_up_with_a_bucket_of_the_user(self):
        self.check_own(self.up, "bucket")


if __name__ == "__main__":
    bare_machine.own_network()
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
