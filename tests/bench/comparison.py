"""The rows that compare Millrace with Kafka 3.9 and Kafka 4, each as shipped, and the order in which they are measured."""
import concurrent.futures
import contextlib
import dataclasses
import functools
import itertools
import resource
import time
from collections.abc import Callable

import command_loads
import counter_loads
import everyday_loads
import goals
import group_loads
import latency_loads
import loads
from floor import FloorBed
from harness.faults.slow_disk import NoDisk, plain_disk, slow_disk
from machine import disk_bound, file_system_of
from pairs import alternating_pairs
from processes import warm_up
from testbed import BASELINE, FLOOR, KAFKA_4, KAFKAS, OURS, UNSYNCED, WITH_THREADS, Layout, Testbed

SLOW_DISK_MEBIBYTES = 6144
LARGE_DISK_MEBIBYTES = 20_480
HEADLINE_WARM_UP_SECONDS = 900
FIXED_RATES = (1000, 10_000, 50_000, 100_000, 150_000, 200_000)
TUNING = ("num.replica.fetchers=2", "socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1",
          "replica.socket.receive.buffer.bytes=-1")
# A steady load keeps a journal, so a broker must not remove it while the other systems have their turns.
KEEP_JOURNAL = "millrace.journal.idle.ms=86400000"
REPLICATED_OFFSETS = ("offsets.topic.replication.factor=3",)  # Kafka's default, which the harness lowers
NEW, THREE = Layout(3), Layout(3, settings=REPLICATED_OFFSETS)
ENCRYPTED = Layout(3, settings=(*REPLICATED_OFFSETS, "ssl.cipher.suites=TLS_AES_128_GCM_SHA256"), tls=True)  # Java would choose AES-256
TUNED, ONE = Layout(3, settings=TUNING, heap="3g"), Layout(1, settings=("log.cleaner.backoff.ms=200",))
SLOW = Layout(1, slow_disk={"requests_per_second": 3000})
LIMITED = Layout(3, slow_disk={"requests_per_second": 3 * 3000, "bytes_per_second": 125 << 20})
TWO_PROCESSORS = Layout(3, processors=2)  # so a broker has no network threads unless they are set
SLOW_TOPICS = Layout(3, slow_topics=True)
WITH_FEATURES = Layout(3, settings=group_loads.SETTINGS)
THREADED = Layout(1, settings=WITH_THREADS.settings)
MILLRACES = (OURS, BASELINE)


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    layout: Layout
    load: Callable
    systems: tuple = (OURS, BASELINE, *KAFKAS)
    variants: tuple = ()  # further systems, which --headline leaves out
    warm_up_seconds: int = 40  # at most, for each system
    quiet_rounds: int = 1  # under a light load, the compilers can rest for one round and then go on
    is_cold: bool = False  # each measurement has new brokers, without a warm-up
    is_light: bool = False  # the load leaves a processor idle, so the systems warm up at the same time
    disk_mebibytes: int = 6144


def full_rate(messages, in_flight, seconds=5, **options):
    return functools.partial(loads.full_rate, messages=messages, in_flight=in_flight, seconds=seconds, **options)


def everyday(title, layout, load, warm_up_seconds=20, **options):
    return Row(title, layout, load, warm_up_seconds=warm_up_seconds, **options)


def from_the_start(title, systems, **options):
    return Row(title, NEW, functools.partial(everyday_loads.from_the_start, **options), systems, is_cold=True,
               disk_mebibytes=LARGE_DISK_MEBIBYTES)


# As Java's producer sends them by default: 15 messages fit into a batch, and each leader has one connection.
default_batches = full_rate(15, 5, seconds=3, batches=4)

