# Prometheus rules; docs/kubernetes/alerts.md says what to do about each alert. The chart limits an expression to its release by
# adding a job in front of each millrace_role matcher.
groups:
- name: millrace
  rules:
  # A missing pod is no target, so these two ask the operator. While no operator reports, they compare with the targets of the last hour.
  - alert: MillraceClusterDown
    expr: |-
      max by (namespace, millrace_cluster) (label_replace(label_replace(
        millrace_operator_nodes_desired{millrace_role="operator",kind="KafkaCluster"} > 0 and millrace_operator_nodes_serving == 0,
        "namespace", "$1", "resource_namespace", "(.+)"), "millrace_cluster", "$1", "resource_name", "(.+)"))
      or (
        max by (namespace, millrace_cluster) (present_over_time(up{millrace_role="broker"}[1h]))
          unless on (namespace, millrace_cluster) up{millrace_role="broker"} == 1
          unless on () millrace_operator_namespace_ready{millrace_role="operator"} == 1
      )
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "No broker of the Kafka cluster {{ $labels.namespace }}/{{ $labels.millrace_cluster }} serves."
  - alert: MillraceEnsembleDown
    expr: |-
      max by (namespace, millrace_cluster) (label_replace(label_replace(
        millrace_operator_nodes_desired{millrace_role="operator",kind="CoordinatorEnsemble"} > 0 and millrace_operator_nodes_serving == 0,
        "namespace", "$1", "resource_namespace", "(.+)"), "millrace_cluster", "$1", "resource_name", "(.+)"))
      or (
        max by (namespace, millrace_cluster) (present_over_time(up{millrace_role="coordinator"}[1h]))
          unless on (namespace, millrace_cluster) up{millrace_role="coordinator"} == 1
          unless on () millrace_operator_namespace_ready{millrace_role="operator"} == 1
      )
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "No member of the ensemble {{ $labels.namespace }}/{{ $labels.millrace_cluster }} serves."
  - alert: MillraceNodesMissing
    expr: |-
      max by (namespace, millrace_cluster, kind) (label_replace(label_replace(
        millrace_operator_nodes_desired{millrace_role="operator"} - millrace_operator_nodes_serving > 0,
        "namespace", "$1", "resource_namespace", "(.+)"), "millrace_cluster", "$1", "resource_name", "(.+)"))
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} pods of the {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.millrace_cluster }} do not serve."
  - alert: MillracePodDown
    expr: up{millrace_role=~"broker|coordinator|operator"} == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }} cannot be scraped."
  - alert: MillraceFileDescriptorsLow
    expr: process_open_fds{millrace_role=~".+"} / process_max_fds > 0.8
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }} uses {{ $value | humanizePercentage }} of its file descriptors."
  - alert: MillraceEnsembleWithoutLeader
    expr: max by (namespace, millrace_cluster) (leader_uptime{millrace_role="coordinator"}) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "The ensemble {{ $labels.namespace }}/{{ $labels.millrace_cluster }} has no leader."
  - alert: MillraceEnsembleDegraded
    expr: synced_followers{millrace_role="coordinator"} + 1 < quorum_size and leader_uptime > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "A member of the ensemble {{ $labels.namespace }}/{{ $labels.millrace_cluster }} is not in sync."
  - alert: MillraceCoordinatorSlowDisk
    expr: rate(fsynctime_sum{millrace_role="coordinator"}[5m]) / rate(fsynctime_count[5m]) > 100
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "A sync takes {{ $value | humanize }} ms on {{ $labels.namespace }}/{{ $labels.pod }}."
  - alert: MillraceControllerCount
    expr: sum by (namespace, millrace_cluster) (kafka_controller_kafkacontroller_activecontrollercount{millrace_role="broker"}) != 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.millrace_cluster }} has {{ $value }} controllers."
  - alert: MillraceOfflinePartitions
    expr: max by (namespace, millrace_cluster) (kafka_controller_kafkacontroller_offlinepartitionscount{millrace_role="broker"}) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $value }} partitions of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} have no leader."
  - alert: MillraceUnderMinIsr
    expr: sum by (namespace, millrace_cluster) (kafka_server_replicamanager_underminisrpartitioncount{millrace_role="broker"}) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $value }} partitions of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} refuse writes with acks=all."
  - alert: MillraceUnderReplicated
    expr: sum by (namespace, millrace_cluster) (kafka_server_replicamanager_underreplicatedpartitions{millrace_role="broker"}) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} partitions of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} have replicas out of sync."
  - alert: MillraceUncleanElection
    expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total{millrace_role="broker"}[15m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "A replica out of sync became a leader in {{ $labels.namespace }}/{{ $labels.millrace_cluster }}; records may be lost."
  - alert: MillraceLogDirectoryOffline
    expr: kafka_log_logmanager_offlinelogdirectorycount{millrace_role="broker"} > 0
    labels: {severity: critical}
    annotations:
      summary: "A log directory of {{ $labels.namespace }}/{{ $labels.pod }} has failed."
  - alert: MillraceSegmentDamaged
    expr: millrace_broker_log_damage_position_bytes{millrace_role="broker"} >= 0
    labels: {severity: critical}
    annotations:
      summary: '{{ $labels.file }} of {{ $labels.namespace }}/{{ $labels.pod }} is damaged at position {{ $value | printf "%.0f" }}.'
  - alert: MillraceSegmentRepaired
    expr: increase(millrace_broker_log_repaired_segments_total{millrace_role="broker"}[15m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }} has repaired a damaged segment; its disk may be failing."
  - alert: MillraceDiskFilling
    expr: |-
      millrace_broker_log_directory_usable_bytes{millrace_role="broker"}
        / (millrace_broker_log_directory_usable_bytes + millrace_broker_log_directory_size_bytes) < 0.15
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }} has {{ $value | humanizePercentage }} left in {{ $labels.directory }}."
  - alert: MillraceDiskFull
    expr: millrace_broker_log_directory_full{millrace_role="broker"} > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.directory }} of {{ $labels.namespace }}/{{ $labels.pod }} is full and takes no records."
  - alert: MillraceDiskHanging
    expr: millrace_broker_log_directory_oldest_write_seconds{millrace_role="broker"} > 10
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "A write to {{ $labels.directory }} of {{ $labels.namespace }}/{{ $labels.pod }} does not return."
  - alert: MillraceScrubOverdue
    expr: millrace_broker_log_scrub_overdue{millrace_role="broker"} > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.directory }} of {{ $labels.namespace }}/{{ $labels.pod }} was not verified within the scrub interval."
  - alert: MillraceLeaderLacksRecords
    expr: millrace_broker_replica_kept_records{millrace_role="broker"} > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }} has committed records that their leader lacks."
  - alert: MillraceStrayLogs
    expr: |-
      millrace_broker_log_directory_stray_logs{millrace_role="broker"} > 0
        or millrace_broker_log_directory_unassigned_logs{millrace_role="broker"} > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }} keeps {{ $value }} logs in {{ $labels.directory }} that no client can read."
  - alert: MillraceDeadLettersWaiting
    expr: millrace_broker_share_records_archiving{millrace_role="broker"} > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} records of queues on {{ $labels.namespace }}/{{ $labels.pod }} wait for their dead letters."
  - alert: MillraceRetentionHeld
    expr: millrace_broker_retention_hold{millrace_role="broker"} > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "Retention and compaction on {{ $labels.namespace }}/{{ $labels.pod }} wait for a confirmation, and its disks fill meanwhile."
  - alert: MillraceCompactionFails
    expr: kafka_log_logcleanermanager_uncleanable_partitions_count{millrace_role="broker"} > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }} cannot compact {{ $value }} logs."
  - alert: MillraceBrokerBusy
    expr: rate(millrace_broker_loop_cpu_seconds_total{millrace_role="broker"}[5m]) > 0.9
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The event loop of {{ $labels.namespace }}/{{ $labels.pod }} is saturated."
  - alert: MillraceConsumerStalled
    expr: |-
      count by (namespace, millrace_cluster, consumergroup, topic) (
        kafka_consumergroup_lag{millrace_role="broker"} > 1 and changes(kafka_consumergroup_current_offset[5m]) == 0
      ) and on (namespace, millrace_cluster, consumergroup) kafka_consumergroup_members > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The group {{ $labels.consumergroup }} of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} makes no progress in {{ $labels.topic }}."
  # The controller reports links. These five leave out its pod, so that they go on when another broker takes over.
  - alert: MillraceLinkLagging
    expr: max by (namespace, millrace_cluster, link) (millrace_broker_link_topic_lag_seconds{millrace_role="broker"}) > 60
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The link {{ $labels.link }} of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} is {{ $value | humanizeDuration }} behind."
  - alert: MillraceLinkLagUnknown
    expr: max by (namespace, millrace_cluster, link) (millrace_broker_link_lag_unknown{millrace_role="broker"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The lag of the link {{ $labels.link }} of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} is unknown."
  - alert: MillraceLinkStopped
    expr: max by (namespace, millrace_cluster, link) (millrace_broker_link_stopped_partitions{millrace_role="broker"}) > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} partitions of the link {{ $labels.link }} of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} have stopped."
  - alert: MillraceLinkCopyingFails
    expr: max by (namespace, millrace_cluster, link, kind) (millrace_broker_link_problems{millrace_role="broker",kind!="differences"}) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The link {{ $labels.link }} of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} has a problem of the kind {{ $labels.kind }}."
  - alert: MillraceLinkWritesAtSource
    expr: max by (namespace, millrace_cluster, link, topic) (millrace_broker_link_topic_late_records{millrace_role="broker",state="promoted"}) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "{{ $value }} records of {{ $labels.topic }} went to the old site after its promotion in {{ $labels.namespace }}/{{ $labels.millrace_cluster }}."
  - alert: MillraceRegistryDown
    expr: |-
      max by (namespace, millrace_cluster) (label_replace(label_replace(
        millrace_operator_nodes_desired{millrace_role="operator",kind="Registry"} > 0 and millrace_operator_nodes_serving == 0,
        "namespace", "$1", "resource_namespace", "(.+)"), "millrace_cluster", "$1", "resource_name", "(.+)"))
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "No pod of the schema registry of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} serves."
  - alert: MillraceRegistryTopicUnsafe
    expr: min by (namespace, millrace_cluster) (millrace_registry_topic_healthy{millrace_role="registry"}) == 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: "The topic with the schemas of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} is unreadable, deleted or not compacted."
  - alert: MillraceRegistryFails
    expr: |-
      max by (namespace, millrace_cluster) (millrace_registry_writer_missing{millrace_role="registry"}) > 0
      or sum by (namespace, millrace_cluster) (rate(millrace_registry_requests_total{millrace_role="registry",status=~"5.."}[5m])) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The schema registry of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} has no writer, or fails requests."
  # The next three leave out the pod, so that they go on when a partition gets another leader.
  - alert: MillraceUploadsBehind
    expr: max by (namespace, millrace_cluster, topic) (millrace_broker_tier_max_lag_segments{millrace_role="broker",topic!=""}) > 2
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "A partition of {{ $labels.topic }} in {{ $labels.namespace }}/{{ $labels.millrace_cluster }} has {{ $value }} segments to upload."
  - alert: MillraceBucketFails
    expr: sum by (namespace, millrace_cluster) (millrace_broker_tier_problem_partitions{millrace_role="broker",topic=""}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $value }} replicas of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} have a problem with the bucket."
  - alert: MillraceClockDoubted
    expr: millrace_broker_clock_doubted{millrace_role="broker"} > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The clock of {{ $labels.namespace }}/{{ $labels.pod }} is in doubt, which holds or delays expiry."
  - alert: MillraceBucketUnusable
    expr: millrace_broker_tier_bucket_failing{millrace_role="broker"} > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The requests of {{ $labels.namespace }}/{{ $labels.pod }} to the bucket fail."
  - alert: MillraceTieredObjectsExpire
    expr: millrace_broker_tier_bucket_expires_objects{millrace_role="broker"} > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.namespace }}/{{ $labels.pod }} has found a rule of the bucket that expires objects."
  - alert: MillraceRemoteReadsFail
    expr: >-
      sum by (namespace, millrace_cluster, topic)
      (rate(kafka_server_brokertopicmetrics_remotefetcherrors_total{millrace_role="broker",topic!=""}[5m])) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Consumers cannot read {{ $labels.topic }} of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} from the bucket."
  # The controller reports the next three. They leave out the pod, so that they go on when the controller changes.
  - alert: MillraceBackupTooOld
    expr: |-
      max by (namespace, millrace_cluster) (
        millrace_backup_age_seconds{millrace_role="broker"} > millrace_backup_interval_seconds{millrace_role="broker"} + 300
        or millrace_backup_age_unknown{millrace_role="broker"} > 0)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The backup of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} has no recent whole cut."
  - alert: MillraceBackupProblem
    expr: max by (namespace, millrace_cluster) (millrace_backup_problem{millrace_role="broker"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The backup of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} has a problem, and may not be restorable."
  - alert: MillraceBackupWarning
    expr: max by (namespace, millrace_cluster) (millrace_backup_warnings{millrace_role="broker"}) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The backup of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} may not restore all of its window."
  - alert: MillraceBackupConflict
    expr: max by (namespace, millrace_cluster) (millrace_backup_conflict{millrace_role="broker"}) > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "The backup of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} has stopped, because another cluster has written to it."
  - alert: MillraceRestoreUnconfirmed
    expr: max by (namespace, millrace_cluster) (millrace_backup_restore_unconfirmed{millrace_role="broker"}) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "The restore of {{ $labels.namespace }}/{{ $labels.millrace_cluster }} waits for a confirmation, and its disks fill meanwhile."
  - alert: MillraceEnsembleBackupFails
    expr: max by (namespace, millrace_cluster) (millrace_coordinator_backup_failing{millrace_role="coordinator"}) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The ensemble {{ $labels.namespace }}/{{ $labels.millrace_cluster }} cannot upload its snapshots."
  - alert: MillraceOperatorWithoutLeader
    expr: absent(millrace_operator_leading{millrace_role="operator"} == 1)
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "No operator is acting."
  - alert: MillraceNamespaceUnread
    expr: max by (watched_namespace) (millrace_operator_namespace_ready{millrace_role="operator"}) == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "The operator cannot list the resources of the namespace {{ $labels.watched_namespace }}."
  - alert: MillraceResourceNotReady
    expr: |-
      max by (namespace, kind, resource_name) (label_replace(
        millrace_operator_resource_not_ready{millrace_role="operator",kind=~"CoordinatorEnsemble|KafkaCluster|BrokerPool|ClusterLink|KafkaTopic|KafkaUser|KafkaSchema"},
        "namespace", "$1", "resource_namespace", "(.+)"))
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "The {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.resource_name }} is not ready."
  - alert: MillraceVolumeCannotGrow
    expr: |-
      max by (namespace, resource_name) (label_replace(
        millrace_operator_capacity_blocked{millrace_role="operator",what="volume"}, "namespace", "$1", "resource_namespace", "(.+)")) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "A volume of the BrokerPool {{ $labels.namespace }}/{{ $labels.resource_name }} cannot grow."
  - alert: MillracePoolCannotScale
    expr: |-
      max by (namespace, resource_name) (label_replace(
        millrace_operator_capacity_blocked{millrace_role="operator",what="brokers"}, "namespace", "$1", "resource_namespace", "(.+)")) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "The BrokerPool {{ $labels.namespace }}/{{ $labels.resource_name }} cannot scale."
  - alert: MillraceCertificateExpiring
    expr: |-
      min by (namespace, kind, resource_name, certificate) (label_replace(
        millrace_operator_certificate_expiry_timestamp_seconds{millrace_role="operator"},
        "namespace", "$1", "resource_namespace", "(.+)")) - time() < 14 * 86400
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $labels.certificate }} of the {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.resource_name }}
        {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}.
  - alert: MillraceCertificateExpiresToday
    expr: |-
      min by (namespace, kind, resource_name, certificate) (label_replace(
        millrace_operator_certificate_expiry_timestamp_seconds{millrace_role="operator"},
        "namespace", "$1", "resource_namespace", "(.+)")) - time() < 86400
    for: 15m
    labels: {severity: critical}
    annotations:
      summary: >-
        {{ $labels.certificate }} of the {{ $labels.kind }} {{ $labels.namespace }}/{{ $labels.resource_name }}
        {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}.
