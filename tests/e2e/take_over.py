"""docs/migration/take-over.md: clusters that the Java servers wrote in the layouts of Strimzi and of Bitnami's charts are taken over and
handed back. A producer and a consumer use the old bootstrap name throughout."""
import base64
import contextlib
import json
import pathlib
import re
import tempfile

from aged_pods import BrokerPods
from clients import ClientLog
from harness.clients.aged_router import connect
from harness.kafka_tls import Authority
from harness.scenarios import aged_checker
from harness.scenarios.aged_cluster import AgedCluster
from harness.scenarios.hand_back import TAKE_OVER_PAGE, remove_marks
from harness.waiting import eventually
from java_servers import FORMER_POD, JavaNodes, Volumes, java_brokers, java_zookeepers, zookeeper_shell
from logins import properties
from namespace import Namespace, is_settled
from testbed import PATIENCE, PROGRAMS, ROOT, run

LIVE, ORDERS, GROUP = "live", "orders", "billing"
LINES = [f"order {number}" for number in range(30)]
OURS = "millrace.dev/cluster"


def readiness(space, kind, name):
    conditions = space.get(kind, name).get("status", {}).get("conditions", [])
    return next((f"{c['reason']}: {c['message']}" for c in conditions if c["type"] == "Ready"), "")


def wait_readiness(space, kind, name, words):
    try:
        eventually(lambda: words in readiness(space, kind, name), PATIENCE, 0.1, what=f"{name} says {words}")
    except AssertionError as error:
        raise AssertionError(f"{error}: {readiness(space, kind, name)}") from None


def scram(user, password):
    jaas = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{password}";'
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": jaas}


def remove_our_marks(space, cluster, ensemble):
    secrets = space.kubectl("get", "secrets", "-l", "strimzi.io/cluster", "-o", "name").stdout.split()
    remove_marks(space.shell, {*secrets, *space.kubectl("get", "pvc", "-o", "name").stdout.split()}, cluster, ensemble)


