#!/usr/bin/env python3
"""scripts/ctest_twice.sh hides no failure. It runs a small project whose tests fail in different ways at their first try."""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
TIME_OUT = "raise ForeignTimeout('the JVM did not start', 'its log')"
# What each test does at its first and at its second try. All but own_timeout have the label foreign.
TESTS = {
    "good": ("pass", "pass"),
    "skipped": ("sys.exit(77)", "pass"),
    "timeout": (TIME_OUT, "pass"),
    "timeout_twice": (TIME_OUT, TIME_OUT),
    "timeout_then_skipped": (TIME_OUT, "sys.exit(77)"),
    "own_timeout": (TIME_OUT, "pass"),
    "loss": ("Checks('test').check('the record is there', False); sys.exit(1)", "pass"),
    "loss_and_timeout": (f"Checks('test').check('the record is there', False); {TIME_OUT}", "pass"),
    "assertion": ("assert False", "pass"),
    "client_timeout": ("subprocess.run(['sleep', '9'], timeout=0.01)", "pass"),
    "hang": ("time.sleep(9)", "pass"),
    "silent": ("sys.exit(1)", "pass"),
}
TEST = """import pathlib, subprocess, sys, time
from harness.foreign_timeout import ForeignTimeout
from harness.kafka_servers import Checks
tried = pathlib.Path(__file__ + ".tried")
if tried.exists():
    {second}
else:
    tried.touch()
    {first}
"""
NEVER_AGAIN = ["assertion", "client_timeout", "hang", "loss", "loss_and_timeout", "own_timeout", "silent"]
EXPECTED = {
    "good|skipped": (0, ["1 passed, 0 failed, 1 skipped"]),
    "good|timeout": (0, ["Passed at the second try only: timeout", "2 passed, 0 failed"]),
    "timeout|timeout_twice|timeout_then_skipped":
        (1, ["Passed at the second try only: timeout", "Failed: timeout_then_skipped timeout_twice", "1 passed, 2 failed"]),
    "|".join(NEVER_AGAIN): (1, [f"Failed: {' '.join(NEVER_AGAIN)}", f"0 passed, {len(NEVER_AGAIN)} failed"]),
    "no_such_test": (1, ["No test was run"]),
}


def write_project(folder):
    lines = ["cmake_minimum_required(VERSION 3.25)", "project(sample NONE)", "enable_testing()"]
    for name, (first, second) in TESTS.items():
        (folder / f"{name}.py").write_text(TEST.format(first=first, second=second))
        label = "own" if name == "own_timeout" else "foreign"
        lines += [f"add_test(NAME {name} COMMAND /usr/bin/env PYTHONPATH={ROOT}/tests {sys.executable} {folder}/{name}.py)",
                  f"set_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77 LABELS {label})"]
    (folder / "CMakeLists.txt").write_text("\n".join([*lines, "set_tests_properties(hang PROPERTIES TIMEOUT 1)", ""]))
    subprocess.run(["cmake", "-S", folder, "-B", folder / "build"], check=True, capture_output=True)


def run(folder, tests, ci=""):
    """Returns the exit status and the summary lines."""
    for mark in folder.glob("*.tried"):
        mark.unlink()
    done = subprocess.run([ROOT / "scripts/ctest_twice.sh", folder / "build", "-R", f"^({tests})$"], capture_output=True, text=True,
                          env={**os.environ, "CI": ci})
    return done.returncode, [line for line in done.stdout.splitlines() if re.match(r"Passed at|Failed:|\d+ passed|No test was", line)]


def main():
    with tempfile.TemporaryDirectory() as name:
        write_project(pathlib.Path(name))
        wrong = {tests: got for tests, want in EXPECTED.items() if (got := run(pathlib.Path(name), tests)) != want}
        in_ci = run(pathlib.Path(name), "good|skipped", ci="true")
    assert in_ci == (1, ["Failed: skipped", "1 passed, 1 failed"]), in_ci
    for tests, got in wrong.items():
        print(f"{tests}: expected {EXPECTED[tests]}, got {got}")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
