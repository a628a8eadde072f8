#!/usr/bin/env python3
"""The data directory changes hands between millrace-coordinator and Apache ZooKeeper 3.9, and nothing is different after it.

Usage: coordinator_files.py COORDINATOR ZK_SAMPLE. Each server writes a sample of every kind of node; Java's tools read our log and
our snapshot; then the directory goes to Java's server and back, killed or stopped, and each server shows the same tree with the
same stats and lists. Exit 77 (skipped) without a JDK or Maven.
"""
import pathlib
import shutil
import subprocess
import sys
import tempfile
import zlib

from harness.free_port import free_port
from harness.zk_servers import SKIPPED, START_SECONDS, Server, java_command, java_jars, java_logging


def move_to_epoch(log, epoch):
    """Renumbers the transactions of a log of the first epoch."""
    left = log.read_bytes()
    moved, left = left[:16], left[16:]
    while int.from_bytes(left[8:12], "big") > 0:
        size = int.from_bytes(left[8:12], "big")
        payload, left = left[12:12 + size], left[13 + size:]
        zxid = int.from_bytes(payload[12:20], "big") + (epoch << 32)
        payload = payload[:12] + zxid.to_bytes(8, "big") + payload[20:]
        moved += zlib.adler32(payload).to_bytes(8, "big") + size.to_bytes(4, "big") + payload + b"B"
    log.with_name(f"log.{(epoch << 32) + 1:x}").write_bytes(moved)
    log.unlink()


