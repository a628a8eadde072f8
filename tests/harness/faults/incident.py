"""Stages problems in a cluster of two brokers, and checks that a console names them."""
import time

from harness.clients.kafka_asker import batch
from harness.kafka_messages import Caller, errors_of
from harness.waiting import eventually

SETTINGS = ["offsets.topic.num.partitions=1", "offsets.topic.replication.factor=2", "transaction.state.log.num.partitions=1",
            "transaction.state.log.replication.factor=2", "transaction.state.log.min.isr=1", "min.insync.replicas=1"]
TRANSACTIONAL = 0x10


class Incident:
    def __init__(self, cluster, console, checks):
        self.cluster = cluster
        self.console = console
        self.checks = checks
        self.equal = self.checks.equal

    def call(self, api, version, **request):
        """The answer of the broker that can serve the request."""
        def attempt():
            for broker in self.cluster.brokers:
                with Caller(broker.port) as caller:
                    if not errors_of(response := caller.call(api, version, **request)):
                        return response
            return None
        return eventually(attempt, what=f"{api} succeeds")

    def tool(self, name, *words):
        done = self.cluster.tool(name, *words)
        assert done.returncode == 0, done.stdout + done.stderr

    def produce(self, topic, records, **request):
        self.call("Produce", 8, acks=-1, timeout_ms=10_000, topics=[{"name": topic, "partitions": [{"index": 0, "records": records}]}],
                  **request)

    def commit(self, group, **offsets):
        topics = [{"name": name, "partitions": [{"partition_index": 0, "committed_offset": at}]} for name, at in offsets.items()]
        self.call("OffsetCommit", 7, group_id=group, topics=topics)

    def group(self, name):
        return self.console.get("group", id=name).get("group", {})

    def names(self, what, *words):
        def holds():
            return any(all(word in problem["message"] for word in words) for problem in self.console.get("overview")["problems"])
        eventually(holds, what=what)
        self.checks.check(what, True)

    def fill(self):
        for name, replicas in ("payments", "0:1"), ("single", "1"), ("ledger", "0"), ("trimmed", "0"):
            self.tool("kafka-topics.sh", "--create", "--topic", name, "--replica-assignment", replicas,
                      "--config", "retention.ms=604800000")
        self.tool("kafka-topics.sh", "--create", "--topic", "table", "--replica-assignment", "0", "--config", "cleanup.policy=compact")
        for name, count in ("payments", 10), ("single", 1000), ("trimmed", 30):
            self.cluster.kcat("-P", "-t", name, lines="\x1b[31mred\x1b[0m \u202etext\n" * count)
        for kind in 0, 1:
            self.call("FindCoordinator", 2, key="any", key_type=kind)
        self.commit("wide", payments=0, single=0)
        eventually(lambda: self.group("wide").get("lag") == 1010, what="the whole lag is shown")
        eventually(lambda: self.console.get("overview")["health"] == "ok", what="an idle group is no problem")
        eventually(lambda: self.console.get("topic", name="payments")["topic"]["cleanup_policy"] == "delete", what="retention is shown")

    def transactions(self):
        producer = self.call("InitProducerId", 1, transactional_id="tx", transaction_timeout_ms=600_000)
        ids = producer["producer_id"], producer["producer_epoch"]
        for sequence, commits in enumerate([True, False, None]):
            self.call("AddPartitionsToTxn", 1, v3_and_below_transactional_id="tx", v3_and_below_producer_id=ids[0],
                      v3_and_below_producer_epoch=ids[1], v3_and_below_topics=[{"name": "ledger", "partitions": [0]}])
            self.produce("ledger", batch(TRANSACTIONAL, when=int(time.time() * 1000), producer=(*ids, sequence)), transactional_id="tx")
            if commits is not None:
                self.call("EndTxn", 1, transactional_id="tx", producer_id=ids[0], producer_epoch=ids[1], committed=commits)
        self.produce("ledger", batch(when=int(time.time() * 1000)))
        for start in "oldest", "newest":
            records = self.console.get("records", topic="ledger", **{"from": start})["records"]
            self.equal(f"the {start} records show what became of their transactions", [one.get("transaction") for one in records],
                       ["committed", "aborted", "open", None])
        self.commit("reader", ledger=4)
        self.names("an open transaction stalls a group", "reader", "transaction", "ledger-0")

    def offsets_outside(self):
        self.commit("ahead", trimmed=1_000_000)
        self.commit("late", trimmed=5)
        self.call("DeleteRecords", 1, timeout_ms=10_000, topics=[{"name": "trimmed", "partitions": [{"partition_index": 0, "offset": 20}]}])
        self.names("an offset beyond the end", "ahead", "beyond the end")
        self.names("records that were deleted unread", "late", "15 records")
        self.equal("their lags", [self.group(name)["lag"] for name in ("ahead", "late")], [None, 10])

    def hold(self):
        self.tool("kafka-configs.sh", "--alter", "--broker-defaults", "--add-config", "millrace.retention.hold=true")
        self.names("retention is on hold", "on hold on brokers 0, 1")
