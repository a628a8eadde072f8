"""A broker with a schema registry, the console tools that use both, and the bytes of their records."""
import itertools
import subprocess

from kafka import KafkaConsumer, KafkaProducer

from harness.clients.confluent_serdes import prefer_packages
from harness.paths import SUPPORT
from harness.servers.registry_process import Registry

API_VERSION = 2, 1, 0
MEMORY_BYTES = 512 << 20
SECONDS = 60


def use_serializers():
    """Returns whether Confluent's serializers for Python can be imported. It may start the script again."""
    folder = subprocess.run([SUPPORT / "client_packages.sh", "serializers"], stdout=subprocess.PIPE, text=True, check=False).stdout.strip()
    # The client needs newer packages than those of the system, so its own must come first.
    if folder:
        prefer_packages(folder)
    return bool(folder)


def framed(schema_id, payload):
    return b"\0" + schema_id.to_bytes(4, "big") + payload


class SchemaTools:
    """A kind is avro, protobuf, json-schema, or None for Kafka's own tool. Each tool runs under a cap on its memory."""

    def __init__(self, rig):
        self.rig = rig
        self.brokers = rig.on_directory(settings=["auto.create.topics.enable=true", "num.partitions=1"])[0].addresses
        self.registry = Registry(rig.stack, rig.binaries, rig.folder, self.brokers)

    def command(self, kind, role, topic, *words):
        """A word without dashes is a property."""
        program = self.rig.binaries / (f"kafka-{kind}-console-{role}" if kind else f"kafka-console-{role}.sh")
        return ["prlimit", f"--data={MEMORY_BYTES}", program, "--bootstrap-server", self.brokers, "--topic", topic,
                *(word if word.startswith("--") else f"--property={word}" for word in (f"schema.registry.url={self.registry.url}", *words))]

    def run(self, *words, status=0, **options):
        done = subprocess.run(self.command(*words), capture_output=True, encoding="utf-8", timeout=SECONDS, check=False, **options)
        assert done.returncode == status, f"{str(words)[:500]} exits with status {done.returncode}: {done.stderr}"
        return done

    def produce(self, kind, topic, lines, *words, **options):
        """Returns standard error."""
        return self.run(kind, "producer", topic, *words, input="".join(f"{line}\n" for line in lines), **options).stderr

    def consume(self, kind, topic, count, *words, **options):
        """Returns the lines of standard output, and standard error."""
        done = self.run(kind, "consumer", topic, "--from-beginning", f"--max-messages={count}", *words, **options)
        return done.stdout.split("\n")[:-1], done.stderr

    def write(self, topic, values, headers=()):
        producer = KafkaProducer(bootstrap_servers=self.brokers, api_version=API_VERSION, max_in_flight_requests_per_connection=1,
                                 retries=5)
        for sent in [producer.send(topic, value, headers=list(headers)) for value in values]:
            sent.get(SECONDS)
        producer.close()

    def read(self, topic, count):
        consumer = KafkaConsumer(topic, bootstrap_servers=self.brokers, api_version=API_VERSION, auto_offset_reset="earliest",
                                 consumer_timeout_ms=SECONDS * 1000)
        messages = list(itertools.islice(consumer, count))
        consumer.close()
        return messages
