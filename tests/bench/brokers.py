"""The rows of `make bench` about replication and many partitions: each function measures our brokers or Apache Kafka's, and returns figures
by name. Messages have 1 KiB and acks=all. Both run on a coordinator of ours, and acknowledge from the page cache unless a row says "sync"."""
import contextlib
import json
import os
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "support"))
from kafka_servers import Broker, JavaBroker, Server, kafka_logging  # noqa: E402
from kafka_load import (MESSAGE_BYTES, SECONDS, Connection, Group, create_topics, metadata, produce, produce_frame,  # noqa: E402
                        record_batch, serves, wait_for)
from processes import cpu_seconds, rss_mib, thread_cpu_seconds  # noqa: E402
from zk_client import EXISTS, NO_NODE, Client, read  # noqa: E402

SETTINGS = ["zookeeper.session.timeout.ms=6000", "auto.create.topics.enable=false", "auto.leader.rebalance.enable=false",
            "group.initial.rebalance.delay.ms=1000",
            "socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1", "replica.socket.receive.buffer.bytes=-1"]
# Those of Kafka's start script.
JVM = ["java", "-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]
WIDTH = 100  # partitions of one topic, where there are many
CONNECTIONS = 5


def percentile(ordered, share):
    return ordered[int(share * len(ordered))]


class Cluster:
    """Running brokers, of which 0 is the controller. They end with the ExitStack."""

    def __init__(self, stack, binaries, jars, size, sync, settings):
        """jars: of Apache Kafka, or None for our brokers."""
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="millrace-bench-")))
        self.zookeeper = Server([binaries / "millrace-coordinator"], self.folder / "coordinator", self.folder / "coordinator/data")
        stack.callback(self.zookeeper.kill)
        self.zookeeper.start()
        self.brokers = []
        for number in range(size):
            broker = Broker([binaries / "millrace-broker"], self.folder / f"broker-{number}", self.zookeeper.address, number,
                            [*SETTINGS, f"offsets.topic.replication.factor={size}", *settings])
            if jars:
                broker = JavaBroker(jars, broker)
                broker.command = [*JVM, kafka_logging(broker.folder), "-cp", jars + "/*", "kafka.Kafka"]
                broker.settings += ["log.flush.interval.messages=1"] if sync else []
            else:
                broker.settings.append(f"millrace.flush.before.ack={str(sync).lower()}")
            stack.callback(broker.kill)
            self.brokers.append(broker)
        self.first = self.brokers[0]
        self.first.spawn()
        self.wait_for("the controller is up", lambda: metadata(self.first.port, [])[0])
        for broker in self.brokers[1:]:
            broker.spawn()
        self.wait_for("the brokers know each other", lambda: all(len(metadata(broker.port, [])[0]) == size for broker in self.brokers))

    def wait_for(self, what, holds):
        """Fails at once when a broker has ended by itself."""
        def look():
            for broker in self.brokers:
                if broker.process and broker.process.poll() is not None:
                    raise RuntimeError(f"broker {broker.id} ended with {broker.process.returncode}: {broker.log_text(600)}")
            return holds()
        return wait_for(what, look)

    def cpu_seconds(self):
        return sum(cpu_seconds(broker.process.pid) for broker in self.brokers if broker.process)

    def has_leaders(self, topics):
        return metadata(self.first.port, topics)[1].keys() <= {broker.id for broker in self.brokers if broker.process}

    def is_served(self, topics):
        return all(leader >= 0 and serves(self.brokers[leader].port, led) for leader, led in metadata(self.first.port, topics)[1].items())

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

    def settle(self, seconds=20):
        """Waits until the brokers have finished what they do in the background, at most so long, and their files are on the disk."""
        deadline, before = time.monotonic() + seconds, -1
        while time.monotonic() < deadline and (now := self.cpu_seconds()) - before > 0.05 * len(self.brokers):
            before = now
            time.sleep(0.25)
        os.sync()

    def wide(self, name, partitions):
        """Topics of broker 0 alone."""
        return self.create(name, partitions // WIDTH, [[0]] * WIDTH)

    def streams(self, topics, messages, batches):
        """For produce(): requests of so many batches of so many messages, which cover all partitions, on up to CONNECTIONS to each leader."""
        batch, streams = record_batch(messages), []
        for leader, led in metadata(self.first.port, topics)[1].items():
            frames = [produce_frame(topic, partitions[at:at + batches], batch)
                      for topic, partitions in led.items() for at in range(0, len(partitions), batches)]
            streams += [(self.brokers[leader].port, frames[at::CONNECTIONS]) for at in range(min(CONNECTIONS, len(frames)))]
        return streams

    def kill(self, broker):
        """Returns the time at which its session had ended."""
        broker.kill()
        with Client(self.zookeeper.port, SECONDS) as client:
            client.open()
            return wait_for("the session ends", lambda: client.ask(EXISTS, read(f"/brokers/ids/{broker.id}"))[1] == NO_NODE, 0.001)

    def stop(self, broker):
        """Returns the seconds until its process had ended."""
        began = time.monotonic()
        broker.process.terminate()
        ended = wait_for("the broker ends", lambda: broker.process.poll() is not None)
        broker.process = None
        return ended - began

    def start_millis(self, topics):
        """From the start of broker 0 until it serves every partition."""
        began = time.monotonic()
        self.first.spawn()
        return (self.wait_all(self.is_served, topics) - began) * 1000


class Brokers:
    def __init__(self, binaries, jars, quick):
        self.binaries = binaries
        self.jars = jars
        self.seconds = 1 if quick else 5
        self.java_warm_up_seconds = 1 if quick else 20
        self.many = 300 if quick else 10_000
        self.gigabytes = 0.1 if quick else 20
        self.repetitions = 10 if quick else 200
        # A JVM does this for itself.
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def rows(self):
        return {"brokers, 3 replicas": self.replicated, "brokers, small batches": self.small_batches, "brokers, memory": self.memory,
                "brokers, many partitions": self.many_partitions, "brokers, 500 busy, sync": self.busy, "brokers, recovery": self.recovery,
                "brokers, a leader goes": self.leader_goes, "brokers, topics and groups": self.topics_and_groups}

    @contextlib.contextmanager
    def cluster(self, ours, size, sync=False, settings=()):
        with contextlib.ExitStack() as stack:
            yield Cluster(stack, self.binaries, None if ours else self.jars, size, sync, settings)

    def warm_up(self, ours, cluster, topics):
        """For the JIT: many requests and few bytes."""
        produce(cluster.streams(topics, 1, 1), 1 if ours else self.java_warm_up_seconds)
        os.sync()

    def replicated(self, ours):
        """Twelve partitions, each with a connection that has two batches of 128 messages in flight. At the end the followers also
        fetch many partitions that nobody writes to."""
        figures = {}
        for sync, name in ((False, ""), (True, "sync, ")):
            with self.cluster(ours, 3, sync) as cluster:
                topics = cluster.create("load", 1, [[0, 1, 2], [1, 2, 0], [2, 0, 1]] * 4)
                self.warm_up(ours, cluster, topics)
                _, single = produce(cluster.streams(topics, 1, 1)[:1], self.seconds)
                streams, before = cluster.streams(topics, 128, 1), cluster.cpu_seconds()
                rate, requests = produce(streams, self.seconds, 2)
                figures |= {f"{name}msg/s": rate * 128,
                            f"{name}cpu s/GB": (cluster.cpu_seconds() - before) / (len(requests) * 128 * MESSAGE_BYTES) * 1e9,
                            f"{name}loaded RSS MiB": max(rss_mib(broker.process.pid) for broker in cluster.brokers),
                            f"{name}one in flight, p50 us": percentile(single, 0.5) * 1e6,
                            f"{name}one in flight, p99 us": percentile(single, 0.99) * 1e6}
                if not sync:
                    idle = cluster.create("idle", max(self.many // 10 // WIDTH, 1), [[0, 1, 2]] * WIDTH)
                    _, single = produce(cluster.streams(topics, 1, 1)[:1], self.seconds)
                    figures[f"the same beside {len(idle) * WIDTH} idle, p50 us"] = percentile(single, 0.5) * 1e6
        return figures | {"msg/s with sync / without": figures["sync, msg/s"] / figures["msg/s"]}

    def small_batches(self, ours):
        """Requests of ten batches of one message, with the sockets on other threads. The state loop is our first thread. With many
        partitions nearly every batch costs it a write to a file; with few, those of one turn share it."""
        figures = {}
        with self.cluster(ours, 1, settings=["num.network.threads=1"] if ours else []) as cluster:
            pid, wide = cluster.first.process.pid, cluster.wide("wide", WIDTH)
            self.warm_up(ours, cluster, wide)
            for partitions, topics in ((WIDTH, wide), (10, cluster.create("narrow", 1, [[0]] * 10))):
                streams = cluster.streams(topics, 1, 10)
                before, loop_before = cpu_seconds(pid), thread_cpu_seconds(pid)[str(pid)]
                rate, requests = produce(streams * (CONNECTIONS // len(streams)), self.seconds, 5)
                micros = 1e6 / (len(requests) * 10)
                figures |= {f"to {partitions}, batches/s": rate * 10, f"to {partitions}, cpu us a batch": (cpu_seconds(pid) - before) * micros}
                if ours:
                    figures[f"to {partitions}, us of the state loop"] = (thread_cpu_seconds(pid)[str(pid)] - loop_before) * micros
        return figures

    def messages_per_second(self, cluster, topics):
        """In requests of ten batches of 16 messages."""
        os.sync()
        return produce(cluster.streams(topics, 16, 10), self.seconds, 2)[0] * 160

    def memory(self, ours):
        with self.cluster(ours, 1) as cluster:
            topics = cluster.wide("load", 1000)
            idle = rss_mib(cluster.first.process.pid)
            self.messages_per_second(cluster, topics)
            return {"1000 partitions, RSS MiB": idle, "loaded, RSS MiB": rss_mib(cluster.first.process.pid)}

    def many_partitions(self, ours):
        with self.cluster(ours, 1) as cluster:
            few = cluster.wide("few", WIDTH)
            self.warm_up(ours, cluster, few)
            alone = self.messages_per_second(cluster, few)
            topics = few + cluster.wide("more", self.many - WIDTH)
            figures = {f"{WIDTH} of {WIDTH} busy, msg/s": alone}
            for busy in (few, topics):
                name, rate = f"{len(busy) * WIDTH} of {self.many} busy", self.messages_per_second(cluster, busy)
                figures |= {f"{name}, msg/s": rate, f"{name}, loss %": 100 * (1 - rate / alone)}
            figures[f"stop with {self.many}, ms"] = cluster.stop(cluster.first) * 1000
            return figures | {f"clean start with {self.many}, ms": cluster.start_millis(topics)}

    def busy(self, ours):
        """Each partition has one message in flight. The disk is the machine's, so the time of its sync stands beside the figures."""
        with self.cluster(ours, 1, sync=True) as cluster:
            topics = cluster.wide("load", 500)
            self.warm_up(ours, cluster, topics)
            rate, latencies = produce(cluster.streams(topics, 1, WIDTH), self.seconds)
            with open(cluster.folder / "probe", "wb", buffering=0) as probe:
                began = time.monotonic()
                for _ in range(self.repetitions):
                    probe.write(bytes(MESSAGE_BYTES))
                    os.fdatasync(probe)
                sync = (time.monotonic() - began) / self.repetitions
            return {"msg/s": rate * WIDTH, "acknowledgement, p50 ms": percentile(latencies, 0.5) * 1000,
                    "acknowledgement, max ms": latencies[-1] * 1000, "one sync of this disk, ms": sync * 1000}

    def recovery(self, ours):
        """Ten partitions; the broker is killed right after its last acknowledgement. Each has its default: ours syncs, Java's does not."""
        with self.cluster(ours, 1, sync=ours) as cluster:
            topics = cluster.create("load", 1, [[0]] * 10)
            rounds = round(self.gigabytes * 1e9 / (10 * 512 * MESSAGE_BYTES))
            produce([(port, frames * rounds) for port, frames in cluster.streams(topics, 512, 1)], in_flight=5)
            cluster.kill(cluster.first)
            return {f"start after kill -9, {self.gigabytes} GB, ms": cluster.start_millis(topics)}

    def leader_goes(self, ours):
        """Broker 1 leads all partitions and is stopped; broker 2 leads them then and is killed. Times of the failover count from the end
        of its session."""
        with self.cluster(ours, 3) as cluster:
            topics = cluster.create("load", self.many // WIDTH, [[1, 2, 0]] * WIDTH)
            figures = self.controlled_shutdown(cluster, topics)
            if metadata(cluster.first.port, topics)[1].keys() != {2}:
                raise RuntimeError("broker 2 has not taken over all partitions")
            cluster.settle()
            detected = cluster.kill(cluster.brokers[2])
            return figures | {f"kill, {self.many} have a leader, ms": (cluster.wait_all(cluster.has_leaders, topics) - detected) * 1000,
                              f"kill, {self.many} are served, ms": (cluster.wait_all(cluster.is_served, topics) - detected) * 1000}

    def controlled_shutdown(self, cluster, topics):
        """Of broker 1, beside a producer that retries, as clients do by default."""
        settings, log = cluster.folder / "producer.properties", cluster.folder / "events"
        settings.write_text("retries=2147483647\n")
        with open(log, "wb") as output:
            producer = subprocess.Popen([self.binaries / "kafka-verifiable-producer.sh", "--bootstrap-server", cluster.first.address,
                                         "--topic", topics[0], "--throughput", "100", "--producer.config", settings], stdout=output)
        try:
            cluster.wait_for("the producer writes", lambda: "producer_send_success" in log.read_text())
            seconds = cluster.stop(cluster.brokers[1])
            cluster.wait_all(cluster.is_served, topics)
            producer.terminate()
            producer.wait(SECONDS)
        finally:
            producer.kill()
        counts = json.loads(log.read_text().splitlines()[-1])
        return {f"stop with {self.many} leaders, ms": seconds * 1000, "stop, failed messages": counts["sent"] - counts["acked"]}

    def topics_and_groups(self, ours):
        """Topics have one partition with three replicas, and count when they are served. Each figure is that of a second round."""
        figures = {}
        with self.cluster(ours, 3) as cluster, contextlib.ExitStack() as stack:
            controller = stack.enter_context(Connection(cluster.first.port))
            for turn, together in enumerate((1, self.repetitions) * 2):
                topics, began = [f"made-{turn}-{number}" for number in range(self.repetitions)], time.monotonic()
                for at in range(0, len(topics), together):
                    create_topics(controller, topics[at:at + together], [[0, 1, 2]])
                figures[f"topics/s, {together} a request"] = len(topics) / (cluster.wait_all(cluster.is_served, topics) - began)
            group = Group(stack, cluster.first.port, 100)
            for _ in range(2):
                before = cluster.cpu_seconds()
                figures["rebalance of 100, ms"] = statistics.median(group.rebalance() for _ in range(self.repetitions)) * 1000
                figures["rebalance of 100, cpu ms"] = (cluster.cpu_seconds() - before) / self.repetitions * 1000
        return figures
