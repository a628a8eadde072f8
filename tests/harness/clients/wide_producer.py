#!/usr/bin/env python3
"""An idempotent producer that writes to all partitions in each request, as the Java producer does. librdkafka sends one partition in a
request and at most five requests at a time, so it never makes many logs of a broker wait for a sync together.

It also keeps its order when a leader changes. librdkafka counts a failed request as finished before it queues the messages again, and
its thread for the new leader can send the next batch in between. That ends in a fatal error, or in a new epoch and a repeated batch.

Usage: wide_producer.py write ADDRESSES TOPIC PARTITIONS FILE. The records and the file are those of rdkafka_load, which verifies them.
SIGTERM ends it once everything is acknowledged.
"""
import contextlib
import signal
import struct
import sys
import time

from kafka.record.default_records import DefaultRecordBatchBuilder

from harness.kafka_wire import Wire, array, text

PRODUCER_ID = 1 << 40  # far above the ids that brokers hand out
PRODUCE = (0, 3)  # API key and version
TIMEOUT_MILLIS = 5000
PAUSE_SECONDS = 0.02
# UNKNOWN_TOPIC_OR_PARTITION, LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT, NOT_ENOUGH_REPLICAS,
# NOT_ENOUGH_REPLICAS_AFTER_APPEND and KAFKA_STORAGE_ERROR
RETRIABLE = {3, 5, 6, 7, 19, 20, 56}
OUT_OF_ORDER = 45
# With so few partitions, several batches of each are in flight. A broker remembers five.
FEW_PARTITIONS, BATCHES_IN_FLIGHT, BATCH_RECORDS, PADDING = 10, 5, 10, 100
PARTITION_ANSWER = struct.Struct(">ihqq")  # partition, error, base offset, append time


class Producer:
    def __init__(self, addresses, topic, partitions, file):
        self.ports = [int(address.rpartition(":")[2]) for address in addresses.split(",")]
        self.topic = topic
        self.partitions = partitions
        is_narrow = partitions <= FEW_PARTITIONS
        self.in_flight, self.records, self.padding = (BATCHES_IN_FLIGHT, BATCH_RECORDS, PADDING) if is_narrow else (1, 1, 0)
        self.file = file
        self.wires = {}
        self.is_stopping = False

    def numbers(self, partition, sequence):
        return [(sequence + index) * self.partitions + partition for index in range(self.records)]

    def batch_of(self, partition, sequence):
        builder = DefaultRecordBatchBuilder(2, 0, False, PRODUCER_ID, 0, sequence, 1 << 20)
        for index, number in enumerate(self.numbers(partition, sequence)):
            builder.append(index, None, None, str(number).encode() + b" " * self.padding, [])
        return bytes(builder.build())

    def run(self):
        first = 0
        while not self.is_stopping:
            # The first batch goes alone, because a broker takes any sequence from a producer that it does not know.
            end = first + self.records * (self.in_flight if first > 0 else 1)
            pending = {sequence: {partition: self.batch_of(partition, sequence) for partition in range(self.partitions)}
                       for sequence in range(first, end, self.records)}
            while pending:
                for sequence, partition, offset in self.offer(pending):
                    pending[sequence].pop(partition, None)
                    self.file.writelines(f"{number:09} {offset + index:09}\n"
                                         for index, number in enumerate(self.numbers(partition, sequence)))
                self.file.flush()
                pending = {sequence: batches for sequence, batches in pending.items() if batches}
                if pending:
                    time.sleep(PAUSE_SECONDS)
            first = end

    def request_for(self, batches):
        rows = [struct.pack(">ii", partition, len(batch)) + batch for partition, batch in batches.items()]
        return (*PRODUCE, text(None) + struct.pack(">hi", -1, TIMEOUT_MILLIS) + array([text(self.topic) + array(rows)]))

    def offer(self, pending):
        """Sends a request for each sequence to all brokers, which refuse the partitions that they do not lead. Returns (sequence,
        partition, offset) of the batches that are stored."""
        requests = [self.request_for(batches) for batches in pending.values()]
        for port in self.ports:
            with self.connection(port):
                if port not in self.wires:
                    self.wires[port] = Wire(port)
                for request in requests:
                    self.wires[port].send(request)
        stored = []
        for port in list(self.wires):
            refused = set()
            with self.connection(port):
                for sequence in pending:
                    stored += [(sequence, *each) for each in self.read_answer(self.wires[port], refused)]
        return stored

    def read_answer(self, wire, refused):
        """`refused` has the partitions of which this broker has just refused an earlier batch, so that the next one is out of order."""
        answer = wire.answer()
        if answer is None:
            raise ConnectionResetError
        stored = []
        first_row = 4 + len(text(self.topic)) + 4
        for partition, error, offset, _ in PARTITION_ANSWER.iter_unpack(answer[first_row:-4]):
            if error == 0:
                stored.append((partition, offset))
            elif error in RETRIABLE:
                refused.add(partition)
            elif error != OUT_OF_ORDER or partition not in refused:
                sys.exit(f"partition {partition} has refused the next batch with the error code {error}")
        return stored

    @contextlib.contextmanager
    def connection(self, port):
        """Drops the connection to this broker when it fails."""
        try:
            yield
        except ConnectionError:
            if wire := self.wires.pop(port, None):
                wire.close()


def main(_, addresses, topic, partitions, path):
    with open(path, "w") as file:
        producer = Producer(addresses, topic, int(partitions), file)
        signal.signal(signal.SIGTERM, lambda *_: setattr(producer, "is_stopping", True))
        producer.run()


if __name__ == "__main__":
    main(*sys.argv[1:])
