#!/usr/bin/env python3
"""The problems of docs/operations/tiered-storage.md, each with its message and its remedy. The store is MinIO or a directory.

Usage: tier_faults.py BIN [PART...]
"""
import pathlib
import shutil
import subprocess
import sys

from harness.clients.aged_router import decode_batches
from harness.scenarios.aged_ledger import split
from harness.servers.aged_processes import flip
from harness.servers.object_stores import Minio
from harness.servers.rig import run_parts
from harness.servers.sites import EARLIEST
from harness.servers.tiered_site import (EARLIEST_LOCAL, LATEST_TIERED, SMALL_SEGMENTS, SWITCHED_OFF, TIERED, Directory, local_segments,
                                         remote_segments, wait)
from harness.waiting import holds_within

CORRUPT_MESSAGE, STORAGE_ERROR = 2, 56
IN_FIRST_BATCH = 200  # a position within the records


def start_minio(rig):
    return rig.stack.enter_context(Minio(rig.folder / "store"))


def first_error(site, place):
    """Reads from offset 0, and returns the offset at which it gets an error, and its code."""
    topic, partition = split(place)
    offset = 0

    def fails():
        nonlocal offset
        wanted = [dict(topic=topic, partitions=[dict(partition=partition, fetch_offset=offset, partition_max_bytes=1 << 20)])]
        answer = site.router.call(("leader", place), "Fetch", 11, topics=wanted,
                                  expect={CORRUPT_MESSAGE, STORAGE_ERROR})["topics"][0]["partitions"][0]
        for batch in decode_batches(answer["records"] or b""):
            assert batch.first == offset, f"a reader at offset {offset} of {place} gets offset {batch.first}"
            offset = batch.last + 1
        return answer["error_code"]
    error = wait(fails, f"a reader of {place} gets an error")
    return offset, error


def refusals(rig):
    """First nothing is uploaded yet, and then the broker needs the bucket."""
    store = start_minio(rig)
    site = rig.new_site(store.properties()).start()
    for name, wrong, message in (("key", "millrace.bucket.secret.access.key=not-the-secret", "the secret access key is wrong"),
                                 ("bucket", "millrace.bucket.url=s3://missing", "the bucket does not exist")):
        site.restart(wrong)
        place = site.create(name, settings=TIERED)
        site.fill(place)
        site.await_log(f"{place}: .*{message}")
        rig.checks.equal(f"with a wrong {name}, all records stay on the disk", site.offset(place, EARLIEST_LOCAL), 0)
        site.assert_whole(place)
        site.restart(*store.properties())
        site.await_remote(place)
        site.restart(wrong)
        rig.checks.equal("a reader of remote records gets an error", first_error(site, place), (0, STORAGE_ERROR))
        site.await_log(f"{place}: cannot read the remote part: .*{message}")
        site.restart(*store.properties())
        site.assert_whole(place)
        rig.passed(f"with the right {name}, all records are read")
    log = site.brokers[0].log_text(1 << 30)
    rig.checks.check("no secret is logged", "not-the-secret" not in log and store.secret_access_key not in log)


