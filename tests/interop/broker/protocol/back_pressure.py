#!/usr/bin/env python3
"""Every port of every program gets clients that send and never read, and clients that connect and say nothing. The server's memory must
stay bounded, and another client must be served meanwhile. The network is the test's own.

Usage: back_pressure.py BIN_DIRECTORY [PROGRAM...], with the keys of PROGRAMS; by default all of them.
Exit 77 (skipped) without a network of its own.
"""
import collections.abc
import contextlib
import dataclasses
import pathlib
import re
import resource
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import time
import urllib.parse

from harness import bare_machine, zk_client
from harness.free_port import free_port
from harness.kafka_servers import Broker, Checks
from harness.kafka_tls import Authority, add_listeners
from harness.paths import ROOT
from harness.sasl_cluster import jaas, mechanism_line
from harness.servers.console_process import Console
from harness.waiting import eventually, holds_within
from harness.zk_client import framed
from harness.zk_servers import Server

DEAF = 40  # clients that never read
SILENT = 1100  # more than any port has places
GROWTH_MAX_MIB = 64
STILL_SECONDS, FLOOD_SECONDS = 0.5, 5
ANSWER_SECONDS = 8  # less than a server waits for a silent client
LOOKING, OBSERVER_INFO, PING = 0, 16, 5
checks = Checks("back_pressure")


