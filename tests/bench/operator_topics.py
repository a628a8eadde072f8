#!/usr/bin/env python3
"""Figures of the operator with many KafkaTopics: how fast they become ready, and what they cost when nothing changes.

Usage: operator_topics.py OPERATOR [TOPICS]. One broker; the embedded API server is part of the operator's process, and of its figures.
It syncs four files for each topic, so the disk bounds the rate; with TMPDIR=/dev/shm the CPU does.
"""
import concurrent.futures
import json
import os
import pathlib
import sys
import time
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "interop"))
from operator_cluster import is_ready, run_steps, wait_until  # noqa: E402
from operator_scaling import resource  # noqa: E402

IDLE_SECONDS = 60
CLIENTS = 32  # each waits for its answer


def cpu_seconds(pid):
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def measure(operator, cluster, count):
    cluster.apply(resource("CoordinatorEnsemble", "demo", members=1), resource("KafkaCluster", "demo", ensembleRef={"name": "demo"}),
                  resource("BrokerPool", "main", clusterRef={"name": "demo"}))
    wait_until("the cluster is ready", lambda: cluster.ready("kcl", "demo"))
    url = (operator.directory / "api-server.url").read_text().strip() + "/apis/millrace.dev/v1alpha1/namespaces/default/kafkatopics"
    pids = {"operator": operator.process.pid, "broker": operator.processes()["demo-main-0"]}

    def create(number):
        topic = {"apiVersion": "millrace.dev/v1alpha1", **resource("KafkaTopic", f"t{number}", clusterRef={"name": "demo"})}
        urllib.request.urlopen(urllib.request.Request(url, json.dumps(topic).encode(), {"Content-Type": "application/json"})).close()

    def wait_ready(number):
        wait_until(f"t{number} is ready", lambda: is_ready(json.load(urllib.request.urlopen(f"{url}/t{number}"))), 600)

    def timed(work):
        began, before = time.monotonic(), {name: cpu_seconds(pid) for name, pid in pids.items()}
        work()
        return time.monotonic() - began, {name: cpu_seconds(pid) - before[name] for name, pid in pids.items()}

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        seconds, cpu = timed(lambda: [list(pool.map(step, range(count))) for step in (create, wait_ready)])
    print(f"{count} topics: {count / seconds:.0f} a second; CPU for each: " +
          ", ".join(f"{name} {used / count * 1000:.1f} ms" for name, used in cpu.items()), flush=True)
    seconds, cpu = timed(lambda: time.sleep(IDLE_SECONDS))
    print("idle: " + ", ".join(f"{name} {used / seconds:.1%} of a core" for name, used in cpu.items()))


if __name__ == "__main__":
    COUNT = int(sys.argv[2]) if len(sys.argv) > 2 else 10_000
    run_steps(sys.argv[1], [], lambda *both: [("topics", lambda: measure(*both, COUNT))])
