"""Unit tests, which need no broker."""

import asyncio
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest

from raftbroker import BlockingClient, BrokerError, Client, Delivery, GroupSettings, Start, Tls
from raftbroker.contract import broker_pb2 as broker
from raftbroker.contract.broker_pb2_grpc import BrokerServicer, add_BrokerServicer_to_server
from raftbroker.requests import Requests

NOBODY = ["127.0.0.1:1"]


class FakeNode(BrokerServicer):
    def Consume(self, requests: Iterator[broker.ConsumeRequest], _: object) -> Iterator[broker.ConsumeResponse]:
        messages = [{"lease": {"id": id}, "message": {"id": id}} for id in (1, 2)]
        yield broker.ConsumeResponse(batches=[{"messages": messages, "lease_millis": 60_000}])
        if next(requests).worker.group == "slow-drain":
            time.sleep(1)
        for request in requests:
            yield broker.ConsumeResponse(results=[{"id": sent.lease.id} for sent in request.settlements])

    def SubscribeBatches(self, _: object, context: grpc.ServicerContext) -> Iterator[broker.MessageBatch]:
        yield broker.MessageBatch(messages=[{"id": 1}])
        while context.is_active():
            time.sleep(0.01)

    def PublishStream(
        self, requests: Iterator[broker.PublishStreamRequest], context: grpc.ServicerContext
    ) -> Iterator[broker.PublishStreamResponse]:
        token = dict(context.invocation_metadata())["authorization"].removeprefix("Bearer ")
        if token == "unknown":
            context.abort(grpc.StatusCode.UNAUTHENTICATED, "")
        for request in requests:
            if token in ("revoked", "expired"):
                yield broker.PublishStreamResponse(results=[{"id": 1}])
            if token != "valid":
                context.abort(
                    grpc.StatusCode.UNAVAILABLE if token == "expired" else grpc.StatusCode.UNAUTHENTICATED, ""
                )
            yield broker.PublishStreamResponse(results=[{"id": 1} for _ in request.messages])


@pytest.fixture
def addresses() -> Iterator[list[str]]:
    server = grpc.server(ThreadPoolExecutor(1))
    add_BrokerServicer_to_server(FakeNode(), server)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    yield [f"127.0.0.1:{port}"]
    server.stop(None)


@pytest.mark.parametrize("blocking", [False, True])
def test_handlers_have_separate_contexts_and_can_exit(addresses: list[str], blocking: bool) -> None:
    tenant = ContextVar("tenant", default=0)
    seen = []

    def handler(message: Delivery) -> None:
        seen.append(tenant.get())
        tenant.set(message.id)
        if message.id == 2:
            sys.exit(3)

    async def consume() -> None:
        async with Client(addresses) as client:
            await client.consume("jobs", handler)

    with pytest.raises(SystemExit, match="3"), BlockingClient(addresses) as client:
        client.consume("jobs", handler) if blocking else asyncio.run(consume())
    assert seen == [0, 0]


def test_drain_timeout_does_not_hide_an_exit(addresses: list[str]) -> None:
    with pytest.raises(SystemExit, match="3"), BlockingClient(addresses) as client:
        client.consume("slow-drain", lambda _: sys.exit(3), drain_timeout=0.05)


@pytest.mark.parametrize(("token", "failures"), [("invalid", 10), ("revoked", 0), ("expired", 0)])
def test_only_an_invalid_token_fails_all_messages(addresses: list[str], token: str, failures: int) -> None:
    tokens = iter([token] * (2 if token == "invalid" else 1))

    async def publish() -> list[int | BaseException]:
        async with Client(addresses, token=lambda: next(tokens, "valid")) as client, client.publisher() as publisher:
            answers = [await publisher.publish("orders", "x") for _ in range(10)]
            return await asyncio.gather(*answers, return_exceptions=True)

    assert sum(isinstance(result, BrokerError) for result in asyncio.run(publish())) == failures


def test_a_failed_write_does_not_hide_that_a_stream_was_rejected(addresses: list[str]) -> None:
    async def publish() -> None:
        async with Client(addresses, token=lambda: "unknown") as client:
            for _ in range(200):  # the rejection races with the first write
                with pytest.raises(BrokerError, match="UNAUTHENTICATED") as rejection:
                    await client.publish("orders", "x")
                assert not rejection.value.may_have_happened

    asyncio.run(publish())


def test_close_returns_after_all_tasks_are_cancelled() -> None:
    async def publish() -> None:
        async with asyncio.timeout(5), Client(NOBODY) as client, client.publisher() as publisher:
            await publisher.publish("orders", "x")
            await asyncio.sleep(0)
            for task in asyncio.all_tasks() - {asyncio.current_task()}:
                task.cancel()

    with pytest.raises(BrokerError, match="the publisher was cancelled"):
        asyncio.run(publish())


def test_close_reports_failures_of_unawaited_publishes() -> None:
    async def publish() -> None:
        async with Client(NOBODY) as client:
            tasks.extend(asyncio.create_task(client.publish("orders", "x")) for _ in range(3))

    tasks: list[asyncio.Task[int]] = []
    with pytest.raises(BrokerError, match=r"^3 of the publisher's messages failed"):
        asyncio.run(publish())
    assert all(task.exception() for task in tasks)


