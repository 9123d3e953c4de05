# For trying RaftBroker on one machine (kind, minikube). All three nodes run there, so messages are lost if that machine
# is lost.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../embedded

patches:
  - target:
      kind: StatefulSet
      name: broker
    patch: |
      - op: remove
        path: /spec/template/spec/affinity
      - op: replace
        path: /spec/template/spec/containers/0/resources/requests/cpu
        value: 100m
      - op: replace
        path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage
        value: 1Gi