@dataclasses.dataclass
class Port:
    """A client sends greeting(N) once, and then the request again and again. N differs between clients."""

    name: str
    process: subprocess.Popen
    number: int
    request: bytes
    greeting: collections.abc.Callable = lambda _: b""
    tls: ssl.SSLContext | None = None
    answer: bytes = b""  # how a good answer begins
    answers_greeting: bool = False

    def connect(self):
        link = socket.socket()
        for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
            link.setsockopt(socket.SOL_SOCKET, option, 16 << 10)
        # Small segments keep the server's socket buffer small too, so that it is full after a few answers.
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)
        link.settimeout(ANSWER_SECONDS)
        link.connect(("127.0.0.1", self.number))
        return self.tls.wrap_socket(link, server_hostname="localhost") if self.tls else link

    def answers(self):
        with contextlib.suppress(OSError), self.connect() as link:
            link.sendall(self.greeting(DEAF) + (b"" if self.answers_greeting else self.request))
            first = link.recv(100)
            return bool(first) and first.startswith(self.answer)
        return False

    def is_at_rest(self):
        """Whether the server uses no processor time for a moment."""
        def ticks():
            return pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        before = ticks()
        time.sleep(STILL_SECONDS)
        return ticks() == before

    def peak_mebibytes(self):
        return int(re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{self.process.pid}/status").read_text())[1]) // 1024


def flood(port, links, has_grown):
    """Sends requests until the server takes no more of them, or has grown too much."""
    # One HTTP request at a time: a server may close a client that is far ahead, which would hide how much it holds for a slower one.
    chunk = port.request * (1 if port.request.startswith(b"GET") else 4096 // len(port.request) + 1)
    unsent = {link: port.greeting(number) + chunk for number, link in enumerate(links)}
    began = moved = time.monotonic()
    while unsent and (now := time.monotonic()) - moved < STILL_SECONDS and now - began < FLOOD_SECONDS and not has_grown():
        for link, data in list(unsent.items()):
            try:
                unsent[link] = data[link.send(data):] or chunk
                moved = now
            except (BlockingIOError, ssl.SSLWantWriteError, ssl.SSLWantReadError):
                pass
            except OSError:
                del unsent[link]
        time.sleep(0.002)


def try_port(port):
    eventually(port.answers, 30, what=f"{port.name} answers")
    pathlib.Path(f"/proc/{port.process.pid}/clear_refs").write_text("5")  # resets the peak
    before = port.peak_mebibytes()

    def has_grown():
        return port.peak_mebibytes() - before > GROWTH_MAX_MIB

    def check(clients):
        growth = port.peak_mebibytes() - before
        if checks.check(f"{port.name}: {clients} take {growth} MiB", growth <= GROWTH_MAX_MIB):
            checks.check(f"{port.name}: {clients} keep nobody out", holds_within(port.answers, ANSWER_SECONDS, 0.1))

    with contextlib.ExitStack() as stack:
        for _ in range(SILENT):
            stack.enter_context(socket.create_connection(("127.0.0.1", port.number), 60))
        check(f"{SILENT} clients that say nothing")
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(port.connect()) for _ in range(DEAF)]
        for link in links:
            link.setblocking(False)
        flood(port, links, has_grown)
        # The memory counts when the server has done all that it will do for the requests that it has received.
        eventually(lambda: has_grown() or port.is_at_rest(), 60)
        check(f"{DEAF} clients that never read")


def http_port(name, process, number, path, tls=None):
    return Port(name, process, number, f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode(), tls=tls, answer=b"HTTP/1.1 200")


def kafka_request(key, version, body=b""):
    return framed(struct.pack(">hhih", key, version, 1, -1) + body)


def quorum_packet(kind, data):
    return struct.pack(">iq", kind, 0) + zk_client.text(data) + zk_client.number(-1)


def start_ensemble(stack, binaries, folder, settings):
    """Returns the follower and the leader of two voters. Each has the further ports that settings(N) names, and its number as `id`."""
    lines = ["initLimit=10", "syncLimit=10", "server.1=127.0.0.1:2881:3881", "server.2=127.0.0.1:2882:3882"]
    members = []
    for number in (1, 2):
        data = folder / f"member{number}" / "data"
        member = Server([binaries / "millrace-coordinator"], data.parent, data, lines + settings(number))
        member.id = number
        data.mkdir()
        (data / "myid").write_text(str(number))
        stack.callback(member.kill)
        member.spawn()
        members.append(member)
    return sorted((member.wait_serving() for member in members), key=lambda member: "Mode: leader" in zk_client.word(member.port, "srvr"))


def peer_ports(follower, leader, tls=None):
    ping = quorum_packet(PING, b"")
    vote = framed(struct.pack(">iqqqqii", LOOKING, 1, 0, 0, 0, 2, 0))

    def caller(number):
        return struct.pack(">qq", -65536, 100 + number) + zk_client.text("127.0.0.1:3999")

    def observer(number):
        return quorum_packet(OBSERVER_INFO, struct.pack(">qiq", 100 + number, 0x10000, 0))

    name = "coordinator with sslQuorum" if tls else "coordinator"
    return [Port(f"{name}, election port", leader.process, 3880 + leader.id, vote, caller, tls),
            Port(f"{name}, quorum port", leader.process, 2880 + leader.id, ping, observer, tls, answers_greeting=True),
            Port(f"{name}, port for observers", follower.process, 2191, ping, observer, tls, answers_greeting=True)]


def coordinator_ports(stack, binaries, folder, authority, identity):
    follower, leader = start_ensemble(stack, binaries, folder, lambda number: [
        f"secureClientPort={2280 + number}", f"ssl.keyStore.location={identity}", f"ssl.trustStore.location={authority.certificate}",
        "admin.enableServer=true", f"admin.serverPort={8080 + number}", f"metricsProvider.httpPort={7000 + number}",
        "observerMasterPort=2191", "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider"])
    with zk_client.Client(leader.port, 60) as client:
        client.open()
        checks.equal("a large znode is created", client.ask(zk_client.CREATE, zk_client.create("/large", bytes(100_000)))[1], 0)
    read = framed(struct.pack(">ii", 1, zk_client.GET) + zk_client.read("/large"))

    def session(_):
        return framed(zk_client.connect())

    process = leader.process
    return [Port("coordinator, client port", process, leader.port, read, session),
            Port("coordinator, secure client port", process, 2280 + leader.id, read, session, authority.client(identity)),
            Port("coordinator, four-letter words", process, leader.port, b"mntr", answer=b"zk_version"),
            http_port("coordinator, AdminServer", process, 8080 + leader.id, "/commands/mntr"),
            http_port("coordinator, metrics port", process, 7000 + leader.id, "/metrics"),
            *peer_ports(follower, leader)]


def secured_coordinator_ports(stack, binaries, folder, authority, identity):
    follower, leader = start_ensemble(stack, binaries, folder, lambda number: [
        "sslQuorum=true", f"ssl.quorum.keyStore.location={identity}", f"ssl.quorum.trustStore.location={authority.certificate}",
        "admin.enableServer=true", f"admin.serverPort={8080 + number}", "admin.forceHttps=true", "observerMasterPort=2191"])
    tls = authority.client(identity)
    return [http_port("coordinator, AdminServer with TLS", leader.process, 8080 + leader.id, "/commands/mntr", tls),
            *peer_ports(follower, leader, tls)]


def start_broker(stack, binaries, folder, settings=(), **listeners):
    """Returns a broker with a topic of 200 partitions, and the ports of its further listeners."""
    coordinator = Server([binaries / "millrace-coordinator"], folder, folder / "data")
    stack.callback(coordinator.kill)
    broker = Broker([binaries / "millrace-broker"], folder / "broker", coordinator.start().address, 0, settings)
    ports = add_listeners(broker, **listeners)
    stack.callback(broker.kill)
    subprocess.run([binaries / "kafka-topics.sh", "--bootstrap-server", broker.start().address,
                    "--create", "--topic", "wide", "--partitions", "200"], check=True, timeout=60)
    return broker, ports


def broker_ports(stack, binaries, folder, authority, identity):
    settings = [*authority.properties(identity), "sasl.enabled.mechanisms=PLAIN", f"millrace.admin.ssl.keystore.location={identity}",
                f"millrace.admin.ssl.truststore.location={authority.certificate}",
                mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", user_ann="ann-secret"))]
    broker, ports = start_broker(stack, binaries, folder, settings, ENCRYPTED="SSL", SECURE="SASL_PLAINTEXT")
    metadata = kafka_request(3, 1, struct.pack(">i", -1))
    login = kafka_request(17, 1, b"\0\5PLAIN") + kafka_request(36, 0, framed(b"\0ann\0ann-secret"))
    return [Port("broker, PLAINTEXT", broker.process, broker.port, metadata),
            Port("broker, SSL", broker.process, ports["ENCRYPTED"], metadata, tls=authority.client()),
            Port("broker, SASL before authentication", broker.process, ports["SECURE"], kafka_request(18, 0)),
            Port("broker, SASL after authentication", broker.process, ports["SECURE"], metadata, lambda _: login),
            http_port("broker, admin port", broker.process, broker.admin_port, "/metrics"),
            http_port("broker, admin port with TLS", broker.process, broker.admin_port, "/metrics", authority.client(identity))]


def console_ports(stack, binaries, folder, authority, identity):
    cluster = ("--bootstrap-server", f"127.0.0.1:{free_port()}")
    plain = stack.enter_context(Console(binaries, *cluster, "--port", free_port()))
    secure = stack.enter_context(Console(binaries, *cluster, "--port", free_port(), "--tls-certificate", identity, "--tls-key", identity))
    return [http_port(f"console, {name}", console.process, urllib.parse.urlsplit(console.url).port, "/dygraph.js", tls)
            for name, console, tls in (("HTTP", plain, None), ("HTTPS", secure, authority.client()))]


def operator_ports(stack, binaries, folder, authority, identity):
    api, admin, forwarded = free_port(), free_port(), free_port()
    process = stack.enter_context(subprocess.Popen(
        [binaries / "millrace-operator", "--local", folder, "--port", str(api), "--admin", f"127.0.0.1:{admin}",
         "--apply", ROOT / "examples/quickstart.yaml", "--forward", f"{forwarded}:9092"], stderr=subprocess.DEVNULL))
    stack.callback(process.terminate)
    return [http_port("operator, admin port", process, admin, "/metrics"),
            http_port("operator, embedded API server", process, api, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"),
            Port("operator, forwarded port", process, forwarded, kafka_request(18, 0))]


PROGRAMS = {"coordinator": coordinator_ports, "secured-coordinator": secured_coordinator_ports, "broker": broker_ports,
            "console": console_ports, "operator": operator_ports}


def main(binaries, *programs):
    bare_machine.own_network()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory(prefix="back-pressure-") as name:
        authority = Authority(pathlib.Path(name, "ca"))
        identity = authority.issue("server")
        for program in programs or PROGRAMS:
            with contextlib.ExitStack() as stack:
                for port in PROGRAMS[program](stack, pathlib.Path(binaries).resolve(), pathlib.Path(name, program), authority, identity):
                    try_port(port)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
