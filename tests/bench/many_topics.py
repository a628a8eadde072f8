#!/usr/bin/env python3
"""What the events of a cluster cost with 2,000 and with 20,000 topics of one partition and two replicas.

Ten times the topics may take 15 times as long, no broker may leave a client unanswered for more than 100 ms, and no session may be
lost. Usage: many_topics.py BIN_DIRECTORY [SMALLER_NUMBER_OF_TOPICS]. Exits with status 1 when a limit does not hold.
"""
import concurrent.futures
import contextlib
import dataclasses
import multiprocessing
import pathlib
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from multiprocessing.sharedctypes import Synchronized

from kazoo.client import KazooClient

from harness.kafka_messages import Caller, errors_of
from harness.kafka_servers import Broker
from harness.kafka_wire import API_VERSIONS, Wire
from harness.waiting import holds_within
from harness.zk_servers import Server

TOPICS = 2_000
FACTOR = 10
RATIO_MAX = 15
TURN_MAX_SECONDS = 0.1
EVENT_SECONDS = 120  # for one event
TOPICS_PER_QUESTION = 100  # so that the questions of this program are no load


@dataclasses.dataclass
class Cost:
    seconds: float = 0
    longest_turn: float = 0


def ping(port: int, longest: Synchronized[float]) -> None:
    """A request waits for the turn of the loop that is under way, so the longest wait is an upper bound of the longest turn."""
    with contextlib.suppress(OSError), Wire(port) as wire:
        while True:
            began = time.monotonic()
            if wire.ask(*API_VERSIONS) is None:
                return
            longest.value = max(longest.value, time.monotonic() - began)
            time.sleep(0.005)


@contextlib.contextmanager
def pinged(brokers: list[Broker], cost: Cost) -> Iterator[None]:
    """Each broker is pinged by a process of its own, which this program's work does not delay."""
    waits = [multiprocessing.Value("d", 0.0, lock=False) for _ in brokers]
    pingers = [multiprocessing.Process(target=ping, args=(broker.port, wait)) for broker, wait in zip(brokers, waits, strict=True)]
    for pinger in pingers:
        pinger.start()
    try:
        yield
    finally:
        for pinger in pingers:
            pinger.kill()
            pinger.join()
    cost.longest_turn = max(cost.longest_turn, *(wait.value for wait in waits))


@contextlib.contextmanager
def timed(cost: Cost) -> Iterator[None]:
    began = time.monotonic()
    yield
    cost.seconds = time.monotonic() - began


def require(broker: Broker, api: str, version: int, **request: object) -> None:
    with Caller(broker.port) as caller:
        caller.socket.settimeout(2 * EVENT_SECONDS)
        if errors := errors_of(caller.call(api, version, timeout_ms=1000 * EVENT_SECONDS, **request)):
            raise RuntimeError(f"{api} answered with the errors {sorted(errors)}")


