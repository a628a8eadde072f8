#!/usr/bin/env python3
"""The console tools read what Confluent's serializers for Python and Apache Avro for Java write, and the reverse.

Usage: registry_formats.py BIN [PART...]
"""
import importlib
import json
import random
import subprocess
import sys

from harness.paths import CLIENT_SOURCES
from harness.servers.registry_process import avro_record
from harness.servers.rig import run_parts
from harness.servers.schema_tools import SchemaTools, framed, use_serializers
from harness.zk_servers import SKIPPED, java_command, java_jars

COUNT = 500
# Values in the JSON of proto3, by type.
SCALARS = {**{name: [0, -1, 2**31 - 1, -2**31] for name in ("int32", "sint32", "sfixed32")},
           **{name: ["0", "-1", str(2**63 - 1), str(-2**63)] for name in ("int64", "sint64", "sfixed64")},
           **{name: [0, 2**32 - 1] for name in ("uint32", "fixed32")}, **{name: ["0", str(2**64 - 1)] for name in ("uint64", "fixed64")},
           "float": [0, 0.1, "-Infinity"], "double": [0, -1e300, 5e-324, "NaN"], "bool": [False, True],
           "string": ["", '<é\n\0"😀'], "bytes": ["", "/+8="]}
KNOWN = {"Timestamp": ["0001-01-01T00:00:00Z", "1969-12-31T23:59:59.000000001Z"], "Duration": ["0s", "-0.500s", "315576000000s"],
         "FieldMask": ["", "aB.c,d"], "Struct": [{}, {"a": [None, {"b": []}]}], "Value": [None, 0, "", False], "Int64Value": ["0", "7"],
         "Any": [{}, {"@type": "t/google.protobuf.Duration", "value": "1s"}, {"@type": "t/shop.Money", "cents": 3}]}


def first_difference(found, wanted):
    return next((pair for pair in zip(found, wanted, strict=True) if pair[0] != pair[1]), None)


def java_avro(rig):
    tools = SchemaTools(rig)
    named = [{"type": "enum", "name": "E", "symbols": ["A", "B"]}, {"type": "fixed", "name": "other.F", "size": 3}]
    union = ["null", "boolean", "int", "long", "double", "bytes", "string", *named, {"type": "map", "values": ["null", "E"]},
             json.loads(avro_record("Inner", {"name": "f", "type": "other.F"}))]
    schema = avro_record("shop.All", {"name": "text", "type": "string"}, {"name": "list", "type": {"type": "array", "items": union}})
    printed = subprocess.check_output([*java_command(java_jars("avro"), CLIENT_SOURCES / "AvroData.java"), schema, str(COUNT)],
                                      encoding="utf-8")
    payloads, lines = zip(*(line.split(" ", 1) for line in printed.split("\n")[:-1]), strict=True)
    tools.produce("avro", "t", lines, f"value.schema={schema}")
    rig.checks.equal("Java's bytes", first_difference([one.value for one in tools.read("t", COUNT)],
                                                      [framed(1, bytes.fromhex(one)) for one in payloads]), None)
    rig.checks.equal("Java's text", first_difference(tools.consume("avro", "t", COUNT)[0], lines), None)


def client_of(tools):
    from confluent_kafka.schema_registry import SchemaRegistryClient
    return SchemaRegistryClient({"url": tools.registry.url, "timeout": 40})


def python_avro_and_json(rig):
    from confluent_kafka.schema_registry import Schema, SchemaReference, avro, header_schema_id_serializer, json_schema
    from confluent_kafka.serialization import SerializationContext
    tools = SchemaTools(rig)
    client, value, line = client_of(tools), {"price": {"unit": "€", "sum": 2.5}}, '{"price":{"unit":"€","sum":2.5}}'
    formats = [("avro", "AVRO", avro_record("Money", {"name": "unit", "type": "string"}, {"name": "sum", "type": "float"}),
                avro_record("Order", {"name": "price", "type": "Money"}), avro.AvroSerializer, avro.AvroDeserializer),
               ("json-schema", "JSON", '{"required":["unit"]}', '{"title":"Order","type":"object","properties":{"price":{"$ref":"Money"}}}',
                json_schema.JSONSerializer, json_schema.JSONDeserializer)]
    for kind, name, money, order, serializer, deserializer in formats:
        client.register_schema(f"money-{kind}", Schema(money, name))
        reference = {"name": "Money", "subject": f"money-{kind}", "version": 1}
        words = f"value.schema={order}", f"value.refs={json.dumps([reference])}"
        for framing, settings in ("Prefix", {}), ("Header", {"schema.id.serializer": header_schema_id_serializer}):
            context = SerializationContext(kind, "value", [])
            write = serializer(schema_registry_client=client, schema_str=Schema(order, name, [SchemaReference(**reference)]), conf=settings)
            tools.write(kind, [write(value, context)], context.headers)
            tools.produce(kind, kind, [line], *words,
                          f"value.schema.id.serializer=io.confluent.kafka.serializers.schema.id.{framing}SchemaIdSerializer")
        read = deserializer(schema_registry_client=client_of(tools), schema_str=None)
        rig.checks.equal(f"{kind}: Python reads", [read(one.value, SerializationContext(kind, "value", one.headers))
                                                   for one in tools.read(kind, 4)], [value] * 4)
        rig.checks.equal(f"{kind}: the tool reads", tools.consume(kind, kind, 4)[0], [line] * 4)
        errors = tools.produce(kind, kind, ['{"price":{}}'], *words, status=1)
        rig.checks.check(f"{kind}: a fault in a reference is named", "field price.unit: it is" in errors, errors)


