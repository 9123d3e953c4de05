# Do not edit: deploy/kustomize/render writes this file from deploy/helm/templates, which has the comments.
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  serviceName: broker-peers
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  template:
    metadata:
      labels:
        app.kubernetes.io/name: raftbroker
      annotations:
        kubectl.kubernetes.io/default-container: broker
        raftbroker.org/broker.yaml: |
          cluster:
            members:
            - gossip: broker-0.broker-peers:9291
              grpc: broker-0.broker-peers:9091
              http: broker-0.broker-peers:9391
              id: broker-0
              raft: broker-0.broker-peers:9191
            - gossip: broker-1.broker-peers:9291
              grpc: broker-1.broker-peers:9091
              http: broker-1.broker-peers:9391
              id: broker-1
              raft: broker-1.broker-peers:9191
            - gossip: broker-2.broker-peers:9291
              grpc: broker-2.broker-peers:9091
              http: broker-2.broker-peers:9391
              id: broker-2
              raft: broker-2.broker-peers:9191
            name: raftbroker
          listen:
            gossip: 0.0.0.0:9291
            grpc: 0.0.0.0:9091
            http: 0.0.0.0:9391
            raft: 0.0.0.0:9191
          membership:
            kubernetes:
              enabled: true
          node:
            dataDir: /var/lib/raftbroker/data
          security:
            certificates: /etc/raftbroker-tls
            issuers:
            - audience: raftbroker
              caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
              issuer: https://kubernetes.default.svc.cluster.local
              keys: https://kubernetes.default.svc/openid/v1/jwks
              name: kubernetes
              tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
        checksum/envoy: 08c5a7dd2a107111b53ddcabce2d962761116154b54c7845f0e98616b2d6d201
    spec:
      serviceAccountName: broker
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      imagePullSecrets: []
      nodeSelector: {}
      tolerations: []
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: raftbroker
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker
      initContainers:
        - name: own-name
          image: "raftbroker:1.4.0-SNAPSHOT"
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
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        - name: contract
          image: "raftbroker:1.4.0-SNAPSHOT"
          imagePullPolicy: IfNotPresent
          command: [cp, /opt/raftbroker/proto/raftbroker.protoset, /etc/envoy-contract/]
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {memory: 64Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: contract, mountPath: /etc/envoy-contract}
        - name: envoy
          restartPolicy: Always
          image: "docker.io/envoyproxy/envoy:distroless-v1.40.0"
          imagePullPolicy: IfNotPresent
          command: [envoy]
          args:
            - --config-path
            - /etc/envoy/sidecar.yaml
            - --concurrency
            - "2"
            - --disable-hot-restart
            - --reject-unknown-dynamic-fields
          ports:
            - {name: grpc-tls, containerPort: 8443}
            - {name: envoy-metrics, containerPort: 9902}
          readinessProbe:
            tcpSocket: {port: grpc-tls}
            periodSeconds: 5
            failureThreshold: 2
          resources: {"limits":{"memory":"256Mi"},"requests":{"cpu":"100m","memory":"64Mi"}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: envoy, mountPath: /etc/envoy, readOnly: true}
            - {name: contract, mountPath: /etc/envoy-contract, readOnly: true}
            - {name: tls, mountPath: /etc/envoy-tls, readOnly: true}
            - {name: proxy, mountPath: /etc/envoy-proxy, readOnly: true}
      containers:
        - name: broker
          image: "raftbroker:1.4.0-SNAPSHOT"
          imagePullPolicy: IfNotPresent
          ports:
            - {name: grpc, containerPort: 9091}
            - {name: raft, containerPort: 9191}
            - {name: gossip, containerPort: 9291}
            - {name: http, containerPort: 9391}
          envFrom:
            - secretRef: {name: broker-secrets, optional: true}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - {name: BROKER_NODE_ID, value: $(POD_NAME)}
            - {name: BROKER_NODE_GRPC, value: "$(POD_NAME).broker-peers:9091"}
            - {name: BROKER_NODE_RAFT, value: "$(POD_NAME).broker-peers:9191"}
            - {name: BROKER_NODE_HTTP, value: "$(POD_NAME).broker-peers:9391"}
            - {name: BROKER_NODE_GOSSIP, value: "$(POD_NAME).broker-peers:9291"}
            - name: KUBERNETES_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - {name: BROKERCTL_TLS_CA, value: /etc/raftbroker-tls/ca.crt}
            - {name: BROKERCTL_TLS_CERT, value: /etc/raftbroker-tls/tls.crt}
            - {name: BROKERCTL_TLS_KEY, value: /etc/raftbroker-tls/tls.key}
            - {name: ROCKSDB_SHAREDLIB_DIR, value: /tmp}
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop:
              exec:
                command: [sleep, "5"]
          resources: {"limits":{"memory":"768Mi"},"requests":{"cpu":"500m","memory":"768Mi"}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/raftbroker}
            - {name: config, mountPath: /etc/raftbroker, readOnly: true}
            - {name: certificates, mountPath: /etc/raftbroker-tls, readOnly: true}
            - {name: files, mountPath: /etc/raftbroker-files, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: certificates, secret: {secretName: broker-nodes, defaultMode: 0440}}
        - name: config
          downwardAPI:
            items:
              - {path: broker.yaml, fieldRef: {fieldPath: "metadata.annotations['raftbroker.org/broker.yaml']"}}
        - {name: files, secret: {secretName: broker-files, optional: true, defaultMode: 0440}}
        - {name: tmp, emptyDir: {sizeLimit: 128Mi}}
        - name: envoy
          projected:
            sources:
              - configMap: {name: broker-envoy}
              - configMap: {name: broker-envoy-limits}
        - {name: contract, emptyDir: {sizeLimit: 1Mi}}
        - {name: tls, secret: {secretName: broker-proxy, defaultMode: 0440}}
        - {name: proxy, secret: {secretName: broker-proxy, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
---
apiVersion: v1
kind: Service
metadata:
  name: broker
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  selector:
    app.kubernetes.io/name: raftbroker
  ports:
    - {name: clients, port: 8443, targetPort: 8443}
---
apiVersion: v1
kind: Service
metadata:
  name: broker-peers
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: raftbroker
  ports:
    - {name: grpc, port: 9091, targetPort: grpc}
    - {name: raft, port: 9191, targetPort: raft}
    - {name: gossip, port: 9291, targetPort: gossip}
    - {name: http, port: 9391, targetPort: http}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: broker
  namespace: "raftbroker"
  labels:
    app.kubernetes.io/name: raftbroker
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: raftbroker-membership
  labels:
    app.kubernetes.io/name: raftbroker
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [broker]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: raftbroker-membership
  labels:
    app.kubernetes.io/name: raftbroker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: raftbroker-membership
subjects:
  - kind: ServiceAccount
    name: broker
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: raftbroker-zone-raftbroker
  labels:
    app.kubernetes.io/name: raftbroker
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: raftbroker-zone-raftbroker
  labels:
    app.kubernetes.io/name: raftbroker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: raftbroker-zone-raftbroker
subjects:
  - kind: ServiceAccount
    name: broker
    namespace: "raftbroker"
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: broker
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-peers
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker
      ports:
        - {port: grpc}
        - {port: raft}
        - {port: gossip}
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker-backup
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker-backup-permission
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker-test
      ports:
        - {port: grpc}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-clients
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              raftbroker.org/client: "true"
        - namespaceSelector:
            matchLabels:
              raftbroker.org/client: "true"
      ports:
        - {port: 8443}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-metrics
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
          podSelector:
            matchLabels:
              app.kubernetes.io/name: prometheus
      ports:
        - {port: http}
        - {port: 9902}
