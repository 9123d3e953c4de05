{{- $fixed := include "raftbroker.settings" . | fromYaml }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: broker-config
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
data:
  broker.yaml: |
    {{- mergeOverwrite (deepCopy .Values.settings) $fixed | toYaml | nindent 4 }}
