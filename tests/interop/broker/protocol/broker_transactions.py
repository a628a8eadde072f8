#!/usr/bin/env python3
"""Transactions on three brokers: commit, abort, fencing and time-out with librdkafka; a hanging one and kafka-transactions.sh. Then
copiers consume, produce and commit their offsets in transactions while they and every broker, so every coordinator and leader, are
killed. Each input is copied exactly once.

Usage: broker_transactions.py BIN [KIND [ROUNDS]]. KIND java: broker 0 is Apache Kafka, so that coordinators move between both kinds, and
one copier is Java's TransactionalMessageCopier; java-secure: the brokers of java, with SASL_SSL and ACLs for everybody, and no copier of
Java's, which cannot log in. Each round kills a broker and a copier.
Exit 77 (skipped) without kcat, or Java's broker.
"""
import contextlib
import math
import re
import struct
import subprocess
import sys
import tempfile

from harness import rdkafka
from harness.clients.kafka_asker import Peer, batch, int16
from harness.kafka_cluster import PARTITIONS, Cluster
from harness.kafka_servers import Checks, kafka_jars, kafka_logging, require
from harness.kafka_wire import array, text
from harness.secure_cluster import SecureCluster
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED, java_command

SECONDS = 90
SETTINGS = [f"transaction.state.log.num.partitions={PARTITIONS}", f"offsets.topic.num.partitions={PARTITIONS}",
            "transaction.abort.timed.out.transaction.cleanup.interval.ms=200"]
TOPICS = ["plain", "input", "output"]
INPUTS = 100_000  # for each copier and every three rounds: more than it can copy
STRAY = 999_999  # a producer id that nobody was given
INVALID_PRODUCER_ID_MAPPING = 49
FENCED = {"_FENCED", "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"}


def read(cluster, topic, isolation="read_committed"):
    done = cluster.kcat("-C", "-t", topic, "-e", "-q", "-X", f"isolation.level={isolation}", "-X", "fetch.wait.max.ms=20", seconds=SECONDS)
    return sorted(map(int, done.stdout.split()))


def producer_of(cluster, name, **options):
    return rdkafka.Producer(cluster.addresses, name, more=cluster.client_settings, **options)


def error_of(action):
    try:
        action()
    except rdkafka.ClientError as error:
        return error.args[0]
    return None


def single_transactions(cluster, checks):
    def shows(what, wanted, isolation="read_committed"):
        holds = holds_within(lambda: read(cluster, "plain", isolation) == wanted, SECONDS, 0.1)
        checks.check(what, holds, holds or read(cluster, "plain", isolation))

    first = producer_of(cluster, "one")
    first.begin("plain", PARTITIONS, [0, 1, 2])
    shows("read_uncommitted shows an open transaction", [0, 1, 2], "read_uncommitted")
    checks.equal("read_committed does not", read(cluster, "plain"), [])
    first.commit()
    shows("it shows a committed one", [0, 1, 2])
    first.begin("plain", PARTITIONS, [3, 4, 5])
    first.abort()
    first.begin("plain", PARTITIONS, [6, 7, 8])
    second = producer_of(cluster, "one")
    error = error_of(first.commit)
    checks.check("a second producer with the id fences the first", error in FENCED, error)
    second.begin("plain", PARTITIONS, [9, 10, 11])
    second.commit()
    shows("aborted and fenced transactions stay hidden", [0, 1, 2, 9, 10, 11])
    shows("their records are in the log", list(range(12)), "read_uncommitted")

    def left_open():
        """The time-out also limits the delivery, so a busy machine may need several attempts."""
        late.append(producer_of(cluster, "late", timeout_ms=2000))
        error_of(lambda: late[-1].begin("plain", PARTITIONS, [12]))
        return 12 in read(cluster, "plain", "read_uncommitted")
    late = []
    checks.check("a producer leaves a transaction open", holds_within(left_open, SECONDS))
    second.begin("plain", PARTITIONS, [15])
    second.commit()
    shows("its time-out lets consumers read on", [0, 1, 2, 9, 10, 11, 15])
    checks.check("it cannot be committed any more", error_of(late[-1].commit) is not None)
    checks.equal("a time-out above transaction.max.timeout.ms is refused",
                 error_of(lambda: producer_of(cluster, "long", timeout_ms=900_001)), "INVALID_TRANSACTION_TIMEOUT")


