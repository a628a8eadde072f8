#!/usr/bin/env python3
"""The tools as runbooks and newcomers use them: by class name, with the files of applications, and with wrong addresses.

Usage: cli_scripts.py BIN_DIRECTORY. Expected texts and exit statuses are those of Kafka 3.9's tools.
"""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest

from kazoo.client import KazooClient

from harness.cli_runs import BIN, PATIENCE, run
from harness.clients.kafka_asker import crc32c
from harness.free_port import free_port
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Broker
from harness.kafka_tls import Authority
from harness.waiting import eventually

FOLDER = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="cli-scripts-")))
CLUSTER = Cluster(BIN, FOLDER, ["min.insync.replicas=1", "default.replication.factor=2", "offsets.topic.replication.factor=1",
                                "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
                                "transaction.state.log.num.partitions=1",
                                "offsets.topic.num.partitions=1", "zookeeper.session.timeout.ms=5000"], count=2)
ENVIRONMENT = dict(os.environ, LOG_DIR=str(FOLDER / "logs"), ZOO_LOG_DIR=str(FOLDER / "logs"))
CONSUMER = "kafka-console-consumer.sh"
RESET = "kafka-streams-application-reset.sh"


def setUpModule():
    unittest.enterModuleContext(CLUSTER).start()


def write(name, *lines):
    (FOLDER / name).write_text("".join(f"{line}\n" for line in lines))
    return str(FOLDER / name)


def create(*topics, partitions=1):
    for topic in topics:
        CLUSTER.topics("--create", "--topic", topic, "--partitions", str(partitions)).check_returncode()


def produce(topic, lines, *words):
    done = CLUSTER.tool("kafka-console-producer.sh", "--topic", topic, *words, lines=lines)
    done.check_returncode()
    return done


def consume(topic, count, *words):
    return CLUSTER.tool(CONSUMER, "--topic", topic, "--from-beginning", "--max-messages", str(count), *words)


class Background:
    """A tool that runs until the with statement ends."""

    def __init__(self, name, *words):
        self.output = tempfile.TemporaryFile(dir=FOLDER)
        self.process = subprocess.Popen([BIN / name, *words], stdin=subprocess.DEVNULL, stdout=self.output, stderr=self.output)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.output.close()

    def text(self):
        return os.pread(self.output.fileno(), 1 << 20, 0).decode()

    def expect(self, text):
        try:
            eventually(lambda: text in self.text(), PATIENCE, what=text)
        except AssertionError as error:
            raise AssertionError(f"{error}; the output is {self.text()!r}") from None


class Names(unittest.TestCase):
    def test_help_and_misspelled_commands(self):
        self.assertEqual(run("millrace", "help", "dev").stdout, run("millrace", "dev", "--help").stdout)
        self.assertIn("did you mean dev?", run("millrace", "dve").stderr)
        self.assertRegex(run("millrace", "--help").stdout, r"reassign +Move partitions")

    def test_every_link_is_a_tool_or_says_what_to_use(self):
        missing = set()
        for link in (path.name for path in BIN.glob("*.sh") if path.is_symlink()):
            done = run(link, "--help")
            if done.returncode == 0:
                self.assertNotIn("Usage: millrace <command>", done.stdout, link)
            else:
                self.assertRegex(done.stderr, rf"^Millrace does not offer {link}\. .*Use ")
                missing.add(link)
        self.assertLessEqual({"kafka-mirror-maker.sh", "kafka-jmx.sh", "connect-distributed.sh", "trogdor.sh"}, missing)

    def test_tools_run_by_their_old_and_new_classes(self):
        create("classes")
        produce("classes", "a\nb\n")
        for name in ("kafka.tools.GetOffsetShell", "org.apache.kafka.tools.GetOffsetShell"):
            done = run("kafka-run-class.sh", "-loggc", "-Xmx1G", name, "--broker-list", CLUSTER.addresses, "--topic", "classes")
            self.assertEqual((done.returncode, done.stdout), (0, "classes:0:2\n"))
        segment = CLUSTER.brokers[0].data / "classes-0" / f"{0:020}.log"
        eventually(lambda: "payload: b" in run("kafka-run-class.sh", "kafka.tools.DumpLogSegments", "--print-data-log", "--files",
                                               str(segment)).stdout, PATIENCE, what="the records in the dump")
        shell = run("kafka-run-class.sh", "org.apache.zookeeper.ZooKeeperMain", "-server", CLUSTER.zookeeper.address, "ls", "/brokers/ids")
        self.assertIn("[0, 1]", shell.stdout)
        for name, advice in (("kafka.tools.JmxTool", "Prometheus"), ("kafka.tools.GetOfsetShell", "GetOffsetShell?"), ("a.Kafka", "JVM")):
            done = run("kafka-run-class.sh", name)
            self.assertEqual(done.returncode, 1)
            self.assertIn(advice, done.stderr)

    def test_zk_env_can_be_sourced(self):
        write("java.env", "JVMFLAGS=-Da=b")
        script = f'set -eu; . "{BIN}/zkEnv.sh" --config "{FOLDER}"; echo "$ZOOCFG $JVMFLAGS $ZOOBINDIR"'
        done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, timeout=PATIENCE)
        self.assertEqual(done.stdout, f"{FOLDER}/zoo.cfg -Da=b {BIN}\n", done.stderr)


