"""Messages and subscription start positions."""

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Any, Self

from raftbroker.contract.broker_pb2 import MessageResponse, SubscribeRequest

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_ROLLED_BACK = "history was rolled back, so messages that this subscriber received are lost"


@dataclass(frozen=True, slots=True)
class Message:
    """A message in a subject."""

    id: int
    """The message's sequence number in its subject, starting at 1. Broadcasts are not stored and have ID 0."""
    subject: str
    body: bytes
    headers: Mapping[str, str]
    published_at: datetime
    """When the broker accepted the message."""
    expires_at: datetime | None
    """When the message expires, or None if it never expires."""
    deliver_at: datetime | None
    """The earliest time at which groups may deliver the message; None means immediately."""
    position: bytes
    """Where a pattern subscription resumes after this message; see `Start.position`. Otherwise empty."""

    @classmethod
    def of(cls, response: MessageResponse, **more: Any) -> Self:  # noqa: ANN401 (the fields of a subclass)
        expires_at, deliver_at = response.expires_at_millis, response.deliver_at_millis
        return cls(
            id=response.id,
            subject=response.subject,
            body=response.body,
            headers=dict(response.headers),
            published_at=_time(response.published_at_millis),
            expires_at=_time(expires_at) if expires_at else None,
            deliver_at=_time(deliver_at) if deliver_at else None,
            position=response.position,
            **more,
        )


@dataclass(frozen=True, slots=True)
class AppendMessage:
    """A message with headers, for `Client.append`."""

    body: bytes | str
    headers: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Head:
    """The end of a subject."""

    last_id: int
    """The ID of the last message, even if that is gone; 0 if there was none. Of several writers that use it as
    `expected_last_id`, exactly one succeeds."""
    message: Message | None
    """The last message; None if there is none, or if it has expired or was removed."""


@dataclass(frozen=True, slots=True)
class Read:
    """Makes a subscription end once it has caught up."""

    skip_removed: bool


@dataclass(slots=True)
class Listener:
    """The callbacks of one subscription."""

    subject: str
    on_rollback: Callable[[datetime], None] | None
    on_progress: Callable[[int], None] | None = None
    on_caught_up: Callable[[], None] | None = None
    on_end: Callable[[int], None] | None = None

    def messages_of(self, frames: Sequence[MessageResponse]) -> Iterator[Message]:
        """Yields the messages, and passes the other frames to the callbacks."""
        for frame in frames:
            if not frame.HasField("progress"):
                yield Message.of(frame)
            elif frame.progress.HasField("rollback"):
                (self.on_rollback or self._warn)(_time(frame.progress.rollback.recovery_point_millis))
            else:
                if self.on_progress:
                    self.on_progress(frame.progress.head_id)
                if frame.progress.caught_up and self.on_end:
                    self.on_end(frame.progress.head_id)
                if frame.progress.caught_up and self.on_caught_up:
                    self.on_caught_up()
                    self.on_caught_up = None  # the stream of each reconnect catches up again

    def _warn(self, point: datetime) -> None:
        logging.getLogger("raftbroker").warning(
            "%s: subject=%s recovery_point=%s", _ROLLED_BACK, self.subject, point.isoformat()
        )


@dataclass(frozen=True, slots=True)
class Reach:
    """The number of subscriptions that received a broadcast, and the number of nodes that could not deliver it."""

    subscriptions: int
    unreachable_nodes: int


@dataclass(frozen=True, slots=True)
class Start:
    """Where a subscription starts. Create it with one of the class methods."""

    _from_id: int | None = None
    _from_time: datetime | None = None
    _from_earliest: bool = False
    _from_position: bytes | None = None
    _last_received_millis: int | None = None

    @classmethod
    def now(cls) -> Start:
        """Starts with the first message published after the subscription is established."""
        return cls()

    @classmethod
    def earliest(cls) -> Start:
        """Starts with the earliest message that still exists."""
        return cls(_from_earliest=True)

    @classmethod
    def id(cls, id: int) -> Start:
        """Starts with the first message whose ID is at least the given ID. To resume in another process, use the last
        ID + 1. Not supported for patterns."""
        return cls(_from_id=id)

    @classmethod
    def position(cls, position: bytes) -> Start:
        """Resumes a pattern subscription after the message with the given position."""
        return cls(_from_position=position)

    @classmethod
    def time(cls, at: datetime) -> Start:
        """Starts with the first message accepted at or after this time. A time without a zone is local time."""
        return cls(_from_time=at.astimezone(UTC))

    def after(self, frames: Sequence[MessageResponse]) -> Start:
        """Returns the position from which the subscription resumes after these frames."""
        start = self
        for frame in reversed(frames):
            if frame.position:
                return Start.position(frame.position)
            if frame.id:
                return Start(_from_id=frame.id + 1, _last_received_millis=frame.published_at_millis)
            if frame.progress.HasField("rollback"):
                return replace(self, _last_received_millis=frame.progress.rollback.recovery_point_millis)
            if frame.HasField("progress") and start == Start.now():
                # Resolve "now" to a fixed ID, so that a reconnect does not skip messages. The other start positions do
                # not depend on when the client connects.
                start = Start(_from_id=frame.progress.head_id + 1, _last_received_millis=0)
        return start

    def is_beyond(self, frame: MessageResponse) -> bool:
        """Returns whether the frame reports a head below an ID that this subscription has already passed."""
        passed = self._from_id - 1 if self._from_id and self._last_received_millis is not None else 0
        return frame.HasField("progress") and frame.progress.head_id < passed

    def request(self, subject: str, read: Read | None) -> SubscribeRequest:
        request = SubscribeRequest(subject=subject, progress=True, last_received_millis=self._last_received_millis)
        if read:
            request.end_at_head, request.skip_removed = True, read.skip_removed
        if self._from_id is not None:
            request.from_id = self._from_id
        elif self._from_time is not None:
            request.from_time_millis = (self._from_time - _EPOCH) // timedelta(milliseconds=1)
        elif self._from_position is not None:
            request.from_position = self._from_position
        elif self._from_earliest:
            request.from_earliest = True
        return request


def _time(millis: int) -> datetime:
    return _EPOCH + timedelta(milliseconds=millis)
