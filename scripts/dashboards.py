#!/usr/bin/env python3
"""Writes the Grafana dashboards.

Usage: dashboards.py [FOLDER]; default: charts/millrace/files/dashboards. In an expression @ stands for the label matchers that the
dashboard's variables select, and [] for Grafana's rate interval.
"""
import json
import pathlib
import sys

FOLDER = pathlib.Path(__file__).resolve().parents[1] / "charts/millrace/files/dashboards"
SOURCE = {"type": "prometheus", "uid": "${datasource}"}
COLUMNS = 24

TOPICS = "kafka_server_brokertopicmetrics_"
REPLICAS = "kafka_server_replicamanager_"
CONTROLLER = "kafka_controller_kafkacontroller_"
REQUESTS = "kafka_network_requestmetrics_"
TOPIC = '{@,topic=~"$topic"}'
GROUP = '{@,topic=~"$topic",consumergroup=~"$group"}'

# Colours of a number: (from this value on, colour).
NEUTRAL = [(None, "text")]
ZERO_IS_GOOD = [(None, "green"), (1, "red")]
ONE_IS_GOOD = [(None, "red"), (1, "green"), (2, "red")]


def stat(title, expression, colours=NEUTRAL, unit="short"):
    thresholds = {"mode": "absolute", "steps": [{"value": value, "color": colour} for value, colour in colours]}
    return {"type": "stat", "title": title, "gridPos": {"w": 4, "h": 4}, "targets": [{"expr": expression, "instant": True}],
            "fieldConfig": {"defaults": {"unit": unit, "thresholds": thresholds}, "overrides": []}}


def graph(title, unit, *targets):
    return {"type": "timeseries", "title": title, "gridPos": {"w": 8, "h": 8}, "targets": list(targets),
            "fieldConfig": {"defaults": {"unit": unit, "min": 0}, "overrides": []}}


def lines(expression, by="pod", name="", top=None):
    """One line for each value of the labels; with top, only the highest ones."""
    summed = f"sum by ({by}) ({expression})"
    legend = " ".join("{{" + label + "}}" for label in by.split(","))
    return {"expr": f"topk({top}, {summed})" if top else summed, "legendFormat": f"{legend} {name}".strip()}


def total(expression, name):
    return {"expr": f"sum({expression})", "legendFormat": name}


def rate(metric, matchers="{@}"):
    return f"rate({metric}{matchers}[])"


def mean(summary):
    return f"{rate(summary + '_sum')} / {rate(summary + '_count')}"


PROCESS = [
    graph("CPU, in cores", "short", lines(rate("process_cpu_seconds_total"))),
    graph("Memory", "bytes", lines("process_resident_memory_bytes{@}")),
    graph("Open files, of the limit", "percentunit", lines("process_open_fds{@} / process_max_fds{@}")),
]

COORDINATORS = [
    stat("Members up", "sum(up{@})"),
    stat("Leaders", "sum(leader_uptime{@} > bool 0)", ONE_IS_GOOD),
    stat("Followers in sync", "max(synced_followers{@})"),
    stat("Sessions", "max(global_sessions{@})"),
    stat("Znodes", "max(znode_count{@})"),
    stat("Data", "max(approximate_data_size{@})", unit="bytes"),
    graph("Requests", "reqps", lines(rate("packets_received"))),
    graph("Commits", "ops", lines(rate("commit_count"))),
    graph("Outstanding requests", "short", lines("outstanding_requests{@}")),
    graph("Mean latency", "ms", lines(mean("updatelatency"), name="write"), lines(mean("readlatency"), name="read")),
    graph("Mean time of a sync", "ms", lines(mean("fsynctime"))),
    graph("Elections", "short", lines("round(increase(looking_count{@}[]))")),
    graph("Connections", "short", lines("num_alive_connections{@}")),
    graph("Watches", "short", lines("watch_count{@}")),
    graph("Expired sessions", "short", lines("round(increase(stale_sessions_expired{@}[]))")),
    *PROCESS,
]

