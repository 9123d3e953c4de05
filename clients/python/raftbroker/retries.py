"""When a failed call is repeated, and for how long."""

from __future__ import annotations

import asyncio
import random
import time

import grpc

from raftbroker.errors import BrokerError
from raftbroker.nodes import Nodes

_FIRST_PAUSE = 0.1
LONGEST_PAUSE = 1.0

ATTEMPT_TIMEOUT = 3.0
"""Limits one attempt at one node, in seconds. A node that hangs must not use up the time of the others."""

_SLOW_BYTES_PER_SECOND = 256 << 10
"""2 Mbit/s. On a slower link, a large message needs several attempts."""

_MAX_DOUBLINGS = 10


class Retries:
    """Decides when a failed call, or a subscription after a break, tries again. A round tries each node once, without a
    pause. The pauses between rounds grow."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._failures = 0
        self._absences = 0  # attempts that found no node
        self.timeouts = 0  # attempts that got no answer in time
        self._pause = _FIRST_PAUSE
        self._give_up_at = time.monotonic() + nodes.timeout

    @property
    def left(self) -> float:
        """The rest of the timeout, in seconds."""
        return self._give_up_at - time.monotonic()

    @property
    def is_hopeless(self) -> bool:
        """Whether the client is closed, or its addresses are probably wrong."""
        return self._nodes.closed or (not self._nodes.answered and self._failures == self._absences >= len(self._nodes))

    def allowance(self, request_bytes: int = 0) -> float:
        """Returns how many seconds a node may take to answer a request of this size. A slow link looks like a silent
        node, so the time doubles with each attempt that was too short."""
        return (ATTEMPT_TIMEOUT + request_bytes / _SLOW_BYTES_PER_SECOND) * (1 << min(self.timeouts, _MAX_DOUBLINGS))

    async def wait(self, failure: BrokerError) -> None:
        """Returns when it is time for the next attempt; raises the failure if there is none."""
        pause = self.pause_after(failure)
        if not failure.is_transient or self.is_hopeless or pause >= self.left:
            raise failure
        await asyncio.sleep(pause)

    def pause_after(self, failure: BrokerError) -> float:
        """Returns how many seconds to wait after a failure that may pass."""
        if not failure.is_outage:
            return failure.retry_after
        self._failures += 1
        self._absences += failure.code is grpc.StatusCode.UNAVAILABLE
        self.timeouts += failure.code is grpc.StatusCode.DEADLINE_EXCEEDED
        if self._failures % len(self._nodes):
            return 0.0
        # The random part prevents all clients of a failed node from trying again at the same moment.
        pause = random.uniform(self._pause / 2, self._pause)
        self._pause = min(2 * self._pause, LONGEST_PAUSE)
        return pause
