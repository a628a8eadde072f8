"""A cluster with TLS, logins and ACLs. One user comes from a pod with a certificate, one from this machine, through node ports, with a
password."""
import base64
import contextlib
import socket
import ssl
import tempfile

from harness.cluster_life import is_ready
from harness.waiting import eventually
from machines import condition_of
from namespace import Namespace, is_settled, name_of, resource
from testbed import PATIENCE, PROGRAMS, host_and_port, run

CLUSTER, TOPIC = "vault", "payments"
INSIDE, OUTSIDE = 0, 1  # among the listeners
LINES = [f"payment {number}" for number in range(30)]


def user(name, login, *acls):
    return resource("KafkaUser", name, clusterRef={"name": CLUSTER}, authentication={"type": login}, authorization={"acls": [
        {"resource": {"type": kind, "name": what}, "operations": [operation]} for kind, what, operation in acls]})


def properties(settings):
    """PEM texts keep their line ends."""
    return "".join(key + "=" + value.replace("\n", "\\n") + "\n" for key, value in settings.items())


class Logins:
    def __init__(self, testbed):
        self.space = Namespace(testbed, "bank")

    def steps(self):
        return [("apply", self.apply), ("node-port-and-password", self.write_from_outside), ("certificate", self.read_from_inside),
                ("late-certificate", self.move_with_late_secrets), ("delete", self.space.empty)]

    def apply(self):
        listeners = [{"name": "inside", "port": 9093, "tls": True, "authentication": {"type": "tls"}},
                     {"name": "outside", "port": 9094, "type": "nodeport", "tls": True, "authentication": {"type": "scram-sha-512"}}]
        self.space.create()
        self.space.apply(
            resource("CoordinatorEnsemble", "zoo", members=1),
            resource("KafkaCluster", CLUSTER, ensembleRef={"name": "zoo"}, listeners=listeners, authorization={"type": "simple"},
                     config={"group.initial.rebalance.delay.ms": "0"}),
            resource("BrokerPool", "main", clusterRef={"name": CLUSTER}, replicas=2),
            resource("KafkaTopic", TOPIC, clusterRef={"name": CLUSTER}, partitions=4, replicas=2),
            user("till", "scram-sha-512", ("topic", TOPIC, "Write")),
            user("audit", "tls", ("topic", TOPIC, "Read"), ("group", "audit", "Read")))
        self.space.open_toolbox()
        self.space.wait_settled()
        eventually(lambda: all(map(is_settled, self.space.items("kafkausers"))), PATIENCE, 0.1, what="the users are ready")

    def secret(self, name, entry):
        return base64.b64decode(self.space.get("secret", name)["data"][entry]).decode()

    def trust(self):
        return {"ssl.truststore.type": "PEM", "ssl.truststore.certificates": self.secret(f"{CLUSTER}-cluster-ca-cert", "ca.crt")}

    def from_outside(self, jaas, tool, option, *words, text_in=None):
        """This machine knows no name of the cluster, so the brokers have to tell it addresses of their machines."""
        settings = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": jaas, **self.trust()}
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(properties(settings))
            file.flush()
            return run(PROGRAMS / tool, "--bootstrap-server", self.space.bootstrap(CLUSTER, OUTSIDE), option, file.name, *words,
                       text_in=text_in, check=False)

    def write_from_outside(self):
        jaas = self.secret("till", "sasl.jaas.config")
        told = self.from_outside(jaas, "kafka-broker-api-versions.sh", "--command-config")
        for name, pod in self.space.pods("broker").items():
            address = f"{pod['status']['hostIP']}:{self.space.get('service', f'{name}-outside')['spec']['ports'][0]['nodePort']}"
            assert address in told.stdout, f"{name} is not at {address}: {told.stdout[:300]}{told.stderr}"
        done = self.from_outside(jaas, "kafka-console-producer.sh", "--producer.config", "--topic", TOPIC, "--property", "parse.key=true",
                                 text_in="".join(f"{line}\t{line}\n" for line in LINES))
        assert done.returncode == 0, done.stderr
        done = self.from_outside(jaas, "kafka-console-consumer.sh", "--consumer.config", "--topic", TOPIC, "--partition", 0,
                                 "--offset", "earliest", "--max-messages", 1)
        assert not done.stdout and "authoriz" in done.stderr.lower(), f"who may only write has read: {done.stdout}{done.stderr}"
        done = self.from_outside(jaas.replace(self.secret("till", "password"), "guessed"), "kafka-topics.sh", "--command-config", "--list")
        assert done.returncode != 0 and "Authentication failed" in done.stdout + done.stderr, f"{done.stdout}{done.stderr}"

    def read_from_inside(self):
        settings = {"security.protocol": "SSL", "ssl.keystore.type": "PEM", "ssl.keystore.key": self.secret("audit", "user.key"),
                    "ssl.keystore.certificate.chain": self.secret("audit", "user.crt"), **self.trust()}
        self.space.tool("bash", "-c", "cat >/tmp/audit.properties", text_in=properties(settings))
        printed = self.space.tool("kafka-console-consumer.sh", "--bootstrap-server", self.space.bootstrap(CLUSTER, INSIDE), "--topic", TOPIC,
                                  "--consumer.config", "/tmp/audit.properties", "--group", "audit", "--from-beginning",
                                  "--max-messages", len(LINES), "--timeout-ms", 60_000)
        assert sorted(printed.splitlines()) == sorted(LINES), printed

    @contextlib.contextmanager
    def late_secret(self, name):
        """The kubelet writes the pod's certificates into a file system that the container does not see."""
        pod = self.space.get("pod", name)
        machine, volume = pod["spec"]["nodeName"], f"/var/lib/kubelet/pods/{pod['metadata']['uid']}/volumes/kubernetes.io~secret/tls"
        self.space.testbed.on_machine(machine, "mount", "-t", "tmpfs", "tmpfs", volume)
        yield
        self.space.testbed.on_machine(machine, "umount", "--lazy", volume)
        self.space.kubectl("annotate", "pod", name, "looked-at=again")

    def move_unnoticed(self, name):
        """Starts a broker on a machine that had none, and leaves the cluster paused. Returns the address of that machine."""
        testbed = self.space.testbed
        machines = {name_of(node) for node in testbed.api.ask("GET", "/api/v1/nodes")["items"]}
        free = min(machines - {pod["spec"]["nodeName"] for pod in self.space.pods("broker").values()})
        testbed.kubectl("cordon", *machines)
        self.space.kubectl("delete", "pod", name, "--wait=false")
        eventually(lambda: (pod := self.space.get("pod", name)) and "nodeName" not in pod["spec"], PATIENCE, 0.1,
                   what="the next pod exists")
        self.space.patch("kcl", CLUSTER, {"spec": {"paused": True}})
        eventually(lambda: condition_of(self.space.get("kcl", CLUSTER), "Paused"), PATIENCE, 0.1, what="the cluster is paused")
        testbed.kubectl("uncordon", free)
        eventually(lambda: self.space.get("pod", name)["status"]["phase"] == "Running", PATIENCE, 0.1, what="the next pod runs")
        testbed.kubectl("uncordon", *machines)
        return self.space.get("pod", name)["status"]["hostIP"]

    def move_with_late_secrets(self):
        """A new machine is advertised once its broker has the certificate, and is in the status once the other broker has it too."""
        staying, moving = sorted(self.space.pods("broker"))
        address = self.move_unnoticed(moving)
        before = self.secret(f"{moving}-tls", "key-store.pem")
        with self.late_secret(staying):
            with self.late_secret(moving):
                self.space.patch("kcl", CLUSTER, {"spec": {"paused": None}})
                eventually(lambda: self.secret(f"{moving}-tls", "key-store.pem") != before, PATIENCE, 0.1, what="the certificate is issued")
                eventually(lambda: f"does not name {address}" in self.space.kubectl("logs", moving).stdout, PATIENCE, 0.1,
                           what="the broker says what it waits for")
                told = self.from_outside(self.secret("till", "sasl.jaas.config"), "kafka-broker-api-versions.sh", "--command-config")
                assert told.returncode == 0 and told.stdout.count("(id: ") == 1, f"{told.stdout[:300]}{told.stderr}"
                assert not is_ready(self.space.get("pod", moving))
            awaited = f"{staying} to load a certificate that names {address}"
            eventually(lambda: awaited in condition_of(self.space.get("kcl", CLUSTER), "Ready")["message"], PATIENCE, 0.1,
                       what=f"the cluster waits for {awaited}")
            assert host_and_port(address, "") not in self.space.bootstrap(CLUSTER, OUTSIDE)
            self.write_from_outside()
        self.space.wait_settled()
        assert host_and_port(address, "") in self.space.bootstrap(CLUSTER, OUTSIDE)
        context = ssl.create_default_context(cadata=self.secret(f"{CLUSTER}-cluster-ca-cert", "ca.crt"))
        for pod in self.space.pods("broker").values():
            with socket.create_connection((pod["status"]["podIP"], 9094), PATIENCE) as connection:
                context.wrap_socket(connection, server_hostname=address).close()
