#!/usr/bin/env python3
"""Broker 1 of three has two log directories. While a producer writes with acks=all, replicas move between them and one of them fails.
Everything that was acknowledged is read, in its order.

Usage: broker_directories.py BIN RDKAFKA_LOAD [JAVA…]. JAVA: the numbers of the brokers that are Apache Kafka; broker 0 is the controller.
Exit 77 (skipped) without kcat, or without Kafka's jars where they are needed.
"""
import json
import pathlib
import shutil
import socket
import struct
import subprocess
import sys
import tempfile

from harness.kafka_cluster import PARTITIONS, PROGRESS_SECONDS, Cluster
from harness.kafka_servers import Checks, RecordLoad, kafka_jars, require
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED

TOPIC = "orders"
GROUPS = "__consumer_offsets"
SETTINGS = ["offsets.topic.num.partitions=1", "num.recovery.threads.per.data.dir=3", "replica.high.watermark.checkpoint.interval.ms=100",
            "auto.leader.rebalance.enable=false", "zookeeper.session.timeout.ms=4000"]
METADATA, DESCRIBE_GROUPS = 3, 15
NOT_COORDINATOR = 16


def ask_about(broker, key, version, name, rest=b""):
    """The body of the answer to a request that begins with a list of one name."""
    request = struct.pack(">hhihih", key, version, 1, 0, 1, len(name)) + name.encode() + rest
    with socket.create_connection(("127.0.0.1", broker.port), PROGRESS_SECONDS) as connection, connection.makefile("rb") as answer:
        connection.sendall(struct.pack(">i", len(request)) + request)
        return answer.read(int.from_bytes(answer.read(4), "big"))[4:]


class Disks:
    def __init__(self, cluster, checks):
        self.cluster = cluster
        self.checks = checks
        self.broker = cluster.brokers[1]
        self.good, self.bad = self.broker.folder / "good", self.broker.folder / "bad"
        self.broker.settings.append(f"log.dirs={self.good}/,{self.bad}")  # the tools name both without a slash

    def becomes(self, what, look, wanted):
        if not self.checks.check(what, holds_within(lambda: look() == wanted, PROGRESS_SECONDS, 0.05), f"{look()}, wanted {wanted}"):
            raise RuntimeError(what)

    def create(self, topic, assignment):
        words = ["--create", "--if-not-exists", "--topic", topic, "--replica-assignment", assignment, "--config", "min.insync.replicas=1"]
        eventually(lambda: self.cluster.topics(*words).returncode == 0, PROGRESS_SECONDS, 0.2)
        wanted = [set(map(int, replicas.split(":"))) for replicas in assignment.split(",")]
        self.becomes(f"{topic} is made", lambda: self.in_sync(topic), wanted)

    def in_sync(self, topic):
        return [isr if leader in isr else None for leader, isr in self.cluster.partitions(topic)]

    def move(self, topic, replicas, directories, rate=10**9):
        plan = self.cluster.folder / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [
            {"topic": topic, "partition": number, "replicas": replicas, "log_dirs": [str(directory) if id == 1 else "any" for id in replicas]}
            for number, directory in enumerate(directories)]}))
        words = ["--execute", "--additional", "--reassignment-json-file", plan, "--replica-alter-log-dirs-throttle", str(rate)]
        if not holds_within(lambda: self.cluster.tool("kafka-reassign-partitions.sh", *words).returncode == 0, PROGRESS_SECONDS, 0.2):
            raise RuntimeError(self.cluster.tool("kafka-reassign-partitions.sh", *words))

    def described(self):
        shown = self.cluster.tool("kafka-log-dirs.sh", "--describe", "--broker-list", "1")
        found = json.loads(shown.stdout.splitlines()[-1])["brokers"][0]["logDirs"] if shown.returncode == 0 else []
        return {pathlib.Path(entry["logDir"]): entry for entry in found}

    def places(self, topic, future=False):
        return [directory for _, directory in sorted(
            (row["partition"], directory) for directory, entry in self.described().items() for row in entry["partitions"]
            if row["partition"].startswith(topic + "-") and row["isFuture"] == future)]

    def place(self, topic, replicas, directories):
        self.move(topic, replicas, directories)
        self.becomes(f"{topic} is in {[each.name for each in directories]}", lambda: (self.places(topic), self.places(topic, True)),
                     (directories, []))

    def lead(self, topic):
        def leaders():
            self.cluster.tool("kafka-leader-election.sh", "--election-type", "preferred", "--all-topic-partitions")
            return {(leader, len(isr)) for leader, isr in self.cluster.partitions(topic)}
        self.becomes(f"broker 1 leads {topic}", leaders, {(1, 3)})

    def group_error(self):
        return int.from_bytes(ask_about(self.broker, DESCRIBE_GROUPS, 0, "readers")[4:6], "big")

    def is_shown_offline(self):
        """The answer ends with the offline replicas of the only partition."""
        return ask_about(self.cluster.brokers[2], METADATA, 5, "alone", b"\0").endswith(struct.pack(">ii", 1, 1))

    def kcat(self, topic, *words, text=""):
        return subprocess.run(["kcat", "-b", self.cluster.addresses, "-t", topic, *words], input=text, capture_output=True, text=True,
                              timeout=PROGRESS_SECONDS).stdout


