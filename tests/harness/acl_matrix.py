"""Walks the table of docs/security/acls.md on a broker: each request, with each operation on each type of resource.

Clients are told apart by their addresses. All names of topics begin with t, of groups with g, of transactional ids with x. The requests get
as far as their checks, and change nothing that another one looks at.
"""
import collections
import contextlib
import dataclasses
import re
import struct

from harness.clients.kafka_asker import batch
from harness.kafka_messages import APIS, Caller, default_version, errors_of, values_of
from harness.kafka_servers import WITH_FEATURES
from harness.paths import ROOT
from harness.waiting import holds_within

PAGE = ROOT / "docs/security/acls.md"
# All features are on, and members outlast the walk without heartbeats.
SETTINGS = [*WITH_FEATURES,
            *(f"group.{kind}{bound}.session.timeout.ms=900000" for kind in ("consumer", "share") for bound in ("", ".max"))]
TYPES = {"Topic": 2, "Group": 3, "Cluster": 4, "TransactionalId": 5}
OPERATIONS = {"All": 2, "Read": 3, "Write": 4, "Create": 5, "Delete": 6, "Alter": 7, "Describe": 8, "ClusterAction": 9, "DescribeConfigs": 10,
              "AlterConfigs": 11, "IdempotentWrite": 12}
SUPPORTED = {"Topic": "Read Write Create Delete Alter Describe DescribeConfigs AlterConfigs".split(),
             "Group": "Read Delete Describe DescribeConfigs AlterConfigs".split(),
             "Cluster": "Create Alter Describe ClusterAction DescribeConfigs AlterConfigs IdempotentWrite".split(),
             "TransactionalId": "Write Describe".split()}
INCLUDED_IN = {"Describe": ["Read", "Write", "Delete", "Alter"], "DescribeConfigs": ["AlterConfigs"]}
REFUSALS = {29: "Topic", 30: "Group", 31: "Cluster", 53: "TransactionalId"}
LITERAL, PREFIXED, DENY, ALLOW = 3, 4, 2, 3
CELLS = [(operation, kind) for kind, operations in SUPPORTED.items() for operation in [*operations, "All"]]


def acl(operation, kind, host, name=None, permission=ALLOW, principal="User:ANONYMOUS"):
    """A creation of CreateAcls. Without a name it covers all the resources of the walk."""
    is_literal = name is not None or kind == "Cluster"
    name = name or {"Topic": "t", "Group": "g", "Cluster": "kafka-cluster", "TransactionalId": "x"}[kind]
    return dict(resource_type=TYPES[kind], resource_name=name, resource_pattern_type=LITERAL if is_literal else PREFIXED,
                principal=principal, host=host, operation=OPERATIONS[operation], permission_type=permission)


def read_table():
    """By request: its rows, each the rights of which one is needed, and what happens otherwise."""
    table = collections.defaultdict(list)
    for request, needs, otherwise in re.findall(r"(?m)^\| ([^|]+) \| (\w+ on [^|]+) \| ([^|]+) \|$", PAGE.read_text()):
        table[request].append(([tuple(need.split(" on ")) for need in needs.split(" or ")], otherwise))
    return table


def holds(rights, operation, kind):
    return any((each, kind) in rights for each in [operation, "All", *INCLUDED_IN.get(operation, [])])


def expected(rows, rights):
    return next((otherwise for needs, otherwise in rows if not any(holds(rights, *need) for need in needs)), "passes")


@dataclasses.dataclass
class Probe:
    fields: dict
    first: int = 0  # version
    last: int = 32767
    shows: callable = None  # whether a response has what may be left out
    before: tuple = None  # the API and the fields of a request that the client sends first