class Console(unittest.TestCase):
    def test_all_three_line_ends(self):
        create("ends")
        produce("ends", "k:a\rk:b\r\nk:c\nk:d\r", "--property", "parse.key=True", "--property", "key.separator=:")
        self.assertEqual(consume("ends", 4, "--property", "print.key=True").stdout, "k\ta\nk\tb\nk\tc\nk\td\n")
        self.assertIn("byte order mark", produce("ends", "\ufeffe\n").stderr)

    def test_what_java_would_send_differently_gets_a_warning(self):
        create("raw")
        done = subprocess.run([BIN / "kafka-console-producer.sh", "--bootstrap-server", CLUSTER.addresses, "--topic", "raw"],
                              input=b"caf\xc3\xa9\ncaf\xe9\nth\xe9\n", capture_output=True, timeout=PATIENCE, check=True)
        self.assertEqual(re.findall(rb"line (\d) is not UTF-8", done.stderr), [b"2"])
        headers = produce("raw", "a:1^b:2\tv\n", "--property", "parse.headers=true", "--property", "headers.separator=^")
        self.assertIn("'^' is taken literally", headers.stderr)

    def test_the_file_of_an_application(self):
        create("app", partitions=2)
        settings = write("app.properties", "group.id=app", "interceptor.classes=com.example.Audit", "transactional.id=app-1",
                         "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner", "group.protocol=consumer",
                         "partition.assignment.strategy=com.example.Own,org.apache.kafka.clients.consumer.CooperativeStickyAssignor",
                         "spring.kafka.bootstrap-servers=${KAFKA:localhost:9092}", "application.id=app", "value.serializer=a.B")
        sent = produce("app", "a\nb\n", "--producer.config", settings, "--property", "schema.registry.url=none")
        for key in ("interceptor.classes", "transactional.id", "spring.kafka.bootstrap-servers", "schema.registry.url"):
            self.assertRegex(sent.stderr, f"WARNING: .*{key}")
        with Background(CONSUMER, "--bootstrap-server", CLUSTER.addresses, "--topic", "app", "--from-beginning", "--consumer.config",
                        settings, "--property", "print.partition=true") as reader:
            for text in ("Partition:0\ta\n", "Partition:1\tb\n", "com.example.Own", "going on with the classic protocol"):
                reader.expect(text)
            self.assertIn("cooperative-sticky", CLUSTER.tool("kafka-consumer-groups.sh", "--describe", "--group", "app", "--state").stdout)


