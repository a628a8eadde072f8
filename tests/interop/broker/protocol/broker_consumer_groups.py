#!/usr/bin/env python3
"""Consumer groups on three brokers: regular expressions and rights, a failover, a log that refuses writes, and 10,000 members.

Usage: broker_consumer_groups.py BIN [--records]. With --records it compares the records in __consumer_offsets with those of Kafka 4.4
instead, and exits with status 77 (skipped) without its jars.
"""
import io
import struct
import sys
import tempfile

from harness.acl_matrix import acl
from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_messages import APIS, Caller, Codec, errors_of, values_of
from harness.kafka_servers import WITH_FEATURES, Checks
from harness.servers.kraft import kafka_4_jars, kraft_broker
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED

OFFSETS = "__consumer_offsets"
HEARTBEAT = "ConsumerGroupHeartbeat"
ONE_PARTITION = ["offsets.topic.num.partitions=1"]
AUTHORIZER = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true"]
JOIN = {"member_epoch": 0, "rebalance_timeout_ms": 60_000, "topic_partitions": []}
NOT_AVAILABLE, TOPIC_FORBIDDEN = 15, 29
CROWD = 10_000


def until_served(caller, api, version, **request):
    """Repeats the request until it has no error, and returns the answer."""
    answers = []

    def is_served():
        answers.append(caller.call(api, version, **request))
        return not errors_of(answers[-1])
    if not holds_within(is_served, PROGRESS_SECONDS, 0.02):
        raise RuntimeError(f"{api} keeps failing: {answers[-1]}")
    return answers[-1]


def create_topics(caller, partitions, *names):
    """Also creates the offsets topic. Returns the ids of the topics."""
    topics = [{"name": name, "num_partitions": partitions, "replication_factor": 1} for name in names]
    created = until_served(caller, "CreateTopics", 7, topics=topics, timeout_ms=30_000)
    until_served(caller, "FindCoordinator", 3, key="g")
    return values_of(created, "topic_id")


def set_min_isr(caller, count):
    setting = {"name": "min.insync.replicas", "value": str(count)}
    until_served(caller, "IncrementalAlterConfigs", 1, resources=[{"resource_type": 2, "resource_name": OFFSETS, "configs": [setting]}])


def described(caller, group):
    return until_served(caller, "ConsumerGroupDescribe", 1, group_ids=[group])["groups"][0]


def check_regex(checks, caller):
    answer = caller.call(HEARTBEAT, group_id="g", member_id="a", subscribed_topic_names=["t-secret"], **JOIN)
    checks.equal("a forbidden topic cannot be named", errors_of(answer), {TOPIC_FORBIDDEN})
    until_served(caller, HEARTBEAT, 1, group_id="g", member_id="a", subscribed_topic_regex="t-.*", **JOIN)
    checks.check("the regular expression is resolved", holds_within(lambda: described(caller, "g")["group_epoch"] == 2, PROGRESS_SECONDS))
    caller.call(HEARTBEAT, group_id="g", member_id="a", member_epoch=1)
    group = described(caller, "g")
    checks.equal("it matches whole names that the member may describe", set(values_of(group, "topic_name")), {"t-open"})
    return group


def check_refused_writes(checks, caller):
    set_min_isr(caller, 3)
    racks = iter(range(1_000_000))

    def change():
        return errors_of(caller.call(HEARTBEAT, group_id="g", member_id="a", member_epoch=2, rack_id=str(next(racks))))
    checks.check("a change that cannot be stored is refused", holds_within(lambda: change() == {NOT_AVAILABLE}, PROGRESS_SECONDS))
    set_min_isr(caller, 2)
    checks.check("the member goes on when the log takes records again", holds_within(lambda: not change(), PROGRESS_SECONDS))


def check_crowd(checks, caller):
    api = APIS[HEARTBEAT]
    codec = Codec(api, 1)
    request = b"\0" + codec.write("", api.request, {"group_id": "crowd", "member_id": "#####", "subscribed_topic_names": ["t-open"]} | JOIN)
    errors = set()
    for first in range(0, CROWD, 500):
        caller.send(*((api.key, 1, request.replace(b"#####", b"%05d" % number)) for number in range(first, first + 500)))
        errors |= {struct.unpack_from(">h", caller.answer(), 5)[0] for _ in range(500)}
    checks.equal(f"{CROWD} members join", errors, {0})
    listed = caller.call("ListGroups", 5, types_filter=["consumer"])
    checks.equal("the groups are listed with their type", values_of(listed, "group_id"), ["crowd", "g"])


def check_cluster(checks, cluster):
    with Caller(cluster.brokers[0].port) as admin:
        create_topics(admin, 2, "t-open", "t-secret", "not-t-open")
        until_served(admin, "CreateAcls", 3, creations=[acl("Describe", "Topic", "*", "t-secret", principal="User:other")])
    first = cluster.brokers[cluster.partitions(OFFSETS)[0][0]]
    with Caller(first.port) as caller:
        caller.call("DescribeAcls", resource_type_filter=1, pattern_type_filter=1, operation=1, permission_type=1)
        before = check_regex(checks, caller)
    first.kill()
    others = cluster.all - {first.id}
    checks.check("another broker takes over", holds_within(lambda: cluster.partitions(OFFSETS)[0][0] in others, PROGRESS_SECONDS, 0.1))
    with Caller(cluster.brokers[cluster.partitions(OFFSETS)[0][0]].port) as caller:
        checks.equal("it has the same epochs and assignments", described(caller, "g"), before)
        check_refused_writes(checks, caller)
        check_crowd(checks, caller)


