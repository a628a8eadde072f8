#!/usr/bin/env python3
"""A planned cut-over under load, from Kafka 4 with KRaft to three brokers. Consumers of Java with both group protocols, of librdkafka and
of franz-go, and an exactly-once application of Kafka Streams, are behind when they move. They lose and repeat nothing. Then
`millrace link copy-back` takes the new records to the old cluster, and the consumers go on there.

Usage: link_cut_over.py BIN [millrace]. With the second word the source is Millrace too. Exits with status 77 (skipped) without kcat, Go, a
JDK or Maven.
"""
import collections
import contextlib
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import traceback

from harness.clients.aged_router import PATIENCE_SECONDS, Fault
from harness.clients.link_readers import Program, compiled, go_reader, java_readers, rdkafka_reader
from harness.kafka_servers import Checks, kafka_logging, require, shorten
from harness.servers.kraft import KAFKA_4_VERSION, kafka_4_jars
from harness.servers.link_sites import Link
from harness.servers.sites import SMALL_JVM, Site, kraft_site, millrace_site
from harness.waiting import eventually
from harness.zk_servers import SKIPPED, java_command, java_jars

SECONDS = 240  # for JVMs to start, join and catch up
PARTITIONS = 3
PLACES = [f"lines-{index}" for index in range(PARTITIONS)]
FEATURES = ["millrace.new.cluster.features=true", "share.coordinator.state.topic.replication.factor=1"]
# Without a cache every step of a count is written.
STREAMS = ["processing.guarantee=exactly_once_v2", "statestore.cache.max.bytes=0", "replication.factor=-1"]
checks = Checks("link_cut_over")


class Load(threading.Thread):
    """For a with statement. Writes transactions to all partitions, and aborts every fourth. Each line has a word of its own, and one that
    others have. The list gets place, offset and value of those that are committed."""

    def __init__(self, site, written):
        super().__init__(daemon=True)
        self.site, self.written = Site(site.folder, site.brokers), written
        self.is_over, self.error = threading.Event(), None

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        self.join()
        if self.error:
            raise self.error

    def run(self):
        try:
            writer = self.site.producer("writer")
            self.site.ledger.unique = self.next_line
            for turn in range(sys.maxsize):
                entries = [(place, entry) for place in PLACES for entry in writer.send(place, ["key"])]
                writer.end(commit=turn % 4 != 3)
                self.written += [(place, entry["offset"], entry["value"]) for place, entry in entries if turn % 4 != 3]
                if self.is_over.wait(0.1):
                    return
        except Fault as fault:
            self.error = fault

    def next_line(self, _):
        self.site.ledger.serial += 1
        return f"n{len(self.written)}.{self.site.ledger.serial} a{self.site.ledger.serial % 7}"

    def write_more(self):
        wanted = len(self.written) + 10 * PARTITIONS
        eventually(lambda: self.error or len(self.written) >= wanted, PATIENCE_SECONDS, what="the producer makes progress")


def read_committed(site, topic):
    """By kcat, which reads every codec."""
    done = subprocess.run(["kcat", "-b", site.addresses, "-C", "-t", topic, "-e", "-q", "-Xisolation.level=read_committed",
                           "-Xfetch.wait.max.ms=20", "-f", "%p %o %T %k %s\\n"],
                          capture_output=True, text=True, timeout=SECONDS, check=True)
    return sorted(done.stdout.splitlines())