def message_with_all_types():
    """A class that is nested behind the entry of a map, its pool, and the values of each of its fields."""
    from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
    pool = descriptor_pool.DescriptorPool()
    imports = [pool.AddSerializedFile(importlib.import_module(f"google.protobuf.{name}_pb2").DESCRIPTOR.serialized_pb).name
               for name in ("any", "duration", "field_mask", "struct", "timestamp", "wrappers")]
    pool.Add(descriptor_pb2.FileDescriptorProto(
        name="shop/money.proto", package="shop", syntax="proto3",
        enum_type=[dict(name="Unit", value=[dict(name="EUR"), dict(name="USD", number=-1)])],
        message_type=[dict(name="Money", field=[dict(name="cents", number=1, type="TYPE_INT32")])]))
    types = [(dict(type=f"TYPE_{name.upper()}"), values) for name, values in SCALARS.items()]
    types += [(dict(type="TYPE_MESSAGE", type_name=f".google.protobuf.{name}"), values) for name, values in KNOWN.items()]
    types += [(dict(type="TYPE_ENUM", type_name=".shop.Unit"), ["EUR", "USD", 9]),
              (dict(type="TYPE_MESSAGE", type_name=".shop.Money"), [{}])]

    def add_map(message, at, kind):
        message["nested_type"].append(dict(name=f"Map{at}Entry", options=dict(map_entry=True),
                                           field=[dict(name="key", number=1, type="TYPE_SINT64"), dict(name="value", number=2, **kind)]))
        message["field"].append(dict(name=f"map{at}", number=200 + at, label="LABEL_REPEATED", type="TYPE_MESSAGE",
                                     type_name=f"Map{at}Entry"))

    inner, outer, choices = dict(name="All", field=[], nested_type=[]), dict(name="Outer", field=[], nested_type=[]), {}
    for at, (kind, values) in enumerate(types, 1):
        inner["field"] += [dict(name=f"one_of{at}", number=at, **kind),
                           dict(name=f"list{at}", number=100 + at, label="LABEL_REPEATED", **kind)]
        add_map(inner, at, kind)
        choices |= {f"oneOf{at}": values, f"list{at}": [values], f"map{at}": [{str(-key): one} for key, one in enumerate(values)]}
    add_map(outer, 1, types[0][0])
    outer["nested_type"] += [inner, dict(name="Last")]
    pool.Add(descriptor_pb2.FileDescriptorProto(name="all.proto", package="shop", syntax="proto3",
                                                dependency=["shop/money.proto", *imports],
                                                message_type=[dict(name="First"), outer]))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Outer.All")), pool, choices


def python_protobuf(rig):
    from confluent_kafka.schema_registry import protobuf
    from confluent_kafka.serialization import SerializationContext
    from google.protobuf import json_format
    tools, chance, context = SchemaTools(rig), random.Random(1), SerializationContext("t", "value")
    message_class, pool, choices = message_with_all_types()
    values = [{name: chance.choice(choices[name]) for name in chance.sample(sorted(choices), 8)} for _ in range(COUNT)]
    messages = [json_format.ParseDict(value, message_class(), descriptor_pool=pool) for value in values]
    write = protobuf.ProtobufSerializer(message_class, client_of(tools))
    records = [write(message, context) for message in messages]
    tools.write("t", records)
    for keeps in False, True:
        lines, errors = tools.consume("protobuf", "t", COUNT, f"preserve.json.field.name={keeps}")
        assert "offset" not in errors, errors[:500]
        wanted = [json_format.MessageToDict(one, True, keeps, descriptor_pool=pool) for one in messages]
        rig.checks.equal("Python's JSON", first_difference(map(json.loads, lines), wanted), None)
    tools.produce("protobuf", "t", [*map(json.dumps, values), *lines], "value.schema.full.name=shop.Outer.All")
    ours = [one.value for one in tools.read("t", 3 * COUNT)[COUNT:]]
    rig.checks.equal("Python's bytes", first_difference(ours, records * 2), None)
    tools.produce("protobuf", "own", ['{"cents":3}'], 'value.schema=syntax = "proto3"; package shop; message Money { int32 cents = 1; }')
    money = type(getattr(messages[0], message_class.DESCRIPTOR.fields[-3].name))
    read = protobuf.ProtobufDeserializer(money, {}, client_of(tools))
    rig.checks.equal("Python reads by the tool's schema", read(tools.read("own", 1)[0].value, SerializationContext("own", "value")).cents,
                     3)


if __name__ == "__main__":
    if not use_serializers() or java_jars("avro") is None:
        print("skipped: it needs Confluent's client for Python, a JDK and Maven")
        sys.exit(SKIPPED)
    sys.exit(run_parts("registry_formats", [java_avro, python_avro_and_json, python_protobuf], sys.argv[1], sys.argv[2:]))
