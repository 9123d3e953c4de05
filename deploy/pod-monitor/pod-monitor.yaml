# Each node has its own metrics. A PodMonitor finds the pods directly, so the service for clients needs no port for metrics.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: broker
  namespace: raftbroker
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  # Sets job="raftbroker" in every namespace.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: 15s
      scheme: https
      # You create this Secret, with a key that may monitor (docs/kubernetes.md).
      authorization:
        credentials: {name: broker-metrics, key: token}
      tlsConfig:
        serverName: broker
        ca:
          secret: {name: broker-metrics, key: ca.crt}
