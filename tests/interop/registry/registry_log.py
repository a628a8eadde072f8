#!/usr/bin/env python3
"""What happens to the registry's topic: it is taken over, compacted, restored, mirrored, and written by two writers at once.

Usage: registry_log.py BIN [PART...]
"""
import concurrent.futures
import http.client
import json
import pathlib
import re
import signal
import subprocess
import sys
import time

from harness.servers.backup_site import backed_up, restore_target
from harness.servers.kraft import kafka_4_jars
from harness.servers.link_sites import Link
from harness.servers.registry_process import Registry, avro_record, writer_among
from harness.servers.rig import run_parts
from harness.servers.sites import COMPACTED, kraft_site
from harness.servers.tiered_site import Directory
from harness.waiting import eventually

PLACE = "_schemas-0"
SKIPPED_IDS = 1_000_000


def compact(value):
    return None if value is None else json.dumps(value, separators=(",", ":"))


def schema(subject, version, number, text, **more):
    return (compact({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1}),
            compact({"subject": subject, "version": version, "id": number, "schema": text, "deleted": False, **more}))


def other(kind, subject, value):
    return compact({"keytype": kind, **({"subject": subject} if subject else {}), "magic": 0}), compact(value)


EVERY_KIND = [
    other("NOOP", None, None),
    schema("money", 1, 1, avro_record("Money"), md5="AAECAwQFBgcICQoLDA0ODw==", ts=5),
    schema("orders-value", 1, 2, avro_record("Order", {"name": "price", "type": "Money"}),
           references=[{"name": "Money", "subject": "money", "version": 1}], metadata={"properties": {"owner": "shop"}},
           ruleSet={"domainRules": [{"name": "positive"}]}),
    schema("proto", 1, 3, 'syntax = "proto3";\nmessage A {}\n', schemaType="PROTOBUF"),
    schema("json", 1, 4, '{"type":"object"}', schemaType="JSON"),
    schema("broken", 1, 5, "this is no schema"),
    schema("soft", 1, 6, '"int"'), schema("soft", 1, 6, '"int"', deleted=True),
    schema("deleted", 1, 7, '"long"'), other("DELETE_SUBJECT", "deleted", {"subject": "deleted", "version": 1}),
    schema("cleared", 1, 8, '"float"', deleted=True), other("CLEAR_SUBJECT", "cleared", {"subject": "cleared"}),
    schema("usurper", 1, 1, '"boolean"'),
    schema("purged", 1, 90, '"double"'), (schema("purged", 1, 90, "")[0], None),
    ('{"keytype":"CONTEXT","tenant":"default","context":".empty","magic":0}', '{"tenant":"default","context":".empty"}'),
    schema(":.team:money", 1, 1, '"bytes"'),
    other("CONFIG", None, {"compatibilityLevel": "NONE"}), other("CONFIG", None, {"compatibilityLevel": "FULL"}),
    other("CONFIG", "cash", {"subject": "cash", "alias": "money", "future": 1}),
    other("MODE", "proto", {"subject": "proto", "mode": "READONLY"}),
    other("ASSOC", "orders-value", {"resourceName": "orders"}), other("UNKNOWN", None, {}), ("no JSON", "either"),
]
VIEWS = ["/schemas?deleted=true", "/subjects", "/contexts", "/config", "/config/cash", "/mode/proto", "/subjects/cash/versions/1",
         "/schemas/ids/5", "/schemas/guids/00010203-0405-0607-0809-0a0b0c0d0e0f"]


def replica(rig, site):
    return Registry(rig.stack, rig.binaries, rig.folder, site.addresses)


