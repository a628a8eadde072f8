"""The loads with one request at a time: what a lone record costs, and what a slow partition does to the others. Each function takes a
Testbed and yields the figures of one pair after the other."""
import concurrent.futures
import contextlib
import itertools
import shutil
import statistics
import subprocess
import threading
import time

from broker_cluster import SPREAD
from everyday_loads import TRUST_SECONDS
from kafka_load import SECONDS, Connection, fetch, produce
from loads import COLD_AGE_SECONDS
from testbed import SLOW_READS, SLOW_SYNCS

LONE_RATE, PROBE_RATE = 200, 50
FETCHES = 20  # of one measurement
CACHED_MEBIBYTES, SLOW_MEBIBYTES = 160, 16
MESSAGES_OF_FETCH = 1024
# The delays of harness/faults/slow_files.c.
SLOW_SYNC_MILLIS, SLOW_READ_MILLIS = 250, 20
COUNT_CALLS = ["perf", "stat", "--field-separator", " ", "--event", "raw_syscalls:sys_enter"]

# The names of the figures that goals.py reads.
SYSTEM_CALLS = "system calls a record"
SERVERS_CPU = "CPU us a record, of the servers"
BESIDE_TO_WITHOUT = "p50 beside it, to that without"


def millis_of(action):
    began = time.monotonic()
    action()
    return (time.monotonic() - began) * 1000


@contextlib.contextmanager
def repeating(action, pause=0):
    """Repeats the action beside the block. Yields the list to which the milliseconds of each repetition are appended."""
    def repeat():
        while not (times and stopped.wait(pause)):
            times.append(millis_of(action))

    times, stopped = [], threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        repeated = thread.submit(repeat)
        try:
            yield times
        finally:
            stopped.set()
        repeated.result()


def fetch_records(connection, topic, offsets):
    size, _ = fetch(connection, topic, offsets, wait_millis=30_000)[0]
    if size == 0:
        raise RuntimeError(f"a fetch of {topic} returned no records at offset {offsets[0]}")


def can_count_calls():
    if shutil.which("perf") and subprocess.run([*COUNT_CALLS, "true"], capture_output=True, check=False).returncode == 0:
        return True
    print("(System calls are not counted, because that needs perf and root.)", flush=True)
    return False


def lone_record(bed):
    """One message at a time goes to three replicas, and a consumer reads along. Counting system calls costs CPU time, so it has a run of
    its own."""
    def follow(count):
        end = offsets[0] + count
        while offsets[0] < end:
            fetch_records(consumer, topic, offsets)

    def send(seconds, launcher=()):
        count = round(LONE_RATE * seconds)
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            following = thread.submit(follow, count)
            load = bed.send(streams, SECONDS, 1, LONE_RATE, bytes_max=count * len(streams[0][1][0]), launcher=launcher)
            following.result()
        return load

    def count_calls():
        file, pids = bed.folder / "calls", ",".join(str(broker.process.pid) for broker in bed.brokers)
        load = send(bed.seconds(2) / 4, [*COUNT_CALLS, "--output", file, "--pid", pids, "--"])
        (line,) = (line for line in file.read_text().splitlines() if COUNT_CALLS[-1] in line)
        return int(line.split()[0]) / load.requests

    (topic,), offsets, can_count = bed.create("lone", 1, SPREAD[:1]), {0: 1}, can_count_calls()
    streams = bed.streams([topic], 1, 1)
    with Connection(bed.first.port) as consumer:
        while True:
            send(bed.seconds(2))  # the load is steady, but the turns of the other systems have interrupted it
            calls = {SYSTEM_CALLS: count_calls()} if can_count else {}
            meter = bed.meter()
            load, usage = send(bed.seconds(2)), meter.stop()
            yield {**calls, SERVERS_CPU: usage.servers / load.requests * 1e6,
                   "CPU us a record, of the kernel's threads": usage.kernel / load.requests * 1e6, **load.latencies(),
                   **usage.side_figures()}


def beside_slow_partition(bed, p50_millis, slow_request, delay_millis):
    meter = bed.meter()
    without = p50_millis()
    with repeating(slow_request) as times:
        beside = p50_millis()
    if (slow := statistics.median(times)) < delay_millis:
        raise RuntimeError(f"a request for the slow partition took only {slow:.1f} ms, so slow_files.c has missed the broker's calls")
    return {"p50 without the slow partition, ms": without, "p50 beside it, ms": beside, BESIDE_TO_WITHOUT: beside / without,
            "p50 of the slow partition, ms": slow, **meter.stop().side_figures()}


def slow_syncs(bed):
    """Two topics have the same leader, and one follower is slow to sync one of them. Its batches are too large for the journal."""
    large = bed.streams(bed.create(SLOW_SYNCS, 1, SPREAD[:1]), 512, 1)
    small = bed.streams(bed.create("other", 1, SPREAD[:1]), 1, 1)
    while True:
        yield beside_slow_partition(bed, lambda: bed.send(small, bed.seconds(2) / 2, 5, PROBE_RATE).p50 * 1000, lambda: produce(large),
                                    SLOW_SYNC_MILLIS)


def slow_reads(bed):
    """A consumer fetches old records from the page cache, 1 MiB at a time, while a producer writes two records a second."""
    def reader(name, mebibytes):
        """Fills a topic, and returns a function that fetches its next MiB."""
        (topic,), batches = bed.create(name, 1, [[0]]), mebibytes * MESSAGES_OF_FETCH // 128
        produce([(port, frames * batches) for port, frames in bed.streams([topic], 128, 1)], in_flight=5)
        offsets = itertools.cycle(range(1, mebibytes * MESSAGES_OF_FETCH, MESSAGES_OF_FETCH))
        connection = stack.enter_context(Connection(bed.first.port))
        return lambda: fetch_records(connection, topic, {0: next(offsets)})

    def p50_millis():
        times, deadline = [], time.monotonic() + 1.5
        while len(times) < FETCHES and time.monotonic() < deadline:
            time.sleep(TRUST_SECONDS / CACHED_MEBIBYTES)  # no fetch profits from the checks of an earlier one
            times.append(millis_of(read_cached))
        return statistics.median(times)

    with contextlib.ExitStack() as stack:
        read_cached, read_slow = reader("cached", CACHED_MEBIBYTES), reader(SLOW_READS, SLOW_MEBIBYTES)
        trickle = bed.streams(bed.create("trickle", 1, [[0]]), 1, 1)
        time.sleep(COLD_AGE_SECONDS)
        while True:
            with repeating(lambda: produce(trickle), 0.5):
                figures = beside_slow_partition(bed, p50_millis, read_slow, SLOW_READ_MILLIS)
            yield figures
