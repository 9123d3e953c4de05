"""Tracks a worker's batches from arrival until their last settlement is confirmed."""

import math
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from raftbroker.contract.broker_pb2 import (
    Batch,
    ConsumeRequest,
    ConsumeResponse,
    Lease,
    LeasedMessage,
    Settlement,
    SettleResult,
)
from raftbroker.warnings import CUT_OFF, LOST, STILL_STUCK, TIMED_OUT, Warnings

_FRAME_SETTLEMENTS = 1000
"""Maximum number of settlements per frame. Keeps a frame within a node's request size limit, even with the longest
subjects and reasons."""

_LONGEST_TICK = 0.25

_POSTPONE_MILLIS = 1000
"""The redelivery delay of a message whose timed-out handler may still return."""

_MOVE_BEFORE, _MOVE_ATTEMPT = 3.0, 2.0
"""How long before its session deadline a worker starts to fail over, and the timeout per node."""


@dataclass(slots=True, eq=False)
class _Unanswered:
    settlement: Settlement
    sends: int = 0


@dataclass(slots=True, eq=False)
class Run:
    """One handler invocation. A handler counts as stuck if it keeps running after its message was settled."""

    message: LeasedMessage
    batch: _Held
    started_at: float
    signal: Callable[[], object] | None
    stopped: bool = False

    def stop(self) -> None:
        signal, self.signal, self.stopped = self.signal, None, True
        if signal:
            signal()


@dataclass(slots=True, eq=False)
class _Held:
    left: deque[LeasedMessage]
    lease_seconds: float
    renewed_at: float
    unanswered: dict[int, _Unanswered] = field(default_factory=dict)  # keyed by message ID, in order
    run: Run | None = None
    lost: bool = False

    @property
    def current(self) -> Lease | None:
        """The lease of the message in progress, or else of the next message."""
        if self.run:
            return self.run.message.lease
        return self.left[0].lease if self.left and not self.lost else None

    @property
    def is_at_risk(self) -> bool:
        """Whether work on this batch would be lost if its lease expired. Ignores resent settlements: on a slow link,
        their results may be queued behind a large message on every new stream."""
        return self.current is not None or (not self.lost and any(u.sends <= 1 for u in self.unanswered.values()))


