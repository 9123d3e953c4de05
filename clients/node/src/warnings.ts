import type { Lease } from "./contract/broker_pb.js";

export const TIMED_OUT =
  "the handler timed out, so the attempt failed; make the handler faster, or raise handlerTimeoutMillis";
export const LOST =
  "the lease was lost, so the message may be processed again unless it was already settled; if no leader changed, look for pauses of this process or its network, or raise the group's lease";
export const CUT_OFF =
  "no node confirmed the lease in time, so the handler must stop; check the network and the cluster";
export const STILL_STUCK = "the handler of an earlier attempt timed out and is still running";
export const ALL_STUCK =
  "all handlers are stuck, so the worker has stopped; restart the process, and add timeouts to the calls that the handler makes";
export const HEAD_BEHIND =
  "the subject's head is below this subscriber's position, so messages up to that position are skipped; subscribe again if the cluster was replaced";

export function warnOfRollback(subject: string, recoveryPoint: Date): void {
  console.warn(
    `history was rolled back, so messages that this subscriber received are lost: subject=${subject} recovery_point=${recoveryPoint.toISOString()}`,
  );
}

const LINES_PER_WINDOW = 10;
const WINDOW_MILLIS = 10_000;

/**
 * Logs the messages that a worker had to abandon. Thousands may be lost at once, so logging is
 * rate-limited; the next log line reports the number of suppressed warnings.
 */
export class Warnings {
  private windowBegan = -Infinity;
  private lines = 0;
  private suppressed = 0;

  constructor(
    private readonly group: string,
    private readonly log: (warning: string) => void,
  ) {}

  add(problem: string, { subject, id }: Lease, now: number): void {
    if (now - this.windowBegan >= WINDOW_MILLIS) {
      this.windowBegan = now;
      this.lines = 0;
    }
    if (this.lines === LINES_PER_WINDOW) {
      this.suppressed++;
      return;
    }
    const more = this.suppressed === 0 ? "" : ` suppressed=${this.suppressed}`;
    this.lines++;
    this.suppressed = 0;
    // Run the callback in a microtask, so that an exception in it cannot fail the stream.
    queueMicrotask(() =>
      this.log(`${problem}: group=${this.group} subject=${subject} id=${id}${more}`),
    );
  }
}
