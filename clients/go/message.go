package raftbroker

import (
	"bytes"
	"time"

	"raftbroker.org/raftbroker/contract"
)

// Message is one message of a subject.
type Message struct {
	// ID is the message's number in its subject, from 1. Broadcasts are not stored and have 0.
	ID      int64
	Subject string
	Body    []byte
	Headers map[string]string
	// PublishedAt is when the broker accepted the message.
	PublishedAt time.Time
	// ExpiresAt is when the message becomes unreadable; zero: never.
	ExpiresAt time.Time
	// DeliverAt is when groups may deliver the message; zero: at once.
	DeliverAt time.Time
	// Position is where a subscription of a pattern resumes after this message; see [FromPosition]. Otherwise, it is empty.
	Position []byte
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

// FromNow starts with the first message published after the subscription is in place.
func FromNow() Start { return Start{} }

// FromEarliest starts with the earliest message that still exists.
func FromEarliest() Start {
	return Start{request: func(request *contract.SubscribeRequest) {
		request.Start = &contract.SubscribeRequest_FromEarliest{FromEarliest: true}
	}}
}

// FromID starts with the first message whose id is at least this one. To resume in another process, use the last id + 1. Not
// for a pattern.
func FromID(id int64) Start {
	return Start{request: func(request *contract.SubscribeRequest) {
		request.Start = &contract.SubscribeRequest_FromId{FromId: id}
	}}
}

// FromPosition resumes a pattern after the message that had this position.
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

// after returns where to resume after this frame.
func (s Start) after(frame *contract.MessageResponse) Start {
	switch {
	case len(frame.GetPosition()) > 0:
		return FromPosition(frame.GetPosition())
	case frame.GetId() != 0:
		return FromID(frame.GetId() + 1).received(frame.GetPublishedAtMillis())
	case frame.GetProgress().GetRollback() != nil:
		return s.received(frame.GetProgress().GetRollback().GetRecoveryPointMillis())
	case frame.GetProgress() != nil && s.request == nil:
		// "Now" would be later after a break. All other starts keep their meaning.
		return FromID(frame.GetProgress().GetHeadId() + 1).received(0)
	}
	return s
}
