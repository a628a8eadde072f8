"""The rows about backups. Each function takes the options of run.py, and yields the figures of one pair after the other."""
import concurrent.futures
import contextlib
import functools
import random
import re
import shutil
import statistics
import struct
import subprocess
import time

from broker_cluster import SPREAD, TIED, WIDTH, temporary_folder
from harness.clients.aged_router import Router
from harness.faults.delaying_proxy import HttpDelayingProxy
from harness.free_port import free_port
from harness.servers.backup_site import EXPECTS_RESTORE, WITH_SECRET, Backups, now_millis
from harness.servers.object_stores import Minio
from harness.servers.tiered_site import Directory
from harness.waiting import eventually
from harness.zk_client import CREATE, GET, SET, Client, create, read, set_data
from kafka_load import (
    PRODUCE,
    SECONDS,
    Connection,
    array,
    create_topics,
    frame,
    metadata,
    produce,
    produce_frame,
    record_batch,
    serves,
    string,
)
from link_loads import high_watermarks
from processes import STOLEN
from tier_loads import DELAY_SECONDS, GIB, MESSAGES, MIB, STEADY_BYTES_PER_SECOND, Tiered

ENABLED = (*WITH_SECRET, "millrace.backup.enable=true")
FULL_RATE_BYTES_MAX = 4 * GIB  # The bucket of that row is in memory.
KEPT_UP_SECONDS = 2.5  # for the age of the last cut: an interval of 1 s, and little more than as long for its uploads
HOLD = "millrace_backup_hold_seconds"

# The names of the figures that goals.py reads.
LOSS_SECONDS = "the longer of the two, s"
HOLD_MILLIS = "hold with more partitions, p99 ms"
CUT_TO_FEWER = "cut, to a tenth of the partitions"
RESTORE_TO_FEWER = "restore, to a tenth of the partitions"
RATE = "with a backup, MB/s"
SERVING_SECONDS = "from the order to the first records, s"
IDLE_WRITES = "writes and deletions"
COPIES = "bytes of the bucket, to those of the log"
CUT_KILOBYTES = "all cuts, kB for a write to each partition"
RESTORE_MEBIBYTES = "further memory to restore one topic, MiB"
DEV_MEBIBYTES = "the most, MiB"


def every(millis):
    return (*ENABLED, f"millrace.backup.interval.ms={millis}")


def figure(page, metric):
    if not (found := re.search(rf"^{re.escape(metric)} (\S+)", page, re.MULTILINE)):
        raise RuntimeError(f"a broker has no metric {metric}")
    return float(found[1])


class Store:
    """MinIO. The brokers reach it through a delaying proxy, unless it is near."""

    def __init__(self, stack, is_near=False):
        try:
            self.minio = stack.enter_context(Minio(temporary_folder(stack) / "minio"))
        except SystemExit:
            raise RuntimeError("MinIO cannot be installed") from None
        self.proxy = None if is_near else stack.enter_context(HttpDelayingProxy(self.minio.port, DELAY_SECONDS))
        bucket = {**self.minio.settings("bench"), "endpoint": f"http://127.0.0.1:{(self.proxy or self.minio).port}"}
        self.settings = [f"millrace.bucket.{name}={value}" for name, value in bucket.items()]


class BackedUp(Tiered):
    def __init__(self, stack, options, brokers, settings):
        super().__init__(stack, options, brokers, settings)
        router = Router(",".join(broker.address for broker in self.brokers))
        router.patience = SECONDS
        stack.callback(router.close)
        stack.callback(self.destroy)
        self.backups = Backups(router)

    def destroy(self):
        """In parallel: on a file system that discards freed blocks, each log takes milliseconds."""
        for broker in self.brokers:
            broker.kill()
        with concurrent.futures.ThreadPoolExecutor(32) as threads:
            list(threads.map(shutil.rmtree, [log for broker in self.brokers for log in broker.data.glob("*-*") if log.is_dir()]))

    def age_seconds(self):
        return (now_millis() - self.backups.describe()["whole_at_ms"]) / 1000

    def send_and_watch(self, look, pause, *load, **options):
        """As send(). Also returns the results of look(), which is called all the while."""
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            sending, seen = thread.submit(self.send, *load, **options), [look()]
            while concurrent.futures.wait([sending], pause).not_done:
                seen.append(look())
            return sending.result(), seen

    def restore_seconds(self, topics, **request):
        began = time.monotonic()
        self.backups.restore(**request)
        return self.wait_all(self.is_served, topics) - began


