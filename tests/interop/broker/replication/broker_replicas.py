#!/usr/bin/env python3
"""Three brokers hold every partition. Each is killed once while a producer writes with acks=all, and one stops in order: the others go
on, whoever comes back is in sync again, and everything that was acknowledged is read. Then what people do while a broker is away.

Usage: broker_replicas.py BIN RDKAFKA_LOAD [--network-threads N]. Prints one line per check.
"""
import argparse
import ctypes
import mmap
import os
import re
import shutil
import signal
import socket
import struct
import sys
import tempfile

from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks
from harness.unchecked import report_unchecked
from harness.waiting import holds_within


def change_unclean_elections(cluster, checks):
    """A replica that is out of sync leads when the topic's setting allows it, whatever that was when the topic was made."""
    def allow(value):
        return cluster.tool("kafka-configs.sh", "--alter", "--entity-type", "topics", "--entity-name", "risky",
                            "--add-config", f"unclean.leader.election.enable={value}").returncode

    def is_led_by(leader):
        return holds_within(lambda: [found for found, _ in cluster.partitions("risky")] == [leader], 20, 0.1)

    cluster.topics("--create", "--topic", "risky", "--replica-assignment", "1:2", "--config", "unclean.leader.election.enable=true",
                   "--config", "min.insync.replicas=1")
    checks.equal("an unclean election is forbidden", allow("false"), 0)
    cluster.brokers[2].kill()
    checks.check("one replica is left", holds_within(lambda: cluster.partitions("risky") == [(1, {1})], 20, 0.1))
    cluster.brokers[1].kill()
    cluster.brokers[2].start()
    checks.check("one that is out of sync does not lead", is_led_by(None), cluster.partitions("risky"))
    checks.equal("until it may", allow("true"), 0)
    checks.check("then it does, at once", is_led_by(2), cluster.partitions("risky"))
    cluster.brokers[1].start()


def leave_one_replica(cluster, checks, topic):
    """Brokers 1 and 2 acknowledge two records, and are killed so that 1 is the only member of the ISR."""
    def make():
        return cluster.topics("--create", "--if-not-exists", "--topic", topic, "--replica-assignment", "1:2").returncode == 0

    checks.check("two replicas are in sync", holds_within(make, 20, 0.2) and shows(cluster, topic, 1, {1, 2}), cluster.partitions(topic))
    written = cluster.tool("kafka-console-producer.sh", "--topic", topic, "--request-required-acks", "all", lines="one\ntwo\n")
    checks.equal("both acknowledge two records", written.returncode, 0)
    cluster.brokers[2].kill()
    checks.check("one is left", shows(cluster, topic, 1, {1}), cluster.partitions(topic))
    cluster.brokers[1].kill()


def shows(cluster, topic, leader, isr):
    return holds_within(lambda: cluster.partitions(topic) == [(leader, isr)], 40, 0.1)


def find_both_records(cluster, checks, topic):
    checks.check("both are in sync again", holds_within(lambda: [isr for _, isr in cluster.partitions(topic)] == [{1, 2}], 40, 0.1))
    read = cluster.tool("kafka-console-consumer.sh", "--topic", topic, "--partition", "0", "--offset", "earliest",
                        "--max-messages", "2", "--timeout-ms", "20000")
    checks.equal("with the records that the last one had lost", read.stdout, "one\ntwo\n")


def lose_the_last_replica_standing(cluster, checks, topic, first):
    """KIP-966: the only member of the ISR, broker 1, comes back without its log. first: who is started before the other."""
    leave_one_replica(cluster, checks, topic)
    shutil.rmtree(cluster.brokers[1].data / f"{topic}-0")
    cluster.brokers[first].start()
    checks.check("none is left", shows(cluster, topic, None, {1}), cluster.partitions(topic))
    cluster.brokers[3 - first].start()
    find_both_records(cluster, checks, topic)


