#!/usr/bin/env python3
"""A topic is tiered, loses its bucket and gets it back. The console, the status, metrics, dashboards and alerts show each state.

Usage: tier_views.py BIN_DIRECTORY [PICTURES_DIRECTORY]
"""
import contextlib
import pathlib
import subprocess
import sys
import tempfile

import yaml

from harness.clients.console_browser import Browser
from harness.kafka_servers import Checks, require
from harness.manifests.dashboard_panels import BOARDS
from harness.manifests.helm_chart import CHART
from harness.monitored_cluster import OF_TIER, queries_of, series_of
from harness.servers.console_process import Console
from harness.servers.prometheus import Prometheus
from harness.servers.tiered_cluster import SECONDS, TieredCluster
from harness.waiting import eventually

TOPICS = "kafka_server_brokertopicmetrics_"
OF_BUCKET = {"millrace_broker_tier_bucket_failing", "millrace_broker_tier_bucket_expires_objects"}
RULES = {rule["alert"]: rule for rule in yaml.safe_load((CHART / "files/alerts.yaml").read_text())["groups"][0]["rules"]
         if OF_TIER.search(rule["expr"])}


class Views:
    def __init__(self, stack, binaries, pictures):
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="tier-views-")))
        self.cluster = stack.enter_context(TieredCluster(binaries, folder))
        self.cluster.start()
        self.pictures, self.checks = pictures, Checks("tier_views")
        labels = {"millrace_role": "broker", "millrace_cluster": "demo", "namespace": "default", "pod": "p"}
        target = {"targets": [f"127.0.0.1:{self.cluster.broker.admin_port}"], "labels": labels}
        self.prometheus = Prometheus(folder / "prometheus", [{"job_name": "brokers", "static_configs": [target]}])
        stack.callback(self.prometheus.stop)
        self.console = stack.enter_context(Console(binaries, "--bootstrap-server", self.cluster.addresses))
        self.page = stack.enter_context(Browser())

    def metrics(self):
        return "".join(filter(OF_TIER.search, self.cluster.broker.admin("/metrics").splitlines(keepends=True)))

    def names(self):
        return {line.split()[0] for line in self.metrics().splitlines() if not line.startswith("#")}

    def holds(self, what, condition):
        eventually(condition, SECONDS, 0.1, what=what)
        self.checks.check(what, True)

    def has(self, metric, value):
        self.holds(f"{metric} is {value} for the topic and in total", lambda: self.prometheus.values(metric) == [value, value])

    def alerts(self):
        """Those whose condition holds, whatever their delay."""
        return {name.removeprefix("Millrace") for name, rule in RULES.items() if self.prometheus.values(rule["expr"])}

    def sizes(self):
        topic = self.console.get("topic", name="t")["topic"]
        return topic["bytes"], topic["remote_bytes"]

    def untiered(self):
        self.cluster.topics("--create", "--topic", "local").check_returncode()
        self.checks.equal("an untiered broker reports only on its bucket", (self.names(), self.cluster.status().get("tier")),
                          (OF_BUCKET, None))
        self.page.load(self.console.address)
        self.page.go("#/topics")
        self.page.shows("local")
        self.checks.check("nor is there a column", "In the bucket" not in self.page.text())

    def tiered(self):
        cluster = self.cluster
        cluster.create_topic()
        cluster.write(10)
        cluster.wait_for_bucket(10)
        size = max(cluster.directory.glob("*.log")).stat().st_size
        self.has(TOPICS + "remotelogsizebytes", 9 * size)
        self.has(TOPICS + "remotelogmetadatacount", 9)
        self.has(TOPICS + "remotecopyrequests_total", 9)
        self.has(TOPICS + "remotecopylagbytes", 0)
        self.holds("the local start is reported", lambda: self.prometheus.values("millrace_broker_tier_local_start_offset") == [8])
        cluster.kcat("-C", "-t", "t", "-o", "4", "-e").check_returncode()
        self.holds("reads are counted", lambda: self.prometheus.values(f"{TOPICS}remotefetchbytes_total >= {4 * size}"))
        queries = [*filter(OF_TIER.search, (query for board in BOARDS.values() for query in queries_of(board))),
                   *(series for rule in RULES.values() for series in series_of(rule))]
        self.holds(f"all {len(queries)} expressions have data", lambda: queries and all(map(self.prometheus.values, queries)))
        self.holds("no alert holds", lambda: not self.alerts())
        linted = subprocess.run(["promtool", "check", "metrics"], input=self.metrics(), capture_output=True, text=True, check=False)
        self.checks.equal("the metrics follow the rules of Prometheus", (linted.returncode, linted.stderr), (0, ""))
        self.checks.equal("the status", cluster.status()["tier"], {"partitions": 1, "partitionsWithProblem": 0, "problems": []})

        self.holds("the console has both sizes", lambda: self.sizes() == (2 * size, 9 * size))
        self.page.wait("only one topic has a size in the bucket", lambda: [bool(row[-1]) for row in self.page.rows()] == [False, True])
        self.page.review(self.checks, "tiered topics", self.pictures)
        self.page.go("#/topics/t")
        self.page.shows("Local size", "In the bucket")
        self.page.review(self.checks, "tiered topic", self.pictures)

    def outage(self):
        cluster = self.cluster
        away = cluster.bucket.rename(cluster.folder / "away")
        cluster.write(4)
        self.has(TOPICS + "remotecopylagsegments", 4)
        self.has("millrace_broker_tier_problem_partitions", 1)
        with subprocess.Popen(["kcat", "-b", cluster.addresses, "-C", "-t", "t", "-o", "beginning"], stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL) as consumer, contextlib.ExitStack() as stack:
            stack.callback(consumer.kill)
            self.holds("four alerts hold", lambda: self.alerts() == {"UploadsBehind", "BucketFails", "BucketUnusable", "RemoteReadsFail"})
        (problem,) = cluster.status()["tier"]["problems"]
        self.checks.check("the status names the bucket", problem["topic"] == "t" and str(cluster.bucket) in problem["message"], problem)
        self.page.shows("Partition 0 on broker 0 has a problem with the bucket", str(cluster.bucket))
        self.page.review(self.checks, "topic without its bucket", self.pictures)
        self.page.go("#/topics?problems=1")
        self.page.shows("Bucket problem")
        self.page.go("#/")
        self.page.shows("Degraded", "The partition t-0 has a problem with the bucket.")
        away.rename(cluster.bucket)
        self.has(TOPICS + "remotecopylagsegments", 0)
        self.holds("only the past reads keep their alert", lambda: self.alerts() == {"RemoteReadsFail"})
        self.page.shows("Healthy")

    def deleted(self):
        self.cluster.topics("--delete", "--topic", "t").check_returncode()
        self.holds("the metrics go with the last tiered partition", lambda: self.names() == OF_BUCKET)


def main(binaries, pictures=None):
    require("prometheus", "promtool")
    with contextlib.ExitStack() as stack:
        views = Views(stack, pathlib.Path(binaries).resolve(), pictures)
        for step in views.untiered, views.tiered, views.outage, views.deleted:
            step()
    return views.checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
