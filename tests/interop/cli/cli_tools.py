#!/usr/bin/env python3
"""Runs every command of `millrace` as a user types it, against our own coordinator and broker.

Usage: cli_tools.py BIN_DIRECTORY. Expected texts and exit codes are those of the tools of Kafka 3.9 and ZooKeeper 3.9.
"""
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest

from harness.cli_runs import BIN, PATIENCE, Terminal, run
from harness.clients.tool_names import NAMES
from harness.free_port import free_port
from harness.unchecked import report_unchecked
from harness.waiting import eventually


class Servers:
    """One coordinator and one broker, started and stopped with the scripts."""

    def __init__(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="cli-tools-"))
        self.zk_port, self.port = free_port(), free_port()
        self.zk, self.kafka = f"127.0.0.1:{self.zk_port}", f"127.0.0.1:{self.port}"
        self.env = dict(os.environ, LOG_DIR=str(self.folder / "logs"), ZOO_LOG_DIR=str(self.folder / "logs"), TZ="UTC")
        (self.folder / "zoo.cfg").write_text(
            f"tickTime=2000\ndataDir={self.folder}/zk\nclientPort={self.zk_port}\nclientPortAddress=127.0.0.1\n"
            "admin.enableServer=false\n")
        (self.folder / "server.properties").write_text(
            f"broker.id=1\nlisteners=PLAINTEXT://{self.kafka}\nlog.dirs={self.folder}/kafka\n"
            f"zookeeper.connect={self.zk}\noffsets.topic.replication.factor=1\ngroup.initial.rebalance.delay.ms=0\n"
            "millrace.admin.listener=\nshare.coordinator.state.topic.replication.factor=1\nshare.coordinator.state.topic.min.isr=1\n"
            "share.coordinator.state.topic.num.partitions=1\ngroup.consumer.assignment.interval.ms=0\n" +
            "".join(f"group.{kind}.{bound}heartbeat.interval.ms=100\n" for kind in ("consumer", "share") for bound in ("", "min.")))
        self.broker = None

    def zk_server(self, action):
        return run("zkServer.sh", action, str(self.folder / "zoo.cfg"), env=self.env)

    def start(self):
        started = self.zk_server("start")
        assert started.returncode == 0, started
        with (self.folder / "broker.log").open("wb") as log:
            self.broker = subprocess.Popen([BIN / "kafka-server-start.sh", self.folder / "server.properties"],
                                           stdout=subprocess.DEVNULL, stderr=log)
        eventually(self.serves, PATIENCE, what="the broker serves")

    def serves(self):
        if self.broker.poll() is not None:
            raise RuntimeError(f"the broker ended: {(self.folder / 'broker.log').read_text()[-2000:]}")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def stop(self):
        if self.broker is not None:
            self.broker.terminate()
            self.broker.wait(PATIENCE)
        self.zk_server("stop")
        shutil.rmtree(self.folder, ignore_errors=True)


SERVERS = Servers()


def setUpModule():
    unittest.addModuleCleanup(SERVERS.stop)
    SERVERS.start()


def topics(*words):
    return run("kafka-topics.sh", "--bootstrap-server", SERVERS.kafka, *words)


def produce(topic, lines, *words):
    return run("kafka-console-producer.sh", "--bootstrap-server", SERVERS.kafka, "--topic", topic, *words, stdin=lines)


def ask(name, *words):
    """One of the tools that only take words."""
    return run(name, "--bootstrap-server", SERVERS.kafka, *words)


def consume(topic, *words):
    return run("kafka-console-consumer.sh", "--bootstrap-server", SERVERS.kafka, "--topic", topic, *words)


class Binary(unittest.TestCase):
    def test_a_tool_without_tls_does_not_initialize_openssl(self):
        # Opening this configuration would block, because nothing writes to the pipe.
        pipe = SERVERS.folder / "openssl.cnf"
        os.mkfifo(pipe)
        self.assertEqual(run("kafka-topics.sh", "--help", env=dict(os.environ, OPENSSL_CONF=str(pipe))).returncode, 0)

    def test_a_command_may_be_the_first_word(self):
        listed = run("millrace", "topics", "--bootstrap-server", SERVERS.kafka, "--list")
        self.assertEqual(listed.returncode, 0)

    def test_an_unknown_command_is_told_with_the_nearest(self):
        wrong = run("millrace", "kafka-topic")
        self.assertEqual(wrong.returncode, 2)
        self.assertIn("did you mean kafka-topics?", wrong.stderr)

    def test_every_command_explains_itself(self):
        for name in NAMES:
            helped = run(name, "--help")
            self.assertEqual((helped.returncode, helped.stderr), (0, ""), name)
            self.assertIn("Usage:", helped.stdout)


