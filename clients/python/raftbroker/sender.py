"""The publisher's state machine, which docs/design/publisher.md specifies. Times are in milliseconds on a monotonic
clock."""

from collections import deque
from dataclasses import dataclass, field
from enum import Enum
from typing import Protocol

from google.rpc.status_pb2 import Status
from grpc import StatusCode

from raftbroker.contract.broker_pb2 import PublishRequest, PublishStreamRequest, PublishStreamResponse
from raftbroker.errors import BrokerError

TICK = 25
"""How often `advance` must be called while messages are unfinished."""

_MIN_BYTES = 512
_APPENDED_BYTES = 64
_FRAME_BYTES = 512 << 10
_FRAME_MESSAGES = 256
_SLOW_START_BYTES = 16 << 10
_UNLIMITED_BYTES = 1 << 40
_WIDEN_INTERVAL = 250
_SUSPECT_BYTES = 64 << 10
_MAX_BROKEN_STREAMS = 4
_MIN_RETRY_DELAY = 100
_MAX_BACKOFF = 1_000
_MOVE_INTERVAL = 1_000
_DRAIN_TIMEOUT = 500
_ATTEMPT_TIMEOUT = 3_000
_MIN_SILENCE = 1_500
_SLOW_BYTES_PER_SECOND = 256 << 10
_NEVER = 1 << 62
_UNDELIVERABLE = (
    "every stream broke while sending this message of %d bytes; a proxy probably limits the request size, such as "
    "nginx with client_max_body_size"
)


class Message:
    """A message or an append that a sender has to finish. A streamed message's timeout restarts while its stream is
    slow but makes progress."""

    deadline = broken_streams = 0
    is_in_flight = is_in_doubt = False

    def __init__(self, request: PublishRequest, *, is_streamed: bool) -> None:
        self.request: PublishRequest | None = request  # None once it is finished
        self.subject = request.subject or request.append.subject
        self.is_streamed = is_streamed
        appended = 0 if request.subject else len(request.append.messages)
        self.bytes = max(request.ByteSize() + appended * _APPENDED_BYTES, _MIN_BYTES)

    def on_finished(self, result: int | BrokerError) -> None:
        raise NotImplementedError


class Link(Protocol):
    """The nodes and the current stream. No method may call the sender."""

    def open(self) -> None: ...
    def close(self) -> None: ...
    def report(self, failure: BrokerError) -> None: ...
    def follow(self, leader: str) -> bool: ...
    def fail_over(self) -> None: ...
    def decode(self, rejection: Status) -> BrokerError: ...
    def local_error(self, code: StatusCode, text: str) -> BrokerError: ...
    def node_count(self) -> int: ...
    def has_responded(self) -> bool: ...
    def new_publisher_id(self) -> int: ...


_State = Enum("_State", "CLOSED CONNECTING OPEN DRAINING")
_PauseState = Enum("_PauseState", "WAITING DUE PROBING")


@dataclass(slots=True)
class _Stream:
    in_flight: dict[int, Message] = field(default_factory=dict)
    state: _State = _State.CLOSED
    is_accepted: bool = False
    has_response: bool = False
    has_outage: bool = False
    opened_at: int = 0
    heard_at: int = 0
    widened_at: int = 0
    drain_until: int = 0
    sequence: int = 0
    sent_bytes: int = 0
    in_flight_bytes: int = 0
    largest_frame_bytes: int = 0


@dataclass(slots=True)
class _Pause:
    failure: BrokerError
    state: _PauseState = _PauseState.WAITING


def _is_temporary(failure: BrokerError) -> bool:
    return failure.may_have_happened or failure.is_transient


