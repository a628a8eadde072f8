#!/usr/bin/env python3
"""Types the same lines into Java's tools and into ours, against our servers, and compares output and exit code.

Usage: cli_differential.py BIN_DIRECTORY. Exit 77 (skipped) without a JDK or Maven. Names that begin with "@" are those of one
side: each side has topics and nodes of its own. Java's log lines and stack traces are not compared: every line that ours prints
on standard error must stand somewhere in Java's.
"""
import pathlib
import re
import sys
import tempfile

from harness.cli_runs import BIN
from harness.clients.tool_comparison import LOGBACK, Comparison, run_ours
from harness.free_port import free_port
from harness.java_tools import JavaTools
from harness.kafka_servers import Checks, kafka_jars, pair
from harness.zk_servers import SKIPPED, java_jars

LOG4J = "log4j.rootLogger=ERROR, out\nlog4j.appender.out=org.apache.log4j.ConsoleAppender\n" \
        "log4j.appender.out.target=System.err\nlog4j.appender.out.layout=org.apache.log4j.PatternLayout\n" \
        "log4j.appender.out.layout.ConversionPattern=%m%n\n"


def topic_blocks(text):
    """Java describes topics in no order."""
    return sorted(re.split(r"(?m)^(?=Topic: )", text))


def compare_topics(same):
    same("--create", "--topic", "@a")
    same("--create", "--topic", "@a")
    same("--create", "--topic", "@a", "--if-not-exists")
    same("--create", "--topic", "@b.c_d", "--partitions", "2", "--replication-factor", "1", "--config", "retention.ms=1000",
         "--config", "cleanup.policy=compact")
    same("--create", "--topic", "@b_c.d")
    same("--create", "--topic", "@wide", "--replication-factor", "3")
    same("--create", "--topic", "@x", "--replication-factor", "0")
    same("--create", "--topic", "@x", "--partitions", "0")
    same("--create", "--topic", "@x", "--partitions", "-1")
    same("--create", "--topic", "@x", "--partitions", "abc")
    same("--create", "--topic", "@bad topic")
    same("--create", "--topic", ".")
    same("--create", "--topic", "@" + "y" * 250)
    same("--create", "--topic", "@x", "--config", "foo=bar")
    same("--create", "--topic", "@x", "--config", "retention.ms=bar")
    same("--create", "--topic", "@x", "--config", "retention.ms")
    same("--create", "--topic", "@three", "--replica-assignment", "0,0,0")
    same("--create", "--topic", "@x", "--replica-assignment", "0:0")
    same("--create", "--topic", "@x", "--replica-assignment", "0:x")
    same("--create", "--topic", "@x", "--replica-assignment", "0:2,0")
    same("--create", "--topic", "@x", "--replica-assignment", "0", "--partitions", "2")
    same("--create", "--topic", "@x", "--if-exists")
    same("--create")
    same("--create", "--topic")
    same("--create", "--list")
    same()
    same("--list", "--topic", "@.*")
    same("--list", "--topic", "@a,@b.c_d")
    same("--list", "--topic", "@nope")
    same("--list", "--topic", "[")
    # On standard error or on standard output, as the option goes.
    same("--list", "--topic", "a", "--topic", "b", out=lambda text: "")
    same("--list", "--partitions", "3")
    same("--list", "--command-config", "/does/not/exist", code=1)
    same("--describe", "--topic", "@.*", out=topic_blocks)
    same("--describe", "--topic", "@nope")
    same("--describe", "--topic", "@nope", "--if-exists")
    same("--describe", "--topic", "@.*", "--topics-with-overrides", out=topic_blocks)
    same("--describe", "--topic", "@.*", "--at-min-isr-partitions", "--unavailable-partitions",
         out=lambda text: sorted(text.splitlines()))
    same("--describe", "--topic", "@.*", "--under-replicated-partitions")
    same("--describe", "--topics-with-overrides", "--unavailable-partitions")
    same("--alter", "--topic", "@a", "--partitions", "3")
    same("--alter", "--topic", "@a", "--partitions", "3")
    same("--alter", "--topic", "@a", "--partitions", "2")
    same("--alter", "--topic", "@a", "--partitions", "0")
    same("--alter", "--topic", "@a", "--partitions", "5", "--replica-assignment", "0,0,0,0,0")
    same("--describe", "--topic", "@a")
    same("--alter", "--topic", "@a")
    same("--alter", "--topic", "@a", "--config", "retention.ms=5")
    same("--alter", "--topic", "@nope", "--partitions", "3")
    same("--alter", "--topic", "@nope", "--partitions", "3", "--if-exists")
    same("--delete", "--topic", "@three")
    same("--delete", "--topic", "@three")
    same("--delete", "--topic", "@three", "--if-exists")
    same("--delete", "--topic", "@(a|b.*)")
    # What is not there ends with 2, where Java's tool has 1 for that too.
    same("--lisst", code=2)
    same("--delete-config", "x", "--alter", "--topic", "@a", "--partitions", "3", code=1)
    same("--create", "--topic", "@blank", "--config", "retention.ms= 604800000")
    same("--create", "--topic", "@x", "--config", "a=b=c")
    same("--describe", "--topic", "@(?!a$)b\\w++")
    same("--list", "--topic", "@[a-z&&[^c]]lank")


