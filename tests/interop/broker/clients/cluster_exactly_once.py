#!/usr/bin/env python3
"""A file that grows is read by a distributed worker of Kafka Connect with exactly-once support, and its words are counted by Kafka Streams
with exactly_once_v2, while brokers, the worker and the application are killed. Each line arrives once and each word is counted once.

Usage: cluster_exactly_once.py BIN [ROUNDS [kafka4]]. With kafka4 both are of Kafka 4 and use version 2 of the transaction protocol.
Exit 77 (skipped) without kcat, a JDK or Maven.
"""
import collections
import contextlib
import json
import pathlib
import subprocess
import sys
import threading
import urllib.request

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_cluster import PARTITIONS, Cluster
from harness.kafka_messages import Caller, values_of
from harness.kafka_servers import Checks, kafka_logging, require
from harness.paths import CLIENT_SOURCES
from harness.servers.kraft import KAFKA_4_VERSION
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED, java_command, java_jars

SECONDS = 240  # for anything that is waited for
SETTINGS = [f"transaction.state.log.num.partitions={PARTITIONS}", f"offsets.topic.num.partitions={PARTITIONS}",
            "zookeeper.session.timeout.ms=2000", "transaction.abort.timed.out.transaction.cleanup.interval.ms=500"]
WORKER = """
bootstrap.servers={brokers}
listeners=http://127.0.0.1:{port}
group.id=connect
exactly.once.source.support=enabled
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
plugin.discovery=service_load
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
offset.storage.partitions=3
status.storage.topic=connect-status
status.storage.partitions=1
session.timeout.ms=6000
heartbeat.interval.ms=1000
scheduled.rebalance.max.delay.ms=0
"""
# Transactions of both stay open for most of the time, so that a kill meets them.
SOURCE = {"connector.class": "FileStreamSource", "topic": "lines", "exactly.once.support": "required", "transaction.boundary": "interval",
          "transaction.boundary.interval.ms": "1500"}
# Without a cache every step of a count is written.
STREAMS = ["processing.guarantee=exactly_once_v2", "statestore.cache.max.bytes=0", "session.timeout.ms=6000", "heartbeat.interval.ms=1000"]


class Program:
    """A JVM that is killed at the end of the ExitStack."""

    def __init__(self, stack, cluster, jars, name, main, *arguments):
        self.name = name
        self.log = cluster.folder / f"{name}.log"
        self.words = [*java_command(jars, main, "-XX:+UseSerialGC", kafka_logging(cluster.folder)), *arguments]
        self.start()
        stack.callback(self.kill)

    def start(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.words, stdout=log, stderr=log)

    def kill(self):
        self.process.kill()
        self.process.wait()


class Writer(threading.Thread):
    """Adds lines to a file until finish(). Each has a word of its own, and words that others have."""

    def __init__(self, file):
        super().__init__()
        self.file = file
        self.lines = []
        self.is_over = threading.Event()
        file.touch()

    def run(self):
        with open(self.file, "ab", buffering=0) as file:
            while not self.is_over.wait(0.05):
                number = len(self.lines)
                self.lines.append(f"line n{number} a{number % 7} b{number % 30}")
                file.write(self.lines[-1].encode() + b"\n")

    def finish(self):
        self.is_over.set()
        self.join()


def ask_worker(port, method, path, body=None):
    """Whether it has answered with success."""
    request = urllib.request.Request(f"http://127.0.0.1:{port}/connectors/{path}", json.dumps(body).encode() if body else None,
                                     {"Content-Type": "application/json"}, method=method)
    with contextlib.suppress(OSError), urllib.request.urlopen(request, timeout=30):
        return True
    return False


def read(cluster, topic, isolation="read_committed"):
    return cluster.kcat("-C", "-t", topic, "-e", "-q", "-X", f"isolation.level={isolation}", "-X", "fetch.wait.max.ms=20",
                        seconds=SECONDS).stdout.splitlines()


def wait_until_counted(cluster, port, lines, when):
    """Until the last of these lines, or a later one, has come through both."""
    def holds():
        ask_worker(port, "POST", "source/restart?includeTasks=true&onlyFailed=true")  # as its operator would
        return f"n{due} 1" in read(cluster, "counts")
    due = max(len(lines) - 1, 0)
    if not holds_within(holds, SECONDS, 0.5):
        raise RuntimeError(f"line {due} is not counted {when}")
    print(f"-- line {due} is counted {when}", flush=True)


