package raftbroker

import (
	"context"
	"path"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"raftbroker.org/raftbroker/contract"
)

// attemptTimeout limits one attempt at one node. A node that hangs must not use up the time of the others.
const attemptTimeout = 3 * time.Second

// repetition says whether a request is sent again after a node may have received it.
type repetition bool

const (
	repeatable repetition = true
	atMostOnce repetition = false
)

// call sends a request to one node after another until a node answers or refuses, or the time is over.
func call[Answer any](ctx context.Context, nodes *nodes, method string, request any, repeat repetition) (*Answer, error) {
	retries := newRetries(nodes)
	for {
		node := nodes.current()
		if method == contract.Broker_Publish_FullMethodName {
			node = nodes.toPublishAt()
		}
		limit := retries.left()
		if repeat {
			limit = min(limit, attemptTimeout)
		}
		var answer Answer
		var receiver peer.Peer // stays empty if the request is never sent
		began := time.Now()
		attempt, cancel := context.WithTimeout(ctx, limit)
		err := node.connection.Invoke(attempt, method, request, &answer, grpc.Peer(&receiver))
		cancel()
		event := Event{Method: path.Base(method), Duration: time.Since(began)}
		if err == nil {
			event.Count = 1
			nodes.report(node, event)
			return &answer, nil
		}
		failure := nodes.failed(ctx, node, event, err)
		if repeat == atMostOnce && receiver.Addr != nil && failure.MayHaveHappened() {
			return nil, failure
		}
		if err := retries.wait(ctx, failure); err != nil {
			return nil, err
		}
	}
}
