#!/usr/bin/env python3
"""The status of a backup says what a restore would find: after damage, with other keys, after a stop, and with disks that have gone back.

Usage: backup_evidence.py BIN [PART...]
"""
import concurrent.futures
import contextlib
import itertools
import os
import shutil
import subprocess
import sys

from harness.clients.aged_router import CONTROLLER, Fault
from harness.scenarios.aged_ledger import split
from harness.servers.aged_processes import flip
from harness.servers.backup_site import BACKUP, SECRET, Backups, backed_up, now_millis, restore_target
from harness.servers.backup_window import SHORT_WINDOW
from harness.servers.link_sites import Link
from harness.servers.object_stores import Minio
from harness.servers.rig import run_parts
from harness.servers.tiered_site import TIERED, Directory, remote_segments, wait

NOT_ENOUGH_REPLICAS = 19
RARE_CUTS = ["millrace.backup.interval.ms=600000", "controlled.shutdown.retry.backoff.ms=100"]
TWO_REPLICAS = ["default.replication.factor=2", "min.insync.replicas=1"]
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "50", "min.cleanable.dirty.ratio": "0.01"}
WAITING = "/millrace_backup/waiting"
OTHER_SECRET = "millrace.backup.secret=another-secret-than-that"


def begin(rig, count=1, settings=()):
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store, count, ["millrace.backup.interval.ms=100", *settings])
    backups.wait(lambda found: found["last_cut"]["is_whole"], "the first cut is taken")
    return store, site, backups


def await_green(backups, field="all_read_at_ms"):
    """Returns the status after a check that has begun later than this call."""
    began = now_millis()
    return backups.wait(lambda found: found[field] > began and not found["problem"] and not found["missed_count"] and found,
                        "a check passes")


def restored(rig, store, *places, settings=(), **request):
    target, backups = restore_target(rig, store, settings=settings)
    backups.restore(**request)
    values = [value for place in places for value in target.values(place)]
    target.kill()
    return values


def files(store, part, word=b""):
    found = [store.folder / key for key in store.objects() if part in key and word in (store.folder / key).read_bytes()]
    assert found, f"no object below {part} has {word}"
    return found


def rot(file):
    """No listing shows this damage."""
    before = file.stat()
    flip(file, 30)
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))


def idle_damage(rig):
    store, site, backups = begin(rig)
    site.write(place := site.create("events"), "kept")
    backups.await_cut()
    rig.checks.equal("an intact backup has no warning", await_green(backups)["warnings"], [])
    for part, spoil in [*itertools.product(("/packs/", "/metadata/", "/cuts/"), (rot, os.unlink)),
                        ("backups/", os.unlink), ("", os.unlink)]:
        for file in files(store, part):
            spoil(file)
        found = await_green(backups)
        rig.checks.equal(f"after {spoil.__name__} of '{part}', both ends of the promised time are restored",
                         [restored(rig, store, place), restored(rig, store, place, time_ms=found["restorable_from_ms"])], [["kept"]] * 2)
        rig.checks.check(f"and the loss of earlier cuts is named: {found['warnings']}", found["warnings"])


def large_backup(rig):
    """Each check reads only one object in turn, as if the backup were large. Only cuts in the middle of the window have the topic."""
    store, site, backups = begin(rig, settings=["millrace.backup.check.bytes=0"])
    site.restart()
    site.write(site.create("brief"), "brief-record")
    for _ in range(3):
        needs_it = backups.await_cut()
        site.restart()
    site.delete("brief")
    site.restart()
    before = await_green(backups, "verified_at_ms")["restorable_from_ms"]
    (file,) = files(store, "/packs/", b"brief-record")
    intact = file.read_bytes()
    for spoil in os.unlink, lambda path: flip(path, 30):
        spoil(file)
        for _ in range(2):
            found = await_green(backups, "verified_at_ms")
            rig.checks.check("the restorable time begins after the damage",
                             found["restorable_from_ms"] > needs_it["time_ms"] and file.name in str(found["warnings"]), found)
        file.write_bytes(intact)
        found = await_green(backups, "verified_at_ms")
        rig.checks.equal("it comes back with the object", (found["restorable_from_ms"], found["warnings"]), (before, []))
    rig.checks.check("the stated period has a check for each object",
                     found["read_period_ms"] > len(files(store, "/cuts/")) * found["check_period_ms"], found)


def tiered_damage(rig):
    store, site, backups = begin(rig)
    site.fill(place := site.create("events", settings={**TIERED, "local.retention.bytes": "-2"}), 4)
    wait(lambda: len(remote_segments(store, site.prefix(place))) >= 3, "segments are tiered")
    for part, spoil in itertools.product(("/manifests/", "/segments/"), (rot, os.unlink)):
        await_green(backups)
        for file in files(store, part):
            spoil(file)
        await_green(backups)
        rig.checks.check(f"after {spoil.__name__} of {part}, all is uploaded again", restored(rig, store, place) == site.values(place))


