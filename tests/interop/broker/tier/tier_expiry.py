#!/usr/bin/env python3
"""No single clock or setting deletes records, and neither deletions nor reads of the bucket get in the way of other work.

Usage: tier_expiry.py BIN [PART...]
"""
import email.utils
import http.server
import json
import pathlib
import select
import socket
import subprocess
import sys
import time

from harness.clients.aged_router import encode_batch
from harness.faults.delaying_proxy import CHUNK_BYTES, DelayingProxy, in_background
from harness.faults.wall_clock import WallClock
from harness.servers.object_stores import Minio
from harness.servers.rig import run_parts
from harness.servers.sites import COMPACTED, EARLIEST, header_of, split_batches
from harness.servers.tiered_site import EARLIEST_LOCAL, LATEST_TIERED, SMALL_SEGMENTS, TIERED, Directory, remote_segments, wait
from harness.waiting import holds_within

YEAR = 365 * 86_400
CHECKS = ["log.retention.ms=604800000", "log.retention.check.interval.ms=50",
          "log.initial.task.delay.ms=0", "offsets.retention.check.interval.ms=50"]
KEPT = {**SMALL_SEGMENTS, "remote.storage.enable": "true"}
WHOLE_SEGMENT = "v" * 3000


def status_of(site):
    return json.loads(site.brokers[0].admin("/v1/status"))


def has_metric(site, line):
    return line in site.brokers[0].admin("/metrics").splitlines()


def await_retention(site, settings=SMALL_SEGMENTS):
    """Retention by size needs no clock. When it has acted twice, every log has been checked."""
    if "sized" not in site.topics():
        site.create("sized", settings={**settings, "retention.bytes": "1", "retention.ms": "-1"})
    site.write("sized-0", WHOLE_SEGMENT)
    for _ in range(2):
        last = site.write("sized-0", WHOLE_SEGMENT)
        wait(lambda last=last: site.offset("sized-0", EARLIEST) == last, "retention by size goes on")


def await_trust(site):
    wait(lambda: "expiryHeld" not in status_of(site), "the clock is trusted")


def confirm_jump(rig, site):
    subprocess.run([rig.binaries / "zkCli.sh", "-server", site.coordinator.address, "set", "/cluster/millrace_clock",
                    str(int(time.time() + YEAR) * 1000)], capture_output=True, check=True)


def clock_without_bucket(rig):
    site = rig.new_site(settings=CHECKS)
    clock = WallClock(rig.folder, *site.brokers)
    place = site.start().create("events")
    table = site.create("table", settings={**COMPACTED, **SMALL_SEGMENTS, "min.compaction.lag.ms": "86400000"})
    stamped = site.create("stamped", settings={"message.timestamp.type": "LogAppendTime"})
    for each in place, table, table, table:
        site.write(each, WHOLE_SEGMENT)
    site.commit("early", place, 1)
    clock.put_off(YEAR)
    for when in "after a jump", "after a start with a wrong clock":
        await_retention(site)
        kept = len(site.values(place)), len(site.values(table)), len(site.committed("early"))
        assert kept == (1, 3, 1), f"{when}, the records, old values and offsets are {kept}"
        rig.checks.check(f"{when}, all is kept and the status says why", "ahead of the coordinators'" in status_of(site)["expiryHeld"])
        site.brokers[0].stop()
        site.start()
    rig.checks.check("the metric and the event tell", has_metric(site, "millrace_broker_clock_doubted 1") and
                     "expiry by age is held" in site.brokers[0].log_text(1 << 30))
    deleted = site.create("deleted", settings={**COMPACTED, **SMALL_SEGMENTS, "delete.retention.ms": "0"})
    site.write(deleted, "value", None)
    for _ in range(3):
        old = site.send(deleted, [("other", WHOLE_SEGMENT)])["base_offset"]
        for _ in range(2):
            site.send(deleted, [("other", WHOLE_SEGMENT)])
        wait(lambda old=old: all(offset != old for offset, _, _ in site.records(deleted)), "compaction goes on")
    rig.checks.equal("it keeps the tombstone", site.records(deleted)[0], (1, "key", None))
    clock.put_off(-YEAR)
    site.write(stamped, "value")
    site.commit("late", place, 1)
    clock.put_off(0)
    site.configure("events", {"retention.ms": "1"})
    wait(lambda: site.offset(place, EARLIEST) == 1, "retention goes on with the right clock")
    await_retention(site)
    rig.checks.equal("what was written while the clock was behind stays",
                     (site.values(stamped), len(site.committed("late"))), (["value"], 1))