def take_over(rig, site=None):
    site = site or rig.on_directory()[0]
    equal = rig.checks.equal
    site.create("_schemas", settings={**COMPACTED, "delete.retention.ms": "1"})
    site.configure("_schemas", {"min.compaction.lag.ms": "3600000"})
    site.send(PLACE, EVERY_KIND)
    registry = replica(rig, site)
    before = [registry.ask(f"GET {view}") for view in VIEWS]
    equal("every version has its id", {(each["subject"], each["id"], each.get("deleted", False)) for each in before[0]},
          {("money", 1, False), ("orders-value", 2, False), ("proto", 3, False), ("json", 4, False), ("broken", 5, False),
           ("soft", 6, True), ("deleted", 7, True), (":.team:money", 1, False)})
    equal("contexts and settings are taken", before[2:6], [[".", ".empty", ".team"], {"compatibilityLevel": "FULL"},
                                                           {"compatibilityLevel": "FULL", "alias": "money", "future": 1},
                                                           {"mode": "READONLY"}])
    equal("a text that is no schema is served", before[7]["schema"], "this is no schema")
    equal("a schema is found however it was printed", registry.register("money", '{"name":"Money","type":"record","fields":[]}'), 1)
    equal("and nothing was written", site.offset(PLACE), len(EVERY_KIND))

    member = site.router.call(("group", "schema-registry"), "JoinGroup", 3, group_id="schema-registry", session_timeout_ms=60_000,
                              rebalance_timeout_ms=60_000, protocol_type="sr", protocols=[dict(name="v0", metadata=b"")])["member_id"]
    code, message = registry.refusal("POST /subjects/new/versions", {"schema": '"null"'})
    rig.checks.check("Confluent's group stops writes", code == 42205 and "schema-registry has members" in message, message)
    site.router.call(("group", "schema-registry"), "LeaveGroup", 1, group_id="schema-registry", member_id=member)
    equal("the next id follows the purged one", registry.register("new", '"null"'), 91)
    for query in "", "?permanent=true":
        registry.ask(f"DELETE /subjects/new{query}")

    site.configure("_schemas", {"min.compaction.lag.ms": None})

    def is_compacted():
        site.send(PLACE, [other("NOOP", None, None)])
        return not any('"new"' in key or '"purged"' in key for _, key, _ in site.records(PLACE))
    eventually(is_compacted, 60, 0.3, what="compaction has removed the deleted schemas and their tombstones")
    registry.stop()
    registry.start()
    equal("after compaction everything reads the same", [registry.ask(f"GET {view}") for view in VIEWS], before)
    equal("no foreign record was rewritten", {key: value for _, key, value in site.records(PLACE) if "millrace" not in key and value},
          {key: value for key, value in dict(EVERY_KIND).items() if value})
    equal("and no id returns", registry.register("newer", '"string"'), 92)
    site.configure("_schemas", {"cleanup.policy": "delete"})
    registry.stop()
    registry.start()
    registry.ask("PUT /config", {"compatibility": "NONE"})
    equal("the topic is compacted again before it is written", site.settings("_schemas")["cleanup.policy"], "compact")


def on_apache_kafka(rig):
    if jars := kafka_4_jars():
        take_over(rig, kraft_site(rig.stack, jars, rig.folder / "kafka").start())
    else:
        print("skipped: Apache Kafka cannot be had here")


