#!/usr/bin/env python3
"""Topics join and leave links: attach, detach, updates, restored sites, the schemas, and the check.

Usage: link_attach.py BIN kafka|millrace [PART...]. Each kind of source has parts of its own.
"""
import re
import shutil
import subprocess
import sys
import urllib.request

from harness.clients.aged_router import CONTROLLER, encode_batch
from harness.faults.kafka_proxy import KafkaProxy
from harness.kafka_tls import add_listeners
from harness.sasl_cluster import client_file, jaas, mechanism_line
from harness.servers.rig import run_parts
from harness.servers.sites import COMPACTED, EARLIEST, TOPIC, kraft_site
from harness.servers.tiered_site import TIERED, remote_segments

PLACE, SCHEMAS = "t-0", "_schemas-0"
ALL, READ, DESCRIBE, DESCRIBE_CONFIGS = 2, 3, 8, 10
DENY, ALLOW, CLUSTER = 2, 3, 4


def copying(rig, *words, source=None, target=None, settings=None):
    """A link of all topics that has copied two records of t."""
    link = rig.new_link(source=source or rig.new_site().start(), target=target)
    link.source.create("t", settings=settings)
    for key in "ab":
        link.source.send(PLACE, [(key, key)])
    link.create(".*", *words)
    link.run("status", "--wait")
    return link


def update(link, topics, *words, status=0):
    return link.run("update", "--source", link.source.addresses, "--topics", topics, "--quiet-time", "500", *words, status=status)


def await_round(link, name):
    """The link has looked at the source's topics when it has copied a new one."""
    link.await_copy(link.source.create(name))


def set_aside(site):
    return b"".join(file.read_bytes() for file in site.folder.glob("**/*-stray/*.log"))


def backed_up(rig, *more):
    (rig.folder / "bucket").mkdir(exist_ok=True)
    return rig.new_site(settings=[f"millrace.bucket.url=file://{rig.folder}/bucket", "millrace.backup.enable=true",
                                  "millrace.backup.interval.ms=1000", "millrace.backup.secret=sixteen-letters-or-more", *more]).start()


def backup(rig, site, *words):
    return subprocess.run([rig.binaries / "millrace", "backup", *words, "--bootstrap-server", site.addresses], capture_output=True,
                          timeout=120, check=False)


def lose(rig, link, site):
    link.wait(lambda: backup(rig, site, "status", "--wait").returncode == 0, "the backup has everything")
    site.kill()


def restored(rig):
    site = backed_up(rig, "millrace.restore.expected=true")
    for action in "restore", "confirm":
        backup(rig, site, action).check_returncode()
    return site


def trial_failover(rig):
    link = copying(rig, target=rig.new_site(count=2).start())
    link.run("failover")
    link.target.write(PLACE, "trial", "trial")
    link.source.write(PLACE, "live", "live", "live")
    back = rig.new_link("back", link.target, link.source)
    rig.checks.check("a reversal tells what it would cut", "set aside 3 offsets" in back.create(".*", "--reverse", status=1), back.printed)
    rig.checks.check("and leaves the live site alone", link.source.write(PLACE, "more") == 5 and not set_aside(link.source))
    rig.checks.check("so does attach", "t-0 (2 from offset 2)" in link.run("attach", "--topics", "t", status=1), link.printed)
    rig.checks.check("with the flag it tells too", "2 offsets" in link.run("attach", "--topics", "t", "--set-aside-tail"), link.printed)
    link.await_copy(PLACE)
    rig.checks.check("the trial is set aside", b"trial" in set_aside(link.target) and link.target.is_read_only(PLACE))
    for number in 0, 1:
        rig.checks.equal("a replica equals the source", link.target.batches(PLACE, ("broker", number)), link.source.batches(PLACE))
    link.run("promote")
    link.run("delete")
    link.source.write(PLACE, "again")
    link.create(".*", "--reverse")
    link.await_copy(PLACE)
    rig.passed("a new link takes a copy without a tail as it is")


