"""The rows about tiered storage. Each function takes the options of run.py, and yields the figures of one pair after the other."""
import concurrent.futures
import contextlib
import functools
import http.client
import pathlib
import shutil
import struct
import time
import types
import urllib.parse

from broker_cluster import temporary_folder
from harness.faults.delaying_proxy import HttpDelayingProxy
from harness.kafka_messages import Caller, errors_of
from harness.servers.object_stores import Minio
from kafka_load import FETCH, SECONDS, Connection, array, ask, expect, frame, list_offsets, metadata, read_to_end, record_batch, string
from processes import STOLEN, Meter, take_peak_rss_mib
from testbed import OURS, Layout, Testbed

MIB, GIB = 1 << 20, 1 << 30
DELAY_SECONDS = 0.05
MESSAGES = 16  # of one batch
STEADY_BYTES_PER_SECOND = 20e6
LATEST_TIERED = -5
SETTINGS = ("remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=1000")
NO_SWEEPS = "millrace.tier.delete.delay.ms=3600000"  # a listing in the background would be taken for a client's
SWEEP_SECONDS = 1  # after which old manifests go, and a new leader lists all its objects

# The names of the figures that goals.py reads.
READ_RATE = "consumer, MB/s"
READ_TO_PLAIN = "consumer's rate, to the plain client's"
FIRST_RECORDS = "first records, ms"
LISTINGS = "listings during the reads"
UPLOAD_CPU = "uploads, CPU s/GiB"
P99_BESIDE_UPLOADS = "p99 beside uploads, ms"
P99_WITHOUT_STORE = "p99 with the store down, to none"
SYNC_TO_UNTIERED = "time with tiering, to that without"
START_TO_FEWER = "start, to a tenth of the segments"
FAILOVER_TO_FEWER = "failover, to a tenth of the segments"
DRAWN_TO_READ = "bytes from the store, to those consumed"
PEAK_MEMORY = "peak RSS with tiering, MiB"


def call(broker, name, version, /, **request):
    with Caller(broker.port) as caller:
        answer = caller.call(name, version, **request)
    expect(name, next(filter(None, errors_of(answer)), 0))
    return answer


class Tiered(Testbed):
    """Its methods are about partition 0 of a topic."""

    def __init__(self, stack, options, brokers, settings, disk=None):
        super().__init__(stack, options, OURS, Layout(brokers, settings=(*SETTINGS, *settings)), disk)

    def take_peak_rss_mib(self):
        return max(take_peak_rss_mib(broker.process.pid) for broker in self.brokers if broker.process)

    def enable_tiering(self, topic):
        setting = {"name": "remote.storage.enable", "config_operation": 0, "value": "true"}
        call(self.first, "IncrementalAlterConfigs", 1, resources=[{"resource_type": 2, "resource_name": topic, "configs": [setting]}])

    def fill(self, topic, size):
        if shutil.disk_usage(self.logs).free < 3 * size:
            raise RuntimeError(f"{self.logs} needs {3 * size / GIB:.0f} GiB of free space")
        while (missing := size - self.segment_bytes([topic])) > 0:
            self.send(self.streams([topic], 8 * MESSAGES, 1), 60, 5, bytes_max=missing)
        self.settle()

    @staticmethod
    def offset(broker, topic, timestamp):
        asked = [{"name": topic, "partitions": [{"partition_index": 0, "current_leader_epoch": -1, "timestamp": timestamp}]}]
        return call(broker, "ListOffsets", 9, replica_id=-1, topics=asked)["topics"][0]["partitions"][0]["offset"]

    def wait_for_uploads(self, topic):
        active = int(max((self.first.data / f"{topic}-0").glob("*.log")).stem)
        return self.wait_for("the segments are uploaded", lambda: self.offset(self.first, topic, LATEST_TIERED) >= active - 1)

    def wait_for_local_retention(self, topic, segments):
        self.wait_for("local retention is applied",
                      lambda: all(len(list(folder.glob("*.log"))) <= segments for folder in self.folders_of([topic])))
        self.settle()

    def wait_in_sync(self, topic, replicas):
        def is_in_sync():
            with Caller(self.first.port) as caller:
                partitions = caller.call("Metadata", 1, topics=[{"name": topic}])["topics"][0]["partitions"]
            return partitions and sorted(partitions[0]["isr_nodes"]) == sorted(partitions[0]["replica_nodes"]) == replicas
        return self.wait_for(f"the replicas {replicas} are in sync", is_in_sync)

    def assign(self, topic, replicas):
        """Returns the seconds until they are in sync."""
        began = time.monotonic()
        call(self.first, "AlterPartitionReassignments", 0, timeout_ms=60_000,
             topics=[{"name": topic, "partitions": [{"partition_index": 0, "replicas": replicas}]}])
        return self.wait_in_sync(topic, replicas) - began

    def wait_for_first_records(self, broker, topic):
        wanted = array([string(topic) + array([struct.pack(">iqi", 0, 0, MIB)])])

        def has_records():
            answer = ask(broker.port, frame(FETCH, 4, struct.pack(">iiiib", -1, 500, 1, MIB, 0) + wanted))
            answer.take(">i")  # throttle time
            return next(answer.partitions(">ihqqii"))[-1] > 0
        return self.wait_for("the first records come", has_records)

    def uploaded_bytes(self, topic):
        return float(self.first.admin("/metrics").partition(f'remotecopybytes_total{{topic="{topic}"}} ')[2].partition("\n")[0])


