"""Deletes a namespace with its volumes, and restores its cluster from MinIO into another one, which has fewer brokers.

There it is stopped, deleted with its claims and restored under the same name, while its ensemble stays.
"""
import contextlib
import datetime
import pathlib
import secrets
import tempfile
import time

from aged_pods import BrokerPods
from clients import Clients
from harness.clients.aged_clients import TransactionalProducer
from harness.clients.aged_router import Router
from harness.scenarios.aged_ledger import Ledger
from harness.waiting import eventually
from namespace import TOOLBOX, Namespace, is_settled, resource
from testbed import PATIENCE
from tiered import HostMinio

CLUSTER, TOPIC, GROUP, USER = "demo", "orders", "auditors", "till"
LEDGER = "ledger"  # a topic without a resource
READ = 20  # records that GROUP has committed
RECORDS = 50  # in each transaction


def wait(holds, what):
    return eventually(holds, PATIENCE, 0.2, what=what)


def secret(name, **entries):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": entries}


def tool(space, name, *words):
    return space.tool(name, "--bootstrap-server", space.bootstrap(CLUSTER), *words)


def status_of(space):
    return space.get("kcl", CLUSTER)["status"]


def transact(space, name, commits):
    """Writes RECORDS records in a transaction, which stays open unless it commits."""
    pods = BrokerPods(space, CLUSTER)
    with contextlib.closing(Router(pods.bootstrap(), pods.dial)) as router:
        producer = TransactionalProducer(router, Ledger(records={f"{LEDGER}-0": []}), name)
        producer.send(f"{LEDGER}-0", [name] * RECORDS)
        if commits:
            producer.end(True)


def ends_of(space, topic):
    return [int(line.split(":")[2]) for line in sorted(tool(space, "kafka-get-offsets.sh", "--topic", topic).split())]


def identity_of(space):
    told = tool(space, "kafka-consumer-groups.sh", "--describe", "--group", GROUP)
    offsets = {row[2]: int(row[3]) for row in map(str.split, told.splitlines()) if row[:1] == [GROUP]}
    assert sum(offsets.values()) == READ, told
    return {"offsets": offsets, "topic": space.get("ktp", TOPIC)["status"]["topicId"]}


