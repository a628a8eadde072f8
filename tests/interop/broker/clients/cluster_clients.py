#!/usr/bin/env python3
"""Clients of others on three brokers and three coordinators, each as a pipe: lines are written to a topic and read by a group, while a
broker is lost and comes back. The client's programs go on, and no line is missing.

Usage: cluster_clients.py BIN CLIENT…, with names from CLIENTS. What cannot be had on this machine is skipped; exit 77 when all is.
"""
import collections
import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import shutil
import subprocess
import sys
from typing import Callable

from harness.ensemble import Ensemble
from harness.kafka_cluster import PARTITIONS, Cluster
from harness.kafka_servers import Checks, kafka_logging, shorten
from harness.paths import CLIENT_SOURCES, HARNESS, OLD_KAFKA_PYTHON, SUPPORT
from harness.unchecked import report_unchecked
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED, java_command, java_jars

LINES = 200
PATIENCE_SECONDS = 120  # JVMs take long to start on a busy machine


def missing_lines(printed, written):
    return set(written) - set(printed)


def missing_messages(printed, written):
    """rsyslog ends its JSON with a newline, to which the consumer adds one."""
    return missing_lines([json.loads(row)["message"] for row in printed if row], written)


def missing_words(printed, written):
    """Counts may be higher than they should: it is at least once."""
    counts = dict(row.split() for row in printed)
    wanted = collections.Counter(word for line in written for word in line.split())
    return {word for word, count in wanted.items() if int(counts.get(word, 0)) < count}


def look_at_lag(cluster, checks, pipe):
    def lag():
        """The sum of the column; None while a partition has no number there."""
        shown = cluster.tool("kafka-consumer-groups.sh", "--describe", "--group", pipe.name).stdout
        heading, *rows = [line.split() for line in shown.splitlines() if line.strip()] or [[]]
        values = [row[heading.index("LAG")] for row in rows if "LAG" in heading]
        return sum(map(int, values)) if values and all(value.isdigit() for value in values) else None

    def comes_to(wanted):
        return holds_within(lambda: lag() == wanted, PATIENCE_SECONDS, 0.1)

    checks.check(f"{pipe.name}: the group comes to have no lag", comes_to(0), lag())
    pipe.stop(pipe.processes.pop())
    pipe.write()
    checks.check(f"{pipe.name}: without its reader the lag is what was written", comes_to(LINES), lag())
    pipe.start(pipe.commands[-1])


@dataclasses.dataclass
class Client:
    """Programs, of which the first one gets the lines, on its standard input or from the file source, and the last one prints what came
    of them. files: what lies in their folder. topics: what the names end with that begin with the client's. missing: what was written and
    is not in what was printed. also: one more check."""
    programs: tuple
    source: str = None
    files: dict = dataclasses.field(default_factory=dict)
    topics: tuple = ("",)
    missing: Callable = missing_lines
    also: Callable = None


CONSOLE_PRODUCER = ("kafka.tools.ConsoleProducer --bootstrap-server {brokers} --topic {topic} --request-required-acks -1 "
                    "--message-send-max-retries 1000")
