{{- $values := (.Values.monitoring).alerts }}
{{- if ($values).enabled }}
{{- if not (.Values.monitoring.podMonitors).enabled }}
{{- fail "monitoring.alerts needs monitoring.podMonitors.enabled=true: the rules select by the labels that those set" }}
{{- end }}
{{- $scoped := printf "{job=%q,millrace_role" (include "millrace.job" .) }}
{{- $unknown := $values.disabled }}
{{- $rules := list }}
{{- range $rule := (first (.Files.Get "files/alerts.yaml" | fromYaml).groups).rules }}
  {{- $_ := set $rule "expr" (replace "{millrace_role" $scoped $rule.expr) }}
  {{- with $values.runbookUrl }}
    {{- $_ := set $rule.annotations "runbook_url" (printf "%s#%s" . (lower $rule.alert)) }}
  {{- end }}
  {{- if has $rule.alert $values.disabled }}
    {{- $unknown = without $unknown $rule.alert }}
  {{- else }}
    {{- $rules = append $rules $rule }}
  {{- end }}
{{- end }}
{{- with $unknown }}
{{- fail (printf "monitoring.alerts.disabled: files/alerts.yaml has no alert %s" (join ", " .)) }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "millrace.name" . | toYaml }}
  namespace: {{ toYaml .Release.Namespace }}
  labels:
    {{- include "millrace.labelsWith" (list . $values.labels) | nindent 4 }}
spec:
  groups:
  - name: millrace
    rules:
    {{- toYaml $rules | nindent 4 }}
{{- end }}
