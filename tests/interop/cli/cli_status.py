#!/usr/bin/env python3
"""`millrace status`, `events` and `bundle` beside `dev` and `up`, and with a login. A bundle has no secret and no record.

Usage: cli_status.py BIN_DIRECTORY [TEST...]. Exit 77 (skipped) where no network of its own can be had.
"""
import base64
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import tarfile
import tempfile
import unittest

from harness import bare_machine
from harness.cli_runs import BIN, PATIENCE, run
from harness.kafka_cluster import Cluster
from harness.kafka_tls import Authority, add_listeners
from harness.waiting import eventually

MARK = "zq7plant"  # every planted secret and record begins with it
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
LOG = f"""{MARK}-cut-key
-----END PRIVATE KEY-----
a harmless line
ssl.key.password = {MARK}
the value {MARK} is wrong for AWS_SECRET_ACCESS_KEY
sasl.jaas.config=Module required \\
  user_ann="{MARK}";
sent Bearer {MARK}
GET https://store/a?sig={MARK}
password:
  {MARK}
basic.auth.user.info=ann:{MARK}
-Dzookeeper.DigestAuthenticationProvider.superDigest=super:{MARK}
{{"level":"error","message":"cannot reach https://ann:{MARK}@store"}}
-----BEGIN PRIVATE KEY-----
{MARK}
-----END PRIVATE KEY-----
the last line
"""