CONSOLE_CONSUMER = "--bootstrap-server {brokers} --topic {topic} --group {topic} --from-beginning"
CLIENTS = {
    "kcat": Client(("kcat {brokers} {topic}", "kcat {brokers} {topic} {topic}")),
    "kafka-python": Client(("kafka-python {brokers} {topic}", "kafka-python {brokers} {topic} {topic}")),
    "confluent-kafka": Client(("confluent-kafka {brokers} {topic}", "confluent-kafka {brokers} {topic} {topic}")),
    "kafkajs": Client(("kafkajs {brokers} {topic}", "kafkajs {brokers} {topic} {topic}")),
    "console-3.9": Client((f"java-3.9 {CONSOLE_PRODUCER}", f"java-3.9 org.apache.kafka.tools.consumer.ConsoleConsumer {CONSOLE_CONSUMER}")),
    "console-2.8": Client((f"java-2.8 {CONSOLE_PRODUCER}", f"java-2.8 kafka.tools.ConsoleConsumer {CONSOLE_CONSUMER}")),
    "streams": Client(("kcat {brokers} {topic}", "java-streams {sources}/WordCount.java {brokers} {topic} {topic}-counts {folder}",
                       "kcat {brokers} {topic}-counts {topic}"), topics=("", "-counts"), missing=missing_words),
    "connect": Client(("java-streams org.apache.kafka.connect.cli.ConnectStandalone worker source sink", "tail -n +1 -F {folder}/sunk"),
                      source="lines", files={
        "worker": """
bootstrap.servers={brokers}
listeners=http://127.0.0.1:0
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
plugin.discovery=service_load
offset.storage.file.filename={folder}/offsets
offset.flush.interval.ms=500
""",
        "source": "name=source\nconnector.class=FileStreamSource\nfile={folder}/lines\ntopic={topic}\n",
        "sink": "name=sink\nconnector.class=FileStreamSink\nfile={folder}/sunk\ntopics={topic}\n"}),
    # The pipeline for logs of the tutorials: a file that grows, a topic, a group that gets JSON.
    "rsyslog": Client(("rsyslogd -n -f {folder}/rsyslog.conf -i {folder}/pid", f"kafka-console-consumer.sh {CONSOLE_CONSUMER}"),
                      source="app.log", missing=missing_messages, also=look_at_lag, files={"rsyslog.conf": """
global(workDirectory="{folder}")
module(load="imfile")
module(load="omkafka")
template(name="json" type="list" option.jsonf="on") {{
  property(outname="message" name="msg" format="jsonf")
  property(outname="host" name="hostname" format="jsonf")
  property(outname="program" name="programname" format="jsonf")
}}
input(type="imfile" file="{folder}/app.log" tag="app:" ruleset="kafka")
ruleset(name="kafka") {{
  action(type="omkafka" broker="{brokers}" topic="{topic}" template="json" confParam=["acks=all"] resubmitOnFailure="on")
}}
"""}),
}


def package(client, variable, *command):
    """The start of a command that finds this client's package, or None."""
    found = subprocess.run([SUPPORT / "client_packages.sh", client], stdout=subprocess.PIPE, text=True)
    return ["env", f"{variable}={found.stdout.strip()}", *command] if found.returncode == 0 else None


def start_of(program):
    """What the first word of a program in CLIENTS stands for; None when it cannot be had."""
    lines = HARNESS / "kafka_lines.py"
    match program:
        case "kcat":
            return [sys.executable, lines, program] if shutil.which("kcat") else None
        case "kafka-python":
            return [OLD_KAFKA_PYTHON, lines, program]
        case "confluent-kafka":
            return package(program, "PYTHONPATH", sys.executable, lines, program)
        case "kafkajs":
            return package(program, "NODE_PATH", "node", CLIENT_SOURCES / "kafka_lines.js")
        case "java-3.9" | "java-2.8" | "java-streams":
            jars = java_jars(*{"java-3.9": ("kafka",), "java-2.8": ("kafka", "2.8.2"), "java-streams": ("kafka-streams",)}[program])
            return jars and java_command(jars, "-Dlog4j.configuration=file:{folder}/log4j.properties")
        case _:
            return [program] if shutil.which(program) else None


def commands_of(name):
    commands = []
    for text in CLIENTS[name].programs:
        program, *words = text.split()
        start = start_of(program)
        if start is None:
            report_unchecked(f"{name}, which is not available here")
            return None
        commands.append([*start, *words])
    return commands


