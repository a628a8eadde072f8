#!/usr/bin/env python3
"""What can go wrong with a backup or a restore, and what the bucket must and must not hold. The store is MinIO or a directory.

Usage: backup_faults.py BIN [PART...]
"""
import base64
import copy
import pathlib
import re
import shutil
import struct
import sys
import time

from harness.clients.aged_clients import ITERATIONS, SCRAM_SHA_512, salted
from harness.clients.aged_router import CONTROLLER, PATIENCE_SECONDS
from harness.clients.kafka_asker import crc32c
from harness.kafka_tls import add_listeners
from harness.sasl_cluster import client_file, jaas
from harness.servers.aged_processes import flip
from harness.servers.backup_site import BACKUP, SECRET, SERVING, Backups, backed_up, restore_target
from harness.servers.backup_window import QUIET_SECONDS, SHORT_WINDOW, WINDOW_SECONDS, alter_defaults, holding, write
from harness.servers.link_sites import Link
from harness.servers.object_stores import Minio
from harness.servers.rig import run_parts
from harness.servers.sites import EARLIEST, TOPIC
from harness.servers.tiered_site import SMALL_SEGMENTS, TIERED, Directory, end_hold, local_segments, remote_segments, wait
from harness.waiting import eventually, holds_within

OUTAGE_MEGABYTES, GROWTH_MEBIBYTES_MAX = 200, 48


