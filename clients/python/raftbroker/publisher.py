"""A publish stream, which is the fastest way to publish."""

from __future__ import annotations

import asyncio
import copy
import math
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import suppress
from itertools import count
from typing import Self, Unpack

import grpc

from raftbroker.contract.broker_pb2 import PublishRequest, PublishStreamRequest, PublishStreamResponse
from raftbroker.errors import BrokerError
from raftbroker.failures import Answer, Receipt, UnreadFailures, preserving
from raftbroker.node import Node
from raftbroker.nodes import Nodes
from raftbroker.options import Event, PublishOptions
from raftbroker.outbox import Outbox, Pending
from raftbroker.requests import Requests
from raftbroker.retries import LONGEST_PAUSE, Retries

_WINDOW_BYTES = 10 << 20
"""Limits the total size of in-flight messages."""

_MESSAGE_BYTES = (8 << 20) + (64 << 10)
"""Fits the highest configurable body size limit, and headers. A larger message would break the stream."""

_TOO_LARGE = f"the message has %d bytes, more than any node accepts ({_MESSAGE_BYTES}); send less data"

_BACKLOG_BYTES = 256 << 20
"""Limits the total size of unfinished `Client.publish` calls. Making a task wait would not free its message."""

_LEAST_BYTES = 2 << 10
"""The minimum size at which a message is counted. This caps the number of messages at 5,120 in flight and 256 per
frame."""

_APPENDED_BYTES = 64
"""Added for each message of an append, so that a frame of tiny messages stays within a node's 10,000 messages."""

_TICK = 0.02
"""How often a publisher with unfinished messages checks their deadlines and retry delays."""

_FAILOVER_INTERVAL = 2.0
"""Limits how often an unavailable shard makes a publisher try another node."""

_SERVED_FAILOVER_INTERVAL = 15.0
"""Applies instead while the node stores other messages, which a switch would resend."""

_PROBE_TIMEOUT = 2.0

_SILENCE_MEMORY = 60.0
"""How long after a node's silence a broken stream returns to its own node first."""

_STALLED_SHARE = 1 / 6
"""While memory is short, paused messages fail after this share of the timeout."""

_RESULTS = ("publish-results", "unordered")

_ACCEPTANCE_WAIT = 0.25
"""Limits how long the first frame waits for a node to accept the stream. Nodes before 1.3 do not report that."""

_LEADER_WAIT, _LEADER_WAIT_INTERVAL = 0.5, 10.0
"""To switch to the leader without resending, a publisher stops sending until all results have arrived. These values
limit how long and how often it waits."""

_CLOSE_WAIT = 0.25
"""Limits how long `close` waits for the node to end an idle stream."""

_CANCEL_WAIT = 0.05
"""How long an unclosed client keeps `asyncio.run` from closing its loop. gRPC does not report when it has cancelled a
stream, and logs an error if the loop is gone by then."""

_Stream = grpc.aio.StreamStreamCall[PublishStreamRequest, PublishStreamResponse]


def _size_of(request: PublishRequest) -> int:
    appended = len(request.append.messages) if request.HasField("append") else 0
    return max(request.ByteSize() + appended * _APPENDED_BYTES, _LEAST_BYTES)


