#!/usr/bin/env python3
"""Draws produce latency against the rate of messages, from the rows at a fixed rate in a file of `tests/bench/run.sh --json`.

It needs Matplotlib, which `scripts/python.sh` provides.
"""
import argparse
import dataclasses
import json
import pathlib
import statistics
import sys

import matplotlib
from matplotlib.figure import Figure

OFFERED, ACHIEVED = "offered msg/s", "msg/s"
PERCENTILES = ("p50", "p99", "p99.9")
KEPT_UP = 0.95  # of the offered rate
# The colours differ for colour-blind readers too, and the markers differ in print.
STYLES = (("#0072b2", "o"), ("#e69f00", "s"), ("#cc79a7", "^"), ("#009e73", "D"))


@dataclasses.dataclass(frozen=True)
class Point:
    """The measurements of one system at one rate."""

    pairs: list[dict[str, float]]

    def values(self, name: str) -> list[float]:
        return [figures[name] for figures in self.pairs]

    def median(self, name: str) -> float:
        return statistics.median(self.values(name))


def read_curves(path: pathlib.Path) -> dict[str, list[Point]]:
    """The points of each system, by rising rate."""
    curves: dict[str, list[Point]] = {}
    for row in json.loads(path.read_text())["rows"].values():
        for system, pairs in row.items():
            if measured := [figures for figures in pairs if OFFERED in figures]:
                curves.setdefault(system, []).append(Point(measured))
    return {system: sorted(points, key=lambda point: point.median(OFFERED)) for system, points in curves.items()}


def draw(curves: dict[str, list[Point]], path: pathlib.Path) -> None:
    # With a fixed salt and without a date, the same figures give the same file.
    matplotlib.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "millrace", "font.size": 9})
    figure = Figure(figsize=(10.5, 3.6), layout="constrained")
    panels = figure.subplots(1, len(PERCENTILES), sharey=True)
    for panel, percentile in zip(panels, PERCENTILES, strict=True):
        name = f"{percentile} ms"
        for (system, points), (colour, marker) in zip(curves.items(), STYLES, strict=False):
            rates = [point.median(OFFERED) / 1000 for point in points]
            panel.plot(rates, [point.median(name) for point in points], color=colour, marker=marker, markersize=5, label=system)
            panel.fill_between(rates, [min(point.values(name)) for point in points], [max(point.values(name)) for point in points],
                               color=colour, alpha=0.15, linewidth=0)
            for rate, point in zip(rates, points, strict=True):
                if point.median(ACHIEVED) < KEPT_UP * point.median(OFFERED):
                    panel.plot(rate, point.median(name), color=colour, marker=marker, markersize=5, markerfacecolor="white")
        panel.set(title=percentile, yscale="log", xlabel="offered load, 1,000 messages per second")
        panel.yaxis.set_major_formatter("{x:,g}")
        panel.grid(alpha=0.3)
        panel.spines[["top", "right"]].set_visible(False)
    panels[0].set_ylabel("produce latency, ms")
    panels[-1].legend(frameon=False, loc="upper left", bbox_to_anchor=(1, 1))
    figure.supxlabel("Lines are medians, and bands span all runs. A hollow marker means that the brokers did not keep up.", fontsize=8)
    figure.savefig(path, metadata={"Date": None})


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=pathlib.Path, help="the JSON file")
    parser.add_argument("picture", type=pathlib.Path, help="the SVG file to write")
    arguments = parser.parse_args()
    try:
        curves = read_curves(arguments.results)
    except (OSError, ValueError, KeyError) as error:
        sys.exit(f"Cannot read {arguments.results} as results of the benchmark: {error}")
    if not curves:
        sys.exit(f"{arguments.results} has no row at a fixed rate. Run the benchmark with --only 'fixed rate'.")
    draw(curves, arguments.picture)
    return 0


if __name__ == "__main__":
    sys.exit(main())
