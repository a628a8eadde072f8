#!/usr/bin/env python3
"""Runs the checks that are too slow for `make test`, in named parts. docs/testing.md describes them.

Each part builds the targets that it needs, shows its progress and ends with "N passed, N failed". No test gets a second try, and a test
that cannot run on this machine counts as failed. The tests, the simulated worlds and the fuzz targets are those that CMake declares.
"""
import argparse
import collections.abc
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time

from long_runs.passed_tests import PassedTests

ROOT = pathlib.Path(__file__).resolve().parents[1]
OUTPUT = ROOT / "build" / "proof"
SKIPPED = 77
SANITIZED = "fuzz"  # this preset has AddressSanitizer and UBSan too, so four parts share one build
SANITIZED_SEEDS = 5  # of each world
SECONDS_MAX = 1800  # for a job that has no time-out in CMake
LINES_SHOWN = 40
SERVERS = ["millrace", "millrace-broker", "millrace-coordinator"]
RUNNING: set[int] = set()  # the process groups of the jobs


class PartError(Exception):
    """The part cannot run its jobs."""


@dataclasses.dataclass(frozen=True)
class Job:
    name: str
    command: list[str]
    directory: str = str(ROOT)
    seconds: float = SECONDS_MAX

    @property
    def line(self) -> str:
        return shlex.join(self.command)


@dataclasses.dataclass(frozen=True)
class Tally:
    passed: int = 0
    failed: int = 0

    def __str__(self) -> str:
        return f"{self.passed} passed, {self.failed} failed"


class Build:
    """The build directory of a preset. Creating the object configures it."""

    def __init__(self, preset: str, jobs: int) -> None:
        self.preset = preset
        self.jobs = jobs
        self.directory = ROOT / "build" / preset
        self.make(["build.ninja"])

    def make(self, targets: collections.abc.Iterable[str]) -> None:
        names = sorted(set(targets))
        if not names:
            raise PartError("no test matches")
        print(f"Building {' '.join(names)}", flush=True)
        if subprocess.run([ROOT / "scripts/build.sh", self.preset, str(self.jobs), *names], check=False).returncode != 0:
            raise PartError(f"the build of the preset {self.preset} failed")

    def tests(self, *selection: str) -> list[Job]:
        """The tests that these options of ctest select. The command of a test is empty until its program is built."""
        listed = subprocess.run(["ctest", "--test-dir", self.directory, "--show-only=json-v1", *selection],
                                capture_output=True, text=True, check=True)
        jobs = []
        for test in json.loads(listed.stdout)["tests"]:
            properties = {entry["name"]: entry["value"] for entry in test["properties"]}
            seconds = properties.get("TIMEOUT") or SECONDS_MAX
            jobs.append(Job(test["name"], test.get("command", []), properties["WORKING_DIRECTORY"], seconds))
        return jobs


def execute(job: Job, log: pathlib.Path, show_output: bool) -> str | None:
    """Returns why the job failed, or None. The reports of ThreadSanitizer go to files, because a test may kill the server that has one."""
    reports = log.with_suffix(".tsan")
    for earlier in log.parent.glob(f"{reports.name}.*"):
        earlier.unlink()
    environment = {**os.environ, "TSAN_OPTIONS": f"log_path={reports} {os.environ.get('TSAN_OPTIONS', '')}",
                   "UBSAN_OPTIONS": f"print_stacktrace=1 {os.environ.get('UBSAN_OPTIONS', '')}"}
    with (log.open("w") as output,
          subprocess.Popen(job.command, cwd=job.directory, env=environment, stdin=subprocess.DEVNULL, start_new_session=True,
                           stdout=None if show_output else output, stderr=subprocess.STDOUT) as process):
        RUNNING.add(process.pid)
        try:
            status = process.wait(job.seconds)
        except subprocess.TimeoutExpired:
            return f"it was still running after {job.seconds:.0f} s"
        finally:
            end_group(process.pid)
    if found := sorted(log.parent.glob(f"{reports.name}.*")):
        return f"ThreadSanitizer has written {', '.join(map(str, found))}"
    if status == SKIPPED:
        return "it cannot run on this machine"
    return f"it exited with status {status}" if status else None


