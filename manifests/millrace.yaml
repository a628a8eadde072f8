# The chart with its default values, for kubectl apply --server-side -f. Written by scripts/render_manifests.sh.
---
apiVersion: v1
kind: Namespace
metadata:
  name: millrace
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: millrace
  namespace: millrace
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
---
# The operator stores its key here at its first start. Ensembles authenticate it by that key, so the Secret outlives the release.
apiVersion: v1
kind: Secret
metadata:
  name: millrace-operator
  namespace: millrace
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
  annotations:
    helm.sh/resource-policy: keep
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: coordinatorensembles.millrace.dev
spec:
  group: millrace.dev
  names:
    categories:
    - millrace
    kind: CoordinatorEnsemble
    listKind: CoordinatorEnsembleList
    plural: coordinatorensembles
    shortNames:
    - cens
    singular: coordinatorensemble
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].status"
      name: Ready
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].message"
      name: Status
      type: string
    - jsonPath: ".status.membersSummary"
      name: Members
      type: string
    - jsonPath: ".status.observersSummary"
      name: Observers
      type: string
    - jsonPath: ".status.leader"
      name: Leader
      type: string
    - jsonPath: ".status.version"
      name: Version
      type: string
    - jsonPath: ".status.rollout.summary"
      name: Rollout
      type: string
    - jsonPath: ".status.backup.completeUntil"
      name: Backup
      priority: 1
      type: date
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "An ensemble of coordinators, which are ZooKeeper-compatible servers."
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: "The desired state of the resource."
            properties:
              backup:
                description: "Scheduled snapshots in spec.bucket, for an ensemble that is used without brokers."
                properties:
                  intervalSeconds:
                    description: "The number of seconds between two snapshots. Defaults to 3600."
                    format: int64
                    maximum: 86400
                    minimum: 1
                    type: integer
                  key:
                    description: "The key that encrypts the secrets in the backup. A restore needs it, so keep a copy outside Kubernetes and the bucket. The operator never generates it."
                    properties:
                      entry:
                        description: "The key in the Secret that contains at least 16 printable ASCII characters. Defaults to key."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                    required:
                    - secretName
                    type: object
                  retentionDays:
                    description: "The number of days that a restore can go back. Defaults to 7."
                    format: int64
                    maximum: 3650
                    minimum: 1
                    type: integer
                required:
                - key
                type: object
              bucket:
                description: "The object store for spec.backup and spec.restoreFrom."
                properties:
                  azureAccount:
                    description: "The storage account of an az:// url."
                    maxLength: 253
                    type: string
                  checksum:
                    description: "The checksum that the store verifies for each upload: crc32c (the default) or md5."
                    enum:
                    - crc32c
                    - md5
                    maxLength: 253
                    type: string
                  endpoint:
                    description: "The http or https URL of the store. It has no default."
                    maxLength: 253
                    pattern: "^https?://[^/@ ]+(/[^@?# ]*)?$"
                    type: string
                  identity:
                    description: "Credentials that the cloud gives to the servers' pods."
                    properties:
                      clientId:
                        description: "The client ID, for the type Azure."
                        maxLength: 253
                        type: string
                      endpoint:
                        description: "The http or https URL of the service that issues the credentials."
                        maxLength: 253
                        pattern: "^https?://[^/@ ]+(/[^@?# ]*)?$"
                        type: string
                      serviceAccountName:
                        description: "The service account of the servers' pods. All types but EC2 need it."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      tenantId:
                        description: "The tenant ID, for the type Azure."
                        maxLength: 253
                        type: string
                      type:
                        description: "EKS for EKS Pod Identity, EC2 for the role of the machine, and GKE or Azure for their workload identities."
                        enum:
                        - EKS
                        - EC2
                        - GKE
                        - Azure
                        maxLength: 253
                        type: string
                    required:
                    - type
                    - endpoint
                    type: object
                  keys:
                    description: "Static keys from a Secret. The servers take new keys without a restart. Set one of keys, webIdentity and identity."
                    properties:
                      accessKeyId:
                        description: "The key in the Secret that contains the access key ID. Defaults to AWS_ACCESS_KEY_ID."
                        maxLength: 253
                        type: string
                      accountKey:
                        description: "The key in the Secret that contains the key of azureAccount. Defaults to AZURE_STORAGE_KEY."
                        maxLength: 253
                        type: string
                      secretAccessKey:
                        description: "The key in the Secret that contains the secret access key. Defaults to AWS_SECRET_ACCESS_KEY."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      sessionToken:
                        description: "The key in the Secret that contains the token of temporary keys. Defaults to AWS_SESSION_TOKEN, if the Secret has it."
                        maxLength: 253
                        type: string
                    required:
                    - secretName
                    type: object
                  kmsKeyId:
                    description: "The KMS key with which an s3:// store encrypts the objects."
                    maxLength: 1024
                    type: string
                  pathStyle:
                    default: true
                    description: "Whether the name of the bucket is a part of the path, and not of the host name. Defaults to true."
                    type: boolean
                  proxy:
                    description: "An HTTP proxy through which the servers reach the store."
                    properties:
                      secretName:
                        description: "The name of a Secret with the keys username and password, if the proxy requires authentication."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      url:
                        description: "The proxy, as http://HOST:PORT."
                        maxLength: 253
                        pattern: "^https?://[^/@ ]+/?$"
                        type: string
                    required:
                    - url
                    type: object
                  region:
                    description: "The region that requests are signed for. Defaults to us-east-1."
                    maxLength: 253
                    type: string
                  trustedCertificate:
                    description: "The CA certificates with which the servers verify endpoint and stsEndpoint. If unset, they trust the public root certificates of the image."
                    properties:
                      certificate:
                        description: "The key in the Secret that contains the CA certificates in PEM format. Defaults to ca.crt."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                    required:
                    - secretName
                    type: object
                  url:
                    description: "The bucket, as s3://BUCKET/PREFIX or az://CONTAINER/PREFIX. With file:///DIRECTORY it is a directory that every podTemplate mounts, and no other field is set."
                    maxLength: 1024
                    pattern: "^((s3|az)://[^/@: ]+(/.*)?|file:///.+)$"
                    type: string
                  webIdentity:
                    description: "A role that the servers assume with a token of a service account, for the audience sts.amazonaws.com."
                    properties:
                      roleArn:
                        description: "The ARN of the role."
                        maxLength: 1024
                        type: string
                      serviceAccountName:
                        description: "The service account of the servers' pods."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      stsEndpoint:
                        description: "The http or https URL of the service that exchanges the token."
                        maxLength: 253
                        pattern: "^https?://[^/@ ]+/?$"
                        type: string
                    required:
                    - serviceAccountName
                    - roleArn
                    - stsEndpoint
                    type: object
                required:
                - url
                type: object
              certificates:
                description: "Settings for the CAs and for the certificates that the operator issues."
                properties:
                  ca:
                    description: "The CA that issues the certificates of the members and their clients. It is stored in the Secrets <name>-coordinator-ca (ca.key) and <name>-coordinator-ca-cert (ca.crt)."
                    properties:
                      expirationPolicy:
                        default: RenewCertificate
                        description: "How a generated CA is renewed, two years before it expires. RenewCertificate (the default) issues a new certificate for the same key. ReplaceKey also generates a new key."
                        enum:
                        - RenewCertificate
                        - ReplaceKey
                        maxLength: 253
                        type: string
                      generate:
                        default: true
                        description: "Whether the operator generates the CA. If false and secretName is unset, the operator waits until you create the CA's Secrets. Defaults to true."
                        type: boolean
                      secretName:
                        description: "The name of a Secret that contains your own CA in tls.crt and tls.key, as cert-manager creates it for a Certificate with isCA. The operator picks up renewals of this CA."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      secretTemplate:
                        description: "Labels and annotations for the Secret with the CA's certificate. The Secret with the key never gets them, nor does a Secret that the operator does not manage."
                        properties:
                          annotations:
                            additionalProperties:
                              maxLength: 4096
                              type: string
                            description: "Additional annotations."
                            maxProperties: 256
                            type: object
                          labels:
                            additionalProperties:
                              maxLength: 4096
                              type: string
                            description: "Additional labels. The operator's own labels take precedence."
                            maxProperties: 256
                            type: object
                        type: object
                        x-kubernetes-validations:
                        - message: "secretTemplate must not set labels or annotations under millrace.dev/, which the operator manages"
                          rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
                    type: object
                  keyAlgorithm:
                    description: "The algorithm of generated keys: ECDSA (the default) on the curve P-256, or RSA with 2048 bits. After a change, the nodes get new keys without a restart. CAs and clients keep their keys until these are next replaced."
                    enum:
                    - ECDSA
                    - RSA
                    maxLength: 253
                    type: string
                  overlapSeconds:
                    default: 86400
                    description: "The number of seconds that clients get to reload their Secrets during the rotation of a CA key. The operator waits this long before it uses the new key, and again before it drops the old one. It always waits for the nodes, however long they take. Defaults to 86400 (one day)."
                    format: int64
                    minimum: 0
                    type: integer
                  renewBeforeDays:
                    default: 30
                    description: "The number of days before expiry at which certificates are renewed. Must be less than validityDays. Defaults to 30."
                    format: int64
                    maximum: 3650
                    minimum: 1
                    type: integer
                  validityDays:
                    default: 365
                    description: "The number of days for which node and user certificates are valid. Defaults to 365."
                    format: int64
                    maximum: 3650
                    minimum: 2
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: "renewBeforeDays must be less than validityDays"
                  rule: "self.renewBeforeDays < self.validityDays"
              claimTemplate:
                description: "Customizations for all PersistentVolumeClaims of the nodes. A change restarts no pod."
                properties:
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional annotations."
                    maxProperties: 256
                    type: object
                  labels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional labels. The operator's own labels take precedence."
                    maxProperties: 256
                    type: object
                  selector:
                    description: "A label selector for the PersistentVolumes that new claims may bind to."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  snapshotName:
                    description: "The VolumeSnapshot from which a claim is created if its node has never been ready. It must contain {claimName}, which stands for the name of the claim."
                    maxLength: 253
                    pattern: "^[-a-z0-9.]*[{]claimName[}][-a-z0-9.]*$"
                    type: string
                  volumeAttributesClassName:
                    description: "The VolumeAttributesClass of the claims. If it is removed, existing claims keep theirs."
                    maxLength: 253
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "claimTemplate must not set labels or annotations under millrace.dev/, which the operator manages"
                  rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
              config:
                description: "Coordinator settings, named as in ZooKeeper's zoo.cfg. Settings that the operator manages, such as dataDir and clientPort, are rejected. Values can be strings, numbers or booleans."
                maxProperties: 256
                properties:
                  "":
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds an empty key"
                      rule: "false"
                  admin.enableServer:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  admin.serverAddress:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  admin.serverPort:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  clientPort:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  clientPortAddress:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  dataDir:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  dataLogDir:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  db.autocreate:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  dynamicConfigFile:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  operator.superDigest:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  quorumListenOnAllIPs:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  reconfigDir:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  reconfigEnabled:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  server.1:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  server.2:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  server.3:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  serverId:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  standaloneEnabled:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                type: object
                x-kubernetes-preserve-unknown-fields: true
              image:
                description: "The container image. If unset, an existing resource keeps its current image, a new one uses the image that existing claims record, or else the operator's default image."
                maxLength: 512
                pattern: "^[^ ]+$"
                type: string
              keepRunning:
                description: "Whether the ensemble keeps running when all of its KafkaClusters are stopped. Set it if the ensemble has other clients. Defaults to false."
                type: boolean
              lostNodes:
                description: "How the operator reacts when the Kubernetes node of a pod is lost."
                properties:
                  afterSeconds:
                    default: 600
                    description: "The number of seconds to wait for a lost Kubernetes node to return before the policy applies. Defaults to 600."
                    format: int64
                    minimum: 0
                    type: integer
                  policy:
                    default: Replace
                    description: "Replace (the default) starts the pod on another Kubernetes node. If its volumes cannot move and other replicas have all its data, it gets new claims. Wait leaves the recovery to you."
                    enum:
                    - Replace
                    - Wait
                    maxLength: 253
                    type: string
                type: object
              members:
                default: 3
                description: "The number of voting members: 1, 3, 5 or 7. The ensemble is available while a majority of them is running. Defaults to 3."
                format: int64
                maximum: 7
                minimum: 1
                type: integer
              networkPolicyPeers:
                description: "The peers that may connect to the client port, in the format of the from field of a NetworkPolicy. The operator and the brokers in the namespace are always allowed. An empty list allows no other peers. If unset, all peers are allowed."
                items:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                maxItems: 64
                type: array
              observers:
                default: 0
                description: "The number of observers. Observers serve clients like members, but they do not vote, so writes do not wait for them. Defaults to 0."
                format: int64
                maximum: 100
                minimum: 0
                type: integer
              paused:
                description: "Pauses reconciliation. If true, the operator still reports the status but changes nothing. Defaults to false."
                type: boolean
              podTemplate:
                description: "Customizations for the pods. A change triggers a rolling restart."
                properties:
                  affinity:
                    description: "The affinity rules of the pods. Unless podAntiAffinity is set, pods of the same role prefer different Kubernetes nodes."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional annotations."
                    maxProperties: 256
                    type: object
                  dnsConfig:
                    description: "The DNS parameters of the pods."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  dnsPolicy:
                    description: "The DNS policy of the pods. They must be able to resolve Services."
                    maxLength: 253
                    type: string
                  env:
                    description: "Additional environment variables. Those that the operator sets, and those that the servers read as settings, are rejected."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  hostAliases:
                    description: "Additional entries for the hosts file of the pods."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  hostUsers:
                    description: "If false, the pods run in a user namespace of their own."
                    type: boolean
                  imagePullSecrets:
                    description: "The Secrets that are used to pull the container image."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  initContainers:
                    description: "Containers that run before the server starts. They get no privileges or capabilities."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  labels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional labels. The operator's own labels take precedence."
                    maxProperties: 256
                    type: object
                  livenessProbe:
                    description: "The timing of the liveness probe. By default it allows 6 failures, 10 seconds apart."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  logLevel:
                    description: "The level at which the servers log when they start. Defaults to INFO."
                    enum:
                    - DEBUG
                    - INFO
                    - WARN
                    - ERROR
                    maxLength: 253
                    type: string
                  nodeSelector:
                    description: "The node selector of the pods."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  priorityClassName:
                    description: "The name of the PriorityClass of the pods."
                    maxLength: 253
                    type: string
                  readinessProbe:
                    description: "The timing of the readiness probe. By default it allows 3 failures, 1 second apart."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  runtimeClassName:
                    description: "The name of the RuntimeClass of the pods."
                    maxLength: 253
                    type: string
                  schedulerName:
                    description: "The scheduler that places the pods."
                    maxLength: 253
                    type: string
                  securityContext:
                    description: "The security context of the pods. It is merged with the default, which meets the Pod Security Standard restricted and runs the pods as user and group 10001."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  serviceAccountName:
                    description: "The service account of the pods. Its token is never mounted."
                    maxLength: 253
                    type: string
                  sidecars:
                    description: "Containers that run beside the server. They get no privileges or capabilities, and a pod is ready only while they are."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  startupProbe:
                    description: "The timing of the startup probe. By default it allows 120 failures, 1 second apart."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  terminationGracePeriodSeconds:
                    description: "The number of seconds that a server has to shut down cleanly, at least 1. Defaults to 60."
                    type: integer
                  tolerations:
                    description: "The tolerations of the pods."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  topologySpreadConstraints:
                    description: "The topology spread constraints of the pods."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  userIds:
                    description: "Where the user and group IDs come from that securityContext does not set. Fixed uses 10001. Platform leaves them to the platform, as OpenShift requires. Defaults to Fixed, unless the operator runs with --platform-user-ids."
                    enum:
                    - Fixed
                    - Platform
                    maxLength: 253
                    type: string
                  volumeMounts:
                    description: "Where the additional volumes are mounted. They cannot cover the operator's directories."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  volumes:
                    description: "Additional volumes, of the types secret, configMap, emptyDir, persistentVolumeClaim, csi, image and downwardAPI."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                type: object
                x-kubernetes-validations:
                - message: "podTemplate must not set labels or annotations under millrace.dev/, which the operator manages"
                  rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
              resources:
                description: "The CPU and memory requests and limits of the container."
                type: object
                x-kubernetes-preserve-unknown-fields: true
              restoreFrom:
                description: "The backup in spec.bucket from which a new ensemble starts. It can be removed afterwards. With other data, the ensemble reports Stalled."
                properties:
                  key:
                    description: "The key of the backup that is restored. Defaults to spec.backup.key."
                    properties:
                      entry:
                        description: "The key in the Secret that contains at least 16 printable ASCII characters. Defaults to key."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                    required:
                    - secretName
                    type: object
                  name:
                    description: "The status.backup.name of the ensemble that was backed up."
                    maxLength: 200
                    pattern: "^[A-Za-z0-9_-][A-Za-z0-9._-]*$"
                    type: string
                  time:
                    description: "The time to go back to, in UTC and whole seconds, such as 2026-01-31T12:00:00Z. If unset, the latest state is restored."
                    format: date-time
                    maxLength: 253
                    pattern: "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$"
                    type: string
                required:
                - name
                type: object
              rollout:
                description: "Settings for the rolling restarts that apply a change."
                properties:
                  maintenanceWindows:
                    description: "The time windows in which a rollout may restart ready nodes. If unset, it may restart them at any time."
                    items:
                      properties:
                        days:
                          description: "The days on which the window opens, separated by commas, such as Sat,Sun. Defaults to every day."
                          maxLength: 27
                          pattern: "^(Mon|Tue|Wed|Thu|Fri|Sat|Sun)(,(Mon|Tue|Wed|Thu|Fri|Sat|Sun))*$"
                          type: string
                        durationMinutes:
                          description: "The length of the window in minutes."
                          format: int64
                          maximum: 10080
                          minimum: 1
                          type: integer
                        start:
                          description: "The time at which the window opens, as HH:MM in UTC, such as 02:30."
                          maxLength: 5
                          pattern: "^([01][0-9]|2[0-3]):[0-5][0-9]$"
                          type: string
                      required:
                      - start
                      - durationMinutes
                      type: object
                    maxItems: 16
                    type: array
                  stallTimeoutSeconds:
                    default: 600
                    description: "The number of seconds without progress after which a rollout is reported as stalled. Defaults to 600."
                    format: int64
                    maximum: 86400
                    minimum: 10
                    type: integer
                  strategy:
                    default: Auto
                    description: "The rollout strategy. Auto (the default) restarts the nodes one at a time. Supervised does the same, but restarts the controller or the ensemble's leader only when you delete its pod or annotate it with millrace.dev/restart. OnDelete waits for that action for every node."
                    enum:
                    - Auto
                    - Supervised
                    - OnDelete
                    maxLength: 253
                    type: string
                type: object
              services:
                description: "Settings for the Service that clients inside Kubernetes connect to, and for the headless Service. A change restarts nothing."
                properties:
                  aliases:
                    description: "Additional names for the Service that clients connect to, such as the name that they used before a migration. Each gets a Service of its own and is added to the certificates."
                    items:
                      maxLength: 63
                      pattern: "^[a-z]([-a-z0-9]*[a-z0-9])?$"
                      type: string
                    maxItems: 8
                    type: array
                  client:
                    description: "Labels and annotations for the Service that clients connect to, and for its aliases."
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional annotations."
                        maxProperties: 256
                        type: object
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional labels. The operator's own labels take precedence."
                        maxProperties: 256
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: "client must not set labels or annotations under millrace.dev/, which the operator manages"
                      rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
                  headless:
                    description: "Labels and annotations for the headless Service, which gives the pods their DNS names."
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional annotations."
                        maxProperties: 256
                        type: object
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional labels. The operator's own labels take precedence."
                        maxProperties: 256
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: "headless must not set labels or annotations under millrace.dev/, which the operator manages"
                      rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
                  ipFamilies:
                    description: "The ipFamilies of the Services: IPv4, IPv6 or both. Kubernetes does not let the first family of an existing Service change."
                    items:
                      enum:
                      - IPv4
                      - IPv6
                      maxLength: 253
                      type: string
                    maxItems: 2
                    type: array
                  ipFamilyPolicy:
                    description: "The ipFamilyPolicy of the Services: SingleStack (the Kubernetes default), PreferDualStack or RequireDualStack."
                    enum:
                    - SingleStack
                    - PreferDualStack
                    - RequireDualStack
                    maxLength: 253
                    type: string
                type: object
              stopped:
                description: "Stops all pods of the ensemble once its KafkaClusters are stopped, and keeps its volumes, IDs and Services. Defaults to false."
                type: boolean
              storage:
                default:
                  size: "1Gi"
                  type: PersistentClaim
                description: "Storage settings for the data of each node."
                properties:
                  deleteClaim:
                    description: "Whether the claims and their data are deleted when this resource is deleted. Defaults to false."
                    type: boolean
                  size:
                    description: "The size of each PersistentVolumeClaim, 1Gi by default. Increasing it expands the claims if their storage class allows it. Claims never shrink. With Ephemeral, it is the limit above which a pod is evicted; by default there is none, and a change restarts the pods."
                    maxLength: 20
                    pattern: "^[1-9][0-9]*(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$"
                    type: string
                  storageClass:
                    description: "The storage class of the claims. Defaults to the default storage class of the Kubernetes cluster. Cannot be changed."
                    maxLength: 253
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                  type:
                    default: PersistentClaim
                    description: "The storage type. PersistentClaim (the default) stores the data in a PersistentVolumeClaim, which outlives the pod. With Ephemeral, the data is lost when the pod is deleted. Cannot be changed."
                    enum:
                    - PersistentClaim
                    - Ephemeral
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "storage.type cannot change: the existing data would be lost"
                  rule: "self.type == oldSelf.type"
                - message: "storage.storageClass cannot change: existing claims keep their storage class"
                  rule: "has(self.storageClass) == has(oldSelf.storageClass) && (!has(self.storageClass) || self.storageClass == oldSelf.storageClass)"
              takeOver:
                description: "Starts nodes on the data of stopped Apache servers, such as those of Strimzi or of Bitnami's charts."
                properties:
                  claims:
                    description: "Existing PersistentVolumeClaims in the same namespace. The operator never creates, deletes or replaces a claim in this list, and a node does not start while another pod uses its claim or if the data is not there."
                    items:
                      properties:
                        directory:
                          description: "The directory that contains version-2, relative to the root of the volume. Defaults to the root."
                          maxLength: 253
                          pattern: "^[A-Za-z0-9_][A-Za-z0-9._-]*(/[A-Za-z0-9_][A-Za-z0-9._-]*)*$"
                          type: string
                        name:
                          description: "The name of the claim."
                          maxLength: 253
                          pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                          type: string
                        nodeId:
                          description: "The myid of the server that wrote the claim."
                          format: int64
                          maximum: 100
                          minimum: 1
                          type: integer
                        volume:
                          default: 0
                          description: "0 (the default) for the claim with the server's dataDir, and 1 for a separate claim with its dataLogDir."
                          format: int64
                          maximum: 1
                          minimum: 0
                          type: integer
                      required:
                      - name
                      - name
                      - nodeId
                      type: object
                    maxItems: 14
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
              tls:
                default: Auto
                description: "The mutual TLS mode of the ensemble. Required accepts only TLS connections. Optional uses TLS between members and accepts both TLS and plaintext clients. Disabled turns TLS off. Auto (the default) turns TLS on when a KafkaCluster with TLS, authentication or authorization uses the ensemble, and stops accepting plaintext once no client uses it."
                enum:
                - Auto
                - Required
                - Optional
                - Disabled
                maxLength: 253
                type: string
            type: object
            x-kubernetes-validations:
            - message: "takeOver needs storage.type PersistentClaim"
              rule: "!has(self.takeOver) || self.storage.type != 'Ephemeral'"
            - message: "backup needs bucket"
              rule: "!has(self.backup) || has(self.bucket)"
            - message: "members must be 1, 3, 5 or 7: an even number tolerates no more failures than the odd number below it"
              rule: "!has(self.members) || self.members % 2 == 1"
            - message: "observers need members that keep their data: more than one, or storage.type PersistentClaim"
              rule: "!has(self.observers) || self.observers == 0 || self.members > 1 || self.storage.type != 'Ephemeral'"
          status:
            default:
              observedGeneration: -1
            description: "The most recently observed state of the resource. The operator writes it."
            properties:
              backup:
                description: "The state of the backup."
                properties:
                  checkedAt:
                    description: "The time of these figures. They are refreshed once a minute."
                    format: date-time
                    maxLength: 253
                    type: string
                  completeUntil:
                    description: "The time until which the bucket has everything. It also advances while nothing changes."
                    format: date-time
                    maxLength: 253
                    type: string
                  keyChangedAt:
                    description: "The time of the last change of the key. A restore to an earlier time needs the former key."
                    format: date-time
                    maxLength: 253
                    type: string
                  lastSnapshotTime:
                    description: "The time of the newest snapshot."
                    format: date-time
                    maxLength: 253
                    type: string
                  name:
                    description: "The name of the backup in the bucket, which a restore needs. It consists of the namespace, the name and the beginning of the UID of this resource."
                    maxLength: 253
                    type: string
                type: object
              bootstrappedAt:
                description: "The time at which the first member became ready. After this time, a member with an empty volume syncs from the other members and never starts a new data tree."
                format: date-time
                maxLength: 253
                type: string
              clientEndpoint:
                description: "The address that clients connect to."
                maxLength: 512
                type: string
              conditions:
                description: "The latest observations of the resource's state."
                items:
                  properties:
                    lastTransitionTime:
                      description: "The time at which the status of the condition last changed."
                      format: date-time
                      maxLength: 253
                      type: string
                    message:
                      description: "A human-readable explanation of the status."
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: "The metadata.generation on which the condition is based."
                      format: int64
                      type: integer
                    reason:
                      description: "A machine-readable reason for the status, in CamelCase."
                      maxLength: 256
                      type: string
                    status:
                      description: "The status of the condition: True, False or Unknown."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      maxLength: 253
                      type: string
                    type:
                      description: "The type of the condition, such as Ready."
                      maxLength: 64
                      type: string
                  required:
                  - type
                  type: object
                maxItems: 24
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              image:
                description: "The container image that the coordinators should run."
                maxLength: 512
                type: string
              leader:
                description: "The name of the leader's pod."
                maxLength: 253
                type: string
              memberIds:
                description: "The myid of each voting member, including members that are joining or leaving."
                items:
                  format: int64
                  type: integer
                maxItems: 14
                type: array
              membersSummary:
                description: "The number of ready members and the total number of members, such as 2/3."
                maxLength: 253
                type: string
              observedGeneration:
                description: "The metadata.generation that the operator last reconciled."
                format: int64
                type: integer
              observerIds:
                description: "The myid of each observer, including observers that are joining or leaving."
                items:
                  format: int64
                  type: integer
                maxItems: 100
                type: array
              observersSummary:
                description: "The number of ready observers and the total number of observers, such as 1/2."
                maxLength: 253
                type: string
              restore:
                description: "The state of spec.restoreFrom."
                properties:
                  attempt:
                    description: "A hash of the spec that was last tried."
                    maxLength: 253
                    type: string
                  phase:
                    description: "Pending, Completed, Failed, Ignored or Abandoned."
                    maxLength: 253
                    type: string
                  problem:
                    description: "Why the restore has failed or was ignored, or what it waits for."
                    maxLength: 1000
                    type: string
                  request:
                    description: "The spec.restoreFrom that was carried out on this data, in short."
                    maxLength: 1000
                    type: string
                  source:
                    description: "The backup that is restored."
                    maxLength: 253
                    type: string
                  time:
                    description: "The instant whose state is restored."
                    format: date-time
                    maxLength: 253
                    type: string
                type: object
              rollout:
                description: "The progress of the current or the most recent rollout."
                properties:
                  done:
                    description: "The number of nodes that run the desired configuration."
                    format: int64
                    type: integer
                  lastProgress:
                    description: "The last time at which a node was restarted or became ready again."
                    format: date-time
                    maxLength: 253
                    type: string
                  phase:
                    description: "The phase of the rollout: Idle, Rolling, Waiting, Deferred or Stalled. Deferred means that it waits for a manual restart or a maintenance window."
                    maxLength: 32
                    type: string
                  reason:
                    description: "The reason for the rollout."
                    maxLength: 256
                    type: string
                  summary:
                    description: "The progress as done/total while a rollout is running."
                    maxLength: 32
                    type: string
                  total:
                    description: "The number of nodes in the rollout."
                    format: int64
                    type: integer
                  waitingFor:
                    description: "The condition that the next step of the rollout is waiting for."
                    maxLength: 512
                    type: string
                type: object
              tls:
                description: "The current TLS state. Clients should use TLS when it is Offered or Required, and plaintext when it is Off, Preparing or Ending."
                maxLength: 253
                type: string
              usedIds:
                description: "Every myid that has been assigned in this ensemble."
                items:
                  format: int64
                  type: integer
                maxItems: 1024
                type: array
              version:
                description: "The Millrace version that the members are running."
                maxLength: 253
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must be at most 40 characters from a-z, 0-9 and '-', and begin with a letter: Services are named after it"
          rule: "size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: kafkaclusters.millrace.dev
