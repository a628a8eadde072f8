#!/usr/bin/env python3
"""No disk overrules the bucket, and the last copy of a record stays: restored and cloned disks, lost files, and lost objects.

Usage: tier_copies.py BIN [PART...]
"""
import copy
import pathlib
import shutil
import sys

from harness.servers.aged_processes import flip
from harness.servers.rig import run_parts
from harness.servers.sites import EARLIEST
from harness.servers.tiered_site import (KEYS, LATEST_TIERED, SMALL_SEGMENTS, TIERED, Directory, end_hold, local_segments,
                                         remote_segments, wait)
from harness.waiting import holds_within

KEPT = {**TIERED, "local.retention.bytes": "-2"}
ANY_ISR = ["min.insync.replicas=1"]
QUIET_SECONDS = 4  # several delays of a deletion


def filled(rig, count=1, settings=TIERED):
    site, store = rig.on_directory(count, ANY_ISR)
    place = site.create("events", settings=settings)
    site.fill(place)
    await_uploads(site, place)
    if settings == TIERED:
        site.await_remote(place)
    return site, store, place


def await_uploads(site, place):
    wait(lambda: site.offset(place, LATEST_TIERED) + 1 == max(local_segments(site.leader(place), place)), "all is uploaded")


def copy_disks(site, source, target):
    """Stops all servers of the site."""
    site.stop()
    site.coordinator.stop()
    for name in "coordinator", *(f"broker-{broker.id}" for broker in site.brokers):
        shutil.rmtree(target / name / "data", ignore_errors=True)
        shutil.copytree(source / name / "data", target / name / "data")


def assert_goes_on(site, place):
    """More records are tiered, and all are read with empty caches."""
    site.fill(place)
    site.await_remote(place)
    site.restart()
    site.assert_whole(place, *site.brokers)


def restored_disks(rig, count=1, restarts=0):
    """The disks go back to the same copy twice."""
    site, _, place = filled(rig, count)
    copy_disks(site, site.folder, rig.folder / "copy")
    site.start()
    for _ in range(restarts):
        site.restart()
    for _ in range(2):
        site.fill(place)
        uploaded = site.await_remote(place)
        copy_disks(site, rig.folder / "copy", site.folder)
        rig.checks.equal("the log goes on behind the bucket", site.start().offset(place), uploaded)
        del site.ledger.records[place][uploaded:]
        end_hold(site)
    assert_goes_on(site, place)
    rig.checks.equal("no producer id is given out twice", len(set(site.ledger.producer_ids)), len(site.ledger.producer_ids))


def restored_epochs(rig):
    restored_disks(rig, 3, 2)


def restored_without_store(rig, has_expired=False):
    """Producers write before the broker can see the bucket, with the offsets and the leader epoch of other records there."""
    site, store, place = filled(rig)
    copy_disks(site, site.folder, rig.folder / "copy")
    shared, first_local = len(site.ledger.records[place]), min(local_segments(site.brokers[0], place))
    site.start().fill(place, 20)
    uploaded, prefix = site.await_remote(place), site.prefix(place)
    if has_expired:
        site.trim(place, uploaded - 20)
        wait(lambda: len(remote_segments(store, prefix)) <= 2, "the objects below the start go")
    copy_disks(site, rig.folder / "copy", site.folder)
    del site.ledger.records[place][shared:]
    away = store.folder.rename(rig.folder / "away")
    store.folder.mkdir()
    site.start().fill(place)
    site.stop()
    shutil.rmtree(store.folder)
    away.rename(store.folder)
    site.start().await_log("set aside there")
    site.ledger.starts[place] = first_local if has_expired else 0
    end_hold(site)
    assert_goes_on(site, place)
    rig.passed("the acknowledged records stay at their offsets")


def restored_and_expired(rig):
    restored_without_store(rig, has_expired=True)


