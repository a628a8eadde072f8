"""A bad line to a server: a listener that forwards to it, late or with breaks."""
import contextlib
import socket
import threading
import time

from harness.free_port import free_port


class BadLine:
    """delay: seconds by which answers are late. break_at(text) breaks the connection that next carries this text in a request,
    which is lost. cut() ends what there is and takes no connections until mend()."""

    def __init__(self, target, delay=0.0):
        host, port = target.rsplit(":", 1)
        self.target = (host, int(port))
        self.delay = delay
        self.wanted = None
        self.always = False
        self.is_cut = False
        self.ends = set()
        self.port = free_port()
        self.listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self.serve, daemon=True).start()

    @property
    def address(self):
        return f"127.0.0.1:{self.port}"

    def break_at(self, text, always=False):
        self.always = always
        self.wanted = text.encode()

    @property
    def has_broken(self):
        return self.wanted is None

    def cut(self):
        self.is_cut = True
        for end in list(self.ends):
            self.shut(end)

    def mend(self):
        self.is_cut = False

    def close(self):
        self.cut()
        self.listener.close()

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                self.connect(client)

    def connect(self, client):
        try:
            if self.is_cut:
                raise OSError("the line is cut")
            server = socket.create_connection(self.target, timeout=5)
        except OSError:
            client.close()
            return
        server.settimeout(None)
        self.ends |= {client, server}
        if self.is_cut:  # cut() ran while this connection was being made, and did not see its ends
            self.shut(client)
            self.shut(server)
        threading.Thread(target=self.carry, args=(client, server, self.breaks), daemon=True).start()
        threading.Thread(target=self.carry, args=(server, client, self.waits), daemon=True).start()

    def breaks(self, data):
        found = self.wanted is not None and self.wanted in data
        if found and not self.always:
            self.wanted = None
        return found

    def waits(self, _):
        time.sleep(self.delay)
        return False

    def carry(self, source, sink, stops):
        with contextlib.suppress(OSError):
            while (data := source.recv(1 << 16)) and not stops(data):
                sink.sendall(data)
        self.shut(source)
        self.shut(sink)

    def shut(self, end):
        self.ends.discard(end)
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
