"""An aged cluster of three brokers and a coordinator that are processes of the test."""
import contextlib
import json
import pathlib
import re
import subprocess
import tempfile
import time
import traceback

from harness.faults.journals import USE_JOURNAL
from harness.free_port import free_port
from harness.kafka_cluster import PROGRESS_SECONDS, Cluster
from harness.kafka_servers import Checks
from harness.scenarios.aged_cluster import AgedCluster
from harness.zk_servers import Server

# The intervals of the brokers are short, so that retention and the deletion of files happen while a test runs.
SETTINGS = ["zookeeper.session.timeout.ms=4000", "zookeeper.connection.timeout.ms=18000", "auto.leader.rebalance.enable=false",
            "auto.create.topics.enable=false", "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
            "share.coordinator.state.topic.num.partitions=2", "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=200",
            "controlled.shutdown.retry.backoff.ms=100",
            "authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS",
            "sasl.enabled.mechanisms=SCRAM-SHA-512", "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config="
            "org.apache.kafka.common.security.scram.ScramLoginModule required;", *USE_JOURNAL]


class Processes(Cluster):
    """The nodes of an AgedCluster. Each broker also has a listener for SCRAM, and the coordinator has its AdminServer. The first
    brokers listen on the given ports."""

    def __init__(self, binaries, folder, settings=(), zookeeper=None, count=3, ports=()):
        binaries, folder = pathlib.Path(binaries).resolve(), pathlib.Path(folder)
        self.admin_port = free_port()
        zookeeper = zookeeper or Server([binaries / "millrace-coordinator"], folder / "coordinator", folder / "coordinator/data", [
            "tickTime=500", "preAllocSize=64", "admin.enableServer=true", "admin.serverAddress=127.0.0.1",
            f"admin.serverPort={self.admin_port}", "admin.rateLimiterIntervalInMS=0"])
        super().__init__(binaries, folder, [*SETTINGS, *settings], zookeeper=zookeeper, count=count)
        for broker, port in zip(self.brokers, ports, strict=False):
            broker.port = port
        scram = [f"127.0.0.1:{free_port()}" for _ in self.brokers]
        self.scram = ",".join(scram)
        for broker, address in zip(self.brokers, scram, strict=True):
            broker.settings.append(f"listeners=PLAINTEXT://{broker.address},SASL_PLAINTEXT://{address}")

    def start(self, *numbers):
        """Starts these brokers, or all that are stopped."""
        chosen = [broker for broker in self.brokers if broker.process is None and (broker.id in numbers or not numbers)]
        for broker in chosen:
            broker.spawn()
        for broker in chosen:
            broker.wait_ready()

    def stop(self, *numbers):
        """Stops these brokers, or all."""
        for number in numbers or sorted(self.all):
            status = self.brokers[number].stop()
            assert status in (0, None), f"broker {number} exited with status {status}"

    def expect(self, status, *words):
        """The output of a command of millrace that has to exit with this status."""
        done = subprocess.run([self.binaries / "millrace", *words], capture_output=True, text=True, timeout=PROGRESS_SECONDS, check=False)
        assert done.returncode == status, f"millrace {words[0]} exits with status {done.returncode}:\n{done.stdout}{done.stderr}"
        return done.stdout

    def must(self, tool, *words):
        """The output of a tool that has to succeed."""
        done = self.tool(tool, *words)
        assert done.returncode == 0, f"{tool} {' '.join(words)}: {done.stdout}{done.stderr}"
        return done.stdout

    def figure(self, number, metric):
        """The sum of a metric of a broker over its labels."""
        return sum(map(float, re.findall(rf"^{metric}(?:{{.*}})? (\S+)$", self.brokers[number].admin("/metrics"), re.MULTILINE)))

    def holds(self):
        """What each broker reports about a hold of retention, or None."""
        return [json.loads(broker.admin("/v1/status")).get("retentionHold") for broker in self.brokers]

    def segments(self, number, place):
        return sorted((self.brokers[number].data / place).glob("*.log"))

    def log_of(self, number):
        return self.brokers[number].log_text(1 << 30)

    def report(self):
        """The last warnings and errors of each broker."""
        lines = [[f"--- broker {broker.id}:", *[line[:400] for line in self.log_of(broker.id).splitlines() if '"info"' not in line][-12:]]
                 for broker in self.brokers if (broker.folder / "log").exists()]
        return "\n".join(sum(lines, []))


def flip(file, position):
    """Inverts one byte of a file."""
    data = bytearray(file.read_bytes())
    data[position] ^= 0xFF
    file.write_bytes(data)


@contextlib.contextmanager
def aged_processes(binaries, features=True, settings=(), zookeeper=None):
    """Yields an AgedCluster whose nodes are Processes. If the block fails, it prints the logs of the brokers."""
    with tempfile.TemporaryDirectory(prefix="aged-") as folder, Processes(binaries, folder, settings, zookeeper) as nodes:
        aged = AgedCluster(nodes.addresses, nodes, features, nodes.scram)
        try:
            nodes.start()
            began = time.monotonic()
            aged.age()
            print(f"-- aged in {time.monotonic() - began:.1f} s", flush=True)
            yield aged
        except Exception:
            print(nodes.report(), flush=True)
            raise
        finally:
            aged.router.close()


def run_procedures(name, procedures, binaries, chosen):
    """Calls each chosen procedure, or all, with the directory of the programs. Returns the exit status of the test."""
    checks, known = Checks(name), {procedure.__name__: procedure for procedure in procedures}
    for each in chosen or known:
        began, failure = time.monotonic(), None
        try:
            known[each](pathlib.Path(binaries).resolve())
        except (AssertionError, RuntimeError):
            failure = traceback.format_exc()
        checks.check(f"{each} ({time.monotonic() - began:.0f} s)", failure is None, failure)
    return checks.exit_code()
