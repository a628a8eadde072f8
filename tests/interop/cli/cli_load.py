#!/usr/bin/env python3
"""The performance and verifiable tools, and kafka-cluster.sh, on one broker.

Usage: cli_load.py BIN_DIRECTORY [java]. With java, Apache Kafka's tools are held to the same expectations, which shows that those are right.
"""
import contextlib
import json
import re
import signal
import subprocess
import sys
import time
import unittest

from harness.cli_runs import BIN, run
from harness.java_tools import CLASSES
from harness.kafka_servers import kafka_jars, kafka_logging, pair
from harness.waiting import eventually
from harness.zk_servers import SKIPPED, java_command

JAVA = sys.argv[2:] == ["java"]
JARS = kafka_jars() if JAVA else None
SECONDS = 120
COLUMNS = "data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
RATE = r"\d+\.\d{4}"
DATE = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}"
ours_only = unittest.skipIf(JAVA, "not as in Java, on purpose")


def events(text, name):
    """The further fields of the whole lines with this name."""
    found = (json.loads(line) for line in text.split("\n")[:-1])
    return [event for event in found if event.pop("timestamp") > 0 and event.pop("name") == name]


class LoadTools(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder, _, cls.broker = cls.enterClassContext(
            pair(BIN / "millrace-coordinator", BIN / "millrace-broker", "cli-load",
                 ["zookeeper.session.timeout.ms=10000", "transaction.state.log.replication.factor=1", "transaction.state.log.num.partitions=1"]))

    def setUp(self):
        self.topic = self.id().rsplit(".", 1)[1]
        self.about = f"--bootstrap-server {self.broker.address} --topic {self.topic}"
        self.perf = f"producer-perf-test --topic {self.topic} --producer-props bootstrap.servers={self.broker.address}"

    def command(self, line):
        name, *words = line.split()
        script = f"kafka-{name}.sh"
        return [*(java_command(JARS, CLASSES[script], kafka_logging(self.folder)) if JAVA else [BIN / script]), *words]

    def tool(self, line, code=0, complaint=""):
        done = subprocess.run(self.command(line), capture_output=True, text=True, timeout=SECONDS)
        self.assertEqual(done.returncode, code, line + done.stdout + done.stderr)
        self.assertIn(complaint, done.stderr)
        return done.stdout

    @contextlib.contextmanager
    def running(self, line, name):
        """Yields a function that gives the tool's events of a name; ends the tool with TERM."""
        file = self.folder / name
        with open(file, "wb") as output, subprocess.Popen(self.command(line), stdout=output) as process:
            try:
                yield lambda event: events(file.read_text(), event)
                process.terminate()
                self.assertEqual(process.wait(SECONDS), 128 + signal.SIGTERM)
            finally:
                process.kill()

    def create(self, partitions=1, *words):
        run("kafka-topics.sh", *self.about.split(), "--create", "--partitions", str(partitions), *words).check_returncode()
        eventually(lambda: len(run("kafka-get-offsets.sh", *self.about.split()).stdout.split()) == partitions, SECONDS, 0.1,
                   what="the partitions are served")

    def read(self, count, *words):
        return run("kafka-console-consumer.sh", *self.about.split(), "--from-beginning", "--max-messages", str(count), *words).stdout.splitlines()

    def test_cluster_id(self):
        known = re.search(r"cluster\.id=(\S+)", (self.broker.data / "meta.properties").read_text())[1]
        self.assertEqual(self.tool(f"cluster cluster-id -b {self.broker.address}"), f"Cluster ID: {known}\n")

    def test_throughput(self):
        self.create(3)
        shown = self.tool(f"{self.perf} buffer.memory=100000 compression.type=lz4 --num-records 2048 --record-size 512 --throughput -1 --print-metrics")
        self.assertRegex(shown, r"(?m)^2048 records sent, \d+\.\d{6} records/sec \(\d+\.\d\d MB/sec\), \d+\.\d\d ms avg latency, "
                                r"\d+\.00 ms max latency, \d+ ms 50th, \d+ ms 95th, \d+ ms 99th, \d+ ms 99\.9th\.$")
        self.assertRegex(shown, r"\nproducer-metrics:record-send-total:\{client-id=perf-producer-client\} +: 2048\.000\n")
        self.assertEqual(len({value for value in self.read(2048) if re.fullmatch("[A-Z]{512}", value)}), 2048)
        reading = f"consumer-perf-test --broker-list {self.broker.address} --topic {self.topic} --messages 2048"
        self.assertRegex(self.tool(f"{reading} --group perf --threads 1 --timeout 60000"),
                         rf"^WARNING: option \[threads\].*\nstart.time, end.time, {COLUMNS}\n"
                         rf"{DATE}, {DATE}, 1\.0000, {RATE}, 2048, {RATE}, \d+, \d+, {RATE}, {RATE}\n$")
        self.assertRegex(self.tool(f"{reading} --show-detailed-stats --reporting-interval 1 --date-format HH'h' --timeout 60000"),
                         rf"^time, threadId, {COLUMNS}\n\d\dh, 0, {RATE}, {RATE}, \d+, {RATE}, \d+, -?\d+, {RATE}, {RATE}\n")
        self.assertRegex(self.tool(f"{reading} --from-latest --hide-header --timeout 700"),
                         rf"^WARNING: Exiting before .* timeout \(700 ms\) exceeded.*\n{DATE}, {DATE}, 0\.0000, 0\.0000, 0, ")

    def test_payloads_and_rate(self):
        self.create()
        began = time.monotonic()
        self.tool(f"{self.perf} --num-records 11 --payload-monotonic --throughput 20")
        self.assertGreaterEqual(time.monotonic() - began, 0.5)
        file = self.folder / "payloads"
        file.write_text("one;two,three;;")
        shown = self.tool(f"{self.perf} --num-records 100 --payload-file {file} --payload-delimiter [;,] --throughput -1")
        self.assertIn(f"Reading payloads from: {file}\nNumber of messages read: 3\n", shown)
        values = self.read(111)
        self.assertEqual((values[:11], set(values[11:])), ([str(number) for number in range(11)], {"one", "two", "three"}))

    def test_transactions(self):
        self.create(3)
        self.tool(f"{self.perf} batch.size=1 --num-records 30 --payload-monotonic --throughput 50 --transaction-duration-ms 50 --transactional-id perf")
        self.assertEqual(sorted(map(int, self.read(30, "--isolation-level", "read_committed"))), list(range(30)))
        ends = run("kafka-get-offsets.sh", *self.about.split()).stdout.split()
        self.assertGreater(sum(int(end.split(":")[2]) for end in ends), 30, "markers have offsets too")
        shown = run("kafka-transactions.sh", "--bootstrap-server", self.broker.address, "describe", "--transactional-id", "perf").stdout
        self.assertRegex(shown, "(Prepare|Complete)Commit")

    @ours_only
    def test_a_loss_aborts_the_transaction(self):
        self.create(1, "--config", "max.message.bytes=1000")
        self.tool(f"{self.perf} --num-records 1 --record-size 2000 --throughput -1 --transaction-duration-ms 9000 --transactional-id lossy",
                  1, "1 of 1 messages were not acknowledged")
        shown = run("kafka-transactions.sh", "--bootstrap-server", self.broker.address, "describe", "--transactional-id", "lossy").stdout
        self.assertRegex(shown, "(Prepare|Complete)Abort")

    @ours_only
    def test_without_acknowledgements_all_arrives(self):
        self.create()
        self.tool(f"{self.perf} acks=0 --num-records 300 --record-size 100000 --throughput -1")
        eventually(lambda: run("kafka-get-offsets.sh", *self.about.split()).stdout == f"{self.topic}:0:300\n", SECONDS, 0.1,
                   what="all messages are in the log")

    def test_end_to_end_latency(self):
        figures = r"0\t\d+\.\d+\nAvg latency: \d+\.\d{4} ms\nPercentiles: 50th = \d+, 99th = \d+, 99\.9th = \d+\n$"
        line = f"e2e-latency {self.broker.address} {self.topic} 10"
        self.assertRegex(self.tool(f"{line} all 7"), rf'^Topic "{self.topic}" does not exist\. Will create topic with 1 .* = 1\n{figures}')
        self.assertRegex(self.tool(f"{line} 1 9"), "^" + figures)
        self.assertEqual([len(value) for value in self.read(20)], [7] * 10 + [9] * 10)
        self.tool(f"{line} 0 7", 1, "requires synchronous acknowledgement")

    def test_verifiable_events(self):
        self.create()
        partition = {"topic": self.topic, "partition": 0}
        records = [{"key": str(number % 2), "value": f"7.{number}", "offset": number, **partition} for number in range(5)]
        shown = self.tool(f"verifiable-producer {self.about} --max-messages 5 --value-prefix 7 --repeating-keys 2 --message-create-time 1230000000")
        self.assertEqual(re.findall(r'"name":"(\w+)"', shown), ["startup_complete", *["producer_send_success"] * 5, "shutdown_complete", "tool_data"])
        self.assertEqual(events(shown, "producer_send_success"), records)
        self.assertRegex(shown, r'"sent":5,"acked":5,"target_throughput":-1,"avg_throughput":\d+\.\d+\}\n$')
        self.assertRegex(self.read(1, "--property", "print.timestamp=true")[0], r"^CreateTime:123\d{7}\t")
        reading = f"verifiable-consumer {self.about} --group-id verify"
        shown = self.tool(f"{reading} --max-messages 3 --verbose")
        self.assertEqual(re.findall(r'"name":"(\w+)"', shown), ["startup_complete", "partitions_assigned", *["record_data"] * 3, "records_consumed",
                                                                "offsets_committed", "partitions_revoked", "shutdown_complete"])
        self.assertEqual(events(shown, "record_data"), records[:3])
        self.assertEqual(events(shown, "offsets_committed"), [{"offsets": [{**partition, "offset": 3}], "success": True}])
        shown = self.tool(f"{reading} --max-messages 2 --enable-autocommit")
        self.assertEqual(events(shown, "records_consumed"), [{"count": 2, "partitions": [{**partition, "count": 2, "minOffset": 3, "maxOffset": 4}]}])
        self.assertEqual(events(shown, "record_data") + events(shown, "offsets_committed"), [])

    def test_refused_messages(self):
        self.create(1, "--config", "max.message.bytes=20")
        shown = self.tool(f"verifiable-producer {self.about} --max-messages 1")
        [error] = events(shown, "producer_send_error")
        self.assertIn("max.message.bytes", error.pop("message"))
        self.assertEqual(error, {"key": None, "value": "0", "topic": self.topic,
                                 "exception": "class org.apache.kafka.common.errors.RecordTooLargeException"})
        self.assertIn('"sent":1,"acked":0', shown)
        self.assertRegex(self.tool(f"{self.perf} --num-records 1 --record-size 1 --throughput -1", 0 if JAVA else 1), "^0 records sent")

    def test_two_members_until_a_signal(self):
        self.create(2)
        settings = self.folder / "consumer.properties"
        settings.write_text("heartbeat.interval.ms=100\n")
        reading = f"verifiable-consumer {self.about} --group-id two --verbose --consumer.config {settings}"
        with self.running(reading, "first") as first, contextlib.ExitStack() as stack:
            with self.running(f"verifiable-producer {self.about} --throughput 50 --repeating-keys 10", "producer") as producer:
                eventually(lambda: first("offsets_committed"), SECONDS, 0.1, what="the first member commits while it runs")
                second = stack.enter_context(self.running(reading, "second"))
                eventually(lambda: second("record_data") and first("partitions_revoked"), SECONDS, 0.1,
                           what="the second member takes a partition over")
            sent = {event["value"] for event in producer("producer_send_success")}
            self.assertEqual(producer("tool_data")[0]["acked"], len(sent))
            eventually(lambda: {event["value"] for event in first("record_data") + second("record_data")} == sent, SECONDS, 0.1,
                       what="all is read")
        self.assertEqual(len(first("partitions_revoked")[0]["partitions"]), 2)
        self.assertEqual(first("shutdown_complete") + second("shutdown_complete"), [{}, {}])

    def test_wrong_lines(self):
        self.tool(f"{self.perf} --num-records 1 --throughput 1", 1, "--record-size")
        self.tool(f"consumer-perf-test {self.about}", 1, "messages")
        self.tool(f"verifiable-producer {self.about} --acks 2", 1, "acks")
        self.tool(f"verifiable-consumer {self.about}", 1, "group-id")

    @ours_only
    def test_what_is_not_offered(self):
        self.tool(f"{self.perf} transactional.id=a --num-records 1 --record-size 1 --throughput 1", 2, "transactions")
        self.tool(f"verifiable-consumer {self.about} --group-id g --group-protocol streams", 2, "only classic and consumer")
        self.tool(f"consumer-perf-test {self.about} --messages 1 --date-format ww", 2, "letter 'w'")
        self.tool(f"cluster unregister -b {self.broker.address} --id 1", 2, "KRaft")


if __name__ == "__main__":
    if JAVA and JARS is None:
        print("skipped: Java's tools cannot be had here")
        sys.exit(SKIPPED)
    unittest.main(argv=sys.argv[:1], verbosity=2)
