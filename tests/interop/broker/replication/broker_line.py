#!/usr/bin/env python3
"""A broker whose line to the coordinator is bad: broken while it reads, slow, or away for longer than a session; and what it must
know from there before it serves.

Usage: broker_line.py BROKER COORDINATOR. Prints one line per check. Exit 77 (skipped) without kcat or kazoo.
"""
import contextlib
import itertools
import json
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading

from harness.bad_line import BadLine
from harness.faults.host_names import HostNames
from harness.kafka_messages import Caller, errors_of
from harness.kafka_servers import Broker, Checks, require
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED, Server

try:
    from kazoo.client import KazooClient
    from kazoo.security import OPEN_ACL_UNSAFE, make_acl
except ImportError:
    print("skipped: kazoo is not installed; use scripts/python.sh")
    sys.exit(SKIPPED)

SESSION_SECONDS = 2
DELAY_SECONDS = 0.2
REQUEST_TIMED_OUT = 7


class Rig:
    """One coordinator, a line to it, and brokers over that line."""

    def __init__(self, broker, coordinator, folder, checks):
        self.broker_program = broker
        self.folder = folder
        self.checks = checks
        self.zookeeper = Server([coordinator], folder / "coordinator", folder / "coordinator/data", ["tickTime=500"])
        self.zookeeper.start()
        self.client = KazooClient(self.zookeeper.address)
        self.client.start()

    @contextlib.contextmanager
    def broker(self, name, settings=(), delay=0.0):
        """A broker of a cluster of its own, below a chroot of its name, and its line."""
        line = BadLine(self.zookeeper.address, delay)
        broker = Broker([self.broker_program], self.folder / name, f"{line.address}/{name}", 0,
                        [f"zookeeper.session.timeout.ms={SESSION_SECONDS * 1000}", *settings])
        try:
            yield broker, line
        finally:
            broker.kill()
            line.close()

    def close(self):
        self.client.stop()
        self.client.close()
        self.zookeeper.kill()

    def ask(self, word):
        with socket.create_connection(("127.0.0.1", self.zookeeper.port), timeout=5) as connection:
            connection.sendall(word)
            return b"".join(iter(lambda: connection.recv(1 << 16), b"")).decode()

    def sessions(self):
        """How many the coordinator knows; one of them is ours."""
        return int(next(line.split()[1] for line in self.ask(b"mntr").splitlines() if line.startswith("zk_global_sessions")))

    def make_topic(self, cluster, topic, settings=None, partitions=1):
        """As an old tool does it."""
        self.client.create(f"/{cluster}/config/topics/{topic}", json.dumps({"version": 1, "config": settings or {}}).encode())
        record = {"version": 1, "partitions": {str(number): [0] for number in range(partitions)}}
        self.client.create(f"/{cluster}/brokers/topics/{topic}", json.dumps(record).encode())

    def change_settings(self, cluster, entity, settings):
        self.client.set(f"/{cluster}/config/{entity}", json.dumps({"version": 1, "config": settings}).encode())
        notice = {"version": 2, "entity_path": entity}
        self.client.create(f"/{cluster}/config/changes/config_change_", json.dumps(notice).encode(), sequence=True)


def kcat(broker, *arguments, data=b""):
    return subprocess.run(["kcat", "-b", broker.address, *arguments], input=data, capture_output=True, timeout=40)


def is_led(broker, topic):
    shown = kcat(broker, "-L", "-J", "-m", "2", "-t", topic)
    topics = json.loads(shown.stdout)["topics"] if shown.returncode == 0 else []
    return any(p["leader"] == 0 for t in topics if t["topic"] == topic for p in t["partitions"])


