#!/usr/bin/env python3
"""The commands with verbs, profiles, help and completion.

Usage: everyday_commands.py BIN CLASS. The classes: OnDev uses `millrace dev`, OnKafka uses Kafka 4 with TLS and SCRAM, and OnOperator uses
`millrace up` and kubectl. Exit 77 (skipped) where no network of its own, or Kafka, or kubectl can be had.
"""
import itertools
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest

from harness import bare_machine
from harness.cli_runs import BIN, PATIENCE, Terminal, run
from harness.kafka_tls import Authority
from harness.paths import ROOT
from harness.servers.kraft import kafka_4_jars, kraft_broker
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED

SECRET = "open=sesame"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
SECURE = "127.0.0.1:9094"


def attempt(line, stdin="", **variables):
    done = run("millrace", *shlex.split(line), stdin=stdin, env={**os.environ, **variables})
    assert "sesame" not in done.stdout + done.stderr, done
    return done


def millrace(line, stdin="", **variables):
    done = attempt(line, stdin, **variables)
    assert done.returncode == 0, done
    return done.stdout


def rows(line, *keys):
    found = json.loads(millrace(f"{line} --json"))
    return [tuple(row[key] for key in keys) for row in found] if keys else found


def refused(line, text, stdin="", **variables):
    done = attempt(line, stdin, **variables)
    assert done.returncode in (1, 2) and text in done.stderr, done


def soon(line, pattern):
    """Brokers learn of a change a moment after the controller."""
    assert holds_within(lambda: re.search(pattern, attempt(line).stdout), PATIENCE, 0.2), (pattern, attempt(line))


def start(case, *words):
    process = case.enterClassContext(subprocess.Popen([BIN / "millrace", *words], stdout=subprocess.PIPE, text=True))
    case.addClassCleanup(process.terminate)
    return process


def secure_settings(authorizer):
    """Also writes client.properties, as an application has it."""
    authority = Authority(pathlib.Path("ca").resolve())
    pathlib.Path("client.properties").write_text(
        f"bootstrap.servers={SECURE}\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\ngroup.id=application\n"
        f'sasl.jaas.config={SCRAM} \\\n  username="admin" \\\n  password="{SECRET}";\n'
        "ssl.truststore.type=PEM\nssl.truststore.location=ca/ca.crt\nschema.registry.url=http://localhost:8081\n")
    return [f"listeners=PLAINTEXT://127.0.0.1:9092,SECURE://{SECURE}", f"advertised.listeners=PLAINTEXT://127.0.0.1:9092,SECURE://{SECURE}",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512",
            f"listener.name.secure.scram-sha-512.sasl.jaas.config={SCRAM};", *authority.properties(authority.issue("broker")),
            f"authorizer.class.name={authorizer}", "super.users=User:admin;User:ANONYMOUS", "group.initial.rebalance.delay.ms=0",
            "offsets.topic.num.partitions=2",
            *(f"transaction.state.log.{key}=1" for key in ("replication.factor", "min.isr", "num.partitions"))]


def log_in():
    millrace("users create admin", SECRET + "\r\n")
    millrace("profile create prod --from client.properties")
    soon("brokers list", SECURE)


