#!/usr/bin/env python3
"""What a link makes of everything that a source can give it, and of the source's accidents. Each stop is followed by the command that
its message names. The source is one broker of Kafka 4 with KRaft, or of Millrace.

Usage: link_sources.py BIN kafka|millrace [PART...]. Exits with status 77 (skipped) without kcat, a JDK or Maven.
"""
import shutil
import signal
import subprocess
import sys
import time

from harness.clients.aged_clients import ClassicMember, Producer
from harness.clients.aged_router import CONTROL, CONTROLLER
from harness.clients.link_readers import compiled, java_readers, kcat_reader
from harness.faults.kafka_proxy import KafkaProxy, each_partition
from harness.kafka_messages import errors_of, values_of
from harness.kafka_servers import WITH_FEATURES, require
from harness.scenarios.aged_ledger import Ledger
from harness.servers.kraft import kafka_4_jars
from harness.servers.link_sites import EPOCH_DISTANCE
from harness.servers.rig import run_parts
from harness.servers.sites import COMPACTED, EARLIEST, POLICY_VIOLATION, header_of, kraft_site, millrace_site
from harness.waiting import holds_within

FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH = 74, 75


def proxy_for(rig, **highest_versions):
    return rig.stack.enter_context(KafkaProxy(rig.source.brokers[0].port, highest_versions))


def fill(site, topic, *values, settings=None):
    """Creates a topic with one batch for each value, and returns its place."""
    place = site.create(topic, settings=settings)
    for value in values:
        site.write(place, value)
    return place


def write_megabytes(site, topic, count):
    lines = "".join(f"{number:0999}\n" for number in range(1000 * count))
    subprocess.run(["kcat", "-b", site.addresses, "-P", "-t", topic, "-Xbatch.size=300000"], input=lines, text=True, timeout=60, check=True)


def check_kept(rig, link, place, batches, what):
    problem = link.await_stop(place)
    rig.checks.check(f"{what}: the partition stops, and the copy stays: {problem}", link.target.batches(place) == batches)
    return problem


def transactions(rig):
    source, link = rig.source, rig.new_link()
    place, payer = source.create("payments"), source.producer("payer")
    idempotent = source.producer()
    idempotent.send(place, ["a"])
    for commit in True, False, None:
        first_open = payer.send(place, ["b", "c"])[0]["offset"]
        if commit is not None:
            payer.end(commit)
    link.create("payments")
    link.await_copy(place)
    target = link.target
    rig.checks.equal("read_committed hides aborted and open transactions", target.records(place), source.records(place))
    rig.checks.check("Produce is refused", target.is_read_only(place))
    rig.checks.equal("DeleteRecords is refused", target.trim(place, 1, {POLICY_VIOLATION}), POLICY_VIOLATION)
    marker = dict(producer_id=payer.id, producer_epoch=payer.epoch, transaction_result=True, coordinator_epoch=99,
                  topics=[dict(name="payments", partition_indexes=[0])])
    answer = target.router.call(("leader", place), "WriteTxnMarkers", 1, markers=[marker], expect={POLICY_VIOLATION})
    rig.checks.equal("a marker is refused", errors_of(answer), {POLICY_VIOLATION})
    link.await_copy(place)
    rig.checks.check("a promotion waits for an open transaction", "transaction" in link.run("promote", "--timeout", "5", status=1),
                     link.printed)
    visible = source.values(place)
    rig.checks.check("a failover prints what it has aborted", "abort" in link.run("failover").lower(), link.printed)
    rig.checks.equal("the status names that transaction", link.partition(place)["aborted"],
                     [dict(producer_id=payer.id, first_offset=first_open)])
    # A producer of this cluster from before the link can have the id of a copied one.
    twin = Producer(target.router, target.ledger)
    twin.id, twin.epoch = idempotent.id, idempotent.epoch
    written = twin.send(place, ["twin"])[0]["value"]
    rig.checks.equal("a producer with a copied id is not taken for a duplicate", target.values(place), [*visible, written])
    payer.end(False)


