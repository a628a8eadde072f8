"""The goals for speed, cost and memory, and whether the results of a run meet them."""
import dataclasses
import operator

import backup_loads
import command_loads
import counter_loads
import everyday_loads
import latency_loads
import link_loads
import loads
import registry_loads
import tier_loads
from everyday_loads import CPU_PER_GB, CPU_PER_PARTITION, CPU_PER_RECORD, CPU_PER_REQUEST, CPU_PER_TRANSACTION
from group_loads import CHANGE_CPU, CHANGING_GROUP, QUEUE, RECORD_CPU
from host_probe import STALL, STALL_MILLIS
from processes import COMPILERS, QUIET_PERCENT, STOLEN, WARM_PERCENT
from results import median, show
from testbed import BASELINE, FLOOR, KAFKA_4, KAFKAS, OURS, WITH_THREADS

FROM_THE_START = "new brokers, the first windows"
THREE_BROKERS = "three brokers, full rate"
SMALL_PRODUCERS = "three brokers, 1,000 idempotent producers"
OFFSET_COMMITS = "three brokers, offset commits"
TRANSACTIONS = "three brokers, transactions"
TAIL = "three brokers, five groups at the tail"
END_TO_END = "three brokers, end to end"
TLS = "three brokers, TLS on all links"
COMPACTION = "one broker, compaction"
FULL_FETCHES = "one broker, full fetches"
COLD_READERS = "slow disk, cold readers"
DEFAULT_BATCHES = "three brokers, batches of 16 KiB"
DEFAULT_JAVA = "three brokers, Java's defaults"
LIMITED_BANDWIDTH = "limited bandwidth, batches of 16 KiB"
SLOW_SYNCS, SLOW_READS = "slow partition, syncs", "slow partition, reads"
LONE_RECORD = "three brokers, one small record"
STEADY_COMMITS = "three brokers, commits at a fixed rate"
HEADLINE = (DEFAULT_BATCHES, LIMITED_BANDWIDTH, SLOW_SYNCS, SLOW_READS, LONE_RECORD, STEADY_COMMITS, THREE_BROKERS)
COMMANDS = "short commands, 10,000 partitions"
COUNTERS = "one broker, counters of load"
STATE_LOOP = "one broker with threads, batches of 16 KiB"
BUSY_PARTITIONS = "slow disk, 500 busy"
LARGE_BATCHES = "slow disk, batches of 128 KiB"
SEARCH = "slow disk, search by time"
COORDINATORS = "coordinators, sets on three"
LINK_CATCHING_UP, LINK_LAG, LINK_PROMOTION, LINK_IDLE = (f"link, {name}" for name in ("catching up", "20 MB/s", "promotion", "idle"))
LINK_BACK = "link, copying back"
TIER_ROWS = tuple(f"tier, {name}" for name in ("uploads and reads", "producing", "new replica", "many segments", "many partitions"))
TIER_READS, TIER_PRODUCING, TIER_REPLICA, TIER_SEGMENTS, TIER_PARTITIONS = TIER_ROWS
BACKUP_LOSS, BACKUP_PARTITIONS, BACKUP_RATE, BACKUP_TIERED, BACKUP_IDLE = (
    f"backup, {name}" for name in ("lost records", "many partitions", "full rate", "tiered topics", "idle"))
BACKUP_SLOW, BACKUP_LARGE, BACKUP_DEV = (f"backup, {name}" for name in ("slow topic", "large cuts", "millrace dev"))
REGISTRY = "registry, 100,000 schemas"
PLAN = "rebalance plan, 200,000 replicas"

JAVA = "Java"  # the other system of a row with only two
SHARE_OF_DISK = "share of what the disk can write"
PEAK_MEMORY = "peak RSS of a broker, MiB"
AT_LEAST, AT_MOST = "at least", "at most"
MEETS = {AT_LEAST: operator.ge, AT_MOST: operator.le}

