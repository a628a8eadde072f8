#!/usr/bin/env python3
"""A backup misses a partition, loses its bucket, meets a clone and is restored. The console, the metrics and the alerts show each state.

Usage: backup_views.py BIN_DIRECTORY [PICTURES_DIRECTORY]
"""
import contextlib
import pathlib
import shutil
import subprocess
import sys
import tempfile

import yaml

from harness.clients.aged_router import CONTROLLER, Router
from harness.clients.console_browser import Browser
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks, require
from harness.manifests.dashboard_panels import BOARDS
from harness.manifests.helm_chart import CHART
from harness.monitored_cluster import OF_BACKUP, queries_of, series_of
from harness.servers.console_process import Console
from harness.servers.prometheus import Prometheus
from harness.waiting import eventually

SECONDS = 60
SETTINGS = ["min.insync.replicas=1", "default.replication.factor=1", "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
            "zookeeper.session.timeout.ms=6000", "millrace.backup.secret=the-secret-of-the-backup",
            "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true"]
RESTORE, CONFIRM, RESUME = 4, 5, 6  # BackupAction
RULES = {rule["alert"]: rule for rule in yaml.safe_load((CHART / "files/alerts.yaml").read_text())["groups"][0]["rules"]
         if OF_BACKUP in rule["expr"]}
MARKUP = "<img src=x><u>cause</u>"
# A real restore of a few records ends before the page has asked twice.
SLOW_RESTORE = """const [text] = arguments;
    const real = window.fetch;
    const restore = {id: "1", source: text, cut: null, topic: text, new_name: text, state: "copying", problem: text, done_bytes: 1024,
                     total_bytes: 4096, time_left_ms: 7000, report: [text]};
    const answer = {exists: true, backup: null, closed: false, conflict: false, problem: "",
                    restores: {total: 1, offset: 0, items: [restore]}};
    window.fetch = async (url, options) => url.pathname.endsWith("/backup") ? Response.json(answer) : real(url, options);"""


def order(cluster, action, **fields):
    with contextlib.closing(Router(cluster.addresses)) as router:
        ticket = 0
        while ticket := router.call(CONTROLLER, "RunBackupCommand", 0, action=action, ticket=ticket, **fields)["ticket"]:
            pass


def metrics_of(broker):
    return "".join(line for line in broker.admin("/metrics").splitlines(keepends=True) if OF_BACKUP in line)


