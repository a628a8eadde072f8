#!/usr/bin/env python3
"""The schema registry of a KafkaCluster and its KafkaSchemas, on the embedded API server.

Usage: operator_registry.py BIN API_SERVER secure|schemas
"""
import json
import pathlib
import sys
import urllib.error
import urllib.request

from harness.cluster_life import READY_SECONDS
from harness.manifests.argocd import health_of
from harness.operator_apart import Installation, output_of
from harness.operator_cluster import run_steps
from harness.scenarios.registry_scenario import RegistryScenario
from harness.scenarios.team_scenario import DEMO, remove, wait, wait_reason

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


def main(binaries, api_server, part):
    binaries = pathlib.Path(binaries).resolve()
    if part == "secure":
        run_steps(binaries / "millrace-operator", [], lambda _, cluster: RegistryScenario(
            cluster, "default", output_of, binaries / "kafka-console-producer.sh", READY_SECONDS).steps())
        return
    with Installation(binaries / "millrace-operator", api_server) as installation:
        Schemas(installation).run()


if __name__ == "__main__":
    main(*sys.argv[1:])
