#!/usr/bin/env python3
"""The console tools with a schema registry: the properties of Confluent's tools, records that do not fit, and a foreign registry.

Usage: registry_tools.py BIN [PART...]
"""
import base64
import http.server
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import threading

from harness.kafka_tls import Authority
from harness.servers.registry_process import avro_record
from harness.servers.rig import run_parts
from harness.servers.schema_tools import SchemaTools, framed

KAFKA, CONFLUENT = "org.apache.kafka.common.serialization.", "io.confluent.kafka."
ORDER = avro_record("shop.Order", {"name": "n", "type": "int"})
SCHEMA, ONE = f"value.schema={ORDER}", '{"n":1}'
KEYS = "parse.key=true", "key.separator=:"


def says(rig, text, wanted):
    rig.checks.check(f"the tool says: {wanted}", wanted in text, text)


def sources_of_schemas(rig):
    tools, equal = SchemaTools(rig), rig.checks.equal
    says(rig, tools.produce("avro", "t", ['{"n":"x"}'], SCHEMA, status=1), "Line 1 was not sent: its value: field n: expected int")
    says(rig, tools.produce("avro", "t", [ONE], status=1), "the subject t-value has no schema")
    says(rig, tools.produce("avro", "t", [ONE], SCHEMA, "auto.register=false", status=1), "status 404")
    file = rig.folder / "order.avsc"
    file.write_text(ORDER.replace(",", ",\r\n"), encoding="utf-16")
    ways = [("avro", f"value.schema.file={file}"), ("avro", "value.schema.id=1"), ("avro", "use.schema.id=1"), (None, SCHEMA),
            (None, "use.latest.version=true"), ("avro",),
            ("avro", SCHEMA, "auto.register.schemas=false", "normalize.schemas=true"),
            ("avro", 'value.schema="int"', "auto.register.schemas=false", "use.latest.version=true"),
            (None, f"--line-reader={CONFLUENT}formatter.AvroMessageReader", SCHEMA),
            *(("avro", SCHEMA, f"value.subject.name.strategy={CONFLUENT}serializers.subject.{name}NameStrategy")
              for name in ("Record", "TopicRecord"))]
    equal("no way warns", {tools.produce(kind, "t", [f"\ufeff{ONE}\r", "\r"], *words) for kind, *words in ways}, {""})
    equal("all write the same", [one.value for one in tools.read("t", len(ways))], [framed(1, b"\2")] * len(ways))
    equal("subjects", tools.registry.ask("GET /subjects"), ["shop.Order", "t-shop.Order", "t-value"])
    says(rig, tools.produce("avro", "t", ["1"], 'value.schema="int"', status=1), "status 409")
    for words in ([], [f"--formatter={CONFLUENT}formatter.AvroMessageFormatter"],
                  [f"--value-deserializer={CONFLUENT}serializers.KafkaAvroDeserializer"]):
        equal(f"the plain consumer decodes with {words}", tools.consume(None, "t", 1, *words)[0], [ONE])
    equal("but not without a URL", tools.consume(None, "t", 1, "schema.registry.url=")[0], ["\0\0\0\0\1\2"])
    says(rig, tools.produce(None, "text", ["hello"]), "schema.registry.url is ignored")
    says(rig, tools.produce("avro", "text", [ONE], "value.schema.id=1", "auto.register=false", status=1), "status 404")
    equal("text stays text", tools.consume(None, "text", 1), (["hello"], "Processed a total of 1 messages\n"))
    for topic, schema in ("p", 'syntax="proto3"; message M { int32 n = 1; }'), ("j", '{"type":"object"}'):
        tools.produce(None, topic, [ONE], f"value.schema={schema}")
        equal("the plain producer finds the format", tools.consume(None, topic, 1)[0], [ONE])
    rule = {"name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT"}
    tools.registry.ask("POST /subjects/secret-value/versions", {"schema": ORDER, "ruleSet": {"domainRules": [rule]}})
    for words in [], [SCHEMA]:
        says(rig, tools.produce("avro", "secret", [ONE], *words, status=1), "cannot execute")


