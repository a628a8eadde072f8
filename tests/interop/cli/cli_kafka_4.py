#!/usr/bin/env python3
"""Types the same lines into the tools of Kafka 4 and into ours, against a Kafka 4 broker and against three of ours, and compares the
output and the exit status. Then runs our consumers of the new protocols while brokers are killed.

Usage: cli_kafka_4.py BIN_DIRECTORY [kafka|millrace|kills ...]. Exit 77 (skipped) without a JDK or Maven. Names that begin with "@"
belong to one side; both sides look at the groups that have other names.
"""
import contextlib
import json
import pathlib
import re
import subprocess
import sys
import tempfile

from harness.cli_runs import BIN, PATIENCE, run
from harness.clients.tool_comparison import Comparison
from harness.java_tools import CLASSES_OF_KAFKA_4, JavaTools
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks
from harness.servers.kraft import kafka_4_jars, kraft_broker
from harness.waiting import eventually
from harness.zk_servers import SKIPPED

SETTINGS = [*(f"group.{kind}.{bound}heartbeat.interval.ms=200" for kind in ("consumer", "share") for bound in ("", "min.")),
            "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=2", "share.coordinator.state.topic.num.partitions=2",
            "transaction.state.log.num.partitions=1"]
ALONE = [f"{topic}.{key}=1" for topic in ("transaction.state.log", "share.coordinator.state.topic")
         for key in ("replication.factor", "min.isr")]
TOPICS = ("t", "__consumer_offsets", "__share_group_state")
FEATURES = "millrace.new.cluster.features=true"
CONSUMER, SHARE_CONSUMER = "kafka-console-consumer.sh", "kafka-console-share-consumer.sh"
NEW_PROTOCOL = ("--command-property", "group.protocol=consumer")


def in_any_order(text):
    """A list of all groups also has those of the other side."""
    return sorted(re.sub("(jv|mr)-", "@", text).splitlines())


def without_text(_):
    """For a wrong command line, after which Java's tools print their usage."""
    return ""


class Bench:
    """One cluster, with our tools to prepare it and both kinds of tools to compare."""

    def __init__(self, checks, java, address, folder):
        self.checks, self.java, self.folder = checks, java, folder
        self.bootstrap = ["--bootstrap-server", address]

    def ours(self, tool, *words, stdin=""):
        done = run(tool, *self.bootstrap, *words, stdin=stdin)
        assert done.returncode == 0, done
        return done.stdout

    def same(self, tool):
        return Comparison(self.checks, tool, self.java, self.bootstrap).same

    def fill(self, topic, partitions, count):
        self.ours("kafka-topics.sh", "--create", "--topic", topic, "--partitions", str(partitions))
        self.ours("kafka-console-producer.sh", "--topic", topic, "--reader-property", "parse.key=true",
                  stdin="".join(f"k{number}\t{number}\n" for number in range(count)))

    def start_at_earliest(self, group):
        self.ours("kafka-configs.sh", "--alter", "--group", group, "--add-config", "share.auto.offset.reset=earliest")
        eventually(lambda: "earliest" in self.ours("kafka-configs.sh", "--describe", "--group", group), PATIENCE, what="the setting")

    @contextlib.contextmanager
    def member(self, tool, *words):
        """Yields a function that returns the lines that the tool has printed."""
        with tempfile.NamedTemporaryFile(dir=self.folder) as output:
            process = subprocess.Popen([BIN / tool, *self.bootstrap, *words], stdout=output)
            try:
                yield lambda: pathlib.Path(output.name).read_text().splitlines()
                self.checks.equal(f"the status of {tool} {words} before it is stopped", process.poll(), None)
            finally:
                process.terminate()
                process.wait(2 * PATIENCE)

    def wait_for(self, pattern, tool, *words):
        eventually(lambda: re.search(pattern, run(tool, *self.bootstrap, *words).stdout), PATIENCE, 0.1, what=f"{pattern} from {tool}")


