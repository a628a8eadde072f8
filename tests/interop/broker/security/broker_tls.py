#!/usr/bin/env python3
"""SSL listeners with the stores that people have, real clients, bad handshakes and renewal; then three brokers that speak TLS to each other.

Usage: broker_tls.py BIN RDKAFKA_LOAD [java]. java: instead, a cluster mixed with Apache Kafka, Java's client, and passwords in the
coordinators that either kind of broker has encrypted. Exit 77 (skipped) without kcat or keytool.
"""
import socket
import ssl
import struct
import subprocess
import sys
import tempfile

from kafka import KafkaConsumer

from harness.kafka_cluster import Cluster
from harness.kafka_servers import Broker, Checks, JavaBroker, kafka_jars, kafka_logging, require
from harness.kafka_tls import Authority, TlsWire, add_listeners
from harness.kafka_wire import API_VERSIONS, array
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED, java_command

KEYTOOL = "keytool -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -noprompt"
METADATA = (3, 3, array([]))  # the answer begins with the throttle time
LINES = "".join(f"{number:06} {'x' * 1000}\n" for number in range(6000))
# Every password has it, and no log may.
CANARY = "canary"


def run(*words, lines=None):
    return subprocess.run([str(word) for word in words], input=lines, capture_output=True, text=True, timeout=120)


def answers(wire):
    wire.send(API_VERSIONS)
    return wire.answer() is not None


def is_served(port, context):
    try:
        with TlsWire(port, context) as wire:
            return answers(wire)
    except OSError:
        return False


def serial_at(port, context):
    with TlsWire(port, context) as wire:
        return wire.serial()


def alter(binaries, broker, *settings):
    return run(binaries / "kafka-configs.sh", "--bootstrap-server", broker.address, "--alter", "--broker", broker.id,
               "--add-config", ",".join(settings))


