package raftbroker

import (
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"raftbroker.org/raftbroker/contract"
)

const subscribeMethod = "SubscribeBatches"

// silence is the stream idle timeout. If the client timeout is longer, it applies instead. The value is well above the
// 10 s progress frame interval, to allow for large messages on slow links. Keepalive pings detect a dead connection
// sooner.
const silence = 25 * time.Second

// errStopped means that the caller has stopped iterating, or that a read has caught up.
var errStopped = errors.New("stopped")

var errSilent = status.Error(codes.DeadlineExceeded, "request timed out")

// SubscribeOption configures a subscription.
type SubscribeOption func(*subscription)

// OnProgress sets a callback that runs between messages. It is called once all messages up to the subject's highest ID
// have been delivered, and then at least every 10 s. The first call shows that the subscription is established.
func OnProgress(onProgress func(headID int64)) SubscribeOption {
	return func(s *subscription) { s.onProgress = onProgress }
}

// OnCaughtUp sets a callback that runs once, when all messages that were acknowledged before the subscription began
// have been delivered. Nodes before 1.4 never report this.
func OnCaughtUp(onCaughtUp func()) SubscribeOption {
	return func(s *subscription) { s.onCaughtUp = onCaughtUp }
}

// OnRollback sets a callback that runs between messages when a disaster recovery has lost messages that this subscriber
// had received. The lost messages were published between recoveryPoint and the recovery. The subscription continues.
// The default logs a warning with [slog].
func OnRollback(onRollback func(recoveryPoint time.Time)) SubscribeOption {
	return func(s *subscription) { s.onRollback = onRollback }
}

// SkipRemoved lets [Client.Read] skip expired and removed messages, as a subscription does.
func SkipRemoved() SubscribeOption {
	return func(s *subscription) { s.skipsRemoved = true }
}

// OnEnd sets a callback that receives the subject's last ID when [Client.Read] has caught up, even if it was empty.
func OnEnd(onEnd func(lastID int64)) SubscribeOption {
	return func(s *subscription) { s.onEnd = onEnd }
}

// Subscribe returns the messages of a subject in ID order, without gaps or duplicates, until the caller leaves the
// loop. If its node fails, it resumes on the next node after the last message delivered. The loop ends with an error if
// ctx is done, if a node rejects the subscription, or if no node accepts it within the timeout:
//
//	for message, err := range client.Subscribe(ctx, "orders", raftbroker.FromEarliest()) {
//		if err != nil {
//			return err
//		}
//		// A slow loop slows the subscription down, and uses no memory here or at the node.
//	}
//
// With a pattern such as "orders.>", it returns the messages of all matching subjects, in ID order per subject, and
// [OnProgress] receives 0.
func (c *Client) Subscribe(ctx context.Context, subject string, start Start, options ...SubscribeOption) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		s := subscription{nodes: c.nodes, subject: subject, next: start, retries: newRetries(c.nodes), onProgress: func(int64) {}}
		s.onRollback = func(point time.Time) { slog.Warn(warnRollback, "subject", subject, "recovery_point", point) }
		for _, option := range options {
			option(&s)
		}
		for {
			node := c.nodes.acquire(false)
			err := s.follow(ctx, node, func(message Message) bool { return yield(message, nil) })
			if errors.Is(err, errStopped) {
				return
			}
			if err := s.retries.wait(ctx, c.nodes.failed(ctx, node, Event{Method: subscribeMethod}, err)); err != nil {
				yield(Message{}, err)
				return
			}
		}
	}
}

// Read returns the messages of a subject or pattern like [Client.Subscribe], and ends once it has caught up. By then,
// it has returned every message that was acknowledged before the loop began, and it never ends inside an append. It
// fails if it makes no progress within the timeout. To read all messages, start with [FromEarliest].
//
// A read of one subject fails with MESSAGE_REMOVED if a message after its start has expired or was removed, unless
// [SkipRemoved] is set.
func (c *Client) Read(ctx context.Context, subject string, start Start, options ...SubscribeOption) iter.Seq2[Message, error] {
	return c.Subscribe(ctx, subject, start, append(slices.Clip(options), func(s *subscription) { s.endsAtHead = true })...)
}

