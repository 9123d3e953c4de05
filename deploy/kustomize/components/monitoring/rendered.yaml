# Do not edit: deploy/kustomize/render writes this file from deploy/helm/templates, which has the comments.
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: broker
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: 15s
      scheme: https
      authorization:
        credentials: {name: broker-metrics, key: token}
      tlsConfig:
        serverName: localhost
        ca:
          secret: {name: broker-metrics, key: ca.crt}
    - port: envoy-metrics
      path: /stats/prometheus
      interval: 60s
      relabelings:
        - {action: replace, targetLabel: job, replacement: broker-envoy}