class Pipe:
    """The running programs of a client. For a with statement."""

    def __init__(self, cluster, name, commands):
        self.name = name
        self.client = CLIENTS[name]
        self.folder = cluster.folder / name
        self.folder.mkdir()
        kafka_logging(self.folder)
        self.facts = {"brokers": cluster.addresses, "topic": name, "folder": self.folder, "sources": CLIENT_SOURCES}
        for file, text in self.client.files.items():
            (self.folder / file).write_text(self.fill(text))
        self.commands = [[self.fill(word) for word in command] for command in commands]
        self.processes = []
        self.source = None
        self.written = []

    def fill(self, text):
        return str(text).format_map(self.facts)

    def __enter__(self):
        if self.client.source:
            self.source = open(self.folder / self.client.source, "ab")
        for command in self.commands:
            self.start(command)
        return self

    def start(self, command):
        stdin = subprocess.DEVNULL if self.source else subprocess.PIPE
        with open(self.folder / "errors", "ab") as errors, open(self.folder / "printed", "ab") as printed:
            self.processes.append(subprocess.Popen(command, stdin=stdin, stdout=printed if command is self.commands[-1] else errors,
                                                   stderr=errors, cwd=self.folder))
        self.source = self.source or self.processes[0].stdin

    def __exit__(self, *_):
        with contextlib.suppress(BrokenPipeError):
            self.source.close()
        for process in self.processes:
            self.stop(process)

    def stop(self, process):
        process.terminate()
        try:
            process.wait(20)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()

    def write(self):
        lines = [f"line {number}" for number in range(len(self.written), len(self.written) + LINES)]
        self.written += lines
        self.source.write("".join(line + "\n" for line in lines).encode())
        self.source.flush()

    def missing(self):
        *whole, _ = (self.folder / "printed").read_text(errors="replace").split("\n")
        return self.client.missing(whole, self.written)

    def all_read(self):
        return holds_within(lambda: not self.missing(), PATIENCE_SECONDS, 0.05)

    def finish(self):
        """Ends the lines. Whether a program that reads its standard input ends in order then, and each other one still runs."""
        self.source.close()
        if not self.client.source and self.processes[0].wait(PATIENCE_SECONDS) != 0:
            return False
        return all(process.poll() in (None, 0) for process in self.processes)

    def report(self):
        return f"missing: {shorten(self.missing())}\n{(self.folder / 'errors').read_text(errors='replace')[-3000:]}"


def drill(cluster, checks, name, commands, broker, how):
    for ending in CLIENTS[name].topics:
        made = cluster.topics("--create", "--topic", name + ending, "--partitions", str(PARTITIONS), "--replication-factor", "3")
        checks.check(f"{name}{ending}: a topic with three replicas is made", made.returncode == 0, made.stdout + made.stderr)
    with Pipe(cluster, name, commands) as pipe:
        pipe.write()
        if not checks.check(f"{name}: what is written is read", pipe.all_read(), pipe.report()):
            return
        pipe.write()
        getattr(broker, how)()
        pipe.write()
        checks.check(f"{name}: also with the {how} of broker {broker.id}", pipe.all_read(), pipe.report())
        broker.start()
        if pipe.client.also:
            pipe.client.also(cluster, checks, pipe)
        pipe.write()
        checks.check(f"{name}: and when it is back", pipe.all_read(), pipe.report())
        checks.check(f"{name}: its programs are content", pipe.finish(), pipe.report())
    checks.check(f"{name}: all are in sync again", cluster.in_sync(name, cluster.all), cluster.partitions(name))


def main(binaries, *names):
    os.environ["PATH"] = f"{binaries}:{os.environ['PATH']}"
    clients = {name: commands for name in names if (commands := commands_of(name))}
    if not clients:
        return SKIPPED
    checks = Checks("cluster_clients")
    losses = itertools.cycle([(0, "kill"), (1, "stop"), (2, "kill"), (0, "stop"), (1, "kill"), (2, "stop")])
    with Ensemble(["ours"] * 3, pathlib.Path(binaries) / "millrace-coordinator") as ensemble, \
            Cluster(binaries, ensemble.folder, ["zookeeper.session.timeout.ms=2000"], zookeeper=ensemble) as cluster:
        cluster.start()
        for (name, commands), (number, how) in zip(clients.items(), losses):
            drill(cluster, checks, name, commands, cluster.brokers[number], how)
            if checks.failures:
                print(cluster.report())
                break
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
