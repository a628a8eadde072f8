#!/usr/bin/env python3
"""The field console of a KafkaCluster runs a console with the rights of a KafkaUser, and removes it again.

Usage: console_field.py BIN_DIRECTORY
"""
import base64
import json
import pathlib
import re
import sys
import urllib.request

from harness.cluster_life import READY_SECONDS
from harness.kafka_servers import Checks
from harness.operator_cluster import run_steps
from harness.waiting import eventually

LISTENERS = [{"name": "scram", "port": 9093, "tls": True, "authentication": {"type": "scram-sha-512"}},
             {"name": "mutual", "port": 9094, "tls": True, "authentication": {"type": "tls"}}]
REFERENCE = {"clusterRef": {"name": "demo"}}
VISIBLE = {"type": "simple", "acls": [{"resource": {"type": "topic", "name": "visible"}, "operations": ["Describe"]}]}
LOGIN = "ann:correct-horse"


def resource(kind, name, **spec):
    return {"kind": kind, "metadata": {"name": name}, "spec": spec}


def main(binaries):
    checks = Checks("console_field")

    def steps(_, cluster):
        def get(route, authorization=""):
            """Asks the console at the address in its log."""
            url, token = re.findall(r"(http://\S+/)(?:#token=(\w+))?", cluster.kubectl("logs", "demo-console").stdout)[-1]
            request = urllib.request.Request(f"{url}api/{route}", headers={"Authorization": authorization or f"Bearer {token}"})
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
                return json.load(answer)

        def shows(what, read, wanted):
            eventually(lambda: read() == wanted, READY_SECONDS, 0.2, what=what, ignore=(AssertionError, OSError, LookupError))
            checks.check(what, True)

        def topics(authorization=""):
            return [topic["name"] for topic in get("topics", authorization)["topics"]["items"]]

        def with_password():
            cluster.apply(resource("CoordinatorEnsemble", "demo", members=1),
                          resource("KafkaCluster", "demo", ensembleRef={"name": "demo"}, listeners=LISTENERS,
                                   authorization={"type": "simple"}, console={"enabled": True}),
                          resource("BrokerPool", "brokers", replicas=1, **REFERENCE),
                          *(resource("KafkaTopic", name, partitions=1, replicas=1, **REFERENCE) for name in ("visible", "other")),
                          *(resource("KafkaUser", name, authentication={"type": kind}, authorization=VISIBLE, **REFERENCE)
                            for name, kind in [("password", "scram-sha-512"), ("certificate", "tls")]))
            cluster.wait_reason("kcl", "demo", "ConsoleInvalid", "Console")
            cluster.patch("kcl", "demo", {"spec": {"console": {"user": "password"}}})
            eventually(lambda: cluster.ready("ktp", "other"), READY_SECONDS, 0.2, what="the topics exist")
            shows("the console has the rights of its user", topics, ["visible"])
            checks.check("it says which right is missing", "Describe on the cluster" in get("overview")["warnings"][0])
            checks.equal("it lacks the brokers' identity", get("ensemble")["error"]["kind"], "not_configured")
            cluster.wait_reason("kcl", "demo", "ConsoleServing", "Console")

        def with_certificate_and_service():
            cluster.kubectl("create", "secret", "generic", "logins", f"--from-literal=logins={LOGIN}")
            console = {"listener": "mutual", "user": "certificate", "useBrokerIdentity": True,
                       "service": {"loginSecretName": "logins", "plaintext": True}}
            cluster.patch("kcl", "demo", {"spec": {"console": console}})
            login = "Basic " + base64.b64encode(LOGIN.encode()).decode()
            shows("a login replaces the token", lambda: topics(login), ["visible"])
            shows("the znodes are read over TLS", lambda: get("znodes?path=/brokers/ids", login)["children"]["total"], 1)
            checks.equal("the ensemble is healthy", get("overview", login)["problems"], [])
            checks.equal("there is a Service", cluster.get("service", "demo-console")["spec"]["ports"][0]["port"], 8080)

        def removal():
            cluster.patch("kcl", "demo", {"spec": {"console": None}})
            shows("its objects are deleted", lambda: "demo-console" in cluster.kubectl("get", "pods,services,configmaps").stdout, False)
            checks.equal("no node was restarted", [node["status"].get("restarts", 0) for node in cluster.items("cnode")
                                                   if node["spec"]["role"] == "broker"], [0])

        return [("a password", with_password), ("a certificate and a Service", with_certificate_and_service), ("removal", removal)]

    run_steps(pathlib.Path(binaries, "millrace-operator"), [], steps)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
