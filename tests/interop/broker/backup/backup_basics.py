#!/usr/bin/env python3
"""A backup in a directory, and restores of it: the whole cluster as it was at a time, and one deleted topic.

Usage: backup_basics.py BIN [PART...]
"""
import copy
import sys

from harness.clients.aged_clients import offsets_request
from harness.servers.backup_site import EPOCH_DISTANCE, backed_up, restore_target
from harness.servers.rig import run_parts
from harness.servers.tiered_site import SMALL_SEGMENTS, Directory

INVALID_PRODUCER_EPOCH = 47


def whole_cluster(rig):
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store)
    place, payer = site.create("events", settings=SMALL_SEGMENTS), site.producer("payer")
    site.fill(place, 3)
    for commit in True, False:
        payer.send(place, ["ended"])
        payer.end(commit)
    payer.send(place, ["open"])
    site.commit("readers", place, 7)
    cut, ledger, topic_id = backups.await_cut(), copy.deepcopy(site.ledger), site.topics()["events"]["topic_id"]
    payer.end(commit=True)
    site.fill(place, 1)
    site.commit("readers", place, 9)
    site.create("later")
    backups.await_cut()
    site.kill()

    target, backups = restore_target(rig, store, 2)
    rig.checks.check("a cluster that expects a restore is closed", backups.describe()["is_closed"])
    restore = backups.restore(time_ms=cut["time_ms"])
    rig.checks.equal("the time selects the cut", (restore["cut"], restore["state"]), (cut, "unconfirmed"))
    target.ledger = ledger
    ledger.abort_open()
    target.assert_whole(place)
    rig.checks.equal("the log has the records of the cut and one more marker", target.offset(place), ledger.end(place) + 1)
    rig.checks.equal("the topics are those of the cut, with their ids and settings",
                     ({name: topic["topic_id"] for name, topic in target.topics().items() if not name.startswith("__")},
                      target.settings("events", 1)), ({"events": topic_id}, SMALL_SEGMENTS))
    rig.checks.equal("and so is the group's offset", target.committed("readers"), {place: 7})
    rig.checks.check("the leader epoch is raised", target.leader_epoch(place) >= EPOCH_DISTANCE, target.leader_epoch(place))
    answer = target.router.call(("group", "readers"), "TxnOffsetCommit", 5, expect=[INVALID_PRODUCER_EPOCH], **payer.identity,
                                group_id="readers", topics=offsets_request({place: 8}))
    rig.checks.equal("a former producer that commits offsets is fenced", answer["topics"][0]["partitions"][0]["error_code"],
                     INVALID_PRODUCER_EPOCH)
    backups.confirm()


def one_topic(rig):
    site, backups = backed_up(rig, Directory(rig.folder / "bucket"))
    place = site.create("orders", settings=SMALL_SEGMENTS)
    site.fill(place, 3)
    records = site.records(place)
    site.delete("orders")
    backups.await_cut()
    restore = backups.restore(topic="orders", new_name="orders-again")
    rig.checks.equal("a deleted topic comes back with its last records", (restore["state"], site.records("orders-again-0")),
                     ("done", records))
    site.write("orders-again-0", "new")
    rig.checks.equal("it takes new records", site.values("orders-again-0"), [*(value for _, _, value in records), "new"])


if __name__ == "__main__":
    sys.exit(run_parts("backup_basics", [whole_cluster, one_topic], sys.argv[1], sys.argv[2:]))