class OneBroker:
    """SSL asks for certificates and has JKS stores; OPEN does not ask and has a PEM file."""

    def __init__(self, cluster, authority, checks, threads):
        self.binaries, self.folder, self.authority, self.checks = cluster.binaries, cluster.folder, authority, checks
        self.live = authority.issue(f"live-{threads}", "/CN=broker")
        self.alice = authority.folder / "alice.pem"
        self.broker = Broker([self.binaries / "millrace-broker"], self.folder / f"lone-{threads}", f"{cluster.zookeeper.address}/{threads}", 0, [
            f"ssl.keystore.location={authority.folder}/broker.jks", f"ssl.keystore.password=store-{CANARY}", f"ssl.key.password=key-{CANARY}",
            f"ssl.truststore.location={authority.folder}/trust.jks", "ssl.client.auth=required",
            "ssl.principal.mapping.rules=RULE:^CN=(.*?),OU=people$/$1/L,RULE:^CN=broker$/broker/",
            f"listener.name.open.ssl.keystore.location={self.live}", "listener.name.open.ssl.client.auth=none",
            'ssl.endpoint.identification.algorithm=""',  # as compose files leave it; no listener here connects to brokers
            f"password.encoder.secret=secret-{CANARY}", *([f"num.network.threads={threads}"] if threads else [])])
        self.ports = add_listeners(self.broker, SSL="SSL", OPEN="SSL")

    def logs(self, text):
        self.checks.check(f"the log says: {text}", holds_within(lambda: text in self.broker.log_text(1 << 20)), self.broker.log_text())

    def tool(self, name, option, properties, *words, lines=None):
        file = self.folder / "client.properties"
        file.write_text("\n".join(["security.protocol=SSL", *properties]))
        return run(self.binaries / name, "--bootstrap-server", f"localhost:{self.ports['SSL']}", option, file, *words, lines=lines)

    def clients(self):
        good = self.authority.properties(self.alice)
        made = self.tool("kafka-topics.sh", "--command-config", good, "--create", "--topic", "t")
        self.checks.check("kafka-topics.sh makes a topic", made.returncode == 0, made)
        kcat = ["kcat", "-b", f"127.0.0.1:{self.ports['SSL']}", "-t", "t", "-X", "security.protocol=ssl", "-X",
                f"ssl.ca.location={self.authority.certificate}", "-X", f"ssl.key.location={self.alice}", "-X", f"ssl.certificate.location={self.alice}"]
        self.checks.equal("kcat writes 6 MB", run(*kcat, "-P", lines=LINES).returncode, 0)
        self.checks.equal("kcat reads them", run(*kcat, "-C", "-e", "-q", "-X", "fetch.message.max.bytes=10000000").stdout, LINES)
        self.tool("kafka-console-producer.sh", "--producer.config", good, "--topic", "t", lines="last\n")
        read = self.tool("kafka-console-consumer.sh", "--consumer.config", good, "--topic", "t", "--from-beginning", "--max-messages", 6001)
        self.checks.equal("the console tools write and read", read.stdout, LINES + "last\n")
        consumer = KafkaConsumer("t", bootstrap_servers=f"127.0.0.1:{self.ports['OPEN']}", security_protocol="SSL", api_version=(2, 0),
                                 ssl_context=self.authority.client(), auto_offset_reset="earliest", consumer_timeout_ms=60000)
        self.checks.equal("kafka-python reads without a certificate", next(consumer).value.decode(), LINES.partition("\n")[0])
        consumer.close()
        for properties, reason in (([], "is not trusted"), ([*good, "ssl.keystore.location=/nowhere"], "key store /nowhere")):
            refused = self.tool("kafka-topics.sh", "--command-config", properties, "--list")
            self.checks.check(f"a tool says: {reason}", refused.returncode != 0 and reason in refused.stdout + refused.stderr, refused)

    def sessions(self):
        """The name of the user shows in whose quota applies."""
        run(self.binaries / "kafka-configs.sh", "--bootstrap-server", self.broker.address, "--alter", "--user", "bob",
            "--add-config", "request_percentage=0.00001")

        def is_throttled(wire):
            wire.send(METADATA)
            return struct.unpack_from(">i", wire.answer())[0] > 0
        bob = self.authority.client(self.authority.folder / "bob.pem")
        with TlsWire(self.ports["SSL"], bob) as wire:
            self.checks.check("CN=Bob,OU=people is the user bob", holds_within(lambda: is_throttled(wire)))
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            alice = self.authority.client(self.alice, version)
            with TlsWire(self.ports["SSL"], alice) as first:
                self.checks.check(f"{version.name}: alice is somebody else", not any(is_throttled(first) for _ in range(5)))
                with TlsWire(self.ports["SSL"], alice, first.socket.session) as second:
                    self.checks.check(f"{version.name}: a session is resumed", answers(second) and second.socket.session_reused)

    def bad_handshakes(self):
        port = self.ports["SSL"]
        for name, reason in ((None, "did not return a certificate"), ("late", "'CN=late' expired at"), ("nobody", "no rule of"),
                             ("../other/stranger", "'CN=stranger' is not trusted")):
            context = self.authority.client(name and self.authority.folder / f"{name}.pem")
            self.checks.check(f"refused: {name or 'no certificate'}", not is_served(port, context))
            self.logs(reason)
        with socket.create_connection(("127.0.0.1", port)) as plain:
            plain.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))
            self.checks.equal("plain text gets no answer", plain.recv(100), b"")
        self.logs("the client speaks plain text")
        command = ["openssl", "s_client", "-connect", f"127.0.0.1:{self.ports['OPEN']}"]
        self.checks.check("TLS 1.1 is refused", "alert protocol version" in run(*command, "-tls1_1", "-cipher", "ALL@SECLEVEL=0", lines="").stderr)
        self.checks.check("renegotiation is refused", "no renegotiation" in run(*command, "-tls1_2", lines="R\n").stderr)
        before = self.broker.resident_mebibytes()
        stalled = [socket.create_connection(("127.0.0.1", port)) for _ in range(300)]
        for each in stalled:
            each.sendall(bytes.fromhex("160301020001000fff"))
        self.checks.check("300 half ClientHellos keep nobody out", is_served(port, self.authority.client(self.alice)))
        self.checks.check("and take less than 64 MiB", self.broker.resident_mebibytes() - before < 64)
        for each in stalled:
            each.close()

    def renewal(self):
        port, context = self.ports["OPEN"], self.authority.client()
        with TlsWire(port, context) as old:
            self.authority.issue("next", "/CN=broker").replace(self.live)
            self.checks.check("a changed file is loaded", holds_within(lambda: serial_at(port, context) != old.serial(), 30, 0.1))
            second = serial_at(port, context)
            location = "listener.name.open.ssl.keystore.location="
            for store, reason in ((self.alice, "DistinguishedName does not match"), ("/nowhere", "key store /nowhere"),
                                  (self.authority.issue("fewer", "/CN=broker", "DNS:localhost"), "SubjectAltNames do not match")):
                refused = alter(self.binaries, self.broker, f"{location}{store}")
                self.checks.check(f"kafka-configs.sh says: {reason}", reason in refused.stdout + refused.stderr, refused)
            self.authority.issue("third", "/CN=broker")
            changed = alter(self.binaries, self.broker, f"{location}{self.authority.pkcs12('third', CANARY)}",
                            f"listener.name.open.ssl.keystore.password={CANARY}")
            self.checks.check("kafka-configs.sh brings another store", holds_within(lambda: serial_at(port, context) != second), changed)
            self.checks.check("the open connection goes on", answers(old))
        third = serial_at(port, context)
        self.live.unlink()
        for secrets in ([f"password.encoder.old.secret=secret-{CANARY}", f"password.encoder.secret=next-{CANARY}"], ["password.encoder.old.secret=x"]):
            self.broker.stop()
            self.broker.settings += secrets
            self.checks.equal(f"the store is in force after a start with {secrets[0]}", self.broker.start() and serial_at(port, context), third)
            self.logs("the old secret can go")
        stored = run(self.binaries / "zkCli.sh", "-server", self.broker.zookeeper, "get", "/config/brokers/0").stdout
        self.checks.check("the password is stored encrypted", "encryptedPassword:" in stored and CANARY not in stored, stored)
        self.checks.check("the expiry is a metric", 'certificate_expiry_timestamp_seconds{listener="OPEN"}' in self.broker.admin("/metrics"))

    def run(self, *parts):
        try:
            self.broker.start()
            for part in parts:
                part(self)
            self.checks.check("no password is in the log", CANARY not in self.broker.log_text(1 << 20))
            self.checks.equal("the broker stops in order", self.broker.stop(), 0)
        finally:
            self.broker.kill()


