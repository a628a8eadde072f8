#!/usr/bin/env python3
"""`millrace produce` and `millrace consume` against a real broker and a schema registry.

Usage: record_commands.py BIN
"""
import base64
import contextlib
import json
import os
import pathlib
import pty
import subprocess
import sys

from harness import rdkafka
from harness.kafka_servers import Checks, pair
from harness.servers.registry_process import Registry, avro_record
from harness.waiting import eventually

NOON = 1_769_860_800_000  # 2026-01-31T12:00:00Z
HOUR = 3_600_000


def lines(records):
    return "".join(json.dumps(record, ensure_ascii=False) + "\n" for record in records)


class Commands(Checks):
    def __init__(self, binaries, address):
        super().__init__("record_commands")
        self.binaries, self.address = binaries, address

    def words(self, line, *more):
        return [self.binaries / "millrace", *line.split(), *more, "--bootstrap-server", self.address]

    def run(self, line, *more, stdin="", stdout=subprocess.PIPE):
        data = stdin.encode() if isinstance(stdin, str) else stdin
        return subprocess.run(self.words(line, *more), input=data, stdout=stdout, stderr=subprocess.PIPE, timeout=30)

    def out(self, line, *more, stdin=""):
        done = self.run(line, *more, stdin=stdin)
        assert done.returncode == 0, (line, more, done.returncode, done.stderr)
        return done.stdout.decode("utf-8", "surrogateescape")

    def create(self, topic, more=""):
        self.out(f"kafka-topics --create --topic {topic} --config retention.ms=-1 {more}")

    def prints(self, line, wanted, *more):
        self.equal(" ".join([line, *more]), self.out(line, *more).split(), wanted.split())

    def refuses(self, line, status, text, *more, **streams):
        done = self.run(line, *more, **streams)
        self.check(f"{line} says: {text}", done.returncode == status and text in done.stderr.decode(), done)

    def records(self, topic):
        found = map(json.loads, self.out(f"consume {topic} -e --json").split("\n")[:-1])
        return [{name: value for name, value in record.items() if name not in ("topic", "offset")} for record in found]


def check_ranges(cli):
    cli.create("hours")
    cli.prints("consume hours -o -3 -e", "")
    cli.out("produce hours --json", stdin=lines({"value": n, "timestamp": NOON + n * HOUR} for n in range(6)))
    for options, wanted in {"-e": "012345", "-o -3 -e": "345", "-o -9 -e": "012345", "-o end -e": "", "-o 99 -e": "", "-o +4:end": "45",
                            "-o 1:3": "12", "-n 2": "01", "-o beginning -c1 -q": "0", f"-o s@{NOON + 1} -o e@{NOON + 3 * HOUR}": "12",
                            "-o @2026-01-31T13:00:00Z:2h": "12", "--since 2026-01-31T17:00:00+01:00 -e": "45", "--since 2099-01-01 -e": "",
                            "-o -2 --until 2026-01-31T15:00:00Z": "12", "--filter value>2 -n 2": "34", "--grep 4 -e": "4",
                            "-g g -n 2": "01", "-g g -o :4": "23", "-g g -e": "45", "-G g -e": ""}.items():
        cli.prints(f"consume hours {options}", " ".join(wanted))
    cli.prints("consume --topic hours --from-beginning --max-messages 1 --property print.offset=true", "Offset:0 0")
    for options, text in {"-o last": "--offset last", "-o 3:1": "before the start", "--since 5": "1h30m", "-o 1 --since 1h": "already",
                          "-p x": "0,2", "-f %z": "%z", "--filter value>": "--filter", "-g g -o -3": "seek", "-J -K:": "only one"}.items():
        cli.refuses(f"consume hours {options}", 2, text)
    cli.refuses("consume hours --filter header.a", 2, "--filter")
    cli.refuses("consume hours -o 99 -e", 0, "no offset 99")
    cli.refuses("consume hours -p 1", 1, "no partition 1")
    cli.refuses("consume huors", 1, "did you mean hours?")
    cli.check("reading creates no topic", "huors" not in cli.out("kafka-topics --list"))


