# The client Service. It routes to any ready node, because every node serves every subject. All ports carry TLS, so
# appProtocol keeps a service mesh from guessing the protocol from their names.
apiVersion: v1
kind: Service
metadata:
  name: broker
  labels:
    {{- include "raftbroker.labels" . | nindent 4 }}
spec:
  {{- if .Values.ipv6 }}
  ipFamilyPolicy: PreferDualStack
  {{- end }}
  selector:
    {{- include "raftbroker.labels" . | nindent 4 }}
  ports:
    - {name: clients, appProtocol: tcp, port: {{ include "raftbroker.clientPort" . }}, targetPort: {{ include "raftbroker.clientPort" . }}}
---
# The peer Service. It gives each pod a stable DNS name, such as broker-0.broker-peers.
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
    - {name: grpc, appProtocol: tcp, port: 9091, targetPort: grpc}
    - {name: raft, appProtocol: tcp, port: 9191, targetPort: raft}
    - {name: gossip, appProtocol: tcp, port: 9291, targetPort: gossip}
    - {name: http, appProtocol: tcp, port: 9391, targetPort: http}
