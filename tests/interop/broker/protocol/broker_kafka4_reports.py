#!/usr/bin/env python3
"""Situations in which users have reported faults of Kafka 4's protocols, with real clients on one broker.

Usage: broker_kafka4_reports.py BIN [CASE]... Exits with status 77 (skipped) without a JDK, Maven or PyPI.
"""
import contextlib
import pathlib
import subprocess
import sys
import time
from site import addsitedir

from harness.clients.kafka_asker import batch
from harness.kafka_cluster import PROGRESS_SECONDS
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import WITH_FEATURES, Checks, pair
from harness.paths import SUPPORT
from harness.servers.kraft import kafka_4_jars
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED, java_command

# Without syncs, a producer id reaches its last epoch in seconds.
SETTINGS = [*WITH_FEATURES, "zookeeper.session.timeout.ms=10000",
            "millrace.flush.before.ack=false", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
            "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "log.cleaner.backoff.ms=100",
            *(f"group.{kind}.{bound}heartbeat.interval.ms=200" for kind in ("consumer", "share") for bound in ("", "min."))]
LAST_EPOCH = 32_766
TRANSACTIONAL = 0x10
checks = Checks("broker_kafka4_reports")


class Site(Caller):
    def __init__(self, broker, binaries, jars):
        super().__init__(broker.port)
        self.broker, self.binaries, self.jars = broker, binaries, jars

    def served(self, api, version, **request):
        """Repeats the request until it has no error."""
        return eventually(lambda: not errors_of(answer := self.call(api, version, **request)) and answer, PROGRESS_SECONDS, what=api)

    def create(self, topic, partitions=1, settings=()):
        configs = [{"name": name, "value": value} for name, value in settings]
        self.served("CreateTopics", 7, timeout_ms=30_000,
                    topics=[{"name": topic, "num_partitions": partitions, "replication_factor": 1, "configs": configs}])

    def produce(self, topic, records, version=9, **fields):
        topics = [{"name": topic, "partitions": [{"records": records}]}]
        return errors_of(self.call("Produce", version, acks=-1, timeout_ms=30_000, topics=topics, **fields))

    def init_producer(self, name):
        self.served("FindCoordinator", 3, key=name, key_type=1)
        answer = self.served("InitProducerId", 5, transactional_id=name, transaction_timeout_ms=60_000)
        return {"transactional_id": name, "producer_id": answer["producer_id"], "producer_epoch": answer["producer_epoch"]}

    def run(self, *command):
        return subprocess.run([*command, "--bootstrap-server", self.broker.address], capture_output=True, text=True, check=False,
                              timeout=4 * PROGRESS_SECONDS)

    def java(self, tool, *words):
        return self.run(*java_command(self.jars, f"org.apache.kafka.tools.{tool}"), *words)

    def committed(self, topic):
        words = ["--topic", topic, "--partition", "0", "--offset", "0", "--isolation-level", "read_committed", "--timeout-ms", "3000"]
        return self.run(self.binaries / "kafka-console-consumer.sh", *words).stdout.split()


def epoch_overflow(site):
    """KAFKA-18660: a producer fenced itself with the id that it got after its last epoch."""
    site.create("payments")
    first = site.init_producer("payer")
    while site.call("InitProducerId", 5, transactional_id="payer", transaction_timeout_ms=60_000)["producer_epoch"] < LAST_EPOCH - 5:
        pass
    done = site.java("ProducerPerformance", "--topic", "payments", "--num-records", "60", "--throughput", "20", "--payload-monotonic",
                     "--transactional-id", "payer", "--transaction-duration-ms", "1")
    checks.check("Java's producer goes on beyond its last epoch", done.returncode == 0, done.stderr[-2000:])
    described = site.call("DescribeTransactions", transactional_ids=["payer"])
    checks.check("it has a new id", values_of(described, "producer_id") != [first["producer_id"]], described)
    checks.equal("each record is committed once", site.committed("payments"), [str(number) for number in range(60)])


