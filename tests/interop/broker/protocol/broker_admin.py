#!/usr/bin/env python3
"""Log levels at run time, the feature APIs, limits of fetches, and DeleteRecords across a failover, on running brokers.

Usage: broker_admin.py BIN_DIRECTORY
"""
import contextlib
import gzip
import re
import struct
import sys
import tempfile
import zlib

from harness.clients.kafka_asker import batch
from harness.kafka_cluster import Cluster
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import Checks
from harness.waiting import eventually, holds_within

NONE, INVALID_CONFIG, NOT_CONTROLLER, INVALID_REQUEST = 0, 40, 41, 42
SET, DELETE, APPEND = 0, 1, 2
TOPIC, BROKER_LOGGER, LOGGER_SOURCE = 2, 8, 6
REQUESTS = "kafka.request.logger"


def check_loggers(checks, broker):
    client = Caller(broker.port)
    resource = dict(resource_type=BROKER_LOGGER, resource_name=str(broker.id))

    def described():
        return client.call("DescribeConfigs", resources=[resource | dict(configuration_keys=None)])["results"][0]["configs"]

    def levels(*names):
        found = {entry["name"]: entry["value"] for entry in described()}
        return [found[name] for name in names]

    def alter(*changes, validate_only=False, **other):
        configs = [dict(name=name, config_operation=operation, value=value) for name, operation, value in changes]
        answer = client.call("IncrementalAlterConfigs", resources=[resource | other | dict(configs=configs)], validate_only=validate_only)
        return answer["responses"][0]["error_code"]

    def logs_requests():
        before = broker.log_text(10**7).count("ListGroups version")
        client.call("ListGroups")
        return broker.log_text(10**7).count("ListGroups version") > before

    checks.equal("the levels at the start", levels("root", "kafka.controller", REQUESTS), ["INFO", "INFO", "WARN"])
    checks.equal("their source", {entry["config_source"] for entry in described()}, {LOGGER_SOURCE})
    checks.equal("bad changes are refused",
                 [alter(("no.such", SET, "INFO")), alter(("kafka", SET, "LOUD")), alter(("root", DELETE, None)),
                  alter(("kafka", APPEND, "INFO")), alter(("kafka", SET, "INFO"), resource_name="99"),
                  alter(("root", SET, "ERROR"), ("no.such", SET, "INFO"))],
                 [INVALID_CONFIG, INVALID_CONFIG, INVALID_REQUEST, INVALID_REQUEST, INVALID_REQUEST, INVALID_CONFIG])
    checks.equal("a validation passes", alter(("root", SET, "ERROR"), validate_only=True), NONE)
    checks.equal("neither has changed a level", levels("root"), ["INFO"])
    alter(("root", SET, "DEBUG"))
    checks.equal("loggers inherit from the root", levels("kafka.log.LogCleaner", REQUESTS), ["DEBUG", "WARN"])
    checks.check("the request logger keeps its own level", not logs_requests())
    alter(("root", SET, "ERROR"), (REQUESTS, SET, "TRACE"))
    checks.check("one logger writes more than the root", logs_requests())
    alter((REQUESTS, DELETE, None))
    checks.check("a deleted level is inherited", levels(REQUESTS) == ["ERROR"] and not logs_requests())
    checks.check("warnings are dropped at level ERROR", f"{REQUESTS} to ERROR" not in broker.log_text(10**7))
    alter(("root", SET, "INFO"))


def reports_features_epoch(broker, epoch):
    """Looks for tagged field 1 of ApiVersions, which has 8 bytes and is the last field of the response."""
    with Caller(broker.port) as client:
        return holds_within(lambda: client.ask(18, 3, b"\0\2t\2t\0").endswith(b"\1\x08" + struct.pack(">q", epoch)))


def check_features(checks, cluster):
    checks.check("each broker reports the epoch of /feature", all(reports_features_epoch(broker, 0) for broker in cluster.brokers))
    cluster.shell("set", "/feature", '{"version":2,"status":1,"features":{}}')
    checks.check("the epoch follows the znode", all(reports_features_epoch(broker, 1) for broker in cluster.brokers))
    update = dict(feature_updates=[dict(feature="metadata.version", max_version_level=21)])
    for number, broker in enumerate(cluster.brokers):
        client = Caller(broker.port)
        answer = client.call("UpdateFeatures", **update)
        checks.equal(f"UpdateFeatures at broker {number}", (answer["error_code"], [one["error_code"] for one in answer["results"]]),
                     (NONE, [INVALID_REQUEST]) if number == cluster.controller() else (NOT_CONTROLLER, []))


def check_levels(checks, cluster):
    def levels():
        printed = (cluster.tool("kafka-features.sh", "describe", "--node-id", str(broker.id)).stdout for broker in cluster.brokers)
        return {tuple(re.findall(r"FinalizedVersionLevel: (\d)\tEpoch: (\d+)", text)) for text in printed}

    cluster.tool("kafka-features.sh", "upgrade", "--release-version", "4.4")
    checks.equal("every broker has the raised levels at once", levels(), {tuple((level, "2") for level in "100022")})
    checks.check("/feature names none of them", "group.version" not in cluster.shell("get", "/feature"))
    with Caller(cluster.brokers[0].port) as producer, Caller(cluster.brokers[0].port) as consumer:
        producer.call("InitProducerId", transactional_id=None)
        consumer.call("Fetch", 11, replica_id=-1)
        lowered = cluster.tool("kafka-features.sh", "downgrade", "--release-version", "3.9")
        checks.check("the levels are lowered", lowered.returncode == 0, lowered)
        checks.equal("the epoch rises again", levels(), {(("0", "3"),) * 6})
        checks.check("a producer has to connect again", not producer.is_served())
        checks.equal("a consumer stays connected", consumer.call("Fetch", 11, replica_id=-1)["error_code"], NONE)