class TakeOver:
    """What both layouts have in common. A subclass sets cluster, ensemble, bootstrap and volumes, and says where the data is."""

    broker_settings = ()
    zookeeper_settings = ()
    chroot = ""
    import_options = ()

    def __init__(self, testbed, namespace):
        self.space = Namespace(testbed, namespace)
        self.host = testbed.address.rpartition(":")[0]
        self.producer = ClientLog(self.space, "producer")
        self.java = contextlib.ExitStack()

    def steps(self):
        steps = [("java-writes", self.write_with_java), ("refused-while-in-use", self.apply_too_early), ("take-over", self.take_over),
                 ("restart", self.restart), ("features", self.switch_features), ("hand-back", self.hand_back), ("delete", self.delete)]
        return [(name, self.guarded(step)) for name, step in steps]

    def guarded(self, step):
        """A step that fails leaves no Java server running."""
        def run_step():
            try:
                return step()
            except BaseException:
                self.java.close()
                raise
        return run_step

    def start_java(self):
        """The old bootstrap Service leads to the brokers on this machine."""
        self.zookeepers = self.java.enter_context(java_zookeepers(self.data_dirs(), self.zookeeper_settings))
        connect = ",".join(server.address for server in self.zookeepers) + self.chroot
        self.brokers = self.java.enter_context(java_brokers(self.host, connect, self.log_dirs(), self.broker_settings))
        family = "IPv6" if self.host.startswith("[") else "IPv4"
        self.space.apply(
            {"apiVersion": "v1", "kind": "Service", "metadata": {"name": self.bootstrap},
             "spec": {"ports": [{"name": "plain", "port": 9092}]}},
            {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": family,
             "metadata": {"name": "java", "labels": {"kubernetes.io/service-name": self.bootstrap}},
             "endpoints": [{"addresses": [self.host.strip("[]")]}], "ports": [{"name": "plain", "port": self.brokers[0].port}]})

    def stop_java(self):
        self.java.close()
        self.volumes.give_to_owner()
        self.space.kubectl("delete", f"service/{self.bootstrap}", "endpointslice/java", "--ignore-not-found")

    def on_java(self, tool, *words, **options):
        return run(PROGRAMS / tool, "--bootstrap-server", self.brokers[0].address, *words, **options).stdout

    def on_millrace(self, tool, *words, port=9092, **options):
        return self.space.tool(tool, "--bootstrap-server", f"{self.bootstrap}:{port}", *words, **options)

    def client_file(self, name, settings):
        self.space.tool("bash", "-c", f"cat >/tmp/{name}", text_in=properties(settings))
        return f"/tmp/{name}"

    def read_orders(self, run_tool, first, *words, **options):
        """The group goes on at its committed offset, and commits ten more."""
        printed = run_tool("kafka-console-consumer.sh", "--topic", ORDERS, "--group", GROUP, "--from-beginning", "--max-messages", 10,
                           "--timeout-ms", 60_000, *words, **options)
        assert printed.splitlines() == LINES[first:first + 10], printed

    def identity(self, run_tool):
        """The cluster ID, and the ID and the replicas of every topic."""
        described = run_tool("kafka-topics.sh", "--describe")
        return (run_tool("kafka-cluster.sh", "cluster-id"), re.findall(r"Topic: (\S+)\s+TopicId: (\S+)", described),
                re.findall(r"Topic: (\S+)\s+Partition: (\d+).*Replicas: (\S+)", described))

    def check_identity(self, run_tool):
        found = self.identity(run_tool)
        assert found[0] == self.first_identity[0] and [*map(sorted, found[1:])] == [*map(sorted, self.first_identity[1:])], found

    def check_clients(self):
        """Both clients get further, and the consumer has read all that was acknowledged."""
        wanted = len(self.producer.update().records) + 10
        eventually(lambda: len(self.producer.update().records) >= wanted, PATIENCE, 0.1, what="further records are acknowledged")
        numbers = {str(record.number) for record in self.producer.records}
        eventually(lambda: numbers <= set(self.space.kubectl("logs", "consumer").stdout.split("\n")), PATIENCE, 0.3,
                   what="the consumer has read them")

    def write_with_java(self):
        self.space.create()
        self.create_former_objects()
        self.start_java()
        for topic, partitions in ((LIVE, 4), (ORDERS, 1)):
            self.on_java("kafka-topics.sh", "--create", "--topic", topic, "--partitions", partitions, "--replication-factor", 2)
        self.on_java("kafka-console-producer.sh", "--topic", ORDERS, text_in="\n".join(LINES[:20]) + "\n")
        self.read_orders(self.on_java, 0)
        for setting in ("SCRAM-SHA-512=[password=opensesame]", "producer_byte_rate=5000000"):
            self.on_java("kafka-configs.sh", "--alter", "--entity-type", "users", "--entity-name", "legacy", "--add-config", setting)
        self.first_identity = self.identity(self.on_java)
        assert len(self.first_identity[1]) == 3, self.first_identity
        where = f"--bootstrap-server {self.bootstrap}:9092 --topic {LIVE}"
        self.space.start_pods(
            producer=f"printf 'retries={2**31 - 1}\\ndelivery.timeout.ms=900000\\nmax.block.ms=900000\\n' >/tmp/settings; exec "
                     f"kafka-verifiable-producer.sh {where} --acks -1 --throughput 20 --repeating-keys 100 --producer.config /tmp/settings",
            consumer=f"exec kafka-console-consumer.sh {where} --group readers --from-beginning",
            toolbox="trap exit TERM; sleep 86400 & wait")
        self.check_clients()
        self.prepare_java()

    def apply_too_early(self):
        """While the former pod is there, the operator starts nothing and does not touch the claims."""
        self.imported = run(PROGRAMS / "millrace", "import", self.product, "--take-over", *self.import_options, "-",
                            text_in=json.dumps({"apiVersion": "v1", "kind": "List", "items": self.originals()})).stdout
        self.space.kubectl("apply", "-f", "-", text_in=self.imported)
        for kind, name in (("cens", self.ensemble), ("kcl", self.cluster)):
            wait_readiness(self.space, kind, name, f"ClaimInUse: pod {FORMER_POD} still uses claim")
        assert not self.space.pods() and not self.space.kubectl("get", "pvc", "-l", OURS, "-o", "name").stdout
        self.check_clients()

    def take_over(self):
        self.stop_java()
        self.volumes.stop_pod()
        self.space.wait_settled()
        assert self.space.items("bpl")[0]["status"]["nodeIds"] == list(self.log_dirs())
        assert self.space.get("cens", self.ensemble)["status"]["memberIds"] == list(self.data_dirs())
        self.check_clients()
        self.check_identity(self.on_millrace)
        quotas = self.on_millrace("kafka-configs.sh", "--describe", "--entity-type", "users", "--entity-name", "legacy")
        assert "producer_byte_rate=5000000" in quotas and "SCRAM-SHA-512" in quotas, quotas
        self.space.confirm_retention(TAKE_OVER_PAGE, self.cluster)
        self.use_millrace()

    def restart(self):
        """A pod that is deleted comes back on the same claims."""
        name, pod = min(self.space.pods("broker").items())
        self.space.kubectl("delete", "pod", name)
        eventually(lambda: self.space.pods().get(name, pod)["metadata"]["uid"] != pod["metadata"]["uid"], PATIENCE, 0.1, what="a new pod")
        self.space.wait_settled()
        self.check_clients()

    def switch_features(self):
        def levels():
            features = self.space.get("kcl", self.cluster)["status"].get("features", {})
            return [features.get(name, 0) for name in ("groupVersion", "shareVersion", "transactionVersion", "lowering")]

        assert not any(levels()), levels()
        for value, wanted in (("All", [1, 1, 2, False]), ("None", [0, 0, 0, False])):
            self.space.kubectl("patch", "kafkacluster", self.cluster, "--type=merge", "-p", json.dumps({"spec": {"features": value}}))
            eventually(lambda wanted=wanted: levels() == wanted, PATIENCE, 0.1, what=f"the features are {value}")

    def hand_back(self):
        self.space.kubectl("delete", "kafkacluster", self.cluster)
        eventually(lambda: not self.space.pods("broker"), PATIENCE, 0.1, what="the brokers have stopped")
        self.space.kubectl("delete", "--ignore-not-found", "-f", "-", text_in=self.imported)
        eventually(lambda: not self.space.pods() and not self.space.items("services"), PATIENCE, 0.1, what="pods and Services are gone")
        remove_our_marks(self.space, self.cluster, self.ensemble)
        self.volumes.check_intact()
        self.start_java()
        self.check_clients()
        self.check_identity(self.on_java)
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(properties(scram("legacy", "opensesame")))
            file.flush()
            self.read_orders(lambda tool, *words: run(PROGRAMS / tool, "--bootstrap-server", f"{self.host}:{self.brokers[0].scram_port}",
                                                      "--consumer.config", file.name, *words).stdout, 20)
        self.check_handed_back()
        return f"{self.check_stored()} records, none lost"

    def check_stored(self):
        """Apache Kafka has each acknowledged record at its offset."""
        acknowledged = set(self.producer.update().records)
        stored = set()
        for partition, end in {record.partition: record.offset + 1 for record in sorted(acknowledged)}.items():
            printed = self.on_java("kafka-console-consumer.sh", "--topic", LIVE, "--partition", partition, "--offset", "earliest",
                                   "--max-messages", end, "--timeout-ms", 60_000, "--property", "print.offset=true")
            stored |= {(partition, int(offset), int(number)) for offset, number in re.findall(r"Offset:(\d+)\t(\d+)", printed)}
        assert stored == acknowledged, sorted(stored ^ acknowledged)[:5]
        return len(stored)

    def delete(self):
        self.space.kubectl("delete", "pod", "producer", "consumer", "--grace-period=1", "--wait=false")
        self.java.close()
        self.space.testbed.kubectl("delete", "namespace", self.space.name, "--wait=false")


