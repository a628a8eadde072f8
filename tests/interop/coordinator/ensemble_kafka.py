#!/usr/bin/env python3
"""Three Kafka brokers on an ensemble of coordinators whose members are killed, stand still and are restarted one after the other, while a
producer writes and topics come and go.

Usage: ensemble_kafka.py COORDINATOR BROKER RDKAFKA_LOAD ours|java [KINDS]. The brokers are ours, or Apache Kafka with replicas. KINDS are
members as tests/harness/ensemble.py knows them. Exit 77 (skipped) without kafka-python, kcat, or Java's broker.
"""
import contextlib
import json
import random
import sys
import threading
import time

from harness.ensemble import Ensemble
from harness.kafka_servers import Broker, Checks, JavaBroker, RecordLoad, kafka_jars, kafka_logging, require
from harness.waiting import holds_within
from harness.zk_client import CHILDREN, GET, SYNC, read, text
from harness.zk_servers import SKIPPED
from harness.zk_workload import Session, names

try:
    from kafka import errors
    from kafka.admin import ConfigResource, ConfigResourceType, KafkaAdminClient, NewPartitions, NewTopic
except ImportError as missing:
    print(f"skipped: {missing}")
    sys.exit(SKIPPED)

CHROOT = "/kafka"
PARTITIONS = 4
SESSION_SECONDS = 6
ACKNOWLEDGED_BETWEEN = 300
PROGRESS_SECONDS = 60
# A broker that waits for its ensemble, or for another controller, says so in one of these ways.
TRY_AGAIN = (errors.KafkaTimeoutError, errors.RequestTimedOutError, errors.NotControllerError, errors.NodeNotReadyError,
             errors.KafkaConnectionError, errors.BrokerNotAvailableError, errors.UnknownTopicOrPartitionError,
             errors.InvalidReplicationFactorError, errors.UnknownBrokerIdError)


class TopicWork(threading.Thread):
    """Creates topics, gives them partitions and settings, and deletes them but for every fourth one, until it is told to stop."""

    def __init__(self, addresses, replicas):
        super().__init__(daemon=True)
        self.connect = lambda: KafkaAdminClient(bootstrap_servers=addresses, request_timeout_ms=10_000)
        self.admin = self.connect()
        self.replicas = replicas
        self.rounds = 0
        self.kept = set()
        self.error = None
        self.stopping = False

    def run(self):
        try:
            while not self.stopping:
                self.round(f"made-{self.rounds}")
                self.rounds += 1
        except Exception as error:  # told by wait_for
            self.error = error

    def round(self, topic):
        self.insist(lambda: self.admin.create_topics([NewTopic(topic, 2, self.replicas)]), errors.TopicAlreadyExistsError)
        self.insist(lambda: self.admin.create_partitions({topic: NewPartitions(3)}), errors.InvalidPartitionsError)
        # The client's check of the name asks any broker, and takes one that does not know the topic yet for a wrong name.
        setting = ConfigResource(ConfigResourceType.TOPIC, topic, {"retention.ms": "86400000"})
        self.insist(lambda: self.admin.alter_configs([setting], raise_on_unknown=False))
        if self.rounds % 4:
            self.insist(lambda: self.admin.delete_topics([topic]), errors.UnknownTopicOrPartitionError)
        else:
            self.kept.add(topic)

    def insist(self, action, done=()):
        """done is what the second try may say when the first one got no answer."""
        deadline = time.monotonic() + PROGRESS_SECONDS
        may_be_done = False
        while True:
            try:
                return action()
            except Exception as error:
                if may_be_done and isinstance(error, done):
                    return None
                if not isinstance(error, TRY_AGAIN) or time.monotonic() > deadline:
                    raise
                may_be_done = not isinstance(error, done)
                if isinstance(error, errors.UnknownBrokerIdError):  # The client never forgets a controller that has died.
                    self.admin.close()
                    self.admin = self.connect()
                time.sleep(0.05)

    def wait_for(self, count):
        """Until so many further topics have been made."""
        wanted = self.rounds + count
        if not holds_within(lambda: self.error or self.rounds >= wanted, PROGRESS_SECONDS) or self.error:
            raise RuntimeError(f"topics cannot be made any more: {self.error!r}")

    def finish(self):
        self.stopping = True
        self.join()
        if self.error:
            raise self.error


