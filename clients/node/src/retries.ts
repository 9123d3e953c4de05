import { Code } from "@connectrpc/connect";
import type { BrokerError } from "./errors.js";
import type { Nodes } from "./nodes.js";

export const FIRST_PAUSE_MILLIS = 100;
export const LONGEST_PAUSE_MILLIS = 1_000;

/**
 * Limits the duration of a single attempt, so that an unresponsive node cannot consume the whole
 * call timeout.
 */
export const ATTEMPT_MILLIS = 3_000;

/** The assumed minimum bandwidth, 2 Mbit/s. On a slower link, a large message needs several attempts. */
const SLOW_BYTES_PER_MILLI = 262;

/**
 * Schedules the retries of a failed call or interrupted subscription. Each round tries every node once without delay,
 * and the backoff between rounds increases.
 */
export class Retries {
  /** The number of attempts that timed out. */
  timeouts = 0;
  private failures = 0;
  private pauseMillis = FIRST_PAUSE_MILLIS;
  /** The number of attempts that could not reach a node. */
  private absences = 0;
  /** The number of attempts whose credential was rejected. */
  private denials = 0;
  private readonly began = performance.now();

  constructor(
    private readonly nodes: Nodes,
    private readonly pollMillis = 0,
  ) {}

  get leftMillis(): number {
    return this.began + this.nodes.timeoutMillis + this.pollMillis - performance.now();
  }

  /** Whether to stop retrying because the client is closed or its addresses are probably wrong. */
  get shouldFailFast(): boolean {
    const { closed, answered, count } = this.nodes;
    return closed || (!answered && this.absences === this.failures && this.absences >= count);
  }

  /**
   * Returns how long a node may take to respond to a request of this size. A slow link is indistinguishable from an
   * unresponsive node, so the limit doubles after each attempt that times out.
   */
  allowanceMillis(requestBytes = 0): number {
    return (ATTEMPT_MILLIS + requestBytes / SLOW_BYTES_PER_MILLI) * 2 ** this.timeouts;
  }

  /** Resolves when it is time for the next attempt; rejects with the failure if no attempts remain. */
  async wait(failure: BrokerError, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    const millis = this.pauseAfter(failure);
    if (!this.mayRetry(failure) || this.shouldFailFast || millis >= this.leftMillis) {
      throw failure;
    }
    await pause(millis, signal);
  }

  /**
   * Returns whether a failure that `pauseAfter` has counted is temporary. A rejected credential is
   * retried once per connection, because it may have been replaced since it was read.
   */
  mayRetry(failure: BrokerError): boolean {
    return (
      failure.isTransient ||
      (failure.code === Code.Unauthenticated && this.denials <= this.nodes.count)
    );
  }

  /** Returns how many milliseconds to wait. Jitter prevents many clients from retrying simultaneously. */
  pauseAfter(failure: BrokerError): number {
    this.denials += failure.code === Code.Unauthenticated ? 1 : 0;
    if (!failure.isOutage) {
      return failure.retryAfterMillis * (1 + Math.random() / 4);
    }
    if (failure.code === Code.Unavailable) {
      this.absences++;
    } else if (failure.code === Code.DeadlineExceeded) {
      this.timeouts++;
    }
    if (++this.failures % this.nodes.count !== 0) {
      return 0;
    }
    const millis = this.pauseMillis * (0.5 + Math.random() / 2);
    this.pauseMillis = Math.min(2 * this.pauseMillis, LONGEST_PAUSE_MILLIS);
    return millis;
  }
}

export function pause(millis: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      if (signal?.aborted) {
        reject(signal.reason);
      } else {
        resolve();
      }
    };
    const timer = setTimeout(end, millis);
    signal?.addEventListener("abort", end);
  });
}
