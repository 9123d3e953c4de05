"""A publish stream, which is the fastest way to publish."""

import asyncio
import copy
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Self, Unpack

import grpc

from raftbroker.contract.broker_pb2 import PublishRequest
from raftbroker.errors import BrokerError
from raftbroker.failures import Answer, Receipt, UnreadFailures, preserving
from raftbroker.nodes import Nodes
from raftbroker.options import PublishOptions
from raftbroker.requests import Requests
from raftbroker.sender import Message
from raftbroker.stream import PublishStream

_WINDOW_BYTES = 10 << 20
"""Limits the total size of unfinished messages."""

_MESSAGE_BYTES = (8 << 20) + (64 << 10)
"""Fits the highest configurable body size limit, and headers. A larger message would break the stream."""

_TOO_LARGE = f"the message has %d bytes, more than any node accepts ({_MESSAGE_BYTES}); send less data"


class _Pending(Message):
    """A message and the future of its ID. Only a streamed message has a receipt."""

    def __init__(
        self,
        publisher: Publisher,
        request: PublishRequest,
        answer: asyncio.Future[int] | Future[int],
        receipt: Receipt | None,
    ) -> None:
        super().__init__(request, is_streamed=receipt is not None)
        self._publisher, self._answer, self._receipt = publisher, answer, receipt

    def on_finished(self, result: int | BrokerError) -> None:
        self._publisher._free(self.bytes)
        if self._answer.done():
            return  # The caller has cancelled the future.
        if isinstance(result, BrokerError):
            # A `Client.publish` call that outlasts its client probably runs in a task that nobody awaits.
            if self._receipt or self._publisher._closing:
                self._publisher._failures.add(self._receipt or Receipt(), result)
            self._answer.set_exception(copy.copy(result))  # a shared error would accumulate tracebacks
        else:
            self._answer.set_result(result)


class Publisher:
    """A publish stream. Messages published while a frame is being written are sent together in the next frame, so
    batching adds no delay. If a node fails, all in-flight messages are resent to the next node, in order, and are still
    published exactly once:

        async with client.publisher() as publisher:
            answer = await publisher.publish("orders", b"hello")
            id = await answer

    Messages of one subject are assigned IDs in call order, also if a node rejects messages temporarily (for example,
    with QUOTA_EXCEEDED). A message that times out is never stored after a later message, and does not affect later
    messages.
    """

    def __init__(self, nodes: Nodes, requests: Requests, on_close: Callable[[Publisher], None]) -> None:
        self._requests, self._on_close = requests, on_close
        self._stream = PublishStream(nodes)
        self._closing = self._closed = False
        # The number of bytes in use in the window. Only one caller acquires capacity at a time.
        self._taken = 0
        self._turn = asyncio.Lock()
        self._freed = asyncio.Event()
        self._failures = UnreadFailures()
        # Passes on the messages that a `BlockingPublisher` has buffered.
        self._hand_over: Callable[[], Awaitable[None]] | None = None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        with preserving(error):
            await self.close()

    async def flush(self) -> None:
        """Waits until all messages have been acknowledged or have failed. If messages have failed whose futures were
        not read, raises the first error with their count. Each failure is reported once."""
        await self._await_responses()
        await asyncio.sleep(0)  # lets the futures' callbacks read their results
        self._failures.report()

    async def close(self) -> None:
        """Flushes the publisher and closes the stream, even if flushing raises an error."""
        self._closing = True
        await self._await_responses()
        self._closed = True
        await self._stream.end()
        self._on_close(self)
        self._failures.report()

    async def _await_responses(self) -> None:
        if self._hand_over:
            await self._hand_over()
        await self._take(_WINDOW_BYTES)
        self._free(_WINDOW_BYTES)

    async def publish(self, subject: str, body: bytes | str, **options: Unpack[PublishOptions]) -> asyncio.Future[int]:
        """Publishes one message without waiting for the response. It waits only while 10 MiB or 20,480 messages are
        unfinished. The returned future completes with the same ID or error as `Client.publish`."""
        answer = Answer()
        await self._send(self._requests.build(subject, body, options), answer, answer.receipt)
        return answer

    async def _send(self, request: PublishRequest, answer: asyncio.Future[int] | Future[int], receipt: Receipt) -> None:
        message = _Pending(self, request, answer, receipt)
        if message.bytes > _MESSAGE_BYTES:
            raise ValueError(_TOO_LARGE % message.bytes)
        await self._take(message.bytes)
        if self._closed:
            self._free(message.bytes)
            raise RuntimeError("the publisher is closed")
        self._stream.add(message)

    async def _call(self, request: PublishRequest) -> int:
        """Publishes a message and waits for its result. It needs no room in the window, because its caller waits."""
        answer: asyncio.Future[int] = asyncio.Future()
        message = _Pending(self, request, answer, None)
        if message.bytes > _MESSAGE_BYTES:
            raise self._stream.local_error(grpc.StatusCode.RESOURCE_EXHAUSTED, _TOO_LARGE % message.bytes)
        self._taken += message.bytes
        self._stream.add(message)
        try:
            return await answer
        finally:
            self._stream.withdraw(message)

    async def _take(self, size: int) -> None:
        async with self._turn:
            while self._taken + size > _WINDOW_BYTES:
                self._freed.clear()
                await self._freed.wait()
            self._taken += size

    def _free(self, size: int) -> None:
        self._taken -= size
        self._freed.set()
