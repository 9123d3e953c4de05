package org.raftbroker.bench;

/** A traffic generator that a {@link Measurement} starts, measures and stops. */
interface Load {
  /** Starts the load and returns once it is running. */
  void start();

  /** Stops the load and waits, for a limited time, for in-flight messages. */
  void stop();
}
