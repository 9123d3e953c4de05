{{- if .Values.envoy.enabled }}
{{- $files := (.Files.Glob "envoy/*.yaml").AsConfig | fromYaml }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: broker-envoy
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
data:
  {{- omit $files "limits.yaml" "global-limits.yaml" | toYaml | nindent 2 }}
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
  {{- pick (mergeOverwrite $files .Values.envoy.files) "limits.yaml" "global-limits.yaml" | toYaml | nindent 2 }}
{{- end }}
