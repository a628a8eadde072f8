#!/usr/bin/env python3
"""A compacted topic keeps the last value of every key: with our broker, killed in between, and when Apache Kafka 3.9 and ours clean the
same log directory in turn.

Usage: broker_compaction.py BIN, the folder with our programs. Exit 77 (skipped) without a JDK or Maven.
"""
import contextlib
import pathlib
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from harness.kafka_servers import Broker, Checks, JavaBroker, kafka_jars, kafka_logging, require
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED, Server, java_command

TOPIC = "compacted"
KEYS = 50
SETTINGS = ("zookeeper.session.timeout.ms=2000", "log.cleaner.backoff.ms=100", "log.cleaner.dedupe.buffer.size=2000000",
            "log.index.interval.bytes=200", "offsets.topic.num.partitions=1")


class Walk:
    def __init__(self, bin_folder, jars, folder, zookeeper):
        self.checks = Checks("broker_compaction")
        self.check = self.checks.check
        self.jars = jars
        self.logging = kafka_logging(folder)
        self.topics = [bin_folder / "kafka-topics.sh"]
        self.ours = Broker([bin_folder / "millrace-broker"], folder / "broker", zookeeper, 1, SETTINGS)
        self.java = JavaBroker(jars, self.ours, self.logging)
        self.folder = self.ours.data / f"{TOPIC}-0"
        self.latest = {}
        self.random = random.Random(1)

    def create_topic(self):
        done = subprocess.run([*self.topics, "--bootstrap-server", self.ours.address, "--create", "--topic", TOPIC, "--partitions", "1",
                               "--config", "cleanup.policy=compact", "--config", "segment.bytes=20000",
                               "--config", "min.cleanable.dirty.ratio=0.01"], capture_output=True, text=True, timeout=30)
        self.check("the topic is created", done.returncode == 0, done.stdout + done.stderr)

    def write(self, who, codec):
        """Every key many times; some end with a tombstone, one at the very beginning."""
        lines = [] if self.latest else ["gone:value", "gone:"]
        for number in range(2000):
            key = f"key{self.random.randrange(KEYS)}"
            value = "" if self.random.random() < 0.05 else f"{who}-{number}-{'x' * 40}"
            lines.append(f"{key}:{value}")
            self.latest[key] = value
        subprocess.run(["kcat", "-b", self.ours.address, "-P", "-t", TOPIC, "-p", "0", "-K:", "-Z", "-z", codec,
                        "-X", "enable.idempotence=true", "-X", "batch.num.messages=20"], input="\n".join(lines), text=True, check=True,
                       timeout=30)

    def bytes(self):
        while True:
            with contextlib.suppress(FileNotFoundError):  # The cleaner has replaced a segment meanwhile.
                return sum(log.stat().st_size for log in self.folder.glob("*.log"))

    def wait_compacted(self, name):
        """What is left is the last records of the keys and the active segment."""
        self.check(name, holds_within(lambda: self.bytes() < 35_000, 20), f"{self.bytes()} bytes\n{self.ours.log_text()}")

    def compare(self, name, lines):
        """lines are "key:value" of all records in order."""
        found = {}
        for line in lines:
            key, _, value = line.partition(":")
            found[key] = "" if value in ("NULL", "null") else value
        # A tombstone may be gone with what it has deleted.
        wrong = [key for key, value in self.latest.items() if found.get(key, "") != value]
        self.check(f"{name}: the last value of each key is there", not wrong and len(lines) < 1500, f"{len(lines)} records, {wrong}")

    def records(self):
        done = subprocess.run(["kcat", "-b", self.ours.address, "-C", "-t", TOPIC, "-p", "0", "-o", "beginning", "-e", "-q", "-Z", "-f",
                               "%o %k:%s\n"], capture_output=True, text=True, timeout=30)
        return [line.split(" ", 1) for line in done.stdout.splitlines()]

    def read(self, name):
        eventually(self.records)  # until the topic has its leader
        records = self.records()
        offsets = [int(offset) for offset, _ in records]
        self.check(f"{name}: offsets rise", offsets == sorted(set(offsets)) and offsets, offsets)
        self.compare(name, [record for _, record in records])

    def tool(self, main_class, *arguments):
        command = java_command(self.jars, main_class, self.logging)
        return subprocess.run([*command, *map(str, arguments)], capture_output=True, text=True, timeout=60)

    def read_with_java(self):
        done = self.tool("org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", self.ours.address, "--topic", TOPIC,
                         "--partition", 0, "--offset", "earliest", "--timeout-ms", 15000, "--max-messages", len(self.records()),
                         "--property", "print.key=true", "--property", "key.separator=:")
        self.compare("Java's consumer", done.stdout.splitlines())

    def dump(self):
        logs = sorted(self.folder.glob("*.log"))
        files = [*logs, *(log.with_suffix(".index") for log in logs)]
        read = self.tool("kafka.tools.DumpLogSegments", "--deep-iteration", "--files", ",".join(map(str, files)))
        bad = re.findall("isvalid: false|Mismatches|Invalid|out of order", read.stdout)
        self.check("DumpLogSegments reads what we compacted, delete horizons too", read.returncode == 0 and not bad
                   and "deleteHorizonMs: OptionalLong[" in read.stdout, f"{bad} {read.stdout[-800:]}{read.stderr[-400:]}")

    def run(self):
        self.ours.start()
        self.create_topic()
        for codec in ("none", "lz4"):
            self.write("ours", codec)
        self.wait_compacted("our broker compacts")
        self.write("ours-again", "none")
        self.ours.kill()
        self.ours.start()
        self.wait_compacted("after it was killed, too")
        self.read("our broker")
        self.read_with_java()
        self.check("our broker ends in order", self.ours.stop() == 0, self.ours.log_text())
        self.dump()

        checkpoint = self.ours.data / "cleaner-offset-checkpoint"
        before_java = checkpoint.read_bytes()
        self.java.start()
        self.read("Java's broker on our files")
        self.write("java", "lz4")
        self.wait_compacted("Java's broker compacts on")
        self.java.stop(signal.SIGKILL)
        checkpoint.write_bytes(before_java)  # as if it had been killed before the end of its compaction
        self.ours.start()
        self.read("our broker on Java's files")
        self.write("ours-last", "none")
        self.wait_compacted("our broker compacts what Java's has left")
        self.read("our broker in the end")
        return self.checks.exit_code()

    def close(self):
        self.ours.kill()
        self.java.kill()


def main():
    require("kcat")
    jars = kafka_jars()
    if jars is None:
        print("skipped: Java's broker cannot be had here")
        return SKIPPED
    bin_folder = pathlib.Path(sys.argv[1])
    folder = pathlib.Path(tempfile.mkdtemp(prefix="broker-compaction-"))
    coordinator = Server([bin_folder / "millrace-coordinator"], folder / "coordinator", folder / "coordinator-data", ["tickTime=500"])
    walk = None
    try:
        coordinator.start()
        walk = Walk(bin_folder, jars, folder, coordinator.address)
        return walk.run()
    finally:
        if walk is not None:
            walk.close()
        coordinator.kill()
        shutil.rmtree(folder)


if __name__ == "__main__":
    sys.exit(main())
