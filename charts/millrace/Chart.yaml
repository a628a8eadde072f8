apiVersion: v2
name: millrace
description: Kafka and ZooKeeper without a JVM, run by an operator that knows both.
type: application
# scripts/render_manifests.sh copies both versions from CMakeLists.txt.
version: 0.9.2
appVersion: "0.9.2"
kubeVersion: ">=1.29.0-0"
keywords: [kafka, zookeeper, operator]
