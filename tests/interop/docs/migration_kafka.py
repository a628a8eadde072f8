#!/usr/bin/env python3
"""Types docs/migration/kafka.md while a producer writes with acks=all and a group reads: from Apache Kafka to Millrace, through the
features of Kafka 4 with its clients, and back. Nothing is lost, and nothing is repeated. Apache Kafka has aged the cluster before.

Usage: migration_kafka.py PAGE BIN_DIRECTORY RDKAFKA_LOAD. Exit 77 (skipped) without a JDK, Maven, or what
tests/support/rdkafka_suite.sh needs.
"""
import os
import pathlib
import re
import signal
import subprocess
import sys

from harness.clients.java_scripts import apache_kafka
from harness.kafka_servers import Checks, RecordLoad, kafka_jars
from harness.page_shell import type_page
from harness.paths import SUPPORT
from harness.scenarios.aged_checker import faults_of
from harness.scenarios.aged_cluster import AgedCluster
from harness.servers.kraft import kafka_4_jars
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED

SECONDS = 500
PROGRESS_SECONDS = 60
ADDRESSES = ",".join(f"127.0.0.1:909{number}" for number in (1, 2, 3))
TOPIC, PARTITIONS = "orders", 6
READ_EACH_TIME = 50
# The scripts of Apache Kafka that the page uses, which its jars do not have.
KAFKA_SCRIPTS = {"kafka-server-start.sh": "kafka.Kafka"}
KAFKA_4_SCRIPTS = {"kafka-features.sh": "org.apache.kafka.tools.FeatureCommand",
                   "kafka-producer-perf-test.sh": "org.apache.kafka.tools.ProducerPerformance",
                   "kafka-console-consumer.sh": "org.apache.kafka.tools.consumer.ConsoleConsumer",
                   "kafka-console-share-consumer.sh": "org.apache.kafka.tools.consumer.ConsoleShareConsumer"}


def updated_producer(folder, program, librdkafka):
    """The program with the librdkafka that was built in that directory. The page asks for 2.10 or later before a rollback, because older
    ones fail their records when a starting Apache Kafka answers before it knows the cluster. Only the C library is replaced, since the
    binary interface of the C++ wrapper changes between versions."""
    script = folder / "updated-producer"
    script.write_text(f'#!/usr/bin/env bash\nLD_LIBRARY_PATH="{librdkafka}/src" exec "{program}" "$@"\n')
    script.chmod(0o755)
    return script


class Group:
    """A consumer group that comes again and again, and goes on where it was."""

    def __init__(self, binaries):
        self.command = [pathlib.Path(binaries) / "kafka-console-consumer.sh", "--bootstrap-server", ADDRESSES, "--topic", TOPIC, "--group",
                        "readers", "--from-beginning", "--max-messages", str(READ_EACH_TIME)]
        self.lines = []
        self.runs = 0

    def read(self):
        found = subprocess.run(self.command, capture_output=True, text=True, timeout=PROGRESS_SECONDS, check=False)
        self.lines += found.stdout.split()
        self.runs += 1
        return found.returncode == 0


class Payments:
    """Watches the clients of Kafka 4 that the page starts. The values of their topic are the numbers from 0."""

    def __init__(self, folder, checks, binaries):
        self.folder, self.checks, self.binaries = folder, checks, pathlib.Path(binaries)

    def read_by(self, client):
        return sorted(int(line) for line in (self.folder / f"{client}.out").read_text().splitlines() if line.isdigit())

    def tool(self, name, *words):
        return subprocess.run([self.binaries / name, "--bootstrap-server", ADDRESSES, *words], capture_output=True, text=True,
                              timeout=PROGRESS_SECONDS, check=False).stdout

    def after(self, block, shown):
        if not (self.folder / "billing.out").exists():
            return
        wanted = len(self.read_by("billing")) + READ_EACH_TIME
        self.checks.check("transactions are committed and read",
                          holds_within(lambda: len(self.read_by("billing")) >= wanted, PROGRESS_SECONDS))
        if "switch_off || true" in block:
            refusal = shown.rpartition("Could not disable")[2]
            self.checks.check("the refusal names both groups", "billing" in refusal and "workers" in refusal, refusal)
            paid = set(self.read_by("billing"))
            self.checks.check("the queue delivers every payment",
                              holds_within(lambda: paid <= set(self.read_by("workers")), PROGRESS_SECONDS))
            row = self.tool("kafka-transactions.sh", "describe", "--transactional-id", "payer").splitlines()[-1].split()
            self.checks.check("each transaction has had an epoch of its own", int(row[3]) > 2, row)

    def finish(self):
        """Runs on Apache Kafka."""
        def stop(client):
            os.kill(int((self.folder / f"{client}.pid").read_text()), signal.SIGTERM)

        def stored():
            printed = subprocess.run(["kcat", "-b", ADDRESSES, "-C", "-t", "payments", "-e", "-q"], capture_output=True, text=True,
                                     timeout=PROGRESS_SECONDS, check=True).stdout
            return sorted(map(int, printed.split()))

        stop("producer")
        holds_within(lambda: self.read_by("billing") == stored(), PROGRESS_SECONDS, 0.5)
        committed, queued = stored(), self.read_by("workers")
        self.checks.equal("every committed payment is there once", committed, list(range(len(committed))))
        self.checks.equal("the consumer has read each once, with both protocols", self.read_by("billing"), committed)
        self.checks.check("the queue has delivered its payments once", len(set(queued)) == len(queued) > 0 and queued[0] == 0, queued)
        self.checks.check("the state of the queues is gone", "__share_group_state" not in self.tool("kafka-topics.sh", "--list"))
        logs = "".join((self.folder / f"log{number}").read_text(errors="replace") for number in (1, 2, 3))
        complaints = [line for line in logs.splitlines() if re.search("(?i)error (loading|processing change notification)", line)]
        self.checks.equal("Apache Kafka has read all groups, transactions and notices", complaints, [])


