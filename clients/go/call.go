package raftbroker

import (
	"context"
	"iter"
	"path"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"raftbroker.org/raftbroker/contract"
)

// repetition specifies whether a request may be retried after a node may have received it.
type repetition bool

const (
	repeatable repetition = true
	atMostOnce repetition = false
)

// call sends a request to each node in turn until a node responds or rejects it, or the timeout expires.
func call[Answer any](ctx context.Context, nodes *nodes, method string, request proto.Message, repeat repetition) (*Answer, error) {
	retries := newRetries(nodes)
	var wait time.Duration // a long poll extends the timeouts
	if pull, ok := request.(*contract.PullRequest); ok {
		wait = time.Duration(pull.WaitMillis) * time.Millisecond
		retries.giveUpAt = retries.giveUpAt.Add(wait)
	}
	for {
		node := nodes.acquire(false)
		limit := retries.left()
		if repeat {
			limit = min(limit, retries.allowance(int64(proto.Size(request))))
		}
		var answer Answer
		var receiver peer.Peer // stays empty if the request is never sent
		began := time.Now()
		attempt, cancel := context.WithTimeout(ctx, limit+wait)
		err := node.connection.Invoke(attempt, method, request, &answer, grpc.Peer(&receiver))
		cancel()
		nodes.release(node)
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

// pages returns the items of a paginated list RPC. Results are fetched one page at a time: read returns the items for a
// page token, and the next token.
func pages[Item any](read func(token string) ([]*Item, string, error)) iter.Seq2[*Item, error] {
	return func(yield func(*Item, error) bool) {
		for token, more := "", true; more; more = token != "" {
			items, next, err := read(token)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			token = next
		}
	}
}