class Sender:
    """Has no I/O and no clock: the caller reports an event, calls `advance`, and sends the result of `next_frame`
    while the stream is writable."""

    def __init__(self, link: Link, timeout: int) -> None:
        self._link, self._timeout = link, timeout
        # The unfinished messages, and those to consider for the next frame, both in call order.
        self._pending: dict[Message, None] = {}
        self._unsent: deque[Message] = deque()
        self._must_requeue = False
        self._pauses: dict[str, _Pause] = {}
        self._stream = _Stream()
        self._publisher_id = self._epoch = 0
        self._limit_bytes, self._frame_messages = _UNLIMITED_BYTES, _FRAME_MESSAGES
        self._expire_at = self._retry_at = _NEVER
        self._open_at = self._move_at = -_NEVER
        # The streams that have failed in a row.
        self._last_failure: BrokerError | None = None
        self._outages = self._silences = self._denials = 0

    @property
    def is_idle(self) -> bool:
        return not self._pending

    def add(self, now: int, message: Message) -> None:
        message.deadline = now + self._timeout
        self._pending[message] = None
        self._unsent.append(message)
        self._expire_at = min(self._expire_at, message.deadline)

    def fail(self, message: Message, failure: BrokerError) -> None:
        """Gives up on a message, unless it is finished. It is not sent afterwards."""
        self._finish(message, failure._in_doubt() if message.is_in_doubt or message.is_in_flight else failure)

    def _finish(self, message: Message, result: int | BrokerError) -> None:
        if message.request is not None:
            message.request = None
            del self._pending[message]
            message.on_finished(result)

    def fail_all(self, failure: BrokerError) -> None:
        """Closes the stream and fails all messages."""
        self._close()
        for message in list(self._pending):
            self.fail(message, failure)
        self._outages, self._denials, self._open_at = 0, 0, -_NEVER

    def advance(self, now: int) -> None:
        """Does what is due."""
        if now >= self._expire_at:
            self._expire(now)
        is_owed = self._stream.state is _State.CONNECTING or self._stream.in_flight
        if is_owed and now >= self._stream.heard_at + self._allowed_silence():
            self.on_broken(now, self._link.local_error(StatusCode.DEADLINE_EXCEEDED, "request timed out"))
        stream = self._stream
        if stream.in_flight and now >= stream.widened_at + _WIDEN_INTERVAL:
            self._widen(now, self._limit_bytes)
        if stream.has_outage and now >= self._retry_at and self._may_move(now):
            self._link.fail_over()
            self._drain(now)
        if stream.state is _State.DRAINING and (not stream.in_flight or now >= stream.drain_until):
            self._close()
        stream = self._stream
        if not stream.has_outage and now >= self._retry_at:
            self._resume(now)
        if stream.state is _State.CLOSED and now >= self._open_at and self._peek():
            self._publisher_id = self._publisher_id or self._link.new_publisher_id()
            stream.state, stream.opened_at, stream.heard_at = _State.CONNECTING, now, now
            self._link.open()

    def _expire(self, now: int) -> None:
        for message in [message for message in self._pending if now >= message.deadline]:
            self.fail(message, self._timeout_of(message))
        self._expire_at = min((message.deadline for message in self._pending), default=_NEVER)
        self._must_requeue = True

    def _timeout_of(self, message: Message) -> BrokerError:
        """Prefers a node's explanation to a missing response."""
        known = pause.failure if (pause := self._pauses.get(message.subject)) else self._last_failure
        if known and _is_temporary(known):
            return known
        return self._link.local_error(StatusCode.DEADLINE_EXCEEDED, f"publish to {message.subject} timed out")

    def _allowed_silence(self) -> int:
        """A slow link looks like a silent node, so the limit doubles each time that it expires."""
        share = max(_MIN_SILENCE, self._timeout // self._link.node_count())
        base = min(_ATTEMPT_TIMEOUT, share) + self._transfer_time()
        return min(base << min(self._silences, 10), max(base, self._timeout))

    def _transfer_time(self) -> int:
        return self._stream.largest_frame_bytes * 1_000 // _SLOW_BYTES_PER_SECOND

    def _widen(self, now: int, size: int) -> None:
        self._limit_bytes = min(self._limit_bytes + size, _UNLIMITED_BYTES)
        self._stream.widened_at = now

    def _may_move(self, now: int) -> bool:
        return self._stream.state is _State.OPEN and now >= self._move_at

    def _drain(self, now: int) -> None:
        self._stream.state = _State.DRAINING
        self._stream.drain_until = now + _DRAIN_TIMEOUT + self._transfer_time()
        self._move_at = now + _MOVE_INTERVAL

    def _resume(self, now: int) -> None:
        """Lets each paused subject retry one message, once its earlier messages have results."""
        busy = {message.subject for message in self._stream.in_flight.values()}
        self._retry_at, self._must_requeue = _NEVER, True
        for subject, pause in self._pauses.items():
            if pause.state is _PauseState.WAITING and subject in busy:
                self._retry_at = now + _MIN_RETRY_DELAY
            elif pause.state is _PauseState.WAITING:
                pause.state = _PauseState.DUE

    def _peek(self) -> Message | None:
        """Returns the next message that may be sent. Skipped messages return when they are requeued."""
        if self._must_requeue:
            self._must_requeue = False
            self._unsent = deque(message for message in self._pending if not message.is_in_flight)
        while self._unsent:
            message = self._unsent[0]
            pause = self._pauses.get(message.subject)
            if message.request is not None and (not pause or pause.state is _PauseState.DUE):
                return message
            self._unsent.popleft()
        return None

    def on_connected(self) -> None:
        """Reports that the stream can be written."""
        if self._stream.state is _State.CONNECTING:
            self._stream.state = _State.OPEN

    def on_accepted(self) -> None:
        """Reports the response headers with which a node accepts the stream."""
        self._stream.is_accepted = True

    def next_frame(self, now: int) -> PublishStreamRequest | None:
        """Returns the next frame, whose messages are then in flight, or None if nothing can be sent."""
        stream = self._stream
        if stream.state is not _State.OPEN or not self._fits(self._peek(), 0, 0):
            return None
        if not stream.in_flight:
            stream.heard_at, stream.widened_at, stream.largest_frame_bytes = now, now, 0
        frame = PublishStreamRequest()
        if not stream.sequence:
            frame.publisher.id, frame.publisher.epoch = self._publisher_id, self._epoch
        requests: list[PublishRequest] = []
        size, max_wait = 0, 2**31 - 1
        while self._fits(self._peek(), len(requests), size):
            message = self._unsent.popleft()
            if pause := self._pauses.get(message.subject):
                pause.state = _PauseState.PROBING
                frame.resumed_subjects.append(message.subject)
            assert message.request is not None
            requests.append(message.request)
            size += message.bytes
            if not message.is_streamed:  # a call keeps a tenth of its time for the response
                max_wait = min(max_wait, (message.deadline - now) * 9 // 10)
            message.is_in_flight = True
            stream.sequence += 1
            stream.in_flight[stream.sequence] = message
            stream.in_flight_bytes += message.bytes
        stream.sent_bytes += size
        stream.largest_frame_bytes = max(stream.largest_frame_bytes, size)
        frame.messages.extend(requests)
        frame.max_wait_millis = max(1, max_wait)
        return frame

    def _fits(self, message: Message | None, count: int, size: int) -> bool:
        stream = self._stream
        return (
            message is not None
            and (not stream.in_flight or stream.in_flight_bytes + message.bytes <= self._limit_bytes)
            and (not count or (count < self._frame_messages and size + message.bytes <= _FRAME_BYTES))
        )

    def on_response(self, now: int, response: PublishStreamResponse) -> None:
        stream = self._stream
        stream.is_accepted, stream.has_response, stream.heard_at = True, True, now
        self._last_failure, self._silences, self._denials = None, 0, 0
        if response.throttled:
            self._postpone(now)
        reported, must_close = None, False
        for result in response.results:
            # Nodes before 1.3 respond in order, without a sequence.
            message = stream.in_flight.pop(result.sequence or stream.sequence - len(stream.in_flight) + 1)
            message.is_in_flight = False
            stream.in_flight_bytes -= message.bytes
            self._widen(now, message.bytes)
            if result.HasField("error"):
                failure = self._link.decode(result.error)
                must_close |= self._on_rejected(now, message, failure)
                reported = reported if reported and reported.may_have_happened else failure
            else:
                self._outages = 0
                self._end_probe(message)
                if self._has_delayed_others(now, message):
                    self._postpone(now)
                self._finish(message, result.id)
        if reported:
            self._link.report(reported)
        if must_close:
            self._close()
        elif response.leader and self._may_move(now) and self._link.follow(response.leader):
            self._drain(now)

    def _has_delayed_others(self, now: int, stored: Message) -> bool:
        """Detects a slow link, which a full window may take longer than the timeout to pass."""
        if not stored.is_streamed or now - (stored.deadline - self._timeout) < self._timeout // 10:
            return False
        return next((each for each in self._pending if each.subject not in self._pauses), None) is stored

    def _postpone(self, now: int) -> None:
        """Restarts the timeouts of the streamed messages that wait only for their turn."""
        for message in self._pending:
            pause = self._pauses.get(message.subject)
            if message.is_streamed and (not pause or pause.failure.reason == "RATE_LIMITED"):
                message.deadline = now + self._timeout

    def _end_probe(self, message: Message) -> None:
        if (pause := self._pauses.get(message.subject)) and pause.state is _PauseState.PROBING:
            del self._pauses[message.subject]
            self._must_requeue = True

    def _on_rejected(self, now: int, message: Message, failure: BrokerError) -> bool:
        """Returns whether the stream must be closed after this response."""
        if failure.reason == "PUBLISHER_FENCED":
            self._publisher_id = 0  # a copy of this process has the same ID
            return True
        message.is_in_doubt |= failure.may_have_happened
        self._stream.has_outage |= failure.may_have_happened
        if _is_temporary(failure):
            self._pauses[message.subject] = _Pause(failure)  # the node has fenced the subject
            # A longer delay could outlast a later message, which would fail without an attempt.
            delay = min(round(1_000 * failure.retry_after), self._timeout // 2)
            self._retry_at = min(self._retry_at, now + max(delay, _MIN_RETRY_DELAY))
        else:
            self._end_probe(message)
            self.fail(message, failure)
        return False

    def on_broken(self, now: int, failure: BrokerError) -> None:
        """Reports that the stream has ended, or could not be opened."""
        ended = self._stream
        in_flight = list(ended.in_flight.values())
        is_frame_rejected = in_flight and (
            failure.code is StatusCode.INVALID_ARGUMENT or failure.reason == "BODY_TOO_LARGE"
        )
        if is_frame_rejected or not (ended.is_accepted or failure.may_have_happened):
            for message in in_flight:
                message.is_in_flight = False  # certainly not stored
        self._close()
        if is_frame_rejected:
            self._halve_frames(in_flight, failure)
        elif self._pending or failure.code is StatusCode.DEADLINE_EXCEEDED:
            self._link.report(failure)
            self._last_failure, self._limit_bytes = failure, _SLOW_START_BYTES
            self._blame_large_message(ended, failure)
            self._back_off(now, ended, failure)

    def _halve_frames(self, in_flight: list[Message], failure: BrokerError) -> None:
        """A node rejects a frame after the results of the earlier frames, so it is the first in flight."""
        self._frame_messages = min(self._frame_messages, len(in_flight)) // 2
        if not self._frame_messages or in_flight[0].bytes > _FRAME_BYTES:
            self._frame_messages = _FRAME_MESSAGES
            self.fail(in_flight[0], failure)

    def _blame_large_message(self, ended: _Stream, failure: BrokerError) -> None:
        """Fails a message that a proxy never passes, which would otherwise block all later messages."""
        is_cut = failure.may_have_happened and not failure.reason and failure.code is not StatusCode.DEADLINE_EXCEEDED
        for message in ended.in_flight.values() if ended.is_accepted and is_cut else ():
            if message.bytes > _SUSPECT_BYTES and ended.sent_bytes <= message.bytes + _SLOW_START_BYTES:
                message.broken_streams += 1
                if message.broken_streams >= _MAX_BROKEN_STREAMS:
                    text = _UNDELIVERABLE % message.bytes
                    self.fail(message, self._link.local_error(StatusCode.RESOURCE_EXHAUSTED, text))

    def _back_off(self, now: int, ended: _Stream, failure: BrokerError) -> None:
        """Tries each node once, and then waits. A credential may have been replaced since it was read."""
        nodes = self._link.node_count()
        if failure.may_have_happened:
            self._silences += failure.code is StatusCode.DEADLINE_EXCEEDED
            self._outages += 1
            if self._outages % nodes:
                return
            if not (self._link.has_responded() or ended.is_accepted or self._silences):
                self.fail_all(failure)
                return
            backoff = min(_MIN_RETRY_DELAY << min(self._outages // nodes - 1, 10), _MAX_BACKOFF)
            # The random ID keeps the clients of a failed node from retrying at the same time.
            self._open_at = ended.opened_at + backoff - backoff * (self._publisher_id & 63) // 128
        elif failure.is_transient:
            self._open_at = now + round(1_000 * failure.retry_after)
        elif not ended.has_response:
            self._denials += 1
            if failure.code is not StatusCode.UNAUTHENTICATED or self._denials > nodes:
                self.fail_all(failure)

    def _close(self) -> None:
        """Ends the stream. The next epoch fences whatever it may still deliver."""
        ended = self._stream
        if ended.state is _State.CLOSED:
            return
        self._stream, self._must_requeue = _Stream(), True
        self._link.close()
        in_doubt = [message for message in ended.in_flight.values() if message.is_in_flight]
        for message in in_doubt:
            message.is_in_doubt, message.is_in_flight = True, False
        self._epoch += ended.has_outage or bool(in_doubt)
        subjects = {message.subject for message in self._pending} if self._pauses else set()
        self._pauses = {subject: pause for subject, pause in self._pauses.items() if subject in subjects}
        for pause in self._pauses.values():
            if ended.has_outage or pause.state is _PauseState.PROBING:
                pause.state = _PauseState.DUE
