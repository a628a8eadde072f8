"""The loads that clusters have every day, apart from large writes. Each function takes a Testbed and yields the figures of one pair after
the other. The compilers of a JVM are left out of its CPU time, because they take minutes to finish under light loads."""
import concurrent.futures
import contextlib
import functools
import itertools
import pathlib
import statistics
import struct
import subprocess
import time

from kafka.protocol.old.admin import AlterConfigsRequest
from kafka.protocol.old.find_coordinator import FindCoordinatorRequest
from kafka.record.default_records import DefaultRecordBatchBuilder

from broker_cluster import SPREAD, TIED, WIDTH
from harness.servers.kraft import KAFKA_4_VERSION
from harness.waiting import eventually
from kafka_load import (FETCH, MESSAGE_BYTES, SECONDS, Connection, array, ask, delete_topics, expect, frame, metadata, produce,
                        produce_frame, read_to_end, record_batch, string)
from loads import COLD_AGE_SECONDS, PARTITIONS, RATE, count_device_bytes, replicas_on, warm_up_requests
from processes import LASTING_CLIENTS, PROGRAM_SECONDS, output_of, outputs_of
from testbed import evict, jars_of

OFFSET_COMMIT, INIT_PRODUCER_ID = 8, 22
TOPIC_RESOURCE = 2
PRODUCER_ID_AT = 43  # in a batch
TRUST_SECONDS = 5.5  # longer than Millrace trusts what it has verified
PRODUCERS, GROUPS, IDLE_PARTITIONS = 1000, 300, 1000
TAIL_BATCHES_PER_SECOND = 1000
LIGHT_RATE = 1000
KEYS = 50_000

# The names of the figures that other modules read.
CPU_PER_GB = "CPU s/GB"
CPU_PER_REQUEST = "CPU us a request"
CPU_PER_RECORD = "CPU us a record"
CPU_PER_TRANSACTION = "CPU us a transaction"
CPU_PER_PARTITION = "CPU us an idle partition"
WORST_WINDOW, WORST_TO_USUAL = "p99 of the worst window, ms", "worst window, to the lower quartile"


def cost_of(bed, work, *arguments):
    """Returns the result of the work, its CPU seconds with the kernel's threads and a final sync, and the figures that qualify them."""
    meter = bed.meter()
    result = work(*arguments)
    own_cpu = time.thread_time()
    bed.write_back()
    sync_cpu = time.thread_time() - own_cpu
    usage = meter.stop()
    return result, usage.servers - usage.compilers + usage.kernel + sync_cpu, usage.side_figures()


def old_records(bed):
    """A topic of 1 GB in batches of 16 KiB, which the rows of one cluster share."""
    if "old" not in bed.kept:
        (topic,) = bed.create("old", 1, replicas_on(bed))
        bed.send(bed.streams([topic], 16, 1, PARTITIONS), SECONDS, 5, bytes_max=200_000_000 if bed.options.quick else 1_000_000_000)
        bed.write_back()
        bed.kept |= {"old": topic, "readable at": time.monotonic() + COLD_AGE_SECONDS}
    return bed.kept["old"]


def catch_up(bed, groups, from_disk):
    """All groups start at the same time, and read all partitions from their beginning."""
    topic = old_records(bed)
    files = bed.files_of(topic, range(PARTITIONS))

    def read(_):
        with Connection(bed.first.port) as connection:
            return read_to_end(connection, topic, range(PARTITIONS))

    def read_all():
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(groups) as threads:
            return sum(threads.map(read, range(groups))), time.monotonic() - began

    if not from_disk:
        for file in files:
            with file.open("rb") as opened:
                while opened.read(1 << 20):
                    pass
    while True:
        time.sleep(max(bed.kept["readable at"] - time.monotonic(), 0))
        evict(files if from_disk else [])
        (size, seconds), cpu, side = cost_of(bed, read_all)
        bed.kept["readable at"] = time.monotonic() + (0 if bed.is_java else TRUST_SECONDS)
        yield {CPU_PER_GB: cpu / size * 1e9, "MB/s": size / seconds / 1e6, **side}


@contextlib.contextmanager
def following(bed, address, topic, groups, messages, settings=()):
    """Groups of librdkafka that have read the first message of each partition. Yields a function that waits until each of them has so
    many more."""
    def wait():
        if any(member.wait(PROGRAM_SECONDS) != 0 for member in members):
            raise RuntimeError("a consumer has failed")

    command = [*TIED, bed.options.tools / "kafka_bench", "follow", address, topic, str(messages), str(PARTITIONS), *settings]
    with contextlib.ExitStack() as stack:
        members = [stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE)) for _ in range(groups)]
        for member in members:
            stack.callback(member.kill)
        if not all(member.stdout.readline() for member in members):
            raise RuntimeError("a consumer has failed to start")
        yield wait


