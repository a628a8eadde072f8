"""The row of `make bench` about transactions: librdkafka's producers write 100 messages of 1 KiB in each, to three brokers that hold every
partition and acknowledge from the page cache. A commit is timed from the acknowledgement of the messages, with one producer."""
import contextlib
import itertools

from broker_cluster import SPREAD
from brokers import percentile, start_cluster
from kafka_load import MESSAGE_BYTES
from processes import outputs_of, warm_up

MESSAGES = 100  # of a transaction of kafka_bench
PRODUCERS = 4


def commit_micros(command, producers):
    """The sorted times of all commits of so many producers side by side."""
    return sorted(int(word) for words in outputs_of(command, producers) for word in words)


def measure_transactions(binaries, jars, quick):
    """Yields the figures of one pair after the other. jars: of Apache Kafka, or None for our brokers."""
    def transact(producers, for_seconds):
        """The times of the commits, and the Usage."""
        with cluster.scratch("load", 1, SPREAD[:3]) as (topic,):
            meter = cluster.meter()
            return commit_micros([binaries.parent / "tests/kafka_bench", "transact", cluster.first.address, topic, str(for_seconds),
                                  str(MESSAGE_BYTES)], producers), meter.stop()

    seconds = 1 if quick else 3
    with contextlib.ExitStack() as stack:
        cluster = start_cluster(stack, binaries, jars, 3, False, ["transaction.state.log.num.partitions=6"])
        warm_up((transact(PRODUCERS, seconds)[1].side_figures() for _ in itertools.count()), 0 if quick else 120)
        while True:
            alone, _ = transact(1, seconds)
            together, usage = transact(PRODUCERS, seconds)
            yield {"1 producer, msg/s": len(alone) * MESSAGES / seconds,
                   f"{PRODUCERS} producers, msg/s": len(together) * MESSAGES / seconds,
                   "cpu us a transaction": usage.servers / len(together) * 1e6, **usage.side_figures(),
                   "commit, p50 us": percentile(alone, 0.5), "commit, p99 us": percentile(alone, 0.99)}
