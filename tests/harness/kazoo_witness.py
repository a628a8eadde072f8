"""What a kazoo client notices of an ensemble whose members come and go. Whoever imports this is skipped without kazoo."""
import logging
import sys

from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

try:
    from kazoo.client import KazooClient, KazooState
except ImportError:
    print("skipped: kazoo is not installed; use scripts/python.sh")
    sys.exit(SKIPPED)

logging.disable(logging.CRITICAL)


class Witness:
    """A client of others with an ephemeral node and a watch, both of which have to outlive its servers."""

    def __init__(self, hosts, **options):
        self.states = []
        self.seen = []
        self.client = KazooClient(hosts=hosts, timeout=20, **options)
        self.client.add_listener(self.states.append)
        self.client.start(30)
        self.session = self.client.client_id[0]
        self.client.create("/setting", b"old")
        self.client.DataWatch("/setting", lambda data, stat: self.seen.append(data))
        self.client.create("/present", ephemeral=True)

    def check(self, checks):
        present = self.client.retry(self.client.exists, "/present")  # it may be waiting to connect again
        checks.check("kazoo's session lives through it all", KazooState.LOST not in self.states, self.states)
        checks.check("and its ephemeral node", present is not None and present.ephemeralOwner == self.session, present)
        self.client.retry(self.client.set, "/setting", b"new")
        checks.check("and its watch, which tells of the one change there is", holds_within(lambda: self.seen == [b"old", b"new"]),
                     self.seen)

    def close(self):
        self.client.stop()
        self.client.close()
