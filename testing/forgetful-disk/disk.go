package main

import (
	"fmt"
	"math/rand/v2"
	"path"
	"sync"
	"syscall"
	"time"
)

// A disk is a tree of files and directories. Each has two versions: the content that programs see, and the persisted
// content. A disk is independent of FUSE and is safe for concurrent use.
//
// A power failure loses what ext4 (data=ordered, the default) or XFS could lose:
//
//   - Names, and sizes that were set explicitly, go through a journal. A failure keeps the beginning of the journal: at least
//     what was fsynced, at most all of it. A change never survives without the changes before it.
//   - An fsync of a directory keeps its names. An fsync of a file keeps its data, its size and its own names; an fdatasync keeps
//     its data, its size and its creation, but may lose a later rename (ext4: i_sync_tid and i_datasync_tid).
//   - Data that was not fsynced is stored or lost page by page, in any order, and independently of the journal: a file may have
//     its new name and none of its data. In place of a lost page there is the old one. Where the file had grown, there are zeros,
//     or the file ends earlier.
//   - What was fsynced stays. A page is stored whole or not at all, and never holds data of another file.
//
// Sources: Pillai et al., "All File Systems Are Not Created Equal: On the Complexity of Crafting Crash-Consistent
// Applications", OSDI 2014; Linux, fs/ext4/fsync.c, fs/ext4/inode.c and fs/xfs/xfs_file.c.
type disk struct {
	mu      sync.Mutex
	random  *rand.Rand
	root    *node
	created uint64 // total number of nodes created

	journal   []change // not stored yet, oldest first
	committed int      // total changes persisted: the position of the first journal entry

	fsyncs   int           // since power-on
	trap     *trap         // nil if none is set
	powerOff chan struct{} // closed when the power fails
	lost     []string      // report of the last failure, one line each
}

// A node is a file or a directory.
type node struct {
	ino      uint64
	mode     uint32 // including the type
	uid, gid uint32
	modified time.Time // owners, modes and times are never lost, to keep this short

	parent *node // parent and name: the newest of its names
	name   string
	links  int // number of names that programs see

	seen   content
	stored content
	dirty  map[int]bool // pages that were written and not stored

	// The journal positions up to which an fsync and an fdatasync of this node must persist.
	fsyncs, fdatasyncs int
}

// A change is persisted atomically. For example, a rename removes one name and sets another.
type change struct {
	what    string
	names   []entry
	resized *node
	size    int64
}

// An entry sets a name in a directory, or removes it if node is nil.
type entry struct {
	directory *node
	name      string
	node      *node
}

func newDisk(seed uint64) *disk {
	d := &disk{random: rand.New(rand.NewPCG(seed, 0)), powerOff: make(chan struct{})}
	d.root = d.newNode(syscall.S_IFDIR | 0o755)
	d.root.links = 1
	return d
}

func (d *disk) newNode(mode uint32) *node {
	d.created++
	n := &node{ino: d.created, mode: mode, modified: time.Now(), dirty: map[int]bool{}}
	if n.isDirectory() {
		n.seen.names = map[string]*node{}
		n.stored.names = map[string]*node{}
	}
	return n
}

func (n *node) isDirectory() bool { return n.mode&syscall.S_IFMT == syscall.S_IFDIR }

func (n *node) path() string {
	if n.parent == nil {
		return "/"
	}
	return path.Join(n.parent.path(), n.name)
}

// File system operations. The caller holds d.mu, and the power is on.

func (d *disk) create(directory *node, name string, mode uint32) (*node, syscall.Errno) {
	if directory.seen.names[name] != nil {
		return nil, syscall.EEXIST
	}
	n := d.newNode(mode)
	d.log("create "+path.Join(directory.path(), name), entry{directory, name, n})
	n.fdatasyncs = n.fsyncs
	return n, 0
}

func (d *disk) link(n *node, directory *node, name string) syscall.Errno {
	if directory.seen.names[name] != nil {
		return syscall.EEXIST
	}
	d.log("link "+n.path()+" to "+path.Join(directory.path(), name), entry{directory, name, n})
	return 0
}