class Mistakes(unittest.TestCase):
    def test_the_cause_of_silence_is_named(self):
        authority = Authority(FOLDER / "authority")
        plain, login, secure, proxied, closed = (f"127.0.0.1:{free_port()}" for _ in range(5))
        broker = Broker([BIN / "millrace-broker"], FOLDER / "closed", f"{CLUSTER.zookeeper.address}/closed", settings=[
            f"listeners=PLAINTEXT://{plain},SASL_PLAINTEXT://{login},SSL://{secure},PROXIED://{proxied}",
            f"advertised.listeners=PLAINTEXT://{plain},PROXIED://{closed}", "sasl.enabled.mechanisms=PLAIN",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SSL:SSL,PROXIED:PLAINTEXT",
            'listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required '
            'user_a="b";', "auto.create.topics.enable=false", *authority.properties(authority.issue("broker"))])
        self.addCleanup(broker.kill)
        broker.start()
        cases = (((CONSUMER, "--topic", "t", "--bootstrap-server", closed), f"No answer from {closed} yet"),
                 ((CONSUMER, "--topic", "typo", "--bootstrap-server", plain), "Topic typo does not exist"),
                 (("kafka-console-producer.sh", "--topic", "t", "--bootstrap-server", login), "may want a login"),
                 (("kafka-configs.sh", "--describe", "--topic", "t", "--bootstrap-server", secure), "TLS"),
                 (("kafka-consumer-groups.sh", "--list", "--bootstrap-server", proxied), "advertised.listeners"),
                 (("kafka-topics.sh", "--list", "--bootstrap-server", CLUSTER.zookeeper.address), "this is ZooKeeper"),
                 (("kafka-topics.sh", "--list", "--zookeeper", plain), "this is a Kafka broker"))
        with contextlib.ExitStack() as stack:
            for tool, text in [(stack.enter_context(Background(*words)), text) for words, text in cases]:
                tool.expect(text)

    def test_a_missing_partition_is_not_waited_for(self):
        create("kept")
        produce("kept", "a\n")
        rows = [{"topic": topic, "partition": partition, "offset": 1} for topic, partition in (("gone", 0), ("kept", 0), ("kept", 7))]
        done = CLUSTER.tool("kafka-delete-records.sh", "--offset-json-file", write("rows.json", json.dumps({"partitions": rows})))
        self.assertRegex(done.stdout, "gone-0\terror: .*does not host.*\n.*kept-0\tlow_watermark: 1\n.*kept-7\terror: .*no such partition")
        done = CLUSTER.tool("kafka-consumer-groups.sh", "--group", "kept", "--reset-offsets", "--topic", "kept:0,7", "--to-earliest")
        self.assertIn("kept-7: the topic has no such partition", done.stdout + done.stderr)

    def test_a_daemon_that_cannot_start_says_why(self):
        missing = run("kafka-server-start.sh", "-daemon", "missing.properties", env=ENVIRONMENT)
        self.assertEqual(missing.returncode, 1)
        self.assertIn("missing.properties", missing.stderr)
        settings = write("taken.properties", f"listeners=PLAINTEXT://{CLUSTER.brokers[0].address}", f"log.dirs={FOLDER}/taken",
                         f"zookeeper.connect={CLUSTER.zookeeper.address}/taken", "millrace.admin.listener=")
        taken = run("kafka-run-class.sh", "-daemon", "-name", "kafkaServer", "kafka.Kafka", settings, env=ENVIRONMENT)
        self.assertEqual(taken.returncode, 1)
        self.assertIn("in use", taken.stderr)
        self.assertNotIn("missing.properties", taken.stderr)

    def test_a_member_without_a_quorum_is_running(self):
        (FOLDER / "member").mkdir()
        write("member/myid", "1")
        settings = write("member.cfg", f"dataDir={FOLDER}/member", f"clientPort={free_port()}", "clientPortAddress=127.0.0.1",
                         "initLimit=5", "syncLimit=2", "admin.enableServer=false",
                         *(f"server.{number}=127.0.0.1:{free_port()}:{free_port()}" for number in (1, 2, 3)))
        with Background("kafka-run-class.sh", "org.apache.zookeeper.server.quorum.QuorumPeerMain", settings):
            eventually(lambda: "waits for a quorum" in run("zkServer.sh", "status", settings).stdout, PATIENCE,
                       what="the note about the quorum")


