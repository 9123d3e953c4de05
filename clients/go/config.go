package raftbroker

import (
	"context"
	"crypto/tls"
	"time"
)

// Config has the settings of a client. Only Addresses is required.
type Config struct {
	// Addresses has host:port of each node, in the order in which to try them. If you run many clients, shuffle the addresses to
	// spread the load.
	Addresses []string
	// Timeout limits a call with all its attempts, and a subscription's search for a node; 0 means 30 s.
	Timeout time.Duration
	// TLS encrypts the connections, and may have a certificate of the client; nil: no TLS.
	TLS *tls.Config
	// Token returns the bearer token for the next call or stream.
	Token func(context.Context) (string, error)
	// Inject adds headers to each message, such as the trace context of ctx.
	Inject func(ctx context.Context, headers map[string]string)
	// Observe receives events for metrics and logs, from any goroutine. It must not block.
	Observe func(Event)
}

// Event is an attempt of a call, a frame received on a stream, or the break of a stream. A settlement that a node refuses is a
// failed Settle.
type Event struct {
	// Method is the name in the contract, such as Publish.
	Method string
	// Node is the address that was called.
	Node string
	// Count is how many answers or messages arrived.
	Count int
	// Duration is how long the attempt took; 0 for streams.
	Duration time.Duration
	// Err is nil after a success.
	Err *Error
}

// bearer passes [Config.Token] to gRPC.
type bearer func(context.Context) (string, error)

func (b bearer) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	token, err := b(ctx)
	return map[string]string{"authorization": "Bearer " + token}, err
}

// RequireTransportSecurity returns false, because a proxy beside the program may add TLS.
func (bearer) RequireTransportSecurity() bool { return false }
