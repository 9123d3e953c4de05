# These three policies define the allowed ingress to the nodes; all other ingress is denied. Egress is not restricted,
# because the addresses of DNS servers, the API server and databases differ between clusters.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-peers
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "raftbroker.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "raftbroker.labels" . | nindent 14 }}
      ports:
        - {port: grpc}
        - {port: raft}
        - {port: gossip}
        {{- if .Values.serf.enabled }}
        - {port: 7946}
        - {port: 7946, protocol: UDP}
        {{- end }}
    # The "helm test" pod and the backup pods.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker-backup
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker-backup-permission
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker-test
      ports:
        - {port: grpc}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-clients
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "raftbroker.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # Allows pods in this namespace that have the client label, and namespaces that have the label. Clients must still
    # authenticate.
    - from:
        - podSelector:
            matchLabels:
              raftbroker.org/client: "true"
        - namespaceSelector:
            matchLabels:
              raftbroker.org/client: "true"
      ports:
        - {port: {{ include "raftbroker.clientPort" . }}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-metrics
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "raftbroker.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The label that the Prometheus operator gives its pods. Probes need no rule: they come from the machine itself,
    # which policies do not restrict.
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ .Values.monitoring.namespace }}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: prometheus
      ports:
        - {port: http}
        {{- if .Values.envoy.enabled }}
        - {port: 9902}
        {{- end }}
