"""The brokers of earlier stored formats, built from the git history."""
import os
import pathlib
import subprocess
import sys

from harness.kafka_servers import START_SECONDS
from harness.paths import ROOT
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

RELEASES = ("6c4c805", "0343848")  # of the formats 1 and 2
PREVIOUS_RELEASE = "135a9ac0"


def build_release(commit, folder, *programs):
    """Returns the broker of the commit, or None if the checkout does not have it. Further programs are built beside the broker."""
    broker = folder / "build/release/bin/millrace-broker"
    if not all(broker.with_name(name).exists() for name in (broker.name, *programs)):
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True, check=False)
        if archive.returncode != 0:
            return None
        folder.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
        subprocess.run(["cmake", "--preset", "release", "-DMILLRACE_TESTS=OFF"], cwd=folder, check=True, stdout=subprocess.DEVNULL)
        jobs = str(len(os.sched_getaffinity(0)))
        subprocess.run(["ninja", "-C", folder / "build/release", "-j", jobs, broker.name, *programs], check=True,
                       stdout=subprocess.DEVNULL)
    return broker


def with_previous_broker(binaries, old_broker=None):
    """The absolute paths of our programs and of the previous broker, which is built if none is given. Skips the test if that cannot be."""
    binaries = pathlib.Path(binaries).resolve()
    old_broker = old_broker or build_release(PREVIOUS_RELEASE, binaries.parent / "releases" / PREVIOUS_RELEASE, "millrace-coordinator")
    if old_broker is None:
        print("skipped: it needs a checkout with its git history")
        sys.exit(SKIPPED)
    return binaries, pathlib.Path(old_broker).resolve()


def check_refuses(checks, site, old_broker, feature, when):
    """The old broker runs in the place of the site's first one. Begins and ends with the new release running."""
    broker = site.brokers[0]
    broker.stop()
    new, broker.command, seen = broker.command, [old_broker], len(broker.log_text(1 << 30))
    broker.spawn()
    checks.check(f"{when}, the previous release names the feature that it lacks",
                 holds_within(lambda: feature in broker.log_text(1 << 30)[seen:], START_SECONDS), broker.log_text())
    checks.check("and does not become ready", not holds_within(broker.ready, 2))
    broker.kill()
    broker.command = new
    site.start()
