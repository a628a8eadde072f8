"""The rows about cluster links. Each function takes the options of run.py, and yields the figures of one pair after the other."""
import bisect
import concurrent.futures
import contextlib
import dataclasses
import shutil
import statistics
import subprocess
import time

from broker_cluster import WIDTH
from harness.faults.delaying_proxy import DelayingProxy, ResponseDelayingProxy
from harness.kafka_messages import Caller, errors_of
from harness.kafka_tls import add_listeners
from host_probe import touch_free_memory
from kafka_load import expect, list_offsets, metadata, produce, record_batch
from processes import STOLEN, Meter, output_of
from testbed import OURS, Layout, Testbed

PARTITIONS = 12
MESSAGES = 16  # of one batch
ROUND_TRIP_SECONDS = 0.05
BACK_TRIP_SECONDS = 0.01
COPY_SECONDS_MAX = 15
TIMED_SHARE = 0.98  # a broker may keep the last batches in its journal for a while
STEADY_BYTES_PER_SECOND = 20e6
SAMPLE_SECONDS = 0.02

# The names of the figures that goals.py reads.
RATE_TO_FOLLOWER = "link's rate, to the follower's"
FAR_TO_NEAR = "far link's rate, to the near one's"
CPU_TO_FOLLOWER = "link's CPU, to the follower's"
BACK_TO_LINK = "copy-back's rate, to the link's"
LAG_P99 = "lag, p99 ms"
PROMOTION_SECONDS = "promotion, s"
IDLE_COST = "the difference, % of a core"


class Source(Testbed):
    """Each broker has two more listeners, which are advertised behind delaying proxies: one for reading and one for writing."""

    def __init__(self, stack, options, brokers, round_trip=ROUND_TRIP_SECONDS):
        self.stack, self.round_trip = stack, round_trip
        self.far_ports, self.back_ports = [], []
        super().__init__(stack, options, OURS, Layout(brokers), None)

    def make_broker(self, folder, number, layout, zookeeper):
        broker = super().make_broker(folder, number, layout, zookeeper)
        ports = add_listeners(broker, FAR="PLAINTEXT", BACK="PLAINTEXT")
        far = self.stack.enter_context(DelayingProxy(ports["FAR"], self.round_trip)).port
        back = self.stack.enter_context(ResponseDelayingProxy(ports["BACK"], self.round_trip)).port
        broker.settings.append(f"advertised.listeners=PLAINTEXT://{broker.address},FAR://127.0.0.1:{far},BACK://127.0.0.1:{back}")
        self.far_ports.append(far)
        self.back_ports.append(back)
        return broker

    def assign(self, topic, replicas):
        partitions = [{"partition_index": number, "replicas": replicas} for number in range(PARTITIONS)]
        with Caller(self.first.port) as caller:
            answer = caller.call("AlterPartitionReassignments", 0, timeout_ms=60_000, topics=[{"name": topic, "partitions": partitions}])
        expect("AlterPartitionReassignments", min(errors_of(answer), default=0))


class Destination(Testbed):
    """A new cluster, in which every broker has a replica of every mirror partition."""

    def __init__(self, stack, options, brokers):
        super().__init__(stack, options, OURS, Layout(brokers), None)
        stack.callback(remove_logs, self)

    def link(self, action, *words):
        output_of([self.binaries / "millrace", "link", action, "bench", "--bootstrap-server", self.first.address, *map(str, words)])

    def create_link(self, port):
        self.link("create", "--source", f"127.0.0.1:{port}", "--topics", "linked-.*", "--replication-factor", len(self.brokers))

    def catch_up(self, source, topics):
        self.create_link(source.first.port)
        self.wait_all(self.is_served, topics)
        self.link("status", "--wait")
        self.settle()


def remove_logs(bed):
    """In parallel: on a file system that discards freed blocks, each log takes milliseconds."""
    for broker in bed.brokers:
        broker.kill()
    with concurrent.futures.ThreadPoolExecutor(32) as threads:
        list(threads.map(shutil.rmtree, [log for broker in bed.brokers for log in broker.data.glob("linked-*")]))


def stored_bytes(broker):
    return sum(file.stat().st_size for file in broker.data.glob("linked-*/*.log"))


