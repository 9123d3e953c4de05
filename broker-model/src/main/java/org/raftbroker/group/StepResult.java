package org.raftbroker.group;

/**
 * The result of applying a {@link Step}.
 *
 * @param resentId the ID that an applied {@code RESEND} assigned to its message; otherwise 0
 */
public record StepResult(boolean isApplied, long resentId) {
  public static final StepResult REJECTED = new StepResult(false, 0);
  public static final StepResult APPLIED = new StepResult(true, 0);

  public static StepResult of(boolean isApplied) {
    return isApplied ? APPLIED : REJECTED;
  }

  /** Encodes this result as a number, because a log entry's outcome holds one number per step. */
  public long encode() {
    return isApplied ? Math.max(1, resentId) : 0;
  }

  /** Decodes the result of the given step; the inverse of {@link #encode}. */
  public static StepResult decode(Step step, long encoded) {
    if (encoded == 0) {
      return REJECTED;
    }
    return step.kind() == Step.Kind.RESEND ? new StepResult(true, encoded) : APPLIED;
  }
}
