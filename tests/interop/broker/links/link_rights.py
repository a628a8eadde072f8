#!/usr/bin/env python3
"""A link compares ACLs, quotas and topic settings: revocations in both directions, ranges of hosts, ACLs that would lock the brokers
out, and settings that would delete records.

Usage: link_rights.py BIN [PART...]
"""
import sys

from harness.clients.aged_router import CONTROLLER
from harness.faults.kafka_proxy import KafkaProxy
from harness.servers.rig import run_parts
from harness.servers.site_rights import (ALL, AUTHORIZER, DENY, DESCRIBE, GROUP, PREFIXED, READ, WRITE, acl, grant, quotas, revoke,
                                         set_quota, users)
from harness.servers.sites import TOPIC

GUARDED = [AUTHORIZER, "super.users=User:ANONYMOUS"]
OPEN = [AUTHORIZER, "allow.everyone.if.no.acl.found=true"]
BOTH = ("--acls", "--quotas")
EVE, ANN, BOB = (acl(user, READ, TOPIC, "t", resource_pattern_type=PREFIXED) for user in ("eve", "ann", "bob"))


def two_sites(rig, settings=GUARDED):
    east, west = rig.new_site(settings=GUARDED).start(), rig.new_site(settings=settings).start()
    east.write(east.create("t"), "a")
    return east, west


def follow(rig, source, target, *words, name="l"):
    link = rig.new_link(name, source, target)
    link.create(".*", *words)
    link.run("status", "--wait")
    link.run("check")
    return link


def await_rights(rig, link, what, names, rates=None):
    link.wait(lambda: (users(link.target), quotas(link.target)) == (names, rates or {}), what)
    rig.passed(what)


def way_back(rig):
    east, west = two_sites(rig)
    grant(east, EVE, ANN, BOB)
    set_quota(east, "ann", 1000)
    link = follow(rig, east, west, *BOTH)
    await_rights(rig, link, "the rights are copied", {"eve", "ann", "bob"}, {"ann": 1000})
    link.run("failover")
    revoke(west, EVE)
    set_quota(west, "ann", 2000)
    grant(east, acl("local", READ, GROUP, "g"))
    back = follow(rig, west, east, *BOTH, "--reverse", name="back")
    await_rights(rig, back, "the changes during a failover reach the first site", {"ann", "bob", "local"}, {"ann": 2000})
    back.await_status("User:local.*only here")
    revoke(west, BOB)
    back.run("promote")
    rig.checks.equal("a revocation just before a promotion arrives", users(east), {"ann", "local"})
    link.run("delete")
    link = follow(rig, east, west, *BOTH, "--reverse")
    back.run("delete")
    revoke(east, ANN)
    set_quota(east, "ann", None)
    await_rights(rig, link, "revocations arrive after the drill", {"local"})


def single_topics(rig):
    east, west = two_sites(rig)
    east.create("moved")
    acls = [EVE, acl("eve", READ, GROUP, "g"), acl("app", WRITE, TOPIC, "mov", resource_pattern_type=PREFIXED),
            acl("app", READ, GROUP, "g")]
    grant(east, *acls)
    link = follow(rig, east, west, "--acls")
    await_rights(rig, link, "the ACLs are copied", {"eve", "app"})
    link.run("failover", "--topics", "t")
    link.run("promote", "--topics", "moved")
    revoke(east, *acls)
    await_rights(rig, link, "only the application that has moved keeps its rights", {"app"})
    link.await_status("User:app[^;]*Group[^;]*since a promotion")
    grant(east, acl("new", READ, TOPIC, "moved", permission_type=DENY))
    grant(east, acl("new", READ, TOPIC, "*"))
    link.await_status("Allow User:new[^;]*since a promotion")
    rig.checks.equal("no Allow arrives without the Deny that limits it", users(west), {"app"})


def local_changes(rig):
    east, west = two_sites(rig)
    grant(east, EVE)
    set_quota(east, "ann", 1000)
    link = follow(rig, east, west, *BOTH)
    await_rights(rig, link, "the rights are copied", {"eve"}, {"ann": 1000})
    revoke(west, EVE)
    set_quota(west, "ann", 5)
    link.await_status("User:eve.*removed here.*ann producer_byte_rate has another value")
    await_rights(rig, link, "local changes stay, and are shown", set(), {"ann": 5})


