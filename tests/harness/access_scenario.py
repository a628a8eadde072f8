"""A cluster of the embedded API server that goes from an open listener to TLS, logins and ACLs."""
import base64
import json
import os
import re
import socket
import ssl
import subprocess
import time

from harness.cluster_life import READY_SECONDS
from harness.operator_cluster import type_page
from harness.scenarios.team_scenario import Teams
from harness.servers.prometheus import get
from harness.waiting import eventually

BROKERS = [f"demo-main-{number}" for number in range(3)]


def resource(kind, name, **spec):
    return {"kind": kind, "metadata": {"name": name}, "spec": spec}


def secret(name, **entries):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": entries}


class Scenario:
    def __init__(self, binaries, pages, operator, cluster):
        self.binaries, self.pages, self.operator, self.cluster = binaries, pages, operator, cluster
        self.folder = operator.directory.parent

    def steps(self, names):
        steps = (self.create, self.plugin, self.listeners, self.load_balancer, self.users, self.teams, self.refusals, self.renewal,
                 self.changed_user, self.own_certificate)
        return [(step.__name__, step) for step in steps if not names or step.__name__ in names]

    def millrace(self, *words):
        return subprocess.run([self.binaries / "kubectl-millrace", *words], text=True, capture_output=True, timeout=90,
                              env={**os.environ, "KUBECONFIG": str(self.cluster.kubeconfig)})

    def settle(self):
        eventually(lambda: self.millrace("why", "demo").returncode == 0, READY_SECONDS, 0.1, what="nothing waits")

    def pod_address(self, pod):
        return self.cluster.get("pod", pod)["status"]["podIP"]

    def pod_ids(self):
        return {pod["metadata"]["uid"] for pod in self.cluster.items("pods") if pod["metadata"]["name"] in BROKERS}

    def advertised(self, port):
        told = json.loads(self.cluster.kcat("-L", "-J", bootstrap=f"{self.pod_address(BROKERS[0])}:{port}"))
        return sorted(broker["name"] for broker in told["brokers"])

    def entry(self, name, key):
        found = self.cluster.get("secret", name) or {}
        return base64.b64decode(found.get("data", {}).get(key, ""))

    def file_of(self, name, key):
        path = self.folder / f"{name}-{key}"
        path.write_bytes(self.entry(name, key))
        return str(path)

    def kcat(self, port, settings, *words, text_in=None):
        settings = {"ssl.ca.location": self.file_of("demo-cluster-ca-cert", "ca.crt"), "message.timeout.ms": 20000, **settings}
        options = [part for key, value in settings.items() for part in ("-X", f"{key}={value}")]
        return subprocess.run(["kcat", "-b", f"{self.pod_address(BROKERS[0])}:{port}", *options, *words], input=text_in, text=True,
                              capture_output=True, timeout=60)

    def write_as(self, user, password, topic="orders"):
        login = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": password}
        return self.kcat(9095, login, "-P", "-t", topic, text_in="more\n")

    def as_billing(self):
        return {"security.protocol": "SSL", "ssl.certificate.location": self.file_of("billing", "user.crt"),
                "ssl.key.location": self.file_of("billing", "user.key")}

    def shown_certificate(self, port):
        return ssl.get_server_certificate((self.pod_address(BROKERS[0]), port), timeout=10)

    def create(self):
        self.cluster.apply(resource("CoordinatorEnsemble", "demo", members=1), resource("KafkaCluster", "demo", ensembleRef={"name": "demo"}),
                           resource("BrokerPool", "main", clusterRef={"name": "demo"}, replicas=3),
                           resource("KafkaTopic", "orders", clusterRef={"name": "demo"}, partitions=3, replicas=2))
        self.cluster.wait_ready()
        self.cluster.kcat("-P", "-t", "orders", text_in="from the start\n")

    def plugin(self):
        before = self.pod_ids()
        shown = type_page(self.pages / "plugin.md", self.binaries, self.cluster)
        assert ", controller" in shown and "KafkaTopics: 1 of 1 ready" in shown and "Everything is ready" in shown, shown
        assert not before & self.pod_ids(), "roll has left a broker as it was"
        self.cluster.apply(resource("KafkaTopic", "lost", clusterRef={"name": "nowhere"}))
        self.cluster.wait_reason("ktp", "lost", "ClusterMissing")
        for words, code, says in ((["why", "ktp/lost"], 1, "nowhere"), (["why", "nobody"], 1, "there is no resource nobody"),
                                  (["roll", "demo"], 1, "say which is meant"), (["drain", "demo-coordinator-1"], 1, "is a coordinator"),
                                  (["rebalance", "demo", "--approve", "7"], 1, "has revision"), (["why", "--undo"], 2, "belongs to drain"),
                                  (["status", "-n", "it's"], 1, "")):
            done = self.millrace(*words)
            assert done.returncode == code and says in done.stdout + done.stderr, done
        self.cluster.kubectl("delete", "ktp/lost", "rbl/demo-manual")

    def listeners(self):
        shown = type_page(self.pages / "listeners.md", self.binaries, self.cluster)
        assert "127.0.0.1:32100" in shown and "listener outside is open outside Kubernetes" in shown, shown
        assert self.advertised(9094) == [f"127.0.0.1:{port}" for port in (32101, 32102, 32103)]
        assert self.advertised(9091) == sorted(f"{self.pod_address(pod)}:9091" for pod in BROKERS)
        assert "from the start" in self.cluster.kcat("-C", "-e", "-t", "orders")

    def load_balancer(self):
        """Nobody is restarted before the addresses are there. The test gives them, as a cloud would."""
        before = self.pod_ids()
        self.cluster.patch("kcl", "demo", {"spec": {"listeners": [{"name": "plaintext"}, {"name": "lb", "port": 9096, "type": "loadbalancer"}]}})
        self.cluster.wait_reason("kcl", "demo", "WaitingForListener")
        assert "has no address yet" in self.millrace("why", "ktp/orders").stdout and self.pod_ids() == before
        for service, pod in [(f"{pod}-lb", pod) for pod in BROKERS] + [("demo-lb-bootstrap", BROKERS[0])]:
            status = {"status": {"loadBalancer": {"ingress": [{"ip": self.pod_address(pod)}]}}}
            self.cluster.kubectl("patch", "service", service, "--subresource=status", "--type=merge", "-p", json.dumps(status))
        eventually(lambda: not before & self.pod_ids(), READY_SECONDS, 0.1, what="all brokers are restarted")
        self.settle()
        bootstrap = self.cluster.get("kcl", "demo")["status"]["listeners"][1]["bootstrap"]
        assert bootstrap.endswith(":9096") and "from the start" in self.cluster.kcat("-C", "-e", "-t", "orders", bootstrap=bootstrap)
        assert not [one for one in self.cluster.items("services") if "outside" in one["metadata"]["name"]]

    def users(self):
        assert "\nfirst order" in type_page(self.pages / "users.md", self.binaries, self.cluster)
        assert "from the start" in self.kcat(9093, self.as_billing(), "-C", "-e", "-t", "orders").stdout
        assert self.cluster.condition("kcl", "demo", "Unprotected") is None
        for name, store, password in (("billing", "user.p12", "user.password"), ("demo-cluster-ca-cert", "ca.p12", "ca.password")):
            subprocess.run(["openssl", "pkcs12", "-noout", "-in", self.file_of(name, store), "-passin", f"file:{self.file_of(name, password)}"],
                           check=True)
        self.cluster.apply(resource("KafkaTopic", "wages", clusterRef={"name": "demo"}))
        eventually(lambda: self.cluster.ready("ktp", "wages"), READY_SECONDS, 0.1, what="the operator makes topics over TLS")

    def teams(self):
        assert "\nfrom the shop" in type_page(self.pages / "teams.md", self.binaries, self.cluster)
        Teams(self).run()

    def refusals(self):
        for port in (9091, 9092):
            with socket.socket() as probe:
                assert probe.connect_ex((self.pod_address(BROKERS[0]), port)) != 0, f"{port} is still open"
        assert "Topic authorization failed" in self.write_as("shop", self.entry("shop", "password").decode(), "wages").stderr
        # The salt does not tell whether a user exists: the broker's made-up ones are 32 hexadecimal digits too.
        salt = re.search(r"salt=([^,]*)", self.znode("/config/users/shop"))[1]
        assert re.fullmatch(rb"[0-9a-f]{32}", base64.b64decode(salt)), salt
        # A user's certificate is no broker's.
        assert self.kcat(9090, self.as_billing(), "-L", "-m", "1").returncode != 0
        self.cluster.apply(secret("taken", mine="yes"),
                           resource("KafkaUser", "taken", clusterRef={"name": "demo"}, authentication={"type": "scram-sha-512"}))
        self.cluster.wait_reason("kus", "taken", "NameTaken")
        self.cluster.kubectl("delete", "kus", "taken")
        assert self.entry("taken", "mine") == b"yes"

    def renewal(self):
        before, shown, user = self.operator.processes(), self.shown_certificate(9095), self.entry("billing", "user.crt")
        self.cluster.patch("kcl", "demo", {"spec": {"certificates": {"validityDays": 500, "renewBeforeDays": 400}}})
        eventually(lambda: self.entry("billing", "user.crt") != user, READY_SECONDS, 0.1, what="the user has another certificate")
        eventually(lambda: self.shown_certificate(9095) != shown, READY_SECONDS, 0.1, what="the broker shows another certificate")
        assert "first order" in self.kcat(9093, self.as_billing(), "-C", "-e", "-t", "orders").stdout
        self.settle()
        assert self.operator.processes() == before
        eventually(lambda: self.days_left("demo", "key-store.pem") == self.days_left("billing", "user.crt") == 500, READY_SECONDS, 0.1,
                   what="the operator's metrics show the renewed certificates")
        assert self.days_left("demo", "cluster-ca.crt") > 30 and self.days_left("demo", "clients-ca.crt") > 30

    def days_left(self, name, certificate):
        """According to the operator's metrics, for a cluster or a user."""
        port = re.search(r'"admin","message":"listening on [^"]*:(\d+)', self.operator.directory.with_suffix(".log").read_text()).group(1)
        labels = f'kind="Kafka\\w+",resource_namespace="default",resource_name="{name}",certificate="{certificate}"'
        return round((float(re.search(labels + r"} (\S+)", get(port, "/metrics")).group(1)) - time.time()) / 86400)

    def changed_user(self):
        password = 'with "quotes", and \\'
        source = {"valueFrom": {"secretKeyRef": {"name": "mine", "key": "word"}}}
        acls = [{"resource": {"type": "topic", "name": "wag", "patternType": "prefix"}, "operations": ["Write"]}]
        self.cluster.apply(secret("mine", word=password))
        self.cluster.patch("kus", "shop", {"spec": {"authentication": {"password": source}, "authorization": {"acls": acls}}})
        self.cluster.wait_reason("kus", "shop", "Ready")
        eventually(lambda: self.write_as("shop", password, "wages").returncode == 0, READY_SECONDS, 0.1,
                   what="the new password and ACL hold")
        eventually(lambda: "authorization failed" in self.write_as("shop", password).stderr, READY_SECONDS, 0.1,
                   what="the former ACL is gone")
        assert '"producer_byte_rate":"1048576"' in self.znode("/config/users/shop")
        self.cluster.kubectl("delete", "kus", "shop")
        assert "SCRAM" not in self.znode("/config/users/shop") and "byte_rate" not in self.znode("/config/users/shop")
        assert "User:shop" not in self.znode("/kafka-acl-extended/prefixed/Topic/wag")
        eventually(lambda: self.cluster.get("secret", "shop") is None, READY_SECONDS, 0.1, what="the Secret is gone")
        log = self.operator.directory.with_suffix(".log").read_text() + json.dumps(self.cluster.items("events"))
        assert "quotes" not in log and "PRIVATE KEY" not in log

    def znode(self, path):
        server = self.cluster.get("cens", "demo")["status"]["clientEndpoint"]
        settings = self.folder / "zookeeper.properties"
        settings.write_text(f"zookeeper.client.secure=true\nzookeeper.ssl.keyStore.location={self.file_of('demo-client-tls', 'key-store.pem')}\n"
                            f"zookeeper.ssl.trustStore.location={self.file_of('demo-client-tls', 'coordinator-ca.crt')}\n")
        return subprocess.run([self.binaries / "zkCli.sh", "-server", server, "-client-configuration", settings, "get", "/default-demo" + path],
                              text=True, capture_output=True, timeout=30).stdout

    def own_certificate(self):
        """The operator also finds its way back to the brokers after a restart of its own."""
        self.operator.kill()
        self.operator.start()
        listeners = [{"name": "own", "port": 9097, "tls": True, "certificate": {"secretName": "own"}}]
        self.cluster.patch("kcl", "demo", {"spec": {"listeners": listeners}})
        assert "there is no Secret own" in self.cluster.wait_reason("kcl", "demo", "WaitingForListener")["message"]
        key, certificate = self.folder / "own.key", self.folder / "own.crt"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=own", "-keyout", key, "-out", certificate],
                       check=True, capture_output=True)
        before = self.pod_ids()
        self.cluster.apply(secret("own", **{"tls.key": key.read_text(), "tls.crt": certificate.read_text()}))
        eventually(lambda: not before & self.pod_ids(), READY_SECONDS, 0.1, what="all brokers are restarted")
        self.settle()
        assert self.shown_certificate(9097) == certificate.read_text()
        eventually(lambda: self.cluster.ready("kus", "billing"), READY_SECONDS, 0.1, what="the user is ready")
