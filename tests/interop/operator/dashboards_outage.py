#!/usr/bin/env python3
"""Stops brokers of the quickstart's cluster with SIGSTOP while Prometheus scrapes it, and checks the numbers and colours of the
dashboards: with the controller hung, with one broker down after the failover, and with all brokers down.

Usage: dashboards_outage.py OPERATOR.
"""
import contextlib
import os
import signal
import sys
import time

from harness.free_port import free_port
from harness.kafka_servers import require
from harness.manifests.dashboard_panels import BOARDS, colour_of, filled, find_panel
from harness.monitored_cluster import SECONDS, Monitored
from harness.operator_cluster import run_steps
from harness.servers.prometheus import Prometheus
from harness.waiting import eventually, holds_within

PARTITIONS = 56  # of the topics demo and __consumer_offsets


class Outages:
    def __init__(self, monitored, stack):
        self.monitored, self.cluster = monitored, monitored.cluster
        monitored.start()
        monitored.load()
        self.prometheus = Prometheus(monitored.operator.directory.parent / "prometheus", monitored.jobs())
        stack.callback(self.prometheus.stop)
        stack.callback(self.send, signal.SIGCONT, 0, 1, 2)

    def send(self, number, *brokers):
        processes = self.monitored.operator.processes()
        for pod in processes.keys() & {f"demo-brokers-{broker}" for broker in brokers}:
            os.kill(processes[pod], number)

    def shown(self, title):
        panel, now = find_panel(*title.split("/")), int(time.time())
        for labels, points in self.prometheus.history(filled(panel["targets"][0]["expr"]), now, now):
            return points[0][1], colour_of(panel, points[0][1], labels.get("state", ""))
        return None, colour_of(panel, None)

    def expect(self, wanted):
        def seen():
            return {title: self.shown(title) for title in wanted}
        assert holds_within(lambda: seen() == wanted, SECONDS, 0.3, ignore=OSError), f"wanted {wanted}\nshown {seen()}"

    def healthy(self):
        self.expect({"brokers/Brokers": (3, "green"), "brokers/Controllers": (1, "green"), "brokers/Offline partitions": (0, "green"),
                     "brokers/Under-replicated": (0, "green"), "topics/Partitions": (PARTITIONS, "text"), "topics/Groups": (1, "text"),
                     "coordinators/Members up": (3, "green"), "operator/Down": (0, "green")})
        time.sleep(16)  # The last known numbers are sampled every 15 s.

    def hung_controller(self):
        controller = self.cluster.get("kcl", "demo")["status"]["controllerId"]
        led, = self.prometheus.values(f'kafka_server_replicamanager_leadercount{{pod="demo-brokers-{controller}"}}')
        self.send(signal.SIGSTOP, controller)
        self.expect({"brokers/Brokers": (2, "red"), "brokers/Controllers": (0, "red"), "brokers/Offline partitions": (led, "red"),
                     "brokers/Under-replicated": (led, "red"), "topics/Topics": (2, "red"), "topics/Partitions": (PARTITIONS, "red"),
                     "topics/Under-replicated": (led, "red"), "topics/Groups": (1, "red")})

    def one_down(self):
        self.expect({"brokers/Brokers": (2, "red"), "brokers/Brokers down": (1, "red"), "brokers/Controllers": (1, "green"),
                     "brokers/Offline partitions": (0, "green"), "brokers/Under-replicated": (PARTITIONS, "red"),
                     "topics/Under-replicated": (PARTITIONS, "red"), "topics/Groups": (1, "text")})

    def all_down(self):
        self.send(signal.SIGSTOP, 0, 1, 2)
        self.expect({"brokers/Brokers": (0, "red"), "brokers/Brokers down": (3, "red"), "brokers/Controllers": (0, "red"),
                     "brokers/Offline partitions": (PARTITIONS, "red"), "topics/Partitions": (PARTITIONS, "red")})
        titles = [f"{board}/{panel['title']}" for board in ("brokers", "topics") for panel in BOARDS[board]["panels"]
                  if panel["type"] == "stat"]
        assert all(self.shown(title)[1] == "red" for title in titles), {title: self.shown(title) for title in titles}
        alert, = (rule["expr"] for rule in self.monitored.rules if rule["alert"] == "MillraceClusterDown")
        eventually(lambda: self.prometheus.values(alert), SECONDS, 0.3, what="MillraceClusterDown holds")
        self.expect({"operator/Down": (1, "red")})


def main(binary):
    port = free_port()

    def play(operator, cluster):
        with contextlib.ExitStack() as stack:
            outages = Outages(Monitored(operator, cluster, port), stack)
            for step in (outages.healthy, outages.hung_controller, outages.one_down, outages.all_down):
                step()
                print(f"ok: {step.__name__}", flush=True)
    run_steps(binary, ["--admin", f"127.0.0.1:{port}"], lambda *both: [("outages", lambda: play(*both))])


if __name__ == "__main__":
    require("prometheus")
    main(sys.argv[1])