def stored_records(caller):
    """Yields the key and the value of each record in the offsets topic."""
    partition = {"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1 << 20}
    answer = caller.call("Fetch", 4, replica_id=-1, max_bytes=1 << 20, topics=[{"topic": OFFSETS, "partitions": [partition]}])
    data = io.BytesIO(values_of(answer, "records")[0])
    codec = Codec(APIS["Fetch"], 4)

    def sized():
        length = codec.read_varint(data)
        return None if length & 1 else data.read(length >> 1)
    while header := data.read(61):
        for _ in range(struct.unpack(">i", header[-4:])[0]):
            for _ in ("length", "attributes", "timestamp", "offset"):
                codec.read_varint(data)
            yield sized(), sized()
            codec.read_varint(data)


def live_records(caller, topic_id):
    """What compaction would keep, without topic ids, hashes, times and versions of metadata."""
    live = {}
    for key, value in dict(stored_records(caller)).items():
        if value is not None:
            length = len(value)
            start, end = {1: (length - 27, length - 19), 3: (9, 17), 6: (9, 17), 16: (length - 17, length - 1)}.get(key[1], (0, 0))
            live[key] = (value[:start] + value[end:]).replace(topic_id, b"<topic>")
    return live


def record_history(broker):
    """The live records after each request of a stream in which no assignor has a choice."""
    subscription = struct.pack(">hih", 1, 1, 1) + b"t" + struct.pack(">ii", -1, 0)
    classic = {"protocol_type": "consumer", "protocols": [{"name": "range", "metadata": subscription}], "session_timeout_ms": 60_000}
    static = {"instance_id": "i", "rack_id": "r", "server_assignor": "range", "subscribed_topic_names": ["t", "missing"]} | JOIN
    offsets = [{"name": "t", "partitions": [{"committed_offset": 5, "committed_metadata": "m"}]}]
    stream = [
        (HEARTBEAT, 1, {"member_id": "a"} | static),
        ("OffsetCommit", 9, {"member_id": "a", "generation_id_or_member_epoch": 2, "topics": offsets}),
        (HEARTBEAT, 1, {"member_id": "a", "member_epoch": -2, "instance_id": "i"}),
        (HEARTBEAT, 1, {"member_id": "b"} | static),
        (HEARTBEAT, 1, {"member_id": "b", "member_epoch": 2, "subscribed_topic_names": []}),
        ("JoinGroup", 9, {"member_id": "c", "rebalance_timeout_ms": 60_000} | classic),
        (HEARTBEAT, 1, {"member_id": "b", "member_epoch": 2, "topic_partitions": []}),
        ("LeaveGroup", 5, {"members": [{"member_id": "c"}]}),
        (HEARTBEAT, 1, {"member_id": "b", "member_epoch": -1}),
        (HEARTBEAT, 1, {"member_id": "d", "subscribed_topic_regex": "t|u"} | JOIN),
        (HEARTBEAT, 1, {"member_id": "d", "member_epoch": -1}),
        ("DeleteGroups", 2, {"groups_names": ["g"]}),
    ]
    history = []
    with Caller(broker.port) as first:
        [topic_id] = create_topics(first, 1, "t")
        coordinator = until_served(first, "FindCoordinator", 3, key="g")["port"]
    with Caller(coordinator) as caller:
        for api, version, request in stream:
            until_served(caller, api, version, group_id="g", **request)
            if "subscribed_topic_regex" in request:
                eventually(lambda: any(key[1] == 16 for key in live_records(caller, topic_id)), PROGRESS_SECONDS)
            history.append(live_records(caller, topic_id))
    return history


def compare_records(checks, cluster, jars, settings):
    with kraft_broker(jars, settings) as kafka:
        theirs = record_history(kafka)
    for number, (ours, wanted) in enumerate(zip(record_history(cluster.brokers[0]), theirs, strict=True)):
        checks.equal(f"the records after request {number} are Kafka's", ours.items() - wanted.items(), wanted.items() - ours.items())


def main(binaries, mode=None):
    jars = kafka_4_jars() if mode == "--records" else ""
    if jars is None:
        return SKIPPED
    checks = Checks("broker_consumer_groups")
    settings = [*ONE_PARTITION, "group.consumer.assignment.interval.ms=0"] if jars else [*ONE_PARTITION, *AUTHORIZER]
    with (tempfile.TemporaryDirectory(prefix="consumer-groups-") as folder,
          Cluster(binaries, folder, [*WITH_FEATURES, *settings]) as cluster):
        cluster.start(controller=0)
        if jars:
            compare_records(checks, cluster, jars, settings)
        else:
            check_cluster(checks, cluster)
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
