"""Kafka brokers as processes, ours and Java's, with a coordinator of ours below them, for interop tests."""
import contextlib
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

from harness.foreign_timeout import ForeignTimeout
from harness.free_port import free_port
from harness.paths import HARNESS
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED, Server, java_command, java_jars

START_SECONDS = 30
# What stopped brokers have logged about file calls on their event loop. Any such call fails the test.
BLOCKING_CALLS = set()
# The settings of a new cluster of one broker that has the protocols of Kafka 4.
WITH_FEATURES = ["millrace.new.cluster.features=true", "share.coordinator.state.topic.num.partitions=1",
                 "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"]


class Checks:
    """Prints one line for each check and a summary; exit_code() says how it ended."""

    def __init__(self, name):
        self.name = name
        self.count = 0
        self.failures = 0
        self.lock = threading.Lock()

    def check(self, what, holds, detail=""):
        with self.lock:
            self.count += 1
            self.failures += not holds
            print(f"ok: {what}" if holds else f"FAILED: {what}: {detail}", flush=True)
        return holds

    def equal(self, what, found, wanted):
        return self.check(what, found == wanted, f"found {shorten(found)}, wanted {shorten(wanted)}")

    def exit_code(self):
        if BLOCKING_CALLS:
            self.check("no broker makes a blocking file call on its event loop", False, shorten(sorted(BLOCKING_CALLS)))
        passed = self.count - self.failures
        print(f"ok {self.name}: {self.count} checks" if self.failures == 0 else
              f"FAILED {self.name}: {passed} of {self.count} checks passed", flush=True)
        return 0 if self.failures == 0 and self.count > 0 else 1


def shorten(value, limit=600):
    text = repr(value)
    return text if len(text) <= limit else f"{text[:limit]}… ({len(text)} characters)"


