{{- $values := (.Values.monitoring).dashboards }}
{{- if ($values).enabled }}
{{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "millrace.wideName" $ }}-dashboard-{{ base $path | trimPrefix "millrace-" | trimSuffix ".json" }}
  namespace: {{ default $.Release.Namespace $values.namespace | toYaml }}
  labels:
    {{- include "millrace.labelsWith" (list $ $values.labels) | nindent 4 }}
  {{- with $values.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  {{- ($.Files.Glob $path).AsConfig | nindent 2 }}
{{- end }}
{{- end }}