def write_megabytes(site, topic, count):
    for _ in range(count // 10):
        site.cluster.kcat("-P", "-t", topic, "-Xacks=all", lines=("r" * 999 + "\n") * 10_000).check_returncode()


def assert_restored(target, ledger, *places):
    target.ledger = copy.deepcopy(ledger)
    for place in places:
        target.assert_whole(place)


def named_cut(text):
    """The number of the newest whole cut, or -1 if the text names none."""
    return int(found[1]) if (found := re.search(r"The newest cut that is whole is cut (\d+)", text)) else -1


def shorten_file(file):
    file.write_bytes(file.read_bytes()[:file.stat().st_size // 2])


SPOILERS = {"missing": pathlib.Path.unlink, "short": shorten_file, "altered": lambda file: flip(file, file.stat().st_size // 2)}


def bad_objects(rig):
    """Each kind of object is spoiled in each way. Only the last cuts need those that are chosen."""
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store)
    place, source = site.create("events"), site.cluster_id()
    write(site, place, "early", 4)
    early, ledger, before = backups.await_cut(), copy.deepcopy(site.ledger), store.objects()
    alter_defaults(site, "--add-config", "message.max.bytes=2000000")
    backups.await_cut()
    write(site, place, "late")
    last = backups.await_cut()
    site.kill()
    victims = {"records": holding(store, "latelate"), "metadata": [key for key in store.objects() if "/metadata/" in key and
                                                                   key not in before]}
    target, backups = restore_target(rig, store)
    rig.checks.equal("an intact backup has no faults", backups.run("verify")["faults"], [])
    for kind, keys in victims.items():
        assert keys, f"no object has the {kind} of the last cuts"
        intact = {key: (store.folder / key).read_bytes() for key in keys}
        for how, spoil in SPOILERS.items():
            for key in keys:
                spoil(store.folder / key)
            found = backups.run("verify", source=source)
            for what, text in ("verify", ". ".join(found["faults"] + found["notes"])), ("a restore", backups.refusal("restore")):
                whole = named_cut(text)
                rig.checks.check(f"{how} {kind}: {what} names the object and a whole cut: {text}",
                                 any(key in text for key in keys) and early["number"] <= whole < last["number"])
            rig.checks.equal("that cut is whole, and the next is not",
                             [bool(backups.run("verify", cut=whole + step)["faults"]) for step in (0, 1)], [False, True])
            rig.checks.equal("the target is unchanged", (target.topics(), backups.describe()["is_closed"]), ({}, True))
            for key, data in intact.items():
                (store.folder / key).write_bytes(data)
    for file in (store.folder / key for key in victims["records"]):
        file.write_bytes(file.read_bytes()[:-1])
    rig.checks.check("verify also finds a pack that has lost only the end of its index", backups.run("verify")["faults"])
    for key in victims["records"]:
        (store.folder / key).unlink()
    backups.restore(cut=early["number"])
    assert_restored(target, ledger, place)
    rig.passed("an earlier cut is restored beside the damage")


def bad_cuts_and_segments(rig):
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store)
    place = site.create("events", settings=TIERED)
    write(site, place, "tiered", 10)
    site.await_remote(place)
    write(site, place, "last")
    backups.await_cut()
    segment = remote_segments(store, site.prefix(place))[1][1]
    site.kill()
    target, backups = restore_target(rig, store)
    cut_key = max(key for key in store.objects() if "/cuts/" in key)
    for key, how in (*((segment, how) for how in SPOILERS), (cut_key, "short"), (cut_key, "altered")):
        file = store.folder / key
        intact = file.read_bytes()
        SPOILERS[how](file)
        found = backups.answer("verify")
        rig.checks.check(f"{how}: verify names the object: {found['faults']} {found['notes']}", file.name in " ".join(found["faults"]),
                         found)
        text = backups.refusal("restore")
        rig.checks.check(f"and so does a restore: {text}", file.name in text and not target.topics())
        file.write_bytes(intact)
    backups.restore()
    assert_restored(target, site.ledger, place)
    rig.passed("with the objects back, the restore works")


def refusals(rig):
    def check(what, backups, words, **request):
        text = backups.refusal("restore", **request)
        rig.checks.check(f"{what} is refused: {text}", re.search(words, text))

    store = Directory(rig.folder / "bucket")
    site, own = backed_up(rig, store)
    place, source = site.create("events"), site.cluster_id()
    write(site, place, "record")
    cut = own.await_cut()
    check("a name that is taken", own, "events.*exists", topic="events", new_name="events")
    check("a topic that no cut has", own, "never-there", topic="never-there", new_name="other")
    site.kill()

    target, backups = restore_target(rig, store, settings=["millrace.backup.secret=another-secret-than-that"])
    check("a wrong secret", backups, "millrace.backup.secret")
    target.restart(f"millrace.backup.secret={SECRET}")
    check("a time before the window", backups, "outside the window", time_ms=cut["time_ms"] - 3_600_000)
    check("a cut that does not exist", backups, "987654", cut=987654)
    check("a time after it", backups, "outside the window", time_ms=cut["time_ms"] + 3_600_000)
    check("an unknown source", backups, f"no-such-cluster.*{source}", source="no-such-cluster")
    intact = {key: (store.folder / key).read_bytes() for key in store.objects() if "/cuts/" in key}
    for key, data in intact.items():
        (store.folder / key).write_bytes(with_newer_format(data))
    check("a newer format", backups, "version 99 of the bucket's format")
    for key, data in intact.items():
        (store.folder / key).write_bytes(data)

    used, backups_of_used = restore_target(rig, store, settings=["millrace.restore.expected=false"])
    used.write(used.create("in-use"), "kept")
    check("a target that is not empty", backups_of_used, "in-use|not empty|has topics", source=source)
    rig.checks.equal("it keeps its topic", (list(used.topics()), used.values("in-use-0")), (["in-use"], ["kept"]))

    backups.restore(source=source)
    assert_restored(target, site.ledger, place)
    rig.passed("after all refusals, the restore works")


def with_newer_format(data):
    """The version follows eight bytes of magic, and the checksum ends the object."""
    covered = data[:8] + struct.pack(">H", 99) + data[10:-4]
    return covered + struct.pack(">I", crc32c(covered))


def outage(rig):
    """The store first hangs, and then refuses connections. A producer that waited for it would never be answered."""
    store = rig.stack.enter_context(Minio(rig.folder / "store"))
    site, backups = backed_up(rig, store)
    place, bulk, broker = site.create("events"), site.create("bulk"), site.brokers[0]
    write_megabytes(site, "bulk", 20)
    write(site, place, "before")
    last, memory = backups.await_cut(), broker.resident_mebibytes()
    for fail in store.pause, store.stop:
        fail()
        failed = time.time() * 1000
        write(site, place, "meanwhile", 20)
        write_megabytes(site, "bulk", OUTAGE_MEGABYTES // 2)
        problem = backups.wait(lambda found: found["problem"], "the status has a problem")
        found = backups.describe()
        rig.checks.check(f"after the store's {fail.__name__}, producers go on, and the status says: {problem}",
                         found["whole_at_ms"] <= failed and found["last_cut"]["number"] <= last["number"] + 1, found)
        growth = broker.resident_mebibytes() - memory
        rig.checks.check(f"the broker's memory has grown by {growth} MiB", growth <= GROWTH_MEBIBYTES_MAX)
    store.start()
    backups.await_cut()
    backups.wait(lambda found: not found["problem"], "the problem is gone")
    end = site.offset(bulk)
    site.kill()
    target, backups = restore_target(rig, store)
    backups.restore()
    assert_restored(target, site.ledger, place)
    rig.checks.equal("the next cut has the records of the outage", target.offset(bulk), end)


def crashes(rig):
    """All servers of the target are killed in each state of the restore that lasts long enough to be seen."""
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store, 2)
    bulk, tiered, payer = site.create("bulk"), site.create("tiered", settings=TIERED), site.producer("payer")
    write_megabytes(site, "bulk", 60)
    write(site, tiered, "record", 10)
    site.await_remote(tiered)
    payer.send(tiered, ["open"])
    backups.await_cut()
    batches = site.batches(bulk)
    site.kill()
    target, backups = restore_target(rig, store, 3, ["zookeeper.session.timeout.ms=2000"])
    restore_id, states, seen = backups.run("restore")["restore_id"], ["checking", "copying", "opening", *SERVING], []
    whole, copied = sum(file.stat().st_size for file in site.folder.glob(f"*/data/{bulk}/*.log")), []
    for at in range(3):
        if at == 1:
            eventually(lambda: any(file.stat().st_size for file in target.folder.glob(f"*/data/{bulk}/*.log")), PATIENCE_SECONDS, 0.002,
                       what="the copy begins", ignore=FileNotFoundError)
        seen.append(backups.await_restore(restore_id, *states[at:])["state"])
        target.kill()
        copied.append(sum(file.stat().st_size for file in target.folder.glob(f"*/data/{bulk}/*.log")))
        target.start()
    rig.checks.check("a kill has interrupted the copying",
                     any(state == "copying" and 0 < size < whole for state, size in zip(seen, copied, strict=True)), (seen, copied, whole))
    backups.await_service(restore_id)
    wait(target.is_in_sync, "all replicas are in sync")
    site.ledger.abort_open()
    assert_restored(target, site.ledger, tiered)
    replicas = target.topics()["bulk"]["partitions"][0]["replica_nodes"]
    rig.checks.check(f"after kills in the states {seen}, each replica has the same bytes as the original",
                     all(holds_within(lambda each=each: target.batches(bulk, ("broker", each)) == batches) for each in replicas))


def offline_partition(rig):
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store, 2, ["min.insync.replicas=1", "default.replication.factor=1"])
    site.create("events", 2)
    controller = site.cluster.controller()
    online, offline = sorted(site.places("events"), key=lambda place: site.leader(place).id != controller)
    for place in online, offline:
        write(site, place, "before")
    backups.await_cut()
    before = copy.deepcopy(site.ledger)
    site.leader(offline).kill()
    backups.wait(lambda found: found["missed_count"], "a cut misses the partition")
    write(site, online, "meanwhile")
    written = time.time() * 1000
    found = backups.wait(lambda found: found["last_cut"]["time_ms"] > written and found, "a cut has the further records")
    rig.checks.check(f"the cuts go on, are partial, and name the partition: {found['missed']}",
                     not found["last_cut"]["is_whole"] and found["missed_count"] == 1 and offline in found["missed"][0] and
                     found["whole_at_ms"] < written, found)

    target, of_target = restore_target(rig, store)
    text = of_target.refusal("restore", cut=found["last_cut"]["number"])
    rig.checks.check(f"a partial cut is not restored by itself: {text}", "partial" in text)
    whole = found["last_whole_cut"]
    rig.checks.equal("the last whole one is restored", of_target.restore(cut=whole["number"])["cut"], whole)
    assert_restored(target, before, online, offline)

    target, of_target = restore_target(rig, store)
    report = of_target.restore(source=site.cluster_id(), allows_partial=True)["report"]
    assert_restored(target, site.ledger, online, offline)
    rig.checks.check("on request it takes the partial one, and its report names the partition", offline in " ".join(report), report)

    site.start()
    backups.await_cut()
    rig.checks.equal("when the broker is back, no partition is missed", backups.describe()["missed"], [])


def conflict(rig, settings, restarts=0):
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store)
    place, tiered = site.create("events", settings=settings), site.create("tiered", settings=TIERED)
    for each in place, tiered:
        write(site, each, "shared", 10)
    site.await_remote(tiered)
    backups.await_cut()
    site.stop()
    site.coordinator.stop()
    clone = rig.new_site(store.properties(), 1, [*BACKUP, *SHORT_WINDOW])
    for folder in "coordinator/data", "broker-0/data":
        shutil.copytree(site.folder / folder, clone.folder / folder)
    clone.ledger = copy.deepcopy(site.ledger)
    site.start()
    for _ in range(restarts):
        site.restart()
    write(site, place, "original", 4)
    if settings == TIERED:
        clone.ledger.records[place] = site.ledger.records[place][:site.await_remote(place)]  # It goes on behind the bucket.
    backups.await_cut()
    site.stop()
    before = store.objects()

    def changes():
        """Without the clone's call, and the manifests by which it takes what it lacks."""
        return {key for key, _ in store.objects().items() ^ before.items()
                if key in before or not ("/writers/" in key or "/manifests/" in key)}

    of_clone = Backups(clone.start().router)
    problem = of_clone.wait(lambda found: found["has_conflict"] and found["problem"], "the clone finds the conflict")
    write(clone, place, "cloned", 6)
    write(clone, tiered, "cloned", 6)
    clone.trim(tiered, start := 20)
    clone.ledger.starts[tiered] = start
    rig.checks.check(f"the clone serves clients, and neither uploads records nor deletes an object: {problem}",
                     not holds_within(changes, QUIET_SECONDS + WINDOW_SECONDS, 0.2), changes())
    target, of_target = restore_target(rig, store)
    of_target.restore()
    assert_restored(target, site.ledger, place, tiered)
    rig.passed("the backup is that of the original")

    of_clone.run("resume")
    end_hold(clone)
    of_clone.await_cut()
    for each in (place, tiered) if settings == TIERED else (tiered,):
        clone.await_remote(each)
        clone.assert_whole(each)
    second, of_second = restore_target(rig, store)
    of_second.restore(source=clone.cluster_id())
    assert_restored(second, clone.ledger, place, tiered)
    target.restart()
    assert_restored(target, site.ledger, place, tiered)
    rig.passed("after resume it is that of the clone, and the cluster that was restored before keeps its records")


def cloned_disks(rig):
    conflict(rig, SMALL_SEGMENTS)


def cloned_tiered(rig):
    """Both copies write to the same tiered topic."""
    conflict(rig, TIERED)


def cloned_behind(rig):
    """The original has reached higher leader epochs than the clone."""
    conflict(rig, TIERED, restarts=3)


def purge(rig):
    """The records of both topics are in the same packs, and in segments of their own."""
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store)
    erased, kept = (site.create(name, settings=TIERED) for name in ("erased", "kept"))
    source, cuts = site.cluster_id(), []
    for _ in range(4):
        write(site, erased, "private", 3)
        write(site, kept, "public", 3)
        cuts.append((backups.await_cut()["number"], copy.deepcopy(site.ledger)))
    site.await_remote(erased)
    text = backups.refusal("purge", topic="erased")
    rig.checks.check(f"a living topic is not purged: {text}", "delete" in text.lower())
    site.delete("erased")
    backups.await_cut()
    found = holding(store, "privateprivate")
    rig.checks.check("the records of the deleted topic are in packs and in segments",
                     set(found) & set(holding(store, "publicpublic")) and any("/segments/" in key for key in found), found)
    backups.run("purge", topic="erased")
    rig.checks.equal("after the purge no object has them", holding(store, "private"), [])
    rig.checks.equal("every cut is whole", [fault for cut in backups.listing(source)["cuts"]
                                            for fault in backups.run("verify", cut=cut["number"], allows_partial=True)["faults"]], [])
    text = backups.refusal("restore", topic="erased", new_name="again")
    rig.checks.check(f"the topic cannot be restored: {text}", "purge" in text)
    write(site, kept, "public")
    cuts.append((backups.await_cut()["number"], site.ledger))
    for number, ledger in cuts[1], cuts[-1]:
        target, of_target = restore_target(rig, store)
        of_target.restore(source=source, cut=number)
        assert_restored(target, ledger, kept)
        rig.checks.check(f"cut {number} is restored without it", "erased" not in target.topics())
    rig.checks.equal("the records have not come back", holding(store, "private"), [])


