"""Requests to one broker and their responses as text, without what differs between two correct brokers: times, ids and messages."""
import json
import struct

from harness.kafka_messages import APIS, Caller, errors_of, values_of
from harness.waiting import holds_within

SECONDS = 60
# Leaders, coordinators and transactions that are not ready yet. Clients retry these.
TRANSIENT = {5, 6, 14, 15, 16, 19, 51}
LEFT_OUT = {"throttle_time_ms", "error_message", "acknowledge_error_message", "port", "cluster_id", "log_dir", "total_bytes",
            "usable_bytes", "transaction_start_time_ms", "last_timestamp", "documentation"}
# Lists whose order has a meaning. All others are sorted.
ORDERED = {"records", "acquired_records", "synonyms", "replica_nodes"}


def batches_of(records):
    """The first offset, the number of records, the attributes and the producer epoch of each batch."""
    batches = []
    while records:
        offset, size, attributes, epoch, count = struct.unpack_from(">qi9xh28xh4xi", records)
        batches.append(f"{offset}+{count} attributes {attributes} epoch {epoch}")
        records = records[12 + size:]
    return batches


class Transcript(Caller):
    """A connection that notes the responses to the requests that have a title. Requests have the latest version unless they name one."""

    def __init__(self, port):
        super().__init__(port)
        self.lines = {}
        self.topic_names = {bytes(16): "none"}
        self.producers = {-1: -1}

    def call(self, name, version=None, /, **request):
        return super().call(name, APIS[name].versions[-1] if version is None else version, **request)

    def until(self, holds, name, version=None, /, **request):
        """Repeats the request until holds(response), and returns the last response."""
        responses = []
        holds_within(lambda: responses.append(self.call(name, version, **request)) or holds(responses[-1]), SECONDS, 0.05)
        return responses[-1]

    def settled(self, name, version=None, /, **request):
        return self.until(lambda response: not errors_of(response) & TRANSIENT, name, version, **request)

    def step(self, title, name, version=None, /, *, without=(), **request):
        """Notes the first response that has no transient error. without: the names of further fields that may differ."""
        return self.note(f"{name}: {title}", self.settled(name, version, **request), without)

    def note(self, title, response, without=()):
        if title in self.lines:
            raise ValueError(f"two steps have the title {title!r}")
        self.lines[title] = json.dumps(self.plain(None, response, LEFT_OUT | set(without)), separators=(",", ":"))
        return response

    def plain(self, name, value, left_out):
        if isinstance(value, dict):
            return {key: self.plain(key, each, left_out) for key, each in value.items() if key not in left_out}
        if isinstance(value, list):
            elements = [self.plain(name, each, left_out) for each in value]
            return elements if name in ORDERED else sorted(elements, key=json.dumps)
        if name == "topic_id":
            return self.topic_names.get(value, "unknown")
        if name == "producer_id":
            return self.producers.setdefault(value, len(self.producers))
        if name == "records":
            return batches_of(value)
        return value.hex() if isinstance(value, bytes) else value

    def create_topic(self, name, partitions):
        """Returns the id of the topic when its partitions have their leader."""
        created = self.until(lambda response: not errors_of(response), "CreateTopics",
                             topics=[dict(name=name, num_partitions=partitions, replication_factor=1)])
        topic_id = created["topics"][0]["topic_id"]
        self.topic_names[topic_id] = name + "'" * sum(known.rstrip("'") == name for known in self.topic_names.values())
        self.await_partitions(name, partitions)
        self.until(lambda response: values_of(response, "topic_id") == [topic_id], "Metadata", topics=[dict(name=name)])
        return topic_id

    def await_partitions(self, name, count):
        asked = [dict(name=name, partitions=[dict(partition_index=index, timestamp=-1) for index in range(count)])]
        self.until(lambda response: not errors_of(response), "ListOffsets", replica_id=-1, topics=asked)
        self.until(lambda response: len(values_of(response, "leader_id")) == count, "Metadata", topics=[dict(name=name)])

    def delete_topic(self, name):
        self.call("DeleteTopics", topics=[dict(name=name)], timeout_ms=30000)
        self.until(lambda response: errors_of(response) == {3}, "Metadata", topics=[dict(name=name)])

    def await_coordinator(self, key_type, key):
        self.until(lambda response: not errors_of(response), "FindCoordinator", key_type=key_type, coordinator_keys=[key])

    def configure_group(self, group, **settings):
        """Sets settings, with underscores for dots, and waits until the broker shows them."""
        wanted = {name.replace("_", "."): value for name, value in settings.items()}
        resource = dict(resource_type=32, resource_name=group)
        changes = [dict(name=name, value=value) for name, value in wanted.items()]
        self.call("IncrementalAlterConfigs", resources=[resource | dict(configs=changes)])
        self.until(lambda response: all(config["config_source"] == 8 for config in response["results"][0]["configs"]), "DescribeConfigs",
                   resources=[resource | dict(configuration_keys=list(wanted))])
