# docs/operations/kubernetes.md explains how to install and operate the chart.

# For the condition of a parent chart's dependency. This chart does not read it.
enabled: true

# Number of nodes, at least 3. Before scaling down by one, remove the node with the highest ordinal with "brokerctl
# cluster remove".
replicas: 3

image:
  repository: raftbroker
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Broker settings in broker.yaml format (docs/reference/configuration.md), except addresses and directories. Specify
# shutdown.timeout in seconds. Changes trigger a rolling restart. Put passwords in the broker-secrets Secret instead, as
# BROKER_ variables.
settings:
  cluster:
    # Never change name or shards after bootstrap. The name also appears in the certificates. shards is the
    # initial shard count: "brokerctl cluster split" doubles the shards of a running cluster, and this setting stays
    # unchanged.
    name: raftbroker

# Environment variables other than broker settings, such as BROKER_JAVA_OPTS, or BROKER_LOG_FORMAT: json.
env: {}

# The issuer of service account tokens. Find it with: kubectl get --raw /.well-known/openid-configuration
serviceAccountIssuer: https://kubernetes.default.svc.cluster.local

certificates:
  # Whether cert-manager creates and renews the certificates. If false, you manage the broker-nodes and broker-proxy Secrets.
  certManager: false
  # With cert-manager: the certificate lifetime, and additional DNS names or addresses that clients use to reach the
  # cluster.
  duration: 2160h
  hosts: []

# The persistent volume of each node. To change the size later, see "Expand the volumes" in the guide. Prefer local
# SSDs: every publish waits for an fsync.
storage:
  size: 20Gi
  # Default: the cluster's default StorageClass.
  className: ""

# A node needs at least 768Mi; its heap and caches scale with the memory limit. Do not set a CPU limit, because a
# throttled node misses elections.
resources:
  requests: {cpu: 500m, memory: 768Mi}
  limits: {memory: 768Mi}

# Lets nodes share a machine, as on kind or minikube. They then fail together, so use it only for tests.
oneMachine: false

# These values apply to every pod: the nodes, the backup pods and the test pod.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
# podAntiAffinity applies only to the nodes, in addition to their own rule.
affinity: {}
priorityClassName: ""
# The defaults meet the "restricted" Pod Security Standard. Any user ID works. If the platform assigns the IDs, as
# OpenShift does, set podSecurityContext.enabled to false, which keeps only runAsNonRoot and seccompProfile.
podSecurityContext:
  enabled: true
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # By default, every start checks all files of the volume.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
containerSecurityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
# Any other pod field, such as {spec: {runtimeClassName: gvisor}}. Maps are merged, and lists are extended, so you
# can add containers, but not change the chart's own.
podTemplate: {}

# The service account of the nodes and the backup pods. Annotations can give it a cloud identity for S3.
serviceAccount:
  annotations: {}

# Reads each node's availability zone from its machine's topology.kubernetes.io/zone label. Disable this if you may not
# create a ClusterRole; replica placement then ignores zones.
zoneLookup: true

# An Envoy sidecar accepts clients on port 8443, and adds rate limiting, JSON and gRPC-web (docs/operations/envoy.md).
# Without it, clients connect to port 9091.
envoy:
  enabled: true
  image: docker.io/envoyproxy/envoy:distroless-v1.40.2
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 256Mi}
  # What each client may publish at each node; 0 means no limit. Changes do not restart pods.
  publishRate: {messagesPerSecond: 10000, bytesPerSecond: 32MiB}
  # The Secret with the tls.crt and tls.key presented to clients. Specify your own Secret to use a certificate from a
  # public CA.
  certificateSecret: broker-proxy
  # Overrides for files in the envoy directory, by name: --set-file 'envoy.files.limits\.yaml=limits.yaml'
  files: {}

# Set this in an IPv6-only or dual-stack cluster. Envoy then listens on IPv6 too, which fails if the kernel lacks it, and the
# client Services get an address of each family.
ipv6: false

# Gossip through a Serf sidecar instead of JGroups. Needs the Secret broker-serf with the encryption key.
serf:
  enabled: false
  # Any image with serf on its path, such as the image of docker/serf.Dockerfile.
  image: raftbroker-serf:0.11.0
  resources:
    requests: {cpu: 10m, memory: 16Mi}
    limits: {memory: 64Mi}

# The Service broker-external, for clients outside Kubernetes.
external:
  enabled: false
  type: LoadBalancer
  annotations: {}
  # The networks from which clients may connect, such as [203.0.113.0/24]. Required if enabled, because the port also
  # serves the admin API.
  sourceRanges: []

# Scheduled backups (docs/operations/backup.md). To restore a backup, install with settings.restore.from.
backup:
  # Either s3://BUCKET/PREFIX, with the AWS_ variables in the broker-backup Secret, or /backups, with a claim. Leave
  # empty to disable backups.
  target: ""
  # An existing PersistentVolumeClaim to mount at /backups.
  claim: ""
  schedule: "17 * * * *"
  # Run continuously instead of on the schedule, and also back up the log for point-in-time recovery.
  follow: false
  # The recovery window. Leave empty to disable pruning, if the credentials may not delete objects.
  keep: 7d
  # Maximum file copy rate, in bytes per second.
  rate: 32MiB
  # Schedule for verifying the checksums of all backups. Leave empty to disable. With follow, verification requires the
  # claim to be ReadWriteMany.
  verifySchedule: "47 3 * * *"
  # Timeout for a scheduled backup or verification, so that it cannot block the next run.
  deadlineSeconds: 21600

# For the Prometheus operator: a PodMonitor, the alerts, and dashboards for Grafana's sidecar. Needs the Secret broker-metrics.
monitoring:
  enabled: false
  # The labels by which your Prometheus selects monitors and rules.
  labels: {}
  # The namespace in which Prometheus runs. The network policy allows scrapes from it.
  namespace: monitoring
