"""Brokers with thousands of topics. Costs are measured in the CPU time of a broker, so other work on the machine does not count.
tests/bench/many_topics.py measures more events, by the clock.

Usage: broker_scale.py BIN_DIRECTORY
"""
import concurrent.futures
import ctypes
import json
import shutil
import sys
import time

from harness.kafka_messages import errors_of
from harness.kafka_servers import Checks
from harness.servers.plain_cluster import assigned_topic, call, partitions_of, plain_cluster
from harness.waiting import eventually, holds_within
from harness.zk_client import CREATE, MULTI, Client, create, multi

SECONDS = 180
FEW_TOPICS, MANY_TOPICS = 500, 5_000
# Ten times the topics cost ten times as much if the cost is linear, and a hundred times as much if it is quadratic.
RATIO_MAX = 30
STORED_TOPICS = 20_000  # More than the reads that a broker may have under way at a time.
VALIDATED_TOPICS = 20_000
VALIDATION_CPU_SECONDS = 1
TOPICS_PER_REQUEST = 250


def cpu_seconds(broker):
    """Of all threads of the process. This clock is much finer than the ticks in /proc."""
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(broker.process.pid, ctypes.byref(clock)) != 0:
        raise RuntimeError(f"broker {broker.id} has no CPU clock:\n{broker.log_text()}")
    return time.clock_gettime(clock.value)


def topic_names(count):
    return [f"topic-{number:05}" for number in range(count)]


def in_groups(names):
    return [names[at:at + TOPICS_PER_REQUEST] for at in range(0, len(names), TOPICS_PER_REQUEST)]


def check_large_validation(checks, binaries):
    """The CPU time of the whole request is an upper bound of the time for which it keeps other clients waiting."""
    with plain_cluster(binaries, 1) as (_, (broker,)):
        broker.start()
        names = topic_names(VALIDATED_TOPICS)
        before = cpu_seconds(broker)
        answer = call(broker, "CreateTopics", 4, topics=[{"name": name, "num_partitions": 1, "replication_factor": 1} for name in names],
                      validate_only=True)
        cost = cpu_seconds(broker) - before
        checks.equal(f"{len(names)} topics of one request are valid", (len(answer["topics"]), errors_of(answer)), (len(names), set()))
        checks.check(f"their validation takes {cost:.2f} s of CPU time", cost < VALIDATION_CPU_SECONDS,
                     f"the limit is {VALIDATION_CPU_SECONDS} s")
        checks.equal("they are not created", partitions_of(broker, names[0], names[-1]), [])


def check_large_load(checks, binaries):
    """The topics belong to a broker that is not running, so that no logs are created for them."""
    with plain_cluster(binaries, 1) as (coordinator, (broker,)):
        broker.start().stop()
        names = topic_names(STORED_TOPICS)
        assignment = json.dumps({"version": 1, "partitions": {"0": [7]}})
        with Client(coordinator.port, SECONDS) as client:
            client.open()
            for group in in_groups(names):
                client.ask(MULTI, multi([(CREATE, create(f"/brokers/topics/{name}", assignment)) for name in group]))
        broker.spawn()
        if not checks.check(f"a controller starts with {len(names)} topics", holds_within(broker.ready, 60, 0.1), broker.log_text()):
            return
        eventually(lambda: partitions_of(broker, names[-1]), 60, 0.1)
        checks.check("its metadata has the partitions of all of them",
                     holds_within(lambda: len(partitions_of(broker, *names)) == len(names), 30, 5))
        call(broker, "CreateTopics", 4, topics=[assigned_topic("new", [broker.id])])
        checks.check("it gives a new topic its leader",
                     holds_within(lambda: [each["leader_id"] for each in partitions_of(broker, "new")] == [broker.id], SECONDS))


def await_isr(broker, names, isr):
    """Asks seldom and about few topics, so that a long wait adds little to the CPU time of the broker."""
    for group in in_groups(names):
        eventually(lambda group=group: [sorted(each["isr_nodes"]) for each in partitions_of(broker, *group)] == [isr] * len(group),
                   SECONDS, 0.5, what=f"the topics from {group[0]} on have the ISR {isr}")


def cost_of_restart(binaries, count):
    """The CPU time of the controller, which leads all topics, from the stop of their follower until it is in every ISR again."""
    with plain_cluster(binaries, 2) as (_, (controller, follower)):
        controller.start()
        follower.start()
        names = topic_names(count)
        for group in in_groups(names):
            call(controller, "CreateTopics", 4, topics=[assigned_topic(name, [0, 1]) for name in group])
        await_isr(follower, names, [0, 1])
        before = cpu_seconds(controller)
        follower.stop()
        await_isr(controller, names, [0])
        follower.start()
        await_isr(controller, names, [0, 1])
        cost = cpu_seconds(controller) - before
        follower.kill()
        controller.kill()
        # On a file system that discards freed blocks, the removal of each log takes milliseconds.
        with concurrent.futures.ThreadPoolExecutor(32) as threads:
            list(threads.map(shutil.rmtree, [*controller.data.glob("topic-*"), *follower.data.glob("topic-*")]))
        return cost


def check_restart_of_follower(checks, binaries):
    few, many = cost_of_restart(binaries, FEW_TOPICS), cost_of_restart(binaries, MANY_TOPICS)
    checks.check(f"a follower's restart costs the controller {few:.3f} s with {FEW_TOPICS} topics and {many:.3f} s with {MANY_TOPICS}",
                 many < RATIO_MAX * few, f"the ratio is above {RATIO_MAX}")


def main(binaries):
    checks = Checks("broker_scale")
    check_large_validation(checks, binaries)
    check_large_load(checks, binaries)
    check_restart_of_follower(checks, binaries)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
