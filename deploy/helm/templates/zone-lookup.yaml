{{- if .Values.zoneLookup }}
# Lets each node read its machine's zone label. These objects are cluster-scoped, so their names include the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: raftbroker-zone-{{ .Release.Namespace }}
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: raftbroker-zone-{{ .Release.Namespace }}
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: raftbroker-zone-{{ .Release.Namespace }}
subjects:
  - kind: ServiceAccount
    name: broker
    namespace: {{ quote .Release.Namespace }}
{{- end }}
