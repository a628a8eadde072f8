# A cluster with a schema registry, a console that decodes with it, and two schemas. See docs/kubernetes/registry.md.
apiVersion: millrace.dev/v1alpha1
kind: CoordinatorEnsemble
metadata:
  name: zoo
spec:
  members: 1
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaCluster
metadata:
  name: demo
spec:
  ensembleRef: {name: zoo}
  listeners:
  - {name: clients, port: 9093, tls: true, authentication: {type: scram-sha-512}}
  authorization: {type: simple}
  registry: {}
  console: {enabled: true, user: shop}
---
apiVersion: millrace.dev/v1alpha1
kind: BrokerPool
metadata:
  name: main
spec:
  clusterRef: {name: demo}
  replicas: 1
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaTopic
metadata:
  name: orders
spec:
  clusterRef: {name: demo}
  partitions: 1
---
# The rights on a subject are those on its topic. Readers of a schema may read its references too.
apiVersion: millrace.dev/v1alpha1
kind: KafkaUser
metadata:
  name: shop
spec:
  clusterRef: {name: demo}
  authentication: {type: scram-sha-512}
  authorization:
    acls:
    - {resource: {type: topic, name: orders}, operations: [Read, Write]}
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaSchema
metadata:
  name: orders-value
spec:
  clusterRef: {name: demo}
  compatibility: FULL
  references:
  - {name: Money, subject: money, version: 1}
  text: |
    {"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}, {"name": "price", "type": "Money"}]}
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaSchema
metadata:
  name: money
spec:
  clusterRef: {name: demo}
  text: |
    {"type": "record", "name": "Money", "fields": [{"name": "cents", "type": "long"}]}