def unrelated_topics(rig):
    link = copying(rig)
    link.source.trim(PLACE, 1)
    link.wait(lambda: link.target.offset(PLACE, EARLIEST) == 1, "the start follows")
    link.source.delete("t")
    link.source.write(link.source.create("t", 2), "x", "y", "z")
    link.wait(lambda: link.topic("t").get("source_change") == "replaced", "the status says that the topic is another one")
    rig.checks.check("the stop names attach", "link attach old --topics t" in link.await_stop(PLACE))
    link.run("attach", "--topics", "t", "--set-aside-tail")
    link.await_copy(PLACE, "t-1")
    rig.checks.check("the old records are set aside", set_aside(link.target))
    link.source = rig.new_site().start()
    link.source.write(link.source.create("t", 2), "elsewhere")
    rig.checks.check("another cluster needs --reverse", "--reverse" in update(link, ".*", status=1), link.printed)
    update(link, ".*", "--reverse", "--set-aside-tail")
    link.await_copy(PLACE)


def disturbed_update(rig):
    """The topic's record changes while an update compares it with a new source."""
    link = copying(rig)
    link.source.delete("t")
    link.await_stop(PLACE)
    link.source = rig.new_site().start()
    link.source.write(link.source.create("t"), "elsewhere")
    proxy = rig.stack.enter_context(KafkaProxy(link.source.brokers[0].port))
    proxy.edits["Fetch"] = lambda _: proxy.edits.clear() or link.run("resume")
    link.run("update", "--source", proxy.address, "--topics", ".*", "--reverse", "--set-aside-tail")
    link.await_copy(PLACE)
    link.source.delete("t")
    link.source.create("t")
    said = update(link, ".*", "--reverse", "--set-aside-tail")
    rig.checks.check("an update names a mirror whose topic was replaced", "so they stop: t;" in said, said)
    rig.checks.equal("and keeps its records", link.target.values(PLACE), ["elsewhere"])


def unfinished_cut_over(rig):
    """One partition of t has no leader, so its failover waits."""
    link = rig.new_link(source=rig.new_site().start(), target=rig.new_site(count=2, settings=["min.insync.replicas=1"]).start())
    link.source.create("t", 2)
    link.create(".*", "--replication-factor", "1")
    link.run("status", "--wait")
    link.target.brokers[1].stop()
    link.run("failover", "--topics", "t", "--timeout", "1", status=1)
    said = link.run("attach", "--topics", ".*", status=1)
    rig.checks.check("attach names a topic that it cannot count yet", "cannot compare t: its cut-over is under way" in said, said)
    update(link, "u")
    rig.checks.check("an update changes nothing then", "nothing was changed" in update(link, ".*", status=1), link.printed)
    link.target.start()
    link.run("failover", "--topics", "t")
    update(link, ".*")
    link.source.write(PLACE, "again")
    link.await_copy(PLACE)


def write_at(site, timestamp, value, producer=(-1, -1, -1)):
    site.router.call(("leader", PLACE), "Produce", 9, acks=-1, timeout_ms=30_000, topics=[
        dict(name="t", partitions=[dict(index=0, records=encode_batch([("key", value)], 0, timestamp, producer))])])


def one_other_batch(rig):
    link = rig.new_link(source=rig.new_site().start())
    for site in link.source, link.target:
        site.create("t", settings={"retention.ms": "-1"})
        for offset in range(400):
            write_at(site, 1, site.addresses if offset == 301 else "same" * 1000)
    rig.checks.check("no batch is passed over", "t-0 (99 from offset 301)" in link.create("t", "--reverse", status=1), link.printed)


def restored_coordinators(rig):
    link = copying(rig, settings={"retention.ms": "-1"})
    site, data = link.target, link.target.coordinator.folder / "data"
    for sequence in 0, 1:
        write_at(link.source, 1, "theirs", (7, 0, sequence))
    link.run("promote")
    link.run("delete")
    site.kill()
    shutil.copytree(data, rig.folder / "earlier")
    site.start().producer()
    site.kill()
    shutil.rmtree(data)
    shutil.copytree(rig.folder / "earlier", data)
    site.start()
    for sequence in 0, 1, 0, 1:
        write_at(site, 2, "ours", (7, 0, sequence))
    rig.checks.check("the restore has left the epochs of the cut-over", site.leader_epoch(PLACE) >= 1_010_000)
    rig.checks.equal("a producer with a copied id writes each batch once", site.values(PLACE)[2:], ["theirs", "theirs", "ours", "ours"])


def late_stop(rig):
    link = rig.new_link(source=rig.new_site().start())
    link.source.create("t", 2)
    for place in PLACE, "t-1":
        link.source.write(place, "copied")
    link.create("t")
    link.run("status", "--wait")
    for place, count in (PLACE, 2), ("t-1", 3):
        link.target.kill()
        link.source.trim(place, link.source.write(place, *["lost"] * count) + count)
        link.target.start()
        link.await_stop(place)
    rig.checks.check("a remedy counts for each partition", "t-1 skips 3 offsets" in link.follow(PLACE, "--skip-lost"), link.printed)


