package raftbroker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"raftbroker.org/raftbroker/contract"
)

const (
	consumeMethod       = "Consume"
	defaultDrainTimeout = 30 * time.Second
)

var (
	fatalForWorkers = []codes.Code{codes.InvalidArgument, codes.NotFound, codes.PermissionDenied, codes.Unauthenticated}
	errNotDrained   = status.Error(codes.DeadlineExceeded, "the worker has not drained in time; its messages may be delivered again")
)

// Handler processes a message of a group. Returning nil acknowledges it. An error retries it after the group's backoff, with the
// error's text as the reason; [RetryAfter], [Release] and [DeadLetter] choose other outcomes. The context ends with [ErrLeaseLost], or
// when [Client.Consume] returns, but not while the worker drains.
type Handler func(context.Context, Delivery) error

// GroupStatus has the backlog of a group, and why a worker is idle.
type GroupStatus = contract.GroupStatus

// ConsumeOption sets an option of a worker.
type ConsumeOption func(*worker)

// Concurrency sets how many handlers may run at once: 1 to 10,000; default 1.
func Concurrency(handlers int) ConsumeOption { return func(w *worker) { w.concurrency = handlers } }

// DrainTimeout sets how long running handlers may take after the worker has begun to drain; default 30 s.
func DrainTimeout(timeout time.Duration) ConsumeOption {
	return func(w *worker) { w.drainTimeout = timeout }
}

// OnStatus calls a function with the group's status, at least every 2 s. The function must not block.
func OnStatus(onStatus func(*GroupStatus)) ConsumeOption {
	return func(w *worker) { w.onStatus = onStatus }
}

// Consume passes the messages of a group to a handler, and settles them. Messages of one subject are processed one after the other,
// unless the group is unordered. If its node fails, it keeps its messages and searches for another node, without a time limit.
//
// When ctx ends or the client is closed, it drains: it starts no further message, and returns nil when the others are settled. It
// returns an [Error], without waiting for handlers, if a node refuses it (GROUP_NOT_FOUND), if no node accepts it at first, or if
// draining exceeds the [DrainTimeout].
func (c *Client) Consume(ctx context.Context, group string, handler Handler, options ...ConsumeOption) error {
	if !c.addWorker() {
		return &Error{Code: codes.Canceled, Message: "the client is closed"}
	}
	defer c.workers.Done()
	ctx, drain := context.WithCancel(ctx)
	defer drain()
	defer context.AfterFunc(c.closing, drain)()
	life, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	w := &worker{
		nodes: c.nodes, group: group, session: rand.Uint64() | 1, handler: handler, concurrency: 1, onStatus: func(*GroupStatus) {},
		drainTimeout: defaultDrainTimeout, caller: ctx, life: life, changed: make(chan struct{}, 1), batches: batches{byToken: map[uint64]*batch{}},
	}
	for _, option := range options {
		option(w)
	}
	if w.concurrency < 1 {
		return fmt.Errorf("the concurrency is %d; the minimum is 1", w.concurrency)
	}
	if w.drainTimeout <= 0 {
		return fmt.Errorf("the drain timeout is %s; it must be above 0", w.drainTimeout)
	}
	defer context.AfterFunc(ctx, func() {
		w.change((*batches).drain)
		select {
		case <-time.After(w.drainTimeout):
			end(errNotDrained)
		case <-life.Done():
		}
	})()
	return w.run()
}

// addWorker makes Close wait for one more worker, unless Close has begun.
func (c *Client) addWorker() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.closing.Err() != nil {
		return false
	}
	c.workers.Add(1)
	return true
}

// worker receives batches and sends settlements, over a series of streams.
type worker struct {
	nodes        *nodes
	group        string
	session      uint64
	handler      Handler
	concurrency  int
	drainTimeout time.Duration
	onStatus     func(*GroupStatus)
	// The worker drains when caller ends. life ends with the worker.
	caller, life context.Context
	// changed has an element if there may be something new to send.
	changed chan struct{}

	mutex    sync.Mutex
	batches  batches
	handling int
	// connected is whether the current stream has had a frame.
	connected bool
}

// run opens one stream after another. Once a node has accepted the worker, only a refusal ends the search.
func (w *worker) run() error {
	retries, accepted := newRetries(w.nodes), false
	for reconnects := int32(0); ; reconnects++ {
		node := w.nodes.acquire(false)
		err := w.consumeAt(node, reconnects, retries.allowance(0))
		w.nodes.release(node)
		var served, drained bool
		w.change(func(b *batches) {
			served, w.connected = w.connected, false
			drained = b.draining && len(b.byToken) == 0
		})
		if err == nil {
			return nil
		}
		failure := w.nodes.failed(context.Background(), node, Event{Method: consumeMethod}, err)
		if drained {
			return nil
		}
		if served {
			retries, accepted = newRetries(w.nodes), true
		}
		pause := retries.pauseAfter(failure)
		if !failure.isTransient() {
			w.nodes.leave(node)
			pause = longestPause
		}
		refused := slices.Contains(fatalForWorkers, failure.Code)
		if refused || w.life.Err() != nil || retries.isHopeless() || (!accepted && pause >= retries.left()) {
			return failure
		}
		time.Sleep(pause)
	}
}

