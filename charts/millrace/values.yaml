# The image of the operator, and of new clusters and ensembles that do not set spec.image.
# No image is published: build one with make image, push it to your registry, and set the repository.
image:
  repository: ghcr.io/millrace/millrace
  tag: ""            # Defaults to the chart's appVersion.
  digest: ""         # A digest (sha256:…) overrides the tag.
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Override the names of the release's objects. Set them only at the first install, because they also name the Secret with the operator's key.
nameOverride: ""
fullnameOverride: ""

# The number of operator pods. One is active, and the others stand by to take over.
replicas: 1

# The namespaces to watch. The operator gets a Role in each and no cluster-wide permissions. If empty, it watches all namespaces.
watchNamespaces: []
watchNamespace: ""   # One more namespace to watch.

crds:
  install: true      # The CRDs stay when the release is removed, because deleting them would delete every cluster.

rbac:
  aggregate: true    # Extends the built-in roles view, edit and admin to the custom resources.
  secrets: true      # If false, the operator can read only its own Secret, and clusters cannot use TLS or authentication.
  nodes: null        # Whether the operator may read Nodes and PersistentVolumes. Defaults to true, unless watchNamespaces is set.
  routes: null       # Whether it may create Ingresses, TLSRoutes and OpenShift Routes. Defaults to true, unless watchNamespaces is set.

clusterDomain: cluster.local   # The DNS domain of the Kubernetes cluster, for the names in certificates.

networkPolicies:
  enabled: true      # If false, the operator creates no NetworkPolicies and deletes those that it has created.

# podMonitors and alerts need the CRDs of the Prometheus Operator. Set labels to what your Prometheus or Grafana selects.
monitoring:
  podMonitors:
    enabled: false
    labels: {}
    interval: 30s
  alerts:
    enabled: false
    labels: {}
    disabled: []     # The names of alerts to leave out.
    runbookUrl: ""   # The URL at which you publish docs/kubernetes/alerts.md.
  dashboards:
    enabled: false
    labels:
      grafana_dashboard: "1"
    annotations: {}
    namespace: ""    # Defaults to the release's namespace.

serviceAccount:
  create: true
  name: ""           # Defaults to the release's full name.
  annotations: {}

resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 256Mi

# Auto runs all pods as user 10001, except on OpenShift, which assigns user ids itself. Fixed and Platform choose one of the two.
userIds: Auto
# Merged with the default: runAsNonRoot, user and group 10001, and the seccomp profile RuntimeDefault.
podSecurityContext: {}
commonLabels: {}     # Labels for every object of the release.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []  # A constraint without a labelSelector selects the operator's pods.
priorityClassName: ""
extraEnvs: []        # More environment variables for the operator, as in a container's env.

# A ZooKeeper ensemble in the release's namespace. It stays, with its data, when the release is removed.
ensemble:
  enabled: false
  name: ""           # Defaults to RELEASE-zookeeper.
  spec: {}           # The spec of the CoordinatorEnsemble. The default has three members.

# A Kafka cluster in the release's namespace. It also stays. It creates the ensemble above unless its spec names another.
cluster:
  enabled: false
  name: ""           # Defaults to RELEASE-kafka.
  spec: {}           # The spec of the KafkaCluster. With features: All or None, it switches the protocols of Kafka 4.
  pools: {}          # The spec of each BrokerPool, by name. If empty, there is a pool "brokers" with three replicas.
