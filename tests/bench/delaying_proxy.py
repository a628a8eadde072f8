"""A long round trip without netem. It models the delay, but neither TCP's window nor loss."""
import contextlib
import fcntl
import os
import queue
import socket
import threading
import time

PIPE_BYTES = 1 << 20
CHUNK_BYTES = 1 << 16
CHUNKS_MAX = 1024  # of one connection, that wait for their time


class DelayingProxy:
    """For a with statement. It passes connections on to a port of 127.0.0.1. Requests take the whole delay, so that the large responses
    can pass through splice(2), which takes little CPU time."""

    def __init__(self, target_port, seconds):
        self.target_port = target_port
        self.seconds = seconds
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]

    def __enter__(self):
        in_background(self.accept)
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        while True:
            in_background(self.serve, self.listener.accept()[0])

    def serve(self, client):
        with client, socket.create_connection(("127.0.0.1", self.target_port)) as server:
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            waiting = queue.Queue(CHUNKS_MAX)
            threads = in_background(self.take_requests, client, waiting), in_background(send_when_due, waiting, server)
            with contextlib.suppress(OSError):
                splice_all(server, client)
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)
            for thread in threads:
                thread.join()

    def take_requests(self, client, waiting):
        try:
            while chunk := client.recv(CHUNK_BYTES):
                waiting.put((time.monotonic() + self.seconds, chunk))
        finally:
            waiting.put(None)


def in_background(work, *arguments):
    """A socket that is closed or reset ends the work."""
    def run():
        with contextlib.suppress(OSError):
            work(*arguments)
    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    return thread


def send_when_due(waiting, server):
    for due, chunk in iter(waiting.get, None):
        time.sleep(max(due - time.monotonic(), 0))
        with contextlib.suppress(OSError):
            server.sendall(chunk)
    server.shutdown(socket.SHUT_RDWR)


def splice_all(source, target):
    reading, writing = os.pipe()
    try:
        fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        while left := os.splice(source.fileno(), writing, PIPE_BYTES):
            while left:
                left -= os.splice(reading, target.fileno(), left)
    finally:
        os.close(reading)
        os.close(writing)
