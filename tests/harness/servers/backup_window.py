"""A short window for a backup, and records that can be found in its bucket."""
from harness.waiting import holds_within

WINDOW_SECONDS = 2
SHORT_WINDOW = [f"millrace.backup.retention.ms={WINDOW_SECONDS * 1000}"]
QUIET_SECONDS = 3  # ten intervals, in which something must not happen


def write(site, place, word, batches=1):
    """The keys repeat the word, so that it can be found in the bucket. Two batches fill a small segment."""
    producer = site.producer()
    for _ in range(batches):
        producer.send(place, [(word * 300)[:300]] * 5)


def holding(store, word, part=""):
    """The keys of the objects of a Directory that have the word, among those that have `part` in their keys."""
    def search():
        return [[key for key in store.objects() if part in key and word.encode() in (store.folder / key).read_bytes()]]
    return holds_within(search, ignore=FileNotFoundError)[0]


def alter_defaults(site, *words):
    site.cluster.tool("kafka-configs.sh", "--alter", "--entity-type", "brokers", "--entity-default", *words).check_returncode()
