package org.raftbroker.config;

/**
 * A string that must be redacted in logs, messages and listings. Records that contain a secret are
 * safe to print.
 */
public record Secret(String reveal) {
  /** The placeholder for the redacted value. */
  public static final String HIDDEN = "(not shown)";

  @Override
  public String toString() {
    return HIDDEN;
  }
}
