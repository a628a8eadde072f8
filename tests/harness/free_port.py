"""Ports for servers of a test."""
import random
import socket
import threading

# Below those that the kernel gives to connections: one that is free now would otherwise be somebody's own end of a connection
# when the server is started again.
PORTS = range(10_000, 32_000)
# A test takes ports from blocks of its own. It holds each by an abstract Unix socket, which goes with the process.
BLOCK = 50
reservations = []
unused = []
lock = threading.Lock()


def free_block():
    """BLOCK ports in a row that nobody listens on, and that no test beside this one gets."""
    while True:
        first = random.choice(PORTS[::BLOCK])
        block = range(first, first + BLOCK)
        reservation = socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f"\0millrace-test-ports-{first}")
            for port in block:
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", port))
        except OSError:
            reservation.close()
            continue
        reservations.append(reservation)
        return block


def free_port():
    """Never the same one twice: it may be used much later, or again after a restart."""
    with lock:
        if not unused:
            unused.extend(free_block())
        return unused.pop()