def compare_producers(same):
    same("--topic", "@m", stdin="one\ntwo\n\nno newline")
    same("--topic", "@m", stdin="a\r\nb\n")
    same("--topic", "@m", "--property", "parse.key=true", "--property", "key.separator=:", stdin="k:v\nk2:\n:v3\n")
    same("--topic", "@m", "--property", "parse.key=true", "--property", "key.separator=:", stdin="k:v\nbad\n")
    same("--topic", "@m", "--property", "parse.key=true", "--property", "ignore.error=true", stdin="k\tv\nbad\n")
    same("--topic", "@m", "--property", "parse.key=true", "--property", "parse.headers=true", stdin="h1:v1,h2:v2\tk\tv\n")
    same("--topic", "@m", "--property", "parse.headers=true", stdin="none\n")
    same("--topic", "@m", "--property", "parse.headers=true", stdin="h1\tv\n")
    same("--topic", "@m", "--property", "parse.headers=true", "--property", "parse.key=true", "--property",
         "null.marker=NULL", stdin="NULL\tNULL\tNULL\nh:NULL\tk\tv\n")
    same("--topic", "@m", "--property", "parse.headers=true", "--property", "headers.delimiter=|", "--property",
         "headers.separator=;", "--property", "headers.key.separator==", stdin="h=v;h2=w|val\n")
    same("--topic", "@m", "--compression-codec", stdin="zipped\n")
    same("--topic", "@m", "--compression-codec", "zstd", "--batch-size", "10", "--sync", stdin="x\ny\n")
    same("--topic", "@m", "--request-required-acks", "1", "--message-send-max-retries", "1", "--max-block-ms", "9000",
         "--line-reader", "kafka.tools.ConsoleProducer$LineMessageReader", stdin="last\n")
    same("--topic", "@m", "--request-required-acks", "7", stdin="x\n", code=1)
    same("--topic", "@m", "--compression-codec", "foo", stdin="x\n", code=1)
    same("--topic", "@m", "--batch-size", "x", stdin="x\n", code=1)
    same("--topic", "@m", "--producer.config", "/does/not/exist", stdin="x\n", code=1)
    same("--topic", "@m", "--line-reader", "x.Y", stdin="x\n", code=2)
    same("--topic", "@m", "--bogus", stdin="x\n", code=2)
    same()


PROPERTIES = [word for name in ("key", "timestamp", "partition", "offset", "headers")
              for word in ("--property", f"print.{name}=true")]