def check_results(cluster, checks, lines):
    steps = collections.Counter(word for line in lines for word in line.split())
    wanted = sorted(f"{word} {step + 1}" for word, count in steps.items() for step in range(count))
    holds_within(lambda: len(read(cluster, "counts")) >= len(wanted), SECONDS, 0.5)
    checks.equal(f"Connect has written each of {len(lines)} lines once", sorted(read(cluster, "lines")), sorted(lines))
    checks.equal(f"Streams has counted each of {len(wanted)} words once", sorted(read(cluster, "counts")), wanted)
    print(f"-- aborted: {len(read(cluster, 'lines', 'read_uncommitted')) - len(lines)} lines, "
          f"{len(read(cluster, 'counts', 'read_uncommitted')) - len(wanted)} counts")


def check_version_2(cluster, checks, restarts):
    """With the old protocol an epoch rises only when a producer starts or recovers, and not with each transaction."""
    def highest_epoch(broker):
        with Caller(broker.port) as caller:
            ids = values_of(caller.call("ListTransactions"), "transactional_id")
            return max(values_of(caller.call("DescribeTransactions", transactional_ids=ids), "producer_epoch"), default=0)
    checks.check("transactions have bumped the epoch", holds_within(lambda: max(map(highest_epoch, cluster.brokers)) > 5 + 2 * restarts))


def run(stack, cluster, checks, jars, rounds):
    port, settings, writer = free_port(), cluster.folder / "worker.properties", Writer(cluster.folder / "lines")
    settings.write_text(WORKER.format(brokers=cluster.addresses, port=port))
    for topic in ("lines", "counts"):
        eventually(lambda: cluster.topics("--create", "--if-not-exists", "--topic", topic, "--partitions", str(PARTITIONS)).returncode == 0, SECONDS)
    programs = [Program(stack, cluster, jars, "worker", "org.apache.kafka.connect.cli.ConnectDistributed", settings),
                Program(stack, cluster, jars, "application", CLIENT_SOURCES / "WordCount.java", cluster.addresses, "lines", "counts",
                        cluster.folder / "state", *STREAMS)]
    if not holds_within(lambda: ask_worker(port, "PUT", "source/config", {**SOURCE, "file": str(writer.file)}), SECONDS, 0.5):
        raise RuntimeError("the worker does not take the connector")
    writer.start()
    stack.callback(writer.finish)
    wait_until_counted(cluster, port, writer.lines, "at first")
    for number in range(rounds):
        broker, killed = cluster.brokers[number % 3], []
        if not holds_within(cluster.is_fully_replicated, SECONDS, 0.2):
            raise RuntimeError("not all replicas are in sync")
        if number % 3 == 2:
            killed = [programs[number // 3 % 2]]
        for each in (broker, *killed):
            each.kill()
        for program in killed:
            program.start()
        wait_until_counted(cluster, port, writer.lines, f"after the kill of broker {broker.id}" + "".join(f" and the {p.name}" for p in killed))
        broker.start()
    writer.finish()
    wait_until_counted(cluster, port, writer.lines, "at the end")
    check_results(cluster, checks, writer.lines)


def main(binaries, rounds=6, kind=""):
    require("kcat")
    is_kafka_4 = kind == "kafka4"
    settings = [*SETTINGS, "millrace.new.cluster.features=true"] if is_kafka_4 else SETTINGS
    jars = java_jars("kafka-streams", KAFKA_4_VERSION if is_kafka_4 else None)
    if jars is None:
        print("skipped: Kafka Streams and Connect cannot be had here")
        return SKIPPED
    checks = Checks("cluster_exactly_once")
    with Ensemble(["ours"] * 3, pathlib.Path(binaries) / "millrace-coordinator") as ensemble, \
            Cluster(binaries, ensemble.folder, settings, zookeeper=ensemble) as cluster, contextlib.ExitStack() as stack:
        try:
            if is_kafka_4:
                subprocess.run(["javac", "-d", cluster.folder / "classes", CLIENT_SOURCES / "AppInfoParser.java"], check=True)
                jars += f":{cluster.folder / 'classes'}"
            cluster.start()
            run(stack, cluster, checks, jars, int(rounds))
            if is_kafka_4:
                check_version_2(cluster, checks, int(rounds))
        except (RuntimeError, subprocess.SubprocessError) as error:
            checks.check("the test comes to its end", False, error)
        if checks.failures:
            print(*(f"--- {log.name}:\n{log.read_text()[-4000:]}" for log in cluster.folder.glob("*.log")), cluster.report(), sep="\n")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