def lost_records(options):
    """The store is killed when the last cut is as old as it has ever been, less one sample. The restored offsets then show the loss."""
    def look():
        if not store.minio.process:
            return None
        ends, age = high_watermarks(bed, leaders), bed.age_seconds()
        if time.monotonic() < earliest:
            ages.append(age)
        elif age >= max(ages) - 0.3 or time.monotonic() > earliest + interval:
            store.minio.stop()
        return time.monotonic(), ends

    interval = 1 if options.quick else 10
    while True:
        with contextlib.ExitStack() as stack:
            store = Store(stack)
            bed = BackedUp(stack, options, 3, [*store.settings, *(every(1000) if options.quick else ENABLED)])
            topics = bed.create("backed-up", 1, SPREAD)
            bed.backups.await_cut()
            leaders, ages, meter = metadata(bed.first.port, topics)[1], [], bed.meter()
            earliest = time.monotonic() + 2.5 * interval
            _, seen = bed.send_and_watch(look, 0.1, bed.streams(topics, MESSAGES, 1, len(SPREAD)), 3.5 * interval + 1, 5,
                                         STEADY_BYTES_PER_SECOND / len(record_batch(MESSAGES)))
            stolen, samples = meter.stop().stolen_percent, list(filter(None, seen))
            bed.destroy()
            store.minio.stop()
            store.minio.start()
            target = BackedUp(stack, options, 3, [*store.settings, *EXPECTS_RESTORE])
            seconds = target.restore_seconds(topics)
            restored = high_watermarks(target, metadata(target.first.port, topics)[1])
        kept = [at for at, ends in samples if all(own >= end for own, end in zip(restored, ends, strict=True))]
        if not kept:
            raise RuntimeError(f"the restored offsets {restored} are below those of the first sample, {samples[0][1]}")
        lost = samples[-1][0] - kept[-1]
        yield {"highest age of the last cut, s": max(ages), "records lost by the restore, s": lost, LOSS_SECONDS: max(lost, *ages),
               "the restore, s": seconds, STOLEN: stolen}


