package raftbroker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"raftbroker.org/raftbroker/contract"
)

const (
	// windowBytes limits the total size of in-flight messages. It is also the client-side size limit for one message:
	// no node accepts a larger message, and sending it could break the stream.
	windowBytes = 10 << 20
	// frameBytes limits the total message size per frame. A larger message gets its own frame.
	frameBytes = 512 << 10
	// leastBytes is the minimum size charged per message against the byte limits. This caps the number of messages at
	// 5,120 in flight and 256 per frame.
	leastBytes = 2 << 10

	streamMethod = "PublishStream"
)

var (
	errSilent = status.Error(codes.DeadlineExceeded, "request timed out")
	errMoved  = errors.New("the next stream starts at the leader")
)

// Publisher is a publish stream, which is the fastest way to publish. Messages published while a frame is being written
// are sent together in the next frame, so batching adds no delay. If a node fails, all in-flight messages are resent to
// the next node, in order, and are still published exactly once.
//
// Messages of one subject are assigned IDs in call order, also if a node rejects messages temporarily (for example,
// with TOO_MANY_PENDING). A message that times out does not affect later messages. A Publisher is safe for concurrent
// use.
type Publisher struct {
	client   *Client
	failures unreadFailures
	window   *semaphore.Weighted
	// ctx is cancelled by Close.
	ctx context.Context
	end context.CancelFunc
	// added is signalled when messages are added.
	added chan struct{}

	mutex sync.Mutex
	// unanswered holds the in-flight messages in send order. Responses arrive in the same order.
	unanswered []*Pending
	// rejected holds the temporarily rejected messages. The node also rejects later messages on their subjects, and
	// ends the stream after the retry delay.
	rejected []*Pending
	// sequence is the number of messages added so far.
	sequence uint64
	// sent is the number of in-flight messages sent on the current stream.
	sent int
	// moving is whether the current stream should close after its last response, so that the publisher can switch to
	// the leader.
	moving bool
	// accepted is whether the current stream has received a response.
	accepted bool
	// silence is the timer that cancels the current stream if the node does not respond in time.
	silence *time.Timer
	// largest is the size of the largest frame sent on the current stream.
	largest int64
	// retries is owned by the run goroutine, which holds the mutex to modify it while a stream is open.
	retries *retries
}

// Pending is a published message whose response may not have arrived yet.
type Pending struct {
	request  *contract.PublishRequest
	sequence uint64
	bytes    int64
	giveUpAt time.Time

	answered chan struct{}
	id       int64
	err      error

	failures *unreadFailures
	// tally counts this message while its failure is unread. It is guarded by the mutex of failures.
	tally *tally
}

// NewPublisher starts a publisher. Close it before closing the client.
func (c *Client) NewPublisher() *Publisher {
	p := &Publisher{client: c, window: semaphore.NewWeighted(windowBytes), added: make(chan struct{}, 1)}
	p.ctx, p.end = context.WithCancel(context.Background())
	c.publishers.Store(p, nil)
	go p.run()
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
	p.end()
	p.window.Release(windowBytes)
	p.client.publishers.Delete(p)
	err := p.failures.report()
	if err != nil {
		slog.Error("the publisher was closed with unread failures", "error", err)
	}
	return err
}

// Publish publishes one message without waiting for the response. It blocks only while 10 MiB or 5,120 messages are in
// flight, and stops blocking when ctx is done. It copies the body and the headers, so the caller may reuse them.
func (p *Publisher) Publish(ctx context.Context, subject string, body []byte, options ...PublishOption) *Pending {
	request := p.client.keyed(p.client.request(ctx, subject, slices.Clone(body), options))
	request.Headers = maps.Clone(request.Headers)
	message := &Pending{request: request, failures: &p.failures, answered: make(chan struct{})}
	if err := p.admit(ctx, message); err != nil {
		message.answer(0, err)
	} else {
		p.add(message)
	}
	return message
}

