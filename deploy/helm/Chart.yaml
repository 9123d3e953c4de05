apiVersion: v2
name: raftbroker
description: A clustered gRPC message broker with ordered subjects and work queues
type: application
version: 1.4.0
appVersion: 1.4.0
# Sidecar containers are on by default since 1.29.
kubeVersion: ">=1.29.0-0"