def secrets(rig):
    password, encoder = "password-of-the-link", "secret-of-the-encoder"
    source = rig.new_site(Directory(rig.folder / "unused").properties(), 1, [
        "sasl.enabled.mechanisms=PLAIN", f"listener.name.secure.plain.sasl.jaas.config={jaas('PLAIN', user_link=password)}"])
    port = add_listeners(source.brokers[0], SECURE="SASL_PLAINTEXT")["SECURE"]
    source.start().write(mirrored := source.create("mirrored"), "a record in clear")
    store = rig.stack.enter_context(Minio(rig.folder / "store"))
    settings = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
                f"password.encoder.secret={encoder}"]
    site, backups = backed_up(rig, store, 1, settings)
    link = Link(rig.binaries, "old", source, site)
    link.create("mirrored", "--source-config", client_file(rig.folder, "source", "PLAIN", username="link", password=password),
                through=f"127.0.0.1:{port}")
    link.await_copy(mirrored)
    site.router.call(CONTROLLER, "AlterUserScramCredentials", upsertions=[dict(
        name="user-with-a-password", mechanism=SCRAM_SHA_512, iterations=ITERATIONS, salt=b"s", salted_password=salted("pass", b"s"))])
    site.router.call(CONTROLLER, "CreateAcls", creations=[dict(resource_type=TOPIC, resource_name="mirrored", host="*", operation=3,
                                                               principal="User:reader-with-an-acl", permission_type=3)])
    keys = re.findall(r"(?:stored|server)_key=([\w+/=]+)", site.cluster.shell("get", "/config/users/user-with-a-password"))
    assert len(keys) == 2, f"the user's znode has the keys {keys}"
    backups.await_cut()
    everything = b"".join(key.encode() + store.read(key) for key in store.objects())
    hidden = [text.encode() for text in (*keys, password, encoder, SECRET, store.secret_access_key, "user-with-a-password",
                                         "reader-with-an-acl")] + [base64.b64decode(key) for key in keys]
    rig.checks.check("the search finds a record", b"a record in clear" in everything)
    rig.checks.equal("no object has a secret, or the name of a user", [text for text in hidden if text in everything], [])
    site.kill()
    target, backups = restore_target(rig, store, 1, settings)
    backups.restore()
    backups.confirm()
    source.write(mirrored, "after the restore")
    Link(rig.binaries, "old", source, target).await_copy(mirrored)
    rig.checks.equal("the restored cluster has the user's keys, and its link logs in",
                     [key for key in keys if key not in target.cluster.shell("get", "/config/users/user-with-a-password")], [])
    logs = "".join(each.brokers[0].log_text(1 << 30) for each in (site, target)).encode()
    rig.checks.equal("no secret is logged", [text for text in hidden[:6] if text in logs], [])