def tiered_loss(rig):
    store, site, backups = begin(rig)
    site.fill(place := site.create("events", settings=TIERED), 4)
    site.await_remote(place)
    backups.await_cut()
    for file in files(store, "/segments/"):
        rot(file)
    backups.wait(lambda found: found["is_unrestorable"] or found["missed_count"], "the status fails")
    rig.passed("what no disk has any more fails the status")


def lose_first_object(rig, settings=()):
    """Moves the first tiered segment to the file "lost". Returns the segments too, once the check has named it."""
    store, site, backups = begin(rig, settings=[*SHORT_WINDOW, *settings])
    site.fill(place := site.create("events", settings=TIERED), 5)
    site.write(place, "only-in-the-backup")
    site.write(site.create("other"), "untouched")
    site.await_remote(place)
    backups.await_cut()
    segments = remote_segments(store, site.prefix(place))
    (store.folder / segments[0][1]).rename(rig.folder / "lost")
    site.restart()
    backups.wait(lambda found: "left the disk" in str(found["missed"]) and not found["last_cut"]["is_whole"], "the cuts are partial")
    backups.wait(lambda found: segments[0][1] in found["problem"], "the lost segment is named")
    return store, site, backups, place, segments


def lost_object_put_back(rig):
    store, site, backups, place, ((_, lost), *_) = lose_first_object(rig)
    site.stop()
    site.cluster.shell("create", WAITING)
    site.cluster.shell("set", WAITING, "garbage")
    site.start()
    rig.checks.equal("the lost object does not fail the proof of an intact log", await_round(backups), 0)
    backups.wait(lambda found: lost in found["problem"], "the lost segment is named again")
    (rig.folder / "lost").rename(store.folder / lost)
    await_green(backups)
    rig.checks.check("with the object, the backup is whole again", restored(rig, store, place) == site.values(place))


def lost_object_and_disk(rig):
    store, site, backups, place, (_, (start, _), *_) = lose_first_object(rig)
    backups.restore(topic="other", new_name="again")
    rig.checks.equal("another topic is restored as usual", site.values("again-0"), ["untouched"])
    site.stop()
    shutil.rmtree(site.folder / "broker-0/data")
    site.start()
    backups.wait(lambda found: found["lost_partitions"], "the loss of the disk is noticed")
    site.fill(place, 2)
    site.trim(place, start)
    rig.checks.equal("all three topics still wait when the lost object is given up", await_round(backups), 3)
    target, _ = restore_target(rig, store)
    subprocess.run([rig.binaries / "millrace", "backup", "restore", "--bootstrap-server", target.addresses, "--allow-partial",
                    "--skip-damaged"], stdin=subprocess.DEVNULL, capture_output=True, timeout=120, check=True)
    rig.checks.equal("the last cut has the record of the lost disk", target.values(place)[-1], "only-in-the-backup")


def whole_again(rig):
    """A segment is altered while the one before it is lost. Each check reads only one object in turn."""
    def settled(found):
        is_green = not found["problem"] and not found["missed_count"] and found["verified_at_ms"] > 0
        return (is_green or altered in found["problem"]) and found

    store, site, backups, place, (_, (start, altered), *_) = lose_first_object(rig, ["millrace.backup.check.bytes=0"])
    flip(store.folder / altered, 100)
    site.trim(place, start)
    found = backups.wait(settled, "the status judges the whole cut")
    rig.checks.check("the status is never green over the altered segment", altered in found["problem"], found)


def taken_for_lost(rig):
    store, site, backups = begin(rig)
    site.write(place := site.create("events"), "kept")
    backups.await_cut()
    subprocess.run([rig.binaries / "millrace", "backup", "purge", f"--url=file://{store.folder}", "--topic=events",
                    "--cluster-is-gone", "--force"], timeout=120, check=True)
    began = now_millis()
    found = backups.wait(lambda found: (found["is_unrestorable"] or found["verified_at_ms"] > began) and found, "a check ends")
    rig.checks.check("the next check fails if a living topic was purged", found["is_unrestorable"] and "purged" in found["problem"], found)
    files(store, "/purged/")[0].unlink()
    await_green(backups)
    rig.checks.equal("without the mark it is uploaded again", restored(rig, store, place), ["kept"])


def failed_seal(rig):
    store, site, backups = begin(rig, settings=RARE_CUTS)
    site.write(site.create("events"), "kept")
    store.folder.rename(rig.folder / "away")
    store.folder.write_text("no directory")
    rig.checks.check("a seal without a cut says that writes stay refused",
                     "unseal" in backups.refusal("seal") and backups.describe()["is_sealed"])