class Exchange:
    def __init__(self, coordinator, zk_sample, jars, folder):
        self.zk_sample = zk_sample
        self.jars = jars
        self.folder = folder
        self.data = folder / "data"
        self.files = self.data / "version-2"
        self.failures = 0
        self.logging = java_logging(folder, "WARN")
        # A low count, so that our server takes a snapshot within the sample; it does so between half and all of it.
        self.ours = Server([coordinator], folder / "ours", self.data, ["snapCount=20"])
        self.compressing = Server([coordinator], folder / "compressing", self.data,
                                  ["snapCount=20", "snapshot.compression.method=gz"])
        java = java_command(jars, "org.apache.zookeeper.server.ZooKeeperServerMain", self.logging,
                            "-Dzookeeper.snapshot.compression.method=snappy")
        self.java = Server(java, folder / "java", self.data)

    def check(self, name, holds, detail=""):
        print(f"{'ok' if holds else 'FAILED'}: {name}{'' if holds else ': ' + detail}")
        self.failures += not holds

    def sample(self, *arguments):
        done = subprocess.run([self.zk_sample, *arguments], stdout=subprocess.PIPE, text=True, check=True)
        return done.stdout

    def dump(self, server):
        return self.sample("dump", server.address)

    def tool(self, main_class, *arguments):
        command = java_command(self.jars, main_class, self.logging)
        return subprocess.run([*command, *map(str, arguments)], capture_output=True, text=True)

    def same(self, name, before, after):
        lines = [f"- {line}" for line in sorted(set(before.split("\n")) - set(after.split("\n")))]
        lines += [f"+ {line}" for line in sorted(set(after.split("\n")) - set(before.split("\n")))]
        self.check(name, before == after, "\n".join(lines[:10]))

    def java_tools_read_ours(self, paths):
        logged = ""
        for log in sorted(self.files.glob("log.*")):
            read = self.tool("org.apache.zookeeper.server.persistence.TxnLogToolkit", log)
            logged += read.stdout
            self.check(f"TxnLogToolkit reads {log.name}", read.returncode == 0 and "CRC ERROR" not in read.stdout,
                       read.stdout[-500:] + read.stderr[-500:])
        missing = [path for path in paths if path not in logged]
        self.check("the log shows every node of the sample", not missing, ", ".join(missing))
        for kind in ("createContainer", "createTTL", "multi", "setACL", "closeSession", "error -110"):
            self.check(f"the log shows {kind}", kind in logged)
        snapshots = sorted(self.files.glob("snapshot.*"), key=lambda file: int(file.suffix[1:], 16))
        self.check("a snapshot was taken within the sample", len(snapshots) > 1, str(snapshots))
        read = self.tool("org.apache.zookeeper.server.SnapshotFormatter", snapshots[-1])
        self.check(f"SnapshotFormatter reads {snapshots[-1].name}",
                   read.returncode == 0 and "/ours/plain/child" in read.stdout, read.stderr[-500:])

    def snapshots_are(self, suffix):
        found = [file.name for file in self.files.glob("snapshot.*") if file.name.endswith("." + suffix)]
        self.check(f"a snapshot is compressed: {suffix}", found)

    def new_epoch(self):
        """A learner dies when its first transactions of an epoch are durable and currentEpoch is not: currentEpoch.tmp has to be there."""
        data = self.folder / "learner"
        files = data / "version-2"
        alone = Server(self.ours.command, self.folder / "alone", data)
        alone.start()
        self.sample("write", alone.address, "/learned")
        alone.kill()
        move_to_epoch(files / "log.1", 1)
        (data / "myid").write_text("1")
        (files / "acceptedEpoch").write_text("1")
        (files / "currentEpoch").write_text("0")
        command = java_command(self.jars, "org.apache.zookeeper.server.quorum.QuorumPeerMain", self.logging)
        lines = [f"server.{number}=127.0.0.1:{free_port()}:{free_port()}" for number in (1, 2, 3)]
        member = Server(command, self.folder / "member", data, ["initLimit=10", "syncLimit=5", *lines])
        try:
            member.spawn()
            self.check("Java's server refuses a currentEpoch below its last transaction", member.process.wait(START_SECONDS) != 0)
            (files / "currentEpoch.tmp").write_text("1")
            member.spawn()
            self.check("and starts where currentEpoch.tmp holds it", member.answers(), member.log_text())
            self.check("which becomes currentEpoch", (files / "currentEpoch").read_text() == "1")
        finally:
            alone.kill()
            member.kill()

    def run(self):
        self.new_epoch()
        self.ours.start()
        self.sample("write", self.ours.address, "/ours")
        written = self.dump(self.ours)
        self.ours.kill()
        self.java_tools_read_ours([line.split(" ")[0] for line in written.split("\n") if line.startswith("/ours")])

        self.java.start()
        self.same("Java's server shows what ours wrote, though ours was killed", written, self.dump(self.java))
        self.sample("write", self.java.address, "/java")
        written = self.dump(self.java)
        self.java.kill()

        self.ours.start()
        self.same("our server shows what Java's wrote, though that was killed", written, self.dump(self.ours))
        log = self.ours.log_text()
        self.check("no digest differs in our replay of Java's log", "digest at zxid" not in log, log)
        self.check("our server has logged how it writes its transaction log", "the transaction log in " in log, log)
        self.ours.stop()

        self.compressing.start()
        self.sample("write", self.compressing.address, "/again")
        written = self.dump(self.compressing)
        self.compressing.stop()
        self.snapshots_are("gz")

        self.java.start()
        self.same("Java's server takes the directory over once more", written, self.dump(self.java))
        self.java.stop()
        log = self.java.log_text()
        self.check("no digest differs in Java's replay of our log", "digest" not in log.lower(), log)
        self.snapshots_are("snappy")
        # Nothing but the snapshot can tell what it holds.
        for log in self.files.glob("log.*"):
            log.unlink()
        self.ours.start()
        self.same("and ours, from a snapshot of Java's alone", written, self.dump(self.ours))
        return self.failures

    def close(self):
        for server in (self.ours, self.compressing, self.java):
            server.kill()


def main():
    jars = java_jars()
    if jars is None:
        print("skipped: Java's server cannot be had here")
        return SKIPPED
    folder = pathlib.Path(tempfile.mkdtemp(prefix="coordinator-files-"))
    exchange = Exchange(sys.argv[1], sys.argv[2], jars, folder)
    try:
        return 1 if exchange.run() else 0
    finally:
        exchange.close()
        shutil.rmtree(folder)


if __name__ == "__main__":
    sys.exit(main())