spec:
  group: millrace.dev
  names:
    categories:
    - millrace
    kind: KafkaCluster
    listKind: KafkaClusterList
    plural: kafkaclusters
    shortNames:
    - kcl
    singular: kafkacluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].status"
      name: Ready
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].message"
      name: Status
      type: string
    - jsonPath: ".status.brokersSummary"
      name: Brokers
      type: string
    - jsonPath: ".status.version"
      name: Version
      type: string
    - jsonPath: ".status.controllerId"
      name: Controller
      priority: 1
      type: integer
    - jsonPath: ".status.underReplicated"
      name: URP
      type: integer
    - jsonPath: ".status.rollout.summary"
      name: Rollout
      type: string
    - jsonPath: ".status.clusterId"
      name: "Cluster ID"
      priority: 1
      type: string
    - jsonPath: ".status.backup.completeUntil"
      name: Backup
      priority: 1
      type: date
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A Kafka cluster. Its brokers are defined by one or more BrokerPool resources."
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: "The desired state of the resource."
            properties:
              allowedNamespaces:
                description: "The other namespaces whose KafkaTopics, KafkaUsers and KafkaSchemas may belong to this cluster. Removing an entry deletes nothing."
                items:
                  properties:
                    clusterAdmin:
                      description: "Whether the namespace's users may get every operation on the cluster resource, which lets them change all ACLs. If false (the default), they can get only Describe, DescribeConfigs and IdempotentWrite."
                      type: boolean
                    name:
                      description: "The name of the namespace, or * for every namespace that has no entry of its own."
                      maxLength: 63
                      pattern: "^(\\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$"
                      type: string
                    prefixes:
                      description: "The prefixes with which the names of the namespace's topics and users, and the names in its users' ACLs, must begin. {namespace} stands for the name of the namespace. If unset or empty, the namespace can claim every name that is free, and give its users access to every topic and group."
                      items:
                        maxLength: 253
                        pattern: "^([A-Za-z0-9._-]|\\{namespace\\})+$"
                        type: string
                      maxItems: 64
                      type: array
                    readablePrefixes:
                      description: "The prefixes of further topics on which the namespace's users may get the operations Read, Describe and DescribeConfigs."
                      items:
                        maxLength: 253
                        pattern: "^([A-Za-z0-9._-]|\\{namespace\\})+$"
                        type: string
                      maxItems: 64
                      type: array
                  required:
                  - name
                  - name
                  type: object
                maxItems: 1024
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              authorization:
                description: "Authorization settings. If unset, all clients have full access."
                properties:
                  superUsers:
                    description: "Users that have full access regardless of ACLs. Use the user name, such as alice, or the subject of a client certificate, such as CN=bob."
                    items:
                      maxLength: 253
                      pattern: "^[^;]+$"
                      type: string
                    maxItems: 64
                    type: array
                  type:
                    description: "The authorization type. The only value is simple, which uses Kafka ACLs and denies every operation that no ACL allows."
                    enum:
                    - simple
                    maxLength: 253
                    type: string
                required:
                - type
                type: object
              backup:
                description: "A continuous backup of the whole cluster to spec.bucket."
                properties:
                  intervalSeconds:
                    description: "The number of seconds between two cuts. A restore loses the records since the last one. Defaults to 10."
                    format: int64
                    maximum: 86400
                    minimum: 1
                    type: integer
                  key:
                    description: "The key that encrypts the secrets in the backup. A restore needs it, so keep a copy outside Kubernetes and the bucket. The operator never generates it."
                    properties:
                      entry:
                        description: "The key in the Secret that contains at least 16 printable ASCII characters. Defaults to key."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                    required:
                    - secretName
                    type: object
                  retentionDays:
                    description: "The number of days that a restore can go back. Defaults to 7."
                    format: int64
                    maximum: 3650
                    minimum: 1
                    type: integer
                required:
                - key
                type: object
              balancing:
                description: "Settings for the partition reassignments that the operator starts automatically."
                properties:
                  afterSeconds:
                    default: 600
                    description: "How long a broker must be above a mark before a rebalance or a scale-up. The hours and days of balancing and autoGrow are in proportion to it. Defaults to 600."
                    format: int64
                    maximum: 3600
                    minimum: 1
                    type: integer
                  excludedTopics:
                    description: "Topics that are excluded from rebalancing. A name that ends with * matches every topic with that prefix."
                    items:
                      maxLength: 250
                      pattern: "^[a-zA-Z0-9._-]+[*]?$"
                      type: string
                    maxItems: 256
                    type: array
                  maxBytesPerDay:
                    description: "The number of bytes that the rebalances of mode may copy in a day, except to relieve a full disk. If unset, there is no limit."
                    format: int64
                    minimum: 0
                    type: integer
                  maxMovesPerBroker:
                    default: 5
                    description: "The maximum number of partitions that a broker sends or receives at the same time. Defaults to 5."
                    format: int64
                    maximum: 1000
                    minimum: 1
                    type: integer
                  mode:
                    description: "What happens when the measured load stays uneven. Off (the default) does nothing, Propose creates a Rebalance that waits for approval, and Auto also executes it. false means Off."
                    enum:
                    - "Off"
                    - Propose
                    - Auto
                    - false
                    x-kubernetes-preserve-unknown-fields: true
                  onImbalanceMaxBytes:
                    description: "The maximum number of bytes that one periodic rebalance may copy. If unset, there is no limit."
                    format: int64
                    minimum: 0
                    type: integer
                  onImbalanceSeconds:
                    description: "The interval in seconds at which the operator checks the cluster and rebalances it if needed. If unset, there is no periodic rebalancing."
                    format: int64
                    minimum: 1
                    type: integer
                  onNodeLossSeconds:
                    description: "The number of seconds after which the partitions of a lost broker are moved to other brokers. If unset, they are never moved automatically."
                    format: int64
                    minimum: 0
                    type: integer
                  onScaleUp:
                    default: true
                    description: "Whether existing partitions are rebalanced onto newly added brokers. Defaults to true."
                    type: boolean
                  scaleDownAfterSeconds:
                    default: 86400
                    description: "How long fewer brokers must have been enough before a scale-down. Defaults to 86400."
                    format: int64
                    maximum: 2678400
                    minimum: 1
                    type: integer
                  scaleDownBusyPercent:
                    default: 50
                    description: "A pool needs fewer brokers if the other event loops would be less busy than this. Defaults to 50."
                    format: int64
                    maximum: 99
                    minimum: 1
                    type: integer
                  scaleUpBusyPercent:
                    default: 70
                    description: "A pool needs more brokers if the best plan leaves an event loop busier than this. Defaults to 70."
                    format: int64
                    maximum: 100
                    minimum: 1
                    type: integer
                  thresholdPercent:
                    default: 20
                    description: "How far a broker must be above the mean to count as uneven. A rebalance aims at 10. Defaults to 20."
                    format: int64
                    maximum: 1000
                    minimum: 11
                    type: integer
                  throttleBytesPerSecond:
                    default: 100000000
                    description: "The replication throttle for partition moves, in bytes per second that each broker may send and fetch. 0 means no throttle. It can be changed during a move. Defaults to 100000000. In a scale-up with autoscale and in a run of balancing.mode, that value adapts to the measured load."
                    format: int64
                    minimum: 0
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: "scaleDownBusyPercent must be below scaleUpBusyPercent"
                  rule: "self.scaleDownBusyPercent < self.scaleUpBusyPercent"
              bucket:
                description: "The object store for tiered topics and for the backup. With it, topics can set remote.storage.enable. It cannot be moved or removed while it is in use."
                properties:
                  azureAccount:
                    description: "The storage account of an az:// url."
                    maxLength: 253
                    type: string
                  checksum:
                    description: "The checksum that the store verifies for each upload: crc32c (the default) or md5."
                    enum:
                    - crc32c
                    - md5
                    maxLength: 253
                    type: string
                  endpoint:
                    description: "The http or https URL of the store. It has no default."
                    maxLength: 253
                    pattern: "^https?://[^/@ ]+(/[^@?# ]*)?$"
                    type: string
                  identity:
                    description: "Credentials that the cloud gives to the servers' pods."
                    properties:
                      clientId:
                        description: "The client ID, for the type Azure."
                        maxLength: 253
                        type: string
                      endpoint:
                        description: "The http or https URL of the service that issues the credentials."
                        maxLength: 253
                        pattern: "^https?://[^/@ ]+(/[^@?# ]*)?$"
                        type: string
                      serviceAccountName:
                        description: "The service account of the servers' pods. All types but EC2 need it."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      tenantId:
                        description: "The tenant ID, for the type Azure."
                        maxLength: 253
                        type: string
                      type:
                        description: "EKS for EKS Pod Identity, EC2 for the role of the machine, and GKE or Azure for their workload identities."
                        enum:
                        - EKS
                        - EC2
                        - GKE
                        - Azure
                        maxLength: 253
                        type: string
                    required:
                    - type
                    - endpoint
                    type: object
                  keys:
                    description: "Static keys from a Secret. The servers take new keys without a restart. Set one of keys, webIdentity and identity."
                    properties:
                      accessKeyId:
                        description: "The key in the Secret that contains the access key ID. Defaults to AWS_ACCESS_KEY_ID."
                        maxLength: 253
                        type: string
                      accountKey:
                        description: "The key in the Secret that contains the key of azureAccount. Defaults to AZURE_STORAGE_KEY."
                        maxLength: 253
                        type: string
                      secretAccessKey:
                        description: "The key in the Secret that contains the secret access key. Defaults to AWS_SECRET_ACCESS_KEY."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      sessionToken:
                        description: "The key in the Secret that contains the token of temporary keys. Defaults to AWS_SESSION_TOKEN, if the Secret has it."
                        maxLength: 253
                        type: string
                    required:
                    - secretName
                    type: object
                  kmsKeyId:
                    description: "The KMS key with which an s3:// store encrypts the objects."
                    maxLength: 1024
                    type: string
                  pathStyle:
                    default: true
                    description: "Whether the name of the bucket is a part of the path, and not of the host name. Defaults to true."
                    type: boolean
                  proxy:
                    description: "An HTTP proxy through which the servers reach the store."
                    properties:
                      secretName:
                        description: "The name of a Secret with the keys username and password, if the proxy requires authentication."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      url:
                        description: "The proxy, as http://HOST:PORT."
                        maxLength: 253
                        pattern: "^https?://[^/@ ]+/?$"
                        type: string
                    required:
                    - url
                    type: object
                  region:
                    description: "The region that requests are signed for. Defaults to us-east-1."
                    maxLength: 253
                    type: string
                  trustedCertificate:
                    description: "The CA certificates with which the servers verify endpoint and stsEndpoint. If unset, they trust the public root certificates of the image."
                    properties:
                      certificate:
                        description: "The key in the Secret that contains the CA certificates in PEM format. Defaults to ca.crt."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                    required:
                    - secretName
                    type: object
                  url:
                    description: "The bucket, as s3://BUCKET/PREFIX or az://CONTAINER/PREFIX. With file:///DIRECTORY it is a directory that every podTemplate mounts, and no other field is set."
                    maxLength: 1024
                    pattern: "^((s3|az)://[^/@: ]+(/.*)?|file:///.+)$"
                    type: string
                  webIdentity:
                    description: "A role that the servers assume with a token of a service account, for the audience sts.amazonaws.com."
                    properties:
                      roleArn:
                        description: "The ARN of the role."
                        maxLength: 1024
                        type: string
                      serviceAccountName:
                        description: "The service account of the servers' pods."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      stsEndpoint:
                        description: "The http or https URL of the service that exchanges the token."
                        maxLength: 253
                        pattern: "^https?://[^/@ ]+/?$"
                        type: string
                    required:
                    - serviceAccountName
                    - roleArn
                    - stsEndpoint
                    type: object
                required:
                - url
                type: object
              certificates:
                description: "Settings for the CAs and for the certificates that the operator issues."
                properties:
                  clientsCa:
                    description: "The CA that issues user certificates. It is stored in the Secrets <cluster>-clients-ca (ca.key) and <cluster>-clients-ca-cert (ca.crt)."
                    properties:
                      expirationPolicy:
                        default: RenewCertificate
                        description: "How a generated CA is renewed, two years before it expires. RenewCertificate (the default) issues a new certificate for the same key. ReplaceKey also generates a new key."
                        enum:
                        - RenewCertificate
                        - ReplaceKey
                        maxLength: 253
                        type: string
                      generate:
                        default: true
                        description: "Whether the operator generates the CA. If false and secretName is unset, the operator waits until you create the CA's Secrets. Defaults to true."
                        type: boolean
                      secretName:
                        description: "The name of a Secret that contains your own CA in tls.crt and tls.key, as cert-manager creates it for a Certificate with isCA. The operator picks up renewals of this CA."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      secretTemplate:
                        description: "Labels and annotations for the Secret with the CA's certificate. The Secret with the key never gets them, nor does a Secret that the operator does not manage."
                        properties:
                          annotations:
                            additionalProperties:
                              maxLength: 4096
                              type: string
                            description: "Additional annotations."
                            maxProperties: 256
                            type: object
                          labels:
                            additionalProperties:
                              maxLength: 4096
                              type: string
                            description: "Additional labels. The operator's own labels take precedence."
                            maxProperties: 256
                            type: object
                        type: object
                        x-kubernetes-validations:
                        - message: "secretTemplate must not set labels or annotations under millrace.dev/, which the operator manages"
                          rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
                    type: object
                  clusterCa:
                    description: "The CA that issues broker certificates. It is stored in the Secrets <cluster>-cluster-ca (ca.key) and <cluster>-cluster-ca-cert (ca.crt)."
                    properties:
                      expirationPolicy:
                        default: RenewCertificate
                        description: "How a generated CA is renewed, two years before it expires. RenewCertificate (the default) issues a new certificate for the same key. ReplaceKey also generates a new key."
                        enum:
                        - RenewCertificate
                        - ReplaceKey
                        maxLength: 253
                        type: string
                      generate:
                        default: true
                        description: "Whether the operator generates the CA. If false and secretName is unset, the operator waits until you create the CA's Secrets. Defaults to true."
                        type: boolean
                      secretName:
                        description: "The name of a Secret that contains your own CA in tls.crt and tls.key, as cert-manager creates it for a Certificate with isCA. The operator picks up renewals of this CA."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      secretTemplate:
                        description: "Labels and annotations for the Secret with the CA's certificate. The Secret with the key never gets them, nor does a Secret that the operator does not manage."
                        properties:
                          annotations:
                            additionalProperties:
                              maxLength: 4096
                              type: string
                            description: "Additional annotations."
                            maxProperties: 256
                            type: object
                          labels:
                            additionalProperties:
                              maxLength: 4096
                              type: string
                            description: "Additional labels. The operator's own labels take precedence."
                            maxProperties: 256
                            type: object
                        type: object
                        x-kubernetes-validations:
                        - message: "secretTemplate must not set labels or annotations under millrace.dev/, which the operator manages"
                          rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
                    type: object
                  keyAlgorithm:
                    description: "The algorithm of generated keys: ECDSA (the default) on the curve P-256, or RSA with 2048 bits. After a change, the nodes get new keys without a restart. CAs and clients keep their keys until these are next replaced."
                    enum:
                    - ECDSA
                    - RSA
                    maxLength: 253
                    type: string
                  overlapSeconds:
                    default: 86400
                    description: "The number of seconds that clients get to reload their Secrets during the rotation of a CA key. The operator waits this long before it uses the new key, and again before it drops the old one. It always waits for the nodes, however long they take. Defaults to 86400 (one day)."
                    format: int64
                    minimum: 0
                    type: integer
                  renewBeforeDays:
                    default: 30
                    description: "The number of days before expiry at which certificates are renewed. Must be less than validityDays. Defaults to 30."
                    format: int64
                    maximum: 3650
                    minimum: 1
                    type: integer
                  validityDays:
                    default: 365
                    description: "The number of days for which node and user certificates are valid. Defaults to 365."
                    format: int64
                    maximum: 3650
                    minimum: 2
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: "renewBeforeDays must be less than validityDays"
                  rule: "self.renewBeforeDays < self.validityDays"
              chroot:
                description: "The znode path under which the cluster stores its metadata. Defaults to the path that existing claims of the brokers record, or else to /<namespace>-<name>. Cannot be changed."
                maxLength: 256
                pattern: "^(/|(/[A-Za-z0-9_-][A-Za-z0-9._-]*)+)$"
                type: string
              config:
                description: "Settings for all brokers, named as in server.properties. Settings that the operator manages, such as listeners and log.dirs, are rejected. Values can be strings, numbers or booleans."
                maxProperties: 256
                properties:
                  "":
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds an empty key"
                      rule: "false"
                  advertised.listeners:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  broker.id:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  broker.id.generation.enable:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  control.plane.listener.name:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  inter.broker.listener.name:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  listener.security.protocol.map:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  listeners:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  log.dir:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  log.dirs:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  millrace.admin.listener:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  zookeeper.connect:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                type: object
                x-kubernetes-preserve-unknown-fields: true
              console:
                description: "A web console for the cluster, in the pod <cluster>-console."
                properties:
                  allowChanges:
                    description: "Whether the console may send records, create topics, change settings, reset offsets, and delete topics, groups and offsets."
                    type: boolean
                  enabled:
                    description: "Whether the console runs. Without service, it is reached with kubectl port-forward, at the address in the pod's log."
                    type: boolean
                  listener:
                    description: "The listener to which the console connects. Defaults to the first internal listener."
                    maxLength: 63
                    type: string
                  resources:
                    description: "The CPU and memory requests and limits of the console. Defaults to requests of 10m and 64Mi, a memory limit of 512Mi, and a CPU limit of 500m if the brokers have a CPU limit."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  service:
                    description: "Serves the console on port 8080 of the Service <cluster>-console, with a login."
                    properties:
                      hosts:
                        description: "Host names under which browsers reach the console, besides those of the Service."
                        items:
                          maxLength: 253
                          pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                          type: string
                        maxItems: 16
                        type: array
                      loginSecretName:
                        description: "A Secret whose key logins has lines of the form user:password. It is read when the pod starts."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      plaintext:
                        description: "Whether to serve plain HTTP, for example behind an Ingress that has TLS."
                        type: boolean
                      tlsSecretName:
                        description: "A Secret with the keys tls.crt and tls.key, for HTTPS."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                    required:
                    - loginSecretName
                    type: object
                    x-kubernetes-validations:
                    - message: "set either tlsSecretName or plaintext: true"
                      rule: "has(self.tlsSecretName) != (has(self.plaintext) && self.plaintext)"
                  showOperator:
                    description: "Whether the console shows rolls and rebalances. The pod then runs with the token of the ServiceAccount millrace-console, which you must create and allow to get and list the resources of millrace.dev."
                    type: boolean
                  useBrokerIdentity:
                    description: "Whether the console reads the ensemble with the credentials of the brokers. Without it, an ensemble that requires credentials or has networkPolicyPeers is not shown."
                    type: boolean
                  user:
                    description: "The KafkaUser in this namespace whose credentials and rights the console has. It is required if the listener has authentication."
                    maxLength: 253
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                type: object
              coordinator:
                description: "An external ZooKeeper or Millrace ensemble that this operator does not manage. Set either ensembleRef or coordinator."
                properties:
                  authentication:
                    description: "SASL authentication of the brokers to the ensemble. If unset, brokers do not use SASL."
                    properties:
                      secretName:
                        description: "The name of a Secret in the same namespace with the keys username and password."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      type:
                        description: "The SASL mechanism. The only value is digest-md5, which uses a username and a password."
                        enum:
                        - digest-md5
                        maxLength: 253
                        type: string
                    required:
                    - type
                    - secretName
                    type: object
                  connect:
                    description: "The connection string of the ensemble, as host:port[,host:port]. Put a path in spec.chroot, not here."
                    maxLength: 1024
                    pattern: "^[^/, ]+(,[^/, ]+)*$"
                    type: string
                  tls:
                    description: "TLS settings for connections to the external ensemble. If unset, brokers connect in plaintext."
                    properties:
                      certificate:
                        description: "The client certificate that brokers present to the ensemble. If unset, they present none."
                        properties:
                          certificate:
                            description: "The key in the Secret that contains the certificate chain in PEM format. Defaults to tls.crt."
                            maxLength: 253
                            type: string
                          key:
                            description: "The key in the Secret that contains the private key in PEM format. Defaults to tls.key."
                            maxLength: 253
                            type: string
                          secretName:
                            description: "The name of a Secret in the same namespace."
                            maxLength: 253
                            pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                            type: string
                        required:
                        - secretName
                        type: object
                      trustedCertificate:
                        description: "The CA certificates with which brokers verify the servers of the ensemble."
                        properties:
                          certificate:
                            description: "The key in the Secret that contains the CA certificates in PEM format. Defaults to ca.crt."
                            maxLength: 253
                            type: string
                          secretName:
                            description: "The name of a Secret in the same namespace."
                            maxLength: 253
                            pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                            type: string
                        required:
                        - secretName
                        type: object
                    required:
                    - trustedCertificate
                    type: object
                required:
                - connect
                type: object
              ensembleRef:
                description: "The CoordinatorEnsemble that stores the cluster's metadata. Set either ensembleRef or coordinator. Cannot be changed."
                properties:
                  name:
                    description: "The name of the resource, which must be in the same namespace."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                required:
                - name
                type: object
              features:
                description: "Whether the protocols of Kafka 4 are switched on: consumer groups, share groups and version 2 of transactions. All raises their feature levels. None lowers them once no client uses them, which must precede a return to Apache Kafka 3.9. If unset, a new cluster starts with all of them and an existing cluster keeps its levels."
                enum:
                - All
                - None
                maxLength: 253
                type: string
              image:
                description: "The container image. If unset, an existing resource keeps its current image, a new one uses the image that existing claims record, or else the operator's default image."
                maxLength: 512
                pattern: "^[^ ]+$"
                type: string
              listeners:
                description: "The listeners that clients connect to. Defaults to one internal plaintext listener on port 9092."
                items:
                  properties:
                    advertised:
                      description: "Templates for the address that each broker advertises to clients. If unset, the address is derived from the listener type."
                      properties:
                        hostTemplate:
                          description: "A template for the advertised host name, such as kafka-{nodeId}.example.org. It can contain {nodeId} and {nodePodName}."
                          maxLength: 253
                          pattern: "^([A-Za-z0-9._:-]|\\{nodeId\\}|\\{nodePodName\\})+$"
                          type: string
                        portTemplate:
                          description: "A template for the advertised port: a fixed port such as 443, or a base port plus the broker ID, such as 9100 + {nodeId}."
                          maxLength: 20
                          pattern: "^[1-9][0-9]{0,4}( ?\\+ ?\\{nodeId\\})?$"
                          type: string
                        useServiceDnsDomain:
                          description: "Whether the advertised names of pods and Services end in the cluster domain, such as .svc.cluster.local, instead of .svc. Requires type internal or cluster-ip. Defaults to false."
                          type: boolean
                      type: object
                    alternativeNames:
                      description: "Additional DNS names and IP addresses for the subject alternative names of the broker certificates."
                      items:
                        maxLength: 253
                        pattern: "^(\\*\\.)?[A-Za-z0-9._:-]+$"
                        type: string
                      maxItems: 64
                      type: array
                    authentication:
                      description: "Authentication settings of the listener. If unset, clients are not authenticated."
                      properties:
                        audiences:
                          description: "For type oauth, the accepted audiences. A token must have one of them in its aud claim. If unset, only tokens without an audience are accepted."
                          items:
                            maxLength: 253
                            pattern: "^[^ ,$]+$"
                            type: string
                          maxItems: 16
                          type: array
                        jwksEndpointUri:
                          description: "The URL of the issuer's JSON Web Key Set, which is used to verify tokens. Required for type oauth."
                          maxLength: 1024
                          pattern: "^https?://[^ $]+$"
                          type: string
                        trustedCertificate:
                          description: "For type oauth, the CA certificates with which brokers verify jwksEndpointUri. If unset, they trust the public CAs of the image."
                          properties:
                            certificate:
                              description: "The key in the Secret that contains the CA certificates in PEM format. Defaults to ca.crt."
                              maxLength: 253
                              type: string
                            secretName:
                              description: "The name of a Secret in the same namespace."
                              maxLength: 253
                              pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                              type: string
                          required:
                          - secretName
                          type: object
                        type:
                          description: "The authentication type. tls requires a client certificate that is signed by the clients CA. scram-sha-512, scram-sha-256 and plain use the SASL mechanism of that name with a password. oauth uses SASL OAUTHBEARER with a signed token."
                          enum:
                          - tls
                          - scram-sha-512
                          - scram-sha-256
                          - plain
                          - oauth
                          maxLength: 16
                          type: string
                        userNameClaim:
                          description: "For type oauth, the token claim that contains the user name. Defaults to sub."
                          maxLength: 253
                          pattern: "^[^ $]+$"
                          type: string
                        validIssuerUri:
                          description: "The issuer that tokens must have in their iss claim. Required for type oauth."
                          maxLength: 1024
                          pattern: "^[^ $]+$"
                          type: string
                      required:
                      - type
                      type: object
                      x-kubernetes-validations:
                      - message: "type oauth needs validIssuerUri and jwksEndpointUri"
                        rule: "self.type != 'oauth' || (has(self.validIssuerUri) && has(self.jwksEndpointUri))"
                      - message: "validIssuerUri, jwksEndpointUri, audiences, userNameClaim and trustedCertificate need type oauth"
                        rule: "self.type == 'oauth' || !(has(self.validIssuerUri) || has(self.jwksEndpointUri) || has(self.audiences) || has(self.userNameClaim) || has(self.trustedCertificate))"
                    brokers:
                      description: "Overrides for individual brokers. They take precedence over the templates."
                      items:
                        properties:
                          annotations:
                            additionalProperties:
                              maxLength: 4096
                              type: string
                            description: "Additional annotations for this broker's Service, or for its route if the listener has routes."
                            maxProperties: 256
                            type: object
                          host:
                            description: "The host name that this broker advertises to clients."
                            maxLength: 253
                            pattern: "^[A-Za-z0-9._:-]+$"
                            type: string
                          id:
                            description: "The ID of the broker that these overrides apply to."
                            format: int64
                            minimum: 0
                            type: integer
                          labels:
                            additionalProperties:
                              maxLength: 4096
                              type: string
                            description: "Additional labels for this broker's Service, or for its route if the listener has routes."
                            maxProperties: 256
                            type: object
                          loadBalancerIP:
                            description: "The IP address to request for this broker's load balancer. Requires type loadbalancer."
                            maxLength: 45
                            pattern: "^[0-9A-Fa-f.:]+$"
                            type: string
                          nodePort:
                            description: "The node port of this broker's Service."
                            format: int64
                            maximum: 65535
                            minimum: 1
                            type: integer
                          port:
                            description: "The port that this broker advertises to clients."
                            format: int64
                            maximum: 65535
                            minimum: 1
                            type: integer
                        required:
                        - id
                        type: object
                      maxItems: 256
                      type: array
                      x-kubernetes-list-map-keys:
                      - id
                      x-kubernetes-list-type: map
                    certificate:
                      description: "Your own server certificate, which all brokers present on this listener. Requires tls: true. If unset, the cluster CA issues a certificate for each broker."
                      properties:
                        certificate:
                          description: "The key in the Secret that contains the certificate chain in PEM format. Defaults to tls.crt."
                          maxLength: 253
                          type: string
                        key:
                          description: "The key in the Secret that contains the private key in PEM format. Defaults to tls.key."
                          maxLength: 253
                          type: string
                        secretName:
                          description: "The name of a Secret in the same namespace."
                          maxLength: 253
                          pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                          type: string
                      required:
                      - secretName
                      type: object
                    name:
                      description: "The name of the listener, which is unique within the cluster."
                      maxLength: 11
                      pattern: "^[a-z][a-z0-9]{0,10}$"
                      type: string
                    networkPolicyPeers:
                      description: "The peers that may connect to this listener, in the format of the from field of a NetworkPolicy. If unset, all peers are allowed."
                      items:
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      maxItems: 64
                      type: array
                    port:
                      default: 9092
                      description: "The port on which the brokers listen. It must be unique within the cluster, and 9404 is reserved. Defaults to 9092."
                      format: int64
                      maximum: 65535
                      minimum: 9092
                      type: integer
                    preferredNodePortAddressType:
                      description: "The type of node address that a nodeport listener advertises. If a node has no such address, the first of ExternalDNS, ExternalIP, InternalDNS, InternalIP and Hostname is used. The operator needs permission to list Nodes. If unset, brokers advertise the status.hostIP of their pods."
                      enum:
                      - ExternalDNS
                      - ExternalIP
                      - InternalDNS
                      - InternalIP
                      - Hostname
                      maxLength: 16
                      type: string
                    routes:
                      description: "Settings for the Ingresses, TLSRoutes or OpenShift Routes of the listener. Requires type ingress, tlsroute or route. The host of each broker comes from advertised.hostTemplate or brokers."
                      properties:
                        annotations:
                          additionalProperties:
                            maxLength: 4096
                            type: string
                          description: "Additional annotations for each per-broker route. Values can contain {nodeId} and {nodePodName}."
                          maxProperties: 256
                          type: object
                        bootstrapAnnotations:
                          additionalProperties:
                            maxLength: 4096
                            type: string
                          description: "Additional annotations for the bootstrap route."
                          maxProperties: 256
                          type: object
                        bootstrapHost:
                          description: "The host name that clients bootstrap from. Required for the types ingress and tlsroute."
                          maxLength: 253
                          pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                          type: string
                        bootstrapLabels:
                          additionalProperties:
                            maxLength: 4096
                            type: string
                          description: "Additional labels for the bootstrap route."
                          maxProperties: 256
                          type: object
                        ingressClassName:
                          description: "The IngressClass, whose controller must support TLS passthrough. Requires type ingress. If unset, the default class is used."
                          maxLength: 253
                          pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                          type: string
                        labels:
                          additionalProperties:
                            maxLength: 4096
                            type: string
                          description: "Additional labels for each per-broker route. Values can contain {nodeId} and {nodePodName}."
                          maxProperties: 256
                          type: object
                        parentRefs:
                          description: "The Gateways that the TLSRoutes attach to, in the format of the parentRefs field of a TLSRoute. Required for type tlsroute."
                          items:
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          maxItems: 64
                          type: array
                      type: object
                    services:
                      description: "Settings for the Services of the listener. Not allowed for type internal."
                      properties:
                        allocateLoadBalancerNodePorts:
                          default: true
                          description: "Whether Kubernetes assigns node ports to the load balancers. False requires type loadbalancer. Defaults to true."
                          type: boolean
                        annotations:
                          additionalProperties:
                            maxLength: 4096
                            type: string
                          description: "Additional annotations for each per-broker Service. Values can contain {nodeId} and {nodePodName}."
                          maxProperties: 256
                          type: object
                        bootstrapAnnotations:
                          additionalProperties:
                            maxLength: 4096
                            type: string
                          description: "Additional annotations for the bootstrap Service."
                          maxProperties: 256
                          type: object
                        bootstrapLabels:
                          additionalProperties:
                            maxLength: 4096
                            type: string
                          description: "Additional labels for the bootstrap Service."
                          maxProperties: 256
                          type: object
                        bootstrapLoadBalancerIP:
                          description: "The IP address to request for the bootstrap load balancer. Requires type loadbalancer."
                          maxLength: 45
                          pattern: "^[0-9A-Fa-f.:]+$"
                          type: string
                        bootstrapNodePort:
                          description: "The node port of the bootstrap Service. If unset, Kubernetes assigns one."
                          format: int64
                          maximum: 65535
                          minimum: 1
                          type: integer
                        externalTrafficPolicy:
                          description: "The externalTrafficPolicy of the Services. Cluster, the Kubernetes default, routes traffic through any node. Local routes it only to pods on the receiving node and preserves the client's IP address. Requires type nodeport or loadbalancer."
                          enum:
                          - Cluster
                          - Local
                          maxLength: 253
                          type: string
                        ipFamilies:
                          description: "The ipFamilies of the Services: IPv4, IPv6 or both. Kubernetes does not let the first family of an existing Service change."
                          items:
                            enum:
                            - IPv4
                            - IPv6
                            maxLength: 253
                            type: string
                          maxItems: 2
                          type: array
                        ipFamilyPolicy:
                          description: "The ipFamilyPolicy of the Services: SingleStack (the Kubernetes default), PreferDualStack or RequireDualStack."
                          enum:
                          - SingleStack
                          - PreferDualStack
                          - RequireDualStack
                          maxLength: 253
                          type: string
                        labels:
                          additionalProperties:
                            maxLength: 4096
                            type: string
                          description: "Additional labels for each per-broker Service. Values can contain {nodeId} and {nodePodName}."
                          maxProperties: 256
                          type: object
                        loadBalancerClass:
                          description: "The loadBalancerClass of the Services, which selects the load balancer implementation. Requires type loadbalancer."
                          maxLength: 253
                          type: string
                        loadBalancerSourceRanges:
                          description: "The CIDR ranges from which clients can reach the load balancers, such as 10.0.0.0/8. Requires type loadbalancer."
                          items:
                            maxLength: 253
                            type: string
                          maxItems: 64
                          type: array
                        nodePortTemplate:
                          description: "A template for the node port of each per-broker Service, such as 32100 + {nodeId}. If unset, Kubernetes assigns the ports."
                          maxLength: 20
                          pattern: "^[1-9][0-9]{0,4} ?\\+ ?\\{nodeId\\}$"
                          type: string
                      type: object
                    tls:
                      description: "Whether the listener uses TLS encryption. Defaults to false."
                      type: boolean
                    type:
                      default: internal
                      description: "How the listener is exposed. internal (the default) advertises the DNS names of the pods. cluster-ip, nodeport and loadbalancer create a Service of type ClusterIP, NodePort or LoadBalancer for each broker. ingress, tlsroute and route create an Ingress, a Gateway API TLSRoute or an OpenShift Route in front of each ClusterIP Service."
                      enum:
                      - internal
                      - cluster-ip
                      - nodeport
                      - loadbalancer
                      - ingress
                      - tlsroute
                      - route
                      maxLength: 16
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: "each listener needs a port of its own"
                  rule: "self.all(l, self.exists_one(m, m.port == l.port))"
                - message: "port 9404 and the name admin belong to the brokers' admin listener"
                  rule: "self.all(l, l.port != 9404 && l.name != 'admin')"
                - message: "a listener with a certificate, or with authentication of type tls, needs tls: true"
                  rule: "self.all(l, (has(l.tls) && l.tls) || !(has(l.certificate) || (has(l.authentication) && l.authentication.type == 'tls')))"
                - message: "preferredNodePortAddressType needs type nodeport"
                  rule: "self.all(l, l.type == 'nodeport' || !has(l.preferredNodePortAddressType))"
                - message: "a listener of type internal has no Services of its own"
                  rule: "self.all(l, l.type != 'internal' || !has(l.services))"
                - message: "loadBalancerClass and loadBalancerSourceRanges need type loadbalancer"
                  rule: "self.all(l, !has(l.services) || l.type == 'loadbalancer' || !(has(l.services.loadBalancerClass) || has(l.services.loadBalancerSourceRanges)))"
                - message: "node ports and externalTrafficPolicy need type nodeport or loadbalancer"
                  rule: "self.all(l, !has(l.services) || l.type in ['internal', 'nodeport', 'loadbalancer'] || !(has(l.services.bootstrapNodePort) || has(l.services.nodePortTemplate) || has(l.services.externalTrafficPolicy)))"
                - message: "bootstrapLoadBalancerIP and allocateLoadBalancerNodePorts need type loadbalancer"
                  rule: "self.all(l, l.type == 'loadbalancer' || !has(l.services) || (!has(l.services.bootstrapLoadBalancerIP) && (!has(l.services.allocateLoadBalancerNodePorts) || l.services.allocateLoadBalancerNodePorts)))"
                - message: "loadBalancerIP needs type loadbalancer"
                  rule: "self.all(l, l.type == 'loadbalancer' || !has(l.brokers) || !l.brokers.exists(b, has(b.loadBalancerIP)))"
                - message: "useServiceDnsDomain needs type internal or cluster-ip"
                  rule: "self.all(l, l.type in ['internal', 'cluster-ip'] || !has(l.advertised) || !has(l.advertised.useServiceDnsDomain) || !l.advertised.useServiceDnsDomain)"
                - message: "routes needs type ingress, tlsroute or route"
                  rule: "self.all(l, !has(l.routes) || l.type in ['ingress', 'tlsroute', 'route'])"
                - message: "the types ingress and route need tls: true, since they route by the TLS host name"
                  rule: "self.all(l, !(l.type in ['ingress', 'route']) || (has(l.tls) && l.tls))"
                - message: "the types ingress and tlsroute need routes.bootstrapHost"
                  rule: "self.all(l, !(l.type in ['ingress', 'tlsroute']) || (has(l.routes) && has(l.routes.bootstrapHost)))"
                - message: "routes.parentRefs is needed for type tlsroute, and only for it"
                  rule: "self.all(l, (l.type == 'tlsroute') == (has(l.routes) && has(l.routes.parentRefs) && size(l.routes.parentRefs) > 0))"
                - message: "routes.ingressClassName needs type ingress"
                  rule: "self.all(l, l.type == 'ingress' || !has(l.routes) || !has(l.routes.ingressClassName))"
              lostNodes:
                description: "How the operator reacts when the Kubernetes node of a pod is lost."
                properties:
                  afterSeconds:
                    default: 600
                    description: "The number of seconds to wait for a lost Kubernetes node to return before the policy applies. Defaults to 600."
                    format: int64
                    minimum: 0
                    type: integer
                  policy:
                    default: Replace
                    description: "Replace (the default) starts the pod on another Kubernetes node. If its volumes cannot move and other replicas have all its data, it gets new claims. Wait leaves the recovery to you."
                    enum:
                    - Replace
                    - Wait
                    maxLength: 253
                    type: string
                type: object
              paused:
                description: "Pauses reconciliation. If true, the operator still reports the status but changes nothing. Defaults to false."
                type: boolean
              rack:
                description: "Rack awareness from a label of the Kubernetes nodes."
                properties:
                  topologyKey:
                    description: "The node label whose value becomes broker.rack, such as topology.kubernetes.io/zone. Brokers run only on nodes with this label and spread over its values. A pool that sets broker.rack in its config keeps that rack. The operator needs permission to list Nodes."
                    maxLength: 253
                    pattern: "^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$"
                    type: string
                required:
                - topologyKey
                type: object
              registry:
                description: "A schema registry on port 8081 of the Service <cluster>-registry. An empty object is enough. It has TLS and logins if the cluster has them."
                properties:
                  allowAnonymous:
                    description: "Whether everyone who reaches the registry may read and change all schemas, although the cluster has authentication or authorization. Defaults to false."
                    type: boolean
                  alternativeNames:
                    description: "Additional DNS names and IP addresses for the cluster CA's certificate."
                    items:
                      maxLength: 253
                      pattern: "^(\\*\\.)?[A-Za-z0-9._:-]+$"
                      type: string
                    maxItems: 64
                    type: array
                  certificate:
                    description: "Your own server certificate, for the host names in it. The names of the Service and alternativeNames keep the certificate of the cluster CA."
                    properties:
                      certificate:
                        description: "The key in the Secret that contains the certificate chain in PEM format. Defaults to tls.crt."
                        maxLength: 253
                        type: string
                      key:
                        description: "The key in the Secret that contains the private key in PEM format. Defaults to tls.key."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                    required:
                    - secretName
                    type: object
                  clientCertificates:
                    description: "Whether certificates of the clients CA are accepted too. Defaults to false."
                    type: boolean
                  compatibility:
                    description: "The compatibility level where the registry has none stored. Defaults to BACKWARD."
                    enum:
                    - BACKWARD
                    - BACKWARD_TRANSITIVE
                    - FORWARD
                    - FORWARD_TRANSITIVE
                    - FULL
                    - FULL_TRANSITIVE
                    - NONE
                    maxLength: 253
                    type: string
                  enabled:
                    default: true
                    description: "Whether the registry runs. Its schemas stay in the topic _schemas either way. Defaults to true."
                    type: boolean
                  listener:
                    description: "The listener whose passwords, tokens or certificates callers use. Defaults to the first internal one with passwords, or else with any authentication."
                    maxLength: 63
                    type: string
                  networkPolicyPeers:
                    description: "The peers that may connect, in the format of the from field of a NetworkPolicy. The operator and the console are always allowed. If unset, all peers are allowed."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  plaintext:
                    description: "Whether the registry serves plain HTTP although the cluster has certificates. It needs allowAnonymous. Defaults to false."
                    type: boolean
                  podTemplate:
                    description: "Customizations for the pods. A change triggers a rolling restart."
                    properties:
                      affinity:
                        description: "The affinity rules of the pods. Unless podAntiAffinity is set, pods of the same role prefer different Kubernetes nodes."
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional annotations."
                        maxProperties: 256
                        type: object
                      dnsConfig:
                        description: "The DNS parameters of the pods."
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      dnsPolicy:
                        description: "The DNS policy of the pods. They must be able to resolve Services."
                        maxLength: 253
                        type: string
                      env:
                        description: "Additional environment variables. Those that the operator sets, and those that the servers read as settings, are rejected."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      hostAliases:
                        description: "Additional entries for the hosts file of the pods."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      hostUsers:
                        description: "If false, the pods run in a user namespace of their own."
                        type: boolean
                      imagePullSecrets:
                        description: "The Secrets that are used to pull the container image."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      initContainers:
                        description: "Containers that run before the server starts. They get no privileges or capabilities."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional labels. The operator's own labels take precedence."
                        maxProperties: 256
                        type: object
                      livenessProbe:
                        description: "The timing of the liveness probe. By default it allows 6 failures, 10 seconds apart."
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      nodeSelector:
                        description: "The node selector of the pods."
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      priorityClassName:
                        description: "The name of the PriorityClass of the pods."
                        maxLength: 253
                        type: string
                      readinessProbe:
                        description: "The timing of the readiness probe. By default it allows 3 failures, 1 second apart."
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      runtimeClassName:
                        description: "The name of the RuntimeClass of the pods."
                        maxLength: 253
                        type: string
                      schedulerName:
                        description: "The scheduler that places the pods."
                        maxLength: 253
                        type: string
                      securityContext:
                        description: "The security context of the pods. It is merged with the default, which meets the Pod Security Standard restricted and runs the pods as user and group 10001."
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      serviceAccountName:
                        description: "The service account of the pods. Its token is never mounted."
                        maxLength: 253
                        type: string
                      sidecars:
                        description: "Containers that run beside the server. They get no privileges or capabilities, and a pod is ready only while they are."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      startupProbe:
                        description: "The timing of the startup probe. By default it allows 120 failures, 1 second apart."
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      terminationGracePeriodSeconds:
                        description: "The number of seconds that a server has to shut down cleanly, at least 1. Defaults to 60."
                        type: integer
                      tolerations:
                        description: "The tolerations of the pods."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      topologySpreadConstraints:
                        description: "The topology spread constraints of the pods."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      userIds:
                        description: "Where the user and group IDs come from that securityContext does not set. Fixed uses 10001. Platform leaves them to the platform, as OpenShift requires. Defaults to Fixed, unless the operator runs with --platform-user-ids."
                        enum:
                        - Fixed
                        - Platform
                        maxLength: 253
                        type: string
                      volumeMounts:
                        description: "Where the additional volumes are mounted. They cannot cover the operator's directories."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      volumes:
                        description: "Additional volumes, of the types secret, configMap, emptyDir, persistentVolumeClaim, csi, image and downwardAPI."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - message: "podTemplate must not set labels or annotations under millrace.dev/, which the operator manages"
                      rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
                  replicas:
                    default: 2
                    description: "The number of pods. Defaults to 2."
                    format: int64
                    maximum: 16
                    minimum: 1
                    type: integer
                  resources:
                    description: "The CPU and memory requests and limits of each pod. Defaults to requests of 10m and 64Mi, a memory limit of 512Mi, and a CPU limit of 500m if the brokers have a CPU limit."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  route:
                    description: "A route with TLS passthrough from outside Kubernetes to the registry."
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional annotations."
                        maxProperties: 256
                        type: object
                      host:
                        description: "The host name that clients call."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      ingressClassName:
                        description: "The IngressClass, for type ingress."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional labels. The operator's own labels take precedence."
                        maxProperties: 256
                        type: object
                      parentRefs:
                        description: "The Gateways that the TLSRoute attaches to. Required for type tlsroute."
                        items:
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 64
                        type: array
                      type:
                        description: "ingress, tlsroute or route, as for a listener."
                        enum:
                        - ingress
                        - tlsroute
                        - route
                        maxLength: 253
                        type: string
                    required:
                    - type
                    - host
                    type: object
                    x-kubernetes-validations:
                    - message: "route must not set labels or annotations under millrace.dev/, which the operator manages"
                      rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
                type: object
                x-kubernetes-validations:
                - message: "listener and allowAnonymous exclude each other"
                  rule: "!has(self.listener) || !has(self.allowAnonymous) || !self.allowAnonymous"
                - message: "plaintext needs allowAnonymous: passwords are taken only over TLS"
                  rule: "!has(self.plaintext) || !self.plaintext || (has(self.allowAnonymous) && self.allowAnonymous)"
                - message: "a route has parentRefs exactly with type tlsroute, and a class only with ingress"
                  rule: "!has(self.route) || ((self.route.type == 'tlsroute') == has(self.route.parentRefs) && (self.route.type == 'ingress' || !has(self.route.ingressClassName)))"
              restoreFrom:
                description: "The backup in spec.bucket from which a new cluster starts. It can be removed afterwards. With other data, the cluster reports Stalled."
                properties:
                  allowPartial:
                    description: "Whether a cut that has missed partitions may be restored. Defaults to false."
                    type: boolean
                  clusterId:
                    description: "The status.clusterId of the cluster that was backed up."
                    maxLength: 253
                    pattern: "^[A-Za-z0-9_-]+$"
                    type: string
                  confirmedFor:
                    description: "The status.clusterId of this cluster. It lets retention, compaction and links go on once the cluster is restored. Retention then deletes the records that have aged since the backup."
                    maxLength: 253
                    pattern: "^[A-Za-z0-9_-]+$"
                    type: string
                  cut:
                    description: "The number of the cut to restore, in place of time."
                    format: int64
                    minimum: 0
                    type: integer
                  excludeTopics:
                    description: "The names of topics that are not restored."
                    items:
                      maxLength: 253
                      type: string
                    maxItems: 1024
                    type: array
                  key:
                    description: "The key of the backup that is restored. Defaults to spec.backup.key."
                    properties:
                      entry:
                        description: "The key in the Secret that contains at least 16 printable ASCII characters. Defaults to key."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                    required:
                    - secretName
                    type: object
                  quickCheck:
                    description: "Whether only the names and sizes of the objects are checked before the restore begins, and not their contents. Defaults to false."
                    type: boolean
                  readOnly:
                    description: "Whether the restore writes nothing to the backup, and copies tiered segments in place of pinning them. Defaults to false."
                    type: boolean
                  skipDamaged:
                    description: "Whether the records of damaged objects are left out. Defaults to false."
                    type: boolean
                  time:
                    description: "The time to go back to, in UTC and whole seconds, such as 2026-01-31T12:00:00Z. If unset, the latest state is restored."
                    format: date-time
                    maxLength: 253
                    pattern: "^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$"
                    type: string
                  withoutKey:
                    description: "Whether all that the backup's key encrypts is left out, such as users and ACLs, so that any key is accepted. Defaults to false."
                    type: boolean
                required:
                - clusterId
                type: object
                x-kubernetes-validations:
                - message: "set either time or cut"
                  rule: "!has(self.time) || !has(self.cut)"
              rollout:
                description: "Settings for the rolling restarts that apply a change."
                properties:
                  maintenanceWindows:
                    description: "The time windows in which a rollout may restart ready nodes. If unset, it may restart them at any time."
                    items:
                      properties:
                        days:
                          description: "The days on which the window opens, separated by commas, such as Sat,Sun. Defaults to every day."
                          maxLength: 27
                          pattern: "^(Mon|Tue|Wed|Thu|Fri|Sat|Sun)(,(Mon|Tue|Wed|Thu|Fri|Sat|Sun))*$"
                          type: string
                        durationMinutes:
                          description: "The length of the window in minutes."
                          format: int64
                          maximum: 10080
                          minimum: 1
                          type: integer
                        start:
                          description: "The time at which the window opens, as HH:MM in UTC, such as 02:30."
                          maxLength: 5
                          pattern: "^([01][0-9]|2[0-3]):[0-5][0-9]$"
                          type: string
                      required:
                      - start
                      - durationMinutes
                      type: object
                    maxItems: 16
                    type: array
                  stallTimeoutSeconds:
                    default: 600
                    description: "The number of seconds without progress after which a rollout is reported as stalled. Defaults to 600."
                    format: int64
                    maximum: 86400
                    minimum: 10
                    type: integer
                  strategy:
                    default: Auto
                    description: "The rollout strategy. Auto (the default) restarts the nodes one at a time. Supervised does the same, but restarts the controller or the ensemble's leader only when you delete its pod or annotate it with millrace.dev/restart. OnDelete waits for that action for every node."
                    enum:
                    - Auto
                    - Supervised
                    - OnDelete
                    maxLength: 253
                    type: string
                type: object
              services:
                description: "Settings for the Service that clients inside Kubernetes connect to, and for the headless Service. A change restarts nothing."
                properties:
                  aliases:
                    description: "Additional names for the Service that clients connect to, such as the name that they used before a migration. Each gets a Service of its own and is added to the certificates."
                    items:
                      maxLength: 63
                      pattern: "^[a-z]([-a-z0-9]*[a-z0-9])?$"
                      type: string
                    maxItems: 8
                    type: array
                  bootstrap:
                    description: "Labels and annotations for the Service that clients connect to, and for its aliases."
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional annotations."
                        maxProperties: 256
                        type: object
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional labels. The operator's own labels take precedence."
                        maxProperties: 256
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: "bootstrap must not set labels or annotations under millrace.dev/, which the operator manages"
                      rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
                  headless:
                    description: "Labels and annotations for the headless Service, which gives the pods their DNS names."
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional annotations."
                        maxProperties: 256
                        type: object
                      labels:
                        additionalProperties:
                          maxLength: 4096
                          type: string
                        description: "Additional labels. The operator's own labels take precedence."
                        maxProperties: 256
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: "headless must not set labels or annotations under millrace.dev/, which the operator manages"
                      rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
                  ipFamilies:
                    description: "The ipFamilies of the Services: IPv4, IPv6 or both. Kubernetes does not let the first family of an existing Service change."
                    items:
                      enum:
                      - IPv4
                      - IPv6
                      maxLength: 253
                      type: string
                    maxItems: 2
                    type: array
                  ipFamilyPolicy:
                    description: "The ipFamilyPolicy of the Services: SingleStack (the Kubernetes default), PreferDualStack or RequireDualStack."
                    enum:
                    - SingleStack
                    - PreferDualStack
                    - RequireDualStack
                    maxLength: 253
                    type: string
                type: object
              stopped:
                description: "Stops all pods of the cluster in order, and keeps its volumes, IDs and Services. Its ensemble stops too, unless another KafkaCluster needs it or it has keepRunning. Defaults to false."
                type: boolean
              topics:
                description: "Default policies for the KafkaTopic resources of this cluster."
                properties:
                  deletionPolicy:
                    default: Delete
                    description: "What happens to a topic when its KafkaTopic is deleted. Delete (the default) deletes the topic and its data. Retain keeps the topic."
                    enum:
                    - Delete
                    - Retain
                    maxLength: 253
                    type: string
                  driftPolicy:
                    default: Revert
                    description: "What happens when a topic is changed outside its KafkaTopic. Revert (the default) restores the declared settings. Report only lists the differences in the status of the KafkaTopic."
                    enum:
                    - Revert
                    - Report
                    maxLength: 253
                    type: string
                type: object
            type: object
            x-kubernetes-validations:
            - message: "set exactly one of ensembleRef and coordinator"
              rule: "has(self.ensembleRef) != has(self.coordinator)"
            - message: "ensembleRef cannot change: the ensemble stores the cluster's metadata"
              rule: "has(self.ensembleRef) == has(oldSelf.ensembleRef) && (!has(self.ensembleRef) || self.ensembleRef.name == oldSelf.ensembleRef.name)"
            - message: "chroot must not be /zookeeper: it belongs to the coordinators"
              rule: "!has(self.chroot) || !(self.chroot == '/zookeeper' || self.chroot.startsWith('/zookeeper/'))"
            - message: "chroot cannot change: the cluster would lose its metadata"
              rule: "has(self.chroot) == has(oldSelf.chroot) && (!has(self.chroot) || self.chroot == oldSelf.chroot)"
            - message: "backup needs bucket"
              rule: "!has(self.backup) || has(self.bucket)"
            - message: "a backup raises a feature level, so features cannot be None; remove backup first"
              rule: "!has(self.features) || self.features != 'None' || !has(self.backup)"
            - message: "remove backup, and wait for the rollout before you set features to None"
              rule: "!has(self.features) || self.features != 'None' || !has(oldSelf.backup)"
            - message: "this change would lock the present clients out of the schema registry; set registry.listener to require logins, or registry.allowAnonymous (and plaintext, to keep HTTP)"
              rule: "!has(oldSelf.registry) || !oldSelf.registry.enabled || !has(self.registry) || !self.registry.enabled || has(self.registry.listener) || (has(self.registry.allowAnonymous) && self.registry.allowAnonymous) || has(oldSelf.authorization) || (has(oldSelf.listeners) && oldSelf.listeners.exists(l, has(l.authentication))) || (has(self.listeners) && self.listeners.all(l, has(l.authentication))) || (!has(self.authorization) && (!has(self.listeners) || (!self.listeners.exists(l, has(l.authentication)) && (self.listeners.all(l, has(l.tls) && l.tls) || !self.listeners.exists(l, has(l.tls) && l.tls) || (has(oldSelf.listeners) && oldSelf.listeners.exists(l, has(l.tls) && l.tls))))))"
          status:
            default:
              observedGeneration: -1
            description: "The most recently observed state of the resource. The operator writes it."
            properties:
              adminTls:
                description: "Whether brokers are started with an admin port that requests a client certificate."
                type: boolean
              backup:
                description: "The state of the backup."
                properties:
                  checkedAt:
                    description: "The time of these figures. They are refreshed once a minute."
                    format: date-time
                    maxLength: 253
                    type: string
                  completeUntil:
                    description: "The time until which the bucket has everything. It also advances while nothing changes."
                    format: date-time
                    maxLength: 253
                    type: string
                  keyChangedAt:
                    description: "The time of the last change of the key. A restore to an earlier time needs the former key."
                    format: date-time
                    maxLength: 253
                    type: string
                  keyFingerprint:
                    description: "The fingerprint of the present key."
                    maxLength: 253
                    type: string
                  lastCut:
                    description: "The number of the last cut that has missed no partition."
                    format: int64
                    minimum: 0
                    type: integer
                  lastCutTime:
                    description: "The time of that cut."
                    format: date-time
                    maxLength: 253
                    type: string
                  restorableFrom:
                    description: "The earliest time that the controller has found restorable with the present key."
                    format: date-time
                    maxLength: 253
                    type: string
                  restorableUntil:
                    description: "The latest such time."
                    format: date-time
                    maxLength: 253
                    type: string
                  seal:
                    description: "The last cut of a cluster that stops."
                    properties:
                      askedAt:
                        description: "When the brokers were last asked to refuse writes."
                        format: date-time
                        maxLength: 253
                        type: string
                      outcome:
                        description: "Whether the backup has all records, or why not."
                        maxLength: 1000
                        type: string
                      ticket:
                        description: "The ticket of that request, while it runs."
                        maxLength: 253
                        type: string
                    type: object
                  verifiedAt:
                    description: "The time of the last check that the backup has passed."
                    format: date-time
                    maxLength: 253
                    type: string
                type: object
              balanceCheckedAt:
                description: "The time at which the last periodic check for imbalance finished."
                format: date-time
                maxLength: 253
                type: string
              balancedIds:
                description: "The IDs of the brokers that are not waiting to receive partitions after a scale-up."
                items:
                  format: int64
                  type: integer
                maxItems: 1024
                type: array
              brokersSummary:
                description: "The number of ready brokers and the desired number of brokers, such as 2/3."
                maxLength: 253
                type: string
              bucket:
                description: "The last accepted spec.bucket. Brokers keep it while a change is refused."
                properties:
                  azureAccount:
                    description: "The storage account of an az:// url."
                    maxLength: 253
                    type: string
                  checksum:
                    description: "The checksum that the store verifies for each upload: crc32c (the default) or md5."
                    enum:
                    - crc32c
                    - md5
                    maxLength: 253
                    type: string
                  endpoint:
                    description: "The http or https URL of the store. It has no default."
                    maxLength: 253
                    pattern: "^https?://[^/@ ]+(/[^@?# ]*)?$"
                    type: string
                  identity:
                    description: "Credentials that the cloud gives to the servers' pods."
                    properties:
                      clientId:
                        description: "The client ID, for the type Azure."
                        maxLength: 253
                        type: string
                      endpoint:
                        description: "The http or https URL of the service that issues the credentials."
                        maxLength: 253
                        pattern: "^https?://[^/@ ]+(/[^@?# ]*)?$"
                        type: string
                      serviceAccountName:
                        description: "The service account of the servers' pods. All types but EC2 need it."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      tenantId:
                        description: "The tenant ID, for the type Azure."
                        maxLength: 253
                        type: string
                      type:
                        description: "EKS for EKS Pod Identity, EC2 for the role of the machine, and GKE or Azure for their workload identities."
                        enum:
                        - EKS
                        - EC2
                        - GKE
                        - Azure
                        maxLength: 253
                        type: string
                    type: object
                  keys:
                    description: "Static keys from a Secret. The servers take new keys without a restart. Set one of keys, webIdentity and identity."
                    properties:
                      accessKeyId:
                        description: "The key in the Secret that contains the access key ID. Defaults to AWS_ACCESS_KEY_ID."
                        maxLength: 253
                        type: string
                      accountKey:
                        description: "The key in the Secret that contains the key of azureAccount. Defaults to AZURE_STORAGE_KEY."
                        maxLength: 253
                        type: string
                      secretAccessKey:
                        description: "The key in the Secret that contains the secret access key. Defaults to AWS_SECRET_ACCESS_KEY."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      sessionToken:
                        description: "The key in the Secret that contains the token of temporary keys. Defaults to AWS_SESSION_TOKEN, if the Secret has it."
                        maxLength: 253
                        type: string
                    type: object
                  kmsKeyId:
                    description: "The KMS key with which an s3:// store encrypts the objects."
                    maxLength: 1024
                    type: string
                  pathStyle:
                    default: true
                    description: "Whether the name of the bucket is a part of the path, and not of the host name. Defaults to true."
                    type: boolean
                  proxy:
                    description: "An HTTP proxy through which the servers reach the store."
                    properties:
                      secretName:
                        description: "The name of a Secret with the keys username and password, if the proxy requires authentication."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      url:
                        description: "The proxy, as http://HOST:PORT."
                        maxLength: 253
                        pattern: "^https?://[^/@ ]+/?$"
                        type: string
                    type: object
                  region:
                    description: "The region that requests are signed for. Defaults to us-east-1."
                    maxLength: 253
                    type: string
                  trustedCertificate:
                    description: "The CA certificates with which the servers verify endpoint and stsEndpoint. If unset, they trust the public root certificates of the image."
                    properties:
                      certificate:
                        description: "The key in the Secret that contains the CA certificates in PEM format. Defaults to ca.crt."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                    type: object
                  url:
                    description: "The bucket, as s3://BUCKET/PREFIX or az://CONTAINER/PREFIX. With file:///DIRECTORY it is a directory that every podTemplate mounts, and no other field is set."
                    maxLength: 1024
                    pattern: "^((s3|az)://[^/@: ]+(/.*)?|file:///.+)$"
                    type: string
                  webIdentity:
                    description: "A role that the servers assume with a token of a service account, for the audience sts.amazonaws.com."
                    properties:
                      roleArn:
                        description: "The ARN of the role."
                        maxLength: 1024
                        type: string
                      serviceAccountName:
                        description: "The service account of the servers' pods."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      stsEndpoint:
                        description: "The http or https URL of the service that exchanges the token."
                        maxLength: 253
                        pattern: "^https?://[^/@ ]+/?$"
                        type: string
                    type: object
                type: object
              chroot:
                description: "The znode path under which the cluster stores its metadata."
                maxLength: 256
                type: string
              clusterId:
                description: "The Kafka cluster ID. A restore from the backup needs it."
                maxLength: 253
                type: string
              conditions:
                description: "The latest observations of the resource's state."
                items:
                  properties:
                    lastTransitionTime:
                      description: "The time at which the status of the condition last changed."
                      format: date-time
                      maxLength: 253
                      type: string
                    message:
                      description: "A human-readable explanation of the status."
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: "The metadata.generation on which the condition is based."
                      format: int64
                      type: integer
                    reason:
                      description: "A machine-readable reason for the status, in CamelCase."
                      maxLength: 256
                      type: string
                    status:
                      description: "The status of the condition: True, False or Unknown."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      maxLength: 253
                      type: string
                    type:
                      description: "The type of the condition, such as Ready."
                      maxLength: 64
                      type: string
                  required:
                  - type
                  type: object
                maxItems: 24
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              controllerId:
                description: "The ID of the broker that is the active controller."
                format: int64
                type: integer
              features:
                description: "The finalized feature levels of the cluster."
                properties:
                  backupVersion:
                    description: "The level of millrace.backup.version. A backup or a restore raises it to 1."
                    format: int64
                    type: integer
                  groupVersion:
                    description: "The level of group.version. Level 1 offers the consumer group protocol."
                    format: int64
                    type: integer
                  linkVersion:
                    description: "The level of millrace.link.version. The first cluster link raises it to 1."
                    format: int64
                    type: integer
                  lowering:
                    description: "Whether a level was lowered and the brokers have not finished cleaning up."
                    type: boolean
                  shareVersion:
                    description: "The level of share.version. Level 1 offers share groups, and 2 dead-letter topics."
                    format: int64
                    type: integer
                  tierVersion:
                    description: "The level of millrace.tier.version. The first tiered topic raises it to 1."
                    format: int64
                    type: integer
                  transactionVersion:
                    description: "The level of transaction.version. Level 2 offers version 2 of transactions."
                    format: int64
                    type: integer
                type: object
              image:
                description: "The container image that the brokers should run."
                maxLength: 512
                type: string
              internalTopicReplicas:
                description: "The replication factor with which the consumer offsets topic is created, unless spec.config sets one. It is the initial number of brokers, up to 3."
                format: int64
                type: integer
              listeners:
                description: "The bootstrap addresses of each listener."
                items:
                  properties:
                    bootstrap:
                      description: "The value for bootstrap.servers of clients that use this listener."
                      maxLength: 4096
                      type: string
                    name:
                      description: "The name of the listener, which is unique within the cluster."
                      maxLength: 253
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              observedGeneration:
                description: "The metadata.generation that the operator last reconciled."
                format: int64
                type: integer
              offlinePartitions:
                description: "The number of partitions that have no leader."
                format: int64
                type: integer
              rackTopologyKey:
                description: "The node label from which brokers take their rack. It follows spec.rack.topologyKey once the operator has checked that key."
                maxLength: 253
                type: string
              registry:
                description: "The state of the schema registry."
                properties:
                  listener:
                    description: "The listener whose logins callers use."
                    maxLength: 253
                    type: string
                  replicasSummary:
                    description: "The number of ready pods and the desired number of pods, such as 1/2."
                    maxLength: 253
                    type: string
                  url:
                    description: "The value of schema.registry.url for clients."
                    maxLength: 1024
                    type: string
                type: object
              restore:
                description: "The state of spec.restoreFrom."
                properties:
                  attempt:
                    description: "A hash of the spec that was last tried."
                    maxLength: 253
                    type: string
                  checkedAt:
                    description: "The time of these figures. They are refreshed every five seconds."
                    format: date-time
                    maxLength: 253
                    type: string
                  cut:
                    description: "The number of the cut that is restored."
                    format: int64
                    minimum: 0
                    type: integer
                  doneBytes:
                    description: "The bytes that the present phase has processed."
                    format: int64
                    minimum: 0
                    type: integer
                  id:
                    description: "The ID under which millrace backup status shows the restore."
                    format: int64
                    minimum: 0
                    type: integer
                  phase:
                    description: "Pending, Checking, Copying, Opening, Unconfirmed, Completed, Failed, Ignored or Abandoned. Clients are served from Unconfirmed on."
                    maxLength: 253
                    type: string
                  problem:
                    description: "Why the restore has failed or was ignored, or what it waits for."
                    maxLength: 1000
                    type: string
                  report:
                    description: "The plan of the restore, what was aborted, and what clients should do."
                    items:
                      maxLength: 1000
                      type: string
                    maxItems: 32
                    type: array
                  request:
                    description: "The spec.restoreFrom that was carried out on this data, in short."
                    maxLength: 1000
                    type: string
                  secondsLeft:
                    description: "The estimated time left. It is absent if unknown."
                    format: int64
                    minimum: 0
                    type: integer
                  source:
                    description: "The backup that is restored."
                    maxLength: 253
                    type: string
                  ticket:
                    description: "The ticket of the order, while the controller looks for the cut."
                    maxLength: 253
                    type: string
                  time:
                    description: "The instant whose state is restored."
                    format: date-time
                    maxLength: 253
                    type: string
                  totalBytes:
                    description: "The bytes that the present phase has to process."
                    format: int64
                    minimum: 0
                    type: integer
                type: object
              retentionHold:
                description: "Present while retention and compaction wait for a confirmation, after a take-over or a restore."
                properties:
                  cause:
                    description: "Why the hold began: TakeOver, Restore, or Brokers if it was set on the brokers, as they do themselves after a restore of the coordinators."
                    maxLength: 32
                    type: string
                  compactionBytes:
                    description: "The number of bytes that are due for compaction, over all replicas. It is absent while no broker knows it."
                    format: int64
                    minimum: 0
                    type: integer
                  id:
                    description: "The ID of this hold. To end the hold, set the annotation millrace.dev/confirm-retention of the KafkaCluster to this value."
                    maxLength: 32
                    type: string
                  partial:
                    description: "Whether retentionBytes or compactionBytes lacks the figure of a broker."
                    type: boolean
                  retentionBytes:
                    description: "The number of bytes that retention would delete now, over all replicas. It is absent while no broker knows it."
                    format: int64
                    minimum: 0
                    type: integer
                type: object
              rollout:
                description: "The progress of the current or the most recent rollout."
                properties:
                  done:
                    description: "The number of nodes that run the desired configuration."
                    format: int64
                    type: integer
                  lastProgress:
                    description: "The last time at which a node was restarted or became ready again."
                    format: date-time
                    maxLength: 253
                    type: string
                  phase:
                    description: "The phase of the rollout: Idle, Rolling, Waiting, Deferred or Stalled. Deferred means that it waits for a manual restart or a maintenance window."
                    maxLength: 32
                    type: string
                  reason:
                    description: "The reason for the rollout."
                    maxLength: 256
                    type: string
                  summary:
                    description: "The progress as done/total while a rollout is running."
                    maxLength: 32
                    type: string
                  total:
                    description: "The number of nodes in the rollout."
                    format: int64
                    type: integer
                  waitingFor:
                    description: "The condition that the next step of the rollout is waiting for."
                    maxLength: 512
                    type: string
                type: object
              routeKinds:
                description: "The kinds of routes that the operator has created for the listeners: Ingress, TLSRoute or Route."
                items:
                  maxLength: 253
                  type: string
                maxItems: 3
                type: array
              startOrder:
                description: "The IDs of the brokers of a stopped cluster in the order in which they start. They stop in the reverse order."
                items:
                  format: int64
                  type: integer
                maxItems: 1024
                type: array
              startingId:
                description: "The ID of the broker whose turn it is to start."
                format: int64
                type: integer
              startingSince:
                description: "The time at which that broker's turn began."
                format: date-time
                maxLength: 253
                type: string
              underReplicated:
                description: "The number of partitions that have fewer in-sync replicas than assigned replicas."
                format: int64
                type: integer
              usedIds:
                description: "Every broker ID that has been assigned in this cluster."
                items:
                  format: int64
                  type: integer
                maxItems: 1024
                type: array
              version:
                description: "The Millrace version that the brokers are running."
                maxLength: 253
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must be at most 40 characters from a-z, 0-9 and '-', and begin with a letter: Services are named after it"
          rule: "size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: brokerpools.millrace.dev
