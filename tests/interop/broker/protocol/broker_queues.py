#!/usr/bin/env python3
"""Queues on three brokers: locks, acknowledgements, closed connections, too many sessions, a group that is created again, and a leader
that dies or is deposed.

Usage: broker_queues.py BIN
"""
import signal
import sys
import tempfile
import threading

from harness.clients.kafka_asker import batch
from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import Checks
from harness.waiting import eventually, holds_within

SESSIONS_MAX = 2000
# The checks choose the leaders, so the controller must not move a partition back to its preferred replica.
SETTINGS = ["millrace.new.cluster.features=true", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
            "auto.leader.rebalance.enable=false"]
ACCEPT, RELEASE, REJECT = 1, 2, 3
NOT_LEADER, INVALID_REQUEST, INVALID_RECORD_STATE, SESSION_LIMIT = 6, 42, 121, 133


class Member(Caller):
    """A share consumer of partition 0, without heartbeats."""

    def __init__(self, broker, name, topic_id):
        super().__init__(broker.port)
        self.name = name
        self.topic_id = topic_id
        self.epoch = -1

    def in_session(self, api, batches=(), **fields):
        self.epoch += 1
        partition = {"partition_index": 0, "acknowledgement_batches": list(batches)}
        return self.call(api, group_id="workers", member_id=self.name, share_session_epoch=self.epoch,
                         topics=[{"topic_id": self.topic_id, "partitions": [partition]}], **fields)

    def take(self, count):
        """Returns the acquired ranges as (first, last, delivery count), or the error codes."""
        answer = self.in_session("ShareFetch", max_wait_ms=PROGRESS_SECONDS * 1000, min_bytes=1, max_records=count, share_acquire_mode=1)
        return errors_of(answer) or [tuple(each.values()) for ranges in values_of(answer, "acquired_records") for each in ranges]

    def say(self, first, last, *types):
        return errors_of(self.in_session("ShareAcknowledge", [{"first_offset": first, "last_offset": last, "acknowledge_types": types}]))


def ask_coordinator(cluster, api, version, **fields):
    """Returns the answer of the group's coordinator, or None if there is none yet."""
    with Caller(cluster.brokers[0].port) as caller:
        port = values_of(caller.call("FindCoordinator", coordinator_keys=["workers"]), "port")[0]
    if port <= 0:
        return None
    with Caller(port) as caller:
        return caller.call(api, version, **fields)


def heartbeat(cluster, epoch):
    return ask_coordinator(cluster, "ShareGroupHeartbeat", 1, group_id="workers", member_id="joiner", member_epoch=epoch,
                           subscribed_topic_names=["jobs"])


def join_group(cluster):
    """Returns the topic's id once the group has assigned it, which means that its state is initialized."""
    epoch = 0

    def assigned():
        nonlocal epoch
        if (answer := heartbeat(cluster, epoch)) is None:
            return None
        epoch = max(epoch, answer["member_epoch"])
        return values_of(answer, "topic_id")
    return eventually(assigned, PROGRESS_SECONDS, 0.05)[0]


def check_new_group_of_same_name(checks, cluster, topic_id):
    """A consumer keeps its share session while its group is deleted and created again."""
    with Member(cluster.brokers[1], "old", topic_id) as old:
        checks.equal("the first group accepts five records", (old.take(6), old.say(0, 4, ACCEPT)), ([(0, 5, 1)], set()))
        heartbeat(cluster, -1)
        checks.equal("it is deleted", errors_of(ask_coordinator(cluster, "DeleteGroups", 2, groups_names=["workers"])), set())
        join_group(cluster)
        checks.equal("its consumer cannot move the position of the new group", old.say(5, 5, ACCEPT), {NOT_LEADER})


