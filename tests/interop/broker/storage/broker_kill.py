#!/usr/bin/env python3
"""Kills millrace-broker at random moments under load, now and then the coordinator with it, and checks that every acknowledged
record is found afterwards, in order and once.

Usage: broker_kill.py BROKER COORDINATOR RDKAFKA_LOAD [KILLS] [SEED] [--network-threads N] [--without-syncs]. A kill comes when a random
number of further records has been acknowledged, or at a random moment of the start. Without syncs, an acknowledged record must be in
the page cache, which outlives the process.
"""
import argparse
import random
import subprocess
import sys
import time

from harness.faults.journals import USE_JOURNAL, replay_faults, replays
from harness.kafka_servers import RecordLoad, pair

TOPIC = "load"
PARTITIONS = 4
RECORDS_BETWEEN_KILLS = 3000  # at most
KILLED_WHILE_STARTING = 0.4
COORDINATOR_TOO = 0.2
START_SECONDS_MAX = 1.5
SETTINGS = [f"num.partitions={PARTITIONS}", "log.segment.bytes=200000", "log.index.interval.bytes=1000",
            "zookeeper.session.timeout.ms=1000", "log.flush.offset.checkpoint.interval.ms=500", *USE_JOURNAL,
            "millrace.journal.bytes=1048576"]


class Kills:
    def __init__(self, chance, zookeeper, broker, load):
        self.chance = chance
        self.zookeeper = zookeeper
        self.broker = broker
        self.load = load
        self.while_starting = 0
        self.with_coordinator = 0

    def kill_once(self):
        if self.chance.random() < KILLED_WHILE_STARTING:
            self.while_starting += 1
            time.sleep(self.chance.random() * START_SECONDS_MAX)
        else:
            self.load.wait_for(self.chance.randrange(1, RECORDS_BETWEEN_KILLS))
        coordinator_too = self.chance.random() < COORDINATOR_TOO
        self.broker.kill()
        if coordinator_too:
            self.with_coordinator += 1
            self.zookeeper.kill()
            self.zookeeper.start()
        self.broker.spawn()


def run(programs, kills, seed, threads, syncs):
    broker_program, coordinator, rdkafka_load = programs
    settings = [*SETTINGS, f"millrace.flush.before.ack={str(syncs).lower()}", *([f"num.network.threads={threads}"] if threads else [])]
    with pair(coordinator, broker_program, "broker-kill", settings, ["tickTime=250"]) as (folder, zookeeper, broker):
        try:
            with RecordLoad(rdkafka_load, broker.address, TOPIC, PARTITIONS, folder / "acknowledged") as load:
                tally = Kills(random.Random(seed), zookeeper, broker, load)
                load.wait_for(1)
                if threads and broker.network_threads() == 0:
                    raise RuntimeError("the broker has no network threads")
                for _ in range(kills):
                    tally.kill_once()
                load.wait_for(100)
                load.finish()
            broker.kill()
            broker.start()
            holds, told = load.verify()
            print(f"{kills} kills, {told}")
            print(f"{tally.while_starting} kills while starting, {tally.with_coordinator} with the coordinator")
            print(f"{replays(broker)} starts replayed records of the journal", *replay_faults(broker), sep="\n")
            return 0 if holds and (replays(broker) > 0) == syncs and not replay_faults(broker) else 1
        except (RuntimeError, subprocess.TimeoutExpired) as error:
            print(f"FAILED with seed {seed}: {error}\n{broker.log_text()}")
            return 1


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("programs", nargs=3)
    parser.add_argument("kills", nargs="?", type=int, default=50)
    parser.add_argument("seed", nargs="?", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--network-threads", type=int)
    parser.add_argument("--without-syncs", action="store_true")
    given = parser.parse_args()
    print(f"seed {given.seed}", flush=True)
    return run(given.programs, given.kills, given.seed, given.network_threads, not given.without_syncs)


if __name__ == "__main__":
    sys.exit(main())
