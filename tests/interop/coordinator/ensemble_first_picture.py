#!/usr/bin/env python3
"""Three servers on one machine, as tutorials set them up and take them down again, and what their clients notice of it.

Usage: ensemble_first_picture.py BIN, the folder of zkServer.sh: ours, or that of Apache ZooKeeper. Exit 77 (skipped) without kazoo.
"""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from harness.free_port import free_port
from harness.kafka_servers import Checks
from harness.kazoo_witness import Witness
from harness.waiting import holds_within
from harness.zk_workload import Workload

SERVERS = (1, 2, 3)
NOT_RUNNING = "Error contacting service. It is probably not running."


class Machine:
    """A folder with a zoo.cfg and a dataDir for each server, and a shell in it."""

    def __init__(self, programs, folder):
        self.folder = folder
        self.environment = {**os.environ, "PATH": f"{programs}:{os.environ['PATH']}"}
        self.ports = {server: free_port() for server in SERVERS}
        lines = "".join(f"server.{server}=127.0.0.1:{free_port()}:{free_port()}\n" for server in SERVERS)
        # Tutorials say nothing of it, so that it is 8080 for all: the first server has it, and the others go without.
        lines += f"admin.serverPort={free_port()}\n"
        for server in SERVERS:
            (folder / f"zoo{server}.cfg").write_text(
                f"tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir={folder}/data{server}\nclientPort={self.ports[server]}\n{lines}")
            self.type(f"mkdir data{server}")
            self.type(f"echo {server} > data{server}/myid")

    def type(self, line):
        """Status and output of a command."""
        done = subprocess.run(line, shell=True, cwd=self.folder, env=self.environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=60)
        return done.returncode, done.stdout

    def start(self, server):
        return self.type(f"ZOO_LOG_DIR=logs{server} zkServer.sh start ./zoo{server}.cfg")

    def stop(self, server):
        return self.type(f"zkServer.sh stop ./zoo{server}.cfg")

    def status(self, server):
        """The last line."""
        code, output = self.type(f"zkServer.sh status ./zoo{server}.cfg")
        told = output.splitlines()[-1]
        return told if (code == 0) == told.startswith("Mode: ") else f"{told} with status {code}"

    def modes(self, *servers):
        return sorted(self.status(server) for server in servers)

    def leader(self):
        return next(server for server in SERVERS if self.status(server) == "Mode: leader")

    def close(self):
        for file in self.folder.glob("data*/zookeeper_server.pid"):
            with contextlib.suppress(ProcessLookupError, ValueError):
                os.kill(int(file.read_text()), signal.SIGKILL)


def begin(machine, checks):
    for server in SERVERS:
        code, output = machine.start(server)
        checks.check(f"server {server} is started", code == 0 and output.endswith("STARTED\n"), output)
    checks.check("one leads, two follow", holds_within(
        lambda: machine.modes(*SERVERS) == ["Mode: follower", "Mode: follower", "Mode: leader"], 30), machine.modes(*SERVERS))


def majority(machine, load, checks):
    """Two followers are stopped, one comes back."""
    leader = machine.leader()
    first, second = (server for server in SERVERS if server != leader)
    load.wait_for(100)
    began = time.monotonic()
    machine.stop(first)
    load.wait_for(100)
    pause = load.longest_pause(began)
    checks.check(f"clients notice nothing when a follower is stopped (longest pause {pause:.2f} s)", pause < 2)
    checks.equal("the leader stays the same", machine.leader(), leader)
    checks.equal("which says that it does not run", machine.status(first), NOT_RUNNING)
    machine.stop(second)
    checks.check("when a second one is stopped, the last one does not serve either",
                 holds_within(lambda: machine.status(leader) == NOT_RUNNING, 20), machine.status(leader))
    machine.start(first)
    load.wait_for(100)
    checks.check("when one comes back they serve", holds_within(
        lambda: machine.modes(first, leader) == ["Mode: follower", "Mode: leader"]), machine.modes(first, leader))
    machine.start(second)
    checks.check("the other one follows", holds_within(lambda: machine.status(second) == "Mode: follower"), machine.status(second))


def succession(machine, load, checks):
    """The leader is stopped and comes back."""
    former = machine.leader()
    load.wait_for(100)
    began = time.monotonic()
    machine.stop(former)
    load.wait_for(100)
    pause = load.longest_pause(began)
    checks.check(f"when the leader is stopped, writes go on after {pause:.2f} s", pause < 10)
    others = [server for server in SERVERS if server != former]
    checks.equal("another one leads", machine.modes(*others), ["Mode: follower", "Mode: leader"])
    machine.start(former)
    checks.check("the former leader follows", holds_within(lambda: machine.status(former) == "Mode: follower"), machine.status(former))
    load.wait_for(100)


def files(machine, load, checks):
    """What the servers have left can be read, and an empty server that gets it has the data."""
    code, output = machine.type("for log in data1/version-2/log.*; do zkTxnLogToolkit.sh $log || exit; done")
    checks.check("the logs are printed", code == 0 and "setData /setting,new,1" in output, output[-2000:])
    code, output = machine.type("for file in data1/version-2/snapshot.*; do zkSnapShotToolkit.sh $file || exit; done")
    checks.check("and the snapshots", code == 0 and "\n/zookeeper/quota\n" in output, output[-2000:])
    machine.type("mkdir data4; cp -r data1/version-2 data4")
    load.ports = [free_port()]
    (machine.folder / "zoo4.cfg").write_text(
        f"dataDir={machine.folder}/data4\nclientPort={load.ports[0]}\nadmin.serverPort={free_port()}\n")
    code, output = machine.start(4)
    checks.check("an empty server starts with a copy", code == 0 and output.endswith("STARTED\n"), output)
    checks.equal("and has every acknowledged write", load.check()[:5], [])
    machine.stop(4)


def main(programs):
    checks = Checks("ensemble_first_picture")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="ensemble-first-picture-"))
    machine = Machine(pathlib.Path(programs).resolve(), folder)
    witness = None
    try:
        begin(machine, checks)
        witness = Witness(",".join(f"127.0.0.1:{port}" for port in machine.ports.values()))
        with Workload(list(machine.ports.values()), clients=3) as load:
            majority(machine, load, checks)
            succession(machine, load, checks)
        checks.equal("each server has every acknowledged write", load.check()[:5], [])
        witness.check(checks)
        for server in SERVERS:
            code, output = machine.stop(server)
            checks.check(f"server {server} is stopped", code == 0 and output.endswith("STOPPED\n"), output)
        files(machine, load, checks)
        if checks.failures:
            for log in sorted(folder.glob("logs*/*")):
                print(f"--- {log.relative_to(folder)}:\n{log.read_text(errors='replace')[-6000:]}")
        return checks.exit_code()
    finally:
        if witness is not None:
            witness.close()
        machine.close()
        shutil.rmtree(folder)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
