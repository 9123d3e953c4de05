"""The runs of a worker, from their arrival to the result of their last settlement."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field

from raftbroker.contract.broker_pb2 import Lease, LeasedMessage, Run, Settlement, SettleResult

_FRAME_SETTLEMENTS = 1000
"""Fits the largest request of a node, even with the longest subjects and reasons."""


@dataclass(slots=True, eq=False)
class _Held:
    left: deque[LeasedMessage]
    unanswered: dict[int, Settlement] = field(default_factory=dict)  # by id, in their order
    in_progress: Lease | None = None
    extension: Settlement | None = None  # has no result, so each new stream repeats it
    lost: bool = False


class Runs:
    """Decides which message may start, and which settlements must be sent."""

    def __init__(self) -> None:
        self._by_token: dict[int, _Held] = {}
        # The runs that have messages left, and none in progress.
        self.waiting: deque[_Held] = deque()
        self.unsent: list[Settlement] = []
        self.draining = False

    @property
    def is_empty(self) -> bool:
        """Whether every message has a result, or was dropped."""
        return not self._by_token

    def holds(self, lease: Lease) -> bool:
        run = self._by_token.get(lease.token)
        return run is not None and not run.lost

    def add(self, arrived: Run) -> None:
        run = self._by_token[arrived.messages[0].lease.token] = _Held(deque(arrived.messages))
        if self.draining:
            self._release(run)
        else:
            self.waiting.append(run)

    def lose(self, token: int) -> None:
        """Starts no further message of a run. One more settlement frees its slot at the node."""
        if run := self._by_token.get(token):
            run.lost = True
            if run in self.waiting:
                self.waiting.remove(run)
                self._release(run)
            run.left.clear()

    def drain(self) -> None:
        """Releases all messages that have not started, now and later, before their leases expire."""
        self.draining = True
        while self.waiting:
            self._release(self.waiting.popleft())

    def start(self) -> LeasedMessage:
        run = self.waiting.popleft()
        message = run.left.popleft()
        run.in_progress = message.lease
        return message

    def extend(self, extension: Settlement) -> None:
        run = self._by_token.get(extension.lease.token)
        if run and not run.lost and run.in_progress == extension.lease:
            run.extension = extension
            self.unsent.append(extension)

    def finish(self, settlement: Settlement) -> None:
        run = self._by_token[settlement.lease.token]
        run.in_progress = run.extension = None
        self._settle(run, settlement)
        if run.left and self.draining:
            self._release(run)
        elif run.left:
            self.waiting.appendleft(run)

    def answer(self, result: SettleResult) -> None:
        if run := self._by_token.get(result.token):
            run.unanswered.pop(result.id, None)
            if not (run.unanswered or run.in_progress or run.left):
                del self._by_token[result.token]

    def next_frame(self) -> list[Settlement]:
        frame = self.unsent[:_FRAME_SETTLEMENTS]
        del self.unsent[:_FRAME_SETTLEMENTS]
        return frame

    def resume(self) -> list[Lease]:
        """Returns the leases that a new stream must state, and makes all unanswered settlements unsent."""
        held: list[Lease] = []
        self.unsent = []
        for run in self._by_token.values():
            self.unsent += run.unanswered.values()
            if not run.lost:
                held += [settlement.lease for settlement in run.unanswered.values()]
                held += [run.in_progress] if run.in_progress else []
                held += [message.lease for message in run.left]
                self.unsent += [run.extension] if run.extension else []
        return held

    def _release(self, run: _Held) -> None:
        self._settle(run, Settlement(lease=run.left[0].lease, action=Settlement.RELEASE))

    def _settle(self, run: _Held, settlement: Settlement) -> None:
        run.unanswered[settlement.lease.id] = settlement
        self.unsent.append(settlement)
        if settlement.action != Settlement.DONE:
            run.left.clear()
