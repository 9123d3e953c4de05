package raftbroker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/connectivity"
)

const defaultTimeout = 30 * time.Second

// nodes are the nodes that a client knows. All calls use one node until it fails, then the next one. Only publishes go to the
// leader if a node names it.
type nodes struct {
	timeout time.Duration
	observe func(Event)
	// answered is whether any node has ever answered, which shows that the addresses are right.
	answered atomic.Bool
	closed   atomic.Bool

	mutex sync.Mutex
	// all is in the order in which to try them: a node that fails becomes the last one.
	all    []*node
	leader *node
}

func newNodes(config Config) (*nodes, error) {
	if len(config.Addresses) == 0 {
		return nil, errors.New("no address of a node; give at least one HOST:PORT")
	}
	if config.Timeout < 0 {
		return nil, fmt.Errorf("the timeout is %s; it must not be negative", config.Timeout)
	}
	n := &nodes{timeout: cmp.Or(config.Timeout, defaultTimeout), observe: config.Observe}
	for _, address := range config.Addresses {
		node, err := newNode(address, config)
		if err != nil {
			return nil, errors.Join(err, n.close())
		}
		n.all = append(n.all, node)
	}
	return n, nil
}

func (n *nodes) count() int {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return len(n.all)
}

func (n *nodes) current() *node {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return n.all[0]
}

// toPublishAt returns the leader if it is known, otherwise the current node.
func (n *nodes) toPublishAt() *node {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.leader != nil {
		return n.leader
	}
	return n.all[0]
}

// follow publishes at the leader from now on, because other nodes only forward to it, and returns whether it does. A node whose
// address the client was not given, or to which it is not connected, may be out of reach.
func (n *nodes) follow(address string) bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	index := slices.IndexFunc(n.all, func(node *node) bool { return node.address == address })
	if index < 0 {
		return false
	}
	node := n.all[index]
	// If it is not connected yet, this connects it, and a later answer names it again.
	node.connection.Connect()
	if node.connection.GetState() != connectivity.Ready {
		return false
	}
	n.leader = node
	return true
}

// report learns from an event at a node, and passes it to the observer.
func (n *nodes) report(node *node, event Event) {
	if event.Err == nil || event.Err.Reason != "" {
		n.answered.Store(true)
	}
	if event.Err != nil && event.Err.isOutage() {
		n.leave(node)
	}
	if n.observe != nil {
		event.Node = node.address
		n.observe(event)
	}
}

// failed converts an error of gRPC, and reports it unless the caller has cancelled the call.
func (n *nodes) failed(ctx context.Context, node *node, event Event, err error) *Error {
	event.Err = errorOf(err, node.address)
	event.Err.cause = cmp.Or(ctx.Err(), err)
	if !errors.Is(ctx.Err(), context.Canceled) && !n.closed.Load() {
		n.report(node, event)
	}
	return event.Err
}

// leave tries all other nodes before this one.
func (n *nodes) leave(failed *node) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.leader == failed {
		n.leader = nil
	}
	n.all = append(slices.DeleteFunc(n.all, func(node *node) bool { return node == failed }), failed)
}

func (n *nodes) close() error {
	if n.closed.Swap(true) {
		return nil
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	var failures []error
	for _, node := range n.all {
		failures = append(failures, node.connection.Close())
	}
	return errors.Join(failures...)
}
