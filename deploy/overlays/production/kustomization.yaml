# All features: shared storage, and metrics for a Prometheus operator. Copy this directory and change the copy.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../shared

components:
  - ../../pod-monitor
