#!/usr/bin/env python3
"""kafka-share-groups.sh of Kafka 4.4 on three brokers, while the share coordinator's log is pruned and its broker is killed.

Usage: broker_share_groups.py BIN. It exits with status 77 (skipped) without the jars of Kafka 4.4.
"""
import subprocess
import sys
import tempfile

from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_messages import Caller, values_of
from harness.kafka_servers import Checks
from harness.servers.kraft import kafka_4_jars
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

STATE = "__share_group_state"
EARLIEST = -2
SETTINGS = ["millrace.new.cluster.features=true", "zookeeper.session.timeout.ms=4000", "offsets.topic.num.partitions=1",
            "group.share.heartbeat.interval.ms=500", "group.share.min.heartbeat.interval.ms=500",
            "share.coordinator.state.topic.num.partitions=1", "share.coordinator.snapshot.update.records.per.snapshot=1",
            "share.coordinator.state.topic.prune.interval.ms=200", "share.coordinator.cold.partition.snapshot.interval.ms=200"]


class Tools:
    def __init__(self, cluster, jars):
        self.cluster = cluster
        self.jars = jars

    def java(self, name, *words):
        command = ["java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-cp", self.jars, f"org.apache.kafka.tools.{name}",
                   "--bootstrap-server", self.cluster.addresses, *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=3 * PROGRESS_SECONDS, check=False).stdout

    def groups(self, *words):
        """Returns the words of each line that kafka-share-groups.sh prints."""
        return [line.split() for line in self.java("consumer.group.ShareGroupCommand", *words).splitlines() if line.strip()]

    def positions(self):
        """Returns the partition, the start offset and the lag of each row."""
        return sorted(row[2:5] for row in self.groups("--describe", "--group", "workers") if row[0] == "workers")

    def reset(self, *scenario):
        self.groups("--reset-offsets", "--group", "workers", "--topic", "jobs", *scenario, "--execute")

    def consume(self, count):
        return self.java("consumer.ConsoleShareConsumer", "--group", "workers", "--topic", "jobs", "--max-messages", str(count)).split()


def log_start(broker):
    with Caller(broker.port) as caller:
        asked = {"name": STATE, "partitions": [{"partition_index": 0, "timestamp": EARLIEST, "current_leader_epoch": -1}]}
        return values_of(caller.call("ListOffsets", replica_id=-1, topics=[asked]), "offset")[0]


def check_tool(checks, cluster, tools):
    numbers = [str(number) for number in range(100)]
    cluster.topics("--create", "--topic", "jobs", "--replica-assignment", "1:2:0").check_returncode()
    cluster.tool("kafka-console-producer.sh", "--topic", "jobs", lines="\n".join(numbers)).check_returncode()
    tools.reset("--to-latest")  # leaves a snapshot that the next one supersedes
    tools.reset("--to-earliest")
    checks.equal("a reset creates the group, with all records as its lag", tools.positions(), [["0", "0", "100"]])
    checks.equal("the consumer starts at the reset offset", tools.consume(100), numbers)
    checks.equal("the group is listed", tools.groups("--list", "--state")[1:], [["workers", "Empty"]])

    coordinator = cluster.brokers[cluster.partitions(STATE)[0][0]]
    checks.check("the coordinator prunes its log", holds_within(lambda: log_start(coordinator) > 0, PROGRESS_SECONDS, 0.1))
    coordinator.kill()
    others = cluster.all - {coordinator.id}
    checks.check("another broker takes over", holds_within(lambda: cluster.partitions(STATE)[0][0] in others, PROGRESS_SECONDS, 0.1))
    checks.equal("it has the state", [row[2] for row in tools.positions()], ["0"])
    tools.reset("--to-earliest")
    checks.equal("a second reset delivers the records again", tools.consume(100), numbers)

    tools.groups("--delete-offsets", "--group", "workers", "--topic", "jobs")
    checks.equal("the offsets are deleted", tools.positions(), [])
    tools.groups("--delete", "--group", "workers")
    checks.equal("the group is deleted", tools.groups("--list"), [])


def main(binaries):
    if (jars := kafka_4_jars()) is None:
        return SKIPPED
    checks = Checks("broker_share_groups")
    with tempfile.TemporaryDirectory(prefix="share-groups-") as folder, Cluster(binaries, folder, SETTINGS) as cluster:
        cluster.start(controller=0)
        check_tool(checks, cluster, Tools(cluster, jars))
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