# Neighbouring rows with the same layout share their brokers, so the JVMs stay warm. The rows with cold data leave their topics behind.
# Light loads come first, because a virtual machine can stall after it has freed much memory.
ROWS = [
    Row(goals.LONE_RECORD, TWO_PROCESSORS, latency_loads.lone_record, (BASELINE, OURS, WITH_THREADS), is_light=True),
    everyday(goals.STEADY_COMMITS, THREE, functools.partial(everyday_loads.offset_commits, rate=2000), is_light=True),
    Row(goals.SLOW_SYNCS, SLOW_TOPICS, latency_loads.slow_syncs, MILLRACES, is_light=True),
    Row(goals.SLOW_READS, SLOW_TOPICS, latency_loads.slow_reads, MILLRACES, is_light=True),
    from_the_start(goals.FROM_THE_START, MILLRACES, seconds=32),
    from_the_start("new brokers, five minutes", (*MILLRACES, *KAFKAS), seconds=300),
    from_the_start("new brokers, beside a deletion", (*MILLRACES, *KAFKAS), seconds=60, deleted_bytes=2_000_000_000),
    Row(goals.THREE_BROKERS, THREE, full_rate(128, 2, seconds=3), variants=(WITH_THREADS, FLOOR, UNSYNCED), warm_up_seconds=240),
    Row(goals.DEFAULT_BATCHES, THREE, default_batches, variants=(WITH_THREADS,)),
    everyday(goals.DEFAULT_JAVA, THREE, everyday_loads.default_java, variants=(WITH_THREADS,)),
    everyday("three brokers, librdkafka's defaults", THREE, everyday_loads.default_librdkafka, variants=(WITH_THREADS,)),
    everyday(goals.SMALL_PRODUCERS, THREE, everyday_loads.small_producers),
    *(Row(f"three brokers, {codec}", THREE, full_rate(128, 2, codec=codec)) for codec in ("lz4", "zstd")),
    *(everyday(f"three brokers, fixed rate of {rate}", THREE, functools.partial(loads.fixed_rate, rate=rate),
               disk_mebibytes=LARGE_DISK_MEBIBYTES) for rate in FIXED_RATES),
    # These rows leave idle partitions behind, which would cost Kafka more than us in the rows above.
    everyday(goals.END_TO_END, THREE, everyday_loads.end_to_end, 10, is_light=True, variants=(WITH_THREADS,)),
    everyday(goals.TAIL, THREE, functools.partial(everyday_loads.tail, groups=5), is_light=True),
    everyday(goals.OFFSET_COMMITS, THREE, everyday_loads.offset_commits),
    everyday(goals.TRANSACTIONS, THREE, everyday_loads.transactions),
    Row("three tuned brokers", TUNED, full_rate(128, 2, seconds=10), warm_up_seconds=240, disk_mebibytes=LARGE_DISK_MEBIBYTES),
    everyday(goals.TLS, ENCRYPTED, everyday_loads.tls_everywhere, 60),
    *(Row(title, WITH_FEATURES, load, (*MILLRACES, KAFKA_4), warm_up_seconds=900, quiet_rounds=3, disk_mebibytes=LARGE_DISK_MEBIBYTES)
      for title, load in ((group_loads.CHANGING_GROUP, group_loads.changing_group), (group_loads.QUEUE, group_loads.queue))),
    Row("one broker, 100 B", ONE, full_rate(1000, 2, size=100), variants=(UNSYNCED,), warm_up_seconds=90),
    everyday(goals.COMPACTION, ONE, everyday_loads.compaction, is_light=True),
    everyday(goals.FULL_FETCHES, ONE, everyday_loads.full_fetches, is_light=True),
    *(everyday(f"catching up from the {source}, {name}", ONE,
               functools.partial(everyday_loads.catch_up, groups=groups, from_disk=source == "disk"), 5, is_light=True,
               disk_mebibytes=8192)
      for source in ("disk", "page cache") for name, groups in (("one group", 1), ("five groups", 5))),
    Row("one broker with threads, batches of 1 KiB", THREADED, full_rate(1, 5, seconds=3), MILLRACES, (UNSYNCED,)),
    Row(goals.STATE_LOOP, THREADED, full_rate(16, 5), MILLRACES, (UNSYNCED,)),
    Row("one broker with threads, batches of 128 KiB", THREADED, full_rate(128, 5), MILLRACES, (UNSYNCED,)),
    Row(goals.COUNTERS, Layout(1), counter_loads.load_counters, (OURS,), (UNSYNCED,)),
    Row(goals.COMMANDS, Layout(1), command_loads.short_commands, (OURS,)),
    Row(goals.LIMITED_BANDWIDTH, LIMITED, default_batches, MILLRACES),
    *(Row(f"slow disk, {count} busy", SLOW, functools.partial(loads.busy_partitions, partitions=count), MILLRACES)
      for count in (500, 1, 10, 100)),
    Row(goals.LARGE_BATCHES, SLOW, loads.large_batches, MILLRACES),
    everyday(goals.COLD_READERS, SLOW, loads.cold_readers, 10, is_light=True),
    everyday(goals.SEARCH, SLOW, loads.search_by_time, 0),
]


