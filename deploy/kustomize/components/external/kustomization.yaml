# A Service of the type LoadBalancer, for clients outside Kubernetes.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - rendered.yaml
