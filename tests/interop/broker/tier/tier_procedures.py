#!/usr/bin/env python3
"""What the manual says of tiered topics: their settings, an unclean election, restores of the coordinators, and links.

Usage: tier_procedures.py BIN [PART...]
"""
import shutil
import sys

from harness.scenarios.aged_ledger import split
from harness.servers.link_sites import Link
from harness.servers.rig import run_parts
from harness.servers.sites import EARLIEST
from harness.servers.tiered_site import (EARLIEST_LOCAL, KEYS, LATEST_TIERED, SMALL_SEGMENTS, SWITCHED_OFF, TIERED, hold, local_segments,
                                         remote_segments, wait)


def settings(rig):
    site, store = rig.on_directory()
    for config, message in (("cleanup.policy=compact", "unsupported for the compacted topics"),
                            ("local.retention.ms=2000", "must not be more than retention.ms")):
        done = site.cluster.topics("--create", "--topic", "refused", "--config", "remote.storage.enable=true", "--config",
                                   "retention.ms=1000", "--config", config)
        rig.checks.check(f"{config} is refused", done.returncode == 1 and message in done.stdout + done.stderr, done)
    place = site.create("events", settings=TIERED)
    site.fill(place, 20)
    site.await_remote(place)
    done, prefix = site.lower(), site.prefix(place)
    rig.checks.check("the level stays while a topic is tiered", done.returncode == 1 and "events is tiered" in done.stdout, done)

    segment_bytes = max(local_segments(site.brokers[0], place).values()).stat().st_size
    site.configure("events", {"retention.bytes": str(10 * segment_bytes)})
    wait(lambda: len(remote_segments(store, prefix)) <= 10, "retention deletes objects")
    start = site.ledger.starts[place] = site.offset(place, EARLIEST)
    left = remote_segments(store, prefix)
    rig.checks.check("retention.bytes limits the whole log", len(left) >= 9 and left[0][0] == start, (start, left))
    site.assert_whole(place)

    uploaded = site.offset(place, LATEST_TIERED)
    site.configure("events", {"remote.log.copy.disable": "true", "local.retention.bytes": "-2", "retention.bytes": "-1"})
    site.restart()
    site.fill(place)
    site.assert_whole(place)
    wait(lambda: site.offset(place, LATEST_TIERED) != -1, "the restarted leader knows its remote part")
    rig.checks.equal("remote.log.copy.disable stops the uploads, and all is read", site.offset(place, LATEST_TIERED), uploaded)

    local = site.offset(place, EARLIEST_LOCAL)
    site.configure("events", {**SWITCHED_OFF, "remote.log.delete.on.disable": "true"})
    wait(lambda: not store.objects(), "the objects are deleted")
    rig.checks.equal("after remote.log.delete.on.disable the log begins on the disk", site.offset(place, EARLIEST), local)
    site.ledger.starts[place] = local
    site.restart()
    site.assert_whole(place)


def level_and_hold(rig):
    site, store = rig.on_directory(2, ["min.insync.replicas=1"])
    place = site.create("events", settings=SMALL_SEGMENTS)
    site.fill(place)
    hold(site, "--add-config", "millrace.retention.hold=true")
    site.brokers[1].stop()
    site.configure("events", {**TIERED, "retention.ms": "1"})
    site.await_log("millrace.tier.version cannot be raised.*broker 1 is down")
    rig.checks.equal("nothing is uploaded while a broker is down", store.objects(), {})
    site.start()
    wait(lambda: site.offset(place, LATEST_TIERED) > 0, "the uploads begin")
    site.restart()
    site.assert_whole(place, *site.brokers)
    rig.checks.equal("the hold stops both kinds of retention", [site.offset(place, each) for each in (EARLIEST, EARLIEST_LOCAL)], [0, 0])
    hold(site, "--delete-config", "millrace.retention.hold")
    wait(lambda: site.offset(place, EARLIEST) == site.offset(place) and not remote_segments(store, site.prefix(place)),
         "retention deletes all records and their objects")


def unclean_election(rig):
    """The logs have parted, so the new leader cannot go on behind the bucket."""
    site, store = rig.on_directory(2, ["min.insync.replicas=1"])
    place = site.create("events", settings=TIERED)
    site.fill(place)
    site.await_remote(place)
    first = site.leader(place)
    second = site.brokers[1 - first.id]
    producer = site.producer()
    site.configure("events", {"unclean.leader.election.enable": "true", "segment.bytes": "6000"})
    first.stop()
    producer.send(place, ["only on the second replica"])
    shared = len(site.ledger.records[place])
    second.stop()
    first.start()
    site.fill(place)
    site.await_remote(place, [first])
    before = remote_segments(store, site.prefix(place))
    first.kill()
    second.start()
    site.await_log("set aside there", second)
    del site.ledger.records[place][shared:]
    site.assert_whole(place)
    rig.passed("the new leader serves its own log only")
    site.fill(place, 15)
    site.await_remote(place, [second])
    site.start()
    wait(site.is_in_sync, "the former leader is in sync")
    site.assert_whole(place, *site.brokers)
    rig.passed("and so does the former leader")
    wait(lambda: len(store.objects(site.prefix(place) + "manifests/")) == 1, "the old manifests are deleted")
    rig.checks.equal("the lost records keep their objects", set(before) - set(remote_segments(store, site.prefix(place))), set())
    site.trim(place, site.offset(place))
    wait(lambda: not remote_segments(store, site.prefix(place)), "the start of the log passes the objects that were set aside")


