#!/usr/bin/env python3
"""The broker's log tells what happens to groups, offsets, transactions and queues, and whom it refuses. Raised feature levels leave
the stored offsets of classic groups readable.

Usage: broker_group_events.py BIN_DIRECTORY [PART...]
"""
import struct
import subprocess
import sys

from harness.clients.aged_router import CONTROLLER, Fault
from harness.kafka_messages import values_of
from harness.servers.rig import run_parts
from harness.waiting import eventually

SETTINGS = ["group.initial.rebalance.delay.ms=0", "group.min.session.timeout.ms=500", "offsets.topic.num.partitions=1",
            *(f"share.coordinator.state.topic.{name}=1" for name in ("num.partitions", "replication.factor", "min.isr"))]
ASKER = "User:ANONYMOUS from 127.0.0.1"
GROUP = ("group", "billing")


class Story:
    def __init__(self, rig, levels="true"):
        self.rig = rig
        self.site = rig.new_site(settings=[*SETTINGS, f"millrace.new.cluster.features={levels}"]).start()
        self.broker, self.call = self.site.brokers[0], self.site.router.call
        self.place = self.site.create("orders", settings={"max.message.bytes": "1000"})
        self.site.write(self.place, *"abcde")

    def lines(self, *words):
        return [line for line in self.broker.log_text(1 << 20).splitlines() if all(word in line for word in words)]

    def logs(self, *words):
        self.rig.passed(eventually(lambda: self.lines(*words), 10, 0.1, what=f"a line has {words}")[-1])

    def tool(self, name, words):
        subprocess.run([self.rig.binaries / f"kafka-{name}.sh", "--bootstrap-server", self.site.addresses, *words.split()],
                       check=True, timeout=60, stdout=subprocess.DEVNULL)

    def join(self, session, **more):
        return self.call(GROUP, "JoinGroup", 9, group_id="billing", session_timeout_ms=session, rebalance_timeout_ms=30_000,
                         group_instance_id="pod-1", protocol_type="jobs", protocols=[dict(name="any", metadata=b"")], **more)["member_id"]


def rebalances(rig):
    story = Story(rig)
    story.logs("billing", "rebalance begins", story.join(30_000, reason="first\nstart"), "host 127.0.0.1", "first", "start")
    story.call(GROUP, "LeaveGroup", 5, group_id="billing", members=[dict(group_instance_id="pod-1")])
    story.logs("pod-1", "removed by an administrator", ASKER)
    story.logs(story.join(500), "session timeout")
    story.tool("console-consumer", "--topic orders --group billing --from-beginning --max-messages 1 "
                                   "--command-property group.protocol=consumer")
    story.logs("converted to the consumer protocol")
    story.logs("rebalance is complete", "epoch 2 with 1 member")
    story.logs("console-consumer", "has left")
    for series in 'rebalances_total{protocol="classic",cause="session_timeout"} 1', "consumer_group_rebalance_count 2":
        rig.checks.check(series, f"{series}\n" in story.broker.admin("/metrics"))
    rig.checks.equal("loads are not logged", story.lines("records of __consumer_offsets"), [])


def silent_leave(rig):
    """librdkafka sends no reason."""
    story = Story(rig)
    story.site.commit("billing", story.place, 1)
    subprocess.run(["kcat", "-b", story.site.addresses, "-G", "billing", "-c", "1", "-X", "max.poll.interval.ms=70000", "orders"],
                   check=True, timeout=60, capture_output=True)
    story.logs("has left", "max.poll.interval.ms of 70000", "the last commit for its partitions was")


def resets_by_an_application(rig):
    story = Story(rig)
    places = story.place, story.site.create("payments")
    for place in places:
        story.site.commit("billing", place, 0)
    story.logs(story.join(500), "session timeout")
    for place in places:
        story.site.commit("billing", place, 4)
        story.logs(place, "reset", "from 0 to 4", ASKER)


