/** How long a program without its own listener has to end by itself, after its workers have drained. */
const GRACE_MILLIS = 3_000;

const drains = new Set<() => void>();

/** The workers for which a SIGTERM waits that would have ended the process. Any listener, also this one, turns that off. */
let awaited: Set<() => void> | undefined;

/** The package signal-exit listens too, but ends the process only if no other listener exists. Versions 3 and 4 count so. */
function passiveListeners(): number {
  const emitters = [
    Reflect.get(process, "__signal_exit_emitter__"),
    Reflect.get(globalThis, Symbol.for("signal-exit emitter")),
  ];
  return (emitters as ({ count?: number } | undefined)[]).reduce(
    (sum, emitter) => sum + (emitter?.count ?? 0),
    0,
  );
}

function onSigterm(): void {
  if (process.listenerCount("SIGTERM") - passiveListeners() === 1) {
    awaited ??= new Set(drains);
  }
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
    }
    if (awaited?.delete(drain) && awaited.size === 0) {
      setTimeout(end, GRACE_MILLIS).unref();
    }
  }
}

/** Does not wait for workers that the program has started again meanwhile. */
function end(): void {
  process.off("SIGTERM", onSigterm);
  process.kill(process.pid, "SIGTERM");
}
