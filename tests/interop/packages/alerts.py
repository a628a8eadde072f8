#!/usr/bin/env python3
"""Every alert is silent on healthy series and fires on faulty ones (promtool test rules), and has its section in the documentation.
monitoring.py shows that a real cluster has these series.
"""
import json
import pathlib
import re
import tempfile

import yaml

from harness.kafka_servers import require
from harness.manifests.helm_chart import CHART, run
from harness.paths import ROOT

RULES = CHART / "files" / "alerts.yaml"
DESIRED, SERVING, LISTED, NOT_READY, EXPIRY = ("millrace_operator_" + name for name in (
    "nodes_desired", "nodes_serving", "namespace_ready", "resource_not_ready", "certificate_expiry_timestamp_seconds"))
TIER_LAG, READ_ERRORS = "millrace_broker_tier_max_lag_segments", "kafka_server_brokertopicmetrics_remotefetcherrors_total"
AGE, AGE_UNKNOWN, INTERVAL = ("millrace_backup_" + name for name in ("age_seconds", "age_unknown", "interval_seconds"))
LATE, REQUESTS = "millrace_broker_link_topic_late_records", "millrace_registry_requests_total"
BLOCKED = "millrace_operator_capacity_blocked"
DAY = 86400
# Alert: (role, {metric: healthy value}, {metric: faulty value}). "0+5" starts at 0 and grows by 5 a minute.
CASES = {
    "ClusterDown": ("operator", {DESIRED: 3, SERVING: 3}, {SERVING: 0}),
    "EnsembleDown": ("operator", {DESIRED: 3, SERVING: 3}, {SERVING: 0}),
    "RegistryDown": ("operator", {DESIRED: 2, SERVING: 2}, {SERVING: 0}),
    "RegistryTopicUnsafe": ("registry", {"millrace_registry_topic_healthy": 1}, {"millrace_registry_topic_healthy": 0}),
    "RegistryFails": ("registry", {"millrace_registry_writer_missing": 0, REQUESTS: 3}, {REQUESTS: "0+1"}),
    "NodesMissing": ("operator", {DESIRED: 3, SERVING: 3}, {SERVING: 2}),
    "NamespaceUnread": ("operator", {LISTED: 1}, {LISTED: 0}),
    "CertificateExpiring": ("operator", {EXPIRY: 15 * DAY}, {EXPIRY: 13 * DAY}),
    "CertificateExpiresToday": ("operator", {EXPIRY: 15 * DAY}, {EXPIRY: 0}),
    "PodDown": ("broker", {"up": 1}, {"up": 0}),
    "FileDescriptorsLow": ("broker", {"process_open_fds": 79, "process_max_fds": 100}, {"process_open_fds": 81}),
    "EnsembleWithoutLeader": ("coordinator", {"leader_uptime": "1+60000"}, {"leader_uptime": 0}),
    "EnsembleDegraded": ("coordinator", {"leader_uptime": 1, "quorum_size": 3, "synced_followers": 2}, {"synced_followers": 1}),
    "EnsembleBackupFails": ("coordinator", {"millrace_coordinator_backup_failing": 0}, {"millrace_coordinator_backup_failing": 1}),
    "CoordinatorSlowDisk": ("coordinator", {"fsynctime_count": "0+10", "fsynctime_sum": "0+900"}, {"fsynctime_sum": "0+1100"}),
    "DiskFilling": ("broker", {"millrace_broker_log_directory_size_bytes": 85, "millrace_broker_log_directory_usable_bytes": 16},
                    {"millrace_broker_log_directory_usable_bytes": 14}),
    "ConsumerStalled": ("broker", {"kafka_consumergroup_members": 1, "kafka_consumergroup_lag": 50,
                                   "kafka_consumergroup_current_offset": "0+5"}, {"kafka_consumergroup_current_offset": 7}),
    "BackupTooOld": ("broker", {AGE: 900, AGE_UNKNOWN: 0, INTERVAL: 600}, {AGE: 901}),
    "OperatorWithoutLeader": ("operator", {"millrace_operator_leading": 1, LISTED: 1}, {"millrace_operator_leading": 0}),
    "ResourceNotReady": ("operator", {NOT_READY: "_"}, {NOT_READY: 1}),
    "VolumeCannotGrow": ("operator", {BLOCKED: "_"}, {BLOCKED: 1}),
    "PoolCannotScale": ("operator", {BLOCKED: "_"}, {BLOCKED: 1}),
    **{alert: ("broker", {metric: healthy}, {metric: faulty}) for alert, metric, healthy, faulty in (
        ("ControllerCount", "kafka_controller_kafkacontroller_activecontrollercount", 1, 0),
        ("OfflinePartitions", "kafka_controller_kafkacontroller_offlinepartitionscount", 0, 1),
        ("UnderMinIsr", "kafka_server_replicamanager_underminisrpartitioncount", 0, 1),
        ("UnderReplicated", "kafka_server_replicamanager_underreplicatedpartitions", 0, 1),
        ("UncleanElection", "kafka_controller_controllerstats_uncleanleaderelections_total", 3, "0+1"),
        ("LogDirectoryOffline", "kafka_log_logmanager_offlinelogdirectorycount", 0, 1),
        ("SegmentDamaged", "millrace_broker_log_damage_position_bytes", "_", 0),
        ("SegmentRepaired", "millrace_broker_log_repaired_segments_total", 3, "0+1"),
        ("DiskFull", "millrace_broker_log_directory_full", 0, 1),
        ("DiskHanging", "millrace_broker_log_directory_oldest_write_seconds", 10, 11),
        ("ScrubOverdue", "millrace_broker_log_scrub_overdue", 0, 1),
        ("LeaderLacksRecords", "millrace_broker_replica_kept_records", 0, 1),
        ("StrayLogs", "millrace_broker_log_directory_stray_logs", 0, 1),
        ("DeadLettersWaiting", "millrace_broker_share_records_archiving", 0, 1),
        ("RetentionHeld", "millrace_broker_retention_hold", 0, 1),
        ("CompactionFails", "kafka_log_logcleanermanager_uncleanable_partitions_count", 0, 1),
        ("LinkLagging", "millrace_broker_link_topic_lag_seconds", 60, 61),
        ("LinkLagUnknown", "millrace_broker_link_lag_unknown", 0, 1),
        ("LinkStopped", "millrace_broker_link_stopped_partitions", 0, 1),
        ("LinkCopyingFails", "millrace_broker_link_problems", 0, 1),
        ("LinkWritesAtSource", LATE, 0, 1),
        ("UploadsBehind", TIER_LAG, 2, 3),
        ("BucketFails", "millrace_broker_tier_problem_partitions", 0, 1),
        ("ClockDoubted", "millrace_broker_clock_doubted", 0, 1),
        ("BucketUnusable", "millrace_broker_tier_bucket_failing", 0, 1),
        ("TieredObjectsExpire", "millrace_broker_tier_bucket_expires_objects", 0, 1),
        ("RemoteReadsFail", READ_ERRORS, 3, "0+1"),
        ("BackupProblem", "millrace_backup_problem", 0, 1),
        ("BackupWarning", "millrace_backup_warnings", 0, 1),
        ("BackupConflict", "millrace_backup_conflict", 0, 1),
        ("RestoreUnconfirmed", "millrace_backup_restore_unconfirmed", 0, 1),
        ("BrokerBusy", "millrace_broker_loop_cpu_seconds_total", "0+50", "0+58"))},
}
OF_PARTITION = 'consumergroup="g",topic="t",partition="0"'
LABELS = {NOT_READY: 'kind="KafkaUser"', "kafka_consumergroup_members": 'consumergroup="g"',
          "kafka_consumergroup_lag": OF_PARTITION, "kafka_consumergroup_current_offset": OF_PARTITION,
          TIER_LAG: 'topic="t"', READ_ERRORS: 'topic="t"', LATE: 'state="promoted"', REQUESTS: 'status="503"'}


