package raftbroker

import (
	"context"
	"slices"

	"raftbroker.org/raftbroker/contract"
)

// frameSettlements fits the largest request of a node, even with the longest subjects and reasons.
const frameSettlements = 1000

// runs has the runs of a worker, from their arrival to the result of their last settlement. It decides which message may start,
// and which settlements must be sent.
type runs struct {
	byToken map[uint64]*run
	// waiting has the runs that have messages left, and none in progress.
	waiting  []*run
	unsent   []*contract.Settlement
	draining bool
}

type run struct {
	left       []*contract.LeasedMessage
	unanswered []*contract.Settlement
	inProgress *contract.Lease
	// cancel ends the context of the last message that has started.
	cancel context.CancelCauseFunc
	// extension belongs to the message in progress. It has no result, so each new stream repeats it.
	extension *contract.Settlement
	lost      bool
}

func (r *runs) add(arrived *contract.Run) {
	run := &run{left: arrived.GetMessages()}
	r.byToken[run.left[0].GetLease().GetToken()] = run
	r.queue(run)
}

func (r *runs) queue(run *run) {
	if r.draining {
		r.release(run)
	} else {
		r.waiting = append(r.waiting, run)
	}
}

// lose starts no further message of a run. One more settlement frees its slot at the node.
func (r *runs) lose(token uint64) {
	run := r.byToken[token]
	if run == nil {
		return
	}
	if run.inProgress != nil {
		run.cancel(ErrLeaseLost)
	} else if i := slices.Index(r.waiting, run); i >= 0 {
		r.waiting = slices.Delete(r.waiting, i, i+1)
		r.release(run)
	}
	run.lost, run.left = true, nil
}

// drain releases all messages that have not started, now and later, before their leases expire.
func (r *runs) drain() {
	for _, run := range r.waiting {
		r.release(run)
	}
	r.draining, r.waiting = true, nil
}

func (r *runs) start(cancel context.CancelCauseFunc) *contract.LeasedMessage {
	run := r.waiting[0]
	message := run.left[0]
	r.waiting, run.left = r.waiting[1:], run.left[1:]
	run.inProgress, run.cancel = message.GetLease(), cancel
	return message
}

func (r *runs) extend(extension *contract.Settlement) {
	if run := r.byToken[extension.Lease.GetToken()]; run != nil && !run.lost && run.inProgress == extension.Lease {
		run.extension = extension
		r.unsent = append(r.unsent, extension)
	}
}

func (r *runs) finish(settlement *contract.Settlement) {
	run := r.byToken[settlement.Lease.GetToken()]
	run.inProgress, run.extension = nil, nil
	r.settle(run, settlement)
	if len(run.left) > 0 {
		r.queue(run)
	}
}

func (r *runs) answer(result *contract.SettleResult) {
	run := r.byToken[result.GetToken()]
	if run == nil {
		return
	}
	run.unanswered = slices.DeleteFunc(run.unanswered, func(s *contract.Settlement) bool { return s.Lease.GetId() == result.GetId() })
	if len(run.unanswered) == 0 && run.inProgress == nil && len(run.left) == 0 {
		delete(r.byToken, result.GetToken())
	}
}

func (r *runs) nextFrame() (frame []*contract.Settlement) {
	count := min(len(r.unsent), frameSettlements)
	frame, r.unsent = r.unsent[:count], r.unsent[count:]
	return frame
}

// resume returns the leases that a new stream must state, and makes all unanswered settlements unsent.
func (r *runs) resume() (held []*contract.Lease) {
	r.unsent = nil
	for _, run := range r.byToken {
		r.unsent = append(r.unsent, run.unanswered...)
		if run.lost {
			continue
		}
		for _, settlement := range run.unanswered {
			held = append(held, settlement.Lease)
		}
		if run.inProgress != nil {
			held = append(held, run.inProgress)
		}
		for _, message := range run.left {
			held = append(held, message.GetLease())
		}
		if run.extension != nil {
			r.unsent = append(r.unsent, run.extension)
		}
	}
	return held
}

func (r *runs) release(run *run) {
	r.settle(run, &contract.Settlement{Lease: run.left[0].GetLease(), Action: contract.Settlement_RELEASE})
}

func (r *runs) settle(run *run, settlement *contract.Settlement) {
	run.unanswered = append(run.unanswered, settlement)
	r.unsent = append(r.unsent, settlement)
	if settlement.Action != contract.Settlement_DONE {
		run.left = nil
	}
}
