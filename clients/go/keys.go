package raftbroker

import (
	"crypto/rand"
	"strconv"
	"sync"
	"time"
)

const keyPause = time.Second

// keyGenerator generates idempotency keys. The keys start with # and are sequential, which lets nodes store dozens of
// keys in one row. It is safe for concurrent use.
//
// Processes that are restored from one snapshot must not continue the same sequence, or nodes would drop their messages
// as duplicates. The random prefix is therefore drawn on first use, and again after a pause.
type keyGenerator struct {
	mutex  sync.Mutex
	prefix string
	count  int64
	usedAt time.Time
}

func (g *keyGenerator) next(now time.Time) string {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	if now.Sub(g.usedAt).Abs() >= keyPause {
		g.prefix = "#" + rand.Text() + "-"
	}
	g.usedAt = now.Round(0) // drops the monotonic reading, which excludes the time spent in a snapshot
	g.count++
	return g.prefix + strconv.FormatInt(g.count, 36)
}
