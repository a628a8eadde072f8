#!/usr/bin/env python3
"""Three brokers on small disks are written full at the top rate, and then another program takes their last bytes."""
import argparse
import concurrent.futures
import contextlib
import os
import struct
import sys
import threading
import time

from harness.failing_disks import fill, folder_of_images, mount, mount_image, run
from harness.faults.journals import USE_JOURNAL
from harness.clients.kafka_asker import batch
from harness.kafka_messages import errors_of, values_of
from harness.kafka_servers import Checks, require
from harness.servers.plain_cluster import call, partitions_of, plain_cluster
from harness.waiting import eventually, holds_within

STORAGE_ERROR = 56
TRANSACTIONAL = 16
PARTITIONS = range(3)
SECONDS = 30
SETTINGS = [*USE_JOURNAL, "offsets.topic.replication.factor=3", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
            "min.insync.replicas=2", "log.initial.task.delay.ms=1000", "zookeeper.session.timeout.ms=6000"]


class Cluster:
    """Sends each request to the broker that is responsible, and notes the checksum of each acknowledged batch."""

    def __init__(self, brokers):
        self.brokers = brokers
        self.acknowledged = {}

    def leader(self, topic, index):
        return self.brokers[next(each["leader_id"] for each in partitions_of(self.brokers[0], topic) if each["partition_index"] == index)]

    def coordinate(self, key_type, api, version, **request):
        found = call(self.brokers[0], "FindCoordinator", 2, key="name", key_type=key_type)
        return found if errors_of(found) else call(self.brokers[found["node_id"]], api, version, **request)

    def produce(self, topic, index, records, acks=-1, leader=None, **request):
        answer = call(leader or self.leader(topic, index), "Produce", 7, acks=acks, timeout_ms=5000,
                      topics=[{"name": topic, "partitions": [{"index": index, "records": records}]}], **request)
        if not errors_of(answer):
            self.acknowledged[topic, index, values_of(answer, "base_offset")[0]] = records[17:21]
        return errors_of(answer)

    def fetch(self, topic, index, offset):
        """The checksum of the committed batch at this offset, or None."""
        wanted = {"partition": index, "fetch_offset": offset, "partition_max_bytes": 1}
        answer = call(self.leader(topic, index), "Fetch", 11, replica_id=-1, max_bytes=1, isolation_level=1,
                      topics=[{"topic": topic, "partitions": [wanted]}])
        records = values_of(answer, "records")[0]
        return records[17:21] if records and struct.unpack_from(">q", records)[0] == offset else None

    def has_all(self):
        return all(self.fetch(*place) == checksum for place, checksum in self.acknowledged.items())

    def commit(self, offset):
        topics = [{"name": "kept", "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
        return errors_of(self.coordinate(0, "OffsetCommit", 5, group_id="name", generation_id_or_member_epoch=-1, topics=topics))

    def begin_transaction(self):
        """Writes to each partition of the flood, and returns the request that commits."""
        def initialize():
            answer = self.coordinate(1, "InitProducerId", 1, transactional_id="name", transaction_timeout_ms=600_000)
            return not errors_of(answer) and (answer["producer_id"], answer["producer_epoch"])

        producer, epoch = eventually(initialize, what="a producer id")
        who = {"transactional_id": "name", "producer_id": producer, "producer_epoch": epoch}
        added = {f"v3_and_below_{name}": value for name, value in who.items()}
        eventually(lambda: not errors_of(self.coordinate(1, "AddPartitionsToTxn", 1, **added, v3_and_below_topics=[
            {"name": "flood", "partitions": [*PARTITIONS]}])), what="a transaction")
        for index in PARTITIONS:
            assert not self.produce("flood", index, batch(TRANSACTIONAL, producer=(producer, epoch, 0)), transactional_id="name")
        return {**who, "committed": True}

    def set_retention(self, milliseconds):
        resource = {"resource_type": 2, "resource_name": "flood", "configs": [{"name": "retention.ms", "value": str(milliseconds)}]}
        assert not errors_of(call(self.brokers[0], "IncrementalAlterConfigs", 0, resources=[resource]))

    def takes_records(self):
        return not any(self.produce("kept", index, batch(value=os.urandom(100))) for index in PARTITIONS)

    def is_in_sync(self):
        return [len(each["isr_nodes"]) for each in partitions_of(self.brokers[0], "flood", "kept")] == [3] * 6


def flood(cluster, batches, acks):
    """Writes until each writer has been refused for three seconds. Returns the errors."""
    def write(number):
        index, errors, taken_at = number % len(PARTITIONS), set(), time.monotonic()
        leader = cluster.leader("flood", index)
        while time.monotonic() - taken_at < 3:
            refusal = cluster.produce("flood", index, batches[number], acks, leader)
            errors |= refusal
            time.sleep(0.05 * bool(refusal))
            taken_at = taken_at if refusal else time.monotonic()
        return errors

    with concurrent.futures.ThreadPoolExecutor(len(batches)) as pool:
        return set().union(*pool.map(write, range(len(batches))))


@contextlib.contextmanager
def consuming(checks, cluster):
    def consume():
        outcomes = []
        while not done.wait(0.05):
            outcomes.append((bool(cluster.fetch("kept", len(outcomes) % len(PARTITIONS), 0)), *cluster.commit(len(outcomes))))
        return set(outcomes)

    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        consumer = pool.submit(consume)
        try:
            yield
        finally:
            done.set()
        checks.equal("every read and every commit succeeds", consumer.result(), {(True,)})


def free_share(broker):
    volume = os.statvfs(broker.data)
    return volume.f_bavail / volume.f_blocks


def check_lower_retention(checks, cluster):
    cluster.acknowledged = {place: checksum for place, checksum in cluster.acknowledged.items() if place[0] == "kept"}
    cluster.set_retention(1)
    checks.check("a lower retention frees the disks", holds_within(lambda: min(map(free_share, cluster.brokers)) > 0.25, SECONDS))
    cluster.set_retention(-1)
    checks.check("producers go on", holds_within(lambda: cluster.is_in_sync() and cluster.takes_records(), SECONDS))


def check_round(checks, cluster, batches, acks):
    ending = cluster.begin_transaction()
    with consuming(checks, cluster):
        checks.equal(f"the errors of producers with acks={acks}", flood(cluster, batches, acks), {STORAGE_ERROR})
        shares = [free_share(broker) for broker in cluster.brokers]
        checks.check("they were refused near the reserve", all(0.03 < share < 0.15 for share in shares), shares)
        checks.equal("the errors of the transaction's end", errors_of(cluster.coordinate(1, "EndTxn", 1, **ending)), set())
        checks.check("read_committed gets every acknowledged batch", holds_within(cluster.has_all, SECONDS))
        check_lower_retention(checks, cluster)


def check_other_program(checks, cluster, batches):
    flood(cluster, batches, -1)
    for broker in cluster.brokers:
        fill(broker.data.parent / "filler")
    checks.check("offsets are committed on disks without a free byte", holds_within(lambda: not cluster.commit(0), SECONDS))
    time.sleep(3)
    checks.equal("no broker has exited", [broker.process.poll() for broker in cluster.brokers], [None] * 3)
    for broker in cluster.brokers:
        broker.kill()
    for broker in cluster.brokers:
        fill(broker.data.parent / "filler")
        broker.spawn()
    for broker in cluster.brokers:
        broker.wait_ready()
    checks.check("after a kill they start there and serve every batch", holds_within(cluster.has_all, SECONDS))
    check_lower_retention(checks, cluster)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--file-system", choices=["tmpfs", "ext4", "xfs"], default="tmpfs")
    arguments = parser.parse_args()
    kind = arguments.file_system
    require("mount" if kind == "tmpfs" else f"mkfs.{kind}")
    checks = Checks(f"broker_full_disks on {kind}")
    batches = [batch(value=os.urandom(size)) for size in (900_000, 500_000, 100_000) for _ in PARTITIONS]
    with folder_of_images() as root, contextlib.ExitStack() as stack:
        volumes = [mount(stack, root / name, "mount", "-t", kind, "-o", "size=100m", kind) if kind == "tmpfs"
                   else mount_image(stack, root / f"{name}.img", 320, kind, root / name) for name in "abc"]
        _, brokers = stack.enter_context(plain_cluster(arguments.binaries, 3, SETTINGS))
        for broker, volume in zip(brokers, volumes, strict=True):
            broker.data = volume / "logs"
            broker.start()
        cluster = Cluster(brokers)
        topics = [{"name": name, "num_partitions": len(PARTITIONS), "replication_factor": 3} for name in ("flood", "kept")]
        call(brokers[0], "CreateTopics", 4, topics=topics, timeout_ms=1000 * SECONDS)
        eventually(lambda: cluster.is_in_sync() and cluster.takes_records() and not cluster.commit(0), what="the topics and the group")
        for number in range(arguments.rounds):
            check_round(checks, cluster, batches, 1 if number % 2 else -1)
        check_other_program(checks, cluster, batches)
        if kind == "tmpfs":
            flood(cluster, batches, -1)
            for volume in volumes:
                run("mount", "-o", "remount,size=200m", volume)
            checks.check("producers go on when the volumes have grown", holds_within(cluster.takes_records, SECONDS))
        checks.check("nothing acknowledged is lost", holds_within(cluster.has_all, SECONDS))
        states = "is full: producers are refused", "has room again"
        checks.check("the logs name both states",
                     holds_within(lambda: all(state in (each.folder / "log").read_text() for state in states for each in brokers), SECONDS))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
