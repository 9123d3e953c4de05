"""The keyword arguments of clients and publishes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TypedDict

from raftbroker.contract.broker_pb2 import GroupStatus
from raftbroker.errors import BrokerError


@dataclass(frozen=True, slots=True, repr=False)
class Tls:
    """The contents of PEM files."""

    ca: bytes | None = None
    """The authorities to trust; None: those that gRPC trusts."""
    certificate: bytes | None = None
    """The client's certificate with its chain, if it has one."""
    key: bytes | None = None
    """The private key of the certificate."""


@dataclass(frozen=True, slots=True)
class Event:
    """An attempt of a call, a frame received on a stream, or the break of a stream. A settlement that a node refuses
    is a failed Settle."""

    method: str
    """The name in the contract, such as Publish."""
    node: str
    """The address that was called."""
    count: int = 0
    """How many answers or messages arrived."""
    seconds: float = 0.0
    """How long the attempt took; 0 for streams."""
    error: BrokerError | None = None


class ClientOptions(TypedDict, total=False):
    timeout: float
    """Seconds for a call with all its attempts, and for a subscription's search for a node; default 30."""
    tls: Tls
    """Encrypts the connections; default: no TLS."""
    token: Callable[[], str]
    """Returns the bearer token for the next call or stream. It must not block."""
    inject: Callable[[dict[str, str]], None]
    """Adds headers to each message, in the caller's context. For traces, use opentelemetry.propagate.inject."""
    observe: Callable[[Event], None]
    """Receives events for metrics and logs. It must not block."""


class PublishOptions(TypedDict, total=False):
    idempotency_key: str
    """All publishes with the same key happen once, even from different processes, so use something that identifies the
    message in your own data. Without a key, the client generates one, which covers only its own attempts."""
    headers: Mapping[str, str]
    """Delivered with the message unchanged."""
    expiration_seconds: float
    """When the message becomes unreadable, rounded up to whole seconds; 0: never."""
    expected_last_id: int
    """Publishes only if this is the subject's highest id; 0: only as its first message. Otherwise, the publish fails
    with UNEXPECTED_LAST_ID, and the error's `last_id` is the highest id."""
    deliver_after_seconds: float
    """Groups deliver the message no earlier; at most 366 days. Subscriptions and fetches get it at once."""


class ConsumeOptions(TypedDict, total=False):
    on_status: Callable[[GroupStatus], None]
    """Receives the group's backlog, and why the worker is idle, at least every 2 s. It must not block."""
    handler_timeout: float
    """Seconds that a handler, or a turn of the loop, may take; default 3,600. After that, it is asked to stop, and the
    attempt has failed."""
    drain_timeout: float
    """Seconds that running handlers may take after the worker has begun to drain; default 30."""
    drain_on_sigterm: bool
    """Whether SIGTERM drains the worker; default True. The program's own handler is called too. Without one, SIGTERM
    ends the process if it still runs 3 s after the last worker has drained. Python allows all this only for a worker
    that is started in the main thread."""


def require_known(given: Mapping[str, object], known: frozenset[str]) -> None:
    """Refuses a misspelt option, which only a type checker would notice otherwise."""
    if unknown := given.keys() - known:
        raise TypeError(f"unknown option {min(unknown)}; the options are {', '.join(sorted(known))}")


def require_handler(handler: object, concurrency: int) -> None:
    if handler is None and concurrency != 1:
        raise TypeError("a loop processes one message at a time; give a handler for another concurrency")
