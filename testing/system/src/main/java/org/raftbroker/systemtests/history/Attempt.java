package org.raftbroker.systemtests.history;

import org.jspecify.annotations.Nullable;

/**
 * A single publish or reservation RPC. The thread that made the call writes the outcome once; the
 * checker reads it later.
 */
public final class Attempt {
  private static final Outcome OPEN = new Outcome.Open();

  private final @Nullable String stream;
  private final long invokedAtNanos;
  private volatile String node = "some node";
  private volatile Outcome outcome = OPEN;
  private volatile long endedAtNanos = Long.MAX_VALUE;

  /**
   * Creates an in-flight attempt.
   *
   * @param stream name of the publish stream; null for a unary call
   */
  Attempt(@Nullable String stream, long invokedAtNanos) {
    this.stream = stream;
    this.invokedAtNanos = invokedAtNanos;
  }

  /** Sets the name of the node that received the call, for reports. */
  public Attempt at(String name) {
    node = name;
    return this;
  }

  public void acknowledged(long id, long atNanos) {
    end(new Outcome.Acknowledged(id), atNanos);
  }

  public void rejected(String status, long atNanos) {
    end(new Outcome.Rejected(status), atNanos);
  }

  public void unknown(String status, long atNanos) {
    end(new Outcome.Unknown(status), atNanos);
  }

  @SuppressWarnings("ReferenceEquality") // a sentinel
  private void end(Outcome result, long atNanos) {
    if (outcome != OPEN) {
      throw new IllegalStateException(
          "an attempt that ended as " + outcome + " cannot end as " + result);
    }
    endedAtNanos = atNanos;
    outcome = result;
  }

  Outcome outcome() {
    return outcome;
  }

  @SuppressWarnings("ReferenceEquality") // a sentinel
  boolean isOpen() {
    return outcome == OPEN;
  }

  /** Returns the acknowledged ID; 0 if the attempt was not acknowledged. */
  long acknowledgedId() {
    return outcome instanceof Outcome.Acknowledged acknowledged ? acknowledged.id() : 0;
  }

  boolean isAcknowledged() {
    return outcome instanceof Outcome.Acknowledged;
  }

  /** Returns whether the call may have taken effect although the client received no response. */
  boolean isUncertain() {
    return outcome instanceof Outcome.Open || outcome instanceof Outcome.Unknown;
  }

  long invokedAtNanos() {
    return invokedAtNanos;
  }

  /** Returns the end time of the call, or {@link Long#MAX_VALUE} while it is in flight. */
  long endedAtNanos() {
    return endedAtNanos;
  }

  @Nullable String stream() {
    return stream;
  }

  @Override
  public String toString() {
    String took = isOpen() ? "" : " for " + (endedAtNanos - invokedAtNanos) / 1_000_000 + " ms";
    return node + (stream == null ? "" : " (" + stream + ")") + took + ": " + outcome;
  }
}
