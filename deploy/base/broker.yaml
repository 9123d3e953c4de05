# The configuration of all nodes. statefulset.yaml sets what differs or is secret, with environment variables.
cluster:
  # Name, shards and replicas can never change: choose them before the first start. The name is in the certificates, too.
  name: raftbroker
  # The first three nodes, which create the cluster together. Later nodes use them as contacts. Do not change this list when the cluster
  # grows. The host names are short names of the headless service, which Kubernetes looks up in the pods' own namespace.
  members:
    - id: broker-0
      grpc: broker-0.broker-peers:9091
      raft: broker-0.broker-peers:9191
      http: broker-0.broker-peers:9391
      gossip: broker-0.broker-peers:9291
    - id: broker-1
      grpc: broker-1.broker-peers:9091
      raft: broker-1.broker-peers:9191
      http: broker-1.broker-peers:9391
      gossip: broker-1.broker-peers:9291
    - id: broker-2
      grpc: broker-2.broker-peers:9091
      raft: broker-2.broker-peers:9191
      http: broker-2.broker-peers:9391
      gossip: broker-2.broker-peers:9291
node:
  # A directory below the volume's root, because the root of a new file system contains lost+found.
  dataDir: /var/lib/raftbroker/data
listen:
  # Every address of the pod, including 127.0.0.1, which kubectl exec, kubectl port-forward and a sidecar use.
  grpc: 0.0.0.0:9091
  raft: 0.0.0.0:9191
  http: 0.0.0.0:9391
  gossip: 0.0.0.0:9291
security:
  # cert-manager's CSI driver gives each pod its own certificate, and renews it (statefulset.yaml).
  certificates: /etc/raftbroker-tls
  issuers:
    # Pods authenticate with the tokens of their service accounts. Many clusters have another issuer (docs/kubernetes.md).
    - name: kubernetes
      issuer: https://kubernetes.default.svc.cluster.local
      audience: raftbroker
      keys: https://kubernetes.default.svc/openid/v1/jwks
      caFile: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
      tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
membership:
  kubernetes:
    enabled: true
