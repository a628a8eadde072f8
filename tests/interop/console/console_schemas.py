#!/usr/bin/env python3
"""Chromium walks decoded records, the pages of schemas, the filter and the export: with a registry, without one, and with one that hangs.

Usage: console_schemas.py BIN_DIRECTORY [PICTURES_DIRECTORY]
"""
import base64
import concurrent.futures
import contextlib
import csv
import json
import os
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile
import time
import urllib.parse

from harness.clients.console_browser import Browser
from harness.clients.kafka_asker import batch
from harness.free_port import free_port
from harness.kafka_cluster import Cluster
from harness.kafka_messages import Caller, errors_of
from harness.kafka_servers import Checks
from harness.servers.console_process import Console
from harness.servers.registry_process import Registry, avro_record
from harness.waiting import eventually

MARKUP = "<img src=x onerror=alert(1)><u>&amp;'%#?/"
QUOTED = urllib.parse.quote(MARKUP, safe="")
SETTINGS = ["default.replication.factor=1", "min.insync.replicas=1", "group.initial.rebalance.delay.ms=0",
            "zookeeper.session.timeout.ms=18000",
            "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1",
            *(f"transaction.state.log.{name}=1" for name in ("num.partitions", "replication.factor", "min.isr"))]
LARGEST = 2**63 - 1
EXPORTED_MAX = 100_000
# Both texts must come back from their difference, which must have the fewest changes. It returns the pairs for which that fails.
COMPARE_ALL = """import("./difference.js").then(({compareLines}) => {
    const texts = Array.from({length: 63}, (_, number) => [...(number + 1).toString(2).slice(1)]);
    const common = (a, b) => !a.length || !b.length ? 0 : a[0] === b[0] ? 1 + common(a.slice(1), b.slice(1))
        : Math.max(common(a.slice(1), b), common(a, b.slice(1)));
    arguments[0](texts.flatMap((a) => texts.map((b) => [a, b])).filter(([a, b]) => {
        const only = (signs) => compareLines(a, b).filter(([sign]) => signs.includes(sign)).map(([, text]) => text).join("");
        return only(" -") !== a.join("") || only(" +") !== b.join("") || only(" ").length !== common(a, b);
    }));
});"""


def framed(schema, payload):
    return struct.pack(">bi", 0, schema) + payload


