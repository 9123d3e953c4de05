package raftbroker

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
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
	return connectThrough(t, node, func(listener net.Listener) net.Listener { return listener })
}

func connectThrough(t *testing.T, node contract.BrokerServer, wrap func(net.Listener) net.Listener) *Client {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	contract.RegisterBrokerServer(server, node)
	go server.Serve(wrap(listener))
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

func TestTruncatedResponseIsAnOutage(t *testing.T) {
	if !errorOf(status.Error(codes.Internal, io.ErrUnexpectedEOF.Error()), "").isOutage() {
		t.Error("isOutage() = false")
	}
}

// Regression test: a handshake that took more than 2 s never finished.
func TestAttemptsRaceWithoutAbortingASlowHandshake(t *testing.T) {
	for name, delays := range map[string][2]time.Duration{"slow": {2500 * time.Millisecond, time.Hour}, "dead": {time.Hour, 0}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := connectThrough(t, &rejectingNode{}, func(listener net.Listener) net.Listener {
				return &delayingListener{Listener: listener, ctx: t.Context(), delays: delays}
			})

			if _, err := client.Fetch(t.Context(), "a", 1); status.Code(err) != codes.Unimplemented {
				t.Errorf("Fetch() = %v, want the node's response", err)
			}
		})
	}
}

// delayingListener delays the writes of its first connection, and those of the later ones.
type delayingListener struct {
	net.Listener
	ctx    context.Context
	delays [2]time.Duration
}

func (l *delayingListener) Accept() (net.Conn, error) {
	connection, err := l.Listener.Accept()
	delay, cancel := context.WithTimeout(l.ctx, l.delays[0])
	context.AfterFunc(delay, cancel)
	l.delays[0] = l.delays[1]
	return delayedConn{connection, delay.Done()}, err
}

type delayedConn struct {
	net.Conn
	ready <-chan struct{}
}

func (c delayedConn) Write(data []byte) (int, error) {
	<-c.ready
	return c.Conn.Write(data)
}
