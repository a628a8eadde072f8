"""The brokers of earlier stored formats, built from the git history."""
import os
import subprocess

from harness.paths import ROOT

RELEASES = ("6c4c805", "0343848")


def build_release(commit, folder):
    """Returns the broker of the commit, or None if the checkout does not have it."""
    broker = folder / "build/release/bin/millrace-broker"
    if not broker.exists():
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True, check=False)
        if archive.returncode != 0:
            return None
        folder.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
        subprocess.run(["cmake", "--preset", "release", "-DMILLRACE_TESTS=OFF"], cwd=folder, check=True, stdout=subprocess.DEVNULL)
        jobs = str(len(os.sched_getaffinity(0)))
        subprocess.run(["ninja", "-C", folder / "build/release", "-j", jobs, "millrace-broker"], check=True, stdout=subprocess.DEVNULL)
    return broker
