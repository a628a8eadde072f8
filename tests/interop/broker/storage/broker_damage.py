#!/usr/bin/env python3
"""Segments are damaged under running brokers. Consumers never pass over the damage, a sole replica serves the rest, and a damaged
leader hands over and repairs its file from another replica.

Usage: broker_damage.py BIN [JAVA…]. JAVA: the numbers of the brokers that are Apache Kafka; broker 0 is the controller.
Exits with status 77 (skipped) without Kafka's jars where they are needed.
"""
import os
import struct
import sys
import tempfile

from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_messages import Caller, values_of
from harness.kafka_servers import Checks, kafka_jars
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED

SETTINGS = ["auto.leader.rebalance.enable=false", "quota.window.num=2", "transaction.partition.verification.enable=false",
            "log.cleaner.enable=false"]
RECORDS = 60
PAGE = 4096
CORRUPT_MESSAGE = 2
TRANSACTIONAL = 0x10
FIRST_TIME = 1_700_000_000_000


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def batch(time, letter=b"v", producer=None):
    """Returns a batch of one record with an empty key and a value of 1,000 bytes. With a producer id, it begins a transaction."""
    record = b"\xde\x0f" + b"\0\0\0\0" + b"\xd0\x0f" + letter * 1000 + b"\0"
    attributes, sender = (0, (-1, -1, -1)) if producer is None else (TRANSACTIONAL, (producer, 0, 0))
    body = struct.pack(">hiqqqhii", attributes, 0, time, time, *sender, 1) + record
    return struct.pack(">qiibI", 0, 9 + len(body), -1, 2, crc32c(body)) + body


BATCHES = [batch(FIRST_TIME + offset) for offset in range(RECORDS)]
SIZE = len(BATCHES[0])