class Walk:
    def __init__(self, cluster, stack, pictures):
        self.cluster, self.stack, self.pictures = cluster, stack, pictures
        self.checks = Checks("console_schemas")
        self.equal = self.checks.equal
        self.registry = Registry(stack, cluster.binaries, cluster.folder, cluster.addresses)
        self.records = self.fill()
        self.page = stack.enter_context(Browser())
        self.page.load(self.start_console("--registry", self.registry.url).address)

    def start_console(self, *words):
        return self.stack.enter_context(Console(self.cluster.binaries, "--bootstrap-server", self.cluster.addresses, *words))

    def register(self, subject, schema, **more):
        return self.registry.ask(f"POST /subjects/{subject}/versions", {"schema": schema, **more})["id"]

    def fill(self):
        for name, partitions in ("orders", "1"), ("many", "3"):
            self.cluster.topics("--create", "--topic", name, "--partitions", partitions)
        self.register(QUOTED, avro_record("Customer", {"name": "name", "type": "string", "doc": MARKUP}))
        references = [{"name": "Customer", "subject": MARKUP, "version": 1}]
        fields = [{"name": "id", "type": "long"}, {"name": "customer", "type": "Customer"}]
        first = self.register("orders-value", avro_record("Order", {"name": "id", "type": "int"}, fields[1]), references=references)
        second = self.register("orders-value", avro_record("Order", *fields, {"name": "note", "type": ["null", "string"], "default": None}),
                               references=references)
        refund = self.register("orders-shop.Refund", 'syntax = "proto3"; package shop; message Refund { int64 id = 1; string why = 2; }',
                               schemaType="PROTOBUF")
        note = self.register("notes-value", '{"type": "object"}', schemaType="JSON")
        values = [framed(first, b"\x02\x06Ann"),
                  framed(second, b"\xfe" + b"\xff" * 8 + bytes([1, 2 * len(MARKUP)]) + MARKUP.encode() + b"\0"),
                  framed(refund, b"\0\x08\x96\x01\x12\x07damaged"), framed(note, b'{"id": 200}'), b'{"id": 300}',
                  framed(first, b"\x02\x7eAnn"), framed(999, b"\x02"), b"=1+1"]
        records = [(struct.pack(">q", number), value) for number, value in enumerate(values)]
        with Caller(self.cluster.brokers[0].port) as caller:
            for key, value in records:
                partitions = [{"index": 0, "records": batch(key=key, value=value, when=int(time.time() * 1000))}]
                assert not errors_of(caller.call("Produce", 8, acks=-1, timeout_ms=10_000,
                                                 topics=[{"name": "orders", "partitions": partitions}]))
        self.cluster.kcat("-P", "-t", "many", "-K:", lines="".join(f'{n}:{{"n": {n}}}\n' for n in range(EXPORTED_MAX + 5)))
        return records

    def review(self, name, *wanted):
        self.page.shows(*wanted)
        self.page.review(self.checks, name, self.pictures)

    def decoding(self):
        page = self.page
        page.go("#/topics/orders/records")
        self.review("decoded records", '{"id":1,"customer":{"name":"Ann"}}', '"why":"damaged"', "int64 7", "does not fit",
                    "999 is not available")
        page.go("#/topics/orders/records/0/5")
        self.review("record that does not fit", "does not fit the schema 2", "00 00 00 00 02 02 7e")
        page.go("#/topics/orders/records/0/1")
        self.review("decoded record", f'"id": {LARGEST}', MARKUP, "Avro")

    def schemas(self):
        page = self.page
        page.click("Schema 3")
        self.review("schema", '"name": "Order"')
        page.click("orders-value, version 2")
        self.review("subject", "BACKWARD", "READWRITE", "Show the topic's records")
        page.click("Show what changed")
        self.review("difference", "From version 1 to version 2")
        self.equal("the changed line is marked", [line.split() for line in page.texts("del")], [["-", '"type":', '"int"']])
        page.shows("@ Order.id")
        self.equal("differences are right and minimal", page.driver.execute_async_script(COMPARE_ALL), [])
        page.click(f"{MARKUP}, version 1")
        self.review("referenced subject", "Schema 2", "Schema 3", f'"doc": "{MARKUP}"')
        page.go("#/schemas")
        self.review("subjects", MARKUP, "JSON Schema")
        page.go("#/topics/orders/schemas")
        self.equal("a topic has its subjects", page.rows(),
                   [["orders-shop.Refund", "Protobuf", "1", "4"], ["orders-value", "Avro", "2", "3"]])
        for fragment in "#/schemas/none", "#/schemas/orders-value?version=9", "#/schema/999":
            page.go(fragment)
            page.shows("Not found.")

    def trial(self):
        page = self.page
        page.go("#/schemas/orders-value")
        page.click("Test a new version")
        page.click("Test")
        page.shows("It is compatible.")
        page.fill(value=avro_record("Order", {"name": "tip", "type": "int"}))
        page.click("Test")
        self.review("tested version", "It is not compatible.", "tip")
        self.equal("a test registers nothing", self.registry.ask("GET /subjects/orders-value/versions"), [1, 2])

    def rows(self):
        page = self.page
        page.go("#/topics/orders/records?from=oldest&columns=value.id,customer.name")
        self.equal("rows have fields and formats", [[*row[4:6], row[-1]] for row in page.rows(".feed")[:6]],
                   [["1", '"Ann"', "Avro"], [str(LARGEST), f'"{MARKUP}"', "Avro"], ["150", "", "Protobuf"], ["200", "", "JSON Schema"],
                    ["300", "", "Text"], ["", "", "Bytes"]])
        page.run('document.querySelector("td summary").click()')
        self.review("unfolded row", '"name": "Ann"')

    def sending(self):
        page, console = self.page, self.start_console("--registry", self.registry.url, "--allow-changes")
        order = '{"id":7,"customer":{"name":"Bo"},"note":"now"}'

        def newest():
            record = console.get("records", topic="orders", limit=1)["records"][0]
            return [part and (part.get("format"), part.get("decoded", part.get("text"))) for part in (record["key"], record["value"])]

        page.load(console.address)
        page.go("#/topics/orders/send")
        page.fill(key="k", value=order)
        page.click("Preview")
        self.review("sending", "encoded by the schema 3 of the subject orders-value")
        page.click("Send the record")
        page.shows("was appended")
        self.equal("the form encodes the value", newest(), [(None, "k"), ("AVRO", order)])
        self.register("orders-key", '"bytes"')
        refund = '{"id":1,"why":"x"}'
        cases = [({"key": '"AQI="'}, [("AVRO", '"AQI="'), None]), ({"value": order, "plain": True}, [None, (None, order)]),
                 ({"value": refund, "subject": "orders-shop.Refund"}, [None, ("PROTOBUF", refund)])]
        for fields, wanted in cases:
            console.post("send-record", topic="orders", apply=True, **fields)
            self.equal(f"{fields} is sent", newest(), wanted)
        for fields, wanted in cases:
            subprocess.run(["bash", "-c", console.post("send-record", topic="orders", **fields)["command"]], check=True, timeout=60,
                           env={**os.environ, "PATH": f"{self.cluster.binaries}:{os.environ['PATH']}"})
            self.equal("its command does the same", newest(), wanted)
        refused = console.post("send-record", topic="orders", key='""', value='{"id":"x"}', apply=True)
        self.equal("a value that does not fit is not sent", ("field id" in refused["error"]["message"], newest()), (True, cases[-1][1]))
        self.register(":.team:orders-key", '"int"')
        console = self.start_console("--registry", self.registry.url + "/contexts/.team", "--allow-changes")
        console.post("send-record", topic="orders", key="7", apply=True)
        self.equal("the URL of a context has its subjects", newest(), [("AVRO", "7"), None])

    def filters(self):
        page = self.page
        page.go("#/topics/orders/records?q=150")
        self.equal("the text is found in decoded records", [row[2] for row in page.rows()], ["2"])
        page.go("#/topics/orders/records?where=id>1")
        page.shows("expected a field that begins with key, value")
        page.fill(where="value.id > 100 and key != 3")
        page.click("Show")
        page.click("Examples")
        self.review("filter", "could not examine 3 records")
        self.equal("the filter works on all formats", [row[2] for row in page.rows(".feed")], ["4", "2", "1"])

    def export(self, fragment, button, name):
        self.page.go("#/topics")
        self.page.go(fragment)
        self.page.click("Export")
        self.page.click(button)
        self.page.shows(f"as {name}.")
        file = self.cluster.folder / name
        return eventually(lambda: file.exists() and file.read_text(encoding="utf-8-sig").splitlines(), what=f"{name} is saved")

    def exports(self):
        def original(part):
            return part["text"].encode() if "text" in part else base64.b64decode(part["base64"])
        self.page.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(self.cluster.folder)})
        lines = [*map(json.loads, self.export("#/topics/orders/records", "JSON Lines", "orders.jsonl"))]
        self.equal("JSON Lines has every byte", [(original(one["key"]), original(one["value"])) for one in lines], self.records)
        self.equal("and exact numbers", lines[1]["value"]["decoded"]["id"], LARGEST)
        self.review("export", "2 records that could not be decoded")
        rows = csv.DictReader(self.export("#/topics/orders/records?where=key=7 or key=4", "CSV", "orders.csv"))
        self.equal("CSV has the filter's records and no formula", [row["value"] for row in rows], ['{"id": 300}', "'=1+1"])
        rows = csv.DictReader(self.export("#/topics/many/records?from=oldest&where=value.n>=80000", "CSV", "many.csv"))
        self.equal("an export has each record once", sorted(int(row["key"]) for row in rows), [*range(80_000, EXPORTED_MAX + 5)])
        self.equal("it ends at its limit", len(set(self.export("#/topics/many/records", "JSON Lines", "many.partial.jsonl"))), EXPORTED_MAX)
        self.page.shows("was cut at its limit")

    def without_registry(self):
        self.page.load(self.start_console().address)
        self.page.go("#/topics/orders/records")
        self.review("records without a registry", "Schema 4", '{"1":150,"2":"damaged"}', "int64 7", "--registry")
        self.page.go("#/security/acls")
        self.review("no authorizer", "The brokers have no authorizer")

    def silent_registry(self):
        """The registry is a socket that takes requests and never answers."""
        kafka, own = self.cluster.folder / "kafka.properties", self.cluster.folder / "registry.properties"
        kafka.write_text('sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required '
                         'username="ann" password="a:b";\n')
        for line, login in ("", None), ("basic.auth.user.info=bob:c", b"bob:c"), ("basic.auth.credentials.source=SASL_INHERIT", b"ann:a:b"):
            own.write_text(f"\ufeff{line}\r\n", encoding="utf-8")
            with socket.create_server(("127.0.0.1", 0)) as silent, concurrent.futures.ThreadPoolExecutor() as pool:
                silent.settimeout(30)
                console = self.start_console("--registry", f"http://127.0.0.1:{silent.getsockname()[1]}", "--registry-config", own,
                                             "--command-config", kafka)
                subjects = pool.submit(console.get, "subjects")
                with silent.accept()[0] as connection:
                    words = connection.recv(4096).split()
                    self.equal(f"the login with '{line}'",
                               base64.b64decode(words[words.index(b"Basic") + 1]) if b"Basic" in words else None, login)
                    value = console.get("record", topic="orders", partition=0, offset=0)["record"]["value"]
                    self.equal("records do not wait for the registry", ("not answered yet" in value["problem"], subjects.done()),
                               (True, False))
                    silent.close()
                self.equal("a registry that is gone is reported", subjects.result()["error"]["kind"], "unreachable")

    def dev(self):
        ports = [f"--{name}={free_port()}" for name in ("port", "zookeeper-port", "registry-port")]
        dev = self.stack.enter_context(subprocess.Popen([self.cluster.binaries / "millrace", "dev", *ports], cwd=self.cluster.folder,
                                                        stdout=subprocess.PIPE, text=True))
        self.stack.callback(dev.terminate)
        self.page.load(next(line.split()[1] for line in dev.stdout if "#token=" in line))
        self.page.click("Schemas")
        self.page.shows("There are no subjects.")


def main(binaries, pictures=None):
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="console-schemas-"))
        cluster = stack.enter_context(Cluster(pathlib.Path(binaries).resolve(), folder, SETTINGS, count=1))
        cluster.start()
        walk = Walk(cluster, stack, pictures)
        for step in (walk.decoding, walk.schemas, walk.trial, walk.rows, walk.filters, walk.exports, walk.without_registry,
                     walk.silent_registry, walk.sending, walk.dev):
            step()
        return walk.checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