def compare_views(same, group):
    for view in ("--offsets", "--members", "--state"):
        for verbose in ((), ("--verbose",)):
            same("--describe", "--group", group, view, *verbose, out=in_any_order)


def compare_consumer_groups(bench):
    tool = "kafka-consumer-groups.sh"
    same = bench.same(tool)
    bench.fill("orders", 3, 12)
    joining = ("--topic", "orders", "--group", "audit", "--from-beginning", "--command-property", "auto.commit.interval.ms=100")
    with bench.member(CONSUMER, *joining, *NEW_PROTOCOL, "--command-property", "group.remote.assignor=range") as first:
        bench.wait_for(r"(?s)( 0 +\S{22} .*){3}", tool, "--describe", "--group", "audit")
        with bench.member(CONSUMER, *joining, "--command-property", "group.instance.id=old", "--command-property",
                          "heartbeat.interval.ms=200") as second:
            bench.wait_for(r"Stable +2\n", tool, "--describe", "--group", "audit", "--state")
            compare_views(same, "audit")
            same("--list", "--type", "consumer", "--state", "stable")
            same("--reset-offsets", "--group", "audit", "--all-topics", "--to-earliest", "--execute", out=lambda text: text.split("\n")[1])
            bench.checks.equal("the records of two members", sorted(map(int, first() + second())), list(range(12)))
    for regex in ("orders-.*", "[a", "(?=a)"):
        Comparison(bench.checks, tool, bench.java, []).same("--validate-regex", regex, out=lambda text: text.split(":")[0])
    bench.same(CONSUMER)("--topic", "orders", "--group", "@g", "--from-beginning", "--max-messages", "12", *NEW_PROTOCOL,
                         "--formatter-property", "print.delivery=true", "--formatter-property", "print.epoch=true", out=in_any_order)
    bench.ours(CONSUMER, "--topic", "orders", "--group", "gone", "--from-beginning", "--max-messages", "12", *NEW_PROTOCOL)
    compare_views(same, "gone")
    same("--delete", "--group", "@g")


def compare_share_consumers(bench):
    same = bench.same(SHARE_CONSUMER)
    bench.fill("few", 1, 4)
    for side in ("jv-", "mr-"):
        bench.start_at_earliest(f"{side}q")
    exact = ("--command-property", "share.acquire.mode=record_limit", "--command-property", "max.poll.records=1")
    reading = ("--topic", "few", "--group", "@q", "--formatter-property", "print.offset=true")
    same(*reading, "--max-messages", "1", "--release", "--formatter-property", "print.delivery=true")
    same(*reading, "--max-messages", "1", "--reject", *exact)
    same(*reading, "--max-messages", "3", "--formatter-property", "print.key=true", out=in_any_order)
    same(*reading, "--timeout-ms", "1500", code=0)
    same(*reading, "--reject", "--release")
    same(*reading, "--command-property", "group.id=other", code=1)
    same("--group", "@q")


