"""Clients of the protocols of Kafka 4 that write down what they saw: transactions of version 2, consumer groups and share groups.

Each client is a thread that sends one request at a time. It keeps running while brokers are killed, and records in `faults` every response
that would end a real client or that breaks a promise.
"""
import collections
import dataclasses
import random
import struct
import threading
import time
import traceback
import uuid

from harness.clients.kafka_asker import batch
from harness.kafka_cluster import PARTITIONS
from harness.kafka_messages import Caller, errors_of, values_of

GROUP, TRANSACTION = 0, 1  # the key types of FindCoordinator
RETRIABLE = {3, 5, 6, 7, 13, 14, 15, 16, 19, 20, 51, 56, 74, 88, 100, 122, 123}
UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH, INVALID_RECORD_STATE = 25, 110, 121
GAP, ACCEPT, RELEASE = 0, 1, 2


class StoppedError(Exception):
    """The test has asked the client to end."""


class Client(threading.Thread):
    """A target is a partition of the topic, or the key type and the key of a coordinator."""

    def __init__(self, name, cluster, topic, topic_id):
        super().__init__(name=name, daemon=True)
        self.ports = {broker.id: broker.port for broker in cluster.brokers}
        self.topic = topic
        self.topic_id = topic_id
        self.connections = {}
        self.routes = {}
        self.faults = []
        self.progress = collections.Counter()  # confirmed work, by partition
        self.stopping = threading.Event()

    def run(self):
        try:
            while True:
                self.pause(0.05)
                self.step()
        except StoppedError:
            pass
        except Exception:  # noqa: BLE001
            self.faults.append(traceback.format_exc())
        finally:
            for connection in self.connections.values():
                connection.close()

    def step(self):
        raise NotImplementedError

    def pause(self, seconds):
        if self.stopping.wait(seconds):
            raise StoppedError

    def ask(self, broker, api, version, **request):
        """The response, or None if the connection fails."""
        try:
            if broker not in self.connections:
                self.connections[broker] = Caller(self.ports[broker], self.name)
            return self.connections[broker].call(api, version, **request)
        except OSError:
            if broker in self.connections:
                self.connections.pop(broker).close()
            return None

    def broker_of(self, target):
        while self.routes.get(target, -1) < 0:
            broker = random.choice(list(self.ports))
            if isinstance(target, tuple):
                found = self.ask(broker, "FindCoordinator", 3, key_type=target[0], key=target[1])
                self.routes[target] = found["node_id"] if found and not found["error_code"] else -1
            elif metadata := self.ask(broker, "Metadata", 12, topics=[{"name": self.topic}]):
                for partition in metadata["topics"][0]["partitions"]:
                    self.routes[partition["partition_index"]] = partition["leader_id"]
            self.pause(0.1 if self.routes.get(target, -1) < 0 else 0)
        return self.routes[target]

    def once(self, target, api, version, **request):
        """The response, or None if it is lost or has a retriable error. The request may then have had its effect."""
        response = self.ask(self.broker_of(target), api, version, **request)
        if response is None or errors_of(response) & RETRIABLE:
            del self.routes[target]
            self.pause(0.1)
            return None
        return response

    def until_answered(self, target, api, version, **request):
        while (response := self.once(target, api, version, **request)) is None:
            pass
        if errors_of(response):
            raise RuntimeError(f"{api} of {self.name} got {response}")
        return response


