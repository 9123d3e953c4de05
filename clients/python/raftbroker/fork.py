"""Fork safety checks.

gRPC's asyncio API uses one thread for all channels of a process. The thread does not survive a fork, and nothing
restarts it. So a child can use gRPC only if the parent had no channel at the fork; `background` therefore disconnects
idle clients before a fork.
"""

import os
import threading
import time
from contextlib import suppress
from pathlib import Path
from weakref import WeakSet

import grpc

_SHUTDOWN_SECONDS = 2.0
"""How long a fork waits for gRPC's native threads to exit. They keep running if another library in the program uses
gRPC."""

_channels: WeakSet[grpc.aio.Channel] = WeakSet()
_inherited: list[grpc.aio.Channel] = []
_was_used = _was_running = _lost = False


def track(channel: grpc.aio.Channel) -> None:
    global _was_used
    _was_used = True
    _channels.add(channel)


def is_grpc_running() -> bool:
    # Look for gRPC's polling thread by name, because no API exposes it. The thread exits once the last channel and call
    # have been freed.
    return any("_poll_wrapper" in thread.name for thread in threading.enumerate())


def require_grpc() -> None:
    """Raises RuntimeError if gRPC is unusable after a fork, in which case calls would hang forever."""
    if _lost:
        raise RuntimeError(
            "this process was forked while its parent used gRPC, which is not fork-safe; fork only while no call, "
            'subscription, publisher, worker or asyncio Client is open, or use multiprocessing\'s "spawn"'
        )


def _has_native_threads() -> bool:
    """Returns whether gRPC's native threads are running. Always False on systems without /proc."""
    for thread in Path("/proc/self/task").glob("*"):
        with suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            if (thread / "comm").read_bytes().startswith((b"grpc_", b"event_engine", b"lifeguard")):
                return True
    return False


def _before() -> None:
    global _was_used, _was_running
    _was_running = is_grpc_running()
    if _was_used and not _was_running:
        _was_used = False
        # Wait for gRPC core to finish shutting down in the background, so that the child does not inherit a held lock.
        give_up_at = time.monotonic() + _SHUTDOWN_SECONDS
        while _has_native_threads() and time.monotonic() < give_up_at:
            time.sleep(0.001)


def _in_child() -> None:
    global _lost
    _lost |= _was_running
    _inherited.extend(_channels)  # freeing the last channel would wait for the lost thread


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before, after_in_child=_in_child)
