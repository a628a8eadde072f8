#!/usr/bin/env python3
"""A restore has a plan, gives what was asked for or refuses, and has a way around each obstacle. The store is a directory.

Usage: restore_plans.py BIN [PART...]
"""
import concurrent.futures
import fcntl
import json
import os
import pty
import re
import shutil
import signal
import subprocess
import sys

from harness.failing_disks import folder_of_images, mount, run
from harness.faults.wall_clock import WallClock
from harness.servers.aged_processes import flip
from harness.servers.backup_site import BACKUP, EPOCH_DISTANCE, EXPECTS_RESTORE, WITH_SECRET, Backups, backed_up, now_millis, restore_target
from harness.servers.backup_window import SHORT_WINDOW
from harness.servers.rig import run_parts
from harness.servers.tiered_site import TIERED, Directory, remote_segments, wait
from harness.waiting import holds_within

GAP_MILLIS = 3_500  # more than a cut may be late


def command(rig, site, *words):
    return [rig.binaries / "millrace", "backup", *map(str, words), "--bootstrap-server", site.addresses]


def expect(rig, site, what, status, texts, *words):
    done = subprocess.run(command(rig, site, *words), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
    printed = done.stdout + done.stderr
    assert done.returncode == status and all(text in printed for text in texts), f"{what}: status {done.returncode}: {printed}"
    rig.passed(what)
    return printed if status else done.stdout


def original(rig, count=1, settings=()):
    store = Directory(rig.folder / "bucket")
    return store, *backed_up(rig, store, count, settings)


def files_with(store, word):
    files = [store.folder / key for key in store.objects()]
    found = [file for file in files if word.encode() in file.read_bytes()]
    assert found, f"no object has {word}"
    return found


def damage(store, word):
    for file in files_with(store, word):
        flip(file, file.read_bytes().index(word.encode()))


def write_cuts(site, backups, place, *values):
    for value in values:
        site.write(place, value)
        backups.await_cut()


def pass_time():
    until = now_millis() + GAP_MILLIS
    wait(lambda: now_millis() > until, "time passes")


def dry_run(rig):
    store, site, backups = original(rig)
    for name in "kept", "scratch":
        site.write(site.create(name), name)
    cut = backups.await_cut()
    site.kill()
    target, backups = restore_target(rig, store)
    (store.folder / "backups/Thumbs.db").write_text("a stray file is no second backup")
    objects = store.objects()
    expect(rig, target, "a mistyped name is not ignored", 1, ["no topic scrach"], "restore", "--exclude=scrach")
    plan = json.loads(expect(rig, target, "a dry run has the cut and the bytes", 0, [f"cut {cut['number']} of", "free space"],
                             "restore", "--dry-run", "--json", "--exclude=scratch"))
    rig.checks.equal("it changes nothing", (store.objects(), target.topics(), backups.describe()["restores"]), (objects, {}, []))
    expect(rig, target, "the real run prints the same plan", 0, [note.partition("free space")[0] for note in plan["notes"]],
           "restore", "--exclude=scratch")
    rig.checks.check("it says that the offsets go", "Groups lose their offsets" in str(plan["notes"]), plan)
    expect(rig, target, "other terms are no repetition of it", 1, ["not empty"], "restore", "--exclude=scratch", "--read-only")
    rig.checks.equal("one topic is left out", (list(target.topics()), target.values("kept-0")), (["kept"], ["kept"]))


def left_out_offsets(rig):
    store, site, backups = original(rig, 2)
    for name in "kept", "excluded", "purged":
        site.write(place := site.create(name), name)
        site.commit("readers", place, 1)
    cut = backups.await_cut()
    site.delete("purged")
    backups.run("purge", topic="purged")
    site.kill()
    target, _ = restore_target(rig, store, 2)
    expect(rig, target, "two topics are left out", 0, ["a purge has erased"], "restore", f"--cut={cut['number']}", "--exclude=excluded")
    for name in "excluded", "purged":
        target.create(name)
    rig.checks.equal("new topics with their names have no offsets", target.committed("readers"), {"kept-0": 1})


def around_damage(rig):
    store, site, backups = original(rig, 2)
    lost = {"first": [0], "middle": [1], "last": [2], "all": [0, 1, 2], "none": []}
    places = {name: site.create(name) for name in lost}
    for offset in range(3):
        for name, place in places.items():
            site.write(place, f"{name}-record-{offset}")
        site.commit("readers", places["none"], offset)
        backups.await_cut()
    site.kill()
    for name, offsets in lost.items():
        for offset in offsets:
            damage(store, f"{name}-record-{offset}")
    target, backups = restore_target(rig, store, 2, BACKUP)
    named = [f"offsets {offsets[0]} to {offsets[-1]} of {places[name]}" for name, offsets in lost.items() if offsets]
    expect(rig, target, "a dry run names the lost offsets", 1, [*named, "--skip-damaged"], "restore", "--dry-run")
    expect(rig, target, "damage in topics that are left out is no obstacle", 0, [], "restore", "--dry-run",
           "--exclude=first,middle", "--exclude=last,all")
    expect(rig, target, "a quick restore ends when it meets damage", 1, ["the backup is damaged"], "restore", "--quick")
    rig.checks.equal("it leaves no topic and no pin", (target.topics(), [key for key in store.objects() if "/pins/" in key]), ({}, []))
    expect(rig, target, "the same cluster restores the rest", 0, named, "restore", "--skip-damaged")
    target.restart()
    for name, place in places.items():
        target.write(place, f"{name}-record-3")
        wanted = [f"{offset} {name}-record-{offset}" for offset in range(4) if offset not in lost[name]]
        rig.checks.equal(f"{name} has the other records at their offsets",
                         target.cluster.kcat("-C", "-e", "-t", name, "-f", "%o %s\n").stdout.splitlines(), wanted)
    rig.checks.equal("the group has its offset", target.committed("readers"), {places["none"]: 2})
    backups.await_cut()
    expect(rig, target, "logs with lost offsets are backed up", 0, [], "verify")


def around_lost_segment(rig):
    store, site, backups = original(rig)
    site.fill(place := site.create("events", settings=TIERED))
    site.await_remote(place)
    write_cuts(site, backups, place, "last")
    records, segments = site.records(place), remote_segments(store, site.prefix(place))
    site.kill()
    (store.folder / segments[1][1]).unlink()
    first, end = segments[1][0], segments[2][0]
    target, _ = restore_target(rig, store)
    expect(rig, target, "a lost segment is named", 0, [f"offsets {first} to {end - 1} of {place}"], "restore", "--skip-damaged")
    expect(rig, target, "the restore is confirmed", 0, [], "confirm")
    target.await_remote(place)
    rig.checks.equal("the others are back, and tiered again", target.records(place), [one for one in records if not first <= one[0] < end])


def partial_cuts(rig):
    store, site, backups = original(rig, 2, ["min.insync.replicas=1", "default.replication.factor=1"])
    site.create("events", 2)
    online, offline = sorted(site.places("events"), key=lambda place: site.leader(place).id != site.cluster.controller())
    write_cuts(site, backups, online, "early")
    site.leader(offline).stop()
    backups.wait(lambda found: found["missed_count"], "a cut misses the partition")
    site.write(online, "late")
    found = backups.wait(lambda found: not found["last_cut"]["is_whole"] and found, "a partial cut has the record")
    choices = ["--allow-partial", f"--cut {found['last_whole_cut']['number']}"]
    expect(rig, site, "a topic does not go back unasked", 1, choices, "restore", "--topic=events", "--as=again")
    target, _ = restore_target(rig, store)
    order = "restore", f"--time={found['last_cut']['time_ms']}"
    expect(rig, target, "nor does a cluster", 1, choices, *order)
    for action in "verify", "restore":
        expect(rig, target, f"nor does {action} without a time", 1, choices, action)
    expect(rig, target, "the partial cut is taken on request", 0, [f"{offline} ends at offset 0"], *order, "--allow-partial")
    rig.checks.equal("it has both records", target.values(online), ["early", "late"])


def times(rig):
    store, site, backups = original(rig)
    write_cuts(site, backups, place := site.create("events"), "early")
    pass_time()
    idle = now_millis()
    write_cuts(site, backups, place, "second")
    site.restart("millrace.backup.enable=false")
    site.write(place, "unseen")
    pass_time()
    gap = now_millis()
    site.restart("millrace.backup.enable=true")
    backups.await_cut()
    order = "restore", "--topic=events", "--as=again"
    expect(rig, site, "a time without a backup is refused", 1, ["has a gap", "--cut"], *order, f"--time={gap}")
    gaps = json.loads(expect(rig, site, "the backup works again", 0, [], "status", "--wait", "--json"))["gaps"]
    rig.checks.equal("the status names that gap", [any(first < when < end for first, end in gaps) for when in (idle, gap)], [False, True])
    expect(rig, site, "a time without changes is not", 0, [], *order, f"--time={idle}")
    rig.checks.equal("it has the records of that time", site.values("again-0"), ["early"])
    until = json.loads(expect(rig, site, "the status names a time", 0, [], "status", "--wait", "--json"))["whole_at_ms"]
    expect(rig, site, "verify accepts it", 0, [], "verify", f"--time={until}")
    site.kill()
    expect(rig, restore_target(rig, store)[0], "and so does another cluster", 0, [], "restore", f"--time={until}")


def clock_behind(rig):
    site = rig.new_site(Directory(rig.folder / "bucket").properties(), 1, BACKUP)
    clock, backups = WallClock(rig.folder, *site.brokers), Backups(site.start().router)
    write_cuts(site, backups, place := site.create("events"), "good")
    when = now_millis()
    clock.put_off(-3600)
    site.write(place, "garbage")
    backups.wait(lambda found: found["last_cut"]["time_ms"] < when - 60_000, "a cut has the wrong time")
    clock.put_off(0)
    backups.await_cut()
    expect(rig, site, "a time before the jump is restored", 0, [], "restore", "--topic=events", "--as=again", f"--time={when}")
    rig.checks.equal("it has no later record", site.values("again-0"), ["good"])


def time_of_a_wrong_clock(rig):
    """The first cut after each jump has nothing new."""
    site = rig.new_site(Directory(rig.folder / "bucket").properties(), 1, BACKUP)
    clock, backups = WallClock(rig.folder, *site.brokers), Backups(site.start().router)
    write_cuts(site, backups, place := site.create("events"), "early")
    for seconds in -3600, 3600:
        clock.put_off(seconds)
        backups.wait(lambda found: abs(found["last_cut"]["time_ms"] - now_millis()) > 1_800_000, "a cut has the wrong time")
        site.write(place, "meanwhile")
        pass_time()
        when = now_millis()
        clock.put_off(0)
        backups.wait(lambda found, when=when: 0 < found["last_cut"]["time_ms"] - when < 1_800_000, "a cut has the right time")
        expect(rig, site, f"a time at which the clock was off by {seconds} s is refused", 1, ["--cut"],
               "restore", "--topic=events", "--as=again", f"--time={when}")


def gap_without_records(rig):
    store, site, backups = original(rig)
    site.commit("readers", place := site.create("events"), 0)
    write_cuts(site, backups, place, "record")
    target, _ = restore_target(rig, store)
    for what, change, cluster, words in [
            ("a setting", lambda: site.configure("events", {"retention.ms": "-1"}), target, []),
            ("an offset", lambda: site.commit("readers", place, 1), site, ["--topic=events", "--as=again", "--with-offsets"])]:
        site.restart("millrace.backup.enable=false")
        change()
        pass_time()
        gap = now_millis()
        site.restart("millrace.backup.enable=true")
        backups.await_cut()
        expect(rig, cluster, f"a gap in which {what} has changed is refused", 1, ["has a gap"], "restore", f"--time={gap}", *words)


def delete_in_gap(site, backups, place):
    site.restart("millrace.backup.enable=false")
    site.write(place, "unseen")
    site.delete("events")
    pass_time()
    site.restart("millrace.backup.enable=true")
    backups.await_cut()


def deleted_in_gap(rig):
    store, site, backups = original(rig)
    write_cuts(site, backups, place := site.create("events"), "early")
    delete_in_gap(site, backups, place)
    order = "restore", "--topic=events", "--as=again"
    text = expect(rig, site, "a topic whose end no cut has seen is refused", 1, ["deleted in a gap"], *order)
    last = re.search(r"--cut (\d+)", text)[1]
    site.restart()
    site.write(site.create("later"), "record")
    backups.await_cut()
    following = min((key for key in store.objects() if "/cuts/" in key and key.rpartition("/")[2][:12] > last.zfill(12)),
                    key=lambda key: key.rpartition("/")[2])
    (store.folder / following).write_bytes(b"damaged")
    expect(rig, site, "also if the cut behind the gap is damaged", 1, ["deleted in a gap"], *order)
    expect(rig, site, "its last cut is taken on request", 0, [], *order, "--cut", last)
    rig.checks.equal("it has the records before the gap", site.values("again-0"), ["early"])


def time_of_missed_partition(rig):
    _, site, backups = original(rig)
    write_cuts(site, backups, place := site.create("events"), "kept")
    site.stop()
    shutil.copytree(folder := site.brokers[0].data / place, rig.folder / "copy")
    write_cuts(site.start(), backups, place, "undone", "undone")
    site.stop()
    shutil.rmtree(folder)
    shutil.copytree(rig.folder / "copy", folder)
    site.start()
    backups.wait(lambda found: found["missed_count"], "a cut misses the partition")
    site.write(place, "other")
    site.write(site.create("later"), "record")
    began = now_millis()
    site.write("later-0", "record")
    when = backups.wait(lambda found: found["last_cut"]["time_ms"] > began and found["last_cut"]["time_ms"], "a partial cut follows")
    expect(rig, site, "a time at which the partition had other records is refused", 1, ["--allow-partial"],
           "restore", "--topic=events", "--as=again", f"--time={when}")
    delete_in_gap(site, backups, place)
    expect(rig, site, "and so is its end in a gap behind those cuts", 1, ["deleted in a gap"], "restore", "--topic=events", "--as=again")


def only_backup_is_foreign(rig):
    store, site, backups = original(rig)
    write_cuts(site, backups, site.create("events"), "record")
    other = rig.new_site(store.properties(), 1, WITH_SECRET).start()
    for words in ["verify"], ["restore", "--topic=events", "--as=events"]:
        expect(rig, other, f"{words[0]} says whose backup it takes", 0, [f"another cluster, {site.cluster_id()}"], *words)


def vanished_cuts(rig):
    store, site, backups = original(rig)
    place, cuts = site.create("events"), []
    for value in "abcd":
        site.write(place, value)
        cuts.append(backups.await_cut())
    expect(rig, site, "the status leaves the name of the last cut in the bucket", 0, [], "status", "--wait")
    site.kill()
    target, _ = restore_target(rig, store)
    for cut, words, text in (cuts[3], [], "is missing"), (cuts[1], [f"--time={cuts[1]['time_ms']}"], "has a gap"):
        (key,) = [key for key in store.objects() if "/cuts/" in key and f"/{cut['number']:012}-" in key]
        (store.folder / key).unlink()
        expect(rig, target, f"no earlier cut is taken for cut {cut['number']}", 1, [text, "--cut"], "restore", *words)
    expect(rig, target, "unless it is named", 0, [], "restore", f"--cut={cuts[0]['number']}")
    rig.checks.equal("it has its records", target.values(place), ["a"])


def wrong_topic_deleted(rig):
    _, site, backups = original(rig, 2)
    site.write(place := site.create("orders"), "tea", "milk", "bread")
    site.commit("billing", place, 2)
    site.delete("orders")
    site.create("orders")
    backups.await_cut()
    text = expect(rig, site, "a name with two topics is refused", 1, ["2 topics"], "restore", "--topic=orders", "--as=again")
    existing = re.search(r"--topic (\S+) for the one that exists", text)[1]
    expect(rig, site, "the plan says that a topic is empty", 0, ["no records"], "restore", f"--topic={existing}", "--as=again", "--dry-run")
    order = "restore", "--topic=" + re.search(r"--topic (\S+) for the one that was deleted", text)[1], "--as=orders", "--with-offsets"
    site.delete("orders")
    site.create("other")
    member = rig.stack.enter_context(subprocess.Popen(["kcat", "-q", "-b", site.addresses, "-G", "billing", "other"]))
    rig.stack.callback(member.kill)
    wait(lambda: site.router.call(("group", "billing"), "DescribeGroups", 0, groups=["billing"])["groups"][0]["members"], "a member joins")
    expect(rig, site, "the deleted one is ordered by its id", 0, [], *order, "--no-wait")
    backups.wait(lambda found: "group billing" in found["restores"][-1]["problem"], "the restore waits for the group to be empty")
    expect(rig, site, "it is cancelled", 0, ["it was cancelled"], "cancel", "--as=orders")
    wait(lambda: "orders" not in site.topics(), "its topic is gone")
    member.terminate()
    expect(rig, site, "without members it ends", 0, ["offsets of 1 group"], *order)
    rig.checks.equal("records and offsets are back", (site.values(place), site.committed("billing")),
                     (["tea", "milk", "bread"], {place: 2}))
    expect(rig, site, "a restore that has ended is not cancelled", 1, ["no topic is being restored"], "cancel", "--as=orders")


def cancelled_cluster(rig):
    """An object that cannot be read makes the restore wait, since that says nothing about its content."""
    store, site, backups = original(rig)
    write_cuts(site, backups, site.create("events"), "unreadable")
    site.kill()
    for file in files_with(store, "unreadable"):
        file.unlink()
        file.symlink_to(file)
    target, backups = restore_target(rig, store)
    backups.run("restore")
    backups.wait(lambda found: found["restores"][-1]["problem"], "the restore waits")
    expect(rig, target, "it is cancelled", 0, ["it was cancelled"], "cancel")
    rig.checks.check("the cluster waits for the next one", backups.describe()["is_closed"])
    expect(rig, target, "which may differ", 0, [], "restore", "--exclude=events")


def without_secret(rig):
    store, site, backups = original(rig)
    site.commit("readers", place := site.create("events"), 0)
    write_cuts(site, backups, place, "record")
    target, _ = restore_target(rig, store, settings=["millrace.backup.secret=another-secret-than-that"])
    expect(rig, target, "a wrong secret is refused", 1, ["--without-secret"], "restore")
    expect(rig, target, "the report says what is lacking", 0, ["Users, ACLs"], "restore", "--without-secret")
    rig.checks.equal("records and offsets are back", (target.values(place), target.committed("readers")), (["record"], {place: 0}))


def defaults(rig):
    store, site, backups = original(rig, settings=["log.retention.ms=-1", "log.initial.task.delay.ms=600000",
                                                   "log.cleaner.min.compaction.lag.ms=5000"])
    site.write(site.create("brief", settings={"retention.ms": "1"}), "one", "two")
    write_cuts(site, backups, site.create("lasting"), "record")
    target, backups = restore_target(rig, store, settings=["log.retention.ms=1"])
    expect(rig, target, "the plan names a default that differs", 0, ["had log.retention.ms=-1, and these have 1."], "restore")
    rig.checks.equal("the topics keep their retention", [target.settings(name)["retention.ms"] for name in ("brief", "lasting")],
                     ["1", "-1"])
    rig.checks.equal("and the lag of compaction", target.settings("lasting").get("min.compaction.lag.ms"), "5000")
    forecast = "brief: retention.ms=1 would delete up to 2 records.\n"
    rig.checks.equal("confirm shows what it deletes", expect(rig, target, "in a dry run", 0, [], "confirm", "--dry-run"), forecast)
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"n\n")
    asked = subprocess.run(command(rig, target, "confirm"), stdin=terminal, stdout=terminal, stderr=terminal, timeout=60, check=False)
    rig.checks.equal("on a terminal it asks", (asked.returncode, backups.describe()["restores"][-1]["state"]), (1, "unconfirmed"))
    expect(rig, target, "in a script it does not", 0, [forecast], "confirm")


