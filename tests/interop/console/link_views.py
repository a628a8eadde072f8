#!/usr/bin/env python3
"""A link copies, stops, loses its source and fails over. The console, the metrics, the dashboards and the alerts show each state.

Usage: link_views.py BIN_DIRECTORY [PICTURES_DIRECTORY]
"""
import contextlib
import pathlib
import subprocess
import sys
import tempfile

import yaml

from harness.clients.console_browser import Browser
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks, require
from harness.manifests.dashboard_panels import BOARDS
from harness.manifests.helm_chart import CHART
from harness.monitored_cluster import OF_LINKS, queries_of, series_of
from harness.servers.console_process import Console
from harness.servers.prometheus import Prometheus
from harness.waiting import eventually

SECONDS = 60
SETTINGS = ["min.insync.replicas=1", "default.replication.factor=1", "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
            "zookeeper.session.timeout.ms=6000"]
GROUPS = "<img src=x><u>g</u>|.*"
TOPICS, PARTITIONS = "section[aria-label=Topics]", "section[aria-label='Partitions with a problem']"
RULES = {rule["alert"]: rule for rule in yaml.safe_load((CHART / "files/alerts.yaml").read_text())["groups"][0]["rules"]
         if OF_LINKS in rule["expr"]}


class Views:
    def __init__(self, stack, binaries, pictures):
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="link-views-")))
        self.old, self.new = (stack.enter_context(Cluster(binaries, folder / name, SETTINGS, count=1)) for name in ("old", "new"))
        self.old.start()
        self.new.start()
        self.binaries, self.pictures, self.checks = binaries, pictures, Checks("link_views")
        labels = {"millrace_role": "broker", "millrace_cluster": "demo", "namespace": "default", "pod": "new"}
        target = {"targets": [f"127.0.0.1:{self.new.brokers[0].admin_port}"], "labels": labels}
        self.prometheus = Prometheus(folder / "prometheus", [{"job_name": "brokers", "static_configs": [target]}])
        stack.callback(self.prometheus.stop)
        self.console = stack.enter_context(Console(binaries, "--bootstrap-server", self.new.addresses))
        self.page = stack.enter_context(Browser())

    def link(self, action, *words):
        subprocess.run([self.binaries / "millrace", "link", action, "old", "--bootstrap-server", self.new.addresses, *words], check=True,
                       timeout=SECONDS)

    def metrics(self):
        return self.new.brokers[0].admin("/metrics")

    def holds(self, what, condition):
        eventually(condition, SECONDS, 0.1, what=what)
        self.checks.check(what, True)

    def has(self, series, *values):
        self.holds(f"{series} is {values or 'absent'}", lambda: self.prometheus.values(OF_LINKS + series) == list(values))

    def alerts(self):
        """Those whose condition holds, whatever their delay."""
        return {name.removeprefix("MillraceLink") for name, rule in RULES.items() if self.prometheus.values(rule["expr"])}

    def review(self, name):
        self.page.review(self.checks, name, self.pictures)

    def without_links(self):
        self.checks.check("a cluster without links has no metrics of them", OF_LINKS not in self.metrics())
        self.page.load(self.console.address)
        self.holds("the console has asked for links", lambda: "links" in self.console.get("links"))
        self.page.shows("Healthy")
        self.checks.check("it has no tab for them", "Links" not in self.page.texts(".top .tabs a"))

    def mirroring(self):
        for topic in "orders", "clicks":
            self.old.topics("--create", "--topic", topic, "--partitions", "2").check_returncode()
            self.old.kcat("-P", "-t", topic, lines="record\n" * 100).check_returncode()
        self.new.topics("--create", "--topic", "local").check_returncode()
        self.link("create", "--source", self.old.addresses, "--topics", "orders|clicks", "--groups", GROUPS)
        self.has("topic_lag_records", 0, 0)
        self.has('state{state="mirroring"}', 1)
        queries = [query for board in BOARDS.values() for query in queries_of(board) if OF_LINKS in query]
        queries += [series for rule in RULES.values() for series in series_of(rule) if "promoted" not in series]
        self.holds(f"all {len(queries)} expressions about links have data", lambda: queries and all(map(self.prometheus.values, queries)))
        self.holds("no alert holds", lambda: not self.alerts())
        own = "".join(line for line in self.metrics().splitlines(keepends=True) if OF_LINKS in line)
        linted = subprocess.run(["promtool", "check", "metrics"], input=own, capture_output=True, text=True, check=False)
        self.checks.equal("the metrics follow the rules of Prometheus", (linted.returncode, linted.stderr), (0, ""))

        self.page.click("Links")
        self.page.wait("the link is listed", lambda: [row[:6] for row in self.page.rows()] ==
                       [["old", "Mirroring", self.old.addresses, "2", "0", "0"]])
        self.review("links")
        self.page.go("#/topics")
        self.checks.equal("mirror topics are marked", [row[0] for row in self.page.rows()], ["clicks Mirror", "local", "orders Mirror"])
        self.review("mirror topics")
        self.page.click("orders")
        self.page.shows("This topic is a mirror")
        self.page.click("old")
        self.page.shows("Link old", GROUPS, "orders|clicks")
        self.checks.equal("the link's topics", [row[:5] for row in self.page.rows(TOPICS)],
                          [[topic, "Mirroring", "", "2", "0"] for topic in ("clicks", "orders")])
        self.review("link")

    def stopped(self):
        self.old.topics("--delete", "--topic", "clicks").check_returncode()
        self.has('topic_stopped_partitions{topic="clicks"}', 2)
        self.holds("the alert of stopped partitions holds", lambda: "Stopped" in self.alerts())
        self.page.shows("clicks-0", "clicks-1", "millrace link failover old --topics clicks", selector=PARTITIONS)
        self.review("stopped link")
        self.page.go("#/")
        self.page.shows("Degraded", "The link old has 2 stopped partitions.")
        self.link("failover", "--topics", "clicks")
        self.has("stopped_partitions", 0)

    def source_lost(self):
        self.old.brokers[0].kill()
        self.has('topic_lag_unknown{topic="orders"}', 1)
        self.has("lag_records")
        self.holds("the alerts of an unknown lag and of a problem hold", lambda: {"LagUnknown", "CopyingFails"} <= self.alerts())
        self.page.go("#/links/old")
        self.page.shows("Lag unknown", "The source:")
        self.checks.equal("an unknown lag is a dash", [(row[1], row[4]) for row in self.page.rows(TOPICS)],
                          [("Failed over", "ended"), ("Mirroring", "–")])
        self.review("link without a source")

    def ended(self):
        self.link("failover")
        self.has('state{state="failed-over"}', 1)
        self.holds("no alert holds after the failover", lambda: not self.alerts())
        self.page.go("#/topics")
        self.page.wait("no topic is marked", lambda: [row[0] for row in self.page.rows()] == ["clicks", "local", "orders"])
        self.link("delete")
        self.holds("the metrics go with the link", lambda: OF_LINKS not in self.metrics())
        self.page.wait("the tab goes with the link", lambda: "Links" not in self.page.texts(".top .tabs a"))
        self.page.go("#/links/old")
        self.page.shows("There is no link old.")
        self.review("deleted link")


def main(binaries, pictures=None):
    require("prometheus", "promtool")
    with contextlib.ExitStack() as stack:
        views = Views(stack, pathlib.Path(binaries).resolve(), pictures)
        for step in views.without_links, views.mirroring, views.stopped, views.source_lost, views.ended:
            step()
    return views.checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
