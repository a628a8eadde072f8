#!/usr/bin/env python3
"""Brokers with an ext4 file system each lose power while an idempotent producer writes: one broker, two, or all at the same moment.
Every acknowledged record must be there afterwards, once and in order. With millrace.flush.before.ack=false the same check must find a
loss, or it would prove nothing.

Usage: broker_power.py BIN RDKAFKA_LOAD [LOSSES] [SEED]. The losses are spread over JOURNAL_LAYOUTS and LAYOUTS.
Exits with status 77 (skipped) where no file can be mounted.
"""
import contextlib
import dataclasses
import pathlib
import platform
import random
import re
import subprocess
import sys
import tempfile
import time

from harness.failing_disks import Disk, fail_power, fail_power_of_brokers, folder_of_images
from harness.faults.journals import USE_JOURNAL, replay_faults, replays
from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_servers import Checks, RecordLoad
from harness.waiting import holds_within

TOPIC = "load"
RECORDS_BETWEEN_LOSSES = 3000  # at most
DELAY_SECONDS_MAX = 0.05
SYNCFS = {"x86_64": "306", "aarch64": "267"}  # the number of the system call
# Segments roll and checkpoints are written all the time, so that a loss of power also hits those.
SETTINGS = ["log.index.interval.bytes=500", "log.flush.offset.checkpoint.interval.ms=300",
            "replica.high.watermark.checkpoint.interval.ms=300", "min.insync.replicas=1", "offsets.topic.replication.factor=1"]
WITHOUT_SYNCS = ["millrace.flush.before.ack=false", "log.segment.bytes=1000000000"]  # a segment that rolls is synced all the same
WIDE_PARTITIONS = 100  # from here on the producer writes few bytes to each partition
# It wraps many times between two losses.
SMALL_JOURNAL = [*USE_JOURNAL, "millrace.journal.bytes=1048576"]
CLIENT_SETTINGS = ["topic.metadata.refresh.interval.ms=500"]


@dataclasses.dataclass(frozen=True)
class Layout:
    """Every broker has a replica of every partition."""
    brokers: int
    partitions: int
    needs_syncfs: bool = False  # a broker syncs the whole file system when 64 or more of its logs wait
    has_journal: bool = False

    @property
    def is_wide(self):
        return self.partitions >= WIDE_PARTITIONS

    def __str__(self):
        return f"{self.partitions} partitions on {self.brokers} broker{'s' * (self.brokers > 1)}{' with a journal' * self.has_journal}"


# A single broker has no replica that could hide what it has lost.
LAYOUTS = [Layout(1, 100, needs_syncfs=True), Layout(1, 4), Layout(3, 240, needs_syncfs=True), Layout(3, 3)]
# These get all the losses that were asked for, and the others a third as many.
JOURNAL_LAYOUTS = [dataclasses.replace(layout, needs_syncfs=False, has_journal=True) for layout in LAYOUTS]


@contextlib.contextmanager
def cluster_on_disks(binaries, images, layout, settings=()):
    journal = SMALL_JOURNAL if layout.has_journal else ["millrace.journal.enable=false"]
    settings = [f"log.segment.bytes={2000 if layout.is_wide else 30000}", *journal, *settings]
    with (tempfile.TemporaryDirectory(prefix="broker-power-") as folder, contextlib.ExitStack() as disks,
          Cluster(binaries, folder, [*SETTINGS, *settings], count=layout.brokers) as cluster):
        for broker in cluster.brokers:
            mount_point = broker.folder / "disk"
            mount_point.mkdir()
            broker.disk = Disk(images / str(broker.id), mount_point)
            disks.callback(broker.disk.unmount)
            broker.data = mount_point / "data"
        cluster.start()
        words = ["--topic", TOPIC, "--partitions", str(layout.partitions), "--replication-factor", str(layout.brokers)]
        if not holds_within(lambda: cluster.topics("--create", "--if-not-exists", *words).returncode == 0, PROGRESS_SECONDS, 0.2):
            raise RuntimeError(f"the topic cannot be created:\n{cluster.report()}")
        yield cluster


