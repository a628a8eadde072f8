#!/usr/bin/env python3
"""ClusterLinks on the embedded API server with real brokers.

Usage: operator_links.py BIN PART. The part "sites" runs docs/kubernetes/links.md. The part "life" takes a link with a client certificate
through refusals, a lost password encoder, a stopped partition, the cut-over of single topics and its deletion.
The part "git" has the accidents of two sites that are kept in Git. The part "up" starts a link with `millrace up`.
"""
import itertools
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from harness.cluster_life import READY_SECONDS, is_ready
from harness.operator_cluster import run_steps
from harness.scenarios.link_scenario import LinkScenario
from harness.waiting import eventually

BIN = pathlib.Path(sys.argv[1]).resolve()


class LocalSites(LinkScenario):
    def __init__(self, operator, cluster):
        super().__init__(cluster.kubectl, READY_SECONDS)
        self.operator, self.cluster = operator, cluster

    def run(self, *command, text_in=None):
        done = subprocess.run(command, input=text_in, text=True, capture_output=True, timeout=360, check=False,
                              env={**os.environ, "KUBECONFIG": str(self.cluster.kubeconfig)})
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout

    def shell(self, script):
        return self.run("bash", "-euo", "pipefail", "-c", script)

    def tool(self, site, properties, program, option, *words, text_in=None):
        file = self.operator.directory.parent / f"{site}.properties"
        file.write_text(properties)
        return self.run(BIN / program, option, file, *words, text_in=text_in)


def resource(kind, name, **spec):
    return {"kind": kind, "metadata": {"name": name}, "spec": spec}


def small_cluster(name, **spec):
    return [resource("KafkaCluster", name, ensembleRef={"name": "zoo"}, **spec),
            resource("BrokerPool", name, clusterRef={"name": name}, replicas=1)]


class Life(LocalSites):
    TOPICS = ("a", "b", "c")

    def steps(self):
        return [(step.__name__, step) for step in (self.create, self.refusals, self.lose_encoder, self.stop, self.cut_over, self.remove)]

    def link_resource(self, name="old", **spec):
        tls = {"trustedCertificate": {"secretName": "old-cluster-ca-cert"},
               "certificate": {"secretName": "link", "certificate": "user.crt", "key": "user.key"}}
        return resource("ClusterLink", name, **{"clusterRef": {"name": "new"}, "topics": "a,b,c", "quietMillis": 200,
                                                "source": {"bootstrapServers": "old-bootstrap.default.svc:9093", "tls": tls}, **spec})

    def says(self, name, reason):
        return self.wait_reason("default", name, reason)

    def kcat(self, name, *words, text_in=None):
        return self.cluster.kcat(*words, text_in=text_in, bootstrap=self.cluster.bootstrap(name))

    def create(self):
        """Everything is applied at once, so the new cluster needs no restart."""
        listeners = [{"name": "open", "port": 9092}, {"name": "tls", "port": 9093, "tls": True, "authentication": {"type": "tls"}}]
        self.cluster.apply(self.link_resource(), resource("CoordinatorEnsemble", "zoo", members=1),
                           *small_cluster("old", listeners=listeners), *small_cluster("new", features="All"),
                           resource("KafkaUser", "link", clusterRef={"name": "old"}, authentication={"type": "tls"}),
                           *(resource("KafkaTopic", name, clusterRef={"name": "old"}, partitions=1) for name in self.TOPICS))
        for name in self.TOPICS:
            self.says(f"ktp/{name}", "InSync")
            self.kcat("old", "-P", "-t", name, text_in=f"in {name}\n")
        self.wait(lambda: self.says("clk/old", "Mirroring")["topics"] == 3, "all topics are mirrored")
        for name in self.TOPICS:
            assert self.kcat("new", "-C", "-c", "1", "-t", name) == f"in {name}\n"
        self.wait(lambda: self.says("kcl/new", "Serving")["features"]["linkVersion"] == 1, "the status shows the raised level")
        assert self.cluster.condition("kcl", "new", "ChangingFeatures") is None
        assert "PodCreated" not in self.cluster.events("new") and self.cluster.get("secret", "old-password-encoder") is None
        assert "clusterlink/old: Mirroring, lag " in self.run(BIN / "kubectl-millrace", "status", "kcl/new")

    def refusals(self):
        login = {"bootstrapServers": "old-bootstrap.default.svc:9092",
                 "authentication": {"type": "plain", "username": "ann", "secretName": "absent"}}
        self.cluster.apply(self.link_resource("itself", source={"bootstrapServers": "new-bootstrap.default.svc:9092"}, topics="x"),
                           self.link_resource("nameless", source=login, topics="y"),
                           self.link_resource("late", state="FailedOver", topics="z"))
        for name, reason in (("itself", "LinkRefused"), ("nameless", "NoCredentials"), ("late", "LinkMissing")):
            assert "state" not in self.says(f"clk/{name}", reason)
        self.cluster.kubectl("delete", "clk", "itself", "nameless", "late")
        login["authentication"]["type"] = "oauth"
        self.cluster.refused(self.link_resource("token", source=login), "tokenEndpointUri is needed")

    def lose_encoder(self):
        before = self.says("clk/old", "Mirroring")["settingsVersion"]
        self.cluster.kubectl("delete", "secret", "new-password-encoder")
        self.wait(lambda: self.says("clk/old", "Mirroring")["settingsVersion"] != before, "the credentials are stored again")

    def stop(self):
        self.cluster.kubectl("delete", "ktp/c")
        stopped, = self.says("clk/old", "PartitionsStopped")["stoppedPartitions"]
        assert stopped["topic"] == "c" and "millrace link" in stopped["message"], stopped
        assert self.kcat("new", "-C", "-e", "-t", "c") == "in c\n"

    def cut_over(self):
        self.patch("default", "clk/old", cutOvers=[{"topics": "c", "state": "FailedOver"}, {"topics": "b", "state": "Promoted"}])
        status = self.says("clk/old", "Mirroring")
        assert status["writableTopics"] == 2 and status["failedOver"] == ["c"], status
        for name in ("b", "c"):
            self.kcat("new", "-P", "-t", name, text_in="more\n")

    def remove(self):
        self.cluster.kubectl("delete", "clk/old", "--wait=false")
        self.says("clk/old", "DeletionBlocked")
        self.patch("default", "clk/old", deletionPolicy="Retain")
        self.wait(lambda: self.cluster.get("clk", "old") is None, "the resource is gone")
        self.kcat("old", "-P", "-t", "a", text_in="without a resource\n")
        assert self.kcat("new", "-C", "-c", "2", "-t", "a") == "in a\nwithout a resource\n"
        self.cluster.apply(self.link_resource())
        assert self.says("clk/old", "Mirroring")["writableTopics"] == 2
        self.cluster.kubectl("delete", "clk/old", "--wait=false")
        self.patch("default", "clk/old", state="Promoted")
        self.wait(lambda: self.cluster.get("clk", "old") is None, "the promoted link is gone")
        self.kcat("new", "-P", "-t", "a", text_in="more\n")
        self.patch("default", "kcl/new", features="None")
        self.wait(lambda: self.get("default", "kcl/new")["status"]["features"]["linkVersion"] == 0, "the level is lowered")
        log = self.operator.directory.with_suffix(".log").read_text() + json.dumps(self.cluster.items("events"))
        assert "PRIVATE KEY" not in log