def check_broken_while_loading(rig):
    """Every read of a new controller may be the one that is lost."""
    with rig.broker("loading") as (broker, line):
        broker.start()
        rig.make_topic("loading", "old")
        rig.checks.check("a topic is led", holds_within(lambda: is_led(broker, "old")))
        for number, path in enumerate(["/brokers/ids/0", "/brokers/topics/old/partitions", "/admin/delete_topics"]):
            broker.stop()
            line.break_at(f"/loading{path}")
            broker.spawn()
            rig.checks.check(f"a controller that lost its read of {path} gets to work",
                             holds_within(broker.ready, 20) and line.has_broken, broker.log_text())
            rig.make_topic("loading", f"new-{number}")
            rig.checks.check("and gives a new topic its leader", holds_within(lambda: is_led(broker, f"new-{number}")),
                             broker.log_text())


def check_broken_for_a_topic(rig):
    with rig.broker("topics") as (broker, line):
        broker.start()
        for topic, path in [("a", "/brokers/topics/a"), ("b", "/brokers/topics/b/partitions")]:
            line.break_at(f"/topics{path}")
            rig.make_topic("topics", topic)
            rig.checks.check(f"a topic is led although the read of {path} was lost",
                             holds_within(lambda: is_led(broker, topic)) and line.has_broken, broker.log_text())


def check_exemption_before_default(rig):
    """Two topics are exempted from a shorter default, but the read of one is lost and that of the other is forbidden."""
    def records(topic):
        return kcat(broker, "-C", "-e", "-q", "-t", topic).stdout.split()

    settings = ["log.retention.check.interval.ms=20", "log.initial.task.delay.ms=0", "zookeeper.session.timeout.ms=10000"]
    with rig.broker("order", settings) as (broker, line):
        broker.start()
        for topic in "lost", "forbidden", "plain":
            kcat(broker, "-P", "-t", topic, data=b"one\n")
        rig.client.create("/order/config/brokers/<default>", b'{"version":1,"config":{}}', makepath=True)
        rig.client.set_acls("/order/config/topics/forbidden", [make_acl("world", "anyone", write=True, admin=True)])
        line.break_at("/order/config/topics/lost")
        rig.change_settings("order", "topics/lost", {"retention.ms": "-1"})
        rig.change_settings("order", "topics/forbidden", {"retention.ms": "-1"})
        rig.change_settings("order", "brokers/<default>", {"log.retention.ms": "1"})
        rig.checks.check("a shorter default deletes the records of a topic without an exemption",
                         holds_within(lambda: not records("plain")) and line.has_broken, broker.log_text())
        rig.checks.equal("and spares those whose exemption could not be read", records("lost") + records("forbidden"), [b"one"] * 2)
        rig.checks.check("the log names the forbidden znode", "/config/topics/forbidden" in broker.log_text(), broker.log_text())
        rig.client.set("/order/config/topics/forbidden", b'{"version":1,"config":{}}')
        rig.client.set_acls("/order/config/topics/forbidden", OPEN_ACL_UNSAFE)
        rig.checks.check("its settings count as soon as it may be read", holds_within(lambda: not records("forbidden")), broker.log_text())


