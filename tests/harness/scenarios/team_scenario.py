"""Topics and users in the namespaces of teams. It continues after docs/kubernetes/teams.md, on the cluster of access_scenario."""
import base64
import json

from harness.cluster_life import READY_SECONDS
from harness.operator_apart import Api, is_settled
from harness.waiting import eventually

DEMO = {"name": "demo", "namespace": "default"}
PASSWORD = {"type": "scram-sha-512"}
SPELLINGS = {"cleanup.policy": "compact, delete", "preallocate": "FALSE", "compression.type": " zstd", "retention.ms": "+0086400000",
             "min.insync.replicas": "01", "min.cleanable.dirty.ratio": 1}


def wait(condition, what):
    return eventually(condition, READY_SECONDS, 0.05, what=what)


def wait_reason(api, plural, name, reason):
    def ready():
        found = api.get(plural, name)
        return [one["message"] for one in found.get("status", {}).get("conditions", [])
                if (one["type"], one["reason"], one.get("observedGeneration")) == ("Ready", reason, found["metadata"]["generation"])]

    return wait(ready, f"{plural}/{name} in {api.space} says {reason}")[0]


def remove(api, plural, name):
    api.delete(plural, name)
    wait(lambda: not api.get(plural, name), f"{plural}/{name} in {api.space} is gone")


def entry(api, secret, key):
    return base64.b64decode(api.get("secrets", secret)["data"][key]).decode()


