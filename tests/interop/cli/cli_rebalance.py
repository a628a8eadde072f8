#!/usr/bin/env python3
"""millrace rebalance against three brokers while a producer writes with acks=all, and their restart-risk call.

Usage: cli_rebalance.py BIN RDKAFKA_LOAD [JAVA…]. JAVA: the numbers of the brokers that are Apache Kafka; broker 0 is the controller.
"""
import json
import re
import signal
import subprocess
import sys
import tempfile

from harness.kafka_cluster import PARTITIONS, PROGRESS_SECONDS, Cluster
from harness.kafka_servers import Checks, RecordLoad, kafka_jars, require
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED


def command(cluster, *words):
    return [cluster.binaries / "millrace", "rebalance", "--bootstrap-server", cluster.addresses, *words]


def expect(cluster, checks, words, code, text):
    done = subprocess.run(command(cluster, *words.split()), text=True, capture_output=True, timeout=120)
    checks.check(f"rebalance {words}: {text}", done.returncode == code and text in done.stdout + done.stderr, done)


def rests_on(cluster, checks, topic, brokers):
    def holds():
        shown = cluster.topics("--describe", "--topic", topic).stdout
        rates = cluster.tool("kafka-configs.sh", "--describe", "--entity-type", "brokers").stdout
        return set(",".join(re.findall(r"\tReplicas: (\S+)", shown)).split(",")) == set(brokers) and "throttled" not in shown + rates

    checks.check(f"{topic} is on {', '.join(brokers)}, without a throttle", holds_within(holds, PROGRESS_SECONDS, 0.1))


def ask_risk(cluster, checks):
    risk = json.loads(cluster.brokers[0].admin("/v1/restart-risk?brokers=0,1,7"))
    checks.check("the controller tells the risk",
                 (risk["registered"], risk["replicas"], risk["unavailable"]["count"]) == (2, 2 * PARTITIONS, PARTITIONS), risk)
    for number, query in ((1, "brokers=0"), (0, ""), (0, "brokers="), (0, "brokers=1,,x"), (0, "brokers=-1"), (0, "brokers=%ff" + "9" * 30)):
        checks.check(f"broker {number} refuses ?{query}", not cluster.brokers[number].admin(f"/v1/restart-risk?{query}"))


def interrupt(cluster, checks):
    cluster.topics("--create", "--topic", "slow", "--replica-assignment", "0")
    subprocess.run(["kcat", "-P", "-b", cluster.addresses, "-t", "slow", "-X", "batch.num.messages=10"],
                   input=(b"x" * 1000 + b"\n") * 5000, check=True, timeout=60)
    with subprocess.Popen(command(cluster, "--remove-brokers", "0", "--throttle", "1", "--execute"), stdout=subprocess.PIPE, text=True) as process:
        moves = holds_within(lambda: "slow-0" in cluster.tool("kafka-reassign-partitions.sh", "--list").stdout, PROGRESS_SECONDS, 0.1)
        expect(cluster, checks, "--leaders", 1, "slow-0 is being reassigned")
        process.terminate()
        printed = process.communicate(timeout=60)[0]
    checks.check("a throttle below the inflow is pointed out", cluster.java or "may never end" in printed, printed)
    checks.check("a signal ends a throttled move", moves and process.returncode == 128 + signal.SIGTERM, process)
    rests_on(cluster, checks, "slow", "0")


def spread_readers(cluster, checks):
    """Leaders are even by their number, but broker 0 serves all reads, to readers that commit nothing."""
    cluster.topics("--create", "--topic", "hot", "--replica-assignment", ",".join(["0:1:2"] * 3 + ["1:2:0", "2:0:1"] * 3))
    kcat = ["kcat", "-b", cluster.addresses, "-t", "hot"]
    for partition in "012":
        subprocess.run([*kcat, "-P", "-p", partition, "-X", "batch.num.messages=10"], input=(b"x" * 1000 + b"\n") * 5000,
                       check=True, timeout=60)
    shown = []

    def plans_elections():
        subprocess.run([*kcat, "-C", "-e", "-q", "-X", "fetch.wait.max.ms=10"], stdout=subprocess.DEVNULL, check=True, timeout=60)
        shown[:] = [subprocess.run(command(cluster), text=True, capture_output=True, timeout=120).stdout]
        return sorted(re.findall(r"hot-[012]: 0,1,2 -> (\d)", shown[0])) == ["1", "2"]

    checks.check("each broker is to lead one hot partition", holds_within(plans_elections, PROGRESS_SECONDS, 0.1), shown)
    for pattern in (", 0 B to copy", "The load is measured", r"\n2 +before +9 +3 ", r"\n2 +after +9 +3 "):
        checks.check(f"the plan shows {pattern}", re.search(pattern, shown[0]), shown)
    cluster.topics("--delete", "--topic", "hot")
    checks.check("the topic is deleted", holds_within(
        lambda: json.loads(cluster.brokers[0].admin("/v1/restart-risk?brokers=0"))["replicas"] == 0, PROGRESS_SECONDS, 0.1))


def walk(cluster, checks, program):
    cluster.topics("--create", "--topic", "orders", "--replica-assignment", ",".join(["0:1"] * PARTITIONS))
    checks.check("the topic is in sync", cluster.in_sync("orders", {0, 1}))
    if not cluster.java:
        ask_risk(cluster, checks)
    expect(cluster, checks, "--leaders --add-brokers 2", 2, "at most one of")
    expect(cluster, checks, "--add-brokers two", 2, "takes broker ids")
    expect(cluster, checks, "--add-brokers 7", 1, "broker 7 is not registered")
    expect(cluster, checks, "--remove-brokers 0,1 --execute", 1, "orders-0: it has 2 replicas and 1 brokers would remain")
    expect(cluster, checks, "", 0, "Nothing was changed")
    expect(cluster, checks, "", 0, "The load is estimated" if cluster.java else "The load is measured")
    rests_on(cluster, checks, "orders", "01")
    with RecordLoad(program, cluster.addresses, "orders", PARTITIONS, cluster.folder / "orders", writer=RecordLoad.ORDERED_WRITER) as load:
        load.wait_for(100, PROGRESS_SECONDS)
        expect(cluster, checks, "--leaders --execute", 0, "0 B to copy")
        expect(cluster, checks, "--add-brokers 2 --execute", 0, "moves done, 0 B left")
        rests_on(cluster, checks, "orders", "012")
        expect(cluster, checks, "--remove-brokers 0 --execute", 0, "Nothing to move")
        rests_on(cluster, checks, "orders", "12")
        load.finish()
    checks.check("all that was acknowledged is read", *load.verify())
    interrupt(cluster, checks)


def main(binaries, program, *java):
    require("kcat")
    jars = kafka_jars() if java else ""
    if jars is None:
        print("skipped: Apache Kafka cannot be had here")
        return SKIPPED
    checks = Checks("millrace rebalance")
    with tempfile.TemporaryDirectory(prefix="rebalance-") as folder:
        with Cluster(binaries, folder, ["replica.fetch.max.bytes=200000"], [int(number) for number in java], jars) as cluster:
            cluster.start(0)
            if not java:
                spread_readers(cluster, checks)
            walk(cluster, checks, program)
            if checks.failures:
                print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
