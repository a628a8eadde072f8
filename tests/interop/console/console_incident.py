#!/usr/bin/env python3
"""During an incident the console names each problem and marks partial sums, and its log says who has changed what.

Usage: console_incident.py BIN_DIRECTORY [PICTURES_DIRECTORY]
"""
import base64
import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import urllib.parse

from harness.clients.console_browser import NARROW, Browser
from harness.clients.kafka_asker import batch
from harness.kafka_cluster import Cluster
from harness.kafka_messages import Caller, errors_of
from harness.kafka_servers import Checks
from harness.servers.console_process import Console
from harness.waiting import eventually

SETTINGS = ["offsets.topic.num.partitions=1", "offsets.topic.replication.factor=2", "transaction.state.log.num.partitions=1",
            "transaction.state.log.replication.factor=2", "transaction.state.log.min.isr=1", "min.insync.replicas=1"]
SECRET = "correct-horse"
ODD_GROUPS = ["etl\x15touch pasted\n", "--all-groups", "a,b.*'\u202e"]
TRANSACTIONAL = 0x10
HIDDEN_WIDTH = "const table = document.querySelector('.scroll'); return table.scrollWidth - table.clientWidth"


class Incident:
    def __init__(self, cluster, console, log):
        self.cluster = cluster
        self.console = console
        self.log = log
        self.checks = Checks("console_incident")
        self.equal = self.checks.equal

    def call(self, api, version, **request):
        """The answer of the broker that can serve the request."""
        def attempt():
            for broker in self.cluster.brokers:
                with Caller(broker.port) as caller:
                    if not errors_of(response := caller.call(api, version, **request)):
                        return response
            return None
        return eventually(attempt, what=f"{api} succeeds")

    def tool(self, name, *words):
        done = self.cluster.tool(name, *words)
        assert done.returncode == 0, done.stdout + done.stderr

    def produce(self, topic, records, **request):
        self.call("Produce", 8, acks=-1, timeout_ms=10_000, topics=[{"name": topic, "partitions": [{"index": 0, "records": records}]}],
                  **request)

    def commit(self, group, **offsets):
        topics = [{"name": name, "partitions": [{"partition_index": 0, "committed_offset": at}]} for name, at in offsets.items()]
        self.call("OffsetCommit", 7, group_id=group, topics=topics)

    def group(self, name):
        return self.console.get("group", id=name).get("group", {})

    def names(self, what, *words):
        def holds():
            return any(all(word in problem["message"] for word in words) for problem in self.console.get("overview")["problems"])
        eventually(holds, what=what)
        self.checks.check(what, True)

    def fill(self):
        for name, replicas in ("payments", "0:1"), ("single", "1"), ("ledger", "0"), ("trimmed", "0"):
            self.tool("kafka-topics.sh", "--create", "--topic", name, "--replica-assignment", replicas,
                      "--config", "retention.ms=604800000")
        self.tool("kafka-topics.sh", "--create", "--topic", "table", "--replica-assignment", "0", "--config", "cleanup.policy=compact")
        for name, count in ("payments", 10), ("single", 1000), ("trimmed", 30):
            self.cluster.kcat("-P", "-t", name, lines="\x1b[31mred\x1b[0m \u202etext\n" * count)
        for kind in 0, 1:
            self.call("FindCoordinator", 2, key="any", key_type=kind)
        self.commit("wide", payments=0, single=0)
        eventually(lambda: self.group("wide").get("lag") == 1010, what="the whole lag is shown")
        eventually(lambda: self.console.get("overview")["health"] == "ok", what="an idle group is no problem")
        eventually(lambda: self.console.get("topic", name="payments")["topic"]["cleanup_policy"] == "delete", what="retention is shown")

    def commands(self):
        for name in ODD_GROUPS:
            self.commit(name, payments=1)
            preview = self.console.post("reset-offsets", group=name, topic="payments", to="latest")
            self.equal(f"the preview for {name!a} has a printable command, and totals the records",
                       (preview["command"].isprintable(), preview["skipped"]), (True, 9))
            subprocess.run(["bash", "-c", preview["command"]], check=True, timeout=30, stdout=subprocess.DEVNULL, cwd=self.cluster.folder,
                           env={"PATH": f"{self.cluster.binaries}:{os.environ['PATH']}"})
            eventually(lambda name=name: self.group(name)["lag"] == 0, what="the command resets that group")
        self.equal("the commands reset no other group", self.group("wide")["lag"], 1010)
        preview = self.console.post("send-record", topic="payments", value="a\rb")
        self.equal("a record with a line break has no command", (preview["command"], len(preview["warnings"])), ("", 1))

    def trace(self):
        setting = {"topic": "payments", "name": "min.insync.replicas", "value": "2"}
        self.checks.check("a preview warns of refused writes", "refused" in self.console.post("change-setting", **setting)["warnings"][0])
        self.equal("a preview is not logged", self.log.read_text(), "")
        self.console.post("change-setting", apply=True, **setting)
        self.console.post("change-setting", apply=True, broker=0, name="ssl.key.password", value=SECRET)
        self.console.post("create-topic", apply=True, name="made", partitions=1, replication=1)
        self.console.post("send-record", apply=True, topic="payments", value=SECRET)
        self.console.post("reset-offsets", apply=True, group=ODD_GROUPS[0], topic="payments", to="latest")
        with contextlib.suppress(OSError):
            self.console.get("topics", authorization="Basic " + base64.b64encode(f"eve\n:{SECRET}".encode()).decode())
        lines = self.log.read_text().splitlines()
        wanted = [r'made for user "ann" at 127.0.0.1: .*"min.insync.replicas" of the topic "payments" from "1" to "2"',
                  r'failed .*"ssl.key.password" of the broker "0" from \[hidden\] to \[hidden\]$', r'made .*create the topic "made"',
                  r'made .*"payments", partition 0, offset 10', r'made .*"etl<U\+0015>touch pasted\\n".*from 10 to 11',
                  r'login refused for user "eve\\n" at 127.0.0.1']
        self.checks.check("each change and each refused login has one line",
                          len(lines) == len(wanted) and all(map(re.search, wanted, lines)), lines)
        self.checks.check("the log has no secret", SECRET not in self.log.read_text())

    def transactions(self):
        producer = self.call("InitProducerId", 1, transactional_id="tx", transaction_timeout_ms=600_000)
        ids = producer["producer_id"], producer["producer_epoch"]
        for sequence, commits in enumerate([True, False, None]):
            self.call("AddPartitionsToTxn", 1, v3_and_below_transactional_id="tx", v3_and_below_producer_id=ids[0],
                      v3_and_below_producer_epoch=ids[1], v3_and_below_topics=[{"name": "ledger", "partitions": [0]}])
            self.produce("ledger", batch(TRANSACTIONAL, when=int(time.time() * 1000), producer=(*ids, sequence)), transactional_id="tx")
            if commits is not None:
                self.call("EndTxn", 1, transactional_id="tx", producer_id=ids[0], producer_epoch=ids[1], committed=commits)
        self.produce("ledger", batch(when=int(time.time() * 1000)))
        for start in "oldest", "newest":
            records = self.console.get("records", topic="ledger", **{"from": start})["records"]
            self.equal(f"the {start} records show what became of their transactions", [one.get("transaction") for one in records],
                       ["committed", "aborted", "open", None])
        self.commit("reader", ledger=4)
        self.names("an open transaction stalls a group", "reader", "transaction", "ledger-0")

    def offsets_outside(self):
        self.commit("ahead", trimmed=1_000_000)
        self.commit("late", trimmed=5)
        self.call("DeleteRecords", 1, timeout_ms=10_000, topics=[{"name": "trimmed", "partitions": [{"partition_index": 0, "offset": 20}]}])
        self.names("an offset beyond the end", "ahead", "beyond the end")
        self.names("records that were deleted unread", "late", "15 records")
        self.equal("their lags", [self.group(name)["lag"] for name in ("ahead", "late")], [None, 10])

    def hold(self):
        self.tool("kafka-configs.sh", "--alter", "--broker-defaults", "--add-config", "millrace.retention.hold=true")
        self.names("retention is on hold", "on hold on brokers 0, 1")

    def outage(self):
        self.cluster.brokers[1].stop()
        self.names("a topic refuses writes", "payments refuses writes")
        eventually(lambda: [self.group("wide").get(name) for name in ("lag", "lag_partial")] == [11, True], what="a partial lag is marked")
        self.equal("the directory of the stopped broker", self.console.get("broker", id=1)["log_dirs"][0]["state"], "unknown")
        self.equal("the stored bytes are partial", self.console.get("overview")["counts"]["bytes_partial"], True)

    def pages(self, pictures):
        with Browser() as page:
            page.load(self.console.url.replace("://", f"://ann:{SECRET}@"))
            page.load(self.console.url)
            for name, fragment, *wanted in [
                    ("incident", "#/", "Critical", "refuses writes", "partial", "internal"),
                    ("groups", "#/groups", "Records lost", "Open transaction", "Beyond the end", "payments", "<U+202E>", "<U+000A>"),
                    ("group", "#/groups/wide", "No leader", "partial"),
                    ("odd group", f"#/groups/{urllib.parse.quote(ODD_GROUPS[2], safe='')}", "payments"),
                    ("topics", "#/topics", "Refuses writes", "7 days", "compacted"), ("topic", "#/topics/payments", "refused"),
                    ("colored records", "#/topics/payments/records", "<U+001B>[31mred", "<U+202E>text"),
                    ("transactions", "#/topics/ledger/records", "Aborted", "Open"), ("stopped broker", "#/brokers/1", "Unknown"),
                    ("units", "#/brokers/0/settings?all=1&q=log.", "no limit", "1 GiB")]:
                page.go(fragment)
                page.shows(*wanted)
                page.review(self.checks, name, pictures)
            page.resize(NARROW)
            for fragment in "#/topics", "#/groups", "#/brokers/0/settings?all=1&q=log.":
                page.go(fragment)
                self.equal(f"no column of {fragment} is off a narrow screen", page.run(HIDDEN_WIDTH), 0)
            self.equal("the header has the name", page.text(".session strong"), "Staging")


def main(binaries, pictures=None):
    with tempfile.TemporaryDirectory() as folder, Cluster(pathlib.Path(binaries).resolve(), folder, SETTINGS, count=2) as cluster:
        cluster.start(controller=0)
        log, logins = cluster.folder / "console.log", cluster.folder / "logins"
        logins.write_text(f"ann:{SECRET}\n")
        words = ["--bootstrap-server", cluster.addresses, "--allow-changes", "--login-file", logins, "--name", "Staging"]
        with log.open("w") as errors, Console(binaries, *words, login=f"ann:{SECRET}", errors=errors) as console:
            incident = Incident(cluster, console, log)
            for step in (incident.fill, incident.commands, incident.trace, incident.transactions, incident.offsets_outside, incident.hold,
                         incident.outage):
                step()
            incident.pages(pictures)
    return incident.checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
