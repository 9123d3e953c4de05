package main

import (
	"context"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// A mount exposes a disk to programs until the power fails.
//
// After a power failure, every call blocks until its process is killed. An error would let the process do things that
// no process does on a machine without power: log the error, or tell other machines.
type mount struct {
	disk      *disk
	directory string
	powerOff  <-chan struct{} // closed when the power fails
	ended     chan struct{}   // closed when calls must not wait any longer
}

func (d *disk) mount(directory string) (*mount, error) {
	m := &mount{disk: d, directory: directory, powerOff: d.powerOff, ended: make(chan struct{})}
	forever := 365 * 24 * time.Hour // the kernel may cache everything: all changes go through it
	_, err := fs.Mount(directory, &inode{mount: m, node: d.root}, &fs.Options{
		EntryTimeout:             &forever,
		AttrTimeout:              &forever,
		NegativeTimeout:          &forever,
		NullPermissions:          true,
		RootStableAttr:           &fs.StableAttr{Ino: d.root.ino},
		FsName:                   "forgetful-disk",
		Name:                     "forgetful-disk",
		MaxWrite:                 1 << 20,
		DirectMountStrict:        true,
		AllowOther:               true, // a node may run with its own group ID
		DisableXAttrs:            true,
		ExplicitDataCacheControl: true,
	})
	return m, err
}

// end unmounts the disk even if programs still use it.
func (m *mount) end() error {
	err := syscall.Unmount(m.directory, syscall.MNT_DETACH)
	if err == nil {
		close(m.ended)
	}
	return err
}

// An inode is the kernel's handle of a node. The kernel handles file locks itself.
type inode struct {
	fs.Inode
	mount *mount
	node  *node
}

// run performs an operation if the power is on.
func (i *inode) run(ctx context.Context, operation func(*disk) syscall.Errno) syscall.Errno {
	d := i.mount.disk
	d.mu.Lock()
	var errno syscall.Errno
	if !isClosed(i.mount.powerOff) {
		errno = operation(d)
	}
	off := isClosed(i.mount.powerOff) // perhaps because of this operation
	d.mu.Unlock()
	if !off {
		return errno
	}
	select {
	case <-ctx.Done(): // killed
		return syscall.EINTR
	case <-i.mount.ended:
		return syscall.EIO
	}
}

// child returns the handle of a node below this one, and fills in the node's attributes.
func (i *inode) child(ctx context.Context, n *node, out *fuse.EntryOut) *fs.Inode {
	n.describe(&out.Attr)
	return i.NewInode(ctx, &inode{mount: i.mount, node: n}, fs.StableAttr{Mode: n.mode & syscall.S_IFMT, Ino: n.ino})
}

func (n *node) describe(out *fuse.Attr) {
	out.Ino = n.ino
	out.Mode = n.mode
	out.Nlink = uint32(n.links)
	out.Uid, out.Gid = n.uid, n.gid
	out.Size = uint64(n.seen.size)
	out.Blksize = pageSize
	out.Blocks = (out.Size + pageSize - 1) / pageSize * (pageSize / 512)
	out.SetTimes(&n.modified, &n.modified, &n.modified)
}

func (i *inode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (found *fs.Inode, errno syscall.Errno) {
	errno = i.run(ctx, func(*disk) syscall.Errno {
		n := i.node.seen.names[name]
		if n == nil {
			return syscall.ENOENT
		}
		found = i.child(ctx, n, out)
		return 0
	})
	return found, errno
}

func (i *inode) Getattr(ctx context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	return i.run(ctx, func(*disk) syscall.Errno {
		i.node.describe(&out.Attr)
		return 0
	})
}

func (i *inode) Setattr(ctx context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	return i.run(ctx, func(d *disk) syscall.Errno {
		if size, ok := in.GetSize(); ok {
			d.resize(i.node, int64(size))
		}
		if mode, ok := in.GetMode(); ok {
			i.node.mode = i.node.mode&syscall.S_IFMT | mode&^syscall.S_IFMT
		}
		if uid, ok := in.GetUID(); ok {
			i.node.uid = uid
		}
		if gid, ok := in.GetGID(); ok {
			i.node.gid = gid
		}
		if modified, ok := in.GetMTime(); ok {
			i.node.modified = modified
		}
		i.node.describe(&out.Attr)
		return 0
	})
}

func (i *inode) create(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (made *fs.Inode, errno syscall.Errno) {
	errno = i.run(ctx, func(d *disk) syscall.Errno {
		n, errno := d.create(i.node, name, mode)
		if errno == 0 {
			made = i.child(ctx, n, out)
		}
		return errno
	})
	return made, errno
}

func (i *inode) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return i.create(ctx, name, syscall.S_IFDIR|mode, out)
}

func (i *inode) Create(ctx context.Context, name string, _ uint32, mode uint32, out *fuse.EntryOut) (
	*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	made, errno := i.create(ctx, name, syscall.S_IFREG|mode, out)
	return made, nil, openFlags, errno
}

// The kernel may cache data after a file is closed, and need not report the close.
const openFlags = fuse.FOPEN_KEEP_CACHE | fuse.FOPEN_NOFLUSH

func (i *inode) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, openFlags, 0
}

func (i *inode) Link(ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (linked *fs.Inode, errno syscall.Errno) {
	errno = i.run(ctx, func(d *disk) syscall.Errno {
		n := target.(*inode).node
		errno := d.link(n, i.node, name)
		if errno == 0 {
			linked = i.child(ctx, n, out)
		}
		return errno
	})
	return linked, errno
}

func (i *inode) Unlink(ctx context.Context, name string) syscall.Errno {
	return i.run(ctx, func(d *disk) syscall.Errno { return d.remove(i.node, name) })
}

func (i *inode) Rmdir(ctx context.Context, name string) syscall.Errno {
	return i.Unlink(ctx, name)
}

func (i *inode) Rename(ctx context.Context, name string, to fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	if flags != 0 {
		return syscall.EINVAL
	}
	return i.run(ctx, func(d *disk) syscall.Errno { return d.rename(i.node, name, to.(*inode).node, newName) })
}

func (i *inode) Readdir(ctx context.Context) (names fs.DirStream, errno syscall.Errno) {
	errno = i.run(ctx, func(*disk) syscall.Errno {
		var entries []fuse.DirEntry
		for _, name := range sortedKeys(i.node.seen.names) {
			n := i.node.seen.names[name]
			entries = append(entries, fuse.DirEntry{Name: name, Ino: n.ino, Mode: n.mode})
		}
		names = fs.NewListDirStream(entries)
		return 0
	})
	return names, errno
}

func (i *inode) Read(ctx context.Context, _ fs.FileHandle, buffer []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	length := 0
	errno := i.run(ctx, func(*disk) syscall.Errno {
		length = i.node.seen.read(buffer, offset)
		return 0
	})
	return fuse.ReadResultData(buffer[:length]), errno
}

func (i *inode) Write(ctx context.Context, _ fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	errno := i.run(ctx, func(d *disk) syscall.Errno {
		d.write(i.node, data, offset)
		return 0
	})
	return uint32(len(data)), errno
}

// Allocate grows a file. Reserving space beyond the end of the file is a no-op, because space is unlimited.
func (i *inode) Allocate(ctx context.Context, _ fs.FileHandle, offset, size uint64, mode uint32) syscall.Errno {
	const keepSize = 1
	return i.run(ctx, func(d *disk) syscall.Errno {
		switch mode {
		case keepSize:
		case 0:
			d.resize(i.node, max(i.node.seen.size, int64(offset+size)))
		default:
			return syscall.EOPNOTSUPP
		}
		return 0
	})
}

func (i *inode) Fsync(ctx context.Context, _ fs.FileHandle, flags uint32) syscall.Errno {
	const dataOnly = 1
	return i.run(ctx, func(d *disk) syscall.Errno {
		d.fsync(i.node, flags&dataOnly != 0)
		return 0
	})
}

// Statfs reports an empty disk of 64 GiB.
func (i *inode) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	const blocks = 64 << 30 / pageSize
	*out = fuse.StatfsOut{Blocks: blocks, Bfree: blocks, Bavail: blocks, Files: blocks, Ffree: blocks, Bsize: pageSize, Frsize: pageSize, NameLen: 255}
	return 0
}
