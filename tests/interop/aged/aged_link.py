#!/usr/bin/env python3
"""docs/operations/second-site.md on an aged cluster: a second cluster copies it, and then takes its place by a promotion or a failover.
The checker compares the second cluster with everything that the first has acknowledged.

Usage: aged_link.py BIN [PROCEDURE...]
"""
import contextlib
import copy
import subprocess
import sys

from harness.clients.aged_router import PATIENCE_SECONDS
from harness.scenarios.aged_checker import TOPIC_SOURCE, check, same
from harness.scenarios.aged_cluster import AgedCluster
from harness.scenarios.aged_ledger import OPEN, place_of
from harness.servers.aged_processes import Processes, aged_processes, run_procedures
from harness.servers.link_sites import Link
from harness.servers.sites import Site

FEATURES = ["millrace.new.cluster.features=true"]


@contextlib.contextmanager
def linked(binaries):
    """Yields an aged cluster that has had traffic and changes while it was copied, the nodes of the second cluster, and its link."""
    with aged_processes(binaries) as aged, Processes(binaries, aged.nodes.folder / "second", FEATURES) as nodes:
        link = Link(binaries, "first", Site(aged.nodes.folder, aged.nodes.brokers), Site(nodes.folder, nodes.brokers))
        try:
            nodes.start()
            link.create(".*", "--groups", ".*", "--acls", "--quotas")
            aged.traffic()
            aged.roll()
            aged.move()
            aged.add_user()
            nodes.brokers[nodes.controller()].kill()
            aged.traffic()
            nodes.start()
            yield aged, nodes, link
        except Exception:
            print(link.target.report(), flush=True)
            raise


def copied_offsets(aged, link):
    """The fixture's transactions commit offsets beyond the end of the log. A link lowers those, so that no later record is skipped."""
    return {group: {place: min(offset, link.source.offset(place)) for place, offset in offsets.items()}
            for group, offsets in aged.ledger.offsets.items()}


def first_unfinished(ledger, group):
    return {place: min(ledger.unfinished(group, place), default=ledger.end(place)) for place in ledger.accepted[group]}


def queue_starts(site, group):
    found = site.router.call(("group", group), "DescribeShareGroupOffsets", 1, groups=[dict(group_id=group, topics=None)])
    return {place_of(topic["topic_name"], each["partition_index"]): each["start_offset"]
            for topic in found["groups"][0]["topics"] for each in topic["partitions"]}


def successor(aged, nodes, link):
    """The second cluster with the ledger of the first, without what a link does not copy: passwords, broker settings, and the
    records that a queue has finished after its first unfinished one."""
    ledger, found = copy.deepcopy(aged.ledger), link.target.topics()
    ledger.cluster_id = link.target.cluster_id()
    ledger.passwords, ledger.broker_settings = {}, {}
    for group, accepted in ledger.accepted.items():
        for place, start in first_unfinished(ledger, group).items():
            accepted[place] = [offset for offset in accepted[place] if offset < start]
    for name, topic in ledger.topics.items():
        settings = link.target.settings(name, TOPIC_SOURCE)
        wanted = {key: value for key, value in topic["settings"].items() if key != "min.insync.replicas"}
        same(f"the settings of {name}", {key: link.target.settings(name)[key] for key in wanted}, wanted)
        partitions = sorted(found[name]["partitions"], key=lambda each: each["partition_index"])
        for index in range(len(partitions)):
            ledger.epochs[place_of(found[name]["topic_id"].hex(), index)] = ledger.epochs[place_of(topic["id"], index)]
        topic.update(id=found[name]["topic_id"].hex(), replicas=[each["replica_nodes"] for each in partitions], settings=settings)
    return AgedCluster(nodes.addresses, nodes, True, nodes.scram, ledger=ledger)


def check_successor(aged, nodes, link, what):
    second = successor(aged, nodes, link)
    with contextlib.closing(second.router):
        second.start_clients()
        check(second, what)
        second.roll()
        second.compact()
        check(second, f"{what}, a restart and a compaction")


def promotion(binaries):
    """The controller is killed while the promotion is under way."""
    with linked(binaries) as (aged, nodes, link):
        findings = link.run("check")
        assert all(user in findings for user in aged.ledger.passwords) and "transfers" in findings, findings
        with subprocess.Popen(link.command("promote")) as command:
            link.wait(lambda: link.topic("transfers")["state"] == "promoting", "the promotion waits for the open transactions")
            nodes.brokers[nodes.controller()].kill()
            for payer in aged.payers:
                payer.end(commit=True)
            nodes.start()
            same("the exit status of the promotion", command.wait(2 * PATIENCE_SECONDS), 0)
        aged.ledger.offsets = copied_offsets(aged, link)
        aged.nodes.stop()
        check_successor(aged, nodes, link, "a promotion")


def failover(binaries):
    """The source is lost with open transactions, when everything has been copied."""
    with linked(binaries) as (aged, nodes, link):
        ledger, source, target = aged.ledger, link.source, link.target
        for place in ledger.places():
            link.wait(lambda place=place: target.offset(place) == source.offset(place), f"{place} is copied")
        ledger.offsets = copied_offsets(aged, link)
        for group, offsets in ledger.offsets.items():
            link.await_offsets(group, offsets)
        for group in ledger.accepted:
            link.wait(lambda group=group: queue_starts(target, group) == first_unfinished(ledger, group), f"{group} is copied")
        for broker in aged.nodes.brokers:
            broker.kill()
        link.run("failover")
        open_places = {place for place, records in ledger.records.items() if any(record["outcome"] == OPEN for record in records)}
        aborted = {place: count for place in ledger.places() if (count := len(link.partition(place)["aborted"]))}
        same("the aborted transactions", aborted, dict.fromkeys(open_places, len(aged.payers)))
        check_successor(aged, nodes, link, "a failover")


if __name__ == "__main__":
    sys.exit(run_procedures("aged_link", [promotion, failover], sys.argv[1], sys.argv[2:]))
