"""Compares an aged cluster with everything that it has acknowledged, and tries old and new clients of each kind on it."""
import collections
import contextlib

from harness.clients.aged_clients import (ITERATIONS, SCRAM_SHA_512, ClassicMember, ConsumerMember, TransactionalProducer, authenticates,
                                  committed_offsets, triples)
from harness.clients.aged_router import Connection, Fault, NotYet, parse_addresses
from harness.kafka_messages import values_of
from harness.kafka_servers import shorten
from harness.scenarios.aged_cluster import BROKER, PROTECTED_TOPIC, TOPIC
from harness.scenarios.aged_ledger import place_of, split

# After one wait has run out, the cluster has had its time, and the remaining parts only complete the report.
SECONDS_AFTER_A_FAULT = 3
TOPIC_SOURCE, BROKER_SOURCE, CLUSTER_SOURCE = 1, 2, 3


def same(what, found, wanted, error=Fault):
    if found != wanted:
        raise error(f"{what}: found {shorten(found)}, wanted {shorten(wanted)}")


def same_records(what, found, wanted):
    if found != wanted:
        lost, extra = (list((collections.Counter(a) - collections.Counter(b)).elements()) for a, b in ((wanted, found), (found, wanted)))
        raise Fault(f"{what} lacks {len(lost)} of {len(wanted)} records {shorten(lost, 200)}, and has {len(extra)} others "
                    f"{shorten(extra, 200)}")


def latest_values(records):
    return sorted(record for record in {record[1]: record for record in records}.values() if record[2] is not None)


