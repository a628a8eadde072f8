#!/usr/bin/env python3
"""Writes the Grafana dashboards.

Usage: dashboards.py [FOLDER]; default: charts/millrace/files/dashboards. In an expression @ stands for the label matchers that the
dashboard's variables select, and [] for Grafana's rate interval.
"""
import json
import pathlib
import sys
from typing import Any

FOLDER = pathlib.Path(__file__).resolve().parents[1] / "charts/millrace/files/dashboards"
SOURCE = {"type": "prometheus", "uid": "${datasource}"}
COLUMNS = 24

TOPICS = "kafka_server_brokertopicmetrics_"
REPLICAS = "kafka_server_replicamanager_"
CONTROLLER = "kafka_controller_kafkacontroller_"
REQUESTS = "kafka_network_requestmetrics_"
TIER = "millrace_broker_tier_"
LOGS = "millrace_broker_log_directory_"
BACKUP = "millrace_backup_"
TOPIC = '{@,topic=~"$topic"}'
GROUP = '{@,topic=~"$topic",consumergroup=~"$group"}'

# Colours of a number: (from this value on, colour).
Colours = list[tuple[int | None, str]]
NEUTRAL: Colours = [(None, "text")]
ZERO_IS_GOOD: Colours = [(None, "green"), (1, "red")]
ZERO_IS_BAD: Colours = [(None, "red"), (1, "green")]
ONE_IS_GOOD: Colours = [(None, "red"), (1, "green"), (2, "red")]
UNKNOWN = {"type": "special", "options": {"match": "null+nan", "result": {"text": "unknown", "color": "red"}}}
STAT_OPTIONS = {"colorMode": "value", "graphMode": "none", "justifyMode": "auto", "orientation": "auto", "textMode": "auto",
                "percentChangeColorMode": "standard", "showPercentChange": False, "wideLayout": False,
                "reduceOptions": {"calcs": ["lastNotNull"]}}
Json = dict[str, Any]


def stat(title: str, description: str, expression: str, colours: Colours = NEUTRAL, unit: str = "short") -> Json:
    thresholds = {"mode": "absolute", "steps": [{"value": value, "color": colour} for value, colour in colours]}
    return {"type": "stat", "title": title, "description": description, "targets": [{"expr": expression, "instant": True}],
            "options": STAT_OPTIONS,
            "fieldConfig": {"defaults": {"unit": unit, "thresholds": thresholds, "mappings": [UNKNOWN]}, "overrides": []}}


def qualified(panel: Json, condition: str, otherwise: str, usually: str = "current") -> Json:
    """Adds a word to a number. While the condition has no series, the word is `otherwise` and the number is red, whatever its value."""
    usual, other = (f'label_replace({one}, "state", "{word}", "", "")'
                    for one, word in ((f"count({condition})", usually), ("vector(1)", otherwise)))
    target = panel["targets"][0]
    target |= {"expr": f"({target['expr']}) * on () group_right () ({usual} or on () {other})", "legendFormat": "{{state}}"}
    panel["fieldConfig"]["overrides"] = [{"matcher": {"id": "byName", "options": otherwise},
                                          "properties": [{"id": "color", "value": {"mode": "fixed", "fixedColor": "red"}}]}]
    return panel | {"options": STAT_OPTIONS | {"textMode": "value_and_name"}}


def graph(title: str, description: str, unit: str, *targets: Json) -> Json:
    return {"type": "timeseries", "title": title, "description": description, "targets": list(targets),
            "fieldConfig": {"defaults": {"unit": unit, "min": 0}, "overrides": []}}


def lines(expression: str, by: str = "pod", name: str = "", top: int = 0) -> Json:
    """One line for each value of the labels. With top, only the highest ones that are above 0."""
    summed = f"sum by ({by}) ({expression})"
    legend = " ".join("{{" + label + "}}" for label in by.split(","))
    return {"expr": f"topk({top}, {summed} > 0)" if top else summed, "legendFormat": f"{legend} {name}".strip()}


def line(expression: str, name: str) -> Json:
    return {"expr": expression, "legendFormat": name}


