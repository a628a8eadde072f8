#!/usr/bin/env python3
"""The tools report an error in a response, also if it concerns only one item. Usage: cli_refusals.py BINARIES [PART...]"""
import json
import subprocess
import sys

from harness.faults.kafka_proxy import KafkaProxy, each_partition
from harness.servers.rig import run_parts

TOPIC_DENIED, CLUSTER_DENIED, INVALID_REQUEST = 29, 31, 42


def refusals(rig):
    site = rig.new_site().start()
    place = site.create("orders")
    site.write(place, "a", "b", "c")
    site.commit("audit", place, 1)
    proxy = rig.stack.enter_context(KafkaProxy(site.brokers[0].port))

    def expect(what, edits, command, status, text):
        proxy.edits = edits
        tool, *words = command.split()
        done = subprocess.run([rig.binaries / tool, "--bootstrap-server", proxy.address, *words],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
        rig.checks.check(what, done.returncode == status and text in done.stdout.lower(), f"{done.returncode}: {done.stdout}")

    no_offset = {"OffsetFetch": each_partition(lambda row: row.update(error_code=TOPIC_DENIED, committed_offset=-1))}
    expect("a refused offset is reported", no_offset,
           "kafka-consumer-groups.sh --describe --group audit", 0, "the offset of orders-0 is left out")
    expect("a refused offset ends a reset", no_offset,
           "kafka-consumer-groups.sh --reset-offsets --group audit --topic orders --to-current --execute", 1, "orders-0: ")
    rig.checks.check("that reset commits nothing", not proxy.versions("OffsetCommit"))

    no_configs = {"DescribeConfigs": lambda response: response["results"][0].update(error_code=TOPIC_DENIED, configs=[])}
    expect("refused configs are reported", no_configs,
           "kafka-topics.sh --describe --topic orders", 0, "the configs of orders are left out")

    no_election = {"ElectLeaders": lambda response: response.update(error_code=INVALID_REQUEST, replica_election_results=[])}
    expect("a refused election fails", no_election,
           "kafka-leader-election.sh --election-type preferred --all-topic-partitions", 1, "request")

    plan = rig.folder / "plan.json"
    plan.write_text(json.dumps(dict(version=1, partitions=[
        dict(topic="orders", partition=0, replicas=[site.brokers[0].id], log_dirs=["/data"])])))
    no_directories = {"DescribeLogDirs": lambda response: response.update(error_code=CLUSTER_DENIED, results=[])}
    expect("refused log directories are not called offline", no_directories,
           f"kafka-reassign-partitions.sh --verify --reassignment-json-file {plan}", 1, "authoriz")

    no_result = {"IncrementalAlterConfigs": lambda response: response.update(responses=[])}
    expect("a change without a result is no success", no_result,
           "kafka-configs.sh --alter --topic orders --add-config retention.ms=-1", 1, "no result")


if __name__ == "__main__":
    sys.exit(run_parts("cli_refusals", [refusals], sys.argv[1], sys.argv[2:]))