class Checker:
    """It waits for replicas and coordinators to catch up, but a wrong record is a fault at once."""

    def __init__(self, aged):
        self.aged, self.ledger = aged, aged.ledger
        self.router = aged.new_router()
        self.faults = []

    def part(self, name, check, *arguments):
        try:
            check(*arguments)
        except Fault as fault:
            if f"{name}: {fault}" not in self.faults:
                self.faults.append(f"{name}: {fault}")
            if str(fault).startswith("not within"):
                self.router.patience = self.aged.router.patience = min(self.router.patience, SECONDS_AFTER_A_FAULT)

    def waiting_part(self, name, check, *arguments):
        self.part(name, self.router.until, "it is as acknowledged", lambda: check(*arguments))

    def stored_state(self):
        self.part("replicas", self.aged.settle, self.router)
        self.waiting_part("leader epochs", self.epochs)
        for place in self.ledger.places():
            for broker in self.ledger.replicas(place):
                self.waiting_part(f"records of {place} on broker {broker}", self.replica, place, ("broker", broker))
        for group in self.ledger.offsets:
            self.waiting_part(f"offsets of {group}", self.offsets, group)
        for group in self.ledger.accepted:
            self.waiting_part(f"queue of {group}", self.queue, group)
        repeated = [each for each, count in collections.Counter(self.ledger.producer_ids).items() if count > 1]
        self.part("producer ids", same, "ids that were given out twice", repeated, [])

    def configuration(self):
        for broker in self.ledger.brokers:
            self.waiting_part(f"settings on broker {broker}", self.settings, broker)
            self.waiting_part(f"users on broker {broker}", self.users, ("broker", broker))
        for address in parse_addresses(self.aged.scram) if self.aged.scram else ():
            self.waiting_part("authentication", self.passwords, address)

    def epochs(self):
        found = self.router.metadata()
        same("the cluster id", found["cluster_id"], self.ledger.cluster_id)
        for topic in found["topics"]:
            for each in topic["partitions"]:
                seen = self.ledger.epochs.get(place_of(topic["topic_id"].hex(), each["partition_index"]), 0)
                if each["leader_epoch"] < seen:
                    raise NotYet(f"{topic['name']}-{each['partition_index']} went back from {seen} to {each['leader_epoch']}")

    def replica(self, place, broker):
        ledger, start = self.ledger, self.ledger.starts.get(place, 0)
        state = self.router.once(broker, "Fetch", 11, isolation_level=1, expect={1}, topics=[dict(topic=split(place)[0], partitions=[
            dict(partition=split(place)[1], fetch_offset=start, partition_max_bytes=1)])])["topics"][0]["partitions"][0]
        if state["error_code"]:
            raise Fault(f"offset {start} is out of range")
        if state["high_watermark"] < ledger.end(place):
            raise NotYet(f"the high watermark is {state['high_watermark']}, but offset {ledger.end(place) - 1} was acknowledged")
        first_open = ledger.first_open(place)
        same("the last stable offset", state["last_stable_offset"], state["high_watermark"] if first_open is None else first_open, NotYet)
        if not ledger.is_compacted(place):
            same("the log start offset", state["log_start_offset"], start, NotYet)
        stored, visible = (self.router.read(broker, place, start, committed) for committed in (False, True))
        all_records, committed = triples(ledger.kept(place)), triples(ledger.visible(place))
        if ledger.is_compacted(place):
            same_records("the log", stored, sorted(set(stored) & set(all_records), key=lambda record: record[0]))
            same_records("read_committed", visible, sorted(set(visible) & set(committed), key=lambda record: record[0]))
            same_records("the latest value of each key", latest_values(visible), latest_values(committed))
        else:
            same_records("the log", stored, all_records)
            same_records("read_committed", visible, committed)

    def offsets(self, group):
        """The offsets of a transaction appear when its marker has arrived."""
        same("the committed offsets", committed_offsets(self.router, group), self.ledger.offsets[group], NotYet)

    def queue(self, group):
        """As in Kafka, the stored start offset may be below the first unfinished record. The lag counts only unfinished records."""
        found = self.router.once(("group", group), "DescribeShareGroupOffsets", 1, groups=[dict(group_id=group, topics=None)])
        positions = {place_of(topic["topic_name"], each["partition_index"]): (each["start_offset"], each["lag"])
                     for topic in found["groups"][0]["topics"] for each in topic["partitions"]}
        for place, unanswered in self.ledger.unanswered[group].items():
            unfinished, (start, lag) = self.ledger.unfinished(group, place), positions.get(place, (-1, -1))
            if not (0 <= start <= min(unfinished, default=self.ledger.end(place)) and 0 <= lag - len(unfinished) <= len(unanswered)):
                raise NotYet(f"{place} starts at {start} with the lag {lag}, but its unfinished offsets are {sorted(unfinished)}")

    def overrides(self, broker, kind, name, source):
        found = self.router.once(("broker", broker), "DescribeConfigs", 2, include_synonyms=True,
                                 resources=[dict(resource_type=kind, resource_name=name, configuration_keys=None)])
        return {each["name"]: each["value"] for each in found["results"][0]["configs"] if each["config_source"] == source}

    def settings(self, broker):
        """The operator and a restore add overrides of brokers, so only those of the ledger are compared."""
        for name, topic in self.ledger.topics.items():
            same(f"the settings of {name}", self.overrides(broker, TOPIC, name, TOPIC_SOURCE), topic["settings"], NotYet)
        for name, source in ("", CLUSTER_SOURCE), (str(broker), BROKER_SOURCE):
            found, wanted = self.overrides(broker, BROKER, name, source), self.ledger.broker_settings.get(name, {})
            same(f"the overrides of broker '{name}'", {key: found.get(key) for key in wanted}, wanted, NotYet)

    def users(self, broker):
        quotas = {values_of(entry, "entity_name")[0]: values_of(entry["values"], "value")
                  for entry in self.router.once(broker, "DescribeClientQuotas")["entries"]}
        same("the quotas", {user: quotas.get(user) for user in self.ledger.quotas},
             {user: [rate] for user, rate in self.ledger.quotas.items()}, NotYet)
        found = self.router.once(broker, "DescribeUserScramCredentials", users=None)["results"]
        same("the credentials", {each["user"]: each["credential_infos"] for each in found if each["user"] in self.ledger.passwords},
             {user: [dict(mechanism=SCRAM_SHA_512, iterations=ITERATIONS)] for user in self.ledger.passwords}, NotYet)
        if self.ledger.readers:
            found = self.router.once(broker, "DescribeAcls", resource_type_filter=TOPIC, resource_name_filter=PROTECTED_TOPIC,
                                     principal_filter=None, host_filter=None, operation=3, permission_type=3)
            same("the ACLs", sorted(values_of(found, "principal")), sorted(f"User:{user}" for user in self.ledger.readers), NotYet)

    def passwords(self, address):
        for user, password in self.ledger.passwords.items():
            with Connection(self.router.dial(*address)) as connection:
                same(f"whether {user} can authenticate", authenticates(connection, user, password), True, NotYet)

    def new_transactions(self):
        for protocol in (1, 2)[:1 + self.ledger.features]:
            payer = TransactionalProducer(self.router, self.ledger, self.ledger.unique("new-payer"), protocol)
            self.aged.pay(payer, commit=False)
            self.aged.pay(payer, commit=True)

    def new_members(self):
        ClassicMember(self.router, self.ledger, self.ledger.unique("new-classic"), "transfers").consume()
        if self.ledger.features:
            for member in (ConsumerMember(self.router, self.ledger, self.ledger.unique("new-consumers"), "transfers"),
                           self.aged.new_worker(self.router, self.ledger.unique("new-workers"))):
                member.consume()
                member.leave()

    def clients(self):
        self.part("new idempotent producers", self.aged.write_briefly, self.router)
        self.part("new transactional producers", self.new_transactions)
        self.part("clients that never restarted", self.aged.traffic)
        self.part("new consumers", self.new_members)


def faults_of(aged, clients=True, patience=None):
    """Returns a sentence for each fault. All brokers must be running. With clients, it then lets old and new clients write and read, and
    compares again. patience is the number of seconds for which it waits for a state."""
    checker, usual = Checker(aged), aged.router.patience
    checker.router.patience = aged.router.patience = patience or usual
    with contextlib.closing(checker.router):
        checker.stored_state()
        checker.configuration()
        if clients:
            checker.clients()
            checker.stored_state()
    aged.router.patience = usual
    return checker.faults


def check(aged, what, clients=True):
    """Raises a Fault with all faults."""
    if faults := faults_of(aged, clients):
        raise Fault("\n  ".join([f"{what}: the checker has found {len(faults)} faults:", *faults]))
    print(f"ok: {what}: the cluster has all {sum(map(len, aged.ledger.records.values()))} acknowledged records and its state", flush=True)
