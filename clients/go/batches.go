package raftbroker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftbroker.org/raftbroker/contract"
)

const (
	// frameSettlements is the maximum number of settlements per frame. It keeps a frame within a node's request size
	// limit, even with the longest subjects and reasons.
	frameSettlements = 1000
	longestTick      = 250 * time.Millisecond
	// moveBefore is how long before its session deadline a worker starts to fail over, and moveAttempt is the timeout
	// per node.
	moveBefore  = 3 * time.Second
	moveAttempt = 2 * time.Second
	// postponement is the redelivery delay of a message whose timed-out handler may still return.
	postponement = time.Second
)

// batches tracks a worker's batches from arrival until their last settlement is confirmed. It decides which message to
// process next, which handler must stop, and what must be sent.
type batches struct {
	concurrency    int
	handlerTimeout time.Duration
	warnings       warnings
	// grace is how long a timed-out handler has to return before it counts as hung.
	grace time.Duration
	// tickPeriod is how often tick must be called. The interval never increases.
	tickPeriod time.Duration

	byToken map[uint64]*batch
	// waiting holds the batches whose next message is waiting for a free handler.
	waiting  []*batch
	unsent   []*unanswered
	running  int
	stuck    []*run
	draining bool
	// deadline is the session deadline, after which the batches may be reassigned to another worker. It is zero until a
	// node sets it.
	deadline time.Time

	// State of the current stream.
	openedAt             time.Time
	connected, sentDrain bool
	sentStuck            int
}

type batch struct {
	left       []*contract.LeasedMessage
	unanswered []*unanswered
	run        *run
	lease      time.Duration
	renewedAt  time.Time
	lost       bool
}

// unanswered is a settlement that is awaiting its result.
type unanswered struct {
	*contract.Settlement
	sends int
}

// run is one handler invocation. A handler counts as stuck if it keeps running after its message was settled.
type run struct {
	*contract.LeasedMessage
	batch     *batch
	startedAt time.Time
	cancel    context.CancelCauseFunc
	stopped   bool
}

// current returns the lease of the message in progress, or else of the next message; nil if the batch has none.
func (b *batch) current() *contract.Lease {
	switch {
	case b.run != nil:
		return b.run.Lease
	case b.lost || len(b.left) == 0:
		return nil
	}
	return b.left[0].Lease
}

// isAtRisk returns whether work on this batch would be lost if its lease expired. It ignores resent settlements: on a
// slow link, their results may be queued behind a large message on every new stream.
func (b *batch) isAtRisk() bool {
	return b.current() != nil || (!b.lost && slices.ContainsFunc(b.unanswered, func(u *unanswered) bool { return u.sends <= 1 }))
}

func (b *batches) receive(frame *contract.ConsumeResponse, now time.Time) {
	b.connected = true
	if frame.HeldMillis > 0 {
		b.deadline = now.Add(time.Duration(frame.HeldMillis) * time.Millisecond)
	}
	for _, arrived := range frame.Batches {
		b.add(arrived, now)
	}
	for _, token := range frame.Lost {
		if batch := b.byToken[token]; batch != nil {
			b.lose(batch, now)
		}
	}
	for _, result := range frame.Results {
		if batch := b.byToken[result.Token]; batch != nil {
			b.answer(batch, result, now)
		}
	}
}

func (b *batches) add(arrived *contract.Batch, now time.Time) {
	batch := &batch{left: arrived.Messages, lease: time.Duration(arrived.LeaseMillis) * time.Millisecond, renewedAt: now}
	b.byToken[batch.current().Token] = batch
	// Tick often enough to renew the lease after one third to one half of its duration.
	b.tickPeriod = min(b.tickPeriod, batch.lease/6)
	if arrived.Alone && !b.draining {
		b.settle(batch, &contract.Settlement{Lease: batch.current(), Action: contract.Settlement_START})
	} else {
		b.queue(batch, now)
	}
}

// lose marks a batch as lost, so that no more of its messages are passed to a handler. A final settlement is still
// required to free the batch's concurrency slot on the node.
func (b *batches) lose(batch *batch, now time.Time) {
	current := batch.current()
	batch.lost = true
	if current == nil {
		return
	}
	b.warnings.add(warnLost, current, now)
	if batch.run != nil {
		b.abandon(batch, &contract.Settlement{Lease: current, Action: contract.Settlement_RELEASE}, ErrLeaseLost)
	} else if i := slices.Index(b.waiting, batch); i >= 0 { // otherwise, the batch is awaiting its START result
		b.waiting = slices.Delete(b.waiting, i, i+1)
		b.release(batch)
	}
}