def two_writers(rig):
    """One writer sleeps until it is replaced, and wakes up with requests in its socket."""
    site, _ = rig.on_directory()
    replicas = [replica(rig, site) for _ in range(2)]
    given = {each.register(f"first-{each.port}", avro_record(f"First{each.port}")): f"First{each.port}" for each in replicas}
    sleeper = writer_among(replicas)
    successor = next(each for each in replicas if each is not sleeper)
    sleeper.process.send_signal(signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        late = {name: pool.submit(sleeper.register, name, avro_record(name)) for name in ("Late1", "Late2", "Late3", "Late4")}
        eventually(lambda: "The writer is " + successor.url in successor.log.read_text(), 30, 0.1, what="the other replica is elected")
        given[successor.register("Meanwhile", avro_record("Meanwhile"))] = "Meanwhile"
        sleeper.process.send_signal(signal.SIGCONT)
        late |= {name: pool.submit(successor.register, name, avro_record(name)) for name in ("Next1", "Next2", "Next3", "Next4")}
        given |= {future.result(): name for name, future in late.items()}
    rig.checks.equal("each schema has an id of its own", len(given), 11)
    for each in replicas:
        rig.checks.equal("a replica serves what was acknowledged",
                         {n: each.ask(f"GET /schemas/ids/{n}/schema")["name"] for n in given}, given)


def restore(rig):
    store = Directory(rig.folder / "bucket")
    site, backups = backed_up(rig, store)
    running = replica(rig, site)
    running.register("kept", '"int"')
    cut = backups.await_cut()
    highest = max(running.register("lost", '"long"'), running.register(":.lost:too", '"long"'))
    site.kill()
    for attempt in "a restore", "a second restore of that cut":
        target, backups = restore_target(rig, store)
        # The running replica finds the new cluster at the old address.
        target.kill()
        target.brokers[0].settings += [f"listeners=PLAINTEXT://{site.addresses},MORE://{target.addresses}",
                                       "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,MORE:PLAINTEXT"]
        target.start()
        backups.restore(time_ms=cut["time_ms"])
        backups.confirm()
        fresh = replica(rig, target)
        number = fresh.register("new", avro_record(f"After{highest}"))
        rig.checks.check(f"after {attempt} a new replica gives no id again", number > highest + SKIPPED_IDS // 2, number)
        rig.checks.check("nor in a lost context", fresh.register(":.lost:too", '"float"') > SKIPPED_IDS)
        eventually(lambda: running.call("GET /subjects") == (200, [":.lost:too", "kept", "new"]), 30, 0.1,
                   what="the running replica has noticed the cut")
        rig.checks.equal("the running replica has dropped what is lost", running.refusal(f"GET /schemas/ids/{highest}")[0], 40403)
        highest = running.register("last", avro_record(f"Last{highest}"))
        rig.checks.equal("and writes again", highest, number + 1)
        fresh.kill()
        target.kill()


def restore_of_the_topic(rig):
    site, backups = backed_up(rig, Directory(rig.folder / "bucket"))
    registry = replica(rig, site)
    registry.register("kept", '"int"')
    cut = backups.await_cut()
    lost = registry.register("lost", '"long"')
    site.delete("_schemas")
    rig.checks.equal("without its topic a replica still serves", registry.ask(f"GET /schemas/ids/{lost}/schema"), "long")
    backups.restore(topic="_schemas", new_name="_schemas", time_ms=cut["time_ms"])
    eventually(lambda: registry.call("GET /subjects") == (200, ["kept"]), 30, 0.1, what="the replica has noticed the new topic")
    registry.stop()
    number = replica(rig, site).register("new", '"float"')
    rig.checks.check("a new replica gives no id again", number > lost, number)


def mirror(rig):
    source, target = (rig.new_site(Directory(rig.folder / name).properties()).start() for name in ("source", "target"))
    old, new = replica(rig, source), replica(rig, target)
    old.register("kept", '"int"')
    link = Link(rig.binaries, "old", source, target)
    link.create("_schemas")
    link.await_copy(PLACE)
    rig.checks.equal("a mirror answers for what it has", new.register("kept", '"int"'), 1)
    code, message = new.refusal("POST /subjects/new/versions", {"schema": '"float"'})
    rig.checks.check("and refuses writes", code == 42205 and "mirror" in message, message)
    link.run("pause")
    lost = old.register("lost", '"long"')
    source.kill()
    link.run("failover")
    number = new.register("new", '"float"')
    rig.checks.check("after a failover no id is given again", number > lost + SKIPPED_IDS // 2, number)
    rig.checks.check("and the ids last for 400 failovers", number < 2**31 // 400, number)


def two_mirrors(rig):
    source, *targets = (rig.new_site(Directory(rig.folder / name).properties()).start() for name in ("first", "second", "third"))
    replica(rig, source).register("kept", '"int"')
    numbers = []
    for target, text in zip(targets, ('"long"', '"float"'), strict=True):
        link = Link(rig.binaries, "old", source, target)
        link.create("_schemas")
        link.await_copy(PLACE)
        link.run("failover")
        numbers.append(replica(rig, target).register("new", text))
    rig.checks.check("two mirrors of one source go on with different ids", numbers[0] != numbers[1], numbers)


def many_contexts(rig):
    site, _ = rig.on_directory()
    site.create("_schemas", settings={"cleanup.policy": "compact"})
    lines = "\n".join("\t".join(schema(f":.{'long' * 240}{n}:value", 1, 1, '"int"')) for n in range(1200))
    subprocess.run(["kcat", "-P", "-b", site.addresses, "-t", "_schemas", "-K", "\t"], input=lines, text=True, check=True, timeout=120)
    rig.checks.equal("a change succeeds when the marks do not fit into one batch", replica(rig, site).register("new", '"long"'), 1)


def many_schemas(rig):
    """Checks the memory, and prints times, which depend on the machine."""
    count = 100_000
    site, _ = rig.on_directory()

    def resident_bytes():
        return int(re.search(r"VmRSS:\s*(\d+)", pathlib.Path(f"/proc/{registry.process.pid}/status").read_text())[1]) * 1024

    def cpu_seconds():
        return int(pathlib.Path(f"/proc/{registry.process.pid}/schedstat").read_text().split()[0]) / 1e9

    site.create("_schemas", settings={"cleanup.policy": "compact"})
    registry = replica(rig, site)
    registry.ask("GET /")
    rig.checks.check(f"an empty registry takes {resident_bytes() >> 20} MiB", resident_bytes() <= 20 << 20)
    registry.kill()
    fields = [{"name": f"field_{n}", "type": ["null", "string"], "default": None} for n in range(8)]
    texts = [avro_record(f"Record{n}", *fields) for n in range(count)]
    lines = "\n".join("\t".join(schema(f"topic-{n // 2}-value", n % 2 + 1, n + 1, text)) for n, text in enumerate(texts))
    subprocess.run(["kcat", "-P", "-b", site.addresses, "-t", "_schemas", "-K", "\t"], input=lines, text=True, check=True, timeout=120)
    began = time.monotonic()
    registry.start()
    rig.checks.equal("the last schema is served", registry.ask(f"GET /schemas/ids/{count}")["schema"], texts[-1])
    started, size = cpu_seconds(), sum(map(len, texts))
    print(f"the start takes {time.monotonic() - began:.2f} s, and {started:.2f} s of CPU")
    rig.checks.check(f"{size >> 20} MiB of schemas take {resident_bytes() >> 20} MiB", resident_bytes() <= 3 * size)
    connection = http.client.HTTPConnection("127.0.0.1", registry.port)
    for number in range(1, count, 10):
        connection.request("GET", f"/schemas/ids/{number}")
        assert json.load(connection.getresponse())["schema"] == texts[number - 1]
    connection.close()
    print(f"{count / 10 / (cpu_seconds() - started):.0f} look-ups take a second of CPU")


if __name__ == "__main__":
    PARTS = [take_over, on_apache_kafka, two_writers, restore, restore_of_the_topic, mirror, two_mirrors, many_contexts, many_schemas]
    sys.exit(run_parts("registry_log", PARTS, sys.argv[1], sys.argv[2:]))
