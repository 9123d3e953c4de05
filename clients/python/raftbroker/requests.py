"""Publish request construction."""

from __future__ import annotations

import itertools
import math
import os
import secrets
from collections.abc import Callable

from raftbroker.contract.broker_pb2 import PublishRequest
from raftbroker.options import PublishOptions, require_known

_process = secrets.token_hex(6)


def _after_fork() -> None:
    """Prevents a forked child from reusing the idempotency keys of its parent and siblings. Nodes would otherwise drop
    the child's messages as duplicates."""
    global _process
    _process = secrets.token_hex(6)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


class Requests:
    """Builds requests. Generated keys start with # and are sequential, which lets nodes store dozens of keys in one
    row."""

    def __init__(self, inject: Callable[[dict[str, str]], None] | None) -> None:
        self._inject = inject
        self._origin = secrets.token_hex(6)
        self._count = itertools.count(1)

    def build(self, subject: str, body: bytes | str, options: PublishOptions) -> PublishRequest:
        require_known(options, PublishOptions.__optional_keys__)
        seconds = options.get("expiration_seconds", 0)
        if not 0 <= seconds < 2**31:
            raise ValueError(f"expiration_seconds is {seconds}; it must be 0 to {2**31 - 1}")
        # Accept only bytes and str. Protobuf would treat None as an empty body, and a mutable buffer could change
        # before it is sent.
        if not isinstance(body, bytes | str):
            raise TypeError(f"the body is of type {type(body).__name__}; pass bytes or str")
        if not isinstance(key := options.get("idempotency_key", ""), str | None):
            raise TypeError(f"the idempotency key is of type {type(key).__name__}; pass str")
        headers: dict[str, str] = {}
        if self._inject:
            self._inject(headers)
        headers.update(options.get("headers", {}))
        return PublishRequest(
            subject=subject,
            body=body.encode() if isinstance(body, str) else body,
            idempotency_key=key or f"#{_process}{self._origin}-{next(self._count):x}",
            headers=headers,
            expirationSeconds=math.ceil(seconds),
            expected_last_id=options.get("expected_last_id"),
            deliver_after_millis=math.ceil(1000 * options.get("deliver_after_seconds", 0)),
        )
