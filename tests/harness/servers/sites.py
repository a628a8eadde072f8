"""A cluster of Millrace or Kafka as processes, with a client."""
import collections
import pathlib
import re
import struct
import time

from harness.scenarios.aged_checker import latest_values
from harness.clients.aged_clients import Producer, TransactionalProducer, committed_offsets
from harness.scenarios.aged_ledger import Ledger, place_of, split
from harness.clients.aged_router import CONTROLLER, PATIENCE_SECONDS, Fault, NotYet, Router, encode_batch
from harness.free_port import free_port
from harness.kafka_cluster import Cluster
from harness.kafka_messages import values_of
from harness.kafka_servers import Broker, kafka_logging, shorten
from harness.servers.kraft import KraftBroker
from harness.waiting import eventually

TOPIC = 2  # the type of resource
EARLIEST, LATEST = -2, -1
POLICY_VIOLATION = 44
SMALL_JVM = ["-XX:+UseSerialGC", "-XX:-UsePerfData"]
# A topic that is compacted at once.
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "100", "segment.index.bytes": "4096", "min.cleanable.dirty.ratio": "0.01"}


def site_settings(count):
    """For brokers of any kind."""
    return [f"default.replication.factor={count}", f"min.insync.replicas={min(count, 2)}", "auto.create.topics.enable=false",
            "offsets.topic.num.partitions=2", f"offsets.topic.replication.factor={count}", "transaction.state.log.num.partitions=2",
            f"transaction.state.log.replication.factor={count}", f"transaction.state.log.min.isr={min(count, 2)}",
            "log.segment.bytes=8000000", "log.cleaner.backoff.ms=200", "log.cleaner.dedupe.buffer.size=4194304"]


def split_batches(data):
    """The complete batches of a fetch, each as bytes."""
    batches, at = [], 0
    while at + 12 <= len(data) and at + (size := 12 + struct.unpack_from(">i", data, at + 8)[0]) <= len(data):
        batches.append(data[at:at + size])
        at += size
    return batches


Header = collections.namedtuple("Header", "first epoch attributes last_delta")


def header_of(batch):
    return Header(*struct.unpack_from(">q4xi5xhi", batch))


