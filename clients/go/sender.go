package raftbroker

import (
	"container/list"
	"fmt"
	"maps"
	"math"
	"slices"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"

	"raftbroker.org/raftbroker/contract"
)

// Sizes are in bytes, and times in milliseconds.
const (
	// tick is how often advance must be called while messages are unfinished.
	tick             = 25
	frameBytes       = 512 << 10
	frameMessages    = 256
	slowStartBytes   = 16 << 10
	unlimitedBytes   = 1 << 40
	widenInterval    = 250
	suspectBytes     = 64 << 10
	maxBrokenStreams = 4
	minRetryDelay    = 100
	maxBackoff       = 1_000
	moveInterval     = 1_000
	drainTimeout     = 500
	minSilence       = 1_500
	never            = math.MaxInt64
	undeliverable    = "every stream broke while sending this message of %d bytes; a proxy probably limits the request size, such as nginx with client_max_body_size"
)

// link is the nodes and the current stream. No method may call the sender.
type link interface {
	open()
	close()
	report(failure *Error)
	follow(leader string) bool
	failOver()
	decode(rejection *spb.Status) *Error
	localError(code codes.Code, text string) *Error
	nodeCount() int
	hasResponded() bool
	newPublisherID() uint64
}

// outgoing is a message or an append that a sender has to finish.
type outgoing struct {
	request    *contract.PublishRequest // nil once it is finished
	subject    string
	bytes      int64
	onFinished func(id int64, failure *Error)
	// isStreamed is whether the timeout restarts while the stream is slow but makes progress.
	isStreamed bool
	// callDeadline is when the caller stops waiting, or never.
	callDeadline, deadline int64
	element                *list.Element
	isInFlight, isInDoubt  bool
	brokenStreams          int
}

type streamState int

const (
	closed streamState = iota
	connecting
	open
	draining
)

type stream struct {
	inFlight                                              map[int64]*outgoing
	state                                                 streamState
	isAccepted, hasResponse, hasOutage                    bool
	openedAt, heardAt, widenedAt, drainUntil              int64
	sequence, sentBytes, inFlightBytes, largestFrameBytes int64
}

type pauseState int

const (
	waiting pauseState = iota
	due
	probing
)

type pause struct {
	failure *Error
	state   pauseState
}

// sender is the publisher's state machine, which docs/design/publisher.md specifies. It has no I/O and no clock: the
// caller reports an event, calls advance, and sends the result of nextFrame while the stream is writable.
type sender struct {
	link    link
	timeout int64
	// pending holds the unfinished messages, and unsent those to consider for the next frame, both in call order.
	pending     list.List
	unsent      []*outgoing
	mustRequeue bool
	pauses      map[string]*pause

	stream                                        stream
	publisherID                                   uint64
	epoch                                         uint32
	frameMessages                                 int
	limitBytes, expireAt, retryAt, openAt, moveAt int64

	// The streams that have failed in a row.
	lastFailure                *Error
	outages, silences, denials int
}

func newSender(link link, timeout int64) *sender {
	return &sender{
		link: link, timeout: timeout, pauses: map[string]*pause{},
		frameMessages: frameMessages, limitBytes: unlimitedBytes, expireAt: never, retryAt: never,
	}
}

func (s *sender) isIdle() bool { return s.pending.Len() == 0 }

// all yields the unfinished messages. The loop may finish the current one.
func (s *sender) all(yield func(*outgoing) bool) {
	for next := s.pending.Front(); next != nil; {
		message := next.Value.(*outgoing)
		if next = next.Next(); !yield(message) {
			return
		}
	}
}

func (s *sender) add(now int64, message *outgoing) {
	message.deadline, message.element = now+s.timeout, s.pending.PushBack(message)
	s.unsent = append(s.unsent, message)
	s.expireAt = min(s.expireAt, message.deadline)
}

// fail gives up on a message, unless it is finished. It is not sent afterwards.
func (s *sender) fail(message *outgoing, failure *Error) {
	if message.isInDoubt || message.isInFlight {
		failure = failure.withDoubt()
	}
	s.finish(message, 0, failure)
}

func (s *sender) finish(message *outgoing, id int64, failure *Error) {
	if message.request != nil {
		message.request = nil
		s.pending.Remove(message.element)
		message.onFinished(id, failure)
	}
}

// failAll closes the stream and fails all messages.
func (s *sender) failAll(failure *Error) {
	s.close()
	for message := range s.all {
		s.fail(message, failure)
	}
	s.outages, s.denials, s.openAt = 0, 0, 0
}

