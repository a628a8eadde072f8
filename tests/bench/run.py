#!/usr/bin/env python3
"""Measures our servers and the Java servers in one run, in turn, and prints medians and the median
of the ratios of the pairs. tests/bench/README.md describes the method. Exits with status 1 when a row failed."""
import argparse
import contextlib
import functools
import inspect
import itertools
import pathlib
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request

import backup_loads
import goals
import link_loads
import registry_loads
import tier_loads
from broker_cluster import JVM, PROMPT_DELETION
from brokers import Brokers
from comparison import Comparison
from coordinators import Coordinators
from harness.bare_machine import own_network
from harness.failing_disks import make_mounts_private
from harness.faults.slow_disk import MAKE_FILE_SYSTEM
from harness.free_port import free_port
from harness.paths import ROOT, SUPPORT
from harness.servers.old_releases import build_release
from harness.waiting import eventually
from host_probe import PROBE
from kafka_load import Connection, delete_topics
from large_console import report_console
from local_programs import report_local_programs
from machine import describe_machine
from many_topics import report_many_topics
from operators import measure_operator, report_targets
from pairs import alternating_pairs
from processes import COMPILERS, Meter, cpu_seconds, output_of, outputs_of, rss_mib, warm_up
from results import Results
from testbed import BASELINE, BASELINE_COMMIT, KAFKA_4, OURS, jars_of
from tls import measure_tls

READERS = 2
# The rows that have no counterpart among the Java servers. Each load takes the options.
FEATURES = {
    goals.LINK_CATCHING_UP: link_loads.catching_up, goals.LINK_LAG: link_loads.steady_lag, goals.LINK_PROMOTION: link_loads.promotion,
    goals.LINK_IDLE: link_loads.idle, goals.LINK_BACK: link_loads.copying_back,
    goals.TIER_READS: tier_loads.uploads_and_reads, goals.TIER_PRODUCING: tier_loads.producing, goals.TIER_REPLICA: tier_loads.new_replica,
    goals.TIER_SEGMENTS: tier_loads.many_segments, goals.TIER_PARTITIONS: tier_loads.many_partitions,
    goals.BACKUP_LOSS: backup_loads.lost_records, goals.BACKUP_PARTITIONS: backup_loads.many_partitions,
    goals.BACKUP_RATE: backup_loads.full_rate, goals.BACKUP_TIERED: backup_loads.tiered_topics, goals.BACKUP_IDLE: backup_loads.idle,
    goals.BACKUP_SLOW: backup_loads.slow_topic, goals.BACKUP_LARGE: backup_loads.large_cuts, goals.BACKUP_DEV: backup_loads.dev_trickle,
    goals.REGISTRY: registry_loads.many_schemas}
# The baseline's copy-back would take a quarter of an hour for each pair. It lacks the features of the other rows.
WITHOUT_BASELINE = (goals.LINK_BACK, goals.TIER_PARTITIONS, goals.BACKUP_SLOW, goals.BACKUP_LARGE, goals.BACKUP_DEV)


def knows_itself(port):
    """A Java broker listens before it is part of its cluster, and can make no topics by then. Asks for Metadata 1 of no topics."""
    request = struct.pack(">hhihi", 3, 1, 1, -1, 0)
    with socket.create_connection(("127.0.0.1", port), 1) as connection:
        connection.settimeout(1)
        connection.sendall(struct.pack(">i", len(request)) + request)
        answer = connection.recv(12, socket.MSG_WAITALL)
        return len(answer) == 12 and struct.unpack(">iii", answer)[2] > 0


def serves_sessions(port):
    """A Java coordinator listens before it has a tree, and closes whoever comes by then."""
    with socket.create_connection(("127.0.0.1", port), 1) as connection:
        connection.sendall(b"srvr")
        return b"Mode:" in b"".join(iter(lambda: connection.recv(4096), b""))


class Server:
    """One server process with a data directory of its own."""

    def __init__(self, folder, command, port, is_ready):
        self.log = open(folder / "log", "wb")
        self.began = time.monotonic()
        self.process = subprocess.Popen(command, stdout=self.log, stderr=self.log, cwd=folder)
        self.port = port

        def serves_clients():
            if self.process.poll() is not None:
                raise RuntimeError(f"a server ended with {self.process.returncode}")
            return is_ready(port)
        eventually(serves_clients, 60, 0.002, what="a server starts", error=RuntimeError, ignore=OSError)
        self.start_seconds = time.monotonic() - self.began

    @property
    def pid(self):
        return self.process.pid

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        try:
            self.process.wait(20)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.log.close()


