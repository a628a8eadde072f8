{{- $values := (.Values.monitoring).podMonitors }}
{{- if ($values).enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "millrace.name" . }}-nodes
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- include "millrace.labelsWith" (list . $values.labels) | nindent 4 }}
spec:
  namespaceSelector:
    {{- with include "millrace.watched" . }}
    matchNames: {{ splitList " " . | toJson }}
    {{- else }}
    any: true
    {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/managed-by: millrace-operator
  podMetricsEndpoints:
  - port: admin
    interval: {{ $values.interval }}
    relabelings:
    - {targetLabel: job, replacement: {{ include "millrace.job" . }}}
    - {targetLabel: millrace_cluster, sourceLabels: [__meta_kubernetes_pod_label_millrace_dev_cluster]}
    - {targetLabel: millrace_role, sourceLabels: [__meta_kubernetes_pod_label_millrace_dev_role]}
    # The labels that Strimzi's dashboards use.
    - {targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name]}
    - {targetLabel: strimzi_io_cluster, sourceLabels: [millrace_cluster]}
    - {targetLabel: strimzi_io_kind, replacement: Kafka}
    - {targetLabel: strimzi_io_name, sourceLabels: [millrace_role, millrace_cluster], regex: "broker;(.+)", replacement: "${1}-kafka"}
  # Prometheus calls pods by address and sends no credentials, so it verifies no certificate.
  - port: registry
    interval: {{ $values.interval }}
    tlsConfig: {insecureSkipVerify: true}
    relabelings:
    - {targetLabel: __scheme__, sourceLabels: [__meta_kubernetes_pod_annotation_millrace_dev_access], regex: "(https?),.*"}
    - {targetLabel: job, replacement: {{ include "millrace.job" . }}}
    - {targetLabel: millrace_cluster, sourceLabels: [__meta_kubernetes_pod_label_millrace_dev_registry]}
    - {targetLabel: millrace_role, replacement: registry}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "millrace.name" . }}-operator
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- include "millrace.labelsWith" (list . $values.labels) | nindent 4 }}
spec:
  namespaceSelector:
    matchNames: [{{ quote .Release.Namespace }}]
  selector:
    matchLabels:
      {{- include "millrace.selector" . | nindent 6 }}
  podMetricsEndpoints:
  - port: admin
    interval: {{ $values.interval }}
    relabelings:
    - {targetLabel: job, replacement: {{ include "millrace.job" . }}}
    - {targetLabel: millrace_cluster, replacement: {{ quote .Release.Name }}}
    - {targetLabel: millrace_role, replacement: operator}
{{- end }}