def compare_consumers(same):
    everything = same("--topic", "@m", "--partition", "0", "--offset", "earliest", "--max-messages", "20", *PROPERTIES)
    assert everything[1].endswith("last\n"), everything
    same("--topic", "@m", "--from-beginning", "--max-messages", "2")
    same("--topic", "@m", "--partition", "0", "--offset", "15", "--max-messages", "2", "--property", "print.key=true",
         "--property", "print.headers=true", "--property", "headers.separator=|", "--property", "key.separator=~", "--property",
         "line.separator=;", "--property", "null.literal=<nil>")
    same("--topic", "@m", "--from-beginning", "--max-messages", "1", "--property", "print.value=false")
    same("--include", "@[m]", "--from-beginning", "--max-messages", "1")
    same("--whitelist", "@m", "--from-beginning", "--max-messages", "1", "--formatter",
         "kafka.tools.DefaultMessageFormatter")
    same("--topic", "@m", "--group", "@group", "--from-beginning", "--max-messages", "3")
    same("--topic", "@m", "--group", "@group", "--max-messages", "2", "--isolation-level", "read_committed")
    same("--topic", "@m", "--max-messages", "0")
    same("--topic", "@m", "--from-beginning", "--max-messages", "1", "--value-deserializer",
         "org.apache.kafka.common.serialization.LongDeserializer", code=1)
    for words in (["--offset", "1"], ["--partition", "0", "--offset", "-5"], ["--partition", "0", "--offset", "foo"],
                  ["--partition", "0", "--offset", "1", "--from-beginning"], ["--partition", "0", "--group", "g"],
                  ["--include", "x"], ["--topic", "again"],
                  ["--from-beginning", "--consumer-property", "auto.offset.reset=latest"]):
        same("--topic", "@m", *words)
    same("--include", "@m", "--partition", "0")
    same()
    for words in (["--isolation-level", "banana"], ["--consumer-property", "auto.offset.reset=banana"],
                  ["--max-messages", "x"], ["--timeout-ms", "x"], ["--partition", "x"],
                  ["--consumer-property", "group.id=a", "--group", "b"]):
        same("--topic", "@m", *words, code=1)
    same("--topic", "@m", "--bogus", code=2)
    same("--topic", "@m", "--formatter", "x.Y", code=2)


FORMATTERS = ("kafka.coordinator.group.GroupMetadataManager$OffsetsMessageFormatter",
              "kafka.coordinator.group.GroupMetadataManager$GroupMetadataMessageFormatter",
              "org.apache.kafka.tools.consumer.OffsetsMessageFormatter",
              "org.apache.kafka.tools.consumer.GroupMetadataMessageFormatter")


def shared(text):
    """Of data that both sides see, with the names of both."""
    return re.sub("jv-|mr-", "@", text)


def commits_of(group):
    """Both tools read all groups, and Java's adds one of its own with every run."""
    def records(text):
        return sorted(record for record in re.split(r"\n|(?<=})(?={)", shared(text)) if group in record)
    return records


def compare_formatters(same):
    for formatter in FORMATTERS:
        same("--topic", "__consumer_offsets", "--from-beginning", "--timeout-ms", "2000", "--formatter", formatter,
             out=commits_of("@group"), code=0)
    for kind in ("Double", "Float", "Long", "Integer", "Short", "UUID", "Bytes", "Boolean"):
        same("--topic", "@m", "--partition", "0", "--offset", "0", "--max-messages", "1", "--skip-message-on-error",
             "--value-deserializer", f"org.apache.kafka.common.serialization.{kind}Deserializer", out=lambda text: "", code=0)


def words_of(text):
    """Of tables whose rows Java's tools print in no order, or one behind the other."""
    return sorted(text.split())


def compare_elections(same):
    same("--election-type", "preferred", "--topic", "@m", "--partition", "0")
    same("--election-type", "UNCLEAN", "--topic", "@m", "--partition", "0")
    same("--election-type", "preferred", "--topic", "@nope", "--partition", "3")
    same("--election-type", "preferred", "--all-topic-partitions")
    same("--election-type", "preferred")
    same("--election-type", "preferred", "--topic", "@m")
    same("--election-type", "preferred", "--all-topic-partitions", "--partition", "1")
    same("--topic", "@m", "--partition", "0")