def compare_share_groups(bench):
    tool = "kafka-share-groups.sh"
    same = bench.same(tool)
    bench.fill("jobs", 2, 10)
    bench.start_at_earliest("workers")
    with bench.member(SHARE_CONSUMER, "--topic", "jobs", "--group", "workers") as lines:
        bench.wait_for(r"(?s)( 0\n.*){2}", tool, "--describe", "--group", "workers")
        bench.checks.equal("the records of a share consumer", sorted(map(int, lines())), list(range(10)))
        compare_views(same, "workers")
        same("--list", "--state", "stable")
        same("--delete", "--group", "workers", "--group", "audit", out=in_any_order)
        same("--delete-offsets", "--group", "workers", "--topic", "jobs")
        same("--reset-offsets", "--group", "workers", "--all-topics", "--to-latest", "--execute", out=without_text)
    compare_views(same, "workers")
    same("--list", out=in_any_order)
    for group in ("nobody", "audit"):
        same("--describe", "--group", group)
    reset = ("--reset-offsets", "--group", "@r")
    offsets = bench.folder / "offsets.csv"
    offsets.write_text("jobs,0,1\njobs,1,2\n")
    for words in (("--topic", "jobs", "--to-earliest", "--execute"), ("--topic", "jobs:1", "--to-latest", "--dry-run"),
                  ("--all-topics", "--to-offset", "3", "--execute"), ("--all-topics", "--to-current", "--dry-run", "--export"),
                  ("--all-topics", "--to-datetime", "2020-01-01T00:00:00.000", "--dry-run"), ("--from-file", str(offsets), "--execute")):
        same(*reset, *words, out=in_any_order)
    same("--describe", "--group", "@r")
    same("--delete-offsets", "--group", "@r", "--topic", "jobs", "--topic", "absent")
    same("--describe", "--group", "@r")
    same("--delete", "--group", "@r")
    same("--delete", "--group", "nobody")
    for words in ((*reset, "--topic", "jobs", "--to-earliest"), (*reset, "--to-earliest", "--execute"), ("--describe",),
                  ("--list", "--members"), ("--list", "--state", "Assigning"), ("--delete", "--group", "a", "--topic", "t"),
                  ("--list", "--delete", "--all-groups"), ("--delete", "--group", "a", "--all-topics"),
                  (*reset, "--topic", "jobs", "--all-topics", "--to-latest", "--execute"),
                  (*reset, "--topic", "jobs", "--from-file", str(offsets), "--execute"),
                  (*reset, "--all-topics", "--from-file", str(offsets), "--execute")):
        same(*words, code=1, out=without_text)


def compare_other_tools(bench):
    groups = bench.same("kafka-groups.sh")
    for words in ((), ("--consumer",), ("--share",), ("--streams",), ("--group-type", "Share"), ("--protocol", "consumer")):
        groups("--list", *words, out=in_any_order)
    groups("--list", "--share", "--consumer")
    groups("--list", "--group-type", "other")
    configs = bench.same("kafka-configs.sh")
    configs("--describe", "--group", "@c")
    configs("--alter", "--entity-type", "groups", "--entity-name", "@c", "--add-config", "consumer.session.timeout.ms=50000")
    bench.wait_for("50000", "kafka-configs.sh", "--describe", "--group", "mr-c")
    configs("--describe", "--group", "@c")
    configs("--describe", "--group", "@c", "--all")
    configs("--describe", "--entity-type", "groups", out=in_any_order)
    configs("--alter", "--group", "@c", "--delete-config", "consumer.session.timeout.ms,share.isolation.level")
    configs("--alter", "--group", "@c", "--add-config", "consumer.session.timeout.ms=1")
    cluster = Comparison(bench.checks, "kafka-cluster.sh", bench.java, []).same
    # Which version a tool could use depends on the tool.
    cluster("api-versions", *bench.bootstrap, out=lambda text: re.sub(r" \[(un)?usable.*?\]", "", text))
    cluster("list-endpoints", *bench.bootstrap)
    cluster("list-endpoints", *bench.bootstrap, "--include-fenced-brokers")


def run_older_tools(bench):
    """The tools of Kafka 3.9 must cope with the higher versions that the broker lists."""
    bench.ours("kafka-producer-perf-test.sh", "--topic", "jobs", "--num-records", "50", "--record-size", "9", "--throughput", "-1",
               "--transaction-duration-ms", "100", "--transactional-id", "teller", "--warmup-records", "10")
    bench.ours("kafka-consumer-perf-test.sh", "--include", "job.", "--num-records", "60",
               "--command-property", "isolation.level=read_committed")
    bench.ours("kafka-e2e-latency.sh", "--topic", "few", "--num-records", "3", "--producer-acks", "all", "--record-size", "9",
               "--num-headers", "2")
    transactions = bench.same("kafka-transactions.sh")
    transactions("forceTerminateTransaction", "--transactionalId", "teller")
    for pattern in ("tell.*", "tell"):
        transactions("list", "--transactional-id-pattern", pattern)
    bench.same("kafka-get-offsets.sh")("--topic", "jobs")
    for tool, *words in (("kafka-topics.sh", "--describe"), ("kafka-log-dirs.sh", "--describe"), ("kafka-broker-api-versions.sh",),
                         ("kafka-reassign-partitions.sh", "--list"), ("kafka-configs.sh", "--describe", "--topic", "jobs", "--all"),
                         ("kafka-streams-application-reset.sh", "--application-id", "app", "--input-topics", "jobs")):
        bench.checks.check(f"{tool} prints something", bench.ours(tool, *words))
    formatted = bench.ours(CONSUMER, "--topic", "__consumer_offsets", "--from-beginning", "--timeout-ms", "1000", "--formatter",
                           "org.apache.kafka.tools.consumer.OffsetsMessageFormatter")
    bench.checks.check("the formatter shows offsets and skips the records of the new groups", '"group":"audit"' in formatted, formatted)


