#!/usr/bin/env python3
"""Types docs/migration/from-kraft.md, with Kafka 4 as the old cluster. Its group reads each record once, on the way there and back.

Usage: migration_kraft.py PAGE BIN_DIRECTORY. Exits with status 77 (skipped) without a JDK or Maven.
"""
import os
import pathlib
import sys

from harness.clients.java_scripts import apache_kafka
from harness.kafka_servers import Checks
from harness.page_shell import type_page
from harness.servers.kraft import kafka_4_jars
from harness.zk_servers import SKIPPED

SECONDS = 300
SCRIPTS = {"kafka-server-start.sh": "kafka.Kafka", "kafka-storage.sh": "kafka.tools.StorageTool"}


def main(page, binaries):
    jars, checks = kafka_4_jars(), Checks("migration_kraft")
    if jars is None:
        print("skipped: Apache Kafka cannot be had here")
        return SKIPPED

    def prepare(folder):
        return {"KAFKA": apache_kafka(folder / "kafka", jars, SCRIPTS), "PATH": f"{pathlib.Path(binaries).resolve()}:{os.environ['PATH']}"}

    def walk(shell, folder):
        checks.equal("all blocks succeed", len(list(shell)), len(shell.blocks))
        checks.equal("the group has read each record once", (folder / "billing.out").read_text().split(), ["tea", "milk", "bread", "jam"])

    return type_page(checks, page, SECONDS, prepare, walk)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
