"""The loads for the protocols of Kafka 4: a consumer group whose members come and go, and a queue. Each function takes a Testbed and
yields the figures of one pair after the other. Both do a fixed amount of work, and fail if the brokers do not do all of it."""
import concurrent.futures
import contextlib
import io
import itertools
import time
import uuid

from broker_cluster import SPREAD
from harness.kafka_messages import APIS, Caller, Codec, errors_of, values_of
from harness.waiting import eventually
from kafka_load import SECONDS, produce
from processes import COMPILERS

# With Kafka's default backlog of 50, members that connect together wait for the kernel to repeat their SYN.
SETTINGS = ("millrace.new.cluster.features=true", "offsets.topic.replication.factor=3", "share.coordinator.state.topic.num.partitions=10",
            "socket.listen.backlog.size=4096")
CHANGING_GROUP, QUEUE = "three brokers, a group of 1,000 that changes", "three brokers, a queue"
CHANGE_CPU, RECORD_CPU = "CPU ms a replaced member, without compilers", "CPU us a record, without compilers"

MEMBERS = 1000
GROUP_TOPICS, GROUP_PARTITIONS = 10, 100
STEP_SECONDS, STEP_MEMBERS = 0.05, 50  # in each step so many members send a heartbeat, and one member is replaced
QUEUE_MEMBERS = 24
QUEUE_BATCHES, BATCH_RECORDS = 1000, 16  # of each partition
FETCH_RECORDS = 500  # the default of max.poll.records
COORDINATOR_IS_NOT_READY = {14, 15, 16}
GROUP_RESOURCE, ACCEPT = 32, 1


def checked(what, response):
    if errors := errors_of(response) | set(values_of(response, "acknowledge_error_code")) - {0}:
        raise RuntimeError(f"{what} was answered with the errors {sorted(errors)}: {values_of(response, 'error_message')[:3]}")
    return response


def working_seconds(usage):
    """The CPU time of the servers without a JVM's compilers, which become busy again under these light loads even after a warm-up."""
    return usage.servers - usage.compilers


def wait_until(what, holds):
    return eventually(holds, SECONDS, 0.05, what=what, error=RuntimeError)


class Member(Caller):
    """A member of a consumer group or a share group, on a connection of its own. Many can wait for a response at the same time."""

    def __init__(self, port, api, group, topics):
        super().__init__(port)
        self.api, self.codec = APIS[api], Codec(APIS[api], 1)
        self.names = {"group_id": group, "member_id": uuid.uuid4().hex}
        self.epoch = 0
        self.assignment = []
        self.changes = {"rebalance_timeout_ms": SECONDS * 1000, "subscribed_topic_names": topics, "topic_partitions": []}

    def send_heartbeat(self):
        request = {**self.names, "member_epoch": self.epoch, **self.changes}
        self.send((self.api.key, 1, b"\0" + self.codec.write("", self.api.request, request)))

    def take_response(self):
        """Returns False if the member has to try again to join. A new assignment is acknowledged with the next heartbeat."""
        response = self.codec.read("", self.api.response, io.BytesIO(self.answer()[1:]))
        if self.epoch == 0 and response["error_code"] in COORDINATOR_IS_NOT_READY:
            return False
        self.epoch, self.changes = checked("a heartbeat", response)["member_epoch"], {}
        if response["assignment"] is not None:
            self.assignment = response["assignment"]["topic_partitions"]
            self.changes = {"topic_partitions": self.assignment}
        return True

    def partitions(self):
        return [(topic["topic_id"], partition) for topic in self.assignment for partition in topic["partitions"]]


def heartbeats(members):
    for member in members:
        member.send_heartbeat()
    return [member.take_response() for member in members]


def leave(members):
    for member in members:
        member.epoch, member.changes = -1, {}
    heartbeats(members)
    for member in members:
        member.close()


@contextlib.contextmanager
def group_of(bed, api, name, topics, size):
    """Yields a list of members that have joined, and a function that makes another one. The members of the list leave at the end."""
    def coordinator():
        found = first.call("FindCoordinator", 3, key=name)
        return found["error_code"] == 0 and found["port"]

    with Caller(bed.first.port) as first:
        port = wait_until("the group has a coordinator", coordinator)
    members = [Member(port, api, name, topics) for _ in range(size)]
    wait_until("the members have joined", lambda: all(heartbeats(members)))
    yield members, lambda: Member(port, api, name, topics)
    leave(members)


