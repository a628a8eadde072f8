#!/usr/bin/env python3
"""A Java broker and one of ours in one cluster with SASL: what either stores the other reads, Java's client logs in at both, and
Java's tools print what ours print. With the word kerberos the brokers log in at each other by GSSAPI, at a KDC of MIT (Debian's
krb5-kdc and krb5-admin-server).

Usage: broker_sasl_java.py BIN_DIRECTORY [kerberos]
"""
import contextlib
import os
import pathlib
import re
import struct
import subprocess
import sys
import tempfile

import kafka

from harness.clients.confluent_serdes import prefer_packages
from harness.free_port import free_port
from harness.java_tools import JavaTools
from harness.kafka_servers import Checks, JavaBroker, kafka_jars, kafka_logging, require
from harness.kafka_wire import Wire, text
from harness.paths import SUPPORT
from harness.sasl_cluster import Provider, client_file, created_token, jaas, mechanism_line, run, sasl_broker
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED, Server

checks = Checks("broker_sasl_java")


def start_kdc(stack, folder):
    """The realm TEST.ORG, with the keys of kafka/localhost and of dora in all.keytab."""
    port = free_port()
    (folder / "krb5.conf").write_text(
        f"[libdefaults]\ndefault_realm = TEST.ORG\nrdns = false\ndns_canonicalize_hostname = false\nqualify_shortname = \"\"\n"
        f"[realms]\nTEST.ORG = {{\nkdc = 127.0.0.1:{port}\ndatabase_name = {folder}/principals\nkey_stash_file = {folder}/stash\n"
        f"kdc_listen = 127.0.0.1:{port}\nkdc_tcp_listen = 127.0.0.1:{port}\n}}\n")
    environment = {**os.environ, "KRB5_CONFIG": f"{folder}/krb5.conf", "KRB5_KDC_PROFILE": f"{folder}/krb5.conf"}
    subprocess.run(["kdb5_util", "create", "-s", "-P", "master"], env=environment, check=True, capture_output=True)
    for name in "kafka/localhost", "dora":
        for words in ["addprinc", "-randkey", name], ["ktadd", "-k", f"{folder}/all.keytab", name]:
            subprocess.run(["kadmin.local", *words], env=environment, check=True, capture_output=True)
    kdc = stack.enter_context(subprocess.Popen(["krb5kdc", "-n"], env=environment))
    stack.callback(kdc.kill)
    os.environ.update(KAFKA_OPTS=f"-Djava.security.krb5.conf={folder}/krb5.conf", KRB5RCACHEDIR=str(folder))


def keytab_options(folder, principal):
    return {"useKeyTab": "true", "storeKey": "true", "keyTab": f"{folder}/all.keytab", "principal": f"{principal}@TEST.ORG"}


class Cluster:
    def __init__(self, stack, binaries, jars, has_kerberos):
        self.binaries = pathlib.Path(binaries)
        folder = self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="broker-sasl-java-")))
        self.provider = Provider(folder)
        zookeeper = Server([self.binaries / "millrace-coordinator"], folder / "zk", folder / "zk/data", [])
        stack.callback(zookeeper.kill)
        zookeeper.start()
        self.zookeeper = zookeeper.address
        run(self.binaries / "kafka-configs.sh", "--zookeeper", self.zookeeper, "--alter", "--user", "broker",
            "--add-config", "SCRAM-SHA-512=[password=broker-secret]")
        settings = ["sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER" + ",GSSAPI" * has_kerberos,
                    f"sasl.mechanism.inter.broker.protocol={'GSSAPI' if has_kerberos else 'SCRAM-SHA-512'}",
                    "delegation.token.secret.key=key", *self.provider.broker_lines(),
                    mechanism_line("OAUTHBEARER", "sasl.jaas.config", jaas("OAUTHBEARER", unsecuredLoginStringClaim_sub="unused")),
                    mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", user_ann="ann-secret", user_bob="bob-secret")),
                    mechanism_line("SCRAM-SHA-256", "sasl.jaas.config", jaas("SCRAM-SHA-256")),
                    mechanism_line("SCRAM-SHA-512", "sasl.jaas.config", jaas("SCRAM-SHA-512", username="broker", password="broker-secret")),
                    mechanism_line("SCRAM-SHA-512", "connections.max.reauth.ms", 2000)]
        if has_kerberos:
            start_kdc(stack, folder)
            settings += [mechanism_line("GSSAPI", "sasl.jaas.config", jaas("GSSAPI", **keytab_options(folder, "kafka/localhost"))),
                         "sasl.kerberos.service.name=kafka", "sasl.kerberos.principal.to.local.rules=RULE:[1:$1]s/a$/is/U,DEFAULT"]
        self.ours, place = (sasl_broker(self.binaries / "millrace-broker", folder, self.zookeeper, i, settings) for i in (0, 1))
        options = [kafka_logging(folder), "-XX:+UseSerialGC", *os.environ.get("KAFKA_OPTS", "").split()]
        self.java = JavaBroker(jars, place, *options)
        self.java.secure, self.java.secure_port = place.secure, place.secure_port
        self.brokers = {"our broker": self.ours, "Java's broker": self.java}
        for broker in self.brokers.values():
            stack.callback(broker.kill)
            broker.start()
        self.tools = JavaTools(jars, *options)
        stack.callback(self.tools.process.kill)
        self.ann = client_file(folder, "ann", "PLAIN", username="ann", password="ann-secret")

    def words(self, broker, user, words):
        return ["--bootstrap-server", broker.secure, "--command-config", user or self.ann, *words]

    def by_java(self, name, broker, *words, user=None):
        """Exit code and standard output."""
        return self.tools.run(f"kafka-{name}.sh", self.words(broker, user, words), "")[:2]

    def by_ours(self, name, broker, *words, user=None):
        done = run(self.binaries / f"kafka-{name}.sh", *self.words(broker, user, words))
        return done.returncode, done.stdout

    def check_admitted(self, what, user):
        for name, broker in self.brokers.items():
            for client, tool in ("our client", self.by_ours), ("Java's client", self.by_java):
                checks.check(f"{what}: {client} at {name}", holds_within(lambda: tool("topics", broker, "--list", user=user)[0] == 0, 20))

    def check_alike(self, name, *words):
        checks.equal(f"{name} {' '.join(words)}"[:100], self.by_ours(name, self.ours, *words), self.by_java(name, self.java, *words))