def restart_a_follower(cluster, checks):
    """After a clean restart a follower loads its active segment in the background, and must go on in that segment."""
    def produce():
        return cluster.tool("kafka-console-producer.sh", "--topic", "resumed", "--request-required-acks", "all", lines="one\n").returncode

    cluster.topics("--create", "--topic", "resumed", "--replica-assignment", "1:2")
    checks.check("a follower has a record", shows(cluster, "resumed", 1, {1, 2}) and produce() == 0)
    cluster.brokers[2].stop()
    cluster.brokers[2].start()
    checks.check("it gets another after a restart", shows(cluster, "resumed", 1, {1, 2}) and produce() == 0)
    checks.equal("both are in one segment", len(list(cluster.brokers[2].data.glob("resumed-0/*.log"))), 1)


def lose_the_page_cache(cluster, checks):
    """KIP-966: the only member of the ISR has acknowledged from its page cache, and comes back alone with a shorter log."""
    def metric(name):
        pages = (broker.admin("/metrics") or "" for broker in cluster.brokers[:2])
        return sum(int(value) for page in pages for value in re.findall(rf"^{name} (\d+)$", page, re.M))

    def awaits(topic):
        line = f"kafka-leader-election.sh --election-type unclean --topic {topic} --partition 0"
        return holds_within(lambda: any(line in broker.log_text(100_000) for broker in cluster.brokers), 40, 0.1)

    last = cluster.brokers[1]
    last.stop()
    last.settings += ["millrace.flush.before.ack=false", "replica.high.watermark.checkpoint.interval.ms=3600000"]
    last.start()
    cluster.topics("--create", "--topic", "given-up", "--replica-assignment", "1:2")
    checks.check("a topic has two replicas", shows(cluster, "given-up", 1, {1, 2}), cluster.partitions("given-up"))
    leave_one_replica(cluster, checks, "tail")
    (last.data / "tail-0" / "00000000000000000000.log").write_bytes(b"")
    last.start()
    checks.check("the controller logs why it waits, and the way out", awaits("tail") and awaits("given-up"))
    checks.check("a metric counts such partitions", metric("millrace_broker_partitions_awaiting_replicas") >= 2)
    last.stop()
    last.start()
    unclean = "kafka_controller_controllerstats_uncleanleaderelections_total"
    before = metric(unclean)
    elected = cluster.tool("kafka-leader-election.sh", "--election-type", "unclean", "--topic", "given-up", "--partition", "0")
    checks.check("an unclean election ends the wait", shows(cluster, "given-up", 1, {1}), elected.stdout + elected.stderr)
    checks.equal("and is counted", metric(unclean), before + 1)
    checks.equal("a restart in order does not", cluster.partitions("tail"), [(None, {1})])
    cluster.brokers[2].start()
    find_both_records(cluster, checks, "tail")


def delete_without_a_broker(cluster, checks):
    def make():
        return cluster.topics("--create", "--topic", "gone", "--replication-factor", "3").returncode == 0

    checks.check("a topic on all brokers is made", holds_within(make, 20, 0.2))
    cluster.brokers[2].kill()
    deleted = cluster.topics("--delete", "--topic", "gone")
    checks.check("it is deleted while one of them is dead", deleted.returncode == 0, deleted.stdout + deleted.stderr)
    checks.check("and nobody sees it any more", "gone" not in cluster.topics("--list").stdout.split())
    cluster.brokers[2].start()
    checks.check("when the dead one is back the name is free", holds_within(make, 20, 0.2))


def delete_while_a_broker_stands_still(cluster, checks):
    """It has no replica of the topic, so the deletion does not wait for it."""
    controller = cluster.controller()
    away = cluster.brokers[(controller + 1) % len(cluster.brokers)]

    def is_listed():
        with socket.create_connection(("127.0.0.1", away.port), 60) as connection:
            request = struct.pack(">hhihi", 3, 1, 1, -1, -1)  # Metadata 1 of all topics
            connection.sendall(struct.pack(">i", len(request)) + request)
            answer = connection.makefile("rb")
            return b"missed" in answer.read(struct.unpack(">i", answer.read(4))[0])

    def children(path):
        return re.findall(r"[\w.-]+", cluster.shell("ls", path).strip().splitlines()[-1])

    cluster.topics("--create", "--topic", "missed", "--replica-assignment", str(controller))
    checks.check("a broker lists a topic of others", holds_within(is_listed, 20, 0.1))
    away.process.send_signal(signal.SIGSTOP)
    checks.check("its session ends", holds_within(lambda: str(away.id) not in children("/brokers/ids"), 40, 0.1))
    cluster.shell("create", "/admin/delete_topics/missed")
    checks.check("the topic is deleted", holds_within(lambda: "missed" not in children("/brokers/topics"), 40, 0.1))
    away.process.send_signal(signal.SIGCONT)
    checks.check("it lists the topic no more when it is back", holds_within(lambda: not is_listed(), 40, 0.1))