class StreamsReset(unittest.TestCase):
    def reset(self, application, *words):
        return CLUSTER.tool(RESET, "--application-id", application, *words)

    def committed(self, group):
        table = CLUSTER.tool("kafka-consumer-groups.sh", "--describe", "--group", group).stdout
        return dict(re.findall(rf"^{group} +(\S+) +0 +(\d+)", table, re.MULTILINE))

    def test_offsets_are_reset_and_only_internal_topics_are_deleted(self):
        create("words", "through", "counts-store-changelog", "counts-output", "countsx-changelog")
        produce("words", "a\nb\nc\n")
        produce("through", "a\n")
        consume("words", 3, "--group", "counts").check_returncode()
        words = ("--input-topics", "words", "--intermediate-topics", "through")
        self.assertIn("internal topics [counts-store-changelog]", self.reset("counts", *words, "--dry-run").stdout)
        self.assertEqual(self.reset("counts", *words, "--internal-topics", "counts-output").returncode, 1)
        self.assertEqual(self.committed("counts"), {"words": "3"})
        done = self.reset("counts", *words, "--shift-by", "-2")
        self.assertEqual((done.returncode, done.stdout.splitlines()), (0, [
            "Reset-offsets for input topics [words]", "Seek-to-end for intermediate topics [through]",
            "Following input topics offsets will be reset to (for consumer group counts)", "Topic: words Partition: 0 Offset: 1",
            "Following intermediate topics offsets will be reset to end (for consumer group counts)", "Topic: through", "Done.",
            "Deleting inferred internal topics [counts-store-changelog]", "Done."]))
        self.assertEqual(self.committed("counts"), {"words": "1", "through": "1"})
        eventually(lambda: re.findall("counts.*", CLUSTER.topics("--list").stdout) == ["counts-output", "countsx-changelog"], PATIENCE,
                   what="the deletion")
        for scenario, offset in ((("--from-file", write("plan.csv", "words,0,2")), "2"), (("--to-offset", "9"), "3"), ((), "0")):
            self.assertEqual(self.reset("counts", "--input-topics", "words", *scenario).returncode, 0)
            self.assertEqual(self.committed("counts")["words"], offset)
        self.assertEqual(self.reset("counts", "--input-topics", "absent").returncode, 1)

    def test_a_plan_with_a_foreign_partition_changes_nothing(self):
        create("planned", "plan-store-changelog")
        done = self.reset("plan", "--input-topics", "planned", "--from-file", write("foreign.csv", "planned,0,0", "other,0,0"))
        self.assertEqual(done.returncode, 1)
        self.assertIn("line 2: other-0 is not a partition", done.stderr)
        self.assertIn("plan-store-changelog", CLUSTER.topics("--list").stdout)

    def test_the_consumer_settings_of_the_file_decide_the_offsets(self):
        def planned(setting, *scenario):
            done = self.reset("fresh", "--input-topics", "open,", "--config-file", write("reset.properties", setting),
                              "--dry-run", *scenario)
            return int(re.search(r"Offset: (\d+)", done.stdout)[1]) if done.returncode == 0 else None

        create("open")
        produce("open", "a\nb\nc\n")
        self.assertEqual([planned(f"auto.offset.reset={policy}", "--shift-by", "1") for policy in ("earliest", "latest", "none", "first")],
                         [1, 3, None, None])
        with Background("kafka-producer-perf-test.sh", "--topic", "open", "--num-records", "1000", "--record-size", "1", "--throughput",
                        "10", "--transactional-id", "open", "--transaction-duration-ms", "50000", "--producer-props",
                        f"bootstrap.servers={CLUSTER.addresses}"):
            eventually(lambda: planned("isolation.level=read_uncommitted", "--to-latest") > 3, PATIENCE,
                       what="records of an open transaction")
            self.assertEqual(planned("isolation.level=read_committed", "--to-latest"), 3)
            self.assertEqual(planned("isolation.level=read_committed", "--to-offset", "4"), 3)

    def test_a_running_application_is_refused_without_force(self):
        create("live")
        produce("live", "first\n")
        with Background(CONSUMER, "--bootstrap-server", CLUSTER.addresses, "--topic", "live", "--group", "live", "--from-beginning") as app:
            app.expect("first\n")
        self.assertIn("is still active", self.reset("live", "--input-topics", "live").stderr)
        self.assertEqual(self.reset("live", "--input-topics", "live", "--force").returncode, 0)
        self.assertEqual(self.committed("live"), {"live": "0"})


