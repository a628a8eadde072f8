#!/usr/bin/env python3
"""An ensemble that grows from one server to five and shrinks to three while clients write, by requests of kazoo, of Java's shell and of our
own; and one of both kinds of servers, whose files go from one kind to the other. Nothing that was acknowledged is lost.

Usage: ensemble_reconfig.py COORDINATOR ZKCLI. Exit 77 (skipped) without a JDK or Maven.
"""
import pathlib
import struct
import subprocess
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, NewConfigNoQuorumError

from harness.ensemble import Ensemble
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import GET, Client, read
from harness.zk_servers import java_command, java_jars, java_logging
from harness.zk_workload import Workload

SETTINGS = ["reconfigEnabled=true", "standaloneEnabled=false", "skipACL=yes"]


def configuration(member):
    """What the member shows: the line with the version, and the numbers of the voters. None while it serves nobody."""
    try:
        with Client(member.port) as client:
            if client.open() is None:
                return None
            answer = client.ask(GET, read("/zookeeper/config"))
    except OSError:
        answer = None
    if answer is None:
        return None
    size, = struct.unpack_from(">i", answer[2])
    *members, version = answer[2][4:4 + size].decode().splitlines()
    return version, sorted(int(line[7:line.index("=")]) for line in members if ":participant" in line)


class Changes:
    """The ways to ask for a reconfiguration."""

    def __init__(self, ensemble, zkcli, checks):
        self.ensemble = ensemble
        self.zkcli = zkcli
        self.checks = checks
        self.java = java_command(java_jars(), "org.apache.zookeeper.ZooKeeperMain", java_logging(ensemble.folder, "ERROR"))

    def by_kazoo(self, at, **change):
        """Error or nothing."""
        client = KazooClient(at.address)
        client.start()
        try:
            client.reconfig(**{"joining": None, "leaving": None, "new_members": None, **change})
        except Exception as error:  # the test names those that it expects
            return type(error)
        finally:
            client.stop()
            client.close()
        return None

    def by_shell(self, command, at, *words):
        done = subprocess.run([*command, "-server", at.address, "reconfig", *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=60)
        return None if "Committed new configuration" in done.stdout else done.stdout[-1000:]

    def expect(self, how, error, voters):
        """Every server that runs comes to show these voters, under one version."""
        self.checks.equal(f"{how}: {voters} vote", error, None)
        running = self.ensemble.running()

        def agree():
            shown = [configuration(member) for member in running]
            return None not in shown and len(set(map(str, shown))) == 1 and shown[0][-1] == voters
        self.checks.check("and every server says so", holds_within(agree), [configuration(member) for member in running])


def alone(coordinator, zkcli, checks):
    with Ensemble(["ours"] * 5, coordinator, SETTINGS, founders=1) as ensemble:
        one, two, three, four, five = ensemble
        changes = Changes(ensemble, zkcli, checks)
        ensemble.start(one)
        with Workload(ensemble.ports()) as load:
            load.wait_for(50)
            error = changes.by_kazoo(one, joining=",".join([two.line, three.line]))
            checks.equal("servers that do not follow cannot be a quorum", error, NewConfigNoQuorumError)
            ensemble.start(two, three)
            checks.equal("an expected version", changes.by_kazoo(one, joining=two.line, from_config=5), BadVersionError)
            changes.expect("kazoo", changes.by_kazoo(two, joining=",".join([two.line, three.line])), [1, 2, 3])
            one.kill()
            load.wait_for(50)
            ensemble.start(one, four, five)
            changes.expect("our shell", changes.by_shell(zkcli, one, "-add", ",".join([four.line, five.line])), [1, 2, 3, 4, 5])
            status = subprocess.run([pathlib.Path(zkcli[0]).with_name("zkServer.sh"), "status", five.config], stdout=subprocess.PIPE, text=True)
            checks.check("zkServer.sh finds the client port that has moved", "Mode: " in status.stdout, status)
            leader = ensemble.settle()
            leaving = [leader, next(member for member in ensemble if member is not leader)]
            staying = [member for member in ensemble if member not in leaving]
            began = time.monotonic()
            changes.expect("Java's shell", changes.by_shell(changes.java, staying[0], "-remove", ",".join(str(member.number) for member in leaving)),
                           [member.number for member in staying])
            ensemble.settle()
            load.wait_for(50)
            print(f"-- the leader was removed: no write for {load.longest_pause(began):.2f} s", flush=True)
            for member in leaving:
                member.kill()
            staying[0].kill()
            load.wait_for(50)
            ensemble.start()
            changes.expect("servers that were removed start again", None, [member.number for member in staying])
            load.wait_for(50)
        checks.equal("what clients saw is as promised", load.check()[:5], [])
        load.close()
        if checks.failures:
            print(ensemble.report())


def mixed(coordinator, zkcli, checks):
    with Ensemble(["java", "ours", "ours", "java"], coordinator, SETTINGS, founders=2) as ensemble:
        one, two, three, four = ensemble
        changes = Changes(ensemble, zkcli, checks)
        ensemble.start(one, two)
        with Workload(ensemble.ports()) as load:
            load.wait_for(50)
            ensemble.start(three, four)
            changes.expect("beside Java, our shell", changes.by_shell(zkcli, one, "-add", ",".join([three.line, four.line])), [1, 2, 3, 4])
            removed = set()
            while removed != {"ours", "java"}:
                leader = ensemble.settle()
                # A Java follower that gets another leader forgets to answer.
                other = next(member for member in ensemble if member.kind == "ours" and member is not leader)
                changes.expect(f"{leader} is removed", changes.by_kazoo(other, leaving=str(leader.number)),
                               [member.number for member in ensemble if member is not leader])
                load.wait_for(50)
                changes.expect("and comes back", changes.by_kazoo(other, joining=leader.line), [1, 2, 3, 4])
                removed.add(leader.kind)
            for member in (one, two):
                member.kill()
                member.change()
                ensemble.start(member)
                checks.check(f"{member} goes on with the files of the other kind", holds_within(member.serves))
            load.wait_for(50)
        checks.equal("what clients saw is as promised", load.check()[:5], [])
        load.close()
        if checks.failures:
            print(ensemble.report())


def main(coordinator, zkcli):
    checks = Checks("ensemble_reconfig")
    for part in (alone, mixed):
        began = time.monotonic()
        part(coordinator, [zkcli], checks)
        print(f"-- {part.__name__}: {time.monotonic() - began:.1f} s", flush=True)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
