#!/usr/bin/env python3
"""The limits of `make bench` for a newcomer's machine: how soon the tools, `millrace dev` and the operator's local mode start, and how
much CPU the local mode uses beside a settled cluster.

Usage on its own: local_programs.py BIN.
"""
import contextlib
import json
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator

from harness.clients.tool_names import NAMES
from harness.cluster_life import READY_SECONDS, is_ready
from harness.free_port import free_port
from harness.operator_cluster import Operator
from harness.paths import TESTS
from harness.waiting import eventually
from processes import cpu_seconds

TOOL_MILLIS_MAX = 20
SERVER_MILLIS_MAX = 100
IDLE_PERCENT_MAX = 2
TOOL_STARTS = 11
TRIES = 5  # The best one counts, because a shared machine may be busy during the others.
IDLE_SECONDS = 11  # This is longer than the period at which the operator looks at a settled cluster.
LOCAL_CLUSTER = TESTS / "interop/operator/data/local_cluster.yaml"
RESOURCES = ("coordinatorensembles", "kafkaclusters", "brokerpools", "kafkatopics")  # The file has one of each.


def report(name: str, value: float, limit: float) -> bool:
    holds = value < limit
    print(f"{'local programs, target':28} {name:54} {value:8.2f} {f'below {limit}':>10} {'holds' if holds else 'MISSED':>8}", flush=True)
    return holds


def report_best(name: str, measure: Callable[[], float], limit: float) -> bool:
    """Stops measuring at the first value below the limit."""
    values = [measure()]
    while values[-1] >= limit and len(values) < TRIES:
        values.append(measure())
    return report(name, min(values), limit)


def report_slowest_tool(binaries: pathlib.Path) -> bool:
    # The tools take turns, so that one short stall of the machine does not hit all samples of a tool.
    samples = {name: [] for name in NAMES}
    for _ in range(TOOL_STARTS):
        for name, times in samples.items():
            began = time.perf_counter()
            subprocess.run([binaries / name, "--help"], stdout=subprocess.DEVNULL, check=True)
            times.append((time.perf_counter() - began) * 1000)
    millis, name = max((statistics.median(times), name) for name, times in samples.items())
    return report(f"slowest --help ms: {name}", millis, TOOL_MILLIS_MAX)


def dev_start_millis(binaries: pathlib.Path) -> float:
    # The data is kept in memory, so that the disk of a busy machine is not measured.
    with tempfile.TemporaryDirectory(prefix="bench-dev-", dir="/dev/shm") as directory:
        command = [binaries / "millrace", "dev", "--dir", directory, "--port", str(free_port()), "--zookeeper-port", str(free_port())]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            try:
                for line in process.stdout:
                    if ready := re.search(r"Ready after (\d+) ms", line):
                        return int(ready[1])
            finally:
                process.terminate()
                process.communicate()
    raise RuntimeError(f"millrace dev exited with status {process.returncode} before it was ready")


@contextlib.contextmanager
def local_operator(binaries: pathlib.Path) -> Iterator[Operator]:
    """Yields an operator that has not been started, and kills it and its pods afterwards."""
    with tempfile.TemporaryDirectory(prefix="bench-local-") as directory:
        operator = Operator(binaries / "millrace-operator", pathlib.Path(directory, "cluster"))
        try:
            yield operator
        finally:
            operator.kill_all()


def list_resources(operator: Operator, plural: str) -> dict:
    url = (operator.directory / "api-server.url").read_text().strip()
    with urllib.request.urlopen(f"{url}/apis/millrace.dev/v1alpha1/{plural}", timeout=10) as response:
        return json.load(response)


def operator_start_millis(binaries: pathlib.Path) -> float:
    with local_operator(binaries) as operator:
        began = time.monotonic()
        operator.spawn()
        eventually(lambda: operator.listens() and list_resources(operator, "kafkaclusters"), pause=0.002, what="the API server answers",
                   ignore=OSError)
        return (time.monotonic() - began) * 1000


def report_idle_operator(binaries: pathlib.Path) -> bool:
    def is_settled() -> bool:
        return all(any(map(is_ready, list_resources(operator, plural)["items"])) for plural in RESOURCES)

    def idle_percent() -> float:
        before = cpu_seconds(operator.process.pid)
        time.sleep(IDLE_SECONDS)
        return (cpu_seconds(operator.process.pid) - before) / IDLE_SECONDS * 100

    with local_operator(binaries) as operator:
        operator.start("--apply", LOCAL_CLUSTER)
        eventually(is_settled, READY_SECONDS, 0.1, what="the cluster is ready", ignore=OSError)
        holds = report_best("local mode with a settled cluster: cpu %", idle_percent, IDLE_PERCENT_MAX)
        operator.terminate()
        return holds


def report_local_programs(binaries: pathlib.Path) -> bool:
    """Prints whether each figure is below its limit, and returns whether all are."""
    return all([report_slowest_tool(binaries),
                report_best("millrace dev: start ms", lambda: dev_start_millis(binaries), SERVER_MILLIS_MAX),
                report_best("local mode: start ms", lambda: operator_start_millis(binaries), SERVER_MILLIS_MAX),
                report_idle_operator(binaries)])


if __name__ == "__main__":
    sys.exit(0 if report_local_programs(pathlib.Path(sys.argv[1]).resolve()) else 1)