def end_group(group: int) -> None:
    """Ends a job together with the servers that it has started."""
    RUNNING.discard(group)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(group, signal.SIGKILL)


def run_jobs(part: str, passed: PassedTests, chosen: list[Job], at_once: int, show_output: bool = False) -> Tally:
    logs = OUTPUT / part
    if not passed.resume:
        shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(parents=True, exist_ok=True)
    remaining = set(passed.begin([job.line for job in chosen]))
    jobs = [job for job in chosen if job.line in remaining]

    def run(job: Job) -> tuple[Job, pathlib.Path, str | None, float]:
        began = time.monotonic()
        log = logs / (re.sub(r"\W+", "_", job.name) + ".log")
        return job, log, execute(job, log, show_output), time.monotonic() - began

    failed = 0
    pool = concurrent.futures.ThreadPoolExecutor(at_once)
    try:
        for number, future in enumerate(concurrent.futures.as_completed([pool.submit(run, job) for job in jobs]), 1):
            job, log, why, seconds = future.result()
            print(f"[{number}/{len(jobs)}] {'FAILED' if why else 'ok'} {job.name} ({seconds:.0f} s)", flush=True)
            if why:
                failed += 1
                tail = log.read_text(errors="replace").splitlines()[-LINES_SHOWN:]
                print(*tail, f"{job.name} failed: {why}", f"command: {job.line}", f"output: {log}", sep="\n", flush=True)
            else:
                passed.add(job.line)
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
        for group in list(RUNNING):
            end_group(group)
    return Tally(len(chosen) - failed, failed)


def run_script(command: list[str], passed: PassedTests, chosen: list[str], success: str) -> Tally:
    """Runs a script that takes the chosen tests as arguments, shows its own progress and ends with the counts.

    `success` matches the line of a test that has passed, and captures that test.
    """
    prefix = shlex.join(command) + " "
    remaining = [line.removeprefix(prefix) for line in passed.begin([prefix + test for test in chosen])]
    if not remaining:
        return Tally(len(chosen))
    tally = None
    with subprocess.Popen([*command, *remaining], stdout=subprocess.PIPE, text=True) as process:
        for line in process.stdout or ():
            if test := re.match(success, line):
                passed.add(prefix + test[1])
            if counts := re.fullmatch(r"(\d+) passed, (\d+) failed\n", line):
                tally = Tally(len(chosen) - len(remaining) + int(counts[1]), int(counts[2]))
            else:
                print(line, end="", flush=True)
    if tally is None or (process.returncode != 0 and tally.failed == 0):
        raise PartError(f"{command[0]} exited with status {process.returncode}")
    return tally


def program_of(test: Job) -> str:
    """The target of a unit test or of the corpus of a fuzz target."""
    kind, _, name = test.name.partition("/")
    return f"{name}_{'test' if kind == 'unit' else kind}"


def seed_jobs(build: Build, options: argparse.Namespace, seeds: range) -> list[Job]:
    """One job for each seed in each world of the simulator, so that a failed invariant ends no other seed."""
    build.make(["sim_test"])
    jobs = []
    for world in build.tests("-L", "^world$", "-R", options.only):
        words = list(world.command)
        for option in "--first", "--seeds":
            at = words.index(option)
            del words[at:at + 2]
        jobs += [Job(f"{world.name} seed {seed}", [*words, "--seed", str(seed)]) for seed in seeds]
    return jobs


def sanitized_programs(kind: str, options: argparse.Namespace) -> list[Job]:
    build = Build(SANITIZED, options.jobs)

    def chosen() -> list[Job]:
        return [test for test in build.tests("-R", f"^{kind}/") if re.search(options.only, test.name)]
    build.make(map(program_of, chosen()))
    return chosen()


def unit(options: argparse.Namespace) -> Tally:
    """the unit tests under AddressSanitizer and UBSan"""
    return run_jobs("unit", options.passed, sanitized_programs("unit", options), options.jobs)


