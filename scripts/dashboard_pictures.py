#!/usr/bin/env python3
"""Draws a picture of each dashboard. Layout, titles, units, colours of numbers and expressions come from the dashboard's file; the data
comes from Prometheus, which scrapes the quickstart's cluster while it has traffic and a few mishaps. Grafana takes no part.

Usage: scripts/python.sh scripts/dashboard_pictures.py BIN [FOLDER]; default: docs/kubernetes/pictures. Takes three minutes.
"""
import contextlib
import json
import math
import pathlib
import re
import subprocess
import sys
import time

from matplotlib import dates, patches, ticker
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.figure import Figure
from PIL import Image

from harness.cluster_life import READY_SECONDS
from harness.free_port import free_port
from harness.manifests.dashboard_panels import colour_of, filled
from harness.manifests.helm_chart import DASHBOARDS
from harness.monitored_cluster import Monitored
from harness.operator_cluster import run_steps
from harness.paths import ROOT
from harness.scaling_scenario import resource
from harness.servers.prometheus import Prometheus
from harness.waiting import eventually

SECONDS = 150
RATE_INTERVAL = 10  # seconds
TRAFFIC = {"orders": (600, 400), "clicks": (1500, 100), "demo": (100, 1000)}  # records a second, and their bytes

# Sizes are in pixels.
COLUMN, ROW, HEAD, GAP = 56, 26, 44, 3
LEGEND_LINE, LEGEND_LINES_MAX, LETTER = 13, 3, 6
BYTES_MAX = 100_000
PAGE, PANEL, GRID, FAINT = "#111217", "#1b1e24", "#30333a", "#9a9ca8"
NAMED = {"text": "#d8d9e3", "green": "#73bf69", "red": "#f2495c"}
SERIES = ("#73bf69", "#f2cc0c", "#8ab8ff", "#ff780a", "#f2495c", "#b877d9", "#3fd0c9", "#3566d6", "#a8763e", "#ffb3d1")
# The step between prefixes, and the units that they make.
SCALES = {"short": (1000, ("", " K", " Mil")), "bytes": (1024, (" B", " KiB", " MiB", " GiB", " TiB")),
          "Bps": (1000, (" B/s", " kB/s", " MB/s", " GB/s")), "ops": (1000, (" ops/s", "K ops/s")), "reqps": (1000, (" req/s", "K req/s")),
          "recps": (1000, (" rec/s", "K rec/s")), "ms": (1000, (" ms", " s"))}


def formatted(value, unit):
    if unit == "percentunit":
        return f"{value * 100:.3g}%"
    if unit == "s":
        return formatted(value * 1000, "ms")
    step, names = SCALES[unit]
    power = min(int(math.log(max(abs(value), 1), step)), len(names) - 1)
    return f"{float(f'{value / step ** power:.3g}'):g}{names[power]}"


