"""Gives any cluster of three or more brokers a history in a few seconds. aged_checker.py compares the cluster with that history."""
import collections

from harness.clients.aged_clients import (ITERATIONS, SCRAM_SHA_512, ClassicMember, ConsumerMember, Producer, TransactionalProducer, Worker,
                                  salted)
from harness.clients.aged_router import ANY, CONTROLLER, NotYet, Router, connect
from harness.kafka_messages import errors_of, values_of
from harness.scenarios.aged_ledger import ABORTED, Ledger, split

TOPIC, BROKER, GROUP = 2, 4, 32  # the types of resources that have settings
TOPIC_EXISTS, UNKNOWN_TOPIC, SECURITY_DISABLED, ELECTION_NOT_NEEDED, PREFERRED_LEADER_AWAY = 36, 3, 54, 84, 80
LEVELS = {"group.version": 1, "share.version": 1, "transaction.version": 2}
DAY, FOREVER = str(86_400_000), str(2**62)
SMALL_SEGMENTS = {"segment.bytes": "1024"}
COMPACTED = {**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}
# The number of partitions and the settings of the topics that have three replicas.
TOPICS = {
    "events": (3, {**SMALL_SEGMENTS, "retention.ms": "-1"}),
    "history": (1, SMALL_SEGMENTS),  # Its records are HISTORY_HOURS old, and the retention is that of the brokers.
    "transfers": (2, SMALL_SEGMENTS),
    "profiles": (1, COMPACTED),
    "balances": (1, {**COMPACTED, "min.compaction.lag.ms": FOREVER}),  # It is compacted only when the fixture allows it.
    "jobs": (2, {}),
    "recreated": (1, {}),
}
HISTORY_HOURS = 6
BALANCES = "balances-0"
PROTECTED_TOPIC = "salaries"  # The ACLs name a topic that no client uses.