spec:
  group: millrace.dev
  names:
    categories:
    - millrace
    kind: BrokerPool
    listKind: BrokerPoolList
    plural: brokerpools
    shortNames:
    - bpl
    singular: brokerpool
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.clusterRef.name"
      name: Cluster
      type: string
    - jsonPath: ".spec.replicas"
      name: Desired
      type: integer
    - jsonPath: ".status.readyReplicas"
      name: Ready
      type: integer
    - jsonPath: ".status.nodeIdsText"
      name: "Node IDs"
      type: string
    - jsonPath: ".spec.storage.size"
      name: Storage
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Draining\")].message"
      name: Draining
      type: string
    - jsonPath: ".status.autoscaledReplicas"
      name: Autoscaled
      priority: 1
      type: integer
    - jsonPath: ".status.recommendedReplicas"
      name: Recommended
      priority: 1
      type: integer
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A group of brokers of one KafkaCluster that share their settings, storage layout and pod template."
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: "The desired state of the resource."
            properties:
              autoscale:
                description: "Lets the operator choose the number of brokers from the measured load."
                properties:
                  max:
                    description: "The most brokers."
                    format: int64
                    maximum: 100
                    minimum: 1
                    type: integer
                  min:
                    description: "The fewest brokers."
                    format: int64
                    maximum: 100
                    minimum: 1
                    type: integer
                required:
                - min
                - max
                type: object
                x-kubernetes-validations:
                - message: "max must not be below min"
                  rule: "self.max >= self.min"
              claimTemplate:
                description: "Customizations for all PersistentVolumeClaims of the nodes. A change restarts no pod."
                properties:
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional annotations."
                    maxProperties: 256
                    type: object
                  labels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional labels. The operator's own labels take precedence."
                    maxProperties: 256
                    type: object
                  selector:
                    description: "A label selector for the PersistentVolumes that new claims may bind to."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  snapshotName:
                    description: "The VolumeSnapshot from which a claim is created if its node has never been ready. It must contain {claimName}, which stands for the name of the claim."
                    maxLength: 253
                    pattern: "^[-a-z0-9.]*[{]claimName[}][-a-z0-9.]*$"
                    type: string
                  volumeAttributesClassName:
                    description: "The VolumeAttributesClass of the claims. If it is removed, existing claims keep theirs."
                    maxLength: 253
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "claimTemplate must not set labels or annotations under millrace.dev/, which the operator manages"
                  rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
              clusterRef:
                description: "The KafkaCluster that this pool belongs to. Cannot be changed."
                properties:
                  name:
                    description: "The name of the resource, which must be in the same namespace."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                required:
                - name
                type: object
              config:
                description: "Broker settings for this pool, named as in server.properties. They override spec.config of the KafkaCluster. Settings that the operator manages, such as listeners and log.dirs, are rejected. Values can be strings, numbers or booleans."
                maxProperties: 256
                properties:
                  "":
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds an empty key"
                      rule: "false"
                  advertised.listeners:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  broker.id:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  broker.id.generation.enable:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  control.plane.listener.name:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  inter.broker.listener.name:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  listener.security.protocol.map:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  listeners:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  log.dir:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  log.dirs:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  millrace.admin.listener:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                  zookeeper.connect:
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: "config holds a key that the operator sets"
                      rule: "false"
                type: object
                x-kubernetes-preserve-unknown-fields: true
              drainNodeIds:
                description: "The IDs of brokers to drain. They keep running, but their partitions move to other brokers and they receive no new ones."
                items:
                  format: int64
                  type: integer
                maxItems: 100
                type: array
              nodeIdRange:
                description: "The range from which the brokers of this pool get their broker.id."
                properties:
                  end:
                    default: 999
                    description: "The highest ID of the range, inclusive. Defaults to 999."
                    format: int64
                    maximum: 1000000
                    minimum: 0
                    type: integer
                  start:
                    default: 0
                    description: "The lowest ID of the range, inclusive. Defaults to 0."
                    format: int64
                    maximum: 1000000
                    minimum: 0
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: "end must not be below start"
                  rule: "self.end >= self.start"
              podTemplate:
                description: "Customizations for the pods. A change triggers a rolling restart."
                properties:
                  affinity:
                    description: "The affinity rules of the pods. Unless podAntiAffinity is set, pods of the same role prefer different Kubernetes nodes."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional annotations."
                    maxProperties: 256
                    type: object
                  dnsConfig:
                    description: "The DNS parameters of the pods."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  dnsPolicy:
                    description: "The DNS policy of the pods. They must be able to resolve Services."
                    maxLength: 253
                    type: string
                  env:
                    description: "Additional environment variables. Those that the operator sets, and those that the servers read as settings, are rejected."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  hostAliases:
                    description: "Additional entries for the hosts file of the pods."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  hostUsers:
                    description: "If false, the pods run in a user namespace of their own."
                    type: boolean
                  imagePullSecrets:
                    description: "The Secrets that are used to pull the container image."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  initContainers:
                    description: "Containers that run before the server starts. They get no privileges or capabilities."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  labels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional labels. The operator's own labels take precedence."
                    maxProperties: 256
                    type: object
                  livenessProbe:
                    description: "The timing of the liveness probe. By default it allows 6 failures, 10 seconds apart."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  logLevel:
                    description: "The level at which the servers log when they start. Defaults to INFO."
                    enum:
                    - DEBUG
                    - INFO
                    - WARN
                    - ERROR
                    maxLength: 253
                    type: string
                  nodeSelector:
                    description: "The node selector of the pods."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  priorityClassName:
                    description: "The name of the PriorityClass of the pods."
                    maxLength: 253
                    type: string
                  readinessProbe:
                    description: "The timing of the readiness probe. By default it allows 3 failures, 1 second apart."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  runtimeClassName:
                    description: "The name of the RuntimeClass of the pods."
                    maxLength: 253
                    type: string
                  schedulerName:
                    description: "The scheduler that places the pods."
                    maxLength: 253
                    type: string
                  securityContext:
                    description: "The security context of the pods. It is merged with the default, which meets the Pod Security Standard restricted and runs the pods as user and group 10001."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  serviceAccountName:
                    description: "The service account of the pods. Its token is never mounted."
                    maxLength: 253
                    type: string
                  sidecars:
                    description: "Containers that run beside the server. They get no privileges or capabilities, and a pod is ready only while they are."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  startupProbe:
                    description: "The timing of the startup probe. By default it allows 120 failures, 1 second apart."
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  terminationGracePeriodSeconds:
                    description: "The number of seconds that a server has to shut down cleanly, at least 1. Defaults to 60."
                    type: integer
                  tolerations:
                    description: "The tolerations of the pods."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  topologySpreadConstraints:
                    description: "The topology spread constraints of the pods."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  userIds:
                    description: "Where the user and group IDs come from that securityContext does not set. Fixed uses 10001. Platform leaves them to the platform, as OpenShift requires. Defaults to Fixed, unless the operator runs with --platform-user-ids."
                    enum:
                    - Fixed
                    - Platform
                    maxLength: 253
                    type: string
                  volumeMounts:
                    description: "Where the additional volumes are mounted. They cannot cover the operator's directories."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                  volumes:
                    description: "Additional volumes, of the types secret, configMap, emptyDir, persistentVolumeClaim, csi, image and downwardAPI."
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    type: array
                type: object
                x-kubernetes-validations:
                - message: "podTemplate must not set labels or annotations under millrace.dev/, which the operator manages"
                  rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
              removeNodeIds:
                description: "The IDs of the brokers to remove first when replicas is lowered. After these, the brokers with the highest IDs are removed."
                items:
                  format: int64
                  type: integer
                maxItems: 100
                type: array
              replicas:
                default: 1
                description: "The number of brokers in the pool. When it is lowered, the operator moves all partitions off the surplus brokers and then removes them. With autoscale, it is only the size of a new pool. Defaults to 1."
                format: int64
                maximum: 100
                minimum: 0
                type: integer
              resources:
                description: "The CPU and memory requests and limits of the container."
                type: object
                x-kubernetes-preserve-unknown-fields: true
              storage:
                default:
                  size: "1Gi"
                  type: PersistentClaim
                description: "Storage settings for the data of each node."
                properties:
                  autoGrow:
                    description: "Enlarges each claim, also those of volumes, when it is 75 % full or will be full within six hours."
                    properties:
                      limit:
                        description: "The size up to which each claim may grow, such as 2Ti."
                        maxLength: 20
                        pattern: "^[1-9][0-9]*(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$"
                        type: string
                    required:
                    - limit
                    type: object
                  deleteClaim:
                    description: "Whether the claims and their data are deleted when this resource is deleted. Defaults to false."
                    type: boolean
                  size:
                    description: "The size of each PersistentVolumeClaim, 1Gi by default. Increasing it expands the claims if their storage class allows it. Claims never shrink. With Ephemeral, it is the limit above which a pod is evicted; by default there is none, and a change restarts the pods."
                    maxLength: 20
                    pattern: "^[1-9][0-9]*(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$"
                    type: string
                  storageClass:
                    description: "The storage class of the claims. Defaults to the default storage class of the Kubernetes cluster. Cannot be changed."
                    maxLength: 253
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                  type:
                    default: PersistentClaim
                    description: "The storage type. PersistentClaim (the default) stores the data in a PersistentVolumeClaim, which outlives the pod. With Ephemeral, the data is lost when the pod is deleted. Cannot be changed."
                    enum:
                    - PersistentClaim
                    - Ephemeral
                    maxLength: 253
                    type: string
                type: object
                x-kubernetes-validations:
                - message: "storage.type cannot change: the existing data would be lost"
                  rule: "self.type == oldSelf.type"
                - message: "storage.storageClass cannot change: existing claims keep their storage class"
                  rule: "has(self.storageClass) == has(oldSelf.storageClass) && (!has(self.storageClass) || self.storageClass == oldSelf.storageClass)"
              takeOver:
                description: "Starts nodes on the data of stopped Apache servers, such as those of Strimzi or of Bitnami's charts."
                properties:
                  claims:
                    description: "Existing PersistentVolumeClaims in the same namespace. The operator never creates, deletes or replaces a claim in this list, and a node does not start while another pod uses its claim or if the data is not there."
                    items:
                      properties:
                        directory:
                          description: "The log directory, which contains meta.properties, relative to the root of the volume. Defaults to the root."
                          maxLength: 253
                          pattern: "^[A-Za-z0-9_][A-Za-z0-9._-]*(/[A-Za-z0-9_][A-Za-z0-9._-]*)*$"
                          type: string
                        name:
                          description: "The name of the claim."
                          maxLength: 253
                          pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                          type: string
                        nodeId:
                          description: "The broker.id of the broker that wrote the claim."
                          format: int64
                          maximum: 1000000
                          minimum: 0
                          type: integer
                        volume:
                          default: 0
                          description: "The ID of the entry in spec.volumes that the claim provides. Defaults to 0, the volume of spec.storage."
                          format: int64
                          maximum: 9
                          minimum: 0
                          type: integer
                      required:
                      - name
                      - name
                      - nodeId
                      type: object
                    maxItems: 1000
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
              volumes:
                description: "Additional data volumes for each broker (JBOD). A volume that is removed from the list is drained first. Requires storage.type PersistentClaim."
                items:
                  properties:
                    id:
                      description: "The ID of the volume, which is unique within the pool."
                      format: int64
                      maximum: 9
                      minimum: 1
                      type: integer
                    size:
                      description: "The size of the volume's PersistentVolumeClaims, such as 100Gi. Increasing it expands the claims if their storage class allows it."
                      maxLength: 20
                      pattern: "^[1-9][0-9]*(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$"
                      type: string
                    storageClass:
                      description: "The storage class of new claims for this volume. Defaults to storage.storageClass."
                      maxLength: 253
                      pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                      type: string
                  required:
                  - id
                  - size
                  type: object
                maxItems: 9
                type: array
                x-kubernetes-list-map-keys:
                - id
                x-kubernetes-list-type: map
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: "clusterRef cannot change: the brokers hold the data of their cluster"
              rule: "self.clusterRef.name == oldSelf.clusterRef.name"
            - message: "takeOver needs storage.type PersistentClaim"
              rule: "!has(self.takeOver) || self.storage.type != 'Ephemeral'"
            - message: "replicas has no effect with autoscale: change autoscale.min or max"
              rule: "!has(self.autoscale) || !has(oldSelf.autoscale) || self.replicas in [1, oldSelf.replicas, self.autoscale.max]"
            - message: "autoGrow needs storage.type PersistentClaim"
              rule: "!has(self.storage) || !has(self.storage.autoGrow) || self.storage.type != 'Ephemeral'"
            - message: "volumes need storage.type PersistentClaim"
              rule: "!has(self.volumes) || size(self.volumes) == 0 || self.storage.type != 'Ephemeral'"
          status:
            default:
              observedGeneration: -1
            description: "The most recently observed state of the resource. The operator writes it."
            properties:
              autoscaledReplicas:
                description: "The number of brokers that autoscale has chosen."
                format: int64
                type: integer
              conditions:
                description: "The latest observations of the resource's state."
                items:
                  properties:
                    lastTransitionTime:
                      description: "The time at which the status of the condition last changed."
                      format: date-time
                      maxLength: 253
                      type: string
                    message:
                      description: "A human-readable explanation of the status."
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: "The metadata.generation on which the condition is based."
                      format: int64
                      type: integer
                    reason:
                      description: "A machine-readable reason for the status, in CamelCase."
                      maxLength: 256
                      type: string
                    status:
                      description: "The status of the condition: True, False or Unknown."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      maxLength: 253
                      type: string
                    type:
                      description: "The type of the condition, such as Ready."
                      maxLength: 64
                      type: string
                  required:
                  - type
                  type: object
                maxItems: 24
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              drainBytesLeft:
                description: "The number of bytes that remain to be copied from the brokers that are being removed."
                format: int64
                type: integer
              drainSecondsLeft:
                description: "The estimated number of seconds until the drain completes, at the average rate so far."
                format: int64
                type: integer
              drainedClaims:
                description: "The claims of removed brokers. They stay until you delete them."
                items:
                  maxLength: 253
                  type: string
                maxItems: 100
                type: array
              draining:
                description: "The IDs of the brokers that are being removed or are listed in spec.drainNodeIds."
                items:
                  format: int64
                  type: integer
                maxItems: 1024
                type: array
              grownSizes:
                additionalProperties:
                  maxLength: 4096
                  type: string
                description: "With autoGrow, the size of new claims by volume ID. 0 is spec.storage."
                maxProperties: 256
                type: object
              nodeIds:
                description: "The IDs of the brokers in the pool."
                items:
                  format: int64
                  type: integer
                maxItems: 1024
                type: array
              nodeIdsText:
                description: "The broker IDs as one string, for the output of kubectl get."
                maxLength: 8192
                type: string
              observedGeneration:
                description: "The metadata.generation that the operator last reconciled."
                format: int64
                type: integer
              readyReplicas:
                description: "The number of brokers in the pool that are ready."
                format: int64
                type: integer
              recommendation:
                description: "The reason for recommendedReplicas."
                maxLength: 4096
                type: string
              recommendedReplicas:
                description: "The next number of brokers that the load calls for, if the load is known."
                format: int64
                type: integer
              replicas:
                description: "The current number of brokers in the pool."
                format: int64
                type: integer
              scalingFrom:
                description: "The number of brokers to return to if the current step cannot complete."
                format: int64
                type: integer
              selector:
                description: "The label selector of the pool's pods, for the scale subresource."
                maxLength: 512
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must be at most 40 characters from a-z, 0-9 and '-': pods are named after it"
          rule: "size(self.metadata.name) <= 40 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')"
        - message: "to remove autoscale, set replicas in the same change to at least status.autoscaledReplicas, or to autoscale.max if that is absent"
          rule: "!has(oldSelf.spec.autoscale) || has(self.spec.autoscale) || self.spec.replicas >= (has(oldSelf.status) && has(oldSelf.status.autoscaledReplicas) ? oldSelf.status.autoscaledReplicas : oldSelf.spec.autoscale.max)"
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: ".status.selector"
        specReplicasPath: ".spec.replicas"
        statusReplicasPath: ".status.replicas"
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: clusternodes.millrace.dev
spec:
  group: millrace.dev
  names:
    categories:
    - millrace
    kind: ClusterNode
    listKind: ClusterNodeList
    plural: clusternodes
    shortNames:
    - cnode
    singular: clusternode
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.clusterRef.name"
      name: Cluster
      type: string
    - jsonPath: ".spec.role"
      name: Role
      type: string
    - jsonPath: ".spec.nodeId"
      name: ID
      type: integer
    - jsonPath: ".status.phase"
      name: Phase
      type: string
    - jsonPath: ".status.leaders"
      name: Leaders
      type: integer
    - jsonPath: ".status.rack"
      name: Rack
      priority: 1
      type: string
    - jsonPath: ".status.version"
      name: Version
      type: string
    - jsonPath: ".status.lastRestartReason"
      name: Restarts
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "The identity and state of one broker or coordinator. The operator creates and manages these resources."
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: "The desired state of the resource."
            properties:
              clusterRef:
                description: "The KafkaCluster or CoordinatorEnsemble that the node belongs to. Cannot be changed."
                properties:
                  name:
                    description: "The name of the resource, which must be in the same namespace."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                required:
                - name
                type: object
              nodeId:
                description: "The broker.id of a broker, or the myid of a coordinator. Cannot be changed."
                format: int64
                maximum: 1000000
                minimum: 0
                type: integer
              pool:
                description: "The name of the BrokerPool that the broker belongs to. Unset for a coordinator."
                maxLength: 63
                type: string
              role:
                description: "The role of the node: broker or coordinator. Cannot be changed."
                enum:
                - broker
                - coordinator
                maxLength: 253
                type: string
            required:
            - clusterRef
            - role
            - nodeId
            type: object
            x-kubernetes-validations:
            - message: "the identity of a node cannot change: nodeId, role and clusterRef are immutable"
              rule: "self.nodeId == oldSelf.nodeId && self.role == oldSelf.role && self.clusterRef.name == oldSelf.clusterRef.name"
          status:
            default:
              observedGeneration: -1
            description: "The most recently observed state of the resource. The operator writes it."
            properties:
              address:
                description: "The address of the node's pod."
                maxLength: 253
                type: string
              claimGeneration:
                description: "The number of times that the node's PersistentVolumeClaims were replaced because their Kubernetes node was lost."
                format: int64
                type: integer
              conditions:
                description: "The latest observations of the resource's state."
                items:
                  properties:
                    lastTransitionTime:
                      description: "The time at which the status of the condition last changed."
                      format: date-time
                      maxLength: 253
                      type: string
                    message:
                      description: "A human-readable explanation of the status."
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: "The metadata.generation on which the condition is based."
                      format: int64
                      type: integer
                    reason:
                      description: "A machine-readable reason for the status, in CamelCase."
                      maxLength: 256
                      type: string
                    status:
                      description: "The status of the condition: True, False or Unknown."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      maxLength: 253
                      type: string
                    type:
                      description: "The type of the condition, such as Ready."
                      maxLength: 64
                      type: string
                  required:
                  - type
                  type: object
                maxItems: 24
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              lastRestartReason:
                description: "The reason for the most recent restart."
                maxLength: 512
                type: string
              leaders:
                description: "The number of partitions that the broker leads."
                format: int64
                type: integer
              liveHash:
                description: "A hash of the configuration that the broker has applied without a restart."
                maxLength: 64
                type: string
              liveKeys:
                description: "The settings that the operator applies to the running broker as dynamic configuration."
                maxLength: 65536
                type: string
              observedGeneration:
                description: "The metadata.generation that the operator last reconciled."
                format: int64
                type: integer
              observedHash:
                description: "A hash of the configuration that the node is running."
                maxLength: 64
                type: string
              phase:
                description: "The lifecycle phase of the node: Pending, Starting, Running, Outdated, Restarting, Stuck, Lost, Stopping, Stopped, Draining or Drained. Outdated means that it runs an earlier configuration."
                maxLength: 32
                type: string
              pod:
                description: "The name of the pod that runs the node."
                maxLength: 253
                type: string
              rack:
                description: "The rack that the broker has taken from the label of its Kubernetes node."
                maxLength: 253
                type: string
              restartHash:
                description: "A hash of the settings that the broker can only apply by restarting."
                maxLength: 64
                type: string
              restarts:
                description: "The restart count of the node's container."
                format: int64
                type: integer
              servedHash:
                description: "A hash of the configuration with which the node was last ready."
                maxLength: 64
                type: string
              version:
                description: "The Millrace version that the node is running."
                maxLength: 253
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: kafkatopics.millrace.dev
spec:
  group: millrace.dev
  names:
    categories:
    - millrace
    kind: KafkaTopic
    listKind: KafkaTopicList
    plural: kafkatopics
    shortNames:
    - ktp
    singular: kafkatopic
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.clusterRef.name"
      name: Cluster
      type: string
    - jsonPath: ".spec.partitions"
      name: Partitions
      type: integer
    - jsonPath: ".spec.replicas"
      name: RF
      type: integer
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].status"
      name: Ready
      type: string
    - jsonPath: ".status.driftSummary"
      name: Drift
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A topic in a KafkaCluster."
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: "The desired state of the resource."
            properties:
              clusterRef:
                description: "The KafkaCluster that the topic belongs to. Cannot be changed."
                properties:
                  name:
                    description: "The name of the KafkaCluster."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                  namespace:
                    description: "The namespace of the KafkaCluster. Defaults to the namespace of this resource. A cluster in another namespace must list this one in spec.allowedNamespaces."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"
                    type: string
                required:
                - name
                type: object
              config:
                description: "Topic settings under their Kafka names, such as retention.ms. Values can be strings, numbers or booleans."
                maxProperties: 256
                type: object
                x-kubernetes-preserve-unknown-fields: true
              deletionPolicy:
                description: "What happens to a managed topic when this resource is deleted. Delete deletes the topic and its data. Retain keeps the topic. Internal topics such as __consumer_offsets are always kept. Defaults to spec.topics.deletionPolicy of the KafkaCluster."
                enum:
                - Delete
                - Retain
                maxLength: 253
                type: string
              driftPolicy:
                description: "What happens when the topic is changed outside this resource. Revert restores the declared settings. Report only lists the differences in status.drift. Defaults to spec.topics.driftPolicy of the KafkaCluster."
                enum:
                - Revert
                - Report
                maxLength: 253
                type: string
              managementPolicy:
                default: Managed
                description: "How the operator treats the topic. Managed (the default) creates the topic and keeps it in line with the spec. Observe reports the topic's state and changes nothing. Unmanaged ignores the topic."
                enum:
                - Managed
                - Observe
                - Unmanaged
                maxLength: 253
                type: string
              partitions:
                description: "The number of partitions. It can be increased but not decreased. Defaults to the brokers' num.partitions."
                format: int64
                maximum: 100000
                minimum: 1
                type: integer
              replicas:
                description: "The replication factor of the topic. Defaults to the brokers' default.replication.factor."
                format: int64
                maximum: 32767
                minimum: 1
                type: integer
              topicName:
                description: "The name of the topic in Kafka. Defaults to metadata.name. Cannot be changed."
                maxLength: 249
                pattern: "^[a-zA-Z0-9._-]{1,249}$"
                type: string
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: "clusterRef cannot change"
              rule: "self.clusterRef == oldSelf.clusterRef"
            - message: "topicName cannot change"
              rule: "has(self.topicName) == has(oldSelf.topicName) && (!has(self.topicName) || self.topicName == oldSelf.topicName)"
            - message: "topicName must not be '.' or '..'"
              rule: "!has(self.topicName) || !(self.topicName in ['.', '..'])"
            - message: "partitions cannot be taken away: Kafka can only add them"
              rule: "!has(oldSelf.partitions) || (has(self.partitions) && self.partitions >= oldSelf.partitions)"
          status:
            default:
              observedGeneration: -1
            description: "The most recently observed state of the resource. The operator writes it."
            properties:
              adoptedConfig:
                additionalProperties:
                  maxLength: 4096
                  type: string
                description: "The settings that the topic had before this resource adopted it. They are kept unless spec.config sets them."
                maxProperties: 256
                type: object
              appliedGeneration:
                description: "The last metadata.generation that was applied to the topic, or 0 if there is none. It is absent when it equals observedGeneration."
                format: int64
                type: integer
              conditions:
                description: "The latest observations of the resource's state."
                items:
                  properties:
                    lastTransitionTime:
                      description: "The time at which the status of the condition last changed."
                      format: date-time
                      maxLength: 253
                      type: string
                    message:
                      description: "A human-readable explanation of the status."
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: "The metadata.generation on which the condition is based."
                      format: int64
                      type: integer
                    reason:
                      description: "A machine-readable reason for the status, in CamelCase."
                      maxLength: 256
                      type: string
                    status:
                      description: "The status of the condition: True, False or Unknown."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      maxLength: 253
                      type: string
                    type:
                      description: "The type of the condition, such as Ready."
                      maxLength: 64
                      type: string
                  required:
                  - type
                  type: object
                maxItems: 24
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              drift:
                description: "The differences between the spec and the topic in Kafka."
                items:
                  properties:
                    actual:
                      description: "The value in Kafka."
                      maxLength: 4096
                      type: string
                    desired:
                      description: "The value in the spec."
                      maxLength: 4096
                      type: string
                    key:
                      description: "The name of the setting that differs."
                      maxLength: 253
                      type: string
                  required:
                  - key
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - key
                x-kubernetes-list-type: map
              driftSummary:
                description: "The names of the settings that differ, as one string for the output of kubectl get."
                maxLength: 1024
                type: string
              nameProof:
                description: "The operator's signature that it has managed the name for this resource. Only resources outside the namespace of their cluster have it."
                maxLength: 64
                type: string
              observedGeneration:
                description: "The metadata.generation that the operator last reconciled."
                format: int64
                type: integer
              partitions:
                description: "The current number of partitions."
                format: int64
                type: integer
              replicas:
                description: "The current replication factor."
                format: int64
                type: integer
              topicId:
                description: "The topic ID that Kafka assigned."
                maxLength: 22
                type: string
              topicName:
                description: "The name of the topic in Kafka."
                maxLength: 249
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must be at most 249 characters when it names the topic"
          rule: "has(self.spec.topicName) || size(self.metadata.name) <= 249"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: rebalances.millrace.dev