class Teams:
    def __init__(self, scenario):
        self.scenario = scenario
        address = (scenario.operator.directory / "api-server.url").read_text().strip().removeprefix("http://")
        self.home, self.shop, self.bank = (Api(address, space, scenario.binaries) for space in ("default", "shop", "bank"))
        self.home.call("POST", "/api/v1/namespaces", {"metadata": {"name": "bank"}})

    def run(self):
        for check in (self.limits, self.rivals, self.settings, self.internal_topic, self.own_password, self.templates, self.withdrawal):
            check()

    def allow(self, *entries):
        self.home.patch("kafkaclusters", "demo", allowedNamespaces=list(entries))

    def can_write(self, password):
        return self.scenario.write_as("shop.till", password, "shop.orders").returncode == 0

    def limits(self):
        self.bank.create("KafkaTopic", "shop.orders", clusterRef=DEMO, partitions=9)
        self.bank.create("KafkaUser", "shop.till", clusterRef=DEMO, authentication={"type": "tls"})
        self.shop.create("KafkaTopic", "orders", clusterRef=DEMO)
        self.shop.create("KafkaUser", "shop.admin", clusterRef=DEMO, authentication=PASSWORD,
                         authorization={"acls": [{"resource": {"type": "cluster"}, "operations": ["Alter"]}]})
        assert "spec.allowedNamespaces" in wait_reason(self.bank, "kafkatopics", "shop.orders", "NotAllowed")
        wait_reason(self.bank, "kafkausers", "shop.till", "NotAllowed")
        assert 'begin with "shop."' in wait_reason(self.shop, "kafkatopics", "orders", "NotAllowed")
        assert "acls[0]" in wait_reason(self.shop, "kafkausers", "shop.admin", "NotAllowed")
        assert not self.bank.items("secrets") and not self.shop.get("secrets", "shop.admin")
        remove(self.shop, "kafkatopics", "orders")
        self.scenario.cluster.refused({"kind": "KafkaTopic", "metadata": {"name": "shop.orders", "namespace": "shop"},
                                       "spec": {"clusterRef": {"name": "demo", "namespace": "bank"}}}, "clusterRef cannot change")

    def rivals(self):
        self.allow({"name": "shop", "prefixes": ["shop."]}, {"name": "bank"})
        assert "shop/shop.orders" in wait_reason(self.bank, "kafkatopics", "shop.orders", "TopicOwned")
        assert "shop/shop.till" in wait_reason(self.bank, "kafkausers", "shop.till", "UserOwned")
        self.bank.create("KafkaUser", "demo-operator", clusterRef=DEMO, authentication={"type": "tls"})
        assert "reserved" in wait_reason(self.bank, "kafkausers", "demo-operator", "NotAllowed")
        # A password is looked for in the user's namespace only, although the cluster's has a Secret of this name.
        self.bank.create("KafkaUser", "teller", clusterRef=DEMO,
                         authentication={**PASSWORD, "password": {"valueFrom": {"secretKeyRef": {"name": "shop", "key": "password"}}}})
        wait_reason(self.bank, "kafkausers", "teller", "NoCredentials")
        assert not self.bank.items("secrets")
        self.bank.patch("kafkausers", "teller", authentication={"type": "tls", "password": None})
        wait_reason(self.bank, "kafkausers", "teller", "Ready")
        assert entry(self.bank, "teller", "ca.crt") == entry(self.home, "demo-clients-ca-cert", "ca.crt")
        remove(self.bank, "kafkausers", "shop.till")

    def settings(self):
        self.shop.create("KafkaTopic", "shop.spelled", clusterRef=DEMO, replicas=1, config=SPELLINGS)
        wait_reason(self.shop, "kafkatopics", "shop.spelled", "InSync")
        self.shop.patch("kafkatopics", "shop.spelled", replicas=2)
        wait(lambda: self.shop.status("kafkatopics", "shop.spelled")["replicas"] == 2 and not self.home.items("rebalances")
             and is_settled(self.shop.get("kafkatopics", "shop.spelled")), "the team's topic has a second replica")
        assert "TopicAltered" not in json.dumps(self.shop.items("events"))
        self.shop.patch("kafkatopics", "shop.spelled", replicas=9)
        wait(lambda: self.home.items("rebalances"), "a Rebalance waits for more brokers")
        remove(self.shop, "kafkatopics", "shop.spelled")
        wait(lambda: not self.home.items("rebalances"), "the Rebalance has gone with its topic")

    def internal_topic(self):
        spec = {"clusterRef": {"name": "demo"}, "topicName": "__transaction_state"}
        self.home.create("KafkaTopic", "internal", **spec, config={"cleanup.policy": "compact"})
        wait_reason(self.home, "kafkatopics", "internal", "InSync")
        before = self.home.status("kafkatopics", "internal")["topicId"]
        remove(self.home, "kafkatopics", "internal")
        self.home.create("KafkaTopic", "observer", **spec, managementPolicy="Observe")
        wait(lambda: self.home.status("kafkatopics", "observer").get("conditions"), "the topic has been looked for")
        assert self.home.status("kafkatopics", "observer").get("topicId") == before

    def own_password(self):
        """The Secret may be named like its user, but it may not be the one with the operator's key."""
        key = {"valueFrom": {"secretKeyRef": {"name": "millrace-operator", "key": "key"}}}
        self.home.create("KafkaUser", "copier", clusterRef={"name": "demo"}, authentication={**PASSWORD, "password": key})
        assert "operator's key" in wait_reason(self.home, "kafkausers", "copier", "NotAllowed")
        remove(self.home, "kafkausers", "copier")
        self.shop.call("POST", self.shop.path("secrets"), {"metadata": {"name": "shop.own"}, "stringData": {"word": "chosen"}})
        before = self.shop.get("secrets", "shop.own")
        self.shop.create("KafkaUser", "shop.own", clusterRef=DEMO, quotas={"requestPercentage": 55, "producerByteRate": 2_000_000_000},
                         authentication={**PASSWORD, "password": {"valueFrom": {"secretKeyRef": {"name": "shop.own", "key": "word"}}}},
                         authorization={"acls": [{"resource": {"type": "topic", "name": "shop.orders"}, "operations": ["Write"]}]})
        wait_reason(self.shop, "kafkausers", "shop.own", "Ready")
        wait(lambda: self.scenario.write_as("shop.own", "chosen", "shop.orders").returncode == 0, "the chosen password holds")
        remove(self.shop, "kafkausers", "shop.own")
        assert self.shop.get("secrets", "shop.own") == before

    def templates(self):
        def marks(api, name):
            metadata = api.get("secrets", name)["metadata"]
            return {key: value for part in ("labels", "annotations") for key, value in metadata.get(part, {}).items() if "example" in key}

        template = {"labels": {"example.org/team": "shop"}, "annotations": {"example.org/copy-to": "apps"}}
        password = entry(self.shop, "shop.till", "password")
        self.shop.patch("kafkausers", "shop.till", secretTemplate=template)
        self.home.patch("kafkaclusters", "demo", certificates={"clusterCa": {"secretTemplate": template}})
        wait(lambda: len(marks(self.shop, "shop.till")) == len(marks(self.home, "demo-cluster-ca-cert")) == 2, "both have the template")
        assert not marks(self.home, "demo-cluster-ca") and not marks(self.home, "demo-clients-ca-cert")
        self.shop.call("PATCH", self.shop.path("secrets", "shop.till"), {"metadata": {"labels": {"example.org/mine": "yes"}}},
                       "application/merge-patch+json")
        self.shop.patch("kafkausers", "shop.till", secretTemplate=None)
        wait(lambda: marks(self.shop, "shop.till") == {"example.org/mine": "yes"}, "only the template's keys are removed")
        assert entry(self.shop, "shop.till", "password") == password

    def withdrawal(self):
        password, topic_id = entry(self.shop, "shop.till", "password"), self.shop.status("kafkatopics", "shop.orders")["topicId"]
        self.allow({"name": "bank"})
        wait_reason(self.shop, "kafkatopics", "shop.orders", "NotAllowed")
        wait_reason(self.shop, "kafkausers", "shop.till", "NotAllowed")
        assert entry(self.shop, "shop.till", "password") == password
        wait_reason(self.bank, "kafkatopics", "shop.orders", "TopicOwned")
        remove(self.bank, "kafkatopics", "shop.orders")
        remove(self.shop, "kafkatopics", "shop.orders")
        remove(self.shop, "kafkausers", "shop.till")
        assert self.can_write(password)
        self.home.create("KafkaTopic", "shop.orders", clusterRef={"name": "demo"})
        wait_reason(self.home, "kafkatopics", "shop.orders", "InSync")
        status = self.home.status("kafkatopics", "shop.orders")
        assert (status["topicId"], status["partitions"]) == (topic_id, 3), status
