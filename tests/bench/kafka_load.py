"""A Kafka client for measurements. Produce requests are encoded once and sent again and again, so that the cores go to the brokers; what
names thousands of partitions is coded by hand, the rest by kafka-python. Every wait has a deadline."""
import collections
import concurrent.futures
import functools
import itertools
import os
import random
import socket
import struct
import time

from kafka.protocol.old.admin import CreateTopicsRequest, DeleteTopicsRequest
from kafka.protocol.old.api import RequestHeader
from kafka.protocol.old.find_coordinator import FindCoordinatorRequest
from kafka.protocol.old.group import HeartbeatRequest, JoinGroupRequest, SyncGroupRequest
from kafka.record.default_records import DefaultRecordBatchBuilder

from harness.waiting import eventually

SECONDS = 300
MESSAGE_BYTES = 1024
PRODUCE, FETCH, LIST_OFFSETS, METADATA = 0, 1, 2, 3
BATCH_START = struct.Struct(">qi11xi")
CODECS = {None: 0, "lz4": 3, "zstd": 4}
UNKNOWN_MEMBER_ID, REBALANCE_IN_PROGRESS, MEMBER_ID_REQUIRED = 25, 27, 79


def expect(what, code, wanted=0):
    if code != wanted:
        raise RuntimeError(f"{what} was answered with error {code}")


def string(text):
    return struct.pack(">h", len(text)) + text.encode()


def array(items):
    return struct.pack(">i", len(items)) + b"".join(items)


def frame(key, version, body):
    header = struct.pack(">hhi", key, version, 0) + string("bench")
    return struct.pack(">i", len(header) + len(body)) + header + body


def json_lines(size, seed):
    """Text that compresses about as well as the events of an application."""
    draw, text = random.Random(seed), ""
    while len(text) < size:
        text += (f'{{"user": {draw.randrange(10**6)}, "action": "{draw.choice(["view", "click", "add_to_cart", "purchase"])}", '
                 f'"page": "/products/{draw.randrange(10**4)}", "session": "{draw.getrandbits(32):08x}", "currency": "EUR"}}\n')
    return text[:size].encode()


@functools.cache
def record_batch(messages, size=MESSAGE_BYTES, codec=None, timestamp=None):
    builder = DefaultRecordBatchBuilder(2, CODECS[codec], False, -1, -1, -1, 1 << 30)
    for offset in range(messages):
        builder.append(offset, timestamp, None, json_lines(size, offset) if codec else os.urandom(size), [])
    return bytes(builder.build())


def produce_frame(topic, partitions, batch):
    """With acks=all, the batch for each of the partitions. Version 7 is the first that may carry zstd."""
    data = array([struct.pack(">ii", partition, len(batch)) + batch for partition in partitions])
    return frame(PRODUCE, 7, struct.pack(">hhi", -1, -1, SECONDS * 1000) + array([string(topic) + data]))


class Answer:
    """The body of a response, read from the front."""

    def __init__(self, data):
        self.data = data
        self.at = 0

    def take(self, form):
        values = struct.unpack_from(form, self.data, self.at)
        self.at += struct.calcsize(form)
        return values

    def elements(self):
        return range(self.take(">i")[0])

    def text(self):
        return self.take(f"{max(self.take('>h')[0], 0)}s")[0].decode()

    def partitions(self, form):
        """The fields of each partition of each topic."""
        for _ in self.elements():
            self.text()
            for _ in self.elements():
                yield self.take(form)

    def first_error(self, form):
        """0 when there is none. The error code is the second field of a partition."""
        return next((fields[1] for fields in self.partitions(form) if fields[1]), 0)


