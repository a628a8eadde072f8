#!/usr/bin/env python3
"""Consumers read a replica in their own rack: each of three brokers is in another one, and broker 0 leads.

Usage: broker_racks.py BIN [JAVA…]. JAVA: the numbers of the brokers that are Apache Kafka. Exit 77 (skipped) without kcat, or Java's broker.
"""
import re
import subprocess
import sys
import tempfile

from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks, kafka_jars, require
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

SELECTOR = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"
RECORDS = [f"record {number}" for number in range(100)]


def produce(cluster):
    done = subprocess.run(["kcat", "-b", cluster.addresses, "-P", "-t", "racks", "-p", "0", "-X", "acks=all"],
                          input="\n".join(RECORDS), capture_output=True, text=True, timeout=60)
    return done.returncode == 0


def read(cluster, rack):
    """The records, and the brokers that a consumer was sent to by the leader."""
    done = subprocess.run(["kcat", "-b", cluster.addresses, "-C", "-t", "racks", "-p", "0", "-o", "beginning", "-c", str(len(RECORDS)),
                           "-X", f"client.rack={rack}", "-d", "topic,fetch,broker"], capture_output=True, text=True, timeout=60)
    return done.stdout.splitlines(), set(re.findall(r"to (\d+) \(leader is \d+\): preferred replica", done.stderr)), done.stderr[-3000:]


def main(binaries, *java):
    require("kcat")
    jars = kafka_jars() if java else ""
    if jars is None:
        print("skipped: Java's broker cannot be had here")
        return SKIPPED
    checks = Checks("broker_racks")
    with tempfile.TemporaryDirectory(prefix="broker-racks-") as folder:
        cluster = Cluster(binaries, folder, [SELECTOR], map(int, java), jars)
        for broker, rack in zip(cluster.brokers, "abc"):
            broker.settings.append(f"broker.rack={rack}")
        with cluster:
            cluster.start()
            made = cluster.topics("--create", "--topic", "racks", "--replica-assignment", "0:1:2")
            checks.check("a topic is made that broker 0 leads", made.returncode == 0, made.stdout + made.stderr)
            checks.check("all are in sync", holds_within(lambda: cluster.partitions("racks") == [(0, {0, 1, 2})], 40, 0.1),
                         cluster.partitions("racks"))
            checks.check("records are written", produce(cluster))
            for number, rack in enumerate("abc"):
                records, sent_to, told = read(cluster, rack)
                checks.equal(f"a consumer in rack {rack} reads all records", records, RECORDS)
                checks.check(f"it reads {cluster.name(number)}", sent_to == ({str(number)} if number else set()), told)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
