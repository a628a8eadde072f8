#!/usr/bin/env python3
"""The serializers of Confluent's Python client write and read all three formats with references through three replicas of the registry,
whose writer is killed again and again. The JavaScript client reads those records and writes its own, and franz-go's sr drives the other
routes.

Usage: registry_clients.py BIN
"""
import importlib
import json
import os
import shutil
import subprocess
import sys
import threading

from harness.kafka_servers import SKIPPED
from harness.paths import CLIENT_SOURCES, SUPPORT
from harness.servers.registry_process import Registry, avro_record, writer_among
from harness.servers.rig import run_parts
from harness.waiting import eventually

KILLS = 3
FORMATS = "avro", "json", "protobuf"
VALUE = {"price": {"cents": 250}}
# The client repeats each request to a dead replica before it tries the next one.
SETTINGS = {"timeout": 40, "retries.wait.ms": 10}
PACKAGES = {}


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


def round_trip(kind, name, urls):
    from confluent_kafka.schema_registry import SchemaRegistryClient
    from confluent_kafka.serialization import SerializationContext
    with SchemaRegistryClient({"url": ",".join(urls), **SETTINGS}) as writing, \
            SchemaRegistryClient({"url": ",".join(reversed(urls)), **SETTINGS}) as reading:
        serializer, deserializer, value = serdes(kind, name, writing, reading)
        context = SerializationContext(name, "value")
        data = serializer(value, context)
        assert deserializer(data, context) == value, name
        # A deserializer with the same client finds the answer to the registration in its cache.
        _, deserializer, value = serdes(kind, name, writing, writing)
        assert deserializer(data, context) == value, name
        return data


def build_sr(folder):
    folder.mkdir()
    shutil.copy(CLIENT_SOURCES / "registry_sr.go", folder)
    (folder / "go.mod").write_text("module check\n\ngo 1.24\n\nrequire github.com/twmb/franz-go/pkg/sr v1.5.0\n")
    subprocess.run([PACKAGES["go"], "build", "-o", "sr"], cwd=folder, check=True, env={**os.environ, "GOFLAGS": "-mod=mod"})
    return folder / "sr"


def killed_writers(rig):
    sr = build_sr(rig.folder / "go")
    cluster, _ = rig.on_directory()
    replicas = [Registry(rig.stack, rig.binaries, rig.folder, cluster.addresses) for _ in range(3)]
    urls = [each.url for each in replicas]
    written, failures, done = {}, [], threading.Event()

    def write(index, kind):
        count = 0
        while not done.wait(0.1):
            name = f"{kind}_{(count := count + 1)}"
            try:
                written[name] = round_trip(kind, name, urls[index:] + urls[:index])
            except Exception as error:  # noqa: BLE001
                failures.append(f"{name}: {error!r}")

    def await_progress():
        before = set(written)
        eventually(lambda: failures or all(sum(name.startswith(kind) for name in set(written) - before) > 2 for kind in FORMATS), 60, 0.1,
                   what="every format is written")

    threads = [threading.Thread(target=write, args=each) for each in enumerate(FORMATS)]
    for thread in threads:
        thread.start()
    try:
        for number in range(KILLS):
            await_progress()
            writer = writer_among(replicas)
            writer.kill()
            await_progress()
            subprocess.run([sr, str(number), *(url for url in urls if url != writer.url)], check=True, timeout=60)
            writer.start()
    finally:
        done.set()
        for thread in threads:
            thread.join()
    rig.checks.equal(f"no serializer fails in {len(written)} round trips", failures[:3], [])
    ids = {int.from_bytes(data[1:5], "big"): name for name, data in written.items()}
    rig.checks.equal("each schema has an id of its own", len(ids), len(written))
    for each in replicas:
        rig.checks.equal("a replica has them all", {n: each.ask(f"GET /schemas/ids/{n}/subjects") for n in ids},
                         {n: [f"{name}-value"] for n, name in ids.items()})

    writer_among(replicas).kill()
    alive = [each.url for each in replicas if each.process.poll() is None]
    shown = subprocess.run(["node", CLIENT_SOURCES / "registry_serializers.js", *alive], check=True, timeout=120, text=True,
                           input=json.dumps({kind: written[f"{kind}_1"].hex() for kind in FORMATS}), stdout=subprocess.PIPE,
                           env={**os.environ, "NODE_PATH": PACKAGES["serializers-js"]})
    rig.checks.equal("JavaScript reads Python's records and its own", json.loads(shown.stdout), {kind: [250, 300] for kind in FORMATS})


def main():
    PACKAGES["go"] = shutil.which("go", path=f"{os.environ['PATH']}:/usr/local/go/bin")
    for name in "serializers", "serializers-js":
        fetched = subprocess.run([SUPPORT / "client_packages.sh", name], stdout=subprocess.PIPE, text=True, check=False)
        PACKAGES[name] = fetched.stdout.strip()
    if not all(PACKAGES.values()):
        print("skipped: it needs Go, and Confluent's clients for Python and JavaScript")
        return SKIPPED
    # The client needs newer packages than those of the system, so its own must come first.
    if PACKAGES["serializers"] not in (path := os.environ["PYTHONPATH"]).split(":"):
        os.execve(sys.executable, [sys.executable, *sys.argv], {**os.environ, "PYTHONPATH": f"{PACKAGES['serializers']}:{path}"})
    for module in "avro", "json_schema", "protobuf":
        importlib.import_module(f"confluent_kafka.schema_registry.{module}")
    return run_parts("registry_clients", [killed_writers], sys.argv[1], [])


if __name__ == "__main__":
    sys.exit(main())
