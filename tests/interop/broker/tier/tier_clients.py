#!/usr/bin/env python3
"""Clients of Java and librdkafka on three brokers whose records are mostly in MinIO or Garage.

Usage: tier_clients.py BIN [minio|garage]...
"""
import hashlib
import random
import shutil
import subprocess
import sys
import time

from harness.clients.aged_clients import triples
from harness.clients.aged_router import CONTROLLER, PATIENCE_SECONDS
from harness.clients.link_readers import compiled
from harness.java_tools import CLASSES_OF_KAFKA_4, JavaTools
from harness.kafka_servers import kafka_logging
from harness.servers.kraft import kafka_4_jars
from harness.servers.object_stores import Garage, Minio
from harness.servers.rig import run_parts
from harness.servers.sites import SMALL_JVM
from harness.servers.tiered_site import EARLIEST_LOCAL, KEYS, SMALL_SEGMENTS, SWITCHED_OFF, TIERED, local_segments, remote_segments, wait
from harness.zk_servers import SKIPPED, java_command

FEATURES = ["millrace.new.cluster.features=true", "share.coordinator.state.topic.num.partitions=1"]
ROUNDS = 120  # They fill more segments than a manifest lists without pages.
KILLS = 3
PART_BYTES = 8 << 20
GROUP = 32  # the type of resource


def write_transactions(site, place):
    """Two producers overlap, and a third of their transactions is aborted. Returns a time in the first third, and its first offset."""
    short, long = site.producer("short"), site.producer("long")
    for number in range(ROUNDS):
        if number == ROUNDS // 4:
            time.sleep(0.01)
            moment = int(time.time() * 1000), site.ledger.end(place)
        for payer in short, long, short, long, short:
            payer.send(place, KEYS)
        short.end(commit=number % 3 != 0)
        if number % 4 == 3:
            long.end(commit=number % 12 != 3)
    wait(lambda: site.records(place)[-1][0] == site.ledger.end(place) - 1, "the last transaction has ended")
    return moment


class Reader:
    """A consumer that runs ahead of the test only as far as its pipe and its buffers allow."""

    def __init__(self, rig, name, words, wanted):
        self.name, self.wanted, self.lines = name, [f"{offset} {key} {value}\n" for offset, key, value in wanted], []
        self.log = rig.folder / f"{name}.log"
        with open(self.log, "wb") as log:
            self.process = rig.stack.enter_context(subprocess.Popen(["timeout", str(5 * PATIENCE_SECONDS), *words], stdout=subprocess.PIPE,
                                                                    stderr=log, text=True))
        rig.stack.callback(self.process.terminate)

    def read_share(self, share):
        while len(self.lines) < share * len(self.wanted) and (line := self.process.stdout.readline()):
            self.lines.append(line)


def read_under_kills(rig, site, classes, place, moment):
    millis, first = moment
    everything = triples(site.ledger.visible(place))
    later = [record for record in everything if record[0] >= first]
    java = [*java_command(classes, "TimedReader", kafka_logging(rig.folder), *SMALL_JVM), site.addresses, "payments",
            str(site.offset(place))]
    kcat = ["kcat", "-b", site.addresses, "-C", "-t", "payments", "-p", "0", "-e", "-E", "-q", "-f", "%o %k %s\\n", "-Xcheck.crcs=true",
            "-Xauto.offset.reset=error", "-Xfetch.message.max.bytes=16384", "-Xqueued.min.messages=50", "-Xfetch.error.backoff.ms=100"]
    readers = [Reader(rig, "Java from the start", java, everything), Reader(rig, "Java from a time", [*java, str(millis)], later),
               Reader(rig, "librdkafka from the start", [*kcat, "-o", "beginning"], everything),
               Reader(rig, "librdkafka from a time", [*kcat, "-o", f"s@{millis}"], later)]
    for reader in readers:
        reader.read_share(0.05)
    for kill in range(1, KILLS + 1):
        site.leader(place).kill()
        for reader in readers:
            reader.read_share(kill / (KILLS + 1))
        site.start()
        wait(site.is_in_sync, "the killed broker is in sync")
    for reader in readers:
        reader.lines += reader.process.stdout
        status = reader.process.wait()
        rig.checks.check(f"{reader.name} reads the {len(reader.wanted)} committed records, while {KILLS} leaders are killed",
                         (status, reader.lines) == (0, reader.wanted),
                         f"status {status} after {len(reader.lines)} lines\n{reader.log.read_text()[-2000:]}")


def list_offsets(rig, site, tools, place, moment):
    """In the topic `uploaded`, all closed segments are in both places."""
    def answers(topic, *times):
        words = ["--bootstrap-server", site.addresses, "--topic", topic, "--time"]
        runs = [tools.run("kafka-get-offsets.sh", [*words, str(each)], "") for each in times]
        return [int(out.rpartition(":")[2] or -1) if (status, errors) == (0, "") else errors for status, out, errors in runs]

    both = site.create("uploaded", settings={**SMALL_SEGMENTS, "remote.storage.enable": "true"})
    wait(lambda: answers("uploaded", -6) == [0], "the pending offset of an empty topic is its start")
    rig.checks.equal("nothing is uploaded of an empty topic", answers("uploaded", -2, -4, -5), [0, 0, -1])
    plain = site.create("plain", settings=SMALL_SEGMENTS)
    for each in both, plain:
        site.fill(each)
    active = max(local_segments(site.leader(both), both))
    wait(lambda: answers("uploaded", -5) == [active - 1], "the closed segments are uploaded")
    rig.checks.equal("Java's offsets of a topic that is uploaded and kept", answers("uploaded", -2, -4, -6), [0, 0, active])
    site.trim(both, 3)
    rig.checks.equal("and after DeleteRecords", answers("uploaded", -2, -4, -5, -6), [3, 3, active - 1, active])
    rig.checks.equal("Java's offsets of a topic that is not tiered", answers("plain", -2, -4, -5, -6), [0, 0, -1, -1])
    (local,) = local_segments(site.leader(place), place)
    rig.checks.equal("Java's offsets of a remote topic", answers("payments", -2, -4, -5, -6), [0, local, local - 1, local])
    rig.checks.equal("its offset for a time", answers("payments", moment[0]),
                     [min(record["offset"] for record in site.ledger.records[place] if record["offset"] >= moment[1])])


