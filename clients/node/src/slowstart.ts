export const INITIAL_BYTES = 16 << 10;

/** The limit also doubles after this long without a result, which an unavailable shard delays. */
const STALL_MILLIS = 250;
const LONGEST_STALL_MILLIS = 4_000;

interface Message {
  readonly bytes: number;
  readonly wasRejected?: boolean;
}

/**
 * Limits the bytes in flight after a broken stream, so that results arrive before a proxy can end
 * the next stream too. As in TCP (RFC 5681), the limit doubles with each round trip. Rejected
 * messages are counted separately, because they may be rejected again.
 */
export class SlowStart {
  sentBytes = 0;
  retryBytes = 0;
  private firstAttemptBytes = 0;
  private widenedAt = 0;
  private limit = Infinity;
  private stallMillis = STALL_MILLIS;
  private hasStalled = false;

  /** A stream that broke after a stall may have sent too much too early, so the next stream waits longer. */
  restart(): void {
    this.limit = INITIAL_BYTES;
    this.stallMillis = this.hasStalled
      ? Math.min(4 * this.stallMillis, LONGEST_STALL_MILLIS)
      : STALL_MILLIS;
  }

  beginStream(): void {
    this.sentBytes = this.retryBytes = this.firstAttemptBytes = 0;
    this.hasStalled = false;
  }

  /** Whether a large message is in flight that the limit admits only alone. */
  get isExceeded(): boolean {
    return this.firstAttemptBytes > this.limit;
  }

  trySend({ bytes, wasRejected }: Message): boolean {
    const counter = wasRejected ? "retryBytes" : "firstAttemptBytes";
    if (this[counter] > 0 && this[counter] + bytes > this.limit) {
      return false;
    }
    this[counter] += bytes;
    this.sentBytes += bytes;
    return true;
  }

  onResult({ bytes, wasRejected }: Message, now: number): void {
    this[wasRejected ? "retryBytes" : "firstAttemptBytes"] -= bytes;
    this.limit += bytes;
    this.widenedAt = now;
  }

  onTick(now: number): void {
    if (this.firstAttemptBytes + this.retryBytes === 0) {
      this.widenedAt = now;
    } else if (now - this.widenedAt >= this.stallMillis) {
      this.hasStalled ||= 2 * (this.firstAttemptBytes + this.retryBytes) > this.limit;
      this.limit *= 2;
      this.widenedAt = now;
    }
  }
}
