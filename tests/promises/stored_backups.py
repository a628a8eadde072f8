#!/usr/bin/env python3
"""A backup that an earlier release has written can be restored, and its cluster goes on with it.

Usage: stored_backups.py BIN_DIRECTORY [--record NUMBER]. An archive backups/NUMBER.tar.xz has a bucket, the directories of a stopped
cluster that was restored from another one in it, and what clients read from that cluster.
"""
import json
import pathlib
import shutil
import sys
import tarfile

from harness.clients.aged_clients import ITERATIONS, SCRAM_SHA_512, salted
from harness.clients.aged_router import CONTROLLER
from harness.servers.backup_site import BACKUP, Backups, backed_up, restore_target
from harness.servers.link_sites import Link
from harness.servers.rig import run_parts
from harness.servers.tiered_site import TIERED, Directory

HERE = pathlib.Path(__file__).parent
FOR_A_CENTURY = f"millrace.backup.retention.ms={100 * 365 * 86_400_000}"
KEPT = {"retention.ms": "-1"}


def read_all(site):
    users = site.router.call(CONTROLLER, "DescribeUserScramCredentials", users=None)["results"]
    return json.loads(json.dumps({"records": {place: site.records(place) for place in ("tiered-0", "plain-0")},
                                  "settings": site.settings("tiered", 1), "users": [user["user"] for user in users]}))


def lose_log(site, backups, place):
    """Afterwards only the coordinators know of the loss."""
    site.stop()
    shutil.rmtree(site.brokers[0].data / place)
    site.start()
    backups.wait(lambda found: found["lost_partitions"], "the loss is noticed")
    site.write(place, "one", "two")
    site.trim(place, 2)


def record(rig, target):
    store = Directory(rig.folder / "bucket")
    origin, backups = backed_up(rig, store)
    tiered, plain = origin.create("tiered", settings=TIERED | KEPT), origin.create("plain", settings=KEPT)
    origin.fill(tiered, 3)
    origin.await_remote(tiered)
    payer = origin.producer("payer")
    for commit in True, False:
        payer.send(plain, ["ended"])
        payer.end(commit)
    origin.router.call(CONTROLLER, "AlterUserScramCredentials", upsertions=[dict(
        name="reader", mechanism=SCRAM_SHA_512, iterations=ITERATIONS, salt=b"s", salted_password=salted("pass", b"s"))])
    backups.await_cut()
    origin.kill()
    site, backups = restore_target(rig, store, 1, BACKUP)
    backups.restore()
    backups.confirm()
    for place in site.create("deleted", settings=KEPT), site.create("lost", settings=KEPT), plain:
        site.write(place, "after the restore")
    site.delete("deleted")
    source = rig.new_site(Directory(rig.folder / "unused").properties()).start()
    source.write(source.create("mirrored", settings=KEPT), "theirs")
    site.write(site.create("mirrored", settings=KEPT), "set", "aside")
    backups.await_cut()
    lose_log(site, backups, "lost-0")
    expected = {"cluster": site.cluster_id(), "content": read_all(site), "waiting": 1}
    away = store.folder.rename(rig.folder / "away")
    store.folder.write_text("The backup does not see what the link does.")
    (link := Link(rig.binaries, "paused", source, site)).create("mirrored", "--reverse", "--set-aside-tail")
    link.await_copy("mirrored-0")
    link.run("pause")
    (rig.folder / "expected.json").write_text(json.dumps(expected, indent=1))
    site.stop()
    site.coordinator.stop()
    store.folder.unlink()
    away.rename(store.folder)

    def without_owner(member):
        member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
        return member

    with tarfile.open(target, "x:xz") as archive:
        for name, path in (("expected.json", rig.folder / "expected.json"), ("bucket", store.folder), ("broker", site.brokers[0].data),
                           ("coordinator", site.coordinator.folder / "data")):
            archive.add(path, name, filter=without_owner)


def check(rig, archive):
    root = rig.folder / archive.name
    shutil.unpack_archive(archive, root)
    store, expected = Directory(root / "bucket"), json.loads((root / "expected.json").read_text())
    target, backups = restore_target(rig, store)
    backups.restore(source=expected["cluster"])
    rig.checks.equal(f"{archive.name}: the backup is restored", read_all(target), expected["content"])
    target.kill()
    site = rig.new_site(store.properties(), 1, [*BACKUP, FOR_A_CENTURY])
    for name, folder in ("broker", site.brokers[0].data), ("coordinator", site.coordinator.folder / "data"):
        shutil.copytree(root / name, folder, dirs_exist_ok=True)
    backups = Backups(site.start().router)
    rig.checks.equal(f"{archive.name}: its cluster opens", read_all(site), expected["content"])
    if "waiting" in expected:
        backups.wait(lambda found: found["missed_count"] == found["lost_partitions"] == expected["waiting"], "the lost log still waits")
        backups.run("resume")
    backups.await_cut()
    rig.checks.equal(f"{archive.name}: it remembers its restore", len(backups.describe()["restores"]), 1)
    backups.restore(topic="deleted", new_name="again")
    rig.checks.equal(f"{archive.name}: and goes on from its cuts", site.values("again-0"), ["after the restore"])


def stored_backups(rig):
    if sys.argv[2:3] == ["--record"]:
        record(rig, HERE / f"backups/{sys.argv[3]}.tar.xz")
    for archive in sorted(HERE.glob("backups/*.tar.xz")):
        check(rig, archive)


if __name__ == "__main__":
    sys.exit(run_parts("stored_backups", [stored_backups], sys.argv[1], []))
