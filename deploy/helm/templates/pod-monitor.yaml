{{- if .Values.monitoring.enabled }}
# Each node has its own metrics. A PodMonitor finds the pods directly, so the client Service needs no metrics port.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: broker
  labels:
    {{- merge (include "raftbroker.labels" . | fromYaml) .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  # Sets job="raftbroker" in every namespace. The namespace label distinguishes the clusters.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "raftbroker.labels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: 15s
      scheme: https
      # Create this Secret yourself, with an API key that has the monitor permission (docs/operations/kubernetes.md).
      authorization:
        credentials: {name: broker-metrics, key: token}
      tlsConfig:
        serverName: localhost
        ca:
          secret: {name: broker-metrics, key: ca.crt}
    {{- if .Values.envoy.enabled }}
    - port: envoy-metrics
      path: /stats/prometheus
      interval: 60s
      # The rules count the targets of the job "raftbroker" as nodes.
      relabelings:
        - {action: replace, targetLabel: job, replacement: broker-envoy}
    {{- end }}
{{- end }}