def compare_reassignments(same, folder):
    """On one broker every move is over at once, or nothing can begin."""
    def file(name, text):
        for prefix in ("jv-", "mr-"):
            (folder / f"{prefix}{name}").write_text(text.replace("@", prefix))
        return str(folder / f"@{name}")

    def moves(name, *rows):
        partitions = [f'{{"topic": "{topic}", "partition": {number}, "replicas": {replicas}}}' for topic, number, replicas in rows]
        return file(name, '{"version": 1, "partitions": [' + ", ".join(partitions) + "]}")

    stays = moves("stays.json", ("@m", 0, [0]))
    same("--execute", "--reassignment-json-file", stays)
    same("--execute", "--reassignment-json-file", stays, "--throttle", "100000")
    same("--list")
    same("--verify", "--reassignment-json-file", stays)
    same("--verify", "--reassignment-json-file", moves("other.json", ("@m", 0, [5]), ("@nope", 1, [0])), "--preserve-throttles")
    same("--cancel", "--reassignment-json-file", stays)
    same("--generate", "--topics-to-move-json-file", file("topics.json", '{"topics": [{"topic": "@m"}], "version": 1}'), "--broker-list", "0")

    def first_line(text):
        """Stack traces follow."""
        return text.split("\n")[0]

    for rows in ([("@m", 0, [7])], [("@nope", 0, [0])], [("@m", 0, [])], [("@m", 0, [0, 0])], [("@m", 0, [0]), ("@m", 0, [0])], []):
        same("--execute", "--reassignment-json-file", moves("wrong.json", *rows), out=first_line)
    same("--execute", "--reassignment-json-file", file("text.json", "moves"), out=lambda text: "")
    same("--execute")
    same("--list", "--verify")
    same("--list", "--throttle", "5")
    same("--generate", "--broker-list", "0")


def compare_quotas(comparison):
    """Only for entities that no client of this test is; each is removed again."""
    same = comparison.same
    keys = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"]
    for entity, count in ((["--user", "@a b"], 4), (["--client", "@c"], 2), (["--user-defaults", "--client", "@c"], 3)):
        same("--alter", *entity, "--add-config", ",".join(f"{key}={500 ** (n + 1)}" for n, key in enumerate(keys[:count])))
        same("--describe", *entity)
        same("--alter", *entity, "--delete-config", ",".join(keys[:count]))
    same("--alter", "--ip", "192.0.2.1", "--add-config", "connection_creation_rate=5")
    same("--describe", "--entity-type", "ips")
    run_ours("kafka-configs.sh", [*comparison.server_words, "--alter", "--ip", "192.0.2.1", "--delete-config", "connection_creation_rate"], "")
    for entity in (["--user", "@u"], ["--client", "@c"], ["--ip-defaults"]):
        same("--alter", *entity, "--add-config", "nope=1")
        same("--alter", *entity, "--delete-config", "nope")
    same("--alter", "--user", "@u", "--delete-config", "producer_byte_rate")
    same("--alter", "--user", "@u", "--add-config", "producer_byte_rate=1.5")
    same("--alter", "--user", "@u", "--add-config", "producer_byte_rate=much")
    same("--alter", "--entity-type", "users", "--add-config", "producer_byte_rate=1")
    same("--describe", "--entity-type", "users")


