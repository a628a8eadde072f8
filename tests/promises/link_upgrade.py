#!/usr/bin/env python3
"""A promotion during a rolling upgrade frees the copied producer ids on the replicas of both releases, whichever has the controller.

Usage: link_upgrade.py BIN_DIRECTORY [OLD_BROKER]. Without OLD_BROKER it builds the earlier release from the git history.
"""
import pathlib
import sys
import time

from harness.clients.aged_router import encode_batch
from harness.kafka_messages import values_of
from harness.kafka_servers import SKIPPED
from harness.servers.old_releases import build_release
from harness.servers.rig import run_parts

RELEASE = "d2b2f6d2"
PARTITIONS = range(2)


def appends_first_batch(site, index, producer_id):
    end, batch = site.offset(f"t-{index}"), encode_batch([("key", "value")], 0, int(time.time() * 1000), (producer_id, 0, 0))
    return [end] == values_of(site.router.call(("leader", f"t-{index}"), "Produce", 9, acks=-1, timeout_ms=30_000,
                                               topics=[dict(name="t", partitions=[dict(index=index, records=batch)])]), "base_offset")


def promote(rig, old_broker, old_id):
    east, west = rig.new_site().start(), rig.new_site(None, 2, ["min.insync.replicas=1"])
    west.brokers[old_id].command = [pathlib.Path(old_broker).resolve()]
    west.coordinator.start()
    west.brokers[0].start()
    east.create("t", len(PARTITIONS))
    assert all(appends_first_batch(east, index, broker.id) for index in PARTITIONS for broker in west.brokers)
    link = rig.new_link("east", east, west.start())
    link.create("t")
    link.run("status", "--wait")
    link.run("promote")
    for broker in west.brokers:
        link.wait(west.is_in_sync, "both replicas are in sync")
        broker.stop()
        rig.checks.check(f"without broker {broker.id}, no new batch is taken for a duplicate",
                         all(appends_first_batch(west, index, broker.id) for index in PARTITIONS))
        west.start()


def main(binaries, old_broker=None):
    def old_controller(rig):
        promote(rig, old_broker, 0)

    def new_controller(rig):
        promote(rig, old_broker, 1)

    old_broker = old_broker or build_release(RELEASE, pathlib.Path(binaries).resolve().parent / "releases" / RELEASE)
    return run_parts("link_upgrade", [old_controller, new_controller], binaries, []) if old_broker else SKIPPED


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