def topic_probes(name, topic_id):
    def topics(*partitions, key="partitions"):
        return [{"name": name, "topic": name, "topic_id": topic_id, key: list(partitions)}]

    def produce(records, **more):
        return dict(acks=1, timeout_ms=30000, topics=topics(dict(records=records)), **more)

    def configs(kind, resource):
        return dict(resources=[dict(resource_type=kind, resource_name=resource, configuration_keys=None)], validate_only=True)

    def has_operations(response):
        return response["cluster_authorized_operations"] > 0

    fetch = dict(topics=topics(dict(partition_max_bytes=1)))
    follower = dict(replica_id=7, tags={"replica_state": (1, struct.pack(">iqb", 7, -1, 0))})
    creation = dict(name="t-new", num_partitions=1, replication_factor=1)
    return {
        "Produce": Probe(produce(batch()), 3),
        "Produce, in a transaction": Probe(produce(batch(0x10, producer=(999, 0, 0)), transactional_id="x-none"), 3),
        "Fetch": Probe(fetch),
        "Fetch, as a follower": Probe(fetch | follower),
        "Fetch, with replica id -2": Probe(fetch | dict(replica_id=-2, tags={"replica_state": (1, struct.pack(">iqb", -2, -1, 0))})),
        "ListOffsets": Probe(dict(replica_id=-1, topics=topics(dict(timestamp=-1)))),
        "OffsetForLeaderEpoch": Probe(dict(topics=topics({}))),
        "DeleteRecords": Probe(dict(topics=topics({}), timeout_ms=30000)),
        "DescribeProducers": Probe(dict(topics=topics(0, key="partition_indexes"))),
        "Metadata": Probe(dict(topics=[dict(name=name)], allow_auto_topic_creation=False)),
        "Metadata, by topic id": Probe(dict(topics=[dict(name=None, topic_id=topic_id)]), 12),
        "Metadata, of all topics": Probe(dict(topics=None), 1, shows=lambda response: "t" in values_of(response, "name")),
        "Metadata, creating a topic": Probe(dict(topics=[dict(name="t is no name")])),
        "Metadata, operations on the cluster": Probe(dict(include_cluster_authorized_operations=True), 8, 10, has_operations),
        "DescribeCluster, operations on the cluster": Probe(dict(include_cluster_authorized_operations=True), shows=has_operations),
        "CreateTopics": Probe(dict(topics=[creation | dict(name=name, replication_factor=9)])),
        "CreateTopics, settings in the answer": Probe(dict(topics=[creation], validate_only=True), 5,
                                                      shows=lambda response: response["topics"][0]["configs"]),
        "CreatePartitions": Probe(dict(topics=[dict(name=name, count=1, assignments=None)], timeout_ms=30000)),
        "DeleteTopics": Probe(dict(topics=[dict(name="t-none")], topic_names=["t-none"], timeout_ms=30000)),
        **{f"{api}, of {whom}": Probe(configs(*resource)) for api in ("DescribeConfigs", "AlterConfigs", "IncrementalAlterConfigs")
           for whom, resource in (("a topic", (2, name)), ("brokers", (4, "")))},
    }


def group_probes(name, topic_id):
    def offset_fetch(topics):
        return dict(group_id="g", topics=topics, groups=[dict(group_id="g", topics=topics)])

    def coordinator(kind, key):
        return dict(key_type=kind, key=key, coordinator_keys=[key])

    member = dict(group_id="g", member_id="m", members=[dict(member_id="m")], protocol_type="p", protocol_name="n")
    offsets = dict(group_id="g", topics=[dict(name=name, topic_id=topic_id, partitions=[dict(partition_index=1)])])
    producer = dict(transactional_id="x-none", producer_id=999)
    partitions = [dict(name=name, partitions=[0])]
    return {
        "FindCoordinator, of a group": Probe(coordinator(0, "g")),
        "FindCoordinator, of a transaction": Probe(coordinator(1, "x"), 1),
        "JoinGroup": Probe(member | dict(session_timeout_ms=1)),
        **{api: Probe(member) for api in ("SyncGroup", "Heartbeat", "LeaveGroup")},
        "OffsetCommit": Probe(offsets),
        "OffsetFetch": Probe(offset_fetch([dict(name=name, topic_id=topic_id, partition_indexes=[0])])),
        "OffsetFetch, of all topics": Probe(offset_fetch(None), 2, shows=lambda response: values_of(response, "partition_index")),
        "OffsetDelete": Probe(offsets),
        "DescribeGroups": Probe(dict(groups=["g"])),
        "ListGroups": Probe({}, shows=lambda response: "g" in values_of(response, "group_id")),
        "DeleteGroups": Probe(dict(groups_names=["g-none"])),
        "InitProducerId, idempotent": Probe(dict(transactional_id=None, transaction_timeout_ms=1000)),
        "InitProducerId, transactional": Probe(dict(transactional_id="x-none", transaction_timeout_ms=-5)),
        "AddPartitionsToTxn": Probe(dict(v3_and_below_transactional_id="x-none", v3_and_below_topics=partitions), 0, 3),
        "AddPartitionsToTxn, from a broker": Probe(dict(transactions=[producer | dict(verify_only=True, topics=partitions)]), 4),
        "AddOffsetsToTxn": Probe(producer | dict(group_id="g")),
        "TxnOffsetCommit": Probe(producer | offsets),
        "EndTxn": Probe(producer),
        "WriteTxnMarkers": Probe(dict(markers=[dict(topics=[dict(name="t-none", partition_indexes=[0])])])),
        "DescribeTransactions": Probe(dict(transactional_ids=["x"]), shows=lambda response: "t" in values_of(response, "topic")),
        "ListTransactions": Probe({}, shows=lambda response: "x" in values_of(response, "transactional_id")),
    }


