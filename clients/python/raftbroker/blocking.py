"""The client for programs without asyncio. It runs the asyncio client on one background thread."""

import asyncio
import functools
import logging
import sys
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from contextvars import copy_context
from dataclasses import dataclass, field
from datetime import datetime
from typing import Concatenate, Self, Unpack, overload

from raftbroker.background import BACKGROUND
from raftbroker.calls import batches
from raftbroker.client import Client
from raftbroker.contract.broker_pb2 import PublishRequest, Settlement
from raftbroker.delivery import Attempt, Delivery
from raftbroker.failures import Receipt, preserving
from raftbroker.groups import Groups
from raftbroker.message import Listener, Message, Read, Start
from raftbroker.options import ClientOptions, ConsumeOptions, PublishOptions, require_handler
from raftbroker.publisher import Publisher
from raftbroker.receive import Settler, pull
from raftbroker.retention import Retention
from raftbroker.subjects import Subjects
from raftbroker.worker import LEFT_EARLY, Worker, completion, is_unfinished, settling

_Handler = Callable[[Delivery], object]

_GROUP_BYTES = 64 << 10
_CALLBACKS = "raftbroker-callbacks"
_wait = BACKGROUND.wait


def _create[Result](constructor: Callable[[], Result]) -> Result:
    async def create() -> Result:
        return constructor()

    return _wait(create)


def _iterate[Result](items: AsyncGenerator[Result]) -> Generator[Result]:
    """Yields the items. If the caller stops early, asyncio closes their generator when the last reference is
    dropped."""
    while (item := _wait(lambda: anext(items, None))) is not None:
        yield item


class _Wrapper[Inner]:
    def __init__(self, inner: Inner) -> None:
        self._inner = inner


def _blocking[Inner, **Arguments, Result](
    method: Callable[Concatenate[Inner, Arguments], Awaitable[Result]],
) -> Callable[Concatenate[_Wrapper[Inner], Arguments], Result]:
    @functools.wraps(method)
    def wait(self: _Wrapper[Inner], /, *args: Arguments.args, **kwargs: Arguments.kwargs) -> Result:
        return _wait(lambda: method(self._inner, *args, **kwargs))

    return wait


def _iterating[Inner, **Arguments, Result](
    method: Callable[Concatenate[Inner, Arguments], AsyncGenerator[Result]],
) -> Callable[Concatenate[_Wrapper[Inner], Arguments], Generator[Result]]:
    @functools.wraps(method)
    def iterate(self: _Wrapper[Inner], /, *args: Arguments.args, **kwargs: Arguments.kwargs) -> Generator[Result]:
        return _iterate(method(self._inner, *args, **kwargs))

    return iterate