def sim(options: argparse.Namespace) -> Tally:
    """the first seeds of each simulated world under AddressSanitizer and UBSan"""
    jobs = seed_jobs(Build(SANITIZED, options.jobs), options, range(1, SANITIZED_SEEDS + 1))
    return run_jobs("sim", options.passed, jobs, options.jobs)


def corpus(options: argparse.Namespace) -> Tally:
    """the corpus of each fuzz target under AddressSanitizer and UBSan"""
    return run_jobs("corpus", options.passed, sanitized_programs("fuzz", options), options.jobs)


def fuzz(options: argparse.Namespace) -> Tally:
    """a timed search of each fuzz target"""
    targets = [test.name.partition("/")[2] for test in sanitized_programs("fuzz", options)]
    return run_script([str(ROOT / "tests/fuzz/search.sh"), str(options.fuzz_seconds)], options.passed, targets, r"(\w+): nothing found")


def threads(options: argparse.Namespace) -> Tally:
    """the tests that have threads under ThreadSanitizer"""
    build = Build("tsan", options.jobs)
    selection = ("-L", "threads", "-R", options.only)
    build.make(target for test in build.tests(*selection) for target in ([program_of(test)] if test.name.startswith("unit/") else SERVERS))
    # librdkafka starts its threads in a way that ThreadSanitizer does not see, so the producer comes from the release build.
    release = Build("release", options.jobs)
    release.make(["rdkafka_load"])
    producers = {str(build.directory / "tests/rdkafka_load"): str(release.directory / "tests/rdkafka_load")}
    jobs = [dataclasses.replace(test, command=[producers.get(word, word) for word in test.command]) for test in build.tests(*selection)]
    return run_jobs("threads", options.passed, jobs, 1)


def new_seeds(part: str, options: argparse.Namespace, count: int, worlds_named: str = "") -> Tally:
    kept = OUTPUT / ("first_seed" if part == "seeds" else f"first_seed_of_{part}")
    earlier = kept.read_text() if options.resume and kept.exists() else ""
    first = options.first_seed or int(earlier or random.randrange(1 << 20, 1 << 40))
    kept.write_text(str(first))
    chosen = range(first, first + (options.seeds or count))
    jobs = [job for job in seed_jobs(Build("release", options.jobs), options, chosen) if job.name.startswith(worlds_named)]
    print(f"The seeds are {chosen[0]} to {chosen[-1]}; --first-seed {chosen[0]} repeats them.", flush=True)
    return run_jobs(part, options.passed, jobs, options.jobs)


def seeds(options: argparse.Namespace) -> Tally:
    """new seeds in each simulated world"""
    return new_seeds("seeds", options, 50)


def buckets(options: argparse.Namespace) -> Tally:
    """new seeds of accidents in a simulated cluster with tiered storage and a backup"""
    return new_seeds("buckets", options, 500, "sim/bucket_accidents")


def estate(options: argparse.Namespace) -> Tally:
    """new seeds of commands and accidents at two simulated sites with all features"""
    return new_seeds("estate", options, 500, "sim/estate")


def mutants(options: argparse.Namespace) -> Tally:
    """small faults in our own code, each of which a test has to notice"""
    build = Build("release", options.jobs)
    command = [str(ROOT / "tests/sim/mutants.py"), str(build.directory), "--jobs", str(options.jobs)]

    def ask(option: str) -> str:
        return subprocess.run([*command, *options.mutants, option], stdout=subprocess.PIPE, text=True, check=False).stdout
    build.make(ask("--targets").split())
    numbers = re.findall(r"^mutant (\d+),", ask("--list"), re.MULTILINE)
    return run_script(command, options.passed, numbers, r"\S+ killed by \w+ \(\d+ s\): mutant (\d+),")


def power(options: argparse.Namespace) -> Tally:
    """brokers and coordinators lose power on real file systems"""
    build = Build("release", options.jobs)
    build.make([*SERVERS, "rdkafka_load", "zk_load"])
    jobs = [dataclasses.replace(test, command=[*test.command, str(options.losses)], seconds=test.seconds * max(1, options.losses / 100))
            for test in build.tests("-L", "proof:power", "-R", options.only)]
    return run_jobs("power", options.passed, jobs, 1, show_output=True)


