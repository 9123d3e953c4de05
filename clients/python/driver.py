"""Exposes the client to the tests; --blocking selects the blocking client. The ClientDriver test class defines the
commands."""

import asyncio
import multiprocessing
import pickle
import signal
import sys
import threading
from collections.abc import AsyncIterable, Awaitable, Generator, Iterable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import aclosing, closing, suppress
from contextvars import ContextVar
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from raftbroker import (
    AppendMessage,
    BlockingClient,
    BlockingReceivedMessage,
    BrokerError,
    Client,
    ClientOptions,
    ConsumeOptions,
    Delivery,
    GroupSettings,
    GroupStart,
    Message,
    PublishOptions,
    ReceivedMessage,
    RetentionPolicy,
    Start,
    SubjectDescription,
    SubjectSettings,
    Tls,
)

PRINTING = threading.Lock()
TRACE: ContextVar[dict[str, str]] = ContextVar("trace")


def say(*words: object) -> None:
    """Prints a line atomically, because several threads print."""
    with PRINTING:
        print(*(str(word).lower() if isinstance(word, bool) else word for word in words), flush=True)


async def result[T](value: Awaitable[T] | T) -> T:
    return await value if isinstance(value, Awaitable) else value


async def listed[T](items: AsyncIterable[T] | Iterable[T]) -> list[T]:
    return [item async for item in items] if isinstance(items, AsyncIterable) else list(items)


def described(subject: SubjectDescription) -> str:
    return f"{subject.last_id} {subject.settings.max_messages}"


def lazy(_: Delivery) -> Generator[None]:
    yield


def fork(subject: str, address: str) -> str:
    """Returns the results of calls from forked children: using the parent's client, using a pickled copy, and while the
    parent is subscribed."""

    def in_child(client: BlockingClient, to: str) -> object:
        def publish() -> None:
            try:
                sender.send(client.publish(to, "child"))
            except (BrokerError, RuntimeError) as error:
                sender.send(error)

        receiver, sender = multiprocessing.Pipe(duplex=False)
        multiprocessing.get_context("fork").Process(target=publish).start()
        sender.close()  # so that a child that dies ends the wait
        answer = receiver.recv()
        return answer.reason if isinstance(answer, BrokerError) else answer

    with BlockingClient([address]) as client, pickle.loads(pickle.dumps(client)) as copy:
        try:
            client.publish("a..b", "parent")
        except BrokerError as error:
            _kept = error  # must not prevent the forks
        answers = [client.publish(subject, "parent"), in_child(client, subject), in_child(client, subject)]
        answers += [in_child(copy, subject), in_child(client, "a..b"), client.publish(subject, "parent")]
        with closing(client.subscribe(subject, Start.earliest())) as messages:
            next(messages)
            return " ".join(map(str, [*answers, in_child(client, subject)]))


def run_loops(subject: str, address: str) -> int:
    """Publishes on short-lived event loops, and returns how many errors the loops have reported."""
    errors: list[object] = []

    async def publish() -> None:
        asyncio.get_running_loop().set_exception_handler(lambda _, error: errors.append(error))
        async with Client([address]) as client:
            await client.publish(subject, "a")

    for _ in range(30):
        asyncio.run(publish())
    return len(errors)


