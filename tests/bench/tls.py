"""The row of `make bench` about TLS: what a broker's CPU pays for bytes and for handshakes. Both kinds of broker speak TLS 1.3 with
P-256, AES-128-GCM and an RSA key of 2048 bits; messages have 1 KiB and are acknowledged from the page cache."""
import contextlib
import pathlib
import socket
import subprocess
import tempfile

from broker_cluster import JVM
from harness.kafka_servers import Broker, JavaBroker, kafka_logging
from harness.kafka_tls import Authority, TlsWire, add_listeners
from harness.kafka_wire import API_VERSIONS
from harness.zk_servers import Server
from processes import PROGRAM_SECONDS, cpu_seconds

LINE = b"x" * 1024 + b"\n"


def start_broker(stack, binaries, jars):
    """Returns the broker, its SSL port and the authority."""
    folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="millrace-bench-")))
    zookeeper = Server([binaries / "millrace-coordinator"], folder / "coordinator", folder / "coordinator/data")
    stack.callback(zookeeper.kill)
    zookeeper.start()
    authority = Authority(folder / "ca", "rsa:2048")
    # Each network thread of Kafka has sessions of its own, so only with one does it resume them all.
    broker = Broker([binaries / "millrace-broker"], folder / "broker", zookeeper.address, 0,
                    [*authority.properties(authority.issue("broker")), "ssl.cipher.suites=TLS_AES_128_GCM_SHA256",
                     "socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1", "num.network.threads=1"])
    port = add_listeners(broker, SSL="SSL")["SSL"]
    if jars:
        broker = JavaBroker(jars, broker)
        broker.command = [*JVM, kafka_logging(broker.folder), "-cp", jars + "/*", "kafka.Kafka"]
    else:
        broker.settings.append("millrace.flush.before.ack=false")
    stack.callback(broker.kill)
    return broker.start(), port, authority


def measure_tls(binaries, jars, quick):
    """jars: of Apache Kafka, or None for our broker."""
    messages, handshakes = (100_000, 500) if quick else (500_000, 1500)
    with contextlib.ExitStack() as stack:
        broker, port, authority = start_broker(stack, binaries, jars)
        context = authority.client()
        context.set_ecdh_curve("prime256v1")
        lines = broker.folder / "lines"
        lines.write_bytes(LINE * messages)

        def kcat(topic, *words):
            subprocess.run(["kcat", "-b", f"127.0.0.1:{port}", "-t", topic, "-X", "security.protocol=ssl", "-X",
                            f"ssl.ca.location={authority.certificate}", *words], stdout=subprocess.DEVNULL, check=True, timeout=PROGRAM_SECONDS)

        def connect(resume):
            session = None
            for _ in range(handshakes):
                with TlsWire(port, context, session) as wire:
                    wire.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    wire.send(API_VERSIONS)
                    wire.answer()
                    if session and not wire.socket.session_reused:
                        raise RuntimeError("a session was not resumed")
                    session = wire.socket.session if resume else None

        def cpu_of(work, *arguments):
            before = cpu_seconds(broker.process.pid)
            work(*arguments)
            return max(cpu_seconds(broker.process.pid) - before, 0.01)

        # The first round warms a JVM up.
        for topic in ("warm", "bench") if jars else ("bench",):
            figures = {"in cpu s/GB": cpu_of(kcat, topic, "-P", "-l", lines) / (messages * 1024) * 1e9,
                       "out cpu s/GB": cpu_of(kcat, topic, "-C", "-e", "-q") / (messages * 1024) * 1e9,
                       "handshakes per cpu s": handshakes / cpu_of(connect, False),
                       "resumed handshakes per cpu s": handshakes / cpu_of(connect, True)}
        return figures
