package raftbroker

import (
	"cmp"
	"container/list"
	"maps"
	"math"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"raftbroker.org/raftbroker/contract"
)

const (
	// frameBytes limits the total message size per frame. A larger message gets its own frame.
	frameBytes = 512 << 10
	// frameResumptions limits the subjects that a frame resumes without having messages for them.
	frameResumptions = 100
)

// outbox tracks a publisher's messages until they are finished, and decides which to send next. It is guarded by the
// publisher's mutex.
type outbox struct {
	// pending holds the unfinished messages in call order, in which they also time out. The other collections may
	// still contain finished messages.
	pending list.List
	added   uint64
	unsent  []*Pending
	paused  map[string]*pause
	// quotas holds when to retry each exceeded quota, by its description. A quota's subjects share this time.
	quotas map[string]time.Time
	// frameLimit is below frameBytes after a node has rejected a frame.
	frameLimit int64
	// failure is why the previous stream ended, or nil if a node has responded since.
	failure *Error

	// State of the current stream.
	inFlight                   map[int64]*Pending
	inFlightBySubject          map[string]int
	resumed                    map[string]bool
	sent, answered, retryBytes int64
}

// pause holds a rejected subject's messages, so that they neither overtake each other nor delay other subjects.
type pause struct {
	held    []*Pending
	until   time.Time
	failure *Error
}

func (p *pause) awaitsQuota() bool { return p.failure != nil && p.failure.Reason == "QUOTA_EXCEEDED" }

// rank orders the retries. A quota serves its oldest messages first, which would otherwise time out.
func (p *pause) rank() uint64 {
	if p.awaitsQuota() && len(p.held) > 0 {
		return p.held[0].order
	}
	return math.MaxUint64
}

type frame struct {
	contract.PublishStreamRequest
	bytes int64
}

func newOutbox() *outbox {
	o := &outbox{paused: map[string]*pause{}, quotas: map[string]time.Time{}, frameLimit: frameBytes}
	o.rewind()
	return o
}

func (o *outbox) add(message *Pending) {
	o.added++
	message.order, message.element = o.added, o.pending.PushBack(message)
	o.unsent = append(o.unsent, message)
}

// finish completes a message unless it is already finished. The message is not sent afterwards.
func (o *outbox) finish(message *Pending, id int64, err error) {
	if !message.isFinished() {
		o.pending.Remove(message.element)
		message.answer(id, err)
	}
}

// postpone moves the deadline of streamed messages that only wait for a rate limit. Calls keep their deadlines.
func (o *outbox) postpone(giveUpAt time.Time) {
	for element := o.pending.Front(); element != nil; element = element.Next() {
		if message := element.Value.(*Pending); !message.isBorrowed && !message.retryFailed {
			message.giveUpAt = giveUpAt
		}
	}
}

func (o *outbox) oldest() *Pending { return o.pending.Front().Value.(*Pending) }

func (o *outbox) isEmpty() bool { return o.pending.Len() == 0 }

// timeoutOf returns the error for an overdue message: the last failure, unless that would hide that the message may
// have been published.
func (o *outbox) timeoutOf(message *Pending, node string) *Error {
	failure := o.failure
	if pause := o.paused[message.subject]; pause != nil {
		failure = pause.failure
	}
	if failure != nil && (failure.isOutage() || (failure.isTransient() && message.doubts == 0)) {
		return failure
	}
	return errorOf(errSilent, node)
}

// nextFrame returns the next frame and its size, which is 0 if there is nothing to send.
func (o *outbox) nextFrame(now time.Time) (*contract.PublishStreamRequest, int64) {
	frame := &frame{}
	for _, subject := range o.due(now) {
		if o.retryBytes < frameBytes {
			o.resume(subject, o.paused[subject], frame)
		}
	}
	for ; len(o.unsent) > 0; o.unsent = o.unsent[1:] {
		if message := o.unsent[0]; !o.hold(message) && !o.put(message, frame) {
			break
		}
	}
	for subject := range o.resumed {
		if frame.bytes == 0 || len(frame.ResumedSubjects) >= frameResumptions {
			break
		}
		o.announce(subject, frame)
	}
	frame.MaxWaitMillis = math.MaxInt32
	for i := range frame.Messages {
		message := o.inFlight[o.sent-int64(i)]
		message.frameBytes = frame.bytes
		frame.MaxWaitMillis = min(frame.MaxWaitMillis, message.maxWaitMillis(now))
	}
	return &frame.PublishStreamRequest, frame.bytes
}

// due returns the paused subjects that may be retried, in order.
func (o *outbox) due(now time.Time) (subjects []string) {
	if o.retryBytes >= frameBytes {
		return nil
	}
	for subject, pause := range o.paused {
		if o.inFlightBySubject[subject] == 0 && o.isOver(pause, now) {
			subjects = append(subjects, subject)
		}
	}
	slices.SortFunc(subjects, func(a, b string) int { return cmp.Compare(o.paused[a].rank(), o.paused[b].rank()) })
	return subjects
}

