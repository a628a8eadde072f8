"""The streams of requests that broker_kafka4.py sends: one for each protocol of Kafka 4, and one for the small APIs."""
import base64
import struct

from harness.clients.kafka_asker import batch
from harness.kafka_messages import errors_of, values_of

UNKNOWN_ID = bytes(range(1, 17))
SET, DELETE, APPEND = range(3)
ACCEPT, RELEASE, REJECT, RENEW = range(1, 5)


def records_for(topic_id, records, partition=0, name=""):
    return dict(acks=-1, timeout_ms=30000, topics=[dict(name=name, topic_id=topic_id, partitions=[dict(index=partition, records=records)])])


def offsets_for(topic_id, offset, partition=0, name=""):
    return [dict(name=name, topic_id=topic_id, partitions=[dict(partition_index=partition, committed_offset=offset)])]


def topic_ids(broker):
    old = broker.create_topic("ids", 2)
    broker.await_coordinator(0, "ids")
    commit = dict(group_id="ids")

    def committed(*ids):
        return dict(groups=[dict(group_id="ids", topics=[dict(topic_id=each, partition_indexes=[0, 1]) for each in ids] or None)])

    broker.step("by id", "Produce", **records_for(old, batch()))
    broker.step("version 12, by name", "Produce", 12, **records_for(old, batch(), name="ids"))
    broker.step("a wrong checksum", "Produce", **records_for(old, batch(damage=1)))
    broker.step("a batch that is too large", "Produce", **records_for(old, batch(value=bytes(1_100_000))))
    for title, topic_id, partition in ("an unknown id", UNKNOWN_ID, 0), ("the zero id", bytes(16), 0), ("an unknown partition", old, 9):
        broker.step(title, "Produce", **records_for(topic_id, batch(), partition))
        broker.step(title, "OffsetCommit", **commit, topics=offsets_for(topic_id, 1, partition))
    broker.step("by id", "OffsetCommit", **commit, topics=offsets_for(old, 1))
    broker.step("known and unknown ids", "OffsetFetch", **committed(UNKNOWN_ID, old, UNKNOWN_ID[::-1]))
    broker.step("all topics", "OffsetFetch", **committed())
    broker.step("version 18", "Fetch", topics=[dict(topic_id=old, partitions=[dict(partition_max_bytes=1000)])])
    for timestamp, version in (-1, 10), (-4, 10), (-5, 10), (-6, 10), (-6, 11), (-7, 11):
        broker.step(f"timestamp {timestamp} in version {version}", "ListOffsets", version, replica_id=-1, timeout_ms=1000,
                    topics=[dict(name="ids", partitions=[dict(timestamp=timestamp)])])
    broker.step("by id", "Metadata", topics=[dict(name=None, topic_id=each) for each in (old, UNKNOWN_ID)])
    broker.delete_topic("ids")
    new = broker.create_topic("ids", 2)
    for title, topic_id in ("the id of a deleted topic", old), ("the id of its successor", new):
        broker.step(title, "Produce", **records_for(topic_id, batch()))
        broker.step(title, "OffsetFetch", **committed(topic_id))
        broker.step(title, "OffsetCommit", **commit, topics=offsets_for(topic_id, 2))
    broker.step("a group and an unknown one", "DeleteGroups", groups_names=["ids", "none"])
    broker.delete_topic("ids")


