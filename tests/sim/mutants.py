#!/usr/bin/env python3
"""Puts each fault of mutants.toml into our own code and runs the tests that have to notice it: the unit tests of its module, and where these
do not, the simulated ensembles or clusters. A fault that nobody notices is a missing test.

Usage: mutants.py BUILD_DIRECTORY [--jobs N] [WORDS…]. With words, only the faults whose file or reason has one of them. The build
directory is up to date, and nothing in it changes: a mutant is one object, linked into a test of its own.
mutants.py --check says whether every fault still has its place in the code.
"""
import argparse
import concurrent.futures
import json
import os
import pathlib
import resource
import shlex
import subprocess
import sys
import tempfile
import time
import tomllib

SOURCE = pathlib.Path(__file__).resolve().parents[2]
TEST_SECONDS = 240  # some mutants never end
TEST_BYTES = 8 << 30
# Compiling is most of the time. The precompiled header was made for optimised code, and serves all the same.
QUICKLY = ["-w", "-O0", "-g0", "-Xclang", "-fno-validate-pch"]
SIMULATOR = "sim_test"
WORLDS = {"coordinator": ["--ensemble"], "broker": ["--brokers", "3", "--replicas", "3"]}
SEEDS = ["--first", "1", "--seeds", "60"]


def mutated(mutant):
    """The text of the file with the fault in it; None where it has no place, or several."""
    text = (SOURCE / mutant["file"]).read_text()
    changed = text.replace(mutant["search"], mutant["replace"])
    return changed if text.count(mutant["search"]) == 1 and changed != text else None


def check(mutants):
    lost = [mutant for mutant in mutants if mutated(mutant) is None]
    for mutant in lost:
        print(f"{mutant['file']} does not have this text exactly once: {mutant['search']}")
    print(f"{len(mutants) - len(lost)} of {len(mutants)} mutants have a place in the code")
    return 1 if lost else 0


class Build:
    def __init__(self, directory):
        self.directory = pathlib.Path(directory).resolve()
        commands = json.loads((self.directory / "compile_commands.json").read_text())
        self.compile_commands = {command["file"]: shlex.split(command["command"]) for command in commands}

    def compile(self, mutant, folder):
        original = str(SOURCE / mutant["file"])
        source, output = folder / pathlib.Path(original).name, folder / "mutant.o"
        source.write_text(mutated(mutant))
        words = [str(source) if word == original else word for word in self.compile_commands[original]]
        words[words.index("-o") + 1] = str(output)
        self.run([*words, *QUICKLY])
        return output

    def link(self, test, mutant_object, folder):
        """The object stands before the libraries, so that the linker does not look for the original there."""
        shown = subprocess.run(["ninja", "-C", self.directory, "-t", "commands", test], capture_output=True, text=True, check=True)
        command = shown.stdout.splitlines()[-1]
        output = folder / test
        self.run(command.replace(f" -o tests/{test} ", f" {mutant_object} -o {output} "), shell=True)
        return output

    def run(self, command, **how):
        done = subprocess.run(command, cwd=self.directory, capture_output=True, text=True, check=False, **how)
        if done.returncode != 0:
            raise RuntimeError(f"{command}\n{done.stdout[-2000:]}{done.stderr[-2000:]}")


def notices(test, *words):
    try:
        done = subprocess.run([test, *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=TEST_SECONDS, check=False,
                              cwd=test.parent, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (TEST_BYTES, TEST_BYTES)))
        return done.returncode != 0
    except subprocess.TimeoutExpired:
        return True


def killer_of(mutant, build):
    """The test that notices it; None when there is none."""
    unit_test = "_".join([*pathlib.Path(mutant["file"]).parent.parts, "test"])
    with tempfile.TemporaryDirectory(prefix="mutant-") as name:
        folder = pathlib.Path(name)
        mutant_object = build.compile(mutant, folder)
        if "world" not in mutant and notices(build.link(unit_test, mutant_object, folder), "--abort"):
            return unit_test
        if notices(build.link(SIMULATOR, mutant_object, folder), *mutant.get("world", WORLDS[mutant["file"].split("/")[0]]), *SEEDS):
            return SIMULATOR
    return None


def run(mutants, build, jobs):
    survived = 0

    def judge(mutant):
        began = time.monotonic()
        return mutant, killer_of(mutant, build), time.monotonic() - began

    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        for mutant, killer, seconds in pool.map(judge, mutants):
            survived += killer is None
            print(f"{f'killed by {killer}' if killer else 'SURVIVED'} ({seconds:.0f} s): {mutant['file']}: {mutant['reason']}", flush=True)
    print(f"{len(mutants) - survived} killed, {survived} survived")
    return 1 if survived else 0


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("build", nargs="?")
    parser.add_argument("words", nargs="*")
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--jobs", type=int, default=min(len(os.sched_getaffinity(0)), 4))
    given = parser.parse_args()
    mutants = tomllib.loads(pathlib.Path(__file__).with_suffix(".toml").read_text())["mutant"]
    if given.check:
        return check(mutants)
    wanted = [mutant for mutant in mutants
              if not given.words or any(word in mutant["file"] + mutant["reason"] for word in given.words)]
    return run(wanted, Build(given.build), given.jobs)


if __name__ == "__main__":
    sys.exit(main())
