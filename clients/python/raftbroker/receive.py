"""Pull-style consumption: receive messages from a group and settle them later."""

from __future__ import annotations

import asyncio
import math
import time
from contextlib import suppress
from dataclasses import dataclass, field

import grpc

from raftbroker.calls import call
from raftbroker.contract import broker_pb2 as broker
from raftbroker.contract.broker_pb2 import Settlement
from raftbroker.delivery import Attempt, settlement_of
from raftbroker.errors import BrokerError
from raftbroker.node import Node
from raftbroker.nodes import Nodes
from raftbroker.options import Event
from raftbroker.retries import ATTEMPT_TIMEOUT, Retries
from raftbroker.worker import identity

_SHORTEST_WAIT = 0.25
"""The minimum wait time. Granting a lease requires a commit, so a shorter wait could miss messages that are ready."""

_LINGER = 0.05
"""How long to wait for more messages after the first arrives."""


@dataclass(frozen=True, slots=True)
class Settler:
    """Settles one message."""

    nodes: Nodes
    group: str
    lease: broker.Lease

    async def __call__(self, action: Settlement.Action, seconds: float = 0, reason: str = "") -> None:
        settlement = settlement_of(self.lease, action, seconds, reason)
        request = broker.SettleRequest(group=self.group, settlements=[settlement])
        result = (await call(self.nodes, "/broker.Broker/Settle", request, broker.SettleResponse)).results[0]
        if result.HasField("error"):
            raise BrokerError.refusal(result.error, self.nodes.current.address)


@dataclass(frozen=True, slots=True)
class ReceivedMessage(Attempt):
    """A message from `Client.receive`. Settle the message or extend its lease before the lease expires. Each method
    returns once a majority of replicas have persisted the settlement. It fails with LEASE_LOST if the lease is no
    longer valid. After a node failure, this error can also mean that the call's first attempt succeeded. Durations are
    clamped to between 0 and 366 days."""

    _settle: Settler = field(repr=False)

    async def ack(self) -> None:
        """Acknowledges the message. The group never delivers it again."""
        await self._settle(Settlement.ACK)

    async def retry(self, reason: str, delay_seconds: float = 0) -> None:
        """Counts the attempt as failed. The message is redelivered after the delay, or after the group's backoff if the
        delay is 0."""
        await self._settle(Settlement.RETRY, delay_seconds, reason)

    async def release(self, delay_seconds: float = 0) -> None:
        """Returns the message to the group after the delay, without counting an attempt."""
        await self._settle(Settlement.RELEASE, delay_seconds)

    async def dead_letter(self, reason: str) -> None:
        """Dead-letters the message without further attempts."""
        await self._settle(Settlement.DEAD_LETTER, 0, reason)

    async def extend(self, seconds: float = 0) -> None:
        """Renews the lease for the given duration, or for the group's lease duration if it is 0."""
        await self._settle(Settlement.EXTEND, seconds)


class Receive:
    """Executes a single `receive` call. Each call has its own session, so that releasing its messages does not affect
    other calls."""

    def __init__(self, nodes: Nodes, group: str, max_messages: int, wait_seconds: float) -> None:
        if max_messages < 1:
            raise ValueError(f"max_messages is {max_messages}; the minimum is 1")
        self._nodes = nodes
        self._self = identity(group, max_messages)
        self._wait = max(wait_seconds, _SHORTEST_WAIT)
        self._messages: list[broker.LeasedMessage] = []
        self._retries = Retries(nodes)
        # Whether the first frame has arrived. The wait time is measured from that frame.
        self._accepted = False
        self._end_at = math.inf

    async def run(self) -> list[tuple[broker.LeasedMessage, Settler]]:
        try:
            await self._search()
        except asyncio.CancelledError:
            self._messages.clear()
            raise
        finally:
            if self._accepted and len(self._messages) < self._self.concurrency:
                with suppress(BrokerError):  # their leases then expire
                    await self._release_unread(self._nodes.current)
        return [(leased, Settler(self._nodes, self._self.group, leased.lease)) for leased in self._messages]

    async def _search(self) -> None:
        while True:
            node = self._nodes.current
            try:
                with node.attempt():
                    return await self._receive_at(node)
            except BrokerError as failure:
                self._nodes.report(node, Event("Receive", node.address, error=failure))
                if self._messages:
                    return
                await self._retries.wait(failure)
            finally:
                self._self.reconnects += 1

    async def _receive_at(self, node: Node) -> None:
        limit = min(self._retries.allowance(), self._retries.left)
        stream = node.broker.Receive(self._self, metadata=node.metadata())
        try:
            while len(self._messages) < self._self.concurrency:
                left = self._end_at - time.monotonic()
                try:
                    async with asyncio.timeout(min(limit, left)):
                        frame = await stream.read()
                except TimeoutError:
                    if left <= limit:
                        return
                    raise
                if frame is grpc.aio.EOF:
                    raise BrokerError(node.address, grpc.StatusCode.UNAVAILABLE, "the node ended the stream")
                self._nodes.report(node, Event("Receive", node.address, len(frame.batches)))
                self._take(frame)
                limit = self._nodes.silence
        finally:
            stream.cancel()

    def _take(self, frame: broker.ConsumeResponse) -> None:
        if frame.batches and not self._messages:
            self._end_at = time.monotonic() + _LINGER
        elif not self._accepted:
            self._end_at = time.monotonic() + self._wait
        self._accepted, self._retries = True, Retries(self._nodes)
        self._messages += [leased for batch in frame.batches for leased in batch.messages]

    async def _release_unread(self, node: Node) -> None:
        """Releases the messages that were in flight when the call ended, by opening a new stream in the same session.
        To avoid receiving more messages, the new stream either declares no free capacity or drains and closes."""
        self._self.held.extend(leased.lease for leased in self._messages)
        self._self.concurrency = len(self._messages)
        with node.attempt():
            if self._messages:
                stream = node.broker.Receive(self._self, timeout=ATTEMPT_TIMEOUT, metadata=node.metadata())
                try:
                    await stream.read()
                finally:
                    stream.cancel()
            else:
                leave = [broker.ConsumeRequest(worker=self._self, drain=True)]
                async for _ in node.broker.Consume(iter(leave), timeout=ATTEMPT_TIMEOUT, metadata=node.metadata()):
                    pass
