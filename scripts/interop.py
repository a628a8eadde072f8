#!/usr/bin/env python3
"""Runs the long tests of some subjects, or of all, in a finished build. `make interop` calls it, and `make help` lists the subjects."""
import argparse
import json
import pathlib
import re
import signal
import subprocess
import sys

from long_runs.passed_tests import PassedTests

ROOT = pathlib.Path(__file__).resolve().parents[1]
LABEL = "interop:"
PASSED = re.compile(r" *\d+/\d+ Test +#\d+: (\S+) \.* +Passed +[\d.]+ sec\n")


def tests_of(build: pathlib.Path, parts: list[str]) -> list[str]:
    labels = f"^{LABEL}({'|'.join(map(re.escape, parts)) or '.*'})$"
    listed = subprocess.run(["ctest", "--test-dir", build, "--show-only=json-v1", "-L", labels], stdout=subprocess.PIPE, check=True)
    return [test["name"] for test in json.loads(listed.stdout)["tests"]]


def run(build: pathlib.Path, tests: list[str], jobs: int, passed: PassedTests) -> int:
    """Records each pass as ctest prints it, because ctest writes its own results only at the end."""
    command = [str(ROOT / "scripts/ctest_twice.sh"), str(build), "--parallel", str(jobs), "-R", f"^({'|'.join(map(re.escape, tests))})$"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace") as process:
        for line in process.stdout or ():
            if found := PASSED.fullmatch(line):
                passed.add(found[1])
            print(line, end="", flush=True)
    return process.returncode


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="the build directory")
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    parser.add_argument("--jobs", type=int, default=2, help="tests at the same time")
    parser.add_argument("--resume", action="store_true", help="leave out the tests that have passed on the same sources")
    options = parser.parse_args()
    for parts in [[part] for part in options.parts] or [[]]:
        if not tests_of(options.build, parts):
            parser.error(f"{options.build} has no tests of {parts[0] if parts else 'any part'}; `make help` lists the parts")
    passed = PassedTests(options.build / "passed", ROOT, options.resume)
    remaining = passed.begin(tests_of(options.build, options.parts))
    return run(options.build, remaining, options.jobs, passed) if remaining else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("Interrupted. Add RESUME=1 to the command to continue.")
        sys.exit(128 + signal.SIGINT)
