#!/usr/bin/env python3
"""What groups do, and what the broker logs, after they have lost their state, their records, an offset or their feature levels.

Usage: broker_queue_losses.py BIN [CASE]...
"""
import pathlib
import shutil
import subprocess
import sys

from harness.clients.kafka_asker import batch
from harness.kafka_cluster import PROGRESS_SECONDS
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import WITH_FEATURES, Checks, pair
from harness.waiting import eventually, holds_within

STATE = "__share_group_state"
SETTINGS = [*WITH_FEATURES, "millrace.new.cluster.features=false", "offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0",
            "transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]
ACCEPT, INVALID_REQUEST = 1, 42
checks = Checks("broker_queue_losses")


class Site:
    """One broker at level 0, with three records in the topic jobs."""

    def __init__(self, binaries, coordinator, broker):
        self.binaries, self.coordinator, self.broker = binaries, coordinator, broker
        topics = [{"name": "jobs", "num_partitions": 1, "replication_factor": 1}]
        self.topic_id = values_of(self.served("CreateTopics", 7, timeout_ms=30_000, topics=topics), "topic_id")[0]
        self.served("FindCoordinator", 3, key="workers", key_type=0)
        record = [{"name": "jobs", "partitions": [{"records": batch(value=b"job")}]}]
        for _ in range(3):
            self.served("Produce", 9, acks=-1, timeout_ms=30_000, topics=record)

    def call(self, api, version=None, /, **request):
        with Caller(self.broker.port) as caller:
            return caller.call(api, version, **request)

    def served(self, api, version=None, /, **request):
        """Repeats the request until it has no error."""
        return eventually(lambda: not errors_of(answer := self.call(api, version, **request)) and answer, PROGRESS_SECONDS, what=api)

    def features(self, *words):
        command = [self.binaries / "kafka-features.sh", "--bootstrap-server", self.broker.address, *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)

    def raise_levels(self):
        self.features("upgrade", "--release-version", "4.4").check_returncode()

    def copy_coordinator(self, source, target):
        """Copies one folder of the coordinator over another while the cluster is stopped, as a volume snapshot does."""
        self.broker.stop()
        self.coordinator.stop()
        shutil.rmtree(self.coordinator.folder / target, ignore_errors=True)
        shutil.copytree(self.coordinator.folder / source, self.coordinator.folder / target)
        self.coordinator.start()
        self.broker.start()

    def beat(self, epoch):
        return self.served("ShareGroupHeartbeat", 1, group_id="workers", member_id="a", member_epoch=epoch, subscribed_topic_names=["jobs"])

    def work(self, finished, expects_records=True):
        """A member joins, fetches, accepts the records up to the offset `finished`, and leaves. Returns the offsets that it got."""
        eventually(lambda: values_of(self.beat(0), "topic_id"), PROGRESS_SECONDS, what="an assignment")

        def attempt():
            with Caller(self.broker.port) as member:
                def ask(api, epoch, batches, **fields):
                    topics = [{"topic_id": self.topic_id, "partitions": [{"partition_index": 0, "acknowledgement_batches": batches}]}]
                    return member.call(api, group_id="workers", member_id="a", share_session_epoch=epoch, topics=topics, **fields)
                answer = ask("ShareFetch", 0, [], max_wait_ms=200, min_bytes=1, max_records=10)
                got = [offset for ranges in values_of(answer, "acquired_records") for each in ranges
                       for offset in range(each["first_offset"], each["last_offset"] + 1)]
                if got:
                    ask("ShareAcknowledge", 1, [{"first_offset": got[0], "last_offset": finished, "acknowledge_types": [ACCEPT]}])
                return got
        got = holds_within(attempt, PROGRESS_SECONDS, 0.05) if expects_records else attempt()
        self.beat(-1)
        return got

    def start_queue(self, finished):
        topics = [{"topic_name": "jobs", "partitions": [{"partition_index": 0, "start_offset": 0}]}]
        self.served("AlterShareGroupOffsets", group_id="workers", topics=topics)
        checks.equal("a queue delivers its records", self.work(finished), [0, 1, 2])

    def check_log(self, what, text):
        checks.check(what, holds_within(lambda: text in self.broker.log_text(1 << 20), PROGRESS_SECONDS), self.broker.log_text())


def lost_state(site):
    site.raise_levels()
    site.copy_coordinator("data", "backup")
    site.start_queue(finished=0)
    checks.equal(f"{STATE} cannot be deleted",
                 errors_of(site.call("DeleteTopics", 5, topic_names=[STATE], timeout_ms=30_000)), {INVALID_REQUEST})
    site.copy_coordinator("backup", "data")
    checks.equal("after a restore from before that topic, the queue starts at the beginning", site.work(2), [0, 1, 2])
    site.check_log("the broker names the group", "group workers: it reads partitions from their beginning, so finished records are "
                                                 f"delivered again, because {STATE} has lost the state of 1 ")
    topics = [{"topic_id": site.topic_id, "partitions": [{"partition_index": 0, "acknowledgement_batches": []}]}]
    refusal = str(site.call("ShareFetch", group_id="idle", member_id="a", share_session_epoch=0, topics=topics, max_wait_ms=5000,
                            min_bytes=1, max_records=1))
    checks.check("a fetch without state is told of both causes", "not assigned to the group, or its state was lost" in refusal, refusal)


def lost_records(site):
    site.raise_levels()
    site.start_queue(finished=2)
    site.broker.stop()
    shutil.rmtree(site.broker.data / "jobs-0")
    site.broker.start()
    holds_within(lambda: site.work(2, expects_records=False) or "loads_beyond_end_total 0" not in site.broker.admin("/metrics"),
                 PROGRESS_SECONDS)
    site.check_log("a queue beyond the end of its log is named",
                   "share group workers has finished offsets of jobs-0 up to 2, but the log ends at 0")


def lost_levels(site):
    site.copy_coordinator("data", "backup")
    site.raise_levels()
    site.start_queue(finished=0)
    site.served("ConsumerGroupHeartbeat", 1, group_id="readers", member_id="a", member_epoch=0, rebalance_timeout_ms=10_000,
                subscribed_topic_names=["jobs"], topic_partitions=[])
    site.served("ConsumerGroupHeartbeat", 1, group_id="readers", member_id="a", member_epoch=-1)
    site.broker.stop()
    (site.broker.data / "millrace-history").unlink()  # a broker that remembers the levels raises them again
    site.copy_coordinator("backup", "data")
    for feature in ("group", "share"):
        site.check_log(f"the broker says how to raise {feature}.version", f"kafka-features.sh upgrade --feature {feature}.version=1")
    refused = site.features("downgrade", "--release-version", "3.9")
    checks.check("lowering is refused for the share group",
                 refused.returncode == 1 and "workers" in refused.stdout + refused.stderr, refused)
    checks.equal("an unsafe lowering succeeds", site.features("downgrade", "--release-version", "3.9", "--unsafe").returncode, 0)
    checks.equal("it leaves a classic group only", values_of(site.served("ListGroups", 5), "group_type"), ["classic"])


def lost_offset(site):
    site.served("FindCoordinator", 3, key="payer", key_type=1)
    answer = site.served("InitProducerId", 4, transactional_id="payer", transaction_timeout_ms=60_000, producer_id=-1, producer_epoch=-1)
    ids = {"transactional_id": "payer", "group_id": "payers",
           "producer_id": answer["producer_id"], "producer_epoch": answer["producer_epoch"]}
    site.served("AddOffsetsToTxn", 3, **ids)
    site.served("TxnOffsetCommit", 2, **ids, topics=[{"name": "jobs", "partitions": [{"partition_index": 0, "committed_offset": 1}]}])
    site.served("DeleteGroups", 2, groups_names=["payers"])
    site.check_log("an offset that is deleted in an open transaction is named",
                   "group payers: the offset of jobs-0 was deleted while producer")


def main(binaries, *only):
    binaries = pathlib.Path(binaries).resolve()
    for case in (lost_state, lost_records, lost_levels, lost_offset):
        if not only or case.__name__ in only:
            with pair(binaries / "millrace-coordinator", binaries / "millrace-broker", "queue-losses", SETTINGS) as (_, *servers):
                case(Site(binaries, *servers))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
