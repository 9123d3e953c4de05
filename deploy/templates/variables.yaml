apiVersion: v1
kind: ConfigMap
metadata:
  name: broker-settings
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
data: {{ toJson .Values.env }}
