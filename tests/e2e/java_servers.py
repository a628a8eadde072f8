"""Apache ZooKeeper and Apache Kafka on the directories of claims. No image can be pulled, so they run on this machine, and a pod that
only mounts their claims stands in for the pods of Strimzi or of a chart."""
import contextlib
import os
import pathlib
import socket
import tempfile

from harness.free_port import free_port
from harness.kafka_servers import Broker, kafka_jars, kafka_logging
from harness.waiting import eventually
from harness.zk_servers import Server, java_command, java_jars, java_logging
from namespace import client_pod
from testbed import PATIENCE, PROGRAMS, run

OWNER = 1001  # the user in the images of Strimzi and Bitnami
FORMER_POD = "former-servers"
QUICK_START = ("-XX:+UseSerialGC", "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote")


class Volumes:
    """Claims as another operator or a StatefulSet creates them."""

    def __init__(self, space, names, group, **metadata):
        self.space = space
        self.names = names
        self.group = group
        self.metadata = metadata

    def create(self):
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Gi"}}}
        self.space.apply(*({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, **self.metadata}, "spec": spec}
                           for name in self.names))
        self.start_pod()
        self.uids = self.present()

    def present(self):
        return {claim["metadata"]["name"]: claim["metadata"]["uid"] for claim in self.space.items("pvc")
                if "deletionTimestamp" not in claim["metadata"]}

    def start_pod(self):
        pod = client_pod(FORMER_POD, "trap exit TERM; sleep 86400 & wait")
        pod["spec"]["securityContext"].update(runAsUser=OWNER, fsGroup=self.group)
        for number, name in enumerate(self.names):
            pod["spec"]["volumes"].append({"name": f"data-{number}", "persistentVolumeClaim": {"claimName": name}})
            pod["spec"]["containers"][0]["volumeMounts"].append({"name": f"data-{number}", "mountPath": f"/mnt/{number}"})
        self.space.apply(pod)
        eventually(lambda: self.space.get("pod", FORMER_POD)["status"]["phase"] == "Running", PATIENCE, 0.1, what="the claims are mounted")

    def stop_pod(self):
        self.space.kubectl("delete", "pod", FORMER_POD)

    def path(self, name):
        volume = self.space.get("pvc", name)["spec"]["volumeName"]
        return pathlib.Path(self.space.testbed.api.ask("GET", f"/api/v1/persistentvolumes/{volume}")["spec"]["local"]["path"])

    def files(self):
        return [file for name in self.names for file in self.path(name).rglob("*")]

    def give_to_owner(self):
        """The Java servers of this test run as root."""
        for file in self.files():
            os.chown(file, OWNER, self.group)

    def check_intact(self):
        """The claims are the same objects, there are no others, and the former user can write every file."""
        assert self.present() == self.uids, self.present()
        foreign = [file for file in self.files() if file.stat().st_uid != OWNER or not file.stat().st_mode & 0o200]
        assert not foreign, foreign[:5]


class JavaKafka(Broker):
    def __init__(self, folder, host, zookeeper, broker_id, directories, settings):
        super().__init__(java_command(kafka_jars(), "kafka.Kafka", kafka_logging(folder), *QUICK_START), folder / f"broker-{broker_id}",
                         zookeeper, broker_id, settings)
        self.host = host
        self.directories = directories
        self.scram_port = free_port()

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    def lines(self):
        return [f"broker.id={self.id}", f"log.dirs={','.join(map(str, self.directories))}", f"zookeeper.connect={self.zookeeper}",
                f"listeners=PLAINTEXT://{self.address},SASL_PLAINTEXT://{self.host}:{self.scram_port}",
                "sasl.enabled.mechanisms=SCRAM-SHA-512",
                "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config="
                "org.apache.kafka.common.security.scram.ScramLoginModule required;",
                "offsets.topic.replication.factor=2", "offsets.topic.num.partitions=2", "group.initial.rebalance.delay.ms=0",
                "log.cleaner.dedupe.buffer.size=2097152", *self.settings]

    def ready(self):
        with socket.socket(socket.AF_INET6 if self.host.startswith("[") else socket.AF_INET) as probe:
            if probe.connect_ex((self.host.strip("[]"), self.port)) != 0:
                return False
        told = run(PROGRAMS / "kafka-broker-api-versions.sh", "--bootstrap-server", self.address, check=False)
        return f"{self.port} (id: {self.id} " in told.stdout


class JavaNodes:
    """Stops and starts brokers for the aged cluster."""

    def __init__(self, brokers):
        self.brokers = {broker.id: broker for broker in brokers}

    def stop(self, broker_id):
        self.brokers[broker_id].stop()

    def start(self, broker_id):
        broker = self.brokers[broker_id]
        broker.spawn()
        started(broker, broker.ready)


def started(server, is_ready):
    eventually(lambda: server.process.poll() is not None or is_ready(), PATIENCE, 0.3, what=f"Java serves at {server.address}")
    assert server.process.poll() is None, server.log_text()
    return server


@contextlib.contextmanager
def java_zookeepers(data_dirs, settings=()):
    """Yields the running servers. data_dirs: (dataDir, dataLogDir) by myid. Each start writes a new zoo.cfg, as both images do."""
    with tempfile.TemporaryDirectory(prefix="take-over-") as name, contextlib.ExitStack() as running:
        folder = pathlib.Path(name)
        command = java_command(java_jars(), "org.apache.zookeeper.server.quorum.QuorumPeerMain", "-Dzookeeper.skipACL=yes",
                               java_logging(folder, "WARN"), *QUICK_START)
        members = [f"server.{myid}=127.0.0.1:{free_port()}:{free_port()}" for myid in data_dirs if len(data_dirs) > 1]
        servers = []
        for myid, (data, logs) in data_dirs.items():
            data.mkdir(exist_ok=True)
            (data / "myid").write_text(f"{myid}\n")
            server = Server(command, folder / str(myid), data, [f"dataLogDir={logs}", "initLimit=10", "syncLimit=5", "preAllocSize=1024",
                                                                "extendedTypesEnabled=false", *members, *settings])
            server.line = next((line for line in members if line.startswith(f"server.{myid}=")), "")
            running.callback(server.stop)
            server.spawn()
            servers.append(server)
        yield [started(server, server.serves) for server in servers]


@contextlib.contextmanager
def java_brokers(host, zookeeper, log_dirs, settings=()):
    """Yields the running brokers, and shuts them down cleanly. log_dirs: the directories by broker ID."""
    with tempfile.TemporaryDirectory(prefix="take-over-") as name, contextlib.ExitStack() as running:
        brokers = [JavaKafka(pathlib.Path(name), host, zookeeper, broker_id, directories, settings)
                   for broker_id, directories in log_dirs.items()]
        for broker in brokers:
            running.callback(broker.stop)
            broker.spawn()
        yield [started(broker, broker.ready) for broker in brokers]


def zookeeper_shell(server, *words):
    return run(PROGRAMS / "zkCli.sh", "-server", server.address, *words).stdout
