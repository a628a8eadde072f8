"""The loads that compare brokers as they are shipped. Each function takes a Testbed and yields the figures of one pair after the other.
All producers use acks=all."""
import concurrent.futures
import re
import statistics
import time

from broker_cluster import SPREAD, WIDTH
from kafka_load import MESSAGE_BYTES, Connection, list_offsets, produce, read_to_end, record_batch
from machine import write_seconds, write_times
from processes import COMPILERS, STOLEN
from testbed import evict

PARTITIONS = 12
LINGER_SECONDS = 0.005  # the default of the Java producer since Kafka 4.0
PROBE_RATE = 200
READERS = 2
COLD_AGE_SECONDS = 10  # a broker may expect younger records in the page cache
TURN_WINDOW_SECONDS = 5
LONGEST_TURN = re.compile(r'^millrace_broker_loop_longest_turn_seconds\{window="5s"\} (\S+)', re.MULTILINE)

# The names of the figures that other modules read.
RATE = "msg/s"
STORED = "MB/s of all replicas"
CPU = "CPU s/GB, with write-back"
LOOP_SHARE = "state loop, % of CPU"
LOOP_MICROS = "state loop, us a request"
CONSUMERS_RATE = "consumers, MB/s"
P99_IN_IDLE_WRITES = "produce p99, to that of the idle disk"
DEVICE_BYTES = "device bytes per byte"
P50_IN_WRITES, P99_IN_WRITES = "p50, in writes of the disk", "p99, in writes of the disk"
TURN = "longest turn of the loop, ms"


def replicas_on(bed):
    return SPREAD if bed.copies == 3 else [[0]] * PARTITIONS


def side_figures(bed, load, usage):
    return {"client, % of a core": 100 * load.cpu_seconds / load.seconds,
            "other processes, % of a core": 100 * usage.others / usage.seconds, "idle, % of a core": 100 * usage.idle / usage.seconds,
            STOLEN: usage.stolen_percent, **({COMPILERS: usage.compiler_percent} if bed.is_java else {})}


def thread_shares(bed, usage):
    if not bed.has_state_loop:
        return {}
    # The first thread of the coordinator counts too, but it is almost idle.
    shares = {name: 100 * seconds / usage.servers for name, seconds in usage.by_name.items()}
    return {LOOP_SHARE: shares.pop("main")} | {f"threads '{name}', % of CPU": share for name, share in shares.items() if share >= 1}


def count_device_bytes(bed, topics):
    """Returns a function for the time after a final sync. It takes the bytes that were produced since, and gives the figure."""
    def figure(produced):
        replicated, grown = produced * bed.copies, bed.segment_bytes(topics) - stored
        # Batches that are only in a journal and in the broker's memory have yet to be written to their segments.
        return {DEVICE_BYTES: ((bed.disk.counts() - before).bytes_written + max(replicated - grown, 0)) / replicated}

    if not bed.disk:
        return lambda _: {}
    before, stored = bed.disk.counts(), bed.segment_bytes(topics)
    return figure


def full_rate(bed, messages, in_flight, seconds, size=MESSAGE_BYTES, codec=None, batches=1):
    """Twelve partitions get batches of so many messages. A connection serves `batches` of them, has a batch for each in every request, and
    keeps `in_flight` requests outstanding."""
    batch_bytes = len(record_batch(messages, size=size, codec=codec))
    while True:
        with bed.scratch("load", 1, replicas_on(bed)) as topics:
            streams = bed.streams(topics, messages, batches, PARTITIONS, size=size, codec=codec)
            device_bytes, meter = count_device_bytes(bed, topics), bed.meter()
            load = bed.send(streams, bed.seconds(seconds), in_flight)
            acknowledged, own_cpu = time.monotonic(), time.thread_time()
            bed.write_back()
            sync_seconds, sync_cpu = time.monotonic() - acknowledged, time.thread_time() - own_cpu
            usage = meter.stop()
            produced = load.requests * batches * batch_bytes
            written = device_bytes(produced)
        count = load.requests * batches * messages
        gigabytes = count * size / 1e9
        yield {RATE: count / load.seconds, "msg/s, up to a final sync": count / (load.seconds + sync_seconds),
               STORED: produced * bed.copies / load.seconds / 1e6, **written,
               "CPU s/GB of the servers": usage.servers / gigabytes, CPU: (usage.servers + usage.kernel + sync_cpu) / gigabytes,
               **({LOOP_MICROS: usage.by_name["main"] / load.requests * 1e6} if bed.has_state_loop else {}),
               **load.latencies(), **({"compression ratio": messages * size / batch_bytes} if codec else {}),
               **side_figures(bed, load, usage), **thread_shares(bed, usage)}