class Build:
    """The rows outside comparison.py, for one build of our programs. Its servers have their files in the folder."""

    def __init__(self, arguments, folder):
        self.arguments = arguments
        self.bin = arguments.bin
        self.tests = arguments.tools
        self.quick = arguments.quick
        self.seconds = 2 if arguments.quick else 3
        self.scale = 1 if arguments.quick else 4
        self.folder = folder

    def fresh(self, name):
        folder = self.folder / name
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        return folder

    def coordinator(self, ours):
        """For brokers, Java's too."""
        folder, port = self.fresh(f"zk-for-kafka-{ours}"), free_port()
        (folder / "zoo.cfg").write_text(
            f"dataDir={folder}/data\nclientPort={port}\ntickTime=2000\nadmin.enableServer=false\nmaxClientCnxns=0\n")
        return Server(folder, [self.bin / "millrace-coordinator", "zoo.cfg"], port, serves_sessions)

    def broker(self, ours, flush, coordinator):
        folder, port = self.fresh(f"kafka-{ours}"), free_port()
        chroot = f"/{'ours' if ours else 'java'}-{flush}-{port}"
        (folder / "server.properties").write_text(
            f"broker.id=0\nlisteners=PLAINTEXT://127.0.0.1:{port}\nlog.dirs={folder}/data\n"
            f"zookeeper.connect=127.0.0.1:{coordinator.port}{chroot}\noffsets.topic.replication.factor=1\n"
            "group.initial.rebalance.delay.ms=0\nnum.partitions=1\n" + "".join(f"{line}\n" for line in PROMPT_DELETION) +
            (f"millrace.flush.before.ack={str(flush).lower()}\nmillrace.admin.listener=\n" if ours else
             ("log.flush.interval.messages=1\n" if flush else "")))
        if ours:
            command = [self.bin / "millrace-broker", "server.properties"]
        else:
            (folder / "log4j.properties").write_text("log4j.rootLogger=OFF\n")
            command = [*JVM, f"-Dlog4j.configuration=file:{folder}/log4j.properties",
                       "-cp", self.arguments.kafka + "/*", "kafka.Kafka", "server.properties"]
        return Server(folder, command, port, knows_itself)

    def run_broker(self, ours, flush, size):
        """Through librdkafka, which takes more CPU than the broker. The broker stays up for all pairs."""
        total = self.scale * (50_000_000 if size < 1000 else 250_000_000)
        if flush:  # a Java broker takes its time
            total //= 4
        with contextlib.ExitStack() as stack:
            coordinator = self.coordinator(ours)
            stack.callback(coordinator.stop)
            server = self.broker(ours, flush, coordinator)
            stack.callback(server.stop)
            rounds = (self.write_and_read(server, f"bench-{number}", total // size, size) for number in itertools.count())
            if not ours:
                warm_up(rounds, 0 if self.quick else 120)
            yield from rounds

    def write_and_read(self, server, topic, count, size):
        at = f"127.0.0.1:{server.port}"
        both, meter = Meter([server.pid]), Meter([server.pid])
        produced = self.load("produce", at, topic, count, size)
        writing, meter = meter.stop(), Meter([server.pid])
        consumed = self.read(at, topic, count, size)
        reading, compilers = meter.stop(), both.stop().compiler_percent
        with Connection(server.port) as controller:
            delete_topics(controller, [topic])
        gigabytes = count * size / 1e9
        return {"in msg/s": produced, "in cpu s/GB": writing.servers / gigabytes, "in client cpu s/GB": writing.clients / gigabytes,
                "out msg/s": consumed, "out cpu s/GB": reading.servers / (READERS * gigabytes),
                "out client cpu s/GB": reading.clients / (READERS * gigabytes), COMPILERS: compilers}

    def load(self, what, at, topic, count, size):
        return float(output_of(self.client(what, at, topic, count, size))[0])

    def read(self, at, topic, count, size):
        """Two readers at a time: one alone leaves cores idle and measures the client. Messages per second of both."""
        return sum(float(words[0]) for words in outputs_of(self.client("consume", at, topic, count, size), READERS))

    def client(self, what, at, topic, count, size):
        return [self.tests / "kafka_bench", what, at, topic, str(count), str(size)]

    def run_idle(self, start):
        server, extra = start()
        try:
            time.sleep(3)
            before = cpu_seconds(server.pid)
            time.sleep(5)
            return {"start ms": server.start_seconds * 1000, "idle RSS MiB": rss_mib(server.pid),
                    "idle cpu %": (cpu_seconds(server.pid) - before) / 5 * 100}
        finally:
            server.stop()
            for other in extra:
                other.stop()

    def idle_broker(self, ours):
        coordinator = self.coordinator(ours)
        return self.broker(ours, True, coordinator), [coordinator]

    def operator(self):
        """In local mode: API server, process runtime and operator in one, looking after nothing yet."""
        folder = self.fresh("operator")
        address = folder / "api-server.url"
        command = [self.bin / "millrace-operator", "--local", folder]

        def serves_resources(_):
            url = address.read_text().strip()
            return urllib.request.urlopen(f"{url}/apis/millrace.dev/v1alpha1/kafkatopics", timeout=1).status == 200

        return Server(folder, command, 0, serves_resources)

    def figures_of(self, program):
        printed = subprocess.run([self.tests / program], stdout=subprocess.PIPE, text=True, check=True).stdout
        return {name: float(figure) for name, figure in (line.split("\t") for line in printed.splitlines())}

    def rows_with_java(self):
        """By title, a function that takes whether it is to measure our servers."""
        coordinators = Coordinators(self.bin / "millrace-coordinator", self.arguments.zookeeper, self.tests / "zk_bench", self.seconds,
                                    self.quick)
        return {goals.COORDINATORS: coordinators.three_sets, "coordinator": coordinators.alone,
                "coordinator, 1 M znodes": coordinators.many_znodes, "coordinators, ensemble of 3": coordinators.three,
                **{f"broker {size} B {'flush' if flush else 'page cache'}": functools.partial(self.run_broker, flush=flush, size=size)
                   for size in (100, 1024) for flush in (False, True)},
                "broker idle": lambda ours: self.run_idle(lambda: self.idle_broker(ours)),
                **Brokers(self.bin, self.arguments.kafka, self.quick).rows(),
                "broker TLS": lambda ours: measure_tls(self.bin, None if ours else self.arguments.kafka, self.quick)}

    def java_rows(self):
        return {title: functools.partial(measure, False) for title, measure in self.rows_with_java().items()}

    def own_rows(self):
        return {**{title: functools.partial(measure, True) for title, measure in self.rows_with_java().items()},
                **{title: functools.partial(load, self.arguments) for title, load in FEATURES.items()},
                "operator idle": lambda: self.run_idle(lambda: (self.operator(), []))}


def isolate():
    """From here on, mounts end with the benchmark, and all connections use Reno. BBR would pace them with timers, which costs CPU time
    that has no use on loopback."""
    make_mounts_private()
    try:
        own_network()
        pathlib.Path("/proc/sys/net/ipv4/tcp_congestion_control").write_text("reno")
    except (SystemExit, OSError):
        print("All systems keep the host's congestion control, except for a baseline that chooses its own.", flush=True)


class Bench:
    def __init__(self, arguments, folder):
        self.arguments = arguments
        self.bin = arguments.bin
        self.folder = folder
        self.results = Results()
        self.failed = False

    def is_chosen(self, title):
        """By --only. Without that option, a run has all rows, or with --headline only those of the main goals."""
        return not self.arguments.headline if self.arguments.only is None else re.search(self.arguments.only, title) is not None

    def download(self):
        """What the chosen rows need, because they run without a network."""
        if not self.arguments.ours:
            self.arguments.zookeeper = self.arguments.zookeeper or jars_of("zookeeper")
            self.arguments.kafka = self.arguments.kafka or jars_of("kafka")
        if not self.arguments.ours or any(map(self.is_chosen, (goals.DEFAULT_JAVA, goals.END_TO_END))):
            jars_of("kafka", KAFKA_4.kafka_version)
        if any(self.is_chosen(title) for title in FEATURES if title.startswith(("tier,", "backup,"))):
            subprocess.run([SUPPORT / "object_stores.sh", "minio"], stdout=subprocess.DEVNULL, check=False)

    def rounds(self, title, system, measure):
        """measure() returns figures by name. One that is a generator yields them for each pair, from servers that it keeps."""
        try:
            while True:
                figures = measure()
                yield from figures if inspect.isgenerator(figures) else [figures]
        except Exception as error:  # whatever it is, the other systems and rows are still worth having
            self.failed = True
            print(f"\n{title} FAILED ({system}): {type(error).__name__}: {error}", flush=True)

    def compare(self, title, measures):
        with contextlib.ExitStack() as stack:
            rounds = {system: stack.enter_context(contextlib.closing(self.rounds(title, system, measure)))
                      for system, measure in measures.items()}
            for pair in alternating_pairs(title, rounds, self.arguments):
                for system, figures in pair.items():
                    self.results.add(title, system, figures)
        self.results.print_row(title, OURS.name, [BASELINE.name, goals.JAVA])

    def run(self):
        self.download()
        isolate()
        PROBE.start(self.folder)
        machine, comparison = describe_machine(self.folder), Comparison(self.arguments, self.results)
        print(", ".join(f"{name}: {value}" for name, value in machine.items()), flush=True)
        try:
            self.failed |= not comparison.run(self.is_chosen)
            self.run_pairs()
        finally:
            verdicts = goals.judge(self.results)
            if comparison.has_own_disk:
                machine["file system"] = f"{self.arguments.file_system} on a loop device, on {machine['file system']}"
            if self.arguments.json:
                commit = subprocess.run(["git", "-C", ROOT, "describe", "--always", "--dirty"], capture_output=True, text=True, check=False)
                self.results.write(self.arguments.json, machine=machine, commit=commit.stdout.strip(), quick=self.arguments.quick,
                                   goals=verdicts)
        if self.arguments.headline or any(verdict["value"] is not None for verdict in verdicts):
            goals.print_verdicts(verdicts, self.arguments.headline)
        return 1 if self.failed else 0

    def baseline_rows(self):
        arguments = argparse.Namespace(**vars(self.arguments) | {"bin": self.arguments.baseline, "setting": []})
        rows = Build(arguments, self.folder / BASELINE.name).own_rows()
        return {title: measure for title, measure in rows.items() if title not in WITHOUT_BASELINE}

    def run_pairs(self):
        build = Build(self.arguments, self.folder)
        operator_figures = functools.cache(lambda: measure_operator(self.bin))  # one run serves all pairs
        rows = {OURS.name: build.own_rows() | {"ns of an ACL decision": lambda: build.figures_of("acl_bench"),
                                               goals.PLAN: lambda: build.figures_of("plan_bench"), "operator, 10 clusters": operator_figures},
                BASELINE.name: self.baseline_rows() if self.arguments.baseline else {},
                goals.JAVA: {} if self.arguments.ours else build.java_rows()}
        for title in filter(self.is_chosen, rows[OURS.name]):
            self.compare(title, {system: measures[title] for system, measures in rows.items() if title in measures})
        if operator_figures.cache_info().currsize and not report_targets(operator_figures()):
            self.failed = True
        if self.is_chosen("local programs") and not report_local_programs(self.bin):
            self.failed = True
        if self.is_chosen("many topics") and not report_many_topics(self.bin):
            self.failed = True
        if self.is_chosen("console") and not report_console(self.bin):
            self.failed = True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", required=True, type=lambda path: pathlib.Path(path).absolute(), help="the directory of our programs")
    parser.add_argument("--tools", type=pathlib.Path, help="the directory of the load programs; default: ../tests, seen from --bin")
    parser.add_argument("--zookeeper", help="the directory of ZooKeeper's jars; default: fetched with Maven")
    parser.add_argument("--kafka", help="the directory of the jars of Kafka 3.9; default: fetched with Maven")
    parser.add_argument("--headline", action="store_true", help="run the rows of the main goals, in addition to those of --only")
    parser.add_argument("--only", help="rows in whose title this regular expression is found")
    parser.add_argument("--pairs", type=int, default=5, help="default: 5")
    parser.add_argument("--baseline", type=lambda path: pathlib.Path(path).absolute(), metavar="BIN",
                        help=f"the programs of commit {BASELINE_COMMIT}; default: they are built, unless --only alone chooses the rows")
    parser.add_argument("--patience", type=float, metavar="SECONDS",
                        help="the time that a row may spend on pairs that the host has disturbed; default: 0, or 300 with --headline")
    parser.add_argument("--quick", action="store_true", help="short runs and no warm-up, for a first look")
    parser.add_argument("--ours", action="store_true", help="leave the Java servers out")
    parser.add_argument("--json", type=pathlib.Path, help="write the figures of every pair to this file")
    shipped = parser.add_argument_group("rows that compare the brokers as shipped")
    shipped.add_argument("--setting", action="append", default=[], metavar="KEY=VALUE", help="a setting of our brokers")
    shipped.add_argument("--seconds", type=float, help="the length of each measurement")
    shipped.add_argument("--warm-up", type=float, metavar="SECONDS", help="the longest warm-up, also with --quick; default: by row")
    shipped.add_argument("--file-system", choices=MAKE_FILE_SYSTEM, default="ext4", help="of the brokers' disks; default: ext4")
    shipped.add_argument("--host-disk", action="store_true", help="keep the logs in TMPDIR itself, and not on a loop device")
    arguments = parser.parse_args()
    arguments.tools = arguments.tools or arguments.bin.parent / "tests"
    if arguments.patience is None:
        arguments.patience = 300 if arguments.headline and not arguments.quick else 0
    if not arguments.baseline and (arguments.headline or not arguments.only):
        broker = build_release(BASELINE_COMMIT, arguments.bin.parent / "releases" / BASELINE_COMMIT, "millrace-coordinator",
                               "millrace-operator", "millrace")
        arguments.baseline = broker and broker.parent
    # Unwinds the stack, which stops the servers and removes their files.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    with tempfile.TemporaryDirectory(prefix="millrace-bench-") as folder:
        return Bench(arguments, pathlib.Path(folder)).run()


if __name__ == "__main__":
    sys.exit(main())