BROKERS = [
    stat("Brokers", "max(" + CONTROLLER + "activebrokercount{@})"),
    stat("Controllers", "sum(" + CONTROLLER + "activecontrollercount{@})", ONE_IS_GOOD),
    stat("Offline partitions", "sum(" + CONTROLLER + "offlinepartitionscount{@})", ZERO_IS_GOOD),
    stat("Under min ISR", "sum(" + REPLICAS + "underminisrpartitioncount{@})", ZERO_IS_GOOD),
    stat("Under-replicated", "sum(" + REPLICAS + "underreplicatedpartitions{@})", ZERO_IS_GOOD),
    stat("Being reassigned", "sum(" + REPLICAS + "reassigningpartitions{@})"),
    graph("Bytes in", "Bps", lines(rate(TOPICS + "bytesin_total", '{@,topic=""}'))),
    graph("Bytes out", "Bps", lines(rate(TOPICS + "bytesout_total", '{@,topic=""}'))),
    graph("Replication in", "Bps", lines(rate(TOPICS + "replicationbytesin_total"))),
    graph("Requests", "reqps", lines(rate(REQUESTS + "requests_total", '{@,request!="Fetch"}'), "request", top=8)),
    # Every member of a group hears MEMBER_ID_REQUIRED once.
    graph("Errors", "ops", lines(rate(REQUESTS + "errors_total", '{@,error!~"NONE|MEMBER_ID_REQUIRED"}'), "request,error", top=8)),
    graph("Produce, 99th percentile", "ms", lines(REQUESTS + 'totaltimems{@,request="Produce",quantile="0.99"}')),
    graph("Leaders", "short", lines(REPLICAS + "leadercount{@}")),
    graph("Replicas", "short", lines(REPLICAS + "partitioncount{@}")),
    graph("Uptime", "s", lines("time() - process_start_time_seconds{@}")),
    graph("Partitions at risk", "short", total(REPLICAS + "underreplicatedpartitions{@}", "under-replicated"),
          total(REPLICAS + "underminisrpartitioncount{@}", "under min ISR"), total(CONTROLLER + "offlinepartitionscount{@}", "offline")),
    graph("ISR changes", "ops", lines(rate(REPLICAS + "isrshrinks_total"), name="shrinks"),
          lines(rate(REPLICAS + "isrexpands_total"), name="expands")),
    graph("Follower lag, in records", "short", lines("kafka_server_replicafetchermanager_maxlag{@}")),
    graph("Size of logs", "bytes", lines("millrace_broker_log_directory_size_bytes{@}")),
    graph("Free space of the fullest disk", "bytes", lines("min by (pod) (millrace_broker_log_directory_usable_bytes{@})")),
    graph("Disk traffic", "Bps", lines(rate("kafka_server_kafkaserver_linux_disk_write_bytes"), name="written"),
          lines(rate("kafka_server_kafkaserver_linux_disk_read_bytes"), name="read")),
    graph("Event loop busy", "percentunit", lines(rate("millrace_broker_loop_cpu_seconds_total"))),
    graph("Connections", "short", lines("kafka_server_socket_server_metrics_connection_count{@}")),
    graph("Coordinator requests, 99th percentile", "ms",
          lines('kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms{@,quantile="0.99"}')),
    *PROCESS,
]

TOPICS_AND_GROUPS = [
    stat("Topics", f"count(kafka_topic_partitions{TOPIC})"),
    stat("Partitions", f"sum(kafka_topic_partitions{TOPIC})"),
    stat("Under-replicated", f"sum(kafka_cluster_partition_underreplicated{TOPIC})", ZERO_IS_GOOD),
    stat("Size with replicas", f"sum(kafka_log_log_size{TOPIC})", unit="bytes"),
    stat("Groups", f"count(count by (consumergroup) (kafka_consumergroup_current_offset{GROUP}))"),
    stat("Lag", f"sum(kafka_consumergroup_lag{GROUP})"),
    graph("Records in", "recps", lines(rate(TOPICS + "messagesin_total", TOPIC), "topic", top=20)),
    graph("Bytes in", "Bps", lines(rate(TOPICS + "bytesin_total", TOPIC), "topic", top=20)),
    graph("Bytes out", "Bps", lines(rate(TOPICS + "bytesout_total", TOPIC), "topic", top=20)),
    graph("Lag by group", "short", lines("kafka_consumergroup_lag" + GROUP, "consumergroup,topic", top=20)),
    graph("Lag by partition", "short", lines("kafka_consumergroup_lag" + GROUP, "consumergroup,topic,partition", top=10)),
    # Not rate(): an offset that is set back is no counter that began again.
    graph("Records committed", "recps",
          lines(f"clamp_min(deriv(kafka_consumergroup_current_offset{GROUP}[]), 0)", "consumergroup,topic", top=20)),
    graph("Members", "short", lines('kafka_consumergroup_members{@,consumergroup=~"$group"}', "consumergroup", top=20)),
    graph("Size with replicas", "bytes", lines("kafka_log_log_size" + TOPIC, "topic", top=20)),
    graph("Refused appends", "ops", lines(rate(TOPICS + "failedproducerequests_total", TOPIC), "topic", top=20)),
]

