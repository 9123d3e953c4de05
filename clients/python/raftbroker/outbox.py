"""Tracks a publisher's messages until they are finished."""

from __future__ import annotations

import asyncio
import math
from collections import Counter, OrderedDict, deque
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, field
from itertools import takewhile
from operator import attrgetter

from grpc import StatusCode

from raftbroker.contract.broker_pb2 import PublishRequest, PublishResult, PublishStreamRequest
from raftbroker.errors import BrokerError
from raftbroker.failures import Receipt
from raftbroker.retries import FIRST_PAUSE
from raftbroker.slowstart import INITIAL_BYTES, SlowStart

_FRAME_BYTES = 512 << 10
"""Limits the total message size per frame. A larger message gets its own frame."""

_MAX_WAIT_MILLIS = 2**31 - 1
"""How long a rate limit may delay a streamed message."""

_FRAME_RESUMPTIONS = 100
"""Limits the subjects that a frame resumes without having messages for them."""

_SUSPECT_BYTES, _MAX_BROKEN_STREAMS = 64 << 10, 4
"""A message above this size fails once it has broken this many streams."""

_UNDELIVERABLE = (
    "every stream broke while sending this message of %d bytes; a proxy probably limits the request size, such as "
    "nginx with client_max_body_size"
)


@dataclass(slots=True, eq=False)
class Pending:
    request: PublishRequest | None  # None once the message is finished
    subject: str
    order: int
    size: int
    give_up_at: float
    answer: asyncio.Future[int] | Future[int]
    receipt: Receipt | None
    frame_size: int = 0
    was_rejected: bool = False
    doubts: int = 0  # the attempts that may have published the message
    broken_streams: int = 0  # the streams that broke although they began with this message


@dataclass(slots=True)
class _Frame:
    request: PublishStreamRequest = field(default_factory=PublishStreamRequest)
    size: int = 0


@dataclass(slots=True)
class _Pause:
    """Holds a rejected subject's messages, so that they neither overtake each other nor delay other subjects."""

    held: deque[Pending] = field(default_factory=deque)
    until: float = 0
    failure: BrokerError | None = None
    quota: str = ""  # the description of the exceeded quota, if any

    def is_over(self, now: float, quotas: dict[str, float]) -> bool:
        """Returns whether the retry delay has passed, or no message is waiting for it."""
        return now >= quotas.get(self.quota, self.until) or all(message.request is None for message in self.held)

    def rank(self) -> float:
        """Orders the retries. A quota serves its oldest messages first, which would otherwise time out."""
        return self.held[0].order if self.quota and self.held else math.inf


