package raftbroker

import (
	"log/slog"
	"time"

	"raftbroker.org/raftbroker/contract"
)

const (
	warnTimedOut   = "the handler timed out, so the attempt failed; make the handler faster, or raise HandlerTimeout"
	warnLost       = "the lease was lost, so the message may be processed again unless it was already settled; if no leader changed, look for pauses of this process or its network, or raise the group's lease"
	warnCutOff     = "no node confirmed the lease in time, so the handler must stop; check the network and the cluster"
	warnRollback   = "history was rolled back, so messages that this subscriber received are lost"
	warnHeadBehind = "the subject's head is below this subscriber's position, so messages up to that position are skipped; subscribe again if the cluster was replaced"

	linesPerWindow = 10
	warningWindow  = 10 * time.Second
)

// warnings logs the messages that a worker had to abandon. Thousands may be lost at once, so logging is rate-limited;
// the next log line reports the number of suppressed warnings.
type warnings struct {
	group             string
	windowBegan       time.Time
	lines, suppressed int
}

func (w *warnings) add(problem string, lease *contract.Lease, now time.Time, more ...any) {
	if now.Sub(w.windowBegan) >= warningWindow {
		w.windowBegan, w.lines = now, 0
	}
	if w.lines == linesPerWindow {
		w.suppressed++
		return
	}
	if w.suppressed > 0 {
		more = append(more, "suppressed", w.suppressed)
	}
	w.lines, w.suppressed = w.lines+1, 0
	slog.Warn(problem, append([]any{"group", w.group, "subject", lease.Subject, "id", lease.Id}, more...)...)
}