class Connection:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.buffer = memoryview(b"")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def exactly(self, size):
        data = self.input.read(size)
        if len(data) < size:
            raise ConnectionError("the broker closed the connection")
        return data

    def answer(self):
        size, _ = struct.unpack(">ii", self.exactly(8))
        return Answer(self.exactly(size - 4))

    def large_answer(self):
        """The result is valid until the next call. Mapping and unmapping new memory for each response would hold a processor in the
        kernel for milliseconds, which would show in the latency of every other client."""
        size = struct.unpack(">ii", self.exactly(8))[0] - 4
        if len(self.buffer) < size:
            self.buffer = memoryview(bytearray(size))
        if self.input.readinto(self.buffer[:size]) < size:
            raise ConnectionError("the broker closed the connection")
        return Answer(self.buffer[:size])

    def send(self, request, version=None):
        """Sends a request of kafka-python; returns a function that waits for its response."""
        self.socket.sendall(frame(request.API_KEY, version or request.API_VERSION, request.encode()))
        response = RequestHeader(request.API_KEY, request.API_VERSION, 0, "").get_response_class()
        return lambda: response.decode(self.answer().data)


def ask(port, request):
    with Connection(port) as connection:
        connection.socket.sendall(request)
        return connection.answer()


def metadata(port, topics):
    """The ids of the brokers, and {leader: {topic: partitions}}."""
    answer = ask(port, frame(METADATA, 1, array([string(topic) for topic in topics])))
    brokers = {(answer.take(">i")[0], answer.text(), answer.take(">i"), answer.text())[0] for _ in answer.elements()}
    answer.take(">i")
    led = {}
    for _ in answer.elements():
        code, topic, _ = answer.take(">h")[0], answer.text(), answer.take("?")
        if code:
            led.setdefault(-1, {})[topic] = []
        for _ in answer.elements():
            _, partition, leader, replicas = answer.take(">hiii")
            in_sync = answer.take(f">{replicas + 1}i")[-1]
            answer.at += 4 * in_sync
            led.setdefault(leader, {}).setdefault(topic, []).append(partition)
    return brokers, led


def list_offsets(port, partitions, timestamp):
    """The error code and the offset for each of {topic: partitions}."""
    topics = [string(topic) + array([struct.pack(">iq", number, timestamp) for number in numbers]) for topic, numbers in partitions.items()]
    answer = ask(port, frame(LIST_OFFSETS, 1, struct.pack(">i", -1) + array(topics)))
    return [(code, offset) for _, code, _, offset in answer.partitions(">ihqq")]


def serves(port, partitions):
    """Whether the broker answers as the leader of all of {topic: partitions}."""
    return not any(code for code, _ in list_offsets(port, partitions, -1))


def fetch(connection, topic, offsets, partition_bytes=1 << 20, wait_millis=500):
    """One fetch with the limits of the Java consumer, which advances {partition: offset}. Returns the bytes of the whole batches and the
    high watermark, by partition."""
    wanted = array([struct.pack(">iqi", partition, offset, partition_bytes) for partition, offset in offsets.items()])
    connection.socket.sendall(frame(FETCH, 4, struct.pack(">iiiib", -1, wait_millis, 1, 50 << 20, 0) + array([string(topic) + wanted])))
    answer, found = connection.large_answer(), {}
    answer.take(">i")  # throttle time
    for partition, code, high_watermark, _, _, size in answer.partitions(">ihqqii"):
        expect("Fetch", code)
        end, total = answer.at + max(size, 0), 0
        while answer.at + BATCH_START.size <= end:
            base_offset, length, last_offset_delta = BATCH_START.unpack_from(answer.data, answer.at)
            answer.at += 12 + length
            if answer.at <= end:  # the last batch may be truncated
                offsets[partition], total = base_offset + last_offset_delta + 1, total + 12 + length
        answer.at = end
        found[partition] = total, high_watermark
    return found


def read_to_end(connection, topic, partitions, partition_bytes=1 << 20, rotates=False):
    """Fetches the partitions from offset 0. Returns the bytes of the batches."""
    offsets, total = dict.fromkeys(partitions, 0), 0
    while offsets:
        for partition, (size, high_watermark) in fetch(connection, topic, offsets, partition_bytes).items():
            total += size
            if offsets[partition] >= high_watermark:
                del offsets[partition]
            elif rotates and size > 0:  # the served partitions come last in the next fetch
                offsets[partition] = offsets.pop(partition)
    return total


