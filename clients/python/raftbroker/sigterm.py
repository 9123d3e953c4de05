"""SIGTERM drains the workers of the main thread, and keeps its usual effect. Python allows handlers only there."""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

_GRACE_SECONDS = 3.0
"""How long a program without its own handler has to end by itself, after its workers have drained."""


class _Handler:
    """One handler for all workers, because they may end in any order."""

    def __init__(self) -> None:
        self.earlier = signal.getsignal(signal.SIGTERM) or signal.SIG_DFL
        self.drains: list[Callable[[], object]] = []
        self.called = False

    def __call__(self, number: int, frame: FrameType | None) -> None:
        self.called = True
        for drain in self.drains:
            drain()
        if callable(self.earlier):
            self.earlier(number, frame)

    def uninstall(self) -> None:
        signal.signal(signal.SIGTERM, self.earlier)
        if self.called and self.earlier == signal.SIG_DFL:
            end = threading.Timer(_GRACE_SECONDS, os.kill, (os.getpid(), signal.SIGTERM))
            end.daemon = True
            end.start()


@contextmanager
def on_sigterm(drain: Callable[[], object], wanted: bool) -> Iterator[None]:
    """Calls `drain` for each SIGTERM. The last block that ends restores the earlier handler."""
    if not wanted or threading.current_thread() is not threading.main_thread():
        yield
        return
    current = signal.getsignal(signal.SIGTERM)
    handler = current if isinstance(current, _Handler) else _Handler()
    signal.signal(signal.SIGTERM, handler)
    handler.drains.append(drain)
    try:
        yield
    finally:
        handler.drains.remove(drain)
        replaced = signal.getsignal(signal.SIGTERM) is not handler
        if not handler.drains and not replaced:
            handler.uninstall()


def _after_fork() -> None:
    """Lets SIGTERM end a child, such as one of a pool. It has none of its parent's workers."""
    if isinstance(handler := signal.getsignal(signal.SIGTERM), _Handler):
        signal.signal(signal.SIGTERM, handler.earlier)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
