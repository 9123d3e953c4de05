# For clients. Leads to any ready node; each node serves every subject.
apiVersion: v1
kind: Service
metadata:
  name: broker
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  selector:
    app.kubernetes.io/name: raftbroker
  ports:
    - name: grpc
      port: 9091
      targetPort: grpc
---
# For the nodes: a stable name for each pod, as in broker-0.broker-peers.
apiVersion: v1
kind: Service
metadata:
  name: broker-peers
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  clusterIP: None
  # Nodes must find each other before they can be ready.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: raftbroker
  ports:
    - {name: grpc, port: 9091, targetPort: grpc}
    - {name: raft, port: 9191, targetPort: raft}
    - {name: gossip, port: 9291, targetPort: gossip}
    - {name: http, port: 9391, targetPort: http}