def replication(cluster):
    for topic, replicas in ("led-by-ours", "0:1"), ("led-by-java", "1:0"):
        cluster.by_ours("topics", cluster.ours, "--create", "--topic", topic, "--replica-assignment", replicas, "--config", "min.insync.replicas=2")
        sent = run(cluster.binaries / "kafka-console-producer.sh", "--bootstrap-server", cluster.ours.secure, "--producer.config", cluster.ann,
                   "--topic", topic, stdin="record\n")
        checks.check(f"{topic}: the follower logs in and fetches", sent.returncode == 0, sent)


def reauthentication(cluster):
    def count(kind):
        return int(re.search(rf'{kind}{{listener="SECURE"}} (\d+)', cluster.ours.admin("/metrics"))[1])

    checks.check("Java's follower extends its session with our broker", holds_within(lambda: count("successful_reauthentication_total") > 1))
    checks.equal("and is never refused", count("failed_reauthentication_total"), 0)


def credentials(cluster):
    cluster.tools.run("kafka-configs.sh", ["--zookeeper", cluster.zookeeper, "--alter", "--user", "by java*",
                                           "--add-config", "SCRAM-SHA-256=[password=pw]"], "")
    cluster.check_admitted("a credential that Java has stored", client_file(cluster.folder, "j", "SCRAM-SHA-256", username="by java*", password="pw"))
    cluster.by_java("configs", cluster.ours, "--alter", "--user", "by ours*", "--add-config", "SCRAM-SHA-256=[iterations=5000,password=pw]")
    cluster.check_admitted("one that our broker has stored", client_file(cluster.folder, "o", "SCRAM-SHA-256", username="by ours*", password="pw"))
    cluster.check_admitted("client credentials", cluster.provider.client_file(cluster.folder))
    for words in (("--describe", "--user", "by ours*"), ("--describe", "--user", "nobody"),
                  ("--alter", "--user", "eve", "--add-config", "SCRAM-SHA-512=[password=pw]"),
                  ("--alter", "--user", "eve", "--add-config", "SCRAM-SHA-512=[password=pw],producer_byte_rate=1"),
                  ("--alter", "--user", "eve", "--delete-config", "SCRAM-SHA-256")):
        cluster.check_alike("configs", *words)
    for words in ("--describe", "--user", "by ours*"), ("--alter", "--user", "eve", "--add-config", "SCRAM-SHA-512=[password=pw]"):
        words = ["--zookeeper", cluster.zookeeper, *words]
        checks.equal(" ".join(words), run(cluster.binaries / "kafka-configs.sh", *words).stdout, cluster.tools.run("kafka-configs.sh", words, "")[1])


