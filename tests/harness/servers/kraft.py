"""Kafka 4 in KRaft mode, for the bench and for tests that compare our answers with it."""
import contextlib
import pathlib
import subprocess
import tempfile

from harness.free_port import free_port
from harness.kafka_servers import Broker, JavaBroker
from harness.zk_servers import java_jars

KAFKA_4_VERSION = "4.4.0"
CLUSTER_ID = "bWlsbHJhY2UtYmVuY2htaw"


class KraftBroker(JavaBroker):
    """A broker that is also a controller. Its metadata log stays on the machine's own disk, as the data of a coordinator does."""

    def join(self, controller_ports):
        """Formats the log directories as those of one of the controllers on these ports."""
        self.controller_ports = controller_ports
        self.config.write_text("\n".join(self.lines()) + "\n")
        command = [*self.command[:-1], "kafka.tools.StorageTool", "format", "--cluster-id", CLUSTER_ID, "--config", self.config]
        done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"Kafka did not format {self.folder}: {done.stdout}{done.stderr}")

    def lines(self):
        voters = ",".join(f"{number}@127.0.0.1:{port}" for number, port in enumerate(self.controller_ports))
        given = dict(line.split("=", 1) for line in super().lines())
        protocols = given.get("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT")
        return [*(line for line in super().lines() if not line.startswith(("broker.id=", "listeners=", "zookeeper."))),
                f"listener.security.protocol.map={protocols},CONTROLLER:PLAINTEXT",
                "process.roles=broker,controller", f"node.id={self.id}", f"controller.quorum.voters={voters}",
                f"listeners={given['listeners']},CONTROLLER://127.0.0.1:{self.controller_ports[self.id]}",
                "controller.listener.names=CONTROLLER", f"metadata.log.dir={self.folder}/metadata"]


def kafka_4_jars():
    """The class path of Kafka 4's broker and tools, or None when it cannot be had on this machine."""
    return java_jars("kafka", KAFKA_4_VERSION)


@contextlib.contextmanager
def kraft_broker(jars, settings=(), port=None):
    """Yields a running cluster of one broker. It is killed and its files are removed at the end."""
    with tempfile.TemporaryDirectory(prefix="kraft-") as folder:
        broker = KraftBroker(jars, Broker(["java"], pathlib.Path(folder), None, 0, settings))
        broker.port = port or broker.port
        try:
            broker.join([free_port()])
            yield broker.start()
        finally:
            broker.kill()
