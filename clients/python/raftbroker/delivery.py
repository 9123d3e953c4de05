"""A message of a group."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Self

from raftbroker.contract.broker_pb2 import Lease, Settlement
from raftbroker.message import Message

_LONGEST_SECONDS = 366 * 24 * 3600
_REASON_CHARACTERS = 256


@dataclass(frozen=True, slots=True)
class Delivery(Message):
    """One attempt to process a message of a group. `retry`, `release` and `dead_letter` choose the outcome. The last
    choice is sent when the handler or the turn of the loop ends, even after an exception. Times are limited to 0 to 366
    days.

    Without such a choice, `with message:` acknowledges if its block ends without an exception, also with `break` or
    `return`. Otherwise it retries with the exception's text, and raises the exception again."""

    attempt: int
    """1 in the first attempt. Each retry and each expired lease adds 1."""
    last_failure: str
    """Why the previous attempt failed; empty in the first attempt."""
    _lease: Lease = field(repr=False)
    _holds: Callable[[Lease], bool] = field(repr=False)
    _extend: Callable[[Settlement], object] = field(repr=False)
    _choices: list[Settlement] = field(repr=False, default_factory=list)

    @property
    def is_lost(self) -> bool:
        """Whether the lease is known to be over, so that another worker may get the message."""
        return not self._holds(self._lease)

    def retry(self, reason: str, delay_seconds: float = 0) -> None:
        """Counts the attempt as failed. The message returns after the delay; 0: after the group's backoff. After its
        last attempt, it becomes a dead letter."""
        self._choices.append(self._settlement(Settlement.RETRY, delay_seconds, reason))

    def release(self, delay_seconds: float = 0) -> None:
        """Returns the message to the group after the delay, without counting an attempt."""
        self._choices.append(self._settlement(Settlement.RELEASE, delay_seconds))

    def dead_letter(self, reason: str) -> None:
        """Makes the message a dead letter, without further attempts."""
        self._choices.append(self._settlement(Settlement.DEAD_LETTER, 0, reason))

    def extend(self, seconds: float = 0) -> None:
        """Begins the lease again, without waiting for an answer; 0: the group's lease. The worker never does this by
        itself, because the lease is the timeout for a handler that hangs."""
        self._extend(self._settlement(Settlement.EXTEND, seconds))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        self._choices.append(self._outcome(None if error is None else f"{type(error).__name__}: {error}"))

    def _outcome(self, failure: str | None = None) -> Settlement:
        """Returns the last choice, or else what follows from success or failure."""
        if self._choices:
            return self._choices[-1]
        return self._settlement(Settlement.RETRY, 0, failure) if failure else self._settlement(Settlement.ACK, 0)

    def _settlement(self, action: Settlement.Action, seconds: float, reason: str = "") -> Settlement:
        millis = math.ceil(1000 * min(max(seconds, 0), _LONGEST_SECONDS))
        text = reason[:_REASON_CHARACTERS].encode(errors="replace").decode()  # protobuf refuses lone surrogates
        if action == Settlement.EXTEND:
            return Settlement(lease=self._lease, action=action, lease_millis=millis)
        return Settlement(lease=self._lease, action=action, delay_millis=millis, reason=text)