class OnAnyCluster:
    def setUp(self):
        millrace("profile use prod")

    def test_topics(self):
        millrace("topics create orders spare -p 6 -r 1 -c retention.ms=60000")
        soon("topic ls", r"orders +6 +1\n")
        millrace("topics alter orders -p=7 --set cleanup.policy=compact,delete -d retention.ms")
        soon("topics describe orders", "cleanup.policy +topic +compact,delete")
        millrace("topic add-partitions orders -n 1")
        soon("topics list -r 'ord.*' --format json", '"partitions":8')
        for line, text in (("describe odrers", "did you mean orders?"), ("create orders", "already exists"), ("create", "missing"),
                           ("create x -p six", "six"), ("create x -c retention", "key=value"), ("alter orders -p 2", "none can be removed"),
                           ("alter orders -p 9 --set no.such=1", "no.such"), ("alter orders", "what to change"), ("lsit", "mean list?"),
                           ("delete ''", "empty"), ("delete 'ord.*'", "ord.*"), ("list --format yaml", "text or json")):
            refused(f"topics {line}", text)
        described, = rows("topics describe orders")
        self.assertEqual(len(described["partitions"]), 8)
        self.assertNotIn("retention.ms", [row["key"] for row in described["configs"] if row["source"] == "topic"])
        millrace("topics create orders --if-not-exists")
        millrace("topics create unmade --dry")
        self.assertEqual(rows("topics delete -r 'spa.*' --dry", "name"), [("spare",)])
        done = attempt("topics delete unmade spare")
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stdout, rf"spare +deleted +{SECURE} \(the profile prod\)")

    def test_records_and_groups(self):
        millrace("topics create letters -p 1")
        soon("topics list", "letters")
        millrace("topic produce letters -k k -H h=1", "a\nb\nc\n")
        self.assertEqual(millrace(r"consume letters -o -1 -e -f '%k %h %s\n'"), "k h=1 c\n")
        self.assertEqual(millrace("consume letters -g audit -e"), "a\nb\nc\n")
        self.assertIn(("audit", "Empty"), rows("groups list", "group", "state"))
        for to, lag in (("start", 3), ("+1", 2), ("end", 0), ("-1h", 3), ("1622505600000000000", 3),
                        ("2999-01-01T00:00:00Z", 0), ("-2", 2), ("2", 1), ("0 --dry", 1)):
            rows(f"groups seek audit --to {to}")
            self.assertEqual(rows("groups describe audit", "total_lag"), [(lag,)], to)
        self.assertEqual(rows("groups seek copy --to-group audit", "prior_offset", "current_offset"), [(None, 2)])
        for line, text in (("seek audti --to start", "mean audit?"), ("seek audit", "--to"), ("seek audit --to soon", "soon"),
                           ("seek audit --to end --topics leters", "mean letters?"), ("seek audit --to end --topics ''", "not exist"),
                           ("seek audit --to end --topics letters:0,5", "no such partition"), ("delete nobody", "does not exist")):
            refused(f"groups {line}", text)
        for offset in 9500000000, 25000000000:
            refused(f"groups seek audit --to {offset}", "offset")
        millrace("topics alter letters -p 2")
        soon("groups seek audit --to start", "letters +1 +- +0")
        pathlib.Path("cut.json").write_text('{"partitions": [{"topic": "letters", "partition": 0, "offset": 1}]}')
        millrace("kafka-delete-records --bootstrap-server 127.0.0.1:9092 --offset-json-file cut.json")
        self.assertEqual(rows("groups describe audit", "total_lag"), [(2,)])
        millrace("groups seek audit --to end")  # Otherwise `status` reports the deleted record in later tests.
        self.assertEqual(millrace("consume -b 127.0.0.1:9092 --topic letters --partition 0 -o -1 -e"), "c\n")
        refused("consume --brokers 127.0.0.1:9092 --topic leters", "mean letters?")
        refused("topics delete __consumer_offsets", "internal")
        millrace("topics create __millrace-registry-other")
        refused("topics delete -r .*-other", "schema registry")
        millrace("topics --delete --topic __millrace-registry-other")
        with subprocess.Popen([BIN / "millrace", "consume", "letters", "-g", "audit"], stdout=subprocess.DEVNULL) as member:
            try:
                soon("groups describe audit", "@127.0.0.1")
                refused("groups seek audit --to start", "stop its consumers")
            finally:
                member.terminate()
        self.assertIn(SECURE, millrace("groups delete copy"))

    def test_brokers(self):
        (number, controller), = rows("brokers list", "id", "controller")
        self.assertIs(controller, self.CONTROLLER)
        millrace(f"brokers alter {number} --set log.cleaner.backoff.ms=12345")
        soon(f"brokers describe {number}", r"(?s)online.*log.cleaner.backoff.ms +broker +12345")
        refused("brokers describe 77", "no live broker")

    def test_users_and_acls(self):
        millrace("security user create alice -p first")
        soon("users list", "alice +SCRAM-SHA-256,SCRAM-SHA-512")
        refused("users create alice -p again", "already exists")
        refused("users create bob", "empty")
        millrace("users update alice --mechanism scram-sha-256", '\ufeffa "sesame\\')
        millrace("topics create hers")
        millrace("acls create --allow-principal alice,bob --operation read,describe --topic hers")
        millrace("acls create --deny-principal CN=a,O=b --operation alter --cluster")
        login = f"-X brokers={SECURE} -X user=alice -X sasl.mechanism=scram-sha-512 -X tls.ca=ca/ca.crt -X security.protocol=SSL -X pass="
        soon(f"{login}'a \"sesame\\' topic list", r"REPLICAS\nhers .*\n$")
        refused(f"topics list {login}first", "uthentication")
        self.assertEqual(rows("acls list --cluster", "principal"), [("User:CN=a,O=b",)])
        for line, text in (("delete --force", "name a principal"), ("delete --topic '' --force", "empty"),
                           ("delete --topic hers", "--force"),
                           ("list --operation raed", "raed"), ("create --allow-principal alice --topic hers", "--operation")):
            refused(f"acls {line}", text)
        refused("acls delete --topic hers", SECURE, "n\n")
        millrace("acls delete --allow-principal bob", "y\n")
        millrace("acls delete --topic hers --operation read --no-confirm")
        left = [("User:alice", "DESCRIBE"), ("User:CN=a,O=b", "ALTER")]
        eventually(lambda: rows("acls list", "principal", "operation") == left, PATIENCE, what="only the selected ACLs are gone")
        refused("users delete alcie", "mean alice?")
        self.assertIn(SECURE, millrace("users delete alice"))

    def test_schemas(self):
        pathlib.Path("a.avsc").write_text('"string"', encoding="utf-16")
        pathlib.Path("b.avsc").write_text('"int"')
        millrace("registry schema create a/orders --schema a.avsc")
        self.assertEqual(rows("schemas list", "subject", "versions"), [("a/orders", [1])])
        self.assertEqual(rows("schemas get a/orders", "schema"), [('"string"',)])
        millrace("schemas check a/orders --schema a.avsc")
        refused("schemas check a/orders --schema b.avsc", "not compatible")
        millrace("schemas list -F client.properties", MILLRACE_REGISTRY="http://127.0.0.1:1")
        refused("schemas describe a/order", "mean a/orders?")
        refused(f"schemas list -b {SECURE}", "--registry")
        self.assertIn("localhost:8081", millrace("schemas delete a/orders"))
        self.assertEqual(rows("schemas list"), [])