func (p *Publisher) admit(ctx context.Context, message *Pending) error {
	// Encode the message now, so that an encoding error, such as invalid UTF-8 in the subject, fails only this message
	// and not the whole stream.
	encoded, err := proto.Marshal(message.request)
	if err != nil {
		return err
	}
	if len(encoded) > windowBytes {
		return fmt.Errorf("the message has %d bytes, more than any node accepts", len(encoded))
	}
	message.bytes = max(int64(len(encoded)), leastBytes)
	if err := p.window.Acquire(ctx, message.bytes); err != nil {
		return err
	}
	if p.ctx.Err() != nil {
		p.window.Release(message.bytes)
		return errors.New("the publisher is closed")
	}
	message.giveUpAt = time.Now().Add(p.client.nodes.timeout)
	return nil
}

func (p *Publisher) add(message *Pending) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	message.sequence = p.sequence
	p.sequence++
	p.enqueue(message)
}

// resendRejected queues the rejected messages again. The current stream may still be open, because nodes before 1.2 do
// not end it.
func (p *Publisher) resendRejected() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.enqueue(p.rejected...)
	p.rejected = nil
}

// enqueue requires the mutex.
func (p *Publisher) enqueue(messages ...*Pending) {
	p.unanswered = append(p.unanswered, messages...)
	select {
	case p.added <- struct{}{}:
	default:
	}
}

// run keeps reopening the stream while there are messages to send.
func (p *Publisher) run() {
	p.retries = newRetries(p.client.nodes)
	for p.awaitUnsent(p.ctx) {
		node := p.client.nodes.acquire(true)
		began := time.Now()
		err := p.publishAt(node)
		p.client.nodes.release(node)
		if errors.Is(err, errMoved) {
			continue
		}
		failure := p.client.nodes.failed(p.ctx, node, Event{Method: streamMethod}, err)
		if p.client.nodes.answered.Load() && time.Since(began) > longestPause && failure.Code != codes.DeadlineExceeded {
			// Reset the backoff, because the stream stayed open for longer than the maximum retry delay.
			p.retries = newRetries(p.client.nodes)
		}
		pause := p.retries.pauseAfter(failure)
		failFast := p.retries.shouldFailFast()
		p.requeue(failure, failFast)
		if failFast {
			p.retries = newRetries(p.client.nodes)
		}
		time.Sleep(pause)
	}
}

// publishAt sends all unacknowledged and new messages to a node until the stream breaks, and returns the reason.
func (p *Publisher) publishAt(node *node) error {
	ctx, cancel := context.WithCancelCause(p.ctx)
	p.mutex.Lock()
	p.unanswered = append(p.unanswered, p.rejected...)
	p.rejected = nil
	slices.SortFunc(p.unanswered, func(a, b *Pending) int { return cmp.Compare(a.sequence, b.sequence) })
	p.largest = 0
	p.accepted = false
	p.silence = time.AfterFunc(p.allowance(), func() { cancel(errSilent) })
	p.mutex.Unlock()
	var sender sync.WaitGroup
	stream, err := node.broker.PublishStream(ctx)
	if err == nil {
		sender.Go(func() { p.send(ctx, stream) })
		err = p.receive(stream, node)
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cancel(nil)
	sender.Wait()
	p.mutex.Lock()
	p.moving = false
	p.mutex.Unlock()
	return err
}

func (p *Publisher) send(ctx context.Context, stream contract.Broker_PublishStreamClient) {
	for p.awaitUnsent(ctx) {
		frame := p.nextFrame()
		if len(frame.Messages) > 0 && stream.Send(frame) != nil {
			return // receive returns the reason
		}
	}
}

func (p *Publisher) receive(stream contract.Broker_PublishStreamClient, node *node) error {
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return status.Error(codes.Unavailable, "the node ended the stream")
		}
		if err != nil {
			return err
		}
		p.client.nodes.report(node, Event{Method: streamMethod, Count: len(response.GetResults())})
		if err := p.settle(response.GetResults(), node); err != nil {
			return err
		}
		if p.moves(response.GetLeader(), node) {
			return errMoved
		}
	}
}

// moves returns whether the stream can close now: another node is the leader and all responses have arrived. Waiting
// for the responses preserves message order.
func (p *Publisher) moves(leader string, node *node) bool {
	follows := leader != node.address && p.client.nodes.follow(leader)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.moving = p.moving || follows
	return p.moving && p.sent == 0
}

