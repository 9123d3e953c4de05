# Do not edit: deploy/kustomize/render writes this file from deploy/helm/templates, which has the comments.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker-external
  labels:
    app.kubernetes.io/name: raftbroker
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: raftbroker
  policyTypes: [Ingress]
  ingress:
    - from:
        - ipBlock: {cidr: "10.0.0.0/8"}
        - ipBlock: {cidr: "172.16.0.0/12"}
        - ipBlock: {cidr: "192.168.0.0/16"}
      ports:
        - {port: 8443}
---
apiVersion: v1
kind: Service
metadata:
  name: broker-external
  labels:
    app.kubernetes.io/name: raftbroker
  annotations: {}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  loadBalancerSourceRanges: ["10.0.0.0/8","172.16.0.0/12","192.168.0.0/16"]
  selector:
    app.kubernetes.io/name: raftbroker
  ports:
    - {name: clients, appProtocol: tcp, port: 8443, targetPort: 8443}
