#!/usr/bin/env python3
"""Evaluates the dashboards' expressions on the series of outages with promtool, and checks each number and its colour.
dashboards_outage.py does the same with a real cluster.
"""
import json
import pathlib
import tempfile

from harness.kafka_servers import require
from harness.manifests.dashboard_panels import BOARDS, colour_of, filled, find_panel
from harness.manifests.helm_chart import run

CONTROLLER, REPLICAS = "kafka_controller_kafkacontroller_", "kafka_server_replicamanager_"
ERRORS, RECORDS = "kafka_network_requestmetrics_errors_total", "kafka_server_brokertopicmetrics_messagesin_total"
OPERATOR = {f'millrace_operator_nodes_desired{{kind="{kind}",resource_namespace="default",resource_name="{name}"}}': 3
            for kind, name in (("KafkaCluster", "demo"), ("CoordinatorEnsemble", "zoo"))}
HALF = 20  # samples of 15 s before the fault, and after it


def series(metric, number, labels="", role="broker"):
    cluster = "demo" if role == "broker" else "zoo"
    return f'{metric}{{millrace_role="{role}",namespace="default",millrace_cluster="{cluster}",pod="p{number}",{labels}}}'


def broker(number, leads, *, controls=False, behind=0):
    """The cluster has one topic of six partitions. The leader of a partition also coordinates one group."""
    found = {series(metric, number): value for metric, value in {
        "up": 1, "kafka_server_kafkaserver_brokerstate": 3, REPLICAS + "leadercount": len(leads),
        REPLICAS + "underreplicatedpartitions": behind * len(leads), REPLICAS + "underminisrpartitioncount": 0,
        CONTROLLER + "activecontrollercount": int(controls), CONTROLLER + "offlinepartitionscount": 0,
        CONTROLLER + "activebrokercount": 3 * controls, CONTROLLER + "globalpartitioncount": 6 * controls}.items()}
    for partition in leads:
        own = f'topic="t",partition="{partition}"'
        found[series("kafka_cluster_partition_underreplicated", number, own)] = behind
        for metric in ("current_offset", "lag"):
            found[series("kafka_consumergroup_" + metric, number, f'{own},consumergroup="g{partition}"')] = 5
    return found | ({series("kafka_topic_partitions", number, 'topic="t"'): 6} if controls else {})


def member(number, followers=None):
    """The leader has a number of followers."""
    return {series(metric, number, role="coordinator"): value for metric, value in {
        "up": 1, "quorum_size": 3, "leader_uptime": int(followers is not None), "synced_followers": followers or 0}.items()}


def silent(*numbers, role="broker"):
    return {series("up", number, role=role): 0 for number in numbers}


FOLLOWERS = broker(1, (2, 3)) | broker(2, (4, 5))
HEALTHY = broker(0, (0, 1), controls=True) | FOLLOWERS | member(1, 2) | member(2) | member(3)
TWO_LEFT = broker(1, (0, 2, 3), controls=True, behind=1) | broker(2, (1, 4, 5), behind=1)
# For each panel: the value or None, the colour, and the word beside the number.
ONE_DOWN = {"brokers/Brokers": (2, "red", "some are down"), "brokers/Brokers down": (1, "red"), "brokers/Controllers": (1, "green"),
            "brokers/Offline partitions": (0, "green"), "brokers/Under min ISR": (0, "green", "current"),
            "brokers/Under-replicated": (6, "red", "current"), "topics/Under-replicated": (6, "red", "current"),
            "topics/Groups": (6, "text", "current"), "coordinators/Members up": (2, "red", "some are down"),
            "coordinators/Followers in sync": (1, "red", "some are missing")}
ALL_DOWN = {"brokers/Brokers": (0, "red", "some are down"), "brokers/Controllers": (0, "red"), "brokers/Offline partitions": (6, "red"),
            "brokers/Under min ISR": (6, "red", "at least"), "brokers/Under-replicated": (6, "red", "at least"),
            "brokers/Being reassigned": (None, "red"), "topics/Topics": (1, "red", "last known"),
            "topics/Partitions": (6, "red", "last known"), "topics/Under-replicated": (6, "red", "at least"),
            "topics/Size with replicas": (None, "red"), "topics/Groups": (6, "red", "last known"), "topics/Lag": (None, "red"),
            "coordinators/Members up": (0, "red", "some are down"), "coordinators/Leaders": (0, "red"),
            "coordinators/Sessions": (None, "red"), "operator/Leaders": (0, "red"), "operator/Not ready": (None, "red")}