def move_under_load(disks, load):
    for directory in (disks.good, disks.bad, disks.good):
        load.wait_for(100, PROGRESS_SECONDS)
        disks.place(TOPIC, [1, 0, 2], [directory] * PARTITIONS)
    disks.create("alone", "0")
    disks.kcat("alone", "-P", text="kept\n")
    disks.place("alone", [1], [disks.bad])
    disks.becomes("a replica has come from another broker", lambda: disks.in_sync("alone"), [{1}])


def interrupt_moves(disks):
    disks.create("doomed", "1")
    disks.kcat("doomed", "-P", "-X", "batch.num.messages=1", text=("x" * 1000 + "\n") * 20)
    # An empty log would move at once, whatever the throttle.
    disks.becomes("doomed has its records", lambda: len(disks.kcat("doomed", "-C", "-e", "-q").splitlines()), 20)
    disks.place("doomed", [1], [disks.good])
    disks.move("doomed", [1], [disks.good], rate=1)
    describe = ["--describe", "--entity-type", "brokers", "--entity-name", "1"]
    disks.becomes("the throttle is set", lambda: "per.second=1 " in disks.cluster.tool("kafka-configs.sh", *describe).stdout, True)
    disks.move("doomed", [1], [disks.bad], rate=1)
    disks.move(TOPIC, [1, 0, 2], [disks.bad] * PARTITIONS, rate=1)
    disks.broker.kill()
    disks.broker.start()
    disks.becomes("throttled moves outlive kill -9", lambda: (disks.places(TOPIC, True), disks.places("doomed", True)),
                  ([disks.bad] * PARTITIONS, [disks.bad]))
    disks.cluster.topics("--delete", "--topic", "doomed")
    disks.becomes("a deleted topic takes its future log along", lambda: list(disks.bad.glob("doomed*-future")), [])


def fail_directory(disks, load):
    cluster, broker = disks.cluster, disks.broker
    disks.place(TOPIC, [1, 0, 2], [disks.bad, disks.bad, disks.good])
    disks.create(GROUPS, "1:0:2")
    disks.place(GROUPS, [1, 0, 2], [disks.bad])
    disks.lead(TOPIC)
    disks.lead(GROUPS)
    disks.becomes("it coordinates the groups", disks.group_error, 0)
    away = disks.bad.rename(broker.folder / "away")
    disks.bad.touch()
    drain = [cluster.binaries / "millrace", "rebalance", "--bootstrap-server", cluster.addresses, "--remove-brokers", "2"]
    for when in ("after the failure", "after a start without the directory"):
        disks.becomes(f"{when} only its replicas are out of sync", lambda: disks.in_sync(TOPIC), [{0, 2}, {0, 2}, {0, 1, 2}])
        disks.becomes("a partition without another replica has no leader", lambda: cluster.partitions("alone"), [(None, {1})])
        disks.becomes("the metadata show the replica as offline", disks.is_shown_offline, True)
        disks.becomes("no move is planned that could never end",
                      lambda: f"{TOPIC}-0: its replica on broker 1 is offline" in subprocess.run(drain, text=True, capture_output=True, timeout=60).stderr, True)
        if broker.id not in cluster.java:  # Kafka keeps them until its restart
            disks.becomes("the groups are unloaded", disks.group_error, NOT_COORDINATOR)
        disks.becomes("the directory is described with an error", lambda: [path for path, entry in disks.described().items() if
                                                                           entry["error"] == "org.apache.kafka.common.errors.KafkaStorageException"],
                      [disks.bad])
        disks.becomes("the notification is deleted", lambda: "[]" in cluster.shell("ls", "/log_dir_event_notification").split(), True)
        disks.becomes("no replica is made again elsewhere", lambda: disks.places(TOPIC) + disks.places("alone"), [disks.good])
        load.wait_for(100, PROGRESS_SECONDS)
        if when == "after the failure":
            disks.create("fresh", "1")
            disks.becomes("a new replica goes to the other directory", lambda: disks.places("fresh"), [disks.good])
            broker.stop()
            broker.start()
    broker.stop()
    disks.bad.unlink()
    away.rename(disks.bad)
    shutil.rmtree(disks.bad / f"{TOPIC}-0")
    broker.start()
    disks.lead(TOPIC)
    disks.becomes("the repaired directory serves its records", lambda: disks.kcat("alone", "-C", "-e", "-q"), "kept\n")
    disks.becomes("and its replica is online", disks.is_shown_offline, False)


def main(binaries, program, *java):
    require("kcat")
    jars = kafka_jars() if java else ""
    if jars is None:
        print("skipped: Kafka's jars cannot be had")
        return SKIPPED
    checks = Checks("broker_directories")
    with tempfile.TemporaryDirectory(prefix="directories-") as folder, Cluster(binaries, folder, SETTINGS, [*map(int, java)], jars) as cluster:
        disks = Disks(cluster, checks)
        try:
            cluster.start(controller=0)
            disks.create(TOPIC, ",".join(["1:0:2"] * PARTITIONS))
            with RecordLoad(program, cluster.addresses, TOPIC, PARTITIONS, cluster.folder / "acknowledged",
                            writer=RecordLoad.ORDERED_WRITER) as load:
                move_under_load(disks, load)
                if disks.broker.id not in cluster.java:  # Kafka's throttle lets a whole small log through
                    interrupt_moves(disks)
                fail_directory(disks, load)
                load.finish()
            checks.check("every acknowledged record is there", *load.verify())
        except RuntimeError as error:
            checks.check("the test comes to its end", False, f"{error}\n{cluster.report()}")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
