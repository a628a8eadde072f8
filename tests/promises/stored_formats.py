#!/usr/bin/env python3
"""Data directories that earlier releases wrote open whole, and take new writes.

Usage: stored_formats.py BIN_DIRECTORY               checks every archive in formats/
       stored_formats.py BIN_DIRECTORY --record N    writes formats/N.tar.xz with the programs of stored format N; a release is N.COMMIT

An archive has the data of one coordinator and one broker twice: after kill -9 and after a clean stop. Beside them is expected.json,
which is what clients read from the programs that wrote the data. From format 7 on, it also has the directory that is their bucket.
"""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile

from kazoo.client import KazooClient
from kazoo.security import make_acl, make_digest_acl

from harness.faults.journals import USE_JOURNAL, has_journal
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import Broker, Checks
from harness.servers.registry_process import Registry, avro_record
from harness.servers.tiered_site import EARLIEST_LOCAL, TIERING, Directory
from harness.waiting import holds_within
from harness.zk_servers import Server

HERE = pathlib.Path(__file__).resolve().parent
STATES = ("killed", "stopped")
BROKER_SETTINGS = ["zookeeper.session.timeout.ms=2000", "zookeeper.connection.timeout.ms=18000",
                   "offsets.topic.num.partitions=2", "offsets.retention.minutes=2147483647",
                   "transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1",
                   "transaction.state.log.min.isr=1", "log.cleaner.backoff.ms=100", "log.index.interval.bytes=200"]
ALL_ACLS = dict(resource_type_filter=1, resource_name_filter=None, pattern_type_filter=1, principal_filter=None, host_filter=None,
                operation=1, permission_type=1)
AUTHORIZER = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"]
FEATURES = ["millrace.new.cluster.features=true", "share.coordinator.state.topic.num.partitions=1",
            "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"]
LINKS = ["password.encoder.secret=stored-formats"]
SCRUB = ["millrace.log.scrub.interval.ms=10000"]
GROUP_RESOURCE = 32
SCHEMAS = {"AVRO": '"string"', "JSON": '{"type":"string"}', "PROTOBUF": 'syntax = "proto3";\n\nmessage Note {\n  string text = 1;\n}\n'}


class Servers:
    """A coordinator and a broker on the directories coordinator/data and broker/data below a root."""

    def __init__(self, binaries, root, number, settings=()):
        self.binaries = binaries
        self.root = root
        self.number = number
        self.bucket = Directory(root / "bucket")
        self.coordinator = Server([binaries / "millrace-coordinator"], root / "coordinator", root / "coordinator/data",
                                  ["tickTime=250", "snapCount=100", "preAllocSize=64"])
        self.broker = Broker([binaries / "millrace-broker"], root / "broker", self.coordinator.address, 0,
                             [*BROKER_SETTINGS, *settings] + (AUTHORIZER if number >= 2 else []) + (USE_JOURNAL if number >= 3 else []) +
                             (LINKS if number >= 6 else []) + ([*TIERING, *self.bucket.properties()] if number >= 7 else []) +
                             (SCRUB if number >= 10 else []))

    def __enter__(self):
        with contextlib.ExitStack() as undo:
            undo.push(self)
            self.coordinator.start()
            self.broker.start()
            undo.pop_all()
        return self

    def __exit__(self, *_):
        self.broker.kill()
        self.coordinator.kill()

    @contextlib.contextmanager
    def zookeeper(self):
        client = KazooClient(self.coordinator.address, auth_data=[("digest", "owner:secret")])
        client.start()
        try:
            yield client
        finally:
            client.stop()

    def call(self, name, version=None, /, **request):
        """Asks until the answer has no error: coordinators of groups are loaded after the start."""
        answers = []

        def succeeds():
            with Caller(self.broker.port) as caller:
                answers.append(caller.call(name, version, **request))
            return not errors_of(answers[-1])
        assert holds_within(succeeds), f"{name}: {answers[-1]}"
        return answers[-1]

    def levels(self):
        shown = subprocess.run([self.binaries / "kafka-features.sh", "--bootstrap-server", self.broker.address, "describe"], text=True,
                               capture_output=True, timeout=30, check=True).stdout
        return {name: int(level) for name, level in re.findall(r"Feature: (\S+).*FinalizedVersionLevel: ([1-9])", shown)}

    def link(self, *words):
        return subprocess.run([self.binaries / "millrace", "link", *words, "--bootstrap-server", self.broker.address], text=True,
                              capture_output=True, timeout=30, check=True).stdout

    def kcat(self, *words, lines=None):
        return subprocess.run(["kcat", "-b", self.broker.address, *words], input=lines, text=True, capture_output=True, timeout=30,
                              check=True).stdout

    def produce(self, topic, numbers, *words):
        self.kcat("-P", "-t", topic, "-K:", "-H", "origin=test", "-X", "batch.num.messages=5", *words,
                  lines="".join(f"key-{number % 7}:value-{number}\n" for number in numbers))

    def records(self, topic, isolation="read_committed"):
        return sorted(self.kcat("-C", "-t", topic, "-e", "-q", "-X", f"isolation.level={isolation}", "-X", "fetch.wait.max.ms=10",
                                "-X", "check.crcs=true", "-f", "%p %o %T %k %s %h\n").splitlines())

    def offset(self, topic, which):
        return values_of(self.call("ListOffsets", 9, replica_id=-1, topics=[dict(name=topic, partitions=[
            dict(partition_index=0, timestamp=which)])]), "offset")[0]

    def create(self, topic, partitions=1, **settings):
        configs = [dict(name=name.replace("_", "."), value=value) for name, value in settings.items()]
        wanted = dict(name=topic, num_partitions=partitions, replication_factor=1, configs=configs)
        self.call("CreateTopics", timeout_ms=10000, topics=[wanted])


