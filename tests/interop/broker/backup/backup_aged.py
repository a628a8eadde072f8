#!/usr/bin/env python3
"""An aged cluster with a backup in MinIO is destroyed under load, and restored onto four brokers at the same addresses. That cluster is
destroyed too, and restored onto two. No client is restarted: neither the producers and consumers of Java and librdkafka, nor Kafka
Streams. The store is stopped some time before each end, so the clients have seen records that no cut has.

Usage: backup_aged.py BIN
"""
import collections
import contextlib
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback

from harness.clients.aged_clients import Producer
from harness.clients.aged_router import ANY, Fault
from harness.clients.link_readers import Program, compiled, java_readers
from harness.clients.surviving_clients import ACCOUNTS, PARTITIONS, SECONDS, JavaProducer, RdkafkaProducer, SteadyTeller, Teller, librdkafka
from harness.free_port import free_port
from harness.kafka_servers import Checks, kafka_logging
from harness.paths import SUPPORT
from harness.scenarios.aged_checker import check
from harness.scenarios.aged_cluster import AgedCluster
from harness.scenarios.aged_ledger import place_of
from harness.servers.aged_processes import Processes
from harness.servers.backup_site import BACKUP, EPOCH_DISTANCE, EXPECTS_RESTORE, SERVING, Backups
from harness.servers.kraft import KAFKA_4_VERSION
from harness.servers.object_stores import Minio
from harness.servers.sites import SMALL_JVM, Site
from harness.servers.tiered_site import TIERING, local_segments, wait
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED, java_command, java_jars

TIERED_TOPICS = "events", "transfers"
NEWS = "news-0"  # what the consumers read
# Without a cache every step of a count is written.
STREAMS = ["processing.guarantee=exactly_once_v2", "statestore.cache.max.bytes=0", "replication.factor=-1", "session.timeout.ms=6000",
           "heartbeat.interval.ms=1000"]
checks = Checks("backup_aged")


def values(site, topic):
    """With read_committed."""
    return [value for place in site.places(topic) for value in site.values(place)]


class Readers:
    """Consumers of one partition, with and without groups."""

    def __init__(self, stack, folder, classes, package, addresses):
        java = java_readers(stack, folder, classes, ["news"], "java-alone=none", "java-classic=classic", "java-modern=consumer")
        self.programs = dict.fromkeys(["java-alone", "java-classic", "java-modern"], java)
        for name, protocol in ("librdkafka-alone", "none"), ("librdkafka-classic", "classic"):
            self.programs[name] = Program(stack, folder, name, lambda at, reader=f"{name}={protocol}": [
                sys.executable, "-m", "harness.clients.surviving_clients", package, at, "news", reader])
        for program in set(self.programs.values()):
            program.start(addresses)

    def signal(self, number):
        for program in set(self.programs.values()):
            program.process.send_signal(number)

    @staticmethod
    def write(site, word, count):
        return [(NEWS, site.write(NEWS, f"{word}-{number}"), f"{word}-{number}") for number in range(count)]

    def check(self, site, written, what):
        for name, program in self.programs.items():
            holds_within(lambda name=name, program=program: written[-1] in program.records(name), SECONDS, 0.2)
            checks.equal(f"{name} skips none of {what}", [record for record in written if record not in program.records(name)], [])
            if not name.endswith("alone"):
                wait(lambda name=name: site.committed(name) == {NEWS: written[-1][1] + 1}, f"{name} commits its offset")


