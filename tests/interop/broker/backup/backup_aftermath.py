#!/usr/bin/env python3
"""What a restore or a purge leaves behind, and what the backup makes of damage among tiered segments.

Usage: backup_aftermath.py BIN [PART...]
"""
import concurrent.futures
import sys

from harness.clients.aged_router import Router
from harness.servers.aged_processes import flip
from harness.servers.backup_site import BACKUP, Backups, backed_up, restore_target
from harness.servers.backup_window import alter_defaults
from harness.servers.rig import run_parts
from harness.servers.tiered_site import KEYS, TIERED, Directory, remote_segments, wait
from harness.waiting import holds_within


def with_tiered_topic(rig):
    """A running cluster, its Backups, its bucket and the topic's partition."""
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store)
    place = site.create("events", settings=TIERED)
    site.fill(place, 5)
    site.await_remote(place)
    backups.await_cut()
    return site, backups, store, place


def living_producer(rig):
    """The producer's first batch in the new topic has the sequence numbers of its first one in the old topic."""
    site, backups = backed_up(rig, Directory(rig.folder / "bucket"))
    place, producer = site.create("orders"), site.producer()
    producer.send(place, KEYS)
    backups.await_cut()
    backups.restore(topic="orders", new_name="orders-again")
    rig.checks.equal("the restored topic ends where the original does", site.offset("orders-again-0"), len(KEYS))
    producer.send("orders-again-0", KEYS)
    rig.checks.equal("a producer of the original is not taken for a duplicate", len(site.records("orders-again-0")), 2 * len(KEYS))


def missing_settings(rig):
    """A change of a default makes the backup read the settings of all topics again."""
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store)
    place = site.create("table", settings={"cleanup.policy": "compact"})
    backups.await_cut()
    site.cluster.shell("delete", "/config/topics/table")
    alter_defaults(site, "--add-config", "message.max.bytes=2000000")
    site.write(place, "a record")
    backups.await_cut()
    site.kill()
    target, backups = restore_target(rig, store)
    backups.restore()
    restored = target.cluster.shell("get", "/config/topics/table")
    rig.checks.check("a backup keeps the settings of a topic that has lost their znode", '"compact"' in restored, restored)


def third_generation(rig):
    site, _, store, place = with_tiered_topic(rig)
    first = site.cluster_id()
    site.kill()
    middle, backups = restore_target(rig, store, 1, BACKUP)
    backups.restore()
    backups.await_cut()
    second = middle.cluster_id()
    middle.kill()
    last, backups = restore_target(rig, store)
    report = " ".join(backups.restore(source=second)["report"])
    (pin,) = [store.folder / key for key in store.objects(first) if key.endswith(f".tiered.{last.cluster_id()}")]
    pin.unlink()
    wait(pin.exists, "the pin in the backup of the grandparent is written again")
    backups.run("unpin", source=first, owner=second)
    rig.checks.equal("a cluster pins every origin of its segments", [pin["owner"] for pin in backups.listing(first)["pins"]],
                     [last.cluster_id()])
    rig.checks.check("and its report names them", first in report and second in report, report)
    last.ledger = site.ledger
    last.assert_whole(place)
    pin.unlink()
    backups.wait(lambda found: "cannot keep the pin" in found["problem"], "the status tells that the pin is lost")
    text = " ".join(restore_target(rig, store)[1].run("plan", source=second)["faults"])
    rig.checks.check("no restore relies on segments that it cannot pin", "--read-only" in text, text)
    pin.touch()
    backups.wait(lambda found: not found["problem"], "the problem ends with its cause")


def pin_of_a_failed_restore(rig):
    """The second cluster has left a pin on an earlier cut, which keeps none of the tiered records."""
    site, _, store, _ = with_tiered_topic(rig)
    first = site.cluster_id()
    site.kill()
    middle, backups = restore_target(rig, store, 1, BACKUP)
    backups.restore()
    backups.await_cut()
    second = middle.cluster_id()
    (pin,) = [store.folder / key for key in store.objects(first) if key.endswith(f".tiered.{second}")]
    earliest = min(key for key in store.objects(first) if "/cuts/" in key).rpartition("/")[2]
    assert not pin.name.startswith(earliest), pin
    pin.rename(pin.with_name(f"{earliest}.all.{second}"))
    rig.checks.check("its owner does not take it for the missing pin", holds_within(pin.exists, 30))
    middle.kill()
    pin.unlink(missing_ok=True)
    last, backups = restore_target(rig, store)
    rig.checks.check("nor does a plan", "--read-only" in str(backups.run("plan", source=second)["faults"]))
    pin.touch()
    backups.restore(source=second)
    rig.checks.equal("the third cluster inherits only the pin of tiered records",
                     [each.stem for each in pin.parent.glob(f"*.{last.cluster_id()}")], [pin.stem])


def without_own_backup(rig):
    site, _, store, _ = with_tiered_topic(rig)
    site.kill()
    target, backups = restore_target(rig, store)
    restore = backups.restore()
    rig.checks.equal("the same order is answered with the restore", backups.run("restore")["restore_id"], restore["id"])
    text = backups.refusal("restore", allows_partial=True)
    rig.checks.check("and another one is refused", "not empty" in text, text)
    backups.confirm()
    place = target.create("new", settings=TIERED)
    target.fill(place, 3)
    target.await_remote(place)
    prefix = target.prefix(place)
    target.delete("new")
    wait(lambda: not store.objects(prefix), "the objects of the deleted topic go")
    rig.passed("a restored cluster without a backup deletes its own objects")


def downloaded_segment(rig):
    site, backups, store, place = with_tiered_topic(rig)
    file = store.folder / remote_segments(store, site.prefix(place))[1][1]
    flip(file, 100)
    text = backups.refusal("restore", topic="events", new_name="again")
    rig.checks.check("an altered segment that has to be downloaded is found first", file.name in text and "again" not in site.topics(),
                     text)


def lost_segment(rig):
    """The leader lists its objects after a restart."""
    site, backups, store, place = with_tiered_topic(rig)
    (store.folder / remote_segments(store, site.prefix(place))[1][1]).unlink()
    site.restart()
    missed = backups.wait(lambda found: [cause for cause in found["missed"] if "left the disk" in cause], "the cuts are partial")
    rig.checks.check("a cut does not count on a tiered segment that is lost", place in missed[0], missed)
    site.trim(place, remote_segments(store, site.prefix(place))[1][0])
    backups.await_cut()
    rig.checks.equal("the cuts are whole again when its records are given up", backups.run("verify")["faults"], [])


def two_purges(rig):
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store)
    topics = ["first", "second"]
    places = [site.create(topic) for topic in topics]
    for _ in range(10):
        for topic, place in zip(topics, places, strict=True):
            site.write(place, f"secret of the {topic}")
        backups.await_cut()
    for topic in topics:
        site.delete(topic)
    backups.await_cut()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        list(threads.map(lambda topic: Backups(Router(site.addresses)).run("purge", topic=topic), topics))
    rig.checks.equal("two purges at once erase both topics",
                     [key for key in store.objects() if b"secret of the" in (store.folder / key).read_bytes()], [])
    text = backups.refusal("purge", topic="AAAAAAAAAAAAAAAAAAAAAQ")
    rig.checks.check("an id that no cut knows is refused", "knows no deleted topic" in text, text)


PARTS = [living_producer, missing_settings, third_generation, without_own_backup, downloaded_segment, lost_segment, two_purges,
         pin_of_a_failed_restore]

if __name__ == "__main__":
    sys.exit(run_parts("backup_aftermath", PARTS, sys.argv[1], sys.argv[2:]))
