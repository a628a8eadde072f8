#!/usr/bin/env python3
"""librdkafka's own test suite on our brokers: every test of it that needs a broker, in the runs of RUNS. Each run has a cluster of its
own, set up as the suite's makers set up theirs. Each test has a process of its own, because a time-out ends the whole process.

Usage: broker_rdkafka_suite.py BIN [--kills | --kafka-4] [--java] [--keep FOLDER] [RUN | RUN:TEST]…
  --kills    the transactional tests instead, while one broker after the other is killed and started again
  --kafka-4  a later release of the suite instead, with the consumer protocol and with its tests of share consumers
  --java     the brokers are Apache Kafka's: to see whether a failure is ours
  --keep     leaves the output of each test and the servers' files in this new folder
  RUN:TEST   only these, such as scram:0103 or scram:0103/do_test_fenced_txn
Exit 77 (skipped) without what tests/support/rdkafka_suite.sh needs.
"""
import argparse
import collections
import contextlib
import dataclasses
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from harness.bad_line import BadLine
from harness.kafka_servers import Checks, kafka_jars
from harness.paths import SUPPORT
from harness.sasl_cluster import Provider, jaas, mechanism_line
from harness.secure_cluster import SecureCluster
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED, Server

AT_ONCE = 12  # the tests mostly wait
TEST_SECONDS = 1200
SESSION_MILLIS = 18000
KILLED_SESSION_MILLIS = 4000  # a killed broker is missed this much later
# Kafka's defaults where kafka_cluster has others, and what the suite expects.
SETTINGS = ["min.insync.replicas=1", "log.segment.bytes=1073741824", "group.initial.rebalance.delay.ms=3000", "num.partitions=4",
            "transaction.state.log.num.partitions=10", "allow.everyone.if.no.acl.found=true",
            "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"]


@dataclasses.dataclass(frozen=True)
class Run:
    login: str  # none (and no TLS), scram (with a client certificate), oidc or unsigned (two kinds of OAUTHBEARER)
    tests: tuple = ()  # numbers, or NUMBER/SUBTEST; none stands for all but those APART
    options: tuple = ()  # of the suite's runner
    settings: tuple = ()  # of the brokers
    client: tuple = ()  # lines for test.conf
    is_alone: bool = False  # it measures milliseconds, and begins when the other runs are over
    delay: float = 0  # seconds by which the answers of the first broker that a client asks are late
    environment: tuple = ()  # pairs of a variable and its value
    passes_at_least: int = 1  # in a whole run; the suite skips tests in silence if it takes the broker for too old


APART = {"0055", "0068", "0081", "0097", "0142"}
MOCKED = {"0139", "0150"}  # they use the suite's own mock of a cluster, but are not marked as local
# Not for all runs: a client that logs in again after nine of these ten seconds is too late if a second's requests wait before it.
SHORT_SESSIONS = ("connections.max.reauth.ms=10000",)
RUNS = {
    # It takes rights on the cluster from everybody.
    "admin": Run("scram", ("0081",)),
    # librdkafka reports a certificate that it refuses with another error if the answer to its ClientHello is there at once.
    # The alert that the test looks for is one of TLS 1.2.
    "tls": Run("scram", ("0097",), settings=("ssl.enabled.protocols=TLSv1.2",), delay=0.05),
    "idempotent": Run("none", options=("-P",)),
    "scram": Run("scram"),
    "noautocreate": Run("none", ("0045", "0107", "0111"), ("-s", "noautocreate"), ("auto.create.topics.enable=false",)),
    "oidc": Run("oidc", ("0126",)),
    "reauth": Run("scram", ("0142",), settings=SHORT_SESSIONS),
    "unsigned": Run("unsigned", ("0142",), settings=SHORT_SESSIONS),
    # Every request is 10 s late. The client must not give up connecting, and needs the time to connect to the leader before it sends.
    "late": Run("none", ("0068",), client=("api.version.request.timeout.ms=30000", "enable.sparse.connections=false",
                                           "test.timeout.multiplier=8")),
    "latency": Run("none", ("0055",), is_alone=True),
}
KILL_RUNS = {
    "kills": Run("none", ("0098", "0103/do_test_basic_producer_txn", "0103/do_test_consumer_producer_txn", "0103/do_test_fenced_txn",
                          "0103/do_test_empty_txn", "0129")),
}
SHARE_TESTS = (*(f"0{number}" for number in range(170, 182)), "0184", "0185")
OF_QUEUES = {*SHARE_TESTS, "0190"}  # the last one needs client telemetry
KAFKA_4_SETTINGS = ("millrace.new.cluster.features=true", "group.share.min.record.lock.duration.ms=1000")
KAFKA_4 = (("TEST_KAFKA_VERSION", "4.2.0"),)
CONSUMER_PROTOCOL = (*KAFKA_4, ("TEST_CONSUMER_GROUP_PROTOCOL", "consumer"))
KAFKA_4_RUNS = {
    "consumer-admin": Run("scram", ("0081",), settings=KAFKA_4_SETTINGS, environment=CONSUMER_PROTOCOL),
    "consumer": Run("none", settings=KAFKA_4_SETTINGS, environment=CONSUMER_PROTOCOL, passes_at_least=88),
    # The tests of 0045 for this scenario expect eager rebalances, which the consumer protocol does not have.
    "consumer-noautocreate": Run("none", ("0107", "0111"), ("-s", "noautocreate"),
                                 (*KAFKA_4_SETTINGS, "auto.create.topics.enable=false"), environment=CONSUMER_PROTOCOL),
    "share": Run("none", SHARE_TESTS, settings=KAFKA_4_SETTINGS, environment=KAFKA_4, passes_at_least=len(SHARE_TESTS)),
}
KILLS_AT_LEAST = 10
# A broker stays away this long after it was missed, so that clients have asked for the new group coordinator before it is back. The
# former one answers NOT_COORDINATOR, which librdkafka reports to the application if it has asked for offsets, and 0098 then fails.
DOWN_SECONDS = 3
LONGEST = ["0174", "0113", "0081", "0098"]  # they start first
# These count on a thread going on after it has woken another one: they get one core, on which waking preempts nobody.
ONE_CORE = {"0086", "0137"}

