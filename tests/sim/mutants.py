#!/usr/bin/env python3
"""Puts each fault of mutants.toml into our own code and runs the tests that have to notice it: the unit tests of its module, and where
these do not, the simulated ensembles or clusters. A fault that nobody notices is a missing test.

Usage: mutants.py BUILD_DIRECTORY [CHOICE…] [--jobs N] [--list | --targets]. A choice is the number of a mutant, a range such as 90-110,
or a word in its file or reason; without any, all run. The build directory must be up to date for the programs that --targets prints.
Nothing in it changes: a mutant is one object, linked into a test of its own.
mutants.py --check says whether the text of every mutant still occurs in the source.
"""
import argparse
import concurrent.futures
import functools
import json
import os
import pathlib
import re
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
# The unit tests of the log run and replay a journal, those of the handlers drive queues and fetchers, and those of links
# send requests.
ALSO_TESTED_BY = {"broker/journal": "broker/log", "broker/queue": "broker/api", "broker/replica": "broker/api",
                  "broker/api": "broker/link"}
SEEDS = [["--abort", "--first", "1", "--seeds", "60"]]
# These go through several stages and are slow. They run singly, so that only the one that fails is repeated without the mutant.
STAGED_SEEDS = [["--abort", "--repeated", "0", "--first", str(seed), "--seeds", "1"] for seed in range(1, 13)]
STAGED_WORLDS = {"--link", "--tier", "--backup", "--registry"}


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
    """The build compiles the files of a module together. A mutant needs its file apart, so its neighbors are compiled once, into `scratch`:
    singly if they have mutants too, and otherwise together."""

    def __init__(self, directory, scratch, mutants):
        self.directory = pathlib.Path(directory).resolve()
        self.scratch = scratch
        self.mutated_files = {SOURCE / mutant["file"] for mutant in mutants}
        self.units = {}  # for each source file: the compiler's input, its command, and the source files that are in it
        for entry in json.loads((self.directory / "compile_commands.json").read_text()):
            unit = pathlib.Path(entry["file"])
            is_unity = unit.parent == self.directory / "unity"
            files = [SOURCE / name for name in re.findall(r'"(.+)"', unit.read_text())] if is_unity else [unit]
            self.units.update({file: (str(unit), shlex.split(entry["command"]), files) for file in files})

    def compile(self, original, source, output, *options):
        unit, command, _ = self.units[original]
        words = [str(source) if word == unit else word for word in command]
        words[words.index("-o") + 1] = str(output)
        self.run([*words, *options])

    def neighbors(self, original):
        """The other files of its unit, in groups that make one object each."""
        others = [file for file in self.units[original][2] if file != original]
        plain = tuple(file for file in others if file not in self.mutated_files)
        return [(file,) for file in others if file in self.mutated_files] + ([plain] if plain else [])

    def object_of(self, group):
        return self.scratch / ("_".join(group[0].relative_to(SOURCE).parts) + ".o")

    def compile_group(self, group):
        source = self.object_of(group).with_suffix("")
        source.write_text("".join(f'#include "{file}"\n' for file in group))
        self.compile(group[0], source, self.object_of(group), "-w", "-g0")

    def compile_neighbors(self, pool):
        groups = sorted({group for original in self.mutated_files for group in self.neighbors(original)})
        print(f"Compiling the neighbors of the mutants into {len(groups)} objects", flush=True)
        list(pool.map(self.compile_group, groups))

    def compile_mutant(self, mutant, folder):
        """Returns the objects that replace those of the build."""
        original = SOURCE / mutant["file"]
        source, output = folder / original.name, folder / "mutant.o"
        source.write_text(mutated(mutant))
        self.compile(original, source, output, *QUICKLY)
        return [output, *map(self.object_of, self.neighbors(original))]

    def link(self, test, objects, folder):
        """The objects come before the libraries, so that the linker does not look for the originals there."""
        shown = subprocess.run(["ninja", "-C", self.directory, "-t", "commands", test], capture_output=True, text=True, check=True)
        command = shown.stdout.splitlines()[-1]
        output = folder / test
        self.run(command.replace(f" -o tests/{test} ", f" {shlex.join(map(str, objects))} -o {output} "), shell=True)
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