// subscription holds the state of a subscription across reconnects.
type subscription struct {
	nodes      *nodes
	subject    string
	onProgress func(int64)
	onRollback func(time.Time)
	// onCaughtUp is nil after its call, because the stream of each reconnect catches up again.
	onCaughtUp               func()
	onEnd                    func(int64)
	endsAtHead, skipsRemoved bool
	// next is where to resume; it advances with each message delivered.
	next    Start
	retries *retries
}

// follow delivers messages until the stream fails, and returns the error. It returns errStopped if the caller stops
// iterating or a read has caught up.
func (s *subscription) follow(ctx context.Context, node *node, deliver func(Message) bool) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	watchdog := time.AfterFunc(min(s.retries.allowance(0), s.retries.left()), func() { cancel(errSilent) })
	served := false
	defer s.nodes.release(node)
	defer func() {
		watchdog.Stop()
		cancel(nil)
		if status.Code(err) == codes.Canceled && errors.Is(context.Cause(ctx), errSilent) {
			err = errSilent
		}
		if served && !s.endsAtHead {
			s.retries = newRetries(s.nodes) // this is a new outage
		}
	}()
	request := s.next.requestFor(s.subject)
	request.EndAtHead, request.SkipRemoved = s.endsAtHead, s.skipsRemoved
	stream, err := node.broker.SubscribeBatches(ctx, request)
	if err != nil {
		return err
	}
	// Wait for the response headers, which confirm that the subscription is established.
	if _, err := stream.Header(); err != nil {
		return err
	}
	for {
		if s.endsAtHead {
			watchdog.Reset(s.retries.left())
		} else {
			watchdog.Reset(max(silence, s.nodes.timeout))
		}
		batch, err := stream.Recv()
		// Suspend the idle timeout while the caller processes messages.
		watchdog.Stop()
		if errors.Is(err, io.EOF) {
			return status.Error(codes.Unavailable, "the node ended the subscription")
		}
		if err != nil {
			return err
		}
		if !served && slices.ContainsFunc(batch.Messages, s.next.isBeyond) {
			slog.Warn(warnHeadBehind, "subject", s.subject)
		}
		served = true
		s.nodes.report(node, Event{Method: subscribeMethod, Count: countMessages(batch)})
		for _, frame := range batch.GetMessages() {
			s.next = s.next.after(frame)
			if progress := frame.GetProgress(); progress != nil {
				if err := s.notify(progress); err != nil {
					return err
				}
			} else if !deliver(messageOf(frame)) {
				return errStopped
			}
		}
		if s.endsAtHead {
			s.retries = newRetries(s.nodes)
		}
	}
}

// notify passes a progress frame to the callbacks. It returns an error if the frame ends a read.
func (s *subscription) notify(progress *contract.Progress) error {
	if rollback := progress.GetRollback(); rollback != nil {
		s.onRollback(time.UnixMilli(rollback.GetRecoveryPointMillis()))
		return nil
	}
	if s.endsAtHead && !progress.GetCaughtUp() && !progress.GetCatchingUp() {
		return outdated("Read", "1.4")
	}
	s.onProgress(progress.GetHeadId())
	if progress.GetCaughtUp() && s.onCaughtUp != nil {
		s.onCaughtUp()
		s.onCaughtUp = nil
	}
	if s.endsAtHead && progress.GetCaughtUp() {
		if s.onEnd != nil {
			s.onEnd(progress.GetHeadId())
		}
		return errStopped
	}
	return nil
}

func countMessages(batch *contract.MessageBatch) (count int) {
	for _, frame := range batch.GetMessages() {
		if frame.GetProgress() == nil {
			count++
		}
	}
	return count
}
