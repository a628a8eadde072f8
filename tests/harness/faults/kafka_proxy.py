"""A proxy on loopback for a cluster of one broker, which can falsify its responses."""
import collections
import contextlib
import io
import socket
import struct
import threading
import time

from harness.free_port import free_port
from harness.kafka_messages import APIS, Codec

NAMES = {api.key: name for name, api in APIS.items()}
WITH_ADDRESSES = ("Metadata", "FindCoordinator", "DescribeCluster")
Request = collections.namedtuple("Request", "time connection name version")


def read_frame(reader):
    head = reader.read(4)
    if len(head) < 4 or len(frame := reader.read(size := struct.unpack(">i", head)[0])) < size:
        raise ConnectionError("the connection has ended")
    return frame


def framed(data):
    return struct.pack(">i", len(data)) + data


def replace_ports(message, port):
    if isinstance(message, dict) and message.get("port", -1) > 0:
        message["port"] = port
    for part in message.values() if isinstance(message, dict) else message if isinstance(message, list) else ():
        replace_ports(part, port)


class KafkaProxy:
    """For a with statement. Clients learn the proxy's address as the broker's.

    edits: by the name of an API, a function that changes a decoded response. Such a response loses its tagged fields.
    highest_versions: by the name of an API, what ApiVersions offers at most.
    deliver(name, frame, client): if set, it is called instead of sending a response to the client's socket.
    requests: all that have arrived."""

    def __init__(self, port, highest_versions=None):
        self.target_port, self.port = port, free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.highest_versions = highest_versions or {}
        self.edits, self.deliver, self.requests, self.ends = {}, None, [], set()
        self.listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self.serve, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.ends.add(self.listener)
        self.disconnect()
        self.listener.close()

    def disconnect(self):
        for end in list(self.ends):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)

    def lead_to(self, port):
        """Another broker answers at the proxy's address from now on."""
        self.target_port = port
        self.disconnect()

    def mend(self):
        self.edits, self.deliver = {}, None
        self.disconnect()

    def versions(self, name):
        return {request.version for request in self.requests if request.name == name}

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.carry, args=(self.listener.accept()[0],), daemon=True).start()

    def carry(self, client):
        self.ends.add(client)
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.target_port)) as server:
            with client.makefile("rb") as requests, server.makefile("rb") as responses:
                while True:
                    request = read_frame(requests)
                    key, version = struct.unpack_from(">hh", request)
                    name = NAMES.get(key)
                    self.requests.append(Request(time.monotonic(), client.getpeername(), name, version))
                    server.sendall(framed(request))
                    frame = framed(self.edited(name, version, read_frame(responses)))
                    if deliver := self.deliver:
                        deliver(name, frame, client)
                    else:
                        client.sendall(frame)
        self.ends.discard(client)

    def edited(self, name, version, frame):
        edit = self.edits.get(name)
        if name in WITH_ADDRESSES:
            edits = [lambda response: replace_ports(response, self.port), edit]
        else:
            is_accepted = frame[4:6] == b"\0\0"  # A refusal of ApiVersions has version 0.
            edits = [self.limit_versions if name == "ApiVersions" and self.highest_versions and is_accepted else edit]
        if not any(edits):
            return frame
        codec = Codec(APIS[name], version)
        header_size = 4 + (codec.is_flexible and name != "ApiVersions")
        response = codec.read("", APIS[name].response, io.BytesIO(frame[header_size:]))
        for each in filter(None, edits):
            each(response)
        return frame[:header_size] + codec.write("", APIS[name].response, response)

    def limit_versions(self, response):
        for api in response["api_keys"]:
            api["max_version"] = min(api["max_version"], self.highest_versions.get(NAMES.get(api["api_key"]), api["max_version"]))


def each_partition(edit):
    """An edit of a Fetch response that calls this one for each partition."""
    def edit_all(response):
        for topic in response["topics"]:
            for partition in topic["partitions"]:
                edit(partition)
    return edit_all
