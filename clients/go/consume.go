package raftbroker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"raftbroker.org/raftbroker/contract"
)

const (
	consumeMethod         = "Consume"
	defaultDrainTimeout   = 30 * time.Second
	defaultHandlerTimeout = time.Hour
	// urgentPause is the maximum reconnect delay while the worker holds leases on unfinished work.
	urgentPause = 250 * time.Millisecond
)

var (
	fatalForWorkers = []codes.Code{codes.InvalidArgument, codes.NotFound, codes.PermissionDenied, codes.Unauthenticated}
	errStillStuck   = errors.New("the handler of an earlier attempt timed out and is still running")
	errAllStuck     = status.Error(codes.Aborted, "all handlers are stuck, so the worker has stopped; restart the process, and add timeouts to the calls that the handler makes")
	errEnded        = status.Error(codes.Unavailable, "the node ended the stream")
	errNotDrained   = status.Error(codes.DeadlineExceeded, "the worker did not drain in time; its messages may be delivered again")
)

// Handler processes a message from a consumer group. Returning nil acknowledges it. After an error or a panic, the
// message is retried after the group's backoff, with the error text as the failure reason; [RetryAfter], [Release] and
// [DeadLetter] choose other outcomes. The context is cancelled with [ErrLeaseLost] or [ErrHandlerTimeout], or when
// [Client.Consume] returns. Draining alone does not cancel the context. On cancellation, the handler should return an
// error.
type Handler func(context.Context, Delivery) error

// GroupStatus reports a group's backlog and the reason a worker is idle.
type GroupStatus = contract.GroupStatus

// ConsumeOption configures a worker.
type ConsumeOption func(*worker)

// Concurrency sets the maximum number of concurrent handlers: 1 to 10,000; default 1.
func Concurrency(handlers int) ConsumeOption {
	return func(w *worker) { w.batches.concurrency = handlers }
}

// HandlerTimeout sets the maximum processing time per message; default 1 h. On timeout, the handler's context is
// cancelled and the attempt fails.
func HandlerTimeout(timeout time.Duration) ConsumeOption {
	return func(w *worker) { w.batches.handlerTimeout = timeout }
}

// DrainTimeout sets how long running handlers have to finish once draining starts; default 30 s.
func DrainTimeout(timeout time.Duration) ConsumeOption {
	return func(w *worker) { w.drainTimeout = timeout }
}

// OnStatus calls a function with the group's status, at least every 2 s. The function must not block.
func OnStatus(onStatus func(*GroupStatus)) ConsumeOption {
	return func(w *worker) { w.onStatus = onStatus }
}

// Consume delivers a group's messages to a handler and settles them. Messages of one subject are processed
// sequentially, unless the group is unordered. If its node fails, the worker keeps its messages and tries other nodes
// indefinitely. It renews each message's lease until the handler returns or reaches the [HandlerTimeout]. Handler
// panics and abandoned messages are logged with log/slog.
//
// When ctx is done or the client is closed, Consume drains the worker: it stops passing messages to the handler and
// returns nil once the messages in progress are settled. It returns an [Error], without waiting for handlers, if a node
// rejects the worker (GROUP_NOT_FOUND), if no node accepts its initial connection, if all handlers are stuck, or if
// draining exceeds the [DrainTimeout].
func (c *Client) Consume(ctx context.Context, group string, handler Handler, options ...ConsumeOption) error {
	if !c.addWorker() {
		return &Error{Code: codes.Canceled, Message: "the client is closed"}
	}
	defer c.workers.Done()
	ctx, drain := context.WithCancelCause(ctx)
	defer drain(nil)
	defer context.AfterFunc(c.closing, func() { drain(nil) })()
	life, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	w := &worker{
		nodes: c.nodes, handler: handler, onStatus: func(*GroupStatus) {}, drainTimeout: defaultDrainTimeout, caller: ctx, life: life,
		changed: make(chan struct{}, 1), ticker: time.NewTicker(longestTick), move: func(error) {},
		batches: batches{
			concurrency: 1, handlerTimeout: defaultHandlerTimeout, warnings: warnings{group: group}, tickPeriod: longestTick,
			byToken: map[uint64]*batch{},
		},
	}
	for _, option := range options {
		option(w)
	}
	if w.batches.concurrency < 1 {
		return fmt.Errorf("the concurrency is %d; the minimum is 1", w.batches.concurrency)
	}
	if w.batches.handlerTimeout <= 0 {
		return fmt.Errorf("the handler timeout is %s; it must be positive", w.batches.handlerTimeout)
	}
	if w.drainTimeout <= 0 {
		return fmt.Errorf("the drain timeout is %s; it must be positive", w.drainTimeout)
	}
	defer context.AfterFunc(ctx, func() {
		w.change(func(b *batches, _ time.Time) { b.drain() })
		select {
		case <-time.After(w.drainTimeout):
			end(errNotDrained)
		case <-life.Done():
		}
	})()
	w.batches.grace = w.drainTimeout
	go w.tick(drain)
	err := w.run(&contract.Worker{Group: group, Name: processName(), Concurrency: int32(w.batches.concurrency), Session: rand.Uint64() | 1})
	if errors.Is(context.Cause(ctx), errAllStuck) {
		node := c.nodes.acquire(false)
		defer c.nodes.release(node)
		return errorOf(errAllStuck, node.address)
	}
	return err
}

