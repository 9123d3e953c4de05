// Command forgetful-disk mounts a file system that simulates power failures. A failure loses data that was not fsynced,
// as ext4 and XFS do; see the disk type for details. All data is in memory.
//
//	forgetful-disk DIRECTORY SEED
//
// The seed decides what a failure loses. Commands are lines of standard input:
//
//	cut              the power fails now
//	trap N PATTERN   the power fails during the Nth fsync from now on of a path that matches a regular expression
//	restore          mounts the disk again; kill the processes that used it first
//
// Standard output has a line "mounted" after each mount, "armed" after each trap and "off" after each power failure;
// standard error lists what was lost. At the end of its input the program unmounts the disk and exits.
package main

import (
	"bufio"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "forgetful-disk:", err)
		os.Exit(1)
	}
}

func run(arguments []string) error {
	if len(arguments) != 2 {
		return fmt.Errorf("usage: forgetful-disk DIRECTORY SEED")
	}
	seed, err := strconv.ParseUint(arguments[1], 10, 64)
	if err != nil {
		return err
	}
	d := newDisk(seed)
	m, err := d.mount(arguments[0])
	if err != nil {
		return err
	}
	defer func() { _ = m.end() }()
	d.report()

	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		command, rest, _ := strings.Cut(input.Text(), " ")
		switch command {
		case "cut":
			d.cut()
		case "trap":
			t, err := parseTrap(rest)
			if err != nil {
				return err
			}
			d.arm(t)
		case "restore":
			if err := m.end(); err != nil {
				return err
			}
			d.restore()
			if m, err = d.mount(arguments[0]); err != nil {
				return err
			}
			d.report()
		default:
			return fmt.Errorf("there is no command %q", command)
		}
	}
	return input.Err()
}

func parseTrap(text string) (*trap, error) {
	count, pattern, _ := strings.Cut(text, " ")
	n, err := strconv.Atoi(count)
	if err != nil {
		return nil, err
	}
	path, err := regexp.Compile(pattern)
	return &trap{path: path, left: n}, err
}

// arm sets a trap and prints that it is set. It holds the lock, so that no fsync comes between the two.
func (d *disk) arm(t *trap) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trap = t
	fmt.Println("armed")
}

// report prints that the disk is mounted and, when the power has failed, that it is off.
func (d *disk) report() {
	fmt.Println("mounted")
	off := d.powerOff
	go func() {
		<-off
		fmt.Fprintln(os.Stderr, strings.Join(d.losses(), "\n"))
		fmt.Println("off")
	}()
}