SCENARIOS = {
    "healthy": (HEALTHY | OPERATOR, {
        "brokers/Brokers": (3, "green", "all serve"), "brokers/Brokers down": (0, "green"), "brokers/Offline partitions": (0, "green"),
        "brokers/Under-replicated": (0, "green", "current"), "topics/Partitions": (6, "text", "current"),
        "topics/Under-replicated": (0, "green", "current"), "topics/Lag": (30, "text", "current"),
        "coordinators/Members up": (3, "green", "all are up"), "coordinators/Followers in sync": (2, "text", "all are in sync")}),
    "the controller hangs": (FOLLOWERS | silent(0) | OPERATOR, {
        "brokers/Brokers": (2, "red", "some are down"), "brokers/Controllers": (0, "red"), "brokers/Offline partitions": (2, "red"),
        "brokers/Under-replicated": (2, "red", "at least"), "topics/Topics": (1, "red", "last known"),
        "topics/Partitions": (6, "red", "last known"), "topics/Under-replicated": (2, "red", "at least"),
        "topics/Groups": (6, "red", "last known"), "topics/Lag": (20, "red", "at least")}),
    "one pod is missing": (TWO_LEFT | member(1, 1) | member(2) | OPERATOR, ONE_DOWN),
    "one server is down, without an operator": (TWO_LEFT | member(1, 1) | member(2) | silent(0) | silent(3, role="coordinator"), ONE_DOWN),
    "all hang": (silent(0, 1, 2) | silent(1, 2, 3, role="coordinator"), ALL_DOWN | {"brokers/Brokers down": (3, "red")}),
    "all pods are missing": (OPERATOR, ALL_DOWN | {"brokers/Brokers down": (3, "red")}),
    "the operator is missing too": ({}, ALL_DOWN | {"brokers/Brokers down": (None, "red")}),
}


def query(panel, samples):
    return {"expr": filled(panel["targets"][0]["expr"], 60), "eval_time": f"{15 * (HALF + 2)}s",
            "exp_samples": [{"labels": labels, "value": value} for labels, value in samples.items()]}


def test_of(name, inputs, queries):
    return {"name": name, "interval": "15s", "input_series": [{"series": key, "values": values} for key, values in inputs.items()],
            "promql_expr_test": queries}


def outage(name, after, expected):
    inputs = {key: (f"{HEALTHY[key]}+0x{HALF} " if key in HEALTHY else "_ " * (HALF + 1)) +
              (f"{after[key]}+0x{HALF}" if key in after else "stale") for key in HEALTHY | after}
    queries = []
    for title, (value, colour, *state) in expected.items():
        panel = find_panel(*title.split("/"))
        assert colour_of(panel, value, *state) == colour, f"{name}: {title} is not {colour}"
        queries.append(query(panel, {} if value is None else {"{" + "".join(f'state="{word}"' for word in state) + "}": value}))
    return test_of(name, inputs, queries)


def bursts():
    """An error appears with its first count, one has ended long ago, and one returns after a gap in the scrapes of its broker."""
    def error(number, name):
        return series(ERRORS, number, f'request="Fetch",error="{name}"')

    inputs = {series("up", 0): "1+0x40", error(0, "NEW"): "_ " * (HALF + 1) + "90 90", error(0, "OLD"): "7+0x40",
              series("up", 1): f"0+0x{HALF} 1 1", error(1, "GAP"): "_ " * (HALF + 1) + "500 500",
              series(RECORDS, 0, 'topic="busy"'): "0+30x40", series(RECORDS, 0, 'topic="idle"'): "9+0x40"}
    return test_of("bursts", inputs, [query(find_panel("brokers", "Errors", "timeseries"), {'{request="Fetch",error="NEW"}': 1.5}),
                                      query(find_panel("topics", "Records in", "timeseries"), {'{topic="busy"}': 2})])


def types():
    """The lag of a share group comes from other brokers than its type. A group that moves is on two brokers for a moment."""
    def of(metric, number, group, labels):
        return series(metric, number, f'consumergroup="{group}",{labels}')

    inputs = {of("millrace_broker_group_info", 0, "q", 'type="share"'): "1+0x40",
              of("millrace_broker_group_info", 0, "g", 'type="consumer"'): "1+0x40",
              of("millrace_broker_group_info", 1, "g", 'type="consumer"'): "1+0x40",
              of("kafka_consumergroup_lag", 0, "g", 'topic="t",partition="0"'): "7+0x40",
              **{of("kafka_consumergroup_lag", number, "q", f'topic="t",partition="{number}"'): "5+0x40" for number in (1, 2)}}
    panel = find_panel("topics", "Lag by type of group", "timeseries")
    return test_of("types", inputs, [query(panel, {'{type="share"}': 10, '{type="consumer"}': 7})])


