#!/usr/bin/env python3
"""The serializers of Confluent's Python client write and read all three formats with references through three replicas of the registry,
whose writer is killed again and again. The JavaScript client reads those records and writes its own, and franz-go's sr drives the other
routes.

Usage: registry_clients.py BIN
"""
import importlib
import json
import os
import subprocess
import sys
import threading

from harness.clients.confluent_serdes import prefer_packages, serdes
from harness.clients.go_programs import go_program
from harness.kafka_servers import SKIPPED
from harness.paths import CLIENT_SOURCES, SUPPORT
from harness.servers.registry_process import Registry, writer_among
from harness.servers.rig import run_parts
from harness.waiting import eventually

KILLS = 3
FORMATS = "avro", "json", "protobuf"
# The client repeats each request to a dead replica before it tries the next one.
SETTINGS = {"timeout": 40, "retries.wait.ms": 10}
PACKAGES = {}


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


def killed_writers(rig):
    sr = PACKAGES["sr"]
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
    PACKAGES["sr"] = go_program("registry_sr", "github.com/twmb/franz-go/pkg/sr v1.5.0")
    for name in "serializers", "serializers-js":
        fetched = subprocess.run([SUPPORT / "client_packages.sh", name], stdout=subprocess.PIPE, text=True, check=False)
        PACKAGES[name] = fetched.stdout.strip()
    if not all(PACKAGES.values()):
        print("skipped: it needs Go, and Confluent's clients for Python and JavaScript")
        return SKIPPED
    prefer_packages(PACKAGES["serializers"])
    for module in "avro", "json_schema", "protobuf":
        importlib.import_module(f"confluent_kafka.schema_registry.{module}")
    return run_parts("registry_clients", [killed_writers], sys.argv[1], [])


if __name__ == "__main__":
    sys.exit(main())
