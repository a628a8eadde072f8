#!/usr/bin/env python3
"""Brokers lose power during uploads, while an idempotent producer writes and local retention keeps only the active segments. Each broker
has an ext4 file system, and so has the directory that is their bucket. It loses power whenever all brokers do. Every acknowledged record
must be there afterwards, once and in order, and again after the way back to the disks.

Usage: tier_power.py BIN RDKAFKA_LOAD [LOSSES] [SEED]. Half of the losses hit a single broker, and the others a cluster of three. Exits with
status 77 (skipped) where no file can be mounted.
"""
import contextlib
import functools
import itertools
import pathlib
import random
import sys
import time

from harness.failing_disks import Disk, fail_power_of_brokers, folder_of_images
from harness.faults.journals import USE_JOURNAL
from harness.kafka_cluster import PROGRESS_SECONDS
from harness.kafka_servers import RecordLoad
from harness.paths import HARNESS
from harness.servers.rig import run_parts
from harness.servers.tiered_site import SWITCHED_OFF, TIERED, Directory, local_segments, remote_segments, wait
from harness.waiting import eventually

PARTITIONS = 3
RECORDS_BETWEEN_LOSSES = 3000  # at most
DELAY_SECONDS_MAX = 0.02
SETTINGS = [*USE_JOURNAL, "millrace.journal.bytes=1048576", "min.insync.replicas=1", "zookeeper.session.timeout.ms=1000",
            "remote.log.manager.task.interval.ms=50", "log.flush.offset.checkpoint.interval.ms=300",
            "log.flush.start.offset.checkpoint.interval.ms=300", "replica.high.watermark.checkpoint.interval.ms=300"]


class BucketOnDisk(Directory):
    """It can lose power beside the brokers."""
    process = disk = None

    def kill(self):
        pass

    def writers(self, brokers):
        """Those of the brokers that have a file open here."""
        def is_writing(broker):
            with contextlib.suppress(OSError):  # A file was closed meanwhile.
                files = pathlib.Path(f"/proc/{broker.process.pid}/fd").iterdir()
                return any(file.readlink().is_relative_to(self.folder / ".unfinished") for file in files)
        return list(filter(is_writing, brokers))


def lose_power(site, store, load, chance):
    """Hits a broker that is writing an object, at once or during the steps that follow."""
    load.wait_for(chance.randrange(1, RECORDS_BETWEEN_LOSSES), PROGRESS_SECONDS)
    victims = {*chance.sample(site.brokers, chance.choice([0, 1, len(site.brokers)]))}
    victims.add(eventually(lambda: store.writers(site.brokers), PROGRESS_SECONDS, 0, what="a broker uploads")[0])
    time.sleep(chance.choice([0, chance.random() * DELAY_SECONDS_MAX]))
    fail_power_of_brokers(victims, chance, [store] * (len(victims) == len(site.brokers)))
    site.start()


def await_roll(broker, place):
    active = max(local_segments(broker, place))
    wait(lambda: max(local_segments(broker, place)) > active, f"broker {broker.id} begins a segment of {place}")


def survive(rig, rdkafka_load, images, count, losses, chance):
    store = BucketOnDisk(rig.folder / "bucket")
    disks = rig.stack.enter_context(contextlib.ExitStack())
    site = rig.new_site(store.properties(), count, SETTINGS)
    for number, (member, mount_point) in enumerate([(store, store.folder), *((each, each.folder / "disk") for each in site.brokers)]):
        mount_point.mkdir(exist_ok=True)
        member.disk, member.data = Disk(images / str(number), mount_point), mount_point / "data"
        disks.callback(member.disk.unmount)
    site.start().create("load", PARTITIONS, {**TIERED, "segment.bytes": "30000"})
    places = site.places("load")
    with RecordLoad(rdkafka_load, site.addresses, "load", PARTITIONS, rig.folder / "acknowledged",
                    writer=HARNESS / "clients/wide_producer.py") as load:
        for done in range(1, losses + 1):
            lose_power(site, store, load, chance)
            print(f"-- loss {done} of {losses}, {load.acknowledged()} records acknowledged", flush=True)
        # A loss can tear the producer snapshot of the active segment. The segment before it then stays until the next roll.
        wait(site.is_in_sync, "all replicas are in sync")
        for broker, place in itertools.product(site.brokers, places):
            await_roll(broker, place)
        load.finish()

    def verify(when):
        holds, told = load.verify()
        rig.checks.check(f"{when}: {told.splitlines()[-1] if told else 'nothing can be read'}", holds, told)

    def is_tidy(prefix):
        firsts = [first for first, _ in remote_segments(store, prefix)]
        return len(firsts) == len(set(firsts)) and len(store.objects(prefix + "manifests/")) == 1

    wait(site.is_in_sync, "all replicas are in sync")
    for place in places:
        site.await_remote(place)
        wait(functools.partial(is_tidy, site.prefix(place)), f"{place} has one manifest, and no segment twice")
    verify(f"after {losses} losses of power")
    site.configure("load", SWITCHED_OFF)
    wait(lambda: site.lower().returncode == 0, "the level is lowered")
    rig.checks.equal("the way back leaves no object", store.objects(), {})
    verify("from the disks")


def main(binaries, rdkafka_load, losses=50, seed=None):
    seed, losses = int(seed or random.randrange(1 << 32)), int(losses)
    print(f"seed {seed}", flush=True)
    chance = random.Random(seed)
    with folder_of_images() as images:
        def one_broker(rig):
            survive(rig, rdkafka_load, images, 1, losses // 2, chance)

        def three_brokers(rig):
            survive(rig, rdkafka_load, images, 3, losses - losses // 2, chance)

        return run_parts("tier_power", [one_broker, three_brokers], binaries, [])


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