def byte_limits(rig):
    source, link, proxy = rig.source, rig.new_link(), proxy_for(rig)
    large = source.create("cut-large")
    write_megabytes(source, "cut-large", 12)
    link.create("cut-large")
    link.await_copy(large)
    rig.checks.check("a log that takes several fetches is copied", len(link.target.batches(large)) > 30)

    def cut_last(partition):
        """As a byte limit does it, which spares the first batch."""
        if records := partition["records"]:
            partition["records"] = records[:2 * size + 30]

    small = fill(source, "cut-small", *"abcdefghi")
    size = len(source.batches(small)[0])
    proxy.edits["Fetch"] = each_partition(cut_last)
    second = rig.new_link("second", target=link.target)
    second.create("cut-small", through=proxy.address)
    second.await_copy(small)
    rig.checks.equal("a last batch that is cut short is fetched again", link.target.values(small), list("abcdefghi"))


def rate_limit(rig):
    link, place = rig.new_link(), rig.source.create("limited")
    write_megabytes(rig.source, "limited", 6)
    began = time.monotonic()
    link.create("limited", "--rate", "1000000")
    link.wait(lambda: link.partition(place).get("end_offset") == 6000, "the copy is complete")
    rig.checks.check("6 MB take at least 3 s at 1 MB/s", time.monotonic() - began >= 3, time.monotonic() - began)
    link.await_copy(place)


def refused_epochs(rig):
    source, link, proxy = rig.source, rig.new_link(), proxy_for(rig)
    place = fill(source, "fenced", "a")
    link.create("fenced", through=proxy.address)
    link.await_copy(place)
    for code in FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH:
        refused = []

        def refuse(partition, code=code, refused=refused):
            partition.update(error_code=code, records=b"", high_watermark=-1)
            refused.append(code)

        proxy.edits["Fetch"] = each_partition(refuse)
        source.write(place, "b")
        link.wait(lambda refused=refused: refused, "a fetch is refused")
        proxy.edits = {}
        link.await_copy(place)
        rig.checks.check(f"after the error {code} the copy goes on by itself", not link.partition(place)["is_stopped"])


def log_start(rig):
    source, link = rig.source, rig.new_link()
    target, keeping = link.target, rig.new_link("keeping", target=link.target)
    place, kept = source.create("trimmed"), fill(source, "untrimmed", "a", "b")
    source.write(place, "a", "b", "c")
    source.write(place, "d", "e", "f")
    source.trim(place, 4)
    link.create("trimmed")
    keeping.create("untrimmed", "--keep-log-start")
    link.await_copy(place)
    link.wait(lambda: target.offset(place, EARLIEST) == 4, "the log starts where the source's does")
    rig.checks.equal("a log start inside a batch hides the records before it", target.values(place), ["e", "f"])

    keeping.await_copy(kept)
    source.trim(kept, 1)
    source.write(kept, "c")
    source.write(place, "g")
    source.trim(place, 6)
    link.wait(lambda: target.offset(place, EARLIEST) == 6, "the log start follows the source's")
    link.await_copy(place)
    rig.checks.equal("DeleteRecords at the source erases here too", target.values(place), ["g"])
    keeping.wait(lambda: target.offset(kept) == 3, "the next record arrives")
    rig.checks.equal("unless the link keeps the log start", target.values(kept), ["a", "b", "c"])

    copied = target.batches(place)
    pause(link)
    source.write(place, "lost", "lost")
    source.write(place, "h")
    source.trim(place, 9)
    link.run("resume")
    problem = check_kept(rig, link, place, copied, "the source's log start has passed our end")
    rig.checks.check("the message names the lost range", "7" in problem and ("8" in problem or "9" in problem), problem)
    link.follow(place, "--skip-lost")
    link.await_copy(place)
    rig.checks.equal("the copy restarts there", target.records(place), [(9, "key", "h")])


def pause(link):
    """A fetch that waits at the source may still be answered, so this waits until the lag has become old or unknown."""
    link.run("pause")
    link.wait(lambda: all(not 0 <= age < 1500 for age in values_of(link.describe(), "source_age_ms")), "the link has stopped fetching")


def compact_until(link, place, is_clean):
    def holds():
        link.source.send(place, [("filler", "x" * 200)])
        return is_clean(link.source.batches(place))
    link.wait(holds, f"the source compacts {place}")