def lone_brokers(cluster, authority, checks):
    authority.pkcs12("broker", f"store-{CANARY}")
    authority.run(f"{KEYTOOL} -importkeystore -srckeystore broker.p12 -srcstorepass store-{CANARY} -srcalias broker -destkeystore broker.jks "
                  f"-deststoretype JKS -deststorepass store-{CANARY} -destkeypass key-{CANARY}")
    # As keytool makes it since Java 9: PKCS12 inside, whatever the name.
    authority.run(f"{KEYTOOL} -importcert -file ca.crt -keystore trust.jks -storepass trust-{CANARY}")
    authority.issue("bob", "/OU=people/CN=Bob")
    authority.issue("nobody")
    authority.issue("late", days=-1)
    Authority(cluster.folder / "other").issue("stranger")
    parts = [OneBroker.clients, OneBroker.sessions, OneBroker.bad_handshakes]
    for threads, more in ((0, [OneBroker.renewal]), (2, [])):
        lone = OneBroker(cluster, authority, checks, threads)
        lone.broker.settings.append(f"ssl.truststore.password=trust-{CANARY}")
        lone.run(*parts, *more)


def jceks(cluster, authority, checks):
    authority.run(f"{KEYTOOL} -importkeystore -srckeystore broker.p12 -srcstorepass store-{CANARY} -srcalias broker -destkeystore broker.jceks "
                  f"-deststoretype JCEKS -deststorepass store-{CANARY} -destkeypass key-{CANARY}")
    file = cluster.folder / "jceks.properties"
    for password, fault in (f"key-{CANARY}", ""), ("other", "the key's password is wrong"):
        stores = [f"ssl.{store}.{line}" for store in ("keystore", "truststore")
                  for line in ("type=JCEKS", f"location={authority.folder}/broker.jceks", f"password=store-{CANARY}")]
        file.write_text("\n".join(["zookeeper.connect=localhost:1", "listeners=SSL://localhost:2", "security.inter.broker.protocol=SSL",
                                   f"ssl.key.password={password}", *stores]))
        checked = run(cluster.binaries / "millrace-broker", "--check-config", file)
        checks.check(f"a JCEKS store: {fault or 'it is read'}", (checked.returncode != 0) == bool(fault) and fault in checked.stderr, checked)


