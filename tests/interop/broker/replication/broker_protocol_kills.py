#!/usr/bin/env python3
"""Transactions of version 2, a consumer group and a queue on three brokers, which are killed round after round.

Producers write transactions to all partitions of a topic, a share group consumes the committed records, and the members of a consumer
group pass the partitions around and commit offsets. No transaction is torn, no partition has two owners, no committed offset goes back, and
no record of the queue is lost or delivered after its acceptance was confirmed.

Usage: broker_protocol_kills.py BIN [ROUNDS]. A round kills one broker. Every fourth round kills all brokers and the coordinator instead.
Exit 77 (skipped) without kcat.
"""
import collections
import random
import subprocess
import sys
import tempfile
import time

from harness.clients.protocol_clients import GROUP, Client, GroupMember, ShareConsumer, TransactionalProducer, double_owners
from harness.kafka_cluster import PARTITIONS, Cluster
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import Checks, require
from harness.waiting import eventually, holds_within

SECONDS = 90
TOPIC = "work"
INTERNAL_TOPICS = ["__consumer_offsets", "__transaction_state", "__share_group_state"]
GROUP_RESOURCE = 32
QUEUE_SETTINGS = {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
SETTINGS = [
    "millrace.new.cluster.features=true", "zookeeper.session.timeout.ms=2500",
    *(f"{prefix}.num.partitions={PARTITIONS}" for prefix in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")),
    *(f"group.{kind}.{bound}{name}" for kind in ("consumer", "share") for bound in ("", "min.")
      for name in ("session.timeout.ms=4000", "heartbeat.interval.ms=200")),
    "group.share.min.record.lock.duration.ms=3000", "group.share.record.lock.duration.ms=3000", "group.share.delivery.count.limit=10",
    "share.coordinator.snapshot.update.records.per.snapshot=20", "share.coordinator.state.topic.prune.interval.ms=5000"]


def prepare(cluster):
    """Creates the topic and the settings of the queue, and returns the topic's id."""
    eventually(lambda: cluster.topics("--create", "--if-not-exists", "--topic", TOPIC, "--partitions", str(PARTITIONS)).returncode == 0
               and cluster.in_sync(TOPIC, cluster.all), SECONDS, what="the topic is created", error=RuntimeError)
    resource = {"resource_type": GROUP_RESOURCE, "resource_name": ShareConsumer.GROUP_ID}
    configs = [{"name": name, "value": value} for name, value in QUEUE_SETTINGS.items()]

    def is_configured(broker):
        with Caller(broker.port) as caller:
            if errors_of(caller.call("IncrementalAlterConfigs", resources=[{**resource, "configs": configs}])):
                return False
            shown = caller.call("DescribeConfigs", resources=[{**resource, "configuration_keys": list(QUEUE_SETTINGS)}])
            return set(values_of(shown, "value")) == set(QUEUE_SETTINGS.values())
    eventually(lambda: all(map(is_configured, cluster.brokers)), SECONDS, 0.2, what="the queue has its settings", error=RuntimeError)
    with Caller(cluster.brokers[0].port) as caller:
        return caller.call("Metadata", 12, topics=[{"name": TOPIC}])["topics"][0]["topic_id"]


def faults_of(clients):
    return [fault for client in clients for fault in client.faults]


def work_goes_on(teams, when):
    """Waits until every team has done new work on every partition."""
    def done():
        return {(name, partition): sum(client.progress[partition] for client in team)
                for name, team in teams.items() for partition in range(PARTITIONS)}

    def stuck():
        if faults := faults_of(client for team in teams.values() for client in team):
            raise RuntimeError(faults[0])
        return [key for key, count in done().items() if count < before[key] + 2]
    before = done()
    if not holds_within(lambda: not stuck(), SECONDS, 0.05):
        raise RuntimeError(f"no progress {when}: {stuck()}")
    print(f"-- the work goes on {when}", flush=True)


def kill_round(cluster, teams, number):
    if not all(cluster.in_sync(topic, cluster.all) for topic in [TOPIC, *INTERNAL_TOPICS]):
        raise RuntimeError(f"not all replicas are in sync: {cluster.topics('--describe').stdout}")
    time.sleep(random.random())  # so that the kills meet the clients at different steps
    if number % 4 == 0:
        for server in [*cluster.brokers, cluster.zookeeper]:
            server.kill()
        cluster.zookeeper.start()
        cluster.start()
        work_goes_on(teams, f"in round {number}, after the kill of all servers")
    else:
        leaders = [leader for topic in [TOPIC, *INTERNAL_TOPICS] for leader, _ in cluster.partitions(topic) if leader is not None]
        broker = cluster.brokers[random.choice(leaders)]
        broker.kill()
        work_goes_on(teams, f"in round {number}, without broker {broker.id}")
        broker.start()


def stored_offsets(reader, group):
    response = reader.until_answered((GROUP, group), "OffsetFetch", 7, group_id=group, require_stable=True,
                                     topics=[{"name": TOPIC, "partition_indexes": list(range(PARTITIONS))}])
    return values_of(response, "committed_offset")


def check_transactions(cluster, checks, reader, producers):
    """Returns the places of the committed records."""
    wanted = collections.Counter(f"{producer.name}:{number}" for producer in producers for number in producer.committed * PARTITIONS)
    rows = []

    def differences():
        done = cluster.kcat("-C", "-t", TOPIC, "-e", "-q", "-f", r"%p %o %s\n", "-X", "isolation.level=read_committed", seconds=SECONDS)
        rows[:] = [line.split() for line in done.stdout.splitlines()]
        found = collections.Counter(row[2] for row in rows)
        return (found - wanted) + (wanted - found)
    holds_within(lambda: not differences(), SECONDS, 0.5)
    checks.equal(f"the {len(wanted)} committed transactions are whole, and no aborted one is read", differences(), {})
    checks.equal("each producer's offset is that of its last committed transaction",
                 [stored_offsets(reader, producer.name)[0] for producer in producers], [producer.committed[-1] for producer in producers])
    return {(int(row[0]), int(row[1])) for row in rows}


def run(cluster, checks, rounds):
    where = (cluster, TOPIC, prepare(cluster))
    floors, confirmed = [-1] * PARTITIONS, {}
    producers = [TransactionalProducer(f"producer-{number}", *where) for number in range(2)]
    members = [GroupMember(floors, f"member-{number}", *where) for number in range(3)]
    consumers = [ShareConsumer(confirmed, f"consumer-{number}", *where) for number in range(2)]
    teams = {"transactions": producers, "consumer group": members, "queue": consumers}
    clients = [*producers, *members, *consumers]
    for client in clients:
        client.start()
    try:
        work_goes_on(teams, "at first")
        for number in range(1, rounds + 1):
            kill_round(cluster, teams, number)
        work_goes_on(teams, "at the end")
        for producer in producers:
            producer.finishing.set()
        eventually(lambda: not any(producer.is_alive() for producer in producers), SECONDS, what="the producers end", error=RuntimeError)
        reader = Client("reader", *where)
        places = check_transactions(cluster, checks, reader, producers)

        def unaccepted():
            return places.difference(*(consumer.accepted.copy() for consumer in consumers))
        holds_within(lambda: not unaccepted(), SECONDS, 0.2)
    finally:
        for client in clients:
            client.stopping.set()
    for client in clients:
        client.join(SECONDS)
    checks.equal(f"none of the {len(places)} records of the queue is lost", unaccepted(), set())
    checks.equal("the queue delivered only committed records", set().union(*(each.delivered for each in consumers)) - places, set())
    owners = sum(period.confirmed > 0 for member in members for period in member.periods)
    checks.equal(f"no two of the {owners} owners had a partition at the same time", double_owners(members), [])
    offsets = stored_offsets(reader, GroupMember.GROUP_ID)
    checks.check("the acknowledged offsets are stored", all(offset >= floor for offset, floor in zip(offsets, floors, strict=True)),
                 f"{offsets}, acknowledged {floors}")
    checks.equal("no client saw a fatal error, an offset that went back, or an accepted record again", faults_of(clients), [])


def main(binaries, rounds=100):
    require("kcat")
    checks = Checks("broker_protocol_kills")
    with tempfile.TemporaryDirectory(prefix="broker-protocol-kills-") as folder, Cluster(binaries, folder, SETTINGS) as cluster:
        try:
            cluster.start()
            run(cluster, checks, int(rounds))
        except (RuntimeError, subprocess.SubprocessError) as error:
            checks.check("the test comes to its end", False, error)
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