func (d *disk) remove(directory *node, name string) syscall.Errno {
	n := directory.seen.names[name]
	if n == nil {
		return syscall.ENOENT
	}
	if len(n.seen.names) > 0 {
		return syscall.ENOTEMPTY
	}
	d.log("remove "+path.Join(directory.path(), name), entry{directory, name, nil})
	return 0
}

func (d *disk) rename(from *node, oldName string, to *node, newName string) syscall.Errno {
	n, replaced := from.seen.names[oldName], to.seen.names[newName]
	switch {
	case n == nil:
		return syscall.ENOENT
	case n == replaced:
		return 0
	case replaced != nil && len(replaced.seen.names) > 0:
		return syscall.ENOTEMPTY
	}
	d.log("rename "+path.Join(from.path(), oldName)+" to "+path.Join(to.path(), newName),
		entry{from, oldName, nil}, entry{to, newName, n})
	return 0
}

// log changes names as programs see them, and appends the change to the journal.
func (d *disk) log(what string, names ...entry) {
	d.journal = append(d.journal, change{what: what, names: names})
	end := d.committed + len(d.journal)
	for _, e := range names {
		if before := e.directory.seen.names[e.name]; before != nil {
			before.links--
			before.fsyncs = end
		}
		e.directory.seen.set(e.name, e.node)
		e.directory.fsyncs = end
		e.directory.modified = time.Now()
		if e.node != nil {
			e.node.links++
			e.node.fsyncs = end
			e.node.parent, e.node.name = e.directory, e.name
		}
	}
}

func (d *disk) resize(n *node, size int64) {
	if size == n.seen.size {
		return
	}
	d.journal = append(d.journal, change{what: fmt.Sprintf("resize %s to %d", n.path(), size), resized: n, size: size})
	n.fsyncs = d.committed + len(d.journal)
	n.fdatasyncs = n.fsyncs
	n.modified = time.Now()
	n.seen.resize(size)
	for i := range n.dirty {
		if i >= len(n.seen.pages) {
			delete(n.dirty, i)
		}
	}
}

// One in writesPerFlush page writes is persisted immediately, as kernel writeback might do. The persisted page may
// therefore be a version that has since been overwritten.
const writesPerFlush = 16

func (d *disk) write(n *node, data []byte, offset int64) {
	n.seen.size = max(n.seen.size, offset+int64(len(data)))
	for len(data) > 0 {
		i, from := int(offset/pageSize), offset%pageSize
		p := n.seen.page(i)
		if p == nil || p == n.stored.page(i) { // a stored page must not change
			p = p.copy()
			n.seen.setPage(i, p)
		}
		written := copy(p[from:], data)
		data, offset = data[written:], offset+int64(written)
		n.dirty[i] = true
		if n.fdatasyncs <= d.committed && d.random.IntN(writesPerFlush) == 0 {
			n.store(i)
		}
	}
	n.modified = time.Now()
}

// store persists a page and extends the persisted file size to cover it.
func (n *node) store(i int) {
	n.stored.setPage(i, n.seen.pages[i])
	n.stored.size = max(n.stored.size, min(n.seen.size, int64(i+1)*pageSize))
	delete(n.dirty, i)
}

// fsync persists a node. If it triggers the trap, the power fails instead.
func (d *disk) fsync(n *node, dataOnly bool) {
	d.fsyncs++
	if d.trap != nil && d.trap.path.MatchString(n.path()) {
		if d.trap.left--; d.trap.left == 0 {
			d.fail("during an fsync of " + n.path())
			return
		}
	}
	if dataOnly {
		d.commit(n.fdatasyncs)
	} else {
		d.commit(n.fsyncs)
	}
	for i := range n.dirty {
		n.store(i)
	}
	n.stored.size = n.seen.size
}

// commit persists the journal up to a position.
func (d *disk) commit(end int) {
	for ; d.committed < end; d.committed++ {
		c := d.journal[0]
		d.journal = d.journal[1:]
		for _, e := range c.names {
			e.directory.stored.set(e.name, e.node)
		}
		if c.resized != nil {
			c.resized.stored.resize(c.size)
		}
	}
}
