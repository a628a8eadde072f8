#!/usr/bin/env python3
"""The tools that read, mend and delete ZooKeeper's files, ours beside Java's, on files of our server: the same output, exit codes and
files. And folders made by zkServer-initialize.sh.

Usage: cli_file_tools.py BIN_DIRECTORY ZK_SAMPLE. Exit 77 (skipped) without a JDK or Maven.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from harness import java_tools
from harness.cli_runs import BIN
from harness.clients.tool_comparison import LOGBACK, Comparison
from harness.kafka_servers import Checks
from harness.waiting import eventually
from harness.zk_servers import SKIPPED, Server, java_jars

SAMPLE = pathlib.Path(sys.argv[2]).resolve()
java_tools.CLASSES.update({
    "zkTxnLogToolkit.sh": "org.apache.zookeeper.server.persistence.TxnLogToolkit",
    "zkSnapShotToolkit.sh": "org.apache.zookeeper.server.SnapshotFormatter",
    "zkSnapshotComparer.sh": "org.apache.zookeeper.server.SnapshotComparer",
    "zkSnapshotRecursiveSummaryToolkit.sh": "org.apache.zookeeper.server.SnapshotRecursiveSummary",
    "zkCleanup.sh": "org.apache.zookeeper.server.PurgeTxnLog"})


def nothing(_):
    """Of an output that is help."""
    return ""


def blocks(text):
    """Java prints the children of a node in the order of a hash table."""
    return sorted(re.split(r"(?m)^----\n", text))


def sorted_lines(text):
    return sorted(re.sub(r"\d+\.\d+ seconds", "T seconds", text).splitlines())


def tree(text):
    """Of ncdu's format, without what counts up from node to node."""
    def plain(part):
        if isinstance(part, list):
            return [plain(part[0]), sorted(map(plain, part[1:]), key=json.dumps)]
        return {key: value for key, value in part.items() if key != "ino"}
    version, _, head, root = json.loads(text)
    return version, sorted(head), plain(root)


def by_number(files):
    return sorted(files, key=lambda file: int(file.name.split(".")[1], 16))


def make_files(folder):
    """The sample of every kind of transaction, with snapshots on the way."""
    server = Server([BIN / "millrace-coordinator"], folder, folder / "data", ["snapCount=20"])
    files = folder / "data" / "version-2"

    def snapshots():
        return {file for file in files.glob("snapshot.*") if file.suffix != ".tmp"}

    try:
        server.start()
        for part in ("/first", "/second", "/third"):
            before = snapshots()
            subprocess.run([SAMPLE, "write", server.address, part], stdout=subprocess.DEVNULL, check=True)
            eventually(lambda before=before: snapshots() - before, what="a snapshot is complete")
            server.kill()
            server.start()
    finally:
        server.kill()
    for unfinished in files.glob("*.tmp"):
        unfinished.unlink()
    return files


