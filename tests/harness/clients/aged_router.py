"""Sends the requests of the aged cluster's clients to the broker that is responsible, and repeats them as a real client does."""
import dataclasses
import io
import socket
import struct
import time

from harness.clients.kafka_asker import crc32c
from harness.kafka_messages import Caller, errors_of
from harness.kafka_servers import shorten
from harness.scenarios.aged_ledger import place_of, split

PATIENCE_SECONDS = 60
ANY, CONTROLLER = ("any", None), ("controller", None)
# The errors of a cluster whose leaders and coordinators move, and CORRUPT_MESSAGE, which lasts until a segment is repaired.
RETRIABLE = {2, 3, 5, 6, 7, 8, 9, 13, 14, 15, 16, 19, 20, 41, 51, 56, 74, 75, 78, 100, 103}
TRANSACTIONAL, CONTROL = 0x10, 0x20
ABORT_MARKER = struct.pack(">hh", 0, 0)


class Fault(AssertionError, RuntimeError):
    """The cluster has refused a request, has not answered in time, or has answered something wrong. The drivers of tests show their
    logs for one base class or the other."""


class NotYet(Exception):
    """The cluster may still reach the state that is waited for."""


def connect(host, port):
    return socket.create_connection((host, port), PATIENCE_SECONDS)


def parse_addresses(text):
    return [(host.strip("[]"), int(port)) for host, _, port in (address.rpartition(":") for address in text.split(","))]


class Connection(Caller):
    """A Caller on a socket that is connected already, to any host."""

    def __init__(self, connected):
        self.socket, self.reader = connected, connected.makefile("rb")
        self.client, self.sent, self.correlation = "aged", 0, None


def varint(number):
    number, out = (number << 1) ^ (number >> 63), b""
    while number > 127:
        out, number = out + bytes([number & 127 | 128]), number >> 7
    return out + bytes([number])


def read_varint(data):
    number = shift = 0
    while (byte := data.read(1)[0]) > 127:
        number, shift = number | (byte & 127) << shift, shift + 7
    number |= byte << shift
    return (number >> 1) ^ -(number & 1)


def encode_batch(pairs, attributes, millis, producer):
    """pairs are keys and values. producer is the id, the epoch and the first sequence number."""
    def sized(text):
        return varint(-1) if text is None else varint(len(text)) + text.encode()

    records = [b"\0\0" + varint(index) + sized(key) + sized(value) + b"\0" for index, (key, value) in enumerate(pairs)]
    body = struct.pack(">hiqqqhii", attributes, len(pairs) - 1, millis, millis, *producer, len(pairs))
    body += b"".join(varint(len(record)) + record for record in records)
    return struct.pack(">qiibI", 0, 9 + len(body), -1, 2, crc32c(body)) + body


@dataclasses.dataclass
class Batch:
    position: int
    size: int
    first: int
    last: int
    attributes: int
    producer_id: int
    records: list  # of offset, key and value

    @property
    def is_abort_marker(self):
        return bool(self.attributes & CONTROL) and any(key == ABORT_MARKER for _, key, _ in self.records)


def decode_batches(data):
    """The complete batches of a segment or of a fetch. They must not be compressed."""
    def sized(stream):
        size = read_varint(stream)
        return None if size < 0 else stream.read(size)

    batches, at = [], 0
    while at + 12 <= len(data) and at + (size := 12 + struct.unpack_from(">i", data, at + 8)[0]) <= len(data):
        first, attributes, delta, producer_id, count = struct.unpack_from(">q13xhi16xq6xi", data, at)
        body, records = io.BytesIO(data[at + 61:at + size]), []
        for _ in range(count):
            record = io.BytesIO(sized(body)[1:])
            read_varint(record)  # the time
            records.append((first + read_varint(record), sized(record), sized(record)))
        batches.append(Batch(at, size, first, first + delta, attributes, producer_id, records))
        at += size
    return batches


def batches_of(answer, offset):
    """The batches of a fetch below the end of the log."""
    if batches := [batch for batch in decode_batches(answer["records"] or b"") if batch.last >= offset]:
        return batches
    raise NotYet(f"a fetch at offset {offset} returns nothing")


