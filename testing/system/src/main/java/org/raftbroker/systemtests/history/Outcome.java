package org.raftbroker.systemtests.history;

/** What a client knows about the result of a call. */
public sealed interface Outcome {
  /** No answer yet. At the end of a history this means the same as {@link Unknown}. */
  record Open() implements Outcome {}

  /** It happened. For a reservation, {@code id} is the last reserved id. */
  record Acknowledged(long id) implements Outcome {}

  /** It did not happen, and never will. */
  record Refused(String status) implements Outcome {}

  /** It may have happened, or may still happen. */
  record Unknown(String status) implements Outcome {}
}
