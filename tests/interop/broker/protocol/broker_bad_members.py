#!/usr/bin/env python3
"""One broker against members of consumer groups and share groups that lie, send expensive patterns, or come in crowds.

Each case must get the protocol's error, keep the broker's memory bounded, and delay no other client. A delay is measured in CPU time of
the broker's event loop, so a busy machine does not change it.

Usage: broker_bad_members.py BIN [CASE]...
"""
import collections
import contextlib
import io
import pathlib
import random
import sys
import threading
import time

from harness.clients.kafka_asker import batch
from harness.kafka_cluster import PROGRESS_SECONDS
from harness.kafka_messages import APIS, Caller, Codec, errors_of, values_of
from harness.kafka_servers import WITH_FEATURES, Checks, pair
from harness.waiting import eventually, holds_within

CROWD = 10_000
DELAY_SECONDS_MAX = 0.5
GROWTH_MEBIBYTES_MAX = 200
SETTINGS = [*WITH_FEATURES, "zookeeper.session.timeout.ms=10000",
            "offsets.topic.num.partitions=1", "group.consumer.assignment.interval.ms=100"]
HEARTBEAT, SHARE_HEARTBEAT = "ConsumerGroupHeartbeat", "ShareGroupHeartbeat"
JOIN = {"member_epoch": 0, "rebalance_timeout_ms": 60_000, "topic_partitions": []}
UNKNOWN_TOPIC, UNKNOWN_MEMBER, INVALID_REQUEST, GROUP_FULL, UNKNOWN_TOPIC_ID, FENCED, STALE = 3, 25, 42, 81, 100, 110, 113
INVALID_RECORD_STATE, NO_SESSION, WRONG_SESSION_EPOCH, INVALID_PATTERN, SESSION_LIMIT = 121, 122, 123, 128, 133
ACCEPT = 1
COSTLY = "(?i)" + "\\pL" * 64
LAST_OFFSET = 2**63 - 1
checks = Checks("broker_bad_members")


def pipeline(caller, name, requests):
    """Sends the requests without waiting for the responses, and returns those."""
    api = APIS[name]
    codec = Codec(api, api.versions[-1])
    frames = [(api.key, codec.version, b"\0" + codec.write("", api.request, request)) for request in requests]
    sender = threading.Thread(target=caller.send, args=frames)
    sender.start()
    answers = [caller.answer() for _ in frames]
    sender.join()
    return [codec.read("", api.response, io.BytesIO(answer[1:])) for answer in answers]


def codes_of(responses):
    return dict(collections.Counter(response["error_code"] for response in responses))


def create_topics(caller, partitions, *names):
    topics = [{"name": name, "num_partitions": partitions, "replication_factor": 1} for name in names]
    return values_of(caller.call("CreateTopics", 7, topics=topics, timeout_ms=60_000), "topic_id")


def partitions_of(message):
    return [number for numbers in values_of(message, "partitions") for number in numbers]


class Member:
    """A member of a consumer group that remembers its epoch and its assignment."""

    def __init__(self, caller, group, name):
        self.caller, self.ids = caller, {"group_id": group, "member_id": name}
        self.epoch, self.assigned = 0, []

    def beat(self, **fields):
        """Returns the error code."""
        answer = self.caller.call(HEARTBEAT, 1, **(self.ids | (JOIN if self.epoch == 0 else {"member_epoch": self.epoch}) | fields))
        if answer["error_code"] == 0:
            self.epoch = answer["member_epoch"]
            self.assigned = answer["assignment"]["topic_partitions"] if answer["assignment"] else self.assigned
        return answer["error_code"]

    def comes_to_own(self, count, **fields):
        def holds():
            self.beat(**({"topic_partitions": self.assigned} | fields))
            return len(partitions_of(self.assigned)) == count
        return holds_within(holds, PROGRESS_SECONDS, 0.05)