class StrimziTakeOver(TakeOver):
    """Three ZooKeeper servers that were reconfigured, and a node pool with a gap in its IDs and two volumes."""

    product, cluster, ensemble, bootstrap = "strimzi", "shop", "shop", "shop-kafka-bootstrap"
    zookeeper_settings = ("reconfigEnabled=true", "standaloneEnabled=false")
    broker_settings = ("authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS")
    IDS, DISKS = (3, 5), (0, 2)

    def __init__(self, testbed):
        super().__init__(testbed, "from-strimzi")

    def data_dirs(self):
        return {number + 1: (self.volumes.path(f"data-shop-zookeeper-{number}") / "data",) * 2 for number in range(3)}

    def log_dirs(self):
        return {id: [self.volumes.path(f"data-{disk}-shop-main-{id}") / f"kafka-log{id}" for disk in self.DISKS] for id in self.IDS}

    def create_former_objects(self):
        """A ConfigMap stands in for the Kafka, which owns the Secrets and, with deleteClaim, the claims."""
        self.space.kubectl("create", "configmap", "former-owner")
        owners = [{"apiVersion": "v1", "kind": "ConfigMap", "name": "former-owner",
                   "uid": self.space.get("configmaps", "former-owner")["metadata"]["uid"]}]
        labels = {"strimzi.io/cluster": "shop", "strimzi.io/kind": "Kafka", "app.kubernetes.io/managed-by": "strimzi-cluster-operator"}
        claims = [f"data-shop-zookeeper-{n}" for n in range(3)] + [f"data-{disk}-shop-main-{id}" for id in self.IDS for disk in self.DISKS]
        self.volumes = Volumes(self.space, claims, 0, labels=labels, ownerReferences=owners)
        self.volumes.create()
        self.secrets = {"till": {"password": "from-strimzi"}}
        with tempfile.TemporaryDirectory() as folder:
            for purpose in ("cluster", "clients"):
                ca = Authority(pathlib.Path(folder) / purpose, "rsa:2048")
                ca.run(f"openssl req -x509 -key ca.key -days 200 -subj '/O=io.strimzi/CN={purpose}-ca v0' -out ca.crt")
                self.secrets[f"shop-{purpose}-ca"] = {"ca.key": (ca.folder / "ca.key").read_text()}
                self.secrets[f"shop-{purpose}-ca-cert"] = {"ca.crt": ca.certificate.read_text()}
            ca.issue("audit", days=200)
            self.secrets["audit"] = {f"user.{end}": (ca.folder / f"audit.{end}").read_text() for end in ("key", "crt")}
        self.space.apply(*({"apiVersion": "v1", "kind": "Secret", "stringData": entries, "metadata": {
            "name": name, "ownerReferences": owners, "labels": {**labels, "strimzi.io/kind": "Kafka" if "-ca" in name else "KafkaUser"}}}
            for name, entries in self.secrets.items()))

    def prepare_java(self):
        """The user legacy has no KafkaUser. Strimzi scales ZooKeeper by reconfigurations, which stay in its log."""
        self.on_java("kafka-acls.sh", "--add", "--allow-principal", "User:legacy", "--consumer", "--topic", ORDERS, "--group", GROUP)
        first, *_, last = self.zookeepers
        zookeeper_shell(first, "reconfig", "-add", f"{last.line};127.0.0.1:{last.port}")

    def originals(self):
        def strimzi(kind, name, spec, status=None, **metadata):
            return {"apiVersion": "kafka.strimzi.io/v1beta2", "kind": kind, "spec": spec, "status": status or {},
                    "metadata": {"name": name, "namespace": self.space.name, "labels": {"strimzi.io/cluster": "shop"}, **metadata}}

        def user(name, authentication, *acls):
            return strimzi("KafkaUser", name, {"authentication": {"type": authentication}, "authorization": {"type": "simple", "acls": [
                {"resource": {"type": kind, "name": what}, "operations": [operation]} for kind, what, operation in acls]}})

        claim = {"type": "persistent-claim", "size": "8Gi", "deleteClaim": True}
        listeners = [{"name": "plain", "port": 9092, "type": "internal", "tls": False},
                     {"name": "tls", "port": 9093, "type": "internal", "tls": True, "authentication": {"type": "tls"}},
                     {"name": "scram", "port": 9094, "type": "internal", "tls": False, "authentication": {"type": "scram-sha-512"}}]
        kafka = {"version": "3.9.0", "listeners": listeners, "authorization": {"type": "simple", "superUsers": ["ANONYMOUS"]},
                 "config": {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 2}}
        return [strimzi("Kafka", "shop", {"kafka": kafka, "zookeeper": {"replicas": 3, "storage": claim},
                                          "entityOperator": {"topicOperator": {}, "userOperator": {}}},
                        annotations={"strimzi.io/node-pools": "enabled", "strimzi.io/pause-reconciliation": "true"}),
                strimzi("KafkaNodePool", "main", {"replicas": 2, "roles": ["broker"], "storage": {
                    "type": "jbod", "volumes": [{"id": disk, **claim} for disk in self.DISKS]}}, {"nodeIds": self.IDS}),
                strimzi("KafkaTopic", ORDERS, {"partitions": 1, "replicas": 2}),
                user("till", "scram-sha-512", ("topic", ORDERS, "Write")),
                user("audit", "tls", ("topic", ORDERS, "Read"), ("group", GROUP, "Read"))]

    def use_millrace(self):
        """Clients use only what they had before. Deleting the Kafka deletes nothing any more."""
        eventually(lambda: all(map(is_settled, self.space.items("kafkausers"))), PATIENCE, 0.1, what="the users are ready")
        self.space.kubectl("delete", "configmap", "former-owner", "--cascade=foreground")
        self.on_millrace("kafka-console-producer.sh", "--topic", ORDERS, "--producer.config",
                         self.client_file("till", scram("till", "from-strimzi")), port=9094, text_in="\n".join(LINES[20:]) + "\n")
        audit = {"security.protocol": "SSL", "ssl.keystore.type": "PEM", "ssl.keystore.key": self.secrets["audit"]["user.key"],
                 "ssl.keystore.certificate.chain": self.secrets["audit"]["user.crt"], "ssl.truststore.type": "PEM",
                 "ssl.truststore.certificates": self.secrets["shop-cluster-ca-cert"]["ca.crt"]}
        self.read_orders(self.on_millrace, 10, "--consumer.config", self.client_file("audit", audit), port=9093)
        legacy = self.client_file("legacy", scram("legacy", "opensesame"))
        visible = self.on_millrace("kafka-topics.sh", "--list", "--command-config", legacy, port=9094)
        assert visible.split() == [ORDERS], visible

    def check_handed_back(self):
        for name, entries in self.secrets.items():
            secret = self.space.get("secret", name)
            assert {key: base64.b64decode(secret["data"][key]).decode() for key in entries} == entries, f"Secret {name} has changed"
            assert "ownerReferences" not in secret["metadata"], name
        assert "User:till" in self.on_java("kafka-acls.sh", "--list")


