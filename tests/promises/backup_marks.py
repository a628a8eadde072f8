#!/usr/bin/env python3
"""The previous release cannot hold for a cut, so it refuses a cluster whose backup level is raised. It runs once the level is lowered, and
a later backup does not build on the earlier cuts.

Usage: backup_marks.py BIN_DIRECTORY [OLD_BROKER]. Without OLD_BROKER the previous release is built from the git history, below the build
directory. Exits with status 77 (skipped) without that history.
"""
import sys

from harness.servers.backup_site import backed_up
from harness.servers.old_releases import check_refuses, with_previous_broker
from harness.servers.rig import run_parts
from harness.servers.tiered_site import Directory, wait

FEATURE = "millrace.backup.version"


def there_and_back(rig, old_broker):
    def lower():
        return site.cluster.tool("kafka-features.sh", "downgrade", "--feature", f"{FEATURE}=0")

    site, backups = backed_up(rig, Directory(rig.folder / "bucket"))
    place, broker = site.create("payments"), site.brokers[0]
    site.fill(place, 2)
    backups.await_cut()
    backups.restore(topic="payments", new_name="again")
    refused = lower()
    rig.checks.check("the level stays while the backup is enabled", "millrace.backup.enable=true" in refused.stdout + refused.stderr,
                     refused)
    new_broker, with_backup = broker.command, broker.settings
    broker.settings = [line for line in with_backup if not line.startswith(("remote.", "millrace.b", "millrace.tier."))]
    check_refuses(rig.checks, site, old_broker, FEATURE, "until the level is lowered")
    wait(lambda: lower().returncode == 0, "the level is lowered")
    broker.stop()
    broker.command = [old_broker]
    site.start().fill(place, 1)
    site.assert_whole(place)
    rig.checks.equal("the previous release serves the restored topic", len(site.records("again-0")), 20)
    broker.stop()
    broker.command, broker.settings = new_broker, with_backup
    site.start()
    backups.await_cut()
    site.await_log("all records are uploaded again")
    rig.checks.equal("the backup begins anew", backups.run("verify")["faults"], [])


def main(binaries, old_broker):
    def previous_release(rig):
        there_and_back(rig, old_broker)

    return run_parts("backup_marks", [previous_release], binaries, [])


if __name__ == "__main__":
    sys.exit(main(*with_previous_broker(*sys.argv[1:])))