@contextlib.contextmanager
def bystander(broker, what):
    """Sends the heartbeats of another group meanwhile, and checks their delay and the broker's memory."""
    def loop_seconds():
        return int(pathlib.Path(f"/proc/{broker.process.pid}/schedstat").read_text().split()[0]) / 1e9

    def run():
        while not is_over.wait(0.01):
            before = loop_seconds()
            errors.add(member.beat())
            delays.append(loop_seconds() - before)
            sizes.append(broker.resident_mebibytes())
    is_over, delays, errors, sizes = threading.Event(), [0], {0}, [broker.resident_mebibytes()]
    with Caller(broker.port) as caller:
        member = Member(caller, "bystanders", "b")
        assert member.comes_to_own(4, subscribed_topic_names=["orders"]), "the bystander does not get its partitions"
        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()
        errors.add(member.beat())
    growth = max(*sizes, broker.resident_mebibytes()) - sizes[0]
    checks.check(f"{what}: another client waits at most {max(delays):.2f} s, and memory grows by {growth} MiB",
                 max(delays) < DELAY_SECONDS_MAX and growth < GROWTH_MEBIBYTES_MAX and errors == {0}, errors)


def liars(broker, caller, topic_id):
    def owning(*numbers):
        return [{"topic_id": topic_id, "partitions": numbers}]
    honest, liar = (Member(caller, "liars", name) for name in ("honest", "liar"))
    orders = {"subscribed_topic_names": ["orders"]}
    checks.check("the first member owns all partitions", honest.comes_to_own(4, **orders))
    checks.equal("a member cannot join with partitions", liar.beat(topic_partitions=owning(0), **orders), INVALID_REQUEST)
    liar.beat(rebalance_timeout_ms=500, **orders)
    first_epoch = liar.epoch
    eventually(lambda: honest.beat() == 0 and len(partitions_of(honest.assigned)) == 2)
    unknown = [{"topic_id": number.to_bytes(16), "partitions": [-1, 2**31 - 1]} for number in range(100_000)]
    with bystander(broker, "claims of 500,000 partitions"):
        for claim in owning(0, 1, 2, 3), owning(*range(490_000)), unknown:
            checks.equal("a claim gives a member nothing", (liar.beat(topic_partitions=claim), liar.assigned), (0, []))
    checks.check("it gets what the owner has given up", honest.comes_to_own(2) and liar.comes_to_own(2))
    checks.equal("an invented epoch is fenced", liar.beat(member_epoch=liar.epoch + 1), FENCED)
    honest.beat(subscribed_topic_names=["orders", "missing"])
    epoch = liar.epoch
    eventually(lambda: liar.beat() == 0 and liar.epoch > epoch)
    checks.equal("the previous epoch with the partitions of another member is fenced",
                 liar.beat(member_epoch=epoch, topic_partitions=owning(0, 1, 2, 3)), FENCED)
    offsets = [{"name": "orders", "partitions": [{"partition_index": partitions_of(honest.assigned)[0], "committed_offset": 1}]}]
    answer = caller.call("OffsetCommit", 9, generation_id_or_member_epoch=first_epoch, topics=offsets, **liar.ids)
    checks.equal("so is a commit for them", errors_of(answer), {STALE})
    liar.beat(subscribed_topic_names=[], topic_partitions=owning(0, 1, 2, 3))
    checks.check("a member that never gives up its partitions is removed",
                 holds_within(lambda: liar.beat(topic_partitions=owning(0, 1, 2, 3)) == UNKNOWN_MEMBER))
    checks.check("and the other member gets them", honest.comes_to_own(4))


def long_names(broker, caller, _):
    """The records of groups hold strings of at most 32,767 bytes."""
    with bystander(broker, "long ids"):
        for api, fields in (HEARTBEAT, ("group_id", "member_id", "instance_id", "rack_id")), (SHARE_HEARTBEAT, ("group_id", "rack_id")):
            for field in fields:
                request = {"group_id": api + field, "member_id": "m", "subscribed_topic_names": ["orders"]} | JOIN
                longest = api.ljust(32_767, "x")
                checks.equal(f"{api} stores the longest {field}", caller.call(api, 1, **request | {field: longest})["error_code"], 0)
                is_closed = True
                with Caller(broker.port) as other, contextlib.suppress(ConnectionError):
                    is_closed = not other.call(api, 1, **request | {field: longest + "x"})
                checks.check("a longer one closes the connection, as in Kafka", is_closed)


