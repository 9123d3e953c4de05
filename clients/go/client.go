package raftbroker

import (
	"context"
	"errors"
	"maps"
	"math"
	"sync"
	"time"

	"raftbroker.org/raftbroker/contract"
)

// Client is a client for a RaftBroker cluster. It uses one node at a time and fails over to the next. Publishes are the
// exception: they go to the leader once a node has returned a leader hint. A Client is safe for concurrent use.
type Client struct {
	nodes  *nodes
	inject func(context.Context, map[string]string)
	keys   keyGenerator

	// closing is cancelled when Close begins, which drains the workers. The mutex serializes the cancellation with
	// worker startup.
	mutex      sync.Mutex
	closing    context.Context
	beginClose context.CancelFunc
	workers    sync.WaitGroup
	// publishers has the open publishers as its keys.
	publishers sync.Map
	// publisher carries the messages of Publish.
	publisher *Publisher
}

// New returns a client with default settings for the nodes at these addresses (host:port); see [NewWith].
func New(addresses ...string) (*Client, error) {
	return NewWith(Config{Addresses: addresses})
}

// NewWith returns a client that connects on first use. Before the first response from any node, a call fails fast if no
// address accepts a connection. After that, calls wait for the nodes to become available again.
func NewWith(config Config) (*Client, error) {
	nodes, err := newNodes(config)
	if err != nil {
		return nil, err
	}
	client := &Client{nodes: nodes, inject: config.Inject}
	client.closing, client.beginClose = context.WithCancel(context.Background())
	client.publisher = client.NewPublisher()
	return client, nil
}

// Close drains the workers and waits for all publishes, then cancels the other calls and closes all connections. It
// returns the publishers' unread failures. A handler must not call it, because it would deadlock.
func (c *Client) Close() error {
	c.mutex.Lock()
	c.beginClose()
	c.mutex.Unlock()
	c.workers.Wait()
	var err error
	for publisher := range c.publishers.Range {
		err = errors.Join(err, publisher.(*Publisher).Close())
	}
	return errors.Join(err, c.nodes.close())
}

// PublishOption sets an optional field of a message.
type PublishOption func(*contract.PublishRequest)

// WithIdempotencyKey sets the idempotency key. Publishes with the same key are deduplicated, even across processes, so
// derive the key from your own data. By default, the client generates a key, which deduplicates only its own retries.
func WithIdempotencyKey(key string) PublishOption {
	return func(request *contract.PublishRequest) { request.IdempotencyKey = key }
}

// WithHeaders sets headers, which are delivered with the message unchanged.
func WithHeaders(headers map[string]string) PublishOption {
	return func(request *contract.PublishRequest) { request.Headers = headers }
}

// WithExpiration makes the message expire after the given duration, rounded up to whole seconds. Nodes reject a
// negative duration.
func WithExpiration(after time.Duration) PublishOption {
	seconds := int32(-1)
	if after >= 0 {
		seconds = int32(min(math.Ceil(after.Seconds()), math.MaxInt32))
	}
	return func(request *contract.PublishRequest) { request.ExpirationSeconds = seconds }
}

// WithExpectedLastID makes the publish succeed only if the subject has no message after this ID. Use the ID of the last
// message that you have read, or 0 if there is none. A conflict fails with UNEXPECTED_LAST_ID; see [LastIDOf].
func WithExpectedLastID(id int64) PublishOption {
	return func(request *contract.PublishRequest) { request.ExpectedLastId = &id }
}

// WithDeliverAfter delays delivery to groups by the given duration, up to 366 days. Subscriptions and fetches see the
// message immediately.
func WithDeliverAfter(delay time.Duration) PublishOption {
	return func(request *contract.PublishRequest) { request.DeliverAfterMillis = millisOf(delay) }
}

// Publish publishes one message and returns its ID once a majority of replicas have persisted it. It retries, failing
// over between nodes, until the timeout expires or ctx is done. If [Error.MayHaveHappened] is true for the error, the
// message may or may not have been published; it is safe to retry with the same idempotency key.
//
// Concurrent calls share one stream. A rejected subject does not delay other subjects.
func (c *Client) Publish(ctx context.Context, subject string, body []byte, options ...PublishOption) (int64, error) {
	return c.publisher.call(ctx, c.request(ctx, subject, body, options))
}

