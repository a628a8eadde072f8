#!/usr/bin/env python3
"""The order of a run, what follows a failure, and the check of the operator's log, all without a cluster."""
import contextlib
import functools
import io
import pathlib
import subprocess
import sys
import tempfile
import unittest

from operator_log import EXPLAINED, OperatorLog
from walk import INSTALL, UNINSTALL, Walk, named_steps, steps_of_parts

STEPS = {"setup": ["up"], "chart": ["install", "rights"], "a": ["1", "2"], "b": ["1"], "end": ["uninstall"], "own": ["1"]}


def run_py(*words):
    return subprocess.run([sys.executable, pathlib.Path(__file__).with_name("run.py"), *words], capture_output=True, text=True, check=False)


class WalkTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.printed = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.parts = {part: [(name, functools.partial(self.step, f"{part}/{name}")) for name in names] for part, names in STEPS.items()}
        self.done, self.broken, self.warnings = [], [], {}

    def step(self, name):
        """The steps in `broken` fail once each, in that order."""
        self.done.append(name)
        if self.broken[:1] == [name]:
            raise AssertionError(f"{self.broken.pop(0)} is broken")

    def walk(self, parts, *broken, goes_on=True):
        self.done, self.broken = [], list(broken)
        walk = Walk(self.parts, self.folder, lambda _: self.done.append("logs"), lambda name: self.warnings.get(name, []))
        walk.run(steps_of_parts(self.parts, parts.split()), goes_on)
        return walk.report(), " ".join(self.done)

    def test_parts_get_what_they_need_in_the_usual_order(self):
        self.assertEqual(self.walk("own b"), (0, "setup/up chart/install b/1 end/uninstall own/1"))
        self.assertEqual(self.walk("own"), (0, "setup/up own/1"))
        self.assertEqual(self.walk("chart own"), (0, "setup/up chart/install chart/rights end/uninstall own/1"))

    def test_named_steps_get_nothing_else(self):
        self.assertEqual(named_steps(self.parts, ["b/1", "a"]), ["b/1", "a/1", "a/2"])
        self.assertRaisesRegex(ValueError, "no step a/3", named_steps, self.parts, ["a/3"])

    def test_the_next_part_gets_a_new_cluster_once_the_logs_are_kept(self):
        self.assertEqual(self.walk("a b", "a/1"), (1, "setup/up chart/install a/1 logs setup/up chart/install b/1 end/uninstall"))
        self.assertIn("failed: a/1\nnot run: a/2\n4 passed, 1 failed, 1 not run", self.printed.getvalue())
        self.assertIn("a/1 is broken", (self.folder / "a/1/failure.txt").read_text())
        self.assertEqual(self.walk("b own", UNINSTALL), (1, "setup/up chart/install b/1 end/uninstall logs setup/up own/1"))

    def test_nothing_runs_without_a_cluster(self):
        self.assertEqual(self.walk("a b", "a/1", "setup/up"), (1, "setup/up chart/install a/1 logs setup/up logs"))
        self.assertIn("failed: a/1 setup/up\nnot run: a/2 b/1 end/uninstall\n", self.printed.getvalue())
        self.assertEqual(self.walk("a", "setup/up"), (1, "setup/up logs"))

    def test_a_cluster_that_stays_is_left_as_it_failed(self):
        self.assertEqual(self.walk("a b", "a/1", goes_on=False), (1, "setup/up chart/install a/1 logs"))

    def test_a_warning_fails_its_step_and_the_part_goes_on(self):
        self.warnings = {"a/1": ["the connection broke"]}
        self.assertEqual(self.walk("a"), (1, "setup/up chart/install a/1 logs a/2 end/uninstall"))
        self.assertIn("the connection broke", self.printed.getvalue())

    def test_warnings_are_found_once_and_outlive_their_pod(self):
        path = self.folder / "node3/log/pods/millrace_operator_1/operator/0.log"
        path.parent.mkdir(parents=True)
        info, quota, broke = (f'{{"time":"T","level":"{level}","message":"{text}"}}'
                              for level, text in (("info", "a warning"), ("warning", "quota"), ("error", "broke")))
        with OperatorLog(self.folder, self.folder / "copy", {"a/2": ["quota"]}) as log, path.open("w", buffering=1) as file:
            file.write(f"T stderr F {info}\nT stderr F {quota}\nT stderr F {broke[:9]}")
            self.assertEqual(log.warnings_after("a/1"), [quota])
            file.write(f"{broke[9:]}\nT stderr F {quota}\n")
            path.unlink()
            self.assertEqual(log.warnings_after("a/2"), [broke])

    def test_an_installed_operator_must_have_a_log(self):
        with OperatorLog(self.folder, self.folder / "copy") as log:
            self.assertIn("no line in the known format", log.warnings_after(INSTALL)[0])

    def test_the_steps_that_are_named_elsewhere_exist(self):
        self.assertLessEqual({INSTALL, UNINSTALL, *EXPLAINED}, set(run_py("--list").stdout.split()))

    def test_an_unknown_part_is_refused_with_the_list(self):
        done = run_py("--parts", "logins", "nonsense")
        self.assertEqual(done.returncode, 2)
        self.assertIn("there is no part nonsense; the parts are: setup chart machines", done.stderr)


if __name__ == "__main__":
    unittest.main()