def join_share_group(caller, group, topic):
    setting = {"name": "share.auto.offset.reset", "value": "earliest"}
    caller.call("IncrementalAlterConfigs", resources=[{"resource_type": 32, "resource_name": group, "configs": [setting]}])
    request = {"group_id": group, "member_id": "joiner", "member_epoch": 0, "subscribed_topic_names": [topic]}
    eventually(lambda: partitions_of(caller.call(SHARE_HEARTBEAT, 1, **request)), PROGRESS_SECONDS, 0.05)


def acknowledgements(broker, caller, topic_id):
    epochs = collections.Counter()

    def call(api, member, batches=(), index=0, topic=topic_id, **fields):
        epochs[member] += 1
        partition = {"partition_index": index, "acknowledgement_batches": [
            {"first_offset": first, "last_offset": last, "acknowledge_types": types} for first, last, *types in batches]}
        return caller.call(api, **({"group_id": "workers", "member_id": member, "share_session_epoch": epochs[member] - 1,
                                    "topics": [{"topic_id": topic, "partitions": [partition]}]} | fields))

    def take(member):
        answer = call("ShareFetch", member, max_wait_ms=PROGRESS_SECONDS * 1000, min_bytes=1, max_records=4, share_acquire_mode=1)
        return [tuple(each.values()) for ranges in values_of(answer, "acquired_records") for each in ranges]
    join_share_group(caller, "workers", "orders")
    for _ in range(12):
        caller.call("Produce", 9, acks=-1, timeout_ms=30_000, topics=[{"name": "orders", "partitions": [{"records": batch()}]}])
    checks.equal("two members acquire records", (take("honest"), take("liar")), ([(0, 3, 1)], [(4, 7, 1)]))
    with bystander(broker, "false acknowledgements"):
        for what, batches, where, error in (
                ("the records of another member", [(0, 3, ACCEPT)], {}, INVALID_RECORD_STATE),
                ("own records along with those of another member", [(3, 7, ACCEPT)], {}, INVALID_RECORD_STATE),
                ("records that nobody has acquired", [(4, 7, ACCEPT), (8, 11, ACCEPT)], {}, INVALID_REQUEST),
                ("all offsets", [(-LAST_OFFSET - 1, LAST_OFFSET, ACCEPT)], {}, INVALID_REQUEST),
                ("the last offset", [(LAST_OFFSET, LAST_OFFSET, ACCEPT)], {}, INVALID_REQUEST),
                ("a record twice", [(4, 5, ACCEPT), (5, 6, ACCEPT)], {}, INVALID_RECORD_STATE),
                ("an unknown type", [(4, 7, 9)], {}, INVALID_REQUEST),
                ("200,000 batches", [(offset, offset, ACCEPT) for offset in range(4, 200_004)], {}, INVALID_REQUEST),
                ("a partition that the group has not read", [(0, 0, ACCEPT)], {"index": 1}, UNKNOWN_TOPIC),
                ("a negative partition", [(0, 0, ACCEPT)], {"index": -1}, UNKNOWN_TOPIC),
                ("an unknown topic", [(0, 0, ACCEPT)], {"topic": b"?" * 16}, UNKNOWN_TOPIC_ID)):
            checks.equal(f"an acknowledgement of {what} is refused", errors_of(call("ShareAcknowledge", "liar", batches, **where)), {error})
    for member, error in ("liar", WRONG_SESSION_EPOCH), ("stranger", NO_SESSION):
        answer = call("ShareAcknowledge", member, [(4, 7, ACCEPT)], share_session_epoch=1000)
        checks.equal(f"an invented session epoch of a {member} is refused", errors_of(answer), {error})
    checks.equal("the owner can still acknowledge", errors_of(call("ShareAcknowledge", "honest", [(0, 3, ACCEPT)])), set())
    call("ShareAcknowledge", "liar", share_session_epoch=-1)
    checks.equal("no refused acknowledgement has finished a record", take("honest") + take("honest"), [(4, 7, 2), (8, 11, 1)])
    call("ShareAcknowledge", "honest", share_session_epoch=-1)


