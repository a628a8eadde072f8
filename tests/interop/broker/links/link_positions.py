#!/usr/bin/env python3
"""What clients find after a cut-over: no added record, and their groups and queues where they were.

Usage: link_positions.py BIN [CASE...]. The case from_kafka needs a JDK and Maven, and runs only if it is named.
"""
import contextlib
import pathlib
import subprocess
import sys
import tempfile

from harness.clients.aged_clients import ACCEPT, ClassicMember, Worker
from harness.clients.aged_router import CONTROLLER
from harness.faults.kafka_proxy import KafkaProxy
from harness.kafka_messages import values_of
from harness.kafka_servers import WITH_FEATURES, Checks
from harness.scenarios.aged_ledger import Ledger
from harness.servers.kraft import kafka_4_jars
from harness.servers.link_sites import Link
from harness.servers.sites import kraft_site, millrace_site
from harness.zk_servers import SKIPPED

checks = Checks("link_positions")
PLACE, GROUP_RESOURCE, LOCK = "t-0", 32, "share.record.lock.duration.ms"
RESET, ISOLATION, CLUSTER_AUTHORIZATION_FAILED = "share.auto.offset.reset", "share.isolation.level", 31
GROUP_AUTHORIZATION_FAILED, POLICY_VIOLATION = 30, 44


class Sites:
    """East has the topic t with ten batches, and west can copy it."""

    def __init__(self, stack, binaries, folder):
        self.stack, self.binaries, self.folder = stack, binaries, folder

    def site(self, name, count=1, settings=()):
        return millrace_site(self.stack, self.binaries, self.folder / name, count, [*WITH_FEATURES, *settings]).start()

    def begin(self, east=None, west=None, partitions=1):
        east, west = east or self.site("east"), west or self.site("west")
        east.create("t", partitions)
        fill(east, 10)
        return east, west, Link(self.binaries, "l", east, west)


def fill(site, count):
    for number in range(count):
        site.write(PLACE, f"{site.folder.name} {number}")


def follow(link, *words):
    link.create(".*", "--groups", ".*", *words)
    link.run("status", "--wait")


def restart(site):
    for broker in site.brokers:
        broker.kill()
    site.start()


def ledger_of(site):
    ledger = Ledger(topics={"t": dict(replicas=[[0]])})
    ledger.topic_id = lambda name: site.topics()[name]["topic_id"]
    return ledger


def set_group(site, name, value):
    site.router.call(CONTROLLER, "IncrementalAlterConfigs", 1, resources=[dict(
        resource_type=GROUP_RESOURCE, resource_name="q", configs=[dict(name=name, config_operation=int(value is None), value=value)])])


def group_setting(site, name):
    found = site.router.call(CONTROLLER, "DescribeConfigs", 2,
                             resources=[dict(resource_type=GROUP_RESOURCE, resource_name="q", configuration_keys=[name])])
    return found["results"][0]["configs"][0]["value"]


def set_start(site, offset, expect=()):
    return site.router.call(("group", "q"), "AlterShareGroupOffsets", 0, group_id="q", expect=expect,
                            topics=[dict(topic_name="t", partitions=[dict(partition_index=0, start_offset=offset)])])


def start_of(site):
    return values_of(site.router.call(("group", "q"), "DescribeShareGroupOffsets", 0, groups=[dict(group_id="q", topics=None)]),
                     "start_offset")


def work(link, site, count, leaves=True, unfinished=0):
    """A member of the queue q gets so many records, and finishes all but the first `unfinished`. Returns the offset of the first."""
    worker = Worker(site.router, ledger_of(site), "q", "t")
    site.router.until("the worker joins", worker.heartbeat)
    first = min(link.wait(lambda: values_of(site.router.until("it fetches", lambda: worker.in_session(
        "ShareFetch", PLACE, 0, max_wait_ms=5000, min_bytes=1, max_records=count, batch_size=count)), "first_offset"), "it gets records"))
    worker.in_session("ShareAcknowledge", PLACE, -1,
                      [dict(first_offset=first + unfinished, last_offset=first + count - 1, acknowledge_types=[ACCEPT])])
    if leaves:
        worker.leave()
        site.router.close()  # Kafka keeps the queue in memory until then
    return first