class Git(Life):
    def steps(self):
        return [(step.__name__, step) for step in (self.create, self.schemas, self.collision, self.deletion, self.trial)]

    def change(self, reason, **spec):
        self.patch("default", "clk/old", **spec)
        return self.says("clk/old", reason)

    def topic(self, name, text, site="old"):
        self.cluster.apply(resource("KafkaTopic", f"{site}-{name}", clusterRef={"name": site}, topicName=name, partitions=1))
        self.says(f"ktp/{site}-{name}", "InSync")
        self.kcat(site, "-P", "-t", name, text_in=text)

    def has(self, name):
        return f'"{name}"' in self.kcat("new", "-L")

    def wait_copy(self, name, *values):
        eventually(lambda: self.has(name) and tuple(self.kcat("new", "-C", "-e", "-t", name).split()) == values, READY_SECONDS, 0.3,
                   what=f"{name} has {values}", ignore=(AssertionError,))

    def secret(self, name, entries):
        self.cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": entries})

    def create(self):
        """The source's CA is the last one of a bundle that is too large for a string of Kafka's older requests."""
        login = {"type": "scram-sha-512"}
        listeners = [{"name": "open", "port": 9092}, {"name": "tls", "port": 9093, "tls": True, "authentication": login}]
        source = {"bootstrapServers": "old-bootstrap.default.svc:9093", "tls": {},
                  "authentication": login | {"username": "link", "secretName": "link"}}
        self.cluster.apply(self.link_resource(source=source, topics="[a-d]", excludeTopics="d"),
                           resource("CoordinatorEnsemble", "zoo", members=1), *small_cluster("new", registry={"replicas": 1}),
                           *small_cluster("old", listeners=listeners, registry={"replicas": 1}),
                           resource("KafkaUser", "link", clusterRef={"name": "old"}, authentication=login))
        for name in "abcd":
            self.topic(name, "first")
        self.wait(lambda: "certificate" in str(self.get("default", "clk/old")["status"]), "the public CAs do not cover the source")
        others = self.entry("default", "old-clients-ca-cert", "ca.crt") * 200
        self.secret("bundle", {"ca.crt": others + self.entry("default", "old-cluster-ca-cert", "ca.crt")})
        self.change("Mirroring", source={"tls": {"trustedCertificate": {"secretName": "bundle"}}})
        self.wait_copy("a", "first")
        self.topic("d", "local", "new")

    def schemas(self):
        """The second site declares them first, and in another order."""
        for site, names, reason in (("new", ("long", "int"), "WaitingForLink"), ("old", ("int", "long"), "Registered")):
            for name in names:
                self.cluster.apply(resource("KafkaSchema", f"{site}-{name}", clusterRef={"name": site}, subject=name, text=f'"{name}"'))
                self.says(f"kafkaschema/{site}-{name}", reason)
        assert [self.says(f"kafkaschema/new-{name}", "Registered")["id"] for name in ("int", "long")] == [1, 2]

    def collision(self):
        """The password changes while the spec is refused because of one topic."""
        self.change("LinkRefused", excludeTopics=None)
        self.wait(lambda: self.says("clk/old", "LinkRefused")["settingsVersion"].endswith("-partly"), "the rest is applied")
        before = self.says("clk/old", "LinkRefused")["settingsVersion"]
        self.cluster.kubectl("delete", "secret", "link")
        self.wait(lambda: self.says("clk/old", "LinkRefused")["settingsVersion"] != before, "the link has the new password")
        self.cluster.kubectl("delete", "pod", "old-old-0")
        self.wait(lambda: is_ready(self.cluster.get("pod", "old-old-0") or {"status": {}, "metadata": {}}), "the source runs again")
        self.says("kcl/old", "Serving")
        self.kcat("old", "-P", "-t", "a", text_in="second")
        self.wait_copy("a", "first", "second")
        self.change("Mirroring", excludeTopics="d")

    def deletion(self):
        def declare(policy):
            self.cluster.apply(resource("KafkaTopic", "new-b", clusterRef={"name": "new"}, topicName="b", deletionPolicy=policy))

        declare("Retain")
        self.says("ktp/new-b", "Mirrored")
        self.cluster.kubectl("delete", "ktp/old-b")
        self.says("ktp/new-b", "PartitionsStopped")
        self.change("PartitionsStopped", onSourceDeletion="Delete")
        self.wait_copy("b", "first")
        declare("Delete")
        self.says("clk/old", "Mirroring")
        self.wait(lambda: not self.has("b"), "the copy is deleted")
        self.topic("b", "anew")
        self.wait_copy("b", "anew")
        self.says("ktp/new-b", "Mirrored")
        self.change("Mirroring", onSourceDeletion="Detach")
        self.cluster.kubectl("delete", "ktp/old-c")
        self.wait(lambda: self.says("clk/old", "Mirroring")["writableTopics"] == 1, "the copy is detached")
        self.kcat("new", "-P", "-t", "c", text_in="here")
        self.wait_copy("c", "first", "here")

    def trial(self):
        self.change("FailedOver", state="FailedOver")
        self.kcat("new", "-P", "-t", "a", text_in="trial")
        self.kcat("old", "-P", "-t", "a", text_in="third")
        refusal = str(self.change("LinkRefused", state="Mirroring", attach=[{"topics": "a"}]))
        assert "set aside 1 offset" in refusal and "setAsideTail" in refusal, refusal
        self.wait_copy("a", "first", "second", "trial")
        assert self.change("Mirroring", attach=[{"topics": "a,b,_schemas", "setAsideTail": True}])["attached"] == ["a,b,_schemas"]
        self.wait_copy("a", "first", "second", "third")
        self.wait(lambda: "It sets aside 1 offset" in str(self.cluster.items("events")), "an Event has the count")