def refused_patterns(broker, caller, _):
    for pattern in ("(" * 30_000, "((a{100}){100}){100}", "(?i)\\pL{1000}", COSTLY, "a{0,1000}" * 3000, ".?" * 16_000,
                    "[^a]{1000}" * 4):
        with bystander(broker, f"100 times {pattern[:24]}"):
            joins = [{"group_id": "refused", "member_id": "m", "subscribed_topic_regex": pattern} | JOIN] * 100
            checks.equal("the pattern is refused", codes_of(pipeline(caller, HEARTBEAT, joins)), {INVALID_PATTERN: 100})
            lists = [{"transactional_id_pattern": pattern}] * 100
            checks.equal("also by ListTransactions", codes_of(pipeline(caller, "ListTransactions", lists)), {INVALID_PATTERN: 100})


def costly_patterns(broker, caller, _):
    """Each connection asks for a pattern that takes long to compile."""
    with bystander(broker, "100 connections with costly patterns"), contextlib.ExitStack() as stack:
        api = APIS[HEARTBEAT]
        join = Codec(api, 1).write("", api.request, {"group_id": "costly", "member_id": "m", "subscribed_topic_regex": COSTLY} | JOIN)
        crowd = [stack.enter_context(Caller(broker.port)) for _ in range(100)]
        for each in crowd:
            each.send((api.key, 1, b"\0" + join))
        checks.equal("all are refused", {int.from_bytes(each.answer()[5:7]) for each in crowd}, {INVALID_PATTERN})
    checks.check("a valid pattern that is not simple works", Member(caller, "costly", "m").comes_to_own(4, subscribed_topic_regex="or.{4}"))


def slow_patterns(broker, caller, _):
    """These patterns are accepted, and have too many states for a DFA."""
    chance = random.Random(1)
    create_topics(caller, 1, *("".join(chance.choices("ab", k=249)) for _ in range(200)))
    slow = "|".join(f"[ab]*a{'[ab]' * count}c" for count in range(20, 120))
    with bystander(broker, "100 groups with slow patterns"):
        joins = [{"group_id": f"slow-{number}", "member_id": "m", "subscribed_topic_regex": f"{slow}|{number}"} | JOIN
                 for number in range(100)]
        checks.equal("they are accepted", codes_of(pipeline(caller, HEARTBEAT, joins)), {0: 100})
        checks.check("the pattern of another group is resolved",
                     Member(caller, "ordinary", "m").comes_to_own(4, subscribed_topic_regex="ord.*"))
        pipeline(caller, HEARTBEAT, [{"group_id": join["group_id"], "member_id": "m", "member_epoch": -1} for join in joins])

    def is_idle():
        def ticks():
            return sum(map(int, pathlib.Path(f"/proc/{broker.process.pid}/stat").read_text().split()[13:15]))
        before = ticks()
        time.sleep(1)
        return ticks() - before < 10
    checks.check("the matching ends when the members have left", holds_within(is_idle, PROGRESS_SECONDS))


def crowds(broker, caller, _):
    create_topics(caller, 500, "wide")
    for what, group, topics in (("one subscription", lambda _: "crowd", lambda _: ["wide"]),
                                ("different subscriptions", lambda _: "mixed", lambda number: ["wide", f"own-{number}"]),
                                ("a group each", lambda number: f"single-{number}", lambda _: ["orders"])):
        ids = [{"group_id": group(number), "member_id": f"m{number}"} for number in range(CROWD)]
        with bystander(broker, f"{CROWD} members with {what}"):
            joins = [each | JOIN | {"subscribed_topic_names": topics(number)} for number, each in enumerate(ids)]
            checks.equal("they join", codes_of(pipeline(caller, HEARTBEAT, joins)), {0: CROWD})
            caller.call("ListGroups", 5)
            caller.call("ConsumerGroupDescribe", group_ids=[group(0)])
            broker.admin("/metrics")
            checks.equal("they leave", codes_of(pipeline(caller, HEARTBEAT, [each | {"member_epoch": -1} for each in ids])), {0: CROWD})
    with bystander(broker, f"{CROWD} members with different patterns"):
        joins = [{"group_id": "patterns", "member_id": f"m{n}", "subscribed_topic_regex": f".*|{n}"} | JOIN for n in range(CROWD)]
        checks.equal("a group takes 1,000", codes_of(pipeline(caller, HEARTBEAT, joins)), {0: 1000, GROUP_FULL: CROWD - 1000})

        def is_resolved():
            caller.call(HEARTBEAT, **joins[0])
            targets = values_of(caller.call("ConsumerGroupDescribe", group_ids=["patterns"]), "target_assignment")
            return sum(bool(target["topic_partitions"]) for target in targets) > 500
        checks.check("and resolves them", holds_within(is_resolved, PROGRESS_SECONDS, 0.5))


