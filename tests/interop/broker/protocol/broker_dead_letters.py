#!/usr/bin/env python3
"""Dead-letter topics of share groups: the same letters as Kafka 4.4 writes, and none lost to obstacles or kills.

Usage: broker_dead_letters.py BIN [CASE]...
"""
import contextlib
import pathlib
import random
import re
import subprocess
import sys
import tempfile

from harness.java_tools import CLASSES_OF_KAFKA_4
from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_servers import WITH_FEATURES, Checks
from harness.secure_cluster import SecureCluster
from harness.servers.kraft import kafka_4_jars, kraft_broker
from harness.servers.tiered_site import TIERING, Directory
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED, java_command

SETTINGS = ["offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0", "group.share.min.heartbeat.interval.ms=500",
            "group.share.heartbeat.interval.ms=500", "share.coordinator.state.topic.num.partitions=1"]
ALONE = [*SETTINGS, *WITH_FEATURES, "min.insync.replicas=1", "default.replication.factor=1", "offsets.topic.replication.factor=1"]
OURS = [*SETTINGS, "millrace.new.cluster.features=true", "zookeeper.session.timeout.ms=4000"]
ENABLED = "errors.deadletterqueue.group.enable=true"
COPY = "errors.deadletterqueue.copy.record.enable=true"
CREATION = "errors.deadletterqueue.auto.create.topics.enable=true"
CONSUMER = "kafka-console-share-consumer.sh"
checks = Checks("broker_dead_letters")


class Queue:
    """A topic and a share group of the same name, whose dead-letter topic is dlq.NAME."""

    def __init__(self, cluster, name, *settings, partitions=1, of_topic=()):
        self.cluster, self.name, self.target = cluster, name, f"dlq.{name}"
        self.create(name, *of_topic, partitions=partitions)
        self.configure("share.auto.offset.reset=earliest", f"errors.deadletterqueue.topic.name={self.target}", *settings)

    def tool(self, *words):
        done = self.cluster.tool(*words)
        assert done.returncode == 0, done
        return done.stdout

    def create(self, topic, *settings, partitions=1):
        self.tool("kafka-topics.sh", "--create", "--topic", topic, "--partitions", str(partitions),
                  *(f"--config={one}" for one in settings))

    def alter(self, entity, *settings):
        self.tool("kafka-configs.sh", "--alter", *entity.split(), "--add-config", ",".join(settings))

    def configure(self, *settings):
        self.alter(f"--entity-type groups --entity-name {self.name}", *settings)

    def produce(self, values, *words):
        lines = "".join(f"key-{number}:{value}\n" for number, value in enumerate(values))
        self.cluster.kcat("-P", "-t", self.name, "-K:", "-H", "origin=test", *words, lines=lines).check_returncode()

    def reject(self, count, topic=None):
        self.tool(CONSUMER, "--group", self.name, "--topic", topic or self.name, "--reject", "--max-messages", str(count))

    @contextlib.contextmanager
    def consumer(self, how, jars=None):
        """Ours, or Java's from the jars."""
        program = java_command(jars, CLASSES_OF_KAFKA_4[CONSUMER]) if jars else [self.cluster.binaries / CONSUMER]
        words = ["--bootstrap-server", self.cluster.addresses, "--group", self.name, "--topic", self.name, how]
        with subprocess.Popen([*program, *words], stdout=subprocess.DEVNULL) as process:
            try:
                yield
            finally:
                process.kill()

    def letters(self, count, form="%s"):
        """Waits for so many different ones."""
        def read():
            words = ["-C", "-t", self.target, "-e", "-q", "-Z", "-Xallow.auto.create.topics=false", "-f", form + "\n"]
            return sorted(self.cluster.kcat(*words).stdout.splitlines())
        holds_within(lambda: len(set(read())) >= count, PROGRESS_SECONDS, 0.3)
        return read()

    def check_lag(self, what, wanted):
        def lag():
            shown = self.cluster.tool("kafka-share-groups.sh", "--describe", "--group", self.name).stdout
            lags = re.findall(rf"(?m)^{self.name} .* (\d+) *$", shown)
            return sum(map(int, lags)) if lags else None
        checks.check(what, holds_within(lambda: lag() == wanted, PROGRESS_SECONDS, 0.2), lag())

    def check_log(self, text):
        def is_logged():
            return any(re.search(f"records of {self.name}-.*{text}", broker.log_text(1 << 20)) for broker in self.cluster.brokers)
        checks.check(f"the leader logs: {text}", holds_within(is_logged, PROGRESS_SECONDS, 0.2), self.cluster.report())


def metric(cluster, name):
    pages = "".join(broker.admin("/metrics") for broker in cluster.brokers)
    return sum(map(int, re.findall(rf"(?m)^\w+_{name}\S* (\d+)$", pages)))