def store_apart(stack):
    """A real store runs on other machines. This one stays off the brokers' disk, and gets only the CPU time that they leave."""
    return Minio(temporary_folder(stack, "/dev/shm") / "minio", is_idle=True)


class OnMinio(Tiered):
    def __init__(self, stack, options, brokers, segment_bytes, local_bytes, is_apart=False):
        try:
            self.store = stack.enter_context(store_apart(stack) if is_apart else Minio(temporary_folder(stack) / "minio"))
        except SystemExit:
            raise RuntimeError("MinIO cannot be installed") from None
        self.proxy = stack.enter_context(HttpDelayingProxy(self.store.port, DELAY_SECONDS))
        bucket = {**self.store.settings("bench"), "endpoint": f"http://127.0.0.1:{self.proxy.port}"}
        super().__init__(stack, options, brokers, [f"log.segment.bytes={segment_bytes}", f"log.local.retention.bytes={local_bytes}",
                                                   NO_SWEEPS, *(f"millrace.bucket.{name}={value}" for name, value in bucket.items())])

    def plain_rate(self, port, connections):
        """Whole segments are read and thrown away. The signature covers the Host header, so that stays the store's."""
        def read(key):
            url = urllib.parse.urlsplit(self.store.s3.generate_presigned_url("get_object", {"Bucket": self.store.bucket, "Key": key}))
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, SECONDS)) as connection:
                connection.request("GET", f"{url.path}?{url.query}", headers={"Host": url.netloc})
                response = connection.getresponse()
                expect("GET", response.status, 200)
                return sum(iter(functools.partial(response.readinto, bytearray(MIB)), 0))

        keys = [key for key in self.store.objects() if "/segments/" in key]
        with concurrent.futures.ThreadPoolExecutor(connections) as threads:
            began = time.monotonic()
            return sum(threads.map(read, keys)) / (time.monotonic() - began)


def measure_uploads(bed, topic):
    meter = Meter([bed.first.process.pid])
    bed.enable_tiering(topic)
    bed.wait_for_uploads(topic)
    usage, uploaded = meter.stop(), bed.uploaded_bytes(topic)
    return {"uploads, MB/s": uploaded / usage.seconds / 1e6, UPLOAD_CPU: usage.servers / uploaded * GIB}


def measure_reads(bed, topic):
    """A restart empties the broker's cache. The new leader lists the manifests by itself, before any client comes."""
    bed.stop(bed.first)
    requests = bed.proxy.request_lines
    requests.clear()
    bed.start_millis([topic])
    bed.wait_for("the leader has read its manifest", lambda: any(b"/manifests/0" in line for line in requests))
    bed.settle()
    if not any(b"list-type=" in line and b"topics" in line for line in requests):
        raise RuntimeError("the proxy has not seen the leader's listing, so it would miss those of clients too")
    requests.clear()
    began = time.monotonic()
    first = bed.wait_for_first_records(bed.first, topic) - began
    meter = Meter([bed.first.process.pid])
    with Connection(bed.first.port) as connection:
        read = read_to_end(connection, topic, [0])
    usage = meter.stop()
    expect("ListOffsets", list_offsets(bed.first.port, {topic: [0]}, 1)[0][0])
    return {FIRST_RECORDS: first * 1000, READ_RATE: read / usage.seconds / 1e6, "reads, CPU s/GB": usage.servers / read * 1e9,
            LISTINGS: sum(b"list-type=" in line and b"topics" in line for line in requests),
            "requests for each GB": len(requests) / read * 1e9, STOLEN: usage.stolen_percent}