def share_crowds(broker, caller, topic_id):
    with bystander(broker, f"{CROWD} members of a share group"):
        joins = [{"group_id": "share-crowd", "member_id": f"m{n}", "subscribed_topic_names": ["orders"]} for n in range(CROWD)]
        checks.equal("the group takes 200", codes_of(pipeline(caller, SHARE_HEARTBEAT, joins)), {0: 200, GROUP_FULL: CROWD - 200})
    join_share_group(caller, "sessions", "orders")
    topics = [{"topic_id": topic_id, "partitions": [{"partition_index": index} for index in range(4)]}]
    for what, group in ("one group", lambda _: "sessions"), ("unknown groups", lambda number: f"unknown-{number}"):
        with bystander(broker, f"{CROWD} share sessions of {what}"), Caller(broker.port) as crowd:
            fetches = [{"group_id": group(n), "member_id": f"m{n}", "max_records": 1, "topics": topics} for n in range(CROWD)]
            checks.equal("the broker takes 2,000", codes_of(pipeline(crowd, "ShareFetch", fetches)), {0: 2000, SESSION_LIMIT: CROWD - 2000})
        probe = {"group_id": "sessions", "member_id": "probe"}
        checks.check("they end with their connection", holds_within(lambda probe=probe: not errors_of(caller.call("ShareFetch", **probe))))
        caller.call("ShareFetch", share_session_epoch=-1, **probe)
    topics = [{"topic_id": topic_id, "partitions": [{"partition_index": index} for index in range(20_000)]}]
    with bystander(broker, "share sessions of 20,000 partitions"), Caller(broker.port) as crowd:
        fetches = [{"group_id": "sessions", "member_id": f"m{number}", "topics": topics} for number in range(30)]
        checks.equal("the broker takes 500,000 partitions", codes_of(pipeline(crowd, "ShareFetch", fetches)), {0: 25, SESSION_LIMIT: 5})


def large_subscriptions(broker, caller, _):
    for api in HEARTBEAT, SHARE_HEARTBEAT:
        with bystander(broker, f"{api} with 90,000 unknown topics for each member"):
            joins = [{"group_id": f"large-{api}", "member_id": f"m{member}"} | JOIN |
                     {"subscribed_topic_names": [f"{member * 90_000 + number:06x}" for number in range(90_000)]} for member in range(20)]
            codes = codes_of(pipeline(caller, api, joins))
            checks.equal("the group takes only some of them", set(codes), {0, GROUP_FULL})


CASES = (liars, long_names, acknowledgements, refused_patterns, costly_patterns, slow_patterns, crowds, share_crowds,
         large_subscriptions)


def main(binaries, *only):
    binaries = pathlib.Path(binaries)
    with (pair(binaries / "millrace-coordinator", binaries / "millrace-broker", "bad-members", SETTINGS) as (_, _, broker),
          Caller(broker.port) as caller):
        [topic_id] = create_topics(caller, 4, "orders")
        eventually(lambda: not errors_of(caller.call("FindCoordinator", 3, key="bystanders")), PROGRESS_SECONDS)
        for case in CASES:
            if not only or case.__name__ in only:
                case(broker, caller, topic_id)
        if checks.failures:
            print(broker.log_text())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
