#!/usr/bin/env python3
"""ClickHouse, embedded as chDB, uses Keeper's additions through a follower. ZooKeeper then starts on the files of that follower.

Usage: ensemble_clickhouse.py COORDINATOR. Exits with status 77 (skipped) if chDB or ZooKeeper cannot be fetched.
"""
import importlib
import os
import site
import subprocess
import sys

from harness.ensemble import Ensemble
from harness.kafka_servers import Checks
from harness.paths import SUPPORT
from harness.waiting import holds_within
from harness.zk_client import CHILDREN, EXISTS, NO_NODE, SYNC, Client, number, read, text
from harness.zk_servers import SKIPPED, Server, java_command, java_jars, java_logging

CONFIG = """<clickhouse>
  <zookeeper><node><host>127.0.0.1</host><port>{port}</port></node></zookeeper>
  <keeper_map_path_prefix>/maps</keeper_map_path_prefix>
</clickhouse>
"""


def ask(server, op, path):
    with Client(server.endpoint) as client:
        client.open()
        client.ask(SYNC, text("/"))
        return client.ask(op, read(path))[1:]


def use_maps(checks, query, server):
    for table in "kept", "dropped":
        query(f"CREATE TABLE {table} (key UInt32, value String) ENGINE = KeeperMap('/{table}') PRIMARY KEY key")
        query(f"INSERT INTO {table} SELECT number, toString(number) FROM numbers(2000)")
    query("ALTER TABLE kept DELETE WHERE key < 500")
    checks.equal("a KeeperMap has its rows", query("SELECT count(), sum(toUInt32(value)) FROM kept"), f"1500\t{sum(range(500, 2000))}")
    checks.equal("a multi-read passes over missing keys", query("SELECT sum(key) FROM kept WHERE key IN (1, 600, 5000, 700)"), "1300")
    query("DROP TABLE dropped SYNC")
    checks.equal("a dropped table leaves no nodes", ask(server, EXISTS, "/maps/dropped")[0], NO_NODE)


def use_replicated_table(checks, query, server):
    query("CREATE TABLE events (n UInt32) ENGINE = ReplicatedMergeTree('/tables/deep/down/events', 'one') ORDER BY n")
    checks.equal("a replica is registered", ask(server, CHILDREN, "/tables/deep/down/events/replicas"), (0, number(1) + text("one")))
    query("DROP TABLE events SYNC")
    checks.check("and removed with its table", holds_within(lambda: ask(server, EXISTS, "/tables/deep/down/events")[0] == NO_NODE))


def main(coordinator):
    fetched = subprocess.run([SUPPORT / "client_packages.sh", "chdb"], stdout=subprocess.PIPE, text=True, check=False)
    jars = java_jars()
    if fetched.returncode == SKIPPED or jars is None:
        return SKIPPED
    fetched.check_returncode()
    site.addsitedir(fetched.stdout.strip())
    checks = Checks("ensemble_clickhouse")
    with Ensemble(["ours"] * 3, os.path.abspath(coordinator), ["keeperExtensions=true"]) as ensemble:
        leader = ensemble.start()
        follower = next(member for member in ensemble if member is not leader)
        config = ensemble.folder / "clickhouse.xml"
        config.write_text(CONFIG.format(port=follower.port))
        session = importlib.import_module("chdb.session").Session(f"{ensemble.folder}/clickhouse?config-file={config}")

        def query(sql):
            return str(session.query(sql, "TSV")).strip()

        try:
            use_maps(checks, query, follower)
            use_replicated_table(checks, query, follower)
            multi_reads = query("SELECT sum(value) FROM system.events WHERE event = 'ZooKeeperMultiRead'")
            checks.check("ClickHouse has read the flags, so it has sent multi-reads", int(multi_reads) > 0, multi_reads)
        finally:
            session.close()
        expected = ask(follower, CHILDREN, "/maps/kept/data")[1][:4]
        ensemble.kill()
        command = java_command(jars, "org.apache.zookeeper.server.ZooKeeperServerMain", java_logging(ensemble.folder, "WARN"))
        java = Server(command, ensemble.folder / "java", follower.data)
        try:
            java.start()
            checks.equal("ZooKeeper reads the same rows", (ask(java, CHILDREN, "/maps/kept/data")[1][:4], expected), (number(1500),) * 2)
            checks.equal("and the same removals", ask(java, CHILDREN, "/tables/deep/down"), (0, number(0)))
        finally:
            java.kill()
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