# These also hold when a weightier alert of the same series does.
IMPLIED = {"NodesMissing": 4, "CertificateExpiring": 2}


def labels_of(alert, metric):
    kind = {"ClusterDown": 'kind="KafkaCluster"', "EnsembleDown": 'kind="CoordinatorEnsemble"',
            "VolumeCannotGrow": 'what="volume"', "PoolCannotScale": 'what="brokers"',
            "RegistryDown": 'kind="Registry"'}.get(alert, LABELS.get(metric, ""))
    return f'resource_name="{alert}",watched_namespace="{alert}",{kind}' if metric.startswith("millrace_operator_") else kind


def scenario(is_faulty):
    """Each alert has a cluster of its name, so one that fires for another one's series is noticed."""
    series = [{"series": f'{metric}{{millrace_role="{role}",millrace_cluster="{alert}",namespace="n",pod="p",{labels_of(alert, metric)}}}',
               "values": f"{value}x40" if isinstance(value, str) else f"{value}+0x40"}
              for alert, (role, healthy, faulty) in CASES.items() for metric, value in (healthy | (faulty if is_faulty else {})).items()]
    firing = [{"labels": f'{{alertname="Millrace{alert}"}}', "value": IMPLIED.get(alert, 1)} for alert in CASES if is_faulty]
    return {"interval": "1m", "input_series": series,
            "promql_expr_test": [{"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "35m", "exp_samples": firing}]}


def of_operator(metric, values, kind="", name="", more=""):
    resource = f'kind="{kind}",resource_namespace="shop",resource_name="{name}"' if kind else ""
    return {"series": f'{metric}{{millrace_role="operator",millrace_cluster="release",namespace="ops",{resource}{more}}}', "values": values}


def firing_alert(name, minute, *alerts):
    """Each alert is its labels and its summary."""
    return {"alertname": "Millrace" + name, "eval_time": f"{minute}m",
            "exp_alerts": [{"exp_labels": {"namespace": "shop", **labels}, "exp_annotations": {"summary": text}} for labels, text in alerts]}


def all_pods_gone(operator):
    """The series of all brokers and coordinators end at minute 6. The operator reports that, or is gone too, or they were deleted."""
    series, tests = [] if operator == "gone" else [of_operator(LISTED, "1+0x40")], []
    for alert, kind, role, name, summary in (("ClusterDown", "KafkaCluster", "broker", "demo", "No broker of the Kafka cluster"),
                                             ("EnsembleDown", "CoordinatorEnsemble", "coordinator", "zoo", "No member of the ensemble")):
        series.append({"series": f'up{{millrace_role="{role}",namespace="shop",millrace_cluster="{name}"}}', "values": "1+0x5 stale"})
        series += [of_operator(metric, "3+0x5 " + (later if operator == "reports" else "stale"), kind, name)
                   for metric, later in ((DESIRED, "3+0x35"), (SERVING, "0+0x35"))]
        alerts = [] if operator == "deleted" else [({"severity": "critical", "millrace_cluster": name}, f"{summary} shop/{name} serves.")]
        tests += [firing_alert(alert, 7), firing_alert(alert, 9, *alerts), firing_alert(alert, 30, *alerts)]
    return {"name": operator, "interval": "1m", "input_series": series, "alert_rule_test": tests}


def named_resources():
    """Alerts from the operator's series have the namespace and the name of the resource, and not those of the operator."""
    user = {"kind": "KafkaUser", "resource_name": "alice"}
    series = [of_operator(NOT_READY, "1+0x40", "KafkaUser", "alice"), of_operator(NOT_READY, "1+0x40", "ClusterNode", "left"),
              of_operator(EXPIRY, "1800+0x40", "KafkaUser", "alice", ',certificate="user.crt"')]
    expiry = {"severity": "critical", "certificate": "user.crt", **user}
    return {"interval": "1m", "input_series": series, "alert_rule_test": [
        firing_alert("ResourceNotReady", 35, ({"severity": "warning", **user}, "The KafkaUser shop/alice is not ready.")),
        firing_alert("CertificateExpiresToday", 20, (expiry, "user.crt of the KafkaUser shop/alice expires in 10m 0s.")),
        firing_alert("CertificateExpiresToday", 35, (expiry, "user.crt of the KafkaUser shop/alice has expired."))]}


def link_of_two_controllers():
    """The controller changes at minute 6, which does not restart the delay of an alert."""
    def reported(metric, value, labels):
        own = f'millrace_role="broker",namespace="shop",millrace_cluster="demo",link="old",{labels}'
        return [{"series": f'millrace_broker_link_{metric}{{pod="{pod}",{own}}}', "values": values}
                for pod, values in (("a", f"{value}+0x5 stale"), ("b", f"_x6 {value}+0x30"))]

    link = {"severity": "warning", "millrace_cluster": "demo", "link": "old"}
    series = [*reported("topic_lag_seconds", 90, 'topic="t"'), *reported("problems", 1, 'kind="groups"'),
              *reported("problems", 0, 'kind="acls"')]
    return {"interval": "1m", "input_series": series, "alert_rule_test": [
        firing_alert("LinkLagging", 9), firing_alert("LinkLagging", 11, (link, "The link old of shop/demo is 1m 30s behind.")),
        firing_alert("LinkCopyingFails", 11, ({**link, "kind": "groups"}, "The link old of shop/demo has a problem of the kind groups."))]}


def bucket_of_two_leaders():
    """The leader changes at minute 3. The total of a broker, which has no topic, is not counted twice."""
    def reported(metric, value):
        own = 'millrace_role="broker",namespace="shop",millrace_cluster="demo"'
        return [{"series": f'{metric}{{pod="{pod}",{own},{topic}}}', "values": values} for topic in ("", 'topic="t"')
                for pod, values in (("a", f"{value}+0x2 0+0x30"), ("b", f"0+0x2 {value}+0x30"))]

    cluster = {"severity": "warning", "millrace_cluster": "demo"}
    series = [*reported(TIER_LAG, 7), *reported("millrace_broker_tier_problem_partitions", 2)]
    return {"interval": "1m", "input_series": series, "alert_rule_test": [
        firing_alert("BucketFails", 4),
        firing_alert("BucketFails", 6, (cluster, "2 replicas of shop/demo have a problem with the bucket.")),
        firing_alert("UploadsBehind", 14),
        firing_alert("UploadsBehind", 16, ({**cluster, "topic": "t"}, "A partition of t in shop/demo has 7 segments to upload."))]}


def backup_of_two_controllers():
    """The backup of "new" never has a whole cut. That of "old" is overdue, and from minute 3 on the next controller knows of no cut."""
    def reported(metric, cluster, pod, values):
        return {"series": f'{metric}{{millrace_role="broker",namespace="shop",millrace_cluster="{cluster}",pod="{pod}"}}', "values": values}

    series = [reported(AGE_UNKNOWN, "new", "a", "1+0x30"), reported(INTERVAL, "new", "a", "10+0x30"),
              *(reported(metric, "old", "a", f"{value}+0x2 stale") for metric, value in ((AGE, 400), (AGE_UNKNOWN, 0), (INTERVAL, 10))),
              reported(AGE_UNKNOWN, "old", "b", "_x3 1+0x30")]
    both = [({"severity": "warning", "millrace_cluster": name}, f"The backup of shop/{name} has no recent whole cut.") for name in ("new", "old")]
    return {"interval": "1m", "input_series": series,
            "alert_rule_test": [firing_alert("BackupTooOld", 4), firing_alert("BackupTooOld", 6, *both)]}


def main():
    alerts = [rule["alert"] for rule in yaml.safe_load(RULES.read_text())["groups"][0]["rules"]]
    assert sorted(alerts) == sorted("Millrace" + alert for alert in CASES), "every alert needs a case here"
    assert re.findall(r"(?m)^## (.*)$", (ROOT / "docs/kubernetes/alerts.md").read_text()) == alerts, "every alert needs its section"
    run("promtool", "check", "rules", RULES)
    with tempfile.TemporaryDirectory(prefix="alerts-") as folder:
        tests = pathlib.Path(folder) / "tests.yaml"
        groups = [scenario(False), scenario(True), *map(all_pods_gone, ("reports", "gone", "deleted")), named_resources(),
                  link_of_two_controllers(), bucket_of_two_leaders(), backup_of_two_controllers()]
        tests.write_text(json.dumps({"rule_files": [str(RULES)], "tests": groups}))
        run("promtool", "test", "rules", tests)
    print(f"alerts: {len(alerts)} fire when they should")


if __name__ == "__main__":
    require("promtool")
    main()
