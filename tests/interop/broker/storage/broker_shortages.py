"""A cluster that is short of brokers for its offsets topic, and brokers that are short of disk space.

Usage: broker_shortages.py BIN_DIRECTORY
"""
import contextlib
import re
import sys
import time

from harness.clients.kafka_asker import batch
from harness.faults import thin_disk
from harness.faults.small_disk import SmallDisk
from harness.kafka_messages import errors_of, values_of
from harness.kafka_servers import Checks
from harness.servers.plain_cluster import assigned_topic, call, partitions_of, plain_cluster
from harness.waiting import holds_within

COORDINATOR_NOT_AVAILABLE = 15
EXIT_DISK = 4
OFFSETS = "__consumer_offsets"
SECONDS = 45


def check_too_few_brokers(checks, binaries):
    """The offsets topic is never created with fewer replicas than configured (KAFKA-3959)."""
    with plain_cluster(binaries, 2, ["offsets.topic.replication.factor=2", "offsets.topic.num.partitions=3"]) as (_, (first, second)):
        def find_coordinator():
            return errors_of(call(first, "FindCoordinator", 2, key="group"))

        first.start()
        checks.equal("with one broker of two, a group has no coordinator", find_coordinator(), {COORDINATOR_NOT_AVAILABLE})
        checks.check("the broker logs why", holds_within(lambda: find_coordinator() and f"{OFFSETS} cannot be created" in first.log_text(),
                                                         SECONDS), first.log_text())
        checks.equal("the offsets topic does not exist", partitions_of(first, OFFSETS), [])
        second.start()
        checks.check("the group has a coordinator when the second broker is there", holds_within(lambda: not find_coordinator(), SECONDS))
        checks.equal("every partition of the offsets topic has both replicas",
                     [sorted(partition["replica_nodes"]) for partition in partitions_of(first, OFFSETS)], [[0, 1]] * 3)


def is_acknowledged(broker, number, size=5000, partitions=1):
    """The record is larger than a page, so it always needs new space on the disk."""
    records = batch(value=b"record-%d;" % number + b"." * size)
    topics = [{"name": "events", "partitions": [{"index": index, "records": records} for index in range(partitions)]}]
    with contextlib.suppress(ConnectionError):
        return not errors_of(call(broker, "Produce", 7, acks=-1, timeout_ms=1000 * SECONDS, topics=topics))
    return False


def stored_numbers(broker):
    topics = [{"topic": "events", "partitions": [{"partition": 0, "partition_max_bytes": 1 << 24}]}]
    answer = call(broker, "Fetch", 11, replica_id=-1, max_bytes=1 << 24, topics=topics)
    return [int(number) for number in re.findall(rb"record-(\d+);", b"".join(filter(None, values_of(answer, "records"))))]


def check_full_disk_of_leader(checks, binaries):
    with plain_cluster(binaries, 2, ["replica.lag.time.max.ms=4000"]) as (_, (follower, leader)):
        def has_state(leader_id, isr):
            return [(each["leader_id"], sorted(each["isr_nodes"])) for each in partitions_of(follower, "events")] == [(leader_id, isr)]

        disk = SmallDisk(leader.data, 8)
        if not disk.is_possible():
            return
        leader.command = [*disk.prefix, *leader.command]
        follower.start()
        leader.start()
        call(follower, "CreateTopics", 4, topics=[assigned_topic("events", [leader.id, follower.id])])
        checks.check("the broker with the small disk leads", holds_within(lambda: has_state(leader.id, [0, 1]), SECONDS))
        checks.check("it acknowledges records while there is room",
                     holds_within(lambda: is_acknowledged(leader, 0), SECONDS) and all(is_acknowledged(leader, n) for n in range(1, 10)))

        disk.fill(leader.process)
        checks.check("it refuses records on the full disk", holds_within(lambda: not is_acknowledged(leader, 10), SECONDS))
        checks.check("the follower leads and acknowledges a record", holds_within(lambda: is_acknowledged(follower, 11), SECONDS))
        checks.check("it is the only replica in sync",
                     holds_within(lambda: has_state(follower.id, [follower.id]), SECONDS), partitions_of(follower, "events"))
        checks.equal("the broker with the full disk keeps running", leader.process.poll(), None)
        # A record that was not acknowledged may or may not be stored.
        checks.equal("it has every acknowledged record, in order", [n for n in stored_numbers(follower) if n != 10], [*range(10), 11])


def check_failed_sync(checks, binaries, partitions, message):
    """Linux keeps the pages of a failed sync in its cache. A broker that restarts must not serve them as stored records."""
    settings = ["zookeeper.session.timeout.ms=4000", "millrace.journal.enable=false"]
    with plain_cluster(binaries, 1, settings) as (_, (broker,)), thin_disk.ThinDisk(broker.data) as disk:
        def served_after_start():
            broker.start()
            return holds_within(lambda: stored_numbers(broker), SECONDS)

        broker.start()
        call(broker, "CreateTopics", 4, topics=[{"name": "events", "num_partitions": partitions, "replication_factor": 1}])
        checks.check("a broker on a thin volume acknowledges a record", holds_within(lambda: is_acknowledged(broker, 0), SECONDS))
        time.sleep(2)  # after a sync of the file system, the broker prefers to sync single files for a while
        with disk.exhausted():
            checks.check("it does not acknowledge a record whose sync fails", not is_acknowledged(broker, 1, 200_000, partitions))
            checks.equal("it exits after the failed sync", broker.process.wait(SECONDS), EXIT_DISK)
        checks.check(f"it logs '{message}'", message in broker.log_text(), broker.log_text())
        try:
            served = served_after_start()
        except RuntimeError:
            # Some kernels cannot read the blocks that were not written until the file system is mounted again.
            checks.equal("a start that cannot read the segment fails", broker.process.poll(), EXIT_DISK)
            disk.remount()
            served = served_after_start()
        checks.equal("after a restart it serves only the record that is on the disk", served, [0])
        checks.check("it acknowledges another record", is_acknowledged(broker, 2), broker.log_text())
        broker.stop()
        disk.remount()
        checks.equal("the acknowledged records are there without the page cache", served_after_start(), [0, 2])
        broker.stop()


def main(binaries):
    checks = Checks("broker_shortages")
    check_too_few_brokers(checks, binaries)
    check_full_disk_of_leader(checks, binaries)
    if thin_disk.prepare():
        check_failed_sync(checks, binaries, 1, ".log: ")
        check_failed_sync(checks, binaries, 80, "cannot sync the file system")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