Result = collections.namedtuple("Result", "run name state reason seconds")
NOISE = re.compile(r"\x1b\[[0-9;]*m|\[<MAIN>.* test\(s\) running:.*\n")
SUMMARY_LINE = re.compile(r"^\| (\d{4}_\w+) +\| +(\w+) \| +([\d.]+)s \|(.*)$", re.MULTILINE)
SKIPPED_SUBTEST = re.compile(r"\[ (\w+):\d+.*: SKIP: ([^]\n]*[^]\s])")

RUN_CLASS = """#!/bin/sh
exec java -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$CLASSPATH:{jars}" "$@"
"""


class Site:
    """The cluster of one run, and the folder and variables in which the suite finds it."""

    def __init__(self, name, run, suite, folder, arguments):
        self.name, self.run, self.suite, self.folder = name, run, suite, folder
        # With a fourth broker, topics of three replicas can be made while one is away.
        count, session = (4, KILLED_SESSION_MILLIS) if arguments.kills else (3, SESSION_MILLIS)
        zookeeper = Server([arguments.bin / "millrace-coordinator"], folder / "coordinator", folder / "coordinator/data", ["tickTime=1000"])
        jars = kafka_jars()
        self.cluster = SecureCluster(arguments.bin, folder, [*SETTINGS, f"zookeeper.session.timeout.ms={session}", *run.settings],
                                     range(count) if arguments.java else (), jars, zookeeper, count)
        for broker in self.cluster.brokers:
            broker.settings.append(f"broker.rack=RACK{broker.id}")
        plain = ",".join(broker.address for broker in self.cluster.brokers)
        self.environment = dict(os.environ, TEST_KAFKA_VERSION="3.9.0", KAFKA_PATH=str(folder), BROKERS=plain,
                                LD_LIBRARY_PATH=f"{suite}/src:{suite}/src-cpp", **({"TEST_BROKERS_DIE": "1"} if arguments.kills else {}))
        self.environment.update(run.environment)
        # With CI the suite is more patient, only warns of a call that took long, and measures no latency.
        self.environment.pop("CI", None)
        self.environment.update({} if run.is_alone else {"CI": "true"})
        lines = [f"bootstrap.servers={plain}"] if run.login == "none" else [
            f"bootstrap.servers={self.cluster.addresses}", *self.cluster.client_settings, *getattr(self, f"set_up_{run.login}")()]
        if run.delay:
            lines.append(f"bootstrap.servers={BadLine(self.cluster.addresses.partition(',')[0], run.delay).address}")
        (folder / "test.conf").write_text("\n".join([*lines, "test.timeout.multiplier=4", *run.client, ""]))
        for shared in "fixtures", "java":
            (folder / shared).symlink_to(suite / "tests" / shared)
        (folder / "bin").mkdir()
        for tool in "kafka-topics.sh", "kafka-acls.sh":
            (folder / "bin" / tool).symlink_to(arguments.bin / tool)
        (folder / "bin/kafka-run-class.sh").write_text(RUN_CLASS.format(jars=jars))
        (folder / "bin/kafka-run-class.sh").chmod(0o755)

    def add_settings(self, *lines):
        for broker in self.cluster.brokers:
            broker.settings += lines

    def set_up_scram(self):
        """Like the other set_up methods it returns lines for test.conf. The suite wants the client's key in every format."""
        self.add_settings("listener.name.clients.ssl.client.auth=required")
        authority, password = self.cluster.authority, "key-secret"
        authority.issue("client")
        authority.pkcs12("client", password)
        authority.run("openssl x509 -in client.crt -outform DER -out client.der && openssl x509 -in ca.crt -outform DER -out ca.der && "
                      "openssl pkey -in client.key -outform DER -out key.der")
        files = {"pkcs": "client.p12", "pub_der": "client.der", "pub_pem": "client.crt", "priv_der": "key.der", "priv_pem": "client.key",
                 "ca_der": "ca.der", "all_cas_pem": "ca.crt"}
        self.environment.update({f"SSL_{name}": str(authority.folder / file) for name, file in files.items()}, SSL_password=password)
        return [f"ssl.certificate.location={authority.folder}/client.crt", f"ssl.key.location={authority.folder}/client.key",
                f"ssl.key.password={password}"]

    def set_up_oidc(self):
        provider = Provider(self.folder)
        self.add_settings("listener.name.clients.sasl.enabled.mechanisms=OAUTHBEARER", *provider.broker_lines("clients"))
        self.environment.update(VALID_OIDC_URL=f"{provider.url}/token", EXPIRED_TOKEN_OIDC_URL=f"{provider.url}/expired",
                                INVALID_OIDC_URL=f"{provider.url}/garbled")
        return ["sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.method=oidc", f"sasl.oauthbearer.token.endpoint.url={provider.url}/token",
                "sasl.oauthbearer.client.id=app", "sasl.oauthbearer.client.secret=app-secret"]

    def set_up_unsigned(self):
        entry = jaas("OAUTHBEARER", unsecuredLoginStringClaim_sub="broker", unsecuredValidatorRequiredScope="requiredScope")
        self.add_settings("listener.name.clients.sasl.enabled.mechanisms=OAUTHBEARER",
                          mechanism_line("OAUTHBEARER", "sasl.jaas.config", entry, "clients"))
        return ["sasl.mechanism=OAUTHBEARER", "enable.sasl.oauthbearer.unsecure.jwt=true",
                "sasl.oauthbearer.config=principal=app scope=requiredScope"]

    def tests(self):
        return self.run.tests or sorted({file.name[:4] for file in (self.suite / "tests").glob("0*-*.c*")} - APART - MOCKED - OF_QUEUES)

    def log_of(self, test):
        return self.folder / f"{test.replace('/', '-')}.log"

    def output_of(self, test):
        return NOISE.sub("", self.log_of(test).read_text(errors="replace"))

    def execute(self, test):
        """The Results of the tests with this number that need a broker."""
        number, _, subtest = test.partition("/")
        environment = dict(self.environment, TESTS=number, **({"SUBTESTS": subtest} if subtest else {}))
        command = [self.suite / "tests/test-runner", "-L", "-p1", *self.run.options]
        if number in ONE_CORE:
            command = ["taskset", "-c", str(max(os.sched_getaffinity(0))), "chrt", "--batch", "0", *command]
        with (open(self.log_of(test), "w") as log,
              subprocess.Popen(command, env=environment, cwd=self.folder, stdout=log, stderr=log, start_new_session=True) as runner):
            with contextlib.suppress(subprocess.TimeoutExpired):
                runner.wait(TEST_SECONDS)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(runner.pid, signal.SIGKILL)  # its Java clients, too
        output = self.output_of(test)
        if runner.returncode != 0:
            told = re.search(r'### Test "(\d{4}_\w+).*? failed at (\S+).*###\n(.*)', output)
            name, reason = (told[1], f"{told[2]} {told[3]}") if told else (test, f"exit code {runner.returncode}: {output[-500:]}")
            return [Result(self.name, name, "FAILED", reason, 0)]
        # A test for another scenario is skipped without a reason, one that needs no broker for its flags.
        results = [Result(self.name, f"{name}/{subtest}" if subtest else name, state, reason.strip(), float(seconds))
                   for name, state, seconds, reason in SUMMARY_LINE.findall(output)
                   if state != "SKIPPED" or (reason.strip() and "test flags" not in reason)]
        return results + [Result(self.name, f"{number}/{name}", "SKIPPED", reason, 0)
                          for name, reason in sorted(set(SKIPPED_SUBTEST.findall(output)))]


