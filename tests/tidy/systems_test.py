#!/usr/bin/env python3
"""A system or a compiler that cannot build Millrace gets one message that names the way out, and plain CMake finds Clang."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def run(*words, **variables):
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          env={"PATH": os.environ["PATH"], **variables})


class Systems(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def only(self, *programs):
        """Returns a PATH that has just these programs."""
        for program in programs:
            (self.folder / program).symlink_to(shutil.which(program))
        return str(self.folder)

    def check(self, release):
        (self.folder / "os-release").write_text(release.replace(" ", "\n"))
        return run(ROOT / "scripts/check_system.sh", self.folder / "os-release")

    def test_supported_systems_pass_silently(self):
        for release in ('ID=debian VERSION_ID="12"', 'ID=debian VERSION_ID="13"', 'ID=ubuntu VERSION_ID="24.04"',
                        "ID=linuxmint VERSION_ID=22 UBUNTU_CODENAME=noble"):
            done = self.check(release)
            self.assertEqual((done.returncode, done.stdout), (0, ""), release)

    def test_other_systems_are_sent_to_docker(self):
        for release in "ID=debian VERSION_ID=11", "ID=ubuntu VERSION_ID=22.04 UBUNTU_CODENAME=jammy", "ID=fedora VERSION_ID=12", "":
            done = self.check(release)
            self.assertEqual(done.returncode, 3, release)
            self.assertIn("docker build", done.stdout)

    def test_make_needs_neither_dpkg_nor_bash_to_say_so(self):
        path = self.only("make", "uname", "cat")
        for target in "run", "test", "install":
            done = run("make", "-C", ROOT, target, PATH=path)
            self.assertNotEqual(done.returncode, 0)
            self.assertEqual(done.stdout.count("docker build"), 1, done.stdout)
            self.assertNotRegex(done.stdout, "not found|No such file")

    def test_plain_cmake_finds_clang_and_allows_warnings(self):
        done = run("cmake", "-S", ROOT, "-B", self.folder, "-DMILLRACE_TESTS=OFF", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON")
        self.assertEqual(done.returncode, 0, done.stdout)
        commands = (self.folder / "compile_commands.json").read_text()
        self.assertTrue("clang++" in commands and "-Werror" not in commands)

    def test_cmake_without_clang_asks_for_it(self):
        done = run("cmake", "-S", ROOT, "-B", self.folder / "build", PATH=self.only("cmake", "make", "uname"))
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("Millrace needs Clang 19", done.stdout)

    def test_cmake_refuses_an_older_compiler(self):
        done = run("cmake", "-S", ROOT, "-B", self.folder, CXXFLAGS="-U__clang_major__ -D__clang_major__=18")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("Millrace needs Clang 19", done.stdout)

    def with_stand_ins(self, **outputs):
        """Returns a PATH in which these programs only print a text."""
        for name, text in outputs.items():
            (self.folder / name).write_text(f"#!/bin/sh\necho '{text}'\n")
            (self.folder / name).chmod(0o755)
        return f"{self.folder}:{os.environ['PATH']}"

    def test_cmake_refuses_an_older_gcc(self):
        done = run("cmake", "-S", ROOT, "-B", self.folder / "build", PATH=self.with_stand_ins(**{"g++-16": "12.2.0"}))
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("Millrace needs GCC 16", done.stdout)

    def test_old_tools_are_named_if_the_section_needs_them(self):
        path = self.with_stand_ins(cmake="cmake version 4.10.0", mvn="Apache Maven 3.9.11", javac="javac 25.0.1", go="go version go1.9")
        done = run(ROOT / "scripts/toolchain.sh", "build", PATH=path)
        self.assertEqual((done.returncode, done.stdout), (0, ""))
        done = run(ROOT / "scripts/toolchain.sh", "build", "check", PATH=path)
        self.assertEqual(done.returncode, 3)
        self.assertIn("  Maven 3.10 (found: 3.9.11)\n", done.stdout)
        self.assertIn("  Go 1.27 (found: 1.9)\n", done.stdout)
        self.assertNotRegex(done.stdout, "CMake|Java")


if __name__ == "__main__":
    unittest.main()