def cluster_probes(name):
    nothing = dict(resource_type_filter=2, resource_name_filter="none", principal_filter=None, host_filter=None, operation=1, permission_type=1)
    quota = dict(entity=[dict(entity_type="user", entity_name="u")], ops=[dict(key="producer_byte_rate", value=1e9)])
    stale = dict(controller_epoch=-1, broker_id=99)
    return {
        "DescribeAcls": Probe(nothing),
        "CreateAcls": Probe(dict(creations=[acl("Read", "Cluster", "*", "another-cluster")])),
        "DeleteAcls": Probe(dict(filters=[nothing])),
        "DescribeClientQuotas": Probe({}),
        "AlterClientQuotas": Probe(dict(entries=[quota], validate_only=True)),
        "DescribeUserScramCredentials": Probe(dict(users=[dict(name="u")])),
        "AlterUserScramCredentials": Probe(dict(deletions=[dict(name="u", mechanism=1)])),
        "DescribeLogDirs": Probe(dict(topics=None), 3),  # earlier versions have no place for the error
        "AlterReplicaLogDirs": Probe(dict(dirs=[dict(path="/none", topics=[dict(name=name, partitions=[0])])])),
        "ElectLeaders": Probe(dict(topic_partitions=[dict(topic=name, partitions=[0])])),
        "ListPartitionReassignments": Probe({}),
        "UpdateFeatures": Probe(dict(feature_updates=[dict(feature="none", max_version_level=1)])),
        "AlterPartitionReassignments": Probe(dict(topics=[dict(name=name, partitions=[{}])])),
        "ControlledShutdown": Probe(stale, 1),  # version 0 has a header of its own
        **{api: Probe(stale) for api in ("LeaderAndIsr", "StopReplica", "UpdateMetadata", "AlterPartition", "AllocateProducerIds")},
    }


def kafka_4_probes(name, topic_id):
    """The requests that Kafka 3.9 does not serve."""
    def share_offsets(topics):
        return dict(groups=[dict(group_id="g-share", topics=topics)])

    heartbeat = dict(group_id="g-none", member_id="m", member_epoch=1, subscribed_topic_names=[name])
    session = dict(group_id="g-share", member_id="m", topics=[dict(topic_id=topic_id, partitions=[{}])])
    state = dict(group_id="g-none", topics=[dict(topic_id=bytes(range(16)), partitions=[{}])])
    settings = dict(resources=[dict(resource_type=32, resource_name="g", configuration_keys=None)], validate_only=True)
    return {
        "DescribeTopicPartitions": Probe(dict(topics=[dict(name=name)])),
        "DescribeTopicPartitions, of all topics": Probe({}, shows=lambda response: "t" in values_of(response, "name")),
        "DescribeQuorum": Probe({}),
        "ListConfigResources": Probe({}),
        **{f"{api}, of a group": Probe(settings) for api in ("DescribeConfigs", "AlterConfigs", "IncrementalAlterConfigs")},
        "FindCoordinator, of a share partition": Probe(dict(key_type=2, coordinator_keys=[f"g:{'A' * 21}Q:0"]), 6),
        "ConsumerGroupHeartbeat": Probe(heartbeat),
        "ConsumerGroupDescribe": Probe(dict(group_ids=["g-consumer"])),
        "ShareGroupHeartbeat": Probe(heartbeat),
        "ShareGroupDescribe": Probe(dict(group_ids=["g-share"])),
        "ShareFetch": Probe(session | dict(max_records=1)),
        "ShareAcknowledge": Probe(session | dict(share_session_epoch=1, topics=[dict(topic_id=topic_id, partitions=[dict(
            acknowledgement_batches=[dict(acknowledge_types=[2])])])]), before=("ShareFetch", session | dict(topics=[]))),
        "DescribeShareGroupOffsets": Probe(share_offsets([dict(topic_name=name, partitions=[0])])),
        "DescribeShareGroupOffsets, of all topics": Probe(share_offsets(None), shows=lambda response: values_of(response, "topic_name")),
        "AlterShareGroupOffsets": Probe(dict(group_id="g-idle", topics=[dict(topic_name=name, partitions=[{}])])),
        "DeleteShareGroupOffsets": Probe(dict(group_id="g-idle", topics=[dict(topic_name=name)])),
        **{api: Probe(state) for api in ("InitializeShareGroupState", "ReadShareGroupState", "WriteShareGroupState",
                                         "DeleteShareGroupState", "ReadShareGroupStateSummary")},
    }


