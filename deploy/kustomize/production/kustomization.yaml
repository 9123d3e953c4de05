# Shared storage, certificates from cert-manager, and metrics for the Prometheus operator.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: raftbroker

resources:
  - ../shared

components:
  - ../components/cert-manager
  - ../components/monitoring
