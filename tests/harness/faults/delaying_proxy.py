"""A long round trip without netem. It models the delay, but neither TCP's window nor loss."""
import contextlib
import fcntl
import os
import queue
import select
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
            self.relay(client, server)

    def relay(self, client, server):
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


class ResponseDelayingProxy(DelayingProxy):
    """For producers: responses take the whole delay, and the large requests pass through splice(2)."""

    def relay(self, client, server):
        super().relay(server, client)


class HttpDelayingProxy(DelayingProxy):
    """For clients that wait for each response before their next request. A response begins no earlier than the delay after the end of its
    request, so both directions can pass through splice(2)."""

    def __init__(self, target_port, seconds):
        super().__init__(target_port, seconds)
        self.request_lines = []

    def serve(self, client):
        with client, socket.create_connection(("127.0.0.1", self.target_port)) as server, large_pipe() as pipe:
            waiting = select.poll()
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                waiting.register(end, select.POLLIN)
            due = None  # of the response; None between requests
            while True:
                if waiting.poll()[0][0] == client.fileno():
                    if due is None and (request := client.recv(1024, socket.MSG_PEEK)):
                        self.request_lines.append(request.partition(b"\r\n")[0])
                    moved, due = splice_some(client, server, pipe), time.monotonic() + self.seconds
                else:
                    if due is not None:
                        time.sleep(max(due - time.monotonic(), 0))
                    moved, due = splice_some(server, client, pipe), None
                if not moved:
                    return


class ResponseLosingProxy(DelayingProxy):
    """The next request that contains the bytes of `mark` reaches the server, but its connection breaks before the response."""

    def __init__(self, target_port):
        super().__init__(target_port, 0)
        self.mark = None

    def serve(self, client):
        with client, socket.create_connection(("127.0.0.1", self.target_port)) as server:
            while chunk := (source := select.select([client, server], [], [])[0][0]).recv(CHUNK_BYTES):
                (server if source is client else client).sendall(chunk)
                if source is client and self.mark and self.mark in chunk:
                    self.mark = None
                    server.recv(1)
                    return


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


@contextlib.contextmanager
def large_pipe():
    reading, writing = os.pipe()
    try:
        fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        yield reading, writing
    finally:
        os.close(reading)
        os.close(writing)


def splice_some(source, target, pipe):
    """Returns 0 at the end of the source."""
    moved = left = os.splice(source.fileno(), pipe[1], PIPE_BYTES)
    while left:
        left -= os.splice(pipe[0], target.fileno(), left)
    return moved


def splice_all(source, target):
    with large_pipe() as pipe:
        while splice_some(source, target, pipe):
            pass
