# The databases that ./quickstart --storage shared starts.
archive:
  enabled: true
cassandra:
  contactPoints: 127.0.0.1:9042
  # One Cassandra node holds the only copy of evicted messages. Use three in production.
  replicationFactor: 1
postgres:
  url: jdbc:postgresql://127.0.0.1:9432/raftbroker
  username: raftbroker
  password: raftbroker
