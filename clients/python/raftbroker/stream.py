"""Connects a sender to gRPC and to the clock."""

import asyncio
import secrets
import time
from contextlib import suppress
from contextvars import Context

import grpc
from google.rpc.status_pb2 import Status

from raftbroker.contract.broker_pb2 import PublishStreamRequest, PublishStreamResponse
from raftbroker.errors import WRITE_FAILED, BrokerError
from raftbroker.node import Node
from raftbroker.nodes import Nodes
from raftbroker.options import Event
from raftbroker.sender import TICK, Message, Sender

_RESULTS = ("publish-results", "unordered")

_ACCEPTANCE_WAIT = 0.25
"""Limits how long the first frame waits for a node to accept the stream. Nodes before 1.3 do not report that."""

_CLOSE_WAIT = 0.25
"""Limits how long `end` waits for the node to end an idle stream."""

_CANCEL_WAIT = 0.05
"""How long an unclosed client keeps `asyncio.run` from closing its loop. gRPC does not report when it has cancelled a
stream, and logs an error if the loop is gone by then."""

_Call = grpc.aio.StreamStreamCall[PublishStreamRequest, PublishStreamResponse]


def _now() -> int:
    return time.monotonic_ns() // 1_000_000


class PublishStream:
    """Implements `Link` with one task per gRPC call. Confined to its event loop."""

    def __init__(self, nodes: Nodes) -> None:
        self.loop = asyncio.get_running_loop()
        self.sender = Sender(self, round(1_000 * nodes.timeout))
        self._nodes = nodes
        self._node = nodes.current  # of the current or last call
        self._call: _Call | None = None
        # The task of the current call, and those that have not ended yet.
        self._task: asyncio.Task[None] | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self._wake = asyncio.Event()
        self._is_ticking = self._is_advance_due = False

    def add(self, message: Message) -> None:
        self.sender.add(_now(), message)
        if not self._is_advance_due:
            self._is_advance_due = True
            # The stream outlives this call, so it must not inherit the call's context variables.
            self.loop.call_soon(self._advance, context=Context())

    def withdraw(self, message: Message) -> None:
        if message.request is not None:
            self.sender.fail(message, self.local_error(grpc.StatusCode.CANCELLED, "the call was cancelled"))

    def abort(self) -> None:
        text = "the publisher was cancelled; the message may have been published"
        self.sender.fail_all(self.local_error(grpc.StatusCode.CANCELLED, text))

    async def end(self) -> None:
        """Ends an idle stream. A cancelled call would complete later, and gRPC would log an error if the event loop
        were gone by then."""
        if call := self._call:
            ending = asyncio.gather(call.done_writing(), call.code(), return_exceptions=True)
            await asyncio.wait([ending], timeout=_CLOSE_WAIT)
        if self.sender.is_idle:
            self.abort()
            if self._tasks:
                await asyncio.wait(self._tasks)

    def _advance(self) -> None:
        self._is_advance_due = False
        self.sender.advance(_now())
        self._wake.set()
        if not (self._is_ticking or self.sender.is_idle):
            self._is_ticking = True
            self.loop.call_later(TICK / 1_000, self._tick)

    def _tick(self) -> None:
        self._is_ticking = False
        self._advance()

    async def _run(self, node: Node) -> None:
        task = asyncio.current_task()
        try:
            with node.attempt():
                await self._publish_at(node)
        except BrokerError as failure:
            self._nodes.answered |= failure.message == WRITE_FAILED  # the node was reached, but its status is lost
            if task is self._task and not (task and task.cancelling()):
                self.sender.on_broken(_now(), failure)
                self._advance()
        finally:
            if task and task.cancelling():
                try:
                    await asyncio.sleep(_CANCEL_WAIT)
                except asyncio.CancelledError:  # first `close`, and then `asyncio.run`
                    await asyncio.sleep(_CANCEL_WAIT)

    def _on_done(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if task is self._task:  # `asyncio.run` is ending, or there is a bug
            self.abort()

    async def _publish_at(self, node: Node) -> None:
        await node.ready()
        call = self._call = node.broker.PublishStream(metadata=(*node.metadata(), _RESULTS))
        accepted = asyncio.Event()
        writer = asyncio.create_task(self._write(call, accepted))
        try:
            if _RESULTS in iter(await call.initial_metadata()) and call is self._call:
                self.sender.on_accepted()
                accepted.set()
            while (response := await call.read()) is not grpc.aio.EOF and call is self._call:
                self._nodes.report(node, Event("PublishStream", node.address, len(response.results)))
                self.sender.on_response(_now(), response)
                self._advance()
            raise BrokerError(node.address, grpc.StatusCode.UNAVAILABLE, "the node ended the stream")
        finally:
            call.cancel()
            writer.cancel()
            # Ignore the writer's exception, because the reader reports stream errors.
            await asyncio.gather(writer, return_exceptions=True)

    async def _write(self, call: _Call, accepted: asyncio.Event) -> None:
        await call.wait_for_connection()
        # A write that coincides with the stream's rejection would hide the status, and leave the outcome unknown.
        with suppress(TimeoutError):
            async with asyncio.timeout(_ACCEPTANCE_WAIT):
                await accepted.wait()
        if call is self._call:
            self.sender.on_connected()
        while call is self._call:
            if frame := self.sender.next_frame(_now()):
                await call.write(frame)
            else:
                self._wake.clear()
                await self._wake.wait()

    def open(self) -> None:
        self._node = self._nodes.to_publish_at
        self._task = self.loop.create_task(self._run(self._node))
        self._tasks.add(self._task)
        self._task.add_done_callback(self._on_done)

    def close(self) -> None:
        if self._call:
            self._call.cancel()
        task, self._task, self._call = self._task, None, None
        if task and task is not asyncio.current_task(self.loop):
            task.cancel()

    def report(self, failure: BrokerError) -> None:
        self._nodes.report(self._node, Event("PublishStream", self._node.address, error=failure))

    def follow(self, leader: str) -> bool:
        return leader != self._node.address and self._nodes.follow(leader)

    def fail_over(self) -> None:
        self._nodes.prefer_other_than(self._node.address)

    def decode(self, rejection: Status) -> BrokerError:
        return BrokerError.refusal(rejection, self._node.address)

    def local_error(self, code: grpc.StatusCode, text: str) -> BrokerError:
        return BrokerError(self._node.address, code, text)

    def node_count(self) -> int:
        return len(self._nodes)

    def has_responded(self) -> bool:
        return self._nodes.answered

    def new_publisher_id(self) -> int:
        return secrets.randbits(64) or 1
