"""The transactional producer and the consumer of the system's librdkafka, through ctypes.

As a program, rdkafka.py BROKERS ID INPUT PARTITION OUTPUT PARTITIONS [NAME=VALUE…] copies numbers from one partition to a topic, number n
to partition n % PARTITIONS, in transactions with their offsets; before each third one it aborts a copy.
Any error ends it, and it is started again.
"""
import ctypes
import itertools
import sys
import time
from ctypes import c_char_p, c_int, c_int32, c_size_t, c_void_p

LIBRARY = ctypes.CDLL("librdkafka.so.1")
PRODUCER, CONSUMER, COPY_PAYLOAD = 0, 1, 2
QUICK = {"reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 200, "topic.metadata.refresh.interval.ms": 1000, "log_level": 0}


class Message(ctypes.Structure):
    _fields_ = [("error", c_int), ("topic", c_void_p), ("partition", c_int32), ("payload", c_void_p), ("size", c_size_t)]


class Handle(c_void_p):
    """A pointer that ctypes does not turn into an int."""


class ClientError(RuntimeError):
    """args: librdkafka's name of the error, and its text."""


def call(name, *arguments, returns=Handle):
    function = LIBRARY["rd_kafka_" + name]
    function.restype = returns
    return function(*(each.encode() if isinstance(each, str) else each for each in arguments))


def client(kind, brokers, more, settings):
    """more: further settings, each as name=value."""
    conf, why = call("conf_new"), ctypes.create_string_buffer(512)
    for name, value in {"bootstrap.servers": brokers, **QUICK, **settings, **dict(each.split("=", 1) for each in more)}.items():
        if call("conf_set", conf, name, str(value), why, c_size_t(len(why)), returns=c_int):
            raise ValueError(why.value)
    handle = call("new", kind, conf, why, c_size_t(len(why)))
    if not handle:
        raise ValueError(why.value)
    return handle


class Producer:
    """With its transactions initialised. Calls raise ClientError, at the latest after wait_ms."""

    def __init__(self, brokers, transactional_id, timeout_ms=120_000, wait_ms=60_000, more=()):
        self.handle = client(PRODUCER, brokers, more, {"transactional.id": transactional_id, "transaction.timeout.ms": timeout_ms,
                                                       "linger.ms": 1, "retry.backoff.ms": 20})
        self.wait_ms = wait_ms
        self.checked("init_transactions", wait_ms)

    def checked(self, name, *arguments):
        if error := call(name, self.handle, *arguments):
            raise ClientError(*(call(part, error, returns=c_char_p).decode() for part in ("error_name", "error_string")))

    def begin(self, topic, partitions, numbers, key=None):
        """Begins a transaction and waits until the numbers are delivered, or have failed."""
        self.checked("begin_transaction")
        to = call("topic_new", self.handle, topic, None)
        for number in numbers:
            if call("produce", to, number % partitions, COPY_PAYLOAD, str(number), c_size_t(len(str(number))), key,
                    c_size_t(len(key or "")), None, returns=c_int):
                raise ClientError("produce", number)
        call("flush", self.handle, self.wait_ms, returns=c_int)

    def send_offsets(self, consumer):
        call("position", consumer.handle, consumer.assigned, returns=c_int)
        self.checked("send_offsets_to_transaction", consumer.assigned, call("consumer_group_metadata", consumer.handle), self.wait_ms)

    def commit(self):
        self.checked("commit_transaction", self.wait_ms)

    def abort(self):
        self.checked("abort_transaction", self.wait_ms)


class Consumer:
    """Reads one partition from the committed offset of its group on."""

    def __init__(self, brokers, group, topic, partition, more=()):
        self.handle = client(CONSUMER, brokers, more, {"group.id": group, "enable.auto.commit": "false", "auto.offset.reset": "earliest",
                                                       "fetch.error.backoff.ms": 50})
        self.assigned = call("topic_partition_list_new", 1)
        call("topic_partition_list_add", self.assigned, topic, partition)
        call("assign", self.handle, self.assigned, returns=c_int)

    def numbers(self):
        """Those that are there now."""
        while message := call("consumer_poll", self.handle, 50, returns=ctypes.POINTER(Message)):
            error, payload = message.contents.error, ctypes.string_at(message.contents.payload, message.contents.size)
            call("message_destroy", message, returns=None)
            if error:
                raise ClientError(error, payload)
            yield int(payload)


def copy(brokers, name, source, partition, target, partitions, *more):
    producer = Producer(brokers, name, wait_ms=10_000, more=more)
    consumer = Consumer(brokers, name, source, int(partition), more)
    for turn in itertools.count():
        if numbers := list(itertools.islice(consumer.numbers(), 3)):
            for end in [producer.abort] * (turn % 3 == 0) + [producer.commit]:
                producer.begin(target, int(partitions), numbers)
                producer.send_offsets(consumer)
                time.sleep(0.01)  # so that the input lasts on any machine
                end()
            print(numbers[-1], flush=True)


if __name__ == "__main__":
    copy(*sys.argv[1:])
