package raftbroker

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"raftbroker.org/raftbroker/contract"
)

const (
	streamMethod  = "PublishStream"
	resultsHeader = "publish-results"
)

// publishStream connects a sender to gRPC and to the clock.
type publishStream struct {
	nodes *nodes
	began time.Time

	mutex  sync.Mutex
	sender *sender
	// node, cancel and wake belong to the current or last call.
	node   *node
	cancel context.CancelFunc
	wake   chan struct{}
	// events are passed to the observer once the mutex is free, because the observer may publish.
	events    []Event
	isTicking bool
}

func newPublishStream(nodes *nodes) *publishStream {
	s := &publishStream{nodes: nodes, began: time.Now(), node: nodes.acquire(false)}
	nodes.release(s.node)
	s.sender = newSender(s, nodes.timeout.Milliseconds())
	return s
}

func (s *publishStream) millisOf(at time.Time) int64 { return at.Sub(s.began).Milliseconds() }

// handle passes an event to the sender, unless its call has ended.
func (s *publishStream) handle(call context.Context, event func(now int64)) {
	s.mutex.Lock()
	now := s.millisOf(time.Now())
	if call.Err() == nil {
		event(now)
	}
	s.sender.advance(now)
	select {
	case s.wake <- struct{}{}:
	default:
	}
	if !s.isTicking && !s.sender.isIdle() {
		s.isTicking = true
		time.AfterFunc(tick*time.Millisecond, func() { s.run(func(int64) { s.isTicking = false }) })
	}
	events := s.events
	s.events = nil
	s.mutex.Unlock()
	for _, event := range events {
		s.nodes.observe(event)
	}
}

func (s *publishStream) run(event func(now int64)) { s.handle(context.Background(), event) }

// receive runs one call, and returns why it ended.
func (s *publishStream) receive(ctx context.Context, node *node, wake <-chan struct{}) error {
	call, err := node.broker.PublishStream(metadata.AppendToOutgoingContext(ctx, resultsHeader, "unordered"))
	if err != nil {
		return err
	}
	s.handle(ctx, func(int64) { s.sender.onConnected() })
	go s.send(ctx, call, wake)
	if headers, _ := call.Header(); len(headers.Get(resultsHeader)) > 0 { // Recv returns the error
		s.handle(ctx, func(int64) { s.sender.onAccepted() })
	}
	for {
		response, err := call.Recv()
		if errors.Is(err, io.EOF) {
			return status.Error(codes.Unavailable, "the node ended the stream")
		}
		if err != nil {
			return err
		}
		s.handle(ctx, func(now int64) {
			s.record(Event{Count: len(response.Results)})
			s.sender.onResponse(now, response)
		})
	}
}

func (s *publishStream) send(ctx context.Context, call contract.Broker_PublishStreamClient, wake <-chan struct{}) {
	for ctx.Err() == nil {
		var frame *contract.PublishStreamRequest
		s.mutex.Lock()
		if ctx.Err() == nil {
			frame = s.sender.nextFrame(s.millisOf(time.Now()))
		}
		s.mutex.Unlock()
		if frame == nil {
			select {
			case <-wake:
			case <-ctx.Done():
			}
		} else if call.Send(frame) != nil {
			return // Recv returns the reason
		}
	}
}

func (s *publishStream) record(event Event) {
	event.Method, event.Node = streamMethod, s.node.address
	s.nodes.update(s.node, event)
	s.events = append(s.events, event)
}

func (s *publishStream) open() {
	ctx, cancel := context.WithCancel(context.Background())
	node, wake := s.nodes.acquire(true), make(chan struct{}, 1)
	s.node, s.cancel, s.wake = node, cancel, wake
	go func() {
		defer s.nodes.release(node)
		failure := errorOf(s.receive(ctx, node, wake), node.address)
		s.handle(ctx, func(now int64) { s.sender.onBroken(now, failure) })
	}()
}

func (s *publishStream) close() { s.cancel() }

func (s *publishStream) report(failure *Error) { s.record(Event{Err: failure}) }

func (s *publishStream) follow(leader string) bool {
	return leader != s.node.address && s.nodes.follow(leader)
}

func (s *publishStream) failOver() { s.nodes.preferOtherThan(s.node.address) }

func (s *publishStream) decode(rejection *spb.Status) *Error {
	return errorOf(status.ErrorProto(rejection), s.node.address)
}

func (s *publishStream) localError(code codes.Code, text string) *Error {
	return errorOf(status.Error(code, text), s.node.address)
}

func (s *publishStream) nodeCount() int { return len(s.nodes.config.Addresses) }

func (s *publishStream) hasResponded() bool { return s.nodes.answered.Load() }

func (s *publishStream) newPublisherID() uint64 { return max(1, rand.Uint64()) }