def warm_up_requests(bed, messages):
    """The compilers go by the number of calls, so a JVM gets the requests of a slow load at full rate first."""
    if bed.is_java and not bed.options.quick:
        with bed.scratch("warm", 1, replicas_on(bed)) as topics:
            bed.send(bed.streams(topics, messages, 1, PARTITIONS), 10, 5)


def fixed_rate(bed, rate):
    """A batch has the messages that arrive for its partition while a producer lingers. Its latency counts from the time when it is due."""
    messages = max(round(rate * LINGER_SECONDS / PARTITIONS), 1)
    warm_up_requests(bed, messages)
    while True:
        with bed.scratch("load", 1, replicas_on(bed)) as topics:
            streams, meter = bed.streams(topics, messages, 1, PARTITIONS), bed.meter()
            load = bed.send(streams, bed.seconds(5), 5, rate / messages, lead_in=bed.seconds(5) / 5)
            usage = meter.stop()
        achieved = load.requests * messages / load.seconds
        yield {"offered msg/s": rate, RATE: achieved, STORED: achieved * MESSAGE_BYTES * bed.copies / 1e6, **load.latencies(),
               "servers, % of a core": 100 * usage.servers / usage.seconds, **side_figures(bed, load, usage)}


def device_load(bed, topics, streams, batches, messages, in_flight, bytes_max=None):
    """The figures of a load on the slow disk, whose requests have so many batches of so many messages."""
    bed.write_back()
    write_time, device_bytes = write_seconds(bed.logs), count_device_bytes(bed, topics)
    before, meter = bed.disk.counts(), bed.meter()
    load = bed.send(streams, bed.seconds(10), in_flight, bytes_max=bytes_max)
    during, usage = bed.disk.counts() - before, meter.stop()
    bed.write_back()
    return {RATE: load.requests * batches * messages / load.seconds, **load.latencies(), "one write of the disk, ms": write_time * 1000,
            P50_IN_WRITES: load.p50 / write_time, P99_IN_WRITES: load.p99 / write_time,
            **device_bytes(load.requests * batches * len(record_batch(messages))),
            "device requests/s": (during.reads + during.writes) / load.seconds,
            "CPU us a batch": usage.servers / (load.requests * batches) * 1e6,
            **side_figures(bed, load, usage), **thread_shares(bed, usage)}


def busy_partitions(bed, partitions):
    """Each request has one message for every partition, and follows the response to the previous one."""
    while True:
        with bed.scratch("busy", 1, [[0]] * partitions) as topics:
            streams = bed.streams(topics, 1, partitions)
            # The row is about the steady state, and our broker sets up its journal only under load.
            bed.send(streams, min(bed.seconds(3), 3), 1)
            figures = device_load(bed, topics, streams, partitions, 1, 1)
        yield figures


def large_batches(bed):
    """Each of twelve partitions has two batches of 128 KiB outstanding."""
    while True:
        with bed.scratch("large", 1, replicas_on(bed)) as topics:
            figures = device_load(bed, topics, bed.streams(topics, 128, 1, PARTITIONS), 1, 128, 2, bytes_max=1 << 30)
        yield figures


