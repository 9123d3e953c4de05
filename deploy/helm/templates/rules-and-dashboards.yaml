{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: broker
  labels:
    {{- merge (include "raftbroker.labels" . | fromYaml) .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  {{- .Files.Get "prometheus/raftbroker.rules.yaml" | fromYaml | toYaml | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: broker-dashboards
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
    # The label that the Grafana chart's sidecar looks for.
    grafana_dashboard: "1"
data:
  {{- range $path, $_ := .Files.Glob "grafana/*.json" }}
  raftbroker-{{ base $path }}: {{ $.Files.Get $path | fromJson | toJson | quote }}
  {{- end }}
{{- end }}