def styles(rig):
    tools = SchemaTools(rig)
    schema = "value.schema=" + avro_record("R", {"name": "at", "type": {"type": "int", "logicalType": "date"}}, {
        "name": "sum", "type": {"type": "bytes", "logicalType": "decimal", "precision": 18, "scale": 2}})
    says(rig, tools.produce("avro", "t", ['{"at":1,"sum":"12.34"}'], schema, status=1), "field sum: expected a number")
    tools.produce("avro", "t", ['{"at":"1970-01-02","sum":"12.34"}'], schema, "json.style=readable")
    says(rig, tools.produce("avro", "t", ['{"at":1,"sum":"09"}'], schema), "WARNING: field sum")
    rig.checks.equal("the payloads", [one.value[5:] for one in tools.read("t", 2)], [b"\2\4\4\xd2", b"\2\x0409"])


def keys_and_contexts(rig):
    tools, equal = SchemaTools(rig), rig.checks.equal
    tools.produce("avro", "t", [f'h:v\t"k":{ONE}', '-\t"k":-'], SCHEMA, 'key.schema={"type":"string"}', *KEYS, "parse.headers=true",
                  "null.marker=-")
    equal("keys, headers, ids and a tombstone",
          tools.consume("avro", "t", 2, "print.key=true", "print.headers=true", "print.schema.ids=true", "schema.id.separator=#")[0],
          [f'h:v\t"k"#1\t{ONE}#2', 'NO_HEADERS\t"k"#1\tnull#null'])
    for name in "String", "Short", "Long":
        tools.produce("avro", name, [f"-7:{ONE}"] * 2, SCHEMA, *KEYS, f"key.serializer={KAFKA}{name}Serializer")
        equal(f"{name} keys", tools.consume("avro", name, 1, "print.key=true", f"key.deserializer={KAFKA}{name}Deserializer")[0],
              [f"-7\t{ONE}"])
    lines, errors = tools.consume("avro", "String", 2, "print.key=true")
    equal("plain keys get one warning", (lines, errors.count("unknown magic byte")), ([f"-7\t{ONE}"] * 2, 1))

    tools.produce("avro", "longs", [f"{n << 40}:{ONE}" for n in range(1, 30)], SCHEMA, *KEYS, f"key.serializer={KAFKA}LongSerializer")
    equal("so do longs that look like ids", tools.consume("avro", "longs", 29, "print.key=true")[1].count("its key"), 1)

    tools.registry.register(":.test:shop%2Forder", ORDER)
    for topic, framing in ("ids", "Prefix"), ("guids", "Header"):
        tools.produce("avro", topic, [f"[{ONE}]"], f"schema.registry.url={tools.registry.url}/contexts/.test",
                      'value.schema={"type":"array","items":"shop.Order"}',
                      'value.refs=[{"name":"shop.Order","subject":"shop/order","version":1}]',
                      f"value.schema.id.serializer={CONFLUENT}serializers.schema.id.{framing}SchemaIdSerializer")
        equal(f"{topic} lead to references in another context", tools.consume("avro", topic, 1)[0], [f"[{ONE}]"])
    equal("also for the producer", tools.produce("avro", "ids", [f"[{ONE}]"], "use.schema.id=2"), "")

    subprocess.run([rig.binaries / "kafka-features.sh", "--bootstrap-server", tools.brokers, "upgrade", "--feature", "share.version=1"],
                   check=True)
    subprocess.run([rig.binaries / "kafka-configs.sh", "--bootstrap-server", tools.brokers, "--alter", "--group", "queue", "--add-config",
                    "share.auto.offset.reset=earliest"], check=True)
    equal("the share consumer decodes", tools.run(None, "share-consumer", "t", "--group=queue", "--max-messages=1").stdout, f"{ONE}\n")


