"""The rows that compare Millrace with Kafka 3.9 and Kafka 4, each as shipped, and the order in which they are measured."""
import concurrent.futures
import contextlib
import dataclasses
import functools
import itertools
import resource
import time
from collections.abc import Callable

import everyday_loads
import goals
import group_loads
import loads
from floor import FloorBed
from harness.faults.slow_disk import NoSlowDisk, slow_disk
from machine import disk_bound, file_system_of
from processes import warm_up
from testbed import BASELINE, FLOOR, KAFKA_4, KAFKAS, OURS, UNSYNCED, Layout, Testbed

SLOW_DISK_MEBIBYTES = 6144
FIXED_RATES = (1000, 10_000, 50_000, 100_000, 150_000, 200_000)
TUNING = ("num.replica.fetchers=2", "socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1",
          "replica.socket.receive.buffer.bytes=-1")
REPLICATED_OFFSETS = ("offsets.topic.replication.factor=3",)  # Kafka's default, which the harness lowers
NEW, THREE = Layout(3), Layout(3, settings=REPLICATED_OFFSETS)
ENCRYPTED = Layout(3, settings=(*REPLICATED_OFFSETS, "ssl.cipher.suites=TLS_AES_128_GCM_SHA256"), tls=True)  # Java would choose AES-256
TUNED, ONE, SLOW = Layout(3, settings=TUNING, heap="3g"), Layout(1, settings=("log.cleaner.backoff.ms=200",)), Layout(1, slow_disk=True)
WITH_FEATURES = Layout(3, settings=group_loads.SETTINGS)
THREADED = Layout(1, settings=("num.network.threads=2",))


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    layout: Layout
    load: Callable
    systems: tuple = (OURS, BASELINE, *KAFKAS)
    warm_up_seconds: int = 40  # at most, for each Java system
    quiet_rounds: int = 1  # under a light load, the compilers can rest for one round and then go on
    is_cold: bool = False  # each measurement has new brokers, without a warm-up
    is_light: bool = False  # the load leaves a processor idle, so the systems warm up at the same time


def full_rate(messages, in_flight, seconds=5, **options):
    return functools.partial(loads.full_rate, messages=messages, in_flight=in_flight, seconds=seconds, **options)


def everyday(title, layout, load, warm_up_seconds=20, is_light=False, **options):
    return Row(title, layout, functools.partial(load, **options), warm_up_seconds=warm_up_seconds, is_light=is_light)


def from_the_start(title, systems, **options):
    return Row(title, NEW, functools.partial(everyday_loads.from_the_start, **options), systems, is_cold=True)


# Neighbouring rows with the same layout share their brokers, so the JVMs stay warm. The rows with cold data leave their topics behind.
ROWS = [
    from_the_start(goals.FROM_THE_START, (OURS,), seconds=32),
    from_the_start("new brokers, five minutes", (OURS, BASELINE, *KAFKAS), seconds=300),
    from_the_start("new brokers, beside a deletion", (OURS, BASELINE, *KAFKAS), seconds=60, deleted_bytes=2_000_000_000),
    Row(goals.THREE_BROKERS, THREE, full_rate(128, 2, seconds=3), (OURS, BASELINE, FLOOR, UNSYNCED, *KAFKAS), 240),
    everyday(goals.SMALL_PRODUCERS, THREE, everyday_loads.small_producers),
    *(Row(f"three brokers, {codec}", THREE, full_rate(128, 2, codec=codec)) for codec in ("lz4", "zstd")),
    Row("three brokers, batches of 16 KiB", THREE, full_rate(16, 5)),
    *(Row(f"three brokers, fixed rate of {rate}", THREE, functools.partial(loads.fixed_rate, rate=rate), warm_up_seconds=20)
      for rate in FIXED_RATES),
    # These rows leave idle partitions behind, which would cost Kafka more than us in the rows above.
    everyday(goals.END_TO_END, THREE, everyday_loads.end_to_end, 10, is_light=True),
    everyday(goals.TAIL, THREE, everyday_loads.tail, is_light=True, groups=5),
    everyday(goals.OFFSET_COMMITS, THREE, everyday_loads.offset_commits),
    everyday(goals.TRANSACTIONS, THREE, everyday_loads.transactions),
    Row("three tuned brokers", TUNED, full_rate(128, 2, seconds=10), warm_up_seconds=240),
    everyday(goals.TLS, ENCRYPTED, everyday_loads.tls_everywhere, 60),
    Row(group_loads.CHANGING_GROUP, WITH_FEATURES, group_loads.changing_group, (OURS, KAFKA_4), 900, quiet_rounds=3),
    Row(group_loads.QUEUE, WITH_FEATURES, group_loads.queue, (OURS, KAFKA_4), 900, quiet_rounds=3),
    Row("one broker, 100 B", ONE, full_rate(1000, 2, size=100), (OURS, UNSYNCED, *KAFKAS), 90),
    everyday(goals.COMPACTION, ONE, everyday_loads.compaction, is_light=True),
    everyday(goals.FULL_FETCHES, ONE, everyday_loads.full_fetches, is_light=True),
    *(everyday(title, ONE, everyday_loads.catch_up, 5, is_light=True, groups=groups, from_disk=from_disk)
      for title, (groups, from_disk) in goals.CATCHING_UP.items()),
    Row(goals.SMALL_BATCHES, THREADED, full_rate(1, 5, seconds=3), (OURS, BASELINE, UNSYNCED)),
    Row(goals.STATE_LOOP, THREADED, full_rate(16, 5), (OURS, UNSYNCED)),
    Row("one broker with threads, batches of 128 KiB", THREADED, full_rate(128, 5), (OURS, UNSYNCED)),
    Row(goals.BUSY_PARTITIONS, SLOW, functools.partial(loads.busy_partitions, partitions=500), (OURS, BASELINE)),
    *(Row(f"slow disk, {count} busy", SLOW, functools.partial(loads.busy_partitions, partitions=count), (OURS,)) for count in (1, 10, 100)),
    Row(goals.LARGE_BATCHES, SLOW, loads.large_batches, (OURS,)),
    Row(goals.COLD_READERS, SLOW, loads.cold_readers, (OURS, BASELINE, *KAFKAS), 10, is_light=True),
    Row(goals.SEARCH, SLOW, loads.search_by_time, (OURS, *KAFKAS), 0),
]


