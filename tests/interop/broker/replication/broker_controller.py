"""A cluster in the states that need care from its controller: no controller yet, stopped brokers, repairs by hand in the
coordinators, and changes that no znode can hold. Usage: broker_controller.py BIN_DIRECTORY"""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import sys
import tempfile
import time
from unittest import mock

from kazoo.client import KazooClient

from harness.clients.kafka_asker import batch
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import Broker, Checks
from harness.waiting import eventually, holds_within
from harness.zk_servers import Server

COORDINATOR_NOT_AVAILABLE = 15
INVALID_REPLICA_ASSIGNMENT = 39
INVALID_REQUEST = 42
FENCED_INSTANCE_ID = 82
BROKER_RESOURCE = 4
OFFSETS = "__consumer_offsets"
COORDINATOR_MAX_BUFFER = 20_000
BROKER_MAX_BUFFER = 200_000


def call(broker, api, version, **request):
    with Caller(broker.port) as caller:
        return caller.call(api, version, **request)


def create(broker, name, assignment):
    partitions = [{"partition_index": number, "broker_ids": replicas} for number, replicas in enumerate(assignment)]
    topic = {"name": name, "num_partitions": -1, "replication_factor": -1, "assignments": partitions}
    return errors_of(call(broker, "CreateTopics", 4, topics=[topic], timeout_ms=15000))


def states(broker, name):
    """The leader and the ISR of each partition."""
    topic, = call(broker, "Metadata", 4, topics=[{"name": name}], allow_auto_topic_creation=False)["topics"]
    return [(partition["leader_id"], sorted(partition["isr_nodes"])) for partition in topic["partitions"]]


def settles(checks, what, broker, name, wanted):
    holds_within(lambda: states(broker, name) == wanted)
    checks.equal(what, states(broker, name), wanted)


def lost_connections(broker):
    return broker.log_text(1 << 20).count("lost the connection to the coordinators")


def check_start_without_controller(checks, znodes, broker):
    znodes.create("/controller", b'{"version":1,"brokerid":99,"timestamp":"1"}')
    broker.spawn()
    eventually(lambda: "] started" in broker.log_text())
    with concurrent.futures.ThreadPoolExecutor() as threads:
        waiting = [threads.submit(call, broker, "Metadata", 4, topics=[]), threads.submit(call, broker, "DescribeCluster", 0)]
        found = call(broker, "FindCoordinator", 2, key="id", key_type=1)
        checks.equal("no coordinator is available before the cluster is known", errors_of(found), {COORDINATOR_NOT_AVAILABLE})
        time.sleep(0.2)
        checks.check("Metadata and DescribeCluster wait", not any(answer.done() for answer in waiting))
        znodes.delete("/controller")
        checks.equal("they name the broker in the end", [len(answer.result()["brokers"]) for answer in waiting], [1, 1])
    checks.check("no error is logged meanwhile", "cannot be created" not in broker.log_text(), broker.log_text())


def check_stopped_broker(checks, first, second):
    checks.equal("a topic may name a stopped broker", create(first, "away", [[0, 1], [1, 0]]), set())
    checks.equal("the running broker leads", states(first, "away"), [(0, [0])] * 2)
    added = call(first, "CreatePartitions", 1, topics=[{"name": "away", "count": 3, "assignments": [{"broker_ids": [0, 1]}]}])
    checks.equal("added partitions may not name it", errors_of(added), {INVALID_REPLICA_ASSIGNMENT})
    second.start()
    settles(checks, "it gets in sync when it is back", first, "away", [(0, [0, 1])] * 2)


def check_large_changes(checks, broker):
    def alter(keys):
        configs = [{"name": f"my.plugin.key{number}", "value": "x" * 10_000} for number in range(keys)]
        resource = {"resource_type": BROKER_RESOURCE, "resource_name": str(broker.id), "configs": configs}
        answer, = call(broker, "IncrementalAlterConfigs", 0, resources=[resource])["responses"]
        return answer["error_code"], "jute.maxbuffer" in (answer["error_message"] or "")

    checks.equal("settings above the broker's limit are refused", alter(25), (INVALID_REQUEST, True))
    checks.equal("they were not sent", lost_connections(broker), 0)
    checks.equal("settings above the coordinators' lower limit are refused", alter(5), (INVALID_REQUEST, True))
    checks.check("they were sent three times at most", lost_connections(broker) <= 3, broker.log_text())
    checks.equal("a topic whose states exceed that limit together gets its leaders", create(broker, "wide", [[0]] * 100), set())
    checks.equal("smaller settings are accepted", alter(1), (0, False))


def reassign(broker, name, replicas):
    topics = [{"name": name, "partitions": [{"partition_index": 0, "replicas": replicas}]}]
    return errors_of(call(broker, "AlterPartitionReassignments", 0, topics=topics, timeout_ms=15000))


