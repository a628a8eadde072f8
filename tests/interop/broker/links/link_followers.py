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
NO_CLEANER = "log.cleaner.enable=false"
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
    follower.settings.append(NO_CLEANER)
    site.start()
    link.wait(site.is_in_sync, "the follower has copied the compacted records")
    follower.kill()
    link.wait(lambda: state_of(site)["isr_nodes"] == [leader.id], "the follower has left the ISR")

    back = rig.new_link("back", link.target, site)
    back.create("t", "--reverse", "--set-aside-tail")
    back.await_status(f"broker {follower.id} has not cut its replica")
    rig.passed("the status names the broker that the reversal waits for")
    site.start()
    back.await_copy(PLACE)
    rig.checks.equal("the leader has the old value again", site.values(PLACE), VALUES)
    back.wait(site.is_in_sync, "the follower has joined the ISR")
    leader.stop()
    back.wait(lambda: state_of(site)["leader_id"] == follower.id, "the follower leads")
    rig.checks.equal("the former follower has the old value too", site.values(PLACE), VALUES)


def gaps_of_earlier_leader(rig):
    """The follower copies what one leader has compacted. The next leader has not compacted, so it cuts only the tail."""
    source = rig.new_site(settings=[NO_CLEANER]).start()
    site = rig.new_site(count=3, settings=[*SETTINGS, "auto.leader.rebalance.enable=false"]).start()
    source.write(source.create("t", settings=COMPACTED), "old")
    source.send(PLACE, [("other", "stays")])
    origin, snapshot = source.brokers[0], rig.folder / "snapshot"
    origin.stop()
    shutil.copytree(origin.data, snapshot)
    link = rig.new_link(source=source.start(), target=site)
    link.create("t", "--replication-factor", "3")
    link.run("status", "--wait")

    first = site.brokers[state_of(site)["leader_id"]]
    second, follower = (broker for broker in site.brokers if broker is not first)
    for broker in second, follower:
        broker.stop()
        broker.settings.append(NO_CLEANER)
    second.start()
    link.wait(lambda: second.id in state_of(site)["isr_nodes"], "the next leader has joined the ISR")
    link.wait(lambda: source.write(PLACE, "lost") and "old" not in site.values(PLACE), "the first leader has removed the old value")
    shutil.rmtree(follower.data / PLACE)
    site.start()
    link.wait(site.is_in_sync, "the follower has copied the compacted records")
    follower.kill()
    link.wait(lambda: follower.id not in state_of(site)["isr_nodes"], "the follower has left the ISR")
    first.stop()
    link.wait(lambda: state_of(site)["leader_id"] == second.id, "the broker that has not compacted leads")
    rig.checks.equal("the next leader still has the old value", site.values(PLACE)[0], "old")

    origin.stop()
    shutil.rmtree(origin.data)
    shutil.copytree(snapshot, origin.data)
    source.start()
    link.follow(PLACE, "--set-aside-tail")
    source.send(PLACE, [("later", "new")])
    link.await_status("has not cut its replica")
    site.start()
    link.await_copy(PLACE)
    link.wait(site.is_in_sync, "all replicas have joined the ISR")
    first.stop()
    second.stop()
    link.wait(lambda: state_of(site)["leader_id"] == follower.id, "the follower leads")
    rig.checks.equal("the former follower has the old value", site.values(PLACE), VALUES)


def main(binaries, *chosen):
    return run_parts("link_followers", [crashed_follower, gaps_of_earlier_leader], binaries, chosen)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