class TransactionalProducer(Client):
    """Each transaction writes its name to every partition, and commits its number as an offset of a group named after the producer."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.coordinator = (TRANSACTION, self.name)
        self.producer = None
        self.number = 0
        self.committed = []  # the numbers
        self.finishing = threading.Event()  # ends the client between two transactions

    def step(self):
        if self.finishing.is_set():
            raise StoppedError
        if self.producer is None:
            self.take_epoch(self.until_answered(self.coordinator, "InitProducerId", 5, transactional_id=self.name,
                                                transaction_timeout_ms=600_000))
        self.number += 1
        sender = {"transactional_id": self.name, "producer_id": self.producer[0], "producer_epoch": self.producer[1]}
        records = batch(attributes=0x10, when=int(time.time() * 1000), value=f"{self.name}:{self.number}".encode(),
                        producer=(*self.producer, 0))
        for partition in range(PARTITIONS):
            self.until_answered(partition, "Produce", 13, transactional_id=self.name, acks=-1, timeout_ms=10_000,
                                topics=[{"topic_id": self.topic_id, "partitions": [{"index": partition, "records": records}]}])
        self.until_answered((GROUP, self.name), "TxnOffsetCommit", 5, **sender, group_id=self.name,
                            topics=[{"name": self.topic, "partitions": [{"partition_index": 0, "committed_offset": self.number}]}])
        commits = random.random() < 0.75
        self.take_epoch(self.until_answered(self.coordinator, "EndTxn", 5, **sender, committed=commits))
        if commits:
            self.committed.append(self.number)
            self.progress.update(range(PARTITIONS))

    def take_epoch(self, response):
        self.producer = response["producer_id"], response["producer_epoch"]


@dataclasses.dataclass
class Period:
    """A member owned the partition at least from the time it got it until it sent its last acknowledged commit."""
    member: str
    partition: int
    began: float
    confirmed: float = 0.0
    offset: int = -1
    old_read: str = ""  # a deposed coordinator may answer with an old offset, but cannot acknowledge the next commit
    is_frozen: bool = False  # a commit without a response may still arrive, and would undo a higher one


class GroupMember(Client):
    """Commits rising offsets for what it owns. It sometimes leaves, or vanishes as a killed process does."""
    GROUP_ID = "readers"

    def __init__(self, floors, *arguments):
        """floors: the highest acknowledged offset of each partition, shared by the members."""
        super().__init__(*arguments)
        self.floors = floors
        self.coordinator = (GROUP, self.GROUP_ID)
        self.periods = []
        self.start_over()

    def start_over(self):
        self.member_id, self.epoch, self.owned, self.assigned = str(uuid.uuid4()), 0, {}, []

    def step(self):
        self.pause(0.1)
        if random.random() < 0.02:
            if random.random() < 0.8:
                self.once(self.coordinator, "ConsumerGroupHeartbeat", 1, group_id=self.GROUP_ID, member_id=self.member_id, member_epoch=-1)
            self.start_over()
        if random.random() < 0.5:
            self.owned = {partition: period for partition, period in self.owned.items() if partition in self.assigned}
        is_answered = self.heartbeat() and all(self.read_offset(period) for period in self.owned.values() if period.offset < 0)
        if is_answered and self.owned:
            self.commit()
        for period in self.owned.values():
            period.old_read = ""

    def heartbeat(self):
        response = self.once(self.coordinator, "ConsumerGroupHeartbeat", 1, group_id=self.GROUP_ID, member_id=self.member_id,
                             member_epoch=self.epoch, rebalance_timeout_ms=10_000, subscribed_topic_names=[self.topic],
                             topic_partitions=[{"topic_id": self.topic_id, "partitions": list(self.owned)}] if self.owned else [])
        error = response["error_code"] if response else None
        if error not in {None, 0, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH}:
            raise RuntimeError(f"the heartbeat of {self.name} got {response}")
        if error != 0:
            if error or self.epoch == 0:
                self.start_over()
            return False
        self.epoch = response["member_epoch"]
        if response["assignment"] is not None:
            self.assigned = [partition for topic in response["assignment"]["topic_partitions"] for partition in topic["partitions"]]
            for partition in set(self.assigned) - set(self.owned):
                self.owned[partition] = Period(self.member_id, partition, time.monotonic())
                self.periods.append(self.owned[partition])
        return True

    def read_offset(self, period):
        floor = self.floors[period.partition]
        response = self.once(self.coordinator, "OffsetFetch", 7, group_id=self.GROUP_ID,
                             topics=[{"name": self.topic, "partition_indexes": [period.partition]}])
        if response is None:
            return False
        offset, = values_of(response, "committed_offset")
        period.offset = max(offset, floor, 0)
        period.old_read = f"the offset of partition {period.partition} went back from {floor} to {offset}" if offset < floor else ""
        return True

    def commit(self):
        for period in self.owned.values():
            period.offset += not period.is_frozen
        sent = time.monotonic()
        partitions = [{"partition_index": period.partition, "committed_offset": period.offset} for period in self.owned.values()]
        response = self.once(self.coordinator, "OffsetCommit", 10, group_id=self.GROUP_ID, member_id=self.member_id,
                             generation_id_or_member_epoch=self.epoch, topics=[{"topic_id": self.topic_id, "partitions": partitions}])
        for period in self.owned.values():
            period.is_frozen |= response is None
            if response is not None and not errors_of(response):
                self.faults += [period.old_read] if period.old_read else []
                self.floors[period.partition] = max(self.floors[period.partition], period.offset)
                period.confirmed = sent
                self.progress[period.partition] += 1


def double_owners(members):
    """The pairs of confirmed periods of one partition that overlap."""
    periods = sorted((period for member in members for period in member.periods if period.confirmed),
                     key=lambda period: (period.partition, period.began))
    return [(first, second) for first, second in zip(periods, periods[1:], strict=False)
            if first.partition == second.partition and second.began < first.confirmed]


def data_offsets(records):
    """The offsets of the batches that are not markers. Every batch has one record."""
    offsets, at = set(), 0
    while at < len(records):
        offset, length, _, _, _, attributes = struct.unpack_from(">qiibIh", records, at)
        offsets |= set() if attributes & 0x20 else {offset}
        at += 12 + length
    return offsets


class ShareConsumer(Client):
    """Accepts most records and releases some. A place is a partition and an offset."""
    GROUP_ID = "workers"

    def __init__(self, confirmed, *arguments):
        """confirmed: for each place, when its acceptance was confirmed; shared by the consumers."""
        super().__init__(*arguments)
        self.confirmed = confirmed
        self.accepted = set()  # by a request that may have had its effect
        self.delivered = set()
        self.member = {"group_id": self.GROUP_ID, "member_id": str(uuid.uuid4())}
        self.epoch = 0
        self.assigned = []
        self.sessions = collections.Counter()  # the next epoch, by broker

    def step(self):
        response = self.once((GROUP, self.GROUP_ID), "ShareGroupHeartbeat", 1, **self.member, member_epoch=self.epoch,
                             subscribed_topic_names=[self.topic])
        if response and response["error_code"] not in {0, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH}:
            raise RuntimeError(f"the heartbeat of {self.name} got {response}")
        if response:
            self.epoch = 0 if response["error_code"] else response["member_epoch"]
        if response and response["assignment"] is not None:
            self.assigned = [partition for topic in response["assignment"]["topic_partitions"] for partition in topic["partitions"]]
        for partition in self.assigned:
            self.fetch(partition)

    def in_session(self, broker, api, **request):
        """The partitions of the response. After any error the next request opens a new session."""
        response = self.ask(broker, api, 2, **self.member, share_session_epoch=self.sessions[broker], **request)
        self.sessions[broker] += 1
        if response is None or errors_of(response):
            self.sessions[broker] = 0
            self.routes.clear()
            self.pause(0.1)
        if response and errors_of(response) - RETRIABLE - {INVALID_RECORD_STATE}:
            raise RuntimeError(f"{api} of {self.name} got {response}")
        return [partition for topic in response["responses"] for partition in topic["partitions"]] if response else []

    def fetch(self, partition):
        broker = self.broker_of(partition)
        sent = time.monotonic()
        for answer in self.in_session(broker, "ShareFetch", max_wait_ms=50, min_bytes=1, max_records=100, batch_size=10,
                                      topics=[{"topic_id": self.topic_id, "partitions": [{"partition_index": partition}]}]):
            index, types = answer["partition_index"], {}
            offsets = data_offsets(answer["records"])
            for acquired in answer["acquired_records"]:
                for offset in range(acquired["first_offset"], acquired["last_offset"] + 1):
                    releases = acquired["delivery_count"] == 1 and random.random() < 0.1
                    types[offset] = GAP if offset not in offsets else RELEASE if releases else ACCEPT
            for offset in offsets & set(types):
                self.check_delivery((index, offset), sent)
            if types and self.sessions[broker] > 0:
                self.acknowledge(broker, index, types)

    def check_delivery(self, place, sent):
        self.delivered.add(place)
        if self.confirmed.get(place, sent) < sent:
            self.faults.append(f"partition {place[0]} delivered offset {place[1]} after its acceptance was confirmed")

    def acknowledge(self, broker, partition, types):
        places = {(partition, offset) for offset, kind in types.items() if kind == ACCEPT}
        batches = [{"first_offset": offset, "last_offset": offset, "acknowledge_types": [kind]} for offset, kind in sorted(types.items())]
        topics = [{"topic_id": self.topic_id, "partitions": [{"partition_index": partition, "acknowledgement_batches": batches}]}]
        errors = values_of(self.in_session(broker, "ShareAcknowledge", topics=topics), "error_code")
        if errors != [INVALID_RECORD_STATE]:
            self.accepted |= places
        if errors == [0]:
            for place in places:
                self.confirmed.setdefault(place, time.monotonic())
            self.progress[partition] += len(places)
