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

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
)

const (
	defaultTimeout = 30 * time.Second
	// shortestLife is how long a connection gets before it is replaced. Many calls may fail at the same time.
	shortestLife = time.Second
)

// nodes are the nodes that a client knows. All calls use one node until it fails, then the next one. Only publishes go to the
// leader if a node names it.
type nodes struct {
	timeout time.Duration
	config  Config
	// answered is whether any node has ever answered, which shows that the addresses are right.
	answered atomic.Bool
	closed   atomic.Bool

	mutex sync.Mutex
	// all is in the order in which to try them: a node that fails becomes the last one.
	all    []*node
	leader *node
	// open also has the nodes that were replaced, until their last call ends.
	open map[*node]struct{}
}

func newNodes(config Config) (*nodes, error) {
	if len(config.Addresses) == 0 {
		return nil, errors.New("no address of a node; give at least one HOST:PORT")
	}
	if config.Timeout < 0 {
		return nil, fmt.Errorf("the timeout is %s; it must not be negative", config.Timeout)
	}
	n := &nodes{timeout: cmp.Or(config.Timeout, defaultTimeout), config: config, open: map[*node]struct{}{}}
	for _, address := range config.Addresses {
		node, err := newNode(address, config)
		if err != nil {
			return nil, errors.Join(err, n.close())
		}
		n.all = append(n.all, node)
		n.open[node] = struct{}{}
	}
	return n, nil
}

func (n *nodes) count() int {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return len(n.all)
}

// acquire returns the current node; for publishing, the leader if it is known. The caller releases it.
func (n *nodes) acquire(publishing bool) *node {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	node := n.all[0]
	if publishing && n.leader != nil {
		node = n.leader
	}
	node.users++
	return node
}

// release closes the connection of a node that was replaced, after its last call.
func (n *nodes) release(node *node) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if node.users--; node.users == 0 {
		delete(n.open, node)
		// In the background, because it may wait for a dead peer. It fails only if the client has closed it before.
		go node.connection.Close()
	}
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
	if n.config.Observe != nil {
		event.Node = node.address
		n.config.Observe(event)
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

// leave tries all other nodes before this one, and then this one on a new connection. Its address may be a name for several
// nodes, or a proxy, so another connection may reach a node that works.
func (n *nodes) leave(failed *node) {
	if n.moveToEnd(failed) {
		n.release(failed)
	}
}

func (n *nodes) moveToEnd(failed *node) (replaced bool) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	index := slices.Index(n.all, failed)
	if index < 0 {
		return false // another call has replaced it
	}
	if n.leader == failed {
		n.leader = nil
	}
	next := failed
	if time.Since(failed.created) >= shortestLife && !n.closed.Load() {
		// Cannot fail: the same address and settings were accepted before.
		if renewed, err := newNode(failed.address, n.config, grpc.WithDefaultServiceConfig(anyAddress)); err == nil {
			next = renewed
			n.open[next] = struct{}{}
		}
	}
	n.all = append(slices.Delete(n.all, index, index+1), next)
	return next != failed
}

func (n *nodes) close() error {
	if n.closed.Swap(true) {
		return nil
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	var failures []error
	for node := range n.open {
		failures = append(failures, node.connection.Close())
	}
	return errors.Join(failures...)
}
