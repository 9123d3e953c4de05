"""Unit tests, which need no broker."""

import asyncio
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from types import SimpleNamespace

import grpc
import pytest

from raftbroker import BlockingClient, BrokerError, Client, Delivery, GroupSettings, Start
from raftbroker.contract import broker_pb2 as broker
from raftbroker.contract.broker_pb2_grpc import BrokerServicer, add_BrokerServicer_to_server

NOBODY = ["127.0.0.1:1"]


class TwoJobs(BrokerServicer):
    def Consume(self, requests: Iterator[broker.ConsumeRequest], _: object) -> Iterator[broker.ConsumeResponse]:
        messages = [{"lease": {"id": id}, "message": {"id": id}} for id in (1, 2)]
        yield broker.ConsumeResponse(batches=[{"messages": messages, "lease_millis": 60_000}])
        for request in requests:
            yield broker.ConsumeResponse(results=[{"id": sent.lease.id} for sent in request.settlements])


@pytest.fixture
def addresses() -> Iterator[list[str]]:
    server = grpc.server(ThreadPoolExecutor(1))
    add_BrokerServicer_to_server(TwoJobs(), server)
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