def restored_from_before_tiering(rig):
    """The bucket has only later offsets than the log, with the same leader epoch, so no record can be compared."""
    site, store = rig.on_directory()
    place = site.create("events", settings=SMALL_SEGMENTS)
    copy_disks(site, site.folder, rig.folder / "copy")
    site.start().configure("events", TIERED)
    site.fill(place)
    site.trim(place, site.await_remote(place) - 20)
    wait(lambda: len(remote_segments(store, site.prefix(place))) <= 2, "the objects below the start go")
    copy_disks(site, rig.folder / "copy", site.folder)
    del site.ledger.records[place][:]
    site.start().fill(place, 2)
    site.configure("events", TIERED)
    outcome = site.await_log("set aside there|never uploaded are lost")
    assert site.offset(place, EARLIEST) == 0, outcome
    end_hold(site)
    assert_goes_on(site, place)
    rig.passed("the records that were acknowledged after the restore stay")


def cloned(rig):
    site, store, place = filled(rig)
    prefix, twin = site.prefix(place), rig.new_site(store.properties())
    copy_disks(site, site.folder, twin.folder)
    twin.ledger = copy.deepcopy(site.ledger)
    return site, twin, place, lambda: remote_segments(store, prefix)


def assert_kept(rig, objects):
    before = objects()
    rig.checks.check("the objects stay", before and not holds_within(lambda: objects() != before, QUIET_SECONDS))


def clone(rig):
    site, twin, place, objects = cloned(rig)
    site.start().fill(place)
    site.await_remote(place)
    twin.start().await_log("this cluster is a copy")
    twin.fill(place)
    twin.assert_whole(place)
    twin.delete("events")
    end_hold(twin)
    assert_kept(rig, objects)
    assert_goes_on(site, place)
    twin.stop()
    site.delete("events")
    wait(lambda: not objects(), "the original deletes again when the clone is gone")


def clone_with_damaged_defaults(rig):
    """The original deletes objects again when the marks of the clone stop."""
    def marks():
        return {key for key in store.objects() if key.endswith(".copy")}

    site, store, _ = filled(rig)
    twin = rig.new_site(store.properties())
    copy_disks(site, site.folder, twin.folder)
    site.start()
    twin.start().await_log("this cluster is a copy")
    twin.cluster.shell("set", "/config/brokers/<default>", "damaged")
    for _ in range(2):  # the first mark may have been under way
        before = marks()
        wait(lambda before=before: marks() - before, "the clone writes another mark")
    rig.passed("a clone that cannot read its hold stays a copy")


def clone_starts_first(rig):
    site, twin, place, objects = cloned(rig)
    end_hold(twin.start())
    twin.fill(place)
    twin.await_remote(place)
    site.start().await_log("this cluster is a copy")
    site.fill(place)
    twin.delete("events")
    assert_kept(rig, objects)
    twin.stop()
    end_hold(site)
    assert_goes_on(site, place)


def clone_of_stopped_original(rig):
    site, twin, place, objects = cloned(rig)
    twin.start().delete("events")
    assert_kept(rig, objects)
    twin.stop()
    site.start().assert_whole(place)


def clone_in_the_same_place(rig):
    """Nothing tells such a clone from a restart, so it deletes objects. Its order must not reach the original's disk too."""
    site, store, place = filled(rig, settings=KEPT)
    copy_disks(site, site.folder, rig.folder / "original")
    site.start().trim(place, start := remote_segments(store, site.prefix(place))[-2][0])
    wait(lambda: len(remote_segments(store, site.prefix(place))) == 2, "the objects below the start go")
    copy_disks(site, rig.folder / "original", site.folder)
    for run in "returns", "restarts":
        site.restart()
        site.fill(place, 2)
        await_uploads(site, place)
        rig.checks.equal(f"the original keeps its records when it {run}", site.offset(place, EARLIEST), 0)
    site.assert_whole(place)
    end_hold(site)
    wait(lambda: site.offset(place, EARLIEST) == start, "the deletion counts when the hold ends")


def lost_files(rig, is_interrupted=False):
    for patterns in (["millrace-tiered"], ["millrace-*"], ["millrace-tiered", "leader-epoch-*"], ["millrace-*", "leader-epoch-*"]):
        site, _, place = filled(rig)
        site.stop()
        for file in [file for pattern in patterns for file in (site.brokers[0].data / place).glob(pattern)]:
            file.unlink()
        for has_bucket in ("false", "true") if is_interrupted else ("true",):
            site.restart(f"remote.log.storage.system.enable={has_bucket}")
        rig.checks.equal(f"the start of the log without {patterns}", site.offset(place, EARLIEST), 0)
        assert_goes_on(site, place)
        site.kill()


