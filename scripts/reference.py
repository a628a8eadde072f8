#!/usr/bin/env python3
"""Rewrites the generated regions of the pages in docs/reference, and checks that the hand-written tables are complete.

A region lies between the lines <!-- generated: NAME --> and <!-- end generated -->. All other text is written by hand.
Run this script with `make reference`, which builds the programs and provides the Python packages.
"""
import argparse
import difflib
import pathlib
import re
import sys

from reference_parts import declared_names, help_texts, resource_fields, served_metrics

ROOT = pathlib.Path(__file__).resolve().parents[1]
REGION = re.compile(r"^(<!-- generated: (\S+) -->\n).*?^(<!-- end generated -->)$", re.MULTILINE | re.DOTALL)


def fill(page: str, regions: dict[str, str]) -> str:
    """Returns the page with the given text in each region. The page must have exactly these regions."""
    present = sorted(match[2] for match in REGION.finditer(page))
    if present != sorted(regions):
        sys.exit(f"A page in docs/reference has the generated regions {present}, but it needs {sorted(regions)}.")
    return REGION.sub(lambda match: f"{match[1]}\n{regions[match[2]].strip()}\n\n{match[3]}", page)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", type=pathlib.Path, help="the directory with the built programs")
    parser.add_argument("--check", action="store_true", help="write nothing; print the differences and exit with status 1 if there are any")
    options = parser.parse_args()
    binaries = options.binaries.resolve()

    definitions = resource_fields.read_definitions(binaries)
    pages = {
        "resources.md": resource_fields.regions(definitions),
        "broker-settings.md": help_texts.broker_settings(binaries, ROOT),
        "coordinator-settings.md": help_texts.coordinator_settings(binaries, ROOT),
        "cli.md": help_texts.commands(binaries, ROOT),
        "metrics.md": served_metrics.regions(binaries, ROOT),
    }
    problems = declared_names.problems(ROOT, resource_fields.spec_words(definitions))
    for name, regions in pages.items():
        label = f"docs/reference/{name}"
        before = (ROOT / label).read_text(encoding="utf-8")
        after = fill(before, regions)
        if after == before:
            continue
        if options.check:
            print("\n".join(difflib.unified_diff(before.splitlines(), after.splitlines(), label, "generated", n=0, lineterm="")))
            problems.append(f"{label} does not match the programs. Run `make reference` and commit the result.")
        else:
            (ROOT / label).write_text(after, encoding="utf-8")
            print(f"Rewrote {label}.")
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
