"""A consumer group worker."""

import asyncio
import inspect
import logging
import operator
import os
import secrets
import socket
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator
from concurrent.futures import Future
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import partial

import grpc

from raftbroker.batches import Batches
from raftbroker.contract import broker_pb2 as broker
from raftbroker.delivery import Delivery
from raftbroker.errors import BrokerError
from raftbroker.node import Node
from raftbroker.nodes import Nodes
from raftbroker.options import ConsumeOptions, Event, require_known
from raftbroker.retries import LONGEST_PAUSE, Retries
from raftbroker.sigterm import on_sigterm
from raftbroker.warnings import ALL_STUCK, Warnings

LEFT_EARLY = "the loop was left with an exception or a break"
"""The retry reason when a loop exits early. A `break` also causes a retry, because a generator cannot distinguish it
from an exception."""

_FATAL = {
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.NOT_FOUND,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.UNAUTHENTICATED,
}

_URGENT_PAUSE = 0.25
"""The maximum reconnect delay while the worker holds leases on unfinished work."""

_Stream = grpc.aio.StreamStreamCall[broker.ConsumeRequest, broker.ConsumeResponse]


def process_name() -> str:
    return f"{socket.gethostname()[:100]}:{os.getpid()}"


class Worker:
    """Receives batches and sends settlements over successive Consume calls. Each handler or loop takes a message with
    `next` and returns it with `finish`. Other threads must schedule their calls on `loop`."""

    def __init__(self, nodes: Nodes, group: str, concurrency: int, options: ConsumeOptions) -> None:
        require_known(options, ConsumeOptions.__optional_keys__)
        if concurrency < 1:
            raise ValueError(f"the concurrency is {concurrency}; the minimum is 1")
        self._drain_timeout = options.get("drain_timeout", 30.0)
        if self._drain_timeout <= 0:
            raise ValueError(f"drain_timeout is {self._drain_timeout}; it must be positive")
        if (handler_timeout := options.get("handler_timeout", 3600.0)) <= 0:
            raise ValueError(f"handler_timeout is {handler_timeout}; it must be positive")
        self.loop = asyncio.get_running_loop()
        self.concurrency = concurrency
        self._nodes = nodes
        self._options = options
        self._self = broker.Worker(
            group=group, name=process_name(), concurrency=concurrency, session=secrets.randbits(64) | 1
        )
        self._self.reports_start = True
        self._batches = Batches(concurrency, handler_timeout, self._drain_timeout, Warnings(group))
        # Whether any stream has received a frame.
        self._accepted = False
        # Limits the wait for the next frame.
        self._silence: asyncio.Timeout | None = None
        # Whether the current stream is half-closed.
        self._left = False
        # The callers blocked in `next`.
        self._idle: list[asyncio.Future[None]] = []
        self._to_write = asyncio.Event()
        self._deadline: asyncio.Timeout | None = None
        self._failure: BaseException | None = None
        self.task = asyncio.create_task(self._run())
        self.task.add_done_callback(self._ended)
        # A single timer for all leases, which avoids the cost of a timer per message.
        self._timer = self.loop.call_soon(self._tick)

    @property
    def is_active(self) -> bool:
        return not (self._batches.draining or self.task.done())

    def draining_on_sigterm(self) -> AbstractContextManager[None]:
        drain = partial(self.loop.call_soon_threadsafe, self.drain)
        return on_sigterm(drain, self._options.get("drain_on_sigterm", True))

    async def next(self, signal: Callable[[], object] | None = None) -> Delivery | None:
        """Waits for a message that may start, or returns None if no more will start. `signal` stops its handler."""
        await asyncio.sleep(0)  # the stream must get its turn, even if the handler never waits
        while self.is_active:
            if run := self._batches.start(self.loop.time(), signal):
                return Delivery._leased(run.message, _run=run)
            self._idle.append(self.loop.create_future())
            await self._idle[-1]
        return None

    def finish(self, message: Delivery, failure: str | None = None) -> None:
        self._batches.finish(message._run, message._outcome(failure), self.loop.time())
        self._to_write.set()

    def drain(self) -> None:
        """Stops starting new messages. The worker terminates once all settlements are confirmed, or after the drain
        timeout."""
        if not self.is_active:
            return
        self._batches.drain()
        self._to_write.set()
        self._wake(self.concurrency)
        if self._deadline:
            self._deadline.reschedule(self.loop.time() + self._drain_timeout)

    def fail(self, failure: BaseException) -> None:
        """Drains the worker. Only the first failure is kept."""
        self._failure = self._failure or failure
        self.drain()

    async def close(self) -> None:
        """Drains, and raises the error that stopped the worker, if any. Cancelling this stops the worker
        immediately."""
        self.drain()
        await self.task

    def raise_failure(self) -> None:
        """Raises the error passed to `fail`. Call it on the application's thread: SystemExit stops an event loop."""
        if self._failure:
            raise self._failure

    def _wake(self, count: int) -> None:
        for _ in range(min(count, len(self._idle))):
            if not (caller := self._idle.pop()).cancelled():
                caller.set_result(None)

    def _tick(self) -> None:
        self._timer = self.loop.call_later(self._batches.tick_seconds, self._tick)
        now = self.loop.time()
        self._batches.tick(now)
        if self.is_active and self._batches.all_hung(now):
            # Also log the error, because a stuck loop body or task can prevent it from propagating.
            logging.getLogger("raftbroker").error("%s: group=%s", ALL_STUCK, self._self.group)
            self.fail(BrokerError(self._nodes.current.address, grpc.StatusCode.ABORTED, ALL_STUCK))
        self._to_write.set()
        if self._silence and not self._silence.expired() and self._batches.must_move(now):
            self._silence.reschedule(now)

    def _ended(self, _: object) -> None:
        self._timer.cancel()
        self._batches.stop()
        self._wake(self.concurrency)

    async def _run(self) -> None:
        try:
            async with asyncio.timeout(None) as self._deadline:
                await self._consume()
        except TimeoutError:
            text = "the worker did not drain in time; its messages may be delivered again"
            raise BrokerError(self._nodes.current.address, grpc.StatusCode.DEADLINE_EXCEEDED, text) from None

    async def _consume(self) -> None:
        """Reopens the stream whenever it fails. After the first successful connection, retries continue indefinitely
        unless a node rejects the worker."""
        retries = Retries(self._nodes)
        while not (self._batches.draining and self._batches.is_empty):
            node = self._nodes.current
            try:
                with node.attempt():
                    return await self._consume_at(node, min(retries.allowance(), self._nodes.timeout))
            except BrokerError as failure:
                self._nodes.report(node, Event("Consume", node.address, error=failure))
                if self._batches.connected:
                    self._batches.connected, retries = False, Retries(self._nodes)
                pause = retries.pause_after(failure)
                if not retries.may_retry(failure):
                    if failure.code in _FATAL:
                        raise
                    self._nodes.leave(node)
                    pause = LONGEST_PAUSE
                if retries.should_fail_fast or (not self._accepted and pause >= retries.left):
                    raise
                await asyncio.sleep(min(pause, _URGENT_PAUSE) if self._batches.is_urgent(self.loop.time()) else pause)

    async def _consume_at(self, node: Node, seconds: float) -> None:
        """Consumes from one node, whose first frame must arrive within `seconds`. Returns when the worker has
        drained."""
        await node.ready()
        held = self._batches.resume(self.loop.time())
        first = self._batches.next_frame()
        first.worker.CopyFrom(self._self)
        first.worker.held.extend(held)
        self._self.reconnects += 1
        self._left = False
        stream = node.broker.Consume(metadata=node.metadata())
        writer = asyncio.create_task(self._write(stream, first))
        try:
            while True:
                async with asyncio.timeout(seconds) as self._silence:
                    frame = await stream.read()
                self._silence, seconds = None, self._nodes.silence
                if frame is grpc.aio.EOF:
                    break
                self._receive(frame, node)
            if not self._left or await stream.code() is not grpc.StatusCode.OK:
                raise BrokerError(node.address, grpc.StatusCode.UNAVAILABLE, "the node ended the stream")
        finally:
            self._silence = None
            stream.cancel()
            writer.cancel()
            # Ignore the writer's exception, because the reader reports stream errors.
            await asyncio.gather(writer, return_exceptions=True)

    async def _write(self, stream: _Stream, first: broker.ConsumeRequest) -> None:
        await stream.write(first)
        while self._batches.has_unsent or self._batches.running or not self._batches.draining:
            if self._batches.has_unsent:
                await stream.write(self._batches.next_frame())
            else:
                self._to_write.clear()
                await self._to_write.wait()
        self._left = True
        await stream.done_writing()

    def _receive(self, frame: broker.ConsumeResponse, node: Node) -> None:
        tick_seconds = self._batches.tick_seconds
        self._batches.receive(frame, self.loop.time())
        if self._batches.tick_seconds != tick_seconds:
            self._timer.cancel()
            self._tick()
        for result in frame.results:
            if result.HasField("error"):
                refusal = BrokerError.refusal(result.error, node.address)
                self._nodes.report(node, Event("Settle", node.address, error=refusal))
        self._wake(len(self._batches.waiting))
        self._accepted = True
        self._to_write.set()
        self._nodes.report(node, Event("Consume", node.address, sum(len(batch.messages) for batch in frame.batches)))
        if frame.HasField("status") and (on_status := self._options.get("on_status")):
            try:
                on_status(frame.status)
            except Exception:
                logging.getLogger("raftbroker").exception("on_status failed")