def lost_files_and_restart(rig):
    """The first run after the loss ends without a look at the bucket."""
    lost_files(rig, is_interrupted=True)


def removed_segments(rig):
    site, _, place = filled(rig, settings=KEPT)
    site.stop()
    for segment in list(local_segments(site.brokers[0], place).values())[:3]:
        for file in list(segment.parent.glob(f"{segment.stem}.*")):
            file.unlink()
    site.start().assert_whole(place)
    site.configure("events", TIERED)
    assert_goes_on(site, place)
    rig.passed("the bucket keeps the segments that were removed by hand")


def new_disk_without_settings(rig):
    site, _, place = filled(rig)
    uploaded = site.await_remote(place)
    site.stop()
    shutil.rmtree(site.brokers[0].data)
    site.restart("remote.log.storage.system.enable=false")
    site.await_log(f"{place} is not served")
    site.restart("remote.log.storage.system.enable=true")
    rig.checks.equal("the log goes on behind the bucket", site.offset(place), uploaded)


def only_behind(rig):
    site, _, place = filled(rig, 2)
    first = site.leader(place)
    second = site.brokers[1 - first.id]
    site.configure("events", {"unclean.leader.election.enable": "true"})
    second.stop()
    site.fill(place)
    uploaded = site.await_remote(place, [first])
    first.stop()
    second.start()
    rig.checks.equal("an unclean election keeps what was uploaded", site.offset(place), uploaded)
    del site.ledger.records[place][uploaded:]
    assert_goes_on(site.start(), place)


def spoiled_objects(rig):
    site, store, place = filled(rig, settings=KEPT)
    files = [store.folder / key for _, key in remote_segments(store, site.prefix(place))]
    intact = list(map(pathlib.Path.read_bytes, files))
    files[1].unlink()
    files[2].write_bytes(intact[2][:1000])
    files[3].write_bytes(intact[4])
    flip(files[5], 200)
    flip(files[6], len(intact[6]) - 20)
    site.configure("events", TIERED)
    site.await_remote(place)
    rig.checks.check("all objects are repaired before the segments go", [file.exists() and file.read_bytes() for file in files] == intact)
    site.assert_whole(place)


def large_object(rig):
    site, store = rig.on_directory()
    place = site.create("events", settings={**KEPT, "segment.bytes": "18000000"})
    for _ in range(26):
        site.write(place, "v" * 700_000)
    await_uploads(site, place)
    file = store.folder / remote_segments(store, site.prefix(place))[0][1]
    intact = file.read_bytes()
    flip(file, 5_000_000)
    site.configure("events", {"local.retention.bytes": "1"})
    site.await_remote(place)
    rig.checks.check("an object of several parts is repaired", file.read_bytes() == intact)


def found_by_listing(rig):
    site, store, place = filled(rig, settings=KEPT)
    file = store.folder / remote_segments(store, site.prefix(place))[2][1]
    file.unlink()
    site.restart()
    wait(file.exists, "the object is uploaded again")
    site.configure("events", TIERED)
    assert_goes_on(site, place)
    rig.passed("local retention goes on")


def only_on_follower(rig):
    """The segments of the follower end at other offsets than the objects, and it has fallen behind the leader's disk."""
    site, store = rig.on_directory(2, ANY_ISR)
    place = site.create("events", settings={"remote.storage.enable": "true"})
    site.await_log("millrace.tier.version=1")
    first = site.leader(place)
    second = site.brokers[1 - first.id]
    for broker, size in (first, 6000), (second, 4096):
        site.cluster.tool("kafka-configs.sh", "--alter", "--broker", str(broker.id), "--add-config",
                          f"log.segment.bytes={size}").check_returncode()
    site.fill(place)
    site.assert_whole(place, second)
    second.stop()
    site.configure("events", TIERED)
    site.fill(place)
    site.await_remote(place, [first])
    (store.folder / remote_segments(store, site.prefix(place))[1][1]).unlink()
    site.start().await_log("an object is uploaded again", second)
    assert_goes_on(site, place)
    rig.passed("the follower supplies the last copy")


