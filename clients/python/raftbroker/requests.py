"""The requests that publish messages."""

from __future__ import annotations

import itertools
import math
import secrets
from collections.abc import Callable

from raftbroker.contract.broker_pb2 import PublishRequest
from raftbroker.options import PublishOptions, require_known


class Requests:
    """Builds requests. Generated keys start with # and count up: nodes store dozens of such keys in one row."""

    def __init__(self, inject: Callable[[dict[str, str]], None] | None) -> None:
        self._inject = inject
        self._origin = secrets.token_hex(12)
        self._count = itertools.count(1)

    def build(self, subject: str, body: bytes | str, options: PublishOptions) -> PublishRequest:
        require_known(options, PublishOptions.__optional_keys__)
        seconds = options.get("expiration_seconds", 0)
        if not 0 <= seconds < 2**31:
            raise ValueError(f"expiration_seconds is {seconds}; it must be 0 to {2**31 - 1}")
        headers: dict[str, str] = {}
        if self._inject:
            self._inject(headers)
        headers.update(options.get("headers", {}))
        return PublishRequest(
            subject=subject,
            body=body.encode() if isinstance(body, str) else body,
            idempotency_key=options.get("key") or f"#{self._origin}-{next(self._count):x}",
            headers=headers,
            expirationSeconds=math.ceil(seconds),
            expected_last_id=options.get("expected_last_id"),
            deliver_after_millis=math.ceil(1000 * options.get("deliver_after_seconds", 0)),
        )
