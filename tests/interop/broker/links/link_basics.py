#!/usr/bin/env python3
"""The life of a link between two single brokers: the copy, its promotion, the way back, and the end of the feature level.

Usage: link_basics.py BIN
"""
import contextlib
import json
import pathlib
import signal
import subprocess
import sys
import tempfile

from kazoo.client import KazooClient

from harness.kafka_servers import Checks
from harness.servers.link_sites import EPOCH_DISTANCE, LINK_FEATURE, Link
from harness.servers.sites import COMPACTED, millrace_site

checks = Checks("link_basics")
ORDERS = "orders-0"


def lower_level(binaries, site):
    return subprocess.run([binaries / "kafka-features.sh", "--bootstrap-server", site.addresses, "downgrade", "--feature",
                           f"{LINK_FEATURE}=0"], capture_output=True, text=True, timeout=60, check=False)


def copy(binaries, link):
    first, second = link.source, link.target
    first.create("orders", 2, {"max.message.bytes": "500000"})
    first.create("private")
    first.producer().send(ORDERS, ["a", "b"])
    payer = first.producer("payer")
    for commit in False, True:
        payer.send(ORDERS, ["c"])
        payer.end(commit)
    first.commit("billing", ORDERS, 2)
    first.commit("other", ORDERS, 1)
    checks.check("create names the topics", "orders" in link.create("ord.*", "--groups", "billing"), link.printed)
    link.await_copy(ORDERS, "orders-1")
    checks.equal("a consumer gets only the committed records", second.records(ORDERS), first.records(ORDERS))
    checks.check("other topics are not copied", "private" not in second.topics())
    checks.check("the leader epoch is above the source's", second.leader_epoch(ORDERS) >= first.leader_epoch(ORDERS) + EPOCH_DISTANCE)
    checks.check("a write is refused", second.is_read_only(ORDERS))
    checks.equal("the settings are copied", second.settings("orders")["max.message.bytes"], "500000")
    link.await_offsets("billing", {ORDERS: 2})
    checks.equal("other groups are not copied", second.committed("other"), {})
    checks.check("the status shows the state", "mirroring" in link.run("status", "--wait"), link.printed)
    checks.check("it is JSON on request", first.cluster_id() in json.dumps(json.loads(link.run("status", "--json"))), link.printed)
    checks.check("a link with mirror topics is not deleted", "orders" in link.run("delete", status=1), link.printed)
    checks.check("its level is not lowered", lower_level(binaries, second).returncode != 0)


def promote(link):
    first, second = link.source, link.target
    first.write(ORDERS, "last")
    end = first.offset(ORDERS)
    first.commit("billing", ORDERS, end)
    link.run("check")
    link.run("promote")
    checks.equal("the promotion has waited for the last record", second.batches(ORDERS), first.batches(ORDERS))
    checks.equal("and for the last commit", second.committed("billing"), {ORDERS: end})
    checks.equal("the status has the cut-over offset", link.partition(ORDERS)["cut_over_offset"], end)
    producer = second.producer()
    checks.check("a new producer has an id that the source has not given out", producer.id >= 1 << 48, producer.id)
    checks.equal("its record follows the copy", producer.send(ORDERS, ["new"])[0]["offset"], end)
    second.commit("billing", ORDERS, end + 1)


def go_back(link):
    second, first = link.source, link.target
    link.create("orders", "--groups", "billing", "--reverse")
    link.await_copy(ORDERS, "orders-1")
    checks.check("the reversed link makes the old topic a mirror", first.is_read_only(ORDERS))
    link.run("promote")
    checks.equal("the group goes on where it was", first.committed("billing"), second.committed("billing"))
    first.write(ORDERS, "home")
    checks.equal("the first cluster has all records", first.values(ORDERS), [*second.values(ORDERS), "home"])


