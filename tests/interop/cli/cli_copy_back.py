#!/usr/bin/env python3
"""Moves topics from Kafka 4 to Millrace, writes on there, and goes back with `millrace link copy-back`, through kills of it and of Kafka.

Usage: cli_copy_back.py BIN_DIRECTORY. Exit 77 (skipped) without a JDK or Maven.
"""
import contextlib
import pathlib
import subprocess
import sys
import tempfile

from harness.cli_runs import BIN, PATIENCE, run
from harness.clients.aged_router import Router
from harness.kafka_cluster import Cluster
from harness.kafka_messages import values_of
from harness.kafka_servers import Checks
from harness.rdkafka import Producer
from harness.servers.kraft import kafka_4_jars, kraft_broker
from harness.waiting import eventually
from harness.zk_servers import SKIPPED, java_command

ALONE = ["min.insync.replicas=1", "default.replication.factor=1", "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
         "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1"]
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
TOPICS = {"orders": 2, "trimmed": 1, "late": 1, "lost": 1}
GOOD = ("--topics", "orders,trimmed")


class Side:
    """One of the two clusters."""

    def __init__(self, address):
        self.address = address
        self.router = Router(address)

    def tool(self, name, *words, stdin=""):
        done = run(name, "--bootstrap-server", self.address, *words, stdin=stdin)
        assert done.returncode == 0, done
        return done.stdout

    def kcat(self, *words, lines=None):
        return subprocess.run(["kcat", "-b", self.address, *words], input=lines, capture_output=True, text=True, timeout=PATIENCE,
                              check=True).stdout

    def produce(self, topic, count, *words):
        self.kcat("-P", "-t", topic, "-K:", "-Z", "-H", "origin=test", *words,
                  lines="".join(f"key-{number}:{str(number * 7919) * (number % 9)}\n" for number in range(count)))

    def records(self, topic):
        """Everything that a consumer sees of each record."""
        return sorted(self.kcat("-C", "-t", topic, "-e", "-q", "-X", "isolation.level=read_committed", "-X", "check.crcs=true",
                                "-f", r"%p %o %T %k %S %s %h\n").splitlines())

    def ends(self, topic):
        return [int(line.rsplit(":", 1)[1]) for line in self.tool("kafka-get-offsets.sh", "--topic", topic).splitlines()]

    def commit(self, group, offsets, epoch):
        partitions = [dict(partition_index=index, committed_offset=offset, committed_leader_epoch=epoch, committed_metadata="note")
                      for index, offset in enumerate(offsets)]
        self.router.call(("group", group), "OffsetCommit", 8, group_id=group, topics=[dict(name="orders", partitions=partitions)])

    def committed(self, group):
        topics = [dict(name="orders", partition_indexes=[0, 1])]
        answer = self.router.call(("group", group), "OffsetFetch", 7, group_id=group, topics=topics)
        return [values_of(answer, field) for field in ("committed_offset", "committed_leader_epoch", "metadata")]


def link(new, action, *words):
    return run("millrace", "link", action, "old", "--bootstrap-server", new.address, *words, timeout=4 * PATIENCE)


def expect(checks, what, done, status, text):
    checks.check(what, done.returncode == status and text in done.stdout + done.stderr, done)


def write_transactions(side, count):
    """Two producers interleave their transactions, and one of them aborts every other one."""
    first, second = (Producer(side.address, name, more=[f"compression.codec={codec}"]) for name, codec in (("a", "lz4"), ("b", "none")))
    for turn in range(count):
        first.begin("orders", 2, range(10 * turn, 10 * turn + 6))
        second.begin("orders", 2, range(10 * turn + 6, 10 * turn + 10))
        (first.abort if turn % 2 else first.commit)()
        second.commit()
    return first


def move_in(checks, old, new):
    for topic, partitions in TOPICS.items():
        old.tool("kafka-topics.sh", "--create", "--topic", topic, "--partitions", str(partitions))
        old.produce(topic, 20)
    write_transactions(old, 2)
    old.commit("billing", [3, 4], 0)
    expect(checks, "the link is created", link(new, "create", "--source", old.address, "--topics", ".*", "--groups", ".*",
                                               "--quiet-time", "300"), 0, "It copies 4 topics")
    expect(checks, "it catches up", link(new, "status", "--wait"), 0, "lag 0 records")
    expect(checks, "a mirror has no way back", link(new, "copy-back"), 1, "no promoted topic")
    expect(checks, "one topic is failed over", link(new, "failover", "--topic", "lost"), 0, "No transaction was aborted")
    expect(checks, "the others are promoted", link(new, "promote", "--topics", "orders,trimmed,late"), 0, "Promoted 3 topics")


def write_on(new, folder):
    """Returns a transactional producer."""
    for codec in CODECS:
        new.produce("orders", 3000, "-z", codec)
        new.produce("orders", 20, "-z", codec, "-X", "batch.num.messages=2")
    producer = write_transactions(new, 150)
    new.produce("trimmed", 2500)
    trimming = folder / "trim.json"
    trimming.write_text('{"version": 1, "partitions": [{"topic": "trimmed", "partition": 0, "offset": 2200}]}')
    new.tool("kafka-delete-records.sh", "--offset-json-file", trimming)
    return producer


