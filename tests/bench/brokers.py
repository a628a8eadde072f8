"""The rows of `make bench` about replication and many partitions: each function starts our brokers or Apache Kafka's and gives
figures by name. Most yield them for one pair after the other: the JVMs stay warm, and idle while ours are measured. Messages
have 1 KiB and acks=all. Both run on a coordinator of ours, and acknowledge from the page cache unless a row says "sync"."""
import concurrent.futures
import contextlib
import itertools
import json
import math
import os
import resource
import statistics
import subprocess
import time

from broker_cluster import CONNECTIONS, JVM, PROMPT_DELETION, SPREAD, WIDTH, Cluster, start_coordinator, temporary_folder
from harness.kafka_servers import Broker, JavaBroker, kafka_logging
from harness.waiting import eventually
from kafka_load import MESSAGE_BYTES, SECONDS, Connection, Group, create_topics, metadata, produce
from processes import COMPILERS, rss_mib, warm_up

SETTINGS = ["zookeeper.session.timeout.ms=6000", "auto.create.topics.enable=false", "auto.leader.rebalance.enable=false",
            "group.initial.rebalance.delay.ms=1000", *PROMPT_DELETION,
            "socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1", "replica.socket.receive.buffer.bytes=-1"]


def percentile(ordered, share):
    return ordered[int(share * len(ordered))]


def start_cluster(stack, binaries, jars, size, sync, settings):
    """jars: of Apache Kafka, or None for our brokers."""
    folder = temporary_folder(stack)
    zookeeper = start_coordinator(stack, binaries, folder)
    brokers = []
    for number in range(size):
        broker = Broker([binaries / "millrace-broker"], folder / f"broker-{number}", zookeeper.address, number,
                        [*SETTINGS, f"offsets.topic.replication.factor={size}", *settings])
        if jars:
            broker = JavaBroker(jars, broker)
            broker.command = [*JVM, kafka_logging(broker.folder), "-cp", jars + "/*", "kafka.Kafka"]
            broker.settings += ["num.recovery.threads.per.data.dir=4", *(["log.flush.interval.messages=1"] if sync else [])]
        else:
            broker.settings.append(f"millrace.flush.before.ack={str(sync).lower()}")
        brokers.append(broker)
    return Cluster(stack, folder, zookeeper, brokers)