def changed_key(rig):
    store, site, backups = begin(rig)
    site.write(place := site.create("events"), "kept")
    cut, first = backups.await_cut(), await_green(backups)
    site.restart(OTHER_SECRET)
    found = await_green(backups)
    rig.checks.check(f"another secret shortens the restorable time: {found['warnings']}",
                     found["lacks_former_key"] and found["key_fingerprint"] != first["key_fingerprint"] and
                     min(found["restorable_from_ms"], found["key_since_ms"]) > cut["time_ms"], found)
    rig.checks.check("verify fails on an earlier cut", "the key is wrong" in str(backups.run("verify", cut=cut["number"])["faults"]))
    site.restart(former := f"millrace.backup.former.secrets=a-still-older-secret, {SECRET}")
    found = await_green(backups)
    rig.checks.equal("the former secret brings it back",
                     (found["restorable_from_ms"], found["warnings"]), (first["restorable_from_ms"], []))
    rig.checks.equal("and restores", restored(rig, store, place, settings=[OTHER_SECRET, former], cut=cut["number"]), ["kept"])


def mistyped_key(rig):
    _, site, backups = begin(rig, 2)
    site.brokers[1].stop()
    site.brokers[1].settings.append(OTHER_SECRET)
    site.start()
    backups.wait(lambda found: "the same millrace.backup.secret" in found["problem"], "the keys are compared")
    rig.passed("a broker with another secret fails the status")


def older_disk(rig, is_empty=False):
    store, site, backups = begin(rig)
    site.write(place := site.create("events"), "first")
    data, copy = site.folder / "broker-0/data", rig.folder / "copy"
    site.stop()
    shutil.copytree(data, copy, ignore=shutil.ignore_patterns("*") if is_empty else None)
    site.start().write(place, "second")
    cut = backups.await_cut()
    site.brokers[0].kill()
    shutil.rmtree(data)
    copy.rename(data)
    site.start()
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    for value in "abc":
        site.write(place, value)
    site.restart()
    found = backups.wait(lambda found: found["lost_partitions"] and found["last_cut"]["number"] >= 0 and found,
                         "it is noticed although the log has grown")
    rig.checks.equal(f"no cut is written: {found['problem']}", found["last_cut"], cut)
    rig.checks.equal("a restore has the lost records", restored(rig, store, place), ["first", "second"])
    backups.run("resume")
    backups.await_cut()
    rig.checks.equal("after resume it has those of the brokers", restored(rig, store, place), site.values(place))


def empty_disk(rig):
    older_disk(rig, is_empty=True)


def empty_disk_with_tiering(rig):
    store, site, backups = begin(rig)
    site.fill(place := site.create("events", settings=TIERED), 2)
    site.write(place, "only-in-the-backup")
    site.await_remote(place)
    backups.await_cut()
    site.stop()
    shutil.rmtree(site.folder / "broker-0/data")
    site.start()
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    site.fill(place, 4)
    site.await_remote(place)
    site.restart()
    found = backups.wait(lambda found: (found["lost_partitions"] or found["whole_at_ms"] > found["last_cut"]["time_ms"] > 0) and found,
                         "a round ends")
    rig.checks.equal("it is noticed although other records are tiered at those offsets", found["lost_partitions"], 1)
    rig.checks.equal("a restore has the lost record", restored(rig, store, place)[-1], "only-in-the-backup")
    backups.run("resume")
    backups.await_cut()
    rig.checks.check("after resume it has those of the broker", restored(rig, store, place) == site.values(place))


def await_round(backups):
    """Returns the number of partitions that wait after a round that has begun later than this call."""
    backups.answer("seal")
    backups.run("unseal")
    return backups.describe()["lost_partitions"]


@contextlib.contextmanager
def unseen(*brokers):
    """Runs stopped brokers without the backup for a while, and then restarts them with it."""
    def start():
        for broker in brokers:
            broker.spawn()
        for broker in brokers:
            broker.wait_ready()

    for broker in brokers:
        broker.settings.append("millrace.backup.enable=false")
    start()
    yield
    for broker in brokers:
        broker.stop()
        broker.settings.pop()
    start()


@contextlib.contextmanager
def bucket_away(store):
    away = store.folder.rename(store.folder.with_name("away"))
    store.folder.write_text("This is no directory.")
    yield
    store.folder.unlink()
    away.rename(store.folder)


def lose_compacted_log(rig, count=1):
    """Leaves the brokers stopped, with empty disks."""
    store, site, backups = begin(rig, count, ["log.cleaner.backoff.ms=50", "default.replication.factor=1", "min.insync.replicas=1"])
    place = site.create("state", settings=COMPACTED)
    site.restart()
    site.send(place, [("old-key", "only-in-the-backup")])
    backups.await_cut()
    site.stop()
    for broker in site.brokers:
        shutil.rmtree(broker.data)
    return store, site, backups, place


