apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  serviceName: broker-peers
  # Three nodes survive the loss of one. Change the number in an overlay, not with kubectl scale: the next kubectl apply would undo
  # that, and could remove several nodes at once.
  replicas: 3
  # Start all pods at once. The first start needs all nodes of cluster.members, so a node must not wait until the previous one is ready.
  # Updates still restart one pod after the other.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  # Keep the volume of a removed node until an operator deletes it.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  template:
    metadata:
      labels:
        # membership.kubernetes finds the other pods by this label.
        app.kubernetes.io/name: raftbroker
      annotations:
        kubectl.kubernetes.io/default-container: broker
    spec:
      serviceAccountName: broker
      automountServiceAccountToken: true
      # Kubernetes would set variables for the service "broker" that begin with BROKER_, and the node would read them as settings.
      enableServiceLinks: false
      # Longer than preStop, plus shutdown.timeout, plus the 10 s after which a node ends itself.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # By default, every start checks all files of the volume.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Two nodes on one machine would fail together, and with them the majority.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: raftbroker
      topologySpreadConstraints:
        # Spread the nodes over zones if possible. With only one zone, or with a full zone, the cluster still runs.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker
      initContainers:
        # When a node starts, it looks up its own name to report its address to the others. A restarted pod has a new address, but each
        # name server may return the old one for a while. So wait for three correct answers in a row.
        - name: own-name
          image: raftbroker
          imagePullPolicy: IfNotPresent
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
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
      containers:
        - name: broker
          image: raftbroker
          imagePullPolicy: IfNotPresent
          ports:
            - {name: grpc, containerPort: 9091}
            - {name: raft, containerPort: 9191}
            - {name: gossip, containerPort: 9291}
            - {name: http, containerPort: 9391}
          envFrom:
            - configMapRef:
                name: broker-settings
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            # The pod's name is the node's id, by which membership.kubernetes recognises nodes that were scaled away.
            - {name: BROKER_NODE_ID, value: $(POD_NAME)}
            # For nodes that are not in cluster.members. For the others, these are the same addresses as there.
            - {name: BROKER_NODE_GRPC, value: "$(POD_NAME).broker-peers:9091"}
            - {name: BROKER_NODE_RAFT, value: "$(POD_NAME).broker-peers:9191"}
            - {name: BROKER_NODE_HTTP, value: "$(POD_NAME).broker-peers:9391"}
            - {name: BROKER_NODE_GOSSIP, value: "$(POD_NAME).broker-peers:9291"}
            # With kubectl exec, brokerctl uses the node's certificate, which may do everything.
            - {name: BROKERCTL_TLS_CA, value: /etc/raftbroker-tls/ca.crt}
            - {name: BROKERCTL_TLS_CERT, value: /etc/raftbroker-tls/tls.crt}
            - {name: BROKERCTL_TLS_KEY, value: /etc/raftbroker-tls/tls.key}
            # RocksDB unpacks its library here. The data volume may be mounted noexec, so the library could not run there.
            - {name: ROCKSDB_SHAREDLIB_DIR, value: /tmp}
          # /healthz answers once the process has opened its files. A slow disk may take five minutes. Then the liveness probe begins.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          # Clients are sent to ready nodes only. A node that is not ready is not restarted: that does not help if the majority is missing.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # Restarts a process that has not answered for a minute, which is longer than a short pause of the machine.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            # The node still serves while the service removes the pod. SIGTERM follows after this command.
            preStop:
              exec:
                command: [sleep, "5"]
          resources:
            requests: {cpu: 500m, memory: 768Mi}
            # The least that a node needs; its heap and caches grow with the limit. No limit for the processor, because a
            # throttled node misses elections.
            limits: {memory: 768Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /var/lib/raftbroker}
            - {name: config, mountPath: /etc/raftbroker, readOnly: true}
            - {name: certificates, mountPath: /etc/raftbroker-tls, readOnly: true}
            # For the native code of RocksDB and Netty.
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: certificates
          csi:
            driver: csi.cert-manager.io
            readOnly: true
            volumeAttributes:
              csi.cert-manager.io/issuer-name: broker-nodes
              csi.cert-manager.io/common-name: ${POD_NAME}
              csi.cert-manager.io/uri-sans: raftbroker://raftbroker/nodes/${POD_NAME}
              csi.cert-manager.io/dns-names: ${POD_NAME}.broker-peers,broker,broker.${POD_NAMESPACE},broker.${POD_NAMESPACE}.svc,broker.${POD_NAMESPACE}.svc.cluster.local,localhost
              csi.cert-manager.io/ip-sans: 127.0.0.1
              csi.cert-manager.io/key-usages: digital signature,server auth,client auth
              csi.cert-manager.io/key-encoding: PKCS8
              csi.cert-manager.io/fs-group: "10001"
        - name: config
          configMap:
            name: broker-config
        - name: tmp
          emptyDir:
            sizeLimit: 128Mi
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # Uses the default storage class. Set storageClassName to one with local SSDs if possible: every publish waits for an fsync.
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
