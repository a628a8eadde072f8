#!/usr/bin/env python3
"""Each checker of scripts/lint.py fails for a fault in a new file, and ignores the same fault in an old file, even a moved one."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
import unittest.mock

SOURCE = pathlib.Path(__file__).resolve().parents[2]
NULL_AS_ZERO = "int* nothing() {\n    return 0;\n}\n"
# checker, file, its text, and what the checker says of it
FAULTS = [
    ("clang_format", "lib/a/spaces.cc", "int  one = 1;\n", "clang-format-violations"),
    ("clang_tidy", "lib/a/zero.cc", NULL_AS_ZERO, "modernize-use-nullptr"),
    ("clang_tidy", "lib/a/inlined.h", "#pragma once\ninline " + NULL_AS_ZERO, "modernize-use-nullptr"),
    ("ruff", "tests/unused.py", "import os\n", "F401"),
    ("shellcheck", "tests/unquoted.sh", "#!/bin/sh\nls $1\n", "SC2086"),
    ("shellcheck", "packaging/postinst", "#!/bin/sh\nrm $2\n", "SC2086"),
    ("mypy", "scripts/typed.py", "NUMBER: int = 'one'\n", "Incompatible types"),
    ("biome", "tests/loose.js", "export const same = (a, b) => a == b;\n", "noDoubleEquals"),
    ("tsc", "page/typed.js", '/** @type {number} */\nexport const one = "one";\n', "TS2322"),
    ("tsc", "lib/a/stray.js", "export const one = 1;\n", "no tsconfig.json"),
]


class LintTest(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.git("init", "-q")
        for name in ".clang-format", ".clang-tidy", "biome.json":
            shutil.copy(SOURCE / name, self.root)
        self.write(".gitignore", "build/\n")
        self.write("lib/a/clean.cc", "int two = 2;\n")
        unity = self.write("build/release/unity/lib_a_1.cc", "".join(f'#include "lib/a/{name}.cc"\n' for name in ("clean", "zero")))
        self.write("build/release/compile_commands.json", json.dumps([{"file": str(unity), "command": f"c++ -I{self.root} -std=c++23"}]))

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *words], cwd=self.root, check=True)

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "-qm", "step")

    def lint(self, *words):
        command = [SOURCE / "scripts/lint.py", "--root", self.root, "--baseline", "baseline", *words]
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)

    def test_each_checker_finds_its_fault_in_a_new_file(self):
        self.commit()
        self.git("tag", "baseline")
        self.write("page/tsconfig.json", (SOURCE / "console/assets/tsconfig.json").read_text())
        self.write("page/clean.js", "export const two = 2;\n")
        for checker, name, text, finding in FAULTS:
            with self.subTest(name):
                path = self.write(name, text)
                done = self.lint(checker)
                path.unlink()
                self.assertEqual(done.returncode, 1, done.stdout)
                self.assertIn(finding, done.stdout)

    def test_a_clean_result_of_clang_tidy_holds_until_an_include_changes(self):
        self.write("lib/a/result.h", "using Result = int;\n")
        self.commit()
        self.git("tag", "baseline")
        self.write("lib/a/zero.cc", '#include "lib/a/result.h"\nResult nothing() {\n    return 0;\n}\n')
        self.enterContext(unittest.mock.patch.dict(os.environ, MILLRACE_CACHE=str(self.root / "build/cache")))
        self.assertNotIn("unchanged", self.lint("clang_tidy").stdout)
        self.assertIn("unchanged", self.lint("clang_tidy").stdout)
        self.write("lib/a/result.h", "using Result = int*;\n")
        for _ in range(2):
            self.assertIn("modernize-use-nullptr", self.lint("clang_tidy").stdout)

    def test_only_changed_files_are_checked_unless_all_are_asked_for(self):
        def listed(**environment):
            with unittest.mock.patch.dict(os.environ, {"LINT_ALL": "", **environment}):
                return self.lint("--changed", "--list").stdout.split()

        self.commit()
        self.git("tag", "baseline")
        self.write("landed.py", "")
        self.commit()
        self.assertEqual(listed(), ["landed.py"])
        self.git("branch", "upstream")
        self.git("branch", "-q", "--set-upstream-to", "upstream")
        self.write("committed.py", "")
        self.commit()
        self.write("untracked.py", "")
        self.assertEqual(listed(), ["committed.py", "untracked.py"])
        self.assertEqual(listed(LINT_ALL="1"), ["committed.py", "landed.py", "untracked.py"])

    def test_old_files_stay_unchecked_after_a_move_and_a_rewrite(self):
        for _, name, text, _ in FAULTS:
            self.write(name, text)
        self.commit()
        self.git("tag", "baseline")
        self.git("mv", "tests/unused.py", "tests/moved.py")
        self.commit()
        self.write("tests/moved.py", "import sys, json\n")
        self.write("tests/untyped.py", "def same(value):\n    return value\n")
        self.commit()
        self.assertEqual(self.lint("--list").stdout, "tests/untyped.py\n")
        done = self.lint()
        self.assertEqual(done.returncode, 0, done.stdout)


if __name__ == "__main__":
    unittest.main()
