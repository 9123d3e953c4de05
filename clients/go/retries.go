package raftbroker

import (
	"context"
	"math/rand/v2"
	"time"
)

const (
	// patience is how long a call, or a subscription that has lost its node, searches for a node that can serve it.
	patience     = 30 * time.Second
	firstPause   = 100 * time.Millisecond
	longestPause = time.Second
)

// retries decides when a failed call, or a subscription after a break, tries again. A round tries each node once, without a
// pause. The pauses between rounds grow.
type retries struct {
	nodes    int
	failures int
	pause    time.Duration
	giveUpAt time.Time
}

func newRetries(nodes int) *retries {
	return &retries{nodes: nodes, pause: firstPause, giveUpAt: time.Now().Add(patience)}
}

// wait returns nil when it is time for the next attempt, or the final error if there is none.
func (r *retries) wait(ctx context.Context, failure *Error) error {
	if ctx.Err() != nil {
		failure.cause = ctx.Err()
		return failure
	}
	if !failure.isTransient() || time.Now().After(r.giveUpAt) {
		return failure
	}
	select {
	case <-time.After(r.pauseAfter(failure)):
		return nil
	case <-ctx.Done():
		failure.cause = ctx.Err()
		return failure
	}
}

// pauseAfter returns how long to wait after a failure that may pass.
func (r *retries) pauseAfter(failure *Error) time.Duration {
	if !failure.isOutage() {
		return failure.RetryAfter
	}
	r.failures++
	if r.failures%r.nodes != 0 {
		return 0
	}
	// The random part prevents all clients of a failed node from trying again at the same moment.
	pause := r.pause/2 + rand.N(r.pause/2)
	r.pause = min(2*r.pause, longestPause)
	return pause
}