def unnoticed_divergence(rig):
    link = copying(rig)
    await_round(link, "u")
    link.run("detach", "--topics", "u")
    link.target.write("u-0", "own")
    link.run("pause")
    link.source.delete("t")
    link.source.write(link.source.create("t"), "x", "y", "z")
    refusal = link.run("attach", "--topics", ".*", status=1)
    rig.checks.check("a refusal counts a mirror that has not stopped yet", "t-0 (2 from offset 0)" in refusal, refusal)


def restored_source(rig):
    link = copying(rig, source=backed_up(rig))
    lose(rig, link, link.source)
    link.source = restored(rig)
    link.source.write(PLACE, "new")
    update(link, ".*")
    link.await_copy(PLACE)
    rig.checks.equal("the link follows a restored source and keeps its copy", set_aside(link.target), b"")


def restored_first_site(rig):
    link = copying(rig, source=backed_up(rig))
    lose(rig, link, link.source)
    link.run("failover")
    link.target.write(PLACE, "new")
    back = rig.new_link("back", link.target, restored(rig))
    back.create(".*", "--reverse")
    back.run("promote")
    rig.checks.equal("a restored site gets only what is new", (back.target.values(PLACE), set_aside(back.target)), (["a", "b", "new"], b""))


def restored_copy(rig):
    link = copying(rig, target=backed_up(rig), settings=COMPACTED | {"delete.retention.ms": "12000"})
    source = link.source
    lose(rig, link, link.target)
    source.send(PLACE, [("a", None)])
    link.wait(lambda: source.write(PLACE, "filler") and all(key != "a" for _, key, _ in source.records(PLACE)), "the tombstone is gone")
    link = rig.new_link(source=source, target=restored(rig))
    link.wait(lambda: link.describe()["state"] == "stopped" or link.describe()["lag_records"] == 0, "the copy has gone on")
    rig.checks.check("a restored copy knows its age", "delete.retention.ms" in link.partition(PLACE)["problem"], link.describe())


def restored_promotion(rig):
    link = copying(rig, target=backed_up(rig))
    ours, theirs = link.target.producer(), link.source.producer()
    ours.id = theirs.id  # as for a producer that is older than the link
    theirs.send(PLACE, ["theirs"])
    link.run("promote")
    lose(rig, link, link.target)
    site = restored(rig)
    site.kill()
    ours.router = site.start().router
    ours.send(PLACE, ["ours"])
    rig.checks.equal("a restore forgets the copied producers", [key for _, key, _ in site.records(PLACE)], ["a", "b", "theirs", "ours"])


def compact_away(link, offset):
    link.wait(lambda: link.source.write(PLACE, "filler") and all(at != offset for at, _, _ in link.source.records(PLACE)),
              f"the source has removed offset {offset}")


def refilled_logs(rig):
    link = rig.new_link(source=rig.new_site().start(), target=backed_up(rig))
    source, target = link.source, link.target
    for topic, settings in ("t", COMPACTED), ("as-long", None):
        source.write(source.create(topic, settings=settings), "theirs", "theirs")
        target.send(target.create(topic), [("a", "ours"), ("b", "ours")])
    source.send(PLACE, [("other", "theirs")])
    link.wait(lambda: source.send(PLACE, [(str(source.offset(PLACE)), "")]) and source.records(PLACE)[0][0] == 1, "the batch is compacted")
    link.wait(lambda: backup(rig, target, "status", "--wait").returncode == 0, "the backup has the old records")
    target.kill()
    target.brokers[0].settings.append("millrace.backup.interval.ms=600000")
    target.start()
    link.create(".*", "--reverse", "--set-aside-tail")
    link.await_copy(PLACE, "as-long-0")
    target.kill()
    target.brokers[0].settings.pop()
    lose(rig, link, target.start())
    source_records = {place: source.records(place) for place in (PLACE, "as-long-0")}
    source.kill()
    site = restored(rig)
    for place, records in source_records.items():
        rig.checks.equal(f"the backup of {place} has nothing that was set aside", site.records(place), records)