def pages(broker):
    for name, partitions in ("page-b", 3), ("page-a", 2):
        broker.create_topic(name, partitions)
    both = [dict(name=name) for name in ("page-b", "page-a")]
    cases = {"named topics": dict(topics=both), "unknown and illegal names": dict(topics=[dict(name="none"), dict(name="no name"), *both]),
             "all from a cursor": dict(cursor=dict(topic_name="page", partition_index=1)),
             "a negative cursor": dict(topics=both, cursor=dict(topic_name="page-a", partition_index=-1)),
             "a cursor outside the list": dict(topics=both, cursor=dict(topic_name="none")),
             "a cursor behind the last partition": dict(topics=both, cursor=dict(topic_name="page-a", partition_index=7)),
             "a cursor in the second topic": dict(topics=both, cursor=dict(topic_name="page-b", partition_index=1),
                                                  response_partition_limit=1),
             **{f"a limit of {limit}": dict(topics=both, response_partition_limit=limit) for limit in (0, 2, 3, 5)}}
    for title, request in cases.items():
        broker.step(title, "DescribeTopicPartitions", **request)
    for title, allowed, replicas in ("the same factor", False, [0]), ("an unknown broker", False, [0, 7]), ("allowed", True, [0]):
        broker.step(title, "AlterPartitionReassignments", allow_replication_factor_change=allowed,
                    topics=[dict(name="page-a", partitions=[dict(replicas=replicas)])])
    broker.step("version 5", "DescribeLogDirs", topics=[dict(topic="page-a", partitions=[0])])


def group_settings(broker):
    def alter(title, *changes, group="tuned", **more):
        configs = [dict(name=name, config_operation=operation, value=value) for name, operation, value in changes]
        broker.step(title, "IncrementalAlterConfigs", resources=[dict(resource_type=32, resource_name=group, configs=configs)], **more)

    def describe(title, group="tuned"):
        keys = [f"{kind}.{name}.ms" for kind in ("consumer", "share")
                for name in ("session.timeout", "heartbeat.interval", "assignment.interval")]
        keys += [f"share.{name}" for name in ("auto.offset.reset", "isolation.level", "delivery.count.limit", "partition.max.record.locks",
                                              "record.lock.duration.ms", "renew.acknowledge.enable")]
        broker.step(title, "DescribeConfigs", resources=[dict(resource_type=32, resource_name=group, configuration_keys=keys)],
                    include_synonyms=True)

    describe("a group without settings")
    describe("an empty name", "")
    alter("an empty name", ("share.isolation.level", SET, "read_committed"), group="")
    alter("an unknown setting", ("none", SET, "1"))
    alter("the deletion of an unknown setting", ("none", DELETE, None))
    alter("an addition to what is no list", ("share.isolation.level", APPEND, "a"))
    for name, value in (("consumer.session.timeout.ms", "44999"), ("consumer.session.timeout.ms", "60001"),
                        ("share.isolation.level", "all"),
                        ("share.auto.offset.reset", "none"), ("share.auto.offset.reset", "by_duration:-PT1S"),
                        ("share.isolation.level", None),
                        ("share.auto.offset.reset", "by_duration:P1DT2H"), ("share.delivery.count.limit", "11"),
                        ("share.record.lock.duration.ms", "soon"), ("share.renew.acknowledge.enable", "False")):
        alter(f"{name}={value}", (name, SET, value), validate_only=True)
    for group in "tuned", "..", "a/b c":
        broker.configure_group(group, share_auto_offset_reset="earliest", consumer_session_timeout_ms="50000")
    describe("a group with settings")
    for title, version, types in ("version 0", 0, []), ("groups", 1, [32]), ("brokers", 1, [4, 8, 16]), ("an unknown type", 1, [2, 3]):
        broker.step(title, "ListConfigResources", version, resource_types=types)
    alter("a deletion", ("share.auto.offset.reset", DELETE, None))
    only = dict(resources=[dict(resource_type=32, resource_name="tuned", configuration_keys=["share.auto.offset.reset"])])
    broker.note("DescribeConfigs: after a deletion",
                broker.until(lambda found: "latest" in values_of(found, "value"), "DescribeConfigs", **only))


