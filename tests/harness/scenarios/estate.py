"""Applications that a team moves between clusters. Each has before(door) for the old cluster, where it leaves a backlog, and after(door)
for the new one, which returns what it has received in both places and what it should have received."""
import dataclasses
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import urllib.request

from harness.clients import counted_reader
from harness.clients.confluent_serdes import serdes
from harness.clients.link_readers import Program, compiled
from harness.free_port import free_port
from harness.kafka_servers import kafka_logging
from harness.paths import OLD_KAFKA_PYTHON
from harness.sasl_cluster import jaas
from harness.servers.registry_process import PLAIN
from harness.servers.sites import SMALL_JVM
from harness.waiting import eventually, holds_within
from harness.zk_servers import java_command

SECONDS = 180
USER, PASSWORD = "shop", "password-of-the-shop"
POSTGRES = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"), default=None)


def output_of(*words, **options):
    return subprocess.run([str(word) for word in words], stdout=subprocess.PIPE, text=True, timeout=SECONDS, check=True, **options).stdout


@dataclasses.dataclass
class Door:
    """How applications reach a site: its listener with TLS and SCRAM, and its registry."""
    site: object
    address: str
    authority: object
    registry: str = ""

    @property
    def login(self):
        return self.address, self.authority.certificate, USER, PASSWORD

    def properties(self, user=USER):
        return [f"bootstrap.servers={self.address}", "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512",
                f"sasl.jaas.config={jaas('SCRAM-SHA-512', username=user, password=PASSWORD)}", *self.authority.properties()]

    def file(self, user=USER):
        path = self.site.folder / f"{user}.properties"
        path.write_text("\n".join(self.properties(user)))
        return path

    def produce(self, topic, values):
        from confluent_kafka import Producer
        producer, errors = Producer({**counted_reader.rdkafka_settings(*self.login), "enable.idempotence": True}), []
        for value in values:
            producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
        producer.flush(SECONDS)
        assert errors == [None] * len(values), errors


class Consumers:
    """Two groups of one client. At the move, one is in the middle of a batch, and one is at the end of the topic."""

    def __init__(self, name, *command):
        self.name, self.topic = name, f"shop.clicks.{name}"
        self.command = command or (OLD_KAFKA_PYTHON if name == "kafka-python" else sys.executable, counted_reader.__file__, name)
        self.values, self.received = [f"click-{number}" for number in range(30)], {"behind": [], "idle": []}

    def read_to(self, door, **ends):
        for group, end in ends.items():
            count = end - len(self.received[group])
            self.received[group] += output_of(*self.command, *door.login, f"{self.topic}.{group}", self.topic, count).splitlines()

    def before(self, door):
        door.site.create(self.topic)
        door.produce(self.topic, self.values[:20])
        self.read_to(door, behind=10, idle=20)

    def after(self, door):
        door.produce(self.topic, self.values[20:])
        self.read_to(door, behind=30, idle=30)
        return self.received, dict.fromkeys(self.received, self.values)


class Queue:
    name, topic = "a queue", "shop.jobs"

    def __init__(self, rig, jars):
        self.tool = java_command(jars, "org.apache.kafka.tools.consumer.ConsoleShareConsumer", kafka_logging(rig.folder), *SMALL_JVM)
        self.binaries, self.values, self.received = rig.binaries, [f"job-{number}" for number in range(15)], []

    def work(self, door, count):
        self.received += output_of(*self.tool, "--bootstrap-server", door.address, "--command-config", door.file(), "--group", self.topic,
                                   "--topic", self.topic, "--max-messages", count, "--timeout-ms", 60_000).splitlines()

    def before(self, door):
        door.site.create(self.topic)
        output_of(self.binaries / "kafka-configs.sh", "--bootstrap-server", door.site.addresses, "--alter", "--entity-type", "groups",
                  "--entity-name", self.topic, "--add-config", "share.auto.offset.reset=earliest")
        door.produce(self.topic, self.values[:4])
        self.work(door, 4)
        door.produce(self.topic, self.values[4:10])

    def after(self, door):
        door.produce(self.topic, self.values[10:])
        self.work(door, 11)
        return self.received, self.values


class SchemaRecords:
    """Records whose schema has a reference. In the new cluster another schema is registered first, which must not take an old id."""

    def __init__(self, kind):
        self.kind, self.name, self.topic = kind, f"{kind} with a reference", f"shop.{kind}"

    def codec(self, door, record, topic):
        from confluent_kafka.schema_registry import SchemaRegistryClient
        from confluent_kafka.serialization import SerializationContext
        serializer, deserializer, value = serdes(self.kind, record, *(SchemaRegistryClient({"url": door.registry}) for _ in range(2)))
        context = SerializationContext(topic, "value")
        return serializer(value, context), lambda data: deserializer(data, context), value

    def before(self, door):
        door.site.create(self.topic)
        door.produce(self.topic, [self.codec(door, "Order", self.topic)[0]])

    def after(self, door):
        other = self.codec(door, "Refund", f"{self.topic}.refunds")[0]
        data, decode, value = self.codec(door, "Order", self.topic)
        assert other[:5] != data[:5], "two schemas have the same id"
        door.produce(self.topic, [data])
        return [(each, decode(each)) for each in counted_reader.librdkafka(door.login, self.topic, self.topic, 2)], [(data, value)] * 2


