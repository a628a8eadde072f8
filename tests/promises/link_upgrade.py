#!/usr/bin/env python3
"""A cut-over during a rolling upgrade frees the copied producer ids on the replicas of both releases, whichever has the controller.
That takes a closing record, so the new release accepts only a failover then.

Usage: link_upgrade.py BIN_DIRECTORY [OLD_BROKER]. Without OLD_BROKER it builds the earlier release from the git history.
"""
import pathlib
import sys

from harness.kafka_servers import SKIPPED
from harness.servers.old_releases import build_release
from harness.servers.rig import run_parts

RELEASE = "d2b2f6d2"
PARTITIONS = range(2)


def appends_first_batch(site, index, producer_id):
    return site.offset(f"t-{index}") == site.first_batch_of(f"t-{index}", producer_id)


def cut_over(rig, old_broker, old_id):
    east, west = rig.new_site().start(), rig.new_site(None, 2, ["min.insync.replicas=1"])
    west.brokers[old_id].command = [pathlib.Path(old_broker).resolve()]
    west.coordinator.start()
    west.brokers[0].start()
    east.create("t", len(PARTITIONS))
    assert all(appends_first_batch(east, index, broker.id) for index in PARTITIONS for broker in west.brokers)
    link = rig.new_link("east", east, west.start())
    link.create("t")
    link.run("status", "--wait")
    if old_id == 0:
        link.run("promote")
    else:
        for action in "check", "promote":
            rig.checks.check(f"{action} names the upgrade", "finish the upgrade" in link.run(action, status=1), link.printed)
        link.run("failover")
    for broker in west.brokers:
        link.wait(west.is_in_sync, "both replicas are in sync")
        broker.stop()
        rig.checks.check(f"without broker {broker.id}, no new batch is taken for a duplicate",
                         all(appends_first_batch(west, index, broker.id) for index in PARTITIONS))
        west.start()


def main(binaries, old_broker=None):
    def old_controller(rig):
        cut_over(rig, old_broker, 0)

    def new_controller(rig):
        cut_over(rig, old_broker, 1)

    old_broker = old_broker or build_release(RELEASE, pathlib.Path(binaries).resolve().parent / "releases" / RELEASE)
    return run_parts("link_upgrade", [old_controller, new_controller], binaries, []) if old_broker else SKIPPED


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
