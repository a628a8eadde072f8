#!/usr/bin/env python3
"""One life cycle of a broker on a real file system with its default mount options: a kill, a full device and a stopped device.

Usage: broker_file_systems.py BIN_DIRECTORY ext4|xfs|btrfs|overlay|fuse

The overlay and the FUSE mount lie on an ext4. The FUSE mount refuses chmod, as an SMB share does.
"""
import concurrent.futures
import contextlib
import os
import select
import subprocess
import sys
import time

from harness.clients.kafka_asker import batch
from harness.failing_disks import fill, folder_of_images, mount, mount_image, run
from harness.faults.journals import USE_JOURNAL, has_journal
from harness.kafka_messages import errors_of
from harness.kafka_servers import Checks, require
from harness.kafka_wire import API_VERSIONS, Wire, fetch, produce
from harness.servers.plain_cluster import assigned_topic, call, partitions_of, plain_cluster
from harness.waiting import eventually, holds_within

SETTINGS = [*USE_JOURNAL, "replica.lag.time.max.ms=3000", "zookeeper.session.timeout.ms=6000", "auto.leader.rebalance.enable=false"]


def make_volume(stack, root, kind):
    """Returns the file system that holds the device's image, and the volume."""
    below = mount_image(stack, root / "below.img", 1000, "ext4", root / "below")
    disk = mount_image(stack, below / "disk.img", 320, kind if kind in ("xfs", "btrfs") else "ext4", root / "disk")
    if kind == "fuse":
        return below, mount(stack, root / kind, "bindfs", "--chmod-deny", disk)
    if kind == "overlay":
        layers = ("lowerdir", "upperdir", "workdir")
        for layer in layers:
            (disk / layer).mkdir()
        return below, mount(stack, root / kind, "mount", "-t", kind, kind, "-o", ",".join(f"{layer}={disk / layer}" for layer in layers))
    return below, disk


