#!/usr/bin/env python3
"""A resumed run of scripts/interop.py or scripts/proof.py leaves out only the tests that have passed on the same sources."""
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
# In the order in which they run. Each notes its name, and then does what its file in the build directory says.
TESTS = {"first": "soak", "second": "soak", "third": "soak", "other": "worlds"}


class Interop(unittest.TestCase):
    COMMAND = ("scripts/interop.py", "build/release")

    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.build = self.root / "build/release"
        self.build.mkdir(parents=True)
        shutil.copytree(ROOT / "scripts", self.root / "scripts")
        (self.root / "scripts/build.sh").write_text("#!/bin/sh\n")
        for name in "tests", ".python-version":
            (self.root / name).symlink_to(ROOT / name)
        with (self.build / "CTestTestfile.cmake").open("w") as file:
            for number, (name, part) in enumerate(TESTS.items()):
                print(f'add_test({name} sh -c "echo {name} >>ran && . ./{name}")', file=file)
                print(f'set_tests_properties({name} PROPERTIES LABELS "interop:{part};proof:{part}" COST {9 - number})', file=file)

    def start(self, *words, **actions):
        for name in "ran", *TESTS:
            (self.build / name).write_text(actions.get(name, ""))
        return subprocess.Popen([*self.COMMAND, *words, "--jobs", "1"], cwd=self.root, stdout=subprocess.PIPE, text=True,
                                start_new_session=True)

    def finish(self, *words, **actions):
        """Returns the exit status and the tests that ran."""
        with self.start(*words, **actions) as process:
            process.communicate()
        return process.returncode, sorted((self.build / "ran").read_text().split())

    def test_a_part_runs_only_its_tests(self):
        self.assertEqual(self.finish("worlds"), (0, ["other"]))
        self.assertEqual(self.finish("worlds", "misspelled"), (2, []))

    def test_an_interrupted_run_continues_with_what_failed_or_did_not_end(self):
        with self.start("soak", second="exit 1", third="sleep 20") as process:
            next(line for line in process.stdout if "second" in line and "failed" in line.lower())
            os.killpg(process.pid, signal.SIGKILL)
        status, ran = self.finish("soak", "--resume")
        self.assertEqual((status, set(ran)), (0, {"second", "third"}))
        self.assertEqual(self.finish("soak", "--resume"), (0, []))

    def test_a_later_failure_replaces_a_pass(self):
        self.finish("soak")
        self.assertEqual(self.finish("soak", second="exit 1"), (1, ["first", "second", "third"]))
        self.assertEqual(self.finish("soak", "--resume", second="exit 1"), (1, ["second"]))

    def test_a_pass_on_other_sources_does_not_count(self):
        self.finish("worlds")
        (self.root / "new.cc").touch()
        self.assertEqual(self.finish("worlds", "--resume"), (0, ["other"]))


class Proof(Interop):
    COMMAND = ("scripts/proof.py",)


if __name__ == "__main__":
    unittest.main()