def letters_for_java(cluster, jars):
    rejected = Queue(cluster, "rejected", COPY, partitions=4)
    rejected.create(rejected.target, ENABLED, partitions=3)
    for partition, codec in enumerate(("none", "gzip", "lz4", "zstd")):
        rejected.produce(["a" * 50, "b" * 50], "-p", str(partition), "-z", codec)
    released = Queue(cluster, "released", "share.delivery.count.limit=2")
    released.alter("--broker-defaults", CREATION)
    released.produce("ab")
    with rejected.consumer("--reject", jars), released.consumer("--release", jars):
        found = rejected.letters(8, "%p %k %s %h") + released.letters(2, "%p %k %s %h")
    refused = cluster.tool("kafka-configs.sh", "--alter", "--entity-type", "groups", "--entity-name", "g", "--add-config",
                           "errors.deadletterqueue.topic.name=__dlq")
    shown = "".join(released.tool("kafka-configs.sh", "--describe", "--all", "--entity-type", kind, "--entity-name", name)
                    for kind, name in (("topics", "released"), ("topics", released.target), ("groups", "g"), ("brokers", "0")))
    return [*found, refused.stderr, *re.findall(r"(?m)^ +(errors\.deadletterqueue\S+)", shown)]


def like_kafka(binaries, folder, jars):
    with Cluster(binaries, folder, [*OURS, *ALONE], count=1) as cluster:
        cluster.start()
        ours = letters_for_java(cluster, jars)
    with kraft_broker(jars, ALONE) as broker:
        cluster.brokers = [broker]
        theirs = letters_for_java(cluster, jars)
    checks.equal("there are ten letters, a refusal and six settings", (len(ours), len(theirs)), (17, 17))
    for our, their in zip(ours, theirs, strict=False):
        checks.equal(f"as in Kafka: {their.strip()[:70]}", our, their)


def wrong_topics(cluster):
    queue = Queue(cluster, "wrong", COPY)
    queue.configure("errors.deadletterqueue.topic.name=failed")
    queue.target = "failed"
    queue.produce("abc")
    queue.reject(3)
    queue.check_log("must begin with 'dlq.'")
    queue.alter("--broker-defaults", "errors.deadletterqueue.topic.name.prefix=")
    queue.check_log("it does not exist")
    queue.create("failed", "max.message.bytes=100")
    queue.check_log(f"set {ENABLED}")
    queue.alter("--topic failed", ENABLED)
    queue.check_log("MESSAGE_TOO_LARGE")
    queue.check_lag("the records count as lag", 3)
    checks.equal("and as archiving", metric(cluster, "records_archiving"), 3)
    offsets = cluster.folder / "offsets.json"
    offsets.write_text('{"version": 1, "partitions": [{"topic": "wrong", "partition": 0, "offset": 1}]}')
    queue.tool("kafka-delete-records.sh", "--offset-json-file", offsets)
    queue.alter("--topic failed", "max.message.bytes=10000")
    checks.equal("the letters follow without a consumer, also for a deleted record", queue.letters(3), ["NULL", "b", "c"])
    queue.reject(3, "failed")
    queue.check_lag("the group finishes the records of its own dead-letter topic", 0)
    checks.equal("without further letters", [metric(cluster, name) for name in ("deadletterqueuerecordcount", "without_copy")], [3, 1])


def large_and_remote_records(cluster):
    queue = Queue(cluster, "large", COPY, of_topic=["remote.storage.enable=true", "local.retention.bytes=1", "segment.bytes=9000"])
    queue.create(queue.target, ENABLED, "max.message.bytes=2000")
    for value in ("x" * 8000, random.randbytes(4000).hex(), "y" * 1000):
        queue.produce([value])
    eventually(lambda: not list(cluster.folder.glob(f"broker-*/data/large-0/{0:020}.log")), PROGRESS_SECONDS, what="a record is remote")
    queue.reject(3)
    checks.equal("only the record that cannot be compressed loses its copy", queue.letters(3, "%o %S"), ["0 8000", "1 -1", "2 1000"])


def damaged_record(cluster):
    queue = Queue(cluster, "damaged", COPY, of_topic=["segment.bytes=1000"])
    for value in ("x" * 600, "y" * 600):
        queue.produce([value])
    queue.reject(2)
    leader = cluster.brokers[cluster.partitions("damaged")[0][0]]
    leader.stop()
    segment = leader.data / f"damaged-0/{0:020}.log"
    segment.write_bytes(segment.read_bytes().replace(b"xxx", b"xzx", 1))
    leader.start()
    eventually(cluster.is_fully_replicated, PROGRESS_SECONDS, 0.2, what="all replicas are in sync")
    queue.tool("kafka-leader-election.sh", "--election-type", "preferred", "--all-topic-partitions")
    queue.create(queue.target, ENABLED)
    with queue.consumer("--reject"):
        queue.check_log("cannot be read")
        checks.equal("the letter waits for the repair", queue.letters(2), ["x" * 600, "y" * 600])
    queue.check_lag("and then its record is finished", 0)


