"""The clients of an aged cluster. Each enters what was acknowledged in the ledger, and raises a Fault if an answer contradicts it."""
import base64
import collections
import hashlib
import hmac
import struct
import time

from harness.clients.aged_router import ANY, TRANSACTIONAL, Fault, NotYet, encode_batch
from harness.kafka_messages import errors_of, values_of
from harness.kafka_wire import array, text
from harness.scenarios.aged_ledger import ABORTED, COMMITTED, OPEN, place_of, split

# Kafka's default for transaction.max.timeout.ms. An open transaction has to outlive the procedure under test.
TRANSACTION_MILLIS = 900_000
ILLEGAL_GENERATION, UNKNOWN_MEMBER, REBALANCING, MEMBER_ID_REQUIRED, FENCED_MEMBER = 22, 25, 27, 79, 110
INVALID_RECORD_STATE, NO_SHARE_SESSION, WRONG_SESSION_EPOCH = 121, 122, 123
ACCEPT, RELEASE = 1, 2


def offsets_request(offsets):
    topics = collections.defaultdict(list)
    for place, offset in offsets.items():
        topic, partition = split(place)
        topics[topic].append(dict(partition_index=partition, committed_offset=offset))
    return [dict(name=name, partitions=partitions) for name, partitions in topics.items()]


def committed_offsets(router, group):
    found = router.call(("group", group), "OffsetFetch", 7, group_id=group, topics=None)
    return {place_of(topic["name"], each["partition_index"]): each["committed_offset"]
            for topic in found["topics"] for each in topic["partitions"]}


def triples(records):
    return [(record["offset"], record["key"], record["value"]) for record in records]


class Producer:
    """An idempotent producer that gets its id from the given broker."""
    attributes, version = 0, 9

    def __init__(self, router, ledger, source=ANY, transactional_id=None):
        self.router, self.ledger, self.transactional_id = router, ledger, transactional_id
        granted = router.call(source, "InitProducerId", 4, transactional_id=transactional_id, transaction_timeout_ms=TRANSACTION_MILLIS)
        self.id, self.epoch = granted["producer_id"], granted["producer_epoch"]
        self.sequences = collections.Counter()
        if self.epoch == 0:
            ledger.producer_ids.append(self.id)

    def send(self, place, keys, deleted=(), age_hours=0):
        """Writes one batch with a new value for each key, and a tombstone for each deleted key. Returns its entries in the ledger."""
        topic, partition = split(place)
        pairs = [(key, self.ledger.unique("value")) for key in keys] + [(key, None) for key in deleted]
        batch = encode_batch(pairs, self.attributes, int((time.time() - 3600 * age_hours) * 1000),
                             (self.id, self.epoch, self.sequences[place]))
        answer = self.router.call(("leader", place), "Produce", self.version, transactional_id=self.transactional_id, acks=-1,
                                  timeout_ms=10_000, topics=[dict(name=topic, partitions=[dict(index=partition, records=batch)])])
        self.sequences[place] += len(pairs)
        entries = [dict(offset=offset, key=key, value=value, outcome=OPEN if self.transactional_id else COMMITTED)
                   for offset, (key, value) in enumerate(pairs, values_of(answer, "base_offset")[0])]
        self.ledger.records[place] += entries
        return entries

    def forget(self, places):
        """The sequence numbers of a deleted topic begin again."""
        for place in places:
            del self.sequences[place]


class TransactionalProducer(Producer):
    """Speaks version 1 or 2 of the protocol of transactions."""
    attributes = TRANSACTIONAL

    def __init__(self, router, ledger, name, protocol=1):
        self.coordinator = "transaction", name
        super().__init__(router, ledger, self.coordinator, name)
        self.protocol, self.version = protocol, 12 if protocol == 2 else 9
        self.entries, self.places, self.offsets = [], set(), {}

    @property
    def identity(self):
        return dict(transactional_id=self.transactional_id, producer_id=self.id, producer_epoch=self.epoch)

    def send(self, place, keys, deleted=(), age_hours=0):
        topic, partition = split(place)
        if self.protocol == 1 and place not in self.places:
            self.router.call(self.coordinator, "AddPartitionsToTxn", 3, v3_and_below_topics=[dict(name=topic, partitions=[partition])],
                             **{f"v3_and_below_{name}": value for name, value in self.identity.items()})
        self.places.add(place)
        entries = super().send(place, keys, deleted, age_hours)
        self.entries += entries
        return entries

    def send_offsets(self, group, offsets):
        if self.protocol == 1:
            self.router.call(self.coordinator, "AddOffsetsToTxn", 3, **self.identity, group_id=group)
        self.router.call(("group", group), "TxnOffsetCommit", 5 if self.protocol == 2 else 3, **self.identity, group_id=group,
                         topics=offsets_request(offsets))
        self.offsets[group] = offsets

    def end(self, commit):
        if not self.places and not self.offsets:
            return
        answer = self.router.call(self.coordinator, "EndTxn", 5 if self.protocol == 2 else 3, **self.identity, committed=commit)
        if self.protocol == 2:
            self.id, self.epoch = answer["producer_id"], answer["producer_epoch"]
            self.sequences.clear()
        for entry in self.entries:
            entry["outcome"] = COMMITTED if commit else ABORTED
        for group, offsets in self.offsets.items() if commit else ():
            self.ledger.offsets.setdefault(group, {}).update(offsets)
        self.entries, self.places, self.offsets = [], set(), {}


