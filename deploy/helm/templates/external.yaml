{{- with .Values.external }}
{{- if .enabled }}
{{- if not .sourceRanges }}
{{- fail "external.sourceRanges is required when external.enabled is true; list the client CIDR ranges, or use 0.0.0.0/0 to allow all addresses" }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: broker-external
  labels:
    {{- include "raftbroker.labels" $ | nindent 4 }}
  annotations: {{ toJson .annotations }}
spec:
  type: {{ .type }}
  {{- if $.Values.ipv6 }}
  ipFamilyPolicy: PreferDualStack
  {{- end }}
  # Preserves client source addresses, which Envoy's rate limits and the policy below rely on.
  externalTrafficPolicy: Local
  {{- if eq .type "LoadBalancer" }}
  loadBalancerSourceRanges: {{ toJson .sourceRanges }}
  {{- end }}
  selector:
    {{- include "raftbroker.labels" $ | nindent 4 }}
  ports:
    - {name: clients, appProtocol: tcp, port: {{ include "raftbroker.clientPort" $ }}, targetPort: {{ include "raftbroker.clientPort" $ }}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-external
  labels:
    {{- include "raftbroker.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "raftbroker.labels" $ | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        {{- range .sourceRanges }}
        - ipBlock: {cidr: {{ quote . }}}
        {{- end }}
      ports:
        - {port: {{ include "raftbroker.clientPort" $ }}}
{{- end }}
{{- end }}
