package raftbroker

import (
	"context"
	"slices"

	"raftbroker.org/raftbroker/contract"
)

// frameSettlements fits the largest request of a node, even with the longest subjects and reasons.
const frameSettlements = 1000

// batches has the batches of a worker, from their arrival to the result of their last settlement. It decides which message may start,
// and which settlements must be sent.
type batches struct {
	byToken map[uint64]*batch
	// waiting has the batches that have messages left, and none in progress.
	waiting  []*batch
	unsent   []*contract.Settlement
	draining bool
}

type batch struct {
	left       []*contract.LeasedMessage
	unanswered []*contract.Settlement
	inProgress *contract.Lease
	// cancel ends the context of the last message that has started.
	cancel context.CancelCauseFunc
	// extension belongs to the message in progress. It has no result, so each new stream repeats it.
	extension *contract.Settlement
	lost      bool
}

func (b *batches) add(arrived *contract.Batch) {
	batch := &batch{left: arrived.GetMessages()}
	b.byToken[batch.left[0].GetLease().GetToken()] = batch
	b.queue(batch)
}

func (b *batches) queue(batch *batch) {
	if b.draining {
		b.release(batch)
	} else {
		b.waiting = append(b.waiting, batch)
	}
}

// lose starts no further message of a batch. One more settlement frees its slot at the node.
func (b *batches) lose(token uint64) {
	batch := b.byToken[token]
	if batch == nil {
		return
	}
	if batch.inProgress != nil {
		batch.cancel(ErrLeaseLost)
	} else if i := slices.Index(b.waiting, batch); i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
		b.release(batch)
	}
	batch.lost, batch.left = true, nil
}

// drain releases all messages that have not started, now and later, before their leases expire.
func (b *batches) drain() {
	for _, batch := range b.waiting {
		b.release(batch)
	}
	b.draining, b.waiting = true, nil
}

func (b *batches) start(cancel context.CancelCauseFunc) *contract.LeasedMessage {
	batch := b.waiting[0]
	message := batch.left[0]
	b.waiting, batch.left = b.waiting[1:], batch.left[1:]
	batch.inProgress, batch.cancel = message.GetLease(), cancel
	return message
}

func (b *batches) extend(extension *contract.Settlement) {
	if batch := b.byToken[extension.Lease.GetToken()]; batch != nil && !batch.lost && batch.inProgress == extension.Lease {
		batch.extension = extension
		b.unsent = append(b.unsent, extension)
	}
}

func (b *batches) finish(settlement *contract.Settlement) {
	batch := b.byToken[settlement.Lease.GetToken()]
	batch.inProgress, batch.extension = nil, nil
	b.settle(batch, settlement)
	if len(batch.left) > 0 {
		b.queue(batch)
	}
}

func (b *batches) answer(result *contract.SettleResult) {
	batch := b.byToken[result.GetToken()]
	if batch == nil {
		return
	}
	batch.unanswered = slices.DeleteFunc(batch.unanswered, func(s *contract.Settlement) bool { return s.Lease.GetId() == result.GetId() })
	if len(batch.unanswered) == 0 && batch.inProgress == nil && len(batch.left) == 0 {
		delete(b.byToken, result.GetToken())
	}
}

func (b *batches) nextFrame() (frame []*contract.Settlement) {
	count := min(len(b.unsent), frameSettlements)
	frame, b.unsent = b.unsent[:count], b.unsent[count:]
	return frame
}

// resume returns the leases that a new stream must state, and makes all unanswered settlements unsent.
func (b *batches) resume() (held []*contract.Lease) {
	b.unsent = nil
	for _, batch := range b.byToken {
		b.unsent = append(b.unsent, batch.unanswered...)
		if batch.lost {
			continue
		}
		for _, settlement := range batch.unanswered {
			held = append(held, settlement.Lease)
		}
		if batch.inProgress != nil {
			held = append(held, batch.inProgress)
		}
		for _, message := range batch.left {
			held = append(held, message.GetLease())
		}
		if batch.extension != nil {
			b.unsent = append(b.unsent, batch.extension)
		}
	}
	return held
}

func (b *batches) release(batch *batch) {
	b.settle(batch, &contract.Settlement{Lease: batch.left[0].GetLease(), Action: contract.Settlement_RELEASE})
}

func (b *batches) settle(batch *batch, settlement *contract.Settlement) {
	batch.unanswered = append(batch.unanswered, settlement)
	b.unsent = append(b.unsent, settlement)
	if settlement.Action != contract.Settlement_ACK {
		batch.left = nil
	}
}