class Administration(unittest.TestCase):
    def test_replica_verification_finds_a_changed_checksum(self):
        create("copies")
        produce("copies", "a\nb\n", "--sync")
        words = ("kafka-replica-verification.sh", "--broker-list", CLUSTER.addresses, "--topics-include", "cop.*", "--time", "-2",
                 "--report-interval-ms", "0", "--max-wait-ms", "50")
        with Background(*words) as tool:
            tool.expect(": max lag is 0 for partition copies-0 at offset 2 among 1 partitions\n")
            self.assertNotIn("checksum", tool.text())
            tool.process.send_signal(signal.SIGTERM)
            self.assertEqual(tool.process.wait(PATIENCE), 143)
        with open(CLUSTER.brokers[1].data / "copies-0" / f"{0:020}.log", "r+b") as segment:
            # The first batch gets another value and the checksum for it: a broker does not serve a damaged batch.
            size = int.from_bytes(segment.read(12)[8:], "big")
            checked = segment.read(size)[9:-2] + b"z\0"
            segment.seek(17)
            segment.write(crc32c(checked).to_bytes(4, "big") + checked)
        with Background(*words) as tool:
            tool.expect("partition copies-0 has unmatched checksum at offset 0")

    def test_deleteall_with_a_listing_above_the_default_packet_size(self):
        znodes = KazooClient(CLUSTER.zookeeper.address)
        znodes.start()
        self.addCleanup(znodes.stop)
        for number in range(150):
            znodes.create(f"/crowded/{number:010000}", makepath=True)
        run("zkCli.sh", "-server", CLUSTER.zookeeper.address, "deleteall", "/crowded", "-b", "50",
            env=dict(ENVIRONMENT, CLIENT_JVMFLAGS="-Djute.maxbuffer=50000000")).check_returncode()
        self.assertIsNone(znodes.exists("/crowded"))

    def test_scram_with_a_mail_address_and_a_generated_password(self):
        module, address = "org.apache.kafka.common.security.scram.ScramLoginModule", f"127.0.0.1:{free_port()}"
        broker = Broker([BIN / "millrace-broker"], FOLDER / "scram", f"{CLUSTER.zookeeper.address}/scram")
        broker.settings = [f"listeners=PLAINTEXT://{broker.address},SASL_PLAINTEXT://{address}", "sasl.enabled.mechanisms=SCRAM-SHA-512",
                           f"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config={module} required;"]
        self.addCleanup(broker.kill)
        broker.start()
        user, password = "ops@example.test", "a+B/c@1$x=="
        run("kafka-configs.sh", "--bootstrap-server", broker.address, "--alter", "--user", user, "--add-config",
            f"SCRAM-SHA-512=[password={password}]").check_returncode()
        login = write("scram.properties", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512",
                      f"sasl.jaas.config={module} required \\", f"  username='{user}' \\", f"  password='{password}';")
        eventually(lambda: run("kafka-topics.sh", "--bootstrap-server", address, "--command-config", login, "--list").returncode == 0,
                   PATIENCE, what="the login")

    def test_storage(self):
        self.assertRegex(run("kafka-storage.sh", "random-uuid").stdout, r"^\w[\w-]{21}\n$")
        broker = CLUSTER.brokers[1]
        info = run("kafka-storage.sh", "info", "-c", broker.config)
        self.assertEqual(info.returncode, 0)
        self.assertRegex(info.stdout, rf"^Found log directory:\n  {broker.data}\n\nFound metadata: {{broker.id=1, cluster.id=.*version=0}}")
        absent = run("kafka-storage.sh", "info", "-c", write("absent.properties", f"log.dirs={FOLDER}/absent"))
        self.assertEqual((absent.returncode, absent.stdout), (1, f"Found problem:\n  {FOLDER}/absent does not exist\n\n"))
        refused = run("kafka-storage.sh", "format", "-t", "abc", "-c", broker.config, "--ignore-formatted")
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, "for a legacy cluster.*\nSkip this step")

    def test_a_cluster_has_no_features_until_they_are_raised(self):
        described = CLUSTER.tool("kafka-features.sh", "describe")
        self.assertEqual(described.stdout.count("FinalizedVersionLevel: 0\t"), 6, described)
        checked = CLUSTER.tool("kafka-features.sh", "upgrade", "--release-version", "4.0", "--dry-run")
        self.assertEqual(checked.stdout, "group.version can be upgraded to 1.\ntransaction.version can be upgraded to 2.\n")
        upgraded = CLUSTER.tool("kafka-features.sh", "upgrade", "--metadata", "3.7")
        self.assertEqual((upgraded.returncode, upgraded.stderr), (1, "1 out of 1 operation(s) failed.\n"))
        self.assertIn("Could not upgrade metadata.version to 19. ", upgraded.stdout)

    def test_loggers_are_checked_before_they_are_changed(self):
        nameless = CLUSTER.tool("kafka-configs.sh", "--describe", "--entity-type", "broker-loggers")
        self.assertEqual(nameless.stderr, "an entity name must be specified with --describe of broker-loggers\n")
        alter = ("kafka-configs.sh", "--broker-logger", "1", "--alter", "--add-config")
        self.assertEqual(CLUSTER.tool(*alter, "no.such=DEBUG").stderr, "Invalid broker logger(s): no.such\n")
        self.assertEqual(CLUSTER.tool(*alter, "kafka.authorizer.logger=WARN").stdout, "Completed updating config for broker-logger 1.\n")
        self.assertIn("kafka.authorizer.logger=WARN", CLUSTER.tool("kafka-configs.sh", "--broker-logger", "1", "--describe").stdout)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]], verbosity=1)
