# The default, and the base of all overlays: three nodes on three machines, with all data on local disks and an Envoy
# sidecar per node.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: raftbroker

resources:
  - rendered.yaml
  - ../../helm/envoy

# Settings as BROKER_ variables. Overlays can add more with behavior: merge. The name ends with a hash, so a change
# restarts the nodes.
configMapGenerator:
  - name: broker-settings

patches:
  - target: {kind: StatefulSet, name: broker}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/envFrom/0, value: {configMapRef: {name: broker-settings}}}