def small_apis(broker):
    topic_ids(broker)
    pages(broker)
    group_settings(broker)
    cluster_id = broker.step("version 2", "DescribeCluster", include_fenced_brokers=True)["cluster_id"]
    for title, cluster, node in (("nobody named", None, -1), ("this broker", cluster_id, 0), ("another node", cluster_id, 1),
                                 ("another cluster", "other", 0), ("only the cluster", cluster_id, -1), ("only the node", None, 0)):
        broker.step(title, "ApiVersions", without=["api_keys"], client_software_name="test", client_software_version="1",
                    cluster_id=cluster, node_id=node)
    # Left out: the APIs of ZooKeeper mode, KRaft's, streams groups, and InitProducerId, whose version 6 is not stable.
    shared = set(range(4)) | set(range(8, 52)) | {57, 60, 61, 65, 66, 68, 69, *range(74, 80), *range(83, 88), 90, 91, 92}
    broker.note("ApiVersions: the highest versions",
                {str(api["api_key"]): api["max_version"] for api in broker.call("ApiVersions", 2)["api_keys"]
                                                      if api["api_key"] in shared})
    keeping = [dict(name="keeping", num_partitions=1, replication_factor=1, configs=[dict(name="cleanup.policy", value="")])]
    created = broker.call("CreateTopics", topics=keeping)["topics"][0]
    broker.note("CreateTopics: an empty cleanup.policy",
                [config for config in created["configs"] or [] if config["name"] == "cleanup.policy"])


class Consumer:
    """A member of a consumer group that owns what it was last told. The range assignor leaves no choice to the broker."""

    def __init__(self, broker, member_id, group="readers", **identity):
        self.broker = broker
        self.identity = dict(group_id=group, member_id=member_id, **identity)
        self.epoch = 0
        self.owned = []

    def beat(self, title, **request):
        response = self.broker.step(f"{self.identity['member_id']} {title}", "ConsumerGroupHeartbeat",
                                    **self.identity | dict(member_epoch=self.epoch, topic_partitions=self.owned) | request)
        if not errors_of(response):
            self.epoch = response["member_epoch"]
            self.owned = response["assignment"]["topic_partitions"] if response["assignment"] else self.owned
        return response

    def join(self, title, *topics, **request):
        self.epoch, self.owned = 0, []
        return self.beat(title, **dict(rebalance_timeout_ms=60000, subscribed_topic_names=list(topics), server_assignor="range") | request)


def refused_heartbeats(broker):
    joining = dict(group_id="refused", member_id="m", rebalance_timeout_ms=60000, subscribed_topic_names=["work"], topic_partitions=[])
    for title, change in {"an empty group id": dict(group_id=""), "an empty member id": dict(member_id=""),
                          "an empty rack": dict(rack_id=""),
                          "an empty instance id": dict(instance_id=""), "epoch -3": dict(member_epoch=-3),
                          "epoch -2 without an instance id": dict(member_epoch=-2), "no rebalance timeout": dict(rebalance_timeout_ms=-1),
                          "no subscription": dict(subscribed_topic_names=None), "no list of partitions": dict(topic_partitions=None),
                          "a join that owns partitions": dict(topic_partitions=[dict(topic_id=UNKNOWN_ID, partitions=[0])]),
                          "an unknown assignor": dict(server_assignor="none"), "an unknown group": dict(member_epoch=1),
                          "a leave of an unknown group": dict(member_epoch=-1),
                          "a wrong expression": dict(subscribed_topic_regex="a(")}.items():
        broker.step(title, "ConsumerGroupHeartbeat", **joining | change)
    broker.step("an unknown group", "ConsumerGroupDescribe", group_ids=["none", ""])
    broker.step("an unknown group", "DescribeGroups", groups=["none"])
    broker.step("an unknown group in version 5", "DescribeGroups", 5, groups=["none"])


def member_offsets(broker, work, member):
    def commit(title, epoch, version=None, member_id="a", partition=0):
        broker.step(title, "OffsetCommit", version, group_id="readers", member_id=member_id, generation_id_or_member_epoch=epoch,
                    topics=offsets_for(work, 5, partition, "work"))

    commit("the member's epoch", member.epoch)
    commit("a higher epoch", member.epoch + 1)
    commit("an earlier epoch, of a partition that it had then", member.epoch - 1)
    commit("an earlier epoch, of another's partition", member.epoch - 1, partition=3)
    commit("version 8", member.epoch, 8)
    commit("an unknown member", member.epoch, member_id="none")
    commit("a tool, while there are members", -1, member_id="")
    for title, member_id, epoch in (("a member", "a", member.epoch), ("a stale epoch", "a", member.epoch - 1),
                                    ("an unknown member", "none", 1),
                                    ("a tool", None, -1)):
        broker.step(title, "OffsetFetch", groups=[dict(group_id="readers", member_id=member_id, member_epoch=epoch, topics=None)])
    broker.step("a subscribed topic", "OffsetDelete", group_id="readers", topics=offsets_for(work, 0, name="work"))