class Views:
    """The cluster `old` has the backup, and its broker 0 is the controller. The cluster `new` has none, and is restored from it."""

    def __init__(self, stack, binaries, pictures):
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="backup-views-")))
        self.bucket = self.folder / "bucket"
        self.bucket.mkdir()
        settings = [*SETTINGS, f"millrace.bucket.url=file://{self.bucket}"]
        self.old = stack.enter_context(Cluster(binaries, self.folder / "old", count=2,
                                               settings=[*settings, "millrace.backup.enable=true", "millrace.backup.interval.ms=300"]))
        self.new = stack.enter_context(Cluster(binaries, self.folder / "new", settings, count=1))
        self.old.start(controller=0)
        self.new.start()
        self.pictures, self.checks = pictures, Checks("backup_views")
        targets = [{"targets": [f"127.0.0.1:{broker.admin_port}"],
                    "labels": {"millrace_role": "broker", "millrace_cluster": name, "namespace": "default", "pod": f"{name}-{broker.id}"}}
                   for name, cluster in (("demo", self.old), ("new", self.new)) for broker in cluster.brokers]
        self.prometheus = Prometheus(self.folder / "prometheus", [{"job_name": "brokers", "static_configs": targets}])
        stack.callback(self.prometheus.stop)
        self.console, self.new_console = (stack.enter_context(Console(binaries, "--bootstrap-server", cluster.brokers[0].address))
                                          for cluster in (self.old, self.new))
        self.page = stack.enter_context(Browser())

    def holds(self, what, condition):
        eventually(condition, SECONDS, 0.1, what=what)
        self.checks.check(what, True)

    def has(self, series, *values):
        self.holds(f"{series} is {values or 'absent'}", lambda: self.prometheus.values(OF_BACKUP + series) == list(values))

    def has_alerts(self, *names):
        """The conditions of these alerts hold, whatever their delay."""
        wanted = ["Millrace" + name for name in names]
        self.holds(f"the alerts are {wanted}", lambda: [name for name in RULES if self.prometheus.values(RULES[name]["expr"])] == wanted)

    def shows(self, name, problem, *wanted):
        """The overview names the problem, and leads to the page with the details."""
        self.page.go("#/")
        self.page.shows(problem)
        self.page.click("Show the backup")
        self.page.shows(*wanted)
        self.page.review(self.checks, name, self.pictures)

    def write(self):
        self.old.kcat("-P", "-t", "orders", "-p", "0", lines="record\n" * 100).check_returncode()

    def await_cut(self):
        """Writes records, and waits for a whole cut after them."""
        def last():
            return (self.console.get("backup").get("backup") or {}).get("last_whole_cut")

        before = eventually(last, SECONDS, 0.1, what="there is a whole cut")
        self.write()
        self.holds("another whole cut is taken", lambda: (last() or before)["number"] > before["number"])

    def without_backup(self):
        self.checks.equal("a cluster without a backup has no metrics of it", metrics_of(self.new.brokers[0]), "")
        self.page.load(self.new_console.address)
        self.holds("the console has asked for the backup", lambda: self.new_console.get("backup").get("exists") is False)
        self.page.shows("Healthy")
        self.checks.check("it has no tab and no figure", "backup" not in self.page.text("body").lower())

    def working(self):
        self.old.topics("--create", "--topic", "orders", "--replica-assignment", "0,1").check_returncode()
        self.await_cut()
        self.holds("only the controller reports the age", lambda: len(self.prometheus.values(f"{OF_BACKUP}age_seconds < 10")) == 1)
        self.holds("both brokers report holds", lambda: len(self.prometheus.values(OF_BACKUP + 'hold_seconds{quantile="0.99"} > 0')) == 2)
        self.holds("uploads are counted", lambda: self.prometheus.values(f"{OF_BACKUP}uploaded_bytes_total >= 600"))
        queries = [*(query for board in BOARDS.values() for query in queries_of(board) if OF_BACKUP in query and "_done_" not in query),
                   *(series for rule in RULES.values() for series in series_of(rule))]
        self.holds(f"all {len(queries)} expressions have data", lambda: queries and all(map(self.prometheus.values, queries)))
        self.has_alerts()
        linted = subprocess.run(["promtool", "check", "metrics"], input=metrics_of(self.old.brokers[0]), capture_output=True, text=True,
                                check=False)
        self.checks.equal("the metrics follow the rules of Prometheus", (linted.returncode, linted.stderr), (0, ""))
        self.page.load(self.console.address)
        self.page.shows("Healthy", "Age of the backup")
        self.page.review(self.checks, "overview with a backup", self.pictures)
        self.page.click("Backup")
        self.page.shows("A restore would lose", "Restorable", "Last verified", "restore --topic NAME", str(self.bucket), "300 ms", "7 days")

    def missed(self):
        self.old.brokers[1].stop()
        self.write()
        self.has("missed_partitions", 1)
        self.shows("partial cut", "has missed 1 partition.", "Partial", "orders-1")
        self.old.brokers[1].start()
        self.has("missed_partitions", 0)

    def outage(self):
        away = self.bucket.rename(self.folder / "away")
        self.write()
        self.has("problem", 1)
        self.holds("the age rises", lambda: self.prometheus.values(f"{OF_BACKUP}age_seconds > 3"))
        self.shows("backup without its bucket", "The backup has a problem.", "Problem:")
        self.old.brokers[1].stop()
        self.old.brokers[0].stop()
        self.old.start(controller=0)
        self.has("age_seconds")
        self.has_alerts("BackupTooOld", "BackupProblem")
        away.rename(self.bucket)
        self.has("problem", 0)
        self.has_alerts()

    def conflict(self):
        """The cluster goes back to a copy of its disks, so the bucket has cuts that it does not know."""
        def while_stopped(change):
            for server in *reversed(self.old.brokers), self.old.zookeeper:
                server.stop()
            change()
            self.old.zookeeper.start()
            self.old.start(controller=0)

        def go_back():
            shutil.rmtree(self.old.folder)
            (self.folder / "clone").rename(self.old.folder)

        while_stopped(lambda: shutil.copytree(self.old.folder, self.folder / "clone"))
        self.await_cut()
        self.await_cut()
        while_stopped(go_back)
        self.holds("the conflict raises its alert", lambda: self.prometheus.values(RULES["MillraceBackupConflict"]["expr"]))
        self.shows("conflict", "another cluster has written to it", "millrace backup resume")
        order(self.old, RESUME)
        self.await_cut()
        self.has_alerts()

    def one_topic(self):
        order(self.old, RESTORE, topic="orders", new_name="orders-again")
        self.page.shows("The topic orders as orders-again", "Done", "retention")
        self.page.review(self.checks, "restored topic", self.pictures)
        self.page.run(SLOW_RESTORE, MARKUP)
        self.page.shows("Copying", "1 KiB of 4 KiB", "7 s", MARKUP)
        self.page.review(self.checks, "running restore", self.pictures)

    def whole_cluster(self):
        order(self.new, RESTORE)
        self.has_alerts("RestoreUnconfirmed")
        self.has('restore_state{state="unconfirmed",topic=""}', 1)
        self.holds("the restored bytes are counted", lambda: self.prometheus.values(OF_BACKUP + 'restored_bytes_total{pod="new-0"} >= 600'))
        self.page.load(self.new_console.address)
        (restore,) = eventually(lambda: [one for one in self.new_console.get("backup")["restores"]["items"] if one["report"]], SECONDS, 0.1,
                                what="the console has the report")
        self.shows("unconfirmed restore", "The restore is not confirmed", "The whole cluster", "millrace backup confirm",
                   restore["report"][0])
        order(self.new, CONFIRM)
        self.has_alerts()
        self.page.shows("Done")
        self.page.go("#/")
        self.page.shows("Healthy")

    def without_right(self):
        self.new.tool("kafka-acls.sh", "--add", "--cluster", "--allow-principal", "User:*", "--operation",
                      "ClusterAction").check_returncode()
        self.page.wait("the tab goes", lambda: "Backup" not in self.page.texts(".top .tabs a"))
        self.page.shows("Healthy")
        self.page.go("#/backup")
        self.page.shows("Not authorized", "Describe on the cluster")
        self.page.review(self.checks, "backup without the right", self.pictures)


def main(binaries, pictures=None):
    require("prometheus", "promtool")
    with contextlib.ExitStack() as stack:
        views = Views(stack, pathlib.Path(binaries).resolve(), pictures)
        for step in (views.without_backup, views.working, views.missed, views.outage, views.conflict, views.one_topic, views.whole_cluster,
                     views.without_right):
            step()
    return views.checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
