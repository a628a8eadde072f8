#!/usr/bin/env python3
"""A follower of a compacted mirror misses the cut of a tail, and must not join the ISR without the values that the tail had replaced.

Usage: link_followers.py BIN [PART...]
"""
import shutil
import subprocess
import sys

from harness.servers.link_sites import LINK_FEATURE
from harness.servers.rig import run_parts
from harness.servers.sites import COMPACTED

PLACE = "t-0"
# A broker that is killed comes back with a stale high watermark.
SETTINGS = ["min.insync.replicas=1", "replica.high.watermark.checkpoint.interval.ms=3600000"]
VALUES = ["old", "stays", "new"]


def state_of(site):
    return site.topics()["t"]["partitions"][0]


def crashed_follower(rig):
    """The follower copies what its leader has compacted, is killed, and misses a failover and the reversal of the link."""
    site = rig.new_site(count=2, settings=SETTINGS).start()
    # The reversal cannot raise the level while a broker is down.
    subprocess.run([rig.binaries / "kafka-features.sh", "--bootstrap-server", site.addresses, "upgrade", "--feature", f"{LINK_FEATURE}=1"],
                   capture_output=True, timeout=120, check=True)
    site.write(site.create("t", settings=COMPACTED), "old")
    site.send(PLACE, [("other", "stays")])
    link = rig.new_link(source=site)
    link.create("t")
    link.run("status", "--wait")
    link.run("failover")
    link.target.send(PLACE, [("later", "new")])

    leader = site.brokers[state_of(site)["leader_id"]]
    follower = site.brokers[1 - leader.id]
    follower.stop()
    link.wait(lambda: site.write(PLACE, "lost") and "old" not in site.values(PLACE), "the leader has removed the old value")
    shutil.rmtree(follower.data / PLACE)
    # Without a cleaner of its own, the follower has no note of any compaction.
    follower.settings.append("log.cleaner.enable=false")
    site.start()
    link.wait(site.is_in_sync, "the follower has copied the compacted records")
    follower.kill()
    link.wait(lambda: state_of(site)["isr_nodes"] == [leader.id], "the follower has left the ISR")

    back = rig.new_link("back", link.target, site)
    back.create("t", "--reverse", "--set-aside-tail")
    back.await_copy(PLACE)
    rig.checks.equal("the leader has the old value again", site.values(PLACE), VALUES)
    site.start()
    back.wait(site.is_in_sync, "the follower has joined the ISR")
    leader.stop()
    back.wait(lambda: state_of(site)["leader_id"] == follower.id, "the follower leads")
    rig.checks.equal("the former follower has the old value too", site.values(PLACE), VALUES)


def main(binaries, *chosen):
    return run_parts("link_followers", [crashed_follower], binaries, chosen)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
