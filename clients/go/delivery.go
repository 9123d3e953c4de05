package raftbroker

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"raftbroker.org/raftbroker/contract"
)

const longestDelay = 366 * 24 * time.Hour

// The [context.Cause] of a handler's context if the handler must stop, because another worker may get the message.
var (
	// ErrLeaseLost means that the lease is over, or that no node has confirmed it in time.
	ErrLeaseLost = errors.New("the lease is lost")
	// ErrHandlerTimeout means that the handler has reached the [HandlerTimeout].
	ErrHandlerTimeout = errors.New("the handler reached its timeout")
)

// Delivery is one attempt to process a message of a group.
type Delivery struct {
	Message
	// Attempt is 1 in the first attempt. Each failed attempt adds 1.
	Attempt int
	// LastFailure is why the previous attempt failed; empty in the first attempt.
	LastFailure string
}

func deliveryOf(leased *contract.LeasedMessage) Delivery {
	return Delivery{messageOf(leased.Message), int(leased.Lease.Attempt), leased.LastFailure}
}

// RetryAfter returns an error with which a handler chooses the delay of the retry, up to 366 days; 0: the group's backoff.
func RetryAfter(delay time.Duration, reason error) error {
	return outcome{contract.Settlement_RETRY, delay, reason}
}

// Release returns an error with which a handler gives its message back for a delay of up to 366 days, without counting an attempt.
func Release(delay time.Duration) error { return outcome{contract.Settlement_RELEASE, delay, nil} }

// DeadLetter returns an error with which a handler makes its message a dead letter, without further attempts.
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

// settlementOf converts what a handler has returned.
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
		// Nodes keep 256 characters, and protobuf refuses text that is not UTF-8.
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
