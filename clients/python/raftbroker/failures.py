"""Tracks the publish failures that the application has not read."""

import asyncio
import copy
import threading
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from raftbroker.errors import BrokerError

# Reentrant, because a signal handler may close a publisher.
_LOCK = threading.RLock()


@dataclass(slots=True)
class _Tally:
    first: Exception
    count: int = 0


class Receipt:
    """Records whether the application has asked for a message's result."""

    is_read = False
    tally: _Tally | None = None

    def read(self) -> None:
        with _LOCK:
            if self.tally and not self.is_read:
                self.tally.count -= 1
            self.is_read = True


class UnreadFailures:
    """Counts a publisher's unread failures in constant memory. Thread-safe."""

    _tally: _Tally | None = None

    def add(self, receipt: Receipt, failure: Exception) -> None:
        with _LOCK:
            if not receipt.is_read:
                if not (self._tally and self._tally.count):
                    self._tally = _Tally(failure)
                self._tally.count += 1
                first = self._tally.first
                if isinstance(first, BrokerError) and isinstance(failure, BrokerError) and failure.may_have_happened:
                    self._tally.first = first._in_doubt()
                receipt.tally = self._tally

    def report(self) -> None:
        """Raises an error if there are unread failures since the previous report."""
        with _LOCK:
            tally, self._tally = self._tally, None
        if tally and tally.count:
            error = copy.copy(tally.first)
            error.args = (f"{tally.count} of the publisher's messages failed; first error: {tally.first}",)
            raise error


class Answer(asyncio.Future[int]):
    """A future that records whether its result was read."""

    def __init__(self) -> None:
        super().__init__()
        self.receipt = Receipt()

    def __await__(self) -> Generator[Any, None, int]:
        self.receipt.read()
        return super().__await__()

    def result(self) -> int:
        self.receipt.read()
        return super().result()

    def exception(self) -> BaseException | None:
        self.receipt.read()
        return super().exception()


@contextmanager
def preserving(error: BaseException | None) -> Iterator[None]:
    """Adds a failure during cleanup as a note to the exception that is already propagating, if any."""
    try:
        yield
    except Exception as failure:
        if not isinstance(error, Exception):  # SystemExit would not show the note
            raise
        error.add_note(str(failure))
