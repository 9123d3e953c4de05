"""Flow control after a broken publish stream."""

INITIAL_BYTES = 16 << 10
_UNLIMITED_BYTES = 1 << 40

_STALL = 0.25
"""The limit also doubles after this many seconds without a result, which an unavailable shard delays."""

_LONGEST_STALL = 4.0


class SlowStart:
    """Limits the bytes in flight after a broken stream, so that results arrive before a proxy can end the next stream
    too. As in TCP (RFC 5681), the limit doubles with each round trip. Rejected messages are counted separately, because
    they may be rejected again."""

    def __init__(self) -> None:
        self._limit, self._stall = _UNLIMITED_BYTES, _STALL
        self.begin_stream()

    def restart(self, limit: int) -> None:
        """A stream that broke after a stall may have sent too much too early, so the next stream waits longer."""
        self._limit, self._stall = limit, min(4 * self._stall, _LONGEST_STALL) if self._has_stalled else _STALL

    def begin_stream(self) -> None:
        self._has_stalled = False
        self.sent_bytes = 0
        self._bytes = {False: 0, True: 0}  # by is_retry
        self._widened_at = 0.0

    @property
    def retry_bytes(self) -> int:
        return self._bytes[True]

    @property
    def is_exceeded(self) -> bool:
        """Whether a large message is in flight that the limit admits only alone."""
        return self._bytes[False] > self._limit

    def try_send(self, size: int, is_retry: bool) -> bool:
        if (used := self._bytes[is_retry]) and used + size > self._limit:
            return False
        self._bytes[is_retry] += size
        self.sent_bytes += size
        return True

    def on_result(self, size: int, is_retry: bool, now: float) -> None:
        self._bytes[is_retry] -= size
        self._limit, self._widened_at = self._limit + size, now

    def on_tick(self, now: float) -> None:
        if not any(self._bytes.values()):
            self._widened_at = now
        elif now - self._widened_at >= self._stall:
            self._has_stalled |= 2 * sum(self._bytes.values()) > self._limit
            self._limit, self._widened_at = min(2 * self._limit, _UNLIMITED_BYTES), now
