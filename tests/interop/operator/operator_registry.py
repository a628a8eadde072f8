#!/usr/bin/env python3
"""The schema registry of a KafkaCluster and its KafkaSchemas, on the embedded API server.

Usage: operator_registry.py BIN API_SERVER secure|schemas|logins
"""
import json
import pathlib
import sys
import urllib.error
import urllib.request

from harness.cluster_life import READY_SECONDS
from harness.free_port import free_port
from harness.manifests.argocd import health_of
from harness.monitored_cluster import OF_REGISTRY, Monitored, series_of
from harness.operator_apart import Installation, output_of
from harness.operator_cluster import run_steps
from harness.sasl_cluster import Provider
from harness.scenarios.registry_scenario import REPLICAS, VIEWER, RegistryScenario
from harness.scenarios.team_scenario import DEMO, remove, wait, wait_reason
from harness.servers.prometheus import Prometheus

SCHEMAS = "kafkaschemas"
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


def order(*fields):
    return json.dumps({"type": "record", "name": "Order", "fields": fields})


class Schemas:
    def __init__(self, installation):
        self.installation = installation
        self.home, self.shop = installation.api(), installation.api("shop")

    def run(self):
        for step in (self.without_definition, self.add_registry, self.evolve, self.teams, self.references, self.remove_registry):
            step()
            print("ok:", step.__name__, flush=True)

    def status_of(self, path):
        url = self.home.status("kafkaclusters", "demo")["registry"]["url"].split(",")[0]
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url + path, timeout=30) as answer:
                return answer.status
        except urllib.error.HTTPError as error:
            return error.code

    def without_definition(self):
        definition = self.home.call("GET", f"{DEFINITIONS}/kafkaschemas.millrace.dev")
        self.home.call("DELETE", f"{DEFINITIONS}/kafkaschemas.millrace.dev")
        self.installation.operator()
        self.home.create_cluster("demo")
        self.home.wait_settled()
        self.home.call("POST", DEFINITIONS, {**definition, "metadata": {"name": "kafkaschemas.millrace.dev"}})

    def add_registry(self):
        self.home.create("KafkaSchema", "orders", clusterRef=DEMO, subject="shop.orders-value", text=order())
        wait_reason(self.home, SCHEMAS, "orders", "RegistryMissing")
        broker = self.home.get("pods", "demo-demo-0")["metadata"]["uid"]
        self.home.create("ClusterLink", "primary", clusterRef={"name": "demo"}, topics="_schemas",
                         source={"bootstrapServers": self.home.bootstrap("demo")})
        self.home.patch("kafkaclusters", "demo", registry={}, allowedNamespaces=[{"name": "shop", "prefixes": ["shop."]}])
        wait_reason(self.home, SCHEMAS, "orders", "WaitingForLink")
        assert "_schemas" not in self.home.topics("demo")
        remove(self.home, "clusterlinks", "primary")
        wait_reason(self.home, SCHEMAS, "orders", "Registered")
        assert self.home.get("pods", "demo-demo-0")["metadata"]["uid"] == broker

    def change(self, reason, health, **spec):
        self.home.patch(SCHEMAS, "orders", **spec)
        message = wait_reason(self.home, SCHEMAS, "orders", reason)
        found = self.home.get(SCHEMAS, "orders")
        assert health_of(found)[0] == health, found
        return message, (found["status"]["version"], found["status"]["latestVersion"])

    def evolve(self):
        message, versions = self.change("Incompatible", "Degraded", text=order({"name": "tip", "type": "int"}))
        assert "tip" in message and versions == (1, 1), message
        assert self.change("Registered", "Healthy", compatibility="NONE")[1] == (2, 2)
        self.change("SchemaRefused", "Degraded", text="{")
        assert self.change("NotLatest", "Degraded", text=order(), compatibility=None)[1] == (1, 2)
        assert self.status_of("/config/shop.orders-value") == 404

    def teams(self):
        self.shop.create("KafkaSchema", "bank.accounts-value", clusterRef=DEMO, text=order())
        wait_reason(self.shop, SCHEMAS, "bank.accounts-value", "NotAllowed")
        self.shop.create("KafkaSchema", "shop.orders-value", clusterRef=DEMO, text=order({"name": "tip", "type": "int"}))
        assert "default/orders" in wait_reason(self.shop, SCHEMAS, "shop.orders-value", "SubjectOwned")
        remove(self.home, SCHEMAS, "orders")
        assert "version 2" in wait_reason(self.shop, SCHEMAS, "shop.orders-value", "Registered")

    def references(self):
        common = {"clusterRef": DEMO, "type": "protobuf", "deletionPolicy": "Delete"}
        self.home.create("KafkaSchema", "bill", **common, references=[{"name": "acme/money.proto", "subject": "acme/money.proto"}],
                         text='syntax = "proto3"; import "acme/money.proto"; message Bill { Money sum = 1; }')
        wait_reason(self.home, SCHEMAS, "bill", "ReferenceMissing")
        self.home.create("KafkaSchema", "money", **common, subject="acme/money.proto",
                         text='syntax = "proto3"; message Money { int64 cents = 1; }')
        wait_reason(self.home, SCHEMAS, "bill", "Registered")
        schema_id = self.home.status(SCHEMAS, "bill")["id"]
        self.home.delete(SCHEMAS, "money")
        wait_reason(self.home, SCHEMAS, "money", "StillReferenced")
        remove(self.home, SCHEMAS, "bill")
        wait(lambda: not self.home.get(SCHEMAS, "money"), "the reference is deleted after its referrer")
        assert (self.status_of("/subjects/bill/versions"), self.status_of(f"/schemas/ids/{schema_id}")) == (404, 200)

    def remove_registry(self):
        self.home.patch("kafkaclusters", "demo", registry=None)
        kinds = ("pods", "services", "configmaps", "poddisruptionbudgets", "networkpolicies")
        wait(lambda: not any("registry" in one["metadata"]["name"] for kind in kinds for one in self.home.items(kind)), "all is gone")
        assert "_schemas" in self.home.topics("demo")


