package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

const seeds = 2000

func (d *disk) mustCreate(t *testing.T, directory *node, name string, mode uint32) *node {
	t.Helper()
	n, errno := d.create(directory, name, mode)
	if errno != 0 {
		t.Fatalf("create %s: %v", name, errno)
	}
	return n
}

func (d *disk) file(t *testing.T, name string) *node {
	t.Helper()
	return d.mustCreate(t, d.root, name, syscall.S_IFREG|0o644)
}

// failAndRestore returns a file's content after a power failure, and whether the file still exists.
func (d *disk) failAndRestore(name string) (string, bool) {
	d.cut()
	d.restore()
	return d.content(name)
}

func (d *disk) content(name string) (string, bool) {
	n := d.root.seen.names[name]
	if n == nil {
		return "", false
	}
	buffer := make([]byte, n.seen.size)
	n.seen.read(buffer, 0)
	return string(buffer), true
}

// outcomes counts the results of a scenario over many seeds.
func outcomes(story func(d *disk) string) map[string]int {
	seen := map[string]int{}
	for seed := range uint64(seeds) {
		seen[story(newDisk(seed))]++
	}
	return seen
}

func expect(t *testing.T, seen map[string]int, expected ...string) {
	t.Helper()
	for _, outcome := range expected {
		if seen[outcome] < seeds/100 {
			t.Errorf("%q was the outcome %d times of %d", outcome, seen[outcome], seeds)
		}
		delete(seen, outcome)
	}
	for outcome, count := range seen {
		t.Errorf("%q must not happen, and did %d times", outcome, count)
	}
}

func show(content string, exists bool) string {
	if !exists {
		return "gone"
	}
	var runs strings.Builder // "a*4096 0*100"
	for len(content) > 0 {
		run := len(content) - len(strings.TrimLeft(content, content[:1]))
		fmt.Fprintf(&runs, "%s*%d ", strings.ReplaceAll(content[:1], "\x00", "0"), run)
		content = content[run:]
	}
	return strings.TrimSpace(runs.String())
}

func TestWhatIsNotFsyncedCanBeLost(t *testing.T) {
	expect(t, outcomes(func(d *disk) string {
		f := d.file(t, "f")
		d.fsync(f, true)
		d.write(f, bytes.Repeat([]byte("a"), pageSize+100), 0)
		return show(d.failAndRestore("f"))
	}),
		"", "a*4096", "a*4196", // the file ends before what did not arrive …
		"0*4196", "a*4096 0*100", "0*4096 a*100") // … or there are zeros
}

func TestNameThatIsNotFsyncedCanBeLost(t *testing.T) {
	expect(t, outcomes(func(d *disk) string {
		d.file(t, "f")
		return show(d.failAndRestore("f"))
	}), "gone", "")
}

func TestFsyncOfAFileKeepsItsNameAndDataOnly(t *testing.T) {
	expect(t, outcomes(func(d *disk) string {
		f := d.file(t, "f")
		d.write(f, []byte("aaa"), 0)
		d.fsync(f, true)
		d.file(t, "later")
		content := show(d.failAndRestore("f"))
		_, later := d.content("later")
		return fmt.Sprint(content, " ", later)
	}), "a*3 true", "a*3 false")
}

func TestRenameReplacesWholeOrNotAtAll(t *testing.T) {
	replace := func(sync func(d *disk, renamed *node)) func(d *disk) string {
		return func(d *disk) string {
			old, renamed := d.file(t, "f"), d.file(t, "f.tmp")
			d.write(old, []byte("old"), 0)
			d.write(renamed, []byte("nnn"), 0)
			d.fsync(old, false)
			d.fsync(renamed, false)
			d.rename(d.root, "f.tmp", d.root, "f")
			sync(d, renamed)
			return show(d.failAndRestore("f"))
		}
	}
	old, renamed := "o*1 l*1 d*1", "n*3"
	expect(t, outcomes(replace(func(*disk, *node) {})), old, renamed)
	expect(t, outcomes(replace(func(d *disk, f *node) { d.fsync(f, true) })), old, renamed)
	expect(t, outcomes(replace(func(d *disk, f *node) { d.fsync(f, false) })), renamed)
	expect(t, outcomes(replace(func(d *disk, _ *node) { d.fsync(d.root, false) })), renamed)
}

