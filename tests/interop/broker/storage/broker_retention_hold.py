#!/usr/bin/env python3
"""millrace.retention.hold keeps records across a restart, says how many bytes would go, and ends without a restart. A broker also
warns of records that are out of reach in tiered storage.

Usage: broker_retention_hold.py BIN, the folder with our programs.
"""
import json
import sys
import tempfile

from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks, require
from harness.waiting import eventually, holds_within

SETTINGS = ["log.retention.check.interval.ms=50", "log.initial.task.delay.ms=0", "log.cleaner.backoff.ms=50"]
TOPICS = {"old": "retention.ms=1", "keys": "cleanup.policy=compact"}


def change_default(cluster, *words):
    done = cluster.tool("kafka-configs.sh", "--alter", "--entity-type", "brokers", "--entity-default", *words)
    assert done.returncode == 0, done.stdout + done.stderr


def segment_sizes(broker, topic):
    return [log.stat().st_size for log in sorted((broker.data / f"{topic}-0").glob("*.log"))]


def count_records(cluster, topic):
    return len(cluster.kcat("-C", "-t", topic, "-e", "-q").stdout.splitlines())


def hold_of(broker):
    return json.loads(broker.admin("/v1/status")).get("retentionHold")


def main():
    require("kcat")
    checks = Checks("broker_retention_hold")
    with tempfile.TemporaryDirectory() as folder, Cluster(sys.argv[1], folder, SETTINGS, count=1) as cluster:
        cluster.start()
        broker = cluster.brokers[0]
        checks.equal("the status has no hold at first", hold_of(broker), None)
        change_default(cluster, "--add-config", "millrace.retention.hold=true")
        eventually(lambda: hold_of(broker) is not None, what="the hold")
        for topic, setting in TOPICS.items():
            cluster.topics("--create", "--topic", topic, "--partitions", "1", "--replication-factor", "1", "--config", setting,
                           "--config", "min.insync.replicas=1", "--config", "segment.bytes=1000")
            cluster.kcat("-P", "-t", topic, "-K:", "-X", "batch.num.messages=1", lines=f"key:{'x' * 300}\n" * 20)
        cluster.topics("--create", "--topic", "tiered", "--partitions", "1", "--replication-factor", "1")
        broker.stop()
        cluster.shell("set", "/config/topics/tiered", '{"version":1,"config":{"remote.storage.enable":"true"}}')
        broker.start()
        wanted = {"retentionBytes": sum(segment_sizes(broker, "old")), "compactionBytes": sum(segment_sizes(broker, "keys")[:-1])}
        holds_within(lambda: hold_of(broker) == wanted)
        checks.equal("the status says what would go", hold_of(broker), wanted)
        for kind in ("retention", "compaction"):
            line = f"millrace_broker_retention_hold_{kind}_bytes {wanted[kind + 'Bytes']}\n"
            checks.check(f"the metrics say what {kind} would take", line in broker.admin("/metrics"))
        checks.check("the log names the topics", f"most in old: {wanted['retentionBytes']}, keys" in broker.log_text(), broker.log_text())
        checks.equal("all records stay", [count_records(cluster, topic) for topic in TOPICS], [20, 20])
        change_default(cluster, "--delete-config", "millrace.retention.hold")
        checks.check("retention and compaction go on",
                     holds_within(lambda: count_records(cluster, "old") == 0 and count_records(cluster, "keys") == 3))
        checks.equal("the status has no hold at the end", hold_of(broker), None)
        checks.check("the log names the topic with tiered storage",
                     holds_within(lambda: "topic tiered has remote.storage.enable=true" in broker.log_text(100_000)))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