class Comparison:
    """options: those of run.py."""

    def __init__(self, options, results):
        self.options = options
        self.results = results
        self.succeeded = True
        self.disk = None
        self.beds = {}  # by system: the Testbed and the ExitStack that ends it
        # A process that is tied to its parent ends with the thread that started it, so these threads stay.
        self.threads = concurrent.futures.ThreadPoolExecutor(len((OURS, BASELINE, *KAFKAS)))
        # A JVM does this for itself.
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def systems_of(self, row, is_chosen):
        """A row that runs only for its goal leaves out the systems that the goal does not need."""
        if is_chosen(row.title):
            systems = row.systems
        elif self.options.headline and row.title in goals.ROWS:
            needless = (UNSYNCED,) if row.title in goals.ROWS_WITH_BASELINE else (UNSYNCED, BASELINE)
            systems = [system for system in row.systems if system not in needless]
        else:
            systems = ()
        left_out = [*(KAFKAS if self.options.ours else ()), *(() if self.options.baseline else (BASELINE,))]
        return [system for system in systems if system not in left_out]

    def run(self, is_chosen):
        """Returns whether no row failed."""
        chosen = [(row, systems) for row in ROWS if (systems := self.systems_of(row, is_chosen))]
        for layout, rows in itertools.groupby(chosen, lambda entry: entry[0].layout):
            with contextlib.ExitStack() as stack:
                try:
                    disk = slow_disk(self.options.tools / "slow_disk", SLOW_DISK_MEBIBYTES, self.options.file_system)
                    self.disk = stack.enter_context(disk) if layout.slow_disk else None
                except NoSlowDisk as reason:
                    print(f"\nThe rows on the slow disk are skipped: {reason}.", flush=True)
                    continue
                stack.callback(self.stop_all)
                for row, systems in rows:
                    self.measure(row, systems)
        return self.succeeded

    def bed(self, system, layout):
        if system not in self.beds:
            with contextlib.ExitStack() as stack:
                bed = FloorBed(stack, self.options) if system is FLOOR else Testbed(stack, self.options, system, layout, self.disk)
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

    def rounds(self, row, system):
        """Yields when the brokers run, again when they are warm, and then the figures of each pair. After a failure it ends, and so do the
        brokers."""
        try:
            rounds = self.cold_rounds(row, system) if row.is_cold else self.warm_rounds(row, system)
            if not row.is_cold:
                self.bed(system, row.layout)
            yield {}
            if not self.options.quick and not row.is_cold:
                began = time.monotonic()
                warm_up(rounds, self.options.warm_up or row.warm_up_seconds, row.quiet_rounds)
                if system in KAFKAS:
                    print(f"({row.title}: {system.name} warmed up for {time.monotonic() - began:.0f} s)", flush=True)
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
        for _ in range(self.options.pairs):
            pair = {system: next(of_system, {}) for system, of_system in rounds.items()}
            self.add_disk_bound([figures for figures in pair.values() if loads.STORED in figures])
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
            bound = disk_bound(self.logs(), min(self.options.seconds or 2, 0.5 if self.options.quick else 2)) / 1e6
            for figures in pair:
                figures |= {"MB/s that the disk can write": bound, goals.SHARE_OF_DISK: figures[loads.STORED] / bound}
