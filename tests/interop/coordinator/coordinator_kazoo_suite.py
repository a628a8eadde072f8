#!/usr/bin/env python3
"""kazoo's own test suite, which starts a ZooKeeper server by itself with `java … QuorumPeerMain zoo.cfg`, on millrace-coordinator: a
program called java, first in PATH, passes the configuration and the -D options on.

Usage: coordinator_kazoo_suite.py BINARY.
"""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

from harness.foreign_timeout import ForeignTimeout
from harness.free_port import free_block
from harness.paths import SUPPORT

SECONDS = 240
HANGS_IN_TEST_LOCK = object()  # in place of an exit code
SERVERS = 3  # the suite gives each ten ports in a row

# One process for each line, at the same time; the suite mostly waits.
GROUPS = [
    ["client"],
    ["lock", "connection", "queue", "lease"],
    ["watchers", "counter", "election", "party", "barrier"],
    ["partitioner", "interrupt", "threading_handler", "exceptions", "paths", "retry", "security", "hosts"],
]
NOT_OFFERED_YET = ["TestReconfig", "TestReadOnlyMode"]

JAVA = """#!{python}
import os, sys
options = [word[2:] for word in sys.argv[1:] if word.startswith(("-Dzookeeper.", "-Dreadonlymode."))]
log = os.open({log!r}, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
os.dup2(log, 1)
os.dup2(log, 2)
os.execv({binary!r}, [{binary!r}, sys.argv[-1]] + [word for option in options for word in ("-D", option)])
"""


def run_group(modules, folder, port):
    """(exit code, output) of the tests of these modules, all against one ensemble."""
    environment = dict(os.environ, PATH=f"{folder}/bin:{os.environ['PATH']}", ZOOKEEPER_CLASSPATH="none", ZOOKEEPER_VERSION="3.9.5",
                       ZOOKEEPER_CLUSTER_SIZE=str(SERVERS), ZOOKEEPER_PORT_OFFSET=str(port), PYTHONUNBUFFERED="1")
    # Every test by name, and the stacks of one that stands still: what is printed is all that is left of a hang. kazoo's test_lock
    # can wait for itself: it hangs if a lock goes on to the next thread before the first thread was seen to let go.
    command = [sys.executable, "-m", "pytest", "-v", "-p", "no:cacheprovider", "-W", "ignore", "-o", f"faulthandler_timeout={SECONDS // 3}", "-k",
               " and ".join(f"not {name}" for name in NOT_OFFERED_YET), "--pyargs", *[f"kazoo.tests.test_{name}" for name in modules]]
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=folder,
                          start_new_session=True) as suite:
        try:
            output, _ = suite.communicate(timeout=SECONDS)
            return suite.returncode, output
        except subprocess.TimeoutExpired:
            os.killpg(suite.pid, signal.SIGKILL)  # its servers, too
            output = suite.communicate()[0]
            started = re.findall(r"::(test_\w+) ", output)
            if started[-1:] == ["test_lock"] and not re.search("FAILED|ERROR", output):
                return HANGS_IN_TEST_LOCK, output
            return 1, f"{output}\nstill running after {SECONDS} seconds"


def run(binary, folder):
    packages = subprocess.check_output([SUPPORT / "client_packages.sh", "kazoo-suite"], text=True).strip()
    os.environ["PYTHONPATH"] += f":{packages}"
    (folder / "bin").mkdir()
    shim = folder / "bin" / "java"
    shim.write_text(JAVA.format(python=sys.executable, binary=binary, log=str(folder / "server.log")))
    shim.chmod(0o755)
    failures = 0
    hang = None
    ports = [free_block().start for _ in GROUPS]
    with ThreadPoolExecutor(len(GROUPS)) as pool:
        for modules, (code, output) in zip(GROUPS, pool.map(lambda pair: run_group(pair[0], folder, pair[1]), zip(GROUPS, ports))):
            if code is HANGS_IN_TEST_LOCK:
                hang = output[-6000:]
                continue
            summary = re.findall(r"^=+ (\d+ (?:passed|failed).*?) =+$", output, re.MULTILINE)
            good = code == 0 and summary
            failures += not good
            print(f"{'ok' if good else 'FAILED'}: kazoo's own tests of {', '.join(modules)}: {' '.join(summary)}", flush=True)
            if not good:
                print(output[-6000:])
    if failures:
        print((folder / "server.log").read_text(errors="replace")[-4000:])
    elif hang:
        raise ForeignTimeout("kazoo's test_lock waits for itself", hang)
    return failures


def main():
    if len(sys.argv) != 2:
        print(__doc__)
        return 2
    folder = pathlib.Path(tempfile.mkdtemp(prefix="coordinator-kazoo-suite-"))
    try:
        return 1 if run(os.path.abspath(sys.argv[1]), folder) else 0
    finally:
        shutil.rmtree(folder)


if __name__ == "__main__":
    sys.exit(main())
