#!/usr/bin/env python3
"""Java's TransactionalMessageCopier copies a topic, one process for each partition, and aborts every third transaction. In each round a
broker is killed while a transaction is open or being completed: in turn its coordinator, the leader that it writes to, the coordinator of
its group, and the controller. Every few rounds the copier is killed too. Java's VerifiableConsumer must read each input once, in order.

Usage: broker_copiers.py BIN ROUNDS. Exit 77 (skipped) without kcat, or Java's tools.
"""
import contextlib
import itertools
import json
import struct
import subprocess
import sys
import tempfile
import time

from harness.clients.kafka_asker import Peer
from harness.kafka_cluster import PARTITIONS, Cluster
from harness.kafka_servers import Checks, kafka_jars, kafka_logging, require
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED, java_command

SECONDS = 180  # for anything that is waited for
SETTINGS = [f"transaction.state.log.num.partitions={PARTITIONS}", f"offsets.topic.num.partitions={PARTITIONS}"]
TRANSACTIONS, OFFSETS = "__transaction_state", "__consumer_offsets"
# The lengths of these two, PARTITIONS and COPIER_KILLED_EVERY are such that all roles meet all states, copiers and their kills.
VICTIMS = [TRANSACTIONS, "output", OFFSETS, "controller"]
STATES = ["Ongoing", "PrepareCommit", "Ongoing", "PrepareAbort", "PrepareCommit"]
COPIER_KILLED_EVERY = 7
TRANSACTION_RECORDS = 10
INPUTS = 100_000  # written at a time
END = "end"
DESCRIBE_TRANSACTIONS = 65


def java_tool(cluster, jars, name):
    return java_command(jars, f"org.apache.kafka.tools.{name}", "-XX:+UseSerialGC", kafka_logging(cluster.folder))


class Lines:
    """The JSON lines of a file that grows."""

    def __init__(self, file):
        self.file = file
        self.position = 0

    def new(self):
        with open(self.file, "rb") as lines:
            lines.seek(self.position)
            whole = [line for line in lines if line.endswith(b"\n")]
        self.position += sum(map(len, whole))
        return [json.loads(line) for line in whole if line.startswith(b"{")]


class Copier:
    """The process for one partition, whose input is 0, 1, 2 and so on. Its name is its transactional id and its group."""

    def __init__(self, cluster, jars, partition):
        self.cluster = cluster
        self.partition = partition
        self.name = f"copier-{partition}"
        self.errors = cluster.folder / f"{self.name}.errors"
        self.words = [*java_tool(cluster, jars, "TransactionalMessageCopier"), "--broker-list", cluster.addresses,
                      "--transactional-id", self.name, "--consumer-group", self.name, "--input-topic", "input",
                      "--input-partition", str(partition), "--output-topic", "output", "--transaction-size", str(TRANSACTION_RECORDS),
                      "--enable-random-aborts"]
        self.inputs = 0
        self.failures = 0
        self.counts = []  # of each process: the records whose commit was acknowledged to it
        self.add_input()
        self.start()

    def add_input(self):
        self.inputs += INPUTS
        self.cluster.kcat("-P", "-t", "input", "-p", str(self.partition), "-X", "enable.idempotence=true", seconds=SECONDS,
                          lines="\n".join(map(str, range(self.inputs - INPUTS, self.inputs)))).check_returncode()

    def start(self):
        self.counts.append(0)
        self.lines = Lines(self.cluster.folder / self.name)
        with open(self.lines.file, "wb") as output, open(self.errors, "ab") as errors:
            self.process = subprocess.Popen(self.words, stdout=output, stderr=errors)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def fence(self):
        """Ends the transaction that a dead process has left. The next one asks for its offset first, and would wait for the time-out."""
        eventually(lambda: self.cluster.kcat("-P", "-t", "output", "-X", f"transactional.id={self.name}", "-X",
                                             "retry.backoff.ms=20", lines="", seconds=SECONDS).returncode == 0,
                   SECONDS, what=f"{self.name} is fenced", error=RuntimeError)

    def acknowledged(self):
        for line in self.lines.new():
            self.counts[-1] = line["totalProcessed"]
        return sum(self.counts)

    def revive(self):
        """Starts it again if it has ended: killed, at the end of its input, or by an error."""
        if self.process.poll() is None:
            return
        self.acknowledged()
        self.failures += self.process.returncode > 0
        if self.process.returncode == 0:
            self.add_input()
        self.fence()
        self.start()

    def leader_in(self, topic):
        """Of the partition that it writes to, or that has its state: by Java's hashCode of its name."""
        hashed = sum(ord(letter) * 31 ** power for power, letter in enumerate(reversed(self.name))) % 2 ** 32
        partition = self.partition if topic == "output" else min(hashed, 2 ** 32 - hashed) % PARTITIONS
        return self.cluster.partitions(topic)[partition][0]

    def is_in(self, state, coordinator):
        """Whether its transaction has this state now. Asked by hand: a tool takes longer than a state lasts."""
        request = struct.pack("BBB", 0, 2, len(self.name) + 1) + self.name.encode() + b"\0"
        return state.encode() in coordinator.ask(DESCRIBE_TRANSACTIONS, 0, request)

    def committed(self):
        shown = self.cluster.tool("kafka-consumer-groups.sh", "--describe", "--group", self.name).stdout
        return next((int(row[3]) for row in map(str.split, shown.splitlines()) if row[:2] == [self.name, "input"] and row[3] != "-"), None)