def of_links(metric: str, by: str = "link", matchers: str = "{@}", name: str = "") -> Json:
    """The 20 highest lines. Zeros are drawn, so a gap means unknown. Two brokers may report while the controller changes."""
    legend = " ".join("{{" + label + "}}" for label in by.split(","))
    return line(f"topk(20, max by ({by}) (millrace_broker_link_{metric}{matchers}))", f"{legend} {name}".strip())


def of_backup(metric: str, name: str) -> Json:
    """Two brokers may report while the controller changes."""
    return line(f"max({BACKUP}{metric}{{@}})", name)


def rate(metric: str, matchers: str = "{@}") -> str:
    return f"rate({metric}{matchers}[])"


def of_tier(expression: str, name: str = "") -> Json:
    """The 20 highest topics, with those at 0."""
    return line(f"topk(20, sum by (topic) ({expression}))", f"{{{{topic}}}} {name}".strip())


def work_on_bucket(counted: str) -> list[Json]:
    kinds = {"remotecopy": "uploads", "remotefetch": "reads", "remotedelete": "deletions", "buildremotelogauxstate": "starts of followers"}
    return [line(f"sum({rate(f'{TOPICS}{kind}{counted}_total', TOPIC)})", name) for kind, name in kinds.items()]


def rate_from_zero(metric: str, matchers: str) -> str:
    """For a counter that has no series before its first event, which rate() would miss. A gap in the scrapes is not taken for that."""
    series, earlier = metric + matchers, "offset $__rate_interval"
    new = f"({series} unless {series} {earlier}) and on (pod) up{{@}} {earlier} == 1"
    return f"({new}) / ($__rate_interval_ms / 1000) or {rate(metric, matchers)}"


def mean(summary: str) -> str:
    return f"{rate(summary + '_sum')} / {rate(summary + '_count')}"


def or_zero(expression: str) -> str:
    return f"({expression} or vector(0))"


def last_known(expression: str) -> str:
    return f"({expression} or last_over_time(({expression})[15m:15s]))"


def desired(kind: str) -> str:
    """A pod that is missing is no target, so only the operator knows of it."""
    own = f'kind="{kind}",resource_namespace="$namespace",resource_name="$cluster"'
    return f"(max(millrace_operator_nodes_desired{{{own}}}) or count(up{{@}}))"


SERVING = or_zero("count(kafka_server_kafkaserver_brokerstate{@} == 3)")
ALL_SERVE = f"{SERVING} >= {desired('KafkaCluster')}"
HAS_CONTROLLER = f"max({CONTROLLER}activecontrollercount{{@}} == 1)"
HEALTHY = f"({ALL_SERVE} and {HAS_CONTROLLER})"
LEADERS = "sum(" + REPLICAS + "leadercount{@})"
ALL_LEADERS_REPORT = f"({HAS_CONTROLLER} and ({ALL_SERVE} or {LEADERS} >= sum({CONTROLLER}globalpartitioncount{{@}})))"


def from_controller(aggregation: str, matchers: str) -> str:
    return last_known(f"({aggregation}(max by (topic) (kafka_topic_partitions{matchers})) or 0 * {HAS_CONTROLLER})")


def without_leader(matchers: str, leaders: str) -> str:
    """The partitions that no responding broker leads. Scrapes happen at different times, so this is only for outages."""
    return f"clamp_min({from_controller('sum', matchers)} - {or_zero(leaders)}, 0)"


OFFLINE = f"((sum({CONTROLLER}offlinepartitionscount{{@}}) and {HEALTHY}) or {without_leader('{@}', LEADERS)})"
UNDER_MIN_ISR = or_zero("sum(" + REPLICAS + "underminisrpartitioncount{@})") + " + " + OFFLINE
UNDER_REPLICATED = or_zero("sum(" + REPLICAS + "underreplicatedpartitions{@})") + " + " + OFFLINE
AT_LEAST = ' It says "at least" while the controller or the leader of a partition does not answer.'
LAST_KNOWN = ' While {} does not answer, it shows the last known number for 15 minutes.'

PROCESS = [
    graph("CPU, in cores", "The CPU time that each process uses per second.", "short", lines(rate("process_cpu_seconds_total"))),
    graph("Memory", "The resident memory of each process. It does not include the page cache.", "bytes",
          lines("process_resident_memory_bytes{@}")),
    graph("Open files, of the limit", "Open file descriptors, including connections, as a share of the limit.", "percentunit",
          lines("process_open_fds{@} / process_max_fds{@}")),
]

