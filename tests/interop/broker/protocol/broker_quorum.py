#!/usr/bin/env python3
"""DescribeQuorum and kafka-metadata-quorum.sh tell the truth about the coordinators, and fail without a quorum or a controller.

Usage: broker_quorum.py BIN [CASE]...
"""
import contextlib
import json
import pathlib
import re
import subprocess
import sys
import time

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_messages import Caller, errors_of
from harness.kafka_servers import Checks, kafka_jars, pair
from harness.servers.kraft import kafka_4_jars
from harness.unchecked import report_unchecked
from harness.waiting import eventually
from harness.zk_security import Authority
from harness.zk_servers import java_command

TOOL = "kafka-metadata-quorum.sh"
UNKNOWN_TOPIC_OR_PARTITION = 3
checks = Checks("broker_quorum")


def run(program, broker, *words):
    return subprocess.run([*program, "--bootstrap-server", broker.address, *words], capture_output=True, text=True,
                          timeout=PROGRESS_SECONDS, check=False)


def status(program, broker):
    """Waits until the tool succeeds."""
    text = eventually(lambda: run(program, broker, "describe", "--status").stdout, PROGRESS_SECONDS, 0.2, what="the quorum is described")
    return {name: json.loads(value) for name, value in re.findall(r"(?m)^(\w+): +(.*)$", text) if name != "ClusterId"}


def check_fails(what, program, broker, text):
    done = run(program, broker, "describe", "--status")
    checks.check(what, done.returncode == 1 and text in done.stderr and not done.stdout, done)


def standalone(binaries):
    ours = [binaries / TOOL]
    with pair(binaries / "millrace-coordinator", binaries / "millrace-broker", "quorum") as (_, coordinator, broker):
        shown = status(ours, broker)
        checks.equal("a standalone coordinator is the only voter", (shown["CurrentVoters"], shown["MaxFollowerLag"]),
                     ([{"id": shown["LeaderId"], "endpoints": [f"ZOOKEEPER://{coordinator.address}"]}], 0))
        with Caller(broker.port) as caller:
            for version in range(3):
                errors = [errors_of(caller.call("DescribeQuorum", version, topics=[{"topic_name": name, "partitions": [{}]}]))
                          for name in ("__cluster_metadata", "other")]
                checks.equal(f"version {version} knows only the metadata log", errors, [set(), {UNKNOWN_TOPIC_OR_PARTITION}])
        for words in (["add-controller"], ["remove-controller", "-i", "1", "-d", "x"]):
            done = run(ours, broker, *words)
            checks.check(f"{words[0]} says what to do", done.returncode != 0 and "reconfig" in done.stderr, done)
        for words in (["set", "/controller_epoch", "damaged"], ["delete", "/controller"]):
            subprocess.run([binaries / "zkCli.sh", "-server", coordinator.address, *words], capture_output=True, check=True)
        check_fails("the tool fails without a controller", ours, broker, "no active controller")
        coordinator.kill()
        check_fails("and without the coordinator", ours, broker, "no quorum")


@contextlib.contextmanager
def broker_on(binaries, ensemble, *settings):
    with Cluster(binaries, ensemble.folder, ["zookeeper.session.timeout.ms=18000", *settings], zookeeper=ensemble, count=1) as cluster:
        cluster.start()
        yield cluster.brokers[0]


def check_members(what, program, broker, ensemble):
    leader = ensemble.settle()
    before = int(leader.tells("Zxid"), 16)
    shown = status(program, broker)
    after = int(leader.tells("Zxid"), 16)
    checks.equal(f"{what}: the leader and its epoch", (shown["LeaderId"], shown["LeaderEpoch"]), (leader.number, after >> 32))
    checks.check(f"{what}: a new commit", before < shown["HighWatermark"] <= after, shown)
    rows = [line.split() for line in run(program, broker, "describe", "--replication", "--human-readable").stdout.splitlines()[1:]]
    checks.equal(f"{what}: the roles, and who is down", {int(row[0]): (row[-1], row[2] == "-1") for row in rows},
                 {one.number: ("Leader" if one is leader else "Observer" if one.observes else "Follower", one.process is None)
                  for one in ensemble})


def failures(binaries, kind, java_tools=()):
    ours = [binaries / TOOL]
    with (Ensemble([kind] * 3 + ["ours:observer"], binaries / "millrace-coordinator", ["4lw.commands.whitelist=srvr"]) as ensemble,
          broker_on(binaries, ensemble, f"zookeeper.connect={ensemble.address}/kafka") as broker):
        check_members(kind, ours, broker, ensemble)
        for program in java_tools:
            check_members("Java's tool", program, broker, ensemble)
        if java_tools:
            our, their = (re.sub(r"-?\d+", "0", run(program, broker, "describe", "--status").stdout) for program in (ours, java_tools[-1]))
            checks.equal("our tool prints what Kafka 4's prints", our, their)
        leader = ensemble.settle()
        for member in ensemble:
            if member is not leader and member.kind == "ours":
                member.kill()
                done = run(ours, broker, "describe", "--status")
                checks.check(f"the tool succeeds right after the loss of {member}", done.returncode == 0, done)
                ensemble.start()
        ensemble.settle().kill()
        check_members(f"{kind}, after a failover", ours, broker, ensemble)
        follower = next(member for member in ensemble.running() if member.mode() == "follower")
        follower.pause()
        began = time.monotonic()
        check_fails("the tool fails before the leader has noticed its loss", ours, broker, "no quorum")
        checks.check("within five seconds", time.monotonic() - began < 5)
        for program in java_tools:
            check_fails("so does Java's", program, broker, "no quorum")
        follower.kill()
        ensemble.start()
        check_members(f"{kind}, whole again", ours, broker, ensemble)


def our_ensemble(binaries):
    releases = [kafka_jars(), kafka_4_jars()]
    if None in releases:
        report_unchecked("Java's tools are not available")
        releases = []
    failures(binaries, "ours", [java_command(jars, "org.apache.kafka.tools.MetadataQuorumCommand") for jars in releases])


def java_ensemble(binaries):
    failures(binaries, "java")


def one_address_with_tls(binaries):
    """As on Kubernetes, the broker is given one address, and all members have the same port."""
    hosts, port = ["127.0.0.1", "127.0.0.2", "127.0.0.3"], free_port()
    with Ensemble(["ours"] * 3, binaries / "millrace-coordinator", hosts=hosts) as ensemble:
        authority = Authority(ensemble.folder / "ca")
        identity = authority.issue("all", ",".join(f"IP:{host}" for host in hosts) + ",DNS:localhost")
        for member, host in zip(ensemble, hosts, strict=True):
            lines = [f"secureClientPort={port}", f"secureClientPortAddress={host}", *authority.settings("ssl.", identity)]
            member.config.write_text(member.config.read_text() + "\n".join(["", *lines, ""]))
        with broker_on(binaries, ensemble, f"zookeeper.connect=localhost:{port}", "zookeeper.ssl.client.enable=true",
                       f"zookeeper.ssl.keystore.location={identity}", f"zookeeper.ssl.truststore.location={authority.file}") as broker:
            check_members("over TLS", [binaries / TOOL], broker, ensemble)


def main(binaries, *only):
    for case in (standalone, our_ensemble, java_ensemble, one_address_with_tls):
        if not only or case.__name__ in only:
            case(pathlib.Path(binaries).resolve())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
