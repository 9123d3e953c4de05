# "helm test": the cluster is healthy, and a client with a key can publish and fetch through the Service.
apiVersion: v1
kind: Pod
{{ include "raftbroker.pod" (list . "raftbroker.testPod") }}

{{- define "raftbroker.testPod" }}
metadata:
  name: broker-test
  labels:
    app.kubernetes.io/name: raftbroker-test
    raftbroker.org/client: "true"
  annotations:
    helm.sh/hook: test
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 240
  automountServiceAccountToken: false
  containers:
    - name: test
      {{- include "raftbroker.image" . | nindent 6 }}
      command:
        - bash
        - -euc
        - |
          administer() { brokerctl --server broker-0.broker-peers:9091 "$@"; }
          client() { env -u BROKERCTL_TLS_CERT -u BROKERCTL_TLS_KEY brokerctl --server broker:{{ include "raftbroker.clientPort" . }} --token-file /tmp/key "$@"; }
          administer cluster --check
          name=helm-test-$RANDOM
          administer keys create "$name" >/tmp/key
          trap 'administer keys revoke "$name"' EXIT
          administer permissions grant "key:$name" publish,fetch helm-test
          id=$(client publish helm-test "$name")
          [ "$(client fetch helm-test "$id")" = "$name" ]
          administer subjects delete --yes helm-test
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
