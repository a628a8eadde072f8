#!/usr/bin/env python3
"""Walks the console's pages in Chromium on three brokers, makes each kind of change, and watches the drill without a reload.

Usage: console_pages.py BIN_DIRECTORY [--java] [--pictures DIRECTORY]. With --java the servers are Apache Kafka and Apache ZooKeeper.
"""
import argparse
import contextlib
import json
import pathlib
import subprocess
import sys
import tempfile
import time
import urllib.parse

from kazoo.client import KazooClient
from selenium.webdriver.common.keys import Keys

from harness.clients.console_browser import Browser
from harness.ensemble import Ensemble
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks, kafka_jars
from harness.servers.console_process import Console
from harness.zk_servers import SKIPPED

# It has no slash, so that it can name a znode.
MARKUP = "<img src=x onerror=alert(1)><u>&amp;\"'%#?"
QUOTED = urllib.parse.quote(MARKUP, safe="")
ORDER = '{"id":12345678901234567890,"items":[{"name":"<u>tea</u>","price":1.10}],"notes":{}}'
LAID_OUT = """{
  "id": 12345678901234567890,
  "items": [
    {
      "name": "<u>tea</u>",
      "price": 1.10
    }
  ],
  "notes": {}
}"""
SECRET = "correct-horse"
EVENTS = 120
SETTINGS = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true",
            "offsets.topic.num.partitions=1", "auto.create.topics.enable=false"]
FEATURES = ["millrace.new.cluster.features=true", "share.coordinator.state.topic.num.partitions=1"]
# The answers to a search that takes 20 calls. Every two of them have the same warning.
SLOW_SEARCH = """const real = window.fetch;
    let calls = 0;
    window.fetch = async (url, options) => {
        if (url.searchParams.get("q") !== "slow") return real(url, options);
        const warnings = [`Warning ${calls++ >> 1}.`];
        return Response.json({records: [], cursor: `${calls}`, earlier: null, at_end: calls >= 20, scanned: 1, skipped: 0, warnings});
    };"""
MAP = "[data-route=partitions]"