class Restore:
    """The store is a child of this process, so the steps cannot be run one by one."""

    def __init__(self, testbed):
        self.testbed = testbed
        self.lost, self.found = Namespace(testbed, "lost"), Namespace(testbed, "found")
        self.clients = Clients(self.lost, CLUSTER, TOPIC)
        self.servers = contextlib.ExitStack()
        self.key, self.password = secrets.token_hex(16), secrets.token_hex(16)
        self.store = self.cluster_id = self.identity = self.time = None
        self.acknowledged, self.later_ends = set(), []

    def steps(self):
        return [("apply", self.apply), ("clients", self.use), ("namespace-deleted", self.destroy), ("restore", self.restore),
                ("confirm", self.confirm), ("same-name", self.restore_under_same_name), ("delete", self.delete)]

    def create(self, space, brokers, **more):
        store, owner = self.store, {"name": CLUSTER}
        listeners = [{"name": "plain"}, {"name": "login", "port": 9093, "authentication": {"type": "scram-sha-512"}}]
        bucket = {"url": f"s3://{store.bucket}/{CLUSTER}", "endpoint": store.endpoint, "keys": {"secretName": "s3"}}
        config = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3}
        space.create()
        space.apply(secret("s3", AWS_ACCESS_KEY_ID=store.access_key_id, AWS_SECRET_ACCESS_KEY=store.secret_access_key),
                    secret("backup", key=self.key),
                    resource("CoordinatorEnsemble", "zoo", members=1),
                    resource("KafkaCluster", CLUSTER, ensembleRef={"name": "zoo"}, listeners=listeners, config=config, bucket=bucket,
                             backup={"key": {"secretName": "backup"}, "intervalSeconds": 1}, **more),
                    resource("BrokerPool", "main", clusterRef=owner, replicas=brokers),
                    resource("KafkaTopic", TOPIC, clusterRef=owner, partitions=3, replicas=brokers))
        space.open_toolbox()

    def apply(self):
        self.testbed.servers.callback(self.servers.close)
        folder = pathlib.Path(self.servers.enter_context(tempfile.TemporaryDirectory(prefix="e2e-restore-")))
        self.store = self.servers.enter_context(HostMinio(folder / "minio", self.testbed.host_ip))
        self.create(self.lost, 3)
        login = {"type": "scram-sha-512", "password": {"valueFrom": {"secretKeyRef": {"name": "password", "key": "password"}}}}
        self.lost.apply(secret("password", password=self.password),
                        resource("KafkaUser", USER, clusterRef={"name": CLUSTER}, authentication=login))
        self.lost.wait_settled()
        wait(lambda: is_settled(self.lost.get("kafkausers", USER)), "the user is ready")
        self.lost.kubectl("wait", "kcl", CLUSTER, "--for=condition=BackedUp", f"--timeout={PATIENCE}s")
        self.cluster_id = status_of(self.lost)["clusterId"]

    def wait_for_cut(self):
        """The second cut from now has begun after this call."""
        prefix = f"{CLUSTER}/{self.cluster_id}/0/backup/cuts/"
        for _ in range(2):
            cuts = self.store.objects(prefix).keys()
            wait(lambda cuts=cuts: self.store.objects(prefix).keys() - cuts, "there is another cut")

    def use(self):
        """One transaction stays open, and a producer runs until the end."""
        space, where = self.lost, self.clients.where(TOPIC)
        space.start_pods(producer=f"exec kafka-verifiable-producer.sh {' '.join(where)} --acks -1 --throughput 50 --repeating-keys 99")
        space.tool("kafka-console-consumer.sh", *where, "--group", GROUP, "--from-beginning", "--max-messages", READ)
        tool(space, "kafka-topics.sh", "--create", "--topic", LEDGER, "--partitions", 1, "--replication-factor", 3)
        transact(space, "whole", commits=True)
        transact(space, "half", commits=False)
        self.identity = identity_of(space)
        self.acknowledged = set(self.clients.producer.update().records)
        self.wait_for_cut()
        self.time = int(time.time()) + 1
        wait(lambda: time.time() > self.time, "the time of the restore has passed")
        self.later_ends = ends_of(space, TOPIC)
        self.wait_for_cut()

    def destroy(self):
        folders = [self.testbed.directory / "volumes" / claim["spec"]["volumeName"] for claim in self.lost.items("pvc")]
        assert len(folders) == 4 and all(folder.exists() for folder in folders), folders
        self.testbed.kubectl("delete", "namespace", self.lost.name, f"--timeout={PATIENCE}s")
        wait(lambda: not any(folder.exists() for folder in folders), "the volumes are gone")

    def read_ledger(self, space):
        """Counts what is committed. It logs in as the user, which has no resource here."""
        jaas = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{USER}" password="{self.password}";'
        settings = f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config={jaas}\n"
        space.tool("tee", "/tmp/login", text_in=settings)
        return len(space.tool("kafka-console-consumer.sh", "--bootstrap-server", space.bootstrap(CLUSTER, 1), "--topic", LEDGER,
                              "--consumer.config", "/tmp/login", "--from-beginning", "--isolation-level", "read_committed",
                              "--timeout-ms", 10_000).split())

    def restore(self):
        space = self.found
        instant = datetime.datetime.fromtimestamp(self.time, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        self.create(space, 2, restoreFrom={"clusterId": self.cluster_id, "time": instant})
        space.wait_settled()
        status = status_of(space)
        assert status["restore"]["phase"] == "Unconfirmed" and status["restore"]["report"], status["restore"]
        assert status["clusterId"] != self.cluster_id and identity_of(space) == self.identity
        missing = self.acknowledged - Clients(space, CLUSTER, TOPIC).stored(self.acknowledged)
        assert self.acknowledged and not missing, f"{len(missing)} acknowledged records are lost: {sorted(missing)[:5]}"
        ends = ends_of(space, TOPIC)
        assert all(end <= later for end, later in zip(ends, self.later_ends, strict=True)), f"later records were restored: {ends}"
        # The open transaction would hide the new records if it were still open, and add its own if it were committed.
        assert ends_of(space, LEDGER)[0] > 2 * RECORDS
        transact(space, "new", commits=True)
        assert self.read_ledger(space) == 2 * RECORDS
        return f"{len(self.acknowledged)} records"

    def confirm(self):
        space, before = self.found, self.found.processes()
        space.kubectl("wait", "kcl", CLUSTER, "--for=condition=RetentionHeld", f"--timeout={PATIENCE}s")
        space.patch("kcl", CLUSTER, {"spec": {"restoreFrom": {"confirmedFor": status_of(space)["clusterId"]}}})
        space.wait_for_retention(CLUSTER)
        wait(lambda: status_of(space)["restore"]["phase"] == "Completed", "the restore is completed")
        space.patch("kcl", CLUSTER, {"spec": {"restoreFrom": None}})
        space.wait_settled()
        space.kubectl("wait", "kcl", CLUSTER, "--for=condition=BackedUp", f"--timeout={PATIENCE}s")
        assert space.processes() == before

    def restore_under_same_name(self):
        """With an interval of an hour, only the stop can bring the last transaction into the backup."""
        space = self.found
        spec = space.get("kcl", CLUSTER)["spec"]
        space.patch("kcl", CLUSTER, {"spec": {"backup": {"intervalSeconds": 3600}}})
        space.wait_settled()
        transact(space, "last", commits=True)
        assert self.read_ledger(space) == 3 * RECORDS
        before, ends = status_of(space), ends_of(space, TOPIC)
        space.patch("cens", "zoo", {"spec": {"keepRunning": True}})
        space.patch("kcl", CLUSTER, {"spec": {"stopped": True}})
        space.kubectl("wait", "kcl", CLUSTER, "--for=condition=Stopped", f"--timeout={PATIENCE}s")
        assert "has all records" in status_of(space)["backup"]["seal"]["outcome"], status_of(space)["backup"]
        space.kubectl("delete", "kcl", CLUSTER, f"--timeout={PATIENCE}s")
        space.kubectl("delete", "bpl", "main", f"--timeout={PATIENCE}s")
        space.kubectl("delete", "pvc", "--selector=millrace.dev/role=broker", f"--timeout={PATIENCE}s")
        wait(lambda: all(owner["kind"] not in ("KafkaCluster", "BrokerPool")
                         for kind in ("cnode", "configmaps", "services", "secrets", "poddisruptionbudgets", "networkpolicies")
                         for thing in space.items(kind) for owner in thing["metadata"].get("ownerReferences", [])),
             "Kubernetes has deleted what they owned")
        space.apply(resource("KafkaCluster", CLUSTER, **spec, restoreFrom={"clusterId": before["clusterId"]}),
                    resource("BrokerPool", "main", clusterRef={"name": CLUSTER}, replicas=2))
        space.wait_settled()
        status = status_of(space)
        assert status["restore"]["phase"] == "Unconfirmed", status["restore"]
        assert status["clusterId"] != before["clusterId"] and status["chroot"] != before["chroot"], status
        # The DNS may still have the address of the former Service.
        wait(lambda: space.kubectl("exec", TOOLBOX, "--", "timeout", 5, "kafka-topics.sh", "--bootstrap-server", space.bootstrap(CLUSTER),
                                   "--list", check=False).returncode == 0, "the cluster answers under its name")
        assert ends_of(space, TOPIC) == ends and identity_of(space) == self.identity
        assert self.read_ledger(space) == 3 * RECORDS

    def delete(self):
        self.found.empty()
        self.servers.close()