def join(site):
    member = ClassicMember(site.router, ledger_of(site), "g", "t")
    site.router.until("a consumer joins", member.heartbeat)
    return member


def no_added_record(sites):
    east, west, link = sites.begin(west=sites.site("west", 2, ["min.insync.replicas=1"]))
    for producer_id in 1, 2, 3:
        east.first_batch_of(PLACE, producer_id)
    follow(link, "--replication-factor", "2")
    link.run("promote")
    checks.equal("a promotion leaves the log as it is", west.batches(PLACE), east.batches(PLACE))
    link.run("delete")
    restart(west)
    checks.equal("a copied producer id is free after a crash", west.first_batch_of(PLACE, 1), 13)
    for producer_id, broker in enumerate(west.brokers, 2):
        link.wait(west.is_in_sync, "both replicas are in sync")
        broker.stop()
        checks.equal("and on each replica", west.first_batch_of(PLACE, producer_id), 12 + producer_id)
        checks.equal("which still knows a repeated batch of this cluster", west.first_batch_of(PLACE, 1), 13)
        west.start()


def queue_moves(sites, source=None):
    east, west, link = sites.begin(source)
    set_group(east, "share.auto.offset.reset", "earliest")
    set_group(east, LOCK, "20000")
    work(link, east, 4)
    follow(link)
    link.wait(lambda: group_setting(west, LOCK) == "20000", "the setting is copied")
    set_group(west, LOCK, "25000")
    set_group(east, "share.auto.offset.reset", None)
    link.run("promote")
    checks.equal("a setting follows unless it was changed here", [group_setting(west, name) for name in ("share.auto.offset.reset", LOCK)],
                 ["latest", "25000"])
    fill(west, 5)
    checks.equal("the queue goes on after its finished records", work(link, west, 8), 4)
    link.run("copy-back")
    checks.equal("and again after copy-back", work(link, east, 3), 12)
    checks.equal("which brings its settings", group_setting(east, LOCK), "25000")


def unstarted_queue(sites):
    east, west, link = sites.begin()
    set_group(east, "share.auto.offset.reset", "earliest")
    follow(link)
    link.run("promote")
    checks.equal("a queue that has not started has its settings", group_setting(west, "share.auto.offset.reset"), "earliest")


def settings_go_back(sites):
    east, west, link = sites.begin()
    set_group(east, RESET, "earliest")
    set_group(east, LOCK, "20000")
    follow(link)
    link.run("promote")
    set_group(west, RESET, None)
    set_group(west, ISOLATION, "read_committed")
    set_group(east, LOCK, "25000")
    west.trim(PLACE, west.write(PLACE, "deleted") + 1)
    checks.check("copy-back names the clients that show its markers", "kafka-go" in link.run("copy-back"))
    checks.equal("what was deleted or set here goes back, and a change at the source stays",
                 [group_setting(east, name) for name in (RESET, ISOLATION, LOCK)], ["latest", "read_committed", "25000"])


def settings_after_a_failover(sites):
    east, west, link = sites.begin()
    set_group(east, RESET, "earliest")
    follow(link)
    link.wait(lambda: group_setting(west, RESET) == "earliest", "an unstarted queue's setting is copied without a promotion")
    link.run("failover")
    set_group(west, RESET, None)
    set_group(east, LOCK, "25000")
    back = Link(sites.binaries, "back", west, east)
    follow(back, "--reverse")
    back.run("promote")
    checks.equal("a deletion comes back, and a setting that was never copied stays",
                 [group_setting(east, name) for name in (RESET, LOCK)], ["latest", "25000"])


