#!/usr/bin/env python3
"""docs/operations/upgrade.md, outside Kubernetes: a cluster that the previous release has aged is upgraded, rolled back and upgraded again,
with traffic after each restart.

Usage: aged_upgrade.py BIN [OLD_BIN]. Without OLD_BIN the previous release is built from the git history, below the build directory. Exits
with status 77 (skipped) without that history.
"""
import pathlib
import subprocess
import sys

from harness.ensemble import Ensemble
from harness.kafka_servers import Checks
from harness.scenarios.aged_checker import check, faults_of
from harness.servers.aged_processes import aged_processes
from harness.servers.old_releases import PREVIOUS_RELEASE, build_release
from harness.zk_servers import SKIPPED


def check_config(program, server):
    checked = subprocess.run([program, "--check-config", server.config], capture_output=True, text=True, check=False)
    assert checked.returncode == 0, checked.stdout + checked.stderr


def change_coordinators(aged, ensemble, binaries):
    for member in sorted(ensemble, key=lambda member: member.mode() == "leader"):
        check_config(binaries / "millrace-coordinator", member)
        member.stop()
        member.command = [binaries / "millrace-coordinator"]
        ensemble.start()
        aged.traffic()


def change_brokers(aged, binaries, killed=None):
    """A killed broker leaves a journal, which the other release has to replay."""
    nodes = aged.nodes
    controller = nodes.controller()
    for broker in sorted(nodes.brokers, key=lambda broker: broker.id == controller):
        check_config(binaries / "millrace-broker", broker)
        if broker.id == killed:
            broker.kill()
        nodes.stop(broker.id)
        broker.command = [binaries / "millrace-broker"]
        nodes.start(broker.id)
        check(aged, f"broker {broker.id} runs {binaries}")
    assert nodes.holds() == [None] * 3, "the brokers have taken the change of release for a restore"


def main(new, old=None):
    new = pathlib.Path(new).resolve()
    if old is None:
        broker = build_release(PREVIOUS_RELEASE, new.parent / "releases" / PREVIOUS_RELEASE, "millrace-coordinator")
        if broker is None:
            print("skipped: it needs a checkout with its git history")
            return SKIPPED
        old = broker.parent
    old = pathlib.Path(old).resolve()
    checks = Checks("aged_upgrade")
    with Ensemble(["ours"] * 3, old / "millrace-coordinator") as ensemble, aged_processes(old, zookeeper=ensemble) as aged:
        change_coordinators(aged, ensemble, new)
        change_brokers(aged, new, killed=0)
        aged.move()
        aged.recreate()
        aged.add_user()
        aged.compact()
        change_brokers(aged, old, killed=1)
        change_coordinators(aged, ensemble, old)
        aged.move()
        aged.recreate()
        change_coordinators(aged, ensemble, new)
        change_brokers(aged, new)
        checks.equal("the new release runs the cluster that was rolled back", faults_of(aged), [])
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