# These figures must not be worse than the baseline's, unless their row has other goals for its speed. 5 % are allowed for noise.
NOT_WORSE = {
    (AT_LEAST, 0.95): (loads.RATE, loads.CONSUMERS_RATE, "MB/s", "requests/s", "transactions/s", "set/s", "link: MB/s", "far link: MB/s",
                       tier_loads.READ_RATE, backup_loads.RATE, registry_loads.LOOK_UPS),
    (AT_MOST, 1.05): (loads.CPU, loads.LOOP_MICROS, loads.DEVICE_BYTES, CPU_PER_GB, CPU_PER_PARTITION, CPU_PER_RECORD, CPU_PER_REQUEST,
                      CPU_PER_TRANSACTION, CHANGE_CPU, RECORD_CPU, "p99 ms", "produce p99 ms", "start ms", "idle RSS MiB", "set, cpu us",
                      "link: CPU s/GB", link_loads.LAG_P99, link_loads.PROMOTION_SECONDS, "with the link, % of a core",
                      tier_loads.UPLOAD_CPU, tier_loads.P99_BESIDE_UPLOADS, backup_loads.HOLD_MILLIS, registry_loads.START_SECONDS,
                      registry_loads.EMPTY_MEMORY, registry_loads.MEMORY_TO_SCHEMAS)}


@dataclasses.dataclass
class Verdict:
    """`value` and `holds` are None if the run did not measure the goal."""

    goal: str
    value: float | None
    bound: str
    target: float
    remark: str = ""
    holds: bool | None = None

    def __post_init__(self):
        if self.value is not None:
            self.holds = MEETS[self.bound](self.value, self.target)


def better_kafka(results, title, name, best):
    """The name of the Kafka whose median is the best, by min or max. None unless both were measured."""
    medians = {system.name: results.median(title, system.name, name) for system in KAFKAS}
    return None if None in medians.values() else best(medians, key=medians.get)


def disturbance(results, title, *systems):
    """A remark if the host took much processor time away, or stalled, in most measurements of one of the systems."""
    stolen, stall = (max(results.median(title, system, name) or 0 for system in systems) for name in (STOLEN, STALL))
    is_quiet = stolen < QUIET_PERCENT and stall < STALL_MILLIS
    return "" if is_quiet else f"; {stolen:.0f} % of a core stolen, stalls of {stall:.0f} ms, NOT QUIET"


def against(results, goal, title, other, name, bound, target, system=OURS.name):
    """A goal for the ratio to another system."""
    ratios = results.ratios(title, system, other, name)
    if not ratios:
        return Verdict(goal, None, bound, target)
    remark = f"{show(results.median(title, system, name))} to {show(results.median(title, other, name))} of {other}"
    remark += f"; pairs {show(min(ratios))} to {show(max(ratios))}"
    if compilers := results.median(title, other, COMPILERS):
        remark += f"; compilers {compilers:.1f} %" + (", NOT WARM" if compilers >= WARM_PERCENT else "")
    return Verdict(goal, median(ratios), bound, target, remark + disturbance(results, title, system, other))


def alone(results, goal, title, name, bound, target):
    values = results.values(title, OURS.name, name)
    remark = f"pairs {show(min(values))} to {show(max(values))}" if values else ""
    if values and (before := results.median(title, BASELINE.name, name)) is not None:
        remark += f"; before {show(before)}"
    return Verdict(goal, median(values), bound, target, remark + disturbance(results, title, OURS.name))


def peak_memory(results):
    peak, title = max(((peak, title) for title in results.rows for peak in results.values(title, OURS.name, PEAK_MEMORY)),
                      default=(None, ""))
    return Verdict("a broker's memory, the highest of all rows, MiB", peak, AT_MOST, 128, title)


def cpu_to_kafka(results, title, name, target):
    return against(results, f"{title}: CPU, to Kafka", title, better_kafka(results, title, name, min), name, AT_MOST, target)


def to_before(results, title, label, name, bound, target):
    return against(results, f"{title}: {label}, to before", title, BASELINE.name, name, bound, target)