def groups_that_cannot_follow(sites):
    east, _, link = sites.begin()
    east.commit("app", PLACE, 1)
    proxy = sites.stack.enter_context(KafkaProxy(east.brokers[0].port))
    proxy.edits = {"ListGroups": lambda got: got["groups"][0].update(group_type="streams"),
                   "ListConfigResources": lambda got: got.update(error_code=CLUSTER_AUTHORIZATION_FAILED)}
    link.create("t", "--groups", ".*", through=proxy.address)
    link.run("status", "--wait")
    found = link.run("check")
    for line in "group.protocol=classic here: app", "queues that have not started":
        checks.check(f"the check warns: {line}", line in found, found)


def failover_after_the_wait(sites):
    east, west, link = sites.begin()
    set_start(east, 4)
    east.commit("g", PLACE, 6)
    follow(link)
    east.kill()
    checks.check("a failover after the wait misses no position", "without a position" not in link.run("failover"), link.printed)
    checks.equal("the wait has covered groups and queues", (west.committed("g"), start_of(west)), ({PLACE: 6}, [4]))


def positions_without_a_coordinator(sites):
    east, _, link = sites.begin(west=sites.site("west", 1, ["offsets.topic.replication.factor=3"]))
    set_start(east, 4)
    east.commit("g", PLACE, 6)
    link.create(".*", "--groups", ".*")
    link.await_status("no coordinator here yet")
    waited = link.run("status", "--wait", "--timeout", "2", status=1)
    checks.check("the wait says what it lacks", "not all stored yet: cannot commit" in waited, waited)
    east.kill()
    link.wait(lambda: "Problem (source)" in link.run("status"), "the source is missed")
    output = link.run("failover")
    for line in "no round of positions has completed for t", "were not stored: g, q;":
        checks.check(f"the failover warns: {line}", line in output, output)


def positions_of_a_deleted_topic(sites):
    """A coordinator that is down during a deletion keeps the offsets. Their metadata exceeds its limit when it is back."""
    settings = ["offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1", "default.replication.factor=1"]
    east, west, link = sites.begin(west=sites.site("west", 2, settings))
    link.create(".*")
    west.committed("g")
    home = west.router.call(("group", "g"), "FindCoordinator", 3, key="g")["node_id"]
    west.router.call(CONTROLLER, "CreateTopics", 5, timeout_ms=30_000, topics=[
        dict(name="u", num_partitions=-1, replication_factor=-1, assignments=[dict(partition_index=0, broker_ids=[1 - home])])])
    west.router.call(("group", "g"), "OffsetCommit", 8, group_id="g", topics=[dict(name="u", partitions=[
        dict(partition_index=0, committed_offset=7, committed_metadata="a long note")])])
    west.brokers[home].stop()
    west.delete("u")
    east.write(place := east.create("u"), "first")
    link.await_status("u is not created until old positions")
    checks.check("no mirror is created while the coordinator is down", "u" not in west.topics(), west.topics())
    west.brokers[home].settings.append("offset.metadata.max.bytes=4")
    west.start()
    link.run("status", "--wait")
    checks.equal("the group has no position in the mirror", west.committed("g").get(place, -1), -1)
    checks.equal("which has all records", west.values(place), east.values(place))


def refused_positions(sites):
    east, _, link = sites.begin()
    east.commit("g", PLACE, 6)
    proxy = sites.stack.enter_context(KafkaProxy(east.brokers[0].port))
    proxy.edits = {"OffsetFetch": lambda got: got.update(error_code=GROUP_AUTHORIZATION_FAILED)}
    link.create("t", "--groups", ".*", through=proxy.address)
    checks.check("a refused group is shown, and holds no wait up", "group g" in link.run("status", "--wait"), link.printed)
    checks.check("the failover names it", "were not stored: g;" in link.run("failover"), link.printed)


def from_kafka(sites):
    queue_moves(sites, kraft_site(sites.stack, kafka_4_jars(), sites.folder / "kafka", settings=WITH_FEATURES).start())


