#!/usr/bin/env python3
"""Writes the figures of docs/performance.json, which is one run of `make bench`, into the README and docs/performance.md.

A line `<!-- table: NAME -->` stands above each generated table.
"""
import argparse
import collections.abc
import dataclasses
import json
import pathlib
import re
import statistics
import sys
import typing

ROOT = pathlib.Path(__file__).resolve().parent.parent
PAGES = ("README.md", "docs/performance.md")
MARKED_TABLE = re.compile(r"^(<!-- table: (\S+) -->\n)(?:\|.*\n)*", re.MULTILINE)
OURS = "Millrace"
WARM_PERCENT = 5
QUIET_PERCENT = 5
Cells = list[list[str]]


@dataclasses.dataclass(frozen=True)
class Line:
    label: str
    row: str
    figure: str
    more_is_better: bool = False


FULL_RATE, TLS, COLD = "three brokers, full rate", "three brokers, TLS on all links", "slow disk, cold readers"
BUSY, COORDINATORS, NEW = "slow disk, 500 busy", "coordinators, sets on three", "new brokers, the first windows"
COMPARISONS = {
    "writes": [
        Line("messages per second", FULL_RATE, "msg/s"),
        Line("the same, up to a final sync", FULL_RATE, "msg/s, up to a final sync"),
        Line("CPU seconds per GB", FULL_RATE, "CPU s/GB, with write-back"),
        Line("share of the event loop in the CPU time, %", FULL_RATE, "state loop, % of CPU"),
        Line("memory of a broker, MiB", FULL_RATE, "peak RSS of a broker, MiB"),
        Line("share of the compilers in the CPU time, %", FULL_RATE, "compilers, % of CPU"),
        Line("MB per second that the disk can write", FULL_RATE, "MB/s that the disk can write")],
    "everyday": [
        *(Line(f"{row}: CPU seconds per GB", row, "CPU s/GB")
          for row in (f"catching up from the {source}, {groups}" for source in ("disk", "page cache")
                      for groups in ("one group", "five groups"))),
        Line("five groups at the tail: CPU seconds per GB", "three brokers, five groups at the tail", "CPU s/GB"),
        Line("TLS on all links: CPU seconds per GB", TLS, "CPU s/GB"),
        Line("idempotent producers: CPU per request, µs", "three brokers, 1,000 idempotent producers", "CPU us a request"),
        Line("idempotent producers: p99, ms", "three brokers, 1,000 idempotent producers", "p99 ms"),
        Line("offset commits: CPU per request, µs", "three brokers, offset commits", "CPU us a request"),
        Line("offset commits: p99, ms", "three brokers, offset commits", "p99 ms"),
        Line("transactions: CPU for each, µs", "three brokers, transactions", "CPU us a transaction"),
        Line("transactions: p99 of a commit, ms", "three brokers, transactions", "commit, p99 ms"),
        Line("end to end: CPU per record, µs", "three brokers, end to end", "CPU us a record"),
        Line("end to end: p50, ms", "three brokers, end to end", "p50 ms"),
        Line("end to end: p99, ms", "three brokers, end to end", "p99 ms"),
        Line("full fetches: CPU per idle partition, µs", "one broker, full fetches", "CPU us an idle partition"),
        Line("compaction: CPU seconds per GB", "one broker, compaction", "CPU s/GB"),
        Line("new brokers: p99 of the worst window, ms", NEW, "p99 of the worst window, ms"),
        Line("new brokers: p99 of the lower quartile of the windows, ms", NEW, "p99 of the lower quartile, ms")],
    "slow-disk": [
        Line("500 busy partitions: batches per second", BUSY, "msg/s"),
        Line("500 busy partitions: p50, ms", BUSY, "p50 ms"),
        Line("500 busy partitions: p99, ms", BUSY, "p99 ms"),
        Line("500 busy partitions: share of the event loop in the CPU time, %", BUSY, "state loop, % of CPU"),
        Line("500 busy partitions: one write of the disk, ms", BUSY, "one write of the disk, ms"),
        Line("cold readers: their MB per second", COLD, "consumers, MB/s"),
        Line("cold readers: produce p50, ms", COLD, "produce p50 ms"),
        Line("cold readers: produce p99, ms", COLD, "produce p99 ms"),
        Line("cold readers: p99 of a write on the idle disk, ms", COLD, "one write of the idle disk, p99 ms")],
    "brokers": [
        Line("time until an empty broker is ready, ms", "broker idle", "start ms"),
        Line("its resident memory, MiB", "broker idle", "idle RSS MiB")],
    "coordinators": [
        Line("durable sets per second", COORDINATORS, "set/s"),
        Line("CPU for each, µs", COORDINATORS, "set, cpu us")],
    "features": [
        Line("a new follower catches up: MB per second", "link, catching up", "follower: MB/s"),
        Line("a link catches up: MB per second", "link, catching up", "link: MB/s"),
        Line("10,000 idle mirror partitions: % of a core on the source", "link, idle", "the source, % of a core"),
        Line("produce p99 without tiering, ms", "tier, producing", "p99 without tiering, ms"),
        Line("produce p99 beside uploads, ms", "tier, producing", "p99 beside uploads, ms"),
        Line("the hold of a cut with 1,000 partitions: p99, ms", "backup, many partitions", "1,000 partitions: hold, p99 ms"),
        Line("a restore of 10,000 partitions, s", "backup, many partitions", "10,000 partitions: restore, s"),
        Line("top rate of three brokers with a backup, MB per second", "backup, full rate", "with a backup, MB/s"),
        Line("100,000 schemas: look-ups by text per second", "registry, 100,000 schemas", "look-ups by text per second")],
}
HEADLINES = [
    Line("start of an empty broker, ms", "broker idle", "start ms"),
    Line("memory of an idle broker, MiB", "broker idle", "idle RSS MiB"),
    Line("messages of 1 KiB per second through three brokers; only Millrace syncs them", FULL_RATE, "msg/s", True),
    Line("the same, counted until all of them are on the disk", FULL_RATE, "msg/s, up to a final sync", True),
    Line("CPU seconds per GB of those brokers", FULL_RATE, "CPU s/GB, with write-back"),
    Line("the same with TLS on all links and one consumer group", TLS, "CPU s/GB"),
    Line("CPU seconds per GB for a consumer that catches up from the disk", "catching up from the disk, one group", "CPU s/GB"),
    Line("durable writes per second on three coordinators", COORDINATORS, "set/s", True),
]


