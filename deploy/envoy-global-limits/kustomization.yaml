# Global rate limits shared by all Envoy instances, in addition to each instance's local limits. You need a service that
# implements envoy.service.ratelimit.v3; docs/operations/envoy.md explains how to run one, and what happens when it is
# down.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

configMapGenerator:
  - name: broker-envoy-limits
    behavior: merge
    files:
      - global-limits.yaml
