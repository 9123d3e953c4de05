"""A message from a consumer group."""

import math
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Self

from raftbroker.batches import Run
from raftbroker.contract.broker_pb2 import Lease, LeasedMessage, Settlement
from raftbroker.message import Message

_LONGEST_SECONDS = 366 * 24 * 3600
_REASON_CHARACTERS = 256


@dataclass(frozen=True, slots=True)
class Attempt(Message):
    """A message as delivered by a group."""

    attempt: int
    """The attempt number. It starts at 1 and increases with each failed attempt."""
    last_failure: str
    """The reason the previous attempt failed; empty on the first attempt."""

    @classmethod
    def _leased(cls, leased: LeasedMessage, **more: Any) -> Self:  # noqa: ANN401 (the fields of a subclass)
        return cls.of(leased.message, attempt=leased.lease.attempt, last_failure=leased.last_failure, **more)


@dataclass(frozen=True, slots=True)
class Delivery(Attempt):
    """One attempt to process a message from a consumer group. `retry`, `release` and `dead_letter` set the outcome. The
    last outcome set is sent when the handler or loop iteration ends, even after an exception. Durations are clamped to
    between 0 and 366 days.

    If no outcome is set, `with message:` acknowledges if its block ends without an exception, including through `break`
    or `return`. Otherwise it retries with the exception's text, and re-raises the exception.
    """

    _run: Run = field(repr=False)
    _choices: list[Settlement] = field(repr=False, default_factory=list)

    @property
    def is_lost(self) -> bool:
        """Whether the handler must stop, because another worker may receive the message: the lease is lost, no node has
        confirmed it in time, or the handler has timed out. `Client` also cancels the handler's task. The handler should
        stop with an exception, because returning normally may acknowledge the message."""
        return self._run.stopped

    def retry(self, reason: str, delay_seconds: float = 0) -> None:
        """Counts the attempt as failed. The message is redelivered after the delay, or after the group's backoff if the
        delay is 0. After its last attempt, it becomes a dead letter."""
        self._choices.append(self._settlement(Settlement.RETRY, delay_seconds, reason))

    def release(self, delay_seconds: float = 0) -> None:
        """Returns the message to the group after the delay, without counting an attempt."""
        self._choices.append(self._settlement(Settlement.RELEASE, delay_seconds))

    def dead_letter(self, reason: str) -> None:
        """Dead-letters the message without further attempts."""
        self._choices.append(self._settlement(Settlement.DEAD_LETTER, 0, reason))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        failure = None
        if error is not None:
            failure = type(error).__name__
            with suppress(Exception):  # an exception without a text must still retry
                failure += f": {error}"
        self._choices.append(self._outcome(failure))

    def _outcome(self, failure: str | None = None) -> Settlement:
        """Returns the last chosen outcome, or else the default outcome for success or failure."""
        if self._choices:
            return self._choices[-1]
        return self._settlement(Settlement.RETRY, 0, failure) if failure else self._settlement(Settlement.ACK, 0)

    def _settlement(self, action: Settlement.Action, seconds: float, reason: str = "") -> Settlement:
        return settlement_of(self._run.message.lease, action, seconds, reason)


def settlement_of(lease: Lease, action: Settlement.Action, seconds: float, reason: str) -> Settlement:
    millis = math.ceil(1000 * min(max(seconds, 0), _LONGEST_SECONDS))
    text = reason[:_REASON_CHARACTERS].encode(errors="replace").decode()  # protobuf rejects lone surrogates
    if action == Settlement.EXTEND:
        return Settlement(lease=lease, action=action, lease_millis=millis)
    return Settlement(lease=lease, action=action, delay_millis=millis, reason=text)