spec:
  group: millrace.dev
  names:
    categories:
    - millrace
    kind: Rebalance
    listKind: RebalanceList
    plural: rebalances
    shortNames:
    - rbl
    singular: rebalance
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.clusterRef.name"
      name: Cluster
      type: string
    - jsonPath: ".spec.mode"
      name: Mode
      type: string
    - jsonPath: ".status.phase"
      name: Phase
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].message"
      name: Status
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A request to move partitions or leadership within a KafkaCluster. The operator computes a proposal and executes it once it is approved."
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: "The desired state of the resource."
            properties:
              action:
                default: Run
                description: "Run (the default) executes or resumes an approved proposal. Stop cancels the moves that are in progress."
                enum:
                - Run
                - Stop
                maxLength: 253
                type: string
              approval:
                default: Manual
                description: "How proposals are approved. Manual (the default) waits until approvedRevision matches the proposal. Auto executes every proposal without approval."
                enum:
                - Manual
                - Auto
                maxLength: 253
                type: string
              approvedRevision:
                description: "Approves the proposal whose status.proposal.revision has this value."
                format: int64
                minimum: 0
                type: integer
              brokers:
                description: "The IDs of the brokers to fill or to drain. Required for the modes AddBrokers and RemoveBrokers, and not allowed for other modes."
                items:
                  format: int64
                  type: integer
                maxItems: 1024
                type: array
              clusterRef:
                description: "The KafkaCluster to rebalance. Cannot be changed."
                properties:
                  name:
                    description: "The name of the resource, which must be in the same namespace."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                required:
                - name
                type: object
              excludedTopics:
                description: "Topics that are excluded from rebalancing. A name that ends with * matches every topic with that prefix."
                items:
                  maxLength: 250
                  pattern: "^[a-zA-Z0-9._-]+[*]?$"
                  type: string
                maxItems: 256
                type: array
              maxBytes:
                description: "The maximum number of bytes that the proposal may copy. If unset, there is no limit. Not allowed for the modes RemoveBrokers and Replicas."
                format: int64
                minimum: 0
                type: integer
              maxMovesPerBroker:
                default: 5
                description: "The maximum number of partitions that a broker sends or receives at the same time. Defaults to 5."
                format: int64
                maximum: 1000
                minimum: 1
                type: integer
              mode:
                default: Full
                description: "The kind of rebalance. Full (the default) moves replicas between all brokers. AddBrokers moves replicas to the brokers in spec.brokers. RemoveBrokers moves all replicas off the brokers in spec.brokers. Leaders balances leadership and copies no data. Disks balances the volumes within each broker. Replicas changes the replication factor of spec.topic. Cannot be changed."
                enum:
                - Full
                - AddBrokers
                - RemoveBrokers
                - Leaders
                - Disks
                - Replicas
                maxLength: 253
                type: string
              reason:
                description: "Why the rebalance was requested."
                maxLength: 1024
                type: string
              replicas:
                description: "The new replication factor of spec.topic. Required for mode Replicas, and not allowed for other modes."
                format: int64
                maximum: 32767
                minimum: 1
                type: integer
              throttleBytesPerSecond:
                default: 100000000
                description: "The replication throttle for partition moves, in bytes per second that each broker may send and fetch. 0 means no throttle. It can be changed during a move. Defaults to 100000000. In a scale-up with autoscale and in a run of balancing.mode, that value adapts to the measured load."
                format: int64
                minimum: 0
                type: integer
              topic:
                description: "The topic whose replication factor is changed. Required for mode Replicas, and not allowed for other modes."
                maxLength: 249
                pattern: "^[a-zA-Z0-9._-]{1,249}$"
                type: string
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: "brokers is needed for the modes AddBrokers and RemoveBrokers, and only for them"
              rule: "(self.mode in ['AddBrokers', 'RemoveBrokers']) == (has(self.brokers) && size(self.brokers) > 0)"
            - message: "topic and replicas are needed for the mode Replicas, and only for it"
              rule: "(self.mode == 'Replicas') == has(self.topic) && has(self.topic) == has(self.replicas)"
            - message: "maxBytes is not allowed for the modes RemoveBrokers and Replicas, which must complete all their moves"
              rule: "!has(self.maxBytes) || !(self.mode in ['RemoveBrokers', 'Replicas'])"
            - message: "excludedTopics is not allowed for the mode Replicas"
              rule: "!has(self.excludedTopics) || self.mode != 'Replicas'"
            - message: "topic and replicas cannot change: create another Rebalance"
              rule: "!has(self.topic) || !has(oldSelf.topic) || !has(self.replicas) || (self.topic == oldSelf.topic && self.replicas == oldSelf.replicas)"
            - message: "clusterRef, mode and brokers cannot change: create another Rebalance"
              rule: "self.clusterRef.name == oldSelf.clusterRef.name && self.mode == oldSelf.mode && (!has(self.brokers) || !has(oldSelf.brokers) || self.brokers == oldSelf.brokers)"
          status:
            default:
              observedGeneration: -1
            description: "The most recently observed state of the resource. The operator writes it."
            properties:
              conditions:
                description: "The latest observations of the resource's state."
                items:
                  properties:
                    lastTransitionTime:
                      description: "The time at which the status of the condition last changed."
                      format: date-time
                      maxLength: 253
                      type: string
                    message:
                      description: "A human-readable explanation of the status."
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: "The metadata.generation on which the condition is based."
                      format: int64
                      type: integer
                    reason:
                      description: "A machine-readable reason for the status, in CamelCase."
                      maxLength: 256
                      type: string
                    status:
                      description: "The status of the condition: True, False or Unknown."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      maxLength: 253
                      type: string
                    type:
                      description: "The type of the condition, such as Ready."
                      maxLength: 64
                      type: string
                  required:
                  - type
                  type: object
                maxItems: 24
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                description: "The metadata.generation that the operator last reconciled."
                format: int64
                type: integer
              phase:
                description: "The phase of the rebalance: Planning, Blocked, Proposed, Executing, Stopped or Completed."
                maxLength: 32
                type: string
              progress:
                description: "The progress of the proposal's execution."
                properties:
                  bytesLeft:
                    description: "The number of bytes that remain to be copied."
                    format: int64
                    type: integer
                  measuredFrom:
                    description: "The value of bytesLeft at the time measuredSince."
                    format: int64
                    type: integer
                  measuredSince:
                    description: "The time from which the average copy rate is measured."
                    format: date-time
                    maxLength: 253
                    type: string
                  moves:
                    description: "The number of completed moves and the total number of moves."
                    maxLength: 32
                    type: string
                  secondsLeft:
                    description: "The estimated number of seconds until completion, at the average rate so far."
                    format: int64
                    type: integer
                  throttleBytesPerSecond:
                    description: "The replication throttle that is currently set on the brokers, in bytes per second. 0 means no throttle."
                    format: int64
                    type: integer
                type: object
              proposal:
                description: "The reassignment plan that the operator has computed."
                properties:
                  after:
                    description: "The lowest and the highest expected load of a broker after the moves."
                    maxLength: 253
                    type: string
                  before:
                    description: "The lowest and the highest load of a broker before the moves."
                    maxLength: 253
                    type: string
                  blocked:
                    description: "The partitions that must move but cannot, with the reasons."
                    maxLength: 1024
                    type: string
                  brokersAfter:
                    description: "Each broker as expected after the moves."
                    items:
                      properties:
                        busyPercent:
                          description: "How busy its event loop is."
                          format: int64
                          type: integer
                        bytes:
                          description: "The size of its logs."
                          format: int64
                          type: integer
                        bytesIn:
                          description: "Bytes per second from producers and leaders."
                          format: int64
                          type: integer
                        bytesOut:
                          description: "Bytes per second to consumers and followers."
                          format: int64
                          type: integer
                        fillPercent:
                          description: "How full its disks are."
                          format: int64
                          type: integer
                        id:
                          description: "The ID of the broker."
                          format: int64
                          type: integer
                        leaders:
                          description: "The number of its preferred leaders."
                          format: int64
                          type: integer
                        replicas:
                          description: "The number of its replicas."
                          format: int64
                          type: integer
                      type: object
                    maxItems: 1024
                    type: array
                  brokersBefore:
                    description: "Each broker before the moves."
                    items:
                      properties:
                        busyPercent:
                          description: "How busy its event loop is."
                          format: int64
                          type: integer
                        bytes:
                          description: "The size of its logs."
                          format: int64
                          type: integer
                        bytesIn:
                          description: "Bytes per second from producers and leaders."
                          format: int64
                          type: integer
                        bytesOut:
                          description: "Bytes per second to consumers and followers."
                          format: int64
                          type: integer
                        fillPercent:
                          description: "How full its disks are."
                          format: int64
                          type: integer
                        id:
                          description: "The ID of the broker."
                          format: int64
                          type: integer
                        leaders:
                          description: "The number of its preferred leaders."
                          format: int64
                          type: integer
                        replicas:
                          description: "The number of its replicas."
                          format: int64
                          type: integer
                      type: object
                    maxItems: 1024
                    type: array
                  bytes:
                    description: "The number of bytes that the proposal copies."
                    format: int64
                    type: integer
                  load:
                    description: "Whether the rates are Measured, Estimated or Unknown."
                    maxLength: 253
                    type: string
                  loadProblem:
                    description: "Why the rates are not measured over a whole window."
                    maxLength: 1024
                    type: string
                  moves:
                    description: "The partition moves of the proposal."
                    items:
                      properties:
                        directory:
                          description: "In mode Disks, the log directory that the replica moves to."
                          maxLength: 1024
                          type: string
                        from:
                          description: "The broker IDs of the replicas before the move."
                          items:
                            format: int64
                            type: integer
                          maxItems: 1024
                          type: array
                        partition:
                          description: "The partition number."
                          format: int64
                          type: integer
                        to:
                          description: "The broker IDs of the replicas after the move. The first is the preferred leader."
                          items:
                            format: int64
                            type: integer
                          maxItems: 1024
                          type: array
                        topic:
                          description: "The name of the topic."
                          maxLength: 253
                          type: string
                      type: object
                    maxItems: 2000
                    type: array
                  partial:
                    description: "Whether another revision with more moves follows this one."
                    type: boolean
                  revision:
                    description: "The revision of the proposal. To approve the proposal, set spec.approvedRevision to this value."
                    format: int64
                    type: integer
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: clusterlinks.millrace.dev
spec:
  group: millrace.dev
  names:
    categories:
    - millrace
    kind: ClusterLink
    listKind: ClusterLinkList
    plural: clusterlinks
    shortNames:
    - clk
    singular: clusterlink
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.clusterRef.name"
      name: Cluster
      type: string
    - jsonPath: ".spec.source.bootstrapServers"
      name: Source
      priority: 1
      type: string
    - jsonPath: ".status.state"
      name: State
      type: string
    - jsonPath: ".status.topics"
      name: Topics
      type: integer
    - jsonPath: ".status.lagRecords"
      name: Lag
      type: integer
    - jsonPath: ".status.lagSeconds"
      name: "Lag Seconds"
      priority: 1
      type: integer
    - jsonPath: ".status.stoppedPartitionCount"
      name: Stopped
      priority: 1
      type: integer
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].status"
      name: Ready
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].message"
      name: Status
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A link that copies topics and group offsets from another Kafka cluster into a KafkaCluster. Every record keeps its offset."
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: "The desired state of the resource."
            properties:
              acls:
                description: "Whether the source's ACLs are copied. Defaults to false."
                type: boolean
              attach:
                description: "Existing topics that become mirrors. Each entry applies once."
                items:
                  properties:
                    setAsideTail:
                      description: "As spec.setAsideTail."
                      type: boolean
                    topics:
                      description: "The topics, in the form of spec.topics."
                      maxLength: 4096
                      pattern: "^.+$"
                      type: string
                  required:
                  - topics
                  type: object
                maxItems: 64
                type: array
              clusterRef:
                description: "The KafkaCluster that holds the copy. Cannot be changed."
                properties:
                  name:
                    description: "The name of the resource, which must be in the same namespace."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                required:
                - name
                type: object
              connections:
                description: "The number of connections from each broker to each broker of the source. If unset, the brokers choose it."
                format: int64
                maximum: 64
                minimum: 1
                type: integer
              cutOvers:
                description: "Topics that are cut over while the link goes on with the others."
                items:
                  properties:
                    state:
                      description: "Promoted or FailedOver, as in spec.state. FailedOver applies once, to the topics that the link has at that time."
                      enum:
                      - Promoted
                      - FailedOver
                      maxLength: 16
                      type: string
                    topics:
                      description: "The topics, in the form of spec.topics."
                      maxLength: 4096
                      pattern: "^.+$"
                      type: string
                  required:
                  - topics
                  - state
                  type: object
                maxItems: 64
                type: array
              deletionPolicy:
                default: Delete
                description: "What happens to the link when the resource is deleted. Delete (the default) waits until the link has no mirror topics, and then removes it. Retain leaves it in the brokers as it is. Neither changes a topic."
                enum:
                - Delete
                - Retain
                maxLength: 16
                type: string
              excludeTopics:
                description: "The topics to leave out, in the same form. A mirror among them fails over."
                maxLength: 4096
                type: string
              followLogStart:
                default: true
                description: "Whether records that are deleted from the start of a source partition are deleted in the copy too. Defaults to true."
                type: boolean
              groups:
                description: "The groups whose offsets are copied, in the same form. If unset, no offsets are copied."
                maxLength: 4096
                type: string
              onSourceDeletion:
                description: "What follows when the source deletes a topic. Stop (the default) keeps the copy and reports it. Detach makes the copy an ordinary topic. Delete deletes the copy and mirrors a new topic of that name. _schemas always stops."
                enum:
                - Stop
                - Detach
                - Delete
                maxLength: 253
                type: string
              quietMillis:
                description: "For how many milliseconds the source's offsets must stand still before a promotion completes. If unset, the brokers use 3000."
                format: int64
                maximum: 3600000
                minimum: 0
                type: integer
              quotas:
                description: "Whether the source's quotas are copied. Defaults to false."
                type: boolean
              rateBytesPerSecond:
                description: "The maximum number of bytes per second that the whole link copies. If unset, there is no limit."
                format: int64
                minimum: 1
                type: integer
              replicas:
                description: "The replication factor of new mirror topics. If unset, the brokers choose it."
                format: int64
                maximum: 32767
                minimum: 1
                type: integer
              reverse:
                description: "Whether topics that exist on both sides become mirrors here when the link first selects them. Defaults to false."
                type: boolean
              schemas:
                default: true
                description: "Whether _schemas is copied even if topics does not match it. Defaults to true."
                type: boolean
              setAsideTail:
                description: "Whether reverse may set aside the records that the source lacks. Defaults to false, which refuses the link and reports their number."
                type: boolean
              skipLost:
                description: "Whether a partition restarts at the source's log start if the source has deleted records that were not copied. Defaults to false, which stops it."
                type: boolean
              source:
                description: "The cluster that is copied. The brokers connect to it as an ordinary client."
                properties:
                  authentication:
                    description: "SASL authentication to the source. If unset, the link does not use SASL."
                    properties:
                      key:
                        default: password
                        description: "The key in the Secret that contains the password or the client secret. Defaults to password."
                        maxLength: 253
                        type: string
                      region:
                        description: "For aws-msk-iam, if the hosts do not name it."
                        maxLength: 253
                        type: string
                      scope:
                        description: "For type oauth, the scope that the brokers request."
                        maxLength: 253
                        type: string
                      secretName:
                        description: "The name of a Secret in the same namespace with the password, or with the client secret for type oauth. For aws-msk-iam it has AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and perhaps AWS_SESSION_TOKEN; if unset, the brokers' own identity signs, for the hosts in their millrace.link.iam.hosts."
                        maxLength: 253
                        pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                        type: string
                      tokenEndpointUri:
                        description: "The URL from which the brokers obtain tokens. Required for type oauth."
                        maxLength: 1024
                        pattern: "^https?://[^ $]+$"
                        type: string
                      trustedCertificate:
                        description: "For type oauth, the CA certificates with which brokers verify tokenEndpointUri. If unset, they trust the public CAs."
                        properties:
                          certificate:
                            description: "The key in the Secret that contains the CA certificates in PEM format. Defaults to ca.crt."
                            maxLength: 253
                            type: string
                          secretName:
                            description: "The name of a Secret in the same namespace."
                            maxLength: 253
                            pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                            type: string
                        required:
                        - secretName
                        type: object
                      type:
                        description: "The authentication type. scram-sha-512, scram-sha-256 and plain use the SASL mechanism of that name. oauth uses OAUTHBEARER with a token that the brokers obtain with client credentials. aws-msk-iam uses AWS_MSK_IAM."
                        enum:
                        - scram-sha-512
                        - scram-sha-256
                        - plain
                        - oauth
                        - aws-msk-iam
                        maxLength: 16
                        type: string
                      username:
                        description: "The user name, or the client ID for type oauth."
                        maxLength: 253
                        type: string
                    required:
                    - type
                    type: object
                    x-kubernetes-validations:
                    - message: "tokenEndpointUri is needed for type oauth, and only for it"
                      rule: "(self.type == 'oauth') == has(self.tokenEndpointUri)"
                    - message: "scope and trustedCertificate need type oauth"
                      rule: "self.type == 'oauth' || !(has(self.scope) || has(self.trustedCertificate))"
                    - message: "type aws-msk-iam takes no username; the others need username and secretName, and take no region"
                      rule: "self.type == 'aws-msk-iam' ? !has(self.username) : has(self.username) && has(self.secretName) && !has(self.region)"
                  bootstrapServers:
                    description: "The address of the source, as host:port[,host:port]. It may change only to another address of the same cluster."
                    maxLength: 1024
                    pattern: "^[^/, ]+:[0-9]+(,[^/, ]+:[0-9]+)*$"
                    type: string
                  tls:
                    description: "TLS settings for connections to the source. If unset, brokers connect in plaintext."
                    properties:
                      certificate:
                        description: "The client certificate that brokers present to the source. If unset, they present none."
                        properties:
                          certificate:
                            description: "The key in the Secret that contains the certificate chain in PEM format. Defaults to tls.crt."
                            maxLength: 253
                            type: string
                          key:
                            description: "The key in the Secret that contains the private key in PEM format. Defaults to tls.key."
                            maxLength: 253
                            type: string
                          secretName:
                            description: "The name of a Secret in the same namespace."
                            maxLength: 253
                            pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                            type: string
                        required:
                        - secretName
                        type: object
                      trustedCertificate:
                        description: "The CA certificates with which the source's brokers are verified. If unset, the public CAs of the image are trusted."
                        properties:
                          certificate:
                            description: "The key in the Secret that contains the CA certificates in PEM format. Defaults to ca.crt."
                            maxLength: 253
                            type: string
                          secretName:
                            description: "The name of a Secret in the same namespace."
                            maxLength: 253
                            pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                            type: string
                        required:
                        - secretName
                        type: object
                      verifyHostName:
                        default: true
                        description: "Whether the certificate of a source broker must name its host. Defaults to true."
                        type: boolean
                    type: object
                required:
                - bootstrapServers
                type: object
              state:
                default: Mirroring
                description: "The desired state. Mirroring (the default) copies. Paused stops copying. Promoted makes the topics writable once nothing is missing. FailedOver makes them writable at once, without the source and without what was not copied. The last two end the link, and only attach opens it again."
                enum:
                - Mirroring
                - Paused
                - Promoted
                - FailedOver
                maxLength: 16
                type: string
              topics:
                description: "The topics to copy, as a regular expression in which a comma means \"or\". The link also copies matching topics that the source gets later."
                maxLength: 4096
                pattern: "^.+$"
                type: string
            required:
            - clusterRef
            - source
            - topics
            type: object
            x-kubernetes-validations:
            - message: "clusterRef cannot change"
              rule: "self.clusterRef.name == oldSelf.clusterRef.name"
            - message: "setAsideTail needs reverse"
              rule: "!has(self.setAsideTail) || !self.setAsideTail || (has(self.reverse) && self.reverse)"
          status:
            default:
              observedGeneration: -1
            description: "The most recently observed state of the resource. The operator writes it."
            properties:
              abortedTransactions:
                description: "The number of open transactions that cut-overs have aborted, counted in each partition."
                format: int64
                minimum: 0
                type: integer
              attached:
                description: "The patterns in spec.attach that are done, or may have been."
                items:
                  maxLength: 4096
                  type: string
                maxItems: 64
                type: array
              bytesPerSecond:
                description: "The present rate of copying."
                format: int64
                minimum: 0
                type: integer
              conditions:
                description: "The latest observations of the resource's state."
                items:
                  properties:
                    lastTransitionTime:
                      description: "The time at which the status of the condition last changed."
                      format: date-time
                      maxLength: 253
                      type: string
                    message:
                      description: "A human-readable explanation of the status."
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: "The metadata.generation on which the condition is based."
                      format: int64
                      type: integer
                    reason:
                      description: "A machine-readable reason for the status, in CamelCase."
                      maxLength: 256
                      type: string
                    status:
                      description: "The status of the condition: True, False or Unknown."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      maxLength: 253
                      type: string
                    type:
                      description: "The type of the condition, such as Ready."
                      maxLength: 64
                      type: string
                  required:
                  - type
                  type: object
                maxItems: 24
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              failedOver:
                description: "The patterns in spec.cutOvers whose failover has been requested."
                items:
                  maxLength: 4096
                  type: string
                maxItems: 64
                type: array
              lagRecords:
                description: "The number of offsets that the copy lacks. It is absent while it is unknown."
                format: int64
                minimum: 0
                type: integer
              lagSeconds:
                description: "For how many seconds the copy has been behind, rounded up. It is absent while it is unknown."
                format: int64
                minimum: 0
                type: integer
              lateRecords:
                description: "The number of offsets that the source has beyond the cut-over of the writable topics. It is absent while it is unknown."
                format: int64
                minimum: 0
                type: integer
              observedGeneration:
                description: "The metadata.generation that the operator last reconciled."
                format: int64
                type: integer
              secondsLeft:
                description: "The estimated number of seconds until the lag is zero."
                format: int64
                minimum: 0
                type: integer
              settingsVersion:
                description: "Identifies the settings and credentials that were last given to the brokers. It reveals nothing about them."
                maxLength: 253
                type: string
              sourceClusterId:
                description: "The cluster ID of the source."
                maxLength: 253
                type: string
              state:
                description: "The state that the brokers last reported: Mirroring, Paused, Stopped, Promoting, FailingOver, Promoted or FailedOver."
                maxLength: 32
                type: string
              stoppedPartitionCount:
                description: "The number of partitions that have stopped copying."
                format: int64
                minimum: 0
                type: integer
              stoppedPartitions:
                description: "The first of the stopped partitions."
                items:
                  properties:
                    message:
                      description: "Why the partition has stopped, and the command that goes on."
                      maxLength: 1024
                      type: string
                    partition:
                      description: "The partition number."
                      format: int64
                      type: integer
                    topic:
                      description: "The name of the topic."
                      maxLength: 253
                      type: string
                  type: object
                maxItems: 20
                type: array
              topics:
                description: "The number of topics of the link."
                format: int64
                minimum: 0
                type: integer
              writableTopics:
                description: "The number of those topics that are promoted or failed over."
                format: int64
                minimum: 0
                type: integer
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must be at most 64 characters: it names the link"
          rule: "size(self.metadata.name) <= 64"
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: kafkaschemas.millrace.dev
spec:
  group: millrace.dev
  names:
    categories:
    - millrace
    kind: KafkaSchema
    listKind: KafkaSchemaList
    plural: kafkaschemas
    shortNames:
    - ksc
    singular: kafkaschema
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.clusterRef.name"
      name: Cluster
      type: string
    - jsonPath: ".status.subject"
      name: Subject
      type: string
    - jsonPath: ".spec.type"
      name: Type
      type: string
    - jsonPath: ".status.id"
      name: ID
      type: integer
    - jsonPath: ".status.version"
      name: Version
      type: integer
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].status"
      name: Ready
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].message"
      name: Status
      priority: 1
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A schema under a subject in the registry of a KafkaCluster."
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: "The desired state of the resource."
            properties:
              clusterRef:
                description: "The KafkaCluster whose registry gets the schema. Cannot be changed."
                properties:
                  name:
                    description: "The name of the KafkaCluster."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                  namespace:
                    description: "The namespace of the KafkaCluster. Defaults to the namespace of this resource. A cluster in another namespace must list this one in spec.allowedNamespaces."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"
                    type: string
                required:
                - name
                type: object
              compatibility:
                description: "The compatibility level of the subject. It is set before the text is registered. Defaults to the level that the registry has for it."
                enum:
                - BACKWARD
                - BACKWARD_TRANSITIVE
                - FORWARD
                - FORWARD_TRANSITIVE
                - FULL
                - FULL_TRANSITIVE
                - NONE
                maxLength: 253
                type: string
              deletionPolicy:
                default: Retain
                description: "What happens when this resource is deleted. Retain (the default) keeps the subject. Delete soft-deletes it, after which consumers can still read its schemas by their IDs."
                enum:
                - Retain
                - Delete
                maxLength: 253
                type: string
              references:
                description: "The schemas that the text refers to. The resource waits until they exist."
                items:
                  properties:
                    name:
                      description: "The name by which the text refers to the other schema: Avro's full name, the path of a Protobuf import, or the value of $ref."
                      maxLength: 1024
                      type: string
                    subject:
                      description: "The subject of the other schema."
                      maxLength: 1024
                      pattern: "^(:[.][-A-Za-z0-9_][-A-Za-z0-9_.]*:)?[A-Za-z0-9_][-A-Za-z0-9_./]*$"
                      type: string
                    version:
                      description: "The version of that subject. If unset, this schema is registered again with each new version of it."
                      format: int64
                      minimum: 1
                      type: integer
                  required:
                  - name
                  - subject
                  type: object
                maxItems: 256
                type: array
              subject:
                description: "The subject, such as orders-value. Defaults to metadata.name. Cannot be changed."
                maxLength: 1024
                pattern: "^(:[.][-A-Za-z0-9_][-A-Za-z0-9_.]*:)?[A-Za-z0-9_][-A-Za-z0-9_./]*$"
                type: string
              text:
                description: "The schema. A change registers a new version of the subject."
                maxLength: 1000000
                type: string
              type:
                default: avro
                description: "The format of the text: avro (the default), protobuf or json."
                enum:
                - avro
                - protobuf
                - json
                maxLength: 253
                type: string
            required:
            - clusterRef
            - text
            type: object
            x-kubernetes-validations:
            - message: "clusterRef cannot change"
              rule: "self.clusterRef == oldSelf.clusterRef"
            - message: "subject cannot change"
              rule: "has(self.subject) == has(oldSelf.subject) && (!has(self.subject) || self.subject == oldSelf.subject)"
          status:
            default:
              observedGeneration: -1
            description: "The most recently observed state of the resource. The operator writes it."
            properties:
              compatibility:
                description: "The compatibility level that this resource has set."
                maxLength: 253
                type: string
              conditions:
                description: "The latest observations of the resource's state."
                items:
                  properties:
                    lastTransitionTime:
                      description: "The time at which the status of the condition last changed."
                      format: date-time
                      maxLength: 253
                      type: string
                    message:
                      description: "A human-readable explanation of the status."
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: "The metadata.generation on which the condition is based."
                      format: int64
                      type: integer
                    reason:
                      description: "A machine-readable reason for the status, in CamelCase."
                      maxLength: 256
                      type: string
                    status:
                      description: "The status of the condition: True, False or Unknown."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      maxLength: 253
                      type: string
                    type:
                      description: "The type of the condition, such as Ready."
                      maxLength: 64
                      type: string
                  required:
                  - type
                  type: object
                maxItems: 24
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              id:
                description: "The ID of the last text that the registry has accepted."
                format: int64
                type: integer
              latestVersion:
                description: "The latest version of the subject."
                format: int64
                type: integer
              nameProof:
                description: "The operator's signature that it has managed the name for this resource. Only resources outside the namespace of their cluster have it."
                maxLength: 64
                type: string
              observedGeneration:
                description: "The metadata.generation that the operator last reconciled."
                format: int64
                type: integer
              subject:
                description: "The subject that this resource manages."
                maxLength: 1024
                type: string
              version:
                description: "The version of the subject that has that text."
                format: int64
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    helm.sh/resource-policy: keep
  name: kafkausers.millrace.dev