class BlockingClient(_Wrapper[Client]):
    """A `Client` whose methods block. Thread-safe.

    A forked child may use it, or a new client, if the parent had no call, subscription, publisher or worker open at the
    fork. Otherwise, calls in the child raise RuntimeError. A pickled copy is a new client with the same settings.
    """

    def __init__(self, addresses: Sequence[str], **options: Unpack[ClientOptions]) -> None:
        super().__init__(Client(addresses, **options))
        BACKGROUND.clients.add(self._inner)
        self.subjects = BlockingSubjects(self._inner.subjects)
        self.groups = BlockingGroups(self._inner.groups)
        self.retention = BlockingRetention(self._inner.retention)

    publish = _blocking(Client.publish)
    append = _blocking(Client.append)
    fetch = _blocking(Client.fetch)
    last = _blocking(Client.last)
    head = _blocking(Client.head)
    broadcast = _blocking(Client.broadcast)
    reserve = _blocking(Client.reserve)
    close = _blocking(Client.close)

    def __reduce__(self) -> tuple[object, ...]:
        nodes = self._inner._nodes
        return functools.partial(type(self), **nodes.options), (nodes.addresses,)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        with preserving(error):
            self.close()

    def publisher(self) -> BlockingPublisher:
        """Returns a publish stream, for rates above a few hundred messages per second. Close it before closing the
        client."""
        return BlockingPublisher(_create(self._inner.publisher))

    def subscribe(
        self,
        subject: str,
        start: Start | None = None,
        *,
        on_progress: Callable[[int], None] | None = None,
        on_caught_up: Callable[[], None] | None = None,
        on_rollback: Callable[[datetime], None] | None = None,
    ) -> Generator[Message]:
        """Yields messages like `Client.subscribe`. To end it from another thread, close the client."""
        listener = Listener(subject, on_rollback, on_progress, on_caught_up)
        return self._messages(listener, start or Start.now(), None)

    def read(
        self,
        subject: str,
        start: Start | None = None,
        *,
        skip_removed: bool = False,
        on_end: Callable[[int], None] | None = None,
        on_rollback: Callable[[datetime], None] | None = None,
    ) -> Generator[Message]:
        """Yields messages until it has caught up, like `Client.read`."""
        return self._messages(
            Listener(subject, on_rollback, on_end=on_end), start or Start.earliest(), Read(skip_removed)
        )

    def _messages(self, listener: Listener, start: Start, read: Read | None) -> Generator[Message]:
        with closing(_iterate(batches(self._inner._nodes, listener.subject, start, read))) as received:
            for frames in received:
                yield from listener.messages_of(frames)

    @overload
    def consume(self, group: str, **options: Unpack[ConsumeOptions]) -> Generator[Delivery]: ...

    @overload
    def consume(
        self, group: str, handler: _Handler, *, concurrency: int = 1, **options: Unpack[ConsumeOptions]
    ) -> None: ...

    def consume(
        self, group: str, handler: _Handler | None = None, *, concurrency: int = 1, **options: Unpack[ConsumeOptions]
    ) -> Generator[Delivery] | None:
        """Consumes from a group like `Client.consume`. Handlers run on `concurrency` threads, and Ctrl-C drains them.
        To drain from another thread, close the client. `on_status` must not call the client.

        Python cannot interrupt a thread, so a long handler should check `is_lost`. An `async def` handler gets a new
        event loop for each message.
        """
        require_handler(handler, concurrency)

        def start() -> Worker:
            return _create(lambda: self._inner._worker(group, concurrency, options))

        if handler is None:
            return _messages(start)
        _handle(start(), handler)
        return None

    def receive(
        self, group: str, max_messages: int, wait_seconds: float, *, lease_seconds: float = 0
    ) -> list[BlockingReceivedMessage]:
        """Returns messages like `Client.receive`."""
        received = _wait(lambda: pull(self._inner._nodes, group, max_messages, wait_seconds, lease_seconds))
        return [BlockingReceivedMessage._leased(leased, _settle=settle) for leased, settle in received]


@dataclass(frozen=True, slots=True)
class BlockingReceivedMessage(Attempt):
    """A `ReceivedMessage` with a blocking API."""

    _settle: Settler = field(repr=False)

    def ack(self) -> None:
        _wait(lambda: self._settle(Settlement.ACK))

    def retry(self, reason: str, delay_seconds: float = 0) -> None:
        _wait(lambda: self._settle(Settlement.RETRY, delay_seconds, reason))

    def release(self, delay_seconds: float = 0) -> None:
        _wait(lambda: self._settle(Settlement.RELEASE, delay_seconds))

    def dead_letter(self, reason: str) -> None:
        _wait(lambda: self._settle(Settlement.DEAD_LETTER, 0, reason))

    def extend(self, seconds: float = 0) -> None:
        _wait(lambda: self._settle(Settlement.EXTEND, seconds))


def _messages(start: Callable[[], Worker]) -> Generator[Delivery]:
    worker = start()
    with worker.draining_on_sigterm():
        try:
            while message := _wait(worker.next):
                failure: str | None = LEFT_EARLY
                try:
                    yield message
                    failure = None
                finally:
                    worker.loop.call_soon_threadsafe(worker.finish, message, failure)
        finally:
            if not sys.is_finalizing():  # the loop's thread has stopped by then
                _close(worker)


def _handle(worker: Worker, handler: _Handler) -> None:
    context = copy_context()

    def process(message: Delivery) -> None:
        with settling(message, worker, worker.loop.call_soon_threadsafe):
            if is_unfinished(result := handler(message)):
                asyncio.run(completion(result, message, worker))

    def work() -> None:
        while message := _wait(worker.next):
            context.copy().run(process, message)

    with worker.draining_on_sigterm():
        try:
            for _ in range(worker.concurrency):
                # Use daemon threads, so that a hung handler does not keep the process alive.
                threading.Thread(target=work, name="raftbroker-handler", daemon=True).start()
            _wait(lambda: asyncio.wait([worker.task]))
        finally:
            _close(worker)


def _close(worker: Worker) -> None:
    try:
        _wait(worker.close)
    finally:
        worker.raise_failure()  # takes precedence over a drain error