def check_gaps(cli):
    cli.create("txn")
    producer = rdkafka.Producer(cli.address, "id")
    for numbers, end in (range(9), producer.commit), ([9], producer.commit), (range(10, 50), producer.abort):
        producer.begin("txn", 1, numbers)
        end()
    producer.begin("txn", 1, [50])
    cli.prints("consume txn -o -3 -e", "7 8 9")
    for end in "-e", "-o 1:99", "--until 2099-01-01":
        cli.refuses(f"consume txn {end}", 0, "open transaction")
    cli.prints("consume txn -o -3 -e --isolation-level read_uncommitted", "48 49 50")
    cli.create("compact", "--config cleanup.policy=compact --config segment.ms=1000 --config min.cleanable.dirty.ratio=0")
    for keys, time in ("abc" + "d" * 50, NOON), ("e", NOON + HOUR):
        cli.out("produce compact -J", stdin=lines({"key": key, "value": key, "timestamp": time} for key in keys))
    eventually(lambda: cli.out("consume compact -e").split() == list("abcde"), pause=0.1)
    cli.prints("consume compact -o -3 -e", "c d e")
    cli.prints("consume compact -o 2:20", "c")
    cli.refuses("produce compact", 1, "from line 1", stdin="no key\n")


def check_round_trip(cli):
    every_byte = base64.b64encode(bytes(range(256))).decode()
    headers = [{"key": "h", "value": ""}, {"key": "h", "value": None}, {"key": "", "value_base64": "/w=="}]
    records = [{"partition": 2, "timestamp": NOON, "headers": [], **parts} for parts in (
        {"key": None, "value": ""}, {"key": "", "value": None, "headers": headers}, {"key": "ü", "value": '{"a": 1.0}\r\n\u2028'},
        {"key_base64": "AAAAAAE=", "value_base64": every_byte})]
    for topic in "a", "b":
        cli.create(topic, "--partitions 3")
    cli.out("produce a --json", stdin=lines(records))
    saved = cli.out("consume a -e --json")
    cli.out("produce b --json -z zstd", stdin=saved)
    cli.equal("a copy has the same records", cli.records("b"), records)
    cli.equal("a pipe gets the bytes", cli.run("consume b -o -1 -e -f %s").stdout, bytes(range(256)))
    cli.refuses("produce narrow --json", 0, "placed by their keys", stdin=saved)
    cli.equal("produce counts", cli.out("produce a -p1 -K: -k z -H a=1 -H a:2 -Z", stdin="k:v:w\n\n"), "Produced 2 records to a.\n")
    cli.prints("consume a b -p 0,1 -eZ", "a 1 0 k v:w a=1,a=2 a 1 1 z NULL a=1,a=2", "-f", r"%t %p %o %k %s %h\n")