@dataclasses.dataclass(frozen=True)
class Copy:
    """The figures of one catch-up."""

    rate: float
    start_seconds: float
    cpu: float
    source_cpu: float
    stolen: float

    def figures(self, name):
        return {f"{name}: MB/s": self.rate / 1e6, f"{name}: first bytes after, s": self.start_seconds, f"{name}: CPU s/GB": self.cpu,
                f"{name}: the source's CPU s/GB": self.source_cpu}


def time_copy(source, bed, receiver, start):
    """The rate leaves out the time before the first bytes, which does not grow with the data."""
    def has_begun():
        if command.done():
            command.result()  # raises its error
        return stored_bytes(receiver) > 0

    # The kernel of a virtual machine may reclaim idle pages although memory is free.
    subprocess.run(["cat", *source.first.data.glob("linked-*/*.log")], stdout=subprocess.DEVNULL, check=True)
    wanted = TIMED_SHARE * stored_bytes(source.first)
    touch_free_memory(2 * stored_bytes(source.first))
    sending, receiving = Meter([source.first.process.pid]), Meter([receiver.process.pid])
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        command = thread.submit(start)
        began = bed.wait_for("the copy begins", has_begun)
        before = stored_bytes(receiver)
        ended = bed.wait_for("the copy ends", lambda: stored_bytes(receiver) >= wanted or time.monotonic() > began + COPY_SECONDS_MAX)
        copied, received, sent = stored_bytes(receiver), receiving.stop(), sending.stop()
        command.result()
    if copied == before:
        raise RuntimeError(f"the rate is unknown, because the copy had {copied} bytes at both its start and its end")
    return Copy((copied - before) / (ended - began), began - receiving.began, received.servers / copied * 1e9, sent.servers / copied * 1e9,
                received.stolen_percent)


def copy_by_follower(source, topic):
    follower = source.brokers[1]
    copy = time_copy(source, source, follower, lambda: source.assign(topic, [0, 1]))
    source.assign(topic, [0])
    source.wait_for("the follower's logs are deleted", lambda: not any(follower.data.glob("linked-*")))
    source.settle()
    return copy


def copy_by_link(source, port):
    with contextlib.ExitStack() as stack:
        destination = Destination(stack, source.options, 1)
        copy = time_copy(source, destination, destination.first, lambda: destination.create_link(port))
    source.settle()
    return copy


def round_trip_millis(port):
    times = []
    for _ in range(5):
        began = time.monotonic()
        metadata(port, [])
        times.append((time.monotonic() - began) * 1000)
    return statistics.median(times)


def catching_up(options):
    with contextlib.ExitStack() as stack:
        source = Source(stack, options, 2)
        topics = source.create("linked", 1, [[0]] * PARTITIONS)
        source.send(source.streams(topics, MESSAGES, 1, PARTITIONS), 60, 5, bytes_max=200_000_000 if options.quick else 2_000_000_000)
        source.settle()
        while True:
            follower = copy_by_follower(source, topics[0])
            near, far = (copy_by_link(source, port) for port in (source.first.port, source.far_ports[0]))
            yield {**follower.figures("follower"), **near.figures("link"), **far.figures("far link"),
                   "far link: round trip, ms": round_trip_millis(source.far_ports[0]), RATE_TO_FOLLOWER: near.rate / follower.rate,
                   FAR_TO_NEAR: far.rate / near.rate, CPU_TO_FOLLOWER: near.cpu / follower.cpu,
                   STOLEN: max(copy.stolen for copy in (follower, near, far))}


def copy_back_once(options):
    with contextlib.ExitStack() as stack:
        source, destination = Source(stack, options, 1, BACK_TRIP_SECONDS), Destination(stack, options, 1)
        stack.callback(remove_logs, source)
        topics = source.create("linked", 1, [[0]] * PARTITIONS)
        destination.catch_up(source, topics)
        destination.link("promote")
        destination.send(destination.streams(topics, MESSAGES, 1, PARTITIONS), 60, 5, bytes_max=10**8 * (3 if options.quick else 20))
        destination.settle()
        back = time_copy(destination, source, source.first,
                         lambda: destination.link("copy-back", "--source", f"127.0.0.1:{source.back_ports[0]}"))
        source.settle()
        link = copy_by_link(source, source.far_ports[0])
    return {"copy-back: MB/s": back.rate / 1e6, "link: MB/s": link.rate / 1e6, BACK_TO_LINK: back.rate / link.rate,
            STOLEN: max(back.stolen, link.stolen)}


