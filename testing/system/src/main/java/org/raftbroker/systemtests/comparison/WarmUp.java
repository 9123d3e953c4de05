package org.raftbroker.systemtests.comparison;

import java.time.Duration;
import java.util.Locale;

/** Repeats a trial in slices until the JIT compilers are almost idle, or until the limit. */
record WarmUp(Duration slice, Duration limit) {
  static final double MAX_COMPILER_SHARE = 0.05;

  /** Compilation comes in bursts, so a shorter lull proves little. */
  private static final int MIN_WARM_SECONDS = 5;

  /** Returns a description of the outcome. */
  String run(Trial trial) throws Exception {
    if (limit.isZero()) {
      return "no warm-up";
    }
    double seconds = 0;
    double warmSeconds = 0;
    double share = 1;
    while (warmSeconds < MIN_WARM_SECONDS && seconds < limit.toSeconds()) {
      Sample sample = trial.run(slice);
      share = sample.cost().compilerShare();
      seconds += sample.seconds();
      warmSeconds = share < MAX_COMPILER_SHARE ? warmSeconds + sample.seconds() : 0;
    }
    return String.format(
        Locale.ROOT,
        "%s after %.0f s; the compilers use %.1f%% of the CPU time",
        warmSeconds < MIN_WARM_SECONDS ? "NOT WARM" : "warm",
        seconds,
        100 * share);
  }
}