def inherited_compaction(rig):
    link = rig.new_link(source=backed_up(rig), target=rig.new_site(settings=["log.cleaner.enable=false"]).start())
    source = link.source
    source.write(source.create("t", settings=COMPACTED), "old")
    source.send(PLACE, [("other", "stays")])
    lose(rig, link, source)
    earlier = restored(rig)
    source.start()
    compact_away(link, 0)
    link.create("t")
    link.run("status", "--wait")
    link.source = earlier
    update(link, "t")
    rig.checks.check("the remedy counts", re.search(r"t-0 sets aside \w+", link.follow(PLACE, "--set-aside-tail")), link.printed)
    link.await_copy(PLACE)
    rig.checks.equal("a value that only the tail had replaced is back", link.target.values(PLACE), ["old", "stays"])


def diverged_trial(rig):
    link = copying(rig, source=backed_up(rig))
    lose(rig, link, link.source)
    earlier = restored(rig)
    link.source.start().write(PLACE, "lost")
    link.await_copy(PLACE)
    link.source = earlier
    update(link, ".*", "--keep-log-start")
    link.await_stop(PLACE)
    link.run("failover")
    earlier.trim(PLACE, earlier.write(PLACE, "other") + 1)
    rig.checks.check("a cut-over does not end a divergence", "from offset 0" in link.run("attach", "--topics", "t", status=1), link.printed)


def replaced_and_deleted(rig):
    """While the link is paused, the source deletes exactly up to the end of the copy: first in the same epoch, then after a restore."""
    link = copying(rig, "--keep-log-start", source=backed_up(rig))

    def delete_unseen(end):
        link.source.trim(PLACE, end)
        link.run("resume")
        link.source.write(PLACE, "next")
        link.wait(lambda: link.target.offset(PLACE) == end + 1, "the copy goes on")
        return "may have replaced records before" in link.target.brokers[0].log_text(1 << 30)

    link.run("pause")
    rig.checks.check("an epoch that goes on proves that nothing was replaced", not delete_unseen(2))
    lose(rig, link, link.source)
    earlier = restored(rig)
    link.source.start().write(PLACE, "lost")
    link.wait(lambda: link.target.offset(PLACE) == 4, "the record is copied")
    link.run("pause")
    link.source = earlier
    update(link, ".*", "--keep-log-start")
    rig.checks.check("otherwise the link warns", delete_unseen(earlier.write(PLACE, "other") + 1))


def deleted_link(rig):
    link = copying(rig, settings=COMPACTED | {"delete.retention.ms": "1000"})
    link.target.kill()
    compact_away(link, link.source.send(PLACE, [("a", None)])["base_offset"])
    link.target.start()
    link.await_stop(PLACE)
    link.run("failover")
    link.run("delete")
    for site in link.source, link.target:
        site.configure("t", {"delete.retention.ms": "86400000"})
    link.create(".*", "--reverse")
    link.wait(lambda: link.describe()["state"] == "stopped" or link.describe()["lag_records"] == 0, "the copy has gone on")
    rig.checks.check("a new link knows of the lost tombstones", "Tombstones" in link.partition(PLACE)["problem"], link.describe())


def lost_records(rig):
    link = copying(rig)

    def fall_behind():
        link.target.kill()
        link.source.trim(PLACE, [link.source.write(PLACE, value) for value in "cde"][1])
        link.target.start()

    fall_behind()
    link.await_stop(PLACE)
    link.source.trim(PLACE, 4)
    link.follow(PLACE, "--skip-lost")
    link.await_copy(PLACE)
    rig.passed("--skip-lost restarts where the source begins now")
    link.wait(lambda: 0 <= link.describe()["lag_ms"] < 1000, "the copy has caught up")
    link.run("status", "--wait")
    fall_behind()
    link.await_stop(PLACE)
    rig.passed("the next loss stops the partition again")
    update(link, ".*", "--skip-lost", "--keep-log-start", status=1)
    update(link, ".*", "--skip-lost")
    link.await_copy(PLACE)
    rig.passed("as a setting it needs no order")


def promoted_topic(rig):
    link = copying(rig)
    link.run("promote", "--topics", "t")
    link.target.delete("t")
    link.target.kill()
    link.target.start()
    await_round(link, "later")
    rig.checks.check("a promoted topic stays deleted", "t" not in link.target.topics())
    link.run("attach", "--topics", "t")
    link.await_copy(PLACE)
    link.run("promote")
    link.target.delete("t")
    link.run("attach", "--topics", "later")
    await_round(link, "last")
    rig.checks.check("also when another topic opens the link again", "t" not in link.target.topics())


