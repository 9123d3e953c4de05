{{- if .Values.backup.target }}
{{- $pod := include "raftbroker.pod" (list . "raftbroker.permissionPod") }}
# Grants the backup pods' token the permission "backup", and exits. Not a hook, because Helm would wait for the cluster to start.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job's template is immutable. The finished Job remains, because a GitOps controller would recreate it.
  name: broker-backup-permission-{{ sha256sum $pod | trunc 10 }}
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  # Outlasts a restore: the delay between attempts grows to minutes.
  backoffLimit: 1000
  template:
    {{- $pod | nindent 4 }}
{{- end }}

{{- define "raftbroker.permissionPod" }}
metadata:
  labels:
    app.kubernetes.io/name: raftbroker-backup-permission
spec:
  restartPolicy: OnFailure
  automountServiceAccountToken: false
  enableServiceLinks: false
  containers:
    - name: grant
      {{- include "raftbroker.image" . | nindent 6 }}
      command:
        - brokerctl
        - --server=broker-0.broker-peers:9091,broker-1.broker-peers:9091,broker-2.broker-peers:9091
        - permissions
        - grant
        - kubernetes:system:serviceaccount:{{ .Release.Namespace }}:broker
        - backup
        - ">"
      env:
        {{- include "raftbroker.brokerctl" . | nindent 8 }}
      resources:
        requests: {cpu: 100m, memory: 256Mi}
        limits: {memory: 256Mi}
      volumeMounts:
        - {name: certificates, mountPath: /etc/raftbroker-tls, readOnly: true}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - {name: certificates, secret: {secretName: {{ include "raftbroker.nodesSecret" . }}, defaultMode: 0440}}
    - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
{{- end }}
