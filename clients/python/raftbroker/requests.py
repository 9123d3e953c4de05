"""Publish request construction."""

import itertools
import math
import os
import secrets
import time
from collections.abc import Callable, Iterable

from raftbroker.contract.broker_pb2 import PublishRequest
from raftbroker.message import AppendMessage
from raftbroker.options import PublishOptions, require_known

_KEY_PAUSE_SECONDS = 1.0


class _KeyGenerator:
    """Generates idempotency keys. The keys start with # and are sequential, which lets nodes store dozens of keys in
    one row.

    Copies of a process must not continue the same sequence, or nodes would drop their messages as duplicates. The
    random prefix is therefore drawn on first use in each process, and again after a pause, which may have been a
    snapshot. Fork hooks would not suffice, because uWSGI does not run them.
    """

    def __init__(self) -> None:
        self._prefix = ""
        self._count = itertools.count(1)
        self._pid = 0
        self._used_at = 0.0

    def next(self) -> str:
        pid, now = os.getpid(), time.time()  # only the wall clock includes the time spent in a snapshot
        if pid != self._pid or abs(now - self._used_at) >= _KEY_PAUSE_SECONDS:
            self._prefix = secrets.token_hex(12)
        self._pid, self._used_at = pid, now  # last, so that no other thread accepts the old prefix
        return f"#{self._prefix}-{next(self._count):x}"


class Requests:
    """Builds requests."""

    def __init__(self, inject: Callable[[dict[str, str]], None] | None) -> None:
        self._inject = inject
        self._keys = _KeyGenerator()

    def build(self, subject: str, body: bytes | str, options: PublishOptions) -> PublishRequest:
        require_known(options, PublishOptions.__optional_keys__)
        seconds = options.get("expiration_seconds", 0)
        if not 0 <= seconds < 2**31:
            raise ValueError(f"expiration_seconds is {seconds}; it must be 0 to {2**31 - 1}")
        if not isinstance(key := options.get("idempotency_key", ""), str | None):
            raise TypeError(f"the idempotency key is of type {type(key).__name__}; pass str")
        headers: dict[str, str] = {}
        if self._inject:
            self._inject(headers)
        headers.update(options.get("headers", {}))
        return PublishRequest(
            subject=subject,
            body=_bytes_of(body),
            idempotency_key=key or self._keys.next(),
            headers=headers,
            expirationSeconds=math.ceil(seconds),
            expected_last_id=options.get("expected_last_id"),
            deliver_after_millis=math.ceil(1000 * options.get("deliver_after_seconds", 0)),
        )

    def build_append(
        self, subject: str, messages: Iterable[bytes | str | AppendMessage], options: PublishOptions
    ) -> PublishRequest:
        if isinstance(messages, bytes | str):
            raise TypeError(f"the messages are of type {type(messages).__name__}; pass a list")
        request = self.build("", b"", options)
        request.append.subject = subject
        shared = dict(request.headers)
        request.ClearField("headers")
        for message in messages:
            body, headers = (message.body, message.headers) if isinstance(message, AppendMessage) else (message, {})
            request.append.messages.add(body=_bytes_of(body), headers={**shared, **headers})
        return request


def _bytes_of(body: bytes | str) -> bytes:
    # Accept only bytes and str. Protobuf would treat None as an empty body, and a mutable buffer could change before it
    # is sent.
    if not isinstance(body, bytes | str):
        raise TypeError(f"the body is of type {type(body).__name__}; pass bytes or str")
    return body.encode() if isinstance(body, str) else body
