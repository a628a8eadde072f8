# A cluster that keeps the protocols of Kafka 4 switched on: the new consumer groups, queues and version 2 of transactions. Set features to
# None before a return to Apache Kafka 3.9; see docs/operations/features.md.
apiVersion: millrace.dev/v1alpha1
kind: CoordinatorEnsemble
metadata:
  name: queues-zoo
spec:
  members: 3
---
apiVersion: millrace.dev/v1alpha1
kind: KafkaCluster
metadata:
  name: queues
spec:
  ensembleRef:
    name: queues-zoo
  features: All
---
apiVersion: millrace.dev/v1alpha1
kind: BrokerPool
metadata:
  name: workers
spec:
  clusterRef:
    name: queues
  replicas: 3
