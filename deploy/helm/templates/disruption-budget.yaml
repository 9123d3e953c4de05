# Allows draining one machine at a time, and only while all other nodes are ready. With two nodes down, a shard may lose
# quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: broker
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  # Independent of cluster size: by default, shards have three replicas and survive the loss of one.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "raftbroker.labels" . | nindent 6 }}