// advance does what is due.
func (s *sender) advance(now int64) {
	stream := &s.stream
	if now >= s.expireAt {
		s.expire(now)
	}
	if (stream.state == connecting || len(stream.inFlight) > 0) && now >= stream.heardAt+s.allowedSilence() {
		s.onBroken(now, s.link.localError(codes.DeadlineExceeded, "request timed out"))
	}
	if len(stream.inFlight) > 0 && now >= stream.widenedAt+widenInterval {
		s.widen(now, s.limitBytes)
	}
	if stream.hasOutage && now >= s.retryAt && s.mayMove(now) {
		s.link.failOver()
		s.drain(now)
	}
	if stream.state == draining && (len(stream.inFlight) == 0 || now >= stream.drainUntil) {
		s.close()
	}
	if !stream.hasOutage && now >= s.retryAt {
		s.resume(now)
	}
	if stream.state == closed && now >= s.openAt && s.peek() != nil {
		if s.publisherID == 0 {
			s.publisherID = s.link.newPublisherID()
		}
		stream.state, stream.openedAt, stream.heardAt, stream.inFlight = connecting, now, now, map[int64]*outgoing{}
		s.link.open()
	}
}

func (s *sender) expire(now int64) {
	s.expireAt, s.mustRequeue = never, true
	for message := range s.all {
		if now >= message.deadline {
			s.fail(message, s.timeoutOf(message))
		} else {
			s.expireAt = min(s.expireAt, message.deadline)
		}
	}
}

// timeoutOf prefers a node's explanation to a missing response.
func (s *sender) timeoutOf(message *outgoing) *Error {
	known := s.lastFailure
	if pause := s.pauses[message.subject]; pause != nil {
		known = pause.failure
	}
	if known != nil && known.isTemporary() {
		return known
	}
	return s.link.localError(codes.DeadlineExceeded, "publish to "+message.subject+" timed out")
}

// allowedSilence doubles each time that it expires, because a slow link looks like a silent node.
func (s *sender) allowedSilence() int64 {
	base := min(attemptTimeout.Milliseconds(), max(minSilence, s.timeout/int64(s.link.nodeCount()))) + s.transferTime()
	return min(base<<min(s.silences, maxDoublings), max(base, s.timeout))
}

func (s *sender) transferTime() int64 { return s.stream.largestFrameBytes * 1_000 / slowBytesPerSecond }

func (s *sender) widen(now, bytes int64) {
	s.limitBytes, s.stream.widenedAt = min(s.limitBytes+bytes, unlimitedBytes), now
}

func (s *sender) mayMove(now int64) bool { return s.stream.state == open && now >= s.moveAt }

func (s *sender) drain(now int64) {
	s.stream.state, s.stream.drainUntil, s.moveAt = draining, now+drainTimeout+s.transferTime(), now+moveInterval
}

// resume lets each paused subject retry one message, once its earlier messages have results.
func (s *sender) resume(now int64) {
	busy := subjectsOf(maps.Values(s.stream.inFlight))
	s.retryAt, s.mustRequeue = never, true
	for subject, pause := range s.pauses {
		if pause.state == waiting && busy[subject] {
			s.retryAt = now + minRetryDelay
		} else if pause.state == waiting {
			pause.state = due
		}
	}
}

func subjectsOf(messages func(func(*outgoing) bool)) map[string]bool {
	subjects := map[string]bool{}
	for message := range messages {
		subjects[message.subject] = true
	}
	return subjects
}

// peek returns the next message that may be sent, or nil. Skipped messages return when they are requeued.
func (s *sender) peek() *outgoing {
	if s.mustRequeue {
		s.mustRequeue, s.unsent = false, slices.DeleteFunc(slices.Collect(s.all), func(m *outgoing) bool { return m.isInFlight })
	}
	for ; len(s.unsent) > 0; s.unsent = s.unsent[1:] {
		next := s.unsent[0]
		if pause := s.pauses[next.subject]; next.request != nil && (pause == nil || pause.state == due) {
			return next
		}
	}
	return nil
}

// onConnected reports that the stream can be written.
func (s *sender) onConnected() {
	if s.stream.state == connecting {
		s.stream.state = open
	}
}

// onAccepted reports the response headers with which a node accepts the stream.
func (s *sender) onAccepted() { s.stream.isAccepted = true }