def clock_of_whole_machine(rig):
    """The coordinator has the same wrong clock, and a directory has none."""
    store = Directory(rig.folder / "bucket")
    site = rig.new_site(store.properties(), settings=CHECKS)
    clock = WallClock(rig.folder, site.coordinator, *site.brokers)
    remote = site.start().create("remote", settings=TIERED)
    local = site.create("local", settings={**KEPT, "local.retention.ms": "86400000"})
    for place in remote, local:
        site.fill(place)
    site.await_remote(remote)
    clock.put_off(YEAR)
    for when in "a jump", "a start", "a second start":
        await_retention(site, KEPT)
        rig.checks.equal(f"nothing expires after {when}", (site.offset(remote, EARLIEST), site.offset(local, EARLIEST_LOCAL)), (0, 0))
        site.restart()
    clock.put_off(0)
    await_trust(site)
    site.assert_whole(remote)
    clock.put_off(YEAR)
    confirm_jump(rig, site)
    wait(lambda: site.offset(remote, EARLIEST) > 0, "a jump that is confirmed counts")


def clock_shared_with_coordinator(rig):
    """Only the second broker knows better. The confirmation stands for the hour after which a jump is accepted."""
    site = rig.new_site(Directory(rig.folder / "bucket").properties(), count=2, settings=CHECKS)
    clock = WallClock(rig.folder, site.coordinator, site.brokers[0])
    site.write(place := site.start().create("events"), "value")
    site.brokers[1].stop()
    clock.put_off(YEAR)
    site.start().await_log("expiry by age is held", site.brokers[1])
    confirm_jump(rig, site)
    two_comparisons = 12
    rig.checks.check("nothing expires", not holds_within(lambda: site.offset(place, EARLIEST) > 0, two_comparisons))


def clock_and_health_of_store(rig):
    """No topic is tiered at first."""
    class NoBucket(http.server.BaseHTTPRequestHandler):
        off = -YEAR

        def do_GET(self):
            body = b"<Error><Code>NoSuchBucket</Code></Error>"
            self.send_response_only(404)
            self.send_header("date", email.utils.formatdate(time.time() + self.off, usegmt=True))
            self.send_header("content-length", len(body))
            self.end_headers()
            self.wfile.write(body)

    store = rig.stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), NoBucket))
    in_background(store.serve_forever)
    rig.stack.callback(store.shutdown)
    site = rig.new_site(["millrace.bucket.url=s3://mistyped", f"millrace.bucket.endpoint=http://127.0.0.1:{store.server_port}",
                         "millrace.bucket.access.key.id=test", "millrace.bucket.secret.access.key=test"], settings=CHECKS).start()
    wait(lambda: "does not exist" in status_of(site).get("bucket", {}).get("problem", ""), "the status names the problem")
    rig.checks.check("the metric tells", has_metric(site, "millrace_broker_tier_bucket_failing 1"))
    site.create("tiered", settings=TIERED)
    site.write(place := site.create("events", settings={"retention.ms": "1"}), "value")
    await_retention(site)
    rig.checks.equal("the store's clock holds the retention of an untiered topic", site.offset(place, EARLIEST), 0)
    NoBucket.off = 0
    wait(lambda: site.offset(place, EARLIEST) == 1, "retention goes on when the clocks agree")
    wait(lambda: status_of(site)["bucket"].get("isUnused"), "the bucket counts as unused")
    site.restart(*Directory(rig.folder / "bucket").properties(), *(f"millrace.bucket.{name}=" for name in (
        "endpoint", "access.key.id", "secret.access.key")))
    site.fill("tiered-0")
    site.await_remote("tiered-0")
    rig.checks.equal("the corrected bucket works and is in use", status_of(site)["bucket"], {})