MEMBERS_UP = or_zero("sum(up{@})")
COORDINATORS = [
    qualified(stat("Members up", "The members and observers that answer Prometheus. It is red while any is missing.", MEMBERS_UP,
                   ZERO_IS_BAD), f"{MEMBERS_UP} >= {desired('CoordinatorEnsemble')}", "some are down", "all are up"),
    stat("Leaders", "There must be exactly one leader. Without it, the ensemble accepts no writes.",
         or_zero("sum(leader_uptime{@} > bool 0)"), ONE_IS_GOOD),
    qualified(stat("Followers in sync", "The voting followers that are in sync with the leader. It is red while any is not.",
                   or_zero("max(synced_followers{@})")),
              "synced_followers{@} + 1 >= quorum_size{@} and leader_uptime{@} > 0", "some are missing", "all are in sync"),
    stat("Sessions", "The client sessions of the whole ensemble.", "max(global_sessions{@})"),
    stat("Znodes", "The number of znodes in the tree.", "max(znode_count{@})"),
    stat("Data", "The approximate size of all znodes. Every member keeps them in memory.", "max(approximate_data_size{@})", unit="bytes"),
    graph("Requests", "The requests that each member receives from clients, including pings.", "reqps", lines(rate("packets_received"))),
    graph("Commits", "The transactions that each member commits.", "ops", lines(rate("commit_count"))),
    graph("Outstanding requests", "Requests that are not answered yet. A number that stays high means that writes wait for a disk or "
          "for the quorum.", "short", lines("outstanding_requests{@}")),
    graph("Mean latency", "The mean time that a member takes for a read and for a write. There is no value without requests.", "ms",
          lines(mean("updatelatency"), name="write"), lines(mean("readlatency"), name="read")),
    graph("Mean time of a sync", "The mean time to sync the transaction log to disk. Every write waits for this.", "ms",
          lines(mean("fsynctime"))),
    graph("Elections", "The leader elections that each member has begun. Expect them only when members restart.", "short",
          lines("round(increase(looking_count{@}[]))")),
    graph("Connections", "The open client connections of each member.", "short", lines("num_alive_connections{@}")),
    graph("Watches", "The watches that clients have set on each member.", "short", lines("watch_count{@}")),
    graph("Expired sessions", "Sessions whose client was silent for its session timeout. Their ephemeral znodes are deleted.", "short",
          lines("round(increase(stale_sessions_expired{@}[]))")),
    *PROCESS,
]