def outage(rig):
    """The store first hangs, and then refuses connections until the broker's retries have run out."""
    store = start_minio(rig)
    site = rig.new_site(store.properties()).start()
    place, deleted = (site.create(name, settings=TIERED) for name in ("events", "deleted"))
    for each in place, deleted:
        site.fill(each)
    site.await_remote(deleted)
    local, deleted_prefix = site.await_remote(place), site.prefix(deleted)
    for fail in store.pause, store.stop:
        fail()
        site.fill(place)
        tail = site.router.until("the local part is read", lambda: site.router.read(("leader", place), place, local, False))
        rig.checks.equal(f"after the store's {fail.__name__}, producers and readers of the local part go on",
                         [offset for offset, _, _ in tail], list(range(local, site.ledger.end(place))))
    site.delete("deleted")
    site.trim(place, start := local // 2)
    site.ledger.starts[place] = start
    site.await_log(f"{place}: .*cannot connect to 127.0.0.1:{store.port}")
    rig.checks.equal("DeleteRecords works, and nothing leaves the disk", [site.offset(place, each) for each in (EARLIEST, EARLIEST_LOCAL)],
                     [start, local])
    store.start()
    rig.checks.check("the uploads catch up", site.await_remote(place) > local)
    site.await_log(f"{place}: the bucket is in order again")
    wait(lambda: not store.objects(deleted_prefix), "the objects of the deleted topic go")
    wait(lambda: remote_segments(store, site.prefix(place))[1][0] > start, "the objects below the start go")
    site.assert_whole(place)
    rig.passed("the deletions are made up for")


def slow_failures(rig):
    """A deletion and an upload fail in one pass, each after half a minute of retries. The first failure is reported at once."""
    store = start_minio(rig)
    site = rig.new_site(store.properties()).start()
    place = site.create("events", settings=TIERED)
    site.fill(place)
    local = site.await_remote(place)
    store.stop()
    site.trim(place, local // 2)
    site.fill(place)
    site.await_log(f"{place}: .*cannot connect to 127.0.0.1:{store.port}")
    rig.passed("the log names the cause while the pass goes on")


def read_with_kcat(site, topic, count):
    """Gives kcat three more seconds after `count` records. Returns the offsets that it has read, and whether it has reached the end."""
    output = site.folder / f"{topic}.offsets"
    command = ["kcat", "-b", site.addresses, "-C", "-t", topic, "-e", "-q", "-u", "-f", "%o\\n"]
    with output.open("w") as file, subprocess.Popen(command, stdout=file) as kcat:
        try:
            wait(lambda: kcat.poll() is not None or output.read_text().count("\n") >= count, f"kcat reads {count} records")
            holds_within(lambda: kcat.poll() is not None, 3)
        finally:
            kcat.kill()
    return [int(word) for word in output.read_text().split()], kcat.returncode == 0


def bad_objects(rig):
    store = start_minio(rig)
    site = rig.new_site(store.properties()).start()
    for name, spoil, error, message in (
            ("missing", store.delete, STORAGE_ERROR, "the object does not exist"),
            ("short", lambda key: store.write(key, store.read(key)[:1000]), STORAGE_ERROR, "too short"),
            ("altered", lambda key: store.alter(key, IN_FIRST_BATCH), CORRUPT_MESSAGE, "cannot be used"),
            ("renumbered", lambda key: store.alter(key, 7), CORRUPT_MESSAGE, "cannot be used")):  # No batch's checksum covers its offset.
        place = site.create(name, settings=TIERED)
        site.fill(place)
        site.await_remote(place)
        (first, key), (following, _) = remote_segments(store, site.prefix(place))[3:5]
        intact = store.read(key)
        spoil(key)
        site.restart()  # Its log is limited in rate.
        rig.checks.equal(f"{name}: a reader gets an error at the object", first_error(site, place), (first, error))
        line = site.await_log(f"{place}: cannot read the remote part")
        rig.checks.check("the log names the object and the cause", key in line and message in line, line)
        rig.checks.equal("librdkafka reads up to it, and does not reach the end", read_with_kcat(site, name, first),
                         (list(range(first)), False))
        if name == "missing":
            site.trim(place, following)
            site.ledger.starts[place] = following
        else:
            store.write(key, intact)
        site.assert_whole(place)
        rig.passed("the remedy works without a restart")


def lost_manifest(rig):
    site, store = rig.on_directory()
    for name, spoil in ("missing", pathlib.Path.unlink), ("altered", lambda file: flip(file, 50)):
        place = site.create(name, settings=TIERED)
        site.fill(place)
        site.await_remote(place)
        prefix = site.prefix(place)
        site.stop()
        for key in store.objects(prefix + "manifests/"):
            spoil(store.folder / key)
        site.start().await_log(f"{place}: .*the manifest is built again")
        site.fill(place)
        site.await_remote(place)
        site.assert_whole(place)
        rig.passed(f"a manifest that is {name} costs no record")


def lost_only_disk(rig):
    site, _ = rig.on_directory()
    place = site.create("events", settings=TIERED)
    site.fill(place)
    local = site.await_remote(place)
    site.stop()
    shutil.rmtree(site.brokers[0].data)
    del site.ledger.records[place][local:]
    site.start().fill(place)
    site.await_log(f"{place}: records that were never uploaded are lost .* leads with an empty log")
    rig.checks.equal("the only replica goes on behind the bucket", site.ledger.records[place][local]["offset"], local)
    site.await_remote(place)
    site.assert_whole(place)


def damage(site, broker, place):
    """Damages the fourth segment of a stopped broker. Returns its first offset, that of the next one, its file, and its former bytes."""
    site.stop()
    (first, file), (following, _) = list(local_segments(broker, place).items())[3:5]
    intact = file.read_bytes()
    flip(file, IN_FIRST_BATCH)
    return first, following, file, intact


def damage_is_not_uploaded(rig):
    site, store = rig.on_directory()
    place = site.create("events", settings=SMALL_SEGMENTS)
    site.fill(place)
    first, following, file, _ = damage(site, site.brokers[0], place)
    site.start().configure("events", TIERED)
    line = site.await_log(f"cannot upload the segment at offset {first}")
    rig.checks.check("the log names the damaged file", file.name in line and "is damaged" in line, line)
    wait(lambda: site.offset(place, EARLIEST_LOCAL) == first, "the segments before the damage leave the disk")
    rig.checks.equal("the uploads end before it", (site.offset(place, LATEST_TIERED), len(remote_segments(store, site.prefix(place)))),
                     (first - 1, 3))
    site.trim(place, following)
    site.ledger.starts[place] = following
    site.await_remote(place)
    site.assert_whole(place)
    rig.passed("they go on when the damaged records are deleted")


def damage_is_repaired_first(rig):
    site, _ = rig.on_directory(2, ["min.insync.replicas=1"])
    place = site.create("events", settings=SMALL_SEGMENTS)
    site.fill(place)
    leader = site.leader(place)
    flip(list(local_segments(leader, place).values())[3], IN_FIRST_BATCH)
    site.restart()
    wait(site.is_in_sync, "both replicas are in sync")
    site.elect(place, leader)
    site.configure("events", TIERED)
    site.await_log("cannot upload the segment.*is damaged", leader)
    site.await_remote(place)
    site.assert_whole(place, *site.brokers)
    rig.passed("with a second replica, the intact records reach the bucket")


def repair_from_bucket(rig):
    site, _ = rig.on_directory()
    place = site.create("events", settings={**TIERED, "local.retention.bytes": "-2"})
    site.fill(place)
    wait(lambda: site.offset(place, LATEST_TIERED) + 1 == max(local_segments(site.brokers[0], place)), "all is uploaded")
    _, _, file, intact = damage(site, site.brokers[0], place)
    site.start().assert_whole(place)
    site.await_log(f"{file.name} is repaired with records of the bucket")
    rig.checks.check("the only replica has its bytes again", file.read_bytes() == intact)


def separate_directories(rig, has_one_url):
    site = rig.new_site([], 2, ["min.insync.replicas=1"])
    for broker in site.brokers:
        own = Directory(broker.folder / "bucket")
        # A broker runs in its folder, so this is one path with two directories, as when a mount is missing.
        broker.settings += ["millrace.bucket.url=file:///proc/self/cwd/bucket"] if has_one_url else own.properties()
    site.start()
    for broker in site.brokers:  # Otherwise the broker that comes second refuses its empty directory.
        (Directory(broker.folder / "bucket" / site.cluster_id() / "0/writers").folder / "new").touch()
    place = site.create("events", settings=TIERED)
    site.fill(place)
    first = site.leader(place)
    second = site.brokers[1 - first.id]
    site.await_remote(place, [first])
    site.await_log(f"{place}: .*manifests/.*the object does not exist", second)
    rig.checks.equal("the follower cannot read the bucket, and keeps its segments", min(local_segments(second, place)), 0)
    first.stop()
    site.fill(place)
    site.await_log("the log is uploaded again" if has_one_url else "Correct millrace.bucket.url", second)
    site.assert_whole(place)
    rig.passed("as the leader it serves all records")
    site.stop()
    shared = Directory(rig.folder / "shared")
    for broker in site.brokers:
        shutil.copytree(broker.folder / "bucket", shared.folder, dirs_exist_ok=True)
    site.restart(*shared.properties())
    wait(site.is_in_sync, "both replicas are in sync")
    site.await_remote(place)
    site.assert_whole(place, *site.brokers)
    rig.passed("with all objects in one directory, both replicas serve all records")


def different_urls(rig):
    separate_directories(rig, has_one_url=False)


def missing_mount(rig):
    separate_directories(rig, has_one_url=True)


def neighbors(rig):
    """Two clusters have the same prefix and the same topics. One of them deletes in every way."""
    store = start_minio(rig)
    ours, theirs = (rig.new_site(store.properties("shared")).start() for _ in range(2))
    for site in ours, theirs:
        for name in "deleted", "expired", "returned":
            site.fill(place := site.create(name, settings=TIERED))
            site.await_remote(place)
    wait(lambda: sum("/manifests/" in key for key in store.objects()) == 6, "the old manifests are deleted")
    for key in "notes", "shared/notes", f"shared/{ours.cluster_id()}/notes", f"shared/{ours.cluster_id()}x/0/topics/notes":
        store.write(key, b"of somebody else")
    own = f"shared/{ours.cluster_id()}/0/"
    others = {key: size for key, size in store.objects().items() if not key.startswith(own)}
    ours.restart()
    ours.delete("deleted")
    ours.configure("expired", {"retention.ms": "1"})
    wait(lambda: not remote_segments(store, "shared/" + ours.prefix("expired-0")), "retention deletes the objects")
    for name in "expired", "returned":
        ours.configure(name, SWITCHED_OFF)
    wait(lambda: ours.lower().returncode == 0, "the level is lowered")
    rig.checks.equal("exactly the objects of others are left", store.objects(), others)
    for name in "deleted", "expired", "returned":
        theirs.assert_whole(f"{name}-0")


PARTS = [refusals, outage, slow_failures, bad_objects, lost_manifest, lost_only_disk, damage_is_not_uploaded, damage_is_repaired_first,
         repair_from_bucket, different_urls, missing_mount, neighbors]

if __name__ == "__main__":
    sys.exit(run_parts("tier_faults", PARTS, sys.argv[1], sys.argv[2:]))
