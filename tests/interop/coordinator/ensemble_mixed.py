#!/usr/bin/env python3
"""Ensembles of millrace-coordinator and Apache ZooKeeper: each member leads and follows, is killed, and comes back by each way of
catching up, while clients write.

Usage: ensemble_mixed.py COORDINATOR ZK_SAMPLE [KINDS...]. KINDS are members as tests/harness/ensemble.py knows them: ours,java,java.
Exit 77 (skipped) without a JDK or Maven.
"""
import contextlib
import subprocess
import sys
import time

from harness.ensemble import Ensemble
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import (CLOSE, CREATE, EPHEMERAL, EVENT_XID, EXISTS, NO_NODE, SET, SET_WATCHES, SET_WATCHES_XID, SYNC, Client,
                               create, read, set_data, set_watches, text, word)
from harness.zk_servers import Server, java_command, java_jars, java_logging
from harness.zk_workload import Workload

# The last one leads first: it has the greatest number.
MIXED = ["java,java,ours", "ours,ours,java", "java-3.8,ours,java-3.8"]
LOG_MAX = 1 << 24
DIGEST_EVERY = 128  # transactions
KEPT_PROPOSALS = 500  # a leader that has gone on by more sends its whole tree


def dump(zk_sample, server):
    return subprocess.run([zk_sample, "dump", server.address], stdout=subprocess.PIPE, text=True, check=True).stdout


def digests(member):
    """The digest of the tree after each DIGEST_EVERY transactions, by zxid."""
    return dict(line.split(": ") for line in word(member.port, "hash").splitlines() if ": " in line)


def come_to(member, session, password, seen):
    """Takes the session up there; returns the client, and what open() has returned. A server that lags behind what the client has seen sends
    it away first."""
    deadline = time.monotonic() + 20
    while True:
        client = Client(member.port)
        opened = client.open(session=session, password=password, seen=seen)
        if opened is not None or time.monotonic() > deadline:
            return client, opened
        client.socket.close()
        time.sleep(0.02)