def narrowed_link(rig):
    link = copying(rig)
    link.source.create("__amazon_msk_canary")
    await_round(link, "probe")
    rig.checks.check("the source's canary is left out", "__amazon_msk_canary" not in link.target.topics())
    link.run("status", "--wait")
    link.source.write("probe-0", "ping")
    link.await_copy("probe-0")
    found = link.run("check")
    for line in "Copied: .*: probe, t", "not being copied: __amazon_msk_canary", "written in the last minute.*: probe":
        rig.checks.check(f"the check has '{line}'", re.search(line, found), found)
    for words in ("t",), (".*", "--exclude-topics", "probe"):
        rig.checks.check("an update detaches what it takes out", "accept writes: probe" in update(link, *words), link.printed)
        link.wait(lambda: link.topic("probe")["state"] == "failed-over", "the topic has left")
        link.source.write("probe-0", "ping")
        update(link, ".*")
        link.await_copy("probe-0")
    link.run("detach", "--topics", "probe")
    link.source.producer("never-ends").send("probe-0", ["ping"])
    rig.checks.check("a promotion does not wait for a detached topic", "Promoted 1 topic" in link.run("promote"), link.printed)


def colliding_topic(rig):
    link = copying(rig)
    for site in link.target, link.source:
        site.write(site.create("both"), site.addresses)
    link.await_status("both exists here")
    for words in ("check",), ("promote",), ("status", "--wait"):
        rig.checks.check(f"{words} fails with a way on", "`millrace link detach old --topics both`" in link.run(*words, status=1))
    update(link, ".*", "--rate", "1000000")
    link.run("detach", "--topics", "both")
    link.run("check")
    link.run("promote")
    rig.checks.equal("the colliding topic is untouched", link.target.values("both-0"), [link.target.addresses])


def late_writes(rig):
    link = copying(rig)

    def await_metric(count):
        def has_it():
            with urllib.request.urlopen(f"http://127.0.0.1:{link.target.brokers[0].admin_port}/metrics", timeout=30) as answer:
                return f'late_records{{link="old",topic="t",state="promoted"}} {count}\n' in answer.read().decode()
        link.wait(has_it, f"the metric is {count}")

    await_round(link, "other")
    link.run("promote", "--topics", "t")
    link.source.write(PLACE, "forgotten")
    await_metric(1)
    rig.checks.check("delete warns", "1 offset of t beyond the cut-over" in link.run("delete", status=1), link.printed)
    link.target.write(PLACE, "new", "new")
    back = rig.new_link("back", link.target, link.source)
    back.create("t", "--reverse", "--set-aside-tail")
    back.await_copy(PLACE)
    await_round(link, "later")
    await_metric(0)
    rig.passed("what the old site copies from the new one is no late write")


def schemas(rig):
    link = rig.new_link(source=rig.new_site().start())
    source, target = link.source, link.target
    source.create("t")
    source.write(source.create("_schemas"), "theirs")
    link.create("t", "--no-schemas")
    link.run("status", "--wait")
    rig.checks.check("--no-schemas leaves them out", "_schemas" not in target.topics())
    target.create("_schemas")
    update(link, "t")
    link.await_copy(SCHEMAS)
    rig.passed("an empty topic of schemas is taken over")
    for other in rig.new_link("second", source, target), rig.new_link("back", target, source):
        other.source.create(other.name)
        other.create(other.name)
        other.run("status", "--wait")
        rig.checks.equal(f"the link {other.name} does not mind", other.describe()["problems"], [])
    link.run("promote", "--topics", "t")
    link.run("delete")
    third = rig.new_link(source=source)
    third.target.write(third.target.create("_schemas"), "ours")
    third.create("t", "--reverse", "--set-aside-tail")
    third.await_status("an id may mean another schema")
    rig.checks.check("other schemas stay, and are a warning", "WARNING (schemas)" in third.run("check"), third.printed)
    third.target.delete("_schemas")
    third.await_copy(SCHEMAS)


def promotion_without_schemas(rig):
    link = copying(rig)
    update(link, ".*")
    link.target.write(link.target.create("_schemas"), "ours")
    link.source.write(link.source.create("_schemas"), "theirs")
    link.await_status("_schemas exists here")
    for words in ("promote", "--topics", "t"), ("promote",), ("check",), ("status", "--wait"):
        rig.checks.check(f"{words} fails with a way on", "detach old --topics _schemas`" in link.run(*words, status=1))
    link.run("detach", "--topics", "_schemas")
    link.run("promote", "--topics", "t")
    rig.checks.equal("the schemas here are untouched", link.target.values(SCHEMAS), ["ours"])


