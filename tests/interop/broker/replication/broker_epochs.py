"""Leader epochs never repeat and never go back: broker_epochs.py BINARIES

The controller misses the crash of a leader, a log comes with a later epoch than its partition has, and a snapshot of the coordinators'
volume is restored whose ISR is out of date, once with a leader that notices it, once with one that does not, and once
below running brokers."""
import json
import re
import shutil
import signal
import sys
import tempfile

from kazoo.client import KazooClient
from kazoo.security import make_acl

from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_servers import Checks
from harness.waiting import eventually, holds_within

STEP = 10_000
HISTORY = "/cluster/millrace_history"
SETTINGS = ["zookeeper.session.timeout.ms=4000", "zookeeper.connection.timeout.ms=18000", "auto.leader.rebalance.enable=false"]


def state_path(topic):
    return f"/brokers/topics/{topic}/partitions/0/state"


def stamp_epoch(directory, epoch):
    """Gives all batches of a log with one segment this leader epoch, which no checksum covers."""
    segment = next(directory.glob("*.log"))
    data, at = bytearray(segment.read_bytes()), 0
    while at < len(data):
        data[at + 12:at + 16] = epoch.to_bytes(4, "big")
        at += 12 + int.from_bytes(data[at + 8:at + 12], "big")
    segment.write_bytes(data)
    (directory / "leader-epoch-checkpoint").write_text(f"0\n1\n{epoch} 0\n")


