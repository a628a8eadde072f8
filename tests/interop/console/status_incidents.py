#!/usr/bin/env python3
"""In each incident, one call of `millrace status` names the same problem as a console that has been watching.

Usage: status_incidents.py BIN_DIRECTORY
"""
import contextlib
import json
import re
import signal
import struct
import sys
import tempfile
import time

from harness.cli_runs import BIN, run
from harness.faults.incident import SETTINGS, Incident
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks
from harness.servers.console_process import Console
from harness.waiting import eventually
from harness.zk_servers import Server

STALL_SECONDS = 120  # the console reports a group without progress after 90


@contextlib.contextmanager
def staged(count):
    """The sessions are so long that a broker which hangs stays in the cluster."""
    with tempfile.TemporaryDirectory() as folder:
        zookeeper = Server([BIN / "millrace-coordinator"], f"{folder}/zk", f"{folder}/zk/data")
        settings = [*SETTINGS, "default.replication.factor=1", "zookeeper.session.timeout.ms=40000"]
        with Cluster(BIN, folder, settings, zookeeper=zookeeper, count=count) as cluster:
            cluster.start(controller=0)
            yield cluster


def timed_status(cluster, *words):
    began = time.monotonic()
    return run("millrace", "status", "-b", cluster.addresses, *words), time.monotonic() - began


def messages_with(words, answer):
    """Without the durations and sizes, which depend on the moment."""
    return [(one["severity"], re.sub(r"[\d.]+ (seconds?|minutes|[KMGT]iB)", "N", one["message"]))
            for one in answer.get("problems", []) if words in one["message"]]


class Comparison(Incident):
    def agree(self, *phrases, options=()):
        def named(words):
            return eventually(lambda: messages_with(words, self.console.get("overview")), STALL_SECONDS, 0.3, what=words)
        wanted = [named(words) for words in phrases]
        done, _ = timed_status(self.cluster, "--json", *options)
        status = json.loads(done.stdout)
        for words, shown in zip(phrases, wanted, strict=True):
            self.equal(f"both say: {words}", (done.returncode, messages_with(words, status)), (1, shown))
        self.checks.check("each problem has a next step", all(one["next"] for one in status["problems"]), status["problems"])

    def send(self, topic):
        self.cluster.kcat("-P", "-t", topic, lines="record\n" * 10).check_returncode()

    def healthy(self):
        self.fill()
        done, _ = timed_status(self.cluster)
        self.checks.check("an idle group is no problem", done.returncode == 0 and done.stdout.startswith("Healthy"), done)

    def join(self, group):
        """Adds a member that commits once and never reads."""
        topics = struct.pack(">hih6s", 0, 1, 6, b"single")
        joined = self.call("JoinGroup", 2, group_id=group, session_timeout_ms=600_000, rebalance_timeout_ms=1000, protocol_type="consumer",
                           protocols=[{"name": "range", "metadata": topics + struct.pack(">i", -1)}])
        member = {"group_id": group, "generation_id": joined["generation_id"], "member_id": joined["member_id"]}
        share = {"member_id": joined["member_id"], "assignment": topics + struct.pack(">iii", 1, 0, -1)}
        self.call("SyncGroup", 1, **member, assignments=[share])
        self.call("OffsetCommit", 7, group_id=group, generation_id_or_member_epoch=joined["generation_id"], member_id=joined["member_id"],
                  topics=[{"name": "single", "partitions": [{"partition_index": 0, "committed_offset": 0}]}])

    def groups(self):
        self.join("stuck")
        self.offsets_outside()
        self.agree("beyond the end", "deleted unread")
        self.transactions()
        self.agree("stalled by a transaction")
        self.commit("left", payments=10)
        eventually(lambda: self.group("left").get("lag") == 0, what="the console knows the group")
        self.send("payments")
        self.agree("left has no members")
        self.agree("stuck is stalled")

    def link(self):
        with staged(1) as source:
            source.topics("--create", "--topic", "copied", "--replication-factor", "1").check_returncode()
            file = source.folder / "source.properties"
            file.write_text(f"bootstrap.servers={source.addresses}\n")
            run("millrace", "link", "create", "old", "--bootstrap-server", self.cluster.addresses, "--source-config", file,
                "--topic", "copied").check_returncode()
        self.agree("The link old has")

    def hanging(self):
        for broker in self.cluster.brokers:
            broker.process.send_signal(signal.SIGSTOP)
            done, seconds = timed_status(self.cluster)
            broker.process.send_signal(signal.SIGCONT)
            self.checks.check(f"broker {broker.id} hangs, and is named after {seconds:.1f} s",
                              done.returncode == 1 and seconds < 10 and re.search(f"Warning +Broker {broker.id} ", done.stdout), done)
        broker.process.send_signal(signal.SIGSTOP)
        done = run("millrace", "groups", "list", "-b", self.cluster.brokers[0].address)
        broker.process.send_signal(signal.SIGCONT)
        self.checks.check("the list of groups names the broker that hangs",
                          done.returncode == 1 and f"groups of broker {broker.id} are unknown" in done.stderr, done)

    def servers(self):
        self.hold()
        self.agree("on hold")
        self.tool("kafka-configs.sh", "--alter", "--topic", "payments", "--add-config", "min.insync.replicas=2")
        second = self.cluster.brokers[1]
        second.stop()
        self.agree("Broker 1 is down", "no leader", "out of sync", "payments refuses writes")
        done, _ = timed_status(self.cluster)
        print(done.stdout)
        self.checks.check("the screen has the cause", re.search(r"no leader.*\n +Cause +Broker 1 is down", done.stdout), done)
        second.settings.append(f"millrace.disk.reserve.bytes={1 << 50}")
        second.start()
        self.agree("nearly full")
        self.cluster.zookeeper.kill()
        self.agree("is not serving", options=["--zookeeper", self.cluster.zookeeper.address])
        done, _ = timed_status(self.cluster)
        self.checks.check("the brokers tell of the lost quorum too", re.search("Critical .*no quorum", done.stdout), done)


def many_partitions(checks):
    with staged(1) as cluster:
        for number in range(10):
            cluster.topics("--create", "--topic", f"t{number}", "--partitions", "1000", "--replication-factor", "1").check_returncode()
        eventually(lambda: timed_status(cluster)[0].returncode == 0, 120, 1, what="all partitions serve")
        done, seconds = sorted((timed_status(cluster) for _ in range(3)), key=lambda one: one[1])[1]
        checks.check(f"10,000 partitions take {seconds:.2f} s", seconds < 1 and done.returncode == 0 and "10000 in" in done.stdout, done)


def main():
    checks = Checks("status_incidents")
    with staged(2) as cluster, Console(BIN, "--bootstrap-server", cluster.addresses, "--zookeeper", cluster.zookeeper.address) as console:
        both = Comparison(cluster, console, checks)
        for step in both.healthy, both.groups, both.link, both.hanging, both.servers:
            step()
    many_partitions(checks)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
