#!/usr/bin/env python3
"""Types docs/operations/cluster.md: three brokers on three coordinators lose their leader twice, and a producer notices nothing.

Usage: cluster_first_picture.py PAGE BIN_DIRECTORY. The page ends every server that it can see, so it runs in a PID namespace of its own;
exit 77 (skipped) where there is none to be had.
"""
import json
import os
import pathlib
import subprocess
import sys

from harness.kafka_servers import Checks
from harness.page_shell import type_page
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

SECONDS = 240
PROGRESS_SECONDS = 60
OWN_PROCESSES = ["unshare", *(["--map-root-user"] if os.getuid() else []), "--pid", "--fork", "--mount-proc", "--kill-child"]


def walk(shell, folder, checks):
    sent = folder / "sent.json"

    def acknowledged():
        return sent.read_text().count("producer_send_success")

    def replicas_agree():
        logs = {b"".join(file.read_bytes() for file in sorted(folder.glob(f"data{number}/orders-0/*.log"))) for number in range(3)}
        return len(logs) == 1 and logs != {b""}

    for block in shell:
        if "$lost" in block:
            wanted = acknowledged() + 20
            checks.check("the producer goes on", holds_within(lambda: acknowledged() >= wanted, PROGRESS_SECONDS), block)
        if "read.txt" in block:
            checks.check("the three replicas hold the same bytes", holds_within(replicas_agree, PROGRESS_SECONDS))
    summary = json.loads(sent.read_text().splitlines()[-1])
    checks.equal("every message was acknowledged", summary["acked"], summary["sent"])
    checks.equal("and read once, in order", (folder / "read.txt").read_text().split(), [str(number) for number in range(summary["sent"])])


def main(page, binaries):
    if os.getpid() != 1:
        if subprocess.run([*OWN_PROCESSES, "true"], check=False).returncode != 0:
            print("skipped: no PID namespace of its own")
            return SKIPPED
        os.execvp("unshare", [*OWN_PROCESSES, sys.executable, *sys.argv])
    checks = Checks("cluster_first_picture")
    path = f"{pathlib.Path(binaries).resolve()}:{os.environ['PATH']}"
    return type_page(checks, page, SECONDS, lambda _: {"PATH": path}, lambda shell, folder: walk(shell, folder, checks))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