spec:
  group: millrace.dev
  names:
    categories:
    - millrace
    kind: KafkaUser
    listKind: KafkaUserList
    plural: kafkausers
    shortNames:
    - kus
    singular: kafkauser
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: ".spec.clusterRef.name"
      name: Cluster
      type: string
    - jsonPath: ".spec.authentication.type"
      name: Authentication
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].status"
      name: Ready
      type: string
    - jsonPath: ".status.conditions[?(@.type==\"Ready\")].message"
      name: Status
      type: string
    - jsonPath: ".status.expires"
      name: Expires
      priority: 1
      type: string
    - jsonPath: ".metadata.creationTimestamp"
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "A user of a KafkaCluster, with its credentials, ACLs and quotas."
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: "The desired state of the resource."
            properties:
              authentication:
                description: "Authentication settings of the user. If unset, the operator creates no credentials."
                properties:
                  password:
                    description: "The password for the types scram-sha-512, scram-sha-256 and plain. If unset, the operator generates a random password."
                    properties:
                      valueFrom:
                        description: "The source of the password."
                        properties:
                          secretKeyRef:
                            description: "Selects the key of a Secret that contains the password."
                            properties:
                              key:
                                description: "The key in the Secret that contains the password."
                                maxLength: 253
                                type: string
                              name:
                                description: "The name of a Secret in the same namespace."
                                maxLength: 253
                                pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                                type: string
                            required:
                            - name
                            - key
                            type: object
                        required:
                        - secretKeyRef
                        type: object
                    required:
                    - valueFrom
                    type: object
                  type:
                    description: "The authentication type. tls uses a client certificate that the operator issues. tls-external uses a client certificate that is issued outside the operator. scram-sha-512, scram-sha-256 and plain use the SASL mechanism of that name with a password."
                    enum:
                    - tls
                    - tls-external
                    - scram-sha-512
                    - scram-sha-256
                    - plain
                    maxLength: 253
                    type: string
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: "a password needs type scram-sha-512, scram-sha-256 or plain"
                  rule: "!has(self.password) || self.type in ['scram-sha-512', 'scram-sha-256', 'plain']"
              authorization:
                description: "Authorization rules of the user."
                properties:
                  acls:
                    description: "The complete list of the user's ACL rules."
                    items:
                      properties:
                        host:
                          default: "*"
                          description: "The client IP address that the rule applies to. Defaults to *, which matches all addresses."
                          maxLength: 253
                          type: string
                        operations:
                          description: "The operations that the rule allows or denies: Read, Write, Create, Delete, Alter, Describe, ClusterAction, AlterConfigs, DescribeConfigs, IdempotentWrite or All."
                          items:
                            enum:
                            - Read
                            - Write
                            - Create
                            - Delete
                            - Alter
                            - Describe
                            - ClusterAction
                            - AlterConfigs
                            - DescribeConfigs
                            - IdempotentWrite
                            - All
                            maxLength: 253
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                        resource:
                          description: "The Kafka resource that the rule applies to."
                          properties:
                            name:
                              description: "The name or name prefix of the resource. With patternType literal, * matches all resources of the type. Required unless type is cluster."
                              maxLength: 253
                              type: string
                            patternType:
                              default: literal
                              description: "How name is matched. literal (the default) matches the exact name. prefix matches every name that starts with it."
                              enum:
                              - literal
                              - prefix
                              maxLength: 253
                              type: string
                            type:
                              description: "The resource type: topic, group, cluster or transactionalId."
                              enum:
                              - topic
                              - group
                              - cluster
                              - transactionalId
                              maxLength: 16
                              type: string
                          required:
                          - type
                          type: object
                          x-kubernetes-validations:
                          - message: "a resource needs a name unless it is the cluster"
                            rule: "self.type == 'cluster' || (has(self.name) && self.name != '')"
                        type:
                          default: allow
                          description: "The type of the rule: allow (the default) or deny. A deny rule takes precedence over allow rules."
                          enum:
                          - allow
                          - deny
                          maxLength: 253
                          type: string
                      required:
                      - resource
                      - operations
                      type: object
                    maxItems: 1024
                    type: array
                  type:
                    default: simple
                    description: "The authorization type. The only value is simple (the default), which uses Kafka ACLs."
                    enum:
                    - simple
                    maxLength: 253
                    type: string
                type: object
              clusterRef:
                description: "The KafkaCluster that the user belongs to. Cannot be changed."
                properties:
                  name:
                    description: "The name of the KafkaCluster."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
                    type: string
                  namespace:
                    description: "The namespace of the KafkaCluster. Defaults to the namespace of this resource. A cluster in another namespace must list this one in spec.allowedNamespaces."
                    maxLength: 63
                    pattern: "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"
                    type: string
                required:
                - name
                type: object
              quotas:
                description: "Quotas of the user. Each broker applies them separately to all of the user's clients together."
                properties:
                  consumerByteRate:
                    description: "The maximum number of bytes per second that the user can fetch from each broker."
                    format: int64
                    minimum: 1
                    type: integer
                  controllerMutationRate:
                    description: "The maximum number of partitions per second that the user can create or delete."
                    format: int64
                    minimum: 1
                    type: integer
                  producerByteRate:
                    description: "The maximum number of bytes per second that the user can produce to each broker."
                    format: int64
                    minimum: 1
                    type: integer
                  requestPercentage:
                    description: "The maximum request processing time that the user can consume on each broker, as a percentage of one thread."
                    format: int64
                    minimum: 1
                    type: integer
                type: object
              secretTemplate:
                description: "Labels and annotations for the Secret that the operator creates for the user."
                properties:
                  annotations:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional annotations."
                    maxProperties: 256
                    type: object
                  labels:
                    additionalProperties:
                      maxLength: 4096
                      type: string
                    description: "Additional labels. The operator's own labels take precedence."
                    maxProperties: 256
                    type: object
                type: object
                x-kubernetes-validations:
                - message: "secretTemplate must not set labels or annotations under millrace.dev/, which the operator manages"
                  rule: "(!has(self.labels) || !self.labels.exists(k, k.startsWith('millrace.dev/'))) && (!has(self.annotations) || !self.annotations.exists(k, k.startsWith('millrace.dev/')))"
            required:
            - clusterRef
            type: object
            x-kubernetes-validations:
            - message: "clusterRef cannot change"
              rule: "self.clusterRef == oldSelf.clusterRef"
          status:
            default:
              observedGeneration: -1
            description: "The most recently observed state of the resource. The operator writes it."
            properties:
              conditions:
                description: "The latest observations of the resource's state."
                items:
                  properties:
                    lastTransitionTime:
                      description: "The time at which the status of the condition last changed."
                      format: date-time
                      maxLength: 253
                      type: string
                    message:
                      description: "A human-readable explanation of the status."
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      description: "The metadata.generation on which the condition is based."
                      format: int64
                      type: integer
                    reason:
                      description: "A machine-readable reason for the status, in CamelCase."
                      maxLength: 256
                      type: string
                    status:
                      description: "The status of the condition: True, False or Unknown."
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      maxLength: 253
                      type: string
                    type:
                      description: "The type of the condition, such as Ready."
                      maxLength: 64
                      type: string
                  required:
                  - type
                  type: object
                maxItems: 24
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              expires:
                description: "The time at which the user's certificate expires."
                format: date-time
                maxLength: 253
                type: string
              nameProof:
                description: "The operator's signature that it has managed the name for this resource. Only resources outside the namespace of their cluster have it."
                maxLength: 64
                type: string
              observedGeneration:
                description: "The metadata.generation that the operator last reconciled."
                format: int64
                type: integer
              passwordVersion:
                description: "The version of the Secret whose password was last applied to the brokers."
                maxLength: 253
                type: string
              secret:
                description: "The name of the Secret that contains the user's credentials."
                maxLength: 253
                type: string
              username:
                description: "The user name by which the brokers identify the user."
                maxLength: 256
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: "metadata.name must be at most 64 characters: it is the common name of the user's certificate"
          rule: "size(self.metadata.name) <= 64 || !has(self.spec.authentication) || self.spec.authentication.type != 'tls'"
    served: true
    storage: true
    subresources:
      status: {}