class Outbox:
    """Decides which messages to send next. Times are in seconds on a monotonic clock."""

    def __init__(self, on_finish: Callable[[Pending, int | BrokerError], None]) -> None:
        self._on_finish = on_finish
        # The unfinished messages in call order. The other collections may still contain finished messages.
        self.pending: OrderedDict[Pending, None] = OrderedDict()
        self._paused: OrderedDict[str, _Pause] = OrderedDict()
        # The subjects that have had a retry rejected, and no message stored since. Excludes calls, which are never
        # postponed, and can be too many to scan.
        self._failing: set[str] = set()
        # When to retry each exceeded quota. A quota's subjects share this time.
        self._quotas: dict[str, float] = {}
        # Below the default after a node has rejected a frame.
        self._frame_limit = _FRAME_BYTES
        # Why the previous stream ended, or None if a node has responded since.
        self.failure: BrokerError | None = None
        self._unsent: deque[Pending] = deque()
        self._last_stored = -1
        self._slow_start = SlowStart()
        self._begin_stream()

    def _begin_stream(self) -> None:
        self.in_flight: dict[int, Pending] = {}
        self._in_flight_by_subject: Counter[str] = Counter()
        self._resumed: set[str] = set()
        self._sent = self._answered = 0
        self._slow_start.begin_stream()
        self._suspect: Pending | None = None  # may have broken the stream
        self.has_stored = self._starts_with_suspect = False

    def rewind(self) -> None:
        """Queues all unfinished messages for a new stream. The interrupted subjects go last, so that subjects take
        turns. The suspect goes first, to show whether it can pass."""
        requeued, suspect = {*self._in_flight_by_subject, *self._paused}, self._suspect
        for pause in self._paused.values():
            pause.held.clear()
        first: list[Pending] = []
        last: list[Pending] = []
        for message in self.pending:
            if message.subject in requeued and not self._hold(message):
                goes_first = suspect and message.subject == suspect.subject and message.order <= suspect.order
                (first if goes_first else last).append(message)
        waiting = [message for message in self._unsent if message in self.pending and message.subject not in requeued]
        self._unsent = deque(first + waiting + last)
        self._begin_stream()
        self._starts_with_suspect = bool(first)

    def add(self, message: Pending) -> None:
        self.pending[message] = None
        self._unsent.append(message)

    def finish(self, message: Pending, result: int | BrokerError) -> None:
        """Completes a message unless it is already finished. The message is not sent afterwards."""
        if message.request is not None:
            message.request = None
            del self.pending[message]
            self._on_finish(
                message, result._in_doubt() if message.doubts and isinstance(result, BrokerError) else result
            )

    def fail_all(self, failure: BrokerError) -> None:
        for message in list(self.pending):
            self.finish(message, failure)

    def postpone(self, give_up_at: float) -> None:
        """Moves the deadline of streamed messages that only wait for a rate limit. Calls keep their deadlines."""
        for message in self.pending:
            if message.receipt and message.subject not in self._failing:
                message.give_up_at = give_up_at

    def expire(self, now: float, node: str) -> None:
        for message in self._overdue(now):
            self._time_out(message, node)
        if self._failing:
            self._failing &= {message.subject for message in self.pending}

    def shed(self, by: float, node: str, *, only_overtaken: bool) -> None:
        """Fails the paused messages that would time out by the given time. A message that no later message has
        overtaken may be waiting for the whole cluster."""
        for message in self._overdue(by) if self._paused else ():
            if message.subject in self._paused and (not only_overtaken or message.order < self._last_stored):
                self._time_out(message, node)

    def _overdue(self, by: float) -> list[Pending]:
        # Deadlines follow the call order, except that failing subjects are not postponed.
        select = filter if self._failing else takewhile
        return list(select(lambda message: message.give_up_at <= by, self.pending))

    def _time_out(self, message: Pending, node: str) -> None:
        failure = self._paused.get(message.subject, self).failure
        if not (failure and failure.is_transient):
            failure = BrokerError(node, StatusCode.DEADLINE_EXCEEDED, "request timed out")
        self.finish(message, failure)

    def next_frame(self, now: float) -> tuple[PublishStreamRequest, int]:
        """Returns the next frame and its size, which is 0 if there is nothing to send."""
        self._slow_start.on_tick(now)
        frame = _Frame()
        for subject, pause in self._due(now):
            if subject not in self._in_flight_by_subject and self._slow_start.retry_bytes < _FRAME_BYTES:
                self._resume(subject, pause, frame)
        while self._unsent and (self._hold(self._unsent[0]) or self._put(self._unsent[0], frame)):
            self._unsent.popleft()
        while self._resumed and frame.size and len(frame.request.resumed_subjects) < _FRAME_RESUMPTIONS:
            frame.request.resumed_subjects.append(self._resumed.pop())
        messages = [self.in_flight[self._sent - i] for i in range(len(frame.request.messages))]
        for message in messages:
            message.frame_size = frame.size
        # A call keeps a tenth of its time for the response.
        left = min((message.give_up_at for message in messages if not message.receipt), default=math.inf) - now
        frame.request.max_wait_millis = int(min(max(1, 0.9 * left * 1000), _MAX_WAIT_MILLIS))
        return frame.request, frame.size

    def _due(self, now: float) -> list[tuple[str, _Pause]]:
        is_suspect_next = self._starts_with_suspect and self._unsent and not self._sent
        if self._slow_start.retry_bytes >= _FRAME_BYTES or self._slow_start.is_exceeded or is_suspect_next:
            return []
        due = [(subject, pause) for subject, pause in self._paused.items() if pause.is_over(now, self._quotas)]
        return sorted(due, key=lambda entry: entry[1].rank())

    def _resume(self, subject: str, pause: _Pause, frame: _Frame) -> None:
        """Resends rejected messages, with only one frame's worth in flight, because they may be rejected again. The
        pause ends with the last rejected message."""
        self._resumed.add(subject)
        pause.held = deque(sorted(pause.held, key=attrgetter("order")))
        while pause.held and pause.held[0].was_rejected:
            if self._slow_start.retry_bytes >= _FRAME_BYTES or not self._put(pause.held[0], frame):
                return
            pause.held.popleft()
            self._paused.move_to_end(subject)  # the subjects take turns
        del self._paused[subject]
        self._unsent.extendleft(reversed(pause.held))

    def _hold(self, message: Pending) -> bool:
        """Sets a message aside if its subject is paused, and returns whether it did so."""
        if pause := self._paused.get(message.subject):
            pause.held.append(message)
        return pause is not None

    def _put(self, message: Pending, frame: _Frame) -> bool:
        """Adds a message to the frame, or skips it if it is finished. Returns False if the frame is full."""
        if message.request is None:
            return True
        if frame.size and frame.size + message.size > self._frame_limit:
            return False
        if not self._slow_start.try_send(message.size, message.was_rejected):
            return False
        frame.request.messages.append(message.request)
        frame.size += message.size
        if message.subject in self._resumed:
            self._resumed.remove(message.subject)
            frame.request.resumed_subjects.append(message.subject)
        self._sent += 1
        self.in_flight[self._sent] = message
        self._in_flight_by_subject[message.subject] += 1
        message.doubts += 1
        return True

    def settle(self, result: PublishResult, failure: BrokerError | None, now: float) -> None:
        self._answered += 1
        message = self.in_flight.pop(result.sequence or self._answered)  # nodes before 1.3 respond in order
        if left := self._in_flight_by_subject.pop(message.subject) - 1:
            self._in_flight_by_subject[message.subject] = left
        self._slow_start.on_result(message.size, message.was_rejected, now)
        if failure:
            message.doubts -= not failure.may_have_happened
        else:
            self.has_stored, self._last_stored = True, max(self._last_stored, message.order)
            self._failing.discard(message.subject)
        if failure and (failure.is_outage or failure.code is StatusCode.RESOURCE_EXHAUSTED):
            pause = self._paused.setdefault(message.subject, _Pause())
            if failure.is_transient:
                pause.failure, pause.until = failure, now + max(failure.retry_after, FIRST_PAUSE)
                pause.quota = failure.message if failure.reason == "QUOTA_EXCEEDED" else ""
                if pause.quota and now >= self._quotas.get(pause.quota, now):
                    self._quotas[pause.quota] = pause.until
                pause.held.append(message)
                if message.was_rejected and message.receipt:
                    self._failing.add(message.subject)
                message.was_rejected = True
                return
        self.finish(message, failure or result.id)

    def reject_frame(self, failure: BrokerError) -> bool:
        """Handles an error that ended the stream because of one frame. Returns False for other errors."""
        first = next(iter(self.in_flight.values()), None)
        if not (first and (failure.code is StatusCode.INVALID_ARGUMENT or failure.reason == "BODY_TOO_LARGE")):
            return False
        # A node rejects a frame after responding to the earlier frames. Split it until the guilty message is alone.
        self._mark_in_flight_as_not_stored()
        self._frame_limit = first.frame_size // 2
        if first.frame_size == first.size:
            self._frame_limit = _FRAME_BYTES
            self.finish(first, failure)
        return True

    def on_broken(self, failure: BrokerError, accepted: bool) -> bool:
        """Makes the next stream start slowly, and looks for a message that is too large for a proxy. Returns whether
        it has blamed a message."""
        self.failure = failure
        self._slow_start.restart(min(INITIAL_BYTES, self._frame_limit))
        if not (accepted or failure.may_have_happened):
            self._mark_in_flight_as_not_stored()
        if not (accepted and failure.is_outage) or failure.reason or failure.code is StatusCode.DEADLINE_EXCEEDED:
            return False
        large = (message for message in self.in_flight.values() if message.size > _SUSPECT_BYTES)
        suspect = self._suspect = next((each for each in large if each in self.pending and not each.was_rejected), None)
        if not suspect or self.has_stored or self._slow_start.sent_bytes > suspect.size + INITIAL_BYTES:
            return False
        suspect.broken_streams += 1
        if suspect.broken_streams >= _MAX_BROKEN_STREAMS:
            text = _UNDELIVERABLE % suspect.size
            self.finish(suspect, BrokerError(failure.node, StatusCode.RESOURCE_EXHAUSTED, text))
        return True

    def _mark_in_flight_as_not_stored(self) -> None:
        for message in self.in_flight.values():
            message.doubts -= 1
