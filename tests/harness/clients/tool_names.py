"""The commands whose --help is tested and timed."""

NAMES = ("kafka-topics.sh", "kafka-console-producer.sh", "kafka-console-consumer.sh", "kafka-server-start.sh", "kafka-server-stop.sh",
         "zookeeper-server-start.sh", "zookeeper-server-stop.sh", "zkServer.sh", "zkCli.sh", "millrace", "kafka-consumer-groups.sh",
         "kafka-configs.sh", "kafka-get-offsets.sh", "kafka-log-dirs.sh", "kafka-delete-records.sh", "kafka-acls.sh",
         "kafka-broker-api-versions.sh", "kafka-dump-log.sh", "kafka-reassign-partitions.sh", "kafka-leader-election.sh",
         "zookeeper-shell.sh", "zookeeper-security-migration.sh", "kafka-cluster.sh", "kafka-producer-perf-test.sh",
         "kafka-consumer-perf-test.sh", "kafka-e2e-latency.sh", "kafka-delegation-tokens.sh", "kafka-verifiable-producer.sh",
         "kafka-verifiable-consumer.sh", "kafka-transactions.sh", "kafka-run-class.sh", "kafka-features.sh", "kafka-storage.sh",
         "kafka-replica-verification.sh", "kafka-streams-application-reset.sh", "kafka-groups.sh", "kafka-share-groups.sh",
         "kafka-console-share-consumer.sh", "kafka-metadata-quorum.sh")