def ways_out(cluster):
    cleared, deleted = queues = [Queue(cluster, name) for name in ("cleared", "deleted")]
    for queue in queues:
        queue.produce("a")
        queue.reject(1)
    cleared.configure("errors.deadletterqueue.topic.name=")
    cleared.check_lag("without the setting, the record is archived", 0)
    deleted.tool("kafka-share-groups.sh", "--delete", "--group", "deleted")
    checks.check("nothing waits for a deleted group", holds_within(lambda: not metric(cluster, "records_archiving"), PROGRESS_SECONDS, 0.3))


def lowering(cluster):
    queue = Queue(cluster, "lowered", COPY)
    queue.produce("a")
    queue.reject(1)
    lower = ["kafka-features.sh", "downgrade", "--feature", "share.version=1"]
    with subprocess.Popen([cluster.binaries / lower[0], "--bootstrap-server", cluster.addresses, *lower[1:]]) as waiting:
        checks.check("lowering waits for the letter",
                     holds_within(lambda: "has dead letters of lowered-0" in cluster.report(), PROGRESS_SECONDS, 0.1))
        queue.create(queue.target, ENABLED)
    checks.equal("and then succeeds", waiting.returncode, 0)
    queue.produce("b")
    queue.reject(1)
    queue.check_lag("at level 1 the group goes on", 0)
    checks.equal("and writes no letters", queue.letters(1), ["a"])
    queue.check_log("upgrade --feature share.version=2")
    queue.tool("kafka-features.sh", "upgrade", "--release-version", "4.4")
    queue.configure("errors.deadletterqueue.topic.name=dlq.missing")
    queue.produce("c")
    queue.reject(1)
    queue.check_log("dlq.missing")
    queue.tool("kafka-features.sh", "disable", "--feature", "share.version", "--unsafe")
    checks.equal("level 0 ends the wait with the group", metric(cluster, "records_archiving"), 0)


def obstacles(binaries, folder, _):
    with Cluster(binaries, folder, [*OURS, *TIERING, *Directory(folder / "bucket").properties()]) as cluster:
        cluster.start()
        for part in (wrong_topics, large_and_remote_records, ways_out, lowering):
            part(cluster)
        cluster.tool("kafka-features.sh", "upgrade", "--release-version", "4.4").check_returncode()
        damaged_record(cluster)


def kills(binaries, folder, jars):
    with Cluster(binaries, folder, OURS) as cluster:
        cluster.start()
        queue = Queue(cluster, "jobs", COPY, partitions=3)
        values = [f"job-{number:05}" for number in range(12_000)]
        queue.produce(values[:3000], "-Xtransactional.id=first", "-z", "lz4")
        with queue.consumer("--reject", jars):
            eventually(lambda: metric(cluster, "records_archiving") == 3000, PROGRESS_SECONDS, 0.3, what="the first records wait")
            for broker in cluster.brokers:
                queue.produce(values[3000 * (broker.id + 1):][:3000], "-Xenable.idempotence=true")
                broker.kill()
                assert cluster.in_sync("jobs", cluster.all - {broker.id})
                broker.start()
                eventually(cluster.is_fully_replicated, PROGRESS_SECONDS, 0.2, what="all replicas are in sync")
                if broker.id == 0:
                    queue.create(queue.target, ENABLED, partitions=3)
            checks.equal("every record has its letter after three kills", set(queue.letters(len(values))) ^ set(values), set())
            queue.check_lag("and is finished", 0)


def secured(binaries, folder, _):
    with SecureCluster(binaries, folder, [*OURS, CREATION, "num.partitions=2"]) as cluster:
        cluster.start()
        queue = Queue(cluster, "jobs", COPY, partitions=3)
        cluster.allow("jobs", queue.target)
        queue.produce("abcdef")
        queue.reject(6)
        checks.equal("letters pass TLS, SASL and the authorizer", queue.letters(6), list("abcdef"))


def main(binaries, *only):
    if (jars := kafka_4_jars()) is None:
        print("skipped: Kafka 4 is not available")
        return SKIPPED
    for case in (like_kafka, obstacles, kills, secured):
        if not only or case.__name__ in only:
            with tempfile.TemporaryDirectory(prefix="dead-letters-") as folder:
                case(pathlib.Path(binaries).resolve(), pathlib.Path(folder), jars)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