def cut_lowers_all(sites):
    east, west, link = sites.begin()
    set_start(east, 10)
    east.commit("reset", PLACE, 8)
    follow(link)
    link.await_offsets("reset", {PLACE: 8})
    link.run("failover")
    fill(east, 20)
    east.commit("g", PLACE, 30)
    join(east)
    work(link, east, 20, leaves=False)
    fill(west, 30)
    west.commit("reset", PLACE, 3)
    back = Link(sites.binaries, "back", west, east)
    follow(back, "--reverse", "--set-aside-tail")
    back.run("promote")
    checks.equal("a cut lowers a group with members", east.committed("g"), {PLACE: 10})
    checks.equal("and a queue with members", work(back, east, 5), 10)
    checks.equal("a reset at the other site comes back", east.committed("reset"), {PLACE: 3})


def fail_over_shortened(sites, unfinished=None, state_on=2, groups_on=2, is_reset=False):
    """Broker 1 has only ten of twenty records, and leads at the failover. Broker 0 is down then. With `unfinished`, the queue is
    consumed at the mirror, and with `is_reset` it is moved there by hand."""
    east, west, link = sites.begin(west=sites.site("west", 3, ["min.insync.replicas=1"]))
    for name, brokers, count in ("t", [0, 1], 1), ("__consumer_offsets", [groups_on], 2), ("__share_group_state", [state_on], 1):
        west.router.call(CONTROLLER, "CreateTopics", 5, timeout_ms=30_000, topics=[dict(
            name=name, num_partitions=-1, replication_factor=-1,
            assignments=[dict(partition_index=index, broker_ids=brokers) for index in range(count)])])
    ahead, behind, _ = west.brokers
    west.offset(PLACE)
    set_start(east, 9)
    follow(link, "--reverse")
    link.wait(lambda: west.is_in_sync() and len(west.batches(PLACE, ("broker", 1))) == 10, "both replicas have the records")
    set_start(west, 9)
    behind.stop()
    fill(east, 10)
    link.await_copy(PLACE)
    if unfinished is not None:
        work(link, west, 11, unfinished=unfinished)
    elif is_reset:
        set_start(west, 20)
    else:
        set_start(east, 20)
        link.wait(lambda: start_of(west) == [20], "the queue is copied")
    east.kill()
    ahead.stop()
    behind.start()
    west.router.call(CONTROLLER, "ElectLeaders", 2, election_type=1, topic_partitions=[dict(topic="t", partitions=[0])])
    output = link.run("failover", "--timeout", "60")
    checks.equal("the failover warns only if it could not lower the queue", "may skip new records" in output, 0 in (state_on, groups_on))
    return west, link


def shortened_mirror(sites, unfinished=None, state_on=2):
    west, link = fail_over_shortened(sites, unfinished, state_on)
    if state_on == 0:
        west.start()
        link.wait(lambda: start_of(west) == [10], "the queue is lowered when its state is back")
    fill(west, 15)
    if unfinished:
        work(link, west, 1)
    checks.equal("the queue gets the first new record", (west.values(PLACE)[10], work(link, west, 1)), ("west 0", 10))


def finished_beyond_the_end(sites):
    shortened_mirror(sites, unfinished=1)


def consumed_with_state_down(sites):
    west, link = fail_over_shortened(sites, unfinished=1, state_on=0)
    fill(west, 15)
    west.start()
    check_late_lowering(west, link)


def check_late_lowering(west, link, first=9):
    link.wait(lambda: "may skip" not in link.run("status"), "the positions are lowered")
    checks.equal("the lowered queue skips nothing", [work(link, west, 1), work(link, west, 1)], [first, first + 1])
    link.run("delete")


def fetch_before_the_lowering(sites, is_reset=False):
    """The state can be read, but the group's coordinator is away, and it is another broker."""
    west, link = fail_over_shortened(sites, unfinished=None if is_reset else 1, groups_on=0, is_reset=is_reset)
    fill(west, 15)
    worker = Worker(west.router, ledger_of(west), "q", "t")
    early = west.router.until("it fetches", lambda: worker.in_session("ShareFetch", PLACE, 0, max_wait_ms=3000, min_bytes=1,
                                                                      max_records=5, batch_size=5))
    checks.equal("the queue waits until it is lowered", values_of(early, "first_offset"), [])
    checks.check("the link stays until then", "has yet to lower" in link.run("delete", status=1))
    west.start()
    check_late_lowering(west, link, 10 if is_reset else 9)