class Mixture:
    def __init__(self, ensemble, zk_sample, checks):
        self.ensemble = ensemble
        self.zk_sample = zk_sample
        self.checks = checks

    def kills(self):
        """Each member in turn, the leader among them, while clients write. A server of the other kind takes over its files."""
        with Workload(self.ensemble.ports(), "/kills") as load:
            for member in self.ensemble:
                load.wait_for(200)
                role = member.mode()
                member.kill()
                killed = time.monotonic()
                load.wait_for(50)
                print(f"-- {member} killed as {role}: no write for {load.longest_pause(killed):.2f} s")
                member.change()
                self.ensemble.start(member)
            load.wait_for(200)
        self.checks.equal("what clients saw while members were killed is as promised", load.check()[:5], [])
        load.close()

    def moves(self):
        """A session goes from member to member. On its way the node is changed that it watches."""
        writer = Client(self.ensemble.members[-1].port)
        writer.open()
        writer.ask(CREATE, create("/watched"))
        session, password, seen = 0, bytes(16), 0
        for member in [*self.ensemble, self.ensemble.members[0]]:
            client, (_, session, password) = come_to(member, session, password, seen)
            with client:
                if seen == 0:
                    client.ask(CREATE, create("/mine", flags=EPHEMERAL))
                client.request(SET_WATCHES, set_watches(seen, "/watched"), SET_WATCHES_XID)
                last = client.request(SYNC, text("/"))
                answers = []
                while not answers or answers[-1][0] != last:
                    answers.append(client.reply())
                events = [b"/watched" in body for xid, _, body in answers if xid == EVENT_XID]
                self.checks.equal(f"a session that comes to {member} is told of the one change", events, [True])
                self.checks.equal("and has its ephemeral node", client.ask(EXISTS, read("/mine"))[1], 0)
                seen = client.zxid
                writer.ask(SET, set_data("/watched", f"after {member}"))
        client, _ = come_to(member, session, password, seen)
        with client:
            client.ask(CLOSE)
        writer.ask(SYNC, text("/"))
        self.checks.equal("which ends with the session", writer.ask(EXISTS, read("/mine"))[1], NO_NODE)
        writer.ask(CLOSE)

    def lonely_leader(self, path):
        """Kills everybody when only the leader has a certain creation in its log. Returns the leader and the others."""
        leader = self.ensemble.settle()
        others = [member for member in self.ensemble if member is not leader]
        with Client(leader.port) as client:
            client.open()
            for member in others:
                member.pause()
            client.request(CREATE, create(path))
            logged = holds_within(lambda: any(path.encode() in log.read_bytes() for log in leader.data.glob("version-2/log.*")))
            self.checks.check(f"{leader} logs a write that the others do not get", logged)
            leader.kill()
            for member in others:
                member.kill()
        return leader, others

    @contextlib.contextmanager
    def catches_up_by(self, member, words):
        """A Java server logs how it does."""
        before = member.log_text(LOG_MAX).count(words)
        yield
        if member.kind != "ours":
            self.checks.check(f"{member} comes back so: {words}", member.log_text(LOG_MAX).count(words) > before)

    def is_nowhere(self, path):
        for member in self.ensemble:
            with Client(member.port) as client:
                client.open()
                self.checks.equal(f"{member} does not show what was never committed", client.ask(EXISTS, read(path))[1], NO_NODE)

    def truncation(self):
        """The others have written nothing since: the leader of before takes its last write back."""
        leader, others = self.lonely_leader("/alone")
        self.ensemble.start(*others)
        with self.catches_up_by(leader, "Truncating log"):
            self.ensemble.start(leader)
        self.is_nowhere("/alone")
        self.same_trees()

    def whole_tree(self):
        """The others have gone far on: the leader of before gets the whole tree."""
        leader, others = self.lonely_leader("/alone-again")
        self.ensemble.start(*others)
        with Workload([member.port for member in others], "/on") as load:
            load.wait_for(KEPT_PROPOSALS + 100)
            with self.catches_up_by(leader, "Getting a snapshot"):
                self.ensemble.start(leader)
            load.wait_for(100)
        self.checks.equal("what clients saw meanwhile is as promised", load.check()[:5], [])
        load.close()
        self.is_nowhere("/alone-again")
        self.same_trees()

    def same_trees(self):
        first, *rest = self.ensemble
        tree = dump(self.zk_sample, first)
        for member in rest:
            self.same_tree(f"{member} has the tree of {first}", tree, dump(self.zk_sample, member))
        return tree

    def same_tree(self, what, tree, other):
        differing = sorted(set(tree.splitlines()) ^ set(other.splitlines()))
        self.checks.check(what, tree == other and len(tree) > 100, "\n".join([f"{len(differing)} lines differ", *differing[:6]]))

    def same_digests(self):
        """Of transactions that came after everybody had caught up: a Java learner also logs digests of a tree that it is still
        completing."""
        with Workload(self.ensemble.ports(), "/digests") as load:
            load.wait_for(3 * DIGEST_EVERY)
        load.close()
        found = [digests(member) for member in self.ensemble]
        last = max(set.intersection(*map(set, found)), key=lambda zxid: int(zxid, 16), default=None)
        self.checks.check("the digests of the tree are the same everywhere", last and len({each[last] for each in found}) == 1, found)

    def files(self, tree):
        """A Java server alone shows the same, on the files of each member of ours."""
        for member in self.ensemble:
            member.stop()
        folder = self.ensemble.folder
        command = java_command(java_jars(), "org.apache.zookeeper.server.ZooKeeperServerMain", java_logging(folder, "WARN"))
        for member in self.ensemble:
            if member.kind == "ours":
                java = Server(command, folder / f"alone-{member.number}", member.data)
                try:
                    self.same_tree(f"a Java server alone shows the same on the files of {member}", tree,
                                   dump(self.zk_sample, java.start()))
                finally:
                    java.kill()


def run(kinds, coordinator, zk_sample, checks):
    print(f"== {kinds}", flush=True)
    with Ensemble(kinds.split(","), coordinator) as ensemble:
        mixture = Mixture(ensemble, zk_sample, checks)
        ensemble.start()
        ensemble.go_through(checks, mixture.moves, mixture.kills, mixture.truncation, mixture.whole_tree, mixture.same_digests)
        mixture.files(mixture.same_trees())


def main(coordinator, zk_sample, *mixtures):
    checks = Checks("ensemble_mixed")
    for kinds in mixtures or MIXED:
        run(kinds, coordinator, zk_sample, checks)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
