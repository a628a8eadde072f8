#!/usr/bin/env python3
"""The znodes of links and backups under a deposed controller and with damage, and the events of their changes.

Usage: feature_znodes.py BIN [PART...]
"""
import pathlib
import re
import sys
import time

from kazoo.client import KazooClient

from harness.clients.aged_router import CONTROLLER
from harness.faults.delaying_proxy import ResponseLosingProxy
from harness.servers.backup_site import backed_up
from harness.servers.rig import run_parts
from harness.servers.tiered_site import TIERED, Directory, wait

LINKS, BACKUP, EPOCH = "/millrace_links", "/millrace_backup", "/controller_epoch"
PAUSE, NOT_CONTROLLER = 2, 41
BY_USER = r".*requested by User:ANONYMOUS"


def znodes_of(rig, site):
    tree = KazooClient(site.coordinator.address)
    tree.start()
    rig.stack.callback(tree.stop)
    return tree


def running_link(rig, count=1):
    source = rig.new_site().start()
    place = source.create("orders")
    source.write(place, "one", "two")
    link = rig.new_link(source=source, target=rig.on_directory(count)[0])
    link.create("orders")
    link.await_copy(place)
    return link, place


def deposed_controller(rig):
    """The epoch rises while /controller stays, so the controller does not hear of the election."""
    link, _ = running_link(rig)
    tree = znodes_of(rig, link.target)
    before = tree.get(LINKS)[0]
    tree.set(EPOCH, re.sub(rb"\d+", lambda epoch: b"%d" % (int(epoch[0]) + 1), tree.get(EPOCH)[0], count=1))
    answer = link.target.router.once(CONTROLLER, "AlterLink", 0, name=link.name, action=PAUSE, expect=[NOT_CONTROLLER])
    rig.checks.equal("a deposed controller refuses the order", answer["error_code"], NOT_CONTROLLER)
    rig.checks.equal("and the link's record stays", tree.get(LINKS)[0], before)
    tree.delete("/controller")
    link.run("pause")
    rig.checks.equal("the next controller pauses the link", link.describe()["state"], "paused")


def idle_brokers(rig):
    """A broker that spins is always running or waiting for a processor, however busy the machine is."""
    link, _ = running_link(rig, 2)
    for broker in link.target.brokers:
        states = []
        for _ in range(50):
            states.append(pathlib.Path(f"/proc/{broker.process.pid}/stat").read_text().rpartition(") ")[2][0])
            time.sleep(0.02)
        rig.checks.check("a broker with an idle link sleeps, whether or not it is the controller", "S" in states, states)


def damaged_record(rig):
    site, backups = backed_up(rig, Directory(rig.folder / "bucket"))
    site.write(site.create("orders"), "one")
    backups.await_cut()
    backups.restore(topic="orders", new_name="again")
    tree = znodes_of(rig, site)
    whole = tree.get(BACKUP)[0]
    tree.set(BACKUP, whole[:20])
    site.await_log(f"{BACKUP} cannot be read")
    rig.checks.equal("the restores are not forgotten", len(backups.describe()["restores"]), 1)
    for when in ("on a running broker", "after a restart"):
        refusal = backups.refusal("restore", topic="orders", new_name="third")
        rig.checks.check(f"{when}, an order and the status name the znode", BACKUP in refusal and BACKUP in backups.describe()["problem"],
                         refusal)
        rig.checks.equal("and it is not overwritten", tree.get(BACKUP)[0], whole[:20])
        site.brokers[0].stop()
        site.start()
    tree.set(BACKUP, whole)
    backups.await_cut()
    rig.checks.equal("the corrected znode is used", backups.restore(topic="orders", new_name="third")["id"], 2)


def link_events(rig):
    link, place = running_link(rig)
    link.source.trim(place, 1)
    link.target.await_log(rf"{place}: records are deleted \(offsets 0 to 0\), because the source has deleted them")
    for action in ("pause", "resume", "promote", "delete"):
        link.run(action)
    for what in ("created", "paused", "resumed", "a promotion is ordered", "deleted"):
        link.target.await_log(f"link {link.name}: {what}{BY_USER}")
    link.target.await_log(f"orders: promoted from the link {link.name}")
    rig.passed("the log tells the life of the link")


def lose_confirmations(rig, site):
    """Restarts the broker with a proxy on its way to the coordinator."""
    proxy = rig.stack.enter_context(ResponseLosingProxy(site.coordinator.port))
    site.brokers[0].stop()
    site.brokers[0].settings.append(f"zookeeper.connect=127.0.0.1:{proxy.port}")
    site.start()
    return proxy


def unconfirmed_link_orders(rig):
    link, _ = running_link(rig)
    proxy = lose_confirmations(rig, link.target)
    proxy.mark = b'"is_paused":true'
    link.run("pause")
    rig.passed(link.target.await_log(f"paused, but the coordinators have not confirmed that{BY_USER}"))
    link.run("resume")
    proxy.mark = b"promoted"
    link.run("promote")
    link.target.await_log(f"orders: promoted from the link {link.name}")
    rig.checks.equal("a promotion is reported although its confirmation was lost", proxy.mark, None)


def unconfirmed_restore(rig):
    site, backups = backed_up(rig, Directory(rig.folder / "bucket"))
    proxy = lose_confirmations(rig, site)
    site.write(site.create("orders"), "one")
    backups.await_cut()
    proxy.mark = b"checking"
    backups.answer("restore", topic="orders", new_name="again")
    site.await_log(f"restore 1 is ordered, but the coordinators have not confirmed that{BY_USER}")
    events = site.router.call(CONTROLLER, "DescribeEvents", 0, kind="restore_ordered")["events"]
    rig.checks.equal("the event names a backup, so it needs the right on the cluster", events[0]["subjects"][0]["scope"], "cluster")


def deleted_source(rig):
    link, place = running_link(rig)
    link.source.delete("orders")
    rig.passed(link.target.await_log(f"{place}: its copy .* has stopped, because the source no longer has the topic"))


def bucket_events(rig):
    site, backups = backed_up(rig, Directory(rig.folder / "bucket"))
    place = site.create("orders", settings=TIERED)
    site.fill(place, 5)
    site.await_remote(place)
    backups.await_cut()
    backups.restore(topic="orders", new_name="again")
    site.await_log(f"again: restore 1 is ordered{BY_USER}")
    site.await_log("again: restore 1 is done")
    site.configure("orders", {"retention.ms": "1", "local.retention.ms": "1"})
    wait(lambda: site.offset(place, -2) > 0, "the remote records expire")
    site.await_log(rf"{place}: tiered records are deleted \(offsets 0 to \d+\), because .*retention.ms=1\b")
    rig.passed("the log tells of the restore and of the expiry")


PARTS = [deposed_controller, idle_brokers, damaged_record, link_events, unconfirmed_link_orders, unconfirmed_restore, deleted_source,
         bucket_events]

if __name__ == "__main__":
    sys.exit(run_parts("feature_znodes", PARTS, sys.argv[1], sys.argv[2:]))
