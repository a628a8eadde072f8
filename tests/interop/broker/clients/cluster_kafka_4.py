#!/usr/bin/env python3
"""The verifiable producer, consumers and share consumers of Kafka 4.4 on three brokers, while members leave and a broker is killed.

Usage: cluster_kafka_4.py BIN [consumers | queue]. Exits with status 77 (skipped) without a JDK or Maven.
"""
import contextlib
import itertools
import sys
import tempfile
import time
import types

from harness.clients.java_background import PATIENCE_SECONDS, Background
from harness.kafka_cluster import Cluster
from harness.kafka_messages import Caller, values_of
from harness.kafka_servers import Checks, kafka_logging
from harness.servers.kraft import kafka_4_jars
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

PARTITIONS = 6
RECORDS = 60  # to be consumed between two steps
SETTINGS = ["millrace.new.cluster.features=true", "zookeeper.session.timeout.ms=4000", "share.coordinator.state.topic.num.partitions=6",
            "group.consumer.heartbeat.interval.ms=500", "group.consumer.min.heartbeat.interval.ms=500",
            "group.share.heartbeat.interval.ms=500", "group.share.min.heartbeat.interval.ms=500",
            "auto.leader.rebalance.enable=false"]  # so that only a kill moves leaders
# The verifiable producer does not retry. A kill cuts off its requests, and until it knows the new leaders it can reach a broker that does
# not lead, or one that has restarted and does not know the topic yet.
ERRORS_OF_A_KILL = {"NetworkException", "NotLeaderOrFollowerException", "UnknownTopicIdException", "UnknownTopicOrPartitionException"}


def now_millis():
    """The time as in the events of the tools."""
    return time.time_ns() // 1_000_000


class Scenario:
    """A producer and the members of a group. The topic and the group have the same name."""

    def __init__(self, stack, checks, cluster, jars, name):
        self.stack, self.checks, self.cluster, self.name = stack, checks, cluster, name
        self.java = types.SimpleNamespace(jars=jars, logging=kafka_logging(cluster.folder))
        self.members = []
        self.outage = range(0)  # the milliseconds from the kill until the producer has recovered
        cluster.topics("--create", "--topic", name, "--partitions", str(PARTITIONS), "--replication-factor", "3").check_returncode()
        # Repeating keys spread the records over the partitions.
        self.producer = self.start("VerifiableProducer", "--throughput", "30", "--acks", "-1", "--repeating-keys", "60")

    def start(self, tool, *arguments):
        folder = self.cluster.folder / f"{self.name}-{tool}-{len(self.members)}"
        folder.mkdir()
        about = ("--bootstrap-server", self.cluster.addresses, "--topic", self.name)
        return self.stack.enter_context(Background(self.java, folder, tool, *about, *arguments))

    def join(self, tool, *arguments):
        self.members.append(self.start(tool, "--group-id", self.name, "--verbose", *arguments))
        return self.members[-1]

    def wait(self, what, holds):
        is_reached = holds_within(holds, PATIENCE_SECONDS, 0.2)
        outputs = "\n".join(each.text()[-800:] for each in [self.producer, *self.members])
        self.checks.check(f"{self.name}: {what}", is_reached, outputs)

    def wait_for_records(self, what, *members):
        before = [member.count("record_data") for member in members]
        self.wait(what, lambda: all(member.count("record_data") >= count + RECORDS // len(members)
                                    for member, count in zip(members, before, strict=True)))

    def coordinator(self):
        with Caller(self.cluster.brokers[0].port) as caller:
            return self.cluster.brokers[caller.call("FindCoordinator", 3, key=self.name)["node_id"]]

    def kill_coordinator(self, *members):
        broker = self.coordinator()
        killed_at = now_millis()
        broker.kill()
        self.wait_for_records("the members go on after their coordinator is killed", *members)
        broker.start()
        self.wait("all replicas are in sync again", self.cluster.is_fully_replicated)
        in_sync_at = now_millis()
        self.wait("the producer writes to every partition again", lambda: len(self.partitions_written_after(in_sync_at)) == PARTITIONS)
        self.outage = range(killed_at, now_millis() + 1)

    def partitions_written_after(self, millis):
        return {event["partition"] for event in self.producer.events("producer_send_success") if event["timestamp"] > millis}

    def is_caused_by_kill(self, refusal):
        return refusal["timestamp"] in self.outage and refusal["exception"].rpartition(".")[2] in ERRORS_OF_A_KILL

    def finish(self):
        """Stops all clients once every acknowledged record has been consumed. Returns the records that were consumed."""
        # These are read first, because the tool can close its producer during a send, which it then reports as refused.
        refusals = self.producer.events("producer_send_error")
        self.checks.equal(f"{self.name}: only the kill makes the producer fail ({len(refusals)} records)",
                          [refusal for refusal in refusals if not self.is_caused_by_kill(refusal)], [])
        self.producer.stop()
        sent = set(self.producer.values("producer_send_success"))
        self.wait(f"each of {len(sent)} records is consumed",
                  lambda: sent <= {value for member in self.members for value in member.values("record_data")})
        for member in self.members:
            member.stop()
        return [record for member in self.members for record in member.events("record_data")]