// nextFrame returns the next frame, whose messages are then in flight, or nil if nothing can be sent.
func (s *sender) nextFrame(now int64) *contract.PublishStreamRequest {
	stream := &s.stream
	if stream.state != open || !s.fits(s.peek(), 0, 0) {
		return nil
	}
	if len(stream.inFlight) == 0 {
		stream.heardAt, stream.widenedAt, stream.largestFrameBytes = now, now, 0
	}
	frame := &contract.PublishStreamRequest{}
	if stream.sequence == 0 {
		frame.Publisher = &contract.PublisherEpoch{Id: s.publisherID, Epoch: s.epoch}
	}
	var bytes, maxWait int64 = 0, math.MaxInt32
	for message := s.peek(); s.fits(message, len(frame.Messages), bytes); message = s.peek() {
		if pause := s.pauses[message.subject]; pause != nil {
			pause.state = probing
			frame.ResumedSubjects = append(frame.ResumedSubjects, message.subject)
		}
		if !message.isStreamed { // a call keeps a tenth of its time for the response
			maxWait = min(maxWait, (min(message.deadline, message.callDeadline)-now)*9/10)
		}
		frame.Messages, s.unsent = append(frame.Messages, message.request), s.unsent[1:]
		bytes += message.bytes
		stream.sequence++
		stream.inFlight[stream.sequence], message.isInFlight = message, true
		stream.inFlightBytes += message.bytes
	}
	stream.sentBytes += bytes
	stream.largestFrameBytes = max(stream.largestFrameBytes, bytes)
	frame.MaxWaitMillis = uint32(max(1, maxWait))
	return frame
}

func (s *sender) fits(next *outgoing, messages int, bytes int64) bool {
	return next != nil && (len(s.stream.inFlight) == 0 || s.stream.inFlightBytes+next.bytes <= s.limitBytes) &&
		(messages == 0 || (messages < s.frameMessages && bytes+next.bytes <= frameBytes))
}

func (s *sender) onResponse(now int64, response *contract.PublishStreamResponse) {
	s.stream.isAccepted, s.stream.hasResponse, s.stream.heardAt = true, true, now
	s.lastFailure, s.silences, s.denials = nil, 0, 0
	if response.Throttled {
		s.postpone(now)
	}
	var reported *Error
	mustClose := false
	for _, result := range response.Results {
		message := s.takeInFlight(result.Sequence)
		s.widen(now, message.bytes)
		if result.Error == nil {
			s.outages = 0
			s.endProbe(message)
			if s.hasDelayedOthers(now, message) {
				s.postpone(now)
			}
			s.finish(message, result.Id, nil)
			continue
		}
		failure := s.link.decode(result.Error)
		mustClose = s.onRejected(now, message, failure) || mustClose
		if reported == nil || !reported.MayHaveHappened() {
			reported = failure
		}
	}
	if reported != nil {
		s.link.report(reported)
	}
	if mustClose {
		s.close()
	} else if response.Leader != "" && s.mayMove(now) && s.link.follow(response.Leader) {
		s.drain(now)
	}
}

// hasDelayedOthers detects a slow link, which a full window may take longer than the timeout to pass.
func (s *sender) hasDelayedOthers(now int64, stored *outgoing) bool {
	if stored.isStreamed && now-(stored.deadline-s.timeout) >= s.timeout/10 {
		for oldest := range s.all {
			if s.pauses[oldest.subject] == nil {
				return oldest == stored
			}
		}
	}
	return false
}

// postpone restarts the timeouts of the streamed messages that wait only for their turn.
func (s *sender) postpone(now int64) {
	for message := range s.all {
		if pause := s.pauses[message.subject]; message.isStreamed && (pause == nil || pause.failure.Reason == "RATE_LIMITED") {
			message.deadline = now + s.timeout
		}
	}
}

func (s *sender) takeInFlight(sequence int64) *outgoing {
	if sequence == 0 { // nodes before 1.3 respond in order
		sequence = s.stream.sequence - int64(len(s.stream.inFlight)) + 1
	}
	message := s.stream.inFlight[sequence]
	delete(s.stream.inFlight, sequence)
	message.isInFlight = false
	s.stream.inFlightBytes -= message.bytes
	return message
}

func (s *sender) endProbe(message *outgoing) {
	if pause := s.pauses[message.subject]; pause != nil && pause.state == probing {
		delete(s.pauses, message.subject)
		s.mustRequeue = true
	}
}

