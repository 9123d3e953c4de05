package main

import (
	"maps"
	"slices"
)

const pageSize = 4096

type page [pageSize]byte

// A content holds a directory's entries or a file's data.
type content struct {
	names map[string]*node // of a directory

	size  int64   // of a file
	pages []*page // missing pages read as zeros; shared pages are never modified
}

func (c *content) set(name string, n *node) {
	if n == nil {
		delete(c.names, name)
	} else {
		c.names[name] = n
	}
}

func (c *content) clone() content {
	return content{names: maps.Clone(c.names), size: c.size, pages: slices.Clone(c.pages)}
}

func (c *content) page(i int) *page {
	if i < len(c.pages) {
		return c.pages[i]
	}
	return nil
}

func (c *content) setPage(i int, p *page) {
	for len(c.pages) <= i {
		c.pages = append(c.pages, nil)
	}
	c.pages[i] = p
}

func (c *content) resize(size int64) {
	if size < c.size {
		c.pages = c.pages[:min(len(c.pages), int((size+pageSize-1)/pageSize))]
		last := int(size / pageSize)
		if p := c.page(last); p != nil {
			p = p.copy()
			clear(p[size%pageSize:]) // the file may grow again
			c.pages[last] = p
		}
	}
	c.size = size
}

// read fills the buffer up to the end of the file and returns the number of bytes read.
func (c *content) read(buffer []byte, offset int64) int {
	length := int(max(0, min(int64(len(buffer)), c.size-offset)))
	for done := 0; done < length; {
		at := offset + int64(done)
		rest := buffer[done:min(length, done+pageSize-int(at%pageSize))]
		if p := c.page(int(at / pageSize)); p != nil {
			copy(rest, p[at%pageSize:])
		} else {
			clear(rest)
		}
		done += len(rest)
	}
	return length
}

// copy returns a copy of the page. A nil page is treated as all zeros.
func (p *page) copy() *page {
	own := new(page)
	if p != nil {
		*own = *p
	}
	return own
}
