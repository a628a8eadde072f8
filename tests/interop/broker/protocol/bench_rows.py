"""Runs some rows of the benchmark for a moment, and checks that its load client reports stalls and errors. Usage: bench_rows.py BIN"""
import concurrent.futures
import json
import mmap
import os
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile
import time

from harness.faults.delaying_proxy import HttpDelayingProxy
from harness.faults.slow_disk import slow_disk
from harness.kafka_servers import Checks
from harness.paths import TESTS
from harness.unchecked import report_unchecked

FIXED_RATE, SLOW_DISK = "three brokers, fixed rate of 1000", "slow disk, 10 busy"
LIMITED, REGISTRY = "limited bandwidth, batches of 16 KiB", "registry, 100,000 schemas"
# A Produce request for t-0, whose batch is a header without a producer id.
REQUEST = struct.pack(">ihhihhhiih1siii", 98, 0, 7, 0, 0, -1, -1, 1000, 1, 1, b"t", 1, 0, 61) + b"\xff" * 61
STALL_SECONDS = 0.2
PARENT_MEBIBYTES = 512


def load_on_mock(program, error_code):
    """Runs 100 requests in 0.2 s, one at a time, against a server that stalls before its first response."""
    body = struct.pack(">iih1siihqqqi", 0, 1, 1, b"t", 1, 0, error_code, 0, 0, 0, 0)

    def serve():
        with listener.accept()[0] as connection:
            connection.recv(1, socket.MSG_PEEK)
            time.sleep(STALL_SECONDS)
            while connection.recv(len(REQUEST), socket.MSG_WAITALL):
                connection.sendall(struct.pack(">i", len(body)) + body)

    with socket.create_server(("127.0.0.1", 0)) as listener, concurrent.futures.ThreadPoolExecutor(1) as thread:
        listener.settimeout(30)
        thread.submit(serve)
        frames = struct.pack(">ii", listener.getsockname()[1], len(REQUEST)) + REQUEST
        return subprocess.run([program, "0.2", "0", "1", "500", "0"], input=frames, capture_output=True, timeout=30, check=False)


def check_client(checks, program):
    load = json.loads(load_on_mock(program, 0).stdout)
    checks.equal("every request that was due is counted", load["requests"] + load["unsent"], 100)
    checks.check("a stall counts for all requests that were due during it", load["p50"] >= 0.4 * STALL_SECONDS, load)
    refused = load_on_mock(program, 6)
    checks.equal("an error ends the load", (refused.returncode, refused.stderr), (1, b"produce_load: t-0 answered with error 6\n"))


def check_proxy(checks):
    with socket.create_server(("127.0.0.1", 0)) as listener, HttpDelayingProxy(listener.getsockname()[1], 0) as proxy:
        listener.settimeout(30)
        with socket.create_connection(("127.0.0.1", proxy.port), 30) as client, listener.accept()[0] as server:
            server.settimeout(30)
            client.sendall(b"GET / HTTP/1.1\r\n\r\n")
            server.sendall(server.recv(1024))
            client.recv(1024)
            client.close()
            checks.equal("the proxy passes the end of a connection on", server.recv(1), b"")
        checks.equal("it does not count that as a request", proxy.request_lines, [b"GET / HTTP/1.1"])


def check_plan_memory(checks, program):
    """Earlier rows make the benchmark's own process large, and it then starts this program."""
    with mmap.mmap(-1, PARENT_MEBIBYTES << 20, flags=mmap.MAP_PRIVATE | mmap.MAP_POPULATE):
        printed = subprocess.run([program], stdout=subprocess.PIPE, text=True, check=True).stdout
    peak = float(dict(line.split("\t") for line in printed.splitlines())["peak RSS MiB"])
    checks.check("the planner's memory does not include that of the benchmark", 0 < peak < PARENT_MEBIBYTES, peak)


def run_rows(checks, binaries, titles, *options):
    """Returns the results, and whether the rows on the slow disk ran."""
    with tempfile.TemporaryDirectory(prefix="bench-rows-") as folder:
        scratch, file = pathlib.Path(folder, "scratch"), pathlib.Path(folder, "results.json")
        scratch.mkdir()
        printed = subprocess.run([TESTS / "bench/run.sh", binaries, "--ours", "--quick", "--pairs", "1", "--seconds", "0.1", "--json", file,
                                  "--only", f"^({'|'.join(titles)})$", *options],
                                 env={**os.environ, "TMPDIR": str(scratch)}, stdout=subprocess.PIPE, text=True, check=False)
        print(printed.stdout)
        checks.equal("the benchmark succeeds", printed.returncode, 0)
        checks.equal("it leaves no files or mounts", list(scratch.iterdir()), [])
        return json.loads(file.read_text()), "The rows on the slow disk are skipped" not in printed.stdout


def check_baseline(checks, binaries):
    results, has_slow_disk = run_rows(checks, binaries, [LIMITED, REGISTRY], "--baseline", binaries)
    judged = [goal["goal"] for goal in results["goals"] if goal["holds"] is not None]
    checks.check("the registry is compared with the baseline", f"{REGISTRY}: start, s, to before" in judged, judged)
    if has_slow_disk:
        checks.check("and so are the brokers", f"{LIMITED}: rate, to before" in judged, judged)


def check_bandwidth(checks, program):
    with slow_disk(program, 64, bytes_per_second=8 << 20) as disk, open(disk.folder / "file", "wb", buffering=0) as file:
        began = time.monotonic()
        file.write(bytes(4 << 20))
        os.fsync(file.fileno())
        checks.check("4 MiB take at least half a second at 8 MiB/s", time.monotonic() - began >= 0.5)


def check_rows(checks, binaries):
    results, has_slow_disk = run_rows(checks, binaries, [FIXED_RATE, SLOW_DISK])
    (fixed,) = results["rows"][FIXED_RATE]["Millrace"]
    checks.check("the client keeps to the fixed rate", 0 < fixed["msg/s"] <= 1020, fixed)
    checks.equal("only the goal that these rows measure has a verdict",
                 [goal["goal"] for goal in results["goals"] if goal["holds"] is not None],
                 ["a broker's memory, the highest of all rows, MiB"])
    if not has_slow_disk:
        report_unchecked("the slow disk, which cannot be mounted here")
        return
    (slow,) = results["rows"][SLOW_DISK]["Millrace"]
    checks.check("a write and an acknowledgement wait for the slow disk", min(slow["one write of the disk, ms"], slow["p50 ms"]) >= 1, slow)
    checks.check("the device counts at least the bytes that were produced", slow["device bytes per byte"] >= 1, slow)
    check_bandwidth(checks, binaries.parent / "tests/slow_disk")


def main():
    binaries, checks = pathlib.Path(sys.argv[1]).absolute(), Checks("bench_rows")
    check_client(checks, binaries.parent / "tests/produce_load")
    check_proxy(checks)
    check_plan_memory(checks, binaries.parent / "tests/plan_bench")
    check_rows(checks, binaries)
    check_baseline(checks, binaries)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
