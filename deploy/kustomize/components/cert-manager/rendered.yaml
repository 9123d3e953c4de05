# Do not edit: deploy/kustomize/render writes this file from deploy/helm/templates, which has the comments.
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: broker-authority
spec:
  isCA: true
  commonName: RaftBroker nodes
  secretName: broker-authority
  duration: 87600h
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  issuerRef: {name: broker-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: broker-nodes
spec:
  secretName: broker-nodes
  commonName: broker-nodes
  uris: ["raftbroker://raftbroker/nodes/*"]
  dnsNames:
    - broker.raftbroker
    - broker.raftbroker.svc
    - broker.raftbroker.svc.cluster.local
    - broker
    - localhost
    - "*.broker-peers"
  ipAddresses: ["127.0.0.1"]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {name: broker-authority}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: broker-proxy
spec:
  secretName: broker-proxy
  commonName: broker-proxy
  uris: ["raftbroker://raftbroker/proxies/envoy"]
  dnsNames:
    - broker.raftbroker
    - broker.raftbroker.svc
    - broker.raftbroker.svc.cluster.local
    - broker
    - localhost
  ipAddresses: ["127.0.0.1"]
  usages: [digital signature, server auth, client auth]
  duration: 2160h
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  issuerRef: {name: broker-authority}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: broker-self-signed
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: broker-authority
spec:
  ca: {secretName: broker-authority}
