#!/usr/bin/env python3
"""A cluster with the defaults of Bitnami's chart 22, teams that may write statuses, and a console, on the embedded API server.

Usage: operator_shared.py BIN [STEP...]
"""
import pathlib
import re
import subprocess
import sys
import urllib.request

from harness.operator_apart import Api
from harness.operator_cluster import run_steps
from harness.scenarios.team_scenario import DEMO, PASSWORD, remove, wait, wait_reason

MERGE = "application/merge-patch+json"
OWN = {"name": "demo"}


def rule(name, kind="allow"):
    return {"acls": [{"resource": {"type": "topic", "name": name}, "operations": ["Read"], "type": kind}]}


def write_status(api, plural, name, **status):
    assert api.call("PATCH", api.path(plural, name) + "/status", {"status": status}, MERGE)


class Shared:
    def __init__(self, operator, cluster):
        self.operator = operator
        self.cluster = cluster
        address = (operator.directory / "api-server.url").read_text().strip().removeprefix("http://")
        self.home, self.shop, self.bank = (Api(address, space, BIN) for space in ("default", "shop", "bank"))

    def steps(self):
        chosen = (self.foreign_username, self.foreign_name, self.lockout, self.kept_topic, self.console_owner, self.console_trust)
        return [("create", self.create), *((step.__name__, step) for step in chosen if step.__name__ in STEPS or not STEPS)]

    def create(self):
        for space in ("shop", "bank"):
            self.home.call("POST", "/api/v1/namespaces", {"metadata": {"name": space}})
        self.home.create("CoordinatorEnsemble", "demo", members=1)
        self.home.create("KafkaCluster", "demo", ensembleRef=OWN, authorization={"type": "simple"}, console={"enabled": True},
                         config={"allow.everyone.if.no.acl.found": True, "delete.topic.enable": False},
                         allowedNamespaces=[{"name": "*", "prefixes": ["{namespace}."], "readablePrefixes": ["bank."]}])
        self.home.create("BrokerPool", "main", clusterRef=OWN, replicas=1)
        wait_reason(self.home, "kafkaclusters", "demo", "Serving")

    def foreign_username(self):
        self.home.create("KafkaUser", "legacy", clusterRef=OWN, authentication=PASSWORD)
        self.shop.create("KafkaUser", "shop.till", clusterRef=DEMO, authentication=PASSWORD)
        wait_reason(self.home, "kafkausers", "legacy", "Ready")
        wait_reason(self.shop, "kafkausers", "shop.till", "Ready")
        before = self.home.settings("demo", "users")
        assert "'legacy' are SCRAM" in before, before
        write_status(self.shop, "kafkausers", "shop.till", username="legacy")
        wait(lambda: self.shop.status("kafkausers", "shop.till")["username"] == "shop.till", "the status is corrected")
        assert self.home.settings("demo", "users") == before, "another user was changed"

    def foreign_name(self):
        for kind, status, reason in (("KafkaTopic", {"partitions": 1}, "InSync"), ("KafkaUser", {"username": "bank.app"}, "Ready")):
            plural = kind.lower() + "s"
            self.shop.create(kind, "bank.app", clusterRef=DEMO)
            wait_reason(self.shop, plural, "bank.app", "NotAllowed")
            write_status(self.shop, plural, "bank.app", **status)
            self.bank.create(kind, "bank.app", clusterRef=DEMO)
            wait_reason(self.bank, plural, "bank.app", reason)

    def lockout(self):
        self.bank.create("KafkaTopic", "bank.ledger", clusterRef=DEMO)
        wait_reason(self.bank, "kafkatopics", "bank.ledger", "InSync")
        for name, authorization in (("shop.denier", rule("*", "deny")), ("shop.reader", rule("bank.ledger"))):
            self.shop.create("KafkaUser", name, clusterRef=DEMO, authorization=authorization)
            assert "lock out" in wait_reason(self.shop, "kafkausers", name, "NotAllowed")
        assert "bank.ledger" in self.home.topics("demo")
        self.bank.create("KafkaUser", "bank.teller", clusterRef=DEMO, authorization=rule("bank.ledger"))
        wait_reason(self.shop, "kafkausers", "shop.reader", "Ready")

    def kept_topic(self):
        self.home.create("KafkaTopic", "kept", clusterRef=OWN)
        wait_reason(self.home, "kafkatopics", "kept", "InSync")
        self.home.delete("kafkatopics", "kept")
        assert "deletionPolicy: Retain" in wait_reason(self.home, "kafkatopics", "kept", "TopicDeletionDisabled")
        self.home.patch("kafkatopics", "kept", deletionPolicy="Retain")
        remove(self.home, "kafkatopics", "kept")
        assert "kept" in self.home.topics("demo")

    def console_owner(self):
        self.cluster.wait_reason("kcl", "demo", "ConsoleServing", "Console")
        self.home.call("PATCH", self.home.path("pods", "demo-console"), {"metadata": {"ownerReferences": None}}, MERGE)
        wait(lambda: self.home.get("pods", "demo-console")["metadata"].get("ownerReferences"), "the console's pod is adopted")

    def console_trust(self):
        """The Secret has no ca.crt, as with a public CA."""
        key, certificate = (self.operator.directory.with_name(name) for name in ("own.key", "own.crt"))
        names = f"subjectAltName=DNS:*.demo-brokers.default.svc,IP:{self.home.get('pods', 'demo-main-0')['status']['podIP']}"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=own", "-addext", names, "-keyout", key,
                        "-out", certificate], check=True, capture_output=True)
        self.home.create("KafkaTopic", "shown", clusterRef=OWN)
        wait_reason(self.home, "kafkatopics", "shown", "InSync")
        self.home.call("POST", self.home.path("secrets"),
                       {"metadata": {"name": "own"}, "stringData": {"tls.key": key.read_text(), "tls.crt": certificate.read_text()}})
        listener = {"name": "own", "port": 9097, "tls": True, "certificate": {"secretName": "own"}}
        self.home.patch("kafkaclusters", "demo", listeners=[listener])
        wait(lambda: "SSL" in self.home.get("configmaps", "demo-console")["data"]["client.properties"], "the console uses TLS")
        self.cluster.wait_reason("kcl", "demo", "ConsoleServing", "Console")
        wait(lambda: '"shown"' in self.console_topics(), "the console lists the topic")
        assert "PRIVATE KEY" not in str(self.home.get("configmaps", "demo-console"))

    def console_topics(self):
        printed = re.findall(r"(http://\S+/)#token=(\w+)", self.cluster.kubectl("logs", "demo-console", check=False).stdout)
        try:
            url, token = printed[-1]
            request = urllib.request.Request(url + "api/topics", headers={"Authorization": f"Bearer {token}"})
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=10) as answer:
                return answer.read().decode()
        except (IndexError, OSError):
            return ""


if __name__ == "__main__":
    BIN, STEPS = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2:]
    run_steps(BIN / "millrace-operator", [], lambda *both: Shared(*both).steps())
