#!/usr/bin/env python3
"""The logs say what has happened to the cluster and its topics, why, and who asked.

Usage: broker_events.py BIN [PART...]
"""
import re
import shutil
import sys

from kazoo.client import KazooClient

from harness.clients.aged_router import CONTROLLER
from harness.servers.rig import run_parts
from harness.waiting import holds_within

BY_USER = r".*requested by User:ANONYMOUS from 127\.0\.0\.1"
UNCLEAN = 1


def log_of(site):
    return "".join(broker.log_text(1 << 30) for broker in site.brokers)


def expect(rig, pattern):
    site = rig.sites[0]
    rig.checks.check(f"a broker logs {pattern}", holds_within(lambda: re.search(pattern, log_of(site)), 30, 0.1), log_of(site)[-3000:])


def outage(rig):
    site = rig.new_site(count=2, settings=["min.insync.replicas=1", "controlled.shutdown.enable=false"]).start()
    place = site.create("orders", 60)
    controller = site.router.call(CONTROLLER, "Metadata", 12, topics=[])["controller_id"]
    last, first = sorted(site.brokers, key=lambda broker: broker.id != controller)
    first.kill()
    expect(rig, rf"broker {first.id}: it is down \(it still led 30 of its 60 partitions\).* without a controlled shutdown")
    expect(rig, f"the leadership has moved away from broker {first.id}, because broker {first.id} is down: orders-")
    site.write(place, "lost")
    last.stop()
    first.start()
    expect(rig, f"60 partitions: the partition has no leader and is offline, because broker {last.id} is down: orders-0..59")
    site.router.call(CONTROLLER, "ElectLeaders", 2, election_type=UNCLEAN, topic_partitions=[dict(topic="orders", partitions=[0])])
    expect(rig, f"orders-0: unclean election of broker {first.id}.*the ISR was {last.id};{BY_USER}")
    losses = [event for event in site.router.call(CONTROLLER, "DescribeEvents", 0, topic="orders")["events"] if event["is_loss"]]
    rig.checks.equal("DescribeEvents has the loss", [(each["kind"], each["subject_count"]) for each in losses], [("unclean_election", 1)])
    last.start()
    expect(rig, r"orders-0: the replica is truncated \(offsets 0 to 0\)")
    expect(rig, f"broker {first.id} has joined the ISR")
    rig.checks.check("there is no line for each partition", sum("orders" in line for line in log_of(site).splitlines()) < 30, log_of(site))


def wiped_disk(rig):
    site = rig.new_site(count=2, settings=["default.replication.factor=1", "min.insync.replicas=1"]).start()
    site.create("orders", 2)
    for place in site.places("orders"):
        site.write(place, "lost")
    site.brokers[1].stop()
    expect(rig, "is offline")
    shutil.rmtree(site.brokers[1].data)
    site.start()
    expect(rig, "orders-[01]: .*begins with an empty log .*they are lost")


def administration(rig):
    site = rig.new_site(settings=["log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "super.users=User:ANONYMOUS",
                                  "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"]).start()
    place = site.create("orders", settings={"retention.ms": "600000"})
    expect(rig, f"topic orders: the topic is created{BY_USER}")
    expect(rig, "topic orders: the new topic has settings .retention.ms=600000")
    site.write(place, "a", "b", "c")
    site.trim(place, 1)
    expect(rig, rf"orders-0: records are deleted \(offsets 0 to 0\).*DeleteRecords{BY_USER}")
    site.configure("orders", {"retention.ms": "1"})
    expect(rig, f"topic orders: retention.ms has changed from '600000' to '1'{BY_USER}")
    expect(rig, r"orders-0: records are deleted \(offsets 1 to 2\), because retention.ms has passed \(retention.ms=1,")
    site.delete("orders")
    expect(rig, f"topic orders: the topic is to be deleted{BY_USER}")
    expect(rig, "topic orders: the topic is deleted")

    site.router.call(CONTROLLER, "AlterUserScramCredentials", 0, upsertions=[
        dict(name="alice", mechanism=1, iterations=4096, salt=b"salt", salted_password=bytes(32))])
    expect(rig, f"users/alice: SCRAM-SHA-256 is set{BY_USER}")
    rig.checks.check("the credential is not logged", "stored_key" not in log_of(site))
    site.router.call(CONTROLLER, "CreateAcls", 2, creations=[
        dict(resource_type=2, resource_name="orders", principal="User:alice", host="*", operation=3, permission_type=3)])
    acl = r"Allow User:alice from \* to Read on Topic:LITERAL:orders: an ACL is"
    expect(rig, f"{acl} created{BY_USER}")
    rig.checks.check("no change is reported twice", "a broker or a tool" not in log_of(site), log_of(site))

    site.create("payments")
    tree = KazooClient(site.coordinator.address)
    tree.start()
    rig.stack.callback(tree.stop)
    tree.delete("/kafka-acl/Topic/orders")
    tree.create("/kafka-acl-changes/acl_changes_", b"Topic:orders", sequence=True)
    expect(rig, f"{acl} deleted, because a broker or a tool")
    tree.set("/config/topics/payments", b'{"version":1,"config":{"retention.bytes":"5"}}')
    tree.create("/config/changes/config_change_", b'{"version":2,"entity_path":"topics/payments"}', sequence=True)
    expect(rig, "topic payments: retention.bytes has changed from the default to '5', because a broker or a tool")
    tree.create("/admin/delete_topics/payments")
    expect(rig, "topic payments: the topic is deleted.*/admin/delete_topics")


if __name__ == "__main__":
    sys.exit(run_parts("broker_events", [outage, wiped_disk, administration], sys.argv[1], sys.argv[2:]))
