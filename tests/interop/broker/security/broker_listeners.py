#!/usr/bin/env python3
"""Listeners that kafka-configs.sh adds to running brokers and removes: what is refused, what the cluster learns, and what a restart keeps.

Usage: broker_listeners.py BIN_DIRECTORY [java]. With java, the controller is Apache Kafka, which gets the same commands; at the end it
takes the place of our broker, with the settings that ours has stored.
"""
import contextlib
import json
import pathlib
import re
import socket
import sys
import tempfile

from harness.free_port import free_port
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks, JavaBroker, kafka_jars, kafka_logging, require
from harness.kafka_tls import Authority, TlsWire
from harness.kafka_wire import Wire
from harness.sasl_cluster import MODULES, run
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED

SECONDS = 60
PASSWORD = "store-secret"
MAP = "listener.security.protocol.map=[PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,EXTRA:PLAINTEXT,MORE:PLAINTEXT]"
checks = Checks("broker_listeners")


def accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Walk:
    def __init__(self, cluster):
        self.cluster = cluster
        self.controller, self.ours = cluster.brokers
        self.authority = Authority(cluster.folder / "ca")
        self.authority.issue("broker")
        self.store = self.authority.pkcs12("broker", PASSWORD)
        self.ports = {broker.id: free_port() for broker in cluster.brokers}
        self.secure = ["-b", f"localhost:{self.ports[self.ours.id]}", "-Xsecurity.protocol=SASL_SSL", "-Xsasl.mechanism=SCRAM-SHA-256",
                       "-Xsasl.username=ann", "-Xsasl.password=ann-secret", f"-Xssl.ca.location={self.authority.certificate}"]

    def alter(self, broker, *settings, option="--add-config"):
        """What the tool says."""
        done = run(self.cluster.binaries / "kafka-configs.sh", "--bootstrap-server", broker.address, "--entity-type", "brokers",
                   "--entity-name", broker.id, "--alter", option, ",".join(settings))
        return done.stdout + done.stderr

    def listeners(self, broker, *further, secure=True):
        own = [f"SECURE://127.0.0.1:{self.ports[broker.id]}"] if secure else []
        return f"listeners=[{','.join([f'PLAINTEXT://{broker.address}', *own, *further])}]"

    def secure_settings(self):
        return ["listener.name.secure." + line for line in (
            "ssl.keystore.type=PKCS12", f"ssl.keystore.location={self.store}", f"ssl.keystore.password={PASSWORD}",
            "ssl.principal.mapping.rules=[RULE:^CN=(.*)$/$1/]", "sasl.enabled.mechanisms=SCRAM-SHA-256",
            f"scram-sha-256.sasl.jaas.config={MODULES['SCRAM-SHA-256']} required;")]

    def znode(self, broker):
        """Its endpoints, epoch and version."""
        shown = self.cluster.shell("get", "-s", f"/brokers/ids/{broker.id}")
        return json.loads(re.search(r"\{.*\}", shown)[0])["endpoints"], re.search(r"cZxid = (\S+)", shown)[1], int(re.search(r"dataVersion = (\d+)", shown)[1])

    def comes_to_list(self, client, *addresses):
        """Whether a client with these options of kcat is told of just these brokers."""
        return holds_within(lambda: sorted(re.findall(r"broker \d+ at (\S+)", run("kcat", *client, "-L", "-m", "2").stdout)) == sorted(addresses), SECONDS, 0.1)

    def serves_securely(self, when):
        listed = self.comes_to_list(self.secure, *(f"127.0.0.1:{port}" for port in self.ports.values()))
        checks.check(f"{when}: a client of the new listener is told of both brokers", listed, self.ours.log_text())
        for partition in "01":
            run("kcat", *self.secure, "-P", "-t", "orders", "-p", partition, stdin=when)
        read = run("kcat", *self.secure, "-C", "-t", "orders", "-e", "-q").stdout
        checks.equal(f"{when}: it writes and reads on both", read.splitlines().count(when), 2)

    def add(self):
        _, epoch, _ = self.znode(self.ours)
        with Wire(self.ours.port) as session:
            for broker in self.cluster.brokers:
                said = self.alter(broker, self.listeners(broker), MAP, *self.secure_settings())
                checks.check(f"{self.cluster.name(broker.id)} takes a listener with TLS and SCRAM", "Completed" in said, said)
            self.serves_securely("added")
            checks.check("connections of the first listener go on", session.is_served())
        checks.equal("the znode has both, and the same epoch", self.znode(self.ours),
                     ([f"PLAINTEXT://{self.ours.address}", f"SECURE://127.0.0.1:{self.ports[self.ours.id]}"], epoch, 2))
        stored = self.cluster.shell("get", f"/config/brokers/{self.ours.id}")
        checks.check("the password is neither in the coordinators nor in the log",
                     "encryptedPassword" in stored and PASSWORD not in stored + self.ours.log_text(1 << 20), stored)
        checks.check("the listener has metrics", 'successful_authentication_total{listener="SECURE"}' in self.ours.admin("/metrics"))

    def refuse(self):
        extra = f"EXTRA://127.0.0.1:{free_port()}"
        for broker in self.cluster.brokers:
            for what, *settings in (
                    ("advertised.listeners", f"advertised.listeners=[PLAINTEXT://{broker.address},{extra}]"),
                    ("0.0.0.0", f"advertised.listeners=PLAINTEXT://0.0.0.0:{broker.port}"),
                    ("UNMAPPED", self.listeners(broker, "UNMAPPED://127.0.0.1:1")),
                    ("inter.broker", f"listeners=SECURE://127.0.0.1:{self.ports[broker.id]}"),
                    ("cannot be updated.* for existing listener", MAP.replace("SASL_SSL", "SSL"))):
                said = self.alter(broker, *settings)
                checks.check(f"{self.cluster.name(broker.id)} refuses: {what}", "Completed" not in said and re.search(what, said), said)
        ours = self.ours
        for what, *settings in (
                ("in use", self.listeners(ours, f"EXTRA://{self.cluster.zookeeper.address}")),
                ("used twice", self.listeners(ours, extra, extra.replace("EXTRA", "MORE"))),
                ("already registered by broker 0", f"advertised.listeners=PLAINTEXT://{self.controller.address}"),
                ("ssl.principal.mapping.rules", "listener.name.secure.ssl.principal.mapping.rules=RULE:("),
                ("needs a private key", self.listeners(ours, extra), MAP.replace("EXTRA:PLAINTEXT", "EXTRA:SSL")),
                ("listener EXTRA, mechanism PLAIN", self.listeners(ours, extra), MAP.replace("EXTRA:PLAINTEXT", "EXTRA:SASL_PLAINTEXT"),
                 "listener.name.extra.sasl.enabled.mechanisms=PLAIN")):
            said = self.alter(ours, *settings)
            checks.check(f"refused before it is stored: {what}", what in said, said)
        checks.equal("none of them has changed the znode", self.znode(ours)[2], 2)

    def port_taken_behind_its_back(self):
        """The settings are written as by Java's kafka-configs.sh --zookeeper, which asks no broker."""
        ours, path = self.ours, f"/config/brokers/{self.ours.id}"
        stored = json.loads(re.search(r"\{.*\}", self.cluster.shell("get", path))[0])
        with socket.create_server(("127.0.0.1", free_port())) as other:
            port = other.getsockname()[1]
            stored["config"]["listeners"] += f",EXTRA://127.0.0.1:{port}"
            self.cluster.shell("set", path, json.dumps(stored))
            self.cluster.shell("create", "-s", "/config/changes/config_change_", json.dumps({"version": 2, "entity_path": f"brokers/{ours.id}"}))
            checks.check("a stored port that is taken is logged", holds_within(lambda: "are not in force" in ours.log_text()), ours.log_text())
            said = self.alter(ours, "listener.name.extra.max.connections=1")
            checks.check("other settings still change", "Completed" in said, said)
        self.alter(ours, "log.cleaner.threads=1")
        checks.check("the next change opens it", holds_within(lambda: len(self.znode(ours)[0]) == 3), ours.log_text())
        with Wire(port) as first, Wire(port) as second:
            checks.equal("with its own limit on connections", (first.is_served(), second.is_served()), (True, False))
        self.alter(ours, "listener.name.extra.max.connections", option="--delete-config")

    def advertise_another_name(self):
        ours = self.ours
        self.alter(ours, f"advertised.listeners=[PLAINTEXT://localhost:{ours.port},SECURE://127.0.0.1:{self.ports[ours.id]}]", self.listeners(ours))
        checks.check("the inter-broker listener advertises another name",
                     self.comes_to_list(["-b", self.controller.address], self.controller.address, f"localhost:{ours.port}"))
        self.cluster.topics("--create", "--topic", "later", "--replica-assignment", "1:0")
        checks.check("the controller still reaches it", run("kcat", *self.secure, "-P", "-t", "later", stdin="x").returncode == 0)
        hidden = free_port()
        self.alter(ours, self.listeners(ours, f"EXTRA://127.0.0.1:{hidden}"))
        listed = holds_within(lambda: accepts(hidden)) and run(self.cluster.binaries / "kafka-topics.sh", "--bootstrap-server", f"127.0.0.1:{hidden}", "--list")
        checks.check("a listener that is not advertised lists the topics", listed and "orders" in listed.stdout, listed)
        self.alter(ours, self.listeners(ours))
        self.alter(ours, "advertised.listeners", option="--delete-config")

    def rename_users(self):
        """A certificate that no rule matches is refused."""
        ours, port = self.ours, free_port()
        client = self.authority.client(self.authority.issue("ann"))
        stores = [f"listener.name.extra.{line}" for line in (*self.authority.properties(self.authority.folder / "broker.pem"), "ssl.client.auth=required")]

        def is_let_in():
            with contextlib.suppress(OSError), TlsWire(port, client) as wire:
                return wire.is_served()
            return False
        self.alter(ours, self.listeners(ours, f"EXTRA://127.0.0.1:{port}"), MAP.replace("EXTRA:PLAINTEXT", "EXTRA:SSL"), *stores)
        checks.check("a name that is free again gets another protocol", holds_within(is_let_in), ours.log_text())
        self.alter(ours, "listener.name.extra.ssl.principal.mapping.rules=[RULE:^CN=(bob)$/$1/]")
        checks.check("other rules for names count for new connections", holds_within(lambda: not is_let_in()))
        self.alter(ours, self.listeners(ours))

    def restart(self):
        self.ours.stop()
        self.ours.start()
        checks.equal("after a restart the first registration has the stored listeners", [len(self.znode(self.ours)[0]), self.znode(self.ours)[2]], [2, 1])
        self.serves_securely("restarted")

    def remove(self):
        ours, port = self.ours, self.ports[self.ours.id]
        with TlsWire(port, self.authority.client()) as session:
            was_served = session.is_served()
            self.alter(ours, self.listeners(ours, f"MORE://127.0.0.1:{port}", secure=False))
            checks.check("connections of a listener end with it", was_served and session.answer() is None)
        checks.check("another one has its port at once", self.comes_to_list(["-b", f"127.0.0.1:{port}"], f"127.0.0.1:{port}"), ours.log_text())
        checks.check("its metrics are gone", "SECURE" not in ours.admin("/metrics"))
        others = ["-b", f"localhost:{self.ports[self.controller.id]}", *self.secure[2:]]
        checks.check("the other broker names only itself for it", self.comes_to_list(others, f"127.0.0.1:{self.ports[self.controller.id]}"))
        self.alter(ours, "listeners", option="--delete-config")
        checks.check("without the setting the file counts", holds_within(lambda: len(self.znode(ours)[0]) == 1) and not accepts(port))
        self.alter(ours, self.listeners(ours))
        self.serves_securely("added again")