class Bank:
    """Tellers move amounts between the partitions of a topic, and Streams counts the words of their records. Each library also has three
    tellers whose transfers are open at the end of a cluster. The early one has written its first half before the last cut, and the late
    one after it. The divided one has written a half on each side of the cut, and has only the commit left."""

    def __init__(self, stack, folder, classes, package, addresses):
        def java(main, *arguments):
            return Program(stack, folder, main, lambda at: [
                *java_command(classes, main, kafka_logging(folder), *SMALL_JVM), at, *arguments]).start(addresses)

        port = free_port()
        java("Teller", str(port))
        self.streams = java("WordCount", ACCOUNTS, "counts", folder / "state", *STREAMS)
        producers = {"java": lambda: JavaProducer(port), "librdkafka": lambda: RdkafkaProducer(librdkafka(package), addresses)}
        self.steady = [SteadyTeller(f"{library}-steady", make()) for library, make in producers.items()]
        self.early, self.late, self.divided = ([Teller(f"{library}-{name}", make()) for library, make in producers.items()]
                                               for name in ("early", "late", "divided"))
        self.slow = self.early + self.late + self.divided
        for teller in self.steady:
            stack.callback(teller.is_over.set)
        self.gaps = []  # for each restore: until when its cut has everything, when the store was stopped, and when the cluster ended

    def start(self):
        for teller in self.slow:
            teller.debit()
            checks.equal(f"{teller.name} commits a transfer", teller.finish().error, None)
        for teller in self.steady:
            teller.start()

    def await_work(self, site):
        """Until the steady tellers have made further transfers, and Streams has made further counts."""
        before = len(values(site, "counts"))
        for teller in self.steady:
            teller.await_commits(5)
        eventually(lambda: len(values(site, "counts")) > before, SECONDS, 0.5, what="Streams commits counts")

    def finish_halves(self):
        for teller in self.slow:
            error = teller.finish().error
            checks.check(f"{teller.name} cannot finish the transfer that it began before the restore: {error}", error is not None)

    def check(self, site):
        def is_settled():
            return all((found := site.router.until(f"{place} is read", lambda place=place: site.router.fetch(
                ("leader", place), place, 0, 1)))["last_stable_offset"] == found["high_watermark"] for place in site.places(ACCOUNTS))

        for teller in self.steady:
            teller.await_commits(5)
            teller.stop()
        wait(is_settled, "no transfer stays open")
        records, amounts = values(site, ACCOUNTS), collections.defaultdict(list)
        for name, amount in map(str.split, records):
            amounts[name].append(int(amount))
        checks.equal(f"each of {len(amounts)} transfers has both halves once, so the sum is 0",
                     {name: found for name, found in amounts.items() if len(found) != 2 or sum(found)}, {})
        transfers = [each for teller in self.steady + self.slow for each in teller.transfers]
        kept = {each.name for each in transfers if each.is_committed and not any(whole < each.ended and each.began < ended
                                                                                 for whole, _, ended in self.gaps)}
        lost = {each.name for each in transfers if any(stopped < each.began < ended for _, stopped, ended in self.gaps)}
        checks.equal(f"the {len(kept)} transfers from before the cut and after the restore are there", kept - set(amounts), set())
        checks.equal(f"the {len(lost)} transfers from after the cut are not", lost & set(amounts), set())
        steps = collections.Counter(word for record in records for word in record.split())
        wanted = collections.Counter(f"{word} {step + 1}" for word, count in steps.items() for step in range(count))
        holds_within(lambda: len(values(site, "counts")) >= len(wanted), SECONDS, 0.5)
        found = collections.Counter(values(site, "counts"))
        checks.equal(f"Streams has counted each of {len(wanted)} words once", (list(wanted - found), list(found - wanted)), ([], []))