def partly_deleted(rig):
    """The start of the log lies within the lost object, so the same object cannot be made."""
    site, store, place = filled(rig, settings=KEPT)
    site.trim(place, start := len(KEYS))
    site.ledger.starts[place] = start
    (store.folder / remote_segments(store, site.prefix(place))[0][1]).unlink()
    site.configure("events", TIERED)
    assert_goes_on(site, place)
    rig.passed("the leader uploads its records under new names")


def bare_mount_point(rig):
    site, store, place = filled(rig, settings=KEPT)
    site.stop()
    shutil.rmtree(store.folder)
    store.folder.mkdir()
    site.start().configure("events", TIERED)
    site.await_log("may not be mounted")
    rig.checks.equal("nothing is written or dropped", (store.objects(), min(local_segments(site.brokers[0], place))), ({}, 0))
    order = store.folder / site.cluster_id() / "0/writers/new"
    order.parent.mkdir(parents=True)
    order.touch()
    assert_goes_on(site, place)


def new_bucket(rig):
    site, _, place = filled(rig, 2)
    site.fill(local := site.create("local", settings=KEPT))
    await_uploads(site, local)
    site.restart(*Directory(rig.folder / "new").properties())
    site.await_log(f"{place}: .*Correct millrace.bucket.url")
    site.trim(place, start := site.offset(place))
    site.ledger.starts[place] = start
    site.configure("local", TIERED)
    for each in place, local:
        assert_goes_on(site, each)
    rig.passed("what the disks have reaches the new bucket")


def mistyped_url(rig):
    site, store, place = filled(rig)
    site.restart(*Directory(rig.folder / "mistyped").properties())
    site.await_log(f"{place}: .*Correct millrace.bucket.url")
    site.fill(later := site.create("later", settings=TIERED))
    outcome = site.await_log(f"{later}.*(may be wrong|deleted from this disk)")
    assert "may be wrong" in outcome, outcome
    site.restart(*store.properties())
    assert_goes_on(site, later)
    rig.passed("no last copy goes to the wrong bucket")


def bucket_goes_back(rig):
    site, store, place = filled(rig)
    site.stop()
    earlier = shutil.copytree(store.folder, rig.folder / "earlier")
    site.start().fill(place)
    site.await_remote(place)
    site.stop()
    shutil.rmtree(store.folder)
    earlier.rename(store.folder)
    site.start().await_log(f"{place}: .*restore the objects")
    found = site.router.until("the first records are read", lambda: site.router.fetch(("leader", place), place, 0, 1))
    rig.checks.check("the records before the gap can be read before they are given up", found["records"])


def lost_marker(rig):
    site, _, place = filled(rig)
    payer = site.producer("payer")
    for _ in range(5):
        payer.send(place, KEYS)
    payer.end(commit=False)
    uploaded = site.await_remote(place)
    site.stop()
    shutil.rmtree(site.brokers[0].data / place)
    del site.ledger.records[place][uploaded:]
    assert_goes_on(site.start(), place)
    site.await_log(f"{place}: a transaction is aborted")
    rig.passed("a transaction without its marker holds nothing back")


def lost_page(rig):
    """A manifest lists 256 segments itself, and older ones through pages."""
    site, store, place = filled(rig)
    site.fill(place, 260)
    site.await_remote(place)
    (page,) = store.objects(site.prefix(place) + "pages/")
    site.stop()
    (store.folder / page).unlink()
    site.start().await_log("the manifest is built again")
    assert_goes_on(site, place)
    rig.passed("the labels of the segments replace a lost page")


PARTS = [restored_disks, restored_epochs, restored_without_store, restored_and_expired, clone, clone_starts_first, lost_files,
         removed_segments, new_disk_without_settings, only_behind, spoiled_objects, large_object, found_by_listing, only_on_follower,
         partly_deleted, bare_mount_point, new_bucket, mistyped_url, bucket_goes_back, lost_marker, restored_from_before_tiering,
         clone_of_stopped_original, lost_files_and_restart, lost_page, clone_in_the_same_place, clone_with_damaged_defaults]

if __name__ == "__main__":
    sys.exit(run_parts("tier_copies", PARTS, sys.argv[1], sys.argv[2:]))