@functools.cache
def unit_test_programs():
    """The program that has the unit tests of each module."""
    declared = re.findall(r"millrace_unit_test\((\w+) FOLDERS ([a-z_/\s]+)", (SOURCE / "tests/CMakeLists.txt").read_text())
    return {folder: f"{name}_test" for name, folders in declared for folder in folders.split()}


def tests_of(mutant):
    """The tests that may notice it, each as a program and its arguments, the quickest first."""
    path = pathlib.Path(mutant["file"])
    tested = next((str(folder) for folder in path.parents if str(folder) in unit_test_programs()), None)
    unit_tests = [(unit_test_programs()[module], "--abort") for module in filter(None, [tested, ALSO_TESTED_BY.get(tested)])]
    world = mutant.get("world") or mutant.get("fallback_world") or WORLDS.get(path.parts[0])
    if "seed" in mutant:
        return [(SIMULATOR, *world, "--seed", str(mutant["seed"]))]
    simulator = [(SIMULATOR, *world, *seeds) for seeds in (STAGED_SEEDS if STAGED_WORLDS.intersection(world) else SEEDS)] if world else []
    return simulator if "world" in mutant else [*unit_tests, *simulator]


@functools.cache
def fails_without_mutant(build, test):
    return notices(build.directory / "tests" / test[0], *test[1:])


def killer_of(mutant, build):
    """The program that notices it; None when there is none."""
    if mutated(mutant) is None:
        raise RuntimeError("its text does not occur in the file exactly once")
    with tempfile.TemporaryDirectory(prefix="mutant-") as name:
        folder = pathlib.Path(name)
        objects = build.compile_mutant(mutant, folder)
        linked = functools.cache(lambda program: build.link(program, objects, folder))
        for test in tests_of(mutant):
            if notices(linked(test[0]), *test[1:]):
                if fails_without_mutant(build, test):
                    raise RuntimeError(f"{' '.join(test)} fails without the mutant too")
                return test[0]
    return None


def title(mutant):
    return f"mutant {mutant['number']}, {mutant['file']}: {mutant['reason']}"


def run(mutants, build, jobs):
    def judge(mutant):
        began = time.monotonic()
        try:
            killer = killer_of(mutant, build)
        except RuntimeError as error:
            return False, f"NOT TESTED: {title(mutant)}: {error}"
        return killer is not None, f"{f'killed by {killer}' if killer else 'SURVIVED'} ({time.monotonic() - began:.0f} s): {title(mutant)}"

    killed = 0
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        build.compile_neighbors(pool)
        for done, (is_killed, line) in enumerate(pool.map(judge, mutants), 1):
            killed += is_killed
            print(f"[{done}/{len(mutants)}] {line}", flush=True)
    print(f"{killed} passed, {len(mutants) - killed} failed")
    return 0 if killed == len(mutants) else 1


def is_chosen(mutant, choice):
    if numbers := re.fullmatch(r"(\d+)(?:-(\d+))?", choice):
        return int(numbers[1]) <= mutant["number"] <= int(numbers[2] or numbers[1])
    return choice in mutant["file"] or choice in mutant["reason"]


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("build", nargs="?")
    parser.add_argument("choices", nargs="*")
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--targets", action="store_true")
    parser.add_argument("--jobs", type=int, default=min(len(os.sched_getaffinity(0)), 4))
    given = parser.parse_intermixed_args()
    entries = tomllib.loads(pathlib.Path(__file__).with_suffix(".toml").read_text())["mutant"]
    mutants = [{**entry, "number": number} for number, entry in enumerate(entries, 1)]
    if given.check:
        return check(mutants)
    if given.build is None:
        parser.error("name the build directory")
    for choice in given.choices:
        if not any(is_chosen(mutant, choice) for mutant in mutants):
            parser.error(f"no mutant matches '{choice}'; the numbers go from 1 to {len(mutants)}")
    wanted = [mutant for mutant in mutants if not given.choices or any(is_chosen(mutant, choice) for choice in given.choices)]
    if given.list:
        print(*map(title, wanted), sep="\n")
        return 0
    if given.targets:
        print(*sorted({test[0] for mutant in wanted for test in tests_of(mutant)}))
        return 0
    with tempfile.TemporaryDirectory(prefix="mutants-") as scratch:
        return run(wanted, Build(given.build, pathlib.Path(scratch), wanted), given.jobs)


if __name__ == "__main__":
    sys.exit(main())