def compaction(rig):
    source, link = rig.source, rig.new_link()
    place, payer = source.create("profiles", settings=COMPACTED), source.producer("editor")
    for commit in True, False:
        payer.send(place, ["ann", "aborted" * (not commit) or "bob"])
        payer.end(commit)
    source.send(place, [("ann", "new"), ("bob", None), ("eve", "new")])
    compact_until(link, place, lambda batches: not any(b"aborted" in batch or b"value-" in batch for batch in batches))
    headers = [header_of(batch) for batch in source.batches(place)]
    rig.checks.check("the source has markers without their records", any(each.attributes & CONTROL for each in headers), headers)
    link.create("profiles")
    link.wait(lambda: link.partition(place).get("end_offset") == source.offset(place), "the copy is complete")
    rig.checks.equal("a log with gaps has the same last values", link.target.latest(place), source.latest(place))


def missed_tombstones(rig):
    source, link = rig.source, rig.new_link()
    places = [source.create(name, settings=COMPACTED | {"delete.retention.ms": "2000"}) for name in ("missed-anew", "missed-gaps")]
    for place in places:
        source.send(place, [("deleted", "old"), ("kept", "old")])
    link.create("missed-.*")
    link.await_copy(*places)
    pause(link)
    for place in places:
        source.send(place, [("deleted", None)])
    for place in places:
        compact_until(link, place, lambda batches: not any(b"deleted" in batch for batch in batches))
    link.run("resume")
    for place, remedy, keys in (places[0], "--copy-anew", {"kept", "filler"}), (places[1], "--accept-gaps", {"deleted", "kept", "filler"}):
        problem = link.await_stop(place)
        rig.checks.equal(f"a copy that has missed a tombstone stops: {problem}", link.target.values(place), ["old", "old"])
        link.follow(place, remedy)
        link.wait(lambda place=place: link.partition(place).get("end_offset") == source.offset(place), "the copy is complete")
        rig.checks.equal(f"the keys after {remedy}", {key for _, key, _ in link.target.latest(place)}, keys)


def deleted_topics(rig):
    """Before version 13 a fetch names its topic, and gets no error from a successor."""
    source, link, proxy = rig.source, rig.new_link(), proxy_for(rig, Fetch=12)
    by_name = rig.new_link("by-name", target=link.target)
    links = {fill(source, "gone", "a"): link, fill(source, "again", "a"): link, fill(source, "named", "a"): by_name}
    link.create("gone|again")
    by_name.create("named", through=proxy.address)
    for place, each in links.items():
        each.await_copy(place)
    copied = {place: link.target.batches(place) for place in links}
    for topic in "gone", "again", "named":
        source.delete(topic)
        if topic != "gone":
            fill(source, topic, "x", "y", "z")
    for place, what in zip(links, ("a deleted topic", "a topic with a new id", "the same with fetches by name"), strict=True):
        check_kept(rig, links[place], place, copied[place], what)
    rig.checks.equal("those fetches had version 12", proxy.versions("Fetch"), {12})
    link.follow("gone-0", "failover")
    link.target.write("gone-0", "b")
    rig.checks.equal("a failover makes the copy a topic of its own", link.target.values("gone-0"), ["a", "b"])
    for place in "again-0", "named-0":
        links[place].follow(place, "--copy-anew")
        links[place].await_copy(place)
        rig.checks.equal("the successor is copied on request", link.target.values(place), ["x", "y", "z"])


def growth(rig):
    source, link = rig.source, rig.new_link()
    first = fill(source, "growing", "a")
    link.create("growing.*")
    link.await_copy(first)
    source.router.call(CONTROLLER, "CreatePartitions", 2, topics=[dict(name="growing", count=3, assignments=None)], timeout_ms=30_000)
    source.write("growing-2", "b")
    later = fill(source, "growing-later", "c")
    link.await_copy("growing-2", later)
    for place in "growing-2", later:
        rig.checks.check(f"{place} is added as a mirror, with a raised epoch",
                         link.target.is_read_only(place) and link.target.leader_epoch(place) >= EPOCH_DISTANCE)