def cuts_and_restore(options, partitions, seconds):
    """Every partition gets a record each second. A cut counts from its hold until the controller shows it."""
    def look():
        cut = bed.backups.describe()["last_cut"]
        millis.setdefault(cut["number"], now_millis() - cut["time_ms"])

    with contextlib.ExitStack() as stack:
        store = Store(stack, is_near=True)
        bed = BackedUp(stack, options, 3, [*store.settings, *every(250)])
        topics = bed.create("wide", partitions // WIDTH, [[number % 3] for number in range(WIDTH)])
        before, millis, meter = bed.backups.await_cut(), {}, bed.meter()
        streams = bed.streams(topics, 1, WIDTH, 1, size=100)
        bed.send_and_watch(look, 0.01, streams, seconds, 5, sum(len(frames) for _, frames in streams))
        stolen, pages = meter.stop().stolen_percent, [broker.admin("/metrics") for broker in bed.brokers]
        millis.pop(before["number"], None)
        if not millis:
            raise RuntimeError(f"no cut of {partitions} partitions was taken in {seconds} s")
        bed.backups.await_cut()
        bed.destroy()
        restore = BackedUp(stack, options, 3, [*store.settings, *EXPECTS_RESTORE]).restore_seconds(topics)
    return {"hold, p99 ms": max(figure(page, HOLD + '{quantile="0.99"}') for page in pages) * 1000,
            "holds": min(figure(page, HOLD + "_count") for page in pages), "cut, ms": statistics.median(millis.values()),
            "restore, s": restore, STOLEN: stolen}


def many_partitions(options):
    count = 1000 if options.quick else 10_000
    while True:
        few, many = cuts_and_restore(options, count // 10, 2 if options.quick else 5), cuts_and_restore(
            options, count, 2 if options.quick else 30)
        stolen = max(few.pop(STOLEN), many.pop(STOLEN))
        yield {**{f"{partitions:,} partitions: {name}": value for partitions, figures in ((count // 10, few), (count, many))
                  for name, value in figures.items()},
               HOLD_MILLIS: many["hold, p99 ms"], CUT_TO_FEWER: many["cut, ms"] / few["cut, ms"],
               RESTORE_TO_FEWER: many["restore, s"] / few["restore, s"], STOLEN: stolen}


def top_rate(options, has_backup):
    """Returns MB/s, the highest age of the last cut, and the stolen share. The cuts are taken each second, so that uploads run beside
    all of the measurement."""
    with contextlib.ExitStack() as stack:
        bed = BackedUp(stack, options, 3, [f"millrace.bucket.url=file://{temporary_folder(stack, '/dev/shm')}",
                                           *(every(1000) if has_backup else ())])
        topics = bed.create("load", 1, SPREAD)
        if has_backup:
            bed.backups.await_cut()
        meter = bed.meter()
        load, ages = bed.send_and_watch(bed.age_seconds, 0.2, bed.streams(topics, 128, 1, len(SPREAD)), bed.seconds(10), 2,
                                        bytes_max=FULL_RATE_BYTES_MAX, lead_in=1.5)
        return load.requests * len(record_batch(128)) / load.seconds / 1e6, max(ages), meter.stop().stolen_percent


def full_rate(options):
    while True:
        (before, _, first), (rate, age, second), (after, _, third) = (top_rate(options, has_backup) for has_backup in (False, True, False))
        if age > KEPT_UP_SECONDS:
            raise RuntimeError(f"the backup did not keep up with {rate:.0f} MB/s: its last cut became {age:.1f} s old")
        none = (before + after) / 2
        yield {"without a backup, MB/s": none, "its second run, to its first": after / before, RATE: rate,
               "highest age of the last cut, s": age, "rate with a backup, to none": rate / none, STOLEN: max(first, second, third)}


def tiered_topics(options):
    """All pairs restore the same backup. It is switched on after the uploads of tiering, which saves half of the time."""
    size = 160 * MIB if options.quick else 10 * GIB
    with contextlib.ExitStack() as stack:
        store = Store(stack)
        settings = [*store.settings, f"log.segment.bytes={size // 80}", "log.local.retention.bytes=1"]
        bed = BackedUp(stack, options, 1, settings)
        topics = bed.create("tiered", 4, [[0]])
        for topic in topics:
            bed.fill(topic, size // len(topics))
            bed.enable_tiering(topic)
        for topic in topics:
            bed.wait_for_uploads(topic)
        bed.stop(bed.first)
        bed.first.settings += every(1000)
        bed.start_millis(topics)
        bed.backups.await_cut()
        ends = [bed.offset(bed.first, topic, -1) for topic in topics]
        bed.destroy()
        while True:
            with contextlib.ExitStack() as of_pair:
                target = BackedUp(of_pair, options, 3, [*settings, *EXPECTS_RESTORE])
                meter = target.meter()
                target.restore_seconds(topics)
                leaders = [target.brokers[next(iter(metadata(target.first.port, [topic])[1]))] for topic in topics]
                for leader, topic in zip(leaders, topics, strict=True):
                    target.wait_for_first_records(leader, topic)
                usage, copied = meter.stop(), target.segment_bytes(topics)
                if (found := [target.offset(leader, topic, -1) for leader, topic in zip(leaders, topics, strict=True)]) != ends:
                    raise RuntimeError(f"the restored topics end at {found}, and not at {ends}")
                produce(target.streams(topics, 1, 1))
            yield {SERVING_SECONDS: usage.seconds, "MiB copied to the disks": copied / MIB, STOLEN: usage.stolen_percent}


def idle(options):
    with contextlib.ExitStack() as stack:
        store = Store(stack)
        bed = BackedUp(stack, options, 3, [*store.settings, *every(200)])
        bed.create("idle", 1 if options.quick else 10, [[number % 3] for number in range(WIDTH)])
        for _ in range(5):
            bed.backups.await_cut()
        while True:
            store.proxy.request_lines.clear()
            meter = bed.meter()
            time.sleep(bed.seconds(10))
            usage, methods = meter.stop(), [line.partition(b" ")[0] for line in store.proxy.request_lines]
            if (age := bed.age_seconds()) > KEPT_UP_SECONDS:
                raise RuntimeError(f"the backup does not run: its last cut is {age:.1f} s old")
            reads = sum(method in (b"GET", b"HEAD") for method in methods)
            yield {IDLE_WRITES: len(methods) - reads, "reads and listings": reads,
                   "brokers and coordinator, % of a core": 100 * usage.servers / usage.seconds, STOLEN: usage.stolen_percent}


def on_directory(stack, options, interval_millis):
    store = Directory(temporary_folder(stack))
    return BackedUp(stack, options, 1, [*store.properties(), *every(interval_millis)]), store


def slow_topic(options):
    """The bucket has the most copies just after a merge, so the highest sample counts."""
    while True:
        with contextlib.ExitStack() as stack:
            bed, store = on_directory(stack, options, 100)
            topics, copies = bed.create("slow", 1, [[0]]), []
            for number in range(200 if options.quick else 800):
                produce(bed.streams(topics, 1, 1, size=10_000))
                bed.backups.await_cut()
                if number % 10 == 9:
                    copies.append(sum(store.objects().values()) / bed.segment_bytes(topics))
        yield {COPIES: max(copies)}


def distinct_batches(topic):
    """Equal batches would have equal checksums, which compress."""
    batches = [record_batch(1, size=random.randrange(80, 180)) for _ in range(WIDTH)]
    data = array([struct.pack(">ii", partition, len(batch)) + batch for partition, batch in enumerate(batches)])
    return frame(PRODUCE, 7, struct.pack(">hhi", -1, 1, SECONDS * 1000) + array([string(topic) + data]))


def large_cuts(options):
    """The broker restarts before the restore, so that it cannot reuse memory that it has freed."""
    while True:
        with contextlib.ExitStack() as stack:
            bed, store = on_directory(stack, options, 2000)
            topics = bed.wide("wide", 1000 if options.quick else 10_000)
            rounds, first = 0, bed.backups.await_cut()["number"]
            while len(cuts := sorted(item for item in store.objects().items() if "/cuts/" in item[0])) < (12 if options.quick else 127):
                produce([(bed.first.port, [distinct_batches(topic) for topic in topics])], in_flight=5)
                rounds, last = rounds + 1, bed.backups.await_cut()["number"]
            bed.stop(bed.first)
            bed.first.settings.append("millrace.backup.enable=false")
            bed.start_millis(topics)
            bed.settle()
            bed.take_peak_rss_mib()
            before = bed.take_peak_rss_mib()
            bed.backups.restore(topic=topics[0], new_name="again", cut=last)
            growth = bed.take_peak_rss_mib() - before
        yield {"largest cut of differences, kB": max(size for key, size in cuts if "-delta-" in key) / 1000,
               "largest full cut, kB": max(size for key, size in cuts if "-full-" in key) / 1000,
               CUT_KILOBYTES: sum(size for _, size in cuts[first:]) / rounds / 1000, RESTORE_MEBIBYTES: growth}


@contextlib.contextmanager
def running_dev(options, folder):
    """Yields the ports of its broker and its coordinator."""
    ports = {name: free_port() for name in ("--port", "--zookeeper-port", "--registry-port", "--console-port")}
    settings = ("millrace.backup.interval.ms=100", "millrace.backup.retention.ms=3000")
    command = [*TIED, options.bin / "millrace", "dev", "--dir", folder, *(f"{name}={port}" for name, port in ports.items()),
               *(f"--override={line}" for line in settings)]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as process:
        try:
            if not any("Ready" in line for line in process.stdout):
                raise RuntimeError("millrace dev does not start")
            yield ports["--port"], ports["--zookeeper-port"]
        finally:
            process.terminate()
            process.communicate(timeout=SECONDS)


def repeat_head(port, count):
    """Gives the coordinator the writes of so many cuts."""
    with Client(port, SECONDS) as client:
        client.open()
        head = client.ask(GET, read("/millrace_backup/head"))[-1]
        client.ask(CREATE, create("/head"))
        for _ in range(count // 100):
            for _ in range(100):
                client.request(SET, set_data("/head", head))
            if any(client.reply()[1] for _ in range(100)):
                raise RuntimeError("the coordinator refuses a write")


def dev_trickle(options):
    """Each day is a short trickle, and the coordinator's writes of a whole day. A restart stands for the hourly purge."""
    while True:
        with contextlib.ExitStack() as stack:
            folder, topic, sizes, figures = temporary_folder(stack), "trickle", [], {}
            for day in range(4):
                with running_dev(options, folder) as (port, coordinator_port):
                    if day == 0:
                        eventually(lambda port=port: metadata(port, [])[0], SECONDS, what="the controller is up")
                        with Connection(port) as controller:
                            create_topics(controller, [topic], [[0]])
                    eventually(functools.partial(serves, port, {topic: [0]}), SECONDS)
                    for _ in range(150):
                        produce([(port, [produce_frame(topic, [0], record_batch(1, size=10))])])
                        time.sleep(0.1)
                    files = [*folder.glob("zookeeper-data/*/*.*")]
                    sizes.append((sum(len(file.read_bytes().rstrip(b"\0")) for file in files) +
                                  sum(Directory(folder / "bucket-data").objects().values())) / MIB)
                    figures[f"after {day} days, MiB"] = sizes[-1]
                    repeat_head(coordinator_port, 0 if day == 3 else 8640 if options.quick else 86_400)
        yield {**figures, DEV_MEBIBYTES: max(sizes)}
