#!/usr/bin/env python3
"""A snapshot of an ensemble is restored while it runs, as the guide of ZooKeeper does it: each member is asked in turn. Afterwards all have the
same state, also after a restart, and it takes writes. No session and no lock of before is left.

Usage: ensemble_backup.py COORDINATOR [KINDS]. KINDS are members as tests/harness/ensemble.py knows them; a server of ours takes the
snapshot. Ensembles are also made from copied files. Exit 77 (skipped) without a JDK or Maven.
"""
import json
import shutil
import socket
import sys
import urllib.error
import urllib.request

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_servers import Checks
from harness.waiting import eventually, holds_within
from harness.zk_client import CREATE, EPHEMERAL, EXISTS, NO_NODE, SYNC, Client, create, read, text
from harness.zk_servers import Server

LOGIN = {"Authorization": "digest operator:secret"}
SETTINGS = ["admin.enableServer=true", "admin.serverAddress=127.0.0.1"]
ANSWER_SECONDS = 30


def command(member, name, body=None):
    """Status and bytes."""
    request = urllib.request.Request(f"http://127.0.0.1:{member.admin}/commands/{name}", body, LOGIN)
    try:
        with urllib.request.urlopen(request, timeout=ANSWER_SECONDS) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as refused:
        return refused.code, refused.read()


def errors(member, *requests):
    """The errors of these requests behind a sync; nothing while the member serves nobody."""
    try:
        with Client(member.port) as client:
            client.open()
            return [client.ask(op, body)[1] for op, body in [(SYNC, text("/")), *requests]]
    except (OSError, TypeError):
        return None


def has_the_backup(member):
    found = errors(member, *((EXISTS, read(path)) for path in ("/before", "/behind", "/lock")))
    return found == [0, 0, NO_NODE, NO_NODE]


def check_file_commands(member, checks):
    """The commands that show files answer from the disk pool."""
    status, body = command(member, "snapshot?streaming=false")
    checks.equal("a snapshot that is not sent", (status, json.loads(body)["error"]), (200, None))
    newest = max(int(path.suffix[1:], 16) for path in (member.data / "version-2").glob("snapshot.*"))
    checks.equal("lsnp names it", int(json.loads(command(member, "lsnp")[1])["zxid"], 16), newest)
    with socket.create_connection((member.host, member.port), ANSWER_SECONDS) as asking:
        asking.sendall(b"dirs")
        asking.shutdown(socket.SHUT_WR)
        checks.check("dirs answers a client that has ended its output", asking.makefile().read().startswith("datadir_size: "))


def from_copied_files(coordinator, checks):
    """An ensemble is made from the files of a standalone server, and then from a backup that lacks the files of the epochs."""
    def check_data(what, ensemble, path):
        checks.equal(what, [errors(member, (EXISTS, read(path))) for member in ensemble], [[0, 0]] * 3)

    with Ensemble(["ours"] * 3, coordinator) as ensemble:
        first, second, _ = ensemble
        alone = Server([coordinator], ensemble.folder / "alone", ensemble.folder / "alone/data")
        try:
            errors(alone.start(), (CREATE, create("/alone")))
        finally:
            alone.stop()
        shutil.copytree(alone.folder / "data/version-2", first.data / "version-2")
        ensemble.start(first, second)
        leader = ensemble.start()
        check_data("blank members get the data of a standalone server", ensemble, "/alone")

        checks.equal("a node for the backup", errors(leader, (CREATE, create("/kept"))), [0, 0])
        # The two followers are a quorum, so the answer may come before the leader's own write.
        eventually(lambda: any(b"/kept" in log.read_bytes() for log in leader.data.glob("version-2/log.*")), ANSWER_SECONDS,
                   what="the leader's log has the node")
        before = int(leader.tells("Zxid"), 16)
        ensemble.kill()
        backup = shutil.copytree(leader.data / "version-2", ensemble.folder / "backup", ignore=shutil.ignore_patterns("*Epoch"))
        for member in ensemble:
            shutil.rmtree(member.data / "version-2")
            shutil.copytree(backup, member.data / "version-2")
        leader = ensemble.start()
        check_data("a backup without epochs is restored", ensemble, "/kept")
        checks.check("zxids go on in a later epoch", int(leader.tells("Zxid"), 16) >> 32 > before >> 32)


def main(coordinator, kinds="ours,ours,ours"):
    checks = Checks("ensemble_backup")
    with Ensemble(kinds.split(","), coordinator, SETTINGS) as ensemble:
        for member in ensemble:
            member.admin = free_port()
            member.config.write_text(member.config.read_text() + f"admin.serverPort={member.admin}\n")
        leader = ensemble.start()
        while leader.kind != "ours":
            leader.kill()
            ensemble.settle()
            leader = ensemble.start(leader)
        holder = Client(ensemble.members[0].port)
        _, session, password = holder.open()
        checks.equal("a node and a lock", [holder.ask(CREATE, body)[1] for body in (create("/before"), create("/lock", flags=EPHEMERAL))], [0, 0])
        checks.equal("both are everywhere", errors(leader, (EXISTS, read("/lock"))), [0, 0])
        status, snapshot = command(leader, "snapshot")
        checks.equal("a snapshot", status, 200)
        checks.equal("another node", errors(leader, (CREATE, create("/behind"))), [0, 0])

        answers = {member: command(member, "restore", snapshot) for member in ensemble if member.kind == "ours"}
        checks.check("the leader takes it", answers[leader][0] == 200, answers)
        checks.check("a follower names the leader", all(
            status == 409 and f"server {leader.number} leads" in json.loads(body)["error"]
            for member, (status, body) in answers.items() if member is not leader), answers)
        checks.check("all members have it", holds_within(lambda: all(has_the_backup(member) for member in ensemble)))
        for member in answers.keys() - {leader}:  # the leader's rate limit may refuse a second snapshot
            check_file_commands(member, checks)
        checks.equal("members whose loop made a blocking call", [str(member) for member in answers
                                                                 if "blocking call" in member.log_text(1 << 20)], [])
        holder.socket.close()
        with Client(ensemble.members[0].port) as client:
            checks.equal("a session of before has ended", client.open(session=session, password=password)[1], 0)

        for member in ensemble:
            member.kill()
        leader = ensemble.start()
        checks.check("and have it after a restart", holds_within(lambda: all(has_the_backup(member) for member in ensemble)))
        checks.equal("writes go on", errors(leader, (CREATE, create("/after"))), [0, 0])
        checks.check("on every member", holds_within(lambda: all(errors(member, (EXISTS, read("/after"))) == [0, 0] for member in ensemble)))
        alone = next(member for member in ensemble if member.kind == "ours")
        for member in set(ensemble) - {alone}:
            member.kill()
        eventually(lambda: not alone.tells("Zxid"))
        checks.equal("without a quorum both commands fail", [command(alone, "snapshot")[0], command(alone, "restore", b"x")[0]], [503, 503])
        if checks.failures:
            print(ensemble.report())
    from_copied_files(coordinator, checks)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