class Scene:
    def __init__(self, cluster, checks):
        self.cluster, self.checks, self.tree = cluster, checks, None

    def connect(self):
        self.tree = KazooClient(self.cluster.zookeeper.address)
        self.tree.start()

    def state(self, topic):
        return json.loads(self.tree.get(state_path(topic))[0])

    def settle(self, topic, members):
        def is_settled():
            state = self.tree.exists(state_path(topic)) and self.state(topic)
            return state and set(state["isr"]) == members and state["leader"] in members
        eventually(is_settled, PROGRESS_SECONDS, what=f"a leader of {topic} with the ISR {members}")

    def create(self, topic, replicas):
        self.cluster.topics("--create", "--topic", topic, "--replica-assignment", ":".join(map(str, replicas)))
        self.settle(topic, set(replicas))

    def write(self, topic, value):
        done = self.cluster.kcat("-P", "-t", topic, "-Xacks=all", lines=f"{value}\n")
        assert done.returncode == 0, done.stderr

    def values(self, topic):
        return self.cluster.kcat("-C", "-t", topic, "-e", "-q").stdout.split()

    def logs(self):
        return "".join(broker.log_text(1 << 30) for broker in self.cluster.brokers)

    @staticmethod
    def connections(broker):
        return broker.log_text(1 << 30).count("connected to the coordinators")

    def missed_crash(self):
        """A controller of Apache Kafka tells a restarted leader the stored state. Ours does so if the state is newer than the restart."""
        self.create("crashed", [1, 2])
        self.write("crashed", "first")
        before, leader = self.state("crashed"), self.cluster.brokers[1]
        seat = self.tree.transaction()
        seat.delete("/controller")
        seat.create("/controller", b'{"version":2,"brokerid":99,"timestamp":"0"}')
        seat.commit()
        leader.kill()
        self.tree.delete("/brokers/ids/1")
        leader.spawn()
        eventually(lambda: self.tree.exists("/brokers/ids/1"), PROGRESS_SECONDS, what="the next registration")
        self.tree.set(state_path("crashed"), json.dumps(before).encode())
        self.tree.delete("/controller")
        self.write("crashed", "second")
        self.settle("crashed", {1, 2})
        self.checks.check("after a crash that the controller has missed, records get a new epoch",
                          self.state("crashed")["leader_epoch"] > before["leader_epoch"], self.state("crashed"))
        self.checks.equal("both records are there", self.values("crashed"), ["first", "second"])

    def copy_coordinator(self, source, target):
        """Copies one directory of the stopped coordinator over another, as a volume snapshot does."""
        coordinator = self.cluster.zookeeper
        self.tree.stop()
        coordinator.stop()
        shutil.rmtree(coordinator.folder / target, ignore_errors=True)
        shutil.copytree(coordinator.folder / source, coordinator.folder / target)
        coordinator.start()
        self.connect()

    def unnoticed_restore(self):
        """Broker 0 was killed at the time of the snapshot, so it cannot recognize the restore. It starts first, and takes a write."""
        brokers = self.cluster.brokers
        self.create("split", [0, 1, 2])
        self.write("split", "before")
        brokers[0].process.send_signal(signal.SIGSTOP)
        self.copy_coordinator("data", "backup")
        brokers[0].kill()
        self.settle("split", {1, 2})
        self.write("split", "after")
        for broker in brokers[1:]:
            broker.process.send_signal(signal.SIGSTOP)
        for broker in brokers[1:]:
            # What the next checkpoint would have stored.
            (broker.data / "replication-offset-checkpoint").write_text("0\n1\nsplit 0 2\n")
            broker.kill()
        self.copy_coordinator("backup", "data")
        brokers[0].start()
        self.settle("split", {0})
        brokers[0].stop()
        brokers[0].start()
        self.settle("split", {0})
        self.cluster.kcat("-P", "-t", "split", "-Xacks=1", lines="stale\n").check_returncode()

        self.tree.set_acls(HISTORY, [make_acl("world", "anyone", read=True, admin=True)])
        brokers[1].spawn()
        eventually(lambda: "raising the epochs failed" in self.logs(), PROGRESS_SECONDS, what="the refusal of the raise")
        self.checks.equal("a broker that may not raise the numbers does not serve", self.state("split")["isr"], [0])
        self.tree.set_acls(HISTORY, [make_acl("world", "anyone", all=True)])
        self.cluster.start()
        eventually(lambda: all("leads without the committed offsets 1 to 1" in broker.log_text(1 << 30) for broker in brokers[1:]),
                   PROGRESS_SECONDS, what="the refusal of both followers")
        brokers[0].stop()
        self.cluster.tool("kafka-leader-election.sh", "--election-type", "unclean", "--topic", "split", "--partition", "0")
        self.settle("split", {1, 2})
        self.checks.equal("the followers have kept what was acknowledged", self.values("split"), ["before", "after"])
        brokers[0].start()
        self.cluster.tool("kafka-configs.sh", "--alter", "--entity-type", "brokers", "--entity-default",
                          "--delete-config", "millrace.retention.hold").check_returncode()
        self.settle("split", {0, 1, 2})

    def restore_below_running_brokers(self):
        """The restored coordinator refuses the brokers' sessions, because they have seen a later zxid. At first it is empty."""
        self.create("running", [0, 1, 2])
        self.write("running", "before")
        self.copy_coordinator("data", "backup")
        for number in range(1000):
            self.tree.create_async(f"/filler-{number}")
        self.tree.sync("/")
        remembered = [(broker.data / "millrace-history").read_bytes() for broker in self.cluster.brokers]
        self.create("seen", [0, 1, 2])
        eventually(lambda: all((broker.data / "millrace-history").read_bytes() != before
                               for broker, before in zip(self.cluster.brokers, remembered, strict=True)),
                   PROGRESS_SECONDS, what="a write of each broker")
        highest = self.state("running")["leader_epoch"]
        (self.cluster.zookeeper.folder / "empty").mkdir()
        self.copy_coordinator("empty", "data")
        eventually(lambda: all("do not have the data of cluster" in broker.log_text(1 << 30) for broker in self.cluster.brokers),
                   PROGRESS_SECONDS, what="the error of each broker")
        self.write("running", "meanwhile")
        self.checks.equal("the brokers write nothing to empty coordinators", self.tree.get_children("/"), ["zookeeper"])
        # Once its zxid has caught up, the coordinator tells the brokers that their sessions have expired.
        sessions = [broker.log_text(1 << 30).count("connected to the coordinators") for broker in self.cluster.brokers]
        for _ in range(3000):
            self.tree.set_async("/", b"")
        eventually(lambda: all(broker.log_text(1 << 30).count("connected to the coordinators") > before
                               for broker, before in zip(self.cluster.brokers, sessions, strict=True)),
                   PROGRESS_SECONDS, what="a new session of each broker")
        self.write("running", "later")
        self.checks.equal("nor do they with a new session", self.tree.get_children("/"), ["zookeeper"])
        self.copy_coordinator("backup", "data")
        eventually(lambda: self.state("running")["leader_epoch"] > highest + STEP // 2, PROGRESS_SECONDS, what="the raise of the epochs")
        self.settle("running", {0, 1, 2})
        self.write("running", "after")
        self.checks.equal("brokers that kept running serve after a restore", self.values("running"),
                          ["before", "meanwhile", "later", "after"])
        self.checks.check("they say why they have a new session", "the coordinators have gone back from zxid" in self.logs())

    def stale_snapshot(self):
        """Broker 0 leads in the snapshot, and lacks what was acknowledged afterwards."""
        brokers, coordinator = self.cluster.brokers, self.cluster.zookeeper
        self.create("restored", [0, 1, 2])
        self.write("restored", "before")
        data, snapshot = self.cluster.folder / "coordinator/data", self.cluster.folder / "snapshot"
        coordinator.stop()
        connections = self.connections(brokers[0])
        shutil.copytree(data, snapshot)
        coordinator.start()
        eventually(lambda: self.tree.connected, PROGRESS_SECONDS, what="the test's session")
        eventually(lambda: self.connections(brokers[0]) > connections, PROGRESS_SECONDS, what="the session of broker 0")
        brokers[0].stop()
        self.settle("restored", {1, 2})
        self.write("restored", "after")
        highest = self.state("restored")["leader_epoch"]
        self.tree.stop()
        for broker in brokers[1:]:
            broker.kill()
        coordinator.stop()
        shutil.rmtree(data)
        shutil.copytree(snapshot, data)
        coordinator.start()
        self.connect()
        brokers[0].start()
        eventually(lambda: "restored-0: the partition has no leader:" in self.logs() or self.state("restored")["isr"] == [0],
                   PROGRESS_SECONDS, what="a decision of the controller")
        self.checks.equal("the stale replica does not lead alone", self.state("restored")["leader"], -1)
        self.cluster.start()
        self.settle("restored", {0, 1, 2})
        self.checks.equal("what was acknowledged after the snapshot is there", self.values("restored"), ["before", "after"])
        self.checks.check("the epoch is a step above all earlier ones", self.state("restored")["leader_epoch"] > highest + STEP // 2)
        self.checks.check("retention waits", all("retentionHold" in json.loads(broker.admin("/v1/status")) for broker in brokers))
        self.checks.equal("one broker has raised the numbers", len(re.findall("Leader epochs continue from", self.logs())), 1)

    def adopted_log(self):
        """A log from elsewhere is put in place of an empty one."""
        self.create("adopted", [2])
        broker = self.cluster.brokers[2]
        broker.stop()
        identity = (broker.data / "adopted-0/partition.metadata").read_text()
        shutil.rmtree(broker.data / "adopted-0")
        shutil.copytree(broker.data / "crashed-0", broker.data / "adopted-0")
        (broker.data / "adopted-0/partition.metadata").write_text(identity)
        stamp_epoch(broker.data / "adopted-0", 500)
        broker.start()
        self.checks.check("a partition is raised above the epochs of its log",
                          holds_within(lambda: self.state("adopted")["leader_epoch"] > 500, PROGRESS_SECONDS), self.state("adopted"))
        self.checks.equal("its records are served", self.values("adopted"), ["first", "second"])
        self.checks.check("that holds no retention", "retentionHold" not in json.loads(broker.admin("/v1/status")))


def main(binaries):
    checks = Checks("broker_epochs")
    with tempfile.TemporaryDirectory(prefix="epochs-") as folder, Cluster(binaries, folder, SETTINGS) as cluster:
        cluster.start(controller=0)
        scene = Scene(cluster, checks)
        scene.connect()
        try:
            scene.missed_crash()
            scene.adopted_log()
            scene.stale_snapshot()
            scene.unnoticed_restore()
            scene.restore_below_running_brokers()
        finally:
            scene.tree.stop()
            if checks.failures or sys.exc_info()[0]:
                print(cluster.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
