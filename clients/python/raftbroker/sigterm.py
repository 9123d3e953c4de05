"""SIGTERM drains the workers of the main thread. Python allows signal handlers only there."""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager


class _Handler:
    """One handler for all workers, because they may end in any order."""

    def __init__(self) -> None:
        self.earlier = signal.getsignal(signal.SIGTERM) or signal.SIG_DFL
        self.drains: list[Callable[[], object]] = []

    def __call__(self, *_: object) -> None:
        for drain in self.drains:
            drain()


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
            signal.signal(signal.SIGTERM, handler.earlier)
