#!/usr/bin/env python3
"""ACLs: what each request needs, how changes travel through the coordinators, and kafka-acls.sh.

Usage: broker_acls.py BIN_DIRECTORY [java]. With `java` the table of requests is walked on Apache Kafka, ACLs go between it and a broker of
ours, and both kafka-acls.sh are compared; exit 77 (skipped) without it.
"""
import concurrent.futures
import contextlib
import pathlib
import re
import signal
import subprocess
import sys
import tempfile

from harness import acl_matrix
from harness.acl_matrix import DENY, acl, until_served
from harness.clients.kafka_asker import batch
from harness.java_tools import JavaTools
from harness.kafka_messages import Caller, errors_of, values_of
from harness.kafka_servers import Broker, Checks, JavaBroker, kafka_jars, kafka_logging
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED, Server

BIN = pathlib.Path(sys.argv[1]).resolve()
SECONDS = 60
SETTINGS = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "transaction.state.log.num.partitions=1",
            "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]
ALL = dict(resource_type_filter=1, resource_name_filter=None, pattern_type_filter=1, principal_filter=None, host_filter=None, operation=1,
           permission_type=1)
FORBIDDEN = {29}
EXIT_START = 3


def run(name, words, stdin=""):
    done = subprocess.run([BIN / name, *words], input=stdin, capture_output=True, text=True, timeout=SECONDS)
    return done.returncode, done.stdout, done.stderr


def must_run(name, *words):
    code, out, err = run(name, words)
    if code != 0:
        raise RuntimeError(f"{name} {words} ended with {code}: {out}{err}")
    return out


class Cluster:
    """A coordinator whose ACLs allow everything from 127.0.0.1, and brokers on it."""

    def __init__(self, stack):
        self.stack = stack
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="acls-")))
        self.coordinator = Server([BIN / "millrace-coordinator"], self.folder / "zk", self.folder / "zk/data", ["tickTime=500"])
        stack.callback(self.coordinator.kill)
        self.coordinator.start()
        self.on_znodes = ["--authorizer-properties", f"zookeeper.connect={self.coordinator.address}"]
        self.acls("--add", "--allow-principal", "User:ANONYMOUS", "--allow-host", "127.0.0.1", "--cluster", "kafka-cluster", "--topic", "*",
                  "--group", "*", "--transactional-id", "*")

    def acls(self, *words):
        return must_run("kafka-acls.sh", *self.on_znodes, *words)

    def shell(self, *words):
        return must_run("zkCli.sh", "-server", self.coordinator.address, *words)

    def broker(self, number, *settings, jars=None):
        broker = Broker([BIN / "millrace-broker"], self.folder / f"broker{number}", self.coordinator.address, number, [*SETTINGS, *settings])
        if jars:
            broker = JavaBroker(jars, broker, kafka_logging(self.folder))
        self.stack.callback(broker.kill)
        return broker

    def caller(self, broker, source="127.0.0.1"):
        return self.stack.enter_context(Caller(broker.port, source=source))


def listed(caller, **narrower):
    resources = caller.call("DescribeAcls", **ALL | narrower)["resources"]
    return sorted((each["resource_type"], each["resource_name"], each["pattern_type"], *entry.values()) for each in resources
                  for entry in each["acls"])


def may_describe(caller, topic):
    return errors_of(caller.call("Metadata", topics=[dict(name=topic)], allow_auto_topic_creation=False)) != FORBIDDEN


def check_changes_travel(checks, cluster, source, target, name):
    admin, client = cluster.caller(source), cluster.caller(target, "127.2.0.1")
    prefix = acl("Describe", "Topic", "127.2.0.1")
    until_served(admin, "CreateAcls", creations=[prefix])
    checks.check(f"{name}: a prefixed permission arrives", holds_within(lambda: may_describe(client, "t-far")))
    until_served(admin, "CreateAcls", creations=[acl("All", "Topic", "127.2.0.1", "t-far", DENY, "User:*")])
    checks.check(f"{name}: a literal denial arrives", holds_within(lambda: not may_describe(client, "t-far")) and may_describe(client, "t-near"))
    checks.equal(f"{name}: both list the same", listed(cluster.caller(target)), listed(admin))
    covering = ALL | dict(resource_type_filter=2, resource_name_filter="t-far", pattern_type_filter=2, host_filter="127.2.0.1")
    results = until_served(admin, "DeleteAcls", filters=[covering, covering])["filter_results"]
    checks.equal(f"{name}: the first of two filters has the matches", [len(each["matching_acls"]) for each in results], [2, 0])
    checks.check(f"{name}: the removal arrives", holds_within(lambda: not may_describe(client, "t-near")))