class Publisher:
    """A publish stream. Messages published while a frame is being written are sent together in the next frame, so
    batching adds no delay. If a node fails, all in-flight messages are resent to the next node, in order, and are still
    published exactly once:

        async with client.publisher() as publisher:
            answer = await publisher.publish("orders", b"hello")
            id = await answer

    Messages of one subject are assigned IDs in call order, also if a node rejects messages temporarily (for example,
    with QUOTA_EXCEEDED). A message that times out does not affect later messages.
    """

    def __init__(self, nodes: Nodes, requests: Requests) -> None:
        self._nodes = nodes
        self._requests = requests
        self._outbox = Outbox(self._answer)
        self._order = count()
        self._closing = self._ticking = False
        # The node of the current or last stream.
        self._address = nodes.current.address
        self._failed_over_at = self._stored_at = self._silent_at = self._waits_until = -math.inf
        self._stream: _Stream | None = None
        # Whether a node has accepted the current stream, and whether a probe has found a better node.
        self._accepted = self._moves = False
        # The tasks that end with the current stream.
        self._stream_tasks: set[asyncio.Task[None]] = set()
        self._wake = asyncio.Event()
        # Cancels the current stream if the node does not respond in time.
        self._silence: asyncio.Timeout
        # The size of the largest frame since the stream was last idle.
        self._largest = 0
        self._retries = Retries(nodes)
        # The number of bytes in use in the in-flight window. Only one caller acquires capacity at a time.
        self._taken = 0
        self._is_blocked = False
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
        self._closing = True
        await self._await_responses()
        if stream := self._stream:
            # A cancelled stream would complete later, and gRPC would log an error if the event loop were gone by then.
            ending = asyncio.gather(stream.done_writing(), stream.code(), return_exceptions=True)
            await asyncio.wait([ending], timeout=_CLOSE_WAIT)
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
        size = _size_of(request)
        if size > _MESSAGE_BYTES:
            raise ValueError(_TOO_LARGE % size)
        await self._take(size)
        if self._task.done() or self._task.cancelling():
            self._free(size)
            raise RuntimeError("the publisher is closed")
        self._add(request, size, answer, receipt)

    async def _call(self, request: PublishRequest) -> int:
        """Publishes a message and waits for its result. It bypasses the window, which a paused subject could fill."""
        size = _size_of(request)
        if size > _MESSAGE_BYTES:
            raise BrokerError(self._address, grpc.StatusCode.RESOURCE_EXHAUSTED, _TOO_LARGE % size)
        if self._taken + size > _BACKLOG_BYTES:
            text = (
                f"unfinished publishes would total {self._taken + size} bytes, the limit is {_BACKLOG_BYTES}; "
                "await earlier publishes, or use client.publisher()"
            )
            raise BrokerError(self._address, grpc.StatusCode.RESOURCE_EXHAUSTED, text)
        self._taken += size
        answer: asyncio.Future[int] = asyncio.Future()
        message = self._add(request, size, answer, None)
        try:
            return await answer
        finally:
            self._outbox.finish(message, 0)  # withdraws a cancelled message

    async def _take(self, size: int) -> None:
        async with self._turn:
            while self._taken + size > _WINDOW_BYTES:
                self._freed.clear()
                self._is_blocked = size < _WINDOW_BYTES  # a flush takes the whole window
                try:
                    await self._freed.wait()
                finally:
                    self._is_blocked = False
            self._taken += size

    def _free(self, size: int) -> None:
        self._taken -= size
        self._freed.set()

    def _add(
        self, request: PublishRequest, size: int, answer: asyncio.Future[int] | Future[int], receipt: Receipt | None
    ) -> Pending:
        give_up_at = time.monotonic() + self._nodes.timeout
        subject = request.subject or request.append.subject
        message = Pending(request, subject, next(self._order), size, give_up_at, answer, receipt)
        self._outbox.add(message)
        self._signal()
        return message

    def _signal(self) -> None:
        """Wakes the writer, now and at the next tick."""
        if self._outbox.pending:
            self._wake.set()
            if not self._ticking:
                self._ticking = True
                self._task.get_loop().call_later(_TICK, self._tick)

    def _tick(self) -> None:
        now = time.monotonic()
        self._outbox.expire(now, self._address)
        if self._is_blocked or self._taken > _BACKLOG_BYTES * 3 // 4:
            by = now + (1 - _STALLED_SHARE) * self._nodes.timeout
            self._outbox.shed(by, self._address, only_overtaken=self._is_blocked)
        self._ticking = False
        self._signal()

    async def _await_signal(self) -> None:
        self._wake.clear()
        await self._wake.wait()

    def _abandon(self) -> None:
        """Fails the messages that are left after the task was cancelled, for example by `asyncio.run` on exit."""
        text = "the publisher was cancelled; the message may have been published"
        self._outbox.fail_all(BrokerError(self._address, grpc.StatusCode.CANCELLED, text))

    async def _run(self) -> None:
        """Keeps reopening the stream while there are messages to send."""
        while not self._task.cancelling():  # gRPC may replace a cancellation with the stream's error
            while not self._outbox.pending:
                await self._await_signal()
                self._retries = Retries(self._nodes)
            await asyncio.sleep(await self._attempt(self._nodes.to_publish_at))

    async def _attempt(self, node: Node) -> float:
        """Runs one stream, and returns how many seconds to wait before the next stream."""
        began = time.monotonic()
        try:
            with node.attempt():
                await self._publish_at(node)
        except BrokerError as failure:
            silent = failure.code is grpc.StatusCode.DEADLINE_EXCEEDED
            if self._moves or not (self._outbox.pending or silent):
                return 0
            self._nodes.report(node, Event("PublishStream", node.address, error=failure))
            if self._outbox.reject_frame(failure):
                return 0
            now = time.monotonic()
            blames_message = self._outbox.on_broken(failure, self._accepted)
            if silent:
                self._silent_at = now
            elif blames_message or self._outbox.has_stored or (self._accepted and now - began > LONGEST_PAUSE):
                self._retries = Retries(self._nodes)  # this is a new outage
                if now - self._silent_at < _SILENCE_MEMORY:
                    self._nodes.prefer(node.address)
            pause = self._retries.pause_after(failure)
            if failure.is_outage and not self._accepted:
                pause = max(0, pause - (now - began))  # the time spent connecting counts as backoff
            if (self._retries.may_retry(failure) or self._outbox.has_stored) and not self._retries.should_fail_fast:
                return pause
            self._outbox.fail_all(failure)
            self._retries = Retries(self._nodes)
        return 0

    async def _publish_at(self, node: Node) -> None:
        """Sends all unacknowledged and new messages to a node. Returns when the publisher should switch nodes."""
        self._outbox.rewind()
        self._address, self._largest, self._waits_until = node.address, 0, -math.inf
        self._accepted = self._moves = False
        stream = node.broker.PublishStream(metadata=(*node.metadata(), _RESULTS))
        self._stream = stream
        self._stream_tasks = {asyncio.create_task(self._write(stream))}
        try:
            async with asyncio.timeout(self._allowance()) as self._silence:
                self._accepted = _RESULTS in iter(await stream.initial_metadata())
                self._signal()
                while (response := await stream.read()) is not grpc.aio.EOF:
                    if self._settle(response, node):
                        return
                    self._watch()
                    self._signal()
            raise BrokerError(node.address, grpc.StatusCode.UNAVAILABLE, "the node ended the stream")
        finally:
            self._stream = None
            stream.cancel()
            for task in self._stream_tasks:
                task.cancel()
            # Ignore the writer's exception, because the reader reports stream errors.
            await asyncio.gather(*self._stream_tasks, return_exceptions=True)
            self._stream_tasks.clear()
            if self._task.cancelling() and not self._closing:
                await asyncio.sleep(_CANCEL_WAIT)

    async def _probe(self, node: Node) -> None:
        """Opens an empty stream to the next node, and moves there only if it responds, because a frozen node would
        delay the other shards' messages."""
        try:
            with suppress(BrokerError), node.attempt():
                await node.broker.PublishStream(iter(()), timeout=_PROBE_TIMEOUT, metadata=node.metadata()).read()
                self._moves = True
        finally:
            if self._moves and self._stream:
                self._nodes.prefer(node.address)
                self._stream.cancel()
            else:
                self._silent_at = time.monotonic()
                self._nodes.leave(node)

    async def _write(self, stream: _Stream) -> None:
        await stream.wait_for_connection()  # until then, messages can be withdrawn
        # A write that coincides with the stream's rejection would hide the status, and leave the outcome unknown.
        with suppress(TimeoutError):
            async with asyncio.timeout(_ACCEPTANCE_WAIT):
                while not self._accepted:
                    await self._await_signal()
        while True:
            await (stream.write(frame) if (frame := self._next_frame()) else self._await_signal())

    def _next_frame(self) -> PublishStreamRequest | None:
        if (now := time.monotonic()) < self._waits_until:
            return None
        owes_answer = bool(self._outbox.in_flight)
        frame, size = self._outbox.next_frame(now)
        self._largest = max(self._largest, size)
        if not owes_answer:
            self._largest = size
            self._watch()
        return frame if size else None

    def _watch(self) -> None:
        """Restarts the timer that cancels the stream when a response is overdue."""
        if not self._silence.expired():
            now = asyncio.get_running_loop().time()
            self._silence.reschedule(now + self._allowance() if self._outbox.in_flight else None)

    def _allowance(self) -> float:
        """Returns how many seconds to wait for the next response."""
        return min(self._retries.allowance(self._largest), self._nodes.timeout)

    def _settle(self, response: PublishStreamResponse, node: Node) -> bool:
        """Applies a response, and returns whether to continue on the leader."""
        self._nodes.report(node, Event("PublishStream", node.address, len(response.results)))
        self._retries.timeouts, self._accepted, self._outbox.failure = 0, True, None
        now = time.monotonic()
        if response.throttled:
            self._outbox.postpone(now + self._nodes.timeout)
        outage = rejection = None
        for result in response.results:
            failure = BrokerError.refusal(result.error, node.address) if result.HasField("error") else None
            self._outbox.settle(result, failure, now)
            if not failure:
                self._stored_at = now
            elif not failure.is_outage:
                rejection = failure
            elif self._may_fail_over(now):
                self._failed_over_at, outage = now, failure
        if outage or rejection:
            self._nodes.report(node, Event("PublishStream", node.address, error=outage or rejection))
        if outage:
            self._nodes.prefer(node.address)
            probe = asyncio.create_task(self._probe(self._nodes.current))
            self._stream_tasks.add(probe)
            probe.add_done_callback(self._stream_tasks.discard)
        follows = response.leader != node.address and self._nodes.follow(response.leader)
        if follows and now - self._waits_until >= _LEADER_WAIT_INTERVAL:
            self._waits_until = now + _LEADER_WAIT
        return follows and not self._outbox.in_flight

    def _may_fail_over(self, now: float) -> bool:
        is_served = now - self._stored_at < _FAILOVER_INTERVAL
        return now - self._failed_over_at >= (_SERVED_FAILOVER_INTERVAL if is_served else _FAILOVER_INTERVAL)

    def _answer(self, message: Pending, answer: int | BrokerError) -> None:
        self._free(message.size)
        if message.answer.done():
            return  # The caller has cancelled the future.
        if isinstance(answer, BrokerError):
            # A `Client.publish` call that outlasts its client probably runs in a task that nobody awaits.
            if message.receipt or self._closing:
                self._failures.add(message.receipt or Receipt(), answer)
            message.answer.set_exception(copy.copy(answer))  # a shared error would accumulate tracebacks
        else:
            message.answer.set_result(answer)