// onRejected returns whether the stream must be closed after this response.
func (s *sender) onRejected(now int64, message *outgoing, failure *Error) bool {
	if failure.Reason == "PUBLISHER_FENCED" {
		s.publisherID = 0 // a copy of this process has the same ID
		return true
	}
	if failure.MayHaveHappened() {
		message.isInDoubt, s.stream.hasOutage = true, true
	}
	if failure.isTemporary() {
		s.pauses[message.subject] = &pause{failure: failure} // the node has fenced the subject
		// A longer delay could outlast a later message, which would fail without an attempt.
		s.retryAt = min(s.retryAt, now+max(min(failure.RetryAfter.Milliseconds(), s.timeout/2), minRetryDelay))
	} else {
		s.endProbe(message)
		s.fail(message, failure)
	}
	return false
}

// onBroken reports that the stream has ended, or could not be opened.
func (s *sender) onBroken(now int64, failure *Error) {
	ended := s.stream
	isFrameRejected := len(ended.inFlight) > 0 && (failure.Code == codes.InvalidArgument || failure.Reason == "BODY_TOO_LARGE")
	if isFrameRejected || !(ended.isAccepted || failure.MayHaveHappened()) {
		for _, message := range ended.inFlight {
			message.isInFlight = false // certainly not stored
		}
	}
	s.close()
	if isFrameRejected {
		s.halveFrames(ended.inFlight, failure)
	} else if !s.isIdle() || failure.Code == codes.DeadlineExceeded {
		s.link.report(failure)
		s.lastFailure, s.limitBytes = failure, slowStartBytes
		s.blameLargeMessage(ended, failure)
		s.backOff(now, ended, failure)
	}
}

// halveFrames finds a rejected frame's culprit. A node rejects a frame after the results of the earlier frames.
func (s *sender) halveFrames(inFlight map[int64]*outgoing, failure *Error) {
	first := inFlight[slices.Min(slices.Collect(maps.Keys(inFlight)))]
	if s.frameMessages = min(s.frameMessages, len(inFlight)) / 2; s.frameMessages == 0 || first.bytes > frameBytes {
		s.frameMessages = frameMessages
		s.fail(first, failure)
	}
}

// blameLargeMessage fails a message that a proxy never passes, which would otherwise block all later messages.
func (s *sender) blameLargeMessage(ended stream, failure *Error) {
	if !ended.isAccepted || !failure.MayHaveHappened() || failure.Reason != "" || failure.Code == codes.DeadlineExceeded {
		return
	}
	for _, message := range ended.inFlight {
		if message.bytes > suspectBytes && ended.sentBytes <= message.bytes+slowStartBytes {
			if message.brokenStreams++; message.brokenStreams >= maxBrokenStreams {
				s.fail(message, s.link.localError(codes.ResourceExhausted, fmt.Sprintf(undeliverable, message.bytes)))
			}
		}
	}
}

// backOff tries each node once, and then waits. A credential may have been replaced since it was read.
func (s *sender) backOff(now int64, ended stream, failure *Error) {
	nodes := s.link.nodeCount()
	switch {
	case failure.MayHaveHappened():
		if failure.Code == codes.DeadlineExceeded {
			s.silences++
		}
		if s.outages++; s.outages%nodes != 0 {
			return
		}
		if !s.link.hasResponded() && !ended.isAccepted && s.silences == 0 {
			s.failAll(failure)
			return
		}
		backoff := min(int64(minRetryDelay)<<min(s.outages/nodes-1, maxDoublings), maxBackoff)
		// The random ID keeps the clients of a failed node from retrying at the same time.
		s.openAt = ended.openedAt + backoff - backoff*int64(s.publisherID&63)/128
	case failure.isTransient():
		s.openAt = now + failure.RetryAfter.Milliseconds()
	case !ended.hasResponse:
		if s.denials++; failure.Code != codes.Unauthenticated || s.denials > nodes {
			s.failAll(failure)
		}
	}
}

// close ends the stream. The next epoch fences whatever it may still deliver.
func (s *sender) close() {
	ended := s.stream
	if ended.state == closed {
		return
	}
	s.stream, s.mustRequeue = stream{}, true
	s.link.close()
	leavesDoubt := ended.hasOutage
	for _, message := range ended.inFlight {
		if message.isInFlight {
			leavesDoubt, message.isInDoubt, message.isInFlight = true, true, false
		}
	}
	if leavesDoubt {
		s.epoch++
	}
	subjects := subjectsOf(s.all)
	for subject, pause := range s.pauses {
		if !subjects[subject] {
			delete(s.pauses, subject)
		} else if ended.hasOutage || pause.state == probing {
			pause.state = due
		}
	}
}
