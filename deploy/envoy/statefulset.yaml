apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
spec:
  template:
    spec:
      initContainers:
        # Copies the compiled contract, which translates JSON, from the node's own image, so that both have the same version.
        - name: contract
          image: raftbroker
          imagePullPolicy: IfNotPresent
          command: [cp, /opt/raftbroker/proto/raftbroker.protoset, /etc/envoy-contract/]
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: contract, mountPath: /etc/envoy-contract}
        # A native sidecar of Kubernetes. It starts before the node and stops after it, so that the node's last answers reach its
        # clients.
        - name: envoy
          restartPolicy: Always
          image: docker.io/envoyproxy/envoy:distroless-v1.40.0
          command: [envoy]
          args:
            - --config-path
            - /etc/envoy/sidecar.yaml
            # By default, Envoy starts a thread with its own connections for each processor of the machine.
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
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: envoy, mountPath: /etc/envoy, readOnly: true}
            - {name: contract, mountPath: /etc/envoy-contract, readOnly: true}
            - {name: tls, mountPath: /etc/envoy-tls, readOnly: true}
            - {name: proxy, mountPath: /etc/envoy-proxy, readOnly: true}
      volumes:
        # Puts the files of both ConfigMaps into one directory. A change of the first restarts the pods; a change of the limits does not.
        - name: envoy
          projected:
            sources:
              - configMap:
                  name: broker-envoy
              - configMap:
                  name: broker-envoy-limits
        - name: contract
          emptyDir:
            sizeLimit: 1Mi
        # For clients. An overlay can replace it with a Secret, for a public name.
        - name: tls
          csi:
            driver: csi.cert-manager.io
            readOnly: true
            volumeAttributes:
              csi.cert-manager.io/issuer-name: broker-nodes
              csi.cert-manager.io/common-name: ${POD_NAME}
              csi.cert-manager.io/dns-names: broker,broker.${POD_NAMESPACE},broker.${POD_NAMESPACE}.svc,broker.${POD_NAMESPACE}.svc.cluster.local,localhost
              csi.cert-manager.io/ip-sans: 127.0.0.1
              csi.cert-manager.io/key-usages: digital signature,server auth
              csi.cert-manager.io/key-encoding: PKCS8
              csi.cert-manager.io/fs-group: "10001"
        # For the connections to the node.
        - name: proxy
          csi:
            driver: csi.cert-manager.io
            readOnly: true
            volumeAttributes:
              csi.cert-manager.io/issuer-name: broker-nodes
              csi.cert-manager.io/common-name: ${POD_NAME}
              csi.cert-manager.io/uri-sans: raftbroker://raftbroker/proxies/${POD_NAME}
              csi.cert-manager.io/key-usages: digital signature,client auth
              csi.cert-manager.io/key-encoding: PKCS8
              csi.cert-manager.io/fs-group: "10001"