def move(site, place, broker):
    topic, index = split(place)
    site.router.call(CONTROLLER, "AlterPartitionReassignments", 0,
                     topics=[dict(name=topic, partitions=[dict(partition_index=index, replicas=[broker.id])])])
    wait(lambda: site.leader(place) is broker, "the partition has moved")


def remove_first_batch(site, place):
    wait(lambda: site.send(place, [("a", "filler")]) and site.records(place)[0][0] > 0, "the first batch is removed")


def refilled_and_compacted(rig):
    """The cleaner removes the batch that the backup would compare, while the backup is switched off."""
    store, site, backups, place = lose_compacted_log(rig)
    with unseen(*site.brokers):
        remove_first_batch(site, place)
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    rig.checks.equal("a restore has the lost record", restored(rig, store, place), ["only-in-the-backup"])


def refilled_compacted_and_copied(rig):
    """The new leader knows no epoch at the end of the backup."""
    store, site, backups, place = lose_compacted_log(rig, 2)
    with unseen(*site.brokers):
        remove_first_batch(site, place)
        move(site, place, site.brokers[1 - site.leader(place).id])
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    rig.checks.equal("a restore has the lost record", restored(rig, store, place), ["only-in-the-backup"])


def refilled_without_syncs(rig):
    store, site, backups = begin(rig, settings=["millrace.flush.before.ack=false"])
    site.write(place := site.create("events"), "only-in", "the-backup")
    backups.await_cut()
    site.stop()
    shutil.rmtree(site.brokers[0].data)
    with unseen(*site.brokers):
        site.write(place, "new")
    rig.checks.equal("the setting does not explain the loss", await_round(backups), 1)
    rig.checks.equal("a restore has the lost records", restored(rig, store, place), ["only-in", "the-backup"])


def automatic_unclean_election(rig):
    """The elected replica lacks the tail of one topic, and all of the other."""
    store, site, backups = begin(rig, 2, [*TWO_REPLICAS, "unclean.leader.election.enable=true"])
    places = [site.create("tail"), site.create("all")]
    site.write(places[0], "common")
    site.brokers[1].stop()
    for place in places:
        site.write(place, "only-in", "the-backup")
    backups.await_cut()
    site.brokers[0].stop()
    with unseen(site.brokers[1]):
        for place in places:
            site.write(place, "new")
    backups.wait(lambda found: found["lost_partitions"] and found["missed_count"] == 1 and not found["last_cut"]["is_whole"],
                 "one partition waits")
    rig.checks.equal("the backup follows only the log that has some of its records", restored(rig, store, *places, allows_partial=True),
                     ["common", "new", "only-in", "the-backup"])


def emptied_by_an_election_and_copied(rig):
    """The first epoch of the copy begins at its first batch, after the start of the log."""
    store, site, backups = begin(rig, 2, [*TWO_REPLICAS, "unclean.leader.election.enable=true", "log.cleaner.backoff.ms=50"])
    place = site.create("state", settings=COMPACTED)
    site.brokers[1].stop()
    site.send(place, [(str(key), "only-in-the-backup") for key in range(1000)])
    backups.await_cut()
    site.brokers[0].stop()
    with unseen(site.brokers[1]):
        site.send(place, [("a", "removed")])
        site.send(place, [("b", "kept")])
        remove_first_batch(site, place)
        shutil.rmtree(site.brokers[0].data)
        site.brokers[0].settings.append("millrace.backup.enable=false")
        site.start().elect(place, site.brokers[0])
        site.stop()
        site.brokers[0].settings.pop()
        site.brokers[0].start()
    rig.checks.equal("the backup waits", await_round(backups), 1)
    rig.checks.equal("a restore has the lost records", len(restored(rig, store, place)), 1000)


def earlier_unclean_election(rig):
    store, site, backups = begin(rig, 2, TWO_REPLICAS)
    site.write(place := site.create("events"), "only-in-the-backup")
    site.brokers[1].stop()
    site.brokers[0].stop()
    site.brokers[1].start()
    site.router.call(CONTROLLER, "ElectLeaders", 1, election_type=1, timeout_ms=30_000,
                     topic_partitions=[dict(topic="events", partitions=[0])])
    site.start().offset(place)
    backups.await_cut()
    site.stop()
    for broker in site.brokers:
        shutil.rmtree(broker.data)
    site.start()
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    rig.checks.equal("an election that lost nothing explains no later loss", restored(rig, store, place), ["only-in-the-backup"])