class Database:
    """PostgreSQL with the table orders. It does not run as root."""

    def __init__(self, stack):
        folder, self.port = stack.enter_context(tempfile.TemporaryDirectory(prefix="postgres-")), free_port()
        options = {"cwd": folder, "user": "postgres" if os.geteuid() == 0 else None}
        if options["user"]:
            shutil.chown(folder, options["user"])
        output_of(POSTGRES / "initdb", "-D", "data", "-U", "postgres", "-A", "trust", "--no-sync", **options)
        output_of(POSTGRES / "pg_ctl", "start", "-D", "data", "-l", "log", "-o",
                  f"-h 127.0.0.1 -p {self.port} -k {folder} -c wal_level=logical", **options)
        stack.callback(output_of, POSTGRES / "pg_ctl", "stop", "-D", "data", "-m", "immediate", **options)
        self.rows = 0
        self.execute("create table orders (id int primary key)")

    def execute(self, statement):
        output_of(POSTGRES / "psql", "-h", "127.0.0.1", "-p", self.port, "-U", "postgres", "-Xc", statement)

    def insert(self):
        self.execute(f"insert into orders select generate_series({self.rows}, {self.rows + 99})")
        self.rows += 100


class Pipeline:
    """Debezium writes the changes of a table to a topic, and Flink copies them to another, both exactly once."""
    name, changes, copies = "Debezium and Flink", "shop.public.orders", "shop.copies"

    def __init__(self, rig, connect, debezium, flink):
        self.rig, self.database, self.port, self.savepoint = rig, Database(rig.stack), free_port(), []
        self.flink = java_command(compiled(flink, rig.folder, "FlinkCopy"), "FlinkCopy", kafka_logging(rig.folder), *SMALL_JVM)
        self.flink_log = rig.folder / "flink.log"
        (rig.folder / "plugins").mkdir()
        (rig.folder / "plugins/debezium").symlink_to(debezium.removesuffix("/*"))
        worker = java_command(connect, "org.apache.kafka.connect.cli.ConnectDistributed", kafka_logging(rig.folder), *SMALL_JVM)
        self.worker = Program(rig.stack, rig.folder, "connect", lambda door: [*worker, self.worker_file(door)])

    def worker_file(self, door):
        lines = [prefix + line for prefix in ("", "producer.", "consumer.", "admin.") for line in door.properties()]
        for store in "config", "offset", "status":
            lines += [f"{store}.storage.{line}" for line in (f"topic=shop.connect.{store}", "replication.factor=-1", "partitions=1")]
        for part in "key", "value":
            lines += [f"{part}.converter=org.apache.kafka.connect.json.JsonConverter", f"{part}.converter.schemas.enable=false"]
        path = self.rig.folder / "worker.properties"
        path.write_text("\n".join([*lines, "group.id=shop.connect", "exactly.once.source.support=enabled", "plugin.discovery=service_load",
                                   f"plugin.path={self.rig.folder}/plugins", f"listeners=http://127.0.0.1:{self.port}"]))
        return path

    def create_connector(self):
        settings = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
                    "database.hostname": "127.0.0.1", "database.port": self.database.port, "database.user": "postgres",
                    "database.dbname": "postgres", "topic.prefix": "shop", "exactly.once.support": "required"}
        with PLAIN.open(urllib.request.Request(f"http://127.0.0.1:{self.port}/connectors/orders/config", json.dumps(settings).encode(),
                                               {"Content-Type": "application/json"}, method="PUT"), timeout=SECONDS):
            return True

    def rows_in(self, door, topic):
        return sorted(json.loads(value)["after"]["id"] for place in door.site.places(topic) for value in door.site.values(place))

    def await_rows(self, door, topic, log):
        assert holds_within(lambda: len(set(self.rows_in(door, topic))) == self.database.rows, SECONDS, 1), \
            f"{topic} lacks rows:\n{log.read_text()[-6000:]}"

    def capture(self, door):
        self.database.insert()
        self.await_rows(door, self.changes, self.worker.log)

    def copy(self, door):
        with self.flink_log.open("w") as log:
            job = subprocess.Popen([*self.flink, door.file(), self.changes, self.copies, self.rig.folder / "savepoints", *self.savepoint],
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
        self.rig.stack.callback(job.kill)
        self.await_rows(door, self.copies, self.flink_log)
        self.savepoint = job.communicate(timeout=SECONDS)[0].split()
        assert job.returncode == 0, self.flink_log.read_text()[-6000:]

    def before(self, door):
        door.site.create(self.changes, 3)
        door.site.create(self.copies, 3)
        self.database.insert()
        self.worker.start(door)
        eventually(self.create_connector, SECONDS, 1, what="the connector is created", ignore=OSError)
        self.capture(door)
        self.copy(door)
        self.capture(door)
        self.worker.stop()
        self.database.insert()

    def after(self, door):
        self.worker.start(door)
        self.capture(door)
        self.worker.stop()
        self.copy(door)
        return [self.rows_in(door, topic) for topic in (self.changes, self.copies)], [list(range(self.database.rows))] * 2
