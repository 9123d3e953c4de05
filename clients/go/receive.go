package raftbroker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"raftbroker.org/raftbroker/contract"
)

const (
	receiveMethod = "Receive"
	// shortestWait is the minimum wait time. Granting a lease requires a commit, so a shorter wait could miss messages
	// that are ready.
	shortestWait = 250 * time.Millisecond
	// linger is how long to wait for more messages after the first arrives.
	linger = 50 * time.Millisecond
)

// Receive returns messages from a group for the caller to settle later. The "most" parameter is the maximum number of
// messages (1 to 10,000). Receive returns shortly after the first message arrives. The result is empty if none arrives
// within the wait time, which is at least 250 ms. An ordered group returns at most one message per subject. Unlike
// [Client.Consume], this method does not renew leases.
func (c *Client) Receive(ctx context.Context, group string, most int, wait time.Duration) ([]ReceivedMessage, error) {
	if most < 1 {
		return nil, fmt.Errorf("the maximum message count is %d; the minimum is 1", most)
	}
	r := &receive{nodes: c.nodes, self: identity(group, most), wait: max(wait, shortestWait)}
	err := r.run(ctx)
	if err != nil {
		r.messages = nil
	}
	if !r.endAt.IsZero() && len(r.messages) < most {
		r.releaseUnread(context.WithoutCancel(ctx))
	}
	return r.messages, err
}

// receive executes a single [Client.Receive] call. Each call has its own session, so that releasing its messages does
// not affect other calls.
type receive struct {
	nodes    *nodes
	self     *contract.Worker
	wait     time.Duration
	messages []ReceivedMessage
	// endAt is when to stop waiting for messages. It is zero until the first frame arrives.
	endAt time.Time
}

func (r *receive) run(ctx context.Context) error {
	for retries := newRetries(r.nodes); ; {
		node := r.nodes.acquire(false)
		served, err := r.receiveAt(ctx, node, min(retries.allowance(0), retries.left()))
		r.nodes.release(node)
		r.self.Reconnects++
		if ctx.Err() == nil && r.isDone() {
			return nil
		}
		failure := r.nodes.failed(ctx, node, Event{Method: receiveMethod}, cmp.Or(err, ctx.Err()))
		if ctx.Err() == nil && len(r.messages) > 0 {
			return nil
		}
		if served {
			retries = newRetries(r.nodes)
		}
		if err := retries.wait(ctx, failure); err != nil {
			return err
		}
	}
}

func (r *receive) isDone() bool {
	return len(r.messages) >= int(r.self.Concurrency) || (!r.endAt.IsZero() && time.Until(r.endAt) <= 0)
}

// receiveAt reads until the call is done or the stream breaks, and returns whether a frame has arrived.
func (r *receive) receiveAt(ctx context.Context, node *node, firstFrame time.Duration) (served bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(firstFrame, func() { cancel(errSilent) })
	defer watchdog.Stop()
	stream, err := node.broker.Receive(ctx, proto.CloneOf(r.self))
	for err == nil && !r.isDone() {
		var frame *contract.ConsumeResponse
		if frame, err = stream.Recv(); err == nil {
			served = true
			r.take(frame)
			r.nodes.report(node, Event{Method: receiveMethod, Count: len(frame.Batches)})
			watchdog.Reset(min(silence, time.Until(r.endAt)))
		}
	}
	if errors.Is(err, io.EOF) {
		return served, errEnded
	}
	return served, cmp.Or(context.Cause(ctx), err)
}

func (r *receive) take(frame *contract.ConsumeResponse) {
	if len(r.messages) == 0 && len(frame.Batches) > 0 {
		r.endAt = time.Now().Add(linger)
	} else if r.endAt.IsZero() {
		r.endAt = time.Now().Add(r.wait)
	}
	for _, batch := range frame.Batches {
		for _, leased := range batch.Messages {
			r.messages = append(r.messages, ReceivedMessage{deliveryOf(leased), r.nodes, r.self.Group, leased.Lease})
		}
	}
}

// releaseUnread releases the messages that were in flight when the call ended, by opening a new stream in the same
// session. To avoid receiving more messages, the new stream either declares no free capacity or drains and closes. If
// the release fails, the leases simply expire.
func (r *receive) releaseUnread(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	node := r.nodes.acquire(false)
	defer r.nodes.release(node)
	for _, message := range r.messages {
		r.self.Held = append(r.self.Held, message.lease)
	}
	r.self.Concurrency = int32(len(r.messages))
	if len(r.messages) > 0 {
		if stream, err := node.broker.Receive(ctx, r.self); err == nil {
			_, _ = stream.Recv()
		}
	} else if stream, err := node.broker.Consume(ctx); err == nil {
		err = errors.Join(stream.Send(&contract.ConsumeRequest{Worker: r.self, Drain: true}), stream.CloseSend())
		for err == nil {
			_, err = stream.Recv()
		}
	}
}

// ReceivedMessage is a message from [Client.Receive]. Settle the message or extend its lease before the lease expires.
// Each method returns once a majority of replicas have persisted the settlement. It fails with LEASE_LOST if the lease
// is no longer valid. After a node failure, this error can also mean that the call's first attempt succeeded. Durations
// are clamped to between 0 and 366 days.
type ReceivedMessage struct {
	Delivery

	nodes *nodes
	group string
	lease *contract.Lease
}

// Ack acknowledges the message. The group never delivers it again.
func (m ReceivedMessage) Ack(ctx context.Context) error { return m.settle(ctx, nil) }

// Retry counts the attempt as failed. The message is redelivered after the delay, or after the group's backoff if the
// delay is 0.
func (m ReceivedMessage) Retry(ctx context.Context, delay time.Duration, reason error) error {
	return m.settle(ctx, RetryAfter(delay, reason))
}

// Release returns the message to the group after the delay, without counting an attempt.
func (m ReceivedMessage) Release(ctx context.Context, delay time.Duration) error {
	return m.settle(ctx, Release(delay))
}

// DeadLetter dead-letters the message without further attempts.
func (m ReceivedMessage) DeadLetter(ctx context.Context, reason error) error {
	return m.settle(ctx, DeadLetter(reason))
}

// Extend renews the lease for the given duration, or for the group's lease duration if it is 0.
func (m ReceivedMessage) Extend(ctx context.Context, lease time.Duration) error {
	return m.settle(ctx, outcome{contract.Settlement_EXTEND, lease, nil})
}

func (m ReceivedMessage) settle(ctx context.Context, outcome error) error {
	request := &contract.SettleRequest{Group: m.group, Settlements: []*contract.Settlement{settlementOf(m.lease, outcome)}}
	response, err := call[contract.SettleResponse](ctx, m.nodes, contract.Broker_Settle_FullMethodName, request, repeatable)
	if err != nil {
		return err
	}
	if refusal := response.Results[0].Error; refusal != nil {
		node := m.nodes.acquire(false)
		defer m.nodes.release(node)
		return errorOf(status.ErrorProto(refusal), node.address)
	}
	return nil
}
