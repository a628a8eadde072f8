#!/usr/bin/env python3
"""What somebody without a login can do to both servers: floods of handshakes, frames that never end, silence. And what the servers say
about ports that are open to everybody. The network is the test's own, so nothing listens to the world.

Usage: strangers.py BIN_DIRECTORY. Exit 77 (skipped) without a network of its own.
"""
import contextlib
import os
import pathlib
import re
import resource
import signal
import socket
import ssl
import stat
import struct
import sys
import tempfile
import time

from harness import bare_machine
from harness.kafka_servers import Broker, Checks
from harness.kafka_tls import Authority, TlsWire
from harness.sasl_cluster import jaas, mechanism_line
from harness.waiting import eventually, holds_within
from harness.zk_client import Client, word
from harness.zk_servers import Server

FLOOD, AT_ONCE = 10_000, 50
LINES_MAX, WINDOW_SECONDS = 100, 10  # for each kind of line
BURST = 1000  # ClientHellos at one moment
KINDS = 2  # that a flood provokes
FATAL_ALERT = bytes.fromhex("15030300020228")
SECURE_PORT, ELECTION_PORT = 2281, 3881
# The broker's listeners, by name: protocol and port.
LISTENERS = {"OPEN": ("PLAINTEXT", 9001), "ANYBODY": ("SSL", 9002), "CERTIFIED": ("SSL", 9003), "SECURE": ("SASL_PLAINTEXT", 9004)}
checks = Checks("strangers")


def log_of(server):
    return server.log_text(1 << 26)


def resident_mebibytes(server):
    return int(re.search(r"VmRSS:\s+(\d+)", pathlib.Path(f"/proc/{server.process.pid}/status").read_text())[1]) // 1024


def client_hello():
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
    return outgoing.read()


def drain(connection):
    """Until the server closes it."""
    with contextlib.suppress(ConnectionError):
        while connection.recv(1 << 16):
            pass


def flood(what, server, port, first_bytes, reason):
    """As fast as the server refuses them. One connection of each round makes it do half a handshake first."""
    hello, lines, memory, began = client_hello(), log_of(server).count("\n"), resident_mebibytes(server), time.monotonic()
    for _ in range(FLOOD // AT_ONCE):
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 60)) for _ in range(AT_ONCE)]
            for number, connection in enumerate(connections):
                with contextlib.suppress(ConnectionError):
                    connection.sendall(first_bytes if number else hello + FATAL_ALERT)
            for connection in connections:
                drain(connection)
    written = log_of(server).splitlines()[lines:]
    windows = 2 + (time.monotonic() - began) // WINDOW_SECONDS
    checks.check(f"{what}: {FLOOD} failed handshakes make {len(written)} lines of the log", len(written) <= KINDS * LINES_MAX * windows)
    checks.check(f"{what}: they name peer and reason", any("127.0.0.1:" in line and reason in line for line in written), written[:3])
    checks.check(f"{what}: they leave no memory behind", resident_mebibytes(server) - memory < 16)


def figure(page, name):
    return int(re.search(rf"zk_{name}\t(\d+)", page)[1])