BROKERS = [
    qualified(stat("Brokers", "The brokers that are running and answer Prometheus. It is red while any is missing.", SERVING, ZERO_IS_BAD),
              ALL_SERVE, "some are down", "all serve"),
    stat("Brokers down", "The brokers that should run, but are missing, starting or do not answer Prometheus.",
         f"clamp_min({desired('KafkaCluster')} - {SERVING}, 0)", ZERO_IS_GOOD),
    stat("Controllers", "There must be exactly one controller. Without it, no partition gets a new leader.",
         or_zero("sum(" + CONTROLLER + "activecontrollercount{@})"), ONE_IS_GOOD),
    stat("Offline partitions", "Partitions that have no leader, or whose leader does not answer Prometheus. Clients cannot use them.",
         OFFLINE, ZERO_IS_GOOD),
    qualified(stat("Under min ISR", "Partitions that refuse writes with acks=all, including the offline ones." + AT_LEAST, UNDER_MIN_ISR,
                   ZERO_IS_GOOD), ALL_LEADERS_REPORT, "at least"),
    qualified(stat("Under-replicated", "Partitions with a replica that is not in sync, including the offline ones." + AT_LEAST,
                   UNDER_REPLICATED, ZERO_IS_GOOD), ALL_LEADERS_REPORT, "at least"),
    stat("Failed disks", "Log directories that a running broker has stopped using after an error.",
         "sum(kafka_log_logmanager_offlinelogdirectorycount{@})", ZERO_IS_GOOD),
    stat("Being reassigned", "Partitions whose replicas are being moved to other brokers.",
         "sum(" + REPLICAS + "reassigningpartitions{@})"),
    graph("Bytes in", "The bytes of records that each broker receives from producers.", "Bps",
          lines(rate(TOPICS + "bytesin_total", '{@,topic=""}'))),
    graph("Bytes out", "The bytes of records that each broker sends to consumers.", "Bps",
          lines(rate(TOPICS + "bytesout_total", '{@,topic=""}'))),
    graph("Replication in", "The bytes that each broker copies from the leaders of its replicas.", "Bps",
          lines(rate(TOPICS + "replicationbytesin_total"))),
    graph("Requests", "The eight most frequent kinds of request.", "reqps",
          lines(rate(REQUESTS + "requests_total", '{@,request!="Fetch"}'), "request", top=8)),
    graph("Errors", "The eight most frequent errors in responses. It leaves out MEMBER_ID_REQUIRED, which every new member of a group "
          "gets once.", "ops",
          lines(rate_from_zero(REQUESTS + "errors_total", '{@,error!~"NONE|MEMBER_ID_REQUIRED"}'), "request,error", top=8)),
    graph("Produce, 99th percentile", "The time in which 99 % of Produce requests are answered. With acks=all it includes replication.",
          "ms", lines(REQUESTS + 'totaltimems{@,request="Produce",quantile="0.99"}')),
    graph("Leaders", "The partitions that each broker leads. They should be spread evenly.", "short", lines(REPLICAS + "leadercount{@}")),
    graph("Replicas", "The replicas that each broker holds.", "short", lines(REPLICAS + "partitioncount{@}")),
    graph("Uptime", "The time since each broker started.", "s", lines("time() - process_start_time_seconds{@}")),
    graph("Partitions at risk", "The history of the three numbers of partitions at the top.", "short",
          line(UNDER_REPLICATED, "under-replicated"), line(UNDER_MIN_ISR, "under min ISR"), line(OFFLINE, "offline")),
    graph("ISR changes", "How often leaders drop followers from the in-sync replicas or add them. Changes without a restart point to a "
          "slow disk or network.", "ops", lines(rate(REPLICAS + "isrshrinks_total"), name="shrinks"),
          lines(rate(REPLICAS + "isrexpands_total"), name="expands")),
    graph("Follower lag, in records", "How far the followers on each broker are behind their leaders.", "short",
          lines("kafka_server_replicafetchermanager_maxlag{@}")),
    graph("Size of logs", "The bytes of all logs on each broker.", "bytes", lines("millrace_broker_log_directory_size_bytes{@}")),
    graph("Free space of the fullest disk", "The free space of each broker's fullest volume. A full log directory goes offline.", "bytes",
          lines("min by (pod) (millrace_broker_log_directory_usable_bytes{@})")),
    graph("Fill of the fullest disk", "The share of the space for logs that is used. Rebalances fill no disk above 80 %.", "percentunit",
          lines(f"max by (pod) ({LOGS}size_bytes{{@}} / ({LOGS}size_bytes{{@}} + {LOGS}usable_bytes{{@}}))")),
    graph("Hottest partitions", "The ten replicas that clients write and read most. Each broker reports only its five hottest.", "Bps",
          lines("millrace_broker_hot_partition_bytes_per_second{@}", "topic,partition,pod", top=10)),
    graph("Disk traffic", "The bytes that each broker writes to disk and reads from it. Reads mean that the page cache lacks the records.",
          "Bps", lines(rate("kafka_server_kafkaserver_linux_disk_write_bytes"), name="written"),
          lines(rate("kafka_server_kafkaserver_linux_disk_read_bytes"), name="read")),
    graph("Event loop busy", "The share of the time in which the thread that handles requests is busy, and in which it has a CPU. By "
          "default, pools scale up above 70 % busy.", "percentunit", lines(rate("millrace_broker_loop_cpu_seconds_total"), name="CPU"),
          lines(rate("millrace_broker_loop_busy_seconds_total"), name="busy")),
    graph("Longest turn of the event loop", "The longest time in the last minute during which a broker handled no other request.", "s",
          lines('millrace_broker_loop_longest_turn_seconds{@,window="60s"}')),
    graph("Connections", "The open connections of each broker, on all listeners.", "short",
          lines("kafka_server_socket_server_metrics_connection_count{@}")),
    graph("Coordinator requests, 99th percentile", "The time in which ZooKeeper answers 99 % of each broker's requests.", "ms",
          lines('kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms{@,quantile="0.99"}')),
    *PROCESS,
    graph("Age of the backup", "The age of the last whole cut. A restore would lose the records of this time. A gap means that the backup is "
          "off or has no whole cut.", "s", of_backup("age_seconds", "age")),
    graph("Checks of the backup", "How far back a restore can go, and the time since the controller has verified that.", "s",
          *(line(f"time() - max({BACKUP}{name}_timestamp_seconds{{@}})", name.replace("_", " "))
            for name in ("restorable_from", "restorable_until", "verified", "all_read"))),
    graph("Backup trouble", "The partitions that the last cut has missed, and 1 for any other trouble. millrace backup status has the causes.",
          "short", of_backup("missed_partitions", "missed partitions"), of_backup("age_unknown", "no whole cut"),
          of_backup("problem", "problem"), of_backup("warnings", "warnings"), of_backup("bucket_rules", "rules of the bucket"),
          of_backup("conflict", "conflict"), of_backup("restore_unconfirmed", "restore unconfirmed")),
    graph("Hold for a cut, 99th percentile", "The time for which each broker answers no producer while a cut is taken.", "s",
          lines(BACKUP + 'hold_seconds{@,quantile="0.99"}')),
    graph("Traffic of the backup", "The bytes that each broker uploads for cuts, and those that it copies in a restore.", "Bps",
          lines(rate(BACKUP + "uploaded_bytes_total"), name="uploaded"), lines(rate(BACKUP + "restored_bytes_total"), name="restored")),
    graph("Work of the backup", "The objects that the brokers upload, and the holds that took too long. An expired hold voids its cut.", "ops",
          line(f"sum({rate(BACKUP + 'uploaded_objects_total')})", "objects"),
          line(f"sum({rate(BACKUP + 'expired_holds_total')})", "expired holds")),
    graph("Progress of restores", "How much of its bytes each restore has checked, and then how much it has copied.", "percentunit",
          line(f"max by (restore, topic) ({BACKUP}restore_done_bytes{{@}} / ({BACKUP}restore_size_bytes{{@}} > 0))", "{{restore}} {{topic}}")),
]

