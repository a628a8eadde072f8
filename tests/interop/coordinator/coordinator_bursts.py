#!/usr/bin/env python3
"""A coordinator serves clients that send or receive much at once, and lets go of a follower that takes nothing.

Usage: coordinator_bursts.py COORDINATOR
"""
import concurrent.futures
import pathlib
import signal
import socket
import sys
import tempfile
import time

from harness.ensemble import Ensemble
from harness.kafka_servers import Checks
from harness.waiting import eventually, holds_within
from harness.zk_client import CREATE, EPHEMERAL, EXISTS, GET, SET, Client, create, framed, number, read, set_data
from harness.zk_servers import Server

SECONDS = 20
SETTINGS = ["jute.maxbuffer=4000000", "tickTime=100"]
LARGE = bytes(3_000_000)


def count_successes(client: Client, requests: list[tuple[int, bytes]]) -> int:
    """Sends all requests without waiting, and counts the answers up to the first failure."""
    with concurrent.futures.ThreadPoolExecutor(1) as sender:
        sender.submit(client.raw, b"".join(framed(number(xid) + number(op) + body) for xid, (op, body) in enumerate(requests, 1)))
        for count in range(len(requests)):
            if (answer := client.reply()) is None or answer[1] != 0:
                return count
    return len(requests)


def bursts(server: Server, checks: Checks) -> None:
    with Client(server.port, SECONDS) as client:
        client.open()
        mixed = [(SET, set_data("/", bytes(10_000))), *[(EXISTS, read("/"))] * 33] * 600
        checks.equal("reads that wait for writes slow the client down", count_successes(client, mixed), len(mixed))
    with Client(server.port, SECONDS) as client:
        client.open()
        large = [(CREATE, create("/large", LARGE)), *[(GET, read("/large"))] * 30]
        checks.equal("90 MB of answers are sent behind one write", count_successes(client, large), len(large))


def slow_reader(server: Server, checks: Checks) -> None:
    with Client(server.port, SECONDS) as client, Client(server.port, SECONDS) as other:
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 18)
        client.open(timeout=1000)
        requests = [(CREATE, create("/lock", flags=EPHEMERAL)), *[(GET, read("/large"))] * 18]
        client.raw(b"".join(framed(number(xid) + number(op) + body) for xid, (op, body) in enumerate(requests, 1)))
        for _ in range(100):
            client.exactly(300_000)
            time.sleep(0.02)
        other.open()
        checks.equal("a client that reads for longer than its timeout keeps its session", other.ask(EXISTS, read("/lock"))[1], 0)


def frozen_follower(coordinator: str, checks: Checks) -> None:
    with Ensemble(["ours"] * 3, coordinator, ["tickTime=200", "syncLimit=5", "initLimit=50"]) as ensemble:
        leader = ensemble.start()
        follower = next(member for member in ensemble if member is not leader)

        def sockets() -> set[str]:
            return {link for path in pathlib.Path(f"/proc/{leader.process.pid}/fd").iterdir()
                    if path.exists() and (link := str(path.resolve().name)).startswith("socket:")}

        before = sockets()
        follower.process.send_signal(signal.SIGSTOP)
        try:
            with Client(leader.port, SECONDS) as client:
                client.open()
                checks.equal("writes go on", count_successes(client, [(SET, set_data("/", bytes(1_000_000)))] * 30), 30)
            checks.check("the leader closes the follower's connection with its queue", holds_within(lambda: before - sockets(), 5))
        finally:
            follower.process.send_signal(signal.SIGCONT)


def slow_followers(coordinator: str, checks: Checks) -> None:
    """Both followers stand still for a moment, while a client of the leader sends much. With 256 MiB, they would be dropped."""
    with Ensemble(["ours"] * 3, coordinator, ["tickTime=500", "syncLimit=40"]) as ensemble:
        leader = ensemble.start()
        followers = [member.process for member in ensemble if member is not leader]
        with Client(leader.port, SECONDS) as client, concurrent.futures.ThreadPoolExecutor(1) as writer:
            client.open()
            for process in followers:
                process.send_signal(signal.SIGSTOP)
            try:
                written = writer.submit(count_successes, client, [(SET, set_data("/", bytes(1_000_000)))] * 150)
                eventually(lambda: int(leader.tells("Outstanding")) > 30, SECONDS, what="the leader has a backlog of more than 30 writes")
                time.sleep(1)
                checks.check("the leader takes about 32 MiB", int(leader.tells("Outstanding")) < 40, leader.tells("Outstanding"))
            finally:
                for process in followers:
                    process.send_signal(signal.SIGCONT)
            checks.equal("all writes succeed", written.result(), 150)


def main(coordinator: str) -> int:
    checks = Checks("coordinator_bursts")
    with tempfile.TemporaryDirectory(prefix="bursts-") as folder:
        server = Server([coordinator], folder, pathlib.Path(folder, "data"), SETTINGS).start()
        try:
            bursts(server, checks)
            slow_reader(server, checks)
        finally:
            server.kill()
    frozen_follower(coordinator, checks)
    slow_followers(coordinator, checks)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
