"""Clients of Java and librdkafka that outlive their cluster. librdkafka is that of the package confluent-kafka, because the system's is
too old to know leader epochs.

As a program, surviving_clients.py PACKAGE BROKERS TOPIC NAME=PROTOCOL is a consumer of librdkafka like those of LinkReaders.java.
"""
import dataclasses
import importlib
import itertools
import site
import socket
import sys
import threading
import time

from harness.waiting import eventually

SECONDS = 240  # for JVMs to start, join and catch up
CALL_SECONDS = 60  # the default of Java's max.block.ms
ACCOUNTS, PARTITIONS = "accounts", 3


class Refused(RuntimeError):
    """A call of a producer has failed."""


def librdkafka(package):
    site.addsitedir(package)
    return importlib.import_module("confluent_kafka")


class JavaProducer:
    """One of those in the process of Teller.java."""

    def __init__(self, port):
        connection = eventually(lambda: socket.create_connection(("127.0.0.1", port), SECONDS), SECONDS, 0.2,
                                what="the Java producers start", ignore=ConnectionError)
        self.lines = connection.makefile("rw")

    def call(self, *words):
        print(" ".join(map(str, words)), file=self.lines, flush=True)
        if (answer := self.lines.readline().strip()) != "ok":
            raise Refused(answer)


class RdkafkaProducer:
    """It has the commands of Teller.java."""

    def __init__(self, library, addresses):
        self.library, self.addresses, self.producer = library, addresses, None

    def call(self, command, *words):
        try:
            getattr(self, command)(*words)
        except self.library.KafkaException as error:
            raise Refused(error) from None

    def init(self, name):
        self.producer = self.library.Producer({"bootstrap.servers": self.addresses, "transactional.id": name, "log_level": 0,
                                               "transaction.timeout.ms": 900_000, "reconnect.backoff.max.ms": 1000})
        self.producer.init_transactions(CALL_SECONDS)

    def begin(self):
        self.producer.begin_transaction()

    def send(self, topic, partition, value):
        """A record that fails may only show at the commit. With a delivery callback, the package turns a fatal error into a
        SystemError."""
        self.producer.produce(topic, value, "key", partition=partition)
        if self.producer.flush(CALL_SECONDS):
            raise Refused("the record is not delivered in time")

    def commit(self):
        self.producer.commit_transaction(CALL_SECONDS)


@dataclasses.dataclass
class Transfer:
    """Two records in two partitions, each with the name and an amount. The times are those of time.time()."""
    name: str
    amount: int
    began: float
    is_credited: bool = False
    ended: float = None
    error: str = None

    @property
    def is_committed(self):
        return self.ended is not None and self.error is None


class Teller:
    """Makes transfers with one of the producers above. After an error it takes a new instance of that, as an application does."""

    def __init__(self, name, producer):
        self.name, self.producer = name, producer
        self.transfers, self.numbers = [], itertools.count()
        self.needs_init = True

    def debit(self):
        if self.needs_init:
            self.producer.call("init", self.name)
            self.needs_init = False
        number = next(self.numbers)
        self.transfers.append(Transfer(f"{self.name}-{number}", 1 + number % 7, time.time()))
        self.producer.call("begin")
        self.send(-1)

    def send(self, sign):
        transfer = self.transfers[-1]
        self.producer.call("send", ACCOUNTS, (transfer.amount + (sign > 0)) % PARTITIONS, f"{transfer.name} {sign * transfer.amount:+}")

    def credit(self):
        self.send(1)
        self.transfers[-1].is_credited = True

    def finish(self):
        """Writes the second half if that is still to do, and commits. Returns the Transfer, with its error if it has one."""
        transfer = self.transfers[-1]
        try:
            if not transfer.is_credited:
                self.credit()
            self.producer.call("commit")
        except Refused as error:
            transfer.error, self.needs_init = str(error), True
        transfer.ended = time.time()
        return transfer


class SteadyTeller(Teller):
    """Makes one transfer after the other in a thread, from start() to stop()."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.is_over, self.thread = threading.Event(), None

    def start(self):
        self.is_over.clear()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.is_over.wait(0.1):
            try:
                self.debit()
                self.finish()
            except Refused as error:
                print(f"-- {self.name}: {error}", flush=True)
                self.needs_init = True

    def stop(self):
        self.is_over.set()
        self.thread.join(SECONDS)
        assert not self.thread.is_alive(), f"{self.name} does not end its transfer"

    def await_commits(self, count):
        began = time.time()
        eventually(lambda: sum(each.is_committed and each.began > began for each in self.transfers) >= count, SECONDS, 0.1,
                   what=f"{self.name} commits {count} transfers")


def read(package, addresses, topic, reader):
    library, (name, protocol) = librdkafka(package), reader.split("=")
    consumer = library.Consumer({"bootstrap.servers": addresses, "group.id": name, "auto.offset.reset": "earliest",
                                 "enable.auto.commit": False, "reconnect.backoff.max.ms": 1000})
    if protocol == "none":
        consumer.assign([library.TopicPartition(topic, 0, library.OFFSET_BEGINNING)])
    else:
        consumer.subscribe([topic])
    while True:
        records = consumer.consume(100, 0.3)
        for each in records:
            if each.error():
                print(each.error(), file=sys.stderr, flush=True)
            else:
                print(name, topic, each.partition(), each.offset(), each.value().decode(), flush=True)
        if protocol != "none" and not all(each.error() for each in records):
            try:
                consumer.commit(asynchronous=False)
            except library.KafkaException as error:
                print(error, file=sys.stderr, flush=True)


if __name__ == "__main__":
    read(*sys.argv[1:])
