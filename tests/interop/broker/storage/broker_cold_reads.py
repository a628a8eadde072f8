#!/usr/bin/env python3
"""Records that are not in the page cache are read by the threads of their log directory, and never by the state loop or a network thread.
The kernel counts the bytes that each thread has fetched from a disk, so the test does not depend on times.

Usage: broker_cold_reads.py BROKER COORDINATOR [SETTING…]. Exits with status 77 (skipped) where files cannot be dropped from the page
cache, as on tmpfs, or where the kernel does not count.
"""
import contextlib
import os
import pathlib
import sys
import time

from harness.clients.kafka_asker import TIME, batch
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import Checks, pair
from harness.kafka_wire import Wire, fetch
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

SETTINGS = ["offsets.topic.num.partitions=1", "millrace.flush.before.ack=false"]
PARTITIONS = 8
RECORDS = 30
SMALL = [batch(when=TIME + offset, value=b"v" * 1000) for offset in range(RECORDS)]
LARGE = batch(value=b"v" * 50_000)
LARGE_RECORDS = 400  # much more than the buffers of a socket hold


def call(broker, api, version, /, **request):
    with Caller(broker.port) as caller:
        return caller.call(api, version, **request)


def bytes_from_disk(broker):
    """Returns the bytes that the threads with sockets have read from a disk, and those of all others."""
    counts = [0, 0]
    for task in pathlib.Path(f"/proc/{broker.process.pid}/task").iterdir():
        has_sockets = task.name == str(broker.process.pid) or (task / "comm").read_text() == "network\n"
        fields = dict(line.split(": ") for line in (task / "io").read_text().splitlines())
        counts[not has_sockets] += int(fields["read_bytes"])
    return counts


def evict(broker):
    for path in broker.data.glob("*/0*"):
        with open(path, "rb") as file:
            os.fdatasync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def cold(broker, checks, what):
    evict(broker)
    before = bytes_from_disk(broker)
    yield
    with_sockets, others = (now - then for now, then in zip(bytes_from_disk(broker), before, strict=True))
    checks.check(f"{what}: only other threads read the disk", with_sockets == 0 and others > 0, f"{with_sockets} and {others} bytes")


def can_evict(broker):
    def own_bytes():
        return pathlib.Path("/proc/self/io").read_text().split("\nread_bytes: ")[1].split()[0]

    if not os.path.exists("/proc/self/io"):
        return False
    evict(broker)
    before = own_bytes()
    (broker.data / "small-0" / f"{0:020}.log").read_bytes()
    return own_bytes() != before


def produce(caller, topic, partitions, records):
    data = [{"name": topic, "partitions": [{"index": number, "records": records} for number in range(partitions)]}]
    return not errors_of(caller.call("Produce", 7, acks=1, timeout_ms=30000, topics=data))


def fill(broker):
    topics = [{"name": "small", "num_partitions": PARTITIONS, "replication_factor": 1},
              {"name": "large", "num_partitions": 1, "replication_factor": 1}]
    assert not errors_of(call(broker, "CreateTopics", 4, topics=topics, timeout_ms=30000))
    assert holds_within(lambda: not errors_of(list_offsets(broker, -1)))
    with Caller(broker.port) as caller:
        assert all(produce(caller, "small", PARTITIONS, records) for records in SMALL)
        assert all(holds_within(lambda: produce(caller, "large", 1, LARGE)) for _ in range(LARGE_RECORDS))
    assert holds_within(lambda: not errors_of(call(broker, "FindCoordinator", 2, key="g", key_type=0)))
    commit = [{"name": "small", "partitions": [{"partition_index": 0, "committed_offset": 7}]}]
    assert holds_within(lambda: not errors_of(call(broker, "OffsetCommit", 2, group_id="g", generation_id=-1, topics=commit)))


def list_offsets(broker, timestamp):
    partitions = [{"partition_index": number, "timestamp": timestamp, "current_leader_epoch": -1} for number in range(PARTITIONS)]
    return call(broker, "ListOffsets", 7, replica_id=-1, topics=[{"name": "small", "partitions": partitions}])


def fetch_small(broker, version, **options):
    partitions = [{"partition": number, "fetch_offset": 10, "partition_max_bytes": 1 << 20} for number in range(PARTITIONS)]
    answer = call(broker, "Fetch", version, replica_id=-1, max_bytes=1 << 20, topics=[{"topic": "small", "partitions": partitions}],
                  **options)
    return [records.count(b"v" * 1000) for records in values_of(answer, "records")]


def searches_and_fetches(broker, checks):
    for what, timestamp, offset in (("a search by time", TIME + 12, 12), ("a search for the largest timestamp", -3, RECORDS - 1)):
        with cold(broker, checks, what):
            checks.equal(what, values_of(list_offsets(broker, timestamp), "offset"), [offset] * PARTITIONS)
    for what, version, options in (("a fetch", 11, {}), ("a committed fetch", 11, {"isolation_level": 1}), ("an old fetch", 3, {})):
        with cold(broker, checks, what):
            checks.equal(what, fetch_small(broker, version, **options), [RECORDS - 10] * PARTITIONS)


def stalled_consumer(broker, checks):
    """The records of a response leave the page cache while the response waits for its client."""
    with Wire(broker.port) as wire:
        wire.send(fetch("large"))
        wire.reader.peek(1)
        time.sleep(1.2)  # the broker trusts the page cache for a second
        with cold(broker, checks, "a consumer that has stood still"):
            checks.equal("the consumer gets all records", wire.answer().count(LARGE[16:]), LARGE_RECORDS)


def main(program, coordinator, *settings):
    checks = Checks("broker_cold_reads")
    with pair(coordinator, program, "cold", [*SETTINGS, *settings]) as (_, _, broker):
        fill(broker)
        if not can_evict(broker):
            print("skipped: reads from the disk cannot be provoked or counted here")
            return SKIPPED
        checks.equal("the broker shuts down", broker.stop(), 0)
        broker.start()
        asked = [{"name": "small", "partition_indexes": [0]}]
        checks.check("the group's offset is loaded", holds_within(
            lambda: values_of(call(broker, "OffsetFetch", 5, group_id="g", topics=asked), "committed_offset") == [7]))
        assert holds_within(lambda: not errors_of(list_offsets(broker, -1)))
        searches_and_fetches(broker, checks)
        stalled_consumer(broker, checks)
        checks.check("the loop has made no blocking call", "\nmillrace_broker_loop_blocking_calls_total 0\n" in broker.admin("/metrics"),
                     broker.log_text())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
