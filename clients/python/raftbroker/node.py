"""The connection to a single node."""

import asyncio
import math
import re
import time
from collections.abc import AsyncGenerator, Callable, Iterator, Sequence
from contextlib import contextmanager, suppress

import grpc

from raftbroker.contract.broker_pb2 import MessageBatch, MessageResponse, SubscribeRequest
from raftbroker.contract.broker_pb2_grpc import BrokerStub
from raftbroker.errors import BrokerError
from raftbroker.fork import require_grpc, track
from raftbroker.options import ClientOptions, Tls

SILENCE = 25.0
"""How many seconds a stream may be idle, unless the client timeout is longer. The value is well above the 10 s progress
frame interval, to allow for large messages on slow links. Keepalive pings detect a dead connection sooner."""

_CHANNEL_OPTIONS = [
    # A connection that is idle for 10 s is pinged, and closed if nothing arrives within 3 s.
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 3_000),
    # gRPC applies this timeout to all pings. Bandwidth probe pings would queue behind large messages on a slow link, so
    # a fixed flow-control window is used instead of probing.
    ("grpc.http2.ping_timeout_ms", 3_000),
    ("grpc.http2.bdp_probe", 0),
    ("grpc.http2.lookahead_bytes", 4 << 20),
    # Allow unlimited pings on an idle subscription. By default, gRPC stops after two.
    ("grpc.http2.max_pings_without_data", 0),
    # Limit gRPC's backoff between connection attempts. By default it grows to two minutes, during which the client
    # would not use a node that has recovered.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 2_000),
    # Raise gRPC's default limit of 4 MiB above the highest configurable body size limit (8 MiB).
    ("grpc.max_receive_message_length", 16 << 20),
    # Give each channel its own connection. By default, a replacement channel would reuse the old connection.
    ("grpc.use_local_subchannel_pool", 1),
]

# Shuffle the resolved addresses, so that new connections do not always pick the same address. gRPC skips unresponsive
# addresses automatically.
_ANY_ADDRESS = ("grpc.service_config", '{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}')

_ATTEMPT_INTERVAL, _MAX_ATTEMPTS = 1.0, 5
"""A slow handshake looks like a frozen node, so further attempts race with it (Happy Eyeballs; RFC 8305)."""

_CONNECT_WAIT = 2.0
"""How long a call waits for a connection before it tries the next node. The attempts continue."""

_RACE_POLL = 0.25
_State = grpc.ChannelConnectivity


