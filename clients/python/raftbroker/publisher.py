"""A stream of publishes; the fastest way to publish."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from itertools import islice
from typing import Self, Unpack

import grpc

from raftbroker.contract.broker_pb2 import PublishRequest, PublishResult, PublishStreamRequest, PublishStreamResponse
from raftbroker.errors import BrokerError
from raftbroker.node import Node
from raftbroker.nodes import Nodes
from raftbroker.options import Event, PublishOptions
from raftbroker.requests import Requests
from raftbroker.retries import ATTEMPT_TIMEOUT, LONGEST_PAUSE, Retries

_WINDOW_BYTES = 10 << 20
"""Limits the unanswered messages. It also limits one message: every node refuses a message of this size, and a larger
one may break the stream instead."""

_FRAME_BYTES = 512 << 10
"""Limits the messages in one frame. A larger message gets its own frame."""

_LEAST_BYTES = 2 << 10
"""The size that smaller messages count as, which limits the window to 5,120 messages and a frame to 256."""

_Stream = grpc.aio.StreamStreamCall[PublishStreamRequest, PublishStreamResponse]


class Publisher:
    """A stream of publishes. Messages published while a frame is being written travel together in the next frame, so
    batches form without a delay. If a node fails, all unanswered messages are sent to the next node, in order, and are
    still published exactly once:

        async with client.publisher() as publisher:
            answer = await publisher.publish("orders", b"hello")
            id = await answer

    Messages of one subject get their ids in the order of the calls. The exception is a message that a node refuses for
    the moment (TOO_MANY_PENDING, ARCHIVE_BACKLOG_FULL): it is sent again after the accepted ones.
    """

    def __init__(self, nodes: Nodes, requests: Requests) -> None:
        self._nodes = nodes
        self._requests = requests
        # In the order in which they are sent; answers arrive in the same order.
        self._unanswered: list[_Pending] = []
        # How many of them were sent on the current stream.
        self._sent = 0
        # Whether the stream ends when everything sent on it is answered, because another node leads.
        self._moving = False
        self._added = asyncio.Event()
        # Ends the current stream if the node does not answer in time.
        self._silence: asyncio.Timeout
        # The size of the largest frame of the current stream.
        self._largest = 0
        self._retries = Retries(nodes)
        # The used part of the window. Callers wait for their part one after the other.
        self._taken = 0
        self._turn = asyncio.Lock()
        self._freed = asyncio.Event()
        self._task = asyncio.create_task(self._run())

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Waits until all messages are answered or have failed, then ends the stream."""
        await self._take(_WINDOW_BYTES)
        self._task.cancel()
        await asyncio.wait([self._task])
        self._free(_WINDOW_BYTES)

    async def publish(self, subject: str, body: bytes | str, **options: Unpack[PublishOptions]) -> asyncio.Future[int]:
        """Publishes one message without waiting for the answer. It waits only while 10 MiB or 5,120 messages are
        unanswered. The returned future has the id, or the error, as `Client.publish` would return or raise it."""
        answer = asyncio.get_running_loop().create_future()
        await self._send(self._requests.build(subject, body, options), answer)
        return answer

    async def _send(self, request: PublishRequest, answer: asyncio.Future[int] | Future[int]) -> None:
        size = request.ByteSize()
        if size > _WINDOW_BYTES:
            raise ValueError(f"the message has {size} bytes, more than any node accepts")
        size = max(size, _LEAST_BYTES)
        await self._take(size)
        if self._task.done():
            self._free(size)
            raise RuntimeError("the publisher is closed")
        self._add([_Pending(request, size, time.monotonic() + self._nodes.timeout, answer)])

    async def _take(self, size: int) -> None:
        async with self._turn:
            while self._taken + size > _WINDOW_BYTES:
                self._freed.clear()
                await self._freed.wait()
            self._taken += size

    def _free(self, size: int) -> None:
        self._taken -= size
        self._freed.set()

    def _add(self, messages: Sequence[_Pending]) -> None:
        self._unanswered += messages
        self._added.set()

    async def _run(self) -> None:
        """Opens one stream after another while there are messages to send."""
        while True:
            await self._await_unsent()
            node = self._nodes.to_publish_at
            began = time.monotonic()
            try:
                with node.attempt():
                    await self._publish_at(node)
            except BrokerError as failure:
                self._nodes.report(node, Event("PublishStream", node.address, error=failure))
                silent = failure.code is grpc.StatusCode.DEADLINE_EXCEEDED
                if self._nodes.answered and time.monotonic() - began > LONGEST_PAUSE and not silent:
                    # The stream lasted longer than any pause, so the next attempt may follow at once.
                    self._retries = Retries(self._nodes)
                pause = self._retries.pause_after(failure)
                self._take_back(failure, self._retries.is_hopeless)
                if self._retries.is_hopeless:
                    self._retries = Retries(self._nodes)
                await asyncio.sleep(pause)

    async def _publish_at(self, node: Node) -> None:
        """Sends the unanswered messages and all new ones to a node. Returns if the next stream starts at the leader."""
        stream = node.broker.PublishStream(metadata=node.metadata())
        self._largest = 0
        writer = asyncio.create_task(self._write(stream))
        try:
            async with asyncio.timeout(None) as self._silence:
                while (response := await stream.read()) is not grpc.aio.EOF:
                    self._nodes.report(node, Event("PublishStream", node.address, len(response.results)))
                    if outage := self._settle(response.results, node):
                        raise outage
                    self._moving |= response.leader != node.address and self._nodes.follow(response.leader)
                    # The messages keep their order, because the leader gets none before this node has answered all.
                    if self._moving and self._sent == 0:
                        return
            raise BrokerError(node.address, grpc.StatusCode.UNAVAILABLE, "the node ended the stream")
        finally:
            stream.cancel()
            writer.cancel()
            # Ignore its exception: if the stream breaks, the reader gets the reason.
            await asyncio.gather(writer, return_exceptions=True)
            self._moving = False

    async def _write(self, stream: _Stream) -> None:
        while True:
            await self._await_unsent()
            await stream.write(self._next_frame())

    async def _await_unsent(self) -> None:
        while self._moving or self._sent == len(self._unanswered):
            self._added.clear()
            await self._added.wait()

    def _next_frame(self) -> PublishStreamRequest:
        frame = PublishStreamRequest()
        size = 0
        for message in islice(self._unanswered, self._sent, None):
            if size + message.size > _FRAME_BYTES and frame.messages:
                break
            size += message.size
            frame.messages.append(message.request)
        self._largest = max(self._largest, size)
        owes_answer = self._sent > 0
        self._sent += len(frame.messages)
        if not owes_answer:
            self._watch()
        return frame

    def _watch(self) -> None:
        """Restarts the timer that ends the stream if answers are missing for too long."""
        if not self._silence.expired():
            self._silence.reschedule(asyncio.get_running_loop().time() + self._allowance() if self._sent else None)

    def _allowance(self) -> float:
        """Returns how many seconds the next answer may take. Beyond the usual time, it ends with the oldest message's
        timeout."""
        left = self._unanswered[0].give_up_at - time.monotonic()
        return max(min(ATTEMPT_TIMEOUT, self._nodes.timeout), min(self._retries.allowance(self._largest), left))

    def _settle(self, results: Sequence[PublishResult], node: Node) -> BrokerError | None:
        """Passes the answers to the oldest messages, in order. If this node cannot publish some of them now, but
        another may, they keep their places for the next node, and the reason is returned."""
        self._retries.timeouts = 0
        outage: BrokerError | None = None
        elsewhere: list[_Pending] = []
        later: list[_Pending] = []
        pause = 0.0
        for message, result in zip(self._unanswered, results, strict=False):
            if not result.HasField("error"):
                self._answer(message, result.id)
                continue
            failure = BrokerError.refusal(result.error, node.address)
            if failure.is_outage:
                outage = failure
                elsewhere.append(message)
            elif failure.is_transient and not message.is_overdue:
                pause = failure.retry_after
                later.append(message)
            else:
                self._answer(message, failure)
        if later:
            asyncio.get_running_loop().call_later(pause, self._add, later)
        self._unanswered[: len(results)] = elsewhere
        self._sent -= len(results) - len(elsewhere)
        self._watch()
        return outage

    def _take_back(self, failure: BrokerError, hopeless: bool) -> None:
        """Prepares all unanswered messages to be sent again, except those that have failed."""
        self._sent = 0
        if failure.is_transient:
            failed = [message for message in self._unanswered if hopeless or message.is_overdue]
        else:
            # The node refused a whole frame, after it had answered the earlier ones: the first unanswered message is
            # in it.
            failed = self._unanswered[:1]
        for message in failed:
            self._unanswered.remove(message)
            self._answer(message, failure)

    def _answer(self, message: _Pending, answer: int | BrokerError) -> None:
        self._free(message.size)
        if message.answer.done():
            return  # The caller has cancelled the future.
        if isinstance(answer, BrokerError):
            message.answer.set_exception(answer)
        else:
            message.answer.set_result(answer)


@dataclass(frozen=True, slots=True, eq=False)
class _Pending:
    request: PublishRequest
    size: int
    give_up_at: float
    answer: asyncio.Future[int] | Future[int]

    @property
    def is_overdue(self) -> bool:
        return time.monotonic() > self.give_up_at
