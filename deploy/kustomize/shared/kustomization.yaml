# Moves messages to Cassandra, and subject metadata to PostgreSQL. You must provide both databases. storage.env has
# their addresses, and the Secret broker-secrets has the passwords (docs/operations/kubernetes.md).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../embedded

configMapGenerator:
  - name: broker-settings
    behavior: merge
    envs: [storage.env]
