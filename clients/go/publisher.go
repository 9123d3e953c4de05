package raftbroker

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"raftbroker.org/raftbroker/contract"
)

const (
	// windowBytes limits the total size of in-flight messages.
	windowBytes = 10 << 20
	// messageBytes fits the highest configurable body size limit, and headers. A larger message would break the stream.
	messageBytes = 8<<20 + 64<<10
	// leastBytes is the minimum size charged per message against the byte limits. This caps the number of messages at
	// 5,120 in flight and 256 per frame.
	leastBytes = 2 << 10
	// appendedBytes is added for each message of an append, so that a frame of tiny messages stays within a node's
	// 10,000 messages.
	appendedBytes = 64

	// publishTick is how often a publisher with unfinished messages checks their deadlines and retry delays.
	publishTick = 20 * time.Millisecond
	// failoverInterval limits how often an unavailable shard makes a publisher try another node.
	failoverInterval = 2 * time.Second
	// servedFailoverInterval applies instead while the node stores other messages, which a switch would resend.
	servedFailoverInterval = 15 * time.Second
	probeTimeout           = 2 * time.Second
	// silenceMemory is how long after a node's silence a broken stream returns to its own node first.
	silenceMemory = time.Minute
	// While the window is full, paused messages fail after one stalledFraction of the timeout.
	stalledFraction = 6
	// To switch to the leader without resending, a publisher stops sending until all results have arrived. It waits for
	// at most leaderWait, once per leaderWaitInterval.
	leaderWait         = 500 * time.Millisecond
	leaderWaitInterval = 10 * time.Second

	streamMethod  = "PublishStream"
	resultsHeader = "publish-results"
)

var (
	errSilent = status.Error(codes.DeadlineExceeded, "request timed out")
	errMoved  = errors.New("the next stream starts at another node")
	errClosed = status.Error(codes.Canceled, "the client is closed")
)

// Publisher is a publish stream, which is the fastest way to publish. Messages published while a frame is being written
// are sent together in the next frame, so batching adds no delay. If a node fails, all in-flight messages are resent to
// the next node, in order, and are still published exactly once.
//
// Messages of one subject are assigned IDs in call order, also if a node rejects messages temporarily (for example,
// with QUOTA_EXCEEDED). A message that times out does not affect later messages. A Publisher is safe for concurrent
// use.
type Publisher struct {
	client   *Client
	failures unreadFailures
	window   *semaphore.Weighted
	// blocked counts the callers that wait for room in the window.
	blocked atomic.Int64
	// ctx is cancelled by Close.
	ctx context.Context
	end context.CancelFunc
	// wake is signalled when there may be messages to send.
	wake       chan struct{}
	unfinished sync.WaitGroup

	mutex           sync.Mutex
	outbox          *outbox
	closed, ticking bool
	// address is the node of the current or last stream.
	address                                      string
	failedOverAt, storedAt, silentAt, waitsUntil time.Time
	// accepted is whether a node has accepted the current stream. It is owned by the run goroutine.
	accepted bool
	// silence is the timer that cancels the current stream if the node does not respond in time.
	silence *time.Timer
	// largest is the size of the largest frame since the stream was last idle.
	largest int64
	// retries is owned by the run goroutine, which holds the mutex to modify it while a stream is open.
	retries *retries
}

// Pending is a published message whose response may not have arrived yet.
type Pending struct {
	// request is nil once the message is finished.
	request *contract.PublishRequest
	// isBorrowed is whether the request refers to the caller's buffers, which are valid until the message is finished.
	isBorrowed bool
	subject    string
	bytes      int64
	giveUpAt   time.Time
	// callDeadline is the deadline of a call's context, or zero.
	callDeadline time.Time

	// State of the outbox.
	order       uint64
	element     *list.Element
	frameBytes  int64
	wasRejected bool
	// doubts counts the attempts that may have published the message.
	doubts int
	// brokenStreams counts the streams that broke although they began with this message.
	brokenStreams int

	answered chan struct{}
	id       int64
	err      error

	publisher *Publisher
	// tally counts this message while its failure is unread. It is guarded by the mutex of the publisher's failures.
	tally *tally
}

