#!/usr/bin/env python3
"""One link moves a whole estate from Kafka 4 with TLS, SCRAM and ACLs: Debezium on PostgreSQL, Flink with exactly once, a queue, Avro and
Protobuf with references, and the consumers of five clients. None misses, repeats or sees an additional record.

Usage: link_estate.py BIN. Exits with status 77 (skipped) without a JDK, Maven, Go, npm or PostgreSQL.
"""
import os
import subprocess
import sys

from harness.clients.confluent_serdes import prefer_packages
from harness.clients.go_programs import go_program
from harness.kafka_tls import Authority, add_listeners
from harness.paths import CLIENT_SOURCES, SUPPORT
from harness.sasl_cluster import jaas, mechanism_line
from harness.scenarios.estate import PASSWORD, POSTGRES, USER, Consumers, Door, Pipeline, Queue, SchemaRecords, output_of
from harness.servers.kraft import KAFKA_4_VERSION, kafka_4_jars
from harness.servers.registry_process import Registry
from harness.servers.rig import run_parts
from harness.servers.sites import kraft_site
from harness.zk_servers import SKIPPED, java_jars

PACKAGES = {}


def secure_site(rig, authority, jars=None):
    """The plain listener is a super user's."""
    settings = [*authority.properties(authority.issue("old" if jars else "new")), "sasl.enabled.mechanisms=SCRAM-SHA-512",
                mechanism_line("SCRAM-SHA-512", "sasl.jaas.config", jaas("SCRAM-SHA-512")), "super.users=User:ANONYMOUS",
                "group.initial.rebalance.delay.ms=0", "share.coordinator.state.topic.num.partitions=2"]
    ports = {}

    def prepare(broker):
        ports.update(add_listeners(broker, SECURE="SASL_SSL"))
        broker.settings.append(f"advertised.listeners=PLAINTEXT://{broker.address},SECURE://localhost:{ports['SECURE']}")

    if jars:
        site = kraft_site(rig.stack, jars, rig.folder / "old", 1, [
            *settings, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"], prepare)
    else:
        site = rig.new_site(None, 3, [*settings, "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
                                      "password.encoder.secret=secret-of-the-new-site"])
        for broker in site.brokers:
            prepare(broker)
    site.start()
    for user in USER, "link":
        tool(rig, site, "configs", f"--alter --user {user} --add-config SCRAM-SHA-512=[password={PASSWORD}]")
    return Door(site, f"localhost:{ports['SECURE']}", authority, Registry(rig.stack, rig.binaries, rig.folder, site.addresses).url)


def tool(rig, site, name, words):
    return output_of(rig.binaries / f"kafka-{name}.sh", "--bootstrap-server", site.addresses, *words.split())


def estate(rig):
    authority = Authority(rig.folder / "ca")
    old, new = secure_site(rig, authority, PACKAGES["kafka"]), secure_site(rig, authority)
    tool(rig, new.site, "features", "upgrade --feature group.version=1 --feature transaction.version=2 --feature share.version=1")
    for grant in (f"{USER} --resource-pattern-type prefixed --topic shop. --group shop. --transactional-id shop.",
                  f"{USER} --transactional-id connect-cluster-shop.connect", "link --operation Read --operation DescribeConfigs --topic *",
                  "link --operation Describe --operation DescribeConfigs --group * --cluster", "link --operation ClusterAction --cluster"):
        tool(rig, old.site, "acls", f"--add --allow-principal User:{grant}")
    applications = [*(Consumers(name, PACKAGES["go"], name) for name in ("kafka-go", "sarama")), Consumers("kafka-python"),
                    Consumers("librdkafka"), Consumers("kafkajs", "node", CLIENT_SOURCES / "counted_reader.js"),
                    Queue(rig, PACKAGES["kafka"]), SchemaRecords("avro"), SchemaRecords("protobuf"),
                    Pipeline(rig, PACKAGES["connect"], PACKAGES["debezium"], PACKAGES["flink"])]
    link = rig.new_link("old", old.site, new.site)
    old.site.create("shop.first")
    link.create(r"shop\..*", "--groups", ".*", "--acls", "--source-config", old.file("link"), through=old.address)
    for application in applications:
        application.before(old)
        rig.passed(f"{application.name}: runs on the old cluster")
    link.run("status", "--wait")
    print(link.run("check"), link.run("promote"), flush=True)
    rig.checks.equal("both clusters have the same ACLs",
                     *(sorted(tool(rig, door.site, "acls", "--list").split()) for door in (new, old)))
    old.site.kill()
    for application in applications:
        rig.checks.equal(f"{application.name}: receives each record once", *application.after(new))


def main():
    PACKAGES.update(kafka=kafka_4_jars(), connect=java_jars("kafka-streams", KAFKA_4_VERSION), debezium=java_jars("debezium"),
                    flink=java_jars("flink"), go=go_program("counted_reader", "github.com/segmentio/kafka-go v0.4.51",
                                                            "github.com/IBM/sarama v1.43.3", "github.com/xdg-go/scram v1.1.2"))
    for name in "serializers", "kafkajs":
        fetched = subprocess.run([SUPPORT / "client_packages.sh", name], stdout=subprocess.PIPE, text=True, check=False)
        PACKAGES[name] = fetched.stdout.strip()
    if not POSTGRES or not all(PACKAGES.values()):
        print("skipped: it needs a JDK, Maven, Go, npm and PostgreSQL")
        return SKIPPED
    prefer_packages(PACKAGES["serializers"])
    os.environ["NODE_PATH"] = PACKAGES["kafkajs"]
    return run_parts("link_estate", [estate], sys.argv[1], [])


if __name__ == "__main__":
    sys.exit(main())
