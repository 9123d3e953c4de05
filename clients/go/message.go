package raftbroker

import (
	"bytes"
	"time"

	"raftbroker.org/raftbroker/contract"
)

// Message is a message in a subject.
type Message struct {
	// ID is the message's sequence number in its subject, starting at 1. Broadcasts are not stored and have ID 0.
	ID      int64
	Subject string
	Body    []byte
	Headers map[string]string
	// PublishedAt is when the broker accepted the message.
	PublishedAt time.Time
	// ExpiresAt is when the message expires, or the zero time if it never expires.
	ExpiresAt time.Time
	// DeliverAt is the earliest time at which groups may deliver the message; zero means immediately.
	DeliverAt time.Time
	// Position is where a pattern subscription resumes after this message; see [FromPosition]. It is empty for other
	// messages.
	Position []byte
}

// AppendMessage is a message for [Client.Append].
type AppendMessage struct {
	Body    []byte
	Headers map[string]string
}

func messageOf(response *contract.MessageResponse) Message {
	message := Message{
		ID:          response.GetId(),
		Subject:     response.GetSubject(),
		Body:        response.GetBody(),
		Headers:     response.GetHeaders(),
		PublishedAt: time.UnixMilli(response.GetPublishedAtMillis()),
		Position:    response.GetPosition(),
	}
	if expiresAt := response.GetExpiresAtMillis(); expiresAt != 0 {
		message.ExpiresAt = time.UnixMilli(expiresAt)
	}
	if deliverAt := response.GetDeliverAtMillis(); deliverAt != 0 {
		message.DeliverAt = time.UnixMilli(deliverAt)
	}
	return message
}

// Start is where a subscription starts. The zero value is [FromNow].
type Start struct {
	request func(*contract.SubscribeRequest)
	// lastReceivedMillis lets the broker detect a rollback; nil until the subscription has advanced.
	lastReceivedMillis *int64
}

// FromNow starts with the first message published after the subscription is established.
func FromNow() Start { return Start{} }

// FromEarliest starts with the earliest message that still exists.
func FromEarliest() Start {
	return Start{request: func(request *contract.SubscribeRequest) {
		request.Start = &contract.SubscribeRequest_FromEarliest{FromEarliest: true}
	}}
}

// FromID starts with the first message whose ID is at least the given ID. To resume in another process, use the last ID
// + 1. Not supported for patterns.
func FromID(id int64) Start {
	return Start{request: func(request *contract.SubscribeRequest) {
		request.Start = &contract.SubscribeRequest_FromId{FromId: id}
	}}
}

// FromPosition resumes a pattern subscription after the message with the given position.
func FromPosition(position []byte) Start {
	position = bytes.Clone(position)
	return Start{request: func(request *contract.SubscribeRequest) {
		request.Start = &contract.SubscribeRequest_FromPosition{FromPosition: position}
	}}
}

// FromTime starts with the first message accepted at or after this time.
func FromTime(at time.Time) Start {
	return Start{request: func(request *contract.SubscribeRequest) {
		request.Start = &contract.SubscribeRequest_FromTimeMillis{FromTimeMillis: at.UnixMilli()}
	}}
}

func (s Start) requestFor(subject string) *contract.SubscribeRequest {
	request := &contract.SubscribeRequest{Subject: subject, Progress: true, LastReceivedMillis: s.lastReceivedMillis}
	if s.request != nil {
		s.request(request)
	}
	return request
}

func (s Start) received(millis int64) Start {
	s.lastReceivedMillis = &millis
	return s
}

// after returns the position from which the subscription resumes after this frame.
func (s Start) after(frame *contract.MessageResponse) Start {
	switch {
	case len(frame.GetPosition()) > 0:
		return FromPosition(frame.GetPosition())
	case frame.GetId() != 0:
		return FromID(frame.GetId() + 1).received(frame.GetPublishedAtMillis())
	case frame.GetProgress().GetRollback() != nil:
		return s.received(frame.GetProgress().GetRollback().GetRecoveryPointMillis())
	case frame.GetProgress() != nil && s.request == nil:
		// Resolve "now" to a fixed ID, so that a reconnect does not skip messages. The other start positions do not
		// depend on when the client connects.
		return FromID(frame.GetProgress().GetHeadId() + 1).received(0)
	}
	return s
}

// isBeyond returns whether the frame reports a head below an ID that the subscription has already passed.
func (s Start) isBeyond(frame *contract.MessageResponse) bool {
	return s.lastReceivedMillis != nil && frame.Progress != nil && frame.Progress.HeadId < s.requestFor("").GetFromId()-1
}