def lock_out(rig):
    east, west = two_sites(rig, OPEN)
    grant(east, acl("link", DESCRIBE))
    link = follow(rig, east, west, "--acls")
    link.await_status("User:link.*super.users")
    for site in east, west:
        grant(site, acl("ANONYMOUS", ALL))
    await_rights(rig, link, "the cluster's ACLs arrive once the brokers have their own", {"link", "ANONYMOUS"})
    link.run("check")
    revoke(east, acl("ANONYMOUS", ALL))
    grant(east, acl("*", ALL, permission_type=DENY))
    link.await_status(r"Deny User:\*.*super.users")
    link.await_status("Allow User:ANONYMOUS.*super.users")
    rig.checks.equal("the brokers keep their rights", west.write(west.create("own"), "a"), 0)


def ranges(rig):
    east, west = two_sites(rig, OPEN)
    east.create("u")
    link = follow(rig, east, west, "--acls")
    grant(east, acl("*", READ, TOPIC, "*", host="127.0.0.0/8"), acl("*", ALL, TOPIC, "t", host="127.0.0.0/24", permission_type=DENY))
    link.wait(lambda: users(west) and "copied" in link.run("check").lower(), "the ACLs are copied")
    rig.checks.equal("ranges allow and deny", set(west.topics()) & {"t", "u"}, {"u"})


def default_access(rig):
    east, west = two_sites(rig, OPEN)
    closed = rig.new_site(settings=GUARDED).start()
    opened = follow(rig, east, west, "--acls")
    rig.checks.check("the check names wider access", "acl.found is true here; at the source it is false" in opened.printed, opened.printed)
    for name, source, is_named in ("equal", east, False), ("hidden", west, True):
        source.create(name)
        link = rig.new_link(name, source, closed)
        link.create(name, "--acls")
        rig.checks.equal(f"a finding if the source's value is {name}", "acl.found is false here" in link.run("check"), is_named)


def reversal_from_kafka(rig):
    """The proxy drops the features from ApiVersions, so the source has no links, like Apache Kafka."""
    east, west = two_sites(rig)
    grant(east, EVE)
    proxy, link = rig.stack.enter_context(KafkaProxy(east.brokers[0].port)), rig.new_link("l", east, west)
    proxy.edits["ApiVersions"] = lambda _: None
    link.create("t", "--acls", "--reverse", through=proxy.address)
    rig.checks.check("--reverse needs no link at the source", "Copied: the ACLs" in link.run("check"), link.printed)
    rig.checks.equal("the ACLs arrive", users(west), {"eve"})


def kept_records(rig):
    east, west = two_sites(rig, ["log.retention.ms=600000"])
    east.configure("t", {"segment.ms": "6000", "retention.ms": "900000"})
    link = follow(rig, east, west, "--keep-log-start")
    before = west.settings("t")
    configs = [dict(name=name, value=value) for name, value in (west.settings("t", 1) | {"max.message.bytes": "7000"}).items()]
    west.router.call(CONTROLLER, "AlterConfigs", 1, resources=[dict(resource_type=TOPIC, resource_name="t", configs=configs)])
    east.configure("t", {"retention.ms": "1", "retention.bytes": "1", "cleanup.policy": "compact,delete", "segment.ms": "5000"})
    link.wait(lambda: west.settings("t")["segment.ms"] == "5000", "a harmless setting follows")
    rig.checks.equal("no other does", west.settings("t"), before | {"max.message.bytes": "7000", "segment.ms": "5000"})
    link.await_status("max.message.bytes is 7000 here.*retention.ms is .* and 1 at the source")
    east.configure("t", {"max.message.bytes": "8000"})
    west.configure("t", {"max.message.bytes": None})
    link.wait(lambda: west.settings("t")["max.message.bytes"] == "8000", "a deleted local setting follows again")
    west.configure("t", {"retention.ms": "-1"})
    west.configure("t", {"retention.ms": None, "flush.ms": "9"})
    link.wait(lambda: west.settings("t")["flush.ms"] == "9", "the change is in force")
    rig.checks.equal("the broker's default retention never applies", west.settings("t")["retention.ms"], "-1")


def tiered_mirror(rig):
    east, (west, _) = rig.new_site().start(), rig.on_directory()
    east.create("t", settings={"retention.ms": "900000"})
    link = follow(rig, east, west)
    west.configure("t", {"remote.storage.enable": "true"})
    east.configure("t", {"cleanup.policy": "compact", "segment.ms": "5000"})
    link.wait(lambda: west.settings("t")["segment.ms"] == "5000", "a valid setting follows")
    rig.checks.equal("a tiered mirror is not compacted, and keeps all that the source keeps",
                     [west.settings("t")[name] for name in ("cleanup.policy", "retention.ms")], ["delete", "-1"])


if __name__ == "__main__":
    PARTS = [way_back, single_topics, local_changes, lock_out, ranges, default_access, reversal_from_kafka, kept_records, tiered_mirror]
    sys.exit(run_parts("link_rights", PARTS, sys.argv[1], sys.argv[2:]))