def static_members(broker):
    first, second = (Consumer(broker, member_id, "static", instance_id="i") for member_id in ("s1", "s2"))
    first.join("joins", "work")
    second.join("joins while the instance id is in use", "work")
    second.beat("uses the instance id of another", member_epoch=first.epoch)
    first.beat("leaves to return", member_epoch=-2)
    broker.step("a static member is away", "ConsumerGroupDescribe", group_ids=["static"])
    second.join("takes the place", "work")
    first.beat("comes back too late", member_epoch=second.epoch)
    broker.step("by instance id", "LeaveGroup", group_id="static", members=[dict(group_instance_id="i"), dict(group_instance_id="none")])
    broker.step("the static member was removed", "ConsumerGroupDescribe", group_ids=["static"])


def mixed_group(broker):
    """A classic member stays while the group becomes a consumer group, and then a classic group again."""
    def subscription(*owned):
        topic = struct.pack(">ih4s", 1, 4, b"work")
        partitions = topic + struct.pack(f">i{len(owned)}i", len(owned), *owned) if owned else struct.pack(">i", 0)
        return struct.pack(">h", 1) + topic + struct.pack(">i", -1) + partitions

    def join(title, *owned):
        return broker.step(title, "JoinGroup", without=["member_id", "leader"], **classic, session_timeout_ms=30000,
                           rebalance_timeout_ms=30000,
                           protocols=[dict(name="range", metadata=subscription(*owned))])

    classic = dict(group_id="mixed", member_id="", protocol_type="consumer")
    classic["member_id"] = join("without a member id")["member_id"]
    generation = join("a classic group")["generation_id"]
    everything = struct.pack(">hih4s5ii", 0, 1, 4, b"work", 4, 0, 1, 2, 3, -1)
    broker.step("a classic group", "SyncGroup", **classic, protocol_name="range", generation_id=generation,
                assignments=[dict(member_id=classic["member_id"], assignment=everything)])
    broker.step("a classic group", "ConsumerGroupDescribe", group_ids=["mixed"])
    modern = Consumer(broker, "z", "mixed")
    modern.join("converts the group", "work")
    broker.step("both kinds of members", "ConsumerGroupDescribe", without=["member_id"], group_ids=["mixed"])
    broker.step("a classic member has to revoke", "Heartbeat", **classic, generation_id=generation)
    generation = join("a classic member of a consumer group")["generation_id"]
    broker.step("a classic member of a consumer group", "SyncGroup", **classic, protocol_name="range", generation_id=generation)
    broker.step("a classic member is stable", "Heartbeat", **classic, generation_id=generation)
    broker.step("a stale generation", "OffsetCommit", 9, **classic, generation_id_or_member_epoch=generation + 1,
                topics=offsets_for(bytes(16), 1, name="work"))
    modern.beat("gets its half")
    modern.beat("leaves", member_epoch=-1)
    broker.step("the group is classic again", "Heartbeat", **classic, generation_id=generation)
    broker.step("the group is classic again", "DescribeGroups", without=["member_id"], groups=["mixed"])
    join("the group is classic again")