def load_on(cluster, rdkafka_load, layout):
    """librdkafka writes only where the leaders cannot change, for the reason that wide_producer.py gives."""
    producer = {"writer": RecordLoad.ORDERED_WRITER} if layout.is_wide or layout.brokers > 1 else {"settings": CLIENT_SETTINGS}
    return RecordLoad(rdkafka_load, cluster.addresses, TOPIC, layout.partitions, cluster.folder / "acknowledged", **producer)


def is_in_syncfs(broker):
    for thread in pathlib.Path(f"/proc/{broker.process.pid}/task").iterdir():
        with contextlib.suppress(OSError):  # the thread has ended
            if (thread / "syscall").read_text().split()[0] == SYNCFS[platform.machine()]:
                return True
    return False


def lose_power(cluster, load, chance):
    """One loss of power under load, and sometimes another one during the recovery. Returns when all brokers are ready again."""
    load.wait_for(chance.randrange(1, RECORDS_BETWEEN_LOSSES), PROGRESS_SECONDS)
    time.sleep(chance.choice([0, chance.random() * DELAY_SECONDS_MAX]))  # right after an acknowledgement, or at any moment
    count = min(chance.choice([1, 2, 3, 3]), len(cluster.brokers))
    fail_power_of_brokers(chance.sample(cluster.brokers, count), chance)
    cluster.start()


def survive(checks, cluster, load, layout, losses, chance):
    with load:
        load.wait_for(layout.partitions, PROGRESS_SECONDS)
        if layout.needs_syncfs:
            checks.check(f"{layout}: the load makes a broker call syncfs",
                         holds_within(lambda: any(map(is_in_syncfs, cluster.brokers)), PROGRESS_SECONDS, 0.001))
        for done in range(1, losses + 1):
            lose_power(cluster, load, chance)
            print(f"-- {layout}: loss {done} of {losses}, {load.acknowledged()} records acknowledged", flush=True)
        load.wait_for(layout.partitions, PROGRESS_SECONDS)
        load.finish()
    holds, told = load.verify()
    checks.check(f"{layout}, {losses} losses of power: {told.splitlines()[-1] if told else 'nothing can be read'}", holds, told)
    if layout.has_journal and losses > 0:
        count = sum(map(replays, cluster.brokers))
        checks.check(f"{layout}: {count} starts replayed records of a journal", count > 0)
        checks.equal(f"{layout}: every journal was complete", [line for broker in cluster.brokers for line in replay_faults(broker)], [])


def find_loss(checks, cluster, load, layout):
    with load:
        load.wait_for(RECORDS_BETWEEN_LOSSES, PROGRESS_SECONDS)
    fail_power(cluster.brokers)
    cluster.start()
    holds, told = load.verify()
    summary = re.search(r"\d+ acknowledged, [1-9]\d* lost", told)
    checks.check(f"{layout}: without syncs a loss is found: {summary and summary[0]}", not holds and summary is not None, told)


def main(binaries, rdkafka_load, losses=100, seed=None):
    seed = int(seed or random.randrange(1 << 32))
    print(f"seed {seed}", flush=True)
    chance = random.Random(seed)
    checks = Checks("broker_power")
    with folder_of_images() as images:
        for layout in LAYOUTS[:2]:
            with cluster_on_disks(binaries, images, layout, WITHOUT_SYNCS) as cluster:
                find_loss(checks, cluster, load_on(cluster, rdkafka_load, layout), layout)
        shares = [(layout, len(range(number, int(losses) if layout.has_journal else int(losses) // 3, len(LAYOUTS))))
                  for number, layout in [*enumerate(JOURNAL_LAYOUTS), *enumerate(LAYOUTS)]]
        for layout, share in shares:
            with cluster_on_disks(binaries, images, layout) as cluster:
                failures = checks.failures
                try:
                    survive(checks, cluster, load_on(cluster, rdkafka_load, layout), layout, share, chance)
                except (RuntimeError, subprocess.TimeoutExpired) as error:
                    checks.check(f"{layout}: the producer and the brokers go on", False, error)
                if checks.failures > failures:
                    print(cluster.report())
    print(f"{losses} losses of power with a journal and {int(losses) // 3} without, "
          f"{'nothing acknowledged was lost' if checks.failures == 0 else 'see above'}")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
