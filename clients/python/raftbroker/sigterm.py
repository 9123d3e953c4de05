"""Drains the main thread's workers on SIGTERM, preserving the signal's usual effect. Python allows signal handlers only
in the main thread."""

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

_GRACE_SECONDS = 3.0
"""How long a program without its own SIGTERM handler is given to exit after its workers have drained."""

_ending = threading.Event()
"""Set once SIGTERM is about to terminate the program. Restarted workers must not postpone termination."""


class _Handler:
    """The SIGTERM handler. All workers share it, because they may terminate in any order."""

    def __init__(self) -> None:
        self.earlier = signal.getsignal(signal.SIGTERM) or signal.SIG_DFL
        self.drains: list[Callable[[], object]] = []
        self.awaited: list[Callable[[], object]] | None = None
        """The workers that must drain before a deferred SIGTERM terminates the program."""

    def __call__(self, number: int, frame: FrameType | None) -> None:
        if self.earlier == signal.SIG_DFL and self.awaited is None:
            self.awaited = list(self.drains)
        for drain in self.drains:
            drain()
        if callable(self.earlier):
            self.earlier(number, frame)

    def remove(self, drain: Callable[[], object]) -> None:
        self.drains.remove(drain)
        if self.awaited and drain in self.awaited:
            self.awaited.remove(drain)
        replaced = signal.getsignal(signal.SIGTERM) is not self
        if replaced:
            return
        if not self.drains or self.awaited == []:
            signal.signal(signal.SIGTERM, self.earlier)
        if self.awaited == []:
            _ending.set()
            end = threading.Timer(_GRACE_SECONDS, os.kill, (os.getpid(), signal.SIGTERM))
            end.daemon = True
            end.start()


@contextmanager
def on_sigterm(drain: Callable[[], object], wanted: bool) -> Iterator[None]:
    """Calls `drain` for each SIGTERM. The last block to exit restores the previous handler."""
    if not wanted or _ending.is_set() or threading.current_thread() is not threading.main_thread():
        yield
        return
    current = signal.getsignal(signal.SIGTERM)
    handler = current if isinstance(current, _Handler) else _Handler()
    signal.signal(signal.SIGTERM, handler)
    handler.drains.append(drain)
    try:
        yield
    finally:
        handler.remove(drain)


def _after_fork() -> None:
    """Lets SIGTERM terminate a forked child, such as a pool process, which has none of its parent's workers."""
    _ending.clear()
    if isinstance(handler := signal.getsignal(signal.SIGTERM), _Handler):
        signal.signal(signal.SIGTERM, handler.earlier)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
