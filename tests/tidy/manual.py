#!/usr/bin/env python3
"""Checks that the pages for users name no commit, apart from the table of stored formats, and that the page on performance stays short.

Usage: manual.py [ROOT]. Prints one line per fault and exits with status 1 if there is any.
"""
import pathlib
import re
import sys

PERFORMANCE, PERFORMANCE_WORDS_MAX = "docs/performance.md", 1500
FOR_DEVELOPERS = {"docs/testing.md", "docs/releasing.md"}
HASH = re.compile(r"(?<![\w.-])(?:[0-9a-f]{7,12}|[0-9a-f]{40})(?![\w-])")
COMMIT_OF_FORMAT = re.compile(r"^\| \d+ \| [0-9a-f]+ \|")


def commits(line):
    """A hash of only digits differs from a number by a leading zero, or by the word before it."""
    for match in HASH.finditer(line):
        word = match[0]
        is_announced = line[:match.start()].rstrip(" `").lower().endswith(("commit", "revision"))
        if is_announced or re.match(r"0[1-9]", word) or not (word.isdigit() or word.isalpha()):
            yield word


def faults(root):
    if (words := len((root / PERFORMANCE).read_text(encoding="utf-8").split())) > PERFORMANCE_WORDS_MAX:
        yield f"{PERFORMANCE}:1: {words} words, at most {PERFORMANCE_WORDS_MAX}: move method and details to tests/bench/README.md"
    for page in (root / "README.md", *root.glob("charts/*/README.md"), *sorted(root.glob("docs/**/*.md"))):
        name = page.relative_to(root).as_posix()
        if name in FOR_DEVELOPERS:
            continue
        for number, line in enumerate(page.read_text(encoding="utf-8").splitlines(), 1):
            for commit in commits(COMMIT_OF_FORMAT.sub("", line) if name == "docs/formats.md" else line):
                yield f"{name}:{number}: {commit} looks like a commit: name a version or a stored format instead"


def main():
    found = list(faults(pathlib.Path(sys.argv[1]) if len(sys.argv) > 1 else pathlib.Path(__file__).resolve().parents[2]))
    for fault in found:
        print(fault)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
