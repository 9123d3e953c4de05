package raftbroker

import (
	"context"
	"crypto/tls"
	"time"
)

// Config holds the client settings. Only Addresses is required.
type Config struct {
	// Addresses lists the host:port of each node, in failover order. If you run many clients, shuffle the addresses to
	// spread the load.
	Addresses []string
	// Timeout limits a call, including retries, and the time a subscription spends connecting to a node; 0 means 30 s.
	Timeout time.Duration
	// TLS configures encryption and an optional client certificate. If nil, TLS is disabled.
	TLS *tls.Config
	// TLSFiles enables TLS with files that are read for each new connection. They override the same settings in TLS.
	TLSFiles TLSFiles
	// Token returns the bearer token for the next call or stream. After an error, the call is retried.
	Token func(context.Context) (string, error)
	// Inject adds headers to each message, such as the trace context of ctx.
	Inject func(ctx context.Context, headers map[string]string)
	// Observe receives events for metrics and logs, from any goroutine. It must not block.
	Observe func(Event)
}

// Event is a call attempt, a received stream frame, or a stream failure. A rejected settlement is reported as a failed
// Settle.
type Event struct {
	// Method is the RPC method name, such as Fetch.
	Method string
	// Node is the address that was called.
	Node string
	// Count is the number of responses or messages received.
	Count int
	// Duration is how long the attempt took; 0 for streams.
	Duration time.Duration
	// Err is nil on success.
	Err *Error
}
