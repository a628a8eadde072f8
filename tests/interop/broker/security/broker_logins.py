#!/usr/bin/env python3
"""Clients of others log in by certificate, PLAIN, SCRAM and OAUTHBEARER, at listeners with PEM, PKCS12 and JKS stores. Each time the user
is refused one topic and writes to another, while a neighbour writes to the first all the time.

Usage: broker_logins.py BIN_DIRECTORY RDKAFKA_LOAD CLIENT…, of librdkafka, kafka-python, java and sarama. Exit 77 (skipped) without
kcat, keytool, or what a client needs.
"""
import contextlib
import ctypes
import itertools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

import kafka

from harness import rdkafka
from harness.clients.kafka_python_tokens import Tokens
from harness.java_tools import JavaTools
from harness.kafka_servers import Broker, Checks, RecordLoad, kafka_jars, kafka_logging, require
from harness.kafka_tls import Authority, add_listeners
from harness.paths import CLIENT_SOURCES
from harness.sasl_cluster import PACKAGE, Provider, jaas, mechanism_line, run
from harness.waiting import eventually
from harness.zk_servers import SKIPPED, Server

STORES = "PEM", "PKCS12", "JKS"
MECHANISMS = "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"
CERTIFICATE = "certificate"
PASSWORD, STORE_PASSWORD = "ann-secret", "store-secret"
TOPICS = "bobs", "anns"
TOPIC_AUTHORIZATION_FAILED = 29
KEYTOOL = f"keytool -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -noprompt -storepass {STORE_PASSWORD}"
GO_MODULE = "module check\n\ngo 1.27\n\nrequire (\ngithub.com/IBM/sarama v1.43.3\ngithub.com/xdg-go/scram v1.1.2\n)\n"
WAIT_MS = 60_000


class Rig:
    """A broker with two listeners for each kind of store: SSL_kind wants certificates, SASL_kind logins. Its plain listener is a
    super user's."""

    def __init__(self, stack, binaries):
        self.stack, self.binaries = stack, pathlib.Path(binaries)
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="broker-logins-")))
        self.authority, self.provider = Authority(self.folder / "ca"), Provider(self.folder)
        self.ann, self.bob = self.authority.issue("ann"), self.authority.issue("bob")
        zookeeper = Server([self.binaries / "millrace-coordinator"], self.folder / "zk", self.folder / "zk/data")
        stack.callback(zookeeper.kill)
        zookeeper.start()
        self.broker = Broker([self.binaries / "millrace-broker"], self.folder / "broker", zookeeper.address, 0, [
            "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS", "ssl.client.auth=required",
            "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/", f"sasl.enabled.mechanisms={','.join(MECHANISMS)}", *self.listener_lines()])
        self.ports = add_listeners(self.broker, **{f"SSL_{kind}": "SSL" for kind in STORES}, **{f"SASL_{kind}": "SASL_SSL" for kind in STORES})
        stack.callback(self.broker.kill)
        self.broker.start()
        for topic in TOPICS:
            self.tool("topics", "--create", "--topic", topic)
        self.tool("configs", "--alter", "--user", "ann", "--add-config", f"SCRAM-SHA-256=[password={PASSWORD}],SCRAM-SHA-512=[password={PASSWORD}]")
        # She may see his topic, so that it is the write that is refused.
        for user, topic, operation in ("ann", "bobs", "Describe"), ("ann", "anns", "Write"), ("bob", "bobs", "All"):
            self.tool("acls", "--add", "--allow-principal", f"User:{user}", "--topic", topic, "--operation", operation)
        self.tool("acls", "--add", "--allow-principal", "User:bob", "--group", "*")
        eventually(lambda: self.tool("acls", "--list").count("principal=") == 4 and "SCRAM-SHA-512" in self.tool("configs", "--describe", "--user", "ann"))

    def listener_lines(self):
        ca = self.authority
        files = {"PEM": (ca.issue("broker"), ca.certificate), "PKCS12": (ca.pkcs12("broker", STORE_PASSWORD), ca.folder / "trust.p12"),
                 "JKS": (ca.folder / "broker.jks", ca.folder / "trust.jks")}
        ca.run(f"{KEYTOOL} -importkeystore -srckeystore broker.p12 -srcstorepass {STORE_PASSWORD} -destkeystore broker.jks -deststoretype JKS")
        for kind in "PKCS12", "JKS":
            ca.run(f"{KEYTOOL} -importcert -file ca.crt -keystore {files[kind][1]} -storetype {kind}")
        for kind in STORES:
            listener = f"sasl_{kind.lower()}"
            yield from self.provider.broker_lines(listener)
            yield mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", user_ann=PASSWORD), listener)
            for name, (store, file) in itertools.product((listener, f"ssl_{kind.lower()}"), zip(("keystore", "truststore"), files[kind])):
                prefix = f"listener.name.{name}.ssl.{store}"
                yield from (f"{prefix}.type={kind}", f"{prefix}.location={file}", *[f"{prefix}.password={STORE_PASSWORD}"] * (kind != "PEM"))

    def tool(self, name, *words):
        done = run(self.binaries / f"kafka-{name}.sh", "--bootstrap-server", self.broker.address, *words)
        done.check_returncode()
        return done.stdout

    def address(self, login, store):
        return f"127.0.0.1:{self.ports[('SSL_' if login == CERTIFICATE else 'SASL_') + store]}"

    def token(self):
        return self.provider.token(sub="ann")

    def certificate_settings(self, file):
        """Of librdkafka."""
        return ["security.protocol=SSL", f"ssl.ca.location={self.authority.certificate}", f"ssl.key.location={file}", f"ssl.certificate.location={file}"]