def tool(cluster, *words):
    """The rows that kafka-transactions.sh prints."""
    done = cluster.tool("kafka-transactions.sh", *words)
    if done.returncode != 0:
        raise RuntimeError(f"{words}: {done.stderr}")
    lines = [line.split() for line in done.stdout.splitlines()]
    return [dict(zip(lines[0], line)) for line in lines[1:]]


def hanging_transaction(cluster, checks):
    def stray_batch():
        """The error for a transactional batch that no coordinator knows of."""
        records = batch(attributes=0x10, value=b"21", producer=(STRAY, 0, 0))
        topics = array([text("plain") + array([struct.pack(">ii", 0, len(records)) + records])])
        leader = cluster.brokers[cluster.partitions("plain")[0][0] or 0]
        return int16(Peer(leader.address).ask(0, 3, text("stray") + struct.pack(">hi", -1, 5000) + topics), 19)

    def verification(value):
        cluster.tool("kafka-configs.sh", "--alter", "--entity-type", "brokers", "--entity-default",
                     "--add-config", f"transaction.partition.verification.enable={value}")

    def hanging():
        return tool(cluster, "find-hanging", "--broker-id", "1", "--max-transaction-timeout", "0")

    checks.check("a stray batch is refused", holds_within(lambda: stray_batch() == INVALID_PRODUCER_ID_MAPPING, SECONDS))
    verification("false")
    checks.check("without verification it is appended", holds_within(lambda: stray_batch() == 0, SECONDS))
    verification("true")
    producer = producer_of(cluster, "open")
    producer.begin("plain", PARTITIONS, [18])
    described = tool(cluster, "describe", "--transactional-id", "open")[0]
    checks.equal("describe shows the transaction", (described["TransactionState"], described["TopicPartitions"]), ("Ongoing", "plain-0"))
    checks.check("list shows all ids", holds_within(lambda: {row["TransactionalId"] for row in tool(cluster, "list")} == {"one", "late", "open"}, SECONDS))
    checks.check("find-hanging names the stray one only", holds_within(lambda: [row["ProducerId"] for row in hanging()] == [str(STRAY)], SECONDS))
    producer.commit()
    checks.check("it holds consumers back", 18 not in read(cluster, "plain"))
    tool(cluster, "abort", "--topic", "plain", "--partition", "0", "--start-offset", hanging()[0]["StartOffset"])
    checks.check("abort lets them read on", holds_within(lambda: read(cluster, "plain")[-1:] == [18], SECONDS))


class Copier:
    """A process that copies one partition of the input and prints a line for each commit. Its name is its id and its group; consecutive
    names have different coordinators."""

    def __init__(self, cluster, partition, jars, inputs):
        self.name = f"copier-{partition}"
        self.partition = partition
        self.numbers = range(partition * inputs, (partition + 1) * inputs)
        self.output = cluster.folder / self.name
        self.errors = cluster.folder / f"{self.name}.errors"
        self.words = [sys.executable, rdkafka.__file__, cluster.addresses, self.name, "input", str(partition), "output", str(PARTITIONS),
                      *cluster.client_settings]
        if jars:
            self.words = [*java_command(jars, "org.apache.kafka.tools.TransactionalMessageCopier", kafka_logging(cluster.folder)),
                          "--broker-list", cluster.addresses, "--transactional-id", self.name, "--consumer-group", self.name,
                          "--input-topic", "input", "--input-partition", str(partition), "--output-topic", "output",
                          "--transaction-size", "2", "--enable-random-aborts"]
        cluster.kcat("-P", "-t", "input", "-p", str(partition), "-X", "enable.idempotence=true", lines="\n".join(map(str, self.numbers)),
                     seconds=SECONDS).check_returncode()
        self.start()

    def start(self):
        with open(self.output, "ab") as output, open(self.errors, "ab") as errors:
            self.process = subprocess.Popen(["nice", "-n", "5", *self.words], stdout=output, stderr=errors)  # brokers that start go first

    def kill(self):
        self.process.kill()
        self.process.wait()

    def progress(self):
        """Starts it again if it has ended."""
        if self.process.poll() is not None:
            self.start()
        return self.output.read_text().count("\n")


def copying_goes_on(copiers, when):
    wanted = {copier: copier.progress() + 5 for copier in copiers}
    if not holds_within(lambda: all([copier.progress() >= lines for copier, lines in wanted.items()]), SECONDS):
        raise RuntimeError(f"no progress {when}: {[(each.progress() - wanted[each], each.errors.read_text()[-1000:]) for each in copiers]}")
    print(f"-- copying goes on {when}", flush=True)


