"""The client of a RaftBroker cluster."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import aclosing
from datetime import datetime
from functools import partial
from typing import Self, Unpack, overload

from raftbroker.calls import batches, call
from raftbroker.contract import broker_pb2 as broker
from raftbroker.delivery import Delivery
from raftbroker.groups import Groups
from raftbroker.message import Message, Reach, Start, messages_of
from raftbroker.nodes import Nodes
from raftbroker.options import ClientOptions, ConsumeOptions, PublishOptions, require_handler, require_known
from raftbroker.publisher import Publisher
from raftbroker.receive import Receive, ReceivedMessage
from raftbroker.requests import Requests
from raftbroker.retention import Retention
from raftbroker.subjects import Subjects
from raftbroker.worker import Worker, handle, messages

_BROKER = "/broker.Broker/"

_Handler = Callable[[Delivery], Awaitable[object]]


class Client:
    """The client of a RaftBroker cluster. It uses one node until that fails, then the next one. Only publishes go to
    the leader if a node names it.

    It connects on first use and tries the addresses (host:port) in the given order. If you run many clients, shuffle
    the addresses to spread the load. Until a node has answered once, a call fails as soon as no address accepts a
    connection. Later, calls wait for the nodes to return. Use it only in the event loop in which it was first used:

        async with Client(["127.0.0.1:9091", "127.0.0.1:9092", "127.0.0.1:9093"]) as client:
            id = await client.publish("orders", b"hello")
    """

    def __init__(self, addresses: Sequence[str], **options: Unpack[ClientOptions]) -> None:
        require_known(options, ClientOptions.__optional_keys__)
        self._nodes = Nodes(addresses, options)
        self._requests = Requests(options.get("inject"))
        self.subjects = Subjects(self._nodes)
        self.groups = Groups(self._nodes)
        self.retention = Retention(self._nodes)
        self._workers: set[Worker] = set()

    def __reduce__(self) -> tuple[object, ...]:
        return partial(type(self), **self._nodes.options), (self._nodes.addresses,)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Drains the workers, then ends all calls and connections."""
        try:
            # Those of another loop were inherited in a fork.
            workers = [worker for worker in self._workers if worker.loop is asyncio.get_running_loop()]
            for worker in workers:
                worker.drain()
            if workers:
                await asyncio.wait([worker.task for worker in workers])
        finally:
            await self._nodes.close()

    async def publish(self, subject: str, body: bytes | str, **options: Unpack[PublishOptions]) -> int:
        """Publishes one message and returns its id, once a majority of the replicas have it on disk. It repeats the
        call, also at other nodes, until the timeout. If `may_have_happened` is true for the error, the message may or
        may not have been published; publish it again with the same key to be certain."""
        request = self._requests.build(subject, body, options)
        response = await call(self._nodes, _BROKER + "Publish", request, broker.PublishResponse)
        self._nodes.follow(response.leader)
        return response.id

    def publisher(self) -> Publisher:
        """Returns a stream for many publishes, more than some hundred a second. Close it before the client."""
        return Publisher(self._nodes, self._requests)

    async def fetch(self, subject: str, id: int) -> Message:
        """Returns one message. It finds every message whose publish has returned, at any node."""
        request = broker.FetchRequest(subject=subject, id=id)
        return Message.of(await call(self._nodes, _BROKER + "Fetch", request, broker.MessageResponse))

    async def broadcast(self, subject: str, body: bytes | str, *, headers: Mapping[str, str] | None = None) -> Reach:
        """Delivers a message at most once to the current subscribers on all nodes. It stores nothing."""
        request = self._requests.build(subject, body, {"headers": headers or {}})
        response = await call(self._nodes, _BROKER + "Broadcast", request, broker.BroadcastResponse, once=True)
        return Reach(response.reached, response.unreachable_nodes)

    async def reserve(self, subject: str, count: int) -> int:
        """Reserves 1 to 1,000,000 ids that will never have a message, and returns the last of them."""
        request = broker.IncIdxRequest(subject=subject, count=count)
        return (await call(self._nodes, _BROKER + "IncIdx", request, broker.IncIdxResponse, once=True)).newIdx

    async def subscribe(
        self,
        subject: str,
        start: Start | None = None,
        *,
        on_progress: Callable[[int], None] | None = None,
        on_rollback: Callable[[datetime], None] | None = None,
    ) -> AsyncGenerator[Message, None]:
        """Yields the messages of a subject in id order, without gaps or duplicates. Without a start, it yields new
        messages only. If its node fails, it resumes at the next node after the last message yielded. It ends only with
        an error, if a node refuses the subscription or no node accepts it within the timeout:

            async for message in client.subscribe("orders", Start.earliest()):
                ...  # A slow loop slows the subscription down, and uses no memory here or at the node.

        `on_progress` gets the subject's highest id when everything up to it was yielded, and then at least every 10 s.
        Its first call shows that the subscription is in place.

        `on_rollback` gets the recovery point when a disaster recovery has lost later messages that this subscriber had
        received. The subscription continues. The default logs a warning.

        With a pattern such as "orders.>", it yields all matching subjects, each in id order, and `on_progress` gets 0.
        """
        async with aclosing(batches(self._nodes, subject, start or Start.now())) as received:
            async for frames in received:
                for message in messages_of(frames, subject, on_progress, on_rollback):
                    yield message

    @overload
    def consume(self, group: str, **options: Unpack[ConsumeOptions]) -> AsyncGenerator[Delivery, None]: ...

    @overload
    def consume(
        self, group: str, handler: _Handler, *, concurrency: int = 1, **options: Unpack[ConsumeOptions]
    ) -> Coroutine[None, None, None]: ...

    def consume(
        self, group: str, handler: _Handler | None = None, *, concurrency: int = 1, **options: Unpack[ConsumeOptions]
    ) -> AsyncGenerator[Delivery, None] | Coroutine[None, None, None]:
        """Works for a group, as a loop or with a handler:

            async for message in client.consume("billing"):
                ...  # Asking for the next message acknowledges this one.

            await client.consume("billing", handler, concurrency=8)

        Leaving the loop retries its message, because an exception and a `break` look the same from here. To acknowledge
        with a `break`, put it inside `with message:`. A handler acknowledges by returning. If it raises an exception,
        that is logged, the message is retried, and the worker continues. If it returns an awaitable or a future, the
        worker waits for that too. A generator would never run: its message is released, and TypeError is raised.

        The worker renews the lease of a message until the handler returns or reaches `handler_timeout`. That needs the
        event loop, so a handler must not block it. See `Delivery.is_lost` for when a handler must stop.

        SIGTERM, cancelling the handler form and closing the client drain the worker: it starts no further message, and
        ends when the others are settled. If its node fails, it keeps its messages and searches for another node without
        a time limit. It raises BrokerError if a node refuses it (GROUP_NOT_FOUND), if no node accepts it at first, or
        if draining exceeds `drain_timeout`; running handlers are then cancelled.
        """
        require_handler(handler, concurrency)
        start = partial(self._worker, group, concurrency, options)
        return messages(start) if handler is None else handle(start, handler)

    async def receive(self, group: str, max_messages: int, wait_seconds: float) -> list[ReceivedMessage]:
        """Returns 1 to 10,000 messages of a group, which the caller settles later. It returns soon after the first one
        has arrived, or with none after the wait; at least 0.25 s. An ordered group gives one message of each subject.
        Unlike `consume`, it does not renew their leases."""
        received = await Receive(self._nodes, group, max_messages, wait_seconds).run()
        return [ReceivedMessage._leased(leased, _settle=settle) for leased, settle in received]

    def _worker(self, group: str, concurrency: int, options: ConsumeOptions) -> Worker:
        worker = Worker(self._nodes, group, concurrency, options)
        self._workers.add(worker)
        worker.task.add_done_callback(lambda _: self._workers.remove(worker))
        return worker
