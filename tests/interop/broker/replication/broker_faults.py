#!/usr/bin/env python3
"""Leaders, followers and the controller are killed, stopped, paused and cut off while Java's VerifiableProducer writes with acks=all.
Every acknowledged record is read at its offset, and in the order of sending.

Usage: broker_faults.py BIN ROUNDS [SEED]. Exit 77 (skipped) without a JDK or Maven.
"""
import collections
import json
import random
import signal
import sys
import tempfile

from harness.bad_line import BadLine
from harness.clients.java_background import PATIENCE_SECONDS, Background
from harness.clients.java_commands import Java
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks
from harness.waiting import eventually
from harness.zk_servers import SKIPPED, java_jars

TOPIC = "faults"
# The tool's own default is not to retry.
PRODUCER = "enable.idempotence=true\nretries=2147483647\nrequest.timeout.ms=1000\nreconnect.backoff.max.ms=200\nretry.backoff.max.ms=200\n"


def faults_of(broker):
    """How each fault begins and ends. Others reach the broker, and it the coordinator, over lines that can be cut."""
    session, listener = BadLine(broker.zookeeper), BadLine(broker.address)
    broker.zookeeper = session.address
    broker.settings.append(f"advertised.listeners=PLAINTEXT://{listener.address}")
    return {"kill": (broker.kill, broker.start),
            "stop": (broker.stop, broker.start),
            "pause": (lambda: broker.process.send_signal(signal.SIGSTOP), lambda: broker.process.send_signal(signal.SIGCONT)),
            "cut from the coordinator": (session.cut, session.mend),
            "cut from the coordinator and its callers": (lambda: (session.cut(), listener.cut()), lambda: (session.mend(), listener.mend()))}


def znode(cluster, path):
    return next((json.loads(line) for line in cluster.shell("get", path).splitlines() if line.startswith("{")), {})


def state(cluster):
    """As the coordinator has it: a broker that is cut off knows an older one."""
    return znode(cluster, f"/brokers/topics/{TOPIC}/partitions/0/state")


def run_rounds(cluster, faults, producer, rounds, chance):
    def serves_with(members, when):
        eventually(lambda: set(state(cluster).get("isr", [])) == members, PATIENCE_SECONDS, 0.1,
                   what=f"the ISR is {members} {when}", error=RuntimeError)
        before = producer.file.stat().st_size
        eventually(lambda: producer.file.stat().st_size > before + 2000, PATIENCE_SECONDS, 0.1,
                   what=f"records are acknowledged {when}", error=RuntimeError)

    done = collections.Counter()
    serves_with(cluster.all, "at the start")
    for number in range(rounds):
        leader = state(cluster)["leader"]
        role, victim = chance.choice([("leader", leader), ("follower", chance.choice(sorted(cluster.all - {leader}))),
                                      ("controller", znode(cluster, "/controller").get("brokerid", leader))])
        name, (begin, end) = chance.choice(list(faults[victim].items()))
        begin()
        serves_with(cluster.all - {victim}, f"in round {number}: {role} {victim}, {name}")
        end()
        serves_with(cluster.all, f"after round {number}: {role} {victim}, {name}")
        done[f"{role}: {name}"] += 1
    print(*(f"-- {count:3} x {what}" for what, count in sorted(done.items())), sep="\n")


def verify(cluster, producer, checks):
    acknowledged = {event["offset"]: event["value"] for event in producer.events("producer_send_success")}
    read = cluster.tool("kafka-console-consumer.sh", "--topic", TOPIC, "--partition", "0", "--offset", "earliest",
                        "--max-messages", str(max(acknowledged) + 1), "--timeout-ms", "20000").stdout.split()
    checks.equal("no record was refused", producer.values("producer_send_error"), [])
    checks.equal("no offset was acknowledged twice", len(acknowledged), producer.count("producer_send_success"))
    checks.equal(f"each of {len(acknowledged)} acknowledged records is at its offset",
                 [offset for offset, value in acknowledged.items() if read[offset:offset + 1] != [value]], [])
    checks.equal("they are in the order of sending, each once", read, [str(number) for number in range(len(read))])


def main(binaries, rounds, seed="1"):
    jars = java_jars("kafka")
    if jars is None:
        print("skipped: the tools of Kafka cannot be had here")
        return SKIPPED
    checks = Checks("broker_faults")
    with tempfile.TemporaryDirectory(prefix="broker-faults-") as folder, Cluster(binaries, folder) as cluster:
        faults = [faults_of(broker) for broker in cluster.brokers]
        cluster.start()
        cluster.topics("--create", "--topic", TOPIC, "--replica-assignment", "0:1:2")
        settings = cluster.folder / "producer.properties"
        settings.write_text(PRODUCER)
        java = Java(jars, cluster.folder, cluster.addresses, checks)
        with Background(java, cluster.folder, "VerifiableProducer", "--bootstrap-server", cluster.addresses, "--topic", TOPIC,
                        "--throughput", "100", "--acks", "-1", "--producer.config", settings) as producer:
            try:
                run_rounds(cluster, faults, producer, int(rounds), random.Random(seed))
            except RuntimeError as error:
                checks.check("the rounds come to their end", False, error)
                producer.process.kill()
        if not checks.failures:
            verify(cluster, producer, checks)
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