def check_saved_lines(cli):
    record = {"key": "k", "value": "上😀", "headers": [{"key": "h", "value": "1"}]}
    two = lines([record] * 2)
    export = {"offset": 0, "key": {"base64": "aw=="}, "value": {"text": "上😀"}, "headers": [{"key": "h", "value": {"text": "1"}}]}
    for name, data in {"windows": two.replace("\n", "\r\n \r\n").encode("utf-8-sig"), "utf16": (two * 3000).encode("utf-16"),
                       "array": json.dumps([record] * 2), "indented": json.dumps([record] * 2, indent=2), "console": lines([export] * 2),
                       "kcat": lines([{"ts": 1, "key": "k", "payload": "上😀", "headers": ["h", "1"]}] * 2)}.items():
        cli.create(name)
        cli.out(f"produce {name} --json", stdin=data)
        cli.prints(f"consume {name} -e", "k上😀h=1 " * (6000 if name == "utf16" else 2), "-f", r"%k%s%h\n")
    bad = ['{"value":', '{"vaule":1}', '{"offset":1}', '{"value":1,"value":2}', '{"value_base64":"*"}', '{"value":1,"partition":7}',
           "7", "{", '{"value":1,"timestamp":"x"}', '{"value":1,"headers":["a"]}', '{"value":"\xe9"}', '{"value":1}\0',
           f'{{"value":"{"x" * 2**20}"}}']
    for line in bad:
        cli.refuses("produce bad --json", 1, "line 3", stdin=f'{{"value":"before"}}\n\n{line}\n{{"value":"after"}}\n'.encode("latin-1"))
    cli.prints("consume bad -e", "before " * len(bad))
    cli.refuses("produce bad --json", 1, "inside an array", stdin='[\n{"value":1},\n')
    cli.refuses("produce bad --json", 0, "not seconds", stdin=lines([{"value": 1, "timestamp": NOON // 1000}]))
    cli.out("produce kept", stdin="a\rb\r\n")
    cli.out("produce kept -J", stdin=lines([{**export, "key": "k"}, {**export, "value": {"base64": "", "n": 1}}]))
    cli.equal("values stay whole", cli.out("consume kept -e"), 'a\rb\n{"text":"上😀"}\n{"base64":"","n":1}\n')


def check_slow_reader(cli):
    cli.create("slow", "--partitions 2")
    for partition in 0, 1:
        cli.out(f"produce slow -p {partition}", stdin=("x" * 200_000 + "\n") * 3)
    cli.prints("consume slow -n 4 -X fetch.max.bytes=1", "0 1 0 1", "-f", r"%p\n")
    for partition, end, status, text in (0, "-e", 1, b"out of range"), (1, "-n 2", 0, b"no longer has offset 1"):
        words = cli.words(f"consume slow -p {partition} -X fetch.max.bytes=1 {end}")
        with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            process.stdout.read(1)
            cli.out("kafka-delete-records --offset-json-file /dev/stdin",
                    stdin=json.dumps({"partitions": [{"topic": "slow", "partition": partition, "offset": 2}]}))
            errors = process.communicate()[1]
        cli.check(f"records that are deleted during consume {end} are reported", process.returncode == status and text in errors, errors)


def check_outputs(cli):
    text = "\x1b[2J\x07\x7f\x9b\u202e"
    cli.out("produce controls --json", stdin=lines([{"key": text, "value": text, "headers": {text: text}}]))
    for options in "", r"-f %k%h\n", "--json":
        ours, theirs = pty.openpty()
        cli.run(f"consume controls -e {options}", stdout=theirs)
        os.close(theirs)
        with open(ours, encoding="utf-8") as terminal:
            shown = terminal.readline().strip()
        cli.check(f"a terminal gets no control characters {options}", shown.isprintable() and "[2J" in shown, repr(shown))
    cli.equal("its JSON still has them", json.loads(shown)["value"], text)
    for topic in "hours", "utf16":
        with subprocess.Popen(cli.words(f"consume {topic} -J"), stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            process.stdout.readline()
            process.stdout.close()
            cli.equal(f"a closed pipe ends the reading of {topic}", (process.stderr.read(), process.wait()), (b"", 0))
    with open("/dev/full", "wb") as full:
        cli.refuses("consume hours -e -g full", 1, "Unable to write", stdout=full)
    cli.prints("consume hours -n 1 -g full", "0")


def check_schemas(cli, registry):
    option = f"--registry {registry.url}"
    schema = avro_record("Order", {"name": "total", "type": ["null", "int"]})
    eventually(lambda: registry.call("POST /subjects/orders-value/versions", {"schema": schema})[0] == 200)
    cli.refuses(f"produce orders --schema-id topic {option}", 1, "line 3", stdin=lines({"total": n} for n in (5, 500, "x")))
    cli.prints(f"consume orders -e {option} --filter value.total>100", '{"total":500}')
    saved = cli.out(f"consume orders -e --json {option}")
    cli.equal("JSON has the decoded value", json.loads(saved.split()[0])["value_decoded"], {"total": 5})
    cli.out("produce copy --json", stdin=saved)
    cli.equal("a copy has the encoded bytes", cli.records("copy"), cli.records("orders"))
    registry.stop()
    cli.refuses(f"consume orders -e {option}", 1, "--raw")
    cli.equal("--raw needs no registry", cli.out(f"consume orders -n 1 --raw {option}"), "\0\0\0\0\1\2\n\n")


def main(binaries):
    settings = ["log.cleaner.backoff.ms=50", "group.initial.rebalance.delay.ms=0", "transaction.state.log.min.isr=1",
                *(f"{topic}.{key}=1" for topic in ("offsets.topic", "transaction.state.log")
                  for key in ("num.partitions", "replication.factor"))]
    with contextlib.ExitStack() as stack:
        folder, _, broker = stack.enter_context(pair(binaries / "millrace-coordinator", binaries / "millrace-broker", "records", settings))
        cli = Commands(binaries, broker.address)
        for check in check_ranges, check_gaps, check_round_trip, check_saved_lines, check_slow_reader, check_outputs:
            check(cli)
        check_schemas(cli, Registry(stack, binaries, folder, broker.address))
    return cli.exit_code()


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve()))
