#!/usr/bin/env python3
"""ClickHouse Keeper's additions on followers and observers, and their refusal while a member lacks them.

Usage: ensemble_keeper.py COORDINATOR [java | masters]
  java     the member that lacks them is ZooKeeper, which must also read the logs; otherwise it is a server of ours without the setting
  masters  followers serve the observer
Exits with status 77 (skipped) if ZooKeeper is needed and cannot be fetched.
"""
import sys

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import CHILDREN, CREATE, EPHEMERAL, EXISTS, GET, MULTI, NO_NODE, SYNC, Client, create, multi, number, read, text
from harness.zk_servers import anywhere

SETTING = "keeperExtensions=true"
FILTERED_LIST, CHECK_NOT_EXISTS, CREATE_IF_NOT_EXISTS, REMOVE_RECURSIVE = 500, 501, 502, 503
FLAGS = read("/keeper/feature_flags")
LOCAL_SESSIONS = ["localSessionsEnabled=true", "localSessionsUpgradingEnabled=true"]


def connect(member):
    client = Client(member.endpoint)
    client.open()
    return client


def offers(member):
    with connect(member) as client:
        answer = client.ask(GET, FLAGS)
        return answer is not None and answer[1] == 0


def check_offers(checks, what, members, wanted):
    checks.check(what, holds_within(lambda: all(offers(member) == wanted for member in members)), [offers(member) for member in members])


def check_operations(checks, member, name):
    """Leaves the node /NAME with the child "kept"."""
    top = f"/{name}"
    with connect(member) as client:
        checks.equal(f"{member} creates a node twice", [client.ask(CREATE_IF_NOT_EXISTS, create(top))[1:] for _ in range(2)],
                     [(0, text(top))] * 2)
        client.ask(CREATE, create(f"{top}/tree"))
        client.ask(CREATE_IF_NOT_EXISTS, create(f"{top}/tree/ephemeral", flags=EPHEMERAL))
        listed = client.ask(FILTERED_LIST, read(f"{top}/tree") + b"\2")[2]
        checks.check("and lists the ephemeral child", listed.startswith(number(1) + text("ephemeral")), listed)
        operations = [(REMOVE_RECURSIVE, text(f"{top}/tree") + number(2)), (CHECK_NOT_EXISTS, text(f"{top}/tree") + number(-1)),
                      (CREATE_IF_NOT_EXISTS, create(f"{top}/kept"))]
        results = b"".join(number(op) + b"\0" + number(0) for op, _ in operations) + text(f"{top}/kept") + multi([])
        checks.equal("and answers a multi", client.ask(MULTI, multi(operations))[1:], (0, results))


def check_data(checks, member, names):
    with connect(member) as client:
        client.ask(SYNC, text("/"))
        checks.equal(f"{member} has the results", [client.ask(CHILDREN, read(f"/{name}"))[2] for name in names],
                     [number(1) + text("kept")] * len(names))
        checks.equal("and no system nodes", client.ask(EXISTS, read("/keeper"))[1], NO_NODE)


def restart(ensemble, member, kind, has_setting):
    member.kill()
    member.kind, member.command = kind, anywhere(member.commands[kind])
    lines = [line for line in member.config.read_text().splitlines() if line != SETTING]
    member.config.write_text("\n".join([*lines, *([SETTING] if has_setting else []), ""]))
    ensemble.start(member)


def main(coordinator, variant=""):
    checks, other = Checks("ensemble_keeper"), "java" if variant == "java" else "ours"
    settings, hosts = [SETTING, *LOCAL_SESSIONS], None
    if variant == "masters":
        settings, hosts = [*settings, f"observerMasterPort={free_port()}"], [f"127.0.0.{host}" for host in range(1, 5)]
    with Ensemble([other, "ours", "ours", "ours:observer"], coordinator, settings, hosts=hosts) as ensemble:
        changing, *ours = ensemble.members
        leader = ensemble.start(*ours)
        restart(ensemble, changing, "ours", True)
        check_offers(checks, "all members offer the additions", ensemble.members, True)
        names = [f"by-{member.number}" for member in ensemble]
        for member, name in zip(ensemble, names, strict=True):
            check_operations(checks, member, name)

        relying = [connect(member) for member in ours]
        for client in relying:
            client.ask(GET, FLAGS)
        with connect(leader) as plain:
            restart(ensemble, changing, other, other == "java")
            check_offers(checks, f"nobody offers them once {changing} has joined without them", ensemble.members, False)
            checks.equal("clients that have read the flags are disconnected", [client.closed() for client in relying], [True] * len(ours))
            checks.equal("other clients stay", plain.ask(EXISTS, read("/"))[1], 0)
        log = leader.log_text()
        checks.check("the leader names the member", f"because server {changing.number} does not have it" in log, log)
        check_data(checks, changing, names)

        # Only the member without the additions has the last write, so it wins the next election.
        behind = next(member for member in ours if member is not leader and not member.observes)
        behind.kill()
        with connect(leader) as client:
            client.ask(CREATE, create("/last"))
        leader.kill()
        checks.check(f"{changing} leads", ensemble.start(behind) is changing)
        check_offers(checks, "nobody offers the additions under it", ensemble.running(), False)
        check_data(checks, changing, names)

        ensemble.start(leader)
        restart(ensemble, changing, "ours", True)
        check_offers(checks, "all offer them again when it returns with the setting", ensemble.members, True)
        check_operations(checks, ensemble.members[-1], "again")
        if checks.failures:
            print(ensemble.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
