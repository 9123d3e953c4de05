{{- if .Values.monitoring.enabled }}
{{- /* Each installation evaluates its own copy of the rules, whose selectors match only its namespace. */}}
{{- $scope := printf "namespace=%q" .Release.Namespace }}
{{- $text := include "raftbroker.file" (list . "prometheus/raftbroker.rules.yaml") }}
{{- $rules := $text | replace "{{ $labels.job }}" "namespace {{ $labels.namespace }}" | fromYaml }}
{{- range $rules.groups }}
{{- range .rules }}
{{- $expr := regexReplaceAll `\b(broker_|envoy_|job[_:])[\w:]+` .expr (printf "${0}{%s}" $scope) | replace "}{" ", " }}
{{- $_ := set . "expr" (replace `job=~"raftbroker.*"` (print `job="raftbroker", ` $scope) $expr) }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: broker
  labels:
    {{- merge (include "raftbroker.labels" . | fromYaml) .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  {{- toYaml $rules | nindent 2 }}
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
  {{- range list "clients" "cluster" "groups" "health" "jvm" "shards" }}
  raftbroker-{{ . }}.json: {{ include "raftbroker.file" (list $ (printf "grafana/%s.json" .)) | fromJson | toJson | quote }}
  {{- end }}
{{- end }}
