#!/usr/bin/env python3
"""Brokers of ours and of Apache Kafka in one cluster. Either kind controls it, leads partitions that the other follows, is killed, and stops
in order, while a producer writes with acks=all: everything that was acknowledged is read, in its order.

Usage: broker_mixed.py BIN RDKAFKA_LOAD [long]. long: every broker of both mixtures is lost in both ways, under several versions of
inter.broker.protocol.version. Exit 77 (skipped) without kcat, or Java's broker.
"""
import sys
import tempfile

from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks, kafka_jars, require
from harness.zk_servers import SKIPPED

EVERY_LOSS = [(number, how) for how in ("stop", "kill") for number in range(3)]


class Mixture:
    """A cluster whose brokers with these numbers are Java's; broker 0 controls it first."""

    def __init__(self, binaries, program, jars, checks):
        self.binaries = binaries
        self.program = program
        self.jars = jars
        self.checks = checks

    def run(self, java, drills, settings=()):
        """drills: the controller that there is to be at the start, then what is lost."""
        with tempfile.TemporaryDirectory(prefix="broker-mixed-") as folder, \
                Cluster(self.binaries, folder, settings, java, self.jars) as cluster:
            try:
                cluster.start(controller=0)
                for number, (controller, losses) in enumerate(drills):
                    if controller is not None:
                        self.checks.check(f"{cluster.name(controller)} controls", cluster.controller() == controller, cluster.controller())
                    cluster.drill(self.checks, self.program, f"load-{number}", losses)
            except RuntimeError as error:
                self.checks.check("the drill comes to its end", False, error)
            if self.checks.failures:
                print(cluster.report())


def main(binaries, program, length="short"):
    require("kcat")
    jars = kafka_jars()
    if jars is None:
        print("skipped: Java's broker cannot be had here")
        return SKIPPED
    checks = Checks("broker_mixed")
    mixture = Mixture(binaries, program, jars, checks)
    if length == "long":
        for version in ("2.8", "3.3", "3.9"):
            settings = [f"inter.broker.protocol.version={version}"]
            mixture.run([0], [(0, EVERY_LOSS)], settings)
            mixture.run([1, 2], [(0, EVERY_LOSS)], settings)
    else:
        # Java's broker controls until it stops; then one of ours does, and Java's leads a part of the second topic.
        mixture.run([0], [(0, [(1, "stop"), (0, "stop")]), (None, [(0, "kill", False)])])
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
