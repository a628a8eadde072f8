"""A cluster of running brokers, ours or Apache Kafka's, and the topics of a measurement on it."""
import contextlib
import ctypes
import itertools
import os
import pathlib
import tempfile
import time

from harness.waiting import eventually
from harness.zk_client import EXISTS, NO_NODE, Client, read
from harness.zk_servers import Server
from kafka_load import SECONDS, Connection, create_topics, delete_topics, metadata, produce, produce_frame, record_batch, serves
from processes import Meter, cpu_seconds

WIDTH = 100  # partitions of one topic, where there are many
SPREAD = [[0, 1, 2], [1, 2, 0], [2, 0, 1]] * 4
CONNECTIONS = 5
# Frees the space of a deleted topic soon. With a delay of 0, Kafka would look for deleted logs every millisecond.
PROMPT_DELETION = ["log.segment.delete.delay.ms=200", "log.initial.task.delay.ms=0"]
# The options of kafka-run-class.sh. kafka-server-start.sh sets a heap of 1 GiB.
JVM_OPTIONS = ["-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
               "-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15", "-Djava.awt.headless=true"]
JVM = ["java", "-Xms1g", "-Xmx1g", *JVM_OPTIONS]
# In front of a server's command, this ends the server when the benchmark is killed.
TIED = ["setpriv", "--pdeathsig", "KILL"]


def temporary_folder(stack, parent=None):
    return pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="millrace-bench-", dir=parent)))


def start_coordinator(stack, binaries, folder):
    zookeeper = Server([*TIED, binaries / "millrace-coordinator"], folder / "coordinator", folder / "coordinator/data")
    stack.callback(zookeeper.kill)
    return zookeeper.start()


def sync_file_system(folder):
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        if ctypes.CDLL(None, use_errno=True).syncfs(descriptor) != 0:
            raise OSError(ctypes.get_errno(), "syncfs failed", folder)
    finally:
        os.close(descriptor)


class Cluster:
    """Starts the brokers, which end with the ExitStack. In ZooKeeper mode broker 0 is the controller; without one they use KRaft."""

    def __init__(self, stack, folder, zookeeper, brokers):
        self.folder = folder
        self.zookeeper = zookeeper
        self.brokers = brokers
        self.first = brokers[0]
        self.serial = itertools.count()
        for broker in brokers:
            stack.callback(broker.kill)
            broker.spawn()
            if zookeeper and broker is self.first:
                self.wait_for("the controller is up", lambda: metadata(self.first.port, [])[0])
        self.wait_for("the brokers know each other", lambda: all(len(metadata(broker.port, [])[0]) == len(brokers) for broker in brokers))

    def wait_for(self, what, holds):
        """Returns the time at which the condition held. Fails at once when a broker has ended by itself."""
        def look():
            for broker in self.brokers:
                if broker.process and broker.process.poll() is not None:
                    raise RuntimeError(f"broker {broker.id} ended with {broker.process.returncode}: {broker.log_text(600)}")
            return holds()
        eventually(look, SECONDS, 0.005, what=what, error=RuntimeError, ignore=ConnectionError)
        return time.monotonic()

    def cpu_seconds(self):
        return sum(cpu_seconds(broker.process.pid) for broker in self.brokers if broker.process)

    def meter(self):
        return Meter(broker.process.pid for broker in self.brokers if broker.process)

    def has_leaders(self, topics):
        return metadata(self.first.port, topics)[1].keys() <= {broker.id for broker in self.brokers if broker.process}

    def is_led_by(self, number, topics):
        """Whether clients are sent to this broker, and it answers them."""
        led = metadata(self.first.port, topics)[1]
        return led.keys() == {number} and serves(self.brokers[number].port, led[number])

    def is_served(self, topics):
        """A Java broker leads a partition a moment before its metadata has the topic, and takes no records until then."""
        return all(leader >= 0 and serves(self.brokers[leader].port, led) and
                   -1 not in metadata(self.brokers[leader].port, list(led)[-1:])[1]
                   for leader, led in metadata(self.first.port, topics)[1].items())

    def wait_all(self, holds, topics):
        """The time at which it held. Polls for one topic first: asking for all would keep the brokers from their work."""
        return self.wait_for(f"{holds.__name__} of {len(topics)} topics", lambda: holds(topics[-1:]) and holds(topics))

    def create(self, name, count, replicas):
        """So many topics with these replicas for each partition, and one message in each partition. Returns their names."""
        topics = [f"{name}-{number}" for number in range(count)]
        with Connection(self.first.port) as controller:
            for at in range(0, count, 10):
                create_topics(controller, topics[at:at + 10], replicas)
        self.wait_all(self.is_served, topics)
        produce(self.streams(topics, 1, WIDTH))
        self.settle()
        return topics

    @contextlib.contextmanager
    def scratch(self, name, count, replicas):
        """As create(), for one measurement: what is written does not pile up in the page cache and on the disk."""
        topics = self.create(f"{name}-{next(self.serial)}", count, replicas)
        yield topics
        with Connection(self.first.port) as controller:
            delete_topics(controller, topics)
        self.wait_for("the topics are deleted", lambda: not any(self.folders_of(topics)))
        self.settle()

    def folders_of(self, topics):
        """The directories of the replicas, including those that are about to be deleted."""
        prefixes = tuple(f"{topic}-" for topic in topics)
        return (broker.data / name for broker in self.brokers for name in os.listdir(broker.data) if name.startswith(prefixes))

    def settle(self, seconds=20):
        """Waits until the brokers have finished what they do in the background, at most so long, and their files are on the disk."""
        deadline, before = time.monotonic() + seconds, -1
        while time.monotonic() < deadline and (now := self.cpu_seconds()) - before > 0.05 * len(self.brokers):
            before = now
            time.sleep(0.25)
        sync_file_system(self.first.data)

    def wide(self, name, partitions):
        """Topics of broker 0 alone."""
        return self.create(name, partitions // WIDTH, [[0]] * WIDTH)

    def streams(self, topics, messages, batches, connections=CONNECTIONS, **batch_options):
        """For produce(): requests of so many batches of so many messages, which cover all partitions. `connections` is per leader."""
        batch, streams = record_batch(messages, **batch_options), []
        for leader, led in metadata(self.first.port, topics)[1].items():
            frames = [produce_frame(topic, partitions[at:at + batches], batch)
                      for topic, partitions in led.items() for at in range(0, len(partitions), batches)]
            streams += [(self.brokers[leader].port, frames[at::connections]) for at in range(min(connections, len(frames)))]
        return streams

    def kill(self, broker):
        """Returns the time at which its session had ended."""
        broker.kill()
        with Client(self.zookeeper.port, SECONDS) as client:
            client.open()
            eventually(lambda: client.ask(EXISTS, read(f"/brokers/ids/{broker.id}"))[1] == NO_NODE, SECONDS, 0.001,
                       what="the session ends", error=RuntimeError, ignore=ConnectionError)
            return time.monotonic()

    def stop(self, broker):
        """Returns the seconds until its process had ended."""
        began = time.monotonic()
        broker.process.terminate()
        eventually(lambda: broker.process.poll() is not None, SECONDS, 0.005,
                   what="the broker ends", error=RuntimeError, ignore=ConnectionError)
        ended = time.monotonic()
        broker.process = None
        return ended - began

    def start_millis(self, topics):
        """From the start of broker 0 until it serves every partition."""
        began = time.monotonic()
        self.first.spawn()
        return (self.wait_all(self.is_served, topics) - began) * 1000