async def messages(start: Callable[[], Worker]) -> AsyncGenerator[Delivery]:
    """Starts a worker and yields messages one at a time until it has drained."""
    worker = start()
    with worker.draining_on_sigterm():
        try:
            while message := await worker.next():
                failure: str | None = LEFT_EARLY
                try:
                    yield message
                    failure = None
                finally:
                    worker.finish(message, failure)
        finally:
            try:
                await worker.close()
            finally:
                worker.raise_failure()


async def handle(start: Callable[[], Worker], handler: Callable[[Delivery], Awaitable[object]]) -> None:
    """Starts a worker, and passes its messages to the handler until it has drained."""
    worker = start()

    async def process_next() -> None:
        task = asyncio.current_task()
        assert task
        if message := await worker.next(task.cancel):
            with settling(message, worker, operator.call):
                await completion(handler(message), message, worker)

    async def work() -> None:
        while worker.is_active:
            # A task per message keeps context variables and cancellation requests from reaching the next handler.
            with suppress(asyncio.CancelledError):
                await asyncio.create_task(process_next())

    tasks = [asyncio.create_task(work()) for _ in range(worker.concurrency)]
    with worker.draining_on_sigterm():
        try:
            await asyncio.wait([worker.task])
        finally:
            try:
                await worker.close()
            finally:
                for task in tasks:
                    task.cancel()
                worker.raise_failure()


