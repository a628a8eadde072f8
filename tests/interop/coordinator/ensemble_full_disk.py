"""The disk of the leader of an ensemble fills up: the leader exits, the other two members go on, and no acknowledged write is lost.

Usage: ensemble_full_disk.py COORDINATOR. Exits with status 77 (skipped) if this user cannot mount a file system.
"""
import contextlib
import sys

from harness.ensemble import SETTLED_SECONDS, Ensemble
from harness.faults.small_disk import SmallDisk
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import CREATE, GET, SYNC, Client, create, read, text
from harness.zk_servers import SKIPPED

EXIT_DISK = 4
DISK_MEBIBYTES = 4
VALUE = b"v" * 50_000
WRITES_TO_FILL = 2 * (DISK_MEBIBYTES << 20) // len(VALUE)  # The log may have preallocated a part of the disk.


def write(member, prefix, count):
    """Returns the paths that were acknowledged before the first failure."""
    acknowledged = []
    with contextlib.suppress(ConnectionError), Client(member.port, SETTLED_SECONDS) as client:
        client.open()
        for number in range(count):
            reply = client.ask(CREATE, create(f"{prefix}-{number}", VALUE))
            if reply is None or reply[1] != 0:
                break
            acknowledged.append(f"{prefix}-{number}")
    return acknowledged


def missing(member, paths):
    with Client(member.port, SETTLED_SECONDS) as client:
        client.open()
        client.ask(SYNC, text("/"))
        return [path for path in paths if not client.ask(GET, read(path))[2].startswith(text(VALUE))]


def main(coordinator):
    checks = Checks("ensemble_full_disk")
    # No member is dropped for being slow, so only the full disk changes the leader.
    with Ensemble(["ours"] * 3, coordinator, ["syncLimit=60"]) as ensemble:
        first, second, leader = ensemble
        disk = SmallDisk(leader.data, DISK_MEBIBYTES)
        if not disk.is_possible():
            return SKIPPED
        leader.command = [*disk.prefix, *leader.command]
        # Of two empty members, the one with the larger id wins the election.
        checks.check("the member with the small disk leads", ensemble.start(second, leader) is leader and ensemble.start() is leader)
        acknowledged = write(first, "/before", 5)
        checks.equal("writes are acknowledged while there is room", len(acknowledged), 5)

        disk.fill(leader.process)
        acknowledged += write(first, "/during", WRITES_TO_FILL)
        holds_within(lambda: leader.process.poll() is not None, SETTLED_SECONDS)
        checks.equal("the leader exits with the status for a failed disk", leader.process.poll(), EXIT_DISK)
        leader.kill()

        ensemble.settle()
        later = write(first, "/after", 5)
        checks.equal("the other members elect a leader and acknowledge writes", len(later), 5)
        for member in first, second:
            checks.equal(f"{member} has every acknowledged write", missing(member, acknowledged + later), [])
        if checks.failures:
            print(ensemble.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