def half_new_producer(site):
    """Some clients send the highest version of Produce, but add their partitions and end their transactions as before."""
    site.create("mixed")
    producer = site.init_producer("half")
    errors = set()
    for sequence in range(6):
        site.served("AddPartitionsToTxn", 3, v3_and_below_topics=[{"name": "mixed", "partitions": [0]}],
                    **{f"v3_and_below_{name}": value for name, value in producer.items()})
        records = batch(TRANSACTIONAL, value=b"%d" % sequence, producer=(producer["producer_id"], producer["producer_epoch"], sequence))
        errors |= site.produce("mixed", records, 12, transactional_id="half")
        site.served("EndTxn", 4, committed=sequence != 3, **producer)
    checks.equal("Produce 12 works with EndTxn 4", (errors, site.committed("mixed")), (set(), ["0", "1", "2", "4", "5"]))


def compacted_queue(site):
    """KAFKA-18494 and others: the start offset of a share group stuck at gaps in the log."""
    site.create("jobs", settings=[("cleanup.policy", "compact"), ("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0")])
    for number in range(40):
        site.produce("jobs", batch(key=b"%d" % (number if number % 4 == 1 else 0), value=b"%d" % number, when=time.time_ns() // 10**6))
        time.sleep(0.005)
    checks.check("the log has gaps", holds_within(lambda: len(site.committed("jobs")) < 15, PROGRESS_SECONDS))
    groups = site.binaries / "kafka-share-groups.sh"
    site.run(groups, "--reset-offsets", "--group", "workers", "--topic", "jobs", "--to-earliest", "--execute").check_returncode()
    site.served("IncrementalAlterConfigs", 1,
                resources=[{"resource_type": 2, "resource_name": "jobs", "configs": [{"name": "cleanup.policy", "value": "delete"}]}])
    kept = site.committed("jobs")
    done = site.java("consumer.ConsoleShareConsumer", "--group", "workers", "--topic", "jobs", "--max-messages", str(len(kept)))
    checks.equal("Java's share consumer gets the records between them", done.stdout.split(), kept)
    offsets = site.call("DescribeShareGroupOffsets", 1, groups=[{"group_id": "workers", "topics": None}])
    checks.equal("the group has no lag afterwards", values_of(offsets, "lag"), [0])


def early_consumer(site):
    """librdkafka up to 2.8 sends version 0 of the heartbeat. Its topic is created late, grows, and is created anew."""
    from confluent_kafka import Consumer  # main() has made it available
    consumer = Consumer({"bootstrap.servers": site.broker.address, "group.id": "early", "group.protocol": "consumer",
                         "auto.offset.reset": "earliest", "topic.metadata.refresh.interval.ms": 1000})

    def comes_to_own(count):
        return holds_within(lambda: (consumer.poll(0.1), len(consumer.assignment()))[1] == count, PROGRESS_SECONDS)
    with contextlib.closing(consumer):
        consumer.subscribe(["late"])
        consumer.poll(1)
        site.create("late", 2)
        checks.check("it gets a topic that is created after it has joined", comes_to_own(2))
        site.served("CreatePartitions", 3, topics=[{"name": "late", "count": 3, "assignments": None}], timeout_ms=30_000)
        checks.check("it gets a partition that is added", comes_to_own(3))
        site.served("DeleteTopics", 5, topic_names=["late"], timeout_ms=30_000)
        checks.check("it loses a topic that is deleted", comes_to_own(0))
        site.create("late")
        site.produce("late", batch(value=b"again"))
        checks.check("it reads the topic that is created anew",
                     holds_within(lambda: (message := consumer.poll(0.1)) is not None and message.value() == b"again", PROGRESS_SECONDS))
        checks.equal("it commits", [each.offset for each in consumer.commit(asynchronous=False)], [1])


CASES = (epoch_overflow, half_new_producer, compacted_queue, early_consumer)


def main(binaries, *only):
    binaries = pathlib.Path(binaries).resolve()
    package = subprocess.run([SUPPORT / "client_packages.sh", "confluent-kafka"], stdout=subprocess.PIPE, text=True, check=False)
    if (jars := kafka_4_jars()) is None or package.returncode != 0:
        return SKIPPED
    addsitedir(package.stdout.strip())
    with (pair(binaries / "millrace-coordinator", binaries / "millrace-broker", "kafka4-reports", SETTINGS) as (_, _, broker),
          Site(broker, binaries, jars) as site):
        for case in CASES:
            if not only or case.__name__ in only:
                case(site)
        if checks.failures:
            print(broker.log_text())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
