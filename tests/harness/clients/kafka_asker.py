"""Hand-written Kafka requests and record batches, also invalid ones, and the error codes of their responses."""
import socket
import struct

from harness.kafka_wire import array, text

BAD_VERSION, EXISTS, BAD_PARTITIONS, BAD_FACTOR, BAD_ASSIGNMENT, BAD_CONFIG, BAD_REQUEST = 35, 36, 37, 38, 39, 40, 42
TIME = 1_600_000_000_000


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def batch(attributes=0, base_offset=0, when=TIME, value=b"v", key=b"k", damage=0, headers=b"\0", count=1, producer=(-1, -1, -1)):
    """A record batch of one record. headers are encoded, with their number in front; count is what the batch claims."""
    def number(value):
        value = value << 1 if value >= 0 else (-value << 1) - 1
        out = b""
        while value > 127:
            out += bytes([value & 127 | 128])
            value >>= 7
        return out + bytes([value])

    record = b"\0" + number(0) + number(0) + (number(-1) if key is None else number(len(key)) + key) + number(len(value)) + value + headers
    body = struct.pack(">hiqqqhii", attributes, count - 1, when, when, *producer, count) + number(len(record)) + record
    return struct.pack(">qiibI", base_offset, 9 + len(body), 0, 2, crc32c(body) ^ damage) + body


class Peer:
    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self.connection = socket.create_connection((host, int(port)), timeout=10)
        self.reader = self.connection.makefile("rb")

    def ask(self, key, version, body):
        frame = struct.pack(">hhih", key, version, 1, 4) + b"test" + body
        self.connection.sendall(struct.pack(">i", len(frame)) + frame)
        size = struct.unpack(">i", self.reader.read(4))[0]
        return self.reader.read(size)[4:]


def int16(data, at):
    return struct.unpack_from(">h", data, at)[0]


