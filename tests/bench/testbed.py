"""Brokers as they are shipped: Millrace, an earlier commit of it, Kafka 3.9 on a coordinator of ours, and Kafka 4 with KRaft."""
import contextlib
import dataclasses
import json
import os
import shutil
import struct
import subprocess
import time

from broker_cluster import JVM_OPTIONS, PROMPT_DELETION, TIED, Cluster, start_coordinator, sync_file_system, temporary_folder
from harness.faults.preload import preload
from harness.free_port import free_port
from harness.kafka_servers import Broker, JavaBroker, kafka_logging
from harness.kafka_tls import Authority, add_listeners
from harness.servers.kraft import KAFKA_4_VERSION, KraftBroker
from harness.zk_servers import java_jars
from processes import PROGRAM_SECONDS, Meter, take_peak_rss_mib

BASELINE_COMMIT = "d2b2f6d2"
SLOW_SYNCS, SLOW_READS = "slow-syncs", "slow-reads"  # the names of topics begin with these


@dataclasses.dataclass(frozen=True)
class System:
    name: str
    kafka_version: str | None = None
    settings: tuple = ()


OURS = System("Millrace")
UNSYNCED = System("without syncs", settings=("millrace.flush.before.ack=false",))
WITH_THREADS = System("with threads", settings=("num.network.threads=2",))
BASELINE = System("before")
FLOOR = System("C program")
KAFKA_3 = System("Kafka 3.9.2", "3.9.2")
KAFKA_4 = System(f"Kafka {KAFKA_4_VERSION}", KAFKA_4_VERSION)
KAFKAS = (KAFKA_3, KAFKA_4)


@dataclasses.dataclass(frozen=True)
class Layout:
    """The part of a cluster that a row chooses. It is the same for all systems."""

    brokers: int
    slow_disk: dict | None = None  # the limits, as arguments of slow_disk()
    settings: tuple = ()
    heap: str = "1g"
    tls: bool = False  # between the brokers, and on a second port for clients
    processors: int | None = None  # that each broker may use
    slow_topics: bool = False  # broker 1 is slow to sync SLOW_SYNCS, and all are slow to read SLOW_READS


@dataclasses.dataclass(frozen=True)
class Load:
    """What produce_load reports. Times are in seconds."""

    requests: int
    unsent: int
    seconds: float
    cpu_seconds: float
    p50: float
    p99: float
    p999: float
    longest: float
    window_p99: list

    def latencies(self):
        return {"p50 ms": self.p50 * 1000, "p99 ms": self.p99 * 1000, "p99.9 ms": self.p999 * 1000, "longest ms": self.longest * 1000}


def jars_of(product, version=None):
    """The directory of the jars, which are fetched on first use."""
    if (class_path := java_jars(product, version)) is None:
        raise SystemExit("The Java servers need a JDK and Maven. Install them, or leave the Java servers out with --ours.")
    return class_path.removesuffix("/*")


