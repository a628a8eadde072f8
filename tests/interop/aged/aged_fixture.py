#!/usr/bin/env python3
"""The aged cluster has the history that its fixture promises, and the checker reports each change that the ledger does not know.

Usage: aged_fixture.py BIN [PROCEDURE…].
"""
import copy
import sys

from harness.clients.aged_clients import SCRAM_SHA_512, Producer, TransactionalProducer, Worker, offsets_request, salted
from harness.clients.aged_router import CONTROLLER
from harness.scenarios.aged_checker import check, faults_of
from harness.scenarios.aged_cluster import BALANCES, BROKER, PROTECTED_TOPIC, TOPIC
from harness.scenarios.aged_ledger import ABORTED, COMMITTED, OPEN
from harness.servers.aged_processes import aged_processes, run_procedures

# Every wait of the checker runs out in this test.
PATIENCE_SECONDS = 0.2


def history(binaries):
    with aged_processes(binaries, features=False) as aged:
        outcomes = {record["outcome"] for record in aged.ledger.records["transfers-1"]}
        assert outcomes == {COMMITTED, ABORTED, OPEN}, outcomes
        logs = [aged.router.until("a replica is read", lambda broker=broker: aged.router.batches(("broker", broker), BALANCES))
                for broker in aged.ledger.replicas(BALANCES)]
        markers = [sum(batch.is_abort_marker for batch in log) for log in logs]
        assert markers[0] == markers[1] < markers[2], f"the replicas have {markers} abort markers"
        assert max(aged.ledger.epochs.values()) > 0 and aged.ledger.readers
        check(aged, "without the features of Kafka 4")
        aged.compact()
        aged.roll()
        check(aged, "after a compaction and a rolling restart")


def write_unknown(aged, ledger):
    """Returns the parts of the checker that have to notice these writes, which go into another ledger."""
    router = aged.new_router()
    producer = Producer(router, ledger)
    producer.send("events-0", ["unknown"])
    producer.send("profiles-0", [], deleted=["bob"])
    TransactionalProducer(router, ledger, "hanging").send("transfers-0", ["unknown"])
    producer.send("jobs-0", ["unknown"])
    Worker(router, ledger, "workers", "jobs").consume()
    router.call(("group", "audit-of-payer-1"), "OffsetCommit", 8, group_id="audit-of-payer-1", topics=offsets_request({"events-0": 0}))
    router.call(("leader", "history-0"), "DeleteRecords", 1, timeout_ms=30_000,
                topics=[dict(name="history", partitions=[dict(offset=1)])])
    aged.alter(TOPIC, "jobs", {"retention.ms": "999999999"})
    return [*(f"records of {place} on broker {broker}" for place in ("events-0", "profiles-0", "transfers-0", "history-0")
              for broker in ledger.brokers), "queue of workers", "offsets of audit-of-payer-1", "settings of jobs"]


def faults(binaries):
    def expect(parts):
        found = faults_of(aged, clients=False, patience=PATIENCE_SECONDS)
        missing = [part for part in parts if not any(part in fault for fault in found)]
        assert not missing, f"the checker does not report {missing}, but only {found}"
        print(f"ok: the checker reports: {', '.join(parts)}", flush=True)

    with aged_processes(binaries) as aged:
        check(aged, "before the changes")
        ledger, user = aged.ledger, next(iter(aged.ledger.passwords))

        # One replica loses a closed segment, and the list that would make it repair that. Readers skip the gap without an error.
        aged.nodes.stop(2)
        lost = aged.nodes.segments(2, "transfers-1")[1]
        for file in [*lost.parent.glob(f"{lost.stem}.*"), lost.with_name("millrace-segments")]:
            file.unlink()
        aged.nodes.start(2)
        aged.settle()
        aged.alter(BROKER, "0", {"message.max.bytes": None})
        aged.router.call(CONTROLLER, "DeleteAcls", filters=[dict(resource_type_filter=TOPIC, resource_name_filter=PROTECTED_TOPIC,
                                                                 principal_filter=None, host_filter=None, operation=1, permission_type=1)])
        aged.router.call(CONTROLLER, "AlterUserScramCredentials", upsertions=[
            dict(name=user, mechanism=SCRAM_SHA_512, iterations=4096, salt=b"salt", salted_password=salted("another", b"salt"))])
        # The ledger claims an outcome, an epoch and a producer id that the cluster does not have.
        [record for record in ledger.records[BALANCES] if record["outcome"] == ABORTED][-1]["outcome"] = COMMITTED
        ledger.producer_ids.append(ledger.producer_ids[0])
        ledger.epochs[f"{ledger.topics['moved']['id']}-0"] += 100
        expect(["records of transfers-1 on broker 2", "overrides of broker '0'", "the ACLs", f"{user} can authenticate",
                "the latest value of each key", "given out twice", "moved-0 went back"])

        aged.router.call(CONTROLLER, "AlterClientQuotas", entries=[
            dict(entity=[dict(entity_type="user", entity_name=user)], ops=[dict(key="producer_byte_rate", remove=True)])])
        expect([*write_unknown(aged, copy.deepcopy(ledger)), "the quotas"])
        aged.nodes.stop(2)
        expect(["all replicas are in sync"])


if __name__ == "__main__":
    sys.exit(run_procedures("aged_fixture", [history, faults], sys.argv[1], sys.argv[2:]))