def mistyped_retention(rig):
    site, _ = rig.on_directory(2, [*CHECKS, "millrace.tier.delete.delay.ms=3600000"])
    topics = {"remote": TIERED, "both": KEPT}
    for name, settings in topics.items():
        site.fill(site.create(name, settings=settings))
    site.await_remote("remote-0")
    for setting in "retention.ms", "retention.bytes":
        for name in topics:
            site.configure(name, {setting: "1"})
            await_retention(site)
            site.configure(name, {setting: "-1"})
            assert site.offset(f"{name}-0", EARLIEST) == 0, f"{setting} has deleted records of {name}"
            site.assert_whole(f"{name}-0", *site.brokers)
        rig.passed(f"a {setting} that is corrected within the delay deletes nothing")
    site.configure("remote", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
    rig.checks.check("remote.log.delete.on.disable waits too", not holds_within(lambda: site.offset("remote-0", EARLIEST) > 0, 1))


def write_at(site, topic, millis):
    batch = encode_batch([("key", WHOLE_SEGMENT)], 0, millis, (-1, -1, -1))
    site.router.call(("leader", f"{topic}-0"), "Produce", 9, acks=-1, timeout_ms=30_000,
                     topics=[dict(name=topic, partitions=[dict(index=0, records=batch)])])


def future_timestamp(rig):
    site, _ = rig.on_directory()
    place = site.create("events", settings={**KEPT, "local.retention.ms": "100"})
    for ahead in YEAR, 0, YEAR:
        write_at(site, "events", int(time.time() + ahead) * 1000)
    wait(lambda: site.offset(place, EARLIEST_LOCAL) == 3, "the segments leave the disk, the active one too")
    rig.checks.equal("the bucket has their records", len(site.values(place)), 3)


def search_on_disk(rig):
    site, store = rig.on_directory()
    place, now = site.create("events", settings={**KEPT, "local.retention.bytes": "9000"}), int(time.time() * 1000)
    for offset in range(6):
        write_at(site, "events", now + offset)
    wait(lambda: (site.offset(place, EARLIEST_LOCAL), site.offset(place, LATEST_TIERED)) == (3, 4), "both tiers have two segments")
    rig.checks.equal("a remote time is found", site.offset(place, now + 2), 2)
    for _, key in remote_segments(store, site.prefix(place)):
        (store.folder / key).write_bytes(bytes((store.folder / key).stat().st_size))
    rig.checks.equal("local times are found without an object", [site.offset(place, now + offset) for offset in (3, 4, 5)], [3, 4, 5])


def fetch_once(site, offsets, piece, total):
    """Moves the served partitions to the end, as Java's consumer does. Returns the bytes of their batches."""
    wanted = [dict(partition=number, fetch_offset=offset, partition_max_bytes=piece) for number, offset in offsets.items()]
    answer = site.router.call(("leader", "wide-0"), "Fetch", 11, max_bytes=total, topics=[dict(topic="wide", partitions=wanted)])
    size = 0
    for part in answer["topics"][0]["partitions"]:
        for batch in split_batches(part["records"] or b""):
            assert header_of(batch).first == offsets.pop(part["partition_index"])
            offsets[part["partition_index"]], size = header_of(batch).first + 1, size + len(batch)
    return size


def many_partitions(rig):
    """Each of 12 partitions has one block, and the cache has room for 4."""
    def bytes_read():
        return int(pathlib.Path(f"/proc/{site.brokers[0].process.pid}/io").read_text().split()[1])

    site, _ = rig.on_directory(settings=["millrace.tier.cache.bytes=4194304", "remote.fetch.max.wait.ms=20000"])
    site.create("wide", 12, {**TIERED, "segment.bytes": "1000000"})
    batch = encode_batch([("key", "v" * 60_000)], 0, int(time.time() * 1000), (-1, -1, -1))
    for _ in range(17):
        site.router.call(("leader", "wide-0"), "Produce", 9, acks=-1, timeout_ms=30_000,
                         topics=[dict(name="wide", partitions=[dict(index=number, records=batch) for number in range(12)])])
    for place in site.places("wide"):
        site.await_remote(place)
    for piece, total in (1 << 16, 50 << 20), (1 << 18, 50 << 20), (1 << 16, 1 << 20):
        offsets, before, got = dict.fromkeys(range(12), 0), bytes_read(), 0
        while offsets := {number: offset for number, offset in offsets.items() if offset < 16}:
            got += fetch_once(site, offsets, piece, total)
        ratio = (bytes_read() - before) / got
        rig.checks.check(f"pieces of {piece} in fetches of {total} bytes draw little more from the store", 0.5 < ratio <= 1.3, ratio)
    offsets = dict.fromkeys(range(12), 0)
    fetch_once(site, offsets, 1 << 16, 50 << 20)
    rig.checks.check("another consumer is served while the cache is taken",
                     all(fetch_once(site, {number: 0}, 1 << 16, 1 << 20) for number in offsets))


class SwallowedDeletions(DelayingProxy):
    is_swallowing, swallowed, given_up = True, 0, 0

    def serve(self, client):
        with client, socket.create_connection(("127.0.0.1", self.target_port)) as server:
            while chunk := (source := select.select([client, server], [], [])[0][0]).recv(CHUNK_BYTES):
                if self.is_swallowing and (chunk.startswith(b"DELETE") or b"?delete" in chunk.partition(b"\r\n")[0]):
                    self.swallowed += 1
                    while self.is_swallowing:
                        if select.select([client], [], [], 0.1)[0] and not client.recv(CHUNK_BYTES):
                            self.given_up += 1
                            break
                    return
                (server if source is client else client).sendall(chunk)


def hanging_deletions(rig):
    store = rig.stack.enter_context(Minio(rig.folder / "store"))
    proxy = rig.stack.enter_context(SwallowedDeletions(store.port, 0))
    site = rig.new_site([*store.properties(), f"millrace.bucket.endpoint=http://127.0.0.1:{proxy.port}"]).start()
    place = site.create("events", settings=TIERED)
    wait(lambda: site.fill(place, 1) or proxy.swallowed, "the leader deletes an old manifest")
    site.fill(place)
    site.await_remote(place)
    rig.checks.equal("uploads do not wait for the end of a deletion", proxy.given_up, 0)
    proxy.is_swallowing = False
    wait(lambda: len(store.objects(site.prefix(place) + "manifests/")) == 1, "the old manifests are deleted later")


def start_hours_ahead(rig):
    """All clocks agree, and the difference is that of a usual stop."""
    site = rig.new_site(Directory(rig.folder / "bucket").properties(), settings=CHECKS)
    clock = WallClock(rig.folder, site.coordinator, *site.brokers)
    site.fill(place := site.start().create("events", settings={**TIERED, "retention.ms": "36000000"}))
    site.await_remote(place)
    site.stop()
    clock.put_off(20 * 3600)
    for when in "a start", "a second start":
        site.restart()
        site.fill(place, 1)
        site.await_remote(place)
        await_retention(site, KEPT)
        rig.checks.equal(f"nothing expires after {when}", site.offset(place, EARLIEST), 0)
    site.configure("events", {"retention.ms": "1000"})
    wait(lambda: site.offset(place, EARLIEST) > 0, "the time that the cluster has run counts")


PARTS = [clock_without_bucket, clock_of_whole_machine, clock_and_health_of_store, mistyped_retention, future_timestamp, search_on_disk,
         many_partitions, hanging_deletions, clock_shared_with_coordinator, start_hours_ahead]

if __name__ == "__main__":
    sys.exit(run_parts("tier_expiry", PARTS, sys.argv[1], sys.argv[2:]))
