#!/usr/bin/env python3
"""Takes the README's screenshot of the console: three brokers under traffic, shortly after one of them was stopped.

Usage: scripts/python.sh scripts/console_picture.py BIN [FILE]; default: docs/console.png. Takes a minute.
"""
import contextlib
import pathlib
import subprocess
import sys
import tempfile
import time

from harness.clients.console_browser import Browser
from harness.ensemble import Ensemble
from harness.kafka_cluster import Cluster
from harness.paths import ROOT
from harness.servers.console_process import Console

# Each topic has its replicas, the records of a second, and the second at which its producer starts.
TRAFFIC = {"orders": ("0:1:2,1:2:0,2:0:1", 1200, 0), "payments": ("2:1:0,0:2:1", 700, 20)}
STOP_SECOND, PICTURE_SECOND = 42, 60


def main(binaries: pathlib.Path, file: pathlib.Path) -> None:
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="console-picture-"))
        ensemble = stack.enter_context(Ensemble(["ours"] * 3, binaries / "millrace-coordinator"))
        cluster = stack.enter_context(Cluster(binaries, folder, ["zookeeper.session.timeout.ms=18000"], zookeeper=ensemble))
        for broker, zone in zip(cluster.brokers, "abc", strict=True):
            broker.settings.append(f"broker.rack=zone-{zone}")
        cluster.start(controller=1)
        for topic, (replicas, _, _) in TRAFFIC.items():
            cluster.topics("--create", "--topic", topic, "--replica-assignment", replicas).check_returncode()
        console = stack.enter_context(Console(binaries, "--bootstrap-server", cluster.brokers[1].address, "--zookeeper", ensemble.address))
        console.get("overview")  # The console samples from its first call on.
        began = time.monotonic()

        def wait_until(second: int) -> None:
            time.sleep(max(0, began + second - time.monotonic()))

        for topic, (_, rate, second) in TRAFFIC.items():
            wait_until(second)
            command = [f"{binaries}/kafka-producer-perf-test.sh", "--bootstrap-server", cluster.addresses, "--topic", topic,
                       "--record-size", "300", "--throughput", str(rate), "--num-records", "1000000"]
            producer = stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(producer.kill)
        wait_until(STOP_SECOND)
        cluster.brokers[0].stop()
        wait_until(PICTURE_SECOND)
        with Browser() as page:
            page.load(console.address)
            page.shows("Degraded", "Offline", "Leader")
            page.screenshot(file)
    print(file)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]) if len(sys.argv) > 2 else ROOT / "docs/console.png")
