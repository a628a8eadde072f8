#!/usr/bin/env python3
"""Three brokers copy three brokers of Apache Kafka, under transactions with four codecs and a compacted topic, while brokers of both sides
are killed. In the end the fetches of both sides, and of every replica of the copy, are equal byte for byte. The compacted topic has the
same last value of each key.

Usage: link_kills.py BIN 4.4|3.9|millrace [KILLS [SEED]]. Kafka 4.4 runs with KRaft, and 3.9 on a coordinator. Exits with status 77
(skipped) without kcat, a JDK or Maven.
"""
import contextlib
import itertools
import pathlib
import random
import sys
import tempfile
import threading
import traceback

from harness import rdkafka
from harness.clients.aged_router import CONTROL, Fault
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks, kafka_jars, require
from harness.servers.kraft import kafka_4_jars
from harness.servers.link_sites import Link
from harness.servers.sites import COMPACTED, Site, first_difference, header_of, kraft_site, millrace_site, site_settings
from harness.waiting import eventually
from harness.zk_servers import SKIPPED

SECONDS = 180  # for a cluster of JVMs to recover from a kill
PARTITIONS = 3
CODECS = {"gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}  # with their numbers in the attributes of a batch
checks = Checks("link_kills")


class Load:
    """For a with statement. The source's logs are the oracle, so a producer that fails is simply replaced."""

    def __init__(self, source):
        self.source, self.is_over = source, threading.Event()
        self.transactions = dict.fromkeys([*CODECS, "compacted"], 0)
        self.threads = [threading.Thread(target=self.compress, args=(codec,), daemon=True) for codec in CODECS]
        self.threads.append(threading.Thread(target=self.update_keys, daemon=True))

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        for thread in self.threads:
            thread.join()

    def compress(self, codec):
        numbers = itertools.count(10**40)  # long enough for every codec to gain
        while not self.is_over.is_set():
            with contextlib.suppress(rdkafka.ClientError):
                producer = rdkafka.Producer(self.source.addresses, codec, 30_000, 20_000, [f"compression.codec={codec}", "linger.ms=20"])
                while not self.is_over.wait(0.3):
                    producer.begin("events", PARTITIONS, itertools.islice(numbers, 30))
                    producer.abort() if self.transactions[codec] % 3 == 0 else producer.commit()
                    self.transactions[codec] += 1

    def update_keys(self):
        while not self.is_over.is_set():
            site = Site(self.source.folder, self.source.brokers)
            with contextlib.closing(site.router), contextlib.suppress(Fault):
                producer = site.producer("compacted")
                while not self.is_over.wait(0.3):
                    turn = site.ledger.serial = self.transactions["compacted"] * 10
                    for index in range(PARTITIONS):
                        producer.send(f"profiles-{index}", [f"key-{turn % 17}", f"once-{turn}"], deleted=[f"key-{turn % 13}"])
                    producer.end(commit=turn % 3 != 0)
                    self.transactions["compacted"] += 1

    def write_more(self):
        before = dict(self.transactions)
        eventually(lambda: all(self.transactions[name] >= count + 2 for name, count in before.items()), SECONDS, 0.1,
                   what="every producer ends two transactions")


def kill_one(link, load, number, chance):
    """The source's broker stays away until its partitions have other leaders. One of the target may also return at once."""
    side, site = ("target", link.target) if number % 2 == 0 else ("source", link.source)
    broker = chance.choice(site.brokers)
    broker.kill()
    if site is link.source or chance.random() < 0.5:
        load.write_more()
    site.start()
    eventually(site.is_in_sync, SECONDS, 0.5, what=f"all replicas of the {side} are in sync")
    load.write_more()
    status = link.describe()
    assert status["state"] == "mirroring", link.run("status")
    print(f"-- kill {number + 1}: broker {broker.id} of the {side}; the lag is {status['lag_records']} records", flush=True)


def compare(link):
    source, target = link.source, link.target

    def is_complete(place):
        state = source.router.until("the ends are read", lambda: source.router.fetch(("leader", place), place, 0, 1))
        return state["last_stable_offset"] == state["high_watermark"] == target.offset(place)

    for place in source.places("events", "profiles"):
        link.wait(lambda place=place: is_complete(place), f"{place} is complete")
    eventually(target.is_in_sync, SECONDS, 0.5, what="all replicas of the target are in sync")
    headers = []
    for place in source.places("events"):
        wanted = source.batches(place)
        headers += map(header_of, wanted)
        for broker in target.brokers:
            link.wait(lambda place=place, broker=broker: target.offset(place) == target.router.until(
                "the replica answers", lambda: target.router.fetch(("broker", broker.id), place, 0, 0))["high_watermark"], "it has all")
            found = target.batches(place, ("broker", broker.id))
            checks.check(f"{place} on broker {broker.id} has the source's {len(wanted)} batches, byte for byte", found == wanted,
                         first_difference(found, wanted))
    checks.equal("they have all four codecs", {each.attributes & 7 for each in headers} - {0}, set(CODECS.values()))
    checks.check("and markers, in several leader epochs", len({each.epoch for each in headers if each.attributes & CONTROL}) > 1)
    for place in source.places("profiles"):
        checks.equal(f"{place} has the same last value of each key", target.latest(place), source.latest(place))
        stored = source.router.until("the log is read", lambda place=place: source.router.batches(("leader", place), place))
        checks.check("the source has compacted it", sum(len(batch.records) for batch in stored) < source.offset(place))


def make_source(stack, binaries, folder, kind):
    """None when Kafka cannot be had."""
    if kind == "millrace":
        return millrace_site(stack, binaries, folder, 3)
    if (jars := {"4.4": kafka_4_jars, "3.9": kafka_jars}[kind]()) is None:
        return None
    if kind == "4.4":
        return kraft_site(stack, jars, folder, 3)
    cluster = Cluster(binaries, folder, site_settings(3), java=range(3), jars=jars)
    site = Site(folder, cluster.brokers, cluster.zookeeper)
    stack.callback(site.kill)
    return site


def main(binaries, kind, kills=100, seed=None):
    require("kcat")
    seed = random.randrange(1 << 32) if seed is None else int(seed)
    print(f"-- the seed is {seed}", flush=True)
    chance = random.Random(seed)
    with tempfile.TemporaryDirectory(prefix="link-") as name, contextlib.ExitStack() as stack:
        if (source := make_source(stack, binaries, pathlib.Path(name) / "source", kind)) is None:
            print("skipped: Apache Kafka cannot be had here")
            return SKIPPED
        link = Link(binaries, "old", source.start(), millrace_site(stack, binaries, pathlib.Path(name) / "target", 3).start())
        try:
            source.create("events", PARTITIONS, {"segment.ms": "20000", "segment.index.bytes": "4096"})
            source.create("profiles", PARTITIONS, COMPACTED | {"segment.ms": "2000"})
            link.create("events|profiles")
            with Load(source) as load:
                load.write_more()
                for number in range(int(kills)):
                    kill_one(link, load, number, chance)
            compare(link)
        except (AssertionError, RuntimeError):
            checks.check("the test comes to its end", False, traceback.format_exc(-3))
        if checks.failures:
            print(link.source.report(), link.target.report(), sep="\n")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