def lost_while_the_bucket_is_away(rig):
    store, site, backups = begin(rig, 2, ["default.replication.factor=1", "min.insync.replicas=1"])
    site.create("events", 2)
    (other := site.brokers[1]).stop()
    (place,) = (place for place in site.start().places("events") if site.leader(place) is other)
    site.write(place, "only-in-the-backup")
    backups.await_cut()
    with bucket_away(store):
        other.stop()
        shutil.rmtree(other.data)
        site.start().offset(place)
        await_round(backups)
        site.write(place, "a", "b", "c")
        site.trim(place, 2)
    backups.wait(lambda found: found["lost_partitions"], "the loss is remembered")
    rig.checks.equal("a restore has the lost record", restored(rig, store, place), ["only-in-the-backup"])


def refilled_in_the_same_epoch(rig):
    """Before version 0.9.1, the only replica kept its epoch."""
    store, site, backups, place = lose_compacted_log(rig)
    site.cluster.shell("set", "/brokers/topics/state/partitions/0/state",
                       '{"controller_epoch":1,"leader":0,"version":1,"leader_epoch":0,"isr":[0]}')
    site.start()
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    rig.checks.equal("the epoch is used again", site.leader_epoch(place), 1)
    site.send(place, [("a", "first")])
    rig.checks.equal("the backup waits while the checksum differs", await_round(backups), 1)
    remove_first_batch(site, place)
    rig.checks.equal("and when the cleaner has removed that batch", await_round(backups), 1)
    rig.checks.equal("a restore has the lost record", restored(rig, store, place), ["only-in-the-backup"])
    with bucket_away(store):
        backups.run("resume")
        await_round(backups)
        site.stop()
    site.start()
    rig.checks.equal("an order that has not reached the bucket leaves the next controller waiting", await_round(backups), 1)
    backups.run("resume")
    backups.await_cut()
    rig.checks.equal("after resume it has those of the broker alone", set(restored(rig, store, place)), {"filler"})


def vanished_difference(rig):
    store, site, backups = begin(rig)
    site.write(place := site.create("events"), "only-in-the-backup")
    backups.await_cut()
    site.stop()
    (data := site.folder / "broker-0/data").rename(aside := rig.folder / "aside")
    site.start()
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    for value in "abc":
        site.write(place, value)
    site.trim(place, 2)
    rig.checks.equal("the backup waits although the log begins after its end", await_round(backups), 1)
    site.restart()
    rig.checks.equal("so does the next controller", await_round(backups), 1)
    rig.checks.equal("a restore has the lost record", restored(rig, store, place), ["only-in-the-backup"])
    site.stop()
    shutil.rmtree(data)
    aside.rename(data)
    site.start().write(place, "later")
    backups.await_cut()
    rig.checks.equal("with the right disk it goes on by itself", restored(rig, store, place), ["only-in-the-backup", "later"])


def coordinators_from_before_a_wait(rig):
    """No cut is written during the wait, so the bucket does not show that the coordinators have gone back."""
    store, site, backups = begin(rig)
    site.write(place := site.create("events"), "only-in-the-backup")
    backups.await_cut()
    site.stop()
    shutil.rmtree(site.brokers[0].data / place)
    shutil.copytree(data := site.folder / "coordinator/data", copy := rig.folder / "copy")
    site.start()
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    for value in "abc":
        site.write(place, value)
    site.trim(place, 2)
    site.stop()
    site.kill()
    shutil.rmtree(data)
    copy.rename(data)
    for controller in "the next controller", "the one after it":
        site.start()
        rig.checks.equal(f"{controller} waits", await_round(backups), 1)
        site.stop()
    rig.checks.equal("a restore has the lost record", restored(rig, store, place), ["only-in-the-backup"])


def mirrored(rig, *options, partitions=1, count=1, settings=None):
    """The last broker has the only replica, and the first one is the controller."""
    store, site, backups = begin(rig, count, ["min.insync.replicas=1"])
    source = rig.new_site(Directory(rig.folder / "unused").properties(), 1).start()
    source.write(place := source.create("events", partitions, settings=settings), "copied")
    (link := Link(rig.binaries, "moving", source, site)).create("events", *options)
    if count > 1:
        link.await_copy(place)
        move(site, place, site.brokers[-1])
        site.brokers[-1].stop()
        site.start()
    link.await_copy(place)
    backups.await_cut()
    return store, site, backups, link, place


def mirror_copied_from_a_later_start(rig):
    store, site, backups, link, place = mirrored(rig, "--keep-log-start")
    link.source.write(place, "later")
    link.await_copy(place)
    backups.await_cut()
    link.source.trim(place, 1)
    site.stop()
    shutil.rmtree(site.brokers[0].data)
    with unseen(*site.brokers):
        link.await_copy(place)
    rig.checks.equal("the backup waits", await_round(backups), 1)
    link.run("promote")
    link.run("delete")
    rig.checks.equal("also without the link", await_round(backups), 1)
    rig.checks.equal("a restore has the record that only the mirror had", restored(rig, store, place), ["copied", "later"])