def offsets(rig):
    story = Story(rig)
    for offset in 1, 2:
        story.site.commit("billing", story.place, offset)
    stored = story.site.batches("__consumer_offsets-0")[-1]
    rig.checks.check("a classic group's offset has value version 3", struct.pack(">hq", 3, 2) in stored, stored)
    story.tool("consumer-groups", "--group billing --topic orders --reset-offsets --to-latest --execute")
    story.logs("billing", "orders-0", "reset", "from 2 to 5", ASKER)
    rig.checks.equal("progress is no reset", len(story.lines("is reset")), 1)
    story.tool("consumer-groups", "--group billing --delete")
    story.logs("billing", "orders-0", "offset is deleted (it was 5)", ASKER)
    story.logs("billing", "group is deleted", ASKER)


def missed_deletion(rig):
    """A topic is created again while the only replica of the offsets is down."""
    site = rig.new_site(count=2, settings=[*SETTINGS, "millrace.new.cluster.features=true", "offsets.topic.replication.factor=1"]).start()
    site.committed("billing")
    offsets = eventually(lambda: site.topics().get("__consumer_offsets"), what="the other broker knows the offsets topic")
    holder = site.brokers[offsets["partitions"][0]["leader_id"]]

    def create():
        site.router.call(CONTROLLER, "CreateTopics", 5, timeout_ms=30_000, topics=[dict(
            name="orders", num_partitions=-1, replication_factor=-1, assignments=[dict(partition_index=0, broker_ids=[1 - holder.id])])])
    create()
    site.commit("billing", "orders-0", 7)
    holder.stop()
    site.delete("orders")
    eventually(lambda: create() or True, what="the topic is created again", ignore=Fault)
    site.start()
    topics = [dict(topic_id=site.topics()["orders"]["topic_id"], partition_indexes=[0])]
    answer = site.router.call(GROUP, "OffsetFetch", 10, groups=[dict(group_id="billing", topics=topics)])
    rig.checks.equal("the offset does not count for the new topic", values_of(answer, "committed_offset"), [-1])


def transactions(rig):
    story = Story(rig)
    first = story.site.producer("teller")
    first.send(story.place, ["a"])
    second = story.site.producer("teller")
    story.logs("teller", "is aborted", "another client", ASKER)
    story.call(first.coordinator, "EndTxn", 3, **first.identity, committed=True, expect={90})
    story.logs("teller", "PRODUCER_FENCED", ASKER)
    second.send(story.place, ["b"])
    (rig.folder / "client").write_text("client.id=bookmarker\n")
    story.tool("transactions", f"--command-config {rig.folder}/client abort --topic orders --partition 0 --start-offset 7")
    story.logs("orders-0", "aborted by force", ASKER)


def queues(rig):
    story = Story(rig)
    story.tool("configs", "--alter --group workers --add-config share.auto.offset.reset=earliest")
    story.tool("console-share-consumer", "--topic orders --group workers --reject --max-messages 5")
    story.logs("workers", "rebalance begins", "has joined")
    story.logs("workers", "orders-0", "dropped", "rejected")
    story.tool("share-groups", "--group workers --topic orders --reset-offsets --to-earliest --execute")
    story.logs("workers", "orders-0", "reset", ASKER)
    story.tool("share-groups", "--group workers --delete")
    story.logs("workers", "group is deleted", ASKER)


def refusals(rig):
    story = Story(rig, levels="false")
    for size in range(2000, 2500):
        story.site.send(story.place, [("key", "x" * size)], {10})
    story.logs("orders-0", "MESSAGE_TOO_LARGE", ASKER)
    story.join(1, expect={26})
    story.logs("billing", "INVALID_SESSION_TIMEOUT", ASKER)
    story.call(GROUP, "ShareGroupHeartbeat", group_id="billing", member_id="a", expect={35})
    story.logs("billing", "share.version=1")
    rig.checks.check("500 refusals take few lines", len(story.lines("MESSAGE_TOO_LARGE")) < 50)


PARTS = [rebalances, silent_leave, resets_by_an_application, offsets, missed_deletion, transactions, queues, refusals]

if __name__ == "__main__":
    sys.exit(run_parts("broker_group_events", PARTS, sys.argv[1], sys.argv[2:]))
