# A LoadBalancer Service for clients outside Kubernetes. It allows private networks; for others, patch the Service and
# the NetworkPolicy.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - rendered.yaml