func (b *batches) answer(batch *batch, result *contract.SettleResult, now time.Time) {
	i := slices.IndexFunc(batch.unanswered, func(u *unanswered) bool { return u.Lease.Id == result.Id })
	if i < 0 {
		return
	}
	sent := batch.unanswered[i]
	batch.unanswered = slices.Delete(batch.unanswered, i, i+1)
	if sent.Action == contract.Settlement_START {
		if result.Error != nil {
			b.lose(batch, now)
		}
		b.queue(batch, now)
		return
	}
	// Do not warn about a resent settlement, because it is rejected even if the original succeeded.
	if result.Error != nil && sent.sends == 1 && sent.Action != contract.Settlement_RELEASE {
		b.warnings.add(warnLost, sent.Lease, now)
	}
	if len(batch.unanswered) == 0 && batch.run == nil && len(batch.left) == 0 {
		delete(b.byToken, result.Token)
	}
}

func (b *batches) canStart(now time.Time) bool {
	return b.connected && len(b.waiting) > 0 && b.running+len(b.stuck) < b.concurrency && !b.isOverdue(now)
}

func (b *batches) start(now time.Time, cancel context.CancelCauseFunc) *run {
	batch := b.waiting[0]
	batch.run = &run{LeasedMessage: batch.left[0], batch: batch, startedAt: now, cancel: cancel}
	b.waiting, batch.left = b.waiting[1:], batch.left[1:]
	b.running++
	return batch.run
}

// finish records a handler's outcome. The outcome of a stuck handler is discarded.
func (b *batches) finish(run *run, outcome *contract.Settlement, now time.Time) {
	batch := run.batch
	if batch.run != run {
		i := slices.Index(b.stuck, run)
		b.stuck = slices.Delete(b.stuck, i, i+1)
		return
	}
	batch.run, batch.renewedAt = nil, now
	b.running--
	// If the session deadline stopped the handler, release the message instead of failing it, because a broker outage
	// must not count as a failed attempt.
	if run.stopped && (outcome.Action == contract.Settlement_RETRY || outcome.Action == contract.Settlement_DEAD_LETTER) {
		outcome = &contract.Settlement{Lease: run.Lease, Action: contract.Settlement_RELEASE}
	}
	b.settle(batch, outcome)
	if len(batch.left) > 0 {
		b.queue(batch, now)
	}
}

// tick renews leases and stops handlers that have passed their deadline.
func (b *batches) tick(now time.Time) {
	for _, batch := range b.byToken {
		switch current, run := batch.current(), batch.run; {
		case current == nil:
		case run != nil && now.Sub(run.startedAt) >= b.handlerTimeout:
			b.warnings.add(warnTimedOut, current, now)
			reason := fmt.Errorf("%w of %d ms", ErrHandlerTimeout, b.handlerTimeout.Milliseconds())
			b.abandon(batch, settlementOf(current, reason), ErrHandlerTimeout)
		case run != nil && !run.stopped && b.isOverdue(now):
			b.warnings.add(warnCutOff, current, now)
			run.stopped = true
			run.cancel(ErrLeaseLost)
		case b.connected && now.Sub(batch.renewedAt) >= batch.lease/3:
			b.renew(batch, now)
		}
	}
	// Release the waiting batches if stuck handlers leave no free slot. The node sent these batches before it was
	// notified of the stuck handlers.
	if len(b.stuck) > 0 && b.running+len(b.stuck) >= b.concurrency {
		b.releaseWaiting()
	}
}

// isUrgent returns whether the worker holds unexpired leases on unfinished work, and so must reconnect quickly.
func (b *batches) isUrgent(now time.Time) bool {
	if now.Before(b.deadline) {
		for _, batch := range b.byToken {
			if batch.isAtRisk() {
				return true
			}
		}
	}
	return false
}

// mustMove returns whether the worker must try another node, because the current node is not extending the session
// deadline.
func (b *batches) mustMove(now time.Time) bool {
	return b.isOverdue(now.Add(moveBefore)) && now.Sub(b.openedAt) >= moveAttempt && b.isUrgent(now)
}

func (b *batches) isOverdue(now time.Time) bool {
	return !b.deadline.IsZero() && !now.Before(b.deadline)
}