def kills(options: argparse.Namespace) -> Tally:
    """brokers are killed under transactions of version 2, a consumer group and a queue"""
    build = Build("release", options.jobs)
    build.make(SERVERS)
    jobs = [dataclasses.replace(test, command=[*test.command, str(options.rounds)], seconds=test.seconds * max(1, options.rounds / 100))
            for test in build.tests("-L", "proof:kills", "-R", options.only)]
    return run_jobs("kills", options.passed, jobs, 1, show_output=True)


def declared_tests(part: str, options: argparse.Namespace, target: str, at_once: int) -> Tally:
    """Runs the tests of the suite proof:PART with the arguments that CMake declares."""
    build = Build("release", options.jobs)
    build.make([target])
    return run_jobs(part, options.passed, build.tests("-L", f"proof:{part}", "-R", options.only), at_once)


def soak(options: argparse.Namespace) -> Tally:
    """long repetitions on real processes: hundreds of kills, and thousands of resources"""
    return declared_tests("soak", options, "all", options.jobs)


def worlds(options: argparse.Namespace) -> Tally:
    """long series of fixed seeds in the simulator"""
    return declared_tests("worlds", options, "sim_test", options.jobs)


def releases(options: argparse.Namespace) -> Tally:
    """upgrades and rollbacks with earlier releases, which are compiled from the git history"""
    return declared_tests("releases", options, "binaries", 1)


def emulated(options: argparse.Namespace) -> Tally:
    """the build for arm64, and kernel TLS, under QEMU"""
    return declared_tests("emulated", options, "all", 1)


PARTS = {part.__name__: part
         for part in (power, kills, soak, worlds, seeds, buckets, estate, mutants, releases, emulated, unit, sim, corpus, fuzz, threads)}


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"'{text}' is not a whole number above 0")
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog="parts:\n" + "\n".join(f"  {name:8} {part.__doc__}" for name, part in PARTS.items()))
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    parser.add_argument("--jobs", type=positive, default=len(os.sched_getaffinity(0)), help="compilers or tests at the same time")
    parser.add_argument("--only", default=".", metavar="PATTERN", help="only the tests and worlds whose name in ctest matches")
    parser.add_argument("--seeds", type=positive, help="new seeds for each world (default: 50, and 500 in the parts buckets and estate)")
    parser.add_argument("--first-seed", type=positive, help="default: random, or that of the run that is resumed")
    parser.add_argument("--resume", action="store_true", help="leave out the tests that have passed on the same sources")
    parser.add_argument("--fuzz-seconds", type=positive, default=30, help="for each fuzz target (default: 30)")
    parser.add_argument("--losses", type=positive, default=120, help="losses of power for each kind of server (default: 120)")
    parser.add_argument("--rounds", type=positive, default=100, help="rounds of kills (default: 100)")
    parser.add_argument("--mutants", nargs="+", default=[], metavar="CHOICE", help="numbers, ranges such as 90-110, or words")
    options = parser.parse_args()
    if unknown := [name for name in options.parts if name not in PARTS]:
        parser.error(f"there is no part '{unknown[0]}'; the parts are {', '.join(PARTS)}")
    return options


def main() -> int:
    options = parse_options()
    options.passed = PassedTests(OUTPUT / "passed", ROOT, options.resume)
    tallies = {}
    for name in options.parts or PARTS:
        print(f"== {name}: {PARTS[name].__doc__}", flush=True)
        try:
            tallies[name] = PARTS[name](options)
            if tallies[name] == Tally():
                raise PartError("no test matches")
        except PartError as error:
            print(f"FAILED {name}: {error}")
            tallies[name] = Tally(failed=1)
        print(tallies[name], flush=True)
    total = Tally(sum(each.passed for each in tallies.values()), sum(each.failed for each in tallies.values()))
    if len(tallies) > 1:
        print("== all parts", *(f"{name}: {tally}" for name, tally in tallies.items()), total, sep="\n")
    return 1 if total.failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("Interrupted. Add RESUME=1 to the command to continue.")
        sys.exit(128 + signal.SIGINT)
