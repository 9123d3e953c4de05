"""Warnings about the messages that a worker had to abandon."""

import logging
import math

from raftbroker.contract.broker_pb2 import Lease

TIMED_OUT = "the handler timed out, so the attempt failed; make the handler faster, or raise handler_timeout"
LOST = (
    "the lease was lost, so the message may be processed again unless it was already settled; if no leader changed,"
    " look for pauses of this process or its network, or raise the group's lease"
)
CUT_OFF = "no node confirmed the lease in time, so the handler must stop; check the network and the cluster"
STILL_STUCK = "the handler of an earlier attempt timed out and is still running"
ALL_STUCK = (
    "all handlers are stuck, so the worker has stopped;"
    " restart the process, and add timeouts to the calls that the handler makes"
)
HEAD_BEHIND = (
    "the subject's head is below this subscriber's position, so messages up to that position are skipped;"
    " subscribe again if the cluster was replaced"
)

_LINES_PER_WINDOW = 10
_WINDOW_SECONDS = 10.0


class Warnings:
    """Logs abandoned messages. Thousands may be lost at once, so logging is rate-limited; the next log line reports the
    number of suppressed warnings."""

    def __init__(self, group: str) -> None:
        self._group = group
        self._window_began = -math.inf
        self._lines = self._suppressed = 0

    def add(self, problem: str, lease: Lease, now: float) -> None:
        if now - self._window_began >= _WINDOW_SECONDS:
            self._window_began, self._lines = now, 0
        if self._lines == _LINES_PER_WINDOW:
            self._suppressed += 1
            return
        more = f" suppressed={self._suppressed}" if self._suppressed else ""
        self._lines, self._suppressed = self._lines + 1, 0
        text = problem + ": group=%s subject=%s id=%d%s"
        logging.getLogger("raftbroker").warning(text, self._group, lease.subject, lease.id, more)