def settings(rig):
    source = rig.source
    link = rig.new_link(target=rig.new_site(settings=["log.retention.ms=604800000"]).start())
    place = fill(source, "tuned", "a", settings={"max.message.bytes": "300", "min.insync.replicas": "1", "compression.type": "producer",
                                                 "leader.replication.throttled.replicas": "*"})
    link.create("tuned")
    link.await_copy(place)
    rig.checks.equal("the source's default retention is copied", link.target.settings("tuned")["retention.ms"], "-1")
    rig.checks.equal("throttles and min.insync.replicas are left out",
                     {"min.insync.replicas", "leader.replication.throttled.replicas"} & set(link.target.settings("tuned", 1)), set())
    rig.checks.check("the check lists what is left out", "leader.replication.throttled.replicas" in link.run("check"), link.printed)
    source.configure("tuned", {"max.message.bytes": None, "retention.bytes": "1000000000"})
    link.wait(lambda: source.settings("tuned")["retention.bytes"] == "1000000000", "the source has the new settings")
    source.write(place, "b" * 1000)
    link.await_copy(place)
    for name in "max.message.bytes", "retention.bytes":
        link.wait(lambda name=name: link.target.settings("tuned")[name] == source.settings("tuned")[name], f"{name} follows")
    rig.checks.equal("a change of a setting is copied", link.target.settings("tuned")["retention.bytes"], "1000000000")


def groups(rig):
    source, link, proxy = rig.source, rig.new_link(), proxy_for(rig)
    target, place = link.target, fill(source, "read", "a", "b", "c")
    epoch = source.leader_epoch(place)
    source.commit("read-idle", place, 1, epoch)
    link.create("read", "--groups", "read-.*", through=proxy.address)
    link.await_copy(place)
    link.await_offsets("read-idle", {place: 1})
    found = target.router.call(("group", "read-idle"), "OffsetFetch", 7, group_id="read-idle", topics=None)
    rig.checks.equal("an offset keeps its epoch", values_of(found, "committed_leader_epoch"), [epoch])

    member = ClassicMember(target.router, Ledger(topics={"read": dict(replicas=[[0]])}), "read-moved", "read")
    target.router.until("a consumer joins here", member.heartbeat)
    source.commit("read-moved", place, 1)
    source.commit("read-idle", place, 2)
    link.await_offsets("read-idle", {place: 2})
    rig.checks.equal("a group with members here is left alone", target.committed("read-moved"), {})
    rig.checks.check("the check lists it", "read-moved" in link.run("check", status=1), link.printed)

    proxy.edits["Fetch"] = each_partition(lambda partition: partition.update(records=b"") or time.sleep(0.1))
    source.write(place, "d", "e")
    source.commit("read-idle", place, 5)
    link.await_offsets("read-idle", {place: 3})
    rig.checks.equal("an offset beyond the copy is held at its end", target.offset(place), 3)
    link.run("failover")
    proxy.mend()
    target.write(place, "new")
    start = target.committed("read-idle")[place]
    rig.checks.equal("after a failover the group skips no record", [each[2] for each in target.records(place) if each[0] >= start], ["new"])


def stray_files(site, place, text):
    return [file for file in site.brokers[0].data.glob(f"{place}*-stray/*") if text in file.read_bytes()]


def check_tail_is_set_aside(rig, link, place, text):
    link.follow(place, "--set-aside-tail")
    link.await_copy(place)
    rig.checks.check(f"{place} equals the source again, and its tail is set aside", stray_files(link.target, place, text))


def too_few_replicas(rig):
    source, link = rig.source, rig.new_link(target=rig.new_site(count=3).start())
    place = fill(source, "replicated", "a")
    link.create("replicated", "--replication-factor", "3")
    link.await_copy(place)
    link.wait(link.target.is_in_sync, "all replicas are in sync")
    for broker in link.target.brokers[1:]:
        broker.stop()
    line = link.await_status("min.insync.replicas")
    source.write(place, "b")

    def size():
        return values_of(link.target.router.call(("broker", 0), "DescribeLogDirs", 2, topics=None), "partition_size")
    rig.checks.check(f"below min.insync.replicas nothing is copied: {line}",
                     not holds_within(lambda: size() != [len(source.batches(place)[0])], 2, 0.2), size())
    link.target.start()
    link.await_copy(place)


