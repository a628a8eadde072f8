"""The two sides of a cluster link, as processes, and the command `millrace link`."""
import collections
import contextlib
import pathlib
import re
import shlex
import struct
import subprocess
import tempfile
import time
import traceback

from harness.scenarios.aged_checker import latest_values
from harness.clients.aged_clients import Producer, TransactionalProducer, committed_offsets
from harness.scenarios.aged_ledger import Ledger, place_of, split
from harness.clients.aged_router import CONTROLLER, PATIENCE_SECONDS, Fault, NotYet, Router, encode_batch
from harness.free_port import free_port
from harness.kafka_cluster import Cluster
from harness.kafka_messages import values_of
from harness.kafka_servers import Broker, Checks, kafka_logging, shorten
from harness.servers.kraft import KraftBroker, kafka_4_jars
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED

TOPIC = 2  # the type of resource
EARLIEST, LATEST = -2, -1
POLICY_VIOLATION = 44
EPOCH_DISTANCE = 10_000  # by which a mirror's leader epoch stays above the source's
LINK_FEATURE = "millrace.link.version"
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

    def send(self, place, pairs, expect=()):
        """Writes one batch of keys and values, without a producer id. Returns the partition's part of the response."""
        topic, partition = split(place)
        records = encode_batch(pairs, 0, int(time.time() * 1000), (-1, -1, -1))
        return self.router.call(("leader", place), "Produce", 9, acks=-1, timeout_ms=30_000, expect=expect, topics=[
            dict(name=topic, partitions=[dict(index=partition, records=records)])])["topics"][0]["partitions"][0]

    def write(self, place, *values):
        """Writes one batch, and returns its first offset."""
        return self.send(place, [("key", value) for value in values])["base_offset"]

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


class Link:
    """The link of this name, by which the target copies the source. printed has the output of all its commands. They go to
    another listener of the target if there is an address, and get these options."""

    def __init__(self, binaries, name, source, target, address=None, options=()):
        self.program, self.name, self.source, self.target = pathlib.Path(binaries) / "millrace", name, source, target
        self.options = ["--bootstrap-server", address or target.addresses, *options]
        self.printed = ""

    def command(self, action, *words):
        return [self.program, "link", action, self.name, *self.options, *words]

    def run(self, action, *words, status=0):
        """The output of a command that has to exit with this status."""
        done = subprocess.run(self.command(action, *words), capture_output=True, text=True, timeout=2 * PATIENCE_SECONDS, check=False)
        output = done.stdout + done.stderr
        self.printed += output
        assert done.returncode == status, f"millrace link {action} {self.name} exits with status {done.returncode}:\n{output}"
        return output

    def create(self, topics, *words, through=None, status=0):
        """through is another address of the source."""
        return self.run("create", "--source", through or self.source.addresses, "--topics", topics, "--quiet-time", "500", *words,
                        status=status)

    def describe(self, with_check=False):
        return self.target.router.call(CONTROLLER, "DescribeLinks", 0, name=self.name, with_partitions=True,
                                       with_check=with_check)["links"][0]

    def topic(self, name):
        return next((topic for topic in self.describe()["topics"] if topic["name"] == name), {})

    def partition(self, place):
        name, index = split(place)
        return next((each for each in self.topic(name).get("partitions", []) if each["index"] == index), {})

    def wait(self, holds, what):
        """Returns the first true result. The error after the time-out has the status of the link."""
        if result := holds_within(holds, PATIENCE_SECONDS, 0.2):
            return result
        raise Fault(f"not within {PATIENCE_SECONDS} s: {what}\n{self.run('status', '--partitions')}")

    def await_copy(self, *places):
        """Waits until the fetches of both sides return the same bytes."""
        for place in places:
            self.wait(lambda place=place: self.partition(place) and self.target.batches(place) == self.source.batches(place),
                      f"the copy of {place} equals the source")

    def await_offsets(self, group, offsets):
        self.wait(lambda: self.target.committed(group) == offsets, f"the offsets of {group} are {offsets}")

    def await_status(self, pattern):
        """Waits until `millrace link status` prints a problem or a stop that matches, and returns its line."""
        line = re.compile(rf"^(?:Problem|Stopped) \(.*?\): .*(?:{pattern}).*", re.IGNORECASE | re.MULTILINE)
        return self.wait(lambda: line.search(self.run("status")), f"the status has '{pattern}'")[0]

    def await_stop(self, place):
        """Returns the message of the stop."""
        return self.wait(lambda: (found := self.partition(place)).get("is_stopped") and found["problem"], f"{place} is stopped")

    def follow(self, place, remedy):
        """Runs the command that the status prints for a stopped partition. remedy is its last option, or "failover"."""
        problem = self.wait(lambda: remedy in (found := self.await_stop(place)) and found, f"the stop of {place} names {remedy}")
        named = re.findall("`(millrace link .*?)`", problem)
        if f"give {remedy} instead" in problem:
            named = [f"{named[0].rpartition(' ')[0]} {remedy}"]
        chosen = [command for command in named if remedy in command.split()]
        assert chosen, f"the stop of {place} names no command with {remedy}: {problem}"
        assert problem in self.run("status"), f"the status does not print: {problem}"
        _, _, action, name, *words = shlex.split(chosen[0])
        assert name == self.name, problem
        return self.run(action, *words)


class Rig:
    """What a part of a test gets: the source, which all parts share, and a new target with a link that is not created yet."""

    def __init__(self, stack, checks, binaries, folder, source):
        self.stack, self.checks, self.binaries, self.folder, self.source = stack, checks, binaries, folder, source
        self.sites = []

    def new_site(self, settings=(), prepare=None, count=1):
        site = millrace_site(self.stack, self.binaries, self.folder / f"site-{len(self.sites)}", count, settings)
        self.sites.append(site)
        if prepare:
            prepare(site.brokers[0])
        return site.start()

    def new_link(self, name="old", source=None, target=None):
        return Link(self.binaries, name, source or self.source, target or self.new_site())


def run_parts(name, parts, binaries, kind, chosen, make_source):
    """Calls each chosen part, or all, with a Rig. kind is "kafka" or "millrace". make_source(stack, folder, jars) returns the source,
    and gets no jars if that is Millrace. Returns the exit status of the test."""
    binaries, checks, known = pathlib.Path(binaries).resolve(), Checks(name), {part.__name__: part for part in parts}
    jars = kafka_4_jars() if kind == "kafka" else None
    if kind == "kafka" and jars is None:
        print("skipped: Apache Kafka cannot be had here")
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="link-") as folder, contextlib.ExitStack() as outer:
        source = make_source(outer, pathlib.Path(folder) / "source", jars)
        for each in chosen or known:
            print(f"-- {each}", flush=True)
            failures = checks.failures
            with contextlib.ExitStack() as stack:
                rig = Rig(stack, checks, binaries, pathlib.Path(folder) / each, source.start())
                try:
                    known[each](rig)
                except (AssertionError, RuntimeError, subprocess.SubprocessError):
                    checks.check(f"{each} comes to its end", False, traceback.format_exc(-3))
                if checks.failures > failures:
                    print(*(site.report() for site in rig.sites), sep="\n", flush=True)
    return checks.exit_code()


def first_difference(found, wanted):
    """Of two lists of batches, for the detail of a check."""
    for ours, theirs in zip(found, wanted, strict=False):
        if ours != theirs:
            return f"{header_of(ours)} differs from {header_of(theirs)}: {shorten(ours, 200)}, {shorten(theirs, 200)}"
    return f"there are {len(found)} batches instead of {len(wanted)}"