def older_mirror_failed_over(rig):
    store, site, backups, link, place = mirrored(rig)
    site.stop()
    shutil.copytree(data := site.brokers[0].data, copy := rig.folder / "copy")
    site.start()
    link.source.write(place, "later")
    link.await_copy(place)
    backups.await_cut()
    link.source.stop()
    site.stop()
    shutil.rmtree(data)
    copy.rename(data)
    with bucket_away(store):
        site.start()
        link.run("failover")
    rig.checks.equal("a failover explains no loss", await_round(backups), 1)
    rig.checks.equal("a restore has the lost record", restored(rig, store, place), ["copied", "later"])


def order_for_another_partition(rig):
    store, site, backups, link, place = mirrored(rig, partitions=2)
    link.source.write(other := "events-1", "first")
    link.await_copy(other)
    link.run("pause")
    link.source.trim(other, link.source.write(other, "skipped") + 1)
    link.run("resume")
    link.wait(lambda: link.partition(other)["is_stopped"], "the other partition stops")
    backups.await_cut()
    link.source.stop()
    site.stop()
    shutil.rmtree(site.brokers[0].data / place)
    with bucket_away(store):
        site.start()
        link.run("resume", "--topics", "events", "--skip-lost")
        link.wait(lambda: site.offset(other) == 2, "the order is done")
    rig.checks.equal("the order explains no loss in this partition", await_round(backups), 1)
    rig.checks.equal("a restore has the lost record", restored(rig, store, place, allows_partial=True), ["copied"])


def lose_after_an_order(rig, keeps_first, settings=None):
    """The controller sees the order, and the backup sees only the later disk. The tail shares its piece with the record before it."""
    store, site, backups, link, place = mirrored(rig, count=2, settings=settings)
    (holder := site.brokers[1]).stop()
    shutil.copytree(holder.data, copy := rig.folder / "copy")
    site.start()
    with bucket_away(store):
        link.source.write(place, "later")
        link.await_copy(place)
        link.run("promote")
        site.write(place, "set-aside")
    backups.await_cut()
    with bucket_away(store):
        link.run("attach", "--topics", "events", "--set-aside-tail")
        link.await_copy(place)
        link.source.stop()
        holder.stop()
        shutil.rmtree(holder.data)
        if keeps_first:
            copy.rename(holder.data)
        site.start().offset(place)
    for _ in range(3):
        waiting = await_round(backups)
    rig.checks.equal("the order explains only the loss of the tail", restored(rig, store, place), ["copied", "later", "set-aside"])
    link.source.start()
    link.await_copy(place)
    backups.await_cut()
    rig.checks.equal("the backup follows the new copy", restored(rig, store, place), ["copied", "later"])
    return waiting


def lost_after_a_cut_of_the_tail(rig):
    rig.checks.equal("the backup has waited", lose_after_an_order(rig, keeps_first=False), 1)


def older_after_a_cut_of_the_tail(rig):
    rig.checks.equal("the backup has waited", lose_after_an_order(rig, keeps_first=True), 1)


def compacted_and_lost_after_a_cut_of_the_tail(rig):
    lose_after_an_order(rig, keeps_first=False, settings={"cleanup.policy": "compact"})


def emptied_by_an_order_beyond_the_cut(rig):
    """The mirror has gaps, so it is emptied. The source no longer has the last batch of the cut."""
    def write_keys(prefix):
        source.configure("events", {"min.compaction.lag.ms": "0"})
        first = source.offset(place)
        wait(lambda: source.send(place, [("same", prefix)]) and source.records(place)[1][0] >= first + 2, "the source is compacted")
        source.configure("events", {"min.compaction.lag.ms": "9000000"})  # the mirror copies it, and is never cleaned

    store, site, backups = begin(rig, settings=["min.insync.replicas=1"])
    source = rig.new_site(Directory(rig.folder / "unused").properties(), 1, ["log.cleaner.backoff.ms=50"]).start()
    source.write(place := source.create("events", settings=COMPACTED), "stays")
    write_keys("before")
    (link := Link(rig.binaries, "moving", source, site)).create("events")
    link.await_copy(place)
    link.run("promote")
    backups.await_cut()
    write_keys("after")
    with bucket_away(store):
        site.write(place, "set-aside")
        link.run("attach", "--topics", "events", "--set-aside-tail")
        source.stop()
    rig.checks.equal("the backup does not take the empty log for a lost one", [await_round(backups) for _ in range(3)], [0] * 3)
    source.start()
    link.await_copy(place)
    backups.await_cut()
    rig.checks.equal("the backup follows the new copy", set(restored(rig, store, place)), {"stays", "after"})