def compare_administration(comparison):
    groups = comparison("kafka-consumer-groups.sh")
    groups("--describe", "--group", "@group", out=words_of)
    groups("--describe", "--group", "@group", "--state")
    groups("--describe", "--group", "@group", "--members")
    groups("--describe", "--group", "@nope")
    groups("--list", "--state", "bogus")
    groups("--list", "--group", "g")
    # Java's tool names other options than it means.
    groups("--list", "--describe", code=1)
    groups("--describe", code=1)
    for scenario in (["--to-earliest"], ["--to-latest"], ["--shift-by", "-1"], ["--to-offset", "1"], ["--to-current"],
                     ["--to-datetime", "2020-01-01T00:00:00.000"], ["--by-duration", "P1DT1H"]):
        for end in ("--dry-run", "--export"):
            groups("--reset-offsets", "--group", "@group", "--topic", "@m", *scenario, end, out=words_of)
    groups("--reset-offsets", "--group", "@group", "--all-topics", "--to-earliest", "--execute", out=words_of)
    groups("--reset-offsets", "--group", "@group", "--topic", "@m", "--to-earliest", "--to-latest", out=lambda text: "", code=1)
    groups("--delete-offsets", "--group", "@group", "--topic", "@m", out=words_of)
    groups("--delete", "--group", "@group")
    groups("--delete", "--group", "@nope")
    configs = comparison("kafka-configs.sh")
    configs("--alter", "--topic", "@m", "--add-config", "retention.ms=86400000,cleanup.policy=[compact,delete]")
    configs("--describe", "--entity-type", "topics", "--entity-name", "@m")
    configs("--alter", "--entity-type", "topics", "--entity-name", "@m", "--delete-config", "cleanup.policy")
    configs("--alter", "--topic", "@m", "--delete-config", "nope")
    configs("--alter", "--topic", "@m", "--add-config", "novalue")
    configs("--describe")
    configs("--describe", "--entity-type", "bogus", out=lambda text: "", code=1)
    configs("--alter", "--topic", "@m")
    offsets = comparison("kafka-get-offsets.sh")
    offsets("--topic", "@m")
    offsets("--topic", "@m", "--time", "-2")
    offsets("--topic", "@m", "--time", "max-timestamp")
    offsets("--topic-partitions", "@m:0-1,@nope:5")
    offsets("--topic", "@nope")
    offsets("--topic", "@m", "--time", "bogus")
    compare_elections(comparison("kafka-leader-election.sh"))
    # Kafka 3.9 knows neither the names of the APIs that Kafka 4 has added nor their later versions.
    comparison("kafka-broker-api-versions.sh")(out=lambda text: re.sub(r"\w+(?=\((74|9\d)\))| \[(un)?usable.*?\]", "", text))
    comparison("kafka-log-dirs.sh")("--describe", "--broker-list", "7")


def compare_dumps(same, folder):
    """Of our broker's files."""
    for log in sorted(pathlib.Path(folder).rglob("*.log")):
        if log.stat().st_size > 0:
            decoder = "--offsets-decoder" if "__consumer_offsets" in str(log) else "--print-data-log"
            same(decoder, "--files", str(log), out=shared)
            same("--files", f"{log.with_suffix('.index')},{log.with_suffix('.timeindex')}", out=shared)


# A whole session, typed at once. Java's shell prints a watch's event when it comes, so that none is left here.
SESSION = r"""create /@s {"a":1,"b":[2]}
get /@s
set /@s hello world
get /@s
set /@s "two  words"
get /@s
set /@s it's
get /@s
set /@s "a b"c
get /@s
   get /@s
create /@s/x "unterminated
create /@s/y ""
get /@s/y
history
redo 1
redo
redo 99
redo -1
setquota -n 1 /@s
setquota -b 100000 /@s/y
listquota /@s
setquota -N 50 /@s
setquota -n 7 /@s
listquota /@s
delquota -n /@s
listquota /@s
delquota /@s
delquota /@s
listquota /@s
setquota -n 5 /@nope
setquota -n 5 -b 5 /@s
setquota /@s
setquota -n x /@s
setquota -n 0 /@s
config
config -s
reconfig
reconfig -add 5
removewatches /@s
addWatch -m bogus /@s
ls -R /@s
setAcl -R /@s world:anyone:cdrwa,bogus
deleteall /@s -b 1
version x
close
get /@s
history
"""


def compare_sessions(same):
    same(stdin=SESSION)
    same(stdin="get /@nope\nquit\n")