def burst(server, authority, identity):
    """The server stands still while the ClientHellos arrive, and behind them a question. Each costs a signature and then fails, so the answer
    tells how many were worked on before it, however busy the machine is."""
    hello, before = client_hello(), figure(word(server.port, "mntr", 60), "unsuccessful_handshake")
    with contextlib.ExitStack() as stack:
        asking, *connections = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 60)) for port in [server.port] + [SECURE_PORT] * BURST]
        eventually(lambda: figure(word(server.port, "mntr", 60), "num_alive_connections") > BURST + 1)
        server.process.send_signal(signal.SIGSTOP)
        os.waitpid(server.process.pid, os.WUNTRACED)
        for connection in connections:
            connection.sendall(hello + FATAL_ALERT)
        asking.sendall(b"mntr")
        server.process.send_signal(signal.SIGCONT)
        page = stack.enter_context(asking.makefile()).read()
        worked = figure(page, "unsuccessful_handshake") - before
        checks.check(f"a connection that is there waits for {worked} of {BURST} handshakes that came before its request", worked <= BURST // 20)
        checks.check("the others are shown as outstanding", figure(page, "outstanding_tls_handshake") > BURST // 2, page)
        checks.check("a handshake behind them succeeds", holds_within(lambda: shakes_hands(authority, identity), 60))


def shakes_hands(authority, identity):
    with contextlib.suppress(OSError), TlsWire(SECURE_PORT, authority.client(identity)) as wire:
        wire.socket.sendall(b"ruok")
        return wire.reader.read(4) == b"imok"
    return False


def limited(server, authority, identity):
    """With netty.server.outstandingHandshake.limit=2."""
    def outstanding_are(count):
        return holds_within(lambda: figure(word(server.port, "mntr", 60), "outstanding_tls_handshake") == count)

    with contextlib.ExitStack() as stack:
        for _ in range(2):
            stack.enter_context(socket.create_connection(("127.0.0.1", SECURE_PORT), 60)).sendall(client_hello()[:100])
        checks.check("a handshake above the limit is refused", outstanding_are(2) and not shakes_hands(authority, identity))
    checks.check("and succeeds when the others have ended", outstanding_are(0) and shakes_hands(authority, identity))
    checks.check("the refusal is counted and logged",
                 figure(word(server.port, "mntr", 60), "tls_handshake_exceeded") == 1 and "2 are under way" in log_of(server))


def hold(what, server, port, first_bytes, is_served):
    memory = resident_mebibytes(server)
    with contextlib.ExitStack() as stack:
        for _ in range(900):
            stack.enter_context(socket.create_connection(("127.0.0.1", port), 60)).sendall(first_bytes)
        checks.check(f"{what} keep nobody out", is_served())
        checks.check("and take less than 64 MiB", resident_mebibytes(server) - memory < 64)


def start_coordinator(stack, binaries, folder, *settings):
    """One voter and an observer that never comes: an ensemble that serves with one process."""
    server = Server([binaries / "millrace-coordinator"], folder, folder / "data", [
        "initLimit=10", "syncLimit=5", f"server.1=0.0.0.0:2881:{ELECTION_PORT}", "server.2=127.0.0.2:2882:3882:observer",
        "standaloneEnabled=false", f"secureClientPort={SECURE_PORT}", "clientPortAddress=0.0.0.0", *settings])
    (folder / "data").mkdir()
    (folder / "data/myid").write_text("1")
    server.config.chmod(0o600)
    stack.callback(server.kill)
    return server.start()


def start_broker(stack, binaries, folder, zookeeper, stores):
    broker = Broker([binaries / "millrace-broker"], folder, zookeeper.address, 0, [
        *stores, "listener.name.certified.ssl.client.auth=required", "sasl.enabled.mechanisms=PLAIN",
        mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", user_ann="ann-secret")), "connection.failed.authentication.delay.ms=0"])
    world = "".join(f",{name}://:{port}" for name, (_, port) in LISTENERS.items())
    broker.settings += [f"listeners=PLAINTEXT://{broker.address}{world}", f"advertised.listeners=PLAINTEXT://{broker.address}",
                        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT" + "".join(f",{name}:{kind}" for name, (kind, _) in LISTENERS.items())]
    stack.callback(broker.kill)
    return broker.start()


def open_ports(coordinator):
    return re.findall(r"(\w+) (?:accepts clients|and quorum ports can join the ensemble) without authentication", log_of(coordinator))


def attack(stack, binaries, folder, authority, identity, stores):
    coordinator = start_coordinator(stack, binaries, folder / "open", *stores, "ssl.clientAuth=none", "portUnification=true", "reconfigEnabled=true")
    broker = start_broker(stack, binaries, folder / "broker", coordinator, authority.properties(identity))
    checks.equal("a coordinator names its ports that need no login", open_ports(coordinator), ["secureClientPort", "clientPort", "election"])
    checks.equal("and so does a broker", sorted(re.findall(r"(\w+) on \S+ is open to the network without a login", log_of(broker))), ["ANYBODY", "OPEN"])
    checks.equal("the copy of zoo.cfg is as private as zoo.cfg", stat.S_IMODE((coordinator.folder / "zoo.cfg.bak").stat().st_mode), 0o600)

    def has_session():
        with Client(coordinator.port, 60) as client:
            return client.open() is not None

    def has_answer():
        with TlsWire(LISTENERS["CERTIFIED"][1], authority.client(identity)) as wire:
            return wire.is_served()

    tls_port, sasl_port = LISTENERS["CERTIFIED"][1], LISTENERS["SECURE"][1]
    stalled = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 60)) for port in (SECURE_PORT, tls_port)]
    for connection in stalled:
        connection.sendall(client_hello()[:100])
    plain = struct.pack(">ihhih", 10, 3, 1, 1, -1)
    flood("coordinator", coordinator, SECURE_PORT, plain, "the client speaks plain text")
    flood("election port", coordinator, ELECTION_PORT, bytes.fromhex("1603010001ff") + bytes.fromhex("1603010003ffffff"), "TLS handshake failed")
    flood("broker, TLS", broker, tls_port, plain, "the client speaks plain text")
    flood("broker, SASL", broker, sasl_port, plain, "Metadata before a login")
    hold("900 frames of 1 MB that do not come", coordinator, coordinator.port, struct.pack(">i", 1_000_000) + bytes(1000), has_session)
    hold("900 logins of 500 kB that do not come", broker, sasl_port, struct.pack(">i", 500_000) + bytes(1000), has_answer)
    for connection in stalled:
        drain(connection)  # an error after 60 s
    checks.check("half a ClientHello ends by itself, and both servers go on", has_session() and has_answer())
    checks.check("every failure is counted", holds_within(lambda: f"failed_handshakes_total {FLOOD + 1}" in broker.admin("/metrics")))
    burst(coordinator, authority, identity)


def main(binaries):
    bare_machine.own_network()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    binaries = pathlib.Path(binaries).resolve()
    with tempfile.TemporaryDirectory(prefix="strangers-") as name:
        folder = pathlib.Path(name)
        authority = Authority(folder / "ca")
        identity = authority.issue("server")
        stores = [line for prefix in ("ssl.", "ssl.quorum.")
                  for line in (f"{prefix}keyStore.location={identity}", f"{prefix}trustStore.location={authority.certificate}")]
        with contextlib.ExitStack() as stack:
            attack(stack, binaries, folder, authority, identity, stores)
        with contextlib.ExitStack() as stack:
            closed = start_coordinator(stack, binaries, folder / "closed", *stores, "sslQuorum=true", "enforce.auth.enabled=true", "enforce.auth.schemes=x509",
                                       "netty.server.outstandingHandshake.limit=2")
            checks.equal("a coordinator that wants logins names none", open_ports(closed), [])
            limited(closed, authority, identity)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