class Topics(unittest.TestCase):
    def test_create_list_describe_alter_delete(self):
        made = topics("--create", "--topic", "life", "--partitions", "2", "--replication-factor", "1", "--config",
                      "retention.ms=1000", "--config", "cleanup.policy=compact")
        self.assertEqual((made.returncode, made.stdout), (0, "Created topic life.\n"))
        self.assertIn("life\n", topics("--list").stdout)
        lines = topics("--describe", "--topic", "life").stdout.splitlines()
        self.assertRegex(lines[0], r"^Topic: life\tTopicId: [\w-]{22}\tPartitionCount: 2\tReplicationFactor: 1\t"
                                   r"Configs: cleanup.policy=compact,retention.ms=1000$")
        self.assertEqual(lines[2], "\tTopic: life\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: N/A\tLastKnownElr: N/A")
        self.assertEqual(topics("--alter", "--topic", "life", "--partitions", "4").returncode, 0)
        self.assertIn("PartitionCount: 4", topics("--describe", "--topic", "life").stdout)
        self.assertEqual(topics("--delete", "--topic", "life").returncode, 0)
        eventually(lambda: "life" not in topics("--list").stdout, PATIENCE, what="the topic is gone")

    def test_an_existing_topic(self):
        topics("--create", "--topic", "twice")
        again = topics("--create", "--topic", "twice")
        self.assertEqual(again.returncode, 1)
        self.assertEqual(again.stdout, "Error while executing topic command : Topic 'twice' already exists.\n")
        self.assertEqual(topics("--create", "--topic", "twice", "--if-not-exists").returncode, 0)

    def test_too_few_brokers(self):
        refused = topics("--create", "--topic", "wide", "--replication-factor", "3")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("Replication factor: 3 larger than available brokers: 1", refused.stdout)

    def test_a_missing_topic(self):
        for action in (["--describe"], ["--delete"], ["--alter", "--partitions", "3"]):
            missing = topics(*action, "--topic", "nope")
            self.assertEqual(missing.returncode, 1)
            self.assertEqual(missing.stdout, "Error while executing topic command : Topic 'nope' does not exist as expected\n")
        self.assertEqual(topics("--delete", "--topic", "nope", "--if-exists").returncode, 0)

    def test_internal_topics_are_left_out_on_demand(self):
        topics("--create", "--topic", "plain")
        consume("plain", "--group", "g-internal", "--timeout-ms", "100")
        self.assertIn("__consumer_offsets", topics("--list").stdout)
        self.assertNotIn("__consumer_offsets", topics("--list", "--exclude-internal").stdout)

    def test_wrong_usage(self):
        self.assertEqual(topics("--lisst").returncode, 2)
        self.assertIn("lisst is not a recognized option; did you mean --list?", topics("--lisst").stderr)
        self.assertEqual(topics().returncode, 1)
        self.assertEqual(topics("--create", "--list").returncode, 1)
        self.assertEqual(topics("--create", "--topic", "x", "--partitions", "abc").returncode, 1)
        self.assertEqual(topics("--list", "stray").returncode, 2)

    def test_by_the_address_of_the_coordinator(self):
        def old(*words):
            done = run("kafka-topics.sh", "--zookeeper", SERVERS.zk, *words)
            self.assertEqual(done.returncode, 0, done)
            return done.stdout

        self.assertEqual(old("--create", "--topic", "old", "--partitions", "1", "--replication-factor", "1"),
                         "Created topic old.\n")
        self.assertIn("old\n", old("--list"))
        self.assertIn("Adding partitions succeeded!\n", old("--alter", "--topic", "old", "--partitions", "2"))
        self.assertIn("Updated config for topic old.\n", old("--alter", "--topic", "old", "--config", "retention.ms=5000"))
        eventually(lambda: "Configs: retention.ms=5000\n" in old("--describe", "--topic", "old"), PATIENCE, what="the setting is shown")
        self.assertEqual(old("--describe", "--topic", "old"),
                         "Topic: old\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: retention.ms=5000\n"
                         "\tTopic: old\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1\n"
                         "\tTopic: old\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\n")
        self.assertIn("Topic old is marked for deletion.\n", old("--delete", "--topic", "old"))

        old("--create", "--if-not-exists", "--topic", "__transaction_state", "--partitions", "1", "--replication-factor", "1")
        eventually(lambda: "__transaction_state\n" in old("--list"), PATIENCE, what="the internal topic is listed")
        for words in (["--delete"], ["--alter", "--partitions", "99"]):
            refused = run("kafka-topics.sh", "--zookeeper", SERVERS.zk, "--topic", "__trans.*", *words)
            self.assertEqual(refused.returncode, 1, refused)
            self.assertIn("internal topic", refused.stdout + refused.stderr)

    def test_a_blank_in_a_setting(self):
        self.assertEqual(topics("--create", "--topic", "blank", "--config", "retention.ms= 604800000").returncode, 0)
        self.assertIn("Configs: retention.ms=604800000\n", topics("--describe", "--topic", "blank").stdout)

    def test_dashes_of_a_text_editor(self):
        self.assertEqual(topics("\u2013list").returncode, 0)
        self.assertEqual(topics("\u2014list").returncode, 0)

    def test_client_properties(self):
        file = SERVERS.folder / "client.properties"
        file.write_text("request.timeout.ms=5000\nclient.id=me\n")
        self.assertEqual(topics("--list", "--command-config", str(file)).returncode, 0)
        file.write_text("reqest.timeout.ms=5000\n")
        warned = topics("--list", "--command-config", str(file))
        self.assertEqual(warned.returncode, 0)
        self.assertIn("did you mean request.timeout.ms?", warned.stderr)
        file.write_text("security.protocol=SASL_SSL\n")
        refused = topics("--list", "--command-config", str(file))
        self.assertEqual(refused.returncode, 1)
        self.assertIn("set sasl.jaas.config", refused.stderr)

    def test_a_broker_that_is_not_there(self):
        file = SERVERS.folder / "hasty.properties"
        file.write_text("default.api.timeout.ms=500\n")
        gone = run("kafka-topics.sh", "--bootstrap-server", f"127.0.0.1:{free_port()}", "--list", "--command-config", str(file))
        self.assertEqual(gone.returncode, 1)
        self.assertIn("Error while executing topic command : ", gone.stdout)