class Tools:
    def __init__(self, checks, java, files, folder):
        self.checks = checks
        self.java = java
        self.files = files
        self.folder = folder

    def of(self, name):
        return Comparison(self.checks, name, self.java, []).same

    def each(self, name, content):
        """A copy of a file, or of a folder, for each side: its path, with the mark of the side."""
        for side in ("jv-", "mr-"):
            if isinstance(content, bytes):
                (self.folder / f"{side}{name}").write_bytes(content)
            else:
                shutil.copytree(content, self.folder / f"{side}{name}" / "version-2")
        return f"{self.folder}/@{name}"

    def same_files(self, name):
        java, ours = ((self.folder / f"{side}{name}").read_bytes() for side in ("jv-", "mr-"))
        self.checks.check(f"both write the same {name}", java == ours, f"{len(java)} and {len(ours)} bytes")

    def logs(self):
        same = self.of("zkTxnLogToolkit.sh")
        for log in by_number(self.files.glob("log.*")):
            same("--dump", str(log))
        whole = by_number(self.files.glob("log.*"))[0].read_bytes()
        first = 29 + int.from_bytes(whole[24:28], "big")  # where the second record begins
        damaged = bytearray(whole)
        damaged[first + 7] ^= 1
        self.recover(same, self.each("damaged", bytes(damaged)))
        self.damaged_length(whole, first)
        end = first + 13 + int.from_bytes(whole[first + 8:first + 12], "big")
        same(self.each("cut", whole[:end - 5]))
        same(self.each("open", whole[:end - 1] + b"x" + bytes(100)))
        same(self.each("other", b"something else that is no log"))
        same("-c", "-z", "0x3", self.each("chop", whole))
        self.same_files("chop.chopped3")
        same("-c", "-z", "99999", self.each("chop", whole))
        same("/nowhere/log.1")
        same(out=nothing, code=1)
        same("--bogus", "x", out=nothing, code=1)

    def recover(self, same, damaged):
        same(damaged)
        same("-r", damaged, stdin="x\nno\n")
        self.same_files("damaged.fixed")
        same("-r", damaged)
        for options, answer in ((["--recover"], "y\n"), (["-rvy"], ""), (["-r"], "abort\n")):
            for side in ("jv-", "mr-"):
                (self.folder / f"{side}damaged.fixed").unlink()
            same(*options, damaged, stdin=answer)
            self.same_files("damaged.fixed")
        same(f"{damaged}.fixed")

    def damaged_length(self, whole, at):
        """Java's tool takes zeros for the end, and says nothing of what stands behind them."""
        holed = bytearray(whole)
        holed[at:at + 12] = bytes(12)
        log = self.folder / "holed"
        log.write_bytes(holed)
        for options in (["--dump"], ["-r"]):
            done = subprocess.run([BIN / "zkTxnLogToolkit.sh", *options, log], capture_output=True, text=True)
            self.checks.check(f"transactions behind a damaged length are told, {options[0]}",
                              done.returncode == 1 and "EOF reached after 1 txns." in done.stdout
                              and f"damaged at offset {at}" in done.stderr, done.stdout + done.stderr)

    def snapshots(self):
        snapshots = by_number(self.files.glob("snapshot.*"))
        same = self.of("zkSnapShotToolkit.sh")
        for snapshot in snapshots:
            same(str(snapshot), out=blocks)
        newest = str(snapshots[-1])
        same("-d", newest, out=blocks)
        same("-json", newest, out=tree)
        same("-d", "-json", newest, out=nothing)
        same("/nowhere/snapshot.1", code=2)
        same(out=nothing, code=2)
        same = self.of("zkSnapshotRecursiveSummaryToolkit.sh")
        for node, depth in (("/", "0"), ("/", "1"), ("/first", "2"), ("/zookeeper", "0")):
            same(newest, node, depth, out=sorted_lines)
        same = self.of("zkSnapshotComparer.sh")
        pair = ["-l", str(snapshots[0]), "--right", newest]
        for limits in (("0", "0"), ("10", "3")):
            same(*pair, "-b", limits[0], "-n", limits[1], out=sorted_lines)
        same(*pair, "-b", "10", "-n", "3", "--debug", out=sorted_lines)
        same(*pair, "-b", "10", "-n", "3", "-i", stdin="\n/first\n/nope\n9\nx\n2\n\n\n\n\n\n\n", out=sorted_lines)
        same(*pair, "-b", "10", "-n", "x", out=nothing, code=1)
        same(*pair, out=nothing, code=2)

    def purge(self):
        same = self.of("zkCleanup.sh")
        data = self.each("data", self.files)
        same(data, "-n", "2", out=nothing, code=1)
        same(data, out=nothing, code=1)
        same("/nowhere", "-n", "3", out=nothing, code=1)
        same(data, "-n", "3", out=sorted_lines)
        left = [sorted(file.name for file in (self.folder / f"{side}data/version-2").iterdir()) for side in ("jv-", "mr-")]
        self.checks.equal("files that are left", left[1], left[0])
        self.checks.check("some are gone", len(left[1]) < len(list(self.files.iterdir())), left[1])
        (self.folder / "zoo.cfg").write_text(f"dataDir={self.folder}/mr-data\n")
        done = subprocess.run([BIN / "zkCleanup.sh", "--config", self.folder, "-n3"], capture_output=True, text=True)
        self.checks.equal("--config names the folder of zoo.cfg, as for every script", (done.returncode, done.stderr), (0, ""))


def initialize(checks, folder):
    """A server that may not begin with an empty tree by itself."""
    server = Server([BIN / "millrace-coordinator"], folder, folder / "data", ["db.autocreate=false"])

    def call(*words):
        done = subprocess.run([BIN / "zkServer-initialize.sh", f"--configfile={server.config}", *words], capture_output=True, text=True)
        return done.returncode, done.stdout

    data = folder / "data"
    exists = f"ZooKeeper data directory already exists at {data} (or use --force to force re-initialization)\n"
    checks.equal("folders are made", call("--myid=7"), (0, "Using myid of 7\n"))
    checks.equal("with the number of the server", (data / "myid").read_text(), "7\n")
    server.start()
    try:
        checks.check("the server begins, and once only", not (data / "initialize").exists())
        checks.equal("data is not deleted unasked", call(), (1, exists))
        checks.equal("nor below a server", call("--force")[0], 1)
    finally:
        server.stop()
    other = folder / "other"
    other.mkdir()
    (other / "zoo.cfg").write_text(f"dataDir={other}/data\n")
    there = {**os.environ, "ZOOCFGDIR": str(folder)}
    run = [BIN / "zkServer-initialize.sh", "--configfile=zoo.cfg", "--force"]
    done = subprocess.run(run, cwd=other, env=there, capture_output=True, text=True)
    checks.check("a file that is named is the one in this folder",
                 done.returncode == 0 and (other / "data" / "version-2").exists() and list((data / "version-2").iterdir()), done.stdout)
    code, output = call("--force")
    checks.check("--force begins anew", code == 0 and output.startswith("Force enabled, ") and not (data / "myid").exists(), output)
    checks.equal("and nothing is left", list((data / "version-2").iterdir()), [])


def main():
    jars = java_jars()
    if jars is None:
        print("skipped: Java's tools cannot be had on this machine")
        return SKIPPED
    checks = Checks("cli_file_tools")
    with tempfile.TemporaryDirectory(prefix="cli-file-tools-") as name:
        folder = pathlib.Path(name)
        (folder / "logback.xml").write_text(LOGBACK)
        java = java_tools.JavaTools(jars, f"-Dlogback.configurationFile={folder}/logback.xml", "-Duser.language=en", "-Duser.country=US")
        tools = Tools(checks, java, make_files(folder / "server"), folder)
        tools.logs()
        tools.snapshots()
        tools.purge()
        java.close()
        initialize(checks, folder / "new")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
