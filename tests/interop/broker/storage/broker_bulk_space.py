#!/usr/bin/env python3
"""Bulk work does not fill a small disk, and completes when the volume has grown.

Usage: broker_bulk_space.py BIN_DIRECTORY
"""
import contextlib
import json
import pathlib
import subprocess
import sys

from harness.failing_disks import folder_of_images, mount, run
from harness.clients.kafka_asker import batch
from harness.kafka_messages import errors_of
from harness.kafka_servers import Checks
from harness.servers.plain_cluster import assigned_topic, call, partitions_of, plain_cluster
from harness.waiting import eventually, holds_within

RECORDS = batch(value=bytes(250_000))
SECONDS = 30
checks = Checks("broker_bulk_space")


def write(broker, topic, count=1):
    topics = [{"name": topic, "partitions": [{"index": 0, "records": RECORDS}]}]
    return all(holds_within(lambda: not errors_of(call(broker, "Produce", 7, acks=-1, timeout_ms=5000, topics=topics)), SECONDS)
               for _ in range(count))


def create(broker, name, count=0, configs=(), controller=None):
    topic = {**assigned_topic(name, [broker.id]), "configs": [*configs]}
    call(controller or broker, "CreateTopics", 4, topics=[topic], timeout_ms=1000 * SECONDS)
    assert write(broker, name, count), broker.log_text()


def stored(broker, topic):
    return sum(path.stat().st_size for path in broker.data.glob(f"{topic}-0/*.log")) // len(RECORDS)


def millrace(broker, *words, program="millrace"):
    return subprocess.run([pathlib.Path(sys.argv[1], program), *words, "--bootstrap-server", broker.address], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=2 * SECONDS, check=False)


@contextlib.contextmanager
def small_cluster(*settings, count=1):
    """The first broker has a disk for about 80 batches."""
    with folder_of_images() as root, contextlib.ExitStack() as stack:
        volume = mount(stack, root / "disk", "mount", "-t", "tmpfs", "-o", "size=20m", "tmpfs")
        (root / "bucket").mkdir()
        _, brokers = stack.enter_context(plain_cluster(sys.argv[1], count, [f"millrace.bucket.url=file://{root}/bucket", *settings]))
        brokers[0].data = volume / "logs"
        yield [broker.start() for broker in brokers]


def check_pause(what, broker, message):
    """Enlarges the volume in the end."""
    checks.check(f"{what} stops and says why", holds_within(lambda: message in broker.log_text(), SECONDS), broker.log_text())
    create(broker, "other")
    checks.check(f"producers go on beside {what}", write(broker, "other", 2))
    run("mount", "-o", "remount,size=100m", broker.data.parent)


def check_restore():
    with small_cluster("millrace.backup.enable=true", "millrace.backup.secret=the-secret-of-the-test",
                       "millrace.backup.interval.ms=200") as (broker,):
        create(broker, "large", 50)
        eventually(lambda: millrace(broker, "backup", "status", "--wait").returncode == 0, what="a cut")
        restore = ("backup", "restore", "--topic", "large", "--as", "again")
        refusal = millrace(broker, *restore).stdout
        checks.check("a restore is refused with its size", f"needs {50 * len(RECORDS)} bytes" in refusal, refusal)
        checks.equal("it has created no topic", partitions_of(broker, "again"), [])
        check_pause("the restore", broker, "the restore needs")
        checks.equal("it fits on the larger volume", (millrace(broker, *restore).returncode, stored(broker, "again")), (0, 50))


def check_tiering():
    with small_cluster("remote.log.storage.system.enable=true", "log.segment.bytes=1048576") as (broker,):
        names = ["first", "second", "third"]
        for name in names:  # Their local retention would keep everything.
            create(broker, name, 45, [{"name": "remote.storage.enable", "value": "true"}])
        resources = [{"resource_type": 2, "resource_name": name, "configs": [{"name": "remote.storage.enable", "value": "false"}]}
                     for name in names]
        checks.equal("tiering is switched off", errors_of(call(broker, "IncrementalAlterConfigs", 0, resources=resources)), set())
        check_pause("the return from the bucket", broker, "bytes are needed")
        checks.check("all records return", holds_within(lambda: [stored(broker, name) for name in names] == [45] * 3, SECONDS))


def check_tiering_goes_on():
    with small_cluster("remote.log.storage.system.enable=true", "log.segment.bytes=1048576") as (broker,):
        create(broker, "huge", 100, [{"name": "remote.storage.enable", "value": "true"}, {"name": "local.retention.bytes", "value": "1"}])
        call(broker, "AlterConfigs", 0, resources=[{"resource_type": 2, "resource_name": "huge", "configs": []}])
        checks.check("the records do not fit", holds_within(lambda: "bytes are needed" in broker.log_text(), SECONDS))
        checks.check("tiering goes on, so the topic takes more than the disk holds", write(broker, "huge", 100), broker.log_text())


def check_link():
    with small_cluster() as (broker,), plain_cluster(sys.argv[1], 1) as (_, (source,)):
        create(source.start(), "huge", 100)
        link = ("link", "create", "old", "--source", source.address, "--topics")
        refusal = millrace(broker, *link, "huge").stdout
        checks.check("a link is refused with its size", f"needs {100 * len(RECORDS)} bytes" in refusal, refusal)
        create(source, "large", 10)
        checks.equal("a link that fits is created", millrace(broker, *link, "large").returncode, 0)
        write(source, "large", 90)
        check_pause("the link", broker, "bytes are needed")
        checks.check("the link completes", holds_within(lambda: stored(broker, "large") == 100, SECONDS))


def check_reassignment():
    with small_cluster("millrace.disk.reserve.bytes=8000000", count=2) as (broker, leader):
        create(leader, "large", 50, controller=broker)  # It would fit with the default reserve.
        moves = broker.folder / "moves.json"
        moves.write_text(json.dumps({"version": 1, "partitions": [{"topic": "large", "partition": 0, "replicas": [broker.id]}]}))

        def execute():
            return millrace(broker, "--execute", "--reassignment-json-file", moves, program="kafka-reassign-partitions.sh")

        refusal = execute().stdout
        checks.check("a reassignment is refused with its size", f"needs {50 * len(RECORDS)} bytes" in refusal, refusal)
        checks.equal("it has changed nothing", partitions_of(broker, "large")[0]["replica_nodes"], [leader.id])
        run("mount", "-o", "remount,size=100m", broker.data.parent)
        checks.equal("it is accepted on the larger volume", execute().returncode, 0)


def check_new_replica():
    with small_cluster(count=2) as (broker, leader):
        create(leader, "large", 100, controller=broker)
        topics = [{"name": "large", "partitions": [{"partition_index": 0, "replicas": [leader.id, broker.id]}]}]
        call(broker, "AlterPartitionReassignments", 0, topics=topics)
        check_pause("the new replica", broker, "bytes are needed")
        checks.check("it joins the ISR", holds_within(lambda: len(partitions_of(broker, "large")[0]["isr_nodes"]) == 2, SECONDS))


if __name__ == "__main__":
    for part in check_restore, check_tiering, check_tiering_goes_on, check_link, check_reassignment, check_new_replica:
        part()
    sys.exit(checks.exit_code())