def produce(client, topic, records, version=7):
    answer = client.call("Produce", version, acks=-1, timeout_ms=20000, topics=[dict(name=topic, partitions=[dict(records=records)])])
    return values_of(answer, "error_code")[0]


def fetch(client, topic, **request):
    """Returns the records from offset 0 on. A throttled response has none."""
    topics = [dict(topic=topic, partitions=[dict(partition=0, partition_max_bytes=1 << 20)])]
    return b"".join(values_of(client.call("Fetch", 11, replica_id=-1, topics=topics, **{"max_bytes": 1 << 20} | request), "records"))


def old_message(value, attributes=0):
    """Returns a message of magic 0 with offset 0."""
    body = struct.pack(">bbii", 0, attributes, -1, len(value)) + value
    return struct.pack(">qiI", 0, 4 + len(body), zlib.crc32(body)) + body


def check_single_replica(checks, cluster):
    cluster.topics("--create", "--topic", "one", "--replica-assignment", "0", "--config", "min.insync.replicas=2").check_returncode()
    client = Caller(cluster.brokers[0].port)
    wrapper = old_message(gzip.compress(old_message(b"v") * 3), attributes=1)
    checks.check("min.insync.replicas demands no more replicas than there are",
                 holds_within(lambda: produce(client, "one", wrapper, version=2) == NONE))
    latest = client.call("ListOffsets", replica_id=-1, topics=[dict(name="one", partitions=[dict(timestamp=-1)])])
    checks.equal("compressed messages that all have offset 0 are numbered", values_of(latest, "offset"), [3])
    checks.equal("a topic that Metadata names many times is answered once",
                 len(client.call("Metadata", 4, topics=[dict(name="one")] * 20_000)["topics"]), 1)

    large = batch(value=bytes(20_000))
    checks.equal("records are written", {produce(client, "one", large) for _ in range(40)}, {NONE})
    checks.check("a fetch whose min_bytes exceeds its max_bytes does not wait",
                 fetch(client, "one", max_wait_ms=2**31 - 1, min_bytes=10**7, max_bytes=10**5))
    quota = ("kafka-configs.sh", "--alter", "--entity-type", "clients", "--entity-default")
    cluster.tool(*quota, "--add-config", "consumer_byte_rate=20000").check_returncode()
    checks.check("a consumer with a small quota gets smaller responses (KAFKA-9677)",
                 holds_within(lambda: len(large) < len(fetch(client, "one")) < 20 * len(large)))
    cluster.tool(*quota, "--delete-config", "consumer_byte_rate").check_returncode()


def check_long_strings(checks, broker):
    """An error message that quotes such a string does not fit the response. At worst the connection is closed."""
    long = "x" * 32_760
    topic = dict(name="long", num_partitions=1, replication_factor=1, configs=[dict(name="retention.ms", value=long)])
    for api, version, request in (("DescribeConfigs", 1, dict(resources=[dict(resource_type=TOPIC, resource_name=long)])),
                                  ("CreateTopics", 4, dict(topics=[topic]))):
        with Caller(broker.port) as client, contextlib.suppress(ConnectionError):
            checks.check(f"{api} with the longest string is refused", errors_of(client.call(api, version, **request)))
        checks.check(f"the broker survives {api} with the longest string", broker.ready())


def check_deleted_records(checks, cluster):
    leader, follower = sorted(cluster.all, key=lambda number: number == cluster.controller())
    cluster.topics("--create", "--topic", "t", "--replica-assignment", f"{leader}:{follower}")
    cluster.kcat("-P", "-t", "t", "-X", "acks=all", lines="".join(f"{number}\n" for number in range(10)))
    asked = [dict(name="t", partitions=[dict(partition_index=0, offset=6)])]
    answer = Caller(cluster.brokers[leader].port).call("DeleteRecords", topics=asked, timeout_ms=20000)["topics"][0]["partitions"][0]
    cluster.brokers[leader].kill()
    checks.equal("DeleteRecords", (answer["error_code"], answer["low_watermark"]), (NONE, 6))
    client = Caller(cluster.brokers[follower].port)

    def earliest():
        topics = [dict(name="t", partitions=[dict(partition_index=0, timestamp=-2)])]
        return client.call("ListOffsets", replica_id=-1, topics=topics)["topics"][0]["partitions"][0]
    eventually(lambda: earliest()["error_code"] == NONE)
    checks.equal("the next leader does not have the deleted records", earliest()["offset"], 6)


def main():
    checks = Checks("broker_admin")
    with tempfile.TemporaryDirectory() as folder, Cluster(sys.argv[1], folder, ["min.insync.replicas=1"], count=2) as cluster:
        cluster.start()
        check_loggers(checks, cluster.brokers[0])
        check_features(checks, cluster)
        check_levels(checks, cluster)
        check_single_replica(checks, cluster)
        check_long_strings(checks, cluster.brokers[cluster.controller()])
        check_deleted_records(checks, cluster)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