class Member:
    """The only member of its group. A subclass has the protocol by which it stays in the group."""

    def __init__(self, router, ledger, group, topic):
        self.router, self.ledger, self.group, self.topic = router, ledger, group, topic
        self.coordinator = "group", group
        self.member_id, self.epoch = "", 0

    def heartbeat(self):
        """Joins if necessary. Raises NotYet until the member has all partitions."""
        raise NotImplementedError

    def consume(self):
        """Reads from the committed offsets to the end, and commits all but the last record."""
        self.router.until(f"the member of {self.group} gets its partitions", self.heartbeat)
        before, after = committed_offsets(self.router, self.group), {}
        if before != self.ledger.offsets.get(self.group, {}):
            raise Fault(f"the member of {self.group} gets the offsets {before}, but has committed {self.ledger.offsets.get(self.group)}")
        for place in self.ledger.places(self.topic):
            first = max(before.get(place, 0), self.ledger.starts.get(place, 0))
            wanted = [record for record in triples(self.ledger.visible(place)) if record[0] >= first]

            def read(place=place, first=first, wanted=wanted):
                found = self.router.read(("leader", place), place, first, True)
                if found != wanted:
                    raise (NotYet if found == wanted[:len(found)] else Fault)(f"{self.group} reads {found} from {place}, not {wanted}")
            self.router.until(f"{self.group} reads {place}", read)
            after[place] = wanted[-1][0] if wanted else first
        self.router.call(self.coordinator, "OffsetCommit", 9, group_id=self.group, member_id=self.member_id,
                         generation_id_or_member_epoch=self.epoch, topics=offsets_request(after))
        self.ledger.offsets[self.group] = after

    def ask(self, api, version, **request):
        return self.router.once(self.coordinator, api, version, group_id=self.group, member_id=self.member_id, **request)


class ClassicMember(Member):
    def heartbeat(self):
        rejoin = {ILLEGAL_GENERATION, UNKNOWN_MEMBER, REBALANCING}
        if self.epoch > 0 and not errors_of(self.ask("Heartbeat", 3, generation_id=self.epoch, expect=rejoin)):
            return
        self.epoch = 0
        subscription = struct.pack(">h", 0) + array([text(self.topic)]) + array(None)
        joined = self.ask("JoinGroup", 5, session_timeout_ms=TRANSACTION_MILLIS, rebalance_timeout_ms=1000, protocol_type="consumer",
                          protocols=[dict(name="range", metadata=subscription)], expect={MEMBER_ID_REQUIRED, *rejoin})
        self.member_id = "" if joined["error_code"] == UNKNOWN_MEMBER else joined["member_id"]
        if joined["error_code"]:
            raise NotYet(f"JoinGroup has the error code {joined['error_code']}")
        partitions = array([struct.pack(">i", split(place)[1]) for place in self.ledger.places(self.topic)])
        assignment = struct.pack(">h", 0) + array([text(self.topic) + partitions]) + array(None)
        if errors_of(self.ask("SyncGroup", 3, generation_id=joined["generation_id"], expect=rejoin,
                              assignments=[dict(member_id=self.member_id, assignment=assignment)])):
            raise NotYet("the group is rebalancing")
        self.epoch = joined["generation_id"]