def check_unknown_settings(rig):
    """A topic loses the znode that exempts it from a short retention, and a broker may not read the notice of an exemption."""
    def records(topic):
        return kcat(broker, "-C", "-e", "-q", "-t", topic).stdout.split()

    def configs(*arguments):
        return subprocess.run([pathlib.Path(rig.broker_program).with_name("kafka-configs.sh"), "--bootstrap-server", broker.address,
                               "--topic", "exempt", *arguments], check=True, capture_output=True, text=True, timeout=40).stdout

    def deletes(topic):
        return kcat(broker, "-P", "-t", topic, data=b"one\n").returncode == 0 and holds_within(lambda: not records(topic))

    with rig.broker("unknown", ["log.retention.check.interval.ms=20", "log.initial.task.delay.ms=0", "log.retention.ms=1"]) as (broker, _):
        broker.start()
        rig.make_topic("unknown", "exempt", {"retention.ms": "-1"})
        for topic in "exempt", "plain":
            kcat(broker, "-P", "-t", topic, data=b"one\n")
        broker.stop()
        rig.client.delete("/unknown/config/topics/exempt")
        broker.start()
        rig.checks.check("a short retention deletes records", deletes("plain"), broker.log_text())
        rig.checks.equal("but not those of a topic whose settings znode is missing", records("exempt"), [b"one"])
        rig.checks.equal("the log names that znode alone", set(re.findall(r"(\S+) is missing", broker.log_text())), {"/config/topics/exempt"})
        rig.checks.check("clients and links see the retention that is in force", " retention.ms=-1 " in configs("--describe"))
        configs("--alter", "--add-config", "segment.ms=60000")
        rig.checks.check("a change of another setting does not bring the default back",
                         deletes("plain") and records("exempt") == [b"one"], broker.log_text())

        broker.stop()
        rig.client.set_acls("/unknown/config/changes", [make_acl("world", "anyone", create=True, admin=True)])
        broker.start()
        kcat(broker, "-P", "-t", "late", data=b"zero\n")
        rig.change_settings("unknown", "topics/late", {"retention.ms": "-1"})
        kcat(broker, "-P", "-t", "late", data=b"one\n")
        rig.checks.check("the log says that the notices are forbidden", "may not list /config/changes" in broker.log_text(), broker.log_text())
        rig.client.set_acls("/unknown/config/changes", OPEN_ACL_UNSAFE)
        rig.checks.check("retention resumes when they are allowed", deletes("plain"), broker.log_text())
        rig.checks.check("and spares a topic that was exempted meanwhile", b"one" in records("late"), broker.log_text())

        configs("--alter", "--add-config", "retention.ms=1")
        rig.checks.check("a retention that is set again counts", holds_within(lambda: not records("exempt")), broker.log_text())


def check_changing_default(rig):
    """A default changes faster than the broker can read the topics again."""
    def is_taken():
        return kcat(broker, "-P", "-t", "large", data=b"x" * 5000).returncode == 0

    def keep_changing():
        for number in itertools.count(1 << 40):
            if is_done.wait(0.02):
                return
            rig.change_settings("busy", "brokers/<default>", {"log.retention.bytes": str(number)})

    is_done = threading.Event()
    writer = threading.Thread(target=keep_changing)
    with rig.broker("busy", ["message.max.bytes=1000"], delay=0.02) as (broker, _):
        broker.start()
        rig.client.create("/busy/config/brokers/<default>", b'{"version":1,"config":{}}', makepath=True)
        writer.start()
        try:
            rig.make_topic("busy", "large")
            rig.checks.check("a topic is created while a default changes all the time",
                             holds_within(lambda: kcat(broker, "-P", "-t", "large", data=b"x").returncode == 0), broker.log_text())
            rig.change_settings("busy", "topics/large", {"max.message.bytes": "10000"})
            rig.checks.check("and its settings can be changed", holds_within(is_taken), broker.log_text())
        finally:
            is_done.set()
            writer.join()


def check_retries_end(rig):
    """A write that breaks the connection every time is given up at the time-out of its request."""
    with rig.broker("retries", ["zookeeper.session.timeout.ms=10000"]) as (broker, line), Caller(broker.start().port) as caller:
        line.break_at("/retries/config/topics/never", always=True)
        answer = caller.call("CreateTopics", 4, topics=[{"name": "never", "num_partitions": 1, "replication_factor": 1}], timeout_ms=200)
        rig.checks.equal("a creation that is lost every time is answered", errors_of(answer), {REQUEST_TIMED_OUT})


def check_slow_line(rig):
    """The start takes longer than the connection may, and the settings of topics come late."""
    settings = ["zookeeper.connection.timeout.ms=1000", "message.max.bytes=1000"]
    said = []

    def is_taken():
        done = kcat(broker, "-P", "-t", "large", data=b"x" * 100_000)
        said.append(done.stderr.decode())
        return done.returncode == 0

    with rig.broker("slow", settings, DELAY_SECONDS) as (broker, _):
        broker.start()
        rig.make_topic("slow", "large", {"max.message.bytes": "1000000"})
        rig.checks.check("a new topic takes a large record", holds_within(is_taken, 20), broker.log_text())
        broker.stop()
        broker.spawn()
        rig.checks.check("and after a restart too", holds_within(is_taken, 20), broker.log_text())
    refusals = [text for text in said if "too large" in text]
    rig.checks.equal("none was refused because the topic's settings were not known yet", refusals, [])