def is_cached(path, position):
    """Asks mincore(2), because a read would load the page."""
    with open(path, "rb") as file, mmap.mmap(file.fileno(), mmap.PAGESIZE, access=mmap.ACCESS_COPY, offset=position) as page:
        address, flags = ctypes.addressof(ctypes.c_char.from_buffer(page)), ctypes.c_ubyte()
        assert ctypes.CDLL(None).mincore(ctypes.c_void_p(address), ctypes.c_size_t(1), ctypes.byref(flags)) == 0
    return bool(flags.value & 1)


def can_leave_the_cache(path):
    """False on file systems that keep their pages, such as tmpfs."""
    with open(path, "wb", buffering=0) as file:
        file.write(bytes(mmap.PAGESIZE))
        os.fsync(file.fileno())
        was_cached = is_cached(path, 0)
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return was_cached and not is_cached(path, 0)


def spare_the_page_cache(cluster, checks):
    if not can_leave_the_cache(cluster.brokers[0].data.parent / "probe"):
        report_unchecked("a follower releases old pages, because this file system keeps them")
        return
    cluster.topics("--create", "--topic", "bulk", "--replica-assignment", "1:2", "--config", f"segment.bytes={1 << 30}")
    checks.check("two replicas are in sync", shows(cluster, "bulk", 1, {1, 2}), cluster.partitions("bulk"))
    written = cluster.tool("kafka-console-producer.sh", "--topic", "bulk", "--request-required-acks", "all",
                           lines=("x" * 500_000 + "\n") * 44)
    checks.check("22 MB are acknowledged", written.returncode == 0, written.stderr[:1000])
    leader, follower = (cluster.brokers[number].data / "bulk-0" / f"{0:020}.log" for number in (1, 2))
    checks.check("the leader keeps its old records in the page cache, and the follower its new ones",
                 is_cached(leader, 1 << 20) and is_cached(follower, 10 << 20))
    checks.check("the follower releases its old ones", not is_cached(follower, 1 << 20))


def run(binaries, rdkafka_load, threads):
    checks = Checks("broker_replicas")
    settings = [f"num.network.threads={threads}"] if threads else []
    with tempfile.TemporaryDirectory(prefix="broker-replicas-") as folder, Cluster(binaries, folder, settings) as cluster:
        try:
            cluster.start()
            cluster.drill(checks, rdkafka_load, "load", [(0, "kill"), (1, "kill"), (2, "kill"), (0, "stop")])
            if threads:
                checks.check("every broker has network threads", all(broker.network_threads() > 0 for broker in cluster.brokers))
            restart_a_follower(cluster, checks)
            spare_the_page_cache(cluster, checks)
            change_unclean_elections(cluster, checks)
            lose_the_last_replica_standing(cluster, checks, "last", first=2)
            lose_the_last_replica_standing(cluster, checks, "alone", first=1)
            lose_the_page_cache(cluster, checks)
            delete_without_a_broker(cluster, checks)
            delete_while_a_broker_stands_still(cluster, checks)
        except RuntimeError as error:
            checks.check("the drill comes to its end", False, error)
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("binaries")
    parser.add_argument("rdkafka_load")
    parser.add_argument("--network-threads", type=int)
    given = parser.parse_args()
    return run(given.binaries, given.rdkafka_load, given.network_threads)


if __name__ == "__main__":
    sys.exit(main())