def tail(bed, groups):
    """Batches of 16 KiB arrive at a fixed rate. A gigabyte is one that was produced."""
    batches = round(TAIL_BATCHES_PER_SECOND * bed.seconds(3))

    def send(streams, wait):
        load = bed.send(streams, SECONDS, 5, TAIL_BATCHES_PER_SECOND, bytes_max=batches * len(streams[0][1][0]))
        wait()
        return load

    while True:
        with bed.scratch("tail", 1, SPREAD) as topics, following(bed, bed.first.address, topics[0], groups, batches * 16) as wait:
            load, cpu, side = cost_of(bed, send, bed.streams(topics, 16, 1, PARTITIONS), wait)
        yield {CPU_PER_GB: cpu / (batches * 16 * MESSAGE_BYTES) * 1e9, **load.latencies(), **side}


def tls_everywhere(bed):
    """A producer and a group of librdkafka at the full rate. A gigabyte is one that was produced."""
    messages, address = round(50_000 * bed.seconds(3)), f"127.0.0.1:{bed.tls_ports[0]}"
    settings = ["security.protocol=ssl", f"ssl.ca.location={bed.authority.certificate}"]

    def send(topic, wait):
        rate, _ = output_of([bed.options.tools / "kafka_bench", "produce", address, topic, str(messages), str(MESSAGE_BYTES), "acks=all",
                             "batch.size=131072", "queue.buffering.max.messages=20000", *settings])
        wait()
        return float(rate)

    while True:
        with bed.scratch("tls", 1, SPREAD) as (topic,), following(bed, address, topic, 1, messages, settings) as wait:
            rate, cpu, side = cost_of(bed, send, topic, wait)
        yield {CPU_PER_GB: cpu / (messages * MESSAGE_BYTES) * 1e9, RATE: rate, **side}


def default_producer(bed, send):
    """send(topic, messages) produces at the full rate, and returns the messages per second."""
    messages = round(40_000 * bed.seconds(3))
    while True:
        with bed.scratch("default", 1, SPREAD) as topics:
            device_bytes = count_device_bytes(bed, topics)
            rate, cpu, side = cost_of(bed, send, topics[0], messages)
            written = device_bytes(messages * MESSAGE_BYTES)
        yield {RATE: rate, CPU_PER_GB: cpu / (messages * MESSAGE_BYTES) * 1e9, **written, **side}


def default_librdkafka(bed):
    """The settings restore those defaults of librdkafka that kafka_bench changes."""
    return default_producer(bed, lambda topic, messages: float(output_of(
        [bed.options.tools / "kafka_bench", "produce", bed.first.address, topic, str(messages), str(MESSAGE_BYTES), "acks=all",
         "batch.num.messages=10000", "queue.buffering.max.messages=100000", "queue.buffering.max.kbytes=1048576"])[0]))


def default_java(bed):
    with java_client(bed, "DefaultProducer.java", MESSAGE_BYTES) as measure:
        yield from default_producer(bed, lambda topic, messages: measure(topic, messages)[0])


def request_figures(bed, streams, rate=0):
    """Each connection has one request in flight. The latencies leave out the first second, in which the connections are accepted."""
    load, cpu, side = cost_of(bed, functools.partial(bed.send, streams, bed.seconds(3), 1, rate, lead_in=1))
    return {CPU_PER_REQUEST: cpu / load.requests * 1e6, "requests/s": load.requests / load.seconds, **load.latencies(), **side}


def new_producer_id(port):
    def given():
        _, code, producer_id, _ = ask(port, frame(INIT_PRODUCER_ID, 0, struct.pack(">hi", -1, 60_000))).take(">ihqh")
        return code == 0 and [producer_id]
    return eventually(given, SECONDS, 0.01, what="the broker gives out a producer id", error=RuntimeError)[0]


def small_producers(bed):
    """Each idempotent producer has a connection, and sends one message at a time to one partition."""
    plain = record_batch(1)
    batches = [plain[:PRODUCER_ID_AT] + struct.pack(">qh", new_producer_id(bed.first.port), 0) + plain[PRODUCER_ID_AT + 10:]
               for _ in range(PRODUCERS)]
    while True:
        with bed.scratch("small", 1, SPREAD) as (topic,):
            places = [(bed.brokers[leader].port, partition)
                      for leader, led in metadata(bed.first.port, [topic])[1].items() for partition in led[topic]]
            figures = request_figures(bed, [(port, [produce_frame(topic, [partition], batch)])
                                            for batch, (port, partition) in zip(batches, itertools.cycle(places))])
        yield figures


