#!/usr/bin/env python3
"""The Debian package of `make deb`: installed, started by its units' own commands, removed, on a root file system made for it.

Usage: deb.py BIN_DIRECTORY. Exit 77 (skipped) where this user may not change the root.
"""
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from harness import bare_machine
from harness.kafka_servers import Checks
from harness.paths import ROOT
from harness.unchecked import report_unchecked

UNITS = "usr/lib/systemd/system"
TOPIC = """
    {coordinator} 2>/tmp/zookeeper.log & coordinator=$!
    {broker} 2>/tmp/kafka.log & broker=$!
    kafka-topics.sh --create --bootstrap-server localhost:9092 --topic test
    zkServer.sh status zookeeper.properties
    kafka-server-stop.sh; wait $broker; echo "broker: $?"
    zookeeper-server-stop.sh; wait $coordinator; echo "coordinator: $?"
    ls /var/lib/millrace/kafka"""


class Machine:
    """A root file system with dpkg's list of what this machine has."""

    def __init__(self, folder):
        self.root = bare_machine.Root(folder).add_base((*bare_machine.TOOLS, "useradd", "getent"))
        for name in ("usr/sbin", "var/lib", "var/lib/dpkg/info", "var/lib/dpkg/updates"):
            (self.root.path / name).mkdir(parents=True, exist_ok=True)
        shutil.copy("/var/lib/dpkg/status", self.root.path / "var/lib/dpkg/status")

    def dpkg(self, *words):
        return subprocess.run(["dpkg", f"--root={self.root.path}", "--force-bad-path", *words], capture_output=True, text=True,
                              check=False)

    def command_of(self, unit):
        text = (self.root.path / UNITS / f"{unit}.service").read_text()
        return re.search(r"^ExecStart=(.*)$", text, re.MULTILINE)[1]


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    bare_machine.need_chroot()
    bare_machine.own_network()
    checks = Checks("deb")
    with tempfile.TemporaryDirectory(prefix="deb-") as folder:
        subprocess.run([ROOT / "scripts/deb.sh", binaries, folder], check=True)
        package = next(pathlib.Path(folder).glob("millrace_*.deb"))
        machine = Machine(pathlib.Path(folder, "root"))
        root = machine.root
        installed = machine.dpkg("--install", package)
        checks.equal("installed", installed.returncode, 0) or print(installed.stdout, installed.stderr)
        checks.check("with a user of its own", "\nmillrace:" in (root.path / "etc/passwd").read_text())
        if shutil.which("systemd-analyze"):
            units = [root.path / UNITS / f"millrace-{name}.service" for name in ("coordinator", "broker")]
            verified = subprocess.run(["systemd-analyze", "verify", f"--root={root.path}", "--man=no",
                                       *(f"/{unit.relative_to(root.path)}" for unit in units)],
                                      capture_output=True, text=True, check=False)
            # The root has no units of systemd itself.
            faults = [line for line in verified.stderr.splitlines() if "millrace" in line and "sysinit.target" not in line]
            checks.equal("its units are valid", faults, [])
        else:
            report_unchecked("the units, because systemd-analyze is not installed")
        user = re.search(r"^millrace:[^:]*:(\d+:\d+):", (root.path / "etc/passwd").read_text(), re.MULTILINE)[1]
        commands = {name: machine.command_of(f"millrace-{name}") for name in ("coordinator", "broker")}
        shown = root.run("bash", "-c", TOPIC.format(**commands), user=user).stdout
        checks.check("its servers run as that user", all(text in shown for text in (
            "Created topic test.\n", "Mode: standalone\n", "broker: 0\n", "coordinator: 0\n", "test-0")), shown)

        settings = root.path / "etc/millrace/server.properties"
        settings.write_text(settings.read_text() + "num.partitions=5\n")
        again = machine.dpkg("--install", package)
        checks.check("installed again, edited settings stay", again.returncode == 0 and "num.partitions=5" in settings.read_text(),
                     again.stderr)
        removed = machine.dpkg("--purge", "millrace")
        checks.equal("removed", removed.returncode, 0) or print(removed.stderr)
        left = sorted(str(path.relative_to(root.path)) for path in root.path.rglob("*millrace*")
                      if "var/lib/millrace/" not in str(path))
        checks.equal("only the data stays", left, ["var/lib/millrace"])
        checks.check("and is told of", "/var/lib/millrace" in removed.stdout, removed.stdout)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
