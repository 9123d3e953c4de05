{{- if .Values.certificates.certManager }}
{{- $service := printf "broker.%s" .Release.Namespace }}
{{- $hosts := list $service (print $service ".svc") (print $service ".svc.cluster.local") "broker" "localhost" }}
{{- $addresses := list "127.0.0.1" }}
{{- range .Values.certificates.hosts }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: broker-self-signed
spec:
  selfSigned: {}
---
# The CA that signs the node and Envoy certificates. It does not issue client certificates.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: broker-authority
spec:
  isCA: true
  commonName: RaftBroker nodes
  secretName: broker-authority
  duration: 87600h
  # If the key were rotated, nodes with old and new certificates would reject each other.
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  issuerRef: {name: broker-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: broker-authority
spec:
  ca: {secretName: broker-authority}
{{- range $name, $holder := dict "nodes" "nodes/*" "proxy" "proxies/envoy" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: broker-{{ $name }}
spec:
  secretName: {{ include (printf "raftbroker.%sSecret" $name) $ }}
  commonName: broker-{{ $name }}
  uris: ["raftbroker://{{ $.Values.settings.cluster.name }}/{{ $holder }}"]
  dnsNames:
    {{- toYaml $hosts | nindent 4 }}
    {{- if eq $name "nodes" }}
    - "*.broker-peers"
    {{- end }}
  ipAddresses: {{ toJson $addresses }}
  usages: [digital signature, server auth, client auth]
  duration: {{ $.Values.certificates.duration }}
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {name: broker-authority}
{{- end }}
{{- else if .Values.certificates.hosts }}
{{- fail "certificates.hosts requires certificates.certManager; without cert-manager, pass the host names to brokerctl certs (see docs/operations/kubernetes.md)" }}
{{- end }}
