"""The row of `make bench` about transactions: librdkafka's producers write 100 messages of 1 KiB in each, to three brokers that hold every
partition and acknowledge from the page cache. A commit is timed from the acknowledgement of the messages, with one producer."""
import contextlib
import subprocess

from brokers import Cluster, percentile
from kafka_load import MESSAGE_BYTES
from processes import PROGRAM_SECONDS

MESSAGES = 100  # of a transaction of kafka_bench
PRODUCERS = 4


def commit_micros(command, producers):
    """The sorted times of all commits of so many producers side by side."""
    processes = [subprocess.Popen(command, stdout=subprocess.PIPE, text=True) for _ in range(producers)]
    try:
        outputs = [process.communicate(timeout=PROGRAM_SECONDS)[0] for process in processes]
    finally:
        for process in processes:
            process.kill()
    if any(process.returncode != 0 for process in processes):
        raise RuntimeError("a producer failed")
    return sorted(int(line) for output in outputs for line in output.split())


def measure_transactions(binaries, jars, quick):
    """jars: of Apache Kafka, or None for our brokers."""
    seconds, warm_up_seconds = (1, 1) if quick else (4, 15 if jars else 1)
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack, binaries, jars, 3, False, ["transaction.state.log.num.partitions=6"])
        topic, = cluster.create("load", 1, [[0, 1, 2], [1, 2, 0], [2, 0, 1]])

        def transact(producers, for_seconds):
            return commit_micros([binaries.parent / "tests/kafka_bench", "transact", cluster.first.address, topic, str(for_seconds),
                                  str(MESSAGE_BYTES)], producers)

        transact(PRODUCERS, warm_up_seconds)
        cluster.settle(2)
        alone, before = transact(1, seconds), cluster.cpu_seconds()
        together = transact(PRODUCERS, seconds)
        return {"1 producer, msg/s": len(alone) * MESSAGES / seconds, f"{PRODUCERS} producers, msg/s": len(together) * MESSAGES / seconds,
                "cpu us a transaction": (cluster.cpu_seconds() - before) / len(together) * 1e6,
                "commit, p50 us": percentile(alone, 0.5), "commit, p99 us": percentile(alone, 0.99)}