class BitnamiTakeOver(TakeOver):
    """A standalone ZooKeeper with SASL and a claim for its logs, and three aged brokers with a chroot. Only secretConfig keeps
    their old records."""

    product, cluster, ensemble, bootstrap = "bitnami", "my-kafka", "my-kafka-zookeeper", "my-kafka"
    chroot = "/kafka"
    zookeeper_settings = ("authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",)
    broker_settings = ("transaction.state.log.num.partitions=2",)
    import_options = ("--accept-loss", "authentication")
    ROOT_ACL = "sasl:admin:cdrwa"

    def __init__(self, testbed):
        super().__init__(testbed, "from-bitnami")
        self.aged = None

    def data_dirs(self):
        return {1: (self.volumes.path("data-my-kafka-zookeeper-0") / "data", self.volumes.path("data-log-my-kafka-zookeeper-0"))}

    def log_dirs(self):
        return {100 + number: [self.volumes.path(f"data-my-kafka-broker-{number}") / "data"] for number in range(3)}

    def create_former_objects(self):
        claims = ["data-my-kafka-zookeeper-0", "data-log-my-kafka-zookeeper-0", *(f"data-my-kafka-broker-{n}" for n in range(3))]
        self.volumes = Volumes(self.space, claims, 1001, labels={"app.kubernetes.io/instance": "my-kafka"})
        self.volumes.create()

    def prepare_java(self):
        zookeeper_shell(self.zookeepers[0], "setAcl", "/", self.ROOT_ACL)
        self.aged = AgedCluster(self.java_addresses(), JavaNodes(self.brokers)).age()
        self.first_identity = self.identity(self.on_java)

    def java_addresses(self):
        return ",".join(broker.address for broker in self.brokers)

    def check_aged(self, when, bootstrap, dial):
        """The clients of the aged cluster never restart. Only their addresses change."""
        self.aged.router.close()
        self.aged.router.bootstrap, self.aged.router.dial = bootstrap, dial
        aged_checker.check(self.aged, when)

    def originals(self):
        def stateful_set(name, replicas, container, variables, mounts, **pod):
            server = {"name": container, "image": f"docker.io/bitnami/{container}:3.9.0-debian-12-r12",
                      "securityContext": {"runAsUser": 1001, "runAsGroup": 1001},
                      "env": [{"name": key, "value": value} for key, value in variables.items()], "volumeMounts": mounts}
            claims = [{"metadata": {"name": mount["name"]}, "spec": {"resources": {"requests": {"storage": "8Gi"}}}}
                      for mount in mounts if mount["name"].startswith("data")]
            return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name, "namespace": self.space.name}, "spec": {
                "replicas": replicas, "volumeClaimTemplates": claims,
                "template": {"spec": {"securityContext": {"fsGroup": 1001}, "containers": [server], **pod}}}}

        settings = {"listeners": "CLIENT://:9092,INTERNAL://:9094,USERS://:9096", "inter.broker.listener.name": "INTERNAL",
                    "listener.security.protocol.map": "CLIENT:PLAINTEXT,INTERNAL:PLAINTEXT,USERS:SASL_PLAINTEXT",
                    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "zookeeper.connect": "my-kafka-zookeeper:2181/kafka",
                    "log.dir": "/bitnami/kafka/data", "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2",
                    "log.retention.hours": "1", "log.retention.check.interval.ms": "1000", "log.initial.task.delay.ms": "0"}
        return [stateful_set("my-kafka-zookeeper", 1, "zookeeper",
                             {"ZOO_SERVERS": "my-kafka-zookeeper-0.my-kafka-zookeeper-headless:2888:3888::1", "ZOO_ENABLE_AUTH": "yes",
                              "ZOO_DATA_LOG_DIR": "/bitnami/zookeeper/dataLog"},
                             [{"name": "data", "mountPath": "/bitnami/zookeeper"},
                              {"name": "data-log", "mountPath": "/bitnami/zookeeper/dataLog"}]),
                stateful_set("my-kafka-broker", 3, "kafka", {},
                             [{"name": "data", "mountPath": "/bitnami/kafka"},
                              {"name": "kafka-config", "mountPath": "/opt/bitnami/kafka/config/server.properties",
                               "subPath": "server.properties"}],
                             initContainers=[{"name": "kafka-init", "env": [{"name": "KAFKA_MIN_ID", "value": "100"}]}],
                             volumes=[{"name": "kafka-configmaps", "configMap": {"name": "my-kafka-broker-configuration"}},
                                      {"name": "kafka-secret-config", "secret": {"secretName": "my-kafka-broker-secret-configuration"}}]),
                {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "my-kafka-broker-secret-configuration"},
                 "stringData": {"server-secret.properties": "log.retention.hours=-1"}},
                {"apiVersion": "v1", "kind": "ConfigMap",
                 "metadata": {"name": "my-kafka-broker-configuration", "namespace": self.space.name},
                 "data": {"server.properties": properties(settings)}}]

    def use_millrace(self):
        legacy = self.client_file("legacy", scram("legacy", "opensesame"))
        self.on_millrace("kafka-console-producer.sh", "--topic", ORDERS, "--producer.config", legacy, port=9096,
                         text_in="\n".join(LINES[20:]) + "\n")
        self.read_orders(self.on_millrace, 10)
        pods = BrokerPods(self.space, self.cluster)
        self.check_aged("after the take-over", pods.bootstrap(), pods.dial)
        for payer in self.aged.payers:  # Lowering the feature levels can wait for open transactions.
            payer.end(commit=True)

    def check_handed_back(self):
        self.check_aged("after the hand-back", self.java_addresses(), connect)
        assert "'sasl,'admin" in zookeeper_shell(self.zookeepers[0], "getAcl", "/")


