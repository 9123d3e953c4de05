package raftbroker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"raftbroker.org/raftbroker/contract"
)

// longestPoll limits the wait time of one call, so that an unresponsive node is detected.
const longestPoll = 10 * time.Second

var errOutdated = status.Error(codes.Unimplemented, "receive needs the Pull method of RaftBroker 1.2; upgrade the nodes, or use consume")

// ReceiveOption configures a [Client.Receive] call.
type ReceiveOption func(*contract.PullRequest)

// WithLease sets the lease duration of the received messages. The default is the group's lease duration.
func WithLease(lease time.Duration) ReceiveOption {
	return func(request *contract.PullRequest) { request.LeaseMillis = millisOf(lease) }
}

// Receive returns messages from a group for the caller to settle later. The "most" parameter is the maximum number of
// messages (1 to 10,000). Receive returns shortly after the first message arrives. The result is empty if none arrives
// within the wait time. An ordered group returns at most one message per subject. Unlike
// [Client.Consume], this method does not renew leases.
func (c *Client) Receive(ctx context.Context, group string, most int, wait time.Duration, options ...ReceiveOption) ([]ReceivedMessage, error) {
	if most < 1 {
		return nil, fmt.Errorf("the maximum message count is %d; the minimum is 1", most)
	}
	request := &contract.PullRequest{Group: group, MaxMessages: int32(most), Worker: processName()}
	for _, option := range options {
		option(request)
	}
	for endAt, outdated := time.Now().Add(wait), 0; ; {
		request.WaitMillis = millisOf(min(max(time.Until(endAt), 0), longestPoll))
		response, err := call[contract.PullResponse](ctx, c.nodes, contract.Broker_Pull_FullMethodName, request, repeatable)
		if failure, ok := errors.AsType[*Error](err); ok && failure.Code == codes.Unimplemented {
			if outdated++; outdated >= c.nodes.count() {
				return nil, errorOf(errOutdated, failure.Node)
			}
			node := c.nodes.acquire(false)
			if node.address == failure.Node {
				c.nodes.leave(node)
			}
			c.nodes.release(node)
			continue
		}
		var messages []ReceivedMessage
		for _, batch := range response.GetBatches() {
			for _, leased := range batch.Messages {
				messages = append(messages, ReceivedMessage{deliveryOf(leased), c.nodes, group, leased.Lease})
			}
		}
		if err != nil || len(messages) > 0 || time.Until(endAt) <= 0 {
			return messages, err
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
