#!/usr/bin/env python3
"""The data directories of an aged cluster that an earlier release wrote open whole, and old and new groups and producers go on.

Usage: aged_data.py BIN_DIRECTORY                    checks every archive in aged/
       aged_data.py BIN_DIRECTORY --record COMMIT    writes aged/COMMIT.tar.xz with the programs of that commit

An archive has the data of a coordinator and of three brokers, of which the last two were killed, and the ledger of the cluster.
"""
import pathlib
import shutil
import sys
import tarfile
import tempfile

from harness.kafka_servers import Checks
from harness.scenarios.aged_checker import check, faults_of
from harness.scenarios.aged_cluster import AgedCluster
from harness.scenarios.aged_ledger import Ledger
from harness.servers.aged_processes import Processes, aged_processes

ARCHIVES = pathlib.Path(__file__).resolve().parent / "aged"
# An archive is opened years after it was written.
SETTINGS = ["offsets.retention.minutes=2147483647", "millrace.journal.bytes=1048576"]


def without_owner(member):
    member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
    return member


def record(binaries, commit):
    with aged_processes(binaries, settings=SETTINGS) as aged:
        nodes = aged.nodes
        aged.roll()
        check(aged, "before the stop")
        nodes.stop(0)
        for server in (*nodes.brokers, nodes.zookeeper):
            server.kill()
        aged.ledger.save(nodes.folder / "ledger.json")
        with tarfile.open(ARCHIVES / f"{commit}.tar.xz", "x:xz") as archive:
            for path in (nodes.folder / "ledger.json", *sorted(nodes.folder.glob("*/data"))):
                archive.add(path, path.relative_to(nodes.folder), filter=without_owner)


def open_archive(checks, binaries, archive):
    with tempfile.TemporaryDirectory(prefix="aged-") as folder:
        shutil.unpack_archive(archive, folder)
        with Processes(binaries, folder, SETTINGS) as nodes:
            nodes.start()
            aged = AgedCluster(nodes.addresses, nodes, scram=nodes.scram, ledger=Ledger.load(nodes.folder / "ledger.json"))
            aged.start_clients()
            checks.equal(f"{archive.name} has all that was acknowledged, and clients go on", faults_of(aged), [])
            checks.equal("no broker takes the upgrade for a restore", nodes.holds(), [None] * 3)
            aged.compact()
            checks.equal("a compaction keeps it", faults_of(aged, clients=False), [])


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    if sys.argv[2:3] == ["--record"]:
        record(binaries, sys.argv[3])
        return 0
    checks = Checks("aged_data")
    for archive in sorted(ARCHIVES.glob("*.tar.xz")):
        open_archive(checks, binaries, archive)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