def probes(name, topic_id):
    return topic_probes(name, topic_id) | group_probes(name, topic_id) | cluster_probes(name) | kafka_4_probes(name, topic_id)


def until_served(caller, api, version=None, **request):
    """Coordinators and leaders take a moment."""
    responses = []
    if not holds_within(lambda: responses.append(caller.call(api, version, **request)) or not errors_of(responses[-1]), 60):
        raise RuntimeError(f"{api}: {responses[-1]}")
    return responses[-1]


def prepare(admin):
    """Makes the topic t, an offset of the group g, and an open transaction x. Returns the id of the topic."""
    until_served(admin, "CreateTopics", topics=[dict(name="t", num_partitions=2, replication_factor=1)])
    for kind, key in enumerate("gx"):
        until_served(admin, "FindCoordinator", 3, key_type=kind, key=key)
    until_served(admin, "OffsetCommit", 8, group_id="g", topics=[dict(name="t", partitions=[{}])])
    producer = until_served(admin, "InitProducerId", transactional_id="x", transaction_timeout_ms=900_000)
    until_served(admin, "AddPartitionsToTxn", 3, v3_and_below_transactional_id="x", v3_and_below_producer_id=producer["producer_id"],
                 v3_and_below_producer_epoch=producer["producer_epoch"], v3_and_below_topics=[dict(name="t", partitions=[1])])
    return until_served(admin, "Metadata", topics=[dict(name="t")])["topics"][0]["topic_id"]


def prepare_kafka_4(admin):
    """Makes a consumer group and a share group with a member that has partitions of t, and an empty share group."""
    def is_assigned(api, member):
        response = until_served(admin, api, **member)
        member.update(member_epoch=response["member_epoch"], topic_partitions=None)
        return values_of(response, "partitions")

    for api, group in ("ConsumerGroupHeartbeat", "g-consumer"), ("ShareGroupHeartbeat", "g-share"):
        member = dict(group_id=group, member_id="m", rebalance_timeout_ms=900_000, subscribed_topic_names=["t"], topic_partitions=[])
        if not holds_within(lambda api=api, member=member: is_assigned(api, member), 60):
            raise RuntimeError(f"the member of {group} got no partitions")
    until_served(admin, "AlterShareGroupOffsets", group_id="g-idle", topics=[dict(topic_name="t", partitions=[{}])])


def rights_to_try(rows):
    """For each row: every single right and none, beside what the other rows need."""
    for row in rows:
        others = frozenset(other[0][0] for other in rows if other is not row)
        yield from (others, *(others | {cell} for cell in CELLS))
    yield frozenset()


def outcome(response, probe):
    refusals = sorted(REFUSALS[code] for code in errors_of(response) if code in REFUSALS)
    return " and ".join(refusals) or ("left out" if probe.shows and not probe.shows(response) else "passes")


def check_request(checks, clients, request, rows, probe, served):
    """Each cell in the latest version; in the others, the rights that the rows name, all of them or all but one."""
    api = request.partition(",")[0]
    versions = [version for version in APIS[api].versions if probe.first <= version <= probe.last and version in served[APIS[api].key]]
    needed = frozenset(needs[0] for needs, _ in rows)
    cases = {(versions[-1], rights) for rights in rights_to_try(rows)}
    cases |= {(version, rights) for version in versions for rights in (needed, *(needed - {right} for right in needed))}
    wrong = []
    for version, rights in cases:
        if probe.before:
            clients[rights].call(probe.before[0], **probe.before[1])
        found = outcome(clients[rights].call(api, version, **probe.fields), probe)
        if found != expected(rows, rights):
            wrong.append(f"version {version} with {sorted(rights)}: {found}, not {expected(rows, rights)}")
    checks.check(f"{request}: {len(cases)} cells", not wrong, "; ".join(sorted(wrong)[:4]))


