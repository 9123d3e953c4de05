# Lets cert-manager create and renew the certificates. They assume the namespace raftbroker and the cluster raftbroker;
# for others, patch dnsNames and uris of the Certificates broker-nodes and broker-proxy.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - rendered.yaml
