#!/usr/bin/env python3
"""The files of `make release` are complete and have one version, and what would make a wrong release is refused.

Usage: release_files.py BIN_DIRECTORY.
"""
import json
import os
import pathlib
import re
import shutil
import sys
import tarfile
import tempfile

import yaml

from harness.kafka_servers import Checks
from harness.manifests.helm_chart import find_helm, run
from harness.paths import ROOT

VERSION = run(ROOT / "scripts/version.sh").stdout.strip()
ARCH = run("dpkg", "--print-architecture").stdout.strip()
REPOSITORY = "registry.example.org:5000/team/millrace"
TREE, IMAGE = f"millrace-{VERSION}-linux-{os.uname().machine}", f"millrace-{VERSION}-image-{ARCH}"
DEB, CHART, MANIFESTS = f"millrace_{VERSION}_{ARCH}.deb", f"millrace-{VERSION}.tgz", f"millrace-{VERSION}.yaml"
FILES = {f"{TREE}.tar.gz", f"{TREE}.cdx.json", f"{IMAGE}.tar.gz", f"{IMAGE}.cdx.json", DEB, CHART, MANIFESTS, "RELEASE.txt"}
checks = Checks("release_files")


def release(binaries, output, repository=REPOSITORY, check=False):
    return run("env", f"IMAGE_REPOSITORY={repository}", ROOT / "scripts/release.sh", binaries, output, check=check)


def check_programs(output, scratch, build):
    shutil.unpack_archive(output / f"{TREE}.tar.gz", scratch)
    run("dpkg-deb", "--extract", output / DEB, scratch)
    shutil.unpack_archive(output / f"{IMAGE}.tar.gz", scratch)
    run("tar", "-C", scratch, "-xf", scratch / "layer.tar", "./opt/kafka")
    for what, home, name in (("archive", TREE, TREE), ("Debian package", "usr/lib/millrace", TREE), ("image", "opt/kafka", IMAGE)):
        checks.equal(f"the program of the {what} runs", run(scratch / home / "bin/millrace", "--version").stdout, build)
        sbom = json.loads((output / f"{name}.cdx.json").read_text())
        checks.equal(f"the {what} has its SBOM beside it", json.loads((scratch / home / "share/millrace/sbom.cdx.json").read_text()), sbom)
        checks.equal("with the version", sbom["metadata"]["component"]["version"], VERSION)
    libc = os.confstr("CS_GNU_LIBC_VERSION").split()[1]
    checks.equal("the Debian package has the version, and needs the C library of this system",
                 run("dpkg-deb", "--field", output / DEB, "Version", "Depends").stdout,
                 f"Version: {VERSION}\nDepends: libc6 (>= {libc}), passwd\n")
    checks.equal("the names of the image", [one["RepoTags"] for one in json.loads((scratch / "manifest.json").read_text())],
                 [[f"{REPOSITORY}:{VERSION}"], [f"{REPOSITORY}:{VERSION}-zookeeper"]])
    with tarfile.open(scratch / "layer.tar") as layer:
        checks.equal("its user owns its data directory", layer.getmember("./var/lib/millrace").uid, 10001)


def check_chart(output):
    rendered = run(find_helm(), "template", "millrace", output / CHART, "--namespace", "millrace", "--skip-tests").stdout
    checks.equal("the chart runs that image", set(re.findall(r"\S+/millrace:\S+", rendered)), {f"{REPOSITORY}:{VERSION}"})
    checks.check("the manifests are what the chart renders",
                 (output / MANIFESTS).read_text().endswith(re.sub(r"(?m)^# Source: .*\n", "", rendered)))


def check_refusals(binaries, output, scratch):
    def refuses(what, done, reason):
        checks.check(f"{what} is refused", done.returncode == 1 and reason in done.stdout + done.stderr, done)

    refuses("the directory of another release", release(binaries, output, "other/millrace"), "Move it away")
    refuses("a repository with a tag", release(binaries, output, "millrace:1"), "without a tag")
    stale = scratch / "stale"
    stale.mkdir()
    (stale / "millrace").symlink_to(shutil.which("true"))
    refuses("a program of another version", release(stale, output), f"the project has version {VERSION}")
    steps = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]["build"]["steps"]
    (script,) = (step["run"] for step in steps if step.get("id") == "tag")

    def push(tag):
        return run("env", "-C", ROOT, f"GITHUB_REF_NAME={tag}", f"GITHUB_OUTPUT={scratch}/outputs", "bash", "-ec", script, check=False)

    refuses("a tag that differs from the version", push(f"v{VERSION}1"), f"Tag this commit as v{VERSION}.")
    checks.equal("the tag of the version is accepted", push(f"v{VERSION}").returncode, 0)


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    build = run(binaries / "millrace", "--version").stdout
    with tempfile.TemporaryDirectory(prefix="release-") as name:
        scratch, output = pathlib.Path(name), pathlib.Path(name, "the release")
        # This is what a call for another architecture has left.
        output.mkdir()
        (output / "RELEASE.txt").write_text(f"{build}image {REPOSITORY}:{VERSION}\n")
        other = output / f"millrace_{VERSION}_other.deb"
        other.touch()
        release(binaries, output, check=True)
        check_programs(output, scratch, build)
        check_chart(output)
        check_refusals(binaries, output, scratch)
        checks.equal("the files", {path.name for path in output.iterdir()}, {*FILES, other.name, "SHA256SUMS"})
        verified = run("env", "-C", output, "LC_ALL=C", "sha256sum", "--check", "SHA256SUMS").stdout
        checks.equal("all have their checksums", set(verified.splitlines()), {f"{file}: OK" for file in (*FILES, other.name)})
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
