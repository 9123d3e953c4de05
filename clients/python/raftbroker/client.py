"""A client for a RaftBroker cluster."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import AsyncExitStack, aclosing, suppress
from datetime import datetime
from functools import partial
from typing import Self, Unpack, overload

import grpc

from raftbroker.calls import batches, call
from raftbroker.contract import broker_pb2 as broker
from raftbroker.delivery import Delivery
from raftbroker.errors import BrokerError
from raftbroker.failures import preserving
from raftbroker.fork import require_grpc
from raftbroker.greenlets import require_native_threads
from raftbroker.groups import Groups
from raftbroker.message import AppendMessage, Head, Listener, Message, Reach, Read, Start
from raftbroker.nodes import Nodes
from raftbroker.options import ClientOptions, ConsumeOptions, PublishOptions, require_handler, require_known
from raftbroker.publisher import Publisher
from raftbroker.receive import ReceivedMessage, pull
from raftbroker.requests import Requests
from raftbroker.retention import Retention
from raftbroker.subjects import Subjects
from raftbroker.worker import Worker, handle, messages

_BROKER = "/broker.Broker/"

_NO_MESSAGE = ("ID_NOT_PUBLISHED", "MESSAGE_EXPIRED", "MESSAGE_REMOVED")

_Handler = Callable[[Delivery], Awaitable[object]]


class Client:
    """A client for a RaftBroker cluster. It uses one node at a time and fails over to the next. Publishes are the
    exception: they go to the leader once a node identifies it.

    It connects on first use and tries the addresses (host:port) in the given order. If you run many clients, shuffle
    the addresses to spread the load. Before the first response from any node, a call fails fast if no address accepts a
    connection. After that, calls wait for the nodes to become available again. Use it only in the event loop in which
    it was first used:

        async with Client(["127.0.0.1:9091", "127.0.0.1:9092", "127.0.0.1:9093"]) as client:
            id = await client.publish("orders", b"hello")
    """

    def __init__(self, addresses: Sequence[str], **options: Unpack[ClientOptions]) -> None:
        require_native_threads()
        require_known(options, ClientOptions.__optional_keys__)
        self._nodes = Nodes(addresses, options)
        self._requests = Requests(options.get("inject"))
        self.subjects = Subjects(self._nodes)
        self.groups = Groups(self._nodes)
        self.retention = Retention(self._nodes)
        self._workers: set[Worker] = set()
        self._publishers: set[Publisher] = set()
        # Carries the messages of `publish`.
        self._publisher: Publisher | None = None
        self._closing = False

    def __reduce__(self) -> tuple[object, ...]:
        return partial(type(self), **self._nodes.options), (self._nodes.addresses,)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        with preserving(error):
            await self.close()

    async def close(self) -> None:
        """Drains the workers and waits for all publishes, then cancels the other calls and closes all connections.
        Raises a publisher's unread failures, and the failures of the `publish` calls that it waited for."""
        try:
            # Skip workers on a different event loop, which were inherited from the parent process in a fork.
            workers = [worker for worker in self._workers if worker.loop is asyncio.get_running_loop()]
            for worker in workers:
                worker.drain()
            if workers:
                await asyncio.wait([worker.task for worker in workers])
            await asyncio.sleep(0)  # lets tasks that were just created call `publish`
            self._closing = True
            async with AsyncExitStack() as publishers:
                for publisher in self._publishers:
                    if publisher._stream.loop is asyncio.get_running_loop():
                        publishers.push_async_exit(publisher)
        finally:
            await self._nodes.close()

    async def publish(self, subject: str, body: bytes | str, **options: Unpack[PublishOptions]) -> int:
        """Publishes one message and returns its ID once a majority of replicas have persisted it. Retries, failing over
        between nodes, until the timeout expires. If `may_have_happened` is true for the error, the message may or may
        not have been published; it is safe to retry with the same idempotency key.

        Concurrent calls share one stream, and a subject's messages are stored in the order in which the calls start."""
        return await self._publish(self._requests.build(subject, body, options))

    async def append(
        self, subject: str, messages: Iterable[bytes | str | AppendMessage], **options: Unpack[PublishOptions]
    ) -> int:
        """Publishes 1 to 1,000 messages atomically, and returns the last of their consecutive IDs. Together, they must
        fit the body size limit. The options apply to the whole append, and `headers` are added to each message. An
        append is retried and ordered like one `publish` call."""
        return await self._publish(self._requests.build_append(subject, messages, options))

    async def _publish(self, request: broker.PublishRequest) -> int:
        require_grpc()
        if self._closing or self._nodes.closed:
            raise BrokerError(self._nodes.current.address, grpc.StatusCode.CANCELLED, "the client is closed")
        if self._publisher is None or self._publisher._stream.loop is not asyncio.get_running_loop():
            self._publisher = self.publisher()
        return await self._publisher._call(request)

    async def _end_idle_stream(self) -> None:
        if (publisher := self._publisher) and publisher._stream.sender.is_idle:
            await publisher._stream.end()

    def __del__(self) -> None:
        """Ends the publish stream, which would keep the connection of an unclosed client open."""
        if publisher := getattr(self, "_publisher", None):
            with suppress(RuntimeError):  # the loop is closed
                publisher._stream.loop.call_soon_threadsafe(publisher._stream.abort)

    def publisher(self) -> Publisher:
        """Returns a publish stream, for rates above a few hundred messages per second. Close it before closing the
        client."""
        publisher = Publisher(self._nodes, self._requests, self._publishers.discard)
        self._publishers.add(publisher)
        return publisher

    async def fetch(self, subject: str, id: int) -> Message:
        """Returns one message. A message is visible on every node once its publish has completed."""
        request = broker.FetchRequest(subject=subject, id=id)
        return Message.of(await call(self._nodes, _BROKER + "Fetch", request, broker.MessageResponse))

    async def last(self, subject: str) -> Message | None:
        """Returns the subject's last message, or None if it has no message, or if the last message has expired or was
        removed. Like `fetch`, it sees every completed publish."""
        found = await self._fetch_last(subject)
        return found if isinstance(found, Message) else None

    async def head(self, subject: str) -> Head:
        """Returns the last message like `last`, and also its ID if it is gone. Needs 1.5 nodes."""
        found = await self._fetch_last(subject)
        if isinstance(found, Message):
            return Head(found.id, found)
        if found.last_id is None:
            raise BrokerError._of_outdated_node("head", found.node, "1.5")
        return Head(found.last_id, None)

    async def _fetch_last(self, subject: str) -> Message | BrokerError:
        request = broker.FetchRequest(subject=subject, last=True)
        try:
            return Message.of(await call(self._nodes, _BROKER + "Fetch", request, broker.MessageResponse))
        except BrokerError as failure:
            if failure.reason == "ID_INVALID":
                raise BrokerError._of_outdated_node("last", failure.node) from None
            if failure.reason not in _NO_MESSAGE:
                raise
            return failure

    async def broadcast(self, subject: str, body: bytes | str, *, headers: Mapping[str, str] | None = None) -> Reach:
        """Delivers a message at most once to the current subscribers on all nodes. The message is not stored."""
        request = self._requests.build(subject, body, {"headers": headers or {}})
        response = await call(self._nodes, _BROKER + "Broadcast", request, broker.BroadcastResponse, once=True)
        return Reach(response.reached, response.unreachable_nodes)

    async def reserve(self, subject: str, count: int) -> int:
        """Reserves 1 to 1,000,000 IDs that will never be assigned to a message, and returns the last reserved ID."""
        request = broker.IncIdxRequest(subject=subject, count=count)
        return (await call(self._nodes, _BROKER + "IncIdx", request, broker.IncIdxResponse, once=True)).newIdx

    def subscribe(
        self,
        subject: str,
        start: Start | None = None,
        *,
        on_progress: Callable[[int], None] | None = None,
        on_caught_up: Callable[[], None] | None = None,
        on_rollback: Callable[[datetime], None] | None = None,
    ) -> AsyncGenerator[Message]:
        """Yields the messages of a subject in ID order, without gaps or duplicates. Without a start, it yields new
        messages only. If its node fails, it resumes on the next node after the last message yielded. It ends only with
        an error, if a node rejects the subscription or no node accepts it within the timeout:

            async for message in client.subscribe("orders", Start.earliest()):
                ...  # A slow loop slows the subscription down, and uses no memory here or at the node.

        `on_progress` is called with the subject's highest ID once all messages up to that ID have been yielded, and
        then at least every 10 s. Its first call shows that the subscription is established.

        `on_caught_up` is called once, when all messages that were acknowledged before the subscription began have been
        yielded. Nodes before 1.4 never report this.

        `on_rollback` is called with the recovery point when a disaster recovery has lost later messages that this
        subscriber had received. The subscription continues. The default logs a warning.

        With a pattern such as "orders.>", it yields the messages of all matching subjects, in ID order per subject, and
        `on_progress` receives 0.
        """
        listener = Listener(subject, on_rollback, on_progress, on_caught_up)
        return self._messages(listener, start or Start.now(), None)

    def read(
        self,
        subject: str,
        start: Start | None = None,
        *,
        skip_removed: bool = False,
        on_end: Callable[[int], None] | None = None,
        on_rollback: Callable[[datetime], None] | None = None,
    ) -> AsyncGenerator[Message]:
        """Yields the messages of a subject or pattern like `subscribe`, by default from the earliest, and ends once it
        has caught up. By then, it has yielded every message that was acknowledged before the loop began, and it never
        ends inside an append. It fails if it makes no progress within the timeout.

        A read of one subject fails with MESSAGE_REMOVED if a message after its start has expired or was removed, unless
        `skip_removed` is set. At its end, it passes the subject's last ID to `on_end`, even if it was empty."""
        return self._messages(
            Listener(subject, on_rollback, on_end=on_end), start or Start.earliest(), Read(skip_removed)
        )

    async def _messages(self, listener: Listener, start: Start, read: Read | None) -> AsyncGenerator[Message]:
        async with aclosing(batches(self._nodes, listener.subject, start, read)) as received:
            async for frames in received:
                for message in listener.messages_of(frames):
                    yield message

    @overload
    def consume(self, group: str, **options: Unpack[ConsumeOptions]) -> AsyncGenerator[Delivery]: ...

    @overload
    def consume(
        self, group: str, handler: _Handler, *, concurrency: int = 1, **options: Unpack[ConsumeOptions]
    ) -> Coroutine[None, None, None]: ...

    def consume(
        self, group: str, handler: _Handler | None = None, *, concurrency: int = 1, **options: Unpack[ConsumeOptions]
    ) -> AsyncGenerator[Delivery] | Coroutine[None, None, None]:
        """Consumes from a group, as a loop or with a handler:

            async for message in client.consume("billing"):
                ...  # Asking for the next message acknowledges this one.

            await client.consume("billing", handler, concurrency=8)

        Leaving the loop retries its message, because an exception and a `break` are indistinguishable to the generator.
        To acknowledge with a `break`, put it inside `with message:`. A handler acknowledges by returning. If it raises
        an exception, that is logged, the message is retried, and the worker continues. If it returns an awaitable or a
        future, the worker waits for that too. A generator would never run: its message is released, and TypeError is
        raised.

        The worker renews each message's lease until the handler returns or reaches `handler_timeout`. Renewal runs on
        the event loop, so a handler must not block it. See `Delivery.is_lost` for when a handler must stop.

        SIGTERM, cancelling the handler form and closing the client drain the worker: it starts no new messages and ends
        once the messages in progress are settled. If its node fails, the worker keeps its messages and tries other
        nodes indefinitely. It raises BrokerError if a node rejects the worker (GROUP_NOT_FOUND), if no node accepts its
        initial connection, if all handlers are stuck, or if draining exceeds `drain_timeout`; running handlers are then
        cancelled. A handler's SystemExit or other BaseException drains the worker, and is then raised here.
        """
        require_handler(handler, concurrency)
        start = partial(self._worker, group, concurrency, options)
        return messages(start) if handler is None else handle(start, handler)

    async def receive(
        self, group: str, max_messages: int, wait_seconds: float, *, lease_seconds: float = 0
    ) -> list[ReceivedMessage]:
        """Returns messages from a group for the caller to settle later; the limit may be 1 to 10,000. It returns
        shortly after the first message arrives. The result is empty if none arrives within the wait time. An ordered
        group returns at most one message per subject. Leases last `lease_seconds`, by default the group's lease
        duration, and are not renewed."""
        received = await pull(self._nodes, group, max_messages, wait_seconds, lease_seconds)
        return [ReceivedMessage._leased(leased, _settle=settle) for leased, settle in received]

    def _worker(self, group: str, concurrency: int, options: ConsumeOptions) -> Worker:
        worker = Worker(self._nodes, group, concurrency, options)
        self._workers.add(worker)
        worker.task.add_done_callback(lambda _: self._workers.remove(worker))
        return worker
