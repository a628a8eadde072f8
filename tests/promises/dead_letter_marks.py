#!/usr/bin/env python3
"""The previous release would archive records that wait for their dead letters, so it refuses share.version=2. An upgrade does not raise
that level, and the previous release serves the queues again once it is lowered.

Usage: dead_letter_marks.py BIN_DIRECTORY [OLD_BROKER]. Without OLD_BROKER the previous release is built from the git history, below the
build directory. Exits with status 77 (skipped) without that history.
"""
import sys
import tempfile

from harness.kafka_cluster import Cluster
from harness.kafka_servers import WITH_FEATURES, Checks
from harness.servers.old_releases import check_refuses, with_previous_broker

SETTINGS = [*WITH_FEATURES, "min.insync.replicas=1", "default.replication.factor=1", "offsets.topic.replication.factor=1",
            "zookeeper.session.timeout.ms=4000", "errors.deadletterqueue.auto.create.topics.enable=true"]


def there_and_back(checks, cluster, old):
    def run_release(command):
        broker.stop()
        broker.command = command
        broker.start()

    def reject(job):
        cluster.kcat("-P", "-t", "jobs", lines=job).check_returncode()
        got = cluster.tool("kafka-console-share-consumer.sh", "--topic", "jobs", "--group", "workers", "--reject", "--max-messages", "1")
        checks.equal(f"the queue goes on {job}", got.stdout.strip(), job)

    def configure(setting):
        cluster.tool("kafka-configs.sh", "--alter", "--entity-type", "groups", "--entity-name", "workers", "--add-config",
                     setting).check_returncode()

    (broker,) = cluster.brokers
    new = broker.command
    run_release([old])
    configure("share.auto.offset.reset=earliest")
    for command, job in ((new, "after an upgrade"), ([old], "after a rollback")):
        run_release(command)
        reject(job)
    run_release(new)
    cluster.tool("kafka-features.sh", "upgrade", "--feature", "share.version=2").check_returncode()
    check_refuses(checks, cluster, old, "share.version", "at level 2")
    configure("errors.deadletterqueue.topic.name=dlq.jobs")
    reject("at level 2")
    cluster.tool("kafka-features.sh", "downgrade", "--feature", "share.version=1").check_returncode()
    run_release([old])
    reject("after the lowering")
    checks.equal("the letter stays", cluster.kcat("-C", "-t", "dlq.jobs", "-e", "-f", "%h").stdout.count("offset=2,"), 1)


def main(binaries, old_broker):
    checks = Checks("dead_letter_marks")
    with tempfile.TemporaryDirectory() as folder, Cluster(binaries, folder, SETTINGS, count=1) as cluster:
        there_and_back(checks, cluster, old_broker)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*with_previous_broker(*sys.argv[1:])))
