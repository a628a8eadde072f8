#!/usr/bin/env python3
"""The previous release has no tiered storage, and would take the local start of a log for its start. It refuses a cluster whose level is
raised, also without the settings of the bucket. After the way back it serves all records.

Usage: tier_marks.py BIN_DIRECTORY [OLD_BROKER]. Without OLD_BROKER the previous release is built from the git history, below the build
directory. Exits with status 77 (skipped) without that history.
"""
import sys

from harness.servers.old_releases import check_refuses, with_previous_broker
from harness.servers.rig import run_parts
from harness.servers.sites import EARLIEST
from harness.servers.tiered_site import KEYS, SWITCHED_OFF, TIER_FEATURE, TIERED, wait


def there_and_back(rig, old_broker):
    site, _ = rig.on_directory()
    place, broker = site.create("payments", settings=TIERED), site.brokers[0]
    payer = site.producer("payer")
    for commit in True, False, True:
        for _ in range(5):
            payer.send(place, KEYS)
        payer.end(commit)
    site.fill(place)
    site.await_remote(place)
    with_bucket = broker.settings
    without_bucket = [line for line in with_bucket if not line.startswith(("remote.", "millrace.bucket.", "millrace.tier."))]

    def refuses(when):
        broker.settings = without_bucket
        check_refuses(rig.checks, site, old_broker, TIER_FEATURE, when)
        rig.checks.equal("without its bucket, the new release keeps the start of the log", site.offset(place, EARLIEST), 0)
        broker.settings = with_bucket
        site.restart()
        site.assert_whole(place)

    refuses("while a topic is tiered")
    site.configure("payments", SWITCHED_OFF)
    site.await_local(place)
    refuses("until the level is lowered")
    wait(lambda: site.lower().returncode == 0, "the level is lowered")
    broker.command, broker.settings = [old_broker], without_bucket
    for how in "stop", "kill":
        getattr(broker, how)()
        site.start().fill(place)
        site.assert_whole(place)
        rig.passed(f"after a {how}, the previous release serves every record, and takes new ones")


def main(binaries, old_broker):
    def previous_release(rig):
        there_and_back(rig, old_broker)

    return run_parts("tier_marks", [previous_release], binaries, [])


if __name__ == "__main__":
    sys.exit(main(*with_previous_broker(*sys.argv[1:])))