def check_refusals(checks, old, new):
    before = old.ends("orders")
    expect(checks, "a topic that was failed over is refused", link(new, "copy-back"), 1, "topic lost cannot go back: it was failed over")
    old.produce("late", 1)
    expect(checks, "a source with a late record is refused", link(new, "copy-back", "--topics", "orders,late"), 1,
           "late-0: the source has diverged")
    expect(checks, "another cluster is refused", link(new, "copy-back", *GOOD, "--source", new.address), 1, "that address belongs to")
    checks.equal("a refusal writes nothing", old.ends("orders"), before)


@contextlib.contextmanager
def copying(old, new):
    """Yields the process of a copy-back as soon as it has written something, and kills it afterwards."""
    def end():
        return old.router.until("the end", lambda: old.router.fetch(("broker", 0), "orders-0", 0, 0))["high_watermark"]

    before = end()
    with subprocess.Popen([BIN / "millrace", "link", "copy-back", "old", "--bootstrap-server", new.address, *GOOD],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            eventually(lambda: end() > before, PATIENCE, 0.001, what="the copy grows")
            yield process
        finally:
            process.kill()


def interrupt(checks, kafka, old, new):
    for _ in range(3):
        with copying(old, new) as process:
            process.kill()
    checks.check("the copy was interrupted", sum(old.ends("orders")) < sum(new.ends("orders")), old.ends("orders"))
    with copying(old, new) as process:
        kafka.kill()
        kafka.start()
        printed, _ = process.communicate(timeout=4 * PATIENCE)
        checks.check("the command outlasts a crash of the source", process.returncode == 0, printed)


def go_back(checks, old, new, producer):
    producer.begin("orders", 2, range(4))
    expect(checks, "an open transaction holds the end back", link(new, "copy-back", *GOOD), 1, "open transactions in orders-0, orders-1")
    producer.commit()
    eventually(lambda: len(new.records("orders")) == len(old.records("orders")) + 4, PATIENCE, what="the commit markers are written")
    ends = new.ends("orders")
    positions = [end - 5 for end in ends]
    new.commit("billing", positions, 20000)
    with subprocess.Popen([BIN / "kafka-console-consumer.sh", "--bootstrap-server", new.address, "--topic", "orders", "--group", "billing",
                           "--consumer-property", "enable.auto.commit=false"], stdout=subprocess.PIPE) as member:
        try:
            member.stdout.readline()
            expect(checks, "a group with members stays", link(new, "copy-back", *GOOD), 1, "billing was not copied: it has members")
        finally:
            member.terminate()
    expect(checks, "the copy completes", link(new, "copy-back", *GOOD), 0, "Copied the offsets of 1 group: billing")
    checks.equal("both clusters end at the same offsets", [old.ends("orders"), old.ends("trimmed")], [ends, new.ends("trimmed")])
    checks.equal("every committed record has its offset, time, key, value and headers", old.records("orders"), new.records("orders"))
    copied = [line for line in old.records("trimmed") if int(line.split()[1]) >= 20]
    checks.equal("deleted offsets stay empty", copied, new.records("trimmed"))
    checks.equal("the group has its offsets without an epoch", old.committed("billing"), [positions, [-1, -1], ["note", "note"]])
    expect(checks, "a repetition writes nothing", link(new, "copy-back", *GOOD), 0, "Copied 0 records, and filled 0")
    return positions


def check_java_goes_on(checks, jars, old, positions):
    old.produce("orders", 10)
    wanted = sorted(f"Partition:{partition}\tOffset:{offset}" for partition, offset, *_ in map(str.split, old.records("orders"))
                    if int(offset) >= positions[int(partition)])
    properties = [f"--formatter-property=print.{pair}" for pair in ("partition=true", "offset=true", "value=false")]
    read = subprocess.run([*java_command(jars, "org.apache.kafka.tools.consumer.ConsoleConsumer"), "--bootstrap-server", old.address,
                           "--topic", "orders", "--group", "billing", "--isolation-level", "read_committed", *properties,
                           "--max-messages", str(len(wanted))], capture_output=True, text=True, timeout=4 * PATIENCE, check=True)
    found = sorted(line for line in read.stdout.splitlines() if "Offset:" in line)
    checks.equal("Java's consumer goes on where the group was", found, wanted)


def main():
    jars = kafka_4_jars()
    if jars is None:
        print("skipped: Kafka 4 cannot be had on this machine")
        return SKIPPED
    checks = Checks("cli_copy_back")
    with (tempfile.TemporaryDirectory() as folder, kraft_broker(jars, ALONE) as kafka,
          Cluster(BIN, folder, ALONE, count=1) as cluster, contextlib.ExitStack() as routers):
        cluster.start()
        old, new = Side(kafka.address), Side(cluster.addresses)
        for side in (old, new):
            routers.callback(side.router.close)
        move_in(checks, old, new)
        producer = write_on(new, pathlib.Path(folder))
        check_refusals(checks, old, new)
        interrupt(checks, kafka, old, new)
        check_java_goes_on(checks, jars, old, go_back(checks, old, new, producer))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
