package raftbroker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"raftbroker.org/raftbroker/contract"
)

const (
	// attemptTimeout limits one attempt at one node. A node that hangs must not use up the time of the others.
	attemptTimeout = 3 * time.Second
	// connectTimeout limits a connection attempt, for example to a host that drops packets.
	connectTimeout = 2 * time.Second
	// longestReconnectPause limits gRPC's own pause between connection attempts. By default it grows to two minutes, during
	// which the client would not use a node that is back.
	longestReconnectPause = 2 * time.Second
	// A connection that was silent for keepaliveTime is pinged, and closed if no answer comes within keepaliveTimeout. Nodes
	// disconnect clients that ping more often than every 10 s.
	keepaliveTime    = 20 * time.Second
	keepaliveTimeout = 5 * time.Second
	// maxMessageBytes is above the highest limit for a body that a node can have (8 MiB). gRPC's default, 4 MiB, is not.
	maxMessageBytes = 16 << 20
)

// Client is the client of a RaftBroker cluster. It uses one node until that fails, then the next one. Only publishes go to the
// leader if a node names it. Any goroutine may use it.
type Client struct {
	nodes nodes
	// Generated idempotency keys start with # and count up: nodes store dozens of such keys in one row.
	origin string
	keys   atomic.Int64
}

// New returns a client for the nodes at these addresses (host:port). It connects on first use and tries the addresses in this
// order. If you run many clients, shuffle the addresses to spread the load.
func New(addresses ...string) (*Client, error) {
	if len(addresses) == 0 {
		return nil, errors.New("no address of a node; give at least one host:port")
	}
	client := &Client{origin: rand.Text()}
	for _, address := range addresses {
		connection, err := grpc.NewClient(address,
			grpc.WithTransportCredentials(insecure.NewCredentials()),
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
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("address %q: %w", address, err), client.Close())
		}
		client.nodes.all = append(client.nodes.all, &node{address, connection, contract.NewBrokerClient(connection)})
	}
	return client, nil
}

func (c *Client) nextKey() string {
	return "#" + c.origin + "-" + strconv.FormatInt(c.keys.Add(1), 36)
}

// Close ends all calls and connections.
func (c *Client) Close() error {
	return c.nodes.close()
}

// PublishOption sets an optional field of a message.
type PublishOption func(*contract.PublishRequest)

// WithKey sets the idempotency key. All publishes with the same key happen once, even from different processes, so use
// something that identifies the message in your own data. Without a key, the client generates one, which covers only its own
// attempts.
func WithKey(key string) PublishOption {
	return func(request *contract.PublishRequest) { request.IdempotencyKey = key }
}

// WithHeaders sets headers, which are delivered with the message unchanged.
func WithHeaders(headers map[string]string) PublishOption {
	return func(request *contract.PublishRequest) { request.Headers = headers }
}

// WithExpiration makes the message unreadable after this time, in whole seconds.
func WithExpiration(after time.Duration) PublishOption {
	return func(request *contract.PublishRequest) { request.ExpirationSeconds = int32(after / time.Second) }
}

// Publish publishes one message and returns its id, once a majority of the replicas have it on disk. Until then, it repeats
// the call, also at other nodes, for up to 30 s or until ctx ends. If [Error.MayHaveHappened] is true for the error, the message
// may or may not have been published; publish it again with the same key to be certain.
func (c *Client) Publish(ctx context.Context, subject string, body []byte, options ...PublishOption) (int64, error) {
	request := c.publishRequest(subject, body, options)
	response, err := call(ctx, c, c.nodes.toPublishAt, func(ctx context.Context, node *node) (*contract.PublishResponse, error) {
		return node.broker.Publish(ctx, request)
	})
	c.nodes.follow(response.GetLeader())
	return response.GetId(), err
}

func (c *Client) publishRequest(subject string, body []byte, options []PublishOption) *contract.PublishRequest {
	request := &contract.PublishRequest{Subject: subject, Body: body, IdempotencyKey: c.nextKey()}
	for _, option := range options {
		option(request)
	}
	return request
}

// Fetch returns one message. It finds every message whose Publish has returned, at any node.
func (c *Client) Fetch(ctx context.Context, subject string, id int64) (Message, error) {
	request := &contract.FetchRequest{Subject: subject, Id: id}
	response, err := call(ctx, c, c.nodes.current, func(ctx context.Context, node *node) (*contract.MessageResponse, error) {
		return node.broker.Fetch(ctx, request)
	})
	if err != nil {
		return Message{}, err
	}
	return messageOf(response), nil
}

// call sends a request to one node after another until a node answers or refuses, or the time is over. The function next
// returns the node to try.
func call[T any](ctx context.Context, c *Client, next func() *node, ask func(context.Context, *node) (T, error)) (T, error) {
	retries := newRetries(c.nodes.count())
	for {
		node := next()
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		answer, err := ask(attempt, node)
		cancel()
		if err == nil {
			return answer, nil
		}
		failure := errorOf(err, node.address)
		if failure.isOutage() {
			c.nodes.leave(node)
		}
		if err := retries.wait(ctx, failure); err != nil {
			return answer, err
		}
	}
}
