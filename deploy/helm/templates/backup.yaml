{{- define "raftbroker.backupPod" -}}
metadata:
  labels:
    app.kubernetes.io/name: raftbroker-backup
spec:
  restartPolicy: {{ ternary "Always" "Never" (and .Values.backup.follow (not .verify)) }}
  serviceAccountName: broker
  automountServiceAccountToken: false
  enableServiceLinks: false
  containers:
    - name: backup
      {{- include "raftbroker.image" . | nindent 6 }}
      command:
        - brokerctl
        - --server=broker-0.broker-peers:9091,broker-1.broker-peers:9091,broker-2.broker-peers:9091
        - --tls-ca=/etc/raftbroker-client/ca.crt
        - --token-file=/etc/raftbroker-client/token
        - backup
        {{- if .verify }}
        - verify
        - {{ quote .Values.backup.target }}
        {{- else }}
        - create
        - {{ quote .Values.backup.target }}
        {{- with .Values.backup.keep }}
        - --keep={{ . }}
        {{- end }}
        - --rate={{ .Values.backup.rate }}
        {{- if .Values.backup.follow }}
        - --follow
        {{- end }}
        {{- end }}
      envFrom:
        - secretRef: {name: broker-backup, optional: true}
      resources:
        requests: {cpu: 100m, memory: 512Mi}
        limits: {memory: 512Mi}
      volumeMounts:
        - {name: credentials, mountPath: /etc/raftbroker-client, readOnly: true}
        - {name: tmp, mountPath: /tmp}
        {{- if .Values.backup.claim }}
        - {name: backups, mountPath: /backups}
        {{- end }}
  volumes:
    # A token with only the permission "backup" (backup-permission.yaml), and the CA certificate without the nodes' key.
    - name: credentials
      projected:
        sources:
          - serviceAccountToken: {path: token, audience: raftbroker}
          - secret: {name: {{ include "raftbroker.nodesSecret" . }}, items: [{key: ca.crt, path: ca.crt}]}
    - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
    {{- with .Values.backup.claim }}
    - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
    {{- end }}
{{- end }}

{{- if .Values.backup.target }}
{{- if not (or (hasPrefix "s3://" .Values.backup.target) (and .Values.backup.claim (hasPrefix "/backups" .Values.backup.target))) }}
{{- fail "backup.target must be s3://BUCKET/PREFIX, or /backups if backup.claim is set" }}
{{- end }}
{{- if .Values.backup.follow }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: broker-backup
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  replicas: 1
  # The volume may be mountable on only one machine at a time.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbroker-backup
  template:
    {{- include "raftbroker.pod" (list . "raftbroker.backupPod") | nindent 4 }}
{{- else }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: broker-backup
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Each attempt continues where the last one stopped.
      backoffLimit: 3
      activeDeadlineSeconds: {{ int .Values.backup.deadlineSeconds }}
      template:
        {{- include "raftbroker.pod" (list . "raftbroker.backupPod") | nindent 8 }}
{{- end }}
{{- if .Values.backup.verifySchedule }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: broker-backup-verify
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.verifySchedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: {{ int .Values.backup.deadlineSeconds }}
      template:
        {{- include "raftbroker.pod" (list (merge (dict "verify" true) .) "raftbroker.backupPod") | nindent 8 }}
{{- end }}
{{- end }}
