/** How long a program without its own listener has to end by itself, after its workers have drained. */
const GRACE_MILLIS = 3_000;

const drains = new Set<() => void>();

/** Whether a SIGTERM would have ended the process. Any listener, also this one, turns that off. */
let postponed = false;

function onSigterm(): void {
  postponed ||= process.listenerCount("SIGTERM") === 1;
  drains.forEach((drain) => drain());
}

/** Calls `drain` for each SIGTERM until the work has ended. Afterwards, the signal has its usual effect. */
export async function drainingOnSigterm(work: Promise<void>, drain: () => void): Promise<void> {
  if (drains.add(drain).size === 1) {
    // First, because a listener that was added with `once` is gone after its call.
    process.prependListener("SIGTERM", onSigterm);
  }
  try {
    await work;
  } finally {
    drains.delete(drain);
    if (drains.size === 0) {
      process.off("SIGTERM", onSigterm);
      if (postponed) {
        postponed = false;
        setTimeout(() => process.kill(process.pid, "SIGTERM"), GRACE_MILLIS).unref();
      }
    }
  }
}