def all_commit(copiers):
    """Waits until each has committed a transaction that it began after this call."""
    wanted = {copier: copier.acknowledged() + 2 * TRANSACTION_RECORDS for copier in copiers}

    def holds():
        for copier in copiers:
            copier.revive()
        return all(copier.acknowledged() >= count for copier, count in wanted.items())
    eventually(holds, SECONDS, what="all copiers commit", error=RuntimeError)


def settle(cluster):
    """Until all replicas are in sync; then each broker gets its partitions back."""
    for topic in ("input", "output", OFFSETS, TRANSACTIONS):
        eventually(lambda: cluster.in_sync(topic, cluster.all), SECONDS, what=f"all replicas of {topic} are in sync", error=RuntimeError)
    cluster.tool("kafka-leader-election.sh", "--election-type", "preferred", "--all-topic-partitions")


def kill_during(cluster, copier, role, state):
    """Kills the broker that has the role as soon as the transaction of the copier is seen in the state. Returns the broker."""
    def attempt():
        copier.revive()
        with contextlib.suppress(IndexError, OSError, struct.error):  # a broker has lost its session, or is slow
            victim = cluster.controller() if role == "controller" else copier.leader_in(role)
            coordinator = copier.leader_in(TRANSACTIONS)
            if {victim, coordinator} <= cluster.all:
                peer = Peer(cluster.brokers[coordinator].address)
                if holds_within(lambda: copier.is_in(state, peer), 2, 0.0005):
                    killed.append(cluster.brokers[victim])
                    killed[0].kill()
        return killed
    killed = []
    eventually(attempt, SECONDS, what=f"the transaction of {copier.name} is {state}", error=RuntimeError)
    return killed[0]


def run_rounds(cluster, copiers, rounds):
    turns = zip(range(1, rounds + 1), itertools.cycle(copiers), itertools.cycle(VICTIMS), itertools.cycle(STATES))
    for number, copier, role, state in turns:
        began = time.monotonic()
        settle(cluster)
        broker = kill_during(cluster, copier, role, state)
        dies_too = number % COPIER_KILLED_EVERY == 0
        if dies_too:
            copier.kill()
        all_commit(copiers)
        broker.start()
        print(f"-- round {number}, {time.monotonic() - began:.1f} s: {copier.name} in {state}{', killed' * dies_too}; "
              f"broker {broker.id} ({role}) killed", flush=True)
    settle(cluster)