def collector(rig):
    def passes(holds, seconds):
        """Further cuts are taken meanwhile."""
        return holds_within(lambda: write(site, ticks, "tick") or holds(), seconds, 0.3)

    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store, 1, SHORT_WINDOW)
    alter_defaults(site, "--add-config", "millrace.retention.hold=true")
    ticks, source = site.create("ticks"), site.cluster_id()
    places = {name: site.create(name, settings=settings) for name, settings in (
        ("deleted", SMALL_SEGMENTS), ("tiered", TIERED), ("trimmed", TIERED), ("living", TIERED))}
    for name, place in places.items():
        write(site, place, name, 10)
    wait(lambda: all(remote_segments(store, site.prefix(places[name])) for name in ("tiered", "trimmed")), "segments are tiered")
    first = backups.await_cut()
    site.delete("deleted")
    site.delete("tiered")
    site.ledger.starts[places["trimmed"]] = start = site.offset(places["trimmed"])
    site.trim(places["trimmed"], start)
    objects = set(store.objects(f"{source}/0/backup/"))
    rig.checks.check("under millrace.retention.hold nothing is collected",
                     not passes(lambda: objects - set(store.objects()), WINDOW_SECONDS + QUIET_SECONDS), objects - set(store.objects()))
    rig.checks.equal("and the first cut is whole", backups.run("verify", cut=first["number"])["faults"], [])
    alter_defaults(site, "--delete-config", "millrace.retention.hold")
    for name in "deleted", "tiered":
        rig.checks.check(f"without it, the records of the topic '{name}' leave the bucket",
                         passes(lambda name=name: not holding(store, name * 2), 60), holding(store, name * 2))
    prefix = site.prefix(places["trimmed"])
    rig.checks.check("and so do the segments below a log's start", passes(lambda: not remote_segments(store, prefix), 60))
    text = backups.refusal("restore", topic="living", new_name="again", time_ms=first["time_ms"])
    rig.checks.check(f"a time that has left the window is refused: {text}", "outside the window" in text)
    backups.await_cut()
    site.kill()
    target, backups = restore_target(rig, store)
    backups.restore()
    assert_restored(target, site.ledger, ticks, places["living"], places["trimmed"])
    rig.passed("the last cut is restored")


