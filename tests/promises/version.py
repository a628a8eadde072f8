#!/usr/bin/env python3
"""The programs, the chart and the manifests have the version of the project, and that version has the stored formats, the CRDs and the
offered names that versions/VERSION.txt records.

Usage: version.py BIN_DIRECTORY             checks
       version.py BIN_DIRECTORY --record    first writes the file of a version that has none. It never changes an existing one.
"""
import collections
import hashlib
import pathlib
import re
import subprocess
import sys

from harness.kafka_servers import Checks
from harness.paths import ROOT

PROGRAMS = ("millrace", "millrace-coordinator", "millrace-broker", "millrace-operator")
PROMISES = ROOT / "tests/promises"
VERSIONS = PROMISES / "versions"
STORED_SCHEMAS = ("archive.schema", "group_records.schema", "transaction_records.schema")
FORMAT_CONSTANT = re.compile(r'constexpr \S+ (k\w*(?:Version|Magic)\w*) =\s+(\d\w*|"MILL\w*");')
FEATURE_LEVEL = re.compile(r'\{Feature::\w+, "([\w.]+)", (\d+)')
KEEP_POLICY = "  annotations:\n    helm.sh/resource-policy: keep\n"
FOLLOW = "run 'make version'"


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def digest(data):
    return hashlib.sha256(data).hexdigest()[:16]


def numbers(version):
    return [int(part) for part in version.split(".")]


def sources(pattern, *folders):
    return [path for folder in folders for path in (ROOT / folder).rglob(pattern)]


def format_archives():
    return sources("*.tar.xz", PROMISES / "formats", PROMISES / "backups")


def newest_format():
    return max(int(archive.name.split(".")[0]) for archive in format_archives())


def stored_formats():
    """What the sources declare about stored data. No line names a directory of the sources, so that moving a file changes nothing."""
    for archive in format_archives():
        yield f"archive {archive.relative_to(PROMISES)} {digest(archive.read_bytes())}"
    for name in STORED_SCHEMAS:
        (schema,) = sources(name, "broker", "lib")
        words = re.sub(rb"#.*", b"", schema.read_bytes()).split()
        yield f"schema {name} {digest(b' '.join(words))}"
    for source in sources("*.cc", "broker", "coordinator") + sources("*.h", "broker", "coordinator"):
        yield from (f"constant {name} {value}" for name, value in FORMAT_CONSTANT.findall(source.read_text()))
    yield from (f"feature {name} {level}" for name, level in FEATURE_LEVEL.findall((ROOT / "lib/kafka/features.h").read_text()))


def contents(definitions):
    lines = [*stored_formats(), f"names offered.txt {digest((PROMISES / 'offered.txt').read_bytes())}"]
    for definition in re.split(r"(?m)^---\n", definitions)[1:]:
        name = re.search(r"(?m)^  name: (\S+)", definition)[1]
        lines.append(f"crd {name} {digest(definition.encode())}")
    return sorted(lines)


def check_followers(checks, binaries, version, definitions):
    for program in PROGRAMS:
        checks.equal(f"{program} has the version, and the stored format of the newest archive",
                     re.sub(r"\(\S+\)", "(REVISION)", output_of(binaries / program, "--version")),
                     f"{program} {version} (REVISION) stored format {newest_format()}\n")
    for path, pattern in (("charts/millrace/Chart.yaml", r'(?m)^(?:version|appVersion): "?([^"\s]+)'),
                          ("manifests/millrace.yaml", r"(?:app.kubernetes.io/version: |/millrace:)(\S+)")):
        found = set(re.findall(pattern, (ROOT / path).read_text()))
        checks.check(f"{path} has version {version}", found == {version}, f"it has {sorted(found)}; {FOLLOW}")
    checks.check("the chart has the CRDs of the operator",
                 (ROOT / "charts/millrace/files/crds.yaml").read_text().replace(KEEP_POLICY, "") == definitions, FOLLOW)


def check_records(checks, version, present):
    records = {path.stem: path.read_text().splitlines() for path in VERSIONS.glob("*.txt")}
    checks.equal("no later version is recorded", [other for other in records if numbers(other) > numbers(version)], [])
    checks.equal("no archive of a recorded version has changed",
                 {line for lines in records.values() for line in lines if line.startswith("archive ")} - set(present), set())
    if checks.check(f"version {version} is recorded", version in records, FOLLOW):
        recorded, found = collections.Counter(records[version]), collections.Counter(present)
        changes = [f"was: {line}" for line in recorded - found] + [f"now: {line}" for line in found - recorded]
        checks.check(f"stored formats, CRDs and offered names are those of version {version}", not changes,
                     "\n  ".join([f"raise the version in CMakeLists.txt and {FOLLOW} (docs/releasing.md)", *changes]))


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    checks = Checks("version")
    version = output_of(ROOT / "scripts/version.sh").strip()
    definitions = output_of(binaries / "millrace-operator", "--print-crds")
    present, record = contents(definitions), VERSIONS / f"{version}.txt"
    check_followers(checks, binaries, version, definitions)
    if sys.argv[2:] == ["--record"] and not record.exists() and not checks.failures:
        record.write_text("".join(f"{line}\n" for line in present))
    check_records(checks, version, present)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
