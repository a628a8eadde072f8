#!/usr/bin/env python3
"""A broker with 1 GiB of address space against requests that swell, and against connections that never log in.

Usage: broker_budgets.py BIN.
"""
import contextlib
import os
import pathlib
import resource
import struct
import sys
import tempfile

from harness.kafka_messages import APIS, Caller, Codec
from harness.kafka_servers import Checks
from harness.kafka_wire import Wire, array, text
from harness.sasl_cluster import jaas, mechanism_line, sasl_broker
from harness.waiting import holds_within
from harness.zk_servers import Server

GIB = 1 << 30
LOGIN_FRAME = 512 << 10
checks = Checks("broker_budgets")


def count(number):
    return struct.pack(">i", number)


def is_closed_for(broker, key, version, body):
    with Wire(broker.port) as wire, contextlib.suppress(ConnectionError):
        return wire.ask(key, version, body) is None
    return True


def swelling_requests(broker):
    partitions = count(400_000) + b"".join(map(count, range(400_000)))
    keys = Codec(APIS["FindCoordinator"], 4).write_length(1_000_000, "i") + b"\1" * 1_000_000
    for what, request, told in (
            ("Metadata for 15 million empty names", (3, 1, count(15_000_000) + bytes(30_000_000)), "when decoded"),
            ("OffsetFetch with a long name for many partitions", (9, 1, text("g") + array([text("t" * 30_000) + partitions])), "names"),
            ("FindCoordinator for a million keys", (10, 4, b"\0\0" + keys + b"\0"), "1000000 entries")):
        checks.check(f"{what} closes its connection", is_closed_for(broker, *request))
        checks.check("and the log says why", holds_within(lambda told=told: told in broker.log_text(1 << 20)), broker.log_text())
    with Wire(broker.port) as wire:
        partitions = count(200_000) + b"".join(struct.pack(">iqi", index, 0, 1000) for index in range(200_000))
        fetch = struct.pack(">iii", -1, 0, 0) + array([text("missing") + partitions])
        checks.check("a Fetch for 200,000 partitions is answered", wire.ask(1, 2, fetch) is not None)


def first_token(broker, mechanism, token):
    with Caller(broker.secure_port) as caller:
        caller.call("SaslHandshake", mechanism=mechanism)
        return caller.call("SaslAuthenticate", auth_bytes=token)


def connections_without_login(broker):
    with contextlib.ExitStack() as stack:
        known = stack.enter_context(Caller(broker.secure_port))
        known.call("SaslHandshake", mechanism="PLAIN")
        known.call("SaslAuthenticate", auth_bytes=b"\0ann\0secret")
        before = broker.resident_mebibytes()
        for _ in range(400):
            with contextlib.suppress(ConnectionError):
                stack.enter_context(Wire(broker.secure_port)).socket.sendall(count(LOGIN_FRAME) + bytes(LOGIN_FRAME - 1))
        checks.equal("a login succeeds among 400 unfinished ones", first_token(broker, "PLAIN", b"\0ann\0secret")["error_code"], 0)
        grown = broker.resident_mebibytes() - before
        checks.check("their 200 MiB are not held", grown < 100, f"{grown} MiB")
        checks.check("the log says why", "too much data before its login" in broker.log_text(1 << 20), broker.log_text())
        names = [{"name": f"{number:0200}"} for number in range(5_000)]
        answer = known.call("Metadata", 4, topics=names, allow_auto_topic_creation=False)
        checks.equal("a client that has logged in may send a megabyte meanwhile", len(answer["topics"]), len(names))


def salt_of(broker, user):
    answer = first_token(broker, "SCRAM-SHA-256", f"n,,n={user},r=x".encode())
    return answer["error_code"], answer["auth_bytes"].split(b",")[1:]


def main(binaries):
    binaries = pathlib.Path(binaries)
    os.environ["MALLOC_ARENA_MAX"] = "1"
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="broker-budgets-")))
        zookeeper = Server([binaries / "millrace-coordinator"], folder / "zk", folder / "zk/data", [])
        stack.callback(zookeeper.kill)
        zookeeper.start()
        settings = ["sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol=PLAIN",
                    mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", username="ann", password="secret", user_ann="secret"))]
        brokers = [sasl_broker(binaries / "millrace-broker", folder, zookeeper.address, number, settings) for number in (0, 1)]
        brokers[1].settings.append("num.network.threads=1")
        for broker in brokers:
            stack.callback(broker.kill)
            broker.start()
            connections_without_login(broker)
        salts = [salt_of(broker, "nobody") for broker in brokers]
        checks.check("both brokers give an unknown SCRAM user the same salt", salts[0] == salts[1] and salts[0][0] == 0, salts)
        # A sanitizer maps terabytes by itself.
        if int(pathlib.Path(f"/proc/{brokers[0].process.pid}/statm").read_text().split()[0]) * resource.getpagesize() < GIB:
            resource.prlimit(brokers[0].process.pid, resource.RLIMIT_AS, (GIB, GIB))
        swelling_requests(brokers[0])
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
