#!/usr/bin/env python3
"""A server that recovers its data for a long time: /livez answers at once and all the while, /readyz says how far it is.

Usage: recovery_probes.py BROKER COORDINATOR. Recovery is held up for as long as the test wants by a named pipe in the place of a
file: it cannot be opened before somebody writes to it.
"""
import contextlib
import os
import pathlib
import shutil
import sys
import tempfile
import urllib.error
import urllib.request

from harness.free_port import free_port
from harness.kafka_servers import Broker, Checks
from harness.waiting import holds_within
from harness.zk_servers import Server


def ask(port, path):
    """Status and text of a page, (0, why) when nobody answers."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=5) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refused:
        return refused.code, refused.read().decode()
    except OSError as error:
        return 0, str(error)


@contextlib.contextmanager
def held_at(path):
    """Whoever opens the path to read waits until the end of the block, and then finds nothing in it."""
    os.mkfifo(path)
    moved = path.with_name("released")
    try:
        yield
    finally:
        path.rename(moved)
        with contextlib.suppress(OSError):
            os.close(os.open(moved, os.O_WRONLY | os.O_NONBLOCK))
        moved.unlink()


def check(checks, name, port, progress):
    """While recovery is held."""
    checks.check(f"{name} tells its progress", holds_within(lambda: ask(port, "/readyz") == (503, progress + "\n")),
                 ask(port, "/readyz"))
    checks.equal(f"{name} is alive", ask(port, "/livez"), (200, "ok\n"))
    checks.equal(f"{name} has no figures yet", ask(port, "/metrics")[0], 503)


def main(broker, coordinator):
    checks = Checks("recovery_probes")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="recovery-probes-"))
    admin_port = free_port()
    data = folder / "coordinator/data"
    server = Server([coordinator], folder / "coordinator", data,
                    ["admin.serverAddress=127.0.0.1", f"admin.serverPort={admin_port}"])
    server.config.write_text(server.config.read_text().replace("admin.enableServer=false", "admin.enableServer=true"))
    ours = None
    try:
        server.start().stop()
        with held_at(data / "version-2/snapshot.ffff"):
            server.spawn()
            check(checks, "the coordinator", admin_port, "recovering: 0 transactions replayed")
            server.kill()  # it would not take a pipe for a snapshot
        server.start()
        checks.check("the coordinator gets ready", holds_within(lambda: ask(admin_port, "/readyz") == (200, "ok\n")))
        ours = Broker([broker], folder / "broker", server.address, settings=["num.recovery.threads.per.data.dir=1"])
        for partition in ("a-0", "b-0", "c-0"):
            (ours.data / partition).mkdir(parents=True)
        with held_at(ours.data / "b-0/leader-epoch-checkpoint"):
            ours.spawn()
            check(checks, "the broker", ours.admin_port, f"recovering 1 of 3 partitions in {ours.data}")
        ours.wait_ready()
        checks.equal("the broker is alive still", ask(ours.admin_port, "/livez"), (200, "ok\n"))
    finally:
        if ours is not None:
            ours.kill()
        server.kill()
        shutil.rmtree(folder)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
