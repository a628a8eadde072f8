#!/usr/bin/env python3
"""Chromium walks the pages of users, ACLs, quotas and transactions, reads the internal topics, and deletes topics, groups and offsets.

Usage: console_admin.py BIN_DIRECTORY [--java] [--pictures DIRECTORY]
"""
import argparse
import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import urllib.parse

from harness.clients.console_browser import Browser
from harness.clients.kafka_asker import batch
from harness.kafka_cluster import Cluster
from harness.kafka_messages import Caller, errors_of
from harness.kafka_servers import Checks, kafka_jars
from harness.servers.console_process import Console
from harness.waiting import eventually
from harness.zk_servers import SKIPPED

MARKUP = "<img src=x onerror=alert(1)><u>&amp;\"'%#?/"
QUOTED = urllib.parse.quote(MARKUP, safe="")
SETTINGS = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true",
            "auto.create.topics.enable=false", "default.replication.factor=1", "min.insync.replicas=1",
            "group.initial.rebalance.delay.ms=0",
            "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1", "zookeeper.session.timeout.ms=18000",
            *(f"transaction.state.log.{name}=1" for name in ("num.partitions", "replication.factor", "min.isr"))]
FEATURES = ["millrace.new.cluster.features=true",
            *(f"share.coordinator.state.topic.{name}=1" for name in ("num.partitions", "replication.factor", "min.isr"))]
TRANSACTIONAL = 0x10