---
# Permissions on the watched resources: cluster-wide, or in each watched namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: millrace-millrace
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
rules:
- apiGroups: [millrace.dev]
  resources: [coordinatorensembles, kafkaclusters, brokerpools, kafkatopics, kafkausers, kafkaschemas, clusterlinks]
  verbs: [get, list, watch]
# The operator sets finalizers on topics, users, schemas, links and pools.
- apiGroups: [millrace.dev]
  resources: [kafkatopics, kafkausers, kafkaschemas, clusterlinks, brokerpools]
  verbs: [patch]
- apiGroups: [millrace.dev]
  resources: [clusternodes, rebalances]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [millrace.dev]
  resources: [coordinatorensembles/status, kafkaclusters/status, brokerpools/status, kafkatopics/status, kafkausers/status, kafkaschemas/status, clusterlinks/status, clusternodes/status, rebalances/status]
  verbs: [patch]
# Owner references with blockOwnerDeletion require this permission on the owner.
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
# The operator deletes the objects of removed brokers and listeners. It never deletes claims.
- apiGroups: [""]
  resources: [services, configmaps]
  verbs: [delete]
# Secrets hold certificates and passwords.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
# Listeners of the types ingress, tlsroute and route have one of these for each broker.
- apiGroups: [networking.k8s.io]
  resources: [ingresses]
  verbs: [get, list, create, patch, delete]
