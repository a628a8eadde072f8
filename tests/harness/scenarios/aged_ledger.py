"""Everything that an aged cluster has acknowledged. It has only the types of JSON, so that an archive can keep it beside the data."""
import dataclasses
import json

COMMITTED, ABORTED, OPEN = "committed", "aborted", "open"


def place_of(topic, partition):
    """A place names a partition as its directory does."""
    return f"{topic}-{partition}"


def split(place):
    topic, _, partition = place.rpartition("-")
    return topic, int(partition)


def empty(kind):
    return dataclasses.field(default_factory=kind)


@dataclasses.dataclass
class Ledger:
    cluster_id: str = ""
    brokers: list = empty(list)
    features: bool = False  # whether the levels of Kafka 4 are raised
    serial: int = 0  # makes values and names unique
    topics: dict = empty(dict)  # by name: the id, the replicas of each partition, and the settings
    records: dict = empty(dict)  # by place: a list of offset, key, value and outcome. A tombstone has the value None.
    starts: dict = empty(dict)  # by place: the offset below which records were deleted on request
    epochs: dict = empty(dict)  # by topic id and partition: the highest leader epoch that a client has seen
    producer_ids: list = empty(list)
    offsets: dict = empty(dict)  # by group and place
    accepted: dict = empty(dict)  # by share group and place: a list of offsets
    unanswered: dict = empty(dict)  # by share group and place: the offsets whose acceptance got no answer
    broker_settings: dict = empty(dict)  # by broker id, or "" for the default of the cluster
    quotas: dict = empty(dict)  # by user: the producer_byte_rate
    passwords: dict = empty(dict)  # by user
    readers: list = empty(list)  # the users that an ACL allows to read

    def unique(self, prefix):
        self.serial += 1
        return f"{prefix}-{self.serial}"

    def places(self, *topics):
        return [place_of(name, index) for name in topics or self.topics for index in range(len(self.topics[name]["replicas"]))]

    def replicas(self, place):
        topic, partition = split(place)
        return self.topics[topic]["replicas"][partition]

    def topic_id(self, topic):
        return bytes.fromhex(self.topics[topic]["id"])

    def is_compacted(self, place):
        return self.topics[split(place)[0]]["settings"].get("cleanup.policy") == "compact"

    def kept(self, place):
        return [record for record in self.records[place] if record["offset"] >= self.starts.get(place, 0)]

    def end(self, place):
        """The offset after the last acknowledged record. Transaction markers may follow it."""
        return max((record["offset"] + 1 for record in self.records[place]), default=0)

    def first_open(self, place):
        return min((record["offset"] for record in self.records[place] if record["outcome"] == OPEN), default=None)

    def abort_open(self):
        for record in sum(self.records.values(), []):
            if record["outcome"] == OPEN:
                record["outcome"] = ABORTED

    def visible(self, place):
        """The records that a consumer with read_committed gets if nothing is compacted."""
        limit = self.first_open(place)
        return [record for record in self.kept(place) if record["outcome"] == COMMITTED and (limit is None or record["offset"] < limit)]

    def unfinished(self, group, place):
        """The offsets that the queue has yet to deliver."""
        finished = {*self.accepted[group].get(place, []), *self.unanswered[group].get(place, [])}
        return {record["offset"] for record in self.records[place]} - finished

    def save(self, file):
        file.write_text(json.dumps(dataclasses.asdict(self)))

    @classmethod
    def load(cls, file):
        return cls(**json.loads(file.read_text()))