def links():
    """A lag of 0 is drawn and an unknown one is not. The former controller has not been scraped again yet."""
    def of(metric, number, labels=""):
        return series("millrace_broker_link_" + metric, number, f'link="old",{labels}')

    inputs = {key: f"{value}+0x40" for number in (0, 1) for key, value in {
        of("topic_lag_records", number, 'topic="idle"'): 0, of("topic_lag_records", number, 'topic="busy"'): 7,
        of("topic_lag_unknown", number, 'topic="lost"'): 1, of("stopped_partitions", number): 2}.items()}
    lags = {'{link="old",topic="idle"}': 0, '{link="old",topic="busy"}': 7}
    return test_of("links", inputs, [query(find_panel("topics", "Link lag, in records", "timeseries"), lags),
                                     query(find_panel("topics", "Link trouble", "timeseries"), {'{link="old"}': 2})])


def bucket():
    """A topic has no size while one of its leaders does not know its share."""
    size, unknown = "kafka_server_brokertopicmetrics_remotelogsizebytes", "millrace_broker_tier_unknown_partitions"
    inputs = {series(metric, number, f'topic="{topic}"'): f"{value}+0x40" for metric, number, topic, value in (
        (size, 0, "known", 5), (size, 1, "known", 6), (unknown, 0, "known", 0), (size, 0, "empty", 0), (size, 0, "moving", 9),
        (unknown, 1, "moving", 1))}
    sizes = {'{topic="known"}': 11, '{topic="empty"}': 0}
    return test_of("bucket", inputs, [query(find_panel("topics", "Size in the bucket", "timeseries"), sizes)])


def backup():
    """The former controller has not been scraped again yet. A restore of no bytes has no share."""
    inputs = {series("millrace_backup_" + metric, number, labels): f"{value}+0x40" for number in (0, 1) for metric, labels, value in (
        ("age_seconds", "", 12), ("restore_done_bytes", 'restore="1"', 25), ("restore_size_bytes", 'restore="1"', 100),
        ("restore_done_bytes", 'restore="2"', 0), ("restore_size_bytes", 'restore="2"', 0))}
    return test_of("backup", inputs, [query(find_panel("brokers", "Age of the backup", "timeseries"), {"{}": 12}),
                                      query(find_panel("brokers", "Progress of restores", "timeseries"), {'{restore="1"}': 0.25})])


def load():
    """The fullest disk counts, and a broker that does not know its free space has no fill."""
    inputs = {series(f"millrace_broker_log_directory_{metric}_bytes", number, f'directory="{path}"'): f"{value}+0x40"
              for metric, number, path, value in (("size", 0, "a", 3), ("usable", 0, "a", 1), ("size", 0, "b", 10), ("usable", 0, "b", 90),
                                                  ("size", 1, "a", 5))}
    inputs |= {series("millrace_broker_hot_partition_bytes_per_second", number % 3, f'topic="t",partition="{number}"'): f"{number}+0x40"
               for number in range(15)}
    hottest = {f'{{topic="t",partition="{number}",pod="p{number % 3}"}}': number for number in range(5, 15)}
    return test_of("load", inputs, [query(find_panel("brokers", "Fill of the fullest disk", "timeseries"), {'{pod="p0"}': 0.75}),
                                    query(find_panel("brokers", "Hottest partitions", "timeseries"), hottest)])


def main():
    for name, board in BOARDS.items():
        for panel in board["panels"]:
            assert panel.get("description", "").endswith("."), f"{name}: the panel {panel['title']} has no description"
            assert panel["type"] != "stat" or colour_of(panel, None) == "red", f"{name}: {panel['title']} is not red without data"
    with tempfile.TemporaryDirectory(prefix="dashboards-") as folder:
        tests = pathlib.Path(folder) / "tests.yaml"
        groups = [bursts(), types(), links(), bucket(), backup(), load(),
                  *(outage(name, *scenario) for name, scenario in SCENARIOS.items())]
        tests.write_text(json.dumps({"evaluation_interval": "15s", "tests": groups}))
        run("promtool", "test", "rules", tests)
    print(f"dashboards: right in {len(SCENARIOS)} scenarios")


if __name__ == "__main__":
    require("promtool")
    main()
