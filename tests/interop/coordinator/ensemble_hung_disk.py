#!/usr/bin/env python3
"""The disk of one member hangs while its event loop runs. The other two members go on.

Usage: ensemble_hung_disk.py COORDINATOR. Exits with status 77 (skipped) if this user may not trace a child process.
"""
import contextlib
import ctypes
import os
import sys
import urllib.request
from collections.abc import Iterator

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import SET, Client, set_data
from harness.zk_servers import SKIPPED, Server

SETTINGS = ["admin.enableServer=true", "admin.serverAddress=127.0.0.1",
            "DigestAuthenticationProvider.superDigest=operator:7jWRZ6rRChO2XKqMVWLii1hb7YQ="]
SECONDS = 15
SEIZE, INTERRUPT, DETACH = 0x4206, 0x4207, 17


@contextlib.contextmanager
def hung_disk(member: Server) -> Iterator[None]:
    """Stops the threads that make the member's file calls."""
    ptrace, tasks = ctypes.CDLL(None).ptrace, f"/proc/{member.process.pid}/task"
    threads = []
    for thread in map(int, os.listdir(tasks)):
        with open(f"{tasks}/{thread}/comm", encoding="utf-8") as name:
            if name.read().strip() == "worker":
                threads.append(thread)
    assert threads, "the server has no thread for its disk"
    for thread in threads:
        if ptrace(SEIZE, thread, None, None) != 0 or ptrace(INTERRUPT, thread, None, None) != 0:
            print("skipped: this user may not trace a process")
            sys.exit(SKIPPED)
    try:
        yield
    finally:
        for thread in threads:
            ptrace(DETACH, thread, None, None)


def write(member: Server, count: int = 1, size: int = 1) -> bool:
    with contextlib.suppress(OSError, TypeError), Client(member.port, 2) as client:
        client.open()
        return all(client.ask(SET, set_data("/", bytes(size)))[1] == 0 for _ in range(count))
    return False


def has_other_leader(others: list[Server]) -> bool:
    return bool(holds_within(lambda: "leader" in [member.mode() for member in others] and write(others[0]), SECONDS))


def all_take_writes(members: list[Server]) -> bool:
    return bool(holds_within(lambda: all(map(write, members)), SECONDS))


def handoff(leader: Server, others: list[Server]) -> bool:
    with hung_disk(leader):
        write(others[0])
        request = urllib.request.Request(f"http://127.0.0.1:{leader.admin}/v1/handoff", b"", {"Authorization": "digest operator:secret"})
        urllib.request.urlopen(request, timeout=SECONDS).close()
        return has_other_leader(others)


def shutdown(leader: Server, others: list[Server]) -> bool:
    with hung_disk(leader):
        write(others[0])
        leader.process.terminate()
        return has_other_leader(others)


def full_log(leader: Server, others: list[Server]) -> bool:
    with hung_disk(leader):
        write(others[0], 80, 1_000_000)
        return has_other_leader(others)


def returning_follower(leader: Server, others: list[Server]) -> bool:
    """It lacks more than the leader has in memory."""
    others[1].kill()
    write(leader, 700)
    with hung_disk(leader):
        others[1].spawn()
        return bool(holds_within(lambda: write(others[0]), SECONDS))


def stalled_follower(leader: Server, others: list[Server]) -> bool:
    """It must send its clients away, because it does not report their sessions."""
    with hung_disk(others[0]):
        write(leader, 120, 1_000_000)
        return bool(holds_within(lambda: not others[0].serves(), SECONDS))


def main(coordinator: str) -> int:
    checks = Checks("ensemble_hung_disk")
    for scenario in (handoff, shutdown, full_log, returning_follower, stalled_follower):
        with Ensemble(["ours"] * 3, coordinator, SETTINGS) as ensemble:
            for member in ensemble:
                member.admin = free_port()
                member.config.write_text(member.config.read_text() + f"admin.serverPort={member.admin}\n")
            leader = ensemble.start()
            write(leader, 50)
            checks.check(scenario.__name__, scenario(leader, [member for member in ensemble if member is not leader]))
            if scenario is not shutdown:
                checks.check("the member returns with its disk", all_take_writes(ensemble.members))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
