package org.raftbroker.bench;

/** A load that a {@link Measurement} measures. */
interface Load {
  /** Starts the load and returns once it runs. */
  void start();

  /** Stops the load and waits, for a limited time, for outstanding messages. */
  void stop();

  /** Checks what can only be checked at the end; {@code failed} messages failed in the run. */
  default void check(long failed) {}
}