class Walk:
    def __init__(self, cluster, stack, pictures):
        self.cluster = cluster
        self.stack = stack
        self.pictures = pictures
        self.checks = Checks("console_pages")
        self.kinds = {MARKUP: "classic"} if cluster.java else {MARKUP: "classic", "modern": "consumer", "workers": "share"}
        self.fill_cluster()
        self.console = self.start_console("--zookeeper", cluster.zookeeper.address, "--allow-changes")
        self.page = stack.enter_context(Browser())

    def start_console(self, *words):
        return self.stack.enter_context(Console(self.cluster.binaries, "--bootstrap-server", self.cluster.addresses, *words))

    def tool(self, name, *words):
        done = self.cluster.tool(name, *words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def send(self, topic, data, *words):
        subprocess.run(["kcat", "-b", self.cluster.addresses, "-P", "-t", topic, "-p", "0", *words], input=data, check=True, timeout=30)

    def consume(self, tool, *words):
        command = [self.cluster.binaries / tool, "--bootstrap-server", self.cluster.addresses, "--topic", "orders", *words]
        process = self.stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.stack.callback(process.kill)

    def fill_cluster(self):
        self.tool("kafka-topics.sh", "--create", "--topic", "orders", "--replica-assignment", "0:1:2,1:2:0,2:0:1",
                  "--config", "retention.ms=123456789")
        for name in "events", "payroll":
            self.tool("kafka-topics.sh", "--create", "--topic", name, "--partitions", "1")
        self.send("payroll", b"salaries\n")
        self.tool("kafka-acls.sh", "--add", "--topic", "payroll", "--allow-principal", "User:*", "--operation", "Describe")
        self.send("orders", f"{MARKUP}|{ORDER}\n".encode(), "-K|", "-H", f"{MARKUP.replace('=', '')}={MARKUP}")
        self.send("orders", b"\x00\xff\xfeAB\n")
        self.send("events", b"".join(b"event %d;\n" % number for number in range(EVENTS)))
        self.tool("kafka-console-consumer.sh", "--topic", "events", "--group", "idle", "--from-beginning", "--max-messages", "20")
        self.consume("kafka-console-consumer.sh", "--group", MARKUP, "--consumer-property", f"client.id={MARKUP}")
        if not self.cluster.java:
            self.consume("kafka-console-consumer.sh", "--group", "modern", "--consumer-property", "group.protocol=consumer")
            self.consume("kafka-console-share-consumer.sh", "--group", "workers")
        zookeeper = KazooClient(self.cluster.zookeeper.address)
        zookeeper.start()
        self.stack.callback(zookeeper.stop)
        zookeeper.create(f"/shop/{MARKUP}", MARKUP.encode(), ephemeral=True, makepath=True)
        zookeeper.create("/shop/database", json.dumps({"user": "shop", "password": SECRET}).encode())
        self.session = zookeeper.client_id[0]

    def visit(self, name, fragment, *wanted):
        self.page.go(fragment)
        self.page.shows(*wanted)
        self.review(name)

    def review(self, name):
        self.page.review(self.checks, name, self.pictures)

    def becomes(self, what, read, wanted):
        self.page.wait(f"{what}: {wanted}", lambda: read() == wanted)
        self.checks.check(what, True)

    def column(self, index, selector="main"):
        return [row[index] for row in self.page.rows(selector)]

    def access(self):
        page = self.page
        page.load(f"{self.console.url}#/topics/orders")
        page.shows("needs its token")
        self.review("token")
        page.fill(token=self.console.address + Keys.ENTER)
        self.becomes("a link leads to its view once the token is given", lambda: page.text("h1"), "orders")
        page.load(self.console.address)
        self.checks.equal("the token leaves the address", page.fragment(), "#/")
        origins = page.run("return [...new Set(performance.getEntriesByType('resource').map((one) => new URL(one.name).origin + '/'))]")
        self.checks.equal("the page loads nothing from elsewhere", origins, [self.console.url])

    def overview(self):
        self.visit("overview", "#/", "Healthy", "3 of 3", "Controller", "Rack east", "Rack <u>west")
        self.becomes("the ensemble has a leader", lambda: sorted(self.page.texts("[data-route=ensemble] .badge")),
                     ["Follower", "Follower", "Leader"])
        self.becomes("the charts are drawn", lambda: len(self.page.texts(".chart:has(canvas)")), 3)
        self.checks.check("a cluster without a backup has no tab for it", "Backup" not in self.page.texts(".top .tabs a"))
        self.visit("no backup", "#/backup", "This cluster has no continuous backup.")
        self.visit("unknown page", "#/%zz/constructor", "There is no such page")

    def brokers_and_topics(self):
        page = self.page
        self.visit("brokers", "#/brokers", self.cluster.brokers[2].address, "orders-2")
        page.go("#/brokers?whole=1")
        page.shows("Traffic is unknown" if self.cluster.java else "orders-", selector="[data-route=hot-partitions]")
        self.becomes("all brokers have a fill, and only ours a load",
                     lambda: [("B" in row[1], "%" in row[5]) for row in page.rows("[data-route=load]")],
                     [(not self.cluster.java, True)] * 3)
        self.visit("broker", "#/brokers/1", str(self.cluster.brokers[1].data), "Online", "orders-0")
        self.visit("broker settings", "#/brokers/1/settings?q=min.insync", "min.insync.replicas")
        self.visit("topic", "#/topics/orders", "Records per second", "Leader")
        self.visit("topic settings", "#/topics/orders/settings", "retention.ms", "123456789")
        self.checks.check("default settings are left out", "cleanup.policy" not in page.text())
        self.visit("topic groups", "#/topics/events/groups", "idle")
        self.visit("missing topic", f"#/topics/{QUOTED}", MARKUP, "Not found")
        self.visit("missing right", "#/topics/payroll/records", "Not authorized")
        self.visit("topics", "#/topics", "events", "orders", "payroll")
        page.click("Partitions")
        self.becomes("a list is sorted", lambda: self.column(0)[0], "orders")
        page.press("/")
        page.press("pay")
        self.becomes("the slash leads to the search", lambda: self.column(0), ["payroll"])
        self.checks.equal("the address has the search and the order", page.fragment(), "#/topics?sort=-partitions&q=pay")
        page.press(*[Keys.TAB] * 3)
        while page.driver.switch_to.active_element.text != "payroll" and page.run("return document.activeElement.closest('main')"):
            page.press(Keys.TAB)
        page.press(Keys.ENTER)
        self.becomes("the keyboard opens a topic, and its heading has the focus", lambda: page.text("h1:focus"), "payroll")
        page.go("#/brokers/1/settings?all=1")
        first = self.column(0)
        page.click("Next page")
        self.becomes("a list is paged", lambda: (page.text(".pager .muted")[:6], set(first) & set(self.column(0))), ("51–100", set()))

    def records(self):
        page = self.page

        def offsets():
            return [int(offset) for offset in self.column(2)]

        self.visit("records", "#/topics/orders/records", MARKUP, ORDER, "00 ff fe 41 42")
        self.visit("record", "#/topics/orders/records/0/0", MARKUP)
        self.checks.equal("JSON is laid out, and its numbers stay as they are", page.text("pre.json"), LAID_OUT)
        self.checks.equal("a header stays text", page.rows(), [[MARKUP.replace("=", ""), MARKUP]])
        self.visit("binary record", "#/topics/orders/records/0/1", "00000000  00 ff fe 41 42")
        page.go("#/topics/events/records")
        self.checks.equal("the newest records come first", offsets(), [*range(EVENTS - 1, EVENTS - 51, -1)])
        page.click("‹ Earlier")
        self.becomes("the page before them", offsets, [*range(EVENTS - 51, EVENTS - 101, -1)])
        page.fill(**{"from": "From an offset", "offset": "30" + Keys.ENTER})
        self.becomes("records from an offset", offsets, [*range(30, 80)])
        page.click("Later ›")
        self.becomes("the page after them", offsets, [*range(80, EVENTS)])
        page.fill(**{"from": "Oldest", "q": "t 77;" + Keys.ENTER})
        self.becomes("a filter", offsets, [77])
        page.run(SLOW_SEARCH)
        page.go("#/topics/events/records?from=oldest&q=slow")
        page.shows("found in 20 searched")
        self.checks.equal("a search keeps its first distinct warnings", page.texts(".feed .notice"), [f"Warning {n}." for n in range(8)])
        now = int(time.time() * 1000)
        page.go("#/topics/events/records?from=live")
        self.send("events", b"fresh\n")
        self.becomes("the live view shows a new record", lambda: self.column(4)[:1], ["fresh"])
        page.go(f"#/topics/events/records?from=time&at={now}")
        self.checks.equal("records from a time", offsets(), [EVENTS])

    def groups(self):
        page = self.page
        page.go("#/groups")
        self.becomes("every kind of group is listed", lambda: {row[0]: row[1] for row in page.rows() if row[3] == "1"}, self.kinds)
        self.review("groups")
        for group, kind in self.kinds.items():
            quoted = urllib.parse.quote(group, safe="")
            self.visit(f"{kind} members", f"#/groups/{quoted}/members", "orders 0–2", group)
            self.visit(f"{kind} group", f"#/groups/{quoted}", "orders-2", "Lag in records")
        page.go("#/groups/idle")
        self.becomes("the lag of a group", lambda: [row[2:] for row in page.rows()], [["20", str(EVENTS + 1), str(EVENTS - 19)]])

    def znodes(self):
        page = self.page
        self.visit("znodes", "#/znodes", "brokers", "shop", "world")
        self.visit("broker znode", "#/znodes/brokers/ids/2", f'"port": {self.cluster.brokers[2].port}', "Broker 2")
        page.go("#/znodes/shop")
        page.click(MARKUP)
        page.shows(f"/shop/{MARKUP}", f"0x{self.session % 2**64:x}")
        self.checks.equal("the data of a znode stays text", page.text("pre"), MARKUP)
        self.review("ephemeral znode")
        self.visit("secret znode", "#/znodes/shop/database", '"user": "shop"', "hidden")
        self.checks.check("a password is not shown", SECRET not in page.driver.page_source)

    def change(self, name, fragment, action, command, is_applied, /, **values):
        self.page.go(fragment)
        self.page.fill(**values)
        self.page.click("Preview")
        self.page.shows("What will happen", command)
        self.checks.check(f"{name}: the preview changes nothing", not is_applied())
        self.review(name)
        self.page.click(action)
        self.page.shows("Done")
        self.page.wait(f"{name}: the change is applied", is_applied)

    def changes(self):
        def described():
            return self.cluster.topics("--describe", "--topic", "audit").stdout

        self.change("new topic", "#/new-topic", "Create the topic", "kafka-topics.sh", lambda: "PartitionCount: 2" in described(),
                    name="audit", partitions="2")
        self.change("new setting", "#/topics/audit/change", "Change the setting", "kafka-configs.sh",
                    lambda: "retention.ms=5000000" in described(), name="retention.ms", value="5000000")
        self.change("new offsets", "#/groups/idle/reset", "Reset the offsets", "kafka-consumer-groups.sh",
                    lambda: " 7 " in self.tool("kafka-consumer-groups.sh", "--describe", "--group", "idle"),
                    topic="events", to="An offset", offset="7")
        self.page.go("#/groups/idle")
        self.page.go("#/groups/idle/reset?topic=events")
        self.page.fill(to="The end")
        self.page.click("Preview")
        self.page.shows("What will happen")
        previewed = self.page.rows(".outcome")
        self.send("events", b"after the preview\n")
        self.page.click("Reset the offsets")
        self.page.shows("Done")
        self.checks.equal("a reset commits the offsets of its preview", self.page.rows(".outcome"), previewed)
        self.change("new record", "#/topics/audit/send", "Send the record", "kafka-console-producer.sh",
                    lambda: ":1\n" in self.tool("kafka-get-offsets.sh", "--topic", "audit"), key="k", value="<u>sent")
        self.page.click("Show the record")
        self.becomes("the record that was sent", lambda: self.page.texts("pre"), ["k", "<u>sent"])
        self.page.go("#/topics/audit/send")
        self.page.click("Preview")
        self.page.shows("What will happen")
        self.page.fill(key="other")
        self.becomes("an edit withdraws the preview", lambda: self.page.texts(".outcome"), [])

    def login_and_tls(self):
        folder = self.cluster.folder
        (folder / "logins").write_text(f"ann:{SECRET}\n")
        # Chromium does not accept Ed25519 certificates.
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=console",
                        "-keyout", "key", "-out", "crt"], cwd=folder, check=True, capture_output=True)
        console = self.start_console("--login-file", folder / "logins", "--tls-certificate", folder / "crt", "--tls-key", folder / "key",
                                     "--allow-changes")
        with Browser() as page:
            page.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})
            page.load(console.url.replace("https://", f"https://ann:{SECRET}@"))
            page.shows("3 of 3")
            page.load(f"{console.url}#/new-topic")
            page.fill(name="guarded")
            page.click("Preview")
            page.shows("What will happen", "kafka-topics.sh")
        self.checks.check("a login over TLS opens the pages and the forms", True)

    def drill(self):
        page, leader = self.page, self.cluster.brokers[0]

        def replicas():
            """Of orders-0: the state on each broker, and the size of the ISR."""
            return next((row[1:5] for row in page.rows(MAP) if row[0] == "orders-0"), None)

        page.go("#/")
        page.run("window.isSameDocument = true")
        self.becomes("broker 0 leads", replicas, ["Leader", "In sync", "In sync", "3 of 3"])
        leader.stop()
        self.becomes("the leadership moves and the ISR shrinks", replicas, ["Offline", "Leader", "In sync", "2 of 3"])
        page.shows("Degraded", "Broker 0 is down", "out of sync", selector=".verdict")
        self.review("drill")
        leader.start()
        self.becomes("the ISR grows again", lambda: replicas()[3], "3 of 3")
        page.shows("Healthy", selector=".verdict")
        self.checks.check("all that needed no reload", page.run("return window.isSameDocument"))

    def read_only_and_unreachable(self):
        page = self.page
        page.load(self.start_console().address)
        self.visit("read-only", "#/new-topic", "--allow-changes")
        self.visit("no ensemble", "#/znodes", "--zookeeper")
        page.go("#/topics")
        self.checks.check("a read-only console offers no change", "Create a topic" not in page.text())
        for broker in self.cluster.brokers:
            broker.kill()
        page.go("#/")
        page.shows("Unreachable", selector="main [data-route=overview]")
        self.checks.check("an unreachable cluster is not called healthy", "Healthy" not in page.text("body"), page.text("body"))
        self.review("unreachable")

    def run(self):
        for step in (self.access, self.overview, self.brokers_and_topics, self.records, self.groups, self.znodes, self.changes,
                     self.login_and_tls, self.drill, self.read_only_and_unreachable):
            began = time.monotonic()
            try:
                step()
            except AssertionError as failure:
                self.checks.check(step.__name__, False, failure)
            print(f"-- {step.__name__}: {time.monotonic() - began:.1f} s", flush=True)
        return self.checks.exit_code()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", type=pathlib.Path)
    parser.add_argument("--java", action="store_true")
    parser.add_argument("--pictures", help="save each view in this directory: light, dark and narrow")
    options = parser.parse_args()
    jars = kafka_jars() if options.java else ""
    if jars is None:
        print("skipped: Apache Kafka is not available")
        return SKIPPED
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="console-pages-"))
        ensemble = stack.enter_context(Ensemble(["java" if options.java else "ours"] * 3, options.binaries / "millrace-coordinator"))
        settings = [*SETTINGS, "zookeeper.session.timeout.ms=18000", *([] if options.java else FEATURES)]
        cluster = stack.enter_context(Cluster(options.binaries, folder, settings, range(3 if options.java else 0), jars, ensemble))
        for broker, rack in zip(cluster.brokers, ("east", "<u>west", "north"), strict=True):
            broker.settings.append(f"broker.rack={rack}")
        cluster.start(controller=2)
        return Walk(cluster, stack, options.pictures).run()


if __name__ == "__main__":
    sys.exit(main())