class OnKafka(OnAnyCluster, unittest.TestCase):
    CONTROLLER = None

    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(kraft_broker(JARS, secure_settings("org.apache.kafka.metadata.authorizer.StandardAuthorizer"), 9092))
        log_in()
        start(cls, "registry", "--port", "8081")
        soon("schemas list --json", r"\[\]")

    def test_health(self):
        self.assertRegex(millrace("cluster health --timeout 10"), "(?s)Healthy.*Apache Kafka")
        refused("events", "Apache Kafka")
        millrace("debug bundle -o bundle.tar.gz")
        with tarfile.open("bundle.tar.gz") as bundle:
            content = b"".join(bundle.extractfile(member).read() for member in bundle if member.isfile())
        self.assertIn(SECURE.encode(), content)
        self.assertNotIn(b"sesame", content)


class OnDev(OnAnyCluster, unittest.TestCase):
    CONTROLLER = True

    @classmethod
    def setUpClass(cls):
        refused("topics list", "Start one with 'millrace dev'")
        dev = start(cls, "dev", *(f"--override={line}" for line in secure_settings("kafka.security.authorizer.AclAuthorizer")))
        assert "Ready" in "".join(itertools.takewhile(lambda line: "Ctrl-C" not in line, dev.stdout))
        log_in()

    def test_the_order_of_option_variable_profile_and_default(self):
        millrace("profile create dead -b 127.0.0.1:1")
        refused("brokers list", "127.0.0.1:1 (the profile dead)")
        self.assertIn(SECURE, millrace("brokers list", MILLRACE_PROFILE="prod"))
        variable = {"MILLRACE_BOOTSTRAP_SERVER": "127.0.0.1:2"}
        refused("brokers list", "127.0.0.1:2 (MILLRACE_BOOTSTRAP_SERVER)", **variable)
        for option in "--profile prod", "-F client.properties", "-b localhost:9092":
            millrace(f"brokers list {option}", **variable)
        refused("brokers list", "did you mean prod?", MILLRACE_PROFILE="prdo")
        refused("brokers list --profile ''", "no profile")
        millrace("profile set brokers=localhost:9092")
        millrace("brokers list")
        millrace("profile delete dead")
        self.assertIn(":9092", millrace("brokers list"))

    def test_the_older_commands_use_the_profile_and_the_scripts_do_not(self):
        for line in "topics --list", "groups --list", "acls --list", "configs --describe --entity-type users", "link status", "backup list":
            done = attempt(line)
            self.assertEqual((done.returncode, done.stderr), (0, f"Cluster: {SECURE} (the profile prod)\n"), line)
        self.assertEqual(millrace("topics -b localhost:9092 --list"), run("kafka-topics.sh", "-b", "localhost:9092", "--list").stdout)
        self.assertIn("bootstrap-server", run("kafka-topics.sh", "--list").stderr)
        self.assertIn("health", json.loads(attempt("status --out json").stdout))
        refused("kafka-topics list", "unexpected argument")
        refused("topics --list --zookeeper localhost:2181 --profile prod", "cannot be used")

    def test_profiles_as_people_save_them(self):
        text, file = pathlib.Path("client.properties").read_text(), pathlib.Path("saved.properties")
        stored = pathlib.Path(rows("profile show prod")[0]["file"])
        self.assertEqual([path.stat().st_mode & 0o77 for path in (stored, stored.parent)], [0, 0])
        self.assertNotIn("group.id", stored.read_text())
        for encoding, newline in ("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("latin-1", "\r"):
            for path in file, stored.with_stem("edited"):
                path.write_text(text.replace(SECURE, f" {SECURE} ") + "# Zürich", encoding=encoding, newline=newline)
            millrace(f"profile create saved --force --from {file}")
            self.assertEqual(run("millrace", "brokers", "list", cwd="/").returncode, 0)
            millrace("brokers list --profile edited")
        for bad in ("secuirty.protocol=SSL", 'password="sesame";',
                    "opensesame", "a.b=\\u12", "security.protocol=TLS", "request.timeout.ms=soon", "bootstrap.servers=kafka"):
            file.write_text(text + bad)
            self.assertRegex(attempt(f"profile create bad --from {file}").stderr, rf"{file}(: line |:)11: ")
        refused("profile create bad -b a:1 -X user=a -X pass=sesame -X sasl.mechanism=PLAIN", "security.protocol")
        stored.parent.chmod(0o755)
        stored.with_stem("edited").chmod(0o644)
        self.assertIn("chmod 600", attempt("brokers list --profile edited").stderr)
        refused("profile use bad", "no profile")
        refused("profile create ../up -b a:1", "only letters")
        refused("profile create prod -b a:1", "--force")
        millrace("profile create url -b a:1 --registry http://me:sesame@a -X ssl.key.password=sesame")
        self.assertEqual(millrace("profile show").count("[hidden]"), 2)

    def test_the_help_fits_a_screen_and_names_every_command(self):
        overview, java = millrace("--help"), millrace("help java")
        self.assertLess(overview.count("\n"), 24)
        self.assertLessEqual(max(map(len, overview.splitlines())), 80)
        self.assertNotIn("kafka-topics", overview)
        for name in re.findall(r"(?m)^  ([\w-]+)", millrace("help all")):
            self.assertRegex(overview + java, rf"(?m)^  (\w+, )*{name}\b")
            self.assertRegex(millrace(f"__complete {name} --"), r"\A(--\S+\n)*\Z")

    def test_a_terminal_with_each_shell(self):
        millrace("profile clear")
        millrace("topics create zebra-crossing")
        soon("topics list", "zebra")
        millrace("groups seek 'yak herd' --to end --topics zebra-crossing")
        millrace("groups seek 'y\x1b[2J\x9b' --to end --topics zebra-crossing")
        self.assertNotRegex(millrace("groups list") + millrace("groups list --json"), "[\x1b\x9b]")
        millrace("groups seek --to end --topics zebra-crossing -- -bgroup")
        self.assertNotIn("-bgroup", millrace("__complete groups describe ''"))
        setup = re.findall(r".*millrace completion .*", (ROOT / "docs/operations/command-line.md").read_text())
        for (shell, option), line in zip((("bash", "--norc"), ("zsh", "-f"), ("fish", "--private")), setup, strict=True):
            terminal = Terminal(shutil.which(shell), option)
            for keys, shown in ((line, ""), ("millrace top\tdesc\t-b localhost:9092 zeb\t--js\t", '"name":"zebra-crossing"'),
                                ("millrace groups describe --profile=pr\ty\t", "TOTAL-LAG")):
                self.type(terminal, keys, shown)
            terminal.type("exit\r")
            terminal.end()

    def test_the_first_commands_of_the_manual_on_a_terminal(self):
        millrace("profile clear")
        pathlib.Path("bin").symlink_to(BIN)
        terminal = Terminal(shutil.which("bash"), "--norc")
        for page in "README.md", "docs/getting-started.md":
            block = re.search(r"(?s)```\w*\n((bin/)?millrace topics create .*?)\n```", (ROOT / page).read_text())[1]
            for line in block.splitlines():
                self.type(terminal, line, "hello\r\n" if "consume" in line else "")
        terminal.type("exit\r")
        terminal.end()

    def type(self, terminal, keys, shown):
        terminal.shown = ""
        terminal.type(f"{keys} && printf '%s-%s\\n' it worked\r")
        terminal.expect("it-worked")
        self.assertIn(shown, terminal.shown)


class OnOperator(unittest.TestCase):
    def test_profiles_from_resources(self):
        def resource(kind, name, **spec):
            return json.dumps({"apiVersion": "millrace.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec})

        logins, demo = ("tls", "scram-sha-512"), {"name": "demo"}
        listeners = [{"name": name[:3], "port": port, "tls": True, "authentication": {"type": name}}
                     for port, name in enumerate(logins, 9095)]
        pathlib.Path("all.yaml").write_text("\n---\n".join([
            resource("CoordinatorEnsemble", "zoo", members=1),
            resource("KafkaCluster", "demo", ensembleRef={"name": "zoo"},
                     listeners=[*listeners, {"name": "open", "port": 9097, "tls": True}]),
            resource("BrokerPool", "brokers", clusterRef=demo, replicas=1, storage={"size": "1Gi"}),
            *(resource("KafkaUser", name, clusterRef=demo, authentication={"type": name}) for name in logins)]))
        start(self, "up", "--dir", "up", "all.yaml")
        eventually(pathlib.Path("up/kubeconfig").exists, PATIENCE, what="the API server runs")
        create = "profile create k --force --kubeconfig up/kubeconfig"
        options = ("--kafka-user tls", "--kafka-cluster demo --kafka-user scram-sha-512", "--kafka-cluster demo")
        for port, option in enumerate(options, 9095):
            soon(f"{create} {option}", f":{port}")
            soon("brokers list", f"up .*:{port}")
            self.assertNotRegex(millrace("profile show"), "PRIVATE KEY|password=")
        refused(f"{create} --kafka-user tls --listener open", "no ready listener")
        refused(f"{create} --kafka-user tls --kafka-cluster other", "belongs to")


if __name__ == "__main__":
    JARS = kafka_4_jars() if sys.argv[2].startswith("OnKafka") else ""
    if JARS is None or (sys.argv[2] == "OnOperator" and not shutil.which("kubectl")):
        sys.exit(SKIPPED)
    bare_machine.own_network()
    with tempfile.TemporaryDirectory(prefix="everyday-") as home:
        os.chdir(home)
        for inherited in [name for name in os.environ if name.startswith(("MILLRACE_", "XDG_"))]:
            del os.environ[inherited]
        os.environ.update(HOME=home, PATH=f"{BIN}:{os.environ['PATH']}")
        # Without this directory, fish reads all manual pages in the background.
        pathlib.Path(".local/share/fish/generated_completions").mkdir(parents=True)
        unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
