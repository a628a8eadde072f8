"""A cluster with a bucket in MinIO: a broker gets a new disk, and the keys give way to a web identity. Clients run all the while."""
import base64
import contextlib
import http.server
import json
import pathlib
import socket
import tempfile
import urllib.parse

from clients import ARCHIVE, ARCHIVE_RECORD_BYTES, ARCHIVE_RECORDS, Clients
from harness.servers.object_stores import Minio, MockSts
from harness.waiting import eventually
from namespace import Namespace, resource
from testbed import PATIENCE, host_and_port

CLUSTER, TOPIC, ACCOUNT = "tiered", "orders", "brokers"
REPLACED = f"{CLUSTER}-main-1"
# The records leave the disks within seconds. A segment that is written all the time is closed only by its age or its size.
TIERED = {"remote.storage.enable": True, "local.retention.ms": 2000, "segment.ms": 5000}


def wait(holds, what):
    return eventually(holds, PATIENCE, 0.2, what=what)


class HostMinio(Minio):
    """It listens at the address that this machine has in the network of the test cluster."""

    def __init__(self, folder, host):
        super().__init__(folder)
        self.address = host_and_port(host, self.port)
        self.endpoint = f"http://{self.address}"

    def command(self):
        words, environment = super().command()
        words[words.index("--address") + 1] = self.address
        return words, environment


class HostSts(MockSts):
    """Gives the keys for a token of the brokers' service account, whose signature it does not check."""

    def __init__(self, keys, host, subject):
        super().__init__(keys, None)
        self.subject = subject
        self.server.server_close()
        family = {"address_family": socket.AF_INET6 if ":" in host else socket.AF_INET}
        self.server = type("Server", (http.server.ThreadingHTTPServer,), family)((host, 0), self.server.RequestHandlerClass)
        self.endpoint = f"http://{host_and_port(host, self.server.server_port)}"
        self.pods = set()

    def answer(self, request):
        token = dict(urllib.parse.parse_qsl(request.body.decode()))["WebIdentityToken"]
        claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
        if (claims["sub"], claims["aud"]) == (self.subject, ["sts.amazonaws.com"]):
            self.token = token
            self.pods.add(claims["kubernetes.io"]["pod"]["name"])
        return super().answer(request)


