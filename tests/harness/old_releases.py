"""The brokers of earlier stored formats, built from the git history."""
import os
import subprocess

from harness.paths import ROOT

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
