#!/usr/bin/env python3
"""The console on a cluster of 10,000 topics and 1,000 groups, with a znode of 100,000 children.

Every page must be there within 1 s, and the console must stay below 64 MiB. The test of large records and of a fast live view runs
afterwards and prints the browser's figures. Usage: large_console.py BIN_DIRECTORY [--no-browser]. Exits with status 1 when a limit does
not hold.
"""
import concurrent.futures
import contextlib
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

from kazoo.client import KazooClient

from harness.clients.console_browser import Browser
from harness.kafka_cluster import Cluster
from harness.kafka_messages import Caller, errors_of
from harness.paths import ROOT
from harness.servers.console_process import Console
from harness.waiting import eventually
from harness.zk_servers import Server
from many_topics import require
from processes import cpu_seconds

TOPICS = 10_000
GROUPS = 1_000
TOPICS_PER_GROUP = 10
CHILDREN = 100_000
PAGE_SECONDS_MAX = 1
MEBIBYTES_MAX = 64
WATCH_SECONDS = 10
SETTINGS = ["offsets.topic.num.partitions=1", "zookeeper.session.timeout.ms=18000", "log.segment.bytes=1073741824"]
# The address of each page, and its most expensive request.
PAGES = [
    ("#/", "overview", {}),
    ("#/brokers", "partitions", {}),
    ("#/brokers/1", "partitions", {"broker": 1}),
    ("#/topics?sort=-bytes", "topics", {"sort": "-bytes"}),
    ("#/topics?q=999", "topics", {"q": "999"}),
    ("#/topics/topic-0", "topic", {"name": "topic-0"}),
    ("#/topics/topic-0/settings", "settings", {"topic": "topic-0"}),
    ("#/topics/topic-0/records", "records", {"topic": "topic-0"}),
    ("#/groups?sort=-lag", "groups", {"sort": "-lag"}),
    ("#/groups/group-0", "group", {"id": "group-0"}),
    ("#/znodes/wide", "znodes", {"path": "/wide"}),
    ("#/znodes/wide?q=9999", "znodes", {"path": "/wide", "q": "9999"}),
]


def fill(cluster: Cluster) -> None:
    for at in range(0, TOPICS, 1000):
        require(cluster.brokers[0], "CreateTopics", 4,
                topics=[{"name": f"topic-{number}", "num_partitions": 1, "replication_factor": 2} for number in range(at, at + 1000)])
    cluster.kcat("-P", "-t", "topic-0", lines="x" * 900_000 + "\n" + "record\n" * 1000).check_returncode()
    with Caller(cluster.brokers[0].port) as caller:
        eventually(lambda: not errors_of(caller.call("FindCoordinator", 1, key="group-0")), 60, what="groups have a coordinator")
        port = caller.call("FindCoordinator", 1, key="group-0")["port"]
    with Caller(port) as caller:
        for group in range(GROUPS):
            topics = [{"name": f"topic-{group * TOPICS_PER_GROUP + number}", "partitions": [{"committed_metadata": ""}]}
                      for number in range(TOPICS_PER_GROUP)]
            request = {"group_id": f"group-{group}", "generation_id_or_member_epoch": -1, "topics": topics}
            eventually(lambda request=request: not errors_of(caller.call("OffsetCommit", 7, **request)), 60, what="a group commits")
    znodes = KazooClient(cluster.zookeeper.address)
    znodes.start()
    znodes.create("/wide")
    for at in range(0, CHILDREN, 1000):
        transaction = znodes.transaction()
        for number in range(at, at + 1000):
            transaction.create(f"/wide/a-child-with-a-long-name-{number}")
        transaction.commit()
    znodes.stop()


def remove_logs(folder: pathlib.Path) -> None:
    """In parallel: on a file system that discards freed blocks, each log takes milliseconds."""
    with concurrent.futures.ThreadPoolExecutor(32) as threads:
        list(threads.map(shutil.rmtree, list(folder.glob("broker-*/*/topic-*"))))


def time_requests(console: Console) -> list[float]:
    """The first request includes the first sample of the cluster."""
    times = []
    for _, route, parameters in PAGES:
        began = time.monotonic()
        if error := console.get(route, **parameters).get("error"):
            raise RuntimeError(f"{route}: {error['message']}")
        times.append(time.monotonic() - began)
    return times


def time_pages(console: Console) -> list[float]:
    with Browser() as page:
        page.load(console.address)
        page.go("#/nowhere")
        return [page.seconds_to_show(fragment, "h1") for fragment, _, _ in PAGES]


def watch(console: Console) -> float:
    """Requests every page once a second. Returns the share of a core that the console takes."""
    before, began = cpu_seconds(console.process.pid), time.monotonic()
    while time.monotonic() - began < WATCH_SECONDS:
        time_requests(console)
        time.sleep(1)
    found = [console.get("topics", internal=0)["topics"], console.get("groups")["groups"], console.get("znodes", path="/wide")["children"]]
    if (totals := [page["total"] for page in found]) != [TOPICS, GROUPS, CHILDREN]:
        raise RuntimeError(f"the console counts {totals}")
    return (cpu_seconds(console.process.pid) - before) / (time.monotonic() - began)


def print_figures(columns: dict[str, list[float]], share: float, status: str) -> bool:
    """Returns whether the limits hold."""
    peak = int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) / 1024
    print(f"{'console':28}" + "".join(f"{name:>12}" for name in columns))
    for row, (fragment, _, _) in enumerate(PAGES):
        print(f"{fragment:28}" + "".join(f"{1000 * times[row]:9.0f} ms" for times in columns.values()))
    print(f"peak memory {peak:.1f} MiB; {100 * share:.0f} % of a core with all these pages open", flush=True)
    holds = peak < MEBIBYTES_MAX and all(max(times) < PAGE_SECONDS_MAX for times in columns.values())
    if not holds:
        print(f"FAILED: a page takes {PAGE_SECONDS_MAX} s or more, or the console {MEBIBYTES_MAX} MiB or more")
    return holds


def report_console(binaries: pathlib.Path, with_browser: bool = True) -> bool:
    """Prints the figures, and returns whether the limits hold."""
    with tempfile.TemporaryDirectory(prefix="millrace-console-") as folder, contextlib.ExitStack() as stack:
        stack.callback(remove_logs, pathlib.Path(folder))
        home = pathlib.Path(folder, "coordinator")
        coordinator = Server([binaries / "millrace-coordinator"], home, home / "data")
        with Cluster(binaries, folder, SETTINGS, zookeeper=coordinator) as cluster:
            cluster.start(controller=0)
            fill(cluster)
            with Console(binaries, "--bootstrap-server", cluster.addresses, "--zookeeper", cluster.zookeeper.address) as console:
                columns = {"request": time_requests(console)}
                share = watch(console)
                if with_browser:
                    columns["page"] = time_pages(console)
                status = pathlib.Path(f"/proc/{console.process.pid}/status").read_text()
        holds = print_figures(columns, share, status)
    heavy_records = [sys.executable, ROOT / "tests/interop/console/console_heavy_records.py", binaries]
    return (not with_browser or subprocess.run(heavy_records).returncode == 0) and holds


if __name__ == "__main__":
    sys.exit(0 if report_console(pathlib.Path(sys.argv[1]).resolve(), "--no-browser" not in sys.argv) else 1)
