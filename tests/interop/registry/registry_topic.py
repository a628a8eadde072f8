#!/usr/bin/env python3
"""No id is given out again, whatever happens to the registry's topic.

Usage: registry_topic.py BIN [PART...]
"""
import json
import sys

from harness.servers.registry_process import Registry
from harness.servers.rig import run_parts
from harness.servers.tiered_site import wait

LEDGER = "__millrace-registry-_schemas"


def dump(number):
    name = {"subject": "old", "version": 1}
    return [(json.dumps({"keytype": "SCHEMA", **name, "magic": 1}), json.dumps({**name, "id": number, "schema": '"null"'}))]


def replica(rig, site):
    return Registry(rig.stack, rig.binaries, rig.folder, site.addresses)


def recreate(site, **options):
    site.delete("_schemas")
    return site.create("_schemas", **options)


def replayed_dump(rig):
    site, _ = rig.on_directory()
    site.send(site.create("_schemas", settings={"cleanup.policy": "delete"}), dump(70))
    site.create(LEDGER, settings={"cleanup.policy": "delete"})
    registry = replica(rig, site)
    wait(lambda: site.settings("_schemas")["cleanup.policy"] == "compact", "the policy is mended without any request")
    wait(lambda: site.offset(f"{LEDGER}-0") > 0, "the ids that were only read are in the ledger")
    wait(lambda: site.settings(LEDGER)["cleanup.policy"] == "compact", "which is compacted too")
    registry.stop()
    recreate(site)
    rig.checks.equal("they stay taken in a new topic", replica(rig, site).register("new", '"int"'), 71)


def deleted_topic(rig):
    site, _ = rig.on_directory()
    registry, subjects = replica(rig, site), ("a", ":.team:a")
    registry.register("first", '"null"')
    rig.checks.equal("each context counts", [registry.register(name, '"int"') for name in subjects], [2, 1])
    registry.stop()
    site.send(recreate(site, partitions=3), dump(1))
    registry.start()
    rig.checks.equal("and goes on after an old dump, in three partitions", [registry.register(name, '"long"') for name in subjects], [3, 2])
    rig.checks.check("the log names the loss", "has lost schemas" in registry.log.read_text())
    registry.call("GET /subjects/none/versions")
    wanted = {"topic_healthy": 1, "is_writer": 1, "writer_missing": 0, "schemas": 3, 'requests_total{status="404"}': 1}
    wait(lambda: wanted.items() <= registry.metrics().items(), "the metrics show the writer, the schemas and the refusal")
    site.send("_schemas-1", dump(4))
    wait(lambda: "beyond partition 0" in registry.log.read_text(), "a schema in another partition is noticed")


def expired_before_the_start(rig):
    site, _ = rig.on_directory()
    place = site.create("_schemas", settings={"cleanup.policy": "delete"})
    site.send(place, dump(500))
    site.trim(place, 1)
    rig.checks.equal("ids that no registry has seen are skipped", replica(rig, site).register("new", '"int"'), 1_000_001)


if __name__ == "__main__":
    sys.exit(run_parts("registry_topic", [replayed_dump, deleted_topic, expired_before_the_start], sys.argv[1], sys.argv[2:]))
