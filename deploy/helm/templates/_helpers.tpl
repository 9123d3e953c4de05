{{/* Objects have fixed names, because certificates and Envoy's files contain them. This allows one cluster per namespace. */}}
{{- define "raftbroker.labels" -}}
app.kubernetes.io/name: raftbroker
{{- end }}

{{- define "raftbroker.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/* Numeric, because some network plugins cannot resolve a sidecar's named ports. */}}
{{- define "raftbroker.clientPort" -}}
{{ ternary 8443 9091 .Values.envoy.enabled }}
{{- end }}

{{/* Pod and container settings required by the "restricted" Pod Security Standard. */}}
{{- define "raftbroker.podSecurity" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # By default, every start checks all files of the volume.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}
{{- define "raftbroker.containerSecurity" -}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* Pod scheduling constraints and image pull secrets. */}}
{{- define "raftbroker.placement" -}}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{/* Makes brokerctl use the nodes' certificate, which has all permissions. */}}
{{- define "raftbroker.brokerctl" -}}
- {name: BROKERCTL_TLS_CA, value: /etc/raftbroker-tls/ca.crt}
- {name: BROKERCTL_TLS_CERT, value: /etc/raftbroker-tls/tls.crt}
- {name: BROKERCTL_TLS_KEY, value: /etc/raftbroker-tls/tls.key}
{{- end }}

{{/* Node settings derived from the manifests. */}}
{{- define "raftbroker.settings" -}}
cluster:
  # The first three nodes bootstrap the cluster and are the contact points for later nodes.
  members:
    {{- range until 3 }}
    - id: broker-{{ . }}
      grpc: broker-{{ . }}.broker-peers:9091
      raft: broker-{{ . }}.broker-peers:9191
      gossip: broker-{{ . }}.broker-peers:9291
      http: broker-{{ . }}.broker-peers:9391
    {{- end }}
node:
  # Below the volume's root, because the root of a new file system contains lost+found.
  dataDir: /var/lib/raftbroker/data
# Includes 127.0.0.1, which kubectl exec, kubectl port-forward and Envoy use.
listen: {grpc: "0.0.0.0:9091", raft: "0.0.0.0:9191", gossip: "0.0.0.0:9291", http: "0.0.0.0:9391"}
membership:
  {{- if .Values.serf.enabled }}
  provider: serf
  {{- end }}
  kubernetes: {enabled: true}
security:
  certificates: /etc/raftbroker-tls
  issuers:
    - name: kubernetes
      issuer: {{ quote .Values.serviceAccountIssuer }}
      audience: raftbroker
      keys: https://kubernetes.default.svc/openid/v1/jwks
      caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
      tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
    {{- range dig "security" "issuers" list .Values.settings }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