def read_as_queue(rig, site, tools, place):
    settings = {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
    site.router.call(CONTROLLER, "IncrementalAlterConfigs", 1, resources=[dict(resource_type=GROUP, resource_name="workers", configs=[
        dict(name=name, config_operation=0, value=value) for name, value in settings.items()])])
    wanted = [record["value"] for record in site.ledger.visible(place)]
    _, out, _ = tools.run("kafka-console-share-consumer.sh", [
        "--bootstrap-server", site.addresses, "--topic", "payments", "--group", "workers", "--max-messages", str(len(wanted)),
        "--timeout-ms", str(1000 * PATIENCE_SECONDS)], "")
    rig.checks.equal("Java's share consumer gets every committed record once", sorted(out.split()), sorted(wanted))


def replace_disk(rig, site, place):
    """The producer's only batch is in the bucket, so the new replica can know of it only from there."""
    idle = site.producer()
    (sent,) = idle.send(place, ["idle"])
    site.fill(place, 3)
    local = site.await_remote(place)
    site.configure("payments", {"local.retention.bytes": "-2"})  # The new replica keeps whatever it copies.
    old = site.leader(place)
    old.stop()
    shutil.rmtree(old.data)
    site.start()
    site.await_log(rf"{place}: starts anew at offset {local}\b", old)
    wait(site.is_in_sync, "the new replica is in sync")
    rig.checks.equal("a replaced disk gets only the local part", min(local_segments(old, place)), local)
    site.elect(place, old)
    idle.forget([place])
    repeated = idle.send(place, ["idle"])[0]
    site.ledger.records[place].pop()
    rig.checks.equal("as the leader it recognizes a repeated batch", repeated["offset"], sent["offset"])
    site.assert_whole(place, *site.brokers)


def upload_in_parts(rig, site, store):
    place = site.create("large", settings={**TIERED, "segment.bytes": str(2 * PART_BYTES + (1 << 20))})
    chance = random.Random(1)
    lines = "".join(chance.randbytes(25_000).hex() + "\n" for _ in range(400))
    site.cluster.kcat("-P", "-t", "large", "-Xenable.idempotence=true", lines=lines).check_returncode()
    site.await_remote(place)
    ((_, key),) = remote_segments(store, site.prefix(place))
    tag = store.s3.head_object(Bucket=store.bucket, Key=key)["ETag"]
    rig.checks.check("a large segment is uploaded in three parts", tag.endswith('-3"'), tag)
    read = site.cluster.kcat("-C", "-t", "large", "-e", "-q", "-Xcheck.crcs=true").stdout
    rig.checks.equal("and is read back", *(hashlib.sha256(text.encode()).hexdigest() for text in (read, lines)))


def leave(rig, site, store, place):
    for topic in "uploaded", "large":
        site.delete(topic)
    site.configure("payments", SWITCHED_OFF)
    site.await_local(place)
    wait(lambda: site.lower().returncode == 0, "the level is lowered")
    rig.checks.equal("after the way back the bucket is empty", (store.objects(), store.unfinished_uploads()), ({}, []))
    site.assert_whole(place, *site.brokers)


def walk(rig, kind):
    if (jars := kafka_4_jars()) is None:
        print("skipped: Apache Kafka cannot be had here")
        sys.exit(SKIPPED)
    store = rig.stack.enter_context(kind(rig.folder / "store"))
    site = rig.new_site(store.properties(), 3, FEATURES).start()
    place = site.create("payments", settings=TIERED)
    moment = write_transactions(site, place)
    site.await_remote(place)
    local, end = site.offset(place, EARLIEST_LOCAL), site.offset(place)
    rig.checks.check(f"{local} of {end} offsets are only in the bucket", local >= 0.9 * end)
    rig.checks.check("the manifest has a page", store.objects(site.prefix(place) + "pages/"))
    read_under_kills(rig, site, compiled(jars, rig.folder, "TimedReader"), place, moment)
    tools = JavaTools(jars, kafka_logging(rig.folder), *SMALL_JVM, classes=CLASSES_OF_KAFKA_4)
    rig.stack.callback(tools.close)
    list_offsets(rig, site, tools, place, moment)
    read_as_queue(rig, site, tools, place)
    replace_disk(rig, site, place)
    upload_in_parts(rig, site, store)
    leave(rig, site, store, place)


def minio(rig):
    walk(rig, Minio)


def garage(rig):
    walk(rig, Garage)


if __name__ == "__main__":
    sys.exit(run_parts("tier_clients", [minio, garage], sys.argv[1], sys.argv[2:]))
