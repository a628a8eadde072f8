#!/usr/bin/env python3
"""A broker whose fetches the kernel encrypts (kTLS), with real clients, under Debian's kernel in QEMU.

Usage: broker_ktls.py BIN [KERNEL_PACKAGE [java]]. java: instead, Java's consumer and a follower of each kind read from outside the guest.
Exit 77 (skipped) without QEMU, busybox, kcat or the package.
"""
import contextlib
import json
import os
import pathlib
import re
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import time

from harness.kafka_servers import Broker, Checks, JavaBroker, kafka_jars, kafka_logging, require
from harness.kafka_tls import Authority, TlsWire, add_listeners
from harness.kafka_wire import Wire, fetch
from harness.linux_guest import HOST, GuestBroker, is_guest, run_in_guest
from harness.paths import TESTS
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED, Server, java_command

LINES = "".join(f"{number:06} {os.urandom(500).hex()}\n" for number in range(1000))
CHACHA = "TLS_CHACHA20_POLY1305_SHA256"
SUITES = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", CHACHA, "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
          "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256"]
CBC = "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256"
MODPROBE = pathlib.Path("/proc/sys/kernel/modprobe")


def number_in(text, name):
    return int(re.search(rf"^{name}:?\s+(\d+)", text, re.MULTILINE)[1])


def failure_of(wire):
    """OpenSSL's reason why the next answer cannot be read, or None."""
    wire.socket.suppress_ragged_eofs = False
    try:
        wire.answer()
    except ssl.SSLError as error:
        return error.reason
    return None