class Topic:
    """A topic of one partition whose first segment holds the offsets 0 to 39."""

    def __init__(self, cluster, checks, name, replicas, policy="delete"):
        self.cluster, self.checks, self.name = cluster, checks, name
        words = ["--create", "--if-not-exists", "--topic", name, "--replica-assignment", ":".join(map(str, replicas)),
                 "--config", f"segment.bytes={40 * SIZE}", "--config", "min.insync.replicas=1", "--config", f"cleanup.policy={policy}"]
        eventually(lambda: cluster.topics(*words).returncode == 0, PROGRESS_SECONDS, 0.2)
        self.becomes("it is created", self.state, (replicas[0], set(replicas), []))
        for records in BATCHES:
            eventually(lambda records=records: self.produce(replicas[0], records) == 0, PROGRESS_SECONDS)
        self.original = self.file(replicas[0]).read_bytes()

    def becomes(self, what, look, wanted):
        has_come = holds_within(lambda: look() == wanted, PROGRESS_SECONDS, 0.05)
        if not self.checks.check(f"{self.name}: {what}", has_come, f"{look()!r:.300}, wanted {wanted!r:.300}"):
            raise RuntimeError(what)

    def call(self, broker, api, version, /, **request):
        with Caller(self.cluster.brokers[broker].port) as caller:
            return caller.call(api, version, **request)

    def state(self):
        """Returns the leader, the ISR and the offline replicas."""
        found = self.call(0, "Metadata", 8, topics=[{"name": self.name}], allow_auto_topic_creation=False)["topics"][0]["partitions"]
        return found and (found[0]["leader_id"], set(found[0]["isr_nodes"]), found[0]["offline_replicas"])

    def produce(self, broker, records):
        data = [{"name": self.name, "partitions": [{"index": 0, "records": records}]}]
        return values_of(self.call(broker, "Produce", 7, transactional_id="t", acks=-1, timeout_ms=30000, topics=data), "error_code")[0]

    def consume(self, broker, offset=0):
        """Reads on like a consumer. Returns the offsets that it got, and the error that stopped it."""
        offsets = []
        while offset < RECORDS:
            topics = [{"topic": self.name, "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]
            answer = self.call(broker, "Fetch", 11, replica_id=-1, max_bytes=1 << 20, topics=topics)
            error, records = values_of(answer, "error_code")[-1], values_of(answer, "records")[0]
            if error or not records:
                return offsets, error
            offsets += [struct.unpack_from(">q", records, at)[0] for at in range(0, len(records), SIZE)]
            offset = offsets[-1] + 1
        return offsets, 0

    def file(self, broker):
        return self.cluster.brokers[broker].data / f"{self.name}-0" / f"{0:020}.log"

    def zero_page(self, broker, offset):
        with open(self.file(broker), "r+b") as file:
            file.seek(offset * SIZE)
            file.write(bytes(PAGE))

    def damage_series(self, broker):
        lines = self.cluster.brokers[broker].admin("/metrics").splitlines()
        return [line for line in lines if line.startswith("millrace_broker_log_damage_position_bytes{") and f'"{self.name}"' in line]

    def is_repaired(self, broker):
        self.becomes(f"broker {broker} has its file back", lambda: self.file(broker).read_bytes() == self.original, True)
        self.becomes("it serves every record", lambda: self.consume(broker), (list(range(RECORDS)), 0))
        self.becomes("it reports no damage", lambda: self.damage_series(broker), [])


def sole_replica(cluster, checks):
    topic = Topic(cluster, checks, "sole", [1])
    topic.zero_page(1, 10)
    checks.equal("a consumer stops at the damage", topic.consume(1), (list(range(10)), CORRUPT_MESSAGE))
    checks.equal("the records behind it are served", topic.consume(1, 20), (list(range(20, RECORDS)), 0))
    asked = [{"name": topic.name, "partitions": [{"partition_index": 0, "timestamp": FIRST_TIME + 11}]}]
    checks.equal("a search by time stops too", values_of(topic.call(1, "ListOffsets", 5, replica_id=-1, topics=asked), "error_code"),
                 [CORRUPT_MESSAGE])
    checks.equal("producers go on", topic.produce(1, BATCHES[0]), 0)
    checks.equal("the metric names file and position", [line.split(",")[-1] for line in topic.damage_series(1)],
                 [f'file="{topic.file(1)}"}} {10 * SIZE}'])
    message = f"{topic.file(1)} is damaged at position {10 * SIZE}"
    checks.equal("the log names them once", cluster.brokers[1].log_text(1 << 20).count(message), 1)


def damaged_leader(cluster, checks):
    topic = Topic(cluster, checks, "leader", [1, 0])
    topic.zero_page(1, 10)
    checks.equal("a consumer stops at the damage", topic.consume(1), (list(range(10)), CORRUPT_MESSAGE))
    topic.becomes("the other replica leads, and both are in sync and online", topic.state, (0, {0, 1}, []))
    topic.is_repaired(1)
    checks.equal("producers go on", topic.produce(0, BATCHES[0]), 0)


def damaged_epoch(cluster, checks):
    """No checksum covers the leader epoch, and a follower cannot append a batch of a later epoch than its leader's."""
    topic = Topic(cluster, checks, "epoch", [1, 0])
    with open(topic.file(1), "r+b") as file:
        file.seek(5 * SIZE + 13)
        file.write(b"\1")
    damaged = topic.file(1).read_bytes()
    move = [{"name": topic.name, "partitions": [{"partition_index": 0, "replicas": [1, 0, 2]}]}]
    topic.call(0, "AlterPartitionReassignments", 0, timeout_ms=30000, topics=move)
    topic.becomes("a new replica gets in sync", lambda: topic.state()[1], {0, 1, 2})
    topic.is_repaired(1)
    checks.check("the replaced file is kept", [path.read_bytes() for path in topic.file(1).parent.glob("*.replaced-*")] == [damaged])


def both_damaged(cluster, checks):
    topic = Topic(cluster, checks, "both", [1, 2])
    topic.zero_page(1, 5)
    topic.zero_page(2, 25)
    topic.becomes("a consumer of the leader gets every record", lambda: topic.consume(max(topic.state()[0], 1)), (list(range(RECORDS)), 0))
    topic.becomes("a consumer of the other replica does too", lambda: topic.consume(2), (list(range(RECORDS)), 0))
    topic.is_repaired(1)
    topic.is_repaired(2)
    topic.becomes("both are in sync and online", lambda: topic.state()[1:], ({1, 2}, []))


def repair_under_quota(cluster, checks):
    topic = Topic(cluster, checks, "quota", [2, 0])
    words = ["--alter", "--entity-type", "clients", "--entity-name", "broker-2-repair"]
    altered = cluster.tool("kafka-configs.sh", *words, "--add-config", f"consumer_byte_rate={15 * SIZE}")
    checks.equal("a quota is set", altered.returncode, 0)
    os.truncate(topic.file(2), 10 * SIZE)
    checks.equal("a consumer stops at the damage", topic.consume(2), (list(range(10)), CORRUPT_MESSAGE))
    topic.is_repaired(2)


def aborted_records_stay_out(cluster, checks):
    """A compacted replica may have removed the records of an aborted transaction, and a repair does not bring them back."""
    topic = Topic(cluster, checks, "aborted", [0, 1], "compact")
    checks.equal("a transaction begins", topic.produce(0, batch(FIRST_TIME, b"a", producer=7)), 0)
    abort = {"producer_id": 7, "topics": [{"name": topic.name, "partition_indexes": [0]}]}
    checks.equal("it is aborted", values_of(topic.call(0, "WriteTxnMarkers", 0, markers=[abort]), "error_code"), [0])
    path = topic.file(1).with_name(f"{40:020}.log")
    topic.becomes("the follower has its record", lambda: b"a" * 1000 in path.read_bytes(), True)
    os.truncate(path, 10 * SIZE)
    topic.becomes("the damage is found", lambda: topic.consume(1, 50)[1], CORRUPT_MESSAGE)
    topic.becomes("the segment is repaired", lambda: path.stat().st_size > 20 * SIZE, True)
    checks.check("the aborted record is not copied", b"a" * 1000 not in path.read_bytes())


def damage_deleted(cluster, checks):
    """DeleteRecords lets a new replica get past a batch that it cannot copy (KAFKA-18003)."""
    topic = Topic(cluster, checks, "deleted", [1])
    topic.zero_page(1, 10)
    move = [{"name": topic.name, "partitions": [{"partition_index": 0, "replicas": [1, 2]}]}]
    topic.call(0, "AlterPartitionReassignments", 0, timeout_ms=30000, topics=move)
    topic.becomes("the new replica copies up to the damage", lambda: topic.file(2).exists() and topic.file(2).stat().st_size, 10 * SIZE)
    checks.equal("it is not in sync", topic.state()[:2], (1, {1}))
    asked = [{"name": topic.name, "partitions": [{"partition_index": 0, "offset": 40}]}]
    checks.equal("the damaged records are deleted",
                 values_of(topic.call(1, "DeleteRecords", 1, timeout_ms=30000, topics=asked), "error_code"), [0])
    topic.becomes("the new replica gets in sync", topic.state, (1, {1, 2}, []))


def other_replica_dead(cluster, checks):
    topic = Topic(cluster, checks, "dead", [1, 2])
    cluster.brokers[2].kill()
    topic.zero_page(1, 10)
    checks.equal("a consumer stops at the damage", topic.consume(1), (list(range(10)), CORRUPT_MESSAGE))
    topic.becomes("the damaged replica goes on leading", lambda: topic.state()[:2], (1, {1}))
    checks.equal("producers go on", topic.produce(1, BATCHES[0]), 0)
    cluster.brokers[2].start()
    topic.becomes("the other replica leads after its return", topic.state, (2, {1, 2}, []))
    topic.becomes("the file is repaired", lambda: topic.file(1).read_bytes() == topic.original, True)


def main(binaries, *java):
    jars = kafka_jars() if java else ""
    if jars is None:
        print("skipped: Kafka's jars are not available")
        return SKIPPED
    checks = Checks("broker_damage")
    with tempfile.TemporaryDirectory(prefix="damage-") as folder, Cluster(binaries, folder, SETTINGS, [*map(int, java)], jars) as cluster:
        try:
            cluster.start(controller=0)
            for scenario in (sole_replica, damaged_leader, damaged_epoch, both_damaged, repair_under_quota, aborted_records_stay_out,
                             damage_deleted, other_replica_dead):
                scenario(cluster, checks)
        except RuntimeError as error:
            checks.check("the test comes to its end", False, f"{error}\n{cluster.report()}")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