def is_unfinished(result: object) -> bool:
    """Returns whether a handler's result represents work that is not done yet."""
    return isinstance(result, Awaitable | Future | Generator | AsyncGenerator)


async def completion(result: object, message: Delivery, worker: Worker) -> None:
    """Waits for the work that a handler has returned, so that only finished work is acknowledged."""
    while is_unfinished(result):
        if isinstance(result, Future):
            result = await asyncio.wrap_future(result)
        elif inspect.isawaitable(result):
            result = await result
        else:
            # Release instead of retrying: an invalid handler always fails, so retries would eventually dead-letter
            # every message in the group.
            message.release()
            mistake = TypeError("the handler is a generator, whose code would never run; remove its yield")
            worker.loop.call_soon_threadsafe(worker.fail, mistake)
            return


@contextmanager
def settling(message: Delivery, worker: Worker, on_loop: Callable[..., object]) -> Iterator[None]:
    """Settles a message after its handler. An exception retries the message and is logged; the worker continues.
    SystemExit and similar exceptions also end the worker. `on_loop` calls a function on the worker's event loop."""
    try:
        with message:
            yield
    except Exception, asyncio.CancelledError:
        if not message.is_lost:
            text = "the handler failed: subject=%s id=%d attempt=%d"
            logging.getLogger("raftbroker").warning(text, message.subject, message.id, message.attempt, exc_info=True)
    except BaseException as fatal:
        on_loop(worker.fail, fatal)
    finally:
        on_loop(worker.finish, message)