def up():
    """`millrace up` waits for a link as it does for every other resource."""
    link = resource("ClusterLink", "old", clusterRef={"name": "new"}, topics="a",
                    source={"bootstrapServers": "old-bootstrap.default.svc:9092"})
    things = [resource("CoordinatorEnsemble", "zoo", members=1), *small_cluster("old"), *small_cluster("new"), link,
              resource("KafkaTopic", "a", clusterRef={"name": "old"})]
    with tempfile.TemporaryDirectory(prefix="link-up-") as folder:
        file = pathlib.Path(folder, "link.yaml")
        file.write_text("".join(f"---\n{json.dumps({'apiVersion': 'millrace.dev/v1alpha1', **one})}\n" for one in things))
        with subprocess.Popen([BIN / "millrace", "up", "--dir", folder, file], stdout=subprocess.PIPE, text=True) as cluster:
            try:
                shown = "".join(itertools.takewhile(lambda line: "It runs until Ctrl-C" not in line, cluster.stdout))
                assert re.search("ClusterLink old +ready", shown), shown
            finally:
                cluster.terminate()
                cluster.communicate()


if __name__ == "__main__" and sys.argv[2] == "up":
    up()
elif __name__ == "__main__":
    scenario = {"sites": LocalSites, "life": Life, "git": Git}[sys.argv[2]]
    run_steps(BIN / "millrace-operator", [], lambda *both: scenario(*both).steps())
