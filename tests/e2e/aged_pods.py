"""Lets the aged cluster of the harness reach, stop and start the brokers in a namespace."""
from harness.clients.aged_router import connect


class BrokerPods:
    def __init__(self, space, cluster):
        self.space = space
        self.cluster = cluster

    def pods(self):
        return {name: pod for name, pod in self.space.pods("broker").items()
                if pod["metadata"]["labels"]["millrace.dev/cluster"] == self.cluster}

    def bootstrap(self, port=9092):
        return ",".join(f"{name}:{port}" for name in self.pods())

    def dial(self, host, port):
        """The names of pods do not resolve on this machine."""
        address = (self.space.get("pod", host.partition(".")[0]) or {}).get("status", {}).get("podIP")
        if not address:
            raise ConnectionRefusedError(f"{host} has no address")
        return connect(address, port)

    def stop(self, broker):
        self.space.patch("kcl", self.cluster, {"spec": {"paused": True}})
        self.space.kubectl("wait", "kafkacluster", self.cluster, "--for=condition=Paused")
        (name,) = (name for name in self.pods() if name.endswith(f"-{broker}"))
        self.space.kubectl("delete", "pod", name)

    def start(self, _broker):
        self.space.patch("kcl", self.cluster, {"spec": {"paused": False}})
        self.space.wait_settled()