class ConsumerMember(Member):
    """A member with group.protocol=consumer."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.member_id, self.owned = f"member-of-{self.group}", []

    def heartbeat(self):
        answer = self.ask("ConsumerGroupHeartbeat", 1, member_epoch=self.epoch, rebalance_timeout_ms=60_000, topic_partitions=self.owned,
                          subscribed_topic_names=[self.topic], expect={UNKNOWN_MEMBER, FENCED_MEMBER})
        if answer["error_code"]:
            self.epoch, self.owned = 0, []
        else:
            self.epoch = answer["member_epoch"]
            self.owned = answer["assignment"]["topic_partitions"] if answer["assignment"] else self.owned
        if sum(len(topic["partitions"]) for topic in self.owned) < len(self.ledger.places(self.topic)):
            raise NotYet(f"the heartbeat is answered with {answer}")

    def leave(self):
        self.router.call(self.coordinator, "ConsumerGroupHeartbeat", 1, group_id=self.group, member_id=self.member_id, member_epoch=-1)


class Worker:
    """The only member of a share group that begins at the earliest offset."""

    def __init__(self, router, ledger, group, topic):
        self.router, self.ledger, self.group, self.topic = router, ledger, group, topic
        self.identity = dict(group_id=group, member_id=f"member-of-{group}")
        self.epoch, self.assigned = 0, []
        ledger.accepted.setdefault(group, {})
        ledger.unanswered.setdefault(group, {})

    def heartbeat(self):
        answer = self.router.once(("group", self.group), "ShareGroupHeartbeat", 1, **self.identity, member_epoch=self.epoch,
                                  subscribed_topic_names=[self.topic], expect={UNKNOWN_MEMBER, FENCED_MEMBER})
        self.epoch = 0 if answer["error_code"] else answer["member_epoch"]
        if answer["error_code"] or answer["assignment"]:
            self.assigned = sum(values_of(answer, "partitions"), [])
        if len(self.assigned) < len(self.ledger.places(self.topic)):
            raise NotYet(f"the heartbeat is answered with {answer}")

    def leave(self):
        self.router.call(("group", self.group), "ShareGroupHeartbeat", 1, **self.identity, member_epoch=-1)

    def consume(self):
        """Takes all unfinished records. It releases the last but one of each partition, which leaves a hole, and accepts the others."""
        self.router.until(f"the member of {self.group} gets its partitions", self.heartbeat)
        for place in self.ledger.places(self.topic):
            self.router.until(f"the queue {self.group} delivers {place}", lambda place=place: self.work_on(place))

    def in_session(self, api, place, epoch, batches=(), **request):
        partitions = [dict(partition_index=split(place)[1], acknowledgement_batches=list(batches))]
        lost = {INVALID_RECORD_STATE, NO_SHARE_SESSION, WRONG_SESSION_EPOCH}
        answer = self.router.once(("leader", place), api, 1, **self.identity, share_session_epoch=epoch, expect=lost,
                                  topics=[dict(topic_id=self.ledger.topic_id(self.topic), partitions=partitions)], **request)
        if errors_of(answer):
            raise NotYet(f"{api} has the error codes {errors_of(answer)}")
        return answer

    def work_on(self, place):
        accepted, unanswered = (book[self.group].setdefault(place, []) for book in (self.ledger.accepted, self.ledger.unanswered))
        wanted, held, epoch = self.ledger.unfinished(self.group, place), set(), 0
        while not wanted <= held:
            answer = self.in_session("ShareFetch", place, epoch, max_wait_ms=500, min_bytes=1, max_records=1000, batch_size=1000)
            acquired = {offset for each in sum(values_of(answer, "acquired_records"), [])
                        for offset in range(each["first_offset"], each["last_offset"] + 1)}
            if again := acquired.intersection(accepted):
                raise Fault(f"the queue {self.group} delivers the accepted offsets {sorted(again)} of {place} again")
            if not acquired:
                raise NotYet(f"it does not deliver the offsets {sorted(wanted - held)}")
            held, epoch = held | acquired, epoch + 1
        if not held:
            return
        finished = held - set(sorted(held)[-2:-1])
        unanswered += finished
        self.in_session("ShareAcknowledge", place, -1, [
            dict(first_offset=offset, last_offset=offset, acknowledge_types=[ACCEPT if offset in finished else RELEASE])
            for offset in sorted(held)])
        accepted += sorted(finished)
        unanswered[:] = set(unanswered) - finished


SCRAM_SHA_512, ITERATIONS = 2, 4096


def salted(password, salt, iterations=ITERATIONS):
    return hashlib.pbkdf2_hmac("sha512", password.encode(), salt, iterations)


def authenticates(connection, user, password):
    """Whether SCRAM-SHA-512 succeeds on a new connection."""
    def exchange(message):
        return connection.call("SaslAuthenticate", 1, auth_bytes=message.encode())

    connection.call("SaslHandshake", 1, mechanism="SCRAM-SHA-512")
    first = f"n={user},r=aged"
    challenge = exchange(f"n,,{first}")["auth_bytes"].decode()
    if not challenge:
        return False
    fields = dict(field.split("=", 1) for field in challenge.split(","))
    key = hmac.digest(salted(password, base64.b64decode(fields["s"]), int(fields["i"])), b"Client Key", "sha512")
    final = f"c=biws,r={fields['r']}"
    signature = hmac.digest(hashlib.sha512(key).digest(), f"{first},{challenge},{final}".encode(), "sha512")
    proof = bytes(a ^ b for a, b in zip(key, signature, strict=True))
    return not errors_of(exchange(f"{final},p={base64.b64encode(proof).decode()}"))