class Broker:
    """One broker with a folder, ports and a log directory that outlive its process. settings are lines of server.properties."""

    def __init__(self, command, folder, zookeeper, broker_id=0, settings=()):
        self.command = [pathlib.Path(shutil.which(command[0])).resolve(), *command[1:]]
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.id = broker_id
        self.zookeeper = zookeeper
        self.port = free_port()
        self.admin_port = free_port()
        self.data = self.folder / "data"
        self.settings = list(settings)
        self.config = self.folder / "server.properties"
        self.process = None

    @property
    def address(self):
        return f"127.0.0.1:{self.port}"

    def common_lines(self):
        """Records are kept however old the times are that a test gives them."""
        return [f"broker.id={self.id}", "log.retention.ms=-1", f"listeners=PLAINTEXT://{self.address}", f"log.dirs={self.data}",
                f"zookeeper.connect={self.zookeeper}", "offsets.topic.replication.factor=1",
                "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=10", *self.settings]

    def lines(self):
        return [*self.common_lines(), f"millrace.admin.listener=127.0.0.1:{self.admin_port}"]

    def spawn(self):
        """Starts the process without waiting for it."""
        self.config.write_text("\n".join(self.lines()) + "\n")
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen([*self.command, self.config], stdout=log, stderr=log, cwd=self.folder)

    def start(self):
        self.spawn()
        return self.wait_ready()

    def wait_ready(self):
        deadline = time.monotonic() + START_SECONDS
        while not self.ready():
            if self.process.poll() is not None:
                raise RuntimeError(f"broker {self.id} ended with {self.process.returncode}:\n{self.log_text()}")
            if time.monotonic() > deadline:
                raise RuntimeError(f"broker {self.id} is not ready:\n{self.log_text()}")
            time.sleep(0.005)
        return self

    def ready(self):
        return self.admin("/readyz") is not None

    def admin(self, path):
        """The text of a page of the admin listener, or None when it answers with an error or not at all."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_port}{path}", timeout=5) as answer:
                return answer.read().decode()
        except OSError:
            return None

    def resident_mebibytes(self):
        for line in pathlib.Path(f"/proc/{self.process.pid}/status").read_text().splitlines():
            if line.startswith("VmRSS:"):
                return int(line.split()[1]) // 1024
        return 0

    def network_threads(self):
        return sum(task.read_text() == "network\n" for task in pathlib.Path(f"/proc/{self.process.pid}/task").glob("*/comm"))

    def stop(self, how=signal.SIGTERM):
        """Returns the exit code."""
        if self.process is None:
            return None
        if self.process.poll() is None:
            self.process.send_signal(how)
        try:
            code = self.process.wait(START_SECONDS)
        except subprocess.TimeoutExpired:
            self.process.kill()
            code = self.process.wait()
        self.process = None
        with contextlib.suppress(FileNotFoundError):
            BLOCKING_CALLS.update(re.findall(rb"blocking call on the event loop: (.*)\. All", (self.folder / "log").read_bytes()))
        return code

    def kill(self):
        return self.stop(signal.SIGKILL)

    def log_text(self, limit=4000):
        return (self.folder / "log").read_text(errors="replace")[-limit:]


class JavaBroker(Broker):
    """Apache Kafka on the folder, ports and log directory of a broker of ours that is not running."""

    def __init__(self, jars, ours, *options):
        super().__init__(java_command(jars, "kafka.Kafka", *options), ours.folder, ours.zookeeper, ours.id, ours.settings)
        self.port = ours.port
        self.data = ours.data
        self.config = self.folder / "java.properties"

    def lines(self):
        return self.common_lines()

    def wait_ready(self):
        """Java's broker gives up while the session of a killed predecessor holds its id, so it may take a second start."""
        deadline = time.monotonic() + 2 * START_SECONDS
        while not self.ready():
            if time.monotonic() > deadline:
                # A broker that has opened its port, or has logged an error, may be waiting for a server of ours.
                if self.process.poll() is None and not self.listens() and not re.search("ERROR|FATAL", self.log_text()):
                    raise ForeignTimeout(f"the Java broker {self.id} did not open its port", self.log_text())
                raise RuntimeError(f"Java's broker {self.id} is not ready:\n{self.log_text()}")
            if self.process.poll() is not None:
                self.spawn()
            time.sleep(0.05)
        return self

    def listens(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def ready(self):
        listed = subprocess.run(["kcat", "-b", self.address, "-L", "-m", "2"], capture_output=True, text=True)
        return listed.returncode == 0 and f"broker {self.id} at {self.address}" in listed.stdout


class ProducerStalled(RuntimeError):
    """The producer runs, but gets no acknowledgements."""


class RecordLoad:
    """An idempotent producer, the program rdkafka_load, and the comparison of what it had acknowledged with what the topic holds. For a
    with statement. settings: of librdkafka, each as name=value. writer: another program that writes the same records."""

    ORDERED_WRITER = HARNESS / "clients/wide_producer.py"  # unlike librdkafka, it repeats nothing when a running leader steps down
    LINE = 20  # bytes of an acknowledgement in the file

    def __init__(self, program, addresses, topic, partitions, file, settings=(), writer=None):
        self.program = program
        self.writer = writer or program
        self.file = file
        self.arguments = [addresses, topic, str(partitions), file, *settings]
        self.process = None

    def __enter__(self):
        self.process = subprocess.Popen([self.writer, "write", *self.arguments])
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def acknowledged(self):
        return self.file.stat().st_size // self.LINE if self.file.exists() else 0

    def wait_for(self, count, seconds=30):
        """Until so many further records are acknowledged."""
        wanted = self.acknowledged() + count

        def grown():
            if self.process.poll() is not None:
                raise RuntimeError(f"the producer ended with {self.process.returncode}")
            return self.acknowledged() >= wanted
        if not holds_within(grown, seconds, 0.002):
            raise ProducerStalled(f"no record has been acknowledged for {seconds} s")

    def finish(self):
        """Everything that was sent is acknowledged then."""
        self.process.terminate()
        if self.process.wait(60) != 0:
            raise RuntimeError("the producer did not end in order")

    def verify(self):
        """Whether every acknowledged record is there, in order and once; and what there is to say."""
        found = subprocess.run([self.program, "verify", *self.arguments], stdout=subprocess.PIPE, text=True)
        return found.returncode == 0, found.stdout[-4000:].strip()


def kafka_logging(folder):
    """The option that makes a Java broker or tool log warnings to its standard error."""
    file = pathlib.Path(folder) / "log4j.properties"
    file.write_text("log4j.rootLogger=WARN, err\nlog4j.appender.err=org.apache.log4j.ConsoleAppender\n"
                    "log4j.appender.err.target=System.err\nlog4j.appender.err.layout=org.apache.log4j.SimpleLayout\n")
    return f"-Dlog4j.configuration=file:{file}"


def kafka_jars():
    """The class path of Java's broker and tools, or None when it cannot be had on this machine."""
    return java_jars("kafka")


@contextlib.contextmanager
def pair(coordinator, broker, name, settings=(), zookeeper_settings=()):
    """A coordinator and one broker that runs on it, in a folder that goes with them. Yields (folder, coordinator, broker).
    Sessions are as short as they may be: a killed broker waits for the end of its own."""
    settings = ["zookeeper.session.timeout.ms=2000", *settings]
    folder = pathlib.Path(tempfile.mkdtemp(prefix=name + "-"))
    zookeeper = Server([coordinator], folder / "coordinator", folder / "coordinator/data",
                       ["tickTime=500", *zookeeper_settings])
    ours = None
    try:
        zookeeper.start()
        ours = Broker([broker], folder / "broker", zookeeper.address, 0, settings)
        ours.start()
        yield folder, zookeeper, ours
    finally:
        if ours is not None:
            ours.kill()
        zookeeper.kill()
        shutil.rmtree(folder)


def require(*programs):
    """Ends the test as skipped when a program is missing."""
    for program in programs:
        if shutil.which(program) is None:
            print(f"skipped: {program} is not installed")
            sys.exit(SKIPPED)