class Messages(unittest.TestCase):
    def test_lines_come_back_in_order(self):
        topics("--create", "--topic", "lines")
        lines = "".join(f"line {i}\n" for i in range(20000))
        self.assertEqual(produce("lines", lines).returncode, 0)
        back = consume("lines", "--from-beginning", "--max-messages", "20000")
        self.assertEqual(back.returncode, 0)
        self.assertEqual(back.stdout, lines)
        self.assertEqual(back.stderr, "Processed a total of 20000 messages\n")

    def test_keys_choose_partitions_and_are_printed(self):
        topics("--create", "--topic", "keys", "--partitions", "3")
        made = produce("keys", "k1:v1\nk2:v2\nk3:v3\n", "--property", "parse.key=true", "--property", "key.separator=:")
        self.assertEqual(made.returncode, 0)
        printed = consume("keys", "--from-beginning", "--max-messages", "3", "--property", "print.key=true", "--property",
                          "print.partition=true", "--property", "print.offset=true", "--property", "print.timestamp=true")
        # The partitions that the Java producer gives these keys.
        found = sorted(re.sub(r"CreateTime:\d{13}", "T", line) for line in printed.stdout.splitlines())
        self.assertEqual(found, ["T\tPartition:0\tOffset:0\tk2\tv2", "T\tPartition:1\tOffset:0\tk3\tv3",
                                 "T\tPartition:2\tOffset:0\tk1\tv1"])

    def test_a_line_without_key(self):
        topics("--create", "--topic", "keyless")
        wrong = produce("keyless", "a:1\nb\n", "--property", "parse.key=true", "--property", "key.separator=:")
        self.assertEqual(wrong.returncode, 1)
        self.assertIn("No key separator found on line number 2: 'b'", wrong.stderr)

    def test_codecs_and_acknowledgements(self):
        topics("--create", "--topic", "codecs")
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            self.assertEqual(produce("codecs", codec + "\n", "--compression-codec", codec).returncode, 0)
        for acks in ("0", "1", "all"):
            self.assertEqual(produce("codecs", acks + "\n", "--request-required-acks", acks).returncode, 0)
        self.assertEqual(produce("codecs", "once\n", "--producer-property", "enable.idempotence=true").returncode, 0)
        back = consume("codecs", "--from-beginning", "--max-messages", "9", "--isolation-level", "read_committed")
        self.assertEqual(back.stdout.split(), ["none", "gzip", "snappy", "lz4", "zstd", "0", "1", "all", "once"])

    def test_a_message_that_is_too_large(self):
        topics("--create", "--topic", "large")
        lost = produce("large", "x" * 2_000_000 + "\nsmall\n")
        self.assertEqual(lost.returncode, 1)
        self.assertIn("max.request.size", lost.stderr)
        self.assertEqual(consume("large", "--from-beginning", "--max-messages", "1").stdout, "small\n")

    def test_an_illegal_topic(self):
        self.assertEqual(produce("bad topic", "x\n").returncode, 1)

    def test_one_partition_from_an_offset(self):
        topics("--create", "--topic", "offsets")
        produce("offsets", "a\nb\nc\n")
        self.assertEqual(consume("offsets", "--partition", "0", "--offset", "1", "--timeout-ms", "500").stdout, "b\nc\n")
        self.assertEqual(consume("offsets", "--partition", "0", "--offset", "earliest", "--max-messages", "1").stdout, "a\n")
        self.assertEqual(consume("offsets", "--offset", "1").returncode, 1)
        self.assertEqual(consume("offsets", "--partition", "9", "--offset", "0").returncode, 1)

    def test_the_properties_files_that_come_with_kafka(self):
        topics("--create", "--topic", "files")
        producer, consumer = SERVERS.folder / "producer.properties", SERVERS.folder / "consumer.properties"
        producer.write_text("bootstrap.servers=localhost:1\ncompression.type=none\n")
        consumer.write_text("bootstrap.servers=localhost:1\ngroup.id=test-consumer-group\n")
        self.assertEqual(produce("files", "hello\n", "--producer.config", str(producer)).stderr, "")
        read = consume("files", "--from-beginning", "--max-messages", "1", "--consumer.config", str(consumer),
                       "--consumer-property", "max.poll.records=100")
        self.assertEqual((read.stdout, read.stderr), ("hello\n", "Processed a total of 1 messages\n"))

    def test_all_topics_but_some(self):
        for name in ("but-open", "but-secret"):
            topics("--create", "--topic", name)
            produce(name, name + "\n")
        read = run("kafka-console-consumer.sh", "--bootstrap-server", SERVERS.kafka, "--include", "but-(?!secret).*",
                   "--from-beginning", "--timeout-ms", "1000")
        self.assertEqual(read.stdout, "but-open\n")
        self.assertEqual(topics("--list", "--topic", "but-(?!secret)\\w++").stdout, "but-open\n")

    def test_records_of_the_groups(self):
        topics("--create", "--topic", "seen")
        produce("seen", "a\nb\n")
        consume("seen", "--group", "watched", "--from-beginning", "--max-messages", "2")

        def shown(formatter):
            return consume("__consumer_offsets", "--from-beginning", "--timeout-ms", "1000", "--formatter", formatter).stdout

        self.assertIn("[watched,seen,0]::OffsetAndMetadata(offset=2, leaderEpoch=",
                      shown("kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter"))
        self.assertIn('"data":{"group":"watched","topic":"seen","partition":0}},"value":{"version":',
                      shown("org.apache.kafka.tools.consumer.OffsetsMessageFormatter"))
        self.assertIn('{"key":{"version":2,"data":{"group":"watched"}},"value":{"version":3,"data":{"protocolType":"consumer"',
                      shown("org.apache.kafka.tools.consumer.GroupMetadataMessageFormatter"))

    def test_wrong_usage(self):
        self.assertEqual(consume("x", "--bogus").returncode, 2)
        self.assertEqual(produce("x", "", "--bogus").returncode, 2)
        self.assertEqual(produce("x", "", "--compression-codec", "foo").returncode, 1)
        self.assertEqual(produce("x", "", "--producer-property", "security.protocol=TLS").returncode, 1)
        self.assertEqual(produce("x", "", "--producer-property", "partitioner.class=a.B").returncode, 2)
        self.assertEqual(run("kafka-console-consumer.sh", "--bootstrap-server", SERVERS.kafka).returncode, 1)
        self.assertEqual(run("kafka-console-producer.sh", "--topic", "x").returncode, 1)

    def test_a_consumer_that_stays_sees_lines_as_they_are_typed(self):
        topics("--create", "--topic", "typed")
        reader = Terminal("kafka-console-consumer.sh", "--bootstrap-server", SERVERS.kafka, "--topic", "typed",
                          "--from-beginning")
        writer = Terminal("kafka-console-producer.sh", "--broker-list", SERVERS.kafka, "--topic", "typed")
        writer.expect(">")
        writer.type("hello\n")
        reader.expect("hello\r\n")
        writer.type("again\n")
        reader.expect("again\r\n")
        writer.type("\x04")
        self.assertEqual(writer.end(), 0)
        reader.type("\x03")
        reader.expect("Processed a total of 2 messages")
        # As a JVM that INT has ended.
        self.assertEqual(reader.end(), 130)

    def test_an_interrupted_producer_sends_what_it_has(self):
        topics("--create", "--topic", "cut")
        writer = Terminal("kafka-console-producer.sh", "--bootstrap-server", SERVERS.kafka, "--topic", "cut", "--timeout",
                          "60000")
        writer.expect(">")
        writer.type("kept\n")
        writer.expect(">kept\r\n>")
        writer.type("\x03")
        self.assertEqual(writer.end(), 130)
        self.assertEqual(consume("cut", "--from-beginning", "--max-messages", "1").stdout, "kept\n")

    def test_both_names_of_the_brokers(self):
        topics("--create", "--topic", "names")
        both = run("kafka-console-producer.sh", "--broker-list", "127.0.0.1:1", "--bootstrap-server", SERVERS.kafka, "--topic",
                   "names", stdin="x\n")
        self.assertEqual(both.returncode, 0)
        wide = SERVERS.kafka.replace(":", "\uff1a")
        self.assertEqual(run("kafka-topics.sh", "--bootstrap-server", wide, "--list").returncode, 0)


