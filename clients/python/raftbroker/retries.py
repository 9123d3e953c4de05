"""Retry backoff and timeouts."""

import asyncio
import random
import time

import grpc

from raftbroker.errors import WRITE_FAILED, BrokerError
from raftbroker.nodes import Nodes

FIRST_PAUSE = 0.1
LONGEST_PAUSE = 1.0

_ATTEMPT_TIMEOUT = 3.0
"""Limits the duration of a single attempt, in seconds, so that an unresponsive node cannot consume the whole call
timeout."""

_SLOW_BYTES_PER_SECOND = 256 << 10
"""The assumed minimum bandwidth, 2 Mbit/s. On a slower link, a large message needs several attempts."""

_MAX_DOUBLINGS = 10


class Retries:
    """Schedules the retries of a failed call or interrupted subscription. Each round tries every node once without
    delay, and the backoff between rounds increases."""

    def __init__(self, nodes: Nodes, wait: float = 0) -> None:
        self._nodes = nodes
        self._failures = 0
        self._absences = 0  # attempts that could not reach a node
        self.timeouts = 0  # attempts that timed out
        self._denials = 0  # attempts whose credential was rejected
        self._pause = FIRST_PAUSE
        self._give_up_at = time.monotonic() + nodes.timeout + wait

    @property
    def left(self) -> float:
        """The remaining timeout, in seconds."""
        return self._give_up_at - time.monotonic()

    @property
    def should_fail_fast(self) -> bool:
        """Whether to stop retrying because the client is closed or its addresses are probably wrong."""
        return self._nodes.closed or (not self._nodes.answered and self._failures == self._absences >= len(self._nodes))

    def allowance(self, request_bytes: int = 0) -> float:
        """Returns how many seconds a node may take to respond to a request of this size. A slow link is
        indistinguishable from an unresponsive node, so the limit doubles after each attempt that times out."""
        return (_ATTEMPT_TIMEOUT + request_bytes / _SLOW_BYTES_PER_SECOND) * (1 << min(self.timeouts, _MAX_DOUBLINGS))

    async def wait(self, failure: BrokerError) -> None:
        """Returns when it is time for the next attempt; raises the failure if no attempts remain."""
        pause = self.pause_after(failure)
        if not self.may_retry(failure) or self.should_fail_fast or pause >= self.left:
            raise failure
        await asyncio.sleep(pause)

    def may_retry(self, failure: BrokerError) -> bool:
        """Returns whether a failure that `pause_after` has counted is temporary. A rejected credential is retried once
        per connection, because it may have been replaced since it was read."""
        return failure.is_transient or (
            failure.code is grpc.StatusCode.UNAUTHENTICATED and self._denials <= len(self._nodes)
        )

    def pause_after(self, failure: BrokerError) -> float:
        """Returns how many seconds to wait after a transient failure."""
        self._denials += failure.code is grpc.StatusCode.UNAUTHENTICATED
        if not failure.is_outage:
            return failure.retry_after
        self._failures += 1
        self._absences += failure.code is grpc.StatusCode.UNAVAILABLE and failure.message != WRITE_FAILED
        self.timeouts += failure.code is grpc.StatusCode.DEADLINE_EXCEEDED
        if self._failures % len(self._nodes):
            return 0.0
        # Jitter prevents all clients of a failed node from retrying simultaneously.
        pause = random.uniform(self._pause / 2, self._pause)
        self._pause = min(2 * self._pause, LONGEST_PAUSE)
        return pause
