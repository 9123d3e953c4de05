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

{{/* Returns a file of the chart. Takes the list of the root context and the path. */}}
{{- define "raftbroker.file" -}}
{{ (first .).Files.Get (last .) | required (printf "the chart lacks %s; fetch its whole directory" (last .)) }}
{{- end }}

{{/* The sidecar's configuration files by name. */}}
{{- define "raftbroker.envoyFiles" -}}
{{- range list "certificate" "client-certificates" "clients" "global-limits" "limits" "node-certificates" "proxy-certificate" "publish-rate" "sidecar" }}
{{- $text := include "raftbroker.file" (list $ (printf "envoy/%s.yaml" .)) }}
{{- if $.Values.ipv6 }}{{ $text = replace "address: 0.0.0.0," `address: "::", ipv4_compat: true,` $text }}{{ end }}
{{ . }}.yaml: {{ toJson $text }}
{{- end }}
{{- end }}

{{/* cert-manager writes its own Secrets, so that enabling it cannot overwrite the certificates of running pods. */}}
{{- define "raftbroker.nodesSecret" -}}
broker-nodes{{ if .Values.certificates.certManager }}-issued{{ end }}
{{- end }}
{{- define "raftbroker.proxySecret" -}}
broker-proxy{{ if .Values.certificates.certManager }}-issued{{ end }}
{{- end }}

{{/*
Returns a pod template with the values that apply to every pod. Takes the list of the root context and the name of the
pod's own template. The pod's own labels and annotations take precedence, because the chart relies on them.
*/}}
{{- define "raftbroker.pod" -}}
{{- $values := (first .).Values }}
{{- $pod := include (last .) (first .) | fromYaml }}
{{- with $pod.Error }}{{ fail . }}{{ end }}
{{- range $key, $value := dict "labels" $values.podLabels "annotations" $values.podAnnotations }}
{{- with $value }}{{ $_ := merge $pod.metadata (dict $key (deepCopy .)) }}{{ end }}
{{- end }}
{{- $_ := required "podSecurityContext is missing; to omit the user, set its field enabled to false; instead of --reuse-values, use --reset-then-reuse-values" $values.podSecurityContext }}
{{- $security := omit $values.podSecurityContext "enabled" }}
{{- if not $values.podSecurityContext.enabled }}{{ $security = pick $security "runAsNonRoot" "seccompProfile" }}{{ end }}
{{- $affinity := eq (last .) "raftbroker.nodePod" | ternary $values.affinity (omit (default dict $values.affinity) "podAntiAffinity") }}
{{- $common := dict "securityContext" $security "affinity" $affinity "imagePullSecrets" $values.image.pullSecrets }}
{{- range $key, $value := merge $common (pick $values "nodeSelector" "priorityClassName" "tolerations") }}
{{- with $value }}{{ include "raftbroker.extend" (list $pod.spec (dict $key .)) }}{{ end }}
{{- end }}
{{- range concat $pod.spec.containers ($pod.spec.initContainers | default list) }}
{{- $_ := set . "securityContext" $values.containerSecurityContext }}
{{- end }}
{{- include "raftbroker.extend" (list $pod $values.podTemplate) }}
{{- toYaml $pod }}
{{- end }}

{{/* Merges the second map of a list into the first. Unlike mergeOverwrite, it appends to lists. */}}
{{- define "raftbroker.extend" -}}
{{- $target := first . }}
{{- range $key, $value := last . }}
{{- $old := get $target $key }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $target $key }}
{{- else if kindIs "map" $old }}{{ include "raftbroker.extend" (list $old $value) }}
{{- else if kindIs "slice" $old }}{{ $_ := set $target $key (concat $old $value) }}
{{- else }}{{ $_ := set $target $key (deepCopy $value) }}
{{- end }}
{{- end }}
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
