#!/usr/bin/env python3
"""What is erased leaves the bucket, and nothing else does: the window, purge and retire.

Usage: backup_erasure.py BIN [PART...]
"""
import subprocess
import sys

from harness.faults.wall_clock import WallClock
from harness.servers.backup_site import backed_up, now_millis, restore_target
from harness.servers.backup_window import QUIET_SECONDS, SHORT_WINDOW, WINDOW_SECONDS, alter_defaults, holding, write
from harness.servers.rig import run_parts
from harness.servers.tiered_site import SMALL_SEGMENTS, TIERED, Directory, wait
from harness.waiting import holds_within

PRIVATE = "private-4711"
FEATURE = "millrace.backup.version"
EXPIRY_SECONDS = 20 * WINDOW_SECONDS


def start(rig, *settings, count=1):
    store = Directory(rig.folder / "bucket")
    return store, *backed_up(rig, store, count, settings)


def check_command(rig, what, site, words, status, text):
    done = subprocess.run([rig.binaries / "millrace", "backup", *words, "--force", "--bootstrap-server", site.brokers[0].address],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
    rig.checks.check(f"{what}: {done.stdout.strip()}", done.returncode == status and text in done.stdout)


def check_leaves(rig, store, what):
    rig.checks.check(f"{what} leaves the bucket", holds_within(lambda: not holding(store, PRIVATE), EXPIRY_SECONDS, 0.3),
                     holding(store, PRIVATE))


def await_merge(store):
    wait(lambda: holding(store, PRIVATE, "/backup/topics/"), "the records leave their packs")


def lower_level(site):
    wait(lambda: site.cluster.tool("kafka-features.sh", "downgrade", "--feature", f"{FEATURE}=0").returncode == 0, "the level is lowered")


def compacted_value(rig):
    store, site, backups = start(rig, *SHORT_WINDOW, "log.cleaner.backoff.ms=200")
    place = site.create("table", settings={**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0",
                                           "min.compaction.lag.ms": "3600000"})
    for key, value in ("gone", PRIVATE), ("gone", None), *((str(number), "v" * 2000) for number in range(20)):
        site.send(place, [(key, value)])
    await_merge(store)
    wait(lambda: not holding(store, "vvvv", "/packs/"), "all packs are gone")
    site.configure("table", {"min.compaction.lag.ms": "0"})
    check_leaves(rig, store, "a value that compaction has removed from an idle topic")
    backups.restore(topic="table", new_name="again")
    rig.checks.equal("the other values are restored", site.latest("again-0"), site.latest(place))


def deleted_records(rig):
    """The backup begins late, so that both partitions are in the same objects."""
    store, site, backups = start(rig, *SHORT_WINDOW, "millrace.backup.enable=false")
    site.create("events", 2)
    for place, value in ("events-0", PRIVATE), ("events-0", "later"), ("events-1", "neighbour"):
        site.write(place, value)
    site.restart("millrace.backup.enable=true")
    await_merge(store)
    site.trim("events-0", 1)
    check_leaves(rig, store, "a deleted record that shares its piece and its object with others")
    backups.restore(topic="events", new_name="again")
    rig.checks.equal("the others are restored", [site.values(f"again-{each}") for each in (0, 1)], [["later"], ["neighbour"]])


def offline_partition(rig):
    store, site, backups = start(rig, *SHORT_WINDOW, "min.insync.replicas=1", "default.replication.factor=1", count=2)
    site.create("events", 2)
    controller, source = site.cluster.controller(), site.cluster_id()
    online, offline = sorted(site.places("events"), key=lambda place: site.leader(place).id != controller)
    for place in online, offline:
        site.write(place, "before")
    backups.await_cut()
    site.leader(offline).kill()
    whole = backups.wait(lambda found: found["missed_count"] and found["last_whole_cut"], "a cut misses the partition")
    site.write(online, PRIVATE)
    await_merge(store)
    site.trim(online, 2)
    check_leaves(rig, store, "what came and went while a partition is offline")
    target, of_target = restore_target(rig, store)
    of_target.restore(source=source, cut=whole["number"])
    rig.checks.equal("the last whole cut has been spared", [target.values(place) for place in (online, offline)], [["before"]] * 2)


def restless_controller(rig):
    """No controller lasts for the delay of five seconds."""
    def restart_soon():
        holds_within(lambda: site.write(ticks, "tick") < 0, 3.5, 0.3)
        site.restart()
        return not holding(store, PRIVATE)

    store, site, _ = start(rig, "millrace.backup.retention.ms=20000")
    ticks = site.create("ticks")
    site.write(site.create("deleted"), PRIVATE)
    site.delete("deleted")
    rig.checks.check("the delay goes on under the next controller", holding(store, PRIVATE) and holds_within(restart_soon, 120))


def end_of_the_window(rig):
    """The delay of a quarter of the window runs before its end, and is not added."""
    def age_of_oldest():
        oldest = backups.listing(site.cluster_id())["oldest"]
        age = now_millis() - oldest["time_ms"]
        return oldest["number"] > first["number"] and age < 1.25 * window and age

    window = 12_000
    _, site, backups = start(rig, f"millrace.backup.retention.ms={window}")
    first = backups.await_cut()
    age = holds_within(age_of_oldest, EXPIRY_SECONDS, 0.2)
    rig.checks.check("cuts go as they leave the window, and no earlier", age and age >= window, age)


def deleted_topic_behind_a_full_cut(rig):
    store, site, backups = start(rig)
    site.write(site.create("deleted"), PRIVATE)
    site.delete("deleted")
    backups.await_cut()
    site.restart()
    backups.await_cut()
    return store, site, backups


def check_stays(rig, store, why):
    rig.checks.check(f"{why} deletes nothing", not holds_within(lambda: not holding(store, PRIVATE), 2 * QUIET_SECONDS, 0.3))


def mistyped_window(rig):
    store, site, backups = deleted_topic_behind_a_full_cut(rig)
    alter_defaults(site, "--add-config", "millrace.backup.retention.ms=1000")
    check_stays(rig, store, "a window of one second")
    rig.checks.check("the log says how long it can be taken back", "older cuts are deleted in 21600 s" in site.brokers[0].log_text(1 << 30))
    site.restart("millrace.backup.retention.ms=1000")
    check_stays(rig, store, "the same window in the broker's file")
    alter_defaults(site, "--add-config", "millrace.backup.retention.ms=604800000")
    backups.restore(topic="deleted", new_name="again")
    rig.checks.equal("the deleted topic is restored", site.values("again-0"), [PRIVATE])


def clock_ahead(rig):
    store, site, backups = deleted_topic_behind_a_full_cut(rig)
    clock = WallClock(rig.folder, *site.brokers)
    clock.put_off(365 * 86_400)
    site.restart()
    check_stays(rig, store, "a controller that starts a year ahead")
    clock.put_off(0)
    backups.restore(topic="deleted", new_name="again")
    rig.checks.equal("the deleted topic is restored", site.values("again-0"), [PRIVATE])


def purge_of_a_reused_name(rig):
    store, site, _ = start(rig, "millrace.backup.interval.ms=5000")
    for value in "first", PRIVATE:
        site.write(site.create("reused"), value)
        site.delete("reused")
        check_command(rig, "a purge need not wait for a cut", site, ["purge", "--topic", "reused"], 0, "erased from all cuts")
        rig.checks.equal("no object has the record", holding(store, value), [])
    rig.checks.check("the log has its beginning and its end", site.await_log("is being purged") and site.await_log("erased from all cuts"))
    site.create("reused")
    check_command(rig, "the living topic of that name is refused", site, ["purge", "--topic", "reused"], 1, "exists")
    check_command(rig, "an interrupted purge can still be repeated", site, ["purge", "--topic", "reused"], 1, "earlier topic, pass --topic")


def purge_across_a_new_beginning(rig):
    store, site, backups = start(rig, "millrace.backup.ends.with.level=true")
    for name in "before", "while-off", "unseen":
        site.write(site.create(name), f"{PRIVATE}-{name}")
    site.delete("before")
    backups.await_cut()
    lower_level(site)
    site.delete("while-off")
    site.delete("unseen")
    check_command(rig, "a topic is purged while the backup is off", site, ["purge", "--topic", "while-off"], 0, "erased")
    site.cluster.tool("kafka-features.sh", "upgrade", "--feature", f"{FEATURE}=1").check_returncode()
    backups.await_cut()
    for name in "before", "unseen":
        check_command(rig, "the new cuts do not hide a topic", site, ["purge", "--topic", name], 0, "erased")
    rig.checks.equal("no object has their records", holding(store, PRIVATE), [])


def running_cluster(rig):
    """With the short window, it takes a cut in every interval."""
    store, site, backups = start(rig, *SHORT_WINDOW, "millrace.backup.interval.ms=1000")
    backups.await_cut()
    check_command(rig, "a cluster that takes cuts is not lost", restore_target(rig, store)[0],
                  ["retire", f"--from={site.cluster_id()}", "--cluster-is-gone"], 1, "has just written")


def lost_cluster(rig):
    store, site, backups = start(rig)
    source, tiered = site.cluster_id(), site.create("tiered", settings=TIERED)
    site.write(site.create("customers"), PRIVATE)
    write(site, tiered, "remote", 10)
    site.await_remote(tiered)
    backups.await_cut()
    target, of_target = restore_target(rig, store, settings=["millrace.backup.interval.ms=1000"])
    purge, retire, gone = ["purge", f"--from={source}", "--topic", "customers"], ["retire", f"--from={source}"], "--cluster-is-gone"
    for words in purge, retire:
        check_command(rig, "the loss must be stated", target, words, 1, gone)
        check_command(rig, "an idle cluster with tiered topics is not lost", target, [*words, gone], 1, "is running")
    site.kill()
    of_target.restore()
    of_target.confirm()
    check_command(rig, "a topic of the lost cluster is purged", target, [*purge, gone], 0, "erased")
    rig.checks.equal("no object has its records", holding(store, PRIVATE), [])
    objects = store.objects(source)
    other, _ = restore_target(rig, store)
    check_command(rig, "a pin keeps the backup", other, [*retire, gone], 1, target.cluster_id())
    rig.checks.equal("with all its objects", store.objects(source), objects)
    unpin = ["unpin", f"--from={source}", f"--owner={target.cluster_id()}"]
    for asked in other, target:
        check_command(rig, "the pin of a running cluster stays", asked, unpin, 1, "is running")
    target.stop()
    check_command(rig, "a cluster that is down may be taken for lost", other, unpin, 0, "no longer pins")
    target.start()
    rig.checks.check("it puts its pin back", holds_within(lambda: store.objects(source) == objects, 30, 0.3))
    check_command(rig, "a cluster does not retire its own tiered records", target, [*retire, gone], 1, "may still read")
    target.kill()
    check_command(rig, "the pin of a stopped cluster is removed", other, unpin, 0, "no longer pins")
    check_command(rig, "without the pin it is retired", other, [*retire, gone], 0, "retired")
    rig.checks.equal("nothing of that cluster is left", [key for key in store.objects() if source in key], [])
    rig.checks.check("the log names it", other.await_log(f"all cuts are deleted.*{source}"))


def own_backup(rig):
    store, site, backups = start(rig, "millrace.backup.ends.with.level=true")
    tiered, retire = site.create("tiered", settings=TIERED), ["retire", f"--from={site.cluster_id()}"]
    write(site, tiered, "remote", 10)
    site.await_remote(tiered)
    backups.await_cut()
    check_command(rig, "a backup in use is not retired", site, retire, 1, FEATURE)
    lower_level(site)
    check_command(rig, "one that is off is", site, retire, 0, "retired")
    rig.checks.equal("no object of it is left", [key for key in store.objects() if "backup" in key], [])
    site.restart()
    site.assert_whole(tiered)
    site.cluster.tool("kafka-features.sh", "upgrade", "--feature", f"{FEATURE}=1").check_returncode()
    backups.await_cut()
    rig.checks.equal("the tiered records have stayed, and a new backup is whole", backups.run("verify")["faults"], [])


PARTS = [compacted_value, deleted_records, offline_partition, restless_controller, mistyped_window, clock_ahead, purge_of_a_reused_name,
         purge_across_a_new_beginning, running_cluster, lost_cluster, own_backup, end_of_the_window]

if __name__ == "__main__":
    sys.exit(run_parts("backup_erasure", PARTS, sys.argv[1], sys.argv[2:]))