def reset_and_never_loaded(sites):
    fetch_before_the_lowering(sites, is_reset=True)


def reset_with_state_down(sites):
    west, link = fail_over_shortened(sites, state_on=0, is_reset=True)
    fill(west, 15)
    refusal = set_start(west, 22, expect={POLICY_VIOLATION})
    checks.check("a reset that the lowering would undo is refused", "has yet to lower" in str(refusal), refusal)
    checks.check("the check shows what is owed", "may skip new records" in link.run("check"))
    west.start()
    check_late_lowering(west, link, 10)
    set_start(west, 22)
    checks.equal("afterwards it counts", work(link, west, 1), 22)


def queue_state_down(sites):
    shortened_mirror(sites, state_on=0)


def source_goes_back(sites):
    """The link takes some seconds to stop for a leader epoch that went back, and reads the source's positions meanwhile."""
    east, west, link = sites.begin(sites.site("east", 2))
    east.commit("g", PLACE, 10)
    set_start(east, 10)
    east.kill()
    subprocess.run(["cp", "-a", "--sparse=always", east.folder, sites.folder / "old"], check=True)
    east.start()
    follow(link, "--replication-factor", "1")
    for broker in east.brokers * 3:
        link.wait(east.is_in_sync, "both replicas are in sync")
        broker.stop()
        east.start()
    fill(east, 10)
    link.await_copy(PLACE)
    link.await_offsets("g", {PLACE: 10})
    link.wait(lambda: start_of(west) == [10], "the queue is copied")
    east.kill()
    east.folder.rename(sites.folder / "lost")
    (sites.folder / "old").rename(east.folder)
    fill(east.start(), 5)
    east.commit("g", PLACE, 15)
    set_start(east, 15)
    checks.check("the link stops", "epoch went back" in link.await_stop(PLACE))
    link.run("failover")
    checks.equal("positions among other records are not copied", (west.committed("g"), start_of(west)), ({PLACE: 10}, [10]))


def three_ways(sites):
    east, west, link = sites.begin()
    groups = "g", "moved", "torn"
    for group in groups:
        east.commit(group, PLACE, 5)
    set_start(east, 5)
    follow(link)
    for group in groups:
        link.await_offsets(group, {PLACE: 5})
    link.wait(lambda: start_of(west) == [5], "the queue is copied")
    west.router.call(("group", "g"), "LeaveGroup", 1, group_id="g", member_id=join(west).member_id)
    for group, offset in zip(groups, (5, 10, 10), strict=True):
        west.commit(group, PLACE, offset)
    west.brokers[0].stop()
    for group in "g", "torn":
        east.commit(group, PLACE, 2)
    set_start(east, 2)
    west.start()
    link.await_offsets("g", {PLACE: 2})
    link.run("status", "--wait")
    checks.check("the check names a conflict", "group torn: it is at offset 10 of t-0 here, and at 2" in link.run("check", status=1))
    checks.check("which holds the promotion up", "torn" in link.run("promote", "--timeout", "3", status=1), link.printed)
    west.commit("torn", PLACE, 2)
    checks.check("the promotion names a difference", "group moved" in link.printed + link.run("promote"), link.printed)
    checks.equal("progress here stays, and the reset of a queue follows", (west.committed("moved"), start_of(west)), ({PLACE: 10}, [2]))
    west.commit("g", PLACE, 1)
    east.commit("torn", PLACE, 7)
    link.run("copy-back")
    checks.equal("copy-back compares in the same way", [east.committed(group)[PLACE] for group in groups], [1, 10, 7])