def compare(checks, java, address, folder):
    bench = Bench(checks, java, address, folder)
    for part in (compare_consumer_groups, compare_share_consumers, compare_share_groups, compare_other_tools, run_older_tools):
        part(bench)


def survive_kills(checks, folder):
    """Two members of each kind read on while every broker is killed once, and together they miss no record."""
    with Cluster(BIN, folder, [*SETTINGS, FEATURES]) as cluster, contextlib.ExitStack() as members:
        cluster.start()
        bench = Bench(checks, None, cluster.addresses, folder)
        cluster.topics("--create", "--topic", "t", "--partitions", "6", "--replication-factor", "3").check_returncode()
        bench.start_at_earliest("q")
        queue = [members.enter_context(bench.member(SHARE_CONSUMER, "--topic", "t", "--group", "q")) for _ in range(2)]
        group = [members.enter_context(bench.member("kafka-verifiable-consumer.sh", "--topic", "t", "--group-id", "g", "--verbose",
                                                    "--group-protocol", "consumer")) for _ in range(2)]
        sent = set()

        def read_by_group():
            return {json.loads(line)["value"] for lines in group for line in lines() if re.search("record_data.*}$", line)}

        def send_and_read():
            values = {str(number) for number in range(len(sent), len(sent) + 200)}
            bench.ours("kafka-console-producer.sh", "--topic", "t", "--reader-property", "parse.key=true",
                       stdin="".join(f"{value}\t{value}\n" for value in values))
            sent.update(values)
            eventually(lambda: {line for lines in queue for line in lines()} == sent, 2 * PATIENCE, 0.1, what="the queue is read")
            eventually(lambda: read_by_group() == sent, 2 * PATIENCE, 0.1, what="the group has read all")

        for broker in cluster.brokers:
            send_and_read()
            broker.kill()
            send_and_read()
            broker.start()
            eventually(lambda: all(isr == cluster.all for topic in TOPICS for _, isr in cluster.partitions(topic)), PATIENCE, 0.1,
                       what="all replicas are in sync")
        bench.wait_for(r"(?s)( 0\n.*){6}", "kafka-share-groups.sh", "--describe", "--group", "q")


def main(parts):
    jars = kafka_4_jars()
    if jars is None:
        print("skipped: Java's tools cannot be had on this machine")
        return SKIPPED
    checks = Checks("cli_kafka_4")
    with tempfile.TemporaryDirectory() as name, contextlib.closing(JavaTools(jars, classes=CLASSES_OF_KAFKA_4)) as java:
        if "kafka" in parts:
            with kraft_broker(jars, [*SETTINGS, *ALONE]) as broker:
                compare(checks, java, broker.address, pathlib.Path(name))
        if "millrace" in parts:
            folder = pathlib.Path(name) / "compared"
            with Cluster(BIN, folder, [*SETTINGS, FEATURES]) as cluster:
                cluster.start()
                compare(checks, java, cluster.addresses, folder)
        if "kills" in parts:
            survive_kills(checks, pathlib.Path(name))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(sys.argv[2:] or ("kafka", "millrace", "kills")))