class Picture:
    """One dashboard. history(expression) gives (labels, points) of each series between start and end."""

    def __init__(self, board, history, start, end):
        self.history, self.start, self.end = history, start, end
        self.width = 24 * COLUMN
        self.height = HEAD + ROW * max(panel["gridPos"]["y"] + panel["gridPos"]["h"] for panel in board["panels"])
        self.figure = Figure((self.width / 72, self.height / 72), dpi=72, facecolor=PAGE)
        self.text(12, HEAD / 2, board["title"], size=17)
        self.text(self.width - 12, HEAD / 2, "drawn from the dashboard's file and Prometheus' data; not a screenshot", color=FAINT, ha="right")
        for panel in board["panels"]:
            at = panel["gridPos"]
            box = (at["x"] * COLUMN + GAP, HEAD + at["y"] * ROW + GAP, at["w"] * COLUMN - 2 * GAP, at["h"] * ROW - 2 * GAP)
            left, bottom, width, height = self.shares(*box)
            self.figure.add_artist(patches.Rectangle((left, bottom), width, height, color=PANEL, zorder=-1, antialiased=False))
            self.text(box[0] + 8, box[1] + 14, panel["title"], size=12)
            {"stat": self.stat, "timeseries": self.graph}[panel["type"]](panel, self.series_of(panel), *box)

    def shares(self, x, y, width, height):
        return x / self.width, 1 - (y + height) / self.height, width / self.width, height / self.height

    def text(self, x, y, words, size=10, color=NAMED["text"], **more):
        self.figure.text(x / self.width, 1 - y / self.height, words, size=size, color=color, va="center", **more)

    def series_of(self, panel):
        """(legend, {time: number})"""
        found = [(re.sub(r"{{(\w+)}}", lambda name: labels.get(name.group(1), ""), target.get("legendFormat", "")), dict(points))
                 for target in panel["targets"] for labels, points in self.history(target["expr"])]
        if not found and not panel["targets"][0]["expr"].startswith("topk"):
            raise RuntimeError(f"the panel '{panel['title']}' has no data")
        return found

    def stat(self, panel, series, *box):
        x, y, width, height = box
        state, value = next((name, points[self.end]) for name, points in series if self.end in points)
        colour = NAMED[colour_of(panel, value, state)]
        self.text(x + width / 2, y + height * 0.55, formatted(value, panel["fieldConfig"]["defaults"]["unit"]), size=32, color=colour,
                  ha="center")
        self.text(x + width / 2, y + height * 0.85, state, color=colour, ha="center")

    def graph(self, panel, series, *box):
        x, y, width, height = box
        field = panel["fieldConfig"]["defaults"]
        if not series:
            self.text(x + width / 2, y + height / 2, "No data", size=14, color=FAINT, ha="center")
            return
        lines = self.legend([name for name, _ in series], x + 10, y + height - 4, width - 20)
        axes = self.figure.add_axes(self.shares(x + 72, y + 32, width - 84, height - 56 - lines * LEGEND_LINE), facecolor=PANEL)
        times = range(self.start, self.end + 1)
        for number, (_, points) in enumerate(series):
            axes.plot([at / dates.SEC_PER_DAY for at in times], [points.get(at, math.nan) for at in times], linewidth=1.2,
                      color=SERIES[number % len(SERIES)], clip_on=False)
        highest = max((value for _, points in series for value in points.values() if math.isfinite(value)), default=0) or 1
        scale = 1024 ** int(math.log(highest, 1024)) if field["unit"] == "bytes" else 1
        ticks = ticker.MaxNLocator(4, integer=field["unit"] == "short").tick_values(field["min"], highest / scale) * scale
        axes.set(xlim=(self.start / dates.SEC_PER_DAY, self.end / dates.SEC_PER_DAY), ylim=(field["min"], ticks[-1]))
        axes.set_yticks(ticks, [formatted(tick, field["unit"]) for tick in ticks])
        axes.xaxis.set(major_locator=dates.MinuteLocator(), major_formatter=dates.DateFormatter("%H:%M"))
        axes.tick_params(colors=FAINT, labelsize=10, length=0)
        axes.grid(color=GRID, linewidth=1)
        axes.set_frame_on(False)

    def legend(self, names, x, bottom, width):
        """Returns how many lines it takes. What has no room is left out, as behind Grafana's scroll bar."""
        placed, line, used = [], 0, 0
        for name in names:
            needed = 24 + LETTER * len(name)
            line, used = (line + 1, 0) if used and used + needed > width else (line, used)
            if line < LEGEND_LINES_MAX:
                placed.append((name, line, used))
            used += needed
        lines = placed[-1][1] + 1
        for number, (name, line, offset) in enumerate(placed):
            y = bottom - (lines - line - 0.5) * LEGEND_LINE
            self.text(x + offset, y, "▬", color=SERIES[number % len(SERIES)])
            self.text(x + offset + 14, y, name, color=FAINT)
        return lines

    def save(self, path):
        canvas = FigureCanvasAgg(self.figure)
        canvas.draw()
        image = Image.frombuffer("RGBA", canvas.get_width_height(), canvas.buffer_rgba()).convert("RGB")
        # The colours in use, each in three strengths for the edges of lines and letters.
        ground = bytes.fromhex(PANEL[1:])
        inks = [bytes.fromhex(colour[1:]) for colour in (*SERIES, NAMED["text"], FAINT)]
        blends = [(one * part + other * (3 - part)) // 3 for ink in inks for part in (1, 2, 3) for one, other in zip(ink, ground)]
        palette = Image.new("P", (1, 1))
        palette.putpalette([*bytes.fromhex(PAGE[1:] + PANEL[1:] + GRID[1:]), *blends])
        image.quantize(palette=palette, dither=Image.Dither.NONE).save(path, optimize=True)
        if path.stat().st_size > BYTES_MAX:
            raise RuntimeError(f"{path} has more than {BYTES_MAX} bytes")


class Run:
    """The cluster with its clients, and what happens to them."""

    def __init__(self, binaries, monitored, stack):
        self.binaries, self.cluster, self.stack = binaries, monitored.cluster, stack
        monitored.start()
        for topic in ("orders", "clicks"):
            self.add_topic(topic)
        self.prometheus = Prometheus(monitored.operator.directory.parent / "prometheus", monitored.jobs())
        stack.callback(self.prometheus.stop)

    def add_topic(self, name):
        self.cluster.apply(resource("KafkaTopic", name, clusterRef={"name": "demo"}, partitions=3, replicas=3))
        eventually(lambda: self.cluster.ready("ktp", name), READY_SECONDS, 0.1, what=f"{name} is ready")

    def client(self, tool, *words):
        process = subprocess.Popen([self.binaries / tool, *map(str, words)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        return process

    def produce(self, topic, rate, size, seconds):
        self.client("kafka-producer-perf-test.sh", "--topic", topic, "--throughput", rate, "--record-size", size, "--num-records",
                    rate * seconds, "--producer-props", f"bootstrap.servers={self.cluster.bootstrap()}", "linger.ms=100")

    def consume(self, topic, group):
        return self.client("kafka-console-consumer.sh", "--bootstrap-server", self.cluster.bootstrap(), "--topic", topic, "--group", group,
                           "--consumer-property", "auto.commit.interval.ms=1000")

    def delete_pod(self, name):
        """kubectl could wait for ever, because the name is taken again at once."""
        self.cluster.kubectl("delete", "pod", name, "--wait=false")

    def play(self):
        """Returns the times between which there is something to show."""
        for topic, (rate, size) in TRAFFIC.items():
            self.produce(topic, rate, size, 10 * SECONDS)
        self.consume("orders", "billing")
        self.consume("clicks", "analytics")
        audit = self.consume("orders", "audit")
        eventually(lambda: self.prometheus.values("count(count by (consumergroup) (kafka_consumergroup_lag))") == [3], READY_SECONDS, 0.1,
                   what="all groups have commits")
        start = int(time.time()) + RATE_INTERVAL
        for second, happen in ((15, audit.terminate),
                               (30, lambda: self.produce("clicks", 2000, 200, 25)),
                               (45, lambda: self.add_topic("payments")),
                               (65, lambda: self.delete_pod("demo-brokers-1")),
                               (95, lambda: self.consume("orders", "audit")),
                               (115, lambda: self.delete_pod(self.cluster.get("cens", "zoo")["status"]["leader"])),
                               (SECONDS + 1, lambda: None)):
            time.sleep(max(0, start + second - time.time()))
            happen()
        return start, start + SECONDS


def main(binaries, folder):
    folder.mkdir(parents=True, exist_ok=True)
    port = free_port()

    def run_and_draw(operator, cluster):
        with contextlib.ExitStack() as stack:
            run = Run(binaries, Monitored(operator, cluster, port), stack)
            times = run.play()
            for path in DASHBOARDS:
                Picture(json.loads(path.read_text()), lambda query: run.prometheus.history(filled(query, RATE_INTERVAL), *times),
                        *times).save(folder / f"{path.stem}.png")

    run_steps(binaries / "millrace-operator", ["--admin", f"127.0.0.1:{port}"], lambda *both: [("pictures", lambda: run_and_draw(*both))])


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]) if len(sys.argv) > 2 else ROOT / "docs" / "kubernetes" / "pictures")