def check_writers_at_once(checks, cluster, brokers):
    def add(broker):
        with Caller(broker.port) as admin:
            for number in range(20):
                until_served(admin, "CreateAcls", creations=[acl("Read", "Group", "*", "shared", principal=f"User:{broker.id}-{number}")])

    with concurrent.futures.ThreadPoolExecutor() as threads:
        list(threads.map(add, brokers))
    checks.equal("two brokers that write one znode lose nothing",
                 len(listed(cluster.caller(brokers[-1]), resource_name_filter="shared")), 20 * len(brokers))


def check_fetch_session(checks, cluster, broker):
    admin, client = cluster.caller(broker), cluster.caller(broker, "127.2.0.2")
    until_served(admin, "CreateAcls", creations=[acl("Read", "Topic", "127.2.0.2")])
    first = client.call("Fetch", 12, session_epoch=0, topics=[dict(topic="t", partitions=[dict(partition=1, partition_max_bytes=1000)])])
    until_served(admin, "DeleteAcls", filters=[ALL | dict(host_filter="127.2.0.2")])
    until_served(admin, "Produce", acks=-1, timeout_ms=30000, topics=[dict(name="t", partitions=[dict(index=1, records=batch())])])
    second = client.call("Fetch", 12, session_id=first["session_id"], session_epoch=1)
    checks.equal("an open fetch session loses the right to read", (errors_of(first), errors_of(second), any(values_of(second, "records"))),
                 (set(), FORBIDDEN, False))


def check_bad_acls(checks, admin):
    good = acl("Read", "Group", "*", "good")
    bad = [good | change for change in (dict(resource_name="a/b"), dict(resource_name=".."), dict(resource_name=""), dict(operation=1),
                                        dict(operation=99), dict(resource_pattern_type=2), dict(principal="alice"))]
    huge = [acl("Read", "Group", "*", "huge", principal=f"User:{number:030000}") for number in range(40)]
    codes = values_of(admin.call("CreateAcls", creations=[good, *bad, *huge]), "error_code")
    checks.equal("each ACL that cannot be stored is refused, the other one is made", codes, [0] + [42] * len(bad + huge))


def check_sessions_and_starts(checks, cluster, broker):
    client = cluster.caller(broker, "127.2.0.3")
    rule = ["--allow-principal", "User:ANONYMOUS", "--allow-host", "127.2.0.3", "--operation", "Describe", "--topic"]
    cluster.acls("--add", *rule, "before")
    checks.check("the tool's change on the znodes arrives", holds_within(lambda: may_describe(client, "before")))
    broker.process.send_signal(signal.SIGSTOP)
    checks.check("the session of a stopped broker ends", holds_within(lambda: f"{broker.id}]" not in cluster.shell("ls", "/brokers/ids"), SECONDS, 0.2))
    cluster.acls("--remove", "--force", *rule, "before")
    cluster.acls("--add", *rule, "after")
    broker.process.send_signal(signal.SIGCONT)
    checks.check("the next session finds what changed meanwhile",
                 holds_within(lambda: may_describe(client, "after") and not may_describe(client, "before"), SECONDS))
    cluster.shell("deleteall", "/kafka-acl-changes")
    cluster.shell("delete", "/kafka-acl/Topic/after")
    cluster.acls("--add", *rule, "before")
    checks.check("all is read again when the notices were deleted",
                 holds_within(lambda: may_describe(client, "before") and not may_describe(client, "after"), SECONDS))

    broker.stop()
    cluster.shell("create", "/kafka-acl/Group/damaged", '{"version":2}')
    broker.spawn()
    checks.equal("a znode that cannot be read stops the start", (broker.process.wait(SECONDS), "/kafka-acl/Group/damaged" in broker.log_text()),
                 (EXIT_START, True))
    cluster.shell("delete", "/kafka-acl/Group/damaged")
    broker.settings.append("allow.everyone.if.no.acl.found=true")
    client = cluster.caller(broker.start(), "127.2.0.3")
    checks.equal("after a start the ACLs are in force", [may_describe(client, topic) for topic in ("before", "other")], [True, False])
    cluster.acls("--remove", "--force", "--topic", "*")
    checks.check("a topic without any ACL is open, if the broker is told so", holds_within(lambda: may_describe(client, "other")))
    broker.stop()
    broker.settings.append("super.users=User:admin; User:ANONYMOUS")
    checks.check("a super user needs no ACL", may_describe(cluster.caller(broker.start(), "127.2.0.4"), "before"))


