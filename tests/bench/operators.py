#!/usr/bin/env python3
"""The rows of `make bench` about the operator. It is a process of its own, and the embedded API server runs 10 clusters of three
coordinators and three brokers for it. Topics have one partition and one replica.

Usage on its own: operators.py BIN [TOPICS].
"""
import os
import pathlib
import sys
import time

from harness.cluster_life import READY_SECONDS
from harness.operator_apart import Installation, in_parallel
from harness.operator_cluster import delete_topic
from harness.waiting import eventually
from processes import cpu_seconds, rss_mib

CLUSTERS = 10
LOOK_SECONDS = 10  # between two looks of the operator at a settled cluster
QUIET_SECONDS = 6 * LOOK_SECONDS  # long enough to include a fair share of the whole passes, which are spread over ten minutes
TOPICS = 10_000
# By the name of the figure: the least and the most that it may be.
TARGETS = {"topics created/s": (500, None), f"{TOPICS} topics: idle cpu %": (None, 0.1), "drift noticed ms": (None, 2000),
           "first rebalance plan ms": (None, 1000)}


def steady(operator, title, seconds):
    def calls():  # those for the Lease are not counted
        return operator.metric("api_requests_total") - operator.metric("api_requests_total", 'verb="watch"')

    def is_quiet():
        """The next look at a cluster still writes what has changed before, such as the number of partitions that each broker leads."""
        before = calls()
        time.sleep(LOOK_SECONDS + 1)
        return calls() == before and not operator.metric("queue_keys", 'state="ready"')

    eventually(is_quiet, READY_SECONDS, 0.1, what="the operator has come to rest")
    calls_before, cpu = calls(), cpu_seconds(operator.pid)
    time.sleep(seconds)
    used = cpu_seconds(operator.pid) - cpu
    return {f"{title}: idle cpu %": used / seconds * 100, f"{title}: idle API calls": calls() - calls_before,
            f"{title}: RSS MiB": rss_mib(operator.pid)}


def create_topics(installed, api, operator, count):
    """From the first call until all are ready."""
    pids = {"operator": [operator.pid], "API server": [installed.server.process.pid], "nodes": installed.pods.processes().values(), "client": [os.getpid()]}

    def used():
        return {name: sum(map(cpu_seconds, some)) for name, some in pids.items()}

    began, before = time.monotonic(), used()
    in_parallel(lambda number: api.create("KafkaTopic", f"t{number}", clusterRef={"name": f"c{number % CLUSTERS}"}, partitions=1, replicas=1), count)
    eventually(lambda: operator.count("KafkaTopic") == count, 600, 0.1, what="all topics are ready")
    return {"topics created/s": count / (time.monotonic() - began),
            **{f"cpu ms/topic, {name}": (after - before[name]) / count * 1000 for name, after in used().items()}}


def notice_drift(api):
    """From the deletion of a topic behind the operator's back until the resource shows the topic that replaces it."""
    before, bootstrap = api.status("kafkatopics", "t1")["topicId"], api.bootstrap("c1")
    began = time.monotonic()
    delete_topic(bootstrap, "t1")
    eventually(lambda: api.status("kafkatopics", "t1")["topicId"] != before, 60, 0.01, what="the topic is created again")
    return {"drift noticed ms": (time.monotonic() - began) * 1000}


def first_plan(api):
    """From the creation of a Rebalance to the plan in its status."""
    began = time.monotonic()
    api.create("Rebalance", "first", clusterRef={"name": "c0"}, mode="RemoveBrokers", brokers=[2])
    while api.status("rebalances", "first").get("phase") != "Proposed":
        if time.monotonic() - began > 60:
            raise RuntimeError(f"no plan: {api.status('rebalances', 'first')}")
        time.sleep(0.005)
    return {"first rebalance plan ms": (time.monotonic() - began) * 1000}


def measure_operator(binaries, topics=TOPICS):
    with Installation(binaries / "millrace-operator", binaries.parent / "tests" / "operator_api_server") as installed:
        api, operator = installed.api(), installed.operator()
        for number in range(CLUSTERS):
            api.create_cluster(f"c{number}", members=3, brokers=3)
            api.wait_settled()
        return (steady(operator, "no topics", 2 * LOOK_SECONDS) | create_topics(installed, api, operator, topics) |
                steady(operator, f"{topics} topics", QUIET_SECONDS) | first_plan(api) | notice_drift(api))


def report_targets(figures):
    """Prints whether each figure meets its target, and returns whether all do."""
    verdicts = []
    for name, (least, most) in TARGETS.items():
        if name in figures:
            verdicts.append(figures[name] >= least if most is None else figures[name] <= most)
            target = f"at least {least}" if most is None else f"at most {most}"
            verdict = "holds" if verdicts[-1] else "MISSED"
            print(f"{'operator, target':28} {name:34} {figures[name]:14.3f} {target:>14} {verdict:>8}", flush=True)
    return all(verdicts)


if __name__ == "__main__":
    measured = measure_operator(pathlib.Path(sys.argv[1]).resolve(), *map(int, sys.argv[2:]))
    for name, value in measured.items():
        print(f"{name:34} {value:10.2f}")
    sys.exit(0 if report_targets(measured) else 1)