class LoadTarget:
    """What produce_load can be run against. options: those of run.py. logs: a directory on the disk that stores each batch `copies`
    times."""

    def __init__(self, options, logs, copies):
        self.options = options
        self.logs = logs
        self.copies = copies

    def seconds(self, usual):
        """The length of a measurement."""
        return self.options.seconds or (2 if self.options.quick else usual)

    def send(self, streams, seconds, in_flight, rate=0, bytes_max=None, lead_in=0, launcher=()):
        """Runs produce_load with the result of streams(). It stops early rather than fill more than a third of the free space."""
        room = shutil.disk_usage(self.logs).free // (3 * self.copies)
        requests_max = max(min(room, bytes_max or room) // len(streams[0][1][0]), 1)
        frames = b"".join(struct.pack(">ii", port, sum(map(len, frames))) + b"".join(frames) for port, frames in streams)
        command = [*launcher, self.options.tools / "produce_load", *map(str, (lead_in + seconds, lead_in, in_flight, rate, requests_max))]
        done = subprocess.run(command, input=frames, capture_output=True, timeout=PROGRAM_SECONDS, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"{done.stderr.decode().strip()}\n{self.log_text()}")
        return Load(**json.loads(done.stdout))

    def log_text(self):
        return ""


class Testbed(Cluster, LoadTarget):
    """disk: the Disk for the log directories, or None."""

    def __init__(self, stack, options, system, layout, disk):
        folder = temporary_folder(stack)
        LoadTarget.__init__(self, options, temporary_folder(stack, disk.folder) if disk else folder, layout.brokers)
        self.system = system
        self.has_state_loop = not self.is_java
        self.disk = disk
        self.has_slow_disk = layout.slow_disk is not None
        self.binaries = options.baseline if system is BASELINE else options.bin
        self.authority = Authority(folder / "authority") if layout.tls else None
        self.tls_ports = []
        self.kept = {}  # what neighboring rows share
        zookeeper = None if system is KAFKA_4 else start_coordinator(stack, self.binaries, folder)
        brokers = [self.make_broker(folder / f"broker-{number}", number, layout, zookeeper) for number in range(layout.brokers)]
        if system is KAFKA_4:
            ports = [free_port() for _ in brokers]
            for broker in brokers:
                broker.join(ports)
        if layout.slow_topics:
            preload("slow_files", folder, brokers, SLOW_SYNCS=f"/data-1/{SLOW_SYNCS}", SLOW_READS=f"/{SLOW_READS}")
        if layout.processors:
            processors = ",".join(map(str, sorted(os.sched_getaffinity(0))[:layout.processors]))
            for broker in brokers:
                broker.command = ["taskset", "--cpu-list", processors, *broker.command]
        Cluster.__init__(self, stack, folder, zookeeper, brokers)

    def make_broker(self, folder, number, layout, zookeeper):
        broker = Broker([*TIED, self.binaries / "millrace-broker"], folder, zookeeper and zookeeper.address, number,
                        [*PROMPT_DELETION, *layout.settings, *self.system.settings])
        broker.data = self.logs / f"data-{number}"
        if self.authority:
            self.tls_ports.append(add_listeners(broker, SSL="SSL")["SSL"])
            broker.settings += ["inter.broker.listener.name=SSL", *self.authority.properties(self.authority.issue(f"broker-{number}"))]
        if not self.is_java:
            broker.settings += [] if self.system is BASELINE else self.options.setting
            return broker
        class_path = (self.system is KAFKA_3 and self.options.kafka or jars_of("kafka", self.system.kafka_version)) + "/*"
        broker = (JavaBroker if zookeeper else KraftBroker)(class_path, broker)
        broker.command = [*TIED, "java", f"-Xms{layout.heap}", f"-Xmx{layout.heap}", *JVM_OPTIONS, kafka_logging(folder), "-cp", class_path,
                          "kafka.Kafka"]
        return broker

    @property
    def is_java(self):
        return self.system.kafka_version is not None

    def log_text(self):
        return self.first.log_text(1000)

    def meter(self):
        """Includes the coordinator, because a KRaft broker includes its controller."""
        return Meter(server.process.pid for server in [*self.brokers, self.zookeeper] if server)

    def write_back(self):
        """Returns when everything that the brokers have written is on the disk, and a slow disk has become quiet."""
        sync_file_system(self.logs)
        deadline, before = time.monotonic() + 30, None
        while self.has_slow_disk and (now := self.disk.counts()) != before and time.monotonic() < deadline:
            before = now
            time.sleep(0.3)
            sync_file_system(self.logs)

    def segment_bytes(self, topics):
        return sum(file.stat().st_size for folder in self.folders_of(topics) for file in folder.glob("*.log"))

    def journal_bytes(self):
        total = 0
        for broker in self.brokers:
            with contextlib.suppress(FileNotFoundError):  # an idle journal is removed
                total += sum(file.stat().st_size for file in broker.data.glob("millrace.journal*/*"))
        return total

    def files_of(self, topic, partitions):
        return [file for partition in partitions for file in (self.first.data / f"{topic}-{partition}").iterdir()]

    def take_peak_rss_mib(self):
        return max(take_peak_rss_mib(broker.process.pid) for broker in self.brokers)


def evict(files):
    """Drops the files from the page cache. Pages that a process has mapped stay, as those of Kafka's indexes do."""
    for file in files:
        descriptor = os.open(file, os.O_RDONLY)
        os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
        os.close(descriptor)
