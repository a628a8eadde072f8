#!/usr/bin/env python3
"""docs/operations/damage.md on an aged cluster. After each repair, the repaired replicas lead, compact and restart.

Usage: aged_damage.py BIN [PROCEDURE…].
"""
import json
import sys

from harness.clients.aged_router import CONTROL, PATIENCE_SECONDS, TRANSACTIONAL, NotYet, decode_batches
from harness.scenarios.aged_checker import check
from harness.scenarios.aged_cluster import BALANCES
from harness.scenarios.aged_ledger import place_of
from harness.servers.aged_processes import aged_processes, flip, run_procedures
from harness.waiting import eventually

MAGIC_POSITION = 16
INTERNAL_TOPICS = ("__consumer_offsets", "__transaction_state", "__share_group_state")


def is_plain(batch):
    """A tombstone that only the damaged replica still had cannot be restored, as the page says."""
    return not batch.attributes & TRANSACTIONAL and batch.records and all(value is not None for _, _, value in batch.records)


def is_marker(batch):
    return batch.attributes & CONTROL and batch.records


def damage(nodes, broker, place, choose):
    """Damages one chosen batch in each segment, in its header or in a record by turns. It spares the last batch of the log, whose
    damage would pass for a torn write."""
    segments = [(file, decode_batches(file.read_bytes())) for file in nodes.segments(broker, place) if file.stat().st_size]
    count = 0
    for file, batches in segments:
        if chosen := [batch for batch in batches if choose(batch) and batch is not segments[-1][1][-1]]:
            batch = chosen[len(chosen) // 2]
            flip(file, batch.position + (batch.size - 2 if count % 2 else MAGIC_POSITION))
            count += 1
    return count


def await_repair(aged, broker, places, count):
    """A consumer finds the damage, and gets CORRUPT_MESSAGE until it is repaired."""
    def is_repaired():
        for place in places:
            aged.router.batches(("broker", broker), place)
        damaged, repaired = (aged.nodes.figure(broker, f"millrace_broker_log_{name}")
                             for name in ("damaged_segments", "repaired_segments_total"))
        if damaged or repaired < count:
            raise NotYet(f"{damaged} segments are damaged, and {repaired} of {count} are repaired")
    aged.router.until(f"broker {broker} repairs its segments", is_repaired)
    assert "is damaged at position" in aged.nodes.log_of(broker)


def go_on(aged, broker):
    aged.prefer(broker)
    check(aged, "the repaired replicas lead")
    aged.compact()
    check(aged, "they have been compacted", clients=False)
    aged.nodes.stop(broker)
    aged.nodes.expect(0, "verify", aged.nodes.brokers[broker].data)
    aged.nodes.start(broker)
    aged.prefer(broker)
    check(aged, "their broker has restarted")


def repair(aged, broker, places, choose):
    aged.nodes.stop(broker)
    count = sum(damage(aged.nodes, broker, place, choose) for place in places)
    aged.nodes.start(broker)
    await_repair(aged, broker, places, count)
    go_on(aged, broker)


def less_compacted(binaries):
    """The other replicas have dropped the tombstones and the markers around the damage."""
    with aged_processes(binaries) as aged:
        repair(aged, aged.ledger.replicas(BALANCES)[-1], [BALANCES], is_plain)


def dropped_markers(binaries):
    """The other replicas have dropped the damaged markers themselves."""
    with aged_processes(binaries) as aged:
        repair(aged, aged.ledger.replicas(BALANCES)[-1], [BALANCES], lambda batch: batch.is_abort_marker)


def more_compacted(binaries):
    """One of the other replicas still has old values and aborted records in the damaged ranges, and it leads."""
    with aged_processes(binaries) as aged:
        cleaned, _, uncleaned = aged.ledger.replicas(BALANCES)
        aged.prefer(uncleaned)
        repair(aged, cleaned, [BALANCES, "profiles-0"], lambda batch: batch.records)


def transactions(binaries):
    with aged_processes(binaries) as aged:
        repair(aged, 1, aged.ledger.places("transfers"), is_marker)


def transactions_after_a_kill(binaries):
    """The start after a kill builds the state of the producers from a segment whose commit marker is damaged."""
    with aged_processes(binaries, settings=["millrace.journal.enable=false", "log.flush.offset.checkpoint.interval.ms=100"]) as aged:
        aged.configure_topic("transfers", {"segment.bytes": "1000000"})
        aged.prefer(0)
        for payer in aged.payers:
            payer.end(commit=True)
            aged.pay(payer, commit=True)
        check(aged, "all transactions have ended", clients=False)
        last = aged.producer.send("transfers-0", ["after"])[0]["offset"]
        checkpoint = aged.nodes.brokers[1].data / "recovery-point-offset-checkpoint"
        eventually(lambda: f"transfers 0 {last + 1}\n" in checkpoint.read_text(), PATIENCE_SECONDS, what="the recovery point is stored")
        aged.nodes.brokers[1].kill()
        assert damage(aged.nodes, 1, "transfers-0", lambda batch: is_marker(batch) and batch.first == last - 1) == 1
        aged.nodes.start(1)
        await_repair(aged, 1, ["transfers-0"], 1)
        go_on(aged, 1)


def internal_topics(binaries):
    with aged_processes(binaries) as aged:
        repair(aged, 1, [place_of(topic, index) for topic in INTERNAL_TOPICS for index in range(2)], lambda batch: batch.records)


def no_intact_replica(binaries):
    """The records up to the next segment are deleted. An aborted transaction begins among them and ends after them."""
    with aged_processes(binaries) as aged:
        nodes, place = aged.nodes, "transfers-1"
        nodes.stop()
        for broker in nodes.all:
            flip(nodes.segments(broker, place)[0], 70)
        nodes.start()
        start = max(int(nodes.segments(broker, place)[1].stem) for broker in nodes.all)
        aged.settle()
        order = nodes.folder / "delete.json"
        order.write_text(json.dumps({"version": 1, "partitions": [{"topic": "transfers", "partition": 1, "offset": start}]}))
        assert f"low_watermark: {start}" in nodes.must("kafka-delete-records.sh", "--offset-json-file", str(order))
        aged.ledger.starts[place] = start
        go_on(aged, 1)


if __name__ == "__main__":
    sys.exit(run_procedures("aged_damage", [less_compacted, dropped_markers, more_compacted, transactions, transactions_after_a_kill,
                                            internal_topics, no_intact_replica], sys.argv[1], sys.argv[2:]))
