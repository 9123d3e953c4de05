// Package raftbroker is a small client of RaftBroker. It publishes each message once, subscribes without gaps or duplicates,
// fetches messages, and works for groups. It works while any node of the cluster can be reached.
package raftbroker

//go:generate go run ./internal/generate