def consumer_groups(broker):
    work = broker.create_topic("work", 4)
    broker.await_coordinator(0, "readers")
    refused_heartbeats(broker)
    a, b = Consumer(broker, "a", rack_id="r"), Consumer(broker, "b")

    def describe(title):
        broker.step(title, "ConsumerGroupDescribe", group_ids=["readers"], include_authorized_operations=True)

    a.join("joins", "work", "absent")
    a.beat("has nothing new")
    describe("one member")
    b.join("joins", "work", "absent")
    describe("reconciling")
    everything = a.owned
    a.beat("is told to revoke")
    a.beat("has not revoked yet", topic_partitions=everything)
    b.beat("waits")
    before = a.epoch
    a.beat("has revoked")
    a.beat("repeats a request whose response was lost", member_epoch=before)
    a.beat("claims too much with its previous epoch", member_epoch=before, topic_partitions=everything)
    a.beat("sends a higher epoch", member_epoch=a.epoch + 1)
    a.beat("sends a full request", rebalance_timeout_ms=60000, subscribed_topic_names=["work", "absent"])
    b.beat("gets its partitions")
    Consumer(broker, "c").beat("is unknown", member_epoch=1)
    describe("stable")
    member_offsets(broker, work, a)
    broker.step("consumer groups", "ListGroups", types_filter=["Consumer"], states_filter=["stable"])
    broker.step("a consumer group", "DescribeGroups", groups=["readers"])
    broker.step("a group with members", "DeleteGroups", groups_names=["readers"])
    b.join("joins again with the same id", "work", "absent")
    b.beat("leaves", member_epoch=-1)
    a.beat("gets everything back")
    broker.call("CreatePartitions", topics=[dict(name="work", count=5, assignments=None)], timeout_ms=30000)
    broker.await_partitions("work", 5)
    a.beat("gets a new partition")
    a.beat("unsubscribes", subscribed_topic_names=[])
    a.beat("has given everything up")
    a.beat("subscribes by an expression", subscribed_topic_regex="wo.k")
    resolved = broker.until(lambda response: values_of(response, "partitions"), "ConsumerGroupHeartbeat", **a.identity,
                            member_epoch=a.epoch)
    broker.note("ConsumerGroupHeartbeat: the expression is resolved", resolved)
    a.beat("leaves", member_epoch=-1)
    broker.step("empty", "ConsumerGroupDescribe", group_ids=["readers"])
    broker.step("a tool, in an empty group", "OffsetCommit", group_id="readers", topics=offsets_for(work, 6))
    broker.step("an empty group", "DeleteGroups", groups_names=["readers"])
    broker.delete_topic("work")
    broker.create_topic("work", 4)
    static_members(broker)
    mixed_group(broker)


