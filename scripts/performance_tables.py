#!/usr/bin/env python3
"""Writes the figures of docs/performance.json, which is one run of `make bench`, into the pages that quote them.

A line `<!-- table: NAME -->` stands above each generated table.
"""
import argparse
import dataclasses
import json
import pathlib
import re
import statistics
import sys
import typing

ROOT = pathlib.Path(__file__).resolve().parent.parent
PAGES = ("README.md", "docs/performance.md", "docs/operations/production.md", "tests/bench/README.md")
MARKED_TABLE = re.compile(r"^(<!-- table: (\S+) -->\n)(?:\|.*\n)*", re.MULTILINE)
OURS = "Millrace"
WARM_PERCENT = 5
QUIET_LIMITS = {"stolen by the host, % of a core": 5, "longest stall of the host, ms": 100}
Cells = list[list[str]]


@dataclasses.dataclass(frozen=True)
class Line:
    label: str
    row: str
    figure: str
    more_is_better: bool = False


FULL_RATE, TLS, COLD = "three brokers, full rate", "three brokers, TLS on all links", "slow disk, cold readers"
BUSY, COORDINATORS, NEW = "slow disk, 500 busy", "coordinators, sets on three", "new brokers, the first windows"
TAIL, END_TO_END, TRANSACTIONS = "three brokers, five groups at the tail", "three brokers, end to end", "three brokers, transactions"
PRODUCERS, COMMITS = "three brokers, 1,000 idempotent producers", "three brokers, offset commits"
IDLE = [
    Line("start of an empty broker, ms", "broker idle", "start ms"),
    Line("memory of an idle broker, MiB", "broker idle", "idle RSS MiB")]
WRITES = [
    Line("three brokers: messages of 1 KiB per second", FULL_RATE, "msg/s", True),
    Line("three brokers: the same, until all are on disk", FULL_RATE, "msg/s, up to a final sync", True),
    Line("three brokers: CPU seconds per GB written", FULL_RATE, "CPU s/GB, with write-back")]
COMPACTION = Line("compaction, CPU seconds per GB", "one broker, compaction", "CPU s/GB")
SETS = Line("ZooKeeper writes per second on three servers", COORDINATORS, "set/s", True)
SOURCES = ("page cache", "disk")
CATCHING_UP = [Line(f"reading old records from the {source}, CPU seconds per GB", f"catching up from the {source}, one group", "CPU s/GB")
               for source in SOURCES]