def promotion_before_schemas(rig):
    link = copying(rig)
    for name in "u", "v", "_schemas":
        await_round(link, name)
    registry = link.source.producer("registry")
    registry.send(SCHEMAS, ["new"])
    waited = link.run("promote", "--topics", "t", "--timeout", "3", status=1)
    rig.checks.check("a promotion of one topic waits for the schemas", "a transaction in _schemas-0" in waited, waited)
    registry.end(True)
    link.run("promote", "--topics", "t")
    link.source.delete("_schemas")
    link.await_stop(SCHEMAS)
    rig.checks.check("and is refused while they are stopped", "_schemas-0 is stopped" in link.run("promote", "--topics", "u", status=1))
    link.run("detach", "--topics", "_schemas")
    link.run("promote", "--topics", "u")


def schemas_of_live_topics(rig):
    source = rig.new_site().start()
    for name in "t", "u", "_schemas":
        source.write(source.create(name), "theirs")
    for pattern in "t|u", ".*":
        link = rig.new_link(source=source)
        link.create(pattern)
        link.run("status", "--wait")
        link.run("failover")
        link.target.write(SCHEMAS, "used by u")
        link.run("attach", "--topics", "t", "--set-aside-tail")
        rig.checks.equal(f"{pattern}: a live topic keeps its schemas", link.target.values(SCHEMAS), ["theirs", "used by u"])
        link.target.write(SCHEMAS, "also used by u")
        link.await_status("new schemas are not copied")
        if pattern == ".*":
            rig.checks.check("the mirror is not promoted without them", "_schemas" in link.run("promote", "--topics", "t", status=1))
        rig.checks.check("they return with the last topic", "_schemas-0 (2 from offset 1)" in link.run("attach", "--topics", "u", status=1))
        link.run("attach", "--topics", "u", "--set-aside-tail")
        link.await_copy(SCHEMAS)
        link.run("promote")


def schemas_of_unattached_topics(rig):
    """One partition of t takes writes, and the other has no leader, so t cannot be attached."""
    link = rig.new_link(source=rig.new_site().start(), target=rig.new_site(count=2, settings=["min.insync.replicas=1"]).start())
    link.source.create("t", 2)
    link.source.write(link.source.create("_schemas"), "theirs")
    link.create("t", "--replication-factor", "1")
    link.run("status", "--wait")
    link.target.brokers[1 - link.target.topics()["_schemas"]["partitions"][0]["leader_id"]].stop()
    link.run("failover", "--topics", "t", "--timeout", "3", status=1)
    link.target.write(SCHEMAS, "used by t")
    rig.checks.check("attach leaves t out", "cannot compare t" in link.run("attach", "--topics", "t", "--set-aside-tail", status=1))
    link.run("attach", "--topics", ".*", "--set-aside-tail", status=1)
    link.target.write(SCHEMAS, "also used by t")
    rig.checks.equal("and so its schemas", link.target.values(SCHEMAS), ["theirs", "used by t", "also used by t"])


def schemas_moved_first(rig):
    link = copying(rig)
    for name in "u", "_schemas":
        await_round(link, name)
    link.run("promote", "--topics", "_schemas")
    link.target.write(SCHEMAS, "ours")
    link.run("attach", "--topics", "t", "--set-aside-tail")
    rig.checks.equal("schemas that were promoted by name stay live", link.target.values(SCHEMAS), ["ours"])
    link.run("promote", "--topics", "t")


def schemas_of_another_link(rig):
    first = rig.new_link(source=rig.new_site().start())
    source, second = first.source, rig.new_link("second", first.source, first.target)
    for name in "t", "u", "v", "_schemas":
        source.write(source.create(name), "theirs")
    for link, topics in (first, "t"), (second, "u|v"):
        link.create(topics)
        link.run("status", "--wait")
    first.run("pause")
    registry = source.producer("registry")
    registry.send(SCHEMAS, ["new"])
    rig.checks.check("a promotion waits for them", "_schemas-0" in second.run("promote", "--topics", "u", "--timeout", "3", status=1))
    registry.end(True)
    first.run("resume")
    second.run("promote", "--topics", "u")
    rig.checks.equal("and has them", len(first.target.values(SCHEMAS)), 2)
    first.run("promote")
    second.await_status("schemas are not copied")
    second.run("promote")
    first.target.write(SCHEMAS, "used by u")
    first.run("attach", "--topics", "t", "--set-aside-tail")
    rig.checks.equal("the live topics of the other link keep them", first.target.values(SCHEMAS)[-1], "used by u")
    rig.checks.check("a cut says what it does to them", "cannot be decoded" in first.run("attach", "--topics", "_schemas", status=1))