def compare_shells(same):
    for line in ("create /@a hello", "create /@a x", "create /@a/b", "get /@a/b", "get -s /@a", "get /@nope", "get /@a/",
                 "get @a", "get -b /@a", "get -x /@a", "get -x -s /@a", "get /@a watch", "create /@nope/y 1",
                 "create -s /@a/seq- v", "create -c /@a/cont", "create -c -e /@a/q", "create -t 5 -e /@a/q",
                 "create -t x /@a/q", "create -t -5 /@a/q", "create", "create /@a/acl d world:anyone:cdrwa",
                 "create /@a/acl2 d bogus", "create -e /@eph v", "set /@a new", "set -s /@a newer", "set -v 99 /@a x",
                 "set /@nope x", "set /@a y -v 2", "set -b /@a aGVsbG8=", "get /@a", "ls /@a", "ls -s /@a", "ls -R /@a",
                 "ls /@nope", "ls -R /@nope", "ls", "stat /@a", "stat /@nope", "stat", "getAcl /@a", "getAcl -s /@a",
                 "getAcl /@nope", "setAcl -s /@a world:anyone:cdrwa", "setAcl -v 99 /@a world:anyone:cdrwa", "setAcl /@a bogus",
                 "setAcl /@nope world:anyone:r", "setAcl -R /@a world:anyone:cdrwa", "setAcl", "sync /@a", "sync",
                 "getAllChildrenNumber /@a", "getAllChildrenNumber /@nope", "getEphemerals /@x", "whoami", "addauth digest u:p",
                 "addauth", "delete /@nope", "delete -v 99 /@a/acl", "delete /@a/acl 0", "delete", "delete /@a", "deleteall /@nope",
                 "deleteall", "deleteall /@a", "printwatches", "redo 7", "get", "set", "set /@a", "create -q /@a", "get -v",
                 "ls -?", "setAcl /@a world:anyone:r,bogus", "addWatch", "addWatch /", "addWatch -m x /", "removewatches",
                 "removewatches /@a", "setquota", "setquota -n 5", "listquota", "listquota /@nope", "listquota /", "delquota",
                 "delquota /@nope", "config", "config -c", "config -s", "reconfig", "reconfig -remove 3", "whoami x",
                 "get //x", "get /x/../y", "version x", "create /@c b c d e", "create -t 5 -c /@q"):
        same(*line.split(" "))
    for line in ("foo", "help", "GET /@a"):
        same(*line.split(" "))


def main():
    jars = {"kafka": kafka_jars(), "zookeeper": java_jars()}
    if None in jars.values():
        print("skipped: Java's tools cannot be had on this machine")
        return SKIPPED
    checks = Checks("cli_differential")
    with tempfile.TemporaryDirectory() as folder:
        (pathlib.Path(folder) / "log4j.properties").write_text(LOG4J)
        (pathlib.Path(folder) / "logback.xml").write_text(LOGBACK)
        kafka = JavaTools(jars["kafka"], f"-Dlog4j.configuration=file:{folder}/log4j.properties")
        shell = JavaTools(jars["zookeeper"], f"-Dlogback.configurationFile={folder}/logback.xml")
        with pair(BIN / "millrace-coordinator", BIN / "millrace-broker", "cli-differential") as (folder, zookeeper, broker):
            bootstrap = ["--bootstrap-server", broker.address]
            compare_topics(Comparison(checks, "kafka-topics.sh", kafka, bootstrap).same)
            compare_producers(Comparison(checks, "kafka-console-producer.sh", kafka, bootstrap).same)
            compare_consumers(Comparison(checks, "kafka-console-consumer.sh", kafka, bootstrap).same)
            compare_formatters(Comparison(checks, "kafka-console-consumer.sh", kafka, bootstrap).same)
            compare_administration(lambda tool: Comparison(checks, tool, kafka, bootstrap).same)
            compare_quotas(Comparison(checks, "kafka-configs.sh", kafka, bootstrap))
            compare_reassignments(Comparison(checks, "kafka-reassign-partitions.sh", kafka, bootstrap).same, folder)
            compare_dumps(Comparison(checks, "kafka-dump-log.sh", kafka, []).same, folder / "broker")
            for tool in ("kafka-topics.sh", "kafka-console-producer.sh", "kafka-console-consumer.sh"):
                alone = Comparison(checks, tool, kafka, []).same
                alone("--topic", "x", *(["--list"] if tool == "kafka-topics.sh" else []))
                alone("--bootstrap-server", "nocolon", "--topic", "x", *(["--list"] if tool == "kafka-topics.sh" else []), code=1)
            compare_shells(Comparison(checks, "zkCli.sh", shell, ["-server", zookeeper.address]).same)
            compare_sessions(Comparison(checks, "zkCli.sh", shell, ["-server", zookeeper.address]).same)
            nowhere = ["-server", f"127.0.0.1:{free_port()}"]
            Comparison(checks, "zkCli.sh", shell, nowhere).same("get", "/a", code=1)
        kafka.close()
        shell.close()
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
