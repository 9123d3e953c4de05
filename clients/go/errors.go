package raftbroker

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Error describes a failed call: a node rejected it, or no node responded in time. Extract it with [errors.As], or use
// [ReasonOf].
type Error struct {
	// Node is the address of the node that was called last.
	Node string
	// Code is the gRPC status code.
	Code codes.Code
	// Reason is one of the reasons listed in docs/reference/errors.md, for example SUBJECT_INVALID; empty if no node
	// returned a reason.
	Reason string
	// Message is a human-readable description that may change between versions.
	Message string
	// Metadata holds additional error details. For IDEMPOTENCY_KEY_REUSED, "id" is the ID of the message that was
	// published with the key.
	Metadata map[string]string
	// RetryAfter is the retry delay requested by the node, or 0 if there is none.
	RetryAfter time.Duration

	cause error
	// inDoubt is whether an earlier attempt may have stored the message.
	inDoubt        bool
	isTokenFailure bool
}

// errorOf converts a gRPC error, including its google.rpc details.
func errorOf(err error, node string) *Error {
	answer := status.Convert(err)
	failure := &Error{Node: node, Code: answer.Code(), Message: answer.Message(), cause: err}
	// Treat a stream reset as an outage. A proxy resets the stream when its upstream node fails, which gRPC reports as
	// Internal. The same applies if an overloaded node ends a call in the middle of a message.
	if failure.Code == codes.Internal && (strings.Contains(failure.Message, "RST_STREAM") || failure.Message == "unexpected EOF") {
		failure.Code = codes.Unavailable
	}
	// A proxy may count a whole stream as one request, so a new stream can succeed.
	if failure.Code == codes.Unknown && strings.Contains(failure.Message, ": 413 ") {
		failure.Code = codes.Unavailable
	}
	for _, detail := range answer.Details() {
		switch detail := detail.(type) {
		case *errdetails.ErrorInfo:
			if failure.isTokenFailure = detail.GetDomain() == tokenDomain; failure.isTokenFailure {
				failure.RetryAfter = tokenPause
			}
			failure.Reason = detail.GetReason()
			failure.Metadata = detail.GetMetadata()
		case *errdetails.RetryInfo:
			failure.RetryAfter = detail.GetRetryDelay().AsDuration()
		}
	}
	return failure
}

// outdated returns the error for a method that the node is too old for.
func outdated(method, release string) error {
	return status.Errorf(codes.Unimplemented, "%s needs RaftBroker %s; upgrade the nodes", method, release)
}

// ReasonOf returns the [Error.Reason] of an error; empty if it has none.
func ReasonOf(err error) string {
	if failure, ok := errors.AsType[*Error](err); ok {
		return failure.Reason
	}
	return ""
}

// LastIDOf returns the ID of the subject's last message and true if the error is an UNEXPECTED_LAST_ID.
func LastIDOf(err error) (int64, bool) {
	failure, ok := errors.AsType[*Error](err)
	if !ok {
		return 0, false
	}
	id, err := strconv.ParseInt(failure.Metadata["lastId"], 10, 64)
	return id, err == nil
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s: %s: %s", e.Node, strings.TrimSpace(e.Code.String()+" "+e.Reason), e.Message)
}

// Unwrap returns gRPC's error, or the context's error if the context ended the call.
func (e *Error) Unwrap() error { return e.cause }

// MayHaveHappened returns whether any attempt may have published the message despite the error.
func (e *Error) MayHaveHappened() bool {
	return e.inDoubt || e.isOutage() || e.Code == codes.Internal || e.Code == codes.Unknown
}

// withDoubt returns this error for a message that an earlier attempt may have stored.
func (e *Error) withDoubt() *Error {
	if e.MayHaveHappened() {
		return e
	}
	doubtful := *e
	doubtful.inDoubt, doubtful.Message = true, e.Message+"; an earlier attempt may have stored the message"
	return &doubtful
}

// isOutage returns whether the node is unreachable, unavailable or unresponsive, in which case another node may
// succeed. This includes the CANCELLED status, which calls return when their node is killed.
func (e *Error) isOutage() bool {
	return (e.Code == codes.Unavailable && !e.isTokenFailure) || e.Code == codes.DeadlineExceeded || e.Code == codes.Canceled
}

// isTemporary returns whether a publish, which has an idempotency key, is worth a retry.
func (e *Error) isTemporary() bool { return e.MayHaveHappened() || e.isTransient() }

// isTransient returns whether the error is temporary, so that a retry may succeed.
func (e *Error) isTransient() bool {
	return e.isOutage() || e.isTokenFailure || (e.Code == codes.ResourceExhausted && e.RetryAfter > 0)
}
