#!/usr/bin/env python3
"""The previous release has no links, and would accept writes to a mirror. It refuses a cluster whose link level is raised. After the link
is deleted and the level is lowered, it runs on the promoted topics, with their control records and raised leader epochs.

Usage: link_marks.py BIN_DIRECTORY [OLD_BROKER]. Without OLD_BROKER the previous release is built from the git history, below the build
directory. Exits with status 77 (skipped) without that history.
"""
import contextlib
import pathlib
import sys
import tempfile

from harness.kafka_servers import START_SECONDS, Checks
from harness.sasl_cluster import run
from harness.servers.link_sites import LINK_FEATURE, Link
from harness.servers.old_releases import check_refuses, with_previous_broker
from harness.servers.sites import COMPACTED, millrace_site
from harness.waiting import holds_within

checks = Checks("link_marks")


def main(binaries, old_broker):
    with tempfile.TemporaryDirectory(prefix="link-") as folder, contextlib.ExitStack() as stack:
        source, target = (millrace_site(stack, binaries, pathlib.Path(folder) / name).start() for name in ("source", "target"))
        link, places = Link(binaries, "old", source, target), [source.create("orders"), source.create("profiles", settings=COMPACTED)]
        payer = source.producer("payer")
        for commit in True, False, None:
            for place in places:
                payer.send(place, ["ann", "bob"])
            if commit is not None:
                payer.end(commit)
        source.commit("billing", places[0], 2)
        link.create("orders|profiles", "--groups", "billing")
        link.wait(lambda: all(link.partition(place).get("end_offset") == source.offset(place) for place in places), "all is copied")
        link.await_offsets("billing", {places[0]: 2})
        check_refuses(checks, target, old_broker, LINK_FEATURE, "while a link copies")
        link.run("failover")
        producer = target.producer()
        for place in places:
            producer.send(place, ["ann"])
        link.run("delete")
        check_refuses(checks, target, old_broker, LINK_FEATURE, "until the level is lowered")
        lowered = run(binaries / "kafka-features.sh", "--bootstrap-server", target.addresses, "downgrade", "--feature", f"{LINK_FEATURE}=0")
        checks.check("the level is lowered", lowered.returncode == 0, lowered)

        wanted, broker = (target.records(places[0]), target.latest(places[1])), target.brokers[0]
        epoch = target.leader_epoch(places[0])
        broker.command = [old_broker]
        for how in "stop", "kill":
            getattr(broker, how)()
            target.start()
            checks.equal(f"after a {how}, the previous release serves every record", (target.records(places[0]), target.latest(places[1])),
                         wanted)
        checks.equal("and the copied offsets", target.committed("billing"), {places[0]: 2})
        checks.check("the leader epoch has not gone back", target.leader_epoch(places[0]) >= epoch)
        written = [each.send(places[0], ["eve"])[0]["value"] for each in (producer, target.producer())]
        checks.equal("an old and a new producer write", target.values(places[0])[-2:], written)

        def is_compacted():
            target.send(places[1], [("ann", "last"), ("bob", "last")])
            return not any(b"value-" in batch for batch in target.batches(places[1]))
        checks.check("it compacts the log across the control record", holds_within(is_compacted, START_SECONDS, 0.2), broker.log_text())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*with_previous_broker(*sys.argv[1:])))