class Comparison:
    """options: those of run.py."""

    def __init__(self, options, results):
        self.options = options
        self.results = results
        self.succeeded = True
        self.disk = None
        self.has_own_disk = False
        self.beds = {}  # by system: the Testbed and the ExitStack that ends it
        # A process that is tied to its parent ends with the thread that started it, so these threads stay.
        self.threads = concurrent.futures.ThreadPoolExecutor(len((OURS, BASELINE, *KAFKAS)))
        # A JVM does this for itself.
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def systems_of(self, row, is_chosen):
        if self.options.headline:
            systems = row.systems if row.title in goals.HEADLINE or is_chosen(row.title) else ()
        else:
            systems = (*row.systems, *row.variants) if is_chosen(row.title) else ()
        left_out = [*(KAFKAS if self.options.ours else ()), *(() if self.options.baseline else (BASELINE,))]
        return [system for system in systems if system not in left_out]

    def run(self, is_chosen):
        """Returns whether no row failed."""
        chosen = [(row, systems) for row in ROWS if (systems := self.systems_of(row, is_chosen))]
        with self.main_disk([row for row, _ in chosen if not row.layout.slow_disk]) as main_disk:
            for layout, rows in itertools.groupby(chosen, lambda entry: entry[0].layout):
                self.run_layout(layout, rows, main_disk)
        return self.succeeded

    @contextlib.contextmanager
    def main_disk(self, rows):
        """Yields None if the logs are to be in the temporary directory itself."""
        with contextlib.ExitStack() as stack:
            disk = None
            if rows and not self.options.host_disk:
                try:
                    mebibytes = max(row.disk_mebibytes for row in rows)
                    disk = stack.enter_context(plain_disk(mebibytes, self.options.file_system, is_sparse=self.options.quick))
                except NoDisk as reason:
                    print(f"The brokers get no file system of their own: {reason}.", flush=True)
            self.has_own_disk = disk is not None
            yield disk

    def run_layout(self, layout, rows, main_disk):
        with contextlib.ExitStack() as stack:
            try:
                self.disk = main_disk if not layout.slow_disk else stack.enter_context(
                    slow_disk(self.options.tools / "slow_disk", SLOW_DISK_MEBIBYTES, self.options.file_system, **layout.slow_disk))
            except NoDisk as reason:
                print(f"\nThe rows on the slow disk are skipped: {reason}.", flush=True)
                return
            stack.callback(self.stop_all)
            for row, systems in rows:
                self.measure(row, systems)

    def bed(self, system, layout):
        if system not in self.beds:
            if system not in KAFKAS:
                layout = dataclasses.replace(layout, settings=(*layout.settings, KEEP_JOURNAL))
            with contextlib.ExitStack() as stack:
                bed = (FloorBed(stack, self.options, self.disk) if system is FLOOR else
                       Testbed(stack, self.options, system, layout, self.disk))
                self.beds[system] = bed, stack.pop_all()
        return self.beds[system][0]

    def stop(self, system):
        if system in self.beds:
            self.beds.pop(system)[1].close()

    def stop_all(self):
        for system in list(self.beds):
            self.stop(system)

    def warm_rounds(self, row, system):
        bed = self.bed(system, row.layout)
        with contextlib.closing(row.load(bed)) as rounds:
            for figures in rounds:
                yield figures | {goals.PEAK_MEMORY: bed.take_peak_rss_mib()}

    def cold_rounds(self, row, system):
        while True:
            figures = next(self.warm_rounds(row, system))
            self.stop(system)
            yield figures

    def warm_up(self, row, system, rounds):
        """Millrace is warm when its journals have stopped growing, because they are filled with zeros first."""
        began = time.monotonic()
        seconds = self.options.warm_up or (HEADLINE_WARM_UP_SECONDS if self.options.headline else row.warm_up_seconds)
        if system in KAFKAS:
            warm_up(rounds, seconds, row.quiet_rounds)
            print(f"({row.title}: {system.name} warmed up for {time.monotonic() - began:.0f} s)", flush=True)
            return
        bed = self.bed(system, row.layout)
        while True:
            before = bed.journal_bytes()
            next(rounds)
            if bed.journal_bytes() <= before or time.monotonic() > began + seconds:
                return

    def rounds(self, row, system):
        """Yields when the brokers run, again when they are warm, and then the figures of each pair. After a failure it ends, and so do the
        brokers."""
        try:
            rounds = self.cold_rounds(row, system) if row.is_cold else self.warm_rounds(row, system)
            if not row.is_cold:
                self.bed(system, row.layout)
            yield {}
            if not row.is_cold and (self.options.warm_up or not self.options.quick):
                self.warm_up(row, system, rounds)
            yield {}
            yield from rounds
        except Exception as error:  # whatever it is, the other systems and rows are still worth having
            self.succeeded = False
            print(f"\n{row.title} FAILED ({system.name}): {type(error).__name__}: {error}", flush=True)
            self.stop(system)

    def measure(self, row, systems):
        began = time.monotonic()
        rounds = {system: self.rounds(row, system) for system in systems}
        for of_system in rounds.values():
            next(of_system, None)
        list((self.threads.map if row.is_light else map)(lambda of_system: next(of_system, None), rounds.values()))
        for pair in alternating_pairs(row.title, rounds, self.options):
            if row.title == goals.THREE_BROKERS:
                self.add_disk_bound([figures for figures in pair.values() if figures])
            for system, figures in pair.items():
                self.results.add(row.title, system.name, figures)
        for of_system in rounds.values():
            of_system.close()
        self.results.print_row(row.title, OURS.name, [system.name for system in (BASELINE, FLOOR, *KAFKAS)])
        place = f"on {file_system_of(self.logs())}; " if self.beds else ""
        print(f"  ({place}the row took {time.monotonic() - began:.0f} s)", flush=True)

    def logs(self):
        """A directory on the disk that all brokers use."""
        return next(iter(self.beds.values()))[0].logs

    def add_disk_bound(self, pair):
        if pair:
            bound = disk_bound(self.logs(), 0.5 if self.options.quick else 1) / 1e6
            for figures in pair:
                figures |= {"MB/s that the disk can write": bound, goals.SHARE_OF_DISK: figures[loads.STORED] / bound}
