"""The batches of a worker, from their arrival to the result of their last settlement."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field

from raftbroker.contract.broker_pb2 import Batch, Lease, LeasedMessage, Settlement, SettleResult

_FRAME_SETTLEMENTS = 1000
"""Fits the largest request of a node, even with the longest subjects and reasons."""


@dataclass(slots=True, eq=False)
class _Held:
    left: deque[LeasedMessage]
    unanswered: dict[int, Settlement] = field(default_factory=dict)  # by id, in their order
    in_progress: Lease | None = None
    extension: Settlement | None = None  # has no result, so each new stream repeats it
    lost: bool = False


class Batches:
    """Decides which message may start, and which settlements must be sent."""

    def __init__(self) -> None:
        self._by_token: dict[int, _Held] = {}
        # The batches that have messages left, and none in progress.
        self.waiting: deque[_Held] = deque()
        self.unsent: list[Settlement] = []
        self.draining = False

    @property
    def is_empty(self) -> bool:
        """Whether every message has a result, or was dropped."""
        return not self._by_token

    def holds(self, lease: Lease) -> bool:
        batch = self._by_token.get(lease.token)
        return batch is not None and not batch.lost

    def add(self, arrived: Batch) -> None:
        batch = self._by_token[arrived.messages[0].lease.token] = _Held(deque(arrived.messages))
        if self.draining:
            self._release(batch)
        else:
            self.waiting.append(batch)

    def lose(self, token: int) -> None:
        """Starts no further message of a batch. One more settlement frees its slot at the node."""
        if batch := self._by_token.get(token):
            batch.lost = True
            if batch in self.waiting:
                self.waiting.remove(batch)
                self._release(batch)
            batch.left.clear()

    def drain(self) -> None:
        """Releases all messages that have not started, now and later, before their leases expire."""
        self.draining = True
        while self.waiting:
            self._release(self.waiting.popleft())

    def start(self) -> LeasedMessage:
        batch = self.waiting.popleft()
        message = batch.left.popleft()
        batch.in_progress = message.lease
        return message

    def extend(self, extension: Settlement) -> None:
        batch = self._by_token.get(extension.lease.token)
        if batch and not batch.lost and batch.in_progress == extension.lease:
            batch.extension = extension
            self.unsent.append(extension)

    def finish(self, settlement: Settlement) -> None:
        batch = self._by_token[settlement.lease.token]
        batch.in_progress = batch.extension = None
        self._settle(batch, settlement)
        if batch.left and self.draining:
            self._release(batch)
        elif batch.left:
            self.waiting.appendleft(batch)

    def answer(self, result: SettleResult) -> None:
        if batch := self._by_token.get(result.token):
            batch.unanswered.pop(result.id, None)
            if not (batch.unanswered or batch.in_progress or batch.left):
                del self._by_token[result.token]

    def next_frame(self) -> list[Settlement]:
        frame = self.unsent[:_FRAME_SETTLEMENTS]
        del self.unsent[:_FRAME_SETTLEMENTS]
        return frame

    def resume(self) -> list[Lease]:
        """Returns the leases that a new stream must state, and makes all unanswered settlements unsent."""
        held: list[Lease] = []
        self.unsent = []
        for batch in self._by_token.values():
            self.unsent += batch.unanswered.values()
            if not batch.lost:
                held += [settlement.lease for settlement in batch.unanswered.values()]
                held += [batch.in_progress] if batch.in_progress else []
                held += [message.lease for message in batch.left]
                self.unsent += [batch.extension] if batch.extension else []
        return held

    def _release(self, batch: _Held) -> None:
        self._settle(batch, Settlement(lease=batch.left[0].lease, action=Settlement.RELEASE))

    def _settle(self, batch: _Held, settlement: Settlement) -> None:
        batch.unanswered[settlement.lease.id] = settlement
        self.unsent.append(settlement)
        if settlement.action != Settlement.ACK:
            batch.left.clear()