class Trial:
    """One broker with a listener for each cipher suite, and a topic of 1 MB."""

    def __init__(self, binaries, folder, zookeeper, checks):
        self.checks = checks
        self.authority = Authority(folder / "ca")
        suites = {f"s{number}": suite for number, suite in enumerate([*SUITES, CBC])}
        self.broker = Broker([binaries / "millrace-broker"], folder / "broker", zookeeper.address, 0, [
            *self.authority.properties(self.authority.issue("broker")),
            *(f"listener.name.{name}.ssl.cipher.suites={suite}" for name, suite in suites.items())])
        ports = add_listeners(self.broker, **{name.upper(): "SSL" for name in suites})
        self.ports = {suite: ports[name.upper()] for name, suite in suites.items()}
        self.context = self.authority.client()
        self.context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF
        self.answer = None

    def start(self, state, *settings):
        self.broker.stop()
        (self.broker.folder / "log").unlink(missing_ok=True)
        self.broker.settings += settings
        self.broker.start()
        self.checks.check(f"the log says: kTLS is {state}", f"kTLS is {state}" in self.broker.log_text(1 << 20), self.broker.log_text())

    def fill(self):
        subprocess.run(["kcat", "-b", self.broker.address, "-t", "t", "-P", "-X", "batch.num.messages=10"], input=LINES, text=True, check=True)
        with Wire(self.broker.port) as wire:
            self.answer = wire.ask(*fetch("t"))
        self.checks.check("in plain text one answer has it all", len(self.answer) > len(LINES))

    def counts(self):
        """Connections by the kernel's count and by the broker's, and bytes of write and sendfile; send and sendmsg do not count."""
        statistics = pathlib.Path("/proc/net/tls_stat")
        return (number_in(statistics.read_text(), "TlsTxSw") if statistics.exists() else 0,
                number_in(self.broker.admin("/metrics"), "millrace_broker_ktls_connections_total"),
                number_in(pathlib.Path(f"/proc/{self.broker.process.pid}/io").read_text(), "wchar"))

    def expect(self, what, in_kernel, is_intact):
        before = self.counts()
        self.checks.check(f"{what}: all arrives intact", is_intact())
        kernel, broker, written = (after - earlier for after, earlier in zip(self.counts(), before))
        self.checks.equal(f"{what}: {'counted, and sent by sendfile' if in_kernel else 'OpenSSL sends'}",
                          (kernel, broker, written >= len(LINES)), (int(in_kernel), int(in_kernel), in_kernel))

    def read(self, suite, in_kernel):
        def is_intact():
            with TlsWire(self.ports[suite], self.context) as wire:
                return wire.is_served() and wire.ask(*fetch("t")) == self.answer and wire.is_served() and wire.ask(*fetch("t")) == self.answer
        self.expect(suite, in_kernel, is_intact)

    def kcat(self):
        command = ["kcat", "-b", f"127.0.0.1:{self.ports[SUITES[0]]}", "-t", "t", "-C", "-e", "-q", "-m", "60", "-X", "security.protocol=ssl",
                   "-X", f"ssl.ca.location={self.authority.certificate}", "-X", "fetch.message.max.bytes=100000", "-X", "check.crcs=true"]
        self.expect("kcat", True, lambda: subprocess.run(command, capture_output=True, text=True).stdout == LINES)

    def closing(self):
        """The broker closes behind an answer that has filled the socket, wherever in a record that is."""
        def ends_in_order(limit):
            with TlsWire(self.ports[SUITES[0]], self.context) as wire:
                wire.socket.suppress_ragged_eofs = False
                wire.send(fetch("t", limit=limit))
                socket.socket.shutdown(wire.socket, socket.SHUT_WR)
                wire.reader.peek()
                self.broker.ready()  # a turn of the broker's loop, in which nothing is read here
                try:
                    return wire.answer() is not None and wire.reader.read() == b""
                except ssl.SSLError:
                    return False
        self.checks.equal("the whole answer and close_notify come before the end",
                          [limit for limit in range(40_000, 400_000, 10_000) if not ends_in_order(limit)], [])

    def low_water_mark(self):
        """With room for less than a record, one that waits for more to come waits for a timer of TCP: 200 ms each, 25 s for both fetches."""
        setting = pathlib.Path("/proc/sys/net/ipv4/tcp_notsent_lowat")
        usual = setting.read_text()
        setting.write_text("16384")
        start = time.monotonic()
        self.read(SUITES[0], True)
        seconds = time.monotonic() - start
        self.checks.check("a small tcp_notsent_lowat holds no record back", seconds < 12, f"{seconds:.0f} s")
        setting.write_text(usual)

    def key_updates(self):
        command = ["openssl", "s_client", "-brief", "-connect", f"127.0.0.1:{self.ports[SUITES[0]]}"]
        key, version, body = fetch("t")

        def fetches(client):
            client.stdin.write(struct.pack(">ihhih", 10 + len(body), key, version, 0, -1) + body)
            client.stdin.flush()
            return client.stdout.read(8 + len(self.answer))[8:] == self.answer

        def update(client, letter):
            """k updates the client's key; K also asks for the broker's."""
            client.stdin.write(letter + b"\n")
            client.stdin.flush()
            return any(b"KEYUPDATE" in line for line in client.stderr)
        pipes = {name: subprocess.PIPE for name in ("stdin", "stdout", "stderr")}
        with subprocess.Popen(command, **pipes) as client:
            self.expect("a KeyUpdate before the first fetch", False, lambda: update(client, b"K") and fetches(client))
        with subprocess.Popen(command, **pipes) as client:
            self.expect("a KeyUpdate of the client alone", True, lambda: fetches(client) and update(client, b"k") and fetches(client))
            update(client, b"K")
            self.checks.equal("one that asks for the kernel's key gets close_notify", (client.wait(60), client.stderr.read()), (0, b""))

    def forged_record(self):
        with TlsWire(self.ports[SUITES[0]], self.context) as wire:
            wire.ask(*fetch("t"))
            os.write(wire.socket.fileno(), bytes.fromhex("1703030020") + bytes(32))
            self.checks.equal("a forged record gets its alert", failure_of(wire), "SSLV3_ALERT_BAD_RECORD_MAC")

    def truncation(self):
        with TlsWire(self.ports[SUITES[0]], self.context) as wire:
            wire.send(fetch("t"))
            wire.reader.peek()
            os.truncate(next(self.broker.data.glob("t-0/*.log")), len(LINES) * 3 // 4)
            self.checks.equal("a file that is cut while it is sent breaks the connection off", failure_of(wire), "UNEXPECTED_EOF_WHILE_READING")
        with TlsWire(self.ports[SUITES[0]], self.context) as wire:
            self.checks.check("and only that one", wire.is_served())

    def run(self):
        # Small buffers, so that most writes are partial.
        for name in ("tcp_rmem", "tcp_wmem"):
            pathlib.Path("/proc/sys/net/ipv4", name).write_text("4096 65536 65536")
        modprobe = MODPROBE.read_text()
        MODPROBE.write_text("/nowhere")
        self.start("off: the kernel has no TLS")
        self.fill()
        self.read(SUITES[0], False)
        MODPROBE.write_text(modprobe)
        self.start("on")
        MODPROBE.write_text("/nowhere")  # the kernel refuses a cipher whose module it cannot load
        self.read(CHACHA, False)
        MODPROBE.write_text(modprobe)
        for suite in (*SUITES, CBC):
            self.read(suite, suite != CBC)
        self.low_water_mark()
        self.closing()
        self.key_updates()
        self.forged_record()
        self.start("off: millrace.ssl.ktls.enable is false", "millrace.ssl.ktls.enable=false")
        self.read(SUITES[0], False)
        self.start("on", "millrace.ssl.ktls.enable=true", "num.network.threads=1")
        self.kcat()
        self.truncation()
        self.checks.check("the kernel is left with no connection",
                          holds_within(lambda: number_in(pathlib.Path("/proc/net/tls_stat").read_text(), "TlsCurrTxSw") == 0))


class Readers:
    """Broker 0 is in the guest and leads. Broker 1 is Java's and broker 2 ours. Java asks for a new key after each 256 KiB."""

    def __init__(self, binaries, folder, jars, checks):
        self.binaries, self.folder, self.jars, self.checks = binaries, folder, jars, checks
        self.authority = Authority(folder / "ca")
        (folder / "java.security").write_text("jdk.tls.keyLimits=AES/GCM/NoPadding KeyUpdate 2^18\n")
        self.java_options = ["-XX:+UseSerialGC", kafka_logging(folder)]
        self.key_limit = f"-Djava.security.properties={folder}/java.security"
        self.leader = self.port = None
        self.followers = []

    def start(self, stack, package):
        zookeeper = Server([self.binaries / "millrace-coordinator"], self.folder / "coordinator", self.folder / "coordinator/data")
        stack.callback(zookeeper.kill)
        zookeeper.start()
        settings = [*self.authority.properties(self.authority.issue("broker", names=f"IP:127.0.0.1,IP:{HOST}")),
                    "inter.broker.listener.name=BROKERS", "replica.fetch.max.bytes=100000", "log.cleaner.enable=false"]
        for number, kind in enumerate((GuestBroker, Broker, Broker)):
            broker = kind([self.binaries / "millrace-broker"], self.folder / f"broker-{number}", zookeeper.address, number, settings)
            ports = add_listeners(broker, BROKERS="SSL", SSL="SSL")
            if number == 0:
                self.leader, self.port = broker, ports["SSL"]
                stack.callback(broker.kill)
                broker.boot(package)
                continue
            broker.settings.append(f"advertised.listeners=PLAINTEXT://{broker.address},SSL://127.0.0.1:{ports['SSL']},"
                                   f"BROKERS://{HOST}:{ports['BROKERS']}")
            if number == 1:
                broker = JavaBroker(self.jars, broker, *self.java_options, self.key_limit)
            stack.callback(broker.kill)
            self.followers.append(broker.start())

    def in_kernel(self):
        return number_in(self.leader.admin("/metrics"), "millrace_broker_ktls_connections_total")

    def follow(self, follower, topic):
        """Returns how many connections the kernel has taken over for it. The replica is added after the records are written, because a
        follower that keeps up may never get an answer that is long enough."""
        def copied():
            segments = b"".join(file.read_bytes() for file in sorted(follower.data.glob(f"{topic}-0/*.log")))
            return re.findall(rb"\d{6} [0-9a-f]{1000}", segments) == LINES.encode().splitlines()
        subprocess.run([self.binaries / "kafka-topics.sh", "--bootstrap-server", self.leader.address, "--create", "--topic", topic,
                        "--replica-assignment", "0"], check=True)
        subprocess.run(["kcat", "-b", self.leader.address, "-t", topic, "-P", "-X", "batch.num.messages=20", "-X", "enable.idempotence=true"],
                       input=LINES, text=True, check=True)
        before, plan = self.in_kernel(), self.folder / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": [0, follower.id]}]}))
        subprocess.run([self.binaries / "kafka-reassign-partitions.sh", "--bootstrap-server", self.leader.address, "--execute",
                        "--reassignment-json-file", plan], check=True, stdout=subprocess.DEVNULL)
        self.checks.check(f"{topic}: the follower has every record once", holds_within(copied, 60, 0.2), follower.log_text())
        return self.in_kernel() - before

    def consume(self, what, limit, *options):
        """Returns how many connections the kernel has taken over for it."""
        client = self.folder / "client.properties"
        client.write_text("\n".join(["security.protocol=SSL", f"max.partition.fetch.bytes={limit}", *self.authority.properties()]))
        before = self.in_kernel()
        read = subprocess.run([*java_command(self.jars, "org.apache.kafka.tools.consumer.ConsoleConsumer", *self.java_options, *options),
                               "--bootstrap-server", f"127.0.0.1:{self.port}", "--consumer.config", client, "--topic", "ours", "--partition", "0",
                               "--offset", "earliest", "--max-messages", "1000", "--timeout-ms", "25000"], capture_output=True, text=True)
        self.checks.check(f"Java's consumer {what}: every record once", read.stdout == LINES, read.stderr)
        return self.in_kernel() - before

    def run(self):
        java, ours = self.followers
        self.checks.equal("our follower keeps its connection", self.follow(ours, "ours"), 1)
        self.checks.check("Java's follower connects again for each key", (count := self.follow(java, "java")) > 1, count)
        self.checks.equal("it keeps its connection", self.consume("with the usual keys", 100_000), 1)
        for what, limit in ("whose keys last for a few answers", 100_000), ("whose keys end early in an answer", 600_000):
            self.checks.check("it connects again for each key", (count := self.consume(what, limit, self.key_limit)) > 1, count)


def with_java(binaries, package):
    jars = kafka_jars()
    if jars is None:
        return SKIPPED
    checks = Checks("broker_ktls with Java")
    with tempfile.TemporaryDirectory(prefix="broker-ktls-") as folder, contextlib.ExitStack() as stack:
        readers = Readers(binaries, pathlib.Path(folder), jars, checks)
        readers.start(stack, package)
        readers.run()
    return checks.exit_code()


def main(binaries, package="linux-image-amd64", mode=None):
    binaries = pathlib.Path(binaries).resolve()
    if not is_guest():
        require("kcat")
        if mode:
            return with_java(binaries, package)
        return run_in_guest(package, ["/usr/bin/env", f"PYTHONPATH={TESTS}", sys.executable, pathlib.Path(__file__).resolve(), binaries])
    checks = Checks(f"broker_ktls on Linux {os.uname().release}")
    folder = pathlib.Path(tempfile.mkdtemp())
    zookeeper = Server([binaries / "millrace-coordinator"], folder / "coordinator", folder / "coordinator/data")
    zookeeper.start()
    Trial(binaries, folder, zookeeper, checks).run()
    return checks.exit_code()  # the servers and their files end with the guest


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
