"""Brokers with a directory as its bucket, and a topic t whose only partition is mostly there."""
import json

from harness.kafka_cluster import Cluster
from harness.waiting import eventually

SECONDS = 60


class TieredCluster(Cluster):
    """A record of the usual size gets a segment of its own."""

    def __init__(self, binaries, folder, count=1):
        self.bucket = folder / "bucket"
        self.bucket.mkdir()
        super().__init__(binaries, folder, count=count, settings=[
            "min.insync.replicas=1", "default.replication.factor=1", "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
            "zookeeper.session.timeout.ms=2000", "remote.log.storage.system.enable=true", f"millrace.bucket.url=file://{self.bucket}",
            "remote.log.manager.task.interval.ms=100"])
        self.broker = self.brokers[0]
        self.directory = self.broker.data / "t-0"

    def create_topic(self, *options):
        settings = ("remote.storage.enable=true", "segment.bytes=1500", "local.retention.bytes=1500")
        self.topics("--create", "--topic", "t", *(f"--config={setting}" for setting in settings), *options).check_returncode()

    def write(self, count, size=1000):
        self.kcat("-P", "-t", "t", "-X", "batch.num.messages=1", lines=("r" * size + "\n") * count).check_returncode()

    def offset(self, time):
        """What kafka-get-offsets.sh prints for the partition, or None."""
        done = self.tool("kafka-get-offsets.sh", "--topic", "t", "--time", time)
        return int(done.stdout.removeprefix("t:0:")) if done.stdout else None

    def wait_for_bucket(self, end):
        """Until the last two records are all that is on the disk."""
        eventually(lambda: (self.offset("latest-tiered"), self.offset("earliest-local")) == (end - 2, end - 2), SECONDS, 0.05,
                   what=f"the bucket has the records below {end - 1}")

    def objects(self, kind):
        """The files of the manifests, the pages or the segments, oldest first."""
        return sorted(self.bucket.glob(f"*/0/topics/*/0/{kind}/*"))

    def status(self):
        return json.loads(self.broker.admin("/v1/status"))
