#!/usr/bin/env python3
"""A coordinator outlasts shortages: of room in a packet, of file descriptors, and of disk space.

Usage: coordinator_shortages.py COORDINATOR [KINDS]. With KINDS (see tests/harness/ensemble.py) only the part with an ensemble runs.
"""
import pathlib
import resource
import sys
import tempfile

from harness.ensemble import Ensemble
from harness.faults.small_disk import SmallDisk
from harness.kafka_servers import Checks
from harness.waiting import eventually, holds_within
from harness.zk_client import CHILDREN, CLOSE, CREATE, EPHEMERAL, MULTI, SET, SYNC, Client, create, multi, read, set_data, text
from harness.zk_servers import Server
from harness.zk_workload import names

SECONDS = 20
EPHEMERALS = 12_000  # with 3 MB in their paths
PER_MULTI = 2_000


def children_of_root(member: Server) -> set[str]:
    with Client(member.port, SECONDS) as client:
        client.open()
        client.ask(SYNC, text("/"))
        return names(client.ask(CHILDREN, read("/"))[2])


def large_session_end(coordinator: str, kinds: list[str], checks: Checks) -> None:
    """The paths of a session's ephemeral nodes exceed a packet (ZOOKEEPER-4306). The last kind leads."""
    with Ensemble(kinds, coordinator) as ensemble:
        # Of two members with the same history, the one with the higher id is elected.
        ensemble.start(*ensemble.members[1:])
        leader = ensemble.start()
        with Client(ensemble.members[1].port, SECONDS) as client:
            client.open()
            for first in range(0, EPHEMERALS, PER_MULTI):
                client.ask(MULTI, multi([(CREATE, create(f"/{at:0250}", flags=EPHEMERAL)) for at in range(first, first + PER_MULTI)]))
            checks.equal("the session has its nodes", len(children_of_root(leader)), EPHEMERALS + 1)
            epoch = client.zxid >> 32
            checks.equal(f"{leader} ends the session", client.ask(CLOSE)[1], 0)
        checks.equal("every member has removed the nodes", [children_of_root(member) for member in ensemble], [{"zookeeper"}] * 3)
        checks.equal("there was no election", int(leader.tells("Zxid"), 16) >> 32, epoch)
        # ZooKeeper cannot read the transaction that it has logged as the leader, so only the others restart.
        for member in ensemble:
            if member is not leader:
                member.kill()
                if "java" in kinds:
                    member.change()  # each implementation has to read what the other one wrote
                ensemble.start(member)
                checks.equal(f"{member} restarts on the member's files", children_of_root(member), {"zookeeper"})


def no_descriptors(coordinator: str, folder: pathlib.Path, checks: Checks) -> None:
    """The first transaction after a snapshot needs a new log file, and no descriptor is free."""
    server = Server([coordinator], folder, folder / "data", ["snapCount=10"]).start()
    try:
        with Client(server.port, SECONDS) as client:
            client.open()
            # The first log is opened a second time for its zeros, which is not the wait that is looked for.
            eventually(lambda: (folder / "data/version-2/log.1").stat().st_size > 100_000)
            limits = resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE)
            resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))

            def log_waits() -> bool:
                return any("/log." in line and "waiting for a free file" in line for line in server.log_text().splitlines())

            sent = 0
            while sent < 100 and not holds_within(log_waits, 0.02) and server.process.poll() is None:
                client.request(SET, set_data("/", "x"))
                sent += 1
            if checks.check("the server waits for a descriptor", log_waits(), server.log_text()):
                resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, limits)
                checks.equal("every write is answered afterwards", {client.reply()[1] for _ in range(sent)}, {0})
    finally:
        server.kill()


def full_disk(coordinator: str, folder: pathlib.Path, checks: Checks) -> None:
    """On a file system of its own: many logs, and then no free byte beside the zeros of the last one."""
    disk = SmallDisk(folder / "data", 24)
    if not disk.is_possible():
        return
    server = Server([*disk.prefix, coordinator], folder, disk.folder, ["snapCount=40"]).start()
    inside = disk.seen_by(server.process)
    try:
        with Client(server.port, SECONDS) as client:
            client.open()

            def write(count: int) -> set[int]:
                return {client.ask(SET, set_data("/", "x" * 1000))[1] for _ in range(count)}

            checks.equal("the server writes to one log after the other", write(500), {0})

            def padded_logs() -> int:
                return sum(log.stat().st_size > 100_000 for log in inside.glob("version-2/log.*"))

            checks.check("only the last log has zeros", holds_within(lambda: padded_logs() == 1 or write(1) != {0}), padded_logs())
            disk.fill(server.process)
            checks.equal("on the full disk it writes into the space of the zeros", write(200), {0})
    finally:
        server.kill()


def main(coordinator: str, kinds: str = "") -> int:
    checks = Checks("coordinator_shortages")
    large_session_end(coordinator, (kinds or "ours,ours,ours").split(","), checks)
    if not kinds:
        with tempfile.TemporaryDirectory(prefix="shortages-") as folder:
            no_descriptors(coordinator, pathlib.Path(folder, "descriptors"), checks)
            full_disk(coordinator, pathlib.Path(folder, "disk"), checks)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