def failures_in(results):
    return [each for each in results if each.state == "FAILED"]


def execute_all(jobs, at_once):
    """The Results of each (site, test)."""
    def execute(job):
        results = job[0].execute(job[1])
        for each in results:
            if each.state != "SKIPPED":
                print(f"{each.state.lower()} {each.run}: {each.name} {each.reason or f'{each.seconds:.0f} s'}", flush=True)
        return results
    with ThreadPoolExecutor(at_once) as pool:
        return dict(zip(jobs, pool.map(execute, jobs)))


def run_whole(jobs):
    """No test gets a second try: one that waits for a lost record fails with the same time-out as one on a busy machine."""
    results = execute_all(sorted((job for job in jobs if not job[0].run.is_alone), key=lambda job: job[1] not in LONGEST), AT_ONCE)
    results.update(execute_all([job for job in jobs if job[0].run.is_alone], 1))
    return results


def run_with_kills(checks, jobs):
    """The controller is spared: the suite does not repeat a CreateTopics whose connection breaks."""
    cluster = jobs[0][0].cluster
    kills = 0
    with ThreadPoolExecutor(1) as pool:
        suite = pool.submit(execute_all, jobs, AT_ONCE)
        while not suite.done():
            controller = int(re.search(r'"brokerid":(\d+)', cluster.shell("get", "/controller"))[1])
            others = [broker for broker in cluster.brokers if broker.id != controller]
            victim = others[kills % len(others)]
            victim.kill()
            kills += 1
            gone = holds_within(lambda: victim.address not in cluster.shell("get", f"/brokers/ids/{victim.id}"), 60, 0.5)
            time.sleep(DOWN_SECONDS)
            victim.start()
            is_back = gone and holds_within(cluster.is_fully_replicated, 90, 0.5)
            if not checks.check(f"kill {kills}: {cluster.name(victim.id)} was missed and is in sync again", is_back):
                break
    checks.check(f"at least {KILLS_AT_LEAST} kills", kills >= KILLS_AT_LEAST, kills)
    return suite.result()


