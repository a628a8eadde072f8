#!/usr/bin/env python3
"""Three servers with a file system each, whose power fails while clients write: that of one server, of two, or of all at the same moment.
Nothing acknowledged is lost. Where syncs do nothing the same check has to find a loss, or it would prove nothing.

Usage: ensemble_power.py COORDINATOR ZK_LOAD [FAILURES] [SEED]. Exit 77 (skipped) without eatmydata, and where no file can be mounted.
"""
import contextlib
import random
import shutil
import subprocess
import sys
from functools import partial

from harness.ensemble import Ensemble
from harness.failing_disks import Disk, fail_power, folder_of_images, skip
from harness.kafka_servers import Checks
from harness.scenarios.ensemble_load import SETTINGS, WRITES_BETWEEN, Faults, under_load
from harness.waiting import holds_within

PURGES = ["autopurge.purgeInterval=1"]  # also at each start
WRITES_BEFORE_CONTROL = 2000


class PowerFailures(Faults):
    def round(self):
        self.load.wait_for(self.chance.randrange(1, WRITES_BETWEEN))
        victims = self.chance.choices([self.one, self.two, self.all], [2, 1, 2])[0]
        self.counts[victims.__name__] = self.counts.get(victims.__name__, 0) + 1
        victims()
        self.ensemble.start()

    def one(self):
        """The others go on."""
        fail_power([self.victim()])
        if self.chance.random() < 0.5:
            self.load.wait_for(self.chance.randrange(1, WRITES_BETWEEN))

    def two(self):
        fail_power(self.chance.sample(self.ensemble.members, 2))

    def all(self):
        fail_power(self.ensemble.members)


@contextlib.contextmanager
def ensemble_on_disks(coordinator, images):
    with Ensemble(["ours"] * 3, coordinator, [*SETTINGS, *PURGES]) as ensemble, contextlib.ExitStack() as ends:
        for member in ensemble:
            member.disk = Disk(images / f"{member.number}", member.data)
            ends.callback(member.disk.unmount)
            ends.callback(member.kill)
        yield ensemble


def control(ensemble, zk_load, checks):
    """Its syncs do nothing."""
    for member in ensemble:
        member.command = [shutil.which("eatmydata"), *member.command]
    ensemble.start()
    written = ensemble.folder / "acknowledged"
    servers = ",".join(member.address for member in ensemble)
    with subprocess.Popen([zk_load, "write", servers, written, "4"]) as load:
        enough = holds_within(lambda: written.exists() and written.read_bytes().count(b"\n") > WRITES_BEFORE_CONTROL)
        load.kill()
    fail_power(ensemble.members)
    ensemble.start()
    found = subprocess.run([zk_load, "verify", servers, written], stdout=subprocess.PIPE, text=True, check=False)
    checks.check(f"without syncs a loss is found: {found.stdout.splitlines()[-1]}", enough and found.returncode == 1)


def main(coordinator, zk_load, failures=120, seed=None):
    if shutil.which("eatmydata") is None:
        skip("eatmydata is not installed")
    seed = int(seed or random.randrange(1 << 32))
    print(f"seed {seed}", flush=True)
    checks = Checks("ensemble_power")
    with folder_of_images() as images:
        with ensemble_on_disks(coordinator, images) as ensemble:
            ensemble.go_through(checks, partial(control, ensemble, zk_load, checks))
        with ensemble_on_disks(coordinator, images) as ensemble:
            ensemble.start()
            ensemble.go_through(checks, partial(under_load, ensemble, zk_load, int(failures), random.Random(seed), checks, PowerFailures))
    print(f"{failures} power failures, {'nothing acknowledged was lost' if checks.failures == 0 else 'see above'}")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
