#!/usr/bin/env python3
"""An ensemble of three uploads snapshots to a directory, and another one starts from them. The setting of the restore stays in zoo.cfg
while members restart and lose their disks.

Usage: ensemble_bucket.py COORDINATOR
"""
import json
import pathlib
import shutil
import sys
import tempfile
import urllib.request

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_servers import Checks
from harness.waiting import eventually, holds_within
from harness.zk_client import CREATE, EPHEMERAL, EXISTS, GET, SYNC, Client, create, read, text

PATHS = ("/first", "/lock", "/second", "/later")
OWN_FILES = ["log.100000001", "snapshot.0"]
RESTORE = "millrace.restore.from=zoo"
NO_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def members_with(coordinator, bucket, *settings):
    ensemble = Ensemble(["ours"] * 3, coordinator, [
        f"millrace.bucket.url=file://{bucket}", "millrace.backup.secret=sixteen characters", "millrace.backup.enable=true",
        "millrace.backup.interval.ms=100", "reconfigEnabled=true", "admin.enableServer=true", "admin.serverAddress=127.0.0.1", *settings])
    for member in ensemble:
        member.admin = free_port()
        member.config.write_text(f"{member.config.read_text()}admin.serverPort={member.admin}\n")
    return ensemble


def page(member, path):
    with NO_PROXY.open(f"http://127.0.0.1:{member.admin}{path}", timeout=10) as answer:
        return answer.read().decode()


def status(member):
    return json.loads(page(member, "/v1/backup"))


def session(member, seen=0):
    client = Client(member.port)
    assert client.open(seen=seen), f"{member} refuses the session"
    return client


def paths_on(member, seen=0):
    with session(member, seen) as client:
        client.ask(SYNC, text("/"))
        return [path for path in PATHS if client.ask(EXISTS, read(path))[1] == 0]


def write(client, directory, path, flags=0):
    """Returns when the directory has a snapshot with the new znode."""
    assert client.ask(CREATE, create(path, flags=flags))[1] == 0
    eventually(lambda: any(int(file.name[:16], 16) >= client.zxid for file in directory.glob("*.receipt")), what=f"{path} is uploaded")


def files_of(member):
    return sorted(file.name for file in (member.data / "version-2").iterdir() if "Epoch" not in file.name)


def wipe(*members):
    for member in members:
        member.kill()
        shutil.rmtree(member.data / "version-2")


def upload(ensemble, directory, checks):
    """Returns the last zxid that a client has seen."""
    leader = ensemble.start()
    with session(leader) as client:
        write(client, directory, "/first")
        write(client, directory, "/lock", EPHEMERAL)
    holds_within(lambda: files_of(leader) == OWN_FILES)
    checks.equal("uploads leave no snapshot or log file behind", files_of(leader), OWN_FILES)
    checks.equal("only the leader uploads", [member for member in ensemble if status(member)["uploads"]], [leader])
    eventually(lambda: "\nmillrace_coordinator_backup_age_seconds " in page(leader, "/metrics"), what="the age is a metric")
    leader.kill()
    leader = ensemble.settle()
    with session(leader) as client:
        write(client, directory, "/second")
    directory.parent.parent.rename(away := directory.parents[2] / "away")
    checks.check("a failure is shown", "bucket" in eventually(lambda: status(leader)["problem"], what="the upload fails"))
    checks.check("also as a metric", "\nmillrace_coordinator_backup_failing 1" in page(leader, "/metrics"))
    with session(leader) as client:
        checks.equal("clients are served meanwhile", client.ask(CREATE, create("/later"))[1], 0)
    ensemble.kill()
    away.rename(directory.parent.parent)
    return client.zxid


def elect_one_without_the_setting(ensemble, checks):
    first, _, third = ensemble
    third.config.write_text(third.config.read_text().replace(f"{RESTORE}\n", ""))
    third.spawn()
    first.spawn()
    eventually(lambda: status(first)["restore"]["state"] != "waiting", what="the leader syncs its follower", ignore=OSError)
    shown = status(first)["restore"]
    checks.equal("an empty leader without the setting gets no quorum", (shown["state"], first.mode(), third.mode()), ("failed", "", ""))
    checks.check("the problem names it", "server 3" in (shown["problem"] or ""), shown)
    first.kill()
    wipe(third)
    third.config.write_text(f"{third.config.read_text()}{RESTORE}\n")


def restore(ensemble, seen, checks):
    first, second, _ = ensemble
    first.spawn()
    second.spawn()
    eventually(lambda: status(second)["restore"]["snapshot_ms"], what="the leader reads the snapshot", ignore=OSError)
    checks.equal("two of three wait for the third", [(member.mode(), status(member)["restore"]["state"]) for member in (first, second)],
                 [("", "waiting")] * 2)
    leader = ensemble.start()
    checks.equal("all have the snapshot without its lock, and accept a client of the original",
                 [paths_on(member, seen) for member in ensemble], [["/first", "/second"]] * 3)
    for member in ensemble:
        with session(member) as client:
            config = client.ask(GET, read("/zookeeper/config"))[2].decode(errors="replace")
        checks.check(f"{member} has the new members", all(other.line.split(";")[0] in config for other in ensemble), config)
    return leader


def live_on(ensemble, leader, directory, checks):
    def check_all(what):
        checks.equal(what, [paths_on(member) for member in ensemble], [["/first", "/second", "/later"]] * 3)

    with session(leader) as client:
        write(client, directory, "/later")
    wipe(leader)
    ensemble.start()
    check_all("a member with a new disk copies the living ensemble")
    ensemble.kill()
    first, second, third = ensemble
    wipe(second, third)
    second.spawn()
    third.spawn()
    problem = eventually(lambda: status(third)["restore"]["problem"], what="the restore is refused", ignore=OSError)
    checks.check("a majority with new disks does not go back to the origin", "restore.from=copy" in problem and not third.mode(), problem)
    ensemble.kill()
    first.spawn()
    first.answers()
    ensemble.start(second)
    ensemble.start()
    check_all("the member that has kept its disk brings the data back")


def main(coordinator):
    checks = Checks("ensemble_bucket")
    with tempfile.TemporaryDirectory(prefix="ensemble-bucket-") as folder:
        bucket = pathlib.Path(folder, "bucket")
        bucket.mkdir()
        with members_with(coordinator, bucket, "millrace.backup.name=zoo") as original:
            seen = upload(original, bucket / "ensembles/zoo", checks)
        before = sorted((bucket / "ensembles/zoo").iterdir())
        with members_with(coordinator, bucket, "millrace.backup.name=copy", RESTORE, "millrace.backup.retention.ms=1000") as copy:
            elect_one_without_the_setting(copy, checks)
            live_on(copy, restore(copy, seen, checks), bucket / "ensembles/copy", checks)
        checks.equal("the original's objects are untouched", sorted((bucket / "ensembles/zoo").iterdir()), before)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