class Status(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="status-")))
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder)}

    def millrace(self, *words, status=0, stdin=""):
        done = run("millrace", *words, cwd=self.folder, env=self.environment, stdin=stdin)
        self.assertEqual(done.returncode, status, done)
        return done.stdout + done.stderr

    def start(self, *words, until):
        """The process, and a function that returns what it has printed."""
        output = self.folder / f"{words[0]}.out"
        with output.open("w") as file:
            process = subprocess.Popen([BIN / "millrace", *words], stdout=file, stderr=file, cwd=self.folder, env=self.environment)
        self.addCleanup(process.wait, PATIENCE)
        self.addCleanup(process.terminate)
        eventually(lambda: until in output.read_text() or process.poll() is not None, 4 * PATIENCE, what=until)
        self.assertIn(until, output.read_text())
        return process, output.read_text

    def bundle(self, *words, secrets=(), status=0):
        path = self.folder / "b.tar.gz"
        printed = self.millrace(*words, "-o", path, status=status)
        self.assertEqual(path.stat().st_mode & 0o077, 0)
        subprocess.run(["tar", "-tzf", path], check=True, stdout=subprocess.DEVNULL)
        with tarfile.open(path) as archive:
            files = {one.name.partition("/")[2]: archive.extractfile(one).read().decode() for one in archive}
        self.assertIn("exists", self.millrace(*words, "-o", path, status=1))
        path.unlink()
        for name, text in {**files, "the output": printed}.items():
            for secret in MARK, base64.b64encode(MARK[:6].encode()).decode(), *secrets:
                self.assertEqual([line for line in text.splitlines() if secret in line], [], name)
        return files

    def test_without_a_cluster(self):
        self.assertRegex(self.millrace("status", status=1), r"(?s)Nothing runs in .*Unknown: localhost:9092")
        self.assertEqual(json.loads(self.millrace("status", "--output", "json", status=1))["resources"], [])
        self.assertIn("does not answer", self.millrace("events", status=1))
        self.assertIn("does not answer", self.bundle("bundle", status=1)["missing.txt"])
        with socket.create_server(("127.0.0.1", 9092)):
            self.assertIn("within 1 second", self.millrace("status", "--timeout", "1", status=1))
        for line in ("status extra", "status --timeout 0", "status --dir a -b b:1", "events -n x", "events --since never",
                     "bundle -o b.zip"):
            self.millrace(*line.split(), status=2)

    def test_dev(self):
        dev, _ = self.start("dev", "--port", "9099", until="Ctrl-C ends")
        for words in (), ("--dir", "millrace-dev/"):
            self.assertIn("Healthy: localhost:9099", self.millrace("status", *words))
        (self.folder / "one.yaml").write_text("apiVersion: millrace.dev/v1alpha1\nkind: CoordinatorEnsemble\nmetadata: {name: zoo}\n")
        self.assertIn("'millrace dev' run in", self.millrace("up", "one.yaml", "--dir", "millrace-dev", status=1))
        self.millrace("topics", "create", "first", "-b", "localhost:9099")
        _, followed = self.start("events", "-f", until="topic first")
        self.assertEqual(json.loads(self.millrace("events", "-t", "first", "-n", "1", "--since", "1h", "--json"))["topic"], "first")
        self.assertEqual(self.millrace("events", "--since", "2100-01-01"), "No event matches.\n")
        secrets = re.findall(r"secret=(\w+)", (self.folder / "millrace-dev/server.properties").read_text())
        self.assertEqual(len(secrets), 2)
        self.assertIn("topic first", self.bundle("bundle", secrets=secrets)["logs/kafka.log"])
        self.millrace("down")
        self.assertEqual(dev.wait(PATIENCE), 0)
        self.assertIn("logs/kafka.log", self.bundle("bundle"))
        self.start("dev", "--port", "9099", until="Ctrl-C ends")
        self.millrace("topics", "create", "second", "-b", "localhost:9099")
        eventually(lambda: "topic second" in followed(), 2 * PATIENCE, what="events are followed across a restart")
        lines = [line for line in followed().splitlines() if "topic " in line]
        self.assertEqual(len(lines), len(set(lines)))

    def secured(self):
        """A broker with a secret in every kind of setting, and a function that gives the options for a user's login."""
        authority = Authority(self.folder / "authority")
        authority.issue("broker")
        cluster = self.enterContext(Cluster(BIN, self.folder / "cluster", count=1, settings=[
            "min.insync.replicas=1", "default.replication.factor=1", "offsets.topic.replication.factor=1", *authority.properties(),
            f"ssl.keystore.location={authority.pkcs12('broker', MARK + '-store')}", f"ssl.keystore.password={MARK}-store",
            "sasl.enabled.mechanisms=PLAIN", f'listener.name.apps.plain.sasl.jaas.config={PLAIN} user_ann="{MARK}" user_bob="{MARK}";',
            "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS;User:ann",
            *(f"{name}={MARK * 5}" for name in ("password.encoder.secret", "delegation.token.secret.key", "millrace.backup.secret",
                                                "millrace.bucket.secret.access.key", "plugin.login"))]))
        port = add_listeners(cluster.brokers[0], APPS="SASL_SSL")["APPS"]
        cluster.start()

        def login(user):
            (self.folder / user).write_text("\n".join([
                f"bootstrap.servers=127.0.0.1:{port}", "security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", *authority.properties(),
                f'sasl.jaas.config={PLAIN} username="{user}" password="{MARK}";']))
            return "--bootstrap-server", f"127.0.0.1:{port}", "--command-config", user
        self.millrace("topics", "create", "orders", *login("ann"))
        return cluster, login

    def test_a_missing_right_is_not_healthy(self):
        _, login = self.secured()
        self.millrace("status", *login("ann"))
        self.assertIn("refused", self.millrace("status", *login("nobody"), status=1))
        self.assertRegex(self.millrace("status", *login("bob"), status=1), "(?s)^Unknown.*Describe on the cluster")
        allow = "kafka-acls", *login("ann"), "--add", "--allow-principal", "User:bob", "--operation", "Describe"
        self.millrace(*allow, "--operation", "DescribeConfigs", "--cluster")
        self.assertIn("Describe on all topics", self.millrace("status", *login("bob"), status=1))
        self.millrace(*allow, "--topic", "*", "--group", "*")
        self.millrace("profile", "create", "prod", *login("bob"))
        self.millrace("profile", "use", "prod")
        self.millrace("status")
        self.environment["MILLRACE_HOME"] = "elsewhere"
        self.assertIn("Nothing runs in", self.millrace("status", status=1))

    def test_no_secret_and_no_record(self):
        cluster, login = self.secured()
        cluster.kcat("-P", "-t", "orders", "-K:", "-H", f"h={MARK}", lines=f"{MARK}:{MARK}\n").check_returncode()
        cluster.kcat("-G", "readers", "-o", "beginning", "-c", "1", "orders").check_returncode()
        alter = "kafka-configs", *login("ann"), "--alter", "--add-config"
        self.millrace(*alter, f"SCRAM-SHA-512=[password={MARK}]", "--user", "carl")
        self.millrace(*alter, f"listener.name.apps.ssl.key.password={MARK}-store", "--broker", "0")
        token = self.millrace("kafka-delegation-tokens", *login("ann"), "--create", "--max-life-time-period", "-1")
        cluster.shell("create", "/app", MARK)
        (self.folder / "other.log").write_text(LOG)
        files = self.bundle("bundle", *login("ann"), "--log", "other.log", "--log", cluster.brokers[0].folder / "log",
                            "--zookeeper", cluster.zookeeper.address, secrets=[re.search(r"\S{86}==", token)[0]])
        for name, wanted in (("status.txt", "Healthy"), ("broker-settings.jsonl", "super.users"), ("partitions.jsonl", "orders"),
                             ("groups.jsonl", "readers"), ("events.jsonl", "orders"), ("logs/1-other.log", "(?s)harmless.*last line")):
            self.assertRegex(files[name], wanted)
        segment = next(cluster.brokers[0].data.glob("orders-0/*.log"))
        self.assertIn("may hold records", self.millrace("bundle", "--log", segment, status=1))
        self.start("dev", until="Ctrl-C ends")
        self.millrace("link", "create", "old", "--source-config", "ann", "--topic", "orders", "--bootstrap-server", "localhost:9092")
        self.assertEqual(json.loads(self.bundle("bundle")["status.json"])["links"][0]["name"], "old")

    def test_up_and_kubernetes(self):
        mine = {"clusterRef": {"name": "shop"}}
        login = {"type": "scram-sha-512", "password": {"valueFrom": {"secretKeyRef": {"name": "word", "key": "word"}}}}
        objects = [{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "word"},
                    "data": {"word": base64.b64encode(MARK.encode()).decode()}}]
        for kind, spec in (("CoordinatorEnsemble", {"members": 1}), ("KafkaCluster", {"ensembleRef": {"name": "shop"}}),
                           ("BrokerPool", {**mine, "podTemplate": {"env": [{"name": "INNOCENT", "value": MARK}]}}),
                           ("KafkaUser", {**mine, "authentication": login})):
            objects.append({"apiVersion": "millrace.dev/v1alpha1", "kind": kind, "spec": spec,
                            "metadata": {"name": "shop", "annotations": {"note": MARK}}})
        (self.folder / "shop.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
        with socket.create_server(("127.0.0.1", 9092)), socket.create_server(("127.0.0.1", 2181)):
            _, shown = self.start("up", "shop.yaml", until="It runs until")
        self.assertIn("localhost:9092 does not lead to this cluster, because it is in use by", shown())
        self.assertRegex(self.millrace("status"), "(?s)KafkaCluster shop +True.*Healthy: ")
        self.assertLessEqual({"resources.txt", "status.txt", "logs/operator.log"}, set(self.bundle("bundle")))
        files = self.bundle("kubectl-millrace", "bundle", "--kubeconfig", "millrace-data/kubeconfig")
        self.assertIn("INNOCENT", files["kubernetes/pods.jsonl"])
        self.assertIn("KafkaUser", files["kubernetes/resources.jsonl"])
        self.assertIn("logs/shop-shop-0.log", files)


if __name__ == "__main__":
    bare_machine.own_network()
    unittest.main(argv=["cli_status", *sys.argv[2:]])
