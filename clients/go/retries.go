package raftbroker

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
)

const (
	firstPause   = 100 * time.Millisecond
	longestPause = time.Second
	// attemptTimeout limits the duration of a single attempt, so that an unresponsive node cannot consume the whole
	// call timeout.
	attemptTimeout = 3 * time.Second
	// slowBytesPerSecond is the assumed minimum bandwidth, 2 Mbit/s. On a slower link, a large message needs several
	// attempts.
	slowBytesPerSecond = 256 << 10
	maxDoublings       = 10
)

// retries schedules the retries of a failed call or interrupted subscription. Each round tries every node once without
// delay, and the backoff between rounds increases.
type retries struct {
	nodes    *nodes
	failures int
	// absences counts the attempts that could not reach a node.
	absences int
	// timeouts counts the attempts that timed out.
	timeouts int
	// denials counts the attempts whose credential was rejected.
	denials  int
	pause    time.Duration
	giveUpAt time.Time
}

func newRetries(nodes *nodes) *retries {
	return &retries{nodes: nodes, pause: firstPause, giveUpAt: time.Now().Add(nodes.timeout)}
}

func (r *retries) left() time.Duration { return time.Until(r.giveUpAt) }

// allowance returns how long a node may take to respond to a request of this size. A slow link is indistinguishable
// from an unresponsive node, so the limit doubles after each attempt that times out.
func (r *retries) allowance(requestBytes int64) time.Duration {
	return (attemptTimeout + time.Duration(requestBytes)*time.Second/slowBytesPerSecond) << min(r.timeouts, maxDoublings)
}

// shouldFailFast returns whether to stop retrying because the client is closed or its addresses are probably wrong.
func (r *retries) shouldFailFast() bool {
	return r.nodes.closed.Load() || (!r.nodes.answered.Load() && r.absences == r.failures && r.absences >= r.nodes.count())
}

// wait returns nil when it is time for the next attempt, or the final error if no attempts remain.
func (r *retries) wait(ctx context.Context, failure *Error) error {
	pause := r.pauseAfter(failure)
	if ctx.Err() != nil || !r.mayRetry(failure) || r.shouldFailFast() || pause >= r.left() {
		return failure
	}
	select {
	case <-time.After(pause):
		return nil
	case <-ctx.Done():
		ended := *failure // the observer may still read the original
		ended.cause = ctx.Err()
		return &ended
	}
}

// mayRetry returns whether a failure that pauseAfter has counted is temporary. A rejected credential is retried once
// per connection, because it may have been replaced since it was read.
func (r *retries) mayRetry(failure *Error) bool {
	return failure.isTransient() || (failure.Code == codes.Unauthenticated && r.denials <= r.nodes.count())
}

// pauseAfter returns how long to wait after a transient failure.
func (r *retries) pauseAfter(failure *Error) time.Duration {
	if failure.Code == codes.Unauthenticated {
		r.denials++
	}
	if !failure.isOutage() {
		return failure.RetryAfter
	}
	r.failures++
	switch failure.Code {
	case codes.Unavailable:
		r.absences++
	case codes.DeadlineExceeded:
		r.timeouts++
	}
	if r.failures%r.nodes.count() != 0 {
		return 0
	}
	// Jitter prevents all clients of a failed node from retrying simultaneously.
	pause := r.pause/2 + rand.N(r.pause/2)
	r.pause = min(2*r.pause, longestPause)
	return pause
}