class Brokers:
    def __init__(self, binaries, jars, quick):
        self.binaries = binaries
        self.jars = jars
        self.seconds = 1 if quick else 3
        self.java_warm_up_seconds = 0 if quick else 120
        self.many = 300 if quick else 10_000
        self.gigabytes = 0.1 if quick else 20
        self.repetitions = 10 if quick else 200
        # A JVM does this for itself.
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def rows(self):
        return {"brokers, 3 replicas": self.replicated, "brokers, small batches": self.small_batches, "brokers, memory": self.memory,
                "brokers, many partitions": self.many_partitions, "brokers, clean start": self.clean_start,
                "brokers, 500 busy, sync": self.busy, "brokers, recovery": self.recovery,
                "brokers, a leader goes": self.leader_goes, "brokers, topics and groups": self.topics_and_groups}

    @contextlib.contextmanager
    def cluster(self, ours, size, sync=False, settings=()):
        with contextlib.ExitStack() as stack:
            yield start_cluster(stack, self.binaries, None if ours else self.jars, size, sync, settings)

    def warm_up(self, measure, *arguments):
        """Repeats the measurement until a JVM is warm. Our brokers run it once."""
        warm_up((measure(*arguments) for _ in itertools.count()), self.java_warm_up_seconds)

    def replicated(self, ours):
        """Twelve partitions, each with a connection that has two batches of 128 messages in flight."""
        with self.cluster(ours, 3) as cached, self.cluster(ours, 3, sync=True) as synced:
            for cluster in (cached, synced):
                self.warm_up(self.replicated_load, cluster)
            while True:
                figures = self.replicated_load(cached) | {f"sync, {name}": value for name, value in self.replicated_load(synced).items()}
                yield figures | {"msg/s with sync / without": figures["sync, msg/s"] / figures["msg/s"]}

    def replicated_load(self, cluster):
        with cluster.scratch("load", 1, SPREAD) as topics:
            _, single = produce(cluster.streams(topics, 1, 1)[:1], self.seconds)
            streams, meter = cluster.streams(topics, 128, 1), cluster.meter()
            rate, requests = produce(streams, self.seconds, 2)
            usage = meter.stop()
            return {"msg/s": rate * 128,
                    "cpu s/GB": usage.servers / (len(requests) * 128 * MESSAGE_BYTES) * 1e9,
                    **usage.side_figures(),
                    "loaded RSS MiB": max(rss_mib(broker.process.pid) for broker in cluster.brokers),
                    "one in flight, p50 us": percentile(single, 0.5) * 1e6,
                    "one in flight, p99 us": percentile(single, 0.99) * 1e6}

    def small_batches(self, ours):
        """Requests of ten batches of one message, with the sockets on other threads. The state loop is our first thread. With many
        partitions nearly every batch costs it a write to a file; with few, those of one turn share it."""
        with self.cluster(ours, 1, settings=["num.network.threads=1"] if ours else []) as cluster:
            self.warm_up(self.small_batches_to, WIDTH, ours, cluster)
            while True:
                yield {f"to {partitions}, {name}": value
                       for partitions in (WIDTH, 10) for name, value in self.small_batches_to(partitions, ours, cluster).items()}

    def small_batches_to(self, partitions, ours, cluster):
        with cluster.scratch("load", 1, [[0]] * partitions) as topics:
            streams, meter = cluster.streams(topics, 1, 10), cluster.meter()
            rate, requests = produce(streams * (CONNECTIONS // len(streams)), self.seconds, 5)
            usage, micros = meter.stop(), 1e6 / (len(requests) * 10)
        figures = {"batches/s": rate * 10, "cpu us a batch": usage.servers * micros, **usage.side_figures()}
        return figures | ({"us of the state loop": usage.by_name["main"] * micros} if ours else {})

    def load(self, cluster, topics):
        """In requests of ten batches of 16 messages."""
        os.sync()
        streams, meter = cluster.streams(topics, 16, 10), cluster.meter()
        return {"msg/s": produce(streams, self.seconds, 2)[0] * 160, **meter.stop().side_figures()}

    def load_on_few(self, cluster):
        with cluster.scratch("few", 1, [[0]] * WIDTH) as few:
            return self.load(cluster, few)

    def memory(self, ours):
        """A new process for each pair."""
        with self.cluster(ours, 1) as cluster:
            topics = cluster.wide("load", 1000)
            idle = rss_mib(cluster.first.process.pid)
            self.load(cluster, topics)
            return {"1000 partitions, RSS MiB": idle, "loaded, RSS MiB": rss_mib(cluster.first.process.pid)}

    def many_partitions(self, ours):
        """Against a broker that has few. The starts are measured on a row of their own, since they would cool the JVM."""
        with self.cluster(ours, 1) as small, self.cluster(ours, 1) as large:
            topics = large.wide("load", self.many)
            for cluster in (small, large):
                self.warm_up(self.load_on_few, cluster)
            while True:
                alone = self.load_on_few(small)
                loads = {f"{WIDTH} of {WIDTH}": alone}
                for busy, load in ((WIDTH, self.load_on_few(large)), (self.many, self.load(large, topics))):
                    loads[f"{busy} of {self.many}"] = load | {"loss %": 100 * (1 - load["msg/s"] / alone["msg/s"])}
                yield {f"{busy} busy, {name}": value for busy, load in loads.items() for name, value in load.items()}

    def clean_start(self, ours):
        """Every partition was written to before the stop."""
        with self.cluster(ours, 1) as cluster:
            topics = cluster.wide("load", self.many)
            while True:
                yield {f"stop with {self.many}, ms": cluster.stop(cluster.first) * 1000,
                       f"start with {self.many}, ms": cluster.start_millis(topics)}
                produce(cluster.streams(topics, 1, WIDTH))
                cluster.settle()

    def busy(self, ours):
        """Each partition has one message in flight. The disk is the machine's, so the time of its sync stands beside the figures."""
        with self.cluster(ours, 1, sync=True) as cluster, open(cluster.folder / "probe", "wb", buffering=0) as probe:
            topics = cluster.wide("load", 500)

            def measure():
                streams, meter = cluster.streams(topics, 1, WIDTH), cluster.meter()
                rate, latencies = produce(streams, self.seconds)
                usage = meter.stop()
                began = time.monotonic()
                for _ in range(self.repetitions):
                    probe.write(bytes(MESSAGE_BYTES))
                    os.fdatasync(probe)
                sync = (time.monotonic() - began) / self.repetitions
                return {"msg/s": rate * WIDTH, "acknowledgement, p50 ms": percentile(latencies, 0.5) * 1000,
                        "acknowledgement, p99 ms": percentile(latencies, 0.99) * 1000,
                        "acknowledgement, max ms": latencies[-1] * 1000, "one sync of this disk, ms": sync * 1000,
                        **usage.side_figures()}

            self.warm_up(measure)
            while True:
                yield measure()

    def recovery(self, ours):
        """Ten partitions, to which a fortieth is added before each further kill; that comes right after the last acknowledgement.
        Each has its default: ours syncs, Java's does not."""
        with self.cluster(ours, 1, sync=ours) as cluster:
            topics = cluster.create("load", 1, [[0]] * 10)
            for gigabytes in itertools.chain([self.gigabytes], itertools.repeat(self.gigabytes / 40)):
                rounds = math.ceil(gigabytes * 1e9 / (10 * 512 * MESSAGE_BYTES))
                produce([(port, frames * rounds) for port, frames in cluster.streams(topics, 512, 1)], in_flight=5)
                cluster.kill(cluster.first)
                millis = cluster.start_millis(topics)
                cluster.settle()
                yield {f"start after kill -9, {self.gigabytes} GB, ms": millis}

    def leader_goes(self, ours):
        """Broker 1 leads all partitions and is stopped; broker 2 leads them then and is killed. Times of the failover count from the end
        of its session. A new cluster for each pair: Java's brokers take longer to come back than to be made."""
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
            with concurrent.futures.ThreadPoolExecutor(1) as thread:
                began, stopped = time.monotonic(), thread.submit(cluster.stop, cluster.brokers[1])
                eventually(lambda: cluster.is_led_by(2, topics[-1:]) and cluster.is_led_by(2, topics), SECONDS, 0.005,
                           what="broker 2 takes over", error=RuntimeError)
                handed_over = time.monotonic()
            seconds = stopped.result()
            cluster.wait_all(cluster.is_served, topics)
            producer.terminate()
            producer.wait(SECONDS)
        finally:
            producer.kill()
        counts = json.loads(log.read_text().splitlines()[-1])
        return {f"hand-over of {self.many} leaders, ms": (handed_over - began) * 1000,
                f"stop with {self.many} leaders, ms": seconds * 1000, "stop, failed messages": counts["sent"] - counts["acked"]}

    def topics_and_groups(self, ours):
        """Topics have one partition with three replicas, and count when they are served. A first round warms up."""
        with self.cluster(ours, 3) as cluster, contextlib.ExitStack() as stack:
            controller = stack.enter_context(Connection(cluster.first.port))
            group = Group(stack, cluster.first.port, 100)
            self.warm_up(self.rebalances, cluster, group)
            rounds = (self.topics_per_second(cluster, controller) | self.rebalances(cluster, group) for _ in itertools.count())
            yield from itertools.islice(rounds, 1, None)

    def topics_per_second(self, cluster, controller):
        figures = {}
        for together in (1, self.repetitions):
            topics, began = [f"made-{next(cluster.serial)}" for _ in range(self.repetitions)], time.monotonic()
            for at in range(0, len(topics), together):
                create_topics(controller, topics[at:at + together], [[0, 1, 2]])
            figures[f"topics/s, {together} a request"] = len(topics) / (cluster.wait_all(cluster.is_served, topics) - began)
            cluster.settle()
        return figures

    def rebalances(self, cluster, group):
        meter = cluster.meter()
        seconds = statistics.median(group.rebalance() for _ in range(self.repetitions))
        usage = meter.stop()
        return {"rebalance of 100, ms": seconds * 1000, "rebalance of 100, cpu ms": usage.servers / self.repetitions * 1000,
                "rebalance of 100, client cpu ms": usage.clients / self.repetitions * 1000, COMPILERS: usage.compiler_percent}