class Groups(unittest.TestCase):
    def test_a_group_goes_on_where_it_stopped(self):
        topics("--create", "--topic", "goes-on")
        produce("goes-on", "".join(f"{i}\n" for i in range(10)))
        group = ("--group", "goes-on", "--from-beginning", "--max-messages")
        self.assertEqual(consume("goes-on", *group, "4").stdout.split(), list("0123"))
        self.assertEqual(consume("goes-on", *group, "6").stdout.split(), list("456789"))

    def test_messages_that_could_not_be_written_are_not_committed(self):
        produce("unwritten", "a\nb\n")
        reading = ("--topic", "unwritten", "--group", "unwritten", "--from-beginning", "--max-messages", "2")
        with open("/dev/full", "wb") as full:
            failed = subprocess.run([BIN / "kafka-console-consumer.sh", "--bootstrap-server", SERVERS.kafka, *reading], stdout=full,
                                    stderr=subprocess.PIPE, timeout=PATIENCE, check=False)
        self.assertIn(b"Unable to write", failed.stderr)
        self.assertEqual(ask("kafka-console-consumer.sh", *reading, "--timeout-ms", "5000").stdout, "a\nb\n")

    def test_a_slow_reader_gets_every_message_once(self):
        lines = [f"{i:0100}" for i in range(25_000)]
        produce("slow", "\n".join(lines))
        member = ("--group", "slow", "--consumer-property", "session.timeout.ms=6000", "--consumer-property", "heartbeat.interval.ms=500")
        words = [BIN / "kafka-console-consumer.sh", "--bootstrap-server", SERVERS.kafka, "--topic", "slow", "--from-beginning"]
        with subprocess.Popen([*words, "--timeout-ms", "1000"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as alone, \
                subprocess.Popen([*words, *member, "--max-messages", str(len(lines))], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                 text=True) as grouped:
            first = grouped.stdout.readline()
            time.sleep(7.5)
            for read in (alone.stdout.read(), first + grouped.stdout.read()):
                with self.subTest():
                    self.assertTrue(read.split() == lines, f"{len(read.split())} lines, {len(set(read.split()))} different ones")
            self.assertEqual(grouped.stderr.read(), f"Processed a total of {len(lines)} messages\n")
        self.assertRegex(ask("kafka-consumer-groups.sh", "--describe", "--group", "slow").stdout, r"25000 +25000 +0 ")

    def test_a_rebalance_repeats_nothing_for_a_slow_reader(self):
        lines = [f"{i:0100}" for i in range(5_000)]
        produce("slow-rebalance", "\n".join(lines))
        words = [BIN / "kafka-console-consumer.sh", "--bootstrap-server", SERVERS.kafka, "--group", "slow-rebalance", "--from-beginning",
                 "--consumer-property", "heartbeat.interval.ms=100", "--topic"]
        with subprocess.Popen([*words, "slow-rebalance", "--max-messages", str(len(lines))], stdout=subprocess.PIPE, text=True) as slow:
            first = slow.stdout.readline()
            with subprocess.Popen([*words, "slow-rebalance-other"]) as other:
                try:
                    state = ("kafka-consumer-groups.sh", "--describe", "--group", "slow-rebalance", "--state")
                    eventually(lambda: "PreparingRebalance" in ask(*state).stdout, PATIENCE, what="the group waits for the slow member")
                    time.sleep(1)
                    self.assertTrue((first + slow.stdout.read()).split() == lines)
                finally:
                    other.terminate()

    def test_a_signal_ends_a_member_whose_reader_has_stalled(self):
        produce("stalled", "\n".join(["x" * 100] * 5_000))
        words = [BIN / "kafka-console-consumer.sh", "--bootstrap-server", SERVERS.kafka, "--group", "stalled", "--from-beginning"]
        with subprocess.Popen([*words, "--topic", "stalled"], stdout=subprocess.PIPE, text=True) as stalled:
            stalled.stdout.readline()
            stalled.terminate()
            stalled.wait(PATIENCE)
            printed = 1 + len(stalled.stdout.readlines())
        self.assertGreaterEqual(printed + len(consume("stalled", *words[3:], "--timeout-ms", "1000").stdout.split()), 5_000)

    def test_two_members_share_the_partitions_and_the_rest_takes_over(self):
        topics("--create", "--topic", "shared", "--partitions", "4")
        lines = "".join(f"key{i}:{i}\n" for i in range(200))
        words = [BIN / "kafka-console-consumer.sh", "--bootstrap-server", SERVERS.kafka, "--topic", "shared", "--group",
                 "shared", "--from-beginning", "--property", "print.partition=true", "--consumer-property",
                 "heartbeat.interval.ms=100"]
        outputs = [SERVERS.folder / "member1", SERVERS.folder / "member2"]
        members = []
        for out in outputs:
            with out.open("wb") as file:
                members.append(subprocess.Popen(words, stdout=file, stderr=subprocess.DEVNULL))
        sent = 0

        def owners():
            """Partitions by member among the lines of one more round."""
            nonlocal sent
            before = [out.read_text().count("\n") for out in outputs]
            produce("shared", lines, "--property", "parse.key=true", "--property", "key.separator=:")
            sent += 200
            eventually(lambda: sum(out.read_text().count("\n") for out in outputs) >= sent, PATIENCE, what="all lines are read")
            return [{line.split("\t")[0] for line in out.read_text().splitlines()[count:]}
                    for out, count in zip(outputs, before)]

        try:
            eventually(lambda: sorted(map(len, owners())) == [2, 2], PATIENCE, what="both members read two partitions")
            members[0].send_signal(signal.SIGTERM)
            self.assertEqual(members[0].wait(PATIENCE), 143)
            eventually(lambda: len(owners()[1]) == 4, PATIENCE, what="the other member reads all")
        finally:
            for member in members:
                member.terminate()
                member.wait(PATIENCE)
        # Members that leave in order commit first: no line is read twice.
        self.assertEqual(sum(out.read_text().count("\n") for out in outputs), sent)


class GroupsOfKafka4(unittest.TestCase):
    def follow_advice(self, refused, feature):
        """Runs the command that a tool names when a feature is off."""
        advice = re.search(rf"run: (kafka-features\.sh .* {feature})$", refused.stdout + refused.stderr, re.MULTILINE)
        self.assertTrue(refused.returncode == 1 and advice, refused)
        run(*advice[1].split()).check_returncode()

    def test_the_consumer_protocol(self):
        topics("--create", "--topic", "modern", "--partitions", "2")
        produce("modern", "a\tb\nc\td\ne\tf\n", "--reader-property", "parse.key=true")
        reading = ("--from-beginning", "--command-property", "group.protocol=consumer", "--max-messages")
        self.follow_advice(consume("modern", *reading, "1"), "group.version=1")
        values = [consume("modern", "--group", "modern", *reading, count).stdout for count in ("1", "2")]
        self.assertEqual(sorted("".join(values).split()), ["b", "d", "f"])
        self.assertRegex(ask("kafka-groups.sh", "--list", "--consumer").stdout, r"\nmodern +Consumer +consumer ")
        self.assertRegex(ask("kafka-consumer-groups.sh", "--describe", "--group", "modern", "--state", "--verbose").stdout,
                         r"GROUP-EPOCH .*\nmodern .* uniform +Empty +\d+ +\d+ +0\n")

    def test_a_queue(self):
        def work(*words):
            return ask("kafka-console-share-consumer.sh", "--topic", "jobs", "--group", "workers", "--formatter-property",
                       "print.delivery=true", *words)

        def admin(*words):
            return ask("kafka-share-groups.sh", "--group", "workers", *words)

        topics("--create", "--topic", "jobs")
        produce("jobs", "a\nb\nc\n")
        self.assertIn("share.version=1", admin("--describe").stdout)
        self.follow_advice(work(), "share.version=1")
        ask("kafka-configs.sh", "--alter", "--group", "workers", "--add-config", "share.auto.offset.reset=earliest").check_returncode()
        eventually(lambda: "DYNAMIC_GROUP_CONFIG:share.auto.offset.reset=earliest" in
                   ask("kafka-configs.sh", "--describe", "--entity-type", "groups").stdout, PATIENCE, what="the setting")
        self.assertEqual(work("--max-messages", "1", "--release").stdout, "Delivery:1\ta\n")
        self.assertEqual(work("--max-messages", "2").stdout, "Delivery:2\ta\nDelivery:2\tb\n")
        # As in Kafka, the stored start offset passes an acknowledged record only with the next write.
        self.assertRegex(admin("--describe").stdout, r"\nworkers +jobs +0 +[01] +1\n")
        self.assertIn("is not a consumer group", ask("kafka-consumer-groups.sh", "--describe", "--group", "workers").stdout)
        self.assertRegex(admin("--reset-offsets", "--all-topics", "--to-earliest", "--execute").stdout, r"\nworkers +jobs +0 +0\n")
        self.assertEqual(work("--max-messages", "1", "--reject").stdout, "Delivery:1\ta\n")
        self.assertEqual(admin("--delete").stdout, "Deletion of requested share groups ('workers') was successful.\n")


class Administration(unittest.TestCase):
    def test_offsets_of_a_group(self):
        topics("--create", "--topic", "lag")
        produce("lag", "a\nb\nc\n")
        consume("lag", "--group", "behind", "--from-beginning", "--max-messages", "2")

        def groups(*words):
            return ask("kafka-consumer-groups.sh", *words).stdout

        self.assertIn("behind\n", groups("--list"))
        self.assertRegex(groups("--list", "--state", "empty"), r"\nbehind +Empty +\n")
        described = groups("--describe", "--group", "behind").splitlines()
        self.assertEqual(described[1].split(), ["GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG",
                                                "CONSUMER-ID", "HOST", "CLIENT-ID"])
        self.assertEqual(described[2].split(), ["behind", "lag", "0", "2", "3", "1", "-", "-", "-"])
        self.assertIn("Consumer group 'nobody' does not exist.", groups("--describe", "--group", "nobody"))
        reset = ("--reset-offsets", "--group", "behind", "--topic", "lag", "--to-earliest")
        self.assertEqual(groups(*reset, "--export", "--dry-run"), "lag,0,0\n\n")
        self.assertEqual(groups(*reset, "--execute").split()[4:], ["behind", "lag", "0", "0"])
        self.assertEqual(consume("lag", "--group", "behind", "--max-messages", "3").stdout, "a\nb\nc\n")
        self.assertEqual(groups("--delete", "--group", "behind"),
                         "Deletion of requested consumer groups ('behind') was successful.\n")

    def test_settings_at_run_time(self):
        topics("--create", "--topic", "settings")
        altered = ask("kafka-configs.sh", "--alter", "--entity-type", "topics", "--entity-name", "settings", "--add-config",
                      "retention.ms=1000,cleanup.policy=[compact,delete]")
        self.assertEqual((altered.returncode, altered.stdout), (0, "Completed updating config for topic settings.\n"))
        described = ("kafka-configs.sh", "--describe", "--topic", "settings")
        eventually(lambda: "  retention.ms=1000 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=1000" in
                   ask(*described).stdout,
                   PATIENCE, what="the setting is shown")
        self.assertIn("  cleanup.policy=compact,delete ", ask(*described).stdout)
        self.assertEqual(ask("kafka-configs.sh", "--alter", "--topic", "settings", "--delete-config", "nope").stderr,
                         "Invalid config(s): nope\n")

    def test_a_stored_setting_that_is_added_and_deleted_is_deleted(self):
        words = ("kafka-configs.sh", "--zookeeper", SERVERS.zk, "--entity-type", "users", "--entity-name", "both")
        run(*words, "--alter", "--add-config", "producer_byte_rate=1,consumer_byte_rate=1")
        run(*words, "--alter", "--add-config", "producer_byte_rate=2,consumer_byte_rate=2", "--delete-config", "producer_byte_rate")
        self.assertIn(" are consumer_byte_rate=2\n", run(*words, "--describe").stdout)

    def test_partitions(self):
        topics("--create", "--topic", "part", "--partitions", "2")
        produce("part", "a:1\na:2\n", "--property", "parse.key=true", "--property", "key.separator=:")
        ends = ask("kafka-get-offsets.sh", "--topic", "part").stdout
        self.assertEqual(sorted(line.split(":")[2] for line in ends.splitlines()), ["0", "2"])
        file = SERVERS.folder / "below.json"
        partition = next(line.split(":")[1] for line in ends.splitlines() if line.endswith(":2"))
        file.write_text('{"partitions": [{"topic": "part", "partition": %s, "offset": 1}], "version": 1}' % partition)
        self.assertIn(f"partition: part-{partition}\tlow_watermark: 1\n",
                      ask("kafka-delete-records.sh", "--offset-json-file", str(file)).stdout)
        self.assertEqual(ask("kafka-get-offsets.sh", "--topic-partitions", f"part:{partition}", "--time", "earliest").stdout,
                         f"part:{partition}:1\n")

    def test_throttles_are_cleared_although_a_topic_of_the_plan_is_gone(self):
        topics("--create", "--topic", "throttled", "--config", "leader.replication.throttled.replicas=0:0")
        file = SERVERS.folder / "plan.json"
        file.write_text(json.dumps({"version": 1, "partitions": [{"topic": name, "partition": 0, "replicas": [1]}
                                                                 for name in ("gone", "throttled")]}))
        self.assertEqual(ask("kafka-reassign-partitions.sh", "--cancel", "--reassignment-json-file", str(file)).returncode, 1)
        self.assertNotIn("0:0", ask("kafka-configs.sh", "--describe", "--topic", "throttled").stdout)

    def test_brokers(self):
        directories = json.loads(ask("kafka-log-dirs.sh", "--describe").stdout.splitlines()[2])
        self.assertEqual(directories["brokers"][0]["logDirs"][0]["logDir"], f"{SERVERS.folder}/kafka")
        versions = ask("kafka-broker-api-versions.sh").stdout
        self.assertTrue(versions.startswith(f"{SERVERS.kafka} (id: 1 rack: null) -> (\n\tProduce(0): 0 to 13 [usable: 13],\n"))


    def test_files_of_a_partition(self):
        topics("--create", "--topic", "dumped")
        produce("dumped", "k\tv\n", "--property", "parse.key=true")
        folder = SERVERS.folder / "kafka" / "dumped-0"
        log = folder / f"{0:020}.log"
        lines = run("kafka-dump-log.sh", "--print-data-log", "--files", str(log)).stdout.splitlines()
        self.assertEqual(lines[:2], [f"Dumping {log}", "Log starting offset: 0"])
        self.assertRegex(lines[2], r"^baseOffset: 0 lastOffset: 0 count: 1 baseSequence: 0 lastSequence: 0 .* isvalid: true$")
        self.assertRegex(lines[3], r"^\| offset: 0 CreateTime: \d+ keySize: 1 valueSize: 1 sequence: 0 headerKeys: \[\] key: k "
                                   r"payload: v$")


class Shell(unittest.TestCase):
    def one(self, *words):
        return run("zkCli.sh", "-server", SERVERS.zk, *words, env=SERVERS.env)

    def test_one_command(self):
        made = self.one("create", "/one", "hello")
        self.assertEqual((made.returncode, made.stderr), (0, "Created /one\n"))
        got = self.one("get", "/one")
        self.assertTrue(got.stdout.endswith("\nhello\n"))
        self.assertTrue(got.stdout.startswith(
            f"Connecting to {SERVERS.zk}\n\nWATCHER::\n\nWatchedEvent state:SyncConnected type:None path:null zxid: -1\n"))
        missing = self.one("get", "/nope")
        self.assertEqual((missing.returncode, missing.stderr), (1, "Node does not exist: /nope\n"))
        self.assertEqual(self.one("foo").returncode, 127)

    def test_nodes_without_data_are_null(self):
        self.one("create", "/null")
        self.assertTrue(self.one("get", "/null").stdout.endswith("\nnull\n"))
        self.one("create", "/empty", "")
        self.assertTrue(self.one("get", "/empty").stdout.endswith("\n\n"))

    def test_no_server(self):
        began = time.monotonic()
        gone = run("zkCli.sh", "-server", f"127.0.0.1:{free_port()}", "get", "/a")
        self.assertEqual(gone.returncode, 1)
        self.assertIn("KeeperErrorCode = ConnectionLoss", gone.stderr)
        self.assertLess(time.monotonic() - began, 5)

    def test_wrong_usage(self):
        self.assertEqual(self.one("get", "-v", "/a").returncode, 1)
        self.assertEqual(self.one("get").returncode, 1)
        self.assertEqual(run("zkCli.sh", "-bogus").returncode, 2)

    def test_a_dash_of_a_text_editor(self):
        self.assertEqual(run("zkCli.sh", "\u2013server", SERVERS.zk, "ls", "/").returncode, 0)

    def test_a_script_of_commands(self):
        script = ("create /s one\ncreate -s /s/n- x\ncreate -e /s/e y\ncreate /s two\nls /s\nget -w /s\nset /s three\n"
                  "set -v 9 /s four\ndelete /s\ndeleteall /s\nls /s\ngetAcl /\nquit\n")
        done = run("zkCli.sh", "-server", SERVERS.zk, stdin=script, env=SERVERS.env)
        self.assertEqual(done.returncode, 0)
        self.assertEqual(done.stderr.splitlines(), [
            "Created /s", "Created /s/n-0000000000", "Created /s/e", "Node already exists: /s", "version No is not valid : /s",
            "Node not empty: /s", "Node does not exist: /s"])
        self.assertIn("[e, n-0000000000]\none\n", done.stdout)
        self.assertRegex(done.stdout, r"WatchedEvent state:SyncConnected type:NodeDataChanged path:/s zxid: \d+\n")
        self.assertIn("'world,'anyone\n: cdrwa\n", done.stdout)

    def test_quotes_and_extra_words(self):
        script = ('create /q {"a":1,"b":[2]}\nget /q\nset /q hello world\nget /q\nset /q "two words"\nget /q\n'
                  "set /q it's\nget /q\nquit\n")
        done = run("zkCli.sh", "-server", SERVERS.zk, stdin=script, env=SERVERS.env)
        self.assertTrue(done.stdout.startswith(f"Connecting to {SERVERS.zk}\nWelcome to ZooKeeper!\n"))
        self.assertIn('\n{"a":1,"b":[2]}\nhello\ntwo words\nit\'s\n', done.stdout)

    def test_persistent_watches_and_quotas(self):
        script = ("create /w\naddWatch /w\ncreate /w/a 1\nset /w/a 2\nremovewatches /w\nset /w/a 3\nsetquota -n 1 /w\n"
                  "listquota /w\ndelquota /w\nlistquota /w\nquit\n")
        done = run("zkCli.sh", "-server", SERVERS.zk, stdin=script, env=SERVERS.env)
        events = re.findall(r"type:(\w+) path:(\S+)", done.stdout)
        self.assertEqual([event for event in events if event[0] != "None"],
                         [("NodeCreated", "/w/a"), ("NodeDataChanged", "/w/a"), ("PersistentWatchRemoved", "/w")])
        self.assertIn("[Warning]: the count quota you create is less than the existing count:2\n", done.stdout)
        self.assertIn("Output quota for /w count=1,bytes=-1=;byteHardLimit=-1;countHardLimit=-1\n", done.stdout)
        self.assertIn("quota for /w does not exist.\n", done.stderr)

    def test_a_stat(self):
        self.one("create", "/stat", "12345")
        lines = self.one("stat", "/stat").stdout.splitlines()[-11:]
        self.assertRegex(lines[0], r"^cZxid = 0x[0-9a-f]+$")
        self.assertRegex(lines[1], r"^ctime = [A-Z][a-z]{2} [A-Z][a-z]{2} \d\d \d\d:\d\d:\d\d UTC \d{4}$")
        self.assertEqual(lines[5:], ["cversion = 0", "dataVersion = 0", "aclVersion = 0", "ephemeralOwner = 0x0",
                                     "dataLength = 5", "numChildren = 0"])

    def test_deleteall_without_batches_reports_a_failure(self):
        self.one("create", "/kept", "", "world:anyone:cr")
        self.one("create", "/kept/child")
        refused = self.one("deleteall", "/kept", "-b", "0")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("/kept/child", refused.stderr)

    def test_a_chroot(self):
        self.one("create", "/root")
        self.assertEqual(run("zkCli.sh", "-server", SERVERS.zk + "/root", "create", "/below", "x").returncode, 0)
        self.assertTrue(self.one("ls", "/root").stdout.endswith("[below]\n"))

    def test_the_prompt(self):
        shell = Terminal("zkCli.sh", "-server", SERVERS.zk)
        shell.expect(f"[zk: {SERVERS.zk}(CONNECTED) 0] ")
        shell.type("ls /zookeeper\n")
        shell.expect("[config, quota]")
        shell.expect("(CONNECTED) 1] ")
        # Completed, taken from the history, and mended in the middle.
        shell.type("getAll\t/zoo\t/q\t\r")
        shell.expect("(CONNECTED) 1] getAllChildrenNumber /zookeeper/quota")
        shell.expect("(CONNECTED) 2] ")
        shell.type("\x1b[A\x1b[A\x01\x1b[3~\x1b[3~stat\x05x\x7f\r")
        shell.expect("numChildren = 2")
        shell.expect("(CONNECTED) 3] ")
        shell.type("quit\r")
        self.assertEqual(shell.end(), 0)


class Scripts(unittest.TestCase):
    def test_a_coordinator_starts_tells_and_stops(self):
        with tempfile.TemporaryDirectory() as folder:
            config = pathlib.Path(folder) / "zoo.cfg"
            config.write_text(f"tickTime=2000\ndataDir={folder}/data\nclientPort={free_port()}\n"
                              "clientPortAddress=127.0.0.1\nadmin.enableServer=false\n")

            def zk_server(action):
                return run("zkServer.sh", action, str(config), env=SERVERS.env)

            down = zk_server("status")
            self.assertEqual(down.returncode, 1)
            self.assertIn("Error contacting service. It is probably not running.", down.stdout)
            started = zk_server("start")
            self.assertEqual((started.returncode, started.stdout), (0, "Starting zookeeper ... STARTED\n"))
            try:
                self.assertEqual(started.stderr, f"ZooKeeper JMX enabled by default\nUsing config: {config}\n")
                self.assertIn("already running as process", zk_server("start").stdout)
                self.assertTrue(zk_server("status").stdout.endswith("Mode: standalone\n"))
                before = (pathlib.Path(folder) / "data/zookeeper_server.pid").read_text()
                self.assertEqual(zk_server("restart").returncode, 0)
                self.assertNotEqual((pathlib.Path(folder) / "data/zookeeper_server.pid").read_text(), before)
            finally:
                stopped = zk_server("stop")
            self.assertEqual((stopped.returncode, stopped.stdout), (0, "Stopping zookeeper ... STOPPED\n"))
            self.assertIn("no zookeeper to stop", zk_server("stop").stdout)

    def test_a_configuration_by_its_folder(self):
        with tempfile.TemporaryDirectory() as folder:
            (pathlib.Path(folder) / "zoo.cfg").write_text(f"dataDir={folder}/data\nclientPort={free_port()}\n")
            by_option = run("zkServer.sh", "--config", folder, "status")
            by_variable = run("zkServer.sh", "status", env=dict(SERVERS.env, ZOOCFGDIR=folder))
            for told in (by_option, by_variable):
                self.assertIn(f"Using config: {folder}/zoo.cfg\n", told.stderr)
                self.assertEqual(told.returncode, 1)
            self.assertIn(f'millrace-coordinator" "{folder}/zoo.cfg" >', run("zkServer.sh", "--config", folder, "print-cmd").stdout)
            self.assertEqual(run("zkServer.sh", "begin").returncode, 2)

    def test_variables_from_the_files_beside_the_configuration(self):
        with tempfile.TemporaryDirectory() as folder:
            port = free_port()
            (pathlib.Path(folder) / "zoo.cfg").write_text(f"dataDir={folder}/data\nclientPort={port}\nadmin.enableServer=false\n")
            (pathlib.Path(folder) / "zookeeper-env.sh").write_text('echo told\nWORDS="*"\n')
            (pathlib.Path(folder) / "java.env").write_text('SERVER_JVMFLAGS="-Dzookeeper.4lw.commands.whitelist=$WORDS"\n')
            env = dict(SERVERS.env, ZOOCFGDIR=folder)
            started = run("zkServer.sh", "start", env=env)
            try:
                self.assertEqual(started.returncode, 0, started.stdout + started.stderr)
                with socket.create_connection(("127.0.0.1", port), 5) as connection:
                    connection.sendall(b"ruok")
                    self.assertEqual(connection.recv(16), b"imok")
            finally:
                run("zkServer.sh", "stop", env=env)
            (pathlib.Path(folder) / "java.env").write_text("exit 3\n")
            self.assertIn("java.env", run("zkServer.sh", "start", env=env).stderr)

    def test_a_configuration_with_a_comment_behind_a_value(self):
        with tempfile.TemporaryDirectory() as folder:
            config = pathlib.Path(folder) / "zoo.cfg"
            config.write_text(f"dataDir={folder}/data\nclientPort={free_port()}\ntickTime=2000 # as in the article\n")
            told = run("zkServer.sh", "start", str(config), env=SERVERS.env)
            self.assertEqual(told.returncode, 1)
            self.assertTrue(told.stdout.startswith("Starting zookeeper ... FAILED TO START\n"), told.stdout)
            self.assertIn("zoo.cfg:3", told.stdout)
            self.assertFalse((pathlib.Path(folder) / "data/zookeeper_server.pid").exists())

    def test_the_stop_scripts_end_the_servers_of_this_user(self):
        # In a process namespace of its own: other servers of this user must live on.
        alone = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
        if shutil.which("unshare") is None or subprocess.run([*alone, "true"], capture_output=True).returncode != 0:
            report_unchecked("the stop scripts, because this user cannot create a process namespace")
            self.skipTest("process namespaces are not allowed here")
        with tempfile.TemporaryDirectory() as folder:
            zk_port, port = free_port(), free_port()
            (pathlib.Path(folder) / "zookeeper.properties").write_text(
                f"dataDir={folder}/zk\nclientPort={zk_port}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n")
            (pathlib.Path(folder) / "server.properties").write_text(
                f"broker.id=1\nlisteners=PLAINTEXT://127.0.0.1:{port}\nlog.dirs={folder}/kafka\n"
                f"zookeeper.connect=127.0.0.1:{zk_port}\n"
                "millrace.admin.listener=\n")
            script = f"""
                cd {folder}; export LOG_DIR={folder}/logs; bin={BIN}
                $bin/kafka-server-stop.sh; echo "stop $?"
                $bin/zookeeper-server-start.sh -daemon zookeeper.properties; echo "start $?"
                $bin/kafka-server-start.sh -daemon server.properties --override num.partitions=2; echo "start $?"
                until $bin/kafka-topics.sh --bootstrap-server 127.0.0.1:{port} --list >list; do :; done
                ps -ef | grep kafka | grep -cv grep
                $bin/kafka-server-stop.sh; echo "stop $?"
                while $bin/kafka-server-stop.sh >message; do :; done; cat message
                $bin/zookeeper-server-stop.sh; echo "stop $?"
                ls logs"""
            done = subprocess.run([*alone, "sh", "-c", script], capture_output=True, text=True, timeout=PATIENCE)
            self.assertEqual(done.stdout.splitlines(), [
                "No kafka server to stop", "stop 1", "start 0", "start 0", "1", "stop 0", "No kafka server to stop", "stop 0",
                "kafkaServer.out", "zookeeper.out"], done.stderr)

    def test_usage_of_the_start_scripts(self):
        without = run("kafka-server-start.sh")
        self.assertEqual(without.returncode, 1)
        self.assertEqual(without.stdout,
                         "USAGE: kafka-server-start.sh [-daemon] server.properties [--override property=value]*\n")
        self.assertEqual(run("zookeeper-server-start.sh").returncode, 1)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]], verbosity=1)