def all_in_sync(cluster):
    if not all(cluster.in_sync(topic, cluster.all) for topic in [*TOPICS, "__consumer_offsets", "__transaction_state"]):
        raise RuntimeError(f"not all replicas are in sync: {cluster.topics('--describe').stdout}")


def java_coordinates(cluster):
    """For each partition of the transaction log, whether Java's broker leads it."""
    return [leader in cluster.java for leader, _ in cluster.partitions("__transaction_state")]


def copy_under_kills(cluster, checks, jars, java_copiers, rounds):
    copiers, moves = [], set()
    with contextlib.ExitStack() as running:
        for partition in range(PARTITIONS):
            copiers.append(Copier(cluster, partition, jars if partition < java_copiers else None, INPUTS * math.ceil(rounds / 3)))
            running.callback(copiers[-1].kill)
        copying_goes_on(copiers, "at first")
        for number in range(rounds):
            broker = cluster.brokers[number % len(cluster.brokers)]
            copier = copiers[(number + number // len(copiers)) % len(copiers)]
            all_in_sync(cluster)
            before = java_coordinates(cluster)
            broker.kill()
            copier.kill()
            copying_goes_on(copiers, f"without {cluster.name(broker.id)}")
            moves.update(zip(before, java_coordinates(cluster)))
            broker.start()
        all_in_sync(cluster)
    if cluster.java and rounds >= len(cluster.brokers):
        checks.check("coordinators have moved from Java's broker to ours and back", moves >= {(True, False), (False, True)}, moves)
    for copier in copiers:
        producer_of(cluster, copier.name)  # completes or aborts what the copier has left

    def committed(copier):
        shown = cluster.tool("kafka-consumer-groups.sh", "--describe", "--group", copier.name).stdout
        found = re.search(rf"input\s+{copier.partition}\s+(\d+)", shown)
        return copier.numbers[:int(found[1]) if found else 0]

    def compare():
        seen.update(consumed=[committed(copier) for copier in copiers], copied=read(cluster, "output"))
        return all(seen["consumed"]) and seen["copied"] == [number for numbers in seen["consumed"] for number in numbers]
    seen = {}
    holds = holds_within(compare, SECONDS, 0.5)
    copied = seen["copied"]
    checks.check(f"the output is the input up to the committed offsets, each of {len(copied)} numbers once", holds,
                 f"{seen['consumed']}, {len(set(copied))} distinct")
    acknowledged = {int(line) for copier in copiers for line in copier.output.read_text().splitlines() if line.isdigit()}
    checks.equal("no acknowledged commit is lost", acknowledged - set(copied), set())
    checks.check("aborted copies are in the log too", holds_within(lambda: len(read(cluster, "output", "read_uncommitted")) > len(copied), SECONDS))


def main(binaries, kind="ours", rounds=3):
    require("kcat")
    jars = kafka_jars() if kind != "ours" else ""
    java_brokers = [0] if jars else []
    is_secure = kind == "java-secure"
    make_cluster = SecureCluster if is_secure else Cluster
    if jars is None:
        print("skipped: Java's broker cannot be had here")
        return SKIPPED
    checks = Checks("broker_transactions")
    with tempfile.TemporaryDirectory(prefix="broker-transactions-") as folder, \
            make_cluster(binaries, folder, [*SETTINGS, f"zookeeper.session.timeout.ms={6000 if jars else 2500}"], java_brokers, jars) as cluster:
        try:
            cluster.start()
            if is_secure:
                cluster.allow(*TOPICS)
            for topic in TOPICS:
                made = holds_within(lambda: cluster.topics("--create", "--if-not-exists", "--topic", topic, "--partitions",
                                                           str(PARTITIONS)).returncode == 0, SECONDS)
                checks.check(f"the topic {topic} is made", made and cluster.in_sync(topic, cluster.all))
            single_transactions(cluster, checks)
            if not is_secure:  # its stray batch comes without a login
                hanging_transaction(cluster, checks)
            copy_under_kills(cluster, checks, jars, 0 if is_secure else 1, int(rounds))
        except (RuntimeError, subprocess.SubprocessError) as error:
            checks.check("the test comes to its end", False, error)
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
