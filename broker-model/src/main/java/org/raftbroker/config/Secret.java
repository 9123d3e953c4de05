package org.raftbroker.config;

/** A text that logs, messages and listings must not show. Records with it can still be printed. */
public record Secret(String reveal) {
  /** Shown instead of the text. */
  public static final String HIDDEN = "(not shown)";

  @Override
  public String toString() {
    return HIDDEN;
  }
}