def drills(rig):
    store, site, backups = original(rig, settings=["millrace.backup.name=production"])
    write_cuts(site, backups, place := site.create("events"), "record")
    source, epochs = site.cluster_id(), []
    for confirms in False, True, False:
        target, of_target = restore_target(rig, store, settings=BACKUP)
        of_target.restore(source=source)
        if confirms:
            of_target.confirm()
        of_target.await_cut()
        epochs.append(target.leader_epoch(place))
        target.kill()
    rig.checks.check("only a confirmed restore costs the next one a full step of epochs",
                     0 < epochs[1] - epochs[0] < EPOCH_DISTANCE / 10 < epochs[2] - epochs[1], epochs)
    text = expect(rig, site, "list has the name", 0, ["production"], "list")
    rig.checks.equal("and tells drills from restores", (text.count(f"restored from cluster {source}"), text.count("drill")), (3, 2))


def other_buckets(rig):
    root = rig.stack.enter_context(folder_of_images())
    store, site, backups = original(rig)
    site.fill(place := site.create("events", settings=TIERED))
    site.await_remote(place)
    write_cuts(site, backups, place, "last")
    records = site.records(place)
    site.kill()
    objects, own = store.objects(), Directory(rig.folder / "own")
    locked = Directory(mount(rig.stack, root / "locked", "mount", "--bind", "-o", "ro", store.folder))
    drill, _ = restore_target(rig, locked)
    expect(rig, drill, "a bucket that denies writes is only read", 0, ["only read", "copied to the disks"], "restore")
    target, backups = restore_target(rig, own, settings=[*BACKUP, f"millrace.restore.bucket.url=file://{store.folder}"])
    expect(rig, target, "a source has its own settings", 0, ["events"], "list")
    expect(rig, target, "it is only read on request", 0, ["only read"], "restore", "--read-only")
    backups.confirm()
    backups.await_cut()
    target.await_remote(place)
    rig.checks.equal("the source is unchanged", store.objects(), objects)
    for key in objects:
        (store.folder / key).unlink()
    rig.checks.equal("neither cluster needs it any more", [drill.records(place), target.records(place)], [records] * 2)


