#!/usr/bin/env python3
"""Thousands of KafkaTopics and KafkaUsers are created, changed and deleted. The operator stays within the memory that the chart gives it.

Usage: operator_many.py OPERATOR API_SERVER TOPICS USERS.
"""
import pathlib
import re
import sys
import time

import yaml

from harness.manifests.helm_chart import CHART
from harness.operator_apart import Installation, in_parallel
from harness.waiting import eventually

SECONDS = 900  # for one step
DEMO = {"clusterRef": {"name": "demo"}}


def peak_mib(pid):
    return int(re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text()).group(1)) / 1024


class Many:
    def __init__(self, installed, topics, users):
        self.installed, self.api, self.operator, self.topics, self.users = installed, installed.api(), installed.operator(), topics, users
        self.api.create_cluster("demo")
        self.api.wait_settled()

    def wait(self, what, holds):
        """Seldom: a look at everything is dear."""
        eventually(lambda: holds() or time.sleep(3), SECONDS, 0.1, what=what)

    def wait_set(self, value):
        self.wait("all are ready", lambda: self.operator.count("KafkaTopic") == self.topics and self.operator.count("KafkaUser") == self.users)
        self.wait("the topics have their setting", lambda: self.api.settings("demo", "topics").count(f" retention.ms={value} ") == self.topics)
        self.wait("the users have their quota", lambda: self.api.settings("demo", "users").count(f"producer_byte_rate={value}") == self.users)

    def create(self):
        in_parallel(lambda n: self.api.create("KafkaTopic", f"t{n}", **DEMO, config={"retention.ms": 1000000}), self.topics)
        in_parallel(lambda n: self.api.create("KafkaUser", f"u{n}", **DEMO, authentication={"type": "scram-sha-512"},
                                              quotas={"producerByteRate": 1000000}), self.users)
        self.wait_set(1000000)

    def restart(self):
        """The next operator reads all of them at once."""
        self.operator.terminate()
        assert self.operator.wait(60) == 0
        self.operator = self.installed.operator()
        self.wait("it has looked at each", lambda: self.operator.metric("reconcile_total", 'kind="topic"') >= self.topics)

    def change(self):
        in_parallel(lambda n: self.api.patch("kafkatopics", f"t{n}", config={"retention.ms": 2000000}), self.topics)
        in_parallel(lambda n: self.api.patch("kafkausers", f"u{n}", quotas={"producerByteRate": 2000000}), self.users)
        self.wait_set(2000000)

    def delete(self):
        in_parallel(lambda n: self.api.delete("kafkatopics", f"t{n}"), self.topics)
        in_parallel(lambda n: self.api.delete("kafkausers", f"u{n}"), self.users)
        self.wait("all are gone", lambda: not any(self.operator.count(kind, ready) for kind in ("KafkaTopic", "KafkaUser") for ready in ("true", "false")))
        self.wait("the broker knows none", lambda: not self.api.topics("demo") and "user-principal" not in self.api.settings("demo", "users"))
        self.wait("their Secrets are gone", lambda: not any(re.fullmatch(r"u\d+", one["metadata"]["name"]) for one in self.api.items("secrets")))


def main(binary, api_server, topics, users):
    limit = int(yaml.safe_load((CHART / "values.yaml").read_text())["resources"]["limits"]["memory"].removesuffix("Mi"))
    with Installation(binary, api_server) as installed:
        many = Many(installed, int(topics), int(users))
        for step in (many.create, many.restart, many.change, many.delete):
            began = time.monotonic()
            step()
            peak = peak_mib(many.operator.pid)
            print(f"{step.__name__}: {time.monotonic() - began:.1f} s, at most {peak:.0f} MiB", flush=True)
            assert peak < limit


if __name__ == "__main__":
    main(*sys.argv[1:])