def main(binaries, java=None):
    require("kcat", "openssl")
    jars = kafka_jars() if java else ""
    if jars is None:
        return SKIPPED
    settings = ["password.encoder.secret=encoder-secret", "zookeeper.session.timeout.ms=18000"]
    with tempfile.TemporaryDirectory(prefix="broker-listeners-") as folder, \
            Cluster(pathlib.Path(binaries).resolve(), folder, settings, [0] if java else [], jars, count=2) as cluster:
        cluster.start(controller=0)
        walk = Walk(cluster)
        cluster.tool("kafka-configs.sh", "--alter", "--user", "ann", "--add-config", "SCRAM-SHA-256=[password=ann-secret]")
        eventually(lambda: cluster.topics("--create", "--if-not-exists", "--topic", "orders", "--replica-assignment", "0:1,1:0",
                                          "--config", "min.insync.replicas=1").returncode == 0)
        for step in walk.add, walk.refuse, walk.port_taken_behind_its_back, walk.advertise_another_name, walk.rename_users, walk.restart, walk.remove:
            step()
        if java:
            walk.ours.stop()
            cluster.brokers[1] = JavaBroker(jars, walk.ours, kafka_logging(walk.ours.folder))
            cluster.brokers[1].start()
            walk.serves_securely("Java in its place")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
