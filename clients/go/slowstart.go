package raftbroker

import "time"

const (
	initialBytes   = 16 << 10
	unlimitedBytes = 1 << 40
	// The limit also doubles after stallInterval without a result, which an unavailable shard delays.
	stallInterval        = 250 * time.Millisecond
	longestStallInterval = 4 * time.Second
)

// slowStart limits the bytes in flight after a broken stream, so that results arrive before a proxy can end the next
// stream too. As in TCP (RFC 5681), the limit doubles with each round trip. Rejected messages are counted separately,
// because they may be rejected again.
type slowStart struct {
	limit, firstAttemptBytes, retryBytes, sentBytes int64
	widenedAt                                       time.Time
	stall                                           time.Duration
	hasStalled                                      bool
}

// restart lowers the limit. A stream that broke after a stall may have sent too much too early, so the next stream
// waits longer.
func (s *slowStart) restart() {
	s.limit, s.stall = initialBytes, min(4*s.stall, longestStallInterval)
	if !s.hasStalled {
		s.stall = stallInterval
	}
}

func (s *slowStart) allows(message *Pending) bool {
	used := *s.counterOf(message)
	return used == 0 || used+message.bytes <= s.limit
}

func (s *slowStart) onSent(message *Pending) {
	*s.counterOf(message) += message.bytes
	s.sentBytes += message.bytes
}

// isExceeded returns whether a large message is in flight that the limit admits only alone.
func (s *slowStart) isExceeded() bool { return s.firstAttemptBytes > s.limit }

func (s *slowStart) onResult(message *Pending, now time.Time) {
	*s.counterOf(message) -= message.bytes
	s.limit, s.widenedAt = s.limit+message.bytes, now
}

func (s *slowStart) onTick(now time.Time) {
	if s.firstAttemptBytes+s.retryBytes == 0 {
		s.widenedAt = now
	} else if now.Sub(s.widenedAt) >= s.stall {
		s.hasStalled = s.hasStalled || 2*(s.firstAttemptBytes+s.retryBytes) > s.limit
		s.limit, s.widenedAt = min(2*s.limit, unlimitedBytes), now
	}
}

func (s *slowStart) counterOf(message *Pending) *int64 {
	if message.wasRejected {
		return &s.retryBytes
	}
	return &s.firstAttemptBytes
}
