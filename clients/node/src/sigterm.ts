/** How long a program without its own listener is given to exit after its workers have drained. */
const GRACE_MILLIS = 3_000;

const drains = new Set<() => void>();

/**
 * The workers that must drain before a deferred SIGTERM terminates the process. Any listener, including ours, disables
 * the default termination.
 */
let awaited: Set<() => void> | undefined;

/**
 * The signal-exit package also listens, but terminates the process only if there is no other listener. This reads the
 * listener counts of its versions 3 and 4.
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

/** Calls `drain` for each SIGTERM until the work has ended. Afterwards, the signal has its usual effect. */
export async function drainingOnSigterm(work: Promise<void>, drain: () => void): Promise<void> {
  if (drains.add(drain).size === 1) {
    // Prepend, because a listener added with `once` is removed when it is called.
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

/** Does not wait for workers that the program has restarted in the meantime. */
function end(): void {
  process.off("SIGTERM", onSigterm);
  process.kill(process.pid, "SIGTERM");
}