class Cluster:
    """Three brokers. The first is the controller and leads all topics, the second follows, and the third begins empty."""

    def __init__(self, binaries: pathlib.Path, folder: pathlib.Path, topics: int) -> None:
        self.names = [f"topic-{number:06}" for number in range(topics)]
        self.coordinator = Server([binaries / "millrace-coordinator"], folder / "coordinator", folder / "coordinator/data")
        settings = ["zookeeper.session.timeout.ms=6000", "auto.leader.rebalance.enable=false", "auto.create.topics.enable=false"]
        self.brokers = [Broker([binaries / "millrace-broker"], folder / f"broker-{number}", self.coordinator.address, number, settings)
                        for number in range(3)]

    def start(self) -> None:
        self.coordinator.start()
        for broker in self.brokers:
            broker.start()
        for at in range(0, len(self.names), 1000):
            require(self.brokers[0], "CreateTopics", 4, topics=[
                {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": [{"broker_ids": [0, 1]}]}
                for name in self.names[at:at + 1000]])
        self.await_partitions(self.brokers[1], lambda partition: partition["leader_id"] == 0)

    def remove(self) -> None:
        """Logs are removed in parallel: on a file system that discards freed blocks, each takes milliseconds."""
        for server in (*self.brokers, self.coordinator):
            server.kill()
        with concurrent.futures.ThreadPoolExecutor(32) as threads:
            list(threads.map(shutil.rmtree, [log for broker in self.brokers for log in broker.data.glob("topic-*")]))

    def await_partitions(self, broker: Broker, holds: Callable[[dict], bool]) -> None:
        deadline = time.monotonic() + EVENT_SECONDS
        with Caller(broker.port) as caller:
            for at in range(0, len(self.names), TOPICS_PER_QUESTION):
                asked = [{"name": name} for name in self.names[at:at + TOPICS_PER_QUESTION]]
                while not all(topic["partitions"] and holds(topic["partitions"][0])
                              for topic in caller.call("Metadata", 4, topics=asked)["topics"]):
                    if time.monotonic() > deadline:
                        raise RuntimeError(f"the topics from {asked[0]['name']} on are not done after {EVENT_SECONDS} s")
                    time.sleep(0.02)

    def restart_follower(self, cost: Cost) -> None:
        """From its SIGTERM until it is in every ISR again."""
        leader, follower, other = self.brokers
        with pinged([leader, other], cost), timed(cost):
            follower.stop()
            self.await_partitions(leader, lambda partition: partition["isr_nodes"] == [0])
            follower.start()
            with pinged([follower], cost):
                self.await_partitions(leader, lambda partition: len(partition["isr_nodes"]) == 2)

    def fail_over(self, cost: Cost) -> None:
        """The controller and leader is killed. From the end of its session until every partition has its new leader.

        Its ephemeral znodes are deleted here, which saves the wait. The second broker is paused during the election, so that the
        third is the controller at both sizes."""
        dead, leader, successor = self.brokers
        znodes = KazooClient(self.coordinator.address)
        znodes.start()
        try:
            dead.kill()
            with pinged([successor], cost), timed(cost):
                leader.process.send_signal(signal.SIGSTOP)
                znodes.delete(f"/brokers/ids/{dead.id}")
                znodes.delete("/controller")
                is_elected = holds_within(lambda: znodes.exists("/controller"), EVENT_SECONDS, 0.002)
                leader.process.send_signal(signal.SIGCONT)
                if not is_elected:
                    raise RuntimeError("no other broker became the controller")
                with pinged([leader], cost):
                    self.await_partitions(leader, lambda partition: partition["leader_id"] == leader.id)
        finally:
            znodes.stop()

    def reassign(self, cost: Cost) -> None:
        """One request replaces the dead broker in all partitions. Until the last one has arrived."""
        with pinged(self.brokers[1:], cost), timed(cost):
            require(self.brokers[2], "AlterPartitionReassignments", 0,
                    topics=[{"name": name, "partitions": [{"replicas": [1, 2]}]} for name in self.names])
            self.await_partitions(self.brokers[2], lambda partition: partition["replica_nodes"] == [1, 2])

    def delete(self, cost: Cost) -> None:
        """One request deletes all topics. Until its answer, which comes when their logs and znodes are gone."""
        with pinged(self.brokers[1:], cost), timed(cost):
            require(self.brokers[2], "DeleteTopics", 3, topic_names=self.names)

    def lost_sessions(self) -> int:
        """By the logs, because a restart resets the metric."""
        return sum((broker.folder / "log").read_text().count("the session with the coordinators has ended") for broker in self.brokers)


EVENTS = {"restart of a follower": Cluster.restart_follower, "failover": Cluster.fail_over, "reassignment": Cluster.reassign,
          "deletion": Cluster.delete}


def measure(binaries: pathlib.Path, topics: int) -> tuple[dict[str, Cost], int]:
    """The cost of each event, and the sessions that were lost."""
    costs = {name: Cost() for name in EVENTS}
    with tempfile.TemporaryDirectory(prefix="millrace-many-topics-") as folder:
        cluster = Cluster(binaries, pathlib.Path(folder), topics)
        try:
            cluster.start()
            for name, event in EVENTS.items():
                event(cluster, costs[name])
            return costs, cluster.lost_sessions()
        finally:
            cluster.remove()


def report_many_topics(binaries: pathlib.Path, topics: int = TOPICS) -> bool:
    """Prints the figures, and returns whether the limits hold."""
    few, lost_with_few = measure(binaries, topics)
    many, lost_with_many = measure(binaries, FACTOR * topics)
    print(f"{'many topics':28} {f'{topics:,} topics':>14} {f'{FACTOR * topics:,} topics':>14} {'ratio':>8} {'longest turn':>14}")
    failures = []
    for name in EVENTS:
        ratio = many[name].seconds / few[name].seconds
        turn = max(few[name].longest_turn, many[name].longest_turn)
        print(f"{name:28} {few[name].seconds:12.2f} s {many[name].seconds:12.2f} s {ratio:8.1f} {1000 * turn:11.0f} ms")
        if ratio > RATIO_MAX:
            failures.append(f"{name}: the ratio is above {RATIO_MAX}")
        if turn > TURN_MAX_SECONDS:
            failures.append(f"{name}: a turn took more than {1000 * TURN_MAX_SECONDS:.0f} ms")
    print(f"{'lost sessions':28} {lost_with_few:14} {lost_with_many:14}", flush=True)
    if lost_with_few or lost_with_many:
        failures.append("sessions were lost")
    for failure in failures:
        print(f"FAILED: {failure}", flush=True)
    return not failures


if __name__ == "__main__":
    sys.exit(0 if report_many_topics(pathlib.Path(sys.argv[1]).resolve(), *map(int, sys.argv[2:3])) else 1)
