# Allows the requests that membership.kubernetes sends to the API server, and no others. docs/operations/membership.md shows the same role.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: broker
  # Explicit, so that Kustomize updates the ClusterRoleBinding when an overlay changes the namespace.
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
# The StatefulSet requests the token explicitly. Other pods that use the account by mistake get no token.
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raftbroker-membership
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [broker]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: raftbroker-membership
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: raftbroker-membership
subjects:
  - kind: ServiceAccount
    name: broker