def empty_schemas_of_another_link(rig):
    first = rig.new_link(source=rig.new_site().start())
    second = rig.new_link("second", first.source, first.target)
    for name in "t", "u", "_schemas":
        first.source.create(name)
    for link, topics in (first, "t"), (second, "u|v"):
        link.create(topics)
        link.run("status", "--wait")
    first.run("promote")
    await_round(second, "v")
    rig.checks.check("they stay promoted", "_schemas" not in [topic["name"] for topic in second.describe()["topics"]])


def schemas_after_a_trial(rig):
    link = copying(rig)
    update(link, "t")
    await_round(link, "_schemas")
    link.run("failover")
    link.source.write(SCHEMAS, "later")
    rig.checks.check("the schemas return with the first topic", "_schemas" in link.run("attach", "--topics", "t"), link.printed)
    link.await_copy(SCHEMAS)
    link.run("failover", "--topics", "t")
    link.source.write(SCHEMAS, "during a drill")
    rig.checks.check("also after the drill of one topic", "_schemas" in link.run("attach", "--topics", "t"), link.printed)
    link.await_copy(SCHEMAS)
    update(link, "t|u")
    link.run("promote", "--topics", "t")
    await_round(link, "u")
    rig.checks.check("a later mirror lacks them", "link attach old --topics _schemas" in link.await_status("new schemas are not copied"))
    link.run("failover", "--topics", "u")
    rig.checks.check("they stay with a topic that is live here", "_schemas" not in link.run("attach", "--topics", "u"), link.printed)
    link.run("detach", "--topics", "_schemas")
    rig.checks.equal("detaching them by name ends the problem", link.describe()["problems"], [])
    link.run("attach", "--topics", "_schemas")
    link.source.write(SCHEMAS, "attached by name")
    link.await_copy(SCHEMAS)
    rig.checks.equal("attaching them takes that order back", link.describe()["detached_topics"], ["t"])


def longer_history(rig):
    link = copying(rig)
    link.run("promote")
    link.target.trim(PLACE, 2)
    link.target.write(PLACE, "new")
    back = rig.new_link("back", link.target, link.source)
    rig.checks.check("a reversal counts the old records too", "2 offsets of t-0" in back.create(".*", "--reverse", status=1), back.printed)
    back.create(".*", "--reverse", "--keep-log-start")
    back.run("status", "--wait")
    rig.checks.check("so does an update that forgets the option", "2 offsets of t-0" in update(back, ".*", status=1), back.printed)
    back.run("promote")
    rig.checks.equal("and its advice keeps them", back.target.values(PLACE), ["a", "b", "new"])


