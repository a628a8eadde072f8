#!/usr/bin/env python3
"""What has gone wrong with transactions in Apache Kafka, tried on three brokers request by request. Each case names its public report.

Usage: broker_transaction_reports.py BIN [java]. java: the brokers are Apache Kafka 3.9, which must pass too; exit 77 (skipped) without it.
"""
import struct
import sys
import tempfile
import time

from harness.clients.kafka_asker import batch
from harness.kafka_cluster import Cluster
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import Checks, kafka_jars
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

SECONDS = 60
SETTINGS = ["transaction.state.log.num.partitions=3", "offsets.topic.num.partitions=3", "auto.create.topics.enable=false",
            "transaction.abort.timed.out.transaction.cleanup.interval.ms=200", "log.cleaner.backoff.ms=100", "zookeeper.session.timeout.ms=6000",
            "auto.leader.rebalance.enable=false",
            # Producers expire with the first in Kafka, with the other two here.
            "producer.id.expiration.check.interval.ms=200", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0"]
OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, UNSTABLE_OFFSET_COMMIT, PRODUCER_FENCED, TRANSACTION_ABORTABLE = 45, 47, 88, 90, 120
TRANSIENT = {3, 5, 6, 7, 14, 15, 16, 19, 20, 41, 51, 78}
TRANSACTIONAL, CONTROL = 0x10, 0x20
LATEST = -1
SEQUENCE_MAX = 2**31 - 1


def now():
    return int(time.time() * 1000)


def ask(cluster, name, version, **request):
    """The response of whichever broker is in charge."""
    deadline = time.monotonic() + SECONDS
    while time.monotonic() < deadline:
        for broker in cluster.brokers:
            if broker.process is not None:
                with Caller(broker.port) as caller:
                    response = caller.call(name, version, **request)
                if not errors_of(response) & TRANSIENT:
                    return response
        time.sleep(0.02)
    raise RuntimeError(f"no broker has served {name} within {SECONDS} s")
    raise RuntimeError(f"no broker takes {name}: {response}")


def error_of(response):
    return min(errors_of(response), default=0)


def require_success(response):
    if errors_of(response):
        raise RuntimeError(f"refused: {response}")
    return response


class Topic:
    """A new topic of one partition."""

    def __init__(self, cluster, name, replicas=(0, 1), configs=()):
        self.cluster, self.name = cluster, name
        settings = [dict(zip(("name", "value"), each.split("="))) for each in ("min.insync.replicas=1", *configs)]
        require_success(ask(cluster, "CreateTopics", 4, timeout_ms=30_000, topics=[
            {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": [{"broker_ids": list(replicas)}], "configs": settings}]))

    def ask(self, api, version, partition, **request):
        return ask(self.cluster, api, version, topics=[{"name": self.name, "topic": self.name, "partitions": [partition]}], **request)

    def append(self, records, transactional_id=None):
        """Error and offset."""
        response = self.ask("Produce", 11, {"records": records}, transactional_id=transactional_id, acks=-1, timeout_ms=10_000)
        return error_of(response), values_of(response, "base_offset")[0]

    def offset(self, timestamp=LATEST):
        """As a consumer with read_committed is told."""
        return values_of(self.ask("ListOffsets", 7, {"timestamp": timestamp}, replica_id=-1, isolation_level=1), "offset")[0]

    def is_stable_at(self, offset):
        return holds_within(lambda: self.offset() == offset, SECONDS)

    def batches(self, offset=0):
        """Up to the last stable offset: offset, attributes, number of records, and whether a consumer drops it as aborted."""
        found = []
        while True:
            response = self.ask("Fetch", 10, {"fetch_offset": offset, "partition_max_bytes": 1 << 20}, replica_id=-1, isolation_level=1)
            answer = require_success(response)["topics"][0]["partitions"][0]
            data, ahead, aborted = answer["records"], answer["aborted_transactions"] or [], set()
            if not data:
                return found
            while data:
                base, size, attributes, delta, producer, count = struct.unpack_from(">qi9xhi16xq6xi", data)
                aborted |= {each["producer_id"] for each in ahead if each["first_offset"] <= base + delta}
                ahead = [each for each in ahead if each["first_offset"] > base + delta]
                found.append((base, attributes, count, producer in aborted))
                if attributes & CONTROL:
                    aborted.discard(producer)
                offset, data = base + delta + 1, data[12 + size:]

    def committed(self, offset=0):
        return [base for base, attributes, count, is_aborted in self.batches(offset) if count and not attributes & CONTROL and not is_aborted]

    def producers(self):
        return values_of(ask(self.cluster, "DescribeProducers", 0, topics=[{"name": self.name, "partition_indexes": [0]}]), "producer_id")

    def delete_records(self, offset):
        require_success(self.ask("DeleteRecords", 1, {"offset": offset}, timeout_ms=10_000))

    def wait_until(self, **wanted):
        def holds():
            shown = ask(self.cluster, "Metadata", 9, topics=[{"name": self.name}])["topics"][0]["partitions"][0]
            return all(shown[name] == value for name, value in wanted.items())
        if not holds_within(holds, SECONDS):
            raise RuntimeError(f"{self.name} does not come to {wanted}")

    def move_to(self, broker):
        require_success(self.ask("AlterPartitionReassignments", 0, {"replicas": [broker]}, timeout_ms=10_000))
        self.wait_until(leader_id=broker, replica_nodes=[broker])


class Producer:
    def __init__(self, cluster, name, timeout_ms=600_000):
        self.cluster, self.name, self.timeout_ms = cluster, name, timeout_ms
        self.id = self.epoch = -1
        ask(cluster, "FindCoordinator", 2, key=name, key_type=1)
        require_success(self.bump())

    def ask(self, api, version, **request):
        return ask(self.cluster, api, version, transactional_id=self.name, producer_id=self.id, producer_epoch=self.epoch, **request)

    def bump(self):
        response = self.ask("InitProducerId", 4, transaction_timeout_ms=self.timeout_ms)
        if not errors_of(response):
            self.id, self.epoch, self.sequences = response["producer_id"], response["producer_epoch"], {}
        return response

    def add(self, topic):
        require_success(ask(self.cluster, "AddPartitionsToTxn", 3, v3_and_below_transactional_id=self.name, v3_and_below_producer_id=self.id,
                            v3_and_below_producer_epoch=self.epoch, v3_and_below_topics=[{"name": topic.name, "partitions": [0]}]))

    def send(self, topic, sequence, key=b"k", when=None):
        return topic.append(batch(TRANSACTIONAL, when=when or now(), key=key, producer=(self.id, self.epoch, sequence)), self.name)

    def write(self, topic, **record):
        """The next record, in the transaction; returns its offset."""
        self.add(topic)
        sequence = self.sequences.get(topic.name, 0)
        error, offset = self.send(topic, sequence, **record)
        if error:
            raise RuntimeError(f"{topic.name} refuses sequence {sequence} of {self.name} with error {error}")
        self.sequences[topic.name] = sequence + 1
        return offset

    def commit_offset(self, topic, offset):
        return error_of(self.ask("TxnOffsetCommit", 4, group_id=self.name, topics=[{"name": topic.name, "partitions": [{"committed_offset": offset}]}]))

    def end(self, commit):
        return error_of(self.ask("EndTxn", 3, committed=commit))


def late_requests(cluster, checks):
    topic, producer = Topic(cluster, "late"), Producer(cluster, "late")
    producer.write(topic)
    producer.end(False)
    checks.check("the transactions have ended", topic.is_stable_at(2))
    checks.equal("KAFKA-14402: a batch that comes after its marker opens no transaction", producer.send(topic, 1)[0], TRANSACTION_ABORTABLE)
    ask(cluster, "FindCoordinator", 2, key=producer.name)
    checks.equal("KAFKA-15449: nor do offsets", producer.commit_offset(topic, 1), TRANSACTION_ABORTABLE)
    producer.write(topic)
    successor = Producer(cluster, "late")
    checks.equal("KAFKA-5231: the abort for a successor fences the partition", producer.send(topic, 2)[0], INVALID_PRODUCER_EPOCH)
    checks.equal("and the coordinator", (producer.end(True), error_of(producer.bump())), (PRODUCER_FENCED, PRODUCER_FENCED))
    successor.add(topic)
    checks.equal("a new epoch begins at sequence 0", successor.send(topic, 2)[0], OUT_OF_ORDER_SEQUENCE_NUMBER)
    successor.end(False)


def deleted_topic(cluster, checks):
    kept, doomed, producer = Topic(cluster, "kept"), Topic(cluster, "doomed"), Producer(cluster, "doomed")
    producer.write(kept)
    producer.write(doomed)
    require_success(ask(cluster, "DeleteTopics", 4, topic_names=[doomed.name], timeout_ms=30_000))
    producer.end(True)
    producer.write(kept)
    producer.end(True)
    checks.check("KAFKA-5202: a transaction with a deleted topic ends, and the next one too", kept.is_stable_at(4))
    again = Topic(cluster, "doomed")
    checks.equal("the topic, made again, takes the producer's next sequence", producer.write(again), 0)
    producer.end(True)


def deleted_records(cluster, checks):
    topic, producer = Topic(cluster, "purged", configs=["segment.bytes=100"]), Producer(cluster, "purged")
    for _ in range(3):
        producer.write(topic)
    topic.delete_records(2)
    checks.equal("DeleteRecords past the start of an open transaction: the stable offset is the log start", topic.offset(), 2)
    topic.move_to(2)
    checks.equal("so it is on a new replica", topic.offset(), 2)
    producer.end(False)
    checks.equal("the rest of the transaction is hidden when it aborts", (topic.is_stable_at(4), topic.committed(2)), (True, []))
    topic.delete_records(4)
    checks.equal("KAFKA-7190: a producer outlives its records", topic.producers(), [producer.id])
    topic.move_to(0)
    checks.equal("KAFKA-5793: a replica that never saw it takes its next sequence", producer.write(topic), 4)
    producer.end(True)


def moved_partition(cluster, checks):
    topic, first, second = Topic(cluster, "moved", configs=["segment.bytes=100"]), Producer(cluster, "first"), Producer(cluster, "second")
    first.write(topic, when=1000)
    second.write(topic, when=2000)
    second.end(True)
    topic.move_to(2)
    checks.equal("a reassignment keeps the stable offset", topic.offset(), 0)
    checks.equal("KAFKA-5522: a search by time ends there", topic.offset(2000), -1)
    checks.equal("a repeated batch keeps its offset", first.send(topic, 0), (0, 0))
    first.end(False)
    checks.equal("an abort hides records segments before its marker", (topic.is_stable_at(4), topic.committed()), (True, [1]))


def wrapped_sequence(cluster, checks):
    topic = Topic(cluster, "wrapped")
    producer = ask(cluster, "InitProducerId", 4, transactional_id=None)["producer_id"]
    outcomes = [topic.append(batch(when=now(), producer=(producer, 0, sequence))) for sequence in (SEQUENCE_MAX, 0, SEQUENCE_MAX, 2)]
    checks.equal("KAFKA-7692: sequences wrap around", outcomes, [(0, 0), (0, 1), (0, 0), (OUT_OF_ORDER_SEQUENCE_NUMBER, -1)])


def compacted_markers(cluster, checks):
    topic = Topic(cluster, "compacted", configs=["cleanup.policy=compact", "segment.ms=1", "delete.retention.ms=0",
                                                 "min.cleanable.dirty.ratio=0"])
    producer = Producer(cluster, "compacted")
    producer.write(topic, key=b"replaced")
    producer.end(True)
    wanted = [producer.write(topic, key=key) for key in (b"replaced", b"kept")]
    producer.end(True)
    producer.write(topic, key=b"kept")
    producer.end(False)
    checks.check("the transactions have ended", topic.is_stable_at(7))

    def markers():
        topic.append(batch(key=b"\0\0\0\1", when=now()))  # the key of a commit marker
        return [base for base, attributes, count, _ in topic.batches() if attributes & CONTROL and count]
    checks.check("KAFKA-8335: a marker goes when its records have gone", holds_within(lambda: 1 not in markers(), SECONDS, 0.1))
    checks.check("KAFKA-14055: a record with its key does not replace a marker", 4 in markers())
    checks.equal("an aborted record does not replace a committed one", [offset for offset in topic.committed() if offset < 7], wanted)
    topic.move_to(2)
    offset = producer.write(topic)
    producer.end(True)
    checks.check("KAFKA-5490: a copy of the compacted log continues the sequence, and nothing hangs", topic.is_stable_at(offset + 2))


def expired_producer(cluster, checks):
    def expire_after(millis):
        require_success(ask(cluster, "IncrementalAlterConfigs", 0, resources=[
            {"resource_type": 4, "configs": [{"name": "producer.id.expiration.ms", "value": str(millis)}]}]))

    topic, idle, busy = Topic(cluster, "expired", [0]), Producer(cluster, "idle"), Producer(cluster, "busy")
    busy.write(topic, when=1000)
    idle.write(topic)
    idle.end(True)
    expire_after(1)
    checks.check("KAFKA-14097: idle producers expire, one in a transaction stays", holds_within(lambda: topic.producers() == [busy.id], SECONDS))
    expire_after(86_400_000)
    checks.equal("an expired one goes on with its sequence", idle.write(topic), 3)
    busy.end(False)
    idle.end(True)


def lost_marker(cluster, checks):
    topic, producer = Topic(cluster, "unclean", configs=["unclean.leader.election.enable=true"]), Producer(cluster, "unclean")
    leader, follower = cluster.brokers[:2]
    producer.write(topic)
    follower.stop()
    topic.wait_until(isr_nodes=[0])
    producer.end(False)
    producer.bump()  # is answered when the marker is written
    leader.stop()
    follower.start()
    topic.wait_until(leader_id=1)
    leader.start()
    topic.move_to(0)
    checks.equal("KAFKA-12153: a marker that an unclean election cuts off leaves its transaction open", topic.offset(), 0)
    producer.add(topic)
    producer.end(True)
    checks.equal("the next marker of the producer ends it, and the abort is forgotten", (topic.is_stable_at(2), topic.committed()), (True, [0]))


def all_killed(cluster, checks):
    topic, producer = Topic(cluster, "killed", configs=["segment.bytes=200"]), Producer(cluster, "killed")
    late = Producer(cluster, "timed-out", timeout_ms=100)
    late.add(topic)
    checks.check("a transaction without records times out", topic.is_stable_at(1))
    producer.write(topic)
    producer.end(False)
    offsets = [producer.write(topic) for _ in range(3)]
    require_success(producer.ask("AddOffsetsToTxn", 3, group_id=producer.name))
    producer.commit_offset(topic, 7)
    for broker in cluster.brokers:
        broker.kill()
    cluster.start()

    def stable_offset():
        response = ask(cluster, "OffsetFetch", 7, group_id=producer.name, require_stable=True, topics=[{"name": topic.name, "partition_indexes": [0]}])
        return error_of(response), values_of(response, "committed_offset")[0]
    checks.equal("KAFKA-9892: a transaction is open after all brokers were killed", (topic.offset(), topic.committed()), (offsets[0], []))
    checks.equal("its offsets are pending", stable_offset(), (UNSTABLE_OFFSET_COMMIT, -1))
    checks.equal("its last batch is known", producer.send(topic, 3), (0, offsets[-1]))
    checks.equal("the one that timed out is fenced", late.end(True), PRODUCER_FENCED)
    producer.end(True)
    checks.check("it commits", holds_within(lambda: topic.committed() == offsets and stable_offset() == (0, 7), SECONDS))


def main(binaries, kind="ours"):
    jars = kafka_jars() if kind == "java" else ""
    if jars is None:
        print("skipped: Java's broker cannot be had here")
        return SKIPPED
    checks = Checks("broker_transaction_reports")
    with tempfile.TemporaryDirectory(prefix="transaction-reports-") as folder, \
            Cluster(binaries, folder, SETTINGS, range(3) if jars else (), jars) as cluster:
        cluster.start()
        for case in (late_requests, deleted_topic, deleted_records, moved_partition, wrapped_sequence, compacted_markers, expired_producer,
                     all_killed, lost_marker):
            try:
                case(cluster, checks)
            except RuntimeError as error:
                checks.check(f"{case.__name__} comes to its end", False, error)
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
