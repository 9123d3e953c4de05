"""A publish stream, which is the fastest way to publish."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from itertools import count, islice
from typing import Self, Unpack

import grpc

from raftbroker.contract.broker_pb2 import PublishRequest, PublishResult, PublishStreamRequest, PublishStreamResponse
from raftbroker.errors import BrokerError
from raftbroker.failures import Answer, Receipt, UnreadFailures, preserving
from raftbroker.node import Node
from raftbroker.nodes import Nodes
from raftbroker.options import Event, PublishOptions
from raftbroker.requests import Requests
from raftbroker.retries import ATTEMPT_TIMEOUT, LONGEST_PAUSE, Retries

_WINDOW_BYTES = 10 << 20
"""Limits the total size of in-flight messages. It is also the client-side size limit for one message: no node accepts a
larger message, and sending it could break the stream."""

_FRAME_BYTES = 512 << 10
"""Limits the total message size per frame. A larger message gets its own frame."""

_LEAST_BYTES = 2 << 10
"""The minimum size at which a message is counted. This caps the number of messages at 5,120 in flight and 256 per
frame."""

_Stream = grpc.aio.StreamStreamCall[PublishStreamRequest, PublishStreamResponse]


class Publisher:
    """A publish stream. Messages published while a frame is being written are sent together in the next frame, so
    batching adds no delay. If a node fails, all in-flight messages are resent to the next node, in order, and are still
    published exactly once:

        async with client.publisher() as publisher:
            answer = await publisher.publish("orders", b"hello")
            id = await answer

    Messages of one subject are assigned IDs in call order, also if a node rejects messages temporarily (for example,
    with TOO_MANY_PENDING). A message that times out does not affect later messages.
    """

    def __init__(self, nodes: Nodes, requests: Requests) -> None:
        self._nodes = nodes
        self._requests = requests
        # The in-flight messages in send order; responses arrive in the same order.
        self._unanswered: list[_Pending] = []
        # The temporarily rejected messages. The node also rejects later messages on their subjects, and ends the stream
        # after the retry delay.
        self._rejected: list[_Pending] = []
        self._sequence = count()
        # The number of in-flight messages sent on the current stream.
        self._sent = 0
        # Whether the stream should close after its last response, so that the publisher can switch to the leader.
        self._moving = False
        # Whether the current stream has received a response.
        self._accepted = False
        self._added = asyncio.Event()
        # Cancels the current stream if the node does not respond in time.
        self._silence: asyncio.Timeout
        # The size of the largest frame sent on the current stream.
        self._largest = 0
        self._retries = Retries(nodes)
        # The number of bytes in use in the in-flight window. Only one caller acquires capacity at a time.
        self._taken = 0
        self._turn = asyncio.Lock()
        self._freed = asyncio.Event()
        self._failures = UnreadFailures()
        # Passes on the messages that a `BlockingPublisher` has buffered.
        self._hand_over: Callable[[], Awaitable[None]] | None = None
        self._task = asyncio.create_task(self._run())
        self._task.add_done_callback(lambda _: self._abandon())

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
        await self._await_responses()
        self._task.cancel()
        await asyncio.wait([self._task])
        self._failures.report()

    async def _await_responses(self) -> None:
        if self._hand_over:
            await self._hand_over()
        await self._take(_WINDOW_BYTES)
        self._free(_WINDOW_BYTES)

    async def publish(self, subject: str, body: bytes | str, **options: Unpack[PublishOptions]) -> asyncio.Future[int]:
        """Publishes one message without waiting for the response. It waits only while 10 MiB or 5,120 messages are in
        flight. The returned future completes with the same ID or error as `Client.publish`."""
        answer = Answer()
        await self._send(self._requests.build(subject, body, options), answer, answer.receipt)
        return answer

    async def _send(self, request: PublishRequest, answer: asyncio.Future[int] | Future[int], receipt: Receipt) -> None:
        size = request.ByteSize()
        if size > _WINDOW_BYTES:
            raise ValueError(f"the message has {size} bytes, more than any node accepts")
        size = max(size, _LEAST_BYTES)
        await self._take(size)
        if self._task.done() or self._task.cancelling():
            self._free(size)
            raise RuntimeError("the publisher is closed")
        give_up_at = time.monotonic() + self._nodes.timeout
        self._add([_Pending(request, next(self._sequence), size, give_up_at, answer, receipt)])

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
        if self._task.done():
            self._abandon()

    def _resend_rejected(self) -> None:
        """Queues the rejected messages again. The current stream may still be open, because nodes before 1.2 do not
        end it."""
        rejected, self._rejected = self._rejected, []
        self._add(rejected)

    def _abandon(self) -> None:
        """Fails the messages that are left after the task was cancelled, for example by `asyncio.run` on exit."""
        text = "the publisher was cancelled; the message may have been published"
        self._requeue(BrokerError(self._nodes.current.address, grpc.StatusCode.CANCELLED, text), fail_fast=True)

    async def _run(self) -> None:
        """Keeps reopening the stream while there are messages to send."""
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
                    # Reset the backoff, because the stream stayed open for longer than the maximum retry delay.
                    self._retries = Retries(self._nodes)
                pause = self._retries.pause_after(failure)
                self._requeue(failure, self._retries.should_fail_fast)
                if self._retries.should_fail_fast:
                    self._retries = Retries(self._nodes)
                await asyncio.sleep(pause)

    async def _publish_at(self, node: Node) -> None:
        """Sends all unacknowledged and new messages to a node. Returns when the publisher should switch to the
        leader."""
        self._resend_rejected()
        self._unanswered.sort(key=lambda message: message.sequence)
        self._accepted = False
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
                    # To preserve ordering, switch to the leader only after this node has responded to every message.
                    if self._moving and self._sent == 0:
                        return
            raise BrokerError(node.address, grpc.StatusCode.UNAVAILABLE, "the node ended the stream")
        finally:
            stream.cancel()
            writer.cancel()
            # Ignore the writer's exception, because the reader reports stream errors.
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
        """Restarts the timer that cancels the stream when a response is overdue."""
        if not self._silence.expired():
            self._silence.reschedule(asyncio.get_running_loop().time() + self._allowance() if self._sent else None)

    def _allowance(self) -> float:
        """Returns how many seconds to wait for the next response. Any extension beyond the normal attempt timeout is
        capped by the oldest message's deadline."""
        left = self._unanswered[0].give_up_at - time.monotonic()
        return max(min(ATTEMPT_TIMEOUT, self._nodes.timeout), min(self._retries.allowance(self._largest), left))

    def _settle(self, results: Sequence[PublishResult], node: Node) -> BrokerError | None:
        """Completes the oldest messages with the responses, in order. If a message fails but might succeed on another
        node, it keeps its queue position and the error is returned."""
        self._retries.timeouts = 0
        self._accepted = True
        outage: BrokerError | None = None
        elsewhere: list[_Pending] = []
        for message, result in zip(self._unanswered, results, strict=False):
            if not result.HasField("error"):
                self._answer(message, result.id)
                continue
            failure = BrokerError.refusal(result.error, node.address)
            if failure.is_outage:
                outage = failure
                elsewhere.append(message)
            elif failure.is_transient and not message.is_overdue:
                if not self._rejected:
                    asyncio.get_running_loop().call_later(failure.retry_after, self._resend_rejected)
                self._rejected.append(message)
            else:
                self._answer(message, failure)
        self._unanswered[: len(results)] = elsewhere
        self._sent -= len(results) - len(elsewhere)
        self._watch()
        return outage

    def _requeue(self, failure: BrokerError, fail_fast: bool) -> None:
        """Requeues all in-flight messages, except those that have failed."""
        self._sent = 0
        if failure.is_transient:
            failed = [message for message in self._unanswered if fail_fast or message.is_overdue]
        elif failure.code is grpc.StatusCode.UNAUTHENTICATED and not self._accepted:
            # The current credential was rejected. An accepted stream's credential may have been replaced since.
            failed = self._unanswered[:]
        else:
            # Fail the first in-flight message. It must belong to the rejected frame, because the node responds to all
            # earlier frames before rejecting a frame.
            failed = self._unanswered[:1]
        for message in failed:
            self._unanswered.remove(message)
            self._answer(message, failure)

    def _answer(self, message: _Pending, answer: int | BrokerError) -> None:
        self._free(message.size)
        if message.answer.done():
            return  # The caller has cancelled the future.
        if isinstance(answer, BrokerError):
            self._failures.add(message.receipt, answer)
            message.answer.set_exception(answer)
        else:
            message.answer.set_result(answer)


@dataclass(frozen=True, slots=True, eq=False)
class _Pending:
    request: PublishRequest
    sequence: int
    size: int
    give_up_at: float
    answer: asyncio.Future[int] | Future[int]
    receipt: Receipt

    @property
    def is_overdue(self) -> bool:
        return time.monotonic() > self.give_up_at
