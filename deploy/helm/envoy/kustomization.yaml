# The sidecar configuration files for deploy/kustomize. The chart has the same two ConfigMaps
# (deploy/helm/templates/envoy.yaml).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

configMapGenerator:
  - name: broker-envoy
    files:
      - sidecar.yaml
      - clients.yaml
      - certificate.yaml
      - client-certificates.yaml
      - proxy-certificate.yaml
      - node-certificates.yaml
  # No hash in the name, so that a change does not restart the pods.
  - name: broker-envoy-limits
    options:
      disableNameSuffixHash: true
    files:
      - limits.yaml
      - global-limits.yaml
      - publish-rate.yaml
