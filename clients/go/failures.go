package raftbroker

import (
	"fmt"
	"sync"
)

// unreadFailures counts the publish failures that the application has not read, in constant memory.
type unreadFailures struct {
	mutex sync.Mutex
	tally *tally
}

type tally struct {
	first error
	count int
}

func (u *unreadFailures) add(message *Pending) {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	if u.tally == nil || u.tally.count == 0 {
		u.tally = &tally{first: message.err}
	}
	u.tally.count++
	failure, isError := message.err.(*Error)
	if first, ok := u.tally.first.(*Error); ok && isError && failure.MayHaveHappened() {
		u.tally.first = first.withDoubt()
	}
	message.tally = u.tally
}

func (u *unreadFailures) read(message *Pending) {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	if message.tally != nil {
		message.tally.count--
		message.tally = nil
	}
}

// report returns an error if there are unread failures since the previous report.
func (u *unreadFailures) report() error {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	unread := u.tally
	u.tally = nil
	if unread == nil || unread.count == 0 {
		return nil
	}
	return fmt.Errorf("%d of the publisher's messages failed; first error: %w", unread.count, unread.first)
}
