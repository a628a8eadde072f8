#!/usr/bin/env python3
"""Chromium reads the timeline of two brokers, of a topic and of a group, also with ACLs and with a broker that hangs or is down.

Usage: console_events.py BIN_DIRECTORY [PICTURES_DIRECTORY]
"""
import signal
import subprocess
import sys

from harness.clients.console_browser import Browser
from harness.servers.console_process import Console
from harness.servers.rig import run_parts
from harness.waiting import eventually

MARKUP = "<img src=x onerror=alert(1)><u>&amp;"
SETTINGS = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found=true",
            "group.initial.rebalance.delay.ms=0", "zookeeper.session.timeout.ms=18000"]
PICTURES = sys.argv[2] if sys.argv[2:] else None


def timeline(rig):
    site, checks = rig.new_site(count=2, settings=SETTINGS).start(), rig.checks
    place = site.create("orders")
    for group in "team-1", "team-2":  # they have different coordinators
        for offset in 5, 2:
            site.commit(group, place, offset)
        site.router.call(("group", group), "JoinGroup", 9, group_id=group, session_timeout_ms=600_000, rebalance_timeout_ms=600_000,
                         group_instance_id="pod", protocol_type="jobs", protocols=[dict(name="any", metadata=b"")], reason=MARKUP)
    console = rig.stack.enter_context(Console(rig.binaries, "--bootstrap-server", site.addresses))
    page = rig.stack.enter_context(Browser())
    page.load(console.address)

    def events(**query):
        return console.get("events", **query)["events"]["items"]

    for name, fragment, wanted, unwanted in [("timeline", "#/events", ["team-1", "team-2", MARKUP], "are missing"),
                                             ("events of a topic", "#/topics/orders/events", ["from 5 to 2"], "rebalance"),
                                             ("events of a group", "#/groups/team-1/events", ["from 5 to 2", MARKUP], "team-2"),
                                             ("last rebalance", "#/groups/team-1", ["Last known rebalance", MARKUP], "team-2")]:
        page.go(fragment)
        page.shows(*wanted)
        checks.check(f"{name}: no other events, and no markup", unwanted not in page.text() and not page.texts("main img, main u"))
        page.review(checks, name, PICTURES)
    checks.equal("both brokers contribute", {event["broker"] for event in events(q="rebalance")}, {0, 1})
    times = [event["time"] for event in events()]
    checks.equal("the newest comes first", times, sorted(times, reverse=True))

    subprocess.run([rig.binaries / "kafka-acls.sh", "--bootstrap-server", site.addresses, "--add", "--allow-principal", "User:ann",
                    "--group", "team-2"], check=True, timeout=30, stdout=subprocess.DEVNULL)
    eventually(lambda: not events(group="team-2"), what="an ACL hides a group")
    checks.equal("the timeline has only the other group", {event["group"] for event in events()}, {"", "team-1"})

    other = site.brokers[1 - site.router.metadata()["controller_id"]]
    other.process.send_signal(signal.SIGSTOP)
    answer = console.get("events")
    checks.check("a broker that hangs is named, and the other's events are shown",
                 answer["events"]["total"] and f"broker {other.id} are missing" in str(answer.get("warnings")), answer)
    other.kill()
    page.go("#/events")
    page.shows(f"The events of broker {other.id} are missing, because it is down.")


if __name__ == "__main__":
    sys.exit(run_parts("console_events", [timeline], sys.argv[1], []))
