#!/usr/bin/env python3
"""The console's API and its guards, without a browser. The commands that changes show are run and must do the same.

Usage: console_routes.py BIN_DIRECTORY
"""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import signal
import ssl
import subprocess
import sys
import tempfile
import urllib.parse

from kazoo.client import KazooClient
from kazoo.security import make_acl, make_digest_acl

from harness.free_port import free_port
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks
from harness.servers.console_process import Console
from harness.waiting import eventually

SECRET = "correct-horse"
SETTINGS = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true",
            "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=2", "default.replication.factor=2",
            "min.insync.replicas=1", "group.initial.rebalance.delay.ms=0", "password.encoder.secret=unguessable"]


def send(console, method, path, body=None, context=None, **headers):
    """Returns the response, with its body as the attribute text."""
    port = urllib.parse.urlsplit(console.url).port
    at = "127.0.0.1", port
    connection = http.client.HTTPSConnection(*at, context=context) if context else http.client.HTTPConnection(*at)
    with contextlib.closing(connection):
        connection.request(method, path, body, {"Authorization": f"Bearer {console.token}", "Content-Type": "application/json", **headers})
        response = connection.getresponse()
        response.text = response.read().decode(errors="replace")
        return response


class Routes:
    def __init__(self, cluster, console):
        self.cluster = cluster
        self.console = console
        self.get = console.get
        self.checks = Checks("console_routes")
        self.equal = self.checks.equal

    def change(self, route, apply=True, **fields):
        return json.loads(send(self.console, "POST", f"/api/{route}", json.dumps({"apply": apply, **fields})).text)

    def run_preview(self, route, variables=None, **fields):
        """Runs the command of a preview."""
        command = self.change(route, apply=False, **fields)["command"]
        subprocess.run(command, shell=True, check=True, timeout=30, stdout=subprocess.DEVNULL,
                       env={"PATH": f"{self.cluster.binaries}:{os.environ['PATH']}", **(variables or {})})

    def values(self, **parameters):
        return [record["value"]["text"] for record in self.get("records", topic="orders", partition=0, **parameters)["records"]]

    def guards(self):
        console = self.console
        policy = send(console, "GET", "/", Authorization="").headers["Content-Security-Policy"]
        self.checks.check("the page has a strict policy", "default-src 'none'; script-src 'self';" in policy)
        for what, headers, status in [("no token", {"Authorization": ""}, 401), ("another host", {"Host": "other.example"}, 403),
                                      ("another origin", {"Origin": "http://127.0.0.1:1"}, 403)]:
            self.equal(f"a request with {what} is refused", send(console, "GET", "/api/topics", **headers).status, status)
        self.equal("GET changes nothing", send(console, "GET", "/api/create-topic?name=a&apply=true").status, 404)
        for route, parameters in [("topics", {"offset": -1}), ("records", {"topic": "a b"}), ("znode", {"path": "/a/../b"}),
                                  ("records", {"topic": "a", "from": "cursor", "cursor": "x"}), ("settings", {})]:
            self.equal(f"{route} refuses {parameters}", self.get(route, **parameters)["error"]["kind"], "invalid")

    def listening(self):
        folder, binaries = self.cluster.folder, self.cluster.binaries
        nowhere = ["--bootstrap-server", f"127.0.0.1:{free_port()}"]
        (folder / "logins").write_text(f"ann:{SECRET}\n")
        for words, says in [([], "--login-file"), (["--login-file", folder / "logins"], "--no-tls")]:
            done = subprocess.run([binaries / "millrace", "console", *nowhere, "--listen", "0.0.0.0", *words],
                                  capture_output=True, text=True, timeout=10)
            self.equal(f"listening beyond loopback needs {says}", (done.returncode, says in done.stderr), (2, True))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=console", "-keyout", "key", "-out", "crt",
                        "-addext", "subjectAltName=IP:127.0.0.1"], cwd=folder, check=True, capture_output=True)
        with Console(binaries, *nowhere, "--login-file", folder / "logins", "--tls-certificate", folder / "crt",
                     "--tls-key", folder / "key") as console:
            tls = {"context": ssl.create_default_context(cafile=folder / "crt")}
            self.equal("the page needs the login", send(console, "GET", "/", **tls).status, 401)
            tls["Authorization"] = "Basic " + base64.b64encode(f"ann:{SECRET}".encode()).decode()
            error = json.loads(send(console, "GET", "/api/overview", **tls).text)["error"]
            self.equal("a cluster that is down is named", (error["kind"], nowhere[1] in error["message"]), ("unreachable", True))
            self.equal("a console only reads by default", send(console, "POST", "/api/create-topic", "{}", **tls).status, 403)
            console.process.send_signal(signal.SIGTERM)
            self.equal("TERM ends it in order", console.process.wait(10), 0)

    def topics(self):
        topic = {"partitions": 2, "replication": 2, "settings": {"cleanup.policy": "compact,delete"}}
        self.change("create-topic", apply=False, name="orders", **topic)
        self.equal("reading and previews create no topic",
                   [self.get("records", topic="orders")["error"]["kind"], self.get("topics")["topics"]["total"]], ["not_found", 0])
        self.equal("a refusal is passed on", self.change("create-topic", name="wide", replication=9)["error"]["kind"], "invalid")
        self.equal("headers are no settings",
                   self.change("create-topic", name="odd", headers=[{"key": "retention.ms", "value": "5"}])["error"]["kind"], "invalid")
        self.change("create-topic", name="orders", **topic)
        for route, fields in (("send-record", {"settings": {"a": "b"}}), ("change-setting", {"name": "retention.ms", "settings": {}}),
                              ("reset-offsets", {"group": "none", "to": "latest", "partitions": 1})):
            self.equal(f"{route} refuses a foreign field", self.change(route, topic="orders", **fields)["error"]["kind"], "invalid")
        refusal = self.change("change-setting", topic="orders", broker=1, name="log.retention.ms", value="5")["error"]
        self.equal("a setting has one owner", "Name only one of them" in refusal["message"], True)
        self.run_preview("create-topic", name="twin", **topic)
        self.change("change-setting", topic="orders", name="cleanup.policy", value="delete,compact")
        self.run_preview("change-setting", topic="twin", name="cleanup.policy", value="delete,compact")
        for name in "orders", "twin":
            eventually(lambda name=name: [one["value"] for one in self.get("settings", topic=name, q="cleanup")["settings"]["items"]] ==
                       ["delete,compact"], what=f"{name} has the new setting")
        eventually(lambda: self.get("partitions", broker=1)["partitions"]["total"] == 4, what="the map has both topics")

    def records(self):
        self.cluster.kcat("-P", "-t", "orders", "-p", "0", "-K:", "-z", "lz4", lines="".join(f"k:v{number}\n" for number in range(100)))
        self.equal("the newest records", self.values(limit=2), ["v98", "v99"])
        self.equal("records from an offset", self.values(limit=2, at=7, **{"from": "offset"}), ["v7", "v8"])
        self.equal("records from a time", self.values(limit=1, at=1, **{"from": "time"}), ["v0"])
        self.equal("a filter", self.values(q="V42"), ["v42"])
        self.equal("a partition without a place in the cursor starts at the time",
                   self.values(limit=1, at=1, cursor="-1", **{"from": "cursor"}), ["v0"])
        self.equal("or else at its end", self.values(cursor="-1", **{"from": "cursor"}), [])
        cursor = self.get("records", topic="orders")["cursor"]
        record = {"topic": "orders", "key": "a|'b", "value": "$HOME;,:NULL",
                  "headers": [{"key": "h", "value": None}, {"key": "i", "value": ","}]}
        sent = self.change("send-record", **record)
        self.run_preview("send-record", **record)
        ours, theirs = self.get("records", topic="orders", cursor=cursor, **{"from": "live"})["records"]
        self.equal("the command sends the same record", {**theirs, "offset": 0, "timestamp": 0}, {**ours, "offset": 0, "timestamp": 0})
        found = self.get("record", topic="orders", partition=sent["partition"], offset=sent["offset"])["record"]
        self.equal("a record has an address", found["value"]["text"], record["value"])
        self.cluster.tool("kafka-acls.sh", "--add", "--topic", "twin", "--allow-principal", "User:*", "--operation", "Describe",
                          "--operation", "Write")
        self.change("send-record", topic="twin", key="k", value="v")
        eventually(lambda: self.get("records", topic="twin").get("error", {}).get("kind") == "denied", what="a missing right is named")

    def groups(self):
        self.cluster.tool("kafka-consumer-groups.sh", "--group", "a b", "--reset-offsets", "--topic", "orders:0", "--to-offset", "30",
                          "--execute")
        reset = {"group": "a b", "topic": "orders", "partition": 0, "to": "offset"}
        self.equal("a reset is previewed", self.change("reset-offsets", False, at=5, **reset)["offsets"],
                   [{"partition": 0, "from": 30, "to": 5}])
        self.run_preview("reset-offsets", at=20, **reset)
        self.equal("its command works", self.change("reset-offsets", at=90, **reset)["offsets"][0]["from"], 20)
        row = self.get("group", id="a b")["offsets"]["items"][0]
        self.equal("the lag follows the reset", (row["committed"], row["lag"]), (90, row["end"] - 90))

    def secrets(self):
        self.cluster.tool("kafka-configs.sh", "--alter", "--entity-type", "users", "--entity-name", "ann",
                          "--add-config", f"SCRAM-SHA-256=[password={SECRET}]")
        self.equal("SCRAM keys are hidden", json.loads(self.get("znode", path="/config/users/ann")["data"]["text"])["config"],
                   {"SCRAM-SHA-256": "[hidden]"})
        settings = self.get("settings", broker=0, q="encoder.secret")["settings"]["items"]
        self.equal("a broker's secret is hidden", [(one["value"], one["sensitive"]) for one in settings], [(None, True)])
        secret = {"broker": 0, "name": "listener.name.other.ssl.key.password", "value": f"{SECRET},x=y"}
        preview = self.change("change-setting", apply=False, **secret)
        self.equal("a preview names a variable in place of a password",
                   (SECRET in json.dumps(preview), "SETTING_VALUE" in preview["warnings"][0]), (False, True))
        try:
            self.run_preview("change-setting", **secret)
            self.checks.check("its command needs the variable", False)
        except subprocess.CalledProcessError:
            self.run_preview("change-setting", {"SETTING_VALUE": secret["value"]}, **secret)
        zookeeper = KazooClient(self.cluster.zookeeper.address)
        zookeeper.start()
        digest = make_digest_acl("ann", SECRET, all=True)
        zookeeper.create("/open", f"password={SECRET}".encode(), acl=[digest, make_acl("world", "anyone", all=True)])
        zookeeper.create("/closed", acl=[digest])
        zookeeper.stop()
        shown = json.dumps(self.get("znode", path="/open", format="hex"))
        self.equal("data and ACL hide a password", [word for word in (SECRET.encode().hex(), digest.id.id) if word in shown], [])
        self.equal("a closed znode is denied", self.get("znodes", path="/closed")["error"]["kind"], "denied")

    def failure(self):
        overview = self.get("overview")
        self.equal("the cluster is healthy", (overview["health"], overview["warnings"]), ("ok", []))
        self.equal("the ensemble", self.get("ensemble")["members"][0]["mode"], "standalone")
        controller = overview["controller"]
        self.equal("the owner of /controller", self.get("znode", path="/controller")["owner"]["broker"], controller)
        # The console asks the broker with the lowest address first.
        first = min(self.cluster.brokers, key=lambda broker: broker.port)
        first.process.send_signal(signal.SIGSTOP)
        eventually(lambda: f"Broker {first.id} is down." in json.dumps(self.get("overview")), 8, what="a broker that hangs is named")
        first.kill()
        eventually(lambda: self.values(limit=1, at=7, **{"from": "offset"}) == ["v7"], what="the other broker serves the records")


def main(binaries):
    with tempfile.TemporaryDirectory() as folder, Cluster(pathlib.Path(binaries).resolve(), folder, SETTINGS, count=2) as cluster:
        cluster.start()
        words = ["--bootstrap-server", cluster.addresses, "--zookeeper", cluster.zookeeper.address, "--allow-changes"]
        with Console(binaries, *words) as console:
            routes = Routes(cluster, console)
            for step in routes.guards, routes.listening, routes.topics, routes.records, routes.groups, routes.secrets, routes.failure:
                step()
    return routes.checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