def tiered_records_need_room(rig):
    volume = mount(rig.stack, rig.stack.enter_context(folder_of_images()) / "disk", "mount", "-t", "tmpfs", "-o", "size=20m", "tmpfs")
    store, site, backups = original(rig)
    place = site.create("events", settings={**TIERED, "segment.bytes": "1048576", "file.delete.delay.ms": "0"})
    site.cluster.kcat("-P", "-t", "events", "-Xacks=all", lines=("r" * 999 + "\n") * 30_000).check_returncode()
    site.await_remote(place)
    write_cuts(site, backups, place, "last")
    target = rig.new_site(store.properties(), 1, EXPECTS_RESTORE)
    target.brokers[0].data = volume / "logs"
    expect(rig, target.start(), "segments that stay in the bucket need no room", 0, ["stay in the bucket"], "restore", "--dry-run")
    expect(rig, target, "copies that do not fit are refused", 1, ["bytes of disk space"], "restore", "--read-only")
    target.restart("remote.log.storage.system.enable=false")
    expect(rig, target, "also without tiering", 1, ["bytes of disk space", "lack remote.log.storage.system.enable"], "restore")
    target.restart("remote.log.storage.system.enable=true", "millrace.restore.expected=false", "millrace.retention.hold=true")
    order = "restore", "--topic=events", "--timeout=60"
    expect(rig, target, "and where a hold keeps segments on the disk", 1, ["bytes of disk space"], *order, "--as=again")
    rig.checks.equal("no topic was created", target.topics(), {})
    target.restart("millrace.retention.hold=false")
    expect(rig, target, "a topic that is tiered while it is copied fits", 0, [], *order, "--as=again")
    for millis, status in ("1", 0), ("86400000", 1):
        site.configure("events", {"local.retention.bytes": None, "local.retention.ms": millis})
        backups.await_cut()
        expect(rig, target, f"the plan counts what local.retention.ms={millis} keeps", status, ["needs"], *order, "--as=copy", "--dry-run")
    run("mount", "-o", "remount,size=100m", volume)
    expect(rig, target, "and a larger volume takes a whole copy", 0, [], *order, "--as=copy")