// NewPublisher starts a publisher. Close it before closing the client.
func (c *Client) NewPublisher() *Publisher {
	p := &Publisher{client: c, window: semaphore.NewWeighted(windowBytes), wake: make(chan struct{}, 1), outbox: newOutbox()}
	p.address = c.nodes.config.Addresses[0]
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
	p.mutex.Lock()
	p.closed = true
	p.mutex.Unlock()
	p.unfinished.Wait()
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
	message, err := p.newMessage(p.client.request(ctx, subject, body, options))
	if err == nil && (ctx.Err() != nil || !p.window.TryAcquire(message.bytes)) {
		p.blocked.Add(1)
		err = p.window.Acquire(ctx, message.bytes)
		p.blocked.Add(-1)
	}
	if err == nil {
		message.request.Body, message.request.Headers = slices.Clone(message.request.Body), maps.Clone(message.request.Headers)
		if p.add(message) {
			return message
		}
		p.window.Release(message.bytes)
		err = errors.New("the publisher is closed")
	}
	message.answer(0, err)
	return message
}

// call publishes a message and waits for its result. The message stays in the caller's buffers, so it needs no room in
// the window, which a paused subject could fill.
func (p *Publisher) call(ctx context.Context, request *contract.PublishRequest) (int64, error) {
	message, err := p.newMessage(request)
	if err != nil {
		return 0, err
	}
	message.isBorrowed = true
	message.callDeadline, _ = ctx.Deadline()
	added := ctx.Err() == nil && p.add(message)
	if added {
		select {
		case <-message.answered:
			return message.id, message.err
		case <-ctx.Done():
		}
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if ctx.Err() == nil {
		return 0, errorOf(errClosed, p.address)
	}
	failure := *p.outbox.timeoutOf(message, p.address)
	if errors.Is(ctx.Err(), context.Canceled) {
		failure = Error{Node: p.address, Code: codes.Canceled, Message: ctx.Err().Error()}
	}
	failure.cause = ctx.Err()
	if !added {
		return 0, &failure
	}
	p.outbox.fail(message, &failure)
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
	bytes := max(int64(len(encoded)+len(body)+len(request.GetAppend().GetMessages())*appendedBytes), leastBytes)
	if bytes > messageBytes {
		const text = "the message has %d bytes, more than any node accepts (%d); send less data"
		err = errorOf(status.Errorf(codes.ResourceExhausted, text, bytes, messageBytes), p.client.nodes.config.Addresses[0])
	}
	subject := cmp.Or(request.Subject, request.GetAppend().GetSubject())
	return &Pending{request: request, subject: subject, bytes: bytes, publisher: p, answered: make(chan struct{})}, err
}

// add queues a message. It returns false if the publisher is closed.
func (p *Publisher) add(message *Pending) bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.closed {
		return false
	}
	message.giveUpAt = time.Now().Add(p.client.nodes.timeout)
	p.unfinished.Add(1)
	p.outbox.add(message)
	p.signal()
	return true
}

// signal wakes the sender, now and at the next tick. It requires the mutex.
func (p *Publisher) signal() {
	if p.outbox.isEmpty() {
		return
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
	if !p.ticking {
		p.ticking = true
		time.AfterFunc(publishTick, p.tick)
	}
}

func (p *Publisher) tick() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.outbox.expire(time.Now(), p.address)
	if timeout := p.client.nodes.timeout; p.blocked.Load() > 0 {
		p.outbox.shed(time.Now().Add(timeout-timeout/stalledFraction), p.address)
	}
	p.ticking = false
	p.signal()
}

