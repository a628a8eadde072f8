"""The tools of Apache Kafka and ZooKeeper, under the names of their scripts."""
import struct
import subprocess

from harness.paths import CLIENT_SOURCES

SECONDS = 60
CLASSES = {"kafka-topics.sh": "org.apache.kafka.tools.TopicCommand", "kafka-console-producer.sh": "kafka.tools.ConsoleProducer",
           "kafka-console-consumer.sh": "org.apache.kafka.tools.consumer.ConsoleConsumer",
           "kafka-consumer-groups.sh": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
           "kafka-configs.sh": "kafka.admin.ConfigCommand", "kafka-get-offsets.sh": "org.apache.kafka.tools.GetOffsetShell",
           "kafka-acls.sh": "kafka.admin.AclCommand",
           "kafka-dump-log.sh": "kafka.tools.DumpLogSegments",
           "kafka-log-dirs.sh": "org.apache.kafka.tools.LogDirsCommand",
           "kafka-leader-election.sh": "org.apache.kafka.tools.LeaderElectionCommand",
           "kafka-reassign-partitions.sh": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
           "kafka-broker-api-versions.sh": "kafka.admin.BrokerApiVersionsCommand",
           "kafka-cluster.sh": "org.apache.kafka.tools.ClusterTool",
           "kafka-e2e-latency.sh": "org.apache.kafka.tools.EndToEndLatency",
           "kafka-producer-perf-test.sh": "org.apache.kafka.tools.ProducerPerformance",
           "kafka-consumer-perf-test.sh": "org.apache.kafka.tools.ConsumerPerformance",
           "kafka-verifiable-producer.sh": "org.apache.kafka.tools.VerifiableProducer",
           "kafka-verifiable-consumer.sh": "org.apache.kafka.tools.VerifiableConsumer",
           "kafka-delegation-tokens.sh": "org.apache.kafka.tools.DelegationTokenCommand",
           "zkCli.sh": "org.apache.zookeeper.ZooKeeperMain"}
CLASSES_OF_KAFKA_4 = CLASSES | {script: "org.apache.kafka.tools." + name for script, name in {
    "kafka-configs.sh": "ConfigCommand", "kafka-console-share-consumer.sh": "consumer.ConsoleShareConsumer",
    "kafka-groups.sh": "GroupsCommand", "kafka-share-groups.sh": "consumer.group.ShareGroupCommand",
    "kafka-transactions.sh": "TransactionsCommand"}.items()}


class JavaTools:
    """Main methods in one JVM, which costs one start of a JVM instead of one for each line."""

    def __init__(self, jars, *options, classes=CLASSES):
        self.classes = classes
        words = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", *options, "-cp", jars, CLIENT_SOURCES / "java_tools.java"]
        self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def run(self, name, words, stdin):
        strings = [text.encode() for text in (self.classes[name], stdin, *words)]
        self.process.stdin.write(struct.pack(">i", len(strings)) +
                                 b"".join(struct.pack(">i", len(text)) + text for text in strings))
        self.process.stdin.flush()
        code = self.number()
        return code, self.text(), self.text()

    def number(self):
        return struct.unpack(">i", self.process.stdout.read(4))[0]

    def text(self):
        return self.process.stdout.read(self.number()).decode()

    def close(self):
        self.process.stdin.close()
        self.process.wait(SECONDS)
