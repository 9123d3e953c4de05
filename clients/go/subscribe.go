package raftbroker

import (
	"context"
	"errors"
	"io"
	"iter"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// silence is how long a node may send nothing. After all messages were sent, a progress frame comes at least every 10 s.
const silence = 25 * time.Second

// errStopped means that the caller has left the loop.
var errStopped = errors.New("stopped")

// Subscribe returns the messages of a subject in id order, without gaps or duplicates, until the caller leaves the loop. If its
// node fails, it resumes at the next node after the last message delivered. The loop ends with an error if ctx ends, if a node
// refuses the subscription, or if no node accepts it for 30 s:
//
//	for message, err := range client.Subscribe(ctx, "orders", raftbroker.FromEarliest()) {
//		if err != nil {
//			return err
//		}
//		// A slow loop slows the subscription down, and uses no memory here or at the node.
//	}
func (c *Client) Subscribe(ctx context.Context, subject string, start Start) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		retries := newRetries(c.nodes.count())
		for {
			subscription := subscription{node: c.nodes.current(), subject: subject, next: start}
			err := subscription.follow(ctx, func(message Message) bool { return yield(message, nil) })
			if errors.Is(err, errStopped) {
				return
			}
			if subscription.served {
				retries = newRetries(c.nodes.count())
			}
			start = subscription.next
			failure := errorOf(err, subscription.node.address)
			if failure.isOutage() {
				c.nodes.leave(subscription.node)
			}
			if err := retries.wait(ctx, failure); err != nil {
				yield(Message{}, err)
				return
			}
		}
	}
}

// subscription is one stream from one node.
type subscription struct {
	node    *node
	subject string
	// next is where to resume; it advances with each message delivered.
	next Start
	// served is whether the node has sent anything. If so, a later failure is a new outage, with new retries.
	served bool
}

// follow delivers messages until the stream breaks, and returns the reason; errStopped if the caller has left the loop.
func (s *subscription) follow(ctx context.Context, deliver func(Message) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watchdog := time.AfterFunc(attemptTimeout, cancel)
	defer watchdog.Stop()
	stream, err := s.node.broker.Subscribe(ctx, s.next.requestFor(s.subject))
	if err != nil {
		return err
	}
	// The headers arrive when the subscription is in place.
	if _, err := stream.Header(); err != nil {
		return err
	}
	for {
		watchdog.Reset(silence)
		frame, err := stream.Recv()
		// The time that the caller needs for a message does not count as silence of the node.
		watchdog.Stop()
		if errors.Is(err, io.EOF) {
			return status.Error(codes.Unavailable, "the node ended the subscription")
		}
		if err != nil {
			return err
		}
		s.served = true
		if progress := frame.GetProgress(); progress != nil {
			// Everything up to the head was sent. This gives the position even if no message has been delivered yet.
			s.next = s.next.after(progress.GetHeadId())
			continue
		}
		if frame.GetId() != 0 {
			s.next = s.next.after(frame.GetId())
		}
		if !deliver(messageOf(frame)) {
			return errStopped
		}
	}
}
