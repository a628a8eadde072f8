"""Clusters with a bucket, as processes, whose uploads and deletions do not wait long."""
import base64
import pathlib
import re
import subprocess

from harness.clients.aged_clients import triples
from harness.clients.aged_router import CONTROLLER, PATIENCE_SECONDS
from harness.kafka_cluster import Cluster
from harness.kafka_messages import values_of
from harness.scenarios.aged_checker import same_records
from harness.scenarios.aged_ledger import split
from harness.servers.sites import EARLIEST, Site, site_settings
from harness.waiting import eventually

TIER_FEATURE = "millrace.tier.version"
EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING = -4, -5, -6
TIERING = ["remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=200", "millrace.tier.delete.delay.ms=500"]
SETTINGS = ["zookeeper.session.timeout.ms=4000", "auto.leader.rebalance.enable=false", "controlled.shutdown.retry.backoff.ms=100"]
SMALL_SEGMENTS = {"segment.bytes": "4096"}
# Only the active segment stays on the disk.
TIERED = {**SMALL_SEGMENTS, "remote.storage.enable": "true", "local.retention.bytes": "1"}
SWITCHED_OFF = {"remote.storage.enable": "false"}
KEYS = ["k" * 300] * 5  # Two batches with these keys fill a small segment.


def wait(holds, what):
    return eventually(holds, PATIENCE_SECONDS, 0.1, what=what)


class Directory:
    """A directory as a bucket, with some of the methods of the stores in object_stores.py."""

    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)

    def properties(self):
        return [f"millrace.bucket.url=file://{self.folder}"]

    def objects(self, prefix=""):
        """The size of each object, by its key."""
        def walk():
            files = {str(file.relative_to(self.folder)): file for file in self.folder.rglob("*") if file.is_file()}
            return [{key: file.stat().st_size for key, file in files.items() if key.startswith(prefix) and not key.startswith(".")}]
        return eventually(walk, what="no file goes during a listing", ignore=FileNotFoundError)[0]


class TieredSite(Site):
    """Not started yet. bucket has the lines of the brokers' files that name it."""

    def __init__(self, binaries, folder, bucket, count=1, settings=()):
        self.cluster = Cluster(binaries, folder, [*site_settings(count), *SETTINGS, *TIERING, *bucket, *settings], count=count)
        super().__init__(folder, self.cluster.brokers, self.cluster.zookeeper)

    def stop(self):
        """Stops the brokers."""
        for broker in self.brokers:
            broker.stop()

    def restart(self, *settings):
        self.stop()
        for broker in self.brokers:
            broker.settings += settings
        self.start()

    def leader(self, place):
        self.offset(place)
        return self.brokers[self.router.routes["leader", place]]

    def elect(self, place, broker):
        """Makes a replica that is in sync the preferred one, and the leader."""
        topic, partition = split(place)
        replicas = sorted((each.id for each in self.brokers), key=lambda number: number != broker.id)
        self.router.call(CONTROLLER, "AlterPartitionReassignments", 0,
                         topics=[dict(name=topic, partitions=[dict(partition_index=partition, replicas=replicas)])])

        def leads():
            self.cluster.tool("kafka-leader-election.sh", "--election-type", "preferred", "--topic", topic, "--partition", str(partition))
            return self.leader(place) is broker
        wait(leads, f"broker {broker.id} leads {place}")

    def offset(self, place, which=-1):
        topic, partition = split(place)
        return values_of(self.router.call(("leader", place), "ListOffsets", 11 if which == EARLIEST_PENDING else 9, replica_id=-1, topics=[
            dict(name=topic, partitions=[dict(partition_index=partition, timestamp=which)])]), "offset")[0]

    def prefix(self, place):
        """Of the keys of a partition's objects."""
        topic, partition = split(place)
        topic_id = base64.urlsafe_b64encode(self.topics()[topic]["topic_id"]).decode().rstrip("=")
        return f"{self.cluster_id()}/0/topics/{topic_id}/{partition}/"

    def fill(self, place, segments=10):
        """Writes about so many small segments, and enters their records in the ledger."""
        producer = self.producer()
        for _ in range(2 * segments):
            producer.send(place, KEYS)

    def await_remote(self, place, brokers=None):
        """Waits until these replicas, or all, have nothing but the active segment. Returns the leader's local start."""
        for broker in brokers or self.brokers:
            wait(lambda broker=broker: len(local_segments(broker, place)) == 1, f"broker {broker.id} keeps one segment of {place}")
        return self.offset(place, EARLIEST_LOCAL)

    def await_local(self, place):
        """Waits until every replica has the whole log on its disk."""
        start = self.offset(place, EARLIEST)
        for broker in self.brokers:
            wait(lambda broker=broker: not (broker.data / place / "millrace-tiered").exists() and
                 min(local_segments(broker, place)) <= start, f"broker {broker.id} has all of {place}")

    def await_log(self, pattern, *brokers):
        """Waits until one of these brokers, or any, has logged a line that matches, and returns it."""
        def line():
            return re.search(f".*(?:{pattern}).*", "".join(broker.log_text(1 << 30) for broker in brokers or self.brokers))
        return wait(line, f"a broker logs '{pattern}'")[0]

    def assert_whole(self, place, *replicas):
        """The leader, or each of these brokers, serves exactly the records of the ledger, with both isolation levels."""
        start = self.ledger.starts.get(place, 0)
        for target in [("broker", broker.id) for broker in replicas] or [("leader", place)]:
            def is_current(target=target):
                found = self.router.until(f"{target} serves {place}", lambda: self.router.fetch(target, place, start, 1))
                return found["last_stable_offset"] >= self.ledger.end(place)
            wait(is_current, f"{target} has the end of {place}")
            for committed, wanted in (False, self.ledger.kept(place)), (True, self.ledger.visible(place)):
                found = self.router.until(f"{place} is read", lambda t=target, c=committed: self.router.read(t, place, start, c))
                same_records(f"{place} at {target}", found, triples(wanted))

    def lower(self):
        """One run of the command that lowers the level."""
        return self.cluster.tool("kafka-features.sh", "downgrade", "--feature", f"{TIER_FEATURE}=0")


def hold(site, *words):
    site.cluster.tool("kafka-configs.sh", "--alter", "--entity-type", "brokers", "--entity-default", *words).check_returncode()


def end_hold(site):
    """Waits until retention is held, and ends that."""
    describe = "kafka-configs.sh", "--describe", "--entity-type", "brokers", "--entity-default"
    wait(lambda: "millrace.retention.hold=true" in site.cluster.tool(*describe).stdout, "retention is held")
    eventually(lambda: hold(site, "--delete-config", "millrace.retention.hold") or True, PATIENCE_SECONDS, what="the hold ends",
               ignore=subprocess.CalledProcessError)


def local_segments(broker, place):
    """Each file by its first offset, in order."""
    return {int(file.stem): file for file in sorted((broker.data / place).glob("*.log"))}


def remote_segments(store, prefix):
    """The first offset and the key of each segment of a partition, in order."""
    return [(int(key.rpartition("/")[2][:20]), key) for key in sorted(store.objects(prefix + "segments/"))]
