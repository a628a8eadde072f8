#!/usr/bin/env python3
"""A release before format 12 refuses the compressed cuts and deletes nothing. This one goes on from that release's cuts, and a rollback
can begin the backup anew.

Usage: backup_rollback.py BIN_DIRECTORY [OLD_BROKER]. Without OLD_BROKER that release is built from the git history, below the build
directory. Exits with status 77 (skipped) without that history.
"""
import pathlib
import sys

from harness.servers.backup_site import BACKUP, Backups
from harness.servers.old_releases import build_release
from harness.servers.rig import run_parts
from harness.servers.tiered_site import Directory, wait
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

RELEASE = "d2b2f6d2"
REFUSAL = "version 2 of the bucket's format"


def there_and_back(rig, old):
    def run(command, window_millis=3_600_000):
        site.stop()
        broker.command = command
        broker.settings.append(f"millrace.backup.retention.ms={window_millis}")
        site.start()

    def set_level(verb, level):
        wait(lambda: site.cluster.tool("kafka-features.sh", verb, "--feature", f"millrace.backup.version={level}").returncode == 0, verb)

    store = Directory(rig.folder / "bucket")
    site = rig.new_site(store.properties(), 1, [*BACKUP, "millrace.backup.ends.with.level=true"])
    broker, backups = site.brokers[0], Backups(site.router)
    new, broker.command = broker.command, old
    site.start()
    for name in "kept", "deleted":
        site.write(site.create(name), "old")
    site.delete("deleted")
    backups.await_cut()
    run(new)
    site.write("kept-0", "new")
    backups.await_cut()
    rig.checks.check("this release goes on from the earlier cuts", "uploaded again" not in broker.log_text(1 << 30))
    site.stop()
    objects = store.objects()
    run(old, 1000)
    backups.wait(lambda found: REFUSAL in found["problem"], "the earlier release names the format")
    for action in "verify", "purge":
        rig.checks.check(f"it refuses {action}", REFUSAL in backups.refusal(action, topic="deleted"))
    rig.checks.check("and changes no object, though all have left its window", not holds_within(lambda: store.objects() != objects, 5, 0.2))
    run(new)
    backups.await_cut()
    for name, values in ("kept", ["old", "new"]), ("deleted", ["old"]):
        backups.restore(topic=name, new_name=f"{name}-again")
        rig.checks.equal(f"this release restores the topic {name}", site.values(f"{name}-again-0"), values)
    set_level("downgrade", 0)
    run(old)
    set_level("upgrade", 1)
    backups.await_cut()
    rig.checks.equal("after the level was lowered, the earlier release has a backup again", backups.run("verify")["faults"], [])


def mixed_cluster(rig, old):
    """The controller's role goes from the earlier release to this one, and back."""
    site = rig.new_site(Directory(rig.folder / "bucket").properties(), 2, BACKUP)
    new, backups = site.brokers[0].command, Backups(site.router)
    for broker in site.brokers:
        broker.command = old
    site.write(place := site.start().create("events"), "value")
    backups.await_cut()
    upgraded, other = site.brokers
    for broker, command in (upgraded, new), (other, old), (upgraded, new), (other, new):
        broker.stop()
        broker.command = command
        site.start().write(place, "value")
        backups.await_cut()
    backups.restore(topic="events", new_name="again")
    rig.checks.equal("every controller has taken cuts", site.values("again-0"), ["value"] * 5)


def main(binaries, old_broker=None):
    def earlier_release(rig):
        there_and_back(rig, [pathlib.Path(old_broker).resolve()])

    def rolling_upgrade(rig):
        mixed_cluster(rig, [pathlib.Path(old_broker).resolve()])

    old_broker = old_broker or build_release(RELEASE, pathlib.Path(binaries).resolve().parent / "releases" / RELEASE)
    return run_parts("backup_rollback", [earlier_release, rolling_upgrade], binaries, []) if old_broker else SKIPPED


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