// Append publishes 1 to 1,000 messages atomically, and returns the last of their consecutive IDs. Together, they must
// fit the body size limit. The options apply to the whole append, and [WithHeaders] adds headers to each message. An
// append is retried and ordered like one [Client.Publish] call.
func (c *Client) Append(ctx context.Context, subject string, messages []AppendMessage, options ...PublishOption) (int64, error) {
	request := c.request(ctx, "", nil, options)
	request.Append = &contract.Append{Subject: subject}
	for _, message := range messages {
		headers := map[string]string{}
		maps.Copy(headers, request.Headers)
		maps.Copy(headers, message.Headers)
		request.Append.Messages = append(request.Append.Messages, &contract.AppendMessage{Body: message.Body, Headers: headers})
	}
	request.Headers = nil
	return c.publisher.call(ctx, request)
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
		request.IdempotencyKey = c.keys.next(time.Now())
	}
	return request
}

// Fetch returns one message. A message is visible on every node once its publish has completed.
func (c *Client) Fetch(ctx context.Context, subject string, id int64) (Message, error) {
	return c.fetch(ctx, &contract.FetchRequest{Subject: subject, Id: id})
}

// Last returns the subject's last message. It returns false if the subject has no message, or if the last message has
// expired or was removed. Like [Client.Fetch], it sees every completed publish.
func (c *Client) Last(ctx context.Context, subject string) (Message, bool, error) {
	message, absence, err := c.fetchLast(ctx, subject)
	return message, absence == nil && err == nil, err
}

// Head is the end of a subject.
type Head struct {
	// LastID is the ID of the last message, even if that is gone; 0 if there was none. Of several writers that pass it to
	// [WithExpectedLastID], exactly one succeeds.
	LastID int64
	// Message is nil if there is no last message, or if it has expired or was removed.
	Message *Message
}

// Head returns the last message like [Client.Last], and also its ID if it is gone. It needs 1.5 nodes.
func (c *Client) Head(ctx context.Context, subject string) (Head, error) {
	message, absence, err := c.fetchLast(ctx, subject)
	if err != nil {
		return Head{}, err
	}
	if absence == nil {
		return Head{message.ID, &message}, nil
	}
	if id, ok := LastIDOf(absence); ok {
		return Head{LastID: id}, nil
	}
	return Head{}, errorOf(outdated("Head", "1.5"), absence.Node)
}

func (c *Client) fetchLast(ctx context.Context, subject string) (message Message, absence *Error, err error) {
	message, err = c.fetch(ctx, &contract.FetchRequest{Subject: subject, Last: true})
	if failure, ok := errors.AsType[*Error](err); ok {
		switch failure.Reason {
		case "ID_NOT_PUBLISHED", "MESSAGE_EXPIRED", "MESSAGE_REMOVED":
			return message, failure, nil
		case "ID_INVALID":
			err = errorOf(outdated("Last", "1.4"), failure.Node)
		}
	}
	return message, nil, err
}

func (c *Client) fetch(ctx context.Context, request *contract.FetchRequest) (Message, error) {
	response, err := call[contract.MessageResponse](ctx, c.nodes, contract.Broker_Fetch_FullMethodName, request, repeatable)
	if err != nil {
		return Message{}, err
	}
	return messageOf(response), nil
}

// Reach reports the number of subscriptions that received a broadcast, and the number of nodes that could not deliver
// it.
type Reach struct{ Subscriptions, UnreachableNodes int }

// Broadcast delivers a message at most once to the current subscribers on all nodes. The message is not stored.
func (c *Client) Broadcast(ctx context.Context, subject string, body []byte, options ...PublishOption) (Reach, error) {
	request := c.request(ctx, subject, body, options)
	response, err := call[contract.BroadcastResponse](ctx, c.nodes, contract.Broker_Broadcast_FullMethodName, request, atMostOnce)
	return Reach{int(response.GetReached()), int(response.GetUnreachableNodes())}, err
}

// Reserve reserves 1 to 1,000,000 IDs that will never be assigned to a message, and returns the last reserved ID.
func (c *Client) Reserve(ctx context.Context, subject string, count int32) (int64, error) {
	request := &contract.IncIdxRequest{Subject: subject, Count: count}
	response, err := call[contract.IncIdxResponse](ctx, c.nodes, contract.Broker_IncIdx_FullMethodName, request, atMostOnce)
	return response.GetNewIdx(), err
}