class Node:
    """A node address and its connection, which is opened on first use."""

    def __init__(self, address: str, options: ClientOptions, *, any_address: bool = False) -> None:
        if not re.fullmatch(r"(\[\S+]|[^:\s/,]+):\d{1,5}", address):
            raise ValueError(f"{address!r} is not HOST:PORT; pass each address separately")
        self.address = address
        self.created = time.monotonic()
        self.calls = 0
        self._token = options.get("token")
        self._tls = options.get("tls")
        self._pems: list[bytes | None] = []
        self._settings = [*_CHANNEL_OPTIONS, _ANY_ADDRESS] if any_address else _CHANNEL_OPTIONS
        self._channel: grpc.aio.Channel | None = None
        # The earlier channels that are still connecting, and when the newest began to.
        self._racing: list[grpc.aio.Channel] = []
        self._attempted_at: float | None = None
        self._retired = self._closed = False
        self._subscriptions: set[grpc.aio.UnaryStreamCall[SubscribeRequest, MessageBatch]] = set()

    @property
    def channel(self) -> grpc.aio.Channel:
        if self._closed:
            raise BrokerError(self.address, grpc.StatusCode.CANCELLED, "the client is closed")
        require_grpc()
        if self._tls and (self._channel is None or self._channel.get_state() is _State.IDLE):
            self._reload(self._tls)
        if self._channel is None:
            if self._tls:
                credentials = grpc.ssl_channel_credentials(*self._pems)
                self._channel = grpc.aio.secure_channel(self.address, credentials, options=self._settings)
            else:
                self._channel = grpc.aio.insecure_channel(self.address, options=self._settings)
            self._loop = asyncio.get_running_loop()
            track(self._channel)
        return self._channel

    def _reload(self, tls: Tls) -> None:
        """Drops an unconnected channel whose certificates have changed."""
        try:
            pems = tls._read()
        except OSError as error:
            raise BrokerError(self.address, grpc.StatusCode.UNAVAILABLE, f"no TLS files: {error}") from error
        if pems != self._pems:
            self._pems, self._channel = pems, None

    @property
    def broker(self) -> BrokerStub:
        return BrokerStub(self.channel)

    def is_connected(self, *, try_to_connect: bool = False) -> bool:
        try:
            return self.channel.get_state(try_to_connect) is _State.READY
        except BrokerError:
            return False  # the next call reports it

    @property
    def is_connecting(self) -> bool:
        channels = [*self._racing, self._channel] if self._channel else []
        return any(channel.get_state() is _State.CONNECTING for channel in channels)

    async def ready(self, give_up_at: float = math.inf) -> bool:
        """Waits until a connection attempt has succeeded, or the newest has failed. Raises TimeoutError."""
        give_up_at = min(give_up_at, time.monotonic() + _CONNECT_WAIT)
        while (state := await self._race()) not in (_State.READY, _State.TRANSIENT_FAILURE):
            if (left := give_up_at - time.monotonic()) <= 0:
                raise TimeoutError
            with suppress(TimeoutError):
                async with asyncio.timeout(min(left, _RACE_POLL)):
                    await self.channel.wait_for_state_change(state)
        return state is _State.READY

    async def _race(self) -> grpc.ChannelConnectivity:
        """Keeps the first channel that has connected, or adds one if that is due. Returns the current one's state."""
        channels, now = [*self._racing, self.channel], time.monotonic()
        alive = [channel for channel in channels if channel.get_state() is _State.CONNECTING]
        if ready := [channel for channel in channels if channel.get_state() is _State.READY]:
            self._channel, self._racing, self._attempted_at = ready[0], [], None
        elif self._attempted_at is None:
            self._attempted_at = now
        elif now - self._attempted_at >= _ATTEMPT_INTERVAL and 0 < len(alive) < _MAX_ATTEMPTS:
            self._channel, self._racing, self._attempted_at = None, alive, now
            self._settings = [*_CHANNEL_OPTIONS, _ANY_ADDRESS]
        for channel in [each for each in channels if each is not self._channel and each not in self._racing]:
            await channel.close()
        return self.channel.get_state(try_to_connect=True)

    async def disconnect(self) -> None:
        """Closes the connection and cancels its calls. The next call reconnects."""
        channels = [*self._racing, self._channel] if self._channel else self._racing
        self._channel, self._racing, self._attempted_at = None, [], None
        for channel in channels:
            await channel.close()

    async def close(self) -> None:
        self._closed = True
        for stream in self._subscriptions:
            stream.cancel()  # with grpcio 1.66, closing the channel leaves them open
        await self.disconnect()

    def retire(self) -> None:
        """Closes the connection once its last call completes."""
        self._retired = True
        if self.calls == 0 and self._channel and not self._loop.is_closed():
            self._disconnecting = self._loop.create_task(self.disconnect())

    def metadata(self) -> tuple[tuple[str, str], ...]:
        if not self._token:
            return ()
        try:
            if not (token := self._token()):
                raise ValueError("the token is empty")
            return (("authorization", f"Bearer {token}"),)
        except Exception as error:
            raise BrokerError._of_token_provider(error, self.address) from error

    @contextmanager
    def attempt(self) -> Iterator[None]:
        """Converts any failure of a call to this node to a BrokerError."""
        self.calls += 1
        try:
            yield
        except TimeoutError:
            raise BrokerError(self.address, grpc.StatusCode.DEADLINE_EXCEEDED, "request timed out") from None
        except grpc.aio.AioRpcError as error:
            raise BrokerError.of(error, self.address) from None
        except asyncio.CancelledError, grpc.aio.UsageError:
            # Check whether the task was really cancelled, because gRPC also raises CancelledError when the channel
            # closes.
            if (task := asyncio.current_task()) and task.cancelling():
                raise
            raise BrokerError(self.address, grpc.StatusCode.CANCELLED, "the client is closed") from None
        finally:
            self.calls -= 1
            if self._retired:
                self.retire()

    async def connect(self, seconds: float) -> None:
        with self.attempt():
            if not await self.ready(time.monotonic() + seconds):
                raise BrokerError(self.address, grpc.StatusCode.UNAVAILABLE, "cannot connect")

    async def ask(self, path: str, request: bytes, seconds: float) -> bytes:
        with self.attempt():
            give_up_at = time.monotonic() + seconds
            await self.ready(give_up_at)
            method: grpc.aio.UnaryUnaryMultiCallable[bytes, bytes] = self.channel.unary_unary(path)
            return await method(request, timeout=give_up_at - time.monotonic(), metadata=self.metadata())

    async def batches(
        self, request: SubscribeRequest, seconds: float, silence: Callable[[], float]
    ) -> AsyncGenerator[Sequence[MessageResponse]]:
        """Subscribes with a timeout of `seconds`, and yields the node's frames until a BrokerError is raised.
        `silence` returns how many seconds to wait for the next frame."""
        with self.attempt():
            await self.ready(time.monotonic() + seconds)
            stream = self.broker.SubscribeBatches(request, metadata=self.metadata())
            self._subscriptions.add(stream)
            try:
                # Wait for the response headers, which confirm that the subscription is established.
                async with asyncio.timeout(seconds):
                    await stream.initial_metadata()
                while True:
                    # Limits only the wait for the node, not the caller's processing time.
                    async with asyncio.timeout(silence()):
                        batch = await stream.read()
                    if batch is grpc.aio.EOF:
                        raise BrokerError(self.address, grpc.StatusCode.UNAVAILABLE, "the node ended the subscription")
                    yield batch.messages
            finally:
                self._subscriptions.remove(stream)
                stream.cancel()