def check_tool(checks, cluster, broker):
    resource = "`ResourcePattern(resourceType=GROUP, name=tool, patternType=PREFIXED)`"
    entry = "\n \t(principal=User:a, host=*, operation=READ, permissionType=ALLOW) \n"
    named = ["--group", "tool", "--resource-pattern-type", "prefixed"]
    rule = [*named, "--allow-principal", "User:a", "--operation", "read"]
    for way in (["--bootstrap-server", broker.address], cluster.on_znodes):
        def tool(*words, stdin=""):
            return run("kafka-acls.sh", [*way, *words], stdin)[:2]

        question = f"Are you sure you want to remove ACLs: {entry} from resource filter {resource}? (y/n)\n"
        checks.equal(f"{way[0]} --add", tool("--add", *rule), (0, f"Adding ACLs for resource {resource}: {entry}\n"))
        checks.equal(f"{way[0]} --remove asks", tool("--remove", *rule, stdin="n\n"), (0, question))
        checks.equal(f"{way[0]} --remove without an answer", tool("--remove", *rule)[0], 1)
        checks.equal(f"{way[0]} --list", tool("--list", *named), (0, f"Current ACLs for resource {resource}: {entry}\n"))
        checks.equal(f"{way[0]} --remove", (tool("--remove", *rule, stdin="Y\n"), tool("--list", *named)), ((0, question), (0, "")))


def check_refused_tools(checks, cluster, broker):
    """127.0.0.1 loses its rights here."""
    cluster.acls("--add", "--deny-principal", "User:*", "--topic", "t", "--group", "g", "--transactional-id", "x")
    cluster.acls("--add", "--deny-principal", "User:*", "--cluster", *(f"--operation={each}" for each in ("Describe", "Alter", "Create")))
    eventually(lambda: errors_of(cluster.caller(broker).call("DescribeAcls", **ALL)))
    for line in ("kafka-acls.sh --list", "kafka-topics.sh --describe --topic t", "kafka-topics.sh --create --topic t",
                 "kafka-console-producer.sh --topic t", "kafka-console-consumer.sh --topic t",
                 "kafka-console-consumer.sh --topic t --partition 0", "kafka-console-consumer.sh --topic t --group g",
                 "kafka-consumer-groups.sh --describe --group g", "kafka-consumer-groups.sh --delete --group g",
                 "kafka-configs.sh --topic t --alter --add-config retention.ms=1", "kafka-log-dirs.sh --describe",
                 "kafka-leader-election.sh --election-type preferred --all-topic-partitions", "kafka-reassign-partitions.sh --list",
                 "kafka-transactions.sh describe --transactional-id x"):
        name, *words = line.split()
        _, out, err = run(name, ["--bootstrap-server", broker.address, *words], "line\n")
        checks.check(f"{line} says that it is not authorized", re.search("(?i)authoriz", out + err), out + err)


