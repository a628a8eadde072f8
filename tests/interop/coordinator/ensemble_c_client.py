#!/usr/bin/env python3
"""ZooKeeper's C client, as Debian has it, on three servers that are killed one after the other: its session, watches and ephemeral nodes.

Usage: ensemble_c_client.py COORDINATOR. Exit 77 (skipped) without libzookeeper_mt.so.2.
"""
import ctypes
import sys
from ctypes import POINTER, byref, c_char, c_char_p, c_int, c_int64, c_void_p

from harness.ensemble import Ensemble
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

CONNECTED = 3
OK, NO_NODE, BAD_VERSION = 0, -101, -103
CONNECTION_LOST = (-4, -7)  # or no answer in time
EPHEMERAL = 1
CREATED, DELETED, CHANGED, CHILD = 1, 2, 3, 4
DATA_MAX = 1024
OPERATION_SIZE, RESULT_SIZE = 72, 32  # bytes of a zoo_op_t and a zoo_op_result_t
Watcher = ctypes.CFUNCTYPE(None, c_void_p, c_int, c_int, c_char_p, c_void_p)


def library():
    try:
        found = ctypes.CDLL("libzookeeper_mt.so.2")
    except OSError as error:
        print(f"skipped: {error}")
        sys.exit(SKIPPED)
    found.zookeeper_init.restype = c_void_p
    found.zoo_client_id.restype = POINTER(c_int64)
    found.zoo_set_debug_level(0)
    return found


class CClient:
    """Calls are made again when the connection has gone meanwhile, as the client's users do it."""

    def __init__(self, lib, hosts):
        self.lib = lib
        self.anyone = byref(c_char.in_dll(lib, "ZOO_OPEN_ACL_UNSAFE"))
        self.events = []
        self.watcher = Watcher(lambda _, kind, state, path, context: self.events.append((kind, state, path.decode())))
        self.handle = c_void_p(lib.zookeeper_init(hosts.encode(), self.watcher, 20_000, None, None, 0))
        if not holds_within(lambda: lib.zoo_state(self.handle) == CONNECTED, 20):
            raise RuntimeError("the C client does not connect")

    def call(self, function, path, *arguments):
        """The code that it returns."""
        while (code := getattr(self.lib, function)(self.handle, path.encode(), *arguments)) in CONNECTION_LOST:
            pass
        return code

    def session(self):
        return self.lib.zoo_client_id(self.handle)[0]

    def create(self, path, mode=0):
        return self.call("zoo_create", path, b"0", 1, self.anyone, mode, None, 0)

    def set(self, path, data):
        return self.call("zoo_set", path, data, len(data), -1)

    def delete(self, path):
        return self.call("zoo_delete", path, -1)

    def exists(self, path):
        return self.call("zoo_exists", path, 0, None)

    def get(self, path, watcher=None):
        data, size = ctypes.create_string_buffer(DATA_MAX), c_int(DATA_MAX)
        code = self.call("zoo_wget", path, watcher, None, data, byref(size), None)
        return data.raw[:size.value] if code == OK else code

    def multi(self, *operations):
        """operations are (kind, arguments) of zoo_KIND_op_init. The code, and that of each."""
        written = ctypes.create_string_buffer(OPERATION_SIZE * len(operations))
        results = ctypes.create_string_buffer(RESULT_SIZE * len(operations))
        for index, (kind, *arguments) in enumerate(operations):
            getattr(self.lib, f"zoo_{kind}_op_init")(byref(written, index * OPERATION_SIZE), *arguments)
        code = self.lib.zoo_multi(self.handle, len(operations), written, results)
        return code, [c_int.from_buffer(results, index * RESULT_SIZE).value for index in range(len(operations))]

    def close(self):
        self.lib.zookeeper_close(self.handle)


def transactions(client, checks):
    new = ("create", b"/made", b"x", 1, client.anyone, 0, None, 0)
    checks.equal("a multi of the C client", client.multi(
        new, ("set", b"/made", b"y", 1, 0, None), ("check", b"/made", 1), ("delete", b"/made", 1)), (OK, [OK] * 4))
    checks.equal("one that fails is rolled back", client.multi(new, ("check", b"/made", 7)), (BAD_VERSION, [OK, BAD_VERSION]))
    checks.equal("and leaves nothing", client.exists("/made"), NO_NODE)


def survives(ensemble, client, other, checks):
    """Whichever server the client is connected to, it is among the killed."""
    session = client.session()
    client.create("/mine", EPHEMERAL)
    client.create("/parent")
    for member in ensemble:
        name = f"/parent/{member.number}"
        client.events.clear()
        client.get("/parent", client.watcher)
        client.call("zoo_wexists", name, client.watcher, None, None)
        client.call("zoo_wget_children", "/parent", client.watcher, None, ctypes.create_string_buffer(16))
        member.kill()
        other.set("/parent", str(member.number).encode())
        other.create(name)
        wanted = {(CHANGED, "/parent"), (CREATED, name), (CHILD, "/parent")}
        checks.check(f"{member} is killed, and each watch of the C client tells once", holds_within(
            lambda: sorted(told(client)) == sorted(wanted), 20), client.events)
        ensemble.start(member)
    checks.equal("its session is still the same", client.session(), session)
    checks.equal("and its ephemeral node is there", other.exists("/mine"), OK)


def told(client):
    """Without what it says of its connection."""
    return [(kind, path) for kind, _, path in client.events if kind in (CREATED, DELETED, CHANGED, CHILD)]


def main(coordinator):
    lib = library()
    checks = Checks("ensemble_c_client")
    with Ensemble(["ours"] * 3, coordinator) as ensemble:
        ensemble.start()
        hosts = ",".join(member.address for member in ensemble)
        first = CClient(lib, hosts)
        first.create("/chroot")
        client, other = CClient(lib, hosts + "/chroot"), CClient(lib, hosts + "/chroot")
        transactions(client, checks)
        survives(ensemble, client, other, checks)
        client.close()
        # The other client may read from a server that has not applied the end of the session yet.
        checks.check("which goes with the session", holds_within(lambda: other.exists("/mine") == NO_NODE, 2))
        checks.equal("the nodes of the clients are below their chroot", first.exists("/chroot/parent/1"), OK)
        other.close()
        first.close()
        if checks.failures:
            print(ensemble.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