class ZooKeeperTakeOver:
    """examples/take-over.yaml, after mistakes that must not start an empty server."""

    NAME = "zk-zookeeper"

    def __init__(self, testbed):
        self.space = Namespace(testbed, "from-zookeeper")
        self.volumes = Volumes(self.space, [f"data-{self.NAME}-{number}" for number in range(3)], 1001)
        self.example = (ROOT / "examples" / "take-over.yaml").read_text(encoding="utf-8")

    def steps(self):
        return [("java-writes", self.write_with_java), ("mistakes", self.make_mistakes), ("take-over", self.take_over),
                ("hand-back", self.hand_back)]

    def java(self):
        return java_zookeepers({number + 1: (self.volumes.path(name) / "data",) * 2 for number, name in enumerate(self.volumes.names)})

    def write_with_java(self):
        self.space.create()
        self.volumes.create()
        with self.java() as servers:
            zookeeper_shell(servers[0], "create", "/before", "from-java")
        self.volumes.give_to_owner()
        self.volumes.stop_pod()

    def make_mistakes(self):
        self.space.kubectl("apply", "-f", "-", text_in=self.example.replace("zookeeper-2", "zookeeper-9"))
        wait_readiness(self.space, "cens", self.NAME, "ClaimMissing: claim data-zk-zookeeper-9 in takeOver.claims does not exist")
        assert not self.space.pods()
        self.space.kubectl("apply", "-f", "-", text_in=self.example.replace("nodeId: 1, directory: data", "nodeId: 1, directory: other"))
        wait_readiness(self.space, "cens", self.NAME, "has no myid")
        assert not list((self.volumes.path(self.volumes.names[0]) / "other").iterdir())

    def take_over(self):
        self.space.kubectl("apply", "-f", ROOT / "examples" / "take-over.yaml")
        self.space.open_toolbox()
        self.space.wait_settled()
        assert "from-java" in self.space.tool("zkCli.sh", "-server", f"{self.NAME}:2181", "get", "/before")
        self.space.tool("zkCli.sh", "-server", f"{self.NAME}:2181", "create", "/after", "from-millrace")

    def hand_back(self):
        self.space.kubectl("delete", "-f", ROOT / "examples" / "take-over.yaml")
        eventually(lambda: not self.space.pods(), PATIENCE, 0.1, what="the members have stopped")
        remove_our_marks(self.space, self.NAME, self.NAME)
        (self.volumes.path(self.volumes.names[0]) / "other").rmdir()
        self.volumes.check_intact()
        with self.java() as servers:
            for server in servers:
                assert "from-java" in zookeeper_shell(server, "get", "/before")
                assert "from-millrace" in zookeeper_shell(server, "get", "/after")
        self.space.testbed.kubectl("delete", "namespace", self.space.name, "--wait=false")