- apiGroups: [gateway.networking.k8s.io]
  resources: [tlsroutes]
  verbs: [get, list, create, patch, delete]
- apiGroups: [route.openshift.io]
  resources: [routes]
  verbs: [get, list, create, patch, delete]
# OpenShift requires this permission to set the host of a Route, or to change it.
- apiGroups: [route.openshift.io]
  resources: [routes/custom-host]
  verbs: [create, update]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
---
# The chart installs the CRDs. The operator and the hooks of the first install read them to wait until they are served.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: millrace-millrace-definitions
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
rules:
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  resourceNames:
  - coordinatorensembles.millrace.dev
  - kafkaclusters.millrace.dev
  - brokerpools.millrace.dev
  - clusternodes.millrace.dev
  - kafkatopics.millrace.dev
  - rebalances.millrace.dev
  - clusterlinks.millrace.dev
  - kafkaschemas.millrace.dev
  - kafkausers.millrace.dev
  verbs: [get]
---
# The operator reads racks and node port addresses from Nodes. With the PersistentVolumes, it tells a lost machine from a full one.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: millrace-millrace-nodes
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [list]
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get]
---
# Adds the custom resources to the built-in role view. Kubernetes aggregates view into edit, and edit into admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: millrace-millrace-view
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
- apiGroups: [millrace.dev]
  resources: [coordinatorensembles, kafkaclusters, brokerpools, clusternodes, kafkatopics, rebalances, clusterlinks, kafkaschemas, kafkausers, brokerpools/scale]
  verbs: [get, list, watch]