# Each client is a function of the rig. It returns write(address, login, value), which gives the error code for each of TOPICS.

def librdkafka(rig):
    call, size, delivery_reports = rdkafka.call, ctypes.c_size_t, 1

    def write(address, login, value):
        settings = rig.certificate_settings(rig.ann) if login == CERTIFICATE else [
            "security.protocol=SASL_SSL", f"ssl.ca.location={rig.authority.certificate}", f"sasl.mechanism={login}", "sasl.username=ann",
            f"sasl.password={PASSWORD}"]
        producer = rdkafka.client(rdkafka.PRODUCER, address, settings, {"enabled_events": delivery_reports, "message.timeout.ms": WAIT_MS // 2})
        if login == "OAUTHBEARER":
            call("oauthbearer_set_token", producer, rig.token(), ctypes.c_int64(int(time.time() + 3600) * 1000), "ann", None, size(0), None, size(0))
        queue = call("queue_get_main", producer)
        for topic in [call("topic_new", producer, name, None) for name in TOPICS]:
            call("produce", topic, 0, rdkafka.COPY_PAYLOAD, value, size(len(value)), None, size(0), None)
            while call("event_type", event := call("queue_poll", queue, WAIT_MS), returns=ctypes.c_int) != delivery_reports:
                call("event_destroy", event)
            yield call("event_message_next", event, returns=ctypes.POINTER(rdkafka.Message)).contents.error
            call("event_destroy", event)
            call("topic_destroy", topic)
        call("queue_destroy", queue)
        call("destroy", producer)
    return write


def kafka_python(rig):
    def write(address, login, value):
        way = {"security_protocol": "SSL", "ssl_context": rig.authority.client(rig.ann)} if login == CERTIFICATE else {
            "security_protocol": "SASL_SSL", "ssl_context": rig.authority.client(), "sasl_mechanism": login, "sasl_plain_username": "ann",
            "sasl_plain_password": PASSWORD, "sasl_oauth_token_provider": Tokens(rig.token)}
        # A producer that was refused one topic may report that error for its next topic.
        for topic in TOPICS:
            with contextlib.closing(kafka.KafkaProducer(bootstrap_servers=address, api_version=(2, 5), **way)) as producer:
                try:
                    producer.send(topic, value.encode()).get(WAIT_MS / 1000)
                    yield 0
                except kafka.errors.BrokerResponseError as error:
                    yield error.errno
    return write


def java(rig):
    tools = JavaTools(kafka_jars() or sys.exit(SKIPPED), kafka_logging(rig.folder), "-XX:+UseSerialGC")
    rig.stack.callback(tools.process.kill)
    token, file = rig.folder / "token", rig.folder / "java.properties"
    token.write_text(rig.token())

    def lines(login):
        if login == CERTIFICATE:
            return ["security.protocol=SSL", *rig.authority.properties(rig.ann)]
        bearer = [f"sasl.jaas.config={jaas(login)}", f"sasl.oauthbearer.token.endpoint.url=file:{token}",
                  f"sasl.login.callback.handler.class={PACKAGE}.oauthbearer.OAuthBearerLoginCallbackHandler"]
        return ["security.protocol=SASL_SSL", *rig.authority.properties(), f"sasl.mechanism={login}",
                *(bearer if login == "OAUTHBEARER" else [f"sasl.jaas.config={jaas(login, username='ann', password=PASSWORD)}"])]

    def write(address, login, value):
        file.write_text("\n".join(lines(login)))
        for topic in TOPICS:
            code, _, told = tools.run("kafka-console-producer.sh", ["--bootstrap-server", address, "--producer.config", str(file), "--sync",
                                                                    "--topic", topic], value + "\n")
            yield code and (TOPIC_AUTHORIZATION_FAILED if "TopicAuthorizationException" in told else told)
    return write


def sarama(rig):
    os.environ["PATH"] += ":/usr/local/go/bin"
    require("go")
    folder = rig.folder / "go"
    folder.mkdir()
    (folder / "go.mod").write_text(GO_MODULE)
    shutil.copy(CLIENT_SOURCES / "sarama_login.go", folder)
    subprocess.run(["go", "build", "-mod=mod", "-trimpath", "-o", "login"], cwd=folder, check=True)

    def write(address, login, value):
        secret = {CERTIFICATE: rig.ann, "OAUTHBEARER": rig.token()}.get(login, PASSWORD)
        done = run(folder / "login", address, rig.authority.certificate, login, secret, value, *TOPICS)
        return [done.stderr] if done.returncode else map(int, done.stdout.split())
    return write


CLIENTS = {"librdkafka": librdkafka, "kafka-python": kafka_python, "java": java, "sarama": sarama}


def main(binaries, program, *names):
    require("kcat", "keytool")
    checks, cells = Checks("broker_logins"), []
    with contextlib.ExitStack() as stack:
        rig = Rig(stack, binaries)
        writers = {name: CLIENTS[name](rig) for name in names}
        slowly = ["queue.buffering.max.messages=5", "linger.ms=20", "log_level=0"]
        with RecordLoad(program, rig.address(CERTIFICATE, "JKS"), "bobs", 1, rig.folder / "bobs", [*rig.certificate_settings(rig.bob), *slowly]) as bob:
            for name, login, store in itertools.product(names, (CERTIFICATE, *MECHANISMS), STORES):
                bob.wait_for(1)
                cells.append(f"{name} by {login} with {store}")
                checks.equal(f"{cells[-1]}: refused his topic, served hers", list(writers[name](rig.address(login, store), login, cells[-1])),
                             [TOPIC_AUTHORIZATION_FAILED, 0])
            bob.finish()
        checks.check("the neighbour's topic has all his records, and no others", *bob.verify())
        checks.equal("hers has one of each login", run("kcat", "-b", rig.broker.address, "-C", "-t", "anns", "-e", "-q").stdout.splitlines(), cells)
        log = rig.broker.log_text(1 << 24)
        checks.equal("the log names her for each refused write", len(re.findall(r"User:ann is Denied Operation = W.*:bobs", log)), len(cells))
        checks.equal("and has no failed login and no secret", re.findall(r".*failed auth.*|\w+-secret|eyJ\w+", log), [])
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
