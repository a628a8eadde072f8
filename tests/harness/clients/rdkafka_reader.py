"""A member of a group, with the system's librdkafka. It prints "group topic partition offset value" for each record and commits it,
until SIGTERM. Automatic commits, and thus kcat, skip records also without a link: a consumer of librdkafka 2.0 that closes can commit
offsets that it has fetched and not delivered.

Usage: rdkafka_reader.py BROKERS GROUP TOPIC
"""
import ctypes
import signal
import sys

from harness.rdkafka import CONSUMER, Message, call, client

ANY_PARTITION = -1


class Record(Message):
    _fields_ = [("key", ctypes.c_void_p), ("key_size", ctypes.c_size_t), ("offset", ctypes.c_int64)]


def main(brokers, group, topic):
    signals = []
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    handle = client(CONSUMER, brokers, [], {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": "false"})
    call("poll_set_consumer", handle, returns=ctypes.c_int)
    topics = call("topic_partition_list_new", 1)
    call("topic_partition_list_add", topics, topic, ANY_PARTITION)
    call("subscribe", handle, topics, returns=ctypes.c_int)
    while not signals:
        if message := call("consumer_poll", handle, 300, returns=ctypes.POINTER(Record)):
            record = message.contents
            print(group, topic, record.partition, record.offset, ctypes.string_at(record.payload, record.size).decode(),
                  file=sys.stderr if record.error else sys.stdout, flush=True)
            if not record.error and (error := call("commit_message", handle, message, 0, returns=ctypes.c_int)):
                print(f"the commit has the error {error}", file=sys.stderr)
            call("message_destroy", message, returns=None)
    return call("consumer_close", handle, returns=ctypes.c_int)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
