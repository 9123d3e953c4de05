"""Pull-style consumption: receive messages from a group and settle them later."""

import math
import time
from dataclasses import dataclass, field

import grpc

from raftbroker.calls import call
from raftbroker.contract import broker_pb2 as broker
from raftbroker.contract.broker_pb2 import Settlement
from raftbroker.delivery import Attempt, settlement_of
from raftbroker.errors import BrokerError
from raftbroker.nodes import Nodes
from raftbroker.worker import process_name

_LONGEST_POLL = 10.0
"""Limits the wait time of one call, so that an unresponsive node is detected."""

_OUTDATED = "receive needs the Pull method of RaftBroker 1.2; upgrade the nodes, or use consume"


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


async def pull(
    nodes: Nodes, group: str, max_messages: int, wait_seconds: float, lease_seconds: float
) -> list[tuple[broker.LeasedMessage, Settler]]:
    if max_messages < 1:
        raise ValueError(f"max_messages is {max_messages}; the minimum is 1")
    request = broker.PullRequest(
        group=group, max_messages=max_messages, lease_millis=math.ceil(1000 * lease_seconds), worker=process_name()
    )
    end_at, outdated = time.monotonic() + wait_seconds, 0
    while True:
        wait = min(max(end_at - time.monotonic(), 0), _LONGEST_POLL)
        request.wait_millis = math.ceil(1000 * wait)
        try:
            response = await call(nodes, "/broker.Broker/Pull", request, broker.PullResponse, wait=wait)
        except BrokerError as failure:
            if failure.code is not grpc.StatusCode.UNIMPLEMENTED:
                raise
            if (outdated := outdated + 1) >= len(nodes):
                raise BrokerError(failure.node, failure.code, _OUTDATED) from failure
            if nodes.current.address == failure.node:
                nodes.leave(nodes.current)
            continue
        if response.batches or time.monotonic() >= end_at:
            return [(m, Settler(nodes, group, m.lease)) for batch in response.batches for m in batch.messages]