class Tiered:
    """The store is a child of this process, so the steps cannot be run one by one."""

    def __init__(self, testbed):
        self.testbed = testbed
        self.space = Namespace(testbed, "tiered")
        self.clients = Clients(self.space, CLUSTER, TOPIC)
        self.servers = contextlib.ExitStack()
        self.store = None

    def steps(self):
        return [("apply", self.apply), ("clients", self.start_clients), ("disk-replaced", self.replace_disk),
                ("web-identity", self.use_web_identity), ("delete", self.delete)]

    def tool(self, name, *words):
        return self.space.tool(name, "--bootstrap-server", self.space.bootstrap(CLUSTER), *words)

    def offsets(self, topic, time):
        return [int(line.split(":")[2]) for line in self.tool("kafka-get-offsets.sh", "--topic", topic, "--time", time).split()]

    def wait_until_remote(self, topic):
        """The leaders no longer have the present records of the topic on their disks."""
        ends = self.offsets(topic, "latest")
        wait(lambda: all(start >= end for start, end in zip(self.offsets(topic, "earliest-local"), ends, strict=True)),
             f"the records of {topic} are only in the bucket")

    def volume(self):
        return self.space.get("pvc", f"{REPLACED}-data")["spec"]["volumeName"]

    def archive_bytes(self):
        return sum(log.stat().st_size for log in (self.testbed.directory / "volumes" / self.volume()).glob(f"kafka/{ARCHIVE}-*/*.log"))

    def apply(self):
        self.testbed.servers.callback(self.servers.close)
        folder = pathlib.Path(self.servers.enter_context(tempfile.TemporaryDirectory(prefix="e2e-tiered-")))
        store = self.store = self.servers.enter_context(HostMinio(folder / "minio", self.testbed.host_ip))
        self.space.create()
        keys = {"AWS_ACCESS_KEY_ID": store.access_key_id, "AWS_SECRET_ACCESS_KEY": store.secret_access_key}
        bucket = {"url": f"s3://{store.bucket}/{CLUSTER}", "endpoint": store.endpoint, "keys": {"secretName": "s3"}}
        config = {"default.replication.factor": 3, "min.insync.replicas": 2, "remote.log.manager.task.interval.ms": 1000}
        self.space.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s3"}, "stringData": keys},
                         resource("CoordinatorEnsemble", "zoo", members=1),
                         resource("KafkaCluster", CLUSTER, ensembleRef={"name": "zoo"}, bucket=bucket, config=config),
                         resource("BrokerPool", "main", clusterRef={"name": CLUSTER}, replicas=3),
                         resource("KafkaTopic", TOPIC, clusterRef={"name": CLUSTER}, partitions=3, config=TIERED))
        self.space.open_toolbox()
        self.space.wait_settled()

    def start_clients(self):
        self.clients.start()
        self.space.patch("ktp", ARCHIVE, {"spec": {"config": TIERED}})
        for topic in ARCHIVE, TOPIC:
            self.wait_until_remote(topic)
        self.clients.check()

    def replace_disk(self):
        """Local retention is switched off first, so the new disk keeps whatever its broker has copied."""
        self.space.patch("ktp", ARCHIVE, {"spec": {"config": {"local.retention.ms": None}}})
        self.space.wait_settled()
        former = self.volume()
        self.space.kubectl("delete", "pvc", f"{REPLACED}-data", "--wait=false")
        self.space.kubectl("delete", "pod", REPLACED)
        wait(lambda: (self.space.get("pvc", f"{REPLACED}-data") or {"spec": {}})["spec"].get("volumeName", former) != former,
             "the broker has a new disk")
        self.space.wait_settled()
        wait(lambda: not self.tool("kafka-topics.sh", "--describe", "--under-replicated-partitions"), "every replica is in sync")
        self.tool("kafka-leader-election.sh", "--election-type", "preferred", "--all-topic-partitions")
        wait(lambda: "Leader: 1" in self.tool("kafka-topics.sh", "--describe", "--topic", ARCHIVE), "the broker leads again")
        self.clients.check()
        consume = f"kafka-console-consumer.sh {' '.join(self.clients.where(ARCHIVE))} --from-beginning --timeout-ms 60000"
        whole = ARCHIVE_RECORDS * (ARCHIVE_RECORD_BYTES + 1)
        assert int(self.space.tool("bash", "-c", f"{consume} --max-messages {ARCHIVE_RECORDS} | wc -c")) == whole
        assert self.archive_bytes() == 0, f"{self.archive_bytes()} bytes were copied that are in the bucket"
        return f"none of the {whole // 1_000_000} MB that are only in the bucket were copied"

    def use_web_identity(self):
        subject = f"system:serviceaccount:{self.space.name}:{ACCOUNT}"
        sts = self.servers.enter_context(HostSts(self.store.temporary_keys(), self.testbed.host_ip, subject))
        self.space.kubectl("create", "serviceaccount", ACCOUNT)
        identity = {"serviceAccountName": ACCOUNT, "roleArn": sts.role_arn, "stsEndpoint": sts.endpoint}
        self.space.patch("kcl", CLUSTER, {"spec": {"bucket": {"keys": None, "webIdentity": identity}}})
        wait(lambda: len(sts.pods) == 3, "every broker has assumed the role")
        self.space.wait_settled()
        wait(lambda: not self.space.get("secret", f"{CLUSTER}-bucket-access"), "the copy of the keys is deleted")
        self.wait_until_remote(TOPIC)
        self.clients.check()

    def delete(self):
        records = self.clients.stop()
        self.space.empty()
        self.servers.close()
        return f"{records} records sent, acknowledged, read and still there"
