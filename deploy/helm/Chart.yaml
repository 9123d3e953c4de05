apiVersion: v2
name: raftbroker
description: A clustered gRPC message broker with ordered subjects and work queues
type: application
version: 1.5.0-SNAPSHOT
appVersion: 1.5.0-SNAPSHOT
# Sidecar containers are on by default since 1.29.
kubeVersion: ">=1.29.0-0"