class Asker:
    """Each question ends in a list of error codes, or in one of them."""

    def __init__(self, peer, prefix, checks):
        self.peer = peer
        self.prefix = prefix
        self.checks = checks

    def named(self, name):
        return self.prefix + name

    def expect(self, what, found, wanted):
        self.checks.equal(what, found, wanted)

    def create(self, *topics, validate=False):
        """topics: (name, partitions, factor, assignments, settings). Returns the codes in the order of the names."""
        body = array([text(name) + struct.pack(">ih", partitions, factor)
                      + array([struct.pack(">i", index) + array([struct.pack(">i", broker) for broker in brokers])
                               for index, brokers in assignments])
                      + array([text(key) + text(value) for key, value in settings])
                      for name, partitions, factor, assignments, settings in topics])
        answer = self.peer.ask(19, 4, body + struct.pack(">i?", 10000, validate))
        at, codes = 8, []
        for _ in topics:
            at += 2 + int16(answer, at)
            codes.append(int16(answer, at))
            at += 4 + max(int16(answer, at + 2), 0)
        return codes if len(codes) > 1 else codes[0]

    def extend(self, *topics):
        answer = self.peer.ask(37, 1, array([text(name) + struct.pack(">i", count) + array(
            None if brokers is None else [array([struct.pack(">i", broker)]) for broker in brokers])
            for name, count, brokers in topics]) + struct.pack(">i?", 10000, False))
        return int16(answer, 10 + int16(answer, 8))

    def own_id(self):
        return struct.unpack_from(">i", self.peer.ask(3, 0, array([])), 4)[0]

    def alter(self, name, *changes, kind=b"\2"):
        """changes: (key, operation, value) of IncrementalAlterConfigs; kind: 2 for a topic, 4 for a broker."""
        answer = self.peer.ask(44, 0, array([kind + text(name) + array(
            [text(key) + bytes([operation]) + text(value) for key, operation, value in changes])]) + b"\0")
        return int16(answer, 8)

    def replace(self, name, *settings, kind=b"\2"):
        answer = self.peer.ask(33, 1, array([kind + text(name) + array([text(key) + text(value) for key, value in settings])]) + b"\0")
        return int16(answer, 8)

    def describe(self, name, kind=b"\2"):
        return int16(self.peer.ask(32, 1, array([kind + text(name) + array(None)]) + b"\0"), 8)

    def broker_setting(self, name):
        """Value, type, and whether there is a documentation, of a setting of the broker that is asked."""
        answer = self.peer.ask(32, 3, array([b"\4" + text(str(self.own_id())) + array([text(name)])]) + b"\0\1")
        at = 8 + 2                                      # throttle time, how many resources, error
        at += 2 + max(int16(answer, at), 0) + 1         # message, type of resource
        at += 2 + int16(answer, at) + 4                 # its name, how many settings
        at += 2 + int16(answer, at)                     # name of the setting
        size = int16(answer, at)
        value = answer[at + 2:at + 2 + size].decode() if size >= 0 else None
        at += 2 + max(size, 0) + 3 + 4                  # read only, source, sensitive, no synonyms
        return value, answer[at], int16(answer, at + 1) > 0

    def produce(self, topic, records, version=3, acks=-1, partition=0):
        answer = self.peer.ask(0, version, (text(None) if version >= 3 else b"") + struct.pack(">hi", acks, 10000) + array(
            [text(topic) + array([struct.pack(">ii", partition, len(records)) + records])]))
        return int16(answer, 4 + 2 + len(topic.encode()) + 4 + 4)

    def offsets(self, topic, when, version=2, partition=0, epoch=-1):
        body = struct.pack(">i", -1) + (b"\0" if version >= 2 else b"")
        one = struct.pack(">i", partition) + (struct.pack(">i", epoch) if version >= 4 else b"") + struct.pack(">q", when)
        answer = self.peer.ask(2, version, body + array([text(topic) + array([one])]))
        return int16(answer, (4 if version >= 2 else 0) + 4 + 2 + len(topic) + 4 + 4)

    def fetch(self, topic, offset, version=4):
        answer = self.peer.ask(1, version, struct.pack(">iii", -1, 0, 0) + (struct.pack(">i", 1 << 20) if version >= 3 else b"")
                               + (b"\0" if version >= 4 else b"")
                               + array([text(topic) + array([struct.pack(">iqi", 0, offset, 1 << 20)])]))
        return int16(answer, (4 if version >= 1 else 0) + 4 + 2 + len(topic) + 4 + 4)

    def trim(self, topic, offset, partition=0):
        answer = self.peer.ask(21, 0, array([text(topic) + array([struct.pack(">iq", partition, offset)])]) + struct.pack(">i", 10000))
        return int16(answer, 8 + 2 + len(topic) + 4 + 4 + 8)

    def join(self, group, session=10000, member="", kind="consumer", protocols=("range",)):
        return int16(self.peer.ask(11, 2, text(group) + struct.pack(">ii", session, 10000) + text(member) + text(kind)
                                   + array([text(name) + struct.pack(">i", 1) + b"m" for name in protocols])), 4)

    def commit(self, group, topic, partition=0, generation=-1, member="", note="n"):
        return int16(self.peer.ask(8, 2, text(group) + struct.pack(">i", generation) + text(member) + struct.pack(">q", -1) + array(
            [text(topic) + array([struct.pack(">iq", partition, 5) + text(note)])])), 4 + 2 + len(topic) + 4 + 4)

    def no_coordinator(self, kind, version):
        """Why FindCoordinator, in a version with flexible fields, names nobody for a key of this kind."""
        answer = self.peer.ask(10, version, b"\0" + bytes([kind]) + b"\2\2g\0")
        return int16(answer, 1 + 4 + 1 + 2 + 4 + 1 + 4)  # tags, throttle time, one coordinator: key, id, no host, port

    def forget(self, group, topic):
        """(code of the whole, code of the partition)"""
        answer = self.peer.ask(47, 0, text(group) + array([text(topic) + array([struct.pack(">i", 0)])]))
        return int16(answer, 0), int16(answer, 10 + 2 + len(topic) + 4 + 4) if int16(answer, 0) == 0 else None