class Cluster:
    """Three brokers, and a client of the ensemble that looks at their nodes."""

    def __init__(self, ensemble, program, jars):
        self.ensemble = ensemble
        self.replicas = 3 if jars else 1
        connect = ",".join(member.address for member in ensemble) + CHROOT
        settings = [f"zookeeper.session.timeout.ms={SESSION_SECONDS * 1000}", f"num.partitions={PARTITIONS}", "delete.topic.enable=true",
                    f"default.replication.factor={self.replicas}", f"min.insync.replicas={min(self.replicas, 2)}"]
        self.brokers = [Broker([program], ensemble.folder / f"broker-{number}", connect, number, settings) for number in range(3)]
        if jars:
            self.brokers = [JavaBroker(jars, broker, kafka_logging(broker.folder)) for broker in self.brokers]
        self.addresses = ",".join(broker.address for broker in self.brokers)
        self.reader = Session(ensemble.ports(), [], random.Random())

    def __enter__(self):
        for broker in self.brokers:
            broker.spawn()
        for broker in self.brokers:
            broker.wait_ready()
        return self

    def __exit__(self, *_):
        for broker in self.brokers:
            broker.kill()

    def node(self, path):
        """Data and stat, or None."""
        self.reader.insist(SYNC, text("/"))
        error, body = self.reader.insist(GET, read(CHROOT + path))
        return None if error else body

    def children(self, path):
        self.reader.insist(SYNC, text("/"))
        error, body = self.reader.insist(CHILDREN, read(CHROOT + path))
        return set() if error else names(body)

    def registrations(self):
        """They stay the same, creation and session too, as long as a broker keeps its session."""
        return [self.node(f"/brokers/ids/{broker.id}") for broker in self.brokers]

    def controller(self):
        body = self.node("/controller")
        return None if body is None else self.brokers[json.JSONDecoder().raw_decode(body[4:].decode(errors="replace"))[0]["brokerid"]]


class Drill:
    def __init__(self, cluster, load, work, checks):
        self.cluster = cluster
        self.ensemble = cluster.ensemble
        self.load = load
        self.work = work
        self.checks = checks

    def go_on(self):
        self.load.wait_for(ACKNOWLEDGED_BETWEEN)
        self.work.wait_for(1)

    def kill_leaders(self):
        for _ in range(3):
            leader = self.ensemble.settle()
            leader.kill()
            self.go_on()
            self.ensemble.start(leader)

    def leader_stands_still(self):
        leader = self.ensemble.settle()
        leader.pause()
        self.go_on()
        leader.resume()
        self.ensemble.settle()

    def rolling_restart(self):
        """As an operator does it: the leader comes last."""
        leader = self.ensemble.settle()
        for member in [*(member for member in self.ensemble if member is not leader), leader]:
            member.stop()
            self.ensemble.start(member)
            self.go_on()

    def controller_dies_with_the_leader(self):
        """The next controller takes over when the session has run out that the ensemble's next leader knows."""
        controller, leader = self.cluster.controller(), self.ensemble.settle()
        controller.kill()
        leader.kill()
        self.checks.check("another broker controls", holds_within(
            lambda: self.cluster.controller() not in (None, controller), 5 * SESSION_SECONDS))
        self.load.wait_for(ACKNOWLEDGED_BETWEEN)
        self.ensemble.start(leader)
        controller.start()
        self.go_on()


def run(cluster, rdkafka_load, checks):
    work = TopicWork(cluster.addresses, cluster.replicas)
    work.insist(lambda: work.admin.create_topics([NewTopic("load", PARTITIONS, cluster.replicas)]), errors.TopicAlreadyExistsError)
    with RecordLoad(rdkafka_load, cluster.addresses, "load", PARTITIONS, cluster.ensemble.folder / "acknowledged") as load:
        work.start()
        drill = Drill(cluster, load, work, checks)
        drill.go_on()
        registered = cluster.registrations()
        for part in (drill.kill_leaders, drill.leader_stands_still, drill.rolling_restart):
            timed(part)
            checks.check(f"{part.__name__}: the brokers keep their sessions", cluster.registrations() == registered and None not in registered)
        if cluster.replicas > 1:
            timed(drill.controller_dies_with_the_leader)
        work.finish()
        load.finish()
    holds, told = load.verify()
    checks.check(f"records: {told.splitlines()[-1]}", holds, told)
    wanted = work.kept | {"load"}
    checks.check(f"of {work.rounds} topics those are left that were not deleted",
                 holds_within(lambda: cluster.children("/brokers/topics") - {"__consumer_offsets"} == wanted),
                 f"{cluster.children('/brokers/topics')} instead of {wanted}")
    checks.check("and every broker knows them", holds_within(lambda: all(topics_of(broker) == wanted for broker in cluster.brokers)),
                 [topics_of(broker) for broker in cluster.brokers])


def topics_of(broker):
    with contextlib.closing(KafkaAdminClient(bootstrap_servers=broker.address)) as client:
        return set(client.list_topics()) - {"__consumer_offsets"}


def timed(part):
    began = time.monotonic()
    part()
    print(f"-- {part.__name__}: {time.monotonic() - began:.1f} s", flush=True)


def main(coordinator, broker, rdkafka_load, brokers, kinds="ours,ours,ours"):
    require("kcat")
    jars = kafka_jars() if brokers == "java" else ""
    if jars is None:
        print("skipped: Java's broker cannot be had here")
        return SKIPPED
    checks = Checks("ensemble_kafka")
    with Ensemble(kinds.split(","), coordinator) as ensemble:
        ensemble.start()
        with Cluster(ensemble, broker, jars) as cluster:
            try:
                run(cluster, rdkafka_load, checks)
            except RuntimeError as error:
                checks.check("the drill comes to its end", False, error)
            if checks.failures:
                print(ensemble.report(), *(f"--- broker {each.id}:\n{each.log_text()}" for each in cluster.brokers), sep="\n")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