def headline_verdicts(results):
    yield alone(results, "device bytes per byte, batches of 16 KiB", DEFAULT_BATCHES, loads.DEVICE_BYTES, AT_MOST, 1.3)
    yield to_before(results, LIMITED_BANDWIDTH, "rate", loads.RATE, AT_LEAST, 1.5)
    for request, title in (("a produce", SLOW_SYNCS), ("a cached fetch", SLOW_READS)):
        yield alone(results, f"p50 of {request} beside a slow partition, to that without", title, latency_loads.BESIDE_TO_WITHOUT,
                    AT_MOST, 2)
    yield alone(results, f"{LONE_RECORD}: system calls", LONE_RECORD, latency_loads.SYSTEM_CALLS, AT_MOST, 36)
    yield to_before(results, LONE_RECORD, "CPU", latency_loads.SERVERS_CPU, AT_MOST, 0.85)
    yield against(results, "  with network threads: CPU, to that without", LONE_RECORD, OURS.name, latency_loads.SERVERS_CPU, AT_MOST, 1.1,
                  WITH_THREADS.name)
    yield to_before(results, STEADY_COMMITS, "p99", "p99 ms", AT_MOST, 0.5)
    yield to_before(results, THREE_BROKERS, "rate", loads.RATE, AT_LEAST, 1.1)
    yield alone(results, "  or instead: to what the disk can write", THREE_BROKERS, SHARE_OF_DISK, AT_LEAST, 0.9)
    yield to_before(results, THREE_BROKERS, "CPU", loads.CPU, AT_MOST, 1.08)
    yield peak_memory(results)


def not_worse_verdicts(results):
    for title in results.rows:
        # The goal of DEFAULT_BATCHES says nothing about its speed.
        if title not in HEADLINE or title == DEFAULT_BATCHES:
            yield from (to_before(results, title, name, name, *limit) for limit, names in NOT_WORSE.items() for name in names)


def command_verdicts(results):
    yield alone(results, "10,000 partitions: millrace status, s", COMMANDS, command_loads.STATUS_SECONDS, AT_MOST, 1)
    yield alone(results, "10,000 partitions: millrace topics list, s", COMMANDS, command_loads.LIST_SECONDS, AT_MOST, 1)
    yield alone(results, "millrace consume of 10,000 partitions: time, to kcat", COMMANDS, command_loads.WIDE_TO_KCAT, AT_MOST, 1)
    yield alone(results, "millrace consume of 60 MB: time, to kcat", COMMANDS, command_loads.LONG_TO_KCAT, AT_MOST, 1)


def everyday_verdicts(results):
    yield alone(results, counter_loads.COUNTERS_PERCENT, COUNTERS, counter_loads.COUNTERS_PERCENT, AT_MOST, 1)
    yield alone(results, "new brokers: p99 of the worst window, to the lower quartile", FROM_THE_START, everyday_loads.WORST_TO_USUAL,
                AT_MOST, 3)
    yield alone(results, "  or instead: that p99 in ms", FROM_THE_START, everyday_loads.WORST_WINDOW, AT_MOST, 12)
    yield against(results, "slow disk: rate of cold consumers, to Kafka", COLD_READERS,
                  better_kafka(results, COLD_READERS, loads.CONSUMERS_RATE, max), loads.CONSUMERS_RATE, AT_LEAST, 0.8)
    yield alone(results, "slow disk: produce p99 beside them, to a write of the idle disk", COLD_READERS, loads.P99_IN_IDLE_WRITES,
                AT_MOST, 2.5)
    yield cpu_to_kafka(results, TLS, CPU_PER_GB, 0.45)
    yield cpu_to_kafka(results, SMALL_PRODUCERS, CPU_PER_REQUEST, 0.5)
    yield cpu_to_kafka(results, OFFSET_COMMITS, CPU_PER_REQUEST, 0.5)
    yield against(results, f"{THREE_BROKERS}: CPU, to the C program", THREE_BROKERS, FLOOR.name, loads.CPU, AT_MOST, 1.15)
    yield cpu_to_kafka(results, FULL_FETCHES, CPU_PER_PARTITION, 1)
    for title, name in ((THREE_BROKERS, loads.CPU), (TRANSACTIONS, CPU_PER_TRANSACTION), (TAIL, CPU_PER_GB), (END_TO_END, CPU_PER_RECORD),
                        (COMPACTION, CPU_PER_GB)):
        yield cpu_to_kafka(results, title, name, 1)
    if faster := better_kafka(results, THREE_BROKERS, loads.RATE, max):
        yield against(results, f"{THREE_BROKERS}: rate, to Kafka", THREE_BROKERS, faster, loads.RATE, AT_LEAST, 1.5)
        yield alone(results, "  or instead: to what the disk can write", THREE_BROKERS, SHARE_OF_DISK, AT_LEAST, 0.8)


