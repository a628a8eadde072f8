#!/usr/bin/env python3
"""Records of 1 MB and a live view of 100,000 records a second do not freeze the browser.

The measure is the CPU time of the page's thread, which does not depend on what else the machine does.
Usage: console_heavy_records.py BIN_DIRECTORY
"""
import json
import pathlib
import random
import re
import subprocess
import sys
import time

from harness.clients.console_browser import Browser
from harness.kafka_servers import Checks, pair
from harness.servers.console_process import Console

MEGABYTE = 1_000_000
RATE = 100_000
LIVE_SECONDS = 5
BUSY_SECONDS_MAX = 0.5  # to show one record
BUSY_SHARE_MAX = 0.25  # of the live view's time
VALUES = {
    "JSON": json.dumps([{"id": number, "tags": ["a", "b"]} for number in range(34_000)], separators=(",", ":")).encode(),
    "nested JSON": b"[" * (MEGABYTE // 2) + b"]" * (MEGABYTE // 2),
    "one long string": json.dumps({"text": "\n" * (MEGABYTE // 2 - 8)}).encode(),
    "text without a space": b"x" * MEGABYTE,
    "empty lines": b"\n" * MEGABYTE,
    "random bytes": random.Random(1).randbytes(MEGABYTE),
}


def large_records(checks, page, folder, broker):
    for offset, (name, value) in enumerate(VALUES.items()):
        (folder / "value").write_bytes(value)
        subprocess.run(["kcat", "-b", broker.address, "-P", "-t", "large", "-Xmessage.max.bytes=2000000", folder / "value"], check=True)
        before = page.busy_seconds()
        page.go(f"#/topics/large/records/0/{offset}")
        page.shows("part 1 of")
        page.click("Last page")
        page.wait("the last part is shown", lambda: re.search(r"part (\d+) of \1$", page.text(".pager .muted")))
        busy = page.busy_seconds() - before
        checks.check(f"{name}, {len(value)} bytes: the page was busy for {busy * 1000:.0f} ms", busy < BUSY_SECONDS_MAX)
    page.go("#/topics/large/records")
    checks.equal("the list has all of them", len(page.rows()), len(VALUES))


def live_view(checks, page, binaries, broker):
    def newest():
        return max((int(row[2]) for row in page.rows()), default=0)

    command = [binaries / "kafka-producer-perf-test.sh", "--bootstrap-server", broker.address, "--topic", "fast", "--record-size", "100",
               "--throughput", str(RATE), "--num-records", str(RATE * 60)]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as producer:
        try:
            page.go("#/topics/fast/records?from=live")
            page.shows("to keep up")
            first, before, began = newest(), page.busy_seconds(), time.monotonic()
            page.wait("the live view keeps up", lambda: time.sleep(0.5) or newest() - first >= RATE * LIVE_SECONDS)
            seconds = time.monotonic() - began
            share, rate = (page.busy_seconds() - before) / seconds, (newest() - first) / seconds
            checks.check(f"at {rate:.0f} records a second the page was busy for {share:.0%} of the time", share < BUSY_SHARE_MAX)
            checks.equal("the live view keeps the newest 100 records", len(page.rows()), 100)
            page.click("Pause")
            page.shows("Paused")
            paused = newest()
            page.click("Resume")
            checks.check("it goes on after a pause", page.wait("newer records", lambda: newest() > paused))
        finally:
            producer.kill()


def main(binaries):
    checks = Checks("console_heavy_records")
    with pair(binaries / "millrace-coordinator", binaries / "millrace-broker", "console-heavy") as (folder, _, broker):
        for topic in "large", "fast":
            subprocess.run([binaries / "kafka-topics.sh", "--bootstrap-server", broker.address, "--create", "--topic", topic], check=True)
        with Console(binaries, "--bootstrap-server", broker.address) as console, Browser() as page:
            page.load(console.address)
            large_records(checks, page, folder, broker)
            live_view(checks, page, binaries, broker)
            page.review(checks, "live view")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
