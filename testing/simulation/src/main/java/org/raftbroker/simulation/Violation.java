package org.raftbroker.simulation;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * A violated guarantee. It is an Error, so that the engine's exception handlers do not catch it.
 */
public final class Violation extends AssertionError {
  private static final long serialVersionUID = 1;

  Violation(String promise, @Nullable Object... details) {
    super(promise + ": " + Arrays.toString(details));
  }

  public static void unless(boolean holds, String promise, @Nullable Object... details) {
    if (!holds) {
      throw new Violation(promise, details);
    }
  }
}