def pins(rig):
    """A drill reads tiered segments that its origin no longer needs."""
    def is_collected(seconds):
        return holds_within(lambda: write(site, ticks, "tick") or not holding(store, "pinnedpinned", source), seconds, 0.3)

    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store, 1, SHORT_WINDOW)
    place, ticks, source = site.create("events", settings=TIERED), site.create("ticks"), site.cluster_id()
    write(site, place, "pinned", 10)
    site.await_remote(place)
    write(site, place, "pinned")
    backups.await_cut()
    drill, of_drill = restore_target(rig, store)
    of_drill.restore()
    of_drill.confirm()
    site.delete("events")
    rig.checks.check("the origin keeps the segments beyond its window", not is_collected(WINDOW_SECONDS + 2 * QUIET_SECONDS))
    drill.restart()
    assert_restored(drill, site.ledger, place)
    owner = drill.cluster_id()
    drill.kill()
    (pin,) = backups.listing(source)["pins"]
    rig.checks.check("the list names the drill's pin", owner in pin["owner"], pin)
    backups.run("unpin", owner=pin["owner"])
    rig.checks.check("after unpin the segments go", is_collected(60), holding(store, "pinnedpinned"))


def confirmation(rig):
    store = Directory(rig.folder / "bucket")
    source = rig.new_site(Directory(rig.folder / "unused").properties()).start()
    source.write(mirrored := source.create("mirrored"), "before")
    checks = ["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=200"]
    site, backups = backed_up(rig, store, 1, checks)
    link = Link(rig.binaries, "old", source, site)
    link.create("mirrored")
    link.await_copy(mirrored)
    expiring = site.create("expiring", settings=SMALL_SEGMENTS)
    compacted = site.create("compacted", settings={**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01",
                                                   "min.compaction.lag.ms": "5000"})
    site.configure("expiring", {"retention.ms": "5000"})
    for place in expiring, compacted:
        write(site, place, "old", 10)
    due = time.monotonic() + 5
    backups.await_cut()
    site.kill()
    source.write(mirrored, "after")
    target, backups = restore_target(rig, store, 1, checks)
    backups.restore()

    def changes():
        return [target.values(mirrored) != ["before"], target.offset(expiring, EARLIEST) > 0, len(target.records(compacted)) < 50]

    rig.checks.check("the link, retention and compaction wait",
                     not holds_within(lambda: any(changes()), max(due - time.monotonic(), 0) + QUIET_SECONDS, 0.2), changes())
    target.restart()
    rig.checks.check("also after a restart", not holds_within(lambda: any(changes()), QUIET_SECONDS, 0.2), changes())
    backups.confirm()
    wait(lambda: all(changes()), "all three go on")
    rig.checks.equal("after the confirmation the link goes on where the cut ends", target.values(mirrored), ["before", "after"])


