{{- define "millrace.name" -}}
{{- $name := default "millrace" .Values.nameOverride | trunc 30 }}
{{- $joined := printf "%s-%s" (.Release.Name | trunc (int (sub 49 (len $name))) | trimSuffix "-") $name }}
{{- default (ternary .Release.Name $joined (contains $name .Release.Name)) .Values.fullnameOverride | trunc 50 | trimSuffix "-" }}
{{- end }}

{{/* Of objects outside the release's namespace: a release of the same name may be in another one. */}}
{{- define "millrace.wideName" -}}
{{ include "millrace.name" . }}-{{ .Release.Namespace }}
{{- end }}

{{/* The namespaces that are looked after, with blanks between them; empty: all. */}}
{{- define "millrace.watched" -}}
{{ append (.Values.watchNamespaces | default list) .Values.watchNamespace | compact | uniq | join " " }}
{{- end }}

{{/* Not empty when the operator may use Secrets. Values of an earlier release do not say. */}}
{{- define "millrace.secrets" -}}
{{ if ne (toString (.Values.rbac).secrets) "false" }}true{{ end }}
{{- end }}

{{- define "millrace.serviceAccount" -}}
{{- if .Values.serviceAccount.create }}{{ default (include "millrace.name" .) .Values.serviceAccount.name }}{{ else }}{{ required "serviceAccount.name is needed when create is false" .Values.serviceAccount.name }}{{ end }}
{{- end }}

{{- define "millrace.image" -}}
{{ .Values.image.repository }}:{{ default .Chart.AppVersion .Values.image.tag }}{{ with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}

{{/* What the pods of the release have in common. */}}
{{- define "millrace.podAccess" -}}
securityContext:
  {{- with .Values.podSecurityContext }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  seccompProfile:
    type: RuntimeDefault
  {{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The label job of all that the release's PodMonitors scrape. */}}
{{- define "millrace.job" -}}
{{ .Release.Namespace }}/{{ include "millrace.name" . }}
{{- end }}

{{/* Takes a list: the root, and labels to add to those of the release. */}}
{{- define "millrace.labelsWith" -}}
{{ merge dict (last . | default dict) (include "millrace.labels" (first .) | fromYaml) | toYaml }}
{{- end }}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: millrace-operator
app.kubernetes.io/instance: {{ toYaml .Release.Name }}
{{- end }}

{{- define "millrace.labels" -}}
{{ include "millrace.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/part-of: millrace
{{- end }}

{{/* What the operator may do with the resources of the namespaces it looks after. */}}
{{- define "millrace.rules" -}}
- apiGroups: [millrace.dev]
  resources: [coordinatorensembles, kafkaclusters, brokerpools, kafkatopics, kafkausers]
  verbs: [get, list, watch]
# Finalizers of topics, users and pools.
- apiGroups: [millrace.dev]
  resources: [kafkatopics, kafkausers, brokerpools]
  verbs: [patch]
- apiGroups: [millrace.dev]
  resources: [clusternodes, rebalances]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [millrace.dev]
  resources: [coordinatorensembles/status, kafkaclusters/status, brokerpools/status, kafkatopics/status, kafkausers/status, clusternodes/status, rebalances/status]
  verbs: [patch]
# Objects of the nodes name their resource as owner and block its foreground deletion.
- apiGroups: [millrace.dev]
  resources: [coordinatorensembles/finalizers, kafkaclusters/finalizers, brokerpools/finalizers]
  verbs: [update]
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [pods/eviction]
  verbs: [create]
- apiGroups: [""]
  resources: [pods/resize]
  verbs: [patch]
- apiGroups: [""]
  resources: [services, configmaps, persistentvolumeclaims]
  verbs: [get, list, watch, create, patch]
# What a removed broker or listener leaves behind. Claims are never deleted.
- apiGroups: [""]
  resources: [services, configmaps]
  verbs: [delete]
{{- if include "millrace.secrets" . }}
# Certificates and passwords.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, list, watch, create, patch, delete]
{{- end }}
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
{{- end }}