OPERATOR = [
    stat("Leaders", "sum(millrace_operator_leading{@})", ONE_IS_GOOD),
    *(stat(f"{kind}s", f'sum(millrace_operator_resources{{@,kind="{kind}"}})')
      for kind in ("CoordinatorEnsemble", "KafkaCluster", "BrokerPool", "KafkaTopic")),
    stat("Not ready", 'sum(millrace_operator_resources{@,ready="false"})', ZERO_IS_GOOD),
    graph("Resources that are not ready", "short", lines('millrace_operator_resources{@,ready="false"}', "kind")),
    graph("Reconciliations", "ops", lines(rate("millrace_operator_reconcile_total"), "kind,result")),
    graph("Mean time of a reconciliation", "s", lines(mean("millrace_operator_reconcile_duration_seconds"), "kind")),
    graph("Work queue", "short", lines("millrace_operator_queue_keys{@}", "state")),
    graph("Calls of the Kubernetes API", "reqps", lines(rate("millrace_operator_api_requests_total"), "verb,result")),
    graph("Events", "ops", lines(rate("millrace_operator_events_total"))),
    *PROCESS,
]


def variable(name, series, label, many=False):
    """Its values are those of a label. "All" leaves out series without the label, which are totals."""
    every = {"multi": True, "includeAll": True, "allValue": ".+", "current": {"text": "All", "value": "$__all"}} if many else {}
    return {"type": "query", "name": name, "datasource": SOURCE, "query": f"label_values({series}, {label})", "refresh": 2, "sort": 1,
            **every}


def dashboard(name, title, role, panels, filters=()):
    """filters: (variable, metric, label), beside namespace and cluster."""
    of_role = f'millrace_role="{role}"'
    of_namespace = f'{of_role},namespace="$namespace"'
    matchers = f'{of_namespace},millrace_cluster="$cluster"'
    variables = [{"type": "datasource", "name": "datasource", "query": "prometheus"},
                 variable("namespace", f"up{{{of_role}}}", "namespace"),
                 variable("cluster", f"up{{{of_namespace}}}", "millrace_cluster"),
                 *(variable(called, f"{metric}{{{matchers}}}", label, many=True) for called, metric, label in filters)]
    placed, x, y = [], 0, 0
    for number, panel in enumerate(panels, 1):
        targets = [{**target, "refId": letter, "expr": target["expr"].replace("@", matchers).replace("[]", "[$__rate_interval]")}
                   for letter, target in zip("ABCDEF", panel["targets"])]
        placed.append({**panel, "id": number, "datasource": SOURCE, "targets": targets, "gridPos": {**panel["gridPos"], "x": x, "y": y}})
        x += panel["gridPos"]["w"]
        if x >= COLUMNS:
            x, y = 0, y + panel["gridPos"]["h"]
    return {"uid": f"millrace-{name}", "title": f"Millrace / {title}", "tags": ["millrace"], "schemaVersion": 39, "graphTooltip": 1,
            "description": "Written by scripts/dashboards.py.", "refresh": "30s", "time": {"from": "now-1h", "to": "now"},
            "templating": {"list": variables}, "panels": placed}


def text_of(board):
    """JSON with one line for each panel, so that a diff shows which one has changed."""
    head = "".join(f" {json.dumps(key)}: {json.dumps(value)},\n" for key, value in board.items() if key != "panels")
    return "{\n" + head + ' "panels": [\n' + ",\n".join("  " + json.dumps(panel) for panel in board["panels"]) + "\n ]\n}\n"


def main(folder):
    folder.mkdir(parents=True, exist_ok=True)
    for board in (dashboard("coordinators", "Coordinators", "coordinator", COORDINATORS),
                  dashboard("brokers", "Brokers", "broker", BROKERS),
                  dashboard("topics", "Topics and groups", "broker", TOPICS_AND_GROUPS,
                            [("topic", "kafka_topic_partitions", "topic"), ("group", "kafka_consumergroup_members", "consumergroup")]),
                  dashboard("operator", "Operator", "operator", OPERATOR)):
        (folder / f"{board['uid']}.json").write_text(text_of(board))


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]) if len(sys.argv) > 1 else FOLDER)