def beside_probe(bed, streams, seconds, work):
    """Runs work(probe) while a producer sends PROBE_RATE messages per second. Returns its figures and those of the producer."""
    before, meter = bed.disk.counts(), bed.meter()
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        probe = thread.submit(bed.send, streams, seconds, 5, PROBE_RATE)
        figures, load = work(probe), probe.result()
    counts, usage = bed.disk.counts() - before, meter.stop()
    if counts.bytes_read == 0:
        raise RuntimeError("nothing was read from the disk, so the data was not cold")
    return {**{f"produce {name}": value for name, value in load.latencies().items()}, **figures,
            "MB read from the device": counts.bytes_read / 1e6, "device requests": counts.reads + counts.writes,
            "all clients, % of a core": 100 * usage.clients / usage.seconds, **side_figures(bed, load, usage)}


def idle_disk_latency(bed):
    """The p99 in ms that the disk alone takes for durable writes at the producer's rate, without a broker and without readers."""
    bed.write_back()
    times = write_times(bed.logs, PROBE_RATE * (1 if bed.options.quick else 5), 1 / PROBE_RATE)
    return statistics.quantiles(times, n=100, method="inclusive")[-1] * 1000


def cold_readers(bed):
    """Two consumers read 50 partitions of 2 MiB each, again and again, as fast as they can. Their files are evicted before each pass."""
    (cold,), probed = bed.create("cold", 1, [[0]] * WIDTH), bed.create("probe", 1, [[0]])
    produce([(port, frames * 128) for port, frames in bed.streams([cold], 16, WIDTH)], in_flight=2)
    written = time.monotonic()
    warm_up_requests(bed, 1)
    time.sleep(max(written + COLD_AGE_SECONDS - time.monotonic(), 0))

    def read(partitions, probe):
        files, total = bed.files_of(cold, partitions), 0
        with Connection(bed.first.port) as connection:
            while not probe.done():
                evict(files)
                total += read_to_end(connection, cold, partitions)
        return total

    def read_all(probe):
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(READERS) as threads:
            total = sum(threads.map(read, [range(at, WIDTH, READERS) for at in range(READERS)], [probe] * READERS))
        return {CONSUMERS_RATE: total / (time.monotonic() - began) / 1e6}

    while True:
        idle = None if bed.is_java else idle_disk_latency(bed)
        bed.write_back()
        figures = beside_probe(bed, bed.streams(probed, 1, 1), bed.seconds(8), read_all)
        yield figures | ({"one write of the idle disk, p99 ms": idle, P99_IN_IDLE_WRITES: figures["produce p99 ms"] / idle} if idle else {})


def longest_turn(bed, until):
    """The figure from the broker's metric, up to the end of the future `until`. A scrape occupies the loop too, so it is done rarely."""
    turns, is_done = [], False
    while not is_done:
        is_done = bool(concurrent.futures.wait([until], TURN_WINDOW_SECONDS - 1).done)
        if not bed.is_java and (found := LONGEST_TURN.search(bed.first.admin("/metrics") or "")):
            turns.append(float(found[1]) * 1000)
    return {TURN: max(turns)} if turns else {}


def search_by_time(bed):
    """One ListOffsets request finds a time in the middle of 1,000 cold partitions, as a reset of offsets to a date does."""
    topics, probed = bed.wide("dated", 1000), bed.create("watch", 1, [[0]])
    first_time = int(time.time() * 1000) + 1000
    for step in range(4):
        produce(bed.streams(topics, 8, WIDTH, timestamp=first_time + step))
    warm_up_requests(bed, 1)

    def search():
        began = time.monotonic()
        found = list_offsets(bed.first.port, dict.fromkeys(topics, range(WIDTH)), first_time + 2)
        # create() wrote one message, and two batches are older than the time.
        if found != [(0, 1 + 2 * 8)] * 1000:
            raise RuntimeError(f"the search gave these error codes and offsets: {set(found)}")
        return {"search, ms": (time.monotonic() - began) * 1000}

    def watch_search(_):
        time.sleep(0.1)  # the producer starts first
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            searching = thread.submit(search)
            return longest_turn(bed, searching) | searching.result()

    while True:
        streams = bed.streams(probed, 1, 1)
        bed.write_back()
        evict(file for topic in topics for file in bed.files_of(topic, range(WIDTH)))
        if not bed.is_java:
            time.sleep(TURN_WINDOW_SECONDS + 1)  # the metric forgets the turns of the preparation
        yield beside_probe(bed, streams, bed.seconds(3), watch_search)