def among_brokers(cluster, authority, checks, program):
    """Returns the SSL port of each broker."""
    ports = []
    for broker in cluster.brokers:
        broker.settings += [*authority.properties(authority.folder / "broker.pem"), "ssl.client.auth=required", "security.inter.broker.protocol=SSL"]
        ports.append(add_listeners(broker, SSL="SSL")["SSL"])
    cluster.start(controller=0)
    checks.check("the znode names the protocol", '"SSL":"SSL"' in cluster.shell("get", "/brokers/ids/1"))
    cluster.drill(checks, program, "load", [(0, "stop")])
    logs = "".join(broker.log_text(1 << 20) for broker in cluster.brokers)
    checks.check("every connection among brokers had TLS", "speaks plain text" not in logs, cluster.report())
    return ports


def with_java(cluster, authority, checks, program, jars):
    for broker in cluster.brokers:
        broker.settings.append("password.encoder.secret=secret")
    ports = among_brokers(cluster, authority, checks, program)
    client = cluster.folder / "client.properties"
    client.write_text("\n".join(["security.protocol=SSL", *authority.properties(authority.folder / "alice.pem")]))
    read = run(*java_command(jars, "org.apache.kafka.tools.consumer.ConsoleConsumer", kafka_logging(cluster.folder)), "--topic", "load",
               "--bootstrap-server", f"localhost:{ports[1]}", "--consumer.config", client, "--from-beginning", "--max-messages", 100)
    checks.check("Java's consumer reads", "total of 100 messages" in read.stderr, read.stderr)

    # Brokers 0 and 1 each encrypt a password, and come back as the other kind.
    context = authority.client(authority.folder / "alice.pem")
    authority.issue("renewed", "/CN=broker")
    store = authority.pkcs12("renewed", CANARY)
    for broker in cluster.brokers[:2]:
        first = serial_at(ports[broker.id], context)
        changed = alter(cluster.binaries, broker, f"listener.name.ssl.ssl.keystore.location={store}", "listener.name.ssl.ssl.keystore.type=PKCS12",
                        f"listener.name.ssl.ssl.keystore.password={CANARY}")
        checks.check(f"{cluster.name(broker.id)} takes another store", holds_within(lambda: serial_at(ports[broker.id], context) != first), changed)
        broker.stop()
        if broker.id in cluster.java:
            other = Broker([cluster.binaries / "millrace-broker"], broker.folder, broker.zookeeper, broker.id, broker.settings)
            other.port = broker.port
        else:
            other = JavaBroker(jars, broker, kafka_logging(broker.folder))
        cluster.brokers[broker.id] = other
        other.start()
        checks.check("the other kind decrypts its password", serial_at(ports[broker.id], context) != first)


def awaited_certificate(cluster, authority, checks):
    """The right certificate replaces a wrong one in place, so the key store is unreadable in between."""
    store, right = authority.issue("late", names="DNS:elsewhere.test"), (authority.folder / "broker.pem").read_bytes()
    broker = Broker([cluster.binaries / "millrace-broker"], cluster.folder / "late", f"{cluster.zookeeper.address}/late", 0,
                    [*authority.properties(store), "millrace.ssl.await.certificate=true"])
    port = add_listeners(broker, SSL="SSL")["SSL"]
    broker.spawn()
    try:
        for reason, following in ("SSL does not name 127.0.0.1", right[:400]), ("SSL has no certificate", right):
            waits = holds_within(lambda reason=reason: reason in broker.log_text())
            checks.check(f"the broker waits: {reason}", waits and "registered as" not in broker.log_text(), broker.log_text())
            store.write_bytes(following)
        broker.wait_ready()
        checks.check("it serves the right certificate", is_served(port, authority.client()))
    finally:
        broker.stop()


def main(binaries, program, mode=None):
    require("kcat", "keytool")
    jars = kafka_jars() if mode else ""
    if jars is None:
        return SKIPPED
    checks = Checks("broker_tls")
    with tempfile.TemporaryDirectory(prefix="broker-tls-") as folder, Cluster(binaries, folder, java=[0] if mode else [], jars=jars) as cluster:
        authority = Authority(cluster.folder / "ca")
        authority.issue("broker")
        authority.issue("alice", "/OU=people/CN=alice")
        if mode:
            with_java(cluster, authority, checks, program, jars)
        else:
            lone_brokers(cluster, authority, checks)
            jceks(cluster, authority, checks)
            awaited_certificate(cluster, authority, checks)
            among_brokers(cluster, authority, checks, program)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
