# The configuration of all three nodes of docker/compose.yaml. That file sets the variable and secret values through the
# environment: node.id, archive.enabled and postgres.password.
cluster:
  name: compose
  members:
    # Host names on the Docker Compose network. The nodes and brokerctl cluster use these addresses.
    - {id: n1, grpc: "n1:9091", raft: "n1:9191", http: "n1:9391", gossip: "n1:9291"}
    - {id: n2, grpc: "n2:9091", raft: "n2:9191", http: "n2:9391", gossip: "n2:9291"}
    - {id: n3, grpc: "n3:9091", raft: "n3:9191", http: "n3:9391", gossip: "n3:9291"}
node:
  dataDir: /var/lib/raftbroker
listen:
  grpc: 0.0.0.0:9091
  raft: 0.0.0.0:9191
  http: 0.0.0.0:9391
  gossip: 0.0.0.0:9291
security:
  # compose.yaml publishes the ports only on 127.0.0.1.
  insecure: true
cassandra:
  contactPoints: cassandra:9042
  localDatacenter: datacenter1
postgres:
  url: jdbc:postgresql://postgres:5432/raftbroker
  username: raftbroker
