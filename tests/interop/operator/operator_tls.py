#!/usr/bin/env python3
"""TLS within a cluster, on the embedded API server with real servers: no port speaks plain text, certificates and the keys of CAs change
without a restart, and TLS goes off and on again while a producer writes.

Usage: operator_tls.py BIN PAGE [STEP…]. The shell blocks of PAGE are one of the steps.
"""
import base64
import contextlib
import http.client
import os
import pathlib
import random
import re
import socket
import ssl
import struct
import subprocess
import sys
import threading

import kafka

from harness.access_scenario import Scenario as Access, resource, secret
from harness.clients.kafka_python_tokens import Tokens
from harness.cluster_life import READY_SECONDS, is_ready
from harness.free_port import free_port
from harness.operator_cluster import PodWatch, run_steps, type_page
from harness.sasl_cluster import Provider, openssl
from harness.waiting import eventually
from harness.zk_client import GET, connect, framed, read
from harness.zk_workload import Session

API_VERSIONS = framed(struct.pack(">hhih", 18, 0, 1, -1))
ELECTION_GREETING = struct.pack(">qqi", -65536, 9, 14) + b"127.0.0.1:3888"
TLS_ALERT = b"\x15\x03"
# The Secret of each role that the operator uses itself, and its entry with the CA.
OWN = {"broker": ("demo-operator-tls", "cluster-ca.crt"), "coordinator": ("demo-client-tls", "coordinator-ca.crt")}
GUARDED = {"broker": ["/v1/status", "/v1/restart-risk?brokers=0", "/version"], "coordinator": ["/v1/quorum", "/commands/conf", "/version"]}
TLS = {"name": "tls", "port": 9093, "tls": True, "authentication": {"type": "tls"}}
PLAIN = {"name": "plaintext", "port": 9092}
RSA_ONLY = {"ssl.cipher.suites": "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ssl.enabled.protocols": "TLSv1.2"}
OVERLAP_SECONDS = 10  # for a client to read its Secrets and connect


def answer_to(address, request, context=None):
    """All that comes until the server closes, or the first bytes over TLS. A server that keeps the connection open fails the test."""
    with contextlib.suppress(ConnectionError, ssl.SSLError), socket.create_connection(address, 20) as plain:
        with context.wrap_socket(plain, server_hostname=address[0]) if context else plain as line:
            line.sendall(request)
            return line.recv(4096) if context else line.makefile("rb").read()
    return b""


def is_turned_away(address, request):
    return answer_to(address, request)[:2] in (b"", TLS_ALERT)


def status_of(address, path, context=None, method="GET"):
    line = http.client.HTTPSConnection(*address, context=context, timeout=20) if context else http.client.HTTPConnection(*address, timeout=20)
    with contextlib.closing(line):
        line.request(method, path)
        return line.getresponse().status


def listening_ports(address):
    """What the kernel lists, whatever the pod declares."""
    local = socket.inet_aton(address)[::-1].hex().upper()
    rows = [line.split() for table in pathlib.Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines()[1:]]
    return {int(row[1].split(":")[1], 16) for row in rows if row[3] == "0A" and row[1].split(":")[0].endswith(local)}


@contextlib.contextmanager
def repeated(work):
    """Does the work again and again beside the block; its first failure fails the block."""
    over, failures = threading.Event(), []

    def run():
        try:
            while not over.wait(0.5):
                work()
        except Exception as failure:
            failures.append(failure)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()
    assert not failures, failures


