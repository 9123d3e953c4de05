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
	"google.golang.org/grpc/codes"
)

const (
	defaultTimeout = 30 * time.Second
	// shortestLife is the minimum age at which a connection may be replaced, so that many simultaneous call failures
	// cause only one reconnect.
	shortestLife = time.Second
)

// nodes tracks the client's nodes and their connections. All calls use the current node and fail over to the next.
// Publishes are the exception: they go to the leader once a node has returned a leader hint.
type nodes struct {
	timeout time.Duration
	config  Config
	// answered is whether any node has ever responded, which shows that the addresses are correct.
	answered atomic.Bool
	closed   atomic.Bool

	mutex sync.Mutex
	// all lists the nodes in failover order. A failed node moves to the end.
	all []*node
	// preferred receives the publishes until it fails. It is usually the leader.
	preferred *node
	// open holds the nodes with open connections, including replaced nodes until their last call ends.
	open map[*node]struct{}
}

func newNodes(config Config) (*nodes, error) {
	if len(config.Addresses) == 0 {
		return nil, errors.New("no node addresses; specify at least one HOST:PORT")
	}
	if config.Timeout < 0 {
		return nil, fmt.Errorf("the timeout is %s; it must not be negative", config.Timeout)
	}
	if _, err := config.TLSFiles.load(nil); err != nil {
		return nil, err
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

// acquire returns the current node or, for publishing, the preferred node. The caller must release the node.
func (n *nodes) acquire(publishing bool) *node {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	node := n.all[0]
	if publishing && n.preferred != nil {
		node = n.preferred
	}
	node.users++
	return node
}

// release closes a replaced node's connection once its last call completes.
func (n *nodes) release(node *node) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if node.users--; node.users == 0 {
		delete(n.open, node)
		// Close in the background, because Close may block on a dead peer. The error is ignored, because it occurs only
		// if the connection is already closed.
		go node.connection.close()
	}
}

// preferOtherThan routes publishes to another node that is connected, or else to the given address.
func (n *nodes) preferOtherThan(address string) {
	if slices.ContainsFunc(n.config.Addresses, func(other string) bool { return other != address && n.follow(other) }) {
		return
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.preferred = n.all[slices.IndexFunc(n.all, func(node *node) bool { return node.address == address })]
}

// follow routes future publishes directly to the leader to avoid forwarding, and returns whether it did so. It ignores
// a leader that is not configured or not connected, because that node may be unreachable.
func (n *nodes) follow(address string) bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	index := slices.IndexFunc(n.all, func(node *node) bool { return node.address == address })
	if index < 0 {
		return false
	}
	node := n.all[index]
	// The client can switch later, when another response repeats the leader hint.
	if !node.connection.isConnected() {
		return false
	}
	n.preferred = node
	return true
}

// report updates the node's state from an event and passes the event to the observer.
func (n *nodes) report(node *node, event Event) {
	n.update(node, event)
	event.Node = node.address
	n.observe(event)
}

func (n *nodes) observe(event Event) {
	if n.config.Observe != nil {
		n.config.Observe(event)
	}
}

func (n *nodes) update(node *node, event Event) {
	if event.Err == nil || event.Err.Reason != "" {
		n.answered.Store(true)
	}
	// A new certificate needs a new connection.
	if event.Err != nil && (event.Err.isOutage() || event.Err.Code == codes.Unauthenticated) {
		n.leave(node)
	}
}

// failed converts a gRPC error and reports it unless the caller has cancelled the call.
func (n *nodes) failed(ctx context.Context, node *node, event Event, err error) *Error {
	event.Err = errorOf(err, node.address)
	event.Err.cause = cmp.Or(ctx.Err(), err)
	if !errors.Is(ctx.Err(), context.Canceled) && !n.closed.Load() {
		n.report(node, event)
	}
	return event.Err
}

// leave moves the node to the end of the failover order and replaces its connection. The address may be a proxy or
// resolve to several nodes, so a new connection may reach a healthy node. A handshake in progress continues.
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
		return false // another call has already replaced the node
	}
	if n.preferred == failed {
		n.preferred = nil
	}
	next := failed
	if time.Since(failed.created) >= shortestLife && !n.closed.Load() && !failed.connection.isConnecting() {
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
		failures = append(failures, node.connection.close())
	}
	return errors.Join(failures...)
}
