# For installers who may not create a ClusterRole. Replica placement then ignores zones.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

patches:
  - target: {name: raftbroker-zone-.*}
    patch: |
      $patch: delete
      kind: any
      metadata: {name: any}
  - target: {kind: StatefulSet, name: broker}
    patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: broker}
      spec:
        template:
          spec:
            containers:
              - name: broker
                env:
                  - {name: KUBERNETES_NODE_NAME, $patch: delete}
