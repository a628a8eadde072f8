#!/usr/bin/env python3
"""The revision of --version is the commit of the sources, however they were obtained."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from harness.kafka_servers import Checks
from harness.paths import ROOT

SCRIPT = "lib/runtime/write_revision.cmake"
ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}


def git(folder, *words):
    return subprocess.run(["git", "-C", folder, "-c", "user.name=test", "-c", "user.email=test@example.org", *words],
                          env=ENVIRONMENT, capture_output=True, text=True, check=True).stdout


def commit(folder):
    git(folder, "init")
    git(folder, "add", ".")
    git(folder, "commit", "--allow-empty", "--message", folder.name)
    return git(folder, "rev-parse", "HEAD")[:12]


def revision_of(source, **variables):
    header = source / "revision.h"
    subprocess.run(["cmake", f"-DHEADER={header}", f"-DSOURCE={source}", "-P", source / SCRIPT], cwd=source, env=ENVIRONMENT | variables,
                   check=True)
    return re.search(r'kRevision = "(.*)"', header.read_text())[1]


def main():
    checks = Checks("revision")
    with tempfile.TemporaryDirectory(prefix="revision ") as name:
        foreign = pathlib.Path(name)
        commit(foreign)
        ours = foreign / "ours"
        (ours / SCRIPT).parent.mkdir(parents=True)
        shutil.copy(ROOT / ".gitattributes", ours)
        # This checkout may itself come from an archive.
        (ours / SCRIPT).write_text(re.sub(r"[0-9a-f]{40,}", "$Format:%H$", (ROOT / SCRIPT).read_text()))
        checks.equal("a plain copy within another repository", revision_of(ours), "unknown")
        checks.equal("the same with MILLRACE_REVISION", revision_of(ours, MILLRACE_REVISION="0123abcd"), "0123abcd")
        for what in ("a repository", "after a new commit"):
            head = commit(ours)
            checks.equal(what, revision_of(ours), head)
        git(foreign, "clone", "--depth=1", ours.as_uri(), "shallow")
        checks.equal("a shallow clone", revision_of(foreign / "shallow"), head)
        git(ours, "worktree", "add", foreign / "linked")
        checks.equal("a linked work tree", revision_of(foreign / "linked"), head)
        git(ours, "archive", "--output", foreign / "sources.tar", "HEAD")
        shutil.unpack_archive(foreign / "sources.tar", foreign / "unpacked")
        checks.equal("an archive within another repository", revision_of(foreign / "unpacked"), head)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