BEHIND = "kafka_cluster_partition_underreplicated" + TOPIC
GROUPS = or_zero(f"count(count by (consumergroup) (kafka_consumergroup_current_offset{GROUP}))")
COORDINATED = "kafka_server_group_coordinator_metrics_"
GROUP_TYPES = "max by (consumergroup, type) (millrace_broker_group_info{@})"
REBALANCING = "kafka_coordinator_group_groupmetadatamanager_numgroups"
TOPICS_AND_GROUPS = [
    qualified(stat("Topics", "The selected topics, including internal ones." + LAST_KNOWN.format("the controller"),
                   from_controller("count", TOPIC)), HAS_CONTROLLER, "last known"),
    qualified(stat("Partitions", "The partitions of the selected topics." + LAST_KNOWN.format("the controller"),
                   from_controller("sum", TOPIC)), HAS_CONTROLLER, "last known"),
    qualified(stat("Under-replicated", "Partitions of the selected topics with a replica that is not in sync." + AT_LEAST,
                   f"{or_zero(f'sum({BEHIND})')} + (0 * {HEALTHY} or {without_leader(TOPIC, f'count({BEHIND})')})", ZERO_IS_GOOD),
              ALL_LEADERS_REPORT, "at least"),
    qualified(stat("Size with replicas", "The bytes of the selected topics on the brokers that answer.",
                   f"sum(kafka_log_log_size{TOPIC}) or 0 * {HEALTHY}", unit="bytes"), ALL_SERVE, "at least"),
    qualified(stat("Groups", "The selected groups that have committed offsets." + LAST_KNOWN.format("the controller or a leader"),
                   last_known(f"({GROUPS} and {ALL_LEADERS_REPORT})")), ALL_LEADERS_REPORT, "last known"),
    qualified(stat("Lag", "The records that the selected groups have not committed or acknowledged yet." + AT_LEAST,
                   f"sum(kafka_consumergroup_lag{GROUP}) or 0 * {ALL_LEADERS_REPORT}"), ALL_LEADERS_REPORT, "at least"),
    graph("Records in", "The 20 topics that receive the most records.", "recps",
          lines(rate(TOPICS + "messagesin_total", TOPIC), "topic", top=20)),
    graph("Bytes in", "The 20 topics that receive the most bytes from producers.", "Bps",
          lines(rate(TOPICS + "bytesin_total", TOPIC), "topic", top=20)),
    graph("Bytes out", "The 20 topics that send the most bytes to consumers.", "Bps",
          lines(rate(TOPICS + "bytesout_total", TOPIC), "topic", top=20)),
    graph("Lag by group", "The 20 groups and topics with the most records that are not committed or acknowledged yet.", "short",
          lines("kafka_consumergroup_lag" + GROUP, "consumergroup,topic", top=20)),
    graph("Lag by partition", "The ten partitions with the highest lag. A single one that grows points to one stuck consumer.", "short",
          lines("kafka_consumergroup_lag" + GROUP, "consumergroup,topic,partition", top=10)),
    # rate() would take an offset that is set back for a counter that has restarted.
    graph("Records committed", "The 20 groups and topics whose committed offsets advance fastest.", "recps",
          lines(f"clamp_min(deriv(kafka_consumergroup_current_offset{GROUP}[]), 0)", "consumergroup,topic", top=20)),
    graph("Members", "The 20 groups with the most members.", "short",
          lines('kafka_consumergroup_members{@,consumergroup=~"$group"}', "consumergroup", top=20)),
    graph("Size with replicas", "The 20 largest topics, with all their replicas.", "bytes",
          lines("kafka_log_log_size" + TOPIC, "topic", top=20)),
    graph("Refused appends", "The 20 topics with the most refused writes. The panel Errors of the brokers shows the reasons.", "ops",
          lines(rate_from_zero(TOPICS + "failedproducerequests_total", TOPIC), "topic", top=20)),
    graph("Lag by type of group", "The lag of the selected classic, consumer and share groups.", "short",
          lines(f"kafka_consumergroup_lag{GROUP} * on (consumergroup) group_left (type) topk by (consumergroup) (1, {GROUP_TYPES})",
                "type")),
    graph("Groups by type", "The classic, consumer and share groups of the whole cluster.", "short",
          lines(COORDINATED + "group_count{@}", "protocol")),
    graph("Groups that are rebalancing", "Groups of the whole cluster that are moving partitions between their members.", "short",
          line(f"sum({REBALANCING}preparingrebalance{{@}} + {REBALANCING}completingrebalance{{@}})", "classic"),
          line(f'sum({COORDINATED}consumer_group_count{{@,state=~"Assigning|Reconciling"}})', "consumer")),
    graph("Queue acknowledgements", "What becomes of the records of all share groups. Released and expired ones are delivered again.",
          "recps", lines(rate("kafka_server_sharegroupmetrics_recordacknowledgements_total"), "ackType"),
          line(f"sum({rate('kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total')})", "Lock expired")),
    graph("Queue records in flight", "The records of all share groups from their start offsets to the last ones delivered.", "short",
          lines("millrace_broker_share_records_in_flight{@}")),
    graph("Bytes copied by links", "The bytes that each cluster link copies from its source.", "Bps", of_links("bytes_per_second")),
    graph("Link lag, in time", "The 20 mirror topics that are furthest behind their source. A gap means that the lag is unknown.", "s",
          of_links("topic_lag_seconds", "link,topic", TOPIC)),
    graph("Link lag, in records", "The 20 mirror topics with the most records left to copy. A gap means that the lag is unknown.", "short",
          of_links("topic_lag_records", "link,topic", TOPIC)),
    graph("Link trouble", "Stopped partitions, problems of any kind of copying, and 1 for an unknown lag. millrace link status has the "
          "causes.", "short", of_links("stopped_partitions", name="stopped partitions"), of_links("lag_unknown", name="lag unknown"),
          line('topk(20, sum by (link) (max by (link, kind) (millrace_broker_link_problems{kind!="differences",@})))',
               "{{link}} problems")),
    graph("Size in the bucket", "The 20 tiered topics with the most bytes in the bucket. A gap means that the size is unknown.", "bytes",
          line(f"topk(20, sum by (topic) ({TOPICS}remotelogsizebytes{TOPIC}) unless on (topic) {TIER}unknown_partitions{TOPIC} != 0)",
               "{{topic}}")),
    graph("Waiting for upload", "The 20 tiered topics with the most bytes in closed segments that the bucket lacks.",
          "bytes", of_tier(TOPICS + "remotecopylagbytes" + TOPIC)),
    graph("Traffic of the bucket", "The 20 topics that upload the most bytes, and the 20 that read the most from the bucket.", "Bps",
          of_tier(rate(TOPICS + "remotecopybytes_total", TOPIC), "uploaded"),
          of_tier(rate(TOPICS + "remotefetchbytes_total", TOPIC), "read")),
    graph("Work on the bucket", "Uploads of segments, reads, deletions of objects, and followers that begin from the bucket.",
          "ops", *work_on_bucket("requests")),
    graph("Errors of the bucket", "The failures of each kind of work on the bucket. The logs of the brokers name the causes.", "ops",
          *work_on_bucket("errors")),
    graph("Problems with the bucket", "The 20 topics with the most replicas whose last work on the bucket has failed.", "short",
          of_tier(TIER + "problem_partitions" + TOPIC)),
]