def show(value: float | None) -> str:
    """With three significant digits."""
    if value is None:
        return ""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:g}"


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
            raise ValueError(f"the run has no figure '{line.figure}' in the row '{line.row}'; the page names the options of the run")
        return found

    def measured(self, lines: list[Line]) -> list[Line]:
        """A run need not have every row, but it must have one for each table."""
        return [line for line in lines if line.row in self.results["rows"]] or lines

    def comparison(self, wanted: list[Line]) -> Cells:
        lines = self.measured(wanted)
        systems = list(dict.fromkeys(system for line in lines for system in self.systems(line)))
        return [["measurement", *systems], *([line.label, *(show(self.median(line, system)) for system in systems)] for line in lines)]

    def headlines(self) -> Cells:
        cells = [["measurement", OURS, "ratio to Java"]]
        for line in self.measured(HEADLINES):
            medians = {system: self.median(line, system) or 0 for system in self.systems(line) if system.startswith(("Kafka", "Java"))}
            better = (max if line.more_is_better else min)(medians, key=lambda system: medians[system])
            ratios = [ours / theirs for ours, theirs in zip(self.values(line, OURS), self.values(line, better), strict=True)]
            compilers = self.median(Line("", line.row, "compilers, % of CPU"), better) or 0
            stolen = max(self.median(Line("", line.row, "stolen by the host, % of a core"), system) or 0 for system in (OURS, better))
            cells.append([line.label, show(self.median(line, OURS)),
                          f"{statistics.median(ratios):.2g}{doubts(compilers >= WARM_PERCENT, stolen >= QUIET_PERCENT)}"])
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

    def table(self, name: str) -> str:
        others: dict[str, collections.abc.Callable[[], Cells]] = {"headlines": self.headlines, "goals": self.goals, "machine": self.machine}
        heading, *lines = others[name]() if name in others else self.comparison(COMPARISONS[name])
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
