image:
  # Replace it with the image that you have built from deploy/Dockerfile.
  repository: registry.example/distlog
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# At least 3. Before you lower it, remove the servers with `distlog-client cluster remove`.
replicas: 3
# The first three pods form a cluster if all of them are empty. Turn this off once it runs, at the latest when you add
# replicas: then no loss of volumes leads to a new, empty cluster.
bootstrap: true

# Secrets with the servers' folders of `distlogd init --servers`, one for each pod in order. Certificates, revocation list and
# rules then come from there, not from `tls` and `policy`, and clients with a password need no certificate.
folders: []

tls:
  # The Secret with tls.crt, tls.key and ca.crt. Default: <name>-tls. It must exist, unless cert-manager fills it.
  secretName: ""
  # CAs to trust instead of that ca.crt: {configMapName: NAME} or {secretName: NAME}, and `key` unless it is ca.crt. They must
  # include the CA of the servers' certificate. Changes take effect without a restart.
  caBundle: {}
  certManager:
    # Such as {name: distlog-ca, kind: Issuer}. The issuer must supply ca.crt, unless there is a caBundle. It must serve
    # distlog only: whoever gets a certificate from it can choose a subject.
    issuerRef: {}
    # Besides the names of the Services, the pods and the advertised hosts.
    extraDnsNames: []
clusterDomain: cluster.local

# `advertise` is the host:port at which clients reach one server. $(POD) stands for the pod's name, as in
# $(POD).example.com:9092. Default: the pod's name in the cluster's DNS.
rpc:
  port: 8400
  # The servers reach each other at this address, too.
  advertise: ""
kafka:
  enabled: true
  port: 9092
  advertise: ""
http:
  enabled: true
  port: 8080
health:
  port: 8081

# The Service that leads to any ready server.
service:
  type: ClusterIP
  annotations: {}
# One Service for each pod, for clients outside Kubernetes. $(POD) also works in the annotations.
podServices:
  enabled: false
  type: LoadBalancer
  annotations: {}

# Keys of distlogd.yaml, dotted or nested. A change restarts the pods, one at a time. Services and probes follow listen.*, and the
# certificate follows advertise.*. Those addresses and node.id must contain $(POD).
settings:
  node.eventLoops: 1
  shutdown.drain: 20s
# Longer than shutdown.drain plus 10 s, after which the server ends by itself. The chart adds shutdown.hold, which is 24h
# unless you set it.
terminationGracePeriodSeconds: 40

# Changes take effect without a restart. The subject is the common name of a client's certificate. This default lacks
# `transaction` and `access`, so that an upgrade grants nothing. certs/policy.csv has all actions.
policy: |
  p, root, *, produce
  p, root, *, consume
  p, root, *, describe
  p, root, *, create
  p, root, *, configure
  p, root, *, truncate
  p, root, *, delete
  p, root, *, cursor
  p, root, *, group
  p, root, *, cluster.read
  p, root, *, cluster.admin
  p, root, *, backup
  p, root, *, metrics
  # Versions before 1.4 do not start with the next rule: in an upgrade, add it last.
  p, root, *, work
# More files for /etc/distlog/config, by name: a JWK set, or revocation lists.
files: {}
# More volumes of the pods, and where the server sees them, as in a pod's `volumes` and `volumeMounts`.
extraVolumes: []
extraVolumeMounts: []
# More variables of the servers and of a restore, as in a container's `env`.
extraEnv: []

# For an S3 bucket, put bucket.url into `settings`, and name the Secret whose `key` is a credentials file in AWS's format.
# Changes of the Secret take effect without a restart.
bucket:
  secretName: ""
  key: credentials
# Without that Secret, the key comes from the role of this account, from AWS_* in extraEnv, or with bucket.instanceRole in
# `settings` from the node.
serviceAccount:
  # Annotations imply this.
  create: false
  # Default: the name of the StatefulSet if the chart creates the account, or else the namespace's default account.
  name: ""
  # Such as {eks.amazonaws.com/role-arn: "arn:aws:iam::123456789012:role/distlog"}. Pods see a change when they restart.
  annotations: {}
# For a new release: instead of the servers, a Job fills the first one's volume from the bucket. Then turn this off.
restore:
  enabled: false
  # A time, such as 2026-03-01T12:00:00Z. Default: the newest restore point.
  at: ""
  # Instead, a restore point's name, such as 1-2-30: for a kept point, and in a dispute.
  point: ""
  # Restores even if objects are lost. Reads of their records fail.
  allowLostObjects: false

storage:
  size: 20Gi
  # Default: the cluster's default class.
  className: ""
# Request a whole CPU or more for a busy cluster. No limit on CPU: a throttled leader misses its heartbeats.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Two servers on one machine would fail together. Turn this off to try distlog on a single machine.
oneServerPerNode: true
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}

# The server runs as user and group 65532, without privileges, on a read-only root. Each field that you give replaces the
# chart's, and null removes it. The server needs an fsGroup, from here or from the platform, to read its key.
# podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
# securityContext: {readOnlyRootFilesystem: false}

networkPolicy:
  enabled: true
  # The health port serves metrics without access control, so only this namespace may reach it.
  monitoringNamespace: monitoring
# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
