"""Three brokers that hold every partition, ours or Apache Kafka's, on coordinators of ours; they come and go under load."""
import json
import pathlib
import re
import subprocess
import time

from harness.foreign_timeout import ForeignTimeout
from harness.kafka_servers import Broker, JavaBroker, ProducerStalled, RecordLoad, kafka_logging
from harness.waiting import holds_within
from harness.zk_servers import Server

PARTITIONS = 3
PROGRESS_SECONDS = 40
ACKNOWLEDGED_BETWEEN = 100
SETTINGS = ["min.insync.replicas=2", "log.segment.bytes=500000", "default.replication.factor=3", "offsets.topic.replication.factor=3"]


class Cluster:
    """For a with statement, at whose end all servers end. java: the numbers of the brokers that are Apache Kafka, from these jars.
    zookeeper: what they run on, if not on a coordinator of their own. count: of brokers."""

    def __init__(self, binaries, folder, settings=(), java=(), jars="", zookeeper=None, count=3):
        self.binaries = pathlib.Path(binaries)
        self.folder = pathlib.Path(folder)
        self.java = set(java)
        # A JVM may stand still for a while on a busy machine.
        session_millis = 6000 if java else 1000
        self.zookeeper = zookeeper or Server([self.binaries / "millrace-coordinator"], self.folder / "coordinator",
                                             self.folder / "coordinator/data", [f"tickTime={session_millis // 4}"])
        self.brokers = []
        for number in range(count):
            broker = Broker([self.binaries / "millrace-broker"], self.folder / f"broker-{number}", self.zookeeper.address, number,
                            [*SETTINGS, f"zookeeper.session.timeout.ms={session_millis}", *settings])
            self.brokers.append(JavaBroker(jars, broker, kafka_logging(broker.folder)) if number in self.java else broker)
        self.all = {broker.id for broker in self.brokers}
        self.client_settings = []  # what librdkafka needs to connect, each as name=value

    def __enter__(self):
        self.zookeeper.start()
        return self

    def __exit__(self, *_):
        for broker in self.brokers:
            broker.kill()
        self.zookeeper.kill()

    def start(self, controller=None):
        """The controller is whoever comes first."""
        if controller is not None:
            self.brokers[controller].start()
        for broker in self.brokers:
            if broker.process is None:
                broker.spawn()
        for broker in self.brokers:
            broker.wait_ready()

    @property
    def addresses(self):
        return ",".join(broker.address for broker in self.brokers)

    def controller(self):
        """As a broker of ours knows it."""
        pages = (broker.admin("/v1/status") for broker in self.brokers if broker.id not in self.java and broker.process)
        return next((json.loads(page)["controllerId"] for page in pages if page), None)

    def tool(self, name, *arguments, lines=None):
        return subprocess.run([self.binaries / name, "--bootstrap-server", self.addresses, *arguments], input=lines,
                              capture_output=True, text=True, timeout=PROGRESS_SECONDS)

    def kcat(self, *arguments, lines=None, seconds=PROGRESS_SECONDS):
        return subprocess.run(["kcat", "-b", self.addresses, *(f"-X{each}" for each in self.client_settings), *arguments], input=lines,
                              capture_output=True, text=True, timeout=seconds)

    def shell(self, *words):
        """One command of zkCli.sh."""
        return subprocess.run([self.binaries / "zkCli.sh", "-server", self.zookeeper.address, *words],
                              capture_output=True, text=True, timeout=PROGRESS_SECONDS).stdout

    def topics(self, *arguments):
        return self.tool("kafka-topics.sh", *arguments)

    def partitions(self, topic):
        """Leader and ISR of each partition, as --describe shows them."""
        found = re.findall(r"Leader: (\S+)\s+Replicas: \S+\s+Isr: (\S*)", self.topics("--describe", "--topic", topic).stdout)
        return [(int(leader) if leader.isdigit() else None, {int(member) for member in isr.split(",") if member}) for leader, isr in found]

    def is_fully_replicated(self):
        shown = self.topics("--describe", "--under-replicated-partitions")
        return shown.returncode == 0 and not shown.stdout.strip()

    def in_sync(self, topic, members):
        """Whether these replicas come to be in sync, and lead."""
        def holds():
            shown = self.partitions(topic)
            return len(shown) == PARTITIONS and all(isr == members and leader in members for leader, isr in shown)
        return holds_within(holds, PROGRESS_SECONDS, 0.1)

    def name(self, number):
        return f"{'Java' if number in self.java else 'our'} broker {number}"

    def drill(self, checks, program, topic, losses):
        """A producer with acks=all writes to a new topic while brokers are lost and come back: (number, "kill" or "stop"), and False for
        one that stays away. Nothing that was acknowledged is lost, and the order is kept."""
        made = self.topics("--create", "--topic", topic, "--partitions", str(PARTITIONS), "--replication-factor", "3")
        checks.check(f"{topic}: a topic with three replicas is made", made.returncode == 0, made.stdout + made.stderr)
        checks.check(f"{topic}: all are in sync", self.in_sync(topic, self.all), self.partitions(topic))
        load = RecordLoad(program, self.addresses, topic, PARTITIONS, self.folder / topic)
        try:
            with load:
                load.wait_for(ACKNOWLEDGED_BETWEEN, PROGRESS_SECONDS)
                for loss in losses:
                    self.lose(checks, load, topic, *loss)
                load.finish()
        except ProducerStalled as stalled:
            # librdkafka 2.0 may go on sending to a former leader for ever when brokers tell it of the new one at different times.
            if load.verify()[0] and self.takes_records(topic):
                raise ForeignTimeout("librdkafka stalled, although nothing is lost and a new producer is served") from stalled
            raise
        holds, told = load.verify()
        checks.check(f"{topic}: {told.splitlines()[-1] if told else 'nothing can be read'}", holds, told)

    def takes_records(self, topic):
        """Whether every partition acknowledges a record of a new idempotent producer."""
        words = ["-P", "-t", topic, "-Xenable.idempotence=true", "-Xmessage.timeout.ms=5000"]
        return all(self.kcat(*words, "-p", str(partition), lines="probe\n").returncode == 0 for partition in range(PARTITIONS))

    def lose(self, checks, load, topic, number, how, comes_back=True):
        broker = self.brokers[number]
        began = time.monotonic()
        getattr(broker, how)()
        checks.check(f"{topic}: after the {how} of {self.name(number)} the others lead", self.in_sync(topic, self.all - {number}),
                     self.partitions(topic))
        load.wait_for(ACKNOWLEDGED_BETWEEN, PROGRESS_SECONDS)
        lost = time.monotonic() - began
        if not comes_back:
            return
        broker.start()
        checks.check(f"{topic}: {self.name(number)} is in sync again", self.in_sync(topic, self.all), self.partitions(topic))
        load.wait_for(ACKNOWLEDGED_BETWEEN, PROGRESS_SECONDS)
        print(f"-- {lost:.1f} s without it, {time.monotonic() - began - lost:.1f} s to be back", flush=True)

    def report(self):
        return "\n".join(f"--- {self.name(broker.id)}:\n{broker.log_text(8000)}" for broker in self.brokers)