@contextlib.contextmanager
def stopped_device(below):
    """A process of its own thaws the device, even if the test is killed."""
    with subprocess.Popen(["setsid", "--fork", "sh", "-c", 'fsfreeze -f "$0" && echo && read end; fsfreeze -u "$0"', below],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as guard:
        assert guard.stdout.readline(), "the device cannot be stopped"
        try:
            yield
        finally:
            guard.communicate()


class Topic:
    """One partition, and the records that it has acknowledged."""

    def __init__(self, name, replicas, bootstrap, segment_bytes=1 << 20):
        self.name, self.bootstrap = name, bootstrap
        self.sent, self.acknowledged = 0, set()
        call(bootstrap, "CreateTopics", 4, topics=[assigned_topic(name, replicas)], timeout_ms=15000)
        self.configure("segment.bytes", segment_bytes)

    def configure(self, name, value):
        resource = {"resource_type": 2, "resource_name": self.name, "configs": [{"name": name, "value": str(value)}]}
        eventually(lambda: not errors_of(call(self.bootstrap, "IncrementalAlterConfigs", 0, resources=[resource])), what=name)

    def kcat(self, *words, lines=None):
        return subprocess.run(["kcat", "-b", self.bootstrap.address, "-t", self.name, "-p", "0", *words], input=lines, text=True,
                              capture_output=True, timeout=60, check=False)

    def write(self, count=1, size=20000, seconds=30):
        values = [str(self.sent + number).ljust(size, "x") for number in range(count)]
        self.sent += count
        is_taken = self.kcat("-P", "-X", f"message.timeout.ms={seconds * 1000}", lines="\n".join(values)).returncode == 0
        self.acknowledged.update(values * is_taken)
        return is_taken

    def missing(self):
        return len(self.acknowledged - set(self.kcat("-C", "-e", "-q").stdout.split()))

    def state(self):
        partition, = partitions_of(self.bootstrap, self.name)
        return partition["leader_id"], sorted(partition["isr_nodes"])


def check_kill(checks, broker, topic):
    checks.check("several segments are written", topic.write(200))
    eventually(lambda: topic.write(size=10) and has_journal(broker.data), what="the journal is in use")
    broker.kill()
    broker.start()
    checks.equal("records that the first start after a kill lacks", topic.missing(), 0)


def check_full(checks, broker, healthy, topic, filler):
    fill(filler)
    checks.check("a full disk takes no records", holds_within(lambda: not topic.write(40, seconds=2)))
    checks.equal("records that cannot be read from the full disk", topic.missing(), 0)
    checks.check("the status names the full disk", holds_within(lambda: "fullDirectories" in broker.admin("/v1/status")))
    checks.check("a new partition is led from the other disk", Topic("late", [0, 1], healthy).write(), broker.log_text())
    broker.kill()
    broker.start()
    checks.equal("records that a start on the full disk lacks", topic.missing(), 0)
    filler.unlink()
    run("sync", "--file-system", filler.parent)  # btrfs frees the space only at its next commit.
    checks.check("producers go on when there is room", topic.write(), broker.log_text())


def check_no_spare(checks, broker, topic, filler):
    """Kafka and older releases leave no spare file. The topic has a single segment."""
    checks.check("a large segment is written", topic.write(4000))
    broker.stop()
    for name in "millrace.spare", ".lock", f"{topic.name}-0/leader-epoch-checkpoint":
        (broker.data / name).unlink(missing_ok=True)
    run("sync", "--file-system", filler.parent)
    fill(filler)
    broker.start()
    checks.equal("records that a start without a spare file lacks", topic.missing(), 0)
    topic.configure("retention.ms", 1)
    checks.check("a lower retention lets producers go on", topic.write(), broker.log_text())
    filler.unlink()
    run("sync", "--file-system", filler.parent)


def answers_at_once(broker):
    """The connections take turns on the network threads."""
    def answers():
        with Wire(broker.port) as wire:
            wire.send(API_VERSIONS)
            return bool(select.select([wire.socket], [], [], 3)[0])

    return all(answers() for _ in range(8))


def check_locked(checks, broker, topic, below):
    """On XFS a truncation to the present size holds the inode's lock while it waits for the device."""
    checks.check("more is written than a socket holds", topic.write(1000))
    segment, = broker.data.glob(f"{topic.name}-0/*.log")
    content, append = segment.read_bytes(), produce(topic.name, batch(value=bytes(100_000)), acks=0)
    with Wire(broker.port) as reader, Wire(broker.port) as writer, concurrent.futures.ThreadPoolExecutor(2) as pool:
        with stopped_device(below):
            writer.send(append)
            eventually(lambda: segment.stat().st_size > len(content), what="an unsynced write")
            reader.send(fetch(topic.name))
            select.select([reader.socket], [], [], 10)
            pool.submit(run, "truncate", "--size=+0", segment)
            time.sleep(0.3)
            answer = pool.submit(reader.answer)
            time.sleep(1)
            checks.check("the loops run while a segment is locked", answers_at_once(broker))
        checks.check("the response is complete afterwards", answer.result().endswith(content))


def check_other_owner(checks, broker, topic, below):
    """Only the owner of a file may read it without changing its access time."""
    checks.check("records are written for another owner", topic.write(200))
    broker.stop()
    segment, = broker.data.glob(f"{topic.name}-0/*.log")
    os.chown(segment, 65534, 65534)
    segment.chmod(0o666)
    index = min(broker.data.glob("single-0/*.index"))
    os.chown(index, 65534, 65534)  # It cannot even be opened, and is built again when its records are read.
    broker.command = ["setpriv", "--bounding-set", "-fowner,-dac_override", *broker.command]
    broker.start()
    checks.equal("records of another owner that cannot be read", topic.missing(), 0)
    checks.check("its segment takes more", topic.write() and topic.write())
    run("sync", "--file-system", segment)
    with concurrent.futures.ThreadPoolExecutor(1) as pool, stopped_device(below), Wire(broker.port) as reader:
        os.utime(segment)
        pool.submit(run, "sync", segment)  # The inode is now on its way to the file system's journal.
        time.sleep(0.3)
        reader.send(fetch(topic.name, 201))
        time.sleep(1)
        checks.check("the loops run while its access time cannot be stored", answers_at_once(broker))


def check_stopped(checks, broker, topic, below):
    checks.check("the replicated topic is written", topic.write() and topic.write() and topic.state() == (0, [0, 1]))
    with stopped_device(below), Wire(broker.port) as reader:
        topic.write(seconds=1)
        reader.send(fetch(topic.name, 1))
        time.sleep(1)
        checks.check("the event loop runs while the device is stopped", broker.admin("/livez") is not None)
        checks.check("the other replica takes the writes", topic.write() and topic.state()[0] == 1, broker.log_text())
        checks.check("the status names the hanging disk", "hangingDirectories" in (broker.admin("/v1/status") or ""))
    checks.check("the replica returns with its device", holds_within(lambda: topic.state()[1] == [0, 1], 30), broker.log_text())
    checks.equal("records that the replicated topic lacks", topic.missing(), 0)


def main():
    binaries, kind = sys.argv[1:]
    require("kcat", "fsfreeze", "mkfs.ext4", {"fuse": "bindfs", "overlay": "mount"}.get(kind, f"mkfs.{kind}"))
    checks = Checks(f"broker_file_systems on {kind}")
    with folder_of_images() as root, contextlib.ExitStack() as stack:
        below, volume = make_volume(stack, root, kind)
        _, (broker, healthy) = stack.enter_context(plain_cluster(binaries, 2, SETTINGS))
        broker.data = volume / "logs"
        healthy.start()
        broker.start()
        single = Topic("single", [0], healthy)
        check_kill(checks, broker, single)
        check_full(checks, broker, healthy, single, volume / "filler")
        check_stopped(checks, broker, Topic("replicated", [0, 1], healthy), below)
        check_no_spare(checks, broker, Topic("expiring", [0], healthy, 1 << 30), volume / "filler")
        if own_check := {"xfs": check_locked, "ext4": check_other_owner}.get(kind):
            own_check(checks, broker, Topic("large", [0], healthy, 1 << 30), below)
        checks.equal("records that are missing in the end", single.missing(), 0)
        checks.equal("the exit status", broker.stop(), 0)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
