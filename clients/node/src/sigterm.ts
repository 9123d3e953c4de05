/**
 * How long a program without its own SIGTERM listener is given to exit after its workers have
 * drained.
 */
const GRACE_MILLIS = 3_000;

const drains = new Set<() => void>();

/**
 * The workers that must drain before a deferred SIGTERM terminates the process. Any listener, including ours, disables
 * the default termination.
 */
let awaited: Set<() => void> | undefined;

/**
 * Returns the number of listeners installed by the signal-exit package (versions 3 and 4). These
 * listeners terminate the process only if no other listener exists.
 */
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

/** Calls `drain` on each SIGTERM until `work` settles, and then restores normal signal handling. */
export async function drainingOnSigterm(work: Promise<void>, drain: () => void): Promise<void> {
  if (drains.add(drain).size === 1) {
    // Register this listener first, so that it can still see listeners added with `once`, which are
    // removed when called.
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

/** Terminates the process, without waiting for workers that were restarted after SIGTERM. */
function end(): void {
  process.off("SIGTERM", onSigterm);
  process.kill(process.pid, "SIGTERM");
}