def attached_after_a_loss(rig, *options):
    store, site, backups, link, place = mirrored(rig)
    link.run("promote")
    site.write(place, "own")
    backups.await_cut()
    site.stop()
    shutil.rmtree(site.brokers[0].data)
    with bucket_away(store):
        site.start()
        link.run("attach", "--topics", "events", *options)
        link.await_copy(place)
    rig.checks.equal("an attachment that cuts nothing explains no loss", await_round(backups), 1)
    rig.checks.equal("a restore has the lost record", restored(rig, store, place), ["copied", "own"])


def no_tail_left_to_set_aside(rig):
    attached_after_a_loss(rig, "--set-aside-tail")


def lost_mirror(rig):
    store, site, backups, link, place = mirrored(rig)

    def lose_disk(when):
        site.stop()
        shutil.rmtree(site.brokers[0].data)
        site.start()
        backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
        rig.checks.equal(f"{when}, a restore has the lost record", restored(rig, store, place), ["copied"])

    link.source.stop()
    lose_disk("while the source is down")
    link.source.start()
    link.await_copy(place)
    backups.await_cut()
    rig.checks.equal("the new copy ends the wait", await_round(backups), 0)
    link.run("promote")
    site.write(place, "set-aside")
    backups.await_cut()
    with bucket_away(store):
        link.run("attach", "--topics", "events", "--set-aside-tail")
        link.await_copy(place)
        link.run("promote")
        link.run("attach", "--topics", "events")
        link.await_copy(place)
        site.restart()
    rig.checks.equal("the order outlasts another one, and a restart", await_round(backups), 0)
    backups.await_cut()
    rig.checks.equal("the backup follows an order to the link", restored(rig, store, place), ["copied"])
    with bucket_away(store):
        link.run("promote")
        site.stop()
    lose_disk("after a promotion that the backup has not seen")


def damaged_list_of_waits(rig, spoil=("set", WAITING, "garbage")):
    store, site, backups = begin(rig)
    site.write(place := site.create("events"), "only-in-the-backup")
    site.write(intact := site.create("intact"), "first")
    backups.await_cut()
    site.stop()
    shutil.rmtree(site.brokers[0].data / place)
    site.start()
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    for value in "abc":
        site.write(place, value)
    site.trim(place, 2)
    site.cluster.shell(*spoil)
    for controller in "the next controller", "the one after it":
        site.restart()
        site.write(intact, controller)
        rig.checks.equal(f"{controller} waits for that partition alone", await_round(backups), 1)
    rig.checks.equal("a restore has the lost record, and the new ones", restored(rig, store, place, intact, allows_partial=True),
                     ["only-in-the-backup", *site.values(intact)])
    backups.run("resume")
    backups.await_cut()
    site.cluster.shell(*spoil)
    site.restart()
    backups.await_cut()
    wait(lambda: "waiting" in str(site.cluster.shell("ls", "/millrace_backup")), "the list exists")
    wait(lambda: "garbage" not in str(site.cluster.shell("get", WAITING)), "the list is written although nothing waits")


def deleted_list_of_waits(rig):
    damaged_list_of_waits(rig, ("delete", WAITING))


def running_clone(rig):
    """The original is idle, so the clone finds nothing foreign."""
    store, site, backups = begin(rig)
    site.write(site.create("events"), "of-the-original")
    cut = backups.await_cut()
    clone = rig.new_site(store.properties(), 1, BACKUP)
    for folder in "coordinator/data", "broker-0/data":
        shutil.copytree(site.folder / folder, clone.folder / folder)
    of_clone = Backups(clone.start().router)
    backups.wait(lambda found: found["has_conflict"], "the original finds the clone")
    of_clone.wait(lambda found: "the same id" in str(found["warnings"]), "the clone is told")
    rig.checks.equal("the original pins its last cut", [pin["cut"] for pin in backups.listing(site.cluster_id())["pins"]], [cut["number"]])
    clone.kill()
    backups.run("resume")
    rig.checks.equal("resume removes the pin", backups.listing(site.cluster_id())["pins"], [])


def all_disks_back(rig):
    store, site, backups = begin(rig)
    site.write(place := site.create("events"), "first")
    site.kill()
    earlier = rig.new_site(store.properties(), 1, BACKUP)
    for folder in "coordinator/data", "broker-0/data":
        shutil.copytree(site.folder / folder, earlier.folder / folder)
    site.start().write(place, "second")
    backups.await_cut()
    epoch = site.leader_epoch(place)
    site.kill()
    (of_earlier := Backups(earlier.start().router)).wait(lambda found: found["has_conflict"], "the later cuts are found")
    wait(lambda: earlier.leader_epoch(place) > epoch + 1000, "no leader epoch is used again")
    rig.checks.equal("the backup keeps the later records", restored(rig, store, place), ["first", "second"])
    packs = files(store, "/packs/")[0].parent
    packs.rename(rig.folder / "packs")
    packs.write_text("This is no directory.")
    of_earlier.run("resume")
    for controller in "the controller", "the next one":
        found = of_earlier.wait(lambda found: not found["has_conflict"] and found["missed_count"] and found, "the upload fails")
        rig.checks.equal(f"{controller} counts no cut of the other copy", (found["whole_at_ms"], found["restorable_from_ms"]), (-1, -1))
        earlier.restart()