def resource(kind, name, **spec):
    return {"kind": kind, "metadata": {"name": name}, "spec": spec}


class Logins(RegistryScenario):
    """An open cluster gets listeners with certificates and tokens."""

    def __init__(self, operator, cluster, port):
        super().__init__(cluster, "default", None, None, READY_SECONDS)
        self.folder = operator.directory.parent
        self.monitored = Monitored(operator, cluster, port)
        self.provider = Provider(self.folder)
        tokens = {"type": "oauth", "validIssuerUri": "idp", "jwksEndpointUri": self.provider.url + "/keys", "audiences": ["kafka"]}
        self.listeners = [{"name": "plain", "port": 9092}, {"name": "keys", "port": 9093, "tls": True, "authentication": {"type": "tls"}},
                          {"name": "tokens", "port": 9094, "tls": True, "authentication": tokens}]

    def steps(self):
        return [(step.__name__, step) for step in (self.open, self.own_topic, self.certificates, self.scrape, self.tokens, self.route)]

    @staticmethod
    def demo(**spec):
        return resource("KafkaCluster", "demo", **{"ensembleRef": {"name": "zoo"}, "registry": {"replicas": 1}, **spec})

    def change(self, **spec):
        self.space.patch("kcl", "demo", {"spec": spec})
        self.wait_reason("kcl", "demo", "RegistryServing", "Registry")
        self.wait("the cluster rests", lambda: not self.space.condition("kcl", "demo", "Reconciling"))

    def register(self, name):
        self.space.apply(resource("KafkaSchema", name, clusterRef=DEMO, text=order({"name": name, "type": "int"})))
        self.wait_reason(SCHEMAS, name, "Registered")

    def open(self):
        self.space.apply(resource("CoordinatorEnsemble", "zoo", members=1), self.demo(),
                         resource("BrokerPool", "main", clusterRef={"name": "demo"}, replicas=1))
        self.register("first")
        plain, *others = self.listeners
        for added in (*others, {"name": "b", "port": 9095, "tls": True}, {"name": "b", "port": 9095, "authentication": {"type": "plain"}}):
            self.space.refused(self.demo(listeners=[plain, added]), "would lock the present clients out")
        self.space.refused(self.demo(authorization={"type": "simple"}), "would lock the present clients out")

    def own_topic(self):
        self.space.apply(resource("KafkaTopic", "schemas", clusterRef=DEMO, topicName="_schemas", partitions=3))
        self.wait_reason("ktp", "schemas", "ChangeRefused")
        self.space.kubectl("delete", "ktp", "schemas")
        assert self.space.topics()["_schemas"] == 1

    def certificates(self):
        self.change(listeners=self.listeners[1:], authorization={"type": "simple"})
        self.add_key_user()
        assert [self.ask(REPLICAS[0], "/subjects", None, key=key)[0] for key in (None, "till")] == [401, 200]
        self.register("second")
        self.create_console_secrets()
        self.change(console={"enabled": True, "user": "till", "service": {"loginSecretName": "viewers", "tlsSecretName": "web"}})
        assert self.ask(REPLICAS[0], "/subjects/orders-value/versions", None, {"schema": order()}, key="till")[0] == 200
        self.wait("the console logs in with its key", lambda: "orders-value" in self.ask("demo-console", "/api/subjects", VIEWER)[1])

    def scrape(self):
        """Only a failed request makes a series with the status 5xx."""
        rules = [rule for rule in self.monitored.rules if OF_REGISTRY.search(rule["expr"])]
        series = [one.replace("5..", "200") for rule in rules for one in series_of(rule)]
        prometheus = Prometheus(self.folder / "prometheus", self.monitored.jobs())
        try:
            self.wait("the series of the alerts exist", lambda: series and all(map(prometheus.values, series)))
            assert not any(prometheus.values(rule["expr"]) for rule in rules)
        finally:
            prometheus.stop()

    def tokens(self):
        self.change(registry={"listener": "tokens"})
        assert [self.ask(REPLICAS[0], "/subjects", "Bearer " + self.provider.token(iss=name))[0] for name in ("other", "idp")] == [401, 200]
        self.register("third")

    def route(self):
        self.change(registry={"route": {"type": "ingress", "host": "schemas.example.org"}})
        rule, = self.space.get("ingress", "demo-registry")["spec"]["rules"]
        assert rule["http"]["paths"][0]["backend"]["service"] == {"name": "demo-registry", "port": {"number": 8081}}, rule
        self.wait("the certificate names the host",
                  lambda: self.shake_hands(rule["host"], self.secret("demo-cluster-ca-cert", "ca.crt")) is None)
        self.space.patch("kcl", "demo", {"spec": {"registry": None}})
        self.wait("the route is gone", lambda: not self.space.get("ingress", "demo-registry"))


def main(binaries, api_server, part):
    binaries = pathlib.Path(binaries).resolve()
    if part == "logins":
        port = free_port()
        run_steps(binaries / "millrace-operator", ["--admin", f"127.0.0.1:{port}"], lambda *both: Logins(*both, port).steps())
        return
    if part == "secure":
        run_steps(binaries / "millrace-operator", [], lambda _, cluster: RegistryScenario(
            cluster, "default", output_of, binaries / "kafka-console-producer.sh", READY_SECONDS).steps())
        return
    with Installation(binaries / "millrace-operator", api_server) as installation:
        Schemas(installation).run()


if __name__ == "__main__":
    main(*sys.argv[1:])
