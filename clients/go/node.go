package raftbroker

import (
	"fmt"
	"regexp"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"raftbroker.org/raftbroker/contract"
)

const (
	// connectTimeout limits a connection attempt, for example to a host that drops packets.
	connectTimeout = 20 * time.Second
	// longestReconnectPause limits gRPC's backoff between connection attempts. By default it grows to two minutes, during
	// which the client would not use a node that has recovered.
	longestReconnectPause = 2 * time.Second
	// A connection that is idle for keepaliveTime is pinged, and closed if there is no response within keepaliveTimeout.
	// gRPC allows no shorter interval.
	keepaliveTime    = 10 * time.Second
	keepaliveTimeout = 3 * time.Second
	// maxMessageBytes is the maximum gRPC message size. The default of 4 MiB is too small for the highest configurable
	// body size limit (8 MiB).
	maxMessageBytes = 16 << 20
	// anyAddress shuffles the addresses that a DNS name resolves to, so that new connections do not always pick the
	// same address. gRPC skips unresponsive addresses automatically.
	anyAddress = `{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}`
)

var hostAndPort = regexp.MustCompile(`^(\[\S+]|[^:\s/,]+):\d{1,5}$`)

// node holds a node's address and the connection to that address.
type node struct {
	address    string
	connection *connection
	broker     contract.BrokerClient
	created    time.Time
	// users is the connection's reference count: one per call, plus one that is held until the node is replaced. Guarded
	// by the mutex in nodes.
	users int
}

func newNode(address string, config Config, more ...grpc.DialOption) (*node, error) {
	if !hostAndPort.MatchString(address) {
		return nil, fmt.Errorf("%q is not HOST:PORT; pass each address separately", address)
	}
	security := insecure.NewCredentials()
	if config.TLS != nil || config.TLSFiles != (TLSFiles{}) {
		security = reloadingTLS{credentials.NewTLS(config.TLS), config}
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(security),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveTime, Timeout: keepaliveTimeout}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay:  100 * time.Millisecond,
				Multiplier: 1.6,
				Jitter:     0.2,
				MaxDelay:   longestReconnectPause,
			},
			MinConnectTimeout: connectTimeout,
		}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)),
	}
	if config.Token != nil {
		options = append(options, grpc.WithPerRPCCredentials(bearer(config.Token)))
	}
	first, err := grpc.NewClient(address, append(options, more...)...)
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", address, err)
	}
	options = append(options, grpc.WithDefaultServiceConfig(anyAddress))
	dial := func() (*grpc.ClientConn, error) { return grpc.NewClient(address, options...) }
	connection := &connection{dial: dial, attempts: []*grpc.ClientConn{first}}
	return &node{address, connection, contract.NewBrokerClient(connection), time.Now(), 1}, nil
}
