apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  serviceName: broker-peers
  replicas: {{ .Values.replicas }}
  # Start all pods at once. Bootstrap needs all nodes in cluster.members, so a node must not wait until the previous one
  # is ready. Updates still restart one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      {{- include "raftbroker.labels" . | nindent 6 }}
  # Keep the volume of a removed node until an operator deletes it.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  template:
    {{- include "raftbroker.pod" (list . "raftbroker.nodePod") | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}

{{- define "raftbroker.nodePod" }}
{{- $replaced := omit .Values.envoy.files "limits.yaml" "global-limits.yaml" }}
{{- $restores := dig "restore" "from" "" .Values.settings }}
metadata:
  labels:
    # membership.kubernetes finds the other pods by this label.
    {{- include "raftbroker.labels" . | nindent 4 }}
  annotations:
    kubectl.kubernetes.io/default-container: broker
    # Not in a ConfigMap, which Helm would change for all pods at once: after a bad update, a pod that restarts must
    # still get its old files.
    raftbroker.org/broker.yaml: |
      {{- mergeOverwrite (deepCopy .Values.settings) (include "raftbroker.settings" . | fromYaml) | toYaml | nindent 6 }}
    {{- if .Values.envoy.enabled }}
    {{- range $name, $text := $replaced }}
    envoy.raftbroker.org/{{ $name }}: {{ quote $text }}
    {{- end }}
    # Restarts the pods when a new chart version changes these files.
    checksum/envoy: {{ include "raftbroker.envoyFiles" . | sha256sum }}
    {{- end }}
    {{- if .Values.serf.enabled }}
    raftbroker.org/serf.json: {{ include "raftbroker.file" (list . "serf.json") | quote }}
    {{- end }}
spec:
  serviceAccountName: broker
  automountServiceAccountToken: true
  # Kubernetes would set variables for the service "broker" that begin with BROKER_, and the node would read them as settings.
  enableServiceLinks: false
  # The preStop delay, plus shutdown.timeout, plus the 10 s after which a node forces its own exit.
  terminationGracePeriodSeconds: {{ dig "shutdown" "timeout" "30s" .Values.settings | trimSuffix "s" | add 15 }}
  {{- if not .Values.oneMachine }}
  affinity:
    podAntiAffinity:
      # Two nodes on one machine would fail together and cause a loss of quorum.
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              {{- include "raftbroker.labels" . | nindent 14 }}
  {{- end }}
  topologySpreadConstraints:
    # Spread the nodes over zones if possible. With only one zone, or with a full zone, the cluster still runs.
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels:
          {{- include "raftbroker.labels" . | nindent 10 }}
  initContainers:
    # When a node starts, it resolves its own name to report its address to the others. A restarted pod has a new
    # address, but DNS servers may return the old address for a while. So wait for three consecutive correct
    # responses.
    - name: own-name
      {{- include "raftbroker.image" . | nindent 6 }}
      command:
        - bash
        - -euc
        - |
          right=0
          until [ "$right" = 3 ]; do
            if getent ahosts "$POD_NAME.broker-peers" | cut -d ' ' -f 1 | grep -Fqx "$POD_IP"; then
              right=$((right + 1))
            else
              right=0
            fi
            sleep 1
          done
      env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
      resources:
        requests: {cpu: 10m, memory: 16Mi}
        limits: {memory: 64Mi}
    {{- if .Values.serf.enabled }}
    - name: serf
      restartPolicy: Always
      image: {{ quote .Values.serf.image }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [serf, agent]
      args:
        # Serf rejects a known name at a new address, which a replaced pod usually has.
        - -node=$(POD_NAME)-$(POD_IP)
        - -bind=[$(POD_IP)]:7946
        - -config-file=/etc/serf/serf.json
        # Without a key in this file, the agent does not start.
        - -keyring-file=/etc/serf/keyring.json
        {{- range until 3 }}
        - -retry-join=broker-{{ . }}.broker-peers:7946
        {{- end }}
      env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
      ports:
        - {name: serf, containerPort: 7946}
      resources: {{ toJson .Values.serf.resources }}
      volumeMounts:
        - {name: serf, mountPath: /etc/serf, readOnly: true}
    {{- end }}
    {{- if .Values.envoy.enabled }}
    # Copies the protobuf descriptor set for JSON transcoding from the node's own image, so that both have the same
    # version.
    - name: contract
      {{- include "raftbroker.image" . | nindent 6 }}
      command: [cp, /opt/raftbroker/proto/raftbroker.protoset, /etc/envoy-contract/]
      resources:
        requests: {cpu: 10m, memory: 16Mi}
        limits: {memory: 64Mi}
      volumeMounts:
        - {name: contract, mountPath: /etc/envoy-contract}
    # A sidecar. It starts before the node and stops after it, so that the node's last responses reach its clients.
    - name: envoy
      restartPolicy: Always
      image: {{ quote .Values.envoy.image }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [envoy]
      args:
        - --config-path
        - /etc/envoy/sidecar.yaml
        # By default, Envoy starts a thread with its own connections per host CPU.
        - --concurrency
        - "2"
        # Hot restart needs shared memory, and is not used here.
        - --disable-hot-restart
        # Otherwise, a misspelt key in limits.yaml could remove a limit or set it to zero. With this option, Envoy keeps the old file.
        - --reject-unknown-dynamic-fields
      ports:
        - {name: grpc-tls, containerPort: 8443}
        - {name: envoy-metrics, containerPort: 9902}
      # Without a certificate, the port stays closed and the pod is not ready. No startup probe: the node must not wait for Envoy.
      readinessProbe:
        tcpSocket: {port: grpc-tls}
        periodSeconds: 5
        failureThreshold: 2
      resources: {{ toJson .Values.envoy.resources }}
      volumeMounts:
        - {name: envoy, mountPath: /etc/envoy, readOnly: true}
        - {name: contract, mountPath: /etc/envoy-contract, readOnly: true}
        - {name: tls, mountPath: /etc/envoy-tls, readOnly: true}
        - {name: proxy, mountPath: /etc/envoy-proxy, readOnly: true}
    {{- end }}
  containers:
    - name: broker
      {{- include "raftbroker.image" . | nindent 6 }}
      ports:
        - {name: grpc, containerPort: 9091}
        - {name: raft, containerPort: 9191}
        - {name: gossip, containerPort: 9291}
        - {name: http, containerPort: 9391}
      envFrom:
        # Passwords, as BROKER_ variables.
        - secretRef: {name: broker-secrets, optional: true}
        {{- if $restores }}
        - secretRef: {name: broker-backup, optional: true}
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        # The pod's name is the node's ID, by which membership.kubernetes recognises nodes removed by a scale-down.
        - {name: BROKER_NODE_ID, value: $(POD_NAME)}
        # Needed by nodes that are not in cluster.members. For listed nodes, these addresses match their entries.
        - {name: BROKER_NODE_GRPC, value: "$(POD_NAME).broker-peers:9091"}
        - {name: BROKER_NODE_RAFT, value: "$(POD_NAME).broker-peers:9191"}
        - {name: BROKER_NODE_HTTP, value: "$(POD_NAME).broker-peers:9391"}
        - {name: BROKER_NODE_GOSSIP, value: "$(POD_NAME).broker-peers:9291"}
        {{- if .Values.zoneLookup }}
        # The node reads this machine's zone label, unless node.zone is set.
        - name: KUBERNETES_NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        {{- end }}
        # For kubectl exec.
        {{- include "raftbroker.brokerctl" . | nindent 8 }}
        # RocksDB unpacks its native library here. The data volume may be mounted noexec, so the library could not
        # be loaded from there.
        - {name: ROCKSDB_SHAREDLIB_DIR, value: /tmp}
        {{- range $name, $value := .Values.env }}
        - {name: {{ quote $name }}, value: {{ quote $value }}}
        {{- end }}
      # /healthz responds once the process has opened its files. Allow five minutes for a slow disk. The liveness
      # probe starts afterwards.
      startupProbe:
        httpGet: {path: /healthz, port: http}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 150
      # Only ready nodes receive client traffic. An unready node is not restarted, because a restart does not help
      # when quorum is lost.
      readinessProbe:
        httpGet: {path: /readyz, port: http}
        periodSeconds: 5
        timeoutSeconds: 5
        failureThreshold: 2
      # Restarts a process that has been unresponsive for a minute, which tolerates short host pauses.
      livenessProbe:
        httpGet: {path: /healthz, port: http}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      lifecycle:
        # Keep serving while the pod is removed from the Service. SIGTERM is sent after this command.
        preStop:
          exec:
            command: [sleep, "5"]
      resources: {{ toJson .Values.resources }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/raftbroker}
        - {name: config, mountPath: /etc/raftbroker, readOnly: true}
        - {name: certificates, mountPath: /etc/raftbroker-tls, readOnly: true}
        # Files referenced by settings, such as cassandra.caFile.
        - {name: files, mountPath: /etc/raftbroker-files, readOnly: true}
        # For the RocksDB and Netty native libraries.
        - {name: tmp, mountPath: /tmp}
        {{- if and $restores .Values.backup.claim }}
        - {name: backups, mountPath: /backups}
        {{- end }}
  volumes:
    {{- if and $restores .Values.backup.claim }}
    - {name: backups, persistentVolumeClaim: {claimName: {{ quote .Values.backup.claim }}}}
    {{- end }}
    - {name: certificates, secret: {secretName: {{ include "raftbroker.nodesSecret" . }}, defaultMode: 0440}}
    - name: config
      downwardAPI:
        items:
          - {path: broker.yaml, fieldRef: {fieldPath: "metadata.annotations['raftbroker.org/broker.yaml']"}}
    - {name: files, secret: {secretName: broker-files, optional: true, defaultMode: 0440}}
    - {name: tmp, emptyDir: {sizeLimit: 128Mi}}
    {{- if .Values.serf.enabled }}
    - name: serf
      projected:
        defaultMode: 0440
        sources:
          - secret: {name: broker-serf, items: [{key: keyring.json, path: keyring.json}]}
          - downwardAPI:
              items:
                - {path: serf.json, fieldRef: {fieldPath: "metadata.annotations['raftbroker.org/serf.json']"}}
    {{- end }}
    {{- if .Values.envoy.enabled }}
    - name: envoy
      projected:
        sources:
          - configMap: {name: broker-envoy}
          - configMap: {name: broker-envoy-limits}
          {{- range $name, $_ := $replaced }}
          - downwardAPI:
              items:
                - {path: {{ $name }}, fieldRef: {fieldPath: "metadata.annotations['envoy.raftbroker.org/{{ $name }}']"}}
          {{- end }}
    - {name: contract, emptyDir: {sizeLimit: 1Mi}}
    # Envoy's certificates: for its clients, and for the nodes.
    {{- $proxy := include "raftbroker.proxySecret" . }}
    - {name: tls, secret: {secretName: {{ regexReplaceAll "^broker-proxy$" .Values.envoy.certificateSecret $proxy }}, defaultMode: 0440}}
    - {name: proxy, secret: {secretName: {{ $proxy }}, defaultMode: 0440}}
    {{- end }}
{{- end }}
