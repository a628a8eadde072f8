"""The row about the counters of load. Its function takes a Testbed and yields the figures of one pair after the other."""
import itertools
import subprocess

from everyday_loads import following
from kafka_load import SECONDS
from latency_loads import can_count_calls

# The name of the figure that goals.py reads.
COUNTERS_PERCENT = "counters of load, % of the broker's CPU"
PARTITIONS, BATCHES_PER_REQUEST = 1000, 50


def load_counters(bed):
    """The counters cannot be switched off, and two runs differ by more than they cost. So this takes their share of perf's samples."""
    if not can_count_calls():
        yield from itertools.repeat({})
    file = bed.folder / "samples"
    record = ["perf", "record", "--quiet", "--no-buildid", "--event", "cpu-clock", "--freq", "10000", "--output", file,
              "--pid", str(bed.first.process.pid), "--"]
    requests = 2000 if bed.options.quick else 5000
    while True:
        with (bed.scratch("counted", 1, [[0]] * PARTITIONS) as topics,
              following(bed, bed.first.address, topics[0], 1, requests * BATCHES_PER_REQUEST) as wait):
            streams, meter = bed.streams(topics, 1, BATCHES_PER_REQUEST), bed.meter()
            bed.send(streams, SECONDS, 5, bytes_max=requests * len(streams[0][1][0]), launcher=record)
            usage = meter.stop()
            wait()
        samples = subprocess.run(["perf", "script", "--input", file, "--fields", "ip,sym"], capture_output=True, text=True,
                                 check=True).stdout.splitlines()
        if not (counted := sum("broker::load::" in sample for sample in samples)):
            raise RuntimeError("perf has no sample in broker::load; the broker must have its symbols")
        yield {COUNTERS_PERCENT: 100 * counted / len(samples), "samples": len(samples), **usage.side_figures()}