def transactions(broker):
    ledger = broker.create_topic("ledger", 2)
    broker.await_coordinator(0, "auditors")
    broker.await_coordinator(1, "payer")
    start = broker.step("a new id", "InitProducerId", transactional_id="payer", transaction_timeout_ms=600_000)

    def producer(epoch, shift=0):
        return dict(transactional_id="payer", producer_id=start["producer_id"] + shift, producer_epoch=epoch)

    def produce(title, epoch, sequence, partition=0, version=None):
        records = batch(0x10, producer=(start["producer_id"], epoch, sequence))
        broker.step(title, "Produce", version, transactional_id="payer", **records_for(ledger, records, partition, "ledger"))

    def end(title, epoch, committed, version=None, shift=0):
        broker.step(title, "EndTxn", version, **producer(epoch, shift), committed=committed)

    def describe(title):
        found = broker.until(lambda response: "Prepare" not in repr(response), "DescribeTransactions", transactional_ids=["payer"])
        broker.note(f"DescribeTransactions: {title}", found)

    def commit(title, epoch, version=None, topic_id=ledger, **member):
        broker.step(title, "TxnOffsetCommit", version, **producer(epoch), **dict(group_id="auditors") | member,
                    topics=offsets_for(topic_id, 7, name="ledger"))

    stable = dict(groups=[dict(group_id="auditors", topics=[dict(topic_id=ledger, partition_indexes=[0])])], require_stable=True)
    end("a commit of nothing", 0, True)
    end("an abort of nothing", 0, False)
    describe("after an empty abort")
    end("the abort again", 0, False)
    produce("version 11 does not add the partition", 1, 0, version=11)
    produce("a first sequence other than 0", 1, 5, 1)
    produce("adds the partition", 1, 0)
    produce("goes on, in version 12", 1, 1, version=12)
    produce("a repeated batch", 1, 1)
    commit("version 4 does not add the group", 1, 4)
    commit("version 5 adds the group", 1, 5)
    commit("by id", 1)
    commit("an unknown id", 1, topic_id=UNKNOWN_ID)
    for version in 5, 6:
        commit(f"a generation of an unknown group in version {version}", 1, version, group_id="none", member_id="m", generation_id=3)
    broker.step("a pending offset", "OffsetFetch", **stable)
    broker.step("ongoing", "ListTransactions", state_filters=["Ongoing"])
    for pattern in "pay.*", "pay", "", "(", r"(a)\1":
        broker.step(f"the pattern {pattern!r}", "ListTransactions", transactional_id_pattern=pattern)
    end("another producer id", 1, True, shift=1)
    end("an earlier epoch", 0, True)
    end("a later epoch", 2, True)
    end("a commit", 1, True)
    describe("after a commit")
    end("the commit again", 1, True)
    end("an abort after the commit", 1, False)
    produce("a late batch", 1, 2)
    commit("a late offset", 1)
    broker.step("a committed offset", "OffsetFetch", **stable)
    produce("the next transaction, with the old sequence", 2, 2)
    produce("the next transaction", 2, 0)
    end("a late commit of the one before", 1, True)
    end("an abort", 2, False)
    describe("after an abort")
    end("a commit after the abort", 2, True)
    produce("a third transaction", 3, 0)
    epoch = broker.step("fences the open transaction", "InitProducerId", transactional_id="payer",
                        transaction_timeout_ms=600_000)["producer_epoch"]
    produce("a fenced producer", 3, 1)
    end("a fenced producer", 3, True)
    broker.step("the old protocol", "AddPartitionsToTxn", 3, v3_and_below_topics=[dict(name="ledger", partitions=[0])],
                **{f"v3_and_below_{name}": value for name, value in producer(epoch).items()})
    produce("the old protocol", epoch, 0, version=11)
    end("the old protocol", epoch, True, 4)
    describe("after the old protocol")
    broker.step("the log", "Fetch", isolation_level=1, topics=[dict(topic_id=ledger, partitions=[dict(partition_max_bytes=100_000)])])
    broker.step("the producer", "DescribeProducers", topics=[dict(name="ledger", partition_indexes=[0])])


class ShareSession:
    """A share session on partition 0 of a topic. An acknowledgement is a first offset, a last offset and types."""

    def __init__(self, broker, member_id, topic_id, group="workers"):
        self.broker = broker
        self.identity = dict(group_id=group, member_id=member_id)
        self.topic_id = topic_id
        self.epoch = 0

    def send(self, api, title, acknowledgements, **request):
        batches = [dict(first_offset=first, last_offset=last, acknowledge_types=types) for first, last, *types in acknowledgements]
        usual = dict(share_session_epoch=self.epoch,
                     topics=[dict(topic_id=self.topic_id, partitions=[dict(acknowledgement_batches=batches)])])
        response = self.broker.call(api, **self.identity | usual | request)
        self.broker.note(f"{api}: {self.identity['member_id']} {title}", response)
        self.epoch += response["error_code"] == 0

    def fetch(self, title, *acknowledgements, **request):
        self.send("ShareFetch", title, acknowledgements,
                  **dict(max_wait_ms=5000, min_bytes=1, max_records=2, batch_size=2, share_acquire_mode=1) | request)

    def acknowledge(self, title, *acknowledgements, **request):
        self.send("ShareAcknowledge", title, acknowledgements, **request)


