# The default: three nodes on three machines, with all data on their own disks, and an Envoy beside each.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: raftbroker

resources:
  - ../../base

components:
  - ../../envoy
