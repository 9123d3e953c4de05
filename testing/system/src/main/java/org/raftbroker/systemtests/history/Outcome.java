package org.raftbroker.systemtests.history;

/** The result of a call, as observed by the client. */
public sealed interface Outcome {
  /** No response yet. At the end of a history this means the same as {@link Unknown}. */
  record Open() implements Outcome {}

  /** The call took effect. For a reservation, {@code id} is the last reserved ID. */
  record Acknowledged(long id) implements Outcome {}

  /** The call did not take effect, and never will. */
  record Rejected(String status) implements Outcome {}

  /** The call may have taken effect, or may still do so. */
  record Unknown(String status) implements Outcome {}
}