def create_topics(controller, topics, replicas):
    """In one request on this connection. replicas: the brokers of each partition, the leader first."""
    request = CreateTopicsRequest[2]([(topic, -1, -1, list(enumerate(replicas)), []) for topic in topics], SECONDS * 1000, False)
    for topic, code, _ in controller.send(request)().topic_errors:
        expect(f"the creation of {topic}", code)


def delete_topics(controller, topics):
    for topic, code in controller.send(DeleteTopicsRequest[1](topics, SECONDS * 1000))().topic_error_codes:
        expect(f"the deletion of {topic}", code)


def produce(streams, seconds=None, in_flight=1):
    """streams: a port and its frames for each connection. They are sent once, or in a circle for so many seconds. Returns the requests
    per second and their sorted latencies in seconds."""
    def send(stream):
        port, frames = stream
        sent, latencies = collections.deque(), []

        def take_answers(down_to):
            while len(sent) > down_to:
                answer = connection.answer()
                latencies.append(time.monotonic() - sent.popleft())
                expect("Produce", answer.first_error(">ihqqq"))

        with Connection(port) as connection:
            for request in itertools.cycle(frames) if seconds else frames:
                sent.append(time.monotonic())
                connection.socket.sendall(request)
                take_answers(in_flight - 1)
                if seconds and time.monotonic() > began + seconds:
                    break
            take_answers(0)
        return latencies

    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(len(streams)) as threads:
        latencies = list(itertools.chain.from_iterable(threads.map(send, streams)))
    return len(latencies) / (time.monotonic() - began), sorted(latencies)


class Group:
    """Members that react at once, so that a rebalance takes only what the brokers need. Their connections close with the ExitStack.
    They join within group.initial.rebalance.delay.ms."""

    NAME = "bench"

    def __init__(self, stack, port, size):
        first = stack.enter_context(Connection(port))
        find = FindCoordinatorRequest[0](self.NAME)
        eventually(lambda: first.send(find)().error_code == 0, SECONDS, 0.005,
                   what="the group has a coordinator", error=RuntimeError, ignore=ConnectionError)
        port = first.send(find)().port
        connections = [stack.enter_context(Connection(port)) for _ in range(size)]
        self.generation = 0
        eventually(lambda: self.heartbeat(connections[0], "nobody") == UNKNOWN_MEMBER_ID, SECONDS, 0.005,
                   what="the coordinator has loaded", error=RuntimeError, ignore=ConnectionError)
        self.members = {}
        for connection in connections:
            joined = self.join(connection, "")()
            expect("the first JoinGroup", joined.error_code, MEMBER_ID_REQUIRED)
            self.members[joined.member_id] = connection
        self.leader = self.complete([self.join(connection, member) for member, connection in self.members.items()])

    def heartbeat(self, connection, member):
        return connection.send(HeartbeatRequest[0](self.NAME, self.generation, member))().error_code

    def join(self, connection, member):
        """Version 4 is laid out as 2, and gives out member ids first (KIP-394)."""
        return connection.send(JoinGroupRequest[2](self.NAME, SECONDS * 1000, SECONDS * 1000, member, "bench", [("range", bytes(32))]), 4)

    def complete(self, joins):
        """From the answers to JoinGroup until every member has its assignment. Returns the leader."""
        for joined in [answer() for answer in joins]:
            expect("JoinGroup", joined.error_code)
        self.generation = joined.generation_id
        assignments = {joined.leader_id: [(member, bytes(32)) for member in self.members]}
        for answer in [connection.send(SyncGroupRequest[0](self.NAME, self.generation, member, assignments.get(member, [])))
                       for member, connection in self.members.items()]:
            expect("SyncGroup", answer().error_code)
        return joined.leader_id

    def rebalance(self):
        """The leader joins again, then all others. Returns the seconds."""
        others = [(connection, member) for member, connection in self.members.items() if member != self.leader]
        began = time.monotonic()
        joins = [self.join(self.members[self.leader], self.leader)]
        eventually(lambda: self.heartbeat(*others[0]) == REBALANCE_IN_PROGRESS, SECONDS, 0,
                   what="a rebalance begins", error=RuntimeError, ignore=ConnectionError)
        self.leader = self.complete(joins + [self.join(*other) for other in others])
        return time.monotonic() - began