# A ClusterNode that has left and a Rebalance that waits for approval are not ready, and nothing is wrong with them.
NOT_READY = 'millrace_operator_resources{@,ready="false",kind!~"ClusterNode|Rebalance"}'
RESOURCE = "kind,resource_namespace,resource_name"
OPERATOR = [
    stat("Leaders", "Exactly one operator pod must lead. Without it, lost pods are not replaced.",
         or_zero("sum(millrace_operator_leading{@})"), ONE_IS_GOOD),
    *(stat(f"{kind}s", f"The resources of the kind {kind} that the operator watches.",
           f'sum(millrace_operator_resources{{@,kind="{kind}"}} and on (pod) millrace_operator_namespace_ready{{@}} == 1)')
      for kind in ("CoordinatorEnsemble", "KafkaCluster", "BrokerPool", "KafkaTopic", "KafkaUser")),
    stat("Not ready", "Ensembles, clusters, pools, topics and users that are not ready or are stopped. kubectl get millrace -A shows why.",
         f"sum({NOT_READY} and on (pod) millrace_operator_namespace_ready{{@}} == 1)", ZERO_IS_GOOD),
    stat("Down", "Clusters and ensembles of which no pod serves.",
         "count(millrace_operator_nodes_serving{@} == 0 and millrace_operator_nodes_desired{@} > 0)"
         " or 0 * max(millrace_operator_namespace_ready{@} == 1)", ZERO_IS_GOOD),
    graph("Resources that are not ready", "The resources that are not ready, by kind.", "short", lines(NOT_READY, "kind")),
    graph("Nodes that do not serve", "The 20 clusters and ensembles that lack the most pods.", "short",
          lines("millrace_operator_nodes_desired{@} - millrace_operator_nodes_serving{@}", RESOURCE, top=20)),
    graph("Reconciliations", "How often resources are reconciled. One that ends with an error is retried.", "ops",
          lines(rate("millrace_operator_reconcile_total"), "kind,result")),
    graph("Mean time of a reconciliation", "It includes the time that the API server and the nodes take to answer.", "s",
          lines(mean("millrace_operator_reconcile_duration_seconds"), "kind")),
    graph("Work queue", "Resources that are due (ready), scheduled for later (waiting) or being reconciled (in_work).", "short",
          lines("millrace_operator_queue_keys{@}", "state")),
    graph("Calls of the Kubernetes API", "The operator's requests to the API server, by verb and result.", "reqps",
          lines(rate("millrace_operator_api_requests_total"), "verb,result")),
    graph("Events", "The Kubernetes Events that the operator writes.", "ops", lines(rate("millrace_operator_events_total"))),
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
    stat_width = COLUMNS // sum(panel["type"] == "stat" for panel in panels)
    placed, x, y = [], 0, 0
    for number, panel in enumerate(panels, 1):
        targets = [{**target, "refId": letter, "expr": target["expr"].replace("@", matchers).replace("[]", "[$__rate_interval]")}
                   for letter, target in zip("ABCDEF", panel["targets"])]
        width, height = (stat_width, 4) if panel["type"] == "stat" else (8, 8)
        placed.append({**panel, "id": number, "datasource": SOURCE, "targets": targets,
                       "gridPos": {"w": width, "h": height, "x": x, "y": y}})
        x += width
        if x >= COLUMNS:
            x, y = 0, y + height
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
