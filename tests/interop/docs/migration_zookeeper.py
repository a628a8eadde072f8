#!/usr/bin/env python3
"""Types docs/migration/zookeeper.md while clients write: from Apache ZooKeeper to Millrace and back, and nobody notices more than a pause.

Usage: migration_zookeeper.py PAGE BIN_DIRECTORY [aged]. With `aged`, the clients are the brokers of an aged cluster.
Exit 77 (skipped) without a JDK, Maven or kazoo.
"""
import pathlib
import sys
import time
import types

from harness.kafka_servers import Checks
from harness.kazoo_witness import Witness
from harness.page_shell import type_page
from harness.scenarios.aged_checker import faults_of
from harness.servers.aged_processes import aged_processes
from harness.zk_servers import SKIPPED, java_command, java_jars, java_logging
from harness.zk_workload import Workload

SECONDS = 150
PORTS = [2181, 2182, 2183]
PAUSE_MAX = 15
# In the place of Apache ZooKeeper's own script, which its jars do not have: zkServer.sh start FILE.
START = """#!/usr/bin/env bash
set -euo pipefail
[ "$1" = start ]
data=$(sed -n 's/^dataDir=//p' "$2")
mkdir -p "$ZOO_LOG_DIR"
nohup {java} "$2" >>"$ZOO_LOG_DIR/java" 2>&1 </dev/null &
echo -n $! >"$data/zookeeper_server.pid"
"""


def apache_zookeeper(folder, jars):
    """A folder as of an unpacked Apache ZooKeeper, with what the page uses of it."""
    script = folder / "apache-zookeeper" / "bin" / "zkServer.sh"
    script.parent.mkdir(parents=True)
    words = java_command(jars, "org.apache.zookeeper.server.quorum.QuorumPeerMain", java_logging(folder, "INFO"))
    script.write_text(START.format(java=" ".join(f"'{word}'" for word in words)))
    script.chmod(0o755)
    return script.parent.parent


def walk(shell, checks):
    """The first block starts the servers; all that follows happens under load."""
    steps = iter(shell)
    next(steps)
    witness = Witness(",".join(f"127.0.0.1:{port}" for port in PORTS))
    try:
        with Workload(PORTS, clients=3) as load:
            began = time.monotonic()
            for block in steps:
                load.wait_for(100)
                pause, all_of_it = load.longest_pause(began), time.monotonic() - began
                checks.check(f"clients go on through: {block.splitlines()[0]} … (longest pause {pause:.2f} of {all_of_it:.1f} s)",
                             pause < PAUSE_MAX)
                began = time.monotonic()
        checks.equal("each server has every acknowledged write", load.check()[:5], [])
        witness.check(checks)
    finally:
        witness.close()


def walk_aged(shell, checks, binaries):
    """The page owns the servers. It has a tick of two seconds, and a session has to outlive an election."""
    steps = iter(shell)
    while "all_serve" not in next(steps):
        pass
    ensemble = types.SimpleNamespace(address=",".join(f"127.0.0.1:{port}" for port in PORTS), start=lambda: None, kill=lambda: None)
    with aged_processes(binaries, settings=["zookeeper.session.timeout.ms=18000"], zookeeper=ensemble) as aged:
        for block in steps:
            if "zkServer.sh stop" in block:
                aged.move()
                aged.recreate()
                aged.add_user()
                aged.roll()
                checks.equal(f"the aged cluster is whole after: {block.splitlines()[2].strip()}", faults_of(aged), [])
                checks.equal("no broker has taken that for a restore", aged.nodes.holds(), [None] * 3)


def main(page, binaries, aged=None):
    jars = java_jars()
    if jars is None:
        print("skipped: Java's server cannot be had here")
        return SKIPPED
    checks = Checks("migration_zookeeper")

    def homes(folder):
        return {"ZOOKEEPER": str(apache_zookeeper(folder, jars)), "MILLRACE": str(pathlib.Path(binaries).resolve().parent)}
    if aged:
        return type_page(checks, page, 2 * SECONDS, homes, lambda shell, _: walk_aged(shell, checks, binaries))
    return type_page(checks, page, SECONDS, homes, lambda shell, _: walk(shell, checks))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