class Batches:
    """Decides which message may start, which handler must stop, and what must be sent. Times are in seconds on a
    monotonic clock."""

    def __init__(self, concurrency: int, handler_timeout: float, grace: float, warnings: Warnings) -> None:
        self._concurrency = concurrency
        self._handler_timeout = handler_timeout
        self._hung_after = handler_timeout + grace
        self._warnings = warnings
        self._by_token: dict[int, _Held] = {}
        # The batches whose next message is waiting for a free handler.
        self.waiting: deque[_Held] = deque()
        self._unsent: list[_Unanswered] = []
        self.running = 0
        self._stuck: set[Run] = set()
        self.draining = False
        # How often `tick` must be called. The interval never increases.
        self.tick_seconds = _LONGEST_TICK
        # The session deadline, after which the batches may be reassigned to another worker.
        self._deadline = math.inf
        # State of the current stream.
        self.connected = self._sent_drain = False
        self._opened_at = 0.0
        self._sent_stuck = 0

    @property
    def is_empty(self) -> bool:
        """Whether every message has either been dropped or received its settlement result."""
        return not self._by_token

    def receive(self, frame: ConsumeResponse, now: float) -> None:
        self.connected = True
        if frame.held_millis:
            self._deadline = now + frame.held_millis / 1000
        for arrived in frame.batches:
            self._add(arrived, now)
        for token in frame.lost:
            if batch := self._by_token.get(token):
                self._lose(batch, now)
        for result in frame.results:
            if batch := self._by_token.get(result.token):
                self._answer(batch, result, now)

    def _add(self, arrived: Batch, now: float) -> None:
        first = arrived.messages[0].lease
        batch = self._by_token[first.token] = _Held(deque(arrived.messages), arrived.lease_millis / 1000, now)
        # Tick often enough to renew the lease after one third to one half of its duration.
        self.tick_seconds = min(self.tick_seconds, batch.lease_seconds / 6)
        if arrived.alone and not self.draining:
            self._settle(batch, Settlement(lease=first, action=Settlement.START))
        else:
            self._queue(batch, now, self.waiting.append)

    def _lose(self, batch: _Held, now: float) -> None:
        """Marks a batch as lost, so that no more of its messages start. A final settlement is still required to free
        the batch's concurrency slot on the node."""
        current, batch.lost = batch.current, True
        if current is None:
            return
        self._warnings.add(LOST, current, now)
        if batch.run:
            self._abandon(batch.run, Settlement(lease=current, action=Settlement.RELEASE))
        elif batch in self.waiting:  # otherwise, the batch is awaiting its START result
            self.waiting.remove(batch)
            self._release(batch)

    def _answer(self, batch: _Held, result: SettleResult, now: float) -> None:
        if not (sent := batch.unanswered.pop(result.id, None)):
            return
        refused, action = result.HasField("error"), sent.settlement.action
        if action == Settlement.START:
            if refused:
                self._lose(batch, now)
            self._queue(batch, now, self.waiting.append)
            return
        # Do not warn about a resent settlement, because it is rejected even if the original succeeded.
        if refused and sent.sends == 1 and action != Settlement.RELEASE:
            self._warnings.add(LOST, sent.settlement.lease, now)
        if not (batch.unanswered or batch.run or batch.left):
            del self._by_token[result.token]

    def start(self, now: float, signal: Callable[[], object] | None) -> Run | None:
        """Starts the next message for a free handler, if one may start. `signal` stops the handler."""
        if not (self.connected and self.waiting and now < self._deadline):
            return None
        batch = self.waiting.popleft()
        batch.run = Run(batch.left.popleft(), batch, now, signal)
        self.running += 1
        return batch.run

    def finish(self, run: Run, outcome: Settlement, now: float) -> None:
        """Records a handler's outcome. The outcome of a stuck handler is discarded."""
        batch = run.batch
        if batch.run is not run:
            self._stuck.remove(run)
            return
        batch.run, batch.renewed_at = None, now
        self.running -= 1
        # If the session deadline stopped the handler, release the message instead of failing it, because a broker
        # outage must not count as a failed attempt.
        if run.stopped and outcome.action in (Settlement.RETRY, Settlement.DEAD_LETTER):
            outcome = Settlement(lease=outcome.lease, action=Settlement.RELEASE)
        self._settle(batch, outcome)
        if batch.left:
            self._queue(batch, now, self.waiting.appendleft)

    def tick(self, now: float) -> None:
        """Renews leases and stops handlers that have passed their deadline."""
        for batch in self._by_token.values():
            current, run = batch.current, batch.run
            if current is None:
                continue
            if run and now - run.started_at >= self._handler_timeout:
                self._warnings.add(TIMED_OUT, current, now)
                reason = f"the handler reached its timeout of {round(1000 * self._handler_timeout)} ms"
                self._abandon(run, Settlement(lease=current, action=Settlement.RETRY, reason=reason))
            elif run and not run.stopped and now >= self._deadline:
                self._warnings.add(CUT_OFF, current, now)
                run.stop()
            elif self.connected and now - batch.renewed_at >= batch.lease_seconds / 3:
                self._renew(batch, now)
        # Release the waiting batches if stuck handlers leave no free slot. The node sent these batches before it was
        # notified of the stuck handlers.
        if self._stuck and self.running + len(self._stuck) >= self._concurrency:
            self._release_waiting()

    def all_hung(self, now: float) -> bool:
        """Returns whether every handler has outlasted its timeout and the grace period."""
        return sum(now - run.started_at >= self._hung_after for run in self._stuck) >= self._concurrency

    def is_urgent(self, now: float) -> bool:
        """Returns whether the worker holds unexpired leases on unfinished work, and so must reconnect quickly."""
        return now < self._deadline < math.inf and any(batch.is_at_risk for batch in self._by_token.values())

    def must_move(self, now: float) -> bool:
        """Returns whether the worker must try another node, because the current node is not extending the session
        deadline."""
        return now + _MOVE_BEFORE >= self._deadline and now - self._opened_at >= _MOVE_ATTEMPT and self.is_urgent(now)

    def drain(self) -> None:
        """Releases all messages that have not started, including any that arrive later."""
        self.draining = True
        self._release_waiting()

    def stop(self) -> None:
        """Stops all handlers when the worker shuts down."""
        for batch in self._by_token.values():
            if batch.run:
                batch.run.stop()

    @property
    def has_unsent(self) -> bool:
        return bool(self._unsent) or len(self._stuck) != self._sent_stuck or self.draining != self._sent_drain

    def next_frame(self) -> ConsumeRequest:
        """Returns a frame with the updates not yet sent on the current stream."""
        taken = self._unsent[:_FRAME_SETTLEMENTS]
        del self._unsent[:_FRAME_SETTLEMENTS]
        for sent in taken:
            sent.sends += 1
        stuck = None if len(self._stuck) == self._sent_stuck else len(self._stuck)
        self._sent_stuck, self._sent_drain = len(self._stuck), self.draining
        return ConsumeRequest(settlements=[u.settlement for u in taken], drain=self.draining, stuck_handlers=stuck)

    def resume(self, now: float) -> list[Lease]:
        """Returns the held leases to report when opening a new stream, and marks all unconfirmed settlements for
        resending."""
        self._unsent, self._opened_at, self._sent_stuck, self._sent_drain = [], now, 0, False
        held: list[Lease] = []
        for batch in self._by_token.values():
            self._unsent += batch.unanswered.values()
            if batch.lost:
                continue
            held += [u.settlement.lease for u in batch.unanswered.values() if u.settlement.action != Settlement.START]
            held += [batch.run.message.lease] if batch.run else []
            held += [message.lease for message in batch.left]
            if batch.current is not None:
                self._renew(batch, now)  # the last renewal may not have arrived
        return held

    def _renew(self, batch: _Held, now: float) -> None:
        batch.renewed_at = now
        self._unsent.append(_Unanswered(Settlement(lease=batch.current, action=Settlement.EXTEND)))

    def _abandon(self, run: Run, settlement: Settlement) -> None:
        """Settles a message without waiting for its handler."""
        run.batch.run = None
        self.running -= 1
        self._stuck.add(run)
        self._settle(run.batch, settlement)
        run.stop()

    def _queue(self, batch: _Held, now: float, to_waiting: Callable[[_Held], None]) -> None:
        if self.draining or batch.lost:
            self._release(batch)
        elif self._stuck and (settlement := self._decline(batch.left[0].lease, now)):
            self._settle(batch, settlement)
        else:
            to_waiting(batch)

    def _decline(self, lease: Lease, now: float) -> Settlement | None:
        """Returns a settlement if the message's timed-out handler is still running, so that one message cannot occupy
        every handler."""
        for run in self._stuck:
            if (run.message.lease.subject, run.message.lease.id) == (lease.subject, lease.id):
                if now - run.started_at >= self._hung_after:
                    return Settlement(lease=lease, action=Settlement.RETRY, reason=STILL_STUCK)
                if now - run.started_at >= self._handler_timeout:
                    return Settlement(lease=lease, action=Settlement.RELEASE, delay_millis=_POSTPONE_MILLIS)
        return None

    def _release_waiting(self) -> None:
        while self.waiting:
            self._release(self.waiting.popleft())

    def _release(self, batch: _Held) -> None:
        self._settle(batch, Settlement(lease=batch.left[0].lease, action=Settlement.RELEASE))

    def _settle(self, batch: _Held, settlement: Settlement) -> None:
        sent = batch.unanswered[settlement.lease.id] = _Unanswered(settlement)
        self._unsent.append(sent)
        if settlement.action not in (Settlement.ACK, Settlement.START):
            batch.left.clear()