class Answer(Future[int]):
    """A future whose callbacks run outside the event loop thread, so that they may block and call the client."""

    def __init__(self, callbacks: ThreadPoolExecutor) -> None:
        super().__init__()
        self._callbacks = callbacks
        self.receipt = Receipt()
        self.set_running_or_notify_cancel()

    def result(self, timeout: float | None = None) -> int:
        self.exception(timeout)
        return super().result()

    def exception(self, timeout: float | None = None) -> BaseException | None:
        error = super().exception(timeout)
        self.receipt.read()
        return error

    def add_done_callback(self, fn: Callable[[Future[int]], object]) -> None:
        def call() -> None:
            try:
                fn(self)
            except Exception:
                logging.getLogger("raftbroker").exception("a publish callback failed")

        def hand_over(_: object) -> None:
            try:
                self._callbacks.submit(call)
            except RuntimeError:  # the publisher is closed, or Python is exiting
                call()

        self.receipt.read()
        super().add_done_callback(fn if self.done() else hand_over)


class BlockingPublisher:
    """A `Publisher` with a blocking API. It passes messages to the loop in batches, because each handoff may take 1
    ms."""

    def __init__(self, inner: Publisher) -> None:
        self._inner = inner
        self._loop = BACKGROUND.loop
        self._callbacks = ThreadPoolExecutor(1, _CALLBACKS)
        self._turn = asyncio.Lock()  # preserves batch order
        self._room = threading.Condition()  # guards the next batch
        self._group: list[tuple[PublishRequest, Answer]] = []
        self._bytes = 0
        inner._hand_over = self._hand_over

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        with preserving(error):
            self.close()

    def publish(self, subject: str, body: bytes | str, **options: Unpack[PublishOptions]) -> Future[int]:
        """Publishes like `Publisher.publish`. Future callbacks run in order on a publisher thread."""
        self._require_usable()
        if self._inner._closed:
            raise RuntimeError("the publisher is closed")
        request = self._inner._requests.build(subject, body, options)
        answer = Answer(self._callbacks)
        with self._room:
            self._room.wait_for(lambda: self._bytes < _GROUP_BYTES)
            if not self._group:
                asyncio.run_coroutine_threadsafe(self._hand_over(), self._loop)
            self._group.append((request, answer))
            self._bytes += request.ByteSize()
        return answer

    def flush(self) -> None:
        """Flushes like `Publisher.flush`. A future with a callback counts as read."""
        self._require_usable()
        _wait(self._inner.flush)

    def close(self) -> None:
        """Closes like `Publisher.close`, and waits until all callbacks have run."""
        self._require_usable()
        try:
            _wait(self._inner.close)
        finally:
            self._callbacks.shutdown(wait=not threading.current_thread().name.startswith(_CALLBACKS))

    def _require_usable(self) -> None:
        BACKGROUND.require_other_thread()
        if self._loop is not BACKGROUND.loop:
            raise RuntimeError("the publisher belongs to the parent process; create one after the fork")

    async def _hand_over(self) -> None:
        async with self._turn:
            with self._room:
                group, self._group, self._bytes = self._group, [], 0
                self._room.notify_all()
            for request, answer in group:
                try:
                    await self._inner._send(request, answer, answer.receipt)
                except (RuntimeError, ValueError) as error:
                    self._inner._failures.add(answer.receipt, error)
                    answer.set_exception(error)


class BlockingSubjects(_Wrapper[Subjects]):
    """`Subjects` with a blocking API."""

    create = _blocking(Subjects.create)
    update = _blocking(Subjects.update)
    describe = _blocking(Subjects.describe)
    purge = _blocking(Subjects.purge)
    delete = _blocking(Subjects.delete)
    list = _iterating(Subjects.list)


class BlockingGroups(_Wrapper[Groups]):
    """`Groups` with a blocking API."""

    create = _blocking(Groups.create)
    list = _iterating(Groups.list)
    describe = _blocking(Groups.describe)
    update = _blocking(Groups.update)
    pause = _blocking(Groups.pause)
    resume = _blocking(Groups.resume)
    seek = _blocking(Groups.seek)
    seek_subject = _blocking(Groups.seek_subject)
    delete = _blocking(Groups.delete)
    workers = _blocking(Groups.workers)
    retries = _iterating(Groups.retries)
    positions = _blocking(Groups.positions)
    dead_letters = _iterating(Groups.dead_letters)
    read_dead_letter = _blocking(Groups.read_dead_letter)
    resend_dead_letter = _blocking(Groups.resend_dead_letter)
    drop_dead_letter = _blocking(Groups.drop_dead_letter)


class BlockingRetention(_Wrapper[Retention]):
    """`Retention` with a blocking API."""

    set = _blocking(Retention.set)
    dry_run = _blocking(Retention.dry_run)
    list = _blocking(Retention.list)
    delete = _blocking(Retention.delete)