// await waits for a signal. It returns false if ctx is done.
func (p *Publisher) await(ctx context.Context) bool {
	select {
	case <-p.wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (p *Publisher) isIdle() bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.outbox.isEmpty()
}

// run keeps reopening the stream while there are messages to send.
func (p *Publisher) run() {
	for p.await(p.ctx) {
		p.retries = newRetries(p.client.nodes)
		for !p.isIdle() {
			time.Sleep(p.attempt())
		}
	}
}

// attempt runs one stream, and returns how long to wait before the next stream.
func (p *Publisher) attempt() time.Duration {
	node := p.client.nodes.acquire(true)
	began := time.Now()
	err := p.publishAt(node)
	p.client.nodes.release(node)
	if errors.Is(err, errMoved) || (p.isIdle() && !errors.Is(err, errSilent)) {
		return 0
	}
	failure := p.client.nodes.failed(p.ctx, node, Event{Method: streamMethod}, err)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.outbox.rejectFrame(failure) {
		return 0
	}
	blamesMessage := p.outbox.onBroken(failure, p.accepted)
	if failure.Code == codes.DeadlineExceeded {
		p.silentAt = time.Now()
	} else if blamesMessage || p.outbox.hasStored || (p.accepted && time.Since(began) > longestPause) {
		p.retries = newRetries(p.client.nodes) // this is a new outage
		if time.Since(p.silentAt) < silenceMemory {
			p.client.nodes.prefer(node.address)
		}
	}
	pause := p.retries.pauseAfter(failure)
	if failure.isOutage() && !p.accepted {
		pause = max(0, pause-time.Since(began)) // the time spent connecting counts as backoff
	}
	if p.retries.shouldFailFast() || !(p.retries.mayRetry(failure) || p.outbox.hasStored) {
		p.outbox.failAll(failure)
		p.retries, pause = newRetries(p.client.nodes), 0
	}
	return pause
}

// publishAt sends all unacknowledged and new messages to a node until the stream breaks, and returns the reason.
func (p *Publisher) publishAt(node *node) error {
	ctx, cancel := context.WithCancelCause(metadata.AppendToOutgoingContext(p.ctx, resultsHeader, "unordered"))
	p.mutex.Lock()
	p.outbox.rewind()
	p.address, p.largest, p.accepted, p.waitsUntil = node.address, 0, false, time.Time{}
	p.silence = time.AfterFunc(p.allowance(), func() { cancel(errSilent) })
	p.mutex.Unlock()
	var tasks sync.WaitGroup
	stream, err := node.broker.PublishStream(ctx)
	if err == nil {
		tasks.Go(func() { p.send(ctx, stream) })
		headers, _ := stream.Header() // receive returns the error
		p.accepted = len(headers.Get(resultsHeader)) > 0
		err = p.receive(stream, node, func() { tasks.Go(func() { p.probe(ctx, cancel) }) })
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	cancel(nil)
	tasks.Wait()
	return err
}

func (p *Publisher) send(ctx context.Context, stream contract.Broker_PublishStreamClient) {
	for open := true; open; {
		if frame := p.nextFrame(); len(frame.GetMessages()) > 0 {
			open = stream.Send(frame) == nil // receive returns the reason
		} else {
			open = p.await(ctx)
		}
	}
}

// probe opens an empty stream to the next node, and moves there only if it responds, because a frozen node would delay
// the other shards' messages.
func (p *Publisher) probe(ctx context.Context, endStream context.CancelCauseFunc) {
	nodes := p.client.nodes
	next := nodes.acquire(false)
	defer nodes.release(next)
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	stream, err := next.broker.PublishStream(limited)
	if err == nil {
		_ = stream.CloseSend() // Recv returns the error
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		nodes.prefer(next.address)
		endStream(errMoved)
		return
	}
	nodes.leave(next)
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.silentAt = time.Now()
}

func (p *Publisher) receive(stream contract.Broker_PublishStreamClient, node *node, startProbe func()) error {
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return status.Error(codes.Unavailable, "the node ended the stream")
		}
		if err != nil {
			return err
		}
		p.client.nodes.report(node, Event{Method: streamMethod, Count: len(response.Results)})
		follows := response.Leader != node.address && p.client.nodes.follow(response.Leader)
		failure, moves := p.settle(response, follows)
		if failure != nil {
			p.client.nodes.report(node, Event{Method: streamMethod, Err: failure})
		}
		if moves {
			return errMoved
		}
		if failure != nil && failure.isOutage() {
			p.client.nodes.prefer(node.address)
			startProbe()
		}
	}
}

