# Volumes of provisioner.py, as disks of a network: a volume follows its pod to any node.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: standard
  annotations:
    storageclass.kubernetes.io/is-default-class: "true"
provisioner: cluster.millrace.dev/directory
volumeBindingMode: WaitForFirstConsumer