class Router:
    """The connections and the metadata of one client process. A target is ANY, CONTROLLER, ("broker", id), ("leader", place),
    ("group", id) or ("transaction", id). As Java's client does, it ignores a leader whose epoch is below one that it has seen."""

    def __init__(self, bootstrap, dial=connect, epochs=None):
        self.bootstrap, self.dial = bootstrap, dial
        self.epochs = {} if epochs is None else epochs
        self.patience = PATIENCE_SECONDS
        self.addresses, self.connections, self.routes = {}, {}, {}
        self.turn = 0

    def close(self):
        while self.connections:
            self.connections.popitem()[1].close()

    def until(self, what, attempt):
        """Returns the result of the first attempt that raises neither NotYet nor an error of the connection."""
        deadline, pause = time.monotonic() + self.patience, 0.005
        reasons = {}
        while True:
            try:
                return attempt()
            except (NotYet, OSError) as reason:
                reasons[isinstance(reason, NotYet)] = str(reason)
                if time.monotonic() > deadline:
                    raise Fault(f"not within {self.patience} s: {what}: {'; '.join(reasons.values())}") from None
            self.routes.clear()
            self.turn += 1
            time.sleep(pause)
            pause = min(2 * pause, 0.2)

    def send(self, address, api, version, request):
        try:
            if address not in self.connections:
                self.connections[address] = Connection(self.dial(*address))
            return self.connections[address].call(api, version, **request)
        except OSError:
            if address in self.connections:
                self.connections.pop(address).close()
            raise

    def metadata(self, target=ANY):
        found = self.send(self.address_of(target), "Metadata", 12, dict(topics=None, allow_auto_topic_creation=False))
        self.addresses |= {broker["node_id"]: (broker["host"], broker["port"]) for broker in found["brokers"]}
        return found

    def learn_leaders(self):
        found = self.metadata()
        self.routes[CONTROLLER] = found["controller_id"]
        for topic in found["topics"]:
            for partition in topic["partitions"]:
                key = place_of(topic["topic_id"].hex(), partition["partition_index"])
                if partition["leader_epoch"] >= self.epochs.get(key, 0):
                    self.epochs[key] = partition["leader_epoch"]
                    self.routes["leader", place_of(topic["name"], partition["partition_index"])] = partition["leader_id"]

    def address_of(self, target):
        kind, name = target
        if target == ANY:
            known = parse_addresses(self.bootstrap)
            return known[self.turn % len(known)]
        if not self.routes:
            self.learn_leaders()
        if kind in ("group", "transaction") and target not in self.routes:
            self.routes[target] = self.once(ANY, "FindCoordinator", 3, key=name, key_type=int(kind == "transaction"))["node_id"]
        broker = name if kind == "broker" else self.routes.get(target)
        if broker not in self.addresses:
            raise NotYet("the metadata has no such broker, no leader, or a leader epoch below one that this client has seen")
        return self.addresses[broker]

    def once(self, target, api, version=None, /, *, expect=(), **request):
        """The response, whose only errors are those in expect."""
        response = self.send(self.address_of(target), api, version, request)
        errors = errors_of(response) - set(expect)
        if errors - RETRIABLE:
            raise Fault(f"{api} to {target} is refused: {shorten(response)}")
        if errors:
            raise NotYet(f"the answer has the error code {min(errors)}")
        return response

    def call(self, target, api, version=None, /, **request):
        return self.until(f"{api} to {target}", lambda: self.once(target, api, version, **request))

    def fetch(self, target, place, offset, isolation):
        topic, partition = split(place)
        wanted = [dict(topic=topic, partitions=[dict(partition=partition, fetch_offset=offset, partition_max_bytes=1 << 20)])]
        return self.once(target, "Fetch", 11, isolation_level=isolation, topics=wanted)["topics"][0]["partitions"][0]

    def batches(self, target, place, offset=0):
        """All batches up to the high watermark, with the markers."""
        found = []
        while offset < (answer := self.fetch(target, place, offset, 0))["high_watermark"]:
            found += batches_of(answer, offset)
            offset = found[-1].last + 1
        return found

    def read(self, target, place, offset, committed):
        """Reads to the end as a consumer does, with read_committed or without. Returns offset, key and value of each record."""
        found = []
        while True:
            answer = self.fetch(target, place, offset, int(committed))
            if offset >= answer["last_stable_offset" if committed else "high_watermark"]:
                return found
            batches = batches_of(answer, offset)
            coming = sorted((each["first_offset"], each["producer_id"]) for each in answer["aborted_transactions"] or [])
            aborting = set()
            for batch in batches:
                while coming and coming[0][0] <= batch.last:
                    aborting.add(coming.pop(0)[1])
                if batch.is_abort_marker:
                    aborting.discard(batch.producer_id)
                if not batch.attributes & CONTROL and not (batch.attributes & TRANSACTIONAL and batch.producer_id in aborting):
                    found += [(at, key.decode("latin-1"), None if value is None else value.decode("latin-1"))
                              for at, key, value in batch.records if at >= offset]
            offset = batches[-1].last + 1