def share_membership(broker):
    joining = dict(group_id="workers", member_id="a", subscribed_topic_names=["jobs"])
    for title, change in {"an empty group id": dict(group_id=""), "an empty member id": dict(member_id=""),
                          "an empty rack": dict(rack_id=""),
                          "no topics": dict(subscribed_topic_names=[]), "epoch -2": dict(member_epoch=-2),
                          "an unknown group": dict(member_epoch=1)}.items():
        broker.step(title, "ShareGroupHeartbeat", **joining | change)
    epoch = broker.step("a join", "ShareGroupHeartbeat", **joining)["member_epoch"]
    assigned = broker.until(lambda response: values_of(response, "partitions"), "ShareGroupHeartbeat", **joining, member_epoch=epoch)
    epoch = broker.note("ShareGroupHeartbeat: the assignment", assigned)["member_epoch"]
    broker.step("nothing new", "ShareGroupHeartbeat", group_id="workers", member_id="a", member_epoch=epoch)
    broker.step("a higher epoch", "ShareGroupHeartbeat", **joining, member_epoch=epoch + 1)
    broker.step("an unknown member", "ShareGroupHeartbeat", **joining | dict(member_id="none"), member_epoch=epoch)
    broker.step("a group and an unknown one", "ShareGroupDescribe", group_ids=["workers", "none"], include_authorized_operations=True)
    broker.step("share groups", "ListGroups", types_filter=["share"])
    broker.step("a share group", "ConsumerGroupDescribe", group_ids=["workers"])
    broker.step("a share group", "DescribeGroups", groups=["workers"])
    broker.step("a share group", "ConsumerGroupHeartbeat", **joining, rebalance_timeout_ms=1000, topic_partitions=[])
    broker.step("a share group", "JoinGroup", group_id="workers", session_timeout_ms=30000, protocol_type="consumer",
                protocols=[dict(name="a")])
    broker.step("a share group", "OffsetCommit", 9, group_id="workers", topics=offsets_for(bytes(16), 1, name="jobs"))
    broker.step("a group with members", "DeleteGroups", groups_names=["workers"])


def share_deliveries(broker, jobs):
    a, b = ShareSession(broker, "a", jobs), ShareSession(broker, "b", jobs)
    a.fetch("has no session", share_session_epoch=1)
    a.acknowledge("cannot open a session")
    a.fetch("opens a session with acknowledgements", (0, 0, ACCEPT))
    a.fetch("opens a session")
    b.fetch("gets the next records")
    a.fetch("sends a wrong epoch", share_session_epoch=7)
    a.acknowledge("accepts the records of another", (2, 2, ACCEPT))
    a.acknowledge("accepts what nobody has acquired", (5, 5, ACCEPT))
    a.acknowledge("sends overlapping batches", (0, 1, ACCEPT), (1, 1, ACCEPT))
    a.acknowledge("sends an unknown type", (0, 0, 9))
    a.acknowledge("sends too many types", (0, 1, ACCEPT, ACCEPT, ACCEPT))
    a.acknowledge("renews without saying so", (0, 0, RENEW))
    a.acknowledge("renews", (0, 0, RENEW), is_renew_ack=True)
    a.fetch("renews and asks for records", (0, 0, RENEW), is_renew_ack=True)
    a.acknowledge("accepts one and releases one", (0, 1, ACCEPT, RELEASE))
    a.fetch("gets the released record again", max_records=1)
    a.acknowledge("releases it at the delivery limit", (1, 1, RELEASE))
    a.acknowledge("acknowledges below the start", (0, 0, ACCEPT))
    b.fetch("rejects one and fetches", (2, 2, REJECT))
    b.acknowledge("closes its session", (4, 5, ACCEPT), share_session_epoch=-1)
    a.fetch("gets what the closed session had")
    a.fetch("finds nothing", (3, 3, ACCEPT), max_wait_ms=100)
    a.fetch("closes its session", share_session_epoch=-1)
    a.acknowledge("has closed its session")
    for title, topic_id, index in ("names an unknown topic", UNKNOWN_ID, 0), ("names an unknown partition", jobs, 7):
        b.fetch(title, share_session_epoch=0, max_wait_ms=0, topics=[dict(topic_id=topic_id, partitions=[dict(partition_index=index)])])
    for title, change in {"has no group": dict(group_id=None), "has no member id": dict(member_id="")}.items():
        b.fetch(title, share_session_epoch=0, **change)
    b.fetch("closes its last session", share_session_epoch=-1, topics=[])