def ownerships(member):
    """Yields (partition, from, until) in the times of the member's own callbacks."""
    since = {}
    for event in sorted(member.events("partitions_assigned") + member.events("partitions_revoked"), key=lambda each: each["timestamp"]):
        for partition in (each["partition"] for each in event["partitions"]):
            if event["name"] == "partitions_assigned":
                since[partition] = event["timestamp"]
            else:
                yield partition, since.pop(partition), event["timestamp"]
    yield from ((partition, start, float("inf")) for partition, start in since.items())


def check_consumers(scenario):
    checks = scenario.checks

    def join(protocol):
        return scenario.join("VerifiableConsumer", "--group-protocol", protocol, "--reset-policy", "earliest")

    classic = join("classic")
    scenario.wait_for_records("a classic member consumes", classic)
    first, second = join("consumer"), join("consumer")
    scenario.wait_for_records("two members of the consumer protocol join it", classic, first, second)
    with Caller(scenario.coordinator().port) as caller:
        described = caller.call("ConsumerGroupDescribe", group_ids=[scenario.name])
    checks.equal("the group has members of both types", sorted(values_of(described, "member_type")), [0, 1, 1])
    classic.stop()
    scenario.kill_coordinator(first, second)
    first.stop()
    scenario.wait("the last member takes all partitions",
                  lambda: sum(until == float("inf") for _, _, until in ownerships(second)) == PARTITIONS)
    scenario.wait_for_records("and consumes", second)
    records = scenario.finish()
    owned = sorted(each for member in scenario.members for each in ownerships(member))
    checks.equal("no partition had two owners", [(one, other) for one, other in itertools.pairwise(owned)
                                                 if one[0] == other[0] and other[1] < one[2]], [])
    checks.equal("no record was consumed twice", len({record["value"] for record in records}), len(records))


def check_queue(scenario):
    first, second = (scenario.join("VerifiableShareConsumer", "--offset-reset-strategy", "earliest", "--acknowledgement-mode", mode)
                     for mode in ("sync", "async"))
    scenario.wait_for_records("two share consumers receive records", first, second)
    scenario.kill_coordinator(first, second)
    first.stop()
    scenario.wait_for_records("one goes on alone", second)
    records = scenario.finish()
    accepted = {}
    for event in (event for member in scenario.members for event in member.events("offsets_acknowledged") if event["success"]):
        for partition in event["partitions"]:
            for offset in partition["offsets"]:
                accepted.setdefault((partition["partition"], offset), event["timestamp"])
    scenario.checks.check("acknowledgements succeed", len(accepted) >= 3 * RECORDS, len(accepted))
    scenario.checks.equal("no record is delivered after it was accepted", [
        record for record in records if record["timestamp"] > accepted.get((record["partition"], record["offset"]), float("inf"))], [])


def main(binaries, only=None):
    if (jars := kafka_4_jars()) is None:
        print("skipped: Kafka 4 cannot be fetched")
        return SKIPPED
    checks = Checks("cluster_kafka_4")
    with tempfile.TemporaryDirectory(prefix="kafka-4-") as folder, Cluster(binaries, folder, SETTINGS) as cluster:
        cluster.start()
        for name, check in ("consumers", check_consumers), ("queue", check_queue):
            if only in (None, name):
                with contextlib.ExitStack() as stack:
                    check(Scenario(stack, checks, cluster, jars, name))
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