def check_authorized_operations(checks, clients, is_ours):
    supported = SUPPORTED if is_ours else SUPPORTED | {"Group": ["Read", "Delete", "Describe"]}  # groups of Kafka 3.9 have no settings
    asked = {"Topic": ("Metadata", "topic_authorized_operations", dict(topics=[dict(name="t")], include_topic_authorized_operations=True)),
             "Group": ("DescribeGroups", "authorized_operations", dict(groups=["g"], include_authorized_operations=True)),
             "Cluster": ("DescribeCluster", "cluster_authorized_operations", dict(include_cluster_authorized_operations=True))}
    for kind, (api, field, request) in asked.items():
        cells = [frozenset({cell}) for cell in CELLS if holds({cell}, "Describe", kind)]
        checks.equal(f"authorized operations of {api}", [values_of(clients[rights].call(api, **request), field) for rights in cells],
                     [[sum(1 << OPERATIONS[each] for each in supported[kind] if holds(rights, each, kind))] for rights in cells])


def check_nothing_is_revealed(checks, clients, requests, topic_id):
    """To a client with all rights but those on topics and on the cluster, a topic looks like one that is not there."""
    stranger = clients[frozenset({("All", "Group"), ("All", "TransactionalId")})]
    present, absent = probes("t", topic_id), probes("t-absent", topic_id)
    differing = []
    for request in (each for each in requests if not present[each].before):
        api = request.partition(",")[0]
        version = min(default_version(api), present[request].last, 12)  # topics by name
        shown = [repr(stranger.call(api, version, **probe[request].fields)).replace("t-absent", "t") for probe in (present, absent)]
        if len({re.sub(r"Request\(processor.*?envelope", "", each) for each in shown}) > 1:  # Java describes the request
            differing.append(shown)
    checks.equal("no answer tells whether a forbidden topic exists", differing, [])
    by_id = dict(topics=[dict(name=None, topic_id=topic_id)], timeout_ms=30000)
    for api in ("Metadata", "DeleteTopics"):
        response = stranger.call(api, **by_id)
        checks.equal(f"{api} keeps the name of a forbidden topic id", (errors_of(response), values_of(response, "name")), ({29}, [None]))
    response = clients[frozenset({("Describe", "Topic")})].call("DeleteTopics", **by_id)
    checks.equal("who may describe it learns the name", (errors_of(response), values_of(response, "name")), ({29}, ["t"]))


def walk(checks, port, is_ours=True):
    """127.0.0.1 has all rights. A broker of ours has the SETTINGS."""
    table = read_table()
    all_rights = {rights for rows in table.values() for rights in rights_to_try(rows)} | {frozenset({("All", "Group"), ("All", "TransactionalId")})}
    hosts = {rights: f"127.1.{number // 200}.{number % 200 + 1}" for number, rights in enumerate(all_rights)}
    with contextlib.ExitStack() as stack:
        admin = stack.enter_context(Caller(port))
        topic_id = prepare(admin)
        served = {api["api_key"]: range(api["min_version"], api["max_version"] + 1) for api in admin.call("ApiVersions", 2)["api_keys"]}
        if is_ours:
            prepare_kafka_4(admin)
            named = re.findall(r"\w+", " ".join(re.findall(r"(?m)^\| ([^|]+)", PAGE.read_text())))
            checks.equal("served APIs that the page lacks", [name for name, api in APIS.items() if api.key in served and name not in named], [])
        until_served(admin, "CreateAcls", creations=[acl(*right, host) for rights, host in hosts.items() for right in rights])
        clients = {rights: stack.enter_context(Caller(port, source=host)) for rights, host in hosts.items()}
        all_probes = probes("t", topic_id)
        checks.equal("the table has a row for each probe", sorted(table), sorted(all_probes))
        requests = [request for request in table if APIS[request.partition(",")[0]].key in served]
        if not is_ours:  # the page names this difference: Kafka requires Read, as for a consumer
            table["Fetch, with replica id -2"] = table["Fetch"]
            requests = [request for request in requests if request not in kafka_4_probes("t", topic_id)]
        for request in requests:
            check_request(checks, clients, request, table[request], all_probes[request], served)
        check_authorized_operations(checks, clients, is_ours)
        check_nothing_is_revealed(checks, clients, requests, topic_id)