// processName returns an empty name if the host name is unavailable. The node then uses the worker's address.
func processName() string {
	host, err := os.Hostname()
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%.100s:%d", host, os.Getpid())
}

// addWorker registers a worker that Close must wait for. It returns false if Close has already been called.
func (c *Client) addWorker() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.closing.Err() != nil {
		return false
	}
	c.workers.Add(1)
	return true
}

// worker receives batches and sends settlements over successive streams.
type worker struct {
	nodes        *nodes
	handler      Handler
	drainTimeout time.Duration
	onStatus     func(*GroupStatus)
	// The worker drains when the caller context is done. The life context is cancelled when the worker stops.
	caller, life context.Context
	// changed is signalled when there may be something new to send.
	changed chan struct{}
	ticker  *time.Ticker

	mutex   sync.Mutex
	batches batches
	// move cancels the current stream to force a failover.
	move context.CancelCauseFunc
}

// run reopens the stream whenever it fails. After the first successful connection, retries continue indefinitely unless
// a node rejects the worker.
func (w *worker) run(self *contract.Worker) error {
	retries, accepted := newRetries(w.nodes), false
	for self.ReportsStart = true; ; self.Reconnects++ {
		node := w.nodes.acquire(false)
		err := w.consumeAt(node, proto.CloneOf(self), retries.allowance(0))
		w.nodes.release(node)
		var served, drained, urgent bool
		w.change(func(b *batches, now time.Time) {
			served, b.connected = b.connected, false
			drained, urgent = b.draining && len(b.byToken) == 0, b.isUrgent(now)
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
		if !retries.mayRetry(failure) {
			w.nodes.leave(node)
			pause = longestPause
		}
		refused := slices.Contains(fatalForWorkers, failure.Code) && !retries.mayRetry(failure)
		if refused || w.life.Err() != nil || retries.shouldFailFast() || (!accepted && pause >= retries.left()) {
			return failure
		}
		if urgent {
			pause = min(pause, urgentPause)
		}
		time.Sleep(pause)
	}
}

// tick runs a single timer for all of the worker's leases, which avoids the cost of a timer per message.
func (w *worker) tick(drain context.CancelCauseFunc) {
	for {
		select {
		case <-w.life.Done():
			return
		case <-w.ticker.C:
			w.change(func(b *batches, now time.Time) {
				if b.tick(now); b.mustMove(now) {
					w.move(errSilent)
				}
				if b.allHung(now) {
					drain(errAllStuck)
				}
			})
		}
	}
}

// consumeAt consumes from one node until the stream fails. It returns the error, or nil if the worker has drained. The
// first frame must arrive within allowance.
func (w *worker) consumeAt(node *node, self *contract.Worker, allowance time.Duration) error {
	ctx, cancel := context.WithCancelCause(w.life)
	w.change(func(b *batches, now time.Time) { self.Held, w.move = b.resume(now), cancel })
	watchdog := time.AfterFunc(min(allowance, w.nodes.timeout), func() { cancel(errSilent) })
	defer watchdog.Stop()
	var sender sync.WaitGroup
	left := false
	stream, err := node.broker.Consume(ctx)
	if err == nil {
		sender.Go(func() { left = w.send(ctx, stream, self) })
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
	return errEnded
}

// send writes frames to the stream, and returns whether it half-closed the stream after draining. Stream errors are
// reported by the receiving goroutine.
func (w *worker) send(ctx context.Context, stream contract.Broker_ConsumeClient, self *contract.Worker) bool {
	for ; ctx.Err() == nil; self = nil {
		var frame *contract.ConsumeRequest
		w.mutex.Lock()
		if self != nil || w.batches.hasUnsent() {
			frame = w.batches.nextFrame()
			frame.Worker = self
		}
		done := w.batches.draining && w.batches.running == 0
		w.mutex.Unlock()
		switch {
		case frame != nil:
			if stream.Send(frame) != nil {
				return false
			}
		case done:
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
	w.change(func(b *batches, now time.Time) {
		period := b.tickPeriod
		if b.receive(frame, now); b.tickPeriod != period {
			w.ticker.Reset(b.tickPeriod)
		}
	})
	count := 0
	for _, batch := range frame.GetBatches() {
		count += len(batch.GetMessages())
	}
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

// change updates the state under the mutex, then starts any runnable handlers and triggers pending sends.
func (w *worker) change(change func(*batches, time.Time)) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	now := time.Now()
	change(&w.batches, now)
	for w.batches.canStart(now) && w.caller.Err() == nil {
		ctx, cancel := context.WithCancelCause(w.life)
		go w.handle(ctx, w.batches.start(now, cancel))
	}
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

func (w *worker) handle(ctx context.Context, run *run) {
	var outcome *contract.Settlement
	defer func() {
		var stack []byte
		if outcome == nil { // a panic, or runtime.Goexit
			outcome, stack = settlementOf(run.Lease, fmt.Errorf("panic: %v", recover())), debug.Stack()
		}
		run.cancel(nil)
		w.change(func(b *batches, now time.Time) {
			if stack != nil {
				b.warnings.add("the handler panicked", run.Lease, now, "reason", outcome.Reason, "stack", string(stack))
			}
			b.finish(run, outcome, now)
		})
	}()
	outcome = settlementOf(run.Lease, w.handler(ctx, deliveryOf(run.LeasedMessage)))
}