func TestNamesAreLostFromTheEnd(t *testing.T) {
	expect(t, outcomes(func(d *disk) string {
		for _, name := range []string{"a", "b", "c"} {
			d.file(t, name)
		}
		d.failAndRestore("")
		return strings.Join(sortedKeys(d.root.seen.names), "")
	}), "", "a", "ab", "abc")
}

func TestNewDataNeedsTheTruncationBeforeIt(t *testing.T) {
	expect(t, outcomes(func(d *disk) string {
		f := d.file(t, "f")
		d.write(f, []byte("old"), 0)
		d.fsync(f, false)
		d.resize(f, 0)
		d.write(f, []byte("nnnn"), 0)
		return show(d.failAndRestore("f"))
	}), "o*1 l*1 d*1", "", "n*4", "0*4")
}

func TestPowerCanFailDuringAnFsync(t *testing.T) {
	expect(t, outcomes(func(d *disk) string {
		f := d.file(t, "f")
		d.fsync(f, false)
		d.trap = &trap{path: regexp.MustCompile("^/f$"), left: 2}
		d.write(f, bytes.Repeat([]byte("a"), pageSize), 0)
		d.fsync(f, false)
		d.write(f, bytes.Repeat([]byte("b"), 2*pageSize), 0)
		d.fsync(f, false)
		if !isClosed(d.powerOff) {
			return "the power is still on"
		}
		d.restore()
		return show(d.content("f"))
	}), "a*4096", "b*4096", "a*4096 b*4096", "b*8192", "a*4096 0*4096", "b*4096 0*4096")
}

// Checks random operation sequences against a simple durability model.
func TestWhatWasFsyncedIsNeverLost(t *testing.T) {
	for seed := range uint64(seeds / 4) {
		d := newDisk(seed)
		random := rand.New(rand.NewPCG(seed, 1))
		files := make([]*file, 4)
		for i := range files {
			files[i] = &file{node: d.file(t, string(rune('a'+i))), versions: []string{""}}
			d.fsync(files[i].node, false)
		}
		for failure := range 3 {
			for range random.IntN(60) {
				files[random.IntN(len(files))].doSomething(d, random)
			}
			d.cut()
			d.restore()
			for i, f := range files {
				name := string(rune('a' + i))
				found, exists := d.content(name)
				if !exists || !f.allows(found) {
					t.Fatalf("seed %d, failure %d: %s cannot have become %s", seed, failure, name, show(found, exists))
				}
				f.versions = []string{found}
			}
		}
	}
}

// A file in the model, with every version since its last fsync.
type file struct {
	node     *node
	versions []string
}

func (f *file) doSomething(d *disk, random *rand.Rand) {
	now := f.versions[len(f.versions)-1]
	switch random.IntN(8) {
	case 0, 1:
		d.fsync(f.node, random.IntN(2) == 0)
		f.versions = []string{now}
		return
	case 2:
		size := random.IntN(4 * pageSize)
		d.resize(f.node, int64(size))
		now = (now + strings.Repeat("\x00", 4*pageSize))[:size]
	default:
		offset := random.IntN(3 * pageSize)
		data := strings.Repeat(string(rune('a'+random.IntN(26))), random.IntN(2*pageSize))
		d.write(f.node, []byte(data), int64(offset))
		if len(data) > 0 {
			before := (now + strings.Repeat("\x00", 5*pageSize))
			now = before[:offset] + data + before[offset+len(data):][:max(0, len(now)-offset-len(data))]
		}
	}
	f.versions = append(f.versions, now)
}

// allows reports whether each page matches some version since the last fsync. Zeros are allowed where a later operation
// truncated the page without rewriting it, or extended the file without filling it.
func (f *file) allows(found string) bool {
	for at := 0; at < len(found); at += pageSize {
		page := found[at:min(len(found), at+pageSize)]
		if !slices.ContainsFunc(f.versions, func(v string) bool {
			return slices.ContainsFunc(f.versions, func(other string) bool {
				end := min(len(v), len(other), at+len(page))
				kept := v[min(at, end):end]
				return strings.HasPrefix(page, kept) && strings.Trim(page[len(kept):], "\x00") == ""
			})
		}) {
			return false
		}
	}
	return slices.ContainsFunc(f.versions, func(v string) bool { return len(v) <= len(found) })
}