// consumeAt works at one node until the stream breaks, and returns the reason; nil if the worker has drained. The first frame may
// take as long as allowance.
func (w *worker) consumeAt(node *node, reconnects int32, allowance time.Duration) error {
	ctx, cancel := context.WithCancelCause(w.life)
	watchdog := time.AfterFunc(min(allowance, w.nodes.timeout), func() { cancel(errSilent) })
	defer watchdog.Stop()
	var sender sync.WaitGroup
	left := false
	stream, err := node.broker.Consume(ctx)
	if err == nil {
		sender.Go(func() { left = w.send(ctx, stream, reconnects) })
	}
	for err == nil {
		var frame *contract.ConsumeResponse
		if frame, err = stream.Recv(); err == nil {
			watchdog.Reset(max(silence, w.nodes.timeout))
			w.receive(frame, node)
		}
	}
	err = cmp.Or(context.Cause(ctx), err)
	cancel(nil)
	sender.Wait()
	if !errors.Is(err, io.EOF) {
		return err
	}
	if left {
		return nil
	}
	return status.Error(codes.Unavailable, "the node ended the stream")
}

// send returns whether it has half-closed the stream after draining. If the stream breaks, the receiver gets the reason.
func (w *worker) send(ctx context.Context, stream contract.Broker_ConsumeClient, reconnects int32) bool {
	self := &contract.Worker{Group: w.group, Concurrency: int32(w.concurrency), Session: w.session, Reconnects: reconnects}
	// Without a name, the node uses the worker's address.
	if host, err := os.Hostname(); err == nil {
		self.Name = fmt.Sprintf("%.100s:%d", host, os.Getpid())
	}
	w.mutex.Lock()
	self.Held = w.batches.resume()
	w.mutex.Unlock()
	for drained := false; ctx.Err() == nil; self = nil {
		w.mutex.Lock()
		frame := &contract.ConsumeRequest{Worker: self, Settlements: w.batches.nextFrame(), Drain: w.batches.draining}
		idle := w.handling == 0
		w.mutex.Unlock()
		switch {
		case self != nil || len(frame.Settlements) > 0 || frame.Drain != drained:
			if drained = frame.Drain; stream.Send(frame) != nil {
				return false
			}
		case drained && idle:
			return stream.CloseSend() == nil
		default:
			select {
			case <-w.changed:
			case <-ctx.Done():
			}
		}
	}
	return false
}

func (w *worker) receive(frame *contract.ConsumeResponse, node *node) {
	count := 0
	w.change(func(b *batches) {
		w.connected = true
		for _, batch := range frame.GetBatches() {
			count += len(batch.GetMessages())
			b.add(batch)
		}
		for _, token := range frame.GetLost() {
			b.lose(token)
		}
		for _, result := range frame.GetResults() {
			b.answer(result)
		}
	})
	w.nodes.report(node, Event{Method: consumeMethod, Count: count})
	for _, result := range frame.GetResults() {
		if refusal := result.GetError(); refusal != nil {
			w.nodes.report(node, Event{Method: "Settle", Err: errorOf(status.ErrorProto(refusal), node.address)})
		}
	}
	if frame.GetStatus() != nil {
		w.onStatus(frame.GetStatus())
	}
}

// change changes the state under the mutex, and then starts and sends what has become possible.
func (w *worker) change(change func(*batches)) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	change(&w.batches)
	for w.connected && w.handling < w.concurrency && len(w.batches.waiting) > 0 && w.caller.Err() == nil {
		w.handling++
		ctx, cancel := context.WithCancelCause(w.life)
		leased := w.batches.start(cancel)
		go func() {
			defer cancel(nil)
			w.handle(ctx, leased)
		}()
	}
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

func (w *worker) handle(ctx context.Context, leased *contract.LeasedMessage) {
	lease := leased.GetLease()
	delivery := Delivery{messageOf(leased.GetMessage()), int(lease.GetAttempt()), leased.GetLastFailure(), lease, w}
	settlement := settlementOf(lease, w.handler(ctx, delivery))
	w.change(func(b *batches) {
		w.handling--
		b.finish(settlement)
	})
}