class Applications:
    """The consumers and the Streams application. They move as a team moves them: they are stopped, and started with another address."""

    def __init__(self, stack, folder, jars, franz):
        classes = compiled(jars, folder, "LinkReaders", "WordCount")
        java = java_readers(stack, folder, classes, ["lines"], "classic=classic", "modern=consumer")
        self.readers = {"classic": java, "modern": java, "franz": franz,
                        "librdkafka": rdkafka_reader(stack, folder, "librdkafka", "lines")}
        self.state = folder / "state"
        self.streams = Program(stack, folder, "streams", lambda addresses: [
            *java_command(classes, "WordCount", kafka_logging(folder), *SMALL_JVM), addresses, "lines", "counts", self.state, *STREAMS,
            "session.timeout.ms=6000", "heartbeat.interval.ms=1000"])
        self.programs = {*self.readers.values(), self.streams}

    def start(self, site):
        """The counts have to come from the copy of the changelog."""
        shutil.rmtree(self.state, ignore_errors=True)
        for program in self.programs:
            program.start(site.addresses)

    def stop(self):
        for program in self.programs:
            program.stop()

    def await_lines(self, site, lines):
        """Waits for the last of these lines in each partition. Whether others are missing is for the check."""
        last = {place: (place, offset, value) for place, offset, value in lines}.values()
        for name, program in self.readers.items():
            eventually(lambda name=name, program=program: set(program.records(name)) >= set(last), SECONDS, 0.5, what=f"{name} catches up")
        words = {value.split()[0] for _, _, value in last}
        eventually(lambda: {line.split()[4] for line in read_committed(site, "counts")} >= words, SECONDS, 1, what="Streams catches up")

    def check(self, site, written, when):
        self.await_lines(site, written)
        for name, program in self.readers.items():
            found = sorted(program.records(name), key=lambda record: record[0])
            lost, extra = (sorted(collections.Counter(a) - collections.Counter(b)) for a, b in ((written, found), (found, written)))
            checks.check(f"{when}: the group {name} has read each of {len(written)} records once, in order", found == sorted(written),
                         f"it has lost {shorten(lost)}, and has also read {shorten(extra)}")
        steps = collections.Counter(word for _, _, value in written for word in value.split())
        wanted = sorted(f"{word} {step + 1}" for word, count in steps.items() for step in range(count))
        eventually(lambda: len(read_committed(site, "counts")) >= len(wanted), SECONDS, 1, what="Streams has written all counts")
        checks.equal(f"{when}: Streams has counted each of {len(wanted)} words once",
                     sorted(line.split(" ", 4)[4] for line in read_committed(site, "counts")), wanted)


def cut_over(link, applications, written):
    old, new = link.source, link.target
    for topic in "lines", "counts":
        old.create(topic, PARTITIONS)
    link.create("lines|counts|count-lines-.*", "--groups", ".*")
    with Load(old, written) as load:
        applications.start(old)
        load.write_more()
        applications.await_lines(old, list(written))
        applications.stop()
        load.write_more()
        link.wait(lambda: sum(name.startswith("count-lines-") for name in new.topics()) == 2, "the link has found the topics of Streams")
    behind = [old.offset(place) - old.committed(group)[place] for group in applications.readers for place in PLACES]
    checks.check("every group is behind when it moves", min(behind) > 10, behind)
    with subprocess.Popen(link.command("promote")) as promotion:
        # The producer moves at once, and has to wait for the promotion.
        link.wait(lambda: link.topic("lines")["state"] != "mirroring", "the promotion begins")
        with Load(new, written) as load:
            checks.equal("the promotion succeeds", promotion.wait(SECONDS), 0)
            applications.start(new)
            load.write_more()
            applications.await_lines(new, list(written))
    applications.check(new, written, "after the cut-over")


def go_back(link, applications, written):
    old, new = link.source, link.target
    applications.stop()
    with Load(new, written) as load:
        load.write_more()
    link.wait(lambda: not new.router.call(("group", "count-lines"), "DescribeGroups", 5, groups=["count-lines"])["groups"][0]["members"],
              "the session of Streams ends, which does not leave its group")
    link.run("copy-back")
    for topic in "lines", "counts":
        checks.equal(f"the old cluster has the records of {topic} at the same offsets",
                     read_committed(old, topic), read_committed(new, topic))
    for group in *applications.readers, "count-lines":
        checks.equal(f"and the offsets of {group}", old.committed(group), new.committed(group))
    applications.start(old)
    with Load(old, written) as load:
        load.write_more()
    applications.check(old, written, "after the way back")


def main(binaries, kind="kafka"):
    require("kcat")
    jars, streams_jars = kafka_4_jars(), java_jars("kafka-streams", KAFKA_4_VERSION)
    with tempfile.TemporaryDirectory(prefix="link-") as name, contextlib.ExitStack() as stack:
        folder = pathlib.Path(name)
        if None in (jars, streams_jars) or (franz := go_reader(stack, folder, "franz", "lines")) is None:
            print("skipped: it needs Apache Kafka, Kafka Streams and Go")
            return SKIPPED
        old = kraft_site(stack, jars, folder / "old") if kind == "kafka" else millrace_site(stack, binaries, folder / "old", 1, FEATURES)
        link = Link(binaries, "old", old.start(), millrace_site(stack, binaries, folder / "new", 3, FEATURES).start())
        applications, written = Applications(stack, folder, streams_jars, franz), []
        try:
            cut_over(link, applications, written)
            go_back(link, applications, written)
        except (AssertionError, subprocess.SubprocessError):
            checks.check("the test comes to its end", False, traceback.format_exc(-3))
        if checks.failures:
            print(*(f"--- {log.name}:\n{log.read_text()[-2000:]}" for log in folder.glob("*.log")), link.target.report(), sep="\n")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
