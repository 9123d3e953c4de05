{{- if .Values.envoy.enabled }}
{{- $files := include "raftbroker.envoyFiles" . | fromYaml }}
{{- $listener := get .Values.envoy.files "clients.yaml" }}
{{- range $unit, $value := .Values.envoy.publishRate }}
{{- if and $listener (not (contains "/etc/envoy/publish-rate.yaml" $listener)) (ne (toString $value) "0") }}
{{- fail "the clients.yaml in envoy.files lacks the publish-rate filter, so envoy.publishRate would have no effect; apply your changes to this chart's envoy/clients.yaml, or set both rates to 0" }}
{{- end }}
{{- /* Helm would print a large number with an exponent. */}}
{{- $text := kindIs "string" $value | ternary $value (int64 $value) | quote }}
{{- $header := printf `(raftbroker-%s, value: )"\w+"` (kebabcase $unit) }}
{{- $_ := set $files "publish-rate.yaml" (regexReplaceAll $header (get $files "publish-rate.yaml") (print "${1}" $text)) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: broker-envoy
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
data:
  {{- omit $files "limits.yaml" "global-limits.yaml" "publish-rate.yaml" | toYaml | nindent 2 }}
---
# Changing these files does not restart pods. Kubernetes updates the files within a minute or two, and Envoy reloads
# them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: broker-envoy-limits
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
data:
  {{- pick (mergeOverwrite $files .Values.envoy.files) "limits.yaml" "global-limits.yaml" "publish-rate.yaml" | toYaml | nindent 2 }}
{{- end }}
