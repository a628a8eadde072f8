#!/usr/bin/env python3
"""The load that brokers measure, against the counts of their clients, and through moves and restarts.

Usage: broker_load.py BIN [PART...]
"""
import collections
import itertools
import subprocess
import sys
import time

from harness.clients.aged_router import CONTROLLER
from harness.clients.kafka_asker import batch
from harness.kafka_messages import Caller, values_of
from harness.servers.rig import run_parts
from harness.servers.sites import COMPACTED
from harness.servers.tiered_site import TIERED, wait

WINDOW_MS = 3000
SETTINGS = [f"millrace.load.window.ms={WINDOW_MS}", "millrace.new.cluster.features=true", "share.coordinator.state.topic.num.partitions=1",
            "share.coordinator.state.topic.replication.factor=2", "auto.leader.rebalance.enable=false"]
RATES = "bytes_in", "bytes_out", "follower_bytes_out", "requests"
ACCEPT = 1


def load_of(broker):
    with Caller(broker.port) as caller:
        return caller.call("DescribeLogDirs", 4, topics=[], tags={"with_load": (10001, b"\1")})["load"]


def rates_of(site):
    """The sums over all brokers, by topic and name."""
    sums = collections.Counter()
    for broker in site.brokers:
        for row in load_of(broker)["replicas"]:
            sums.update({(row["topic"], name): rate for name, rate in row["whole"].items()})
    return sums


def is_steady(site):
    return all(load_of(broker)["steady_ms"] == WINDOW_MS for broker in site.brokers)


class Clients:
    """Clients of partition 0 that count their own traffic. None of them commits an offset."""

    def __init__(self, site):
        self.site, self.counts = site, []

    def count(self, topic, name, records):
        if records:
            self.counts += [(time.monotonic(), topic, name, len(records)), (time.monotonic(), topic, "requests", 1)]

    def write(self, topic, age_ms=0):
        records = batch(value=bytes(1000), when=int(time.time() * 1000) - age_ms)
        answer = self.site.router.call(("leader", f"{topic}-0"), "Produce", 9, acks=-1, timeout_ms=30_000,
                                       topics=[dict(name=topic, partitions=[dict(index=0, records=records)])])
        self.count(topic, "bytes_in", records)
        return values_of(answer, "base_offset")[0]

    def read(self, topic, offset, follower=None):
        target = ("broker", follower.id) if follower else ("leader", f"{topic}-0")
        answer = self.site.router.call(target, "Fetch", 11, replica_id=-1, max_wait_ms=10_000, min_bytes=1, max_bytes=1 << 20, topics=[
            dict(topic=topic, partitions=[dict(partition=0, fetch_offset=offset, partition_max_bytes=1 << 20)])])
        self.count(topic, "follower_bytes_out" if follower else "bytes_out", values_of(answer, "records")[0])

    def agree(self, rig, step, site=None, names=RATES):
        """Repeats the step for at least a window. A stall at the edge of the window can spoil one comparison, so it is repeated too."""
        began, seconds = time.monotonic(), WINDOW_MS / 1000
        while True:
            step()
            time.sleep(0.02)
            if (now := time.monotonic()) - began < seconds:
                continue
            measured, own = rates_of(site or self.site), collections.Counter()
            for when, topic, name, amount in self.counts:
                own[topic, name] += amount / seconds * (when > now - seconds)
            errors = {key: abs(measured[key] - own[key]) / max(own[key], 1) for key in itertools.product({key[0] for key in own}, names)}
            if max(errors.values()) <= 0.1 or now - began > 10 * seconds:
                break
        print(f"after {now - began:.1f} s, the largest error is {max(errors.values()):.1%}")
        for key, error in sorted(errors.items()):
            rig.checks.check(f"{key[1]} of {key[0]} is within 10 %", error <= 0.1, (measured[key], own[key]))
        return own