def with_rights(rig, *rights):
    """A link of t whose user has these rights on _schemas."""
    source = rig.new_site(settings=["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
                                    "sasl.enabled.mechanisms=PLAIN",
                                    mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", user_link="secret"))])
    port = add_listeners(source.brokers[0], SECURE="SASL_PLAINTEXT")["SECURE"]
    link = rig.new_link(source=source.start(), target=rig.new_site(settings=["password.encoder.secret=of-the-target"]).start())
    source.create("_schemas")
    source.commit("billing", source.create("t"), 0)
    source.router.call(CONTROLLER, "CreateAcls", 2, creations=[
        dict(resource_type=TOPIC, resource_name=name, resource_pattern_type=3, principal="User:link", host="*", operation=operation,
             permission_type=ALLOW) for name, operation in
        [("t", READ), ("t", DESCRIBE_CONFIGS), *(("_schemas", right) for right in rights)]])
    login = client_file(rig.folder, "source", "PLAIN", "security.protocol=SASL_PLAINTEXT", username="link", password="secret")
    link.create("t", "--groups", "billing", "--source-config", login, through=f"127.0.0.1:{port}")
    link.run("status", "--wait")
    return link


def hidden_schemas(rig):
    found = with_rights(rig).run("promote")
    rig.checks.check("a promotion warns of schemas that the link cannot see", "may not describe _schemas" in found, found)
    link = with_rights(rig, ALL)
    link.await_copy(SCHEMAS)
    link.source.router.call(CONTROLLER, "DeleteAcls", 2, filters=[
        dict(resource_type_filter=TOPIC, resource_name_filter="_schemas", pattern_type_filter=3, principal_filter=None, host_filter=None,
             operation=ALL, permission_type=ALLOW)])
    link.await_status("give the link.s user Read")
    rig.checks.check("a mirror that it no longer sees blocks", "does not show these mirrors" in link.run("check", status=1), link.printed)


def missing_rights(rig):
    found = with_rights(rig, DESCRIBE).run("promote")
    for line in "lacks Describe on it: billing", "needs Read on _schemas", "users of the source cannot be listed":
        rig.checks.check(f"the promotion completes, and warns: {line}", line in found, found)


def tiered_tail(rig):
    target, _ = rig.on_directory()
    link = rig.new_link(source=rig.new_site().start(), target=target)
    link.source.write(link.source.create("t"), "theirs")
    target.write(target.create("t", settings=TIERED), "only in the bucket")
    target.fill(PLACE, 3)
    target.await_remote(PLACE)
    link.create("t", "--reverse", "--set-aside-tail")
    tool, *words = re.search("`(kafka-configs.sh .*?)`", link.await_status("remote.storage.enable=false"))[1].split()
    subprocess.run([rig.binaries / tool, "--bootstrap-server", target.addresses, *words], capture_output=True, timeout=120, check=True)
    link.await_copy(PLACE)
    rig.checks.check("records in the bucket are set aside too", b"only in the bucket" in set_aside(target))


def tiered_start(rig):
    """The bucket knows that the first records of both topics were deleted. The source has other records at those offsets."""
    target, store = rig.on_directory()
    link = rig.new_link(source=rig.new_site().start(), target=target)
    for name in "t", "unused":
        link.source.create(name)
        place = target.create(name, settings=TIERED)
        target.fill(place, 3)
        target.await_remote(place)
        target.trim(place, target.offset(place))
        link.wait(lambda place=place: not remote_segments(store, target.prefix(place)), "the segments leave the bucket")
    link.source.write(PLACE, "theirs")
    link.create("t|unused", "--reverse", "--set-aside-tail")
    link.await_copy(PLACE)
    link.run("promote")
    target.restart()
    rig.checks.equal("a promoted copy goes on at its own end", [target.write(place, "new") for place in (PLACE, "unused-0")], [1, 0])
    rig.checks.equal("and keeps its records", target.values(PLACE), ["theirs", "new"])


def second_attempt(rig):
    link = copying(rig, source=rig.source)
    link.run("promote")
    link.target.write(PLACE, "returned")
    link.run("copy-back")
    link.source.write(PLACE, "later")
    rig.checks.check("after copy-back the old copy stays", "(1 from offset 2)" in link.run("attach", "--topics", "t", "--set-aside-tail"))
    link.await_copy(PLACE)
    link.source.router.call(CONTROLLER, "CreateAcls", 2, creations=[
        dict(resource_type=CLUSTER, resource_name="kafka-cluster", resource_pattern_type=3, principal="User:ANONYMOUS", host="*",
             operation=operation, permission_type=kind) for operation, kind in ((ALL, ALLOW), (DESCRIBE, DENY))])
    link.wait(lambda: "users of the source cannot be listed" in link.run("check"), "the check ends without Describe on the cluster")
    link.run("promote")
    rig.checks.equal("the second promotion has everything", link.target.values(PLACE), ["a", "b", "returned", "later"])


PARTS = [trial_failover, unrelated_topics, restored_source, restored_first_site, restored_copy, lost_records, promoted_topic,
         narrowed_link, colliding_topic, late_writes, schemas, schemas_after_a_trial, longer_history, missing_rights, tiered_tail,
         restored_promotion, refilled_logs, inherited_compaction, diverged_trial, deleted_link, unnoticed_divergence,
         disturbed_update, one_other_batch, restored_coordinators, late_stop, unfinished_cut_over, tiered_start,
         promotion_without_schemas, promotion_before_schemas, schemas_of_live_topics, schemas_of_unattached_topics, replaced_and_deleted,
         schemas_moved_first, schemas_of_another_link, hidden_schemas, empty_schemas_of_another_link]


def main(binaries, kind, *chosen):
    def make_source(stack, folder, jars):
        return jars and kraft_site(stack, jars, folder, settings=[
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true"])

    return run_parts("link_attach", [second_attempt] if kind == "kafka" else PARTS, binaries, chosen, make_source, kind)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