def check_requests(checks, cluster):
    leader, successor = cluster.brokers[1:]
    topic_id = join_group(cluster)
    with Caller(leader.port) as producer:
        for number in range(10):
            records = {"index": 0, "records": batch(value=b"job %d" % number)}
            producer.call("Produce", 9, acks=-1, timeout_ms=30000, topics=[{"name": "jobs", "partitions": [records]}])
    check_new_group_of_same_name(checks, cluster, topic_id)
    with Member(leader, "a", topic_id) as a, Member(leader, "b", topic_id) as b, Member(successor, "c", topic_id) as c:
        checks.equal("two members share the records", (a.take(4), b.take(3)), ([(0, 3, 1)], [(4, 6, 1)]))
        checks.equal("a follower refuses", c.take(1), {NOT_LEADER})
        checks.equal("a member cannot acknowledge another's records", a.say(3, 4, ACCEPT), {INVALID_RECORD_STATE})
        checks.equal("a huge range is refused", a.say(0, 2**63 - 1, ACCEPT), {INVALID_REQUEST})
        checks.equal("acknowledgements of three types are stored", a.say(0, 3, ACCEPT, RELEASE, REJECT, ACCEPT), set())
        checks.equal("the released record comes again", a.take(4), [(1, 1, 2), (7, 9, 1)])
        b.close()
        checks.equal("a closed connection releases its records", a.take(9), [(4, 6, 2)])
        with Caller(leader.port) as crowd:
            codes = [crowd.call("ShareFetch", group_id="crowd", member_id=str(number))["error_code"] for number in range(SESSIONS_MAX + 9)]
            checks.equal("sessions beyond the limit are refused", codes, [0] * (SESSIONS_MAX - 1) + [SESSION_LIMIT] * 10)
            checks.equal("a member that has a session goes on", a.say(4, 8, ACCEPT), set())
        leader.kill()
        checks.check("another broker leads", holds_within(lambda: cluster.partitions("jobs")[0][0] == successor.id, PROGRESS_SECONDS, 0.1))
        checks.equal("it delivers only what was not finished", c.take(9), [(1, 1, 2), (9, 9, 1)])
        checks.equal("it stores acknowledgements", c.say(1, 1, ACCEPT), set())
        leader.start()
        check_deposed_leader(checks, cluster, c)


def check_deposed_leader(checks, cluster, member):
    """The member holds record 9 on the last broker. That broker is paused, and finds a fetch waiting when it continues."""
    controller, successor, deposed = cluster.brokers

    def leader_id():
        with Caller(controller.port) as caller:
            return values_of(caller.call("Metadata", 12, topics=[{"name": "jobs"}]), "leader_id")[0]

    checks.check("the first leader is in sync again", holds_within(cluster.is_fully_replicated, PROGRESS_SECONDS, 0.1))
    checks.equal("a record is released", member.say(9, 9, RELEASE), set())
    deposed.process.send_signal(signal.SIGSTOP)
    checks.check("a paused leader is replaced", holds_within(lambda: leader_id() == successor.id, PROGRESS_SECONDS, 0.1))
    with Member(successor, "d", member.topic_id) as other:
        checks.equal("its successor finishes the record", (holds_within(lambda: other.take(1) == [(9, 9, 2)], PROGRESS_SECONDS, 0.1),
                                                           other.say(9, 9, ACCEPT)), (True, set()))
    threading.Timer(0.2, deposed.process.send_signal, [signal.SIGCONT]).start()
    checks.equal("the deposed leader does not deliver it again", member.take(1), {NOT_LEADER})


def main(binaries):
    checks = Checks("broker_queues")
    with tempfile.TemporaryDirectory(prefix="broker-queues-") as folder, Cluster(binaries, folder, SETTINGS) as cluster:
        cluster.start(controller=0)
        cluster.topics("--create", "--topic", "jobs", "--replica-assignment", "1:2:0").check_returncode()
        with Caller(cluster.brokers[0].port) as admin:
            setting = {"name": "share.auto.offset.reset", "value": "earliest"}
            answer = admin.call("IncrementalAlterConfigs",
                                resources=[{"resource_type": 32, "resource_name": "workers", "configs": [setting]}])
            checks.equal("the group is set to start at the beginning", errors_of(answer), set())
        check_requests(checks, cluster)
        if checks.failures:
            print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