class Walk:
    def __init__(self, cluster, stack, pictures):
        self.cluster, self.pictures = cluster, pictures
        self.checks = Checks("console_admin")
        self.equal = self.checks.equal
        self.log = cluster.folder / "console.log"
        self.console = stack.enter_context(Console(cluster.binaries, "--bootstrap-server", cluster.addresses, "--allow-changes",
                                                   errors=stack.enter_context(self.log.open("w"))))
        self.fill()
        self.page = stack.enter_context(Browser())
        self.page.load(self.console.address)

    def tool(self, name, *words):
        done = self.cluster.tool(f"kafka-{name}.sh", *words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def call(self, api, version, **request):
        def attempt():
            with Caller(self.cluster.brokers[0].port) as caller:
                return not errors_of(response := caller.call(api, version, **request)) and response
        return eventually(attempt, what=f"{api} succeeds")

    def visit(self, name, fragment, *wanted):
        self.page.go(fragment)
        self.page.shows(*wanted)
        self.page.review(self.checks, name, self.pictures)

    def events(self):
        self.visit("events", "#/events", "broker 0 are missing, because it runs Apache Kafka" if self.cluster.java else "rebalance")

    def run_preview(self, route, **fields):
        subprocess.run(["bash", "-c", self.console.post(route, **fields)["command"]], check=True, timeout=30, stdout=subprocess.DEVNULL,
                       env={"PATH": f"{self.cluster.binaries}:{os.environ['PATH']}"})

    def fill(self):
        for name in "orders", "ledger", "a.b", "a-b":
            self.tool("topics", "--create", "--topic", name, "--partitions", "1")
        self.cluster.kcat("-P", "-t", "orders", lines="order\n" * 30)
        reading = ["--topic", "orders", "--max-messages", "10", "--group"]
        for group in MARKUP, "billing":
            self.tool("console-consumer", *reading, group, "--from-beginning")
        if not self.cluster.java:
            self.tool("console-consumer", *reading, "modern", "--from-beginning", "--consumer-property", "group.protocol=consumer")
            self.console.post("change-setting", group="workers", name="share.auto.offset.reset", value="earliest", apply=True)
            self.tool("console-share-consumer", *reading, "workers")

    def security(self):
        for user in "ann", MARKUP:
            for setting in "SCRAM-SHA-512=[password=correct-horse]", "producer_byte_rate=1048576":
                self.tool("configs", "--alter", "--user", user, "--add-config", setting)
        self.tool("configs", "--alter", "--user-defaults", "--client", "batch", "--add-config", "request_percentage=0.25")
        self.tool("configs", "--alter", "--ip", "192.0.2.1", "--add-config", "connection_creation_rate=5")
        self.tool("acls", "--add", "--allow-principal", "User:*", "--topic", "ord", "--resource-pattern-type", "prefixed")
        self.tool("acls", "--add", "--deny-principal", f"User:{MARKUP}", "--operation", "Write", "--topic", "orders")
        self.tool("acls", "--add", "--allow-principal", "User:CN=etl", "--allow-host", "192.0.2.1", "--group", "<u>other")
        self.visit("users", "#/security", "ann", MARKUP, "CN=etl")
        self.equal("users have their credentials, ACLs and quotas", self.page.rows()[:2],
                   [[MARKUP, "SCRAM-SHA-512 4,096 iterations", "1", "1"], ["CN=etl", "none", "1", "0"]])
        self.visit("user", f"#/security/users/{QUOTED}", "SCRAM-SHA-512", "Deny", "Every user", "Writes 1 MiB/s", "0.25%")
        self.equal("a user's page has only what applies to that user", len(self.page.rows()), 4)
        self.visit("acls", "#/security/acls", "Topics that begin with ord", "from 192.0.2.1", "<u>other")
        self.visit("quotas", "#/security/quotas", "Address 192.0.2.1", "Client ID batch", MARKUP)
        self.page.go("#/topics/orders/acls")
        self.equal("a topic has the ACLs that cover it", [row[1] for row in self.page.rows()], ["Allow All", "Deny Write"])

    def transactions(self):
        self.call("FindCoordinator", 1, key=MARKUP, key_type=1)
        producer = self.call("InitProducerId", 1, transactional_id=MARKUP, transaction_timeout_ms=600_000)
        ids = producer["producer_id"], producer["producer_epoch"]
        self.call("AddPartitionsToTxn", 1, v3_and_below_transactional_id=MARKUP, v3_and_below_producer_id=ids[0],
                  v3_and_below_producer_epoch=ids[1], v3_and_below_topics=[{"name": "ledger", "partitions": [0]}])
        records = batch(TRANSACTIONAL, when=int(time.time() * 1000), producer=(*ids, 0))
        self.call("Produce", 8, acks=-1, timeout_ms=10_000, transactional_id=MARKUP,
                  topics=[{"name": "ledger", "partitions": [{"index": 0, "records": records}]}])
        self.visit("transactions", "#/transactions", MARKUP, "Ongoing", "10 min", "ledger-0")
        self.call("EndTxn", 1, transactional_id=MARKUP, producer_id=ids[0], producer_epoch=ids[1], committed=False)
        self.page.shows("No transaction is open.")
        line = self.console.get("records", topic="ledger", export="jsonl")["records"][0]
        self.equal("an export marks an aborted record", json.loads(line)["transaction"], "aborted")
        self.visit("transaction state", "#/topics/__transaction_state/records", '"state":"CompleteAbort"', '"topic":"ledger"')

    def delete_groups(self):
        page = self.page
        self.visit("topics with lag", "#/topics?sort=-lag", "no group")
        self.equal("topics have their largest lag", (page.rows()[0][0], page.rows()[0][7]), ("orders", "20"))
        self.visit("delete topic", "#/topics/orders/delete", "30 records", "billing (20 records unread)", "kafka-topics.sh")
        self.visit("delete group", f"#/groups/{QUOTED}/delete", "20 records left to read")
        page.fill(confirm="billing")
        self.equal("another name does not confirm", page.texts("button:disabled"), ["Delete the group"])
        page.fill(confirm=MARKUP)
        page.click("Delete the group")
        page.shows("was deleted")
        self.equal("the group is gone", MARKUP in self.tool("consumer-groups", "--list"), False)
        page.go("#/groups/billing/delete-offsets?topic=orders")
        page.click("Preview")
        page.fill(confirm="billing")
        page.review(self.checks, "delete offsets", self.pictures)
        page.click("Delete the offsets")
        page.shows("was deleted")
        self.checks.check("the log has the deleted offset", 'group "billing" in the topic "orders", orders-0 at 10' in self.log.read_text())
        if not self.cluster.java:
            self.run_preview("delete-offsets", group="modern", topic="orders", partition=0)
            self.console.post("delete-offsets", group="workers", topic="orders", confirm="workers", apply=True)
        self.equal("no offsets are left", self.console.get("topic", name="orders")["groups"]["items"], [])
        for group in [] if self.cluster.java else ["modern", "workers"]:
            answer = self.console.post("delete-group", group=group, confirm=group, apply=True)
            self.equal(f"{group} is deleted", (answer.get("error"), self.console.get("group", id=group)["error"]["kind"]),
                       (None, "not_found"))

    def group_records(self):
        records = self.console.get("records", topic="__consumer_offsets", limit=200)["records"]
        self.equal("all records of groups are decoded", [one for one in records if one["value"] and "decoded" not in one["value"]], [])
        kinds = {json.loads(one["key"]["decoded"])["type"] for one in records if one["value"]}
        self.equal("they are of all these kinds", len(kinds), 2 if self.cluster.java else 13)
        self.visit("consumer offsets", "#/topics/__consumer_offsets/records?where=key.group=billing", '"offset":10', "null",
                   "GroupMetadata")

    def delete_topics(self):
        page = self.page
        page.go("#/topics/a.b/delete")
        page.fill(confirm="a.b")
        self.run_preview("delete-topic", topic="a.b")
        eventually(lambda: self.cluster.topics("--create", "--topic", "a.b", "--partitions", "2").returncode == 0,
                   what="the topic is there again")
        page.click("Delete the topic")
        page.shows("has been created again")
        page.click("Preview")
        page.fill(confirm="a.b")
        page.click("Delete the topic")
        page.shows("was deleted with 2 partitions")
        eventually(lambda: self.tool("topics", "--list", "--topic", "a.*").split() == ["a-b"], what="only that topic is gone")
        self.equal("the log has both attempts", ["change made" in line for line in self.log.read_text().splitlines() if '"a.b"' in line],
                   [False, True])

    def missing_rights(self):
        self.tool("acls", "--add", "--allow-principal", "User:*", "--operation", "Describe", "--topic", "a-b")
        self.tool("acls", "--add", "--allow-principal", "User:*", "--operation", "DescribeConfigs", "--operation", "ClusterAction",
                  "--cluster")
        self.visit("acls denied", "#/security/acls", "lacks the right Describe on the cluster")
        self.page.go("#/brokers")
        self.page.shows("lacks the right Describe on the cluster", selector="[data-route=load]")
        self.page.wait("the load is unknown",
                       lambda: {cell for row in self.page.rows("[data-route=load]") for cell in row[1:]} == {"\u2013"})
        self.page.go("#/security?q=ann")
        self.equal("what cannot be read is unknown", self.page.rows(), [["ann", "\u2013", "\u2013", "1"]])
        self.page.go("#/topics/a-b/delete")
        self.page.fill(confirm="a-b")
        self.page.click("Delete the topic")
        self.page.shows("lacks the right Delete on the topic")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", type=pathlib.Path)
    parser.add_argument("--java", action="store_true")
    parser.add_argument("--pictures")
    options = parser.parse_args()
    if (jars := kafka_jars() if options.java else "") is None:
        return SKIPPED
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="console-admin-"))
        settings, java = (SETTINGS, [0]) if options.java else (SETTINGS + FEATURES, [])
        cluster = stack.enter_context(Cluster(options.binaries.resolve(), folder, settings, java, jars, count=1))
        cluster.start()
        walk = Walk(cluster, stack, options.pictures)
        walk.events()
        for step in walk.security, walk.transactions, walk.delete_groups, walk.group_records, walk.delete_topics, walk.missing_rights:
            step()
        return walk.checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