def wait_until_assigned(members, count):
    """Until each of `count` partitions has exactly one owner, and each member has its share."""
    def is_assigned():
        heartbeats(members)
        owned = [partition for member in members for partition in member.partitions()]
        return len(owned) == len(set(owned)) == count and all(len(member.partitions()) == count // len(members) for member in members)
    wait_until("every partition has one owner", is_assigned)


def replace_members(members, new_member, steps, step_seconds):
    """Returns the number of heartbeats."""
    count, began = 0, time.monotonic()
    for step in range(steps):
        first = step * STEP_MEMBERS % MEMBERS
        replaced = first + step * STEP_MEMBERS // MEMBERS % STEP_MEMBERS
        leave([members[replaced]])
        members[replaced] = new_member()
        due = members[first:first + STEP_MEMBERS]
        while due:
            heartbeats(due)
            count += len(due)
            due = [member for member in due if member.changes]
        time.sleep(max(began + (step + 1) * step_seconds - time.monotonic(), 0))
    return count + steps


def changing_group(bed):
    """Every member sends a heartbeat each second, and 20 members are replaced in that time."""
    topics = bed.create("grouped", GROUP_TOPICS, [[partition % 3] for partition in range(GROUP_PARTITIONS)])
    with group_of(bed, "ConsumerGroupHeartbeat", "changing", topics, MEMBERS) as (members, new_member):
        if bed.is_java and not bed.options.quick:
            # The compilers go by the number of calls, so a JVM gets the requests at full rate first.
            replace_members(members, new_member, 3000, 0)
    for number in itertools.count():
        # Each pair has a new group, because the sessions would end while the other system is measured.
        with group_of(bed, "ConsumerGroupHeartbeat", f"changing-{number}", topics, MEMBERS) as (members, new_member):
            wait_until_assigned(members, GROUP_TOPICS * GROUP_PARTITIONS)
            steps, meter = max(round(bed.seconds(10) / STEP_SECONDS), 1), bed.meter()
            count = replace_members(members, new_member, steps, STEP_SECONDS)
            usage = meter.stop()
            wait_until_assigned(members, GROUP_TOPICS * GROUP_PARTITIONS)
        yield {CHANGE_CPU: working_seconds(usage) / steps * 1e3, "the same, us a heartbeat": working_seconds(usage) / count * 1e6,
               "replaced members/s": steps / usage.seconds, **({COMPILERS: usage.compiler_percent} if bed.is_java else {})}


def drain(port, names, topic_id, partitions, taken, total):
    """One share session, which accepts all that it acquires. `taken` has the sizes of the ranges that all sessions have acquired."""
    def topics(batches):
        listed = [{"partition_index": partition, "acknowledgement_batches": own} for partition, own in batches.items()]
        return [{"topic_id": topic_id, "partitions": listed}] if listed else []

    batches, deadline = {partition: [] for partition in partitions}, time.monotonic() + SECONDS
    with Caller(port) as leader:
        for epoch in itertools.count():
            if epoch > 0 and sum(taken) >= total:
                checked("ShareAcknowledge", leader.call("ShareAcknowledge", **names, share_session_epoch=-1, topics=topics(batches)))
                return
            if time.monotonic() > deadline:
                raise RuntimeError(f"only {sum(taken)} of {total} records were delivered")
            response = leader.call("ShareFetch", **names, share_session_epoch=epoch, max_wait_ms=100, min_bytes=1, max_bytes=50 << 20,
                                   max_records=FETCH_RECORDS, batch_size=FETCH_RECORDS, topics=topics(batches))
            batches = {partition["partition_index"]: [{**each, "acknowledge_types": [ACCEPT]} for each in partition["acquired_records"]]
                       for topic in checked("ShareFetch", response)["responses"] for partition in topic["partitions"]
                       if partition["acquired_records"]}
            taken.append(sum(batch["last_offset"] - batch["first_offset"] + 1 for own in batches.values() for batch in own))


def read_queue(bed, topic, group, total):
    """A new share group reads the whole topic. Returns the Usage of that, without the start of the group."""
    with Caller(bed.first.port) as admin:
        earliest = {"name": "share.auto.offset.reset", "value": "earliest"}
        checked("the setting of the group", admin.call(
            "IncrementalAlterConfigs", resources=[{"resource_type": GROUP_RESOURCE, "resource_name": group, "configs": [earliest]}]))
    with group_of(bed, "ShareGroupHeartbeat", group, [topic], QUEUE_MEMBERS) as (members, _):
        wait_until("the members have partitions", lambda: all(heartbeats(members)) and all(member.partitions() for member in members) and
                   len({partition for member in members for partition in member.partitions()}) == len(SPREAD))
        taken = []
        sessions = [(broker.port, member.names, member.partitions()[0][0], led, taken, total)
                    for member in members for broker in bed.brokers
                    if (led := [partition for _, partition in member.partitions() if SPREAD[partition][0] == broker.id])]
        meter = bed.meter()
        with concurrent.futures.ThreadPoolExecutor(len(sessions)) as threads:
            list(threads.map(lambda session: drain(*session), sessions))
        usage = meter.stop()
    if sum(taken) != total:
        raise RuntimeError(f"{sum(taken)} records were delivered, but the topic has {total}")
    return usage


def queue(bed):
    """24 members share twelve partitions with records of 1 KiB, which are in the page cache. Producing them is not counted."""
    (topic,) = bed.create("queue", 1, SPREAD)
    batches = QUEUE_BATCHES // 10 if bed.options.quick else QUEUE_BATCHES
    produce([(port, frames * batches) for port, frames in bed.streams([topic], BATCH_RECORDS, 1)], in_flight=5)
    bed.settle()
    total, groups = len(SPREAD) * (1 + batches * BATCH_RECORDS), (f"queue-{number}" for number in itertools.count())
    while True:
        usages = [read_queue(bed, topic, next(groups), total) for _ in range(1 if bed.options.quick else 5)]
        cpu = sum(map(working_seconds, usages))
        compilers = 100 * (1 - cpu / sum(usage.servers for usage in usages))
        yield {RECORD_CPU: cpu / (total * len(usages)) * 1e6, "records/s": total * len(usages) / sum(usage.seconds for usage in usages),
               **({COMPILERS: compilers} if bed.is_java else {})}