@pytest.mark.parametrize(
    "program",
    [
        "client = BlockingClient(**options); client.publish('a', 'x')",
        "client = Client(**options); asyncio.run(client.publish('a', 'x'))",
        "for _ in range(20): asyncio.run(Client(**options).publish('a', 'x'))",
        "client = Client(**options); asyncio.new_event_loop().run_until_complete(client.publish('a', 'x'))",
        # The node has one thread, so the first stream must end.
        "for _ in range(2): BlockingClient(**options).publish('a', 'x')",
    ],
)
def test_idle_stream_of_an_unclosed_client_ends_quietly(addresses: list[str], program: str) -> None:
    setup = f"import asyncio; from raftbroker import *; options = dict({addresses=}, token=lambda: 'valid')\n"

    ended = subprocess.run([sys.executable, "-c", setup + program], capture_output=True, timeout=60, check=False)

    assert (ended.returncode, ended.stderr) == (0, b"")


def test_unresponsive_addresses_cost_two_seconds_each(addresses: list[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        frozen = [f"127.0.0.1:{each.getsockname()[1]}" for each in (first, second)]
        with BlockingClient([*frozen, *addresses], timeout=8) as client, pytest.raises(BrokerError, match="UNIMPL"):
            client.fetch("a", 1)


def test_close_ends_subscriptions(addresses: list[str]) -> None:
    """Regression test: with grpcio 1.66, the subscription continued."""
    with BlockingClient(addresses) as client:
        messages = client.subscribe("orders")
        next(messages)

    with pytest.raises(BrokerError, match="the client is closed"):
        next(messages)


def test_flush_reports_unread_failures_once() -> None:
    with BlockingClient(NOBODY) as client, client.publisher() as publisher:
        answers = [publisher.publish("orders", "x") for _ in range(3)]
        assert answers[0].exception()

        with pytest.raises(BrokerError, match=r"^2 of the publisher's messages failed"):
            publisher.flush()


def test_close_does_not_replace_a_propagating_exception() -> None:
    with pytest.raises(KeyError, match="1 of the publisher's"), BlockingClient(NOBODY) as client:
        client.publisher().publish("orders", "x")
        raise KeyError


def test_rejects_gevent(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "gevent.monkey", SimpleNamespace(is_module_patched={"threading"}.__contains__))

    with pytest.raises(RuntimeError, match="gthread"):
        BlockingClient(NOBODY)


def test_rejects_a_string_as_subjects() -> None:
    with pytest.raises(TypeError, match="pass a list"):
        GroupSettings(subjects="orders")
    assert GroupSettings(subjects=["a", "b"]).subjects == ["a", "b"]


def test_detects_a_head_below_the_position() -> None:
    resumed = Start.earliest().after([broker.MessageResponse(id=5)])

    assert resumed.is_beyond(broker.MessageResponse(progress={"head_id": 4}))
    assert not resumed.is_beyond(broker.MessageResponse(progress={"head_id": 5}))
    assert not Start.id(9).is_beyond(broker.MessageResponse(progress={"head_id": 4}))


def run_in_forked_children(before: str, in_child: str) -> list[str]:
    """Forks twice without running Python's hooks, as uWSGI does, and returns the children's results or errors."""
    program = f"""
import ctypes, os, signal, raftbroker, raftbroker.requests
{before}
for _ in range(2):
    if ctypes.PyDLL(None).fork() == 0:
        signal.alarm(20)
        try:
            print({in_child}, flush=True)
        except RuntimeError as error:
            print(error, flush=True)
        os._exit(0)
    os.wait()
"""
    return subprocess.check_output([sys.executable, "-c", program], text=True, timeout=60).splitlines()


def test_forked_children_generate_different_keys() -> None:
    """Regression test: uWSGI's workers shared their keys, so nodes dropped their messages as duplicates."""
    key = "requests.build('a', '', {}).idempotency_key"

    first, second = run_in_forked_children(f"requests = raftbroker.requests.Requests(None); {key}", key)

    assert first != second


def test_call_fails_instead_of_hanging_if_a_fork_has_lost_the_event_loop() -> None:
    start_loop = "import asyncio; raftbroker.background.BACKGROUND.wait(lambda: asyncio.sleep(0))"
    # A thread that waits for the GIL during the fork would block the child, unless no switch is ever requested.
    before = f"import sys; sys.setswitchinterval(60); {start_loop}"

    errors = run_in_forked_children(before, f"raftbroker.BlockingClient({NOBODY}).publish('a', '')")

    assert ["--lazy-apps" in error for error in errors] == [True, True]


@pytest.mark.parametrize(("jump", "continues"), [(0.9, True), (1, False), (-1, False)])
def test_keys_continue_unless_the_clock_jumps(monkeypatch: pytest.MonkeyPatch, jump: float, continues: bool) -> None:
    """Regression test: all processes restored from one snapshot generated the same keys."""
    requests = Requests(None)
    monkeypatch.setattr(time, "time", lambda: 100)
    before = requests.build("a", "", {}).idempotency_key

    monkeypatch.setattr(time, "time", lambda: 100 + jump)
    after = requests.build("a", "", {}).idempotency_key

    assert (before[:-1] == after[:-1]) == continues


def test_reads_an_error_with_trailers() -> None:
    """Regression test: with grpcio 1.66, a KeyError ended the publisher."""
    trailers = grpc.aio.Metadata(("content-type", "application/grpc"))
    error = grpc.aio.AioRpcError(grpc.StatusCode.UNAVAILABLE, grpc.aio.Metadata(), trailers, "stopping")

    assert BrokerError.of(error, NOBODY[0]).is_outage


def test_call_fails_while_a_key_file_is_being_replaced(tmp_path: Path) -> None:
    """Regression test: gRPC aborted the process."""
    key = tmp_path / "tls.key"
    key.write_text("-----END")
    with BlockingClient(NOBODY, tls=Tls(certificate=b"any", key=key)) as client:
        key.write_text("")

        with pytest.raises(BrokerError, match="not a complete PEM file"):
            client.fetch("a", 1)
