package raftbroker

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"raftbroker.org/raftbroker/contract"
)

const longestDelay = 366 * 24 * time.Hour

// These errors are the [context.Cause] when a handler's context is cancelled because its message may be redelivered to
// another worker.
var (
	// ErrLeaseLost means that the lease has ended, or that no node has confirmed it in time.
	ErrLeaseLost = errors.New("the lease was lost")
	// ErrHandlerTimeout means that the handler has reached the [HandlerTimeout].
	ErrHandlerTimeout = errors.New("the handler reached its timeout")
)

// Delivery is one attempt to process a message from a consumer group.
type Delivery struct {
	Message
	// Attempt is the attempt number. It starts at 1 and increases with each failed attempt.
	Attempt int
	// LastFailure is the reason the previous attempt failed; empty on the first attempt.
	LastFailure string
}

func deliveryOf(leased *contract.LeasedMessage) Delivery {
	return Delivery{messageOf(leased.Message), int(leased.Lease.Attempt), leased.LastFailure}
}

// RetryAfter returns an error that a handler can return to retry after the given delay, up to 366 days. A delay of 0
// uses the group's backoff.
func RetryAfter(delay time.Duration, reason error) error {
	return outcome{contract.Settlement_RETRY, delay, reason}
}

// Release returns an error that a handler can return to release its message for redelivery after a delay of up to 366
// days, without counting an attempt.
func Release(delay time.Duration) error { return outcome{contract.Settlement_RELEASE, delay, nil} }

// DeadLetter returns an error that a handler can return to dead-letter its message without further attempts.
func DeadLetter(reason error) error { return outcome{contract.Settlement_DEAD_LETTER, 0, reason} }

type outcome struct {
	action contract.Settlement_Action
	delay  time.Duration
	reason error
}

func (o outcome) Error() string {
	if o.reason == nil {
		return strings.ToLower(o.action.String())
	}
	return o.reason.Error()
}

func (o outcome) Unwrap() error { return o.reason }

// settlementOf converts a handler's result to a settlement.
func settlementOf(lease *contract.Lease, err error) *contract.Settlement {
	if err == nil {
		return &contract.Settlement{Lease: lease, Action: contract.Settlement_ACK}
	}
	chosen, ok := errors.AsType[outcome](err)
	if !ok {
		chosen.action = contract.Settlement_RETRY
	}
	settlement := &contract.Settlement{
		Lease:  lease,
		Action: chosen.action,
		// Truncate and sanitize the reason, because nodes keep only 256 characters and protobuf rejects invalid UTF-8.
		Reason: strings.ToValidUTF8(fmt.Sprintf("%.256s", err.Error()), "?"),
	}
	millis := millisOf(min(max(chosen.delay, 0), longestDelay))
	if chosen.action == contract.Settlement_EXTEND {
		settlement.LeaseMillis = millis
	} else {
		settlement.DelayMillis = millis
	}
	return settlement
}

// millisOf rounds up to whole milliseconds.
func millisOf(duration time.Duration) int64 {
	if duration%time.Millisecond > 0 {
		return duration.Milliseconds() + 1
	}
	return duration.Milliseconds()
}