def entries_of_maps(rig):
    tools = SchemaTools(rig)
    entry = "repeated MEntry m = 1; message MEntry { option map_entry = true; string key = 1; bool value = 2; }"
    spellings = [f'value.schema=syntax = "proto3"; message A {{ {field} message B {{ int32 n = 1; }} message C {{}} }}'
                 for field in (entry, "map<string, bool> m = 1;")]
    for topic, (first, second) in ("entry", spellings), ("map", spellings[::-1]):
        tools.produce("protobuf", topic, [ONE], first, "value.schema.full.name=A.B")
        tools.produce("protobuf", topic, [ONE], second, "value.schema.full.name=A.B")
        stored = tools.registry.ask(f"GET /subjects/{topic}-value/versions/1")["schema"]
        rig.checks.equal("each spelling is a version", tools.registry.ask(f"GET /subjects/{topic}-value/versions"), [1, 2])
        rig.checks.equal("the first is stored as it is, and the records of both are read",
                         ("MEntry" in stored, tools.consume("protobuf", topic, 2)[0]),
                         (topic == "entry", [ONE] * 2))
    tools.produce("protobuf", "map", [ONE], spellings[0], "value.schema.full.name=A.B", "normalize.schemas=true")
    for topic_record in tools.read("map", 3):
        value = topic_record.value
        text = tools.registry.ask(f"GET /schemas/ids/{int.from_bytes(value[1:5], 'big')}")["schema"]
        rig.checks.equal("Java finds the message by its place in the text", re.findall(r"message (\w+)", text)[1:][value[7] // 2], "B")
    money = '{"currencyCode":"EUR","units":"1","nanos":0}'
    tools.produce("protobuf", "passed", [money], 'value.schema=syntax = "proto3"; import public "google/type/money.proto";')
    rig.checks.equal("a file may only pass on the messages of its import", tools.consume("protobuf", "passed", 1)[0], [money])


def doubling(levels):
    """A record of no bytes, whose value and whose default have 2^levels fields."""
    schema = {"type": "record", "name": "R0", "fields": []}
    for level in range(levels):
        schema = {"type": "record", "name": f"R{level + 1}",
                  "fields": [{"name": "a", "type": schema, "default": {}}, {"name": "b", "type": f"R{level}", "default": {}}]}
    return json.dumps(schema)


def bad_records(rig):
    tools = SchemaTools(rig)
    wide = 'syntax="proto3"; message M { repeated M m = 1;' + "".join(f"int32 f{n} = {n};" for n in range(2, 5000)) + "}"
    cases = [("AVRO", ORDER, b"\2\x1b[2J", "followed by 4 more bytes"),
             ("AVRO", '{"type":"array","items":"null"}', b"\xfe" + b"\xff" * 8 + b"\1", "more than 2000000"),
             ("AVRO", '{"type":"array","items":"null"}', b"\xfe\x7f" * 400_000, "more than 2000000"),
             ("AVRO", doubling(30).replace(', "default": {}', ""), b"", "more than 2000000"),
             ("AVRO", json.dumps({"type": "array", "items": {"type": "enum", "name": "E", "symbols": ["A" * 1000]}}), b"\2\0" * 400_000,
              "more than 67108864 bytes"),
             ("AVRO", avro_record("L", {"name": "next", "type": ["null", "L"]}), b"\2" * 900_000, "100 levels"),
             ("PROTOBUF", wide, b"\0" + b"\n\0" * 400_000, "more than 2000000"),
             ("PROTOBUF", wide, b"\2\x10", "no message with the indexes [8]"),
             ("JSON", "{}", b"[" * 400_000, "nested too deeply"),
             ("JSON", '{"items":{"type":"integer"}}', b"[" + b"1," * 450_000 + b"null]", "field [450000]: expected integer")]
    values = [framed(tools.registry.ask(f"POST /subjects/s{at}/versions", {"schemaType": kind, "schema": schema})["id"], payload)
              for at, (kind, schema, payload, _) in enumerate(cases)] + [framed(999, b""), b"\xff", framed(1, b"\2")]
    tools.write("t", values)
    lines, errors = tools.consume("avro", "t", len(values))
    for line, wanted in zip(errors.splitlines(), [*(case[3] for case in cases), "needs schema 999", "unknown magic byte", "Processed"],
                            strict=True):
        says(rig, line, wanted)
    rig.checks.equal("misfits are shown as bytes", (len(lines), lines[0], lines[-1]),
                     (len(values), r"\x00\x00\x00\x00\x01\x02\x1B[2J", ONE))
    rig.checks.equal("or skipped", tools.consume("avro", "t", len(values), "--skip-message-on-error")[0], [ONE])
    says(rig, tools.produce("avro", "t", ["{}"], f"value.schema={doubling(30)}", status=1), "more than 2000000")


class ForeignRegistry(http.server.BaseHTTPRequestHandler):
    """The first part of the path says how it behaves."""

    def do_GET(self):  # noqa: N802
        self.server.asked.append(self.path)
        endless = {"schema": ORDER, "references": [{"name": "n", "subject": f"s{len(self.server.asked)}", "version": 1}]}
        status, answer = {"api": (200, {"schema": ORDER}), "down": (503, {}), "moved": (307, {}), "endless": (200, endless),
                          "huge": (200, "x" * (17 << 20)), "other": (200, "a web page"),
                          "wrong": (404, "a web page")}[self.path.split("/")[1]]
        if self.headers["Authorization"] not in ("Bearer s3cret", "Basic " + base64.b64encode(b"al:s3cret").decode()):
            status, answer = 401, {}
        body = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Location", "/api/schemas/ids/1")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def start_foreign(rig, authority):
    """It needs a client certificate, and its own names only 127.0.0.1."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.certificate)
    context.load_cert_chain(authority.issue("server", names="IP:127.0.0.1"))
    context.verify_mode = ssl.CERT_REQUIRED
    server = rig.stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), ForeignRegistry))
    server.socket, server.asked, server.handle_error = context.wrap_socket(server.socket, server_side=True), [], lambda *_: None
    threading.Thread(target=server.serve_forever).start()
    rig.stack.callback(server.shutdown)
    return server


def foreign_registry(rig):
    tools, authority = SchemaTools(rig), Authority(rig.folder / "ca")
    server = start_foreign(rig, authority)
    stores = [f"schema.registry.{line}" for line in authority.properties(authority.issue("client"))]
    host, login = f"127.0.0.1:{server.server_port}", "basic.auth.user.info=al:s3cret"
    tools.write("t", [framed(1, b"\2")] * 3)

    def shown(url, *words, **options):
        lines, errors = tools.consume("avro", "t", 3, f"schema.registry.url={url}", *words, **options)
        assert "s3cret" not in errors, errors
        return "".join(lines) + errors

    says(rig, shown(f"https://al:s3cret@{host}/down,https://al:s3cret@{host}/api/", *stores), ONE * 3)
    rig.checks.equal("each URL is asked once", server.asked, [f"/{path}/schemas/ids/1?subject=t-value" for path in ("down", "api")])
    says(rig, shown(f"https://{host}/down", *stores, login, "retries.wait.ms=10", status=1), "status 503")
    rig.checks.equal("a failure is retried three times", len(server.asked), 2 + 4)
    says(rig, shown(f"https://al:s3cret@{host}/down,https://{host}/api", *stores, status=1), "status 401")
    stores.append("max.retries=0")
    url, misnamed = f"https://{host}/api", f"https://localhost:{server.server_port}/api"
    says(rig, shown(url, *stores, "bearer.auth.credentials.source=STATIC_TOKEN", "bearer.auth.token=s3cret"), ONE)
    says(rig, shown(url, *stores, "basic.auth.credentials.source=SASL_INHERIT",
                    'sasl.jaas.config=M required username="al" password="s3cret";'), ONE)
    flags = f"-Djavax.net.ssl.keyStore={authority.pkcs12('client', 's3cret')} -Djavax.net.ssl.keyStorePassword=s3cret"
    says(rig, shown(url, f"schema.registry.{login}",
                    env={**os.environ, "SCHEMA_REGISTRY_OPTS": flags, "SSL_CERT_FILE": authority.certificate}), ONE)
    unchecked = "schema.registry.ssl.endpoint.identification.algorithm="
    says(rig, shown(misnamed, *stores, login, unchecked), ONE)
    says(rig, shown(misnamed, *stores, login, status=1), "TLS handshake failed")
    stranger = f"schema.registry.ssl.truststore.location={Authority(rig.folder / 'other').certificate}"
    says(rig, shown(url, *stores, login, unchecked, stranger, status=1), "TLS handshake failed")
    says(rig, shown(f"https://bo:s3cret@{host}/api", *stores, status=1), "status 401")
    for path, status, wanted in [("moved", 1, "redirects are not followed"), ("other", 1, "holds no schema"),
                                 ("endless", 0, "exceed 100 levels"),
                                 ("huge", 0, "more than 16777216 bytes"), ("wrong", 1, "check the host and the path")]:
        says(rig, shown(f"https://{host}/{path}", *stores, login, status=status), wanted)

    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(30)
        mute = f"http://127.0.0.1:{silent.getsockname()[1]}"
        command = tools.command("avro", "consumer", "t", "--from-beginning", f"schema.registry.url={mute}", "http.read.timeout.ms=60000")
        with subprocess.Popen(command) as waiting, silent.accept()[0]:
            waiting.terminate()
            rig.checks.equal("a signal ends the wait for a schema", waiting.wait(10), 143)
        says(rig, shown(mute, "http.read.timeout.ms=200", "--group=g", "--skip-message-on-error", status=1), "no answer in time")
    says(rig, shown(url, *stores, login, "--group=g"), ONE * 3)


if __name__ == "__main__":
    PARTS = [sources_of_schemas, styles, keys_and_contexts, entries_of_maps, bad_records, foreign_registry]
    sys.exit(run_parts("registry_tools", PARTS, sys.argv[1], sys.argv[2:]))