# Tables with the value of Millrace, that of the better Java server, and their quotient.
AGAINST_JAVA = {
    # The README says below its table which of these rows were disturbed.
    "headlines": [*IDLE, *WRITES, COMPACTION, *CATCHING_UP, SETS],
    "brokers": [*IDLE, Line("memory of a broker at its full rate, MiB", FULL_RATE, "peak RSS of a broker, MiB")],
    "writes": [
        *WRITES,
        Line("with TLS and one group, CPU seconds per GB", TLS, "CPU s/GB"),
        Line("with five groups, CPU seconds per GB", TAIL, "CPU s/GB"),
        Line("1,000 idempotent producers, CPU µs per request", PRODUCERS, "CPU us a request"),
        Line("1,000 idempotent producers, p99 ms", PRODUCERS, "p99 ms"),
        Line("offset commits, CPU µs each", COMMITS, "CPU us a request"),
        Line("offset commits, p99 ms", COMMITS, "p99 ms"),
        Line("transactions, CPU µs each", TRANSACTIONS, "CPU us a transaction"),
        Line("transactions, p99 ms of a commit", TRANSACTIONS, "commit, p99 ms"),
        Line("from producer to consumer, p50 ms", END_TO_END, "p50 ms"),
        Line("from producer to consumer, p99 ms", END_TO_END, "p99 ms")],
    "reads": [
        *CATCHING_UP,
        Line("reading old records from the disk, MB per second", "catching up from the disk, one group", "MB/s", True),
        *(Line(f"five groups from the {source}, CPU seconds per GB", f"catching up from the {source}, five groups", "CPU s/GB")
          for source in SOURCES),
        COMPACTION],
    "slow-disk": [
        Line("consumers, MB per second", COLD, "consumers, MB/s", True),
        Line("producer, p50 ms", COLD, "produce p50 ms"),
        Line("producer, p99 ms", COLD, "produce p99 ms")],
    "coordinators": [SETS, Line("CPU µs per write", COORDINATORS, "set, cpu us")],
}
# Tables with only the value of Millrace.
ALONE = {
    "features": [
        Line("a link catches up, MB per second", "link, catching up", "link: MB/s"),
        Line("10,000 idle mirror partitions, % of a core at the source", "link, idle", "the source, % of a core"),
        Line("a consumer of tiered records, MB per second", "tier, uploads and reads", "consumer, MB/s"),
        Line("produce p99 without tiering, ms", "tier, producing", "p99 without tiering, ms"),
        Line("produce p99 during uploads, ms", "tier, producing", "p99 beside uploads, ms"),
        Line("seconds of records that a restore loses", "backup, lost records", "the longer of the two, s"),
        Line("producers pause for a backup of 1,000 partitions, p99 ms", "backup, many partitions", "1,000 partitions: hold, p99 ms"),
        Line("producers pause for a backup of 10,000 partitions, p99 ms", "backup, many partitions", "10,000 partitions: hold, p99 ms"),
        Line("a restore of 10,000 partitions, s", "backup, many partitions", "10,000 partitions: restore, s"),
        Line("100,000 schemas, look-ups by id per second", "registry, 100,000 schemas", "look-ups by id per second")],
    "new-brokers": [
        Line("produce p99 in a good interval (lower quartile), ms", NEW, "p99 of the lower quartile, ms"),
        Line("produce p99 in the worst interval, ms", NEW, "p99 of the worst window, ms")],
    "sizing": [
        Line("CPU seconds per GB: batches of 128 KiB at the full rate, no consumers", FULL_RATE, "CPU s/GB, with write-back"),
        Line("CPU seconds per GB: TLS everywhere at the full rate, one consumer group", TLS, "CPU s/GB"),
        Line("CPU seconds per GB: 1,000 batches of 16 KiB per second, five consumer groups", TAIL, "CPU s/GB"),
        Line("share of the event loop in the first row, %", FULL_RATE, "state loop, % of CPU")],
}
# Tables with a column for each system that was measured.
BY_SYSTEM = {
    "full-rate": [
        *WRITES,
        Line("share of the event loop in the CPU time, %", FULL_RATE, "state loop, % of CPU"),
        Line("share of the compilers in the CPU time, %", FULL_RATE, "compilers, % of CPU"),
        Line("MB per second that the disk can write", FULL_RATE, "MB/s that the disk can write")],
    "busy-partitions": [
        Line("batches per second", BUSY, "msg/s"),
        Line("p50, ms", BUSY, "p50 ms"),
        Line("p99, ms", BUSY, "p99 ms"),
        Line("share of the event loop in the CPU time, %", BUSY, "state loop, % of CPU"),
        Line("one write of the disk, ms", BUSY, "one write of the disk, ms")],
}


def rounded(value: float) -> float:
    return float(f"{value:.3g}")


def show(value: float | None) -> str:
    """With three significant digits."""
    if value is None:
        return ""
    return f"{rounded(value):,.0f}" if value >= 100 else f"{rounded(value):g}"


def doubts(is_cold: bool, is_busy: bool) -> str:
    texts = [text for applies, text in ((is_cold, "Java not warm"), (is_busy, "host busy")) if applies]
    return f" ({', '.join(texts)})" if texts else ""