class AgedCluster:
    """bootstrap has the addresses of a PLAINTEXT listener, separated by commas, whose clients may do everything. nodes has the methods
    stop(id) and start(id), which return when the broker has exited and when it was started. With features, the fixture raises the
    levels of Kafka 4 and uses their protocols. scram has the addresses of a SASL_PLAINTEXT listener with SCRAM-SHA-512, if there is
    one. dial(host, port) returns a connected socket. With a ledger, the cluster has been aged before, by clients that are gone."""

    def __init__(self, bootstrap, nodes, features=False, scram=None, dial=connect, ledger=None):
        self.nodes, self.scram = nodes, scram
        self.ledger = ledger or Ledger(features=features)
        self.router = Router(bootstrap, dial, self.ledger.epochs)
        self.producer, self.payers, self.members = None, [], []  # the clients that never restart
        self.rounds = 0

    def new_router(self):
        return Router(self.router.bootstrap, self.router.dial)

    def age(self):
        def three_brokers():
            found = self.router.metadata()
            if len(found["brokers"]) < 3:
                raise NotYet(f"the brokers are {found['brokers']}")
            return found["cluster_id"], sorted(broker["node_id"] for broker in found["brokers"])

        self.ledger.cluster_id, self.ledger.brokers = self.router.until("the cluster has three brokers", three_brokers)
        if self.ledger.features:
            self.router.call(CONTROLLER, "UpdateFeatures", 1, timeout_ms=30_000,
                             feature_updates=[dict(feature=name, max_version_level=level) for name, level in LEVELS.items()])
        # Apache Kafka allocates the cleaner's buffer again for each of these changes, and has a small heap in tests.
        self.configure_broker("", {"log.cleaner.backoff.ms": "100", "log.cleaner.dedupe.buffer.size": "4194304"})
        self.configure_broker(self.ledger.brokers[0], {"message.max.bytes": "2000000"})
        for name, (partitions, settings) in TOPICS.items():
            self.create(name, [self.rotated(len(self.ledger.topics) + index) for index in range(partitions)], settings)
        self.create("moved", [self.rotated(0)[:2]], {"min.insync.replicas": "1"})
        self.add_user()
        self.start_clients()
        for internal in ("__consumer_offsets", "__transaction_state"):
            self.router.call(ANY, "FindCoordinator", 3, key="any", key_type=int(internal == "__transaction_state"))
            self.alter(TOPIC, internal, {"segment.bytes": "4096"})
        self.traffic()
        self.traffic()
        self.move()
        self.recreate()
        self.clean_differently()
        self.traffic()
        self.trim("events-2", 3)
        return self

    def start_clients(self):
        """Starts the clients that never restart. As in Kafka, that aborts the open transactions of their predecessors."""
        router, ledger = self.router, self.ledger
        self.producer = Producer(router, ledger)
        self.start_payers()
        self.members = [ClassicMember(router, ledger, "invoicing", "events")]
        if ledger.features:
            self.members += [ConsumerMember(router, ledger, "shipping", "events"), self.new_worker(router, "workers")]

    def start_payers(self):
        router, ledger = self.router, self.ledger
        self.payers = [TransactionalProducer(router, ledger, f"payer-{protocol}", protocol) for protocol in (1, 2)[:1 + ledger.features]]
        ledger.abort_open()

    def new_worker(self, router, group):
        self.alter(GROUP, group, {"share.auto.offset.reset": "earliest"})
        self.await_setting(GROUP, group, "share.auto.offset.reset", "earliest")
        return Worker(router, self.ledger, group, "jobs")

    def traffic(self, brokers=None):
        """One round of the clients that never restart, and of a short-lived producer for each running broker. It leaves transactions
        open, and changes no topic, setting or user. brokers names the running brokers if one is stopped."""
        self.rounds += 1
        self.write_briefly(self.router, brokers)
        for place in self.ledger.places():
            topic = split(place)[0]
            if self.ledger.is_compacted(place):
                self.producer.send(place, ["alice", "bob", self.ledger.unique("once"), f"guest-{self.rounds}"])
                self.producer.send(place, ["alice"], deleted=[f"guest-{self.rounds - 1}"])
            else:
                self.producer.send(place, ["a", "b", "c"], age_hours=HISTORY_HOURS * topic.startswith("history"))
        for payer in self.payers:
            payer.end(commit=self.rounds % 2 == 0)
        for payer in self.payers:
            self.pay(payer, commit=False)
            self.pay(payer, commit=True)
        for payer in self.payers:
            self.pay(payer, commit=None, places=["transfers-1"])
        for member in self.members:
            member.consume()

    def write_briefly(self, router, brokers=None):
        """A broker that gave out one of these producer ids again would take the new producer's first batch for a duplicate."""
        for broker in brokers or self.ledger.brokers:
            producer = Producer(router, self.ledger, ("broker", broker))
            for place in self.ledger.places("events"):
                producer.send(place, ["brief"])

    def pay(self, payer, commit, places=("transfers-0", "transfers-1", BALANCES)):
        """One transaction with records and an offset, and another producer's batch before its marker. None leaves it open."""
        for place in places:
            payer.send(place, ["carol", self.ledger.unique("account")])
        if BALANCES in places:
            self.producer.send(BALANCES, ["bob"])
        payer.send_offsets(f"audit-of-{payer.transactional_id}", {"events-0": self.ledger.serial})
        if commit is not None:
            payer.end(commit)

    def rotated(self, by):
        brokers = self.ledger.brokers
        return [brokers[(by + index) % len(brokers)] for index in range(3)]

    def create(self, name, replicas, settings, keeps_records=False):
        """With keeps_records, the brokers have the logs of an earlier topic of this name, and have to serve them again."""
        topic = dict(name=name, num_partitions=-1, replication_factor=-1, configs=[dict(name=k, value=v) for k, v in settings.items()],
                     assignments=[dict(partition_index=index, broker_ids=brokers) for index, brokers in enumerate(replicas)])

        def create():
            """A topic of this name may still be in deletion."""
            answer = self.router.once(CONTROLLER, "CreateTopics", 7, topics=[topic], timeout_ms=30_000, expect={TOPIC_EXISTS})
            if errors_of(answer):
                raise NotYet(answer)
            return answer["topics"][0]["topic_id"].hex()

        self.ledger.topics[name] = dict(id=self.router.until(f"{name} is created", create), replicas=replicas, settings=dict(settings))
        for place in () if keeps_records else self.ledger.places(name):
            self.ledger.records[place] = []

    def recreate(self, name="recreated"):
        former = self.ledger.topics[name]
        self.router.call(CONTROLLER, "DeleteTopics", 5, topic_names=[name], timeout_ms=30_000, expect={UNKNOWN_TOPIC})
        self.create(name, former["replicas"], former["settings"])
        self.producer.forget(self.ledger.places(name))
        self.settle()

    def move(self, place="moved-0"):
        """Replaces the first replica with a broker that has none."""
        topic, partition = split(place)
        former = self.ledger.replicas(place)
        replicas = [*former[1:], next(broker for broker in self.ledger.brokers if broker not in former)]
        self.router.call(CONTROLLER, "AlterPartitionReassignments", 0,
                         topics=[dict(name=topic, partitions=[dict(partition_index=partition, replicas=replicas)])])
        self.ledger.topics[topic]["replicas"][partition] = replicas
        self.settle()

    def trim(self, place, offset):
        topic, partition = split(place)
        self.router.call(("leader", place), "DeleteRecords", 1, timeout_ms=30_000,
                         topics=[dict(name=topic, partitions=[dict(partition_index=partition, offset=offset)])])
        self.ledger.starts[place] = offset

    def alter(self, kind, name, settings):
        """The value None deletes a setting."""
        configs = [dict(name=key, config_operation=int(value is None), value=value) for key, value in settings.items()]
        self.router.call(("broker", int(name)) if kind == BROKER and name else CONTROLLER, "IncrementalAlterConfigs", 1,
                         resources=[dict(resource_type=kind, resource_name=name, configs=configs)])

    def await_setting(self, kind, name, key, value):
        def is_known():
            for broker in self.router.metadata()["brokers"]:
                found = self.router.once(("broker", broker["node_id"]), "DescribeConfigs", 2,
                                         resources=[dict(resource_type=kind, resource_name=name, configuration_keys=[key])])
                if values_of(found, "value") != [value]:
                    raise NotYet(found)
        self.router.until(f"all brokers know {key} of {name}", is_known)

    def configure_topic(self, name, settings):
        self.alter(TOPIC, name, settings)
        self.ledger.topics[name]["settings"] |= settings
        self.await_setting(TOPIC, name, *next(iter(settings.items())))

    def configure_broker(self, broker, settings):
        """The broker "" is the default of the cluster. The value None deletes a setting."""
        self.alter(BROKER, str(broker), settings)
        self.ledger.broker_settings.setdefault(str(broker), {}).update(settings)

    def add_user(self):
        """A user with a password and a quota, and with an ACL if the cluster has an authorizer."""
        user, password, rate = self.ledger.unique("user"), self.ledger.unique("password"), 1e6 + self.ledger.serial
        self.router.call(CONTROLLER, "AlterUserScramCredentials", upsertions=[
            dict(name=user, mechanism=SCRAM_SHA_512, iterations=ITERATIONS, salt=b"salt", salted_password=salted(password, b"salt"))])
        self.router.call(CONTROLLER, "AlterClientQuotas", entries=[
            dict(entity=[dict(entity_type="user", entity_name=user)], ops=[dict(key="producer_byte_rate", value=rate)])])
        self.ledger.passwords[user], self.ledger.quotas[user] = password, rate
        allow_read = dict(resource_type=TOPIC, resource_name=PROTECTED_TOPIC, principal=f"User:{user}", host="*", operation=3,
                          permission_type=3)
        if not errors_of(self.router.call(CONTROLLER, "CreateAcls", creations=[allow_read], expect={SECURITY_DISABLED})):
            self.ledger.readers.append(user)

    def clean_differently(self):
        """Two replicas of balances-0 drop the old values, the tombstones, the aborted records and their markers, while the last one is
        stopped and keeps them all. It has every tombstone and marker by then: as in Kafka, it would never learn of a dropped one."""
        stopped = self.ledger.replicas(BALANCES)[-1]
        last = self.producer.send(BALANCES, ["alice"])[0]["offset"]
        self.settle()
        self.router.until("the last replica has all records", lambda: self.await_offset(stopped, BALANCES, last))
        self.nodes.stop(stopped)
        running = [broker for broker in self.ledger.replicas(BALANCES) if broker != stopped]
        self.configure_topic("balances", {"min.compaction.lag.ms": "0", "delete.retention.ms": "0"})
        aborted = {record["offset"] for record in self.ledger.records[BALANCES] if record["outcome"] == ABORTED}

        def is_clean(batches):
            return not any(batch.is_abort_marker or value is None or offset in aborted
                           for batch in batches for offset, _, value in batch.records)

        self.compact_until(running, is_clean)
        self.configure_topic("balances", {"min.compaction.lag.ms": FOREVER, "delete.retention.ms": DAY})
        self.nodes.start(stopped)
        self.settle()

    def await_offset(self, broker, place, offset):
        if self.router.fetch(("broker", broker), place, offset, 0)["high_watermark"] <= offset:
            raise NotYet(f"broker {broker} lacks offset {offset} of {place}")

    def compact_until(self, brokers, is_clean):
        """Closes segments of balances-0, which makes it due for compaction, until the batches of these replicas are clean."""
        def attempt():
            for broker in brokers:
                if not is_clean(self.router.batches(("broker", broker), BALANCES)):
                    self.producer.send(BALANCES, ["filler" * 100])
                    raise NotYet(f"broker {broker} has not compacted it")
        self.router.until(f"{BALANCES} is compacted", attempt)

    def compact(self):
        """Lets every replica compact what balances-0 has now, which shows whether it knows the right outcome of each transaction."""
        replaced = self.producer.send(BALANCES, ["alice"])[0]["offset"]
        self.producer.send(BALANCES, ["alice"])
        self.configure_topic("balances", {"min.compaction.lag.ms": "0"})
        self.compact_until(self.ledger.replicas(BALANCES), lambda batches: batches[-1].last > replaced and not any(
            offset == replaced for batch in batches for offset, _, _ in batch.records))
        self.configure_topic("balances", {"min.compaction.lag.ms": FOREVER})

    def settle(self, router=None):
        """Waits until every broker reports the topics of the ledger, and a leader and a full ISR for every partition."""
        router = router or self.router

        def is_whole():
            for broker in self.ledger.brokers:
                topics = {topic["name"]: topic for topic in router.metadata(("broker", broker))["topics"]}
                for name, topic in topics.items():
                    for each in topic["partitions"]:
                        if each["leader_id"] < 0 or set(each["isr_nodes"]) != set(each["replica_nodes"]) or each["offline_replicas"]:
                            raise NotYet(f"broker {broker} reports {name} with {each}")
                for name, wanted in self.ledger.topics.items():
                    partitions = sorted(topics.get(name, {}).get("partitions", []), key=lambda each: each["partition_index"])
                    found = name in topics and topics[name]["topic_id"].hex(), [each["replica_nodes"] for each in partitions]
                    if found != (wanted["id"], wanted["replicas"]):
                        raise NotYet(f"broker {broker} reports {name} with the id and replicas {found}, not {wanted}")
        router.until("all replicas are in sync", is_whole)

    def roll(self):
        """Restarts the brokers one at a time, which raises the leader epochs and the controller epoch."""
        for broker in self.ledger.brokers:
            self.nodes.stop(broker)
            self.nodes.start(broker)
            self.settle()

    def prefer(self, broker):
        """Makes a broker the leader of every partition that it has, so that clients and coordinators depend on its replicas."""
        def partitions():
            return [(topic["name"], each) for topic in self.router.metadata()["topics"] for each in topic["partitions"]
                    if broker in each["replica_nodes"]]

        def elect():
            self.router.once(CONTROLLER, "ElectLeaders", 2, topic_partitions=None, expect={ELECTION_NOT_NEEDED, PREFERRED_LEADER_AWAY})
            if others := [(name, each) for name, each in partitions() if each["leader_id"] != broker]:
                raise NotYet(others[0])

        self.settle()
        orders = collections.defaultdict(list)
        for name, each in self.router.until("the metadata is read", partitions):
            replicas = sorted(each["replica_nodes"], key=lambda replica: replica != broker)
            orders[name].append(dict(partition_index=each["partition_index"], replicas=replicas))
            if name in self.ledger.topics:
                self.ledger.topics[name]["replicas"][each["partition_index"]] = replicas
        self.router.call(CONTROLLER, "AlterPartitionReassignments", 0,
                         topics=[dict(name=name, partitions=partitions) for name, partitions in orders.items()])
        self.settle()
        self.router.until(f"broker {broker} leads its partitions", elect)

    def lean_on(self, broker):
        """Lets a broker whose files were touched lead and compact, so that a wrong state in it reaches the clients."""
        self.prefer(broker)
        self.compact()