def room_never_comes(rig):
    """The plan counts on tiering, but an open transaction keeps all segments on the disk."""
    volume = mount(rig.stack, rig.stack.enter_context(folder_of_images()) / "disk", "mount", "-t", "tmpfs", "-o", "size=20m", "tmpfs")
    store, site, backups = original(rig)
    place = site.create("events", settings={**TIERED, "segment.bytes": "1048576", "file.delete.delay.ms": "0"})
    site.producer("payer").send(place, ["open"])
    site.cluster.kcat("-P", "-t", "events", "-Xacks=all", lines=("r" * 999 + "\n") * 30_000).check_returncode()
    backups.await_cut()
    site.kill()
    target = rig.new_site(store.properties(), 1, [*EXPECTS_RESTORE, "millrace.restore.expected=false"])
    target.brokers[0].data = volume / "logs"
    expect(rig, target.start(), "the restore ends", 1, ["room in vain"], "restore", "--topic=events", "--as=again", "--timeout=100")
    wait(lambda: not target.topics(), "its topic is deleted")


def room_goes_after_the_plan(rig):
    """A leader and its follower share a volume, so the plan counts its room twice."""
    def problem():
        return backups.describe()["restores"][-1]["problem"]

    volume = mount(rig.stack, rig.stack.enter_context(folder_of_images()) / "disk", "mount", "-t", "tmpfs", "-o", "size=60m", "tmpfs")
    store, site, backups = original(rig, 2)
    place = site.create("events")
    site.cluster.kcat("-P", "-t", "events", "-Xacks=all", lines=("r" * 999 + "\n") * 33_000).check_returncode()
    backups.await_cut()
    site.kill()
    target = rig.new_site(store.properties(), 2, [*EXPECTS_RESTORE, "min.insync.replicas=2"])
    for broker in target.brokers:
        broker.data = volume / str(broker.id)
    backups = Backups(target.start().router)
    restore_id = backups.run("restore")["restore_id"]
    texts = ["backup cancel", *(f"a disk of broker {broker.id} has reached its reserve" for broker in target.brokers)]
    rig.checks.check("the restore says whose disks it waits for, and what to do",
                     holds_within(lambda: all(text in problem() for text in texts), 30), problem())
    run("mount", "-o", "remount,size=200m", volume)
    backups.await_service(restore_id)
    rig.checks.equal("it goes on when there is room", target.offset(place), 33_000)