def share_state(broker, jobs):
    """What leaders ask of the share coordinator, for a group that no leader knows."""
    def ask(title, api, **partition):
        broker.step(title, api, group_id="by-hand", topics=[dict(topic_id=jobs, partitions=[partition])])

    written = dict(state_epoch=2, leader_epoch=3, start_offset=10, delivery_complete_count=2,
                   state_batches=[dict(first_offset=12, last_offset=13, delivery_state=2, delivery_count=1)])
    for api in "ReadShareGroupState", "ReadShareGroupStateSummary", "WriteShareGroupState", "DeleteShareGroupState":
        ask("without state", api, **written)
    ask("an unknown partition", "InitializeShareGroupState", partition=7)
    ask("a start", "InitializeShareGroupState", state_epoch=2, start_offset=10)
    ask("an old state epoch", "InitializeShareGroupState", state_epoch=1)
    ask("a new leader", "ReadShareGroupState", leader_epoch=3)
    ask("an old leader", "ReadShareGroupState", leader_epoch=2)
    ask("an old leader", "WriteShareGroupState", **written | dict(leader_epoch=2))
    ask("an old state epoch", "WriteShareGroupState", **written | dict(state_epoch=1))
    ask("a batch", "WriteShareGroupState", **written)
    ask("an overlapping batch", "WriteShareGroupState",
        **written | dict(start_offset=11, state_batches=[dict(first_offset=11, last_offset=12, delivery_state=0, delivery_count=1)]))
    ask("both batches", "ReadShareGroupState", leader_epoch=3)
    ask("both batches", "ReadShareGroupStateSummary", leader_epoch=3)
    ask("with state", "DeleteShareGroupState")
    ask("after the deletion", "ReadShareGroupStateSummary", leader_epoch=3)


def share_groups(broker):
    jobs = broker.create_topic("jobs", 1)
    key = f"workers:{base64.urlsafe_b64encode(jobs).decode().rstrip('=')}:0"
    broker.await_coordinator(0, "workers")
    broker.await_coordinator(2, key)
    broker.step("a wrong key of a share partition", "FindCoordinator", key_type=2, coordinator_keys=["workers"])
    broker.configure_group("workers", share_auto_offset_reset="earliest", share_delivery_count_limit="2")
    for _ in range(6):
        broker.settled("Produce", **records_for(jobs, batch()))
    share_membership(broker)

    def offsets(title, topics=None, group="workers"):
        broker.step(title, "DescribeShareGroupOffsets", groups=[dict(group_id=group, topics=topics)])

    def alter(title, group="workers"):
        topics = [dict(topic_name=name, partitions=[dict(partition_index=index, start_offset=4) for index in (0, 7)])
                  for name in ("jobs", "none")]
        broker.step(title, "AlterShareGroupOffsets", group_id=group, topics=topics)

    def delete(title, group="workers"):
        broker.step(title, "DeleteShareGroupOffsets", group_id=group, topics=[dict(topic_name=name) for name in ("jobs", "none")])

    offsets("before the first fetch")
    share_deliveries(broker, jobs)
    offsets("after the deliveries", [dict(topic_name=name, partitions=[0]) for name in ("jobs", "none")])
    offsets("an unknown group", group="none")
    alter("a group with members")
    delete("a group with members")
    broker.step("a leave", "ShareGroupHeartbeat", group_id="workers", member_id="a", member_epoch=-1)
    alter("an empty group")
    offsets("after a reset")
    delete("an empty group")
    offsets("after the deletion")
    delete("an unknown group", "none")
    alter("a new group", "fresh")
    ShareSession(broker, "c", jobs, "fresh").fetch("starts at the new offset")
    broker.step("empty groups", "DeleteGroups", groups_names=["workers", "fresh"])
    broker.step("a deleted group", "ShareGroupDescribe", group_ids=["workers"])
    share_state(broker, jobs)


# The small APIs come first, because they list all topics and all groups with settings.
STREAMS = [small_apis, consumer_groups, transactions, share_groups]