def check_ours(checks, cluster):
    first = cluster.broker(0, *acl_matrix.SETTINGS).start()
    acl_matrix.walk(checks, first.port)
    checks.check("denials are logged", re.search(r"kafka.authorizer.logger.*User:ANONYMOUS is Denied Operation = Write from host = 127\.1\."
                                                 r"\S+ on resource = Topic:LITERAL:t for request = Produce", first.log_text(1 << 20)))
    check_fetch_session(checks, cluster, first)
    check_bad_acls(checks, cluster.caller(first))
    check_tool(checks, cluster, first)
    second = cluster.broker(1, "zookeeper.session.timeout.ms=2000").start()
    check_changes_travel(checks, cluster, first, second, "between brokers")
    check_writers_at_once(checks, cluster, [first, second])
    check_sessions_and_starts(checks, cluster, second)
    second.stop()
    check_refused_tools(checks, cluster, first)


TOOL_LINES = """--add --allow-principal User:a --allow-principal User:b --allow-host 10.0.0.1 --allow-host ::1 --operation Read --operation write --topic c1
--add --allow-principal User:* --deny-principal User:c --deny-host 10.0.0.2 --topic c1 --group c1 --delegation-token c1 --user-principal User:c1
--add --allow-principal User:a --producer --idempotent --topic c --transactional-id c --resource-pattern-type prefixed
--add --allow-principal User:a --producer --consumer --topic c2 --group c2 --cluster
--add --allow-principal User:a --operation DescribeTokens --user-principal User:c2
--list --topic c1
--list --topic c1 --resource-pattern-type match --principal User:a --principal User:b
--list --topic c --transactional-id c --resource-pattern-type any
--list --cluster --principal User:a
--list --cluster kafka-cluster --principal User:a
--remove --allow-principal User:b --allow-host ::1 --operation Read --topic c1
--list --topic c1 --group c2
--remove --force --allow-principal User:a --producer --idempotent --topic c --transactional-id c --resource-pattern-type prefixed
--remove --topic c1
--remove --force --topic c2 --group c1 --group c2 --delegation-token c1 --user-principal User:c1 --user-principal User:c2
--list --principal User:a --principal User:c
--add --topic c1
--add --allow-principal User:a
--add --allow-principal User:a --group c1 --operation Write
--add --allow-principal User:a --topic c1 --resource-pattern-type match
--add --allow-principal User:a --consumer --topic c1
--add --deny-principal User:a --producer --topic c1
--list --allow-principal User:a
--list --add""".splitlines()


def compare_tools(checks, java, way):
    """Each tool leaves the ACLs as it found them. Java prints in the order of its hash tables."""
    answers = "y\n" * len(TOOL_LINES)  # Scala goes on reading the input of its first command

    def transcript(run_tool):
        results = [run_tool("kafka-acls.sh", [*way, *line.split()], answers) for line in TOOL_LINES]
        return [(code, sorted(line.strip() for line in out.splitlines()), len(out)) for code, out, _ in results]

    for line, theirs, ours in zip(TOOL_LINES, transcript(java.run), transcript(run)):
        checks.equal(f"{way[0]} {line}", ours, theirs)


def check_java(checks, cluster, jars):
    theirs = cluster.broker(0, jars=jars).start()
    acl_matrix.walk(checks, theirs.port, is_ours=False)
    check_fetch_session(checks, cluster, theirs)
    ours = cluster.broker(1).start()
    check_changes_travel(checks, cluster, theirs, ours, "from Java")
    check_changes_travel(checks, cluster, ours, theirs, "to Java")
    check_writers_at_once(checks, cluster, [theirs, ours])
    with contextlib.closing(JavaTools(jars, kafka_logging(cluster.folder))) as java:
        compare_tools(checks, java, ["--bootstrap-server", ours.address])
        compare_tools(checks, java, cluster.on_znodes)


def main():
    jars = None
    if sys.argv[2:] == ["java"] and (jars := kafka_jars()) is None:
        return SKIPPED
    checks = Checks("broker_acls")
    with contextlib.ExitStack() as stack:
        if jars:
            check_java(checks, Cluster(stack), jars)
        else:
            check_ours(checks, Cluster(stack))
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
