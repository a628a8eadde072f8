#!/usr/bin/env python3
"""Our Avro against Apache Avro for Java: the same schemas are accepted, with the same canonical text and the same verdicts.

Usage: avro_oracle.py AVRO_VERDICTS PAIRS [SEED], or avro_oracle.py AVRO_VERDICTS DIRECTORY, which compares each *.avsc file below
the directory with the next one. Exits with status 77 (skipped) without a JDK or Maven.

A question is "fresh" or "stored", two schemas, and their references. Its answer is the canonical text of each schema, or "!" and an
error, and then whether each reads the other. U+001F separates these parts, and U+001E ends a question or an answer.
"""
import collections
import pathlib
import subprocess
import sys
import tempfile

from harness.paths import CLIENT_SOURCES
from harness.zk_servers import SKIPPED, java_command, java_jars

UNIT, END = "\x1f", "\x1e"
RULES = ("NAME_MISMATCH", "FIXED_SIZE_MISMATCH", "MISSING_ENUM_SYMBOLS", "READER_FIELD_MISSING_DEFAULT_VALUE", "TYPE_MISMATCH",
         "MISSING_UNION_BRANCH", "AMBIGUOUS_FIELD_ALIAS")


def entries(path):
    with open(path, encoding="utf-8", newline="") as file:
        rest = ""
        while chunk := file.read(1 << 20):
            *whole, rest = (rest + chunk).split(END)
            yield from (entry.split(UNIT) for entry in whole)


def is_early_check(error):
    """Java checks a default before the type is complete, and so refuses some right ones. The manual says that we accept them."""
    return "Schema fields not set yet" in error or ("Invalid default" in error and "UnresolvedSchema" in error)


def outcome_of_text(java, ours):
    if java == "!unreadable":
        return "schemas that we refuse because Java cannot read its own text of them" if ours.startswith("!in the canonical") else None
    if java.startswith("!") and ours.startswith("!"):
        return "schemas refused by both"
    if java.startswith("!") and is_early_check(java):
        return "schemas that only Java's early check of defaults refuses"
    return "equal texts" if java == ours else None


def compare(questions, java_answers, our_answers):
    counts = collections.Counter()
    for question, java, ours in zip(entries(questions), entries(java_answers), entries(our_answers), strict=True):
        outcomes = [outcome_of_text(java[at], ours[at]) for at in (0, 1)]
        if java[2] != "-":
            # Java stops at a union where we name the fault inside its branch, so the rules may differ.
            outcomes += ["pairs", *(f"verdict {ours[at]}" if java[at][:2] == ours[at][:2] else None for at in (2, 3))]
        if None in outcomes:
            counts["DIFFERENT"] += 1
            if counts["DIFFERENT"] <= 10:
                print("different:", *question, "Java:", *java, "ours:", *ours, sep="\n  ")
        counts.update(filter(None, outcomes))
    return counts


def main(program, source, seed="1"):
    jars = java_jars("avro")
    modules = subprocess.run(["java", "--list-modules"], capture_output=True, text=True).stdout if jars else ""
    if "jdk.compiler" not in modules:
        print("skipped: Avro or a compiler for Java cannot be had here")
        return SKIPPED
    is_generated = source.isdigit()
    with tempfile.TemporaryDirectory() as folder:
        questions, java, ours = (pathlib.Path(folder, name) for name in ("questions", "java", "ours"))
        if not is_generated:
            texts = [path.read_text(encoding="utf-8") for path in sorted(pathlib.Path(source).rglob("*.avsc"))]
            pairs = zip(texts, texts[1:] + texts[:1], strict=True)
            questions.write_text("".join(UNIT.join(("fresh", *pair)) + END for pair in pairs), encoding="utf-8")
        command = java_command(jars, CLIENT_SOURCES / "AvroOracle.java", "-XX:+UseSerialGC")
        subprocess.run([*command, questions, java, *([source, seed] if is_generated else [])], check=True)
        with open(questions, "rb") as stdin, open(ours, "wb") as stdout:
            subprocess.run([program], stdin=stdin, stdout=stdout, check=True)
        counts = compare(questions, java, ours)
    for outcome, count in sorted(counts.items()):
        print(f"{count:7} {outcome}")
    expected = ["verdict yes", *(f"verdict no {rule}" for rule in RULES)] if is_generated else ["equal texts"]
    missing = [outcome for outcome in expected if not counts[outcome]]
    if missing:
        print("FAILED: these never occurred:", ", ".join(missing))
    return 1 if missing or counts["DIFFERENT"] else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
