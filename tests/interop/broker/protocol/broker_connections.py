#!/usr/bin/env python3
"""Connections of a broker: order, back pressure, half-close, limits and file descriptors; on the state loop, and on network threads.

Usage: broker_connections.py BROKER COORDINATOR.
"""
import concurrent.futures
import os
import pathlib
import resource
import socket
import struct
import sys
import time

from harness.clients.kafka_asker import Asker, batch
from harness.free_port import free_port
from harness.kafka_servers import Checks, pair
from harness.kafka_wire import API_VERSIONS, SECONDS, Wire, array, fetch, is_served, produce, text
from harness.waiting import holds_within

NOT_LEADER_OR_FOLLOWER = 6  # stands for KAFKA_STORAGE_ERROR before Fetch version 6
SMALL = batch()
LARGE = batch(value=bytes(range(256)) * 1500)  # more than one read of a socket


def network_threads(broker):
    return sum(task.read_text() == "network\n" for task in pathlib.Path(f"/proc/{broker.process.pid}/task").glob("*/comm"))


def offset_of(answer):
    return struct.unpack_from(">q", answer, -20)[0]


class Connections:
    """port is that of the clients' listener; the broker's own port is the inter-broker listener."""

    def __init__(self, checks, broker, port):
        self.check, self.equal = checks.check, checks.equal
        self.broker, self.port = broker, port
        self.admin = Asker(Wire(broker.port), "", checks)

    def topic(self, name):
        self.admin.create((name, 1, 1, [], []))
        self.check(f"topic {name} has a leader", holds_within(lambda: self.admin.fetch(name, 0) == 0, SECONDS))

    def configure(self, settings):
        """Replaces the broker's dynamic settings. DescribeClientQuotas is answered when every change is in force."""
        self.equal(f"{settings} is accepted", self.admin.replace("0", *settings.items(), kind=b"\4"), 0)
        self.admin.peer.ask(48, 0, array([]) + b"\0")

    def order(self):
        def client(_):
            with Wire(self.port) as wire:
                wire.send(*[produce("order", LARGE if n % 50 == 0 else SMALL, acks=-1) if n % 2 == 0 else API_VERSIONS for n in range(200)])
                return [(wire.answer(), wire.correlation) for _ in range(200)]

        self.topic("order")
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            clients = list(pool.map(client, range(8)))
        self.check("pipelined requests of eight clients are answered in order", all([n for _, n in one] == list(range(200)) for one in clients))
        offsets = [[offset_of(answer) for answer, _ in one[::2]] for one in clients]
        self.check("and appended in order, each once", all(one == sorted(one) for one in offsets) and sorted(sum(offsets, [])) == list(range(800)))

    def half_close(self):
        with Wire(self.port) as wire:
            wire.send(produce("order", SMALL, acks=-1), fetch("order", 801, wait=200), fetch("order"), fetch("order"))
            wire.socket.shutdown(socket.SHUT_WR)
            answers = list(iter(wire.answer, None))
        self.equal("a client that half-closes gets late and large answers, then the end", [a.count(LARGE[16:]) for a in answers], [0, 0, 32, 32])
        self.topic("unanswered")
        with Wire(self.port) as wire:
            wire.send(*[produce("unanswered", SMALL, acks=0)] * 3000)
        self.check("what a producer with acks=0 sent before it closed is appended", holds_within(lambda: self.admin.fetch("unanswered", 3000) == 0, SECONDS))

    def back_pressure(self):
        with Wire(self.port) as wire:
            wire.send(*[fetch("order")] * 100)
            wire.socket.settimeout(0.5)
            sent = 0
            try:
                while sent < 256 << 20:
                    sent += wire.send((3, 1, array([text("x" * 30_000)] * 4)))
            except TimeoutError:
                pass
            self.check("a client that does not read is not read", sent < 128 << 20, sent)
            self.check("others are served meanwhile", is_served(self.port))
        with Wire(self.port) as wire:
            wire.send(API_VERSIONS)
            wire.socket.sendall(b"GET / HTTP/1.1\r\n\r\n")
            self.equal("answers before a bad frame arrive, then the end", len(list(iter(wire.answer, None))), 1)

    def served_wire(self, source="127.0.0.1"):
        """Connections that were closed just now may still be counted."""
        wires = []
        self.check("a connection is admitted", holds_within(lambda: wires.append(Wire(self.port, source=source)) or wires[-1].is_served(), SECONDS))
        return wires[-1]

    def counts(self):
        self.configure({"max.connections.per.ip": "0", "max.connections.per.ip.overrides": "localhost:99,[::1]:5, 127.0.0.2:1"})
        self.check("the name is resolved", holds_within(lambda: not is_served(self.port, "127.0.0.3"), SECONDS))
        with self.served_wire("127.0.0.2"):
            self.equal("addresses have their own limits", [is_served(self.port, f"127.0.0.{n}") for n in (1, 2, 3)], [True, False, False])
        self.configure({"listener.name.outside.max.connections": "1"})
        with self.served_wire() as held:
            self.equal("a listener has its own limit", [is_served(self.port), is_served(self.broker.port)], [False, True])
            self.configure({"max.connections": "1"})
            self.equal("max.connections keeps clients out, and brokers take their place",
                       [is_served(self.port), is_served(self.broker.port), held.is_served()], [False, True, False])
        for setting in (("listener.name.outside.max.connections", "many"), ("max.connections.per.ip.overrides", "127.0.0.1")):
            self.check(f"{setting} is refused", self.admin.replace("0", setting, kind=b"\4") != 0)

    def descriptors(self):
        def append(topic):
            return struct.unpack_from(">h", self.admin.peer.ask(*produce(topic, SMALL, acks=-1)), -22)[0]

        fresh = [f"fresh-{number}" for number in range(40)]
        for topic in fresh:
            self.admin.create((topic, 1, 1, [], []))
        self.check("new topics have leaders", holds_within(lambda: not any(self.admin.fetch(topic, 0) for topic in fresh), SECONDS))
        self.admin.create(("closed", 1, 1, [], [("segment.bytes", "100")]))
        self.check("a topic has a closed segment", holds_within(lambda: append("closed") == 0, SECONDS) and append("closed") == 0)
        self.topic("held")
        append("held")
        pid = self.broker.process.pid
        before = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (160, before[1]))
        wires = [Wire(self.port) for _ in range(160)]
        self.check("connections do not get the last descriptors", not all([wire.is_served() for wire in wires]))
        self.equal("appends go on with the reserve", {append(topic) for topic in fresh}, {0})
        self.equal("an open log goes on", append("held"), 0)
        # This makes the broker close its cached files, and more connections take their descriptors.
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, before[1]))
        self.equal("a reader without a descriptor gets a retriable error", self.admin.fetch("closed", 0), NOT_LEADER_OR_FOLLOWER)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (160, before[1]))
        wires += [Wire(self.port) for _ in range(160)]
        self.check("connections take all but the reserve", not all([wire.is_served() for wire in wires[160:]]))
        self.equal("a reader does not get the reserve", self.admin.fetch("closed", 0), NOT_LEADER_OR_FOLLOWER)
        self.equal("an append does", append(fresh[0]), 0)
        for wire in wires:
            wire.close()
        self.check("the reader goes on when descriptors are free", holds_within(lambda: self.admin.fetch("closed", 0) == 0, SECONDS))
        resource.prlimit(pid, resource.RLIMIT_NOFILE, before)

    def no_descriptor(self):
        """Not even the reserve is left."""
        def append():
            return struct.unpack_from(">h", self.admin.peer.ask(*produce("rolling", batch(value=bytes(600)), acks=-1)), -22)[0]

        self.admin.create(("rolling", 1, 1, [], [("segment.bytes", "1000")]))
        self.check("a segment is begun", holds_within(lambda: append() == 0, SECONDS))
        pid = self.broker.process.pid
        before = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, before[1]))
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            rolled = pool.submit(append)
            self.check("a roll waits for a descriptor", not concurrent.futures.wait([rolled], timeout=0.3).done)
            resource.prlimit(pid, resource.RLIMIT_NOFILE, before)
            self.equal("its append is acknowledged afterwards", rolled.result(), 0)
        self.equal("the log goes on afterwards", append(), 0)

    def rates(self):
        for key in ("max.connection.creation.rate", "listener.name.outside.max.connection.creation.rate"):
            self.configure({key: "10"})
            begin = time.monotonic()
            served = all(is_served(self.port) for _ in range(15))
            self.check(f"above {key} connections are served later", served and time.monotonic() - begin > 0.4)
        self.configure({})


