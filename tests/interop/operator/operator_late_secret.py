#!/usr/bin/env python3
"""A certificate that reaches its broker late, on the embedded API server with real servers. No client is told an address before the
served certificates name it. The test gives the load balancers their names, as a cloud would, and connects only to the pods.

Usage: operator_late_secret.py OPERATOR
"""
import base64
import contextlib
import http.client
import json
import os
import signal
import socket
import ssl
import sys

from harness.access_scenario import resource
from harness.cluster_life import READY_SECONDS, is_ready
from harness.operator_cluster import run_steps
from harness.waiting import eventually

PROMPT, LATE = "demo-main-0", "demo-main-1"
BOOTSTRAP, PORT, STORE = "demo-lb-bootstrap", 9094, "key-store.pem"


def wait(what, holds):
    return eventually(holds, READY_SECONDS, 0.1, what=what)


class LateSecret:
    def __init__(self, operator, cluster):
        self.operator, self.cluster = operator, cluster
        self.first_store = None

    def steps(self):
        return [(step.__name__, step) for step in (self.create, self.bootstrap_address, self.outdated_pod, self.advertised_address)]

    def give_name(self, service, host):
        wait(f"{service} exists", lambda: self.cluster.get("service", service))
        status = {"status": {"loadBalancer": {"ingress": [{"hostname": host}]}}}
        self.cluster.kubectl("patch", "service", service, "--subresource=status", "--type=merge", "-p", json.dumps(status))

    def is_certified(self, pod, host):
        authority = base64.b64decode(self.cluster.get("secret", "demo-cluster-ca-cert")["data"]["ca.crt"]).decode()
        with socket.create_connection((self.cluster.get("pod", pod)["status"]["podIP"], PORT), READY_SECONDS) as connection:
            try:
                ssl.create_default_context(cadata=authority).wrap_socket(connection, server_hostname=host).close()
            except ssl.SSLCertVerificationError:
                return False
        return True

    def registered(self):
        address = self.cluster.get("pod", PROMPT)["status"]["podIP"]
        return {broker["id"] for broker in json.loads(self.cluster.kcat("-L", "-J", bootstrap=f"{address}:9092"))["brokers"]}

    def readiness(self):
        address = self.cluster.get("pod", LATE)["status"]["podIP"]
        with contextlib.suppress(ConnectionError), contextlib.closing(http.client.HTTPConnection(address, 9404, READY_SECONDS)) as admin:
            admin.request("GET", "/readyz")
            return admin.getresponse().read().decode()
        return ""

    def restart_container(self):
        """Returns the exit status of the former process."""
        def status():
            return self.cluster.get("pod", LATE)["status"]["containerStatuses"][0]

        before = status()["restartCount"]
        os.kill(self.operator.processes()[LATE], signal.SIGTERM)
        wait("the container runs again", lambda: status()["restartCount"] > before and "running" in status()["state"])
        return status()["lastState"]["terminated"]["exitCode"]

    def create(self):
        listeners = [{"name": "lb", "port": PORT, "type": "loadbalancer", "tls": True}, {"name": "plain", "port": 9092}]
        self.cluster.apply(resource("CoordinatorEnsemble", "demo", members=1),
                           resource("KafkaCluster", "demo", ensembleRef={"name": "demo"}, listeners=listeners,
                                    rollout={"strategy": "OnDelete"}),
                           resource("BrokerPool", "main", clusterRef={"name": "demo"}, replicas=2))
        for service in (BOOTSTRAP, f"{PROMPT}-lb", f"{LATE}-lb"):
            self.give_name(service, f"{service}.test")
        self.cluster.wait_reason("kcl", "demo", "Serving")
        assert self.cluster.bootstrap() == f"{BOOTSTRAP}.test:{PORT}"
        self.first_store = self.cluster.get("secret", f"{LATE}-tls")["data"][STORE]

    def bootstrap_address(self):
        """The kubelet cannot update the Secret of one broker while a directory is in the way of its first file."""
        obstacle = self.operator.directory / f"pods/default_{LATE}/volumes/tls/clients-ca.crt"
        obstacle.unlink()
        obstacle.mkdir()
        self.give_name(BOOTSTRAP, "next.test")
        wait("the other broker has its certificate", lambda: self.is_certified(PROMPT, "next.test"))
        assert not self.is_certified(LATE, "next.test")
        listener = self.cluster.get("kcl", "demo")["status"]["listeners"][0]
        assert "next.test" not in listener.get("bootstrap", ""), listener
        wait("the status names the late broker",
             lambda: f"{LATE} to load a certificate that names next.test" in self.cluster.condition("kcl", "demo")["message"])
        assert "millrace.dev/certificate-names" in self.cluster.get("pod", LATE)["metadata"]["annotations"]
        obstacle.rmdir()
        self.cluster.kubectl("annotate", "secret", f"{LATE}-tls", "looked-at=again")
        self.cluster.wait_reason("kcl", "demo", "Serving")
        assert self.cluster.bootstrap() == f"next.test:{PORT}" and self.is_certified(LATE, "next.test")

    def outdated_pod(self):
        """Until its pod is replaced, a broker advertises its former address."""
        self.give_name(f"{LATE}-lb", "moved.test")
        wait("the certificate has the next address", lambda: self.is_certified(LATE, "moved.test"))
        assert self.is_certified(LATE, f"{LATE}-lb.test")
        former = self.cluster.get("pod", LATE)["metadata"]["uid"]
        self.cluster.kubectl("delete", "pod", LATE, "--wait=false")
        wait("the next pod serves", lambda: (pod := self.cluster.get("pod", LATE)) and pod["metadata"]["uid"] != former and is_ready(pod))

    def advertised_address(self):
        """The broker starts with the Secret that it had before its address changed."""
        self.cluster.patch("kcl", "demo", {"spec": {"paused": True}})
        self.cluster.wait_reason("kcl", "demo", "Paused", "Paused")
        self.cluster.patch("secret", f"{LATE}-tls", {"data": {STORE: self.first_store}})
        self.restart_container()
        wait("the broker says what it waits for", lambda: "LB does not name moved.test" in self.cluster.kubectl("logs", LATE).stdout)
        assert self.restart_container() == 0, "a waiting broker did not stop in order"
        wait("/readyz names the cause", lambda: "LB does not name moved.test" in self.readiness())
        assert self.registered() == {0} and not is_ready(self.cluster.get("pod", LATE))
        self.cluster.patch("kcl", "demo", {"spec": {"paused": None}})
        wait("the broker is advertised", lambda: self.registered() == {0, 1})
        assert self.is_certified(LATE, "moved.test")
        self.cluster.wait_reason("kcl", "demo", "Serving")


if __name__ == "__main__":
    run_steps(sys.argv[1], [], lambda operator, cluster: LateSecret(operator, cluster).steps())