class Drill:
    """nodes, site and backups belong to the cluster that runs now."""

    def __init__(self, stack, binaries, folder, jars, package):
        self.stack, self.binaries, self.folder = stack, binaries, folder
        self.store = stack.enter_context(Minio(folder / "store"))
        self.clusters = []
        self.start_cluster(3)
        self.aged = AgedCluster(self.nodes.addresses, self.nodes, True, self.nodes.scram)
        stack.callback(self.aged.router.close)
        self.aged.age()
        self.tier()
        self.site.create("news")
        for topic in ACCOUNTS, "counts":
            self.site.create(topic, PARTITIONS)
        clients = stack, folder, compiled(jars, folder, "LinkReaders", "Teller", "WordCount"), package, self.nodes.addresses
        self.readers, self.bank = Readers(*clients), Bank(*clients)

    def start_cluster(self, count, settings=(), ports=()):
        self.nodes = self.stack.enter_context(Processes(self.binaries, self.folder / f"cluster-{len(self.clusters)}", [
            *TIERING, *BACKUP, *self.store.properties(), *settings], count=count, ports=ports))
        self.clusters.append(self.nodes)
        self.nodes.start()
        self.site = Site(self.nodes.folder, self.nodes.brokers)
        self.stack.callback(self.site.router.close)
        self.backups = Backups(self.site.router)

    def tier(self):
        ledger = self.aged.ledger
        for topic in TIERED_TOPICS:
            self.aged.configure_topic(topic, {"remote.storage.enable": "true", "local.retention.ms": "1"})
        for place in ledger.places(*TIERED_TOPICS):
            wait(lambda place=place: all(min(local_segments(broker, place), default=0) > ledger.starts.get(place, 0)
                                         for broker in self.nodes.brokers), f"the first segments of {place} are only in the bucket")

    def destroy(self):
        """Returns the leader epochs of the end."""
        aged, site, bank = self.aged, self.site, self.bank
        bank.start()
        aged.add_user()
        aged.traffic()
        self.readers.check(site, self.readers.write(site, f"old-{len(self.clusters)}", 10), "the records before the cut")
        bank.await_work(site)
        for teller in bank.early + bank.divided:
            teller.debit()
        self.backups.await_cut()
        whole = self.backups.describe()["whole_at_ms"] / 1000
        self.store.stop()
        stopped = time.time()

        bank.await_work(site)
        for teller in bank.late:
            teller.debit()
        for teller in bank.divided:
            teller.credit()
        site.create("unborn")
        for broker in aged.ledger.brokers:
            Producer(site.router, aged.ledger, ("broker", broker))  # The checker finds ids that are given out again.
        self.readers.check(site, self.readers.write(site, f"lost-{len(self.clusters)}", 10), "the records after the cut")
        epochs = {place: site.leader_epoch(place) for place in [*aged.ledger.places(), NEWS]}
        self.readers.signal(signal.SIGSTOP)
        for server in [*self.nodes.brokers, self.nodes.zookeeper]:
            server.kill()
            shutil.rmtree(server.folder / "data")
        bank.gaps.append((whole, stopped, time.time()))
        self.store.start()
        return epochs

    def kill_controller(self, restore_id):
        """The store stands still, so that the restore cannot end before the kill."""
        self.backups.await_restore(restore_id, "copying", "opening", *SERVING)
        self.store.pause()
        state = self.backups.await_restore(restore_id, "copying", "opening", *SERVING)["state"]
        checks.check(f"the controller is killed while the restore is {state}", state in ("copying", "opening"))
        self.nodes.brokers[self.site.router.call(ANY, "Metadata", 12, topics=[])["controller_id"]].kill()
        self.store.resume()
        self.nodes.start()

    def adopt(self):
        """The aged cluster's clients and ledger go on with the restored cluster, which has its own id, brokers and assignments."""
        aged, ledger, found = self.aged, self.aged.ledger, self.site.topics()
        aged.nodes, aged.scram, aged.router.bootstrap = self.nodes, self.nodes.scram, self.nodes.addresses
        ledger.cluster_id, ledger.brokers = self.site.cluster_id(), sorted(self.nodes.all)
        ledger.broker_settings = {"": ledger.broker_settings[""]}
        counts = {name: min(len(topic["replicas"][0]), len(ledger.brokers)) for name, topic in ledger.topics.items()}
        for name, topic in ledger.topics.items():
            topic["replicas"] = [each["replica_nodes"]
                                 for each in sorted(found[name]["partitions"], key=lambda each: each["partition_index"])]
        checks.equal("the topics have as many replicas as before, or one on each broker",
                     {name: {len(each) for each in topic["replicas"]} for name, topic in ledger.topics.items()},
                     {name: {count} for name, count in counts.items()})
        ledger.abort_open()

    def check_aged(self, epochs, what):
        aged = self.aged
        found = {place_of(name, each["partition_index"]): each["leader_epoch"]
                 for name, topic in self.site.topics().items() for each in topic["partitions"]}
        checks.equal("all leader epochs are raised", [place for place in epochs if found[place] < epochs[place] + EPOCH_DISTANCE], [])
        checks.check("a topic from after the cut is not there", "unborn-0" not in found)
        check(aged, what, clients=False)
        for payer in aged.payers:
            refusal = None
            try:
                payer.end(commit=True)
            except Fault as fault:
                refusal = str(fault)
            checks.check(f"{payer.transactional_id} cannot commit its open transaction", refusal and "is refused" in refusal, refusal)
        aged.start_payers()
        check(aged, f"{what}, with old and new clients")

    def restore(self, count, kills_controller):
        what, source, ports = f"a restore onto {count} brokers", self.aged.ledger.cluster_id, [each.port for each in self.nodes.brokers]
        print(f"-- {what}", flush=True)
        epochs = self.destroy()
        self.start_cluster(count, EXPECTS_RESTORE, ports)
        restore_id = self.backups.run("restore", source=source)["restore_id"]
        if kills_controller:
            self.kill_controller(restore_id)
        print(*self.backups.await_service(restore_id)["report"], sep="\n", flush=True)
        self.adopt()
        # The log is longer than the lost one when the consumers come back, so that only the epoch tells them of the loss.
        written = self.readers.write(self.site, f"new-{len(self.clusters)}", 20)
        self.readers.signal(signal.SIGCONT)
        self.bank.finish_halves()
        self.check_aged(epochs, what)
        self.readers.check(self.site, written, "the records after the restore")
        self.bank.check(self.site)
        self.backups.confirm()
        self.aged.compact()
        check(self.aged, f"{what}, its confirmation and a compaction")

    def run(self):
        self.restore(4, kills_controller=True)
        self.restore(2, kills_controller=False)
        self.backups.await_cut()
        checks.equal("the backup of the last cluster is whole", self.backups.run("verify", source=self.site.cluster_id())["faults"], [])
        self.nodes.stop()
        self.nodes.start()
        check(self.aged, "a restart")


def main(binaries):
    package = subprocess.run([SUPPORT / "client_packages.sh", "confluent-kafka"], stdout=subprocess.PIPE, text=True, check=False)
    if (jars := java_jars("kafka-streams", KAFKA_4_VERSION)) is None or package.returncode != 0:
        print("skipped: it needs Kafka Streams and confluent-kafka")
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="backup-") as name, contextlib.ExitStack() as stack:
        folder = pathlib.Path(name)
        try:
            Drill(stack, binaries, folder, jars, package.stdout.strip()).run()
        except (AssertionError, RuntimeError, subprocess.SubprocessError):
            checks.check("the test comes to its end", False, traceback.format_exc())
        for log in sorted([*folder.glob("*.log"), *folder.glob("cluster-*/broker-*/log")]) if checks.failures else ():
            lines = [line[:400] for line in log.read_text(errors="replace").splitlines() if '"info"' not in line]
            print(f"--- {log.relative_to(folder)}:", *lines[-20:], sep="\n")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
