"""The rows that compare Millrace with Kafka 3.9 and Kafka 4, each as shipped, and the order in which they are measured."""
import contextlib
import dataclasses
import functools
import itertools
import resource
import time
from collections.abc import Callable

import goals
import group_loads
import loads
from harness.slow_disk import NoSlowDisk, slow_disk
from machine import disk_bound, file_system_of
from processes import warm_up
from testbed import KAFKA_4, KAFKAS, OURS, UNSYNCED, Layout, Testbed

SLOW_DISK_MEBIBYTES = 6144
FIXED_RATES = (1000, 10_000, 50_000, 100_000, 150_000, 200_000)
TUNING = ("num.replica.fetchers=2", "socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1",
          "replica.socket.receive.buffer.bytes=-1")
THREE, TUNED, ONE, SLOW = Layout(3), Layout(3, settings=TUNING, heap="3g"), Layout(1), Layout(1, slow_disk=True)
WITH_FEATURES = Layout(3, settings=group_loads.SETTINGS)
THREADED = Layout(1, settings=("num.network.threads=2",))


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    layout: Layout
    load: Callable
    systems: tuple = (OURS, *KAFKAS)
    warm_up_seconds: int = 40  # at most, for each Java system
    quiet_rounds: int = 1  # under a light load, the compilers can rest for one round and then go on


def full_rate(messages, in_flight, seconds=5, **options):
    return functools.partial(loads.full_rate, messages=messages, in_flight=in_flight, seconds=seconds, **options)


# Neighbouring rows with the same layout share their brokers, so the JVMs stay warm. The rows with cold data leave their topics behind.
ROWS = [
    Row(goals.THREE_BROKERS, THREE, full_rate(128, 2, seconds=10), (OURS, UNSYNCED, *KAFKAS), 240),
    *(Row(f"three brokers, {codec}", THREE, full_rate(128, 2, codec=codec)) for codec in ("lz4", "zstd")),
    Row("three brokers, batches of 16 KiB", THREE, full_rate(16, 5)),
    *(Row(f"three brokers, fixed rate of {rate}", THREE, functools.partial(loads.fixed_rate, rate=rate), warm_up_seconds=20)
      for rate in FIXED_RATES),
    Row("three tuned brokers", TUNED, full_rate(128, 2, seconds=10), warm_up_seconds=240),
    Row(group_loads.CHANGING_GROUP, WITH_FEATURES, group_loads.changing_group, (OURS, KAFKA_4), 900, quiet_rounds=3),
    Row(group_loads.QUEUE, WITH_FEATURES, group_loads.queue, (OURS, KAFKA_4), 900, quiet_rounds=3),
    Row("one broker, 100 B", ONE, full_rate(1000, 2, size=100), (OURS, UNSYNCED, *KAFKAS), 90),
    Row(goals.STATE_LOOP, THREADED, full_rate(16, 5), (OURS, UNSYNCED)),
    *(Row(f"one broker with threads, batches of {size} KiB", THREADED, full_rate(size, 5), (OURS, UNSYNCED)) for size in (1, 128)),
    Row(goals.BUSY_PARTITIONS, SLOW, functools.partial(loads.busy_partitions, partitions=500)),
    *(Row(f"slow disk, {count} busy", SLOW, functools.partial(loads.busy_partitions, partitions=count), (OURS,)) for count in (1, 10, 100)),
    Row(goals.LARGE_BATCHES, SLOW, loads.large_batches, (OURS,)),
    Row(goals.COLD_READERS, SLOW, loads.cold_readers, (OURS, UNSYNCED, *KAFKAS)),
    Row(goals.SEARCH, SLOW, loads.search_by_time, warm_up_seconds=0),
]


class Comparison:
    """options: those of run.py."""

    def __init__(self, options, results):
        self.options = options
        self.results = results
        self.succeeded = True
        self.disk = None
        self.beds = {}  # by system: the Testbed and the ExitStack that ends it
        # A JVM does this for itself.
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def systems_of(self, row, is_chosen):
        """A row that runs only for its goal leaves out the systems that the goal does not need."""
        if is_chosen(row.title):
            systems = row.systems
        elif self.options.headline and row.title in goals.ROWS:
            systems = [system for system in row.systems if system is OURS or (system in KAFKAS and row.title in goals.ROWS_WITH_KAFKA)]
        else:
            systems = ()
        return [system for system in systems if not (self.options.ours and system in KAFKAS)]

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
                self.beds[system] = Testbed(stack, self.options, system, layout, self.disk), stack.pop_all()
        return self.beds[system][0]

    def stop(self, system):
        if system in self.beds:
            self.beds.pop(system)[1].close()

    def stop_all(self):
        for system in list(self.beds):
            self.stop(system)

    def rounds(self, row, system):
        """Yields once when the system is warm, and then the figures of each pair. After a failure it ends, and so do the brokers."""
        try:
            bed = self.bed(system, row.layout)
            rounds = row.load(bed)
            if not self.options.quick:
                began = time.monotonic()
                warm_up(rounds, self.options.warm_up or row.warm_up_seconds, row.quiet_rounds)
                if bed.is_java:
                    print(f"({row.title}: {system.name} warmed up for {time.monotonic() - began:.0f} s)", flush=True)
            yield {}
            for figures in rounds:
                yield figures | {goals.PEAK_MEMORY: bed.take_peak_rss_mib()}
        except Exception as error:  # whatever it is, the other systems and rows are still worth having
            self.succeeded = False
            print(f"\n{row.title} FAILED ({system.name}): {type(error).__name__}: {error}", flush=True)
            self.stop(system)

    def measure(self, row, systems):
        began = time.monotonic()
        rounds = {system: self.rounds(row, system) for system in systems}
        for of_system in rounds.values():
            next(of_system, None)
        for _ in range(self.options.pairs):
            pair = {system: next(of_system, {}) for system, of_system in rounds.items()}
            self.add_disk_bound([figures for figures in pair.values() if loads.STORED in figures])
            for system, figures in pair.items():
                self.results.add(row.title, system.name, figures)
        self.results.print_row(row.title, OURS.name, [system.name for system in KAFKAS])
        if self.beds:
            print(f"  (on {file_system_of(self.logs())}; the row took {time.monotonic() - began:.0f} s)", flush=True)

    def logs(self):
        """A directory on the disk that all brokers use."""
        return next(iter(self.beds.values()))[0].logs

    def add_disk_bound(self, pair):
        if pair:
            bound = disk_bound(self.logs(), min(self.options.seconds or 2, 0.5 if self.options.quick else 2)) / 1e6
            for figures in pair:
                figures |= {"MB/s that the disk can write": bound, goals.SHARE_OF_DISK: figures[loads.STORED] / bound}