// settle applies a response. It returns a failure to report, which is an outage if the next node should be probed, and
// whether to continue on the leader.
func (p *Publisher) settle(response *contract.PublishStreamResponse, follows bool) (reported *Error, moves bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	now := time.Now()
	p.retries.timeouts, p.accepted, p.outbox.failure = 0, true, nil
	if response.Throttled {
		p.outbox.postpone(now.Add(p.client.nodes.timeout))
	}
	for _, result := range response.Results {
		var failure *Error
		if result.Error == nil {
			p.storedAt = now
		} else {
			failure = errorOf(status.ErrorProto(result.Error), p.address)
			if failure.isOutage() && p.mayFailOver(now) {
				p.failedOverAt, reported = now, failure
			} else if !failure.isOutage() && reported == nil {
				reported = failure
			}
		}
		p.outbox.settle(result, failure, now)
	}
	moves = follows && len(p.outbox.inFlight) == 0
	if moves || (follows && now.Sub(p.waitsUntil) >= leaderWaitInterval) {
		p.waitsUntil = now.Add(leaderWait)
	}
	p.watch()
	p.signal()
	return reported, moves
}

func (p *Publisher) mayFailOver(now time.Time) bool {
	if now.Sub(p.storedAt) < failoverInterval {
		return now.Sub(p.failedOverAt) >= servedFailoverInterval
	}
	return now.Sub(p.failedOverAt) >= failoverInterval
}

func (p *Publisher) nextFrame() *contract.PublishStreamRequest {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	now := time.Now()
	if now.Before(p.waitsUntil) {
		return nil
	}
	owesAnswer := len(p.outbox.inFlight) > 0
	frame, bytes := p.outbox.nextFrame(now)
	p.largest = max(p.largest, bytes)
	if !owesAnswer {
		p.largest = bytes
		p.watch()
	}
	return frame
}

// watch restarts the timer that cancels the stream when a response is overdue.
func (p *Publisher) watch() {
	if len(p.outbox.inFlight) > 0 {
		p.silence.Reset(p.allowance())
	} else {
		p.silence.Stop()
	}
}

// allowance returns how long to wait for the next response.
func (p *Publisher) allowance() time.Duration {
	return min(p.retries.allowance(p.largest), p.client.nodes.timeout)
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

func (m *Pending) answer(id int64, err error) {
	m.request, m.id, m.err = nil, id, err
	if err != nil && !m.isBorrowed {
		m.publisher.failures.add(m)
	}
	close(m.answered)
	if m.element != nil {
		m.publisher.unfinished.Done()
		if !m.isBorrowed {
			m.publisher.window.Release(m.bytes)
		}
	}
}

func (m *Pending) isFinished() bool { return m.request == nil }

// maxWaitMillis returns how long a node may delay the message. A call keeps a tenth of its time for the response.
func (m *Pending) maxWaitMillis(now time.Time) uint32 {
	if !m.isBorrowed {
		return math.MaxInt32
	}
	left := m.giveUpAt.Sub(now)
	if !m.callDeadline.IsZero() {
		left = min(left, m.callDeadline.Sub(now))
	}
	return uint32(min(max(1, left.Milliseconds()/10*9), math.MaxInt32))
}
