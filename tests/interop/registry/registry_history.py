#!/usr/bin/env python3
"""What a team brings along from Confluent's registry: the texts that Java prints, faulty history, settings and parameters.

Usage: registry_history.py BIN
"""
import base64
import json
import re
import sys

from harness.servers.registry_process import Registry
from harness.servers.rig import run_parts
from harness.servers.sites import COMPACTED

NOTE = {"name": "note", "type": ["null", "string"], "default": None}
WRONG = {"name": "name", "type": "string", "default": None}
PART = {"name": "part", "type": "Part"}
LATEST_PART = {"references": [{"name": "Part", "subject": "Part", "version": -1}]}
LATEST_PIECE = {"references": [{"name": "Part", "subject": "piece", "version": -1}]}


def record(*fields, name="Order", **more):
    return {"type": "record", "name": name, **more, "fields": list(fields)}


def avro(*fields, **more):
    return {"schema": json.dumps(record(*fields, **more))}


def proto(text):
    return {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3";\n' + text}


def closed(**properties):
    return {"schemaType": "JSON", "schema": json.dumps({"type": "object", "additionalProperties": False, "properties": properties})}


def references(*names):
    return {"references": [{"name": name, "subject": name, "version": 1} for name in names]}


def avro_history(*fields, **more):
    return [avro(*fields, *rest, **more) for rest in ([], [NOTE], [NOTE | {"type": "int", "default": 0}], [NOTE, WRONG | {"name": "x"}])]


def proto_history(fields, head=""):
    return [proto(f"{head} message M {{ {fields} {rest} }}") for rest in ("", "string n = 9;", "int32 n = 9;", "string n = 9; reserved 9;")]


def json_history(old):
    return [closed(old=old, **rest) for rest in ({}, {"n": {"type": "string"}}, {"n": {"type": "null"}}, {"n": {"type": "text"}})]


# The stored version, a compatible one, one that breaks the second, and one with a further fault.
FAULTY = {
    "default": avro_history(WRONG),
    "namespace": avro_history(namespace="my-db.shop"),
    "option": proto_history("map<string, M> a = 1 [(acme.secret) = true];"),
    "import": proto_history("string a = 1;", 'import "gogo.proto";'),
    "enums": proto_history("A a = 1;", "enum A { UNKNOWN = 0; } enum B { UNKNOWN = 0; }"),
    "first-value": proto_history("enum A { ONE = 1; } optional A a = 1;"),
    "json-names": proto_history("string a_b = 1; string aB = 2;"),
    "required": json_history({"type": "string", "required": True}),
    "url": json_history({"$ref": "http://json-schema.org/draft-07/schema#"}),
    "unused": json_history({"definitions": {"a": {"type": "int"}, "b": 3}}),
}
SPELLINGS = {
    "oneof": [proto("message P { oneof how { string card = 2; } int64 cents = 4; }"),
              proto("message P { int64 cents = 4; oneof how { string card = 2; } }")],
    "map": [proto("message P { message In {} map<string, In> m = 1; }"), proto("message P { map<string, In> m = 1; message In {} }")],
    "extend": [proto('import "google/protobuf/descriptor.proto";' + "".join(
        f"extend google.protobuf.{kind}Options {{ bool o{number} = {number}; }}" for kind, number in order))
        for order in ([("File", 5000), ("Field", 5001), ("File", 5002)], [("File", 5000), ("File", 5002), ("Field", 5001)])],
    "enum": [proto("enum A { X = 0; } enum B { Y = 0; }"), proto("enum B { Y = 0; } enum A { X = 0; }")],
    "line-ends": [proto("") | {"schema": end.join(['syntax = "proto3";', "// a note", "message P {}\n"])} for end in ("\r", "\r\n")],
    "stray-return": [proto("// a note\r message Q {}\nmessage P {}"), proto("message P {}")],
    "properties": [avro(a=1, b=2, aliases=["X", "Y"]), avro(b=2, a=1, aliases=["Y", "X"])],
    "keys": [closed(a={}, b={}), closed(b={}, a={})],
}
STORED = {name: versions[0] for name, versions in (FAULTY | SPELLINGS).items()} | {
    "broken": {"schema": "no schema"}, "ruled": avro(), ":.prod:old": avro()}


def stored_records():
    versions = [(name, 1, content) for name, content in STORED.items()]
    versions += [("both", number, content) for number, content in enumerate(SPELLINGS["oneof"], 1)]
    versions += [("Part", 1, avro(name="Part")), ("floating", 1, avro(PART) | LATEST_PART)]
    versions += [("piece", 1, avro(name="Part")), ("piece", 2, avro(NOTE, name="Part")), ("whole", 1, avro(PART) | LATEST_PIECE)]
    for number, (subject, version, content) in enumerate(versions, 1):
        yield {"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}, {"id": number, **content}
    yield {"keytype": "CONFIG", "subject": "ruled", "magic": 0}, {"defaultRuleSet": {"domainRules": []}}


class Caller:
    """A refusal is returned as its error code."""

    def __init__(self, registry):
        self.registry = registry

    def ask(self, line, body=None, member=None, **options):
        status, answer = self.registry.call(line, body, **options)
        return answer["error_code"] if status != 200 else answer.get(member) if member else answer

    def add(self, subject, content, query=""):
        return self.ask(f"POST /subjects/{subject}/versions{query}", content, "version")

    def find(self, subject, content, query=""):
        return self.ask(f"POST /subjects/{subject}{query}", content, "version")


def differences(api, equal):
    api.ask("PUT /config", {"compatibility": "FULL"})
    listed = api.ask("GET /take-over")
    equal("the check names the subjects that differ", isinstance(listed, list) and {line.split(": ")[0] for line in listed},
          {*FAULTY, "broken", "ruled", ":.prod:old"})
    equal("and says how", api.ask("GET /take-over?subjectPrefix=:.prod:"),
          [":.prod:old: compatibilityLevel is 'FULL' in place of 'BACKWARD'"])
    api.ask("DELETE /config")


def meanings(api, equal):
    for name, (_, other) in SPELLINGS.items():
        equal(f"{name}: another order is the same version", (api.find(name, other), api.add(name, other)), (1, 1))
    equal("two stored spellings keep their versions",
          [api.find("both", one | {"schema": one["schema"] + "\n"}) for one in SPELLINGS["oneof"]], [1, 2])
    equal("a stored reference to the latest version is found, and evolves",
          (api.find("floating", avro(PART) | LATEST_PART), api.add("floating", avro(PART, NOTE) | LATEST_PART)), (1, 2))
    api.add("order", proto("message A {} message B {}"))
    equal("the order of messages counts", api.find("order", proto("message B {} message A {}")), 40403)
    for name in "Money", "Tax":
        api.add(name, avro(name=name))
    named, inline = (avro({"name": "price", "type": kind}) for kind in ("Money", record(name="Money")))
    api.add("refers", named | references("Money", "Tax"))
    equal("a generated class finds the version with references", (api.find("refers", inline), api.add("refers", inline)), (1, 1))
    equal("references have no order", api.find("refers", named | references("Tax", "Money")), 1)
    equal("another inline type does not", api.find("refers", avro({"name": "price", "type": record(NOTE, name="Money")})), 40403)
    for line, body in ("GET /subjects/refers/versions/1", None), ("POST /subjects/refers", named | references("Money", "Tax")):
        equal(f"{line} resolves references", api.ask(line + "?format=resolved", body, "schema"), inline["schema"].replace(" ", ""))


def indexes(api, equal):
    rest = "message Paid {} message Refunded {} }"
    text = proto("message E { map<string, string> tags = 1; " + rest)
    spelled = proto("message E { repeated TagsEntry tags = 1; "
                    "message TagsEntry { option map_entry = true; string key = 1; string value = 2; } " + rest)
    equal("texts with other indexes are other versions", [api.add("event", one) for one in (text, spelled, text, spelled)], [1, 2, 1, 2])
    equal("the stored text has the writer's indexes",
          re.findall(r"message (\w+)", api.ask("GET /subjects/event/versions/latest")["schema"]), ["E", "TagsEntry", "Paid", "Refunded"])
    equal("Java skips the entries if it normalizes", api.add("event", spelled, "?normalize=true"), 1)
    descriptor = text | {"schema": api.ask("GET /subjects/event/versions/1?format=serialized")["schema"]}
    equal("a descriptor counts them even then", api.add("event", descriptor, "?normalize=true"), 2)


def similar_names(api, equal):
    fields = ('import "google/protobuf/timestamp.proto"; message E { message V { optional bool deleted = 1; optional string __deleted = 2; '
              'google.protobuf.Timestamp id = 3; int32 _id = 4 [(confluent.field_meta).doc = "x"]; string username = 5; '
              "map<string, V> user_name = 6;")
    equal("fields may differ in underscores", [api.add("cdc", proto(fields + more + "} }")) for more in ("", "bool n = 7;")], [1, 2])
    if isinstance(descriptor := api.ask("GET /subjects/cdc/versions/1?format=serialized", member="schema"), str):
        equal("they keep their names", b"\x0a\x09__deleted\x18" in base64.b64decode(descriptor), True)
        equal("their descriptor is found", api.find("cdc", {"schemaType": "PROTOBUF", "schema": descriptor}), 1)
    equal("the rest of the file is still checked", api.add("cdc-2", proto(fields + "enum A { ONE = 1; } } }")), 42201)


def history(api, equal):
    api.ask("PUT /mode/:.import:", {"mode": "IMPORT"})
    api.ask("PUT /config/:.lax:", {"validateNewSchemas": False})
    for number, (name, (stored, *later)) in enumerate(FAULTY.items(), 1):
        equal(f"{name}: it is found", api.find(name, stored | {"schema": stored["schema"] + "\n"}), 1)
        equal(f"{name}: it evolves, and is still guarded", [api.add(name, one) for one in later], [2, 40901, 42201])
        equal(f"{name}: a new subject needs the switch", (api.add(f"new-{name}", stored), api.add(f":.lax:{name}", stored)), (42201, 1))
        equal(f"{name}: it is imported", api.add(f":.import:{name}", stored | {"id": number, "version": 4}), 4)


def deleted_ids(api, equal):
    api.add(":.gone:a", avro())
    for query in "", "?permanent=true":
        api.ask("DELETE /subjects/:.gone:a" + query)
    api.ask("PUT /mode/:.gone:", {"mode": "IMPORT"})
    equal("a deleted id takes only its own schema", [api.add(":.gone:b", one | {"id": 1}) for one in (avro(NOTE), avro())], [42205, 1])


def latest_is_referenced(api, equal):
    for path, wanted in (("piece", 42206), ("piece/versions/2", 42206), ("piece/versions/1", 1), ("whole", [1]), ("piece", [2]),
                         ("piece?permanent=true", 42206), ("whole?permanent=true", [1]), ("piece?permanent=true", [1, 2])):
        equal(f"with a stored reference to the version -1, deleting {path} gives {wanted}", api.ask(f"DELETE /subjects/{path}"), wanted)


def rollback(api, equal):
    steps = [avro(), avro(NOTE), avro() | {"version": 3}, avro() | {"version": 3}, avro() | {"version": 9}, avro(NOTE) | {"version": -1}]
    equal("an old schema becomes the version that is named", [api.add("back", one) for one in steps], [1, 2, 3, 3, 42201, 4])
    steps = [{"schema": '"int"'}, {"schema": '"long"'}, {"schema": '"int"', "version": 3}]
    equal("if it is compatible", [api.add("narrow", one) for one in steps], [1, 2, 40901])


def parameters(api, equal):
    for name, line, body in [("schemaTagsToAdd", "POST /subjects/tags/versions", avro() | {"schemaTagsToAdd": [{"tags": ["PII"]}]}),
                             ("force", "POST /subjects/tags/versions?force=true", avro()),
                             ("format", "GET /subjects/broken/versions/1?format=resolved", None),
                             ("ruleType", "GET /schemas?ruleType=CEL", None),
                             ("format", "GET /schemas/ids/1?format=ignore_extensions", None),
                             ("aliasForDeks", "PUT /config/tags", {"normalize": True, "aliasForDeks": "a"})]:
        status, answer = api.registry.call(line, body)
        equal(f"{name} is refused by name", status != 200 and name in answer["message"], True)
    equal("empty and unknown ones pass", api.add("tags", avro() | {"schemaTagsToAdd": [], "other": 1}, "?force=False&other=1"), 1)
    equal("an empty prefix is the default context", [one for one in api.ask("GET /subjects?subjectPrefix=") if ":" in one], [])
    equal("contexts have a prefix", api.ask("GET /contexts?contextPrefix=.pr"), [".prod"])
    for major, team in ("1", "a b"), ("1", "c"), ("2", "a b"):
        api.add("meta", avro() | {"metadata": {"properties": {"major": major, "team": team}}})
    queries = "key=major&value=1", "key=major&key=team&value=1&value=a%20b", "key=major&value=1&key=team&value=a+b", "key=major&value=3"
    equal("the latest version with some metadata", [api.ask(f"GET /subjects/meta/metadata?{one}", member="version") for one in queries],
          [2, 1, 1, 40403])
    api.ask("DELETE /subjects/meta/versions/2")
    equal("deleted versions can be negative", api.ask("GET /subjects/meta/versions?deletedAsNegative=true"), [1, -2, 3])


def every_context(api, equal):
    api.ask("PUT /config", {"compatibility": "NONE", "validateNewSchemas": False})
    equal("another context still refuses faults", (api.add("lax", avro(WRONG)), api.add(":.prod:lax", avro(WRONG))), (1, 42201))
    equal("NONE stays in the default context", api.add(":.prod:old", {"schema": '"int"'}), 40901)
    api.ask("PUT /config/:.__GLOBAL:", {"compatibility": "FULL"})
    equal("__GLOBAL has a level for all", [api.add(":.prod:a", {"schema": one}) for one in ('"int"', '"long"')], [1, 40901])
    api.ask("PUT /mode/:.__GLOBAL:", {"mode": "READONLY"})
    equal("and a mode", api.add("frozen", avro()), 42205)
    api.ask("PUT /mode/:.__GLOBAL:", {"mode": "READWRITE"})
    api.ask("PUT /mode", {"mode": "READONLY"})
    equal("which lifts no restriction", api.add(":.prod:frozen", avro()), 42205)
    api.ask("DELETE /mode")


def old_clients(api, equal):
    old = {"User-Agent": "Java/1.8.0_252"}
    equal("an old client gets only the id", set(api.ask("POST /subjects/java/versions", avro(), headers=old)), {"id"})
    equal("and only the schema", set(api.ask("GET /schemas/ids/1", headers=old)), {"schema"})
    equal("and no GUID", set(api.ask("POST /subjects/java", avro(), headers=old)), {"subject", "version", "id", "schema"})
    for headers in {}, old | {"Confluent-Accept-Unknown-Properties": "true"}:
        equal("other clients get the GUID", set(api.ask("GET /schemas/ids/1", headers=headers)), {"guid", "schema"})


def taken_over(rig):
    site, _ = rig.on_directory()
    site.create("_schemas", settings=COMPACTED)
    site.send("_schemas-0", [(json.dumps(key), json.dumps(value)) for key, value in stored_records()])
    registry = Registry(rig.stack, rig.binaries, rig.folder, site.addresses)
    for step in (differences, meanings, indexes, similar_names, history, deleted_ids, latest_is_referenced, rollback, parameters,
                 every_context):
        step(Caller(registry), rig.checks.equal)
    registry.stop()
    for _ in range(2):  # the second replica forwards
        api = Caller(Registry(rig.stack, rig.binaries, rig.folder, site.addresses, "--old-clients"))
        old_clients(api, rig.checks.equal)
        api.ask("DELETE /subjects/java")


if __name__ == "__main__":
    sys.exit(run_parts("registry_history", [taken_over], sys.argv[1], []))
