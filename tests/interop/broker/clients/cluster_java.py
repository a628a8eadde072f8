#!/usr/bin/env python3
"""Kafka's Verifiable, performance and administration tools of a version on three brokers and three coordinators, while brokers are lost.

Usage: cluster_java.py BIN VERSION. Exit 77 (skipped) without a JDK or Maven.
"""
import pathlib
import re
import subprocess
import sys

from harness.clients.java_background import PATIENCE_SECONDS, TOOLS, Background
from harness.clients.java_commands import CONFIGS, Java
from harness.ensemble import Ensemble
from harness.kafka_cluster import PARTITIONS, Cluster
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED, java_jars

# Where the tools are that moved between the versions.
CLASSES = {
    "2.8.2": {"topics": "kafka.admin.TopicCommand", "groups": "kafka.admin.ConsumerGroupCommand", "perf": "kafka.tools.ConsumerPerformance"},
    "3.9.2": {"topics": TOOLS + "TopicCommand", "groups": TOOLS + "consumer.group.ConsumerGroupCommand",
              "perf": TOOLS + "ConsumerPerformance"},
}
RECORDS = 60
PERFORMANCE_RECORDS = 20_000


def administer(java, classes, lost):
    """What people do while a broker is dead."""
    check = java.checks
    java.run(classes["topics"], "--create", "--topic", "made", "--partitions", 4, "--replication-factor", 2)
    java.run(CONFIGS, "--entity-type", "topics", "--entity-name", "made", "--alter", "--add-config", "retention.ms=7200000")
    shown = java.run(classes["topics"], "--describe")
    leaders = re.findall(r"Topic: (\S+)\s+Partition: \d+\s+Leader: (\d+)", shown)
    check.equal("a topic is made on the others", [topic for topic, _ in leaders].count("made"), 4)
    check.check("and configured", "retention.ms=7200000" in shown, shown)
    check.check("the others lead everything", str(lost) not in {leader for _, leader in leaders}, shown)
    java.run(classes["topics"], "--delete", "--topic", "made")
    shown = java.run(classes["groups"], "--describe", "--group", "verifiers", "--timeout", PATIENCE_SECONDS * 1000)
    # Java's producer stays with a partition for 16 KiB, so others may be empty, and have neither an offset nor a lag.
    members = re.findall(r"^verifiers +verified +\d+ +(?:\d+ +\d+ +\d+|- +0 +-) +consumer-", shown, re.MULTILINE)
    check.check("the group is shown with its member", len(members) == PARTITIONS, shown)


def check_verifiable(java, classes, cluster):
    """Both run from the beginning to the end, over the death of a broker."""
    check, folder = java.checks, cluster.folder
    cluster.topics("--create", "--topic", "verified", "--partitions", str(PARTITIONS), "--replication-factor", "3")
    about = ("--bootstrap-server", java.addresses, "--topic", "verified")
    reading = ("--group-id", "verifiers", "--reset-policy", "earliest", "--verbose")
    with Background(java, folder, "VerifiableConsumer", *about, *reading) as consumer, \
            Background(java, folder, "VerifiableProducer", *about, "--throughput", "30", "--acks", "-1") as producer:
        def go_on():
            wanted = producer.count("producer_send_success") + RECORDS
            return holds_within(lambda: consumer.count("record_data") >= wanted, PATIENCE_SECONDS, 0.2)
        check.check("VerifiableProducer writes, VerifiableConsumer reads", go_on(), producer.text()[-600:] + consumer.text()[-600:])
        cluster.brokers[1].kill()
        check.check("also when a broker was killed", go_on(), producer.text()[-600:] + consumer.text()[-600:])
        administer(java, classes, 1)
        cluster.brokers[1].start()
        check.check("all are in sync again", cluster.in_sync("verified", cluster.all), cluster.partitions("verified"))
        producer.stop()
        sent = set(producer.values("producer_send_success"))
        check.equal("no record was refused", producer.values("producer_send_error"), [])
        check.check(f"each of {len(sent)} acknowledged records is read",
                    holds_within(lambda: sent <= set(consumer.values("record_data")), PATIENCE_SECONDS, 0.2), consumer.text()[-600:])


def check_performance(java, classes, cluster):
    check = java.checks
    cluster.topics("--create", "--topic", "perf", "--partitions", str(PARTITIONS), "--replication-factor", "3")

    def records():
        return sum(int(line.split(":")[2]) for line in cluster.tool("kafka-get-offsets.sh", "--topic", "perf").stdout.split())

    writing = ("--num-records", str(PERFORMANCE_RECORDS), "--record-size", "100", "--throughput", "4000")
    with Background(java, cluster.folder, "ProducerPerformance", "--topic", "perf", *writing, "--producer-props",
                    f"bootstrap.servers={java.addresses}", "acks=all") as producer:
        check.check("ProducerPerformance writes", holds_within(lambda: records() > 0, PATIENCE_SECONDS, 0.1), producer.text()[-600:])
        cluster.brokers[2].stop()
        check.equal("and ends in order when a broker is stopped", producer.process.wait(PATIENCE_SECONDS), 0)
        check.check("with all its records", f"{PERFORMANCE_RECORDS} records sent" in producer.text(), producer.text()[-600:])
    shown = java.run(classes["perf"], "--topic", "perf", "--messages", PERFORMANCE_RECORDS, "--timeout", 30_000)
    heading, row = ([word.strip() for word in line.split(",")] for line in shown.splitlines()[-2:])
    check.check("ConsumerPerformance reads them", int(dict(zip(heading, row))["data.consumed.in.nMsg"]) >= PERFORMANCE_RECORDS, shown)


def main(binaries, version):
    jars = java_jars("kafka", version)
    if jars is None:
        print(f"skipped: the tools of Kafka {version} cannot be had here")
        return SKIPPED
    checks = Checks("cluster_java")
    with Ensemble(["ours"] * 3, pathlib.Path(binaries) / "millrace-coordinator") as ensemble, \
            Cluster(binaries, ensemble.folder, ["zookeeper.session.timeout.ms=2000"], zookeeper=ensemble) as cluster:
        cluster.start()
        java = Java(jars, cluster.folder, cluster.addresses, checks)
        for part in (check_verifiable, check_performance):
            try:
                part(java, CLASSES[version], cluster)
            except (RuntimeError, subprocess.TimeoutExpired) as error:
                checks.check(part.__name__, False, f"{type(error).__name__}: {error}")
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
