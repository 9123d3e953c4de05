"""The keyword arguments of clients and publishes."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TypedDict

from raftbroker.contract.broker_pb2 import GroupStatus
from raftbroker.errors import BrokerError


@dataclass(frozen=True, slots=True, repr=False)
class Tls:
    """TLS settings. Each is the contents of a PEM file, or its path. Files can be rotated: they are read again for new
    connections."""

    ca: bytes | Path | None = None
    """The CA certificates to trust. None uses gRPC's default roots."""
    certificate: bytes | Path | None = None
    """The client's certificate with its chain, if it has one."""
    key: bytes | Path | None = None
    """The private key of the certificate."""

    def __post_init__(self) -> None:
        if not all(isinstance(pem, bytes | None) for pem in self._read()):
            raise TypeError("pass each TLS setting as bytes or as a pathlib.Path")
        if bool(self.key) != bool(self.certificate):
            raise ValueError("pass both a certificate and its key, or neither")

    def _read(self) -> list[bytes | None]:
        return [_read_pem(pem) if isinstance(pem, Path) else pem for pem in (self.ca, self.key, self.certificate)]


def _read_pem(file: Path) -> bytes:
    if b"-----END" not in (pem := file.read_bytes()):  # gRPC aborts the process if a key is empty
        raise OSError(f"{file} is not a complete PEM file")
    return pem


@dataclass(frozen=True, slots=True)
class Event:
    """A call attempt, a received stream frame, or a stream failure. A rejected settlement is reported as a failed
    Settle."""

    method: str
    """The RPC method name, such as Fetch."""
    node: str
    """The address that was called."""
    count: int = 0
    """The number of responses or messages received."""
    seconds: float = 0.0
    """How long the attempt took; 0 for streams."""
    error: BrokerError | None = None


class ClientOptions(TypedDict, total=False):
    timeout: float
    """Timeout in seconds for a call, including retries, and for a subscription to find a node; default 30."""
    tls: Tls
    """Encrypts the connections; default: no TLS."""
    token: Callable[[], str]
    """Returns the bearer token for the next call or stream. It must not block. If it raises, the call is retried."""
    inject: Callable[[dict[str, str]], None]
    """Adds headers to each message, in the caller's context. For traces, use opentelemetry.propagate.inject."""
    observe: Callable[[Event], None]
    """Receives events for metrics and logs. It must not block."""


class PublishOptions(TypedDict, total=False):
    idempotency_key: str
    """The idempotency key. Publishes with the same key are deduplicated, even across processes, so derive the key from
    your own data. By default, the client generates a key, which deduplicates only its own retries."""
    headers: Mapping[str, str]
    """The message headers, which are delivered unchanged."""
    expiration_seconds: float
    """The message's time to live, rounded up to whole seconds; 0 means that it never expires."""
    expected_last_id: int
    """Makes the publish succeed only if the subject has no message after this ID. Use the ID of the last message that
    you have read, or 0 if there is none. A conflict fails with UNEXPECTED_LAST_ID, and the error's `last_id` is the ID
    of the subject's last message."""
    deliver_after_seconds: float
    """Delays delivery to groups, by up to 366 days. Subscriptions and fetches see the message immediately."""


class ConsumeOptions(TypedDict, total=False):
    on_status: Callable[[GroupStatus], None]
    """Receives the group's backlog and the reason the worker is idle. Called at least every 2 s. It must not block."""
    handler_timeout: float
    """Timeout in seconds for a handler call or loop iteration; default 3,600. On timeout, the handler is asked to stop
    and the attempt fails."""
    drain_timeout: float
    """Seconds that running handlers have to finish once draining starts; default 30."""
    drain_on_sigterm: bool
    """Whether SIGTERM drains the worker; default True. The program's own handler is called too. If the program has no
    handler, SIGTERM terminates the process if it is still running 3 s after the last worker has drained. Python
    supports signal handling only for a worker that is started in the main thread.
    """


def require_known(given: Mapping[str, object], known: frozenset[str]) -> None:
    """Rejects a misspelt option, which only a type checker would notice otherwise."""
    if unknown := given.keys() - known:
        raise TypeError(f"unknown option {min(unknown)}; the options are {', '.join(sorted(known))}")


def require_handler(handler: object, concurrency: int) -> None:
    if handler is None and concurrency != 1:
        raise TypeError("a loop processes one message at a time; pass a handler for higher concurrency")
