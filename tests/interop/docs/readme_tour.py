#!/usr/bin/env python3
"""Runs the shell blocks of docs/getting-started.md, as a reader would: those for one broker with the archive of `make dist`, on a network
where every port is free, and those of the tour one after the other in one shell. The first one that fails ends the test, with its text.

Usage: readme_tour.py PAGE BIN_DIRECTORY. Exit 77 (skipped) without kubectl.
"""
import multiprocessing
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from harness import bare_machine
from harness.paths import ROOT

SECONDS = 150
SKIPPED = 77


def blocks_of(page, title):
    section = page.split(f"## {title}", 1)[1].split("\n## ", 1)[0]
    return re.findall(r"```sh\n(.*?)```", section, re.DOTALL)


def run_one_broker(blocks, source, binaries):
    """The first block stays in its terminal; the second is typed in another one, in the folder where the first has gone."""
    bare_machine.own_network()
    with tempfile.TemporaryDirectory(prefix="readme-start-") as folder:
        os.environ["XDG_CONFIG_HOME"] = folder  # without the profiles of whoever runs the test
        subprocess.run([source / "scripts/dist.sh", binaries, folder], check=True)
        terminal = subprocess.Popen(["bash", "-ec", blocks[0]], cwd=folder, stdout=subprocess.PIPE, text=True, start_new_session=True)
        try:
            shown = "".join(iter(lambda: "" if terminal.poll() else terminal.stdout.readline(), "Ctrl-C ends both servers.\n"))
            print(shown)
            place = next(path for path in pathlib.Path(folder).iterdir() if path.is_dir())
            read = subprocess.run(["bash", "-ec", blocks[1]], cwd=place, stdout=subprocess.PIPE, text=True, timeout=SECONDS, check=True)
            assert "\nhello\nHealthy" in read.stdout, read.stdout
        finally:
            os.killpg(terminal.pid, signal.SIGINT)
            print(terminal.communicate(timeout=SECONDS)[0])


def main():
    page, binaries = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2])
    if shutil.which("kubectl") is None:
        print("skipped: kubectl is not installed")
        return SKIPPED
    text = page.read_text(encoding="utf-8")
    # A process of its own: the tour stays on the machine's network.
    first = multiprocessing.Process(target=run_one_broker, args=(blocks_of(text, "Run one broker"), ROOT, binaries))
    first.start()
    first.join()
    if first.exitcode not in (0, SKIPPED):
        print(f"the blocks for one broker failed with {first.exitcode}")
        return 1
    blocks = blocks_of(text, "Tour of a cluster")
    assert len(blocks) >= 5, "the tour has lost its blocks"
    folder = pathlib.Path(tempfile.mkdtemp(prefix="readme-tour-"))
    script = ["set -euo pipefail", f'export TMPDIR={folder} PATH="{binaries}:$PATH"', "trap 'millrace down --dir \"$TOUR\"' EXIT"]
    for number, block in enumerate(blocks, 1):
        script += [f'echo "== block {number}"', block.replace('export PATH="$PWD/build/release/bin:$PATH"\n', "")]
    try:
        # A session of its own: what the tour started ends with it, however it ends.
        run = subprocess.Popen(["bash", "-c", "\n".join(script)], cwd=ROOT, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, text=True, start_new_session=True)
        shown, _ = run.communicate(timeout=SECONDS)
    except subprocess.TimeoutExpired:
        os.killpg(run.pid, signal.SIGTERM)
        print(run.communicate()[0][-4000:])
        print(f"the tour took more than {SECONDS} s")
        # Its shell is dead, the cluster is not.
        for tour in folder.glob("tmp.*"):
            subprocess.run([binaries / "millrace", "down", "--dir", tour], timeout=SECONDS)
        return 1
    print(shown[-4000:])
    if run.returncode != 0:
        print(f"a block failed with {run.returncode}; operator log:", *(log.read_text()[-2000:] for log in folder.glob("*/operator.log")))
        return 1
    shutil.rmtree(folder)
    print(f"ok readme_tour: {len(blocks)} blocks")
    return 0


if __name__ == "__main__":
    sys.exit(main())
