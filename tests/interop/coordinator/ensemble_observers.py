#!/usr/bin/env python3
"""Observers of millrace-coordinator and of Apache ZooKeeper under leaders of both: clients read, write and watch through them, and each
server is killed meanwhile. An observer never helps to a quorum.

Usage: ensemble_observers.py COORDINATOR [KINDS] [masters]. KINDS are members as tests/harness/ensemble.py knows them; masters: followers
serve the observers in place of the leader. Exit 77 (skipped) without a JDK or Maven.
"""
import itertools
import re
import sys
from functools import partial

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import CREATE, EPHEMERAL, EXISTS, GET, NO_NODE, SESSION_MOVED, SET, SYNC, Client, create, read, set_data, text, word
from harness.zk_workload import Workload

MEMBERS = "ours,ours,java,ours:observer,java:observer"
SESSION_MS = 2000
ELECTIONS_MAX = 6


def serves(leader, observer, checks):
    """Returns the ephemeral node of a client that the observer has."""
    watcher, writer = Client(observer.endpoint), Client(leader.endpoint)
    _, session, _ = watcher.open(timeout=SESSION_MS)
    writer.open()
    path = f"/by-{session:x}"
    checks.equal(f"{observer} under {leader} writes", watcher.ask(CREATE, create(path, "first"))[1], 0)
    watcher.ask(CREATE, create(f"{path}-lives", flags=EPHEMERAL))
    watcher.ask(GET, read(path, watch=True))
    writer.ask(SET, set_data(path, "second"))
    told = watcher.reply()
    checks.check("and tells of a change", told is not None and told[0] == -1 and path.encode() in told[2], told)
    watcher.ask(SYNC, text(path))
    checks.check("and shows it", b"second" in watcher.ask(GET, read(path))[2])
    checks.equal("its client has an ephemeral node", writer.ask(EXISTS, read(f"{path}-lives"))[1], 0)
    writer.socket.close()
    return f"{path}-lives"


def moves(ensemble, checks):
    """A write that arrives through the server that a session has left does not overwrite a later one."""
    for left, taken in itertools.permutations(ensemble, 2):
        with Client(left.endpoint) as former, Client(taken.endpoint) as present:
            _, session, password = former.open()
            path = f"/moved-{session:x}"
            present.open(session=session, password=password)
            present.ask(CREATE, create(path, "later"))
            former.xid = 100  # servers tell the requests of a session apart by their xid
            refusal = former.ask(SET, set_data(path, "earlier"))
            checks.check(f"{left} refuses a session that has moved to {taken}", refusal is None or refusal[1] == SESSION_MOVED, refusal)
            present.ask(SYNC, text(path))
            found = present.ask(GET, read(path))
            checks.check("and the later write stays", found and b"later" in found[2], found)


def voters(ensemble):
    return [member for member in ensemble if not member.observes]


def under_each_leader(ensemble, observers, checks):
    """Leaders are killed until one of each kind has led that can win an election among equal logs: the last two voters."""
    kinds, seen = {member.kind for member in voters(ensemble)[-2:]}, set()
    for _ in range(ELECTIONS_MAX):
        leader = ensemble.settle()
        if leader.kind not in seen:
            for observer in observers:
                serves(leader, observer, checks)
            seen.add(leader.kind)
        if seen >= kinds:
            break
        leader.kill()
        ensemble.settle()
        leader.spawn()
    checks.equal("kinds of servers that have not led", kinds - seen, set())


def kills(ensemble, observers, checks):
    """Each observer, each follower and the leader, while clients write through all servers. The sessions of an observer's own clients end."""
    with Workload(ensemble.ports()) as load:
        for observer in observers:
            alive = serves(ensemble.settle(), observer, checks)
            observer.kill()
            load.wait_for(100)
            checks.check("which ends with the session when the observer is killed", holds_within(lambda: is_gone(ensemble, alive)))
            observer.spawn()
        leader = ensemble.settle()
        for voter in sorted(voters(ensemble), key=lambda member: member is leader):
            voter.kill()
            load.wait_for(100)
            ensemble.start(voter)
        load.wait_for(50)
    checks.equal("what clients saw while servers were killed is as promised", load.check()[:5], [])
    load.close()


def is_gone(ensemble, path):
    with Client(ensemble.members[0].endpoint) as client:
        return client.open() is not None and client.ask(EXISTS, read(path))[1] == NO_NODE


def no_quorum(ensemble, checks):
    """One voter and all observers are none."""
    first, *others = voters(ensemble)
    for member in others:
        member.kill()
    checks.check("without a quorum of the voters nobody serves",
                 holds_within(lambda: not any(member.serves() for member in ensemble if member not in others)))


def main(coordinator, kinds=MEMBERS, masters=None):
    checks = Checks("ensemble_observers")
    settings = [f"observerMasterPort={free_port()}"] if masters else []  # the same port on each
    hosts = [f"127.0.0.{number}" for number in range(1, kinds.count(",") + 2)]
    with Ensemble(kinds.split(","), coordinator, settings, hosts=hosts if masters else None) as ensemble:
        observers = [member for member in ensemble if member.observes]
        for member in observers:
            member.spawn()
        checks.check("observers that start first wait for the voters", all(member.answers() and not member.serves() for member in observers))
        leader = ensemble.start()
        at_the_leader = int(re.search(r"zk_synced_observers\t(\d+)", word(leader.endpoint, "mntr")).group(1))
        checks.equal(f"observers that {leader} serves", at_the_leader, 0 if masters else len(observers))
        if not masters or all(member.kind == "ours" for member in voters(ensemble)):  # Java has one owner for a master and its observers
            moves(ensemble, checks)
        ensemble.go_through(checks, partial(under_each_leader, ensemble, observers, checks), partial(kills, ensemble, observers, checks),
                            partial(no_quorum, ensemble, checks))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