def offset_commits(bed, rate=0):
    """Each group has a connection, and commits the offset of one partition."""
    (topic,) = bed.create(f"committed-{rate}", 1, SPREAD[:1])

    def stream_of(group):
        offsets = array([string(topic) + array([struct.pack(">iq", 0, 1) + string("")])])
        request = frame(OFFSET_COMMIT, 2, string(group) + struct.pack(">i", -1) + string("") + struct.pack(">q", -1) + offsets)
        found = connection.send(FindCoordinatorRequest[0](group))()
        return found.error_code == 0 and ask(found.port, request).first_error(">ih") == 0 and (found.port, [request])

    with Connection(bed.first.port) as connection:
        streams = [eventually(functools.partial(stream_of, f"committing-{number}"), SECONDS, 0.01, what="a group commits",
                              error=RuntimeError) for number in range(GROUPS)]
    while True:
        yield request_figures(bed, streams, rate)


def transactions(bed):
    """Four producers of librdkafka write 100 messages in each transaction. A commit is timed from the acknowledgement of the messages."""
    while True:
        with bed.scratch("transactions", 1, SPREAD[:3]) as (topic,):
            command = [bed.options.tools / "kafka_bench", "transact", bed.first.address, topic, str(bed.seconds(3)), str(MESSAGE_BYTES)]
            outputs, cpu, side = cost_of(bed, outputs_of, command, 4)
        commits = sorted(int(word) / 1000 for words in outputs for word in words)
        yield {CPU_PER_TRANSACTION: cpu / len(commits) * 1e6, "transactions/s": len(commits) / bed.seconds(3),
               "commit, p50 ms": commits[len(commits) // 2], "commit, p99 ms": commits[len(commits) * 99 // 100], **side}


@contextlib.contextmanager
def java_client(bed, source, *arguments):
    """Yields a function that sends a line of words to the program, and returns the numbers of its answer. The JVM stays for all pairs,
    and has only the quick compiler, so it is warm after one round."""
    command = [*TIED, "java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars_of("kafka", KAFKA_4_VERSION) + "/*",
               pathlib.Path(__file__).with_name(source), bed.first.address, *map(str, arguments)]

    def measure(*words):
        print(*words, file=client.stdin, flush=True)
        if not (line := client.stdout.readline()):
            raise RuntimeError(f"Java's client has failed: {log.read_text()[-1000:]}")
        return [float(word) for word in line.split()]

    log = bed.folder / "client.log"
    with (log.open("w") as errors,
          subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True) as client):
        LASTING_CLIENTS.add(client.pid)
        try:
            yield measure
        finally:
            LASTING_CLIENTS.remove(client.pid)


def end_to_end(bed):
    """Java's producer and consumer at a fixed rate."""
    records = round(LIGHT_RATE * bed.seconds(3))
    with (bed.scratch("latency", 1, SPREAD) as (topic,), contextlib.suppress(GeneratorExit),
          java_client(bed, "EndToEnd.java", topic, LIGHT_RATE, MESSAGE_BYTES) as measure):
        while True:
            (p50, p99), cpu, side = cost_of(bed, measure, records)
            yield {CPU_PER_RECORD: cpu / records * 1e6, "p50 ms": p50, "p99 ms": p99, **side}


def full_fetches(bed):
    """A consumer without a fetch session, as librdkafka's are, waits for one busy partition. The figure is the difference between fetches
    with and without the idle partitions."""
    def topic_part(topic, partitions, offset):
        return string(topic) + array([struct.pack(">iiqqi", partition, -1, offset, -1, 1 << 20) for partition in range(partitions)])

    def follow(idle):
        """Returns the number of fetches. Each waits for one record, which is produced after it was sent."""
        deadline, count = time.monotonic() + bed.seconds(3) / 2, 0
        with Connection(bed.first.port) as consumer, Connection(bed.first.port) as producer:
            while time.monotonic() < deadline:
                offset = next(offsets)
                topics = array([topic_part(busy, 1, offset), *idle])
                consumer.socket.sendall(frame(FETCH, 11, struct.pack(">iiiibii", -1, 10_000, 1, 50 << 20, 0, 0, -1) + topics +
                                              array([]) + string("")))
                time.sleep(0.003)  # the fetch has to be waiting by then
                producer.socket.sendall(record)
                expect("Produce", producer.answer().first_error(">ihqqq"))
                answer = consumer.answer()
                expect("Fetch", answer.take(">ihi")[1])
                if (found := next(answer.partitions(">ihq"))) != (0, 0, offset + 1):
                    raise RuntimeError(f"a fetch for offset {offset} gave partition, error and high watermark {found}")
                count += 1
        return count

    (busy,), offsets = bed.create("awaited", 1, [[0]]), itertools.count(1)
    record = produce_frame(busy, [0], record_batch(1))
    parts = [topic_part(topic, WIDTH, 1) for topic in bed.wide("idle", IDLE_PARTITIONS)]
    while True:
        alone, cpu_alone, _ = cost_of(bed, follow, [])
        count, cpu, side = cost_of(bed, follow, parts)
        yield {CPU_PER_PARTITION: (cpu / count - cpu_alone / alone) / IDLE_PARTITIONS * 1e6, CPU_PER_REQUEST: cpu / count * 1e6, **side}


@functools.cache
def keyed_batches():
    """Each key once, in batches of 100 records of 100 bytes."""
    batches = []
    for first in range(0, KEYS, 100):
        builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 30)
        for offset in range(100):
            builder.append(offset, None, b"key-%012d" % (first + offset), bytes(84), [])
        batches.append(bytes(builder.build()))
    return batches


def configure(bed, topic, settings):
    with Connection(bed.first.port) as connection:
        answer = connection.send(AlterConfigsRequest[0]([(TOPIC_RESOURCE, topic, list(settings.items()))], False))()
    expect(f"the settings of {topic}", answer.resources[0][0])


def close_segment(bed, topic):
    """A record that is much later than the first one of a segment begins the next segment."""
    def is_closed():
        produce([(bed.first.port, [produce_frame(topic, [0], record_batch(1, timestamp=int(time.time() * 1000) + 60_000))])])
        return sum(file.suffix == ".log" for file in bed.files_of(topic, [0])) > 1

    configure(bed, topic, {"segment.ms": "1000"})
    eventually(is_closed, SECONDS, 0.05, what="a new segment begins", error=RuntimeError)


def compaction(bed):
    """One partition in which each key has been written 20 times is compacted. A gigabyte is one before the compaction."""
    def compact(topic, size):
        configure(bed, topic, {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"})
        eventually(lambda: bed.segment_bytes([topic]) < size / 10, SECONDS, 0.02, what="the log is compacted", error=RuntimeError,
                   ignore=FileNotFoundError)

    while True:
        with bed.scratch("compacted", 1, [[0]]) as (topic,):
            produce([(bed.first.port, [produce_frame(topic, [0], batch) for batch in keyed_batches()] * 20)], in_flight=50)
            close_segment(bed, topic)
            bed.write_back()
            size = bed.segment_bytes([topic])
            _, cpu, side = cost_of(bed, compact, topic, size)
        yield {CPU_PER_GB: cpu / size * 1e9, CPU_PER_RECORD: cpu / (20 * KEYS) * 1e6, **side}


def from_the_start(bed, seconds, deleted_bytes=0):
    """New brokers take single messages for 100 partitions at a fixed rate. A topic of `deleted_bytes` is deleted after a third of the
    time."""
    def delete_later(topics):
        time.sleep(bed.seconds(seconds) / 3)
        with Connection(bed.first.port) as controller:
            delete_topics(controller, topics)

    warm_up_requests(bed, 1)
    doomed = bed.create("doomed", 1, SPREAD) if deleted_bytes else []
    if doomed:
        bed.send(bed.streams(doomed, 128, 1, PARTITIONS), SECONDS, 2, bytes_max=deleted_bytes // (10 if bed.options.quick else 1))
    streams = bed.streams(bed.create("light", 1, (SPREAD * 9)[:WIDTH]), 1, 1)
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        deletion = thread.submit(delete_later, doomed) if doomed else None
        load, _, side = cost_of(bed, bed.send, streams, bed.seconds(seconds), 5, LIGHT_RATE)
        if deletion:
            deletion.result()
    windows = sorted(p99 * 1000 for p99 in load.window_p99)
    usual = statistics.quantiles(windows, n=4, method="inclusive")[0] if len(windows) > 1 else windows[0]
    yield {WORST_WINDOW: windows[-1], "p99 of the lower quartile, ms": usual, WORST_TO_USUAL: windows[-1] / usual,
           "start of the worst window, s": 4 * load.window_p99.index(max(load.window_p99)), **load.latencies(), **side}
