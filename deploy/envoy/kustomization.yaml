# Limits, JSON and gRPC-web for clients: an Envoy beside each node accepts them at port 8443 (docs/envoy.md). Connections between nodes do not use
# Envoy.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

configMapGenerator:
  - name: broker-envoy
    namespace: raftbroker
    files:
      - sidecar.yaml
      - clients.yaml
      - certificate.yaml
      - client-certificates.yaml
      - proxy-certificate.yaml
      - node-certificates.yaml
  # No hash in the name, so that a change does not restart the pods. Kubernetes updates the files in the pods within a minute or two,
  # and Envoy loads them.
  - name: broker-envoy-limits
    namespace: raftbroker
    options:
      disableNameSuffixHash: true
    files:
      - limits.yaml
      - global-limits.yaml

# The base has set the tag of its image before this component adds a container.
replacements:
  - source:
      kind: StatefulSet
      fieldPath: spec.template.spec.containers.[name=broker].image
    targets:
      - select: {kind: StatefulSet}
        fieldPaths:
          - spec.template.spec.initContainers.[name=contract].image

patches:
  - path: statefulset.yaml
  # Clients can reach only Envoy. Ports are given by number, because some network plugins do not know the names of a sidecar's ports.
  - target:
      kind: Service
      name: broker
    patch: |
      - op: replace
        path: /spec/ports
        value:
          - {name: grpc-tls, port: 8443, targetPort: 8443}
  - target:
      kind: NetworkPolicy
      name: broker-clients
    patch: |
      - op: replace
        path: /spec/ingress/0/ports
        value:
          - {port: 8443}
  - target:
      kind: NetworkPolicy
      name: broker-metrics
    patch: |
      - op: add
        path: /spec/ingress/0/ports/-
        value: {port: 9902}