def window_moves_on(rig):
    """A lease on the metadata holds the target up between the choice of the cut and its pin."""
    store, site, backups = original(rig, settings=SHORT_WINDOW)
    write_cuts(site, backups, place := site.create("events"), "kept")
    site.stop()
    seen, copied_at = Directory(shutil.copytree(store.folder, rig.folder / "seen")), now_millis()
    source = site.start().cluster_id()
    wait(lambda: backups.listing(source)["oldest"]["time_ms"] > copied_at, "the copied cuts leave the window")
    site.stop()
    target, of_target = restore_target(rig, seen)
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        with (seen.folder / max(key for key in seen.objects() if "/metadata/" in key)).open() as metadata:
            fcntl.fcntl(metadata, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            restore = threads.submit(of_target.restore)
            wait(lambda: fcntl.fcntl(metadata, fcntl.F_GETLEASE) != fcntl.F_WRLCK, "the target has chosen its cut")
            shutil.rmtree(seen.folder / source)
            shutil.copytree(store.folder / source, seen.folder / source)
        restore.result()
    rig.checks.equal("the latest state is restored from a later cut", target.values(place), ["kept"])


PARTS = [dry_run, around_damage, around_lost_segment, partial_cuts, times, clock_behind, time_of_a_wrong_clock, gap_without_records,
         vanished_cuts, wrong_topic_deleted, cancelled_cluster, without_secret, defaults, drills, other_buckets, tiered_records_need_room,
         left_out_offsets, room_never_comes, room_goes_after_the_plan, window_moves_on, deleted_in_gap, time_of_missed_partition,
         only_backup_is_foreign]

if __name__ == "__main__":
    sys.exit(run_parts("restore_plans", PARTS, sys.argv[1], sys.argv[2:]))
