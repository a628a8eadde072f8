#!/usr/bin/env python3
"""The metrics of three brokers follow what happens to them: traffic, lag, a lost follower, a lost leader, an unclean election.

Usage: broker_metrics.py BIN_DIRECTORY.
"""
import pathlib
import signal
import subprocess
import sys
import tempfile

from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_servers import Checks, require
from harness.waiting import holds_within
from harness.zk_servers import Server

TOPICS = "kafka_server_brokertopicmetrics_"
REPLICAS = "kafka_server_replicamanager_"
PARTITION = 'topic="t",partition="0"'
# Sessions outlast every pause of the test: it is the leader that drops a follower, not the controller.
SETTINGS = ["zookeeper.session.timeout.ms=120000", "replica.lag.time.max.ms=2000", "auto.leader.rebalance.enable=false",
            "controlled.shutdown.enable=false", "millrace.new.cluster.features=true", "share.coordinator.state.topic.min.isr=1",
            *(f"group.{kind}.{bound}heartbeat.interval.ms=100" for kind in ("consumer", "share") for bound in ("", "min."))]


def total(series, brokers):
    """The sum over the brokers that have the series; None if none has it."""
    values = [float(line.split()[-1]) for broker in brokers for line in (broker.admin("/metrics") or "").splitlines()
              if line.startswith(series + " ")]
    return sum(values) if values else None


def new_groups(cluster, expect):
    """The lag of a queue outlasts its consumers. It comes from the share coordinator, which here is not the group's coordinator."""
    controller, leader, _ = cluster.brokers
    cluster.topics("--create", "--topic", "__share_group_state", "--replica-assignment", "1:0").check_returncode()
    cluster.tool("kafka-share-groups.sh", "--group", "q", "--topic", "t", "--reset-offsets", "--to-offset", "10",
                 "--execute").check_returncode()
    expect(f'kafka_consumergroup_lag{{consumergroup="q",{PARTITION}}}', 100, [leader])
    cluster.tool("kafka-console-share-consumer.sh", "--group", "q", "--topic", "t", "--max-messages", "7").check_returncode()
    cluster.tool("kafka-console-consumer.sh", "--group", "c", "--topic", "t", "--max-messages", "5", "--from-beginning",
                 "--command-property", "group.protocol=consumer").check_returncode()
    for group, kind, lag, reporter in (("q", "share", 93, leader), ("c", "consumer", 105, controller)):
        expect(f'kafka_consumergroup_lag{{consumergroup="{group}",{PARTITION}}}', lag, [reporter])
        expect(f'millrace_broker_group_info{{consumergroup="{group}",type="{kind}"}}', 1, [controller])
        expect(f'kafka_server_group_coordinator_metrics_{kind}_group_count{{state="Empty"}}', 1)


def walk(cluster, checks):
    controller, leader, follower = cluster.brokers

    def expect(series, wanted, brokers=tuple(cluster.brokers), or_more=False):
        def holds():
            found = total(series, brokers)
            return found == wanted or (or_more and (found or 0) > wanted)
        held = holds_within(holds, PROGRESS_SECONDS, 0.1)
        checks.check(f"{series} is {wanted}{' or more' * or_more}", held, held or total(series, brokers))

    def kcat(*words, records=0):
        subprocess.run(["kcat", "-b", leader.address, "-t", "t", *words], input=b"record\n" * records, capture_output=True,
                       timeout=PROGRESS_SECONDS)

    cluster.topics("--create", "--topic", "t", "--replica-assignment", "1:2").check_returncode()
    kcat("-P", "-X", "enable.idempotence=true", records=100)
    expect(TOPICS + 'messagesin_total{topic="t"}', 100)
    size = sum(segment.stat().st_size for segment in (leader.data / "t-0").glob("*.log"))
    expect(TOPICS + 'bytesin_total{topic="t"}', size)
    expect(TOPICS + "replicationbytesin_total", size, [follower])
    expect(f"kafka_log_log_size{{{PARTITION}}}", 2 * size)
    expect(f"kafka_cluster_partition_atminisr{{{PARTITION}}}", 1)
    expect(f'kafka_server_fetcherlagmetrics_consumerlag{{clientId="ReplicaFetcherThread-0-1",{PARTITION}}}', 0)
    # The controller and the follower.
    expect('kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT"}', 2, [leader], or_more=True)
    expect('kafka_controller_controllerchannelmanager_queuesize{broker_id="1"}', 0)
    kcat("-C", "-e")
    expect(TOPICS + 'bytesout_total{topic="t"}', size)

    follower.process.send_signal(signal.SIGSTOP)
    kcat("-P", "-X", "acks=1", records=10)
    expect(REPLICAS + "isrshrinks_total", 1, [leader], or_more=True)
    expect(REPLICAS + "underreplicatedpartitions", 1, [leader])
    expect(REPLICAS + "underminisrpartitioncount", 1, [leader])
    kcat("-P", "-X", "retries=0", records=1)
    expect(TOPICS + 'failedproducerequests_total{topic="t"}', 1, [leader], or_more=True)
    expect('kafka_network_requestmetrics_errors_total{request="Produce",error="NOT_ENOUGH_REPLICAS"}', 1, [leader], or_more=True)
    follower.process.send_signal(signal.SIGCONT)
    expect(REPLICAS + "isrexpands_total", 1, or_more=True)
    expect(REPLICAS + "underreplicatedpartitions", 0)

    # The coordinator of the group holds no replica of the topic.
    cluster.topics("--create", "--topic", "__consumer_offsets", "--replica-assignment", "0").check_returncode()
    cluster.tool("kafka-consumer-groups.sh", "--group", "g", "--topic", "t", "--reset-offsets", "--to-offset", "30",
                 "--execute").check_returncode()
    lag = f'kafka_consumergroup_lag{{consumergroup="g",{PARTITION}}}'
    expect(lag, 80, [controller])
    new_groups(cluster, expect)

    offline = "kafka_controller_kafkacontroller_offlinepartitionscount"
    unclean = "kafka_controller_controllerstats_uncleanleaderelections_total"
    follower.stop()
    expect(REPLICAS + "underreplicatedpartitions", 1)
    leader.stop()
    expect(offline, 1)
    expect(lag, None)
    follower.start()
    expect(unclean, 0)
    cluster.tool("kafka-leader-election.sh", "--election-type", "unclean", "--topic", "t", "--partition", "0").check_returncode()
    expect(unclean, 1)
    expect(offline, 0)
    expect(f"kafka_topic_partition_leader_is_preferred{{{PARTITION}}}", 0)


def main(binaries):
    checks = Checks("broker_metrics")
    with tempfile.TemporaryDirectory(prefix="broker-metrics-") as name:
        folder = pathlib.Path(name)
        coordinator = Server([binaries / "millrace-coordinator"], folder / "coordinator", folder / "data", ["maxSessionTimeout=120000"])
        with Cluster(binaries, folder, SETTINGS, zookeeper=coordinator) as cluster:
            cluster.start(controller=0)
            walk(cluster, checks)
            if checks.failures:
                print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    require("kcat")
    sys.exit(main(pathlib.Path(sys.argv[1])))
