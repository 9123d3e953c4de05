# docs/operations/kubernetes.md explains how to install and operate the chart.

# The number of nodes, at least 3. Before you lower it by one, remove the highest node with "brokerctl cluster remove".
replicas: 3

image:
  repository: raftbroker
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The settings of docs/reference/configuration.md, as in broker.yaml, except addresses and directories. Give shutdown.timeout in seconds. A change
# restarts the nodes one by one. Put passwords into the Secret broker-secrets instead, as BROKER_ variables.
settings:
  cluster:
    # Never change name, replicas or shards after the first start. The name is in the certificates, too. shards is the number with which
    # a new cluster starts: "brokerctl cluster split" doubles the shards of a running cluster, and the setting stays as it is.
    name: raftbroker

# Variables for the nodes that are no settings, such as BROKER_JAVA_OPTS, or BROKER_LOG_FORMAT: json.
env: {}

# The issuer of the tokens with which pods authenticate: kubectl get --raw /.well-known/openid-configuration
serviceAccountIssuer: https://kubernetes.default.svc.cluster.local

certificates:
  # Whether cert-manager creates and renews the Secrets broker-nodes and broker-proxy. Otherwise, you do.
  certManager: false
  # With cert-manager: how long certificates are valid, and further names or addresses at which clients reach the cluster.
  duration: 2160h
  hosts: []

# The volume of each node. Kubernetes refuses to change these later. Prefer local SSDs: every publish waits for an fsync.
storage:
  size: 20Gi
  # Default: the cluster's default class.
  className: ""

# 768Mi is the least that a node needs; its heap and caches grow with the limit. Set no limit for the processor, because a throttled
# node misses elections.
resources:
  requests: {cpu: 500m, memory: 768Mi}
  limits: {memory: 768Mi}

# Lets nodes share a machine, as on kind or minikube. They then fail together, so use it only for tests.
oneMachine: false
nodeSelector: {}
tolerations: []

# An Envoy beside each node accepts clients at port 8443, and adds limits, JSON and gRPC-web (docs/operations/envoy.md). Without it, clients
# connect to port 9091.
envoy:
  enabled: true
  image: docker.io/envoyproxy/envoy:distroless-v1.40.0
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 256Mi}
  # The Secret with the tls.crt and tls.key that clients see. Name your own for the certificate of a public authority.
  certificateSecret: broker-proxy
  # Replacements for files of the directory envoy, by name: --set-file 'envoy.files.limits\.yaml=limits.yaml'
  files: {}

# The Service broker-external, for clients outside Kubernetes.
external:
  enabled: false
  type: LoadBalancer
  annotations: {}
  # The networks from which clients may connect, such as [203.0.113.0/24]. Required if enabled, because the port also serves administration.
  sourceRanges: []

# Regular backups (docs/operations/backup.md). To restore one, install with settings.restore.from.
backup:
  # s3://BUCKET/PREFIX, with the AWS_ variables in the Secret broker-backup; or /backups, with a claim. Empty: no backups.
  target: ""
  # A PersistentVolumeClaim of yours to mount at /backups.
  claim: ""
  schedule: "17 * * * *"
  # Instead of the schedule, run all the time and also store the log, so that every moment can be restored.
  follow: false
  keep: 7d
  # Most bytes of files to copy in a second.
  rate: 32MiB
  # When to read all backups and compare their checksums. Empty: never. With follow, a claim must be ReadWriteMany for this.
  verifySchedule: "47 3 * * *"
  # A scheduled backup or verification fails after this time, so that it cannot block the next one.
  deadlineSeconds: 21600

# For the Prometheus operator: a PodMonitor, the alerts, and dashboards for Grafana's sidecar. Needs the Secret broker-metrics.
monitoring:
  enabled: false
  # The labels by which your Prometheus selects monitors and rules.
  labels: {}
  # Where Prometheus runs; the network policy admits it from there.
  namespace: monitoring
