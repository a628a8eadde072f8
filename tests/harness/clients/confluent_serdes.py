"""The serializers of Confluent's Python client, for schemas with references."""
import json
import os
import sys

from harness.servers.registry_process import avro_record

VALUE = {"price": {"cents": 250}}


def prefer_packages(folder):
    """Starts the script again with the packages of this directory in front of the others."""
    if folder not in (path := os.environ["PYTHONPATH"]).split(":"):
        os.execve(sys.executable, [sys.executable, *sys.argv], {**os.environ, "PYTHONPATH": f"{folder}:{path}"})


def order_class(name):
    """A Protobuf message that imports one of ours and one that is built in."""
    from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    pool.Add(descriptor_pb2.FileDescriptorProto(name="shop/money.proto", package="shop", syntax="proto3", message_type=[
        dict(name="Money", field=[dict(name="cents", number=1, type="TYPE_INT32")])]))
    pool.Add(descriptor_pb2.FileDescriptorProto(
        name=f"{name}.proto", package="shop", syntax="proto3", dependency=["shop/money.proto", "google/protobuf/timestamp.proto"],
        message_type=[dict(name="First"), dict(name=name, field=[
            dict(name="price", number=1, type="TYPE_MESSAGE", type_name=".shop.Money"),
            dict(name="at", number=2, type="TYPE_MESSAGE", type_name=".google.protobuf.Timestamp")])]))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(f"shop.{name}"))


def serdes(kind, name, writing, reading):
    """A serializer for a new schema, a deserializer that does not know it, and a value."""
    from confluent_kafka.schema_registry import Schema, SchemaReference, avro, json_schema, protobuf
    if kind == "protobuf":
        order = order_class(name)
        return protobuf.ProtobufSerializer(order, writing), protobuf.ProtobufDeserializer(order, {}, reading), order(**VALUE)
    if kind == "avro":
        writing.register_schema("money-avro", Schema(avro_record("Money", {"name": "cents", "type": "int"}), "AVRO"))
        schema = Schema(avro_record(name, {"name": "price", "type": "Money"}), "AVRO", [SchemaReference("Money", "money-avro", 1)])
        return avro.AvroSerializer(writing, schema), avro.AvroDeserializer(reading), VALUE
    writing.register_schema("money-json", Schema('{"type": "object", "properties": {"cents": {"type": "integer"}}}', "JSON"))
    schema = Schema(json.dumps({"title": name, "type": "object", "properties": {"price": {"$ref": "money.json"}}}), "JSON",
                    [SchemaReference("money.json", "money-json", 1)])
    return json_schema.JSONSerializer(schema, writing), json_schema.JSONDeserializer(None, schema_registry_client=reading), VALUE