// awaitUnsent waits until there is a message to send. It returns false if ctx is done first.
func (p *Publisher) awaitUnsent(ctx context.Context) bool {
	for ctx.Err() == nil {
		p.mutex.Lock()
		maySend := !p.moving && len(p.unanswered) > p.sent
		p.mutex.Unlock()
		if maySend {
			return true
		}
		select {
		case <-p.added:
		case <-ctx.Done():
		}
	}
	return false
}

func (p *Publisher) nextFrame() *contract.PublishStreamRequest {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	frame := &contract.PublishStreamRequest{}
	if p.moving {
		return frame
	}
	bytes := int64(0)
	for _, message := range p.unanswered[p.sent:] {
		if bytes+message.bytes > frameBytes && len(frame.Messages) > 0 {
			break
		}
		bytes += message.bytes
		frame.Messages = append(frame.Messages, message.request)
	}
	p.largest = max(p.largest, bytes)
	owesAnswer := p.sent > 0
	p.sent += len(frame.Messages)
	if !owesAnswer {
		p.watch()
	}
	return frame
}

// watch restarts the timer that cancels the stream when a response is overdue.
func (p *Publisher) watch() {
	if p.sent > 0 {
		p.silence.Reset(p.allowance())
	} else {
		p.silence.Stop()
	}
}

// allowance returns how long to wait for the next response. The wait may exceed the normal attempt timeout, but only
// until the oldest message's deadline.
func (p *Publisher) allowance() time.Duration {
	usual := min(attemptTimeout, p.client.nodes.timeout)
	return max(usual, min(p.retries.allowance(p.largest), time.Until(p.unanswered[0].giveUpAt)))
}

// settle completes the oldest messages with the responses, in order. If a message fails but might succeed on another
// node, it keeps its queue position and settle returns the error.
func (p *Publisher) settle(results []*contract.PublishResult, node *node) error {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.retries.timeouts = 0
	p.accepted = true
	var outage error
	var elsewhere []*Pending
	for i, result := range results {
		message := p.unanswered[i]
		if result.GetError() == nil {
			p.answer(message, result.GetId(), nil)
			continue
		}
		err := status.ErrorProto(result.GetError())
		failure := errorOf(err, node.address)
		switch {
		case failure.isOutage():
			outage = err
			elsewhere = append(elsewhere, message)
		case failure.isTransient() && !message.isOverdue():
			if len(p.rejected) == 0 {
				time.AfterFunc(failure.RetryAfter, p.resendRejected)
			}
			p.rejected = append(p.rejected, message)
		default:
			p.answer(message, 0, failure)
		}
	}
	p.unanswered = slices.Replace(p.unanswered, 0, len(results), elsewhere...)
	p.sent -= len(results) - len(elsewhere)
	p.watch()
	return outage
}

// requeue returns all in-flight messages to the queue, except those that have failed.
func (p *Publisher) requeue(failure *Error, failFast bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.sent = 0
	if failure.Code == codes.Unauthenticated && !p.accepted {
		// The current credential was rejected. An accepted stream's credential may have been replaced since.
		failFast = true
	} else if !failure.isTransient() && len(p.unanswered) > 0 {
		// Fail the first in-flight message. It must belong to the rejected frame, because the node responds to all
		// earlier frames before rejecting a frame.
		p.answer(p.unanswered[0], 0, failure)
		p.unanswered = slices.Delete(p.unanswered, 0, 1)
		return
	}
	p.unanswered = slices.DeleteFunc(p.unanswered, func(message *Pending) bool {
		overdue := failFast || message.isOverdue()
		if overdue {
			p.answer(message, 0, failure)
		}
		return overdue
	})
}

func (p *Publisher) answer(message *Pending, id int64, err error) {
	message.answer(id, err)
	p.window.Release(message.bytes)
}

// ID waits for the response and returns the message's ID. On success, a majority of replicas have persisted the
// message. If [Error.MayHaveHappened] is true for the error, the message may or may not have been published; it is safe
// to retry with the same idempotency key.
func (m *Pending) ID(ctx context.Context) (int64, error) {
	select {
	case <-m.answered:
		if m.err != nil {
			m.failures.read(m)
		}
		return m.id, m.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (m *Pending) answer(id int64, err error) {
	m.id, m.err = id, err
	if err != nil {
		m.failures.add(m)
	}
	close(m.answered)
}

func (m *Pending) isOverdue() bool { return time.Now().After(m.giveUpAt) }
