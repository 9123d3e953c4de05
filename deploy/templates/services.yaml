# For clients. Leads to any ready node; each node serves every subject.
apiVersion: v1
kind: Service
metadata:
  name: broker
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "raftbroker.labels" . | nindent 4 }}
  ports:
    - {name: clients, port: {{ include "raftbroker.clientPort" . }}, targetPort: {{ include "raftbroker.clientPort" . }}}
---
# For the nodes: a stable name for each pod, as in broker-0.broker-peers.
apiVersion: v1
kind: Service
metadata:
  name: broker-peers
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Nodes must find each other before they can be ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "raftbroker.labels" . | nindent 4 }}
  ports:
    - {name: grpc, port: 9091, targetPort: grpc}
    - {name: raft, port: 9191, targetPort: raft}
    - {name: gossip, port: 9291, targetPort: gossip}
    - {name: http, port: 9391, targetPort: http}
