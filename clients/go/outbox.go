package raftbroker

import (
	"cmp"
	"container/list"
	"fmt"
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
	// A message above suspectBytes fails once it has broken maxBrokenStreams streams.
	suspectBytes     = 64 << 10
	maxBrokenStreams = 4
	undeliverable    = "every stream broke while sending this message of %d bytes; a proxy probably limits the request size, such as nginx with client_max_body_size"
)

// outbox tracks a publisher's messages until they are finished, and decides which to send next. It is guarded by the
// publisher's mutex.
type outbox struct {
	// pending holds the unfinished messages in call order. The other collections may still contain finished messages.
	pending           list.List
	added, lastStored uint64
	unsent            []*Pending
	paused            map[string]*pause
	// failing holds the subjects that have had a retry rejected, and no message stored since. It excludes calls, which
	// are never postponed, and can be too many to scan.
	failing map[string]bool
	// quotas holds when to retry each exceeded quota, by its description. A quota's subjects share this time.
	quotas map[string]time.Time
	// frameLimit is below frameBytes after a node has rejected a frame.
	frameLimit int64
	// failure is why the previous stream ended, or nil if a node has responded since.
	failure *Error

	// State of the current stream.
	inFlight                     map[int64]*Pending
	inFlightBySubject            map[string]int
	resumed                      map[string]bool
	sent, answered               int64
	slowStart                    slowStart
	hasStored, startsWithSuspect bool
	// suspect may have broken the stream.
	suspect *Pending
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
	o := &outbox{paused: map[string]*pause{}, failing: map[string]bool{}, quotas: map[string]time.Time{}, frameLimit: frameBytes}
	o.slowStart.limit = unlimitedBytes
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

// fail finishes a message with an error that describes all attempts.
func (o *outbox) fail(message *Pending, last *Error) {
	if message.doubts > 0 {
		last = last.withDoubt()
	}
	o.finish(message, 0, last)
}

func (o *outbox) failAll(failure *Error) {
	for message := range o.all {
		o.fail(message, failure)
	}
}

// shed fails the paused messages that would time out by the given time. It keeps those that no later message has
// overtaken, because they may be waiting for the whole cluster.
func (o *outbox) shed(by time.Time, node string) {
	for _, pause := range o.paused {
		for _, message := range pause.held {
			if !message.isFinished() && message.order < o.lastStored && !message.giveUpAt.After(by) {
				o.fail(message, o.timeoutOf(message, node))
			}
		}
	}
}

// postpone moves the deadline of streamed messages that only wait for a rate limit. Calls keep their deadlines.
func (o *outbox) postpone(giveUpAt time.Time) {
	for message := range o.all {
		if !message.isBorrowed && !o.failing[message.subject] {
			message.giveUpAt = giveUpAt
		}
	}
}

// expire fails the overdue messages. Deadlines follow the call order, except that failing subjects are not postponed.
func (o *outbox) expire(now time.Time, node string) {
	stillFailing := map[string]bool{}
	for message := range o.all {
		if now.After(message.giveUpAt) {
			o.fail(message, o.timeoutOf(message, node))
		} else if len(o.failing) == 0 {
			break
		} else if o.failing[message.subject] {
			stillFailing[message.subject] = true
		}
	}
	o.failing = stillFailing
}

// all iterates over the unfinished messages in call order. The loop may finish the current message.
func (o *outbox) all(yield func(*Pending) bool) {
	for element := o.pending.Front(); element != nil; {
		message := element.Value.(*Pending)
		if element = element.Next(); !yield(message) {
			return
		}
	}
}

func (o *outbox) isEmpty() bool { return o.pending.Len() == 0 }

// timeoutOf returns the error for an overdue message: the last temporary failure, if there is one.
func (o *outbox) timeoutOf(message *Pending, node string) *Error {
	failure := o.failure
	if pause := o.paused[message.subject]; pause != nil {
		failure = pause.failure
	}
	if failure != nil && failure.isTransient() {
		return failure
	}
	return errorOf(errSilent, node)
}

// nextFrame returns the next frame and its size, which is 0 if there is nothing to send.
func (o *outbox) nextFrame(now time.Time) (*contract.PublishStreamRequest, int64) {
	o.slowStart.onTick(now)
	frame := &frame{}
	for _, subject := range o.due(now) {
		if o.slowStart.retryBytes < frameBytes {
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
	isTestingSuspect := o.slowStart.isExceeded() || (o.startsWithSuspect && o.sent == 0 && len(o.unsent) > 0)
	if o.slowStart.retryBytes >= frameBytes || isTestingSuspect {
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
		if o.slowStart.retryBytes >= frameBytes || !o.put(pause.held[0], frame) {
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
	if !o.slowStart.allows(message) || (frame.bytes > 0 && frame.bytes+message.bytes > o.frameLimit) {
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
	o.slowStart.onSent(message)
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
	o.slowStart.onResult(message, now)
	if failure == nil {
		o.hasStored, o.lastStored = true, max(o.lastStored, message.order)
		delete(o.failing, message.subject)
		o.finish(message, result.Id, nil)
		return
	}
	if !failure.MayHaveHappened() {
		message.doubts--
	}
	if o.paused[message.subject] == nil && (failure.isOutage() || failure.Code == codes.ResourceExhausted) {
		o.paused[message.subject] = &pause{}
	}
	if !failure.isTransient() {
		o.fail(message, failure)
		return
	}
	pause := o.paused[message.subject]
	pause.failure, pause.until = failure, now.Add(max(failure.RetryAfter, firstPause))
	if pause.awaitsQuota() && !now.Before(o.quotas[failure.Message]) {
		o.quotas[failure.Message] = pause.until
	}
	if message.wasRejected && !message.isBorrowed {
		o.failing[message.subject] = true
	}
	message.wasRejected = true
	o.hold(message)
}

// rejectFrame handles an error that ended the stream because of one frame. It returns false for other errors.
func (o *outbox) rejectFrame(failure *Error) bool {
	if len(o.inFlight) == 0 || (failure.Code != codes.InvalidArgument && failure.Reason != "BODY_TOO_LARGE") {
		return false
	}
	// A node rejects a frame after responding to the earlier frames. Split it until the guilty message is alone.
	o.markInFlightAsNotStored()
	first := o.inFlight[slices.Min(slices.Collect(maps.Keys(o.inFlight)))]
	if o.frameLimit = first.frameBytes / 2; first.frameBytes == first.bytes {
		o.frameLimit = frameBytes
		o.fail(first, failure)
	}
	return true
}

// onBroken makes the next stream start slowly, and looks for a message that is too large for a proxy. It returns
// whether it has blamed a message.
func (o *outbox) onBroken(failure *Error, accepted bool) bool {
	o.failure = failure
	o.slowStart.restart()
	if !accepted && !failure.MayHaveHappened() {
		o.markInFlightAsNotStored()
	}
	if !accepted || !failure.isTransportFailure() {
		return false
	}
	for _, sequence := range slices.Sorted(maps.Keys(o.inFlight)) {
		if message := o.inFlight[sequence]; message.bytes > suspectBytes && !message.wasRejected && !message.isFinished() {
			o.suspect = message
			break
		}
	}
	if o.suspect == nil || o.hasStored || o.slowStart.sentBytes > o.suspect.bytes+initialBytes {
		return false
	}
	if o.suspect.brokenStreams++; o.suspect.brokenStreams >= maxBrokenStreams {
		text := fmt.Sprintf(undeliverable, o.suspect.bytes)
		o.fail(o.suspect, &Error{Node: failure.Node, Code: codes.ResourceExhausted, Message: text, cause: failure})
	}
	return true
}

func (o *outbox) markInFlightAsNotStored() {
	for _, message := range o.inFlight {
		message.doubts--
	}
}

// rewind queues all unfinished messages for a new stream. The interrupted subjects go last, so that subjects take
// turns. The suspect goes first, to show whether it can pass.
func (o *outbox) rewind() {
	isRequeued := func(m *Pending) bool { return o.inFlightBySubject[m.subject] > 0 || o.paused[m.subject] != nil }
	for _, pause := range o.paused {
		pause.held = nil
	}
	var first, last []*Pending
	for message := range o.all {
		switch {
		case !isRequeued(message) || o.hold(message):
		case o.suspect != nil && message.subject == o.suspect.subject && message.order <= o.suspect.order:
			first = append(first, message)
		default:
			last = append(last, message)
		}
	}
	waiting := slices.DeleteFunc(o.unsent, func(m *Pending) bool { return m.isFinished() || isRequeued(m) })
	o.unsent, o.startsWithSuspect = slices.Concat(first, waiting, last), len(first) > 0
	o.inFlight, o.inFlightBySubject, o.resumed = map[int64]*Pending{}, map[string]int{}, map[string]bool{}
	o.sent, o.answered, o.hasStored, o.suspect, o.slowStart = 0, 0, false, nil, slowStart{limit: o.slowStart.limit, stall: o.slowStart.stall}
}
