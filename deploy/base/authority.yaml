# The authority that signs the nodes' certificates, and nothing for clients. cert-manager creates it.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: broker-self-signed
spec:
  selfSigned: {}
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
  # With a new key, nodes with old and with new certificates would refuse each other.
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  issuerRef: {name: broker-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: broker-nodes
spec:
  ca: {secretName: broker-authority}
