# Image of the operator. Nodes whose resource names no image run the same one.
image:
  repository: ghcr.io/millrace/millrace
  tag: ""            # default: the chart's appVersion
  digest: ""         # sha256:…; decides instead of the tag
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Names of the release's objects. Set them at the first install only: the Secret with the operator's key goes by them.
nameOverride: ""
fullnameOverride: ""

# Operators beside the first stand by and take over when it ends.
replicas: 1

# The namespaces to look after; empty: all. With names the operator gets a Role in each, and no cluster-wide right.
watchNamespaces: []
watchNamespace: ""   # one more of them

crds:
  install: true      # the definitions stay when the release is removed: with them would go every cluster

rbac:
  aggregate: true    # the built-in roles view, edit and admin cover the custom resources
  secrets: true      # false: the operator reads no Secret but its own; clusters cannot have TLS or logins

# The first two need the definitions of the Prometheus Operator. labels: those by which Prometheus or Grafana selects such objects.
monitoring:
  podMonitors:
    enabled: false
    labels: {}
    interval: 30s
  alerts:
    enabled: false
    labels: {}
    disabled: []     # names of alerts to leave out
    runbookUrl: ""   # where your people read docs/kubernetes/alerts.md
  dashboards:
    enabled: false
    labels:
      grafana_dashboard: "1"
    annotations: {}
    namespace: ""    # default: that of the release

serviceAccount:
  create: true
  name: ""           # default: the full name of the release
  annotations: {}

resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 256Mi

# Takes the place of the default, which is user 10001. On OpenShift: {runAsNonRoot: true}.
podSecurityContext: {}
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