def delegation(cluster):
    for name, broker in cluster.brokers.items():
        made = cluster.by_java("delegation-tokens", broker, "--create", "--max-life-time-period", "600000", "--renewer-principal", "User:r 1")
        token_id, hmac = created_token(made[1])
        holder = client_file(cluster.folder, "holder", "SCRAM-SHA-256", username=token_id, password=hmac, tokenauth="true")
        cluster.check_admitted(f"a token of {name}", holder)
        cluster.check_alike("delegation-tokens", "--describe", "--owner-principal", "User:ann")
        cluster.check_alike("delegation-tokens", "--renew", "--hmac", hmac, "--renew-time-period", "-1")
        cluster.by_ours("delegation-tokens", broker, "--expire", "--hmac", hmac, "--expiry-time-period", "-1")
        checks.check("both brokers learn of its end", holds_within(lambda: all(
            cluster.by_ours("topics", each, "--list", user=holder)[0] == 1 for each in cluster.brokers.values())))
    cluster.check_alike("delegation-tokens", "--expire", "--hmac", "AAAA", "--expiry-time-period", "-1")


def frames(cluster):
    def answers(broker, mechanism, tokens):
        with Wire(broker.secure_port) as wire:
            handshake = wire.ask(17, 1, text(mechanism))[:2]
            said = [wire.ask(36, 1, struct.pack(">i", len(token)) + token) for token in tokens]
            return handshake, [(answer[:-8], any(answer[-8:])) for answer in said]

    bearer = "n,,\1auth=Bearer {}\1\1".format
    for mechanism, *tokens in (("PLAIN", b"\0ann\0ann-secret"), ("PLAIN", b"\0ann\0no"), ("PLAIN", b"bob\0ann\0ann-secret"), ("PLAIN", b"ann"),
                               ("SCRAM-SHA-256", b"what"), ("NONE",),
                               ("OAUTHBEARER", bearer(cluster.provider.token()).encode()),
                               ("OAUTHBEARER", bearer(cluster.provider.token(iss="other")).encode(), b"\1")):
        checks.equal(f"the answers to {mechanism} {tokens}"[:100], *(answers(broker, mechanism, tokens) for broker in cluster.brokers.values()))

    def refusal_of_unknown_user(broker):
        """Java refuses the name at once. Our broker sends a decoy salt, and refuses the proof."""
        with Wire(broker.secure_port) as wire:
            def ask(token):
                return wire.ask(36, 1, struct.pack(">i", len(token)) + token)[:-8]

            wire.ask(17, 1, text("SCRAM-SHA-256"))
            answer = ask(b"n,,n=nobody,r=1")
            challenge = re.search(rb"(r=1[^,]+),s=", answer)
            return ask(b"c=biws," + challenge[1] + b",p=" + b"A" * 43 + b"=") if challenge else answer

    checks.equal("the refusal of an unknown SCRAM user", *map(refusal_of_unknown_user, cluster.brokers.values()))


def kerberos(cluster):
    dora = client_file(cluster.folder, "dora", "GSSAPI", "sasl.kerberos.service.name=kafka", **keytab_options(cluster.folder, "dora"))
    cluster.check_admitted("Kerberos", dora)
    for name, broker in cluster.brokers.items():
        made = cluster.by_ours("delegation-tokens", broker, "--create", "--max-life-time-period", "-1", user=dora)
        checks.check(f"{name} applies the rule to her principal", "User:DORIS" in made[1], made)
    # kafka-python sends the name of the service as its authorization id.
    os.environ.update(KRB5_CONFIG=f"{cluster.folder}/krb5.conf", KRB5_CLIENT_KTNAME=f"{cluster.folder}/all.keytab", KRB5CCNAME="MEMORY:")
    for name, broker in cluster.brokers.items():
        consumer = kafka.KafkaConsumer(bootstrap_servers=broker.secure, security_protocol="SASL_PLAINTEXT", sasl_mechanism="GSSAPI",
                                       api_version=(2, 5))
        checks.check(f"kafka-python logs in at {name}", consumer.topics())
        consumer.close()


def main(binaries, variant=""):
    if variant:
        prefer_packages(subprocess.check_output([SUPPORT / "client_packages.sh", "gssapi"], text=True).strip())
    os.environ.pop("KAFKA_OPTS", None)
    os.environ["PATH"] += ":/usr/sbin"
    require("kcat", "openssl", "java", *(["krb5kdc", "kadmin.local"] if variant else []))
    jars = kafka_jars()
    if jars is None:
        return SKIPPED
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack, binaries, jars, variant == "kerberos")
        for part in (replication, kerberos) if variant else (replication, credentials, delegation, frames, reauthentication):
            part(cluster)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