class Site:
    """A running cluster of any kind, with a client. Its servers keep all their files in the folder."""

    def __init__(self, folder, brokers, coordinator=None):
        self.folder, self.brokers, self.coordinator = pathlib.Path(folder), brokers, coordinator
        self.addresses = ",".join(broker.address for broker in brokers)
        self.router = Router(self.addresses)
        self.ledger = Ledger(records=collections.defaultdict(list))

    def start(self):
        """Starts what is not running. The client forgets the leader epochs that it has seen."""
        if self.coordinator and self.coordinator.process is None:
            self.coordinator.start()
        stopped = [broker for broker in self.brokers if broker.process is None]
        for broker in stopped:
            broker.spawn()
        for broker in stopped:
            broker.wait_ready()
        self.router.epochs.clear()
        return self

    def kill(self):
        self.router.close()
        for server in filter(None, [*self.brokers, self.coordinator]):
            server.kill()

    def topics(self):
        return {topic["name"]: topic for topic in self.router.call(CONTROLLER, "Metadata", 12, topics=None, expect={3, 5})["topics"]}

    def cluster_id(self):
        return self.router.call(CONTROLLER, "Metadata", 12, topics=[])["cluster_id"]

    def places(self, *topics):
        found = self.topics()
        return [place_of(name, index) for name in topics for index in range(len(found[name]["partitions"]))]

    def leader_epoch(self, place):
        topic, partition = split(place)
        return next(each["leader_epoch"] for each in self.topics()[topic]["partitions"] if each["partition_index"] == partition)

    def is_in_sync(self):
        return all(each["leader_id"] >= 0 and len(each["isr_nodes"]) == len(each["replica_nodes"])
                   for topic in self.topics().values() for each in topic["partitions"])

    def create(self, name, partitions=1, settings=None):
        """Returns the place of the first partition."""
        configs = [dict(name=key, value=value) for key, value in (settings or {}).items()]
        eventually(lambda: self.router.call(CONTROLLER, "CreateTopics", 5, timeout_ms=30_000, topics=[
            dict(name=name, num_partitions=partitions, replication_factor=-1, configs=configs)]), PATIENCE_SECONDS, 0.2,
            what=f"{name} is created", ignore=Fault)
        self.offset(place_of(name, 0))
        return place_of(name, 0)

    def delete(self, name):
        self.router.call(CONTROLLER, "DeleteTopics", 5, topic_names=[name], timeout_ms=30_000)
        eventually(lambda: name not in self.topics(), PATIENCE_SECONDS, 0.1, what=f"{name} is deleted")

    def configure(self, name, settings):
        configs = [dict(name=key, config_operation=int(value is None), value=value) for key, value in settings.items()]
        self.router.call(CONTROLLER, "IncrementalAlterConfigs", 1,
                         resources=[dict(resource_type=TOPIC, resource_name=name, configs=configs)])

    def settings(self, name, source=None):
        """The effective settings of a topic, or those from one source."""
        found = self.router.call(CONTROLLER, "DescribeConfigs", 2,
                                 resources=[dict(resource_type=TOPIC, resource_name=name, configuration_keys=None)])
        return {each["name"]: each["value"] for each in found["results"][0]["configs"] if source in (None, each["config_source"])}

    def send(self, place, pairs, expect=(), producer=(-1, -1, -1)):
        """Writes one batch of keys and values, by default without a producer id. Returns the partition's part of the response."""
        topic, partition = split(place)
        records = encode_batch(pairs, 0, int(time.time() * 1000), producer)
        return self.router.call(("leader", place), "Produce", 9, acks=-1, timeout_ms=30_000, expect=expect, topics=[
            dict(name=topic, partitions=[dict(index=partition, records=records)])])["topics"][0]["partitions"][0]

    def write(self, place, *values):
        """Writes one batch, and returns its first offset."""
        return self.send(place, [("key", value) for value in values])["base_offset"]

    def first_batch_of(self, place, producer_id):
        """Writes a batch with the sequence number 0, and returns its offset."""
        return self.send(place, [("key", "value")], producer=(producer_id, 0, 0))["base_offset"]

    def is_read_only(self, place):
        return self.send(place, [("key", "refused")], {POLICY_VIOLATION})["error_code"] == POLICY_VIOLATION

    def producer(self, transactional_id=None):
        if transactional_id:
            return TransactionalProducer(self.router, self.ledger, transactional_id)
        return Producer(self.router, self.ledger)

    def trim(self, place, offset, expect=()):
        topic, partition = split(place)
        answer = self.router.call(("leader", place), "DeleteRecords", 1, timeout_ms=30_000, expect=expect,
                                  topics=[dict(name=topic, partitions=[dict(partition_index=partition, offset=offset)])])
        return values_of(answer, "error_code")[0]

    def offset(self, place, which=LATEST):
        topic, partition = split(place)
        return values_of(self.router.call(("leader", place), "ListOffsets", 4, replica_id=-1, topics=[
            dict(name=topic, partitions=[dict(partition_index=partition, timestamp=which)])]), "offset")[0]

    def batches(self, place, replica=None):
        """The bytes of each batch from the log start to the high watermark, from the leader or from another target of the router."""
        def attempt():
            found, offset, end = [], self.offset(place, EARLIEST), self.offset(place)
            while offset < end:
                if not (more := split_batches(self.router.fetch(replica or ("leader", place), place, offset, 0)["records"] or b"")):
                    raise NotYet(f"a fetch at offset {offset} returns nothing")
                found += more
                offset = header_of(found[-1]).first + header_of(found[-1]).last_delta + 1
            return found
        return self.router.until(f"{place} is read", attempt)

    def records(self, place):
        """Offset, key and value of what a consumer with read_committed gets. The batches must not be compressed."""
        return self.router.until(f"{place} is read", lambda: self.router.read(("leader", place), place, self.offset(place, EARLIEST), True))

    def values(self, place):
        return [value for _, _, value in self.records(place)]

    def latest(self, place):
        return latest_values(self.records(place))

    def commit(self, group, place, offset, epoch=-1):
        topic, partition = split(place)
        self.router.call(("group", group), "OffsetCommit", 8, group_id=group, topics=[dict(name=topic, partitions=[
            dict(partition_index=partition, committed_offset=offset, committed_leader_epoch=epoch, committed_metadata="")])])

    def committed(self, group):
        return committed_offsets(self.router, group)

    def report(self):
        """The last lines of each broker's log that are about links, or are warnings or errors."""
        return "\n".join(line[:500] for broker in self.brokers if (broker.folder / "log").exists() for line in [
            f"--- {broker.folder}:",
            *[each for each in broker.log_text(1 << 20).splitlines() if '"info"' not in each or re.search("link|mirror", each)][-15:]])


def millrace_site(stack, binaries, folder, count=1, settings=()):
    """Not started yet. Its servers are killed at the end of the ExitStack."""
    cluster = Cluster(binaries, folder, [*site_settings(count), "zookeeper.session.timeout.ms=4000", *settings], count=count)
    site = Site(folder, cluster.brokers, cluster.zookeeper)
    stack.callback(site.kill)
    return site


def kraft_site(stack, jars, folder, count=1, settings=(), prepare=None, options=()):
    """Formatted, and not started yet. prepare(broker) may change the settings of each broker before that."""
    folder, ports, brokers = pathlib.Path(folder), [free_port() for _ in range(count)], []
    lines = [*site_settings(count), "broker.session.timeout.ms=5000", "broker.heartbeat.interval.ms=500", "num.io.threads=2",
             "num.network.threads=1", *settings]
    for number in range(count):
        ours = Broker(["java"], folder / f"broker-{number}", None, number, lines)
        brokers.append(KraftBroker(jars, ours, kafka_logging(ours.folder), *SMALL_JVM, *options))
        if prepare:
            prepare(brokers[-1])
        brokers[-1].join(ports)
    site = Site(folder, brokers)
    stack.callback(site.kill)
    return site


def first_difference(found, wanted):
    """Of two lists of batches, for the detail of a check."""
    for ours, theirs in zip(found, wanted, strict=False):
        if ours != theirs:
            return f"{header_of(ours)} differs from {header_of(theirs)}: {shorten(ours, 200)}, {shorten(theirs, 200)}"
    return f"there are {len(found)} batches instead of {len(wanted)}"
