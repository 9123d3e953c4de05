package raftbroker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"raftbroker.org/raftbroker/contract"
)

const (
	// windowBytes limits the total size of unfinished messages.
	windowBytes = 10 << 20
	// messageBytes fits the highest configurable body size limit, and headers. A larger message would break the stream.
	messageBytes = 8<<20 + 64<<10
	// minBytes is the minimum size at which a message counts, which limits the number of small messages.
	minBytes = 512
	// appendedBytes is added per message of an append, so that a frame stays within a node's 10,000 messages.
	appendedBytes = 64
)

// Publisher is a publish stream, which is the fastest way to publish. Messages published while a frame is being written
// are sent together in the next frame, so batching adds no delay. If a node fails, all in-flight messages are resent to
// the next node, in order, and are still published exactly once.
//
// Messages of one subject are assigned IDs in call order, also if a node rejects messages temporarily (for example,
// with QUOTA_EXCEEDED). A message that times out is never stored after a later message, and does not affect later
// messages. A Publisher is safe for concurrent use.
type Publisher struct {
	client     *Client
	stream     *publishStream
	failures   unreadFailures
	window     *semaphore.Weighted
	unfinished sync.WaitGroup
	closed     bool // guarded by the stream's mutex
}

// Pending is a published message whose response may not have arrived yet.
type Pending struct {
	outgoing
	answered  chan struct{}
	id        int64
	err       error
	publisher *Publisher
	// tally counts this message while its failure is unread. It is guarded by the mutex of the publisher's failures.
	tally *tally
}

// NewPublisher starts a publisher. Close it before closing the client.
func (c *Client) NewPublisher() *Publisher {
	p := &Publisher{client: c, stream: newPublishStream(c.nodes), window: semaphore.NewWeighted(windowBytes)}
	c.publishers.Store(p, nil)
	return p
}

// Flush waits until all messages have been acknowledged or have failed. If there are failures that [Pending.ID] has not
// returned, Flush returns the first error with their count. Each failure is reported once.
func (p *Publisher) Flush(ctx context.Context) error {
	if err := p.window.Acquire(ctx, windowBytes); err != nil {
		return err
	}
	p.window.Release(windowBytes)
	return p.failures.report()
}

// Close flushes the publisher and closes the stream. It also logs its error, which a deferred call would discard.
func (p *Publisher) Close() error {
	// Cannot fail: this context is never cancelled.
	_ = p.window.Acquire(context.Background(), windowBytes)
	p.stream.run(func(int64) { p.closed = true })
	p.unfinished.Wait()
	p.stream.run(func(int64) { p.stream.sender.close() })
	p.window.Release(windowBytes)
	p.client.publishers.Delete(p)
	err := p.failures.report()
	if err != nil {
		slog.Error("the publisher was closed with unread failures", "error", err)
	}
	return err
}

// Publish publishes one message without waiting for the response. It blocks only while 10 MiB or 20,480 messages are
// unfinished, and stops blocking when ctx is done. It copies the body and the headers, so the caller may reuse them.
func (p *Publisher) Publish(ctx context.Context, subject string, body []byte, options ...PublishOption) *Pending {
	message, err := p.newMessage(p.client.request(ctx, subject, body, options))
	message.isStreamed = true
	if err == nil {
		err = p.window.Acquire(ctx, message.bytes)
	}
	if err == nil {
		message.request.Body, message.request.Headers = slices.Clone(body), maps.Clone(message.request.Headers)
		if p.add(message) {
			return message
		}
		p.window.Release(message.bytes)
		err = errors.New("the publisher is closed")
	}
	message.answer(0, err)
	return message
}

// call publishes a message and waits for its result. It needs no room in the window, because its caller waits.
func (p *Publisher) call(ctx context.Context, request *contract.PublishRequest) (int64, error) {
	message, err := p.newMessage(proto.CloneOf(request)) // a frame may outlast the call
	if err != nil {
		return 0, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		message.callDeadline = p.stream.millisOf(deadline)
	}
	added := ctx.Err() == nil && p.add(message)
	if added {
		select {
		case <-message.answered:
			return message.id, message.err
		case <-ctx.Done():
		}
	}
	p.stream.run(func(int64) {
		failure := *p.stream.sender.timeoutOf(&message.outgoing)
		if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			failure = *p.stream.localError(codes.Canceled, fmt.Sprint(cmp.Or(ctx.Err(), errors.New("the client is closed"))))
		}
		if failure.cause = cmp.Or(ctx.Err(), failure.cause); added {
			p.stream.sender.fail(&message.outgoing, &failure)
		} else {
			message.err = &failure
		}
	})
	return message.id, message.err
}

func (p *Publisher) newMessage(request *contract.PublishRequest) (*Pending, error) {
	request = p.client.keyed(request)
	// Encode all but the body now, so that an encoding error, such as invalid UTF-8 in the subject, fails only this
	// message and not the whole stream.
	body := request.Body
	request.Body = nil
	encoded, err := proto.Marshal(request)
	request.Body = body
	bytes := max(int64(len(encoded)+len(body)+len(request.GetAppend().GetMessages())*appendedBytes), minBytes)
	if bytes > messageBytes {
		const text = "the message has %d bytes, more than any node accepts (%d); send less data"
		err = errorOf(status.Errorf(codes.ResourceExhausted, text, bytes, messageBytes), p.client.nodes.config.Addresses[0])
	}
	subject := cmp.Or(request.Subject, request.GetAppend().GetSubject())
	message := &Pending{publisher: p, answered: make(chan struct{})}
	message.outgoing = outgoing{request: request, subject: subject, bytes: bytes, callDeadline: never, onFinished: message.finish}
	return message, err
}

// add queues a message. It returns false if the publisher is closed.
func (p *Publisher) add(message *Pending) (added bool) {
	p.stream.run(func(now int64) {
		if added = !p.closed; added {
			p.unfinished.Add(1)
			p.stream.sender.add(now, &message.outgoing)
		}
	})
	return added
}

// ID waits for the response and returns the message's ID. On success, a majority of replicas have persisted the
// message. If [Error.MayHaveHappened] is true for the error, the message may or may not have been published; it is safe
// to retry with the same idempotency key.
func (m *Pending) ID(ctx context.Context) (int64, error) {
	select {
	case <-m.answered:
		if m.err != nil {
			m.publisher.failures.read(m)
		}
		return m.id, m.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (m *Pending) finish(id int64, failure *Error) {
	if failure != nil {
		m.answer(0, failure)
	} else {
		m.answer(id, nil)
	}
	m.publisher.unfinished.Done()
	if m.isStreamed {
		m.publisher.window.Release(m.bytes)
	}
}

func (m *Pending) answer(id int64, err error) {
	m.request, m.id, m.err = nil, id, err
	if err != nil && m.isStreamed {
		m.publisher.failures.add(m)
	}
	close(m.answered)
}
