package main

import (
	"fmt"
	"regexp"
	"slices"
)

// A trap makes the power fail during an fsync.
type trap struct {
	path *regexp.Regexp
	left int // matching fsyncs left until the failure
}

// cut triggers a power failure, unless the power is already off.
func (d *disk) cut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !isClosed(d.powerOff) {
		d.fail("between two calls")
	}
}

func (d *disk) losses() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lost
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

// fail switches the power off and decides what is lost. The caller holds d.mu.
func (d *disk) fail(when string) {
	d.lost = []string{fmt.Sprintf("power failed %s, after %d fsyncs", when, d.fsyncs)}
	d.commit(d.committed + d.random.IntN(len(d.journal)+1))
	for _, c := range d.journal {
		d.lost = append(d.lost, "lost: "+c.what)
	}
	for _, n := range d.storedNodes() {
		d.loseData(n)
	}
	d.trap = nil
	close(d.powerOff)
}

// loseData persists some of the pages that were written since the last fsync, and loses the others.
func (d *disk) loseData(n *node) {
	if len(n.dirty) == 0 && n.stored.size == n.seen.size {
		return
	}
	all, before := len(n.dirty), n.stored.size
	// Data written after a truncation depends on that truncation: until it is persisted, the blocks hold the old data.
	if n.fdatasyncs <= d.committed {
		for _, i := range d.chooseStored(sortedKeys(n.dirty)) {
			n.store(i)
		}
		if d.random.IntN(2) == 0 {
			n.stored.size = n.seen.size // a size can be stored before its data: zeros
		}
	}
	d.lost = append(d.lost, fmt.Sprintf("lost: %d of %d pages of %s, size %d (%d at the last fsync, %d before the failure)",
		len(n.dirty), all, n.path(), n.stored.size, before, n.seen.size))
}

// chooseStored returns the pages that are not lost: half of the time all but one. One missing page is the hardest to notice.
func (d *disk) chooseStored(pages []int) []int {
	if len(pages) > 0 && d.random.IntN(2) == 0 {
		missing := d.random.IntN(len(pages))
		return slices.Delete(pages, missing, missing+1)
	}
	chance := d.random.Float64()
	return slices.DeleteFunc(pages, func(int) bool { return d.random.Float64() > chance })
}

// restore switches the power on. From now on programs see the persisted state.
func (d *disk) restore() {
	d.committed += len(d.journal)
	d.journal = nil
	d.fsyncs = 0
	nodes := d.storedNodes()
	for _, n := range nodes {
		n.links = 0
		n.seen = n.stored.clone()
		n.dirty = map[int]bool{}
		n.fsyncs, n.fdatasyncs = 0, 0
	}
	d.root.links = 1
	for _, n := range nodes {
		for name, child := range n.seen.names {
			child.links++
			child.parent, child.name = n, name
		}
	}
	d.powerOff = make(chan struct{})
}

// storedNodes returns each node that has a persisted name, once, in a deterministic order.
func (d *disk) storedNodes() []*node {
	var found []*node
	known := map[*node]bool{}
	var visit func(*node)
	visit = func(n *node) {
		if known[n] {
			return
		}
		known[n] = true
		found = append(found, n)
		for _, name := range sortedKeys(n.stored.names) {
			visit(n.stored.names[name])
		}
	}
	visit(d.root)
	return found
}

func sortedKeys[K int | string, V any](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