class PageBrokers:
    """The nodes of an AgedCluster, while the brokers of the page are Apache Kafka."""

    def __init__(self, shell):
        self.shell = shell

    def run(self, command):
        done = self.shell.folder / "done"
        self.shell.type(f"{command}; touch {done.name}")
        eventually(done.exists, PROGRESS_SECONDS, what=command, error=RuntimeError)
        done.unlink()

    def stop(self, number):
        self.run(f"kill $(cat broker{number}.pid); wait $(cat broker{number}.pid) || true")

    def start(self, number):
        self.run(f"start $KAFKA {number}")


def check_aged(checks, aged, block):
    """After the brokers have changed, they compact what the others have written, and the checker runs."""
    aged.traffic()
    if "do change $n" in block or "until switch_off" in block:
        aged.compact()
        checks.equal(f"the aged cluster is whole after: {block.splitlines()[-1]}", faults_of(aged), [])


def walk(shell, folder, checks, binaries, program, librdkafka):
    """The blocks up to the one that makes the topic come first; all that follows happens under load."""
    steps = iter(shell)
    while TOPIC not in next(steps):
        pass
    aged = AgedCluster(ADDRESSES, PageBrokers(shell)).age()
    group = Group(binaries)
    payments = Payments(folder, checks, binaries)
    writer = updated_producer(folder, program, librdkafka)
    with RecordLoad(program, ADDRESSES, TOPIC, PARTITIONS, folder / "acknowledged", writer=writer) as load:
        load.wait_for(READ_EACH_TIME, PROGRESS_SECONDS)
        checks.check("a group reads", group.read())
        for block in steps:
            load.wait_for(READ_EACH_TIME, PROGRESS_SECONDS)
            checks.check(f"records and the group go on through: {block.splitlines()[0]} …", group.read())
            payments.after(block, shell.shown())
            check_aged(checks, aged, block)
        load.finish()
    payments.finish()
    holds, told = load.verify()
    checks.check(told.splitlines()[-1] if told else "the topic can be read", holds, told)
    checks.equal("the group has read its messages in every run", len(group.lines), group.runs * READ_EACH_TIME)
    for partition in range(PARTITIONS):
        numbers = [number for number in map(int, group.lines) if number % PARTITIONS == partition]
        checks.equal(f"the group has read partition {partition} in order, without a gap or a repetition", numbers,
                     list(range(partition, PARTITIONS * len(numbers), PARTITIONS)))


def main(page, binaries, program):
    jars, jars_4 = kafka_jars(), kafka_4_jars()
    if jars is None or jars_4 is None:
        print("skipped: Java's broker cannot be had here")
        return SKIPPED
    built = subprocess.run([SUPPORT / "rdkafka_suite.sh", "2.15.1"], stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode == SKIPPED:
        print("skipped: librdkafka 2.15.1 cannot be built here")
        return SKIPPED
    built.check_returncode()
    librdkafka = built.stdout.strip()
    checks = Checks("migration_kafka")

    def homes(folder):
        return {"KAFKA": apache_kafka(folder / "kafka-3", jars, KAFKA_SCRIPTS),
                "KAFKA4": apache_kafka(folder / "kafka-4", jars_4, KAFKA_4_SCRIPTS),
                "MILLRACE": str(pathlib.Path(binaries).resolve().parent)}
    return type_page(checks, page, SECONDS, homes, lambda shell, folder: walk(shell, folder, checks, binaries, program, librdkafka))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
