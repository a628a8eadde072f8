#!/usr/bin/env python3
"""Two Patroni nodes use the ensemble of examples/zookeeper.yaml, with the settings of docs/kubernetes/zookeeper.md. The loss of the
ensemble's leader causes no failover. The loss of the primary does, with all rows, and the former primary returns as a replica.

Usage: patroni_failover.py OPERATOR PAGE.
"""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

import yaml

from harness.cluster_life import EXAMPLES
from harness.free_port import free_port
from harness.kafka_servers import require
from harness.operator_cluster import run_steps
from harness.servers.prometheus import get
from harness.waiting import eventually, holds_within

SECONDS = 120
POSTGRES = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"), default=pathlib.Path("/usr/lib/postgresql/15/bin"))
USER = "postgres" if os.geteuid() == 0 else None  # PostgreSQL does not run as root.
ROWS = "1000"


class Node:
    def __init__(self, folder, name, settings):
        self.folder, self.port, self.api = folder / name, free_port(), free_port()
        self.folder.mkdir()
        if USER:
            shutil.chown(self.folder, USER)
        address, api = f"127.0.0.1:{self.port}", f"127.0.0.1:{self.api}"
        postgresql = {"listen": address, "connect_address": address, "data_dir": str(self.folder / "data"), "bin_dir": str(POSTGRES),
                      "pgpass": str(self.folder / "pgpass"), "parameters": {"unix_socket_directories": str(self.folder)},
                      "pg_hba": [f"host {what} all 127.0.0.1/32 trust" for what in ("all", "replication")],
                      "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}}}
        (self.folder / "patroni.yaml").write_text(json.dumps(settings | {
            "name": name, "restapi": {"listen": api, "connect_address": api}, "postgresql": postgresql, "watchdog": {"mode": "off"}}))
        self.process = None

    def start(self):
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(["patroni", "patroni.yaml"], cwd=self.folder, user=USER, stdout=log, stderr=log,
                                            env={"PATH": "/usr/bin:/bin", "HOME": str(self.folder), "LANG": "C.UTF-8"})

    def crash(self):
        """Patroni cannot give up its lock, so the other node has to wait for its session to expire."""
        if self.process:
            self.process.kill()
            self.process.wait()
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int((self.folder / "data" / "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)
        eventually(lambda: not (self.folder / "data" / "postmaster.pid").exists(), SECONDS, 0.1, what="PostgreSQL has ended")

    def wait_for(self, role):
        eventually(lambda: get(self.api, "/" + role), SECONDS, 0.2, what=f"{self.folder.name} is the {role}", ignore=OSError)

    def sql(self, statement):
        return subprocess.run([POSTGRES / "psql", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-XAtc", statement], text=True,
                              capture_output=True, timeout=60, check=False).stdout.strip()

    def wait_rows(self, count):
        eventually(lambda: self.sql("select count(*) from kept") == count, SECONDS, 0.2, what=f"{self.folder.name} has {count} rows")


def fail_over(cluster, settings, first, second):
    first.start()
    first.wait_for("primary")
    second.start()
    first.sql(f"create table kept as select generate_series(1, {ROWS})")
    second.wait_rows(ROWS)

    leader = cluster.get("cens", "zookeeper")["status"]["leader"]
    cluster.kubectl("delete", "pod", leader, "--wait=false")
    assert not holds_within(lambda: second.sql("select pg_is_in_recovery()") != "t" or first.sql("select pg_is_in_recovery()") != "f",
                            settings["bootstrap"]["dcs"]["ttl"] + 5, 0.5), "the loss of the ensemble's leader disturbed PostgreSQL"
    print("ok: no failover without the ensemble's leader", flush=True)

    first.crash()
    second.wait_for("primary")
    eventually(lambda: second.sql("select pg_is_in_recovery()") == "f", SECONDS, 0.2, what="the new primary takes writes")
    assert second.sql("select count(*) from kept") == ROWS
    second.sql("insert into kept values (0)")
    first.start()
    first.wait_for("replica")
    first.wait_rows(str(int(ROWS) + 1))


def play(cluster, page):
    cluster.kubectl("apply", "-f", EXAMPLES / "zookeeper.yaml")
    eventually(lambda: cluster.ready("cens", "zookeeper"), SECONDS, 0.1, what="the ensemble is ready")
    settings = yaml.safe_load(re.search(r"(?ms)^```yaml\n(scope: .*?)^```", page.read_text()).group(1))
    # The embedded API server has no DNS names, so the ensemble lists the addresses of its pods.
    settings["zookeeper"]["hosts"] = cluster.get("cens", "zookeeper")["status"]["clientEndpoint"].split(",")
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="patroni-")))
        folder.chmod(0o755)
        nodes = [Node(folder, name, settings) for name in ("first", "second")]
        for node in nodes:
            stack.callback(node.crash)
        try:
            fail_over(cluster, settings, *nodes)
        except BaseException:
            print(*(log.read_text()[-3000:] for log in folder.glob("*/log")), sep="\n")
            raise


if __name__ == "__main__":
    require("patroni")
    run_steps(sys.argv[1], [], lambda _, cluster: [("Patroni fails over", lambda: play(cluster, pathlib.Path(sys.argv[2])))])