def copying_back(options):
    while True:
        yield copy_back_once(options)


def high_watermarks(bed, leaders):
    """By the numbers of the partitions of one topic. leaders: as metadata() gives them."""
    found = {}
    for leader, led in leaders.items():
        (numbers,) = led.values()
        # The answer has the order of the request.
        for number, (code, offset) in zip(numbers, list_offsets(bed.brokers[leader].port, led, -1), strict=True):
            expect("ListOffsets", code)
            found[number] = offset
    return [offset for _, offset in sorted(found.items())]


def sample_lags(source, destination, topics, load):
    """For each sample of the source that was taken during the load, the seconds until the destination was seen to have it."""
    source_leaders, own_leaders = (metadata(bed.first.port, topics)[1] for bed in (source, destination))
    written, copied = [], []

    def has_all(ends, wanted):
        return all(own >= other for own, other in zip(ends, wanted, strict=True))

    def sample():
        is_loaded, began = not load.done(), time.monotonic()
        if is_loaded or not written:
            written.append((began, high_watermarks(source, source_leaders)))
        ends = high_watermarks(destination, own_leaders)
        copied.append((time.monotonic(), ends))
        time.sleep(max(began + SAMPLE_SECONDS - 0.005 - time.monotonic(), 0))  # wait_for() pauses for the rest
        return not is_loaded and has_all(ends, written[-1][1])

    destination.wait_for("the copy has all records", sample)
    return sorted(copied[bisect.bisect_left(copied, True, number, key=lambda seen, wanted=wanted: has_all(seen[1], wanted))][0] - at
                  for number, (at, wanted) in enumerate(written))


def steady_lag(options):
    batch_bytes = len(record_batch(MESSAGES))
    with contextlib.ExitStack() as stack:
        source, destination = Source(stack, options, 1), Destination(stack, options, 3)
        topics = source.create("linked", 1, [[0]] * PARTITIONS)
        destination.catch_up(source, topics)
        streams = source.streams(topics, MESSAGES, 1, PARTITIONS)
        while True:
            meter = destination.meter()
            with concurrent.futures.ThreadPoolExecutor(1) as thread:
                sending = thread.submit(source.send, streams, source.seconds(12), 5, STEADY_BYTES_PER_SECOND / batch_bytes)
                lags = sample_lags(source, destination, topics, sending)
            load, usage = sending.result(), meter.stop()
            yield {"MB/s": load.requests * batch_bytes / load.seconds / 1e6, "lag, p50 ms": statistics.median(lags) * 1000,
                   LAG_P99: lags[int(0.99 * len(lags))] * 1000, "lag, longest ms": lags[-1] * 1000, "samples": len(lags),
                   "destination, % of a core": 100 * usage.servers / usage.seconds, STOLEN: usage.stolen_percent}


def wide_source(stack, options, partitions):
    source = Source(stack, options, 1)
    stack.callback(remove_logs, source)
    return source, source.wide("linked", partitions)


def promotion(options):
    with contextlib.ExitStack() as stack:
        source, topics = wide_source(stack, options, 1000)
        while True:
            with contextlib.ExitStack() as of_pair:
                destination = Destination(of_pair, options, 3)
                destination.catch_up(source, topics)
                meter = destination.meter()
                destination.link("promote")
                usage = meter.stop()
                produce(destination.streams(topics, 1, WIDTH))
            yield {PROMOTION_SECONDS: usage.seconds, "destination, CPU s": usage.servers, STOLEN: usage.stolen_percent}


def idle(options):
    """A twin of the destination has the same partitions without a link."""
    with contextlib.ExitStack() as stack:
        source, topics = wide_source(stack, options, 10_000)
        twin, destination = Destination(stack, options, 1), Destination(stack, options, 1)
        twin.wide("linked", len(topics) * WIDTH)
        destination.catch_up(source, topics)
        while True:
            meters = [bed.meter() for bed in (destination, twin, source)]
            time.sleep(source.seconds(20))
            usages = [meter.stop() for meter in meters]
            with_link, without, of_source = (100 * usage.servers / usage.seconds for usage in usages)
            yield {"with the link, % of a core": with_link, "without a link, % of a core": without, IDLE_COST: with_link - without,
                   "the source, % of a core": of_source, STOLEN: usages[0].stolen_percent}
