#!/usr/bin/env python3
"""Local sessions and read-only mode: a follower of ours and one of Java's are asked the same, in one ensemble and cut off from it.

Usage: ensemble_modes.py COORDINATOR
"""
import pathlib
import struct
import subprocess
import sys

from harness.ensemble import Ensemble
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import (CLOSE, CREATE, EPHEMERAL, EXISTS, GET, MULTI, PING, SET, SYNC, Client, connect, create, multi, read,
                               set_data, text, word)

NOT_READ_ONLY = -119
SETTINGS = ["localSessionsEnabled=true", "localSessionsUpgradingEnabled=true", "readonlymode.enabled=true"]
OPTIONS = ["-Dreadonlymode.enabled=true"]  # Java's takes it from no file


class Session:
    """A connection, and what the server said to it: closed, expired or open."""

    def __init__(self, member, former=None, read_only=b"\1"):
        self.client = Client(member.port)
        known = {} if former is None else {"session": former.id, "password": former.password}
        self.client.send(connect(read_only=read_only, **known))
        frame = self.client.frame()
        self.id, self.password = 0, b""
        if frame is None:
            self.state = "closed"
            return
        timeout, self.id = struct.unpack_from(">iq", frame, 4)
        self.password = frame[20:36]
        self.state = ("open" if timeout else "expired") + (" read-only" if frame[36:] == b"\1" else "")

    def errors(self, *requests):
        return [self.client.ask(op, body)[1] for op, body in requests]


def counts(member):
    figures = dict(line.split("\t", 1) for line in word(member.port, "mntr").splitlines())
    return int(figures["zk_global_sessions"]), int(figures["zk_local_sessions"])


def mode_of(member):
    """What isro says; nothing while the connections of a former role are being closed."""
    try:
        return word(member.port, "isro")
    except OSError:
        return None


def settled_count(follower, leader):
    """Sessions that all know, once the end of earlier ones has come everywhere."""
    seen = [-1]

    def is_settled():
        seen.append(counts(follower)[0])
        return seen[-1] == seen[-2] == counts(leader)[0]

    assert holds_within(is_settled, pause=0.2)
    return seen[-1]


def local_sessions(follower, leader):
    """What a client of this follower meets; and its session that all know in the end."""
    known = settled_count(follower, leader)
    local = Session(follower)
    name = f"/of-{follower.number}"
    seen = [("a write", local.errors((CREATE, create(name, b"1")), (SET, set_data(name, b"2")))),
            ("sessions", counts(follower)[0] - known, counts(follower)[1]),
            ("elsewhere", Session(leader, local).state)]
    upgraded = Session(follower)
    in_multi = Session(follower)
    seen += [("an ephemeral node", upgraded.errors((CREATE, create(name + "/e", flags=EPHEMERAL)))),
             ("and in a multi", in_multi.errors((MULTI, multi([(CREATE, create(name + "/m", flags=EPHEMERAL))])))),
             ("sessions of all", counts(follower)[0] - known, counts(follower)[1]),
             ("the end", local.errors((CLOSE, b"")), local.client.closed(), in_multi.errors((CLOSE, b"")),
              upgraded.errors((EXISTS, read(name + "/m")), (EXISTS, read(name + "/e")))),
             ("elsewhere again", Session(leader, upgraded).state), ("and back", Session(follower, upgraded).state)]
    return seen, local, upgraded


def without_a_leader(member, ended, known):
    lines = word(member.port, "srvr").splitlines()
    session = Session(member)
    return [("srvr", lines[1], lines[-2]), ("stat", word(member.port, "stat").splitlines()[1:3]), ("isro", word(member.port, "isro")),
            ("who wants to write", Session(member, read_only=b"\0").state), ("an old client", Session(member, read_only=b"").state),
            ("a session that all know", Session(member, known).state), ("one that was known here", Session(member, ended).state),
            ("a new one", session.state),
            ("reads", session.errors((GET, read("/of-1")), (EXISTS, read("/none", True)), (PING, b""))),
            ("writes", session.errors((SET, set_data("/of-1", b"3")), (CREATE, create("/x")), (SYNC, text("/")), (MULTI, multi([])))),
            ("its end", session.errors((CLOSE, b"")), session.client.closed())]


def main(coordinator):
    checks = Checks("ensemble_modes")
    with Ensemble(["ours", "java", "ours", "ours", "ours"], coordinator, SETTINGS, java_options=OPTIONS) as ensemble:
        ours, java, *others = ensemble.members
        leader = ensemble.start()
        if leader in (ours, java):
            leader.kill()
            leader = ensemble.start(*others)
            ensemble.start()
        of_ours, ended, known = local_sessions(ours, leader)
        of_java, ended_there, known_there = local_sessions(java, leader)
        for found, wanted in zip(of_ours, of_java, strict=True):
            checks.equal(f"local sessions: {wanted[0]}", found[1:], wanted[1:])

        for member in others:
            member.kill()
        checks.check("both serve reads soon", holds_within(lambda: [mode_of(member) for member in (ours, java)] == ["ro", "ro"]))
        pairs = zip(without_a_leader(ours, ended, known), without_a_leader(java, ended_there, known_there), strict=True)
        for found, wanted in pairs:
            checks.equal(f"without a leader: {wanted[0]}", found[1:], wanted[1:])
        shown = subprocess.run([pathlib.Path(coordinator).with_name("zkCli.sh"), "-r", "-server", ours.address, "get", "/of-1"],
                               stdout=subprocess.PIPE, text=True, timeout=60).stdout
        checks.check("the shell says that it only reads", "state:ConnectedReadOnly " in shown, shown)
        reader = Session(ours)

        ensemble.start(*others)
        checks.check("with a leader readers are sent away", reader.client.closed())
        back = Session(ours, known)
        checks.equal("and the session that all know goes on", (back.state, back.errors((EXISTS, read("/of-1/e")))), ("open", [0]))
        if checks.failures:
            print(ensemble.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
