package raftbroker

import (
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"raftbroker.org/raftbroker/contract"
)

func TestFlushReportsUnreadFailuresOnce(t *testing.T) {
	client, err := New("127.0.0.1:1")
	if err != nil {
		t.Fatal(err)
	}
	publisher := client.NewPublisher()
	publisher.Publish(t.Context(), "unread", nil)
	if _, err := publisher.Publish(t.Context(), "read", nil).ID(t.Context()); err == nil {
		t.Fatal("published without a broker")
	}

	err = publisher.Flush(t.Context())

	if _, ok := errors.AsType[*Error](err); !ok || !strings.HasPrefix(err.Error(), "1 of the") {
		t.Errorf("Flush() = %v, want one failure", err)
	}
	if err := client.Close(); err != nil {
		t.Errorf("Close() = %v, want nil", err)
	}
}

// connectTo serves a node until the test ends, and returns a client of it.
func connectTo(t *testing.T, node contract.BrokerServer) *Client {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	contract.RegisterBrokerServer(server, node)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	client, err := New(listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// rejectingNode ends its streams with an error. If it responds first, it accepts all messages of later streams.
type rejectingNode struct {
	contract.UnimplementedBrokerServer
	code          codes.Code
	respondsFirst bool
	published     chan struct{}
	hasRejected   atomic.Bool
}

func (n *rejectingNode) PublishStream(stream contract.Broker_PublishStreamServer) error {
	<-n.published
	one := []*contract.PublishResult{{}}
	for {
		frame, err := stream.Recv()
		if err != nil {
			return err
		}
		if !n.hasRejected.Swap(true) || !n.respondsFirst {
			if n.respondsFirst {
				_ = stream.Send(&contract.PublishStreamResponse{Results: one})
			}
			return status.Error(n.code, "rejected")
		}
		_ = stream.Send(&contract.PublishStreamResponse{Results: slices.Repeat(one, len(frame.Messages))})
	}
}

func TestOnlyAnInvalidTokenFailsAllMessages(t *testing.T) {
	for token, test := range map[string]struct {
		code     codes.Code
		failures int
	}{"invalid": {codes.Unauthenticated, 10}, "revoked": {codes.Unauthenticated, 0}, "expired": {codes.Unavailable, 0}} {
		t.Run(token, func(t *testing.T) {
			node := &rejectingNode{code: test.code, respondsFirst: token != "invalid", published: make(chan struct{})}
			client := connectTo(t, node)

			publisher := client.NewPublisher()
			var messages []*Pending
			for range 10 {
				messages = append(messages, publisher.Publish(t.Context(), "orders", nil))
			}
			close(node.published)

			failures := 0
			for _, message := range messages {
				if _, err := message.ID(t.Context()); err != nil {
					failures++
				}
			}
			if failures != test.failures {
				t.Errorf("%d messages failed, want %d", failures, test.failures)
			}
		})
	}
}

// slowlyFailingNode ends its streams after the first retry delay.
type slowlyFailingNode struct {
	contract.UnimplementedBrokerServer
	accepts bool
}

func (n *slowlyFailingNode) PublishStream(stream contract.Broker_PublishStreamServer) error {
	if n.accepts {
		_ = stream.SendHeader(metadata.Pairs(resultsHeader, "unordered"))
	}
	time.Sleep(firstPause)
	return status.Error(codes.Unavailable, "")
}

func TestDurationOfAStreamCountsAsBackoffUnlessItWasAccepted(t *testing.T) {
	for _, accepts := range []bool{false, true} {
		client := connectTo(t, &slowlyFailingNode{accepts: accepts})
		client.nodes.answered.Store(true)
		p := &Publisher{client: client, ctx: t.Context(), outbox: newOutbox(), retries: newRetries(client.nodes)}
		p.outbox.add(&Pending{request: &contract.PublishRequest{}, publisher: p, giveUpAt: time.Now().Add(time.Hour)})

		if pause := p.attempt(); (pause > 0) != accepts {
			t.Errorf("accepted: %t, but the pause is %s", accepts, pause)
		}
	}
}

func TestHangingMessageOccupiesOnlyOneHandler(t *testing.T) {
	b := batches{concurrency: 2, handlerTimeout: 10 * time.Second, grace: 5 * time.Second, byToken: map[uint64]*batch{}}
	deliver := func(second int64) {
		message := &contract.LeasedMessage{Lease: &contract.Lease{Subject: "a", Id: 1, Token: uint64(second)}}
		b.add(&contract.Batch{Messages: []*contract.LeasedMessage{message}}, time.Unix(second, 0))
	}
	deliver(0)
	b.start(time.Unix(0, 0), func(error) {})
	b.tick(time.Unix(10, 0))

	deliver(14)
	deliver(15)

	var actions []string
	for _, sent := range b.nextFrame().Settlements {
		actions = append(actions, sent.Action.String())
	}
	if want := []string{"RETRY", "RELEASE", "RETRY"}; !slices.Equal(actions, want) {
		t.Errorf("sent %v, want %v", actions, want)
	}
	if b.allHung(time.Unix(15, 0)) {
		t.Error("allHung() = true, although a handler is free")
	}
}

func TestDetectsHeadBelowPosition(t *testing.T) {
	resumed := FromEarliest().after(&contract.MessageResponse{Id: 5})
	for head, want := range map[int64]bool{4: true, 5: false} {
		if got := resumed.isBeyond(&contract.MessageResponse{Progress: &contract.Progress{HeadId: head}}); got != want {
			t.Errorf("isBeyond(head %d) = %t, want %t", head, got, want)
		}
	}
}

func TestPausedSubjectResumesInOrderWithOneFrameInFlight(t *testing.T) {
	o, now := newOutbox(), time.Now()
	add := func(key string) {
		o.add(&Pending{request: &contract.PublishRequest{IdempotencyKey: key}, subject: key[:1], bytes: frameBytes})
	}
	expect := func(want ...string) {
		t.Helper()
		var got []string
		for frame, bytes := o.nextFrame(now); bytes > 0; frame, bytes = o.nextFrame(now) {
			got = append(append(got, frame.ResumedSubjects...), frame.Messages[0].IdempotencyKey)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("sent %v, want %v", got, want)
		}
	}
	reject := func(sequence int64) {
		o.settle(&contract.PublishResult{Sequence: sequence}, &Error{Code: codes.Unavailable}, now)
		now = now.Add(time.Second)
	}
	add("a1")
	add("a2")
	expect("a1", "a2")

	reject(2)
	add("a3")
	add("b1")
	expect("b1")

	reject(1)
	expect("a", "a1")
}

func TestUnavailableShardRarelyMovesAPublisherThatIsServed(t *testing.T) {
	stored := &contract.PublishResult{Id: 1}
	rejected := &contract.PublishResult{Error: status.New(codes.Unavailable, "").Proto()}
	for _, test := range []struct {
		other *contract.PublishResult
		since time.Duration
		moves bool
	}{{stored, failoverInterval, false}, {stored, servedFailoverInterval, true}, {rejected, failoverInterval, true}} {
		p := &Publisher{outbox: newOutbox(), retries: &retries{}, silence: time.NewTimer(time.Hour)}
		p.outbox.inFlight = map[int64]*Pending{1: {subject: "a"}, 2: {subject: "b"}}
		p.failedOverAt = time.Now().Add(-test.since)

		if outage, _ := p.settle(&contract.PublishStreamResponse{Results: []*contract.PublishResult{test.other, rejected}}, false); (outage != nil) != test.moves {
			t.Errorf("after %s and the result %v, the outage is %v", test.since, test.other, outage)
		}
	}
}

func TestSubjectsOfAQuotaWaitTogetherAndRetryTheOldestMessage(t *testing.T) {
	o, now := newOutbox(), time.Now()
	quota := &Error{Code: codes.ResourceExhausted, Reason: "QUOTA_EXCEEDED", RetryAfter: time.Second}
	for _, subject := range []string{"a", "b", "c"} {
		o.add(&Pending{request: &contract.PublishRequest{Subject: subject}, subject: subject, bytes: frameBytes})
		o.nextFrame(now)
		o.settle(&contract.PublishResult{}, quota, now)
	}

	var sent string
	for range 6 {
		now = now.Add(time.Second / 2)
		if frame, bytes := o.nextFrame(now); bytes > 0 {
			sent += frame.Messages[0].Subject
			o.settle(&contract.PublishResult{}, quota, now)
		}
	}

	if sent != "aaa" {
		t.Errorf("sent %s, want aaa", sent)
	}
}

func TestTruncatedResponseIsAnOutage(t *testing.T) {
	if !errorOf(status.Error(codes.Internal, io.ErrUnexpectedEOF.Error()), "").isOutage() {
		t.Error("isOutage() = false")
	}
}

// scriptedOutbox starts with a message to b in flight, and two later messages to a, whose retries were rejected.
type scriptedOutbox struct {
	*outbox
	start     time.Time
	publisher *Publisher
	retried   []*Pending
}

func newScriptedOutbox() *scriptedOutbox {
	o := &scriptedOutbox{outbox: newOutbox(), start: time.Now(), publisher: &Publisher{window: semaphore.NewWeighted(0)}}
	o.publish("b")
	o.retried = []*Pending{o.publish("a"), o.publish("a")}
	o.answer(&Error{Code: codes.Unavailable}, 2, 3)
	o.answer(&Error{Code: codes.Unavailable}, 4, 5)
	return o
}

func (o *scriptedOutbox) publish(subject string) *Pending {
	message := &Pending{request: &contract.PublishRequest{}, subject: subject, publisher: o.publisher, answered: make(chan struct{})}
	message.giveUpAt = o.start.Add(time.Minute)
	o.publisher.unfinished.Add(1)
	o.add(message)
	return message
}

func (o *scriptedOutbox) answer(failure *Error, sequences ...int64) {
	o.nextFrame(o.start.Add(time.Second))
	for _, sequence := range sequences {
		o.settle(&contract.PublishResult{Sequence: sequence}, failure, o.start)
	}
}

func (o *scriptedOutbox) wantAfterThrottling(t *testing.T, want string) {
	t.Helper()
	o.postpone(o.start.Add(time.Hour))
	o.expire(o.start.Add(2*time.Minute), "")
	subjects := ""
	for message := range o.all {
		subjects += message.subject
	}
	if subjects != want {
		t.Errorf("the pending subjects are %q, want %q", subjects, want)
	}
}

func TestFailingSubjectTimesOutBehindAThrottledMessage(t *testing.T) {
	newScriptedOutbox().wantAfterThrottling(t, "b")
}

// Regression test: the backlog of a subject that had recovered timed out or was shed.
func TestThrottlingPostponesASubjectAgainOnceItStoresAMessage(t *testing.T) {
	outbox := newScriptedOutbox()

	outbox.answer(nil, 6)

	outbox.wantAfterThrottling(t, "ba")
}

func TestSubjectFailsUntilItsLastMessageIsFinished(t *testing.T) {
	for wasIdle, want := range map[bool]string{false: "b", true: "ba"} {
		outbox := newScriptedOutbox()
		for _, message := range outbox.retried {
			outbox.finish(message, 0, nil)
		}

		if wasIdle {
			outbox.expire(outbox.start, "")
		}
		outbox.publish("a")
		outbox.expire(outbox.start, "")

		outbox.wantAfterThrottling(t, want)
	}
}

// Regression test: during an outage, every tick scanned all calls while it held the publisher's mutex.
func TestOnlyTheOldestCallIsCheckedForATimeout(t *testing.T) {
	outbox := newScriptedOutbox()
	outbox.answer(nil, 6, 7)
	call := outbox.publish("c")
	call.isBorrowed = true
	outbox.answer(&Error{Code: codes.Unavailable}, 8)
	outbox.answer(&Error{Code: codes.Unavailable}, 9)
	call.giveUpAt = time.Time{} // only a scan would find it

	outbox.expire(outbox.start, "")

	if call.err != nil {
		t.Errorf("the scan reached the newest call: %v", call.err)
	}
}
