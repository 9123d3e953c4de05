# Three policies that together define which connections to the nodes are allowed; all others are refused. Connections from the nodes
# are not restricted, because the addresses of name servers, the API server and databases differ in every cluster.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-peers
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: raftbroker
      ports:
        - {port: grpc}
        - {port: raft}
        - {port: gossip}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-clients
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  policyTypes: [Ingress]
  ingress:
    # Only pods of this namespace, and other namespaces, that have the client label. They must still authenticate.
    - from:
        - podSelector:
            matchLabels:
              raftbroker.org/client: "true"
        - namespaceSelector:
            matchLabels:
              raftbroker.org/client: "true"
      ports:
        - {port: grpc}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-metrics
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  policyTypes: [Ingress]
  ingress:
    # The label that the Prometheus operator gives its pods, and its usual namespace. Probes need no rule: they come from the machine
    # itself, which policies do not restrict.
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
          podSelector:
            matchLabels:
              app.kubernetes.io/name: prometheus
      ports:
        - {port: http}
