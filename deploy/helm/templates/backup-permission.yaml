{{- if .Values.backup.target }}
# Grants the backup pods' token the permission "backup", and exits. Not a hook, because Helm would wait for the cluster to start.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job is immutable.
  name: broker-backup-permission-{{ .Release.Revision }}
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  # Outlasts a restore: the delay between attempts grows to minutes.
  backoffLimit: 1000
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raftbroker-backup-permission
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- include "raftbroker.podSecurity" . | nindent 6 }}
      {{- include "raftbroker.placement" . | nindent 6 }}
      containers:
        - name: grant
          {{- include "raftbroker.image" . | nindent 10 }}
          command:
            - brokerctl
            - --server=broker-0.broker-peers:9091,broker-1.broker-peers:9091,broker-2.broker-peers:9091
            - permissions
            - grant
            - kubernetes:system:serviceaccount:{{ .Release.Namespace }}:broker
            - backup
            - ">"
          env:
            {{- include "raftbroker.brokerctl" . | nindent 12 }}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 256Mi}
          {{- include "raftbroker.containerSecurity" . | nindent 10 }}
          volumeMounts:
            - {name: certificates, mountPath: /etc/raftbroker-tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: certificates, secret: {secretName: broker-nodes, defaultMode: 0440}}
        - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
{{- end }}
