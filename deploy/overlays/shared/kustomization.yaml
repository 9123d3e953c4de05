# Moves messages to Cassandra, and subjects to PostgreSQL. You run both databases. storage.env has their addresses, and the Secret
# broker-databases the logins (docs/kubernetes.md). Choose this before the first start: a cluster that has messages cannot get an
# archive later.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: raftbroker

resources:
  - ../embedded

configMapGenerator:
  - name: broker-settings
    behavior: merge
    envs: [storage.env]

patches:
  - path: passwords.yaml