def reversal(rig):
    """The first site has gone on after the failover, and has an open transaction. Both sites are Millrace."""
    first = rig.new_site().start()
    there = rig.new_link("there", source=first)
    second, back = there.target, rig.new_link("back", there.target, first)
    plain, compacted = fill(first, "plain", "copied"), first.create("compacted", settings=COMPACTED)
    first.send(compacted, [("ann", "copied")])
    there.create(".*")
    there.await_copy(plain, compacted)
    there.run("failover")
    first.producer("payer").send(plain, ["tail"])
    first.commit("readers", plain, 2)
    first.send(compacted, [("ann", "tail")])
    compact_until(there, compacted, lambda batches: not any(b"copied" in batch for batch in batches))
    second.write(plain, "new")
    refusal = back.create(".*", status=1)
    rig.checks.check("the way back needs --reverse", "--reverse" in refusal, refusal)
    back.create(".*", "--reverse", "--set-aside-tail")
    back.await_copy(plain)
    back.wait(lambda: back.topic("compacted")["lag_records"] == 0, "the compacted topic is copied")
    rig.checks.check("what the second site never got is set aside", stray_files(first, plain, b"tail"))
    rig.checks.equal("a key that only the tail had replaced has its value again", first.latest(compacted), second.latest(compacted))
    back.run("promote")
    first.producer("payer")
    first.write(plain, "home")
    rig.checks.equal("the old transaction blocks no consumer", first.values(plain), ["copied", "new", "home"])
    rig.checks.equal("a group that has read the tail skips no new record", first.committed("readers"), {plain: 1})


def lost_tails(rig):
    """To a client, a broker that comes back with a shorter log is an unclean election. Version 11 of Fetch has no epoch to compare."""
    source, link, proxy = rig.source, rig.new_link(), proxy_for(rig, Fetch=11)
    old = rig.new_link("by-epoch", target=link.target)
    links = {fill(source, f"{prefix}-{case}", "kept", "tail", "tail"): each
             for prefix, each in (("tail", link), ("v11", old)) for case in ("diverged", "shorter")}
    link.create("tail-.*")
    old.create("v11-.*", through=proxy.address)
    for place, each in links.items():
        each.await_copy(place)
    copied = {place: link.target.batches(place) for place in links}
    for each in link, old:
        pause(each)
    source.brokers[0].stop()
    for place in links:
        (source.brokers[0].data / place / f"{0:020}.log").write_bytes(copied[place][0])
    source.start()
    for place in links:
        for value in ("new", "new", "new") if "diverged" in place else ():
            source.write(place, value)
    for each in link, old:
        each.run("resume")
    for place, each in links.items():
        check_kept(rig, each, place, copied[place], place)
    rig.checks.equal("the second link has fetched with version 11", proxy.versions("Fetch"), {11})
    rig.checks.check("a promotion is refused meanwhile", "stopped" in link.run("promote", status=1), link.printed)
    link.target.brokers[0].kill()
    link.target.start()
    for place, each in links.items():
        check_kept(rig, each, place, copied[place], f"{place} after a restart here")
        epoch = link.target.leader_epoch(place)
        check_tail_is_set_aside(rig, each, place, b"tail")
        rig.checks.check("the log was cut in a new leader epoch", link.target.leader_epoch(place) > epoch)


def restart(site):
    site.brokers[0].stop()
    site.start()


def restored_source(rig):
    """A source that is restored from a backup gives out its leader epochs again."""
    source, link = rig.source, rig.new_link()
    reused, behind = fill(source, "restored-reused", "kept"), fill(source, "restored-behind", "kept")
    link.create("restored-.*")
    servers = [server.process for server in (source.coordinator, *source.brokers) if server]
    for server in servers:
        server.send_signal(signal.SIGSTOP)
    subprocess.run(["cp", "-a", "--sparse=always", source.folder, rig.folder / "backup"], check=False)
    for server in servers:
        server.send_signal(signal.SIGCONT)
    for place in reused, behind:
        restart(source)
        source.write(place, "tail")
    link.await_copy(reused, behind)
    rig.checks.check("the copy goes on through changes of the source's leader", source.leader_epoch(behind) > 1)
    copied = {place: link.target.batches(place) for place in (reused, behind)}
    pause(link)
    source.kill()
    shutil.rmtree(source.folder)
    (rig.folder / "backup").rename(source.folder)
    source.start()
    source.write(reused, "anew")
    source.write(reused, "anew")
    rig.checks.check("the source's epoch has gone back", source.leader_epoch(behind) < header_of(copied[behind][-1]).epoch)
    # It is, unless the broker has stood still for so long that it was fenced.
    is_epoch_reused = header_of(copied[reused][1]).epoch == header_of(source.batches(reused)[1]).epoch
    link.run("resume")
    check_kept(rig, link, behind, copied[behind], "an epoch that went back")
    check_tail_is_set_aside(rig, link, behind, b"tail")
    check_kept(rig, link, reused, copied[reused], "other records at the same offsets")
    link.follow(reused, "--copy-anew" if is_epoch_reused else "--set-aside-tail")
    link.await_copy(reused)
    rig.checks.equal("the copy has the source's new records", link.target.values(reused), ["kept", "anew", "anew"])


