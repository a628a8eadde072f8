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
import urllib.parse

from harness.clients.console_browser import NARROW, Browser
from harness.faults.incident import SETTINGS, Incident
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks
from harness.servers.console_process import Console
from harness.waiting import eventually

SECRET = "correct-horse"
ODD_GROUPS = ["etl\x15touch pasted\n", "--all-groups", "a,b.*'\u202e"]
HIDDEN_WIDTH = "const table = document.querySelector('.scroll'); return table.scrollWidth - table.clientWidth"


class ConsoleIncident(Incident):
    def __init__(self, cluster, console, log):
        super().__init__(cluster, console, Checks("console_incident"))
        self.log = log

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
                          len(lines) == len(wanted) and all(map(re.search, wanted, lines, strict=True)), lines)
        self.checks.check("the log has no secret", SECRET not in self.log.read_text())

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
            incident = ConsoleIncident(cluster, console, log)
            for step in (incident.fill, incident.commands, incident.trace, incident.transactions, incident.offsets_outside, incident.hold,
                         incident.outage):
                step()
            incident.pages(pictures)
    return incident.checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
