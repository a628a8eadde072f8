#!/usr/bin/env python3
"""A follower copies a batch of 140 MB when the settings allow one.

Usage: broker_large_batch.py BIN_DIRECTORY
"""
import struct
import sys
import zlib

from harness.kafka_messages import errors_of
from harness.kafka_servers import Checks
from harness.servers.plain_cluster import assigned_topic, call, partitions_of, plain_cluster
from harness.waiting import eventually

SETTINGS = ["socket.request.max.bytes=200000000", "message.max.bytes=200000000", "min.insync.replicas=2"]
VALUE_BYTES = 140_000_000


def message_set() -> bytes:
    """One message of magic 0, whose checksum Python can compute quickly."""
    message = struct.pack(">bbii", 0, 0, -1, VALUE_BYTES) + bytes(VALUE_BYTES)
    return struct.pack(">qiI", 0, 4 + len(message), zlib.crc32(message)) + message


def main(binaries: str) -> int:
    checks = Checks("broker_large_batch")
    with plain_cluster(binaries, 2, SETTINGS) as (_, brokers):
        for broker in brokers:
            broker.start()
        leader = brokers[0]
        eventually(lambda: errors_of(call(leader, "CreateTopics", 4, topics=[assigned_topic("large", [0, 1])], timeout_ms=10_000)) <= {36})
        eventually(lambda: partitions_of(leader, "large"))
        topics = [{"name": "large", "partitions": [{"index": 0, "records": message_set()}]}]
        answer = call(leader, "Produce", 1, acks=-1, timeout_ms=15_000, topics=topics)
        checks.equal("both replicas have the batch", errors_of(answer), set())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
