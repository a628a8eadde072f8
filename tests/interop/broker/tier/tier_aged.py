#!/usr/bin/env python3
"""docs/operations/tiered-storage.md on an aged cluster: its topics are tiered and come back, the level is lowered, and Kafka 3.9 runs
on the data.

Usage: tier_aged.py BIN
"""
import sys

from harness.kafka_servers import JavaBroker, kafka_jars, kafka_logging
from harness.scenarios.aged_checker import check
from harness.scenarios.aged_ledger import split
from harness.servers.aged_processes import aged_processes, run_procedures
from harness.servers.sites import SMALL_JVM
from harness.servers.tiered_site import SWITCHED_OFF, TIER_FEATURE, TIERING, Directory, local_segments, wait
from harness.zk_servers import SKIPPED


def tier(aged, store):
    """Returns the topics. An open transaction holds back a part of one of them."""
    for broker in aged.nodes.brokers:
        broker.settings += [*TIERING, *store.properties()]
    aged.roll()
    places = [place for place in aged.ledger.places() if not aged.ledger.is_compacted(place)]
    topics = sorted({split(place)[0] for place in places})
    for topic in topics:
        aged.configure_topic(topic, {"remote.storage.enable": "true", "local.retention.ms": "1"})
    for place in places:
        for broker in (aged.nodes.brokers[number] for number in aged.ledger.replicas(place)):
            wait(lambda broker=broker, place=place: min(local_segments(broker, place), default=0) > aged.ledger.starts.get(place, 0),
                 f"broker {broker.id} drops segments of {place}")
    check(aged, "with tiered topics")
    aged.move()
    aged.roll()
    aged.traffic()
    check(aged, "after a move and a rolling restart")
    return topics


def switch_off(aged, store, topics):
    """One broker is stopped at first, and the others are restarted on the way."""
    nodes = aged.nodes
    nodes.stop(2)
    for topic in topics:
        aged.configure_topic(topic, SWITCHED_OFF)
    aged.traffic([0, 1])
    assert store.objects(), "the objects are deleted although a replica lacks their records"
    nodes.start(2)
    aged.roll()
    wait(lambda: nodes.tool("kafka-features.sh", "downgrade", "--feature", f"{TIER_FEATURE}=0").returncode == 0, "the level is lowered")
    assert not store.objects(), f"objects are left: {store.objects()}"
    marks = [file for broker in nodes.brokers for file in broker.data.glob("*/millrace-tiered")]
    assert not marks, f"marks are left: {marks}"
    check(aged, "after the way back")


def run_kafka(aged, jars):
    nodes = aged.nodes
    nodes.stop()
    for number, ours in enumerate(nodes.brokers):
        ours.settings = [line for line in ours.settings if not line.startswith(("remote.", "millrace.", "zookeeper.session."))]
        nodes.brokers[number] = JavaBroker(jars, ours, kafka_logging(ours.folder), *SMALL_JVM)
    nodes.start()
    check(aged, "on Kafka 3.9")


def way_back(binaries):
    if (jars := kafka_jars()) is None:
        print("skipped: Apache Kafka cannot be had here")
        sys.exit(SKIPPED)
    with aged_processes(binaries, features=False) as aged:
        store = Directory(aged.nodes.folder / "bucket")
        switch_off(aged, store, tier(aged, store))
        run_kafka(aged, jars)


def with_features(binaries):
    """The queue and the groups of Kafka 4 read remote records."""
    with aged_processes(binaries) as aged:
        store = Directory(aged.nodes.folder / "bucket")
        switch_off(aged, store, tier(aged, store))


if __name__ == "__main__":
    sys.exit(run_procedures("tier_aged", [with_features, way_back], sys.argv[1], sys.argv[2:]))
