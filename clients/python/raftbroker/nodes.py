"""The nodes of a cluster, and the connections to them."""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import AsyncGenerator, Iterator, Sequence
from contextlib import contextmanager

import grpc

from raftbroker.contract.broker_pb2 import MessageResponse
from raftbroker.contract.broker_pb2_grpc import BrokerStub
from raftbroker.errors import BrokerError
from raftbroker.message import Start
from raftbroker.options import ClientOptions, Event

ATTEMPT_TIMEOUT = 3.0
"""Limits one attempt at one node, in seconds. A node that hangs must not use up the time of the others."""

SILENCE = 25.0
"""For how many seconds a node may send nothing on a subscription. After all messages were sent, a progress frame comes
at least every 10 s."""

_CHANNEL_OPTIONS = [
    # A connection that was silent for 20 s is pinged, and closed if no answer comes within 5 s. Nodes disconnect
    # clients that ping more often than every 10 s.
    ("grpc.keepalive_time_ms", 20_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    # No limit for the pings on a quiet subscription. By default, gRPC stops after two.
    ("grpc.http2.max_pings_without_data", 0),
    # gRPC's own pause between connection attempts. By default it grows to two minutes, during which the client would
    # not use a node that is back.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.min_reconnect_backoff_ms", 2_000),
    ("grpc.max_reconnect_backoff_ms", 2_000),
    # Above the highest limit for a body that a node can have (8 MiB). gRPC's default, 4 MiB, is not.
    ("grpc.max_receive_message_length", 16 << 20),
]


class Nodes:
    """The nodes that a client knows. All calls use one node until it fails, then the next one. Only publishes go to the
    leader if a node names it."""

    def __init__(self, addresses: Sequence[str], options: ClientOptions) -> None:
        if isinstance(addresses, str) or not addresses:
            raise TypeError(f"the addresses are {addresses!r}; give a list with HOST:PORT of each node")
        self.timeout = options.get("timeout", 30.0)
        if self.timeout <= 0:
            raise ValueError(f"the timeout is {self.timeout}; it must be above 0")
        self._observe = options.get("observe")
        # Whether any node has ever answered, which shows that the addresses are right.
        self.answered = False
        self.closed = False
        # In the order in which to try them: a node that fails becomes the last one.
        self._nodes = [Node(address, options) for address in addresses]
        self._leader: Node | None = None

    def __len__(self) -> int:
        return len(self._nodes)

    @property
    def current(self) -> Node:
        return self._nodes[0]

    @property
    def to_publish_at(self) -> Node:
        """The leader if it is known, otherwise the current node."""
        return self._leader or self.current

    def follow(self, address: str) -> bool:
        """Publishes at the leader from now on, because other nodes only forward to it, and returns whether it does. A
        node whose address the client was not given, or to which it is not connected, may be out of reach."""
        for node in self._nodes:
            if node.address == address:
                # If it is not connected yet, this connects it, and a later answer names it again.
                if node.channel.get_state(try_to_connect=True) is not grpc.ChannelConnectivity.READY:
                    return False
                self._leader = node
                return True
        return False

    def report(self, node: Node, event: Event) -> None:
        """Learns from an event at a node, and passes it to the observer."""
        if self.closed:
            return
        self.answered |= event.error is None or event.error.reason != ""
        if event.error and event.error.is_outage:
            self.leave(node)
        try:
            if self._observe:
                self._observe(event)
        except Exception:
            logging.getLogger("raftbroker").exception("the observer failed")

    def leave(self, node: Node) -> None:
        """Tries all other nodes before this one."""
        if node is self._leader:
            self._leader = None
        self._nodes.remove(node)
        self._nodes.append(node)

    async def close(self) -> None:
        self.closed = True
        for node in self._nodes:
            await node.channel.close()


class Node:
    """One node and the connection to it."""

    def __init__(self, address: str, options: ClientOptions) -> None:
        if not re.fullmatch(r"(\[\S+]|[^:\s/,]+):\d{1,5}", address):
            raise ValueError(f"{address!r} is not HOST:PORT; give each address separately")
        self.address = address
        self._token = options.get("token")
        if tls := options.get("tls"):
            credentials = grpc.ssl_channel_credentials(tls.ca, tls.key, tls.certificate)
            self.channel = grpc.aio.secure_channel(address, credentials, options=_CHANNEL_OPTIONS)
        else:
            self.channel = grpc.aio.insecure_channel(address, options=_CHANNEL_OPTIONS)
        self.broker = BrokerStub(self.channel)

    def metadata(self) -> tuple[tuple[str, str], ...]:
        try:
            return (("authorization", f"Bearer {self._token()}"),) if self._token else ()
        except Exception as error:
            raise BrokerError(self.address, grpc.StatusCode.UNAUTHENTICATED, f"no token: {error}") from error

    @contextmanager
    def attempt(self) -> Iterator[None]:
        """Converts the ways in which a call to this node fails to a BrokerError."""
        try:
            yield
        except TimeoutError:
            raise BrokerError(self.address, grpc.StatusCode.DEADLINE_EXCEEDED, "no answer in time") from None
        except grpc.aio.AioRpcError as error:
            raise BrokerError.of(error, self.address) from None
        except (asyncio.CancelledError, grpc.aio.UsageError):
            # When its channel closes, gRPC ends a call as if the caller's task had been cancelled.
            if (task := asyncio.current_task()) and task.cancelling():
                raise
            raise BrokerError(self.address, grpc.StatusCode.CANCELLED, "the client is closed") from None

    async def connect(self, seconds: float) -> None:
        with self.attempt():
            async with asyncio.timeout(seconds):
                while (state := self.channel.get_state(try_to_connect=True)) is not grpc.ChannelConnectivity.READY:
                    if state is grpc.ChannelConnectivity.TRANSIENT_FAILURE:
                        raise BrokerError(self.address, grpc.StatusCode.UNAVAILABLE, "cannot connect")
                    await self.channel.wait_for_state_change(state)

    async def ask(self, path: str, request: bytes, seconds: float) -> bytes:
        with self.attempt():
            method: grpc.aio.UnaryUnaryMultiCallable[bytes, bytes] = self.channel.unary_unary(path)
            return await method(request, timeout=seconds, metadata=self.metadata())

    async def batches(
        self, subject: str, start: Start, seconds: float
    ) -> AsyncGenerator[Sequence[MessageResponse], None]:
        """Subscribes within `seconds` and yields what the node sends. It ends only with a BrokerError."""
        with self.attempt():
            stream = self.broker.SubscribeBatches(start.request(subject), metadata=self.metadata())
            try:
                # The headers arrive when the subscription is in place.
                async with asyncio.timeout(seconds):
                    await stream.initial_metadata()
                while True:
                    # Limits only the wait for the node, not the time that the caller needs for a frame.
                    async with asyncio.timeout(SILENCE):
                        batch = await stream.read()
                    if batch is grpc.aio.EOF:
                        raise BrokerError(self.address, grpc.StatusCode.UNAVAILABLE, "the node ended the subscription")
                    yield batch.messages
            finally:
                stream.cancel()