def read_committed(cluster, jars):
    """The values of each partition of the output. A transaction that hangs would keep the consumer from the records that end them."""
    for partition in range(PARTITIONS):
        cluster.kcat("-P", "-t", "output", "-p", str(partition), "-X", "enable.idempotence=true", lines=END, seconds=SECONDS).check_returncode()
    settings, lines = cluster.folder / "consumer.properties", Lines(cluster.folder / "consumed")
    settings.write_text("isolation.level=read_committed\n")
    records = [{} for _ in range(PARTITIONS)]  # by offset: a consumer that loses its group reads some again

    def has_ends():
        for line in lines.new():
            if line["name"] == "record_data":
                records[line["partition"]][line["offset"]] = line["value"]
        return all(END in partition.values() for partition in records)

    with open(lines.file, "wb") as output:
        consumer = subprocess.Popen([*java_tool(cluster, jars, "VerifiableConsumer"), "--bootstrap-server", cluster.addresses, "--topic",
                                     "output", "--group-id", "verifier", "--reset-policy", "earliest", "--verbose", "--enable-autocommit",
                                     "--consumer.config", settings], stdout=output)
    try:
        eventually(has_ends, SECONDS, 0.2, what="VerifiableConsumer reads to the end", error=RuntimeError)
    finally:
        consumer.kill()
        consumer.wait()
    return [[int(value) for value in partition.values() if value != END] for partition in records]


def check_output(cluster, checks, jars, copiers):
    for copier in copiers:
        copier.fence()
    for copier, copied in zip(copiers, read_committed(cluster, jars)):
        wrong = next((f"{value} where {due} is due" for due, value in enumerate(copied) if value != due), None)
        checks.check(f"{copier.name}: {len(copied)} inputs are there once and in order", copied and not wrong, wrong)
        checks.check(f"{copier.name}: its offset is behind the last of them", holds_within(lambda: copier.committed() == len(copied), SECONDS, 0.5),
                     copier.committed())
        checks.check(f"{copier.name}: no acknowledged commit is lost", copier.acknowledged() <= len(copied), copier.acknowledged())
        everything = cluster.kcat("-C", "-t", "output", "-p", str(copier.partition), "-e", "-q", "-X", "isolation.level=read_uncommitted",
                                  seconds=SECONDS).stdout.split()
        checks.check(f"{copier.name}: aborted copies are in the log too", len(everything) > len(copied) + 1, len(everything))
        print(f"-- {copier.name} had {len(copier.counts)} processes, of which {copier.failures} ended by an error")


def main(binaries, rounds):
    require("kcat")
    jars = kafka_jars()
    if jars is None:
        print("skipped: Java's tools cannot be had here")
        return SKIPPED
    checks, copiers = Checks("broker_copiers"), []
    with tempfile.TemporaryDirectory(prefix="broker-copiers-") as folder, Cluster(binaries, folder, SETTINGS) as cluster:
        try:
            cluster.start()
            for topic in ("input", "output"):
                eventually(lambda: cluster.topics("--create", "--if-not-exists", "--topic", topic, "--partitions",
                                                  str(PARTITIONS)).returncode == 0,
                           SECONDS, what=f"{topic} is made", error=RuntimeError)
            with contextlib.ExitStack() as running:
                for partition in range(PARTITIONS):
                    copiers.append(Copier(cluster, jars, partition))
                    running.callback(copiers[-1].kill)
                all_commit(copiers)
                run_rounds(cluster, copiers, int(rounds))
            check_output(cluster, checks, jars, copiers)
        except (RuntimeError, subprocess.SubprocessError) as error:
            checks.check("the test comes to its end", False, error)
        for copier in copiers:
            if checks.failures or copier.failures:
                print(f"--- {copier.name}:\n{copier.errors.read_text()[-3000:]}")
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
