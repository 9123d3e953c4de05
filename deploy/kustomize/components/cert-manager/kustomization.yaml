# Lets cert-manager create and renew the certificates. They assume the namespace raftbroker and the cluster raftbroker;
# for others, patch dnsNames and uris of the Certificates broker-nodes and broker-proxy.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - rendered.yaml

patches:
  - target: {kind: StatefulSet, name: broker}
    patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: broker}
      spec:
        template:
          spec:
            volumes:
              - {name: certificates, secret: {secretName: broker-nodes-issued}}
              - {name: tls, secret: {secretName: broker-proxy-issued}}
              - {name: proxy, secret: {secretName: broker-proxy-issued}}
