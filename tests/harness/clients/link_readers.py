"""Consumers of Java, librdkafka and franz-go as processes. Each prints "name topic partition offset value" for every record."""
import subprocess
import sys

from harness.clients.aged_router import PATIENCE_SECONDS
from harness.clients.go_programs import go_program
from harness.kafka_servers import kafka_logging
from harness.paths import CLIENT_SOURCES
from harness.scenarios.aged_ledger import place_of
from harness.servers.sites import SMALL_JVM
from harness.zk_servers import java_command


class Program:
    """A process that can be started again with other arguments. Its output adds up. It is killed at the end of the ExitStack."""

    def __init__(self, stack, folder, name, words_for):
        self.output, self.log = folder / f"{name}.out", folder / f"{name}.log"
        self.words_for, self.process = words_for, None
        stack.callback(self.kill)

    def start(self, addresses):
        with open(self.output, "ab") as output, open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.words_for(addresses), stdout=output, stderr=log)
        return self

    def stop(self):
        """A consumer commits what it has printed, and leaves its group."""
        self.process.terminate()
        self.process.wait(PATIENCE_SECONDS)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def records(self, name):
        """Place, offset and value of what the consumer of this name has printed, in order."""
        lines = (line.split(" ", 4) for line in self.output.read_text().split("\n")[:-1])
        return [(place_of(topic, partition), int(offset), value) for who, topic, partition, offset, value in lines if who == name]


def compiled(jars, folder, *names):
    """Compiles clients of tests/support/clients once, and returns the class path that has them."""
    subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none", "-cp", jars, "-d", folder / "classes",
                    *(CLIENT_SOURCES / f"{name}.java" for name in names)], check=True)
    return f"{jars}:{folder / 'classes'}"


def java_readers(stack, folder, classes, topics, *readers):
    """One JVM with a consumer for each reader, which is NAME=PROTOCOL as LinkReaders.java describes it."""
    return Program(stack, folder, "java", lambda addresses: [
        *java_command(classes, "LinkReaders", kafka_logging(folder), *SMALL_JVM), addresses, ",".join(topics), *readers])


def rdkafka_reader(stack, folder, group, topic):
    return Program(stack, folder, group,
                   lambda addresses: [sys.executable, "-m", "harness.clients.rdkafka_reader", addresses, group, topic])


def kcat_reader(stack, folder, name, topic):
    """Without a group."""
    return Program(stack, folder, name, lambda addresses: [
        "kcat", "-b", addresses, "-C", "-t", topic, "-E", "-q", "-u", "-f", f"{name} %t %p %o %s\\n", "-Xauto.offset.reset=earliest",
        "-Xreconnect.backoff.max.ms=500"])


def go_reader(stack, folder, group, topic):
    """None when Go is not installed."""
    reader = go_program("franz_reader", "github.com/twmb/franz-go v1.21.7")
    return reader and Program(stack, folder, group, lambda addresses: [reader, addresses, group, topic])