def miss_notice(link):
    """A broker stands still while the notice of the next phase comes and is deleted."""
    link.source.create("missed", 2)
    link.source.write("missed-0", "copied")
    link.create("missed")
    link.run("status", "--wait")
    with contextlib.closing(KazooClient(link.target.coordinator.address)) as tree:
        tree.start()
        controller = json.loads(tree.get("/controller")[0])["brokerid"]
        link.options = ["--bootstrap-server", link.target.brokers[controller].address]
        other = link.target.brokers[1 - controller].process
        before = set(tree.get_children("/config/changes"))
        other.send_signal(signal.SIGSTOP)
        failover = subprocess.Popen(link.command("failover"), stdout=subprocess.DEVNULL)
        try:
            link.wait(lambda: set(tree.get_children("/config/changes")) - before, "the failover has begun")
            for notice in set(tree.get_children("/config/changes")) - before:
                tree.delete(f"/config/changes/{notice}")
            other.send_signal(signal.SIGCONT)
            link.wait(lambda: failover.poll() is not None, "the failover ends")
            checks.equal("a failover ends although a broker has missed a notice", failover.returncode, 0)
        finally:
            failover.kill()
            tree.stop()


def go_back_after_commit(there, back):
    """The old primary commits a transaction that the failover has aborted, and compacts the value before it away."""
    old, new = there.source, there.target
    place = old.create("table", 1, {"cleanup.policy": "compact", "segment.bytes": "4000", "min.cleanable.dirty.ratio": "0.01"})
    kept = old.producer().send(place, ["key"])[0]["value"]
    payer = old.producer("late")
    payer.send(place, ["key"])
    for size in 3500, 1000:  # the second record begins a segment, which the marker will share
        old.send(place, [(f"filler-{size}", "x" * size)])
    there.create("table")
    there.await_copy(place)
    there.run("failover")
    payer.end(True)

    def replicas_with_value():
        return sum(kept.encode() in b"".join(old.batches(place, ("broker", number))) for number in range(len(old.brokers)))

    there.wait(lambda: replicas_with_value() == 0, "the old primary has compacted the topic")
    back.create("table", "--reverse", "--set-aside-tail")
    back.wait(lambda: back.partition(place) and old.batches(place)[-1:] == new.batches(place)[-1:], "the old primary has caught up")
    checks.equal("each of its replicas has the value again", replicas_with_value(), len(old.brokers))


def go_back_late(there, back):
    """The old primary takes a record just before the way back, which must not hide how long it has been behind."""
    old, new = there.source, there.target
    place = old.create("late", 1, COMPACTED | {"delete.retention.ms": "5000"})
    old.send(place, [("deleted", "value")])
    there.create("late")
    there.await_copy(place)
    there.run("failover")
    new.send(place, [("deleted", None)])
    there.wait(lambda: new.write(place, "filler") and all(key == "key" for _, key, _ in new.records(place)), "the tombstone is gone")
    old.write(place, "tail")
    back.create("late", "--reverse", "--set-aside-tail")
    back.wait(lambda: back.partition(place).get("is_stopped") or old.batches(place)[-1:] == new.batches(place)[-1:], "the copy has begun")
    checks.check("the way back stops at the removed tombstone", "--copy-anew" in back.partition(place)["problem"], back.partition(place))


def main(binaries):
    binaries = pathlib.Path(binaries).resolve()
    with tempfile.TemporaryDirectory(prefix="link-") as folder, contextlib.ExitStack() as stack:
        first, second = (millrace_site(stack, binaries, pathlib.Path(folder) / name).start() for name in ("first", "second"))
        there, back = Link(binaries, "there", first, second), Link(binaries, "back", second, first)
        try:
            copy(binaries, there)
            promote(there)
            go_back(back)
            for link in there, back:
                link.run("delete")
                lowered = lower_level(binaries, link.target)
                checks.check(f"after the deletion of '{link.name}' the level is lowered", lowered.returncode == 0, lowered)
                link.target.write(ORDERS, "free")
                checks.equal("its topics stay", link.target.values(ORDERS)[-1], "free")
            pair = millrace_site(stack, binaries, pathlib.Path(folder) / "pair", 2).start()
            miss_notice(Link(binaries, "pair", first, pair))
            go_back_after_commit(Link(binaries, "out", pair, second), Link(binaries, "home", second, pair))
            third, fourth = (millrace_site(stack, binaries, pathlib.Path(folder) / name).start() for name in ("third", "fourth"))
            go_back_late(Link(binaries, "there", third, fourth), Link(binaries, "back", fourth, third))
        except AssertionError as error:
            checks.check("the test comes to its end", False, error)
        if checks.failures:
            print(first.report(), second.report(), sep="\n")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