class Run:
    def __init__(self, results: dict[str, typing.Any]) -> None:
        if results["quick"]:
            raise ValueError("the figures of a run with --quick must not be quoted")
        self.results = results

    def values(self, line: Line, system: str) -> list[float]:
        return [figures[line.figure] for figures in self.results["rows"][line.row].get(system, []) if line.figure in figures]

    def median(self, line: Line, system: str) -> float | None:
        values = self.values(line, system)
        return statistics.median(values) if values else None

    def systems(self, line: Line) -> list[str]:
        found = [system for system in self.results["rows"].get(line.row, {}) if self.values(line, system)]
        if not found:
            raise ValueError(f"the run has no figure '{line.figure}' in the row '{line.row}'; tests/bench/README.md names its options")
        return found

    def measured(self, lines: list[Line]) -> list[Line]:
        """A run need not have every row, but it must have one for each table."""
        return [line for line in lines if line.row in self.results["rows"]] or lines

    def by_system(self, wanted: list[Line], only: str | None = None) -> Cells:
        lines = self.measured(wanted)
        systems = list(dict.fromkeys(system for line in lines for system in self.systems(line) if only in (None, system)))
        return [["measurement", *systems], *([line.label, *(show(self.median(line, system)) for system in systems)] for line in lines)]

    def marks(self, row: str, java: str) -> str:
        """The footnotes of docs/performance.md."""
        compilers = self.median(Line("", row, "compilers, % of CPU"), java) or 0
        is_busy = any((self.median(Line("", row, figure), system) or 0) >= limit
                      for figure, limit in QUIET_LIMITS.items() for system in (OURS, java))
        return ("†" if compilers >= WARM_PERCENT else "") + ("‡" if is_busy else "")

    def against_java(self, wanted: list[Line], with_marks: bool) -> Cells:
        """The quotient is that of the printed values, so that a reader can check it."""
        cells = [["measurement", OURS, "Java", f"{OURS} ÷ Java", "better is"]]
        for line in self.measured(wanted):
            values = {system: rounded(statistics.median(self.values(line, system))) for system in self.systems(line)}
            theirs, java = (max if line.more_is_better else min)(
                (value, system) for system, value in values.items() if system.startswith(("Kafka", "Java")))
            ratio = values[OURS] / theirs
            quotient = (f"{ratio:#.2g}".rstrip(".") if ratio < 99.5 else show(ratio)) + (self.marks(line.row, java) if with_marks else "")
            cells.append([line.label, show(values[OURS]), show(theirs), quotient, "higher" if line.more_is_better else "lower"])
        return cells

    def goals(self) -> Cells:
        cells = [["goal", "target", "result", "range of the pairs", "met"]]
        for goal in self.results["goals"]:
            remark = goal["remark"]
            result = show(goal["value"]) + doubts("NOT WARM" in remark, "NOT QUIET" in remark)
            pairs = re.search(r"pairs ([^;]+)", remark)
            cells.append([goal["goal"].strip(), f"{goal['bound']} {show(goal['target'])}", result, pairs[1] if pairs else "",
                          {True: "yes", False: "no", None: "not measured"}[goal["holds"]]])
        return cells

    def machine(self) -> Cells:
        facts = {name: str(value) for name, value in self.results["machine"].items() if name != "load average"}
        return [list(facts), list(facts.values())]

    def cells(self, name: str) -> Cells:
        if name in AGAINST_JAVA:
            return self.against_java(AGAINST_JAVA[name], with_marks=name != "headlines")
        if name in ALONE:
            return self.by_system(ALONE[name], only=OURS)
        if name in BY_SYSTEM:
            return self.by_system(BY_SYSTEM[name])
        return {"goals": self.goals, "machine": self.machine}[name]()

    def table(self, name: str) -> str:
        heading, *lines = self.cells(name)
        return "".join(f"| {' | '.join(cells)} |\n".replace("|  ", "| ") for cells in [heading, ["---"] * len(heading), *lines])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="change nothing, and exit with status 1 if a page differs from the run")
    options = parser.parse_args()
    outdated = []
    try:
        run = Run(json.loads((ROOT / "docs/performance.json").read_text()))
        for name in PAGES:
            text = (ROOT / name).read_text()
            wanted, count = MARKED_TABLE.subn(lambda found: found[1] + run.table(found[2]), text)
            if count == 0:
                raise ValueError(f"{name} has no generated table")
            if wanted != text and options.check:
                outdated.append(name)
            elif wanted != text:
                (ROOT / name).write_text(wanted)
    except (OSError, ValueError) as error:
        sys.exit(f"Cannot make the tables from docs/performance.json: {error}")
    for name in outdated:
        print(f"{name} differs from docs/performance.json; run scripts/performance_tables.py")
    return 1 if outdated else 0


if __name__ == "__main__":
    sys.exit(main())
