#!/usr/bin/env python3
"""After a crash with a journal, earlier releases and Apache Kafka refuse the log directory, say why, and change nothing in it.
After `millrace recover` each of them serves every record, also if the segment ends with zeros, as those of followers of 0.6.0 may.

Usage: journal_marks.py BIN_DIRECTORY [OLD_BROKER...]. Without OLD_BROKER the brokers of formats 1 and 2 are built from the git history,
below the build directory. Exits with status 77 (skipped) without that history or without Java.
"""
import os
import pathlib
import shutil
import subprocess
import sys

from harness.faults.journals import USE_JOURNAL, has_journal, journal_figure
from harness.kafka_servers import START_SECONDS, Broker, Checks, JavaBroker, kafka_jars, kafka_logging, pair
from harness.servers.old_releases import RELEASES, build_release
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED


def contents(directory):
    return {path: path.is_file() and path.read_bytes() for path in directory.rglob("*")}


def kcat(broker, *words, lines=None):
    return subprocess.run(["kcat", "-b", broker.address, "-t", "orders", *words], input=lines, text=True, capture_output=True, timeout=30,
                          check=True).stdout


def read_all(broker):
    """Apache Kafka lists itself before it leads its partitions, and kcat gives up on a topic without a leader."""
    assert holds_within(lambda: f"leader {broker.id}," in kcat(broker, "-L"), START_SECONDS), broker.log_text()
    return kcat(broker, "-C", "-e", "-q").split()


def crash_with_journal(broker, recover):
    """Returns the records. The segment lacks the last ones, as after a loss of power."""
    kcat(broker, "-P", lines="first\n")
    assert holds_within(lambda: "now share a journal" in broker.log_text())
    segment = broker.data / "orders-0" / f"{0:020}.log"
    synced_bytes = segment.stat().st_size
    kcat(broker, "-P", lines="second\nthird\n")
    assert journal_figure(broker, "appends_total") > 0
    refused = recover()
    assert refused.returncode == 2 and "Stop it first" in refused.stderr, refused
    broker.kill()
    os.truncate(segment, synced_bytes)
    return ["first", "second", "third"]


def check_refusal(checks, name, other, directories):
    marked = directories[-1]
    before = contents(marked)
    settings = other.settings
    other.settings = [*settings, f"log.dirs={','.join(map(str, directories))}"]
    (other.folder / "log").write_text("")
    other.spawn()
    try:
        status = other.process.wait(START_SECONDS)
    except subprocess.TimeoutExpired:
        status = 0
    other.kill()
    other.settings = settings
    what = f"{name}, {len(directories)} log directories"
    said = other.log_text(100000)
    reason = "millrace recover" if isinstance(other, JavaBroker) else "meta.properties of version 00"
    checks.check(f"{what}: it exits with '{reason}'", status != 0 and reason in said, said[-2000:])
    checks.check(f"{what}: the files are unchanged", contents(marked) == before)


def check_padding(checks, name, other, ours, records):
    """The padding may be shorter than the length of a batch, shorter than its header, or longer."""
    segment = ours.data / "orders-0" / f"{0:020}.log"
    for zeros in (1, 30, 3000):
        ours.start()
        ours.kill()
        size = segment.stat().st_size
        os.truncate(segment, size + zeros)
        try:
            other.start()
            checks.equal(f"{name} cuts {zeros} zeros off", (read_all(other), segment.stat().st_size), (records, size))
        finally:
            other.stop()


def run(binaries, old_brokers, jars):
    checks = Checks("journal_marks")
    with pair(binaries / "millrace-coordinator", binaries / "millrace-broker", "journal-marks", USE_JOURNAL) as (folder, zookeeper, ours):
        def recover(*options):
            return subprocess.run([binaries / "millrace", "recover", *options, ours.data], capture_output=True, text=True, check=False)

        records = crash_with_journal(ours, recover)
        settings = ["zookeeper.session.timeout.ms=2000"]
        others = {str(path): Broker([path], ours.folder, zookeeper.address, ours.id, settings) for path in old_brokers}
        others["Apache Kafka"] = JavaBroker(jars, ours, kafka_logging(folder))
        for name, other in others.items():
            check_refusal(checks, name, other, [ours.data])
            check_refusal(checks, name, other, [folder / "second", ours.data])
            shutil.rmtree(folder / "second", ignore_errors=True)

        before = contents(ours.data)
        done = recover("--dry-run")
        checks.check("a dry run changes nothing", done.returncode == 0 and contents(ours.data) == before, done)
        done = recover()
        checks.check("millrace recover removes the journal", done.returncode == 0 and not has_journal(ours.data), done)
        for name, other in others.items():
            try:
                other.start()
                checks.equal(f"{name} serves every record", read_all(other), records)
            finally:
                other.stop()
        ours.settings = [*settings, "millrace.journal.enable=false"]
        for name, other in others.items():
            check_padding(checks, name, other, ours, records)
    return checks.exit_code()


def main():
    binaries = pathlib.Path(sys.argv[1]).resolve()
    jars = kafka_jars()
    old_brokers = sys.argv[2:] or [build_release(commit, binaries.parent / "releases" / commit) for commit in RELEASES]
    if jars is None or None in old_brokers:
        print("skipped: it needs Apache Kafka, and a checkout with its git history")
        return SKIPPED
    return run(binaries, old_brokers, jars)


if __name__ == "__main__":
    sys.exit(main())