class Driver:
    client: Client | BlockingClient
    subscription: asyncio.Task[None]
    received: Sequence[ReceivedMessage | BlockingReceivedMessage]
    tracked: Any
    released = freed = False

    async def run(self, command: str, subject: str, *rest: str) -> object:
        match command:
            case "connect":
                self.connect(subject, int(rest[0]), rest[1])
            case "close":
                await result(self.client.close())
            case "trace":
                TRACE.set({"traceparent": subject})
            case "publish":
                seconds = int(rest[2]) / 1000
                return await result(
                    self.client.publish(subject, rest[0], idempotency_key=rest[1], expiration_seconds=seconds)
                )
            case "cancel":
                return await self.cancel(subject)
            case "stream":
                return ",".join(map(str, await self.stream(subject, range(1, int(rest[0]) + 1))))
            case "fetch":
                message = await result(self.client.fetch(subject, int(rest[0])))
                return f"{message.id} {message.body.decode()} {message.headers.get('traceparent', '')}"
            case "subscribe":
                start = Start.id(int(rest[0])) if int(rest[0]) else Start.now()
                self.subscription = asyncio.create_task(self.subscribe(subject, start))
            case "unsubscribe":
                self.client.close() if isinstance(self.client, BlockingClient) else self.subscription.cancel()
                await asyncio.wait([self.subscription])
            case "broadcast":
                return (await result(self.client.broadcast(subject, rest[0]))).subscriptions
            case "reserve":
                return await result(self.client.reserve(subject, int(rest[0])))
            case "conditional":
                return await self.conditional(subject, int(rest[0]), int(rest[1]))
            case "append":
                return await self.append(subject, *rest)
            case "mix":
                return await self.mix(subject, int(rest[0]), int(rest[1]))
            case "read":
                messages = self.client.read(subject, Start.id(int(rest[0])) if int(rest[0]) else None)
                return ",".join(str(message.id) for message in await listed(messages))
            case "last":
                last = await result(self.client.last(subject))
                return f"{last.id} {last.body.decode()}" if last else "none"
            case "head":
                return (await result(self.client.head(subject))).last_id
            case "skim":
                ends: list[int] = []
                kept = await listed(self.client.read(subject, Start.id(1), skip_removed=True, on_end=ends.append))
                return ",".join([*(str(message.id) for message in kept), *(f"end {end}" for end in ends)])
            case "resume":
                message = await self.first(subject, Start.earliest())
                return f"{message.subject} {(await self.first(subject, Start.position(message.position))).subject}"
            case "group":
                return (await result(self.client.groups.create(subject, GroupSettings(subjects=rest)))).name
            case "backlog":
                return (await result(self.client.groups.describe(subject))).backlog
            case "ungroup":
                await result(self.client.groups.delete(subject))
            case "consume":
                await self.consume(subject, *map(int, rest))
            case "receive":
                call: Any = self.client.receive(
                    subject, int(rest[0]), int(rest[1]) / 1000, lease_seconds=int(rest[2]) / 1000
                )
                self.received = await result(call)
                return ",".join(f"{m.id} {m.body.decode()} {m.attempt}{m.last_failure}" for m in self.received)
            case "settle":
                await self.settle(self.received[int(subject)], rest[0])
            case "inspect":
                return await self.inspect(subject, rest[0])
            case "repair":
                return await self.repair(subject, rest[0])
            case "retain":
                return await self.retain(subject)
            case "pipe":
                return (await self.stream(subject, rest))[0]
            case "forget":
                publisher: Any = self.client.publisher()
                for _ in range(int(rest[0])):
                    await result(publisher.publish(subject, b""))
                await result(
                    {"flush": publisher.flush, "close": publisher.close, "client": self.client.close}[rest[1]]()
                )
            case "track":
                await self.track(subject, rest[0], int(rest[1]))
            case "fire":
                self.fire(subject, map(str, range(1, int(rest[0]) + 1)))
            case "start":
                self.start(subject, int(rest[0]), bytes(int(rest[1])))
            case "awkward":
                return await self.awkward(subject)
            case "trap":
                signal.signal(signal.SIGTERM, lambda *_: print("trapped SIGTERM", flush=True))
            case "lazy":
                handler: Any = lazy
                await result(self.client.consume(subject, handler))
            case "fork":
                return fork(subject, rest[0])
            case "loops":
                return await asyncio.to_thread(run_loops, subject, rest[0])
            case "leave":
                return await self.leave(subject, rest[0])
            case _:
                return await self.administer(command, subject, *map(int, rest))
        return "ok"

    async def administer(self, command: str, subject: str, number: int = 0) -> object:
        subjects = self.client.subjects
        match command:
            case "create":
                return described(await result(subjects.create(subject, SubjectSettings(max_messages=number))))
            case "update":
                return described(await result(subjects.update(subject, SubjectSettings(max_messages=number))))
            case "describe":
                return described(await result(subjects.describe(subject)))
            case "list":
                return ",".join(found.subject for found in await listed(subjects.list(subject)))
            case "purge":
                return await result(subjects.purge(subject, number))
            case "delete":
                return await result(subjects.delete(subject))
        raise LookupError(command)

    def connect(self, addresses: str, millis: int, secrets: str) -> None:
        TRACE.set({})
        options = ClientOptions(
            timeout=millis / 1000,
            inject=lambda headers: headers.update(TRACE.get({})),
            observe=lambda e: say("event", e.method, e.node, e.count, e.seconds > 0, e.error is None),
        )
        if secrets:
            options["tls"] = Tls(*(Path(secrets, name) for name in ("ca.crt", "tls.crt", "tls.key")))
            if Path(secrets, "token").exists():
                options["token"] = Path(secrets, "token").read_text
        given = addresses if ";" in addresses else addresses.split(",")
        self.client = (BlockingClient if "--blocking" in sys.argv else Client)(given, **options)
        self.tracked = None

    async def track(self, subject: str, tag: str, padding: int) -> None:
        def report(answer: Future[Any]) -> None:
            if isinstance(error := answer.exception(), BrokerError):
                say("tracked", subject, tag, "unknown" if error.may_have_happened else "rejected", error)
            else:
                say("tracked", subject, tag, "stored")

        self.tracked = self.tracked or self.client.publisher()
        (await result(self.tracked.publish(subject, tag + " " * padding))).add_done_callback(report)

    async def cancel(self, subject: str) -> bool:
        try:
            if isinstance(self.client, Client):
                await asyncio.wait_for(self.client.publish(subject, b""), 0.1)
            else:
                signal.signal(signal.SIGALRM, signal.default_int_handler)
                signal.setitimer(signal.ITIMER_REAL, 0.1)
                self.client.publish(subject, b"")
        except TimeoutError, KeyboardInterrupt:
            return True
        return False

    async def stream(self, subject: str, bodies: Iterable[object]) -> list[int]:
        if isinstance(self.client, Client):
            async with self.client.publisher() as publisher:
                return await asyncio.gather(*[await publisher.publish(subject, str(body)) for body in bodies])
        with self.client.publisher() as blocking:
            return [answer.result() for answer in [blocking.publish(subject, str(body)) for body in bodies]]

    def fire(self, subject: str, bodies: Iterable[str]) -> None:
        if isinstance(self.client, Client):
            self.fired = [asyncio.create_task(self.client.publish(subject, body)) for body in bodies]
        else:
            publisher = self.client.publisher()  # BlockingClient.publish blocks, and threads have no order
            for body in bodies:
                publisher.publish(subject, body)

    def start(self, subject: str, count: int, body: bytes) -> None:
        threads = ThreadPoolExecutor(count)
        for _ in range(count):
            (
                asyncio.create_task(self.client.publish(subject, body))
                if isinstance(self.client, Client)
                else threads.submit(self.client.publish, subject, body)
            ).add_done_callback(lambda call: say("finished", subject, call.exception() is None))

    async def awkward(self, subject: str) -> str:
        refused: list[Any] = [(None, {}), (bytearray(1), {}), ("\ud800", {}), ("", {"idempotency_key": 0})]
        for body, options in [*refused, ("", {"idempotency_key": "\ud800"}), ("", {"headers": {"h": "\ud800"}})]:
            with suppress(TypeError, ValueError):
                return f"accepted {await result(self.client.publish(subject, body, **options))}: {body!a} {options!a}"
        if isinstance(client := self.client, Client):
            await client.publish(subject, "abcd", headers={"h": "v"})
            return "ok"
        fetched: Future[Message] = Future()
        with client.publisher() as publisher:
            answer = publisher.publish(subject, "abcd", headers={"h": "v"})
            answer.add_done_callback(lambda id: fetched.set_result(client.fetch(subject, id.result())))
        return "ok" if fetched.done() else "the callback has not run"

    async def append(self, subject: str, bodies: str, key: str, last_id: str) -> object:
        parts = (text.partition("=") for text in bodies.split(","))
        messages = [AppendMessage(body, {"h": value}) if value else body for body, _, value in parts]
        options = PublishOptions(idempotency_key=key)
        if last_id:
            options["expected_last_id"] = int(last_id)
        try:
            return await result(self.client.append(subject, messages, **options))
        except BrokerError as error:
            if error.last_id is None:
                raise
            return f"conflict {error.last_id}"

    async def mix(self, subject: str, rounds: int, size: int) -> int:
        calls: list[Any] = []
        for first in range(1, rounds * (size + 1), size + 1):
            calls.append(self.client.append(subject, map(str, range(first, first + size))))
            calls.append(self.client.publish(subject, str(first + size)))
        ids: list[int] = await asyncio.gather(*map(result, calls))
        return ids[-2]

    async def conditional(self, subject: str, last_id: int, millis: int) -> str:
        options = PublishOptions(expected_last_id=last_id, deliver_after_seconds=millis / 1000)
        message = await result(self.client.fetch(subject, await result(self.client.publish(subject, b"", **options))))
        if isinstance(self.client, Client):
            async with self.client.publisher() as publisher:
                answer = await publisher.publish(subject, b"", **options)
                await asyncio.wait([answer])
                refusal = answer.exception()
        else:
            with self.client.publisher() as blocking:
                refusal = blocking.publish(subject, b"", **options).exception()
        assert message.deliver_at and isinstance(refusal, BrokerError)
        return f"{(message.deliver_at - message.published_at) // timedelta(milliseconds=1)} {refusal.last_id}"

    async def first(self, subject: str, start: Start) -> Message:
        if isinstance(self.client, BlockingClient):
            return next(self.client.subscribe(subject, start))
        async with aclosing(self.client.subscribe(subject, start)) as messages:
            return await anext(messages)

    async def settle(self, message: ReceivedMessage | BlockingReceivedMessage, action: str) -> None:
        match action:
            case "ack":
                await result(message.ack())
            case "retry":
                await result(message.retry("later", 0.001))
            case "release":
                await result(message.release())
            case "extend":
                await result(message.extend(60))
            case _:
                await result(message.dead_letter("hopeless"))

    async def inspect(self, group: str, subject: str) -> str:
        groups = self.client.groups
        exists = any(found.name == group for found in await listed(groups.list()))
        in_flight = sum(worker.in_flight for worker in await result(groups.workers(group)))
        failures = ",".join(retry.last_failure for retry in await listed(groups.retries(group)))
        return f"{str(exists).lower()} {in_flight} {failures} {(await result(groups.positions(subject)))[0].next_id}"

    async def repair(self, group: str, subject: str) -> str:
        groups = self.client.groups
        results: list[object] = [
            (await result(groups.pause(group))).settings.paused,
            (await result(groups.update(group, GroupSettings(max_attempts=7)))).settings.max_attempts,
            ",".join(str(letter.id) for letter in await listed(groups.dead_letters(group))),
            (await result(groups.read_dead_letter(group, subject, 1))).body.decode(),
            await result(groups.resend_dead_letter(group, subject, 1)),
        ]
        await result(groups.drop_dead_letter(group, subject, 2))
        await result(groups.seek(group, GroupStart(now=True)))
        await result(groups.seek_subject(group, subject, 2))
        results.append((await result(groups.resume(group))).settings.paused)
        return " ".join(map(str, results)).lower()

    async def retain(self, pattern: str) -> str:
        retention = self.client.retention
        policy = RetentionPolicy(subjects=pattern, limits=SubjectSettings(max_messages=1))
        removed = (await result(retention.dry_run(policy))).removed_messages
        before = len(await result(retention.list()))
        await result(retention.set(policy))
        added = len(await result(retention.list())) - before
        await result(retention.delete(pattern))
        return f"{removed} {added} {len(await result(retention.list())) - before}"

    async def consume(self, group: str, concurrency: int, drain_millis: int, handler_millis: int) -> None:
        async def hang(message: Delivery) -> None:
            """Raises an exception when the handler must stop. Only threaded handlers need to poll `is_lost`."""
            while isinstance(self.client, Client) or not message.is_lost:  # noqa: ASYNC110 (there is only this flag)
                await asyncio.sleep(0.01)
            raise asyncio.CancelledError

        async def handle(message: Delivery) -> None:
            say("handling", message.subject, message.id, message.attempt, message.last_failure)
            match message.body:
                case b"fail":
                    raise RuntimeError("boom")
                case b"choose" if message.attempt > 1:
                    message.dead_letter("hopeless")
                case b"choose":
                    message.retry("later", 0.001) if self.released else message.release()
                    self.released = True
                case b"hold":
                    await self.first(group, Start.earliest())
                case b"close":
                    if isinstance(self.client, Client):
                        self.closing = asyncio.create_task(self.client.close())
                    else:
                        threading.Thread(target=self.client.close).start()
                    await self.first(group, Start.earliest())
                case b"hang" if message.attempt == 1:
                    await hang(message)
                case b"stuck":
                    with suppress(asyncio.CancelledError):
                        await hang(message)
                    say("stopped", message.is_lost)
                    while not self.freed:  # noqa: ASYNC110 (handlers may have different loops)
                        await asyncio.sleep(0.01)
                    self.freed = False
                case b"forever":
                    with suppress(asyncio.CancelledError):
                        await hang(message)
                    await asyncio.sleep(3600)
                case b"forward":
                    if message.headers:
                        TRACE.set(dict(message.headers))
                    await result(self.client.publish(group, "forwarded"))
                case b"free":
                    self.freed = True

        options = ConsumeOptions(on_status=lambda status: say("idle", status.idle_because))
        options["drain_timeout"] = drain_millis / 1000
        options["handler_timeout"] = handler_millis / 1000
        earlier = signal.getsignal(signal.SIGTERM)
        if isinstance(self.client, Client):
            await self.client.consume(group, handle, concurrency=concurrency, **options)
        else:
            self.client.consume(group, handle, concurrency=concurrency, **options)
        assert signal.getsignal(signal.SIGTERM) == earlier

    async def leave(self, group: str, how: str) -> str:
        """Processes one message and exits the loop on the second, either by raising or by a `break` inside `with`."""
        seen: list[str] = []

        def is_last(message: Delivery) -> bool:
            seen.append(f"{message.id}/{message.attempt}")
            if len(seen) == 2 and how == "raise":
                raise ValueError(",".join(seen))
            return len(seen) == 2

        if isinstance(self.client, Client):
            async for message in self.client.consume(group):
                if is_last(message):
                    with message:
                        break
        else:
            for message in self.client.consume(group):
                if is_last(message):
                    with message:
                        break
        return ",".join(seen)

    async def subscribe(self, subject: str, start: Start) -> None:
        def progress(head: int) -> None:
            say("progress", head)

        def rollback(point: datetime) -> None:
            say("rollback", subject, round(point.timestamp() * 1000))

        callbacks: dict[str, Any] = {"on_progress": progress, "on_caught_up": lambda: say("caught-up", subject)}
        if subject.startswith("handled."):
            callbacks["on_rollback"] = rollback

        def block(client: BlockingClient) -> None:
            for message in client.subscribe(subject, start, **callbacks):
                say("received", message.id, message.body.decode())

        try:
            if isinstance(self.client, Client):
                async for message in self.client.subscribe(subject, start, **callbacks):
                    say("received", message.id, message.body.decode())
            else:
                await asyncio.to_thread(block, self.client)
        except BrokerError as error:
            say("ended error", error.reason, error)


async def main() -> None:
    # Use a fixed pool size, because each blocking subscription occupies a thread and the default size depends on the
    # CPU count.
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(32))
    driver = Driver()
    while line := await asyncio.to_thread(sys.stdin.readline):
        try:
            say("answer", await driver.run(*line.rstrip("\n").split(" ")))
        except BrokerError as error:
            say("answer error", error.reason, error)
        except (TypeError, ValueError) as error:
            say("answer error", "", error)


asyncio.run(main())
