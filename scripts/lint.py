#!/usr/bin/env python3
"""Runs the format checker, the linters and the type checker on the files that were added after the commit BASELINE.

Older files are not checked, even after they have been moved or changed. `make check` runs all checkers.
"""
import argparse
import collections
import collections.abc
import concurrent.futures
import dataclasses
import hashlib
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

BASELINE = "0343848"
SCRIPTS = pathlib.Path(__file__).resolve().parent
SKIPPED = 77
PYTHON_TOOL = (str(SCRIPTS / "python.sh"), "-m")
CLANG_TIDY = "clang-tidy-22"  # Unlike version 19 it skips the system headers, which saves three quarters of the time.


@dataclasses.dataclass(frozen=True)
class Checkout:
    root: pathlib.Path
    build: pathlib.Path
    new_files: list[str]
    jobs: int

    def files(self, *suffixes: str) -> list[str]:
        return [name for name in self.new_files if name.endswith(suffixes)]

    def run(self, command: list[str], files: list[str]) -> bool:
        return not files or subprocess.run([*command, *files], cwd=self.root, check=False).returncode == 0


def git(root: pathlib.Path, *words: str) -> list[str]:
    command = ["git", "-c", "core.quotePath=false", *words]
    return subprocess.run(command, cwd=root, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def find_new_files(root: pathlib.Path, baseline: str) -> list[str]:
    """Follows the old files through each commit, because a file that was moved and then edited no longer resembles its original."""
    old = set(git(root, "ls-tree", "-r", "--name-only", baseline))
    options = ("--name-status", "--find-renames", "-l0", "--diff-filter=DR")
    history = git(root, "log", "--reverse", "--topo-order", "--format=", *options, f"{baseline}..HEAD")
    for line in filter(None, [*history, *git(root, "diff", *options, "HEAD")]):
        _, before, *after = line.split("\t")
        if before in old:
            old.remove(before)
            old.update(after)
    present = git(root, "ls-files", "--cached", "--others", "--exclude-standard")
    return sorted(name for name in set(present) - old if (root / name).is_file() and "/corpus/" not in name)


def find_changed_files(root: pathlib.Path) -> set[str] | None:
    """The files that differ from the upstream branch, committed or not. Returns None if there is no such branch."""
    for upstream in "@{upstream}", "origin/HEAD":
        base = subprocess.run(["git", "merge-base", "HEAD", upstream], cwd=root, capture_output=True, text=True, check=False)
        if base.returncode == 0:
            return {*git(root, "diff", "--name-only", base.stdout.strip()), *git(root, "ls-files", "--others", "--exclude-standard")}
    return None


def clang_format(checkout: Checkout) -> bool:
    return checkout.run(["clang-format-19", "--dry-run", "-Werror"], checkout.files(".cc", ".h"))


@dataclasses.dataclass(frozen=True)
class Compilation:
    """One compiler run of the build, with the flags that affect parsing."""
    unit: str
    precompiled: str
    flags: tuple[str, ...]


def compilations(checkout: Checkout) -> dict[pathlib.Path, Compilation]:
    """Returns the compiler run of each source file. The build compiles most files through a unity file."""
    found = {}
    for entry in json.loads((checkout.build / "compile_commands.json").read_text()):
        words = shlex.split(entry["command"].replace("-isystem ", "-isystem"))
        prefixes = ("-D", "-I", "-isystem", "-std=", "-O", "-march=", "-fPIC", "-fsanitize", "--gcc-install-dir=")
        flags = tuple(word for word in words if word.startswith(prefixes))
        precompiled = words[words.index("-include-pch") + 1] if "-include-pch" in words else ""
        unit = pathlib.Path(entry["file"])
        included = re.findall(r'"(.+)"', unit.read_text()) if unit.parent.name == "unity" else []
        for file in [unit, *(checkout.root / name for name in included)]:
            found[file] = Compilation(str(unit), precompiled, flags)
    return found


def clean_mark(checkout: Checkout, unit: str, flags: list[str]) -> pathlib.Path | None:
    """The file that says that clang-tidy has found nothing in this unit. Its name covers all that clang-tidy reads, and no path of the
    checkout, so other clones share it. Returns None if the includes cannot be listed."""
    command = ["clang++-19", "-M", "-MT", "unit", unit, *flags]
    listed = subprocess.run(command, cwd=checkout.build, capture_output=True, text=True, check=False)
    if listed.returncode != 0:
        return None
    version = subprocess.run([CLANG_TIDY, "--version"], capture_output=True, text=True, check=True).stdout
    digest = hashlib.sha256(" ".join([version, *flags]).replace(str(checkout.root), "").encode())
    for name in [__file__, str(checkout.root / ".clang-tidy"), *shlex.split(listed.stdout.replace("\\\n", ""))[1:]]:
        digest.update(hashlib.sha256((checkout.build / name).read_bytes()).digest())
    cache = pathlib.Path(os.environ.get("MILLRACE_CACHE") or pathlib.Path.home() / ".cache/millrace")
    return cache / "clang-tidy" / digest.hexdigest()


def run_clang_tidy(checkout: Checkout, files: dict[str, Compilation]) -> subprocess.CompletedProcess[str]:
    """Checks the files as one translation unit, and shows the findings in these files only."""
    runs = list(files.values())
    flags = [*dict.fromkeys(flag for run in runs for flag in run.flags)]
    if runs[0].precompiled:
        # This clang-tidy cannot read the compiler's precompiled headers, so it gets their source.
        # CMake's wrapper is left out, because it turns ours into system headers, which are not checked.
        for header in re.findall(r"#include <(.+)>", pathlib.Path(runs[0].precompiled.removesuffix(".pch")).read_text()):
            flags += ["-Xclang", "-include", "-Xclang", str(checkout.root / header)]
    shown = "|".join(re.escape(f"/{name}") for name in files)
    with tempfile.NamedTemporaryFile("w", suffix=".cc") as unit:
        unit.writelines(f'#include "{name}"  // NOLINT(bugprone-suspicious-include)\n' for name in files)
        unit.flush()
        command = [CLANG_TIDY, "--quiet", f"--config-file={checkout.root}/.clang-tidy", f"--header-filter=({shown})$",
                   "--warnings-as-errors=*", unit.name, "--", *flags]
        mark = clean_mark(checkout, unit.name, flags)
        if mark and mark.exists():
            return subprocess.CompletedProcess(command, 0, "unchanged since they were clean: ", "")
        done = subprocess.run(command, cwd=checkout.build, capture_output=True, text=True, check=False)
        if mark and done.returncode == 0 and mark == clean_mark(checkout, unit.name, flags):
            mark.parent.mkdir(parents=True, exist_ok=True)
            mark.touch()
        return done


def clang_tidy(checkout: Checkout) -> bool:
    """Most of a run goes into parsing shared headers, so all new files of a program are checked in one run."""
    known = compilations(checkout)
    groups: dict[tuple[str, ...], dict[str, Compilation]] = collections.defaultdict(dict)
    for name in checkout.files(".h", ".cc"):
        path = checkout.root / name
        # A header is checked with the flags of its own source file, or else with those of a neighbor.
        candidates = [path.with_suffix(".cc"), *(sorted(path.parent.glob("*.cc")) if name.endswith(".h") else [])]
        candidates.append(checkout.build / f"CMakeFiles/{path.stem}.dir/cmake_pch.hxx.cxx")  # if it is precompiled
        run = next((known[file] for file in candidates if file in known), None)
        if run is None:
            print(f"{name}: the build in {checkout.build} does not compile this file; run `make check` to configure it")
            return False
        program = re.sub(r"^((tests/unit/)?[^/]+).*", r"\1", name)
        groups[run.unit if program == "tests" else program, run.precompiled][name] = run

    def check(files: dict[str, Compilation]) -> bool:
        done = run_clang_tidy(checkout, files)
        units = {run.unit for run in files.values()}
        if "clang-diagnostic-error" in done.stdout and len(units) > 1:
            # Local names have to be unique only within a module.
            return all([check({name: run for name, run in files.items() if run.unit == unit}) for unit in sorted(units)])
        print(done.stdout + (done.stderr if done.returncode else "") + f"checked {len(files)} files from {min(files)} on", flush=True)
        return done.returncode == 0

    with concurrent.futures.ThreadPoolExecutor(checkout.jobs) as pool:
        return all(list(pool.map(check, sorted(groups.values(), key=len, reverse=True))))


def ruff(checkout: Checkout) -> bool:
    return checkout.run([*PYTHON_TOOL, "ruff", "check", "--quiet", "--no-cache", "--config", str(SCRIPTS.parent / "ruff.toml")],
                        checkout.files(".py"))


def shellcheck(checkout: Checkout) -> bool:
    def is_shell_script(name: str) -> bool:
        with (checkout.root / name).open("rb") as file:
            return name.endswith(".sh") or re.match(rb"#!.*\b(ba)?sh\b", file.readline(100)) is not None
    return checkout.run(["shellcheck", "--external-sources"], [name for name in checkout.new_files if is_shell_script(name)])


def mypy(checkout: Checkout) -> bool:
    """Tests need no annotations. Old modules that a new file imports are not checked."""
    command = [*PYTHON_TOOL, "mypy", "--strict", "--follow-imports=silent", "--allow-untyped-calls", "--cache-dir", os.devnull]
    os.environ["MYPYPATH"] = str(checkout.root / "tests")  # Scripts import the package harness.
    return checkout.run(command, [name for name in checkout.files(".py") if not name.startswith("tests/")])


def javascript_tool(name: str) -> str:
    tools = subprocess.run([SCRIPTS / "javascript_tools.sh"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    return f"{tools}/{name}"


def biome(checkout: Checkout) -> bool:
    """Checks the format, too."""
    files = checkout.files(".js", ".ts", ".css")
    return not files or checkout.run([javascript_tool("biome"), "check", "--error-on-warnings", "--colors=off"], files)


def tsc(checkout: Checkout) -> bool:
    """Checks the JSDoc annotations of each directory that has a tsconfig.json. Only tests may have JavaScript elsewhere."""
    projects = checkout.files("/tsconfig.json")
    checked = ("tests/", *(name.removesuffix("tsconfig.json") for name in projects))
    unchecked = [name for name in checkout.files(".js") if not name.startswith(checked)]
    for name in unchecked:
        print(f"{name}: no tsconfig.json is above this file, so its types are not checked")
    return all([checkout.run([javascript_tool("tsc"), "--project"], [name]) for name in projects]) and not unchecked


CHECKERS: dict[str, collections.abc.Callable[[Checkout], bool]] = {
    checker.__name__: checker for checker in (clang_format, clang_tidy, ruff, shellcheck, mypy, biome, tsc)}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("checkers", nargs="*", metavar="CHECKER", help=f"{', '.join(CHECKERS)} (default: all)")
    parser.add_argument("--root", type=pathlib.Path, default=SCRIPTS.parent, help="the checkout")
    parser.add_argument("--build", type=pathlib.Path, help="a finished build, for clang-tidy (default: build/release)")
    parser.add_argument("--baseline", default=BASELINE, help="the last commit whose files are not checked")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)))
    parser.add_argument("--changed", action="store_true",
                        help="only the files that differ from the upstream branch, unless there is none or LINT_ALL is set")
    parser.add_argument("--list", action="store_true", help="print the new files")
    options = parser.parse_args()
    if unknown := [name for name in options.checkers if name not in CHECKERS]:
        parser.error(f"there is no checker '{unknown[0]}'; the checkers are {', '.join(CHECKERS)}")
    root = options.root.resolve()
    if subprocess.run(["git", "cat-file", "-e", options.baseline], cwd=root, capture_output=True, check=False).returncode != 0:
        print(f"The commit {options.baseline} is not in this checkout, so the new files are unknown. Run `git fetch --unshallow`.")
        return SKIPPED
    files = find_new_files(root, options.baseline)
    if options.changed and not os.environ.get("LINT_ALL") and (changed := find_changed_files(root)) is not None:
        files = [name for name in files if name in changed]
    checkout = Checkout(root, (options.build or root / "build/release").resolve(), files, options.jobs)
    if options.list:
        print(*checkout.new_files, sep="\n")
        return 0
    failed = 0
    for name in options.checkers or CHECKERS:
        passed = CHECKERS[name](checkout)
        print(f"{name}: {'clean' if passed else 'FAILED'}", flush=True)
        failed += not passed
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
