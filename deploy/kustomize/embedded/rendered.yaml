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
      annotations:
        checksum/envoy: 7e9dd58db6894324eb8916575038726141be07ebea96a055b5cbbb7015a0c1b0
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
      labels:
        app.kubernetes.io/name: raftbroker
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/name: raftbroker
            topologyKey: kubernetes.io/hostname
      automountServiceAccountToken: true
      containers:
      - env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: BROKER_NODE_ID
          value: $(POD_NAME)
        - name: BROKER_NODE_GRPC
          value: $(POD_NAME).broker-peers:9091
        - name: BROKER_NODE_RAFT
          value: $(POD_NAME).broker-peers:9191
        - name: BROKER_NODE_HTTP
          value: $(POD_NAME).broker-peers:9391
        - name: BROKER_NODE_GOSSIP
          value: $(POD_NAME).broker-peers:9291
        - name: KUBERNETES_NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: BROKERCTL_TLS_CA
          value: /etc/raftbroker-tls/ca.crt
        - name: BROKERCTL_TLS_CERT
          value: /etc/raftbroker-tls/tls.crt
        - name: BROKERCTL_TLS_KEY
          value: /etc/raftbroker-tls/tls.key
        - name: ROCKSDB_SHAREDLIB_DIR
          value: /tmp
        envFrom:
        - secretRef:
            name: broker-secrets
            optional: true
        image: raftbroker:1.5.0-SNAPSHOT
        imagePullPolicy: IfNotPresent
        lifecycle:
          preStop:
            exec:
              command:
              - sleep
              - "5"
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        name: broker
        ports:
        - containerPort: 9091
          name: grpc
        - containerPort: 9191
          name: raft
        - containerPort: 9291
          name: gossip
        - containerPort: 9391
          name: http
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 768Mi
          requests:
            cpu: 500m
            memory: 768Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 150
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /var/lib/raftbroker
          name: data
        - mountPath: /etc/raftbroker
          name: config
          readOnly: true
        - mountPath: /etc/raftbroker-tls
          name: certificates
          readOnly: true
        - mountPath: /etc/raftbroker-files
          name: files
          readOnly: true
        - mountPath: /tmp
          name: tmp
      enableServiceLinks: false
      initContainers:
      - command:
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
        image: raftbroker:1.5.0-SNAPSHOT
        imagePullPolicy: IfNotPresent
        name: own-name
        resources:
          limits:
            memory: 64Mi
          requests:
            cpu: 10m
            memory: 16Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
      - command:
        - cp
        - /opt/raftbroker/proto/raftbroker.protoset
        - /etc/envoy-contract/
        image: raftbroker:1.5.0-SNAPSHOT
        imagePullPolicy: IfNotPresent
        name: contract
        resources:
          limits:
            memory: 64Mi
          requests:
            cpu: 10m
            memory: 16Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/envoy-contract
          name: contract
      - args:
        - --config-path
        - /etc/envoy/sidecar.yaml
        - --concurrency
        - "2"
        - --disable-hot-restart
        - --reject-unknown-dynamic-fields
        command:
        - envoy
        image: docker.io/envoyproxy/envoy:distroless-v1.40.2
        imagePullPolicy: IfNotPresent
        name: envoy
        ports:
        - containerPort: 8443
          name: grpc-tls
        - containerPort: 9902
          name: envoy-metrics
        readinessProbe:
          failureThreshold: 2
          periodSeconds: 5
          tcpSocket:
            port: grpc-tls
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 100m
            memory: 64Mi
        restartPolicy: Always
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/envoy
          name: envoy
          readOnly: true
        - mountPath: /etc/envoy-contract
          name: contract
          readOnly: true
        - mountPath: /etc/envoy-tls
          name: tls
          readOnly: true
        - mountPath: /etc/envoy-proxy
          name: proxy
          readOnly: true
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: broker
      terminationGracePeriodSeconds: 45
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: raftbroker
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: certificates
        secret:
          defaultMode: 288
          secretName: broker-nodes
      - downwardAPI:
          items:
          - fieldRef:
              fieldPath: metadata.annotations['raftbroker.org/broker.yaml']
            path: broker.yaml
        name: config
      - name: files
        secret:
          defaultMode: 288
          optional: true
          secretName: broker-files
      - emptyDir:
          sizeLimit: 128Mi
        name: tmp
      - name: envoy
        projected:
          sources:
          - configMap:
              name: broker-envoy
          - configMap:
              name: broker-envoy-limits
      - emptyDir:
          sizeLimit: 1Mi
        name: contract
      - name: tls
        secret:
          defaultMode: 288
          secretName: broker-proxy
      - name: proxy
        secret:
          defaultMode: 288
          secretName: broker-proxy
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
    - {name: clients, appProtocol: tcp, port: 8443, targetPort: 8443}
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
    - {name: grpc, appProtocol: tcp, port: 9091, targetPort: grpc}
    - {name: raft, appProtocol: tcp, port: 9191, targetPort: raft}
    - {name: gossip, appProtocol: tcp, port: 9291, targetPort: gossip}
    - {name: http, appProtocol: tcp, port: 9391, targetPort: http}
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
