#!/usr/bin/env python3
"""A newcomer deletes a topic of `millrace dev` and gets it back, and makes the usual mistakes with `millrace backup`.

Usage: backup_newcomer.py BIN_DIRECTORY. Exit 77 (skipped) where no network of its own can be had.
"""
import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from harness import bare_machine
from harness.cli_runs import BIN, PATIENCE, run
from harness.waiting import eventually

SERVER = ("--bootstrap-server", "localhost:9092")
LINES = "tea\nmilk\nbread\n"


class Newcomer(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="backup-newcomer-")))

    @contextlib.contextmanager
    def dev(self, *options, **variables):
        with subprocess.Popen([BIN / "millrace", "dev", "--dir", self.folder, *options], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, env={**os.environ, **variables}) as process:
            try:
                self.assertIn("Ready", "".join(itertools.takewhile(lambda line: "Ctrl-C" not in line, process.stdout)))
                yield
            finally:
                process.terminate()
                process.communicate(timeout=PATIENCE)

    def tool(self, *words, status=0, stdin=""):
        done = run(*words, stdin=stdin)
        self.assertEqual(done.returncode, status, done)
        return done.stdout + (done.stderr if status else "")

    def backup(self, *words, **options):
        return self.tool("millrace", "backup", *words, **options)

    def test_a_deleted_topic_comes_back(self):
        order = ("restore", *SERVER, "--topic", "orders", "--as", "orders-again")
        bucket = ("--url", f"file://{self.folder}/bucket-data")
        with self.dev():
            self.tool("kafka-console-producer.sh", *SERVER, "--topic", "orders", stdin=LINES)
            self.tool("kafka-topics.sh", *SERVER, "--delete", "--topic", "orders")
            self.assertIn("Restored topic orders as orders-again", self.backup(*order))
            self.assertEqual(self.tool("kafka-console-consumer.sh", *SERVER, "--topic", "orders-again", "--from-beginning",
                                       "--max-messages", "3"), LINES)
            self.assertIn("a cut every 1.0 s, kept for 1 h 0 min", self.backup("status", *SERVER))
            self.assertIn("Restore 1 of topic orders as orders-again has ended before", self.backup(*order, status=1))
            self.assertIn("ordres", self.backup("restore", *SERVER, "--topic", "ordres", "--as", "other", status=1))
            self.backup("restore", *SERVER, "--topic", "orders", "--as", "no spaces", status=1)
            self.backup("restore", *SERVER, "--topic", "orders", "--as", "other", "--time", "2001-01-01 12:00 UTC", status=1)
            self.backup("restore", *SERVER, status=1)
            self.assertIn("--force", self.backup("purge", *SERVER, "--topic", "orders", status=1))
            self.assertIn("nothing was changed", self.backup("purge", *SERVER, "--topic", "orders", stdin="n\n", status=1))
            eventually(lambda: re.search(r"\norders .* deleted; last seen", self.backup("list", *SERVER)), PATIENCE, 0.1,
                       what="a cut lacks the topic")

        self.assertIn("no damage found", self.backup("verify", *bucket))
        self.backup("purge", *bucket, "--topic", "orders", stdin="y\r\n")
        self.assertRegex(self.backup("list", "--config", self.folder / "server.properties"), r"\norders .* purged")

    def test_an_earlier_directory_gets_a_lasting_secret_and_the_settings_of_the_user_win(self):
        secret = self.folder / "backup-key/secret"
        with self.dev(KAFKA_MILLRACE_BACKUP_ENABLE="false"):
            self.tool("kafka-console-producer.sh", *SERVER, "--topic", "old", stdin=LINES)
            self.assertIn("switched off", self.backup("status", *SERVER, status=1))
        shutil.rmtree(secret.parent)  # an earlier release has left none
        with self.dev("--override", "millrace.backup.interval.ms=100", KAFKA_MILLRACE_BACKUP_RETENTION_MS="60000"):
            shown = json.loads(self.backup("status", *SERVER, "--wait", "--json"))
            self.assertEqual((shown["interval_ms"], shown["retention_ms"], shown["is_working"]), (100, 60000, True))
            self.assertIn("no damage found", self.backup("verify", *SERVER, "--topic", "old"))
        first = secret.read_text()
        self.assertEqual(secret.parent.stat().st_mode & 0o077, 0)
        with self.dev():
            self.assertIn(f"millrace.backup.secret={first}\n", (self.folder / "server.properties").read_text())

    def test_a_wrong_command_line_is_refused_before_anything_is_asked(self):
        server = " ".join(SERVER)
        for line, advice in (
                ("", "An action is needed"),
                (f"restor {server}", "did you mean restore?"),
                ("status", "status needs --bootstrap-server"),
                ("restore --url file:///tmp", "the cluster to restore into"),
                ("list", "or a bucket with --config or --url"),
                (f"list {server} --config client.properties", "--command-config"),
                ("list --url file:///tmp --command-config client.properties", "needs --bootstrap-server"),
                (f"restore orders {server}", "Name a topic with --topic"),
                (f"restore {server} --topic orders", "--topic needs --as"),
                (f"restore {server} --as orders", "--as needs --topic"),
                (f"restore {server} --topic= --as=", "--topic has an empty value"),
                (f"restore {server} --time 2026-03-01 14:30Z", "in quotes"),
                (f"restore {server} --time 2026-03-01T14:30", "has no time zone"),
                (f"restore {server} --time 2026-03-01T14:30Z --cut 3", "only one of"),
                (f"restore {server} --cut=-1", "--cut"),
                (f"restore {server} --no-wait --timeout 5", "cannot be used with --no-wait"),
                (f"status {server} --timeout 5", "needs --wait"),
                (f"purge {server} --topic orders --cut 3", "--cut cannot be used with purge"),
                (f"purge {server}", "purge needs --topic"),
                (f"unpin {server}", "unpin needs --owner"),
                (f"list --url file://{self.folder}/absent", f"{self.folder}/absent")):
            with self.subTest(line):
                self.assertIn(advice, self.backup(*line.split(), status=1))


if __name__ == "__main__":
    bare_machine.own_network()
    os.environ["XDG_CONFIG_HOME"] = os.devnull  # without the profiles of whoever runs the test
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
