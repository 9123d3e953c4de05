package raftbroker

import (
	"errors"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"raftbroker.org/raftbroker/contract"
)

// nodes are the nodes that a client knows. All calls use one node until it fails, then the next one. Only publishes go to the
// leader if a node names it.
type nodes struct {
	mutex sync.Mutex
	// all is in the order in which to try them: a node that fails becomes the last one.
	all    []*node
	leader *node
}

// node is one node and the connection to it.
type node struct {
	address    string
	connection *grpc.ClientConn
	broker     contract.BrokerClient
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
	n.mutex.Lock()
	defer n.mutex.Unlock()
	var failures []error
	for _, node := range n.all {
		failures = append(failures, node.connection.Close())
	}
	return errors.Join(failures...)
}
