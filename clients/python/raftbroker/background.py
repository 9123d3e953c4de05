"""The event loop thread shared by all blocking clients. A single loop is used because gRPC wakes every loop for every
event."""

import asyncio
import copy
import gc
import os
import threading
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from weakref import WeakSet

from raftbroker.client import Client
from raftbroker.errors import BrokerError
from raftbroker.fork import is_grpc_running, require_grpc
from raftbroker.greenlets import require_native_threads

_FORK_SECONDS = 5.0
"""Maximum time that a fork waits for the event loop, which may be blocked by a callback."""

_RELEASE_SECONDS = 2.0
"""Maximum time that a fork waits for gRPC to release a cancelled publish stream, which it does asynchronously."""


class Background:
    """An event loop on a lazily started thread. A forked child gets its own loop."""

    def __init__(self) -> None:
        self.clients: WeakSet[Client] = WeakSet()
        self._reset()

    def _reset(self) -> None:
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None
        self._forked = threading.Event()
        self._thread_pid = 0

    @property
    def loop(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                self._thread = threading.Thread(target=self._loop.run_forever, name="raftbroker", daemon=True)
                self._thread.start()
                self._thread_pid = os.getpid()
            elif self._thread_pid != os.getpid():
                raise RuntimeError(
                    "this process was forked without Python's fork hooks after its parent had used a client, so the "
                    "client's thread is gone; make the first call after the fork, or start uWSGI with --lazy-apps"
                )
            return self._loop

    def require_other_thread(self) -> None:
        if threading.current_thread() is self._thread:
            raise RuntimeError("observe, token and on_status run on the client's thread, and must not call the client")

    def wait[Result](self, work: Callable[[], Awaitable[Result]]) -> Result:
        """Runs the work on the loop, and returns its result."""

        async def run() -> Result:
            try:
                return await work()
            except BrokerError as error:
                # Its traceback holds gRPC objects, which prevent a fork for as long as the caller keeps the error.
                detached = copy.copy(error)
            raise detached

        self.require_other_thread()
        require_native_threads()
        require_grpc()
        loop = self.loop
        future = asyncio.run_coroutine_threadsafe(run(), loop)
        try:
            return future.result()
        finally:
            future.cancel()  # after Ctrl-C, the work must not continue

    def _before_fork(self) -> None:
        """Disconnects the clients if all are idle, and stops the loop until after the fork. The clients reconnect
        later."""
        if self._loop is None or threading.current_thread() is self._thread:
            return
        self._forked = forked = threading.Event()
        paused: Future[None] = Future()

        async def pause() -> None:
            nodes = [node for client in list(self.clients) for node in client._nodes.all]
            deadline = time.monotonic() + (_RELEASE_SECONDS if any(node.calls for node in nodes) else 0)
            for client in list(self.clients):
                await client._end_idle_stream()
            if not any(node.calls for node in nodes):
                for node in nodes:
                    await node.disconnect()
                await asyncio.sleep(0)  # the loop still holds the last call
                if is_grpc_running():
                    gc.collect()
                while is_grpc_running() and time.monotonic() < deadline:
                    await asyncio.sleep(0.005)
                    gc.collect()
            paused.set_result(None)
            forked.wait(_FORK_SECONDS)

        asyncio.run_coroutine_threadsafe(pause(), self._loop)
        paused.result(_FORK_SECONDS)

    def _after_fork(self) -> None:
        self._forked.set()


BACKGROUND = Background()

if hasattr(os, "register_at_fork"):
    # Python runs "before" hooks in reverse registration order, so this hook disconnects idle clients before the hook in
    # the `fork` module runs.
    os.register_at_fork(
        before=BACKGROUND._before_fork, after_in_parent=BACKGROUND._after_fork, after_in_child=BACKGROUND._reset
    )
