#!/usr/bin/env python3
"""`millrace dev` as a newcomer uses it: its ports, its data, its end, and what it says when a port is taken.

Usage: dev.py BIN_DIRECTORY. Exit 77 (skipped) where no network of its own can be had.
"""
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import tempfile
import time
import unittest

from harness import bare_machine
from harness.cli_runs import BIN, PATIENCE, run
from harness.kafka_cluster import Cluster
from harness.kafka_tls import Authority, add_listeners
from harness.waiting import eventually


class Dev(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="dev-")
        self.addCleanup(folder.cleanup)
        self.folder = folder.name

    def start(self, *options):
        """A `millrace dev` that is ready, and what it printed until then."""
        process = subprocess.Popen([BIN / "millrace", "dev", *options], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                   cwd=self.folder)
        self.addCleanup(process.stdout.close)
        # Killed, it would leave its servers to the next test.
        self.addCleanup(process.wait, PATIENCE)
        self.addCleanup(process.terminate)
        shown = ""
        for line in process.stdout:
            shown += line
            if "Ctrl-C ends" in line:
                return process, shown
        raise AssertionError(f"it ended before it was ready: {shown}")

    def end(self, process, how=signal.SIGINT):
        process.send_signal(how)
        self.assertEqual(process.wait(PATIENCE), 0)
        return process.stdout.read()

    def messages(self):
        read = run("kafka-console-consumer.sh", "--bootstrap-server", "localhost:9092", "--topic", "test", "--from-beginning",
                   "--max-messages", "1", "--timeout-ms", "5000")
        return read.stdout

    def levels(self):
        described = run("kafka-features.sh", "--bootstrap-server", "localhost:9092", "describe")
        return re.findall(r"FinalizedVersionLevel: (\d)", described.stdout)

    def test_the_way_back_to_kafka_ends_the_backup(self):
        def tool(name, *words):
            done = run(name, "--bootstrap-server", "localhost:9092", *words)
            self.assertEqual(done.returncode, 0, done)

        def delete_and_restore():
            run("kafka-console-producer.sh", "--bootstrap-server", "localhost:9092", "--topic", "gone", stdin="hello\n")
            tool("kafka-topics.sh", "--delete", "--topic", "gone")
            return run("millrace", "backup", "restore", "--bootstrap-server", "localhost:9092", "--topic", "gone", "--as", "test")

        process, _ = self.start()
        eventually(lambda: self.levels()[1] == "1", PATIENCE, 0.05, what="the backup has raised its level")
        tool("kafka-features.sh", "downgrade", "--release-version", "3.9")
        self.assertEqual(self.levels(), ["0"] * 6)
        self.end(process)

        process, _ = self.start()
        self.assertNotEqual(delete_and_restore().returncode, 0, "no cut has the topic")
        self.assertEqual(self.levels(), ["0"] * 6)
        tool("kafka-features.sh", "upgrade", "--feature", "millrace.backup.version=1")
        eventually(lambda: delete_and_restore().returncode == 0, PATIENCE, 0.05, what="the backup goes on")
        self.assertEqual(self.messages(), "hello\n")
        self.end(process)

    def test_a_first_hour(self):
        process, shown = self.start()
        self.assertIn(f"{self.folder}/millrace-dev", shown)
        self.assertRegex(shown, r"Ready after \d+ ms")
        self.assertRegex(shown, r"Kafka +localhost:9092\n +ZooKeeper +localhost:2181\n")
        sent = run("kafka-console-producer.sh", "--bootstrap-server", "localhost:9092", "--topic", "test", stdin="hello\n")
        self.assertEqual(sent.returncode, 0, sent.stderr)
        # A group needs the topic of offsets, with as many replicas as there are brokers: one.
        grouped = run("kafka-console-consumer.sh", "--bootstrap-server", "localhost:9092", "--topic", "test", "--from-beginning",
                      "--max-messages", "1", "--group", "g")
        self.assertEqual(grouped.stdout, "hello\n")
        self.assertIn("[0]", run("zkCli.sh", "-server", "localhost:2181", "ls", "/brokers/ids").stdout)
        features = ("kafka-features.sh", "--bootstrap-server", "localhost:9092")
        eventually(lambda: self.levels() == ["1", "1", "0", "0", "2", "2"], PATIENCE, 0.05, what="the backup has raised its level")
        self.assertEqual(run(*features, "disable", "--feature", "share.version").stdout, "share.version was disabled.\n")
        self.assertIn("Ended. The data stays", self.end(process))

        process, _ = self.start()
        self.assertEqual(self.levels(), ["1", "1", "0", "0", "0", "2"])
        self.assertEqual(self.messages(), "hello\n", "the data is kept")
        self.end(process, signal.SIGTERM)
        process, _ = self.start("--fresh")
        self.assertNotIn("test", run("kafka-topics.sh", "--bootstrap-server", "localhost:9092", "--list").stdout)
        self.end(process)

    def secured_source(self):
        """A broker with the topic `test`, and the file of an application that reaches it with a certificate and a password."""
        folder = pathlib.Path(self.folder)
        authority = Authority(folder / "authority")
        authority.issue("app")
        plain = "org.apache.kafka.common.security.plain.PlainLoginModule required"
        source = self.enterContext(Cluster(BIN, folder / "source", count=1, settings=[
            "min.insync.replicas=1", "default.replication.factor=1", *authority.properties(authority.issue("broker")),
            "sasl.enabled.mechanisms=PLAIN", "listener.name.apps.ssl.client.auth=required",
            f'listener.name.apps.plain.sasl.jaas.config={plain} user_app="open-sesame";']))
        port = add_listeners(source.brokers[0], APPS="SASL_SSL")["APPS"]
        source.start()
        source.topics("--create", "--topic", "test").check_returncode()
        (folder / "app.properties").write_text("\r\n".join([
            f"bootstrap.servers=127.0.0.1:{port}", "group.id=app", "security.protocol=SASL_SSL", "sasl.mechanism=PLAIN",
            f"sasl.jaas.config={plain} \\", '  username="app" password="open-sesame";', *authority.properties(),
            f"ssl.keystore.location={authority.pkcs12('app', 'changeit')}", "ssl.keystore.password=changeit"]))
        return source, folder / "app.properties"

    def test_it_is_the_destination_of_a_link_with_a_login(self):
        def link(*words, status=0):
            done = run("millrace", "link", "--bootstrap-server", "localhost:9092", *words)
            self.assertEqual(done.returncode, status, done)
            self.assertNotIn("open-sesame", done.stdout + done.stderr)
            return done.stdout + done.stderr

        def features(*words):
            return run("kafka-features.sh", "--bootstrap-server", "localhost:9092", *words).stdout

        source, properties = self.secured_source()
        process, _ = self.start("--override", "millrace.backup.enable=false")  # its level would be listed too
        self.assertEqual(pathlib.Path(self.folder, "millrace-dev/server.properties").stat().st_mode & 0o077, 0)
        for words in ("upgrade", "--release-version", "4.4"), ("downgrade", "--release-version", "3.9", "--dry-run"):
            self.assertEqual(re.findall(r"(?m)^(\w+)\S* (?:was|can be)", features(*words)), ["group", "share", "transaction"])
        self.assertIn("no links", link("status"))
        settings = ("old", "--source-config", properties, "--topic", "test", "--quiet-time", "100")
        self.assertRegex(link("create", *settings, "--rate", "1000000"), r"(?s)It copies 1 topic: test\n.*left out: group.id\n")
        self.assertIn("no longer set: rate.bytes", link("update", *settings))
        self.end(process)

        process, _ = self.start()
        source.tool("kafka-console-producer.sh", "--topic", "test", lines="hello\n").check_returncode()
        self.assertEqual(self.messages(), "hello\n", "the password is readable after a restart")
        self.assertIn("sasl.jaas.config=(hidden)", link("status", "--wait"))
        link("pause", "old")
        self.assertEqual(json.loads(link("status", "old", "--json"))["links"][0]["state"], "paused")
        link("promote", "old", status=1)
        link("resume", "old")
        self.assertIn("Nothing blocks", link("check", "old"))
        self.assertIn("Promoted 1 topic", link("promote", "old"))
        self.assertIn("--source-config", link("copy-back", "old", status=1))
        self.assertIn("filled 0 other offsets", link("copy-back", "old", "--source-config", properties))
        link("delete", "old")
        link("status", "old", status=1)
        self.assertNotIn("link", features("downgrade", "--release-version", "4.0", "--dry-run"))
        self.assertIn("millrace.link.version was downgraded to 0.", features("downgrade", "--release-version", "3.9"))
        self.assertNotIn("Link", run("kafka-cluster.sh", "api-versions", "--bootstrap-server", "localhost:9092").stdout)
        self.end(process)

    def test_the_directory_can_be_chosen(self):
        process, shown = self.start("--fresh", "--dir", f"{self.folder}/chosen")
        self.assertIn(f"{self.folder}/chosen", shown)
        self.end(process)

    def test_a_port_in_use_is_named_with_its_user(self):
        with socket.socket() as taken:
            taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            taken.bind(("127.0.0.1", 9092))
            taken.listen()
            refused = run("millrace", "dev", cwd=self.folder)
            self.assertEqual(refused.returncode, 1)
            self.assertRegex(refused.stderr, rf"port 9092 is in use by python3\S* \(process {os.getpid()}\).*--port")
            process, shown = self.start("--port", "9093", "--override", "num.partitions=3")
        self.assertIn("localhost:9093", shown)
        described = run("kafka-topics.sh", "--bootstrap-server", "localhost:9093", "--create", "--topic", "three")
        self.assertEqual(described.returncode, 0, described.stderr)
        described = run("kafka-topics.sh", "--bootstrap-server", "localhost:9093", "--describe", "--topic", "three")
        self.assertIn("PartitionCount: 3", described.stdout)
        # A second one in the same folder would share the data.
        second = run("millrace", "dev", "--port", "9094", "--zookeeper-port", "2182", cwd=self.folder)
        self.assertEqual(second.returncode, 1)
        self.assertIn("servers work in", second.stderr)
        self.end(process)

    def test_a_cluster_that_only_uses_its_bucket_does_not_keep_it_from_starting(self):
        bucket = pathlib.Path(self.folder, "live/bucket-data")
        bucket.mkdir(parents=True)
        self.start("--dir", "drill", "--port", "9093", "--zookeeper-port", "2182", "--override", f"millrace.bucket.url=file://{bucket}")
        self.end(self.start("--dir", "live")[0])

    def test_it_runs_without_a_registry_if_that_port_is_in_use(self):
        with socket.create_server(("127.0.0.1", 8081)):
            process, shown = self.start()
        self.assertRegex(shown, r"Registry +not started: port 8081 is in use by python3.*--registry-port")
        self.end(process)

    def test_two_signals_at_once_as_from_timeout_end_both_servers(self):
        process, _ = self.start()
        # Two different signals, because the kernel merges equal ones that wait.
        for number in signal.SIGSTOP, signal.SIGHUP, signal.SIGTERM, signal.SIGCONT:
            process.send_signal(number)
        self.assertEqual(process.wait(PATIENCE), 0)
        for port in 2181, 9092:
            self.assertRaises(OSError, socket.create_connection, ("127.0.0.1", port), 1)

    def test_a_server_that_dies_ends_it_with_the_reason(self):
        process, _ = self.start()
        pids = [int(entry.name) for entry in pathlib.Path("/proc").iterdir() if entry.name.isdigit() and self.is_broker(entry)]
        self.assertEqual(len(pids), 1)
        os.kill(pids[0], signal.SIGKILL)
        self.assertEqual(process.wait(PATIENCE), 1)
        self.assertIn("millrace-broker ended with signal 9", process.stdout.read())
        deadline = time.monotonic() + PATIENCE
        with self.assertRaises(OSError):  # the coordinator has ended too
            while time.monotonic() < deadline:
                socket.create_connection(("127.0.0.1", 2181), 1).close()

    def is_broker(self, process):
        try:
            words = (process / "cmdline").read_bytes().split(b"\0")
        except OSError:
            return False
        return words[0].endswith(b"millrace-broker") and self.folder.encode() in b" ".join(words)

    def test_settings_that_are_wrong_end_it(self):
        refused = run("millrace", "dev", "--override", "num.partitions=many", cwd=self.folder)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("num.partitions", refused.stderr)
        self.assertEqual(run("millrace", "dev", "--port", "0", cwd=self.folder).returncode, 2)


if __name__ == "__main__":
    bare_machine.own_network()
    unittest.main(argv=["dev"], verbosity=1)