def further_verdicts(results):
    yield alone(results, "slow disk: longest turn in a search by time, ms", SEARCH, loads.TURN, AT_MOST, 10)
    yield alone(results, "slow disk, 500 busy partitions: p50, in writes", BUSY_PARTITIONS, loads.P50_IN_WRITES, AT_MOST, 4)
    yield alone(results, "slow disk, 500 busy partitions: p99, in writes", BUSY_PARTITIONS, loads.P99_IN_WRITES, AT_MOST, 20)
    yield alone(results, "device bytes per byte, batches of 1 KiB", BUSY_PARTITIONS, loads.DEVICE_BYTES, AT_MOST, 2.2)
    yield alone(results, "device bytes per byte, batches of 128 KiB", LARGE_BATCHES, loads.DEVICE_BYTES, AT_MOST, 1.15)
    yield alone(results, "state loop, % of the CPU, batches of 16 KiB", STATE_LOOP, loads.LOOP_SHARE, AT_MOST, 25)
    yield against(results, "three coordinators: CPU, to ZooKeeper", COORDINATORS, JAVA, "set, cpu us", AT_MOST, 1 / 12)
    yield against(results, "a group of 1,000 that changes: CPU, to Kafka 4", CHANGING_GROUP, KAFKA_4.name, CHANGE_CPU, AT_MOST, 0.33)
    yield against(results, "a record of a queue: CPU, to Kafka 4", QUEUE, KAFKA_4.name, RECORD_CPU, AT_MOST, 0.33)
    yield alone(results, "a link catches up: rate, to a new follower", LINK_CATCHING_UP, link_loads.RATE_TO_FOLLOWER, AT_LEAST, 0.8)
    yield alone(results, "  with 50 ms of round trip: rate, to that without", LINK_CATCHING_UP, link_loads.FAR_TO_NEAR, AT_LEAST, 0.5)
    yield alone(results, "a link catches up: CPU per GB, to a new follower", LINK_CATCHING_UP, link_loads.CPU_TO_FOLLOWER, AT_MOST, 2)
    yield alone(results, "a link at 20 MB/s: p99 of the lag, ms", LINK_LAG, link_loads.LAG_P99, AT_MOST, 1000)
    yield alone(results, "copy-back with 10 ms of round trip: rate, to a link", LINK_BACK, link_loads.BACK_TO_LINK, AT_LEAST, 0.5)
    yield alone(results, "promotion of 1,000 partitions, s", LINK_PROMOTION, link_loads.PROMOTION_SECONDS, AT_MOST, 10)
    yield alone(results, "10,000 idle mirror partitions: % of a core for the link", LINK_IDLE, link_loads.IDLE_COST, AT_MOST, 2)


def tier_verdicts(results):
    yield alone(results, "a consumer of remote records, MB/s", TIER_READS, tier_loads.READ_RATE, AT_LEAST, 200)
    yield alone(results, "  or instead: its rate, to a plain client of the store", TIER_READS, tier_loads.READ_TO_PLAIN, AT_LEAST, 0.8)
    yield alone(results, "its first records, ms", TIER_READS, tier_loads.FIRST_RECORDS, AT_MOST, 500)
    listings = results.values(TIER_READS, OURS.name, tier_loads.LISTINGS)
    yield Verdict("listings of the bucket for clients", max(listings, default=None), AT_MOST, 0)
    yield alone(results, "100 remote partitions: bytes drawn, to those consumed", TIER_PARTITIONS, tier_loads.DRAWN_TO_READ, AT_MOST, 1.3)
    yield alone(results, "uploads: CPU seconds per GiB", TIER_READS, tier_loads.UPLOAD_CPU, AT_MOST, 2)
    yield alone(results, "produce p99 while the store is down, to none", TIER_PRODUCING, tier_loads.P99_WITHOUT_STORE, AT_MOST, 1.05)
    yield alone(results, "a new replica: time with tiering, to that without", TIER_REPLICA, tier_loads.SYNC_TO_UNTIERED, AT_MOST, 0.1)
    yield alone(results, "ten times the remote segments: time of a start", TIER_SEGMENTS, tier_loads.START_TO_FEWER, AT_MOST, 2)
    yield alone(results, "ten times the remote segments: time of a failover", TIER_SEGMENTS, tier_loads.FAILOVER_TO_FEWER, AT_MOST, 2)
    peak, title = max(((peak, title) for title in TIER_ROWS for peak in results.values(title, OURS.name, tier_loads.PEAK_MEMORY)),
                      default=(None, ""))
    yield Verdict("a broker's memory with tiering, MiB", peak, AT_MOST, 256, title)