class Backup:
    """A copy of the coordinator's directory."""

    def __init__(self, site):
        self.site, self.data, self.copy = site, site.folder / "coordinator/data", site.folder / "backup"
        site.coordinator.kill()
        shutil.copytree(self.data, self.copy)
        site.coordinator.start()

    def restore(self):
        self.site.stop()
        self.site.coordinator.stop()
        shutil.rmtree(self.data)
        shutil.copytree(self.copy, self.data)
        self.site.start().await_log("the coordinators were restored")
        wait(self.site.is_in_sync, "all replicas are in sync")


def restore(rig):
    """The backup has an old head of one topic, and knows the other one only without tiering."""
    site, store = rig.on_directory(3)
    places = [site.create("early", settings=TIERED), site.create("late", settings=SMALL_SEGMENTS)]
    site.fill(places[0])
    site.await_remote(places[0])
    backup = Backup(site)
    site.configure("late", TIERED)
    for place in places:
        site.fill(place)
        site.leader(place).stop()
        site.start().fill(place)
        site.await_remote(place)
    wait(lambda: sum("/manifests/" in key for key in store.objects()) == 2, "the manifest that the backup names is deleted")
    backup.restore()
    for place in places:
        site.assert_whole(place, *site.brokers)
        site.fill(place)
    rig.passed("after the restore, every replica serves all records")
    site.await_local(places[1])
    hold(site, "--delete-config", "millrace.retention.hold")
    site.await_remote(places[0])
    wait(lambda: not store.objects(site.prefix(places[1])), "the objects of the topic that is not tiered are deleted")
    site.restart()
    for place in places:
        site.assert_whole(place, *site.brokers)
    rig.passed("after the hold, one topic is tiered again, and the other one is back on the disks")


def restore_without_topic(rig):
    """The steps of docs/operations/backup.md for a tiered topic that was created after the backup."""
    site, store = rig.on_directory(2)
    site.fill(site.create("other"))
    backup = Backup(site)
    place = site.create("events", settings=TIERED)
    site.fill(place)
    site.await_remote(place)
    former = store.folder / site.prefix(place)
    backup.restore()
    site.stop()
    for broker in site.brokers:
        (broker.data / place / "partition.metadata").unlink()
    site.start().create("events", settings=TIERED)
    present = store.folder / site.prefix(place)
    site.await_log(f"{place}: the partition has no manifest")
    site.stop()
    shutil.copytree(former.parent, present.parent)
    site.start().assert_whole(place, *site.brokers)
    hold(site, "--delete-config", "millrace.retention.hold")
    shutil.rmtree(former.parent)
    site.fill(place)
    site.await_remote(place)
    site.restart()
    site.assert_whole(place, *site.brokers)
    rig.passed("with its objects below the new topic id, the topic has all records")


def mirror(rig):
    """Both sides are tiered, in one bucket."""
    (source, _), (target, _) = rig.on_directory(), rig.on_directory(2)
    place = source.create("payments", settings=TIERED)
    payer = source.producer("payer")

    def pay():
        for number in range(12):
            for _ in range(3):
                payer.send(place, KEYS)
            payer.end(commit=number % 3 != 0)
        source.assert_whole(place)
        source.await_remote(place)

    pay()
    link = Link(rig.binaries, "old", source, target)
    link.create(split(place)[0])
    link.await_copy(place)
    rig.checks.equal("a link copies remote records, and the copy is not tiered", target.settings("payments")["remote.storage.enable"],
                     "false")
    target.configure("payments", {"remote.storage.enable": "true", "local.retention.bytes": "1"})
    pay()
    link.await_copy(place)
    rig.checks.check("the mirror is tiered", target.await_remote(place) > 0)
    target.leader(place).kill()
    target.start()
    pay()
    link.await_copy(place)
    wait(target.is_in_sync, "the killed broker is in sync")
    link.run("promote")
    target.ledger = source.ledger
    target.fill(place)
    rig.checks.check("it stays tiered after its promotion", target.await_remote(place) > source.offset(place))
    target.assert_whole(place, *target.brokers)
    target.configure("payments", SWITCHED_OFF)
    target.await_local(place)
    target.assert_whole(place, *target.brokers)
    rig.passed("and its records come back to the disks")


PARTS = [settings, level_and_hold, unclean_election, restore, restore_without_topic, mirror]

if __name__ == "__main__":
    sys.exit(run_parts("tier_procedures", PARTS, sys.argv[1], sys.argv[2:]))
