#!/usr/bin/env python3
"""Partitions go from broker to broker while a producer writes with acks=all: moved by Java's tools and by ours, throttled, called back, and
with brokers that die on the way. Everything that was acknowledged is read, in its order, and who has lost a partition keeps nothing of it.

Usage: broker_reassign.py BIN RDKAFKA_LOAD [CONTROLLER JAVA…]. JAVA: the numbers of the brokers that are Apache Kafka; CONTROLLER comes
first. Exit 77 (skipped) without kcat, or Java's tools.
"""
import json
import re
import sys
import tempfile

from harness.java_tools import JavaTools
from harness.kafka_cluster import PARTITIONS, PROGRESS_SECONDS, Cluster
from harness.kafka_servers import Checks, RecordLoad, kafka_jars, kafka_logging, require
from harness.servers.plain_cluster import partitions_of
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED

TOPIC = "moving"
SLOW = "1000"  # bytes a second: a move does not come to its end
FAST = "100000000"


class Mover:
    def __init__(self, cluster, java, checks):
        self.cluster = cluster
        self.java = java
        self.checks = checks
        self.file = cluster.folder / "moves.json"

    def aim(self, replicas):
        """Where the partitions shall go."""
        partitions = [{"topic": TOPIC, "partition": number, "replicas": ids} for number, ids in enumerate(replicas)]
        self.file.write_text(json.dumps({"version": 1, "partitions": partitions}))

    def by_java(self, name, *words):
        code, out, err = self.java.run(name, ["--bootstrap-server", self.cluster.addresses, *words], "")
        return code, out, err

    def by_ours(self, name, *words):
        done = self.cluster.tool(name, *words)
        return done.returncode, done.stdout, done.stderr

    def reassign(self, run, action, *words):
        file = [] if action == "--list" else ["--reassignment-json-file", str(self.file)]
        return run("kafka-reassign-partitions.sh", action, *file, *words)

    def expect(self, what, answer, text):
        return self.checks.check(what, answer[0] == 0 and text in answer[1], answer)

    def replicas(self):
        shown = self.cluster.topics("--describe", "--topic", TOPIC).stdout
        return [[int(replica) for replica in ids.split(",")] for ids in re.findall(r"\tReplicas: (\S+)", shown)]

    def arrives(self, replicas):
        held = holds_within(lambda: self.replicas() == replicas, PROGRESS_SECONDS, 0.1)
        self.checks.check(f"the partitions are on {replicas}", held, self.replicas())
        self.checks.check("and nowhere else", holds_within(lambda: self.folders() == replicas, PROGRESS_SECONDS, 0.1), self.folders())

    def folders(self):
        """As replicas, by what lies in the log directories; in any order."""
        wanted = self.replicas()
        found = [{broker.id for broker in self.cluster.brokers if (broker.data / f"{TOPIC}-{number}").exists()}
                 for number in range(PARTITIONS)]
        return wanted if found == [set(ids) for ids in wanted] else found


def hold_and_release(mover):
    """A throttle holds a move back; both tools see the same of it, and lift the throttle."""
    mover.aim([[1, 2], [2, 0], [2, 1]])
    mover.expect("Java's tool begins a throttled move", mover.reassign(mover.by_java, "--execute", "--throttle", SLOW),
                 "Successfully started partition reassignments for moving-0,moving-1,moving-2")
    listed = mover.reassign(mover.by_java, "--list")
    mover.expect("the throttle holds it", listed, "adding: 2.")
    mover.checks.equal("ours lists the same", mover.reassign(mover.by_ours, "--list"), listed)
    mover.checks.equal("and verifies the same", mover.reassign(mover.by_ours, "--verify"), mover.reassign(mover.by_java, "--verify"))
    # Each tool asks any broker, and the brokers learn of the move one by one.
    for broker in mover.cluster.brokers:
        eventually(lambda asked=broker: all(len(partition["replica_nodes"]) == 3 for partition in partitions_of(asked, TOPIC)),
                   PROGRESS_SECONDS, what=f"broker {broker.id} knows of the move")
    describe = ("kafka-topics.sh", "--describe", "--topic", TOPIC)
    # But for the first line: Java shows the topic's settings in no order.
    shown = [tool(*describe)[1].split("\n", 1)[1] for tool in (mover.by_ours, mover.by_java)]
    mover.checks.equal("and describes the same", *shown)
    refused = mover.reassign(mover.by_ours, "--execute")
    mover.checks.check("another move needs --additional", refused[0] == 1 and "--additional" in refused[1], refused)
    mover.expect("ours lifts the throttle", mover.reassign(mover.by_ours, "--execute", "--additional", "--throttle", FAST),
                 f"The inter-broker throttle limit was set to {FAST} B/s")
    mover.arrives([[1, 2], [2, 0], [2, 1]])
    mover.expect("Java's tool sees the end", mover.reassign(mover.by_java, "--verify"), "Clearing topic-level throttles on topic moving")


