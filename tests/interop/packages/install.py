#!/usr/bin/env python3
"""`make install` into a root file system that has no checkout: the programs run, and a second installation keeps what the user changed.

Usage: install.py BIN_DIRECTORY. Exits with status 77 (skipped) if this user may not change the root.
"""
import pathlib
import subprocess
import sys
import tempfile

from harness import bare_machine
from harness.kafka_servers import Checks
from harness.paths import ROOT

PREFIX = "opt/my programs"
DEV = f"""PATH="/{PREFIX}/bin:$PATH"
    cd /tmp
    millrace dev >dev.out & until grep -qs Ready dev.out; do :; done
    kafka-topics.sh --bootstrap-server localhost:9092 --create --topic installed
    kill %1; wait %1; echo "ended: $?" """


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    bare_machine.need_chroot()
    bare_machine.own_network()
    checks = Checks("install")
    with tempfile.TemporaryDirectory(prefix="install-") as folder:
        root = bare_machine.Root(pathlib.Path(folder, "root")).add_base()
        prefix = root.path / PREFIX

        def install():
            return subprocess.run([ROOT / "scripts/install.sh", prefix, binaries], capture_output=True, text=True, check=True)

        foreign = prefix / "bin/zkCli.sh"
        foreign.parent.mkdir(parents=True)
        foreign.write_text("another program")
        warnings = install().stderr
        checks.check("a program of the same name is named", "zkCli.sh belongs to another program" in warnings, warnings)
        settings = prefix / "lib/millrace/config/server.properties"
        settings.write_text("broker.id=7\n")
        install()
        checks.equal("a program of the same name is kept", foreign.read_text(), "another program")
        checks.equal("a second installation keeps the settings", settings.read_text(), "broker.id=7\n")
        shown = root.run("bash", "-c", DEV).stdout
        checks.check("millrace dev runs without the checkout", "Created topic installed.\nended: 0\n" in shown, shown)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
