#!/usr/bin/env python3
"""Sends the streams of kafka4_streams.py to a broker, and compares its responses with those of Kafka 4.4 in tests/golden/kafka4.

Usage: broker_kafka4.py BIN_DIRECTORY [kafka|record]. With `kafka` the streams also go to Kafka itself, which must still respond as
recorded; `record` writes its responses instead. Both exit with status 77 (skipped) without Kafka.
"""
import sys

from harness.clients.transcript import Transcript
from harness.kafka_messages import values_of
from harness.kafka_servers import WITH_FEATURES, Checks
from harness.paths import ROOT
from harness.scenarios.kafka4_streams import STREAMS
from harness.servers.kraft import kafka_4_jars, kraft_broker
from harness.servers.plain_cluster import call, plain_cluster
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

GOLDEN = ROOT / "tests/golden/kafka4"
# Every heartbeat sees the assignment of the one before.
SETTINGS = [*WITH_FEATURES, "auto.create.topics.enable=false", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
            "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
            "group.consumer.assignment.interval.ms=0", "group.share.assignment.interval.ms=0"]
OF_KAFKA = ["group.consumer.assignor.offload.enable=false", "group.share.assignor.offload.enable=false"]


def read_golden(name):
    """A file has a line for each response: its title, a tab, and the response."""
    return dict(line.split("\t") for line in (GOLDEN / f"{name}.tsv").read_text().splitlines())


def transcripts(port):
    """Yields the name and the responses of each stream."""
    for stream in STREAMS:
        with Transcript(port) as transcript:
            stream(transcript)
            yield stream.__name__, transcript.lines


def compare(checks, who, found, wanted):
    for title in found | wanted:
        checks.check(f"{who}, {title}", found.get(title) == wanted.get(title),
                     f"\n  found  {found.get(title)}\n  wanted {wanted.get(title)}")


def check_group_settings_travel(checks, first, second):
    """ListConfigResources shows what a broker has in force. Unlike DescribeConfigs, it does not ask the coordinator."""
    def listed():
        return values_of(call(second, "ListConfigResources", 1, resource_types=[32]), "resource_name")

    second.start()
    checks.equal("a broker that starts reads the settings of groups", listed(), ["..", "a/b c", "tuned", "workers"])
    changes = [dict(resource_type=32, resource_name=group, configs=configs)
               for group, configs in (("..", []), ("late", [dict(name="share.isolation.level", value="read_committed")]))]
    call(first, "AlterConfigs", 2, resources=changes)
    checks.check("changes reach another broker", holds_within(lambda: listed() == ["a/b c", "late", "tuned", "workers"]), listed())


def assignments_during_rebalance(port):
    """The leader of a stable classic group joins again. Returns the state and the assignments that DescribeGroups shows then."""
    with Transcript(port) as broker:
        def join():
            return broker.settled("JoinGroup", **member, session_timeout_ms=30000, rebalance_timeout_ms=30000,
                                  protocols=[dict(name="any", metadata=b"")])

        member = dict(group_id="rebalancing", member_id="", protocol_type="other")
        broker.settled("FindCoordinator", coordinator_keys=["rebalancing"])
        member["member_id"] = join()["member_id"]
        broker.settled("SyncGroup", **member, protocol_name="any", generation_id=join()["generation_id"],
                       assignments=[dict(member_id=member["member_id"], assignment=b"all")])
        join()
        (group,) = broker.settled("DescribeGroups", groups=["rebalancing"])["groups"]
        return group["group_state"], values_of(group, "member_assignment")


def main():
    checks = Checks("broker_kafka4")
    if mode := sys.argv[2:]:
        if (jars := kafka_4_jars()) is None:
            return SKIPPED
        with kraft_broker(jars, SETTINGS + OF_KAFKA) as kafka:
            for name, lines in transcripts(kafka.port):
                if mode == ["record"]:
                    (GOLDEN / f"{name}.tsv").write_text("".join(f"{title}\t{line}\n" for title, line in lines.items()))
                compare(checks, f"Kafka, {name}", lines, read_golden(name))
            checks.equal("Kafka, a rebalancing group", assignments_during_rebalance(kafka.port), ("CompletingRebalance", [b"all"]))
    with plain_cluster(sys.argv[1], 2, SETTINGS) as (_, [broker, second]):
        for name, lines in transcripts(broker.start().port):
            compare(checks, name, lines, read_golden(name))
        checks.equal("a rebalancing group", assignments_during_rebalance(broker.port), ("CompletingRebalance", [b"all"]))
        check_group_settings_travel(checks, broker, second)
    with plain_cluster(sys.argv[1], 1, ["offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"]) as (_, [broker]):
        checks.equal("without the features, a rebalancing group is described as by Kafka 3.9",
                     assignments_during_rebalance(broker.start().port), ("CompletingRebalance", [b""]))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