class Scenario(Access):
    root = None  # the file of what has signed the cluster CA, if anything has; librdkafka trusts no CA without it

    def steps(self, names):
        steps = (self.create, self.no_plain_text, self.oauth, self.renewal, self.late_kubelet, self.refused_suites, self.rsa_keys,
                 self.other_keys, self.cert_manager, self.off_and_on, self.more_members, self.foreign_coordinators)
        return [(step.__name__, step) for step in steps if not names or step.__name__ in names]

    def pods(self, role):
        return [pod["status"]["podIP"] for pod in self.cluster.items("pods") if pod["metadata"]["labels"]["millrace.dev/role"] == role]

    def context(self, role, shows=None):
        """Trusts the CA of a role, and shows the operator's certificate for a role, if one is named."""
        context = ssl.create_default_context(cadata=self.entry(*OWN[role]).decode())
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        if shows:
            context.load_cert_chain(self.file_of(OWN[shows][0], "key-store.pem"))
        return context

    def shown(self):
        """The certificate on each port with TLS."""
        found = {}
        for role in OWN:
            context = self.context(role, role)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            for pod in self.pods(role):
                for port in listening_ports(pod):
                    with context.wrap_socket(socket.create_connection((pod, port), 20)) as line:
                        found[pod, port] = line.getpeercert(True)
        return found

    @contextlib.contextmanager
    def new_certificates_without_restarts(self):
        processes, before = self.operator.processes(), set(self.shown().values())
        yield
        eventually(lambda: not before & set(self.shown().values()), READY_SECONDS, 0.1, what="every port shows another certificate")
        self.settle()
        assert self.operator.processes() == processes

    def write(self):
        trust = {"ssl.ca.location": self.root} if self.root else {}
        done = self.kcat(9093, {**self.as_billing(), **trust}, "-P", "-t", "orders", text_in="one more\n")
        assert done.returncode == 0 and "SSL" not in done.stderr, done.stderr

    def create(self):
        provider_key, provider_ca = self.folder / "provider.key", self.folder / "provider.crt"
        openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=provider", "-addext", "subjectAltName=IP:127.0.0.1",
                "-keyout", provider_key, "-out", provider_ca)
        secure = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        secure.load_cert_chain(provider_ca, provider_key)
        self.provider = Provider(self.folder, secure)
        login = {"type": "oauth", "validIssuerUri": "idp", "jwksEndpointUri": self.provider.url + "/keys", "audiences": ["kafka"],
                 "userNameClaim": "who", "trustedCertificate": {"secretName": "provider"}}
        eventually(lambda: self.cluster.kubectl("get", "kafkausers", check=False).returncode == 0, READY_SECONDS, 0.1,
                   what="the kinds are served")
        self.cluster.apply(secret("provider", **{"ca.crt": provider_ca.read_text()}), resource("CoordinatorEnsemble", "demo", members=3),
                           resource("KafkaCluster", "demo", ensembleRef={"name": "demo"}, config={"super.users": "User:root"},
                                    authorization={"type": "simple", "superUsers": ["CN=billing"]},
                                    listeners=[TLS, {"name": "tokens", "port": 9094, "tls": True, "authentication": login}]),
                           resource("BrokerPool", "main", clusterRef={"name": "demo"}, replicas=2),
                           resource("KafkaTopic", "orders", clusterRef={"name": "demo"}, partitions=2, replicas=2),
                           resource("KafkaUser", "billing", clusterRef={"name": "demo"}, authentication={"type": "tls"}))
        self.cluster.wait_ready()
        self.wait_protected()
        self.cluster.wait_reason("kus", "billing", "Ready")
        self.write()

    def wait_protected(self):
        eventually(lambda: self.cluster.get("cens", "demo")["status"]["tls"] == "Required"
                   and not self.cluster.condition("cens", "demo", "Unprotected"),
                   300, 0.1, what="nothing is unprotected")
        self.settle()

    def no_plain_text(self):
        for role, admin, others in (("broker", 9404, {9090, 9093, 9094}), ("coordinator", 8080, {2181, 2888, 3888})):
            stranger = self.context(role, next(other for other in OWN if other != role))
            anonymous, own = self.context(role), self.context(role, role)
            for pod in self.pods(role):
                ports = listening_ports(pod)
                assert {admin} < ports <= others | {admin}, ports
                for port in ports - {admin}:
                    for request in (API_VERSIONS, framed(connect()), b"srvr" * 4, ELECTION_GREETING, b"GET /metrics HTTP/1.0\r\n\r\n"):
                        assert is_turned_away((pod, port), request), (pod, port, request)
                for context in (None, anonymous):
                    assert {status_of((pod, admin), path, context) for path in ("/livez", "/readyz", "/metrics")} == {200}
                    assert {status_of((pod, admin), path, context) for path in GUARDED[role]} == {403}
                    assert status_of((pod, admin), "/v1/handoff", context, "POST") == 403
                assert status_of((pod, admin), GUARDED[role][0], own) == 200
                assert not answer_to((pod, admin), b"GET /version HTTP/1.0\r\n\r\n", stranger)
                inner, request = (9090, API_VERSIONS) if role == "broker" else (2181, b"ruok")
                assert [bool(answer_to((pod, inner), request, context)) for context in (own, anonymous, stranger)] == [True, False, False]
        assert self.cluster.condition("kcl", "demo", "Unprotected") is None

    def topics_for(self, **claims):
        """What the bearer of a token is told."""
        tokens = Tokens(lambda: self.provider.token(**claims))
        consumer = kafka.KafkaConsumer(bootstrap_servers=f"{self.pods('broker')[0]}:9094", security_protocol="SASL_SSL", api_version=(2, 5),
                                       ssl_context=self.context("broker"), sasl_mechanism="OAUTHBEARER", sasl_oauth_token_provider=tokens)
        with contextlib.closing(consumer):
            return consumer.topics()

    def oauth(self):
        """root is a super user by spec.config."""
        assert "orders" in self.topics_for(who="root")
        assert self.topics_for(who="nobody") == set()
        first = (self.pods("broker")[0], 9094)
        for claims, is_taken in (({}, True), ({"iss": "other"}, False), ({"aud": "other"}, False)):
            token = f"n,,\1auth=Bearer {self.provider.token(who='root', **claims)}\1\1".encode()
            with self.context("broker").wrap_socket(socket.create_connection(first, 20), server_hostname=first[0]) as line:
                answers = line.makefile("rb")
                for request in (struct.pack(">hhihh", 17, 0, 1, -1, 11) + b"OAUTHBEARER", token):
                    line.sendall(framed(request))
                    answer = answers.read(struct.unpack(">i", answers.read(4))[0])
                assert (b"invalid_token" not in answer) == is_taken, (claims, answer)

    def renewal(self):
        with self.new_certificates_without_restarts():
            for kind in ("kcl", "cens"):
                self.cluster.patch(kind, "demo", {"spec": {"certificates": {"validityDays": 500, "renewBeforeDays": 400}}})
        self.write()

    def refused_suites(self):
        processes = self.operator.processes()
        for kind, config in (("kcl", RSA_ONLY), ("cens", {"ssl.quorum.ciphersuites": RSA_ONLY["ssl.cipher.suites"]})):
            self.cluster.patch(kind, "demo", {"spec": {"config": config}})
            assert "keyAlgorithm to RSA" in self.cluster.wait_reason(kind, "demo", "ConfigRefused")["message"]
            self.cluster.patch(kind, "demo", {"spec": {"config": dict.fromkeys(config)}})
            self.cluster.wait_reason(kind, "demo", "Serving")
        assert self.operator.processes() == processes

    def algorithm_of(self, name, entry):
        shown = subprocess.run(["openssl", "x509", "-noout", "-text"], input=self.entry(name, entry), capture_output=True, check=True)
        return "RSA" if b"rsaEncryption" in shown.stdout else "ECDSA"

    def rsa_keys(self):
        """The keys and the cipher suites change in one edit, there and back, while a client writes."""
        def change(algorithm, config):
            before = self.pod_ids()
            self.cluster.patch("kcl", "demo", {"spec": {"certificates": {"keyAlgorithm": algorithm}, "config": config}})
            eventually(lambda: not before & self.pod_ids(), READY_SECONDS, 0.1, what="all brokers are restarted")
            eventually(lambda: {self.algorithm_of(f"demo-main-{n}-tls", "key-store.pem") for n in (0, 1)} == {algorithm}, READY_SECONDS,
                       0.1, what=f"the brokers have {algorithm} keys")
            self.settle()
            assert not any(one["restartCount"] for pod in self.cluster.items("pods") for one in pod["status"]["containerStatuses"])

        def write():
            done = subprocess.run(producer, input="one more\n", text=True, capture_output=True, timeout=60)
            assert done.returncode == 0, done.stderr

        settings = {**self.as_billing(), "ssl.ca.location": self.file_of("demo-cluster-ca-cert", "ca.crt"), "message.timeout.ms": 20000}
        producer = ["kcat", "-P", "-E", "-t", "orders", "-b", ",".join(f"{pod}:9093" for pod in self.pods("broker")),
                    *(f"-X{key}={value}" for key, value in settings.items())]
        kept = self.entry("billing", "user.key"), self.entry("demo-cluster-ca", "ca.key")
        with repeated(write):
            change("RSA", RSA_ONLY)
            self.cluster.apply(resource("KafkaUser", "legacy", clusterRef={"name": "demo"}, authentication={"type": "tls"}))
            self.cluster.wait_reason("kus", "legacy", "Ready")
            assert self.algorithm_of("legacy", "user.crt") == "RSA"
            self.cluster.kubectl("delete", "kus", "legacy")
            self.cluster.patch("kcl", "demo", {"spec": {"certificates": {"keyAlgorithm": "ECDSA"}}})
            self.cluster.wait_reason("kcl", "demo", "ConfigRefused")
            assert self.algorithm_of("demo-main-0-tls", "key-store.pem") == "RSA"
            change("ECDSA", dict.fromkeys(RSA_ONLY))
        assert kept == (self.entry("billing", "user.key"), self.entry("demo-cluster-ca", "ca.key"))
        processes = self.operator.processes()
        for algorithm in ("RSA", "ECDSA"):
            self.cluster.patch("cens", "demo", {"spec": {"certificates": {"keyAlgorithm": algorithm}}})
            eventually(lambda wanted=algorithm: self.algorithm_of("demo-coordinator-3-tls", "key-store.pem") == wanted, READY_SECONDS, 0.1,
                       what=f"the members have {algorithm} keys")
        self.settle()
        assert self.operator.processes() == processes

    def more_members(self):
        """The operator asks for them over TLS."""
        for members in (5, 3):
            self.cluster.patch("cens", "demo", {"spec": {"members": members}})
            self.cluster.wait_reason("cens", "demo", "Serving")
            self.settle()
            assert len(self.pods("coordinator")) == members
        eventually(lambda: not self.cluster.get("secret", "demo-coordinator-5-tls"), READY_SECONDS, 0.1,
                   what="the Secret of a member that has left is gone")

    def certificates_in(self, name):
        return self.entry(name, "ca.crt").count(b"BEGIN CERTIFICATE")

    def restart_one(self, role):
        """Connections that are open prove nothing about new certificates."""
        pod = {"broker": "demo-main-1", "coordinator": "demo-coordinator-1"}[role]
        before = self.cluster.get("pod", pod)["metadata"]["uid"]
        self.cluster.kubectl("delete", "pod", pod, "--wait=false")
        eventually(lambda: (found := self.cluster.get("pod", pod)) and found["metadata"]["uid"] != before and is_ready(found),
                   READY_SECONDS, 0.1, what="its next pod serves")
        self.settle()

    @contextlib.contextmanager
    def held_back(self, pod):
        """The Secrets of a pod stay as they are: a folder is in the way of the first file of each."""
        volumes = self.operator.directory / f"pods/default_{pod}/volumes"
        blocked = [volumes / "tls/clients-ca.crt", volumes / "coordinators/coordinator-ca.crt"]
        for path in blocked:
            path.unlink()
            path.mkdir()
        yield
        for path in blocked:
            path.rmdir()
        self.cluster.kubectl("annotate", "secret", f"{pod}-tls", "demo-client-tls", "looked-at=again")

    def late_kubelet(self):
        """Clients get no time, so only the word of the nodes holds a step back. The CA of the ensemble waits for a broker too."""
        authorities = {"kcl": ("demo-cluster-ca", "cluster-ca.crt"), "cens": ("demo-coordinator-ca", "coordinator-ca.crt")}
        keys = {name: self.entry(name, "ca.key") for name, _ in authorities.values()}
        with self.new_certificates_without_restarts():
            with self.held_back("demo-main-1"):
                for kind, (name, entry) in authorities.items():
                    self.cluster.patch(kind, "demo", {"spec": {"certificates": {"overlapSeconds": 0}}})
                    self.cluster.kubectl("annotate", "secret", name, "millrace.dev/force-replace=true")
                for kind, (name, entry) in authorities.items():
                    eventually(lambda: f"{name} waits for demo-main-1 to load the new {entry}"
                               in (self.cluster.condition(kind, "demo", "ReplacingCaKey") or {}).get("message", ""),
                               READY_SECONDS, 0.1, what=f"{name} waits for that node alone")
                self.write()
                assert keys == {name: self.entry(name, "ca.key") for name in keys}
            self.settle()
        assert all(self.entry(name, "ca.key") != key and self.certificates_in(name + "-cert") == 1 for name, key in keys.items())
        self.write()

    def other_keys(self):
        """A client that reads its Secrets before each connection never fails."""
        names = ["demo-cluster-ca", "demo-clients-ca", "demo-coordinator-ca"]
        keys = {self.entry(name, "ca.key") for name in names}
        former = self.context("broker", "broker")
        for kind in ("kcl", "cens"):
            self.cluster.patch(kind, "demo", {"spec": {"certificates": {"overlapSeconds": OVERLAP_SECONDS}}})
        with self.new_certificates_without_restarts(), repeated(self.write):
            self.cluster.kubectl("annotate", "secret", *names[1:], "millrace.dev/force-replace=true")
            type_page(self.pages, self.binaries, self.cluster)
            eventually(lambda: all(list(self.cluster.get("secret", name)["data"]) == ["ca.key"] for name in names)
                       and not keys & {self.entry(name, "ca.key") for name in names},
                       200, 0.1, what="all keys are replaced")
        assert [self.certificates_in(name + "-cert") for name in names] == [1, 1, 1]
        former.load_verify_locations(cadata=self.entry(*OWN["broker"]).decode())
        eventually(lambda: not answer_to((self.pods("broker")[0], 9090), API_VERSIONS, former), READY_SECONDS, 0.1,
                   what="the former CA is refused")
        for role in OWN:
            self.restart_one(role)
        self.write()

    def as_billing(self):
        """Key and certificate from one look at the Secret."""
        data = self.cluster.get("secret", "billing")["data"]
        return {"security.protocol": "SSL", **{f"ssl.{setting}.pem": base64.b64decode(data[entry]).decode()
                                               for setting, entry in (("certificate", "user.crt"), ("key", "user.key"))}}

    def cert_manager(self):
        """The test is the issuer of a Certificate with isCA: it signs with its root, and writes a new key each time."""
        def new_ca(name, *issuer):
            openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "90", "-subj", f"/CN={name}", *issuer,
                    "-keyout", self.folder / f"{name}.key", "-out", self.folder / f"{name}.crt")
            return {f"tls.{part}": (self.folder / f"{name}.{part}").read_text() for part in ("key", "crt")}

        root = new_ca("root")["tls.crt"]
        self.root = self.folder / "root.crt"
        for _ in range(2):
            issued = new_ca("kafka", "-CA", self.root, "-CAkey", self.folder / "root.key")
            with self.new_certificates_without_restarts():
                self.cluster.apply({**secret("issued", **issued, **{"ca.crt": root}), "type": "kubernetes.io/tls"})
                for kind, ca in (("kcl", "clusterCa"), ("cens", "ca")):
                    self.cluster.patch(kind, "demo", {"spec": {"certificates": {"overlapSeconds": OVERLAP_SECONDS, ca: {"secretName": "issued"}}}})
                eventually(lambda: {self.entry(*own).decode() for own in OWN.values()} == {issued["tls.crt"]}, 200, 0.1,
                           what="only that CA is trusted")
            self.write()
        for role in OWN:
            self.restart_one(role)
        self.write()

    def off_and_on(self):
        """Every record is acknowledged and kept. A client of the ensemble in plain text keeps its port open, and its session."""
        self.cluster.patch("kcl", "demo", {"spec": {"listeners": [TLS, PLAIN], "authorization": None}})
        self.cluster.wait_reason("kcl", "demo", "Serving")
        self.settle()
        bootstrap, sent = ",".join(f"{pod}:9092" for pod in self.pods("broker")), []
        watch = PodWatch(self.operator)
        brokers = {name: self.cluster.get("pod", name)["metadata"]["uid"] for name in ("demo-main-0", "demo-main-1")}

        def produce():
            # Without -E kcat gives up when each broker has refused it once, as two restarts within a second do.
            self.cluster.kcat("-P", "-E", "-t", "orders", "-X", "message.timeout.ms=45000", text_in=f"n{len(sent)}\n", bootstrap=bootstrap)
            sent.append(f"n{len(sent)}")

        with repeated(produce):
            self.cluster.patch("kcl", "demo", {"spec": {"listeners": [PLAIN]}})
            eventually(lambda: self.cluster.get("cens", "demo")["status"]["tls"] == "Off", 400, 0.1, what="TLS is off")
            self.settle()
            assert all(listening_ports(pod) == {9091, 9092, 9404} for pod in self.pods("broker"))
            assert status_of((self.pods("coordinator")[0], 8080), "/v1/quorum") == 200
            session = Session([(pod, 2181) for pod in self.pods("coordinator")], [], random.Random(1))
            with repeated(lambda: session.insist(GET, read("/"))):
                self.cluster.patch("kcl", "demo", {"spec": {"listeners": [PLAIN, TLS]}})
                eventually(lambda: "clients use it" in (self.cluster.condition("cens", "demo", "Unprotected") or {}).get("message", ""),
                           400, 0.1, what="the ensemble says who keeps it open")
                self.settle()
            session.leave()
            assert not session.faults, session.faults
            self.wait_protected()
        assert watch.restarts(brokers)  # which fails if both were ever away at once
        assert sent and set(sent) <= set(self.cluster.kcat("-C", "-e", "-t", "orders", bootstrap=bootstrap).split())
        assert all(is_turned_away((pod, 2181), framed(connect())) for pod in self.pods("coordinator"))
        self.write()

    @contextlib.contextmanager
    def closed_coordinator(self, password):
        """Takes only TLS with a certificate and a login; its own certificate will do. Gives its port."""
        key, certificate, store = (self.folder / f"zoo.{part}" for part in ("key", "crt", "pem"))
        openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=zoo", "-addext", "subjectAltName=IP:127.0.0.1",
                "-keyout", key, "-out", certificate)
        store.write_text(key.read_text() + certificate.read_text())
        port = free_port()
        settings = {"dataDir": self.folder / "zoo", "secureClientPort": port, "secureClientPortAddress": "127.0.0.1",
                    "ssl.keyStore.location": store, "ssl.trustStore.location": certificate, "admin.enableServer": "false",
                    "authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
                    "sessionRequireClientSASLAuth": "true", "4lw.commands.whitelist": "cons"}
        (self.folder / "zoo.cfg").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        jaas = self.folder / "zoo.jaas"
        jaas.write_text(f"Server {{ org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka='{password}'; }};")
        with subprocess.Popen([self.binaries / "millrace-coordinator", self.folder / "zoo.cfg"],
                              env={**os.environ, "SERVER_JVMFLAGS": f"-Djava.security.auth.login.config={jaas}"}) as process:
            try:
                yield port
            finally:
                process.kill()

    def foreign_coordinators(self):
        """It needs no other step."""
        password = 'a "quoted" one'
        eventually(lambda: self.cluster.kubectl("get", "kafkausers", check=False).returncode == 0, READY_SECONDS, 0.1,
                   what="the kinds are served")
        with self.closed_coordinator(password) as port:
            access = {"connect": f"127.0.0.1:{port}", "authentication": {"type": "digest-md5", "secretName": "zoo"},
                      "tls": {"trustedCertificate": {"secretName": "zoo"}, "certificate": {"secretName": "zoo"}}}
            self.cluster.apply(resource("KafkaCluster", "guest", coordinator=access, config={"zookeeper.set.acl": "True"}),
                               resource("BrokerPool", "few", clusterRef={"name": "guest"}, replicas=1),
                               resource("KafkaTopic", "visits", clusterRef={"name": "guest"}))
            assert "there is no Secret zoo" in self.cluster.wait_reason("kcl", "guest", "CoordinatorAccess")["message"]
            key, certificate = ((self.folder / f"zoo.{part}").read_text() for part in ("key", "crt"))
            self.cluster.apply(secret("guest-coordinator-access", of="somebody else"),
                               secret("zoo", username="kafka", password=password,
                                      **{"ca.crt": certificate, "tls.crt": certificate, "tls.key": key}))
            eventually(lambda: "needs the name" in self.cluster.condition("kcl", "guest")["message"], READY_SECONDS, 0.1,
                       what="the name of the copy is taken")
            assert not self.cluster.get("pod", "guest-few-0")
            self.cluster.kubectl("delete", "secret", "guest-coordinator-access")
            eventually(lambda: self.cluster.ready("ktp", "visits"), READY_SECONDS, 0.1, what="the topic is made")
            context = ssl.create_default_context(cadata=certificate)
            context.load_cert_chain(self.folder / "zoo.pem")
            eventually(lambda: sorted(re.findall(rb"sid=.*lop=(\w+)", answer_to(("127.0.0.1", port), b"cons", context))) == [b"PING"] * 2,
                       READY_SECONDS, 0.1, what="the operator has its watches beside the broker's session")
            self.cluster.kubectl("delete", "kcl", "guest")
            eventually(lambda: "guest-few-0" not in self.operator.processes(), READY_SECONDS, 0.1, what="the broker has ended")


if __name__ == "__main__":
    BIN = pathlib.Path(sys.argv[1]).resolve()
    run_steps(BIN / "millrace-operator", [], lambda *both: Scenario(BIN, pathlib.Path(sys.argv[2]), *both).steps(sys.argv[3:]))