def judge(checks, sites, results, arguments):
    everything = [each for found in results.values() for each in found]
    for each in everything:
        if each.state == "SKIPPED":
            print(f"skipped {each.run}: {each.name}: {each.reason}")
    for (site, test), found in results.items():
        if failures_in(found):
            print(f"--- {site.name}:{test}\n{site.output_of(test)[-5000:]}")
    for site in sites:
        own = [each for each in everything if each.run == site.name]
        count = collections.Counter(each.state for each in own)
        checks.check(f"{site.name}: {count['PASSED']} passed, {count['SKIPPED']} skipped, {count['FAILED']} failed",
                     count["PASSED"] >= (1 if arguments.only else site.run.passes_at_least) and not failures_in(own),
                     [each.name for each in failures_in(own)] or f"at least {site.run.passes_at_least} must pass")
        checks.check(f"{site.name}: all brokers still run", all(broker.process.poll() is None for broker in site.cluster.brokers),
                     site.cluster.report())
    if not (arguments.kills or arguments.kafka_4 or arguments.only):
        run = {each.name for each in everything if each.state != "SKIPPED"}
        checks.equal("tests that every run skips", {each.name for each in everything if "/" not in each.name} - run, set())


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("bin", type=lambda text: pathlib.Path(text).resolve())
    parser.add_argument("--kills", action="store_true")
    parser.add_argument("--kafka-4", action="store_true")
    parser.add_argument("--java", action="store_true")
    parser.add_argument("--keep", type=pathlib.Path)
    parser.add_argument("only", nargs="*")
    arguments = parser.parse_intermixed_args()
    built = subprocess.run([SUPPORT / "rdkafka_suite.sh", "2.15.1" if arguments.kafka_4 else "2.8.0"], stdout=subprocess.PIPE, text=True)
    if built.returncode == SKIPPED:
        print("skipped: librdkafka's suite cannot be built here")
        return SKIPPED
    built.check_returncode()
    checks = Checks("broker_rdkafka_suite")
    began = time.monotonic()
    with contextlib.ExitStack() as stack:
        folder = (arguments.keep or pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="rdkafka-suite-")))).resolve()
        suite = pathlib.Path(built.stdout.strip())
        folder.mkdir(exist_ok=True)
        (folder / "src").symlink_to(suite / "src")  # a test reads ../src/statistics_schema.json
        runs = KILL_RUNS if arguments.kills else KAFKA_4_RUNS if arguments.kafka_4 else RUNS
        wanted = [each.partition(":") for each in arguments.only or runs]
        sites = {name: Site(name, runs[name], suite, folder / name, arguments) for name in dict.fromkeys(name for name, _, _ in wanted)}
        for site in sites.values():
            stack.enter_context(site.cluster).start()
        jobs = [(sites[name], each) for name, _, test in wanted for each in ([test] if test else sites[name].tests())]
        results = run_with_kills(checks, jobs) if arguments.kills else run_whole(jobs)
        judge(checks, sites.values(), results, arguments)
    print(f"-- {time.monotonic() - began:.0f} s")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