def check_away_while_registering(rig):
    """The coordinators go away for longer than a session in the middle of the registration."""
    with rig.broker("away") as (broker, line):
        broker.start()
        broker.stop()
        line.break_at("/away/brokers/ids/0")
        broker.spawn()
        eventually(lambda: line.has_broken)
        line.cut()
        rig.checks.check("its session ends", holds_within(lambda: rig.sessions() == 1, 45), rig.ask(b"dump") + rig.ask(b"cons"))
        line.mend()
        rig.checks.check("and registers when they are back", holds_within(broker.ready, 20), broker.log_text())


def check_group_topic(rig):
    """The number of partitions of __consumer_offsets is that of the topic; and where it cannot be made, the log says why."""
    def read(broker, group):
        found = kcat(broker, "-G", group, "-e", "-q", "-X", "auto.offset.reset=earliest", "records")
        return found.stdout.decode().split()

    with rig.broker("groups", ["offsets.topic.num.partitions=3"]) as (broker, _):
        broker.start()
        kcat(broker, "-P", "-t", "records", data=b"one\ntwo\n")
        groups = [f"group-{number}" for number in range(6)]
        rig.checks.equal("groups read a topic", [read(broker, group) for group in groups], [["one", "two"]] * 6)
        broker.stop()
        broker.settings = [line.replace("=3", "=50") for line in broker.settings]
        broker.start()
        rig.checks.equal("and go on where they were when the setting has changed",
                         [read(broker, group) for group in groups], [[]] * 6)
    with rig.broker("few", ["offsets.topic.replication.factor=3"]) as (broker, _):
        broker.start()
        kcat(broker, "-P", "-t", "records", data=b"one\n")
        with contextlib.suppress(subprocess.TimeoutExpired):
            subprocess.run(["kcat", "-b", broker.address, "-G", "g", "records"], capture_output=True, timeout=2)
        rig.checks.check("the log says what to set when groups cannot work",
                         "offsets.topic.replication.factor" in broker.log_text(), broker.log_text())


def check_coordinator_at_another_address(rig):
    """The broker looks the name of the coordinator up again (ZOOKEEPER-2184)."""
    names = HostNames(rig.folder)
    if not names.is_possible():
        return
    coordinator = Server(rig.zookeeper.command, rig.folder / "moving", rig.folder / "moving/data", host="127.0.0.2")
    broker = Broker([rig.broker_program], rig.folder / "following", f"coordinator.test:{coordinator.port}")
    broker.command = [*names.prefix, *broker.command]
    with contextlib.ExitStack() as stack:
        stack.callback(coordinator.kill)
        stack.callback(broker.kill)
        names.set({"coordinator.test": coordinator.host})
        coordinator.start()
        broker.start()
        coordinator.stop()
        coordinator.config.write_text(coordinator.config.read_text().replace("127.0.0.2", "127.0.0.3"))
        coordinator.host = "127.0.0.3"
        names.set({"coordinator.test": coordinator.host})
        coordinator.start()
        kcat(broker, "-P", "-t", "new", data=b"one\n")
        rig.checks.check("a topic is created after the coordinator has moved", is_led(broker, "new"), broker.log_text())


def main():
    require("kcat")
    checks = Checks("broker_line")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="broker-line-"))
    rig = Rig(sys.argv[1], sys.argv[2], folder, checks)
    try:
        check_broken_while_loading(rig)
        check_broken_for_a_topic(rig)
        check_exemption_before_default(rig)
        check_unknown_settings(rig)
        check_changing_default(rig)
        check_retries_end(rig)
        check_slow_line(rig)
        check_away_while_registering(rig)
        check_group_topic(rig)
        check_coordinator_at_another_address(rig)
    finally:
        rig.close()
        shutil.rmtree(folder)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
