// Package raftbroker is a lightweight RaftBroker client. It supports exactly-once publishing, subscriptions without
// gaps or duplicates, fetches and consumer groups. It needs only one reachable node.
package raftbroker

//go:generate go run ./internal/generate
