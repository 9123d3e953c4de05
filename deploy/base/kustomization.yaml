# The base of all overlays: a cluster of three nodes with all data on their own disks. Do not apply it directly; apply one of
# deploy/overlays. docs/kubernetes.md explains each object.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

# The objects have fixed names, so each namespace can have one cluster. An overlay can set another namespace for all of them.
namespace: raftbroker

resources:
  - statefulset.yaml
  - authority.yaml
  - services.yaml
  - membership.yaml
  - disruption-budget.yaml
  - network-policies.yaml

# The names of both end with a hash of their content. Therefore a change restarts the nodes, one after the other.
configMapGenerator:
  - name: broker-config
    files: [broker.yaml]
  # Settings of overlays, as BROKER_ variables, which override broker.yaml. An overlay adds to them with behavior: merge.
  - name: broker-settings
    literals:
      - BROKER_LOG_FORMAT=json

images:
  - name: raftbroker
    newTag: 0.1.0-SNAPSHOT