def uploads_and_reads(options):
    size = 128 * MIB if options.quick else 2 * GIB
    while True:
        with contextlib.ExitStack() as stack:
            bed = OnMinio(stack, options, 1, size // 16, 1)
            (topic,) = bed.create("tiered", 1, [[0]])
            bed.fill(topic, size)
            figures = measure_uploads(bed, topic)
            bed.wait_for_local_retention(topic, 1)
            peak = bed.take_peak_rss_mib()
            figures |= measure_reads(bed, topic)
            one, four, direct = (bed.plain_rate(port, connections) / 1e6
                                 for port, connections in ((bed.proxy.port, 1), (bed.proxy.port, 4), (bed.store.port, 4)))
            figures |= {"plain client, 1 connection, MB/s": one, "plain client, 4 connections, MB/s": four,
                        "the same without the proxy, MB/s": direct, READ_TO_PLAIN: figures[READ_RATE] / max(one, four),
                        PEAK_MEMORY: max(peak, bed.take_peak_rss_mib())}
        yield figures


def producing(options):
    def p99(topic):
        rate = STEADY_BYTES_PER_SECOND / len(record_batch(MESSAGES))
        bed.settle()
        return bed.send(bed.streams([topic], MESSAGES, 1), bed.seconds(10), 5, rate).p99 * 1000

    with contextlib.ExitStack() as stack:
        bed = OnMinio(stack, options, 1, (4 if options.quick else 16) * MIB, -2, is_apart=True)
        plain, tiered = bed.create("produced", 2, [[0]])
        bed.enable_tiering(tiered)
        p99(tiered)
        while True:
            bed.wait_for_uploads(tiered)
            meter, before, uploaded = bed.meter(), p99(plain), bed.uploaded_bytes(tiered)
            beside = p99(tiered)
            uploaded = bed.uploaded_bytes(tiered) - uploaded
            if not uploaded:
                raise RuntimeError("nothing was uploaded beside the producer")
            bed.wait_for_uploads(tiered)
            after = p99(plain)
            bed.store.stop()
            down = p99(tiered)
            bed.store.start()
            bed.wait_for_uploads(tiered)
            none = (before + after) / 2
            yield {"p99 without tiering, ms": none, "its second run, to its first": after / before, P99_BESIDE_UPLOADS: beside,
                   "uploaded meanwhile, MB": uploaded / 1e6, "p99 with the store down, ms": down,
                   "p99 beside uploads, to none": beside / none,
                   P99_WITHOUT_STORE: down / none, PEAK_MEMORY: bed.take_peak_rss_mib(), STOLEN: meter.stop().stolen_percent}


def new_replica(options):
    """All copies without tiering come first, because they need the records on the leader's disk."""
    def copy():
        meter = bed.meter()
        seconds = bed.assign(topic, [0, 1])
        stolen, copied = meter.stop().stolen_percent, sum(file.stat().st_size for file in bed.brokers[1].data.glob(f"{topic}-0/*.log"))
        bed.assign(topic, [0])
        bed.wait_for("the follower's log is deleted", lambda: not any(bed.brokers[1].data.glob(f"{topic}-*")))
        bed.settle()
        return seconds, copied, stolen

    size = 160 * MIB if options.quick else 10 * GIB
    with contextlib.ExitStack() as stack:
        bed = OnMinio(stack, options, 2, size // 80, size // 80)
        (topic,) = bed.create("copied", 1, [[0]])
        bed.fill(topic, size)
        untiered = [copy() for _ in range(options.pairs)]
        bed.take_peak_rss_mib()
        bed.enable_tiering(topic)
        bed.wait_for_uploads(topic)
        bed.wait_for_local_retention(topic, 3)
        for without, whole, stolen in untiered:
            seconds, local, also_stolen = copy()
            yield {"without tiering, s": without, "without tiering, MiB copied": whole / MIB, "with tiering, s": seconds,
                   "with tiering, MiB copied": local / MIB, SYNC_TO_UNTIERED: seconds / without, PEAK_MEMORY: bed.take_peak_rss_mib(),
                   STOLEN: max(stolen, also_stolen)}


def many_partitions(options):
    """The bucket is a directory, so the kernel counts what the broker draws from it."""
    def drawn():
        return int(pathlib.Path(f"/proc/{bed.first.process.pid}/io").read_text().split()[1])

    def ratio(piece):
        bed.stop(bed.first)
        bed.start_millis([topic])
        bed.settle()
        before = drawn()
        with Connection(bed.first.port) as connection:
            read = read_to_end(connection, topic, range(100), piece, rotates=True)
        return (drawn() - before) / read

    with contextlib.ExitStack() as stack:
        bed = Tiered(stack, options, 1, [f"millrace.bucket.url=file://{temporary_folder(stack)}", "log.local.retention.ms=1", NO_SWEEPS])
        (topic,) = bed.create("wide", 1, [[0]] * 100)
        bed.send(bed.streams([topic], MESSAGES, 1, 1), SECONDS, 5, bytes_max=(200 if options.quick else 800) * MIB)
        bed.enable_tiering(topic)
        bed.wait_for("only the bucket has the records", lambda: all(
            [int(file.stem) > 0 for file in folder.glob("*.log")] == [True] for folder in bed.folders_of([topic])))
        while True:
            ratios = {f"in pieces of {piece} KiB": ratio(piece << 10) for piece in (64, 256, 1024)}
            yield {**ratios, DRAWN_TO_READ: max(ratios.values()), PEAK_MEMORY: bed.take_peak_rss_mib()}


class ManySegments(Tiered):
    """Each batch has a segment of its own. The logs and the bucket are in memory, or writing them would take an hour."""

    def __init__(self, stack, options, segments):
        memory = temporary_folder(stack, "/dev/shm")
        (memory / "bucket").mkdir()
        settings = [f"millrace.bucket.url=file://{memory}/bucket", "log.segment.bytes=1500", "log.local.retention.bytes=1",
                    "log.index.size.max.bytes=4096", "zookeeper.session.timeout.ms=4000",
                    f"millrace.tier.delete.delay.ms={SWEEP_SECONDS * 1000}"]
        super().__init__(stack, options, 2, settings, types.SimpleNamespace(folder=memory))
        (self.topic,) = self.create("many", 1, [[0]])
        self.enable_tiering(self.topic)
        streams = self.streams([self.topic], 1, 1)
        while (missing := segments + 1 - self.offset(self.first, self.topic, -1)) > 0:
            self.send(streams, 60, 5, bytes_max=min(missing, 2000) * len(streams[0][1][0]))
            self.wait_for_uploads(self.topic)
        self.wait_for_local_retention(self.topic, 1)
        self.assign(self.topic, [0, 1])
        self.wait_for_sweep()

    def wait_for_sweep(self):
        """It counts for the peak memory, and must not run beside the next measurement."""
        time.sleep(SWEEP_SECONDS + 1)
        self.settle()

    def measure(self):
        """Both times end with the first records from the bucket. Broker 0 leads before and after, and is the controller."""
        leader, follower = self.brokers
        peak = self.take_peak_rss_mib()
        ended = self.kill(leader)
        failover = self.wait_for_first_records(follower, self.topic) - ended
        leader.spawn()
        self.wait_in_sync(self.topic, [0, 1])
        self.wait_for_sweep()
        peak = max(peak, self.take_peak_rss_mib())
        self.stop(follower)
        self.wait_for("broker 0 leads", lambda: 0 in metadata(leader.port, [self.topic])[1])
        self.stop(leader)
        began = time.monotonic()
        leader.spawn()
        start = self.wait_for_first_records(leader, self.topic) - began
        follower.spawn()
        self.wait_in_sync(self.topic, [0, 1])
        self.wait_for_sweep()
        return start * 1000, failover * 1000, max(peak, self.take_peak_rss_mib())


def many_segments(options):
    count = 3000 if options.quick else 100_000
    with contextlib.ExitStack() as stack:
        few, many = ManySegments(stack, options, count // 10), ManySegments(stack, options, count)
        while True:
            (start, failover, _), (later_start, later_failover, peak) = few.measure(), many.measure()
            yield {f"start, {count // 10:,} segments, ms": start, f"start, {count:,} segments, ms": later_start,
                   f"failover, {count // 10:,} segments, ms": failover, f"failover, {count:,} segments, ms": later_failover,
                   START_TO_FEWER: later_start / start, FAILOVER_TO_FEWER: later_failover / failover, PEAK_MEMORY: peak}
