#!/usr/bin/env python3
"""What programs with many nodes ask, as ClickHouse does: thousands of operations in one, long lists of children, recursive watches that
move with their session, a sync before each read elsewhere.

Usage: ensemble_large.py COORDINATOR [KINDS]. KINDS are members as tests/harness/ensemble.py knows them.
"""
import struct
import sys
import time
from functools import partial

from harness.ensemble import Ensemble
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import (ADD_WATCH, CHILDREN, CREATE, EVENT_XID, GET, MULTI, MULTI_READ, SET, SET_WATCHES2, SET_WATCHES_XID, SYNC,
                               Client, create, multi, number, read, set_data, text, texts)
from harness.zk_workload import names

SETTINGS = ["snapSizeLimitInKb=2000"]  # a table's parts are in a snapshot soon
WHOLE_TREE = {"ours": "takes the place of all"}  # what a learner logs that gets one; Java's:
WHOLE_TREE_OF_JAVA = "Getting a snapshot"
MISSED = 2_000  # writes; a leader has the last 500 in memory
PARTS = 40_000
PARTS_OF_ONE = 4_000  # operations
RECURSIVE = 1
SECONDS = 20
LOG_MAX = 1 << 24


def part(index):
    return f"20260101_{index}_{index}_0_with_a_name_of_fifty_letters"


def parts(ensemble, checks):
    """A table's parts are made and listed by different servers."""
    with Client(ensemble.members[0].port, SECONDS) as client:
        client.open()
        client.ask(CREATE, create("/parts"))
        began = time.monotonic()
        errors = {client.ask(MULTI, multi([(CREATE, create(f"/parts/{part(index)}", b"columns"))
                                           for index in range(first, first + PARTS_OF_ONE)]))[1]
                  for first in range(0, PARTS, PARTS_OF_ONE)}
        checks.equal(f"{PARTS} nodes are made, {PARTS_OF_ONE} at once, in {time.monotonic() - began:.2f} s", errors, {0})
    wanted = {part(index) for index in range(PARTS)}
    for member in ensemble:
        with Client(member.port, SECONDS) as client:
            client.open()
            client.ask(SYNC, text("/parts"))
            _, error, body = client.ask(CHILDREN, read("/parts"))
            checks.check(f"{member} lists them in {len(body) >> 10} KiB", error == 0 and names(body) == wanted, error)
            _, error, body = client.ask(MULTI_READ, multi([(GET, read(f"/parts/{part(index)}")) for index in range(PARTS_OF_ONE)]))
            checks.check("and reads thousands at once", error == 0 and body.count(b"columns") == PARTS_OF_ONE, error)


def misses_much(ensemble, checks):
    """A follower that was away while much was written, though little beside the whole tree."""
    leader = ensemble.settle()
    checks.check("the leader has written a snapshot of it all", holds_within(lambda: any(
        file.stat().st_size > PARTS * 64 for file in leader.data.glob("version-2/snapshot.*") if file.suffix != ".tmp")))
    late = next(member for member in ensemble if member is not leader)
    words = WHOLE_TREE.get(late.kind, WHOLE_TREE_OF_JAVA)
    before = late.log_text(LOG_MAX).count(words)
    late.kill()
    with Client(leader.port, SECONDS) as client:
        client.open()
        for _ in range(MISSED):
            client.request(SET, set_data("/log", "missed"))
        errors = {client.reply()[1] for _ in range(MISSED)}
    ensemble.start(late)
    checks.equal(f"{late} misses {MISSED} writes and gets them from {leader}, not the whole tree",
                 (errors, late.log_text(LOG_MAX).count(words) - before), ({0}, 0))
    with Client(late.port, SECONDS) as client:
        client.open()
        client.ask(SYNC, text("/log"))
        checks.check("it has them", b"missed" in client.ask(GET, read("/log"))[2])


def recursive_watches(ensemble, checks):
    """A session takes its recursive watch from server to server."""
    session, password, seen = 0, bytes(16), 0
    with Client(ensemble.members[-1].port, SECONDS) as writer:
        writer.open()
        writer.ask(CREATE, create("/replicas"))
        for member in [*ensemble, ensemble.members[0]]:
            with Client(member.port, SECONDS) as client:
                _, session, password = client.open(session=session, password=password)
                client.ask(SYNC, text("/"))
                if seen == 0:
                    client.ask(ADD_WATCH, text("/replicas") + number(RECURSIVE))
                else:
                    client.request(SET_WATCHES2, struct.pack(">q", seen) + 4 * texts([]) + texts(["/replicas"]), SET_WATCHES_XID)
                    client.reply()
                seen = client.zxid
                path = f"/replicas/{seen:x}"
                writer.ask(CREATE, create(path))
                writer.ask(SET, set_data(path, "queue"))
                told = [client.reply() for _ in range(2)]
                checks.check(f"{member} tells a session that came to it of all below its node",
                             all(xid == EVENT_XID and path.encode() in body for xid, _, body in told), told)


def sync_then_read(ensemble, checks):
    """One server writes, another one is asked at once."""
    clients = [Client(member.port, SECONDS) for member in ensemble]
    for client in clients:
        client.open()
    clients[0].ask(CREATE, create("/log"))
    stale = 0
    for entry in range(300):
        writer, reader = clients[entry % 3], clients[(entry + 1) % 3]
        writer.ask(SET, set_data("/log", f"entry {entry}."))
        reader.request(SYNC, text("/log"))
        reader.request(GET, read("/log"))
        reader.reply()
        stale += f"entry {entry}.".encode() not in reader.reply()[2]
    checks.equal("no read after a sync is behind what another server acknowledged", stale, 0)
    for client in clients:
        client.socket.close()


def main(coordinator, kinds="ours,ours,ours"):
    checks = Checks("ensemble_large")
    with Ensemble(kinds.split(","), coordinator, SETTINGS) as ensemble:
        ensemble.start()
        ensemble.go_through(checks, *(partial(part, ensemble, checks) for part in (sync_then_read, recursive_watches, parts, misses_much)))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