def share_consumer(clients, topic):
    """Returns a function that takes records, and accepts those that it took before."""
    router, names = clients.site.router, dict(group_id="workers", member_id="worker")
    epoch, epochs, taken = 0, itertools.count(), []

    def assigned():
        nonlocal epoch
        answer = router.call(("group", "workers"), "ShareGroupHeartbeat", 1, **names, member_epoch=epoch, subscribed_topic_names=[topic])
        epoch = answer["member_epoch"]
        return values_of(answer, "topic_id")
    (topic_id,) = wait(assigned, "the queue is assigned")

    def take():
        topics = [dict(topic_id=topic_id, partitions=[dict(partition_index=0, acknowledgement_batches=taken)])]
        answer = router.call(("leader", f"{topic}-0"), "ShareFetch", 1, **names, share_session_epoch=next(epochs), max_wait_ms=100,
                             min_bytes=1, max_records=100, topics=topics)
        taken[:] = [each | {"acknowledge_types": [ACCEPT]} for ranges in values_of(answer, "acquired_records") for each in ranges]
        clients.count(topic, "bytes_out", b"".join(filter(None, values_of(answer, "records"))))
    return take


def kinds_of_traffic(rig):
    site, _ = rig.on_directory(2, SETTINGS)
    clients = Clients(site)
    for topic, settings in dict(plain={}, compacted=COMPACTED, tiered=TIERED, old={}, near={}, queue={}, idle={}).items():
        site.create(topic, settings=settings)
    site.fill("tiered-0", 2)
    assert site.await_remote("tiered-0") > 0
    take, follower = share_consumer(clients, "queue"), site.brokers[1 - site.leader("near-0").id]

    def step():
        for topic in "plain", "compacted":
            clients.read(topic, clients.write(topic))
        clients.write("tiered")
        clients.read("tiered", 0)
        clients.write("old", age_ms=3_600_000)
        clients.read("near", clients.write("near"), follower)
        clients.write("queue")
        take()
    own, measured = clients.agree(rig, step), rates_of(site)
    assert min(own["queue", "bytes_out"], own["tiered", "bytes_out"], own["near", "follower_bytes_out"]) > 0, own
    rig.checks.check("a coordinator's appends count", measured["__share_group_state", "bytes_in"] > 0)
    rig.checks.check("an idle replica has no entry", ("idle", "requests") not in measured)
    plan = site.cluster.binaries / "millrace", "rebalance", "--bootstrap-server", site.addresses
    rig.checks.check("a plan uses the measurement", "load is measured" in subprocess.check_output(plan, text=True, timeout=60))
    rig.checks.check("the loops were busy", all(0 < load_of(broker)["busy"] <= 1 for broker in site.brokers))


def mirror(rig):
    link = rig.new_link(source=rig.new_site().start(), target=rig.new_site(settings=SETTINGS[:1]).start())
    link.source.write(link.source.create("mirrored"), "first")
    link.create("mirrored")
    link.await_copy("mirrored-0")
    clients = Clients(link.source)
    clients.agree(rig, lambda: clients.write("mirrored"), link.target, ["bytes_in", "bytes_out"])


def reassign(site, topic, *brokers):
    site.router.call(CONTROLLER, "AlterPartitionReassignments", 0,
                     topics=[dict(name=topic, partitions=[dict(partition_index=0, replicas=[broker.id for broker in brokers])])])


def changes(rig):
    site, _ = rig.on_directory(2, [*SETTINGS, "default.replication.factor=1", "min.insync.replicas=1"])
    place = site.create("moved")
    site.fill(place)
    first = site.leader(place)
    second = site.brokers[1 - first.id]
    wait(lambda: is_steady(site) and not rates_of(site), "the writes leave the window")
    site.create("new", 2)
    site.delete("new")
    rig.checks.check("topics come and go without disturbing the measurement", is_steady(site))

    def move(*brokers):
        reassign(site, "moved", *brokers)
        wait(lambda: values_of(site.topics()["moved"], "replica_nodes") == [[broker.id for broker in brokers]] and site.is_in_sync(),
             "the move ends")

    for what, change in {"a move": lambda: move(second), "a further replica": lambda: move(second, first),
                         "a restart": site.restart}.items():
        began = time.monotonic()
        change()
        rig.checks.check(f"{what} counts nothing", not any(rates_of(site).values()))
        wait(lambda: is_steady(site), f"the load is known again after {what}")
        rig.checks.check("until a window has passed, the load is not known", time.monotonic() - began >= WINDOW_MS / 1000)


if __name__ == "__main__":
    sys.exit(run_parts("broker_load", [kinds_of_traffic, mirror, changes], sys.argv[1], sys.argv[2:]))