def call_back(mover):
    before = mover.replicas()
    mover.aim([[0], [1], [0]])
    mover.expect("ours begins a move", mover.reassign(mover.by_ours, "--execute", "--throttle", SLOW), "Successfully started")
    mover.expect("Java's tool calls it back", mover.reassign(mover.by_java, "--cancel"), "Successfully cancelled partition reassignment")
    mover.arrives(before)


def lose_brokers(mover, controller):
    """The controller and then a new replica die on the way."""
    mover.aim([[0, 1], [0, 1], [0, 1]])
    mover.expect("a move begins", mover.reassign(mover.by_ours, "--execute", "--throttle", SLOW), "Successfully started")
    for number in (controller, 1 if controller == 0 else 0):
        mover.cluster.brokers[number].kill()
        mover.cluster.brokers[number].start()
    lifted = holds_within(lambda: mover.reassign(mover.by_ours, "--execute", "--additional", "--throttle", FAST)[0] == 0, PROGRESS_SECONDS, 0.2)
    mover.checks.check("the throttle is lifted", lifted)
    mover.arrives([[0, 1], [0, 1], [0, 1]])


def elect(mover):
    """Leaders go to the first replicas, by Java's tool; then a request of Kafka 2's tools in ZooKeeper moves a partition."""
    def led():
        elected = mover.by_java("kafka-leader-election.sh", "--election-type", "preferred", "--all-topic-partitions")
        return elected[0] == 0 and [leader for leader, _ in mover.cluster.partitions(TOPIC)] == [0, 0, 0]
    mover.checks.check("the preferred replicas lead", holds_within(led, PROGRESS_SECONDS, 0.2), mover.cluster.partitions(TOPIC))
    wish = json.dumps({"version": 1, "partitions": [{"topic": TOPIC, "partition": 1, "replicas": [2, 0]}]}, separators=(",", ":"))
    mover.cluster.shell("create", "/admin/reassign_partitions", wish)
    mover.arrives([[0, 1], [2, 0], [0, 1]])
    mover.checks.check("the request is gone", holds_within(
        lambda: "reassign_partitions" not in mover.cluster.shell("ls", "/admin"), PROGRESS_SECONDS, 0.1))


def run(binaries, program, jars, controller, java):
    checks = Checks("broker_reassign")
    # A throttled replica gets its first piece at once: pieces are small, so that it stays behind.
    settings = ["min.insync.replicas=1", "auto.leader.rebalance.enable=false", "replica.fetch.max.bytes=10000"]
    with tempfile.TemporaryDirectory(prefix="broker-reassign-") as folder, \
            Cluster(binaries, folder, settings, java, jars) as cluster:
        tools = JavaTools(jars, kafka_logging(folder))
        mover = Mover(cluster, tools, checks)
        try:
            cluster.start(controller)
            made = cluster.topics("--create", "--topic", TOPIC, "--replica-assignment", "0:1,0:1,0:1")
            checks.check("the topic is made", made.returncode == 0, made.stdout + made.stderr)
            with RecordLoad(program, cluster.addresses, TOPIC, PARTITIONS, cluster.folder / "acknowledged",
                            writer=RecordLoad.ORDERED_WRITER) as load:
                load.wait_for(2000, PROGRESS_SECONDS)
                for step in (hold_and_release, call_back, lambda mover: lose_brokers(mover, controller), elect):
                    step(mover)
                    load.wait_for(100, PROGRESS_SECONDS)
                load.finish()
            holds, told = load.verify()
            checks.check(told.splitlines()[-1] if told else "nothing can be read", holds, told)
        except RuntimeError as error:
            checks.check("the moves come to their end", False, error)
        if checks.failures:
            print(cluster.report())
        tools.close()
    return checks.exit_code()


def main(binaries, program, controller="0", *java):
    require("kcat")
    jars = kafka_jars()
    if jars is None:
        print("skipped: Java's tools cannot be had here")
        return SKIPPED
    return run(binaries, program, jars, int(controller), [int(number) for number in java])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