def running_consumers(rig):
    """Consumers have read offsets 0 to 29. Then the target answers at the source's address, with a whole copy or with one up to 25."""
    source, link, proxy = rig.source, rig.new_link(target=rig.new_site(settings=WITH_FEATURES).start()), proxy_for(rig)
    target, whole, short = link.target, source.create("moving-whole"), source.create("moving-short")
    classes = compiled(kafka_4_jars(), rig.folder, "LinkReaders")
    restart(source)
    for place in whole, short:
        source.write(place, *(f"old-{number}" for number in range(25)))
    link.create("moving-.*", "--groups", "moving-.*")
    link.await_copy(whole, short)
    link.run("failover", "--topics", "moving-short")
    for place in whole, short:
        source.write(place, *(f"old-{number}" for number in range(25, 30)))
    link.await_copy(whole)
    epoch = source.leader_epoch(whole)
    rig.checks.check("the batches keep the source's epoch",
                     epoch > 0 and {header_of(each).epoch for each in target.batches(whole)} == {epoch})
    readers = {"java": java_readers(rig.stack, rig.folder, classes, ["moving-whole", "moving-short"], "java=none").start(proxy.address),
               "librdkafka": kcat_reader(rig.stack, rig.folder, "librdkafka", "moving-whole").start(proxy.address)}
    link.wait(lambda: [len(each.records(name)) for name, each in readers.items()] == [60, 30], "the consumers read the source")
    protocols = {"moving-classic": "classic", "moving-modern": "consumer"}
    for group in protocols:
        source.commit(group, whole, 30, epoch)
    link.run("promote")
    new = [f"new-{number}" for number in range(10)]
    for place in whole, short:
        rig.checks.check(f"the epoch of {place} is raised twice", target.leader_epoch(place) >= epoch + 2 * EPOCH_DISTANCE,
                         (epoch, target.leader_epoch(place)))
        target.write(place, *new)
    proxy.lead_to(target.brokers[0].port)
    for name, place, what in (("java", whole, "goes on"), ("librdkafka", whole, "goes on"),
                              ("java", short, "returns to the end of a shorter copy")):
        def values(name=name, place=place):
            return [value for where, _, value in readers[name].records(name) if where == place]
        link.wait(lambda values=values: new[-1] in values(), f"{name} reads {place} here")
        rig.checks.equal(f"{name} {what}", values(), [*(f"old-{number}" for number in range(30)), *new])

    # Java reads nothing, in silence, from a committed offset whose epoch is above the leader's.
    readers["java"].kill()
    members = java_readers(rig.stack, rig.folder, classes, ["moving-whole"], *map("=".join, protocols.items())).start(target.addresses)
    for group, protocol in protocols.items():
        link.wait(lambda group=group: len(members.records(group)) >= len(new), f"{group} reads")
        rig.checks.equal(f"a {protocol} group goes on from an offset with the source's epoch",
                         [value for _, _, value in members.records(group)], new)


PARTS = [transactions, byte_limits, rate_limit, refused_epochs, log_start, compaction, missed_tombstones, deleted_topics, growth, settings,
         groups, too_few_replicas, reversal]
# These need a source whose leader epochs rise when its only broker restarts.
PARTS_FOR_KAFKA = [running_consumers, lost_tails, restored_source]


def main(binaries, kind, *chosen):
    def make_source(stack, folder, jars):
        return kraft_site(stack, jars, folder) if jars else millrace_site(stack, binaries, folder)

    require("kcat")
    return run_parts("link_sources", PARTS + PARTS_FOR_KAFKA * (kind == "kafka"), binaries, chosen, make_source, kind)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
