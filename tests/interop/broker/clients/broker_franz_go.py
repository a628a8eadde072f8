#!/usr/bin/env python3
"""The own tests of franz-go, a client for Go, on three brokers: among them chains of transactional and of plain groups that copy records
while members come and go, and logins by SCRAM.

Usage: broker_franz_go.py BIN [RECORDS] [--kafka-4] [--run PATTERN]. Exit 77 (skipped) without Go.
  --kafka-4  the brokers have consumer groups, queues and version 2 of transactions, and the tests of those must pass
  --run      only these tests, as for `go test -run`
"""
import argparse
import pathlib
import sys
import tempfile

from harness.go_suite import GoSuite
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks
from harness.kafka_tls import add_listeners
from harness.sasl_cluster import jaas, mechanism_line
from harness.zk_servers import SKIPPED

MECHANISM = "SCRAM-SHA-256"
SECONDS = 900
SETTINGS = ["zookeeper.session.timeout.ms=6000", "log.segment.bytes=100000000", f"sasl.enabled.mechanisms={MECHANISM}",
            mechanism_line(MECHANISM, "sasl.jaas.config", jaas(MECHANISM)),
            # The suite requires this, and its own CI sets it for Apache Kafka. TestShareGroupETL expects every record to arrive, but can
            # release one five times: at its first delivery, in three polls of a member that releases all, and when that member closes.
            "group.share.delivery.count.limit=10"]
# The suite goes by the APIs that a broker lists, and Kafka 4's are listed even while their features are off.
NEED_FEATURES = "Share|848|./848|././848"
OF_KAFKA_4 = {"Test848RegexBrokerResolves", "TestGroupSimple/848", "TestConsumeRegexShareSkipsInternal",
              *(f"TestShareGroup{name}" for name in ("", "ETL", "AckOnClose", "OffsetsAdmin")),
              *(f"{test}/{case}" for test in ("TestGroupETL", "TestTxnEtl") for case in ("range/848", "sticky/848", "sticky/848/static"))}
# Test848RegexBrokerResolves polls until it has seen as many topics as it wants. It also subscribes to __consumer_offsets, which must not
# count, or the test stops polling before the last topic that it wants has answered.
CORRECTIONS = [("pkg/kgo/consumer_test.go", "for len(seen) < len(want) &&",
                "for slices.ContainsFunc(want, func(topic string) bool { return !seen[topic] }) &&")]
# The chains take one of four slots before each subtest and return it inside, so the subtests that -test.skip leaves out would keep them all.
RUN_CHAIN, RETURN_SLOT = "t.Run(tc.name, func(t *testing.T) {", "defer func() { <-etlSem }()"
CORRECTIONS += [(f"pkg/kgo/{name}_test.go", f"{RUN_CHAIN}\n\t\t\t\t{RETURN_SLOT}", f"{RETURN_SLOT}\n{RUN_CHAIN}") for name in ("group", "txn")]


def check_kafka_4(suite):
    checks = Checks("broker_franz_go")
    checks.equal(f"all {len(OF_KAFKA_4)} tests of the new protocols have passed", sorted(OF_KAFKA_4 - suite.passed), [])
    checks.check("none has left out its checks after a refused commit", "skipping validation" not in suite.output)
    return checks.exit_code()


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("bin")
    parser.add_argument("records", nargs="?", default="50000")
    parser.add_argument("--kafka-4", action="store_true")
    parser.add_argument("--run", default="")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="franz-go-") as folder:
        suite = GoSuite.build(pathlib.Path(folder), "github.com/twmb/franz-go", "v1.21.7", "/pkg/kgo", CORRECTIONS)
        if suite is None:
            return SKIPPED
        with Cluster(arguments.bin, folder, [*SETTINGS, f"millrace.new.cluster.features={str(arguments.kafka_4).lower()}"]) as cluster:
            ports = [add_listeners(broker, SECURE="SASL_PLAINTEXT")["SECURE"] for broker in cluster.brokers]
            cluster.start()
            cluster.tool("kafka-configs.sh", "--alter", "--user", "app", "--add-config", f"{MECHANISM}=[password=secret]").check_returncode()
            status = suite.run(SECONDS, f"-test.run={arguments.run}", f"-test.skip={'' if arguments.kafka_4 else NEED_FEATURES}",
                               KGO_SEEDS=cluster.addresses, KGO_TEST_RECORDS=arguments.records, KGO_TEST_SCRAM="app:secret",
                               KGO_TEST_SCRAM_SEEDS=f"127.0.0.1:{ports[0]}")
            if status != 0:
                print(cluster.report())
    return status or (check_kafka_4(suite) if arguments.kafka_4 and not arguments.run else 0)


if __name__ == "__main__":
    sys.exit(main())
