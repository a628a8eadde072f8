#!/usr/bin/env python3
"""While feature levels are raised, earlier releases and Apache Kafka get no partitions and cannot become the controller, even on the log
directory of a broker that held them. After the levels are lowered, each of them serves every record.

Usage: feature_marks.py BIN_DIRECTORY [OLD_BROKER]. Without OLD_BROKER the broker of format 2 is built from the git history, below the
build directory. Exits with status 77 (skipped) without that history or without Java.
"""
import pathlib
import sys
import tempfile

from harness.kafka_cluster import Cluster
from harness.kafka_servers import START_SECONDS, Broker, Checks, JavaBroker, kafka_jars, kafka_logging
from harness.servers.old_releases import RELEASES, build_release
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

SETTINGS = ["min.insync.replicas=1", "default.replication.factor=2", "offsets.topic.replication.factor=2",
            "zookeeper.session.timeout.ms=6000"]
LOG_BYTES = 1_000_000


def switch(cluster, action, release):
    return cluster.tool("kafka-features.sh", action, "--release-version", release)


def check_other(checks, cluster, name, other, refusal):
    """Begins and ends with both of our brokers running at level 0. `other` runs on the log directory of the second."""
    first, second = cluster.brokers

    def read():
        return sorted(cluster.kcat("-C", "-t", "orders", "-e", "-q").stdout.split())

    def group(*words):
        return cluster.tool("kafka-consumer-groups.sh", "--group", name.replace(" ", "-"), *words).stdout

    # The release of format 2 registers exactly as Apache Kafka does, so the controller cannot tell them apart.
    named = "broker 1 runs Apache Kafka"
    records = read()
    second.stop()
    checks.check("a broker that is down prevents raising", "broker 1 is down" in switch(cluster, "upgrade", "4.4").stdout)
    other.start()
    checks.check(f"{name} prevents raising", named in switch(cluster, "upgrade", "4.4").stdout)
    other.stop()
    second.start()
    raised = switch(cluster, "upgrade", "4.4")
    checks.check("the levels are raised", raised.returncode == 0, raised)
    group("--reset-offsets", "--topic", "orders", "--to-latest", "--execute")
    offsets = sorted(group("--describe").split())
    assert offsets.count("orders") == 3, offsets

    second.stop()
    named_before = first.log_text(LOG_BYTES).count(named)
    other.spawn()
    checks.check(f"the controller says that {name} gets no partitions",
                 holds_within(lambda: first.log_text(LOG_BYTES).count(named) > named_before, START_SECONDS), first.log_text())
    checks.check(f"{name} is in no ISR", cluster.in_sync("orders", {0}), cluster.partitions("orders"))
    first.stop()
    checks.check(f"{name} gives up its election", holds_within(lambda: refusal in other.log_text(20000), START_SECONDS), other.log_text())
    checks.check("there is no controller", "brokerid" not in cluster.shell("get", "/controller"))

    first.start()
    lowered = switch(cluster, "downgrade", "3.9")
    checks.check("the levels are lowered", lowered.returncode == 0, lowered)
    checks.check(f"{name} catches up without a restart", cluster.in_sync("orders", {0, 1}), cluster.partitions("orders"))
    other.stop()
    other.start()
    assert cluster.in_sync("orders", {0, 1})
    first.stop()
    checks.check(f"{name} leads", cluster.in_sync("orders", {1}), cluster.partitions("orders"))
    checks.equal(f"{name} serves every record", read(), records)
    checks.equal(f"{name} serves the offsets that were stored with a topic id", sorted(group("--describe").split()), offsets)
    first.start()
    checks.check(f"{name} is the controller", holds_within(lambda: cluster.controller() == 1), cluster.controller())
    assert cluster.in_sync("orders", {0, 1})
    other.stop()
    second.start()
    assert cluster.in_sync("orders", {0, 1})


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    jars = kafka_jars()
    old_broker = sys.argv[2] if sys.argv[2:] else build_release(RELEASES[-1], binaries.parent / "releases" / RELEASES[-1])
    if jars is None or old_broker is None:
        print("skipped: it needs Apache Kafka, and a checkout with its git history")
        return SKIPPED
    checks = Checks("feature_marks")
    with tempfile.TemporaryDirectory() as folder, Cluster(binaries, folder, SETTINGS, java=[2], count=2) as cluster:
        cluster.start(controller=0)
        cluster.topics("--create", "--topic", "orders", "--partitions", "3")
        cluster.kcat("-P", "-t", "orders", lines="".join(f"{number}\n" for number in range(100)))
        ours = cluster.brokers[1]
        older = Broker([old_broker], ours.folder, ours.zookeeper, ours.id, ours.settings)
        older.port = ours.port
        for name, other, refusal in (("an earlier release of Millrace", older, "the controller epoch is not a number"),
                                     ("Apache Kafka", JavaBroker(jars, ours, kafka_logging(ours.folder)), "NumberFormatException")):
            try:
                check_other(checks, cluster, name, other, refusal)
            finally:
                other.kill()
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