// isOver returns whether the retry delay has passed, or no message is waiting for it.
func (o *outbox) isOver(pause *pause, now time.Time) bool {
	until := pause.until
	if pause.awaitsQuota() {
		until = o.quotas[pause.failure.Message]
	}
	return !now.Before(until) || !slices.ContainsFunc(pause.held, func(m *Pending) bool { return !m.isFinished() })
}

// resume resends rejected messages, with only one frame's worth in flight, because they may be rejected again. The pause
// ends with the last rejected message.
func (o *outbox) resume(subject string, pause *pause, frame *frame) {
	o.resumed[subject] = true
	slices.SortFunc(pause.held, func(a, b *Pending) int { return cmp.Compare(a.order, b.order) })
	for ; len(pause.held) > 0 && pause.held[0].wasRejected; pause.held = pause.held[1:] {
		if o.retryBytes >= frameBytes || !o.put(pause.held[0], frame) {
			return
		}
	}
	delete(o.paused, subject)
	o.unsent = slices.Insert(o.unsent, 0, pause.held...)
}

// hold sets a message aside if its subject is paused, and returns whether it did so.
func (o *outbox) hold(message *Pending) bool {
	pause := o.paused[message.subject]
	if pause != nil {
		pause.held = append(pause.held, message)
	}
	return pause != nil
}

// put adds a message to the frame, or skips it if it is finished. It returns false if the frame is full.
func (o *outbox) put(message *Pending, frame *frame) bool {
	if message.isFinished() {
		return true
	}
	if frame.bytes > 0 && frame.bytes+message.bytes > o.frameLimit {
		return false
	}
	request := message.request
	if message.isBorrowed {
		request = proto.CloneOf(request)
	}
	frame.Messages = append(frame.Messages, request)
	frame.bytes += message.bytes
	o.announce(message.subject, frame)
	o.sent++
	o.inFlight[o.sent] = message
	o.inFlightBySubject[message.subject]++
	message.doubts++
	if message.wasRejected {
		o.retryBytes += message.bytes
	}
	return true
}

func (o *outbox) announce(subject string, frame *frame) {
	if o.resumed[subject] {
		delete(o.resumed, subject)
		frame.ResumedSubjects = append(frame.ResumedSubjects, subject)
	}
}

// settle applies a result, whose failure is nil on success.
func (o *outbox) settle(result *contract.PublishResult, failure *Error, now time.Time) {
	o.answered++
	sequence := cmp.Or(result.Sequence, o.answered) // nodes before 1.3 respond in order
	message := o.inFlight[sequence]
	delete(o.inFlight, sequence)
	if o.inFlightBySubject[message.subject]--; o.inFlightBySubject[message.subject] == 0 {
		delete(o.inFlightBySubject, message.subject)
	}
	if message.wasRejected {
		o.retryBytes -= message.bytes
	}
	if failure == nil {
		o.finish(message, result.Id, nil)
		return
	}
	if o.paused[message.subject] == nil && (failure.isOutage() || failure.Code == codes.ResourceExhausted) {
		o.paused[message.subject] = &pause{}
	}
	if !failure.isTransient() {
		o.finish(message, 0, failure)
		return
	}
	if !failure.isOutage() {
		message.doubts--
	}
	pause := o.paused[message.subject]
	pause.failure, pause.until = failure, now.Add(max(failure.RetryAfter, firstPause))
	if pause.awaitsQuota() && !now.Before(o.quotas[failure.Message]) {
		o.quotas[failure.Message] = pause.until
	}
	message.retryFailed, message.wasRejected = message.wasRejected, true
	o.hold(message)
}

// blame applies the failure of a stream. An accepted stream is retried after any failure, because its credential may
// have been replaced since.
func (o *outbox) blame(failure *Error, accepted, failFast bool) {
	o.failure = failure
	for _, message := range o.inFlight {
		if failure.isTransient() && !failure.isOutage() {
			message.doubts--
		}
	}
	switch {
	case failure.isTransient() && !failFast:
	case len(o.inFlight) > 0 && (failure.Code == codes.InvalidArgument || failure.Reason == "BODY_TOO_LARGE"):
		// A node rejects a frame after responding to the earlier frames. Split it until the guilty message is alone.
		suspect := o.inFlight[slices.Min(slices.Collect(maps.Keys(o.inFlight)))]
		if o.frameLimit = suspect.frameBytes / 2; suspect.frameBytes == suspect.bytes {
			o.frameLimit = frameBytes
			o.finish(suspect, 0, failure)
		}
	case failFast || !accepted:
		for !o.isEmpty() {
			o.finish(o.oldest(), 0, failure)
		}
	}
}

// rewind queues all unfinished messages for a new stream.
func (o *outbox) rewind() {
	o.inFlight, o.inFlightBySubject, o.resumed = map[int64]*Pending{}, map[string]int{}, map[string]bool{}
	o.unsent, o.sent, o.answered, o.retryBytes = nil, 0, 0, 0
	for _, pause := range o.paused {
		pause.held = nil
	}
	for element := o.pending.Front(); element != nil; element = element.Next() {
		if message := element.Value.(*Pending); !o.hold(message) {
			o.unsent = append(o.unsent, message)
		}
	}
}
