package raftbroker

import (
	"context"
	"crypto/rand"
	"maps"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"raftbroker.org/raftbroker/contract"
)

// Client is the client of a RaftBroker cluster. It uses one node until that fails, then the next one. Only publishes go to the
// leader if a node names it. Any goroutine may use it.
type Client struct {
	nodes  *nodes
	inject func(context.Context, map[string]string)
	// Generated idempotency keys start with # and count up: nodes store dozens of such keys in one row.
	origin string
	keys   atomic.Int64

	// closing ends when Close begins, which drains the workers. The mutex orders that with their start.
	mutex      sync.Mutex
	closing    context.Context
	beginClose context.CancelFunc
	workers    sync.WaitGroup
}

// New returns a client with default settings for the nodes at these addresses (host:port); see [NewWith].
func New(addresses ...string) (*Client, error) {
	return NewWith(Config{Addresses: addresses})
}

// NewWith returns a client that connects on first use. Until a node has answered once, a call fails as soon as no address accepts
// a connection. Later, calls wait for the nodes to return.
func NewWith(config Config) (*Client, error) {
	nodes, err := newNodes(config)
	if err != nil {
		return nil, err
	}
	client := &Client{nodes: nodes, inject: config.Inject, origin: rand.Text()}
	client.closing, client.beginClose = context.WithCancel(context.Background())
	return client, nil
}

// Close drains the workers and waits for them, then ends all calls and connections. A handler must not call it, because it would
// wait for itself.
func (c *Client) Close() error {
	c.mutex.Lock()
	c.beginClose()
	c.mutex.Unlock()
	c.workers.Wait()
	return c.nodes.close()
}

// PublishOption sets an optional field of a message.
type PublishOption func(*contract.PublishRequest)

// WithIdempotencyKey sets the idempotency key. All publishes with the same key happen once, even from different processes, so use
// something that identifies the message in your own data. Without a key, the client generates one, which covers only its own
// attempts.
func WithIdempotencyKey(key string) PublishOption {
	return func(request *contract.PublishRequest) { request.IdempotencyKey = key }
}

// WithHeaders sets headers, which are delivered with the message unchanged.
func WithHeaders(headers map[string]string) PublishOption {
	return func(request *contract.PublishRequest) { request.Headers = headers }
}

// WithExpiration makes the message unreadable after this time, rounded up to whole seconds. Nodes refuse a negative time.
func WithExpiration(after time.Duration) PublishOption {
	seconds := int32(-1)
	if after >= 0 {
		seconds = int32(min(math.Ceil(after.Seconds()), math.MaxInt32))
	}
	return func(request *contract.PublishRequest) { request.ExpirationSeconds = seconds }
}

// WithExpectedLastID publishes only if this is the subject's highest id; 0: only as its first message. Otherwise, the publish fails
// with UNEXPECTED_LAST_ID, and [LastIDOf] returns the highest id.
func WithExpectedLastID(id int64) PublishOption {
	return func(request *contract.PublishRequest) { request.ExpectedLastId = &id }
}

// WithDeliverAfter makes groups deliver the message no earlier than after this time; at most 366 days. Subscriptions and fetches
// get it at once.
func WithDeliverAfter(delay time.Duration) PublishOption {
	return func(request *contract.PublishRequest) { request.DeliverAfterMillis = millisOf(delay) }
}

// Publish publishes one message and returns its id, once a majority of the replicas have it on disk. Until then, it repeats
// the call, also at other nodes, until the timeout or the end of ctx. If [Error.MayHaveHappened] is true for the error, the message
// may or may not have been published; publish it again with the same key to be certain.
func (c *Client) Publish(ctx context.Context, subject string, body []byte, options ...PublishOption) (int64, error) {
	request := c.keyed(c.request(ctx, subject, body, options))
	response, err := call[contract.PublishResponse](ctx, c.nodes, contract.Broker_Publish_FullMethodName, request, repeatable)
	c.nodes.follow(response.GetLeader())
	return response.GetId(), err
}

func (c *Client) request(ctx context.Context, subject string, body []byte, options []PublishOption) *contract.PublishRequest {
	request := &contract.PublishRequest{Subject: subject, Body: body}
	for _, option := range options {
		option(request)
	}
	if c.inject != nil {
		headers := map[string]string{}
		c.inject(ctx, headers)
		maps.Copy(headers, request.Headers)
		request.Headers = headers
	}
	return request
}

func (c *Client) keyed(request *contract.PublishRequest) *contract.PublishRequest {
	if request.IdempotencyKey == "" {
		request.IdempotencyKey = "#" + c.origin + "-" + strconv.FormatInt(c.keys.Add(1), 36)
	}
	return request
}

// Fetch returns one message. It finds every message whose Publish has returned, at any node.
func (c *Client) Fetch(ctx context.Context, subject string, id int64) (Message, error) {
	request := &contract.FetchRequest{Subject: subject, Id: id}
	response, err := call[contract.MessageResponse](ctx, c.nodes, contract.Broker_Fetch_FullMethodName, request, repeatable)
	if err != nil {
		return Message{}, err
	}
	return messageOf(response), nil
}

// Reach says how many subscriptions got a broadcast, and how many nodes could not pass it to theirs.
type Reach struct{ Subscriptions, UnreachableNodes int }

// Broadcast delivers a message at most once to the current subscribers on all nodes. It stores nothing.
func (c *Client) Broadcast(ctx context.Context, subject string, body []byte, options ...PublishOption) (Reach, error) {
	request := c.request(ctx, subject, body, options)
	response, err := call[contract.BroadcastResponse](ctx, c.nodes, contract.Broker_Broadcast_FullMethodName, request, atMostOnce)
	return Reach{int(response.GetReached()), int(response.GetUnreachableNodes())}, err
}

// Reserve reserves 1 to 1,000,000 ids that will never have a message, and returns the last of them.
func (c *Client) Reserve(ctx context.Context, subject string, count int32) (int64, error) {
	request := &contract.IncIdxRequest{Subject: subject, Count: count}
	response, err := call[contract.IncIdxResponse](ctx, c.nodes, contract.Broker_IncIdx_FullMethodName, request, atMostOnce)
	return response.GetNewIdx(), err
}