def broker_down(sites):
    single = [f"{name}=1" for name in ("offsets.topic.replication.factor", "min.insync.replicas")]
    east, west, link = sites.begin(west=sites.site("west", 2, single), partitions=2)
    payer = east.producer("payer")
    for place in east.places("t"):
        payer.send(place, ["open"])
    follow(link, "--replication-factor", "1")
    up, down = (f"t-{each['partition_index']}" for each in sorted(west.topics()["t"]["partitions"], key=lambda each: each["leader_id"]))
    end = west.offset(up)
    for group in "a", "b":  # one for each coordinator
        west.commit(group, up, 99)
    for group in "e", "f":  # as if the coordinator's clock were ahead
        west.router.call(("group", group), "OffsetCommit", 1, group_id=group, topics=[dict(name="t", partitions=[
            dict(partition_index=int(up[2:]), committed_offset=end + 2, commit_timestamp=1 << 42, committed_metadata="")])])
    west.brokers[1].stop()
    with subprocess.Popen(link.command("failover", "--timeout", "90"), stdout=subprocess.DEVNULL) as failover:
        link.wait(lambda: f"{down}; 1 of the topic's 2 partitions take writes" in link.topic("t")["waiting_for"], "one is released")
        checks.equal("a partition takes writes while another one has no leader", west.write(up, "new"), end + 1)
        (served,) = (each["partition_index"] for each in west.topics()["__consumer_offsets"]["partitions"] if each["leader_id"] == 0)
        west.commit("dc"[served], up, end + 2)
        west.start()
    checks.equal("the other one follows", (failover.returncode, link.topic("t")["aborted_count"]), (0, 2))
    west.write(down, "new")
    checks.equal("without its open transaction", west.values(down)[-1:], ["new"])
    for group in "abef":
        link.await_offsets(group, {up: end})
    checks.equal("a commit since the release stays", west.committed("dc"[served]), {up: end + 2})


def too_few_replicas(sites):
    east, west, link = sites.begin(west=sites.site("west", 2, [f"group.{LOCK}=25000", "group.share.min.record.lock.duration.ms=25000"]))
    set_start(east, 0)
    set_group(east, LOCK, "20000")
    follow(link, "--replication-factor", "2")
    link.wait(lambda: "20000 at the source and 25000 here" in link.run("status"), "a setting beyond the bounds is shown")
    west.commit("g", PLACE, 99)
    west.brokers[1].stop()
    checks.check("a group that cannot be written holds no failover up", link.run("failover", "--timeout", "30"))
    west.start()
    link.await_offsets("g", {PLACE: 10})


def large_copy_back(sites):
    east, west, link = sites.begin(partitions=3)
    east.create("strict", 1, {"max.message.bytes": "30000"})
    east.create("canary")
    follow(link)
    link.run("detach", "--topics", "canary")
    link.run("promote")
    places = west.places("t", "strict")
    for number in range(100):
        for place in places:
            west.write(place, f"{number} " + "x" * 17_000)
    checks.check("a detached topic is named and left out", "canary was detached" in link.run("copy-back"))
    checks.check("all records are back, also where batches must stay small", all(east.records(at) == west.records(at) for at in places))
    checks.check("elsewhere they take few requests", len(east.batches("t-1")) < 20)


def main(binaries, *names):
    if "from_kafka" in names and kafka_4_jars() is None:
        print("skipped: Kafka 4 cannot be had on this machine")
        return SKIPPED
    usual = [no_added_record, queue_moves, unstarted_queue, cut_lowers_all, three_ways,
             source_goes_back, broker_down, too_few_replicas, large_copy_back,
             settings_go_back, settings_after_a_failover, groups_that_cannot_follow,
             failover_after_the_wait, positions_without_a_coordinator, refused_positions,
             shortened_mirror, finished_beyond_the_end, queue_state_down, consumed_with_state_down, fetch_before_the_lowering,
             reset_and_never_loaded, reset_with_state_down, positions_of_a_deleted_topic]
    for case in [globals()[name] for name in names] or usual:
        with tempfile.TemporaryDirectory(prefix="positions-") as folder, contextlib.ExitStack() as stack:
            try:
                case(Sites(stack, pathlib.Path(binaries).resolve(), pathlib.Path(folder)))
            except AssertionError as error:
                checks.check(f"{case.__name__} comes to its end", False, error)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