def tiered_bytes(rig):
    """The backup is switched on when most of the topic is tiered."""
    store = Directory(rig.folder / "bucket")
    site = rig.new_site(store.properties()).start()
    place = site.create("events", settings={**TIERED, "local.retention.bytes": "-2"})
    write(site, place, "tiered", 20)
    write(site, place, "active")
    wait(lambda: len(remote_segments(store, site.prefix(place))) == len(local_segments(site.brokers[0], place)) - 1, "all is uploaded")
    segments = holding(store, "tieredtiered")
    site.restart(*BACKUP)
    Backups(site.router).await_cut()
    rig.checks.equal("the backup uploads only the active segment", (holding(store, "tieredtiered"), bool(holding(store, "activeactive"))),
                     (segments, True))
    site.kill()
    target, backups = restore_target(rig, store, 1, BACKUP)
    backups.restore()
    rig.checks.equal("a restore downloads only that", list(local_segments(target.brokers[0], place)), [100])
    assert_restored(target, site.ledger, place)
    backups.confirm()
    backups.await_cut()
    rig.checks.equal("the restored cluster reads the segments where they are, and does not upload them either",
                     holding(store, "tieredtiered"), segments)


PARTS = [bad_objects, bad_cuts_and_segments, refusals, outage, crashes, offline_partition, cloned_disks, cloned_tiered, cloned_behind,
         purge, secrets, collector, pins, confirmation, tiered_bytes]

if __name__ == "__main__":
    sys.exit(run_parts("backup_faults", PARTS, sys.argv[1], sys.argv[2:]))