---
# Only the operator writes ClusterNodes and statuses, so this role omits them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: millrace-millrace-edit
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
- apiGroups: [millrace.dev]
  resources: [coordinatorensembles, kafkaclusters, brokerpools, kafkatopics, rebalances, clusterlinks, kafkaschemas, kafkausers, brokerpools/scale]
  verbs: [create, update, patch, delete, deletecollection]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: millrace-millrace
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: millrace-millrace
subjects:
- kind: ServiceAccount
  name: millrace
  namespace: millrace
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: millrace-millrace-definitions
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: millrace-millrace-definitions
subjects:
- kind: ServiceAccount
  name: millrace
  namespace: millrace
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: millrace-millrace-nodes
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: millrace-millrace-nodes
subjects:
- kind: ServiceAccount
  name: millrace
  namespace: millrace
---
# Permissions on the Lease for leader election and on the Secret with the operator's key.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: millrace-lease
  namespace: millrace
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [millrace-operator]
  verbs: [get, update]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [millrace-operator]
  verbs: [get, patch]
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]  # RBAC cannot restrict create to a resource name
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: millrace-lease
  namespace: millrace
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: millrace-lease
subjects:
- kind: ServiceAccount
  name: millrace
  namespace: millrace
---
# Exposes the operator's admin port to Prometheus and to helm test.
apiVersion: v1
kind: Service
metadata:
  name: millrace-operator
  namespace: millrace
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
spec:
  selector:
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/instance: millrace
  ports:
  - name: admin
    port: 8081
    targetPort: admin
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: millrace-operator
  namespace: millrace
  labels:
    app.kubernetes.io/instance: millrace
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: millrace-operator
    app.kubernetes.io/part-of: millrace
    app.kubernetes.io/version: 0.9.2
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: millrace-operator
      app.kubernetes.io/instance: millrace
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: millrace
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: millrace-operator
        app.kubernetes.io/part-of: millrace
        app.kubernetes.io/version: 0.9.2
    spec:
      serviceAccountName: millrace
      securityContext:
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      containers:
      - name: operator
        image: ghcr.io/millrace/millrace:0.9.2
        imagePullPolicy: IfNotPresent
        command: [millrace-operator]
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        args:
        - --crds=expect
        - --admin=0.0.0.0:8081
        - --lease=millrace-operator
        env:
        - name: MILLRACE_IMAGE
          value: ghcr.io/millrace/millrace:0.9.2
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        ports:
        - name: admin
          containerPort: 8081
        livenessProbe:
          httpGet:
            path: /livez
            port: admin
          periodSeconds: 10
          timeoutSeconds: 2
          failureThreshold: 6
        readinessProbe:
          httpGet:
            path: /readyz
            port: admin
          periodSeconds: 5
          timeoutSeconds: 2
        # Scratch space in which the operator validates settings with the server binaries before it applies them.
        volumeMounts:
        - name: scratch
          mountPath: /tmp
      volumes:
      - name: scratch
        emptyDir:
          sizeLimit: 16Mi
