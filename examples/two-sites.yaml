# Two small clusters, in the namespaces east and west, for docs/kubernetes/links.md. Only east has a topic.
# Their clients log in with different mechanisms, to show both.
---
apiVersion: v1
kind: Namespace
metadata:
  name: east
---
apiVersion: millrace.dev/v1alpha1
kind: CoordinatorEnsemble
metadata:
  name: zoo
  namespace: east
spec:
  members: 1
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaCluster
metadata:
  name: shop
  namespace: east
spec:
  ensembleRef: {name: zoo}
  listeners:
  - {name: clients, port: 9093, tls: true, authentication: {type: scram-sha-256}}
  authorization: {type: simple}
  config:
    group.initial.rebalance.delay.ms: 0
---
apiVersion: millrace.dev/v1alpha1
kind: BrokerPool
metadata:
  name: brokers
  namespace: east
spec:
  clusterRef: {name: shop}
  replicas: 2
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaUser
metadata:
  name: till
  namespace: east
spec:
  clusterRef: {name: shop}
  authentication: {type: scram-sha-256}
  authorization:
    acls:
    - resource: {type: topic, name: orders}
      operations: [Read, Write]
    - resource: {type: group, name: billing}
      operations: [Read]
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaTopic
metadata:
  name: orders
  namespace: east
spec:
  clusterRef: {name: shop}
  partitions: 1
  replicas: 2
  config:
    retention.ms: 1209600000
---
apiVersion: v1
kind: Namespace
metadata:
  name: west
---
apiVersion: millrace.dev/v1alpha1
kind: CoordinatorEnsemble
metadata:
  name: zoo
  namespace: west
spec:
  members: 1
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaCluster
metadata:
  name: shop
  namespace: west
spec:
  ensembleRef: {name: zoo}
  listeners:
  - {name: clients, port: 9093, tls: true, authentication: {type: plain}}
  authorization: {type: simple}
  config:
    group.initial.rebalance.delay.ms: 0
---
apiVersion: millrace.dev/v1alpha1
kind: BrokerPool
metadata:
  name: brokers
  namespace: west
spec:
  clusterRef: {name: shop}
  replicas: 2
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaUser
metadata:
  name: till
  namespace: west
spec:
  clusterRef: {name: shop}
  authentication: {type: plain}
  authorization:
    acls:
    - resource: {type: topic, name: orders}
      operations: [Read, Write]
    - resource: {type: group, name: billing}
      operations: [Read]
