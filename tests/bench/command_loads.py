"""The row about the short commands. Its function takes a Testbed and yields the figures of one pair after the other."""
import itertools
import time

from kafka_load import MESSAGE_BYTES, SECONDS
from loads import PARTITIONS, replicas_on
from processes import output_of

# The names of the figures that goals.py reads.
STATUS_SECONDS, LIST_SECONDS = "millrace status, s", "millrace topics list, s"
WIDE_TO_KCAT, LONG_TO_KCAT = "many partitions: time, to kcat", "many records: time, to kcat"


def seconds_of(command, bytes_min=1):
    """From the start of a program to its end. It prints into a pipe."""
    began = time.monotonic()
    (printed,) = output_of(["bash", "-o", "pipefail", "-c", '"$@" | wc -c', "bash", *command])
    if int(printed) < bytes_min:
        raise RuntimeError(f"{' '.join(map(str, command))} printed {printed} bytes instead of at least {bytes_min}")
    return time.monotonic() - began


def short_commands(bed):
    """One topic has 10,000 partitions with one record each, and another has 60 MB in twelve partitions."""
    def millrace(*words):
        return [bed.binaries / "millrace", *words, "--bootstrap-server", bed.first.address]

    def consume(name, topic, records, order):
        commands = [("millrace consume", millrace("consume", topic, "-e")),
                    ("kcat", ["kcat", "-C", "-b", bed.first.address, "-t", topic, "-e", "-q"])]
        times = {program: seconds_of(command, records * (MESSAGE_BYTES + 1)) for program, command in commands[::order]}
        return {**{f"{name}: {program}, s": seconds for program, seconds in times.items()},
                f"{name}: time, to kcat": times["millrace consume"] / times["kcat"]}

    partitions = 1000 if bed.options.quick else 10_000
    (wide,), (long,) = bed.create("wide", 1, [[0]] * partitions), bed.create("long", 1, replicas_on(bed))
    # With 100,000 messages or 64 MB in its queue, librdkafka pauses for a second, which would hide its speed.
    records = PARTITIONS + 16 * bed.send(bed.streams([long], 16, 1, PARTITIONS), SECONDS, 5, bytes_max=60_000_000).requests
    bed.settle()
    for order in itertools.cycle((1, -1)):
        meter = bed.meter()
        yield {STATUS_SECONDS: seconds_of(millrace("status")), LIST_SECONDS: seconds_of(millrace("topics", "list")),
               **consume("many partitions", wide, partitions, order), **consume("many records", long, records, order),
               **meter.stop().side_figures()}