// drain releases all messages that have not been passed to a handler, including any that arrive later.
func (b *batches) drain() {
	b.draining = true
	b.releaseWaiting()
}

func (b *batches) hasUnsent() bool {
	return len(b.unsent) > 0 || len(b.stuck) != b.sentStuck || b.draining != b.sentDrain
}

// nextFrame returns a frame with the updates not yet sent on the current stream.
func (b *batches) nextFrame() *contract.ConsumeRequest {
	count := min(len(b.unsent), frameSettlements)
	frame := &contract.ConsumeRequest{Drain: b.draining, Settlements: make([]*contract.Settlement, count)}
	if len(b.stuck) != b.sentStuck {
		frame.StuckHandlers = new(int32(len(b.stuck)))
	}
	for i, next := range b.unsent[:count] {
		next.sends++
		frame.Settlements[i] = next.Settlement
	}
	b.unsent, b.sentStuck, b.sentDrain = b.unsent[count:], len(b.stuck), b.draining
	return frame
}

// resume returns the held leases to report when opening a new stream, and marks all unconfirmed settlements for
// resending.
func (b *batches) resume(now time.Time) (held []*contract.Lease) {
	b.unsent, b.openedAt, b.sentStuck, b.sentDrain = nil, now, 0, false
	for _, batch := range b.byToken {
		b.unsent = append(b.unsent, batch.unanswered...)
		if batch.lost {
			continue
		}
		for _, sent := range batch.unanswered {
			if sent.Action != contract.Settlement_START {
				held = append(held, sent.Lease)
			}
		}
		if batch.run != nil {
			held = append(held, batch.run.Lease)
		}
		for _, message := range batch.left {
			held = append(held, message.Lease)
		}
		if batch.current() != nil {
			b.renew(batch, now) // the last renewal may not have arrived
		}
	}
	return held
}

func (b *batches) renew(batch *batch, now time.Time) {
	batch.renewedAt = now
	b.unsent = append(b.unsent, &unanswered{Settlement: &contract.Settlement{Lease: batch.current(), Action: contract.Settlement_EXTEND}})
}

// abandon settles a message without waiting for its handler.
func (b *batches) abandon(batch *batch, settlement *contract.Settlement, cause error) {
	batch.run.cancel(cause)
	b.stuck = append(b.stuck, batch.run)
	batch.run = nil
	b.running--
	b.settle(batch, settlement)
}

func (b *batches) queue(batch *batch, now time.Time) {
	if b.draining || batch.lost {
		b.release(batch)
	} else if outcome := b.decline(batch.current(), now); outcome != nil {
		b.settle(batch, settlementOf(batch.current(), outcome))
	} else {
		b.waiting = append(b.waiting, batch)
	}
}

// decline returns an outcome if the message's timed-out handler is still running, so that one message cannot occupy
// every handler.
func (b *batches) decline(lease *contract.Lease, now time.Time) error {
	for _, run := range b.stuck {
		switch {
		case run.Lease.Subject != lease.Subject || run.Lease.Id != lease.Id:
		case b.isHung(run, now):
			return errStillStuck
		case now.Sub(run.startedAt) >= b.handlerTimeout:
			return Release(postponement)
		}
	}
	return nil
}

// allHung returns whether every handler has outlasted its timeout and the grace period.
func (b *batches) allHung(now time.Time) bool {
	return len(b.stuck) >= b.concurrency && !slices.ContainsFunc(b.stuck, func(r *run) bool { return !b.isHung(r, now) })
}

func (b *batches) isHung(run *run, now time.Time) bool {
	return now.Sub(run.startedAt)-b.handlerTimeout >= b.grace
}

func (b *batches) releaseWaiting() {
	for _, batch := range b.waiting {
		b.release(batch)
	}
	b.waiting = nil
}

func (b *batches) release(batch *batch) {
	b.settle(batch, &contract.Settlement{Lease: batch.left[0].Lease, Action: contract.Settlement_RELEASE})
}

func (b *batches) settle(batch *batch, settlement *contract.Settlement) {
	sent := &unanswered{Settlement: settlement}
	batch.unanswered = append(batch.unanswered, sent)
	b.unsent = append(b.unsent, sent)
	if settlement.Action != contract.Settlement_ACK && settlement.Action != contract.Settlement_START {
		batch.left = nil
	}
}