def run(checks, threads):
    port = free_port()
    settings = ["quota.window.num=1", "zookeeper.session.timeout.ms=30000"] + [f"num.network.threads={threads}"] * (threads > 0)
    with pair(sys.argv[2], sys.argv[1], "broker-connections", settings, ["maxSessionTimeout=30000"]) as (_, _, broker):
        broker.stop()
        broker.settings += [f"listeners=PLAINTEXT://{broker.address},OUTSIDE://127.0.0.1:{port}",
                            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT"]
        broker.start()
        connections = Connections(checks, broker, port)
        for part in (connections.order, connections.half_close, connections.back_pressure, connections.descriptors,
                     connections.no_descriptor, connections.counts, connections.rates):
            part()
        found = network_threads(broker)
        checks.check(f"{found} network threads of at most {threads}", min(threads, 1) <= found <= min(threads, len(os.sched_getaffinity(0))))
        connections.configure({"num.network.threads": "1"})
        with Wire(port) as wire:
            checks.check("num.network.threads changes at run time", wire.is_served() and network_threads(broker) == max(found, 1))
            wire.send(fetch("order"), fetch("order", 801, wait=600_000))
            checks.equal("the broker stops in order with requests under way", broker.stop(), 0)


def main():
    checks = Checks("broker_connections")
    run(checks, 3)
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:2])
    run(checks, 0)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
