#!/usr/bin/env python3
"""The operator and a cluster with data, while the API server forgets versions, refuses calls or is away, and while the leader is frozen.
Each time a change is carried out all the same, and no pod is made twice.

Usage: operator_api_faults.py OPERATOR API_SERVER STEP…
"""
import collections
import itertools
import json
import signal
import sys
import threading
import time

from harness.cluster_life import READY_SECONDS
from harness.operator_apart import Installation, Proxy
from harness.operator_cluster import PodWatch
from harness.waiting import eventually

LOST_LEASE = 5  # the exit code
ABSENCE = 100  # seconds; above the longest pauses of informers and of the work queue
BROKERS = [f"demo-demo-{number}" for number in range(3)]


def refusal(code, reason):
    return {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "reason": reason, "message": f"{reason}, by the test"}


class Faults:
    def __init__(self, installed):
        self.installed, self.api, self.proxy = installed, installed.api(), installed.proxy()
        self.operator = installed.operator(through=self.proxy)
        self.hours = itertools.count(24)
        self.api.create_cluster("demo", brokers=3)
        self.add_topic("orders")
        self.api.wait_settled()
        self.watch_count = len(self.proxy.watches)
        self.sent = []
        self.use()

    def add_topic(self, name):
        self.api.create("KafkaTopic", name, clusterRef={"name": "demo"}, partitions=1, replicas=3)

    def use(self):
        self.sent.append(f"record {len(self.sent)}")
        self.api.kcat("demo", "-P", "-t", "orders", "-X", "enable.idempotence=true", text_in=self.sent[-1] + "\n")
        assert self.api.kcat("demo", "-C", "-e", "-q", "-t", "orders").splitlines() == self.sent

    def uids(self):
        return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in self.api.items("pods") if pod["metadata"]["name"] in BROKERS}

    def ask_for_roll(self):
        """Returns what waits for its end."""
        before, watch = self.uids(), PodWatch(self.installed.address)
        self.api.patch("kafkaclusters", "demo", config={"log.retention.hours": str(next(self.hours))})

        def wait_rolled():
            eventually(lambda: set(watch.restarts(before)) == set(BROKERS), 180, 0.1, what="every broker is restarted")
            self.api.wait_settled()
            assert sorted(watch.restarts(before)) == BROKERS, watch.restarts(before)
            self.use()
        return wait_rolled

    def forget(self, meanwhile):
        """Watches end, and the next two of each kind hear 410 Gone, in both of its forms. What happens meanwhile is seen by lists alone."""
        gone = collections.defaultdict(lambda: [(410, refusal(410, "Expired")), (200, {"type": "ERROR", "object": refusal(410, "Expired")})])
        happened = threading.Event()

        def expire(call):
            answers = gone[call.path.split("?")[0]] if call.is_watch else []
            if not answers:
                return None
            status, body = answers.pop()
            happened.wait(60)
            return status, json.dumps(body).encode() + b"\n"

        self.proxy.meddle = expire
        self.proxy.end_watches()
        result = meanwhile()
        happened.set()
        eventually(lambda: gone.get("/api/v1/pods") == [], READY_SECONDS, 0.1, what="the watch of pods has heard both")
        return result

    def forgets(self):
        def change():
            self.api.delete("kafkatopics", "passing")
            self.api.delete("services", "demo-bootstrap")
            return self.ask_for_roll()

        self.add_topic("passing")
        self.api.wait_settled()
        before = self.uids()
        wait_rolled = self.forget(change)
        eventually(lambda: self.uids() != before, READY_SECONDS, 0.1, what="the roll has begun")
        self.forget(lambda: None)
        wait_rolled()
        assert "passing" not in self.api.topics("demo") and self.api.get("services", "demo-bootstrap")

    def refuses(self):
        """Of five writes one is a conflict, and one is throttled, fails, or is carried out without an answer."""
        kinds = itertools.cycle(one for other in ((429, "TooManyRequests"), (500, "InternalError"), Proxy.DROP)
                                for one in (None, (409, "Conflict"), None, None, other))

        def refuse(call):
            kind = next(kinds) if call.is_write else None
            if kind == Proxy.DROP:
                self.proxy.send(call).getresponse().read()
                return kind
            return kind and (kind[0], json.dumps(refusal(*kind)).encode())

        self.proxy.meddle = refuse
        self.add_topic("refused")
        self.ask_for_roll()()
        assert "refused" in self.api.topics("demo")

    def frozen(self):
        """The second operator takes over. The first one wakes up to news that it would act on, and ends without a write."""
        def holder():
            return self.api.get("leases", "millrace-operator")["spec"]["holderIdentity"]

        def is_idle():
            """With a watch missing, every pass writes again what the cache does not show yet."""
            return len(self.proxy.watches) >= self.watch_count and not self.operator.metric("queue_keys", 'state="in_work"')

        # No Lease stops a write that was decided before the freeze.
        eventually(is_idle, READY_SECONDS, 0.1, what="the first operator is idle")
        first = holder()
        frozen, self.operator = self.operator, self.installed.operator()
        frozen.send_signal(signal.SIGSTOP)
        # A write that was on its way could create the Service again, and pass for the work of the second operator.
        eventually(lambda: holder() != first, READY_SECONDS, 0.1, what="the second operator has the lease")
        seen = len(self.proxy.calls)
        self.api.delete("services", "demo-bootstrap")
        self.add_topic("frozen")
        wait_rolled = self.ask_for_roll()
        eventually(lambda: self.api.get("services", "demo-bootstrap"), READY_SECONDS, 0.1, what="the second operator acts")
        frozen.send_signal(signal.SIGCONT)
        assert frozen.wait(60) == LOST_LEASE, frozen.returncode
        # A status that was on its way names the version that it is meant for.
        late = [call.path for call in self.proxy.calls[seen:] if call.is_write and "/status" not in call.path]
        assert not late, late
        wait_rolled()

    def away(self):
        """The leader ends, and is started again as by its kubelet. Clients notice nothing."""
        before = self.installed.pods.processes()
        self.proxy.meddle = lambda call: Proxy.DROP
        self.proxy.end_watches()
        back = time.monotonic() + ABSENCE
        assert self.operator.wait(60) == LOST_LEASE, self.operator.returncode
        self.operator = self.installed.operator(through=self.proxy)
        wait_rolled = self.ask_for_roll()
        while time.monotonic() < back:
            self.use()
            time.sleep(5)
        assert self.installed.pods.processes() == before
        self.proxy.meddle = lambda call: None
        wait_rolled()


def main(binary, api_server, *steps):
    with Installation(binary, api_server) as installed:
        faults = Faults(installed)
        for step in steps:
            began = time.monotonic()
            getattr(faults, step)()
            faults.proxy.meddle = lambda call: None
            assert faults.operator.poll() is None, f"the operator ended with {faults.operator.returncode}"
            print(f"{step}: {time.monotonic() - began:.1f} s", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
