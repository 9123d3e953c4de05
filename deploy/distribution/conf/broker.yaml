# Configuration for one node of a three-node cluster. Replace the host names; then only node.id differs between the
# machines. "broker-server --config FILE --show-config" validates the file and prints every setting with its default.
cluster:
  name: main
  members:
    - {id: n1, grpc: n1.example.org:9091, raft: n1.example.org:9191, http: n1.example.org:9391, gossip: n1.example.org:9291}
    - {id: n2, grpc: n2.example.org:9091, raft: n2.example.org:9191, http: n2.example.org:9391, gossip: n2.example.org:9291}
    - {id: n3, grpc: n3.example.org:9091, raft: n3.example.org:9191, http: n3.example.org:9391, gossip: n3.example.org:9291}
node:
  id: n1
  dataDir: /var/lib/raftbroker
listen:
  grpc: 0.0.0.0:9091
  raft: 0.0.0.0:9191
  http: 0.0.0.0:9391
  gossip: 0.0.0.0:9291
security:
  # This node's directory from "brokerctl certs".
  certificates: /etc/raftbroker/tls
  clientAuthorities: /etc/raftbroker/tls/clients.crt