def fill_tree(servers):
    with servers.zookeeper() as tree:
        tree.create("/app/private", b"secret", makepath=True)
        tree.set_acls("/app/private", [make_digest_acl("owner", "secret", all=True), make_acl("ip", "10.0.0.0/8", read=True)])
        for number in range(150):  # above snapCount, so that a snapshot and a log are both needed
            tree.create("/app/queue/item-", bytes([number]) * 3, sequence=True, makepath=True)
        changes = tree.transaction()
        changes.delete("/app/queue/item-0000000007")
        changes.set_data("/app/queue", "größer".encode())
        changes.commit()


def fill_logs(servers):
    servers.create("plain", 2, segment_bytes="1024", max_message_bytes="50000")
    servers.produce("plain", range(100), "-X", "enable.idempotence=true")
    for codec in ("gzip", "snappy", "lz4", "zstd"):
        servers.produce("plain", range(10), "-z", codec)
    servers.call("FindCoordinator", 0, key="readers")
    offsets = [dict(partition_index=0, committed_offset=17, committed_metadata="note")]
    servers.call("OffsetCommit", 6, group_id="readers", topics=[dict(name="plain", partitions=offsets)])


def abort_and_commit(servers, topic, transactional_id):
    """The topic has ten records before, and twenty committed ones afterwards."""
    command = ["kcat", "-b", servers.broker.address, "-P", "-t", topic, "-X", f"transactional.id={transactional_id}",
               "-X", "batch.num.messages=5"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as aborted:
        aborted.stdin.write(f"{'aborted ' * 10}\n" * 30)
        aborted.stdin.flush()
        assert holds_within(lambda: len(servers.records(topic, "read_uncommitted")) > 10)
        aborted.kill()
    servers.produce(topic, range(10, 20), "-X", f"transactional.id={transactional_id}")  # aborts the transaction of its predecessor
    assert holds_within(lambda: len(servers.records(topic)) == 20)


def fill_format_2(servers):
    """What the programs of format 1 could not store: compacted logs, transactions, ACLs, quotas."""
    servers.create("compacted", segment_bytes="512", cleanup_policy="compact", min_cleanable_dirty_ratio="0")
    servers.produce("compacted", range(100))
    assert holds_within(lambda: len(servers.records("compacted")) < 25)
    servers.create("transactions", segment_bytes="2048")
    servers.produce("transactions", range(10), "-X", "transactional.id=committed")
    abort_and_commit(servers, "transactions", "aborted")
    rule = dict(resource_type=2, resource_name="plain", resource_pattern_type=3, principal="User:reader", host="*", operation=3,
                permission_type=3)
    servers.call("CreateAcls", creations=[rule])
    quota = dict(entity=[dict(entity_type="user", entity_name="reader")], ops=[dict(key="consumer_byte_rate", value=1e6)])
    servers.call("AlterClientQuotas", entries=[quota])


def fill_queue(servers, topic_id, group="workers"):
    """Of ten records, the first three are accepted and the fifth is rejected."""
    start = dict(name="share.auto.offset.reset", config_operation=0, value="earliest")
    servers.call("IncrementalAlterConfigs", resources=[dict(resource_type=GROUP_RESOURCE, resource_name=group, configs=[start])])
    member = dict(group_id=group, member_id="worker")
    assert holds_within(lambda: values_of(servers.call("ShareGroupHeartbeat", **member, subscribed_topic_names=["queue"]), "partitions"))
    with Caller(servers.broker.port) as caller:
        topics = [dict(topic_id=topic_id, partitions=[dict(partition_index=0)])]
        assert holds_within(lambda: values_of(caller.call("ShareFetch", **member, max_wait_ms=500, min_bytes=1, max_records=10,
                                                          batch_size=10, topics=topics), "first_offset"))
        topics[0]["partitions"][0]["acknowledgement_batches"] = [dict(first_offset=0, last_offset=2, acknowledge_types=[1]),
                                                                 dict(first_offset=4, last_offset=4, acknowledge_types=[3])]
        answer = caller.call("ShareAcknowledge", **member, share_session_epoch=-1, topics=topics)
        assert not errors_of(answer), answer
    servers.call("ShareGroupHeartbeat", **member, member_epoch=-1)


def fill_format_4(servers):
    """What needs feature levels: a consumer group with a member, a queue, settings of a group, a transaction of version 2."""
    servers.create("queue")
    servers.produce("queue", range(10))
    servers.call("ConsumerGroupHeartbeat", group_id="modern", member_id="reader", rebalance_timeout_ms=60000,
                 subscribed_topic_names=["plain"], topic_partitions=[])
    fill_queue(servers, servers.call("Metadata", 12, topics=[dict(name="queue")])["topics"][0]["topic_id"])
    granted = servers.call("InitProducerId", transactional_id="second", transaction_timeout_ms=60000)
    producer = dict(transactional_id="second", producer_id=granted["producer_id"], producer_epoch=granted["producer_epoch"])
    offsets = [dict(name="plain", partitions=[dict(partition_index=1, committed_offset=9)])]
    servers.call("TxnOffsetCommit", 5, **producer, group_id="modern", topics=offsets)
    servers.call("EndTxn", 5, **producer, committed=True)
    assert holds_within(lambda: values_of(servers.call("OffsetFetch", 5, group_id="modern", topics=None), "committed_offset"))


def fill_format_6(servers):
    """A paused link with a secret, one mirror topic and one that was failed over."""
    with Servers(servers.binaries, servers.root / "source", 1) as source:
        for topic in ("mirrored", "taken"):
            source.create(topic)
            source.produce(topic, range(10), "-X", "transactional.id=copied")
        secret = servers.root / "source.properties"
        secret.write_text("ssl.key.password=unused\n")
        servers.link("create", "old", "--source", source.broker.address, "--topics", "mirrored|taken", "--source-config", secret)
        servers.link("status", "old", "--wait")
        servers.link("pause", "old")
    servers.link("failover", "old", "--topics", "taken")
    servers.produce("taken", range(10, 20), "-X", "enable.idempotence=true")


def has_one_segment(servers):
    return len(list((servers.broker.data / "tiered-0").glob("*.log"))) == 1


def fill_format_7(servers):
    """A tiered topic with an aborted transaction, and with so many segments that its manifest has a page."""
    servers.create("tiered", segment_bytes="550", remote_storage_enable="true", local_retention_bytes="1")
    servers.produce("tiered", range(10))
    abort_and_commit(servers, "tiered", "tiering")
    servers.produce("tiered", range(270), "-X", "enable.idempotence=true", "-X", "batch.num.messages=1", "-H", f"padding={'-' * 200}")
    assert holds_within(lambda: has_one_segment(servers) and sum("/manifests/" in key for key in servers.bucket.objects()) == 1, 60)
    assert any("/pages/" in key for key in servers.bucket.objects())


def fill_format_9(servers):
    """A record that waits for its dead letter, and schemas of which the one with the highest id is deleted permanently."""
    settings = [dict(name=f"errors.deadletterqueue.{name}", config_operation=0, value=value)
                for name, value in (("topic.name", "dlq.queue"), ("copy.record.enable", "true"))]
    servers.call("IncrementalAlterConfigs", resources=[dict(resource_type=GROUP_RESOURCE, resource_name="careful", configs=settings)])
    fill_queue(servers, servers.call("Metadata", 12, topics=[dict(name="queue")])["topics"][0]["topic_id"], "careful")
    with contextlib.ExitStack() as stack:
        registry = Registry(stack, servers.binaries, servers.root, servers.broker.address)
        for kind, schema in SCHEMAS.items():
            registry.ask(f"POST /subjects/{kind}/versions", {"schemaType": kind, "schema": schema})
        assert registry.register("gone", avro_record("Gone")) == 4
        registry.ask("DELETE /subjects/gone")
        registry.ask("DELETE /subjects/gone?permanent=true")
        settings = [dict(name=name, config_operation=0, value=value)
                    for name, value in (("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0"))]
        servers.call("IncrementalAlterConfigs", resources=[dict(resource_type=2, resource_name="_schemas", configs=settings)])
        registry.ask("PUT /config/AVRO", {"compatibility": "FULL"})
        assert holds_within(lambda: "Gone" not in str(servers.records("_schemas"))), "compaction removes the deleted schema"
        # The records are compared later, so the cleaner has to leave them alone from here on.
        settings = [dict(name="min.compaction.lag.ms", config_operation=0, value=str(1 << 50))]
        servers.call("IncrementalAlterConfigs", resources=[dict(resource_type=2, resource_name="_schemas", configs=settings)])


def check_format_9(checks, what, servers):
    servers.create("dlq.queue", errors_deadletterqueue_group_enable="true")
    checks.equal(f"{what}: the rejected record is not delivered again", queued_offsets(servers, "careful"), [3, 5, 6, 7, 8, 9])
    letters = holds_within(lambda: servers.records("dlq.queue")) or []
    checks.equal(f"{what}: it gets its dead letter", [line.split()[3:5] for line in letters], [["key-4", "value-4"]])
    with contextlib.ExitStack() as stack:
        registry = Registry(stack, servers.binaries, servers.root, servers.broker.address)
        stored = [registry.ask(f"GET /subjects/{subject}/versions/1") for subject in registry.ask("GET /subjects?deleted=true")]
        checks.equal(f"{what}: the schemas", [(one["id"], one["schema"]) for one in stored], list(enumerate(SCHEMAS.values(), 1)))
        checks.equal(f"{what}: their configuration", registry.ask("GET /config/AVRO")["compatibilityLevel"], "FULL")
        checks.equal(f"{what}: the deleted id is not given out again", registry.register("new", avro_record("New")), 5)


def check_tier(checks, what, servers):
    """The way back reads the stored state of the producers. Most records are deleted before it, which keeps the test short."""
    local_start = servers.offset("tiered", EARLIEST_LOCAL)
    servers.produce("tiered", range(20), "-X", "enable.idempotence=true")
    checks.check(f"{what}: the uploads go on", holds_within(lambda: servers.offset("tiered", EARLIEST_LOCAL) > local_start))
    start = local_start - 25  # within the page
    servers.call("DeleteRecords", timeout_ms=10000, topics=[dict(name="tiered", partitions=[dict(partition_index=0, offset=start)])])
    records = servers.records("tiered")
    off = dict(name="remote.storage.enable", config_operation=0, value="false")
    servers.call("IncrementalAlterConfigs", resources=[dict(resource_type=2, resource_name="tiered", configs=[off])])
    checks.check(f"{what}: the remote part comes back", holds_within(lambda: servers.offset("tiered", EARLIEST_LOCAL) == start))
    checks.equal(f"{what}: with the same records", (servers.records("tiered"), len(records) > 25), (records, True))


def check_links(checks, what, servers):
    (link,) = json.loads(servers.link("status", "--json", "--partitions"))["links"]
    checks.equal(f"{what}: the link", (link["name"], link["state"], link["problems"]), ("old", "paused", []))
    checks.equal(f"{what}: its topics", [(topic["name"], topic["state"], topic["partitions"][0]["cut_over_offset"])
                                         for topic in link["topics"]], [("mirrored", "paused", None), ("taken", "failed-over", 11)])
    servers.link("failover", "old")
    servers.produce("mirrored", range(10), "-X", "enable.idempotence=true")
    checks.equal(f"{what}: the mirror can be failed over", len(servers.records("mirrored")), 20)


def queued_offsets(servers, group="workers"):
    """Acquires the records that the queue has yet to deliver."""
    def deliverable():
        with Caller(servers.broker.port) as caller:
            topics = [dict(topic_id=topic_id, partitions=[dict(partition_index=0)])]
            answer = caller.call("ShareFetch", group_id=group, member_id="checker", max_wait_ms=500, min_bytes=1, max_records=10,
                                 batch_size=10, topics=topics)
        return [offset for ranges in values_of(answer, "acquired_records") for one in ranges
                for offset in range(one["first_offset"], one["last_offset"] + 1)]

    topic_id = servers.call("Metadata", 12, topics=[dict(name="queue")])["topics"][0]["topic_id"]
    return holds_within(deliverable)


def fill_journal(servers):
    """Returns a segment and its synced size. Its other records are durable only in the journal."""
    servers.create("journaled")
    servers.produce("journaled", range(1))
    segment = servers.broker.data / "journaled-0" / f"{0:020}.log"
    synced_bytes = segment.stat().st_size
    servers.produce("journaled", range(1, 20))
    assert has_journal(servers.broker.data)
    return segment, synced_bytes


def read_tree(tree, path):
    data, stat = tree.get(path)
    nodes = {path: [data.hex(), list(stat), [[acl.perms, *acl.id] for acl in tree.get_acls(path)[0]]]}
    for child in tree.get_children(path):
        nodes |= read_tree(tree, f"{path}/{child}")
    return nodes


def read_all(servers):
    """Everything that was stored, as clients see it."""
    with servers.zookeeper() as tree:
        found = {"znodes": read_tree(tree, "/app")}
    metadata = servers.call("Metadata", 12, topics=None)
    found["cluster id"] = metadata["cluster_id"]
    for topic in metadata["topics"]:
        name = topic["name"]
        found[f"id and partitions of {name}"] = [topic["topic_id"].hex(), len(topic["partitions"])]
        if not name.startswith("__"):
            found[f"records of {name}"] = servers.records(name)
            resource = dict(resource_type=2, resource_name=name, configuration_keys=None)
            settings = servers.call("DescribeConfigs", resources=[resource])["results"][0]["configs"]
            found[f"settings of {name}"] = {one["name"]: one["value"] for one in settings if one["config_source"] == 1}
    found["offsets"] = servers.call("OffsetFetch", 5, group_id="readers", topics=None)["topics"]
    if servers.number >= 2:
        found["aborted records"] = servers.records("transactions", "read_uncommitted")
        found["transactions"] = servers.call("DescribeTransactions", transactional_ids=["aborted", "committed"])["transaction_states"]
        found["ACLs"] = servers.call("DescribeAcls", **ALL_ACLS)["resources"]
        found["quotas"] = servers.call("DescribeClientQuotas")["entries"]
    if servers.number >= 4:
        found["levels"] = servers.levels()
        group = servers.call("ConsumerGroupDescribe", group_ids=["modern"])
        found["consumer group"] = [values_of(group, name) for name in ("group_epoch", "member_id", "member_epoch", "partitions")]
        found["offsets of the consumer group"] = servers.call("OffsetFetch", 5, group_id="modern", topics=None)["topics"]
        found["share group"] = values_of(servers.call("ShareGroupDescribe", group_ids=["workers"]), "group_state")
        settings = servers.call("DescribeConfigs", resources=[dict(resource_type=GROUP_RESOURCE, resource_name="workers",
                                                                   configuration_keys=["share.auto.offset.reset"])])
        found["settings of the share group"] = values_of(settings["results"][0]["configs"], "value")
        found["transaction of version 2"] = servers.call("DescribeTransactions", transactional_ids=["second"])["transaction_states"]
    if servers.number >= 7:
        found["starts of the tiered topic"] = [servers.offset("tiered", which) for which in (-2, EARLIEST_LOCAL)]
        found["aborted remote records"] = servers.records("tiered", "read_uncommitted")
        found["remote offset of a time"] = servers.offset("tiered", max(int(line.split()[2]) for line in found["records of tiered"]
                                                                        if "padding" not in line))
    return json.loads(json.dumps(found))


def without_owner(member):
    member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
    return member


def record(binaries, number, scratch, target):
    with tarfile.open(target, "x:xz") as archive:
        for state in STATES:
            with Servers(binaries, scratch / state, number, FEATURES if number >= 4 else ()) as servers:
                fill_tree(servers)
                fill_logs(servers)
                if number >= 2:
                    fill_format_2(servers)
                if number >= 4:
                    fill_format_4(servers)
                if number >= 6:
                    fill_format_6(servers)
                if number >= 7:
                    fill_format_7(servers)
                if number >= 9:
                    fill_format_9(servers)
                synced_part = fill_journal(servers) if number >= 3 else None
                assert holds_within(lambda: read_all(servers) == read_all(servers))
                (servers.root / "expected.json").write_text(json.dumps(read_all(servers), indent=1))
                if state == "stopped":
                    servers.broker.stop()
                    servers.coordinator.stop()
            if synced_part and state == "killed":
                os.truncate(*synced_part)  # as a loss of power does
            for name in ("expected.json", "coordinator/data", "broker/data", *["bucket"] * (number >= 7)):
                archive.add(servers.root / name, f"{state}/{name}", filter=without_owner)


def segment_lists(root):
    """When the lists of one topic were written. A broker replaces a list that it cannot read."""
    return {path: path.stat().st_mtime_ns for path in root.glob("broker/data/plain-*/millrace-segments")}


def check(checks, binaries, number, root):
    what = f"format {number}, {root.name}"
    expected = json.loads((root / "expected.json").read_text())
    lists = segment_lists(root)
    with Servers(binaries, root, number, FEATURES) as servers:
        found = read_all(servers)
        if number >= 10:
            checks.check(f"{what}: the lists of segments are accepted as they are", lists and segment_lists(root) == lists, lists)
        for key in sorted(expected.keys() | found.keys()):
            checks.equal(f"{what}: {key}", found.get(key), expected.get(key))
        if number >= 4:
            checks.equal(f"{what}: the queue goes on", queued_offsets(servers), [3, 5, 6, 7, 8, 9])
        else:
            checks.equal(f"{what}: no feature level is raised", servers.levels(), {})
        if number >= 6:
            check_links(checks, what, servers)
        if number >= 7:
            check_tier(checks, what, servers)
        if number >= 9:
            check_format_9(checks, what, servers)
        log = servers.broker.log_text(1 << 30)
        checks.check(f"{what}: the broker reads its history and sees no restore", "history" not in log and "restored to" not in log, log)
        checks.check(f"{what}: the broker finds no damage", "is damaged" not in log, log)
        servers.produce("plain", range(10), "-X", "enable.idempotence=true")
        checks.equal(f"{what}: new records follow", len(servers.records("plain")), len(expected["records of plain"]) + 10)
        with servers.zookeeper() as tree:
            checks.equal(f"{what}: a sequence goes on", tree.create("/app/queue/item-", sequence=True), "/app/queue/item-0000000150")


def open_archive(checks, binaries, archive, folder):
    """The name of the archive begins with its stored format."""
    shutil.unpack_archive(archive, folder)
    for state in STATES:
        check(checks, binaries, int(archive.name.partition(".")[0]), folder / state)


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    checks = Checks("stored_formats")
    with tempfile.TemporaryDirectory() as name:
        scratch = pathlib.Path(name)
        if sys.argv[2:3] == ["--record"]:
            record(binaries, int(sys.argv[3].partition(".")[0]), scratch, HERE / f"formats/{sys.argv[3]}.tar.xz")
            return 0
        # Each cluster mostly waits for a session to expire, so several run at once. The largest archives come first.
        archives = sorted(HERE.glob("formats/*.tar.xz"), key=lambda archive: -archive.stat().st_size)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda archive: open_archive(checks, binaries, archive, scratch / archive.name), archives))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
