# The databases that ./quickstart --storage shared starts.
archive:
  enabled: true
cassandra:
  contactPoints: 127.0.0.1:9042
postgres:
  url: jdbc:postgresql://127.0.0.1:9432/raftbroker
  username: raftbroker
  password: raftbroker
