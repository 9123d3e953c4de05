// Package raftbroker is a small client of RaftBroker. It publishes each message once, subscribes without gaps or duplicates,
// and fetches messages. It works while any node of the cluster can be reached.
//
// For other methods (PublishBatch, SubscribeBatches, Broadcast, IncIdx), use the stubs in the generated package contract. They
// do not need this package.
package raftbroker

//go:generate go run ./internal/generate