def backup_verdicts(results):
    yield alone(results, "a restore loses the acknowledged records of, s", BACKUP_LOSS, backup_loads.LOSS_SECONDS, AT_MOST, 15)
    yield alone(results, "ten times the partitions: time of a cut", BACKUP_PARTITIONS, backup_loads.CUT_TO_FEWER, AT_MOST, 12)
    yield alone(results, "ten times the partitions: time of a restore", BACKUP_PARTITIONS, backup_loads.RESTORE_TO_FEWER, AT_MOST, 12)
    yield alone(results, "10 GiB in tiered topics are served after, s", BACKUP_TIERED, backup_loads.SERVING_SECONDS, AT_MOST, 60)
    yield alone(results, "an idle cluster: writes to the bucket in 50 intervals", BACKUP_IDLE, backup_loads.IDLE_WRITES, AT_MOST, 0)
    yield alone(results, "copies of a slow topic in the bucket", BACKUP_SLOW, backup_loads.COPIES, AT_MOST, 2.2)
    yield alone(results, "a cut of 10,000 busy partitions, kB", BACKUP_LARGE, backup_loads.CUT_KILOBYTES, AT_MOST, 562)
    yield alone(results, "memory to restore one topic among them, MiB", BACKUP_LARGE, backup_loads.RESTORE_MEBIBYTES, AT_MOST, 64)
    yield alone(results, "millrace dev under a trickle stays below, MiB", BACKUP_DEV, backup_loads.DEV_MEBIBYTES, AT_MOST, 32)


def registry_verdicts(results):
    yield alone(results, "an empty registry: memory, MiB", REGISTRY, registry_loads.EMPTY_MEMORY, AT_MOST, 20)
    yield alone(results, "100,000 schemas: start, s", REGISTRY, registry_loads.START_SECONDS, AT_MOST, 2)
    yield alone(results, "100,000 schemas: memory, to their size", REGISTRY, registry_loads.MEMORY_TO_SCHEMAS, AT_MOST, 3)
    yield alone(results, "100,000 schemas: look-ups per second", REGISTRY, registry_loads.LOOK_UPS, AT_LEAST, 20_000)


def plan_verdicts(results):
    for name, most in (("plan, CPU s", 5), ("plan with hot keys, CPU s", 5), ("peak RSS MiB", 256), ("busiest broker to the mean", 1.1)):
        yield alone(results, f"200,000 replicas: {name}", PLAN, name, AT_MOST, most)


def judge(results):
    """The verdicts as dictionaries: all of --headline, and the others that the run has measured."""
    others = (everyday_verdicts, further_verdicts, tier_verdicts, backup_verdicts, registry_verdicts, command_verdicts, plan_verdicts,
              not_worse_verdicts)
    measured = [verdict for verdicts in others for verdict in verdicts(results) if verdict.value is not None]
    return [dataclasses.asdict(verdict) for verdict in (*headline_verdicts(results), *measured)]


def print_verdicts(verdicts, also_unmeasured):
    width = max(len(verdict["goal"]) for verdict in verdicts)
    print(f"\n{'goal':{width}}{'result':>8}  {'target':16}holds")
    for verdict in verdicts:
        if also_unmeasured or verdict["value"] is not None:
            holds = {True: "yes", False: "NO", None: "not measured"}[verdict["holds"]]
            target = f"{verdict['bound']} {show(verdict['target'])}"
            print(f"{verdict['goal']:{width}}{show(verdict['value']):>8}  {target:16}{holds:7}{verdict['remark']}".rstrip(), flush=True)