def damaged_head(rig):
    store, site, backups = begin(rig)
    site.write(place := site.create("events"), "first-record")
    for source in "memory", "the bucket":
        backups.await_cut()
        site.cluster.shell("set", "/millrace_backup/head", "garbage")
        if source == "the bucket":
            site.restart()
        site.write(place, source)
        backups.await_cut()
        rig.checks.check(f"the head is rebuilt from {source}", source in str(await_green(backups)["warnings"]))
    rig.checks.equal("nothing is uploaded twice", len(files(store, "", b"first-record")), 1)
    rig.checks.equal("or lost", restored(rig, store, place), site.values(place))


def stop_under_writes(rig, count=1):
    """All brokers get their signal at once."""
    def produce():
        with contextlib.suppress(Fault):
            for number in itertools.count():
                site.write(places[number % count], str(number))
                acknowledged.append(str(number))

    store, site, _ = begin(rig, count, RARE_CUTS)
    site.create("events", count)
    places, acknowledged = site.places("events"), []
    site.router.patience = 5
    with concurrent.futures.ThreadPoolExecutor(count + 1) as pool:
        pool.submit(produce)
        wait(lambda: len(acknowledged) > 20, "records are written")
        list(pool.map(lambda broker: broker.stop(), site.brokers))
    rig.checks.equal("no acknowledged record is missing", set(acknowledged) - set(restored(rig, store, *places)), set())


def stop_of_three(rig):
    stop_under_writes(rig, 3)


def stop_in_turn(rig):
    store, site, backups = begin(rig, 3, [*RARE_CUTS, "default.replication.factor=1"])
    site.create("events", 3)
    places = site.places("events")
    rig.checks.check("a seal takes a whole cut", backups.run("seal")["cut"]["is_whole"] and backups.describe()["is_sealed"])
    rig.checks.equal("and refuses writes",
                     {site.send(place, [("key", "refused")], {NOT_ENOUGH_REPLICAS})["error_code"] for place in places},
                     {NOT_ENOUGH_REPLICAS})
    backups.run("unseal")
    for place in places:
        site.write(place, place)
    site.stop()
    rig.checks.check("without a seal, the last cut of an idle cluster is whole too", "-whole-" in max(files(store, "/cuts/")).name)
    rig.checks.equal("and has everything", restored(rig, store, *places), places)


def no_bucket(rig):
    store = Directory(rig.folder / "bucket")
    store.folder.rmdir()
    store.folder.write_text("no directory")
    site, backups = backed_up(rig, store)
    rig.checks.equal("the status says that nothing was written",
                     backups.wait(lambda found: found["problem"] and found, "a problem")["has_written"], 0)
    site.restart(*Directory(rig.folder / "corrected").properties())
    rig.checks.equal("a corrected bucket is used", await_green(backups)["has_written"], 1)


def bucket_rule(rig):
    store = rig.stack.enter_context(Minio(rig.folder / "store"))
    rule = {"ID": "tidy", "Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 30}}
    store.s3.put_bucket_lifecycle_configuration(Bucket=store.bucket, LifecycleConfiguration={"Rules": [rule]})
    found = await_green(backed_up(rig, store)[1])
    rig.checks.check("a rule that expires objects is named", "tidy" in str(found["bucket_rules"]) and found["warnings"], found)


PARTS = [idle_damage, large_backup, tiered_damage, tiered_loss, changed_key, mistyped_key, older_disk, empty_disk, running_clone,
         all_disks_back, damaged_head, stop_under_writes, stop_of_three, stop_in_turn, taken_for_lost, failed_seal, no_bucket, bucket_rule,
         empty_disk_with_tiering, lost_object_put_back, lost_object_and_disk, whole_again,
         refilled_and_compacted, refilled_in_the_same_epoch, vanished_difference,
         refilled_compacted_and_copied, refilled_without_syncs, automatic_unclean_election, damaged_list_of_waits,
         emptied_by_an_election_and_copied, earlier_unclean_election, lost_while_the_bucket_is_away, lost_mirror,
         mirror_copied_from_a_later_start, older_mirror_failed_over, attached_after_a_loss, order_for_another_partition,
         lost_after_a_cut_of_the_tail, no_tail_left_to_set_aside, older_after_a_cut_of_the_tail, deleted_list_of_waits,
         compacted_and_lost_after_a_cut_of_the_tail, emptied_by_an_order_beyond_the_cut, coordinators_from_before_a_wait]

if __name__ == "__main__":
    sys.exit(run_parts("backup_evidence", PARTS, sys.argv[1], sys.argv[2:]))