def check_moved_offsets_topic(checks, first, second):
    """Offsets and static members follow their partition to another broker and back (KAFKA-4362, KAFKA-10284)."""
    def start_static_member():
        member = {"group_id": "g", "group_instance_id": "one"}
        joined = call(first, "JoinGroup", 5, **member, session_timeout_ms=60000, rebalance_timeout_ms=60000, protocol_type="test",
                      protocols=[{"name": "range"}])
        member |= {key: joined[key] for key in ("generation_id", "member_id")}
        call(first, "SyncGroup", 3, **member, assignments=[{"member_id": member["member_id"], "assignment": b"all"}])
        return member

    def committed(broker):
        answer = call(broker, "OffsetFetch", 5, group_id="g", topics=[{"name": "away", "partition_indexes": [0]}])
        return values_of(answer, "committed_offset")

    checks.equal("the offsets topic is created", create(first, OFFSETS, [[0]]), set())
    commit = [{"name": "away", "partitions": [{"partition_index": 0, "committed_offset": 5}]}]
    checks.check("an offset is committed", holds_within(lambda: not errors_of(call(first, "OffsetCommit", 2, group_id="g", topics=commit))))
    members = [start_static_member(), start_static_member()]
    for old, new in (first, second), (second, first):
        checks.equal(f"its partition moves to broker {new.id}", reassign(first, OFFSETS, [new.id]), set())
        checks.check("the new coordinator has the offset", holds_within(lambda new=new: committed(new) == [5]))
        checks.equal("it fences the old id of a restarted static member, and knows the new one",
                     [errors_of(call(new, "Heartbeat", 3, **member)) for member in members], [{FENCED_INSTANCE_ID}, set()])
        checks.check("only the new coordinator lists the group", holds_within(
            lambda old=old, new=new: [values_of(call(each, "ListGroups", 2), "group_id") for each in (old, new)] == [[], ["g"]]))


def check_topic_created_over_its_data(checks, znodes, first, second):
    """The znodes of a topic are lost and it is created again, so its leader epoch falls back to 0."""
    def write(value):
        topics = [{"name": "again", "partitions": [{"index": 0, "records": batch(value=value)}]}]
        return holds_within(lambda: not errors_of(call(first, "Produce", 7, acks=-1, timeout_ms=15000, topics=topics)))

    def values(broker):
        topics = [{"topic": "again", "partitions": [{"partition": 0, "partition_max_bytes": 1 << 20}]}]
        answer = call(broker, "Fetch", 11, replica_id=-1, max_bytes=1 << 20, topics=topics)
        return re.findall(rb"value-(\d)", b"".join(filter(None, values_of(answer, "records"))))

    checks.check("a record is written", create(first, "again", [[0]]) == set() and write(b"value-1"))
    second.stop()
    first.stop()
    first.start()
    checks.check("another one follows in a later leader epoch", write(b"value-2"))
    first.stop()
    for path in ("/brokers/topics/again", "/config/topics/again"):
        znodes.delete(path, recursive=True)
    (first.data / "again-0/partition.metadata").unlink()
    first.start()
    second.start()
    checks.check("the topic is created again and takes a record", create(first, "again", [[0]]) == set() and write(b"value-3"))
    checks.equal("it moves to the other broker", reassign(first, "again", [1]), set())
    settles(checks, "that broker leads", first, "again", [(1, [1])])
    checks.check("it has the old records and the new one", holds_within(lambda: values(second) == [b"1", b"2", b"3"]), values(second))


def check_repairs_by_hand(checks, znodes, first, second):
    checks.equal("two topics are created", create(first, "stuck", [[1]]) | create(first, "orphan", [[1, 0]]), set())
    first.stop()
    settles(checks, "the second broker is the last replica in sync", second, "orphan", [(1, [1])])
    second.stop()
    first.start()
    settles(checks, "without it there is no leader", first, "orphan", [(-1, [1])])
    call(first, "DeleteTopics", 3, topic_names=["stuck"], timeout_ms=15000)

    for path in ("/brokers/topics/stuck", "/config/topics/stuck", "/admin/delete_topics/stuck"):
        znodes.delete(path, recursive=True)
    path = "/brokers/topics/orphan/partitions/0/state"
    state = json.loads(znodes.get(path)[0])
    znodes.set(path, json.dumps({**state, "leader": 0, "isr": [0], "leader_epoch": state["leader_epoch"] + 1}).encode())
    epoch = int(znodes.get("/controller_epoch")[0])
    znodes.delete("/controller")
    settles(checks, "a leader that was written by hand leads", first, "orphan", [(0, [0])])
    checks.equal("the next controller has the next epoch", int(znodes.get("/controller_epoch")[0]), epoch + 1)
    checks.equal("a deletion that was ended by hand frees the name", create(first, "stuck", [[0]]), set())


def main():
    binaries = pathlib.Path(sys.argv[1])
    checks = Checks("broker_controller")
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="broker-controller-")))
        stack.enter_context(mock.patch.dict(os.environ, KAFKA_OPTS=f"-Djute.maxbuffer={BROKER_MAX_BUFFER:#x}"))
        coordinator = Server([binaries / "millrace-coordinator"], folder / "coordinator", folder / "coordinator/data",
                             [f"jute.maxbuffer={COORDINATOR_MAX_BUFFER}"])
        first, second = (Broker([binaries / "millrace-broker"], folder / f"broker-{number}", coordinator.address, number,
                                ["controlled.shutdown.retry.backoff.ms=100"])
                         for number in range(2))
        for server in (coordinator, first, second):
            stack.callback(server.kill)
        coordinator.start()
        znodes = KazooClient(coordinator.address)
        znodes.start()
        stack.callback(znodes.stop)
        check_start_without_controller(checks, znodes, first)
        check_stopped_broker(checks, first, second)
        check_large_changes(checks, first)
        check_moved_offsets_topic(checks, first, second)
        check_topic_created_over_its_data(checks, znodes, first, second)
        check_repairs_by_hand(checks, znodes, first, second)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
