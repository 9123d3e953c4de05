package raftbroker

import (
	"testing"
	"time"
)

// Regression test: all processes restored from one snapshot generated the same keys.
func TestKeysContinueTheirSequenceUnlessTheClockJumps(t *testing.T) {
	for jump, continues := range map[time.Duration]bool{999 * time.Millisecond: true, time.Second: false, -time.Second: false} {
		var keys keyGenerator
		now := time.Now()

		before, after := keys.next(now), keys.next(now.Add(jump))

		if before == after || (before[:len(before)-1] == after[:len(after)-1]) != continues {
			t.Errorf("after %v, %q follows %q; want the same sequence: %t", jump, after, before, continues)
		}
	}
}
